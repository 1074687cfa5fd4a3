#!/usr/bin/env python3
"""henge_admin, on nodes without a topology. bindings.sh runs this, with henge in PATH."""
import os
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request

import henge
from henge_admin import Admin, Sample

SETTINGS = {"name": "a", "bind": "127.0.0.1:0", "insecure": True, "preset": "local"}


def get(url):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        return opener.open(url, timeout=60).read().decode()
    except urllib.error.HTTPError as error:
        return error.read().decode()


class AdminTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.socket = f"{directory.name}/a.sock"
        self.node = henge.Node(**SETTINGS)
        self.addCleanup(self.node.close, 0)

    def command(self, *words):
        return subprocess.run(["henge", "-s", self.socket, *words], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

    def expect(self, wanted, function, *arguments):
        deadline = time.monotonic() + 60
        while wanted not in (text := function(*arguments)):
            self.assertLess(time.monotonic(), deadline, text)
            time.sleep(0.2)

    def test_callbacks(self):
        samples = [Sample("app_hits_total", 3, "Hits.", {"path": 'a"\n\\'}, is_counter=True)]
        state = {"ready": False}
        with Admin(self.node, control=self.socket, http="0", metrics=lambda: samples,
                   ready=lambda: state["ready"], drain=self.node.drain,
                   activate=self.node.activate, leave=lambda: admin.close(),
                   reload=lambda: SETTINGS | {"gossip_fanout": 7}) as admin:
            self.expect(r'app_hits_total{node="a",path="a\"\n\\"} 3', get, admin.url + "metrics")
            self.expect("ready function returned false", get, admin.url + "readyz")
            state["ready"] = True
            self.expect('henge_application_ready{node="a"} 1', get, admin.url + "metrics")
            for bad, complaint in [(Sample("1st", 1), "not a valid metric name"),
                                   (Sample("henge_members", 1), "prefix other than henge_"),
                                   (Sample("x", 1, labels={"node": "b"}), 'the label "node" of x'),
                                   (Sample("first", 1), "not consecutive"),
                                   (Sample("x", "one"), "convert")]:
                samples[:] = [Sample("first", 1), Sample("second", 1), bad]
                self.expect(complaint, get, admin.url + "metrics")
            self.assertIn("a is draining", self.command("drain"))
            self.assertIn("a is active", self.command("activate"))
            self.assertIn("cannot close an Admin", self.command("leave"))
            self.assertRegex(self.command("reload"), "gossip.fanout.*4.*7")
            self.assertRegex(self.command("config"), r"gossip.fanout +7 +reload")
        self.assertFalse(os.path.exists(self.socket))

    def test_a_closed_node_outlives_its_admin(self):
        with Admin(self.node, control=self.socket):
            self.node.close()
            self.assertIn("ALIVE", self.command("members"))
        self.assertRaises(henge.Error, Admin, self.node, control=self.socket)

    def test_nothing_is_opened_unless_configured(self):
        before = os.listdir("/proc/self/fd"), os.listdir("/proc/self/task")
        with Admin(self.node, control="", http="", remote="") as admin:
            self.assertEqual((admin.control, admin.url), ("", ""))
            self.assertLessEqual(len(os.listdir("/proc/self/fd")), len(before[0]))
            names = [open(f"/proc/self/task/{task}/comm").read() for task in before[1]]
            self.assertNotIn("henge-admin\n", names)

    def test_bad_settings(self):
        for settings, complaint in [({"http": "x:y"}, "http"),
                                    ({"remote": "all"}, "expected none, read"),
                                    ({"control": self.socket + "/missing/a"}, "missing")]:
            self.assertRaisesRegex(henge.Error, complaint, Admin, self.node, **settings)


unittest.main()
