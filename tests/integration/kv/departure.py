#!/usr/bin/env python3
"""departure.py PROGRAM: a member that stops or drains serves and redirects its cluster clients."""
import signal
import sys
import tempfile
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from harness.kv import KvCluster, Member  # noqa: E402
from harness.resp import Client  # noqa: E402
from harness.waiting import until  # noqa: E402


def check(leaver: Member, survivor: Member, cause: signal.Signals) -> None:
    key, watched, *_ = (key for number in range(200)
                        if leaver.ask("primary", key := f"{leaver.name}/{number}") == leaver.name)
    watcher = Client(leaver.cluster_port)
    assert watcher("watch", watched) == "OK"
    leaver.direct("client", "setinfo", "lib-name", "node-redis")
    replies: list[Any] = []

    def is_served() -> bool:
        leaver.direct.send(["multi", f"incr {key}", "exec"])
        replies.append([leaver.direct.reply() for _ in range(3)][-1])
        return bool(replies[-1] == [len(replies)])

    assert is_served()
    leaver.signal(cause)
    until(lambda: is_served() and "the block is not redirected")
    assert str(replies[-1]).startswith("-MOVED"), replies[-1]
    # The member stays only briefly, so send everything before waiting for a reply.
    leaver.direct.send([f"incr {key}", "cluster slots"])
    leaver.ask.send([f"incr {key}", "cluster slots", "scan 0 count 1"])
    watcher.send([f"get {watched}"])
    assert leaver.direct.reply() == replies[-1]
    assert leaver.ask.reply() == len(replies)
    assert watcher.reply() is None
    for client, ranges in ((leaver.direct, [(1, 0)]), (leaver.ask, [])):
        assert [(first, last) for first, last, node in client.reply()
                if node[1] == leaver.cluster_port] == ranges
    assert isinstance(leaver.ask.reply(), list)
    leaver.await_exit()
    assert survivor.ask("get", key) == str(len(replies))


with tempfile.TemporaryDirectory() as directory, \
        KvCluster(sys.argv[1], directory, 4, variables={"KV_CLUSTER_PORT": "0"}) as cluster:
    check(cluster.members[3], cluster.members[0], signal.SIGTERM)
    cluster.settle()
    check(cluster.members[2], cluster.members[0], signal.SIGINT)
