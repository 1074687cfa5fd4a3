#!/usr/bin/env python3
"""Real daemons: a node that joins after most owners have died lists, saves and evicts them all."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import DaemonTest  # noqa: E402
from tests.harness.namespaces import enter_namespaces  # noqa: E402

HISTORY_MAX = 1024  # FORMER_MEMBERS_MAX


class InheritedOwners(DaemonTest):
    def former(self, node, status):
        return sorted(member["name"] for member in self.request(node, verb="members")["former"]
                      if member["status"] == status)

    def await_state(self, nodes, down, has_majority):
        def holds():
            infos = [self.request(node, verb="info") for node in nodes]
            states = [(info["members_down"], info["has_majority"]) for info in infos]
            self.last_seen = str(states)
            return set(states) == {(down, has_majority)}
        self.until(f"{down} down members", holds)

    def saved(self):
        members = json.loads(self.read("late.members") or '{"members": []}')["members"]
        return {entry[0] for entry in members}, len(json.loads(self.read("late.former") or "[]"))

    def evict_on_late_joiner(self, survivors, dead):
        self.await_state(survivors, len(dead), False)
        self.start("late", "--data-dir", self.work)
        self.await_state(["late"], len(dead), False)
        expected = {*survivors, *dead}, min(len(dead), HISTORY_MAX)
        self.until("the saved lists", lambda: self.saved() == expected)
        self.assertEqual(self.former("late", "DEAD"), dead)
        self.assertRegex(self.henge("late", "status"), "majority +no; ")
        for name in dead[0], dead[-1]:
            self.assertIn(f"{name} has been DEAD since", self.henge("late", "explain", name))

        self.assertEqual(sorted(self.json("late", "evict", "--dead", "--yes")["evicted"]), dead)
        self.await_state([*survivors, "late"], 0, True)
        for node in *survivors, "late":
            self.until("an empty list", lambda: not self.former(node, "DEAD"))
        self.until("the shorter saved list", lambda: self.saved()[0] == set(survivors))

    def test_crashed_owners(self):
        survivors, dead = ["a", "b"], ["c", "d", "e", "f"]
        for name in survivors + dead:
            self.start(name, "--dead-shown-s", "1")
        for name in survivors:
            self.until("all members", lambda: self.json(name, "status")["alive"] == 6)
        for name in dead:
            self.daemons[name].kill()
        for name in survivors:
            self.until("a short table", lambda: len(self.json(name, "members")["members"]) == 2)
        self.evict_on_late_joiner(survivors, dead)
        self.assertEqual(self.former("late", "EVICTED"), dead)

    def test_more_owners_than_the_history_holds(self):
        survivors = ["a", "b", "c"]
        dead = [f"gone{i:04}" for i in range(HISTORY_MAX + 100)]
        members = [[name, f"127.0.0.2:{10000 + i}", "", 1, False] for i, name in enumerate(dead)]
        for name in survivors:
            Path(self.path(f"{name}.members")).write_text(
                json.dumps({"label": "test", "members": members}))
            self.start(name, "--data-dir", self.work)
        self.evict_on_late_joiner(survivors, dead)

    def command_line(self, name, *flags):
        return super().command_line(name, "--label", "test", *flags)


if __name__ == "__main__":
    enter_namespaces()  # the daemons keep contacting the addresses of the dead
    unittest.main()
