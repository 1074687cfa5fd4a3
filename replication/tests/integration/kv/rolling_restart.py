#!/usr/bin/env python3
# Tier: long, started by tools/dev/client-libraries.
"""rolling_restart.py PROGRAM: stock cluster clients lose no write while each member restarts.

It needs a recent redis-py, and node with redis and ioredis in NODE_PATH. Each client increments
counters until its input ends, so a write that is lost or repeated shows in their sum."""
import json
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster, Member  # noqa: E402
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

KEYS = 50
# It does not wait for one reply before the next command, so some are always in flight.
NODE = """
const [name, keys, ...ports] = process.argv.slice(1), errors = [], writes = [];
const nodes = ports.map(port => ({host: "127.0.0.1", port: +port}));
const client = name == "ioredis" ? new (require("ioredis").Cluster)(nodes)
    : require("redis").createCluster({rootNodes: nodes.map(socket => ({socket}))});
client.on("error", () => {});
(async () => {
    await (name == "ioredis" ? client.ping() : client.connect());
    const timer = setInterval(() => {
        const key = name + writes.length % keys;
        const write = writes.length % 7 ? client.incr(key) : client.multi().incr(key).exec();
        writes.push(write.catch(error => errors.push(String(error))));
    }, 2);
    await new Promise(done => process.stdin.on("end", done).resume());
    clearInterval(timer);
    await Promise.all(writes);
    process.stdout.write(JSON.stringify([writes.length, errors]), () => process.exit());
})();
"""
PYTHON = """
import json, select, sys, redis.cluster
name, keys, *ports = sys.argv[1:]
client = redis.RedisCluster(
    startup_nodes=[redis.cluster.ClusterNode("127.0.0.1", int(port)) for port in ports])
writes, errors = 0, []
while not select.select([sys.stdin], [], [], 0.002)[0]:
    writes += 1
    try:
        client.incr(name + str(writes % int(keys)))
    except Exception as error:
        errors.append(repr(error))
print(json.dumps([writes, errors]))
"""
CLIENTS = {"node-redis": ["node", "-e", NODE], "ioredis": ["node", "-e", NODE],
           "redis-py": [sys.executable, "-c", PYTHON]}


def total(member: Member, name: str) -> int:
    return sum(int(value or 0) for value in member.ask("mget", *(
        f"{name}{number}" for number in range(KEYS))))


def await_progress(member: Member) -> None:
    wanted = {name: total(member, name) + 2 * KEYS for name in CLIENTS}
    until(lambda: [f"{name} has stalled" for name in CLIENTS if total(member, name) < wanted[name]])


def check(cluster: KvCluster) -> None:
    first = cluster.members[0]
    ports = [str(member.cluster_port) for member in cluster.members]
    clients = {name: subprocess.Popen([*command, name, str(KEYS), *ports], stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE) for name, command in CLIENTS.items()}
    try:
        await_progress(first)
        for member in cluster.members:
            member.stop(signal.SIGINT)
            await_progress(cluster.running()[0])
            member.start()
            cluster.await_down(0)
            cluster.settle()
            await_progress(member)
        results = {name: json.loads(client.communicate(timeout=PATIENCE_S)[0])
                   for name, client in clients.items()}
    finally:
        for client in clients.values():
            client.kill()
    for name, (writes, errors) in results.items():
        print(f"{name}: {len(errors)} of {writes} writes failed", *set(errors), sep="\n    ")
    for name, (writes, errors) in results.items():
        assert not errors and total(first, name) == writes, (name, total(first, name))


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as directory:
        cluster = KvCluster(sys.argv[1], directory, logged=True)
        for member in cluster.members:
            member.variables["KV_CLUSTER_PORT"] = str(free_port())
        with cluster:
            check(cluster)


if __name__ == "__main__":
    main()
