#!/usr/bin/env python3
"""quorum_upgrade.py BUILD COMMIT: a store of that release's examples/quorum is upgraded member by
member under load. On the way, a server joins, another drains, and three disks are lost: under that
release, under this one, and in a member's upgrade. Only the join and the drain move keys, no read
misses an acknowledged write or returns a deleted key, and in the end each key has three copies and
the tombstones are gone."""
import json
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
from tests.harness.waiting import until  # noqa: E402
from members import Member, await_three_copies, settle  # noqa: E402
from release import build_release  # noqa: E402


def upgrade(members, upgraded):
    for member in upgraded:
        member.command("topology", "ok-to-stop", "--wait", "120", member.name)
        member.stop(signal.SIGTERM)
        member.program = NEW
        member.start()
        member.await_ready()


def join(members, program):
    added = Member(program)
    added.start()
    added.await_ready()
    members.append(added)


def drain(members, member):
    member.command("drain")
    member.await_exit()
    members.remove(member)


def lose_disk(members, member):
    member.kill()
    shutil.rmtree(member.name)
    member.start()


def lose_disk_in_upgrade(members, member):
    member.program = NEW
    lose_disk(members, member)


def restart_all(members, _):
    for member in members:
        member.kill()
    for member in members:
        member.start()


def ring_of(members):
    rings = {json.loads(member.command("ring", "--json"))["ring_fingerprint"] for member in members}
    assert len(rings) == 1, rings
    return rings.pop()


def main():
    members = [Member(OLD) for _ in range(4)]
    clients = Clients(400, lambda: [member.host for member in members])
    for member in members:
        member.start()
    until(lambda: members[0].henge("wait", "--alive", len(members), "--timeout", 10).returncode)
    members[0].command("init")
    settle(members)
    clients.each(Client.fill)
    first, second, third, fourth = members
    for step, argument in ((upgrade, [first]), (lose_disk, first), (join, NEW), (lose_disk, fourth),
                           (lose_disk_in_upgrade, second), (drain, third), (upgrade, [fourth]),
                           (restart_all, None)):
        before = ring_of(members)
        with clients.load(step.__name__):
            step(members, argument)
            settle(members)
        assert (ring_of(members) == before) == (step not in (join, drain)), step.__name__
    await_three_copies(members, clients)
    assert "already exists" in members[-1].henge("init").stderr
    assert not any("began separately" in member.log() for member in members)


BUILD = os.path.realpath(sys.argv[1])
RELEASED = build_release(BUILD, sys.argv[2], "example_quorum")
OLD, NEW = (f"{each}/examples/example_quorum" for each in (RELEASED / "build", BUILD))
enter_bridged_network()
with logs_on_failure():
    main()
