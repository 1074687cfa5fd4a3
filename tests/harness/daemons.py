"""henged and the henge command."""
import json
import os
import shutil
import socket
import subprocess
import tempfile
import unittest
from collections.abc import Callable
from typing import Any, Optional

from tests.harness import TOOLS
from tests.harness.process import LOOPBACK, Process
from tests.harness.waiting import PATIENCE_S, Result, wait_for

DEADLINE_S = 60  # of a DaemonTest, so that several cases can fail before CTest times out


def henge(*arguments: object, tools: str = TOOLS,
          text: str = "") -> "subprocess.CompletedProcess[str]":
    return subprocess.run([f"{tools}/henge", *map(str, arguments)], input=text,
                          capture_output=True, text=True, timeout=PATIENCE_S)


def request(control: str, **fields: object) -> Any:
    """Sends one request to a control socket, without the cost of starting `henge`."""
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(DEADLINE_S)
        client.connect(control)
        client.sendall(json.dumps(fields).encode() + b"\n")
        with client.makefile() as reply:
            return json.load(reply)


class Daemon(Process):
    """A henged whose control socket is NAME.sock in `directory`, and whose log is NAME.log."""

    def __init__(self, name: str, directory: str = ".", host: str = LOOPBACK,
                 tools: str = TOOLS) -> None:
        path = os.path.abspath(f"{directory}/{name}")
        super().__init__(name, path + ".log", host)
        self.control, self.tools = path + ".sock", tools

    def start(self, *flags: object, **options: Any) -> "subprocess.Popen[Any]":
        """Takes the options of Popen, and does not wait until the daemon answers."""
        return self.launch([f"{self.tools}/henged", "--control", self.control, *flags], **options)

    def henge(self, *arguments: object) -> "subprocess.CompletedProcess[str]":
        return henge("-s", self.control, *arguments, tools=self.tools)


class DaemonTest(unittest.TestCase):
    """A fixture for daemons on loopback, with ports chosen by the kernel."""

    def setUp(self) -> None:
        self.work = tempfile.mkdtemp(prefix="henge-test.")
        self.addCleanup(shutil.rmtree, self.work, ignore_errors=True)
        self.daemons: dict[str, subprocess.Popen[str]] = {}
        self.last_seen = ""  # what a condition last observed, for the failure message

    def path(self, name: str) -> str:
        return os.path.join(self.work, name)

    def read(self, name: str) -> str:
        try:
            with open(self.path(name)) as file:
                return file.read()
        except FileNotFoundError:
            return ""

    def command_line(self, name: str, *flags: str) -> list[str]:
        return [TOOLS + "/henged", "--insecure", "--preset", "local", "--name", name,
                "--bind", "127.0.0.1:0", "--control", self.path(name + ".sock"), *flags]

    def start(self, name: str, *flags: str, **options: Any) -> "subprocess.Popen[str]":
        """Starts a daemon with an empty log. All but the first join the first."""
        if self.daemons:
            flags += ("--join", self.json(next(iter(self.daemons)), "info")["address"])
        open(self.path(name + ".log"), "w").close()
        process = Process(name, self.path(name + ".log"))
        daemon = process.launch(self.command_line(name, "--ready-fd", "1", *flags),
                                stdout=subprocess.PIPE, text=True, **options)
        self.addCleanup(process.close)
        assert daemon.stdout
        with daemon.stdout:
            self.assertEqual(daemon.stdout.readline(), "ready\n", process.log())
        self.daemons[name] = daemon
        return daemon

    def henge(self, name: str, *words: str) -> str:
        done = henge("-s", self.path(name + ".sock"), *words)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def json(self, name: str, *words: str) -> Any:
        return json.loads(self.henge(name, *words, "--json"))

    def request(self, name: str, **fields: object) -> Any:
        return request(self.path(name + ".sock"), **fields)

    def until(self, what: str, condition: Callable[[], Optional[Result]]) -> Result:
        """Like wait_for, but a failure includes the daemons' logs."""
        try:
            return wait_for(condition, what, DEADLINE_S, 0.05)
        except AssertionError as error:
            logs = "".join(self.read(name + ".log") for name in self.daemons)
            self.fail(f"{error}\n{self.last_seen}\n{logs[-4000:]}")
