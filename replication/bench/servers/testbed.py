"""One system under stress: its servers, each in a network namespace, their faults, and a monitor of
their memory. The caller has created the bridge, and the current directory takes the files."""
import argparse
import contextlib
import math
import os
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Optional

from replication.tests.harness.bridged import BridgedCluster, BridgedMember
from replication.tests.harness.etcd import EtcdCluster
from tests.harness.namespaces import heal, partition
from tests.harness.waiting import until
from loads import Load, Workload
import systems

ENGINES = ("kv", "rocks")
MIB = 1 << 20
# The documented limits of a member with one shard, in MiB. See the top of ./stress.
BUDGETS = {"buffer_bytes": 512, "replica_memory_bytes": 512}
ENGINE_MIB = {"kv": 512, "rocks": 256 + 3 * 64}
QUEUE_MIB = 16  # for each other member
SLOW_SYNC_MS = 400
FILL_BYTES = 8 * MIB  # in flight


class Peaks:
    """The highest values that any one server has shown."""

    def __init__(self) -> None:
        self.anonymous_mib = self.budget_share = 0.0
        self.down = 0


class Testbed:
    """`processes` are the servers. For a peer, the first is the one that takes the writes."""

    def __init__(self, system: str, servers: systems.Servers, options: argparse.Namespace,
                 cluster: Optional[BridgedCluster] = None) -> None:
        self.system, self.servers, self.options, self.cluster = system, servers, options, cluster
        self.processes: list[Any] = list(servers.processes)
        if system == "etcd":
            self.processes.sort(key=lambda member: not member.is_leader())
        self.peaks = Peaks()
        self.repeat(self.sample_memory, 0.05)
        for member in cluster.members if cluster else []:
            self.watch(member)

    # --- Monitoring ---

    @staticmethod
    def repeat(action: Callable[[], None], interval_s: float) -> None:
        def run() -> None:
            while True:
                action()
                time.sleep(interval_s)
        threading.Thread(target=run, daemon=True).start()

    def sample_memory(self) -> None:
        """Leaves out mapped files, such as LMDB's, because they are page cache."""
        for child in [each.process for each in self.processes]:
            with contextlib.suppress(AttributeError, OSError, IndexError):  # it has been killed
                status = Path(f"/proc/{child.pid}/status").read_text()
                mib = int(status.split("RssAnon:")[1].split()[0]) / 1024
                self.peaks.anonymous_mib = max(self.peaks.anonymous_mib, mib)

    def watch(self, member: BridgedMember) -> None:
        def sample() -> None:
            peaks, info = self.peaks, member.info()
            peaks.down = max(peaks.down, info.get("down", 0))
            peaks.budget_share = max(peaks.budget_share, *(
                info.get(name, 0) / (mib * MIB) for name, mib in BUDGETS.items()))
        self.repeat(sample, 0.25)

    def memory_limit_mib(self) -> int:
        return (sum(BUDGETS.values()) + ENGINE_MIB[self.system]
                + QUEUE_MIB * (len(self.processes) - 1))

    # --- Loads ---

    def routes(self, keys: int, first_key: int = 0) -> bytes:
        return systems.ask_primaries(self.processes, keys, first_key) if self.cluster \
            else bytes(keys)

    def load(self, workload: Workload) -> Load:
        """Leaves out the last server if it has been killed."""
        receivers = self.processes[:1] if self.system == "valkey" else self.processes
        receivers = receivers if receivers[-1].process else receivers[:-1]
        return Load([self.options.load, *workload.arguments(self.servers.protocol),
                     *(f"{each.host}:{each.port}" for each in receivers)], workload.routes)

    def fill(self, keys: int, value_bytes: int, first_key: int = 0) -> bytes:
        """Writes each key once, and returns the routes."""
        routes = self.routes(keys, first_key)
        clients = max(1, min(1000, FILL_BYTES // value_bytes))
        with self.load(Workload("fill", routes, value_bytes, first_key, clients=clients,
                                timeouts_ms=[60000], retries=20)) as load:
            written = load.window(0, math.inf).counts["succeeded"]
        assert written == keys, f"only {written} of {keys} keys could be written"
        return routes

    def settle(self) -> None:
        """Waits until all members are up and have finished their background work."""
        for process in self.processes:
            process.check()
        if self.cluster:
            cluster: BridgedCluster = self.cluster
            until(lambda: cluster.problem() or any(
                info.get("down", 1) or info["catching_up"]
                for info in map(BridgedMember.info, cluster.members)) and "a member is down")
        self.servers.settle()

    def grow(self, count: int) -> None:
        assert self.cluster
        for _ in range(count):
            member = self.cluster.create()
            place(member)
            self.cluster.members.append(member)
            self.processes.append(member)
            member.start()
            self.watch(member)

    # --- Faults, each of which lasts for a `with` block ---

    @contextlib.contextmanager
    def paused(self, index: int = 0) -> Iterator[None]:
        self.processes[index].pause()
        yield
        self.processes[index].resume()

    @contextlib.contextmanager
    def killed(self) -> Iterator[None]:
        self.processes[0].kill()
        yield
        self.processes[0].start()

    @contextlib.contextmanager
    def partitioned(self) -> Iterator[None]:
        """Clients still reach the server."""
        partition([self.processes[0].name])
        yield
        heal()

    @contextlib.contextmanager
    def injected(self, fault: str, processes: Sequence[Any]) -> Iterator[None]:
        """One of the faults of tests/integration/hangs.c."""
        paths = [Path(f"/run/{each.name}.{fault}") for each in processes]
        for path in paths:
            Path("/run/fault").write_text(str(SLOW_SYNC_MS))
            os.rename("/run/fault", path)
        yield
        for path in paths:
            path.unlink()


def place(member: BridgedMember) -> None:
    member.variables = {"HENGE_ZONE": f"zone-{int(member.name[1:]) % 3}"}


@contextlib.contextmanager
def start(system: str, options: argparse.Namespace, members: int, variables: dict[str, str],
          injects: bool) -> Iterator[Testbed]:
    """The servers end with the PID namespace."""
    program = str(getattr(options, system))
    if injects:  # it adds system calls, so it is loaded only where it is needed
        os.environ["LD_PRELOAD"] = str(options.hangs)
        os.environ["HENGE_NAME"] = "client"
    if system not in ENGINES:
        peer = systems.etcd if system == "etcd" else systems.durable_valkey
        with peer(os.getcwd(), program, bridged=True) as servers:
            yield Testbed(system, servers, options)
        return
    # The topology store is in memory, as if it had a machine to itself.
    cluster = BridgedCluster([(program, {})], members, etcd=EtcdCluster("/run", 1, bridged=True))
    cluster.variables = {"HENGE_TOPOLOGY_PLACEMENT": "partitions"} | variables
    for member in cluster.members:
        place(member)
    cluster.etcd.spawn()
    cluster.etcd.leader()
    cluster.settle()
    yield Testbed(system, systems.Servers(os.getcwd(), cluster.members, []), options, cluster)
