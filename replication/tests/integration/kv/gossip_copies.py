#!/usr/bin/env python3
"""gossip_copies.py PROGRAM: in gossip mode, a member refuses a number of copies that differs from
that of its data or its peers, and the README's steps raise that number."""
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402


def refuses(member, complaint):
    done = member.run_to_exit()
    assert done.returncode == 1 and complaint in done.stderr, done


def count_copies(cluster):
    return sum(member.ask("dbsize") for member in cluster.members)


cluster_settings = {"TOPOLOGY_STORE": None, "TOPOLOGY_INIT_MEMBERS": 0}
with tempfile.TemporaryDirectory(prefix="henge-kv.") as directory:
    cluster = KvCluster(os.path.abspath(sys.argv[1]), directory, 4, **cluster_settings)
    cluster.size = 1
    with cluster:
        values = {f"key{number}": str(number) for number in range(300)}
        cluster.members[0].ask.write(values)
        cluster.size = 4
        refuses(cluster.add("new", "zone-0"), "Give all members the same MEMBERS")
        cluster.members.pop()
        cluster.settle()
        for member in cluster.members:
            member.stop(signal.SIGINT)
        refuses(cluster.members[0], "Raising the number of copies")

        for member in cluster.members:
            Path(member.directory, "copies-1").rmdir()
            for path in Path(member.directory).glob("*.store-*"):
                path.unlink()
        cluster.settings["TOPOLOGY_INIT_MEMBERS"] = 4
        cluster.restart(cluster.members)
        cluster.members[0].ask.check(values)
        cluster.settle()
        # No copy may be missing. One from an earlier ring is deleted only after a minute.
        assert count_copies(cluster) >= 3 * len(values), count_copies(cluster)
        until(lambda: count_copies(cluster) - 3 * len(values))
        cluster.members[0].kill()
        cluster.members[1].ask.check(values)
