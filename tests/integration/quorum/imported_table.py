#!/usr/bin/env python3
"""examples/quorum on an installed table grows by one member under load, moves little, loses
nothing, survives a restart of all members, and refuses a ring with another hash.

Usage: imported_table.py EXAMPLE"""
import json
import os
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.namespaces import enter_bridged_network  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from clients import Client, Clients, request  # noqa: E402
from members import Member, await_three_copies, settle  # noqa: E402

EXAMPLE = os.path.abspath(sys.argv[1])
TABLE = """version 1
hash henge
member n1
member n2
member n3
member n4
partitions 1024
partition 0-255 n1 n2 n3
partition 256-511 n2 n3 n4
partition 512-767 n3 n4 n1
partition 768-1023 n4 n1 n2
"""


def ring_of(member):
    return json.loads(member.command("ring", "--json"))


def install(members, text, *words):
    Path("ring").write_text(text)
    version = json.loads(members[0].command("ring", "install", "ring", "--json", *words))["version"]
    until(lambda: any(ring_of(member)["installed_version"] != version for member in members)
          and f"not all have version {version}")


def start_store():
    members = [Member(EXAMPLE) for _ in range(4)]
    for member in members:
        member.start()
    until(lambda: members[0].henge("wait", "--alive", 4).returncode and "not all alive")
    install(members, TABLE, "--yes")
    members[0].command("init")
    settle(members)
    return members


def grow(members):
    added = Member(EXAMPLE)
    added.start()
    until(lambda: members[0].henge("wait", "--alive", 5).returncode and "n5 has not joined")
    plan = json.loads(members[0].command("ring", "plan", "--add", "n5", "--export", "plan",
                                         "--json"))
    assert "repair" not in plan and plan["copies"] <= 1.25 * 3 / 5, plan
    print(f"the plan moves {plan['copies'] / (3 / 5):.3f} times the minimum")
    added.signal(signal.SIGSTOP)
    install(members, Path("plan").read_text())
    members[0].command("ring", "--export", "done", "--next")
    early = members[0].henge("ring", "install", "done")
    assert early.returncode == 1 and "n5" in early.stdout and "try again" in early.stderr, early
    added.signal(signal.SIGCONT)
    until(lambda: (done := members[0].henge("ring", "install", "done")).returncode
          and done.stdout + done.stderr, interval_s=0.5)
    assert added.records() > 0
    members.append(added)
    settle(members)
    assert ring_of(added)["ring_fingerprint"] != plan["before"]["ring_fingerprint"]
    assert added.owners() == {member.name for member in members}


def restart_all(members):
    fingerprint = ring_of(members[0])["ring_fingerprint"]
    for member in members:
        member.kill()
    for member in members:
        member.start()
    settle(members)
    assert {ring_of(member)["ring_fingerprint"] for member in members} == {fingerprint}


def refuse_another_hash(members):
    text = members[0].command("ring", "--export", "/dev/stdout")
    Path("ring").write_text("version 4\nhash own\nmember n1\npartitions 1\npartition 0 n1")
    preview = members[0].command("ring", "install", "ring", "--dry-run")
    assert "they keep 3 replicas" in preview and "current hash will refuse" in preview, preview
    install(members, text.replace("version 3\nhash henge", "version 4\nhash own"), "--yes")
    for member in members:
        until(lambda: "places keys by the application's own hash" not in member.log() and "no log")
        until(lambda: request(member.host, "PUT", "key", b"value")[0] != 503 and "it serves")
    install(members, text.replace("version 3", "version 5"), "--yes")
    settle(members)


def main():
    members = start_store()
    clients = Clients(200, lambda: [member.host for member in members])
    clients.each(Client.fill)
    with clients.load("grow"):
        grow(members)
    for step in restart_all, refuse_another_hash:
        step(members)
        clients.each(Client.read_all)
    await_three_copies(members, clients)
    for member in members:
        member.signal(signal.SIGTERM)
    for member in members:
        member.await_exit()


enter_bridged_network()
with logs_on_failure():
    main()
