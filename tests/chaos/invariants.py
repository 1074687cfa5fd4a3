"""The invariants of tools/sim/checkers, as far as the control sockets and logs of daemons show them.

A Witness checks what must always hold at one process: at each of its events, and each time that it is asked.
The Cluster checks what must come to hold once the faults have ended."""
import bisect
import collections
import os
import random
import time

from daemon import until

PERIOD_S = 1
PACKETS_PER_S = 200  # waves of gossip are limited to 100
DESCRIPTORS_MAX = 200  # a stream to and from each member, and the daemon's own
MEMORY_GROWTH_BYTES = 4 << 20
QUIET_S, QUIET_PACKETS_PER_PERIOD = 6, 3  # a PING, an ACK, and now and then a SYNC

# For each event: the states of the member in which it may come, and the state after it.
AUTOMATON = {"member-joined": ({"out"}, "ALIVE"), "member-updated": ({"ALIVE", "SUSPECT"}, None),
             "member-suspected": ({"ALIVE"}, "SUSPECT"), "member-recovered": ({"SUSPECT"}, "ALIVE"),
             "member-left": ({"ALIVE", "SUSPECT"}, "out"), "member-failed": ({"ALIVE", "SUSPECT"}, "out")}
RECORD = "generation", "address", "zone", "weight", "choices", "metadata"
key_numbers = random.Random(0)  # asking must not change what the seed draws


def incarnation(member):
    return member["generation"], member["version"]


class Witness:
    def __init__(self, daemon, cluster):
        self.daemon, self.name, self.cluster, self.start = daemon, daemon.name, cluster, daemon.starts
        self.told, self.ended = {self.name: "ALIVE"}, {}  # by events
        self.last_told, self.last_listed = {}, {}
        self.number = self.ring_version = 0
        self.verdicts = []
        self.info, self.asked, self.memory = daemon.ask("info"), time.monotonic(), None

    def sees(self, member, last):
        name, now = member["name"], incarnation(member)
        assert name in self.cluster.names, f"I11: {self.name} knows the stranger {name}"
        assert now >= last.get(name, now), f"I1: {name} has gone back from {last[name]} to {now} at {self.name}"
        said = self.cluster.last_words.get((name, now[0]), now[1])
        assert now[1] <= said, f"I4: {self.name} holds version {now[1]} of {name}, which has died with {said}"
        last[name] = now

    def hears(self, event):
        kind, name = event["event"], event.get("name")
        assert kind != "resync" and event["number"] > self.number, f"I7: {self.name} tells {event} after number {self.number}"
        self.number = event["number"]
        if kind == "topology-changed":
            assert self.ring_version in (0, event["ring_version_old"]), f"I7: {self.name} skips a ring before {event}"
            self.ring_version = event["ring_version_new"]
        if kind not in AUTOMATON:
            return
        self.sees(event, self.last_told)
        (allowed, after), before = AUTOMATON[kind], self.told.get(name, "out")
        assert before in allowed, f"I7: {self.name} tells {kind} of {name}, which is {before}"
        self.told[name] = after or before
        if after == "out":
            self.ended[name] = incarnation(event)
        elif before == "out":
            assert incarnation(event) > self.ended.get(name, (0, 0)), f"I2: {self.name} takes {name} back at {incarnation(event)}"
        if kind == "member-failed" and event.get("reason") == "did not answer probes":
            self.verdicts.append(name)

    def look(self):
        """Returns its members."""
        members = self.daemon.members()
        for member in members.values():
            self.sees(member, self.last_listed)
        for event in self.daemon.new_events():
            self.hears(event)
        return members

    def check_bounds(self):
        """When the cluster has settled."""
        before, self.info, seconds, self.asked = self.info, self.daemon.ask("info"), time.monotonic() - self.asked, time.monotonic()
        sent, memory = self.info["packets_sent"] - before["packets_sent"], sum(self.info["memory_bytes"])
        descriptors, self.memory = len(os.listdir(f"/proc/{self.daemon.process.pid}/fd")), self.memory or memory
        assert sent <= PACKETS_PER_S * (seconds + 2), f"I10: {self.name} sends {sent} packets in {seconds:.0f} s"
        assert memory <= self.memory + MEMORY_GROWTH_BYTES, f"I10: {self.name} grows from {self.memory} to {memory} bytes"
        assert descriptors <= DESCRIPTORS_MAX, f"I10: {self.name} has {descriptors} descriptors"
        assert self.info["packets_malformed"] == 0, f"{self.name} has got malformed packets from its own kind"
        with open(self.daemon.log()) as log:
            heard = collections.Counter(line.split(": ")[-1] for line in log if "broadcast from " in line)
        assert max(heard.values(), default=1) == 1, f"I17: {self.name} has got {heard.most_common(1)}"


class Cluster:
    def __init__(self, daemons, stranger, cgroups, deadline_s):
        self.daemons, self.stranger, self.cgroups, self.deadline_s = daemons, stranger, cgroups, deadline_s
        self.names = {daemon.name for daemon in daemons}
        self.witnesses, self.last_words = {}, {}
        self.settled = self.agreed = {}  # name -> (starts, generation) when the cluster last agreed
        self.untouched, self.stopped = set(), set()  # names, in this episode

    def witness(self, daemon):
        if daemon.name not in self.witnesses or self.witnesses[daemon.name].start != daemon.starts:
            self.witnesses[daemon.name] = Witness(daemon, self)
        return self.witnesses[daemon.name]

    def look(self):
        return {daemon.name: self.witness(daemon).look() for daemon in self.daemons if daemon.process and not daemon.is_held}

    def watch(self, seconds):
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, 2))
            self.look()

    def crash(self, victim):
        begin, info = time.monotonic(), victim.ask("info")
        victim.end()
        if time.monotonic() < begin + 0.1:  # else it may have refuted something meanwhile
            self.last_words[victim.name, info["generation"]] = info["version"]

    def await_gone(self, victim, others, status):
        def problem():
            for other in others:
                held = self.witness(other).look().get(victim.name, {"status": status})["status"]
                if held in ("ALIVE", "SUSPECT"):
                    return f"I12: {other.name} holds {victim.name} {held}"
                if self.witness(other).told.get(victim.name, "out") != "out":
                    return f"I7: {other.name} does not tell that {victim.name} is {held}"
                if victim.name in (member["name"] for member in other.ask("ring")["members"]):
                    return f"I6: {victim.name} is {held} and owns keys at {other.name}"
            return ""
        until(problem, self.deadline_s)

    def wrong_table(self):
        tables = self.look()
        for name, table in tables.items():
            own, (starts, generation) = table[name], self.settled.get(name, (0, 0))
            if self.witnesses[name].start > starts and own["generation"] <= generation:
                return f"I16: {name} has restarted, but its generation has not risen"
        for name, table in tables.items():
            for other in tables:
                held, own = table.get(other, {}), tables[other][other]
                if held.get("status") != "ALIVE" or held["ring_state"] != "active":
                    return f"I12, I14, I16: {name} holds {other} {held.get('status')}, {held.get('ring_state')}"
                if incarnation(held) > incarnation(own):
                    return f"I4: {name} holds {other} at {incarnation(held)}, which is at {incarnation(own)}"
                if differing := [key for key in RECORD if held[key] != own[key]]:
                    return f"I13: {name} is wrong about {differing} of {other}"
                if self.witnesses[name].told.get(other) != "ALIVE":
                    return f"I7: {name} has not told that {other} is ALIVE"
        self.agreed = {name: (self.witnesses[name].start, table[name]["generation"]) for name, table in tables.items()}
        return ""

    def wrong_owner(self):
        """The owners that each daemon finds for some keys, against a walk over the ranges of one ring."""
        ring = self.daemons[0].ask("ring", ranges=True)
        zones = {member["name"]: member["zone"] for member in ring["members"]}
        if set(zones) != self.names:
            return f"I5, I6: the ring of {self.daemons[0].name} lacks {sorted(self.names - set(zones))}"
        ends = [int(part["until"], 16) for part in ring["ranges"]]
        for daemon in self.daemons * 3:
            found = daemon.ask("lookup", key=f"key {key_numbers.random()}", count=3)
            if found["ring_fingerprint"] != ring["ring_fingerprint"]:
                return f"I5: the rings of {daemon.name} and {self.daemons[0].name} differ"
            first, owners = bisect.bisect_left(ends, int(found["hash"], 16)), {}
            for step in range(first, first + len(ends)):  # the first member of each zone
                name = ring["ranges"][step % len(ends)]["owner"]
                if owners.setdefault(zones[name], name) and len(owners) == 3:
                    break
            named = [owner["name"] for owner in found["owners"]]
            assert named == list(owners.values()), f"I6: {daemon.name} gives {found['key']} to {named}, not to {owners}"
        return ""

    def wrong_keys(self):
        return "the keys differ" if len({str(daemon.ask("keys")["keys"]) for daemon in self.daemons}) > 1 else ""

    def settle(self):
        until(lambda: self.wrong_table() or self.wrong_owner() or self.wrong_keys(), self.deadline_s)
        self.settled = self.agreed
        pauses = {name: witness.info["pauses"] for name, witness in self.witnesses.items()}
        for witness in self.witnesses.values():
            witness.check_bounds()
        # A busy machine may have stopped a daemon that no fault has touched. The daemon counts that.
        healthy = {name for name in self.untouched if self.witnesses[name].info["pauses"] == pauses[name]}
        for name, witness in self.witnesses.items():
            wronged, witness.verdicts = healthy.intersection(witness.verdicts), []
            assert not (wronged and name in self.untouched), f"I8: {name} has declared {wronged} dead"
            assert not (wronged and name in self.stopped), f"I9: {name} wakes up and declares {wronged} dead"

    def await_quiet(self):
        def sent():
            return sum(daemon.ask("info")["packets_sent"] for daemon in self.daemons)

        def problem():
            begin, before = time.monotonic(), sent()
            self.watch(QUIET_S)
            rate = (sent() - before) / (time.monotonic() - begin) * PERIOD_S / len(self.daemons)
            return f"I15: nothing changes, and each daemon sends {rate:.1f} packets a period" if rate > QUIET_PACKETS_PER_PERIOD else ""
        until(problem, self.deadline_s)
