"""A henged with a network namespace and a small disk of its own, and what can be asked of it."""
import contextlib
import json
import os
import signal
import socket
import subprocess
import time

BIN = os.environ.get("HENGE_BIN") or os.path.realpath(os.path.dirname(__file__) + "/../../build/release/tools")
PATIENCE_S = 120


def run(command):
    subprocess.run(command, shell=True, check=True)


def until(problem, seconds=PATIENCE_S):
    """Waits until problem() names none."""
    end = time.monotonic() + seconds
    while found := problem():
        assert time.monotonic() < end, f"{found} (after {seconds} s)"
        time.sleep(0.5)


class Daemon:
    program = BIN + "/henged"

    def __init__(self, number):
        self.number, self.name, self.moves = number, f"n{number}", 0
        self.process, self.starts, self.is_held = None, 0, False  # held: too slow to be asked
        run(f"""set -e; n={self.name}; mkdir $n; mount -t tmpfs -o size=128k none $n; ip netns add $n
            ip link add $n type veth peer name wire netns $n; ip link set $n master switch up; ip -n $n link set wire up""")

    def host(self):
        return f"10.0.{self.moves % 256}.{self.number}"

    def log(self):
        return f"{self.name}.{self.starts}.log"

    def start(self, seeds, flags="--key-file first.key"):
        environment = {"LD_PRELOAD": BIN + "/../tests/support/libwall_clock.so", "HENGE_TEST_CLOCK": self.name + ".clock"}
        run(f"ip -n {self.name} address flush dev wire && ip -n {self.name} address add {self.host()}/16 dev wire")
        self.starts += 1
        with open(self.log(), "w") as log:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", self.name, self.program, "--name", self.name, "--zone", "abc"[self.number % 3],
                 "--bind", self.host() + ":7946", "--data-dir", self.name, "--control", self.name + ".sock", *flags.split(),
                 "--join", ",".join(seed.host() + ":7946" for seed in seeds), "--ring-rejoin-hold-ms", "500", "--ready-fd", "1"],
                stdout=subprocess.PIPE, stderr=log, env=os.environ | environment)
        with self.process.stdout as ready:
            assert ready.readline(), f"{self.name} does not start"
        # First follow, then ask for the past: so no event is missed.
        self.feed, self.unread = self.connect(verb="events", follow=True), b""
        while b"\n" not in self.unread:
            self.unread += self.feed.recv(1)
        self.feed.setblocking(False)
        self.past, self.unread = self.ask("events")["events"], b""
        self.past_numbers = {event["number"] for event in self.past}

    def end(self, number=signal.SIGKILL):
        process, self.process = self.process, None
        process.send_signal(number)
        process.wait(PATIENCE_S)
        self.feed.close()

    def connect(self, **request):
        assert self.process.poll() is None, f"{self.name} has ended with {self.process.returncode}"
        control = socket.socket(socket.AF_UNIX)
        control.settimeout(PATIENCE_S)
        control.connect(self.name + ".sock")
        control.sendall(json.dumps(request).encode() + b"\n")
        return control

    def ask(self, verb, **arguments):
        with self.connect(verb=verb, **arguments) as control:
            return json.loads(control.makefile().readline())

    def members(self):
        return {member["name"]: member for member in self.ask("members")["members"]}

    def new_events(self):
        with contextlib.suppress(BlockingIOError):
            while part := self.feed.recv(1 << 16):
                self.unread += part
        *lines, self.unread = self.unread.split(b"\n")
        past, self.past = self.past, []
        return past + [event for event in map(json.loads, lines) if event.get("number") not in self.past_numbers]

    def keys(self, words):
        """What went wrong, if anything."""
        done = subprocess.run(f"{BIN}/henge -s {self.name}.sock keys {words} --timeout 5", shell=True, capture_output=True, text=True)
        return done.stderr if done.returncode else ""

    @contextlib.contextmanager
    def dropping(self, rule):
        nft, table = f"ip netns exec {self.name} nft", f"t{time.monotonic_ns()}"
        run(f"{nft} 'table ip {table} {{ chain in {{ type filter hook input priority 0; {rule} drop; }}; }}'")
        yield
        run(f"{nft} delete table ip {table}")
