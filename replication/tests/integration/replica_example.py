#!/usr/bin/env python3
"""Runs replication/examples/replica.c as its comment describes: three processes, a crash,
a restart, a graceful stop, and the operator's commands.

Usage: replica_example.py EXAMPLE"""
import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.process import Process, henge_variables  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

EXAMPLE = sys.argv[1]
KEYS = [f"key{i}" for i in range(30)]


def start(root, ports, name):
    (root / name).mkdir(exist_ok=True)
    settings = dict(NAME=name, BIND=f"127.0.0.1:{ports[name]}", DATA_DIR=root / name,
                    CONTROL=root / f"{name}.sock",
                    INSECURE="yes", JOIN=",".join(f"127.0.0.1:{port}" for port in ports.values()),
                    TOPOLOGY_STORE=f"file://{root}/topology", TOPOLOGY_INIT_MEMBERS=3,
                    TOPOLOGY_STALL_MS=60000)  # a pause on a busy machine causes no failover
    return Process(name).launch([EXAMPLE], env=os.environ | henge_variables(settings),
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def ask_once(process, command):
    print(command, file=process.stdin, flush=True)
    return process.stdout.readline().rstrip("\n")


def ask(process, command):
    for _ in range(10):
        reply = ask_once(process, command)
        if not reply.startswith("not executed"):
            return reply
    raise AssertionError(f"{command}: {reply}")


def henge(root, name, *words):
    return subprocess.run([f"{os.environ['HENGE_BIN']}/henge", "-s", root / f"{name}.sock", *words],
                          text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)


def expect_all(process, value):
    replies = {ask(process, f"get {key}") for key in KEYS}
    assert replies == {value}, replies


def main(root, members):
    ports = {name: free_port() for name in "abcd"}
    members.update({name: start(root, ports, name) for name in "abc"})
    for key in KEYS:
        assert ask(members["a"], f"put {key} x") == "ok"
        assert ask(members["b"], f"append {key} y") == "ok xy"
    assert ask_once(members["a"], "put key " + "v" * 5000).startswith("not executed: invalid")
    # The end of a line that exceeds the buffer is not a command of its own.
    assert ask_once(members["a"], "put key " + "v" * 9000).startswith("not executed: invalid")
    assert ask_once(members["a"], "get key") == "ok"
    assert ask_once(members["a"], "nonsense").startswith("not executed: invalid")

    members["a"].kill()
    members["a"].wait()
    expect_all(members["c"], "ok xy")
    for key in KEYS:
        assert ask(members["b"], f"append {key} z") == "ok xyz"
    members["a"] = start(root, ports, "a")
    expect_all(members["a"], "ok xyz")

    assert "too few members" in henge(root, "a", "drain").stdout
    members["d"] = start(root, ports, "d")
    expect_all(members["d"], "ok xyz")
    until(lambda: henge(root, "c", "drain").returncode)
    assert members["c"].wait(120) == 0
    members["c"] = members.pop("d")
    assert henge(root, "a", "leave").returncode == 0
    assert members["a"].wait(60) == 0
    members["a"] = start(root, ports, "a")
    expect_all(members["a"], "ok xyz")
    until(lambda: henge(root, "a", "wait", "--settled").returncode)

    members["b"].stdin.close()
    assert members["b"].wait(60) == 0
    expect_all(members["c"], "ok xyz")
    for key in KEYS:
        assert ask(members["a"], f"delete {key}") == "ok"
    expect_all(members["c"], "ok")


if __name__ == "__main__":
    running = {}
    with tempfile.TemporaryDirectory() as directory:
        try:
            main(Path(directory), running)
        finally:
            for member in running.values():
                member.kill()
                member.wait()
    print("ok")
