"""Starts real processes for the tests and the benchmarks, which import nothing from each other.

    waiting          polling with a deadline
    skipping         skips a test that cannot run on this machine
    process          one child process, on loopback or in a network namespace
    ports            ports for servers that restart
    namespaces       a private network with a bridge, and firewall rules between its hosts
    resp, web        a Redis client and an HTTP client
    daemons          henged and the henge command
    caches           examples/cache

The replication layer adds these, in replication/tests/harness:

    delay            delays the packets between the hosts of a private network
    etcd             an etcd cluster, optionally with TLS
    kv               kv or rocks on loopback
    bridged          the same with one namespace per member, for network faults
    redis_servers    Redis or Valkey, for comparisons
    linearizability  checks a history of key-value operations

A script adds the root of the repository to sys.path, so that it runs from any directory. Failures
raise AssertionError. HENGE_BIN is the directory of henge and henged, by default the release build.
"""
import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TOOLS = os.path.abspath(os.environ.get("HENGE_BIN", ROOT / "build/release/tools"))
SKIPPED = 77  # the exit code of a test that cannot run on this machine
HAS_REPLICATION = "WITHOUT_REPLICATION" not in os.environ  # ctest sets it for such a build
