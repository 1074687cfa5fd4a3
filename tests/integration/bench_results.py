#!/usr/bin/env python3
"""bench_results.py [CLASS...]: the sweeps, comparisons and result files of `henge bench cluster`.

The class Slow holds the cases that wait for whole phases. The others run in CI.
"""
import contextlib
import csv
import json
import os
import re
import resource
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

HENGE = os.path.abspath(os.environ["HENGE_BIN"] + "/henge")
SIMULATED = "--scenario short-cut --simulate"
DETECTION = "crash: all have it DEAD"
SAVED_RUN = Path(__file__).resolve().with_name("bench_results_run.json")  # of --nodes 100


def load(path: str) -> Any:
    return json.loads(Path(path).read_text())


def load_csv(path: str) -> list[dict[str, str]]:
    with open(path, newline="") as file:
        return list(csv.DictReader(file))


def save_runs(path: str, values: list[float], unit: str = "s", **fields: Any) -> None:
    runs = [{"parameters": {"nodes": "5"}, "clock": "real", "machine": "test",
             "rows": [{"name": DETECTION, "value": value, "unit": unit}], **fields}
            for value in values]
    Path(path).write_text(json.dumps({"bench": "cluster", "runs": runs}))


def old_run(value: float, loss: float = 0) -> dict[str, Any]:
    """As version 0.4.0 wrote it."""
    return {"bench": "cluster", "machine": "caf\u00e9", "rows": [
        {"name": "setting: packets lost", "n": 5, "value": loss, "unit": "%"},
        {"name": DETECTION, "n": 5, "value": value, "unit": "s"}]}


class Case(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(prefix="henge-results.")
        self.addCleanup(directory.cleanup)
        os.chdir(directory.name)

    def bench(self, arguments: str, code: int = 0, **options: Any) -> str:
        result = subprocess.run([HENGE, "bench", "cluster", *arguments.split()], text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                                **options)
        self.assertEqual(result.returncode, code, result.stdout)
        return result.stdout

    def assert_fits_a_screen(self, report: str) -> None:
        lines = report.splitlines()
        self.assertLessEqual(len(lines), 30, report)
        self.assertLessEqual(max(map(len, lines)), 100, report)
        for label in ("100 real nodes", "Cluster forms", "Memory per node", "Idle CPU per node",
                      "Crash declared by all nodes", "Rolling restart", "false hints"):
            self.assertIn(label, report)


class Quick(Case):
    def test_a_run_records_its_settings_but_not_its_key(self) -> None:
        key = "5a" * 32
        printed = self.bench("--nodes 3 --idle 1 --phases update,churn --updates 1 "
                             f"--set key={key} --set gossip.fanout=5 --set preset=lan "
                             "--output r.json --csv r.csv --html r.html")
        run, line = load("r.json"), load_csv("r.csv")[0]
        self.assertEqual((run["settings"]["gossip.fanout"], line["gossip.fanout"]), ("5", "5"))
        self.assertEqual((run["options"]["crashes"], line["crashes"]), ("3", "3"))
        self.assertEqual(line["machine"], run["machine"])
        self.assertRegex(line["version"], r"^\d+\.\d+\.\d+$")
        self.assertEqual(len(run["distributions"]["Update propagation (ms)"]), 101)
        self.assertIn("churn", run["skipped"])
        self.assertIn("churn was skipped", printed)
        for path in ("r.json", "r.csv", "r.html"):
            self.assertNotIn(key, Path(path).read_text())
        page = Path("r.html").read_text()
        self.assertIn(">update phase<", page)
        self.assertNotRegex(page, "src=|href=|<script")
        charts = [ElementTree.fromstring(svg) for svg in re.findall("(?s)<svg.*?</svg>", page)]
        self.assertEqual([chart.get("aria-label") for chart in charts],
                         ["Update propagation", "Cluster benchmark on 3 real nodes"])

    def test_a_sweep_runs_every_combination_as_the_simulator_would(self) -> None:
        self.bench(f"{SIMULATED} --sweep nodes=6,9 --sweep FOR=1,2 --sweep gossip.fanout=3,5 "
                   "--repeat 2 --output s.json --svg s.svg")
        runs = load("s.json")["runs"]
        self.assertEqual(
            [(run["scenario"]["seed"], run["scenario"]["nodes"],
              run["scenario"]["variables"]["FOR"], run["settings"]["gossip.fanout"])
             for run in runs],
            [(seed, nodes, length, fanout)
             for seed in (1, 2) for nodes in (6, 9) for length in "12" for fanout in "35"])
        last = runs[-1]["scenario"]
        replayed = subprocess.check_output([HENGE, *last["replay"].split()[1:], "--json"])
        self.assertEqual(json.loads(replayed)["trace_hash"], last["trace_hash"])
        chart = ElementTree.parse("s.svg")
        self.assertEqual(len(chart.findall("{*}polyline")), 4)
        self.assertEqual(len(chart.findall("{*}circle")), 8)

    def test_bad_input_runs_nothing_and_overwrites_nothing(self) -> None:
        save_runs("kept.json", [1])
        kept = load("kept.json")
        Path("other.json").write_text('{"bench": "cluster", "runs": [3]}')
        for arguments, code, message in (
                ("--sweep nodes=3,1", 2, "nodes=1 is not possible"),
                ("--sweep nodes=3,", 2, "NAME=A,B,C"),
                ("--sweep nodes=3 --sweep nodes=4", 2, "twice"),
                ("--sweep probe.perod_ms=500", 2, "probe.period_ms"),
                ("--sweep probe.period_ms=1000,100", 1, "probe.timeout_max_ms"),
                ("--set probe.period_ms=100", 1, "probe.timeout_max_ms"),
                ("--sweep nodes=3,20 --set members_max=10 --dry-run", 1, "members_max is 10"),
                ("--scenario crash --duration 5 --dry-run", 2, "only to phases"),
                ("--sweep nodes=3,4 --repeat 1000", 2, "at most 1000 runs"),
                ("--repeat 2 --csv missing/r.csv", 1, "cannot write"),
                (f"{SIMULATED} --sweep TYPO=1", 2, "no such variable"),
                (f"{SIMULATED} --loss 1", 2, "only to real nodes"),
                ("--compare other.json", 2, "two result files"),
                ("--read other.json", 1, "not written by"),
                (f"{SIMULATED} --csv ./kept.json", 1, "two formats"),
                (f"{SIMULATED} --csv new --html ./new", 1, "two formats"),
                ("--scenario kept.json --simulate", 1, "also an input"),
                ("--read ./kept.json", 1, "also an input")):
            with self.subTest(arguments):
                printed = self.bench(f"{arguments} --output kept.json", code)
                self.assertIn(message, printed)
                self.assertNotIn("Run 1 of", printed)
                self.assertEqual(load("kept.json"), kept)

    def child_of_run(self, sweep: "subprocess.Popen[str]", number: int) -> int:
        assert sweep.stderr is not None
        self.assertTrue(any(line.startswith(f"Run {number} of") for line in sweep.stderr))
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            child = subprocess.run(["pgrep", "-P", str(sweep.pid)], capture_output=True,
                                   check=False)
            if child.stdout:
                return int(child.stdout)
            time.sleep(0.05)
        self.fail("the run did not start")

    def test_a_sweep_survives_a_killed_run_and_an_interruption(self) -> None:
        command = "bench cluster --nodes 2 --phases idle --sweep idle=900,1,901 --output s.json"
        Path("s.json").write_text("previous")
        with subprocess.Popen([HENGE, *command.split()], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as sweep:
            try:
                os.kill(self.child_of_run(sweep, 1), signal.SIGKILL)
                child = self.child_of_run(sweep, 3)
                self.assertEqual([run["failed"] for run in load("s.json")["runs"]], [True, False])
            finally:
                sweep.terminate()
            printed = sweep.communicate()[0]
        self.assertEqual(sweep.returncode, 128 + signal.SIGTERM)
        self.assertFalse(Path(f"/proc/{child}").exists())
        self.assertIn("Only 2 of 3", printed)
        self.assertEqual([path.read_text() for path in Path().glob("s.json.*")], ["previous"])
        self.assertIn("Run 1 (idle=900) failed", self.bench("--read s.json"))

    def test_a_sweep_leads_with_what_differs(self) -> None:
        constant = ["requests.failed", "undetected", "false_positives", "impact.majority.dead"]
        runs = [{"parameters": {"nodes": "5", "FOR": str(length)}, "rows": [
            {"name": f"scenario: {name}", "value": value, "unit": ""} for name, value in
            [*((name, 0) for name in constant), ("impact.wrong_rings", 0), ("events", length),
             ("impact.reachable.keys_moved", length / 10)]]} for length in (1, 2)]
        Path("s.json").write_text(json.dumps({"bench": "cluster", "runs": runs}))
        lines = [" ".join(line.split())
                 for line in self.bench("--read s.json --svg s.svg").splitlines()]
        self.assertEqual(lines[:5], ["Scenario, reachable members: keys moved", "FOR=1 10% (n=1)",
                                     "FOR=2 20% (n=1)", "The same in every run",
                                     "Scenario: failed requests 0%"])
        self.assertEqual(lines[4 + len(constant)], "Other results that differ: 1")
        self.assertIn("Share of keys moved", Path("s.svg").read_text())
        self.assertRegex(self.bench("--read s.json --all"), "^Scenario: simulator events")

    def test_a_comparison_weighs_the_spread(self) -> None:
        save_runs("a.json", [3, 1, 2])
        for values, expected in (([4., 5, 7, 8], "6 s (4 .. 8 s, n=4) +200.0%, beyond the spread"),
                                 ([2.5, 3, 9], "+50.0%, within the spread"),
                                 ([1.], "-50.0%, too few runs")):
            save_runs("b.json", values)
            self.assertIn(expected, " ".join(self.bench("--compare a.json b.json").split()))

    def test_a_comparison_is_aligned_and_names_what_differs(self) -> None:
        for name, period in (("a.json", 1000), ("b.json", 500)):
            runs = [{"parameters": {"nodes": nodes, "probe.period_ms": str(period)},
                     "settings": {"probe.timeout_max_ms": str(period // 2)},
                     "rows": [{"name": DETECTION, "value": value * period / 1000,
                               "unit": "slowed s", "cpu_limited": nodes == "50"}]}
                    for nodes in ("5", "50") for value in (10.2, 11.4, 12.6)]
            Path(name).write_text(json.dumps({"bench": "cluster", "runs": runs}))
        lines = self.bench("--compare a.json b.json --html c.html").splitlines()
        for line in lines[2:4]:
            self.assertEqual(line.index("5.7 slowed s"), lines[0].index("b.json"))
            self.assertEqual(line.index("-50.0%"), lines[0].index("change"))
        page = Path("c.html").read_text()
        self.assertIn("<th>change</th>", page)
        self.assertIn("<td>-50.0%, beyond the spread</td>", page)
        self.assertIn(">probe period 500 ms</text>", page)
        self.assertNotIn("file=", page)

    def test_a_legend_falls_back_on_the_build_and_then_on_the_file(self) -> None:
        save_runs("a.json", [1], commit="one")
        for commit, legend in (("two", "commit=two"), ("one", "file=b.json")):
            save_runs("b.json", [2], commit=commit)
            self.bench("--compare a.json b.json --svg c.svg")
            self.assertIn(f">{legend}</text>", Path("c.svg").read_text())

    def test_only_the_default_selection_advertises_all(self) -> None:
        save_runs("a.json", [1, 2])
        for command in ("--read a.json", "--compare a.json a.json"):
            self.assertIn("--all shows", self.bench(command))
            for flags in ("--all", "--all --metric crash"):
                self.assertNotIn("--all shows", self.bench(f"{command} {flags}"))

    def test_memory_is_not_marked_as_cpu_limited(self) -> None:
        for name, is_marked in (("memory per node, resident", False),
                                ("churn: allocated, after", False),
                                ("bootstrap: bytes sent per node", True)):
            save_runs("a", [0], rows=[
                {"name": name, "value": 9, "unit": "KiB", "cpu_limited": True}])
            for command in ("--read a", "--compare a a"):
                printed = self.bench(f"{command} --all --html r.html --csv r.csv")
                for text in (printed, Path("r.html").read_text()):
                    self.assertEqual("CPU-limited" in text, is_marked, text)
                self.assertEqual(load_csv("r.csv")[0]["cpu_limited"], "true")

    def test_a_crash_is_suspected_before_it_is_declared(self) -> None:
        printed = self.bench("--nodes 4 --idle 1 --phases crash --crashes 1 "
                             "--set probe.period_ms=500 --output r.json")
        rows = {row["name"]: row["value"] for row in load("r.json")["rows"]}
        self.assertLess(0, rows["crash: first suspects it"])
        self.assertLess(rows["crash: first suspects it"], rows["crash: first has it DEAD"])
        self.assertIn("Crash suspected by the first node", printed)

    def test_slowed_time_is_never_mixed_with_real_time(self) -> None:
        save_runs("a.json", [1, 2, 3])
        save_runs("b.json", [4, 5, 6], "slowed s", clock="slowed")
        printed = self.bench("--compare a.json b.json --html c.html")
        self.assertIn("not comparable", printed)
        self.assertNotIn("%", printed)
        self.assertIn("not real time", Path("c.html").read_text())
        self.assertIn("5 slowed s (4 .. 6 slowed s, n=3)", self.bench("--read a.json b.json"))

    def test_failed_runs_are_left_out_and_old_files_are_read(self) -> None:
        save_runs("failed.json", [100], failed=True)
        Path("old.json").write_text(json.dumps({"bench": "cluster", "machine": "test", "rows": [
            {"name": DETECTION, "n": 5, "value": 2, "unit": "s"}]}))
        self.assertIn("nodes=5  2 s (n=1)", self.bench("--read failed.json old.json"))
        save_runs("new.json", [3], parameters={"nodes": "5", "idle": "1"}, settings={})
        self.assertNotIn("differ in idle", self.bench("--compare old.json new.json"))

    def test_only_complete_results_discard_a_previous_file(self) -> None:
        Path("r.json").write_text("previous")
        self.bench(f"{SIMULATED} --nodes 6 --repeat 2 --output r.json")
        self.assertEqual(os.listdir(), ["r.json"])
        complete = load("r.json")
        with socket.socket(type=socket.SOCK_DGRAM) as taken:
            for port in range(24000, 25000):  # --port does not accept every ephemeral port
                with contextlib.suppress(OSError):
                    taken.bind(("127.0.0.1", port))
                    break
            for backup in ("r.json.~1~", "r.json.~2~"):
                printed = self.bench(f"--nodes 2 --bind lo --port {port} --output r.json", 1)
                self.assertIn(backup, printed)
        self.assertTrue(load("r.json")["failed"])
        self.assertEqual(load("r.json.~1~"), complete)

    def test_a_pipe_receives_the_results_once(self) -> None:
        os.mkfifo("pipe")
        command = f"bench cluster {SIMULATED} --nodes 6 --repeat 2 --output pipe"
        with subprocess.Popen([HENGE, *command.split()], stdout=subprocess.DEVNULL) as sweep:
            try:
                self.assertEqual(len(load("pipe")["runs"]), 2)
                self.assertEqual(sweep.wait(60), 0)
            finally:
                sweep.kill()

    def test_files_are_saved_if_the_table_has_no_reader(self) -> None:
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        command = f"bench cluster {SIMULATED} --nodes 6 --metric all --output r.json"
        subprocess.run([HENGE, *command.split()], stdout=writer, stderr=writer, check=False)
        self.assertFalse(load("r.json")["failed"])

    def test_runs_of_an_edited_scenario_are_not_averaged(self) -> None:
        for name, variable, crashes in (("a", 1, 1), ("b", 2, 1), ("c", 1, 2)):
            Path("my.sim").write_text(f"var AT {variable}\nat $AT crash {crashes} random\n")
            self.bench(f"--scenario my.sim --simulate --output {name}.json")
        for other, difference in (("b.json", "AT"), ("c.json", "scenario_hash")):
            printed = self.bench(f"--read a.json {other}")
            self.assertIn(f"{difference}=", printed)
            self.assertNotIn("n=2", printed)
            self.assertIn(f"differ in {difference}", self.bench(f"--compare a.json {other}"))

    def test_runs_with_different_cpus_are_not_averaged(self) -> None:
        save_runs("a.json", [1], cpus_allowed=8)
        save_runs("b.json", [5], cpus_allowed=1)
        self.assertIn("cpus_allowed=1  5 s (n=1)", self.bench("--read a.json b.json"))

    def test_duplicate_runs_count_once(self) -> None:
        save_runs("a.json", [1, 2])
        self.assertIn("n=2", self.bench("--read a.json a.json"))
        for repeat in (2, 3):
            self.bench(f"{SIMULATED} --nodes 6 --repeat {repeat} --output {repeat}.json")
        self.assertIn("n=3", self.bench("--read 2.json 3.json"))

    def test_a_sweep_keeps_the_scenarios_seed_and_the_fixed_settings(self) -> None:
        Path("my.sim").write_text("seed 42\nat 1 crash 1\n")
        self.bench("--scenario my.sim --simulate --set gossip.fanout=7 --sweep preset=lan,wan "
                   "--repeat 2 --output s.json")
        self.assertEqual(
            [(run["scenario"]["seed"], run["settings"]["probe.period_ms"],
              run["settings"]["gossip.fanout"]) for run in load("s.json")["runs"]],
            [(seed, period, "7") for seed in (42, 43) for period in ("1000", "2000")])

    def test_an_undetected_crash_has_no_detection_time(self) -> None:
        self.bench("--nodes 6 --idle 1 --phases crash --crashes 1 --limit 2 --clock slowed "
                   "--set probe.period_ms=60000 --output run.json", 1)
        names = [row["name"] for row in load("run.json")["rows"]]
        self.assertIn("crash: others suspected", names)
        self.assertEqual([name for name in names if name.endswith("it DEAD")], [])

    def test_a_preset_fits_a_shorter_period(self) -> None:
        self.bench("--set probe.period_ms=100 --set preset=wan --dry-run")

    def test_text_is_escaped(self) -> None:
        machine = '<i>"a", b'
        save_runs("a.json", [1], machine=machine)
        self.bench("--read a.json --html a.html --csv a.csv")
        self.assertNotIn("<i>", Path("a.html").read_text())
        self.assertEqual(load_csv("a.csv")[0]["machine"], machine)


class Report(Case):
    def test_the_default_report_fits_a_screen_even_with_warnings(self) -> None:
        run = load(str(SAVED_RUN))
        for phase in run["phases"]:
            phase["cpu_limited_s"] = 12.5
        Path("r.json").write_text(json.dumps(run))
        report = self.bench("--read r.json")
        self.assert_fits_a_screen(report)
        self.assertIn("Warning: the CPUs limited the run during bootstrap (12.5 s)", report)

    def test_all_shows_every_result_but_no_goal(self) -> None:
        Path("r.json").write_text(SAVED_RUN.read_text())
        report = self.bench("--read r.json --all")
        labels = {line.split("  ")[1] for line in report.splitlines() if line.startswith("  ")}
        self.assertEqual(len(labels), len(load("r.json")["rows"]))
        self.assertFalse(labels & {row["name"] for row in load("r.json")["rows"]})
        self.assertNotRegex(report, r"\bmet\b|<=")

    def test_text_has_labels_and_percentages_but_csv_has_the_recorded_results(self) -> None:
        save_runs("r.json", [0], rows=[
            {"name": "scenario: requests.failed", "value": 0.0523, "unit": ""}])
        for flags in ("--all", "--metric requests.failed", "--metric Scenario"):
            self.assertRegex(self.bench(f"--read r.json {flags} --csv r.csv"),
                             r"Scenario: failed requests +5\.23%")
            self.assertRegex(Path("r.csv").read_text(), r"(?s)scenario: requests\.failed.*0\.0523")

    def test_values_are_scaled_and_only_repeated_ones_have_a_spread(self) -> None:
        save_runs("r.json", [0], rows=[
            {"name": DETECTION, "value": 0.25, "low": 0.2, "high": 1.5, "unit": "s"},
            {"name": "memory per node, resident", "value": 2560, "low": 2560, "high": 2560,
             "unit": "KiB"}])
        lines = [" ".join(line.split()) for line in self.bench("--read r.json").splitlines()]
        self.assertIn("Crash declared by all nodes 250 ms quartiles 200 .. 1500 ms", lines)
        self.assertIn("Memory per node 2.5 MiB", lines)

    def test_a_scenario_starts_with_failed_requests(self) -> None:
        lines = self.bench(f"{SIMULATED} --nodes 12 --output r.json").splitlines()
        failed = load("r.json")["scenario"]["requests"]["failed"]
        self.assertEqual(lines[0], "short-cut, seed 1: 12 simulated nodes")
        self.assertEqual(lines[2].split()[:3], ["Failed", "requests", f"{100 * failed:.3g}%"])

    def test_other_benchmarks_show_their_main_results(self) -> None:
        command = [HENGE, *"bench lookup --members 10 --rounds 1 --lookups 1000".split()]
        main, everything = (subprocess.check_output(command + flags, text=True)
                            for flags in ([], ["--all"]))
        self.assertRegex(main, r"Owner of a 16-byte key +10 +[\d.]+ [nu]s")
        self.assertNotIn("binary search, cold", main)
        self.assertIn("binary search, cold", everything)
        self.assertNotRegex(main + everything, r"\bmet\b|quartiles")


class Files(Case):
    def test_variables_named_like_columns_keep_their_values(self) -> None:
        for name in ("zone", "high", "run", "nodes", "seed", "clock", "scenario", "machine"):
            with self.subTest(name):
                Path("my.sim").write_text(f"duration 2\nvar {name} 0\nvar loss 3\nat 1 crash 1\n")
                for value in ("71", "72"):
                    self.bench(f"--scenario my.sim --simulate --var {name}={value} "
                               f"--output {value}.json")
                self.assertIn(f"{name}=72", self.bench("--read 71.json 72.json --csv r.csv"))
                lines = load_csv("r.csv")
                self.assertEqual([lines[i][f"var.{name}"] for i in (0, -1)], ["71", "72"])
                self.assertNotEqual(lines[0][name], "71")
                self.assertEqual(lines[0]["loss"], "3")  # an option only for real nodes

    def test_a_heading_has_one_meaning_in_all_runs(self) -> None:
        save_runs("real.json", [1], options={"loss": "0"})
        save_runs("simulated.json", [1], parameters={"loss": "5%"},
                  scenario={"variables": {"loss": "5%"}})
        self.bench("--read real.json simulated.json --csv r.csv")
        self.assertEqual([(line["loss"], line["var.loss"]) for line in load_csv("r.csv")],
                         [("0", ""), ("", "5%")])

    def test_text_cannot_start_a_formula(self) -> None:
        formulas = ["=1+1", "+hints", "-O2", "@home", "\t=A1", "-1+2", "-inf", '=F("a",1)']
        harmless = ["-250", "+1.5e3", "-5%", "a=b", "a;b"]
        save_runs("a.json", [-1], parameters={text: text for text in formulas + harmless})
        self.bench("--read a.json --csv a.csv")
        line = load_csv("a.csv")[0]
        self.assertEqual(line["value"], "-1")
        for cell in ["'" + text for text in formulas] + harmless:
            self.assertEqual(line[cell], cell)

    def test_long_labels_stay_distinct_and_well_formed(self) -> None:
        for start in ("\u00e9" * 700, "x" + "\u00e9" * 700):
            for nodes, name in enumerate("ab"):
                save_runs(name, [nodes], parameters={"note": start + name, "nodes": str(nodes)})
            self.assertNotIn("n=2", self.bench("--read a b --svg r.svg"))
            self.assertEqual(len(ElementTree.parse("r.svg").findall("{*}circle")), 2)

    def test_a_panel_in_which_nothing_changes_is_one_line(self) -> None:
        samples = [{"at_s": at, "failed": 0, "diverted": 0, "flagged": 2, "flagged_reachable": 0,
                    "agreement": 1 - at / 10, "rings": 1} for at in range(3)]
        save_runs("a", [1], timeline=[], scenario={"requests": {}, "timeline": samples})
        self.bench("--read a --svg r.svg")
        texts = [text.text for text in ElementTree.parse("r.svg").findall("{*}text")]
        self.assertEqual([text for text in texts if "throughout" in text],
                         ["Distinct rings: 1 throughout"])

    def test_old_runs_with_different_settings_are_not_averaged(self) -> None:
        for name, run in (("a", old_run(1)), ("b", old_run(9, loss=0.5)), ("c", old_run(3))):
            Path(name).write_text(json.dumps(run))
        printed = self.bench("--read a b c --output all")
        self.assertIn("packets lost=0.5  9 s (n=1)", printed)
        self.assertIn("2 s (1 .. 3 s, n=2)", printed)
        self.assertIn("same command line", printed)
        self.assertIn("2 s (1 .. 3 s, n=2)", self.bench("--read all"))
        self.assertIn("packets lost: '0' and '0.5'", self.bench("--compare a b"))

    def test_files_that_were_saved_again_read_the_same(self) -> None:
        runs = [old_run(1), {**old_run(2), "cpus_allowed": 8}]
        text = json.dumps({"bench": "cluster", "runs": runs}, indent=1, ensure_ascii=False)
        Path("original").write_bytes(text.encode())
        expected = self.bench("--read original")
        for contents in (text.replace("\n", "\r\n").encode("utf-8-sig"), text.encode("utf-16"),
                         ("\ufeff" + text).encode("utf-16-be"),
                         json.dumps(json.loads(text, parse_int=float), sort_keys=True).encode(),
                         json.dumps(runs).encode(), "\n".join(map(json.dumps, runs)).encode()):
            with self.subTest(contents[:20]):
                Path("copy").write_bytes(contents)
                self.assertEqual(self.bench("--read copy"), expected)
                self.assertNotIn("n=2", self.bench("--read original copy"))

    def test_a_damaged_file_is_rejected_with_the_place(self) -> None:
        text = json.dumps(old_run(7))
        for contents, message in (
                ("", "is empty"),
                (text + "\n{\n,}", "line 3"),
                (text.replace("\\u00e9", "\u00e9"), "iconv -f WINDOWS-1252"),
                (text.replace("7", '"7"'), "run 1, rows[1], value must be a number"),
                (text.replace("5", '"5"'), "n must be the number of nodes"),
                (json.dumps({**old_run(7), "failed": "True"}), "failed must be a boolean"),
                (json.dumps({**old_run(7), "rows": ["@{n=5}"]}), "rows[0] must be an object")):
            Path("bad").write_bytes(contents.encode("latin-1"))
            self.assertIn(message, self.bench("--read bad", 1))

    def test_oversized_files_are_refused_without_reading_them(self) -> None:
        with open("image", "wb") as image:
            image.truncate(1 << 40)
        self.assertIn("too large", self.bench("--simulate --scenario image", 2, timeout=60))
        self.assertIn("too large", self.bench("--read image", 1, timeout=60))
        self.assertIn("has a NUL byte", self.bench("--read /dev/zero", 1, timeout=60))

    def test_running_out_of_memory_is_reported(self) -> None:
        def limit() -> None:
            resource.setrlimit(resource.RLIMIT_AS, (200 << 20, 200 << 20))
        if subprocess.run([HENGE, "--version"], preexec_fn=limit, capture_output=True).returncode:
            self.skipTest("a sanitizer needs more address space")
        save_runs("big", [1], timeline=[{}] * 1000000)
        self.assertIn("big is too large", self.bench("--read big --csv r.csv", 1, preexec_fn=limit))
        self.assertEqual(os.listdir(), ["big"])


class Draws(Case):
    SCENARIO = "nodes 6\nduration 9\nvar AT 100~900ms\nat $AT crash 1\n"

    def repeat(self, name: str, scenario: str, arguments: str = "") -> str:
        Path("my.sim").write_text(scenario)
        return self.bench(f"--scenario my.sim --simulate --repeat 3 --output {name} {arguments}")

    def assert_groups(self, printed: str, runs: int) -> None:
        self.assertEqual(set(re.findall(r"\bn=(\d+)", printed)), {str(runs)}, printed)

    def test_repetitions_are_one_group_whatever_they_draw(self) -> None:
        for scenario, arguments in (
                (self.SCENARIO, ""),
                (self.SCENARIO, "--var AT=10~90ms"),
                (self.SCENARIO, "--sweep AT=10~90ms,100~900ms"),
                (self.SCENARIO + "var P 500~900\nset probe.period_ms $P\n", "")):
            with self.subTest(scenario=scenario, arguments=arguments):
                printed = self.repeat("a", scenario, f"{arguments} --metric requests.failed")
                self.assert_groups(printed, 3)
                self.assertIn("draws", printed)
                self.repeat("b", scenario, f"{arguments} --seed 4 --set gossip.fanout=7")
                printed = self.bench("--compare a b --metric requests.failed")
                self.assert_groups(printed, 3)
                self.assertRegex(printed, "(within|beyond) the spread")
                self.assertEqual(set(re.findall(r"differ in (\S+):", printed)), {"gossip.fanout"})

    def test_what_the_user_has_changed_still_separates_runs(self) -> None:
        self.repeat("a", self.SCENARIO)
        for scenario, arguments, runs in ((self.SCENARIO, "", 6),
                                          (self.SCENARIO, "--var AT=1", 3),
                                          (self.SCENARIO, "--nodes 7", 3),
                                          (self.SCENARIO.replace("900", "200"), "", 3)):
            with self.subTest(scenario=scenario, arguments=arguments):
                self.repeat("b", scenario, f"--seed 4 {arguments}")
                self.assert_groups(self.bench("--read a b --metric requests.failed"), runs)


def marked(value: Any, mark: str) -> Any:
    """Appends the mark to every text, and adds a marked copy of every scalar field."""
    if isinstance(value, list):
        return [marked(each, mark) for each in value]
    if isinstance(value, dict):
        fields = {key: marked(each, mark) for key, each in value.items()}
        return fields | {key + mark: each for key, each in fields.items()
                         if not isinstance(each, (dict, list))}
    return value + mark if isinstance(value, str) and value != "cluster" else value


class Escapes(Case):
    MARK = '\x1b[2J\x9b31m\x07\u202e"\nforged'
    CONTROL = "[\x00-\x08\x0b-\x1f\x80-\x9f\u202e]"

    def test_no_text_of_a_saved_file_controls_the_terminal(self) -> None:
        self.bench(f"{SIMULATED} --nodes 6 --output simulated")
        for run in (load(str(SAVED_RUN)) | {"skipped": {"churn": "why"}}, load("simulated")):
            edited = marked(run, self.MARK)
            Path("plain").write_text(json.dumps(run))
            Path("edited").write_text(json.dumps(edited))
            Path("both").write_text(json.dumps([run, edited]))
            for arguments in ("--read edited", "--read both", "--compare both edited"):
                printed = self.bench(f"{arguments} --all --output j --csv c --html h --svg s")
                self.assertIn(r"\x1b[2J\x9b31m", printed)
                self.assertNotIn("\nforged", printed)
                for text in (printed, *(Path(name).read_text() for name in "jchs")):
                    self.assertNotRegex(text, self.CONTROL)
                ElementTree.parse("s")
            printed = self.bench("--read edited --json")
            self.assertNotRegex(printed, self.CONTROL)
            self.assertEqual(json.loads(printed)["runs"], [edited])

    def test_an_error_does_not_quote_control_characters(self) -> None:
        Path("bad").write_text('{"bench": \x9b}')
        self.assertIn(r"\x9b", self.bench("--read bad", 1))


class Suspension(Case):
    def suspend(self, arguments: str, stops_child: bool = False) -> str:
        """Stops the benchmark or one of its daemons for longer than the idle phase."""
        command = f"bench cluster --nodes 2 --phases idle --idle 3 --output r.json {arguments}"
        with subprocess.Popen([HENGE, *command.split()], text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as bench:
            assert bench.stderr is not None
            self.assertTrue(any(" s  idle" in line for line in bench.stderr))
            pid = bench.pid
            if stops_child:
                pid = int(subprocess.check_output(["pgrep", "-P", str(pid)]).split()[0])
            os.kill(pid, signal.SIGSTOP)
            time.sleep(4)
            os.kill(pid, signal.SIGCONT)
            printed = bench.communicate()[0]
        self.assertEqual(bench.returncode, 0, printed)
        return printed

    def test_every_format_reports_a_pause_longer_than_its_phase(self) -> None:
        printed = self.suspend("--csv r.csv --html r.html --svg r.svg")
        for text in (printed, Path("r.html").read_text(), Path("r.svg").read_text()):
            self.assertRegex(text, "[Ss]uspended during.* idle")
        self.assertRegex(printed, "Idle CPU per node.*suspended")
        self.assertEqual(load_csv("r.csv")[0]["suspended"], "true")
        self.assertGreater(load("r.json")["phases"][-1]["suspended_s"], 0)

    def test_a_stopped_daemon_counts(self) -> None:
        self.assertRegex(self.suspend("--processes", stops_child=True), "suspended during.* idle")

    def test_a_comparison_does_not_judge_suspended_runs(self) -> None:
        save_runs("a", [1, 2, 3])
        save_runs("b", [4, 5, 26])
        self.assertNotIn("suspended", self.bench("--compare a b"))
        saved = load("b")
        saved["runs"][2]["rows"][0]["suspended"] = True
        Path("b").write_text(json.dumps(saved))
        self.assertIn("n=3) suspended", self.bench("--read b --svg b.svg"))
        self.assertIn("hollow points were suspended", Path("b.svg").read_text())
        self.assertIn("not judged because a run was suspended", self.bench("--compare a b"))


class Slurm(Case):
    # MPICH's transport would patch mmap, which crashes under AddressSanitizer.
    STEP = {**os.environ, "SLURM_STEP_NUM_TASKS": "4", "UCX_MEM_EVENTS": "no"}

    def test_a_step_without_mpi_runs_alone(self) -> None:
        printed = self.bench(f"{SIMULATED} --nodes 6 --repeat 2", env=self.STEP)
        self.assertIn("n=2", printed)
        self.assertEqual(printed.count("running independently"), 1)

    def test_a_shell_does_not_look_for_other_tasks(self) -> None:
        terminal = os.openpty()
        for end in terminal:
            self.addCleanup(os.close, end)
        shell = {**self.STEP, "PMI_SIZE": "4", "SLURM_PTY_PORT": "0"}
        self.assertNotIn("MPICH", self.bench("--nodes 4 --dry-run", env=shell, stdin=terminal[1]))

    def test_an_unusable_mpirun_is_an_error_except_for_help(self) -> None:
        launched = {**self.STEP, "PMI_SIZE": "300", "MPI_LOCALNRANKS": "1"}
        self.assertIn("one of 300 ranks", self.bench("--dry-run", 2, env=launched))
        self.assertIn("usage:", self.bench("--help", env=launched))


class Slow(Case):
    def test_the_report_of_100_nodes_fits_a_screen(self) -> None:
        self.assert_fits_a_screen(
            subprocess.check_output([HENGE, "bench", "cluster", "--nodes", "100"], text=True))

    def test_kill_and_churn_run_in_a_small_cluster(self) -> None:
        self.bench("--nodes 4 --idle 1 --phases kill,churn --churn 4 --duration 2 --output r.json")
        rows = {row["name"]: row["value"] for row in load("r.json")["rows"]}
        self.assertGreater(rows["kill of a tenth: most rings"], 0)
        self.assertGreater(rows["churn: joins and leaves"], 0)

    def test_progress_is_logged_while_no_samples_are_taken(self) -> None:
        printed = self.bench("--nodes 2 --processes --phases idle --idle 11")
        self.assertGreater(printed.count(" s  idle"), 1)

    def test_a_starved_run_says_so(self) -> None:
        allowed = os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, allowed)
        os.sched_setaffinity(0, {min(allowed)})
        printed = self.bench("--nodes 100 --busy 8 --idle 1 --phases restart --restart-s 1 "
                             "--output r.json --csv r.csv --html r.html")
        if load("r.json")["cpu_limited"] is None:
            self.skipTest("the kernel keeps no scheduler statistics")
        for text in (printed, Path("r.html").read_text()):
            self.assertRegex(text, "CPUs limited the run during .*restart")
        lines = {line["name"]: line for line in load_csv("r.csv")}
        self.assertEqual(lines["restart of all: all agree"]["cpu_limited"], "true")


if __name__ == "__main__":
    unittest.main()
