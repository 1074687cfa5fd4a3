#!/usr/bin/env python3
"""blocks.py BUILD RELEASE: scripts, MULTI blocks and string commands work in a mixed kv cluster.

Exit code 77: the repository has no history of the released version."""
import itertools
import os
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.compat.release import build_release  # noqa: E402

KEYS = [f"key{number}" for number in range(30)]
SCRIPT = "return redis.call('incr', KEYS[1])"


def cases(key, sha):
    """The commands, the last one's reply, and the value afterwards, if that was 1 before."""
    return [([("eval", SCRIPT, 1, key)], 2, "2"), ([("evalsha", sha, 1, key)], 2, "2"),
            ([("multi",), ("incr", key), ("get", key), ("exec",)], [2, "2"], "2"),
            ([("incrbyfloat", key, 0.5)], "1.5", "1.5"), ([("getset", key, 2)], "1", "2"),
            ([("getrange", key, 0, 0)], "1", "1"), ([("setrange", key, 1, 2)], 2, "12"),
            ([("getbit", key, 7)], 1, "1"), ([("setbit", key, 7, 0)], 1, "0"),
            ([("bitcount", key)], 3, "1")]


def main(old_program, new_program, directory):
    cluster = KvCluster(new_program, directory)
    first, old, third = cluster.members
    old.program = old_program
    with cluster:
        sha = third.ask("script", "load", SCRIPT)
        assert {first.ask("primary", key) for key in KEYS} >= {first.name, old.name}
        for key, member in itertools.product(KEYS, [first, old]):
            for commands, wanted, value in cases(key, sha):
                reply = member.ask.pipeline([("set", key, 1), *commands])[-1]
                assert reply == wanted, (commands, reply)
                assert old.ask("get", key) == value, commands
        assert sorted(first.ask("keys", "*")) == sorted(KEYS) and first.ask("flushall") == "OK"
        assert old.ask("exists", *KEYS) == 0 and first.ask("script", "flush") == "OK"


if __name__ == "__main__":
    BUILD, COMMIT = os.path.realpath(sys.argv[1]), sys.argv[2]
    OLD = build_release(BUILD, COMMIT)
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
        main(f"{OLD}/build/examples/example_kv", f"{BUILD}/examples/example_kv", scratch)
