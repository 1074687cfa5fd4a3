#!/usr/bin/env python3
"""`henge ring install`, its files, the plan for a table, and the download over HTTP.

Exit codes: 0 passed, 1 failed.
"""
import json
import random
import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))
from tests.harness.daemons import DaemonTest, henge  # noqa: E402
from tests.harness.web import get  # noqa: E402

MEMBERS = "version 1\nhash own\nmember a zone=x\nmember b zone=y\nmember c zone=z\n"
TABLE = MEMBERS + "partitions 4\npartition 0-1 a b\npartition 2 b c\npartition 3 c a\n"
TOKENS = MEMBERS + "token 4000000000000000 a\ntoken 8000000000000000 b\ntoken c000000000000000 c\n"
MALFORMED = [
    (TABLE + "partition 3 a b", "line 10: partition 3 is listed twice"),
    (TABLE + "next 3 a", "line 10: every partition needs the same number of owners"),
    (TABLE + "next 4 a b", "line 10: a partition must be a whole number from 0 to 3"),
    (TABLE + "next 2-1 a b", "line 10: the last partition"),
    (TABLE + "next 3 a a", 'line 10: "a" is listed twice'),
    (TABLE + "next 3 a d", 'line 10: no earlier line declares the member "d"'),
    (TABLE + "next 3 a, b", "line 10: separate words with plain spaces"),
    (TABLE + "member d state=joining", "line 10: state= has no effect"),
    (TABLE + "token 4000000000000000 a", "line 10: a ring has either tokens or partitions"),
    (TABLE.replace("partition 2 b c\n", ""), "line 6: there are 4 partitions, but no line has"),
    (TABLE.replace("partitions 4", "partitions 65537"), "line 6: the number of partitions"),
    (TABLE.replace("hash own\n", ""), "no line says what hashes the keys"),
    (TABLE.replace("version 1\n", ""), "no line with the version"),
    (TOKENS + "token 400000000000ffff c", "line 9: the token has the same first 12 digits as that "
                                          "of line 6"),
    (TOKENS + "token 12345678 c", "line 9: a token has 16 hexadecimal digits"),
    (MEMBERS + "member a", 'line 6: the member "a" is declared twice'),
    (MEMBERS + "member d weight=-1", "line 6: weight must be a whole number"),
    (MEMBERS + "member d zone = x", "line 6: expected zone="),
    (MEMBERS + 'member d zone="x', "line 6: a closing double quote is missing"),
    (MEMBERS + "member d choices=abc", "line 6: the choices must be"),
    (MEMBERS + "membre d", "line 6: expected version, hash, mode, member"),
    (MEMBERS + "member 10.0.0.1:6379", "line 6: no node can have this name"),
    (MEMBERS + "member d\\xff", "line 6: no node can have this name"),
    (MEMBERS + 'member "d "', "line 6: no node can have this name"),
    (MEMBERS + "member " + "d" * 300, "line 6: no node can have this name"),
    (TABLE.replace("zone=x", "role=store"), "all owners in a table need the same role"),
    ("version 4\n", "the file lists no members"),
    (MEMBERS + "mode gossip", "neither members"),
    (MEMBERS + "member d\0", "line 6: "),
    (MEMBERS + "member d vnodes=60000 weight=1000", "ring.points_max"),
    ("#" * (32 * 2**20 + 1), "larger than 32 MiB"),
]


class RingFiles(DaemonTest):
    def setUp(self):
        super().setUp()
        self.file = Path(self.path("ring"))

    def install(self, text, *words):
        self.file.write_bytes(text if isinstance(text, bytes) else text.encode())
        return henge("-s", self.path("n0.sock"), "ring", "install", self.file, *words)

    def installs(self, text, *words):
        done = self.install(text, *words)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def fails(self, *words):
        done = henge("-s", self.path("n0.sock"), *words)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        return done.stderr

    def export(self, *words):
        return self.henge("n0", "ring", "--export", "/dev/stdout", *words)

    def owners(self, hashed, count=8):
        found = self.request("n0", verb="lookup", hash=f"{hashed:016x}", count=count)
        return [owner["name"] for owner in found["owners"]]

    def test_a_malformed_file_names_its_line_and_changes_nothing(self):
        self.start("n0")
        for text, complaint in MALFORMED:
            done = self.install(text, "--yes")
            self.assertEqual(done.returncode, 1, text[:200])
            self.assertIn(complaint, done.stderr)
        self.assertEqual(self.json("n0", "ring")["installed_version"], 0)

    def test_a_table_has_only_its_owners_and_keys_are_refused(self):
        self.start("n0", "--ring-roles", "store")
        self.assertIn("add --yes", self.install(TABLE).stderr)
        self.assertNotIn("Installed", self.installs(TABLE, "--dry-run"))
        self.assertEqual(self.json("n0", "ring")["installed_version"], 0)
        self.assertIn("down until they join: a, b, c", self.installs(TABLE, "--yes"))
        self.assertEqual([self.owners(n << 62) for n in range(4)],
                         [["a", "b"], ["a", "b"], ["b", "c"], ["c", "a"]])
        for words in ("lookup", "k"), ("lookup", "--stdin"), ("explain", "--key", "k"):
            self.assertIn("hashes keys with its own function", self.fails(*words))
        self.assertIn("table lists", self.henge("n0", "lookup", "--hash", "0" * 16, "--explain"))
        self.assertEqual({each["name"]: (each["zone"], each["replica_share"])
                          for each in self.json("n0", "ring")["members"]},
                         {"a": ("x", 0.75), "b": ("y", 0.75), "c": ("z", 0.5)})
        # The same ring in other encodings, and as exported, is accepted under the same version.
        for text in (self.export(), TABLE.replace("\n", " \r\n").encode("utf-16"),
                     b"\xef\xbb\xbf# J\xf6rg\n" + TABLE.replace(" ", "\t").encode()):
            self.assertIn("stay the same", self.installs(text))
        self.assertIn("use a higher version", self.install(TABLE + "next 3 a b").stderr)

    def test_a_padded_table_cannot_be_balanced(self):
        self.start("n0")
        table = "partitions 3\npartition 0 a\npartition 1 b\npartition 2 c"
        self.installs(MEMBERS + table, "--yes")
        self.assertEqual([self.owners(n << 62) for n in range(4)], [["a"], ["b"], ["c"], ["c"]])
        self.assertIn("power of two", self.fails("ring", "plan", "--add", "d"))

    def test_tokens_and_odd_zones_survive_an_export(self):
        self.start("n0")
        self.installs(TOKENS + 'member d zone="d #\\x22é" state=joining\n'
                      'token 0x0000000000010000 "d" # a comment', "--yes")
        self.assertEqual([self.owners(each, 1) for each in (2**62 + 0xffff, 2**62 + 0x10000, 0)],
                         [["a"], ["b"], ["a"]])
        self.assertIn("stay the same", self.installs(self.export()))
        self.assertIn("explicit tokens", self.fails("ring", "plan", "--add", "e"))
        self.assertIn("or down: a, b, c, d", self.install(self.export("--next")).stdout)
        self.assertIn("becomes the current", self.installs(self.export("--next"), "--yes"))
        self.assertEqual(self.owners(0, 1), ["d"])
        self.assertIn(r'member d zone="d #\x22\xc3\xa9"', self.export())

    def test_a_dry_run_refuses_a_version_and_the_last_one_has_no_successor(self):
        self.start("n0")
        self.installs(TABLE.replace("version 1", "version 2"), "--yes")
        self.installs(self.export(), "--dry-run")
        for text in TABLE, self.export() + "next 3 a b", self.export().replace("t=1", "t=2"):
            self.assertIn("use a higher version", self.install(text, "--dry-run").stderr)
        self.installs(TABLE.replace("version 1", f"version {2**64 - 1}"))
        for words in ("--export", self.file, "--next"), ("plan", "--export", self.file):
            self.assertIn("highest possible version", self.fails("ring", *words))

    def test_an_added_member_has_its_own_settings_or_the_role_of_the_table(self):
        self.start("n0", "--ring-roles", "store", "--role", "store", "--zone", "east",
                   "--region", "eu", "--weight", "3")
        self.installs(TABLE.replace("zone=", "role=store zone="), "--yes")
        self.henge("n0", "ring", "plan", "--add", "n0", "--add", "d:y", "--export", self.file)
        text = self.file.read_text()
        self.assertIn("member n0 zone=east region=eu role=store weight=3\n", text)
        self.assertIn("member d zone=y role=store weight=1\n", text)
        self.assertIn("stay the same", self.installs(text))

    def test_other_owners_in_the_ring_of_a_role_need_confirmation(self):
        self.start("n0", "--ring-roles", "store,cache")
        derived = MEMBERS.replace("hash own\n", "")
        for version, text in (1, TABLE), (3, TOKENS), (5, derived):
            text = text.replace("zone=", "role=store zone=")
            self.installs(text.replace("version 1", f"version {version}"), "--yes")
            text = text.replace("version 1", f"version {version + 1}")
            self.assertIn("stay the same", self.installs(text, "--dry-run"))
            done = self.install(text.replace("role=store", "role=other"))
            self.assertEqual(done.returncode, 1, done.stdout)
            self.assertIn("rings of these roles: store.", done.stdout)

    def test_a_large_table_grows_and_its_repair_is_shown_separately(self):
        self.start("n0")
        draws = random.Random(1)
        names = [f"member-{number}" for number in range(12)]
        self.installs("version 1\nhash own\n"
                      + "".join(f"member {name} zone=z{i % 3}\n" for i, name in enumerate(names))
                      + "partitions 4096\n"
                      + "".join(f"partition {i} {' '.join(draws.sample(names, 3))}\n"
                                for i in range(4096)), "--yes")
        self.assertGreater(self.file.stat().st_size, 65536)  # more than other requests may have
        self.assertIn("repair: ", self.henge("n0", "ring", "plan", "--export", self.file))
        self.assertIn("In the next ring", self.installs(self.file.read_text()))
        self.assertIn("complete that change first", self.fails("ring", "plan"))
        self.installs(self.export("--next"), "--yes")
        plan = self.json("n0", "ring", "plan", "--add", "new:z0", "--remove", "member-0",
                         "--export", self.file)
        self.assertNotIn("repair", plan)
        self.assertLessEqual(plan["copies"], 1.25 * 3 / 12)
        self.installs(self.file.read_text())
        self.installs(self.export("--next"), "--yes")
        ring = self.json("n0", "ring")
        self.assertEqual({each["name"] for each in ring["members"]}, {"new", *names[1:]})
        self.assertLess(ring["replica_balance"], 1.05)
        self.assertNotIn("member-0 ", self.export())

    def test_adding_a_zone_needs_no_confirmation(self):
        for name, zone in ("n0", "a"), ("n1", "b"):
            self.start(name, "--zone", zone)
        self.henge("n0", "wait", "--alive", "2", "--ring-ready")
        self.assertIn("stay the same", self.installs(self.export()))
        for name in "n2", "n3":
            self.start(name, "--zone", "c")
        self.until("the new members", lambda: self.export().count("# member") == 2)
        text = self.export().replace("# member", "member").replace("version 1", "version 2")
        self.assertIn("add --yes", self.install(text.replace("joining", "active")).stderr)
        self.assertIn("In the next ring", self.installs(text))
        self.assertIn("becomes the current", self.installs(self.export("--next")))
        fingerprint = self.json("n0", "ring")["ring_fingerprint"]
        self.assertRegex(self.installs("version 4\nmode gossip"), "gossip mode.*\n.*stay the same")
        self.until("gossip mode", lambda: self.json("n3", "ring")["ring_fingerprint"] == fingerprint
                   and self.json("n0", "ring")["installed_version"] == 0)

    def download(self, name, path="/api/ring/saved"):
        port = int(re.search(r"page is at http://[\d.]+:(\d+)", self.read(name + ".log"))[1])
        status, body = self.until("HTTP", lambda: (got := get("127.0.0.1", port, path))[0] and got)
        return status, json.loads(body)

    def test_the_documented_client_computes_the_same_owners(self):
        page = (ROOT / "docs/installed-rings.md").read_text()
        client = {}
        exec(re.search(r"```python\n(import bisect.*?)```", page, re.DOTALL)[1], client)
        self.start("n0", "--http", "127.0.0.1:0", "--http-ring", "yes", "--meta", "k=private")
        self.start("n1", "--http", "127.0.0.1:0")
        status, reply = self.download("n1")
        self.assertTrue(status == 400 and "http_ring = yes" in reply["error"], reply)
        draws = random.Random(2)
        derived = "version 1\n" + "".join(f"member m{i} zone=z{i % 2}\n" for i in range(7))
        for version, text in enumerate((derived, TOKENS, TABLE + "next 0 c b"), 1):
            self.installs(text.replace("version 1", f"version {version}"), "--yes")
            status, reply = self.download("n0")
            self.assertEqual((status, reply["installed_version"]), (200, version))
            self.assertEqual(set(reply) - {"next_saved"},
                             {"ok", "installed_version", "ring_version", "ring_fingerprint",
                              "next_fingerprint", "saved"})
            self.assertNotIn(b"private".hex(), reply["saved"])
            owners = client["load"](bytes.fromhex(reply["saved"]))
            for hashed in [0, 2**62, 2**64 - 1] + [draws.getrandbits(64) for _ in range(100)]:
                self.assertEqual(owners(hashed, 3), self.owners(hashed, 3))
        self.assertEqual(client["load"](bytes.fromhex(reply["next_saved"]))(0, 3), ["c", "b"])
        self.assertIn("its own function", self.download("n0", "/api/lookup?key=k")[1]["error"])


if __name__ == "__main__":
    unittest.main()
