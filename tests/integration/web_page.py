#!/usr/bin/env python3
"""The page of `henged --http` in a real browser: what it shows of five daemons, one of which is killed.

Talks to chromedriver as the WebDriver standard describes.

    web_page.py [--crowd PROGRAM | --kv PROGRAM] [DIRECTORY]

With --crowd (crowd.c) the cluster has 1000 members. With a directory it also saves pictures there: wide,
on a phone, dark. With --kv (examples/kv) it instead watches a storage cluster through a failure and a join.

Exit codes: 0 passed, 1 failed, 77 there is no chromedriver.
"""
import argparse
import base64
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from harness.kv import KvCluster
from harness.waiting import wait_for

BIN = os.environ["HENGE_BIN"]
DEADLINE_S = 60
MARKUP = "<script>document.title='harm'</script><img src=x onerror=document.title='harm'>"

parser = argparse.ArgumentParser()
parser.add_argument("--crowd")
parser.add_argument("--kv")
parser.add_argument("pictures", nargs="?")
OPTIONS = parser.parse_args()
MEMBERS = 1000 if OPTIONS.crowd else 5


def until(what, condition):
    """The first true value of condition()."""
    return wait_for(condition, what, DEADLINE_S)


class Browser:
    def __init__(self):
        self.start_driver()

    def start_driver(self):
        # A group of its own, so that chromium is ended with it whatever happens.
        self.driver = subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, text=True, start_new_session=True)

    def open(self, url):
        # chromedriver exits if the port that it got for one address family is taken in the other.
        for _ in range(10):
            matches = (re.search(r"started successfully on port (\d+)", line) for line in self.driver.stdout)
            if found := next(filter(None, matches), None):
                break
            self.driver.wait()
            self.start_driver()
        else:
            sys.exit("web_page: chromedriver does not start")
        self.base = f"http://127.0.0.1:{found[1]}/session"
        options = {"args": ["--headless=new", "--disable-gpu", "--hide-scrollbars", "--disable-dev-shm-usage",
                            "--disable-background-networking", "--disable-component-update"]
                   + (["--no-sandbox"] if os.geteuid() == 0 else [])}
        self.base += "/" + self.ask("", {"capabilities": {"alwaysMatch": {"goog:chromeOptions": options}}})["sessionId"]
        self.ask("/url", {"url": url})

    def ask(self, path, body):
        request = urllib.request.Request(self.base + path, json.dumps(body).encode(), {"Content-Type": "application/json"})
        try:
            return json.load(urllib.request.urlopen(request, timeout=DEADLINE_S))["value"]
        except urllib.error.HTTPError as error:
            sys.exit(f"web_page: {path}: {error.read().decode()}")

    def run(self, script, *arguments):
        return self.ask("/execute/sync", {"script": script, "args": arguments})

    def set(self, command, **parameters):
        self.ask("/goog/cdp/execute", {"cmd": "Emulation." + command, "params": parameters})

    def type(self, id, text):
        self.run("const at = document.getElementById(arguments[0]); at.value = arguments[1]; at.dispatchEvent(new Event('input'))", id, text)

    def text(self, id):
        return self.run("return document.getElementById(arguments[0]).innerText", id)

    def picture(self, name):
        if OPTIONS.pictures:
            result = self.ask("/goog/cdp/execute", {"cmd": "Page.captureScreenshot", "params": {"captureBeyondViewport": MEMBERS == 5}})
            with open(os.path.join(OPTIONS.pictures, f"{name}-{MEMBERS}.png"), "wb") as out:
                out.write(base64.b64decode(result["data"]))

    def close(self):
        with contextlib.suppress(AttributeError, OSError):  # there is no session; or it is gone
            urllib.request.urlopen(urllib.request.Request(self.base, method="DELETE"), timeout=DEADLINE_S)
        os.killpg(self.driver.pid, signal.SIGKILL)
        self.driver.wait(DEADLINE_S)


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
    browser.set("clearDeviceMetricsOverride")

    henge("-s", cluster + "/n2.sock", "set-meta", "note=" + MARKUP)
    browser.type("search", "script")
    until("the member with markup as metadata", lambda: f"1 of {MEMBERS}" in browser.text("shown"))
    assert MARKUP in browser.text("members"), "metadata is not shown as it is"
    browser.type("search", "")
    with open(cluster + "/n3.pid") as pid:
        os.kill(int(pid.read()), signal.SIGKILL)
    until("the death of n3", lambda: "n3 was declared dead: " in browser.text("events"))
    until("its condition", lambda: "members_down (warning)" in browser.text("findings"))
    row = r"n3\s+DEAD\s.*\d:\d\d:\d\d.* ago\)\s+(did not answer|.*declared)"
    until("when and why it died", lambda: re.search(row, browser.text("former")))
    until("what to do about it", lambda: "henge evict n3" in browser.text("findings"))
    browser.picture("dead")
    until("a ring without it", lambda: browser.run("return seen.circle.members.length") == MEMBERS - 1)
    assert browser.run("return document.title") == "n1 · henge", "markup in metadata was run"


def roster(browser):
    """{name: (status, primaries, replicas, notes)}, with the shares as they are shown."""
    rows = browser.run("return [...document.querySelectorAll('#roster tr')].map(row => "
                       "[row.cells[0], row.querySelector('.status'), row.cells[3], row.cells[4], row.querySelector('.note')]"
                       ".map(one => one.textContent))")
    return {name: tuple(rest) for name, *rest in rows}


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
    until("the load of each member", lambda: len(re.findall(r"\d\.\d\dx / 1\.00x\s+2", browser.text("roster"))) == 3)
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
    browser.picture("storage-down")
    cluster.members[2].start()
    until("its return", lambda: "kv-2 caught up and took its primaries back" in browser.text("epochs"))
    until("its primaries", lambda: has_statuses(browser, "up", "up", "up"))


def check_frozen(browser, cluster):
    """Without the store, the record still says that a dead member is up."""
    os.remove(cluster.directory + "/topology")
    cluster.members[2].kill()
    until("the unrecorded failure", lambda: roster(browser)["kv-2"][::3] == ("unreachable", "not marked down yet"))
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
    assert not re.search("Epoch|epoch|metadata", browser.text("events")), browser.text("events")


def check_storage(browser, directory):
    os.environ["XDG_RUNTIME_DIR"] = directory  # for the members' control sockets
    with KvCluster(OPTIONS.kv, directory, HTTP=0) as cluster:
        browser.open(cluster.members[0].await_line("page")[1])
        browser.set("setDeviceMetricsOverride", width=1280, height=900, deviceScaleFactor=1, mobile=False)
        check_failure(browser, cluster)
        check_join(browser, cluster)
        check_frozen(browser, cluster)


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


def main():
    if shutil.which("chromedriver") is None:
        print("web_page: there is no chromedriver (package chromium-driver)")
        sys.exit(77)
    cluster = tempfile.mkdtemp(prefix="henge-web.")
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, cluster, ignore_errors=True)
        if OPTIONS.kv:
            check_storage(cleanup.enter_context(contextlib.closing(Browser())), cluster)
            return
        if OPTIONS.crowd:
            large_up(cluster, cleanup)
        else:
            cleanup.callback(henge, "cluster", "down", "--dir", cluster)
            henge("cluster", "up", "-n", "5", "--dir", cluster, "--", "--http", "0")
        with open(cluster + "/n1.log") as log:
            url = re.search(r"http://\S+/", log.read())[0]
        browser = cleanup.enter_context(contextlib.closing(Browser()))
        browser.open(url)
        check(browser, cluster)


main()
