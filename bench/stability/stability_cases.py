"""The rows of the table: the scenarios that each one runs, and their targets."""
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf
from typing import Any, Optional

Report = Mapping[str, Any]  # as from henge sim --json
AGREEMENT_MS = 5000
REJOIN_HOLD_MS = 5000  # the default of ring.rejoin_hold_ms


@dataclass(frozen=True)
class Figure:
    """A number in a report, of which less is better."""
    label: str
    path: str
    limit: Optional[float] = None  # in every run
    of_baseline: Optional[float] = None  # a limit on the ratio of its mean to the baseline's
    divisor: Optional[str] = None  # another path

    def read(self, report: Report) -> Optional[float]:
        """Returns None if this kind of run does not measure it."""
        value = look_up(report, self.path)
        if value is None or self.divisor is None:
            return value
        divisor = look_up(report, self.divisor)
        return value / divisor if divisor else inf


@dataclass(frozen=True)
class Case:
    name: str
    scenario: str
    variables: Mapping[str, str]
    figures: Sequence[Figure]
    takes_hints: bool = True
    flags: Sequence[str] = ()


def look_up(report: Report, path: str) -> Optional[float]:
    """A time that is null was never reached, so it is infinite."""
    value: Any = report
    for key in path.split("."):
        if key not in value:
            return None
        value = value[key]
    return inf if value is None else float(value)


def keys_moved(label: str, scope: str) -> Figure:
    return Figure(label, f"impact.{scope}.keys_moved", 1.05,
                  divisor=f"impact.{scope}.keys_necessary")


MISSED_ABSENCES = Figure("missed absences", "impact.absences.missed", 0)
WRONG_RINGS = Figure("wrong final rings", "impact.wrong_rings", 0)
UNNOTICED = [Figure("deaths", "impact.reachable.dead", 0),
             Figure("new rings", "impact.reachable.rings", 0)]
CONFINED = [Figure("healthy flagged", "impact.majority.flagged", 0),
            Figure("healthy left ring", "impact.majority.left_ring", 0),
            Figure("false absences", "impact.absences.false_majority", 0),
            MISSED_ABSENCES, WRONG_RINGS]
DETECTED = [*CONFINED, Figure("crash undetected", "undetected", 0)]


def meeting(hold_ms: int) -> list[Figure]:
    return [Figure("agreement, ms", "impact.settled_ms", AGREEMENT_MS + hold_ms),
            MISSED_ABSENCES, keys_moved("moved/necessary", "reachable")]


ROWS = {
    "cut": [
        Case("zone cut, 1.5 s", "short-cut", {"FOR": "1.5"}, UNNOTICED),
        Case("zone cut, 2 s", "short-cut", {"FOR": "2"}, UNNOTICED),
        Case("zone cut, 2 s, outbound", "short-cut", {"FOR": "2", "WAY": "to"}, UNNOTICED),
        Case("zone cut, 2 s, inbound", "short-cut", {"FOR": "2", "WAY": "to", "SIDE": "outside"},
             UNNOTICED),
        Case("rack cut, 2 s", "short-cut", {"FOR": "2", "WHO": "last 4%"}, UNNOTICED),
        Case("half cut, 2 s", "short-cut", {"FOR": "2", "WHO": "last 50%"}, UNNOTICED)],
    "return": [
        # A member that was alone stays JOINING for 60 periods after its probes have recovered.
        Case("rack returns", "rack-returns", {"AFTER": "120"}, CONFINED),
        Case("rack returns, crash", "rack-returns", {"AFTER": "120", "CRASH": "1"}, DETECTED),
        Case("zone returns", "zone-returns", {"FOR": "40"}, CONFINED),
        Case("zone returns, crash", "zone-returns", {"FOR": "40", "CRASH": "1"}, DETECTED)],
    "meet": [
        Case("50/50 meet", "sides-meet", {}, meeting(0)),
        Case("70/30 meet", "sides-meet", {"SHARE": "30%"},
             [*meeting(REJOIN_HOLD_MS), keys_moved("  in the majority", "majority")]),
        Case("thirds meet", "thirds-meet", {}, meeting(REJOIN_HOLD_MS))],
    "half-crash": [
        Case("half crash", "half-crash", {},
             [Figure("different rings", "impact.reachable.rings", 30), WRONG_RINGS,
              Figure("final ring, ms", "impact.settled_ms"),
              Figure("converged, ms", "converged_ms", of_baseline=1)])],
    "routers": [Case("routers return", "routers-return", {}, CONFINED)],
    "regions": [Case("three regions, crash", "three-regions", {"CRASH": "1"}, DETECTED)],
    "cost": [
        Case("single crash", "half-crash", {"SHARE": "1", "AFTER": "15"},
             [Figure("detection, ms", "detect_all_ms.max", of_baseline=1.1),
              Figure("final ring, ms", "impact.settled_ms"),
              Figure("bytes/node/s", "bytes_per_node_s.mean", of_baseline=1.1)]),
        Case("idle", "quiescent", {},
             [Figure("bytes/node/s", "bytes_per_node_s.mean", of_baseline=1.1)],
             takes_hints=False, flags=("--duration", "120")),
        Case("bootstrap", "bootstrap", {},
             [Figure("converged, ms", "converged_ms", of_baseline=1.1),
              Figure("bytes/node/s", "bytes_per_node_s.mean", of_baseline=1.1)],
             takes_hints=False, flags=("--duration", "10"))],
}
