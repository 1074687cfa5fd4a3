#!/usr/bin/env python3
"""commands.py PROGRAM SCENARIO: the commands on keys, for kv and rocks.

differential.py compares many more of them with Valkey."""
import fnmatch
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.resp import Error  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

LATER = 4 * 10**12  # in Unix milliseconds
VALUE_MAX = 16 << 20


def expect(client, *steps):
    """Pipelines (command, reply) pairs. An Error is part of the text, and a range is a choice."""
    replies = client.pipeline([command.split() for command, _ in steps])
    for (command, wanted), reply in zip(steps, replies):
        assert isinstance(reply, Error) == isinstance(wanted, Error) and (
            wanted in reply if isinstance(wanted, Error) else
            reply in wanted if isinstance(wanted, range) else reply == wanted), (command, reply)


def scan(clients, *options, cursor=0):
    """Takes each page from the next client, and keeps the cursor in a float, as some clients do."""
    keys = []
    for page in range(10**4):
        cursor, found = clients[page % len(clients)]("scan", int(float(cursor)), *options)
        keys += found
        if cursor == "0":
            return sorted(keys)
    raise AssertionError("the scan does not end")


def plain_commands(client):
    expect(client, ("MSET a 1 b 22 a 333", "OK"), ("MGET b none a", ["22", None, "333"]),
           ("MGET a", ["333"]), ("MSET a 1 b", Error("wrong number")), ("STRLEN a", 3),
           ("STRLEN none", 0), ("TYPE a", "string"), ("TYPE none", "none"), ("GETEX a", "333"),
           ("UNLINK a b none", 2), ("SET a 1 IFNE 2", Error("unsupported option 'IFNE'")),
           ("HSET a b c", Error("unknown command 'HSET'")), ("GET", Error("for 'get' command")))
    assert client.info()["role"] == "master"


def conditions(client):
    expect(client, ("SET k a XX", None), ("SET k a IFEQ a", None), ("SET k a NX GET", None),
           ("SET k b NX GET", "a"), ("SET k b IFEQ b", None), ("SET k b IFEQ a", "OK"),
           ("SET k c XX GET", "b"), ("SET k d NX XX", Error("syntax")),
           ("SET k d IFEQ", Error("syntax")), ("APPEND k de", 3), ("DELIFEQ k c", 0),
           ("DELIFEQ k cde", 1), ("DELIFEQ k cde", 0), ("APPEND k x", 1), ("GETDEL k", "x"),
           ("GETDEL k", None))


def expiry_times(client):
    soon = range(9000, 10001)
    expect(client, ("TTL k", -2), ("EXPIRE k 10000", 0), ("SET k 1 NX EX 10000", "OK"),
           ("TTL k", soon), ("INCR k", 2), ("APPEND k 0", 2), ("SET k 3 KEEPTTL", "OK"),
           ("TTL k", soon), ("SET k 4 XX", "OK"), ("PTTL k", -1), ("PERSIST k", 0),
           ("EXPIRE k 10000 XX", 0), ("EXPIRE k 10000 GT", 0), (f"PEXPIREAT k {LATER} LT", 1),
           (f"PEXPIREAT k {LATER} GT", 0), (f"PEXPIREAT k {LATER + 500} XX GT", 1),
           ("EXPIRE k 1 NX", 0), ("PEXPIRETIME k", LATER + 500),
           ("EXPIRETIME k", LATER // 1000 + 1),
           ("GETEX k PERSIST", "4"), ("TTL k", -1), ("GETEX k PX 10000000", "4"), ("TTL k", soon),
           ("SET k 5", "OK"), ("TTL k", -1), ("SETEX k 10000 6", "OK"), ("TTL k", soon),
           ("PERSIST k", 1), (f"SET k 7 PXAT {LATER}", "OK"), ("PEXPIRETIME k", LATER),
           ("SET k 8 EX 0", Error("invalid expire")), (f"EXPIRE k {2**62}", Error("invalid")),
           ("SET k 8 EX 1 PX 1", Error("syntax")), ("EXPIRE k 1 NX GT", Error("syntax")),
           ("SET k 8 EXAT 1 GET", "7"), ("EXISTS k", 0), ("SET k 9", "OK"), ("EXPIRE k -1", 1),
           ("EXISTS k", 0), ("PSETEX lock 20 first", "OK"))
    until(lambda: client("SET", "lock", "second", "NX", "PX", 10**7) != "OK" and "still locked")
    expect(client, ("DELIFEQ lock first", 0), ("DELIFEQ lock second", 1))


def large_values(client):
    value = "v" * VALUE_MAX
    assert client("SET", "large", value, "NX", "PXAT", LATER) == "OK"
    assert "exceed" in client("APPEND", "large", "v")
    assert "exceed" in client("SET", "large", value, "IFEQ", value)
    assert client("MGET", *["large"] * 5).startswith("-OOM the reply would exceed the limit of 64")
    assert client("GETDEL", "large") == value


def many_keys(client):
    values = {f"key{number}": str(number) for number in range(2000)}
    assert client("MSET", *(word for pair in values.items() for word in pair)) == "OK"
    assert client("MGET", *values) == list(values.values())
    assert client("EXISTS", *values) == client("DEL", *values) == len(values)


def pages_read_ahead(member, keys):
    """They must not hide a write from the same client, or from another scan."""
    def second_cursor(client):
        cursor, page = client("SCAN", 0)
        cursor, more = client("SCAN", cursor)
        assert len(more) < 200, "it returns all that it has read"
        return cursor, page + more

    assert scan([member.ask]) == keys
    with member.client() as one, member.client() as other:
        cursor, seen = second_cursor(one)
        assert one("DEL", *(set(keys) - set(seen))) == len(keys) - len(seen)
        assert scan([one], cursor=cursor) == []
        one.write(dict.fromkeys(keys, "value"))

        cursor, _ = second_cursor(one)
        assert scan([one], "MATCH", "none", cursor=cursor) == []

        second_cursor(one)
        added = [f"added{number}" for number in range(50)]
        other.write(dict.fromkeys(added, "value"))
        cursor, seen = second_cursor(other)
        assert sorted(seen + scan([one], cursor=cursor)) == sorted(keys + added)
        one("DEL", *added)


def scans(cluster):
    members, first = cluster.members, cluster.members[0].ask
    keys = sorted(f"{prefix}{number}" for prefix in ("a", "b", "{tag}") for number in range(300))
    first.write(dict.fromkeys(keys, "value"))
    expect(first, ("SET gone 1", "OK"), ("DEL gone", 1), ("PSETEX expired 1 1", "OK"),
           ("SCAN x", Error("cursor")), ("SCAN 0 COUNT 0", Error("COUNT")),
           ("SCAN 0 NOVALUES", Error("unsupported")))
    until(lambda: first("PTTL", "expired") != -2 and "not expired")
    assert scan([member.ask for member in members]) == keys
    assert scan([first], "TYPE", "hash") == []
    for pattern in ("a*", "*1?", "[ab]2*9", "*[1-3]*5", "b7"):
        assert scan([first], "MATCH", pattern, "COUNT", 500) == fnmatch.filter(keys, pattern)
    primaries = first.pipeline([("PRIMARY", key) for key in keys])
    for member in members:
        assert scan([member.direct]) == [key for key, name in zip(keys, primaries)
                                         if name == member.name]
    pages_read_ahead(members[0], keys)
    members[2].kill()
    until(lambda: any(node[1] == members[2].cluster_port for member in members[:2]
                      for _, _, node in member.ask("CLUSTER", "SLOTS"))
          and "the member still has slots")
    assert sorted({key for member in members[:2] for key in scan([member.direct])}) == keys


def managed(program, directory):
    with KvCluster(program, directory, variables={"KV_CLUSTER_PORT": "0"}) as cluster:
        for check in (plain_commands, conditions, expiry_times):
            for member in cluster.members:  # on the primary, and forwarded to it
                check(member.ask)
        first = cluster.members[0]
        large_values(first.ask)
        many_keys(first.ask)
        until(lambda: "keepalive" not in subprocess.check_output(
            ["ss", "-Htno", "state", "established", f"sport = :{first.port}"], text=True))
        scans(cluster)


def listed(client):
    return {node[1] for _, _, node in client("CLUSTER", "SLOTS")}


def moving_slots(program, directory):
    """A restart moves slots twice. No scan on the cluster ports may miss a key because of that."""
    with KvCluster(program, directory, variables={"KV_CLUSTER_PORT": "0"}) as cluster:
        first, second, restarted = cluster.members
        # A page ends at each of the long keys, even if no cursor can mark that position.
        keys = sorted([f"key{number}" for number in range(1500)] +
                      [f"long{number}" + "." * (1 << 20) for number in range(3)])
        first.ask.write(dict.fromkeys(keys, "value"))
        assert len(listed(first.direct)) == 3
        assert sorted(key for each in cluster.members for key in scan([each.direct])) == keys

        cursor, page = second.direct("SCAN", 0)
        assert cursor != "0"
        restarted.stop(signal.SIGTERM)
        until(lambda: len(listed(first.ask)) != 2 and "the member still has slots")
        restarted.start()
        cluster.settle()
        until(lambda: len(listed(first.ask)) != 3 and "the member has no slots")

        # A scan that was in progress, and one by a client whose table has only two members.
        assert sorted({*page, *scan([second.direct], cursor=cursor)}) == keys
        assert sorted({*scan([first.direct]), *scan([second.direct])}) == keys
        # A client may have scanned the others before they took over this member's slots.
        assert scan([restarted.direct]) == keys


def gossip(program, directory):
    with KvCluster(program, directory, TOPOLOGY_STORE=None, TOPOLOGY_INIT_MEMBERS=None) as cluster:
        client = cluster.members[0].ask
        plain_commands(client)
        many_keys(client)
        refusal = Error("need a managed topology")
        expect(client, ("SET k 1", "OK"), *((command, refusal) for command in (
            "SET k 2 EX 9", "SET k 2 XX", "GETDEL k", "DELIFEQ k 1", "APPEND k 2", "EXPIRE k 0",
            "TTL k", "SCAN 0", "EXPORT 0", "KEYS *", "FLUSHALL", "EVAL return 1 k",
            "SETBIT k 0 1")), ("GET k", "1"))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        {each.__name__: each for each in (managed, gossip, moving_slots)}[sys.argv[2]](
            os.path.abspath(sys.argv[1]), scratch)
