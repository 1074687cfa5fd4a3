"""What ring.policy = storage promises: the scenarios of each promise, and its targets.

A row's seeds take its variants and the layouts in turn, and draw everything else."""
import argparse
import json
import math
import random
import shlex
import subprocess
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from stability_cases import AGREEMENT_MS, WRONG_RINGS, Figure, Report

DELAY_S = 600  # the policy's ring.removal_delay_ms
NODES_MIN, NODES_MAX = 6, 200
LINE = "{:10} {:24} {:>8} {:>7}  {}"
Variables = dict[str, object]
Variant = tuple[str, Variables]  # a scenario and its variables


@dataclass(frozen=True)
class Row:
    variants: Callable[[random.Random, int], Sequence[Variant]]  # for a removal delay in seconds
    figures: Sequence[Figure]
    needs_removal: bool = False


def outage(fault: str, hosts: str, length_s: float, **more: object) -> Variant:
    return "storage-outage", {"WHO": hosts, "CUT": "none", fault: "inside", "FOR": length_s, **more}


def minority(draw: random.Random) -> str:
    return draw.choice(["third", "1 random", f"last {draw.randint(5, 40)}%"])


def short_faults(draw: random.Random, _: int) -> list[Variant]:
    hosts = draw.choice([minority(draw), "upper"])
    length_s = draw.choice([15, draw.randint(1, 15)])
    return [outage("CUT", hosts, length_s),
            outage("PAUSE", hosts, length_s),
            outage("CUT", hosts, length_s, WAY="to"),
            outage("CUT", hosts, length_s, WAY="to", CUT="outside"),
            outage("PAUSE", "rest", length_s)]


def outages(draw: random.Random, delay_s: int) -> list[Variant]:
    hosts, length_s = minority(draw), draw.choice([delay_s, draw.randint(20, delay_s)])
    late = {"WAIT": 2 * delay_s}
    return [outage("CRASH", hosts, length_s),
            ("storage-restarts", {"ROLL": "none", "FIRST": "all", "OVER": 20}),
            ("storage-restarts", {"ROLL": "none", "FIRST": "east", "SECOND": "west",
                                  "THIRD": "north", "OVER": 40}),
            ("storage-restarts", {}),
            outage("CUT", hosts, length_s),
            outage("PAUSE", hosts, length_s),
            ("storage-newcomers", {**late, "HOW": draw.choice(["kept", "blank"])})]


def losses(_: random.Random, delay_s: int) -> list[Variant]:
    return [("storage-loss", {"AFTER": delay_s + 60})]


def zone_failures(draw: random.Random, delay_s: int) -> list[Variant]:
    pace = {"DOWN": delay_s + 60, "RETURN": draw.choice([0, draw.randint(1, 120)])}
    slowly = draw.randint(delay_s, 4 * delay_s)
    return [("storage-zone", {**pace, "FAIL": slowly}),
            ("storage-zone", {**pace, "FAIL": 0, "WHO": "third except last 30%"}),
            ("storage-zone", {**pace, "FAIL": draw.randint(1, delay_s)}),
            ("storage-zone", {**pace, "FAIL": 0}),
            ("storage-zone", {**pace, "FAIL": slowly, "WHO": "third except last 10%"})]


def partitions(draw: random.Random, delay_s: int) -> list[Variant]:
    return [outage("CUT", minority(draw), 6 * delay_s)]


ALWAYS = [Figure("violations", "violations_count", 0), Figure("disagreement", "views_at_end", 1)]
STORAGE_ROWS = {
    "short": Row(short_faults, [
        Figure("deaths", "verdicts", 0),
        Figure("new rings", "ring_versions_max", 0),
        Figure("  on faulty nodes", "ring_versions_max_faulty", 0),
        Figure("absences", "impact.absences.counted", 0)]),
    "outage": Row(outages, [
        Figure("copies moved", "copies.moved_max", 0)]),
    "loss": Row(losses, [
        Figure("different rings", "impact.reachable.rings", 1),
        WRONG_RINGS,
        Figure("others' copies moved", "copies.reshuffled_max", 0)], needs_removal=True),
    "zone": Row(zone_failures, [
        Figure("max load", "copies.load_max", 2.5),
        Figure("  in the next ring", "copies.next_load_max", 2.5),
        WRONG_RINGS]),
    "partition": Row(partitions, [
        Figure("minority's new rings", "impact.minority_rings", 0),
        Figure("one ring, ms", "impact.settled_ms", AGREEMENT_MS),
        Figure("one table, ms", "converged_ms", AGREEMENT_MS)]),
}


def layout_of(seed: int, draw: random.Random, sizes: Sequence[int]) -> tuple[int, int]:
    """Returns the numbers of members and of zones. Small clusters are drawn more often."""
    nodes = (draw.choice(sizes) if sizes
             else round(math.exp(draw.uniform(math.log(NODES_MIN), math.log(NODES_MAX)))))
    layouts = [(nodes, 3), (nodes, 1), (nodes, nodes), *([] if sizes else [(6, 3)])]
    return layouts[(seed - 1) % len(layouts)]


def command_of(options: argparse.Namespace, name: str, seed: int) -> list[str]:
    draw = random.Random(f"{name} {seed}")
    nodes, zones = layout_of(seed, draw, options.nodes or ())
    if STORAGE_ROWS[name].needs_removal and zones == 3 and nodes in (7, 8):
        nodes = 9  # the last member of a zone of two would get over twice its share
    variants = STORAGE_ROWS[name].variants(draw, options.delay)
    scenario, variables = variants[(seed - 1) % len(variants)]
    variables = {**variables, "ZONES": zones, "POLICY": options.policy,
                 "HINTS": draw.choice(options.hints)}
    delay = [f"--set=ring.removal_delay_ms={options.delay}s"] if options.delay != DELAY_S else []
    return [str(options.sim), "--scenario", scenario, "--nodes", str(nodes), "--seed", str(seed),
            *(f"--var={key}={value}" for key, value in variables.items()), *delay]


def report_of(command: list[str]) -> Report:
    """The simulator exits with 1 after a violation, which the report then lists."""
    done = subprocess.run([*command, "--json", "--shrink", "0"], stdout=subprocess.PIPE, text=True)
    if done.returncode != 1:
        done.check_returncode()
    report: Report = json.loads(done.stdout)
    return report


def check_row(options: argparse.Namespace, name: str) -> int:
    """Prints the row, and returns the number of missed targets."""
    commands = [command_of(options, name, options.seed + i) for i in range(options.seeds)]
    with ThreadPoolExecutor(options.jobs) as pool:
        reports = list(pool.map(report_of, commands))
    if options.save:
        print(json.dumps({"case": name, "reports": reports}), file=options.save, flush=True)
    missed = 0
    for figure in [*STORAGE_ROWS[name].figures, *ALWAYS]:
        values = [value for report in reports if (value := figure.read(report)) is not None]
        assert figure.limit is not None and len(values) == len(reports), figure.path
        failed = [command for command, value in zip(commands, values) if value > figure.limit]
        outcome = (f"MISSED in {len(failed)} of {len(values)}, first: {shlex.join(failed[0])}"
                   if failed else "ok")
        print(LINE.format(name, figure.label, f"{max(values):.4g}", f"{figure.limit:g}", outcome),
              flush=True)
        name = ""
        missed += bool(failed)
    return missed


def check_storage_rows(options: argparse.Namespace) -> int:
    """Returns the number of missed targets."""
    print(LINE.format("row", "result", "worst", "target", f"({options.seeds} seeds, policy "
                      f"{options.policy}, removal delay {options.delay} s)"), flush=True)
    return sum(check_row(options, name) for name in options.rows or STORAGE_ROWS)
