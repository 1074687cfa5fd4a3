#!/usr/bin/env python3
"""gossip_storage.py PROGRAM: in gossip mode, a disk stays complete across a restart,
one that was evicted is refused until the operator overrides that, and an empty one has no vote.
Data files that are restored without the rest of data_dir are refused, as are another store's.
The real ones are accepted after a start without them."""
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

GOSSIP = {"TOPOLOGY_STORE": None, "TOPOLOGY_INIT_MEMBERS": 0, "SUSPICION_TOLERANCE_MS": 2000}
DATA_FILES = "kv.lmdb", "kv.log"


def await_condition(member, name):
    until(lambda: name not in member.henge("status", "--json").stdout and f"no {name}")


def old_disks(program, directory):
    with KvCluster(program, directory, controlled=True, **GOSSIP) as cluster:
        survivor, restarted, down = cluster.members
        values = {f"key{number}": str(number) for number in range(100)}
        survivor.ask.write(values)

        for member in cluster.members:  # a crash just after the first fill leaves it incomplete
            member.stop(signal.SIGINT)
            member.start()
            cluster.settle()

        down.kill()
        restarted.kill()
        restarted.start()
        for key, value in values.items():
            until(lambda: (reply := restarted.ask("get", key)) != value and f"{key}: {reply}")

        until(lambda: survivor.henge("evict", down.name).stderr)
        cluster.add("new", down.zone).start()
        cluster.settle()
        down.expect_refusal("this data is refused")
        down.expect_refusal("this data is refused")  # the refusal is saved
        declaration = Path(down.directory) / "restored"
        declaration.touch()
        down.start()
        cluster.settle()
        assert not declaration.exists(), "it would apply to the next start too"
        down.ask.check(values)


def empty_disk(program, directory):
    """It cannot make up a quorum with the only complete copy."""
    with KvCluster(program, directory, controlled=True, variables={"KV_TIMEOUT_MS": "2000"},
                   **GOSSIP) as cluster:
        complete, empty, down = cluster.members
        down.kill()
        empty.wipe()
        empty.start()
        await_condition(complete, "data_incomplete")
        assert complete.ask("set", "key", 1).startswith(("-NOREPLICAS", "-INDOUBT"))
        down.start()
        until(lambda: complete.ask("set", "key", 2) != "OK" and "the write fails")


def no_keys(program, directory):
    """Members without keys have not lost their disks, so their restart needs no operator."""
    with KvCluster(program, directory, **GOSSIP) as cluster:
        for member in cluster.members:
            member.stop(signal.SIGINT)
        cluster.restart(cluster.members)
        until(lambda: cluster.members[0].ask("set", "key", 1) != "OK" and "the write fails")


def two_lost_disks(program, directory):
    """The members wait for the real disks until the operator gives those up."""
    with KvCluster(program, directory, controlled=True, **GOSSIP) as cluster:
        survivor, *emptied = cluster.members
        values = {f"key{number}": str(number) for number in range(100)}
        survivor.ask.write(values)
        for member in emptied:
            member.wipe()
        for member in emptied:
            member.spawn()
            member.read_address()
        await_condition(survivor, "disks_missing")
        assert survivor.ask("get", "key0").startswith("-")

        names = [member.name for member in emptied]
        unconfirmed = survivor.henge("give-up", *names)
        assert unconfirmed.returncode == 1 and "--yes" in unconfirmed.stderr, unconfirmed
        confirmed = survivor.henge("give-up", *names, "--yes")
        assert confirmed.returncode == 0, confirmed
        for member in emptied:
            member.connect()
        cluster.settle()
        emptied[0].ask.check(values)


def copy_files(source, target):
    os.makedirs(target, exist_ok=True)
    subprocess.run(["cp", *(f"{source}/{name}" for name in DATA_FILES), target], check=True)


def old_data_files(program, directory):
    with KvCluster(program, directory, **GOSSIP) as cluster:
        first, down, restored = cluster.members
        down.kill()  # so every acknowledged write is on the other two
        for value in "old", "new":
            until(lambda: first.ask("set", "key", value) != "OK" and "the write fails")
            restored.stop(signal.SIGINT)
            copy_files(restored.directory, f"{directory}/{value}")
            if value == "new":
                copy_files(f"{directory}/old", restored.directory)
                restored.expect_refusal("gone back in time")
                copy_files(f"{directory}/new", restored.directory)
            restored.start()
        until(lambda: (reply := first.ask("get", "key")) != "new" and f"the key is {reply}")


def foreign_data_files(program, directory):
    """The other store has the same names, and its files have the higher version."""
    for name in "production", "staging":
        os.mkdir(f"{directory}/{name}")
    with KvCluster(program, f"{directory}/production", **GOSSIP) as production:
        member = production.members[0]
        member.ask.write({"key": "production"})
        member.stop(signal.SIGINT)
        copy_files(member.directory, f"{directory}/own")
        with KvCluster(program, f"{directory}/staging", **GOSSIP) as staging:
            namesake = staging.members[0]
            namesake.ask.write({"key": "staging"})
            namesake.stop(signal.SIGINT)
            copy_files(namesake.directory, member.directory)
        member.expect_refusal("not the one that it last ran with")
        copy_files(f"{directory}/own", member.directory)
        member.start()
        member.ask.check({"key": "production"})


def misplaced_data_files(program, directory):
    """Only the two members that start without their files have the last write."""
    with KvCluster(program, directory, controlled=True, **GOSSIP) as cluster:
        behind, *emptied = cluster.members
        behind.ask.write({"key": "old"})
        behind.stop(signal.SIGINT)
        until(lambda: emptied[0].ask("set", "key", "new") != "OK" and "the write fails")
        for member in emptied:
            member.stop(signal.SIGINT)
            copy_files(member.directory, f"{directory}/{member.name}-files")
            for name in DATA_FILES:
                os.remove(f"{member.directory}/{name}")
        for member in cluster.members:
            member.spawn()
        behind.read_address()
        await_condition(behind, "disks_missing")
        for member in emptied:
            member.kill()
            copy_files(f"{directory}/{member.name}-files", member.directory)
        cluster.restart(emptied)
        behind.connect()
        behind.ask.check({"key": "new"})


for scenario in (old_disks, empty_disk, no_keys, two_lost_disks, old_data_files,
                 foreign_data_files, misplaced_data_files):
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        scenario(os.path.abspath(sys.argv[1]), scratch)
