"""What a runbook scenario runs on: kv members that serve the henge command themselves, a topology
store, and optionally Prometheus."""
import json
import os
import subprocess
import urllib.parse
import urllib.request

from kv_cluster import TOOLS, Cluster, Member, until
from ports import free_port

RULES = os.path.join(os.path.dirname(__file__), "../../../packaging/prometheus/alerts.yml")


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


class Prometheus:
    """Scrapes every member once a second, and evaluates the shipped rules."""

    def __init__(self, directory):
        self.directory, self.address, self.targets = directory, f"127.0.0.1:{free_port()}", []
        with open(f"{directory}/prometheus.yml", "w") as file:
            json.dump({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
                       "rule_files": [os.path.abspath(RULES)],
                       "scrape_configs": [{"job_name": "henge", "file_sd_configs": [
                           {"files": [f"{directory}/targets.json"], "refresh_interval": "2s"}]}]},
                      file)
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "prometheus", f"--config.file={file.name}",
             f"--storage.tsdb.path={directory}/tsdb", f"--web.listen-address={self.address}",
             "--log.level=error"])

    def close(self):
        self.process.kill()
        self.process.wait()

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
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        url = f"http://{self.address}/api/v1/query?query={urllib.parse.quote(query)}"

        def problem():
            try:
                series = json.load(opener.open(url, timeout=30))["data"]["result"]
            except OSError as error:
                return f"Prometheus does not answer: {error}"
            found = {each["metric"]["instance"] for each in series}
            return found != set(names) and f"{query} has {sorted(found)}, not {sorted(names)}"
        until(problem)


class OperatedMember(Member):
    def __init__(self, cluster, name, zone):
        super().__init__(cluster, name, zone)
        self.control = f"{cluster.directory}/{name}.sock"
        self.http = cluster.prometheus.add(name) if cluster.prometheus else ""

    def environment(self):
        return super().environment() | {"HENGE_CONTROL": self.control, "HENGE_HTTP": str(self.http)}


class OperatedCluster(Cluster):
    def __init__(self, program, directory, size, store, prometheus):
        self.store, self.prometheus = store, prometheus
        super().__init__(program, directory, size, TOPOLOGY_STORE=store.url)

    def add(self, name, zone):
        self.members.append(OperatedMember(self, name, zone))
        return self.members[-1]

    def henge(self, *arguments):
        """Runs the command on kv-2, which survives every failure, unless it is being restarted."""
        member = self.members[2] if self.members[2].process else self.running()[0]
        return subprocess.run([f"{TOOLS}/henge", "-s", member.control, *arguments],
                              capture_output=True, text=True)

    def check_monitoring(self):
        """Exactly the stopped members have the alert, which may still be pending."""
        running = {member.name for member in self.running()}
        if self.prometheus:
            self.prometheus.expect("kv_syncs_total", running)
            self.prometheus.expect('ALERTS{alertname="HengeNodeDown"}',
                                   {member.name for member in self.members} - running)
