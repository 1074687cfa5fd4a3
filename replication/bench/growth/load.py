"""A paced load of Redis commands, which records the latency and the outcome of each."""
import base64
import collections
import dataclasses
import random
import threading
import time
from collections.abc import Callable
from typing import Any

from replication.tests.harness.bridged import CLIENT_PORT
from tests.harness.resp import Client, Error
from tests.harness.waiting import until

# Returns a command, and a function that checks its reply.
Commands = Callable[[random.Random], tuple[str, Callable[[Any], bool]]]


@dataclasses.dataclass
class Sample:
    started: float
    seconds: float
    outcome: str  # "ok", "failed", "in_doubt" or "wrong"
    command: str  # its first two words
    reply: str


class Data:
    """Keys whose values start with the key, so that a read can be checked. The rest is random."""

    def __init__(self, megabytes: float, value_bytes: int) -> None:
        self.value_bytes = value_bytes
        self.count = max(1, int(megabytes * 2**20) // value_bytes)
        self.noise = base64.b64encode(random.Random(0).randbytes(2**22)).decode()

    def set(self, dice: random.Random, number: int) -> str:
        start = dice.randrange(len(self.noise) - self.value_bytes)
        value = f"key{number}:{self.noise[start:start + self.value_bytes]}"
        return f"SET key{number} {value[:self.value_bytes]}"

    def command(self, dice: random.Random) -> tuple[str, Callable[[Any], bool]]:
        number = dice.randrange(self.count)
        if dice.random() < 0.5:
            return self.set(dice, number), lambda reply: reply == "OK"
        return f"GET key{number}", lambda reply: (reply or "").startswith(f"key{number}:")

    def pipeline(self, host: str, command: Callable[[int], str], expected: object) -> int:
        """Sends a command for every key, and returns the number of unexpected replies."""
        connection, unexpected = Client(CLIENT_PORT, host), 0
        for first in range(0, self.count, 256):
            numbers = range(first, min(first + 256, self.count))
            connection.send(map(command, numbers))
            unexpected += sum(connection.reply() != expected for _ in numbers)
        connection.close()
        return unexpected

    def store(self, host: str) -> None:
        dice = random.Random(0)
        errors = self.pipeline(host, lambda number: self.set(dice, number), "OK")
        assert errors == 0, f"{errors} writes failed while loading the data"

    def missing(self, host: str) -> int:
        return self.pipeline(host, lambda number: f"EXISTS key{number}", 1)


class Load:
    """Each client sends on a fixed schedule. A command that is late because of its predecessor
    counts from when it was due, so that a stall is not underreported."""

    def __init__(self, hosts: list[str], commands: Commands, clients: int, rate: float) -> None:
        self.hosts, self.commands, self.interval = hosts, commands, clients / rate
        self.samples: list[Sample] = []
        self.connected: dict[int, str] = {}  # by client
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=[number], daemon=True)
                        for number in range(clients)]
        for thread in self.threads:
            thread.start()

    def route(self, hosts: list[str]) -> None:
        """Like a load balancer, moves the clients to these hosts between two commands."""
        self.hosts = hosts
        until(lambda: (len(self.connected) < len(self.threads)
                       or set(self.connected.values()) - set(hosts)) and "a client is stuck",
              interval_s=0.01)

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def run(self, number: int) -> None:
        dice = random.Random(number)
        connection: Any = None
        due = time.monotonic() + dice.uniform(0, self.interval)
        is_late = False
        while not self.stopping.wait(max(0, due - time.monotonic())):
            command, is_right = self.commands(dice)
            hosts = self.hosts
            host = hosts[number % len(hosts)]
            started = due if is_late else time.monotonic()
            try:
                if connection is None or host != self.connected[number]:
                    self.connected[number], connection = host, None
                    connection = Client(CLIENT_PORT, host, 60)
                reply = connection.inline(command)
            except OSError as error:
                reply, connection = Error(f"-{error}"), None
            if isinstance(reply, Error):
                outcome = "failed" if reply.is_definite else "in_doubt"
            else:
                outcome = "ok" if is_right(reply) else "wrong"
            now = time.monotonic()
            self.samples.append(Sample(started, now - started, outcome,
                                       " ".join(command.split()[:2]), str(reply)[:100]))
            due += self.interval
            is_late = now > due

    def outcomes(self) -> dict[str, Any]:
        counts = collections.Counter(sample.outcome for sample in self.samples)
        errors = [f"{sample.command}: {sample.reply}" for sample in self.samples
                  if sample.outcome != "ok"]
        return {name: counts[name] for name in ("ok", "failed", "in_doubt", "wrong")} | {
            "first_errors": errors[:5]}

    def latency(self, start: float, end: float) -> dict[str, float]:
        times = sorted(sample.seconds for sample in self.samples if start <= sample.started < end)
        assert times, "no command was sent in this period"
        return {"commands": len(times)} | {
            name: round(1000 * times[int(rank * (len(times) - 1))], 2)
            for name, rank in (("p50_ms", 0.5), ("p99_ms", 0.99), ("max_ms", 1))}
