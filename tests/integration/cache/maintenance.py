#!/usr/bin/python3
"""maintenance.py PROGRAM COPIES: examples/cache under the load of a stock client, pymemcache.

A join, a drain and a rolling restart fail no request. No read ever returns an outdated value. A key
is missing only if it had one copy, and that member has stopped."""
import contextlib
import random
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from pymemcache.client.base import Client

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.caches import Cache, enter_private_directory, settle, start_cluster  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

PROGRAM, COPIES = sys.argv[1], int(sys.argv[2])
KEYS, BATCH = 600, 20
members, serving = [], []  # those that run, and those that get new requests


class User:
    """The only writer of its keys, so it knows what each read must return."""

    def __init__(self, number):
        self.random = random.Random(number)
        self.values = {f"user{number}-{i}": None for i in range(KEYS)}
        self.clients, self.writes, self.lock = {}, 0, threading.Lock()

    def client(self):
        member = self.random.choice(serving)
        if member.child not in self.clients:
            self.clients[member.child] = Client(member.address, timeout=PATIENCE_S,
                                                default_noreply=False)
        return self.clients[member.child]

    def write(self, keys):
        self.writes += 1
        values = dict.fromkeys(keys, str(self.writes).encode())
        assert self.client().set_many(values) == []
        self.values |= values

    def read(self, keys, may_miss):
        """Returns how many keys have been lost."""
        found = self.client().get_many(keys)
        wrong = [key for key in keys if found.get(key) != self.values[key]]
        for key in wrong:
            assert may_miss and key not in found, f"{key}: {found.get(key)}, not {self.values[key]}"
        return len(wrong)

    def work(self, is_done, may_miss):
        while not is_done.is_set():
            with self.lock:
                keys = self.random.sample(sorted(self.values), BATCH)
                self.write(keys[1:])
                self.client().delete(keys[0])
                self.values[keys[0]] = None
                self.read(keys + self.random.sample(sorted(self.values), BATCH), may_miss)
            time.sleep(0.02)


users = [User(number) for number in range(2)]


@contextlib.contextmanager
def load(name, may_miss=False):
    print(name, flush=True)
    is_done = threading.Event()
    with ThreadPoolExecutor() as pool:
        workers = [pool.submit(user.work, is_done, may_miss) for user in users]
        try:
            yield
            settle(members)
        finally:
            is_done.set()
        for worker in workers:
            worker.result()
    count_losses(may_miss)


def count_losses(may_miss):
    """Checks every key, and then gives each a value again."""
    lost = sum(user.read(list(user.values), may_miss) for user in users)
    for user in users:
        user.write(list(user.values))
    return lost


def retire(member):
    """As a load balancer does."""
    serving.remove(member)
    members.remove(member)
    for user in users:
        with user.lock:
            pass


def add(member):
    member.start(*members)
    members.append(member)
    serving.append(member)


def join_with_pause():
    member = Cache(PROGRAM, CACHE_COPIES=COPIES)
    member.config.write_text("transfers.mb_per_s = paused\n")
    add(member)
    until(lambda: "paused; this member has received 0 B" not in member.command("status"))
    member.config.write_text("")
    member.command("reload")
    settle(members)
    assert "/s; this member has received" in member.command("status")


def main():
    members.extend(start_cluster(PROGRAM, 3, CACHE_COPIES=COPIES))
    serving.extend(members)
    count_losses(may_miss=False)
    with load("join"):
        join_with_pause()
    with load("drain"):  # the joiner, so its ranges return to members that still have old values
        drained = members[-1]
        retire(drained)
        drained.command("drain")
        drained.await_exit()
    with load("rolling restart", may_miss=COPIES == 1):
        for member in list(members):
            retire(member)
            member.stop(signal.SIGTERM)
            settle(members)
            add(member)
            settle(members)

    crashed = members[0]
    retire(crashed)
    crashed.kill()
    until(lambda: any(crashed.name in member.command("ring") for member in members))
    lost = count_losses(may_miss=COPIES == 1)
    assert (lost > 0) == (COPIES == 1), lost
    with load("a new member after the crash"):
        add(Cache(PROGRAM, CACHE_COPIES=COPIES))
    for member in members:
        member.stop(signal.SIGTERM)


enter_private_directory()
with logs_on_failure():
    main()
