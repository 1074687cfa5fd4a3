#!/usr/bin/env python3
"""Real daemons: after a restart with a data_dir, members that do not return are reported."""
import json
import os
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import Daemon, henge  # noqa: E402
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

running = {}
ADDRESSES = {name: f"127.0.0.1:{free_port()}" for name in ("n1", "n2", "n3", "r1", "r2")}


def start(work, name):
    running[name] = Daemon(name, work)
    running[name].start("--name", name, "--bind", ADDRESSES[name], "--join", ADDRESSES["n1"],
                        "--key-file", f"{work}/key", "--data-dir", work,
                        "--weight", "0" if name.startswith("r") else "1")


def crash_all():
    for daemon in running.values():
        daemon.signal(signal.SIGKILL)
    while running:
        running.popitem()[1].wait()


def await_value(read, expected):
    until(lambda: (value := read()) != expected and f"{value} is not {expected}", interval_s=0.2)


def saved(work, name="n1"):
    try:
        with open(f"{work}/{name}.members", encoding="utf-8") as file:
            return sorted({entry[0] for entry in json.load(file)["members"]})
    except (FileNotFoundError, ValueError):
        return None


def health():
    reply = json.loads(running["n1"].henge("check", "--json").stdout or "{}")
    return reply.get("alive"), reply.get("dead"), [c["name"] for c in reply.get("conditions", [])]


def scenario(work):
    assert henge("keygen", f"{work}/key").returncode == 0
    with open(f"{work}/n2.members", "w", encoding="utf-8") as file:
        file.write("a damaged file is replaced")
    # A directory in its place makes n1's writes fail until it is removed.
    os.mkdir(f"{work}/n1.members")
    start(work, "n2")
    start(work, "n3")
    start(work, "n1")
    await_value(lambda: saved(work, "n2"), ["n1", "n3"])
    await_value(lambda: f"cannot write {work}/n1.members" in running["n1"].log(), True)
    await_value(lambda: "admin.members_not_saved" in health()[2], True)
    os.rmdir(f"{work}/n1.members")
    await_value(lambda: "admin.members_not_saved" in health()[2], False)
    await_value(lambda: saved(work), ["n2", "n3"])
    crash_all()

    # A second crash, during the grace period, must not lose the list either.
    start(work, "n1")
    await_value(lambda: health()[0], 1)
    crash_all()
    start(work, "n1")
    await_value(lambda: health()[:2], (1, 2))
    await_value(lambda: "no_majority" in health()[2], True)

    start(work, "n2")
    await_value(lambda: health(), (2, 1, ["members_down"]))
    assert running["n1"].henge("evict", "n3", "--json").returncode == 0
    await_value(lambda: health(), (2, 0, []))
    await_value(lambda: saved(work), ["n2"])

    # Routers still own nothing after a restart, whether they were dead or alive before it.
    start(work, "r1")
    start(work, "r2")
    await_value(lambda: saved(work), ["n2", "r1", "r2"])
    running["r1"].signal(signal.SIGKILL)
    running.pop("r1").wait()
    assert running["n2"].henge("leave").returncode == 0
    await_value(lambda: health(), (2, 1, ["members_down"]))
    await_value(lambda: saved(work), ["r1", "r2"])
    crash_all()
    start(work, "n1")
    await_value(lambda: health(), (1, 2, ["members_down"]))


with tempfile.TemporaryDirectory() as directory:
    try:
        with logs_on_failure(f"{directory}/*.log"):
            scenario(directory)
    finally:
        crash_all()
