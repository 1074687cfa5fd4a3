#!/usr/bin/env python3
"""A ring from examples/import-ring has the same owners as libmemcached and as a Redis Cluster.

Exit codes: 0 passed, 1 failed.
"""
import binascii
import ctypes
import json
import subprocess
import sys
import unittest
from ctypes import c_char_p, c_int, c_size_t, c_uint16, c_uint32, c_uint64, c_void_p
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import DEADLINE_S, DaemonTest  # noqa: E402
from tests.harness.process import Process  # noqa: E402

KEYS = [b"user:%d" % number for number in range(1_000_000)]
BEHAVIOR_KETAMA, BEHAVIOR_KETAMA_WEIGHTED, HASH_DEFAULT, HASH_MD5 = 3, 16, 0, 1
REDIS_PORT = 27136

memcached = ctypes.CDLL("libmemcached.so.11")
for name, result, *arguments in (
        ("create", c_void_p, c_void_p), ("free", None, c_void_p),
        ("behavior_set", c_int, c_void_p, c_int, c_uint64),
        ("server_add_with_weight", c_int, c_void_p, c_char_p, c_uint16, c_uint32),
        ("generate_hash", c_uint32, c_void_p, c_char_p, c_size_t),
        ("generate_hash_value", c_uint32, c_char_p, c_size_t, c_int)):
    function = getattr(memcached, "memcached_" + name)
    function.restype, function.argtypes = result, arguments


class Imports(DaemonTest):
    def install(self, *words):
        self.start("n0", "--weight", "0")
        text = subprocess.check_output([sys.executable, ROOT / "examples/import-ring", *words])
        Path(self.path("ring")).write_bytes(text)
        self.henge("n0", "ring", "install", self.path("ring"), "--yes")

    def owners(self, hashes, count):
        """Each hash's owners, separated by tabs."""
        done = subprocess.run(
            [f"{TOOLS}/henge", "-s", self.path("n0.sock"), "lookup", "--stdin", "--hash",
             f"-n{count}"], input="".join([f"{each:016x}\n" for each in hashes]),
            capture_output=True, text=True, timeout=DEADLINE_S, check=True)
        return [line[17:] for line in done.stdout.splitlines()]

    def expect_equal(self, keys, found, expected):
        self.assertEqual(len(found), len(keys))
        wrong = [each for each in zip(keys, found, expected) if each[1] != each[2]]
        self.assertEqual(wrong[:3], [])

    def check_ketama(self, kind, behavior, algorithm, weights):
        servers = [(f"cache{i}.example", 11211 + i % 2, weight) for i, weight in enumerate(weights)]
        client = memcached.memcached_create(None)  # it connects to no server
        self.addCleanup(memcached.memcached_free, client)
        self.assertEqual(memcached.memcached_behavior_set(client, behavior, 1), 0)
        for host, port, weight in servers:
            self.assertEqual(
                memcached.memcached_server_add_with_weight(client, host.encode(), port, weight), 0)
        self.install(kind, *(f"{host}:{port}" + f":{weight}" * (weight > 1)
                             for host, port, weight in servers))
        # The text from which a point is derived hashes to exactly that point.
        keys = KEYS + [f"{host}-{i}".encode() for host, _, _ in servers for i in range(10)]
        names = [f"{host}-{port}" for host, port, _ in servers]
        hash_of = memcached.memcached_generate_hash_value
        server_of = memcached.memcached_generate_hash
        expected = [names[server_of(client, key, len(key))] for key in keys]
        self.assertEqual(set(expected), set(names))
        self.expect_equal(keys, self.owners((hash_of(key, len(key), algorithm) << 32
                                             for key in keys), 1), expected)

    def test_ketama(self):
        self.check_ketama("ketama", BEHAVIOR_KETAMA, HASH_DEFAULT, [1] * 30)

    def test_ketama_with_weights(self):
        self.check_ketama("ketama-weighted", BEHAVIOR_KETAMA_WEIGHTED, HASH_MD5,
                          [1 + i * i % 7 for i in range(75)])

    def start_redis(self, port):
        process = Process(f"redis{port}", self.path(f"redis{port}.log"))
        process.launch(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "",
                        "--cluster-port", str(port + 100), "--cluster-enabled", "yes", "--dir",
                        self.work, "--dbfilename", f"{port}.rdb", "--cluster-config-file",
                        f"{port}.conf", "--repl-diskless-sync-delay", "0",
                        "--repl-ping-replica-period", "1", "--cluster-node-timeout", "3000"])
        self.addCleanup(process.close)
        self.until("Redis", lambda: "Ready to accept" in process.log())
        return lambda *words: json.loads(subprocess.check_output(
            ["redis-cli", "-h", "127.0.0.1", "-p", str(port), "-e", "--json", "CLUSTER",
             *map(str, words)]))

    def start_redis_cluster(self):
        """Three primaries with two replicas each, with slots scattered as by a resharding."""
        nodes = [self.start_redis(REDIS_PORT + i) for i in range(9)]
        for i, node in enumerate(nodes):
            node("SET-CONFIG-EPOCH", i + 1)
            if i < 3:
                node("ADDSLOTS", *(slot for slot in range(16384) if slot * slot // 70001 % 3 == i))
        for i, node in enumerate(nodes):
            for other in range(i):
                node("MEET", "127.0.0.1", REDIS_PORT + other, REDIS_PORT + other + 100)
        for i, node in enumerate(nodes[3:]):
            primary = nodes[i % 3]("MYID")
            self.until("the primary", lambda: any(row[2][2] == primary for row in node("SLOTS")))
            node("REPLICATE", primary)
        self.until("all slots and replicas", lambda: sum(
            row[1] - row[0] + 1 for row in nodes[0]("SLOTS") if len(row) == 5) == 16384)
        return nodes[0]

    def test_redis_cluster(self):
        cluster = self.start_redis_cluster()
        self.install("redis", f"127.0.0.1:{REDIS_PORT}")
        by_slot = {}
        for first, last, *owners in cluster("SLOTS"):
            primary, *replicas = (f"{owner[0]}-{owner[1]}" for owner in owners)
            by_slot.update(dict.fromkeys(range(first, last + 1),
                                         "\t".join([primary, *sorted(replicas)])))
        slots = [binascii.crc_hqx(key, 0) % 16384 for key in KEYS]
        self.assertEqual([cluster("KEYSLOT", key.decode()) for key in KEYS[:20]], slots[:20])
        self.assertEqual(len(set(slots)), 16384)
        # The bits below the slot have no effect, and asking for more owners yields no more.
        hashes = (slot << 50 | number % 2 * (2**50 - 1) for number, slot in enumerate(slots))
        self.expect_equal(KEYS, self.owners(hashes, 8), [by_slot[slot] for slot in slots])


if __name__ == "__main__":
    unittest.main()
