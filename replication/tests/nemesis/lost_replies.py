#!/usr/bin/env python3
# Tier: long.
"""lost_replies.py BUILD ENGINE: requests between members arrive, but their replies are dropped.
Clients wait for each result, and no timeout expires, so the members must notice that by themselves.
ENGINE is as for run.py, and should have several shards."""
import os
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.bridged import BridgedCluster, Monitor, engine  # noqa: E402
from tests.harness.namespaces import drop, enter_bridged_network, heal, shell  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402
import gray  # noqa: E402

VALUE = "x" * 4000


def check_reads(cluster, monitor, match):
    cluster.settle()
    keys = cluster.keys_of_all_primaries(1)
    clients = [member.client() for member in cluster.members[2:4]]
    for key in keys:
        until(lambda: clients[0].inline(f"SET {key} {VALUE}") != "OK" and "a write fails")
    drop(*(f'iifname "{source}" oifname "{target}" {match}'
           for source in ("n1", "n2") for target in ("n3", "n4")))
    for client in clients:
        for key in keys:
            assert client.inline(f"GET {key}") == VALUE
    monitor.await_health("links_failing")
    heal()


def check_stuck_connection(cluster):
    """Small replies to other shards keep arriving. After the repair, the old connections still lose
    their large packets, which stands in for TCP's backoff."""
    cluster.settle()
    server, gateway = cluster.members[:2]
    key, *others = gray.keys_of(server, 16)
    client = gateway.client()
    until(lambda: client.inline(f"SET {key} {VALUE}") != "OK" and "a write fails")
    rule = f'iifname "{server.name}" oifname "{gateway.name}" tcp sport 7946 meta length > 1400'
    with gray.background_load((gateway, f"GET {other}") for other in others):
        drop(rule)
        assert client.inline(f"GET {key}") == VALUE
        time.sleep(5)
    sockets = subprocess.check_output(gateway.wrap(["ss", "-Htn", "dst", f"{server.host}:7946"]),
                                      text=True)
    ports = ", ".join(line.split()[3].rpartition(":")[2] for line in sockets.splitlines())
    shell(f"nft 'flush chain bridge split forward; "
          f"add rule bridge split forward {rule} tcp dport {{ {ports} }} drop'")
    cluster.settle()
    assert client.inline(f"GET {key}") == VALUE
    heal()


def check_backlog(cluster, monitor):
    """Replies arrive ever later, because a replica's link cannot keep up with the writes. If this
    machine sends them too slowly to explain that, the replica is considered slow instead."""
    cluster.settle()
    client = cluster.members[0].client()
    keys = [key for key in cluster.keys_of_all_primaries(20)
            if client.inline(f"PRIMARY {key}") == "n1"]
    shell("tc qdisc add dev n3 root tbf rate 1mbit burst 32k latency 100ms")

    def problem():
        for key in keys * 3:
            client.inline(f"SET {key} {VALUE}")
        health = monitor.health()
        if "links_lossy" not in health and "members_slow" not in health:
            return health
        answer = monitor.henge("topology", "ok-to-stop", "n2", "--json")
        names_link = "n1" in answer.stdout or "n3" in answer.stdout
        return (answer.returncode == 0 or not names_link) and str(answer)
    until(problem)
    shell("tc qdisc del dev n3 root")


def check_outage(cluster, monitor):
    """Without a relay, some keys are unavailable, and `henge check` must say so."""
    cluster.settle()
    keys = cluster.keys_of_all_primaries(10)
    drop(*(f'iifname "{source}" oifname "{target}" ip protocol tcp'
           for source in ("n1", "n2") for target in ("n3", "n4", "n5")))
    clients = [member.client() for member in cluster.members]
    for client in clients:
        client.send(f"SET {key} value" for key in keys)
    monitor.await_health("keys_unavailable")


def main(build, program):
    enter_bridged_network()
    cluster = BridgedCluster([program], 5, f"{build}/tools")
    cluster.variables["KV_TIMEOUT_MS"] = str(2000 * PATIENCE_S)
    cluster.settle()
    monitor = Monitor(cluster)
    check_stuck_connection(cluster)
    check_backlog(cluster, monitor)
    check_reads(cluster, monitor, "tcp sport 7946 meta length > 64")  # only ACKs pass
    check_reads(cluster, monitor, "meta length > 1400")
    check_reads(cluster, monitor, "tcp sport 7946 meta length > 1400")
    check_outage(cluster, monitor)
    return 0


sys.exit(main(os.path.abspath(sys.argv[1]), engine(sys.argv[2])))
