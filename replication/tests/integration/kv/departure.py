#!/usr/bin/env python3
"""departure.py KV_HELD: a member that stops or drains serves and redirects its cluster clients."""
import signal
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster, Member  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

IDLE_S, LIMIT_S = 1.9, 4.9  # those of departure.c, less its resolution


def own_ranges(member: Member, library: str, version: str) -> list[tuple[int, int]]:
    with Client(member.cluster_port) as client:
        client("client", "setinfo", "lib-name", library)
        client("client", "setinfo", "lib-ver", version)
        return [(first, last) for first, last, node in client("cluster", "slots")
                if node[1] == member.cluster_port]


def check(leaver: Member, survivor: Member, cause: signal.Signals) -> None:
    key, watched, *_ = (key for number in range(200)
                        if leaver.ask("primary", key := f"{leaver.name}/{number}") == leaver.name)
    watcher = Client(leaver.cluster_port)
    assert watcher("watch", watched) == "OK"
    hold = Path(leaver.cluster.variables["HOLD_FILE"])
    hold.touch()
    replies: list[Any] = []

    def is_served() -> bool:
        leaver.direct.send(["multi", f"incr {key}", "exec"])
        replies.append([leaver.direct.reply() for _ in range(3)][-1])
        return bool(replies[-1] == [len(replies)])

    assert is_served()
    signaled = time.monotonic()
    leaver.signal(cause)
    until(lambda: is_served() and "the block is not redirected")
    assert str(replies[-1]).startswith("-MOVED"), replies[-1]
    last_command = time.monotonic()
    assert leaver.ask("incr", key) == len(replies)
    assert leaver.direct("incr", key) == replies[-1]
    assert watcher("get", watched) is None
    assert own_ranges(leaver, "node-redis", "10.0.1") == [(1, 0)]
    assert own_ranges(leaver, "node-redis", "1.6.1") == []  # as version 4 calls itself
    assert own_ranges(leaver, "ioredis", "5.8.0") == []
    assert isinstance(leaver.ask("scan", 0, "count", 1), list)
    hold.unlink()
    leaver.await_exit()
    assert time.monotonic() >= min(last_command + IDLE_S, signaled + LIMIT_S)
    assert survivor.ask("get", key) == str(len(replies))


with tempfile.TemporaryDirectory() as directory, \
        KvCluster(sys.argv[1], directory, 4,
                  variables={"KV_CLUSTER_PORT": "0", "HOLD_FILE": f"{directory}/hold"}) as cluster:
    check(cluster.members[3], cluster.members[0], signal.SIGTERM)
    cluster.settle()
    check(cluster.members[2], cluster.members[0], signal.SIGINT)
