"""Starts the systems that the benchmarks compare, by default on loopback, and observes them."""

# All run on loopback, without encryption, and with default settings except as noted. Each has three
# processes, unless its setup says otherwise.
#
# - kv, rocks: Partitions and the `local` preset, on the Redis Cluster ports.
# - kv with leases: The same, with read leases of 100 ms.
# - kv in `forwarded`: A ring. The connections are spread over the members, so two thirds of the
#   writes are forwarded to their primary.
# - kv in `gossip`: No topology. Like Redis, it needs no disk if the directory is on a tmpfs.
#   All clients connect to one member.
# - Redis in `gossip`: One process, a cluster of three masters, and the same with a replica each.
# - Valkey, for reads: A cluster of three masters, without persistence.
# - Valkey, for writes: A primary and two replicas, with `appendfsync always`. `WAITAOF 1 1 0`
#   follows the writes.
# - Kvrocks, for reads: One process.
# - Kvrocks, for writes: A primary and two replicas, with `rocksdb.write_options.sync` and
#   `replication-group-sync`. `WAIT 1 0` follows the writes.
# - libraft: The store of replication/bench/peers/raft, whose leader gets the writes.
# - etcd: Puts over gRPC to the leader, with a larger quota and request size.

import binascii
import contextlib
import dataclasses
import resource
import struct
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Optional

from replication.tests.harness.etcd import EtcdCluster
from replication.tests.harness.kv import KvCluster, KvProcess, Member
from tests.harness.ports import free_port
from tests.harness.process import LOOPBACK, Process
from replication.tests.harness.redis_servers import MASTER_SLOTS, SLOTS, RedisServers
from tests.harness.waiting import wait_for

SETTLE_S = 30
LMDB_TRANSACTION_OFFSET = 144  # in each of the two meta pages, on a 64-bit machine


@dataclasses.dataclass
class Servers:
    directory: str
    processes: Sequence[Process]
    ports: list[int]  # those to which clients connect
    protocol: str = "resp"  # of the load generator
    # For each of this many keys, the index in `ports` of its primary. Without routes, the
    # connections are spread over the ports, and any key goes to any of them.
    find_routes: Callable[[int], bytes] = lambda keys: b""
    count_checkpoints: Optional[Callable[[], int]] = None  # the storage commits of one server
    has_background_work: Callable[[], bool] = lambda: False  # in a child process

    def cpu_seconds(self) -> float:
        return sum(process.cpu_seconds() for process in self.processes)

    def is_busy(self) -> bool:
        before = self.cpu_seconds()
        time.sleep(0.2)
        pids = ",".join(str(process.child.pid) for process in self.processes)
        states = subprocess.run(["ps", "-Lo", "state=", "-p", pids], capture_output=True,
                                text=True).stdout
        return self.cpu_seconds() - before > 0.025 or "D" in states or self.has_background_work()

    def settle(self) -> None:
        deadline = time.monotonic() + SETTLE_S
        while self.is_busy() and time.monotonic() < deadline:
            pass

    def memory_mb(self) -> float:
        """The peak resident memory of the largest process."""
        return max(int(line.split()[1]) for process in self.processes
                   for line in Path(f"/proc/{process.child.pid}/status").read_text().splitlines()
                   if line.startswith("VmHWM:")) * 1024 / 1e6

    def disk_mb(self) -> float:
        """The average per process."""
        output = subprocess.run(["du", "-sB1", self.directory], capture_output=True).stdout
        return int(output.split()[0]) / len(self.processes) / 1e6


def key_name(number: int) -> str:
    return f"key:{number:012}"


def slots_of_keys(keys: int) -> Iterator[int]:
    return (binascii.crc_hqx(b"key:%012d" % number, 0) % SLOTS for number in range(keys))


def ask_primaries(members: Sequence[KvProcess], keys: int, first_key: int = 0) -> bytes:
    """Returns the index of each key's primary. Parsing each reply would take minutes for millions
    of keys, so this relies on names that differ only in their last character."""
    name, end = members[0].name, first_key + keys
    routes, size = bytearray(), len(f"${len(name)}\r\n{name}\r\n")
    with members[0].client() as client:
        for first in range(first_key, end, 10000):
            numbers = range(first, min(first + 10000, end))
            client.send(f"PRIMARY {key_name(number)}" for number in numbers)
            routes += client.input.read(size * len(numbers))[size - 3::size]
    endings = "".join(member.name[-1] for member in members).encode()
    return bytes(routes.translate(bytes.maketrans(endings, bytes(range(len(members))))))


def count_lmdb_commits(member: Member) -> int:
    with open(f"{member.directory}/kv.lmdb", "rb") as file:
        pages = [file.read(resource.getpagesize()) for _ in range(2)]
    return max(int(struct.unpack_from("Q", page, LMDB_TRANSACTION_OFFSET)[0]) for page in pages)


def primaries_by_slot(members: Sequence[Member], keys: int) -> bytes:
    """Like ask_primaries, but faster, for members with a Redis Cluster port."""
    ports, owners = [member.cluster_port for member in members], bytearray(SLOTS)
    for first, last, node in members[0].direct("cluster", "slots"):
        owners[first:last + 1] = bytes([ports.index(node[1])]) * (last + 1 - first)
    return bytes(owners[slot] for slot in slots_of_keys(keys))


def routed_cluster(directory: str, program: str, lease_ms: Optional[int] = None) -> KvCluster:
    return KvCluster(program, directory, logged=True, variables={"KV_CLUSTER_PORT": "0"},
                     PRESET="local", TOPOLOGY_PLACEMENT="partitions", TOPOLOGY_STALL_MS=None,
                     TOPOLOGY_LEASE_MS=lease_ms)


@contextlib.contextmanager
def routed_kv(directory: str, program: str, lease_ms: Optional[int] = None) -> Iterator[Servers]:
    with routed_cluster(directory, program, lease_ms) as kv:
        yield Servers(directory, kv.members, [member.cluster_port for member in kv.members],
                      find_routes=lambda keys: ask_primaries(kv.members, keys))


@contextlib.contextmanager
def forwarding_kv(directory: str, program: str) -> Iterator[Servers]:
    with KvCluster(program, directory, logged=True, TOPOLOGY_STALL_MS=None) as kv:
        yield Servers(directory, kv.members, [member.port for member in kv.members],
                      count_checkpoints=lambda: count_lmdb_commits(kv.members[0]))


@contextlib.contextmanager
def gossip_kv(directory: str, program: str) -> Iterator[Servers]:
    with KvCluster(program, directory, logged=True, PRESET="local",
                   TOPOLOGY_STORE=None, TOPOLOGY_INIT_MEMBERS=None, TOPOLOGY_STALL_MS=None) as kv:
        yield Servers(directory, kv.members, [kv.members[0].port])


@contextlib.contextmanager
def single_redis(directory: str, program: str) -> Iterator[Servers]:
    with RedisServers(directory, program) as redis:
        server = redis.start()
        yield Servers(directory, [server], [server.port])


def masters_of_keys(keys: int) -> bytes:
    return bytes(slot // MASTER_SLOTS for slot in slots_of_keys(keys))


@contextlib.contextmanager
def redis_cluster(directory: str, program: str, replicas: int = 0) -> Iterator[Servers]:
    with RedisServers(directory, program) as redis:
        masters = redis.start_cluster(replicas)
        yield Servers(directory, redis.servers, [master.port for master in masters],
                      find_routes=masters_of_keys)


@contextlib.contextmanager
def durable_valkey(directory: str, program: str, bridged: bool = False) -> Iterator[Servers]:
    durable = ["--appendonly", "yes", "--appendfsync", "always"]
    durable += ["--protected-mode", "no"] if bridged else []  # the bridge is a private network
    hosts = [f"10.0.0.{number}" if bridged else LOOPBACK for number in (1, 2, 3)]
    with RedisServers(directory, program) as valkey:
        primary = valkey.start(*durable, host=hosts[0])
        for host in hosts[1:]:
            valkey.start(*durable, "--replicaof", primary.host, primary.port, host=host)
        wait_for(lambda: primary.ask("INFO replication").count("state=online") == 2, "the replicas")
        yield Servers(directory, valkey.servers, [primary.port], "waitaof",
                      has_background_work=lambda: "aof_rewrite_in_progress:1" in primary.ask(
                          "INFO persistence"))


@contextlib.contextmanager
def single_kvrocks(directory: str, program: str) -> Iterator[Servers]:
    with RedisServers(directory, program) as kvrocks:
        server = kvrocks.start_plain()
        yield Servers(directory, [server], [server.port])


@contextlib.contextmanager
def durable_kvrocks(directory: str, program: str) -> Iterator[Servers]:
    durable = ["--rocksdb.write_options.sync", "yes", "--replication-group-sync", "yes"]
    with RedisServers(directory, program) as kvrocks:
        primary = kvrocks.start_plain(*durable)
        for _ in range(2):
            kvrocks.start_plain(*durable, "--slaveof", f"{primary.host} {primary.port}")
        wait_for(lambda: "connected_slaves:2" in primary.ask("INFO replication"), "the replicas")
        yield Servers(directory, kvrocks.servers, [primary.port], "wait")


@contextlib.contextmanager
def libraft(directory: str, program: str, keys: int, value_bytes: int) -> Iterator[Servers]:
    peer_ports = [free_port() for _ in range(3)]
    members: dict[int, Process] = {}
    with contextlib.ExitStack() as stack:
        for number in (1, 2, 3):
            port, data = free_port(), Path(directory, f"raft-{number}")
            data.mkdir()
            members[port] = Process(data.name, f"{data}.log")
            stack.callback(members[port].close)
            members[port].launch([program, data, keys, value_bytes, port, number, *peer_ports])
        leaders = wait_for(lambda: [port for port, member in members.items()
                                    if "is the leader" in member.log()], "a leader")
        yield Servers(directory, list(members.values()), leaders[:1])


@contextlib.contextmanager
def etcd(directory: str, program: str, bridged: bool = False) -> Iterator[Servers]:
    limits = [f"--quota-backend-bytes={8 << 30}", f"--max-request-bytes={17 << 20}"]
    with contextlib.closing(EtcdCluster(directory, program=program, options=limits,
                                        bridged=bridged)) as cluster:
        cluster.spawn()
        leader = cluster.leader()

        def count_commits() -> int:
            name = "etcd_disk_backend_commit_duration_seconds_count"
            return int(wait_for(lambda: leader.metric(name), "etcd's metrics"))

        yield Servers(directory, cluster.members, [leader.port], "grpc",
                      count_checkpoints=count_commits)
