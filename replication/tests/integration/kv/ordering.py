#!/usr/bin/env python3
"""In gossip mode, pipelined commands on one key give the replies of a sequential execution.

    ordering.py PROGRAM"""
import os
import random
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402


def apply(values, name, key, value=None):
    """Returns the expected reply."""
    if name == "set":
        values[key] = value
        return "OK"
    if name == "del":
        return int(values.pop(key, None) is not None)
    return values.get(key) if name == "get" else int(key in values)


def random_command(generator):
    name, key = generator.choice(["get", "exists", "set", "del"]), generator.choice("abc")
    value = str(generator.random()) * generator.choice([0, 1, 1, 1, 1000])
    return (name, key, value) if name == "set" else (name, key)


def check_pipelines(cluster):
    generator, values = random.Random(1), {}
    clients = [member.client() for member in cluster.members]
    pipelines = [[("set", "a", "old")], [("del", "a"), ("set", "a", "new")], [("get", "a")],
                 [("del", "a"), ("get", "a")]]
    pipelines += [[random_command(generator) for _ in range(length)] for length in [2, 5, 50] * 20]
    for commands in pipelines:
        expected = [apply(values, *command) for command in commands]
        assert generator.choice(clients).pipeline(commands) == expected, commands


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch, \
            KvCluster(os.path.abspath(sys.argv[1]), scratch, TOPOLOGY_STORE="",
                      TOPOLOGY_INIT_MEMBERS=0) as gossiping:
        check_pipelines(gossiping)
