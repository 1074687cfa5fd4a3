"""The system under test: kv processes and a three-node etcd, each in its own network namespace.

Any executable can take the place of kv if it has kv's command line, environment, signals, commands
and INFO fields. See "Nemesis test" in docs/testing.md."""
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

from namespaces import create_host

PATIENCE_S = 180
CLIENT_PORT = 7001
DOWN_NOTE = r"(?:down|failing|stalled|disk hung|view pinned|lagging|unreachable): ([^;]*)"


def engine(text):
    """Parses PROGRAM[:SHARDS] into the executable and the variables that it needs."""
    program, shards = re.fullmatch(r"(.*?)(?::(\d+))?", text).groups()
    return os.path.abspath(program), {"KV_SHARDS": shards} if shards else {}


def until(problem):
    """Waits until problem() returns nothing, and fails with the last problem otherwise."""
    end = time.monotonic() + PATIENCE_S
    while found := problem():
        assert time.monotonic() < end, f"{found} (after {PATIENCE_S} s)"
        time.sleep(0.1)


class Connection:
    """A Redis client. ask() raises OSError if the reply does not arrive."""

    def __init__(self, host, timeout_s):
        self.socket = socket.create_connection((host, CLIENT_PORT), timeout_s)
        self.input = self.socket.makefile("rb")

    def line(self):
        line = self.input.readline().decode()
        if not line.endswith("\r\n"):
            raise ConnectionError("the connection was closed")
        return line[:-2]

    def ask(self, command):
        """Returns the type character of the reply, and its text or None."""
        self.socket.sendall(command.encode() + b"\r\n")
        line = self.line()
        if line == "$-1":
            return "$", None
        if line[0] != "$":
            return line[0], line[1:]
        value = self.input.read(int(line[1:]))
        self.line()
        return "$", value.decode()

    def close(self):
        self.input.close()
        self.socket.close()


class Process:
    def __init__(self, name, host):
        self.name, self.host, self.process = name, host, None
        os.mkdir(name)
        create_host(name, host)

    def spawn(self, command, environment):
        with open(self.name + ".log", "a") as log:
            print(f"--- started at {time.monotonic():.3f}", file=log, flush=True)
            self.process = subprocess.Popen(["ip", "netns", "exec", self.name, *command],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=os.environ | environment)

    def check(self):
        assert self.process is None or self.process.poll() is None, \
            f"{self.name} exited with {self.process.returncode}"

    def kill(self):
        self.check()
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def signal(self, number):
        if self.process:
            self.process.send_signal(number)


class Etcd(Process):
    HOSTS = {f"e{number}": f"10.0.0.{240 + number}" for number in (1, 2, 3)}

    def start(self):
        if self.process:
            return
        peer, client = f"http://{self.host}:2380", f"http://{self.host}:2379"
        peers = ",".join(f"{name}=http://{host}:2380" for name, host in self.HOSTS.items())
        self.spawn(["etcd", "--name", self.name, "--data-dir", self.name + "/data",
                    "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                    "--listen-client-urls", client, "--advertise-client-urls", client,
                    "--initial-cluster", peers], {})

    def is_leader(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{self.host}:2379/v3/maintenance/status", b"{}", 1) as reply:
                status = json.load(reply)
        except OSError:
            return False
        return status.get("leader") == status["header"]["member_id"]


class Kv(Process):
    def __init__(self, number, cluster):
        super().__init__(f"n{number}", f"10.0.0.{number}")
        self.cluster = cluster
        self.program, self.variables = cluster.engines[(number - 1) % len(cluster.engines)]
        self.may_refuse = None  # a message with which it may exit until the cluster has settled

    def start(self, **variables):
        if self.process:
            return
        cluster = self.cluster
        self.spawn([self.program, str(CLIENT_PORT), str(cluster.size)],
                   cluster.environment(self) | cluster.variables | self.variables | variables)

    def await_exit(self, may_be_killed=False):
        """Waits for the end of a graceful stop, which SIGINT begins."""
        code = self.process.wait(PATIENCE_S)
        assert code == 0 or (may_be_killed and code == -signal.SIGKILL), \
            f"{self.name} exited with {code} after SIGINT"
        self.process = None

    def check(self):
        if self.may_refuse and self.process and self.process.poll() == 1:
            with open(self.name + ".log") as log:
                output = log.read().rpartition("--- started")[2]
            assert self.may_refuse in output, f"{self.name} exited: {output}"
            self.process = None
            if " aside" in output:
                self.wipe()
        elif not self.may_refuse or not self.process or self.process.returncode is not None:
            super().check()

    def is_stopped(self):
        """Whether SIGSTOP has reached all of its threads."""
        def state(path):
            with open(path) as file:
                return file.read().rpartition(") ")[2][0]
        return all(state(path) == "T"
                   for path in glob.glob(f"/proc/{self.process.pid}/task/*/stat"))

    def wipe(self):
        self.kill()
        shutil.rmtree(self.name)
        os.mkdir(self.name)

    def info(self):
        try:
            connection = Connection(self.host, 2)
            try:
                text = connection.ask("info")[1]
            finally:
                connection.close()
        except OSError:
            return {}
        return dict(field.split(":", 1) for field in text.split() if ":" in field)


class Operator(Process):
    """A henged of weight 0, which runs only while it is needed for a request."""

    def __init__(self, cluster):
        super().__init__("operator", "10.0.0.239")
        self.cluster = cluster

    def request(self, *words):
        control = os.path.abspath("operator/control")
        tools = self.cluster.tools
        self.spawn([tools + "/henged", "--weight", "0", "--control", control],
                   self.cluster.environment(self))
        until(lambda: subprocess.run([tools + "/henge", "-s", control, "topology", *words],
                                     capture_output=True).returncode
              and f"henge topology {words[0]} fails")
        self.process.terminate()
        self.process.wait()
        self.process = None


class Monitor(Process):
    """A henged of weight 0 that follows the topology, without access to its store."""

    def __init__(self, cluster):
        super().__init__("monitor", "10.0.0.238")
        self.henge = [cluster.tools + "/henge", "-s", os.path.abspath("monitor/control")]
        self.spawn([cluster.tools + "/henged", "--weight", "0", "--control", self.henge[2]],
                   cluster.environment(self) | {"HENGE_TOPOLOGY_STORE": "none"})
        until(lambda: subprocess.run([*self.henge, "wait", "--settled"],
                                     capture_output=True).returncode and "the monitor lags")

    def verdict(self):
        return subprocess.run([*self.henge, "check"], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT).stdout.strip()

    def down_marks(self, after_epoch):
        """Returns the members that its log shows as marked down, once for each time."""
        with open(self.name + ".log") as log:
            epochs = dict(re.findall(r"topology epoch (\d+): (.*)", log.read()))
        return [name for epoch, summary in epochs.items() if int(epoch) > after_epoch
                for names in re.findall(DOWN_NOTE, summary) for name in names.split(", ")]


class Cluster:
    def __init__(self, engines, tools, size, preset):
        """`engines` is an executable, or results of engine(), which the members take in turn."""
        self.engines = [(engines, {})] if isinstance(engines, str) else engines
        self.size, self.preset, self.created = size, preset, size
        self.etcds = [Etcd(name, host) for name, host in Etcd.HOSTS.items()]
        self.members = [Kv(number + 1, self) for number in range(size)]
        self.leaving = []
        self.epoch = 0
        self.variables = {"KV_TIMEOUT_MS": "1000"}  # added to the members' environment
        self.tools, self.operator = tools, Operator(self)

    def environment(self, process):
        settings = {
            "NAME": process.name, "BIND": process.host + ":7946", "INSECURE": "yes",
            "PRESET": self.preset,
            "DATA_DIR": os.path.abspath(process.name), "TOPOLOGY_INIT_MEMBERS": self.size,
            "TOPOLOGY_STORE": "etcd://" + ",".join(etcd.host + ":2379" for etcd in self.etcds),
            "JOIN": ",".join(other.host + ":7946" for other in self.members
                             if other is not process)}
        return {"HENGE_" + key: str(value) for key, value in settings.items()}

    def create(self):
        self.created += 1
        return Kv(self.created, self)

    def await_availability(self):
        """Waits until keys all over the ring take writes. Clients use none of these keys."""
        def problem(key):
            try:
                connection = Connection(self.members[0].host, 5)
                try:
                    kind, text = connection.ask(f"set {key} 1")
                finally:
                    connection.close()
            except OSError as error:
                kind, text = "-", error
            return kind != "+" and f"{key} is unavailable: {text}"

        for number in range(64):
            until(lambda: problem(f"available-{number}"))

    def join(self):
        member = self.create()
        self.members.append(member)
        member.start()

    def drain(self, member):
        self.members.remove(member)
        self.leaving.append(member)
        member.signal(signal.SIGTERM)

    def keys_of_all_primaries(self, count):
        """Returns `count` keys for each member, of which it is the primary."""
        connection, keys = Connection(self.members[0].host, PATIENCE_S), {}
        for key in (f"probe{number}" for number in range(30 * len(self.members))):
            keys.setdefault(connection.ask(f"PRIMARY {key}")[1], []).append(key)
        connection.close()
        assert len(keys) == len(self.members), f"not all members are primaries: {list(keys)}"
        return [key for own in keys.values() for key in own[:count]]

    def problem(self):
        """Returns why the cluster has not settled, or None."""
        for process in self.etcds + self.members:
            process.check()
        for member in self.members:
            if member.may_refuse:
                member.start()
        for member in list(self.leaving):
            if member.process.poll() is None:
                return f"{member.name} has not finished draining"
            assert member.process.returncode == 0, f"{member.name} failed while draining"
            self.leaving.remove(member)
        epochs = set()
        for member in self.members:
            info = member.info()
            if info.get("settled") != "1" or int(info["members"]) != len(self.members):
                return f"{member.name} has not settled: {info}"
            epochs.add(int(info["epoch"]))
        self.epoch = max(epochs)
        return f"the epochs differ: {epochs}" if len(epochs) > 1 else None

    def settle(self):
        for process in self.etcds + self.members:
            process.start()
        until(self.problem)
        for member in self.members:
            member.may_refuse = None
