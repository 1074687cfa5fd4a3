#!/usr/bin/env python3
"""run.py PROGRAM: what rocks does with a wrong start, a full disk and a missing log."""
import contextlib
import glob
import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.bridged import BridgedCluster, engine  # noqa: E402
from tests.harness.namespaces import enter_bridged_network, shell  # noqa: E402
from tests.harness.process import print_logs  # noqa: E402
from tests.harness.resp import Error  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

KEYS = 200


def refuses(member, message, **variables):
    result = member.run_to_exit(**variables)
    assert result.returncode != 0 and message in result.stderr, result


def write_all(member, value):
    connection = member.client()
    for number in range(KEYS):
        until(lambda: connection.inline(f"SET k{number} {value}") != "OK" and "SET fails")


def check_all(member, value):
    connection = member.client()
    for number in range(KEYS):
        until(lambda: isinstance(connection.inline(f"GET k{number}"), Error) and "GET fails")
        assert connection.inline(f"GET k{number}") == value


def wrong_starts(cluster, member):
    refuses(member, "Address already in use")
    member.stop(signal.SIGINT)
    refuses(member, "KV_SHARDS must be", KV_SHARDS="129")
    for name in ("KV_CACHE_MB", "KV_MEMTABLE_MB", "KV_SIZES_MB", "KV_PIN"):
        refuses(member, f"{name} must be", **{name: "0"})
    refuses(member, "HENGE_DATA_DIR", HENGE_DATA_DIR="")
    for shards in ("1", "3"):
        refuses(member, "shard", KV_SHARDS=shards)
    cluster.settle()
    until(lambda: member.info()["db0"] != f"keys={KEYS}" and "the member lacks keys")


def pinning(cluster, member):
    """Each worker gets its own CPU, and the other threads keep all of them."""
    cpus = os.sched_getaffinity(0)
    member.stop(signal.SIGINT)
    if len(cpus) < 2:
        refuses(member, "needs a CPU for each", KV_PIN="yes")
    else:
        member.start(KV_PIN="yes")
        cluster.settle()
        masks = set()
        for thread in Path(f"/proc/{member.child.pid}/task").iterdir():
            with contextlib.suppress(OSError):  # it has exited
                name = (thread / "comm").read_text().strip()
                masks.add((frozenset(os.sched_getaffinity(int(thread.name))), name))
        assert {min(mask) for mask, _ in masks if mask != cpus} == set(sorted(cpus)[:2]), masks
        assert {mask for mask, name in masks if name.startswith("rocks")} == {frozenset(cpus)}
    cluster.settle()


def fill(member):
    subprocess.run(f"cat /dev/zero >>{member.name}/filler", shell=True, capture_output=True)


def fail_writes(cluster, member, value):
    errors = member.info()["storage_errors"]

    def problem():  # a compaction may have freed some, and deletions get through on a full disk
        fill(member)
        connection = cluster.members[1].client()
        for number in range(KEYS):
            connection.inline(f"DEL k{number}")
        connection.close()
        write_all(cluster.members[1], value)
        return member.info()["storage_errors"] == errors and "no write has failed"

    until(problem)
    check_all(cluster.members[1], value)


def full_disk(cluster, member):
    """The others keep serving, and the member catches up once there is space."""
    fail_writes(cluster, member, "b" * 1000)
    os.remove(f"{member.name}/filler")
    until(lambda: "accepts writes again" not in member.log() and "the storage has not recovered")
    cluster.settle()
    check_all(member, "b" * 1000)


def start_on_full_disk(cluster, member):
    member.kill()
    fill(member)
    refuses(member, "No space left on device. Free space")
    shell(f"mount -o remount,ro {member.name}")
    refuses(member, "remount it read-write")
    shell(f"mount -o remount,rw {member.name}")
    os.remove(f"{member.name}/filler")
    cluster.settle()
    check_all(member, "b" * 1000)


def missing_log(cluster, member):
    write_all(member, "c")
    member.kill()
    for path in glob.glob(f"{member.name}/shard-0/*.log"):
        os.remove(path)
    for _ in range(2):  # the first attempt leaves a new log behind
        result = member.run_to_exit()
        # RocksDB notices the loss by itself if it had already closed one of the logs.
        reasons = ("lacks acknowledged writes", "Missing WAL")
        assert result.returncode != 0 and any(text in result.stderr for text in reasons), result


def main():
    program = engine(sys.argv[1] + ":2")
    enter_bridged_network()
    cluster = BridgedCluster([program], 3)
    member = cluster.members[0]
    shell(f"mount -t tmpfs -o size=16m none {member.name}")
    try:
        cluster.settle()
        write_all(member, "a")
        for scenario in (wrong_starts, pinning, full_disk, start_on_full_disk, missing_log):
            print(scenario.__name__, flush=True)
            scenario(cluster, member)
    finally:
        print_logs()


main()
