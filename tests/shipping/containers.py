#!/usr/bin/python3
"""Runs each image's default command, the compose files and the Kubernetes manifests.

    containers.py BUILD      replays the Dockerfiles with the programs in BUILD
    containers.py --buildah  uses the real images; see tests/shipping/images"""
import json
import os
import re
import shutil
import sys
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import yaml

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import ROOT  # noqa: E402
from tests.harness.namespaces import enter_bridged_network  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402
from tests.harness.waiting import PATIENCE_S, until  # noqa: E402
from tests.harness.web import get  # noqa: E402
from engines import Buildah, Replay, output  # noqa: E402
from manifests import compose_up, documented_steps, kubernetes_apply, kubernetes_pods  # noqa: E402
from project import Container, Project  # noqa: E402

DAEMON, DEPLOY = ROOT / "packaging/container", ROOT / "replication/examples/kv/deploy"
QUORUM = ROOT / "examples/quorum"
DATA = {"/var/lib/kv": "data"}


def replay(build):
    engine = Replay(build)
    engine.build("henge", (DAEMON / "Dockerfile").read_text())
    engine.build("kv", (DEPLOY / "Dockerfile").read_text())
    engine.build("rocks", (DEPLOY / "Dockerfile").read_text(), ENGINE="rocks")
    engine.build("quorum-store", (QUORUM / "Dockerfile").read_text())
    compose = yaml.safe_load((DAEMON / "compose-etcd.yaml").read_text())
    engine.build("etcd", compose["x-etcd"]["build"]["dockerfile_inline"])
    return engine


def fails(container, code, message):
    assert container.start().wait() == code and message in container.log(), container.hostname


def exposed_ports(container):
    lines = output(*container.wrap(["ss", "-Hlntu"])).splitlines()
    return {line.split()[4] for line in lines if not line.split()[4].startswith("127.0.0.1:")}


def create_password(project, volume):
    """It belongs to the containers' user, like the key next to it."""
    path = project.directory / volume / "password"
    path.write_text("secret\n")
    path.chmod(0o600)
    shutil.chown(path, path.with_name("cluster.key").stat().st_uid)


def create_key(project, volume):
    Container(project, "henge", "keygen", volumes={"/etc/henge": volume},
              entrypoint=["henge", "keygen", "/etc/henge/cluster.key"]).start().await_exit()
    if volume == "kv":  # its Secret also has the clients' password
        create_password(project, volume)


def daemon(project):
    fails(Container(project, "henge", "keyless"), 2, "/etc/henge/cluster.key")
    create_key(project, "key")
    node = Container(project, "henge", "node", volumes={"/etc/henge": "key"}).start()
    node.await_success(*node.config["Healthcheck"]["Test"][1:])
    assert f"{node.host}:7946" in node.execute("henge", "members").stdout
    node.terminate()


def single_member(project, image):
    """The guide's command, and then a new container with the same volume and another password."""
    port, path, variable, documented = re.search(
        r"docker run -d -p \d+:(\d+) -v kv:(\S+) -e (\w+)=(\S+) kv\n",
        (DEPLOY / "README.md").read_text()).groups()
    for count, password in enumerate((documented, "#a:b c%s\\n$d"), 1):
        server = Container(project, image, f"single{count}", environment={variable: password},
                           volumes={path: "data"}).start()
        server.await_log("as a single member")
        assert exposed_ports(server) == {f"0.0.0.0:{port}"}
        with Client(int(port), server.host) as client:
            assert client("incr", "visits").startswith("-NOAUTH")
            assert client("auth", "wrong").startswith("-WRONGPASS")
            assert client("auth", password) == "OK"
            assert client("eval", "return redis.call('incr', KEYS[1])", 1, "visits") == count
        server.terminate()
        assert password not in server.log()
    assert (project.directory / f"data/standalone-{image}").is_dir()


def no_password(project, image):
    for environment in ({}, {"SINGLE_MEMBER_PASSWORD": ""}):
        server = Container(project, image, "closed", environment=environment).start()
        server.await_log("as a single member")
        assert not exposed_ports(server) and "set SINGLE_MEMBER_PASSWORD" in server.log()
        assert output(*server.wrap(["redis-cli", "incr", "visits"])) == "1"
        server.terminate()
    for password in (" ", "one\ntwo"):
        fails(Container(project, image, "bad", environment={"SINGLE_MEMBER_PASSWORD": password}),
              2, "must not contain")


def cluster_member(project, image):
    """The default command also runs a member of a cluster, which never starts as a single one."""
    def member(environment):
        return Container(project, image, "member", environment=environment,
                         volumes=DATA | {"/etc/kv": "key"})

    create_key(project, "key")
    settings = {"HENGE_KEY_FILE": "/etc/kv/cluster.key", "HENGE_BIND": "eth0:7946",
                "HENGE_DATA_DIR": "/var/lib/kv", "HENGE_TOPOLOGY_STORE": "file:///etc/kv/topology",
                "HENGE_TOPOLOGY_REPLICAS": "1", "HENGE_TOPOLOGY_INIT_MEMBERS": "1"}
    password = {"SINGLE_MEMBER_PASSWORD": "secret"}
    fails(member(settings | password), 2, "cannot be combined")
    fails(member({"HENGE_DATA_DIR": "/var/lib/kv"} | password), 1, "cannot start")
    fails(member(settings), 1, "requires no credentials")
    create_password(project, "key")
    server = member(settings | {"KV_PASSWORD_FILE": "/etc/kv/password"}).start()
    check_store([server])
    server.terminate()
    assert "single member" not in server.log()
    for environment in ({}, password):
        fails(member(environment), 1, "did not create as a standalone server")


def check_store(members):
    for count, member in enumerate(members, 1):
        member.await_log("port 6379")
        password = member.execute("cat", member.environment["KV_PASSWORD_FILE"]).stdout.strip()
        with Client(6379, member.host) as client:
            assert client("incr", "visits").startswith("-NOAUTH")
            assert client("auth", password) == "OK"
            assert (reply := client("incr", "visits")) == count, reply


def check_cluster(path, containers, prefix, size):
    members = [each for name, each in containers.items() if re.fullmatch(prefix + r"\d", name)]
    first = members[0]
    first.await_success("henge", "wait", "--alive", str(size), "--timeout", "10")
    if "HENGE_TOPOLOGY_STORE" in first.environment:
        first.await_success("henge", "wait", "--settled", "--timeout", "10")
    until(lambda: get(first.host, 7980, "/")[0] != 200 and "no status page")
    for name, words in documented_steps(path)[1]:  # kubernetes_apply has run the earlier ones
        containers[name].await_success(*words)
    if path.parent == DEPLOY:
        check_store(members)
    for container in containers.values():
        container.check()
    members[-1].terminate()


def compose(project, path, prefix, size):
    check_cluster(path, compose_up(project, path), prefix, size)


def kubernetes(project, path, name, size):
    create_key(project, name)
    check_cluster(path, kubernetes_apply(project, path), f"{name}-", size)


def kubernetes_storage(project, path):
    """A stopped pod keeps its keys, unless it was drained as the manifest describes."""
    create_key(project, "henge")
    pods = kubernetes_apply(project, path)
    check_cluster(path, pods, "henge-", 6)
    pods["henge-4"].await_success("henge", "drain")
    pods["henge-4"].terminate()

    def owners():
        ring = json.loads(pods["henge-0"].execute("henge", "ring", "--json").stdout)
        return sorted(member["name"] for member in ring["members"])

    until(lambda: (names := owners()) != [f"henge-{i}" for i in (0, 1, 2, 3, 5)] and names)


def kubernetes_sidecar(project, path):
    """A pod is ready only while its server answers, and that needs a password."""
    create_key(project, "henge")
    pod = kubernetes_apply(project, path)["henge-0"]
    with Client(6379, pod.host) as client:
        assert client("incr", "visits").startswith("-NOAUTH")
        assert client("auth", "henge-redis.password") == "OK"
        assert client("incr", "visits") == 1
    probe = pod.spec["readinessProbe"]
    pod.running["server"].terminate()
    until(lambda: get(pod.host, 7980, probe["httpGet"]["path"])[0] != 503 and "still ready")
    pod.start_other("server")
    pod.await_handler(probe)


def kubernetes_quorum(project, path):
    """A pod serves keys to clients with the token, and is unready without a majority."""
    def status(method, token):
        with closing(HTTPConnection(first.host, 8000, PATIENCE_S)) as connection:
            connection.request(method, "/key",
                               headers={"Authorization": f"Bearer {token}"} if token else {})
            return connection.getresponse().status

    fails(Container(project, "quorum-store", "open"), 2, "set STORE_TOKEN")
    create_key(project, "store")
    pods = kubernetes_apply(project, path)
    check_cluster(path, pods, "store-", 5)
    first = pods["store-0"]
    token = first.environment["STORE_TOKEN"]
    for wrong in None, token[:-1], token * 2, token.upper():
        assert {status(method, wrong) for method in ("GET", "PUT", "DELETE")} == {401}, wrong
    until(lambda: (code := status("GET", token)) != 404 and code)
    for name in ("store-1", "store-2"):
        pods[name].close()
    probe = first.spec["readinessProbe"]["httpGet"]
    until(lambda: get(first.host, probe["port"], probe["path"])[0] != 503 and "still ready")


def check_rollout_pause(path):
    """Kubernetes 1.33 ignores minReadySeconds if pods start in parallel, as they have to."""
    for item in yaml.safe_load_all(path.read_text()):
        if item["kind"] == "StatefulSet":
            spec = item["spec"]
            assert spec["podManagementPolicy"] == "Parallel" and "minReadySeconds" not in spec, path
            hook = spec["template"]["spec"]["containers"][0]["lifecycle"]["preStop"]
            assert "sleep 5" in " ".join(hook["exec"]["command"]), path


def zone_of(pod):
    pod.await_success("henge", "info")
    return json.loads(pod.execute("henge", "info", "--json").stdout)["zone"]


def kubernetes_zones(project, path, name):
    """A cluster that has started without zones gets none, and a pod needs a majority."""
    create_key(project, name)
    *_, first, added, mistyped = kubernetes_pods(project, path)
    assert "no_majority" in first.spec["readinessProbe"]["httpGet"]["path"]
    mistyped.environment["USE_ZONES"] = "false"
    fails(mistyped, 2, "must be yes or no")
    first.environment["HENGE_ZONE"] = ""
    first.start().await_handler(first.spec["livenessProbe"])
    assert zone_of(added.start()) == ""
    added.terminate()
    first.terminate()
    assert zone_of(added.start()) == ""


def kubernetes_lost_zone(project, path, name):
    """A pod without a zone does not join a cluster that has them."""
    create_key(project, name)
    *_, first, added = kubernetes_pods(project, path)
    first.start().await_handler(first.spec["livenessProbe"])
    added.environment["HENGE_ZONE"] = ""
    fails(added, 2, "label its node")


SCENARIOS = [
    (daemon,),
    *((scenario, image) for image in ("kv", "rocks")
      for scenario in (single_member, no_password, cluster_member)),
    (compose, DAEMON / "compose.yaml", "n", 5),
    (compose, DAEMON / "compose-etcd.yaml", "n", 5),
    (compose, DEPLOY / "compose.yaml", "kv", 3),
    (kubernetes, DAEMON / "kubernetes.yaml", "henge", 5),
    (kubernetes_storage, DAEMON / "kubernetes-storage.yaml"),
    (kubernetes_sidecar, DAEMON / "kubernetes-sidecar.yaml"),
    *((kubernetes_zones, DAEMON / f"kubernetes-{each}.yaml", "henge")
      for each in ("storage", "sidecar", "managed")),
    (kubernetes_zones, DEPLOY / "kubernetes.yaml", "kv"),
    (kubernetes_lost_zone, DAEMON / "kubernetes-storage.yaml", "henge"),
    (kubernetes, DAEMON / "kubernetes-managed.yaml", "henge", 5),
    (kubernetes, DEPLOY / "kubernetes.yaml", "kv", 6),
    (kubernetes_quorum, QUORUM / "kubernetes.yaml"),
]


def main():
    build = None if sys.argv[1] == "--buildah" else os.path.realpath(sys.argv[1])
    require_programs("redis-cli", "redis-server",
                     *(["dpkg", "etcd"] if build else ["buildah"]))
    for directory in DAEMON, DEPLOY, QUORUM:
        for path in directory.glob("kubernetes*.yaml"):
            check_rollout_pause(path)
    os.umask(0o022)
    enter_bridged_network()
    engine = replay(build) if build else Buildah()
    for scenario, *arguments in SCENARIOS:
        print(scenario.__name__, *arguments[:1], flush=True)
        with Project(engine) as project:
            scenario(project, *arguments)


main()
