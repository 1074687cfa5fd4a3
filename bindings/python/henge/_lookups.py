"""The lookups that a Node and a Follower have in common.

A call into C costs more than a lookup, and converting a member's strings costs far more. So
locate() and the batches of keys make a single call (henge/ffi.h), and find the objects for its
results in a cache. They take no lock, because that call holds the GIL. In any unusual case the call
returns 0, and the general path then finds the result or raises the error.
"""
import ctypes
import sysconfig
from array import array
from collections.abc import Callable, Iterable, Sequence
from ctypes import byref, c_char_p, c_uint16, c_uint64, c_void_p
from itertools import islice
from time import monotonic
from typing import Any, Optional, TypeVar, Union

from ._ffi import (EMPTY, HEALTH_STATES, ID_PENDING, ID_UP, OK, OWNER_UP, OWNERS_MAX, RING_STATES,
                   STATUSES, _address, _c_string, _Endpoint, _henge, _Member, _require, _Route,
                   _RoutePending, _text, _unsigned)
from ._types import Endpoint, Error, Health, Member, Owner, RingMember

Key = Union[str, bytes]
T = TypeVar("T")

HASH_MAX = (1 << 64) - 1
LOCATE_NEARBY = 1 << 30
PACKED_BYTES_MAX = (1 << 31) - 1  # ctypes passes a number as an int
HAS_GIL = not sysconfig.get_config_var("Py_GIL_DISABLED")


def key_hash(key: Key) -> int:
    """The hash by which a key is placed: 64-bit XXH3 of its bytes, or of a string's UTF-8."""
    data = key.encode() if isinstance(key, str) else key
    return _henge.henge_ring_hash(data, len(data))


def _list_of(keys: Iterable[Key]) -> list[Key]:
    if isinstance(keys, (str, bytes)):
        raise TypeError("expected a list of keys, not a single key")
    return list(keys)


def _encoded(keys: list[Key]) -> list[bytes]:
    return [key.encode() if isinstance(key, str) else key for key in keys]


def _hashes_of(keys: list[Key]) -> Iterable[int]:
    encoded = _encoded(keys)
    return map(_henge.henge_ring_hash, encoded, map(len, encoded))


def _require_henge_hash(view: c_void_p) -> None:
    if _henge.henge_ring_has_own_hash(_henge.henge_view_ring(view, 0)):
        raise Error("the installed ring says that the application hashes keys itself; pass their "
                    "hashes to locate_hash(), locate_hashes(), route_hashes() or owners_of_hash()")


def _packed(keys: list[Any]) -> tuple[bytes, bytes]:
    """The keys one after another, and their sizes. Encoding strings together is much faster."""
    try:
        text = "".join(keys)
        if text.isascii():
            return text.encode(), array("I", [*map(len, keys)]).tobytes()
    except TypeError:
        pass  # some are bytes
    encoded = _encoded(keys)
    return b"".join(encoded), array("I", [*map(len, encoded)]).tobytes()


def _owners_by_id(endpoint_id: int, endpoint: Optional[Endpoint]) -> dict[int, Owner]:
    """What a batch of all owners may return for this endpoint."""
    base = endpoint_id & ~(ID_UP | ID_PENDING)
    return {base | up | pending: Owner(endpoint, bool(up), bool(pending))
            for up in (0, ID_UP) for pending in (0, ID_PENDING)}


def _batch(hashes: Iterable[int], replicas: int) -> "ctypes.Array[c_uint64]":
    if not 1 <= replicas <= OWNERS_MAX:
        raise Error(f"replicas must be 1 to {OWNERS_MAX}, not {replicas}")
    if isinstance(hashes, (str, bytes)):
        raise TypeError("expected a list of hashes, not a key")
    values = list(hashes)
    if values:
        _unsigned("a hash", min(values), 64)
        _unsigned("a hash", max(values), 64)
    return (c_uint64 * len(values))(*values)


def _member(found: _Member) -> Member:
    metadata = {}
    key, value = c_char_p(), c_char_p()
    for index in range(found.metadata_count):
        if _henge.henge_member_metadata(byref(found), index, byref(key), byref(value)) == OK:
            metadata[_text(key.value)] = _text(value.value)
    return Member(_text(found.name), _address(found.address), STATUSES[found.status],
                  _text(found.role), _text(found.region), _text(found.zone), found.weight,
                  found.generation, metadata)


def _health(found: _Member) -> Health:
    return Health(HEALTH_STATES[_henge.henge_member_health(found)],
                  _henge.henge_member_is_serving(found), _henge.henge_member_is_reduced(found),
                  _henge.henge_member_is_found_slow(found))


def _ring_member(found: _Member) -> RingMember:
    return RingMember(_text(found.name), found.weight, found.vnodes, _text(found.zone),
                      _text(found.region), _text(found.role), RING_STATES[found.ring_state],
                      ctypes.string_at(found.choices, found.choices_bytes))


class Lookups:
    def __init__(self, locate_key: Callable[..., int], locate_hash: Callable[..., int],
                 locate_keys: Callable[..., int]) -> None:
        self._locate_key, self._locate_hash = locate_key, locate_hash
        self._locate_keys = locate_keys
        # The reader or follower for locate(), or NULL. ctypes reads the value during the call, so
        # change it in place: another thread may already have loaded this object.
        self._shortcut = c_void_p()
        self._due = 0.0  # when a follower next needs a refresh; 0 for a node
        self._endpoints: dict[int, Endpoint] = {}  # by ID
        self._owners = _owners_by_id(0, None)  # by ID with flags
        self._cached_ids: dict[int, int] = {}  # by slot, which bounds the cache

    def _with_view(self, function: Callable[[c_void_p], T]) -> T:
        """Returns function(view) for the newest view."""
        raise NotImplementedError

    def _endpoint(self, view: c_void_p, raw: _Endpoint) -> Optional[Endpoint]:
        endpoint = self._endpoints.get(raw.id)
        if endpoint is None and raw.id != 0:
            found = _Member()
            _require(_henge.henge_members_by_slot(view, raw.slot, byref(found)))
            endpoint = Endpoint(_text(found.name), _address(found.address), found.generation)
            self._forget(self._cached_ids.get(raw.slot, 0))
            self._cached_ids[raw.slot] = raw.id
            self._endpoints[raw.id] = endpoint
            self._owners.update(_owners_by_id(raw.id, endpoint))
        return endpoint

    def _forget(self, endpoint_id: int) -> None:
        if self._endpoints.pop(endpoint_id, None) is not None:
            for flagged_id in _owners_by_id(endpoint_id, None):
                self._owners.pop(flagged_id, None)

    def _ids_of(self, keys: list[Key], replicas: int, flags: int,
                counts_out: "Optional[ctypes.Array[ctypes.c_char]]") -> Sequence[int]:
        """The results of a batch in a single call. There are none if it needs the general path."""
        if not (type(replicas) is int and 0 < replicas <= OWNERS_MAX
                and (not self._due or monotonic() < self._due)):
            return ()
        packed, sizes = _packed(keys)
        if len(packed) > PACKED_BYTES_MAX:
            return ()
        ids = (c_uint64 * (len(keys) * (1 if counts_out is None else 2 * replicas)))()
        written = self._locate_keys(self._shortcut, packed, len(packed), sizes, len(keys),
                                    replicas | flags, ids, counts_out)
        return memoryview(ids).cast("B").cast("Q")[:written]

    def locate(self, key: Key, replicas: int, nearby: bool = False) -> Optional[Endpoint]:
        """The first of a key's `replicas` owners that is up and serving, or None.

        Owners that this node can reach are preferred. With `nearby`, so are those among them that
        are in its zone.
        """
        if type(key) is str:
            key = key.encode()
        if (type(key) is bytes and type(replicas) is int and 0 < replicas <= OWNERS_MAX
                and (not self._due or monotonic() < self._due)):
            found = self._endpoints.get(self._locate_key(
                self._shortcut, key, len(key), replicas | LOCATE_NEARBY if nearby else replicas))
            if found is not None:
                return found
        return self._locate(_hashes_of([key]), replicas, nearby, of_keys=True)[0]

    def locate_hash(self, hashed: int, replicas: int, nearby: bool = False) -> Optional[Endpoint]:
        """Like locate(), for a 64-bit hash."""
        if (0 <= hashed <= HASH_MAX and type(replicas) is int and 0 < replicas <= OWNERS_MAX
                and (not self._due or monotonic() < self._due)):
            found = self._endpoints.get(self._locate_hash(
                self._shortcut, c_uint64(hashed), replicas | LOCATE_NEARBY if nearby else replicas))
            if found is not None:
                return found
        return self.locate_hashes([hashed], replicas, nearby)[0]

    def locate_many(self, keys: Iterable[Key], replicas: int,
                    nearby: bool = False) -> list[Optional[Endpoint]]:
        """Like locate() for each key, but all from the same view."""
        batch = _list_of(keys)
        ids = self._ids_of(batch, replicas, LOCATE_NEARBY if nearby else 0, None)
        found = [*map(self._endpoints.get, ids)]
        if found and all(found):
            return found
        return self._locate(_hashes_of(batch), replicas, nearby, of_keys=True)

    def locate_hashes(self, hashes: Iterable[int], replicas: int,
                      nearby: bool = False) -> list[Optional[Endpoint]]:
        """Like locate_many(), for 64-bit hashes."""
        return self._locate(hashes, replicas, nearby, of_keys=False)

    def _locate(self, hashes: Iterable[int], replicas: int, nearby: bool,
                of_keys: bool) -> list[Optional[Endpoint]]:
        batch = _batch(hashes, replicas)
        found = (_Endpoint * len(batch))()
        flagged = replicas | LOCATE_NEARBY if nearby else replicas

        def look_up(view: c_void_p) -> list[Optional[Endpoint]]:
            if of_keys:
                _require_henge_hash(view)
            _require(_henge.henge_view_locate_many(view, batch, len(batch), flagged, found))
            cached = self._endpoints.get
            return [cached(raw.id) or self._endpoint(view, raw) for raw in found]
        return self._with_view(look_up)

    def route_many(self, keys: Iterable[Key], replicas: int) -> list[list[Owner]]:
        """Each key's owners in preference order, and then its pending ones. Send writes to all."""
        batch = _list_of(keys)
        counts = (ctypes.c_char * len(batch))()
        ids = self._ids_of(batch, replicas, 0, counts)
        found: list[Any] = [*map(self._owners.get, ids)]
        if not found or not all(found):
            return self._route(_hashes_of(batch), replicas, of_keys=True)
        owners, each = iter(found), counts.raw
        if each.count(each[0]) == len(each):  # as is usual without pending owners
            return [[*route] for route in zip(*[owners] * each[0])]
        return [[*islice(owners, count)] for count in each]

    def route_hashes(self, hashes: Iterable[int], replicas: int) -> list[list[Owner]]:
        """Like route_many(), for 64-bit hashes."""
        return self._route(hashes, replicas, of_keys=False)

    def _route(self, hashes: Iterable[int], replicas: int, of_keys: bool) -> list[list[Owner]]:
        batch = _batch(hashes, replicas)
        routes = (_Route * len(batch))()

        def owner(view: c_void_p, entry: ctypes.Structure) -> Owner:
            raw = _Endpoint()
            is_listed = _henge.henge_view_endpoint(view, entry.slot, byref(raw)) == OK
            return Owner(self._endpoint(view, raw) if is_listed else None,
                         is_listed and bool(entry.flags & OWNER_UP),
                         isinstance(entry, _RoutePending))

        def look_up(view: c_void_p) -> list[list[Owner]]:
            if of_keys:
                _require_henge_hash(view)
            status = _henge.henge_view_route_many(view, batch, len(batch), replicas, routes)
            if status != EMPTY:
                _require(status)
            return [[owner(view, entry) for entry in
                     route.owners[:route.owners_count] + route.pending[:route.pending_count]]
                    for route in routes]
        return self._with_view(look_up)

    def owner(self, key: Key) -> Optional[Member]:
        """The first owner of a key, whether or not it is up, or None if no member owns keys."""
        return next(iter(self.owners(key, 1)), None)

    def owners(self, key: Key, count: int) -> list[Member]:
        """The first `count` owners of a key, in order: fewer if there are fewer members."""
        return self._walk(key_hash(key), count, of_key=True)

    def owners_of_hash(self, hashed: int, count: int) -> list[Member]:
        """Like owners(), for a 64-bit hash."""
        return self._walk(hashed, count, of_key=False)

    def _walk(self, hashed: int, count: int, of_key: bool) -> list[Member]:
        _unsigned("a hash", hashed, 64)
        slots = (c_uint16 * count)()
        found = _Member()

        def walk(view: c_void_p) -> list[Member]:
            if of_key:
                _require_henge_hash(view)
            walked = _henge.henge_ring_walk(_henge.henge_view_ring(view, 0), hashed, count, slots)
            return [_member(found) for slot in slots[:walked]
                    if _henge.henge_members_by_slot(view, slot, byref(found)) == OK]
        return self._with_view(walk)

    def members(self) -> list[Member]:
        """All members, ordered by name. Those that have died or left are listed for a while."""
        def collect(view: c_void_p) -> list[Member]:
            found = _Member()
            members: list[Member] = []
            while _henge.henge_members_at(view, len(members), byref(found)) == OK:
                members.append(_member(found))
            return members
        return self._with_view(collect)

    def _find(self, name: str, convert: Callable[[_Member], T]) -> Optional[T]:
        def find(view: c_void_p) -> Optional[T]:
            found = _Member()
            is_known = _henge.henge_members_find(view, _c_string(name), byref(found)) == OK
            return convert(found) if is_known else None
        return self._with_view(find)

    def member(self, name: str) -> Optional[Member]:
        """The member with this name, or None if it is unknown."""
        return self._find(name, _member)

    def health(self, name: str) -> Optional[Health]:
        """A member's health, or None if it is unknown."""
        return self._find(name, _health)

    def is_unreachable(self, name: str) -> bool:
        """Whether a member is alive, but does not answer this node or its publisher directly."""
        def test(view: c_void_p) -> bool:
            found = _Member()
            return (_henge.henge_members_find(view, _c_string(name), byref(found)) == OK
                    and _henge.henge_view_is_unreachable(view, found.slot))
        return self._with_view(test)

    def ring_member(self, name: str) -> Optional[RingMember]:
        """The placement that a member advertises, for install_ring(), or None if it is unknown."""
        return self._find(name, _ring_member)

    def installed_version(self) -> int:
        """The version of the installed ring, or 0 if the ring is derived from the members."""
        return self._with_view(_henge.henge_view_installed_version)
