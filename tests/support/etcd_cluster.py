"""A real etcd cluster on loopback, for tests.

    with EtcdCluster(directory, size=3, tls=Certificates(directory)) as etcd:
        etcd.url("some/key")            # for henge_store_open
        etcd.leader().kill()            # members also have start, pause, resume and wipe
"""
import json
import os
import shutil
import signal
import subprocess
import time

from ports import free_port

DEADLINE_S = 120


def wait_until(condition, what):
    """Returns the first true result of condition()."""
    deadline = time.monotonic() + DEADLINE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.1)
    return result


class Certificates:
    """A CA, and one certificate that serves both clients and servers at 127.0.0.1
    or store.test.

    It has no common name, because etcd's gateway rejects one when authentication is enabled."""

    def __init__(self, directory, name="test"):
        self.ca, self.ca_key, self.cert, self.key = (
            f"{directory}/{name}-{part}.pem" for part in ("ca", "ca-key", "cert", "key"))
        for key in (self.ca_key, self.key):
            self.openssl("genpkey", "-algorithm", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                         "-out", key)
        # Python 3.13 rejects a CA without a key usage.
        self.openssl("req", "-x509", "-days", "2", "-subj", f"/CN={name} CA", "-key", self.ca_key,
                     "-addext", "keyUsage=keyCertSign", "-out", self.ca)
        self.issue(self.cert, "extendedKeyUsage=serverAuth,clientAuth")

    def issue(self, path, extension):
        """Writes another certificate for the same key, and returns its path."""
        self.openssl("req", "-x509", "-days", "2", "-subj", "/O=henge", "-key", self.key,
                     "-CA", self.ca, "-CAkey", self.ca_key, "-addext", extension,
                     "-addext", "subjectAltName=IP:127.0.0.1,DNS:store.test",
                     "-addext", "basicConstraints=CA:FALSE", "-out", path)
        return path

    @staticmethod
    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], check=True, capture_output=True)


class Member:
    def __init__(self, cluster, name):
        self.cluster, self.name, self.process = cluster, name, None
        self.address = f"127.0.0.1:{free_port()}"
        self.client_url = f"{'https' if cluster.tls else 'http'}://{self.address}"
        self.peer_url = f"http://127.0.0.1:{free_port()}"
        self.path = f"{cluster.directory}/{name}-{self.address.split(':')[1]}"

    def start(self):
        peers = ",".join(f"{member.name}={member.peer_url}" for member in self.cluster.members)
        command = ["etcd", "--name", self.name, "--data-dir", self.path, "--initial-cluster", peers,
                   "--listen-client-urls", self.client_url,
                   "--advertise-client-urls", self.client_url, "--listen-peer-urls", self.peer_url,
                   "--initial-advertise-peer-urls", self.peer_url, "--bcrypt-cost", "4"]
        if tls := self.cluster.tls:
            command += ["--cert-file", tls.cert, "--key-file", tls.key, "--client-cert-auth",
                        "--trusted-ca-file", tls.ca]
        command += self.cluster.options
        with open(self.path + ".log", "ab") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command],
                                            stdout=log, stderr=log, env=self.cluster.environment)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def wipe(self):
        self.kill()
        shutil.rmtree(self.path)

    def is_leader(self):
        done = self.cluster.control("endpoint", "status", "-w", "json", member=self, check=False)
        status = json.loads(done.stdout)[0]["Status"] if done.returncode == 0 else None
        return status is not None and status.get("leader") == status["header"]["member_id"]


class EtcdCluster:
    """With `tls`, clients need its certificate. `options` are passed to every member."""

    def __init__(self, directory, size=3, tls=None, options=()):
        self.directory, self.tls, self.options = directory, tls, options
        self.environment = {"PATH": os.environ["PATH"]}  # no proxy and no ETCD_* settings
        self.root = []
        self.members = [Member(self, f"etcd{i}") for i in range(size)]

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self):
        """Starts the members that are not running, and waits until all of them serve reads."""
        for member in self.members:
            if not member.process:
                member.start()
        for member in self.members:
            wait_until(lambda: self.control("get", "x", member=member, check=False).returncode == 0,
                       f"etcd; see {member.path}.log")

    def kill(self):
        for member in self.members:
            member.kill()

    def url(self, key="", first=None):
        members = sorted(self.members, key=lambda member: member is not first)
        addresses = ",".join(member.address for member in members)
        return f"{'etcds' if self.tls else 'etcd'}://{addresses}/{key}"

    def leader(self):
        return wait_until(lambda: next(
            (member for member in self.members if member.process and member.is_leader()), None),
            "an etcd leader")

    def control(self, *arguments, member=None, check=True, data=b""):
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

    def require_password(self, user, password, prefix):
        """Enables authentication, with a user who may read and write the keys under `prefix`."""
        for command in ("user add root:root", "user grant-role root root", "role add henge",
                        f"role grant-permission henge --prefix readwrite {prefix}",
                        f"user add {user} --new-user-password {password}",
                        f"user grant-role {user} henge", "auth enable"):
            self.control(*command.split())
        self.root = ["--user", "root:root"]
