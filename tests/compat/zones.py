#!/usr/bin/env python3
"""zones.py BUILD [OLD_BUILD]: five replicas that an earlier release has placed 3-1-1 stay where
they are in an upgrade, until the status's remedy moves them. That release cannot join or reopen
a cluster with ring.even_zones.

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
VALUES = {f"key{number}": "value" for number in range(200)}


def output(cluster, *arguments):
    done = cluster.henge(*arguments)
    return done.stdout + done.stderr


def await_text(cluster, text, *arguments):
    until(lambda: text not in (seen := " ".join(output(cluster, *arguments).split())) and seen)


def saved_ring(cluster):
    path = Path(cluster.directory, "saved.ring")
    path.unlink(missing_ok=True)
    assert cluster.henge("ring", "--save", path).returncode == 0
    return path.read_bytes()


def upgrade(directory, placement, remedy):
    cluster = KvCluster(f"{OLD}/examples/example_kv", directory, 7, TOPOLOGY_REPLICAS=5, VNODES=8,
                        TOPOLOGY_PLACEMENT=placement)
    with cluster:
        survivor = cluster.members[1]
        survivor.ask.write(VALUES)
        cluster.start_daemon()
        await_text(cluster, f"run 'henge topology {remedy}'", "status")
        before = saved_ring(cluster)
        cluster.program = f"{BUILD}/examples/example_kv"
        for member in cluster.members:
            member.stop(signal.SIGINT)
            member.start()
            cluster.settle()
        assert saved_ring(cluster) == before

        print(output(cluster, "status"), output(cluster, "topology", remedy, "--dry-run"))
        cluster.change(remedy)
        until(lambda: saved_ring(cluster) == before and "nothing has moved")
        cluster.settle()
        until(lambda: "ring_unbalanced" in output(cluster, "status", "--json") and "reported")
        for member in cluster.members:
            if member.zone == "zone-0":
                member.kill()
        cluster.await_down(3)
        survivor.ask.check(VALUES)


def run_old_daemon(directory, complaint, *flags):
    log = Path(directory, "old.log")
    with log.open("w") as errors, subprocess.Popen(
            [f"{OLD}/tools/henged", "--insecure", "--bind=127.0.0.1:0",
             f"--control={directory}/old.sock", *flags], stderr=errors) as daemon:
        try:
            until(lambda: complaint not in log.read_text() and f"log: {log.read_text()}")
        finally:
            daemon.kill()


def downgrade(directory):
    with KvCluster(f"{BUILD}/examples/example_kv", directory, RING_EVEN_ZONES="yes") as cluster:
        first, second = cluster.members[:2]
        run_old_daemon(directory, "ring layout is different", "--name=old",
                       f"--join={first.address}")
        second.kill()
        run_old_daemon(directory, "written by a later release", f"--name={second.name}",
                       f"--data-dir={second.directory}", "--topology.store=none")


def released_build():
    built = subprocess.run([f"{HERE}/released", BUILD, "be3b84a"],
                           stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        sys.exit(built.returncode)
    return f"{built.stdout.strip()}/build"


if __name__ == "__main__":
    BUILD = os.path.realpath(sys.argv[1])
    OLD = sys.argv[2] if len(sys.argv) > 2 else released_build()
    for scenario, *arguments in ((downgrade,), (upgrade, "partitions", "rebalance"),
                                 (upgrade, "ring", "partition")):
        with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
            scenario(scratch, *arguments)
