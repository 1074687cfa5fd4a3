#!/usr/bin/env python3
"""protocol.py PROGRAM: what clients of examples/cache get for pipelined, odd and bad input."""
import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.caches import Cache, enter_private_directory, settle, start_cluster  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402

PROGRAM = sys.argv[1]
BAD_LINE = b"CLIENT_ERROR bad command line format\r\n"
MEGABYTE = 1 << 20


def store(key, value, expiry=0):
    return b"set %b 7 %d %d\r\n%b\r\n" % (key, expiry, len(value), value)


def hit(key, value):
    return b"VALUE %b 7 %d\r\n%b\r\n" % (key, len(value), value)


def test_replies(member):
    tricky, large = b"\r\ndelete a\r\n\0\xff", b"x" * MEGABYTE
    for commands, replies in [
        (store(b"a", tricky) + b"get a\n", b"STORED\r\n" + hit(b"a", tricky) + b"END\r\n"),
        (store(b"b", b"") + b"get  none b b \r\n", b"STORED\r\n" + 2 * hit(b"b", b"") + b"END\r\n"),
        (store(b"c", large) + b"get c\r\n", b"STORED\r\n" + hit(b"c", large) + b"END\r\n"),
        (store(b"c", b"gone", -1) + b"get c\r\n", b"STORED\r\nEND\r\n"),
        (b"delete b 0\r\ndelete b\r\ndelete b noreply\r\n", b"DELETED\r\nNOT_FOUND\r\n"),
        (store(b"a", large + tricky) + b"get\r\n",
         b"SERVER_ERROR object too large for cache\r\n" + BAD_LINE),
        (store(251 * b"k", tricky) + b"get " + 251 * b"k" + b"\r\n", 2 * BAD_LINE),
        (b"set a 0 0 x\r\ndelete a\r\n", BAD_LINE),
        (b"set a 0 0 1\r\nxx\r\ndelete a\r\n", b"CLIENT_ERROR bad data chunk\r\n"),
        (b"add z 0 0 8\r\ndelete a\r\n", b"ERROR\r\n"),
        (b"set a 0 0 5\r\nxx", b""),
        (b"get a\r\nquit\r\ndelete a\r\n", hit(b"a", tricky) + b"END\r\n"),
    ]:
        assert (found := member.ask(commands)) == replies, (commands[:80], found[:200])


def test_order(member):
    """Each key is written, read and deleted in turn, while most of them are on other members."""
    commands = replies = b""
    for number in range(1000):
        key, value = b"key%d" % (number % 7), b"%d" % number
        commands += store(key, value) + b"get %b\r\ndelete %b\r\nget %b\r\n" % (key, key, key)
        replies += b"STORED\r\n" + hit(key, value) + b"END\r\nDELETED\r\nEND\r\n"
    assert member.ask(commands) == replies


def test_eviction():
    member = Cache(PROGRAM, CACHE_MEMORY_MB=1)
    member.start()
    commands = b"".join(store(b"key%d" % number, 1000 * b"v") for number in range(3000))
    assert member.ask(commands) == 3000 * b"STORED\r\n"
    reads = b"".join(b"get key%d\r\n" % number for number in range(3000))
    assert 300 < member.ask(reads).count(b"VALUE") < 1100 and member.records() < 3000
    member.stop(signal.SIGTERM)


def test_a_joiner_that_evicts_still_copies_older_keys():
    """It has evicted some recent writes before its first page arrives."""
    first, joiner = Cache(PROGRAM), Cache(PROGRAM, CACHE_MEMORY_MB=1)
    first.start()
    first.ask(b"".join(store(b"key%d" % number, 1000 * b"v") for number in range(1100)))
    joiner.config.write_text("transfers.mb_per_s = paused\n")
    joiner.start(first)
    first.command("wait", "--alive", 2)
    first.ask(b"".join(store(b"new%d" % number, 10000 * b"v") for number in range(120)))
    joiner.config.write_text("")
    joiner.command("reload")
    settle([first, joiner])
    reads = b"".join(b"get key%d\r\n" % number for number in range(1100))
    assert joiner.ask(reads).count(b"VALUE") > 200
    for member in first, joiner:
        member.stop(signal.SIGTERM)


def test_large_replies_while_keys_move(members):
    """A read of a moving key is answered late, so its reply can find the queue full."""
    source, value = members[0], MEGABYTE * b"x"
    source.config.write_text("transfers.mb_per_s = paused\n")
    source.command("reload")
    before, number = source.records(), 0
    while source.records() == before:
        number += 1
        members[1].ask(store(b"large%d" % number, value))
    source.command("drain")
    key = b"large%d" % number
    assert members[1].ask(b"get" + 120 * (b" " + key) + b"\r\n").count(b"VALUE") == 120
    source.command("activate")


def test_refusals():
    for arguments, variables, cause in [
        (["0.0.0.0", "11211"], {}, "CACHE_INSECURE_CLIENTS"),
        (["127.0.0.1", "70000"], {}, "not an IP address and a port"),
        (["127.0.0.1", "11211"], {"CACHE_COPIES": "3"}, "from 1 to 2"),
        (["127.0.0.1", "11211"], {"HENGE_NAME": "alone"}, "insecure"),
    ]:
        done = subprocess.run([PROGRAM, *arguments], env=os.environ | variables,
                              capture_output=True, text=True, timeout=60)
        assert done.returncode != 0 and cause in done.stderr, done.stderr


enter_private_directory()
with logs_on_failure():
    test_refusals()
    test_eviction()
    test_a_joiner_that_evicts_still_copies_older_keys()
    cluster = start_cluster(PROGRAM, 3, CACHE_COPIES=1)
    for each in cluster:
        test_replies(each)
        test_order(each)
    test_large_replies_while_keys_move(cluster)
    for each in cluster:
        each.stop(signal.SIGTERM)
