#!/usr/bin/env python3
"""last_replies.py PROGRAM: a member that stops answers the commands that it has executed."""
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster, ProtectedCluster  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

IS_ROCKS = "rocks" in Path(sys.argv[1]).name
PAIRS, VALUE = 100, "x" * 100000  # more than the sockets' buffers hold


def check(cluster):
    member = cluster.members[0]
    member.ask.write({"large": VALUE})
    with member.client() as reader, member.client() as stalled:
        stalled.send(["get large"] * PAIRS)
        reader.send(["incr counter", "get large"] * PAIRS)
        until(lambda: int(member.ask("get", "counter") or 0) < PAIRS // 4)
        member.signal(signal.SIGINT)
        assert member.ask.input.read() == b""  # an idle connection is closed first
        reader.send(["incr counter"])  # must neither run nor cause a reset
        lines = reader.input.read().decode().splitlines()
        assert member.child.wait(PATIENCE_S) == 0  # although `stalled` never reads
    counts = [int(line[1:]) for line in lines if line.startswith(":")]
    assert {line for line in lines if line[0] not in ":$"} <= {VALUE}
    member.start()
    assert counts == list(range(1, int(member.ask("get", "counter")) + 1)), counts


def check_unread(member):
    """With one thread, a command that arrives together with the signal is not read."""
    member.signal(signal.SIGSTOP)
    os.waitid(os.P_PID, member.child.pid, os.WSTOPPED)
    member.ask.send(["incr counter"])
    member.signal(signal.SIGINT)
    member.signal(signal.SIGCONT)
    assert member.ask.input.read() == b""


for kind in (KvCluster, ProtectedCluster):
    with tempfile.TemporaryDirectory() as directory, \
            kind(sys.argv[1], directory, 1, TOPOLOGY_REPLICAS=1, PRESET="local",
                 variables={"KV_SHARDS": "2"} if IS_ROCKS else {}) as each:
        check(each)
        if not IS_ROCKS:
            check_unread(each.members[0])
