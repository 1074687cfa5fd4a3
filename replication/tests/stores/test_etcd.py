#!/usr/bin/env python3
"""test_etcd.py DRIVER: the etcd store against real clusters."""
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.etcd import Certificates, EtcdCluster  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402
from tests.harness.waiting import wait_for  # noqa: E402
from conformance import (  # noqa: E402
    SECRET, Driver, check_conformance, check_corruption, expect, race, replace, write_file)
from proxy import Proxy, check_traffic  # noqa: E402


def failures(driver, etcd):
    leader = etcd.leader()
    stores = [driver.open(etcd.url("failures", first=leader)) for _ in range(3)]
    race(stores, 8, lambda number: number == 2 and leader.kill())
    etcd.start()

    leader = etcd.leader()
    store = driver.open(etcd.url("failures", first=leader))
    revision = replace(store, b"before the stall")
    leader.pause()
    expect(store.read(revision), "OK")
    revision = replace(store, b"during the stall")
    leader.resume()
    direct = driver.open(f"etcd://{leader.address}/failures")
    assert direct.read()[:3] == ("OK", revision, b"during the stall"), "a stale read"

    for member in etcd.members:
        if member is not leader:
            member.kill()
    expect(direct.read(revision, timeout_ms=500), "TIMEOUT SYSTEM")
    driver.open(direct.name).begin().close()
    leader.kill()
    expect(store.swap(revision, b"never sent", timeout_ms=500), "TIMEOUT")
    store.begin()
    etcd.start()
    assert store.take()[:3] == ("OK", revision, b"during the stall")


def plain(driver, directory):
    with EtcdCluster(directory) as etcd:
        check_conformance(lambda: driver.open(etcd.url()))
        check_corruption(
            driver.open(etcd.url()),
            lambda: etcd.control("get", "henge/topology", "--print-value-only").stdout[:-1],
            lambda value: etcd.control("put", "henge/topology", data=value))
        failures(driver, etcd)


def single(driver, directory):
    with EtcdCluster(directory, size=1, options=["--max-request-bytes=200000"]) as etcd:
        store = driver.open(etcd.url())
        old = replace(store, b"old history")
        etcd.members[0].wipe()
        etcd.start()
        new = replace(store, b"new history")
        assert old.split("-")[1] == new.split("-")[1], "etcd should have repeated its revision"
        expect(store.doomed_swap(old, b"overwritten"), "STALE")
        assert store.read(old).record == b"new history"
        expect(store.swap(new, bytes(300000)), "FULL", "max-request-bytes")

        proxy = Proxy(etcd.members[0].address)
        variables = {name: f"http://{proxy.address}" for name in ("http_proxy", "all_proxy")}
        with Driver(environment=variables) as proxied:
            expect(proxied.open(etcd.url()).read(), "OK")
        assert proxy.connections == 0, "the proxy variables were obeyed"
        store = driver.open(f"http://{proxy.address}")
        check_traffic(proxy, store)

        # A password is harmless until authentication is enabled.
        password = write_file(f"{directory}/early", f"user:{SECRET}")
        early = driver.open(etcd.url(), password=password)
        revision = expect(early.read(), "OK").revision
        proxy.after_next_write = lambda: etcd.require_password("user", SECRET, "henge/")
        expect(store.swap(revision, b"applied"), "TIMEOUT", "may have been applied")
        expect(store.read(), "REFUSED", "password_file")
        assert early.read().record == b"applied"


def secure(driver, directory):
    tls, other = Certificates(directory), Certificates(directory, "other")
    good = {"ca": tls.ca, "cert": tls.cert, "key": tls.key}
    with EtcdCluster(directory, tls=tls) as etcd:
        check_conformance(lambda: driver.open(etcd.url("tls"), **good))
        for wrong, words in (({"ca": other.ca}, "ca_file"), ({"ca": ""}, "ca_file"),
                             ({"cert": "", "key": ""}, "cert_file"),
                             ({"cert": other.cert, "key": other.key}, "cert_file")):
            expect(driver.open(etcd.url("tls"), **{**good, **wrong}).read(), "REFUSED", words)

        etcd.require_password("user", f"{SECRET}:1", "henge/")
        good["password"] = write_file(f"{directory}/password", f"user:{SECRET}:1\n")
        check_conformance(lambda: driver.open(etcd.url(), **good))
        forbidden = driver.open(etcd.url("other"), **good)
        expect(forbidden.doomed_swap("", b"x"), "REFUSED", "readwrite")

        store = driver.open(etcd.url(), **good)
        revision = replace(store, b"kept")
        # Changing the password invalidates the token.
        etcd.control("user", "passwd", "user", "--interactive=false", data=f"{SECRET}2\n".encode())
        wait_for(lambda: store.read().status == "REFUSED", "the token to be rejected")
        expect(store.doomed_swap(revision, b"rejected"), "REFUSED", "password_file")
        write_file(good["password"], f"user:{SECRET}2")
        assert store.read()[:3] == ("OK", revision, b"kept")
        etcd.control("user", "passwd", "user", "--interactive=false", data=f"{SECRET}2\n".encode())
        replace(store, b"with a renewed token")


require_programs("etcd", "etcdctl", "openssl")
for scenario in (single, plain, secure):
    with tempfile.TemporaryDirectory() as scratch, Driver() as store_driver:
        print(scenario.__name__, flush=True)
        scenario(store_driver, scratch)
