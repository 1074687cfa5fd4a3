#!/usr/bin/env python3
"""henge bench cluster under mpirun, on four hosts that are namespaces with different clocks.

    bench_ranks.py [--nodes N] [CASE...]

Prints each report. Without --nodes, the cluster is small and its timers are short.
Tier: long for the cases in LONG, which run only if they are named."""
import argparse
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.namespaces import (BRIDGE_PROBE, create_bridge, create_host,  # noqa: E402
                                      enter_namespaces, shell)
from tests.harness.skipping import require_programs  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until, wait_for  # noqa: E402

RANKS = 4
SMALL = 14  # not divisible by RANKS
SHORT_TIMERS = ("--set", "probe.period_ms=200", "--set", "probe.timeout_max_ms=100")
BIND = ("--bind", "10.0.0.0/24")
BENCH = [f"{TOOLS}/henge", "bench", "cluster"]
# Stands in for rsh. The clocks are a day apart, and that of rank 0 is in the middle.
REMOTE_SHELL = """#!/bin/sh
host=$1
shift
days=$(((${host#host} + 2) % 4))
exec ip netns exec "$host" unshare --uts --ipc --time --fork --monotonic $((days * 86400)) \\
    sh -c "hostname $host; exec $*"
"""
# The victims are on the last rank.
SCENARIO = """duration 6
group rack last 2
at 0 mark
at 0 cut rack from not rack for 5
at 5.5 crash last 1
settle
"""


class Job:
    def __init__(self, nodes: int, *flags: str) -> None:
        hosts = ",".join(f"host{rank}" for rank in range(RANKS))
        timers = SHORT_TIMERS if nodes == SMALL else ()
        self.patience_s = PATIENCE_S + nodes
        self.began = time.monotonic()
        with open("output", "w") as output, open("log", "w") as log:
            self.mpirun = subprocess.Popen(
                ["mpirun", "-launcher", "rsh", "-launcher-exec", "/run/remote-shell", "-localhost",
                 "10.0.0.254", "-hosts", hosts, "-n", str(RANKS), *BENCH, "--nodes", str(nodes),
                 "--limit", str(self.patience_s), *timers, *flags],
                stdin=subprocess.DEVNULL, stdout=output, stderr=log)

    def text(self) -> str:
        return Path("log").read_text() + Path("output").read_text()

    def wait(self) -> int:
        code = self.mpirun.wait(self.patience_s)
        until(survivors)
        return code

    def report(self) -> dict[str, float]:
        assert self.wait() == 0, self.text()
        report = json.loads(Path("output").read_text())  # fails unless there is exactly one
        for row in report["rows"]:
            print(f"  {row['name']:48} {row['value']:12.3f} {row['unit']}")
        return {row["name"]: row["value"] for row in report["rows"]}

    def elapsed_ms(self) -> float:
        return 1000 * (time.monotonic() - self.began)

    def expect_failure(self, message: str) -> None:
        assert self.wait() != 0 and re.search(message, self.text()), self.text()
        assert "whole run" not in self.text(), self.text()

    def pid_once_formed(self, rank: int) -> int:
        wait_for(lambda: " s  update" in self.text() or self.mpirun.poll() is not None,
                 "the bootstrap", self.patience_s)
        assert self.mpirun.poll() is None, self.text()
        return int(re.findall(rf"rank {rank} is process (\d+) on host{rank}", self.text())[0])

    def signal_once_formed(self, rank: int, number: int) -> None:
        os.kill(self.pid_once_formed(rank), number)


def survivors() -> list[str]:
    """This script is the init process of its PID namespace, so it inherits every orphan."""
    lines = subprocess.check_output(["ps", "-eo", "pid=,state=,comm="], text=True).splitlines()
    return [line for line in lines if not re.match(r" *(1 |\d+ Z |\d+ . ps$)", line)]


def report(nodes: int) -> None:
    job = Job(nodes, *BIND, "--json", "--phases", "idle,update" + ",crash" * (nodes != SMALL),
              "--idle", "1" if nodes == SMALL else "15", "--updates", "1", "--crashes", "1")
    rows = job.report()
    assert (rows["setting: ranks"], rows["setting: machines"]) == (RANKS, 1)
    assert 0 < rows["ranks: clock error, at most"] < job.elapsed_ms()
    assert rows["update: max"] < job.elapsed_ms(), "the clocks were not converted"
    assert rows["ranks: CPU for MPI, per rank"] < 25, "the ranks spin"


def scenario(nodes: int) -> None:
    Path("faults").write_text(SCENARIO)
    job = Job(nodes, "--bind", "wire", "--json", "--scenario", "/run/faults", "--idle", "1")
    rows = job.report()
    assert rows["scenario: verdicts_on_faulty"] > 0, "the partition had no effect"
    assert rows["scenario: undetected"] == 0 and rows["scenario: impact.wrong_rings"] == 0
    assert 0 < rows["scenario: impact.settled_ms"] < job.elapsed_ms()


def start_long_run(nodes: int) -> Job:
    return Job(nodes, *BIND, "--phases", "update", "--updates", "1000", "--idle", "1")


def kill(nodes: int, rank: int) -> None:
    job = start_long_run(nodes)
    job.signal_once_formed(rank, signal.SIGKILL)
    job.expect_failure(f"RUNNING AT host{rank}|rank {rank} has not responded|has lost contact")
    print(job.text())


def killed_worker(nodes: int) -> None:
    kill(nodes, 2)


def killed_rank_0(nodes: int) -> None:
    kill(nodes, 0)


def unreported_kill(nodes: int) -> None:
    """The launcher on the victim's host is stalled, so rank 0 is the first to notice."""
    job = start_long_run(nodes)
    victim = job.pid_once_formed(2)
    launcher = int(subprocess.check_output(["ps", "-o", "ppid=", str(victim)]))
    os.kill(launcher, signal.SIGSTOP)
    os.kill(victim, signal.SIGKILL)
    message = "rank 0 has lost contact with rank 2|rank 2 has not responded"
    wait_for(lambda: re.search(f"{message}|Abort", job.text()), "the run to abort", job.patience_s)
    with contextlib.suppress(ProcessLookupError):
        os.kill(launcher, signal.SIGCONT)
    job.expect_failure(message)
    print(job.text())


def bad_usage(nodes: int) -> None:
    Job(nodes).expect_failure("select a network with --bind")
    Job(nodes, "--bind", "10.0.0.0/30").expect_failure("rank 3 has no IPv4 address")
    job = Job(nodes, *BIND, "--clock", "slowed")
    job.expect_failure("several ranks")
    assert job.text().count("several ranks") == 1, job.text()


def different_scenarios(nodes: int) -> None:
    for rank in range(2):
        Path(f"copy{rank}").write_text(f"duration 1\nloss {rank}%\n")
    bench = ["-n", "1", *BENCH, "--nodes", str(nodes), "--idle", "1", "--scenario"]
    done = subprocess.run(["mpirun", *bench, "copy0", ":", *bench, "copy1"], capture_output=True,
                          text=True, stdin=subprocess.DEVNULL, timeout=PATIENCE_S)
    assert done.returncode != 0 and "its scenario differs" in done.stderr, done


def without_mpich(nodes: int) -> None:
    """Hides the library in a mount namespace."""
    libraries = subprocess.check_output(["/sbin/ldconfig", "-p"], text=True)
    paths = re.findall(r"=> (\S+/libmpi(?:ch)?\.so\.12)$", libraries, re.M)
    hide = "".join(f"mount --bind /dev/null {path}; " for path in paths)
    hidden = ["unshare", "--mount", "sh", "-ec", hide + 'exec "$@"', "sh"]
    bench = [*BENCH, "--nodes", str(nodes), "--phases", "idle", "--idle", "1"]
    subprocess.run([*hidden, *bench, "--help"], check=True, stdout=subprocess.DEVNULL)
    done = subprocess.run(["mpirun", "-n", "2", *hidden, *bench], capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, timeout=PATIENCE_S)
    assert done.returncode != 0 and "install MPICH" in done.stderr, done
    assert "bootstrap" not in done.stderr, done


def all_phases(nodes: int) -> None:
    rows = Job(nodes, *BIND, "--json", "--idle", "1", "--updates", "1", "--crashes", "1",
               "--changes", "1", "--restart-s", "3", "--churn", "4", "--duration", "5").report()
    phases = {re.split("[ :]", name)[0] for name in rows}
    assert phases >= {"single", "crash", "join", "restart", "kill", "churn", "hint", "flood"}


def suspended_rank(nodes: int) -> None:
    job = Job(nodes, *BIND, "--json", "--phases", "update", "--updates", "5", "--idle", "1")
    pid = job.pid_once_formed(2)
    os.kill(pid, signal.SIGSTOP)
    time.sleep(1)
    os.kill(pid, signal.SIGCONT)
    job.report()
    assert json.loads(Path("output").read_text())["suspended"], job.text()


def stalled_rank(nodes: int) -> None:
    for rank in (2, 0):
        job = start_long_run(nodes)
        job.signal_once_formed(rank, signal.SIGSTOP)
        job.expect_failure(f"rank {rank} has not responded")


def stalled_launcher(nodes: int) -> None:
    """The ranks must exit even if mpirun neither notices the kill nor answers MPI_Abort."""
    job = start_long_run(nodes)
    job.pid_once_formed(0)
    launchers = [int(line.split()[0]) for line in survivors() if re.search("mpirun|hydra", line)]
    for pid in launchers:
        os.kill(pid, signal.SIGSTOP)
    job.signal_once_formed(0, signal.SIGKILL)
    ranks = re.findall(r"is process (\d+)", job.text())
    until(lambda: [line for line in survivors() if line.split()[0] in ranks])
    for pid in launchers:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)
    job.expect_failure("RUNNING AT host|has not responded|has lost contact")


SHORT = [report, scenario, killed_worker, killed_rank_0, unreported_kill, bad_usage,
         different_scenarios, without_mpich]
LONG = [all_phases, suspended_rank, stalled_rank, stalled_launcher]


def create_hosts() -> None:
    create_bridge()
    names = f"127.0.0.1 localhost {os.uname().nodename}\n"
    for rank in range(RANKS):
        create_host(f"host{rank}", f"10.0.0.{rank + 1}")
        names += f"10.0.0.{rank + 1} host{rank}\n"
    Path("hosts").write_text(names)
    Path("remote-shell").write_text(REMOTE_SHELL)
    shell("chmod +x remote-shell && mount --bind hosts /etc/hosts && mount -t tmpfs none /dev/shm")
    # MPICH's transport would otherwise notice the shared kernel, and bypass the network.
    os.environ["UCX_TLS"] = "tcp,self"


def main() -> None:
    cases = {case.__name__: case for case in SHORT + LONG}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=SMALL)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(cases))
    options = parser.parse_args()
    if unknown := set(options.cases) - set(cases):
        parser.error(f"unknown case: {', '.join(unknown)}")
    require_programs("mpirun", "mpichversion")
    enter_namespaces(BRIDGE_PROBE + " && unshare --time --fork true")
    create_hosts()
    for case in [cases[name] for name in options.cases] or SHORT:
        print(case.__name__, flush=True)
        case(options.nodes)


if __name__ == "__main__":
    main()
