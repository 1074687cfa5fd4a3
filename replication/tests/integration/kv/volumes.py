#!/usr/bin/env python3
"""volumes.py PROGRAM: after a power failure, a managed kv cluster starts without its volumes, and
before etcd. It must not take itself for a new cluster in gossip mode."""
import os
import select
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.etcd import EtcdCluster  # noqa: E402
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

VALUES = {f"key{number}": str(number) for number in range(100)}
FORMATION_S = 8  # longer than a cluster takes to form in gossip mode


def missing_volumes(program, directory):
    with EtcdCluster(directory, size=1) as etcd, \
            KvCluster(program, directory, TOPOLOGY_STORE=etcd.url("kv")) as cluster:
        first = cluster.members[0]
        first.ask.write(VALUES)
        etcd.kill()
        cluster.settings["TOPOLOGY_INIT_MEMBERS"] = 0
        for member in cluster.members:
            member.kill()
        volumes = [member.move_aside("unmounted") for member in cluster.members]
        for member in cluster.members:
            member.spawn(HENGE_CONTROL=cluster.daemon.control if member is first else "")
            member.read_address()
        outputs = [member.process.stdout for member in cluster.members]
        assert not select.select(outputs, [], [], FORMATION_S)[0], "a member has announced its port"
        until(lambda: "not_initialized" not in cluster.henge("check").stdout and "not reported")

        etcd.start()
        for member in cluster.members:
            member.connect()
            assert member.info()["epoch"] > 0, f"{member.name} serves in gossip mode"
        for member, volume in zip(cluster.members, volumes):
            member.kill()
            member.restore(volume)
            member.start()
        until(lambda: first.info()["settled"] != 1 and "not settled")
        first.ask.check(VALUES)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        missing_volumes(os.path.abspath(sys.argv[1]), scratch)
