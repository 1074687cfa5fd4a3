"""Child processes that do not outlive the test, even if it is killed."""
import contextlib
import glob
import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Optional

from tests.harness.namespaces import create_host
from tests.harness.waiting import PATIENCE_S

LOOPBACK = "127.0.0.1"


def henge_variables(settings: Mapping[str, object]) -> dict[str, str]:
    """Turns {"BIND": ...} into {"HENGE_BIND": ...}. A setting that is None keeps its default."""
    return {f"HENGE_{name.upper()}": str(value) for name, value in settings.items()
            if value is not None}


def ignore_inherited_settings() -> None:
    """For benchmarks, whose results must not depend on the caller's environment."""
    for name in [name for name in os.environ if name.startswith(("HENGE_", "KV_"))]:
        del os.environ[name]


def print_logs(pattern: str = "n*.log", lines: int = 15) -> None:
    for path in sorted(glob.glob(pattern)):
        tail = Path(path).read_text(errors="replace").splitlines()[-lines:]
        print(f"==> {path} <==", *tail, sep="\n", file=sys.stderr)


@contextlib.contextmanager
def logs_on_failure(pattern: str = "n*.log", lines: int = 15) -> Iterator[None]:
    try:
        yield
    except BaseException:
        print_logs(pattern, lines)
        raise


class Process:
    """A program that can be started, stopped and started again. `process` is None while it is down.

    With a `host` other than loopback, it runs in a new network namespace on the test's bridge. Its
    output is appended to `log_path`, or else shared with the test."""

    def __init__(self, name: str, log_path: Optional[str] = None, host: str = LOOPBACK) -> None:
        self.name, self.log_path, self.host = name, log_path, host
        self.process: Optional[subprocess.Popen[Any]] = None
        self.has_namespace = host != LOOPBACK
        if self.has_namespace:
            create_host(name, host)

    @property
    def child(self) -> "subprocess.Popen[Any]":
        assert self.process, f"{self.name} is not running"
        return self.process

    def wrap(self, command: Sequence[object]) -> list[str]:
        """In a namespace, the process dies with the test's PID namespace. On loopback, it dies with
        the thread that started it. Both wrappers exec the command, so its PID is the child's."""
        wrapper = (["ip", "netns", "exec", self.name] if self.has_namespace
                   else ["setpriv", "--pdeathsig", "KILL"])
        return [*wrapper, *map(str, command)]

    def launch(self, command: Sequence[object], **options: Any) -> "subprocess.Popen[Any]":
        """Takes the options of Popen."""
        with contextlib.ExitStack() as stack:
            log = stack.enter_context(open(self.log_path, "ab")) if self.log_path else None
            defaults: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.process = subprocess.Popen(self.wrap(command), **defaults | options)
        return self.child

    def log(self) -> str:
        return Path(self.log_path).read_text(errors="replace") if self.log_path else ""

    def check(self) -> None:
        """Fails if the process has exited by itself."""
        assert not self.process or self.process.poll() is None, \
            f"{self.name} exited with {self.process.returncode}\n{self.log()[-2000:]}"

    def signal(self, number: int) -> None:
        if self.process:
            self.process.send_signal(number)

    def pause(self) -> None:
        """Waits for the signal to take effect. Until it does, the threads keep running."""
        self.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.child.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    def wait(self) -> int:
        code = self.child.wait(PATIENCE_S)
        self.process = None
        return code

    def await_exit(self, *allowed: int) -> None:
        """Expects exit code 0 or one of `allowed`, in which -N means killed by signal N."""
        code = self.wait()
        assert code in (0, *allowed), f"{self.name} exited with {code}"

    def stop(self, number: int) -> None:
        """Sends a signal to a process that must be running. All but SIGKILL must exit with 0."""
        self.check()
        self.child.send_signal(number)
        code = self.wait()
        assert code == (-number if number == signal.SIGKILL else 0), f"{self.name}: exit {code}"

    def kill(self) -> None:
        if self.process:
            self.stop(signal.SIGKILL)

    def close(self) -> None:
        """Cleans up, whatever state the process is in."""
        if self.process:
            self.process.kill()
            self.wait()

    def cpu_seconds(self) -> float:
        """Includes the children that have exited, such as Valkey's log rewrites."""
        fields = Path(f"/proc/{self.child.pid}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
