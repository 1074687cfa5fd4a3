#!/usr/bin/env python3
"""Follows the runbook in docs/replication/operating.md by doing only what `henge status` advises.

Each scenario causes the situation of one row, on durable processes under writes. Where the row
begins with a planned action, the scenario types that command. An Operator does the rest. The
cluster must end healthy and settled, with every acknowledged write, after exactly the steps that
the scenario lists, so that advice which works but is less safe fails too.

There is no henged: the commands go to the control socket of a kv member. By default, all scenarios
run in parallel, each with a file store and as few members as it needs.
"""
import argparse
import contextlib
import multiprocessing
import os
import re
import shutil
import signal
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT  # noqa: E402
from replication.tests.harness.etcd import EtcdCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from infrastructure import EtcdStore, FileStore, OperatedCluster, Prometheus  # noqa: E402
from site_operator import Operator  # noqa: E402

MANUAL = ROOT / "docs/replication/operating.md"
SCENARIOS = {}
FULL_SIZE, FULL_PARALLEL = 5, 3


def row(situation, size, **settings):
    def register(function):
        SCENARIOS[function.__name__] = (situation, function, size, settings)
    return register


class Writer(threading.Thread):
    """Writes a new key each time, so that no later write hides a lost one. Errors are expected."""

    def __init__(self, member, pause_s):
        super().__init__(daemon=True)
        self.member, self.pause_s, self.acknowledged = member, pause_s, {}
        self.stopping, self.pause = threading.Event(), threading.Lock()
        self.start()

    def run(self):
        client, number = None, 0
        while not self.stopping.wait(self.pause_s):
            number += 1
            with self.pause:
                try:
                    client = client or self.member.client()
                    if client("set", f"load{number}", number) == "OK":
                        self.acknowledged[f"load{number}"] = str(number)
                except OSError:  # the member is being restarted
                    client = None

    def await_progress(self):
        wanted = len(self.acknowledged) + 5
        until(lambda: len(self.acknowledged) < wanted and "no write succeeds")


class Site(Operator):
    """What happens to the cluster. kv-2 is alone in its zone, so it has a replica of every key."""

    def __init__(self, cluster, pause_s):
        super().__init__(cluster)
        self.store = cluster.store
        self.survivor = cluster.members[2]
        self.values = {f"key{number}": str(number) for number in range(200)}
        writes = [("set", key, value) for key, value in self.values.items()]
        until(lambda: set(self.survivor.ask.pipeline(writes)) - {"OK"})  # the timeout is short
        self.await_status(lambda topology: topology["is_settled"])
        self.writer = Writer(self.survivor, pause_s)
        self.writer.await_progress()

    def await_status(self, predicate):
        def problem():
            time.sleep(0.25)
            topology = self.status()["topology"]
            return not (topology and predicate(topology)) and f"unexpected status: {topology}"
        until(problem)

    def stop_members(self, *names, number=signal.SIGKILL):
        for name in names:
            self.member(name).stop(number)
        self.await_failure(names)

    def await_failure(self, names):
        self.await_status(lambda topology: topology["down"] + topology["unrecorded"] == len(names))
        self.cluster.check_monitoring()

    def complete_survivor(self):
        """A write needs only two replicas, so kv-2 may lack some. Returns a problem if it did."""
        values = self.values | self.writer.acknowledged
        if self.survivor.ask("dbsize") < len(values):
            self.survivor.ask.write(values)
            return "kv-2 lacks writes"

    def destroy(self, *names):
        """Writes that only the destroyed members had would be lost by design, so there are none."""
        with self.writer.pause:
            until(lambda: len(names) > 1 and self.complete_survivor())
            for name in names:
                self.member(name).kill()
                shutil.rmtree(self.member(name).directory)
        self.destroyed.update(names)
        self.await_failure(names)

    def expect(self, *steps):
        self.follow()
        assert sorted(self.steps) == sorted(steps), f"took {self.steps} instead of {list(steps)}"
        self.steps.clear()

    def history(self):
        return self.cluster.henge("topology", "history").stdout

    def finish(self):
        self.writer.await_progress()
        self.writer.stopping.set()
        self.writer.join()
        self.cluster.settle()
        self.cluster.check_monitoring()
        for member in self.cluster.running():
            member.ask.check(self.values | self.writer.acknowledged)


@row("Reboot or rolling restart", 3)
def rolling_restart(site):
    for name in [member.name for member in site.cluster.members]:
        site.stop_members(name, number=signal.SIGINT)
        site.expect(f"start {name}")


@row("Maintenance longer than `topology.out_after_s`", 4, TOPOLOGY_OUT_AFTER_S=2)
def maintenance(site):
    site.cluster.change("hold")
    site.stop_members("kv-0", number=signal.SIGINT)
    time.sleep(4)
    site.expect("start kv-0", "topology release")
    assert "out: " not in site.history()


@row("Adding a member", 3)
def addition(site):
    new = site.new_member("zone-0")
    new.start()
    site.await_status(lambda topology: topology["members_count"] == site.cluster.size + 1)
    site.expect()
    site.cluster.change("drain", new.name)
    site.expect(f"topology in {new.name}")


@row("Removing a running member", 4)
def removal(site):
    site.unwanted.add("kv-3")
    site.cluster.change("drain", "kv-3")
    site.expect("stop kv-3")


@row("A member has failed permanently", 4)
def failure(site):
    for name in ("kv-0", "kv-4")[:site.cluster.size - 3]:
        site.destroy(name)
        site.expect(f"topology out {name}", f"evict {name}")
    site.destroy("kv-1")  # now there is no member to spare
    site.expect(f"topology replace kv-1 kv-{site.cluster.size}", "evict kv-1")


@row("A disk was lost or restored from a backup", 3)
def bad_disk(site):
    member = site.member("kv-0")
    site.stop_members("kv-0")
    backup = shutil.copytree(member.directory, f"{site.cluster.directory}/backup")
    site.expect("start kv-0")
    site.writer.await_progress()
    site.stop_members("kv-0")
    member.restore(backup)
    site.bad_disks.add("kv-0")
    site.expect("refill kv-0")


@row("Members started without their volumes", 3)
def missing_volumes(site):
    members = site.cluster.members[:2]
    for member in members:
        member.kill()
        site.volumes[member.name] = member.move_aside("volume")
    for member in members:
        member.start()
    site.await_status(lambda topology: topology["empty"] == 2)
    site.expect("remount kv-0", "remount kv-1")


@row("A range has lost most of its owners", 5)
def lost_owners(site):
    site.destroy("kv-0", "kv-1")
    plan = site.cluster.henge("topology", "lost", "kv-0", "kv-1", "--dry-run").stdout
    assert re.search(r"may discard the latest writes to [\d.]+% of the keys", plan), plan
    site.expect("topology lost kv-0 kv-1", "evict kv-0", "evict kv-1")


@row("Most members have failed permanently", 5)
def lost_majority(site):
    site.destroy("kv-0", "kv-1", "kv-3")
    site.expect("topology recover --lost kv-0 --lost kv-1 --lost kv-3", "add kv-5",
                "evict kv-0", "evict kv-1", "evict kv-3")


@row("Stopping several members, or a zone", 5)
def stopped_zone(site):
    """kv-0 and kv-3 are in zone-0."""
    def ok_to_stop(*arguments):
        return site.cluster.henge("topology", "ok-to-stop", *arguments)

    def problem():
        done = ok_to_stop("--zone", "zone-0")
        return done.returncode != 0 and done.stdout + done.stderr

    assert ok_to_stop("kv-0", "kv-1").returncode != 0
    until(problem)
    site.stop_members("kv-0", "kv-3")
    site.writer.await_progress()
    site.expect("start kv-0", "start kv-3")


@row("A change has stalled", 4)
def stalled_change(site):
    site.cluster.change("replace", "kv-3", "kv-9")
    site.destroyed.add("kv-9")  # the machine never arrives
    site.expect("topology abort")
    site.stop_members("kv-0")
    site.unwanted.add("kv-3")
    site.cluster.change("drain", "kv-3")  # its ranges go to kv-0
    site.expect("start kv-0", "stop kv-3")


@row("The topology store was wiped or restored", 3)
def wiped_store(site):
    site.store.delete()
    site.await_status(lambda topology: topology["store"] == "behind" and not topology["is_settled"])
    site.expect("topology recover")
    site.store.write(b"damaged")
    site.await_status(lambda topology: topology["store"] == "corrupt")
    site.is_record_damaged = True
    site.expect("delete the record", "topology recover")


@row("The topology store was wiped or restored", 4)
def restored_store(site):
    backup = site.store.read()
    site.destroy("kv-0")
    site.await_status(lambda topology: topology["down"] == 1)
    site.store.write(backup)
    site.await_status(lambda topology: topology["store"] == "behind")
    site.expect("topology recover --lost kv-0", "evict kv-0")


def check_coverage():
    with open(MANUAL) as file:
        table = re.search(r"^\| Situation .*\n.*\n((?:\|.*\n)+)", file.read(), re.MULTILINE)[1]
    rows = {line.split("|")[1].strip() for line in table.splitlines()}
    covered = {situation for situation, *_ in SCENARIOS.values()}
    assert rows == covered, f"the runbook and the scenarios differ in {rows ^ covered}"


def play(arguments, etcd, slots, name):
    _, function, size, settings = SCENARIOS[name]
    # The label keeps the clusters apart.
    settings = settings | {"LABEL": name, "VNODES": 16, "THREADS": 1}
    os.environ.update({f"HENGE_{key}": str(value) for key, value in settings.items()})
    os.environ["KV_TIMEOUT_MS"] = "5000"
    with slots, contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="henge-runbook."))
        store = EtcdStore(etcd, name) if etcd else FileStore(directory)
        prometheus = arguments.prometheus and stack.enter_context(
            contextlib.closing(Prometheus(directory)))
        cluster = OperatedCluster(os.path.abspath(arguments.program), directory,
                                  FULL_SIZE if etcd else size, store, prometheus)
        site = Site(stack.enter_context(cluster), 0.02 if etcd else 0.1)
        function(site)
        site.finish()
    print(f"{name}: settled, with all {len(site.writer.acknowledged)} writes", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", help="replication/servers/kv")
    parser.add_argument("scenarios", nargs="*", help=f"any of: {' '.join(SCENARIOS)}")
    parser.add_argument("--etcd", action="store_true",
                        help="use a real etcd, five members in every scenario, and more writes")
    parser.add_argument("--prometheus", action="store_true",
                        help="scrape all members, and expect HengeNodeDown for the stopped ones")
    arguments = parser.parse_intermixed_args()
    if unknown := set(arguments.scenarios) - set(SCENARIOS):
        parser.error(f"unknown scenarios: {' '.join(unknown)}")
    check_coverage()
    with tempfile.TemporaryDirectory(prefix="henge-runbook.") as directory, \
            EtcdCluster(directory, size=1) if arguments.etcd else contextlib.nullcontext() as etcd:
        forking = multiprocessing.get_context("fork")
        slots = forking.Semaphore(FULL_PARALLEL if etcd else len(SCENARIOS))
        processes = [forking.Process(target=play, name=name, args=(arguments, etcd, slots, name))
                     for name in arguments.scenarios or SCENARIOS]
        for process in processes:
            process.start()
        for process in processes:
            process.join()
    failed = [process.name for process in processes if process.exitcode != 0]
    sys.exit(f"failed: {' '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
