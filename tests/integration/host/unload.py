#!/usr/bin/python3
"""unload.py PLUGIN...: this process survives unloading a plugin whose seed
lookup is still running. One that leaves no thread behind is really unloaded.
"""
import ctypes
import os
import sys
import tempfile
import time
from pathlib import Path


def use_and_unload(path, seed):
    plugin = ctypes.CDLL(path)
    assert plugin.use(seed.encode()) == 0
    assert ctypes.CDLL(None).dlclose(ctypes.c_void_p(plugin._handle)) == 0


def threads():
    return len(os.listdir("/proc/self/task"))


def check(path, directory):
    use_and_unload(path, "127.0.0.1:1")
    assert os.path.basename(path) not in Path("/proc/self/maps").read_text()
    if os.fork() == 0:  # the plugin's fork handlers must be gone too
        os._exit(0)
    assert os.wait()[1] == 0

    seeds = directory / "seeds"
    seeds.write_text('#!/bin/sh\nwhile [ -e "$0" ]; do sleep 0.05; done\n')
    seeds.chmod(0o700)
    use_and_unload(path, f"exec:{seeds}")
    assert threads() > 1
    seeds.unlink()
    deadline = time.monotonic() + 120
    while threads() > 1:
        assert time.monotonic() < deadline
        time.sleep(0.01)


for argument in sys.argv[1:]:
    with tempfile.TemporaryDirectory() as work:
        check(argument, Path(work))
print("passed")
