"""Redis 7 or Valkey on loopback or on the bridge, for the benchmarks that compare them with kv."""
import os
from collections.abc import Sequence
from typing import Any

from tests.harness.ports import free_port
from tests.harness.process import LOOPBACK, Process
from tests.harness.resp import Client
from tests.harness.waiting import wait_for

SLOTS = 16384
MASTERS = 3
MASTER_SLOTS = SLOTS // MASTERS + 1


class RedisServer(Process):
    def __init__(self, directory: str, host: str, command: Sequence[object]) -> None:
        self.port = free_port()
        self.directory = f"{directory}/{self.port}"
        super().__init__(f"redis-{self.port}", self.directory + ".log", host)
        self.command = [*command, "--bind", host, "--port", self.port, "--dir", self.directory]
        os.mkdir(self.directory)

    def start(self) -> None:
        """Does not wait until it serves. HENGE_NAME identifies it to a preloaded fault injector."""
        self.launch(self.command, env=os.environ | {"HENGE_NAME": self.name})

    def ask(self, line: str) -> Any:
        with Client(self.port, self.host) as client:
            return client.inline(line)

    def is_up(self) -> bool:
        self.check()
        try:
            return bool(self.ask("PING") == "PONG")
        except OSError:
            return False


class RedisServers:
    """Servers without snapshots, which are killed at the end of a `with` block."""

    def __init__(self, directory: str, program: str = "redis-server") -> None:
        self.directory, self.program = directory, program
        self.servers: list[RedisServer] = []

    def __enter__(self) -> "RedisServers":
        return self

    def __exit__(self, *_: object) -> None:
        for server in self.servers:
            server.close()

    def start(self, *options: object, host: str = LOOPBACK) -> RedisServer:
        return self.start_plain("--save", "", "--repl-diskless-sync-delay", 0, *options, host=host)

    def start_plain(self, *options: object, host: str = LOOPBACK) -> RedisServer:
        """For a compatible program that lacks the options of Redis."""
        server = RedisServer(self.directory, host, [self.program, *options])
        self.servers.append(server)
        server.start()
        wait_for(server.is_up, server.name)
        return server

    def start_cluster(self, replicas: int, options: Sequence[object] = ()) -> list[RedisServer]:
        """Returns the masters, in the order of their slots. Each has `replicas` replicas."""
        buses = [free_port() for _ in range(MASTERS * (1 + replicas))]
        servers = [self.start("--cluster-enabled", "yes", "--cluster-port", bus, *options)
                   for bus in buses]
        masters = servers[:MASTERS]
        for first, master in zip(range(0, SLOTS, MASTER_SLOTS), masters):
            master.ask(f"CLUSTER ADDSLOTSRANGE {first} {min(first + MASTER_SLOTS, SLOTS) - 1}")
        for epoch, server in enumerate(servers, 1):  # equal epochs would take time to resolve
            server.ask(f"CLUSTER SET-CONFIG-EPOCH {epoch}")
        for server in servers[1:]:
            server.ask(f"CLUSTER MEET {LOOPBACK} {masters[0].port} {buses[0]}")
        for replica, master in zip(servers[MASTERS:], masters * replicas):
            command = f"CLUSTER REPLICATE {master.ask('CLUSTER MYID')}"
            wait_for(lambda: replica.ask(command) == "OK", "a replica to know its master")
            wait_for(lambda: replica.ask("ROLE")[3] == "connected", "a replica to connect")
        wait_for(lambda: all(server.ask("CLUSTER NODES").count("slave") == MASTERS * replicas
                             and "cluster_state:ok" in server.ask("CLUSTER INFO")
                             for server in servers), "the Redis Cluster")
        return masters
