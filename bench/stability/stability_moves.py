"""Measures the failed requests and moved copies of one partition or crash on real processes.

bench/stability/run --policies starts this file in private namespaces, with a build directory and a
ring policy. It reads the output of `henge sim --actions`, and polls a few nodes for their members
and rings."""
import json
import math
import os
import statistics
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import request  # noqa: E402
from tests.harness.namespaces import create_bridge  # noqa: E402
from tests.harness.process import ignore_inherited_settings  # noqa: E402
from stability_daemons import SAMPLE_S, Member, Plan, cut, form  # noqa: E402
from stability_requests import copies_moved, failed_share, host_of  # noqa: E402

OBSERVERS = 6  # two in each zone
REQUESTS_S = 60  # from the start of the fault
IDLE_SAMPLE_S = 2  # while a member awaits its removal


@dataclass(frozen=True)
class Sample:
    at_s: float
    listing: list[dict[str, Any]]  # empty once requests are no longer counted
    ring: frozenset[int]


def sample(member: Member, began: float) -> Sample:
    at_s = time.monotonic() - began
    listing = request(member.control, verb="members")["members"] if at_s < REQUESTS_S else []
    owners = request(member.control, verb="ring")["members"]
    return Sample(at_s, listing, frozenset(map(host_of, owners)))


def observe(plan: Plan, members: list[Member]) -> dict[int, list[Sample]]:
    observers = [member for member in members if member.number not in plan.crashes][:OBSERVERS]
    if plan.cuts:
        cut(plan)
    for host in plan.crashes:
        members[host].kill()
    began = time.monotonic()
    samples: dict[int, list[Sample]] = {member.number: [] for member in observers}
    while (at_s := time.monotonic() - began) < plan.cut_s + plan.end_s:
        for member in observers:
            samples[member.number].append(sample(member, began))
        time.sleep(SAMPLE_S if plan.cuts or at_s < REQUESTS_S else IDLE_SAMPLE_S)
    return samples


def failed_of(plan: Plan, observer: int, samples: list[Sample]) -> float:
    """Each sample counts until the next one."""
    failed_s = 0.0
    for one, following in zip(samples, samples[1:]):
        reached = {host for host in range(plan.nodes) if host not in plan.crashes
                   and (one.at_s >= plan.cut_s or plan.are_linked(observer, host))}
        if one.listing:
            share = failed_share(one.listing, plan.zones, reached.__contains__, one.ring)
            failed_s += share * (following.at_s - one.at_s)
    return failed_s / REQUESTS_S


def moved_of(plan: Plan, samples: list[Sample]) -> float:
    rings = [frozenset(range(plan.nodes)), *(one.ring for one in samples)]
    return sum(copies_moved(before, after, plan.zones)
               for before, after in zip(rings, rings[1:]) if before != after)


def report(plan: Plan, samples: dict[int, list[Sample]]) -> dict[str, Any]:
    running = set(range(plan.nodes)) - set(plan.crashes)
    first_move_s = min((one.at_s for series in samples.values() for one in series
                        if len(one.ring) < plan.nodes), default=math.inf)
    return {
        "failed_percent": 100 * statistics.fmean(failed_of(plan, observer, series)
                                                 for observer, series in samples.items()),
        "copies_percent": 100 * statistics.fmean(moved_of(plan, series)
                                                 for series in samples.values()),
        "first_move_s": None if first_move_s == math.inf else first_move_s,
        "impact": {"wrong_rings": sum(series[-1].ring != running for series in samples.values())}}


def main() -> None:
    if os.getpid() != 1:
        sys.exit("this file needs private namespaces; use bench/stability/run --policies")
    build, policy = sys.argv[1:]
    plan = Plan(sys.stdin.read())
    ignore_inherited_settings()
    os.environ["HENGE_RING_POLICY"] = policy
    create_bridge()
    if policy == "storage":
        os.environ["HENGE_DATA_DIR"] = os.getcwd()  # private, and files are named after the member
    members = form(plan, [build, build])
    began, waited_s = time.monotonic(), members[0].cpu_wait_s()
    samples = observe(plan, members)
    waiting = (members[0].cpu_wait_s() - waited_s) / (time.monotonic() - began)
    print(json.dumps(report(plan, samples) | {"cpu_wait_percent": 100 * waiting}))


if __name__ == "__main__":
    main()
