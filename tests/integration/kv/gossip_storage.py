#!/usr/bin/env python3
"""gossip_storage.py PROGRAM: in gossip mode with the storage policy, a disk stays complete across a
restart, and one that was evicted is refused until the operator overrides that."""
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from harness.kv import KvCluster  # noqa: E402
from harness.waiting import until  # noqa: E402

with tempfile.TemporaryDirectory(prefix="henge-kv.") as directory, \
        KvCluster(os.path.abspath(sys.argv[1]), directory, controlled=True, TOPOLOGY_STORE=None,
                  TOPOLOGY_INIT_MEMBERS=0, RING_POLICY="storage",
                  SUSPICION_TOLERANCE_MS=2000) as cluster:
    survivor, restarted, down = cluster.members
    values = {f"key{number}": str(number) for number in range(100)}
    survivor.ask.write(values)

    for member in cluster.members:  # a crash just after the first fill would leave it incomplete
        member.stop(signal.SIGINT)
        member.start()
        cluster.settle()

    down.kill()
    restarted.kill()
    restarted.start()
    for key, value in values.items():
        until(lambda: (reply := restarted.ask("get", key)) != value and f"{key}: {reply}")

    until(lambda: survivor.henge("evict", down.name).stderr)
    cluster.add("new", down.zone).start()
    cluster.settle()
    down.expect_refusal("gone on without")
    down.expect_refusal("gone on without")  # the refusal is saved
    for path in Path(down.directory).glob("*.store-*"):
        path.unlink()
    down.start()
    cluster.settle()
    down.ask.check(values)
