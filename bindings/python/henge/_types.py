"""The values that the package takes and returns."""
import typing


class Error(Exception):
    """What henge says is wrong."""

    __module__ = "henge"


class Member(typing.NamedTuple):
    name: str
    address: str
    status: str  # "ALIVE", "SUSPECT", "DEAD" or "LEFT"
    role: str
    region: str
    zone: str
    weight: int
    generation: int
    metadata: dict


class Endpoint(typing.NamedTuple):
    """One generation of a member at one address. Reconnect if it differs from a connection's."""

    name: str
    address: str
    generation: int


class Owner(typing.NamedTuple):
    endpoint: typing.Optional[Endpoint]  # None for a ring member that the view does not list
    is_up: bool
    is_pending: bool  # it owns the key only once all joins and drains have completed


class Event(typing.NamedTuple):
    """One change in the cluster. henge/events.h describes each type in detail."""

    type: str  # "member-joined", "member-failed", "topology-changed", "resync", ...
    name: str  # the member that the event is about, or ""
    address: str
    generation: int
    cause: str  # for example "did not answer probes", or ""
    time: float  # seconds since the epoch
    is_partitioned: bool  # "partitioned": True when the partition begins, False when it ends
    error: str  # "join-ended" and "leave-ended": why the operation failed, or ""
    ring_version: int  # "topology-changed": the version of the new ring
    lost: int  # "resync": the number of events that were lost


class Health(typing.NamedTuple):
    """A member's health, as in henge/health.h. Member.status says whether it is running."""

    state: str  # "healthy", "slow" or "failing", as it advertises
    is_serving: bool
    is_reduced: bool  # it has shed keys because of its state
    is_found_slow: bool  # by many other members


class Condition(typing.NamedTuple):
    """An active health condition."""

    name: str
    severity: str  # "warning" or "critical"
    blocks_readiness: bool
    since: float  # seconds since the epoch
    cause: str
    remedy: str


class RingMember(typing.NamedTuple):
    """A member of an installed ring. It has vnodes * weight points."""

    name: str
    weight: int = 1
    vnodes: int = 100
    zone: str = ""
    region: str = ""
    role: str = ""
    ring_state: str = "active"  # or "joining" or "draining"
    choices: bytes = b""  # of its tokens; ring_member() returns those of a running member


class Publisher(typing.NamedTuple):
    """What a follower knows about the node that writes its file."""

    is_running: bool  # and the follower has its latest view
    problem: str  # why the view cannot be trusted, or ""; a running publisher can have one too
    age: float  # seconds since the last heartbeat that was loaded; infinite before the first

    @property
    def is_healthy(self) -> bool:
        """It is running, and has no condition that makes its routes wrong or outdated."""
        return not self.problem
