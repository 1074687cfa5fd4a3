#!/usr/bin/env python3
"""rocks_upgrade.py BUILD RELEASE: rocks opens the data of an earlier release, also after crashes
while its records are being rewritten. That release then opens the data again.

Exit code 77: the repository has no history of the released version."""
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.resp import encode  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from tests.compat.release import build_release, check_libraries, libraries_of  # noqa: E402

KEYS = 1200
SIZES = [1, 512, None, 513, 0, 9000, 100]  # None: the key is deleted


def value_of(number, version):
    size = SIZES[(number + version * (1 + number % 5)) % len(SIZES)]
    return None if size is None else (f"{number}.{version}," * size)[:size]


def writes(numbers, version):
    values = {f"k{number}": value_of(number, version) for number in numbers}
    return [("del", key) if value is None else ("set", key, value) for key, value in values.items()]


def write(member, numbers, version, versions):
    assert set(member.ask.pipeline(writes(numbers, version))) <= {"OK", 0, 1}
    versions |= {number: {version} for number in numbers}


def check(cluster, versions):
    """`versions` has those that each key may have. A read then settles it."""
    for member in cluster.members:
        values = member.ask.pipeline([("get", f"k{number}") for number in range(KEYS)])
        for number, value in enumerate(values):
            versions[number] = {one for one in versions[number] if value == value_of(number, one)}
            assert versions[number], (member.name, number, value)
    count = sum(value is not None for value in values)
    until(lambda: any(member.ask("dbsize") != count for member in cluster.members)
          and "the totals differ")


def crash_while_writing(cluster, numbers, version, versions):
    with cluster.members[0].client() as client:
        client.socket.sendall(b"".join(map(encode, writes(numbers, version))))
        client.reply()
        cluster.crash_and_restart()
    for number in numbers:
        versions[number].add(version)


def restart(cluster, member, program, versions, **variables):
    member.program = program
    member.start(**variables)
    cluster.settle()
    cluster.await_down(0)
    check(cluster, versions)


def roll(cluster, program, first_version, versions):
    for version, member in enumerate(cluster.members, first_version):
        write(member, range(version, KEYS, 7), version, versions)
        member.stop(signal.SIGINT)
        restart(cluster, member, program, versions)


def main(old_program, new_program, directory):
    versions = {}
    with KvCluster(old_program, directory, variables={"KV_SHARDS": "2"}) as cluster:
        write(cluster.members[0], range(KEYS), 1, versions)
        cluster.crash_and_restart()  # which moves the records to tables
        check(cluster, versions)
        # The released application runs with these libraries.
        second = cluster.members[1]
        second.stop(signal.SIGINT)
        restart(cluster, second, old_program, versions, **libraries_of(BUILD))
        check_libraries(second.process.pid, BUILD)
        roll(cluster, new_program, 2, versions)
        for version in (5, 6):
            crash_while_writing(cluster, range(version % 3, KEYS, 3), version, versions)
            check(cluster, versions)
        roll(cluster, old_program, 7, versions)


if __name__ == "__main__":
    BUILD, COMMIT = os.path.realpath(sys.argv[1]), sys.argv[2]
    OLD = build_release(BUILD, COMMIT, "example_rocks")
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
        main(f"{OLD}/build/examples/example_rocks", f"{BUILD}/examples/example_rocks", scratch)
