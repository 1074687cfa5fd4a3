#!/usr/bin/env python3
"""firewalls.py BUILD: kv members whose firewalls drop packets in only one direction."""
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.bridged import BridgedCluster, BridgedMember, Monitor  # noqa: E402
from tests.harness.namespaces import drop, enter_bridged_network, heal  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

KEYS = [f"key{number}" for number in range(40)]


def count_resets(member):
    command = member.wrap(["nstat", "-asz", "TcpExtTCPAbortOnData"])
    return int(subprocess.check_output(command).split()[-2])


def missed_restarts(cluster, monitor):
    """The victim answers probes, but cannot learn of the new processes, so it has no quorum."""
    first, second, victim = cluster.members
    drop(f'iifname != "e*" oifname "{victim.name}" ip protocol udp',
         f'iifname "{victim.name}" tcp dport 7946')
    for member in first, second:
        member.kill()
        member.start()
        until(lambda: not monitor.log().count(f"restarted: {member.name}") and "not recorded")
    cluster.await_availability()
    monitor.await_health(f"{victim.name} to n")
    heal()
    cluster.settle()


def no_outgoing_connections(cluster, monitor, udp_side):
    """The victim answers probes over TCP, and no request fails because the cluster is idle. Its own
    probes fail, and it could not fetch an epoch."""
    victim = cluster.members[2]
    reports = monitor.log().count("unreachable: ")
    drop(f'{udp_side} "{victim.name}" ip protocol udp',
         f'iifname "{victim.name}" tcp dport 7946 tcp flags syn')
    until(lambda: monitor.log().count("unreachable: ") == reports and "it is not set aside")
    cluster.await_availability()
    heal()
    cluster.settle()


def unreachable_joiners(cluster, monitor):
    """They could fetch their ranges, but must not become owners, even in an idle cluster."""
    joiners = [BridgedMember(number, cluster) for number in (4, 5)]
    reports = monitor.log().count("unreachable: ")
    drop(*(f'oifname "{joiner.name}" tcp dport 7946' for joiner in joiners))
    cluster.members += joiners
    for joiner in joiners:
        joiner.start()
    until(lambda: monitor.log().count("unreachable: ") + monitor.log().count("joined: ")
          == reports and "the joiners are not reported")
    cluster.await_availability()
    assert not monitor.log().count("joined: ")
    heal()
    cluster.settle()


def broken_connections(cluster):
    """A closed socket that kept retransmitting would keep its peer from noticing the failure."""
    victim = cluster.members[0]
    cluster.await_availability()
    drop(f'iifname "n*" oifname "{victim.name}" ip protocol tcp')
    resets = count_resets(victim)
    client = victim.client()
    client.send(f"SET {key} value" for key in KEYS)
    until(lambda: not victim.log().count("no longer acknowledged") and "nothing was closed")
    until(lambda: count_resets(victim) == resets and "no connection was reset")
    heal()
    cluster.await_availability()


def lossy_links(cluster, monitor):
    """Requests stall for seconds, although the links keep recovering."""
    drop('iifname "n1" oifname "n*" ip protocol tcp numgen random mod 100 < 35',
         'iifname "n*" oifname "n1" ip protocol tcp numgen random mod 100 < 35')
    clients = [member.client() for member in cluster.members]

    def problem():
        for client in clients:
            client.send(f"SET {key} value" for key in KEYS[:6])
        return "links_lossy" not in (health := monitor.health()) and health
    until(problem)
    heal()


def main(build):
    enter_bridged_network()
    cluster = BridgedCluster.of_build(build, 3)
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
