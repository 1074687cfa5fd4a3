"""CPU quotas: control groups below the one that this program runs in, of version 1 or 2."""
import contextlib
import glob
import os
import time


def write(path, text):
    with open(path, "w") as file:
        file.write(str(text))


@contextlib.contextmanager
def groups(name):
    """Yields what the paths of our groups begin with, or "" if the machine gives us none. Removes them."""
    prefix = ""
    with open("/proc/self/cgroup") as own:
        for _, controllers, path in (line.strip().split(":", 2) for line in own):
            probe = f"/sys/fs/cgroup/{controllers}{path}/{name}"
            if not prefix and (controllers == "" or "cpu" in controllers.split(",")) and os.path.exists(probe[:-len(name)] + "cgroup.procs"):
                with contextlib.suppress(OSError):
                    os.mkdir(probe)
                    prefix = probe if os.path.exists(probe + "/cpu.max") or os.path.exists(probe + "/cpu.cfs_quota_us") else ""
                    os.rmdir(probe)
    try:
        yield prefix
    finally:
        for _ in range(100):  # busy until their processes have ended
            for group in glob.glob(prefix + ".*") if prefix else []:
                with contextlib.suppress(OSError):
                    os.rmdir(group)
            if not prefix or not glob.glob(prefix + ".*"):
                break
            time.sleep(0.1)


@contextlib.contextmanager
def limited(group, pids, ms_per_s):
    """The processes stay in the group afterwards, without a limit."""
    os.makedirs(group, exist_ok=True)
    for pid in pids:
        write(group + "/cgroup.procs", pid)
    if os.path.exists(group + "/cpu.max"):
        write(group + "/cpu.max", f"{1000 * ms_per_s} 1000000")
        yield
        write(group + "/cpu.max", "max")
    else:
        write(group + "/cpu.cfs_period_us", 1000000)
        write(group + "/cpu.cfs_quota_us", 1000 * ms_per_s)
        yield
        write(group + "/cpu.cfs_quota_us", -1)


def periods_throttled(prefix):
    total = 0
    for path in glob.glob(prefix + ".*/cpu.stat"):
        with open(path) as lines:
            total += sum(int(line.split()[1]) for line in lines if line.startswith("nr_throttled "))
    return total
