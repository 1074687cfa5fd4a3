#!/usr/bin/env python3
"""scripts.py PROGRAM SCENARIO: scripts, MULTI, KEYS and the flushes, for kv and rocks.

The scenario without_lua takes a server that was built without Lua as a further argument.
differential.py compares many more of their replies with Valkey's."""
import hashlib
import os
import signal
import sys
import tempfile
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from commands import LATER, VALUE_MAX, expect, scan  # noqa: E402
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.resp import Client, Error, encode  # noqa: E402
from replication.tests.harness.runaway_scripts import RUNAWAY_SCRIPTS  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

WRITE = "redis.call('set', KEYS[1], 'changed', 'ex', 1000) "
TIME = "local time = redis.call('time') return time[1] * 1e6 + time[2]"
INCREMENT = """local count = (redis.call('get', KEYS[1]) or 0) + 1
redis.call('set', KEYS[1], count) return count"""


def sha_of(source):
    return hashlib.sha1(source.encode()).hexdigest()


def block(client, *commands):
    *replies, last = client.pipeline([["multi"], *(each.split() if isinstance(each, str) else each
                                                   for each in commands), ["exec"]])
    assert set(replies[1:]) <= {"QUEUED"} or "EXECABORT" in last, replies
    return last


def refused(client, reply, cause):
    assert isinstance(reply, Error) and cause in reply and reply.is_definite, (cause, reply)
    expect(client, ("GET k", "kept"), ("TTL k", -1), ("EXISTS other", 0))


def strings(client):
    expect(client, ("DEL s", range(2)), ("GETRANGE s 0 -1", ""), ("SETRANGE s 2 ab", 4),
           (f"PEXPIREAT s {LATER}", 1), ("SETBIT s 1 1", 0), ("GETBIT s 1", 1), ("GETBIT s 99", 0),
           ("BITCOUNT s", 7), ("BITCOUNT s 1 17 BIT", 2), ("GETRANGE s -2 9", "ab"),
           (f"SETRANGE s {VALUE_MAX} x", Error("16 MiB")), ("PEXPIRETIME s", LATER),
           ("INCRBYFLOAT s 1", Error("float")), ("GETSET s 10.5", "@\0ab"), ("TTL s", -1),
           ("INCRBYFLOAT s 0.1", "10.6"), ("INCRBYFLOAT s inf", Error("Infinity")))


def one_key(client):
    client("set", "k", "kept")
    for source, cause in (("redis.pcall('set', KEYS[2], 1)", "only one key"),
                          ("pcall(redis.call, 'del', KEYS[1], 'other')", "only one key"),
                          ("redis.pcall('lpush', KEYS[1], 1)", "the command 'lpush'"),
                          ("redis.call('eval', 'return', 0)", "the command 'eval'"),
                          ("return struct.pack(1)", "'struct'"), ("return {double = 1}", "RESP3")):
        refused(client, client("eval", WRITE + source, 2, "k", "other"), cause)
    refused(client, client("eval", "redis.call('set', 'k', 1)", 0), "KEYS[1]")
    for commands in (["SET k 1", "SET other 1"], ["MSET k 1 other 1"], ["SET k 1", "FLUSHALL"]):
        refused(client, block(client, *commands), "multi_across_keys = pipeline")
    refused(client, block(client, "SET k 1", "NONSENSE"), "previous errors")
    refused(client, block(client, "SET k 1", ["eval", "redis.call('get', 'x')", 1, "k"]), "one key")
    assert "WATCH" in client("watch", "k", "other")
    refused(client, block(client, "SET k 1"), "WATCH")

    assert block(client) == [] and block(client, "PING") == ["PONG"]
    replies = block(client, "INCR k", f"SET k 1 PXAT {LATER}", ["eval", INCREMENT, 1, "k"],
                    "PEXPIREAT k 1", "INCRBY k 5", f"PEXPIREAT k {LATER}", ["evalsha", "0", 0])
    assert "integer" in replies[0] and replies[1:6] == ["OK", 2, 1, 5, 1], replies
    assert "NOSCRIPT" in replies[6]
    expect(client, ("GET k", "5"), ("PEXPIRETIME k", LATER))
    assert "oops" in client("eval", WRITE + "error('oops')", 1, "k")  # as in Valkey, it has written
    expect(client, ("GETDEL k", "changed"))


def read_only(client):
    read, flag = "return redis.call('get', KEYS[1])", "#!lua flags=allow-oom,no-writes\n"
    client("set", "k", "kept")
    for name, source in (("eval_ro", WRITE), ("eval", flag + WRITE),
                         ("evalsha_ro", client("script", "load", WRITE)),
                         ("eval_ro", "#!lua\n" + read)):
        assert "read-only" in client(name, source, 1, "k"), (name, source)
    assert client("eval_ro", flag + read, 1, "k") == "kept"
    assert client("evalsha_ro", sha_of(flag + read), 1, "k") == "kept"
    denied, unknown, written, (seconds, _) = block(
        client, ["eval_ro", WRITE, 1, "k"], "EVALSHA_RO 0 0", "APPEND k !", "TIME")
    assert "read-only" in denied and "NOSCRIPT" in unknown and written == 5
    assert abs(int(client("time")[0]) - int(seconds)) < 3600
    assert client("eval", "#!lua\n-- no-writes\nreturn redis.call('del', KEYS[1])", 1, "k") == 1


def watch(client, other):
    """Each case has the key's first value, what happens after WATCH, and whether the block runs."""
    for value, meanwhile, runs in (
            (1, [(other, "GET w"), (other, "SET w 2 NX"), (other, "DEL unrelated")], True),
            (1, [(other, "SET w 1")], False), (1, [(client, "INCR w")], False),
            (1, [(other, "DEL w")], False), (1, [(other, "DEL w"), (other, "SET w 1")], False),
            (1, [(other, "EXPIRE w 1000")], False),
            (1, [(other, "INCR w"), (client, "WATCH w w")], False),
            (1, [(other, "INCR w"), (client, "UNWATCH")], True),
            (1, [(other, "INCR w"), (client, "MULTI"), (client, "DISCARD")], True),
            (None, [(client, "GET w"), (other, "DEL w")], True),
            (None, [(other, "SET w 1")], False),
            (None, [(other, "WATCH w"), (other, "UNWATCH"), (other, "GETDEL w")], True),
            (None, [(other, "SET w 1"), (other, "PEXPIREAT w 1")], False),
            (None, [(other, "SET w 1"), (other, "DEL w")], False)):
        other(*(["set", "w", value] if value else ["del", "w"]))
        assert client("watch", "w") == "OK"
        for sender, line in meanwhile:
            assert not isinstance(sender.inline(line), Error), line
        assert block(client, "SET w new") == (["OK"] if runs else None), (value, meanwhile)
        assert (other("get", "w") == "new") == runs
    until(lambda: client.pipeline([["unwatch"], ["set", "w", 1, "px", 200], ["watch", "w"],
                                   ["get", "w"]])[-1] is None and "it expired before the WATCH")
    until(lambda: other("exists", "w") and "it has not expired")
    assert block(client) is None and block(client) == []
    client("watch", "w")
    assert "watched key" in block(client, "SET other 1") and other("exists", "other") == 0


def failed_watch(client: Client) -> None:
    """A library that sees the error returns the connection to its pool without UNWATCH."""
    expect(client, ("WATCH abandoned", "OK"), ("WATCH w", Error("one key")), ("WATCH w", "OK"))
    assert block(client, "SET w 1") is None
    assert client("watch", "w") == "OK" and block(client, "SET w 1") == ["OK"]


def contention(cluster):
    """Each script and block reads and writes, so any interleaving would repeat a number."""
    def count(member):
        with member.client() as client:
            for _ in range(20):
                seen.extend(client.pipeline([("eval", INCREMENT, 1, "n")] * 5))
                before, after = block(client, "INCRBY n 0", "INCR n")
                seen.append(after if after == before + 1 else None)

    seen = []
    threads = [threading.Thread(target=count, args=(member,)) for member in cluster.members * 2]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(seen) == list(range(1, len(threads) * 120 + 1))


def slow_pipeline(client):
    """Scripts that are postponed run once, and other commands on their key do not overtake them."""
    slow = "for i = 1, 10^5 do end "
    keys = [f"slow{number}" for number in range(3)]
    assert client.pipeline([command for key in keys for _ in range(40) for command in (
        ("eval", slow + INCREMENT, 1, key), ("incr", key))]) == list(range(1, 81)) * len(keys)
    assert client.pipeline([("eval", slow + "return 1", 0)] * 100) == [1] * 100
    client("del", *keys)


def pipelined_blocks(client):
    """Commands that take several steps keep their place in the order."""
    replies = block(client, "MSET a 1 b 2", "FLUSHALL", ["eval", INCREMENT, 1, "a"], "KEYS *",
                    "SET b x", "INCR b", "MGET a b")
    assert replies[:5] == ["OK", "OK", 1, ["a"], "OK"] and replies[6] == ["1", "x"], replies
    assert "integer" in replies[5]
    assert block(client, *(f"SET key{number} 1" for number in range(3000))) == ["OK"] * 3000


def sweeps(cluster):
    first, second = (member.ask for member in cluster.members[:2])
    sha = first("script", "load", "return 'kept by a flush'")
    keys = sorted(["a", "b", *(f"key{number}" for number in range(3000))])
    assert sorted(second("keys", "*")) == scan([second]) == keys
    assert sorted(second("keys", "key1?")) == [f"key{number}" for number in range(10, 20)]
    with cluster.members[0].client() as leaving:
        leaving.socket.sendall(encode(["keys", "*"]) + encode(["multi"]) + encode(["del", "a"]))
    expect(first, ("FLUSHDB NOW", Error("NOW")), ("SET c 1", "OK"), ("FLUSHDB ASYNC", "OK"),
           ("SET d 1", "OK"), ("KEYS *", ["d"]))
    assert second("evalsha", sha, 0) == "kept by a flush"
    expect(first, (f"SCRIPT EXISTS {sha} 0 {'0' * 40}", [1, 0, 0]), ("SCRIPT FLUSH", "OK"),
           (f"SCRIPT EXISTS {sha}", [0]), (f"EVALSHA {sha} 0", Error("NOSCRIPT")), ("GET d", "1"))
    assert first("set", f"\0henge:script:{sha}", "return 'forged'") == "OK"
    assert "NOSCRIPT" in first("evalsha", sha, 0)


def failover(cluster):
    """The member that loaded the script dies, and so does the key's primary."""
    first, second, third = cluster.members
    source = INCREMENT + " -- only the first member has seen this"
    key = next(key for key in map(str, range(1000)) if first.ask("primary", key) == first.name)
    assert "user_script:1" in first.ask("script", "load", "return (")
    assert first.ask("script", "load", source) == sha_of(source)
    assert first.ask("evalsha", sha_of(source).upper(), 1, key) == 1
    until(lambda: not str(reply := second.direct("eval", "return 0", 1, key)).startswith("-MOVED")
          and f"not redirected: {reply}")
    assert third.ask("watch", key) == "OK"
    first.kill()
    cluster.await_down(1)
    assert second.ask.pipeline([("evalsha", sha_of(source), 1, key), ("get", key)]) == [2, "2"]
    assert block(third.ask, f"SET {key} 0") is None
    assert block(third.direct, ["evalsha", sha_of(source), 1, key], f"GET {key}") == [3, "3"]


def commands(program, directory):
    cluster = KvCluster(program, directory, variables={"KV_CLUSTER_PORT": "0"})
    cluster.members[2].variables["KV_MULTI_ACROSS_KEYS"] = "pipeline"
    with cluster:
        for member in cluster.members[:2]:
            strings(member.ask)
            one_key(member.ask)
            read_only(member.ask)
            slow_pipeline(member.ask)
        for member in cluster.members[1:]:
            watch(member.ask, cluster.members[0].ask)
            failed_watch(member.ask)
        contention(cluster)
        pipelined_blocks(cluster.members[2].ask)
        sweeps(cluster)
        failover(cluster)


def cpu_s(client):
    info = client.info()
    return float(info["used_cpu_user"]) + float(info["used_cpu_sys"])


def within_cpu(client, seconds, commands):
    before = cpu_s(client)
    replies = client.pipeline(commands)
    assert (spent := cpu_s(client) - before) < seconds, (spent, str(commands[0])[:100])
    return replies


def isolation(client):
    for name in ("io", "os", "debug", "require", "dofile", "loadfile", "load", "loadstring",
                 "getfenv", "setfenv", "coroutine", "newproxy", "collectgarbage", "print"):
        refused(client, client("eval", f"{WRITE} return {name}", 1, "k"), f"'{name}'")
    refused(client, client("eval", b"\x1bLuaQ", 0), "bytecode")
    refused(client, client("eval", " " * (1 << 20), 0), "256 KiB")
    for source in ("x = 1", "type = nil", "_G.x = 1", "rawset(_G, 'x', 1)", "string.x = 1",
                   "rawset(string, 'x', 1)", "table.insert(math, 1)", "redis.call = nil",
                   "getmetatable('').__index.x = 1", "setmetatable(redis, {})", "KEYS = 1",
                   "unpack({1}, 0, 2^31 - 1)", "unpack({}, -2^31, 2^31 - 1)", "error()"):
        assert isinstance(client("eval", source, 0), Error), source
    assert client("eval", "ARGV.x = 1 setmetatable(KEYS, {}) math.randomseed(1)", 0) is None
    assert client("eval", "return {string.dump or 0, ARGV.x or 0, getmetatable(KEYS) or 0, "
                  "#(''):rep(2^31 - 1)}", 0) == [0] * 4
    assert len(set(client.pipeline([("eval", "return math.random(1e9)", 0)] * 5))) > 1
    assert client("eval", r"return {err = 'A\r\n+B'}", 0) == "-A  +B"


def long_patterns(client):
    key = "a" * 10**6
    client("set", key, 1)
    for pattern, found in (("*" + key[:10**5] + "b", []), ("*" + key[:10**5] + "b*", []),
                           ("*" + key[:10**5], [key]), ("*a?" * 10**4 + "*", [key])):
        assert within_cpu(client, 5, [("keys", pattern)]) == [found]
    slow = "*" + "a?" * 10**5 + "b*"
    assert "limit" in within_cpu(client, 10, [("keys", slow)])[0]
    cursor = 0
    while isinstance(reply := within_cpu(client, 10, [("scan", cursor, "match", slow)])[0], list):
        cursor = reply[0]  # a page may end before the key
        assert cursor != "0"
    assert "limit" in reply, reply
    huge = "b" * (7 << 20)
    client("set", huge, 1)
    assert client("keys", "*[0-9]") == []
    client("del", huge)


def large_value(member):
    """Commands that read it must neither hold up other clients, nor run out of memory."""
    client = member.ask
    client("setbit", "bits", 8 * (4 << 20) - 1, 1)
    small = [("get", "missing")] * 60  # so that the server expects small results
    replies = client.pipeline(small + [("getrange", "bits", 0, -1)] * 120)[len(small):]
    assert {len(reply) for reply in replies} == {4 << 20}
    count = "for i = 1, 2 do redis.call('bitcount', KEYS[1]) end"
    replies = client.pipeline(small + [("eval", count, 1, "bits")] * 20
                              + [("bitcount", "bits")] * 20)
    assert replies[-20:] == [1] * 20, replies
    client("del", "bits")


def fairness(member):
    """Each endless script runs up to its own limit, and another client does not wait for them."""
    endless = [encode(["eval", "while true do end", 1, number]) for number in range(10)]
    with member.client() as heavy, member.client() as light:
        assert heavy("ping") == light("ping")
        member.signal(signal.SIGSTOP)  # so that all of them arrive together
        heavy.socket.sendall(b"".join(endless) + endless[0] + encode(["eval", TIME, 1, 0]))
        light.socket.sendall(encode(["eval", TIME, 1, "light"]))
        member.signal(signal.SIGCONT)
        assert all("25 ms" in heavy.reply() for _ in range(len(endless) + 1))
        assert light.reply() < heavy.reply()


def sandbox(program, directory):
    cluster = KvCluster(program, directory, 1, TOPOLOGY_REPLICAS=1)
    member = cluster.members[0]
    with cluster:
        client = member.ask
        client("set", "k", "kept")
        isolation(client)
        for source in RUNAWAY_SCRIPTS.values():
            refused(client, within_cpu(client, 1, [("eval", WRITE + source, 1, "k")])[0], "limit")
        fairness(member)
        long_patterns(client)
        large_value(member)
        assert client("eval", "local before = redis.call('time') for i = 1, 10^5 do end "
                      "redis.set_repl(redis.REPL_ALL) return before[2] == redis.call('time')[2]",
                      0) == 1

        info = client.info()
        assert info["db0"] == "keys=2" and info["redis_mode"] == "standalone", info
        assert info["tcp_port"] == member.port and info["used_memory"] > 1 << 20, info
        assert client.info()["total_commands_processed"] == info["total_commands_processed"] + 1
        assert "db0:keys=2,expires=-1,avg_ttl=0\r\n" in client("INFO", "ALL")
        assert client("INFO", "ALL").count("# Keyspace") == 1

        member.kill()
        member.start(KV_SCRIPTS="no")
        for words in (["eval", WRITE, 1, "k"], ["evalsha", "0", 0], ["script", "load", "return"]):
            refused(member.ask, member.ask(*words), "KV_SCRIPTS")


def modules(program, directory):
    slow = ["local t = {} for i = 1, 60 do t = {t, t} end pcall(cjson.encode, t)",
            "local t = ('x'):rep(1e6) for i = 1, 20 do t = {t, t} end cjson.encode(t)",
            "cjson.decode('[' .. ('[[[[]]]],'):rep(1e5) .. '0]')",
            "local t = {('1'):rep(1e6)} for i = 2, 7000 do t[i] = t[1] end bit.bor(unpack(t))"]
    with KvCluster(program, directory, 1, TOPOLOGY_REPLICAS=1) as cluster:
        client = cluster.members[0].ask
        client("set", "k", "kept")
        for source in slow * 3:  # more failures than a thread has entries for leaked buffers
            refused(client, within_cpu(client, 1, [("eval", WRITE + source, 1, "k")])[0], "limit")
        for source in ("cjson.encode_max_depth(1)", "cjson.decode('{')", "cjson.null = 1",
                       "cjson.decode(('['):rep(1e5))", "local t = {} t.t = t cjson.encode(t)"):
            assert isinstance(client("eval", source, 0), Error), source
        edit = "local t = cjson.decode(ARGV[1]) t.a[1] = bit.bxor(t.a[1], 1) return cjson.encode(t)"
        assert client("eval", edit, 0, '{"a": [6, null, "\\u00eb"]}') == '{"a":[7,null,"ë"]}'
        assert client("eval", "return bit.tohex(255, -2^31)", 0) == "000000FF"


def without_lua(program, directory):
    """The first member runs the build without Lua, and the others run `program`."""
    cluster = KvCluster(program, directory, logged=True)
    plain, full, _ = cluster.members
    plain.program = os.path.abspath(sys.argv[3])
    assert b"lua_pcall" not in Path(plain.program).read_bytes()
    with cluster:
        until(lambda: "built without Lua" not in plain.log() and "there is no warning")
        assert "Lua" not in full.log()
        plain.ask("set", "k", "kept")
        sha = full.ask("script", "load", INCREMENT)
        for words in (["eval", WRITE, 1, "k"], ["eval", "return", 0], ["evalsha", sha, 1, "k"],
                      ["script", "load", "return"]):
            refused(plain.ask, plain.ask(*words), "built without Lua")
        refused(plain.ask, block(plain.ask, "SET k 1", ["eval", WRITE, 1, "k"]), "EXECABORT")
        assert plain.ask("keys", "*") == ["k"]  # but not the stored script

        key_of = {full.ask("primary", key): key for key in map(str, range(200))}
        here, there = key_of[plain.name], key_of[full.name]
        refused(full.ask, full.ask("evalsha", sha, 1, here), "built without Lua")
        refused(full.ask, block(full.ask, f"SET {here} 5", ["eval", INCREMENT, 1, here]), "Lua")
        assert block(plain.ask, f"INCR {here}", f"INCR {here}") == [1, 2]
        assert full.ask("evalsha", sha, 1, there) == 1 and plain.ask("get", there) == "1"
        plain.kill()
        cluster.await_down(1)
        assert full.ask("evalsha", sha, 1, here) == 3


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        {each.__name__: each for each in (commands, sandbox, modules, without_lua)}[sys.argv[2]](
            os.path.abspath(sys.argv[1]), scratch)
