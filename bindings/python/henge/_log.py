"""Forwards a node's log to the logger "henge".

A ctypes callback would make henge's threads wait for the GIL and for slow handlers, and the node
would be suspected. They write to a socket instead (henge/ffi.h), which a Python thread reads.
"""
import ctypes
import logging
import os
import signal
import socket
import threading
from ctypes import POINTER, c_size_t, c_uint32, c_void_p

from ._ffi import _henge, _text

_LEVELS = (logging.ERROR, logging.WARNING, logging.INFO, logging.DEBUG)
_MESSAGE_BYTES = 1024
_BUFFER_BYTES = 1 << 20  # the kernel may grant less
_FLUSH_S = 1.0


class _Sink(ctypes.Structure):
    _fields_ = [("size_bytes", c_size_t), ("context", c_void_p), ("level", c_uint32),
                ("write", c_void_p)]


class _RuntimeOptions(ctypes.Structure):
    _fields_ = [("size_bytes", c_size_t), ("allocator", c_void_p), ("log", POINTER(_Sink)),
                ("thread_hooks", c_void_p), ("clock", c_void_p), ("transport", c_void_p)]


class Log:
    """Pass `options` to henge_open, and call close() after henge_close."""

    def __init__(self) -> None:
        self._logger = logging.getLogger("henge")
        self._pid = os.getpid()
        self._receiver, sender = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._receiver.settimeout(None)  # the application may have set a default
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _BUFFER_BYTES)
        self._fd = sender.detach()  # a node that is never closed outlives all Python objects
        level = logging.DEBUG if self._logger.isEnabledFor(logging.DEBUG) else logging.INFO
        sink = _Sink(ctypes.sizeof(_Sink), self._fd, _LEVELS.index(level),
                     ctypes.cast(_henge.henge_log_to_socket, c_void_p))
        self.options = _RuntimeOptions(ctypes.sizeof(_RuntimeOptions), None, ctypes.pointer(sink))
        self._thread = threading.Thread(target=self._forward, name="henge-log", daemon=True)
        # Signals belong to the application's threads, and a new thread inherits this one's mask.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, ())
        try:
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            self._thread.start()
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def _forward(self) -> None:
        with self._receiver:
            while message := self._receiver.recv(_MESSAGE_BYTES):
                self._emit(_LEVELS[message[0]], _text(message[1:]))
                if dropped := _henge.henge_log_take_dropped():
                    self._emit(logging.WARNING, f"{dropped} lines dropped: logging is too slow")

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
