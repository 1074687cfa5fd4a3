"""What the status page shows of examples/quorum through a join, faults, a drain and an outage.
web_page.py runs it."""
import contextlib
import http.client
import json
import os
import re
import signal
import time
from pathlib import Path

from tests.harness.daemons import henge
from tests.harness.ports import free_port
from tests.harness.process import Process, henge_variables, logs_on_failure
from tests.harness.waiting import until

LONG_NAME = "n4.storagerack17.eucentral1b.production.internal.example.com"
MARKUP = "<img src=x onerror=document.title='harm'>"
# No part of the page may depend on the browser's clock.
WRONG_CLOCK = """Date = class extends Date {
  constructor(...given) { super(...(given.length > 0 ? given : [Date.now()])); }
  static now() { return super.now() + 50 * 3600 * 1000; }
};"""


class Member(Process):
    def __init__(self, program, directory, name, seed=None):
        self.program, self.path = program, f"{directory}/{name[:2]}"
        super().__init__(name, self.path + ".log")
        self.address, self.port, self.http = f"127.0.0.1:{free_port()}", free_port(), free_port()
        self.url, self.seed = f"http://127.0.0.1:{self.http}/", seed or self
        self.config = Path(self.path + ".conf")
        self.config.touch()

    def start(self, **more):
        settings = {"NAME": self.name, "BIND": self.address, "JOIN": self.seed.address,
                    "DATA_DIR": self.path, "CONTROL": self.path + ".sock", "HTTP": self.http,
                    "INSECURE": "yes", "PRESET": "local", "VNODES": 16,
                    "SUSPICION_TOLERANCE_MS": 4000} | more
        self.launch([self.program, f"127.0.0.1:{self.port}"], env=os.environ | henge_variables(
            settings) | {"STORE_CONFIG": str(self.config), "STORE_LOOPS": "1"})

    def henge(self, *words):
        return henge("-s", self.path + ".sock", *words)

    def command(self, *words):
        done = self.henge(*words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def limit_copying(self, mb_per_s):
        self.config.write_text(f"transfers.mb_per_s = {mb_per_s}\n")
        self.command("reload")

    def put(self, key, value):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, 60)) as client:
            client.request("PUT", "/" + key, value)
            return client.getresponse().status < 300


def expect(pattern, read, *arguments):
    """Waits until read(*arguments) contains the pattern."""
    def problem():
        text = read(*arguments)
        return not re.search(pattern, text) and f"no {pattern!r} in {text!r}"
    until(problem, interval_s=0.25)


def status_of(browser, name):
    """As "ALIVE, joining [busy] 40% done": the words, their color and the note."""
    return next((f"{row['status']} [{row['color']}] {row['note']}"
                 for row in browser.members() if row["name"] == name), "")


def expect_move(browser, watcher, pattern):
    """The page and the command say the same."""
    expect(pattern, browser.text, "moves")
    expect(pattern, lambda: " ".join(watcher.command("status").split()))


def check_phone(browser, name, address):
    """Every heading, and every cell that has a value, lies within the screen."""
    browser.resize(390, 844, is_phone=True)
    lost = browser.run("""return [...document.querySelectorAll('#all th, #all td:not(:empty)')]
        .filter(cell => {
          const { left, right, width } = cell.getBoundingClientRect();
          return width === 0 || left < 0 || right > 390 || cell.scrollWidth > width + 1;
        }).map(cell => cell.outerHTML)""")
    assert not lost, lost
    assert browser.run("return document.documentElement.scrollWidth") <= 390
    assert name in browser.text("members") and address in browser.text("members")
    browser.picture(f"phone-{name[:2]}")
    browser.resize(1280, 900)


def check_join(browser, watcher, joiner):
    joiner.config.write_text("transfers.mb_per_s = paused\n")
    joiner.start()
    expect_move(browser, watcher,
                f"{LONG_NAME} is joining: 0% done, paused by its transfers.mb_per_s")
    expect("^1 member is still joining$", browser.text, "transfers-text")
    assert not browser.run("return $('transfers').querySelector('.good')")
    expect(r"^ALIVE, joining \[busy\] 0% done", status_of, browser, LONG_NAME)
    browser.picture("join")
    check_phone(browser, LONG_NAME, joiner.address)
    browser.open(joiner.url)
    expect(r"application_not_ready.*\nRemedy: wait if", browser.text, "findings")
    expect("is joining: 0% done, paused", browser.text, "moves")
    browser.open(watcher.url)
    joiner.limit_copying(1)
    expect(r"is joining: [1-9]\d?% done, at [\d.]+ [KM]iB/s; fetching from n",
           browser.text, "moves")
    joiner.limit_copying(1000)
    expect("^every live owner has its data", browser.text, "transfers-text")
    assert browser.text("moves") == ""
    assert browser.run("""transfersDraw({ text: '', moves: [], moves_omitted: 4 });
        return $('moves').textContent""") == "and 4 more"


def check_replicas(browser):
    """The store's three replicas decide how many owners a key has, whatever the page's default."""
    browser.run(r"""const plainGet = get;
        get = path => plainGet(path.replace(/&count=\d+/, '&count=1'))""")
    browser.type("key", "key1")
    expect(r"(?s)1\. .*2\. .*3\. ", browser.text, "owners")


def check_health(browser, member):
    member.command("set-health", "failing")
    expect(r"^ALIVE, failing \[bad\]", status_of, browser, member.name)
    member.command("set-health", "healthy")
    member.command("set-serving", "no")
    expect(r"^ALIVE, not serving \[bad\]", status_of, browser, member.name)
    expect(member.name, lambda: browser.members()[0]["name"])
    member.command("set-serving", "yes")


def check_selection(browser, member):
    """The remedy stays selected, and a button focused, while another condition comes and goes."""
    expect(r"members_down.*\nRemedy: ", browser.text, "findings")
    remedy = browser.run("""document.querySelector('th.name button').focus();
        getSelection().selectAllChildren(document.querySelector('[data-key=members_down] .remedy'));
        return getSelection().toString()""")
    assert remedy.startswith("Remedy: ")
    member.command("set-serving", "no")
    expect("members_not_serving", browser.text, "findings")
    member.command("set-serving", "yes")
    expect(r"^ALIVE \[", status_of, browser, member.name)
    assert browser.run("return getSelection().toString()") == remedy
    assert browser.run("return document.activeElement.matches('th.name button')")


def check_crash_and_drain(browser, watcher, victim, drainer):
    def owners(key):
        lookup = json.loads(watcher.command("lookup", key, "-n", 3, "--json"))
        return [owner["name"] for owner in lookup["owners"]]

    browser.type("key", "k" * 100000)
    expect("this key has 100000 bytes, and the page accepts 2048", browser.text, "owners")
    browser.type("key", "€" * 682)
    expect(r"(?s)1\. .*2\. .*3\. ", browser.text, "owners")
    keys = (f"{MARKUP}{number}" for number in range(99))
    browser.type("key", next(key for key in keys if victim.name in owners(key)))
    expect(f"(?m){victim.name} {victim.address}$", browser.text, "owners")
    victim.kill()
    expect(f"{victim.name} {victim.address} down", browser.text, "owners")
    expect(r"^DEAD \[bad\] down for \d+ (s|min),.* keeps its keys until at least",
           status_of, browser, victim.name)
    check_selection(browser, drainer)
    drainer.command("drain")
    expect_move(browser, watcher, rf"is draining: [1-9]\d?% done[^;]*; waiting for {victim.name} "
                                  r"\(down\) to take over its data")
    browser.picture("drain")
    victim.start()
    expect(f"(?m){victim.name} {victim.address}$", browser.text, "owners")
    drainer.await_exit()


def check_events(browser, watcher, member):
    member.command("set-meta", "note=" + MARKUP)
    expect("note=" + re.escape(MARKUP), browser.text, "members")
    expect(r"^LEFT \[\] gone for", status_of, browser, LONG_NAME)
    expect(f"{member.name} changed its metadata", browser.run, "return $('events').textContent")
    events = browser.run("return [...$('events').children].map(line => line.lastChild.textContent)")
    assert {f"{LONG_NAME} became active", f"{LONG_NAME} began draining",
            "n2 says that it is failing"} <= set(events), events
    # The example sets one key of its own at each of the five starts.
    assert sum("metadata" in event for event in events) <= 5 + 1, events
    assert "henge." not in browser.text("members")
    assert f"{LONG_NAME}  began draining" in watcher.command("events")


def add_dead_members(member, count):
    """Gossip takes minutes to forget a dead member, so these are written into the history."""
    path = Path(member.path, member.name + ".former")
    dead = [{"name": f"router-{number}", "address": f"127.0.0.1:{free_port()}", "status": "DEAD",
             "since_ms": int(1000 * (time.time() - 180)), "generation": 1, "owns_nothing": True,
             "reason": "did not answer probes"} for number in range(count)]
    path.write_text(json.dumps(json.loads(path.read_text()) + dead))


def check_outage(browser, watcher):
    def is_grey(element):
        return browser.run("return getComputedStyle(document.querySelector(arguments[0])).filter",
                           element) != "none"

    watcher.stop(signal.SIGTERM)
    expect(r"is stale: it shows the cluster as of \d+:\d\d:\d\d.* \(\d+ s ago\)",
           browser.text, "stale")
    expect("^Unknown", browser.text, "state")
    assert is_grey("main") and is_grey("#findings")
    browser.picture("stale")
    browser.type("key", "during the outage")
    expect("does not answer", browser.text, "owners")
    add_dead_members(watcher, 31)
    watcher.start()
    expect(r"(?s)1\. .*2\. .*3\. ", browser.text, "owners")
    until(lambda: browser.run("return $('stale').checkVisibility()") and "the page is still stale")
    assert not is_grey("main")


def check_dead_members(browser):
    expect("^35 of 35", browser.text, "shown")
    expect("^(ALIVE ){3}LEFT$", lambda: " ".join(row["status"] for row in browser.members()[31:]))
    expect(r"^DEAD \[bad\] down for [3-9] min", status_of, browser, "router-30")
    browser.picture("dead-routers")
    for search, count in ("down", 31), ("router-30", 1):
        browser.type("search", search)
        expect(f"^{count} of 35", browser.text, "shown")


def check_store(browser, program, directory):
    first = Member(program, directory, "n1")
    second, third, fourth = (Member(program, directory, name, first)
                             for name in ("n2", "n3", LONG_NAME))
    with contextlib.ExitStack() as stack:
        stack.enter_context(logs_on_failure(f"{directory}/n?.log"))
        for member in first, second, third, fourth:
            stack.callback(member.close)
        for member in first, second, third:
            member.start(TOPOLOGY_INIT_MEMBERS=3)
        until(lambda: first.henge("wait", "--alive", 3, "--ring-ready").returncode and "no store")
        for number in range(200):
            until(lambda: not first.put(f"key{number}", b"v" * 60000) and "no quorum")
        browser.run_on_every_page(WRONG_CLOCK)
        browser.open(first.url)
        browser.resize(1280, 900)
        check_replicas(browser)
        check_join(browser, first, fourth)
        check_crash_and_drain(browser, first, third, fourth)
        check_health(browser, second)
        check_events(browser, first, second)
        check_outage(browser, first)
        check_dead_members(browser)
        assert browser.run("return document.title") == "n1 · henge", "markup was run"
