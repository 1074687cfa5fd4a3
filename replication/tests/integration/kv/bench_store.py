#!/usr/bin/env python3
# Tier: long.
"""bench_store.py BUILD: the open-loop generator counts each outcome exactly, against a scripted
server, and replication/bench/servers/stress, restarts and round-trips run to their end on kv."""
import collections
import json
import socketserver
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT  # noqa: E402
from tests.harness.ports import free_port  # noqa: E402

SCRIPTS = ROOT / "replication/bench/servers"
BUILD = sys.argv[1]
KEYS = 30
REPLIES = [b"+OK\r\n", b"-OVERLOADED the server is busy; nothing was changed\r\n",
           b"-INDOUBT too few owners answered; the change may have happened\r\n"]


class Handler(socketserver.StreamRequestHandler):
    """Replies to each SET according to its key, unless the server is silent."""

    def handle(self):
        try:
            for line in self.rfile:
                if line.startswith(b"key:") and not self.server.is_silent:
                    self.wfile.write(REPLIES[int(line[4:]) % len(REPLIES)])
        except ConnectionError:
            pass


def serve(is_silent):
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
    server.daemon_threads, server.is_silent = True, is_silent
    server.socket.listen(4 * KEYS)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


def count(port, *options):
    """Writes each key once, with up to two retries. Returns the counters that are not zero."""
    output = subprocess.check_output(
        [f"{BUILD}/bench/bench_store_load", "-i20", "-r1000", "-a2", *options, "resp", "fill", "1",
         str(KEYS), str(KEYS), "8", "1", "1", str(port)], input=bytes(KEYS))
    totals = collections.Counter()
    for interval in map(json.loads, output.splitlines()):
        assert sum(number for _, number in interval["latencies_ms"]) == interval["succeeded"]
        totals.update({name: value for name, value in interval.items() if isinstance(value, int)})
    return dict(+totals)


for mode in ([], ["-d"]):
    counts = count(serve(is_silent=False), *mode)
    assert counts == {"offered": 30, "succeeded": 10, "rejected": 30, "in_doubt": 30,
                      "retried": 40}, counts
    counts = count(serve(is_silent=True), "-t10", "-t40", *mode)
    assert counts == {"offered": 30, "timed_out": 90, "retried": 60}, counts
counts = count(free_port(), "-d")
assert counts == {"offered": 30, "unsent": 90, "retried": 60}, counts

done = subprocess.run(
    [SCRIPTS / "stress", "overload", "--json", "--build", BUILD, "--directory", BUILD,
     *"--systems kv --delay-ms 0 --capacity 200 --multiples 2 --keys 200 --seconds 0.3".split()],
    stdout=subprocess.PIPE)
if done.returncode != 0:
    sys.exit(done.returncode)
row, = json.loads(done.stdout)["rows"]
cells = {cell["title"]: cell["value"] for cell in row["cells"]}
assert (row["system"], row["case"], cells["peak/s"]) == ("kv", "2x", 200), row
assert 0 < cells["of limit"] < 1, row

done = subprocess.run(
    [SCRIPTS / "restarts", "all", "--json", "--build", BUILD, "--directory", BUILD,
     *"--engines kv --keys 400 --writes 20 --runs 1 --clients 1 --seconds 0.2".split()],
    stdout=subprocess.PIPE, check=True)
rows = {(row["scenario"], row["case"]): {cell["title"]: cell["value"] for cell in row["cells"]}
        for row in json.loads(done.stdout)["rows"]}
assert len(rows) == 7, rows
assert rows["return", "kill -9"]["up s"] > 0 and "slowest" in rows["missed", "one write"], rows

done = subprocess.run(
    [SCRIPTS / "round-trips", "all", "--json", "--build", BUILD, "--directory", BUILD,
     *"--engines kv --keys 2000 --round-trip-ms 10 --seconds 2".split()],
    stdout=subprocess.PIPE, check=True)
trips = json.loads(done.stdout)["rows"]
assert [row["scenario"] for row in trips] == ["reads", "pipeline", "copies", "copies"], trips
assert all(cell["value"] > 0 for row in trips[1:] for cell in row["cells"]), trips
