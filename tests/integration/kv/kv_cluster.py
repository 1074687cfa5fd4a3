"""Processes of examples/kv on loopback, and their clients."""
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "support"))
from ports import free_port  # noqa: E402

PATIENCE_S = int(os.environ.get("KV_PATIENCE_S", 120))
STALL_MS = 60000
COUNTERS = ("fetches_full", "fetches_missed", "keys_copied", "ranges_deleted")
TOOLS = os.environ.get("HENGE_BIN", "build/release/tools")


def until(problem):
    """Waits until problem() returns nothing, and fails with the last problem otherwise."""
    end = time.monotonic() + PATIENCE_S
    while found := problem():
        assert time.monotonic() < end, f"{found} (after {PATIENCE_S} s)"
        time.sleep(0.05)


class Client:
    """Replies are None, an int or a str; the str of an error begins with "-"."""

    def __init__(self, port, host="127.0.0.1"):
        self.socket = socket.create_connection((host, port), PATIENCE_S)
        self.input = self.socket.makefile("rb")

    def reply(self):
        line = self.input.readline().decode()
        assert line, "the connection was closed"
        kind, text = line[0], line[1:-2]
        if kind == "$":
            return None if text == "-1" else self.input.read(int(text) + 2)[:-2].decode()
        return int(text) if kind == ":" else text if kind == "+" else kind + text

    def pipeline(self, commands):
        replies = []
        for start in range(0, len(commands), 250):
            part = commands[start:start + 250]
            self.socket.sendall("".join(
                f"*{len(words)}\r\n" + "".join(f"${len(str(word))}\r\n{word}\r\n" for word in words)
                for words in part).encode())
            replies += [self.reply() for _ in part]
        return replies

    def __call__(self, *words):
        return self.pipeline([words])[0]

    def write(self, values):
        replies = self.pipeline([("set", key, value) for key, value in values.items()])
        assert set(replies) == {"OK"}, set(replies)

    def check(self, values):
        replies = self.pipeline([("get", key) for key in values])
        wrong = [(key, str(got)[:80]) for key, got in zip(values, replies) if got != values[key]]
        assert not wrong, f"{len(wrong)} keys are wrong, such as {str(wrong[:3])[:400]}"


class Member:
    host = "127.0.0.1"

    def __init__(self, cluster, name, zone):
        self.cluster, self.name, self.zone = cluster, name, zone
        self.directory = f"{cluster.directory}/{name}"
        self.process = self.address = None
        os.mkdir(self.directory)

    def environment(self):
        seeds = [each.address for each in self.cluster.members if each.address and each is not self]
        settings = {"NAME": self.name, "ZONE": self.zone, "INSECURE": "yes",
                    "DATA_DIR": self.directory, "JOIN": ",".join(seeds),
                    "BIND": self.address or f"127.0.0.1:{free_port()}"} | self.cluster.settings
        return os.environ | {"HENGE_" + key: str(value) for key, value in settings.items()}

    def command(self):
        return ["setpriv", "--pdeathsig", "KILL", self.cluster.program, "0", str(self.cluster.size)]

    def spawn(self, **environment):
        self.process = subprocess.Popen(self.command(), stdout=subprocess.PIPE, text=True,
                                        env=self.environment() | environment)

    def read_address(self):
        self.address = self.process.stdout.readline().split()[1]

    def connect(self):
        self.port = int(self.process.stdout.readline().split()[3])
        self.ask = Client(self.port)

    def start(self, **environment):
        self.spawn(**environment)
        self.read_address()
        self.connect()

    def expect_refusal(self, complaint):
        done = subprocess.run(self.command(), capture_output=True, text=True,
                              env=self.environment(), timeout=PATIENCE_S)
        assert done.returncode == 1 and complaint in done.stderr and "aside" in done.stderr, done

    def move_aside(self, name):
        """Leaves an empty data directory, and returns the path of the old one."""
        os.rename(self.directory, f"{self.directory}.{name}")
        os.mkdir(self.directory)
        return f"{self.directory}.{name}"

    def restore(self, path):
        shutil.rmtree(self.directory)
        shutil.copytree(path, self.directory)

    def pause(self):
        """Waits for the signal to take effect. Until it does, the member's threads keep running."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)

    def stop(self, number=signal.SIGKILL):
        assert self.process.poll() is None, f"{self.name} exited with {self.process.returncode}"
        self.process.send_signal(number)
        code = self.process.wait(PATIENCE_S)
        assert code == (-number if number == signal.SIGKILL else 0), f"{self.name}: exit {code}"
        self.process = None

    def info(self):
        fields = dict(field.split(":", 1) for field in self.ask("info").split() if ":" in field)
        return {key: int(value) if value.isdigit() else value for key, value in fields.items()}

    def counts(self):
        info = self.info()
        return {key: info[key] for key in COUNTERS}


class Cluster:
    """Durable and managed by default. `settings` are HENGE_* variables without the prefix.

    Most scenarios expect no failover and no in-doubt write, so topology.stall_ms is raised until
    the pauses of a busy machine cause neither a silence report nor a gray failure."""

    def __init__(self, program, directory, size=3, **settings):
        self.program, self.directory, self.size = program, directory, size
        self.settings = {"TOPOLOGY_STORE": f"file://{directory}/topology",
                         "TOPOLOGY_INIT_MEMBERS": size, "PRESET": "lan",
                         "TOPOLOGY_STALL_MS": STALL_MS} | settings
        self.members, self.daemon = [], None
        for number in range(size):
            self.add(f"kv-{number}", f"zone-{number % 3}")

    def __enter__(self):
        for member in self.members:
            member.spawn()
            member.read_address()
        for member in self.members:
            member.connect()
        self.settle()
        return self

    def __exit__(self, *_):
        for process in [member.process for member in self.running()] + [self.daemon]:
            if process:
                process.kill()
                process.wait()

    def add(self, name, zone):
        self.members.append(Member(self, name, zone))
        return self.members[-1]

    def running(self):
        return [member for member in self.members if member.process]

    def settle(self):
        def problem():
            infos = [member.info() for member in self.running()]
            states = {(info["settled"], info["members"], info["epoch"]) for info in infos}
            return states != {(1, len(infos), infos[0]["epoch"])} and f"not settled: {infos}"
        until(problem)

    def await_down(self, count):
        until(lambda: any(member.info()["down"] != count for member in self.running())
              and f"not {count} down")

    def crash_and_restart(self):
        for member in self.members:  # all at the same moment
            member.process.send_signal(signal.SIGSTOP)
        for member in self.members:
            member.stop()
        for member in self.members:
            member.spawn()
        for member in self.members:
            member.read_address()
            member.connect()
        self.settle()

    def start_daemon(self):
        """Joins a henged that owns no keys, through which henge() changes the topology."""
        self.daemon = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", f"{TOOLS}/henged", "--name=admin", "--weight=0",
             "--insecure", "--bind=127.0.0.1:0", "--log-level=warn",
             f"--preset={self.settings['PRESET']}",
             f"--control={self.directory}/admin.sock", f"--join={self.running()[0].address}",
             f"--topology.store={self.settings['TOPOLOGY_STORE']}"])
        until(lambda: self.running()[0].name not in self.henge("members").stdout and "not joined")

    def henge(self, *arguments):
        return subprocess.run([f"{TOOLS}/henge", "-s", f"{self.directory}/admin.sock", *arguments],
                              capture_output=True, text=True)

    def change(self, *arguments):
        """Retries while the command is refused, as it is until henged knows all members."""
        def problem():
            done = self.henge("topology", *arguments)
            return done.returncode != 0 and f"{arguments}: {done.stderr}"
        until(problem)


class Load(threading.Thread):
    """Writes, reads and deletes its own keys through one process, and expects no error."""

    def __init__(self, member, pause_s=0.002):
        super().__init__(daemon=True)
        self.client = Client(member.port, member.host)
        self.prefix, self.pause_s = member.name, pause_s
        self.values, self.commands, self.problems = {}, 0, []
        self.stopping = threading.Event()
        self.start()

    def run(self):
        while not self.stopping.wait(self.pause_s):
            key, value = f"{self.prefix}/{self.commands % 997}", str(self.commands)
            deletes = self.commands % 7 == 0 and self.values.get(key) is not None
            command, expected = (("del", key), [1, None]) if deletes else \
                (("set", key, value), ["OK", value])
            replies = [self.client(*command), self.client("get", key)]
            self.values[key] = expected[1]
            self.commands += 2
            if replies != expected:
                self.problems.append((command, replies))

    def await_progress(self):
        wanted = self.commands + 100
        until(lambda: self.is_alive() and self.commands < wanted and "the load has stalled")

    def finish(self):
        assert self.is_alive(), "the load has failed"
        self.stopping.set()
        self.join()
        assert not self.problems, self.problems[:5]
        return self.values
