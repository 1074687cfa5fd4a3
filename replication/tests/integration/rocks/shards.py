#!/usr/bin/env python3
"""shards.py PROGRAM [SHARDS FILES]: members with many shards stay within a limit on open files, and
one that is about to exceed it says so while its operations still succeed."""
import os
import resource
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.process import print_logs  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

SHARDS, FILES_MAX = map(int, sys.argv[2:] or (8, 1024))


def descriptors(member):
    return os.listdir(f"/proc/{member.child.pid}/fd")


def use_all_shards(cluster, value):
    """The kernel spreads the clients over the shards, and each uses keys of nearly all shards."""
    values = {f"key{number}": value for number in range(8 * SHARDS)}
    for member in cluster.members:
        for _ in range(3 * SHARDS):
            with member.client() as client:
                client.write(values)
                client.check(values)


def reporters(cluster, text):
    return sum(text in member.henge("status").stdout for member in cluster.members)


def run(cluster):
    member = cluster.members[0]
    idle = len(descriptors(member))
    use_all_shards(cluster, "first")
    loaded = len(descriptors(member))
    print(f"{idle} descriptors at the start, and {loaded} after the load", flush=True)
    # Two for each shard and peer, and the clients that have yet to be closed.
    assert loaded - idle <= 2 * 2 * SHARDS + 16
    for each in cluster.members:
        info = each.info()
        assert info["operations_not_executed"] == info["operations_in_doubt"] == 0, info
    warning = f"descriptors are running out on {member.name},"
    assert reporters(cluster, "descriptors are running out") == 0

    tight = loaded * 8 // 7
    resource.prlimit(member.child.pid, resource.RLIMIT_NOFILE, (tight, FILES_MAX))
    until(lambda: reporters(cluster, warning) < 3 and "not all members show the condition")
    assert "descriptors_low" in member.henge("status", "--json").stdout
    member.ask.write({"key0": "second"})
    resource.prlimit(member.child.pid, resource.RLIMIT_NOFILE, (FILES_MAX, FILES_MAX))
    until(lambda: reporters(cluster, warning) > 0 and "the condition has not cleared")


with tempfile.TemporaryDirectory(prefix="henge-rocks.") as scratch:
    try:
        with KvCluster(os.path.abspath(sys.argv[1]), scratch, logged=True, controlled=True,
                       wrapper=["prlimit", f"--nofile={FILES_MAX}"],
                       variables={"KV_SHARDS": str(SHARDS)}) as started:
            run(started)
    finally:
        print_logs(f"{scratch}/*.log", 20)
