#!/usr/bin/env python3
"""bench_engine_store.py PORT DEFECT: a store with the quorum example's interface, and one defect.

    loses      acknowledges the writes of one key, but does not store them
    revives    acknowledges deletions, but keeps the keys
    is-stale   keeps the first value of each key
    is-unsure  is correct: every third write takes effect, although it is reported to have failed
"""
import itertools
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PORT, DEFECT = int(sys.argv[1]), sys.argv[2]
values: dict[str, bytes] = {}
victim: dict[str, str] = {}
writes = itertools.count()


class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def acknowledge(self):
        self.respond(503 if DEFECT == "is-unsure" and next(writes) % 3 == 0 else 200)

    def do_GET(self):
        self.respond(200 if self.path in values else 404, values.get(self.path, b""))

    def do_PUT(self):
        value = self.rfile.read(int(self.headers["Content-Length"]))
        is_dropped = (DEFECT == "loses" and self.path == victim.setdefault("key", self.path) or
                      DEFECT == "is-stale" and self.path in values)
        if not is_dropped:
            values[self.path] = value
        self.acknowledge()

    def do_DELETE(self):
        if DEFECT != "revives":
            values.pop(self.path, None)
        self.acknowledge()

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer((os.environ["BENCH_IP"], PORT), Handler).serve_forever()
