#!/usr/bin/env python3
"""firewalls.py BUILD: kv members whose firewalls drop packets in only one direction."""
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration"))

from cluster import PATIENCE_S, Cluster, Connection, Kv, Monitor, until  # noqa: E402
from namespaces import create_bridge, drop, heal, isolated, require_namespaces  # noqa: E402

KEYS = [f"key{number}" for number in range(40)]


def count_in_log(process, text):
    with open(process.name + ".log") as log:
        return log.read().count(text)


def count_resets(member):
    command = ["ip", "netns", "exec", member.name, "nstat", "-asz", "TcpExtTCPAbortOnData"]
    return int(subprocess.check_output(command).split()[-2])


def missed_restarts(cluster, monitor):
    """The victim answers probes, but cannot learn of the new processes, so it has no quorum."""
    first, second, victim = cluster.members
    drop(f'iifname != "e*" oifname "{victim.name}" ip protocol udp',
         f'iifname "{victim.name}" tcp dport 7946')
    for member in first, second:
        member.kill()
        member.start()
        until(lambda: not count_in_log(monitor, f"restarted: {member.name}") and "not recorded")
    cluster.await_availability()
    until(lambda: f"{victim.name} to n" not in (verdict := monitor.verdict()) and verdict)
    heal()
    cluster.settle()


def no_outgoing_connections(cluster, monitor, udp_side):
    """The victim answers probes over TCP, and no request fails because the cluster is idle. Its own
    probes fail, and it could not fetch an epoch."""
    victim = cluster.members[2]
    reports = count_in_log(monitor, "unreachable: ")
    drop(f'{udp_side} "{victim.name}" ip protocol udp',
         f'iifname "{victim.name}" tcp dport 7946 tcp flags syn')
    until(lambda: count_in_log(monitor, "unreachable: ") == reports and "it is not set aside")
    cluster.await_availability()
    heal()
    cluster.settle()


def unreachable_joiners(cluster, monitor):
    """They could fetch their ranges, but must not become owners, even in an idle cluster."""
    joiners = [Kv(number, cluster) for number in (4, 5)]
    reports = count_in_log(monitor, "unreachable: ")
    drop(*(f'oifname "{joiner.name}" tcp dport 7946' for joiner in joiners))
    cluster.members += joiners
    for joiner in joiners:
        joiner.start()
    until(lambda: count_in_log(monitor, "unreachable: ") + count_in_log(monitor, "joined: ")
          == reports and "the joiners are not reported")
    cluster.await_availability()
    assert not count_in_log(monitor, "joined: ")
    heal()
    cluster.settle()


def broken_connections(cluster):
    """A closed socket that kept retransmitting would keep its peer from noticing the failure."""
    victim = cluster.members[0]
    cluster.await_availability()
    drop(f'iifname "n*" oifname "{victim.name}" ip protocol tcp')
    resets = count_resets(victim)
    client = Connection(victim.host, PATIENCE_S)
    client.socket.sendall("".join(f"SET {key} value\r\n" for key in KEYS).encode())
    until(lambda: not count_in_log(victim, "no longer acknowledged") and "nothing was closed")
    until(lambda: count_resets(victim) == resets and "no connection was reset")
    heal()
    cluster.await_availability()


def lossy_links(cluster, monitor):
    """Requests stall for seconds, although the links keep recovering."""
    drop('iifname "n1" oifname "n*" ip protocol tcp numgen random mod 100 < 35',
         'iifname "n*" oifname "n1" ip protocol tcp numgen random mod 100 < 35')
    clients = [Connection(member.host, PATIENCE_S) for member in cluster.members]

    def problem():
        for client in clients:
            client.socket.sendall("".join(f"SET {key} value\r\n" for key in KEYS[:6]).encode())
        return "links_lossy" not in (verdict := monitor.verdict()) and verdict
    until(problem)
    heal()


def main(build):
    if os.getpid() != 1:
        require_namespaces()
        return subprocess.run(isolated(sys.executable, *sys.argv)).returncode
    create_bridge()
    cluster = Cluster(f"{build}/examples/example_kv", f"{build}/tools", 3, "lan")
    cluster.settle()
    cluster.await_availability()
    monitor = Monitor(cluster)
    missed_restarts(cluster, monitor)
    for udp_side in "iifname", "oifname":
        no_outgoing_connections(cluster, monitor, udp_side)
    unreachable_joiners(cluster, monitor)
    broken_connections(cluster)
    lossy_links(cluster, monitor)
    return 0


sys.exit(main(os.path.abspath(sys.argv[1])))
