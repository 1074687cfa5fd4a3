"""Failed requests on real processes, with one placement for both henge and memberlist.

memberlist has no ring, so keys are placed here, by rendezvous hashing over the members that a node
lists as live: one owner in each of three zones."""
import functools
import hashlib
from collections.abc import Callable
from typing import Any

KEYS = 300
REPLICAS = 3


@functools.cache
def rank(key: int, host: int) -> bytes:
    return hashlib.sha256(f"{key} {host}".encode()).digest()


def owners_of(key: int, hosts: list[int], zones: int) -> list[int]:
    by_zone: dict[int, int] = {}
    for host in sorted(hosts, key=lambda host: rank(key, host)):
        by_zone.setdefault(host % zones, host)
    return list(by_zone.values())[:REPLICAS]


def failed_share(listing: list[dict[str, Any]], zones: int,
                 reaches: Callable[[int], bool]) -> float:
    """The share of a node's keys for which it chooses no owner that it reaches, although there is
    one. It chooses the first that is ALIVE, preferring those that it has not found unreachable."""
    live = {int(member["name"].removeprefix("n")): member for member in listing
            if member["status"] in ("ALIVE", "SUSPECT")}
    failed = 0
    for key in range(KEYS):
        owners = owners_of(key, list(live), zones)
        chosen = min((host for host in owners if live[host]["status"] == "ALIVE"),
                     key=lambda host: "is_unreachable" in live[host], default=None)
        failed += any(map(reaches, owners)) and (chosen is None or not reaches(chosen))
    return failed / KEYS
