#!/usr/bin/env python3
"""lost_replies.py BUILD ENGINE: requests between members arrive, but their replies are dropped.
Clients wait for each result, and no timeout expires, so the members must notice that by themselves.
ENGINE is as for run.py, and should have several shards."""
import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration"))

import gray  # noqa: E402
from cluster import PATIENCE_S, Cluster, Connection, Monitor, engine, until  # noqa: E402
from namespaces import create_bridge, drop, heal, isolated, require_namespaces, shell  # noqa: E402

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


def check_stuck_connection(cluster):
    """Small replies to other shards keep arriving. After the repair, the old connections still lose
    their large packets, which stands in for TCP's backoff."""
    cluster.settle()
    server, gateway = cluster.members[:2]
    key, *others = gray.keys_of(server, 16)
    client = Connection(gateway.host, PATIENCE_S)
    until(lambda: client.ask(f"SET {key} {VALUE}")[0] != "+" and "a write fails")
    rule = f'iifname "{server.name}" oifname "{gateway.name}" tcp sport 7946 meta length > 1400'
    with gray.background_load((gateway, f"GET {other}") for other in others):
        drop(rule)
        assert client.ask(f"GET {key}")[1] == VALUE
        time.sleep(5)
    sockets = subprocess.check_output(["ip", "netns", "exec", gateway.name, "ss", "-Htn", "dst",
                                       f"{server.host}:7946"], text=True)
    ports = ", ".join(line.split()[3].rpartition(":")[2] for line in sockets.splitlines())
    shell(f"nft 'flush chain bridge split forward; "
          f"add rule bridge split forward {rule} tcp dport {{ {ports} }} drop'")
    cluster.settle()
    assert client.ask(f"GET {key}")[1] == VALUE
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


def main(build, program):
    if os.getpid() != 1:
        require_namespaces()
        return subprocess.run(isolated(sys.executable, *sys.argv)).returncode
    create_bridge()
    cluster = Cluster([program], f"{build}/tools", 5, "lan")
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
