#!/usr/bin/env python3
"""backup.py PROGRAM SCENARIO: follows docs/replication/backup.md on five kv members under load."""
import os
import shutil
import signal
import sys
import tempfile
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness.daemons import henge  # noqa: E402
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until  # noqa: E402


class Writer(threading.Thread):
    """Counts up in 50 keys, and remembers the last acknowledged value of each."""

    def __init__(self, member):
        super().__init__(daemon=True)
        self.client, self.acknowledged, self.count = member.client(), {}, 0
        self.stopping = threading.Event()
        self.start()

    def run(self):
        while not self.stopping.wait(0.004):
            self.count += 1
            key = f"hot{self.count % 50}"
            if self.client("set", key, self.count) == "OK":
                self.acknowledged[key] = self.count

    def await_progress(self):
        wanted = self.count + 60
        until(lambda: self.count < wanted and "the writer has stalled")

    def finish(self):
        self.stopping.set()
        self.join()


def expect(done, complaint=None):
    assert done.returncode == (1 if complaint else 0) and (complaint or "") in done.stderr, done


def snapshot(member, target):
    """Like a snapshot of the volume, a copy of a paused process is of a single moment."""
    member.pause()
    shutil.copytree(member.directory, f"{target}/{member.name}")
    member.resume()


def spawn(members, **environment):
    for member in members:
        member.spawn(**environment)
        member.read_address()


def await_output(cluster, text, *arguments):
    def problem():
        done = cluster.henge(*arguments)
        output = " ".join((done.stdout + done.stderr).split())
        return text not in output and f"no '{text}' in {done}"
    until(problem)


class Site:
    """The original cluster with its data, and its backup in `vault`."""

    def __init__(self, program, directory):
        self.program, self.directory, self.vault = program, directory, f"{directory}/vault"
        self.key, self.export = f"{self.vault}/cluster.key", f"{self.vault}/topology"
        os.mkdir(self.vault)
        expect(henge("keygen", self.key))
        self.values = {f"key{number}": f"v{number}" for number in range(1000)}

    def cluster(self, name):
        os.mkdir(f"{self.directory}/{name}")
        cluster = KvCluster(self.program, f"{self.directory}/{name}", size=5, INSECURE="no",
                            KEY_FILE=self.key)
        cluster.members[0].variables["HENGE_CONTROL"] = cluster.daemon.control
        return cluster

    def begin_backup(self, cluster):
        """Leaves writes on bare quorums: one member misses them, and has only just caught up."""
        first, *_, last = cluster.members
        first.ask.write(self.values)
        last.kill()
        changes = {f"key{number}": "changed" for number in range(0, 1000, 3)}
        sets = [("set", key, value) for key, value in changes.items()]
        until(lambda: set(first.ask.pipeline(sets)) != {"OK"} and "the crash is unnoticed")
        deleted = [f"key{number}" for number in range(1, 1000, 7)]
        assert set(first.ask.pipeline([("del", key) for key in deleted])) == {1}
        self.values |= changes | dict.fromkeys(deleted)
        last.start()
        cluster.settle()
        self.writer = Writer(first)
        self.writer.await_progress()
        cluster.change("hold")
        self.floors = dict(self.writer.acknowledged)
        cluster.change("export", self.export)

    def import_into(self, *arguments, restore_id="first"):
        return henge("topology", "import", "--restore-id", restore_id, "--key-file", self.key,
                     self.export, *arguments)

    def restore(self, cluster, names, restore_id="first"):
        """Members that are not named start empty."""
        for member in cluster.members:
            if member.name in names:
                member.restore(f"{self.vault}/{member.name}")
                expect(self.import_into(member.directory, restore_id=restore_id))
        spawn(cluster.members)

    def recover_and_check(self, cluster):
        await_output(cluster, "would move no data", "topology", "recover", "--dry-run")
        cluster.change("recover")
        for member in cluster.members:
            member.connect()
        cluster.settle()
        await_output(cluster, "start a repair on every member", "status")
        for member in cluster.members:
            assert not member.ask("repair").startswith("-")
        until(lambda: any(member.info()["repairs_pending"] for member in cluster.members)
              and "still repairing")
        cluster.change("release")
        for member in cluster.members:
            member.ask.check(self.values)
        client = cluster.members[0].ask
        for key, floor in self.floors.items():
            assert floor <= int(client("get", key)) <= self.writer.count, key
        # New versions must outrank all restored ones, and survive a restart.
        later = {key: "later" for key in [*self.values, *self.floors]}
        client.write(later)
        cluster.crash_and_restart()
        cluster.members[1].ask.check(later)


def failures(site):
    """Between the backups, members crash, restart and stop, and the store is recovered."""
    with site.cluster("old") as old:
        site.begin_backup(old)
        a, b, c, d, e = old.members
        epochs = []
        for member, victim in ((a, b), (b, c), (c, e)):
            epochs.append(member.info()["epoch"])
            snapshot(member, site.vault)
            victim.kill()
            old.await_down(1)
            site.writer.await_progress()
            victim.start()
            old.settle()
        old.change("recover")
        d.stop(signal.SIGINT)
        shutil.copytree(d.directory, f"{site.vault}/{d.name}")
        site.writer.await_progress()
        snapshot(e, site.vault)
        site.writer.finish()
        last_epoch = e.info()["epoch"]
        assert epochs[0] < epochs[1] < epochs[2] < last_epoch
        expect(site.import_into(a.directory), "in use")
        expect(site.import_into("--dry-run", *Path(site.vault).glob("kv-*")))
    old_record = Path(old.directory, "topology").read_bytes()

    new = site.cluster("new")
    store = Path(new.directory, "topology")
    store.write_bytes(old_record)
    try:
        site.restore(new, [member.name for member in old.members])
        until(lambda: "another cluster" not in new.henge("topology", "recover").stderr
              and "the old cluster's record is not rejected")
        assert store.read_bytes() == old_record
        store.unlink()
        site.recover_and_check(new)
        assert new.members[0].info()["epoch"] > last_epoch
        new.members[0].kill()
        expect(site.import_into(new.members[0].directory), "already run")
    finally:
        new.close()
    check_rehearsals(site, store)


def check_rehearsals(site, store):
    """Further restores of the export leave the first one's store alone, whatever their ID."""
    record = store.read_bytes()
    for restore_id, complaint in (("second", "another cluster (ID"), ("first", "same restore ID")):
        cluster = site.cluster(restore_id)
        cluster.settings["TOPOLOGY_STORE"] = f"file://{store}"
        try:
            site.restore(cluster, [member.name for member in cluster.members], restore_id)
            await_output(cluster, complaint, "topology", "recover")
        finally:
            cluster.close()
        assert store.read_bytes() == record


def check_undetectable_rollback(site):
    """Without the last backup, the others agree on the epoch, so they look like current disks."""
    cluster = site.cluster("unverified")
    try:
        for member in cluster.members[:-1]:
            member.restore(f"{site.vault}/{member.name}")
        spawn(cluster.members)
        await_output(cluster, "make sure that no member was started from a backup", "status")
        await_output(cluster, "it discards all later writes", "topology", "recover", "--dry-run")
    finally:
        cluster.close()


def mistakes(site):
    """The import is skipped for all members, then for one. The backups are not copied again."""
    with site.cluster("old") as old:
        site.begin_backup(old)
        site.writer.finish()
        *older, last = old.members
        for member in older:
            snapshot(member, site.vault)
        old.crash_and_restart()
        snapshot(last, site.vault)
    check_undetectable_rollback(site)
    new = site.cluster("new")
    try:
        for member in new.members:
            member.restore(f"{site.vault}/{member.name}")
        for _ in range(2):  # a restart must not hide the rollback
            spawn(new.members)
            await_output(new, "the backups on kv-0, kv-1, kv-2, kv-3,", "status")
            await_output(new, "henge topology import", "topology", "recover")
            assert not Path(new.directory, "topology").exists()
            for member in new.members:
                member.kill()
        *older, last = new.members
        expect(site.import_into(older[0].directory), "without an import")
        expect(site.import_into("--force", *(member.directory for member in older)))
        expect(site.import_into(older[0].directory, restore_id="typo"), "another restore ID")
        # Join only now: a member that receives another cluster's record while starting exits.
        spawn(new.members, HENGE_JOIN="")
        until(lambda: new.henge("join", *(member.address for member in new.members[1:])).returncode
              and "not joined")
        await_output(new, "stop kv-4, which holds the topology of another cluster", "status")
        last.kill()
        expect(site.import_into(last.directory))
        spawn([last])
        site.recover_and_check(new)
    finally:
        new.close()


def ring_changes(site):
    """A member is drained between the backups, and has no backup. Then another one joins."""
    with site.cluster("old") as old:
        a, b, c, d, e = old.members
        os.mkdir(early := f"{site.directory}/early")
        snapshot(e, early)
        site.begin_backup(old)
        snapshot(a, site.vault)
        snapshot(b, site.vault)
        old.change("drain", e.name)
        until(lambda: "removed" not in old.henge("topology", "history").stdout and "not drained")
        snapshot(c, site.vault)
        snapshot(d, site.vault)
        e.stop(signal.SIGINT)
        joiner = old.add("kv-5", c.zone)
        joiner.start()
        until(lambda: "joined" not in old.henge("topology", "history").stdout and "not joined")
        old.settle()
        site.writer.finish()
    check_rejections(site, old, f"{early}/{e.name}")
    new = site.cluster("new")
    try:
        site.restore(new, [member.name for member in (a, b, c, d)])
        site.recover_and_check(new)
    finally:
        new.close()


def check_rejections(site, old, early):
    def files(directory):
        return {path.name: path.read_bytes() for path in Path(directory).glob("kv-*")}

    good, late, joiner = f"{site.vault}/kv-0", old.members[2].directory, old.members[5].directory
    before = files(good)
    expect(site.import_into(good, late), "the ring changed")
    expect(site.import_into(good, early), "older than the export")
    expect(site.import_into(good, joiner), "has no member kv-5")
    expect(site.import_into(good, site.directory), "not a member's data_dir")
    expect(site.import_into(good, f"{site.directory}/none"), "cannot read")
    expect(henge("topology", "import", "-n", site.export, good), "another ring_salt")
    assert henge("topology", "import", "-k", site.key, site.export, good).returncode == 2
    record, damaged = Path(site.export).read_bytes(), Path(site.directory, "damaged")
    for content in (b"", record[:-1], record[:40] + bytes([record[40] ^ 1]) + record[41:]):
        damaged.write_bytes(content)
        expect(henge("topology", "import", "-n", damaged, good), "the export is damaged")
    assert files(good) == before
    Path(late, "kv-2.peers").touch()  # it is only written periodically
    before = files(late)
    for _ in range(2):
        expect(site.import_into("--force", late, early))
        assert files(late)["kv-2.topology.before-import"] == before["kv-2.topology"]
    assert "kv-2.peers" in before.keys() - files(late).keys()


def snapshots(site):
    """A tombstone is collected between the snapshots, because there is no hold."""
    os.mkdir(f"{site.directory}/old")
    with KvCluster(site.program, f"{site.directory}/old", controlled=True,
                   variables={"KV_TOMBSTONE_AGE_S": "1"}) as cluster:
        oldest, other, _ = cluster.members
        assert "has no hold" in other.henge("topology", "export", site.export).stderr
        assert other.henge("topology", "export", "--force", site.export).returncode == 0
        other.ask.write({"deleted": "v", "kept": "v"})
        snapshot(oldest, site.vault)
        assert other.ask("del", "deleted") == 1
        until(lambda: not any(member.info()["tombstones_collected"] for member in cluster.members)
              and "the tombstone remains")
        cluster.crash()
        oldest.restore(f"{site.vault}/{oldest.name}")
        cluster.restart(cluster.members[1:])
        oldest.expect_refusal("deleted")
        oldest.wipe()
        oldest.start()
        cluster.settle()
        oldest.ask.check({"deleted": None, "kept": "v"})
        until(lambda: other.henge("topology", "hold").returncode and "there is no hold")
        until(lambda: other.henge("topology", "export", site.export).stderr)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        scenarios = {each.__name__: each for each in (failures, ring_changes, mistakes, snapshots)}
        scenarios[sys.argv[2]](Site(os.path.abspath(sys.argv[1]), scratch))
