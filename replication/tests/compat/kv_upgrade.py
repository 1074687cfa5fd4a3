#!/usr/bin/env python3
"""kv_upgrade.py BUILD COMMIT: a durable kv cluster of that release is upgraded member by member,
under load.

While the cluster is mixed, a member of each version catches up from the other version, and one of
each joins and drains. The clients' history must be linearizable, which rules out lost writes and
stale reads. Exit code 77: the repository has no history of the released version."""
import collections
import itertools
import os
import random
import signal
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from replication.tests.harness.linearizability import violations  # noqa: E402
from tests.harness.resp import Client, Error  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from tests.compat.release import build_release, check_libraries, libraries_of  # noqa: E402

CLIENTS, HOT_KEYS = 4, 4
COMMANDS = {"get": "get {}", "set": "set {} {}", "setnx": "set {} {} nx", "del": "del {}",
            "incr": "incr {}"}


class Load:
    """Clients contend for a few keys through random members. Those keys change often, so most are
    never written again, and the final reads find any write that was lost."""

    def __init__(self, cluster, weights, shares_keys=True):
        self.cluster, self.history, self.stopping = cluster, [], threading.Event()
        self.weights = weights  # by the name of a command
        self.shares_keys = shares_keys  # otherwise each client has its own
        self.ports = {member: member.port for member in cluster.members}  # that are serving
        self.values = itertools.count(1000000, 1000000)  # unique, even after increments
        self.threads = [threading.Thread(target=self.run, args=(number,), daemon=True)
                        for number in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def perform(self, client, name, key):
        argument = next(self.values) if name in ("set", "setnx") else None
        operation = {"client": threading.current_thread().name, "operation": name, "key": key,
                     "argument": argument, "result": None, "start": time.monotonic_ns(),
                     "end": None, "outcome": "unknown"}
        self.history.append(operation)
        reply = client(*COMMANDS[name].format(key, argument).split())
        operation.update(end=time.monotonic_ns(),
                         result=int(reply) if str(reply).isdigit() else reply)
        if not isinstance(reply, Error):
            operation["outcome"] = "ok"
        elif reply.is_definite:
            operation["outcome"] = "failed"
        return operation["outcome"]

    def run(self, number):
        dice, clients = random.Random(number), {}
        while not self.stopping.wait(0.005):
            port = dice.choice(list(self.ports.values()))
            name = dice.choices(list(self.weights), self.weights.values())[0]
            newest = len(self.history) // 20 + HOT_KEYS
            is_cold = name == "get" and dice.random() < 0.3
            key = f"k{dice.randrange(0 if is_cold else newest - HOT_KEYS, newest)}"
            key += "" if self.shares_keys else f"/{number}"
            try:
                clients[port] = clients.get(port) or Client(port)
                self.perform(clients[port], name, key)
            except OSError:  # the member has stopped
                clients.pop(port, None)

    def await_progress(self):
        start = len(self.history)
        until(lambda: sum(each["outcome"] == "ok" for each in self.history[start:]) < 200
              and "the load has stalled")

    def finish(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def read_everything(self):
        keys = sorted({operation["key"] for operation in self.history})
        for key, member in zip(keys, itertools.cycle(self.cluster.running())):
            assert self.perform(member.ask, "get", key) == "ok", self.history[-1]


class Upgrade:
    def __init__(self, cluster):
        self.cluster = cluster
        self.load = Load(cluster, {"get": 6, "set": 3, "setnx": 1, "del": 1, "incr": 4})
        self.load.await_progress()

    def start(self, member, program, **environment):
        self.cluster.program = program
        member.start(**environment)
        self.load.ports[member] = member.port
        self.cluster.await_down(0)
        self.cluster.settle()
        self.load.await_progress()
        return member.counts()

    def stop(self, member, number):
        member.stop(number)
        del self.load.ports[member]

    def restart(self, member, program, number=signal.SIGINT, **environment):
        self.stop(member, number)
        self.cluster.await_down(1)
        self.load.await_progress()
        counts = self.start(member, program, **environment)
        assert counts["fetches_full"] == 0 and counts["keys_copied"] > 0, counts

    def join_and_drain(self, name, program):
        member = self.cluster.add(name, "zone-0")
        counts = self.start(member, program)
        assert counts["fetches_full"] > 0 and counts["keys_copied"] > 0, counts
        self.stop(member, signal.SIGTERM)
        self.cluster.settle()


def there_and_back(upgrade, first, second, third):
    """The first live member is the coordinator, so each version gets to add and drain a member of
    the other."""
    expiring = [f"expiring{number}" for number in range(30)]
    for key in expiring:
        assert first.ask("set", key, 1, "ex", 10**6) == "OK"
    upgrade.join_and_drain("kv-3", NEW)
    upgrade.restart(third, NEW, signal.SIGKILL)
    upgrade.restart(second, OLD, **libraries_of(BUILD))
    check_libraries(second.process.pid, BUILD)
    upgrade.restart(first, NEW)
    upgrade.join_and_drain("kv-4", OLD)
    upgrade.restart(second, NEW)
    assert all(0 < second.ask("ttl", key) <= 10**6 for key in expiring)
    for member in (first, second, third):
        upgrade.restart(member, OLD)
    assert all(0 < second.ask("ttl", key) <= 10**6 for key in expiring)


def main(directory):
    with KvCluster(OLD, directory) as cluster:
        first, second, third = cluster.members
        # Enough for a checkpoint, so that both kv.lmdb and kv.log have records.
        values = {f"small{number}": str(number) for number in range(1000)}
        first.ask.write(values)
        for number in range(9):
            assert first.ask("set", "large", str(number) * 2**23) == "OK"
        values["large"] = "8" * 2**23
        upgrade = Upgrade(cluster)
        there_and_back(upgrade, first, second, third)
        upgrade.load.finish()
        upgrade.load.read_everything()
        second.ask.check(values)
    reports = violations(upgrade.load.history)
    print(*reports[:3], collections.Counter(each["outcome"] for each in upgrade.load.history),
          sep="\n")
    assert not reports


if __name__ == "__main__":
    BUILD, COMMIT = os.path.realpath(sys.argv[1]), sys.argv[2]
    RELEASED = build_release(BUILD, COMMIT)
    OLD, NEW = (f"{each}/examples/example_kv" for each in (RELEASED / "build", BUILD))
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
        main(scratch)
