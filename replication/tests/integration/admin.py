#!/usr/bin/env python3
"""admin.py APPLICATION KV: henge/admin.h, in admin_application.c and in kv.

Instead of measuring delays, the tests check that the application makes progress while a callback or
a client is still stuck.
"""
import json
import os
import re
import select
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness import ROOT, web  # noqa: E402
from tests.harness.daemons import henge  # noqa: E402
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.process import Process, henge_variables  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

APPLICATION, KV = map(os.path.abspath, sys.argv[1:3])
MANIFEST = (ROOT / "replication/examples/kv/deploy/kubernetes.yaml").read_text()
PROBE = re.search(r'readinessProbe:\s+httpGet: {path: "(.*?)"', MANIFEST)[1]
ORDERED_PROBE = "/readyz?exclude=not_joined"


def get(port, path):
    return "%d %s" % web.fetch("127.0.0.1", port, path)


def expect(pattern, function, *arguments):
    def problem():
        text = function(*arguments)
        return not re.search(pattern, text) and f"{pattern!r} is not in {text[-1500:]!r}"
    until(problem)


class Case(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="henge-admin.")
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)

    def henge(self, *words):
        done = henge("-s", self.directory / "a.sock", *words)
        return done.stdout + done.stderr


class Application(Case):
    def spawn(self, name, **settings):
        settings = {"name": name, "bind": "127.0.0.1:0", "insecure": "yes", "threads": 1} | settings
        process = Process(name, f"{self.directory}/{name}.log")
        Path(process.log_path).write_text("")
        self.addCleanup(process.close)
        return process.launch([APPLICATION], cwd=self.directory,
                              env=os.environ | henge_variables(settings))

    def log(self, name="a"):
        return (self.directory / f"{name}.log").read_text()

    def start(self, name, **settings):
        process = self.spawn(name, **settings)
        expect(r"open \[", self.log, name)
        return process

    def spawn_managed(self, **settings):
        self.process = self.start("a", control="a.sock", http=0, topology_replicas=1,
                                  topology_store=f"file://{self.directory}/topology",
                                  topology_init_members=1, **settings)
        self.port = int(re.search(r"open \[http://127.0.0.1:(\d+)/", self.log())[1])

    def start_managed(self, **settings):
        self.spawn_managed(**settings)
        expect("^200 ready", get, self.port, "/readyz")
        expect("; settled", self.henge, "status")

    def touch(self, *names):
        for name in names:
            (self.directory / name).touch()

    def remove(self, *names):
        for name in names:
            (self.directory / name).unlink()

    def test_callbacks_that_fail_or_hang(self):
        self.start_managed()
        expect('app_items{node="a"} 7', get, self.port, "/metrics")
        self.assertIn("does not support 'henge reload'", self.henge("reload"))

        self.touch("metrics.fail", "ready.fail", "drain.fail")
        expect(r"(?s)^200 .*henge_members_alive.*metrics_ok\S+ 0\n# [^\n]*out of order\n$",
               get, self.port, "/metrics")
        expect("^503 application_not_ready: .*out of order", get, self.port, "/readyz")
        expect("^200 ready", get, self.port, "/readyz?exclude=application_not_ready")
        expect("(?s)WARNING.*the application is not ready", self.henge, "check")
        expect("drain: drain is.*out of order", self.henge, "drain")
        self.remove("metrics.fail", "ready.fail", "drain.fail")

        self.touch("metrics.hang", "ready.hang", "drain.hang")
        expect("^503 .*ready callback has still not returned", get, self.port, "/readyz")
        expect("metrics callback has still not returned", get, self.port, "/metrics")
        expect("drain callback has still not returned", self.henge, "drain")
        expect("^200", get, self.port, "/healthz")
        expect("recorded in epoch", self.henge, "topology", "hold")
        expect("held 1", self.log)
        self.remove("metrics.hang", "ready.hang", "drain.hang")
        expect("^200 ready", get, self.port, "/readyz")
        expect("app_items", get, self.port, "/metrics")
        self.touch("drain.fail")  # commands run one at a time, so wait for the hung one to return
        expect("drain: drain is.*out of order", self.henge, "drain")

        self.assertIn("a has left", self.henge("leave"))
        self.assertEqual(self.process.wait(PATIENCE_S), 0, self.log())
        self.assertFalse((self.directory / "a.sock").exists())
        self.assertRaises(ConnectionError, get, self.port, "/")

    def test_a_condition_of_the_application(self):
        self.start("a", control="a.sock", http=0)
        port = int(re.search(r"open \[http://127.0.0.1:(\d+)/", self.log())[1])
        expect("^200 ready", get, port, "/readyz?exclude=app.database_down")
        expect("^400 unknown condition", get, port, "/readyz?exclude=app.databse_down")
        expect('name="app.database_down",severity="critical"} 0', get, port, "/metrics")

        self.touch("database.fail")
        expect("^503 app.database_down: db1 is down; start it", get, port, "/readyz")
        expect("^200 ready", get, port, "/readyz?exclude=app.database_down")
        expect('name="app.database_down",severity="critical"} 1', get, port, "/metrics")
        expect(r"CRITICAL.*db1 is down.*\[app.database_down\]", self.henge, "check")
        expect(r"(?s)db1 is down \[app.database_down\].*start it", self.henge, "status")

        self.remove("database.fail")
        expect("^200 ready\n$", get, port, "/readyz")

    def test_a_stalled_event_loop_is_reported(self):
        self.start_managed()
        self.touch("loop.hang")
        expect("not polling its topology", self.henge, "topology", "show")
        self.assertIn("not polling its topology", self.henge("topology", "hold"))
        self.assertFalse(json.loads(self.henge("status", "--json"))["topology"]["is_settled"])
        self.assertIn("ALIVE", self.henge("members"))
        expect("^503 application_not_ready: .*not polling its topology", get, self.port, "/readyz")
        expect(r"henge_application_ready\S+ 0", get, self.port, "/metrics")
        expect("^200", get, self.port, "/healthz")
        self.remove("loop.hang")
        expect("^200 ready", get, self.port, "/readyz")
        expect("; settled", self.henge, "status")
        self.assertNotIn("hold", self.henge("topology", "history"))

    def test_liveness_overtakes_pending_scrapes(self):
        self.start_managed()
        self.touch("metrics.slow", "ready.slow")
        scrapes = [socket.create_connection(("127.0.0.1", self.port), PATIENCE_S)
                   for _ in range(40)]
        for scrape in scrapes:
            self.addCleanup(scrape.close)
            scrape.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")
        expect("^200", get, self.port, "/healthz")
        self.assertLess(len(select.select(scrapes, [], [], 0)[0]), len(scrapes) / 2)
        self.remove("metrics.slow", "ready.slow")
        for scrape in scrapes:
            self.assertRegex(scrape.recv(100), b"^HTTP/1.1 ")

    def test_an_omitted_topology_is_not_taken_for_gossip_mode(self):
        self.touch("topology.omitted")
        self.spawn_managed()
        expect("pass it to henge_admin_open", self.log)
        for command in ("ring", "status", "explain a", "explain --key key"):
            self.assertIn("cannot observe the topology", self.henge(*command.split()))
        expect("UNKNOWN - cannot observe the topology", self.henge, "check")

    def test_closed_standard_input(self):
        self.touch("stdin.closed")
        self.start_managed()

    def test_handlers_do_not_depend_on_how_the_application_treats_children(self):
        script = self.directory / "handler"
        script.write_text('#!/bin/sh\n[ "$HENGE_MEMBER" = exits ] && exit 3\nkill -HUP $$\n')
        script.chmod(0o755)
        for treatment in ("children.ignored", "children.reaped"):
            self.touch(treatment)
            processes = [self.start("a", control="a.sock", on_join=script)]
            address = json.loads(self.henge("info", "--json"))["address"]
            processes += [self.start(name, join=address) for name in ("exits", "dies")]
            expect("exited with status 3", self.log)
            expect("was killed by signal 1", self.log)
            self.assertNotIn("forked", self.log())
            for process in processes:
                process.kill()
                process.wait()
            self.remove(treatment)

    def test_a_restarted_member_is_not_ready_until_the_topology_counts_it(self):
        self.start_managed(data_dir=".")
        self.process.kill()
        self.process.wait()
        (self.directory / "topology").rename(self.directory / "away")
        self.spawn_managed(data_dir=".")
        expect("^503 application_not_ready: .*has not caught up", get, self.port, "/readyz")
        expect(r"henge_application_ready\S+ 0", get, self.port, "/metrics")
        expect("keys_unavailable", self.henge, "check")
        self.assertRegex(get(self.port, ORDERED_PROBE), "^503 application_not_ready")
        (self.directory / "away").rename(self.directory / "topology")
        expect(r"henge_application_ready\S+ 1", get, self.port, "/metrics")
        expect("^200 ready", get, self.port, "/readyz")

    def start_owner(self, name, owners):
        """Returns the process and its HTTP port. All but the first join through a."""
        (self.directory / name).mkdir(exist_ok=True)
        seed = {} if name == "a" else {"join": json.loads(self.henge("info", "--json"))["address"]}
        process = self.start(name, control=f"{name}.sock", http=0, data_dir=name,
                             topology_store=f"file://{self.directory}/topology",
                             topology_init_members=owners, **seed)
        return process, int(re.search(r"open \[http://127.0.0.1:(\d+)/", self.log(name))[1])

    def test_members_that_restart_in_order_become_ready_one_by_one(self):
        names = "abcd"  # the second one has joined, but still lacks a majority
        processes = [self.start_owner(name, len(names))[0] for name in names]
        expect("4 members.*; settled", self.henge, "status")
        for process in processes:
            process.kill()
        for process in processes:
            process.wait()

        _, port = self.start_owner("a", len(names))
        expect("^200 ready", get, port, ORDERED_PROBE)
        self.assertRegex(get(port, "/readyz"), "^503 application_not_ready: .*other owners")
        self.touch("ready.fail")
        expect("^503 application_not_ready", get, port, ORDERED_PROBE)
        self.remove("ready.fail")
        for name in names[1:]:
            expect("^200 ready", get, self.start_owner(name, len(names))[1], ORDERED_PROBE)
        expect("^200 ready", get, port, "/readyz")

    def test_access_from_other_members(self):
        self.start_managed()
        joining = {"join": json.loads(self.henge("info", "--json"))["address"], "weight": 0}
        self.start("silent", **joining)
        self.start("reads", control="reads.sock", **joining)
        changes = self.start("changes", remote="change", **joining)
        expect("has not enabled the operator interface", self.henge, "--on", "silent", "status")
        expect("epoch [1-9]", self.henge, "--on", "reads", "topology", "show")  # as an observer
        expect("does not allow this", self.henge, "--on", "reads", "drain")
        expect("Members with a store: a", self.henge, "--on", "changes", "topology", "hold")
        self.assertEqual(sorted(path.name for path in self.directory.glob("*.sock")),
                         ["a.sock", "reads.sock"])
        self.assertIn("changes has left", self.henge("--on", "changes", "leave"))
        self.assertEqual(changes.wait(PATIENCE_S), 0, self.log("changes"))

    def check_copies(self, copies):
        """c has no store, so it goes by the others. Returns what each member's status says."""
        self.touch(f"{copies}.copies")
        self.start("a", control="a.sock")
        joining = {"join": json.loads(self.henge("info", "--json"))["address"]}
        self.start("b", control="b.sock", **joining)
        self.remove(f"{copies}.copies")
        self.start("c", control="c.sock", **joining)
        for name in "abc":
            expect("3 owners", self.henge, "--on", name, "status")
            expect(rf'"replicas": ?{copies}\b', self.henge, "--on", name, "ring", "--json")
        return [self.henge("--on", name, "status") for name in "abc"]

    def test_status_of_a_store_with_one_copy(self):
        for status in self.check_copies(1):
            self.assertNotIn("replicas", status)

    def test_status_of_a_store_with_two_copies(self):
        for status in self.check_copies(2):
            self.assertRegex(status, r"with\s+2\s+replicas")

    def test_addresses_in_use(self):
        self.start_managed()
        for name, settings, complaint in [
                ("b", {"control": "a.sock"}, "is listening on a.sock"),
                ("c", {"control": "c.sock", "http": self.port}, f"http: .*{self.port}.* in use"),
                ("d", {"control": "d.sock", "threads": 0}, "needs a runtime with threads")]:
            self.assertEqual(self.spawn(name, **settings).wait(PATIENCE_S), 1)
            self.assertRegex(self.log(name), complaint)
        self.assertEqual([path.name for path in self.directory.glob("*.sock")], ["a.sock"])
        expect("; settled", self.henge, "status")


class Kv(Case):
    def connect(self, family, address, text):
        client = socket.socket(family)
        self.addCleanup(client.close)
        client.connect(address)
        client.sendall(text)

    def test_clients_do_not_hold_up_the_data_path(self):
        """All members are given the same socket, so that two of them have to do without."""
        control = str(self.directory / "a.sock")
        with KvCluster(KV, str(self.directory), CONTROL=control, HTTP=0, THREADS=1) as cluster:
            first = cluster.members[0]
            port = first.read_http_port()
            for number in range(300):
                text = [b"", b"GET /metrics HTTP/1.1\r\nHo", b"\0\xff" * 500,
                        b"GET /page.js HTTP/1.1\r\nHost: localhost\r\n\r\n" * 5][number % 4]
                self.connect(socket.AF_INET, ("127.0.0.1", port), text)
            for _ in range(100):
                self.connect(socket.AF_UNIX, control, b'{"verb":')
            first.ask.write({"a": "1"})
            expect(r'kv_operations_total{node="kv-0",outcome="done"} [1-9]', get, port, "/metrics")

            server = int(subprocess.check_output(["ps", "-o", "pid=", "--ppid",
                                                  str(first.process.pid)]))
            os.kill(server, signal.SIGSTOP)
            for member in cluster.members:
                member.ask.write({member.name: "2"})
            os.kill(server, signal.SIGKILL)
            expect("^200 ready", get, port, "/readyz")

            self.assertIn("too few members would remain", self.henge("drain"))
            self.assertIn("kv-0 has left", self.henge("leave"))
            first.await_exit()
            cluster.members[1].ask.check({"a": "1", "kv-0": "2"})

    def test_the_manifests_probe_fails_only_in_a_minority(self):
        with KvCluster(KV, str(self.directory), CONTROL=self.directory / "a.sock", HTTP=0,
                       THREADS=1, PRESET="local", TOPOLOGY_REPLICAS=1) as cluster:
            port = cluster.members[0].read_http_port()
            cluster.members[2].kill()
            expect("^200 ready\nkeys_unavailable", get, port, PROBE)
            cluster.members[1].kill()
            expect("^503 no_majority", get, port, PROBE)

    def test_a_store_outage_blocks_evictions_but_not_clients(self):
        script = re.search(r"(?s)- \|\n(.*?)\n +periodSeconds", MANIFEST)[1]
        with KvCluster(KV, str(self.directory), 1, HTTP=0, CONTROL=self.directory / "a.sock",
                       THREADS=1, TOPOLOGY_REPLICAS=1) as cluster:
            port = cluster.members[0].read_http_port()
            command = ["bash", "-ec", script.replace("kv-status/7980", f"127.0.0.1/{port}")]

            def guard():
                return f"exit {subprocess.run(command).returncode}"

            expect("exit 0", guard)
            (self.directory / "topology").rename(self.directory / "away")
            expect("exit 1", guard)
            self.assertRegex(get(port, PROBE), "^200 ready\nstore_unusable")
            (self.directory / "away").rename(self.directory / "topology")
            expect("exit 0", guard)

    def test_drain(self):
        for mode in ({}, {"TOPOLOGY_STORE": "", "TOPOLOGY_INIT_MEMBERS": 0}):
            directory = tempfile.mkdtemp(dir=self.directory)
            with KvCluster(KV, directory, 4, CONTROL=self.directory / "a.sock", THREADS=1,
                           VNODES=16, **mode) as cluster:
                values = {f"key{number}": "1" for number in range(50)}
                cluster.members[0].ask.write(values)
                self.assertIn("kv-0 is draining", self.henge("drain"))
                cluster.members[0].await_exit()
                cluster.settle()
                cluster.members[1].ask.check(values)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], warnings="ignore")
