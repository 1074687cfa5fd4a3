#!/usr/bin/env python3
"""bench_engine.py QUORUM_STORE: `henge bench cluster --engine` runs the user's processes."""
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.waiting import wait_for  # noqa: E402

STORE = shlex.quote(sys.argv[1]) + " $BENCH_IP:18000"
HENGED = shlex.quote(f"{TOOLS}/henged")
CHECKER = shlex.quote(str(HERE.parents[1] / "examples/quorum/check-reads")) + " 18000"
MOCK = shlex.join([sys.executable, str(HERE / "bench_engine_store.py"), "18000"])
PREAMBLE = "nodes 6\nrouters not last 3\nduration 1\n"


def processes_of(work):
    """The state of each process that a run has started, found by a variable that all inherit."""
    states = {}
    for process in Path("/proc").glob("[0-9]*"):
        try:
            variables = (process / "environ").read_bytes().split(b"\0")
            if f"TMPDIR={work}".encode() in variables:
                name = dict(v.partition(b"=")[::2] for v in variables).get(b"HENGE_NAME", b"")
                command, state = re.search(r"\((.*)\) (.)", (process / "stat").read_text()).groups()
                states[int(process.name)] = (name.decode(), command, state)
        except OSError:
            pass
    return states


@contextmanager
def started(text, *options, preamble=PREAMBLE):
    with tempfile.TemporaryDirectory(prefix="engine.") as work:
        Path(work, "test.sim").write_text(preamble + text)
        command = [f"{TOOLS}/henge", "bench", "cluster", "--idle", "1", "--threads", "1",
                   "--scenario", "test.sim", "--output", "run.json", *options]
        # A server that inherited this key file, of some other cluster, could not start.
        environment = os.environ | {"TMPDIR": work, "HENGE_KEY_FILE": "/nonexistent"}
        with subprocess.Popen(command, cwd=work, env=environment, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, start_new_session=True) as bench:
            try:
                yield bench, Path(work)
            finally:
                bench.kill()
        wait_for(lambda: not processes_of(work), "all processes to exit")


def run(text, *options, code=0, preamble=PREAMBLE):
    """Returns the output, and the scenario's report."""
    with started(text, *options, preamble=preamble) as (bench, work):
        output = bench.communicate()[0]
        assert bench.returncode == code, output
        assert not processes_of(work), output
        assert bool(list(work.glob("henge-engine.*"))) == (code == 1), output
        saved = work / "run.json"
        return output, json.loads(saved.read_text()).get("scenario") if saved.exists() else None


def test_refusals():
    between = "would affect the traffic between servers"
    for text, options, message in [
            ("at 0 cut 5 from not 5", [], between), ("at 0 deaf 5", [], between),
            ("at 0 loss 5%", [], between), ("loss 5%", [], between), ("latency 5ms", [], between),
            ("at 0 cut 5 from 0", [], "all servers or none"),
            ("at 0 leave 5", [], "only routers"),
            ("routers none", [], "routers not last 5"), ("routers 1..3", [], "routers not last 5"),
            ("boot none", [], "needs a cluster to join"),
            ("", ["--outside", "1"], "cannot be combined"),
            ("", ["--clock", "slowed"], "cannot share the slowed clock"),
            ("", ["--client", ""], "need a command")]:
        output, _ = run(text, "--engine", "true", *options, code=2)
        assert message in output, output
    assert "--client needs --engine" in run("", "--client", "true", code=2)[0]


def test_the_documented_scenario_is_accepted():
    """page_benchmark_engines runs it in full."""
    scenario = (HERE.parents[1] / "examples/quorum/faults.sim").read_text()
    for nodes in "100", "1000":
        run(scenario, "--engine", STORE, "--nodes", nodes, "--dry-run", preamble="")


def test_the_example_survives_every_fault():
    output, report = run("set ring.policy storage\nset vnodes 8\nduration 6\nsettle\n"
                         "at 1 restart 4 after 1\nat 3 pause 3 for 1\nat 5 restart 5 blank",
                         "--engine", STORE, "--client", CHECKER)
    assert re.search(r"client exited with code 0: [1-9]\d* correct reads", output), output
    assert [[server[key] for key in ("name", "starts", "crashes", "pauses", "wipes")]
            for server in report["servers"]] == [
                ["n3", 1, 0, 1, 0], ["n4", 2, 1, 0, 0], ["n5", 2, 1, 0, 1]], report
    # The store is complete before the first fault, and none of these faults changes its ring.
    assert report["impact"]["reachable"]["rings_per_node"] == 0, report
    assert re.search(r"n5 +2 +1 +0 +1 +\d", output), output


def test_each_start_gets_its_settings_and_its_disk():
    """The scenario is over before the second starts, so settling has to wait for them."""
    record = ('[ -n "$HENGE_TOPOLOGY_INIT_MEMBERS" ] || sleep 0.6; '
              'echo $HENGE_NAME $HENGE_ZONE ${HENGE_TOPOLOGY_INIT_MEMBERS:-0} $HENGE_GOSSIP_FANOUT '
              '$(ls "$HENGE_DATA_DIR" | grep -c marker) >>starts; touch "$HENGE_DATA_DIR/marker"; ')
    with started("zones 2\nsettle\nat 0.5 restart 3\nat 0.5 restart 4 blank", "--set",
                 "gossip.fanout=5", "--engine", record + HENGED) as (bench, work):
        output = bench.communicate()[0]
        assert bench.returncode == 0, output
        assert sorted((work / "starts").read_text().splitlines()) == [
            "n3 z1 0 5 1", "n3 z1 3 5 0", "n4 z0 0 5 0", "n4 z0 3 5 0", "n5 z1 3 5 0"]


def test_the_report_includes_the_servers():
    _, report = run("period 200ms\nsettle\nat 0 crash 5", "--engine", HENGED)
    assert (report["crashes"], report["undetected"]) == (1, 0), report
    assert report["detect_ms"]["count"] >= 3 and report["requests"]["failed_peak"] > 0.3, report
    assert report["impact"]["reachable"]["members"] == 5, report
    assert report["impact"]["wrong_rings"] == 0 and report["timeline"][-1]["agreement"] == 1, report


def test_a_router_is_cut_from_the_servers():
    text = "period 200ms\nduration 1h\nat 0 cut 2 from not 2"
    with started(text, "--engine", HENGED) as (_, work):
        def status():
            socket = next(work.glob("henge-engine.*/n5.sock"), "none")
            done = subprocess.run([f"{TOOLS}/henge", "-s", socket, "check", "--json"],
                                  capture_output=True, check=False)
            return json.loads(done.stdout) if done.stdout.startswith(b"{") else {}
        wait_for(lambda: status().get("dead") == 1, "the death of n2", interval_s=0.5)


def test_no_process_survives(number):
    """Each server has a child and a daemon, and one is paused, when the benchmark is signaled."""
    engine = f"(setsid sleep 999 &); sleep 999 & {HENGED} & wait"
    with started("duration 1h\nat 0 pause 4\nat 0 crash 5", "--engine", engine,
                 "--client", "setsid sleep 999") as (bench, work):
        def has_settled():
            states = sorted(entry for entry in processes_of(work).values()
                            if entry[1] in ("sleep", "henged"))
            return [(name, state == "T") for name, _, state in states] == [
                ("", False), *3 * [("n3", False)], *3 * [("n4", True)]]
        wait_for(has_settled, "the pause and the crash to reach every process", interval_s=0.5)
        os.killpg(bench.pid, number)
        assert bench.wait() == -number


def test_failures_are_explained():
    output, _ = run("", "--engine", r"printf 'no \033[1m disk\n'; exit 7", code=1)
    assert "exited by itself, with code 7\n    no \\x1b[1m disk" in output, output
    output, _ = run("", "--engine", "sleep 999", "--limit", "3", "--clock", "slowed-bootstrap",
                    code=1)
    assert "6 members should be alive, but n0 sees 3" in output, output


def test_a_client_in_the_background(code):
    """It exits only after its shell has, and after the scenario."""
    client = (f"exec 3<&0; (cat <&3; while kill -0 $$; do sleep 0.1; done; exit {code}) & "
              "(while kill -0 $$; do sleep 0.1; done) &")
    output, report = run("", "--engine", HENGED, "--client", client, code=1 if code else 0,
                         preamble="nodes 2\nrouters 0\nduration 1\n")
    assert report["client"]["exit_code"] == code, output


def test_the_checker(defect, verdict):
    """The client runs until it has found the defect, or else for the length of the scenario."""
    output, report = run("duration 2m" if verdict else "duration 3",
                         "--engine", f"{MOCK} {defect} & {HENGED}", "--client", CHECKER,
                         code=1 if verdict else 0, preamble="nodes 2\nrouters 0\n")
    assert re.search(verdict or r"[1-9]\d* correct reads", report["client"]["last_line"]), output


def main():
    tests = [(test_the_example_survives_every_fault,), (test_the_report_includes_the_servers,),
             (test_each_start_gets_its_settings_and_its_disk,), (test_failures_are_explained,),
             (test_a_router_is_cut_from_the_servers,), (test_refusals,),
             (test_the_documented_scenario_is_accepted,),
             (test_no_process_survives, signal.SIGKILL), (test_no_process_survives, signal.SIGTERM),
             (test_a_client_in_the_background, 0), (test_a_client_in_the_background, 3),
             (test_the_checker, "loses", "expected 'value.*, but got nothing"),
             (test_the_checker, "revives", "expected nothing, but got 'value"),
             (test_the_checker, "is-stale", "expected 'value.*, but got 'value"),
             (test_the_checker, "is-unsure", None)]
    with ThreadPoolExecutor(4) as pool:
        futures = [pool.submit(*test) for test in tests]
    failures = [f"{test[0].__name__}{test[1:]}: {future.exception()!r}"
                for test, future in zip(tests, futures) if future.exception()]
    assert not failures, "\n".join(failures)


if __name__ == "__main__":
    main()
