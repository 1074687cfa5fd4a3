#!/usr/bin/env python3
"""Checks the times that blocks and scripts see while one member's clock is two hours ahead.

    wrong_clock.py PROGRAM WALL_CLOCK_LIBRARY"""
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

AHEAD_S = 7200
KEYS = [f"key{i}" for i in range(20)]


def check_time(client, *keys):
    shown = client("eval", "return redis.call('time')[1]", len(keys), *keys)
    assert abs(int(shown) - time.time()) < AHEAD_S / 2, (keys, shown)


def check_scripts(client):
    for keys in [[]] + [[key] for key in KEYS]:
        check_time(client, *keys)
    assert "has none" in client("eval", "redis.call('time') redis.call('set', '', 1)", 0)


def check_blocks(client):
    for key in KEYS:
        replies = client.pipeline([("multi",), ("incr", key),
                                   ("expireat", key, int(time.time()) + AHEAD_S // 2),
                                   ("exists", key), ("exec",), ("get", key)])
        assert replies[-2:] == [[1, 1, 1], "1"], replies


def run(size):
    with tempfile.TemporaryDirectory() as directory:
        cluster = KvCluster(sys.argv[1], directory, size, TOPOLOGY_REPLICAS=size)
        wrong, clock = cluster.members[0], Path(directory, "clock")
        wrong.variables |= {"LD_PRELOAD": sys.argv[2], "HENGE_TEST_CLOCK": str(clock)}
        with cluster:
            assert wrong.ask("set", "first", 1, "ex", 100) == "OK"
            clock.write_text(str(AHEAD_S))
            until(lambda: wrong.info()["clock_offset_ms"] < 1000 and "the step is unnoticed")
            check_blocks(wrong.ask)
            if size == 3 and wrong.ask("eval", "return 1", 0) == 1:  # Lua is optional
                check_scripts(wrong.ask)
                for member in cluster.members[1:]:
                    member.kill()
                check_time(wrong.ask)


def run_in_gossip_mode():
    with tempfile.TemporaryDirectory() as directory:
        cluster = KvCluster(sys.argv[1], directory)
        cluster.settings = {"PRESET": "lan"}
        with cluster:
            client = cluster.members[0].ask
            assert "managed topology" in client("incr", "key")
            if client("eval", "return 1", 0) == 1:
                check_time(client)


if __name__ == "__main__":
    run(3)  # the clock is outvoted
    run(2)  # the time is disputed
    run_in_gossip_mode()
