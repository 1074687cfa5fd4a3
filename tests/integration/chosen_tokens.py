#!/usr/bin/env python3
"""chosen_tokens.py: members get the tokens that `henge ring plan` predicts, chosen or random.

Exit codes: 0 passed, 1 failed.
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import DaemonTest  # noqa: E402


class ChosenTokens(DaemonTest):
    def start_server(self, name, zone, choices):
        self.start(name, "--zone", zone, "--ring-policy", "storage", "--ring-await-data", "yes",
                   "--data-dir", self.work, "--ring-token-choices", choices)

    def await_ring(self, plan, field, name="n0"):
        wanted = plan["after"]["ring_fingerprint"]
        self.until(field, lambda: self.json(name, "ring")[field] == wanted)

    def grow(self, members, choices):
        self.start_server("n0", "z0", choices)
        self.henge("n0", "activate")
        for number in range(1, members):
            name, zone = f"n{number}", f"z{number % 2}"
            plan = self.json("n0", "ring", "plan", "--add", f"{name}:{zone}")
            self.start_server(name, zone, choices)
            self.henge(name, "activate")
            self.await_ring(plan, "ring_fingerprint")
            self.await_ring(plan, "ring_fingerprint", name)
        return plan

    def test_the_plan_predicts_the_random_tokens_of_members_without_transfers(self):
        self.assertFalse(self.grow(3, "0")["is_estimate"])

    def test_the_plan_predicts_joins_and_a_higher_weight(self):
        plan = self.grow(6, "16")
        self.assertLess(self.json("n0", "ring")["replica_balance"], 1.05)
        self.await_ring(plan, "ring_fingerprint", "n3")
        plan = self.json("n0", "ring", "plan", "--weight", "n3=2")
        self.henge("n3", "set-weight", "2")
        self.await_ring(plan, "ring_fingerprint")


if __name__ == "__main__":
    unittest.main()
