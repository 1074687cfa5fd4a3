#!/usr/bin/env python3
"""The event loops and the writer of examples/quorum serve many persistent connections, and wait
neither for a member nor for a disk.

Usage: concurrency.py EXAMPLE [HANGS_LIBRARY]

Without the library (tests/integration/hangs.c), no disk hangs."""
import contextlib
import http.client
import os
import signal
import socket
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.namespaces import enter_bridged_network  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402
from clients import PORT, request  # noqa: E402
from members import Member, settle  # noqa: E402

EXAMPLE, HANGS = os.path.abspath(sys.argv[1]), "".join(sys.argv[2:])


@contextlib.contextmanager
def connections(members, count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(
            http.client.HTTPConnection(members[i % len(members)].host, PORT, PATIENCE_S)))
            for i in range(count)]


def response_of(connection):
    response = connection.getresponse()
    assert not response.will_close
    return response.status, response.read()


def together(clients, method, key_of, value_of=lambda i: None):
    """Has all requests in flight together, and repeats those that find no quorum."""
    results = {}

    def problem():
        waiting = [i for i in range(len(clients)) if i not in results]
        for i in waiting:
            clients[i].request(method, "/" + key_of(i), value_of(i))
        responses = {i: response_of(clients[i]) for i in waiting}
        results.update({i: each for i, each in responses.items() if each[0] != 503})
        return len(results) < len(clients) and f"{method} finds no quorum"

    until(problem)
    return [results[i] for i in range(len(clients))]


def check_many_connections(members):
    """The large values fill the queues between the members."""
    def value_of(i):
        return f"{i:8}".encode() * (8192 if i % 2 else 1)

    with connections(members, 300) as clients:
        assert set(together(clients, "PUT", "key-{}".format, value_of)) == {(200, b"")}
        assert together(clients[::-1], "GET", "key-{}".format) == [
            (200, value_of(i)) for i in range(len(clients))]

        assert set(together(clients, "PUT", lambda i: "shared", lambda i: str(i))) == {(200, b"")}
        (status, value), = set(together(clients, "GET", lambda i: "shared"))
        assert status == 200 and 0 <= int(value) < len(clients)


def check_keys_are_not_decoded(members):
    keys = ["a", "%61", "a?b=1", "a?b=2", "a+", "a%20", "a%00", "a/../a", "?" + "&" * 254]
    with connections(members, len(keys)) as clients:
        together(clients, "PUT", keys.__getitem__, keys.__getitem__)
        assert together(clients, "GET", keys.__getitem__) == [(200, key.encode()) for key in keys]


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
            assert status_of(member, text) == 400, text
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


def check_hung_disks(members):
    """A write is neither acknowledged nor visible before two disks have synced it. The members
    whose disks hang still coordinate and answer reads."""
    markers = [Path(f"/run/{member.name}.disk_hangs") for member in members]
    markers[0].touch()
    with connections(members[:1], 1) as client:
        together(client, "PUT", lambda i: "durable", lambda i: "old")
        for marker in markers[1:]:
            marker.touch()
        client[0].request("PUT", "/durable", "new")
        with connections(members, 6) as readers:
            assert set(together(readers, "GET", lambda i: "absent")) == {(404, b"no such key\n")}
        assert request(members[1].host, "GET", "durable") in ((200, b"old"),
                                                              (503, b"no quorum; try again\n"))
        markers[2].unlink()
        assert response_of(client[0])[0] == 503
    for marker in markers[:2]:
        marker.unlink()
    settle(members)


def check_stop_with_requests_in_flight(members):
    """Operations wait for the paused members until the end, and some of their clients have gone."""
    stopped, *paused = members
    for member in paused:
        member.pause()
    stopped.signal(signal.SIGTERM)
    with contextlib.suppress(ConnectionError):
        while True:
            with connections([stopped], 40) as clients:
                for i, client in enumerate(clients):
                    client.request("PUT" if i % 2 else "GET", f"/key-{i}", "late")
                for client in clients[:20]:
                    client.close()
                assert {client.getresponse().status for client in clients[20:]} == {503}
    stopped.await_exit()
    for member in paused:
        member.resume()


def main():
    members = [Member(EXAMPLE, TOPOLOGY_INIT_MEMBERS=3, SUSPICION_TOLERANCE_MS=None)
               for _ in range(3)]
    for member in members:
        member.variables |= {"LD_PRELOAD": HANGS} if HANGS else {}
        member.start()
    settle(members)
    check_many_connections(members)
    check_keys_are_not_decoded(members)
    check_query_leaves_space_for_the_body(members[0])
    check_nul_is_rejected(members[0])
    check_malformed_requests_are_freed(members[0])
    check_pipeline(members[0])
    if HANGS:
        check_hung_disks(members)
    check_stop_with_requests_in_flight(members)
    for member in members[1:]:
        member.stop(signal.SIGTERM)


enter_bridged_network()
with logs_on_failure():
    main()
