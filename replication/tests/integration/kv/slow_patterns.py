#!/usr/bin/env python3
"""slow_patterns.py PROGRAM: a pattern that is too slow for a whole page still finds every key."""
import os
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from commands import scan  # noqa: E402
from replication.tests.harness.kv import KvCluster  # noqa: E402

PATTERN = "*" + "[0-9a-f]" * 32 + "!*"


def export_count(client):
    cursor, total = 0, 0
    for _ in range(1000):
        cursor, count, _ = client("export", cursor, "match", PATTERN, "count", 4000)
        total += count
        if cursor == "0":
            return total
    raise AssertionError("the export does not end")


def check(member, numbers, digits):
    """The hash tag puts all keys in one partition, so that only the pattern ends a page."""
    keys = [f"{{tag}}{number:0{digits}x}{'!' if number % 3 else '.'}" for number in numbers]
    wanted = sorted(key for key in keys if key.endswith("!"))
    assert set(member.ask.pipeline([("set", key, 1) for key in keys])) == {"OK"}
    for client in (member.ask, member.direct):
        for page in (100, 4000):  # small pages are read ahead
            assert scan([client], "match", PATTERN, "count", page) == wanted
    assert sorted(member.ask("keys", PATTERN)) == wanted
    assert export_count(member.ask) == len(wanted)
    assert member.ask("flushall") == "OK"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        with KvCluster(os.path.abspath(sys.argv[1]), scratch, 1, TOPOLOGY_REPLICAS=1,
                       variables={"KV_CLUSTER_PORT": "0"}) as cluster:
            check(cluster.members[0], range(900), 500)
            # Each key takes most of the limit. The hashes of the last two are so close that the
            # cluster port has no cursor between them.
            check(cluster.members[0], (0, 1, 6530, 37939), 100000)
