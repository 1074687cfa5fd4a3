"""The operator interface of henged for a Python application: the `henge` command, the status page,
/metrics, /healthz and /readyz.

    with henge.Node(...) as node, henge_admin.Admin(node, http="7980", drain=node.drain) as admin:
        print(admin.url)

It needs an installed libhenge-admin.so.0, or the one that HENGE_ADMIN_LIBRARY names.
"""
import atexit
import ctypes
import functools
import os
import threading
from collections.abc import Callable, Iterable, Mapping
from ctypes import CFUNCTYPE, POINTER, byref, c_char_p, c_double, c_size_t, c_uint32, c_void_p
from typing import Any, NamedTuple, Optional

import henge

__all__ = ["Admin", "Sample"]

_REFUSED = 10
_Simple = CFUNCTYPE(c_uint32, c_void_p, c_void_p, c_size_t)
_WithArgument = CFUNCTYPE(c_uint32, c_void_p, c_void_p, c_void_p, c_size_t)
_thread_state = threading.local()


class Sample(NamedTuple):
    """One value for /metrics. The samples of one metric must be consecutive."""

    name: str
    value: float
    help: str = ""
    labels: Optional[Mapping[str, str]] = None
    is_counter: bool = False  # otherwise it is a gauge


class _Options(ctypes.Structure):
    _fields_ = [
        ("size_bytes", c_size_t), ("control", c_char_p), ("http", c_char_p), ("remote", c_char_p),
        ("topology", c_void_p), ("log", c_void_p), ("context", c_void_p),
        ("metrics", _WithArgument), ("ready", _Simple), ("leave", _Simple), ("drain", _Simple),
        ("activate", _Simple), ("reload", _WithArgument)]


@functools.cache
def _library() -> ctypes.CDLL:
    try:
        library = ctypes.CDLL(os.environ.get("HENGE_ADMIN_LIBRARY") or "libhenge-admin.so.0")
    except OSError as error:
        raise henge.Error(f"cannot load libhenge-admin: {error}. Install it, or set "
                          "HENGE_ADMIN_LIBRARY to the path of libhenge-admin.so.0") from error
    sample = (None, c_void_p, c_char_p, c_char_p, POINTER(c_char_p), c_double)
    signatures: dict[str, tuple[Any, ...]] = {
        "open": (c_uint32, c_void_p, c_void_p, POINTER(_Options), POINTER(c_void_p), c_char_p,
                 c_size_t),
        "close": (None, c_void_p), "control": (c_char_p, c_void_p), "url": (c_char_p, c_void_p),
        "counter": sample, "gauge": sample}
    for name, (result, *arguments) in signatures.items():
        function = getattr(library, f"henge_admin_{name}")
        function.restype, function.argtypes = result, arguments
    return library


def _as_callback(function: Callable[..., object]) -> Callable[..., int]:
    """Turns an exception into a status and a reason, which the operator sees."""
    def callback(_context: int, *arguments: int) -> int:
        *arguments_for_function, reason, reason_bytes = arguments
        _thread_state.is_in_callback = True
        try:
            function(*arguments_for_function)
            return henge.OK
        except BaseException as error:  # even SystemExit must not unwind into C
            text = (str(error) or type(error).__name__).encode(errors="replace")[:reason_bytes - 1]
            ctypes.memmove(reason, text + b"\0", len(text) + 1)
            return _REFUSED
    return callback


def _add_samples(metrics: Callable[[], Iterable[Sample]], out: int) -> None:
    for sample in metrics():
        words = [henge._c_string(word) for pair in (sample.labels or {}).items() for word in pair]
        add = _library().henge_admin_counter if sample.is_counter else _library().henge_admin_gauge
        add(out, henge._c_string(sample.name), henge._c_string(sample.help),
            (c_char_p * (len(words) + 1))(*words), float(sample.value))


def _require_ready(ready: Callable[[], bool]) -> None:
    if not ready():
        raise henge.Error("its ready function returned false")


def _read_settings(reload: Callable[[], Mapping[str, Any]], config: int) -> None:
    settings = dict(reload())
    fresh = henge._config(settings.pop("preset", "lan"), settings)
    ctypes.memmove(config, fresh, henge.CONFIG_BYTES)


class Admin:
    """Serves a node until it is closed. A node that is closed first keeps running until then.

    `control`, `http` and `remote` are henged's settings, and default to HENGE_CONTROL, HENGE_HTTP
    and HENGE_REMOTE. Without any of them, nothing is opened.

    The functions run on other threads. The text of an exception that they raise is shown to the
    operator. `leave`, `drain`, `activate` and `reload` implement those commands, which are
    otherwise refused. `reload` returns all settings, as they would be passed to Node.
    """

    def __init__(self, node: henge.Node, *, control: Optional[str] = None,
                 http: Optional[str] = None, remote: Optional[str] = None,
                 metrics: Optional[Callable[[], Iterable[Sample]]] = None,
                 ready: Optional[Callable[[], bool]] = None,
                 leave: Optional[Callable[[], object]] = None,
                 drain: Optional[Callable[[], object]] = None,
                 activate: Optional[Callable[[], object]] = None,
                 reload: Optional[Callable[[], Mapping[str, Any]]] = None) -> None:
        library = _library()
        options = self._options = _Options(size_bytes=ctypes.sizeof(_Options))  # owns the callbacks
        for name, value in {"control": control, "http": http, "remote": remote}.items():
            setattr(options, name, None if value is None else henge._c_string(str(value)))
        for name, command in {"leave": leave, "drain": drain, "activate": activate}.items():
            if command:
                setattr(options, name, _Simple(_as_callback(command)))
        if ready:
            options.ready = _Simple(_as_callback(functools.partial(_require_ready, ready)))
        if metrics:
            options.metrics = _WithArgument(_as_callback(functools.partial(_add_samples, metrics)))
        if reload:
            options.reload = _WithArgument(_as_callback(functools.partial(_read_settings, reload)))

        self._handle, self._pid = c_void_p(), os.getpid()
        self._open_nodes = [node]  # popped by the one thread that closes it
        self._hold = threading.Lock()
        reason = ctypes.create_string_buffer(henge.REASON_BYTES)
        if library.henge_admin_open(node._acquire(self._hold), node._config, byref(options),
                                    byref(self._handle), reason, len(reason)) != henge.OK:
            node._release(self._hold)
            raise henge.Error(henge._text(reason.value))
        # The socket's path and the status page's URL; "" if there is none.
        self.control = os.fsdecode(library.henge_admin_control(self._handle))
        self.url = henge._text(library.henge_admin_url(self._handle))
        atexit.register(self.close)  # no callback may run while the interpreter shuts down

    def close(self) -> None:
        """Stops serving, and waits for running callbacks."""
        if getattr(_thread_state, "is_in_callback", False):
            raise henge.Error("a callback cannot close an Admin; signal another thread to do that")
        if os.getpid() != self._pid:
            return
        try:
            node = self._open_nodes.pop()
        except IndexError:
            return
        _library().henge_admin_close(self._handle)
        atexit.unregister(self.close)
        node._release(self._hold)

    def __enter__(self) -> "Admin":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
