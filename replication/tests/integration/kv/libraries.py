#!/usr/bin/env python3
"""Stock libraries for locks, rate limits and caches use kv or rocks, before and after a failover.

Each runs with its default options, in a process of its own. Only those that are named as batches
use a member with multi_across_keys = pipeline. tools/dev/client-libraries installs and runs all."""
import argparse
import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from urllib.request import urlopen

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

NODE = """
const assert = require("assert"), [name, url] = process.argv.slice(1);
const keys = [...Array(12).keys()].map(number => name + number);
const ioredis = () => new (require("ioredis"))(url);
const nodeRedis = () => require("redis").createClient({url}).connect();
const keyv = () => new (require("keyv").default)({store: new (require("@keyv/redis").default)(url)},
                                                 {throwOnErrors: true});
const eachKey = check => async () => { for (const key of keys) await check(key); };

function flexible(options) {
    const {RateLimiterRedis} = require("rate-limiter-flexible");
    const limiter = new RateLimiterRedis({points: 2, duration: 1000, ...options});
    return eachKey(async key => {
        await limiter.consume(key, 2);
        await assert.rejects(limiter.consume(key), refusal => refusal.consumedPoints == 3);
        assert((await limiter.get(key)).msBeforeNext > 0);
        await limiter.set(key, 1, 1000);
        assert.equal((await limiter.get(key)).remainingPoints, 1);
        await limiter.block(key, 1000);
        assert(await limiter.delete(key));
    });
}

const libraries = {
    redlock() {
        const Redlock = require("redlock"), client = ioredis();
        const [first, second] = [{}, {retryCount: 0}].map(each => new Redlock([client], each));
        return eachKey(async key => {
            const lock = await first.lock(key, 1e6);
            await assert.rejects(second.lock(key, 1e6), Redlock.LockError);
            await (await lock.extend(1e6)).unlock();
            await (await second.lock(key, 1e6)).unlock();
        });
    },
    async rate_limit_redis() {
        const client = await nodeRedis(), {RedisStore} = require("rate-limit-redis");
        const store = new RedisStore({sendCommand: (...words) => client.sendCommand(words)});
        await store.init({windowMs: 1e6});
        return eachKey(async key => {
            for (const n of [1, 2, 3]) assert.equal((await store.increment(key)).totalHits, n);
            await store.decrement(key);
            assert.equal((await store.get(key)).totalHits, 2);
            await store.resetKey(key);
        });
    },
    flexible_on_ioredis: () => flexible({storeClient: ioredis()}),
    flexible_on_node_redis: async () =>
        flexible({storeClient: await nodeRedis(), useRedisPackage: true}),
    keyv() {
        const cache = keyv();
        return eachKey(async key => {
            assert(await cache.set(key, "value", 1e6) && await cache.get(key) == "value");
            await cache.clear();
            assert(!await cache.has(key));
        });
    },
    keyv_batches() {
        const cache = keyv();
        return async () => {
            await cache.setMany(keys.map(key => ({key, value: key, ttl: 1e6})));
            assert.deepEqual(await cache.getMany(keys), keys);
            assert((await cache.hasMany(keys)).every(Boolean) && await cache.deleteMany(keys));
            assert(!(await cache.hasMany(keys)).some(Boolean));
        };
    },
};

(async () => {
    const check = await libraries[name]();
    for await (const _ of require("readline").createInterface({input: process.stdin})) {
        await check();
        console.log("ok");
    }
    process.exit();
})();
"""
PHP = """
set_error_handler(function ($_, $message) { throw new Exception($message); });
$port = parse_url($argv[1], PHP_URL_PORT);
foreach (["session.save_handler" => "redis", "session.save_path" => "tcp://127.0.0.1:$port",
          "redis.session.locking_enabled" => 1, "session.use_cookies" => 0] as $name => $value) {
    ini_set($name, $value);
}
$observer = new Redis();
$observer->connect("127.0.0.1", $port);
for ($round = 0; fgets(STDIN); $round++) {
    for ($visit = 0; $visit < 24; $visit++) {
        session_id($id = "round{$round}user" . $visit % 12);
        session_start();
        $was_locked = $observer->exists("PHPREDIS_SESSION:{$id}_LOCK");
        $visits = $_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1;
        session_write_close();
        if (!$was_locked || $observer->exists("PHPREDIS_SESSION:{$id}_LOCK")
            || $visits != intdiv($visit, 12) + 1) {
            throw new Exception("the lock or the session is wrong");
        }
    }
    fwrite(STDOUT, "ok\\n");
}
"""
RUBY = """
require "active_support/all"
cache = ActiveSupport::Cache::RedisCacheStore.new(
  url: ARGV[0], error_handler: ->(exception:, **) { raise exception })
values = (0...12).to_h { |number| ["rails#{number}", number] }
while STDIN.gets
  cache.write_multi(values)
  raise "read" unless cache.read_multi(*values.keys) == values && cache.fetch("new") { 7 } == 7
  raise "increment" unless (1..3).all? { |n| cache.increment("n", 1, expires_in: 1000) == n }
  cache.delete_matched("rails1*")
  raise "delete_matched" if cache.exist?("rails10") || !cache.exist?("rails2")
  cache.clear
  raise "clear" unless cache.read_multi(*values.keys).empty?
  STDOUT.puts "ok"
  STDOUT.flush
end
"""
IN_PYTHON = ["redis_py_lock", "redis_py_pipeline", "limits", "django_redis", "django",
             "django_batches", "flask_caching"]
IN_NODE = ["redlock", "rate_limit_redis", "flexible_on_ioredis", "flexible_on_node_redis", "keyv",
           "keyv_batches"]
BATCHES = {"redis_py_pipeline", "django_batches", "keyv_batches"}


def command_of(name, python):
    if name in IN_PYTHON:
        return [python, "-B", str(Path(__file__).with_name("python_libraries.py")), name]
    return {"php_sessions": ["php", "-r", PHP], "rails": ["ruby", "-e", RUBY]}.get(
        name, ["node", "-e", NODE, name])


def monitor(member, exporter):
    """The Prometheus exporter and `redis-cli --stat` show the number of keys."""
    member.ask.write({"monitored": "value"})
    keys, address = member.ask("dbsize"), f"127.0.0.1:{free_port()}"

    def problem():
        try:
            with urlopen(f"http://{address}/metrics", None, PATIENCE_S) as page:
                lines = set(page.read().decode().splitlines())
        except OSError as error:
            return error
        return {"redis_up 1", f'redis_db_keys{{db="db0"}} {keys}'} - lines

    with ExitStack() as stack:
        stack.callback(stack.enter_context(subprocess.Popen(
            [exporter, "-redis.addr", f"127.0.0.1:{member.port}", "-web.listen-address", address],
            stderr=subprocess.DEVNULL)).kill)
        until(problem)
        stat = stack.enter_context(subprocess.Popen(
            ["stdbuf", "-oL", "redis-cli", "-p", str(member.port), "--stat"],
            stdout=subprocess.PIPE, text=True))
        stack.callback(stat.kill)
        row = [stat.stdout.readline() for _ in range(3)][-1].split()
        assert row[0] == str(keys) and row[1].endswith("M") and int(row[4]) > 0, row


def main():
    names = [*IN_PYTHON, *IN_NODE, "php_sessions", "rails"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("names", nargs="*", metavar="LIBRARY", help=f"default: {' '.join(names)}")
    parser.add_argument("--python", default="/usr/bin/python3")
    parser.add_argument("--exporter", help="the Prometheus Redis exporter, to check INFO too")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch, ExitStack() as stack:
        cluster = KvCluster(options.program, scratch, logged=True)
        strict, victim, batching = cluster.members
        batching.variables["KV_MULTI_ACROSS_KEYS"] = "pipeline"
        stack.enter_context(cluster)
        clients = {}
        for name in options.names or names:
            url = f"redis://127.0.0.1:{(batching if name in BATCHES else strict).port}"
            clients[name] = stack.enter_context(subprocess.Popen(
                [*command_of(name, options.python), url], text=True, stdin=subprocess.PIPE,
                stdout=subprocess.PIPE))
            stack.callback(clients[name].kill)
        for phase in ("before", "after"):
            if phase == "after":
                victim.kill()
                cluster.await_down(1)
            for name, client in clients.items():  # one at a time, because some clear the cache
                print(file=client.stdin, flush=True)
                assert (line := client.stdout.readline()) == "ok\n", (name, phase, line)
            if options.exporter:
                monitor(strict, options.exporter)
            print(f"{phase} the failover: {', '.join(clients)}"
                  + ", exporter, redis-cli --stat" * bool(options.exporter))


if __name__ == "__main__":
    main()
