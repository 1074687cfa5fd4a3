#!/usr/bin/env python3
"""rocks_upgrade.py BUILD RELEASE: rocks opens the data of an earlier release, also after crashes
while its records are being rewritten, and that release then refuses the data.

Exit code 77: the repository has no history of the released version."""
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from harness.kv import KvCluster  # noqa: E402
from harness.resp import encode  # noqa: E402
from harness.waiting import until  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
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


def main(old_program, new_program, directory):
    versions = {}
    with KvCluster(old_program, directory, variables={"KV_SHARDS": "2"}) as cluster:
        write(cluster.members[0], range(KEYS), 1, versions)
        cluster.crash_and_restart()  # which moves the records to tables
        check(cluster, versions)
        for version, member in enumerate(cluster.members, 2):
            write(member, range(version, KEYS, 7), version, versions)
            member.stop(signal.SIGINT)
            member.program = new_program
            cluster.restart([member])
            cluster.settle()
            cluster.await_down(0)
            check(cluster, versions)
        for version in (5, 6):
            crash_while_writing(cluster, range(version % 3, KEYS, 3), version, versions)
            check(cluster, versions)
        member = cluster.members[0]
        member.stop(signal.SIGINT)
        member.program = old_program
        result = member.run_to_exit()
        assert result.returncode != 0 and "has not written" in result.stderr, result
        member.program = new_program
        cluster.restart([member])
        cluster.settle()
        cluster.await_down(0)
        check(cluster, versions)


if __name__ == "__main__":
    BUILD = os.path.realpath(sys.argv[1])
    built = subprocess.run([f"{HERE}/released", BUILD, sys.argv[2]],
                           stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        sys.exit(built.returncode)
    OLD = built.stdout.strip()
    subprocess.run(["flock", f"{OLD}/lock", "cmake", "--build", f"{OLD}/build", "--target",
                    "example_rocks"], check=True)
    with tempfile.TemporaryDirectory(prefix="henge-compat.") as scratch:
        main(f"{OLD}/build/examples/example_rocks", f"{BUILD}/examples/example_rocks", scratch)
