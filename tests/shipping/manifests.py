"""Starts the containers of a compose file or a Kubernetes manifest, with their commands, variables,
volumes and probes. Published ports, security options and restart policies are not applied."""
import re
import subprocess

import yaml

from engines import new_directory
from tests.harness.waiting import until
from tests.harness.web import get
from project import Container

COMPOSE_KEYS = {"image", "build", "hostname", "entrypoint", "command", "environment", "volumes",
                "depends_on", "pull_policy", "ports", "read_only", "cap_drop", "restart",
                "stop_grace_period"}


def documented_steps(path):
    """The commands that a file's instructions run in its containers, each with the container's
    name. Returns those up to the one that initializes the cluster, if any does, and the rest."""
    text, prefix = path.read_text(), "# .*"
    if "README.md in this directory has the commands" in text:
        text, prefix = path.with_name("README.md").read_text(), "    .*kubectl"
    steps = [(name, command.split()) for name, command in
             re.findall(rf"(?m)^{prefix} exec (\S+) (?:-- )?([^;\n]*)", text)]
    count = next((at for at, (_, words) in enumerate(steps, 1) if words[-1] == "init"), 0)
    return steps[:count], steps[count:]


def compose_up(project, path):
    """Returns the containers that keep running, by the names of their services."""
    document = yaml.safe_load(path.read_text())
    containers, jobs = {}, set()
    for name, service in document["services"].items():
        if parent := service.pop("extends", None):
            inherited = yaml.safe_load((path.parent / parent["file"]).read_text())["services"]
            service = inherited[parent["service"]] | service
        assert set(service) <= COMPOSE_KEYS, f"not implemented: {set(service) - COMPOSE_KEYS}"
        volumes = {each.split(":")[1]: each.split(":")[0] for each in service["volumes"]}
        assert set(volumes.values()) <= set(document["volumes"]), volumes
        containers[name] = Container(
            project, "etcd" if "build" in service else service["image"],
            service.get("hostname", name), entrypoint=service.get("entrypoint"),
            arguments=[word.replace("$$", "$") for word in service.get("command", [])],
            environment=service.get("environment", {}), volumes=volumes)
        jobs |= set(service.get("depends_on", ()))
    for job in jobs:
        containers.pop(job).start().await_exit()
    return {name: container.start() for name, container in containers.items()}


def secret_of(variable):
    """The value of a variable that comes from a Secret, which a pod must not start without."""
    reference = variable["valueFrom"]["secretKeyRef"]
    assert not reference.get("optional"), reference
    return f"{reference['name']}.{reference['key']}"


class Pod(Container):
    def __init__(self, project, workload, index, services):
        name, template = f"{workload['metadata']['name']}-{index}", workload["spec"]["template"]
        self.spec, *others = template["spec"]["containers"]
        self.others = {each["name"]: each for each in others}
        declared = {each["name"]: each["secret"]["secretName"] if "secret" in each else None
                    for each in template["spec"].get("volumes", [])}
        declared |= {each["metadata"]["name"]: None
                     for each in workload["spec"].get("volumeClaimTemplates", [])}
        volumes = {each["mountPath"]:
                   declared[each["name"]] or project.writable_volume(f"{name}-{each['name']}")
                   for each in self.spec.get("volumeMounts", [])}
        super().__init__(
            project, self.spec["image"], name, entrypoint=self.spec.get("command"),
            arguments=self.spec.get("args"),
            volumes=volumes | {"/mnt": project.writable_volume("store")},
            aliases=[each["metadata"]["name"] for each in services
                     if each["spec"]["selector"].items() <= template["metadata"]["labels"].items()])
        fields = {"metadata.name": name, "status.podIP": self.host, "spec.nodeName": f"node{index}",
                  "metadata.labels['topology.kubernetes.io/zone']": "abc"[index % 3]}
        for each in self.spec.get("env", []):
            field = each.get("valueFrom", {}).get("fieldRef")
            value = fields[field["fieldPath"]] if field else each.get("value") or secret_of(each)
            # The test store_kubernetes covers the ConfigMap, with a real API server.
            self.environment[each["name"]] = value.replace("kubernetes:///", "file:///mnt/")

    def await_handler(self, handler):
        """Runs a probe or a lifecycle hook until it succeeds."""
        if "exec" in handler:
            self.await_success(*handler["exec"]["command"])
            return
        ports = {each["name"]: each["containerPort"] for each in self.spec.get("ports", [])}
        port, path = handler["httpGet"]["port"], handler["httpGet"]["path"]
        until(lambda: self.check() or
              (reply := get(self.host, ports.get(port, port), path))[0] != 200 and (path, reply))

    def await_probes(self, *names):
        for name in names:
            if name in self.spec:
                self.await_handler(self.spec[name])

    def start_other(self, name):
        """Starts another container of the pod. Unless it has the pod's image, it runs this
        machine's program of that name, as its user and with a new directory for its volume."""
        spec = self.others[name]
        words = spec["command"]
        secrets = {each["name"]: secret_of(each) for each in spec.get("env", [])}
        for variable, value in secrets.items():
            words = [word.replace(f"$({variable})", value) for word in words]
        if spec["image"] == self.spec["image"]:
            command = self.command(["env", *map("=".join, secrets.items()), *words])
        else:
            mount, = spec["volumeMounts"]
            directory = new_directory()
            directory.chmod(0o777)
            user = spec["securityContext"]["runAsUser"]
            command = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups",
                       *(directory if word == mount["mountPath"] else word for word in words)]
        return subprocess.Popen(self.wrap(command), stdin=subprocess.DEVNULL,
                                stdout=subprocess.DEVNULL)

    def run_hook(self, name):
        if hook := self.spec.get("lifecycle", {}).get(name):
            self.await_handler(hook)

    def terminate(self):
        self.run_hook("preStop")
        super().terminate()


def kubernetes_pods(project, path):
    """Returns pods that have not been started. A Secret is the volume of its name."""
    items = list(yaml.safe_load_all(path.read_text()))
    services = [item for item in items if item["kind"] == "Service"]
    return [Pod(project, item, index, services) for item in items
            if item["kind"] in ("StatefulSet", "Deployment")
            for index in range(item["spec"]["replicas"])]


def initialize(pods, steps):
    """A store's pods are unready until then, but the kubelet must have no reason to kill them."""
    *waits, (name, words) = steps
    for pod in pods.values():
        pod.await_probes("startupProbe", "livenessProbe")
    for waiter, wait in waits:
        pods[waiter].await_success(*wait)
    done = pods[name].execute(*words)  # the instructions do not repeat it
    assert done.returncode == 0, done


def kubernetes_apply(project, path):
    """Returns the pods by name, once they pass their probes."""
    pods = {pod.hostname: pod for pod in kubernetes_pods(project, path)}
    for pod in pods.values():
        pod.start()
        pod.running = {name: pod.start_other(name) for name in pod.others}
    if steps := documented_steps(path)[0]:
        initialize(pods, steps)
    for pod in reversed(pods.values()):  # kv-guard comes first, and probes the others
        pod.run_hook("postStart")
        pod.await_probes("startupProbe", "livenessProbe", "readinessProbe")
    return pods
