#!/usr/bin/env python3
"""load.py PROGRAM: `henge load` names a hot key, and the HTTP port does so only with http_keys. The
metrics have what the dashboard needs. load_scenario.py adds a slow member and a full disk."""
import json
import os
import re
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
sys.path.insert(0, str(ROOT))
from replication.tests.harness.kv import KvCluster  # noqa: E402
from tests.harness.waiting import until, wait_for  # noqa: E402
from tests.harness.web import fetch  # noqa: E402

KEYS = 500
HOT = b'hushed\x00\xff\x1b"\\' + b"x" * 200
SHOWN = r"hushed\x00\xff\x1b\x22\x5c" + "x" * 85 + r"\..."


def load_of(member):
    done = member.henge("load", "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def over_http(port):
    """Returns None while the members are being asked."""
    load = json.loads(fetch("127.0.0.1", port, "/api/load")[1])
    return None if load.get("is_pending") else load


def check_privacy(port):
    routes = re.findall(r'\{"(/[\w/-]+)", \w+_answer\}', (ROOT / "tools/http/routes.c").read_text())
    assert {"/metrics", "/api/load", "/api/events"} <= set(routes), routes
    for route in routes:
        assert "hushed" not in fetch("127.0.0.1", port, route + "?with_keys=true")[1], route


def check_metrics(port):
    text = fetch("127.0.0.1", port, "/metrics")[1]
    samples = dict(re.findall(r"^(henge_\S+) (\S+)$", text, re.MULTILINE))
    labels = '{node="kv-0",operation="put"'
    assert samples[f"henge_replica_operation_seconds_count{labels}}}"] == str(KEYS + 1)
    assert samples[f'henge_replica_operation_seconds_bucket{labels},le="+Inf"}}'] == str(KEYS + 1)
    assert f'henge_replica_primary_seconds_bucket{labels},le="0.00025"}}' in samples
    assert samples[f"henge_replica_operation_failures_total{labels}}}"] == "0"
    assert samples['henge_replica_keys{node="kv-0"}'] == str(KEYS + 1)
    queries = "".join(path.read_text() for path in (ROOT / "packaging/prometheus").iterdir())
    exported = {name.split("{")[0] for name in samples}
    missing = set(re.findall(r"henge_replica_\w+", queries)) - exported
    assert not missing, missing


def check_increments(cluster, ports):
    """Their replies are not reads."""
    def read_bytes():
        pages = [fetch("127.0.0.1", port, "/metrics")[1] for port in ports]
        return [re.search(r"\nhenge_replica_read_bytes_total.*", page)[0] for page in pages]

    before = read_bytes()
    assert cluster.members[0].ask.pipeline([("incr", "n"), ("del", "n")]) == [1, 1]
    assert read_bytes() == before


def check(cluster):
    private, _, silent = cluster.members
    ports = [member.read_http_port() for member in cluster.members]
    check_increments(cluster, ports)
    private.ask.write({f"key{number}": "value" for number in range(KEYS)})
    hot = next(key for key in (HOT + b"%03d" % number for number in range(1000))
               if "kv-2" not in private.ask("primary", key))
    assert private.ask("set", hot, "value") == "OK"

    def has_hot_key(load):
        assert set(private.ask.pipeline([("get", hot)] * 100)) == {"value"}
        return load and load["hot_keys"] and load

    # kv-2 refuses the others' requests, so only its own survey is complete.
    load = wait_for(lambda: has_hot_key(load_of(silent)), "the hot key")
    assert [(key["key"], key["key_bytes"]) for key in load["hot_keys"]] == [(SHOWN, len(hot))], load
    wait_for(lambda: has_hot_key(load := load_of(silent)) and load["keys"] == KEYS + 1
             and load["key_count"] == "counted", "the number of keys")
    partial = rf"(?s)2 of 3 report.*~{KEYS + 1}\n.*\nkv-2 +UP[ -]+no report\n"
    until(lambda: not re.search(partial, text := private.henge("load").stdout) and f"in {text}")

    hidden = wait_for(lambda: has_hot_key(over_http(ports[0])), "the hidden key")
    assert set(hidden["hot_keys"][0]) == {"member", "operations_per_s", "writes_per_s", "percent"}
    wait_for(lambda: (load := has_hot_key(over_http(ports[0])))
             and any(sample[3] > 0 for sample in load["history"]["samples"]), "the history")
    check_privacy(ports[0])
    named = wait_for(lambda: has_hot_key(over_http(ports[1])), "the name")
    assert named["hot_keys"][0]["key"] == SHOWN
    check_metrics(ports[0])


def main(program):
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        cluster = KvCluster(program, scratch, controlled=True, HTTP=0)
        cluster.members[1].variables["HENGE_HTTP_KEYS"] = "yes"
        cluster.members[2].variables["HENGE_REMOTE"] = "none"
        with cluster:
            check(cluster)


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
