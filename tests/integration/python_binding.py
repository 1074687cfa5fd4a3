#!/usr/bin/env python3
"""The Python binding, with real nodes on loopback. bindings.sh runs this."""
import ctypes
import gc
import logging
import multiprocessing
import os
import random
import select
import signal
import socket
import threading
import time
import unittest
import weakref

import henge

PATIENCE_S = 60


def open_node(name, seed=None, **settings):
    if seed:
        settings["join"] = seed.members()[0].address
    return henge.Node(name=name, bind="127.0.0.1:0", insecure=True, preset="local",
                      join_timeout=PATIENCE_S, **settings)


def start_threads(count, function):
    threads = [threading.Thread(target=function, daemon=True) for _ in range(count)]
    for thread in threads:
        thread.start()
    return threads


class Binding(unittest.TestCase):
    def setUp(self):
        self.node = open_node("a")
        self.addCleanup(self.node.close, 0)

    def expect(self, events, is_wanted):
        deadline = time.monotonic() + PATIENCE_S
        while event := events.get(deadline - time.monotonic()):
            if is_wanted(event):
                return event
        self.fail("the event did not arrive")

    def join(self, threads):
        for thread in threads:
            thread.join(PATIENCE_S)
            self.assertFalse(thread.is_alive())

    def look_up_until_closed(self, count):
        """Returns the threads, and the list of the errors that ended them."""
        errors = []

        def look_up():
            try:
                while self.node.owner("k").name:
                    time.sleep(0)
            except henge.Error as error:
                errors.append(str(error))
        return start_threads(count, look_up), errors

    def until(self, condition):
        deadline = time.monotonic() + PATIENCE_S
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)

    def test_batches_follow_a_restart_and_a_drain(self):
        keys = [f"key{i}" for i in range(100)]

        def endpoint(member):
            return henge.Endpoint(member.name, member.address, member.generation)

        for _ in range(2):
            with open_node("b", self.node) as other:
                a, b = map(endpoint, other.members())
                owners = [endpoint(other.owner(key)) for key in keys]
                self.assertEqual(set(owners), {a, b})
                self.until(lambda: self.node.locate_many(keys, 2) == owners)
                other.drain()
                routes = {a: [(a, True, False)], b: [(b, True, False), (a, True, True)]}
                self.until(lambda: self.node.route_many(keys, 1) == [routes[o] for o in owners])

    def test_batches_without_owners_or_with_bad_arguments(self):
        with open_node("router", weight=0) as router:
            self.assertIsNone(router.locate(b"k", 3))
            self.assertEqual(router.route_many(["k"], 3), [[]])
        self.assertEqual(self.node.locate_many([], 3), [])
        self.assertRaisesRegex(henge.Error, "1 to 8", self.node.locate, "k", 9)
        self.assertRaises(TypeError, self.node.locate_many, "key", 3)

    def test_close_after_interrupted_lookups(self):
        host, port = self.node.members()[0].address.split(":")
        chance = random.Random(1)
        self.addCleanup(signal.signal, signal.SIGALRM,
                        signal.signal(signal.SIGALRM, signal.default_int_handler))
        gc.collect()  # a finalizer would swallow the exception
        for _ in range(2000):
            try:
                signal.setitimer(signal.ITIMER_REAL, chance.uniform(0.00005, 0.0002))
                for _ in range(10000):
                    self.node.owner("k")
            except (KeyboardInterrupt, ctypes.ArgumentError):
                pass
        self.node.set_metadata("view", "new")
        self.assertEqual(self.node.member("a").metadata, {"view": "new"})
        self.node.close(0)
        with socket.socket(type=socket.SOCK_DGRAM) as successor:
            successor.bind((host, int(port)))

    def test_a_blocked_log_handler_does_not_hold_up_the_node(self):
        lines, is_released, has_dropped = [], threading.Event(), threading.Event()

        def block(record):
            is_released.wait(PATIENCE_S)
            lines.append(record.getMessage())
            if "lines dropped" in lines[-1]:
                has_dropped.set()
        logging.getLogger("henge").addFilter(block)
        self.addCleanup(logging.getLogger("henge").removeFilter, block)
        self.node.define_condition("shop.closed", "warning")
        for _ in range(2000):
            self.node.raise_condition("shop.closed", "it is late", "wait")
            self.node.clear_condition("shop.closed")
        self.assertEqual(lines, [])
        is_released.set()
        self.assertTrue(has_dropped.wait(PATIENCE_S))
        self.node.close(0)
        self.assertIn("it is late", "".join(lines))

    def test_a_node_without_threads_closes_on_any_thread(self):
        self.join(start_threads(1, open_node("b", threads=0).close))

    def test_more_threads_than_readers(self):
        owners = []
        all_done = threading.Barrier(200, timeout=PATIENCE_S)
        self.join(start_threads(200, lambda: (owners.append(self.node.owner("k").name),
                                              all_done.wait())))
        self.assertEqual(owners, ["a"] * 200)

    def test_close_during_lookups(self):
        threads, errors = self.look_up_until_closed(8)
        self.node.close(0)
        self.join(threads)
        self.assertEqual(errors, ["the node is closed"] * 8)

    def test_signal_handler_in_the_middle_of_a_lookup(self):
        owners = []

        def handler(*_):
            owners.append(self.node.owner("k").name)
            self.node.close(0)
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, handler))
        self.node._call(self.node._read, lambda _: signal.raise_signal(signal.SIGUSR1))
        self.assertEqual(owners, ["a"])
        self.assertRaisesRegex(henge.Error, "closed", self.node.members)

    def test_fork(self):
        events = self.node.events()
        threads, _ = self.look_up_until_closed(2)  # one of them may hold a lock at the fork
        child = os.fork()
        if child == 0:
            code = 1
            try:
                signal.alarm(PATIENCE_S)
                for call in (self.node.members, self.node.drain, self.node.events, events.get,
                             lambda: self.node.owner("k")):
                    self.assertRaisesRegex(henge.Error, "fork", call)
                events.close()
                self.node.close()
                with open_node("child") as own:
                    code = 0 if own.owner("k").name == "child" else 1
            finally:
                os._exit(code)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        with open_node("b", self.node):
            self.expect(events, lambda event: event[:2] == ("member-joined", "b"))
        self.node.close(0)
        self.join(threads)

    def test_a_forked_worker_does_not_hold_the_port(self):
        address = self.node.members()[0].address
        with multiprocessing.get_context("fork").Pool(1) as pool:
            pool.apply(abs, [1])
            self.node.close(0)
            with henge.Node(name="a", bind=address, insecure=True) as again:
                self.assertEqual(again.members()[0].address, address)

    def test_an_unreferenced_node_runs_until_it_is_closed(self):
        reference = weakref.ref(open_node("b", self.node))
        gc.collect()
        self.assertEqual([member.status for member in reference().members()], ["ALIVE"] * 2)
        reference().close(0)
        gc.collect()
        self.assertIsNone(reference())

    def test_changes_reach_another_member(self):
        a = self.node
        with a.events() as events, open_node("b", a) as b:
            joined = self.expect(events, lambda event: event.type == "member-joined")
            self.assertEqual((joined.name, joined.address), ("b", b.members()[1].address))
            self.assertAlmostEqual(joined.time, time.time(), delta=3600)
            self.expect(events, lambda event: event.type == "topology-changed"
                        and event.ring_version > 0)
            b.set_metadata("disk", "ssd")
            self.expect(events, lambda _: a.members()[1].metadata == {"disk": "ssd"})
            b.set_metadata("disk", None)
            self.expect(events, lambda _: a.members()[1].metadata == {})
            b.drain()
            self.assertEqual(b.ring_state(), "draining")
            self.expect(events, lambda _: a.ring_state("b") == "draining")
            b.activate()
            self.expect(events, lambda _: a.ring_state("b") == "active")
            self.assertTrue(b.leave(PATIENCE_S))
            self.expect(events, lambda event: event[:2] == ("member-left", "b"))
        self.assertIsNone(a.ring_state("unknown"))

    def test_a_hint_finds_a_crash_between_probes(self):
        rarely = {"probe_period_ms": 60000, "probe_skipped_periods": 3}
        with open_node("c", **rarely) as c, c.events() as events:
            d = open_node("d", c, **rarely)
            self.expect(events, lambda event: event[:2] == ("member-joined", "d"))
            d.close(0)
            c.hint_failure("unknown")
            c.hint_failure("d")
            self.expect(events, lambda event: event[:2] == ("member-suspected", "d"))
            c.close(0)
        self.assertRaisesRegex(henge.Error, "closed", c.hint_failure, "d")

    def test_conditions_of_the_application(self):
        with open_node("c") as c, c.events() as events:
            self.assertRaisesRegex(henge.Error, "'down'", c.define_condition, "down", "critical")
            self.assertRaisesRegex(henge.Error, "fatal", c.define_condition, "shop.down", "fatal")
            self.assertRaisesRegex(henge.Error, "'shop.down'", c.raise_condition,
                                   "shop.down", "cause", "remedy")
            c.define_condition("shop.down", "critical", blocks_readiness=True)
            c.raise_condition("shop.down", "db1 is down", "start it")
            self.expect(events, lambda event: event[0] == "conditions-changed")
            c.clear_condition("shop.down")
            self.expect(events, lambda event: event[0] == "conditions-changed")

    def test_bad_metadata(self):
        self.assertRaisesRegex(henge.Error, "'disk'.* by 982 bytes",
                               self.node.set_metadata, "disk", "x" * 2000)
        self.assertRaisesRegex(henge.Error, "NUL", self.node.set_metadata, "disk", "a\0b")
        self.assertEqual(self.node.members()[0].metadata, {})

    def test_descriptor_and_overflow(self):
        with self.node.events(capacity=16) as events:
            self.assertIsNone(events.get(0.01))
            for number in range(100):
                self.node.set_metadata("n", number)
            self.assertEqual(select.select([events], [], [], PATIENCE_S)[0], [events])
            self.assertGreater(self.expect(events, lambda event: event.type == "resync").lost, 0)

    def test_closing_ends_iteration(self):
        for close in (lambda: events.close(), lambda: self.node.close(0)):
            events = self.node.events()
            threads = start_threads(1, lambda: list(events))
            close()
            self.join(threads)
            self.assertRaisesRegex(henge.Error, "closed", events.get)


if __name__ == "__main__":
    unittest.main()
