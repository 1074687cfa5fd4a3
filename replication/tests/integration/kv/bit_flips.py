#!/usr/bin/env python3
"""Flips random bits in the files of one member of three, and checks that no read returns a wrong
value and that no write is lost.

    bit_flips.py PROGRAM [FLIPS [SEED]]

PROGRAM is example_kv or example_rocks. Each flip follows some writes, and happens while the member
runs, after a clean stop or after a kill. The member then repairs itself, or exits with the advice
to move its data aside, which this script follows. The seed decides the choices, although the
contents of the files also depend on timing."""
import collections
import os
import random
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.resp import parse_info  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

KEYS, CHANGES = 1000, 100
SIZES = [10] * 60 + [100] * 30 + [1000] * 8 + [5000, 20000]


def choose_byte(dice, directory):
    """Half of the choices ignore the sizes of the files, so that the small ones are hit too. Holes
    and long runs of zeros are skipped."""
    def lines_of(path):
        with open(path, "rb") as file:
            for extent in range(0, path.stat().st_size, 1 << 16):
                try:
                    if os.lseek(file.fileno(), extent, os.SEEK_DATA) >= extent + (1 << 16):
                        continue
                except OSError:  # only a hole is left
                    return
                data = os.pread(file.fileno(), 1 << 16, extent)
                yield from (range(extent + at, extent + min(at + 256, len(data)))
                            for at in range(0, len(data), 256) if any(data[at:at + 256]))

    files = {path: lines for path in sorted(Path(directory).rglob("*"))
             if path.is_file() and (lines := list(lines_of(path)))}
    weights = [len(lines) for lines in files.values()] if dice.random() < 0.5 else None
    path = dice.choices(list(files), weights)[0]
    return path, dice.choice(dice.choice(files[path]))


class Experiment:
    def __init__(self, cluster, seed):
        self.cluster, self.dice = cluster, random.Random(seed)
        self.victim, self.second, self.third = cluster.members
        self.victim.log_path = f"{cluster.directory}/errors"
        self.values, self.flipped, self.refills = {}, None, 0
        self.change(range(KEYS))
        self.victim.stop(signal.SIGINT)
        self.start_victim()
        self.recover()

    def change(self, numbers):
        changes = {}
        for number in numbers:
            value = self.dice.randbytes(self.dice.choice(SIZES) // 2).hex()
            changes[f"key{number}"] = value if self.dice.random() < 0.9 else None
        self.values |= changes

        def problem():
            commands = [("set", key, value) if value else ("del", key)
                        for key, value in changes.items()]
            for key, reply in zip(list(changes), self.second.ask.pipeline(commands)):
                if reply in ("OK", 0, 1):
                    del changes[key]
            return changes and f"{len(changes)} writes fail"
        until(problem)

    def flip(self):
        path, offset = choose_byte(self.dice, self.victim.directory)
        bit = self.dice.randrange(8)
        with open(path, "r+b", buffering=0) as file:
            byte = os.pread(file.fileno(), 1, offset)[0]
            os.pwrite(file.fileno(), bytes([byte ^ 1 << bit]), offset)
        self.flipped = f"bit {bit} of byte {offset} of {path.relative_to(self.victim.directory)}"
        return path.suffix or path.name.split("-")[0]

    def start_victim(self):
        open(self.victim.log_path, "w").close()  # so that it shows only this start's advice
        self.victim.spawn()
        self.victim.ask = None

    def refill(self):
        code, text = self.victim.wait(), self.victim.log()
        assert code == 1 and "aside" in text, f"exit code {code}: {text}"
        assert self.refills == 0, f"it exits again: {text}"
        self.refills += 1
        self.victim.wipe()
        self.start_victim()

    def ask_victim(self, *words):
        while True:  # refill limits the attempts
            try:
                if not self.victim.ask:
                    self.victim.connect()
                return self.victim.ask(*words)
            except ConnectionError:  # it has exited
                pass
            self.refill()

    def victim_info(self):
        return parse_info(self.ask_victim("info"))

    def read(self, member, keys):
        """Returns the keys whose reads have failed."""
        replies = dict(zip(keys, member.ask.pipeline([("get", key) for key in keys])))
        failed = [key for key in keys if str(replies[key]).startswith("-")]
        wrong = [key for key in replies.keys() - failed if replies[key] != self.values[key]]
        assert not wrong, f"{len(wrong)} keys are wrong: {wrong[0]} is {replies[wrong[0]]!r:.99}"
        return failed

    def recover(self):
        """Reads every key, and waits until the member has verified and restored its copy."""
        def unsettled():
            infos = [self.victim_info(), self.second.info(), self.third.info()]
            fields = ("settled", "members", "down", "catching_up", "ranges_damaged",
                      "repairs_pending")
            states = {tuple(info[field] for field in fields) for info in infos}
            return states != {(1, 3, 0, 0, 0, 0)} and f"{fields} are {states}"

        def unread():
            keys[:] = self.read(self.third, keys)
            return unsettled() or (keys and f"{len(keys)} reads fail")

        def incomplete():
            self.ask_victim("repair")
            until(unsettled)
            count, wanted = self.ask_victim("dbsize"), sum(map(bool, self.values.values()))
            return count != wanted and f"the member has {count} of {wanted} keys"

        keys = list(self.values)
        until(unsettled)
        until(unread)
        until(incomplete)

    def run(self, is_witness):
        """A witness is the only running member that has the latest writes, so that the others
        cannot hide a record that it has lost. Returns the kind of file and the outcome."""
        stop = self.dice.choice([signal.SIGINT, signal.SIGKILL] + [None] * (not is_witness))
        self.refills, reports = 0, 0 if stop else self.victim_info()["damage_reports"]
        if is_witness:
            self.third.stop(signal.SIGINT)
        numbers = self.dice.sample(range(KEYS), KEYS if is_witness else CHANGES)
        self.change(numbers)
        self.victim.stop(stop) if stop else self.victim.pause()
        kind = self.flip()
        if is_witness:
            self.second.kill()
            self.third.spawn()
        self.start_victim() if stop else self.victim.resume()
        if is_witness:
            self.read_from_witness()
            self.second.start()
        self.recover()
        reports = self.victim_info()["damage_reports"] - reports
        if not stop:  # a file that is read only at startup must not spoil a later flip
            self.victim.signal(signal.SIGINT)
            self.refill() if self.victim.process.wait(PATIENCE_S) else self.start_victim()
            self.recover()
            reports += self.victim_info()["damage_reports"]
        return kind, "refilled" if self.refills else "repaired" if reports else "harmless"

    def read_from_witness(self):
        """Keys may be unavailable until the second member returns, but must not be wrong."""
        self.third.read_address()
        self.third.connect()
        keys, timeouts = list(self.values), 0
        while keys and timeouts < 3:
            failed = self.read(self.third, keys[:250])
            keys, timeouts = keys[250:] + failed, timeouts + bool(failed)


def main(program, flips=200, seed=1):
    os.environ.update(KV_TIMEOUT_MS="1000")
    outcomes = collections.defaultdict(collections.Counter)
    with tempfile.TemporaryDirectory(prefix="henge-flips.") as directory, \
            KvCluster(os.path.abspath(program), directory) as cluster:
        experiment = Experiment(cluster, int(seed))
        for number in range(int(flips)):
            try:
                kind, outcome = experiment.run(is_witness=number % 4 == 3)
            except BaseException:
                print(f"flip {number}, {experiment.flipped}:\n{experiment.victim.log()}")
                raise
            print(f"flip {number}, {experiment.flipped}: {outcome}", flush=True)
            outcomes[kind][outcome] += 1
    outcomes["total"] = sum(outcomes.values(), collections.Counter())
    for kind, counts in outcomes.items():
        print(f"{kind}: {counts['repaired']} repaired in place, {counts['harmless']} harmless, "
              f"{counts['refilled']} needed a refill")
    print("no wrong value and no lost write")


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
