#!/usr/bin/env python3
"""Real daemons: after a restart with a data_dir, members that do not return are reported."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).parents[1] / "support"))
from ports import free_port  # noqa: E402

BIN = os.environ["HENGE_BIN"]
running = {}
ADDRESSES = {name: f"127.0.0.1:{free_port()}" for name in ("n1", "n2", "n3")}


def start(work, name, log=None):
    running[name] = subprocess.Popen(
        [f"{BIN}/henged", "--name", name, "--bind", ADDRESSES[name], "--join", ADDRESSES["n1"],
         "--key-file", f"{work}/key", "--control", f"{work}/{name}.sock", "--data-dir", work],
        stderr=log)


def crash_all():
    for process in running.values():
        process.kill()
    while running:
        running.popitem()[1].wait()


def henge(work, *arguments):
    return subprocess.run([f"{BIN}/henge", "-s", f"{work}/n1.sock", *arguments, "--json"],
                          text=True, timeout=60, capture_output=True, check=False)


def await_value(read, expected):
    deadline = time.monotonic() + 90
    while (value := read()) != expected:
        assert time.monotonic() < deadline, (value, expected)
        time.sleep(0.2)


def saved(work, name="n1"):
    try:
        with open(f"{work}/{name}.members", encoding="utf-8") as file:
            return sorted({entry[0] for entry in json.load(file)["members"]})
    except (FileNotFoundError, ValueError):
        return None


def health(work):
    reply = json.loads(henge(work, "check").stdout or "{}")
    return reply.get("alive"), reply.get("dead"), [c["name"] for c in reply.get("conditions", [])]


def scenario(work):
    subprocess.run([f"{BIN}/henge", "keygen", f"{work}/key"], check=True)
    with open(f"{work}/n2.members", "w", encoding="utf-8") as file:
        file.write("a damaged file is replaced")
    # A directory in its place makes n1's writes fail until it is removed.
    os.mkdir(f"{work}/n1.members")
    start(work, "n2")
    start(work, "n3")
    log = pathlib.Path(work, "n1.log")
    with log.open("w") as file:
        start(work, "n1", file)
    await_value(lambda: saved(work, "n2"), ["n1", "n3"])
    await_value(lambda: f"cannot write {work}/n1.members" in log.read_text(), True)
    os.rmdir(f"{work}/n1.members")
    await_value(lambda: saved(work), ["n2", "n3"])
    crash_all()

    # A second crash, during the grace period, must not lose the list either.
    start(work, "n1")
    await_value(lambda: health(work)[0], 1)
    crash_all()
    start(work, "n1")
    await_value(lambda: health(work)[:2], (1, 2))
    await_value(lambda: "no_majority" in health(work)[2], True)

    start(work, "n2")
    await_value(lambda: health(work), (2, 1, ["members_down"]))
    assert henge(work, "evict", "n3").returncode == 0
    await_value(lambda: health(work), (2, 0, []))
    await_value(lambda: saved(work), ["n2"])


with tempfile.TemporaryDirectory() as directory:
    try:
        scenario(directory)
    finally:
        crash_all()
