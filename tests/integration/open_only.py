#!/usr/bin/env python3
"""open_only.py PROGRAM: applications that only call henge_open, in C and in Python, join a seed
whose name starts to resolve later, and complete a key rotation. /etc/hosts is replaced in a private
mount namespace."""
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import ROOT, TOOLS  # noqa: E402
from tests.harness.daemons import Daemon  # noqa: E402
from tests.harness.namespaces import enter_namespaces  # noqa: E402
from tests.harness.process import Process  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

BIN = Path(TOOLS)
PYTHON = """import henge, os, sys
keys = "name zone bind join key_file data_dir".split()
settings = {key: os.environ["HENGE_" + key.upper()] for key in keys}
with henge.Node(join_timeout=0, **settings):
    print("open", flush=True)
    sys.stdin.read()
"""


def henge(*arguments):
    return subprocess.check_output([BIN / "henge", *arguments],
                                   env={**os.environ, "HENGE_CONTROL": "seed.sock"})


def await_members(zone, count):
    def problem():
        members = json.loads(henge("members", "--json", "--where", f"zone={zone}"))["members"]
        return len(members) < count and f"zone {zone} has only {members}"
    until(problem, 45, 0.2)  # less than the period at which a joined node refreshes names


def start(command, name, seeds, zone):
    os.makedirs(name, exist_ok=True)
    environment = {
        **os.environ, "HENGE_NAME": name, "HENGE_BIND": "127.0.0.1:0", "HENGE_JOIN": seeds,
        "HENGE_ZONE": zone, "HENGE_KEY_FILE": "old", "HENGE_DATA_DIR": name,
        "PYTHONDONTWRITEBYTECODE": "1",
        "PYTHONPATH": str(ROOT / "bindings/python"),
        "HENGE_LIBRARY": str(BIN.parent / "libhenge.so.0")}
    process = Process(name).launch(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   text=True, env=environment)
    assert process.stdout.readline() == "open\n", name
    return process


def run(program):
    for name, text in (("hosts", "127.0.0.1 localhost\n"), ("nsswitch.conf", "hosts: files\n")):
        Path(name).write_text(text)
        subprocess.run(["mount", "--bind", name, f"/etc/{name}"], check=True)
    henge("keygen", "old")
    henge("keygen", "--like", "old", "new")
    Daemon("seed").start("--name", "seed", "--bind", "127.0.0.1:7946", "--key-file", "old",
                         stderr=None)
    applications = {
        "c": ([program], "seed.test:7946"),
        "python": ([sys.executable, "-c", PYTHON], "seed.test:7946"),
        "one-dead-seed": ([program], "127.0.0.1:9,seed.test:7946"),
    }
    processes = [start(command, name, seeds, "first")
                 for name, (command, seeds) in applications.items()]
    henge("wait", "--alive", "1", "--timeout", "30")
    with open("hosts", "a") as hosts:
        hosts.write("127.0.0.1 seed.test\n")
    await_members("first", 3)

    for step in (("install", "new"), ("use", "new"), ("remove", "old")):
        henge("keys", *step)
    # After a crash, only the saved keyring lets them back in: their key file is the removed key.
    for process in processes:
        process.kill()
        process.wait()
    processes = [start(command, name, seeds, "second")
                 for name, (command, seeds) in applications.items()]
    await_members("second", 3)
    for process in processes:
        process.stdin.close()
        assert process.wait(60) == 0


def main():
    enter_namespaces()
    program = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory(prefix="henge-open.") as directory:
        os.chdir(directory)
        run(program)


if __name__ == "__main__":
    main()
