#!/usr/bin/env python3
# Tier: long, started by hand.
"""Sends the same random commands, valid and invalid, to kv or rocks and to Valkey 9, and compares
the replies. They are sent alone, in MULTI blocks and from scripts, next to scripts that exercise
Lua's library. Of an error, only the first word has to match. It is not part of the test suite.

No key expires during a run: every expiry time is either past or weeks away."""
import argparse
import collections
import hashlib
import os
import random
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from replication.tests.harness.redis_servers import RedisServers  # noqa: E402
from tests.harness.resp import Client, encode  # noqa: E402

MOST = 2**63 - 1
KEYS = [b"", b"a\r\nb", b"\0\x7f", b"[x]", b"a*", b"a-", b"\\", b"{tag}1", b"{tag}2", b"k" * 300,
        *(b"k%d" % number for number in range(14))]
VALUES = [b"", b"a", b"b", b"\0\r\n\xff", b"x" * 3000, b"nx", 0, 1, -1, 41, MOST, -MOST - 1]
BAD_NUMBERS = ["", "x", "1.5", " 1", "+1", "01", "-0", MOST + 1]
FIXED_MS = [4 * 10**12 + offset for offset in (0, 1, 499, 500, 1000, 10**9)] + [MOST - 1000]
FIXED_S = {(ms + 500) // 1000 for ms in FIXED_MS}
PATTERN_PARTS = ["*", "*", "?", "k", "a", "1", "[", "]", "^", "-", "\\", "[0-5]", "[^k]", "[9-1]"]
FLOATS = ["0.1", "-2.5", "1e3", "3.0", "5e-20", "1e30", "-0", "0x10", "inf", "nan", "1e9999", " 1"]
# Runs the commands in ARGV, each of which follows its number of words, and returns their replies.
RELAY = """local replies, at = {}, 1
while at <= #ARGV do
    table.insert(replies, redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])))
    at = at + ARGV[at] + 1
end
return replies"""
RELAY_SHA = hashlib.sha1(RELAY.encode()).hexdigest()
LUA_PATTERN_PARTS = [*"ab1 .", "%a", "%d", "%S", "%.", "[ab]", "[^a]", "[%d-]", "[]a-c]", "%b()",
                     "%f[%w]", "()", "(a*)", "(.-)", "((%w)%w?)", "(b)%1", "a*", ".+", "%d?", "b-"]
# These get a text, a pattern and a small number.
STRING_SCRIPTS = [f"local s, p, n = ARGV[1], ARGV[2], tonumber(ARGV[3]) {body}" for body in (
    "return {s:find(p, n)}", "return {s:find(p, n, true)}", "return {s:match(p, n)}",
    "return {s:gsub(p, '<%0%1%%>')}", "return {s:gsub(p, '', n)}", "return {s:rep(n), s:sub(n)}",
    "return {s:gsub(p, {a = 'A', b = false, [2] = 7})}",
    "return {s:gsub(p, function(a, b) return b or #tostring(a) > 1 and 'long' end)}",
    "local t = {} for a, b in s:gmatch(p) do t[#t + 1] = {a, b} end return t",
    "local t = {s:byte(1, -1)} table.sort(t) return {table.remove(t, n), unpack(t, n)}",
    "local t = {s:byte(1, -1)} table.insert(t, n, 0) table.insert(t, 1) return t",
    "local t = {s:byte(1, -1)} table.sort(t, function(a, b) return a > b end) return t",
    "return cjson.encode({s, {[p] = n / 7}, {}, cjson.null, n > 0})", "return cjson.decode(s)",
    "return cjson.decode(cjson.encode({s, {p, n}, {[n] = true}}))",
    "return {bit.tohex(#s * 999, n), bit.bxor(n, #p, 2^31), bit.rol(#s, n), bit.arshift(n, #s)}")]
SHEBANGS = [""] * 5 + ["#!lua\n", "#!lua flags=no-writes\n", "#!lua flags=allow-oom,no-writes\n"]
KEY_SCRIPTS = [
    "return {1, 2.9, -2.9, 'x', true, false, {3, {}}, nil, 4}", "return 2^63", "return", "return (",
    "return {KEYS, ARGV}", "return {ok = 'fine'}", "return {err = 'BAD thing'}", "error('x')",
    "return redis.status_reply('fine')", "return redis.error_reply('word')", "x = 1", "return y",
    "return redis.error_reply('MY error')", "return redis.sha1hex(ARGV[1])", "string.len = nil",
    "redis.call('set', KEYS[1], ARGV[1]) return redis.call('incr', KEYS[1])",
    "redis.call('append', KEYS[1], 1) error({err = 'LATE failure'})", "return redis.call()",
    "return redis.call('set', KEYS[1], {})", "return redis.call('get')",
    "return #redis.call('time')",
    "redis.call('set', KEYS[1], 2^53) return redis.call('get', KEYS[1])",
    "redis.call('set', KEYS[1], 1 / 3) return redis.call('get', KEYS[1])",
    "local ok, reply = pcall(redis.call, 'incr', KEYS[1]) return {ok, type(reply)}",
    "return {xpcall(function() error({7}) end, function(e) return e[1] end)}",
    "return {type(redis.call('get', KEYS[1])), redis.call('type', KEYS[1]).ok}",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"]


class Generator(random.Random):
    only_key = None  # of the block that is being generated

    def key(self):
        return self.choice(KEYS) if self.only_key is None else self.only_key

    def position(self):
        return self.choice(BAD_NUMBERS) if self.random() < 0.05 else self.choice(
            [self.randint(-12, 12), self.randint(-4000, 4000)])

    def value(self):
        return self.choice(VALUES)

    def keys(self):
        return [self.key() for _ in range(self.randint(1, 6))]

    def amount(self):
        return self.choice(BAD_NUMBERS + [0, 1, 1, -1, 7, -50, MOST, -MOST, -MOST - 1])

    def time(self, unit):
        """Relative times are all far apart, so comparing two does not depend on the clocks."""
        scale = 1000 if unit.startswith("e") else 1
        if self.random() < 0.15:
            return self.choice(BAD_NUMBERS + [0, -1, -10**6, -MOST - 1, MOST - 10**6]
                               + [MOST // 1000 + 1] * (scale > 1))
        if unit.endswith("at"):
            return self.choice(FIXED_MS + [1000, 10**12]) // scale
        return self.randrange(10**10, 10**15) // scale

    def options(self, usual):
        words = []
        for _ in range(self.choice([0, 1, 1, 1, 2, 2, 3, 4])):
            name = self.choice(usual if self.random() < 0.95 else ["persist", "gt", "get", "what"])
            words.append(self.choice([name, name.upper()]))
            if name == "ifeq" or name[:2] in ("ex", "px"):
                words.append(self.value() if name == "ifeq" else self.time(name))
        return words

    def valid(self):
        times, key = ["ex", "px", "exat", "pxat"], self.key()
        expire, unit = self.choice(list(zip(["expire", "pexpire", "expireat", "pexpireat"], times)))
        set_options = ["nx", "xx", "ifeq", "get", "get", "keepttl", *times]
        return self.choice([
            *[lambda: ["set", key, self.value(), *self.options(set_options)]] * 5,
            *[lambda: [expire, key, self.time(unit), *self.options(["nx", "xx", "gt", "lt"])]] * 3,
            *[lambda: [self.choice(["ttl", "pttl", "expiretime", "pexpiretime"]), key]] * 3,
            *[lambda: [self.choice(["get", "get", "type", "strlen", "incr", "decr"]), key]] * 3,
            lambda: [self.choice(["getdel", "persist"]), key],
            lambda: [self.choice(["setnx", "append", "delifeq", "delifeq"]), key, self.value()],
            lambda: [self.choice(["incrby", "decrby"]), key, self.amount()],
            lambda: ["setex", key, self.time("ex"), self.value()],
            lambda: ["psetex", key, self.time("px"), self.value()],
            lambda: ["getex", key, *self.options(["persist", *times])],
            lambda: [self.choice(["mget", "mget", "exists", "del", "unlink"]), *self.keys()],
            lambda: ["mset", *(word for each in self.keys() for word in (each, self.value()))],
            lambda: ["getset", key, self.value()],
            lambda: ["incrbyfloat", key, self.choice([self.amount(), *FLOATS])],
            lambda: ["getrange", key, self.position(), self.position()],
            lambda: ["setrange", key, self.position(), self.value()],
            lambda: ["getbit", key, self.position()],
            lambda: ["setbit", key, self.position(), self.choice([0, 1, 1, 2, "x"])],
            lambda: ["bitcount", key, self.position(), self.position(),
                     self.choice(["bit", "BYTE", "what"])][:self.randint(2, 5)],
            lambda: self.choice([["ping"], ["ping", self.value()], ["echo", self.value()],
                                 ["time"]]),
        ])()

    def command(self):
        words, damage = self.valid(), self.random()
        if damage < 0.03:
            return words[:self.randint(1, len(words))]
        return words + ["extra"] if damage < 0.05 else words

    def block(self):
        self.only_key = key = self.key()
        commands = [self.valid() for _ in range(self.randint(0, 5))]
        self.only_key = None
        return key, commands

    def script(self):
        if self.random() < 0.4:
            return [self.choice(["eval", "eval", "eval_ro"]),
                    self.choice(SHEBANGS) + self.choice(KEY_SCRIPTS),
                    self.choice([1] * 9 + [3, -1, "x"]), self.key(), self.value()]
        pattern = "".join([self.choice(["", "", "^"]),
                           *self.choices(LUA_PATTERN_PARTS, k=self.randint(0, 4)),
                           self.choice(["", "", "$"])])
        if "%1" in pattern:  # a reference to an open capture is an error only if Lua gets to it
            pattern = "(b)" + pattern
        text = "".join(self.choices("aabb1 .()", k=self.randint(0, 10)))
        return ["eval", self.choice(STRING_SCRIPTS), 0, text, pattern, self.randint(-3, 6)]

    def watch(self, key):
        meanwhile = [["get", key], ["set", key, self.value()], ["setnx", key, 1], ["del", key],
                     ["incr", key], ["persist", key], ["pexpire", key, -1], ["watch", key, key],
                     ["pexpire", key, self.time("px")], ["set", self.key(), 1], ["unwatch"],
                     ["watch"], ["discard"]]
        return [["watch", key], *self.choices(meanwhile, k=self.randint(0, 3))]

    def step(self):
        """Returns commands, each with those whose replies its own reply is an array of."""
        kind = self.random()
        if kind < 0.7:
            return [(self.command() if kind < 0.55 else self.script(), None)]
        if kind < 0.702:
            return [(self.choice([["flushdb"], ["flushall", "async"], ["flushdb", "x"]]), None)]
        key, commands = self.block()
        if kind < 0.85:
            words = [word for command in commands for word in (len(command), *command)]
            name, script = self.choice([("eval", RELAY), ("evalsha", RELAY_SHA)])
            return [([name + self.choice(["", "", "_ro"]), script, 1, key, *words], commands)]
        commands += self.choice([[]] * 8 + [[["get"]], [["eval", KEY_SCRIPTS[-1], 1, key, 1]]])
        before = self.watch(key) if self.random() < 0.4 else []
        return [*((command, None) for command in (*before, ["multi"], *commands)),
                (self.choice([["exec"]] * 9 + [["discard"]]), commands)]

    def pattern(self):
        return "".join(self.choices(PATTERN_PARTS, k=self.randint(1, 5)))

    def scan_options(self):
        options = [["match", self.pattern()]] * 6 + [
            ["count", self.choice([1, 7, 10**6, 0, -1, "x"])], ["match"], ["what", 1],
            ["type", self.choice(["string", "STRING", "hash"])]]
        return [word for option in self.sample(options, self.randint(0, 2)) for word in option]


def read(stream):
    """Returns a reply with its type, which Client would lose."""
    line = stream.readline()
    kind, text = line[:1], line[1:-2]
    assert line.endswith(b"\r\n"), "the connection was closed"
    if kind == b"$" and text != b"-1":
        return kind, stream.read(int(text) + 2)[:-2]
    if kind in b"*%" and text != b"-1":
        return kind, [read(stream) for _ in range(int(text) * (1 + (kind == b"%")))]
    return kind, text.split()[0] if kind == b"-" else text


def run(client, commands):
    client.socket.sendall(b"".join(map(encode, commands)))
    return [read(client.input) for _ in commands]


def scan(client, options):
    cursor, keys = b"0", set()
    while True:
        (kind, reply), = run(client, [["scan", cursor, *options]])
        if kind != b"*":
            return kind, reply
        cursor = reply[0][1]
        keys |= set(reply[1][1])
        if cursor == b"0":
            return kind, sorted(keys)


def agree(command, parts, ours, theirs, lag_ms):
    """The servers run a command up to lag_ms apart, which shifts a time that is relative."""
    are_arrays = isinstance(ours[1], list) and isinstance(theirs[1], list)
    if parts and are_arrays and len(ours[1]) == len(theirs[1]):
        return all(agree(part, None, *replies, lag_ms)
                   for part, *replies in zip(parts, ours[1], theirs[1]))
    name = command[0]
    if name == "time" and ours[0] == theirs[0] == b"*":
        mine, other = (int(seconds) * 1000 + int(micros) / 1000
                       for (_, seconds), (_, micros) in (ours[1], theirs[1]))
        return abs(mine - other) <= lag_ms + 2
    if ours != theirs and name.endswith(("ttl", "time")) and ours[0] == theirs[0] == b":":
        mine, other = int(ours[1]), int(theirs[1])
        is_exact = other < 0 or (name.endswith("time") and other in (*FIXED_MS, *FIXED_S))
        return not is_exact and abs(mine - other) <= (
            2 * lag_ms + 2 if name[0] == "p" else 2 * lag_ms / 1000 + 1)
    return ours == theirs


def compare(members, valkey, generator, count):
    counts, lag_ms = collections.Counter(), 0
    for client in (members[0].ask, valkey):
        assert client("script", "load", RELAY) == RELAY_SHA
    while counts.total() < count:
        clients = generator.choice(members).ask, valkey
        steps = [each for _ in range(generator.choice([1, 20, 100, 300]))
                 for each in generator.step()]
        commands = [command for command, _ in steps]
        start = time.monotonic()
        hello = ["hello", generator.choice([2, 3])]
        results = [run(client, [hello, *commands])[1:] for client in clients]
        lag_ms = max(lag_ms, (time.monotonic() - start) * 1000)
        options, pattern = generator.scan_options(), generator.pattern()
        steps += [(["scan", *options], None), (["keys", pattern], None)]
        for client, replies in zip(clients, results):
            (kind, keys), = run(client, [["keys", pattern]])
            replies += [scan(client, options), (kind, sorted(keys))]
        for index, ((command, parts), ours, theirs) in enumerate(zip(steps, *results)):
            assert agree(command, parts, ours, theirs, lag_ms), "\n".join(
                str(line)[:400] for line in (
                    *(each for each in commands[:index] if set(each[1:4]) & set(command[1:2])),
                    f"command {counts.total()}: {command}", *(parts or ()), f"kv: {ours}",
                    f"Valkey: {theirs}"))
            counts[command[0], ours[0] == b"-"] += 1
    return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--valkey", default="valkey-server")
    parser.add_argument("--commands", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch, \
            RedisServers(scratch, options.valkey) as servers, \
            KvCluster(os.path.abspath(options.program), scratch) as cluster:
        counts = compare(cluster.members, Client(servers.start().port), Generator(options.seed),
                         options.commands)
    errors = sum(count for (_, is_error), count in counts.items() if is_error)
    print(f"{counts.total():,} replies to {len({name for name, _ in counts})} commands agree, "
          f"of which {errors:,} are errors")


if __name__ == "__main__":
    main()
