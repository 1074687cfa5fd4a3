#!/usr/bin/env python3
"""open.py BUILD ARCHIVE [SAMPLE...]: starts this version on the data that a release has left in
the archive (see write.py), and checks all of its contents."""
import array
import json
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness.daemons import henge  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from members import PROGRAMS, WORK, Member, Sample, isolate  # noqa: E402

COMPLAINTS = re.compile(r"ignoring '|damaged|corrupt|unreadable")
SAMPLES_AT_ONCE = 8


def await_saved_ring(sample: Sample, member: Member) -> None:
    saved = (sample.directory / "saved.ring").read_bytes()
    until(lambda: sample.ring_of(member) != saved and f"{member.name} has another ring")


def check_daemons(sample: Sample) -> None:
    """The members have no seeds, so they find each other through their files."""
    members = [member for member in sample.members if member.name in sample["records"]]
    for member in members:
        member.start()
        if sample.get("keeps_owners") or sample.get("has_installed_ring"):
            await_saved_ring(sample, member)  # which the first cannot have from a peer
        if "keys" in sample:
            assert member.json("keys", "list")["keys"] == sample["keys"]
    for member in members:
        until(lambda: member.json("info")["members_alive"] != len(members) and "one is missing")
        await_saved_ring(sample, member)
        record, saved = member.records()[member.name], sample["records"][member.name]
        assert record["generation"] > saved["generation"], (record, saved)
        assert all(record[field] == saved[field] for field in ("zone", "weight", "choices")), record
    saved_ring = sample.directory / "saved.ring"
    members[0].henge("ring", "--diff", saved_ring, saved_ring)


def check_keys(sample: Sample, member: Member) -> None:
    with Client(member.port) as client:
        client.check(sample["values"])
        for key, expiry in sample.get("expiries", {}).items():
            assert client("pexpiretime", key) == expiry, key
        for sha in sample.get("scripts", []):
            assert client("evalsha", sha, 1, "key1") == sample["values"]["key1"], sha


def check_topology(sample: Sample) -> None:
    first, keys = sample.members[0], list(sample["primaries"])
    until(lambda: first.pipeline([("primary", key) for key in keys])
          != list(sample["primaries"].values()) and "the primaries have changed")
    for member in sample.members:
        info = member.info()
        assert info["epoch"] >= sample["epoch"] and info["fetches_full"] == 0, info


def check_export(sample: Sample) -> None:
    done = henge("topology", "import", "--dry-run", sample.directory / "topology.export",
                 *(sample.directory / member.name for member in sample.members),
                 tools=f"{sample.build}/tools")
    assert done.returncode == 0, done.stdout + done.stderr


def check_server(sample: Sample) -> None:
    """The second start opens whatever the first one has migrated."""
    live = sorted(key for key, value in sample["values"].items() if value is not None)
    sample.setdefault("arguments", [1])
    if (sample.directory / "topology.export").exists():
        check_export(sample)
    for _ in range(2):
        sample.stop(signal.SIGKILL)
        sample.start()
        sample.settle()
        if sample.get("is_managed"):
            check_topology(sample)
        for member in sample.members:
            check_keys(sample, member)
        if sample.get("is_managed") or sample.get("is_standalone"):
            assert sorted(sample.members[0].command("keys", "*")) == live
        if "copies" in sample:  # each script is a hidden key
            sample.await_copies(sample["copies"] * (len(live) + len(sample.get("scripts", []))))


def check_file_store(sample: Sample) -> None:
    # 0.1.0 saved no state, so its upgrade step is to initialize the store.
    sample["is_new"] = not any(sample.directory.glob("*/*.store-*"))
    sample.start()
    sample.settle()
    for member in sample.members:
        until(lambda: member.ask("owned") != sample["owned"][member.name] and "the owners differ")
        stored = array.array("I", (sample.directory / f"{member.name}.data").read_bytes())
        owned = set(map(int, sample["owned"][member.name].split()))
        assert all(stored[key] == value for key, value in enumerate(sample["numbers"])
                   if key in owned), member.name


def check_replica_example(sample: Sample) -> None:
    sample.start()
    for member in sample.members:
        until(lambda: not member.ask("get key0").startswith("ok") and "it does not serve")
        for key, value in sample["values"].items():
            assert member.ask(f"get {key}") == (f"ok {value}" if value else "ok"), key


def check_quorum_example(sample: Sample) -> None:
    sample.start()
    for member in sample.members:
        for key, value in sample["values"].items():
            assert member.request("GET", key) == value, key


CHECKS: dict[str, Callable[[Sample], None]] = {
    "henged": check_daemons, "kv": check_server, "rocks": check_server,
    "file_store": check_file_store, "replica": check_replica_example,
    "quorum": check_quorum_example}


def check(sample: Sample) -> None:
    with sample.running():
        CHECKS[sample["program"]](sample)
        assert not list(sample.directory.rglob("*.unused"))
        for member in sample.members:
            assert not member.process or not COMPLAINTS.search(member.log()), member.log()
    print(f"passed: {sample.directory.name}", flush=True)


def main(build: Path, archive: Path, names: list[str]) -> None:
    subprocess.run(["tar", "--extract", "--file", archive, "--directory", WORK, *names], check=True)
    samples = [Sample(path.parent, build, json.loads(path.read_text()))
               for path in sorted(WORK.glob("*/sample.json"))]
    # RocksDB is optional.
    samples = [sample for sample in samples
               if sample["program"] != "rocks" or (build / PROGRAMS["rocks"]).exists()]
    assert samples
    with ThreadPoolExecutor(SAMPLES_AT_ONCE) as pool:
        list(pool.map(check, samples))


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    isolate()
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve(), sys.argv[3:])
