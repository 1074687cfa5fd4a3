#!/usr/bin/env python3
"""Runs kv and compatible engines with a real etcd, injects faults, and checks the clients'
history for linearizability and lost writes. The seed determines the faults, but not the timing.

Exit codes: 0 passed, 1 failed, 2 invalid usage, 77 network namespaces are not available."""

# With --locks, twenty clients contend for a lock with `SET NX PX` and DELIFEQ, and no two may hold
# it at the same time within their expiry times. --stock-libraries does that with redis-py's Lock
# over TLS, and also checks a rate limiter. It needs python3-redis and python3-limits.
#
# --upgrade-from starts the cluster on an earlier release, whose programs are in the given
# directory. Between the faults, it upgrades one member at a time, downgrades one, and upgrades that
# again. While the versions are mixed, it also checks that missed writes reach members of both, that
# tombstones are collected, and that an idle cluster stops writing. It needs the target
# brief_tombstones, and a release that has the replica layer.
#
# While a gray failure persists, the test also requires every key to become available. Pass `--hangs
# build/release/tests/nemesis/libhangs.so` to include hung disks and threads. That library blocks
# syncs, and epoll_wait on the main thread, so an engine that waits in another way never has a hung
# thread.

import argparse
import collections
import contextlib
import glob
import importlib
import json
import os
import random
import shutil
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.bridged import (BridgedCluster, BridgedMember,  # noqa: E402
                                               OperatedMember, engine)
from replication.tests.harness.linearizability import violations  # noqa: E402
from tests.harness.namespaces import enter_bridged_network  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
import faults  # noqa: E402
import locks  # noqa: E402
import upgrade  # noqa: E402
import watches  # noqa: E402
from clients import HOT_KEYS, ClientThread, Workload  # noqa: E402

LOCK_FAULTS = [faults.kill, faults.pause, faults.partition, faults.firewall]


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("engines", type=engine, nargs="+", metavar="PROGRAM[:SHARDS]",
                        help="kv or a compatible executable, and its KV_SHARDS; the members, "
                             "including those that join later, take these in turn")
    parser.add_argument("--tools", type=os.path.abspath,
                        help="the directory of henge and henged (../tools, seen from the "
                             "first program)")
    parser.add_argument("--operator-interface", action="store_true",
                        help="use the members' control sockets instead of INFO, PRIMARY and "
                             "SIGTERM")
    parser.add_argument("--hangs", type=os.path.abspath,
                        help="libhangs.so, without which no disk or thread is made to hang")
    parser.add_argument("--upgrade-from", type=os.path.abspath, metavar="DIRECTORY",
                        help="start with the programs of the same names in this directory, upgrade "
                             "one member at a time, then downgrade one and upgrade it again")
    parser.add_argument("--members", type=int, default=5)
    parser.add_argument("--preset", choices=["lan", "local"], default="lan",
                        help="local detects failures sooner, and suspects members more often")
    parser.add_argument("--leases", type=int, nargs="?", const=100, default=0, metavar="MS",
                        help="turn on read leases of this duration (100)")
    parser.add_argument("--partitions", action="store_true",
                        help="initialize the topology with partitions instead of a ring")
    parser.add_argument("--locks", action="store_true",
                        help="instead, let clients contend for a lock under kills, pauses and "
                             "partitions, and check that no two hold it concurrently")
    parser.add_argument("--stock-libraries", action="store_true",
                        help="like --locks, but with a stock lock and rate limiter, over TLS")
    parser.add_argument("--watch", action="store_true",
                        help="like --locks, but check that WATCH loses no update")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=60, help="how long to inject faults")
    parser.add_argument("--fault", choices=sorted({fault.__name__ for fault in faults.MAIN}),
                        help="start every episode with this fault")
    parser.add_argument("--output", type=os.path.abspath,
                        help="a directory for history.jsonl and the logs")
    parser.add_argument("--expect-violation", action="store_true",
                        help="stop at the first violation, and fail if there is none")
    options = parser.parse_args()
    options.locks |= options.stock_libraries or options.watch
    first_program = options.engines[0][0]
    options.tools = options.tools or os.path.join(os.path.dirname(first_program), "..", "tools")
    if options.upgrade_from and options.fault not in (None, *(f.__name__ for f in upgrade.FAULTS)):
        parser.error(f"--upgrade-from cannot be combined with the fault {options.fault}")
    if options.locks and (options.upgrade_from or options.fault not in (None, *(
            fault.__name__ for fault in LOCK_FAULTS))):
        parser.error("--locks cannot be combined with --upgrade-from or that fault")
    return options


def episode(cluster, dice, main, counts):
    if main in faults.NEED_SETTLED_CLUSTER or dice.random() < 0.5:
        cluster.settle()
    similar = faults.partition if main in (faults.firewall, faults.gray_failure) else main
    others = [fault for fault in faults.OTHERS if fault is not similar]
    active = []
    for fault in [main, *dice.sample(others, dice.choice([0, 0, 1, 1, 2]))]:
        active.append(fault(cluster, dice))
        description = f"{fault.__name__}: {next(active[-1])}"
        print(f"{time.monotonic():.3f} {description}", flush=True)
        counts[description] += 1
        time.sleep(dice.uniform(0, 1))
    time.sleep(dice.uniform(1, 5))
    for fault in reversed(active):
        next(fault, None)
    time.sleep(dice.uniform(0, 1.5))


class Nemesis:
    def __init__(self, cluster, workload, options):
        self.cluster, self.workload, self.options = cluster, workload, options
        self.dice, self.counts, self.deck = random.Random(options.seed), collections.Counter(), []
        self.clients_started = 0

    @contextlib.contextmanager
    def clients(self):
        """Ends with a settled cluster, and a read of every key."""
        count = HOT_KEYS * self.options.members
        clients = [ClientThread(self.clients_started + number, self.options.seed, self.cluster,
                                self.workload) for number in range(count)]
        self.clients_started += count
        for client in clients:
            client.start()
        yield
        self.cluster.settle()
        for client in clients:
            client.stopping.set()
        for client in clients:
            client.join()
        read_everything(self.cluster, self.workload)

    def inject(self, kinds, seconds):
        kinds = [fault for fault in kinds if self.options.fault in (None, fault.__name__)]
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.deck = self.deck or self.dice.sample(kinds, len(kinds))
            episode(self.cluster, self.dice, self.deck.pop(), self.counts)
            if self.options.expect_violation and violations(self.workload.snapshot()):
                break


def read_everything(cluster, workload):
    """A lost write makes one of these reads a violation."""
    connections = [member.client(60) for member in cluster.members]
    for number, key in enumerate(list(workload.keys)):
        connection = connections[number % len(connections)]
        until(lambda: workload.perform("final", connection, "get", key, None) != "ok"
              and f"{key} cannot be read")


def start_cluster(options):
    cluster = BridgedCluster(options.engines, options.members, options.tools, options.preset,
                             kind=OperatedMember if options.operator_interface else BridgedMember)
    if options.hangs:
        cluster.variables["LD_PRELOAD"] = options.hangs
    if options.leases:
        cluster.variables["HENGE_TOPOLOGY_LEASE_MS"] = str(options.leases)
    if options.partitions:
        cluster.variables["HENGE_TOPOLOGY_PLACEMENT"] = "partitions"
    if options.stock_libraries:
        importlib.import_module("stock_libraries").require_tls(cluster)
    if options.upgrade_from:
        upgrade.prepare(cluster, options)
    cluster.settle()
    for member in cluster.members:
        print(f"{member.name}: {os.path.basename(member.program)}, "
              f"shards: {member.info().get('shards', 1)}", flush=True)
    return cluster


def check_locks(options):
    cluster = start_cluster(options)
    kind = (importlib.import_module("stock_libraries").StockClients if options.stock_libraries
            else watches.Watches if options.watch else locks.Locks)
    nemesis, lock = Nemesis(cluster, Workload(), options), kind(cluster, options.seed)
    with lock.clients():
        nemesis.inject(LOCK_FAULTS, options.seconds)
    reports = lock.violations()
    print(*reports[:3], json.dumps({"seed": options.seed, **lock.summary(),
                                    "violations": len(reports), "faults": nemesis.counts}),
          sep="\n")
    assert lock.successes() >= 10, "the clients succeeded too rarely to show anything"
    return 0 if bool(reports) == options.expect_violation else 1


def run(options, workload):
    cluster = start_cluster(options)
    nemesis = Nemesis(cluster, workload, options)
    if options.upgrade_from:
        upgrade.run(nemesis)
    else:
        with nemesis.clients():
            nemesis.inject(faults.MAIN, options.seconds)
    # A restart resets a member's count, so this is a lower bound.
    leased = sum(member.info().get("leased_reads", 0) for member in cluster.members)
    return {"epochs": cluster.epoch, "leased_reads": leased,
            "faults": dict(sorted(nemesis.counts.items()))}


def save(directory, history):
    os.makedirs(directory, exist_ok=True)
    with open(os.path.join(directory, "history.jsonl"), "w") as file:
        file.writelines(json.dumps(operation) + "\n" for operation in history)
    for log in glob.glob("*.log"):
        shutil.copy(log, directory)


def main():
    options = parse_arguments()
    enter_bridged_network()
    if options.locks:
        with logs_on_failure():
            return check_locks(options)
    workload = Workload()
    try:
        with logs_on_failure():
            summary = run(options, workload)
    finally:
        if options.output:
            save(options.output, workload.snapshot())
    reports = violations(workload.history)
    outcomes = collections.Counter(operation["outcome"] for operation in workload.history
                                   if operation["client"] != "final")
    print(*reports[:3], json.dumps({
        "seed": options.seed, "members": options.members, "keys": len(workload.keys),
        "operations": outcomes, "violations": len(reports), **summary}), sep="\n")
    assert outcomes["ok"] >= 100, "too few operations succeeded to show anything"
    return 0 if bool(reports) == options.expect_violation else 1


sys.exit(main())
