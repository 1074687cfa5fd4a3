#!/usr/bin/env python3
"""write.py RELEASED ARCHIVE: has a release write a sample of each kind of data that it can store,
and packs them for open.py. RELEASED is the directory that tests/compat/released prints. A commit
after the last release writes only the samples of the formats that have changed since.

Tier: long."""
import itertools
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Optional

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT  # noqa: E402
from tests.harness.daemons import henge  # noqa: E402
from tests.harness.waiting import until  # noqa: E402
from members import (DATABASES, MANIFESTS, PROGRAMS, WORK, Member, Sample,  # noqa: E402
                     isolate, start_pod, unpack)

SIZES = [1, 512, None, 513, 0, 9000, 100]  # None: the key is deleted
SCRIPT = "return redis.call('get', KEYS[1])"
YEAR_2100_MS = 4102444800000
SAVE_S = 3  # members save some of their files in the background
WITNESS_S = 30  # after this long, other members can expose a snapshot
FIRST_PORT, PORTS_PER_SAMPLE = 10000, 100

Row = tuple[str, str, int, dict[str, Any]]  # a sample's name, program, members and other fields

# The first release that has each feature, as its index in tests/compat/releases.txt.
FIRST = {"rotation": 1, "transfers": 1, "durable kv": 2, "replica": 3, "expiry": 4, "scripts": 5,
         "storage policy": 7, "quorum": 8,
         "disk counter": 9, "saved copies": 9, "forced export": 9, "rare files": 9,
         "databases": 10}


def has(feature: str) -> bool:
    return RELEASE >= FIRST[feature]


def run(*command: object, **options: Any) -> str:
    return str(subprocess.check_output(list(map(str, command)), text=True, **options))


def await_file(directory: Path, pattern: str) -> None:
    until(lambda: not any(directory.rglob(pattern)) and f"{directory} has no {pattern}")


def values_of(numbers: range, version: int) -> dict[str, Optional[str]]:
    sizes = {number: SIZES[(number + version) % len(SIZES)] for number in numbers}
    return {f"key{number}": None if size is None else (f"{number}.{version}," * size)[:size]
            for number, size in sizes.items()}


# --- henged ---

def configure(sample: Sample, member: Member) -> None:
    """Writes a config file that has every setting of the release."""
    text = run(sample.build / "tools/henged", "--print-config", "--name", member.name,
               "--zone", member.zone, "--bind", member.address, "--data-dir", member.name,
               "--key-file", "first.key", "--control", f"{member.name}.sock", "--threads", 1,
               "--vnodes", 16, "--ring-token-choices", 4, *sample.get("flags", []),
               cwd=sample.directory)
    (sample.directory / f"{member.name}.conf").write_text(text)


def make_key(sample: Sample, name: str) -> Path:
    path = sample.directory / name
    path.write_text(henge("keygen", tools=f"{sample.build}/tools").stdout)
    path.chmod(0o600)
    return path


def await_record(members: list[Member], name: str, **fields: object) -> None:
    until(lambda: any(not fields.items() <= member.records().get(name, {}).items()
                      for member in members) and f"{name} does not have {fields}")


def write_daemons(sample: Sample) -> None:
    """Leaves chosen tokens, a changed weight, a rotated key, and a member that has died."""
    first, second, *_, dead = sample.members
    survivors = sample.members[:-1]
    make_key(sample, "first.key")
    for count, member in enumerate(sample.members, 1):
        configure(sample, member)
        if member is first and sample.get("has_installed_ring"):
            run(sample.build / "install_ring", cwd=sample.directory,
                env=first.environment() | {"HENGE_JOIN": ""})
        member.start(*(["--join", first.address] if member is not first else []))
        time.sleep(SAVE_S)
        await_record(sample.members[:count], member.name, status="ALIVE", ring_state="active")
    if has("rotation"):
        second.henge("set-weight", 2)
        key = make_key(sample, "second.key")
        first.henge("keys", "install", key)
        first.henge("keys", "use", key)
        sample["keys"] = first.json("keys", "list")["keys"]
        key.unlink()
    dead.kill()
    await_record(survivors, dead.name, status="DEAD")
    until(lambda: not all((sample.directory / one.name / f"{one.name}.peers").exists()
                          for one in survivors) and "the peers are not saved")
    time.sleep(SAVE_S)
    until(lambda: len({sample.ring_of(one) for one in survivors}) > 1 and "the rings differ")
    (sample.directory / "saved.ring").write_bytes(sample.ring_of(first))
    sample["records"] = {
        member.name: {field: member.records()[member.name][field]
                      for field in ("zone", "weight", "choices", "generation")}
        for member in survivors}
    sample.stop(signal.SIGKILL)


# --- kv and rocks ---

def restart(sample: Sample) -> None:
    sample.stop(signal.SIGINT)
    sample.start()
    sample.settle()


def change(sample: Sample, numbers: range, version: int) -> None:
    values = values_of(numbers, version)
    commands = [("del", key) if value is None else ("set", key, value)
                for key, value in values.items()]
    until(lambda: set(sample.members[0].pipeline(commands)) - {"OK", 0, 1})
    sample["values"] = sample.get("values", {}) | values


def add_extras(sample: Sample, version: int) -> None:
    first = sample.members[0]
    if has("expiry"):
        key, expiry = f"expiring{version}", YEAR_2100_MS + version
        until(lambda: (reply := first.command("set", key, key, "pxat", expiry)) != "OK" and reply)
        assert first.command("set", f"expired{version}", 1, "px", 1000) == "OK"
        sample["values"] |= {key: key, f"expired{version}": None}
        sample["expiries"] = sample.get("expiries", {}) | {key: expiry}
    if has("scripts"):
        sha = first.command("script", "load", f"{SCRIPT} -- {version}")
        sample["scripts"] = [*sample.get("scripts", []), sha]


def write_server(sample: Sample) -> None:
    """Except in gossip mode, a clean restart moves the first records out of the log. Later ones
    overwrite half of them. In a managed cluster, one member misses the last writes."""
    first, last = sample.members[0], sample.members[-1]
    has_topology = sample.get("is_managed") or sample.get("is_standalone")
    for version, numbers in enumerate([range(140), range(70, 210)]):
        if version == 0 or has_topology:
            restart(sample)
        change(sample, numbers, version)
        if has_topology:
            add_extras(sample, version)
        time.sleep(SAVE_S)
    if sample.get("is_managed"):
        keys = list(sample["values"])
        sample["primaries"] = dict(zip(keys, first.pipeline([("primary", key) for key in keys])))
        if has("replica"):
            first.henge("topology", "export", sample.directory / "topology.export",
                        *(["--force"] if has("forced export") else []))
        last.kill()
        until(lambda: first.info()["down"] != 1 and f"{last.name} is not down")
        change(sample, range(0, 210, 5), 2)
        time.sleep(SAVE_S)
        sample["epoch"] = first.info()["epoch"]
    sample.stop(signal.SIGINT if sample.get("stops_cleanly") else signal.SIGKILL)


def write_tree(sample: Sample) -> None:
    """In gossip mode, records reach kv.lmdb only when the log is full. A small map limits that."""
    sample["variables"] = {"KV_MAP_MB": "2"}
    write_server(sample)
    del sample["variables"]
    for member in sample.members:
        assert b"key1" in (sample.directory / member.name / "kv.lmdb").read_bytes(), member.name


def write_salt(sample: Sample) -> None:
    """Members save the ring salt only if their topology is too old to record it."""
    restart(sample)
    for member in sample.members:
        await_file(sample.directory, f"{member.name}.salt")
    time.sleep(SAVE_S)
    sample.stop(signal.SIGKILL)


def write_damage(sample: Sample) -> None:
    """Flips a bit in a table of rocks. A single member keeps the damaged range, and lists it."""
    member, = sample.members
    restart(sample)
    change(sample, range(140), 0)
    restart(sample)  # which turns the log into a table
    sample.stop(signal.SIGINT)
    table, = sample.directory.rglob("*.sst")
    contents = bytearray(table.read_bytes())
    contents[len(contents) // 3] ^= 1
    table.write_bytes(contents)
    restart(sample)
    gets = [("get", key) for key in sample["values"]]
    member.pipeline(gets)
    await_file(sample.directory, "*.kept-0")
    sample["damaged"] = [key for key, reply in zip(sample["values"], member.pipeline(gets))
                         if reply != sample["values"][key]]
    assert 0 < len(sample["damaged"]) < len(gets)
    sample.stop(signal.SIGINT)


# --- Applications ---

def write_file_store(sample: Sample) -> None:
    first = sample.members[0]
    sample.start()
    sample.settle()
    sample["numbers"] = [1000 + key for key in range(300)]
    for key, value in enumerate(sample["numbers"]):
        until(lambda: first.ask(f"set {key} {value}") != f"{key} all" and f"cannot write {key}")
    time.sleep(SAVE_S)
    sample["owned"] = {member.name: member.ask("owned") for member in sample.members}
    sample.stop(signal.SIGKILL)


def fill_example(sample: Sample) -> None:
    first = sample.members[0]
    sample["values"] = {f"key{number}": None if number % 5 == 0 else f"value{number}"
                        for number in range(60)}
    if sample["program"] == "quorum":  # which does not decode its paths
        sample["values"] |= {key: key for key in ("a%00b", "a%20b", "a+b", "100%")}
    sample.start()
    for key, value in [*dict.fromkeys(sample["values"], "old").items(), *sample["values"].items()]:
        if sample["program"] == "quorum":
            first.request("PUT" if value else "DELETE", key, value)
        else:
            until(lambda: not first.ask(f"put {key} {value}" if value else f"delete {key}")
                  .startswith("ok") and f"cannot write {key}")


def write_example(sample: Sample) -> None:
    fill_example(sample)
    time.sleep(WITNESS_S if sample["program"] == "quorum" and has("disk counter") else SAVE_S)
    sample.stop(signal.SIGKILL)


def write_snapshot(sample: Sample) -> None:
    """Stops a store cleanly, and replaces its last member's disk with a snapshot."""
    last = sample.members[-1]
    disk, snapshot = sample.directory / last.name, sample.directory / "snapshot"
    fill_example(sample)
    await_file(disk, "*.counter")
    time.sleep(SAVE_S)
    last.pause()
    shutil.copytree(disk, snapshot)
    last.resume()
    time.sleep(WITNESS_S)
    sample.stop(signal.SIGTERM)
    shutil.rmtree(disk)
    snapshot.rename(disk)


# --- Databases and disks that return ---

def write_old_database(sample: Sample) -> None:
    """Keeps an earlier copy of the last member's database in the directory "old"."""
    first, *_, last = sample.members
    for value in "old", "new":
        sample.start()
        sample.await_service()
        sample["values"] = {"key": value}
        if sample["program"] == "quorum":
            first.request("PUT", "key", value)
        else:
            until(lambda: first.command("set", "key", value) != "OK" and "the write fails")
        time.sleep(SAVE_S)
        sample.stop(signal.SIGINT)
        if value == "old":
            sample.copy_database(last.name, "old")


def start_without_databases(sample: Sample, members: list[Member]) -> None:
    """Keeps each member's previous directory as NAME.real."""
    fill_example(sample)
    sample["is_new"] = False
    sample.await_service()
    time.sleep(SAVE_S)
    sample.stop(signal.SIGTERM)
    for member in members:
        shutil.copytree(sample.directory / member.name, sample.directory / f"{member.name}.real")
        for name in DATABASES[sample["program"]]:
            (sample.directory / member.name / name).unlink()
    sample.start()


def write_misplaced(sample: Sample) -> None:
    """Two of three members have started without their databases, and cannot be refilled."""
    start_without_databases(sample, sample.members[1:])
    for member in sample.members[1:]:
        member.await_log("disks_missing")
    time.sleep(SAVE_S)
    sample.stop(signal.SIGKILL)


def write_replaced(sample: Sample) -> None:
    """The last member has started without its database, and its refill has retired that."""
    start_without_databases(sample, sample.members[-1:])
    sample.await_service()
    time.sleep(SAVE_S)
    sample.stop(signal.SIGKILL)


# --- Kubernetes ---

def write_zones(sample: Sample) -> None:
    for (name, manifest), choice in itertools.product(MANIFESTS.items(), ("yes", "no")):
        volume = sample.directory / f"{name}-{choice}"
        volume.mkdir()
        start_pod(sample.build / "source" / manifest, volume, USE_ZONES=choice,
                  HENGE_ZONE="a").check_returncode()


WRITERS: dict[str, Callable[[Sample], None]] = {
    "henged": write_daemons, "kv": write_server, "rocks": write_server, "tree": write_tree,
    "salt": write_salt, "damage": write_damage, "file_store": write_file_store,
    "replica": write_example, "quorum": write_example, "snapshot": write_snapshot,
    "old database": write_old_database, "misplaced": write_misplaced, "replaced": write_replaced,
    "zones": write_zones}


def inherited(release: str, name: str) -> dict[str, Any]:
    """The fields of a sample that starts from the files of an earlier release's."""
    archive = Path(__file__).with_name(f"{release}.tar.xz")
    fields = json.loads(run("tar", "--extract", "--to-stdout", "--file", archive,
                            f"{name}/sample.json"))
    return dict(fields, base=[archive.name, name])


def recent_samples() -> Iterator[Row]:
    """Those of the formats that have changed since 0.8.0."""
    controlled = {"is_controlled": True}
    yield "quorum-old-database", "quorum", 3, controlled | {"kind": "old database"}
    yield "quorum-misplaced", "quorum", 3, controlled | {"kind": "misplaced"}
    yield "quorum-replaced", "quorum", 3, controlled | {"kind": "replaced"}
    yield "kv-old-database", "kv", 3, controlled | {"kind": "old database", "arguments": [3],
                                                    "copies": 3}


def samples() -> Iterator[Row]:
    managed = {"is_managed": True, "copies": 3, "arguments": [4]}
    yield "cache-policy", "henged", 4, {}
    if has("rotation"):
        yield "installed-ring", "henged", 4, {"has_installed_ring": True}
    if has("transfers"):
        yield "transfers", "file_store", 4, {}
    if has("durable kv"):
        yield "kv-one-copy", "kv", 3, {"arguments": [1]} if has("saved copies") else {}
        yield "kv-gossip", "kv", 3, {"arguments": [3], "copies": 3}
        yield "kv-managed", "kv", 4, managed
    if has("replica"):
        yield "kv-partitions", "kv", 4, managed | {
            "has_cluster_port": True, "stops_cleanly": True,
            "variables": {"HENGE_TOPOLOGY_PLACEMENT": "partitions",
                          "HENGE_TOPOLOGY_LEASE_MS": "200"}}
        yield "rocks-managed", "rocks", 4, managed | {"variables": {"KV_SHARDS": "2"}}
        yield "replica-example", "replica", 3, {"is_managed": True}
    if has("scripts"):
        yield "even-zones", "henged", 4, {"flags": ["--ring-even-zones=yes"]}
        for engine in ("kv", "rocks"):
            yield f"{engine}-standalone", engine, 1, {"is_standalone": True, "copies": 1}
    if has("storage policy"):
        yield "storage-policy", "henged", 4, {"flags": ["--ring-policy=storage"],
                                              "keeps_owners": True}
        yield "kv-storage-policy", "kv", 4, {"arguments": [4], "copies": 3,
                                             "variables": {"HENGE_RING_POLICY": "storage"}}
    if has("quorum"):
        yield "quorum-example", "quorum", 4, {}
    if has("disk counter"):
        yield "quorum-snapshot", "quorum", 4, {"kind": "snapshot"}
        yield "quorum-upgraded", "quorum", 4, inherited("44a5084", "quorum-example")
    if has("rare files"):
        yield "kv-gossip-tree", "kv", 3, {"arguments": [3], "copies": 3, "kind": "tree"}
        yield "kv-salt", "kv", 4, inherited("e68fd72", "kv-managed") | {"kind": "salt"}
        yield "rocks-damaged", "rocks", 1, {"is_standalone": True, "kind": "damage"}
        yield "use-zones", "henged", 0, {"kind": "zones"}
    if has("databases"):
        yield from recent_samples()


def prepare(sample: Sample) -> None:
    if "base" in sample:
        archive, name = sample["base"]
        unpack(Path(__file__).with_name(archive), WORK, [name])
        (WORK / name).rename(sample.directory)
        return
    sample.directory.mkdir()
    for member in [] if sample.get("is_standalone") else sample.members:
        (sample.directory / member.name).mkdir()


def write(sample: Sample) -> None:
    prepare(sample)
    sample["is_new"] = "base" not in sample
    with sample.running():
        WRITERS[sample.kind](sample)
    del sample["is_new"]
    (sample.directory / "sample.json").write_text(json.dumps(sample, sort_keys=True))
    for pattern in ("*.log", "*.sock*", "**/LOG", "**/LOG.old.*"):
        for path in sample.directory.glob(pattern):
            path.unlink()


def gather_programs(released: Path, needed: set[str]) -> Path:
    """Returns a directory like a build, which also has the programs that need no build system."""
    build, programs = released / "build", WORK / "programs"
    sources = {"file_store": ROOT / "tests/integration/durability/file_store.c",
               "install_ring": Path(__file__).with_name("install_ring.c")}
    run("cmake", "--build", build, "--target", "henge",
        *(Path(PROGRAMS[name]).name for name in needed - set(sources)))
    programs.mkdir()
    (programs / "source").symlink_to(released / "source")
    for folder in ("tools", "examples"):
        (programs / folder).symlink_to(build / folder)
    for name, source in sources.items() if has("transfers") else []:
        program = programs / PROGRAMS.get(name, name)
        program.parent.mkdir(parents=True, exist_ok=True)
        run("cc", "-w", "-D_GNU_SOURCE", f"-I{released}/source/include", source, "-o", program,
            f"-L{build}", f"-Wl,-rpath,{build}", "-lhenge")
    return programs


def main(released: Path, archive: Path) -> None:
    socket.sethostname("localhost")  # RocksDB records it
    rows = list(samples() if RELEASE < len(COMMITS) else recent_samples())
    programs = gather_programs(released, {program for _, program, _, _ in rows})
    # An inherited sample keeps its ports, because its files name them.
    taken = [fields["port"] for *_, fields in rows if "port" in fields]
    assert len(set(taken)) == len(taken), taken
    ports = (port for port in itertools.count(FIRST_PORT, PORTS_PER_SAMPLE) if port not in taken)
    (WORK / "samples").mkdir()
    with ThreadPoolExecutor(len(rows)) as pool:
        list(pool.map(write, (
            Sample(WORK / "samples" / name, programs,
                   {"program": program, "members": members, "port": next(ports)} | fields)
            for name, program, members, fields in rows)))
    run("tar", "--create", "--xz", "--sparse", "--hole-detection=raw", "--sort=name", "--owner=0",
        "--group=0", "--numeric-owner", "--file", WORK / "archive", "--directory", WORK / "samples",
        *sorted(os.listdir(WORK / "samples")))
    shutil.copyfile(WORK / "archive", archive)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    isolate()
    COMMITS = [line.split()[0] for line in
               (ROOT / "tests/compat/releases.txt").read_text().splitlines() if line[0] != "#"]
    BUILT = Path(sys.argv[1], "built").read_text().strip()
    RELEASE = COMMITS.index(BUILT) if BUILT in COMMITS else len(COMMITS)
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
