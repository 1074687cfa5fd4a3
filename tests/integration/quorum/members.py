"""Processes of examples/quorum, each in its own network namespace on one bridge."""
import itertools
import json
import os
import re

from clients import PORT
from tests.harness.daemons import henge
from tests.harness.process import Process, henge_variables
from tests.harness.waiting import until
from tests.harness.web import get

ADMIN_PORT = 7980
SETTINGS = {"JOIN": "10.0.0.1:7946,10.0.0.2:7946,10.0.0.3:7946", "INSECURE": "yes",
            "PRESET": "local", "VNODES": 16, "SUSPICION_TOLERANCE_MS": 2000}


class Member(Process):
    """Members have 4 and 1 event loops in turn, unless STORE_LOOPS is set."""
    numbers = itertools.count(1)

    def __init__(self, program, **settings):
        number = next(self.numbers)
        self.program, self.settings = program, SETTINGS | settings
        self.variables = {"STORE_REPAIR_INTERVAL_S": "3",
                          "STORE_LOOPS": os.environ.get("STORE_LOOPS", "4" if number % 2 else "1")}
        super().__init__(f"n{number}", f"n{number}.log", f"10.0.0.{number}")

    def start(self, *flags):
        settings = self.settings | {
            "NAME": self.name, "BIND": f"{self.host}:7946", "DATA_DIR": self.name,
            "CONTROL": f"{self.name}.sock", "HTTP": f"{self.host}:{ADMIN_PORT}"}
        self.launch([self.program, *flags, f"{self.host}:{PORT}"],
                    env=os.environ | henge_variables(settings) | self.variables)

    def henge(self, *words):
        return henge("-s", f"{self.name}.sock", *words)

    def command(self, *words):
        done = self.henge(*words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def is_ready(self):
        self.check()
        return get(self.host, ADMIN_PORT, "/readyz")[0] == 200

    def await_ready(self):
        until(lambda: not self.is_ready() and f"{self.name} is not ready")

    def owners(self):
        ring = json.loads(self.command("ring", "--json"))
        return {member["name"] for member in ring["members"]}

    def records(self):
        metrics = get(self.host, ADMIN_PORT, "/metrics")[1]
        return int(re.search(r"(?m)^store_records\S* (\d+)", metrics)[1])


def settle(members):
    for member in members:
        member.await_ready()
    until(lambda: (done := members[0].henge("wait", "--alive", len(members), "--stable",
                                            "--ring-ready", "--timeout", 10)).returncode
          and done.stdout + done.stderr)


def await_three_copies(members, clients):
    """So missed writes have been repaired, and tombstones and former ranges have been erased."""
    wanted = 3 * clients.existing_keys()
    until(lambda: (found := sum(member.records() for member in members)) != wanted
          and f"{found} records instead of {wanted}", interval_s=0.5)
