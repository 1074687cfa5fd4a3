#!/usr/bin/env python3
# Tier: long, started by hand.
"""Joins and drains members under load, in a kv cluster with partitions that mixes two releases.
Every acknowledged write must survive. There are three runs:

    old        The acting coordinator is of the old release.
    new        It is of the new one.
    downgrade  All members are new, so the join proceeds in steps, until the acting coordinator is
               downgraded in the middle of it.

Exit codes: 0 passed, 1 failed, 2 invalid usage."""
import argparse
import json
import os
import signal
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.kv import KvCluster, unsettled  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from ledger import Ledger, note  # noqa: E402

MEMBERS = 4
RUNS = ["old", "new", "downgrade"]
EPOCHS_BEFORE_DOWNGRADE = 3


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", type=os.path.abspath, help="kv of a release that has partitions")
    parser.add_argument("new", type=os.path.abspath, help="the current kv")
    parser.add_argument("--coordinator", choices=RUNS, help="make only this run")
    parser.add_argument("--limit-s", type=int, default=900, help="for each change (900)")
    Ledger.add_arguments(parser, megabytes=100)
    return parser.parse_args()


def epochs_since(member, epoch):
    done = member.henge("topology", "history", "--json")
    assert done.returncode == 0, done.stderr
    return [entry for entry in json.loads(done.stdout)["history"] if entry["epoch"] > epoch]


def change(cluster, options, name, begin, leaving=()):
    """Returns how long it took. The first member in name order is the acting coordinator."""
    coordinator = cluster.members[0]
    epoch, began = coordinator.info()["epoch"], time.monotonic()
    begin()
    until(lambda: any(member.child.poll() is None for member in leaving) and "still draining",
          options.limit_s, 0.5)
    for member in leaving:
        member.await_exit()
    until(lambda: unsettled({member.name: member.info() for member in cluster.running()}),
          options.limit_s, 0.5)
    observer = next(member for member in cluster.running() if member.program == options.new)
    epochs = epochs_since(observer, epoch)
    for entry in epochs:
        note(f"epoch {entry['epoch']} by {entry['proposer']}: {entry['summary']}")
    assert any(entry["proposer"] == coordinator.name and "switch" in entry["summary"]
               for entry in epochs), f"{coordinator.name} was not the acting coordinator"
    return {f"{name}_s": round(time.monotonic() - began), f"{name}_epochs": len(epochs)}


def join(cluster, options, joining, downgrades):
    coordinator = cluster.members[0]
    epoch = coordinator.info()["epoch"]
    cluster.restart(joining)
    if downgrades:
        until(lambda: coordinator.info()["epoch"] < epoch + EPOCHS_BEFORE_DOWNGRADE
              and "the join takes too few steps")
        assert not coordinator.info()["settled"], "the join has ended; raise --megabytes"
        note(f"{coordinator.name} is downgraded")
        coordinator.stop(signal.SIGINT)
        coordinator.program = options.old
        coordinator.start()


def run(options, directory, coordinator):
    """The members alternate between the releases. One of each joins, and one of each is drained."""
    programs = {"old": [options.old, options.new], "new": [options.new, options.old],
                "downgrade": [options.new, options.new]}[coordinator]
    cluster = KvCluster(options.new, directory, MEMBERS, controlled=True, logged=True,
                        variables={"KV_STREAM_MB": str(options.stream_mb), "KV_MAP_MB": "4096"},
                        TOPOLOGY_PLACEMENT="partitions")
    for number, member in enumerate(cluster.members):
        member.program, member.zone = programs[number % 2], ""
    with cluster:
        ledger = Ledger(cluster, options)
        joining = [cluster.add(f"kv-{MEMBERS + number}", "") for number in range(2)]
        joining[0].program, joining[1].program = programs
        summary = change(cluster, options, "join",
                         lambda: join(cluster, options, joining, coordinator == "downgrade"))
        leaving = cluster.members[2:4]
        summary |= change(cluster, options, "drain",
                          lambda: [member.signal(signal.SIGTERM) for member in leaving], leaving)
        print(json.dumps({"coordinator": coordinator, **summary, **ledger.finish()}), flush=True)


def main():
    options = parse_arguments()
    for coordinator in [options.coordinator] if options.coordinator else RUNS:
        with tempfile.TemporaryDirectory() as directory, logs_on_failure(f"{directory}/kv-?.log"):
            run(options, directory, coordinator)


main()
