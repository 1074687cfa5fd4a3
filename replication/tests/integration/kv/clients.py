#!/usr/bin/env python3
"""clients.py PROGRAM: kv answers what Redis clients send.

The handshakes are those of redis-py 8, node-redis 6 and ioredis 6 with their default settings."""
import os
import re
import socket
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.resp import encode  # noqa: E402
from tests.harness.waiting import PATIENCE_S  # noqa: E402

OK, QUEUED, ERROR = rb"\+OK", rb"\+QUEUED", rb"-ERR [^\r]*"
PROPERTIES = rb"\r\n(\$\d+\r\n[^\r]*\r\n)+\$5\r\nproto\r\n:%d\r\n.*?modules\r\n\*0"
RESP2, RESP3 = rb"\*14" + PROPERTIES % 2, b"%7" + PROPERTIES % 3
NOT_AN_INTEGER, OVERFLOW = rb"-ERR value is not an integer[^\r]*", rb"-ERR [^\r]*would overflow"


def send(member, data):
    """Returns everything that kv sends before it closes the connection."""
    with socket.create_connection(("127.0.0.1", member.port), PATIENCE_S) as connection:
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        return connection.makefile("rb").read()


def expect(member, *steps):
    """Pipelines (command, pattern of the reply) pairs. A command of type bytes is sent as is."""
    rest = send(member, b"".join(encode(each.split()) if isinstance(each, str) else each
                                 for each, _ in steps))
    for command, pattern in steps:
        match = re.match(pattern + b"\r\n", rest, re.DOTALL)
        assert match, (command, pattern, rest[:200])
        rest = rest[match.end():]
    assert not rest, rest


def handshakes(member):
    expect(member, ("HELLO 3", RESP3),
           ("CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-ip", ERROR),
           ("CLIENT SETINFO LIB-NAME redis-py", OK), ("client SETINFO LIB-VER 8.0.0", OK),
           ("SELECT 0", OK),
           ("info", rb"\$\d+\r\n.*\r\nloading:0\r\n.*?keys=\d+\r\n.*cluster_enabled:0\r\n"),
           ("CLIENT GETNAME", b"_"), ("HELLO 3 SETNAME one", RESP3),
           ("CLIENT GETNAME", rb"\$3\r\none"), ("CLIENT SETNAME two", OK),
           ("CLIENT GETNAME", rb"\$3\r\ntwo"), ("CLIENT ID", rb":\d+"),
           ("CONFIG GET save", rb"%1\r\n\$4\r\nsave\r\n\$0\r\n"))
    expect(member, ("HELLO 4", rb"-NOPROTO [^\r]*"), ("HELLO 3 AUTH default secret", ERROR),
           ("HELLO 3 SETNAME", ERROR), ("HELLO 3 SETNAME " + "n" * 1025, ERROR),
           ("AUTH secret", ERROR), ("SELECT 1", ERROR), ("CLIENT TRACKING ON", ERROR),
           ("HELLO", RESP2))


def nulls(member):
    """A reply uses the protocol that was in effect when its command was sent."""
    expect(member, ("GET none", rb"\$-1"), ("HELLO 3", RESP3), ("GET none", b"_"), ("SET k v", OK),
           ("SET k w NX", b"_"), ("HELLO 2", RESP2), ("GET none", rb"\$-1"), ("DEL k", b":1"))


def increments(member):
    least, most = -2**63, 2**63 - 1
    expect(member, ("INCRBY n 1", b":1"), ("INCRBY n 41", b":42"), ("DECR n", b":41"),
           ("DECRBY n 50", b":-9"), ("DECRBY n -1", b":-8"), ("INCRBY n 0", b":-8"),
           ("INCRBY n 1.5", NOT_AN_INTEGER), (f"INCRBY n {most + 1}", NOT_AN_INTEGER),
           (b'INCRBY n ""\r\n', NOT_AN_INTEGER), (f"INCRBY n {least}", OVERFLOW),
           (f"DECRBY n {least}", OVERFLOW), (f"INCRBY n {most}", b":%d" % (most - 8)),
           ("INCRBY n 9", OVERFLOW), ("GET n", rb"\$19\r\n%d" % (most - 8)), ("SET n x", OK),
           ("DECR n", NOT_AN_INTEGER), ("DEL n", b":1"))


def transactions(member):
    expect(member, ("WATCH a b", ERROR), ("MULTI", OK), ("SET a 1", QUEUED), ("MULTI", ERROR),
           ("nonsense", ERROR), ("INCR b", QUEUED), ("EXEC", rb"-EXECABORT [^\r]*"),
           ("EXEC", ERROR), ("MULTI", OK), ("SET a 1", QUEUED), ("DISCARD", OK),
           ("DISCARD", ERROR), ("EXISTS a b", b":0"), ("MULTI", OK), ("SET a 1", QUEUED))
    assert member.ask("exists", "a") == 0


def bulk_load(member):
    """redis-cli --pipe sends a file as is, and then an empty line and an ECHO of random bytes."""
    expect(member, (rb'SET "a key" "\x41 \"b\"\n\\"' + b"\n", OK),
           (rb"SET b 'it\'s \n'" + b"\r\n", OK),
           (b'SET c {"json":1}\r\n', OK), (b'SET d "open\\\n', OK), (b"SET e HTTP/1.1\r\n", OK),
           (b"\r\n*2\r\n$4\r\nECHO\r\n$4\r\n\0\r\n\xff\r\n", rb"\$4\r\n\0\r\n\xff"))
    member.ask.check({"a key": 'A "b"\n\\', "b": "it's \\n", "c": '{"json":1}', "d": '"open\\',
                      "e": "HTTP/1.1"})


def wrong_lengths(member):
    """Nothing is stored, and nothing that follows runs, not even a value that is a command."""
    member.ask.write({"kept": "value"})
    start, later = b"$3\r\nSET\r\n$3\r\ncut\r\n", encode(["DEL", "kept"])
    for wrong in (b"*3\r\n" + start + b"$4\r\ncaf\xc3\xa9\r\n",  # characters instead of bytes
                  b"*3\r\n" + start + b"$3\r\nvalue\r\n",
                  b"*3\r\n" + start + b"$6\r\nvalue\r\n",
                  b"*3\r\n" + start + b"$7\r\nvalue\r\n",
                  b"*3\r\n" + start + b"$5\r\nvalue\n",
                  b"*3\r\n$3\r\nSET\r\n$3\r\ncut..$1\r\nv\r\n",
                  b"*3\r\n" + start + b"$1\r\nv\r\n$2\r\nXX\r\n",
                  b"*4\r\n" + start + b"$1\r\nv\r\n",
                  b"$8\r\nDEL kept\r\n"):
        assert send(member, wrong + later) == b"-ERR Protocol error\r\n", wrong
    expect(member, ("EXISTS cut", b":0"), (b"DEL kept\0too\r\n", b":0"), (b"SET nul a\0\r\n", OK),
           (b"\0PING\r\n", rb"\+PONG"))
    member.ask.check({"kept": "value", "nul": "a\0"})


def http(member):
    for header in (b"POST / HTTP/1.1\r\nHost: kv", b"PUT /a HTTP/1.0", b"GET /a HTTP/1.1",
                   b"EXISTS / HTTP/1.1\r\nhost:kv"):
        assert send(member, header + b"\r\n\r\nSET body 1\r\n").endswith(b"not HTTP\r\n"), header
    assert member.ask("exists", "body") == 0


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch, \
            KvCluster(os.path.abspath(sys.argv[1]), scratch) as cluster:
        for check in (handshakes, nulls, increments, transactions, bulk_load, wrong_lengths, http):
            for process in cluster.members:  # on the primary, and forwarded to it
                check(process)
