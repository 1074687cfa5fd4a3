#!/usr/bin/env python3
"""process.py PROGRAM SCENARIO: signals and resource limits, for servers/kv and servers/rocks."""
import contextlib
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from harness.kv import KvCluster  # noqa: E402
from harness.process import print_logs  # noqa: E402
from harness.waiting import until  # noqa: E402

FILES_MAX = 256
VALUES = {f"key{number}": str(number) for number in range(100)}


@contextlib.contextmanager
def limited_cluster(program, directory, size=3):
    """Its members have few descriptors."""
    try:
        with KvCluster(program, directory, size, logged=True,
                       wrapper=["prlimit", f"--nofile={FILES_MAX}"]) as cluster:
            yield cluster
    finally:
        print_logs(f"{directory}/*.log", 100)


def shutdown(program, directory):
    """A drain that has to wait says so. SIGTERM to all members ends them all, and loses nothing."""
    with limited_cluster(program, directory, size=4) as cluster:
        first, _, *stopped = cluster.members
        first.ask.write(VALUES)
        for member in stopped:
            member.stop(signal.SIGINT)
        first.process.terminate()
        until(lambda: "still draining" not in first.log() and "the wait is not reported")
        first.stop(signal.SIGTERM)
        cluster.restart([first, *stopped])
        cluster.settle()

        for member in cluster.members:
            member.process.terminate()
        for member in cluster.members:
            member.await_exit()
        cluster.restart(cluster.members)
        cluster.settle()
        first.ask.check(VALUES)


def is_accepted(client):
    try:
        reply = client("ping")
    except (BrokenPipeError, ConnectionResetError):  # it was closed before the command arrived
        return False
    assert reply in ("PONG", "-ERR max number of clients reached"), reply
    return reply == "PONG"


def descriptors(program, directory):
    """Idle clients leave enough descriptors to save an epoch and to reconnect to a member."""
    os.environ["KV_SHARDS"] = "2"
    with limited_cluster(program, directory) as cluster:
        *saturated, other = cluster.members
        idle = []
        for member in saturated:
            while is_accepted(client := member.client()):
                idle.append(client)
        assert len(idle) > 20
        other.stop(signal.SIGINT)
        cluster.restart([other])
        cluster.settle()
        for member in cluster.members:
            member.ask.write(VALUES)
            assert "Too many open files" not in member.log()
        for client in idle:
            client.close()
        until(lambda: not is_accepted(saturated[0].client()) and "clients are still refused")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        {"shutdown": shutdown, "descriptors": descriptors}[sys.argv[2]](
            os.path.abspath(sys.argv[1]), scratch)
