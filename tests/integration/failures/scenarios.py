"""The failures, and what each must look like from the outside.

A scenario is a generator. It builds a healthy cluster and yields, injects the failure, and yields
the node that an operator would look at. Timers have their defaults unless a scenario sets one.
"""
import dataclasses
import os
import shutil
import signal
import time

from tests.harness.namespaces import drop, heal, partition, shell
from testbed import await_condition, create_key

SCENARIOS = {}
READY, UNREADY = 200, 503
# A node without a majority stays ready by default, so that a restarted cluster can form, unless it
# also considers itself isolated. A probe that includes the condition must fail either way.
UNREADY_ON_REQUEST = "?include=no_majority"


@dataclasses.dataclass
class Scenario:
    steps: object
    conditions: list  # `henge check` and the log must name each of these
    readyz: object
    alerts: list  # each must fire, and must still be firing at the end
    is_exhaustive: bool = False  # no other alert may fire
    logged: str = ""  # text that the log must also contain
    mentioned: str = ""  # text that the alerts' annotations must contain
    loops_whole_failure: bool = False  # instead of its final state: see alerts.py
    is_managed: bool = False  # it needs the replication layer


UNHARMED = Scenario(None, [], READY, [], is_exhaustive=True)


def scenario(conditions, readyz, alerts, **options):
    def register(steps):
        SCENARIOS[steps.__name__] = Scenario(steps, conditions, readyz, alerts, **options)
        return steps
    return register


# Partitions and crashes

SPLIT_ALERTS = ["HengeCutOff", "HengeSplitBrain", "HengeMemberDead"]


def split(cluster, count, side, **settings):
    nodes = cluster.form(count, **settings)
    yield
    partition(node.name for node in nodes[-side:])
    yield nodes[-1]


@scenario(["no_majority"], UNREADY_ON_REQUEST, SPLIT_ALERTS)
def isolated_node(cluster):
    return split(cluster, cluster.size, 1)


@scenario(["no_majority"], UNREADY_ON_REQUEST, SPLIT_ALERTS)
def minority(cluster):
    """1 of 3, 2 of 5, or 3 of 10."""
    return split(cluster, cluster.size, min(3, (cluster.size - 1) // 2))


@scenario(["no_majority"], UNREADY_ON_REQUEST, SPLIT_ALERTS)
def even_split(cluster):
    """An odd size is rounded up. Dead members leave the listings after 2 s instead of 120 s, which
    does not affect detection but exposes any report that forgets them."""
    half = (cluster.size + 1) // 2
    return split(cluster, 2 * half, half, dead_shown_s=2)


@scenario([], READY, ["HengeSplitBrain"], is_exhaustive=True)
def never_joined(cluster):
    """A node without seeds is a healthy cluster of one. Only Prometheus sees both clusters."""
    nodes = cluster.form(cluster.size - 1)
    yield
    cluster.add(join=[]).start()
    yield nodes[0]


@scenario(["members_down"], READY, ["HengeNodeDown", "HengeMemberDead"], is_exhaustive=True,
          mentioned="(up to 10): n2")
def crashed_member(cluster):
    """dead_shown_s is short for the same reason as in even_split."""
    nodes = cluster.form(dead_shown_s=2)
    yield
    nodes[1].kill()
    yield nodes[0]


@scenario([], READY, [], logged="condition members_down cleared")
def dead_member_evicted(cluster):
    """The eviction is typed on one node and must clear the warning on all."""
    nodes = cluster.form()
    dead = nodes.pop()
    dead.is_scraped = False
    dead.kill()
    await_condition(lambda: all(node.info().get("members_dead") == 1 for node in nodes),
                    "the death")
    yield
    nodes[0].run("evict", dead.name)
    yield nodes[-1]


@scenario(["evicted"], UNREADY, ["HengeCriticalCondition"])
def live_member_evicted(cluster):
    nodes = cluster.form()
    yield
    nodes[0].run("evict", nodes[-1].name)
    yield nodes[-1]


# Half-working networks

@scenario(["udp_blocked"], UNREADY, ["HengeNetworkFault"])
def udp_blocked(cluster):
    node = cluster.form()[-1]
    yield
    drop(f"ip daddr {node.host} ip protocol udp")
    yield node


@scenario(["members_unreachable"], READY, ["HengeLinkBroken"], mentioned="members: east")
def broken_link(cluster):
    one, other = cluster.form(zone="east")[-2:]
    yield
    drop(f"ip saddr {one.host} ip daddr {other.host}")
    yield other


@scenario(["address_lost"], UNREADY, ["HengeNetworkFault"])
def lost_address(cluster):
    node = cluster.form()[-1]
    yield
    shell(f"ip -n {node.name} address del {node.host}/24 dev wire")
    yield node


@scenario(["address_unreachable"], UNREADY, ["HengeNetworkFault"])
def unreachable_address(cluster):
    cluster.form(cluster.size - 1)
    node = cluster.add(bind="0.0.0.0:7946", advertise="10.0.0.77:7946")
    yield
    node.start()
    yield node


def obstructed_join(cluster, match):
    """Large metadata makes the member list take one datagram per member."""
    cluster.form(cluster.size - 1, meta=[f"{key}={'x' * 240}" for key in "abcd"])
    node = cluster.add()
    drop(f"ip saddr {node.host} {match}", f"ip daddr {node.host} {match}")
    return node


@scenario(["join_incomplete"], UNREADY, ["HengeNetworkFault"])
def join_tcp_blocked(cluster):
    """A short member list arrives over UDP. The join is then complete, and nothing is wrong."""
    node = obstructed_join(cluster, "ip protocol tcp")
    yield
    node.start()

    def is_complete():
        return node.info().get("members_alive") == cluster.size

    await_condition(lambda: is_complete() or "condition join_incomplete" in node.log(), "the join")
    cluster.is_unharmed = is_complete()
    yield node


@scenario(["join_incomplete"], UNREADY, ["HengeNetworkFault"])
def join_large_packets_dropped(cluster):
    node = obstructed_join(cluster, "ip length > 576")
    yield
    node.start()
    yield node


# Configuration

def odd_one_out(cluster, **settings):
    """Starts a cluster, and adds a host for a last member with different settings."""
    return [*cluster.form(cluster.size - 1), cluster.add(**settings)]


@scenario(["settings_differ"], READY, ["HengeWarningCondition"], logged="ring.removal_delay_ms")
def settings_differ(cluster):
    nodes = odd_one_out(cluster, **{"ring.removal_delay_ms": "1h"})
    yield
    nodes[-1].start()
    yield nodes[0]


@scenario(["rings_differ"], READY, ["HengeRingsDiffer"])
def rings_differ(cluster):
    """One node keeps a crashed member in its ring, while the others remove it."""
    nodes = odd_one_out(cluster, **{"ring.removal_delay_ms": "1h"})
    nodes[-1].start()
    await_condition(lambda: all(node.is_in_sync(len(nodes)) for node in nodes), "the join")
    yield
    nodes[1].kill()
    yield nodes[0]


@scenario(["ring_unbalanced"], READY, ["HengeWarningCondition"])
def unbalanced_replicas(cluster):
    """The only member of zone c holds a replica of every key. That exceeds twice its share only
    with at least seven members."""
    zones = "bb" + "a" * max(cluster.size - 3, 4)
    nodes = cluster.start([cluster.add(zone=zone) for zone in zones])
    node = cluster.add(zone="c")
    yield
    node.start()
    yield nodes[0]


@scenario(["name_contested"], READY, ["HengeNameConflict"], is_exhaustive=True)
def name_conflict(cluster):
    """The duplicate exits before Prometheus has a chance to scrape it. The report expires
    after five minutes, so in a long recording the duplicate is started again."""
    nodes = cluster.form()
    duplicate = cluster.add(name=nodes[-1].name)

    def claim_name():
        duplicate.start(is_scraped=False)
        time.sleep(240)

    yield
    cluster.repeat(claim_name)
    yield nodes[-1]


@scenario(["ring_too_large"], READY, ["HengeRingTooLarge"])
def ring_too_large(cluster):
    nodes = cluster.form(**{"ring.points_max": 2000})
    yield
    nodes[-1].run("set-weight", "30")
    yield nodes[0]


@scenario(["member_table_full"], READY, ["HengeTableFull", "HengeDisagreement"])
def member_table_full(cluster):
    nodes = cluster.form(cluster.size - 1, members_max=cluster.size - 1)
    node = cluster.add()
    yield
    node.start()
    yield nodes[0]


@scenario(["not_joined"], UNREADY, ["HengeOtherKey", "HengeCriticalCondition"])
def wrong_key(cluster):
    create_key("other_key")
    nodes = odd_one_out(cluster, key_file="/run/other_key")
    yield
    nodes[-1].start()
    yield nodes[-1]


# Degraded hosts

@scenario(["node_slow"], READY, ["HengeNodeSlow"])
def stalling_host(cluster):
    node = cluster.form()[-1]

    def stall():
        node.signal(signal.SIGSTOP)
        time.sleep(1.2)
        node.signal(signal.SIGCONT)
        time.sleep(0.3)

    yield
    cluster.repeat(stall)
    yield node


@scenario([], READY, ["HengeSlowNews"], loops_whole_failure=True)
def slow_propagation(cluster):
    """Each change is made while the link between two nodes is down for a few seconds. The long
    probe period keeps them from suspecting each other, so only the alert can report it."""
    first, second = cluster.form(2, **{"probe.period_ms": 5000})

    def change():
        partition([first.name])
        first.run("set-meta", f"time={time.monotonic()}")
        time.sleep(3)
        heal()
        await_condition(lambda: first.info()["fingerprint"] == second.info()["fingerprint"],
                        "convergence")
        time.sleep(5)

    yield
    cluster.repeat(change)
    yield second


# Managed topology

def managed(cluster, stores=3):
    """Starts three members on the file store, and returns them once the topology has settled."""
    os.mkdir("store")
    settings = {"topology.store": "file:///run/store/topology", "topology.init_members": 3}
    nodes = [cluster.add(**settings) for _ in range(3)]
    for node in nodes:
        os.mkdir(node.name)
        node.settings["data_dir"] = f"/run/{node.name}"
    for node in nodes[stores:]:
        node.settings["topology.store"] = "none"
    cluster.start(nodes)
    await_condition(lambda: all(node.info()["topology"]["is_settled"] for node in nodes),
                    "the topology")
    return nodes


@scenario(["members_down", "change_stalled"], READY, ["HengeOwnerDown", "HengeChangeStalled"],
          is_exhaustive=True, is_managed=True)
def replacement_never_starts(cluster):
    """The old member stops gracefully, so only the topology considers it down."""
    nodes = managed(cluster)
    nodes[-1].is_scraped = False
    yield
    nodes[-1].stop(signal.SIGTERM)
    nodes[0].run("topology", "replace", nodes[-1].name, "n9")
    yield nodes[1]


@scenario(["store_unreachable", "keys_unavailable"], READY,
          ["HengeStoreFailing", "HengeCriticalCondition"], is_exhaustive=True, is_managed=True)
def only_coordinator_stopped(cluster):
    """Its keys cannot fail over."""
    nodes = managed(cluster, stores=1)
    nodes[0].is_scraped = False
    yield
    nodes[0].stop(signal.SIGTERM)
    yield nodes[-1]


@scenario(["store_unusable"], READY, ["HengeStoreFailing"], is_exhaustive=True, is_managed=True)
def store_wiped(cluster):
    nodes = managed(cluster)
    yield
    os.remove("store/topology")
    yield nodes[-1]


@scenario(["epoch_not_synced"], UNREADY,
          ["HengeCriticalCondition", "HengeOwnerDown", "HengeWarningCondition"], is_exhaustive=True,
          is_managed=True)
def data_dir_lost(cluster):
    nodes = managed(cluster)
    yield
    shutil.rmtree(nodes[-1].name)
    nodes[0].run("topology", "hold")
    yield nodes[-1]


# No failure

@scenario([], READY, [], is_exhaustive=True, loops_whole_failure=True)
def rolling_restart(cluster):
    """Looping the recording turns this into back-to-back rolling restarts."""
    nodes = cluster.form()
    yield
    for node in nodes:
        node.stop(signal.SIGTERM)
        time.sleep(3)
        node.start()
        cluster.wait_until_healthy(nodes)
    yield nodes[0]
