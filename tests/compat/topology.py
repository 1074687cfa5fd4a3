#!/usr/bin/env python3
"""topology.py BUILD: members and coordinators of 0.2.0 and of this version share a topology.

A durable kv cluster of 0.2.0 is upgraded member by member. The first live member by name is the
coordinator, so each version gets to mark down, catch up, add and drain members of the other.
Tier: long.
Exit code 77: the repository has no history of the released version."""
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from harness.kv import KvCluster  # noqa: E402
from harness.waiting import until  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))


class Upgrade:
    def __init__(self, cluster):
        self.cluster, self.values = cluster, {}

    def write(self):
        """Through each running member, so that every pair of versions forwards and replicates."""
        for member in self.cluster.running():
            values = {f"key{len(self.values) + number}": member.name for number in range(30)}
            member.ask.write(values)
            self.values |= values
        for member in self.cluster.running():
            member.ask.check(self.values)

    def start(self, member, program, **environment):
        self.cluster.program = program
        member.start(**environment)
        self.cluster.await_down(0)
        self.cluster.settle()

    def restart(self, member, program, **environment):
        """It keeps its files, and fetches only the writes that it missed."""
        member.stop(signal.SIGINT)
        self.cluster.await_down(1)
        self.write()
        self.start(member, program, **environment)
        assert member.counts()["fetches_full"] == 0, member.counts()
        self.write()

    def join_and_drain(self, name, program):
        member = self.cluster.add(name, "zone-0")
        self.start(member, program)
        assert member.counts()["keys_copied"] > 0
        self.write()
        member.stop(signal.SIGTERM)
        self.cluster.settle()
        self.write()

    def increment(self, member, old_primaries):
        """A primary of 0.2.0 knows only INCR. Other increments must fail and change nothing."""
        keys = {}
        until(lambda: keys.setdefault(member.ask("primary", key := f"n{os.urandom(4).hex()}"), key)
              and len(keys) < 3 and f"only {keys} are primaries")
        for primary, key in keys.items():
            first, added, last = member.ask.pipeline(
                [("incrby", key, 1), ("decrby", key, 5), ("incr", key)])
            if primary in old_primaries:
                assert (first, last) == (1, 2) and "older version" in added, (first, added, last)
            else:
                assert (first, added, last) == (1, -4, -3)


def main(directory):
    with KvCluster(OLD, directory) as cluster:
        upgrade = Upgrade(cluster)
        first, second, third = cluster.members
        upgrade.write()
        # The coordinator runs 0.2.0.
        upgrade.restart(third, NEW)
        upgrade.increment(third, ("kv-0", "kv-1"))
        upgrade.join_and_drain("kv-3", NEW)
        # The coordinator runs this version.
        upgrade.restart(first, NEW)
        upgrade.restart(second, OLD)
        upgrade.join_and_drain("kv-4", OLD)
        # The application of 0.2.0 runs with this library.
        del cluster.settings["TOPOLOGY_STALL_MS"]  # its configuration has no such field
        upgrade.restart(second, OLD, LD_LIBRARY_PATH=BUILD)
        with open(f"/proc/{second.process.pid}/maps", encoding="utf-8") as maps:
            assert f"{BUILD}/libhenge.so" in maps.read()


def slow_recovery(directory):
    """0.2.0 sends padding in place of a request's flags. Read as a FORWARD's cutoff, it would leave
    a new primary no time to rewrite the keys that it has inherited."""
    with KvCluster(OLD, directory) as cluster:
        Upgrade(cluster).restart(cluster.members[2], NEW, SYNC_DELAY_MS="40",
                                 LD_PRELOAD=f"{BUILD}/tests/nemesis/libhangs.so")


def changed_salt(directory):
    """Another salt is rejected, even in the restart that upgrades the cluster."""
    values = {f"key{number}": "value" for number in range(300)}
    with KvCluster(OLD, directory, 5) as cluster:
        first = cluster.members[0]
        first.ask.write(values)
        cluster.program = NEW
        for evidence in ("sampled keys", "differs from the topology's"):
            cluster.crash()
            done = first.run_to_exit(HENGE_RING_SALT="1" * 32)
            assert done.returncode == 1 and evidence in done.stderr, done
            cluster.restart(cluster.members)
            cluster.settle()
            first.ask.check(values)


if __name__ == "__main__":
    BUILD = os.path.realpath(sys.argv[1])
    built = subprocess.run([f"{HERE}/released", BUILD, "e68fd72"],
                           stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        sys.exit(built.returncode)
    OLD, NEW = (f"{each}/examples/example_kv" for each in (f"{built.stdout.strip()}/build", BUILD))
    for scenario in (main, slow_recovery, changed_salt):
        with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
            scenario(scratch)
