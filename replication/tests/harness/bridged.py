"""kv processes and a three-node etcd, each in its own network namespace on the test's bridge. Their
files and logs are in the current directory.

Any executable can take the place of kv if it has kv's command line, environment and data commands.
See "Nemesis test" in docs/internals/testing.md."""
import json
import os
import re
import signal
import time
from collections.abc import Sequence
from typing import Any, Optional

from tests.harness import TOOLS
from tests.harness.daemons import Daemon, henge
from replication.tests.harness.etcd import EtcdCluster
from replication.tests.harness.kv import KvProcess, unsettled
from tests.harness.process import Process, henge_variables
from tests.harness.waiting import until

CLIENT_PORT = 7001
DOWN_NOTE = r"(?:down|failing|stalled|disk hung|view pinned|lagging|unreachable): ([^;]*)"
Engine = tuple[str, dict[str, str]]  # an executable, and the variables that it needs


def engine(text: str) -> Engine:
    """Parses PROGRAM[:SHARDS]."""
    found = re.fullmatch(r"(.*):(\d+)", text)
    return (os.path.abspath(found[1]), {"KV_SHARDS": found[2]}) if found else \
        (os.path.abspath(text), {})


class BridgedMember(KvProcess):
    port = CLIENT_PORT

    def __init__(self, number: int, cluster: "BridgedCluster") -> None:
        super().__init__(f"n{number}", f"n{number}.log", f"10.0.0.{number}")
        self.cluster, self.directory = cluster, self.name
        self.program, self.variables = cluster.engines[(number - 1) % len(cluster.engines)]
        # A message with which it may exit until the cluster has settled.
        self.may_refuse: Optional[str] = None
        os.mkdir(self.directory)

    def command(self) -> list[object]:
        return [self.program, self.port, self.cluster.size]

    def environment(self) -> dict[str, str]:
        return self.cluster.environment(self) | self.cluster.variables | self.variables

    def start(self, **variables: str) -> None:
        """Does nothing if the member is running, and does not wait until it serves."""
        if not self.process:
            with open(self.name + ".log", "a") as log:
                print(f"--- started at {time.monotonic():.3f}", file=log)
            self.launch(self.command(), env=self.environment() | variables)

    def check(self) -> None:
        """If the member has exited with `may_refuse`, follows the advice in its message."""
        if not self.process or self.process.poll() is None:
            return
        output = self.log().rpartition("--- started")[2]
        assert self.may_refuse and self.process.returncode == 1 and self.may_refuse in output, \
            f"{self.name} exited with {self.process.returncode}: {output[-2000:]}"
        self.process = None
        if " aside" in output:
            self.wipe()

    def kill(self) -> None:
        """The member may exit with `may_refuse` at any moment, so its exit code is not checked."""
        self.check()
        self.close()

    def info(self) -> dict[str, Any]:
        """Empty if the member does not answer."""
        try:
            with self.client(2) as client:
                return client.info()
        except OSError:
            return {}

    def primaries(self, keys: Sequence[str]) -> list[str]:
        with self.client() as client:
            return [client.inline(f"PRIMARY {key}") for key in keys]

    def drain(self) -> None:
        self.signal(signal.SIGTERM)

    def try_command(self, line: str, timeout_s: float) -> object:
        """Returns the reply on a new connection, or the OSError."""
        try:
            with self.client(timeout_s) as client:
                return client.inline(line)
        except OSError as error:
            return error


class OperatedMember(BridgedMember):
    """Uses the operator interface instead of INFO, PRIMARY and SIGTERM."""

    def control(self) -> str:
        return os.path.abspath(self.name + ".sock")

    def environment(self) -> dict[str, str]:
        return super().environment() | {"HENGE_CONTROL": self.control()}

    def report(self, *words: str) -> dict[str, Any]:
        """Empty if the command fails."""
        done = henge("-s", self.control(), *words, "--json", tools=self.cluster.tools)
        return json.loads(done.stdout) if done.returncode == 0 else {}

    def info(self) -> dict[str, Any]:
        topology = self.report("topology", "show")
        if not topology.get("epoch"):
            return {}
        return {"epoch": topology["epoch"],
                "settled": int(topology["is_settled"] and topology["is_ready"]),
                "members": sum(member["weight"] > 0 for member in topology["members"])}

    def primaries(self, keys: Sequence[str]) -> list[str]:
        return [self.report("lookup", key)["primary"] for key in keys]

    def drain(self) -> None:
        done = henge("-s", self.control(), "drain", tools=self.cluster.tools)
        assert done.returncode == 0, f"{self.name} does not drain: {done.stderr}"


class Observer(Daemon):
    """A henged of weight 0."""

    def __init__(self, cluster: "BridgedCluster", name: str, host: str) -> None:
        super().__init__(name, host=host, tools=cluster.tools)
        self.cluster = cluster
        os.mkdir(name)

    def join(self, **variables: str) -> None:
        self.start("--weight", "0", env=self.cluster.environment(self) | variables)


class Monitor(Observer):
    """Follows the topology, without access to its store."""

    def __init__(self, cluster: "BridgedCluster") -> None:
        super().__init__(cluster, "monitor", "10.0.0.238")
        self.join(HENGE_TOPOLOGY_STORE="none")
        until(lambda: self.henge("wait", "--settled").returncode and "the monitor lags")

    def health(self) -> str:
        done = self.henge("check")
        return (done.stdout + done.stderr).strip()

    def await_health(self, text: str) -> None:
        until(lambda: text not in (health := self.health()) and f"no '{text}' in: {health}")

    def down_marks(self, after_epoch: int) -> list[str]:
        """Returns the members that its log shows as marked down, once for each time."""
        epochs = dict(re.findall(r"topology epoch (\d+): (.*)", self.log()))
        return [name for epoch, summary in epochs.items() if int(epoch) > after_epoch
                for names in re.findall(DOWN_NOTE, summary) for name in names.split(", ")]


class BridgedCluster:
    """The members take the `engines` in turn. `variables` are added to their environment."""

    def __init__(self, engines: Sequence[Engine], size: int, tools: str = TOOLS,
                 preset: str = "lan", etcd: Optional[EtcdCluster] = None,
                 kind: type[BridgedMember] = BridgedMember) -> None:
        self.kind = kind
        self.engines, self.tools, self.preset = engines, tools, preset
        self.size = self.created = size
        self.etcd = etcd or EtcdCluster(".", bridged=True)
        self.members = [kind(number + 1, self) for number in range(size)]
        self.leaving: list[BridgedMember] = []
        self.epoch = 0
        self.variables = {"KV_TIMEOUT_MS": "1000"}
        self.operator = Observer(self, "operator", "10.0.0.239")

    @classmethod
    def of_build(cls, build: object, size: int) -> "BridgedCluster":
        """Runs kv and the tools of a build directory."""
        return cls([engine(f"{build}/examples/example_kv")], size, f"{build}/tools")

    def environment(self, process: Process) -> dict[str, str]:
        return os.environ | henge_variables({
            "NAME": process.name, "BIND": process.host + ":7946", "INSECURE": "yes",
            "PRESET": self.preset, "DATA_DIR": os.path.abspath(process.name),
            "TOPOLOGY_INIT_MEMBERS": self.size, "TOPOLOGY_STORE": self.etcd.url().rstrip("/"),
            "JOIN": ",".join(other.host + ":7946" for other in self.members
                             if other is not process)})

    def create(self) -> BridgedMember:
        self.created += 1
        return self.kind(self.created, self)

    def join(self) -> None:
        member = self.create()
        self.members.append(member)
        member.start()

    def drain(self, member: BridgedMember) -> None:
        self.members.remove(member)
        self.leaving.append(member)
        member.drain()

    def change(self, *words: str) -> None:
        """Runs `henge topology`, on a henged that is up only for this request."""
        self.operator.join()
        until(lambda: self.operator.henge("topology", *words).returncode
              and f"henge topology {words[0]} fails")
        self.operator.signal(signal.SIGTERM)
        self.operator.wait()

    def await_availability(self) -> None:
        """Waits until keys all over the ring take writes. Clients use none of these keys."""
        for key in (f"available-{number}" for number in range(64)):
            until(lambda: (reply := self.members[0].try_command(f"set {key} 1", 5)) != "OK"
                  and f"{key} is unavailable: {reply}")

    def keys_of_all_primaries(self, count: int) -> list[str]:
        """Returns `count` keys for each member, of which it is the primary."""
        keys: dict[str, list[str]] = {}
        probes = [f"probe{number}" for number in range(30 * len(self.members))]
        for key, primary in zip(probes, self.members[0].primaries(probes)):
            keys.setdefault(primary, []).append(key)
        assert len(keys) == len(self.members), f"not all members are primaries: {list(keys)}"
        return [key for own in keys.values() for key in own[:count]]

    def problem(self) -> Optional[str]:
        """Returns why the cluster has not settled, or None."""
        for process in (*self.etcd.members, *self.members):
            process.check()
        for member in self.members:
            if member.may_refuse:
                member.start()
        for member in list(self.leaving):
            if member.child.poll() is None:
                return f"{member.name} has not finished draining"
            assert member.child.returncode == 0, f"{member.name} failed while draining"
            self.leaving.remove(member)
        infos = {member.name: member.info() for member in self.members}
        if problem := unsettled(infos):
            return problem
        self.epoch = infos[self.members[0].name]["epoch"]
        return None

    def settle(self) -> None:
        """Starts every process that is down, and waits."""
        self.etcd.spawn()
        for member in self.members:
            member.start()
        until(self.problem)
        for member in self.members:
            member.may_refuse = None
