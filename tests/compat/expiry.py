#!/usr/bin/env python3
"""expiry.py BUILD: a kv of 0.2.0 keeps its cluster from storing expiry times, and cannot serve in
one that has them.

Tier: long.
Exit code 77: the repository has no history of the released version."""
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from harness.kv import KvCluster  # noqa: E402
from harness.resp import Error  # noqa: E402
from harness.waiting import until  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
KEYS = [f"key{number}" for number in range(30)]


def restart(cluster, member, program):
    member.stop(signal.SIGINT)
    member.program = program
    member.start()
    cluster.settle()


def main(directory):
    values = dict.fromkeys(KEYS, "value")
    with KvCluster(NEW, directory, 3, controlled=True, logged=True) as cluster:
        first, second = cluster.members[:2]
        first.ask.write(values)

        # Until expiry is used, a downgrade works. It is then refused, whichever member is primary.
        restart(cluster, second, OLD)
        for key in KEYS:
            for command in (f"SET {key} other EX 1000", f"EXPIRE {key} 1000"):
                reply = first.ask.inline(command)
                assert isinstance(reply, Error) and "upgrade" in str(reply), (command, reply)
        second.ask.check(values)

        restart(cluster, second, NEW)
        for key in KEYS:
            assert first.ask.inline(f"EXPIRE {key} 1000") == 1
            assert second.ask.inline(f"TTL {key}") > 0

        # A newcomer is named, and gets no keys. By its name, it would be the first coordinator.
        old = cluster.add("a-old", "zone-0")
        old.program = OLD
        old.spawn()
        old.read_address()
        until(lambda: "serve no keys: a-old" not in (done := first.henge("status")).stdout and done)

        # Failover goes on, and an owner cannot be downgraded.
        second.kill()
        until(lambda: first.info()["down"] != 1 and "kv-1 is not down")
        first.ask.check(values)
        second.program = OLD
        second.expect_refusal("written by a later release")
        assert "a-old" not in first.henge("topology", "history").stdout


if __name__ == "__main__":
    BUILD = os.path.realpath(sys.argv[1])
    built = subprocess.run([f"{HERE}/released", BUILD, "be3b84a"],
                           stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        sys.exit(built.returncode)
    OLD, NEW = (f"{each}/examples/example_kv" for each in (f"{built.stdout.strip()}/build", BUILD))
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
        main(scratch)
