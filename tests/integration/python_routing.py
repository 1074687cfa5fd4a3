#!/usr/bin/env python3
"""Health, installed rings, hashes and followers in the Python binding. bindings.sh runs this."""
import ctypes
import math
import multiprocessing
import os
import signal
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

import henge
from python_binding import PATIENCE_S, open_node

KEYS = [f"key{i}" for i in range(100)]
FORK = multiprocessing.get_context("fork")


def servers(source):
    return [source.locate(key, 2).name for key in KEYS]


def until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


class Cluster(unittest.TestCase):
    def open(self, *arguments, **settings):
        node = open_node(*arguments, **settings)
        self.addCleanup(node.close, 0)
        return node

    def setUp(self):
        self.a = self.open("a")
        self.b = self.open("b", self.a, zone="z", health_stall_ms=200)
        until(lambda: "b" in servers(self.a))

    def check_lookups(self, source):
        hashes = [henge.key_hash(key) for key in KEYS]
        expected = source.locate_many(KEYS, 2)
        routes = source.route_hashes(hashes, 2)
        self.assertEqual(source.locate_hashes(hashes, 2), expected)
        odd_keys = ["", "\0", "é" * 9, b"\xff" * 300] + [f"ключ{i}" for i in range(40)]
        odd_hashes = [henge.key_hash(key) for key in odd_keys]
        odd_routes = source.route_hashes(odd_hashes, 1)
        self.assertRaises((TypeError, ctypes.ArgumentError), source.locate_many, ["k", 17], 2)
        self.assertRaisesRegex(henge.Error, "1 to 8", source.route_many, ["k"], 9)
        self.assertEqual([source.owners_of_hash(h, 1)[0].name for h in hashes], servers(self.a))
        for bad in (-1, 1 << 64):
            self.assertRaisesRegex(henge.Error, "hash", source.locate_hash, bad, 2)
        self.assertRaisesRegex(henge.Error, "1 to 8", source.locate, "k", (1 << 32) + 1)
        self.assertRaises(TypeError, source.locate, 17, 2)
        self.assertRaises(TypeError, source.locate_hashes, b"key", 2)
        with mock.patch.object(source, "_with_view", side_effect=AssertionError("the slow path")):
            self.assertEqual([source.locate(key, 2) for key in KEYS], expected)
            self.assertEqual([source.locate_hash(h, 2) for h in hashes], expected)
            self.assertEqual(source.locate_many(iter(KEYS), 2), expected)
            self.assertEqual(source.route_many(KEYS, 2), routes)
            for first in (0, 4):  # with and without bytes among the strings
                self.assertEqual(source.route_many(odd_keys[first:], 1), odd_routes[first:])
                self.assertEqual(source.locate_many(odd_keys[first:], 1),
                                 [route[0].endpoint for route in odd_routes[first:]])

    def check_keys_that_misstate_their_size(self, source):
        class Inflated(str):
            def __len__(self):
                return 1 << 30
        self.assertEqual(source.locate_many([Inflated("k")], 2), [source.locate("k", 2)])

    def check_nearby(self, source):
        """The source is in the zone of b."""
        until(lambda: "a" in servers(source))
        expected = source.locate_many(KEYS, 2, nearby=True)
        self.assertEqual({found.name for found in expected}, {"b"})
        self.assertEqual([source.locate(key, 2, nearby=True) for key in KEYS], expected)
        self.assertEqual([source.locate_hash(henge.key_hash(key), 2, nearby=True) for key in KEYS],
                         expected)
        self.assertEqual(source.locate_many(KEYS, 1, nearby=True), source.locate_many(KEYS, 1))
        self.b.set_serving(False)
        until(lambda: source.locate("k", 2, nearby=True).name == "a")

    def check_close_within_a_lookup(self, source):
        """As a signal handler would do it."""
        def interrupt(member):
            self.assertEqual(servers(source), expected)
            source.close()
            self.assertRaisesRegex(henge.Error, "closed", source.locate, "k", 2)
            return member.name
        expected = servers(source)
        self.assertEqual(source._find("b", interrupt), b"b")
        self.assertRaisesRegex(henge.Error, "closed", source.locate_hash, 1, 2)


class Members(Cluster):
    def test_lookups(self):
        self.assertEqual(henge.key_hash(""), 0x2D06800538D394C2)
        self.check_lookups(self.a)
        self.check_keys_that_misstate_their_size(self.a)
        self.check_close_within_a_lookup(self.a)

    def test_nearby(self):
        self.assertEqual(self.a.locate_many(KEYS, 2, nearby=True), self.a.locate_many(KEYS, 2))
        self.check_nearby(self.b)

    def test_a_restart_replaces_the_cached_endpoint(self):
        key = KEYS[servers(self.a).index("b")]
        self.a.install_ring(1, map(self.a.ring_member, "ab"))
        self.b.close()
        member = self.open("b", self.a).member("b")
        until(lambda: self.a.locate(key, 1) == ("b", member.address, member.generation))
        self.assertEqual(len(self.a._endpoints), 2)
        self.assertEqual({owner.endpoint for owner in self.a._owners.values()},
                         {None, *self.a._endpoints.values()})

    def test_a_child_cannot_route_even_without_pythons_fork_hooks(self):
        for fork in (os.fork, ctypes.PyDLL(None).fork):
            child = fork()
            if child == 0:
                try:
                    self.assertRaisesRegex(henge.Error, "fork", self.a.locate, "k", 2)
                    os._exit(0)
                finally:
                    os._exit(1)
            self.assertEqual(os.waitpid(child, 0)[1], 0)

    def test_serving(self):
        before = servers(self.a)
        self.assertRaises(TypeError, self.b.set_serving, "no")
        self.b.set_serving(False)
        until(lambda: "b" not in servers(self.a) and not self.a.health("b").is_serving)
        self.assertEqual([self.a.owner(key).name for key in KEYS], before)
        self.b.set_serving(True)
        until(lambda: servers(self.a) == before)
        self.assertFalse(self.open("c", health_serving=False).health("c").is_serving)

    def test_watchdog(self):
        with self.b.watchdog() as watchdog:
            for end in (watchdog.idle, watchdog.close):
                watchdog.progress()
                until(lambda: "b" not in servers(self.a))
                end()
                until(lambda: "b" in servers(self.a))
        with self.b.watchdog() as watchdog:
            self.b.close(0)
            self.assertRaisesRegex(henge.Error, "closed", watchdog.progress)

    def test_health(self):
        self.assertRaisesRegex(henge.Error, "healthy, slow, failing", self.b.set_health, "ill")
        self.assertIsNone(self.a.health("unknown"))
        self.b.set_health("failing")
        until(lambda: self.a.health("b")[:3] == ("failing", True, True))
        self.a.define_condition("shop.down", "critical", blocks_readiness=True)
        self.a.raise_condition("shop.down", "cause", "remedy")
        until(lambda: {"shop.down", "members_failing"} <= {c.name for c in self.a.conditions()})
        self.assertIn(("shop.down", "critical", True, mock.ANY, "cause", "remedy"),
                      self.a.conditions())

    def test_majority(self):
        until(self.b.has_majority)
        self.assertEqual(self.b.absences(), 0)
        self.b.leave()
        until(lambda: self.b.has_majority() is False)
        self.b.close()
        self.assertRaisesRegex(henge.Error, "closed", self.b.absences)

    def test_installed_ring(self):
        before, ring = servers(self.a), [self.a.ring_member(name) for name in "ab"]
        self.assertTrue(self.b.install_ring(7, ring))
        until(lambda: self.a.installed_version() == 7 and servers(self.a) == before)
        self.assertFalse(self.a.install_ring(6, ring))
        for version, members in ((7, ring[:1]), (0, ring), (-1, ring), (8, ring + ring),
                                 (8, [henge.RingMember("a", weight=1 << 16)]),
                                 (8, [henge.RingMember("a", ring_state="up")])):
            self.assertRaises(henge.Error, self.a.install_ring, version, members)
        self.a.install_ring(8, [henge.RingMember("absent")])
        self.assertIsNone(self.a.locate("k", 2))
        self.assertEqual(self.a.route_many(["k"], 2), [[(None, False, False)]])
        self.a.install_ring(9, [])
        until(lambda: self.a.installed_version() == 0 and servers(self.a) == before)


class Followers(Cluster):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        super().setUp()
        self.path = Path(directory.name, "view")
        self.publisher = self.publish()

    def publish(self):
        return self.open("router", self.a, weight=0, zone="z", view_file=self.path)

    def follow(self, **options):
        follower = henge.Follower(self.path, timeout=PATIENCE_S, **options)
        until(lambda: follower.refresh().is_running
              and follower.locate_many(KEYS, 2) == self.a.locate_many(KEYS, 2))
        return follower

    def test_keys_are_refused_if_the_application_hashes_them(self):
        follower = self.follow()
        ring, control = self.path.with_name("ring"), self.path.with_name("control")
        ring.write_text("version 1\nhash own\nmember b\npartitions 1\npartition 0 b\n")
        with subprocess.Popen(["henged", "--insecure", "--preset", "local", "--bind", "127.0.0.1:0",
                               "--weight", "0", "--name", "tool", "--control", control,
                               "--join", self.a.member("a").address]) as tool:
            try:
                until(lambda: self.a.member("tool"))
                until(lambda: not subprocess.call(
                    ["henge", "-s", control, "ring", "install", ring, "--yes"]))
                until(lambda: follower.refresh() and follower.installed_version() == 1
                      and self.a.installed_version() == 1)
            finally:
                tool.terminate()
        for source in self.a, follower:
            self.assertEqual(source.locate_hash(7, 2).name, "b")
            for call, keys in ((source.locate, "k"), (source.locate_many, ["k"]),
                               (source.route_many, ["k"]), (source.owners, "k")):
                self.assertRaisesRegex(henge.Error, "hashes keys itself", call, keys, 2)

    def test_a_publisher_without_a_majority_is_unhealthy(self):
        follower = self.follow()
        until(lambda: follower.refresh().is_healthy)
        self.b.close(0)
        until(lambda: (state := follower.refresh()).is_running and not state.is_healthy
              and "no_majority" in state.problem)

    def test_lookups(self):
        self.check_lookups(self.follow(interval=math.inf))
        self.check_close_within_a_lookup(self.follow(interval=0))

    def test_nearby(self):
        self.check_nearby(self.follow())

    def test_workers_that_are_forked_during_a_lookup_follow_changes(self):
        def work():
            signal.alarm(2 * PATIENCE_S)
            until(lambda: "b" not in servers(follower))
            self.assertEqual(len(os.listdir("/proc/self/task")), 1)

        follower, barrier = self.follow(), threading.Barrier(2, timeout=PATIENCE_S)
        workers = [FORK.Process(target=work) for _ in range(4)]
        workers[0].start()
        reading = threading.Thread(
            target=follower._with_view, args=[lambda _: (barrier.wait(), barrier.wait())])
        reading.start()
        barrier.wait()
        for worker in workers[1:]:
            worker.start()
        barrier.wait()
        reading.join()
        self.b.set_serving(False)
        for worker in workers:
            worker.join()
            self.assertEqual(worker.exitcode, 0)
        until(lambda: follower.refresh().is_running)

    def test_a_stopped_publisher_and_a_damaged_file(self):
        patient, strict = self.follow(max_age=math.inf), self.follow(max_age=0, interval=0)
        before = servers(patient)
        for disturb in (self.publisher.close, lambda: self.path.write_text("damaged")):
            disturb()
            state = patient.refresh()
            self.assertTrue(not state.is_running and state.problem and state.age < math.inf)
            self.assertEqual(servers(patient), before)
            self.assertRaisesRegex(henge.Error, "no recent view", strict.locate, "k", 2)
        self.path.unlink()  # a new publisher would take it for an unrelated file
        self.publish()
        self.b.set_serving(False)
        until(lambda: strict.refresh().is_running and "b" not in servers(strict) + servers(patient))

    def test_a_missing_file_and_bad_arguments(self):
        with henge.Follower(self.path.with_name("none"), timeout=0, max_age=math.inf) as follower:
            self.assertRaisesRegex(henge.Error, "no recent view", follower.locate, "k", 2)
        self.assertRaisesRegex(henge.Error, "path", henge.Follower, "")
        self.assertRaisesRegex(henge.Error, "negative", henge.Follower, self.path, interval=-1)


if __name__ == "__main__":
    unittest.main()
