"""Clients of examples/quorum that know what each read may return."""
import contextlib
import http.client
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from tests.harness.waiting import PATIENCE_S, until

PORT = 8000
CLIENTS = 4


def request(host, method, key, body=None):
    """Returns the status and the body, or (None, None) if the member does not answer."""
    try:
        with contextlib.closing(http.client.HTTPConnection(host, PORT, 60)) as connection:
            connection.request(method, "/" + key, body)
            response = connection.getresponse()
            return response.status, response.read()
    except (OSError, http.client.HTTPException):
        return None, None


@contextlib.contextmanager
def connections(members, count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(
            http.client.HTTPConnection(members[i % len(members)].host, PORT, PATIENCE_S)))
            for i in range(count)]


def response_of(connection):
    response = connection.getresponse()
    assert not response.will_close
    return response.status, response.read()


def together(clients, method, key_of, value_of=lambda i: None):
    """Has all requests in flight together, and repeats those that find no quorum."""
    results = {}

    def problem():
        waiting = [i for i in range(len(clients)) if i not in results]
        for i in waiting:
            clients[i].request(method, "/" + key_of(i), value_of(i))
        responses = {i: response_of(clients[i]) for i in waiting}
        results.update({i: each for i, each in responses.items() if each[0] != 503})
        return len(results) < len(clients) and f"{method} finds no quorum"

    until(problem)
    return [results[i] for i in range(len(clients))]


class Client:
    """The only writer of its keys. A read must therefore return the last value that was
    acknowledged or read, or that of a later write which failed. None stands for a deleted key."""

    def __init__(self, number, keys, hosts):
        self.random, self.hosts = random.Random(number), hosts
        self.allowed = {f"key-{number}-{i}": [None] for i in range(keys)}
        self.counts = Counter(attempts=0, writes=0, reads=0, failures=0)
        self.lock = threading.Lock()  # held during each request of the load

    def write(self, key, deletes=False):
        self.counts["attempts"] += 1
        value = None if deletes else f"{key} {self.counts['attempts']};".encode()
        status, _ = request(self.random.choice(self.hosts()), "DELETE" if deletes else "PUT",
                            key, value)
        assert status in (200, 503, None), (key, status)
        self.allowed[key] = [value] if status == 200 else [*self.allowed[key], value]
        self.counts["writes" if status == 200 else "failures"] += 1
        return status == 200

    def read(self, key):
        host = self.random.choice(self.hosts())
        status, body = request(host, "GET", key)
        assert status in (200, 404, 503, None), (key, status)
        if status not in (200, 404):
            self.counts["failures"] += 1
            return False
        value, allowed = body if status == 200 else None, self.allowed[key]
        assert value in allowed, f"{host} has returned {value} for {key}, and not one of {allowed}"
        del allowed[:allowed.index(value)]
        self.counts["reads"] += 1
        return True

    def fill(self):
        for key in self.allowed:
            until(lambda: not self.write(key) and f"cannot write {key}")

    def read_all(self):
        for key in self.allowed:
            until(lambda: not self.read(key) and f"cannot read {key}")

    def settle(self):
        """Overwrites the keys whose last write has failed, so that each has one possible value."""
        for key in self.allowed:
            until(lambda: len(self.allowed[key]) > 1 and not self.write(key)
                  and f"cannot write {key}")

    def run(self, is_stopped):
        """Leaves half of the keys alone, so that only transfers can preserve them."""
        keys = list(self.allowed)[::2]
        while not is_stopped.wait(0.005):
            key, choice = self.random.choice(keys), self.random.random()
            with self.lock:
                if choice < 0.5:
                    self.read(key)
                else:
                    self.write(key, deletes=choice > 0.85)


class Clients:
    def __init__(self, keys, hosts):
        """`hosts` returns the addresses to which requests may be sent."""
        self.all = [Client(number, keys // CLIENTS, hosts) for number in range(CLIENTS)]

    def each(self, action):
        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(action, self.all))

    def counts(self):
        return sum((client.counts for client in self.all), Counter())

    def existing_keys(self):
        self.each(Client.settle)
        return sum(allowed != [None] for client in self.all for allowed in client.allowed.values())

    @contextlib.contextmanager
    def paused(self):
        with contextlib.ExitStack() as stack:
            for client in self.all:
                stack.enter_context(client.lock)
            yield

    @contextlib.contextmanager
    def load(self, what):
        """Sends requests during the block, and then reads every key."""
        is_stopped, before = threading.Event(), self.counts()
        with ThreadPoolExecutor(CLIENTS) as pool:
            runs = [pool.submit(client.run, is_stopped) for client in self.all]
            try:
                yield
                until(lambda: self.counts()["writes"] == before["writes"] and "no write succeeds")
            finally:
                is_stopped.set()
                for run in runs:
                    run.result()
        counts = self.counts() - before
        self.each(Client.read_all)
        print(f"{what}: {counts['writes']} writes, {counts['reads']} reads, "
              f"{counts['failures']} failed requests; no wrong result", flush=True)
