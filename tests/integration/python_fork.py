#!/usr/bin/env python3
"""The Python binding's log thread, when the process forks or exits. Each case is a program that
runs in a new interpreter. bindings.sh runs this."""
import fcntl
import os
import subprocess
import sys
import time
import unittest

PATIENCE_S = 60
F_GETPIPE_SZ = 1032  # in fcntl from Python 3.10
DEBIAN_PYTHON = "/usr/bin/python3"  # tools/setup installs gevent for it

START = f"""
import henge, logging, os, signal, sys, threading, time
node = henge.Node(name="a", bind="127.0.0.1:0", insecure=True, preset="local")
node.define_condition("shop.closed", "warning")
is_logging = threading.Event()

def note(record):
    if "shop.closed" in record.getMessage():
        is_logging.set()
    return True
logging.getLogger("henge").addFilter(note)

def log():
    node.raise_condition("shop.closed", "it is late", "wait")

def fork(work):
    child = os.fork()
    if child == 0:
        signal.alarm({PATIENCE_S // 2})
        work()
        os._exit(0)
    return child
"""

FULL_STDERR = """
os.write(2, b"." * int(input()))
log()
is_logging.wait()
time.sleep(0.3)
print("forking", flush=True)
child = fork(lambda: print("the child runs", file=sys.stderr, flush=True))
print("forked", flush=True)
sys.exit(os.waitpid(child, 0)[1] != 0)
"""

SLOW_HANDLER = """
lock, has_lock = threading.Lock(), threading.Event()

class Slow(logging.Handler):
    def emit(self, record):
        with lock:
            has_lock.set()
            time.sleep(0.3)
logging.getLogger("henge").addHandler(Slow())
log()
has_lock.wait()
sys.exit(os.waitpid(fork(lock.acquire), 0)[1] != 0)
"""

GEVENT = """
def close_and_run():
    node.close()
    time.sleep(0.1)
os.waitpid(fork(close_and_run), 0)

child = fork(lambda: time.sleep(1))
log()
monkey.get_original("time", "sleep")(0.5)  # only the child runs meanwhile
os.waitpid(child, 0)
sys.exit(not is_logging.wait(20))
"""

# This runs before henge is imported, so the function runs after henge's own and that of `logging`.
LOG_AT_EXIT = """
import atexit, io

@atexit.register
def log_slowly():
    class Stalled(io.RawIOBase):
        def writable(self):
            return True

        def write(self, data):
            time.sleep(30)
            return len(data)
    sys.stderr = io.TextIOWrapper(io.BufferedWriter(Stalled()), line_buffering=True)
    log()
    time.sleep(0.5)
"""


class Fork(unittest.TestCase):
    def write_to_full_stderr(self, setup, read_until):
        with subprocess.Popen([sys.executable, "-c", START + setup + FULL_STDERR],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as program:
            size = fcntl.fcntl(program.stderr, F_GETPIPE_SZ)
            print(size, file=program.stdin, flush=True)
            self.assertIn(read_until + "\n", program.stdout)
            time.sleep(0.3)
            errors = program.communicate(timeout=PATIENCE_S)[1].lstrip(".")
        self.assertEqual(program.returncode, 0, errors)
        self.assertEqual(errors.count("it is late"), 1, errors)
        self.assertIn("the child runs", errors)

    def test_a_child_can_use_stderr_after_a_short_stall(self):
        self.write_to_full_stderr("", "forking")

    def test_a_child_can_use_stderr_after_a_stall_longer_than_the_wait(self):
        self.write_to_full_stderr("henge._log._FORK_WAIT_S = 0.1", "forked")

    def test_a_child_inherits_no_lock_of_a_handler(self):
        subprocess.run([sys.executable, "-c", START + SLOW_HANDLER], check=True, timeout=PATIENCE_S)

    def test_a_late_line_does_not_abort_the_exit(self):
        subprocess.run([sys.executable, "-c", LOG_AT_EXIT + START], check=True, timeout=PATIENCE_S)

    def fork_under_gevent(self, arguments):
        patch = f"from gevent import monkey; monkey.patch_all({arguments})"
        if subprocess.run([DEBIAN_PYTHON, "-c", patch], capture_output=True).returncode != 0:
            self.skipTest("needs python3-gevent")
        done = subprocess.run([DEBIAN_PYTHON, "-c", patch + START + GEVENT], capture_output=True,
                              text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn("Traceback", done.stderr)

    def test_under_gevent_a_child_is_silent_and_takes_no_lines(self):
        self.fork_under_gevent("")

    def test_gevent_may_leave_threads_unpatched(self):
        self.fork_under_gevent("thread=False")

    def test_gevent_may_leave_sockets_unpatched(self):
        self.fork_under_gevent("socket=False")


if __name__ == "__main__":
    os.environ.pop("PYTHONUNBUFFERED", None)  # only a buffered stream has a lock
    unittest.main()
