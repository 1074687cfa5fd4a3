"""Gives the members of a rocks cluster many keys, far faster than clients could write them.

bench_rocks builds one database from sorted tables. RocksDB never modifies a table, so each member
gets hard links to them, and the original can be used again."""
import dataclasses
import os
import shutil
import signal
import subprocess
from pathlib import Path

from tests.harness import ROOT
from replication.tests.harness.kv import KvCluster

PROGRAM = ROOT / "build/release/bench/bench_rocks"


@dataclasses.dataclass
class Original:
    parent: Path  # on the same file system as the copies
    uses_slots: bool  # the members have a Redis Cluster port
    keys: int
    value_bytes: int
    program: Path = PROGRAM

    def __post_init__(self) -> None:
        self.hash = "slots" if self.uses_slots else "ring"
        self.directory = self.parent / f"records-{self.hash}-{self.keys}x{self.value_bytes}"

    def command(self, verb: str, *directories: object) -> list[str]:
        assert self.program.is_file(), f"{self.program} is missing; build the target bench_rocks"
        return [str(word) for word in (self.program, verb, directories[0], self.hash, self.keys,
                                       self.value_bytes, *directories[1:])]

    def build(self) -> None:
        if not self.directory.is_dir():
            unfinished = Path(f"{self.directory}.new")
            shutil.rmtree(unfinished, ignore_errors=True)
            self.parent.mkdir(parents=True, exist_ok=True)
            subprocess.run(self.command("load", unfinished), check=True)
            unfinished.rename(self.directory)

    def copy_to(self, target: str) -> None:
        self.build()
        shutil.copytree(self.directory, target, ignore=shutil.ignore_patterns("*.sst"))
        for table in self.directory.glob("*.sst"):
            os.link(table, f"{target}/{table.name}")

    def give_to(self, cluster: KvCluster) -> None:
        """Restarts a new cluster, whose members have one shard and own every key, with the keys."""
        self.build()
        for member in cluster.members:
            member.signal(signal.SIGINT)
        for member in cluster.members:
            member.await_exit()
            shard = f"{member.directory}/shard-0"
            os.rename(shard, shard + ".empty")
            self.copy_to(shard)
            subprocess.run(self.command("adopt", shard, shard + ".empty"), check=True)
            shutil.rmtree(shard + ".empty")
        cluster.restart(cluster.members)
        cluster.settle()
        cluster.await_down(0)


def preload(cluster: KvCluster, keys: int, value_bytes: int, directory: Path) -> None:
    """Keeps the original in `directory`, and expects bench_rocks in the build of the members."""
    program = Path(cluster.program).resolve().parents[1] / "bench" / PROGRAM.name
    Original(directory, "KV_CLUSTER_PORT" in cluster.variables, keys, value_bytes,
             program if program.is_file() else PROGRAM).give_to(cluster)
