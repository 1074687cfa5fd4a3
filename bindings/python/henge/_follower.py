"""Routing by the view file of another process (henge/follower.h)."""
import ctypes
import math
import os
import threading
import time
import weakref
from collections.abc import Callable
from ctypes import byref, c_void_p
from typing import Union

from ._ffi import OK, REASON_BYTES, _check, _henge, _text
from ._lookups import HAS_GIL, Lookups, T
from ._types import Error, Publisher

_NO_HEARTBEAT = (1 << 64) - 1
_POLL_S = 0.01


class Follower(Lookups):
    """Has the lookups of a Node, for the view that a node with the setting `view_file` publishes.

    It has no thread, socket or key, and keeps working on both sides of a fork. Threads may share
    it. The constructor waits up to `timeout` seconds for a running publisher, but does not need
    one. A lookup checks the file if `interval` seconds have passed.

    If the publisher stops or the file is damaged, lookups use the last view until it is `max_age`
    seconds old. They raise Error after that, or without any view, until the publisher is back.
    """

    def __init__(self, path: Union[str, "os.PathLike[str]"], *, timeout: float = 5.0,
                 interval: float = 0.005, max_age: float = 60.0) -> None:
        super().__init__(_henge.henge_follower_locate_key, _henge.henge_follower_locate_hash,
                         _henge.henge_follower_locate_keys)
        if not (timeout >= 0 and interval >= 0 and max_age >= 0):
            raise Error("timeout, interval and max_age must not be negative")
        encoded = os.fsencode(path)
        if not encoded or b"\0" in encoded:
            raise Error(f"{path!r} is not a path")
        self._interval, self._max_age = interval, max_age
        self._lock = threading.RLock()  # reentrant for signal handlers
        self._is_reading = False  # a view is in use, so it must not be replaced or freed
        self._is_closed = False
        self._handle = c_void_p()
        # A server may change its directory when it starts its workers.
        absolute = encoded if os.path.isabs(encoded) else os.path.join(os.getcwdb(), encoded)
        _check(f"follow {path}", _henge.henge_follower_create(absolute, None, byref(self._handle)))
        self._free = weakref.finalize(self, _henge.henge_follower_destroy, self._handle)
        self._free.atexit = False  # daemon threads may still be using it
        _followers.add(self)
        deadline = time.monotonic() + timeout
        while not self.refresh().is_running and time.monotonic() < deadline:
            time.sleep(_POLL_S)

    def _load(self) -> None:
        reason = ctypes.create_string_buffer(REASON_BYTES)
        is_running = _henge.henge_follower_refresh(self._handle, 0, None, 0) == OK
        is_healthy = _henge.henge_follower_is_healthy(self._handle, reason, REASON_BYTES)
        age_ms = _henge.henge_follower_age_ms(self._handle)
        age = math.inf if age_ms == _NO_HEARTBEAT else age_ms / 1000
        self._publisher = Publisher(is_running, "" if is_healthy else _text(reason.value), age)
        self._is_usable = is_running or age < self._max_age
        self._shortcut.value = self._handle.value if self._is_usable and HAS_GIL else None
        self._due = time.monotonic() + self._interval

    def _read(self, function: Callable[[], T], must_load: bool = False) -> T:
        with self._lock:
            is_nested = self._is_reading
            try:
                self._is_reading = True
                if self._is_closed:
                    raise Error("the follower is closed")
                if not is_nested and (must_load or time.monotonic() >= self._due):
                    self._load()
                return function()
            finally:
                self._is_reading = is_nested
                if self._is_closed:
                    self.close()

    def _with_view(self, function: Callable[[c_void_p], T]) -> T:
        def call() -> T:
            if not self._is_usable:
                raise Error(f"there is no recent view to route by: {self._publisher.problem}")
            return function(_henge.henge_follower_view(self._handle))
        return self._read(call)

    def refresh(self) -> Publisher:
        """Checks the file now, and returns the state of its publisher, for a health check."""
        return self._read(lambda: self._publisher, must_load=True)

    def close(self) -> None:
        """Frees the view. Garbage collection does that too."""
        with self._lock:
            self._is_closed = True
            self._shortcut.value = None
            if not self._is_reading:
                self._free()

    def __enter__(self) -> "Follower":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _after_fork(self) -> None:
        if self._lock.acquire(blocking=False):
            self._lock.release()
        else:  # its holder does not exist in the child
            self._lock, self._is_reading = threading.RLock(), False


_followers: "weakref.WeakSet[Follower]" = weakref.WeakSet()


def _recover_followers() -> None:
    for follower in _followers:
        follower._after_fork()


os.register_at_fork(after_in_child=_recover_followers)
