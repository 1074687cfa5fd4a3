#!/usr/bin/env python3
"""quorum_upgrade.py BUILD COMMIT: a store of that release's examples/quorum is upgraded member by
member under load. On the way, a server joins and a disk is lost. The store needs no `henge init`,
and no read misses an acknowledged write or returns a deleted key."""
import os
import shutil
import signal
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP), str(TOP / "tests/integration/quorum")]
from clients import Client, Clients  # noqa: E402
from tests.harness.namespaces import enter_bridged_network  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from members import Member, settle  # noqa: E402
from release import build_release  # noqa: E402


def upgrade(members, member):
    member.command("topology", "ok-to-stop", "--wait", "120", member.name)
    member.stop(signal.SIGTERM)
    member.program = NEW
    member.start()


def join(members, program):
    added = Member(program)
    added.start()
    added.await_ready()
    members.append(added)


def lose_disk(members, member):
    member.kill()
    shutil.rmtree(member.name)
    member.start()


def restart_all(members, _):
    for member in members:
        member.kill()
    for member in members:
        member.start()


def main():
    members = [Member(OLD) for _ in range(4)]
    clients = Clients(400, lambda: [member.host for member in members])
    for member in members:
        member.start()
    settle(members)
    clients.each(Client.fill)
    first, second, third, fourth = members
    for step, argument in ((upgrade, first), (join, NEW), (upgrade, second), (lose_disk, first),
                           (upgrade, third), (upgrade, fourth), (restart_all, None)):
        with clients.load(step.__name__):
            step(members, argument)
            settle(members)
    assert "already exists" in members[-1].henge("init").stderr
    assert not any("began separately" in member.log() for member in members)


BUILD = os.path.realpath(sys.argv[1])
RELEASED = build_release(BUILD, sys.argv[2], "example_quorum")
OLD, NEW = (f"{each}/examples/example_quorum" for each in (RELEASED / "build", BUILD))
enter_bridged_network()
with logs_on_failure():
    main()
