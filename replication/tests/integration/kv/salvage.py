#!/usr/bin/env python3
"""Flips a bit in each file of a single member, and checks that its intact records can be exported.

    salvage.py PROGRAM [FLIPS_PER_FILE [SEED]]"""
import contextlib
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

PROGRAM = os.path.abspath(sys.argv[1])
IS_ROCKS = PROGRAM.endswith("rocks")
FLIPS = int(sys.argv[2]) if len(sys.argv) > 2 else 6
dice = random.Random(int(sys.argv[3]) if len(sys.argv) > 3 else 1)
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.startswith(("HENGE_", "KV_"))}
LATER = str(2**42)
# The most records that a flipped bit may cost.
UNITS = {".sst": 40, ".log": 0, ".lmdb": 1}
BATCH = 5


def command(directory):
    return [PROGRAM, "0", "--data-dir", directory] + ["--shards=2"] * IS_ROCKS


@contextlib.contextmanager
def serving(directory, ending=signal.SIGKILL, flags=()):
    with subprocess.Popen([*command(directory), *flags], env=ENVIRONMENT, stdout=subprocess.PIPE,
                          text=True) as server:
        try:
            line = next(line for line in server.stdout if line.startswith("Serving on"))
            with Client(int(line.split()[2].removeprefix("127.0.0.1:"))) as client:
                yield client
        finally:
            server.send_signal(ending)


def run(*arguments):
    return subprocess.run(arguments, env=ENVIRONMENT, capture_output=True, text=True,
                          timeout=PATIENCE_S, check=False)


def export(directory):
    """Returns whether it has reported damage, and each key's arguments of SET."""
    Path("out").unlink(missing_ok=True)
    result = run(PROGRAM, "salvage", directory, "out")
    assert result.returncode in (0, 3), result
    commands = [text.split("\n")[2::2] for text in Path("out").read_text().split("*")[1:]]
    keys = {words[1]: tuple(words[2:]) for words in commands}
    assert len(keys) == len(commands)
    return result.returncode == 3, keys


def populate():
    """Returns the history of each key. The last writes are only in the log."""
    history = {}
    for count, ending in ((1200, signal.SIGINT), (150, signal.SIGINT), (150, signal.SIGKILL)):
        commands = []
        for key in (f"key{i}" for i in dice.sample(range(1300), count)):
            value = dice.randbytes(dice.choice([50] * 20 + [400, 400, 3000])).hex()
            value = dice.choice([value, value, value[:50] * (len(value) // 50)])
            state = dice.choice([(value,)] * 7 + [(value, "PXAT", LATER)] * 2 + [None])
            history.setdefault(key, [None]).append(state)
            commands.append(("set", key, *state) if state else ("del", key))
        with serving("data", ending) as client:
            for at in range(0, count, BATCH):
                assert set(client.pipeline(commands[at:at + BATCH])) <= {"OK", 0, 1}
            assert "stop that first" in run(PROGRAM, "salvage", "data", "busy").stderr
    return history


def flip(path, offset, bit=0):
    with open(path, "r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1 << bit]), offset)


def offsets_in(path):
    """Most are in the headers, footers and indexes, which a uniform choice would rarely hit."""
    size = len(path.read_bytes().rstrip(b"\0"))
    for _ in range(0 if size == 0 else FLIPS if path.suffix in UNITS else 1):
        yield dice.randrange(size)
        if path.suffix == ".sst":
            yield size - 1 - dice.randrange(dice.choice([53, 2000]))
        elif path.suffix == ".lmdb":
            yield dice.choice([0, 4096]) + dice.randrange(152)
            yield dice.randrange(size // 4096) * 4096 + dice.randrange(32)
        elif path.suffix == ".log":
            yield dice.randrange(24)


def exports_despite_flips(history, latest):
    files = {path: path.read_bytes() for path in sorted(Path("data").rglob("*")) if path.is_file()}
    reported = set()
    for path in files:
        for offset in offsets_in(path):
            place = (path, offset, dice.randrange(8))
            flip(*place)
            is_damaged, keys = export("data")
            flip(*place)
            wrong = [key for key in history if keys.get(key) != latest.get(key)]
            assert keys.items() <= latest.items(), place
            assert len(wrong) <= (UNITS[path.suffix] if is_damaged else 0), (place, wrong)
            reported |= {path.suffix} if is_damaged else set()
    assert all(path.read_bytes() == contents for path, contents in files.items())
    assert reported, "no flip has hit a record"


def loads_an_export(latest):
    assert export("data") == (False, latest)
    with serving("loaded") as client:
        client.socket.sendall(Path("out").read_bytes())
        assert all(client.reply() == "OK" for _ in latest)
    assert export("loaded") == (False, latest)


def rejects_mistakes():
    before = Path("out").read_bytes()
    for code, *arguments in ((2, "data"), (1, "data", "out"), (1, "none", "new"), (1, ".", "new")):
        assert run(PROGRAM, "salvage", *arguments).returncode == code, arguments
    assert Path("out").read_bytes() == before and not Path("new").exists()


def advises_an_export():
    for pattern in ("*.log", "*.topology", "MANIFEST-*" if IS_ROCKS else "*.lmdb"):
        shutil.copytree("data", "copy")
        for path in Path("copy").rglob(pattern):
            flip(path, 16)
        result = run(*command("copy"))
        assert result.returncode == 1 and "from the other" not in result.stderr, result
        assert re.search("no replicas.* salvage /.*/copy FILE", result.stderr), result
        shutil.rmtree("copy")


def keeps_a_bad_block_until_it_is_given_up(latest):
    table = min(Path("data").rglob("*.sst"), key=lambda path: abs(path.stat().st_size - 20000))
    flip(table, 100)
    contents, gets = table.read_bytes(), [("get", key) for key in latest]
    intact = export("data")[1]
    assert intact.items() < latest.items()
    for _ in range(2):
        with serving("data", signal.SIGINT) as client:
            replies = dict(zip(latest, client.pipeline(gets)))
            failed = {key for key in latest if replies[key] != latest[key][0]}
            assert all("is damaged" in replies[key] for key in failed)
            assert 0 < len(failed) < len(latest) * 0.6, len(failed)
            until(lambda: not any(Path("data").glob("*.kept-*")) and "no range is kept")
        assert table.read_bytes() == contents and export("data")[1] == intact
    for path in Path("data").glob("*.damage-*"):
        path.unlink()
    with serving("data") as client:
        assert client.pipeline(gets) == [intact.get(key, [None])[0] for key in latest]
    assert export("data")[1] == intact


def find(directory, pattern, part):
    return next((path, at) for path in Path(directory).rglob(pattern)
                if (at := path.read_bytes().find(part.encode())) >= 0)


def exports_no_earlier_value_from_a_log():
    values = {"small": dice.randbytes(50).hex(), "large": dice.randbytes(50000).hex()}
    with serving("logged") as client:
        for key, value in values.items():
            assert client("set", key, "earlier") == client("set", key, value) == "OK"
    for key, value in values.items():
        place = find("logged", "*.log", value[-20:])
        flip(*place)
        is_lost = key == "large" and not IS_ROCKS
        assert export("logged") == (True, {each: (values[each],) for each in values
                                           if each != key or not is_lost})
        flip(*place)


def serves_other_keys_despite_damage():
    values = {f"key{i}": dice.randbytes(50).hex() for i in range(500)}
    for pairs in (values.items(), []):
        with serving("served", signal.SIGINT) as client:
            assert set(client.pipeline([("set", *pair) for pair in pairs])) <= {"OK"}
    path, offset = find("served", "*.sst" if IS_ROCKS else "*.lmdb", values["key7"][:12])
    flip(path, offset if IS_ROCKS else offset - len("key7") - 30)  # in kv, the record's position
    with serving("served", signal.SIGINT) as client:
        replies = client.pipeline([("get", key) for key in values])
        intact = [key for key, reply in zip(values, replies) if reply == values[key]]
        assert "key7" not in intact and len(intact) > len(values) * 0.8
        sets = [("set", key, "new") for key in intact]
        first, *others = client.pipeline([("set", "key7", "new")] + sets)
        assert set(others) == {"OK"} and ("is damaged" if IS_ROCKS else "OK") in first, first
    for _ in range(3 if IS_ROCKS else 1):  # each start adds a table, so a compaction becomes due
        with serving("served", signal.SIGINT) as client:
            until(lambda: set(client.pipeline(sets)) - {"OK"})
            # The edges of the range are estimates, so a later report can add a few keys to it.
            failed = [reply for reply in client.pipeline([("get", key) for key in intact])
                      if reply != "new"]
            assert len(failed) < 20 and all("is damaged" in reply for reply in failed), failed
    for path in Path("served").glob("*.damage-*"):
        path.unlink()
    with serving("served") as client:
        replies = client.pipeline([("get", key) for key in values])
        assert replies.count("new") >= len(intact)
        assert IS_ROCKS or all(reply in ("new", value)
                               for reply, value in zip(replies, values.values()))
        assert client("set", "key7", "last") == "OK"


def compaction_trigger(directory):
    """The number of tables depends on the size of the disk."""
    options = max(directory.rglob("OPTIONS-*[0-9]")).read_text()
    return int(re.search(r"level0_file_num_compaction_trigger=(\d+)", options)[1])


def reads_inputs_of_a_lost_compaction(directory, inputs):
    """A copy of a running member can have a manifest that is newer than its tables."""
    outputs = {path: path.read_bytes() for path in directory.rglob("*.sst") if path not in inputs}
    for lose in (lambda path: os.truncate(path, 10), os.unlink):
        for path in outputs:
            lose(path)
        assert export(directory)[1].keys() >= {"small", "large"}
    for path, contents in outputs.items():
        path.write_bytes(contents)


def ignores_obsolete_tables():
    """Each start turns the log into a table, until a compaction replaces those. A small value makes
    RocksDB delete the entry of a large one."""
    directory, tables = Path("compacted"), {}
    for number in range(30):
        values = {"small": str(number), "large": str(number) * (1 if number == 1 else 1000)}
        with serving(directory, flags=["--shards=1"]) as client:
            if number < 3:
                client.write(values)
                latest = {key: (value,) for key, value in values.items()}
                tables = {path: path.read_bytes() for path in directory.rglob("*.sst")}
            else:
                client.write({"other": "1"})
                latest["other"] = ("1",)
                present = set(directory.rglob("*.sst"))
                if len(present) >= compaction_trigger(directory) or not present >= tables.keys():
                    until(lambda: any(path.exists() for path in tables))
                    break
    assert tables and not any(path.exists() for path in tables)
    for path, contents in tables.items():
        path.write_bytes(contents)
    assert export(directory) == (False, latest)
    reads_inputs_of_a_lost_compaction(directory, tables)
    for path in directory.rglob("MANIFEST-*"):
        path.unlink()
    assert export(directory)[1]["small"] == latest["small"]


def main():
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        history = populate()
        latest = {key: states[-1] for key, states in history.items() if states[-1]}
        loads_an_export(latest)
        rejects_mistakes()
        exports_despite_flips(history, latest)
        advises_an_export()
        exports_no_earlier_value_from_a_log()
        serves_other_keys_despite_damage()
        if IS_ROCKS:
            ignores_obsolete_tables()
            keeps_a_bad_block_until_it_is_given_up(latest)


if __name__ == "__main__":
    main()
