"""henge from Python: who is in the cluster, and who owns a key.

    import henge

    with henge.Node(name="web-1", bind="10.0.0.9:7946", join="10.0.0.1:7946", key_file="cluster.key",
                    weight=0) as node:
        owner = node.owner("cart:9")        # Member(name="store-2", address="10.0.0.2:7946", ...)
        copies = node.owners("cart:9", 3)
        server = node.locate("cart:9", 3)   # the first of them that is up; faster than owner()

Node's arguments are henge's settings (`henged --help-all`). A node of weight 0 owns no keys. Any
number of threads may share a node. Lookups read this process's copy of the cluster state and never wait
for the network. A node does not survive fork(): create it in the child.

The module loads the library that HENGE_LIBRARY names, else the one that pip installed next to it, else
the system's libhenge.so.0.
"""
import ctypes
import importlib.machinery
import os
import select
import threading
import time
import typing
from ctypes import POINTER, byref, c_bool, c_char_p, c_size_t, c_uint8, c_uint16, c_uint32, c_uint64, c_void_p

__all__ = ["Endpoint", "Error", "Event", "Events", "Member", "Node", "Owner"]

OK, EMPTY, TIMEOUT = 0, 5, 6
CONFIG_BYTES = 64 * 1024  # more than any version of struct henge_config has
REASON_BYTES = 1024
ADDRESS_TEXT_BYTES = 56
PRESETS = {"lan": 0, "wan": 1, "local": 2}
STATUSES = ("ALIVE", "SUSPECT", "DEAD", "LEFT")
RING_STATES = ("joining", "active", "draining")
SEVERITIES = {"warning": 1, "critical": 2}
OWNERS_MAX = 8
OWNER_UP = 1
ALL_EVENTS = 0xFFFFFFFF
CLOSE_CHECK_S = 0.5  # how soon a thread that waits for events notices Events.close()


class Error(Exception):
    """What henge says is wrong."""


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
    """One generation of a member at one address. Keep it with a connection, and reconnect if it differs."""

    name: str
    address: str
    generation: int


class Owner(typing.NamedTuple):
    endpoint: typing.Optional[Endpoint]  # None if the ring names a member that this node does not know
    is_up: bool
    is_pending: bool  # it owns the key only once all joins and drains have completed


_Key = typing.Union[str, bytes]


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


class _Address(ctypes.Structure):
    _fields_ = [("bytes", c_uint8 * 16), ("port", c_uint16), ("family", c_uint8), ("zero", c_uint8)]


class _Member(ctypes.Structure):
    _fields_ = [
        ("name", c_char_p), ("address", _Address), ("generation", c_uint64), ("version", c_uint32),
        ("status", c_uint32), ("ring_state", c_uint32), ("weight", c_uint32), ("vnodes", c_uint32),
        ("choices_bytes", c_uint32), ("choices", c_void_p), ("slot", c_uint32), ("role", c_char_p),
        ("region", c_char_p), ("zone", c_char_p), ("metadata_count", c_uint32), ("rtt_us", c_uint32),
        ("last_seen_ms", c_uint64), ("is_self", c_bool), ("record", c_void_p)]


class _Endpoint(ctypes.Structure):
    _fields_ = [("id", c_uint64), ("address", _Address), ("slot", c_uint32)]


class _RouteOwner(ctypes.Structure):
    _fields_ = [("slot", c_uint16), ("flags", c_uint16)]


class _RoutePending(ctypes.Structure):
    _fields_ = [("slot", c_uint16), ("flags", c_uint16), ("replaces", c_uint16)]


class _Route(ctypes.Structure):
    _fields_ = [
        ("ring_fingerprint", c_uint64), ("ring_version", c_uint64), ("hash", c_uint64),
        ("owners_count", c_uint32), ("zones_count", c_uint32), ("pending_count", c_uint32),
        ("owners", _RouteOwner * OWNERS_MAX), ("pending", _RoutePending * OWNERS_MAX)]


class _Event(ctypes.Structure):
    _fields_ = [
        ("type", c_uint32), ("number", c_uint64), ("time_ms", c_uint64), ("name", ctypes.c_char * 64),
        ("address", _Address), ("generation", c_uint64), ("version", c_uint32), ("slot", c_uint32),
        ("is_partitioned", c_bool), ("cause", c_uint8), ("accusers", c_uint8), ("result", c_uint8),
        ("by", c_uint32), ("ring_version_old", c_uint64), ("ring_version_new", c_uint64),
        ("ring_fingerprint", c_uint64), ("lost", c_uint64)]


def _library_path():
    bundled = os.path.join(os.path.dirname(os.path.abspath(__file__)),
                           "_libhenge" + importlib.machinery.EXTENSION_SUFFIXES[0])
    return os.environ.get("HENGE_LIBRARY") or (bundled if os.path.exists(bundled) else "libhenge.so.0")


def _load():
    path = _library_path()
    try:
        library, holding_gil = ctypes.CDLL(path), ctypes.PyDLL(path)
    except OSError as error:
        raise OSError(f"cannot load libhenge: {error}. Install the library, or set HENGE_LIBRARY to "
                      "the path of libhenge.so.0") from error
    blocking = {
        "henge_config_init_sized": (None, c_void_p, c_size_t, c_uint32),
        "henge_config_set": (c_uint32, c_void_p, c_char_p, c_char_p, c_char_p, c_size_t),
        "henge_open": (c_uint32, c_void_p, c_void_p, c_uint32, POINTER(c_void_p), c_char_p, c_size_t),
        "henge_close": (None, c_void_p, c_uint32),
        "henge_reader_create": (c_uint32, c_void_p, c_char_p, POINTER(c_void_p)),
        "henge_reader_destroy": (None, c_void_p),
        "henge_node_set_metadata": (c_uint32, c_void_p, c_char_p, c_char_p),
        "henge_node_set_ring_state": (c_uint32, c_void_p, c_uint32),
        "henge_condition_define": (c_uint32, c_void_p, c_char_p, c_uint32, c_bool),
        "henge_condition_raise": (c_uint32, c_void_p, c_char_p, c_char_p, c_char_p),
        "henge_condition_clear": (c_uint32, c_void_p, c_char_p),
        "henge_node_leave": (c_uint32, c_void_p, c_uint32),
        "henge_events_subscribe": (c_uint32, c_void_p, c_uint32, c_size_t, POINTER(c_void_p)),
        "henge_events_unsubscribe": (None, c_void_p),
    }
    # These keep the GIL, because releasing it would cost more than the call.
    non_blocking = {
        "henge_node_hint_failure": (None, c_void_p, c_char_p),
        "henge_node_name": (c_char_p, c_void_p),
        "henge_events_fd": (ctypes.c_int, c_void_p),
        "henge_events_next": (c_uint32, c_void_p, POINTER(_Event)),
        "henge_event_type_text": (c_char_p, c_uint32),
        "henge_event_cause_text": (c_char_p, c_uint32),
        "henge_members_find": (c_uint32, c_void_p, c_char_p, POINTER(_Member)),
        "henge_reader_begin": (None, c_void_p, POINTER(c_void_p)),
        "henge_reader_end": (None, c_void_p),
        "henge_view_ring": (c_void_p, c_void_p, c_uint32),
        "henge_view_endpoint": (c_uint32, c_void_p, c_uint32, POINTER(_Endpoint)),
        "henge_view_locate_many": (c_uint32, c_void_p, POINTER(c_uint64), c_size_t, c_size_t, POINTER(_Endpoint)),
        "henge_view_route_many": (c_uint32, c_void_p, POINTER(c_uint64), c_size_t, c_size_t, POINTER(_Route)),
        "henge_ring_hash": (c_uint64, c_char_p, c_size_t),
        "henge_ring_walk": (c_size_t, c_void_p, c_uint64, c_size_t, POINTER(c_uint16)),
        "henge_members_at": (c_uint32, c_void_p, c_size_t, POINTER(_Member)),
        "henge_members_by_slot": (c_uint32, c_void_p, c_uint32, POINTER(_Member)),
        "henge_member_metadata": (c_uint32, POINTER(_Member), c_uint32, POINTER(c_char_p), POINTER(c_char_p)),
        "henge_address_format": (c_char_p, POINTER(_Address), c_char_p),
        "henge_status_text": (c_char_p, c_uint32),
    }
    for name in non_blocking:
        setattr(library, name, getattr(holding_gil, name))
    for name, (result, *arguments) in {**blocking, **non_blocking}.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library


_henge = _load()


def _text(raw):
    return (raw or b"").decode("utf-8", "replace")


def _require(status, reason=""):
    if status != OK:
        raise Error(reason or _text(_henge.henge_status_text(status)))


def _check(action, status):
    if status != OK:
        raise Error(f"cannot {action}: {_text(_henge.henge_status_text(status))}")


def _check_process(pid):
    """Call this before taking a lock: in a forked child, the thread that holds it may be gone."""
    if os.getpid() != pid:
        raise Error("this node belongs to the parent process and receives no updates after a fork; "
                    "create a new Node in the child")


def _c_string(text):
    if "\0" in text:
        raise Error(f"{text!r} contains a NUL character")
    return text.encode()


def _address(raw):
    return _text(_henge.henge_address_format(byref(raw), ctypes.create_string_buffer(ADDRESS_TEXT_BYTES)))


def _event(raw):
    return Event(_text(_henge.henge_event_type_text(raw.type)), _text(raw.name),
                 _address(raw.address) if raw.address.family else "", raw.generation,
                 _text(_henge.henge_event_cause_text(raw.cause)), raw.time_ms / 1000, raw.is_partitioned,
                 _text(_henge.henge_status_text(raw.result)) if raw.result != OK else "",
                 raw.ring_version_new, raw.lost)


def _member(found):
    metadata = {}
    key, value = c_char_p(), c_char_p()
    for index in range(found.metadata_count):
        if _henge.henge_member_metadata(byref(found), index, byref(key), byref(value)) == OK:
            metadata[_text(key.value)] = _text(value.value)
    return Member(_text(found.name), _address(found.address), STATUSES[found.status], _text(found.role),
                  _text(found.region), _text(found.zone), found.weight, found.generation, metadata)


def _hashes(keys: typing.Iterable[_Key]) -> "ctypes.Array[c_uint64]":
    if isinstance(keys, (str, bytes)):
        raise TypeError("expected a list of keys, not a single key")
    encoded = [key.encode() if isinstance(key, str) else key for key in keys]
    return (c_uint64 * len(encoded))(*[_henge.henge_ring_hash(key, len(key)) for key in encoded])


def _check_replicas(replicas: int) -> None:
    if not 1 <= replicas <= OWNERS_MAX:
        raise Error(f"replicas must be 1 to {OWNERS_MAX}, not {replicas}")


def _config(preset, settings):
    reason = ctypes.create_string_buffer(REASON_BYTES)
    config = ctypes.create_string_buffer(CONFIG_BYTES)
    _henge.henge_config_init_sized(config, CONFIG_BYTES, PRESETS[preset])
    for key, value in settings.items():
        if isinstance(value, bool):
            value = "yes" if value else "no"
        _require(_henge.henge_config_set(config, key.encode(), str(value).encode(), reason, REASON_BYTES),
                 _text(reason.value))
    return config


class Events:
    """A queue of events, from Node.events(). Iteration blocks, and ends when the queue or its node is closed."""

    def __init__(self, handle):
        self._handle = handle
        self._pid = os.getpid()
        self._lock = threading.RLock()
        self._fd = _henge.henge_events_fd(handle)
        self._has_ended = False

    def fileno(self):
        """A descriptor for select or asyncio. When it is readable, call get(0) until that returns None."""
        return self._fd

    def get(self, timeout=None):
        """The next event, or None after `timeout` seconds. Raises Error if no more events can arrive."""
        event = self._wait(timeout)
        if event is None and self._has_ended:
            raise Error("the event queue or its node is closed")
        return event

    def _wait(self, timeout):
        _check_process(self._pid)
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        poller = select.poll()
        poller.register(self._fd, select.POLLIN)
        raw = _Event()
        while True:
            with self._lock:
                status = _henge.henge_events_next(self._handle, byref(raw)) if self._handle else None
            if status == OK:
                return _event(raw)
            self._has_ended = status != EMPTY
            remaining = deadline - time.monotonic()
            if self._has_ended or remaining <= 0:
                return None
            poller.poll(1000 * min(remaining, CLOSE_CHECK_S))

    def __iter__(self):
        return iter(lambda: self._wait(None), None)

    def close(self):
        """Ends the subscription."""
        if os.getpid() != self._pid:
            return
        with self._lock:
            handle, self._handle = self._handle, None
        if handle:
            _henge.henge_events_unsubscribe(handle)

    __del__ = close

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


_open_nodes: typing.Set["Node"] = set()


def _close_inherited_nodes() -> None:
    """A forked child must not keep the parent's ports bound after the parent has closed them."""
    while _open_nodes:
        _open_nodes.pop().close()


os.register_at_fork(after_in_child=_close_inherited_nodes)


class Node:
    """A member of the cluster in this process. Close it, or use it in a `with` statement.

    Like a thread, it keeps running even if nothing refers to it.
    """

    def __init__(self, preset="lan", join_timeout=5.0, **settings):
        reason = ctypes.create_string_buffer(REASON_BYTES)
        config = self._config = _config(preset, settings)
        self._node = c_void_p()
        self._pid = os.getpid()
        # The locks are reentrant because a signal handler may use the node in the middle of a call.
        self._lock = threading.RLock()  # guards _calls and _is_closed
        self._calls = 0  # in progress; the last one frees a closed node
        self._is_closed = False
        self._leave_ms = 0
        self._reader_lock = threading.RLock()  # all threads share one reader, as they share the GIL
        self._reader = c_void_p()
        self._view = c_void_p()  # set during a read-side critical section
        self._endpoints: typing.Dict[int, typing.Tuple[int, Endpoint]] = {}  # by slot, each with its ID
        status = _henge.henge_open(config, None, int(join_timeout * 1000), byref(self._node), reason, REASON_BYTES)
        if status != TIMEOUT:  # else the node goes on asking its seeds
            _require(status, _text(reason.value))
        _open_nodes.add(self)

    def _call(self, function, *arguments):
        """Returns function(node, *arguments), and keeps the node from being freed meanwhile."""
        _check_process(self._pid)
        with self._lock:
            self._calls += 1
        try:
            if self._is_closed:
                raise Error("the node is closed")
            return function(self._node, *arguments)
        finally:
            self._release()

    def _acquire(self):
        """Returns the handle, and keeps the node from being freed until _release."""
        def hold(node):
            with self._lock:
                self._calls += 1
            return node
        return self._call(hold)

    def _release(self):
        with self._lock:
            self._calls -= 1
        if self._is_closed:
            self._free_if_unused()

    def _free_if_unused(self):
        with self._lock:
            if self._calls > 0:
                return
            node, self._node = self._node, None
        _open_nodes.discard(self)
        if node:
            if self._reader:
                _henge.henge_reader_destroy(self._reader)
            _henge.henge_close(node, self._leave_ms)

    def _read(self, node, function):
        """Returns function(view) for the newest view."""
        with self._reader_lock:
            if self._view:  # sections do not nest, so a signal handler shares the open one
                return function(self._view)
            if not self._reader:
                _check("create a reader", _henge.henge_reader_create(node, b"python", byref(self._reader)))
            try:
                _henge.henge_reader_begin(self._reader, byref(self._view))
                return function(self._view)
            finally:
                if self._view:
                    self._view.value = None
                    _henge.henge_reader_end(self._reader)

    def owners(self, key, count):
        """The first `count` owners of a key (str or bytes), in order: fewer if there are fewer members."""
        key = key.encode() if isinstance(key, str) else key
        slots = (c_uint16 * count)()
        found = _Member()

        def walk(view):
            walked = _henge.henge_ring_walk(_henge.henge_view_ring(view, 0), _henge.henge_ring_hash(key, len(key)),
                                            count, slots)
            return [_member(found) for slot in slots[:walked]
                    if _henge.henge_members_by_slot(view, slot, byref(found)) == OK]
        return self._call(self._read, walk)

    def owner(self, key):
        """The owner of a key, or None if no member owns keys."""
        return next(iter(self.owners(key, 1)), None)

    def _endpoint(self, view: c_void_p, raw: _Endpoint) -> typing.Optional[Endpoint]:
        """Caches the result, because converting strings costs much more than a lookup."""
        if raw.id == 0:
            return None
        cached_id, endpoint = self._endpoints.get(raw.slot, (0, None))
        if cached_id != raw.id:
            found = _Member()
            _require(_henge.henge_members_by_slot(view, raw.slot, byref(found)))
            endpoint = Endpoint(_text(found.name), _address(found.address), found.generation)
            self._endpoints[raw.slot] = raw.id, endpoint
        return endpoint

    def locate(self, key: _Key, replicas: int) -> typing.Optional[Endpoint]:
        """The first of a key's `replicas` owners that is up, or None."""
        return self.locate_many([key], replicas)[0]

    def locate_many(self, keys: typing.Iterable[_Key], replicas: int) -> typing.List[typing.Optional[Endpoint]]:
        """Like locate() for each key, but faster, and all from the same view."""
        _check_replicas(replicas)
        hashes = _hashes(keys)
        found = (_Endpoint * len(hashes))()

        def look_up(view: c_void_p) -> typing.List[typing.Optional[Endpoint]]:
            _require(_henge.henge_view_locate_many(view, hashes, len(hashes), replicas, found))
            return [self._endpoint(view, raw) for raw in found]
        return self._call(self._read, look_up)

    def route_many(self, keys: typing.Iterable[_Key], replicas: int) -> typing.List[typing.List[Owner]]:
        """For each key, its owners in preference order and then its pending owners. Send writes to all."""
        _check_replicas(replicas)
        hashes = _hashes(keys)
        routes = (_Route * len(hashes))()

        def owner(view: c_void_p, entry: ctypes.Structure) -> Owner:
            raw = _Endpoint()
            is_listed = _henge.henge_view_endpoint(view, entry.slot, byref(raw)) == OK
            return Owner(self._endpoint(view, raw) if is_listed else None,
                         is_listed and bool(entry.flags & OWNER_UP), isinstance(entry, _RoutePending))

        def look_up(view: c_void_p) -> typing.List[typing.List[Owner]]:
            status = _henge.henge_view_route_many(view, hashes, len(hashes), replicas, routes)
            if status != EMPTY:
                _require(status)
            return [[owner(view, entry)
                     for entry in route.owners[:route.owners_count] + route.pending[:route.pending_count]]
                    for route in routes]
        return self._call(self._read, look_up)

    def members(self):
        """All members, ordered by name. Those that have died or left are listed for a while."""
        def collect(view):
            found = _Member()
            members = []
            while _henge.henge_members_at(view, len(members), byref(found)) == OK:
                members.append(_member(found))
            return members
        return self._call(self._read, collect)

    def ring_state(self, name=None):
        """Returns "joining", "active" or "draining" for a member (by default this node), or None if it is unknown."""
        def find(view):
            found = _Member()
            wanted = _henge.henge_node_name(self._node) if name is None else _c_string(name)
            is_known = _henge.henge_members_find(view, wanted, byref(found)) == OK
            return RING_STATES[found.ring_state] if is_known else None
        return self._call(self._read, find)

    def events(self, capacity=1024):
        """Subscribes to all events from now on. If more than `capacity` pile up, "resync" reports the loss."""
        self._call(self._read, lambda view: None)  # a node builds rings only once it has a reader
        handle = c_void_p()
        _check("subscribe to events",
               self._call(_henge.henge_events_subscribe, ALL_EVENTS, capacity, byref(handle)))
        return Events(handle)

    def set_metadata(self, key, value):
        """Sets one metadata pair and gossips it; None removes it. All pairs together are limited to 1 KiB.

        The keys "role", "region" and "zone" set those fields of the member.
        """
        value = None if value is None else _c_string(str(value))
        _check(f"change the metadata key {key!r}", self._call(_henge.henge_node_set_metadata, _c_string(key), value))

    def hint_failure(self, name: str) -> None:
        """Reports a member that has reset a connection or is not answering, so that it is probed immediately.

        Only the probe decides, so wrong or repeated hints are harmless.
        """
        self._call(_henge.henge_node_hint_failure, _c_string(name))

    def define_condition(self, name: str, severity: str, blocks_readiness: bool = False) -> None:
        """Defines a health condition, such as "shop.database_down", which the node reports like its own.

        The name needs one dot. `severity` is "warning" or "critical".
        """
        _check(f"define the {severity} condition {name!r}",
               self._call(_henge.henge_condition_define, _c_string(name), SEVERITIES.get(severity, 0),
                          blocks_readiness))

    def raise_condition(self, name: str, cause: str, remedy: str) -> None:
        """Activates a defined condition until it is cleared, or updates its texts."""
        _check(f"raise the condition {name!r}",
               self._call(_henge.henge_condition_raise, _c_string(name), _c_string(cause), _c_string(remedy)))

    def clear_condition(self, name: str) -> None:
        """Deactivates a defined condition."""
        _check(f"clear the condition {name!r}", self._call(_henge.henge_condition_clear, _c_string(name)))

    def drain(self):
        """Announces that this node is about to leave. It keeps its keys until it does."""
        _check("drain", self._call(_henge.henge_node_set_ring_state, RING_STATES.index("draining")))

    def activate(self):
        """Cancels a drain."""
        _check("activate", self._call(_henge.henge_node_set_ring_state, RING_STATES.index("active")))

    def leave(self, timeout=5.0):
        """Leaves the cluster, and returns whether other members acknowledged that within `timeout` seconds.

        The node has left in either case. It must still be closed.
        """
        status = self._call(_henge.henge_node_leave, max(0, int(timeout * 1000)))
        if status != TIMEOUT:
            _check("leave", status)
        return status == OK

    def close(self, leave_timeout=1.0):
        """Leaves the cluster and frees the node. If calls are in progress, the last of them does so.

        In a forked child, which closes the inherited sockets automatically, this does not affect
        the parent's node.
        """
        if os.getpid() != self._pid:
            node, self._node = self._node, None
            if node:
                _henge.henge_close(node, 0)
            return
        with self._lock:
            if not self._is_closed:
                self._leave_ms = int(leave_timeout * 1000)
                self._is_closed = True
        self._free_if_unused()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
