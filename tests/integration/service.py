#!/usr/bin/env python3
"""Runs the commands of packaging/henged.service, with this test in the role of systemd.

Exit codes: 0 passed, 1 failed, 77 namespaces are not allowed here.
"""
import ctypes
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import ROOT, TOOLS  # noqa: E402
from tests.harness.skipping import skip  # noqa: E402
from tests.harness.waiting import wait_for  # noqa: E402

PACKAGING = ROOT / "packaging"
PATIENCE_S = 60
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_ALL = 0x40000000  # __WALL


def directive(name):
    return re.findall(rf"^{name}=(.*)$", (PACKAGING / "henged.service").read_text(), re.MULTILINE)


def system_calls(names):
    """Expands groups such as @system-service."""
    calls = {name for name in names if not name.startswith("@")}
    groups = set(names) - calls
    if groups:
        listing = subprocess.check_output(["systemd-analyze", "syscall-filter", *groups], text=True)
        calls |= system_calls(re.findall(r"^ +([@\w-]+)$", listing, re.MULTILINE))
    return calls


class Instance:
    """One machine: a temporary directory stands in for /etc, /run and /var."""

    def __init__(self, test, settings, wrapper=()):
        directory = tempfile.TemporaryDirectory(prefix="henge-service.")
        test.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        (self.root / "henge").mkdir()
        self.control = self.root / "henge/henged.sock"
        self.config = self.root / "henged.conf"
        self.config.write_text(f"insecure = yes\npreset = local\ncontrol = {self.control}\n"
                               f"data_dir = {self.root}\n" + settings.format(root=self.root))
        self.notifications = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        test.addCleanup(self.notifications.close)
        self.notifications.bind(str(self.root / "notify"))
        self.environment = {"PATH": os.environ["PATH"], "XDG_RUNTIME_DIR": str(self.root),
                            "NOTIFY_SOCKET": str(self.root / "notify"), "WATCHDOG_USEC": "600000"}
        with open(self.root / "log", "w") as log:
            self.process = subprocess.Popen([*wrapper, *self.command("ExecStart")], stderr=log,
                                            env=self.environment, start_new_session=True)
        test.addCleanup(self.kill)
        test.assertTrue(self.receives("READY=1"), self.log())

    def command(self, name):
        line = directive(name)[0].replace("%t", str(self.root)).replace("/usr/bin", TOOLS)
        return shlex.split(line.replace("/etc/henge", str(self.root)))

    def reload(self, wrapper=()):
        return subprocess.run([*wrapper, *self.command("ExecReload")], env=self.environment,
                              capture_output=True, text=True, timeout=PATIENCE_S)

    def henge(self, *arguments):
        subprocess.run([f"{TOOLS}/henge", "-s", self.control, *arguments], check=True,
                       stdout=subprocess.DEVNULL, timeout=PATIENCE_S)

    def receives(self, message, timeout_s=PATIENCE_S):
        self.notifications.settimeout(timeout_s)
        try:
            return any(message in self.notifications.recv(4096).decode() for _ in range(1000))
        except (socket.timeout, BlockingIOError):
            return False

    def discard_notifications(self):
        self.receives("no such message", 0)

    def log(self):
        return (self.root / "log").read_text()

    def kill(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


class Service(unittest.TestCase):
    def test_a_name_conflict_is_not_restarted(self):
        holder = Instance(self, "name = twin\nbind = 127.0.0.1:7001\n")
        other = Instance(self, "name = other\nbind = 127.0.0.1:7002\njoin = 127.0.0.1:7001\n")
        for instance in (holder, other):
            instance.henge("wait", "--alive", "2", "--timeout", str(PATIENCE_S))
        twin = Instance(self, "name = twin\nbind = 127.0.0.1:7003\njoin = 127.0.0.1:7002\n")
        self.assertEqual([str(twin.process.wait(PATIENCE_S))],
                         directive("RestartPreventExitStatus"))
        self.assertIsNone(holder.process.poll())

    def test_the_documented_view_file_is_writable_and_survives_a_restart(self):
        self.assertEqual(directive("RuntimeDirectoryPreserve"), ["yes"])
        for page in ("packaging/henged.conf", "docs/followers.md", "bindings/python/README.md",
                     "bindings/rust/README.md"):
            [directory] = set(re.findall(r"/run/([\w-]+)/view", (ROOT / page).read_text()))
            self.assertIn(directory, directive("RuntimeDirectory")[0].split())

    def test_reload_reports_failure(self):
        for control in ("", "control = {root}/moved.sock\n"):
            instance = Instance(self, "name = a\nbind = 127.0.0.1:0\n" + control)
            valid = instance.config.read_text()
            instance.config.write_text(valid + "log_level = debug\n")
            result = instance.reload()
            self.assertEqual(result.returncode, 0, result.stderr)
            self.assertIn("debug", result.stdout)
            instance.config.write_text(valid + "log_level = loud\n")
            result = instance.reload()
            self.assertEqual(result.returncode, 1)
            self.assertIn("loud", result.stderr)
            instance.kill()

    def test_keep_alives_continue_when_idle_and_after_leaving(self):
        self.assertTrue(directive("WatchdogSec"))
        instance = Instance(self, "name = a\nbind = 127.0.0.1:0\nthreads = 3\n")
        instance.henge("leave")
        instance.discard_notifications()
        for _ in range(5):
            self.assertTrue(instance.receives("WATCHDOG=1"))

    def test_a_stalled_thread_stops_the_keep_alives(self):
        ptrace = ctypes.CDLL(None).ptrace
        ptrace.argtypes = [ctypes.c_long] * 4
        for threads, count in ((1, 1), (3, 3)):
            instance = Instance(self, f"name = a\nbind = 127.0.0.1:0\nthreads = {threads}\n")
            tasks = [int(task.name) for task in Path(f"/proc/{instance.process.pid}/task").iterdir()
                     if re.match("henge-(io|gossip|detect)", (task / "comm").read_text())]
            self.assertEqual(len(tasks), count)
            for task in tasks:
                stalls = instance.log().count("has stalled")
                self.assertEqual(ptrace(PTRACE_SEIZE, task, 0, 0), 0)
                try:
                    ptrace(PTRACE_INTERRUPT, task, 0, 0)
                    os.waitpid(task, WAIT_ALL)
                    wait_for(lambda: instance.log().count("has stalled") > stalls, "a stall report")
                    instance.discard_notifications()
                    self.assertFalse(instance.receives("WATCHDOG=1", 0.5))
                finally:
                    ptrace(PTRACE_DETACH, task, 0, 0)
                self.assertTrue(instance.receives("WATCHDOG=1"))

    def test_the_filter_allows_every_system_call_that_is_used(self):
        allowed, denied = directive("SystemCallFilter")
        allowed = system_calls(allowed.split()) - system_calls(denied.lstrip("~").split())
        with tempfile.NamedTemporaryFile("r") as trace:
            strace = ["strace", "-f", "-A", "-o", trace.name]
            seed = Instance(self, "name = seed\nbind = 127.0.0.1:7011\n")
            for transport in ("auto", "epoll"):
                instance = Instance(self, f"name = {transport}\nbind = 127.0.0.1:0\nthreads = 3\n"
                                    f"join = 127.0.0.1:7011\ntransport = {transport}\n"
                                    "realtime_priority = 1\nhttp = 7980\n", strace)
                seed.henge("wait", "--alive", "2", "--timeout", str(PATIENCE_S))
                instance.henge("drain")
                self.assertEqual(instance.reload(strace).returncode, 0)
                pid = instance.process.pid
                os.kill(int(Path(f"/proc/{pid}/task/{pid}/children").read_text()), signal.SIGTERM)
                self.assertEqual(instance.process.wait(PATIENCE_S), 0)
            used = set(re.findall(r"^\d+ +(\w+)\(", trace.read(), re.MULTILINE))
        self.assertIn("bind", used)
        self.assertEqual(used - allowed, set())


def main():
    # In its own PID namespace, `henge reload` can find no daemon but those of this test.
    if os.getpid() != 1:
        unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        unshare += [] if os.getuid() == 0 else ["--user", "--map-root-user"]
        if subprocess.run([*unshare, "true"]).returncode != 0:
            skip("namespaces")
        os.execvp("unshare", [*unshare, sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    unittest.main()


if __name__ == "__main__":
    main()
