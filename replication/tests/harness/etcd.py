"""A real etcd cluster, on loopback or with a network namespace for each member.

    with EtcdCluster(directory, size=3, tls=Certificates(directory)) as etcd:
        etcd.url("some/key")            # for henge_store_open
        etcd.leader().kill()            # members also have start, pause, resume and wipe
"""
import os
import shutil
import subprocess
from collections.abc import Sequence
from typing import Optional

from tests.harness import web
from tests.harness.ports import free_port
from tests.harness.process import LOOPBACK, Process
from tests.harness.waiting import wait_for


class Certificates:
    """A CA, and one certificate that serves both clients and servers at 127.0.0.1
    or store.test.

    It has no common name, because etcd's gateway rejects one when authentication is enabled."""

    def __init__(self, directory: str, name: str = "test") -> None:
        self.ca, self.ca_key, self.cert, self.key = (
            f"{directory}/{name}-{part}.pem" for part in ("ca", "ca-key", "cert", "key"))
        for key in (self.ca_key, self.key):
            self.openssl("genpkey", "-algorithm", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                         "-out", key)
        # Python 3.13 rejects a CA without a key usage.
        self.openssl("req", "-x509", "-days", "2", "-subj", f"/CN={name} CA", "-key", self.ca_key,
                     "-addext", "keyUsage=keyCertSign", "-out", self.ca)
        self.issue(self.cert, "extendedKeyUsage=serverAuth,clientAuth")

    def issue(self, path: str, extension: str, names: str = "IP:127.0.0.1,DNS:store.test") -> str:
        """Writes another certificate for the same key, and returns its path."""
        self.openssl("req", "-x509", "-days", "2", "-subj", "/O=henge", "-key", self.key,
                     "-CA", self.ca, "-CAkey", self.ca_key, "-addext", extension,
                     "-addext", f"subjectAltName={names}",
                     "-addext", "basicConstraints=CA:FALSE", "-out", path)
        return path

    @staticmethod
    def openssl(*arguments: str) -> None:
        subprocess.run(["openssl", *arguments], check=True, capture_output=True)


class EtcdMember(Process):
    def __init__(self, cluster: "EtcdCluster", name: str, host: str) -> None:
        self.cluster = cluster
        self.port, peer_port = (free_port(), free_port()) if host == LOOPBACK else (2379, 2380)
        self.address = f"{host}:{self.port}"
        self.client_url = f"{'https' if cluster.tls else 'http'}://{self.address}"
        self.peer_url = f"http://{host}:{peer_port}"
        self.path = f"{cluster.directory}/{name}-{self.port}"
        super().__init__(name, self.path + ".log", host)

    def start(self) -> None:
        """Does nothing if the member is running, and does not wait until it serves."""
        if self.process:
            return
        cluster = self.cluster
        peers = ",".join(f"{member.name}={member.peer_url}" for member in cluster.members)
        command = [cluster.program, "--name", self.name, "--data-dir", self.path,
                   "--initial-cluster", peers, "--listen-client-urls", self.client_url,
                   "--advertise-client-urls", self.client_url, "--listen-peer-urls", self.peer_url,
                   "--initial-advertise-peer-urls", self.peer_url, "--bcrypt-cost", "4"]
        if tls := cluster.tls:
            command += ["--cert-file", tls.cert, "--key-file", tls.key, "--client-cert-auth",
                        "--trusted-ca-file", tls.ca]
        self.launch([*command, *cluster.options], env=cluster.environment)

    def wipe(self) -> None:
        self.kill()
        shutil.rmtree(self.path)

    def metric(self, name: str) -> Optional[float]:
        """Returns None if the member does not answer within a second."""
        assert not self.cluster.tls, "metrics are read without TLS"
        lines = web.get(self.host, self.port, "/metrics", 1)[1].splitlines()
        return next((float(line.split()[1]) for line in lines if line.startswith(name + " ")), None)

    def is_leader(self) -> bool:
        self.check()
        return self.process is not None and self.metric("etcd_server_is_leader") == 1


class EtcdCluster:
    """With `tls`, clients need its certificate. `options` are passed to every member. The members
    of a bridged cluster are the hosts e1, e2 and so on, from 10.0.0.241."""

    def __init__(self, directory: str, size: int = 3, tls: Optional[Certificates] = None,
                 options: Sequence[str] = (), program: str = "etcd", bridged: bool = False) -> None:
        self.directory, self.tls, self.options, self.program = directory, tls, options, program
        self.environment = {"PATH": os.environ["PATH"]}  # no proxy and no ETCD_* settings
        self.root: list[str] = []
        self.members = [EtcdMember(self, f"e{i}", f"10.0.0.{240 + i}" if bridged else LOOPBACK)
                        for i in range(1, size + 1)]

    def __enter__(self) -> "EtcdCluster":
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def spawn(self) -> None:
        """Starts the members that are not running."""
        for member in self.members:
            member.start()

    def start(self) -> None:
        """Like spawn, but waits until all members serve reads."""
        self.spawn()
        for member in self.members:
            wait_for(lambda: self.control("get", "x", member=member, check=False).returncode == 0,
                     f"etcd; see {member.log_path}")

    def kill(self) -> None:
        for member in self.members:
            member.kill()

    def close(self) -> None:
        for member in self.members:
            member.close()

    def url(self, key: str = "", first: Optional[EtcdMember] = None) -> str:
        members = sorted(self.members, key=lambda member: member is not first)
        addresses = ",".join(member.address for member in members)
        return f"{'etcds' if self.tls else 'etcd'}://{addresses}/{key}"

    def leader(self) -> EtcdMember:
        return wait_for(lambda: next((each for each in self.members if each.is_leader()), None),
                        "an etcd leader")

    def control(self, *arguments: str, member: Optional[EtcdMember] = None, check: bool = True,
                data: bytes = b"") -> "subprocess.CompletedProcess[bytes]":
        """Runs etcdctl."""
        members = [member] if member else [each for each in self.members if each.process]
        command = ["etcdctl", "--endpoints", ",".join(each.client_url for each in members),
                   "--dial-timeout=10s", "--command-timeout=20s", *self.root]
        if self.tls:
            command += ["--cacert", self.tls.ca, "--cert", self.tls.cert, "--key", self.tls.key]
        done = subprocess.run([*command, *arguments], input=data, capture_output=True,
                              env=self.environment)
        assert not check or done.returncode == 0, done.stderr
        return done

    def require_password(self, user: str, password: str, prefix: str) -> None:
        """Enables authentication, with a user who may read and write the keys under `prefix`."""
        for command in ("user add root:root", "user grant-role root root", "role add henge",
                        f"role grant-permission henge --prefix readwrite {prefix}",
                        f"user add {user} --new-user-password {password}",
                        f"user grant-role {user} henge", "auth enable"):
            self.control(*command.split())
        self.root = ["--user", "root:root"]
