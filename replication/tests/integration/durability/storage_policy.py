#!/usr/bin/env python3
"""Checks kv in gossip mode with ring.policy = storage.

    storage_policy.py minority PROGRAM   five members: a minority keeps its ring but takes no write,
                                         and a member can restart while others are down
    storage_policy.py faults PROGRAM     nine members under load: no ring changes through restarts,
                                         a short partition and a zone's outage; then two members
                                         are partitioned until they have been removed

Exit codes: 0 passed, 1 failed, 77 namespaces or nftables are not available here.
"""
import os
import signal
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness.daemons import henge  # noqa: E402
from tests.harness.namespaces import enter_bridged_network, heal, partition  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.resp import Client, Error  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from tests.integration.durability.members import Kv  # noqa: E402
from writers import Writer  # noqa: E402

PORT = 7001
REMOVAL_DELAY_S = 45  # of the nine members; the policy's other defaults apply


class Member(Kv):
    def __init__(self, number, program, size, settings):
        super().__init__(number, program, size, 0,
                         settings | {"RING_POLICY": "storage", "THREADS": 1})
        self.ring_version = None

    def start(self, seeds):
        """Does not wait for the join, because the seeds may start after this member."""
        self.spawn(seeds, PORT, self.size)
        self.link = None

    def await_serving(self):
        def problem():
            self.check()
            try:
                with Client(PORT, self.host, 2) as client:
                    client.info()
            except OSError as error:
                return f"{self.name} does not serve: {error}"
        until(problem)

    def status(self):
        return self.show("status")

    def ring(self):
        return self.show("ring")


class Cluster:
    def __init__(self, members):
        self.members = members
        self.start(members)
        self.settle()
        self.fingerprint = members[0].ring()["ring_fingerprint"]
        for member in members:
            member.ring_version = member.ring()["ring_version"]

    def start(self, members):
        for member in members:
            member.start(self.members)
        for member in members:
            member.await_serving()
            member.ring_version = member.ring()["ring_version"]

    def settle(self, members=None):
        members = members or self.members
        until(lambda: [(member.name, info["members"], info["settled"]) for member in members
                       if (info := member.info())["members"] != len(members)
                       or info["settled"] != 1])

    def check_ring(self, members=None):
        """The version would show a ring that has changed and changed back."""
        for member in members or self.members:
            ring = member.ring()
            found = ring["ring_fingerprint"], ring["next_fingerprint"], ring["ring_version"]
            assert found == (self.fingerprint, self.fingerprint, member.ring_version), \
                f"the ring of {member.name} has changed: {found}"

    def restart(self, member, number):
        self.check_ring([member])
        member.stop(number)
        self.start([member])


def names(members):
    return [member.name for member in members]


def await_dead(observers, count):
    until(lambda: [member.name for member in observers if member.status()["dead"] != count])


def minority_takes_no_write(program):
    settings = {"PRESET": "local", "VNODES": 16, "SUSPICION_TOLERANCE_MS": 0}
    cluster = Cluster([Member(number, program, 5, settings) for number in range(1, 6)])
    majority, minority = cluster.members[:3], cluster.members[3:]
    keys = range(100)  # about 30 have two owners in the minority
    until(lambda: len(majority[0].write(keys, "old")) < len(keys) and "writes fail")

    partition(names(minority))
    until(lambda: [member.name for member in minority
                   if member.status()["self"]["has_majority"]])
    for member in minority:
        replies = member.ask([f"set k{key} minority" for key in keys])
        assert all(isinstance(each, Error) and each.is_definite for each in replies), set(replies)
    await_dead(majority, len(minority))
    written = majority[0].write(keys, "new")
    assert written, "the majority takes no write"
    cluster.restart(majority[1], signal.SIGINT)
    cluster.check_ring()

    heal()
    cluster.settle()
    cluster.check_ring()
    for member in minority:
        until(lambda: any(isinstance(value, Error) for value in member.read(keys).values()))
        for key, value in member.read(keys).items():
            assert value == "new" or (value == "old" and key not in written), (key, value)

    assert henge("-s", minority[0].settings["CONTROL"], "leave").returncode == 0
    minority[0].await_exit()
    cluster.settle([*majority, minority[1]])


def rolling_restart(cluster):
    for index, member in enumerate(cluster.members):
        cluster.restart(member, signal.SIGKILL if index % 2 else signal.SIGINT)
        cluster.settle()


def short_partition(cluster):
    partition(names(cluster.members[:4]))
    time.sleep(10)
    heal()


def zone_outage(cluster):
    """It outlasts the removal delay. The machines lose power, so no connection is reset."""
    zone = cluster.members[::3]
    others = [member for member in cluster.members if member not in zone]
    cluster.check_ring(zone)
    partition(names(zone))
    for member in zone:
        member.kill()
    await_dead(others, len(zone))
    time.sleep(REMOVAL_DELAY_S + 15)
    heal()
    for member in zone:
        cluster.start([member])


def long_partition(cluster, writers):
    """The two are in different zones, so they are a quorum for a ninth of the keys. The majority
    cannot refill those, and must serve exactly the others."""
    minority, majority = cluster.members[:2], cluster.members[2:]
    keys = range(200)
    stranded = majority[0].keys_that_need(minority, keys)
    assert stranded
    partition(names(minority))
    began = unchanged = time.monotonic()

    def await_removal():
        nonlocal unchanged
        asked = time.monotonic()
        if all(member.info()["members"] == len(cluster.members) for member in majority):
            unchanged = asked
            return "no member has been removed"
    until(await_removal, interval_s=0.5)
    until(lambda: [member.name for member in majority if member.info()["members"] != len(majority)])
    until(lambda: stranded ^ {key for key, reply in majority[0].read(keys).items()
                              if isinstance(reply, Error)})
    attempts = [writer.attempts for writer in writers]
    until(lambda: any(writer.attempts < before + 200 for writer, before in zip(writers, attempts))
          and "the load has stalled")
    cluster.check_ring(minority)
    stopped = max(writer.acknowledged_at for writer in writers[:2])
    print(f"the minority's last acknowledgment came {stopped - began:.1f} s into the partition, "
          f"and the removal after {unchanged - began:.1f} s", flush=True)
    assert stopped < unchanged, "the minority acknowledged writes after its removal"
    assert all(writer.acknowledged_at > unchanged for writer in writers[2:]), \
        "the majority acknowledges no writes"
    heal()


def faults_under_load(program):
    settings = {"PRESET": "lan", "RING_REMOVAL_DELAY_MS": REMOVAL_DELAY_S * 1000}
    cluster = Cluster([Member(number + 1, program, 9, settings | {"ZONE": f"zone-{number % 3}"})
                       for number in range(9)])
    writers = [Writer(member.name, member.host, PORT) for member in cluster.members]

    def settle_under_load(what):
        cluster.settle()
        now = time.monotonic()
        until(lambda: [writer.name for writer in writers if writer.acknowledged_at < now])
        print(f"{what}: {sum(writer.acknowledgments for writer in writers)} of "
              f"{sum(writer.attempts for writer in writers)} writes acknowledged", flush=True)

    settle_under_load("start")
    for fault in (rolling_restart, short_partition, zone_outage):
        fault(cluster)
        settle_under_load(fault.__name__)
        cluster.check_ring()
    long_partition(cluster, writers)
    settle_under_load("long_partition")
    for writer in writers:
        writer.finish()
    for index, writer in enumerate(writers):
        writer.verify(cluster.members[index - 4].host)
    print(f"{sum(len(writer.values) for writer in writers)} keys verified")


def main():
    scenarios = {"minority": minority_takes_no_write, "faults": faults_under_load}
    if len(sys.argv) != 3 or sys.argv[1] not in scenarios:
        sys.exit(__doc__)
    program = os.path.abspath(sys.argv[2])
    enter_bridged_network()
    os.environ["KV_TIMEOUT_MS"] = "1000"
    with logs_on_failure():
        scenarios[sys.argv[1]](program)
    print("passed")


main()
