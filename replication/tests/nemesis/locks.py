"""Clients that contend for one lock with SET NX PX and DELIFEQ.

A client holds the lock from the reply to its SET until it sends DELIFEQ, but at most until the
lock's lifetime has passed since it sent that SET. No two such intervals may overlap. All processes
share this machine's clock; the data oracle covers clocks that disagree."""
import collections
import contextlib
import random
import threading
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from tests.harness.resp import Error

CLIENTS = 20
# A long-lived lock survives a failover, so one that the failover loses shows as an overlap.
LIFETIMES_MS = [50, 200, 200, 500, 3000]


class Hold(NamedTuple):
    start: float
    end: float
    token: str


class Contenders:
    """Clients of all members, each of which repeats `attempt`."""

    def __init__(self, cluster: Any, seed: int) -> None:
        self.cluster, self.seed = cluster, seed
        self.stopping = threading.Event()
        self.outcomes: list[str] = []

    def attempt(self, connection: Any, dice: random.Random, token: str) -> str:
        raise NotImplementedError

    def contend(self, number: int) -> None:
        dice = random.Random(f"{self.seed}/{number}")
        attempts = 0
        while not self.stopping.wait(0.2):
            member = self.cluster.members[number % len(self.cluster.members)]
            with contextlib.suppress(OSError), contextlib.closing(member.client(10)) as connection:
                while not self.stopping.wait(dice.uniform(0, 0.1)):
                    attempts += 1
                    self.outcomes.append(self.attempt(connection, dice, f"c{number}-{attempts}"))

    @contextlib.contextmanager
    def clients(self) -> Iterator[None]:
        threads = [threading.Thread(target=self.contend, args=(number,), daemon=True)
                   for number in range(CLIENTS)]
        for thread in threads:
            thread.start()
        yield
        self.cluster.settle()
        self.stopping.set()
        for thread in threads:
            thread.join()

    def summary(self) -> dict[str, object]:
        return {"attempts": collections.Counter(self.outcomes)}


class Locks(Contenders):
    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.holds: list[Hold] = []
        self.lost: list[str] = []

    def attempt(self, connection: Any, dice: random.Random, token: str) -> str:
        lifetime_ms = dice.choice(LIFETIMES_MS)
        expiry = time.monotonic() + lifetime_ms / 1000
        reply = connection.inline(f"SET lock {token} NX PX {lifetime_ms}")
        start = time.monotonic()
        if reply != "OK":
            return "error" if isinstance(reply, Error) else "busy"
        if dice.random() < 0.2:
            self.holds.append(Hold(start, expiry, token))
            return "left to expire"
        time.sleep(dice.uniform(0, lifetime_ms / 1000 * dice.choice([0.05, 0.05, 1.2])))
        self.holds.append(Hold(start, min(time.monotonic(), expiry), token))
        reply = connection.inline(f"DELIFEQ lock {token}")
        if reply == 0 and time.monotonic() < expiry:
            self.lost.append(f"{token} lost the lock before its expiry time")
        return "released" if reply == 1 else "expired" if reply == 0 else "error"

    def successes(self) -> int:
        return len(self.holds)

    def violations(self) -> list[str]:
        holds = sorted(hold for hold in self.holds if hold.start < hold.end)
        return self.lost + [f"{first} overlaps {second}" for first, second in zip(holds, holds[1:])
                            if second.start < first.end]

    def summary(self) -> dict[str, object]:
        return {"holds": len(self.holds), **super().summary()}
