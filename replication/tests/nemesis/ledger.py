# Tier: long, started by hand.
"""Clients for a KvCluster that remember every write, and check each read against them."""
import collections
import itertools
import random
import threading
import time

from tests.harness.resp import Client, Error
from tests.harness.waiting import until

WRITERS = 4
OPERATIONS_PER_CONNECTION = 50
PRELOAD_BATCH = 32
TIMEOUT_S = 30


def note(text):
    print(f"{time.strftime('%T')} {text}", flush=True)


class Writer(threading.Thread):
    """Sets, deletes and reads its own keys through random members. A value is a serial number that
    is padded with spaces.

    A key may have its last acknowledged value. It may also have that of any write in doubt, which
    can take effect at any later time."""

    def __init__(self, number, cluster, options):
        super().__init__(daemon=True)
        self.number, self.cluster, self.options = number, cluster, options
        self.dice = random.Random(f"{options.seed}/{number}")
        self.keys, self.acknowledged, self.doubts = [], {}, collections.defaultdict(set)
        self.serials = itertools.count()
        self.outcomes, self.wrong = collections.Counter(), []
        self.slowest_s = 0.0
        self.stopping = threading.Event()

    def new_key(self):
        self.keys.append(f"w{self.number}/{len(self.keys)}")
        self.acknowledged[self.keys[-1]] = None
        return self.keys[-1]

    def check(self, key, reply):
        value = reply and int(reply)
        if value != self.acknowledged[key] and value not in self.doubts[key]:
            self.wrong.append(f"{key} is {value}, but {self.acknowledged[key]} was acknowledged")

    def perform(self, client, name, key, value_bytes=0):
        value = next(self.serials) if name == "set" else None
        began = time.monotonic()
        outcome = "unknown"
        try:
            reply = client(name, key, *([str(value).ljust(value_bytes)] if name == "set" else []))
            outcome = "ok" if not isinstance(reply, Error) else \
                "failed" if reply.is_definite else "unknown"
        finally:
            self.outcomes[outcome] += 1
            self.slowest_s = max(self.slowest_s, time.monotonic() - began)
            if name != "get" and outcome == "unknown":
                self.doubts[key].add(value)
        if outcome == "ok" and name == "get":
            self.check(key, reply)
        elif outcome == "ok":
            self.acknowledged[key] = value

    def preload(self, count):
        values = {self.new_key(): next(self.serials) for _ in range(count)}
        with self.cluster.running()[0].client() as client:
            for start in range(0, count, PRELOAD_BATCH):
                commands = [("set", key, str(values[key]).ljust(self.options.value_bytes))
                            for key in self.keys[start:start + PRELOAD_BATCH]]
                until(lambda: (replies := set(client.pipeline(commands))) != {"OK"} and replies)
        self.acknowledged |= values

    def use(self, client):
        for _ in range(OPERATIONS_PER_CONNECTION):
            if self.stopping.wait(WRITERS / self.options.rate):
                return
            kind = self.dice.choices(["new", "set", "del", "get"], [3, 2, 1, 4])[0]
            if kind == "new":
                self.perform(client, "set", self.new_key())
            else:
                self.perform(client, kind, self.dice.choice(self.keys), self.options.value_bytes)

    def run(self):
        while not self.stopping.wait(0.01):
            # A new member has no port yet, and one that is down refuses the connection.
            ports = [member.port for member in self.cluster.members if hasattr(member, "port")]
            try:
                with Client(self.dice.choice(ports), timeout_s=TIMEOUT_S) as client:
                    self.use(client)
            except OSError:
                continue

    def verify(self):
        members = self.cluster.running()
        for index, member in enumerate(members):
            keys = self.keys[index::len(members)]
            with member.client() as client:
                for key, reply in zip(keys, client.pipeline([("get", key) for key in keys])):
                    replies = [reply]

                    def problem():
                        if isinstance(replies[-1], Error):
                            replies.append(client("get", key))
                        return isinstance(replies[-1], Error) and f"{key}: {replies[-1]}"
                    until(problem)
                    self.check(key, replies[-1])


class Ledger:
    """Writes the initial data, and then keeps the cluster under load until finish()."""

    @staticmethod
    def add_arguments(parser, megabytes):
        parser.add_argument("--megabytes", type=float, default=megabytes,
                            help=f"of initial data, without its copies ({megabytes})")
        parser.add_argument("--value-bytes", type=int, default=16384, help="of that data (16384)")
        parser.add_argument("--rate", type=float, default=200,
                            help="at most this many operations per second (200)")
        parser.add_argument("--stream-mb", type=int, default=1, help="KV_STREAM_MB (1)")
        parser.add_argument("--seed", type=int, default=1)

    def __init__(self, cluster, options):
        self.writers = [Writer(number, cluster, options) for number in range(WRITERS)]
        count = int(options.megabytes * 2 ** 20) // options.value_bytes // WRITERS + 1
        for writer in self.writers:
            writer.preload(count)
        for writer in self.writers:
            writer.start()
        note(f"wrote {count * WRITERS} keys")

    def finish(self):
        """Reads every key from the settled cluster. Returns a summary."""
        for writer in self.writers:
            assert writer.is_alive(), "a client has failed"
            writer.stopping.set()
        for writer in self.writers:
            writer.join()
            writer.verify()
        wrong = [text for writer in self.writers for text in writer.wrong]
        assert not wrong, f"{len(wrong)} reads were wrong, such as: {wrong[:3]}"
        outcomes = sum((writer.outcomes for writer in self.writers), collections.Counter())
        assert outcomes["ok"] >= 100, "too few operations succeeded to show anything"
        return {"keys": sum(len(writer.keys) for writer in self.writers), "operations": outcomes,
                "slowest_s": round(max(writer.slowest_s for writer in self.writers), 2)}
