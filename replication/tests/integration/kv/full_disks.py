#!/usr/bin/env python3
"""full_disks.py PROGRAM [MIB [VALUE_BYTES]]: fills three members of kv or rocks.

Each member has a small file system of its own. Once puts are rejected, reads and deletions must
work, also while a member is down, and deleting half of the keys must let puts resume. Values
that are almost as large as the reserve must not use it up either."""
import base64
import json
import random
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.namespaces import enter_namespaces, shell  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

BURST = 50


def conditions(member):
    status = json.loads(member.henge("status", "--json").stdout)
    return {each["name"]: each["cause"] for each in status["conditions"]}


class Writer:
    """Writes incompressible values under new keys, and remembers those that were stored."""

    def __init__(self, client, value_bytes):
        self.client, self.value_bytes = client, value_bytes
        self.random, self.count = random.Random(1), 0
        self.values, self.rejected = {}, {}

    def burst(self, size=BURST):
        """Returns the number of puts that succeeded."""
        values = {f"key{self.count + number}":
                  base64.b64encode(self.random.randbytes(self.value_bytes * 3 // 4)).decode()
                  for number in range(size)}
        self.count += size
        replies = self.client.pipeline([("set", key, value) for key, value in values.items()])
        for (key, value), reply in zip(values.items(), replies):
            if reply == "OK":
                self.values[key] = value
            else:
                assert reply.startswith("-OOM") and reply.endswith("nothing was changed"), reply
                self.rejected[key] = None
        return replies.count("OK")

    def delete(self, keys):
        replies = set(self.client.pipeline([("del", key) for key in keys]))
        assert replies == {1}, replies
        for key in keys:
            del self.values[key]


def check_after_failover(gateway, values):
    """The first read of a key then rewrites it, and full members pace their writes. On a busy
    machine, the last reads of a pipeline can therefore time out, which is safe to retry.

    Returns the keys that stay unreadable, which is allowed only while a member has missed puts:
    those may not fit in its reserve."""
    unread = dict(values)

    def read():
        before = len(unread)
        replies = gateway.ask.pipeline([("get", key) for key in unread])
        for key, reply in zip(list(unread), replies):
            if not str(reply).startswith("-NOREPLICAS"):
                assert reply == unread.pop(key), (key, str(reply)[:80])
        if len(unread) == before <= 2 * BURST and "copies_behind" in conditions(gateway):
            return False
        return unread and f"{len(unread)} keys cannot be read"

    until(read)
    return unread


def fill_with_large_values(cluster, disk_bytes):
    writer = Writer(cluster.members[0].ask, disk_bytes // 25)
    while writer.burst(1) > 0:
        assert len(writer.values) * writer.value_bytes < disk_bytes, "it never became full"
    print(f"full with {len(writer.values)} large values")
    assert len(writer.values) >= 5
    for member in cluster.members:
        assert shutil.disk_usage(member.directory).free > writer.value_bytes
    writer.client.check(writer.values | writer.rejected)
    writer.delete(list(writer.values))
    until(lambda: writer.burst(1) == 0 and "the space has not returned")


def run(cluster, disk_bytes, value_bytes):
    gateway, victim = cluster.members[0], cluster.members[-1]
    writer = Writer(gateway.ask, value_bytes)
    while writer.burst() > 0:
        assert len(writer.values) * value_bytes < disk_bytes, "it never became full"
    share = len(writer.values) * value_bytes / disk_bytes
    print(f"full with {len(writer.values)} keys, whose values take {share:.0%} of the disks")
    assert share > 0.5 or value_bytes < 1000  # small records are mostly overhead
    until(lambda: "disks_full" not in conditions(gateway) and writer.burst() >= 0
          and "disks_full is not raised")
    gateway.ask.check(writer.rejected)
    keys = list(writer.values)
    writer.delete(keys[:5])

    victim.kill()
    until(lambda: victim.name not in conditions(gateway).get("members_down", "")
          and "the member is not down")
    unread = check_after_failover(gateway, writer.values)
    deleted = [key for key in keys[:len(keys) // 2] if key not in unread]
    writer.delete(deleted[5:])
    victim.start()
    cluster.settle()
    # A member can be full again for a moment, while it catches up and reclaims its garbage.
    wanted = len(writer.values) + 4 * BURST
    until(lambda: writer.burst() >= 0 and len(writer.values) < wanted and "puts have not resumed")
    until(lambda: "disks_full" in conditions(gateway) and "the space has not returned")
    victim.ask.check(writer.values | dict.fromkeys(deleted))
    assert [member.info()["storage_errors"] for member in cluster.members] == [0] * cluster.size


def on_new_cluster(program, mib, scenario, *arguments):
    with tempfile.TemporaryDirectory(prefix="henge-kv.", ignore_cleanup_errors=True) as scratch:
        shell(f"mount -t tmpfs none {scratch}")
        # A full member paces its writes, so a long pipeline can take a while.
        cluster = KvCluster(program, scratch, controlled=True, variables={"KV_TIMEOUT_MS": "60000"})
        for member in cluster.members:
            shell(f"mount -t tmpfs -o size={mib}m none {member.directory}")
        try:
            with cluster:
                scenario(cluster, mib << 20, *arguments)
        finally:
            shell(f"umount -R {scratch}")


def main(program, mib=32, value_bytes=10000):
    on_new_cluster(program, mib, fill_with_large_values)
    on_new_cluster(program, mib, run, value_bytes)


if __name__ == "__main__":
    enter_namespaces()
    main(sys.argv[1], *map(int, sys.argv[2:]))
