#!/usr/bin/env python3
"""access.py PROGRAM SCENARIO: passwords, TLS and client addresses, for kv and rocks."""
import os
import random
import re
import resource
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from urllib.request import urlopen

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT  # noqa: E402
from replication.tests.harness.etcd import Certificates  # noqa: E402
from replication.tests.harness.kv import KvCluster, ProtectedCluster  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

NOAUTH = "-NOAUTH Authentication required."
WRONGPASS = "-WRONGPASS invalid username-password pair or user is disabled."
PASSWORD, USER_PASSWORD = ProtectedCluster.PASSWORD, ProtectedCluster.USER_PASSWORD
CLIENTS_MAX = 128  # at most, under a limit of 256 descriptors


def reply_to(member, *command, tls=None):
    """The reply on a new connection without a password, or None if TLS fails."""
    def ask():
        with suppress(ssl.SSLError, ConnectionError):
            with Client(member.port, tls=tls or member.tls) as client:
                return client(*command)

    # Python 3.13 can report a connection's reset again on the same thread's other TLS connections.
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(ask).result()


def check_passwords(member):
    member.ask.write({"secret": "value"})
    table = {row[0]: abs(row[1]) for row in member.ask("command")}
    commands = [[name] + ["secret"] * (arity - 1) for name, arity in table.items()
                if name not in ("auth", "hello", "quit")]
    for port in (member.port, member.cluster_port):
        with Client(port, tls=member.tls) as client:
            assert set(client.pipeline(commands)) == {NOAUTH} and len(commands) > 40
            assert client("hello", 2).startswith("-NOAUTH HELLO must")
            assert client("hello", 2, "auth", PASSWORD) == "-ERR syntax error"
            for wrong in ([""], [PASSWORD[:-1]], [PASSWORD + "\0"], [USER_PASSWORD], ["# clients"],
                          ["app", PASSWORD], ["appw", USER_PASSWORD[1:]], ["", PASSWORD]):
                assert client("auth", *wrong) == WRONGPASS, wrong
            assert client("hello", 3, "auth", "default", "wrong") == WRONGPASS
            assert client("get", "secret") == NOAUTH
    for login in (["auth", PASSWORD], ["auth", "default", PASSWORD], ["auth", "app", USER_PASSWORD],
                  ["hello", 2, "setname", "me", "auth", "app", USER_PASSWORD]):
        with Client(member.port, tls=member.tls) as client:
            assert client.pipeline([login, ["set", "k", "v" * 100000], ["auth", "wrong"],
                                    ["get", "secret"]])[1:] == ["OK", WRONGPASS, "value"]
            assert client("client", "getname") == ("me" if "me" in login else None)
    assert member.info()["auth_failures"] == 22


def check_transport(member):
    with Client(member.port) as client:
        assert client("ping") == "-ERR this port requires TLS"
    values = random.Random(1)
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        member.tls.maximum_version = version
        with member.client() as client:
            # Sizes around that of a record, and replies that exceed the socket's buffers.
            sizes = [1, 16340, 16384, 32768, 3 << 20]
            written = {f"k{size}": values.randbytes(size // 2 + 1).hex() for size in sizes}
            client.write(written)
            assert client.pipeline([("get", key) for key in written] * 3) == [*written.values()] * 3
            client.socket.unwrap()  # waits for the server's close_notify
    with member.client() as client:  # a command is executed even if the client closes immediately
        client.send(["set last word"])
    until(lambda: member.ask("get", "last") != "word")


def check_migrate(cluster, member):
    def migrate(action, *options, password=USER_PASSWORD, **streams):
        return subprocess.run([ROOT / "replication/examples/kv/migrate", action,
                               f"127.0.0.1:{member.port}", "--tls", "--user=app", *options],
                              capture_output=True,
                              env=os.environ | {"REDISCLI_AUTH": password}, **streams)
    trust = f"--cacert={cluster.certificates.ca}"
    assert b"WRONGPASS" in migrate("export", trust, password="wrong").stderr
    assert b"certificate verify failed" in migrate("export").stderr
    exported = migrate("export", trust, "--match=secret").stdout
    assert member.ask("del", "secret") == 1
    assert migrate("import", trust, input=exported).returncode == 0
    assert member.ask("get", "secret") == "value"


def check_rotation(cluster, member):
    old, new = cluster.certificates, Certificates(cluster.directory, "new")
    trusts_new = ssl.create_default_context(cafile=new.ca)
    cluster.password_file.write_text("app:\n")
    shutil.copy(new.cert, old.cert)  # without its key
    until(lambda: not all(f"keeping the previous {what}" in member.log()
                          for what in ("passwords", "TLS certificate")) and member.log())
    until(lambda: member.info()["credentials_reload_failed"] != 1)
    with urlopen(f"http://127.0.0.1:{member.read_http_port()}/metrics", None, PATIENCE_S) as page:
        metrics = dict(re.findall(r"^(kv_\w+)\S* (\S+)$", page.read().decode(), re.M))
    assert float(metrics["kv_credentials_reload_failed"]) == 1
    assert float(metrics["kv_tls_certificate_expiry_timestamp_seconds"]) > time.time()
    assert reply_to(member, "auth", PASSWORD) == "OK"
    assert reply_to(member, "ping", tls=trusts_new) is None
    cluster.password_file.write_text("app")  # the start of app:PASSWORD
    until(lambda: "no longer ends with a newline" not in member.log() and member.log())
    assert [reply_to(member, "auth", each) for each in ("app", PASSWORD)] == [WRONGPASS, "OK"]
    cluster.password_file.write_text("second\nthird\n")
    os.replace(new.key, old.key)
    until(lambda: member.info()["credentials_reload_failed"] != 0)
    assert [reply_to(member, "auth", each, tls=trusts_new)
            for each in (PASSWORD, "second", "third")] == [WRONGPASS, "OK", "OK"]
    assert reply_to(member, "ping") is None and member.ask("get", "secret") == "value"
    assert not any(word in member.log() for word in (PASSWORD, "second\n", "third"))


def check_newcomers(member):
    with Client(member.port, tls=member.tls) as client:
        client.socket.sendall(b"*2\r\n$4\r\nAUTH\r\n$1000000\r\n")
        assert "unauthenticated bulk length" in client.reply() and not client.input.read()
    with Client(member.port, tls=member.tls) as client:
        client.send(["ping"] * 1000)
        assert client.input.read() == (NOAUTH + "\r\n").encode() * 257
    with ExitStack() as sockets:
        slow = sockets.enter_context(Client(member.port, tls=member.tls))
        for number in range(3 * CLIENTS_MAX):
            idle = sockets.enter_context(socket.create_connection(
                ("127.0.0.1", member.port), PATIENCE_S, ("127.0.0.2", 0)))
            idle.sendall(b"\x16\x03\x01\x02\x00\x01" * (number % 2))  # the start of a handshake
        for _ in range(8):
            assert sockets.enter_context(member.client())("get", "secret") == "value"
        assert slow("auth", PASSWORD) == "OK", "connections from another host displaced it"


def protected(program, directory):
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
    with ProtectedCluster(program, directory, 1, logged=True, controlled=True, TOPOLOGY_REPLICAS=1,
                          HTTP="127.0.0.1:0", wrapper=["prlimit", "--nofile=256"],
                          variables={"KV_CLUSTER_PORT": "0", "KV_SHARDS": "2"}) as cluster:
        member = cluster.members[0]
        for name, value, complaint in (
                ("KV_PASSWORD_FILE", "/dev/null", "contains no password"),
                ("KV_TLS_KEY_FILE", cluster.certificates.ca_key, "tls_key_file"),
                ("KV_TLS_CERT_FILE", "", "needs both"),
                ("KV_ANNOUNCE_HOST", "host:6379", "without a port")):
            done = member.run_to_exit(**{name: value})
            assert done.returncode != 0 and complaint in done.stderr, done
        check_passwords(member)
        check_transport(member)
        check_migrate(cluster, member)
        check_newcomers(member)
        check_rotation(cluster, member)


def certificates(program, directory):
    """Client certificates without a password, in gossip mode."""
    cluster = ProtectedCluster(program, directory, 1, TOPOLOGY_STORE="", TOPOLOGY_INIT_MEMBERS=0)
    member, own, other = cluster.members[0], cluster.certificates, Certificates(directory, "other")
    cluster.variables |= {"KV_PASSWORD_FILE": "", "KV_TLS_CLIENT_CA_FILE": own.ca}
    member.password = None
    member.tls.load_cert_chain(own.cert, own.key)
    with cluster:
        member.ask.write({"key": "value"})
        stranger = ssl.create_default_context(cafile=own.ca)
        assert reply_to(member, "get", "key", tls=stranger) is None
        stranger.load_cert_chain(other.cert, other.key)
        assert reply_to(member, "get", "key", tls=stranger) is None
        assert member.info()["tls_handshake_failures"] == 2
        assert reply_to(member, "auth", "anything").startswith("-ERR AUTH called without")


def intermediate_ca(program, directory):
    """It admits its own clients, but not those of its root."""
    cluster = ProtectedCluster(program, directory, 1, TOPOLOGY_STORE="", TOPOLOGY_INIT_MEMBERS=0)
    member, root, issuing = cluster.members[0], cluster.certificates, Certificates(directory, "sub")
    root.openssl("req", "-x509", "-days", "2", "-subj", "/CN=sub CA", "-key", issuing.ca_key,
                 "-CA", root.ca, "-CAkey", root.ca_key, "-out", issuing.ca)
    issuing.issue(issuing.cert, "extendedKeyUsage=clientAuth")
    cluster.variables["KV_TLS_CLIENT_CA_FILE"] = issuing.ca
    member.tls.load_cert_chain(issuing.cert, issuing.key)
    with cluster:
        assert member.ask("ping") == "PONG"
        stranger = ssl.create_default_context(cafile=root.ca)
        stranger.load_cert_chain(root.cert, root.key)
        assert reply_to(member, "ping", tls=stranger) is None


def addresses(program, directory):
    """One member is behind NAT, one listens on another address, and one has a password."""
    cluster = KvCluster(program, directory, variables={"KV_CLUSTER_PORT": "0"})
    announced, bound, closed = cluster.members
    announced.variables |= {"KV_ANNOUNCE_HOST": "kv-0.test", "KV_ANNOUNCE_PORT": "1",
                            "KV_ANNOUNCE_CLUSTER_PORT": "2"}
    bound.host = bound.variables["KV_CLIENT_BIND"] = "127.0.0.2"
    Path(directory, "password").write_text(PASSWORD)
    closed.password, closed.variables["KV_PASSWORD_FILE"] = PASSWORD, f"{directory}/password"
    keys = {f"key{number}": "value" for number in range(100)}
    with cluster:
        announced.ask.write(keys)
        expected = {("kv-0.test", 2), ("127.0.0.2", bound.cluster_port)}
        for member in (announced, bound):
            assert {tuple(node[:2]) for *_, node in member.ask("cluster", "slots")} == expected
            shards = [dict(zip(node[::2], node[1::2]))
                      for *_, (node,) in member.ask("cluster", "shards")]
            assert {(node["endpoint"], node["port"]) for node in shards} == expected
            assert " kv-0.test:1@0 " in member.ask("cluster", "nodes")
        until(lambda: {reply.split()[-1] for reply in bound.direct.pipeline(
            [("get", key) for key in keys])} != {"value", "kv-0.test:2"})
        # Its clients could use no other member, so it serves all slots.
        assert {node[1] for *_, node in closed.ask("cluster", "slots")} == {closed.cluster_port}
        closed.direct.check(keys)
        cursor, found = None, set()
        while cursor != "0":
            cursor, page = closed.direct("scan", cursor or 0, "count", 1000)
            found.update(page)
        assert found == set(keys)
        # This file has never had a final newline.
        Path(directory, "password").write_text("rotated")
        until(lambda: reply_to(closed, "auth", "rotated") != "OK")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as path:
        scenarios = (protected, certificates, intermediate_ca, addresses)
        {each.__name__: each for each in scenarios}[sys.argv[2]](
            sys.argv[1], path)
