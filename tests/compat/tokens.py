#!/usr/bin/env python3
"""tokens.py BUILD RELEASE: an upgrade of storage servers moves no key, whether it is rolling or
stops all of them to switch from the cache policy. Both releases compute the same ring from tokens
that this one has chosen.

Exit code 77: the repository has no history of that release."""
import json
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import Daemon, request  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

MEMBERS = 4
CHOOSING_S = 2  # several times what a member that chose its tokens would need


class Cluster:
    def __init__(self, directory, policy):
        self.directory, self.policy, self.daemons = directory, policy, {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for daemon in self.daemons.values():
            daemon.close()

    def ask(self, number, verb, **fields):
        return request(self.daemons[number].control, verb=verb, **fields)

    def start(self, number, tools, *flags):
        seeds = [f"--join={self.ask(other, 'info')['address']}" for other in self.daemons]
        daemon = self.daemons[number] = Daemon(f"n{number}", self.directory, tools=tools)
        process = daemon.start(
            "--insecure", "--preset=local", f"--name=n{number}", "--bind=127.0.0.1:0",
            f"--zone=z{number % 2}", f"--data-dir={self.directory}", f"--ring-policy={self.policy}",
            "--ring-await-data=yes", "--ready-fd=1", *seeds, *flags, stdout=subprocess.PIPE)
        with process.stdout:
            assert process.stdout.readline() == b"ready\n", daemon.log()

    def stop(self, number):
        self.daemons.pop(number).stop(signal.SIGKILL)

    def activate(self, number):
        assert self.ask(number, "activate")["ok"]

    def ring(self, owners):
        """Waits until all daemons have the same ring of so many owners, and returns its bytes."""
        rings = []

        def problem():
            rings[:] = [self.ask(number, "ring", saved=True) for number in self.daemons]
            seen = {(ring["members_count"], ring["ring_pending"], ring["saved"]) for ring in rings}
            return seen != {(owners, False, rings[0]["saved"])} and [each[:2] for each in seen]
        until(problem)
        return rings[0]["saved"]

    def form(self, tools, pause_s=0):
        for number in range(MEMBERS):
            self.start(number, tools)
            time.sleep(pause_s if number > 0 else 0)
            self.activate(number)
        return self.ring(MEMBERS)


def add_a_member_that_chooses(cluster):
    """A router of the old release must agree on the owners."""
    router, joiner = MEMBERS, MEMBERS + 1
    cluster.start(router, OLD, "--weight=0")
    cluster.activate(router)
    cluster.ring(MEMBERS)
    added = [{"name": f"n{joiner}", "zone": f"z{joiner % 2}"}]
    plan = cluster.ask(router, "plan", add=added)
    assert "choose their new tokens" in json.dumps(plan), plan
    chosen = plan["after"]["ring_fingerprint"]
    cluster.start(joiner, NEW, "--ring-token-choices=16")
    until(lambda: cluster.ask(router, "ring")["next_fingerprint"] != chosen
          and "it has not chosen the tokens that the old release would")
    cluster.activate(joiner)
    cluster.ring(MEMBERS + 1)
    for key in map(str, range(200)):
        old, new = (cluster.ask(number, "lookup", key=key, count=3) for number in (router, joiner))
        assert old["ring_fingerprint"] == new["ring_fingerprint"] == chosen
        assert [owner["name"] for owner in old["owners"]] == [
            owner["name"] for owner in new["owners"]], json.dumps([old, new])


def rolling_upgrade(cluster):
    before = cluster.form(OLD)
    for number in range(MEMBERS):
        cluster.stop(number)
        cluster.start(number, NEW)
        assert cluster.ring(MEMBERS) == before
    time.sleep(CHOOSING_S)
    assert cluster.ring(MEMBERS) == before
    add_a_member_that_chooses(cluster)


def switch_of_policy(cluster):
    before = cluster.form(OLD)
    for number in range(MEMBERS):
        cluster.stop(number)
    cluster.policy = "storage"
    assert cluster.form(NEW, CHOOSING_S) == before


if __name__ == "__main__":
    released = subprocess.run([Path(__file__).with_name("released"), *sys.argv[1:3]],
                              stdout=subprocess.PIPE, text=True)
    if released.returncode != 0:
        sys.exit(released.returncode)
    NEW, OLD = f"{sys.argv[1]}/tools", f"{released.stdout.strip()}/build/tools"
    for case, first_policy in (rolling_upgrade, "storage"), (switch_of_policy, "cache"):
        with tempfile.TemporaryDirectory() as work, Cluster(work, first_policy) as running:
            case(running)
