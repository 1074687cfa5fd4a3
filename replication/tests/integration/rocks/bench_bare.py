#!/usr/bin/env python3
# Tier: long.
"""bench_bare.py BUILD: replication/bench/servers/bare runs to its end. Both of its sides check
each value that they read, so this also shows that the members accept a preloaded database."""
import json
import subprocess
import sys
import tempfile
from pathlib import Path

BARE = Path(__file__).resolve().parents[4] / "replication/bench/servers/bare"
BUILD = sys.argv[1]
with tempfile.TemporaryDirectory(dir=BUILD) as directory:
    results = json.loads(subprocess.check_output(
        [BARE, "--json", "--build", BUILD,
         "--data", directory, "--keys=2000", "--clients=20", "--read-seconds=0.1",
         "--write-seconds=0.1"]))
assert results["ratios"].keys() == {"get", "set"}, results
assert results["rocks"]["set"]["write_rounds"] > 0, results
