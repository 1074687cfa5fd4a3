#!/usr/bin/env python3
"""rolling_upgrade.py BUILD COMMIT gossip|managed: a kv cluster of that release is upgraded member
by member under load, which moves no key and loses no write.

The rings stay the same throughout, and no member deletes a range. The clients' history must be
linearizable, which rules out lost writes and stale reads. Gossip mode does not order concurrent
writers, so there each key has one client.
Exit code 77: the repository has no history of the released version."""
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
from tests.harness.daemons import request  # noqa: E402

SIZE = 4  # more than the copies, so that keys could move
VALUES = {f"stored{number}": str(number) for number in range(1000)}
GOSSIP = {"TOPOLOGY_STORE": None, "TOPOLOGY_INIT_MEMBERS": None, "TOPOLOGY_STALL_MS": None}


def rings_of(cluster):
    """The fingerprints of every running member's current and next ring."""
    replies = [request(member.control, verb="ring") for member in cluster.running()]
    return {reply[field] for reply in replies for field in ("ring_fingerprint", "next_fingerprint")}


def refuses_other_copies(cluster, member):
    """A member with a new disk learns the number of copies from the released ones."""
    members, cluster.size = cluster.size, 1 if cluster.size > 1 else SIZE
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as disk:
        done = member.run_to_exit(HENGE_DATA_DIR=disk)
    assert done.returncode == 1 and "the same MEMBERS" in done.stderr, done
    cluster.size = members


def roll(cluster, load, is_managed):
    rings = rings_of(cluster)
    assert len(rings) == 1, rings
    for member in cluster.members:
        member.stop(signal.SIGINT)
        del load.ports[member]
        if cluster.size > 1:  # otherwise the member has the only copy of its keys
            load.await_progress()
        assert rings_of(cluster) == rings
        member.program = NEW
        if member is cluster.members[0] and not is_managed:
            refuses_other_copies(cluster, member)
        member.start()
        load.ports[member] = member.port
        cluster.await_down(0)
        cluster.settle()
        load.await_progress()
        assert rings_of(cluster) == rings
    assert all(member.counts()["ranges_deleted"] == 0 for member in cluster.members)
    return rings


def upgrade(directory, members, is_managed):
    cluster = KvCluster(OLD, directory, SIZE, controlled=True, **({} if is_managed else GOSSIP))
    cluster.size = members
    with cluster:
        cluster.members[0].ask.write(VALUES)
        load = Load(cluster, {"get": 6, "set": 6, "del": 1}, shares_keys=is_managed)
        load.await_progress()
        rings = roll(cluster, load, is_managed)
        load.finish()
        load.read_everything()
        cluster.members[0].ask.check(VALUES)
        cluster.crash_and_restart()
        assert rings_of(cluster) == rings
        load.read_everything()
        cluster.members[-1].ask.check(VALUES)
    reports = violations(load.history)
    print(f"MEMBERS = {members}:", collections.Counter(each["outcome"] for each in load.history),
          *reports[:3], sep="\n")
    assert not reports


if __name__ == "__main__":
    BUILD = os.path.realpath(sys.argv[1])
    RELEASED = build_release(BUILD, sys.argv[2])
    OLD, NEW = (f"{each}/examples/example_kv" for each in (RELEASED / "build", BUILD))
    for size in {"gossip": (SIZE, 1), "managed": (SIZE,)}[sys.argv[3]]:
        with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
            upgrade(scratch, size, sys.argv[3] == "managed")
