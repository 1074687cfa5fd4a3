#!/usr/bin/env python3
"""Compiles the router of docs/embedding.md, and runs it against servers that move and crash."""
import os
import re
import select
import socket
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import DaemonTest  # noqa: E402
from tests.harness.process import Process  # noqa: E402

KEYS = "abcdefghijklmnopqrstuvwxyz"  # of one byte each, so that they need no framing
MAIN = r"""
/* Sends each line of input as a batch of keys, and prints the names in its hints. */
int main(int argc, char **argv) {
    struct router *router = calloc(1, sizeof(*router));
    struct request requests[BATCH_MAX];
    char line[BATCH_MAX];
    if (argc != 2 || (router->node = start_node(argv[1])) == NULL ||
        henge_reader_create(router->node, "router", &router->reader) != HENGE_OK) {
        return 1;
    }
    while (fgets(line, sizeof(line), stdin) != NULL) {
        size_t count = 0;
        for (; line[count] != '\n'; count++) {
            requests[count] = (struct request){.key = &line[count], .key_bytes = 1};
        }
        send_batch(router, requests, count);
        puts("");
        fflush(stdout);
    }
}

void __real_henge_node_hint_failure(struct henge_node *node, const char *name);
void __wrap_henge_node_hint_failure(struct henge_node *node, const char *name) {
    printf("%s ", name);
    __real_henge_node_hint_failure(node, name);
}
"""


class Server:
    """The service next to a daemon."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.sockets = [self.listener]
        self.accepted = 0

    def receive(self):
        keys = ""
        for ready in select.select(self.sockets, [], [], 0)[0]:
            if ready is self.listener:
                self.sockets.append(ready.accept()[0])
                self.accepted += 1
            else:
                keys += ready.recv(65536).decode()
        return keys

    def close(self):
        while self.sockets:
            self.sockets.pop().close()


class GuideRouter(DaemonTest):
    def start_server(self, name):
        server = self.servers[name] = Server()
        self.addCleanup(server.close)
        self.start(name, "--meta", f"port={server.listener.getsockname()[1]}")

    def start_router(self):
        guide = (ROOT / "docs/embedding.md").read_text()
        blocks = re.findall(r"```c\n(.*?)```", guide, re.DOTALL)
        library = os.path.dirname(TOOLS)
        subprocess.run(["cc", "-Wall", "-Werror", "-xc", "-", f"-I{ROOT}/include", f"-L{library}",
                        "-lhenge", f"-Wl,-rpath,{library},--wrap=henge_node_hint_failure",
                        "-o", self.path("router")],
                       input="".join(blocks) + MAIN, text=True, check=True)
        Path(self.path("router.conf")).write_text(
            "preset = local\nname = router\nbind = 127.0.0.1:0\ninsecure = yes\nweight = 0\n"
            f"join = {self.json('n1', 'info')['address']}\n")
        process = Process("router")
        self.addCleanup(process.close)
        self.router = process.launch([self.path("router"), self.path("router.conf")],
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(self.router.stdout.close)
        self.addCleanup(self.router.stdin.close)

    def first_live_owner(self, key):
        owners = self.request("n1", verb="lookup", key=key, count=3)["owners"]
        return next(owner["name"] for owner in owners if owner["name"] in self.servers)

    def keys_reach_their_owners(self):
        print(KEYS, file=self.router.stdin, flush=True)
        self.hinted.update(self.router.stdout.readline().split())
        received = {key: name for name, server in self.servers.items() for key in server.receive()}
        self.last_seen = str(received)
        return (set(received.values()) == set(self.servers)
                and received == {key: self.first_live_owner(key) for key in KEYS})

    def test_connections_follow_the_members(self):
        self.servers, self.hinted = {}, set()
        for name in ("n1", "n2", "n3"):
            self.start_server(name)
        self.start_router()
        self.until("the first routes", self.keys_reach_their_owners)

        # The old connection stays usable, so only the endpoint's ID reveals the restart.
        self.daemons["n2"].terminate()
        self.daemons["n2"].wait()
        self.start_server("n2")
        self.until("routes to the new n2", self.keys_reach_their_owners)

        self.servers.pop("n3").close()
        self.until("a hint", lambda: not self.keys_reach_their_owners() and self.hinted)
        self.daemons["n3"].kill()
        self.until("routes around n3", self.keys_reach_their_owners)
        self.assertEqual(self.hinted, {"n3"})
        self.assertEqual(self.servers["n1"].accepted, 1)


if __name__ == "__main__":
    unittest.main()
