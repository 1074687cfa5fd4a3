#!/usr/bin/env python3
"""Checks that a member of examples/kv whose links pass only small packets is set aside.

    black_hole.py PROGRAM

Exit codes: 0 passed, 1 failed, 77 namespaces or nftables are not available here.
"""
import json
import os
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path.append(os.path.dirname(sys.path[0]))
from members import Kv, until  # noqa: E402
from namespaces import create_bridge, drop, heal, isolated, require_namespaces  # noqa: E402

HENGE = os.path.abspath(os.environ.get("HENGE_BIN", "build/release/tools")) + "/henge"
LARGE_WRITES = [f"set key{number} {'x' * 4000}" for number in range(12)]
RESET_AFTER_HANDSHAKE = """add table ip resets
    add chain ip resets input { type filter hook input priority 0; }
    add rule ip resets input iifname != lo tcp dport 7946 meta length > 64 reject with tcp reset"""


def down_members():
    shown = subprocess.run([HENGE, "-s", "n2.sock", "topology", "show", "--json"],
                           capture_output=True, text=True, check=True)
    return [entry["name"] for entry in json.loads(shown.stdout)["members"]
            if entry["status"] == "DOWN"]


def settle(members):
    until(lambda: any(member.info()["settled"] != "1" for member in members) and "not settled")


def run(program):
    settings = {"TOPOLOGY_STORE": "file:///run/topology", "TOPOLOGY_INIT_MEMBERS": 3}
    members = [Kv(number, program, 3, 0, settings | {"CONTROL": f"/run/n{number}.sock"})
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
        return (down != ["n1"] or replies != {"+OK"}) and f"{down} are down; replies: {replies}"
    until(problem)

    heal()
    settle(members)

    drop('iifname "n1" tcp dport 7946 meta length > 64')  # only TCP's own packets pass
    until(problem)
    heal()
    settle(members)

    subprocess.run(["ip", "netns", "exec", "n1", "nft", RESET_AFTER_HANDSHAKE], check=True)
    until(problem)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if os.getpid() != 1:
        require_namespaces()
        os.execvp("unshare", isolated(sys.executable, *sys.argv))
    program = os.path.abspath(sys.argv[1])
    create_bridge()
    try:
        run(program)
    except BaseException:
        subprocess.run(["tail", "-n", "15", "n1.log", "n2.log", "n3.log"], stdout=sys.stderr)
        raise
    print("passed")


main()
