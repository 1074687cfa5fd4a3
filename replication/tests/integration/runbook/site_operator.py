"""An operator who knows the machines, but nothing about henge except what `henge status` says.

Advice is a list of alternatives, the safest first. The operator takes the first one that is
possible: a destroyed machine cannot be restarted, and only a destroyed one is gone for good.
"""
import json
import os
import re
import signal
import time

from tests.harness.waiting import PATIENCE_S

NAMES = r"(kv-\d+(?:, kv-\d+)*)"
REFUSALS_MAX = 3  # a command can time out on a busy machine, or race with an automatic epoch


class Operator:
    def __init__(self, cluster):
        self.cluster = cluster
        self.destroyed = set()   # names of machines that will never run again
        self.bad_disks = set()   # names of members whose disk was lost or restored from a backup
        self.volumes = {}        # name -> where its unmounted data_dir is
        self.unwanted = set()    # names of members that are to be decommissioned
        self.is_record_damaged = False
        self.steps, self.refusals = [], 0

    def status(self):
        done = self.cluster.henge("status", "--json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def member(self, name):
        return next(member for member in self.cluster.members if member.name == name)

    def advice(self):
        """Returns the texts to act on, and whether the cluster is healthy and settled."""
        status = self.status()
        remedies = [condition["remedy"] for condition in status["conditions"]]
        texts = [text for text in [status["topology"]["advice"], *remedies] if text]
        return texts, not texts and status["topology"]["is_settled"]

    def follow(self):
        """Acts on advice that was shown twice in a row, until there is none left."""
        end, previous = time.monotonic() + PATIENCE_S, None
        while True:
            texts, is_done = self.advice()
            if is_done and self.cluster.henge("wait", "--settled", "-t", "5").returncode == 0:
                return
            assert time.monotonic() < end, f"stuck after {self.steps}, with the advice {texts}"
            has_acted = texts == previous and any(self.act(text) for text in texts)
            previous = None if has_acted else texts
            time.sleep(0.7)

    def act(self, text):
        """Returns whether anything was done."""
        first, *others = re.split(r"; (?:only if|if|otherwise) ", text)
        outcome = self.attempt(first)
        if outcome is None and others:
            outcome = self.attempt(others[0])
        return bool(outcome)

    def attempt(self, step):
        """Returns True if the step was taken, False to wait, and None if it is impossible."""
        if found := re.match(rf"(?:re)?start {NAMES}", step):
            return self.restart(found[1].split(", "), step)
        if found := re.match(rf"stop {NAMES}, which owns? no ranges", step):
            return self.stop(found[1].split(", "))
        if found := re.match(r"start (\d+) new member", step):
            return self.add(int(found[1]))
        if step.startswith("check topology.store") and self.is_record_damaged:
            return None
        if step == "the stored record is damaged, delete it":
            self.note("delete the record")
            self.cluster.store.delete()
            self.is_record_damaged = False
            return True
        if commands := re.findall(r"run 'henge ([^']+)'|, 'henge (evict [^']+)'", step):
            return all(self.run(first or later, step) for first, later in commands)
        return False

    def note(self, step):
        print(f"{os.environ['HENGE_LABEL']}: {step}", flush=True)
        self.steps.append(step)

    def restart(self, names, step):
        if self.destroyed.issuperset(names):
            return None
        has_acted = False
        for member in (self.member(name) for name in names if name not in self.destroyed):
            if "original data_dir" in step and member.name in self.volumes:
                member.stop(signal.SIGINT)
                member.restore(self.volumes.pop(member.name))
                self.note(f"remount {member.name}")
            elif member.process:
                continue
            elif "with an empty data_dir if" in step and member.name in self.bad_disks:
                self.bad_disks.remove(member.name)
                member.move_aside("bad")
                self.note(f"refill {member.name}")
            else:
                self.note(f"start {member.name}")
            member.start()
            has_acted = True
        return has_acted

    def stop(self, names):
        if not self.unwanted.issuperset(names):
            return None
        running = [member for member in map(self.member, names) if member.process]
        for member in running:
            self.note(f"stop {member.name}")
            member.stop(signal.SIGINT)
        return bool(running)

    def new_member(self, zone):
        return self.cluster.add(f"kv-{len(self.cluster.members)}", zone)

    def add(self, count):
        if any(step.startswith("add") for step in self.steps):
            return False  # they are still starting
        for number in range(count):
            member = self.new_member(f"zone-{number}")
            self.note(f"add {member.name}")
            member.start()
        return True

    def run(self, command, step):
        words, new = command.split(), None
        named = set(re.findall(r"kv-\d+", command))
        if ("gone for good" in step or words[0] == "evict") and not named <= self.destroyed:
            return False
        if "NEW" in words:
            new = self.new_member(re.search(r"start NEW in zone ([\w-]+)", step)[1])
            words[words.index("NEW")] = new.name
        command = " ".join(words)
        assert command not in self.steps, f"status repeats '{command}' after {self.steps}"
        done = self.cluster.henge(*words)
        if done.returncode != 0:
            self.refusals += 1
            assert self.refusals <= REFUSALS_MAX, f"'{command}' does not work: {done.stderr}"
            return False
        self.note(command)
        if new:
            new.start()
        return True
