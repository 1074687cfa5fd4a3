#!/usr/bin/env python3
# Tier: long, started by hand.
"""load_scenario.py PROGRAM DIRECTORY [SECONDS [OLD_PROGRAM]]: six members of kv or rocks, of which
one has a slow disk, one a hot key and one a nearly full disk. `henge load`, the status page and the
dashboard's queries must each identify all three, and no other member.

The faults begin halfway through SECONDS (40) of load. Pictures of the page are saved in DIRECTORY;
200 seconds fill their charts. OLD_PROGRAM, of an older release, runs the last
member. It needs HENGE_BIN, cc, chromedriver, prometheus and namespaces, and is not part of CI."""
import contextlib
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
sys.path.insert(0, str(ROOT))
from tests.harness.browser import Browser  # noqa: E402
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.namespaces import enter_namespaces, shell  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from tests.harness.web import get  # noqa: E402

SLOW, HOT, FULL = "kv-1", "kv-3", "kv-4"
KEYS, DISK_MIB, PROMETHEUS_PORT = 50000, 512, 9090

# Delays what makes data durable, while the file that SLOW_FILE names exists.
SLOW_DISK = """
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
static void delay(void) { if (access(getenv("SLOW_FILE"), F_OK) == 0) usleep(40000); }
int fdatasync(int fd) { delay(); return syscall(SYS_fdatasync, fd); }
ssize_t pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    if (fcntl(fd, F_GETFL) & O_DSYNC) delay();
    return syscall(SYS_pwrite64, fd, bytes, size, offset);
}
ssize_t pwrite64(int, const void *, size_t, off_t) __attribute__((alias("pwrite")));
"""


class Traffic(threading.Thread):
    """Sends a burst to one member every 100 ms."""

    def __init__(self, member):
        super().__init__(daemon=True)
        self.client, self.random, self.hot_key = member.client(), random.Random(member.name), None
        self.start()

    def run(self):
        with contextlib.suppress(OSError):  # the cluster has stopped
            while True:
                time.sleep(0.1 - time.monotonic() % 0.1)
                keys = [f"user:{self.random.randrange(KEYS)}" for _ in range(20)]
                self.client.pipeline([("get", key) for key in keys[5:]]
                                     + [("set", key, "v" * 500) for key in keys[:5]]
                                     + [("get", self.hot_key)] * (15 if self.hot_key else 0))


def check_command(member, hot_key):
    def problem():
        load = json.loads(member.henge("load", "--json").stdout)
        found = ({each["name"]: each["flags"] for each in load["members"] if each["flags"]},
                 [(each["member"], each["key"]) for each in load["hot_keys"]])
        flags = {SLOW: ["slow"], HOT: ["hot"], FULL: ["nearly_full"]}
        return found != (flags, [(HOT, hot_key)]) and load
    until(problem, 60, 1)
    print(member.henge("load").stdout)


def check_page(browser, port, hot_key, has_old):
    def problem():
        rows = browser.members()
        found = [(row["name"], row["flags"]) for row in rows if row["flags"]]
        return (found != [(SLOW, "slow"), (HOT, "hot"), (FULL, "nearly full")]
                or rows[-1]["operations"].startswith("no report") != has_old
                ) and (rows or "no rows")
    browser.open(f"http://127.0.0.1:{port}/")
    browser.resize(1280, 900)
    until(problem, 60, 1)
    assert f"{hot_key} on {HOT}" in browser.text("hot-keys"), browser.text("hot-keys")


def check_dashboard():
    panels = json.loads((ROOT / "packaging/prometheus/dashboard.json").read_text())["panels"]
    leaders = {"Slowest members": SLOW, "Busiest members": HOT, "Fullest disks": FULL,
               "Hot keys": HOT}
    for panel in panels:
        for index, target in enumerate(panel.get("targets", [])):
            query = target["expr"].replace("$job", ".*").replace("$__rate_interval", "15s")
            status, body = get("127.0.0.1", PROMETHEUS_PORT,
                               "/api/v1/query?query=" + urllib.parse.quote(query))
            series = json.loads(body)["data"]["result"] if status == 200 else None
            assert series or (series == [] and "henge_replica_" not in query), (query, body)
            if index == 0 and panel["title"] in leaders:
                leader = max(series, key=lambda each: float(each["value"][1]))["metric"]["node"]
                assert leader == leaders[panel["title"]], (panel["title"], series)
    print("the page and the dashboard agree")


def start_prometheus(scratch, ports):
    targets = [f"127.0.0.1:{port}" for port in ports]
    job = {"job_name": "henge", "scrape_interval": "3s", "static_configs": [{"targets": targets}]}
    Path(scratch, "prometheus.yml").write_text(json.dumps({"scrape_configs": [job]}))
    return subprocess.Popen(["prometheus", "--config.file=prometheus.yml", "--log.level=error",
                             f"--web.listen-address=127.0.0.1:{PROMETHEUS_PORT}",
                             "--storage.tsdb.path=tsdb"], cwd=scratch)


def run(cluster, cleanup, pictures, seconds, has_old):
    first, ports = cluster.members[0], [member.read_http_port() for member in cluster.members]
    cleanup.callback(cleanup.enter_context(start_prometheus(cluster.directory, ports)).kill)
    hot_key = next(key for key in (f"cart:{number}" for number in range(1000))
                   if HOT in first.ask("primary", key))
    traffic = [Traffic(member) for member in cluster.members[:5]]
    time.sleep(seconds / 2)
    Path(cluster.directory, "slow").touch()
    for each in traffic:
        each.hot_key = hot_key
    disk = f"{cluster.directory}/{FULL}"
    shell(f"fallocate -l {shutil.disk_usage(disk).free - (DISK_MIB << 20) // 8} {disk}/.ballast")
    time.sleep(seconds / 2)

    check_command(first, hot_key)
    browser = cleanup.enter_context(contextlib.closing(Browser()))
    check_page(browser, ports[2], "A key", has_old)
    browser.save(f"{pictures}/hidden.png")
    check_page(browser, ports[0], f'"{hot_key}"', has_old)
    height = browser.run("return Math.ceil($('managed').getBoundingClientRect().bottom)")
    browser.resize(1280, height + 12)
    browser.save(f"{pictures}/page.png", is_whole=False)
    browser.set("setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
    browser.resize(390, 1500, is_phone=True)
    browser.run("chartsDraw()")
    browser.save(f"{pictures}/phone.png", is_whole=False)
    check_dashboard()


def main(program, pictures, seconds="40", old_program=None):
    with contextlib.ExitStack() as cleanup:
        scratch = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="henge-kv."))
        shell(f"mount -t tmpfs none {scratch}")
        cleanup.callback(shell, f"umount -R --lazy {scratch}")
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", f"{scratch}/slow.so"],
                       input=SLOW_DISK, text=True, check=True)
        cluster = KvCluster(os.path.abspath(program), scratch, 6, controlled=True, HTTP=0,
                            TOPOLOGY_STALL_MS=3000, TOPOLOGY_PLACEMENT="partitions")
        for member in cluster.members:
            shell(f"mount -t tmpfs -o size={DISK_MIB}m none {member.directory}")
        cluster.members[0].variables["HENGE_HTTP_KEYS"] = "yes"
        cluster.members[1].variables |= {"LD_PRELOAD": f"{scratch}/slow.so",
                                         "SLOW_FILE": f"{scratch}/slow"}
        cluster.members[-1].program = old_program
        run(cleanup.enter_context(cluster), cleanup, pictures, int(seconds), bool(old_program))


if __name__ == "__main__":
    enter_namespaces()
    main(*sys.argv[1:])
