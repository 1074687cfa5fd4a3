#!/usr/bin/env python3
"""partition_restarts.py [SIZE]: a third of SIZE daemons is partitioned, and operators react.

The majority gets a rolling restart and loses a member. The minority restarts, and grows until it is
the larger side. It must never claim a majority, and only its members may pay for the partition.
SIZE is 7 to 100."""
import json
import os
import signal
import socket
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import Daemon  # noqa: E402
from tests.harness.namespaces import enter_bridged_network, heal, partition, shell  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

CONFIRMATION_S = 7  # a new owner becomes a voter after five probe periods
PARTITION_MIN_S = 16
AFTERMATH_S = 5  # for late notices


class Member(Daemon):
    """Any four in a row cover both signals, with and without a data_dir."""

    def __init__(self, number):
        super().__init__(f"n{number}", host=f"10.0.0.{number}")
        self.stop_signal = signal.SIGTERM if number % 2 else signal.SIGKILL
        self.flags = ["--data-dir", os.path.abspath(self.name)] if number // 2 % 2 else []
        self.hardware_address = f"02:00:00:00:00:{number:02x}"
        os.mkdir(self.name)

    def join(self, side):
        seeds = [f"{peer.host}:7946" for peer in side if peer.process][:3]
        self.start("--insecure", "--name", self.name, "--bind", f"{self.host}:7946", *self.flags,
                   *(["--join", ",".join(seeds)] if seeds else []))
        until(lambda: self.check() or self.henge("info").returncode and f"{self.name} is silent")

    def ask(self, verb):
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(PATIENCE_S)
            client.connect(self.control)
            client.sendall(json.dumps({"verb": verb}).encode() + b"\n")
            with client.makefile() as reply:
                return json.load(reply)

    def active(self):
        """The processes that it considers to be in the ring."""
        return {(member["name"], member["generation"]) for member in self.ask("members")["members"]
                if member["status"] in ("ALIVE", "SUSPECT") and member["ring_state"] == "active"}


def pin_neighbors(members):
    """All namespaces share one ARP table, which holds only 1,024 dynamic entries by default."""
    Path("neighbors").write_text("".join(
        f"neighbor replace {member.host} lladdr {member.hardware_address} dev wire\n"
        for member in members))
    for member in members:
        shell(f"ip -n {member.name} link set wire address {member.hardware_address} && "
              f"ip -n {member.name} -batch neighbors")


def processes(side):
    return {(member.name, member.ask("info")["generation"]) for member in side}


def unsettled(side, down, has_majority):
    """With down=None, any number of members may be down."""
    expected = processes(side)
    for member in side:
        info = member.ask("info")
        found = (None if down is None else info["members_down"], info["has_majority"])
        if found != (down, has_majority):
            return f"{member.name} has {found} instead of {down, has_majority}"
        if different := member.active() ^ expected:
            return f"{member.name} disagrees about {different}"
    return None


def check_sides(majority, minority):
    for member in majority + minority:
        assert member.ask("info")["has_majority"] == (member in majority), \
            f"{member.name} is wrong about its side"


def react(majority, minority, added):
    """Returns the surviving members of the majority."""
    for member in majority:
        member.stop(member.stop_signal)
        member.join(majority)
        until(lambda: check_sides([], minority) or unsettled(majority, len(minority), True))
    *survivors, crashed = majority
    crashed.kill()
    until(lambda: unsettled(survivors, len(minority) + 1, True))
    for member in minority + added:
        if member.process:
            member.stop(member.stop_signal)
        member.join(minority)
        side = [peer for peer in minority + added if peer.process]
        until(lambda: check_sides(survivors, side) or unsettled(side, len(majority), False))
    return survivors


def hold(seconds, check):
    end = time.monotonic() + seconds
    until(lambda: check() or time.monotonic() < end)


def check_heal(survivors, absent, added):
    healthy = processes(survivors)
    everyone = survivors + absent + added
    before = {member: member.ask("info")["absences"] for member in absent}

    def check_survivors():
        for member in survivors:
            assert not (lost := healthy - member.active()), f"{member.name} has removed {lost}"
            assert member.ask("info")["absences"] == 0, f"{member.name} has counted an absence"
        check_sides(survivors, [])

    def problem():
        check_survivors()
        unaware = [member.name for member in absent
                   if member.ask("info")["absences"] == before[member]]
        if unaware:
            return f"{unaware} count no absence"
        # A newcomer replaces the crashed member, which the former minority may then stop listing.
        down = [member.ask("info")["members_down"] for member in everyone]
        if set(down[:len(survivors)]) != {1} or max(down) != 1:
            return f"they list {down} members as down"
        return unsettled(everyone, None, True)

    heal()
    until(problem)
    hold(AFTERMATH_S, check_survivors)
    until(lambda: len({member.ask("info")["ring_fingerprint"] for member in everyone}) > 1
          and "the rings differ")
    status = json.loads(absent[0].henge("status", "--json").stdout)["self"]
    assert status["has_majority"] and status["absences"] > 0, status


def main(size):
    split = size - size // 3
    members = [Member(number + 1) for number in range(2 * split + 1)]
    majority, minority, added = members[:split], members[split:size], members[size:]
    pin_neighbors(members)
    for member in majority + minority:
        member.join(majority)
    until(lambda: unsettled(majority + minority, 0, True))
    hold(CONFIRMATION_S, lambda: check_sides(majority + minority, []))

    partition(member.name for member in minority + added)
    heal_time = time.monotonic() + PARTITION_MIN_S
    until(lambda: unsettled(majority, len(minority), True)
          or unsettled(minority, len(majority), False))
    survivors = react(majority, minority, added)
    hold(max(CONFIRMATION_S, heal_time - time.monotonic()),
         lambda: check_sides(survivors, minority + added))
    check_heal(survivors, minority, added)
    print(f"{len(survivors)} members kept the majority against {len(minority + added)}")


if __name__ == "__main__":
    SIZE = int(sys.argv[1]) if len(sys.argv) > 1 else 7
    if not 7 <= SIZE <= 100:
        sys.exit(__doc__)
    enter_bridged_network()
    with logs_on_failure():
        main(SIZE)
