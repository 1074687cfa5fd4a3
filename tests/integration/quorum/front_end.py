#!/usr/bin/env python3
"""The HTTP interface of examples/quorum: who may use it, what a key may be, and what uploads and
malformed requests can do to it.

Usage: front_end.py EXAMPLE"""
import contextlib
import http.client
import os
import resource
import signal
import socket
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.daemons import henge  # noqa: E402
from tests.harness.namespaces import enter_bridged_network  # noqa: E402
from tests.harness.process import Process, henge_variables, logs_on_failure  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until, wait_for  # noqa: E402
from tests.harness.web import get  # noqa: E402
from clients import PORT, connections, together  # noqa: E402
from members import Member, settle  # noqa: E402

EXAMPLE = os.path.abspath(sys.argv[1])
TOKEN = "secret"
AUTHORIZATION = f"Authorization: Bearer {TOKEN}\r\n".encode()
LARGEST = b"v" * 65536
UPLOADS_MAX, UPLOAD_TIMEOUT_S, IDLE_TIMEOUT_S = 1024, 10, 60


def check_exposure():
    def start(host, **variables):
        name = f"n-alone-{len(started)}"
        settings = henge_variables({"NAME": name, "BIND": "127.0.0.1:7946", "DATA_DIR": name,
                                    "KEY_FILE": "cluster.key"})
        started.append(Process(name, f"{name}.log"))
        started[-1].launch([EXAMPLE, f"{host}:{PORT}"], env=os.environ | settings | variables)
        return started[-1]

    def expect_refusal(message, host, **variables):
        member = start(host, **variables)
        assert member.wait() == 2 and message in member.log(), (host, variables)

    def expect_status(status, host, **variables):
        member = start(host, **variables)
        until(lambda: member.check() or get("127.0.0.1", PORT, "/key")[0] != status and host)
        member.stop(signal.SIGTERM)

    started = []
    assert henge("keygen", "cluster.key").returncode == 0
    for host in "10.0.0.254", "0.0.0.0", "[::]", "[::ffff:10.0.0.254]", "[7f00::1]":
        expect_refusal("Set STORE_TOKEN", host)
    expect_refusal("Set STORE_TOKEN", "0.0.0.0", STORE_INSECURE_CLIENTS="no")
    expect_refusal("must be yes or no", "0.0.0.0", STORE_INSECURE_CLIENTS="")
    expect_refusal("set STORE_TOKEN to one word", "0.0.0.0", STORE_TOKEN="")
    expect_status(503, "127.0.0.1")
    expect_status(503, "0.0.0.0", STORE_INSECURE_CLIENTS="yes")
    expect_status(401, "0.0.0.0", STORE_INSECURE_CLIENTS="yes", STORE_TOKEN=TOKEN)


def exchange(member, method, key, value=b"", headers=b""):
    """Unlike http.client, sends any key. Retries until there is a quorum."""
    def attempt():
        with socket.create_connection((member.host, PORT), PATIENCE_S) as client:
            client.sendall(b"%b /%b HTTP/1.1\r\n%bContent-Length: %d\r\n\r\n%b"
                           % (method, key, headers, len(value), value))
            response = http.client.HTTPResponse(client)
            response.begin()
            body = response.read()
            return not body.startswith(b"no quorum") and (response.status, body, response.headers)

    return wait_for(attempt, "a quorum")


def check_keys_are_not_decoded(member):
    keys = [b"%61", b"a?b=1", b"a?b=2", b"a%20", b"a%00", b"%00", b"a%0", b"%zz", b"%", b"a?%00=%",
            b"a/../a", b"/a", b"?" + b"&" * 254]
    for byte in (bytes([number]) for number in range(256) if number not in b"\0\n "):
        keys.append(byte + b"a" + byte + b"a")
        if byte in b"\t\v\f":
            assert exchange(member, b"PUT", b"a" + byte)[0] == 400, byte
        else:
            keys.append(b"a" + byte)
    for key in keys:
        assert exchange(member, b"PUT", key, key)[0] == 200, key
    for key in keys:
        assert exchange(member, b"GET", key)[:2] == (200, key), key


def check_values_are_not_pages(member):
    assert exchange(member, b"PUT", b"page", b"<html><script></script>")[0] == 200
    for key, kind in (b"page", "application/octet-stream"), (b"absent", "text/plain"):
        headers = exchange(member, b"GET", key)[2]
        assert (headers["Content-Type"], headers["X-Content-Type-Options"]) == (kind, "nosniff")


def stall(stack, member, count, method=b"PUT", headers=AUTHORIZATION):
    """Returns connections whose headers the member has accepted, and that send no body."""
    clients = [stack.enter_context(socket.create_connection((member.host, PORT), PATIENCE_S))
               for _ in range(count)]
    for client in clients:
        client.sendall(b"%b /stalled HTTP/1.1\r\n%bContent-Length: 65536\r\n"
                       b"Expect: 100-continue\r\n\r\n" % (method, headers))
    for client in clients:
        assert client.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
    return clients


def is_closed(client):
    client.setblocking(False)
    try:
        return client.recv(1) == b""
    except BlockingIOError:
        return False
    except ConnectionError:
        return True


def check_uploads(member):
    """The member has a token, and one loop with the whole budget."""
    def put(value):
        return exchange(member, b"PUT", b"upload", value, AUTHORIZATION)[0]

    with contextlib.ExitStack() as stack:
        stall(stack, member, UPLOADS_MAX, headers=b"")
        assert exchange(member, b"PUT", b"upload", LARGEST)[0] == 401
        assert put(LARGEST) == 200

    with contextlib.ExitStack() as stack:
        start = time.monotonic()
        stall(stack, member, UPLOADS_MAX - 1)
        stall(stack, member, 1, method=b"GET")
        assert [put(LARGEST), put(LARGEST)] == [200, 200]
        last, = stall(stack, member, 1)
        assert put(LARGEST) == 503 or time.monotonic() - start >= UPLOAD_TIMEOUT_S
        assert put(b"v" * 1024) == 200

        # Their memory is reclaimed without waiting for them to close.
        until(lambda: put(LARGEST) != 200 and "stalled uploads keep their memory")
        assert not is_closed(last) or time.monotonic() - start >= IDLE_TIMEOUT_S

        with contextlib.suppress(ConnectionError):
            until(lambda: not is_closed(last) and last.send(b"v") and "a slow upload continues")
    assert exchange(member, b"GET", b"stalled", headers=AUTHORIZATION)[0] == 404


def status_of(member, text):
    """Sends all of it in one write. Returns None if the server only closes the connection."""
    with socket.create_connection((member.host, PORT), PATIENCE_S) as client:
        with contextlib.suppress(ConnectionError):
            client.sendall(text)
            line = client.makefile("rb").readline()
            return int(line.split()[1]) if line else None


def check_query_leaves_space_for_the_body(member):
    key, value = b"?" + b"&" * 254, bytes(range(256)) * 256
    text = b"PUT /%b HTTP/1.1\r\nContent-Length: 65536\r\nX: %b\r\n\r\n" % (key, b"x" * 8000)

    def problem():
        status = status_of(member, text + value)
        assert status in (200, 503), status
        return status == 503 and "no quorum"

    until(problem)
    with connections([member], 1) as client:
        assert together(client, "GET", lambda i: key.decode()) == [(200, value)]


def check_nul_is_rejected(member):
    """Each of these requests would reach the key `a` if the NUL ended a string."""
    with connections([member], 1) as client:
        together(client, "PUT", lambda i: "a", lambda i: "kept")
        for start in (b"DELETE /a\0b", b"DELETE /a\0", b"DELETE /a\0?b", b"DELETE /a\0 b",
                      b"DELETE\0b /a", b"GET /a\0b", b"PUT /a\0b"):
            text = start + b" HTTP/1.1\r\nContent-Length: 0\r\n\r\n"
            assert status_of(member, text) in (400, None), text
        assert together(client, "GET", lambda i: "a") == [(200, b"kept")]


def check_malformed_requests_are_freed(member):
    """In a sanitized build, a leak changes the member's exit code."""
    for text in (b"GET  HTTP/1.1", b"GET /?" + b"a=1&" * 2000 + b" HTTP/1.1",
                 b"GET /a HTTP/1.1\r\nCookie: " + b"a=b; " * 400):
        assert status_of(member, text + b"\r\n\r\n") in (400, 431, None), text


def check_pipeline(member):
    def problem():
        with socket.create_connection((member.host, PORT), PATIENCE_S) as client:
            client.sendall(b"PUT /piped HTTP/1.1\r\nContent-Length: 5\r\n\r\nfirst"
                           b"GET /piped HTTP/1.1\r\n\r\nDELETE /piped HTTP/1.1\r\n\r\n"
                           b"GET /piped HTTP/1.1\r\nConnection: close\r\n\r\n")
            responses = client.makefile("rb").read().split(b"HTTP/1.1 ")[1:]
        statuses = [int(response[:3]) for response in responses]
        if 503 in statuses:
            return "no quorum"
        assert statuses == [200, 200, 200, 404] and responses[1].endswith(b"first"), responses

    until(problem)


def check_conflicting_lengths(member):
    """libmicrohttpd may reject them or use either, but no value may be cut short or overflow."""
    for first, second in (1, 3), (3, 1):
        status_of(member, b"PUT /lengths HTTP/1.1\r\nContent-Length: %d\r\nContent-Length: %d\r\n"
                          b"Connection: close\r\n\r\nabc" % (first, second))
        status, value, _ = exchange(member, b"GET", b"lengths")
        assert status == 404 or value in (b"a", b"abc"), (status, value)


def main():
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    check_exposure()
    members = [Member(EXAMPLE, TOPOLOGY_INIT_MEMBERS=3, SUSPICION_TOLERANCE_MS=None)
               for _ in range(3)]
    first, guarded, _ = members
    guarded.variables |= {"STORE_TOKEN": TOKEN, "STORE_LOOPS": "1"}
    for member in members:
        member.start()
    settle(members)
    check_keys_are_not_decoded(first)
    check_values_are_not_pages(first)
    check_query_leaves_space_for_the_body(first)
    check_nul_is_rejected(first)
    check_malformed_requests_are_freed(first)
    check_pipeline(first)
    check_conflicting_lengths(first)
    check_uploads(guarded)
    for member in members:
        member.stop(signal.SIGTERM)


enter_bridged_network()
with logs_on_failure():
    main()
