#!/usr/bin/env python3
"""lost_replies.py BUILD: requests between kv members arrive, but their replies are dropped. Clients
wait for each result, and no timeout expires, so the members must notice that by themselves."""
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration"))

from cluster import PATIENCE_S, Cluster, Connection, Monitor, until  # noqa: E402
from namespaces import create_bridge, drop, heal, isolated, require_namespaces  # noqa: E402

VALUE = "x" * 4000


def check_reads(cluster, monitor, match):
    cluster.settle()
    keys = cluster.keys_of_all_primaries(1)
    clients = [Connection(member.host, PATIENCE_S) for member in cluster.members[2:4]]
    for key in keys:
        until(lambda: clients[0].ask(f"SET {key} {VALUE}")[0] != "+" and "a write fails")
    drop(*(f'iifname "{source}" oifname "{target}" {match}'
           for source in ("n1", "n2") for target in ("n3", "n4")))
    for client in clients:
        for key in keys:
            assert client.ask(f"GET {key}")[1] == VALUE
    until(lambda: "links_failing" not in (verdict := monitor.verdict()) and verdict)
    heal()


def check_backlog(cluster, monitor):
    """Replies arrive ever later, because a replica's link cannot keep up with the writes."""
    cluster.settle()
    client = Connection(cluster.members[0].host, PATIENCE_S)
    keys = [key for key in cluster.keys_of_all_primaries(20)
            if client.ask(f"PRIMARY {key}")[1] == "n1"]
    subprocess.run("tc qdisc add dev n3 root tbf rate 1mbit burst 32k latency 100ms".split(),
                   check=True)

    def problem():
        for key in keys * 3:
            client.ask(f"SET {key} {VALUE}")
        return "links_lossy" not in (verdict := monitor.verdict()) and verdict
    until(problem)
    answer = subprocess.run([*monitor.henge, "topology", "ok-to-stop", "n2", "--json"],
                            capture_output=True, text=True)
    assert answer.returncode != 0 and "n1" in answer.stdout, answer
    subprocess.run("tc qdisc del dev n3 root".split(), check=True)


def check_outage(cluster, monitor):
    """Without a relay, some keys are unavailable, and the verdict must say so."""
    cluster.settle()
    keys = cluster.keys_of_all_primaries(10)
    drop(*(f'iifname "{source}" oifname "{target}" ip protocol tcp'
           for source in ("n1", "n2") for target in ("n3", "n4", "n5")))
    clients = [Connection(member.host, PATIENCE_S) for member in cluster.members]
    for client in clients:
        client.socket.sendall("".join(f"SET {key} value\r\n" for key in keys).encode())
    until(lambda: "keys_unavailable" not in (verdict := monitor.verdict()) and verdict)


def main(build):
    if os.getpid() != 1:
        require_namespaces()
        return subprocess.run(isolated(sys.executable, *sys.argv)).returncode
    create_bridge()
    cluster = Cluster(f"{build}/examples/example_kv", f"{build}/tools", 5, "lan")
    cluster.variables["KV_TIMEOUT_MS"] = str(2000 * PATIENCE_S)
    cluster.settle()
    monitor = Monitor(cluster)
    check_backlog(cluster, monitor)
    check_reads(cluster, monitor, "tcp sport 7946 meta length > 64")  # only ACKs pass
    check_reads(cluster, monitor, "meta length > 1400")
    check_reads(cluster, monitor, "tcp sport 7946 meta length > 1400")
    check_outage(cluster, monitor)
    return 0


sys.exit(main(os.path.abspath(sys.argv[1])))
