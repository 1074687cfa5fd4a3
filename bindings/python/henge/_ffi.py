"""The structs and functions of libhenge, and conversions of its strings and status codes."""
import ctypes
import importlib.machinery
import os
from ctypes import (POINTER, byref, c_bool, c_char_p, c_size_t, c_uint8, c_uint16, c_uint32,
                    c_uint64, c_void_p)
from typing import Any, Optional

from ._types import Error

OK, EMPTY, TIMEOUT, STALE = 0, 5, 6, 14
REASON_BYTES = 1024
ADDRESS_TEXT_BYTES = 56
CONDITION_TEXT_BYTES = 384
STATUSES = ("ALIVE", "SUSPECT", "DEAD", "LEFT")
RING_STATES = ("joining", "active", "draining")
HEALTH_STATES = ("healthy", "slow", "failing")
OWNERS_MAX = 8
OWNER_UP = 1
ID_UP, ID_PENDING = 1, 2


class _Address(ctypes.Structure):
    _fields_ = [("bytes", c_uint8 * 16), ("port", c_uint16), ("family", c_uint8), ("zero", c_uint8)]


class _Member(ctypes.Structure):
    _fields_ = [
        ("name", c_char_p), ("address", _Address), ("generation", c_uint64), ("version", c_uint32),
        ("status", c_uint32), ("ring_state", c_uint32), ("weight", c_uint32), ("vnodes", c_uint32),
        ("choices_bytes", c_uint32), ("choices", c_void_p), ("slot", c_uint32), ("role", c_char_p),
        ("region", c_char_p), ("zone", c_char_p), ("metadata_count", c_uint32),
        ("rtt_us", c_uint32), ("last_seen_ms", c_uint64), ("is_self", c_bool), ("record", c_void_p)]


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
        ("type", c_uint32), ("number", c_uint64), ("time_ms", c_uint64),
        ("name", ctypes.c_char * 64), ("address", _Address), ("generation", c_uint64),
        ("version", c_uint32), ("slot", c_uint32), ("is_partitioned", c_bool), ("cause", c_uint8),
        ("accusers", c_uint8), ("result", c_uint8), ("by", c_uint32),
        ("ring_version_old", c_uint64), ("ring_version_new", c_uint64),
        ("ring_fingerprint", c_uint64), ("lost", c_uint64)]


class _RingMember(ctypes.Structure):
    _fields_ = [
        ("size_bytes", c_size_t), ("name", c_char_p), ("zone", c_char_p), ("region", c_char_p),
        ("role", c_char_p), ("vnodes", c_uint16), ("weight", c_uint16), ("ring_state", c_uint32),
        ("choices", c_char_p), ("choices_bytes", c_size_t)]


class _Condition(ctypes.Structure):
    _fields_ = [
        ("size_bytes", c_size_t), ("name", c_char_p), ("severity", c_uint32),
        ("blocks_readiness", c_bool), ("blocks_stability", c_bool), ("since_ms", c_uint64),
        ("cause", ctypes.c_char * CONDITION_TEXT_BYTES),
        ("remedy", ctypes.c_char * CONDITION_TEXT_BYTES)]


# Each has its result, and then its arguments.
_RELEASING_GIL: dict[str, tuple[Any, ...]] = {
    "henge_config_init_sized": (None, c_void_p, c_size_t, c_uint32),
    "henge_config_set": (c_uint32, c_void_p, c_char_p, c_char_p, c_char_p, c_size_t),
    "henge_open": (c_uint32, c_void_p, c_void_p, c_uint32, POINTER(c_void_p), c_char_p, c_size_t),
    "henge_close": (None, c_void_p, c_uint32),
    "henge_reader_create": (c_uint32, c_void_p, c_char_p, POINTER(c_void_p)),
    "henge_reader_destroy": (None, c_void_p),
    "henge_node_set_metadata": (c_uint32, c_void_p, c_char_p, c_char_p),
    "henge_node_check_metadata": (c_uint32, c_void_p, c_char_p, c_char_p, c_char_p, c_size_t),
    "henge_node_set_ring_state": (c_uint32, c_void_p, c_uint32),
    "henge_condition_define": (c_uint32, c_void_p, c_char_p, c_uint32, c_bool),
    "henge_condition_raise": (c_uint32, c_void_p, c_char_p, c_char_p, c_char_p),
    "henge_condition_clear": (c_uint32, c_void_p, c_char_p),
    "henge_node_leave": (c_uint32, c_void_p, c_uint32),
    "henge_node_prepare_restart": (c_uint32, c_void_p, c_uint32),
    "henge_events_subscribe": (c_uint32, c_void_p, c_uint32, c_size_t, POINTER(c_void_p)),
    "henge_events_unsubscribe": (None, c_void_p),
    "henge_node_set_health": (c_uint32, c_void_p, c_uint32),
    "henge_node_set_serving": (c_uint32, c_void_p, c_bool),
    "henge_node_install_ring": (c_uint32, c_void_p, c_uint64, POINTER(_RingMember), c_size_t,
                                c_char_p, c_size_t),
    "henge_node_has_majority": (c_bool, c_void_p),
    "henge_node_absences": (c_uint64, c_void_p),
    "henge_conditions_get": (c_uint32, c_void_p, POINTER(_Condition), c_size_t, POINTER(c_size_t)),
    "henge_watchdog_create": (c_uint32, c_void_p, POINTER(c_void_p)),
}
# Releasing the GIL would cost more than most of these calls. Holding it also means that no thread,
# signal handler or fork finds a reader or a follower in the middle of one.
_HOLDING_GIL: dict[str, tuple[Any, ...]] = {
    "henge_node_hint_failure": (None, c_void_p, c_char_p),
    "henge_config_get": (c_uint32, c_void_p, c_char_p, c_char_p, c_size_t),
    "henge_log_take_dropped": (c_uint64,),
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
    "henge_view_is_unreachable": (c_bool, c_void_p, c_uint32),
    "henge_view_locate_many": (c_uint32, c_void_p, POINTER(c_uint64), c_size_t, c_size_t,
                               POINTER(_Endpoint)),
    "henge_view_route_many": (c_uint32, c_void_p, POINTER(c_uint64), c_size_t, c_size_t,
                              POINTER(_Route)),
    "henge_ring_has_own_hash": (c_bool, c_void_p),
    "henge_ring_hash": (c_uint64, c_char_p, c_size_t),
    "henge_ring_walk": (c_size_t, c_void_p, c_uint64, c_size_t, POINTER(c_uint16)),
    "henge_members_at": (c_uint32, c_void_p, c_size_t, POINTER(_Member)),
    "henge_members_by_slot": (c_uint32, c_void_p, c_uint32, POINTER(_Member)),
    "henge_member_metadata": (c_uint32, POINTER(_Member), c_uint32, POINTER(c_char_p),
                              POINTER(c_char_p)),
    "henge_address_format": (c_char_p, POINTER(_Address), c_char_p),
    "henge_status_text": (c_char_p, c_uint32),
    "henge_severity_text": (c_char_p, c_uint32),
    "henge_member_health": (c_uint32, POINTER(_Member)),
    "henge_member_is_serving": (c_bool, POINTER(_Member)),
    "henge_member_is_reduced": (c_bool, POINTER(_Member)),
    "henge_member_is_found_slow": (c_bool, POINTER(_Member)),
    "henge_view_installed_version": (c_uint64, c_void_p),
    "henge_watchdog_progress": (None, c_void_p),
    "henge_watchdog_idle": (None, c_void_p),
    "henge_watchdog_destroy": (None, c_void_p),
    "henge_follower_create": (c_uint32, c_char_p, c_void_p, POINTER(c_void_p)),
    "henge_follower_destroy": (None, c_void_p),
    "henge_follower_refresh": (c_uint32, c_void_p, c_uint32, c_char_p, c_size_t),
    "henge_follower_is_healthy": (c_bool, c_void_p, c_char_p, c_size_t),
    "henge_follower_view": (c_void_p, c_void_p),
    "henge_follower_age_ms": (c_uint64, c_void_p),
    # Declaring the arguments would double the cost of these, so their callers check them.
    "henge_reader_locate_key": (c_uint64,),
    "henge_reader_locate_hash": (c_uint64,),
    "henge_reader_locate_keys": (c_uint32,),
    "henge_follower_locate_key": (c_uint64,),
    "henge_follower_locate_hash": (c_uint64,),
    "henge_follower_locate_keys": (c_uint32,),
}


def _library_path() -> str:
    bundled = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))),
                           "_libhenge" + importlib.machinery.EXTENSION_SUFFIXES[0])
    default = bundled if os.path.exists(bundled) else "libhenge.so.0"
    return os.environ.get("HENGE_LIBRARY") or default


def _load() -> ctypes.CDLL:
    path = _library_path()
    try:
        library, holding_gil = ctypes.CDLL(path), ctypes.PyDLL(path)
    except OSError as error:
        raise OSError(f"cannot load libhenge: {error}. Install the library, or set HENGE_LIBRARY "
                      "to the path of libhenge.so.0") from error
    for source, signatures in ((library, _RELEASING_GIL), (holding_gil, _HOLDING_GIL)):
        for name, (result, *arguments) in signatures.items():
            if not hasattr(source, name):
                raise OSError(f"{path} is older than this package, and lacks {name}. Upgrade it")
            function = getattr(source, name)
            function.restype = result
            if arguments:
                function.argtypes = arguments
            setattr(library, name, function)
    return library


_henge = _load()


def _text(raw: Optional[bytes]) -> str:
    return (raw or b"").decode("utf-8", "replace")


def _require(status: int, reason: str = "") -> None:
    if status != OK:
        raise Error(reason or _text(_henge.henge_status_text(status)))


def _check(action: str, status: int) -> None:
    if status != OK:
        raise Error(f"cannot {action}: {_text(_henge.henge_status_text(status))}")


def _c_string(text: str) -> bytes:
    if "\0" in text:
        raise Error(f"{text!r} contains a NUL character")
    return text.encode()


def _unsigned(what: str, value: int, bits: int) -> int:
    """ctypes would silently truncate a number that is out of range."""
    if not 0 <= value < 1 << bits:
        raise Error(f"{what} must be 0 to {(1 << bits) - 1}, not {value}")
    return value


def _choice(what: str, value: str, choices: tuple[str, ...]) -> int:
    if value not in choices:
        raise Error(f"{what} must be one of {', '.join(choices)}, not {value!r}")
    return choices.index(value)


def _address(raw: _Address) -> str:
    text = ctypes.create_string_buffer(ADDRESS_TEXT_BYTES)
    return _text(_henge.henge_address_format(byref(raw), text))
