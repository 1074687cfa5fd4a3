#!/usr/bin/env python3
"""Injects failures into clusters of real daemons, and prints a table of what `henge check`,
/readyz, the log and the Prometheus alerts report about each. Times count from the injection.
"strict" is the status of /readyz?include=no_majority.

Scenarios (scenarios.py) run concurrently, each in its own namespaces. alerts.py explains how the
alerts are evaluated. HENGE_BIN names the directory with henged, henge and henge-http.
Exit codes: 0 every cell is right, 1 not, 77 network namespaces are not available.
"""
import argparse
import concurrent.futures
import json
import math
import re
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness import HAS_REPLICATION  # noqa: E402
from tests.harness.namespaces import isolated, require_namespaces  # noqa: E402
from tests.harness.process import print_logs  # noqa: E402
import alerts  # noqa: E402
from scenarios import READY, SCENARIOS, UNHARMED, UNREADY, UNREADY_ON_REQUEST  # noqa: E402
from testbed import Testbed  # noqa: E402

COLUMNS = ["check", "/readyz", "log", "alerts"]
PATIENCE_S = 120  # for a failure to be reported
SCRAPE_S = 3
LOOP_S = 12  # the final part of a recording, which is looped
SETTLE_S = LOOP_S + 2 * SCRAPE_S


def cell(text, is_expected):
    return text if is_expected else f"WRONG: {text}"


class Observation:
    """Watches one node from the injection of a failure onward."""

    def __init__(self, scenario, node, log_offset, elapsed):
        self.scenario, self.node = scenario, node
        self.log_offset, self.elapsed = log_offset, elapsed
        self.since = {}  # for each column that is right: since when

    def check(self):
        result = self.node.henge("check")
        expected = self.scenario.conditions
        if expected and result.returncode != 0 and all(name in result.stdout for name in expected):
            return f"{result.stdout.split()[1]} {', '.join(expected)}", True
        if not expected and result.returncode == 0:
            return "OK", True
        return result.stdout.split("|")[0].strip(), False

    def readyz(self):
        status = self.node.get("/readyz")[0]
        if self.scenario.readyz == UNREADY_ON_REQUEST:
            strict = self.node.get("/readyz" + UNREADY_ON_REQUEST)[0]
            return f"{status} (strict: {strict})", status in (READY, UNREADY) and strict == UNREADY
        return str(status), status == self.scenario.readyz

    def log(self):
        text = self.node.log()[self.log_offset:]
        expected = [f"condition {name} raised" for name in self.scenario.conditions]
        missing = [line for line in [*expected, self.scenario.logged] if line not in text]
        if missing:
            return f"no '{missing[0]}'", False
        return "named" if expected or self.scenario.logged else "-", True

    def poll(self, deadline_s):
        """Returns the first three cells."""
        cells = []
        for column in (self.check, self.readyz, self.log):
            text, is_expected = column()
            if not is_expected:
                self.since.pop(column, None)
            elif text not in ("OK", "200", "-"):
                since = self.since.setdefault(column, self.elapsed())
                text += f" at {since:.0f} s"
                is_expected = since <= deadline_s or column == self.readyz
            cells.append(cell(text, is_expected))
        return cells


def alerts_cell(scenario, recording, injected_s):
    loop_s = recording.now() - injected_s if scenario.loops_whole_failure else LOOP_S
    # Without a failure, even a single sample must not raise an alert, so each one is evaluated.
    fired = alerts.evaluate(recording, loop_s, 5 * SCRAPE_S if scenario.alerts else SCRAPE_S)
    problems = [f"{alert} never fires" for alert in scenario.alerts if alert not in fired]
    for alert, (first_s, at_end) in fired.items():
        if alert not in scenario.alerts:
            if scenario.is_exhaustive:
                problems.append(f"{alert} must not fire")
        elif first_s + SCRAPE_S < injected_s + alerts.pending_s(alert):
            problems.append(f"{alert} fires before its `for` period has passed")
        elif not at_end:
            problems.append(f"{alert} resolves although the failure persists")
    if scenario.mentioned not in " ".join(text for _, at_end in fired.values() for text in at_end):
        problems.append(f"no alert mentions '{scenario.mentioned}'")
    # A misspelled condition in a rule would silently match nothing.
    known = set(re.findall(r'\bname="(\w+)"', " ".join(set().union(*recording.scrapes))))
    problems += [f"unknown condition {name} in the rules" for name in alerts.CONDITIONS - known]
    texts = [f"{alert.removeprefix('Henge')} at {first_s - injected_s:.0f} s "
             f"(for {alerts.pending_s(alert)})"
             for alert, (first_s, _) in sorted(fired.items(), key=lambda item: item[1][0])]
    return cell("; ".join(problems + texts) or "none", not problems)


def run_scenario(scenario, size, options):
    """Returns the cells of one row."""
    cluster = Testbed(size)
    steps = scenario.steps(cluster)
    next(steps)
    recording = alerts.Recording(cluster.nodes, SCRAPE_S)
    cluster.repeat(recording.scrape)
    time.sleep(SCRAPE_S + 1)  # counters need a sample from before the failure
    log_offsets = {node: len(node.log()) for node in cluster.nodes if node.process}
    injected_s = recording.now()
    node = next(steps)
    scenario = UNHARMED if cluster.is_unharmed else scenario

    def elapsed():
        return recording.now() - injected_s

    observation = Observation(scenario, node, log_offsets.get(node, 0), elapsed)
    give_up_s = elapsed() + options.patience
    while not is_right(observation.poll(PATIENCE_S)) and elapsed() < give_up_s:
        time.sleep(1)
    if scenario.loops_whole_failure and not scenario.alerts:
        time.sleep(SCRAPE_S)  # a longer pause in the loop would reset pending alerts
    else:
        time.sleep(max(SETTLE_S, options.record - elapsed()))
    # The failure must still be reported. Other nodes may need longer to settle than this one.
    while True:
        attempt_s = elapsed()
        cells = [*observation.poll(options.deadline), alerts_cell(scenario, recording, injected_s)]
        assert not cluster.errors, cluster.errors
        if is_right(cells) or attempt_s > give_up_s:
            return [str(len(cluster.nodes)), *cells]
        time.sleep(max(0, attempt_s + LOOP_S - elapsed()))


def is_right(cells):
    return not any(text.startswith("WRONG") for text in cells)


def run_inside(name, size, options):
    cells = None
    try:
        cells = run_scenario(SCENARIOS[name], size, options)
        print(json.dumps(cells))
    finally:
        if cells is None or not is_right(cells):
            print_logs(lines=12)


def run_isolated(name, size):
    result = subprocess.run(isolated(sys.executable, *sys.argv, "--inside", name, str(size)),
                            capture_output=True, text=True)
    cells = json.loads(result.stdout or json.dumps(["", "WRONG: the scenario failed", "", "", ""]))
    if not is_right(cells):
        print(f"--- {name}, {size} members\n{result.stderr}", file=sys.stderr)
    return [name, str(size), *cells]


def print_table(rows):
    widths = [max(len(row[column]) for row in rows if is_right(row))
              for column in range(len(rows[0]))]
    for row in rows:
        print("  ".join(text.ljust(width) for text, width in zip(row, widths)).rstrip())


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="SCENARIO", help="default: all")
    parser.add_argument("--full", action="store_true",
                        help="run at 3, 5 and 10 members, with a deadline of 30 s")
    parser.add_argument("--size", type=int, help="run at this size only (default 5)")
    parser.add_argument("--record", type=int, default=0, metavar="SECONDS",
                        help="record each failure for at least this long")
    parser.add_argument("--inside", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if unknown := set(options.names) - set(SCENARIOS):
        parser.error(f"unknown scenario {unknown.pop()}; choose from {', '.join(SCENARIOS)}")
    options.sizes = [options.size] if options.size else [3, 5, 10] if options.full else [5]
    options.deadline = 30 if options.full else math.inf  # a busy machine can interrupt a failure
    options.patience = 60 if options.full else PATIENCE_S
    return options


def main():
    options = parse_options()
    if options.inside:
        return run_inside(options.inside[0], int(options.inside[1]), options)
    untested = set(alerts.ALERTS).difference(*(case.alerts for case in SCENARIOS.values()))
    untested -= {"HengeHoldForgotten", "HengeCertificateExpiring"}  # in tests/checks/alerts.yml
    untested -= {"HengeClientCertificateExpiring", "HengeCopyBehind"}  # likewise
    if untested:
        sys.exit(f"no scenario expects these alerts: {', '.join(sorted(untested))}")
    require_namespaces()
    names = options.names or [name for name, case in SCENARIOS.items()
                              if HAS_REPLICATION or not case.is_managed]
    rows = []
    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        for size in options.sizes:
            rows += pool.map(run_isolated, names, [size] * len(names))
    rows.sort(key=lambda row: names.index(row[0]))
    print_table([["failure", "size", "daemons", *COLUMNS], *rows])
    return 0 if all(map(is_right, rows)) else 1


sys.exit(main())
