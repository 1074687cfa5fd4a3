#!/usr/bin/env python3
"""standalone.py BUILD COMMIT ENGINE: a single kv or rocks without settings finds the data that the
release left in its default directory, and the release finds what this version has added.

There is no replica to repair from, so every value comes from the other version's files.
Exit code 77: the repository has no history of the released version."""
import contextlib
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.process import Process, ignore_inherited_settings  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from tests.compat.release import build_release  # noqa: E402

SIZES = [1, 512, 513, 70000]
SCRIPT = "return redis.call('incr', KEYS[1])"


@contextlib.contextmanager
def serving(program, directory, stop_signal):
    port, server = free_port(), Process("standalone", f"{directory}/log")
    Path(server.log_path).write_text("")
    with contextlib.closing(server):
        server.launch([program, port], cwd=directory)
        until(lambda: server.check() or "Serving on" not in server.log() and f"log: {server.log()}")
        with Client(port) as client:
            yield client
        server.stop(stop_signal)


def change(client, values, run):
    """Adds keys, overwrites half of the previous run's, and deletes one."""
    written = {f"key{20 * run + number}": str(run) * SIZES[(run + number) % len(SIZES)]
               for number in range(40)}
    client.write(written)
    assert client("del", f"key{run}") == 1
    values |= written | {f"key{run}": None}


def main(old, new, directory):
    values = {}
    with serving(old, directory, signal.SIGKILL) as client:
        change(client, values, 0)
        sha = client("script", "load", SCRIPT)
        assert client("set", "runs", 0, "ex", 10**6) == "OK"
    # Each version opens the other's files after a crash, and after a clean stop.
    runs = [(new, signal.SIGKILL), (old, signal.SIGTERM), (new, signal.SIGTERM),
            (old, signal.SIGTERM)]
    for run, (program, stop_signal) in enumerate(runs, 1):
        with serving(program, directory, stop_signal) as client:
            client.check(values)
            assert client("evalsha", sha, 1, "runs") == run
            assert 0 < client("ttl", "runs") <= 10**6
            change(client, values, run)


if __name__ == "__main__":
    BUILD, TARGET = os.path.realpath(sys.argv[1]), f"example_{sys.argv[3]}"
    RELEASED = build_release(BUILD, sys.argv[2], TARGET)
    ignore_inherited_settings()  # which would rule out a standalone server
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
        main(f"{RELEASED}/build/examples/{TARGET}", f"{BUILD}/examples/{TARGET}", scratch)
