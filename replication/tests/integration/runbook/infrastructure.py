"""What a runbook scenario runs on: kv members that serve the henge command themselves, a topology
store, and optionally Prometheus."""
import json
import os
import urllib.parse

from tests.harness import ROOT, web
from replication.tests.harness.kv import KvCluster
from tests.harness.ports import free_port
from tests.harness.process import Process
from tests.harness.waiting import until

RULES = ROOT / "packaging/prometheus/alerts.yml"


class FileStore:
    def __init__(self, directory):
        self.path = f"{directory}/topology"
        self.url = f"file://{self.path}"

    def read(self):
        with open(self.path, "rb") as file:
            return file.read()

    def write(self, record):
        with open(f"{self.path}.restored", "wb") as file:
            file.write(record)
        os.replace(file.name, self.path)

    def delete(self):
        os.remove(self.path)


class EtcdStore:
    def __init__(self, etcd, key):
        self.etcd, self.key, self.url = etcd, key, etcd.url(key)

    def read(self):
        return self.etcd.control("get", self.key, "--print-value-only").stdout[:-1]

    def write(self, record):
        self.etcd.control("put", self.key, data=record)

    def delete(self):
        self.etcd.control("del", self.key)


class Prometheus(Process):
    """Scrapes every member once a second, and evaluates the shipped rules."""

    def __init__(self, directory):
        super().__init__("prometheus")
        self.directory, self.port, self.targets = directory, free_port(), []
        with open(f"{directory}/prometheus.yml", "w") as file:
            json.dump({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
                       "rule_files": [str(RULES)],
                       "scrape_configs": [{"job_name": "henge", "file_sd_configs": [
                           {"files": [f"{directory}/targets.json"], "refresh_interval": "2s"}]}]},
                      file)
        self.launch(["prometheus", f"--config.file={file.name}", "--log.level=error",
                     f"--storage.tsdb.path={directory}/tsdb",
                     f"--web.listen-address={self.host}:{self.port}"])

    def add(self, name):
        """Returns the port on which the member has to serve."""
        port = free_port()
        self.targets.append({"targets": [f"127.0.0.1:{port}"], "labels": {"instance": name}})
        with open(f"{self.directory}/targets.new", "w") as file:
            json.dump(self.targets, file)
        os.replace(file.name, f"{self.directory}/targets.json")
        return port

    def expect(self, query, names):
        """Waits until the query's result has exactly these members."""
        def problem():
            status, body = web.get(self.host, self.port,
                                   f"/api/v1/query?query={urllib.parse.quote(query)}", 30)
            if status != 200:
                return f"Prometheus does not answer: {status} {body}"
            series = json.loads(body)["data"]["result"]
            found = {each["metric"]["instance"] for each in series}
            return found != set(names) and f"{query} has {sorted(found)}, not {sorted(names)}"
        until(problem)


class OperatedCluster(KvCluster):
    def __init__(self, program, directory, size, store, prometheus):
        self.store, self.prometheus = store, prometheus
        super().__init__(program, directory, size, controlled=True, TOPOLOGY_STORE=store.url)

    def add(self, name, zone):
        member = super().add(name, zone)
        member.variables["HENGE_HTTP"] = str(self.prometheus.add(name)) if self.prometheus else ""
        return member

    def henge(self, *arguments):
        """Runs the command on kv-2, which survives every failure, unless it is being restarted."""
        member = self.members[2] if self.members[2].process else self.running()[0]
        return member.henge(*arguments)

    def check_monitoring(self):
        """Exactly the stopped members have the alert, which may still be pending."""
        running = {member.name for member in self.running()}
        if self.prometheus:
            self.prometheus.expect("kv_syncs_total", running)
            self.prometheus.expect('ALERTS{alertname="HengeNodeDown"}',
                                   {member.name for member in self.members} - running)
