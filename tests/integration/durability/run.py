#!/usr/bin/env python3
"""Checks with real processes that every acknowledged write ends up on exactly its owners.

    run.py kv-partition PROGRAM MAJORITY MINORITY    kv is partitioned and healed
    run.py partition PROGRAM MAJORITY MINORITY       the same with file_store.c
    run.py cold-start PROGRAM                        a staggered full restart, stale members first
    run.py upgrade PROGRAM RELEASED_PROGRAM          joins and drains during a rolling upgrade

Timers are short. With HENGE_TEST_DEFAULT_TIMERS=1 they have their defaults,
which an unmodified kv needs.
Exit codes: 0 passed, 1 failed, 77 namespaces or nftables are not available here.
"""
import os
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.namespaces import enter_bridged_network, heal, partition  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.resp import Error  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from members import FileStore, Kv  # noqa: E402

if os.environ.get("HENGE_TEST_DEFAULT_TIMERS"):
    KEEP_MS, SETTINGS = 60000, {}
else:  # kv_short_keep is built with the same KEEP_MS
    KEEP_MS, SETTINGS = 1000, {
        "PRESET": "local", "VNODES": 16, "THREADS": 1, "RING_REJOIN_HOLD_MS": 1000}

created = []
acknowledged = {}  # the last acknowledged value of each key
# The stores do not repair a write that one owner rejected, so such a write may stay on two owners.
copies_written = {}


def create(kind, program, count, size=None):
    created.extend(kind(number + 1, program, size or count, KEEP_MS, SETTINGS)
                   for number in range(count))
    return list(created)


def start(members, seeds):
    for member in members:
        member.start(seeds)


def wait_for_ring(members, settled=True):
    """Waits until each of the members has a ring of exactly that many members."""
    def problem():
        infos = [(member.name, member.info()) for member in members]
        return [(name, info["members"], info["settled"]) for name, info in infos
                if info["members"] != len(members) or (settled and info["settled"] != 1)]
    until(lambda: (found := problem()) and f"(name, ring size, settled) is {found}")


def wait_for_deletes():
    """Gives a wrong DELETE the time to happen."""
    time.sleep(KEEP_MS / 1000 + 2)


def write(member, keys, value, copies=None):
    """Retries until `copies` owners (default: all the store reports) acknowledge each write."""
    left = set(keys)

    def problem():
        written = member.write(sorted(left), value)
        copies_written.update(written)
        left.difference_update(
            key for key in written if written[key] >= (copies or member.COPIES_REPORTED))
        return left and f"{len(left)} writes are not acknowledged"
    until(problem)
    acknowledged.update(dict.fromkeys(keys, value))


def lost_keys(disks):
    return [key for key, value in acknowledged.items()
            if all(disk[key] != value for disk in disks.values())]


def placement_problem(members):
    disks = {member: member.stored() for member in members}
    if lost_keys(disks):  # The disks are read one by one, so a key in transit can be missed once.
        lost = lost_keys({member: member.stored() for member in members})
        assert not lost, f"{len(lost)} of {len(acknowledged)} acknowledged writes are on no disk"
    owned = {member: member.owned() for member in members}
    missing = extra = 0
    for key, value in acknowledged.items():
        owners = [member for member in members if key in owned[member]]
        copies = sum(disks[owner][key] == value for owner in owners)
        missing += len(owners) != 3 or copies < copies_written[key]
        extra += any(key not in owned[member] and disks[member][key] != 0 for member in members)
    if missing or extra:
        return f"{missing} keys are missing on an owner, and {extra} are on other members"


def check_disks(members):
    wait_for_ring(members)
    until(lambda: placement_problem(members), interval_s=0.2)
    wait_for_deletes()
    until(lambda: placement_problem(members), interval_s=0.2)


def check_kv(members):
    """Counts the copies before reading any key, because a read repairs missing copies."""
    def problem():
        copies = sum(member.count() for member in members)
        return copies != 3 * len(acknowledged) and f"{copies} copies of {len(acknowledged)} keys"
    wait_for_ring(members)
    try:
        until(problem)
        wait_for_deletes()
        until(problem)
    finally:
        values = members[0].read(list(acknowledged))
        lost = [key for key, value in acknowledged.items() if values[key] != str(value)]
        assert not lost, f"{len(lost)} of {len(acknowledged)} acknowledged writes cannot be read"


def run_partition(kind, check, program, majority, minority):
    if kind is Kv:
        SETTINGS["RING_REMOVAL_DELAY_MS"] = 5000
    members = create(kind, program, int(majority) + int(minority))
    larger, smaller = members[:int(majority)], members[int(majority):]
    start(members, members[:1])
    wait_for_ring(members)
    write(members[0], range(400), 1)
    stranded = members[0].keys_that_need(smaller, range(800)) if kind is Kv else set()
    assert stranded or kind is FileStore or len(smaller) < 2
    partition(member.name for member in smaller)
    wait_for_ring(larger, settled=False)
    if kind is FileStore:  # with kv's storage policy, a minority's ring keeps its size
        wait_for_ring(smaller, settled=False)
    write(members[0], set(range(200, 800)) - stranded, 2)
    wait_for_deletes()
    if stranded:  # The one copy that is left of each may lack an acknowledged write.
        replies = members[0].read(sorted(stranded))
        assert all(isinstance(reply, Error) for reply in replies.values()), replies
    heal()
    check(members)


def run_cold_start(program):
    members = create(FileStore, program, 7)
    current, stale = members[:4], members[4:]
    start(members, members[:1])
    wait_for_ring(members)
    write(members[0], range(400), 1)
    for member in stale:
        member.kill()
    wait_for_ring(current, settled=False)
    write(members[0], range(200, 800), 2)
    for member in current:
        member.kill()
    for member in stale + current:
        member.start(members)
        member.info()
        wait_for_deletes()
    check_disks(members)


def upgrade(member, program, members):
    member.kill()
    member.program = program
    member.start(members)
    wait_for_ring(members)


def run_upgrade(program, released_program):
    everyone = create(FileStore, released_program, 6, size=4)
    members, joining = everyone[:4], everyone[4:]
    start(members, members[:1])
    wait_for_ring(members)
    members[0].ask(["weight 2"])
    until(lambda: len({member.info()["rings"] for member in members}) > 1 and "the rings differ")
    wait_for_ring(members)
    write(members[0], range(400), 1)
    for member in members[:2]:
        upgrade(member, program, members)
    assert members[0].info()["weight"] == 2, \
        "the weight that the release saved in data_dir is lost"

    # One member of each version joins, then one of each drains, with writes during each change.
    joining[0].program = program
    for value, member in enumerate(joining, 2):
        member.start(members)
        write(members[0], range(100 * value, 100 * value + 400), value, copies=2)
        members.append(member)
        wait_for_ring(members)
    for value, member in enumerate(members[1:3], 4):
        member.start_drain()
        write(members[0], range(100 * value, 100 * value + 400), value, copies=2)
        member.await_exit()
        members.remove(member)
        wait_for_ring(members)
    check_disks(members)

    for member in members:
        if member.program != program:
            upgrade(member, program, members)
    check_disks(members)


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    scenario = {"kv-partition": lambda *arguments: run_partition(Kv, check_kv, *arguments),
                "partition": lambda *arguments: run_partition(FileStore, check_disks, *arguments),
                "cold-start": run_cold_start, "upgrade": run_upgrade}[sys.argv[1]]
    arguments = [os.path.abspath(word) if "/" in word else word for word in sys.argv[2:]]
    enter_bridged_network()
    with logs_on_failure():
        scenario(*arguments)
        for member in created:
            member.kill()
    print(f"passed: none of {len(acknowledged)} acknowledged keys is lost or misplaced")


main()
