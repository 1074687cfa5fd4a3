#!/usr/bin/env python3
"""updates.py BUILD RELEASE: at ten updates a second, a cluster that is mixed with that release
delivers each within the dissemination bound, and a rolling upgrade leaves no member outdated.

Exit code 77: the repository has no history of that release."""
import json
import subprocess
import sys

from release import build_release

NODES = 30
BUILD = sys.argv[1]
LIBRARIES = [build_release(BUILD, sys.argv[2]) / "build/libhenge.so", f"{BUILD}/libhenge.so"]


def run(events, *options):
    """Checks that the cluster has converged, and returns what became of the updates."""
    report = json.loads(subprocess.check_output(
        [f"{BUILD}/tests/compat/mixed_cluster", *options, *LIBRARIES], text=True,
        input=f"nodes {NODES}\nzones 3\n{events}"))
    print(report["updates"])
    assert report["updates"]["outdated"] == 0, report
    assert report["impact"]["wrong_rings"] == 0, report
    assert report["counters"]["unreadable_packets"] == 0, report
    return report["updates"]


def test_bound_at_ten_percent_loss():
    updates = run("""duration 22
        at 10 loss 10% for 7
        at 10 every 100ms until 15950ms metadata 1 random""")
    assert updates["delivered"] == 60 * (NODES - 1), updates
    assert updates["slowest_ms"] <= updates["bound_ms"], updates


def test_rolling_upgrade():
    """The updates continue after the last member has been upgraded."""
    updates = run("""duration 40
        at 10 restart 0 after 300ms through 1
        at 10500ms roll rest gap 500ms restart after 300ms through 0
        at 10 every 100ms until 30 metadata 1 random""", "--upgrade")
    assert updates["delivered"] > 180 * (NODES - 2), updates


test_bound_at_ten_percent_loss()
test_rolling_upgrade()
