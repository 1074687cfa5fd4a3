"""Clients that replace the values of a few keys with WATCH, GET, MULTI and EXEC.

Each value is unique, and each block starts with another GET. If that returns anything but what the
client had read, the block has overwritten an update that the client never saw. Nor may two blocks
replace the same value. Some blocks delete the key or let it expire, so it is often re-created."""
import collections
import random
from typing import Any

from tests.harness.resp import Error
from locks import Contenders

KEYS = 4


class Watches(Contenders):
    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.replaced: list[str] = []
        self.rejected: set[str] = set()
        self.lost: list[str] = []

    def attempt(self, connection: Any, dice: random.Random, token: str) -> str:
        key = f"watched{dice.randrange(KEYS)}"
        connection.pipeline([["unwatch"], ["watch", key]])  # if that fails, so must the block
        self.stopping.wait(dice.choice([0, 0, 0.1]))
        seen = connection("get", key)
        if isinstance(seen, Error):
            return "error"
        self.stopping.wait(dice.choices([0, 0.1, 3], [30, 15, 1])[0])  # 3 s can span a failover
        write = dice.choices([["set", key, token], ["set", key, token, "px", "50"], ["del", key]],
                             [4, 1, 1])[0]
        reply = connection.pipeline([["multi"], ["get", key], write, ["exec"]])[-1]
        if reply is None or isinstance(reply, Error):
            if reply is None or reply.is_definite:
                self.rejected.add(token)
            return "conflict" if reply is None else "error"
        if reply[0] != seen:
            self.lost.append(f"{token} read {seen}, but replaced {reply[0]}")
        if seen is None:
            return "found absent"
        self.replaced.append(seen)
        return "replaced"

    def successes(self) -> int:
        return len(self.replaced)

    def violations(self) -> list[str]:
        counts = collections.Counter(self.replaced)
        return [*self.lost,
                *(f"{value} was replaced twice" for value in counts if counts[value] > 1),
                *(f"{value} was written by a block that failed"
                  for value in counts if value in self.rejected)]
