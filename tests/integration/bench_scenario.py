#!/usr/bin/env python3
"""`henge bench cluster --scenario`: each kind of fault has its effect on real nodes.

The runs use the slowed clock where they can, so that a starved machine changes no result."""
import json
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.waiting import wait_for  # noqa: E402

HENGE = f"{TOOLS}/henge"
BENCH = [HENGE, "bench", "cluster", "--idle", "1", "--threads", "1", "--json"]
PREAMBLE = "nodes 8\nperiod 200ms\nduration 8\n"


def execute(command: list[str], text: str) -> "subprocess.CompletedProcess[str]":
    with tempfile.NamedTemporaryFile("w", suffix=".sim") as file:
        file.write(PREAMBLE + text)
        file.flush()
        return subprocess.run([*command, "--scenario", file.name], capture_output=True, text=True,
                              check=False)


def run(text: str, *options: str) -> Any:
    done = execute([*BENCH, "--clock", "slowed", *options], text)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["scenario"]


def test_refusals() -> None:
    for text, options, message in [
            ("at 1 clock-drift 1 500", "", '"clock-drift" is not supported'),
            ("at 1 restart 1 elsewhere", "", 'elsewhere" is not supported'),
            ("stores 1", "", '"stores" is not supported'),
            ("at 1 explode 1", "", ':4: "explode" is not an action'),
            ("", "--var X=1", "no such variable"),
            ("", "--processes", "cannot be combined"),
            ("", "--set transport=tcp", "the transport must be"),
            ("", "--outside 1 --clock slowed", "cannot share the slowed clock"),
            ("boot none", "--outside 1", "needs a cluster to join")]:
        done = execute([*BENCH, *options.split()], text)
        assert done.returncode == 2 and message in done.stderr, done


def test_crashes_match_the_simulator() -> None:
    text = "zones 2\nrouters 6..7\nvar WHO 1\nat 1 mark\nat 1 crash $WHO"
    real = run(text, "--var", "WHO=5..6")
    simulated = json.loads(execute([HENGE, "sim", "--json", "--var", "WHO=5..6"], text).stdout)
    for report in real, simulated:
        assert (report["crashes"], report["undetected"]) == (2, 0), report
        assert report["detect_ms"]["count"] == 12 and report["false_positives"] == 0, report
        assert report["impact"]["wrong_rings"] == 0, report
        assert abs(report["impact"]["majority"]["keys_moved"] - 1 / 6) < 1e-3, report
        assert 0 < report["requests"]["failed_peak"] < 1 / 6 + 1e-3, report
    assert [(entry["action"], entry["hosts"]) for entry in real["actions"]] == [("crash", 2)], real
    last = real["timeline"][-1]
    assert (last["flagged"], last["flagged_reachable"], last["rings"]) == (2, 0, 1), last
    # The nodes publish the new ring one after the other, if only microseconds apart.
    assert min(point["agreement"] for point in real["timeline"]) == 0.5, real
    assert max(point["rings"] for point in real["timeline"]) == 2 and last["agreement"] == 1, real


def test_routes_avoid_a_broken_link() -> None:
    report = run("hints on\nat 1 mark\nat 1 cut 0..1 from 2..3")
    assert report["timeline"][-1]["failed"] < report["requests"]["failed_peak"] / 2, report


def test_settings_match_the_simulator() -> None:
    for pairs, period, timeout in [("probe.period_ms=1000", 1000, 500), ("preset=wan", 2000, 2000),
                                   ("probe.period_ms=100 preset=wan", 100, 100)]:
        options = [f"--set={pair}" for pair in pairs.split()]
        real, simulated = (
            json.loads(execute([*command, *options], "duration 1\nboot none").stdout)["settings"]
            for command in (BENCH, [*BENCH[:3], "--json", "--simulate"]))
        differing = {key for key in real if real[key] != simulated.get(key)}
        assert differing <= {"label", "threads", "members_max", "key", "ring_salt"}, differing
        assert int(real["probe.period_ms"]) == period, real
        assert int(real["probe.timeout_max_ms"]) == timeout, real


def test_text_marks_slowed_time() -> None:
    done = execute([*BENCH[:-1], "--clock", "slowed"], "at 1 crash 7")
    assert re.search(r"Crash declared by all nodes +[\d.]+ slowed m?s", done.stdout), done
    assert not re.search(r"\d m?s\b(?![)])", done.stdout), done.stdout
    assert "scenario 0/8 slowed s" in done.stderr, done.stderr


def test_outside_files_are_removed() -> None:
    with tempfile.TemporaryDirectory() as work:
        done = execute([*BENCH, "--outside", "1", "--outside-dir", work, "--limit", "3",
                        "--clock", "slowed-bootstrap"], "")
        assert "bench.conf" in done.stderr and not list(Path(work).iterdir()), done


def test_isolation(fault: str, transport: str) -> None:
    """The member dies only if the fallback probes over TCP fail too."""
    report = run(f"settle\nat 0.1 {fault}", "--set", f"transport={transport}")
    assert report["impact"]["absences"]["real"] == 1, (fault, report)
    assert report["impact"]["wrong_rings"] == 0, (fault, report)
    assert any(point["flagged"] > 0 for point in report["timeline"]), (fault, report)
    if fault.startswith("pause"):  # with running timers, it would declare the others dead
        assert report["false_positives"] == 0 and report["outage_ms"]["count"] == 7, report


def test_delay() -> None:
    """The distant member later changes its own record, which is not the scenario's update."""
    report = run("period 1\nduration 12\nat 0 link-delay 7 90ms from not 7\nat 1 metadata 7")
    assert report["dissemination_ms"]["count"] == 7, report
    assert (report["updates"], report["undelivered"], report["verdicts"]) == (1, 0, 0), report
    assert report["dissemination_ms"]["median"] >= 80, report  # a lower bound holds at any speed


def test_hints(text: str) -> None:
    """Without hints, both crashes would rarely be probed before the end."""
    report = run(f"period 60\nduration 5\nat 1 crash 6..7 process\n{text}")
    assert report["flag_all_ms"]["count"] == 2, report


def test_lifecycle() -> None:
    report = run("settle\nat 0 start 0..6 through 0\nat 0 start 7 through -1\n"
                 "at 1 join 7 through 0\nat 3 leave 1\nat 3 restart 2\nat 4 restart 3 after 9")
    assert report["impact"]["reachable"]["members"] == 7, report
    assert report["impact"]["wrong_rings"] == 0 and report["crashes"] == 0, report


def test_actions_in_quick_succession() -> None:
    """Each action sees the previous one, although starting or stopping a node takes time."""
    for text in "at 1 restart 3\nat 1+1us crash 3", "at 1 crash 3\nat 1 crash 3":
        report = run(text)
        assert (report["crashes"], report["detect_ms"]["count"]) == (1, 7), (text, report)


def test_outside_member() -> None:
    """It is on the side of host 0, so it sees the other side die."""
    with tempfile.TemporaryDirectory() as work:
        scenario, config = Path(work, "cut.sim"), Path(work, "bench.conf")
        scenario.write_text(PREAMBLE + "duration 1h\nat 0 cut 7 from not 7")
        socket = f"{work}/mine.sock"

        def sees_partition() -> bool:
            done = subprocess.run([HENGE, "-s", socket, "check", "--json"], capture_output=True,
                                  check=False)
            return bool(done.stdout) and json.loads(done.stdout).get("dead") == 1

        processes = [subprocess.Popen([*BENCH, "--scenario", str(scenario), "--outside", "1",
                                       "--outside-dir", work])]
        try:
            wait_for(config.exists, "the configuration file")
            assert Path(work, "bench.key").stat().st_mode & 0o077 == 0
            processes.append(subprocess.Popen(
                [f"{TOOLS}/henged", "--config", str(config), "--name", "mine",
                 "--weight", "0", "--bind", "127.0.0.1:0", "--control", socket]))
            wait_for(sees_partition, "the death of n7")
            processes[0].terminate()
            assert processes[0].wait() < 0 and not list(Path(work).glob("bench.*"))
        finally:
            for process in processes:
                process.kill()
                process.wait()


def test_a_timeout_names_its_cause() -> None:
    """All nodes agree with each other in both cases, so their agreement explains nothing."""
    with tempfile.TemporaryDirectory() as work:
        command = [*BENCH, "--outside", "1", "--outside-dir", work, "--clock", "slowed-bootstrap"]
        done = execute([*command, "--limit", "3"], "")
        assert "9 members should be alive, but n0 sees 8" in done.stderr, done
        config = Path(work, "bench.conf")
        with ThreadPoolExecutor(1) as pool:
            bench = pool.submit(execute, [*command, "--limit", "15"], "period 1")
            wait_for(config.exists, "the configuration file")
            with subprocess.Popen([f"{TOOLS}/henged", "--config", str(config), "--name", "mine",
                                   "--ring-await-data=yes", "--bind", "127.0.0.1:0",
                                   "--control", f"{work}/mine.sock"]) as member:
                try:
                    done = bench.result()
                finally:
                    member.kill()
        assert "1 member is still joining the ring, such as mine" in done.stderr, done
        assert done.returncode == 1 and "--engine" in done.stderr, done


def main() -> None:
    faults = [("cut 7 from not 7 for 7", "auto"), ("cut 7 to not 7", "epoll"),
              ("cut not 7 to 7", "auto"), ("pause 7", "auto"), ("loss-out 7 100%", "auto")]
    hints = ["hints on", "at 2 hint 0 6\nat 2 hint 1 7"]
    tests = [test_refusals, test_crashes_match_the_simulator, test_delay, test_lifecycle,
             test_outside_member, test_outside_files_are_removed, test_text_marks_slowed_time,
             test_settings_match_the_simulator, test_actions_in_quick_succession,
             test_routes_avoid_a_broken_link, test_a_timeout_names_its_cause]
    with ThreadPoolExecutor(len(faults) + len(hints) + len(tests)) as pool:
        futures = [pool.submit(test) for test in tests]
        futures += [pool.submit(test_isolation, *fault) for fault in faults]
        futures += [pool.submit(test_hints, text) for text in hints]
    failures = [future.exception() for future in futures if future.exception()]
    assert not failures, "\n".join(map(repr, failures))


if __name__ == "__main__":
    main()
