"""The comparison with memberlist: its scenarios, and its program. See bench/peers/README.md."""
import os
import subprocess
from pathlib import Path

from tests.harness import ROOT
from stability_cases import WRONG_RINGS, Case, Figure

DEBIAN = Path(os.environ.get("HENGE_PEERS_ROOT", "/")).resolve()  # has Go and memberlist
GO_PATH = DEBIAN / "usr/share/gocode"
GO = DEBIAN / "usr/bin/go"
CPU_WAIT = Figure("CPU wait, %", "cpu_wait_percent")
CUT = [Figure("flagged", "impact.reachable.flagged"),
       Figure("deaths", "impact.reachable.dead"),
       Figure("healthy flagged", "impact.majority.flagged"),
       Figure("healthy dead", "impact.majority.dead"),
       Figure("final ring, ms", "impact.settled_ms"),
       WRONG_RINGS, CPU_WAIT]
RETURN = [Figure("rack dead, ms", "partition_detected_ms"),
          Figure("healthy flagged", "impact.majority.flagged"),
          Figure("healthy dead", "impact.majority.dead"),
          Figure("all alive, ms", "rejoined_ms"),
          Figure("final ring, ms", "impact.settled_ms"),
          WRONG_RINGS, CPU_WAIT]
PARTIAL = [Figure("failed requests, %", "failed_percent"),
           Figure("deaths", "impact.reachable.dead"), CPU_WAIT]
COMPARED_ROWS = {
    "cut": [Case("zone cut, 2 s", "short-cut", {"FOR": "2"}, CUT),
            # Shows the price of detecting failures sooner.
            Case("zone cut, 5 s", "short-cut", {"FOR": "5", "AFTER": "60"}, CUT),
            Case("partial cut", "partial-cut", {}, PARTIAL)],
    # With 100 members, each memberlist node exchanges its full state every 90 s.
    "return": [Case("rack returns", "rack-returns", {"AFTER": "180"}, RETURN)],
}
POLICY_FIGURES = [Figure("failed requests, %", "failed_percent"),
                  Figure("copies moved, %", "copies_percent"),
                  Figure("first move, s", "first_move_s"), WRONG_RINGS, CPU_WAIT]
POLICY_CASES = [
    *(Case(f"zone cut, {length} s", "short-cut", {"FOR": str(length), "AFTER": "90"},
           POLICY_FIGURES) for length in (5, 15, 60)),
    Case("partial cut, 60 s", "partial-cut", {"FOR": "60", "AFTER": "30"}, POLICY_FIGURES),
    # The storage policy removes the member after ten minutes.
    Case("member lost", "half-crash", {"SHARE": "1", "AFTER": "660"}, POLICY_FIGURES)]


def build_memberlist() -> Path:
    """Returns a directory that looks like a build of henge, but whose daemon runs memberlist."""
    if not GO.exists() or not (GO_PATH / "src/github.com/hashicorp/memberlist").exists():
        raise FileNotFoundError("Go or memberlist is not installed; run tools/setup --peers")
    build = ROOT / "build/peers/memberlist-daemon"
    settings = {"GOPATH": str(GO_PATH), "GO111MODULE": "off", "GOFLAGS": "", "GOPROXY": "off"}
    subprocess.run([GO, "build", "-o", build / "tools/henged", "."], check=True,
                   cwd=ROOT / "bench/peers/memberlist/daemon", env=os.environ | settings)
    return build
