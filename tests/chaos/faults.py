"""Each fault begins, yields, and ends. `others` are the victim of no fault of the episode."""
import contextlib
import os
import random
import signal
import subprocess

import quota
from daemon import BIN, run, until


def kill(cluster, victim, others):
    cluster.crash(victim)
    yield
    cluster.await_gone(victim, others, "DEAD")
    victim.start(others[:3])


def leave(cluster, victim, others):
    victim.end(signal.SIGTERM)
    yield
    cluster.await_gone(victim, others, "LEFT")
    victim.start(others[:3])


def move(_, victim, others):
    victim.end(random.choice([signal.SIGKILL, signal.SIGTERM]))
    victim.moves += 1
    victim.start(others[:3])
    yield


def full_disk(_, victim, others):
    victim.end()
    run(f"head -c 1M /dev/zero >{victim.name}/filler 2>/dev/null || true")
    victim.start(others[:3])
    yield
    os.remove(victim.name + "/filler")


def clock_step(_, victim, others):
    """It stays wrong. Half of the victims restart with it, and without the file of their generation."""
    run(f"echo {random.choice([-86400, -3600, 3600])} >{victim.name}.clock")
    if random.randrange(2):
        victim.end()
        run(f"rm -f {victim.name}/*.generation")
        victim.start(others[:3])
    yield


def stop(_, victim, __):
    victim.is_held = True
    victim.process.send_signal(signal.SIGSTOP)
    yield
    victim.process.send_signal(signal.SIGCONT)
    victim.is_held = False


def throttle(cluster, victim, _):
    """A busy program uses up the quota that it shares with the daemon. Without cgroups, stops imitate that."""
    pid, ms_per_s, victim.is_held = victim.process.pid, random.choice([1, 5, 20]), True
    if cluster.cgroups:
        with subprocess.Popen(["sh", "-c", "while :; do :; done"]) as busy:
            with quota.limited(f"{cluster.cgroups}.{victim.name}", [pid, busy.pid], ms_per_s):
                yield
                busy.kill()
    else:
        with subprocess.Popen(f"for i in $(seq 12); do kill -STOP {pid}; sleep 0.7; kill -CONT {pid}; sleep 0.01; done", shell=True):
            yield
    victim.is_held = False


def loss(_, victim, __):
    with victim.dropping(f"numgen random mod 100 < {random.choice([10, 30, 80])}"):
        yield


def deaf_to(daemon, others):
    return daemon.dropping("ip saddr { " + ", ".join(other.host() for other in others) + " }")


def one_way(_, victim, others):
    with deaf_to(victim, others):
        yield


def partition(cluster, victim, others):
    cut = random.randrange(len(others) // 2)
    sides = [victim] + others[:cut], others[cut:]
    cluster.untouched.clear()
    with contextlib.ExitStack() as rules:
        for side, far in sides, sides[::-1]:
            for daemon in side:
                rules.enter_context(deaf_to(daemon, far))
        yield


def stranger(cluster, victim, others):
    """A daemon of another cluster takes ours for its seeds: it has another key, label or ring."""
    run(f"""rm -f other.key {cluster.stranger.name}/*; {BIN}/henge keygen other.key >/dev/null
        umask 077; {{ grep '^key' first.key; grep '^ring_salt' other.key; }} >salted.key""")
    cluster.stranger.start([victim] + others[:2], "--key-file " + random.choice(["other.key", "first.key --label other", "salted.key"]))
    yield
    known = list(cluster.stranger.members())
    assert known == [cluster.stranger.name], f"I11: a stranger knows {known}"
    cluster.stranger.end()


def new_key(_, victim, __):
    """As far as it gets beside the other fault."""
    run(f"rm -f new.key; {BIN}/henge keygen --like first.key new.key >/dev/null")
    if not victim.keys("install new.key"):
        victim.keys("use new.key")
    yield


def old_keys_remove(daemon):
    for key in daemon.ask("keys")["keys"][1:]:
        until(lambda: daemon.keys("remove " + key["fingerprint"]))


# In the order in which they begin. They end in the opposite order.
FAULTS = [kill, leave, move, full_disk, clock_step, stop, throttle, loss, one_way, partition, stranger, new_key]
