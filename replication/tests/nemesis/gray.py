"""Gray failures, under which a member keeps answering probes.

Each is a context manager that takes the victim and another member, and yields the members that
are at fault. Only those may be marked down."""
import contextlib
import os
import threading

from tests.harness.namespaces import drop, heal, shell
from tests.harness.waiting import until

TCP = "ip protocol tcp"
LARGE_VALUE = "x" * 4000


@contextlib.contextmanager
def hang(victim, name):
    """See hangs.c."""
    path = f"/run/{victim.name}.{name}"
    open(path, "w").close()
    yield [victim]
    os.remove(path)


@contextlib.contextmanager
def cut(at_fault, *matches):
    drop(*matches)
    yield at_fault
    heal()


def between(one, other, match=""):
    return [f'iifname "{a}" oifname "{b}" {match}' for a, b in ((one, other), (other, one))]


def disk_hangs(victim, other):
    return hang(victim, "disk_hangs")


def disk_slow(victim, other):
    return hang(victim, "disk_slow")


def application_hangs(victim, other):
    return hang(victim, "application_hangs")


def tcp_blocked(victim, other):
    return cut([victim], *between(victim.name, "n*", TCP))


def reaches_one(victim, other):
    """It reaches etcd and one member, which probes it on behalf of the others."""
    return cut([victim], *(match for member in victim.cluster.members if member is not other
                           for match in between(victim.name, member.name)))


def link_cut(victim, other):
    return cut([victim, other], *between(victim.name, other.name))


def link_cut_one_way(victim, other):
    """TCP needs both directions, so neither end gets an answer."""
    return cut([victim, other], between(other.name, victim.name)[0])


def connections_blocked_one_way(victim, other):
    """The other member cannot connect to the victim, but the victim can connect to it."""
    return cut([victim], f'iifname "{other.name}" oifname "{victim.name}" tcp dport 7946',
               f'iifname "{victim.name}" oifname "{other.name}" tcp sport 7946')


def racks(victim, other):
    """Returns two groups, and the remaining member."""
    *rest, last = [member for member in victim.cluster.members if member not in (victim, other)]
    return [victim, *rest[::2]], [other, *rest[1::2]], last


def between_groups(left, right, match=""):
    return [rule for a in left for b in right for rule in between(a.name, b.name, match)]


def racks_split(victim, other):
    """Two groups lose each other, but both reach one more member."""
    left, right, _ = racks(victim, other)
    return cut(left + right, *between_groups(left, right))


def racks_split_without_udp(victim, other):
    """The same, but that member reaches one group only over TCP."""
    left, right, last = racks(victim, other)
    return cut(left + right, *between_groups(left, right),
               *between_groups([last], right, "ip protocol udp"))


@contextlib.contextmanager
def background_load(commands):
    """Repeats each (member, command) on its own connection, whatever the replies are."""
    is_done = threading.Event()

    def repeat(member, command):
        with member.client() as client:
            while not is_done.wait(0.005):
                client.inline(command)
    for pair in commands:
        threading.Thread(target=repeat, args=pair, daemon=True).start()
    yield
    is_done.set()


def keys_of(member, count):
    """Returns keys for large values, of which the member is the primary."""
    keys = [f"large{number}" for number in range(200)]
    return [key for key, name in zip(keys, member.primaries(keys)) if name == member.name][:count]


@contextlib.contextmanager
def large_replies_dropped(victim, other):
    """The other member's large reads from the victim get no reply. Small packets pass."""
    key, = keys_of(victim, 1)
    with victim.client() as client:
        until(lambda: client.inline(f"SET {key} {LARGE_VALUE}") != "OK" and "a write fails")
    with background_load([(other, f"GET {key}")]), \
            cut([victim, other], f'iifname "{victim.name}" oifname "{other.name}" '
                                 "tcp sport 7946 meta length > 1400") as at_fault:
        yield at_fault


@contextlib.contextmanager
def bandwidth_limited(victim, other):
    """The victim receives 1 Mbit/s, while the other primaries write several times as much."""
    members = [member for member in victim.cluster.members if member is not victim]
    shell(f"tc qdisc add dev {victim.name} root tbf rate 1mbit burst 32k latency 100ms")
    with background_load((member, f"SET {key} {LARGE_VALUE}") for member in members
                         for key in keys_of(member, 5)):
        yield [victim]
    shell(f"tc qdisc del dev {victim.name} root")


HANGS = [disk_hangs, application_hangs, disk_slow]
LINK_FAULTS = [link_cut, link_cut_one_way, connections_blocked_one_way, racks_split]
FAULTS = [disk_hangs, application_hangs, tcp_blocked, reaches_one, *LINK_FAULTS, disk_slow]
# The nemesis test leaves these out, because they bring their own load or need most members up.
STANDALONE = [racks_split_without_udp, large_replies_dropped, bandwidth_limited]


def gateways(cluster, fault, victim):
    """The members through which every key must be available. Both ends of a link are."""
    is_link = fault in (*LINK_FAULTS, racks_split_without_udp, large_replies_dropped)
    return [member for member in cluster.members if member is not victim or is_link]
