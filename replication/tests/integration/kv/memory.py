#!/usr/bin/env python3
"""kv's memory next to clients that ask for more than it can hold.

    memory.py PROGRAM SCENARIO"""
import os
import resource
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

MIB = 2**20
VALUE = "v" * 16 * MIB
PATIENT = {"KV_TIMEOUT_MS": "1000000"}


def pipelines(program, directory, **settings):
    """A client that stops reading gets every reply later, and the others are served meanwhile."""
    with KvCluster(program, directory, size=1, variables=PATIENT, **settings) as cluster:
        member = cluster.members[0]
        member.ask.write({"large": VALUE, "small": "s"})
        client = member.client()
        assert set(client.pipeline([("get", "small")] * 100)) == {"s"}  # opens its window
        client.send(["get large"] * 36 + ["get small"])
        until(lambda: member.info()["buffer_bytes"] < len(VALUE) and "nothing is buffered")
        for _ in range(36):
            assert member.ask("set", "other", "v") == "OK"
            assert member.info()["buffer_bytes"] < 512 * MIB
            assert client.reply() == VALUE
        assert client.reply() == "s" and member.info()["evicted_clients"] == 0


def managed(program, directory):
    pipelines(program, directory)


def gossip(program, directory):
    pipelines(program, directory, TOPOLOGY_STORE="", TOPOLOGY_INIT_MEMBERS=0)


def exhausted(program, directory):
    """If the system has no memory for a reply or a command, only that one fails."""
    def upload(client):
        try:
            return client("set", "other", VALUE)
        except OSError:  # kv closes the connection after the error
            return "-OOM"

    with KvCluster(program, directory, size=1, variables=PATIENT) as cluster, \
            ThreadPoolExecutor(4) as pool:
        member = cluster.members[0]
        member.ask.write({"large": VALUE, "small": "s"})
        clients = [member.client() for _ in range(16)]
        status = Path(f"/proc/{member.child.pid}/status").read_text()
        limit = int(status.split("VmData:")[1].split()[0]) * 1024 + 32 * MIB
        resource.prlimit(member.child.pid, resource.RLIMIT_DATA, (limit, limit))
        for client in clients[:12]:
            client.send(["get large"])
        assert {client.line()[:4] for client in clients[:12]} == {"$167", "-OOM"}
        assert {reply[:4] for reply in pool.map(upload, clients[12:])} == {"-OOM"}
        assert member.ask("get", "small") == "s"
        for client in clients:
            client.close()
        until(lambda: member.ask("get", "large") != VALUE and "the memory has not been freed")
        assert member.ask("set", "small", "t") == "OK"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        scenario = {each.__name__: each for each in (managed, gossip, exhausted)}[sys.argv[2]]
        scenario(os.path.abspath(sys.argv[1]), scratch)
