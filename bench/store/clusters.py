"""Starts the three-process clusters that bench/store/run compares, all on loopback."""

import binascii
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from typing import Any, BinaryIO

ROOT = pathlib.Path(__file__).resolve().parents[2]
SLOTS = 16384
MASTER_SLOTS = SLOTS // 3 + 1
START_S = 60
SETTLE_S = 30


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
                 for _ in range(count)]
    return ports


def kill(pid: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


def read_reply(stream: BinaryIO) -> Any:
    line = stream.readline().rstrip()
    if line[:1] == b"*":
        return [read_reply(stream) for _ in range(int(line[1:]))]
    if line[:1] == b"$":
        return stream.read(int(line[1:]) + 2)[:-2].decode()
    return int(line[1:]) if line[:1] == b":" else line.decode()


def ask(port: int, command: str) -> Any:
    """Sends one command in the Redis protocol."""
    with socket.create_connection(("127.0.0.1", port), START_S) as connection:
        connection.sendall(f"{command}\r\n".encode())
        return read_reply(connection.makefile("rb"))


class Cluster:
    """Three servers, which are killed when `stack` is closed."""

    def __init__(self, name: str, parent: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.name, self.stack = name, stack
        self.directory = parent / "".join(filter(str.isalnum, name))
        self.directory.mkdir()
        self.log = self.directory / "log"
        self.protocol = "resp"
        self.pids: list[int] = []
        self.ports: list[int] = []  # those to which clients connect
        # For each of this many keys, the index in `ports` of its primary.
        self.find_routes: Callable[[int], bytes] = bytes

    def start(self, command: list[Any], **environment: str) -> int:
        inherited = {name: value for name, value in os.environ.items()
                     if not name.startswith(("HENGE_", "KV_", "ETCD_"))}
        with open(self.log, "ab") as log:
            process = subprocess.Popen([str(word) for word in command], stdout=log, stderr=log,
                                       env={**inherited, **environment}, start_new_session=True)
        self.stack.callback(process.wait)
        self.stack.callback(os.killpg, process.pid, signal.SIGKILL)
        return process.pid

    def wait_until(self, condition: Callable[[], Any]) -> Any:
        deadline = time.monotonic() + START_S
        while time.monotonic() < deadline:
            with contextlib.suppress(ConnectionError):
                if result := condition():
                    return result
            time.sleep(0.05)
        raise RuntimeError(f"{self.name} failed to start:\n{self.log.read_text()[-2000:]}")

    def cpu_seconds(self) -> float:
        """Includes the children that have exited, such as Valkey's log rewrites."""
        stats = [pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
                 for pid in self.pids]
        return sum(int(field) for stat in stats for field in stat[11:15]) / os.sysconf("SC_CLK_TCK")

    def is_busy(self) -> bool:
        before = self.cpu_seconds()
        time.sleep(0.2)
        states = subprocess.run(["ps", "-Lo", "state=", "-p", ",".join(map(str, self.pids))],
                                capture_output=True, text=True).stdout
        rewrites = self.protocol == "waitaof" and any(
            "aof_rewrite_in_progress:1" in ask(port, "INFO persistence") for port in self.ports)
        return self.cpu_seconds() - before > 0.025 or "D" in states or rewrites

    def settle(self) -> None:
        deadline = time.monotonic() + SETTLE_S
        while self.is_busy() and time.monotonic() < deadline:
            pass

    def memory_mb(self) -> float:
        """The peak resident memory of the largest process."""
        return max(int(line.split()[1]) for pid in self.pids
                   for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
                   if line.startswith("VmHWM:")) * 1024 / 1e6

    def disk_mb(self) -> float:
        """The average per process."""
        output = subprocess.run(["du", "-sB1", self.directory], capture_output=True).stdout
        return int(output.split()[0]) / len(self.pids) / 1e6


def ask_primaries(port: int, keys: int) -> bytes:
    routes = bytearray()
    with socket.create_connection(("127.0.0.1", port), START_S) as connection:
        stream = connection.makefile("rb")
        for first in range(0, keys, 10000):
            numbers = range(first, min(first + 10000, keys))
            connection.sendall(b"".join(b"PRIMARY key:%012d\r\n" % number for number in numbers))
            size = len(b"$4\r\nkv-1\r\n")  # examples/kv/run names its processes kv-1 to kv-3
            routes += stream.read(size * len(numbers))[size - 3::size]
    return bytes(routes.translate(bytes.maketrans(b"123", bytes(range(3)))))


def start_henge(cluster: Cluster, program: pathlib.Path, *flags: str) -> None:
    def announced() -> list[list[str]]:
        lines = [line.split() for line in cluster.log.read_text().split("\n")[:-1]
                 if line.startswith("pid ")]
        return lines if len(lines) == 3 else []

    script = cluster.start([ROOT / "examples/kv/run", "--partitions", *flags, 0, 0, 0],
                           KV_PROGRAM=str(program.resolve()), KV_DIRECTORY=str(cluster.directory))
    for _, pid, _, _, _, port in cluster.wait_until(announced):
        cluster.pids.append(int(pid))
        cluster.ports.append(int(port))
    # The script removes its temporary files once its processes have exited.
    cluster.stack.callback(os.waitid, os.P_PID, script, os.WEXITED | os.WNOWAIT)
    for member in cluster.pids:
        cluster.stack.callback(kill, member)
    cluster.find_routes = lambda keys: ask_primaries(cluster.ports[0], keys)


def start_valkeys(cluster: Cluster, program: str, ports: list[int],
                  settings: list[list[Any]]) -> None:
    for port, own in zip(ports, settings):
        (cluster.directory / str(port)).mkdir()
        cluster.pids.append(cluster.start([
            program, "--bind", "127.0.0.1", "--port", port, "--save", "",
            "--dir", cluster.directory / str(port), *own]))
        cluster.wait_until(lambda: ask(port, "PING") == "+PONG")


def start_valkey_cluster(cluster: Cluster, program: str) -> None:
    ports = free_ports(6)
    cluster.ports, buses = ports[:3], ports[3:]
    start_valkeys(cluster, program, cluster.ports,
                  [["--cluster-enabled", "yes", "--cluster-port", bus] for bus in buses])
    cluster.find_routes = lambda keys: bytes(
        binascii.crc_hqx(b"key:%012d" % number, 0) % SLOTS // MASTER_SLOTS
        for number in range(keys))
    for first, port in zip(range(0, SLOTS, MASTER_SLOTS), cluster.ports):
        ask(port, f"CLUSTER ADDSLOTSRANGE {first} {min(first + MASTER_SLOTS, SLOTS) - 1}")
        ask(port, f"CLUSTER MEET 127.0.0.1 {ports[0]} {buses[0]}")
    cluster.wait_until(lambda: all("cluster_state:ok" in ask(port, "CLUSTER INFO")
                                   for port in cluster.ports))


def start_valkey_replicas(cluster: Cluster, program: str) -> None:
    ports = free_ports(3)
    durable = ["--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", 0]
    replica = [*durable, "--replicaof", "127.0.0.1", ports[0]]
    cluster.protocol, cluster.ports = "waitaof", ports[:1]
    start_valkeys(cluster, program, ports, [durable, replica, replica])
    cluster.wait_until(lambda: ask(ports[0], "INFO replication").count("state=online") == 2)


def is_etcd_leader(port: int) -> bool:
    with socket.create_connection(("127.0.0.1", port), START_S) as connection:
        connection.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        return "etcd_server_is_leader 1\n" in connection.makefile()


def start_etcd(cluster: Cluster, program: str) -> None:
    ports = free_ports(6)
    urls = [f"http://127.0.0.1:{port}" for port in ports]
    for i in range(3):
        cluster.pids.append(cluster.start([
            program, "--name", f"etcd{i}", "--data-dir", cluster.directory / str(i),
            "--listen-client-urls", urls[i], "--advertise-client-urls", urls[i],
            "--listen-peer-urls", urls[3 + i], "--initial-advertise-peer-urls", urls[3 + i],
            "--quota-backend-bytes", 8 << 30,
            "--initial-cluster", ",".join(f"etcd{j}={urls[3 + j]}" for j in range(3))]))
    cluster.protocol = "grpc"
    cluster.ports = cluster.wait_until(lambda: list(filter(is_etcd_leader, ports[:3])))
