#!/usr/bin/env python3
"""process.py PROGRAM SCENARIO: signals and resource limits, for examples/kv and examples/rocks."""
import os
import signal
import sys
import tempfile
from pathlib import Path

from kv_cluster import PATIENCE_S, Client, Cluster, Member, until

FILES_MAX = 256
VALUES = {f"key{number}": str(number) for number in range(100)}


class LimitedMember(Member):
    """Has few descriptors, and keeps its log in a file."""

    def command(self):
        return ["sh", "-c", f'ulimit -n {FILES_MAX}; exec "$@" 2>>"$0"', self.directory + ".log",
                *super().command()]

    def log(self):
        return Path(self.directory + ".log").read_text()


class LimitedCluster(Cluster):
    def add(self, name, zone):
        self.members.append(LimitedMember(self, name, zone))
        return self.members[-1]

    def restart(self, members):
        for member in members:
            member.spawn()
        for member in members:
            member.read_address()
            member.connect()
        self.settle()

    def __exit__(self, *error):
        super().__exit__(*error)
        for member in self.members:
            print(f"--- {member.name}\n{member.log()}")


def shutdown(program, directory):
    """A drain that has to wait says so. SIGTERM to all members ends them all, and loses nothing."""
    with LimitedCluster(program, directory, size=4) as cluster:
        first, _, *stopped = cluster.members
        first.ask.write(VALUES)
        for member in stopped:
            member.stop(signal.SIGINT)
        first.process.terminate()
        until(lambda: "still draining" not in first.log() and "the wait is not reported")
        first.stop(signal.SIGTERM)
        cluster.restart([first, *stopped])

        for member in cluster.members:
            member.process.terminate()
        for member in cluster.members:
            assert member.process.wait(PATIENCE_S) == 0, member.name
        cluster.restart(cluster.members)
        first.ask.check(VALUES)


def is_accepted(client):
    try:
        reply = client("ping")
    except ConnectionError:  # it was closed before the command arrived
        return False
    assert reply in ("PONG", "-ERR max number of clients reached"), reply
    return reply == "PONG"


def descriptors(program, directory):
    """Idle clients leave enough descriptors to save an epoch and to reconnect to a member."""
    os.environ["KV_SHARDS"] = "2"
    with LimitedCluster(program, directory) as cluster:
        *crowded, other = cluster.members
        idle = []
        for member in crowded:
            while is_accepted(client := Client(member.port)):
                idle.append(client)
        assert len(idle) > 20
        other.stop(signal.SIGINT)
        cluster.restart([other])
        for member in cluster.members:
            member.ask.write(VALUES)
            assert "Too many open files" not in member.log()
        for client in idle:
            client.input.close()
            client.socket.close()
        until(lambda: not is_accepted(Client(crowded[0].port)) and "clients are still refused")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        {"shutdown": shutdown, "descriptors": descriptors}[sys.argv[2]](
            os.path.abspath(sys.argv[1]), scratch)
