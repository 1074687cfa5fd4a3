#!/usr/bin/env python3
"""Real daemons: `henge evict` and `henge wait --stable` with and without a majority."""
import json
import os
import pty
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import henge  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

HENGE = f"{TOOLS}/henge"
REFUSAL = "cannot reach a majority"


def on_node(work, node, *arguments):
    return henge("-s", f"{work}/{node}.sock", *arguments)


def on_terminal(work, typed, *arguments):
    """Runs a command of n1 on a terminal, and returns its exit code and output."""
    master, terminal = pty.openpty()
    os.write(master, typed.encode())
    code = subprocess.run([HENGE, "-s", f"{work}/n1.sock", *arguments], timeout=60, check=False,
                          stdin=terminal, stdout=terminal, stderr=terminal).returncode
    os.close(terminal)
    output = b""
    try:
        while chunk := os.read(master, 4096):
            output += chunk
    except OSError:  # EIO: everything has been read
        pass
    os.close(master)
    return code, output.decode()


def await_health(work, node, dead, conditions):
    def problem():
        health = json.loads(on_node(work, node, "check", "--json").stdout)
        found = health["dead"], [condition["name"] for condition in health["conditions"]]
        return found != (dead, conditions) and f"{node} has {found}"
    until(problem)


def crash(work, node):
    with open(f"{work}/{node}.pid", encoding="ascii") as pid:
        os.kill(int(pid.read()), signal.SIGKILL)


def in_bulk(work):
    for node in "n7", "n8", "n9", "n10":
        crash(work, node)
    await_health(work, "n1", 4, ["members_down"])
    named = on_node(work, "n1", "evict", "n7", "typo", "n8", "n7", "--json")
    assert named.returncode == 1 and "typo" in named.stderr, named
    assert json.loads(named.stdout) == {"evicted": ["n7", "n8"], "failed": ["typo"]}, named
    rest = on_node(work, "n1", "evict", "--dead")
    assert rest.returncode == 0 and rest.stdout.count("has evicted") == 2, rest
    for node in "n1", "n2":
        await_health(work, node, 0, [])
    assert on_node(work, "n1", "evict", "--dead").stdout == "no member is dead\n"


def with_majority(work):
    crash(work, "n6")
    for node in "n1", "n2":
        await_health(work, node, 1, ["members_down"])
    code, output = on_terminal(work, "", "evict", "n6")
    assert code == 0 and REFUSAL not in output, output
    for node in "n1", "n2":
        await_health(work, node, 0, [])
    former = json.loads(on_node(work, "n2", "members", "--json").stdout)["former"]
    assert {m["name"]: m["status"] for m in former} == {f"n{i}": "EVICTED" for i in range(6, 11)}


def without_majority(work):
    for node in "n2", "n3", "n4", "n5":
        crash(work, node)
    unnoticed = on_node(work, "n1", "evict", "n2", "n3", "n4", "n5")  # they still seem to be alive
    assert unnoticed.returncode == 1 and REFUSAL in unnoticed.stderr, unnoticed
    await_health(work, "n1", 4, ["no_majority", "members_down"])
    status = " ".join(on_node(work, "n1", "status").stdout.split())
    assert status.count("evict") == 1 and "only if they are gone for good" in status, status
    waited = on_node(work, "n1", "wait", "--stable", "-t", "3")
    assert waited.returncode == 1 and "[no_majority]" in waited.stderr, waited

    for arguments in ["--dead"], ["n2"], ["n2", "n3", "n4", "n5"], ["n2", "--json"]:
        refused = on_node(work, "n1", "evict", *arguments)
        assert refused.returncode == 1 and "add --yes" in refused.stderr, refused
    code, output = on_terminal(work, "y\n", "evict", "n2")  # a script must not be asked
    assert code == 1 and REFUSAL in output and "[y/N]" not in output, output
    await_health(work, "n1", 4, ["no_majority", "members_down"])

    assert json.loads(on_node(work, "n1", "evict", "--yes", "n2", "--json").stdout)["name"] == "n1"
    assert on_node(work, "n1", "evict", "--yes", "n3", "n4").returncode == 0
    assert on_node(work, "n1", "evict", "n5").returncode == 1  # one of two is no majority
    assert on_node(work, "n1", "evict", "--dead", "--yes").stdout == "n1 has evicted n5\n"
    await_health(work, "n1", 0, [])


def main():
    with tempfile.TemporaryDirectory() as temporary:
        work = f"{temporary}/c"
        try:
            subprocess.run([HENGE, "cluster", "up", "-n", "10", "--zones", "a", "--preset", "lan",
                            "--dir", work, "--", "--dead-shown-s", "1"],
                           check=True, stdout=subprocess.DEVNULL)
            in_bulk(work)
            with_majority(work)
            without_majority(work)
        finally:
            subprocess.run([HENGE, "cluster", "down", "--dir", work], check=False,
                           stdout=subprocess.DEVNULL)


main()
