#!/usr/bin/env python3
# Tier: long.
"""bench_bare.py BUILD: bench/store/bare runs to its end. Both of its sides check each value that
they read, so this also shows that the members accept a preloaded database."""
import json
import subprocess
import sys
import tempfile
from pathlib import Path

BUILD = sys.argv[1]
with tempfile.TemporaryDirectory(dir=BUILD) as directory:
    results = json.loads(subprocess.check_output(
        [Path(__file__).resolve().parents[3] / "bench/store/bare", "--json", "--build", BUILD,
         "--data", directory, "--keys=2000", "--clients=20", "--read-seconds=0.1",
         "--write-seconds=0.1"]))
assert results["ratios"].keys() == {"get", "set"}, results
assert results["rocks"]["set"]["write_rounds"] > 0, results
