"""The faults. Each is a generator that injects the fault, yields a description, and undoes it."""
import itertools
import signal
import time

from tests.harness.namespaces import drop, heal
from tests.harness.waiting import until
import gray
import mistakes


def links(senders, receivers):
    return [(one, other) for one in senders for other in receivers if one is not other]


def both_ways(one_side, other_side):
    return links(one_side, other_side) + links(other_side, one_side)


def partition(cluster, dice):
    members = cluster.members + cluster.leaving
    dice.shuffle(members)
    shape = dice.choice(["split", "isolate", "bridge", "one-way", "ring", "random"])
    count = 1 if shape == "isolate" else dice.randint(1, len(members) // 2)
    small, large = members[:count], members[count:]
    cut = {"split": both_ways(small, large),
           "isolate": both_ways(small, large),
           "bridge": both_ways(small, large[1:]),
           "one-way": dice.choice([links(small, large), links(large, small)]),
           "ring": [(one, other) for (i, one), (j, other)
                    in itertools.permutations(enumerate(members), 2)
                    if 1 < abs(i - j) < len(members) - 1],
           "random": [link for link in links(members, members) if dice.random() < 0.4]}[shape]
    reach = dice.choice(["both sides", "both sides", "the large side", "the small side", "neither"])
    cut += both_ways({"both sides": [], "the large side": small, "the small side": large,
                      "neither": members}[reach], cluster.etcd.members)
    drop(*(f'iifname "{one.name}" oifname "{other.name}"' for one, other in cut))
    yield f"{shape}, etcd reachable from {reach}"
    heal()


def firewall(cluster, dice):
    """The hardest case for fencing: the victim is deposed and cannot learn of it, but its
    established connections still reach the replicas."""
    victim = dice.choice(cluster.members).name
    drop(*(f'{side} "{victim}" {match}' for side in ("iifname", "oifname")
           for match in ("ip protocol udp", "tcp flags syn", "tcp dport 2379", "tcp sport 2379")))
    yield "only established connections pass"
    heal()


def kill(cluster, dice):
    victims = dice.sample(cluster.members, dice.choice([1, 1, 2, 3]))
    is_quick = dice.random() < 0.3  # back before anyone has noticed
    for victim in victims:
        victim.kill()
        if is_quick:
            victim.start()
    yield "with an immediate restart" if is_quick else "with a later restart"
    for victim in victims:
        victim.start()


def graceful_stop(cluster, dice):
    """The members hand over their primaries and exit, unless they are killed before that."""
    victims = dice.sample(cluster.members, dice.choice([1, 1, 2]))
    is_interrupted = dice.random() < 0.3
    for victim in victims:
        victim.signal(signal.SIGINT)
    if is_interrupted:
        time.sleep(dice.uniform(0, 0.1))
        for victim in victims:
            victim.signal(signal.SIGKILL)
    for victim in victims:
        victim.await_exit(-signal.SIGKILL if is_interrupted else 0)
    is_quick = dice.random() < 0.5
    for victim in victims if is_quick else []:
        victim.start()
    yield "interrupted by SIGKILL" if is_interrupted else "to completion"
    for victim in victims:
        victim.start()


def pause(cluster, dice):
    victims = dice.sample(cluster.members + cluster.leaving, dice.choice([1, 1, 2]))
    for victim in victims:
        victim.signal(signal.SIGSTOP)
    yield "SIGSTOP"
    for victim in victims:
        victim.resume()


def wipe(cluster, dice):
    victim = dice.choice(cluster.members)
    victim.wipe()
    if dice.random() < 0.5:
        victim.start()
    yield "one disk"
    victim.start()


def cold_start(cluster, dice):
    has_store = dice.random() < 0.5
    for process in cluster.members + ([] if has_store else cluster.etcd.members):
        process.kill()
    for member in dice.sample(cluster.members, len(cluster.members)):
        member.start()
        time.sleep(dice.uniform(0, 0.6))
    yield "with etcd" if has_store else "without etcd"
    cluster.etcd.spawn()


def resize(cluster, dice):
    count = dice.choice([1, 1, 2])
    for victim in dice.sample(cluster.members, count):
        cluster.join()
        cluster.drain(victim)
    yield "concurrent joins and drains"


def dead_joiners(cluster, dice):
    """New members crash before their first fetch, and never return. No key may need them."""
    is_held = dice.random() < 0.5
    if is_held:
        cluster.change("hold")
    joiners = [cluster.create() for _ in range(dice.choice([2, 3]))]
    cluster.etcd.kill()  # so that the join begins only once it cannot finish
    for joiner in joiners:
        joiner.start()
    until(lambda: any(not joiner.info().get("epoch") for joiner in joiners)
          and "the joiners have not received the topology")
    drop(*(f'iifname "{joiner.name}" ip protocol tcp' for joiner in joiners))
    epoch = max(process.info().get("epoch", 0) for process in cluster.members + joiners)
    cluster.etcd.spawn()
    until(lambda: cluster.members[0].info().get("epoch", 0) <= epoch
          and "the join has not begun")
    for joiner in joiners:
        joiner.kill()
    heal()
    cluster.await_availability()
    if is_held:
        cluster.change("release")
    yield "under a hold" if is_held else "without a hold"


def store_failure(cluster, dice):
    is_outage = dice.random() < 0.5
    leaders = [etcd for etcd in cluster.etcd.members if not is_outage and etcd.is_leader()]
    for etcd in leaders or cluster.etcd.members:
        etcd.kill()
    yield "etcd leader loss" if leaders else "etcd outage"
    cluster.etcd.spawn()


def unwritable(gateways, keys):
    """Returns the first key that cannot be written through one of the members, or None."""
    for gateway, key in itertools.product(gateways, keys):
        if (reply := gateway.try_command(f"SET {key} 1", 10)) != "OK":
            return f"{key} cannot be written through {gateway.name}: {reply}"
    return None


def gray_failure(cluster, dice):
    """Every key must become available while the fault persists. Other faults follow after that.
    Writes to a slow disk take longer than this test's KV_TIMEOUT_MS, so that fault is left out."""
    fault = dice.choice([fault for fault in gray.FAULTS if fault is not gray.disk_slow
                         and ("LD_PRELOAD" in cluster.variables or fault not in gray.HANGS)])
    victim, other = dice.sample(cluster.members, 2)
    keys = cluster.keys_of_all_primaries(2)
    with fault(victim, other):
        until(lambda: unwritable(gray.gateways(cluster, fault, victim), keys))
        yield fault.__name__


# An episode has one main fault and up to two others. A wipe or a resize is always the first fault
# in a settled cluster, so that at most one replica of a range is lost at a time.
MAIN = [partition, partition, firewall, kill, pause, wipe, cold_start, resize, store_failure,
        dead_joiners, gray_failure, graceful_stop, *mistakes.ALL]
NEED_SETTLED_CLUSTER = [wipe, resize, cold_start, dead_joiners, gray_failure, graceful_stop,
                        *mistakes.ALL]
OTHERS = [partition, kill, pause, store_failure]
