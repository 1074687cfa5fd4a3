#!/usr/bin/env python3
"""gossip_replacement.py PROGRAM: in gossip mode, every member crashes in turn, is evicted, and is
replaced under a new name. The cluster keeps its keys, and keeps serving."""
import os
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

with tempfile.TemporaryDirectory(prefix="henge-kv.") as directory, \
        KvCluster(os.path.abspath(sys.argv[1]), directory, controlled=True, TOPOLOGY_STORE=None,
                  TOPOLOGY_INIT_MEMBERS=0, SUSPICION_TOLERANCE_MS=0) as cluster:
    values = {f"key{number}": str(number) for number in range(100)}
    cluster.members[0].ask.write(values)
    for member in list(cluster.members):
        member.kill()
        until(lambda: cluster.running()[0].henge("evict", member.name).stderr)
        replacement = cluster.add(f"new-{member.name}", member.zone)
        replacement.start()
        cluster.settle()
        values[replacement.name] = "joined"
        replacement.ask.write({replacement.name: "joined"})
        replacement.ask.check(values)
