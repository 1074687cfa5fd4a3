#!/usr/bin/env python3
"""Idle, slow and vanished clients must not keep a health probe waiting.

Instead of measuring time, the tests check that the probe is answered while the most recent of the
other clients is still connected. A server that waits for their timeouts has closed it by then.

Exit codes: 0 passed, 1 failed, 77 henge-http was not built.
"""
import os
import re
import resource
import select
import socket
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from tests.harness import TOOLS  # noqa: E402
from tests.harness.daemons import DEADLINE_S, DaemonTest  # noqa: E402

CLIENTS = 320  # more than the server keeps
REQUEST = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"


def is_closed(client):
    watch = select.poll()
    watch.register(client, select.POLLRDHUP)
    return bool(watch.poll(0))


class HttpClients(DaemonTest):
    def serve(self, **popen):
        self.start("n1", "--http", "0", **popen)
        self.port = int(re.search(r"http://127.0.0.1:(\d+)/", self.read("n1.log"))[1])
        self.probe()

    def connect(self, text):
        client = socket.create_connection(("127.0.0.1", self.port), DEADLINE_S)
        self.addCleanup(client.close)
        client.sendall(text)
        return client

    def probe(self):
        client = self.connect(REQUEST)
        self.assertIn(b" 200 ", client.recv(4096))
        return client

    def expect_oldest_replaced(self, clients):
        self.probe()
        self.assertFalse(is_closed(clients[-1]))
        self.until("the oldest client is disconnected", lambda: is_closed(clients[0]))
        # Timeouts close all clients of a batch together; replacement closes one per newcomer.
        self.assertFalse(is_closed(clients[-30]))

    def test_silent_clients(self):
        self.serve()
        clients = [self.connect(b"") for _ in range(CLIENTS)]
        self.expect_oldest_replaced(clients)
        self.assertFalse(is_closed(clients[-200]))

    def test_incomplete_requests(self):
        self.serve()
        clients = [self.connect(REQUEST[:-2]) for _ in range(CLIENTS)]
        self.expect_oldest_replaced(clients)
        self.assertFalse(is_closed(clients[-200]))

    def test_idle_keep_alive_clients(self):
        self.serve()
        clients = [self.probe() for _ in range(CLIENTS)]
        self.expect_oldest_replaced(clients)
        self.assertFalse(is_closed(clients[-200]))

    def test_an_active_client_is_kept(self):
        self.serve()
        active = self.connect(b"")
        for index in range(CLIENTS):
            self.probe()
            if index % 50 == 0:
                active.sendall(b"HEAD" + REQUEST[3:])
                self.assertIn(b" 200 ", active.recv(4096))
        self.assertFalse(is_closed(active))

    def test_few_descriptors(self):
        self.serve(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (160, 160)))
        clients = [self.connect(b"") for _ in range(CLIENTS)]
        self.expect_oldest_replaced(clients)
        self.assertFalse(is_closed(clients[-100]))


if __name__ == "__main__":
    if not os.access(TOOLS + "/henge-http", os.X_OK):
        print("skipped: needs the program henge-http", file=sys.stderr)
        sys.exit(77)
    unittest.main()
