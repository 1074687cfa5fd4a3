"""Processes of examples/cache, each on its own loopback address."""
import itertools
import os
import socket
from pathlib import Path

from tests.harness.daemons import henge
from tests.harness.namespaces import enter_namespaces, shell
from tests.harness.process import Process, henge_variables
from tests.harness.waiting import PATIENCE_S, until

PORT = 11211


class Cache(Process):
    numbers = itertools.count(1)

    def __init__(self, program: str, **variables: object) -> None:
        number = next(self.numbers)
        super().__init__(f"n{number}", f"n{number}.log")
        self.program, self.address = program, (f"127.0.1.{number}", PORT)
        self.variables = {name: str(value) for name, value in variables.items()}
        self.config = Path(f"{self.name}.conf")
        self.config.touch()

    def start(self, *seeds: "Cache") -> None:
        if not os.path.exists("cluster.key"):
            henge("keygen", "cluster.key").check_returncode()
        settings = henge_variables({
            "NAME": self.name, "BIND": self.address[0], "KEY_FILE": "cluster.key",
            "CONTROL": f"{self.name}.sock",
            "JOIN": ",".join(seed.address[0] for seed in seeds if seed is not self) or None})
        self.launch([self.program, *self.address],
                    env=os.environ | settings | {"CACHE_CONFIG": str(self.config)} | self.variables)
        until(self.refusal)

    def refusal(self) -> str:
        self.check()
        try:
            return "" if self.ask(b"version\r\n").startswith(b"VERSION") else "no version"
        except ConnectionError as error:
            return f"{self.name}: {error}"

    def ask(self, commands: bytes) -> bytes:
        """Returns all replies. Either those or the commands must fit in the sockets' buffers."""
        with socket.create_connection(self.address, PATIENCE_S) as connection:
            connection.sendall(commands)
            connection.shutdown(socket.SHUT_WR)
            return connection.makefile("rb").read()

    def records(self) -> int:
        return int(self.ask(b"stats\r\n").split()[2])

    def command(self, *words: object) -> str:
        done = henge("-s", f"{self.name}.sock", *words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


def enter_private_directory() -> None:
    """Gives the test its own network, and an empty directory that ends with it."""
    enter_namespaces()
    shell("mount -t tmpfs none /run")
    os.chdir("/run")


def settle(members: list[Cache]) -> None:
    for member in members:
        member.command("wait", "--alive", len(members), "--stable", "--ring-ready",
                       "--timeout", PATIENCE_S - 10)


def start_cluster(program: str, count: int, **variables: object) -> list[Cache]:
    members = [Cache(program, **variables) for _ in range(count)]
    for member in members:
        member.start(members[0])
    settle(members)
    return members
