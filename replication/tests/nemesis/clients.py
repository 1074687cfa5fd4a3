"""Clients that send random commands to one process each, and record what they see."""
import collections
import itertools
import random
import threading
import time

from tests.harness.resp import Error

HOT_KEYS = 10
# The checker's cost doubles with each operation whose outcome is unknown.
UNKNOWN_PER_KEY_MAX = 4
OPERATIONS_PER_KEY_MAX = 400
COMMANDS = {"get": "GET {}", "set": "SET {} {}", "setnx": "SET {} {} NX", "del": "DEL {}",
            "incr": "INCR {}"}
WEIGHTS = [6, 3, 1, 1, 4]


class Workload:
    """Contends for a few hot keys. A key that is retired is only read, to detect lost writes."""

    def __init__(self):
        self.lock = threading.Lock()
        self.history = []
        self.keys = [f"k{number}" for number in range(HOT_KEYS)]
        self.hot = list(self.keys)
        self.operations, self.unknown = collections.Counter(), collections.Counter()
        self.values = itertools.count(1000000, 1000000)  # unique, even after increments

    def new_key(self):
        self.keys.append(f"k{len(self.keys)}")
        return self.keys[-1]

    def choose(self, dice, slot):
        with self.lock:
            kind = dice.random()
            if kind < 0.03:
                return "set", self.new_key(), next(self.values)
            if kind < 0.06:
                return "get", dice.choice(self.keys), None
            name = dice.choices(list(COMMANDS), WEIGHTS)[0]
            argument = next(self.values) if name in ("set", "setnx") else None
            return name, self.hot[slot], argument

    def retire_if_worn(self, operation):
        key = operation["key"]
        self.operations[key] += 1
        self.unknown[key] += operation["outcome"] == "unknown" and operation["operation"] != "get"
        if key in self.hot and (self.operations[key] >= OPERATIONS_PER_KEY_MAX
                                or self.unknown[key] >= UNKNOWN_PER_KEY_MAX):
            self.hot[self.hot.index(key)] = self.new_key()

    def snapshot(self):
        """Returns the history so far, in which operations in flight have an unknown outcome."""
        with self.lock:
            return [dict(operation) for operation in self.history]

    def perform(self, client, connection, name, key, argument):
        """Returns the outcome, or None if the connection has failed."""
        operation = {"client": client, "operation": name, "key": key, "argument": argument,
                     "result": None, "start": time.monotonic_ns(), "end": None,
                     "outcome": "unknown"}
        with self.lock:
            self.history.append(operation)
        try:
            result = connection.inline(COMMANDS[name].format(key, argument))
            is_connected, outcome = True, "ok"
        except OSError:
            result, is_connected, outcome = None, False, "unknown"
        end = time.monotonic_ns()
        if isinstance(result, Error):
            outcome = "failed" if result.is_definite else "unknown"
        with self.lock:
            operation.update(end=end, outcome=outcome,
                             result=int(result) if str(result).isdigit() else result)
            self.retire_if_worn(operation)
        return outcome if is_connected else None


class ClientThread(threading.Thread):
    """There is one for each process and hot key, so that paused and partitioned processes get
    commands too, and a key that is unavailable does not hold up the others."""

    def __init__(self, number, seed, cluster, workload):
        super().__init__(daemon=True)
        self.number, self.cluster, self.workload = number, cluster, workload
        self.dice = random.Random(f"{seed}/{number}")
        self.stopping = threading.Event()

    def member(self):
        members = self.cluster.leaving + self.cluster.members
        return members[self.number // HOT_KEYS % len(members)]

    def run(self):
        while not self.stopping.wait(0.2):
            member = self.member()
            try:
                connection = member.client(10)
            except OSError:
                continue
            while not self.stopping.wait(self.dice.uniform(0, 0.15)) and member is self.member():
                command = self.workload.choose(self.dice, self.number % HOT_KEYS)
                if not self.workload.perform(f"c{self.number}@{member.name}", connection, *command):
                    break
            connection.close()
