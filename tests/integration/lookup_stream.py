#!/usr/bin/env python3
"""lookup_stream.py: `henge lookup --stdin` agrees with single lookups, whatever the keys contain.

Exit codes: 0 passed, 1 failed.
"""
import json
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import DEADLINE_S, DaemonTest  # noqa: E402

ODD_KEYS = ["007", "1e3", "null", " padded ", 'a"b\\c', "tab\there", "\x1b[2J", "Jörg", "%s", "#1"]


class LookupStream(DaemonTest):
    def command(self, *words):
        return [f"{TOOLS}/henge", "-s", self.path("n0.sock"), "lookup", "--stdin", *words]

    def stream(self, data, *words):
        return subprocess.run(self.command(*words), input=data, capture_output=True,
                              timeout=DEADLINE_S)

    def test_agrees_with_single_lookups(self):
        for number in range(5):
            self.start(f"n{number}", "--zone", f"z{number % 2}", "--ring-even-zones", "yes")
        self.until("a ring of five", lambda: self.json("n0", "ring")["members_count"] == 5)
        keys = ODD_KEYS + [f"key{number}" for number in range(200)]
        data = "\n".join(keys).encode()
        for count in 1, 3, 8:
            lines = self.stream(data, "--json", f"-n{count}").stdout.splitlines()
            rows = self.stream(data, f"-n{count}").stdout.decode().splitlines()
            self.assertEqual([len(lines), len(rows)], [len(keys)] * 2)
            for key, line, row in zip(keys, lines, rows):
                single = self.request("n0", verb="lookup", key=key, count=count)
                owners = [{field: owner[field] for field in ("name", "address", "zone")}
                          for owner in single["owners"]]
                self.assertEqual(json.loads(line),
                                 {"key": key, "hash": single["hash"], "owners": owners})
                shown = key.replace("\t", "\\x09").replace("\x1b", "\\x1b")
                self.assertEqual(row.split("\t"), [shown] + [owner["name"] for owner in owners])

    def test_reads_lines(self):
        self.start("n0")
        for data in b"a\nb", b"a\r\nb\r\n", b"\xef\xbb\xbfa\n\nb\n\n":
            self.assertEqual(self.stream(data).stdout, b"a\tn0\nb\tn0\n")
        keys = b"".join(b"%d\n" % number for number in range(300000))  # several buffers
        self.assertEqual(self.stream(keys).stdout, keys.replace(b"\n", b"\tn0\n"))
        for bad, complaint in ((b"J\xf6rg", b"is not UTF-8"), (b"b\0", b"is not UTF-8"),
                               (b"b\rc", b"contains a carriage"), (b"b" * 2**20, b"is 1 MiB")):
            done = self.stream(b"a\n" + bad + b"\nz\n")
            self.assertEqual((done.returncode, done.stdout), (1, b"a\tn0\n"))
            self.assertIn(b"line 2 " + complaint, done.stderr)
        padded = self.stream(b"a\nb \n c\n")
        self.assertEqual((padded.returncode, padded.stdout), (0, b"a\tn0\nb \tn0\n c\tn0\n"))
        self.assertRegex(padded.stderr, b"^henge: line 2 starts or ends with a blank.*\n$")
        for words in ["key"], ["--explain"]:
            self.assertEqual(self.stream(b"", *words).returncode, 2)

    def test_answers_before_the_input_ends(self):
        self.start("n0")
        with subprocess.Popen(self.command(), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              bufsize=0) as process:
            process.stdin.write(b"a\n")
            self.assertEqual(process.stdout.readline(), b"a\tn0\n")

    def test_fails_if_the_ring_is_empty(self):
        self.start("n0", "--weight", "0")
        done = self.stream(b"a\n")
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"the ring is empty", done.stderr)


if __name__ == "__main__":
    unittest.main()
