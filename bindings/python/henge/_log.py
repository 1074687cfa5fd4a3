"""Forwards a node's log to the logger "henge".

A ctypes callback would make henge's threads wait for the GIL and for slow handlers, and the node
would be suspected. They write to a socket instead (henge/ffi.h), which a Python thread reads.

That thread must not be inside a handler when the process forks or exits. A child would inherit the
handler's locks, and an exiting interpreter aborts if it cannot lock sys.stderr. If gevent has
patched threads, it is a greenlet, which lives on in a child.
"""
import _socket
import _thread
import atexit
import contextlib
import ctypes
import io
import logging
import os
import signal
import socket
import sys
import threading
import types
from ctypes import POINTER, c_size_t, c_uint32, c_void_p

from ._ffi import _henge, _text

_LEVELS = (logging.ERROR, logging.WARNING, logging.INFO, logging.DEBUG)
_MESSAGE_BYTES = 1024
_BUFFER_BYTES = 1 << 20  # the kernel may grant less
_FLUSH_S = 1.0
_POLL_S = 0.02
_FORK_WAIT_S = 5.0  # bounded, because a handler may be waiting for the thread that forks


class _Sink(ctypes.Structure):
    _fields_ = [("size_bytes", c_size_t), ("context", c_void_p), ("level", c_uint32),
                ("write", c_void_p)]


class _RuntimeOptions(ctypes.Structure):
    _fields_ = [("size_bytes", c_size_t), ("allocator", c_void_p), ("log", POINTER(_Sink)),
                ("thread_hooks", c_void_p), ("clock", c_void_p), ("transport", c_void_p)]


class _HandlerGuard:
    """Makes forks and the exit wait for `lock`, which a log thread holds while it runs handlers."""

    def __init__(self) -> None:
        # gevent does not patch this type. Greenlets share a thread, so none waits for another.
        self.lock = _thread.RLock()  # type: ignore[attr-defined]
        self.is_exiting = False
        # `logging` has registered its hooks earlier, so it takes its own lock after this one.
        os.register_at_fork(before=self._acquire, after_in_parent=self._in_parent,
                            after_in_child=self._in_child)
        atexit.register(self._at_exit)

    def _at_exit(self) -> None:
        self.is_exiting = True
        self._acquire()
        self._release()

    def _acquire(self) -> None:
        self.lock.acquire(timeout=_FORK_WAIT_S)

    def _release(self) -> bool:
        """Returns False if the wait for the lock had timed out, or was interrupted."""
        try:
            self.lock.release()
        except RuntimeError:
            return False
        return True

    def _in_parent(self) -> None:
        self._release()

    def _in_child(self) -> None:
        if self._release():
            return
        self.lock = _thread.RLock()  # type: ignore[attr-defined]
        # A handler may be in the middle of a write. Initializing a stream again replaces its lock,
        # and drops the bytes that the parent will write.
        for stream in (sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__):
            buffer = getattr(stream, "buffer", None)
            if isinstance(buffer, io.BufferedWriter):
                with contextlib.suppress(OSError, ValueError):  # it is closed or detached
                    io.BufferedWriter.__init__(buffer, buffer.raw)


_guard = _HandlerGuard()


def _are_threads_greenlets() -> bool:
    return not isinstance(_thread.start_new_thread, types.BuiltinFunctionType)


def _receiver_of(native: _socket.socket) -> _socket.socket:
    """Returns a socket that suits the log thread. gevent may patch threads, sockets or both."""
    if not _are_threads_greenlets():
        native.settimeout(None)  # the application may have set a default
        return native  # gevent's would work only on the thread that has created it
    receiver = socket.socket(fileno=native.detach())
    # A native socket would block all greenlets, so it is polled.
    receiver.setblocking(not issubclass(socket.socket, _socket.socket))
    return receiver


def _start_without_signals(thread: threading.Thread) -> None:
    """Signals belong to the application's threads, and a new thread inherits this one's mask."""
    if _are_threads_greenlets():
        thread.start()  # a greenlet, which shares its mask with all that run meanwhile
        thread.join(0.001)  # lets gevent complete the start, or a child would print a traceback
        return
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, ())
    try:
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        thread.start()
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


class Log:
    """Pass `options` to henge_open, and call close() after henge_close."""

    def __init__(self) -> None:
        self._logger = logging.getLogger("henge")
        self._pid = os.getpid()
        receiver, sender = _socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._receiver = _receiver_of(receiver)
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _BUFFER_BYTES)
        self._fd = sender.detach()  # a node that is never closed outlives all Python objects
        level = logging.DEBUG if self._logger.isEnabledFor(logging.DEBUG) else logging.INFO
        sink = _Sink(ctypes.sizeof(_Sink), self._fd, _LEVELS.index(level),
                     ctypes.cast(_henge.henge_log_to_socket, c_void_p))
        self.options = _RuntimeOptions(ctypes.sizeof(_RuntimeOptions), None, ctypes.pointer(sink))
        self._thread = threading.Thread(target=self._forward, name="henge-log", daemon=True)
        _start_without_signals(self._thread)

    def _forward(self) -> None:
        while message := self._receive():
            with _guard.lock:
                if _guard.is_exiting:
                    continue
                self._emit(_LEVELS[message[0]], _text(message[1:]))
                if dropped := _henge.henge_log_take_dropped():
                    self._emit(logging.WARNING, f"{dropped} lines dropped: logging is too slow")
        if os.getpid() != self._pid:
            # `threading` has forgotten this greenlet, and would print a traceback if it returned.
            threading.Event().wait()
        self._receiver.close()

    def _receive(self) -> bytes:
        """Returns b"" at the end, and in a child, which must not take its parent's lines."""
        while os.getpid() == self._pid:
            try:
                self._receiver.recv(1, socket.MSG_PEEK)
                break
            except BlockingIOError:
                threading.Event().wait(_POLL_S)
            except OSError:  # a child has closed the socket
                break
        return self._receiver.recv(_MESSAGE_BYTES) if os.getpid() == self._pid else b""

    def _emit(self, level: int, line: str) -> None:
        try:
            self._logger.log(level, "%s", line)
        except Exception:  # a faulty handler must not end the log
            logging.Handler().handleError(logging.makeLogRecord({"msg": line}))

    def close(self) -> None:
        """Waits briefly for the remaining lines."""
        if os.getpid() != self._pid:
            os.close(self._fd)
            self._receiver.close()
            return
        with socket.socket(fileno=self._fd) as sender:
            sender.shutdown(socket.SHUT_WR)  # a forked child may have a copy
        if self._thread is not threading.current_thread():
            self._thread.join(_FLUSH_S)
