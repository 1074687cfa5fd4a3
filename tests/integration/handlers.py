#!/usr/bin/env python3
"""Event handlers of real daemons: the guarantees in docs/operating/handlers.md."""
import json
import os
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness.daemons import DEADLINE_S, DaemonTest  # noqa: E402
from tests.harness.process import Process  # noqa: E402


def process_state(pid):
    """'R', 'S', 'Z' and so on, or None if there is no such process."""
    try:
        with open(f"/proc/{pid}/stat") as stat:
            return stat.read().rsplit(")", 1)[1].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return None


def pgrep(*arguments):
    return subprocess.run(["pgrep", *arguments], capture_output=True, text=True).stdout.strip()


class Handlers(DaemonTest):
    def tearDown(self):
        """A daemon that is killed would leave the children of its handler behind."""
        if "n1" in self.daemons:
            self.daemons["n1"].terminate()
            self.daemons["n1"].wait(DEADLINE_S)

    def script(self, name, body, header="#!/bin/sh\ncd {}\n"):
        with open(self.path(name), "w") as file:
            file.write(header.format(self.work) + body + "\n")
        os.chmod(self.path(name), 0o755)
        return self.path(name)

    def logged(self, text):
        self.until(text, lambda: text in self.read("n1.log"))

    def counter(self, name):
        return self.json("n1", "info")["handler_" + name]

    def test_each_event_runs_its_handler_with_the_data_intact(self):
        record = self.script("record", 'echo "$1 $HENGE_EVENT $HENGE_MEMBER $HENGE_MEMBER_ZONE"'
                             ' >>calls; cat >>input')
        self.start("n1", "--on-join", record + " J", "--on-leave", record + " L",
                   "--on-failure", record + "  F", "--on-ring-change", record + " R")
        note = f"$(touch {self.work}/evaluated); `x`"
        self.start("n2", "--zone", "$(id)", "--meta", "note=" + note)
        self.start("n3", "--zone", "c")
        self.henge("n1", "wait", "--alive", "3")
        self.daemons["n2"].terminate()
        self.daemons["n3"].kill()
        for call in ("J member-joined n2 $(id)", "J member-joined n3 c", "R topology-changed  ",
                     "L member-left n2 $(id)", "F member-failed n3 c"):
            self.until(call, lambda: call in self.read("calls").splitlines())
        self.henge("n1", "evict", "--yes", "n3")
        self.until("the eviction", lambda: "L member-removed n3" in self.read("calls"))
        self.daemons["n1"].terminate()
        self.assertEqual(self.daemons["n1"].wait(DEADLINE_S), 0)
        events = [json.loads(line) for line in self.read("input").splitlines()]
        numbers = [event["number"] for event in events]
        self.assertEqual(numbers, sorted(set(numbers)))
        joined = next(event for event in events if event.get("name") == "n2")
        self.assertEqual(joined["member"]["metadata"], {"note": note})
        self.assertFalse(os.path.exists(self.path("evaluated")))

    def test_a_quick_restart_runs_on_join(self):
        record = self.script("record", 'echo "$HENGE_EVENT $HENGE_REASON $HENGE_MEMBER_ADDRESS"'
                             ' >>calls')
        slow = ("--probe-period-ms", "1m")  # so that n2 is not declared dead
        self.start("n1", "--on-join", record, *slow)
        self.start("n2", *slow)
        self.until("the join", lambda: self.read("calls"))
        self.henge("n1", "set-meta", "k=v")  # an update that is not a restart
        address = self.json("n2", "info")["address"]
        # If a probe reaches the new process before it has joined, n1 declares the old one dead, and
        # the restart is an ordinary return.
        for restarts in range(1, 6):
            self.daemons["n2"].kill()
            self.daemons["n2"].wait()
            self.start("n2", "--bind", address, *slow)
            self.until("the restart", lambda: self.read("calls").count("\n") > restarts)
            *earlier, last = self.read("calls").splitlines()
            if not last.startswith("member-joined"):
                break
        self.assertEqual(last, f"member-updated restarted {address}")
        self.assertEqual([call.split()[0] for call in earlier], ["member-joined"] * restarts)

    def test_members_that_are_found_during_a_slow_start_run_on_join(self):
        record = self.script("record", 'echo "$HENGE_EVENT $HENGE_MEMBER" >>calls')
        self.start("n1")
        self.start("n2", "--data-dir", self.work)
        address = self.json("n2", "info")["address"]
        self.until("n2 to save its peers", lambda: self.read("n2.peers"))
        self.daemons["n2"].terminate()
        self.daemons["n2"].wait(DEADLINE_S)
        self.henge("n1", "wait", "--alive", "1")

        # henged reads this file while its node is already running, so a FIFO suspends the start.
        former = Path(self.path("n2.former"))
        former.unlink(missing_ok=True)
        os.mkfifo(former)
        restarted = Process("n2", self.path("n2.log"))
        self.addCleanup(restarted.close)
        restarted.launch(self.command_line("n2", "--data-dir", self.work, "--bind", address,
                                           "--on-join", record))
        self.until("n2 to return", lambda: self.json("n1", "info")["members_alive"] == 2)
        self.start("n3")
        self.henge("n3", "wait", "--stable")
        self.assertEqual(self.read("calls"), "")
        former.write_text("[]")

        expected = ["member-joined n1", "member-joined n3"]
        self.until("both joins", lambda: sorted(self.read("calls").splitlines()) == expected)
        history = [f"{event['event']} {event.get('name')}"
                   for event in self.request("n2", verb="events")["events"]]
        self.assertLessEqual(set(expected), set(history))

    def test_nothing_is_inherited(self):
        def ignore_signals():
            signal.signal(signal.SIGCHLD, signal.SIG_IGN)
            signal.signal(signal.SIGHUP, signal.SIG_IGN)

        # The handler is not a script, because a shell adds variables and descriptors.
        with open(self.path("extra"), "w") as extra:
            self.start("n1", "--on-ring-change", "/bin/sleep 600", pass_fds=[extra.fileno()],
                       env=os.environ | {"TOKEN": "secret"}, preexec_fn=ignore_signals)
        self.henge("n1", "set-weight", "2")

        def child():
            supervisor = pgrep("-P", str(self.daemons["n1"].pid))
            found = supervisor and pgrep("-P", supervisor, "-x", "sleep")
            return found and process_state(found) == "S" and found

        pid = self.until("the handler", child)
        self.until("only the standard streams are open",
                   lambda: sorted(os.listdir(f"/proc/{pid}/fd")) == ["0", "1", "2"])
        for fd in "012":
            self.assertRegex(os.readlink(f"/proc/{pid}/fd/{fd}"), "^pipe:")
        with open(f"/proc/{pid}/environ") as environ:
            names = {pair.split("=")[0] for pair in environ.read().split("\0") if pair}
        self.assertEqual(names, {
            "PATH", "HENGE_CONTROL", "HENGE_SELF", "HENGE_EVENT", "HENGE_MEMBER", "HENGE_REASON",
            "HENGE_MEMBER_ADDRESS", "HENGE_MEMBER_ZONE", "HENGE_MEMBER_ROLE",
            "HENGE_RING_FINGERPRINT"})
        os.kill(int(pid), signal.SIGHUP)
        self.logged("was killed by signal 1")

    def test_a_timeout_kills_the_whole_group_and_leaves_no_zombie(self):
        stubborn = self.script("stubborn", "trap '' TERM; sleep 600 & echo $$ $! >pids; wait")
        self.start("n1", "--on-ring-change", stubborn, "--handler-timeout-ms", "2s")
        self.henge("n1", "set-weight", "2")
        self.logged("timed out after 2000 ms")
        self.until("the counter", lambda: self.counter("timeouts") == self.counter("runs") > 0)
        handler, grandchild = self.read("pids").split()
        self.until("the handler is reaped", lambda: process_state(handler) is None)
        self.until("its child is dead", lambda: process_state(grandchild) in (None, "Z"))

    def start_stubborn_handler(self):
        """Returns the daemon and the process ID of a handler that ignores SIGTERM."""
        stubborn = self.script("stubborn", "trap '' TERM; echo $$ >pid; exec sleep 600")
        daemon = self.start("n1", "--on-ring-change", stubborn, "--handler-timeout-ms", "10m")
        self.henge("n1", "set-weight", "2")
        return daemon, self.until("the handler", lambda: self.read("pid").strip())

    def test_a_handler_dies_with_the_daemon(self):
        daemon, handler = self.start_stubborn_handler()
        daemon.kill()
        self.until("the handler is dead", lambda: process_state(handler) in (None, "Z"))

    def test_a_second_signal_does_not_wait_for_handlers(self):
        daemon, handler = self.start_stubborn_handler()
        daemon.terminate()
        self.logged("SIGTERM: stopping")
        time.sleep(0.1)  # an earlier signal would count as a duplicate
        daemon.terminate()
        self.until("the handler is dead", lambda: process_state(handler) in (None, "Z"))
        # A signal that is delayed by a second kills the daemon itself.
        if daemon.wait(DEADLINE_S) != -signal.SIGTERM:
            self.assertEqual(daemon.returncode, 0)
            self.logged("was killed because henged received a second signal")

    def test_a_failure_is_logged_with_the_end_of_its_output(self):
        noisy = self.script("noisy", r"seq 100000; printf 'disk\033 full\n' >&2; exit 3")
        self.start("n1", "--on-ring-change", noisy)
        self.henge("n1", "set-weight", "2")
        self.logged("for topology-changed exited with status 3")
        self.logged("100000\\x0adisk\\x1b full\n")
        os.unlink(noisy)
        self.henge("n1", "set-weight", "3")
        self.logged("could not be started: No such file")
        self.until("the counter", lambda: self.counter("failures") >= 2)

    def test_a_stuck_handler_blocks_nothing_and_overflow_is_reported(self):
        stuck = self.script("stuck", "echo $$ >pid; exec sleep 600")
        daemon = self.start("n1", "--on-ring-change", stuck, "--handler-timeout-ms", "10m",
                            "--publish-window-ms", "0", "--publish-window-max-ms", "0",
                            "--vnodes", "1")
        for _ in range(100):
            for index in range(100):
                self.request("n1", verb="set-weight", weight=2 + index % 2)
            if self.counter("events_dropped") > 0:
                break
        self.assertEqual(self.counter("events_queued"), 1024)
        self.assertGreater(self.counter("events_dropped"), 0)
        self.assertRegex(self.request("n1", verb="metrics")["text"],
                         r'\nhenge_handler_events_dropped_total\{node="n1"\} [1-9]')
        self.logged("handlers cannot keep up; events dropped: ")
        daemon.terminate()
        self.assertEqual(daemon.wait(DEADLINE_S), 0)
        self.logged("did not finish before shutdown; events dropped: 1024")
        self.assertIsNone(process_state(self.read("pid").strip()))

    def test_a_reload_takes_handlers_only_from_local_settings(self):
        record = self.script("record", 'echo "$1" >>calls')
        config = self.script("henged.conf", "")
        with open(config, "w") as file:
            file.write("remote = change\n")
        self.start("n1", "--config", config)
        self.start("n2")
        self.henge("n2", "wait", "--alive", "2")
        self.henge("n2", "--on", "n1", "set-meta", f"on_ring_change={record}")
        reply = self.request("n2", verb="on", member="n1",
                             request={"verb": "reload", "on_ring_change": record + " remote"})
        self.assertEqual(reply["changed"], [])
        with open(config, "a") as file:
            file.write(f"on_ring_change = {record} local\n")
        self.assertIn("on_ring_change", self.henge("n1", "reload"))
        self.henge("n1", "set-weight", "2")
        self.until("the new handler", lambda: self.read("calls"))
        self.assertEqual(set(self.read("calls").split()), {"local"})
        with open(config, "w") as file:
            file.write("remote = change\n")
        self.henge("n1", "reload")
        settings = {one["key"]: one["value"] for one in self.json("n1", "config")["settings"]}
        self.assertEqual(settings["on_ring_change"], "")

    def test_a_reload_applies_to_queued_events(self):
        record = self.script("record", 'echo "$1" >>calls; until [ -e go ]; do sleep 0.1; done')
        config = self.script("henged.conf", f"on_join = {record} old\n"
                             f"on_ring_change = {record} removed", header="")
        self.start("n1", "--config", config, "--handler-timeout-ms", "10m")
        self.henge("n1", "set-weight", "2")
        self.until("the first handler", lambda: self.read("calls"))
        self.start("n2")
        self.until("a join and a ring change", lambda: self.counter("events_queued") >= 2)
        self.script("henged.conf", f"on_join = {record} new", header="")
        self.henge("n1", "reload")
        self.script("go", "")
        self.until("the queue drains",
                   lambda: self.counter("events_queued") == 0 and self.counter("runs") >= 2)
        self.assertEqual(self.read("calls").split(), ["removed", "new"])

    def test_bad_settings_are_rejected(self):
        for flag, value, reason in (
                ("--on-join", "true", "absolute path"),
                ("--on-join", "/bin/echo $HOME > x", "not run by a shell"),
                ("--on-leave", self.path("missing"), "No such file"),
                ("--on-failure", self.work, "not an executable file"),
                ("--on-failure", "/bin/echo " + "x" * 600, "longer than 255"),
                ("--handler-timeout-ms", "0", "expected a duration"),
                ("--handler-timeout-ms", "soon", "expected a duration")):
            done = subprocess.run(self.command_line("n1", flag, value), capture_output=True,
                                  text=True, timeout=DEADLINE_S, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(reason, done.stderr)


if __name__ == "__main__":
    unittest.main()
