#!/usr/bin/env python3
"""kv_gossip_upgrade.py BUILD COMMIT: kv clusters of that release in gossip mode, with the default
ring.policy, are upgraded by the changelog's steps:

    One member at a time: stop it with SIGINT, start the new version with a data_dir and with
    MEMBERS, and wait until every member reports settled:1 and the full number of members.

Gossip mode does not order concurrent writers, so each key has one client. Its history must be
linearizable, which rules out lost writes and stale reads."""
import collections
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from replication.tests.harness.linearizability import violations  # noqa: E402
from kv_upgrade import Load  # noqa: E402
from tests.compat.release import build_release  # noqa: E402

SIZE = 4  # more than the copies, so that keys move when a released member leaves
VALUES = {f"stored{number}": str(number) for number in range(1000)}


def refuses_other_copies(cluster, member):
    """The released members have saved no number, but the new one can tell it from them."""
    members, cluster.size = cluster.size, 1 if cluster.size > 1 else SIZE
    done = member.run_to_exit(HENGE_DATA_DIR=member.directory)
    assert done.returncode == 1 and "the same MEMBERS" in done.stderr, done
    cluster.size = members


def upgrade(directory, members, **settings):
    cluster = KvCluster(OLD, directory, SIZE, TOPOLOGY_STORE=None, TOPOLOGY_INIT_MEMBERS=None,
                        TOPOLOGY_STALL_MS=None, **settings)
    cluster.size = members
    with cluster:
        cluster.members[0].ask.write(VALUES)
        load = Load(cluster, {"get": 6, "set": 6, "del": 1}, shares_keys=False)
        load.await_progress()
        for member in cluster.members:
            member.stop(signal.SIGINT)
            del load.ports[member]
            member.program = NEW
            if member is cluster.members[0]:
                refuses_other_copies(cluster, member)
            member.start(HENGE_DATA_DIR=member.directory)
            load.ports[member] = member.port
            cluster.settle()
            load.await_progress()
        load.finish()
        load.read_everything()
        cluster.members[0].ask.check(VALUES)
        cluster.settings.pop("DATA_DIR", None)
        cluster.crash_and_restart()
        load.read_everything()
        cluster.members[-1].ask.check(VALUES)
    reports = violations(load.history)
    print(f"MEMBERS = {members}, {settings}:",
          collections.Counter(each["outcome"] for each in load.history), *reports[:3], sep="\n")
    assert not reports


if __name__ == "__main__":
    BUILD = os.path.realpath(sys.argv[1])
    RELEASED = build_release(BUILD, sys.argv[2])
    OLD, NEW = (f"{each}/examples/example_kv" for each in (RELEASED / "build", BUILD))
    for size, changes in ((SIZE, {}), (SIZE, {"DATA_DIR": None}), (1, {})):
        with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
            upgrade(scratch, size, **changes)
