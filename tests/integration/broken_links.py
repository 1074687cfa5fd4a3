#!/usr/bin/env python3
"""Cuts the link between two of three zones of real daemons, which get no hints, and checks their
followers' routes and what operators see. Prints how long each reaction takes.

HENGE_BIN names the directory with henged and henge, next to libhenge's.
Exit codes: 0 success, 1 failure, 77 network namespaces are not available.
"""
import argparse
import json
import os
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT), str(ROOT / "bindings/python")]
from tests.harness import TOOLS, daemons  # noqa: E402
from tests.harness.namespaces import (drop, enter_bridged_network, heal,  # noqa: E402
                                      pin_neighbors, shell)
from tests.harness.waiting import wait_for  # noqa: E402

os.environ.setdefault("HENGE_LIBRARY", str(Path(TOOLS).parent / "libhenge.so.0"))
import henge  # noqa: E402

KEYS = [f"key:{i}" for i in range(600)]
CONDITION = "members_unreachable"


class Node(daemons.Daemon):
    def __init__(self, number, hosts, zone, weight=1):
        super().__init__(f"n{number}", host=f"10.0.0.{number}")
        self.zone = zone
        pin_neighbors(self.name, number, hosts)
        self.config = Path(f"/run/{self.name}.conf")
        self.config.write_text(f"name = {self.name}\nbind = {self.host}:7946\nzone = {zone}\n"
                               f"weight = {weight}\nkey_file = /run/key\njoin = 10.0.0.3:7946\n"
                               f"view_file = /run/{self.name}.view\n")
        self.start("--config", str(self.config))
        self.follower = henge.Follower(f"/run/{self.name}.view", timeout=60)

    def routes(self):
        return [owner and owner.name for owner in self.follower.locate_many(KEYS, 3)]

    def warns(self):
        return CONDITION in self.henge("check").stdout

    def connects_to(self, other):
        code = f"import socket; socket.create_connection(('{other.host}', 7946), 2)"
        return subprocess.run(["ip", "netns", "exec", self.name, sys.executable, "-c", code],
                              capture_output=True).returncode == 0


def cut(left, right, match=""):
    ports = ["{ %s }" % ", ".join(f'"{node.name}"' for node in side) for side in (left, right)]
    drop(*(f"iifname {a} oifname {b} {match}" for a, b in (ports, ports[::-1])))
    return time.monotonic()


def timed(since, description, condition):
    wait_for(condition, description, interval_s=0.25)
    print(f"{time.monotonic() - since:5.1f} s  {description}", flush=True)


def failing_share(left, right):
    failed = 0
    for side, other in ((left, right), (right, left)):
        lost = {None} | {node.name for node in other}
        failed += sum(name in lost for node in side for name in node.routes())
    return failed / len(KEYS) / len(left + right)


def check_reports(node, lost):
    zone, names = lost[0].zone, {peer.name for peer in lost}
    for command, text in (
            ("check", f"cannot reach {len(lost)} owners directly, all in zone {zone}, although"),
            ("members", "unreachable"), ("lookup -n 3 key:1", "up, unreachable")):
        wait_for(lambda: text in node.henge(*command.split()).stdout, f"'{text}' in {command}")
    sample = f'henge_{CONDITION}{{node="{node.name}",zone="{zone}"}} {len(lost)}\n'
    wait_for(lambda: sample in daemons.request(node.control, verb="metrics")["text"], sample)
    wait_for(lambda: names == {
        member["name"] for member in json.loads(node.henge("members", "--json").stdout)["members"]
        if member.get("is_unreachable")}, "is_unreachable in the JSON")
    wait_for(lambda: all(map(node.follower.is_unreachable, names)), "the follower's flags")


def check_setting(node, usual):
    node.config.write_text(node.config.read_text() + "probe.reachability = no\n")
    assert node.henge("reload").returncode == 0
    wait_for(lambda: node.routes() == usual and not node.warns(), "the setting to take effect")


def check_filtered_connections(a, b):
    """As a stateful firewall does once the other side has sent a ping, passes only datagrams."""
    since = time.monotonic()
    shell("nft insert rule bridge split forward ip protocol udp accept")
    assert not b[0].connects_to(a[0])  # meanwhile, the retries are answered
    timed(since, "without TCP alone, zone b still avoids zone a", lambda: all(
        node.follower.is_unreachable(peer.name) for node in b for peer in a))
    for peer in a:
        peer.kill()
        peer.start("--config", str(peer.config))
    assert not b[0].connects_to(a[0])
    wait_for(lambda: all(b[0].follower.is_unreachable(peer.name) for peer in a),
             "zone b to avoid the restarted members")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--size", type=int, default=6, choices=range(6, 251), metavar="6..250",
                        help="the number of owners (default 6)")
    size = parser.parse_args().size
    enter_bridged_network()
    assert daemons.henge("keygen", "key").returncode == 0
    owners = [Node(i + 1, size + 2, "abc"[i % 3]) for i in range(size)]
    routers = [Node(size + i, size + 2, "c", weight=0) for i in (1, 2)]
    nodes, (a, b, c) = owners + routers, (owners[i::3] for i in range(3))
    wait_for(lambda: len({tuple(node.routes()) for node in nodes}) == 1 and all(
        len(node.follower.members()) == len(nodes) and node.henge("check").returncode == 0
        for node in nodes), "a healthy cluster")

    def usual():
        return [c[0].follower.owner(key).name for key in KEYS]

    # Neither of these is a broken path, so zone c and the routers must never warn.
    cut(routers[:1], routers[1:])
    cut(c[:1], c[1:2], "ip protocol udp")
    print(f"{failing_share(a, b):.1%} of the requests in zones a and b use the link between them")
    since = cut(a, b)
    timed(since, "under 1% of them fail", lambda: failing_share(a, b) < 0.01)
    timed(since, "both zones warn", lambda: all(node.warns() for node in a + b))
    assert not a[0].connects_to(b[0]) and not b[0].connects_to(a[0]), "TCP passes the cut"
    wait_for(lambda: a[0].connects_to(c[0]), "a connection to zone c")
    check_reports(a[0], b)
    check_reports(b[0], a)
    check_setting(a[0], usual())
    assert not any(CONDITION in node.log() for node in c + routers)

    check_filtered_connections(a, b)

    expected = usual()
    heal()
    since = time.monotonic()
    timed(since, "routes are normal", lambda: all(node.routes() == expected for node in nodes))
    timed(since, "no node warns", lambda: not any(node.warns() for node in nodes))


main()
