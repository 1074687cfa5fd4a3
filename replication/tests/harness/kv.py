"""Processes of kv or rocks on loopback, and a load for them."""
import os
import select
import shutil
import signal
import ssl
import subprocess
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Optional

from tests.harness.daemons import Daemon, henge
from replication.tests.harness.etcd import Certificates
from tests.harness.ports import free_port
from tests.harness.process import Process, henge_variables
from tests.harness.resp import Client
from tests.harness.waiting import PATIENCE_S, until

STALL_MS = 60000
SEEDS_MAX = 16
COUNTERS = ("fetches_full", "fetches_missed", "keys_copied", "ranges_deleted")


class KvProcess(Process):
    """What the members on loopback have in common with those in namespaces."""
    port: int  # for clients
    directory: str  # its data_dir
    tls: Optional[ssl.SSLContext] = None  # what its clients need
    password: Optional[str] = None

    def command(self) -> list[object]:
        raise NotImplementedError

    def environment(self) -> dict[str, str]:
        raise NotImplementedError

    def client(self, timeout_s: float = PATIENCE_S) -> Client:
        return Client(self.port, self.host, timeout_s, tls=self.tls, password=self.password)

    def run_to_exit(self, **variables: str) -> "subprocess.CompletedProcess[str]":
        """Runs another process with this member's settings, for a start that should fail."""
        return subprocess.run(self.wrap(self.command()), env=self.environment() | variables,
                              capture_output=True, text=True, timeout=PATIENCE_S)

    def wipe(self) -> None:
        self.kill()
        shutil.rmtree(self.directory)
        os.mkdir(self.directory)

    def move_aside(self, name: str) -> str:
        """Leaves an empty data directory, and returns the path of the old one."""
        os.rename(self.directory, f"{self.directory}.{name}")
        os.mkdir(self.directory)
        return f"{self.directory}.{name}"

    def restore(self, path: str) -> None:
        shutil.rmtree(self.directory)
        shutil.copytree(path, self.directory)


def unsettled(infos: Mapping[str, Mapping[str, Any]]) -> Optional[str]:
    """Given each member's INFO, returns why they have not settled on one ring of themselves."""
    for name, info in infos.items():
        if info.get("settled") != 1 or info["members"] != len(infos):
            return f"{name} has not settled: {info}"
    epochs = {info["epoch"] for info in infos.values()}
    return f"the epochs differ: {epochs}" if len(epochs) > 1 else None


class Member(KvProcess):
    """Learns its ports from what kv prints. `ask` is a client of the plain port, and `direct` one
    of the Redis Cluster port, if there is one. `variables` are added to its environment."""

    def __init__(self, cluster: "KvCluster", name: str, zone: str) -> None:
        self.cluster, self.zone = cluster, zone
        self.directory = f"{cluster.directory}/{name}"
        self.control = self.directory + ".sock"
        self.address: Optional[str] = None
        self.program: Optional[str] = None  # in place of the cluster's
        self.variables = {"HENGE_CONTROL": self.control} if cluster.is_controlled else {}
        super().__init__(name, self.directory + ".log" if cluster.is_logged else None)
        os.makedirs(self.directory, exist_ok=True)

    def command(self) -> list[object]:
        return [*self.cluster.wrapper, self.program or self.cluster.program, 0, self.cluster.size]

    def environment(self) -> dict[str, str]:
        seeds = [each.address for each in self.cluster.members if each.address and each is not self]
        settings = {"NAME": self.name, "ZONE": self.zone, "INSECURE": "yes",
                    "DATA_DIR": self.directory, "JOIN": ",".join(seeds[:SEEDS_MAX]),
                    "BIND": self.address or f"127.0.0.1:{free_port()}"} | self.cluster.settings
        return os.environ | henge_variables(settings) | self.cluster.variables | self.variables

    def spawn(self, **variables: str) -> None:
        self.launch(self.command(), stdout=subprocess.PIPE, bufsize=0,
                    env=self.environment() | variables)

    def await_line(self, word: str) -> list[str]:
        """Returns the words of the next line that starts with `word`. Raises ConnectionError if the
        process exits first."""
        output = self.child.stdout
        assert output
        while select.select([output], [], [], PATIENCE_S)[0]:
            if not (line := output.readline().decode()):
                raise ConnectionError(f"{self.name} has exited\n{self.log()[-2000:]}")
            if line.startswith(word + " "):
                return list(line.split())
        raise AssertionError(f"{self.name} has not printed '{word}'\n{self.log()[-2000:]}")

    def read_address(self) -> None:
        self.address = self.await_line("henge")[1]

    def connect(self) -> None:
        words = self.await_line("pid")
        self.port = int(words[3])
        self.ask = self.client()
        if "cluster-port" in words:
            self.cluster_port = int(words[5])
            self.direct = Client(self.cluster_port, self.host, tls=self.tls, password=self.password)

    def read_http_port(self) -> int:
        """With HENGE_HTTP, kv prints the URL of its status page once, after its ports."""
        return int(self.await_line("page")[1].split(":")[2].strip("/"))

    def start(self, **variables: str) -> None:
        self.spawn(**variables)
        self.read_address()
        self.connect()

    def expect_refusal(self, complaint: str) -> None:
        done = self.run_to_exit()
        assert done.returncode == 1 and complaint in done.stderr and "aside" in done.stderr, done

    def henge(self, *arguments: object) -> "subprocess.CompletedProcess[str]":
        return henge("-s", self.control, *arguments)

    def info(self) -> dict[str, Any]:
        return self.ask.info()

    def counts(self) -> dict[str, int]:
        info = self.info()
        return {key: info[key] for key in COUNTERS}


class KvCluster:
    """Durable and managed by default. `settings` are HENGE_* variables without the prefix, and
    `variables` are other environment variables. `wrapper` is a command that executes the program.
    A controlled cluster's members each serve the henge command, and a logged cluster's members
    write to NAME.log instead of the test's standard error.

    Most scenarios expect no failover and no in-doubt write, so topology.stall_ms is raised until
    the pauses of a busy machine cause neither a silence report nor a gray failure."""

    def __init__(self, program: str, directory: str, size: int = 3, *, controlled: bool = False,
                 logged: bool = False, wrapper: Sequence[str] = (),
                 variables: Optional[Mapping[str, str]] = None, **settings: object) -> None:
        self.program, self.directory, self.size, self.wrapper = program, directory, size, wrapper
        self.is_controlled, self.is_logged = controlled, logged
        self.variables = dict(variables or {})
        self.settings = {"TOPOLOGY_STORE": f"file://{directory}/topology",
                         "TOPOLOGY_INIT_MEMBERS": size, "PRESET": "lan",
                         "TOPOLOGY_STALL_MS": STALL_MS} | settings
        self.daemon = Daemon("admin", directory)
        self.members: list[Member] = []
        for number in range(size):
            self.add(f"kv-{number}", f"zone-{number % 3}")

    def __enter__(self) -> "KvCluster":
        # In gossip mode, only this first start may initialize the store.
        founding = {} if self.settings.get("TOPOLOGY_STORE") else {
            "HENGE_TOPOLOGY_INIT_MEMBERS": str(len(self.members))}
        try:
            for member in self.members:  # each joins the ones before it
                member.spawn(**founding)
                member.read_address()
            for member in self.members:
                member.connect()
            self.settle()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        for process in (*self.members, self.daemon):
            process.close()

    def add(self, name: str, zone: str) -> Member:
        self.members.append(Member(self, name, zone))
        return self.members[-1]

    def running(self) -> list[Member]:
        return [member for member in self.members if member.process]

    def settle(self) -> None:
        until(lambda: unsettled({member.name: member.info() for member in self.running()}))

    def await_down(self, count: int) -> None:
        until(lambda: any(member.info()["down"] != count for member in self.running())
              and f"not {count} down")

    def restart(self, members: Sequence[Member]) -> None:
        """Starts stopped members together, because none may serve until the others are back."""
        for member in members:
            member.spawn()
        for member in members:
            member.read_address()
            member.connect()

    def crash(self) -> None:
        """Kills all members at the same moment, so that none sees another fail."""
        for member in self.members:
            member.signal(signal.SIGSTOP)
        for member in self.members:
            member.kill()

    def crash_and_restart(self) -> None:
        self.crash()
        self.restart(self.members)
        self.settle()

    def start_daemon(self) -> None:
        """Joins a henged that owns no keys, through which henge() changes the topology."""
        self.daemon.start("--name=admin", "--weight=0", "--insecure", "--bind=127.0.0.1:0",
                          "--log-level=warn", f"--preset={self.settings['PRESET']}",
                          f"--join={self.running()[0].address}",
                          f"--topology.store={self.settings['TOPOLOGY_STORE']}", stderr=None)
        until(lambda: self.running()[0].name not in self.henge("members").stdout and "not joined")

    def henge(self, *arguments: object) -> "subprocess.CompletedProcess[str]":
        """Uses daemon.control, on which a member may listen instead of the daemon."""
        return self.daemon.henge(*arguments)

    def change(self, *arguments: object) -> None:
        """Retries while the command is refused, as it is until henged knows all members."""
        def problem() -> object:
            done = self.henge("topology", *arguments)
            return done.returncode != 0 and f"{arguments}: {done.stderr}"
        until(problem)


class ProtectedCluster(KvCluster):
    """Its clients need TLS and a password: PASSWORD, or USER_PASSWORD for the user "app"."""
    PASSWORD, USER_PASSWORD = "open-sesame", "with:a-colon"

    def __init__(self, program: str, directory: str, size: int = 3, **arguments: Any) -> None:
        self.certificates = Certificates(directory)
        self.tls = ssl.create_default_context(cafile=self.certificates.ca)
        self.password_file = Path(directory, "passwords")
        self.password_file.write_text(f"# clients\n{self.PASSWORD}\n\napp:{self.USER_PASSWORD}\r\n")
        super().__init__(program, directory, size, **arguments)
        self.variables |= {"KV_PASSWORD_FILE": str(self.password_file),
                           "KV_TLS_CERT_FILE": self.certificates.cert,
                           "KV_TLS_KEY_FILE": self.certificates.key}

    def add(self, name: str, zone: str) -> Member:
        member = super().add(name, zone)
        member.tls, member.password = self.tls, self.PASSWORD
        return member


class Load(threading.Thread):
    """Writes, reads and deletes its own keys through one process, and expects no error."""

    def __init__(self, member: KvProcess, pause_s: float = 0.002) -> None:
        super().__init__(daemon=True)
        self.client, self.prefix, self.pause_s = member.client(), member.name, pause_s
        self.values: dict[str, Optional[str]] = {}
        self.problems: list[object] = []
        self.commands = 0
        self.stopping = threading.Event()
        self.start()

    def run(self) -> None:
        while not self.stopping.wait(self.pause_s):
            key, value = f"{self.prefix}/{self.commands % 997}", str(self.commands)
            deletes = self.commands % 7 == 0 and self.values.get(key) is not None
            command = ["del", key] if deletes else ["set", key, value]
            replies = [self.client(*command), self.client("get", key)]
            self.values[key] = None if deletes else value
            self.commands += 2
            if replies != [1 if deletes else "OK", self.values[key]]:
                self.problems.append((command, replies))

    def await_progress(self) -> None:
        wanted = self.commands + 100
        until(lambda: self.is_alive() and self.commands < wanted and "the load has stalled")

    def finish(self) -> dict[str, Optional[str]]:
        assert self.is_alive(), "the load has failed"
        self.stopping.set()
        self.join()
        assert not self.problems, self.problems[:5]
        return self.values
