"""Clusters of kv or rocks whose directories are kept, so that their keys are loaded only once."""
import contextlib
import dataclasses
import json
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from replication.tests.harness.kv import KvCluster, Member
from tests.harness.waiting import until
import preload
import systems

PATIENCE_S = 3600  # background work may have to read every key


def await_idle(cluster: KvCluster) -> None:
    """Waits until all members are up, and have nothing left to recover or to compact."""
    servers = systems.Servers(cluster.directory, cluster.members, [])
    until(lambda: next((f"{info['name']} has {name}: {info[name]}"
                        for info in map(Member.info, cluster.members)
                        for name in ("down", "catching_up", "keys_unsettled", "rescans_pending")
                        if info.get(name)), None), PATIENCE_S)
    cluster.settle()
    servers.settle()


@dataclasses.dataclass
class Dataset:
    parent: Path
    name: str  # of the build, because each one has its own format and state in the files
    keys: int
    value_bytes: int
    generator: Path

    def __post_init__(self) -> None:
        self.parent = self.parent.resolve()
        self.directory = self.parent / f"{self.name}-{self.keys}x{self.value_bytes}"
        self.routes_file = self.directory / "routes"
        self.addresses_file = self.directory / "addresses.json"  # marks the load as complete

    def load(self, cluster: KvCluster) -> None:
        print(f"Loading {self.directory}", file=sys.stderr)
        routes = systems.primaries_by_slot(cluster.members, self.keys)
        self.routes_file.write_bytes(routes)
        if Path(cluster.members[0].directory, "shard-0").is_dir():  # rocks
            preload.preload(cluster, self.keys, self.value_bytes, self.parent / self.name)
        else:
            subprocess.run([str(word) for word in (
                self.generator, "resp", "fill", 2000, 2, self.keys, self.value_bytes, 1, 1,
                *(member.cluster_port for member in cluster.members))],
                input=routes, stdout=subprocess.DEVNULL, check=True)
        self.addresses_file.write_text(json.dumps([each.address for each in cluster.members]))

    @contextlib.contextmanager
    def open(self, program: str) -> Iterator[KvCluster]:
        """The members remember each other's addresses, so they keep them."""
        is_loaded = self.addresses_file.is_file()
        if not is_loaded:
            shutil.rmtree(self.directory, ignore_errors=True)
            self.directory.mkdir(parents=True)
        cluster = systems.routed_cluster(str(self.directory), program)
        for member, address in zip(
                cluster.members, json.loads(self.addresses_file.read_text()) if is_loaded else []):
            member.address = address
        with cluster:
            if not is_loaded:
                self.load(cluster)
            await_idle(cluster)
            yield cluster
            for member in cluster.members:  # so that the next start needs no rescan
                member.signal(signal.SIGINT)
            for member in cluster.members:
                member.await_exit()

    @contextlib.contextmanager
    def serve(self, program: str) -> Iterator[systems.Servers]:
        with self.open(program) as cluster:
            yield systems.Servers(str(self.directory), cluster.members,
                                  [member.cluster_port for member in cluster.members],
                                  find_routes=lambda _: self.routes_file.read_bytes())
