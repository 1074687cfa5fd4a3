#!/usr/bin/env python3
"""explain.py RING_INSTALLER: `henge explain` and `henge ring` describe the ring that is in force.

Exit codes: 0 passed, 1 failed.
"""
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import DaemonTest, henge  # noqa: E402

INSTALLER = sys.argv.pop(1)


class Explain(DaemonTest):
    def expect(self, words, *texts, without=()):
        """Waits until n1 prints all the texts, and checks that it then prints none of `without`."""
        def printed():
            output = " ".join(self.henge("n1", *words.split()).split())
            self.last_seen = output
            return all(text in output for text in texts) and output

        output = self.until(texts, printed)
        for text in without:
            self.assertNotIn(text, output)

    def owners(self, count):
        def ring():
            reply = self.json("n1", "ring")
            return len(reply["members"]) == count and not reply["ring_pending"] and reply

        return self.until(f"a ring of {count}", ring)

    def test_a_dead_member_during_and_after_the_removal_delay(self):
        for name in "n1", "n2", "n3":
            self.start(name, "--ring-removal-delay-ms", "1h")
        ring = self.owners(3)
        self.daemons["n3"].kill()
        self.expect("explain n3", "n3 has been DEAD since", "ring.removal_delay_ms (3600 s)",
                    f"still owns {100 * ring['members'][2]['share']:.2f}% of the keys",
                    without=["successors"])
        self.expect("explain --key k", "n3 is down but still in the ring")
        self.henge("n1", "evict", "n3")
        self.expect("explain n3", "EVICTED", "owns no keys", "moved to its successors")

    def test_a_dead_member_that_the_storage_policy_keeps_beyond_the_delay(self):
        for name in "n1", "n2", "n3":
            self.start(name, "--ring-policy", "storage", "--ring-removal-delay-ms", "100",
                       "--suspicion-tolerance-ms", "0", "--data-dir", self.work)
        self.owners(3)
        self.daemons["n3"].kill()
        self.expect("explain n3", "still owns", "withholding removals", "henge evict --dead",
                    without=["quick restart"])

    def test_weights_states_roles_tokens_and_metadata(self):
        self.start("n1", "--ring-roles", "db,cache", "--role", "db")
        self.start("n2", "--role", "cache", "--weight", "2", "--meta", "rack=r 1\u202e2",
                   "--ring-token-choices", "16")
        self.start("n3", "--ring-await-data", "yes")
        self.start("n4", "--weight", "0")
        self.henge("n1", "wait", "--alive", "4")
        self.expect("explain n2", "200 points", "and weight 2, with selected tokens",
                    "role cache (ring.roles), it owns 100.00%", "not in the ring of role db",
                    "Metadata: rack=r 1\\u202e2")
        self.expect("members", " METADATA ", " rack=r\\x201\\u202e2 ")
        self.expect("explain n3", "owns no keys", "It is joining", "complete, it will own")
        self.expect("explain n4", "owns no keys", "Its weight is 0")
        self.expect("explain --key k", "role db (ring.roles): n1", "role cache (ring.roles): n2")
        self.henge("n2", "drain")
        self.expect("explain n2", "It is draining", "it will own 0.00%")

    def test_the_table_of_members_omits_internal_metadata(self):
        self.start("n1")
        self.henge("n1", "set-meta", "henge.example=1")
        self.expect("explain n1", "Metadata: henge.example=1")
        self.expect("members", "n1", without=["METADATA", "henge.example"])
        self.henge("n1", "set-meta", "hengelo=2")
        self.expect("members", " METADATA ", " hengelo=2 ", without=["henge.example"])
        self.expect("members --json", '"henge.example"')

    def test_waiting_for_a_member_that_is_joining(self):
        self.start("n1")
        self.start("n2", "--ring-await-data", "yes")
        self.henge("n1", "wait", "--alive", "2")
        waited = henge("-s", self.path("n1.sock"), "wait", "--ring-ready", "--timeout", "1")
        self.assertEqual(waited.returncode, 1)
        self.assertIn("1 member is still joining", waited.stderr)
        self.henge("n2", "activate")
        self.henge("n1", "wait", "--ring-ready")
        self.assertEqual(len(self.json("n1", "ring")["members"]), 2)

    def test_waiting_for_a_drain_in_gossip_mode(self):
        def fails(name, reason):
            waited = henge("-s", self.path("n1.sock"), "wait", "--drained", name, "--timeout", "1")
            self.assertEqual(waited.returncode, 1)
            self.assertIn(f"{name} {reason}", waited.stderr)

        for name in "n1", "n2", "n3":
            self.start(name)
        self.owners(3)
        fails("typo", "is not a member")
        fails("n2", "is not draining")
        self.assertIn("'henge wait --drained n2'", self.henge("n2", "drain"))
        self.expect("explain n2", "It is draining")
        fails("n2", "is still draining")
        self.daemons["n2"].terminate()
        self.henge("n1", "wait", "--drained", "n2")
        self.expect("explain n2", "has been LEFT", "owns no keys")
        self.daemons["n3"].kill()
        self.expect("explain n3", "has been DEAD")
        fails("n3", "is dead")

    def test_a_ring_that_is_frozen_by_its_size_limit(self):
        for name in "n1", "n2":
            self.start(name, "--ring-points-max", "1000")
        self.owners(2)
        self.henge("n2", "set-weight", "50")
        self.expect("explain n2", "with 100 points", "would exceed a size limit",
                    "ring_too_large (critical)", without=["and weight 50"])
        self.start("n3", "--ring-points-max", "1000")
        self.henge("n1", "wait", "--alive", "3")
        self.expect("explain n3", "owns no keys", "would exceed a size limit")
        self.expect("explain --key k", "Conditions on n1:", "ring_too_large (critical)", "Remedy:")

    def test_an_installed_ring_overrides_the_records(self):
        self.start("n1", "--weight", "0", "--zone", "a")
        self.start("n2", "--zone", "b")
        self.start("n3", "--zone", "c")
        installer = subprocess.Popen([INSTALLER, self.json("n1", "info")["address"]],
                                     stdin=subprocess.PIPE)
        self.addCleanup(installer.communicate)
        self.addCleanup(installer.kill)
        installed = "installed this ring (version 17)"
        self.expect("explain n1", "with 64 points", installed, without=["set-weight"])
        self.expect("explain n3", "owns no keys", installed)
        self.expect("explain unseen2", "is named in the ring", "holds 100.00% of the keys")
        self.expect("ring", installed, "uneven zones", "the zone of unseen")
        self.expect("explain --key k", installed, without=["zone a", "zone b"])
        self.daemons["n2"].terminate()
        self.expect("explain n2", "has been LEFT", "still owns", installed, without=["successors"])

    def test_replica_load_of_uneven_zones(self):
        for index, zone in enumerate("aaaabbc"):
            self.start(f"n{index + 1}", "--zone", zone)
        ring = self.owners(7)
        shares = [member["replica_share"] for member in ring["members"]]
        for zone in shares[:4], shares[4:6], shares[6:]:
            self.assertAlmostEqual(sum(zone), 1)
        self.assertAlmostEqual(ring["replica_balance"], 7 / 3)
        self.assertAlmostEqual(ring["balance"], 7 * max(one["share"] for one in ring["members"]))
        self.expect("ring", "2.33x (n7)", "uneven zones", "zone c has 14% of the capacity")
        self.expect("status", "max load 2.33x (n7)", "zone c has 14% of the capacity")
        self.expect("ring plan --add n8:c", "replicas 2.333", "uneven zones: zone c")
        self.expect("explain n7", "holds 100.00% of the keys: 2.33x", "uneven zones")


if __name__ == "__main__":
    unittest.main()
