#!/usr/bin/env python3
"""Addresses, seeds, --validate and warnings, tested on real daemons.

Runs in private network and mount namespaces, so the default port is free and every DNS query goes
to the name server below. Exits with 77 if this machine does not allow namespaces.
"""
import json
import os
import re
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.skipping import skip  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

BIN = Path(TOOLS)
DEADLINE_S = 120
DOMAIN = "default.svc.cluster.test"
SRV, A = 33, 1
UNUSUAL_IPV4 = ["127.0.0.01", "0177.0.0.1", "127.1", "2130706433", "0x7f.0.0.1", "0x7f000001"]
INVALID_IPV4 = ["127.0.0.256", "127.0.0.09", "127.0.0.1.1"]
queries = []


def encode_name(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


def dns_answer(query):
    """_henge._udp.nN has N targets, which all resolve to 127.0.0.1."""
    at, labels = 12, []
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode())
        at += query[at] + 1
    kind, = struct.unpack_from("!H", query, at + 1)
    queries.append(kind)
    is_known, records = ".".join(labels).endswith("." + DOMAIN), []
    if is_known and labels[0] == "_henge" and kind == SRV:
        records = [struct.pack("!HHH", 0, 1, 7946) + encode_name(f"pod-{i}.{DOMAIN}")
                   for i in range(int(labels[2][1:]))]
    elif is_known and labels[0].startswith("pod-"):
        records = [socket.inet_aton("127.0.0.1")] if kind == A else []
    else:
        is_known = False
    header = struct.pack("!HHHHH", 0x8580 if is_known else 0x8583, 1, len(records), 0, 0)
    return query[:2] + header + query[12:at + 5] + b"".join(
        b"\xc0\x0c" + struct.pack("!HHIH", kind, 1, 5, len(data)) + data for data in records)


def serve_udp(server):
    while True:
        query, peer = server.recvfrom(4096)
        answer = dns_answer(query)
        truncated = query[:2] + b"\x87\x80" + query[4:]
        server.sendto(answer if len(answer) <= 512 else truncated, peer)


def serve_tcp(server):
    while True:
        with server.accept()[0] as client:
            answer = dns_answer(client.recv(4096)[2:])
            client.sendall(struct.pack("!H", len(answer)) + answer)


def setUpModule():
    for command in ["link set lo up", "link add left type veth peer name right",
                    "link set left up", "link set right up", "address add 10.9.0.1/24 dev left",
                    "address add fd00::1/64 dev left nodad", "link add bare type veth"]:
        subprocess.run(["ip", *command.split()], check=True)
    files = {"/etc/resolv.conf": f"nameserver 127.0.0.53\nsearch {DOMAIN}\n",
             "/etc/hosts": "127.0.0.1 localhost\n10.9.0.1 myself\n"}
    for path, text in files.items():
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(text)
            file.flush()
            subprocess.run(["mount", "--bind", file.name, path], check=True)
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("127.0.0.53", 53))
    for serve, server in [(serve_udp, udp), (serve_tcp, socket.create_server(("127.0.0.53", 53)))]:
        threading.Thread(target=serve, args=(server,), daemon=True).start()


class Case(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="henge-config.")
        self.addCleanup(directory.cleanup)
        self.dir = Path(directory.name)

    def command(self, name, flags):
        return [BIN / "henged", "--insecure", "--name", name, "--control", f"{name}.sock", *flags]

    def run_henged(self, *flags, **variables):
        return subprocess.run(self.command("n", flags), cwd=self.dir, capture_output=True,
                              text=True, timeout=DEADLINE_S, env=os.environ | variables)

    def start(self, name, *flags):
        with open(self.dir / f"{name}.log", "w") as log:
            daemon = subprocess.Popen(self.command(name, flags), cwd=self.dir, stderr=log)
        self.addCleanup(daemon.wait)
        self.addCleanup(daemon.kill)
        self.wait_for_log(name, " up: ")
        return daemon

    def wait_for_log(self, name, text):
        log = self.dir / f"{name}.log"
        until(lambda: text not in log.read_text() and f"no {text!r} in {log.read_text()}",
              DEADLINE_S, 0.05)

    def henge(self, name, *words):
        return subprocess.run([BIN / "henge", "-s", self.dir / f"{name}.sock", *words],
                              capture_output=True, text=True, timeout=2 * DEADLINE_S)

    def info(self, name):
        return json.loads(self.henge(name, "info", "--json").stdout)

    def expect_members(self, name, count):
        done = self.henge(name, "wait", "--alive", str(count), "--timeout", "1m30s")
        self.assertEqual(done.returncode, 0, done.stderr + (self.dir / f"{name}.log").read_text())


class Addresses(Case):
    def test_each_form_gives_the_expected_address(self):
        for number, (flags, address) in enumerate([
                ("--bind 127.0.0.2", "127.0.0.2:7946"),
                ("--bind ::1", "[::1]:7946"),
                ("--bind left", "10.9.0.1:7946"),
                ("--bind left:7001 --networks fd00::/8", "[fd00::1]:7001"),
                ("--bind myself:7002", "10.9.0.1:7002"),
                ("--bind 0.0.0.0:7003 --advertise 10.9.0.1", "10.9.0.1:7003"),
                ("--bind [::]:7004 --advertise left", "[fd00::1]:7004"),
                ("--bind 0.0.0.0:7005 --advertise myself:7006", "10.9.0.1:7006")]):
            with self.subTest(flags):
                self.start(f"n{number}", *flags.split())
                self.assertEqual(self.info(f"n{number}")["address"], address)

    def test_malformed_ipv4_is_rejected(self):
        for host in UNUSUAL_IPV4 + INVALID_IPV4:
            for flag in ("--bind", "--advertise", "--http"):
                with self.subTest(f"{flag} {host}"):
                    done = self.run_henged("--validate", flag, f"{host}:7000")
                    self.assertIn(done.returncode, (1, 2))
                    self.assertRegex(done.stderr, "not a valid IPv4|neither a port nor")
            self.assertEqual(self.run_henged("--validate", "--join", host).returncode, 2)

    def test_a_wildcard_follows_the_family_of_advertise(self):
        for name, wildcard, address in [("v4", "[::]", "10.9.0.1"), ("v6", "0.0.0.0", "[fd00::1]")]:
            self.start(name, "--bind", wildcard, "--advertise", address)
            self.start(f"{name}-peer", "--bind", f"{address}:7001")
            joined = self.henge(f"{name}-peer", "join", address, "--timeout", "1m")
            self.assertEqual(joined.returncode, 0, joined.stderr)
            self.expect_members(name, 2)


class Seeds(Case):
    def test_every_kind_of_seed_joins(self):
        self.start("seed")
        (self.dir / "seeds").write_bytes(b"\xef\xbb\xbf127.0.0.1 # seed\r\n\r\n10.0.0.1:x\r\n")
        seeds = ["127.0.0.1", "pod-1", f"file:{self.dir}/seeds", "srv:_henge._udp.n3"]
        for number, seed in enumerate(seeds):
            self.start(f"n{number}", "--bind", "127.0.0.1:0", "--join", seed)
            self.expect_members(f"n{number}", number + 2)
        self.wait_for_log("n2", f"{self.dir}/seeds': line 3: \"10.0.0.1:x\": the port must be")

    def test_a_malformed_ipv4_seed_is_an_error(self):
        for host in UNUSUAL_IPV4 + INVALID_IPV4:
            validated = self.run_henged("--validate", "--join", f"{host}:7946")
            self.assertEqual(validated.returncode, 2, host)
            self.assertIn("not a valid IPv4 address", validated.stderr)

    def test_the_path_of_a_seeds_file_may_contain_a_blank(self):
        self.start("seed")
        (self.dir / "my cluster").mkdir()
        (self.dir / "my cluster/seeds").write_text("127.0.0.1:7946\r\n", "utf-16")
        self.start("n", "--bind", "127.0.0.1:0", "--join", f"file:{self.dir}/my cluster/seeds")
        self.expect_members("n", 2)

    def test_a_large_srv_answer_is_sampled(self):
        self.start("seed")
        queries.clear()
        self.start("n", "--bind", "127.0.0.1:0", "--join", "srv:_henge._udp.n900")
        self.expect_members("n", 2)
        answers = queries.count(SRV) // 2  # each is requested over UDP, then over TCP
        self.assertLessEqual(queries.count(A), 16 * answers + 16)

    def test_join_reports_the_cause(self):
        self.start("n")
        for seed, cause in [(f"file:{self.dir}/none", "cannot open the file: No such file"),
                            ("srv:_other._udp.n3", "DNS has no such name"),
                            ("unknown", "unknown:7946 cannot be resolved")]:
            join = ("join", seed, "--timeout", "1s")
            until(lambda: cause not in (done := self.henge("n", *join)).stderr and done, DEADLINE_S)


class Validation(Case):
    def test_it_rejects_exactly_as_a_start_does(self):
        (self.dir / "file").touch()
        for flags, cause in [
                ("--http :7980", "neither a port nor"),
                ("--http 7946", "already used by bind"),
                ("--http 0.0.0.0:7000 --bind left:7000", "already used by bind"),
                ("--http [::]:7946", "already used by bind"),
                ("--http 7946 --bind [::] --advertise 10.9.0.1", "already used by bind"),
                ("--control file", "not a socket"),
                ("--control none/n.sock", "writable directory"),
                ("--control file/n.sock", "writable directory"),
                ("--data-dir none", "does not exist"),
                ("--data-dir file", "not a directory"),
                ("--key-file none", "none"),
                ("--bind 0.0.0.0", "advertise"),
                ("--bind bare", "has no IP address"),
                ("--bind eht0", "neither an interface"),
                ("--bind left --networks 10.8.0.0/16", "networks"),
                ("--bind fe80::1", "needs its interface"),
                ("--bind fe80::1%none", "no interface"),
                ("--bind 0.0.0.0 --advertise localhost", "loopback"),
                ("--threads 1 --affinity 1023", "affinity"),
                ("--threads 0", "threads"),
                ("--probe-period-ms 100", "probe.timeout_max_ms"),
                ("--datagram-bytes 576 --meta a=" + "x" * 900, "raise datagram_bytes")]:
            with self.subTest(flags[:50]):
                validated = self.run_henged("--validate", *flags.split())
                started = self.run_henged(*flags.split())
                self.assertIn(cause, validated.stderr)
                self.assertIn(validated.returncode, (1, 2))
                self.assertEqual(validated.returncode, started.returncode)
                self.assertEqual(*(done.stderr.splitlines()[-1].split(" ", 1)[1]
                                   for done in (validated, started)))

    def test_the_largest_valid_metadata_starts(self):
        def flags(size):
            return ["--datagram-bytes", "576", "--meta", "a=" + "x" * size]
        excess = self.run_henged("--validate", *flags(900)).stderr.split(" by ")[1].split()[0]
        self.assertEqual(self.run_henged("--validate", *flags(901 - int(excess))).returncode, 2)
        self.start("n", *flags(900 - int(excess)))

    def test_it_has_no_side_effects(self):
        (self.dir / "data").mkdir()
        (self.dir / "data/n.generation").write_text("damaged")
        (self.dir / "seeds").write_text(f"#!/bin/sh\ntouch {self.dir}/ran\n")
        (self.dir / "seeds").chmod(0o755)
        before = {path: path.stat().st_mtime_ns for path in self.dir.rglob("*")}
        queries.clear()
        done = self.run_henged("--validate", "--data-dir", "data", "--join",
                               f"exec:{self.dir}/seeds,pod-1,srv:_henge._udp.n3")
        self.assertEqual((done.returncode, done.stdout), (0, "the configuration is valid\n"))
        self.assertEqual({path: path.stat().st_mtime_ns for path in self.dir.rglob("*")}, before)
        self.assertEqual(queries, [])

    def test_http_may_share_a_port_on_another_address(self):
        for number, flags in enumerate([
                "--http 7001 --bind left:7001", "--http 0.0.0.0:7002 --bind [::1]:7002",
                "--http 7003 --bind 0.0.0.0:7003 --advertise fd00::1",
                "--http 0 --bind 127.0.0.1:0"]):
            self.assertEqual(self.run_henged("--validate", *flags.split()).returncode, 0)
            self.start(f"n{number}", *flags.split())

    def test_it_passes_while_the_daemon_runs(self):
        self.start("n")
        self.assertEqual(self.run_henged("--validate").returncode, 0)
        self.assertEqual(self.info("n")["name"], "n")


class Encodings(Case):
    def test_the_command_in_an_error_converts_the_file(self):
        text = "# ours\nzone = zürich\nrole = db\n"
        for contents in (text.encode("cp1252"), text.encode("utf-16-le"),
                         text.replace("\n", "\r").encode()):
            with self.subTest(contents):
                (self.dir / "FILE").write_bytes(contents)
                error = self.run_henged("--print-config", "--config", "FILE").stderr
                command = re.search(r"(?:as in|with): (.*FILE)", error)[1]
                subprocess.run(f"{command} >conf", shell=True, check=True, cwd=self.dir)
                printed = self.run_henged("--print-config", "--config", "conf").stdout
                self.assertRegex(printed, "zone = zürich")
                self.assertRegex(printed, "role = db")


class Warnings(Case):
    def test_suspicious_values_keep_their_meaning(self):
        config = self.dir / "conf"
        config.write_text("zone = a ; comment\nregion = ${ZONE}\nrole = db\u200b\n", "utf-8")
        self.start("n", "--config", "conf")
        self.wait_for_log("n", 'conf:1: zone: "a ; comment" seems to include a comment')
        self.wait_for_log("n", 'conf:2: region: "${ZONE}" looks like an unexpanded variable')
        self.wait_for_log("n", 'conf:3: role: "db\\u200b" contains an invisible character')
        info = self.info("n")
        self.assertEqual([info[key] for key in ("zone", "region", "role")],
                         ["a ; comment", "${ZONE}", "db\u200b"])

    def test_the_log_escapes_control_characters(self):
        self.start("n")
        for value in ("\x1b[2J", "\x9b2J\u202e", "a\nforged"):
            self.henge("n", "set-meta", "k=" + value)
        self.wait_for_log("n", "forged")
        log = (self.dir / "n.log").read_text("utf-8")
        self.assertIn("\\x9b2J\\u202e", log)
        self.assertNotRegex(log, "[\x1b\x9b\u202e]|\nforged")

    def test_validation_warns_and_succeeds(self):
        for flags, variables, warning in [
                ("", {"HENGE_ZON": "secret"}, "did you mean HENGE_ZONE?"),
                ("", {"HENGE_LOGLEVEL": "secret"}, "did you mean HENGE_LOG_LEVEL?"),
                ("--log-level error", {"HENGE_ZONE": "a # b"}, "HENGE_ZONE: zone:"),
                ("--meta a=1 --meta b=$(POD)", {}, '"b=$(POD)" looks like'),
                ("--bind 10.9.0.7", {}, "no interface of this host has"),
                ("--bind 10.9.0.1 --advertise fd00::1", {}, "same address family"),
                ("--http 10.9.0.7:7980", {}, "http: no interface of this host has"),
                ("--join ::1", {}, "same address family"),
                (f"--join file:{self.dir}/none", {}, "No such file")]:
            with self.subTest(warning):
                done = self.run_henged("--validate", *flags.split(), **variables)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertIn(warning, done.stderr)
                self.assertNotIn("secret", done.stderr)

    def test_a_privileged_port_needs_the_capability(self):
        flags = ["--validate", "--transport", "epoll", "--bind", "left:81",
                 "--http", "[fd00::1]:80"]
        self.assertEqual(self.run_henged(*flags).stderr, "")
        setpriv = ["setpriv", "--bounding-set=-net_bind_service", "--inh-caps=-net_bind_service"]
        done = subprocess.run(setpriv + self.command("n", flags), cwd=self.dir, check=True,
                              capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertIn("bind: port 81 requires CAP_NET_BIND_SERVICE", done.stderr)
        self.assertIn("http: port 80 requires CAP_NET_BIND_SERVICE", done.stderr)

    def test_ordinary_settings_cause_none(self):
        done = self.run_henged("--validate", "--transport", "epoll", "--zone", "zürich 1",
                               "--meta", "url=http://a/b#c;d", "--meta", "price=$5",
                               HENGE_LIBRARY="x", HENGE_DEMO_BIN="x", HENGE_ROLE="db",
                               HENGE_PORT="udp://10.9.0.1:7946", HENGE_SERVICE_HOST="10.9.0.1")
        self.assertEqual((done.returncode, done.stderr), (0, ""))


if __name__ == "__main__":
    if sys.argv[1:2] == ["--inside"]:
        unittest.main(argv=sys.argv[:1] + sys.argv[2:])
    unshare = ["unshare", "--net", "--mount"]
    if subprocess.run([*unshare, "true"]).returncode != 0:
        skip("root and namespaces")
    os.execvp("unshare", [*unshare, sys.executable, __file__, "--inside", *sys.argv[1:]])
