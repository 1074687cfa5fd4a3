#!/usr/bin/env python3
"""conditions.py PROGRAM SCENARIO: the health conditions about clients, for kv and rocks."""
import json
import os
import re
import resource
import socket
import ssl
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from replication.tests.harness.etcd import Certificates  # noqa: E402
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

DAY = 24 * 3600
OPTIONS = {"logged": True, "controlled": True, "TOPOLOGY_REPLICAS": 1, "HTTP": "127.0.0.1:0"}


def conditions(member):
    """Maps the names of the server's own active conditions to their causes."""
    done = member.henge("status", "--json")
    active = json.loads(done.stdout)["conditions"] if done.stdout else []
    return {each["name"]: each["cause"] for each in active if each["name"].startswith("kv.")}


def await_conditions(member, **expected):
    """The values are patterns for the causes."""
    def problem():
        active = conditions(member)
        is_expected = set(active) == {f"kv.{name}" for name in expected} and all(
            re.search(cause, active[f"kv.{name}"]) for name, cause in expected.items())
        return not is_expected and str(active)
    until(problem)


def readiness(port, query=""):
    try:
        with urlopen(f"http://127.0.0.1:{port}/readyz{query}", None, PATIENCE_S) as page:
            return page.status
    except HTTPError as error:
        with error:
            return error.code


class Issuer:
    """Makes self-signed certificates for one key. Only `openssl ca` can set both dates."""

    def __init__(self, directory):
        self.directory, self.key = directory, f"{directory}/key.pem"
        Path(directory, "index").touch()
        Path(directory, "ca.cnf").write_text(
            f"[ca]\ndefault_ca=c\n[c]\ndatabase={directory}/index\nnew_certs_dir={directory}\n"
            "rand_serial=yes\nunique_subject=no\ndefault_md=sha256\n"
            "policy=p\n[p]\ncommonName=supplied\n")
        Certificates.openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                             "-nodes", "-subj", "/CN=kv", "-keyout", self.key,
                             "-out", f"{directory}/request")

    def issue(self, from_s, until_s):
        """The times are relative to now."""
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + each))
                      for each in (from_s, until_s))
        Certificates.openssl("ca", "-batch", "-notext", "-config", f"{self.directory}/ca.cnf",
                             "-selfsign", "-keyfile", self.key, "-in", f"{self.directory}/request",
                             "-out", f"{self.directory}/issued",
                             "-startdate", start, "-enddate", end)
        return Path(self.directory, "issued").read_text()


def replace(path, text):
    Path(f"{path}.new").write_text(text)
    os.replace(f"{path}.new", path)


def credentials(program, directory):
    issuer = Issuer(directory)
    cert, client_ca, passwords = (f"{directory}/{name}" for name in ("cert", "ca", "passwords"))
    valid, expired = issuer.issue(-DAY, 90 * DAY), issuer.issue(-2 * DAY, -DAY)
    for path, text in ((cert, expired), (client_ca, valid), (passwords, "first-secret\n")):
        replace(path, text)
    cluster = KvCluster(program, directory, 1, **OPTIONS, variables={
        "KV_TLS_CERT_FILE": cert, "KV_TLS_KEY_FILE": issuer.key, "KV_TLS_CLIENT_CA_FILE": client_ca,
        "KV_PASSWORD_FILE": passwords})
    member = cluster.members[0]
    try:
        member.spawn()
        port = member.read_http_port()
        await_conditions(member, certificate_invalid="the certificate in tls_cert_file expired at")
        check = member.henge("check")
        assert check.returncode == 2 and "kv.certificate_invalid" in check.stdout, check
        until(lambda: readiness(port) != 200 and "unready")
        assert readiness(port, "?include=kv.certificate_invalid") == 503

        replace(cert, issuer.issue(-89 * DAY, DAY))
        await_conditions(member, certificate_expiring="tls_cert_file expires at")
        replace(cert, issuer.issue(DAY, 90 * DAY))
        await_conditions(member, certificate_expiring="", credentials_not_applied="not valid yet")
        replace(cert, valid + "\ufeff" + expired)  # OpenSSL alone would skip the second one
        await_conditions(member, certificate_invalid="intermediate certificate .* expired")
        replace(cert, valid + valid + issuer.issue(-89 * DAY, DAY) + valid)
        await_conditions(member, certificate_expiring="a further intermediate")
        with urlopen(f"http://127.0.0.1:{port}/metrics", None, PATIENCE_S) as page:
            expiry = re.search(r"\n\S*kv_tls_certificate_expiry\S* (\S+)", page.read().decode())
        assert time.time() < float(expiry[1]) <= time.time() + DAY, expiry
        replace(cert, valid)
        replace(client_ca, issuer.issue(DAY, 90 * DAY))
        await_conditions(member, certificate_invalid="tls_client_ca_file is not valid until")
        replace(client_ca, expired + valid)
        replace(passwords, "# none\n")
        await_conditions(member, credentials_not_applied="contains no password")
        replace(passwords, "second-secret\n[third-secret]\n")
        await_conditions(member, credentials_not_applied="line 2: it looks like a heading")
        replace(passwords, "second-secret\n'third-secret'\n")
        await_conditions(member)
        until(lambda: "line 2 has quotes" not in member.log() and member.log())
        assert "-secret" not in member.log()
    finally:
        cluster.close()


def exposure(program, directory):
    """A start refuses a secret that every user can read, but a running member applies it."""
    os.umask(0o022)
    os.chmod(directory, 0o755)
    issuer, cert, passwords = Issuer(directory), f"{directory}/cert", f"{directory}/passwords"
    replace(cert, issuer.issue(-DAY, 90 * DAY))
    replace(passwords, "first\n")
    cluster = KvCluster(program, directory, 1, **OPTIONS, variables={
        "KV_TLS_CERT_FILE": cert, "KV_TLS_KEY_FILE": issuer.key, "KV_PASSWORD_FILE": passwords})
    member = cluster.members[0]

    def await_cause(words):
        def problem():
            active = json.loads(member.henge("status", "--json").stdout)["conditions"]
            cause = "".join(each["cause"] for each in active if each["name"] == "secret_exposed")
            return not (words in cause if words else cause == "") and f"the cause is '{cause}'"
        until(problem)

    os.chmod(issuer.key, 0o644)
    both = Path(cert).read_text() + Path(issuer.key).read_text()
    replace(cert, both)
    for setting, path in (("password_file", passwords), ("tls_cert_file", cert),
                          ("tls_key_file", issuer.key)):
        done = member.run_to_exit()
        assert done.returncode != 0 and re.search(f"{setting}: .*chmod o-rw", done.stderr), done
        os.chmod(path, 0o640)
    member.password, member.tls = "first", ssl.create_default_context(cafile=cert)
    member.tls.check_hostname = False
    with cluster:
        replace(cert, both)
        await_cause("tls_cert_file")
        replace(issuer.key, Path(issuer.key).read_text())
        await_cause("tls_key_file")
        replace(passwords, "second\n")
        await_cause("password_file")
        until(lambda: member.ask("auth", "second") != "OK" and "the new password is rejected")
        replace(cert, issuer.issue(-89 * DAY, DAY))
        await_conditions(member, certificate_expiring="")
        for path in passwords, issuer.key:
            os.chmod(path, 0o600)
        await_cause("")


def clients(program, directory):
    replace(f"{directory}/passwords", "secret\n")
    cluster = KvCluster(program, directory, 1, **OPTIONS, wrapper=["prlimit", "--nofile=256"],
                        variables={"KV_PASSWORD_FILE": f"{directory}/passwords", "KV_SHARDS": "1"})
    member = cluster.members[0]
    member.password = "secret"
    with cluster:
        port = member.read_http_port()
        with ExitStack() as connections:
            for _ in range(300):  # these never authenticate, and make way for those that do
                connections.enter_context(socket.create_connection(("127.0.0.1", member.port)))
            with member.client() as client:
                assert client("ping") == "PONG"
            assert not conditions(member) and readiness(port) == 200
        with ExitStack() as connections:
            for _ in range(256):
                client = connections.enter_context(Client(member.port))
                if (reply := client("auth", "secret")) != "OK":
                    break
            assert reply == "-ERR max number of clients reached", reply
            limit = r"its limit of [1-9]\d*"
            await_conditions(member, clients_rejected=limit, clients_near_limit=limit)
            assert readiness(port) == 200
        await_conditions(member)

        # Descriptors can also run out below the client limit.
        limits = resource.prlimit(member.child.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(member.child.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        with Client(member.port) as client:
            until(lambda: "raised: new clients cannot be accepted: Too many open files"
                  not in member.log() and member.log())
            resource.prlimit(member.child.pid, resource.RLIMIT_NOFILE, limits)
            assert client("auth", "secret") == "OK"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as path:
        scenarios = {each.__name__: each for each in (credentials, exposure, clients)}
        scenarios[sys.argv[2]](sys.argv[1], path)
