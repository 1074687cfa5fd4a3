"""Runs the load generator in the background, and sums its reports over windows of time."""
import collections
import dataclasses
import json
import math
import os
import subprocess
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.harness import ROOT

INTERVAL_MS = 100
DURATION_MS_MAX = 24 * 3600 * 1000
UNUSED = 255  # the route of a key that a load leaves out
EVENTS = ("offered", "succeeded", "rejected", "in_doubt", "timed_out", "unsent", "late", "retried")


def find_program(built: Path, sources: str, *flags: str) -> Path:
    """Compiles the sources, which need no library, if `built` is missing or older than they are."""
    newest = max(path.stat().st_mtime for path in ROOT.glob(sources))
    private = ROOT / "build/peers" / built.name
    for program in (built, private):
        if program.is_file() and program.stat().st_mtime >= newest:
            return program
    private.parent.mkdir(parents=True, exist_ok=True)
    compiler = os.environ.get("CC", "cc").split()
    subprocess.run([*compiler, "-std=c23", "-O2", "-D_GNU_SOURCE", f"-I{ROOT}", *flags,
                    "-o", private,
                    *(path for path in ROOT.glob(sources) if path.suffix == ".c")], check=True)
    return private


def find_load_generator(build: Path) -> Path:
    return find_program(build / "bench/bench_store_load", "replication/bench/servers/*.[ch]")


@dataclasses.dataclass
class Workload:
    """An open loop if it has a `rate`, and otherwise a closed loop of `clients`."""
    operation: str  # get, set, miss to read absent keys, or fill to write each key once
    routes: bytes  # for each key, the index of the server that receives it first, or UNUSED
    value_bytes: int
    first_key: int = 0
    hot_percent: int = 0
    lifetime_ms: int = 0  # if set, each write is to a new key, which expires
    rate: float = 0
    clients: int = 1
    connections: int = 2  # per server
    is_dedicated: bool = False
    timeouts_ms: Sequence[int] = ()
    retries: int = 0

    def arguments(self, protocol: str) -> list[object]:
        options = [("-i", INTERVAL_MS), ("-f", self.first_key), ("-h", self.hot_percent),
                   ("-x", self.lifetime_ms), ("-r", math.ceil(self.rate)), ("-a", self.retries),
                   *(("-t", ms) for ms in self.timeouts_ms)]
        return [*(f"{flag}{value}" for flag, value in options if value),
                *(["-d"] if self.is_dedicated else []),
                "resp" if (protocol, self.operation) == ("waitaof", "get") else protocol,
                self.operation, self.clients, self.connections, len(self.routes), self.value_bytes,
                DURATION_MS_MAX, 1 + (self.operation == "get") + 2 * self.is_dedicated]


class Window:
    """The sum of some consecutive intervals."""

    def __init__(self, intervals: Sequence[dict[str, Any]]) -> None:
        self.seconds: float = sum(each["to_s"] - each["from_s"] for each in intervals)
        self.lag_ms: float = max((each["lag_ms"] for each in intervals), default=0)
        self.counts: dict[str, int] = {event: sum(each[event] for each in intervals)
                                       for event in EVENTS}
        self.intervals = intervals

    def per_s(self, event: str = "succeeded") -> float:
        return self.counts[event] / self.seconds if self.seconds else 0

    def percentile_ms(self, percent: float) -> float:
        """Of the requests that succeeded; infinite if none did."""
        histogram: collections.Counter[float] = collections.Counter()
        for interval in self.intervals:
            for ms, count in interval["latencies_ms"]:
                histogram[ms] += count
        left = sum(histogram.values()) * percent / 100
        for ms in sorted(histogram):
            if (left := left - histogram[ms]) <= 0:
                return ms
        return math.inf


class Load:
    """Runs until the end of a `with` block. Times are those of time.monotonic()."""

    def __init__(self, command: Sequence[object], routes: bytes) -> None:
        self.intervals: list[dict[str, Any]] = []
        self.output, self.bytes_read = tempfile.TemporaryFile(dir="/run"), 0
        with tempfile.TemporaryFile(dir="/run") as source:
            source.write(routes)
            source.seek(0)
            self.process = subprocess.Popen(list(map(str, command)), stdin=source,
                                            stdout=self.output)

    def __enter__(self) -> "Load":
        self.await_report(0)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        self.output.close()

    def read(self) -> None:
        fd = self.output.fileno()
        text = os.pread(fd, os.fstat(fd).st_size - self.bytes_read, self.bytes_read)
        text = text[:text.rfind(b"\n") + 1]
        self.bytes_read += len(text)
        self.intervals += map(json.loads, text.splitlines())

    def await_report(self, moment: float) -> None:
        """Returns once the reports reach `moment`, or the load has finished."""
        time.sleep(max(0, moment - time.monotonic()) if moment < math.inf else 0)
        while not self.intervals or self.intervals[-1]["to_s"] < moment:
            code = self.process.poll()
            assert code in (None, 0), f"the load generator exited with {code}"
            self.read()
            if code == 0:
                return
            time.sleep(0.02)

    def window(self, start: float, end: float) -> Window:
        """Waits until `end`. Returns the intervals whose middle is between the two times."""
        self.await_report(end)
        return Window([each for each in self.intervals
                       if start <= (each["from_s"] + each["to_s"]) / 2 < end])

    def measure(self, seconds: float, after_s: float = 0) -> Window:
        start = time.monotonic() + after_s
        return self.window(start, start + seconds)
