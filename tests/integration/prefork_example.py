#!/usr/bin/env python3
"""Runs examples/prefork.c against three Redis servers, as docs/followers.md sets them up."""
import os
import signal
import socket
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import DEADLINE_S, DaemonTest  # noqa: E402
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.process import Process  # noqa: E402

EXAMPLE = sys.argv.pop(1)
KEYS = [f"user:{i}" for i in range(30)]


class Prefork(DaemonTest):
    def launch(self, name, *command, **options):
        process = Process(name, self.path(name + ".log"))
        process.launch(command, **options)
        self.addCleanup(process.close)
        return process

    def start_server(self, name):
        port = free_port()
        self.start(name, "--meta", f"port={port}", "--health-serving=no")
        self.launch(f"check-{name}", ROOT / "examples/check-redis", port, env=os.environ | {
            "PATH": f"{TOOLS}:{os.environ['PATH']}", "HENGE_CONTROL": self.path(name + ".sock")})
        return self.launch(f"redis-{name}", "redis-server", "--bind", "127.0.0.1", "--port", port,
                           "--save", "", "--dir", self.work)

    def start_publisher(self):
        return self.start("router", "--weight", "0", "--view-file", self.path("view"))

    def ask(self, key):
        """Returns the worker, the server and the value."""
        with socket.socket() as client, client.makefile() as reply:
            client.settimeout(DEADLINE_S)
            if client.connect_ex(("127.0.0.1", self.port)) != 0:
                return "-", "-", "failed"
            client.sendall(key.encode() + b"\n")
            return reply.readline().split() or ("-", "-", "failed")

    def expect_routes(self, *, without=""):
        """Waits until every key is served by its first owner that is not excluded."""
        def is_served(key):
            _, server, value = self.ask(key)
            self.last_seen = f"{key}: {server} {value}; owners {self.owners[key]}"
            return value.isdigit() and server == next(
                owner for owner in self.owners[key] if owner not in without)
        self.until(f"routes without '{without}'", lambda: all(map(is_served, KEYS)))

    def look_up(self):
        replies = {key: self.json("a", "lookup", key, "-n", "3") for key in KEYS}
        owners = {key: [owner["name"] for owner in replies[key]["owners"]] for key in KEYS}
        return all(len(names) == 3 for names in owners.values()) and owners

    def test_other_machines_are_refused(self):
        for address in "0.0.0.0:6380", "[::]:6380":
            done = subprocess.run([EXAMPLE, self.path("view"), address], capture_output=True,
                                  text=True, timeout=DEADLINE_S)
            self.assertEqual(done.returncode, 2)
            self.assertIn("STORE_INSECURE_CLIENTS=yes", done.stderr)

    def test_a_hang_a_kill_and_a_reload(self):
        redis = {name: self.start_server(name) for name in "abc"}
        self.port = free_port()
        master = self.launch("master", EXAMPLE, self.path("view"), f"127.0.0.1:{self.port}")
        publisher = self.start_publisher()
        self.owners = self.until("three owners", self.look_up)
        self.assertEqual({owners[0] for owners in self.owners.values()}, set("abc"))
        self.expect_routes()

        redis["b"].pause()
        self.expect_routes(without="b")
        redis["b"].resume()
        self.expect_routes()

        redis["c"].kill()
        self.expect_routes(without="c")

        # New workers route correctly even while there is no publisher.
        publisher.kill()
        publisher.wait()
        self.until("a warning", lambda: self.ask("probe") and "overdue" in master.log())
        old = subprocess.check_output(["pgrep", "-P", str(master.child.pid)], text=True).split()
        self.assertEqual(len(old), 4)
        master.signal(signal.SIGHUP)
        self.until("new workers", lambda: self.ask("probe")[0] not in old + ["-"])
        self.expect_routes(without="c")

        # The whole host of b fails.
        self.start_publisher()
        self.daemons["b"].kill()
        redis["b"].kill()
        self.expect_routes(without="bc")
        master.stop(signal.SIGTERM)


if __name__ == "__main__":
    unittest.main()
