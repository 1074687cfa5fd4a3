#!/usr/bin/env python3
"""The status page in a real browser: what it shows of six daemons, one of which is killed.

    web_page.py [--crowd PROGRAM] [--store PROGRAM] [--kv PROGRAM [--failures]] [DIRECTORY]

With --crowd (crowd.c) the cluster has 1000 members. The same browser then watches examples/quorum
(--store, see store_page.py), and the load of kv (--kv). With --failures it only watches kv through a
failure and a join, and then a made-up cluster of 1000 members. With a directory it saves pictures there.

Exit codes: 0 passed, 1 failed, 77 there is no chromedriver.
"""
import argparse
import contextlib
import json
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
import many_members
import store_page
from tests.harness import browser as webdriver
from tests.harness.skipping import require_programs
from tests.harness.waiting import wait_for

BIN = os.environ["HENGE_BIN"]
DEADLINE_S = 60
MARKUP = "<script>document.title='harm'</script><img src=x onerror=document.title='harm'>"

parser = argparse.ArgumentParser()
parser.add_argument("--crowd")
parser.add_argument("--store")
parser.add_argument("--kv")
parser.add_argument("--failures", action="store_true")
parser.add_argument("pictures", nargs="?")
OPTIONS = parser.parse_args()
MEMBERS = 1000 if OPTIONS.crowd else 6


def until(what, condition):
    """The first true value of condition()."""
    return wait_for(condition, what, DEADLINE_S)


class Browser(webdriver.Browser):
    def picture(self, name):
        if OPTIONS.pictures:
            self.save(os.path.join(OPTIONS.pictures, f"{name}-{MEMBERS}.png"), MEMBERS == 6)


def henge(*arguments):
    return subprocess.run([BIN + "/henge", *arguments], check=True, capture_output=True, text=True).stdout


def check(browser, cluster):
    until("a healthy cluster", lambda: f"Healthy: {MEMBERS} members alive" in browser.text("state"))
    until("the rows", lambda: min(MEMBERS, 50) <= browser.text("members").count("ALIVE") <= MEMBERS)
    browser.set("setDeviceMetricsOverride", width=1280, height=900, deviceScaleFactor=1, mobile=False)
    browser.type("key", "user:17")
    owners = json.loads(henge("-s", cluster + "/n1.sock", "lookup", "user:17", "-n", "3", "--json"))["owners"]
    until("the owners of a key", lambda: re.findall(r"\d\. (\S+)", browser.text("owners")) == [owner["name"] for owner in owners])
    until("the replica load", lambda: "Max replica load" in browser.text("balance"))
    labels = until("the chart", lambda: browser.run(
        "return [...document.querySelectorAll('#agreement text')].map(one => one.textContent)"))
    assert {"0%", "100%", "Peers in sync", "Local time"} <= set(labels), labels
    assert any(re.fullmatch(r"\d\d:\d\d", label) for label in labels), labels
    assert "Views differ" in browser.text("agreement-legend")
    browser.picture("wide")
    browser.set("setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
    browser.picture("dark")
    browser.set("setDeviceMetricsOverride", width=390, height=844, deviceScaleFactor=2, mobile=True)
    wide = browser.run("return document.documentElement.scrollWidth")
    assert wide <= 390, f"the page is {wide} pixels wide on a phone of 390"
    browser.picture("phone")
    browser.set("setEmulatedMedia", features=[])
    browser.resize(1280, 900)

    henge("-s", cluster + "/n2.sock", "set-meta", "note=" + MARKUP)
    browser.type("search", "script")
    until("the member with markup as metadata", lambda: f"1 of {MEMBERS}" in browser.text("shown"))
    assert MARKUP in browser.text("members"), "metadata is not shown as it is"
    browser.type("search", "")
    with open(cluster + "/n3.pid") as pid:
        os.kill(int(pid.read()), signal.SIGKILL)
    until("the death of n3", lambda: "n3 was declared dead: " in browser.text("events"))
    until("its condition", lambda: "members_down (warning)" in browser.text("findings"))
    row = r"^DEAD \[bad\] down for \d+ (s|min), since .*\d:\d\d:\d\d.*: (did not answer|declared)"
    until("when and why it died", lambda: re.search(row, store_page.status_of(browser, "n3")))
    until("what to do about it", lambda: "henge evict n3" in browser.text("findings"))
    browser.picture("dead")
    until("a ring without it", lambda: browser.run("return seen.circle.members.length") == MEMBERS - 1)
    if not OPTIONS.crowd:
        advice = "n3 is down, so restart or evict it before you change any weights"
        until("no advice to even out the zones", lambda: advice in browser.text("balance"))
        until("the same in the command", lambda: advice in " ".join(henge("-s", cluster + "/n1.sock", "status").split()))
        henge("-s", cluster + "/n1.sock", "evict", "n3", "--yes")
        until("advice without the evicted member", lambda: "equal total weight" in browser.text("balance"))
    assert not browser.run("return document.getElementById('load').checkVisibility()"), "there is no storage"
    assert browser.run("return document.title") == "n1 · henge", "markup in metadata was run"


def roster(browser):
    """{name: (status, primaries, replicas, notes)} in the order of the names, with the shares as they are shown."""
    return dict(sorted((row["name"], (row["status"], row["share"], row["replicas"], row["note"])) for row in browser.members()))


def has_statuses(browser, *statuses):
    """Also requires that the members that are up, and only they, share all primaries."""
    rows = roster(browser).values()
    shares = [float(row[1].rstrip("%")) for row in rows]
    return (tuple(row[0] for row in rows) == statuses and abs(sum(shares) - 100) < 0.3
            and [share > 0 for share in shares] == [status == "up" for status in statuses])


def stop_result(browser, members, zone=""):
    browser.type("stop-members", members)
    browser.run("document.getElementById('stop-zone').value = arguments[0]; document.getElementById('stop-check').click()", zone)
    until("the end of a check", lambda: "Asking" not in browser.text("stop-result"))
    return browser.text("stop-result")


def check_planning(browser):
    until("the peers", lambda: "Placement: ring. Peers per member: 2.0 on average, at most 2." in browser.text("placement"))
    browser.run("document.getElementById('details').click()")
    until("the balance of each member", lambda: len(re.findall(r"\d\.\d\dx / 1\.00x\s+2", browser.text("members"))) == 3)
    browser.run("document.getElementById('details').click()")
    until("a zone selector that shows its text", lambda: browser.run(
        "const select = document.getElementById('stop-zone'), copy = select.cloneNode(true);"
        "copy.style.cssText = 'position: absolute; max-width: none'; select.after(copy);"
        "const fits = select.length > 1 && select.offsetWidth >= copy.offsetWidth; copy.remove(); return fits"))
    until("a zone that can stop", lambda: stop_result(browser, "", "zone-1").startswith("Safe: "))
    until("an unknown name", lambda: 'no member named "<b>"' in stop_result(browser, "kv-1 <b>"))
    until("members that cannot", lambda: "Not safe: 100% of the keys" in stop_result(browser, "kv-1, kv-2"))


def check_failure(browser, cluster):
    until("three members that are up", lambda: has_statuses(browser, "up", "up", "up"))
    assert {row[2] for row in roster(browser).values()} == {"100.0%"}
    until("the first epoch", lambda: "the topology was initialized with kv-0, kv-1, kv-2" in browser.text("epochs"))
    assert not browser.run("return document.getElementById('change').checkVisibility()")
    check_planning(browser)
    browser.picture("storage-healthy")
    cluster.members[2].kill()
    until("the failover", lambda: has_statuses(browser, "up", "up", "down"))
    assert roster(browser)["kv-2"][2] == "100.0%", "a member that is down keeps its ranges"
    until("its history", lambda: "kv-2 was marked down; its primaries moved" in browser.text("epochs"))
    until("the next step", lambda: "restart kv-2" in browser.text("findings") + browser.text("topology-notes"))
    until("its death", lambda: "kv-2 was declared dead" in browser.text("events"))
    until("what cannot stop now", lambda: re.match(r"(?s)Not safe: .*kv-2 \(down\)", stop_result(browser, "kv-1")))
    until("that it has no report", lambda: [row["name"] for row in browser.members() if row.get("operations") == "no report"] == ["kv-2"])
    browser.picture("storage-down")
    cluster.members[2].start()
    until("its return", lambda: "kv-2 caught up and took its primaries back" in browser.text("epochs"))
    until("its primaries", lambda: has_statuses(browser, "up", "up", "up"))


def check_frozen(browser, cluster):
    """Without the store, the record still says that a dead member is up."""
    os.remove(cluster.directory + "/topology")
    cluster.members[2].kill()
    until("the unrecorded failure", lambda: roster(browser)["kv-2"][0] == "unreachable")
    assert roster(browser)["kv-2"][3].split(", ")[0] == "not marked down yet", roster(browser)
    until("its count", lambda: "unrecorded failures" in browser.text("topology"))


def stall_refresh_until_settled(browser):
    """Makes the change end in the middle of a refresh: after the page has read the shares, but before the roster."""
    browser.run("""const plainGet = get;
        get = async path => {
          if (path !== '/api/topology') return plainGet(path);
          get = plainGet;
          window.isStalled = true;
          while (!(await plainGet(path)).is_settled) await new Promise(resolve => { setTimeout(resolve, 100); });
          return plainGet(path);
        }""")
    until("a stalled refresh", lambda: browser.run("return window.isStalled"))


def check_join(browser, cluster):
    """The joiner's budget makes the join last half a minute, until the test raises it."""
    cluster.members[0].ask.write({f"key{number}": "v" * 20000 for number in range(2000)})
    joiner = cluster.add("kv-3", "zone-0")
    joiner.start(KV_STREAM_MB="1", HENGE_WEIGHT="4")
    pattern = r"\d+% done, [\d.]+ [KM]iB moved, about \d+ (s|min) left, waiting for 1 member"
    until("the bytes and the estimate", lambda: re.fullmatch(pattern, browser.text("change-text")))
    assert browser.text("change-title") == "kv-3 is joining"
    until("the joiner", lambda: has_statuses(browser, "up", "up", "up", "joining"))
    row = roster(browser)["kv-3"]
    assert re.fullmatch(r"0\.0% → \d\d\.\d%", row[2]) and row[3].startswith("fetching "), row
    with urllib.request.urlopen(browser.run("return location.href") + "api/topology", timeout=DEADLINE_S) as answer:
        change = json.load(answer)["change"]
    assert 0 < change["moved_bytes"] < 2000 * 21000 and change["remaining_ms"] > 0, change
    browser.picture("storage-join")
    browser.set("setDeviceMetricsOverride", width=390, height=844, deviceScaleFactor=2, mobile=True)
    wide = browser.run("return document.documentElement.scrollWidth")
    browser.picture("storage-phone")
    assert wide <= 390, f"the page is {wide} pixels wide on a phone of 390"
    stall_refresh_until_settled(browser)
    assert joiner.ask("config", "set", "stream_mb", 100) == "OK"
    until("the switch", lambda: has_statuses(browser, "up", "up", "up", "up"))
    until("its history", lambda: "kv-3 joined" in browser.text("epochs"))
    until("the writes", lambda: browser.run("return seen.load.history.samples.some(sample => sample[6] > 0)"
                                            " && document.querySelector('#latency-chart path.write').getAttribute('d')"))
    assert not re.search("Epoch|epoch|metadata", browser.text("events")), browser.text("events")


def check_many_members(browser):
    """The members that need attention are on the first screen, and the others are a search or a sort away."""
    browser.resize(1280, 900)
    browser.open(many_members.serve())
    first = [(many_members.SLOW, "slow"), (many_members.HOT, "hot"), (many_members.FULL, "nearly full"), (many_members.DOWN, "")]
    until("the outliers", lambda: [(row["name"], row["flags"]) for row in browser.members()[:4]] == first)
    assert len(browser.members()) == 20 and browser.text("shown") == "1000 of 1000"
    assert browser.run("return document.querySelectorAll('#members tr')[3].getBoundingClientRect().bottom < innerHeight")
    assert '"<img src=x>" on kv-803' in browser.text("hot-keys") and "~396G" in browser.text("capacity")
    assert re.search(r"failed/s\s*700|700\s*failed/s", browser.text("throughput")), browser.text("throughput")
    assert browser.run("return document.querySelector('#throughput-chart path.bad').getAttribute('d')")
    assert browser.members()[0]["writes"] == ">10 s" and ">10 s" in browser.run("return $('latency-chart').textContent")
    assert "989 of 1000" in browser.text("load-note")
    browser.picture("storage-many")
    browser.run("document.querySelector('th.disk button').click()")
    assert browser.members()[0]["name"] == many_members.FULL
    browser.run("[...document.querySelectorAll('#flags button')].find(one => one.textContent === '11 no report').click()")
    assert [row["operations"] for row in browser.members()] == ["no report"] * 11
    browser.type("search", "")
    browser.run("document.getElementById('more').click()")
    assert browser.run("return document.getElementById('members').rows.length") == 1000


def check_storage(browser, directory):
    from replication.tests.harness.kv import KvCluster  # only --kv needs the layer
    os.environ["XDG_RUNTIME_DIR"] = directory  # for the members' control sockets
    with KvCluster(OPTIONS.kv, directory, HTTP=0) as cluster:
        browser.open(cluster.members[0].await_line("page")[1])
        browser.set("setDeviceMetricsOverride", width=1280, height=900, deviceScaleFactor=1, mobile=False)
        check_failure(browser, cluster)
        check_join(browser, cluster)
        check_frozen(browser, cluster)
    check_many_members(browser)


def check_load(browser, directory):
    from replication.tests.harness.kv import KvCluster, Load
    with KvCluster(OPTIONS.kv, directory, controlled=True, HTTP=0) as cluster:
        first, second, third = cluster.members
        load = Load(first, pause_s=0.05)
        browser.open(first.await_line("page")[1])
        browser.resize(1280, 900)
        until("three members that are up", lambda: has_statuses(browser, "up", "up", "up"))
        store_page.expect(r"reads/s\s+(0\.)?[1-9].*\s+writes/s\s+(0\.)?[1-9]", browser.text, "throughput")
        store_page.expect(r"read p99\s+[\d.]+ m?s\s+write p99\s+[\d.]+ m?s", browser.text, "latency")
        store_page.expect(r"(?s)stored\s+[\d.]+ [KMG]iB.*keys\s+~?[1-9]", browser.text, "capacity")
        until("a line in each chart", lambda: browser.run(
            "return ['#capacity-chart .stored', '#throughput-chart .write', '#latency-chart .write']"
            ".every(line => document.querySelector(line)?.getAttribute('d'))"))
        until("the load of each member", lambda: all("free" in row["disk"] for row in browser.members()))
        load.finish()
        browser.picture("load")
        browser.run("document.getElementById('details').click()")
        store_page.check_phone(browser, third.name, third.address)
        assert "henge." not in browser.text("members") and "henge" not in browser.text("events")
        assert second.henge("set-health", "failing").returncode == 0
        store_page.expect(r", failing \[bad\]", store_page.status_of, browser, second.name)


def large_up(cluster, cleanup):
    """n1, n2 and n3 among the nodes of the crowd."""
    def start(words, **more):
        process = cleanup.enter_context(subprocess.Popen(words, text=True, **more))
        cleanup.callback(process.kill)
        return process

    flags = start([OPTIONS.crowd, str(MEMBERS - 3)], stdin=subprocess.PIPE, stdout=subprocess.PIPE).stdout.readline().split()
    for name, zone in ("n1", "a"), ("n2", "b"), ("n3", "c"):
        with open(f"{cluster}/{name}.log", "w") as log, open(f"{cluster}/{name}.pid", "w") as pid:
            daemon = start([BIN + "/henged", *flags, "--name", name, "--zone", zone, "--bind", "127.0.0.1:0", "--http", "0",
                            "--control", f"{cluster}/{name}.sock", "--ready-fd", "1"], stdout=subprocess.PIPE, stderr=log)
            pid.write(str(daemon.pid))
            assert daemon.stdout.readline() == "ready\n", f"{name} does not start"


def check_daemons(browser, cluster):
    with contextlib.ExitStack() as cleanup:
        if OPTIONS.crowd:
            large_up(cluster, cleanup)
        else:
            cleanup.callback(henge, "cluster", "down", "--dir", cluster)
            henge("cluster", "up", "-n", str(MEMBERS), "--dir", cluster, "--", "--http", "0")
        with open(cluster + "/n1.log") as log:
            browser.open(re.search(r"http://\S+/", log.read())[0])
        check(browser, cluster)


def main():
    require_programs("chromedriver")
    # A thousand nodes in one process exceed the usual soft limit of 1,024 descriptors.
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    cluster = tempfile.mkdtemp(prefix="henge-web.")
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, cluster, ignore_errors=True)
        browser = cleanup.enter_context(contextlib.closing(Browser()))
        if OPTIONS.failures:
            check_storage(browser, cluster)
            return
        check_daemons(browser, tempfile.mkdtemp(dir=cluster))
        if OPTIONS.store:
            store_page.check_store(browser, OPTIONS.store, tempfile.mkdtemp(dir=cluster))
        if OPTIONS.kv:
            check_load(browser, tempfile.mkdtemp(dir=cluster))


main()
