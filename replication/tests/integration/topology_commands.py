#!/usr/bin/env python3
"""`henge topology`, and the other commands under a managed topology: real daemons, file store."""
import json
import os
import pty
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import DEADLINE_S, DaemonTest  # noqa: E402


def run(*words):
    return subprocess.run(words, capture_output=True, text=True, timeout=DEADLINE_S, check=False,
                          stdin=subprocess.DEVNULL)


class TopologyTest(DaemonTest):
    def member(self, name, *flags, store=None):
        os.makedirs(self.path(name), exist_ok=True)
        self.start(name, "--data-dir", self.path(name), "--topology-store",
                   store or "file://" + self.path("store"), *flags)

    def form(self, count):
        for number in range(1, count + 1):
            self.member(f"n{number}", "--topology-init-members", str(count))
        self.settle(*self.daemons)

    def settle(self, *names):
        """Waits until the daemons have settled on the same epoch."""
        self.until("a settled topology", lambda: (
            all(self.show(name)["is_settled"] for name in names) and self.show(names[0])["is_ready"]
            and len({self.show(name)["epoch"] for name in names}) == 1))

    def kill(self, name):
        daemon = self.daemons.pop(name)
        daemon.kill()
        daemon.wait()

    def show(self, name="n1"):
        self.last_seen = self.request(name, verb="topology")
        return self.last_seen

    def entry(self, name):
        return next((member for member in self.show()["members"] if member["name"] == name), {})

    def owners(self):
        return {member["name"] for member in self.request("n1", verb="ring")["members"]}

    def fails(self, name, *words, code=1):
        done = run(TOOLS + "/henge", "-s", self.path(name + ".sock"), *words)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stderr

    def conditions(self, name):
        self.last_seen = self.request(name, verb="info")["conditions"]
        return {condition["name"]: condition for condition in self.last_seen}

    def condition(self, name, condition, text=""):
        self.until(condition, lambda: condition in self.conditions(name)
                   and text in json.dumps(self.conditions(name).get(condition)))

    def store_write(self, record):
        with open(self.path("new"), "wb") as file:
            file.write(record)
        os.rename(self.path("new"), self.path("store"))

    def store_read(self, path="store"):
        with open(self.path(path), "rb") as file:
            return file.read()

    def test_bad_urls_change_nothing_and_show_no_password(self):
        os.mkdir(self.path("data"))
        for url in ["etcd://root:hunter2@127.0.0.1:1", "root:hunter2", "ftp://hunter2/x",
                    "etcd://", "file://relative", "file://" + self.path("missing/store")]:
            for mode in [["--validate"], []]:
                done = run(*self.command_line("n1", "--data-dir", self.path("data"),
                                              "--topology-store", url, *mode))
                self.assertEqual(done.returncode, 2, url + done.stderr)
                self.assertRegex(done.stderr, "topology[.-]store")
                self.assertNotIn("hunter2", done.stdout + done.stderr)
        self.assertEqual(os.listdir(self.path("data")), [])

    def test_gossip_mode_is_unchanged(self):
        self.start("n1")
        self.assertIn("not initialized", self.henge("n1", "topology", "show"))
        self.assertIn("no live member has one", self.fails("n1", "topology", "init"))
        self.assertIn("missing argument", self.fails("n1", "topology", "replace", "n1", code=2))
        self.assertEqual(self.json("n1", "info")["metadata"], {})
        self.assertNotIn("topology", self.json("n1", "status"))
        self.assertNotIn("primary", self.json("n1", "lookup", "key"))

    def test_conversion_and_observer(self):
        self.member("n1")
        self.member("n2", "--remote", "change")
        self.member("n3", store="none")
        self.start("watcher", "--weight", "0")
        self.henge("n1", "wait", "--alive", "4", "--stable")
        before = self.json("n1", "ring", "--ranges")["ranges"]
        self.assertIn("would move no data", self.henge("n3", "topology", "init", "--dry-run"))
        self.assertFalse(os.path.exists(self.path("store")))
        for name in ["n3", "watcher"]:
            self.assertIn("n1, n2", self.fails(name, "topology", "init"))
        self.assertIn("remote = change", self.fails("n3", "--on", "n1", "topology", "init"))
        created = self.json("n3", "--on", "n2", "topology", "init", "--if-not-exists")
        self.assertEqual((created["epoch"], created["already_exists"]), (1, False))
        self.start("late")  # it has a weight, but must not join without the setting
        self.settle(*self.daemons)
        for flags in [], ["--dry-run"]:
            self.assertIn("already initialized",
                          self.fails("n1", "topology", "init", *flags, code=3))
        self.assertEqual(self.json("n3", "--on", "n2", "topology", "init", "--if-not-exists"),
                         {"already_exists": True})
        self.kill("n3")
        for name in ["n1", "watcher", "late"]:
            self.until("n3 is down", lambda: self.show(name)["down_members"] == ["n3"])
            self.condition(name, "members_down", "henge topology replace n3")
            self.assertEqual(self.json(name, "ring", "--ranges")["ranges"], before)
            self.assertRegex(self.henge(name, "status"), r"epoch \d+; 3 members, 1 down \(n3\)")
            self.assertIn(f'henge_topology_members_down{{node="{name}"}} 1\n',
                          self.request(name, verb="metrics")["text"])
        self.assertEqual(self.json("late", "info")["metadata"], {})
        self.assertIn("not a member of the managed", self.henge("n1", "explain", "late"))
        self.assertIn("henge topology replace n3", self.henge("n1", "explain", "n3"))
        lookups = (self.request("n1", verb="lookup", key=str(i), count=3) for i in range(200))
        lookup = next(one for one in lookups if one["owners"][0]["name"] == "n3")
        self.assertRegex(self.henge("n1", "explain", "--key", lookup["key"]),
                         rf"The primary in epoch \d+ is {lookup['owners'][1]['name']},")
        self.assertIn("moves no ranges", self.henge("n1", "evict", "n3"))
        self.assertIn("n3", self.owners())
        self.assertIn("are down", self.fails("n1", "wait", "--settled", "--timeout", "1"))
        self.henge("n1", "wait", "--up", "n1", "n2")
        for words, text in [(["--up", "n2", "n3"], "n3 is down"),
                            (["--drained", "n2"], "still owns"),
                            (["--drained", "typo"], "not a member")]:
            self.assertIn(text, self.fails("n1", "wait", *words, "--timeout", "1"))
        for words in [["--up"], ["n1"], ["--up", "--drained", "n1"]]:
            self.fails("n1", "wait", *words, code=2)

    def test_changes(self):
        self.form(4)
        plan = self.json("n1", "topology", "out", "n4", "--dry-run")
        self.assertEqual(plan["plan"]["receivers"], 3)
        self.assertAlmostEqual(plan["plan"]["copies"], 0.75, delta=0.15)
        self.assertEqual(len(self.owners()), 4)
        for flags in [[], ["--dry-run"]]:
            self.assertIn("epoch", self.fails("n1", "topology", "hold", "-e", "999", *flags))
            self.assertIn("nobody", self.fails("n1", "topology", "out", "nobody", *flags))
            self.fails("n1", "topology", "out", "n3", "n4", *flags)  # too few would remain

        export = self.path("export")
        self.assertIn("topology hold", self.fails("n1", "topology", "export", export))
        self.assertFalse(os.path.exists(export))
        self.henge("n1", "topology", "export", "--force", export)
        self.henge("n2", "topology", "hold")
        self.until("the hold", lambda: self.show()["is_held"])
        self.henge("n1", "topology", "export", export)
        self.henge("n1", "topology", "release")
        self.until("the release", lambda: not self.show()["is_held"])
        self.assertRegex(self.henge("n1", "topology", "history"), r"n2 +hold(.*\n)+.*n1 +release")

        self.assertRegex(self.henge("n1", "topology", "out", "n4"), r"moves \d+ ranges to 3 mem")
        self.until("n4 is out", lambda: "n4" not in self.owners())
        self.assertIn("henge topology in n4", self.henge("n1", "explain", "n4"))
        self.henge("n1", "topology", "in", "n4")
        self.until("n4 is in", lambda: "n4" in self.owners())
        self.henge("n1", "topology", "weight", "n2", "2")
        self.until("the new weight", lambda: self.entry("n2")["weight"] == 2)
        self.henge("n3", "drain")
        self.henge("n1", "wait", "--drained", "n3")
        self.assertNotIn("n3", self.owners())
        self.henge("n3", "activate")
        self.until("n3 is back", lambda: "n3" in self.owners())

        before = self.json("n1", "ring", "--ranges")["ranges"]
        self.kill("n4")
        self.until("n4 is down", lambda: self.entry("n4")["status"] == "DOWN")
        self.henge("n1", "topology", "replace", "n4", "typo")
        self.until("the change", lambda: self.show()["change"])
        self.assertRegex(self.henge("n1", "topology", "show"), r"typo .* 0 -> 1 +joining")
        self.henge("n1", "topology", "abort")
        self.until("the abort", lambda: not self.show()["change"])
        self.assertEqual(self.json("n1", "topology", "replace", "n4", "n5")["plan"]["receivers"], 1)
        self.member("n5")
        self.until("the replacement", lambda: "n5" in self.owners())
        self.assertEqual(self.json("n1", "ring", "--ranges")["ranges"],
                         json.loads(json.dumps(before).replace('"n4"', '"n5"')))
        self.henge("n1", "wait", "--settled")
        self.assertNotIn("henge.topology", self.henge("n1", "members"))
        self.assertIn("not lost", self.fails("n1", "topology", "lost", "n2"))
        self.kill("n5")
        self.until("n5 is dead", lambda: self.request("n1", verb="info")["members_down"] == 2)
        master, terminal = pty.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, terminal)
        lost = [TOOLS + "/henge", "-s", self.path("n1.sock"), "topology", "lost", "n5"]
        os.write(master, b"n\n")
        self.assertEqual(subprocess.call(lost, stdin=terminal, stderr=terminal,
                                         timeout=DEADLINE_S), 1)
        os.set_blocking(master, False)
        screen = open(master, "rb", buffering=0, closefd=False)
        shown = bytearray()
        self.until("the prompt is shown",
                   lambda: shown.extend(screen.read() or b"") or b"stopped for good" in shown)
        self.assertFalse(self.entry("n5")["is_lost"])
        subprocess.run(lost + ["--yes"], stdin=terminal, stdout=terminal, stderr=terminal,
                       timeout=DEADLINE_S, check=True)
        with subprocess.Popen([TOOLS + "/henge", "-s", self.path("n1.sock"), "topology", "show",
                               "--watch", "--json"], stdout=subprocess.PIPE, text=True) as watch:
            self.addCleanup(watch.kill)
            self.until("n5 is lost", lambda: '"is_lost": true' in watch.stdout.readline())
            watch.kill()

    def test_a_confirmation_covers_only_the_loss_that_was_shown(self):
        self.form(5)
        self.kill("n4")
        self.kill("n5")
        self.until("both are down", lambda: self.show()["down"] == 2)
        self.until("both are dead", lambda: self.request("n1", verb="info")["members_down"] == 2)
        master, terminal = pty.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, terminal)
        os.set_blocking(master, False)
        screen = open(master, "rb", buffering=0, closefd=False)
        shown = bytearray()

        def shows(text):
            shown.extend(screen.read() or b"")
            return text in shown
        lost = subprocess.Popen([TOOLS + "/henge", "-s", self.path("n1.sock"), "topology", "lost",
                                 "n5"], stdin=terminal, stderr=terminal)
        self.addCleanup(lost.kill)
        self.until("the question", lambda: shows(b"Declare them lost?"))
        self.assertIn(b"discards no acknowledged write", shown)
        self.henge("n1", "topology", "lost", "n4", "--yes")
        self.until("n4 is lost", lambda: self.entry("n4")["is_lost"])
        os.write(master, b"y\n")
        self.assertEqual(lost.wait(DEADLINE_S), 1)
        self.until("the reason", lambda: shows(b"now may discard the latest writes"))
        self.assertFalse(self.entry("n5")["is_lost"])

    def test_failures_that_no_epoch_records(self):
        self.form(3)
        self.assertIn("no member has an empty", self.fails("n1", "topology", "lost", "--empty"))
        self.assertIn("missing argument", self.fails("n1", "topology", "lost", code=2))
        os.rename(self.path("store"), self.path("away"))
        self.condition("n1", "store_unusable")
        self.kill("n2")
        self.kill("n3")
        self.condition("n1", "keys_unavailable", "100% of the keys")
        self.assertRegex(self.henge("n1", "topology", "show"), r"n2 .*UP .*not recorded")
        self.assertIn('henge_topology_members_unrecorded{node="n1"} 2\n',
                      self.request("n1", verb="metrics")["text"])
        self.assertIn("no epoch records", self.fails("n1", "wait", "--settled", "--timeout", "1"))
        self.assertIn("next step", self.fails("n1", "topology", "lost", "n2", "n3", "-n"))
        self.assertIn("n3", self.fails("n1", "topology", "recover", "--lost", "n2", "-n"))
        self.henge("n1", "topology", "recover", "--lost", "n2", "--lost", "n3", "-n")

    def test_data_dir_of_another_cluster(self):
        self.member("n3", "--topology-init-members", "1", store="file://" + self.path("other"))
        self.settle("n3")
        self.kill("n3")
        self.form(2)
        self.member("n3", store="none")
        self.condition("n3", "foreign_topology")
        self.assertNotIn("foreign_topology", self.conditions("n1"))
        self.assertEqual(self.owners(), {"n1", "n2"})

    def test_two_records_for_one_epoch(self):
        """The store and the whole roster are restored from a backup, so an epoch is reused."""
        self.form(1)
        self.kill("n1")
        record = self.store_read()
        shutil.copytree(self.path("n1"), self.path("backup"))
        self.member("n1")
        self.member("witness", "--weight", "0", store="none")
        self.settle("n1", "witness")
        for _ in range(3):
            epoch = self.json("n1", "topology", "hold")["epoch"]
        self.until("the last epoch", lambda: self.show("witness")["epoch"] == epoch)
        self.kill("n1")
        self.kill("witness")
        self.store_write(record)
        shutil.copytree(self.path("backup"), self.path("n1"), dirs_exist_ok=True)
        self.member("n1")
        self.settle("n1")
        self.until("the same epoch", lambda: self.json("n1", "topology", "hold")["epoch"] == epoch)
        self.member("witness", "--weight", "0", store="none")
        self.condition("witness", "topology_conflict", f"epoch {epoch}")
        epoch = self.json("n1", "topology", "recover")["epoch"]
        self.until("one record", lambda: self.show("witness")["epoch"] >= epoch)

    def test_damaged_stores_and_recovery(self):
        other = self.path("other")
        self.addCleanup(run, TOOLS + "/henge", "cluster", "down", "--dir", other)
        done = run(TOOLS + "/henge", "cluster", "up", "--managed", "-n", "1", "--dir", other)
        self.assertEqual(done.returncode, 0, done.stderr)
        foreign = self.store_read("other/topology")
        run(TOOLS + "/henge", "cluster", "down", "--dir", other)
        self.assertFalse(os.path.exists(other))

        self.form(3)
        good, cluster_id = self.store_read(), self.show()["cluster_id"]
        for health, record in [("corrupt", good[:-9]), ("foreign", foreign),
                               ("corrupt", good + bytes(2000000))]:
            self.store_write(record)
            self.until(health, lambda: self.show("n3")["store"] == health)
            self.condition("n3", "store_unusable")
            self.fails("n1", "topology", "hold")
            if health == "foreign":
                self.fails("n1", "topology", "recover")
            self.assertEqual(self.store_read(), record)
            self.assertEqual(self.show()["cluster_id"], cluster_id)
        self.store_write(good)
        self.until("a healthy store", lambda: self.show()["store"] == "ok")

        os.remove(self.path("store"))
        self.condition("n2", "store_unusable", "wiped")
        epoch = self.show()["epoch"]
        self.kill("n3")
        self.assertIn("wiped", self.fails("n1", "topology", "init", code=3))
        self.assertIn("n3", self.fails("n1", "topology", "recover", "--timeout", "3"))
        self.assertFalse(os.path.exists(self.path("store")))
        self.assertGreater(self.json("n1", "topology", "recover", "--lost", "n3")["epoch"],
                           epoch + 1000)
        self.until("the recovery", lambda: "store_unusable" not in self.conditions("n2"))
        self.assertTrue(self.entry("n3")["is_lost"])
        self.assertEqual(self.show()["cluster_id"], cluster_id)


unittest.main()
