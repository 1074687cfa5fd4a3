"""henge from Python: who is in the cluster, and who owns a key.

    import henge

    with henge.Node(name="web-1", bind="10.0.0.9:7946", join="10.0.0.1:7946", key_file="cluster.key",
                    weight=0) as node:
        owner = node.owner("cart:9")        # Member(name="store-2", address="10.0.0.2:7946", ...)
        copies = node.owners("cart:9", 3)
        server = node.locate("cart:9", 3)   # the first of them that is up; faster than owner()

Node's arguments are henge's settings (`henged --help-all`). A node of weight 0 owns no keys. Any
number of threads may share a node. Lookups read this process's copy of the cluster state and never wait
for the network. A node does not survive fork(), but a Follower of its view does.

The module loads the library that HENGE_LIBRARY names, else the one that pip installed next to it, else
the system's libhenge.so.0.
"""
import ctypes
import os
import select
import threading
import time
import typing
from ctypes import byref, c_size_t, c_void_p

# Some of these are imported only for applications, such as OWNERS_MAX.
from ._ffi import (ADDRESS_TEXT_BYTES, EMPTY, HEALTH_STATES, OK, OWNER_UP, OWNERS_MAX, REASON_BYTES, RING_STATES,
                   STALE, STATUSES, TIMEOUT, _address, _c_string, _check, _choice, _Condition, _Event, _henge,
                   _Member, _require, _RingMember, _text, _unsigned)
from ._follower import Follower
from ._log import Log
from ._lookups import HAS_GIL, Lookups, T, key_hash
from ._types import Condition, Endpoint, Error, Event, Health, Member, Owner, Publisher, RingMember

# Without Condition, which would hide that of threading after `from henge import *`.
__all__ = ["Endpoint", "Error", "Event", "Events", "Follower", "Health", "Member", "Node", "Owner", "Publisher",
           "RingMember", "Watchdog", "key_hash"]

CONFIG_BYTES = 64 * 1024  # more than any version of struct henge_config has
PRESETS = {"lan": 0, "wan": 1, "local": 2}
SEVERITIES = {"warning": 1, "critical": 2}
CONDITIONS_MAX = 32
ALL_EVENTS = 0xFFFFFFFF
CLOSE_CHECK_S = 0.5  # how soon a thread that waits for events notices Events.close()


def _check_process(pid):
    """Call this before taking a lock: in a forked child, the thread that holds it may be gone."""
    if os.getpid() != pid:
        raise Error("this node belongs to the parent process and receives no updates after a fork; "
                    "use a Follower, or create a new Node in the child")


def _event(raw):
    return Event(_text(_henge.henge_event_type_text(raw.type)), _text(raw.name),
                 _address(raw.address) if raw.address.family else "", raw.generation,
                 _text(_henge.henge_event_cause_text(raw.cause)), raw.time_ms / 1000, raw.is_partitioned,
                 _text(_henge.henge_status_text(raw.result)) if raw.result != OK else "",
                 raw.ring_version_new, raw.lost)


def _raw_ring_member(member: RingMember) -> _RingMember:
    return _RingMember(ctypes.sizeof(_RingMember), _c_string(member.name), _c_string(member.zone),
                       _c_string(member.region), _c_string(member.role), _unsigned("vnodes", member.vnodes, 16),
                       _unsigned("weight", member.weight, 16), _choice("ring_state", member.ring_state, RING_STATES),
                       member.choices, len(member.choices))


def _config(preset, settings):
    reason = ctypes.create_string_buffer(REASON_BYTES)
    config = ctypes.create_string_buffer(CONFIG_BYTES)
    _henge.henge_config_init_sized(config, CONFIG_BYTES, PRESETS[preset])
    for key, value in settings.items():
        if isinstance(value, bool):
            value = "yes" if value else "no"
        _require(_henge.henge_config_set(config, key.encode(), str(value).encode(), reason, REASON_BYTES),
                 _text(reason.value))
    threads = ctypes.create_string_buffer(REASON_BYTES)
    _require(_henge.henge_config_get(config, b"threads", threads, len(threads)))
    if threads.value == b"0":  # nothing would poll the node
        _require(_henge.henge_config_set(config, b"threads", b"1", None, 0))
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


class Watchdog:
    """Reports the progress of one thread, from Node.watchdog(). It starts idle."""

    def __init__(self, node: "Node", handle: c_void_p) -> None:
        self._node, self._handle = node, handle

    def progress(self) -> None:
        """The thread is working. It counts as stalled unless another call follows within health.stall_ms."""
        self._node._call(lambda _: _henge.henge_watchdog_progress(self._handle))

    def idle(self) -> None:
        """The thread has nothing to do, so it may sleep indefinitely."""
        self._node._call(lambda _: _henge.henge_watchdog_idle(self._handle))

    def close(self) -> None:
        """Stops watching the thread."""
        handle, self._handle.value = self._handle.value, None
        try:
            self._node._call(lambda _: _henge.henge_watchdog_destroy(handle))
        except Error:
            pass  # a closed node has freed it

    def __enter__(self) -> "Watchdog":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


_open_nodes: typing.Set["Node"] = set()


def _close_inherited_nodes() -> None:
    """A forked child must not keep the parent's ports bound after the parent has closed them."""
    while _open_nodes:
        _open_nodes.pop().close()


os.register_at_fork(after_in_child=_close_inherited_nodes)


class Node(Lookups):
    """A member of the cluster in this process. Close it, or use it in a `with` statement.

    Like a thread, it keeps running even if nothing refers to it.
    """

    def __init__(self, preset="lan", join_timeout=5.0, **settings):
        Lookups.__init__(self, _henge.henge_reader_locate_key, _henge.henge_reader_locate_hash,
                         _henge.henge_reader_locate_keys)
        reason = ctypes.create_string_buffer(REASON_BYTES)
        config = self._config = _config(preset, settings)
        self._node = c_void_p()
        self._pid = os.getpid()
        # The locks are reentrant because a signal handler may use the node in the middle of a call.
        self._lock = threading.RLock()  # guards _is_closed and _node
        # Each call in progress holds one of these locks, and the last call frees a closed node. A counter
        # would not do: a signal handler's exception can skip a `finally` block, but `with` releases a lock.
        self._calls = set()
        self._is_closed = False
        self._leave_ms = 0
        self._reader_lock = threading.RLock()  # all threads share one reader, as they share the GIL
        self._reader = c_void_p()
        self._view = c_void_p()  # set during a read-side critical section
        join_ms = int(join_timeout * 1000)
        self._log = Log()
        try:
            status = _henge.henge_open(config, byref(self._log.options), join_ms, byref(self._node), reason,
                                       REASON_BYTES)
            if status != TIMEOUT:  # else the node goes on asking its seeds
                _require(status, _text(reason.value))
        except BaseException:  # including an interrupt during the join, after which nothing could close the node
            self.close()
            raise
        _open_nodes.add(self)

    def _call(self, function, *arguments):
        """Returns function(node, *arguments), and keeps the node from being freed meanwhile."""
        _check_process(self._pid)
        call = threading.Lock()
        try:
            with call:
                self._calls.add(call)
                if self._is_closed:
                    raise Error("the node is closed")
                return function(self._node, *arguments)
        finally:
            self._release(call)

    def _acquire(self, hold):
        """Returns the handle, and keeps the node from being freed until _release. `hold` is a new Lock."""
        def keep(node):
            hold.acquire()
            with self._lock:  # or _free_if_unused could miss both this and the surrounding call
                self._calls.add(hold)
            return node
        return self._call(keep)

    def _release(self, call):
        self._calls.discard(call)
        if self._is_closed:
            self._free_if_unused()

    def _free_if_unused(self):
        node = None
        try:
            with self._lock:
                if not any(call.locked() for call in self._calls.copy()):
                    node, self._node = self._node, None
            if node:
                self._shortcut.value = None  # a concurrent first lookup may have set it again
                if self._view:  # an interrupt has left the section open
                    _henge.henge_reader_end(self._reader)
                if self._reader:
                    _henge.henge_reader_destroy(self._reader)
        finally:
            if node:
                _henge.henge_close(node, self._leave_ms)
            if node is not None:
                _open_nodes.discard(self)
                self._log.close()

    def _read(self, node, function):
        """Returns function(view) for the newest view."""
        with self._reader_lock:
            if self._view:  # sections do not nest, so a signal handler shares the open one
                return function(self._view)
            if not self._reader:
                _check("create a reader", _henge.henge_reader_create(node, b"python", byref(self._reader)))
                self._shortcut.value = self._reader.value if HAS_GIL else None
            try:
                _henge.henge_reader_begin(self._reader, byref(self._view))
                return function(self._view)
            finally:
                if self._view:
                    self._view.value = None
                    _henge.henge_reader_end(self._reader)

    def _with_view(self, function: typing.Callable[[c_void_p], T]) -> T:
        return self._call(self._read, function)

    def ring_state(self, name=None):
        """Returns "joining", "active" or "draining" for a member (by default this node), or None if it is unknown."""
        if name is None:
            name = _text(self._call(_henge.henge_node_name))
        return self._find(name, lambda found: RING_STATES[found.ring_state])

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
        action = f"change the metadata key {key!r}"
        status = self._call(_henge.henge_node_set_metadata, _c_string(key), value)
        if status != OK:
            reason = ctypes.create_string_buffer(REASON_BYTES)
            self._call(_henge.henge_node_check_metadata, _c_string(key), value, reason, REASON_BYTES)
            if reason.value:
                raise Error(f"cannot {action}: {_text(reason.value)}")
        _check(action, status)

    def set_health(self, state: str) -> None:
        """Advertises this node as "healthy", "slow" or "failing". An unhealthy member sheds keys."""
        _check("set the health", self._call(_henge.henge_node_set_health, _choice("health", state, HEALTH_STATES)))

    def set_serving(self, is_serving: bool) -> None:
        """With False, routes skip this member unless a key has no other live owner that serves. No key moves."""
        if is_serving not in (False, True):
            raise TypeError(f"expected True or False, not {is_serving!r}")
        _check("set the serving state", self._call(_henge.henge_node_set_serving, is_serving))

    def watchdog(self) -> Watchdog:
        """Watches a thread. With the setting health.stall_ms, the node does not serve while that is stalled."""
        handle = c_void_p()
        _check("create a watchdog", self._call(_henge.henge_watchdog_create, byref(handle)))
        return Watchdog(self, handle)

    def install_ring(self, version: int, members: typing.Iterable[RingMember]) -> bool:
        """Installs a ring for the whole cluster. Returns False if a higher version is already installed.

        Without members, all nodes return to the ring that is derived from membership.
        """
        raw = [_raw_ring_member(member) for member in members]
        reason = ctypes.create_string_buffer(REASON_BYTES)
        status = self._call(_henge.henge_node_install_ring, _unsigned("version", version, 64),
                            (_RingMember * len(raw))(*raw), len(raw), reason, REASON_BYTES)
        if status != STALE:
            _require(status, _text(reason.value))
        return status == OK

    def conditions(self) -> typing.List[Condition]:
        """This node's active health conditions, the most severe first. A healthy node has none."""
        def collect(node: c_void_p) -> typing.List[Condition]:
            found, count = (_Condition * CONDITIONS_MAX)(), c_size_t()
            found[0].size_bytes = ctypes.sizeof(_Condition)
            _check("read the conditions", _henge.henge_conditions_get(node, found, len(found), byref(count)))
            return [Condition(_text(raw.name), _text(_henge.henge_severity_text(raw.severity)), raw.blocks_readiness,
                              raw.since_ms / 1000, _text(raw.cause), _text(raw.remedy)) for raw in found[:count.value]]
        return self._call(collect)

    def has_majority(self) -> bool:
        """Whether this node reaches more than half of the cluster's owners.

        False until the node has joined, and after it has left. This is not a fence: the majority may change its
        ring first.
        """
        return self._call(_henge.henge_node_has_majority)

    def absences(self) -> int:
        """How often this node has learned that it was declared dead, and may have missed writes.

        Refetch or invalidate the local data whenever the number has changed.
        """
        return self._call(_henge.henge_node_absences)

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

    def prepare_restart(self, timeout: float = 5.0) -> bool:
        """Has routes skip this node, and makes `close` stop it without leaving, so that it keeps its keys.

        Keep answering requests until this returns. The result is False if `timeout` seconds were too
        few to notify all members.
        """
        status = self._call(_henge.henge_node_prepare_restart, max(0, int(timeout * 1000)))
        if status != TIMEOUT:
            _check("prepare the restart", status)
        return status == OK

    def close(self, leave_timeout=1.0):
        """Leaves the cluster, except after `prepare_restart` or if the storage policy lets the node keep
        its keys, and frees the node. If calls are in progress, the last of them does so.

        In a forked child, which closes the inherited sockets automatically, this does not affect
        the parent's node.
        """
        self._shortcut.value = None
        if os.getpid() != self._pid:
            node, self._node = self._node, None
            if node:
                _henge.henge_close(node, 0)
                self._log.close()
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
