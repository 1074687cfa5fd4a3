#!/usr/bin/env python3
"""test_endpoints.py DRIVER: endpoints that ask for a pause, or whose names do not resolve."""
import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.etcd import Certificates  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402
from tests.harness.waiting import wait_for  # noqa: E402
from conformance import Driver, expect, write_file  # noqa: E402
from stub_server import StubServer  # noqa: E402

NAMESPACES = ["unshare", "--map-root-user", "--net", "--mount"]


def pauses(driver, tls, files):
    busy = StubServer(tls)
    busy.errors.append((429, {"Retry-After": 1}))
    expect(driver.open(busy.url, **files).read("a revision"), "NOT_FOUND")
    return busy.requests[1].time - busy.requests[0].time > 0.99


def moves_on(driver, tls, files):
    """Without the pause, both servers would take turns. Each timeout costs another request."""
    busy, idle = StubServer(tls), StubServer(tls)
    busy.errors.extend([(503, {"Retry-After": 30})] * 10)
    idle.errors.extend([(500, {})] * 6)
    store = driver.open(f"kubernetes://{busy.address},{idle.address}/default/henge", **files)
    expect(store.read(), "NOT_FOUND")
    return 1 <= len(busy.requests) <= 4


def back_off(driver, tls, files):
    """On a stalled machine, an attempt can time out before it has seen the request to pause."""
    for honors in (pauses, moves_on):
        assert any(honors(driver, tls, files) for _ in range(5)), honors.__name__


def silent_name_server(driver, tls, files):
    """The C library would wait 150 s for the name server, which is longer than any timeout here."""
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for name, text in (("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n"),
                       ("nsswitch.conf", "hosts: files dns\n"),
                       ("hosts", "127.0.0.1 localhost\n127.0.0.2 store.test\n")):
        subprocess.run(["mount", "--bind", write_file(name, text), f"/etc/{name}"], check=True)
    with socket.socket(type=socket.SOCK_DGRAM) as name_server:
        name_server.bind(("127.0.0.1", 53))
        server = StubServer(tls)
        store = driver.open(f"kubernetes://slow.test,{server.address}/default/henge", **files)
        expect(store.read(), "NOT_FOUND")
        alone = driver.open("etcd://slow.test")
        wait_for(lambda: "cannot resolve slow.test" in alone.read(timeout_ms=400).reason,
                 "the reason")

        # A name follows its server, and keeps the address when the name server stops answering.
        store = driver.open(f"kubernetes://store.test:{server.server_port}/default/henge", **files)
        expect(store.read(timeout_ms=200), "TIMEOUT")
        write_file("hosts", "127.0.0.1 store.test\n")
        expect(store.read(), "NOT_FOUND")
        write_file("hosts", "")
        server.errors.append((401, {}))
        expect(store.read(), "REFUSED")
        expect(store.read(), "NOT_FOUND")


require_programs("openssl")
is_isolated = sys.argv[2:] == ["isolated"]
if not is_isolated and subprocess.run([*NAMESPACES, "true"]).returncode == 0:
    os.execvp("unshare", [*NAMESPACES, sys.executable, *sys.argv, "isolated"])
sys.argv[1] = os.path.abspath(sys.argv[1])
with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    with Driver() as store_driver:
        certificates = Certificates(scratch)
        paths = {"ca": certificates.ca, "cert": certificates.cert, "key": certificates.key}
        if is_isolated:
            silent_name_server(store_driver, certificates, paths)
        else:
            print("skipped the name lookups: needs user namespaces", file=sys.stderr)
        back_off(store_driver, certificates, paths)
