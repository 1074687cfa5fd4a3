#!/usr/bin/env python3
"""The charts of `henge bench cluster`, and how its sweeps run in parallel and resume."""
import json
import resource
import signal
import subprocess
import unittest
from pathlib import Path
from xml.etree import ElementTree

from bench_results import HENGE, Case, load, load_csv

LATENCY, TRAFFIC = "scenario: dissemination_ms.p99", "scenario: update_bytes"
SCENARIO = ("nodes 6\nseed 42\nvar END 8\nvar LOSS 0%\nloss $LOSS\nduration $END\n"
            "at 1 mark\nat 2 metadata 1 random\nat 3 crash 2\n")
SIMULATED = "--scenario my.sim --simulate"
SWEEP = f"{SIMULATED} --sweep gossip.fanout=2,3"


def run_with(fanout, rows, **fields):
    return {"parameters": {"nodes": "2000", "gossip.fanout": str(fanout)}, "clock": "simulated",
            "measures_version": 2,
            "rows": [{"name": name, "value": value, "unit": "ms" if "_ms" in name else ""}
                     for name, value in rows.items()], **fields}


def save(path, runs):
    Path(path).write_text(json.dumps({"bench": "cluster", "runs": runs}))


def texts(path):
    return [text.text for text in ElementTree.parse(path).iterfind(".//{*}text") if text.text]


def title(path):
    return ElementTree.parse(path).getroot().get("aria-label")


def outcomes(path):
    return [(run["sweep_index"], run["scenario"]["seed"], run["scenario"]["trace_hash"],
             [row for row in run["rows"] if row["name"] != "scenario: wall_s"])
            for run in load(path)["runs"]]


class Simulations(Case):
    def setUp(self):
        super().setUp()
        Path("my.sim").write_text(SCENARIO)


class Charts(Simulations):
    def save_tradeoff(self):
        save("s.json", [run_with(fanout, {"scenario: stream_bytes": 5, LATENCY: 120 / fanout,
                                          TRAFFIC: fanout << 20}) for fanout in (4, 2, 8)])

    def test_two_metrics_are_plotted_against_each_other(self):
        self.save_tradeoff()
        printed = self.bench("--read s.json --metric latency --metric traffic --svg s.svg "
                             "--html s.html")
        self.assertRegex(printed, "(?s)update reaches a node.*traffic per update")
        self.assertEqual(title("s.svg"), "Update latency vs. traffic per update")
        self.assertIn(title("s.svg"), Path("s.html").read_text())
        self.assertLessEqual({"Update latency, 99th percentile (ms)",
                              "Traffic per update, all nodes (MiB)",
                              "2,000 simulated nodes", "gossip fanout 2", "gossip fanout 4",
                              "gossip fanout 8"}, set(texts("s.svg")))
        marks = ElementTree.parse("s.svg").findall("{*}circle")
        x, y = ([float(mark.get(name)) for mark in marks] for name in ("cx", "cy"))
        self.assertAlmostEqual((x[2] - x[1]) / (x[1] - x[0]), (8 - 4) / (4 - 2), 1)
        self.assertAlmostEqual((y[2] - y[1]) / (y[1] - y[0]), (15 - 30) / (30 - 60), 1)

    def test_a_vague_metric_leaves_a_result_to_the_one_that_names_it(self):
        save("s.json", [run_with(fanout, {TRAFFIC: fanout, "scenario: bytes_per_node_s.mean": 7})
                        for fanout in (2, 4)])
        self.bench("--read s.json --svg s.svg --metric traffic --metric update_bytes")
        self.assertEqual(title("s.svg"), "Traffic per node vs. traffic per update")

    def test_points_without_a_result_are_named(self):
        save("s.json", [run_with(fanout, {LATENCY: 60} | ({TRAFFIC: 9} if fanout == 1 else {}))
                        for fanout in range(1, 8)])
        for metrics in "latency --metric traffic", "traffic":
            self.bench(f"--read s.json --svg s.svg --metric {metrics}")
            self.assertRegex(" ".join(texts("s.svg")),
                             r"Not shown, .*: gossip fanout 2; .* fanout 5; and 2 more\.")

    def test_characters_that_xml_forbids_are_replaced(self):
        save("s.json", [run_with(fanout, {LATENCY: 60}, version="a\ufffeb\uffffc")
                        for fanout in (2, 4)])
        self.bench("--read s.json --svg s.svg")
        self.assertIn("henge a?b?c", texts("s.svg"))

    def test_a_wrong_metric_keeps_the_previous_chart(self):
        self.save_tradeoff()
        Path("s.svg").write_text("previous")
        for metrics, code, message in (("latency --metric trafic", 1, "no result has 'trafic'"),
                                       ("latency --metric p99", 1, "the same result"),
                                       ("a --metric b --metric c", 2, "use --html")):
            printed = self.bench(f"--read s.json --svg s.svg --metric {metrics}", code)
            self.assertIn(message, printed)
            self.assertEqual(Path("s.svg").read_text(), "previous")

    def test_the_default_chart_skips_what_differs_only_by_noise(self):
        for samples in ({2: [50, 70, 60], 4: [75, 55, 65]}, {2: [60], 4: [65]}):
            save("s.json", [run_with(fanout, {LATENCY: latency, TRAFFIC: 1000 * fanout + latency})
                            for fanout, latencies in samples.items() for latency in latencies])
            printed = self.bench("--read s.json --svg s.svg")
            self.assertRegex(printed, "^Scenario: traffic per update")
            self.assertEqual(title("s.svg"), "Traffic per update vs. gossip fanout")

    def test_a_chart_names_the_size_the_faults_and_the_settings(self):
        self.bench(f"{SIMULATED} --sweep gossip.tick_ms=100,200 --sweep LOSS=0%,5% "
                   "--set gossip.fanout=3 --metric update_bytes --svg s.svg")
        words = " ".join(texts("s.svg"))
        for expected in ("6 simulated nodes; 1 crash, 0 to 5% packet loss; scenario my.sim, "
                         "gossip fanout 3", "Gossip interval (ms)", "LOSS=5%",
                         "Traffic per update, all nodes (KiB)"):
            self.assertIn(expected, words)

    def test_the_old_traffic_per_update_is_not_taken_for_the_corrected_one(self):
        old = run_with(2, {TRAFFIC: 3072})
        del old["measures_version"]
        save("old.json", [old])
        save("new.json", [run_with(2, {TRAFFIC: 2048})])
        self.assertNotIn("unrelated", self.bench("--read new.json"))
        self.bench("--read old.json --output again.json")
        for name in ("old.json", "again.json"):
            printed = self.bench(f"--compare {name} new.json --all --csv c.csv")
            self.assertRegex(printed, r"outdated measure\)\n.*3 KiB \(n=1\) +not measured")
            self.assertRegex(printed, r"traffic per update\n.*not measured +2 KiB")
            self.assertIn("counted unrelated gossip", printed)
            self.assertEqual([line["value"] for line in load_csv("c.csv")
                              if line["name"] == TRAFFIC], ["2048"])


class Parallel(Simulations):
    def test_the_results_do_not_depend_on_the_jobs(self):
        for jobs in (1, 4):
            self.bench(f"{SWEEP} --repeat 2 --jobs {jobs} --output {jobs}.json")
        self.assertEqual(outcomes("4.json"), outcomes("1.json"))
        self.assertEqual([outcome[:2] for outcome in outcomes("4.json")],
                         [(0, 42), (1, 42), (2, 43), (3, 43)])

    def test_an_interrupted_sweep_repeats_nothing_before_it_has_covered_everything(self):
        command = (f"bench cluster {SIMULATED} --sweep END=8,20000h --repeat 3 --jobs 2 "
                   "--output s.json")
        with subprocess.Popen([HENGE, *command.split()], text=True, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE) as sweep:
            try:  # the second run never ends, so the fourth follows the first and the third
                self.assertTrue(any(line.startswith("Run 4 of") for line in sweep.stderr))
            finally:
                sweep.terminate()
            self.assertIn("--resume", sweep.communicate()[1])
        self.assertEqual(sweep.returncode, 128 + signal.SIGTERM)
        self.assertEqual([run["sweep_index"] for run in load("s.json")["runs"]], [0])


class Resume(Simulations):
    def test_only_the_missing_runs_are_added(self):
        self.bench(f"{SWEEP} --repeat 3 --output whole.json")
        printed = self.bench(f"{SWEEP} --repeat 2 --output s.json --resume")
        self.assertIn("from the beginning", printed)
        saved = load("s.json")
        killed = {"parameters": {"gossip.fanout": "2"}, "rows": [], "failed": True,
                  "sweep_index": 0}
        saved["runs"] = [killed, saved["runs"][1], saved["runs"][3]]
        Path("s.json").write_text(json.dumps(saved, sort_keys=True))
        printed = self.bench(f"{SWEEP} --repeat 3 --output s.json --resume")
        self.assertEqual([line.split()[1] for line in printed.splitlines()
                          if line.startswith("Run ")], ["1", "3", "5", "6"])
        self.assertEqual(outcomes("s.json"), outcomes("whole.json"))
        self.assertEqual(load("s.json")["runs"][1], saved["runs"][1])
        self.assertEqual(list(Path().glob("s.json.*")), [])

    def test_a_failed_write_through_a_link_keeps_the_results(self):
        def limit_files():
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (len(before), len(before)))

        Path("runs").mkdir()
        Path("runs/latest.json").symlink_to("1.json")  # which does not exist yet
        Path("s.json").symlink_to("runs/latest.json")
        self.bench(f"{SWEEP} --output s.json --resume")
        before = Path("runs/1.json").read_bytes()
        more = f"{SWEEP} --repeat 2 --output s.json --resume"
        self.assertIn("cannot write runs/1.json", self.bench(more, 1, preexec_fn=limit_files))
        self.assertEqual(Path("runs/1.json").read_bytes(), before)
        self.bench(more)
        self.assertEqual(len(load("runs/1.json")["runs"]), 4)
        self.assertTrue(Path("s.json").is_symlink() and Path("runs/latest.json").is_symlink())

    def test_a_link_to_a_descriptor_is_written_through(self):
        self.bench(f"{SWEEP} --output s.json")
        with open("out.csv", "w+") as out:
            self.bench(f"--read s.json --csv /dev/fd/{out.fileno()}", pass_fds=[out.fileno()])
            self.assertIn("gossip.fanout", out.read())

    def assert_refused(self, arguments, message, code=1):
        before = Path("s.json").read_bytes()
        printed = self.bench(f"{arguments} --output s.json --resume", code)
        self.assertIn(message, printed)
        self.assertNotIn("Run ", printed)
        self.assertEqual(Path("s.json").read_bytes(), before)

    def test_the_file_of_another_sweep_is_refused_and_kept(self):
        self.bench(f"{SWEEP} --repeat 2 --output s.json")
        saved = load("s.json")
        for arguments, message in (
                (f"{SIMULATED} --sweep gossip.fanout=2,4", "gossip.fanout was '3' instead of '4'"),
                (f"{SWEEP},4", "was 2 instead of 3"),
                (f"{SWEEP} --nodes 7", "nodes was '6' instead of '7'"),
                (f"{SWEEP} --seed 5", "seed was 'default' instead of '5'"),
                (SWEEP, "use --repeat 2")):
            self.assert_refused(arguments, message)
        self.assert_refused(SIMULATED, "need --sweep or --repeat", 2)
        self.assertIn("needs --output", self.bench(f"{SWEEP} --resume", 2))
        built = [{**each, "commit": "other"} for each in saved["combinations"]]
        for edited, message in (({**saved, "combinations": built}, "commit was 'other'"),
                                ({**saved, "runs": saved["runs"] * 2}, "unique sweep_index"),
                                (saved["runs"][0], "single run")):
            Path("s.json").write_text(json.dumps(edited))
            self.assert_refused(f"{SWEEP} --repeat 2", message)
        Path("s.json").write_text(json.dumps(saved))
        Path("my.sim").write_text(SCENARIO + "at 4 crash 3\n")
        self.assert_refused(f"{SWEEP} --repeat 2", "scenario_hash was")


if __name__ == "__main__":
    unittest.main()
