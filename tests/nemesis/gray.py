"""Gray failures, under which a member keeps answering probes.

Each is a context manager that takes the victim and another member, and yields the members that
are at fault. Only those may be marked down."""
import contextlib
import os

from namespaces import drop, heal

TCP = "ip protocol tcp"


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
    """It reaches etcd and one member, which relays its probes."""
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


def racks_split(victim, other):
    """Two groups lose each other, but both reach one more member."""
    rest = [member for member in victim.cluster.members if member not in (victim, other)][:-1]
    left, right = [victim, *rest[::2]], [other, *rest[1::2]]
    return cut(left + right, *(match for a in left for b in right
                               for match in between(a.name, b.name)))


HANGS = [disk_hangs, application_hangs, disk_slow]
LINK_FAULTS = [link_cut, link_cut_one_way, connections_blocked_one_way, racks_split]
FAULTS = [disk_hangs, application_hangs, tcp_blocked, reaches_one, *LINK_FAULTS, disk_slow]


def gateways(cluster, fault, victim):
    """The members through which every key must be available. Both ends of a link are."""
    return [member for member in cluster.members if member is not victim or fault in LINK_FAULTS]
