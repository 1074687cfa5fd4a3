#!/usr/bin/env python3
"""Five processes of examples/quorum go through maintenance and faults under load. No read may miss
an acknowledged write or return a deleted key, and in the end each key has exactly three copies.

Usage: maintenance.py EXAMPLE [--long]

--long has more keys, the default probe period, and two rounds that also include rollouts."""
import ctypes
import json
import os
import shutil
import signal
import socket
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.namespaces import enter_bridged_network, heal, partition  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402
from clients import PORT, Client, Clients, request  # noqa: E402
from members import Member, await_three_copies, settle  # noqa: E402

EXAMPLE, IS_LONG = os.path.abspath(sys.argv[1]), "--long" in sys.argv
SETTINGS = {"RING_REMOVAL_DELAY_MS": 8000} if not IS_LONG else {
    "RING_REMOVAL_DELAY_MS": 30000, "PRESET": "lan", "VNODES": None, "SUSPICION_TOLERANCE_MS": 5000}


def initialize(members):
    """Until then, the members say what they wait for, and answer no request."""
    for member in members:
        until(lambda: member.henge("wait", "--alive", len(members)).returncode and "not all alive")
        until(lambda: "henge init" not in member.henge("status").stdout and "no advice")
        assert not member.is_ready() and request(member.host, "GET", "key")[0] == 503
    assert json.loads(members[1].command("init", "--json"))["already_exists"] is False
    settle(members)
    again = members[0].henge("init")
    assert again.returncode == 3 and "already exists" in again.stderr, again.stderr
    again = members[0].henge("init", "--json")
    assert again.returncode == 3 and json.loads(again.stdout) == {"already_exists": True}, again
    assert "already exists" in members[0].command("init", "--if-not-exists")


def kill_one_and_restart_another(members, clients):
    """A copy stays complete across a restart, so the keys that the two share can be read."""
    members[2].kill()
    members[3].kill()
    members[3].start()
    members[3].await_ready()
    until(lambda: any(request(members[3].host, "GET", f"probe-{i}")[0] != 404 for i in range(50))
          and "some keys cannot be read")
    members[2].start()


def replace_disk(members, clients):
    """Meanwhile a drain, which cannot finish while an owner is down, is cancelled."""
    members[1].kill()
    members[0].command("drain")
    until(lambda: members[0].is_ready() and "a draining member is ready")
    members[0].command("activate")
    shutil.rmtree(members[1].name)
    members[1].start()


def add_member(members, clients):
    """The other members stay ready while the ring changes. The exception is one that suspects
    others, as it may on a busy machine, because that can cost it its majority."""
    log_sizes = {member: len(member.log()) for member in members}
    added, unready = Member(EXAMPLE, **SETTINGS), set()
    added.start()

    def problem():
        unready.update(member for member in members if not member.is_ready())
        return not added.is_ready() and f"{added.name} is not ready"

    until(problem)
    for member in unready:
        log = member.log()[log_sizes[member]:]
        assert "is suspected" in log and "does not have its data" not in log, log
    assert added.records() > 0
    members.append(added)


def drain_member(members, clients):
    drained = members[-1]
    drained.command("drain")
    drained.await_exit()
    members.remove(drained)


def roll_out(members, clients, keeps_disks=True):
    """Relies on readiness alone, as Kubernetes does."""
    for member in members:
        member.stop(signal.SIGTERM)
        if not keeps_disks:
            shutil.rmtree(member.name)
        member.start()
        member.await_ready()


def roll_out_onto_empty_disks(members, clients):
    roll_out(members, clients, keeps_disks=False)


def partition_beyond_removal(members, clients):
    """The member returns with keys that have been deleted, and whose tombstones are gone."""
    *majority, isolated = members
    keys = [f"deleted-{i}" for i in range(30)]

    def write_all(method):
        for key in keys:
            until(lambda: request(majority[0].host, method, key, b"old")[0] != 200 and key)

    write_all("PUT")
    partition([isolated.name])
    until(lambda: isolated.is_ready() and "the minority is ready")
    assert request(isolated.host, "PUT", keys[0], b"new")[0] == 503
    write_all("DELETE")
    until(lambda: isolated.name in majority[0].owners() and f"{isolated.name} is not removed")
    with clients.paused():
        await_three_copies(majority, clients)
    heal()
    settle(members)
    assert {request(isolated.host, "GET", key)[0] for key in keys} <= {404, 503}
    for key in keys:
        until(lambda: request(isolated.host, "GET", key)[0] != 404 and f"{key} has come back")


def restart_all(members, clients):
    for member in members:
        member.signal(signal.SIGKILL)
    for member in members:
        member.await_exit(-signal.SIGKILL)
    for member in members:
        member.start()


def check_evicted_disk(members, clients):
    evicted = members[-1]
    evicted.kill()
    members[0].command("evict", evicted.name)
    for _ in range(2):  # the second start finds the saved refusal
        evicted.start()
        assert evicted.wait() == 1 and "--restored" in evicted.log().splitlines()[-1]
        settle(members[:-1])
        until(lambda: members[0].henge("check").returncode and "the refused member is missed")
    evicted.start("--restored")
    settle(members)
    clients.each(Client.read_all)


def check_lost_majority(members):
    """Of three members without keys, two are lost in a power cut, and then replaced."""
    survivor, *lost = members
    for member in members:
        member.stop(signal.SIGTERM)
    survivor.start()
    lost[0].start()
    until(lambda: request(survivor.host, "GET", "key")[0] != 404 and "two of three do not serve")
    survivor.kill()
    lost[0].kill()
    survivor.start()
    until(lambda: request(survivor.host, "GET", "key")[0] != 503 and "the survivor has no store")
    for member in lost:
        until(lambda: (done := survivor.henge("evict", "--yes", member.name)).returncode
              and done.stderr)
    for member in lost:
        shutil.rmtree(member.name)
        member.start()
    settle(members)


def check_old_database(members):
    """A backup of only the database is refused, and so is a newer one of another member or
    another store. A compacted copy of the current one is not."""
    member = members[0]
    database = f"{member.name}/data.mdb"
    member.stop(signal.SIGTERM)
    shutil.copy(database, "old.mdb")
    member.start()
    settle(members)
    until(lambda: request(member.host, "PUT", "backup", b"new")[0] != 200 and "cannot write")
    until(lambda: request(member.host, "DELETE", "backup")[0] != 200 and "cannot delete")
    member.stop(signal.SIGTERM)
    compact(member.name, "compacted")
    shutil.copy("old.mdb", database)
    member.start()
    assert member.wait() == 1 and "gone back in time" in member.log()
    assert member.name in members[1].owners()
    members[1].stop(signal.SIGTERM)
    shutil.copy(f"{members[1].name}/data.mdb", database)
    members[1].start()
    member.start()
    assert member.wait() == 1 and "belongs to another member" in member.log()
    shutil.copy(namesake_database(member), database)
    member.start()
    assert member.wait() == 1 and "not the one that it last ran with" in member.log()
    shutil.copy("compacted/data.mdb", database)
    member.start()
    settle(members)


def namesake_database(member):
    """Returns the database of a member with the same name, in another store."""
    os.rename(member.name, "own")
    settings = member.settings
    member.settings = settings | {"LABEL": "staging", "JOIN": None, "TOPOLOGY_INIT_MEMBERS": 1}
    member.start()
    member.await_ready()
    member.stop(signal.SIGTERM)
    member.settings = settings
    os.rename(member.name, "staging")
    os.rename("own", member.name)
    return "staging/data.mdb"


def check_misplaced_databases(members):
    """Two members start without their databases, which alone have the last write."""
    behind, *emptied = members
    behind.stop(signal.SIGTERM)
    until(lambda: request(emptied[0].host, "PUT", "misplaced", b"new")[0] != 200 and "cannot write")
    for member in emptied:
        member.stop(signal.SIGTERM)
        os.rename(f"{member.name}/data.mdb", f"{member.name}.mdb")
    for member in members:
        member.start()
    until(lambda: "disks_missing" not in behind.henge("status").stdout and "no disks_missing")
    for member in emptied:
        member.stop(signal.SIGTERM)
        os.rename(f"{member.name}.mdb", f"{member.name}/data.mdb")
        member.start()
    settle(members)
    until(lambda: request(behind.host, "GET", "misplaced") != (200, b"new") and "the write is lost")
    until(lambda: request(behind.host, "DELETE", "misplaced")[0] != 200 and "cannot delete")


def compact(source, target):
    """Does what `mdb_copy -c` does, which resets the transaction ID."""
    lmdb, env = ctypes.CDLL("liblmdb.so.0"), ctypes.c_void_p()
    read_only, compacting = 0x20000, 1
    os.mkdir(target)
    assert lmdb.mdb_env_create(ctypes.byref(env)) == 0
    assert lmdb.mdb_env_open(env, source.encode(), read_only, 0o600) == 0
    assert lmdb.mdb_env_copy2(env, target.encode(), compacting) == 0
    lmdb.mdb_env_close(env)


def check_bad_requests(host):
    def status_of(text, is_cut_short=False):
        """Returns None if the server only closes the connection."""
        with socket.create_connection((host, PORT), PATIENCE_S) as client:
            client.sendall(text)
            if is_cut_short:
                client.shutdown(socket.SHUT_WR)
            line = client.makefile("rb").readline()
            return int(line.split()[1]) if line else None

    key, value = "k" * 255, bytes(range(256)) * 256
    until(lambda: request(host, "PUT", key, value)[0] != 200 and "cannot write the largest record")
    put = f"PUT /{key} HTTP/1.1\r\n".encode()
    for text in (b"GET / HTTP/1.1\r\n\r\n", b"GET key HTTP/1.1\r\n\r\n",
                 b"GET /a b HTTP/1.1\r\n\r\n", f"GET /{key}k HTTP/1.1\r\n\r\n".encode(),
                 put + b"Content-Length: 65537\r\n\r\n", put + b"Content-Length: -1\r\n\r\n",
                 put + b"Content-Length: 1x\r\n\r\na", put + b"\r\n",
                 put + b"Transfer-Encoding: chunked\r\n\r\n",
                 put + b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"):
        assert status_of(text) == 400, text
    for text in (b"\r\n", b"GET /\r\n\r\n", put, b"\0" * 100 + b"\n",
                 put + b"Content-Length: 5\r\n\r\nabc"):
        assert status_of(text, is_cut_short=True) in (400, None), text
    assert status_of(b"POST /key HTTP/1.1\r\n\r\n") == 501
    until(lambda: request(host, "GET", key) != (200, value) and "the largest record has changed")
    until(lambda: request(host, "DELETE", key)[0] != 200 and "cannot delete it")


def check_pause_during_request(member):
    """A pause interrupts the server's read, wherever in the request that is."""
    with socket.create_connection((member.host, PORT)) as client:
        for part in (b"POST /key HT", b"TP/1.1\r\nContent-Length: 2\r\n\r\na"):
            client.sendall(part)
            time.sleep(0.1)  # if the server is not reading by then, the check only proves less
            member.pause()
            member.resume()
        client.sendall(b"b")
        assert client.makefile("rb").readline().split()[1] == b"501"


def main():
    members = [Member(EXAMPLE, **SETTINGS) for _ in range(5)]
    clients = Clients(8000 if IS_LONG else 400, lambda: [member.host for member in members])
    steps = [kill_one_and_restart_another, replace_disk, add_member, drain_member,
             partition_beyond_removal, restart_all]
    for member in members[:3]:
        member.start()
    initialize(members[:3])
    assert "only 2 would remain" in members[0].henge("drain").stderr
    check_lost_majority(members[:3])
    check_old_database(members[:3])
    check_misplaced_databases(members[:3])
    for member in members[3:]:
        member.start()
    settle(members)
    check_bad_requests(members[0].host)
    check_pause_during_request(members[0])
    clients.each(Client.fill)
    for step in 2 * [*steps, roll_out, roll_out_onto_empty_disks] if IS_LONG else steps:
        with clients.load(step.__name__):
            step(members, clients)
            settle(members)
    await_three_copies(members, clients)
    check_evicted_disk(members, clients)
    for member in members:
        member.signal(signal.SIGTERM)
    for member in members:
        member.await_exit()


enter_bridged_network()
with logs_on_failure():
    main()
