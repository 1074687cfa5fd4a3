#!/usr/bin/python3
# Tier: long, started by hand.
"""Stock Redis clients use a password and TLS through a failover, in standalone and cluster mode.

    stock_clients.py /usr/bin/henge-kv
    REDISCLI_AUTH=... stock_clients.py --address HOST:PORT --cacert FILE --fail 'COMMAND'

The first form starts three members. The second uses a running cluster, in which it writes keys
under stock/; the shell command must kill a member other than the one at --address.

It needs redis-py, valkey-cli or redis-cli, and node with ioredis in NODE_PATH. --client adds a
program that uses another library, such as go-redis. That is run with the arguments
`standalone|cluster URL CACERT`. For each input line `KEY VALUE`, it sets and gets the key, and
prints the value, or "-" and an error."""
import argparse
import logging
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import quote

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import ProtectedCluster  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402
from routing import ClientLoad  # noqa: E402

LARGE = "x" * (4 << 20)
IOREDIS = """
const Redis = require("ioredis"), [mode, url, cacert] = process.argv.slice(1);
const tls = {ca: require("fs").readFileSync(cacert)}, parts = new URL(url);
const [username, password] = [parts.username, parts.password].map(decodeURIComponent);
const client = mode != "cluster" ? new Redis(url, {tls}) : new Redis.Cluster(
    [{host: parts.hostname, port: parts.port}],
    {dnsLookup: (name, done) => done(null, name), redisOptions: {tls, username, password}});
client.on("error", () => {});
(async () => {
    const large = "x".repeat(4 << 20), keys = [...Array(300).keys()].map(n => "stock/io" + n);
    await Promise.all([client.set("stock/io", large), ...keys.map(key => client.set(key, key))]);
    require("assert")(await client.get("stock/io") == large);
    for await (const line of require("readline").createInterface({input: process.stdin})) {
        const [key, value] = line.split(" ");
        console.log(await client.set(key, value).then(() => client.get(key)).catch(e => "-" + e));
    }
    client.disconnect();
})();
"""


def with_redis_py(mode, url, cacert):
    # With dynamic startup nodes, redis-py 4.3.4 never recovers if the first of them is killed.
    kind, extra = ((redis.RedisCluster, {"dynamic_startup_nodes": False}) if mode == "cluster"
                   else (redis.Redis, {}))
    client = kind.from_url(url, ssl_ca_certs=cacert, ssl_check_hostname=True,
                           decode_responses=True, **extra)
    pipeline = client.pipeline(transaction=False).set("stock/py", LARGE)
    for number in range(300):
        pipeline.set(f"stock/py{number}", number)
    assert all(pipeline.execute()) and client.get("stock/py") == LARGE
    return lambda key, value: client.set(key, value) and client.get(key)


def with_cli(arguments):
    def step(key, value):
        done = subprocess.run(arguments, input=f"set {key} {value}\nget {key}\n", text=True,
                              capture_output=True, timeout=PATIENCE_S)
        lines = [line for line in done.stdout.splitlines() if line and "Redirected" not in line]
        if done.stderr or lines[0] != "OK" or not lines[-1].isdigit():
            raise RuntimeError(done.stderr + " ".join(lines))
        return lines[-1]
    return step


def with_program(arguments):
    """The program exits at the end of its input, and so with this process."""
    program = subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def step(key, value):
        print(key, value, file=program.stdin, flush=True)
        if (line := program.stdout.readline().strip())[:1] in ("", "-"):
            raise RuntimeError(line or "it has exited")
        return line
    return step


def drill(options, host, port, user, password, fail):
    observer = Client(port, host, tls=ssl.create_default_context(cafile=options.cacert))
    assert observer("get", "stock/py").startswith("-NOAUTH")
    assert observer("auth", user, password) == "OK"
    ports = {"standalone": port}
    if isinstance(slots := observer("cluster", "slots"), list):
        me = observer("cluster", "myid")
        ports["cluster"] = next(node[1] for _, _, node in slots if node[2] == me)
    cli, steps = shutil.which("valkey-cli") or "redis-cli", {}
    for mode, port in ports.items():
        url = f"rediss://{quote(user, safe='')}:{quote(password, safe='')}@{host}:{port}"
        arguments = [mode, url, options.cacert]
        steps[f"redis-py-{redis.__version__}/{mode}"] = with_redis_py(*arguments)
        steps[f"ioredis/{mode}"] = with_program(["node", "-e", IOREDIS, *arguments])
        steps[f"{Path(cli).name}/{mode}"] = with_cli(
            [cli, "--tls", "--cacert", options.cacert, "-h", host, "-p", str(port), "--user", user,
             "-a", password, "--no-auth-warning", *["-c"] * (mode == "cluster")])
        for program in options.client:
            steps[f"{Path(program).name}/{mode}"] = with_program([program, *arguments])
    loads = [ClientLoad("stock/" + name, step) for name, step in steps.items()]
    for load in loads:
        until(lambda: load.successes < 20 and not load.errors and f"{load.name} is stuck")
        assert not load.errors, (load.name, load.errors[0])
    epoch = observer.info()["epoch"]
    fail()
    until(lambda: observer.info()["epoch"] == epoch and "there has been no failover")
    for load in loads:
        load.await_streak()
    for load in loads:
        load.stopping.set()
        load.join()
        print(f"{load.name}: {load.successes} steps, {len(load.errors)} errors",
              *sorted(set(load.errors)), sep="\n    ")
        assert not load.wrong, load.wrong


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", nargs="?")
    for name in ("--address", "--cacert", "--fail"):
        parser.add_argument(name)
    parser.add_argument("--host", default="localhost",
                        help="a name for 127.0.0.1, which the three members announce")
    parser.add_argument("--user", default="default")
    parser.add_argument("--client", action="append", default=[], metavar="PROGRAM")
    options = parser.parse_args()
    logging.disable()  # redis-py logs every redirection as an exception
    if not options.program:
        if not (options.address and options.cacert and options.fail):
            parser.error("give a program, or --address, --cacert and --fail")
        host, _, port = options.address.rpartition(":")
        return drill(options, host, int(port), options.user, os.environ["REDISCLI_AUTH"],
                     lambda: subprocess.run(options.fail, shell=True, check=True))
    with tempfile.TemporaryDirectory() as directory:
        cluster = ProtectedCluster(options.program, directory, variables={
            "KV_CLUSTER_PORT": "0", "KV_ANNOUNCE_HOST": options.host})
        # redis-py replaces "localhost" with its address before it verifies the certificate.
        names = f"DNS:{options.host}" + ",IP:127.0.0.1" * (options.host == "localhost")
        cluster.certificates.issue(cluster.certificates.cert, "extendedKeyUsage=serverAuth", names)
        cluster.tls.check_hostname = False
        options.cacert = cluster.certificates.ca
        with cluster:
            drill(options, options.host, cluster.members[0].port, "app", cluster.USER_PASSWORD,
                  cluster.members[1].kill)


if __name__ == "__main__":
    main()
