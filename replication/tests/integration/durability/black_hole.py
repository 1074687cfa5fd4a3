#!/usr/bin/env python3
"""Checks that a member of kv whose links pass only small packets is set aside.

    black_hole.py PROGRAM

Exit codes: 0 passed, 1 failed, 77 namespaces or nftables are not available here.
"""
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness.daemons import henge  # noqa: E402
from tests.harness.namespaces import drop, enter_bridged_network, heal  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from tests.integration.durability.members import Kv  # noqa: E402

LARGE_WRITES = [f"set key{number} {'x' * 4000}" for number in range(12)]
RESET_AFTER_HANDSHAKE = """add table ip resets
    add chain ip resets input { type filter hook input priority 0; }
    add rule ip resets input iifname != lo tcp dport 7946 meta length > 64 reject with tcp reset"""


def down_members():
    shown = henge("-s", "n2.sock", "topology", "show", "--json")
    assert shown.returncode == 0, shown
    return [entry["name"] for entry in json.loads(shown.stdout)["members"]
            if entry["status"] == "DOWN"]


def settle(members):
    until(lambda: any(member.info()["settled"] != 1 for member in members) and "not settled")


def run(program):
    settings = {"TOPOLOGY_STORE": "file:///run/topology", "TOPOLOGY_INIT_MEMBERS": 3}
    members = [Kv(number, program, 3, 0, settings | {"CONTROL": f"/run/n{number}.sock",
                                                     "DATA_DIR": os.path.abspath(f"n{number}")})
               for number in (1, 2, 3)]
    for member in members:
        member.spawn(members, 7001, 3)
        member.link = None
    for member in members:
        assert member.process.stdout.readline() and member.process.stdout.readline()
    settle(members)

    drop('iifname "n1" meta length > 1300', 'oifname "n1" meta length > 1300')

    def problem():
        replies = set(members[1].ask(LARGE_WRITES))
        down = down_members()
        return (down != ["n1"] or replies != {"OK"}) and f"{down} are down; replies: {replies}"
    until(problem, interval_s=0.2)

    heal()
    settle(members)

    drop('iifname "n1" tcp dport 7946 meta length > 64')  # only TCP's own packets pass
    until(problem, interval_s=0.2)
    heal()
    settle(members)

    subprocess.run(members[0].wrap(["nft", RESET_AFTER_HANDSHAKE]), check=True)
    until(problem, interval_s=0.2)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = os.path.abspath(sys.argv[1])
    enter_bridged_network()
    with logs_on_failure():
        run(program)
    print("passed")


main()
