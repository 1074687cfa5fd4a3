#!/usr/bin/env python3
"""Prometheus accepts each query of the dashboard, and each metric that it uses is in the reference,
which is generated from the code."""
import json
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import ROOT  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402

require_programs("promtool")
text = (ROOT / "packaging/prometheus/dashboard.json").read_text()
rules = [{"record": f"query{number}", "expr": json.loads(query).replace("$__rate_interval", "1m")}
         for number, query in enumerate(re.findall(r'"expr": *("(?:\\.|[^"\\])*")', text))]
assert json.loads(text)["panels"] and rules
subprocess.run(["promtool", "check", "rules", "/dev/stdin"], check=True, text=True,
               input=json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))

known = set(re.findall(r"henge_\w+", (ROOT / "docs/reference/metrics.md").read_text()))
unknown = {name for name in re.findall(r"henge_\w+", text)
           if not known & {name, re.sub("_(bucket|count|sum)$", "", name)}}
assert not unknown, f"no such metrics: {unknown}"
