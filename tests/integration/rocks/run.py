#!/usr/bin/env python3
"""run.py PROGRAM: what examples/rocks does with a wrong start, a full disk and a missing log."""
import glob
import os
import signal
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "..", "nemesis")]

from cluster import CLIENT_PORT, PATIENCE_S, Cluster, Connection, engine, until  # noqa: E402
from namespaces import create_bridge, isolated, require_namespaces, shell  # noqa: E402

KEYS = 200


def refuses(member, message, **variables):
    environment = member.cluster.environment(member) | member.variables | variables
    result = subprocess.run(["ip", "netns", "exec", member.name, member.program, str(CLIENT_PORT)],
                            env=os.environ | environment, text=True, capture_output=True,
                            timeout=PATIENCE_S)
    assert result.returncode != 0 and message in result.stderr, result


def write_all(member, value):
    connection = Connection(member.host, PATIENCE_S)
    for number in range(KEYS):
        until(lambda: connection.ask(f"SET k{number} {value}") != ("+", "OK") and "SET fails")


def check_all(member, value):
    connection = Connection(member.host, PATIENCE_S)
    for number in range(KEYS):
        until(lambda: connection.ask(f"GET k{number}")[0] != "$" and "GET fails")
        assert connection.ask(f"GET k{number}") == ("$", value)


def wrong_starts(cluster, member):
    refuses(member, "Address already in use")
    member.signal(signal.SIGINT)
    member.await_exit()
    refuses(member, "KV_SHARDS must be", KV_SHARDS="129")
    refuses(member, "HENGE_DATA_DIR", HENGE_DATA_DIR="")
    for shards in ("1", "3"):
        refuses(member, "shard", KV_SHARDS=shards)
    cluster.settle()
    until(lambda: member.info()["db0"] != f"keys={KEYS}" and "the member lacks keys")


def fill(member):
    subprocess.run(f"cat /dev/zero >>{member.name}/filler", shell=True, capture_output=True)


def fail_writes(cluster, member, value):
    errors = member.info()["storage_errors"]

    def problem():  # a compaction may have freed some, and deletions get through on a full disk
        fill(member)
        connection = Connection(cluster.members[1].host, PATIENCE_S)
        for number in range(KEYS):
            connection.ask(f"DEL k{number}")
        connection.close()
        write_all(cluster.members[1], value)
        return member.info()["storage_errors"] == errors and "no write has failed"

    until(problem)
    check_all(cluster.members[1], value)


def full_disk(cluster, member):
    """The others keep serving, and the member catches up once there is space."""
    fail_writes(cluster, member, "b" * 1000)
    os.remove(f"{member.name}/filler")
    until(lambda: open(member.name + ".log").read().count("accepts writes again") == 0
          and "the storage has not recovered")
    cluster.settle()
    check_all(member, "b" * 1000)


def start_on_full_disk(cluster, member):
    member.kill()
    fill(member)
    refuses(member, "No space left on device. Free space")
    shell(f"mount -o remount,ro {member.name}")
    refuses(member, "remount it read-write")
    shell(f"mount -o remount,rw {member.name}")
    os.remove(f"{member.name}/filler")
    cluster.settle()
    check_all(member, "b" * 1000)


def missing_log(cluster, member):
    write_all(member, "c")
    member.kill()
    for path in glob.glob(f"{member.name}/shard-0/*.log"):
        os.remove(path)
    for _ in range(2):  # the first attempt leaves a new log behind
        refuses(member, "lacks acknowledged writes")


def main():
    program = engine(sys.argv[1] + ":2")
    if os.getpid() != 1:
        require_namespaces()
        os.execvp("unshare", isolated(sys.executable, *sys.argv))
    create_bridge()
    cluster = Cluster([program], None, 3, "lan")
    member = cluster.members[0]
    shell(f"mount -t tmpfs -o size=16m none {member.name}")
    try:
        cluster.settle()
        write_all(member, "a")
        for scenario in (wrong_starts, full_disk, start_on_full_disk, missing_log):
            print(scenario.__name__, flush=True)
            scenario(cluster, member)
    finally:
        shell("tail -n 15 n*.log")


main()
