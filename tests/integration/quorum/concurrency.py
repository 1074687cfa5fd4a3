#!/usr/bin/env python3
"""The event loops and the writer of examples/quorum serve many persistent connections, and wait
neither for a member nor for a disk.

Usage: concurrency.py EXAMPLE [HANGS_LIBRARY]

Without the library (tests/integration/hangs.c), no disk hangs."""
import contextlib
import os
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.namespaces import enter_bridged_network  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from clients import connections, request, response_of, together  # noqa: E402
from members import Member, settle  # noqa: E402

EXAMPLE, HANGS = os.path.abspath(sys.argv[1]), "".join(sys.argv[2:])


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
    if HANGS:
        check_hung_disks(members)
    check_stop_with_requests_in_flight(members)
    for member in members[1:]:
        member.stop(signal.SIGTERM)


enter_bridged_network()
with logs_on_failure():
    main()
