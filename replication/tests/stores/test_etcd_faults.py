#!/usr/bin/env python3
"""test_etcd_faults.py DRIVER: a restored, full or misconfigured etcd, and what henged says."""
import contextlib
import os
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness.daemons import Daemon  # noqa: E402
from replication.tests.harness.etcd import Certificates, EtcdCluster  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402
from tests.harness.waiting import wait_for  # noqa: E402
from conformance import SECRET, Driver, expect, replace, write_file  # noqa: E402
from proxy import Proxy  # noqa: E402


@contextlib.contextmanager
def diagnosis(directory, url, words, remedy, *flags):
    """Runs a henged until its log, `check` and `status` all name the cause."""
    def henge(*arguments):
        done = daemon.henge(*arguments)
        return " ".join((done.stdout + done.stderr).split())

    daemon = Daemon("n", directory)
    open(daemon.log_path, "w").close()
    daemon.start("--name=n", "--bind=127.0.0.1:0", "--insecure", f"--topology-store={url}",
                 "--topology-replicas=1", *flags)
    try:
        wait_for(lambda: words in henge("check"), f"`henge check` to say {words!r}")
        wait_for(lambda: remedy in henge("status"), f"`henge status` to say {remedy!r}")
        wait_for(lambda: remedy in daemon.log(), f"the log to say {remedy!r}")
        yield henge
    finally:
        daemon.close()


def restore(driver, directory):
    with EtcdCluster(directory, size=1) as etcd:
        member = etcd.members[0]
        etcd.require_password("user", SECRET, "henge/")
        password = write_file(f"{directory}/password", f"\ufeff user:{SECRET} \r\n\r\n")
        store = driver.open(etcd.url(), password=password)
        replace(store, b"saved")
        etcd.control("snapshot", "save", f"{directory}/snapshot")
        replace(store, b"lost")
        etcd.control("snapshot", "restore", f"{directory}/snapshot", "--name", member.name,
                     "--data-dir", f"{directory}/restored", "--initial-advertise-peer-urls",
                     member.peer_url, "--initial-cluster", f"{member.name}={member.peer_url}")
        member.wipe()
        os.rename(f"{directory}/restored", member.path)
        member.start()
        # Nothing else may use etcd meanwhile, because each login advances its index.
        wait_for(lambda: store.read(timeout_ms=1000).record == b"saved", "the restored record")

        etcd.control("user", "passwd", "user", "--interactive=false", data=f'"{SECRET}"\n'.encode())
        write_file(password, f'user:"{SECRET}"')
        expect(driver.open(etcd.url(), password=password).read(), "OK")


def quota(driver, directory):
    with EtcdCluster(directory, size=1, options=["--quota-backend-bytes=1000000"]) as etcd:
        store = driver.open(etcd.url())
        revision = replace(store, b"first")
        proxy = Proxy(etcd.url().split("/")[2])
        proxy.forbidden_path = "/v3/maintenance/status"  # as in etcd 3.5.28 and 3.6.0
        restricted = f"etcd://{proxy.address}/other"
        expect(driver.open(restricted).read(), "NOT_FOUND")
        assert not etcd.control("get", "other").stdout, "the trial write was applied"

        def fill():
            nonlocal revision
            result = expect(store.swap(revision, bytes(200000)), "OK FULL")
            revision = result.revision or revision
            return result.status == "FULL" and result

        expect(wait_for(fill, "the quota"), "FULL", "space exceeded")
        stored = etcd.control("get", "henge/topology", "--print-value-only").stdout
        assert revision[:32].encode() in stored, "a write that was reported as rejected was applied"
        expect(driver.open(etcd.url("other")).read(), "FULL", "space exceeded")
        unprivileged = driver.open(restricted)
        expect(unprivileged.read(), "FULL", "alarm disarm")
        with diagnosis(directory, etcd.url("other"), "is full", "alarm disarm") as henge:
            assert "space exceeded" in (output := henge("topology", "init")), output

        etcd.members[0].kill()
        etcd.options = []
        etcd.start()
        expect(store.read(), "FULL", "alarm disarm")
        etcd.control("alarm", "disarm")
        expect(unprivileged.read(), "NOT_FOUND")
        replace(store, b"after the alarm")


def gateway(driver, directory):
    with EtcdCluster(directory, size=1, options=["--enable-grpc-gateway=false"]) as etcd:
        with diagnosis(directory, etcd.url(), "JSON gateway", "enable-grpc-gateway"):
            pass
    tls = Certificates(directory)
    server_only = tls.issue(f"{directory}/server.pem", "extendedKeyUsage=serverAuth")
    with EtcdCluster(directory, size=1, tls=tls, options=["--cert-file", server_only]) as etcd:
        store = driver.open(etcd.url(), ca=tls.ca, cert=tls.cert, key=tls.key)
        result = wait_for(lambda: (result := store.read(timeout_ms=500)).status != "TIMEOUT"
                          and result, "a response")
        expect(result, "UNSUPPORTED", "clientAuth")

        with diagnosis(directory, etcd.url(), "credential files", "key_file",
                       f"--topology-ca-file={tls.ca}", f"--topology-cert-file={tls.cert}",
                       f"--topology-key-file={tls.ca_key}") as henge:
            assert "key_file does not match" in henge("topology", "show")


require_programs("etcd", "etcdctl", "openssl")
for scenario in (restore, quota, gateway):
    with tempfile.TemporaryDirectory() as scratch, Driver() as store_driver:
        print(scenario.__name__, flush=True)
        scenario(store_driver, scratch)
