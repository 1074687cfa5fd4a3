"""A stand-in for henge-http that serves the page's own files, and a made-up storage cluster of
1,000 members. Three of them stand out, one is down, and ten do not report."""
import http.server
import json
import math
import random
import threading
import time
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "tools/http/page"
NAMES = [f"kv-{number}" for number in range(1000)]
SLOW, HOT, FULL, DOWN = "kv-617", "kv-803", "kv-999", "kv-444"
GIB = 1 << 30


def rates(per_s, p99_us):
    return {"per_s": per_s, "failed_per_s": 0, "mean_us": p99_us // 4, "p50_us": p99_us // 5,
            "p99_us": p99_us}


def member_load(name, vary):
    member = {"name": name, "zone": zone_of(name), "flags": [], "notes": [], "slow_at": []}
    if name == DOWN or name.endswith("50"):
        return member | {"has_data": False, "reason": "it has no operator interface"}
    member |= {"has_data": True, "operations_per_s": vary(20000), "sync_us": vary(900),
               "reads": rates(16000, vary(950)), "writes": rates(4000, vary(4800)),
               "keys": vary(1200000000), "key_count": "estimated", "capacity_bytes": 2000 * GIB,
               "stored_bytes": vary(900 * GIB), "free_bytes": vary(1000 * GIB)}
    return member | {
        SLOW: {"flags": ["slow"], "slow_at": ["writes"],
               "writes": rates(4000, 98000) | {"p99_us": "Infinity"},
               "notes": ["writes take 41 ms (median 1.2 ms)"]},
        HOT: {"flags": ["hot"], "operations_per_s": 95000,
              "notes": ["95.0k operations/s (median 20.0k)"]},
        FULL: {"flags": ["nearly_full"], "free_bytes": 90 * GIB,
               "notes": ["90.0 GiB of 2.0 TiB free"]},
    }.get(name, {})


def zone_of(name):
    return f"zone-{int(name[3:]) % 3}"


def load():
    generator = random.Random(1)

    def vary(value):
        return int(value * generator.uniform(0.9, 1.1))

    members = [member_load(name, vary) for name in NAMES]
    reporting = sum(member["has_data"] for member in members)
    samples = [[int(time.time()) - 5 * age, reporting - (300 < age < 340),
                (890000 - 20 * age) * GIB, vary(14e6 + 2e6 * math.cos(age / 100)), vary(190),
                vary(950), vary(4e6), vary(960), "Infinity" if age == 9 else vary(4800),
                700 * (age < 10)] for age in reversed(range(720))]
    columns = ["time_s", "members", "stored_bytes", "reads_per_s", "read_p50_us", "read_p99_us",
               "writes_per_s", "write_p50_us", "write_p99_us", "failed_per_s"]
    return {"is_storage": True, "refresh_ms": 10000, "members_count": len(NAMES),
            "reporting": reporting, "members": members, "keys": 396 * 10**9,
            "key_count": "estimated", "capacity_bytes": 1978000 * GIB,
            "stored_bytes": 890000 * GIB, "free_bytes": 989000 * GIB,
            "reads": rates(16000000, 950), "writes": rates(4000000, 4800) | {"failed_per_s": 700},
            "read_bytes_per_s": 8 * GIB, "written_bytes_per_s": 2 * GIB,
            "hot_keys": [{"member": HOT, "key": "<img src=x>", "operations_per_s": 75000,
                          "writes_per_s": 0, "percent": 78}],
            "history": {"period_ms": 5000, "columns": columns, "samples": samples}}


def documents():
    topology = {"is_managed": True, "is_settled": True, "epoch": 9, "replicas": 3, "down": 1,
                "members_count": len(NAMES), "catching_up": 0, "store": "ok", "coordinator": "kv-0"}
    members = [{"name": name, "zone": zone_of(name), "status": "ALIVE", "ring_state": "active",
                "address": "192.0.2.1:7946", "role": "", "metadata": {}, "rtt_us": 200,
                "attention": "ok", "problems": []}
               for name in NAMES if name != DOWN]
    roster = [{"name": name, "zone": zone_of(name), "status": "DOWN" if name == DOWN else "UP",
               "state": "down" if name == DOWN else "up",
               "attention": "critical" if name == DOWN else "ok"} for name in NAMES]
    ring = [{"name": name, "zone": zone_of(name), "share": 0.001, "replica_share": 0.003}
            for name in NAMES]
    return {"overview": {"name": "kv-0", "members_alive": len(members), "level": "OK",
                         "ring_fingerprint": "0" * 16, "conditions": [], "findings": [],
                         "topology": topology, "view_number": 1, "time_ms": 1000 * time.time()},
            "members": {"members": members}, "ring": {"members": ring}, "load": load(),
            "circle": {"members": NAMES, "parts": list(range(len(NAMES)))},
            "topology": topology | {"members": roster}, "topology/history": {"history": []},
            "events": {"events": []}, "history": {"samples": []}}


class Handler(http.server.SimpleHTTPRequestHandler):
    def __init__(self, *arguments):
        super().__init__(*arguments, directory=PAGE)

    def do_GET(self):
        if not self.path.startswith("/api/"):
            return super().do_GET()
        self.send_response(200)
        self.end_headers()
        name = self.path.split("?")[0].removeprefix("/api/")
        self.wfile.write(json.dumps(self.server.documents[name]).encode())

    def log_message(self, *_):
        pass


def serve():
    """Returns the URL. The server ends with the process."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.documents = documents()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}/"
