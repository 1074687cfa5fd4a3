#!/usr/bin/env python3
# Tier: long, started by hand.
"""Grows a kv cluster with partitions and a real etcd under load. Meanwhile one member fails
permanently, and others are killed and restarted. Every acknowledged write must survive.

Exit codes: 0 passed, 1 failed, 2 invalid usage."""
import argparse
import json
import os
import random
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.etcd import EtcdCluster  # noqa: E402
from replication.tests.harness.kv import KvCluster, unsettled  # noqa: E402
from tests.harness.process import logs_on_failure  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from ledger import Ledger, note  # noqa: E402

REBOOT_S = 3  # for how long a member stays down


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath, help="kv or a compatible executable")
    parser.add_argument("--members", type=int, default=36, help="at first (36)")
    parser.add_argument("--add", type=int, default=12, help="members (12)")
    parser.add_argument("--reboot-s", type=float, default=5,
                        help="the pause between two reboots (5)")
    parser.add_argument("--out-after-s", type=int, default=20, help="topology.out_after_s (20)")
    parser.add_argument("--limit-s", type=int, default=900, help="for the whole change (900)")
    Ledger.add_arguments(parser, megabytes=400)
    return parser.parse_args()


def roster(member):
    done = member.henge("topology", "show", "--json")
    return {entry["name"]: entry for entry in json.loads(done.stdout)["members"]} \
        if done.returncode == 0 else {}


def has_grown(cluster):
    """Whether exactly the running members own keys, and no change is in progress."""
    entries = roster(cluster.running()[-1]).values()
    names = {member.name for member in cluster.running()}
    return all({entry["name"] for entry in entries if entry[field] > 0} == names
               for field in ("weight", "next_weight"))


def grow(cluster, options):
    dice = random.Random(options.seed)
    began, reboots = time.monotonic(), 0
    victim = dice.choice(cluster.members)
    cluster.restart([cluster.add(f"kv-{number}", f"zone-{number % 3}")
                     for number in range(options.members, options.members + options.add)])
    until(lambda: sum(entry["next_weight"] > 0 for entry in roster(victim).values())
          <= options.members and "no change has begun")
    victim.kill()
    note(f"{options.add} members are joining, and {victim.name} has failed permanently")
    while not has_grown(cluster):
        assert time.monotonic() < began + options.limit_s, "the change has not ended"
        time.sleep(options.reboot_s)
        member = dice.choice(cluster.running())
        note(f"{member.name} reboots in epoch {member.info()['epoch']}")
        member.kill()
        time.sleep(REBOOT_S)
        member.start()
        reboots += 1
    seconds = round(time.monotonic() - began)
    until(lambda: unsettled({member.name: member.info() for member in cluster.running()}), 180, 1)
    return {"seconds": seconds, "reboots": reboots, "epoch": cluster.running()[0].info()["epoch"]}


def main():
    options = parse_arguments()
    with tempfile.TemporaryDirectory() as directory, logs_on_failure(f"{directory}/kv-?.log"), \
            EtcdCluster(directory, size=1) as etcd, \
            KvCluster(options.program, directory, options.members, controlled=True, logged=True,
                      variables={"KV_STREAM_MB": str(options.stream_mb), "KV_MAP_MB": "1024"},
                      TOPOLOGY_STORE=etcd.url("topology"), TOPOLOGY_PLACEMENT="partitions",
                      TOPOLOGY_OUT_AFTER_S=options.out_after_s) as cluster:
        note(f"{options.members} members have settled")
        ledger = Ledger(cluster, options)
        summary = grow(cluster, options)
        print(json.dumps({"members": len(cluster.running()), **summary, **ledger.finish()}))


main()
