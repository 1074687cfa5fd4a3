"""The scenarios of ./stress. Each runs on a fresh testbed, and yields rows of a table."""

# Every cluster is started afresh, with a network namespace for each server, so --jobs can run
# several concurrently. They then compete for the CPUs, so only `slow`, whose load is light, does
# that by default. kv and rocks use partitions, the `lan` preset, their plain ports and a one-member
# etcd in memory as the topology store. Valkey and etcd are set up as for writes in systems.py.
#
# - `overload`: Pipelined SETs at 2 and 5 times the capacity, which a closed loop measures first.
#   Result: successes per second (goodput) relative to the capacity, their p99, and the members
#   marked down.
# - `recovery`: SETs at 0.7 of the capacity, a tenth of them to one key, over shared or over
#   dedicated connections. Clients have mixed timeouts, and retry twice. Result: the share of the
#   load that succeeds `before` the fault, and the throughput in the sixth second `after` it,
#   relative to that. `back in s` is the time from which it stayed at 0.95.
# - `blocked`: A closed loop of SETs to the keys of the healthy members. Result: the share of their
#   throughput that is kept during the fault.
# - `large`: 500 small GETs and SETs per second, and then also one client that writes 16 MiB values
#   back to back. Result: the p99 in ms without and with (`busy`) the writer. `values waited` is the
#   increase in the puts' p99, divided by the p99 of a large write.
# - `slow`: 50 SETs per second to the keys of one of five members, sent through another, and as many
#   to all keys. Result: the time until the p90 of the former stays below 100 ms. If all members are
#   slow, how many of 1,000 keys changed their primary.
# - `growth`: SETs at half of the capacity and 500 GETs per second, while three members join three
#   that hold 2 GB. Result: the p99 before and during the join, and its duration.
# - `moves`: A closed loop of SETs saturates three members, while a fourth joins, or while one is
#   rebuilt on an empty disk or catches up on 200 MB. Result: the rate at which it receives data,
#   and the share of the SETs' throughput that is kept meanwhile.
#
# `overload` and `recovery` run kv and rocks with and without KV_DELAY_MS_MAX. Without it, pipelined
# commands get backpressure instead of rejections, so under overload the clients' backlog, and with
# it the latency, grows for as long as the run lasts.
#
# The faults:
#
# - `pause`, `kill`, `partition`: One server is stopped with SIGSTOP, killed and later restarted, or
#   partitioned from the other servers but not from the clients. It is Valkey's primary, for which
#   there is no failover, or etcd's leader.
# - `disks`, one-syncs, all-syncs: Each sync takes 400 ms longer, through the preloaded
#   tests/integration/hangs.c. That has no effect on etcd, which is left out.
# - `hot`: Additional clients send the whole capacity to the busy key.
# - `client`: A client pipelines 256 GETs of a 16 MiB value, and reads no reply.
# - `member`: A member forwards 256 GETs of 2 MiB values, and its thread blocks before the answers
#   arrive.
# - `zone`: The disks of two of six members hang. Here and in `member`, a healthy member also
#   receives SETs for the victims' keys.
# - one-delay, all-delay: The round trip between members takes 500 ms longer.

import argparse
import contextlib
import dataclasses
import math
import os
import time
from collections.abc import Callable, Iterator
from typing import Any, Optional

from replication.tests.harness.delay import delay_links
from tests.harness.resp import Client
from tests.harness.waiting import until
from loads import UNUSED, Load, Window, Workload
from systems import key_name
from testbed import MIB, Peaks, Testbed

WARM_UP_S = 0.5
BULK_FIRST_KEY = 10**9  # large values do not share keys with small ones
HOT_PERCENT = 10
RECOVERY_S = 5
DEDICATED_POOL = 1000  # per server
LIGHT_RATE = 500
SLOW_ROUND_TRIP_MS, FAST_MS, FAST_FOR_S = 500, 100, 3
BLOCKED_GETS = 256
BLOCKED_VALUES = {"client": (1, 16 * MIB), "member": (BLOCKED_GETS, 2 * MIB)}  # count and size
GROWTH_VALUE_BYTES = 4096
MOVED_KEYS, MOVED_VALUE_BYTES, MOVE_S_MAX = 200_000, 1000, 30
# In MiB/s: see docs/replication/flow-control.md.
MOVE_FLOORS = {"join": 2, "rebuild": 8, "catch-up": 8}
LAG_MS_MAX = 50


@dataclasses.dataclass
class Cell:
    """A measured value, and its target if it has one."""
    title: str
    value: float
    digits: int = 0
    at_least: Optional[float] = None
    at_most: Optional[float] = None


Row = tuple[str, list[Cell]]
Options = argparse.Namespace


def ratio(part: float, whole: float) -> float:
    return part / whole if 0 < whole < math.inf else math.nan


def outcomes(*windows: Window) -> list[Cell]:
    """Failed attempts, and how far the generator fell behind its schedule."""
    return [*(Cell(event.replace("_", " "), sum(window.counts[event] for window in windows))
              for event in ("rejected", "in_doubt", "timed_out", "unsent")),
            Cell("lag ms", max(window.lag_ms for window in windows), at_most=LAG_MS_MAX)]


def memory(bed: Testbed) -> list[Cell]:
    """The peaks since the previous row."""
    peaks, bed.peaks = bed.peaks, Peaks()
    if not bed.cluster:
        return [Cell("MiB", peaks.anonymous_mib)]
    return [Cell("MiB", peaks.anonymous_mib),
            Cell("of limit", peaks.anonymous_mib / bed.memory_limit_mib(), 2, at_most=1.1),
            Cell("budgets", peaks.budget_share, 2, at_most=1.1)]


def only(routes: bytes, wanted: Callable[[int], bool], via: Optional[int] = None) -> bytes:
    """Keeps the keys whose primary is wanted, and optionally sends them to another server."""
    return routes.translate(bytes((server if via is None else via) if wanted(server) else UNUSED
                                  for server in range(256)))


def measure_capacity(bed: Testbed, closed: Workload, options: Options) -> float:
    if options.capacity:
        return float(options.capacity)
    with bed.load(closed) as load:
        rate = load.measure(options.seconds, WARM_UP_S).per_s()
    assert rate, "no request succeeded in a healthy cluster"
    bed.settle()
    return rate


def overload(bed: Testbed, _: str, options: Options) -> Iterator[Row]:
    routes = bed.fill(options.keys, options.value_bytes)
    closed = Workload("set", routes, options.value_bytes, clients=1500,
                      connections=6 // len(set(routes)))
    peak = measure_capacity(bed, closed, options)
    for multiple in options.multiples:
        workload = dataclasses.replace(closed, rate=multiple * peak,
                                       timeouts_ms=options.timeouts_ms or [10000])
        with bed.load(workload) as load:
            window = load.measure(options.seconds, 2 * WARM_UP_S)
        bed.settle()  # a member may be marked down a little later
        yield f"{multiple:g}x", [
            Cell("peak/s", peak), Cell("offered/s", window.per_s("offered")),
            Cell("goodput", window.per_s() / peak, 2, at_least=0.85),
            Cell("p99 ms", window.percentile_ms(99), at_most=250),
            *([Cell("down", bed.peaks.down, at_most=0)] if bed.cluster else []),
            *outcomes(window), *memory(bed)]


def recovery_fault(bed: Testbed, fault: str, hot: Workload) -> Any:
    if fault == "hot":
        return bed.load(hot)
    if fault == "disks":
        return bed.injected("disk_slow", bed.processes)
    return bed.paused() if fault == "pause" else bed.killed() if fault == "kill" \
        else bed.partitioned()


def seconds_to_recover(load: Load, wanted: float, end: float) -> float:
    """From how long after `end` all windows of a second had `wanted` successes."""
    recovered_s = math.inf
    for offset_s in (tenths / 10 for tenths in range(10 * RECOVERY_S, -1, -1)):
        if not 0 < wanted <= load.window(end + offset_s, end + offset_s + 1).per_s():
            break
        recovered_s = offset_s
    return recovered_s


def recovery(bed: Testbed, connections: str, options: Options) -> Iterator[Row]:
    routes = bed.fill(options.keys, options.value_bytes)
    shared = Workload("set", routes, options.value_bytes, hot_percent=HOT_PERCENT, clients=1000,
                      connections=6 // len(set(routes)))
    closed = workload = shared
    if connections == "dedicated":
        closed = dataclasses.replace(shared, clients=200, connections=200)
        workload = dataclasses.replace(shared, is_dedicated=True, connections=DEDICATED_POOL)
    capacity = measure_capacity(bed, closed, options)
    retrying: dict[str, Any] = {"timeouts_ms": options.timeouts_ms or [250, 1000, 4000],
                                "retries": options.retries}
    workload = dataclasses.replace(workload, rate=options.share * capacity, **retrying)
    hot = dataclasses.replace(shared, hot_percent=100, rate=capacity, **retrying)
    for fault in options.faults:
        if (bed.system, fault) == ("etcd", "disks"):  # Go does not call the C library
            continue
        with bed.load(workload) as load:
            start = time.monotonic() + WARM_UP_S
            before = load.window(start, start + options.seconds / 2).per_s()
            with recovery_fault(bed, fault, hot):
                time.sleep(options.fault_seconds)
            end = time.monotonic()
            after = load.window(end + RECOVERY_S, end + RECOVERY_S + 1).per_s()
            recovered_s = seconds_to_recover(load, 0.95 * before, end)
            whole = load.window(start, end + RECOVERY_S + 1)
        bed.settle()
        yield f"{connections}, {fault}", [
            Cell("offered/s", workload.rate),
            Cell("before", before / workload.rate, 2, at_least=0.95),
            Cell("after", ratio(after, before), 2, at_least=0.95),
            Cell("back in s", recovered_s, 1, at_most=RECOVERY_S), *outcomes(whole), *memory(bed)]


@contextlib.contextmanager
def unread_gets(server: Any, keys: list[str], connections: int) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for first in range(connections):
            client = stack.enter_context(Client(server.port, server.host))
            client.send(f"GET {keys[i % len(keys)]}"
                        for i in range(first, BLOCKED_GETS, connections))
        yield


def block(bed: Testbed, case: str, keys: list[str], stack: contextlib.ExitStack) -> None:
    """The first server is the primary of `keys`. The last one, or its zone, is the victim."""
    if case == "client":
        stack.enter_context(unread_gets(bed.processes[0], keys, 1))
    elif case == "member":
        with bed.paused():  # so that the victim has sent its requests, and has read no answer
            stack.enter_context(unread_gets(bed.processes[-1], keys, 64))
            time.sleep(0.05)
            stack.enter_context(bed.injected("application_hangs", bed.processes[-1:]))
            time.sleep(0.05)
    else:
        stack.enter_context(bed.injected("disk_hangs", bed.processes[::-3]))


def blocked(bed: Testbed, case: str, options: Options) -> Iterator[Row]:
    routes = bed.fill(options.keys, options.value_bytes)
    indexes = range(len(bed.processes))
    victims = {"client": indexes[:0], "member": indexes[-1:], "zone": indexes[::-3]}[case]
    count, size = BLOCKED_VALUES.get(case, (0, 0))
    keys = [key_name(BULK_FIRST_KEY + number) for number, primary in enumerate(
        bed.routes(10 * BLOCKED_GETS, BULK_FIRST_KEY)) if primary == 0][:count]
    with Client(bed.processes[0].port, bed.processes[0].host) as client:
        for key in keys:
            client.write({key: os.urandom(size)})
    bed.settle()
    others = Workload("set", only(routes, lambda server: server not in victims),
                      options.value_bytes, clients=200)
    with contextlib.ExitStack() as stack:
        load = stack.enter_context(bed.load(others))
        if victims:  # requests that wait for the victims, in a healthy member
            stack.enter_context(bed.load(Workload(
                "set", only(routes, lambda server: server in victims, via=0), options.value_bytes,
                rate=2 * LIGHT_RATE, connections=16, timeouts_ms=[1000])))
        before = load.measure(options.seconds, WARM_UP_S)
        block(bed, case, keys, stack)
        during = load.measure(options.fault_seconds)
        cells = memory(bed)
    yield case, [Cell("before/s", before.per_s()),
                 Cell("kept", ratio(during.per_s(), before.per_s()), 2, at_least=0.8),
                 Cell("p99 ms", during.percentile_ms(99), 1), *outcomes(during)[:-1], *cells]


@contextlib.contextmanager
def light_loads(bed: Testbed, routes: bytes, options: Options) -> Iterator[list[Load]]:
    """Gets and puts. They have dedicated connections, so that no reply waits behind another."""
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(bed.load(Workload(
            operation, routes, options.value_bytes, rate=LIGHT_RATE, is_dedicated=True,
            connections=DEDICATED_POOL, timeouts_ms=options.timeouts_ms or [10000])))
            for operation in ("get", "set")]


def measure_all(loads: list[Load], seconds: float) -> list[Window]:
    start = time.monotonic() + WARM_UP_S
    return [load.window(start, start + seconds) for load in loads]


def compare_p99(name: str, idle: Window, busy: Window, at_most: Optional[float]) -> list[Cell]:
    before, during = idle.percentile_ms(99), busy.percentile_ms(99)
    return [Cell(f"{name} p99", before, 2), Cell(f"{name} busy", during, 2),
            Cell(f"{name} ratio", ratio(during, before), 1, at_most=at_most)]


def large(bed: Testbed, _: str, options: Options) -> Iterator[Row]:
    routes = bed.fill(options.keys, options.value_bytes)
    writer = Workload("set", bed.routes(12, BULK_FIRST_KEY), options.large_bytes, BULK_FIRST_KEY,
                      connections=1)
    bed.settle()
    with light_loads(bed, routes, options) as loads:
        idle = measure_all(loads, options.seconds)
        with bed.load(writer) as load:
            gets, puts, values = measure_all([*loads, load], options.seconds)
    waited_ms = puts.percentile_ms(99) - idle[1].percentile_ms(99)
    yield f"{options.large_bytes / MIB:g} MiB", [
        *compare_p99("get", idle[0], gets, 3), *compare_p99("put", idle[1], puts, None)[:2],
        Cell("large/s", values.per_s(), 1), Cell("large p99", values.percentile_ms(99)),
        Cell("values waited", ratio(waited_ms, values.percentile_ms(99)), 2, at_most=1),
        *outcomes(gets, puts, values), *memory(bed)]


def slow(bed: Testbed, case: str, options: Options) -> Iterator[Row]:
    who, cause = case.split("-")
    routes = bed.routes(1000)
    victim = len(bed.processes) - 1
    base = Workload("set", routes, options.value_bytes, rate=50, is_dedicated=True,
                    connections=DEDICATED_POOL, timeouts_ms=[10000])
    its_keys = dataclasses.replace(base, routes=only(routes, lambda each: each == victim, via=0))
    with contextlib.ExitStack() as stack:
        stack.enter_context(bed.load(base))
        load = stack.enter_context(bed.load(its_keys))
        before = load.measure(options.seconds, WARM_UP_S)
        if cause == "delay":
            delay_links({each.name: each.host for each in bed.processes}, SLOW_ROUND_TRIP_MS,
                        bed.processes[victim].name if who == "one" else None)
        else:
            stack.enter_context(bed.injected(
                "disk_slow", bed.processes[victim:] if who == "one" else bed.processes))
        start, moved, fast_s, seconds = time.monotonic(), 0, 0, 0
        while fast_s < FAST_FOR_S and seconds < options.slow_seconds:
            last = load.window(start + seconds, start + seconds + 1)
            seconds += 1
            fast_s = fast_s + 1 if last.percentile_ms(90) < FAST_MS else 0
            moved = max(moved, sum(old != new for old, new in zip(routes, bed.routes(len(routes)))))
        whole = load.window(start, start + seconds)
    yield case, [
        Cell("p50 before", before.percentile_ms(50), 1),
        Cell("p50 at end", last.percentile_ms(50), 1),
        *([Cell("fast in s", seconds - fast_s if fast_s == FAST_FOR_S else math.inf, at_most=30),
           Cell("its keys moved", moved / routes.count(victim), 2)] if who == "one" else
          [Cell("keys moved", moved, at_most=0)]),
        Cell("down", bed.peaks.down), *outcomes(whole), *memory(bed)]


def growth(bed: Testbed, _: str, options: Options) -> Iterator[Row]:
    assert bed.cluster
    bed.fill(math.ceil(options.gigabytes * 1e9 / GROWTH_VALUE_BYTES), GROWTH_VALUE_BYTES,
             BULK_FIRST_KEY)
    routes = bed.fill(options.keys, options.value_bytes)
    bed.settle()
    closed = Workload("set", routes, options.value_bytes, clients=1500)
    writes = dataclasses.replace(closed, rate=measure_capacity(bed, closed, options) / 2,
                                 timeouts_ms=options.timeouts_ms or [10000])
    with light_loads(bed, routes, options) as light, bed.load(writes) as heavy:
        loads = [light[0], heavy]
        idle = measure_all(loads, 10 * options.seconds)
        start = time.monotonic()
        bed.grow(3)
        until(bed.cluster.problem, options.growth_seconds, 0.5)
        end = time.monotonic()
        gets, puts = (load.window(start, end) for load in loads)
        # More processes on the same CPUs raise the latency even when nothing moves.
        until(lambda: any(process.info()["drops_pending"] for process in bed.processes)
              and "a member is still dropping ranges", options.growth_seconds, 0.5)
        after = [window.percentile_ms(99) for window in measure_all(loads, 10 * options.seconds)]
    yield f"{options.gigabytes:g} GB", [
        Cell("puts/s", writes.rate), *compare_p99("get", idle[0], gets, 3),
        Cell("get after", after[0], 2), *compare_p99("put", idle[1], puts, 3),
        Cell("put after", after[1], 2), Cell("join s", end - start, 1),
        *outcomes(gets, puts), *memory(bed)]


def watch_move(bed: Testbed, load: Load) -> tuple[float, Window]:
    """Returns the MiB that the last member receives per second, and the load during that time."""
    assert bed.cluster
    member = bed.processes[-1]
    until(lambda: not member.info().get("keys_copied") and "no key has been copied", 120, 0.05)
    start = end = time.monotonic()
    first = last = member.info()
    while bed.cluster.problem() and time.monotonic() < start + MOVE_S_MAX:
        time.sleep(0.25)
        if (info := member.info())["keys_copied"] > last["keys_copied"]:
            end, last = time.monotonic(), info
    received = last["stream_bytes_received"] - first["stream_bytes_received"]
    return ratio(received / MIB, end - start), load.window(start, end)


def moves(bed: Testbed, case: str, options: Options) -> Iterator[Row]:
    routes = bed.fill(options.keys, options.value_bytes)
    victim = len(bed.processes) - 1
    bed.fill(MOVED_KEYS, MOVED_VALUE_BYTES, BULK_FIRST_KEY)
    closed = Workload("set", routes if case == "join" else only(routes, lambda at: at != victim),
                      options.value_bytes, clients=1500)
    before = measure_capacity(bed, closed, options)
    if case != "join":
        bed.processes[victim].kill()
        until(lambda: not bed.processes[0].info()["down"] and "the member is still up")
    if case == "rebuild":
        bed.processes[victim].wipe()
    elif case == "catch-up":
        bed.fill(MOVED_KEYS, MOVED_VALUE_BYTES, BULK_FIRST_KEY)
    with bed.load(closed) as load:
        time.sleep(options.seconds)
        if case == "join":
            bed.grow(1)
        else:
            bed.processes[victim].start()
        rate, during = watch_move(bed, load)
    yield case, [Cell("before/s", before),
                 Cell("kept", during.per_s() / before, 2, at_least=0.8),
                 Cell("MiB/s", rate, 1, at_least=MOVE_FLOORS[case]),
                 Cell("seconds", during.seconds, 1), *outcomes(during)[:-1]]
