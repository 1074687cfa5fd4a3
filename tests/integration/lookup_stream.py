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
        marked = "\ufeffa\r\n\ufeffb\r\n"  # two files, joined
        for data in (b"a\nb", b"a\r\nb\r\n", b"a\r\r\nb\r", b"\xef\xbb\xbfa\n\nb\n\n",
                     marked.encode(), marked.encode("utf-16-le"), marked.encode("utf-16-be")):
            done = self.stream(data)
            self.assertEqual((done.stdout, done.stderr), (b"a\tn0\nb\tn0\n", b""))
        self.assertEqual(self.stream(b"a").stdout, b"a\tn0\n")
        for prefix, encoding in ("", "utf-8"), ("\u6f22\U0001f511", "utf-16"):
            keys = "".join(f"{prefix}{number}\n" for number in range(300000))  # several buffers
            self.assertEqual(self.stream(keys.encode(encoding)).stdout,
                             keys.replace("\n", "\tn0\n").encode())
        for key in "\u6f22\u4e0a", "\u0a2a\u0a70":  # in UTF-16, they have the byte of a line feed
            self.assertEqual(self.stream(key.encode("utf-16")).stdout, f"{key}\tn0\n".encode())
        wide = "a\n".encode("utf-16")
        for data, complaint in ((b"a\nJ\xf6rg\nz\n", b": the input is not UTF-8"),
                                (b"a\nb\0\nz\n", b": the input has a NUL byte"),
                                (b"a\nb\rc\nz\n", b": the input has lines that end in CR alone"),
                                (wide + b"bb\ncc\n", b": the input starts as UTF-16, but ends"),
                                (wide + b"z", b": the input is UTF-16, but is damaged"),
                                (wide + b"\xdc\xdcz\0", b": the input is UTF-16, but is damaged"),
                                (b"a\n" + b"b" * 2**20 + b"\nz\n", b" is 1 MiB"),
                                (b"a\n" + b"b" * 2**21, b" is 1 MiB")):
            done = self.stream(data)
            self.assertEqual((done.returncode, done.stdout), (1, b"a\tn0\n"))
            self.assertIn(b"line 2" + complaint, done.stderr)
        for text, warning in (("a\u00a0", b"line 1 starts or ends with a blank or an invisible"),
                              ("a\ufeffb", b"line 1 contains a byte-order mark")):
            done = self.stream(text.encode(), "--json")
            self.assertEqual(json.loads(done.stdout)["key"], text)
            self.assertIn(warning, done.stderr)
        padded = self.stream(b"a\nb \n c\n")
        self.assertEqual((padded.returncode, padded.stdout), (0, b"a\tn0\nb \tn0\n c\tn0\n"))
        self.assertRegex(padded.stderr, b"^henge: line 2 starts or ends with a blank.*\n$")
        for words in ["key"], ["--explain"]:
            self.assertEqual(self.stream(b"", *words).returncode, 2)

    def test_answers_before_the_input_ends(self):
        self.start("n0")
        # In UTF-16, the first piece ends within a code unit, and the second within a character.
        text = "\ufeffa\n\U0001f511\n\U0001f511\n"
        for encoding, ends in ("utf-8", (6, 12)), ("utf-16-le", (7, 14)):
            data = text.encode(encoding)
            with subprocess.Popen(self.command(), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  bufsize=0) as process:
                for start, end, key in zip((0, *ends), (*ends, None), text[1:].split()):
                    process.stdin.write(data[start:end])
                    self.assertEqual(process.stdout.readline(), f"{key}\tn0\n".encode())

    def test_fails_if_the_ring_is_empty(self):
        self.start("n0", "--weight", "0")
        done = self.stream(b"a\n")
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"the ring is empty", done.stderr)


if __name__ == "__main__":
    unittest.main()
