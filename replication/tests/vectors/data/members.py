"""Starts the members of a sample cluster, with the programs of any release.

A sample is a directory with each member's data_dir, and with sample.json, which says how the
members were started and what they hold. Its files name the members' ports, so it runs in a private
network."""
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Optional

from tests.harness.daemons import henge
from replication.tests.harness.kv import STALL_MS, unsettled
from tests.harness.namespaces import enter_namespaces, shell
from tests.harness.process import (Process, henge_variables, ignore_inherited_settings,
                                   logs_on_failure)
from tests.harness.resp import Client, parse_info
from tests.harness.waiting import until

WORK = Path("/run")
CLIENT_PORT_OFFSET, CLUSTER_PORT_OFFSET = 10, 20
PROGRAMS = {"henged": "tools/henged", "kv": "examples/example_kv",
            "rocks": "examples/example_rocks", "replica": "examples/example_replica",
            "quorum": "examples/example_quorum",
            "file_store": "tests/integration/durability/file_store"}
DATABASES = {"quorum": ["data.mdb"], "kv": ["kv.lmdb", "kv.log"]}
# The manifests whose pods save whether the cluster uses zones.
MANIFESTS = {"kv": "replication/examples/kv/deploy/kubernetes.yaml"} | {
    name: f"packaging/container/kubernetes-{name}.yaml"
    for name in ("managed", "sidecar", "storage")}


def isolate() -> None:
    """Like enter_namespaces, and makes WORK an empty directory."""
    enter_namespaces()
    ignore_inherited_settings()
    shell(f"mount -t tmpfs none {WORK}")


def unpack(archive: Path, directory: Path, names: Sequence[str]) -> None:
    """Makes the files that may have a secret private, whatever mode the release has given them."""
    subprocess.run(["tar", "--extract", "--file", archive, "--directory", directory, *names],
                   check=True)
    for pattern in ("*/*.key", "*/*.conf", "*/*/*.keys"):
        for path in directory.glob(pattern):
            path.chmod(0o600)


def start_pod(manifest: Path, volume: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs the script with which a pod starts. It prints the zone instead of starting a server."""
    script, = re.findall(r'(?s)- \|\n( +#.*?use-zones\n) +exec \S+ "\$@"', manifest.read_text())
    script = re.sub(r"/var/lib/\w+", str(volume), script) + 'printf %s "$HENGE_ZONE"'
    return subprocess.run(["sh", "-c", script], env=os.environ | variables, capture_output=True,
                          text=True, check=False)


class Member(Process):
    def __init__(self, sample: "Sample", number: int) -> None:
        super().__init__(f"n{number}", f"{sample.directory}/n{number}.log")
        self.sample, self.zone = sample, f"zone-{number % 3}"
        self.address = f"127.0.0.1:{sample['port'] + number}"
        self.port = sample["port"] + number + CLIENT_PORT_OFFSET
        self.control = f"{sample.directory}/{self.name}.sock"

    def run(self, *arguments: object, **variables: str) -> None:
        program = self.sample.build / PROGRAMS[self.sample["program"]]
        self.launch([program, *arguments], cwd=self.sample.directory, env=os.environ | variables,
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def environment(self) -> dict[str, str]:
        sample = self.sample
        settings = {"name": self.name, "zone": self.zone, "bind": self.address, "insecure": "yes",
                    "data_dir": self.name, "threads": 1, "vnodes": 16,
                    "join": ",".join(one.address for one in sample.members if one is not self)}
        if sample.get("is_managed"):
            settings |= {"topology_store": f"file://{sample.directory}/topology",
                         "topology_init_members": len(sample.members),
                         "topology_stall_ms": STALL_MS, "control": self.control}
        elif sample.get("is_new"):
            settings["topology_init_members"] = len(sample.members)
        if sample.get("is_controlled"):
            settings["control"] = self.control
        variables: dict[str, str] = henge_variables(settings) | sample.get("variables", {})
        if sample.get("has_cluster_port"):
            variables["KV_CLUSTER_PORT"] = str(self.port + CLUSTER_PORT_OFFSET)
        return variables

    def start(self, *flags: object) -> None:
        """Does not wait, because a member may not serve before the others have started."""
        program = self.sample["program"]
        if program == "henged":
            self.run("--config", f"{self.name}.conf", "--control", self.control, *flags)
        elif self.sample.get("is_standalone"):
            self.run(self.port)
        else:
            server = [self.port, *self.sample.get("arguments", [])]
            arguments = {"kv": server, "rocks": server, "replica": [],
                         "quorum": [f"127.0.0.1:{self.port}"],
                         "file_store": [f"{self.name}.data", len(self.sample.members), 1000]}
            self.run(*arguments[program], **self.environment())

    def await_refusal(self, text: str) -> None:
        assert self.wait() != 0 and text in self.log(), f"{self.name} did not exit with '{text}'"

    def await_log(self, text: str) -> None:
        def problem() -> object:
            self.check()
            return text not in self.log() and f"{self.name} has not logged '{text}'"
        until(problem)

    def henge(self, *words: object) -> str:
        """Retries, because the member may have yet to open its socket or to hear of the others."""
        results = []

        def problem() -> object:
            self.check()
            results.append(henge("-s", self.control, *words, tools=f"{self.sample.build}/tools"))
            return results[-1].returncode != 0 and f"henge {words}: {results[-1].stderr}"
        until(problem)
        return results[-1].stdout

    def json(self, *words: object) -> Any:
        return json.loads(self.henge(*words, "--json"))

    def records(self) -> dict[str, Any]:
        return {record["name"]: record for record in self.json("members")["members"]}

    def ask(self, line: str) -> str:
        """For the programs that read commands from their standard input."""
        assert self.child.stdout
        print(line, file=self.child.stdin, flush=True)
        reply: str = self.child.stdout.readline()
        assert reply, f"{self.name} has exited"
        return reply.rstrip("\n")

    def request(self, method: str, key: str, body: Optional[str] = None) -> Optional[str]:
        """For examples/quorum. Retries until there is a quorum. None: there is no such key."""
        replies: list[Optional[str]] = []

        def problem() -> object:
            self.check()
            try:
                with contextlib.closing(http.client.HTTPConnection(self.host, self.port)) as link:
                    link.request(method, f"/{key}", body)
                    response = link.getresponse()
                    replies.append(response.read().decode() if response.status == 200 else None)
                    return response.status not in (200, 404) and f"{key}: {response.status}"
            except ConnectionError as error:
                return error
        until(problem)
        return replies[-1]

    def pipeline(self, commands: Sequence[Sequence[object]]) -> list[Any]:
        with Client(self.port) as client:
            return client.pipeline(commands)

    def command(self, *words: object) -> Any:
        return self.pipeline([words])[0]

    def info(self) -> dict[str, Any]:
        self.check()
        if self.sample["program"] == "file_store":
            return parse_info(self.ask("info")) | {"epoch": 0}
        try:
            return {"epoch": 0} | parse_info(self.command("info"))
        except ConnectionError:
            return {}


class Sample(dict[str, Any]):
    """The fields of sample.json."""

    def __init__(self, directory: Path, build: Path, fields: dict[str, Any]) -> None:
        super().__init__(fields)
        self.directory, self.build = directory, build
        self.members = [Member(self, number + 1) for number in range(self["members"])]

    @property
    def kind(self) -> str:
        """Selects the functions that write and check the sample."""
        return str(self.get("kind") or self["program"])

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with logs_on_failure(f"{self.directory}/*.log"), contextlib.ExitStack() as stack:
            for member in self.members:
                stack.callback(member.close)
            yield

    @contextlib.contextmanager
    def trial(self, **fields: object) -> Iterator["Sample"]:
        """A disposable copy with these fields changed. It has the same ports, so run only one."""
        directory = WORK / f"{self.directory.name}.trial"
        # Unlike copytree, cp keeps kv.log sparse.
        subprocess.run(["cp", "--archive", self.directory, directory], check=True)
        copy = Sample(directory, self.build, self | fields)
        with copy.running():
            yield copy
        shutil.rmtree(directory)

    def start(self) -> None:
        for member in self.members:
            member.start()

    def settle(self) -> None:
        until(lambda: unsettled({member.name: member.info() for member in self.members}))

    def stop(self, number: int) -> None:
        """Stops all members at the same moment, so that none sees another fail."""
        members = [member for member in self.members if member.process]
        for each in (signal.SIGSTOP, number, signal.SIGCONT):
            for member in members:
                member.signal(each)
        for member in members:
            member.await_exit(-signal.SIGKILL)

    def copy_database(self, source: str, target: str) -> None:
        """Copies the engine's files, but not henge's, between two of the sample's directories."""
        (self.directory / target).mkdir(exist_ok=True)
        subprocess.run(["cp", *(f"{source}/{name}" for name in DATABASES[self["program"]]), target],
                       cwd=self.directory, check=True)

    def await_service(self) -> None:
        """Waits until all members have their data. The sample must be controlled."""
        for member in self.members:
            member.henge("wait", "--alive", len(self.members), "--ring-ready", "--stable",
                         "--serving", "--timeout", 10)

    def ring_of(self, member: Member) -> bytes:
        path = self.directory / "current.ring"
        member.henge("ring", "--save", path)
        ring = path.read_bytes()
        path.unlink()
        return ring

    def await_copies(self, count: int) -> None:
        """Waits until the members of kv or rocks together store that many keys."""
        until(lambda: (found := sum(member.command("dbsize") for member in self.members)) != count
              and f"the members have {found} copies of keys instead of {count}")
