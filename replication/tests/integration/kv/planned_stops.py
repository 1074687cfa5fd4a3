#!/usr/bin/env python3
"""planned_stops.py PROGRAM: in a planned stop, a command is served or its connection is closed
before it is read."""
import contextlib
import signal
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

SHARDS = {"KV_SHARDS": "2"} if "rocks" in Path(sys.argv[1]).name else {}
CLIENTS, BATCHES_MAX = 6, 10**6


def repeat(client, batch, replies):
    with contextlib.suppress(ConnectionError), client:
        for _ in range(BATCHES_MAX):
            client.send(batch)
            for _ in batch:
                replies.append(client.reply())


def stop_under_load(pool, member, stop):
    """Returns the last value that each client has seen."""
    counters = {f"{member.name}/{i}": [] for i in range(CLIENTS)}
    loads = [pool.submit(repeat, member.client(), [f"incr {key}"] * (1 + 4 * i), replies)
             for i, (key, replies) in enumerate(counters.items())]
    until(lambda: not all(counters.values()))
    stop()
    member.await_exit()
    for load, replies in zip(loads, counters.values()):
        load.result(PATIENCE_S)
        assert replies == list(range(1, len(replies) + 1)), replies[-30:]
    return {key: str(len(replies)) for key, replies in counters.items()}


@contextlib.contextmanager
def running(size, variables, **settings):
    with ThreadPoolExecutor(CLIENTS + 1) as pool, tempfile.TemporaryDirectory() as directory, \
            KvCluster(sys.argv[1], directory, size, variables=SHARDS | variables,
                      **settings) as cluster:
        yield pool, cluster


def drain_and_leave():
    with running(4, {}, controlled=True) as (pool, cluster):
        survivor, _, leaver, drained = cluster.members
        survivor.ask.check(stop_under_load(pool, drained, lambda: drained.signal(signal.SIGTERM)))
        cluster.settle()
        survivor.ask.check(stop_under_load(pool, leaver, lambda: leaver.henge("leave")))


def stop_with_a_cluster_client(size):
    with running(size, {"KV_CLUSTER_PORT": "0"}, TOPOLOGY_REPLICAS=size) as (pool, cluster):
        member = cluster.members[-1]
        replies = []
        load = pool.submit(repeat, Client(member.cluster_port), ["set direct 1"], replies)
        until(lambda: not replies)
        values = stop_under_load(pool, member, lambda: member.signal(signal.SIGINT))
        load.result(PATIENCE_S)
        assert {reply.split()[0] for reply in replies} <= {"OK", "-MOVED"}, replies[-1]
        member.start()
        member.ask.check(values)


drain_and_leave()
stop_with_a_cluster_client(3)
stop_with_a_cluster_client(1)
