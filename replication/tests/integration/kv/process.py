#!/usr/bin/env python3
"""process.py PROGRAM SCENARIO: signals, resource limits and permissions, for kv and rocks."""
import contextlib
import os
import resource
import signal
import stat
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.process import print_logs  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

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


def many_descriptors(program, directory):
    """A member of a large cluster has thousands of connections, for which inherited descriptors
    stand in. It raises its soft limit, and serves clients until few descriptors are left."""
    held, limit = 4300, 4608
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < limit:
        print(f"skipped: this test needs `ulimit -Hn` to be at least {limit}")
        sys.exit(77)
    script = (f"ulimit -n {limit}; for _ in {{1..{held}}}; do exec {{fd}}</dev/null; done; "
              'ulimit -Sn 1024; exec "$@"')
    with KvCluster(program, directory, 1, wrapper=["bash", "-c", script, "-"],
                   TOPOLOGY_REPLICAS=1) as cluster:
        member = cluster.members[0]
        idle = []
        while is_accepted(client := member.client()):
            idle.append(client)
        assert len(idle) > 100, len(idle)
        assert len(os.listdir(f"/proc/{member.child.pid}/fd")) < limit - 32
        idle[-1].write(VALUES)
        idle[-1].check(VALUES)
        member.stop(signal.SIGINT)


def permissions(program, directory):
    """Other users cannot read a new store, even in a public data_dir. An old one keeps its mode."""
    os.umask(0o022)
    with KvCluster(program, directory, 1, TOPOLOGY_REPLICAS=1) as cluster:
        member = cluster.members[0]
        member.ask.write(VALUES)
        member.stop(signal.SIGINT)
        paths = [*Path(member.directory).glob("kv.*"), *Path(member.directory).glob("shard-*")]
        assert paths and all(path.stat().st_mode & 0o077 == 0 for path in paths), paths
        for path in paths:
            path.chmod(0o750)
        cluster.restart([member])
        cluster.settle()
        member.ask.check(VALUES)
        assert {stat.S_IMODE(path.stat().st_mode) for path in paths} == {0o750}


if __name__ == "__main__":
    scenarios = {each.__name__: each
                 for each in (shutdown, descriptors, many_descriptors, permissions)}
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        scenarios[sys.argv[2]](os.path.abspath(sys.argv[1]), scratch)
