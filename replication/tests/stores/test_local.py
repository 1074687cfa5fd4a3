#!/usr/bin/env python3
"""test_local.py DRIVER DRIVER_WITHOUT_LIBCURL: the file store, callbacks, and invalid URLs."""
import fcntl
import os
import pathlib
import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from conformance import (  # noqa: E402
    SECRET, Driver, check_conformance, check_corruption, expect, replace)


def stalled_lock_holder(store, path):
    revision = replace(store, b"before")
    holder = os.fork()
    if holder == 0:
        fcntl.flock(os.open(f"{path}.lock", os.O_RDWR), fcntl.LOCK_EX)
        os.kill(os.getpid(), signal.SIGSTOP)
        os._exit(0)
    try:
        os.waitpid(holder, os.WUNTRACED)
        expect(store.swap(revision, b"blocked", timeout_ms=200), "TIMEOUT")
        assert store.read()[:3] == ("OK", revision, b"before")
        store.driver.open(store.name).begin(revision, b"abandoned").close()
        store.begin(revision, b"after")
    finally:
        os.kill(holder, signal.SIGKILL)
        os.waitpid(holder, 0)
    expect(store.take(), "OK")
    assert store.read().record == b"after"


def deleted_and_restored(store, path):
    revisions = [replace(store, b"old")]
    backup = path.read_bytes()
    revisions.append(replace(store, b"lost"))
    path.write_bytes(backup)
    revisions.append(replace(store, b"after the restore"))
    path.unlink()
    expect(store.read(revisions[-1]), "NOT_FOUND")
    expect(store.swap(revisions[-1], b"stale"), "STALE")
    pathlib.Path(f"{path}.tmp").write_text("left by a crash")
    revisions.append(replace(store, b"after the deletion"))
    assert len(set(revisions)) == len(revisions)


def invalid_settings(driver, directory):
    (directory / "good").write_text(f"user:{SECRET}")
    (directory / "no-colon").write_text(SECRET)
    (directory / "two-lines").write_text(f"user:{SECRET}\nmore\n")
    host = "127.0.0.1:2379"  # never contacted: opening does not connect
    for url, credentials, words in (
            ("", {}, "must be file:///"), (f"redis://u:{SECRET}@{host}", {}, "must be file:///"),
            ("file://relative", {}, "ABSOLUTE"), (f"file://{directory}", {}, "not a regular file"),
            (f"file://{directory}/no/record", {}, "directory does not exist"),
            (f"etcd://user:{SECRET}@{host}", {}, "password_file"),
            (f"https://user:a/{SECRET}@{host}/key", {}, "password_file"),
            (f"etcd://user:{SECRET}", {}, "port"), (f"etcd://{host}/k?token={SECRET}", {}, "path"),
            ("etcd://", {}, "no endpoint"), (f"etcd://{host},", {}, "HOST:PORT"),
            ("etcd://127.0.0.1:65536", {}, "port"), ("etcd://[::1", {}, "brackets"),
            (f"http://{host},https://{host}", {}, "same scheme"),
            ("etcd://" + ",".join([host] * 17), {}, "16"), ("etcd://" + "a" * 300, {}, "too long"),
            (f"etcd://{host}", {"ca": __file__}, "etcds://"),
            (f"etcds://{host}", {"key": __file__}, "cert_file"),
            (f"etcds://{host}", {"ca": directory / "missing"}, "No such file"),
            (f"etcd://{host}", {"password": f"user:{SECRET}"}, "No such file"),
            (f"etcd://{host}", {"password": directory / "no-colon"}, "USER:PASSWORD"),
            (f"etcd://{host}", {"password": directory / "two-lines"}, "one line"),
            (f"etcd://{host},etcd.invalid", {"password": directory / "good"}, "unencrypted"),
            ("etcd://127.0.0.1.invalid", {"password": directory / "good"}, "unencrypted"),
            ("kubernetes:///space/name", {}, "KUBERNETES_SERVICE_HOST"),
            (f"kubernetes://{host}/space/Name", {}, "lowercase"),
            (f"kubernetes://{host}/../secrets", {}, "lowercase"),
            (f"kubernetes://{host}/a/b/c", {}, "NAMESPACE")):
        expect(driver.try_open(url, **credentials), "INVALID", words)
    for url in f"etcd://{host},[::1],localhost", "http://etcd.invalid", "etcds://etcd.invalid":
        driver.open(url, password=directory / "good")
    assert driver.open("etcd://[::1],localhost:1").name == \
        "etcd://[::1]:2379,localhost:1/henge/topology"
    assert driver.open(f"http://{host},http://{host}/a/b").name == f"http://{host},{host}/a/b"


def exposed_credentials(driver, directory):
    url, public, private = "etcds://127.0.0.1:2379", directory / "public", directory / "private"
    both, wide = directory / "both", directory / "wide"
    for path, encoding in (both, "utf-8"), (wide, "utf-16"):
        path.write_text("-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n", encoding)
        path.chmod(0o644)
    for path, mode in (public, 0o644), (private, 0o640):
        path.write_text(f"user:{SECRET}")
        path.chmod(mode)
    directory.chmod(0o755)
    for credentials, setting in (({"password": public}, "password_file"),
                                 ({"cert": private, "key": public}, "key_file"),
                                 ({"cert": both}, "cert_file"),
                                 ({"cert": both, "key": private}, "cert_file"),
                                 ({"ca": wide}, "ca_file")):
        path = credentials[setting.removesuffix("_file")]
        expect(driver.try_open(url, **credentials), "INVALID", f'{setting}: "{path}" holds')
    driver.open(url, ca=public, cert=public, key=private, password=private)
    directory.chmod(0o700)


def main(directory):
    path = directory / "record"
    with Driver() as driver:
        check_conformance(lambda: driver.open("memory"))
        check_conformance(lambda: driver.open(f"file://{path}"))
        (directory / "link").symlink_to(path)
        store = driver.open(f"file://{directory}/link")
        assert store.name == f"file://{path}"
        check_corruption(store, path.read_bytes, path.write_bytes)
        stalled_lock_holder(store, path)
        deleted_and_restored(store, path)
        assert "libcurl" not in pathlib.Path(f"/proc/{driver.process.pid}/maps").read_text()
        if sys.argv[1] != sys.argv[2]:
            invalid_settings(driver, directory)
            exposed_credentials(driver, directory)
    with Driver(sys.argv[2]) as driver:
        expect(driver.open(f"file://{path}").read(), "OK")
        expect(driver.try_open("etcd://127.0.0.1:2379"), "UNSUPPORTED", "libcurl")


with tempfile.TemporaryDirectory() as scratch:
    main(pathlib.Path(scratch).resolve())
