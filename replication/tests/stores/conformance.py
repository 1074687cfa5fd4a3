"""The behavior that every topology store must have, and a client for store_driver."""
import collections
import os
import pathlib
import random
import re
import subprocess
import sys

from tests.harness import ROOT

STATUSES = re.findall(r"^    HENGE_(\w+)", (ROOT / "include/henge/status.h").read_text(), re.M)
RECORD_BYTES_MAX = 1000000
TIMEOUT_MS = 60000
SECRET = "s3cret"  # part of every password and token that the tests make up
Result = collections.namedtuple("Result", "status revision record reason")


class Driver:
    """A store_driver process. It inherits no proxy or Kubernetes variables."""

    def __init__(self, program=None, environment=None, wrapper=()):
        inherited = {name: value for name, value in os.environ.items()
                     if name == "PATH" or name.endswith("SAN_OPTIONS")}
        self.process = subprocess.Popen(
            [*wrapper, program or sys.argv[1]], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True, env={**inherited, **(environment or {})})
        self.opened = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        assert self.process.wait() == 0

    def ask(self, *fields):
        print(*fields, sep="\t", file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, "store_driver has exited"
        assert SECRET not in line, line
        return line[:-1].split("\t")

    def try_open(self, url, ca="", cert="", key="", password=""):
        status, text = self.ask("open", self.opened, url, ca, cert, key, password)
        return Result(STATUSES[int(status)], "", b"", text)

    def open(self, url, **credentials):
        name = expect(self.try_open(url, **credentials), "OK").reason
        self.opened += 1
        return Store(self, self.opened - 1, name)


class Store:
    def __init__(self, driver, number, name):
        self.driver, self.number, self.name = driver, number, name

    def begin(self, revision="", record=None, timeout_ms=TIMEOUT_MS):
        self.driver.ask("begin", self.number, timeout_ms, revision,
                        *([] if record is None else [record.hex()]))
        return self

    def take(self):
        status, revision, record, reason = self.driver.ask("take", self.number)
        return Result(STATUSES[int(status)], revision, bytes.fromhex(record), reason)

    def read(self, revision="", timeout_ms=TIMEOUT_MS):
        return self.begin(revision, None, timeout_ms).take()

    def swap(self, revision, record, timeout_ms=TIMEOUT_MS):
        return self.begin(revision, record, timeout_ms).take()

    def doomed_swap(self, revision, record):
        """Repeats a swap that should be rejected, while a busy server leaves it in doubt."""
        for _ in range(5):
            result = self.swap(revision, record)
            if "may have been applied" not in result.reason:
                break
        return result

    def close(self):
        self.driver.ask("close", self.number)


def expect(result, statuses, words=""):
    assert result.status in statuses.split() and words in result.reason, \
        (f"expected {statuses} with {words!r}", result.status, result.reason)
    return result


def write_file(path, text):
    pathlib.Path(path).write_text(text)
    return path


def replace(store, record):
    """Writes a record and returns its revision, retrying when a busy server leaves it in doubt."""
    for _ in range(10):
        result = store.swap(expect(store.read(), "OK NOT_FOUND").revision, record)
        if result.status == "OK":
            return result.revision
        expect(result, "TIMEOUT SYSTEM STALE")
    raise AssertionError(result.reason)


def race(stores, rounds, disturb=lambda number: None):
    """All stores append to a log from the same revision. Checks that results tell the truth."""
    replace(stores[0], b"log")
    results = {}
    for number in range(rounds):
        current = expect(stores[number % len(stores)].read(), "OK")
        entries = [f"{number}.{store.number}".encode() for store in stores]
        for store, entry in zip(stores, entries):
            store.begin(current.revision, current.record + b" " + entry)
        disturb(number)
        statuses = [store.take().status for store in stores]
        assert statuses.count("OK") <= 1, statuses
        results.update(zip(entries, statuses))
    log = expect(stores[-1].read(), "OK").record.split()[1:]
    assert len(log) == len(set(log)) >= rounds // 2, log
    for entry, status in results.items():
        assert status in (("OK",) if entry in log else ("STALE",)) + ("TIMEOUT", "SYSTEM"), \
            (entry, status, log)


def check_corruption(store, get_raw, put_raw):
    """get_raw and put_raw access the stored bytes behind the store's back."""
    revision = replace(store, b"intact")
    intact = get_raw()
    for damaged, words in ((intact[:-1] + b"?", "checksum"), (intact[:-2], "checksum"),
                           (b"something else", "not a topology record"),
                           (intact + bytes(RECORD_BYTES_MAX), "too large")):
        put_raw(damaged)
        expect(store.read(), "CORRUPT", words)
        expect(store.read(revision), "CORRUPT", words)
        expect(store.doomed_swap(revision, b"new"), "CORRUPT STALE")
        expect(store.doomed_swap("", b"new"), "CORRUPT STALE")
        assert get_raw() == damaged
    put_raw(intact)
    assert expect(store.read(), "OK").record == b"intact"


def check_conformance(open_store):
    """open_store() returns a new client of one store, which has no record yet."""
    one, other = open_store(), open_store()
    expect(one.read(), "NOT_FOUND")
    for foreign in ("7", "0" * 32 + "-0"):
        expect(one.read(foreign), "NOT_FOUND")
        expect(one.doomed_swap(foreign, b"first"), "STALE")
    expect(one.read(), "NOT_FOUND")

    first = replace(one, bytes(range(256)))
    expect(other.doomed_swap("", b"second"), "STALE")
    assert other.read()[:3] == ("OK", first, bytes(range(256)))
    assert other.read(first)[:3] == ("OK", first, b""), "an unchanged record is omitted"

    second = replace(other, bytes(range(256)))
    assert second != first, "even the same bytes get a new revision"
    expect(one.doomed_swap(first, b"late"), "STALE")
    for digit in "0f":
        expect(one.doomed_swap(digit * 8 + second[8:], b"from another history"), "STALE")
    assert one.read(first)[:3] == ("OK", second, bytes(range(256)))

    largest = random.Random(1).randbytes(RECORD_BYTES_MAX)
    revision = replace(one, largest)
    expect(one.swap(revision, largest + b"!"), "FULL")
    assert other.read(second)[:3] == ("OK", revision, largest)

    race([one, other, open_store(), open_store()], 12)
    one.begin().close()
