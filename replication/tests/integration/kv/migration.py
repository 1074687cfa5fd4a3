#!/usr/bin/env python3
"""Exports kv or rocks under load, through a failover and a join, and imports the result into a
cluster with five replicas. With --valkey, it also goes into Valkey, and from there into the cluster
again. Every key that the load leaves alone must keep its value and its expiry time."""
import argparse
import contextlib
import itertools
import os
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT  # noqa: E402
from replication.tests.harness.kv import KvCluster, unsettled  # noqa: E402
from replication.tests.harness.redis_servers import RedisServers  # noqa: E402
from tests.harness.resp import Client, encode  # noqa: E402

MIGRATE = [sys.executable, ROOT / "replication/examples/kv/migrate"]
LATER = 4 * 10**12  # in Unix milliseconds
BATCH = 1000


def record(number):
    """A key, its value, and its reply to PEXPIRETIME."""
    return (f"key\r\n\0{number}", f"\r\n{number}" * (number % 20),
            LATER + number if number % 3 == 0 else -1)


def set_command(key, value, expires_ms):
    return ["SET", key, value, *(["PXAT", expires_ms] if expires_ms > 0 else [])]


def batches(keys):
    return ([record(number) for number in range(first, min(first + BATCH, keys))]
            for first in range(0, keys, BATCH))


def addresses(servers):
    return [f"127.0.0.1:{server.port}" for server in servers]


def fill(client, keys):
    for batch in batches(keys):
        assert set(client.pipeline([set_command(*each) for each in batch])) == {"OK"}
    assert client.pipeline([("SET", "deleted", 1), ("DEL", "deleted"),
                            ("PSETEX", "expired", 1, 1)]) == ["OK", 1, "OK"]


def verify(client, keys):
    for batch in batches(keys):
        values = client("MGET", *(key for key, _, _ in batch))
        times = client.pipeline([("PEXPIRETIME", key) for key, _, _ in batch])
        wrong = [pair for pair in zip(batch, zip(values, times)) if pair[0][1:] != pair[1]]
        assert not wrong and len(values) == len(batch), wrong[:3]
    assert client("EXISTS", "deleted", "expired") == 0


@contextlib.contextmanager
def load_on(member):
    """Writes, expires and deletes other keys. Errors are expected during the failover."""
    stopping, successes = threading.Event(), []

    def run(client):
        for step in itertools.takewhile(lambda _: not stopping.wait(0.01), itertools.count(0, 10)):
            commands = [command for i in range(step, step + 10) for command in (
                ("SET", f"busy{i % 997}", i, "PX", 1 + i % 2000), ("DEL", f"busy{i * 7 % 997}"))]
            successes.append(client.pipeline(commands).count("OK"))

    thread = threading.Thread(target=run, args=(member.client(),), daemon=True)
    thread.start()
    yield
    assert thread.is_alive(), "the load has failed"
    stopping.set()
    thread.join()
    assert sum(successes) > 0


def export_through_faults(cluster, keys, path):
    """The export advances only as fast as this reads it, so the faults fall within it."""
    first = cluster.members[0]
    size = keys * len(b"".join(encode(set_command(*record(n))) for n in range(60))) // 60
    with load_on(cluster.members[1]), open(path, "wb") as file, subprocess.Popen(
            [*MIGRATE, "export", *addresses(cluster.members)], stdout=subprocess.PIPE) as export:
        def copy(share):
            file.write(export.stdout.read(int(share * size)))

        copy(0.1)
        first.kill()  # the export is connected to it
        copy(0.4)
        first.start()
        cluster.settle()
        cluster.add("kv-3", "zone-0").start()
        for _ in range(30):
            copy(0.01)
            if unsettled({member.name: member.info() for member in cluster.members}):
                time.sleep(0.1)
        cluster.settle()
        while data := export.stdout.read(1 << 20):
            file.write(data)
    assert export.returncode == 0
    assert Path(path).read_bytes().count(b"\r\nkey\r\n\0") == keys, "a key is missing or repeated"


def import_file(path, servers):
    with open(path, "rb") as file:
        return subprocess.run([*MIGRATE, "import", *addresses(servers)], stdin=file,
                              stderr=subprocess.PIPE, text=True)


def rejects_truncation(path, target):
    with open(path, "rb") as file:
        start = file.read(10_000)
    end = start.rindex(b"\r\n$3\r\nSET\r\n") - 2
    for size in (0, end, end - 3):  # at the start, between two commands, and within one
        Path(path + ".cut").write_bytes(start[:size])
        done = import_file(path + ".cut", target.members)
        assert done.returncode == 1 and "incomplete" in done.stderr, done


def skips_oversized_values(path, target):
    Path(path + ".large").write_bytes(encode(["SET", "large", bytes((16 << 20) + 1)])
                                      + encode(["SET", "small", 1]))
    done = import_file(path + ".large", target.members)
    assert done.returncode == 1 and "exceeds 16 MiB, such as 'large'" in done.stderr, done
    assert target.members[0].ask.pipeline([("EXISTS", "large"), ("GETDEL", "small")]) == [0, "1"]


def through_valkey(options, directory, path):
    """Replaces the file with an export of Valkey."""
    with RedisServers(directory, options.valkey) as servers:
        valkey = servers.start()
        with open(path, "rb") as file:
            subprocess.run(["redis-cli", "-p", str(valkey.port), "--pipe"], stdin=file, check=True)
        verify(Client(valkey.port), options.keys)
        assert valkey.ask("LPUSH list 1") == 1
        with open(path, "wb") as file:
            done = subprocess.run([*MIGRATE, "export", *addresses([valkey])], stdout=file,
                                  stderr=subprocess.PIPE, text=True)
        assert done.returncode == 1 and "not strings, such as 'list'" in done.stderr, done


def import_and_verify(path, target, keys):
    done = import_file(path, target.members)
    print(done.stderr, end="")
    assert done.returncode == 0
    verify(target.members[1].ask, keys)


def main(options, directory):
    program, path = os.path.abspath(options.program), f"{directory}/export"
    with KvCluster(program, f"{directory}/source") as source:
        fill(source.members[0].ask, options.keys)
        export_through_faults(source, options.keys, path)
    with KvCluster(program, f"{directory}/target", 5, variables={"KV_CLUSTER_PORT": "0"},
                   TOPOLOGY_REPLICAS=5) as target:
        rejects_truncation(path, target)
        skips_oversized_values(path, target)
        import_and_verify(path, target, options.keys)
        assert sum(member.ask("DBSIZE") for member in target.members) > 4 * options.keys
        if options.valkey:
            through_valkey(options, directory, path)
            for batch in batches(options.keys):
                assert target.members[0].ask("DEL", *(key for key, _, _ in batch)) == len(batch)
            import_and_verify(path, target, options.keys)
    print(f"all {options.keys:,} keys match")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--keys", type=int, default=4000)
    parser.add_argument("--valkey", help="the path of valkey-server")
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        main(parser.parse_args(), scratch)
