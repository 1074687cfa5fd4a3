#!/usr/bin/env python3
"""gossip_tombstones.py PROGRAM: in gossip mode, tombstones stay for as long as an owner is down,
and are dropped once it is back. In PROGRAM, kv_hurried, an hour passes in 3.6 s."""
import os
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

OUTAGE_S = 10  # for the failure detector, and then two hours

with tempfile.TemporaryDirectory(prefix="henge-kv.") as directory, \
        KvCluster(os.path.abspath(sys.argv[1]), directory, 4, TOPOLOGY_STORE=None,
                  TOPOLOGY_INIT_MEMBERS=0, SUSPICION_TOLERANCE_MS=0) as cluster:
    first, *_, failed = cluster.members
    keys = [f"key{number}" for number in range(100)]
    first.ask.write(dict.fromkeys(keys, "old"))
    until(lambda: sum(each.ask("dbsize") for each in cluster.members) != 3 * len(keys)
          and "some copies are missing")
    failed.kill()
    assert first.ask("del", *keys) == len(keys)
    time.sleep(OUTAGE_S)
    failed.start()
    cluster.settle()
    until(lambda: [each.name for each in cluster.members if each.info()["store_bytes"] != 0])
    for member in cluster.members:
        member.ask.check(dict.fromkeys(keys))
