#!/usr/bin/env python3
"""deployment.py PROGRAM restart|alerts: runs kv's example deployment, with this test as systemd.

Five kv members and three etcd members with TLS and authentication share a private network. Each
machine has a directory that stands in for /etc, /run and /var. `alerts` runs a real Prometheus with
the shipped rules, and takes seven minutes."""
import json
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT, TOOLS, web  # noqa: E402
from replication.tests.harness.kv import STALL_MS, KvProcess, Load  # noqa: E402
from tests.harness.namespaces import enter_namespaces  # noqa: E402
from tests.harness.process import Process  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402

DEPLOY = ROOT / "replication/examples/kv/deploy"
BASE = {"PATH": f"{TOOLS}:{os.environ['PATH']}"} | {
    key: value for key, value in os.environ.items() if key.endswith("SAN_OPTIONS")}
ETCD_HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
EXPIRY = "henge_store_certificate_expiry_timestamp_seconds"


def directive(name):
    return re.findall(rf"^{name}=(.*)$", (DEPLOY / "kv.service").read_text(), re.MULTILINE)


def run(*command, **environment):
    return subprocess.run(command, env=BASE | environment, capture_output=True, text=True)


def must(*command, **environment):
    done = run(*command, **environment)
    assert done.returncode == 0, done
    return done.stdout


def get(address, path):
    """Returns the body, or None unless the status is 200."""
    host, port = address.split(":")
    status, body = web.get(host, int(port), path)
    return body if status == 200 else None


class Machine(KvProcess):
    def __init__(self, program, number):
        super().__init__(f"kv{number}")
        self.program, self.number = program, number
        self.host, self.port, self.root = f"10.0.0.{number}", 6379, Path(self.name).absolute()
        must("ip", "address", "add", f"{self.host}/32", "dev", "lo")
        for name in ("kv", "etcd"):
            shutil.copytree(f"secrets/{name}", self.root / "etc" / name)
        (self.root / "var/lib" / directive("StateDirectory")[0]).mkdir(parents=True)
        (self.root / "run" / directive("RuntimeDirectory")[0]).mkdir(parents=True)
        assert directive("EnvironmentFile") == ["/etc/kv/kv.env"]
        words = shlex.split(self.localize(" ".join(directive("Environment"))))
        self.variables = dict(word.split("=", 1) for word in words) | self.settings("kv.env")
        self.variables["HENGE_TOPOLOGY_STALL_MS"] = str(STALL_MS)
        self.password = Path(self.variables["KV_PASSWORD_FILE"]).read_text().strip()

    def localize(self, text):
        text = re.sub(r"(?<==)/(etc|var|run)/", rf"{self.root}/\1/", text).replace("%H", self.name)
        return text.replace("/usr/local/bin/kv", self.program)

    def settings(self, name):
        """The file's first paragraph differs between machines."""
        own, shared = self.localize((DEPLOY / name).read_text()).split("\n\n")
        own = own.replace("10.0.0.1", self.host)
        own = own.replace("ZONE=a", "ZONE=" + "abcab"[self.number - 1])
        return dict(re.findall(r"^(\w+)=(.*)$", f"{own}\n{shared}", re.MULTILINE))

    def start_etcd(self):
        """Its settings are under test, so EtcdCluster cannot be used."""
        Process("etcd", f"{self.root}/etcd.log").launch(["etcd", "--bcrypt-cost=4"],
                                                        env=BASE | self.settings("etcd.env"))

    def start(self):
        assert directive("Type") == ["notify"]
        (self.root / "notify").unlink(missing_ok=True)
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.manager.bind(f"{self.root}/notify")
        self.manager.settimeout(PATIENCE_S)
        self.launch(shlex.split(self.localize(directive("ExecStart")[0])),
                    env=BASE | self.variables | {"NOTIFY_SOCKET": f"{self.root}/notify"})

    def await_ready(self):
        while b"READY=1" not in self.manager.recv(1024):
            pass

    def finish_start(self):
        until(lambda: run("henge", "wait", "--settled", **self.variables).returncode
              and "not settled")
        self.ask = self.client()

    def stop_service(self):
        assert "etcd.service" in directive("After")[0].split(), "etcd would stop at the same time"
        assert not directive("ExecStop") and not directive("KillSignal")
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(int(directive("TimeoutStopSec")[0])) == 0

    def henge(self, *arguments):
        return json.loads(must("henge", "--json", *arguments, **self.variables))

    def get(self, path):
        return get(self.variables["HENGE_HTTP"], path)

    def expiries(self):
        """Returns the days that each certificate has left."""
        samples = re.findall(rf'^{EXPIRY}\{{.*file="(\w+)".*\}} (\d+)$', self.get("/metrics"), re.M)
        return {file: round((int(expiry) - time.time()) / 86400) for file, expiry in samples}

    def renew_certificate(self, days):
        must(DEPLOY / "make-secrets", "secrets", *ETCD_HOSTS, DAYS=str(days))
        os.replace("secrets/kv/client.pem", self.root / "etc/kv/client.pem")
        shutil.copy(self.root / "etc/kv/client.pem", "secrets/kv")


def etcdctl(*arguments):
    return run("etcdctl", f"--endpoints={ETCD_HOSTS[0]}:2379", "--cacert=secrets/kv/ca.pem",
               "--cert=secrets/kv/client.pem", "--key=secrets/kv/client.key", *arguments)


def deploy(program):
    must(DEPLOY / "make-secrets", "secrets", *ETCD_HOSTS)
    machines = [Machine(program, number) for number in range(1, 6)]
    for machine in machines[:3]:
        machine.start_etcd()
    until(lambda: etcdctl("endpoint", "health").returncode != 0 and "etcd is not healthy")
    must(DEPLOY / "enable-etcd-auth", "secrets", f"https://{ETCD_HOSTS[0]}:2379")
    for machine in machines:  # each unit starts without those after it
        machine.start()
        machine.await_ready()
    must("henge", "wait", "--alive", str(len(machines)), "--stable", "--timeout", str(PATIENCE_S),
         **machines[0].variables)
    must("henge", "topology", "init", **machines[0].variables)
    for machine in machines:
        machine.finish_start()
    user = "--user=" + Path("secrets/kv/etcd.password").read_text().strip()
    assert etcdctl(user, "get", "--keys-only", "kv/topology").stdout.strip() == "kv/topology"
    assert "permission denied" in etcdctl(user, "put", "other", "value").stderr
    assert etcdctl("get", "kv/topology").returncode != 0
    return machines


def restart(machines):
    """A rolling restart moves no range and fails no command, and readiness paces it safely."""
    first = machines[0]
    assert first.expiries() == {"cert_file": 365, "ca_file": 3650}
    first.renew_certificate(30)
    values = {f"key{number}": f"v{number}" for number in range(1000)}
    first.ask.write(values)
    before = first.henge("info")
    assert " partitions; " in must("henge", "topology", "show", **first.variables)
    for machine, other in zip(machines, machines[1:] + [first]):
        load = Load(other, pause_s=0.004)
        machine.stop_service()
        load.await_progress()
        machine.start()
        until(lambda: machine.get("/readyz") is None and "not ready")
        own = machine.henge("info")["topology"]["self"]
        assert (own["status"], own["presence"]) == ("UP", "recorded"), own
        machine.finish_start()
        values |= load.finish()
    history = first.henge("topology", "history")["history"]
    steps = [entry["summary"] for entry in history if entry["epoch"] > before["topology_epoch"]]
    assert len(history) < 64 and all(f"up: {each.name}" in steps for each in machines), steps
    assert {word for step in steps for word in re.findall(r"(?:^|; )(\w+)", step)} <= {
        "down", "restarted", "up", "checkpoint"}, steps
    assert first.henge("info")["ring_fingerprint"] == before["ring_fingerprint"]
    for machine in machines:
        assert "fetches_full:0" in machine.ask("info").split()
        machine.ask.check(values)
    assert first.expiries() == {"cert_file": 30, "ca_file": 3650}


def alerts(machines):
    """One member crashes, another has a certificate that is about to expire, and a hold is set."""
    def active(state):
        reply = get("127.0.0.1:9090", "/api/v1/alerts")
        return {each["labels"]["alertname"] + " " + each["labels"].get("instance", ""): each
                for each in json.loads(reply)["data"]["alerts"] if each["state"] == state}

    def await_firing(wanted, patience_s):
        deadline = time.monotonic() + patience_s
        while set(firing := active("firing")) != wanted:
            assert time.monotonic() < deadline and (not wanted or set(firing) < wanted), firing
            time.sleep(2)
        for name, alert in firing.items():
            print(name, alert["annotations"], flush=True)
        return firing

    Path("prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "5s", "evaluation_interval": "5s"},
        "rule_files": [str(ROOT / "packaging/prometheus/alerts.yml")],
        "scrape_configs": [{"job_name": "henge", "static_configs": [
            {"targets": [each.variables["HENGE_HTTP"] for each in machines]}]}]}))
    Process("prometheus").launch([
        "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
        "--web.listen-address=127.0.0.1:9090", "--log.level=warn"], env=BASE)
    until(lambda: '"5"]' not in (get("127.0.0.1:9090", "/api/v1/query?query=sum(up)") or "")
          and "not all members are scraped")
    load = Load(machines[0], pause_s=0.02)
    assert not active("firing")
    machines[1].renew_certificate(3)
    machines[0].henge("topology", "hold")
    values = load.finish()
    machines[3].process.kill()
    firing = await_firing({"HengeNodeDown 10.0.0.4:7980", "HengeCertificateExpiring 10.0.0.2:7980",
                           "HengeMemberDead ", "HengeOwnerDown "}, 300 + PATIENCE_S)
    assert firing["HengeMemberDead "]["annotations"]["description"].endswith("10): kv4")
    assert "HengeHoldForgotten " in active("pending")
    machines[1].renew_certificate(365)
    machines[3].start()
    machines[3].finish_start()
    machines[0].henge("topology", "release")
    await_firing(set(), PATIENCE_S)
    until(lambda: "HengeHoldForgotten " in active("pending") and "the hold is still reported")
    machines[3].ask.check(values)


if __name__ == "__main__":
    enter_namespaces()
    kv = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory(prefix="henge-kv.", ignore_cleanup_errors=True) as scratch:
        os.chdir(scratch)
        {"restart": restart, "alerts": alerts}[sys.argv[2]](deploy(kv))
