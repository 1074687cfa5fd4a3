#!/usr/bin/env python3
# Tier: long.
"""applications.py PROGRAM SCENARIO: unmodified applications use kv or rocks through a failover.

These are not part of the test suite. `ccache` needs ccache and gcc. `sessions` needs node, and
NODE_PATH set to a directory with the packages express, express-session, connect-redis and redis."""
import http.cookiejar
import os
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

APPLICATION = """
const client = require("redis").createClient({url: "redis://127.0.0.1:" + process.argv[1]});
const store = new (require("connect-redis").RedisStore)({client});
const app = require("express")();
app.get("/count", (_, response) => store.length((_, count) => response.json(count)));
app.use(require("express-session")({store, secret: "test", resave: false, saveUninitialized: false,
                                    cookie: {maxAge: 3600 * 1000}}));
app.get("/visit", (request, response) =>
    response.json(request.session.visits = (request.session.visits || 0) + 1));
app.get("/brief", (request, response) => {
    request.session.cookie.maxAge = 1000;
    response.json(request.session.visits = 1);
});
app.get("/peek", (request, response) => response.json(request.session.visits || 0));
app.get("/logout", (request, response) => request.session.destroy(() => response.json(0)));
client.connect().then(() => {
    const server = app.listen(0, "127.0.0.1", () => console.log(server.address().port));
});
"""


def busiest_other(cluster):
    """The member other than the first that is the primary of the most keys."""
    client = cluster.members[0].ask
    cursor, keys = client("SCAN", 0, "COUNT", 1000)
    while cursor != "0":
        cursor, more = client("SCAN", cursor, "COUNT", 1000)
        keys += more
    primaries = client.pipeline([("PRIMARY", key) for key in keys])
    victim = max(cluster.members[1:], key=lambda member: primaries.count(member.name))
    assert victim.name in primaries
    print(f"killing the primary of {primaries.count(victim.name)} of {len(keys)} keys")
    return victim


def sessions(cluster, _):
    with subprocess.Popen(["node", "-e", APPLICATION, str(cluster.members[0].port)],
                          stdout=subprocess.PIPE) as node:
        try:
            check_sessions(cluster, f"http://127.0.0.1:{int(node.stdout.readline())}")
        finally:
            node.kill()


def check_sessions(cluster, url):
    def browser():
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}),
            urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
        return lambda path: int(opener.open(f"{url}/{path}", timeout=PATIENCE_S).read())

    users = [browser() for _ in range(150)]
    assert {user("visit") for user in users} == {1} and users[0]("count") == len(users)
    victim = busiest_other(cluster)
    assert browser()("brief") == 1
    victim.kill()
    assert {user("visit") for user in users} == {2}  # the first ones wait for the failover
    assert {user("peek") for user in users} == {2}  # connect-redis renews these with EXPIRE
    until(lambda: users[0]("count") != len(users) and "the brief session has not expired")
    assert users[0]("logout") == users[0]("peek") == 0 and users[0]("count") == len(users) - 1
    print(f"{len(users)} sessions survived, and no request failed")


def ccache(cluster, directory):
    port, sources = cluster.members[0].port, [f"unit{number}" for number in range(12)]
    environment = {"PATH": os.environ["PATH"], "CCACHE_DIR": f"{directory}/cache",
                   "CCACHE_REMOTE_STORAGE":
                   f"redis://127.0.0.1:{port}|connect-timeout=30000|operation-timeout=30000"}

    def run(*command):
        return subprocess.check_output(command, cwd=directory, env=environment, text=True)

    def build(names):
        """Starts without a local cache. Returns the counters and the object files."""
        shutil.rmtree(environment["CCACHE_DIR"], ignore_errors=True)
        for name in names:
            Path(f"{directory}/{name}.o").unlink(missing_ok=True)
            run("ccache", "gcc", "-c", f"{name}.c")
        stats = {name: int(count) for name, count in
                 map(str.split, run("ccache", "--print-stats").splitlines())}
        assert stats["remote_storage_error"] == stats["remote_storage_timeout"] == 0, stats
        return stats["cache_miss"], [Path(f"{directory}/{name}.o").read_bytes() for name in names]

    for name in sources:
        Path(f"{directory}/{name}.c").write_text(f'const char *{name} = "{name}";\n')
    misses, objects = build(sources[:8])
    assert misses == 8
    busiest_other(cluster).kill()
    misses, all_objects = build(sources)
    assert misses == 4 and all_objects[:8] == objects
    assert build(sources) == (0, all_objects)
    print("every result that was stored was a hit, during and after the failover")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch, \
            KvCluster(os.path.abspath(sys.argv[1]), scratch) as kv:
        {"sessions": sessions, "ccache": ccache}[sys.argv[2]](kv, scratch)
