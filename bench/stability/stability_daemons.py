"""Runs a scenario's cuts and crashes on encrypted henged processes, each in a network namespace.

bench/stability/run starts this file in private namespaces, with two build directories that the
hosts take in turn. It reads the output of `henge sim --actions`, and prints those fields of the
simulator's report that the daemons' events reveal. Absences are not among them."""
import functools
import itertools
import json
import os
import re
import socket
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any, Optional

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import Daemon  # noqa: E402
from tests.harness.namespaces import create_bridge, pin_neighbors  # noqa: E402
from tests.harness.process import ignore_inherited_settings  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402
from stability_requests import REPLICAS, failed_share  # noqa: E402

PORT = 7946
QUIET_S = 5  # without any event, before the cut
CONNECT_S = 0.5
ADAPT_S = 10  # into a cut, before requests are counted
SAMPLE_S = 0.25
# Tries one connection for each line of input, which is its timeout.
TCP_PROBE = """import socket, sys
for line in sys.stdin:
    with socket.socket() as client:
        client.settimeout(float(line))
        print(client.connect_ex((sys.argv[1], int(sys.argv[2]))) == 0, flush=True)
"""


def hosts_of(text: str) -> range:
    first, last, step = re.findall(r"(\d+)(?:\.\.(\d+))?(?:/(\d+))?", text)[0]
    return range(int(first), int(last or first) + 1, int(step or 1))


class Plan:
    """One partition, and perhaps crashes after it. Times are seconds since it has healed, or since
    the mark if there is none."""

    def __init__(self, actions: str) -> None:
        settings = dict(re.findall(r"^(nodes|zones|seed|profile|duration) (\w+)", actions, re.M))
        cuts = re.findall(r"at (\d+)ns cut (\S+) to (\S+) for (\d+)ns", actions)
        cut_ns = int(cuts[0][3]) if cuts else 0
        began_ns = int(cuts[0][0] if cuts else re.findall(r"at (\d+)ns mark", actions)[0])
        healed_ns = began_ns + cut_ns
        self.nodes, self.zones = int(settings["nodes"]), int(settings.get("zones", 1))
        self.seed, self.profile = int(settings["seed"]), settings["profile"]
        self.cuts = [(hosts_of(source), hosts_of(target)) for _, source, target, _ in cuts]
        self.cut_s = cut_ns / 1e9
        self.end_s = (int(settings["duration"].removesuffix("ns")) - healed_ns) / 1e9
        self.crashes = {int(host): (int(at_ns) - healed_ns) / 1e9
                        for at_ns, host in re.findall(r"at (\d+)ns crash (\d+)$", actions, re.M)}

    def are_linked(self, one: int, other: int) -> bool:
        return not any((one in source and other in target) or (other in source and one in target)
                       for source, target in self.cuts)

    def is_healthy(self, host: int) -> bool:
        """Host 0 is always on the larger side."""
        return host not in self.crashes and self.are_linked(0, host)


class Member(Daemon):
    def __init__(self, number: int, build: str) -> None:
        super().__init__(f"n{number}", host=f"10.0.0.{number + 1}", tools=f"{build}/tools")
        self.number = number
        self.lines: list[str] = []
        self.listings: list[list[dict[str, Any]]] = []  # of members, during the cut
        self.follower = threading.Thread(target=self.follow, daemon=True)

    def send(self, **request: object) -> socket.socket:
        client = socket.socket(socket.AF_UNIX)
        client.connect(self.control)
        client.sendall(json.dumps(request).encode() + b"\n")
        return client

    def follow(self) -> None:
        with self.send(verb="events", follow=True) as client:
            for line in client.makefile():
                self.lines.append(line)

    def events(self, *kinds: str) -> list[dict[str, Any]]:
        return [event for event in map(json.loads, self.lines) if event.get("event") in kinds]

    def subjects(self, *kinds: str) -> set[str]:
        return {event["name"] for event in self.events(*kinds)}

    def cpu_wait_s(self) -> float:
        """How long its threads have been ready to run without getting a CPU."""
        files = Path(f"/proc/{self.child.pid}/task").glob("*/schedstat")
        return sum(int(file.read_text().split()[1]) for file in files) / 1e9

    def owners(self) -> set[str]:
        self.check()
        try:
            with self.send(verb="ring") as client:
                client.settimeout(PATIENCE_S)
                return {owner["name"] for owner in json.load(client.makefile())["members"]}
        except (FileNotFoundError, ConnectionRefusedError):
            return set()


def form(plan: Plan, builds: list[str]) -> list[Member]:
    members = [Member(i, builds[(i + plan.seed) % 2]) for i in range(plan.nodes)]
    secrets = {"HENGE_KEY": os.urandom(32).hex(), "HENGE_RING_SALT": os.urandom(16).hex()}
    for member in members:
        pin_neighbors(member.name, member.number + 1, plan.nodes)
        member.start("--name", member.name, "--bind", f"{member.host}:{PORT}",
                     "--zone", f"z{member.number % plan.zones}", "--profile", plan.profile,
                     *(["--join", f"{members[0].host}:{PORT}"] if member.number else []),
                     env=os.environ | secrets)
        # One at a time, since a join burst can overload a small machine.
        until(lambda: not member.owners() and f"{member.name} has not started")
    for member in members:
        until(lambda: len(member.owners()) < plan.nodes and f"{member.name} lacks members")
        member.follower.start()

    def is_busy() -> bool:
        for member in members:
            member.lines.clear()
        time.sleep(QUIET_S)
        return any(member.events("member-suspected", "member-updated", "topology-changed")
                   for member in members)

    until(lambda: is_busy() and "the idle cluster is unstable; is the machine overloaded?")
    return members


def ports(hosts: range) -> str:
    return "{ %s }" % ", ".join(f'"n{host}"' for host in hosts)


def cut(plan: Plan) -> None:
    """The kernel ends the cut, so that it has the right length even on a busy machine."""
    rules = "\n".join(f"iifname @cut iifname {ports(source)} oifname {ports(target)} drop"
                      for source, target in plan.cuts)
    subprocess.run(["nft", "-f", "-"], check=True, text=True, input=f"""table bridge stability {{
        set cut {{
            type ifname
            timeout {round(plan.cut_s * 1000)}ms
            elements = {ports(range(plan.nodes))}
        }}
        chain forward {{
            type filter hook forward priority 0
            {rules}
        }}
    }}
    """)


def sample_listings(plan: Plan, members: list[Member], healed: float) -> None:
    """Asks the nodes that the cut affects for their members, one at a time."""
    affected = [member for member in members
                if not all(plan.are_linked(member.number, host) for host in range(plan.nodes))]
    sleep_until(healed - plan.cut_s + ADAPT_S)
    for member in itertools.cycle(affected):
        with member.send(verb="members") as client:
            client.settimeout(PATIENCE_S)
            listing = json.load(client.makefile())["members"]
        if time.monotonic() > healed - 1:
            return
        member.listings.append(listing)
        time.sleep(SAMPLE_S)


def inject(plan: Plan, members: list[Member]) -> int:
    """Returns the time at which the partition healed, in milliseconds since the Unix epoch."""
    client, server = (members[hosts[0]] for hosts in plan.cuts[0])
    probe = subprocess.Popen(client.wrap([sys.executable, "-c", TCP_PROBE, server.host, PORT]),
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def connects(timeout_s: float) -> bool:
        assert probe.stdin and probe.stdout
        print(timeout_s, file=probe.stdin, flush=True)
        return {"True\n": True, "False\n": False}[probe.stdout.readline()]

    assert connects(PATIENCE_S), "TCP fails before the cut"
    began = time.monotonic()
    cut(plan)
    healed = time.monotonic() + plan.cut_s
    healed_ms = round((time.time() + plan.cut_s) * 1000)
    assert not connects(CONNECT_S), (
        "the cut does not stop TCP" if time.monotonic() < began + plan.cut_s
        else "the machine is too busy to check TCP during the cut")
    if plan.cut_s > ADAPT_S and plan.zones >= REPLICAS:
        sample_listings(plan, members, healed)
    for host, after_s in plan.crashes.items():
        sleep_until(healed + after_s)
        members[host].kill()
    sleep_until(healed + plan.end_s)
    assert connects(PATIENCE_S), "TCP fails after the cut"
    return healed_ms


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


def count_seen(group: list[Member], *kinds: str) -> int:
    """The members of a group about which any of them had such an event."""
    seen = {name for member in group for name in member.subjects(*kinds)}
    return sum(member.name in seen for member in group)


def time_to_last(group: list[Member], kind: str, since_ms: int) -> int:
    times_ms = [event["time_ms"] for member in group for event in member.events(kind)]
    return int(max([since_ms, *times_ms]) - since_ms)


def time_to_detect(healthy: list[Member], others: set[str], since_ms: int) -> Optional[int]:
    """Until every healthy member has declared all the others dead, or None if one never did."""
    last_ms = since_ms
    for member in healthy:
        first_ms = {event["name"]: event["time_ms"]
                    for event in reversed(member.events("member-failed"))}
        if not others <= first_ms.keys():
            return None
        last_ms = max([last_ms, *(first_ms[name] for name in others)])
    return last_ms - since_ms


def report(plan: Plan, members: list[Member], healed_ms: int) -> dict[str, Any]:
    running = [member for member in members if member.process]
    healthy = [member for member in members if plan.is_healthy(member.number)]
    names = {member.name for member in running}
    for member in running:
        assert member.follower.is_alive() and not member.events("resync"), \
            f"events of {member.name} were lost"
    rings = {event["ring_fingerprint"] for member in running
             for event in member.events("topology-changed")}
    wrong_rings = sum(member.owners() != names for member in running)
    partitioned = names - {member.name for member in healthy}
    cut_ms = healed_ms - round(plan.cut_s * 1000)
    failed = [failed_share(listing, plan.zones, functools.partial(plan.are_linked, member.number))
              for member in members for listing in member.listings]
    return {
        "failed_percent": 100 * statistics.fmean(failed) if failed else None,
        "partition_detected_ms": time_to_detect(healthy, partitioned, cut_ms),
        "rejoined_ms": None if wrong_rings else time_to_last(running, "member-joined", healed_ms),
        "undetected": sum(f"n{host}" not in member.subjects("member-failed")
                          for host in plan.crashes for member in healthy),
        "impact": {
            # Nothing but its ring state changes in a member's record here.
            "majority": {"flagged": count_seen(healthy, "member-suspected", "member-failed"),
                         "dead": count_seen(healthy, "member-failed"),
                         "left_ring": count_seen(healthy, "member-failed", "member-updated")},
            "reachable": {"flagged": count_seen(running, "member-suspected", "member-failed"),
                          "dead": count_seen(running, "member-failed"), "rings": len(rings)},
            "settled_ms": (None if wrong_rings
                           else time_to_last(running, "topology-changed", healed_ms)),
            "wrong_rings": wrong_rings}}


def main() -> None:
    if os.getpid() != 1:
        sys.exit("this file needs private namespaces; use bench/stability/run --daemons")
    plan = Plan(sys.stdin.read())
    ignore_inherited_settings()
    create_bridge()
    members = form(plan, sys.argv[1:])
    began, waited_s = time.monotonic(), members[0].cpu_wait_s()
    healed_ms = inject(plan, members)
    waiting = (members[0].cpu_wait_s() - waited_s) / (time.monotonic() - began)
    print(json.dumps(report(plan, members, healed_ms) | {"cpu_wait_percent": 100 * waiting}))


if __name__ == "__main__":
    main()
