#!/usr/bin/env python3
"""Measures how five durable kv processes with a real etcd get through each gray failure: the time
until writes to every key resume through every healthy member, and until `henge check` on a henged
of weight 0 names the cause. Each fault gets a new cluster, and persists while it is measured.

Exit codes: 0 passed, 1 failed, 2 invalid usage, 77 network namespaces are not available."""
import argparse
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.bridged import BridgedCluster, Monitor  # noqa: E402
from tests.harness.namespaces import create_bridge, isolated, require_namespaces  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
import gray  # noqa: E402

RESUME_TARGET_S, NAMED_TARGET_S = 10, 30
FAULTS = {fault.__name__: fault for fault in gray.FAULTS + gray.STANDALONE}
CAUSES = {gray.disk_hangs: "{} has a disk that does not complete syncs",
          gray.application_hangs: "{} has an application thread that makes no progress",
          gray.disk_slow: "disk syncs are slow on {}",
          gray.bandwidth_limited: "to {}"}


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath, help="the build directory")
    parser.add_argument("faults", nargs="*", metavar="fault", help=f"of {', '.join(FAULTS)} (all)")
    parser.add_argument("--victim", type=int, choices=range(1, 6), default=1,
                        help="the faulty member (1, which is the acting coordinator)")
    parser.add_argument("--steady", type=float, default=20,
                        help="for how many seconds no write may fail afterwards (20)")
    parser.add_argument("--no-targets", action="store_true",
                        help=f"for a busy machine: do not require {RESUME_TARGET_S} s and "
                             f"{NAMED_TARGET_S} s, and lengthen the probe timeout")
    options = parser.parse_args()
    if not set(options.faults) <= set(FAULTS):
        parser.error("unknown fault")
    return options


class Writer(threading.Thread):
    """Writes one key through one member. resumed is the time of the first success after the last
    failure, or None."""

    def __init__(self, gateway, key, timeout_s):
        super().__init__(daemon=True)
        self.gateway, self.key, self.timeout_s, self.resumed = gateway, key, timeout_s, None
        self.start()

    def run(self):
        connection = None
        while True:
            try:
                connection = connection or self.gateway.client(self.timeout_s)
                is_ok = isinstance(connection.inline(f"INCR {self.key}"), int)
            except OSError:
                connection, is_ok = None, False
            self.resumed = (self.resumed or time.monotonic()) if is_ok else None
            time.sleep(0.2)


def names_cause(health, fault, victim):
    if fault in CAUSES:
        return CAUSES[fault].format(victim.name) in health
    return "get no answer" in health and f"to {victim.name}" in health


def measure(options, fault):
    cluster = BridgedCluster.of_build(options.build, 5)
    cluster.variables = {"LD_PRELOAD": f"{options.build}/tests/nemesis/libhangs.so"}
    if options.no_targets:  # a healthy member may then pause for a second without a down mark
        cluster.variables["HENGE_PROBE_TIMEOUT_MIN_MS"] = "200"
    cluster.settle()
    victim = cluster.members[options.victim - 1]
    other = next(member for member in cluster.members if member is not victim)
    monitor = Monitor(cluster)
    timeout_s = 10 if fault is gray.disk_slow else 1
    writers = [Writer(gateway, key, timeout_s) for gateway in gray.gateways(cluster, fault, victim)
               for key in cluster.keys_of_all_primaries(3)]
    until(lambda: not all(writer.resumed for writer in writers) and "the first writes fail")
    since, start = cluster.epoch, time.monotonic()

    def resumed():
        now = time.monotonic()
        return max(start, *(writer.resumed or now for writer in writers))

    with fault(victim, other) as at_fault:
        until(lambda: not names_cause(health := monitor.health(), fault, victim) and health)
        named_s = time.monotonic() - start
        health = monitor.health()
        until(lambda: time.monotonic() < resumed() + options.steady and "writes keep failing")
        resumed_s = resumed() - start
        until(lambda: "keys_unavailable" in (later := monitor.health()) and later)
    cluster.settle()
    marks = monitor.down_marks(since)
    print(f"{fault.__name__:28} resumed {resumed_s:4.1f} s, named {named_s:4.1f} s, "
          f"marked down: {', '.join(marks) or 'none'}\n    {health.split(' | ')[0]}", flush=True)
    assert set(marks) <= {member.name for member in at_fault}, "a healthy member was marked down"
    return options.no_targets or (resumed_s <= RESUME_TARGET_S and named_s <= NAMED_TARGET_S)


def main():
    options = parse_arguments()
    if os.getpid() == 1:
        create_bridge()
        with logs_on_failure("[mn]*.log", 25):
            return 0 if measure(options, FAULTS[os.environ["GRAY_FAULT"]]) else 1
    require_namespaces()
    failed = [name for name in options.faults or FAULTS
              if subprocess.run(isolated(sys.executable, *sys.argv),
                                env=os.environ | {"GRAY_FAULT": name}).returncode != 0]
    print("failed: " + ", ".join(failed) if failed else "passed")
    return 1 if failed else 0


sys.exit(main())
