#!/usr/bin/env python3
"""`henge topology ok-to-stop`, and the manual's rolling restart: real daemons, file store."""
import json
import os
import re
import signal
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import HAS_REPLICATION, TOOLS  # noqa: E402
from tests.harness.daemons import DEADLINE_S, DaemonTest  # noqa: E402

MANUAL = os.path.join(os.path.dirname(__file__), "../../docs")
# Restarts a local daemon. `henge cluster` handles one at a time.
FAKE_SSH = """#!/bin/sh -e
exec 9>"$CLUSTER.lock"
flock 9
henge cluster stop "$1" --dir "$CLUSTER" >&2 9>&-
henge cluster start "$1" --dir "$CLUSTER" >&2 9>&-
echo "$1"
"""


class OkToStopTest(DaemonTest):
    def check(self, *words, node="n1"):
        self.last_seen = subprocess.run(
            [TOOLS + "/henge", "-s", self.path(node + ".sock"), "topology", "ok-to-stop", *words],
            capture_output=True, text=True, timeout=2 * DEADLINE_S, check=False)
        return self.last_seen

    def safe(self, *words, node="n1"):
        done = self.check("--wait", str(DEADLINE_S), *words, node=node)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_gossip_mode(self):
        for name in ("n1", "n2", "n3"):
            self.start(name, "--ring-policy", "storage", "--data-dir", self.work)
        # The check asks only the members that n1 lists when it begins.
        self.henge("n1", "wait", "--alive", "3")
        self.assertRegex(self.safe("n3"), r"^SAFE .*its majority\nstopping +n3\n$")
        self.assertEqual(self.check("n2", "n3").returncode, 3)
        self.assertEqual(self.check("n4").returncode, 1)
        self.assertEqual(len(self.safe("--batch", "3", "--quiet").split()), 1)
        self.request("n2", verb="set-serving", is_serving=False)
        done = self.check("n3")
        self.assertEqual((done.returncode, "n2: not serving" in done.stdout), (3, True), done)
        self.safe("n2")

        self.daemons["n2"].kill()
        self.until("n2 is dead", lambda: self.request("n1", verb="members")["former"])
        dead, = self.request("n1", verb="members")["former"]
        self.assertEqual(dead["keeps_keys_until_ms"] - dead["since_ms"], 600000)

    @unittest.skipUnless(HAS_REPLICATION, "needs a managed topology")
    def test_exit_codes_and_output(self):
        self.start("watcher", "--weight", "0")
        for number in range(6):
            name = f"n{number + 1}"
            os.mkdir(self.path(name))
            self.start(name, "--zone", "abc"[number % 3], "--data-dir", self.path(name),
                       "--topology-store", "file://" + self.path("store"),
                       "--topology-init-members", "6", "--topology-placement", "partitions",
                       "--weight", str(1 + number // 3))
        self.until("an epoch everywhere", lambda: all(
            self.request(name, verb="topology")["is_settled"] for name in self.daemons))

        ring = self.json("watcher", "ring")
        self.assertEqual(ring["placement_kind"], "partitions")
        self.assertEqual(len(ring["members"]), 6)
        for member in ring["members"]:
            fair_share = member["weight"] / 9
            self.assertAlmostEqual(member["primary_load"], member["primary_share"] / fair_share)
            self.assertAlmostEqual(member["replica_load"], member["replica_share"] / 3 / fair_share)
            self.assertIn(member["peers"], [2, 3, 4])
        self.assertRegex(self.henge("n1", "ring"), r"Placement: \d+ partitions")

        self.assertRegex(self.safe("--zone", "b"), r"^SAFE .*\nstopping +n[25] n[25]\n")
        self.assertEqual(self.safe("-q", "n2", node="watcher"), "n2\n")
        self.assertEqual(self.safe("-q", "--on", "n3", "n2"), "n2\n")
        self.assertIn(sorted(self.safe("-q", "--batch", "9", "n2", "n3", "n5").split()),
                      [["n2", "n5"], ["n3"], ["n2"], ["n5"]])  # fewer after a false suspicion

        done = self.check("-z", "a", "-z", "b", "--json", "--ranges")
        reply = json.loads(done.stdout)
        self.assertEqual((done.returncode, reply["is_safe"]), (3, False))
        self.assertAlmostEqual(reply["without_quorum"], 1)
        self.assertEqual(len(reply["ranges"]), reply["ranges_count"])
        done = self.check("-q", "-z", "a", "-z", "b")
        self.assertEqual((done.returncode, done.stdout), (3, ""))

        for words, code, text in [(["n2", "n9"], 1, '"n9"'), (["-z", "d"], 1, '"d"'),
                                  ([""], 1, '""'), ([], 2, "missing argument"),
                                  (["--batch", "0"], 2, "--batch"),
                                  (["n2"] * 20000, 2, "too many names")]:
            done = self.check(*words)
            self.assertEqual((done.returncode, done.stdout), (code, ""))
            self.assertIn(text, done.stderr)
        self.assertEqual(self.safe("-q", "--batch", "1", *["n2"] * 20000), "n2\n")
        for fields in [{"members": "n2"}, {"members": ["n2", 3]}, {}, {"batch_max": -1},
                       {"members": ["n2"], "zones": "a"}, {"members": ["n2"], "ranges_max": 1e9}]:
            self.assertIn("error", self.request("n1", verb="topology ok-to-stop", **fields))

        # The next command starts before any member can have suspected n6.
        self.daemons["n6"].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.daemons["n6"].pid, os.WSTOPPED)  # its threads answer until then
        done = self.check("--zone", "b")
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"(?s)^NOT SAFE .* n6: .*OWNERS")

    @unittest.skipUnless(HAS_REPLICATION, "needs a managed topology")
    def test_rolling_restart_of_the_manual(self):
        self.restart_all("replication/operating.md", "--managed -n 4 --zones a,b,c")

    def test_gossip_restart_of_the_manual(self):
        self.restart_all("operating/procedures.md", "-n 4 -- --ring-policy storage",
                         members="n1 n2 n3 n4")

    def restart_all(self, page, options, **variables):
        with open(os.path.join(MANUAL, page)) as file:
            [script] = re.findall(r"```bash\n([^`]*ok-to-stop[^`]*)```", file.read())
        directory = self.path("cluster")
        environment = dict(os.environ, PATH=f"{self.work}:{TOOLS}:{os.environ['PATH']}",
                           CLUSTER=directory, HENGE_CONTROL=directory + "/n1.sock", **variables)
        with open(self.path("ssh"), "w") as file:
            file.write(FAKE_SSH)
        os.chmod(self.path("ssh"), 0o755)
        self.addCleanup(subprocess.run, [TOOLS + "/henge", "cluster", "down", "--dir", directory],
                        capture_output=True, check=False)
        unreachable = subprocess.run(["bash", "-c", script], env=environment, capture_output=True,
                                     timeout=DEADLINE_S, check=False)
        self.assertNotEqual(unreachable.returncode, 0, "no daemon is running yet")
        prologue = f'henge cluster up --dir "$CLUSTER" {options} >&2 || exit\n'
        done = subprocess.run(["bash", "-c", prologue + script], env=environment, text=True,
                              capture_output=True, timeout=4 * DEADLINE_S, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(sorted(re.findall(r"^n\d$", done.stdout, re.M)), ["n1", "n2", "n3", "n4"])


if __name__ == "__main__":
    unittest.main()
