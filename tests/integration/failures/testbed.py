"""Real daemons, one per network namespace, and what an operator can see of each."""
import json
import threading

from tests.harness import web
from tests.harness.daemons import Daemon, henge
from tests.harness.namespaces import create_bridge, pin_neighbors, shell
from tests.harness.waiting import wait_for

HOSTS_MAX = 12


def create_key(path):
    assert henge("keygen", path).returncode == 0


def await_condition(condition, description):
    """Polls slowly, because all scenarios run concurrently."""
    wait_for(condition, description, interval_s=0.5)


class Node(Daemon):
    """Cluster traffic uses 10.0.0.N. HTTP uses 10.1.0.N, a management address that never fails."""

    def __init__(self, number, settings):
        super().__init__(f"n{number}", host=f"10.0.0.{number}")
        self.management = f"10.1.0.{number}"
        self.settings = {"name": self.name, "bind": f"{self.host}:7946", "key_file": "/run/key",
                         "join": "10.0.0.1:7946,10.0.0.2:7946",
                         "http": f"{self.management}:7980"} | settings
        self.is_scraped = False
        pin_neighbors(self.name, number, HOSTS_MAX)
        shell(f"ip -n {self.name} address add {self.management}/24 dev wire")

    def start(self, is_scraped=True):
        with open(f"{self.name}.conf", "w") as file:
            for key, value in self.settings.items():
                for item in value if isinstance(value, list) else [value]:
                    print(key, "=", item, file=file)
        super().start("--config", f"{self.name}.conf")
        self.is_scraped = is_scraped

    def run(self, *words):
        result = self.henge(*words)
        assert result.returncode == 0, f"{self.name}: henge {' '.join(words)}: {result.stderr}"

    def get(self, path):
        """Returns the HTTP status and the body, or (None, "") if the node does not answer."""
        return web.get(self.management, 7980, path, 10)

    def info(self):
        status, body = self.get("/api/info")
        return json.loads(body) if status == 200 else {}

    def is_in_sync(self, size):
        info = self.info()
        return info.get("members_alive") == size and info["agreement_permille"] == 1000


class Testbed:
    def __init__(self, size):
        self.size = size
        self.nodes = []
        self.errors = []
        self.is_unharmed = False  # the injected fault turned out to have no effect
        create_bridge()
        shell("ip address add 10.1.0.254/24 dev switch")
        create_key("key")

    def add(self, **settings):
        """Creates a host for another node, without starting the node."""
        self.nodes.append(Node(len(self.nodes) + 1, settings))
        return self.nodes[-1]

    def form(self, count=None, **settings):
        return self.start([self.add(**settings) for _ in range(count or self.size)])

    def start(self, nodes):
        """Starts the nodes and returns them once they are a healthy cluster."""
        for node in nodes:
            node.start()
        self.wait_until_healthy(nodes)
        return nodes

    @staticmethod
    def wait_until_healthy(nodes):
        await_condition(lambda: all(node.is_in_sync(len(nodes))
                                    and not node.info().get("conditions")
                                    for node in nodes), "a healthy cluster")

    def repeat(self, action):
        """Calls action() over and over until the scenario ends. The action must sleep."""
        def loop():
            try:
                while True:
                    action()
            except Exception as error:
                self.errors.append(error)

        threading.Thread(target=loop, daemon=True).start()
