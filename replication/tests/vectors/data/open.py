#!/usr/bin/env python3
"""open.py BUILD ARCHIVE [SAMPLE...]: starts this version on the data that a release has left in
the archive (see write.py), and checks all of its contents."""
import array
import json
import re
import shutil
import signal
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT  # noqa: E402
from tests.harness.daemons import henge  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from members import (MANIFESTS, PROGRAMS, WORK, Member, Sample, isolate,  # noqa: E402
                     start_pod, unpack)

COMPLAINTS = re.compile(r"ignoring '|damaged|corrupt|unreadable")
SAMPLES_AT_ONCE = 8


def await_saved_ring(sample: Sample, member: Member) -> None:
    saved = (sample.directory / "saved.ring").read_bytes()
    until(lambda: sample.ring_of(member) != saved and f"{member.name} has another ring")


def has_votes(owners: Path) -> bool:
    return "votes =" in owners.read_text() or owners.with_suffix(".votes").exists()


def check_votes(sample: Sample) -> None:
    """Only the votes say which cluster has saved a list of owners, so that another ignores it."""
    with sample.trial() as trial:
        first = trial.members[0]
        first.start("--label", "another")
        assert [owner["name"] for owner in first.json("ring")["members"]] == [first.name]


def check_daemons(sample: Sample) -> None:
    """The members have no seeds, so they find each other through their files."""
    if sample.get("keeps_owners") and has_votes(sample.directory / "n1/n1.owners"):
        check_votes(sample)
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


def check_copies(sample: Sample) -> None:
    """kv refuses to change the number of copies that it has saved, which is never 2."""
    with sample.trial(arguments=[2]) as trial:
        first = trial.members[0]
        first.start()
        first.await_refusal(f"has {sample.get('copies', 1)} as its number of copies")


def check_server(sample: Sample) -> None:
    """The second start opens whatever the first one has migrated."""
    live = sorted(key for key, value in sample["values"].items() if value is not None)
    sample.setdefault("arguments", [1])
    if (sample.directory / "topology.export").exists():
        check_export(sample)
    if any(sample.directory.glob("n1/copies-*")):
        check_copies(sample)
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


def check_salt(sample: Sample) -> None:
    """The topology does not record the salt, so only NAME.salt can tell that there was none."""
    with sample.trial(variables={"HENGE_RING_SALT": "1" * 32}) as trial:
        trial.start()
        for member in trial.members:
            member.await_refusal("The cluster has none")
    check_server(sample)


def changed_replies(sample: Sample) -> dict[str, Any]:
    """Starts a single member, and returns its reply for each key that does not have its value."""
    sample.start()
    sample.settle()
    replies = sample.members[0].pipeline([("get", key) for key in sample["values"]])
    return {key: reply for (key, value), reply in zip(sample["values"].items(), replies)
            if reply != value}


def check_damage(sample: Sample) -> None:
    """Damage that both files list is not reported again. Without the first, it is discarded."""
    with sample.trial() as trial:
        failed = changed_replies(trial)
        assert failed.keys() == set(sample["damaged"]), failed
        assert all("is damaged" in reply for reply in failed.values()), failed
        assert trial.members[0].info()["damage_reports"] == 0
    with sample.trial() as trial:
        next(trial.directory.rglob("*.damage-0")).unlink()
        lost = changed_replies(trial)
        assert set(lost.values()) == {None} and lost.keys() <= failed.keys(), lost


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


def check_quorum_values(sample: Sample, members: list[Member]) -> None:
    for member in members:
        for key, value in sample["values"].items():
            assert member.request("GET", key) == value, key


def check_quorum_example(sample: Sample) -> None:
    """Nothing initializes the store, so it serves only if its members have read their state. One
    that had not read its counter would be behind its witnesses, and be refused."""
    sample.start()
    check_quorum_values(sample, sample.members)


def check_snapshot(sample: Sample) -> None:
    """Only the counters that the other members have saved expose the last one's disk."""
    *others, last = sample.members
    sample.start()
    last.await_refusal("gone back in time")
    check_quorum_values(sample, others)


def check_replaced_database(sample: Sample, source: str, complaint: str) -> None:
    with sample.trial() as trial:
        trial.copy_database(source, trial.members[-1].name)
        trial.start()
        trial.members[-1].await_refusal(complaint)


def check_old_database(sample: Sample) -> None:
    """Only the versions in the database and in the counter file expose an older database. Another
    member's is exposed by the name that the example keeps in it, or else by its ID."""
    first, *_, last = sample.members
    check_replaced_database(sample, "old", "gone back in time")
    if sample["program"] == "quorum":
        if sample.get("names_member", True):
            check_replaced_database(sample, first.name, "belongs to another member")
        check_quorum_example(sample)
    else:
        if has_data_id(sample.directory / last.name):
            check_replaced_database(sample, first.name, "not the one that it last ran with")
        check_server(sample)
    sample.await_service()


def has_data_id(data_dir: Path) -> bool:
    """The last record of the counter file is 0, the ID and the version."""
    counter, = data_dir.glob("*.counter")
    return any(counter.read_bytes()[-24:-16])


def put_back(sample: Sample, member: Member) -> None:
    """Returns only the member's database, if henge has kept the files that belong to it."""
    data_dir, real = sample.directory / member.name, f"{member.name}.real"
    if any(path.suffix in (".previous", ".replaced") for path in data_dir.iterdir()):
        sample.copy_database(real, member.name)
    else:
        shutil.rmtree(data_dir)
        (sample.directory / real).rename(data_dir)


def check_misplaced(sample: Sample) -> None:
    """Only their state files say that the two empty disks have yet to take over."""
    sample.start()
    for member in sample.members[1:]:
        member.await_log("disks_missing")
    sample.stop(signal.SIGTERM)
    for member in sample.members[1:]:
        put_back(sample, member)
    check_quorum_example(sample)
    sample.await_service()


def check_replaced(sample: Sample) -> None:
    """The old disk would be refused if the others had not saved that it is retired."""
    put_back(sample, sample.members[-1])
    check_quorum_example(sample)
    sample.members[-1].await_log("deletes them before it fetches")
    sample.await_service()


def check_zones(sample: Sample) -> None:
    """A pod keeps its saved choice, although its node has gained or lost a zone."""
    for name, manifest in MANIFESTS.items():
        gained = start_pod(ROOT / manifest, sample.directory / f"{name}-no", HENGE_ZONE="a")
        assert (gained.returncode, gained.stdout) == (0, ""), gained
        lost = start_pod(ROOT / manifest, sample.directory / f"{name}-yes", HENGE_ZONE="")
        assert lost.returncode != 0 and "this cluster uses zones" in lost.stderr, lost


CHECKS: dict[str, Callable[[Sample], None]] = {
    "henged": check_daemons, "kv": check_server, "rocks": check_server, "tree": check_server,
    "salt": check_salt, "damage": check_damage, "file_store": check_file_store,
    "replica": check_replica_example, "quorum": check_quorum_example, "snapshot": check_snapshot,
    "old database": check_old_database, "misplaced": check_misplaced, "replaced": check_replaced,
    "zones": check_zones}


def check(sample: Sample) -> None:
    with sample.running():
        CHECKS[sample.kind](sample)
        assert not list(sample.directory.rglob("*.unused"))
        for member in sample.members:
            assert not member.process or not COMPLAINTS.search(member.log()), member.log()
    print(f"passed: {sample.directory.name}", flush=True)


def main(build: Path, archive: Path, names: list[str]) -> None:
    unpack(archive, WORK, names)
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
