#!/usr/bin/python3
"""routing.py PROGRAM SCENARIO: Redis Cluster routing, for kv and rocks.

`clients` needs redis-cli, redis-benchmark and redis-py. `ioredis` is not part of the test suite; it
needs node, and NODE_PATH set to a directory that has the ioredis package."""
import binascii
import logging
import os
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster, Member  # noqa: E402
from replication.tests.harness.redis_servers import SLOTS  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

KEYS = [f"key{number}" for number in range(200)] + [f"{{tag}}{number}" for number in range(100)]
VALUES = {key: key.upper() for key in KEYS}


def expect_exit(member, cluster_port, complaint):
    done = member.run_to_exit(KV_CLUSTER_PORT=cluster_port)
    assert done.returncode == 1 and complaint in done.stderr, done


class RoutingCluster(KvCluster):
    def __init__(self, program, directory):
        super().__init__(program, directory, controlled=True, variables={"KV_CLUSTER_PORT": "0"})

    def forwarded(self):
        """With several threads, operations_forwarded also counts the hops between them."""
        infos = [member.info() for member in self.running()]
        return sum(info["cluster_forwarded"] +
                   (info["operations_forwarded"] if info.get("shards", 1) == 1 else 0)
                   for info in infos)

    def await_direct(self, work):
        """Repeats work() until it has completed without a forwarded command."""
        def problem():
            before = self.forwarded()
            work()
            return self.forwarded() != before and "commands are still forwarded"
        until(problem)


def slot_of(key):
    tag = key.partition("{")[2].partition("}")
    return binascii.crc_hqx((tag[0] if tag[0] and tag[1] else key).encode(), 0) % SLOTS


def slots_by_port(ranges):
    table = [port for first, last, port in sorted(ranges) for _ in range(first, last + 1)]
    assert len(table) == SLOTS and min(ranges)[0] == 0, ranges
    return table


def tables_of(client):
    """The cluster port of each slot, according to CLUSTER SLOTS, SHARDS and NODES."""
    slots, shards, nodes = (client("cluster", name) for name in ("slots", "shards", "nodes"))
    lines = [line.split() for line in nodes.splitlines()]
    assert [line[0] for line in lines if "myself" in line[2]] == [client("cluster", "myid")]
    return [slots_by_port(ranges) for ranges in (
        [(first, last, node[1]) for first, last, node in slots],
        [(first, last, node[node.index("port") + 1]) for _, bounds, _, (node,) in shards
         for first, last in zip(bounds[::2], bounds[1::2])],
        [(int(text.split("-")[0]), int(text.split("-")[-1]),
          int(line[1].split(":")[1].split("@")[0]))
         for line in lines for text in line[8:]])]


def await_redirections(cluster):
    """All members have one table, which names each key's primary, and redirect according to it."""
    ports = {member.name: member.cluster_port for member in cluster.running()}

    def problem():
        table = tables_of(cluster.running()[0].direct)[0]
        if set(table) != set(ports.values()):
            return f"the table has the ports {set(table)}"
        for member in cluster.running():
            if tables_of(member.direct) != [table] * 3:
                return "the tables differ"
            primaries = member.ask.pipeline([("primary", key) for key in KEYS])
            replies = member.direct.pipeline([("get", key) for key in KEYS])
            for key, primary, reply in zip(KEYS, primaries, replies):
                port = table[slot_of(key)]
                moved = f"-MOVED {slot_of(key)} 127.0.0.1:{port}"
                if ports.get(primary) != port or \
                        reply != (VALUES[key] if port == member.cluster_port else moved):
                    return f"{key} on {member.name}: {primary}, {reply}"
    until(problem)


def check_ioredis_batches(member: Member) -> None:
    """Those on several slots are forwarded, unless they would overtake a redirected command."""
    keys = [key for key in KEYS if member.ask("primary", key) != member.name][:3]
    batch, values = [("get", key) for key in keys], [VALUES[key] for key in keys]
    with Client(member.cluster_port) as client:
        client("client", "setinfo", "lib-name", "ioredis(framework)")
        client("client", "setinfo", "lib-ver", "5.8.0")
        assert all(reply.startswith("-MOVED") for reply in client.pipeline([batch[0]] * 2))
        until(lambda: client.pipeline(batch) != values and "batches are redirected")
        until(lambda: [reply for reply in (client(*batch[0]), *client.pipeline(batch))
                       if not reply.startswith("-MOVED")])


def protocol(program, directory):
    with RoutingCluster(program, directory) as cluster:
        first, second, _ = cluster.members
        for key in ("", "123456789", "{a}b", "x{a}{b}", "{}a", "a{}{b}", "{{a}}", "a{b", "}a{b}"):
            assert first.ask("cluster", "keyslot", key) == slot_of(key), key
        assert slot_of("123456789") == 0x31C3  # the check value of CRC-16/XMODEM
        assert "cluster_state:ok" in first.ask("cluster", "info")
        assert first.ask("cluster", "meet", "x").startswith("-ERR unknown subcommand")
        assert first.ask("command", "info", "del", "nothing") == \
            [["del", -2, ["write"], 1, -1, 1, [], [], [], []], None]
        first.ask.write(VALUES)
        await_redirections(cluster)
        for member in cluster.members:
            member.ask.check(VALUES)  # even on a connection that has fetched the slots
            assert member.direct("exists", *KEYS) == len(KEYS)
        check_ioredis_batches(first)

        done = first.henge("lookup", "key0")
        assert done.returncode != 0 and "its own function" in done.stderr, done

        # A member with the other hash stays out, and so do files that were written under it.
        joiner = cluster.add("kv-3", "zone-0")
        expect_exit(joiner, "", "KV_CLUSTER_PORT")
        second.kill()
        expect_exit(second, "", "KV_CLUSTER_PORT")
        second.start()
        cluster.settle()
        await_redirections(cluster)

        # Without a quorum, a cluster client is told to retry.
        first.kill()
        first.start(KV_TIMEOUT_MS="300")
        watchers = [Client(first.port), Client(first.cluster_port)]
        for watcher in watchers:
            until(lambda: not any(watcher.pipeline([("unwatch",), ("watch", key)]) == ["OK"] * 2
                                  for key in KEYS[:20]) and "no key can be watched")
        for member in cluster.members[1:3]:
            member.kill()
        until(lambda: not (got := first.direct("get", "key0")).startswith("-CLUSTERDOWN") and got)
        assert first.ask("get", "key0").startswith("-NOREPLICAS")

        # A member that reaches no other does not claim their slots.
        until(lambda: "cluster_state:fail" not in first.ask("cluster", "info") and "still ok")
        for table in ("slots", "shards", "nodes"):
            assert first.direct("cluster", table).startswith("-CLUSTERDOWN"), table

        # A client that resent a watched block, as it does after those errors, would skip the check.
        for watcher in watchers:
            assert (got := watcher.pipeline([("multi",), ("ping",), ("exec",)])[-1]) is None, got


def ring(program, directory):
    """A cluster without a cluster port cannot be given one, and loses nothing in the attempt."""
    with KvCluster(program, directory, size=1, TOPOLOGY_REPLICAS=1) as cluster:
        (member,) = cluster.members
        member.ask.write(VALUES)
        assert "disabled" in member.ask("cluster", "slots")
        assert member.info()["cluster_enabled"] == 0
        expect_exit(cluster.add("kv-1", "zone-1"), "0", "KV_CLUSTER_PORT")
        member.kill()
        expect_exit(member, "0", "KV_CLUSTER_PORT")
        member.start()
        member.ask.check(VALUES)


class ClientLoad(threading.Thread):
    """Calls step(key, value) for each key in turn. It writes the key, and returns what it reads."""

    def __init__(self, name, step):
        super().__init__(daemon=True)
        self.name, self.step = name, step
        self.successes, self.errors, self.wrong = 0, [], []
        self.stopping = threading.Event()
        self.start()

    def run(self):
        while not self.stopping.wait(0.02):
            number = self.successes + len(self.errors)
            key, value = f"{self.name}/{number}", str(number)
            try:
                if (got := self.step(key, value)) != value:
                    self.wrong.append((key, got))
                self.successes += 1
            except Exception as error:
                self.errors.append(f"{type(error).__name__}: {error}")

    def await_streak(self):
        """Returns once the client has used enough keys in a row to have reached every member."""
        def problem():
            wanted, errors = self.successes + 20, len(self.errors)
            until(lambda: self.successes < wanted and len(self.errors) == errors and "no progress")
            return self.errors[errors:]
        until(problem)


def drill(cluster, loads, between=lambda: None):
    """Adds a member, and then kills one. Prints the errors that the clients saw."""
    def add():
        cluster.add("kv-3", "zone-0").start()
        cluster.settle()

    def kill():
        cluster.members[1].kill()
        cluster.await_down(1)

    for name, event in (("scale-out", add), ("failover", kill)):
        seen = [len(load.errors) for load in loads]
        event()
        cluster.await_direct(lambda: [load.await_streak() for load in loads])
        cluster.await_direct(between)
        for load, count in zip(loads, seen):
            errors = load.errors[count:]
            print(f"{name}: {load.name}: {load.successes} steps so far; "
                  f"{len(errors)} errors {sorted(set(errors))}", flush=True)
            assert not load.wrong, load.wrong
    for load in loads:
        load.stopping.set()
        load.join()


def clients(program, directory):
    from redis.cluster import RedisCluster
    logging.disable()  # redis-py logs every redirection as an exception
    with RoutingCluster(program, directory) as cluster:
        seed = cluster.members[0]
        # With dynamic startup nodes, redis-py 4.3.4 never recovers if the first of them is killed.
        library = RedisCluster("127.0.0.1", seed.port, decode_responses=True,
                               dynamic_startup_nodes=False)

        def with_library(key, value):
            library.set(key, value)
            return library.get(key)

        def with_cli(key, value):
            done = subprocess.run(["redis-cli", "-c", "-p", str(seed.cluster_port)], text=True,
                                  input=f"set {key} {value}\nget {key}\n", capture_output=True,
                                  timeout=PATIENCE_S)
            lines = [line for line in done.stdout.splitlines() if line and "Redirected" not in line]
            if done.stderr or lines[0] != "OK" or not lines[-1].isdigit():
                raise RuntimeError(done.stderr + " ".join(lines))
            return lines[-1]

        def benchmark():
            # It exits if slots move to a member that it does not know, so it may need a rerun.
            until(lambda: (done := subprocess.run(
                ["redis-benchmark", "--cluster", "-p", str(seed.cluster_port), "-t", "set,get",
                 "-n", "200", "-c", "8", "-r", "100", "-q"], capture_output=True, text=True,
                timeout=PATIENCE_S)).returncode != 0 and done)

        seed.ask.write(VALUES)
        drill(cluster, [ClientLoad("redis-py", with_library), ClientLoad("redis-cli", with_cli)],
              benchmark)
        assert [library.get(key) for key in KEYS] == list(VALUES.values())
        assert library.exists("{tag}1", "{tag}2", "{tag}none") == 2
        await_redirections(cluster)
        assert library.cluster_shards() and library.cluster_nodes()  # it can parse them


IOREDIS = """
const cluster = new (require("ioredis").Cluster)([{host: "127.0.0.1", port: process.argv[1]}]);
require("readline").createInterface({input: process.stdin}).on("line", (line) => {
    const [key, value] = line.split(" ");
    cluster.set(key, value).then(() => cluster.get(key))
        .then(console.log, (error) => console.log("-" + error));
}).on("close", () => cluster.disconnect());
"""


def ioredis(program, directory):
    with RoutingCluster(program, directory) as cluster, subprocess.Popen(
            ["node", "-e", IOREDIS, str(cluster.members[1].port)], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True) as node:
        def step(key, value):
            print(key, value, file=node.stdin, flush=True)
            if (line := node.stdout.readline().strip())[:1] in ("", "-"):
                raise RuntimeError(line)
            return line
        drill(cluster, [ClientLoad("ioredis", step)])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        {each.__name__: each for each in (protocol, ring, clients, ioredis)}[sys.argv[2]](
            os.path.abspath(sys.argv[1]), scratch)
