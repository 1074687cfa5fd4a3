#!/usr/bin/env python3
"""partitions.py BUILD: a member of 0.2.0, which cannot decode a record with partitions, is named
and takes no part in such a topology.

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
from harness.waiting import until  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))


def await_text(cluster, text, *arguments):
    def problem():
        done = cluster.henge(*arguments)
        return text not in done.stdout + done.stderr and f"{arguments}: {done}"
    until(problem)


def main(directory):
    values = {f"key{number}": "value" for number in range(200)}
    with KvCluster(NEW, directory, 4) as cluster:
        first, second = cluster.members[:2]
        first.ask.write(values)
        cluster.start_daemon()

        # The conversion waits for the upgrade.
        second.stop(signal.SIGINT)
        cluster.program = OLD
        second.start()
        cluster.settle()
        await_text(cluster, "kv-1 runs a release without partitions", "topology", "partition", "-n")
        second.stop(signal.SIGINT)
        cluster.program = NEW
        second.start()
        cluster.settle()
        cluster.change("partition")
        await_text(cluster, " partitions; settled", "topology", "show")
        second.ask.check(values)

        # A newcomer is named, and gets no keys. By its name, it would be the first coordinator.
        cluster.program = OLD
        old = cluster.add("a-old", "zone-0")
        old.spawn()
        old.read_address()
        await_text(cluster, "serve no keys: a-old", "status")
        await_text(cluster, "members_outdated", "status", "--json")
        await_text(cluster, "a-old cannot join because it runs a", "topology", "in", "a-old")

        # Failover goes on, and an owner cannot be downgraded.
        second.kill()
        until(lambda: first.info()["down"] != 1 and "kv-1 is not down")
        first.ask.check(values)
        done = subprocess.run(
            [f"{RELEASED}/tools/henged", "--name=kv-1", "--insecure", "--bind=127.0.0.1:0",
             f"--data-dir={second.directory}", f"--control={directory}/old.sock",
             "--topology.store=none"], capture_output=True, text=True, timeout=120)
        assert done.returncode != 0 and "written by a later release" in done.stderr, done
        assert first.info()["members"] == 4
        assert "a-old" not in cluster.henge("topology", "history").stdout


if __name__ == "__main__":
    BUILD = os.path.realpath(sys.argv[1])
    built = subprocess.run([f"{HERE}/released", BUILD, "e68fd72"],
                           stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        sys.exit(built.returncode)
    RELEASED = f"{built.stdout.strip()}/build"
    OLD, NEW = (f"{each}/examples/example_kv" for each in (RELEASED, BUILD))
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
        main(scratch)
