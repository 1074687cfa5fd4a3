#!/usr/bin/env python3
"""How henged stops with ring.policy = storage, and what a rollout can wait for.

SIDECARS in the environment is the number of servers in the rolling restart (default 3)."""
import os
import signal
import socket
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import ROOT, TOOLS  # noqa: E402
from tests.harness.daemons import DaemonTest, henge  # noqa: E402
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.web import get  # noqa: E402

os.environ.setdefault("HENGE_LIBRARY", str(Path(TOOLS).parent / "libhenge.so.0"))
sys.path.insert(0, str(ROOT / "bindings/python"))
from henge import Follower, Node, RingMember  # noqa: E402

SIDECARS = int(os.environ.get("SIDECARS", 3))
KEYS = [f"key{i}" for i in range(20)]
STORAGE = ("--ring-policy", "storage")


class RollingRestart(DaemonTest):
    """Each host has a server, a henged, and a worker that follows that henged's view."""

    def start_sidecar(self, name):
        os.makedirs(self.path(name), exist_ok=True)
        self.daemons.pop(name, None)
        self.start(name, *STORAGE, "--preset", "lan", "--health-serving", "no",
                   "--data-dir", self.path(name), "--view-file", self.path(name + ".view"))

    def start_server(self, name):
        self.servers[name] = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(self.servers[name].close)
        self.henge(name, "set-serving", "yes")

    def start_wait(self, name):
        wait = subprocess.Popen([f"{TOOLS}/henge", "-s", self.path(name + ".sock"), "wait",
                                 "--alive", str(SIDECARS), "--stable", "--serving"],
                                stdout=subprocess.DEVNULL)
        self.addCleanup(wait.wait)
        self.addCleanup(wait.kill)
        return wait

    @staticmethod
    def owners(follower):
        return [[owner.endpoint.name for owner in route] for route in follower.route_many(KEYS, 3)]

    def send_requests(self):
        for follower in self.followers:
            self.assertEqual(self.owners(follower), self.placement)
            for key in KEYS:
                name = follower.locate(key, 3).name
                self.assertIn(name, self.servers, "a request went to a stopped server")
                with socket.create_connection(self.servers[name].getsockname()):
                    self.servers[name].accept()[0].close()
                self.requests += 1

    def serve_until_exit(self, process):
        self.until("a process to exit", lambda: self.send_requests() or process.poll() is not None)
        self.assertEqual(process.returncode, 0)

    def test_no_request_fails_and_no_key_moves(self):
        names = [f"s{i}" for i in range(SIDECARS)]
        self.servers, self.requests = {}, 0
        for name in names:
            self.start_sidecar(name)
            self.start_server(name)
        self.assertEqual(self.start_wait(names[0]).wait(), 0)
        self.followers = [Follower(self.path(name + ".view"), interval=0) for name in names]
        self.placement = self.owners(self.followers[0])
        for name in names:
            self.daemons[name].terminate()
            self.serve_until_exit(self.daemons[name])
            self.servers.pop(name).close()
            self.send_requests()
            self.start_sidecar(name)
            self.send_requests()
            self.start_server(name)
            self.serve_until_exit(self.start_wait(name))
        print(f"{self.requests} requests through {SIDECARS} restarts", file=sys.stderr)


class Stopping(DaemonTest):
    def setUp(self):
        super().setUp()
        self.storage = (*STORAGE, "--data-dir", self.work)
        self.start("observer", *self.storage)

    def member(self, name):
        members = self.request("observer", verb="members")["members"]
        self.last_seen = members
        return next((member for member in members if member["name"] == name), {})

    def join(self, name, *flags):
        self.start(name, *flags)
        self.until(f"{name} to serve", lambda: self.member(name).get("status") == "ALIVE" and
                   self.member(name)["is_serving"])

    def stop(self, name, status, number=signal.SIGTERM):
        self.daemons[name].send_signal(number)
        self.assertEqual(self.daemons[name].wait(timeout=60), 0)
        if status == "LEFT":
            self.until(f"{name} to leave", lambda: self.member(name)["status"] == "LEFT")
        else:
            self.until(f"{name} to be skipped", lambda: not self.member(name)["is_serving"])
            self.assertNotEqual(self.member(name)["status"], "LEFT")

    def test_an_owner_stays_and_serves_after_its_restart(self):
        for number in (signal.SIGTERM, signal.SIGINT):
            self.join("owner", *self.storage)
            self.stop("owner", "kept", number)

    def test_a_reload_changes_how_it_stops(self):
        Path(self.path("conf")).write_text("")
        self.join("owner", "--config", self.path("conf"), "--data-dir", self.work)
        Path(self.path("conf")).write_text("ring.policy = storage\n")
        self.henge("owner", "reload")
        self.stop("owner", "kept")

    def test_an_owner_needs_a_data_dir(self):
        refused = subprocess.run(self.command_line("owner", *STORAGE), capture_output=True,
                                 text=True, timeout=60)
        self.assertEqual(refused.returncode, 2)
        self.assertIn("data_dir: required", refused.stderr)
        Path(self.path("conf")).write_text("")
        self.join("owner", "--config", self.path("conf"))
        Path(self.path("conf")).write_text(f"ring.policy = storage\ndata_dir = {self.work}\n")
        self.assertIn("data_dir: required", henge("-s", self.path("owner.sock"), "reload").stderr)

    def test_the_others_leave(self):
        self.join("cache")
        self.stop("cache", "LEFT")
        self.join("router", *STORAGE, "--weight", "0")
        self.stop("router", "LEFT")
        self.join("draining", *self.storage)
        self.henge("draining", "drain")
        self.stop("draining", "LEFT")

    def test_a_member_of_an_installed_ring_leaves(self):
        self.join("owner", *self.storage)
        with Node(name="installer", bind="127.0.0.1:0", insecure=True, preset="local",
                  join=self.json("observer", "info")["address"]) as node:
            node.install_ring(1, [RingMember("owner")])
            self.until("the ring", lambda: self.json("owner", "ring")["installed_version"] == 1)
        self.stop("owner", "LEFT")

    def test_an_application_leaves_only_on_purpose(self):
        address = self.json("observer", "info")["address"]
        for name, step in ("closed", None), ("drained", Node.drain), ("departed", Node.leave):
            with Node(name=name, bind="127.0.0.1:0", insecure=True, preset="local",
                      ring_policy="storage", join=address) as node:
                self.until(f"{name} to join", lambda: self.member(name).get("status") == "ALIVE")
                if step:
                    step(node)
            self.until(f"{name} to be gone",
                       lambda: self.member(name)["status"] in ("DEAD", "LEFT"))
            self.assertEqual(self.member(name)["status"], "LEFT" if step else "DEAD")

    def test_python_stops_without_leaving(self):
        with Node(name="python", bind="127.0.0.1:0", insecure=True, preset="local",
                  ring_policy="storage", join=self.json("observer", "info")["address"]) as node:
            self.assertFalse(node.prepare_restart(0))
            self.assertTrue(node.prepare_restart(60))
            self.until("python to be skipped",
                       lambda: self.member("python").get("is_serving") is False)
        self.assertNotEqual(self.member("python")["status"], "LEFT")


class Waiting(DaemonTest):
    def test_only_the_new_flag_and_parameter_wait_for_serving(self):
        ports = {"serving": free_port(), "loading": free_port()}
        self.start("serving", "--http", str(ports["serving"]))
        self.start("loading", "--http", str(ports["loading"]), "--health-serving", "no")
        for name, port in ports.items():
            self.henge(name, "wait", "--alive", "2")
            self.until("readiness", lambda port=port: get("127.0.0.1", port, "/readyz")[0] == 200)
            waited = henge("-s", self.path(name + ".sock"), "wait", "--serving", "--timeout", "1")
            self.assertEqual(waited.returncode, 1)
            self.assertIn("1 member is not serving", waited.stderr)

        def probe(name):
            return get("127.0.0.1", ports[name], "/readyz?include=not_serving")[0]

        self.assertEqual((probe("serving"), probe("loading")), (200, 503))
        self.henge("loading", "set-serving", "yes")
        self.henge("serving", "wait", "--serving")
        self.assertEqual(probe("loading"), 200)


if __name__ == "__main__":
    # A shell starts background jobs with SIGINT ignored, and henged would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    unittest.main()
