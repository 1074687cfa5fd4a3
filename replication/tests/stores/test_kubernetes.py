#!/usr/bin/env python3
"""test_kubernetes.py DRIVER: the Kubernetes store and the shipped manifest, against a real
kube-apiserver with RBAC."""
import base64
import http.client
import json
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

import yaml

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from tests.harness import ROOT  # noqa: E402
from replication.tests.harness.etcd import Certificates, EtcdCluster  # noqa: E402
from tests.harness.ports import free_port  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402
from tests.harness.waiting import wait_for  # noqa: E402
from conformance import (  # noqa: E402
    SECRET, Driver, check_conformance, check_corruption, expect, replace, write_file)
from proxy import Proxy, check_traffic  # noqa: E402

ADMIN = f"{SECRET}-admin"
CORE = "/api/v1/namespaces/default"
MAP = f"{CORE}/configmaps/henge-topology"


class ApiServer:
    def __init__(self, directory, etcd):
        self.tls, self.port = Certificates(directory), free_port()
        self.address = f"127.0.0.1:{self.port}"
        tokens = write_file(f"{directory}/tokens", f"{ADMIN},admin,1,system:masters\n")
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "kube-apiserver", "--bind-address=127.0.0.1",
             "--advertise-address=127.0.0.1", f"--secure-port={self.port}",
             "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
             f"--etcd-servers={etcd.members[0].client_url}", "--authorization-mode=RBAC",
             f"--token-auth-file={tokens}", f"--tls-cert-file={self.tls.cert}",
             f"--tls-private-key-file={self.tls.key}", "--service-account-issuer=test",
             f"--service-account-key-file={self.tls.cert}", "--watch-cache=false",
             f"--service-account-signing-key-file={self.tls.key}"],
            stderr=open(f"{directory}/apiserver.log", "w"), env=etcd.environment)

    def call(self, method, path, body=None, token=ADMIN):
        connection = http.client.HTTPSConnection(
            self.address, timeout=60, context=ssl.create_default_context(cafile=self.tls.ca))
        connection.request(method, path, body and json.dumps(body),
                           {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.loads(response.read())

    def must(self, *arguments, **keywords):
        status, body = self.call(*arguments, **keywords)
        assert status // 100 == 2, body
        return body

    def is_ready(self):
        assert self.process.poll() is None, "kube-apiserver has exited"
        try:
            return all(self.call("GET", path)[0] == 200 for path in (
                CORE, f"{CORE}/services/kubernetes",
                "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system:volume-scheduler"))
        except OSError:
            return False

    def create(self, item):
        group = "api" if item["apiVersion"] == "v1" else "apis"
        self.must("POST", f"/{group}/{item['apiVersion']}/namespaces/default/"
                  f"{item['kind'].lower()}s?fieldValidation=Strict", item)

    def token(self, account):
        path = f"{CORE}/serviceaccounts/{account}/token"
        return self.must("POST", path, {"spec": {}})["status"]["token"]

    def rules(self, token, namespace):
        status = self.must("POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
                           {"spec": {"namespace": namespace}}, token=token)["status"]
        return status["resourceRules"] + status["nonResourceRules"]


def apply_manifest(api):
    """Returns the pods' store URL and token, after checking what the token allows."""
    items = list(yaml.safe_load_all(
        (ROOT / "packaging/container/kubernetes-managed.yaml").read_text()))
    for item in items:
        api.create(item)
    pod = next(item for item in items if item["kind"] == "StatefulSet")["spec"]["template"]["spec"]
    token = api.token(pod["serviceAccountName"])
    wait_for(lambda: api.call("GET", MAP, token=token)[0] == 200, "the Role to take effect")

    api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "nobody"}})
    for namespace, expected in (("kube-system", []), ("default", [{
            "verbs": ["get", "update"], "apiGroups": [""], "resources": ["configmaps"],
            "resourceNames": ["henge-topology"]}])):
        everyone = api.rules(api.token("nobody"), namespace)
        assert [rule for rule in api.rules(token, namespace) if rule not in everyone] == expected
    settings = {entry["name"]: entry.get("value") for entry in pod["containers"][0]["env"]}
    return settings["HENGE_TOPOLOGY_STORE"], token


def check_kv_manifest(api):
    """The server accepts it, and its service account may update the ConfigMap that kv is given."""
    manifest = ROOT / "replication/examples/kv/deploy/kubernetes.yaml"
    items = list(yaml.safe_load_all(manifest.read_text()))
    for item in items:
        api.create(item)
    pod = items[-1]["spec"]["template"]["spec"]
    settings = {entry["name"]: entry.get("value") for entry in pod["containers"][0]["env"]}
    path = f"{CORE}/configmaps/" + settings["HENGE_TOPOLOGY_STORE"].removeprefix("kubernetes:///")
    token = api.token(pod["serviceAccountName"])
    wait_for(lambda: api.call("PUT", path, api.must("GET", path), token=token)[0] == 200,
             "kv's Role to take effect")
    # Pods are validated more strictly than their template.
    pod["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data-kv-0"}})
    api.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "kv-0"}, "spec": pod})


def in_a_pod(api, directory, url, token):
    """A private /var/run holds the service account of this test's server, and no other."""
    account = f"{directory}/run/secrets/kubernetes.io/serviceaccount"
    os.makedirs(account)
    shutil.copy(api.tls.ca, f"{account}/ca.crt")
    write_file(f"{account}/namespace", "default")
    write_file(f"{account}/token", token)
    wrapper = ["unshare", "--map-root-user", "--mount", "sh", "-c",
               'mount --bind "$0" /var/run && cd /var/run/secrets/kubernetes.io && '
               'mount --bind -o ro serviceaccount serviceaccount && cd "$OLDPWD" && exec "$1"',
               f"{directory}/run"]
    if subprocess.run([*wrapper, "true"]).returncode != 0:
        print("skipped the pod defaults: needs user namespaces", file=sys.stderr)
        return
    environment = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(api.port)}
    with Driver(environment=environment, wrapper=wrapper) as driver:
        store = driver.open(url)
        assert store.name == f"kubernetes://{api.address}/default/henge-topology"
        replace(store, b"from a pod")
        expect(driver.open(store.name).read(), "OK")
        # With another host and CA, the pod's token is withheld.
        expect(driver.open(store.name, ca=api.tls.ca).read(), "REFUSED", "anonymous")


def check_store(api, driver, directory):
    pod_url, token = apply_manifest(api)
    base = f"kubernetes://{api.address}/default"
    good = {"ca": api.tls.ca, "password": write_file(f"{directory}/token", token)}
    check_conformance(lambda: driver.open(f"{base}/henge-topology", **good))
    in_a_pod(api, directory, pod_url, token)
    proxy = Proxy(api.address, api.tls)
    check_traffic(proxy,
                  driver.open(f"kubernetes://{proxy.address}/default/henge-topology", **good))

    def put_raw(value):
        item = api.must("GET", MAP)
        item["metadata"]["labels"] = {"owner": "operator"}
        item["binaryData"]["topology"] = base64.b64encode(value).decode()
        api.must("PUT", MAP, item)

    store = driver.open(f"{base}/henge-topology", **good)
    check_corruption(
        store, lambda: base64.b64decode(api.must("GET", MAP)["binaryData"]["topology"]), put_raw)
    revision = replace(store, b"kept")
    assert api.must("GET", MAP)["metadata"]["labels"] == {"owner": "operator"}

    expect(driver.open(f"{base}/other", **good).swap("", b"x"), "REFUSED", "Role")
    for wrong, words in ((f"{SECRET}-expired", "401"), (api.token("nobody"), "403")):
        write_file(good["password"], wrong)
        expect(store.swap(revision, b"rejected"), "REFUSED", words)
    write_file(good["password"], "")
    expect(store.swap(revision, b"never sent"), "INVALID", "password_file is empty")
    write_file(good["password"], api.token("henge") + "\n")
    assert store.read()[:3] == ("OK", revision, b"kept")
    api.must("DELETE", MAP)
    expect(store.read(revision), "NOT_FOUND", "default/henge-topology does not exist")
    expect(store.swap("", b"x"), "NOT_FOUND", "create configmap henge-topology --namespace default")

    admin = {"ca": api.tls.ca, "password": write_file(f"{directory}/admin", ADMIN)}
    check_conformance(lambda: driver.open(f"{base}/created", **admin))
    api.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "foreign"},
                "data": {"setting": "value"}})
    expect(driver.open(f"{base}/foreign", **admin).swap("", b"x"), "CORRUPT", "default/foreign")
    expect(driver.open(f"kubernetes://{api.address}/absent/name", **admin).swap("", b"x"),
           "NOT_FOUND", "neither does its namespace")
    api.create({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "none"},
                "spec": {"hard": {"configmaps": "0"}}})
    quota = api.must("GET", f"{CORE}/resourcequotas/none")
    quota["status"] = {"hard": {"configmaps": "0"}, "used": {"configmaps": "0"}}
    api.must("PUT", f"{CORE}/resourcequotas/none/status", quota)
    limited = driver.open(f"{base}/limited", **admin)

    def is_limited():  # admission lags behind the quota
        api.call("DELETE", f"{CORE}/configmaps/limited")
        return limited.swap("", b"x").status == "FULL"

    wait_for(is_limited, "the quota to be reported")
    api.process.kill()
    api.process.wait()
    expect(store.read(timeout_ms=300), "TIMEOUT")


require_programs("kube-apiserver", "etcd", "etcdctl", "openssl")
with tempfile.TemporaryDirectory() as scratch, EtcdCluster(scratch, size=1) as backing:
    server = ApiServer(scratch, backing)
    try:
        wait_for(server.is_ready, "kube-apiserver")
        check_kv_manifest(server)
        with Driver() as store_driver:
            check_store(server, store_driver, scratch)
    except AssertionError:
        subprocess.run(["tail", "-n", "5", f"{scratch}/apiserver.log"])
        raise
    finally:
        server.process.kill()
        server.process.wait()
