"""Failed requests and moved copies on real processes, with one placement for henge and memberlist.

memberlist has no ring, so keys are placed here, by rendezvous hashing over the members of a node's
ring, which for memberlist are the live ones. A key has three owners, in different zones if
possible."""
import functools
import hashlib
from collections.abc import Callable
from typing import Any, Optional

KEYS = 300
REPLICAS = 3


@functools.cache
def rank(key: int, host: int) -> bytes:
    return hashlib.sha256(f"{key} {host}".encode()).digest()


@functools.cache
def owners_of(key: int, ring: frozenset[int], zones: int) -> list[int]:
    ranked = sorted(ring, key=lambda host: rank(key, host))
    by_zone: dict[int, int] = {}
    for host in ranked:
        by_zone.setdefault(host % zones, host)
    firsts = list(by_zone.values())
    return [*firsts, *(host for host in ranked if host not in firsts)][:REPLICAS]


def host_of(member: dict[str, Any]) -> int:
    return int(member["name"].removeprefix("n"))


def copies_moved(before: frozenset[int], after: frozenset[int], zones: int) -> float:
    """In multiples of one copy of all keys."""
    return sum(len(set(owners_of(key, after, zones)) - set(owners_of(key, before, zones)))
               for key in range(KEYS)) / KEYS


def failed_share(listing: list[dict[str, Any]], zones: int, reaches: Callable[[int], bool],
                 ring: Optional[frozenset[int]] = None) -> float:
    """The share of a node's keys for which it chooses no owner that it reaches, although there is
    one. It chooses the first that is ALIVE, preferring those that it has not found unreachable.
    Without a `ring`, the live members own the keys."""
    live = {host_of(member): member for member in listing
            if member["status"] in ("ALIVE", "SUSPECT")}
    alive = {host for host, member in live.items() if member["status"] == "ALIVE"}
    ring = ring or frozenset(live)
    failed = 0
    for key in range(KEYS):
        owners = owners_of(key, ring, zones)
        chosen = min((host for host in owners if host in alive),
                     key=lambda host: "is_unreachable" in live[host], default=None)
        failed += any(map(reaches, owners)) and (chosen is None or not reaches(chosen))
    return failed / KEYS
