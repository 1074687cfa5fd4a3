"""A rolling upgrade from an earlier release, and a downgrade, between the faults of faults.py."""
import itertools
import os
import signal
import time

from replication.tests.harness.missed import has_stored, miss_write
from tests.harness.namespaces import heal, partition
from tests.harness.waiting import PATIENCE_S, until
import faults

# The others change the members, or need behavior that the earlier release lacks.
FAULTS = [faults.partition, faults.partition, faults.firewall, faults.kill, faults.pause,
          faults.wipe, faults.cold_start, faults.store_failure, faults.graceful_stop]
HENGE_PORT = 7946
TOMBSTONES = 100
IDLE_S_MAX = 70  # a primary reviews its unsettled keys at least once a minute


def prepare(cluster, options):
    library = os.path.join(options.tools, "../tests/nemesis/libbrief_tombstones.so")
    assert os.path.isfile(library), f"{library} is missing; build the target brief_tombstones"
    cluster.variables["LD_PRELOAD"] = f"{library} {cluster.variables.get('LD_PRELOAD', '')}"
    for member in cluster.members:
        member.programs = {"new": member.program, "old": os.path.join(
            options.upgrade_from, os.path.basename(member.program))}
        install(member, "old")


def install(member, release):
    member.release, member.program = release, member.programs[release]


def note(text):
    print(f"{time.monotonic():.3f} {text}", flush=True)


def switch(nemesis, member, release, number):
    """The member misses some writes. A killed one also has writes that no other member has seen."""
    nemesis.cluster.settle()
    note(f"{member.name} gets the {release} release after {number.name}")
    if number == signal.SIGKILL:
        partition([member.name])
        time.sleep(nemesis.dice.uniform(0.2, 2))
    member.stop(number)
    if number == signal.SIGKILL:
        heal()
    time.sleep(nemesis.dice.uniform(0.5, 2))
    install(member, release)
    member.start()


def total(members, name):
    return sum(member.info()[name] for member in members)


def await_idle(cluster, idle_s):
    """No key may be rewritten forever."""
    last = {"rounds": None, "since": 0}

    def problem():
        if (rounds := total(cluster.members, "write_rounds")) != last["rounds"]:
            last.update(rounds=rounds, since=time.monotonic())
        return time.monotonic() < last["since"] + idle_s and "the idle cluster keeps writing"
    until(problem, PATIENCE_S + idle_s, 0.5)


def check_missed_writes(cluster):
    pairs = {(primary.release, owner.release): (primary, owner)
             for primary, owner in itertools.permutations(cluster.members, 2)}
    for primary, owner in pairs.values():
        value, written = miss_write(primary, owner, HENGE_PORT)
        route = f"from {primary.name} ({primary.release}) to {owner.name} ({owner.release})"
        until(lambda: not has_stored(owner, value) and f"a missed write is not repaired {route}")
        note(f"a missed write was repaired {route} in {time.monotonic() - written:.1f} s")
        cluster.settle()


def check_tombstones(cluster, absent):
    """One member misses the deletions, so they are not settled by their acknowledgments."""
    others = [member for member in cluster.members if member is not absent]
    keys = [os.urandom(8).hex() for _ in range(TOMBSTONES)]

    def on_all_keys(command):
        for key in keys:
            until(lambda: (reply := others[0].try_command(command.format(key), 10))
                  not in ("OK", 0, 1) and f"{command}: {reply}")
    on_all_keys("set {} 1")
    absent.stop(signal.SIGINT)
    wanted = total(others, "tombstones_collected") + TOMBSTONES
    on_all_keys("del {}")
    absent.start()
    cluster.settle()
    until(lambda: (left := wanted - total(cluster.members, "tombstones_collected")) > 0
          and f"{left} tombstones remain, of those that {absent.name} ({absent.release}) missed")
    note(f"the tombstones that {absent.name} ({absent.release}) missed were collected")


def check_mixed(nemesis, odd_one):
    """Runs without clients. `odd_one` is the only member with its release."""
    idle_s = min(IDLE_S_MAX, max(3, nemesis.options.seconds / 10))
    check_missed_writes(nemesis.cluster)
    await_idle(nemesis.cluster, 3)  # so that the clients' tombstones are not counted
    check_tombstones(nemesis.cluster, odd_one)
    await_idle(nemesis.cluster, idle_s)


def run(nemesis):
    cluster, dice = nemesis.cluster, nemesis.dice
    members = dice.sample(cluster.members, len(cluster.members))
    victim, signals = dice.choice(members), itertools.cycle([signal.SIGKILL, signal.SIGINT])
    # kv can be downgraded only after a graceful stop. That also leaves the highest floor.
    steps = [*((member, "new", next(signals)) for member in members),
             (victim, "old", signal.SIGINT), (victim, "new", signal.SIGKILL)]
    for index, (member, release, number) in enumerate(steps):
        with nemesis.clients():
            time.sleep(2)
            switch(nemesis, member, release, number)
            nemesis.inject(FAULTS, nemesis.options.seconds / len(steps))
        if index == 0 or release == "old":
            check_mixed(nemesis, member)
    until(lambda: (left := total(members, "keys_unsettled")) and f"{left} keys stay unsettled")
    await_idle(cluster, 3)
