#!/usr/bin/env python3
"""Scenarios for kv with a data directory, and under a managed topology.

    run.py PROGRAM SCENARIO

KV_REBOOT_S, KV_OUTAGE_S: how long the member in `reboot` and the store in `outage` stay down.
HENGE_BIN: the directory of henge and henged."""
import json
import mmap
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[4]))
from tests.harness import ROOT  # noqa: E402
from replication.tests.harness.etcd import EtcdCluster  # noqa: E402
from replication.tests.harness.kv import COUNTERS, KvCluster, Load  # noqa: E402
from tests.harness.process import Process  # noqa: E402
from tests.harness.resp import Client  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

GOSSIP = {"TOPOLOGY_STORE": "", "TOPOLOGY_INIT_MEMBERS": 0}
NOT_AN_INTEGER = "-ERR value is not an integer or out of range"
COMMANDS = [
    ("get k", None), ("exists k", 0), ("del k", 0), ("set k a nx", "OK"), ("set k b NX", None),
    ("setnx k c", 0), ("get k", "a"), ("incr k", NOT_AN_INTEGER), ("set k 41", "OK"),
    ("incr k", 42), ("get k", "42"), ("exists k k none", 2), ("del k k none", 1), ("incr k", 1),
    ("del k", 1), ("setnx k -2", 1), ("incr k", -1), ("set k 01", "OK"), ("incr k", NOT_AN_INTEGER),
    ("set k 9223372036854775808", "OK"), ("incr k", NOT_AN_INTEGER),
    ("set k 9223372036854775806", "OK"), ("incr k", 2**63 - 1),
    ("incr k", "-ERR increment or decrement would overflow"), ("get k", str(2**63 - 1)),
    ("del k", 1)]


def values_of(prefix, count, value="v"):
    return {f"{prefix}{number}": f"{value}{number}" for number in range(count)}


def growth(member, before):
    return {key: count - before[key] for key, count in member.counts().items()}


def commands(program, directory):
    """Through the script, with the replies of Redis, one by one and pipelined."""
    for variable in "HENGE_BIND", "KV_CLIENT_BIND":  # the script must not opt out for its user
        done = subprocess.run([ROOT / "replication/examples/kv/run", "0"],
                              capture_output=True, text=True,
                              env=os.environ | {"KV_PROGRAM": program, variable: "192.0.2.1"})
        assert done.returncode == 1 and "requires no credentials" in done.stderr, done
    script = Process("run").launch(
        [ROOT / "replication/examples/kv/run", "--managed", 0, 0, 0],
        stdout=subprocess.PIPE, text=True,
        env=os.environ | {"KV_PROGRAM": program, "KV_DIRECTORY": directory,
                          # For 32 MiB on a busy machine.
                          "HENGE_TOPOLOGY_STALL_MS": "60000", "KV_TIMEOUT_MS": "120000"})
    clients = [Client(int(script.stdout.readline().split()[3])) for _ in range(3)]
    assert clients[0]("primary", "k") in ("kv-1", "kv-2", "kv-3")
    for number, (command, expected) in enumerate(COMMANDS):
        reply = clients[number % 3](*command.split())
        assert reply == expected, (command, reply)
    for client in clients:
        replies = client.pipeline([command.split() for command, _ in COMMANDS] * 20)
        assert replies == [expected for _, expected in COMMANDS] * 20, replies
        assert client.pipeline([("set", "", ""), ("get", ""), ("del", "")]) == ["OK", "", 1]
    with ThreadPoolExecutor() as pool:
        counts = list(pool.map(lambda client: client.pipeline([("incr", "hot")] * 2000), clients))
        locks = list(pool.map(lambda client: client.pipeline(
            [("setnx", f"lock{number}", 1) for number in range(200)]), clients))
    assert all(each == sorted(each) for each in counts)
    assert sorted(sum(counts, [])) == list(range(1, 6001))
    assert all(sum(winners) == 1 for winners in zip(*locks))
    assert clients[0]("set", "k" * 2**24, "v" * 2**24) == "OK"
    assert clients[1]("get", "k" * 2**24) == "v" * 2**24
    script.terminate()
    assert script.wait() == 0


def durability(program, directory, **settings):
    """Acknowledged writes survive kill -9 of all processes, and the loss of one process's files."""
    with KvCluster(program, directory, **settings) as cluster:
        first, second, third = cluster.members
        # Four large values fill the log and force a checkpoint, so the rest is only in the log.
        for _ in range(3):
            assert first.ask("set", "large", "u" * 2**24) == "OK"
        values = values_of("old", 300) | {"k" * 100000: "long key", "large": "v" * 2**24}
        first.ask.write(values)
        values |= values_of("new", 300) | {"old0": None, "old1": "changed"}
        assert second.ask("del", "old0") == 1
        second.ask.write({key: values[key] for key in [*values_of("new", 300), "old1"]})
        cluster.crash_and_restart()
        third.ask.check(values)
        for name in ("kv.lmdb", "kv.log"):
            third.kill()
            os.unlink(f"{third.directory}/{name}")
            third.expect_refusal(f"{name} is")
            third.move_aside(name)
            third.start()
            cluster.settle()
            assert third.ask("dbsize") == len(values) - 1
            assert settings == GOSSIP or third.counts()["fetches_full"] > 0
        second.kill()
        third.ask.check(values)
        if settings == GOSSIP:
            for command in (("incr", "k"), ("set", "k", "v", "nx")):
                assert "need a managed topology" in first.ask(*command)
        for member, complaint in [(first, "another process is using it")] + \
                [(second, "set HENGE_TOPOLOGY_STORE")] * (settings != GOSSIP):
            done = member.run_to_exit(HENGE_TOPOLOGY_STORE="")
            assert done.returncode == 1 and complaint in done.stderr, done


def gossip_durability(program, directory):
    durability(program, directory, **GOSSIP)


def synced_log(directory):
    """Omits a batch that was in flight at a kill, and so lies beyond the end in the header."""
    log = Path(directory, "kv.log").read_bytes()
    return log[:int.from_bytes(log[16:24], sys.byteorder)]


def damage(program, directory):
    """Damaged or mismatched files stop the start and cost no vote. A torn tail is discarded."""
    def flip(at):
        return log[:at] + bytes([log[at] ^ 1]) + log[at + 1:]

    with KvCluster(program, directory) as cluster:
        first, second, third = cluster.members
        early = Path(second.directory, "kv.lmdb").read_bytes()
        first.ask.write(values_of("key", 100, "old"))
        third.kill()
        cluster.await_down(1)
        values = values_of("key", 100, "new")
        first.ask.write(values)
        second.kill()
        first.kill()
        good = second.move_aside("good")
        log = synced_log(good)
        other = {"kv.log": synced_log(third.directory),
                 "kv.lmdb": Path(third.directory, "kv.lmdb").read_bytes()}
        logs = [flip(9), flip(log.index(b"old")), flip(log.rindex(b"new")), log[:-8], b""]
        for files, complaint in [({"kv.log": each}, "kv.log is damaged") for each in logs] + [
                ({"kv.lmdb": b""}, "kv.lmdb is empty"),
                ({"kv.lmdb": early[:2 * mmap.PAGESIZE]}, "kv.lmdb is truncated"),
                ({"kv.lmdb": early[:2 * mmap.PAGESIZE + 100]}, "kv.lmdb is"),
                ({"kv.lmdb": bytes(len(early))}, "kv.lmdb is damaged"),
                ({"kv.log": other["kv.log"]}, "do not belong together"),
                ({"kv.lmdb": other["kv.lmdb"]}, "do not belong together"),
                (other, "does not belong with the application's data")]:
            second.restore(good)
            for name, content in files.items():
                Path(second.directory, name).write_bytes(content)
            second.expect_refusal(complaint)
            for name, content in files.items():  # LMDB initializes an empty file
                assert not content or Path(second.directory, name).read_bytes() == content
        second.restore(good)
        Path(second.directory, "kv.log").write_bytes(log + log[4096:4140])
        cluster.restart([second, third])
        third.ask.check(values)
        assert second.counts()["fetches_full"] == 0


def foreign(program, directory):
    """Another cluster's records enter through neither an owner nor a joining member."""
    os.mkdir(f"{directory}/other")
    with KvCluster(program, f"{directory}/other") as other:
        other.members[2].ask.write(values_of("key", 100, "foreign"))
        until(lambda: other.members[2].ask("dbsize") != 100 and "no copies")
    os.unlink(f"{other.members[2].directory}/kv-2.topology")
    with KvCluster(program, directory) as cluster:
        values = values_of("key", 50)
        cluster.members[0].ask.write(values)
        cluster.members[2].kill()
        for member in (cluster.members[2], cluster.add("kv-3", "zone-0")):
            member.restore(other.members[2].directory)
            for _ in range(2):  # the first attempt must not make the files acceptable
                member.expect_refusal("topology is missing")
            member.move_aside("foreign")
            member.start()
            cluster.settle()
            member.ask.check(dict.fromkeys(values_of("key", 100)) | values)


def leftovers(program, directory):
    """A joining member's leftovers are invisible, both before and after it has fetched."""
    os.mkdir(f"{directory}/other")
    with KvCluster(program, f"{directory}/other", size=1, **GOSSIP) as other:
        other.members[0].ask.write(values_of("leftover-number-", 100))
    absent = dict.fromkeys(values_of("leftover-number-", 100))
    with KvCluster(program, directory) as cluster:
        first, joiner = cluster.members[0], cluster.add("kv-3", "zone-0")
        joiner.restore(other.members[0].directory)
        joiner.start(KV_IGNORES_FETCHES="yes")
        until(lambda: joiner.info()["settled"] and "no change is in progress")
        for _ in range(20):
            first.ask.check(absent)
            time.sleep(0.1)
        joiner.kill()
        joiner.start()
        cluster.settle()
        joiner.ask.check(absent)


def empty_count(cluster):
    roster = json.loads(cluster.henge("topology", "show", "--json").stdout)
    return sum(member["is_empty"] for member in roster["members"])


def old_disk(program, directory):
    """A backup, or a disk that was replaced, is neither merged into a refill nor deleted. It is
    used once all other copies are lost."""
    with KvCluster(program, directory) as cluster:
        first, _, third = cluster.members
        values = values_of("key", 100)
        first.ask.write(values)
        until(lambda: third.ask("dbsize") != len(values) and "no copies")
        third.kill()
        backup = shutil.copytree(third.directory, f"{directory}/backup")
        third.start()
        cluster.await_down(0)
        cluster.settle()
        for _ in range(2):  # as a backup of the recorded disk, and then as a replaced one
            third.kill()
            third.restore(backup)
            third.expect_refusal("has old records")
            kept = third.move_aside(f"old-{first.info()['epoch']}")
            third.start()
            until(lambda: third.ask("dbsize") != len(values) and "no refill")
            cluster.settle()
        cluster.start_daemon()
        for member in cluster.members:
            member.kill()
        for member in cluster.members[:2]:
            member.move_aside("lost")
        third.restore(kept)
        for member in cluster.members:
            member.start()
        until(lambda: empty_count(cluster) != 3 and "the topology has not recorded the three disks")
        until(lambda: "Keep kv-2 running" not in " ".join(cluster.henge("status").stdout.split())
              and "the advice does not mention the last copy")
        third.pause()
        cluster.change("lost", "kv-0", "kv-1")
        third.resume()
        cluster.await_down(0)
        cluster.settle()
        for member in cluster.members:
            member.ask.check(values)
            assert member.ask("dbsize") == len(values)


def late_loss(program, directory):
    """Declaring one member lost does not give up a volume that goes missing afterwards."""
    with KvCluster(program, directory) as cluster:
        first, second, third = cluster.members
        values = values_of("key", 100)
        first.ask.write(values)
        until(lambda: third.ask("dbsize") != len(values) and "no copies")
        cluster.start_daemon()
        for member in cluster.members:
            member.kill()
        volumes = [member.move_aside("unmounted") for member in cluster.members]
        first.start()
        second.start()
        until(lambda: empty_count(cluster) != 2 and "the topology has not recorded the two disks")
        cluster.change("lost", "kv-0")
        third.start()
        until(lambda: empty_count(cluster) != 3 and "the topology has not recorded the third disk")
        until(lambda: "lost kv-1 kv-2" not in " ".join(cluster.henge("status").stdout.split())
              and "the advice does not name the missing volumes")
        for member, volume in zip((third, second), (volumes[2], volumes[1])):
            member.kill()
            member.restore(volume)
        third.start()
        second.start()
        cluster.await_down(0)
        cluster.settle()
        first.ask.check(values)


def full(program, directory):
    """A full disk or map fails writes, serves reads, and loses nothing."""
    def fill(prefix, outcome):
        for number in range(1000):
            key, value = f"{prefix}{number}", str(number % 10) * 50000
            if (reply := cluster.members[number % 3].ask("set", key, value)) != "OK":
                assert reply.startswith("-OOM") and reply.endswith(outcome), reply
                return cluster.members[0].ask.check(values)
            values[key] = value
        raise AssertionError("it never became full")

    values = {}
    with KvCluster(program, directory) as cluster:
        for member in cluster.members:
            resource.prlimit(member.process.pid, resource.RLIMIT_FSIZE, (2**20, -1))
        fill("disk", "may have happened")  # henge cannot foresee a limit on the file size
        for member in cluster.members:
            resource.prlimit(member.process.pid, resource.RLIMIT_FSIZE, (-1, -1))
        until(lambda: cluster.members[0].ask("set", "k", "v") != "OK" and "writes still fail")
        os.environ["KV_MAP_MB"] = "4"
        cluster.crash_and_restart()
        cluster.members[1].ask.check(values)
        fill("map", "nothing was changed")
        del os.environ["KV_MAP_MB"]
        cluster.crash_and_restart()
        cluster.members[2].ask.check(values)


def failover(program, directory):
    """No INCR is applied twice or lost, and none waits for its timeout."""
    def count_up(client):
        replies = []
        while not has_failed.is_set():
            replies += client.pipeline([("incr", "n")] * 500)
        return replies + client.pipeline([("incr", "n")] * 500)

    os.environ["KV_TIMEOUT_MS"] = "1000000"
    with KvCluster(program, directory, TOPOLOGY_STALL_MS=3000) as cluster, \
            ThreadPoolExecutor() as pool:
        least = most = 0
        for number in (signal.SIGKILL, signal.SIGSTOP):
            name = cluster.members[0].ask("primary", "n")
            primary, origin, _ = sorted(cluster.members, key=lambda member: member.name != name)
            has_failed = threading.Event()
            work = pool.submit(count_up, origin.client())
            until(lambda: int(origin.ask("get", "n") or 0) <= most and "no progress")
            primary.signal(number)
            has_failed.set()
            for reply in work.result():
                if isinstance(reply, int):
                    assert least < reply <= most + 1, (least, reply, most)
                    least = most = reply
                else:
                    assert reply.startswith("-INDOUBT ") and "may have happened" in reply, reply
                    most += 1
            if number == signal.SIGKILL:
                primary.wait()
                primary.start()
            primary.resume()
            cluster.await_down(0)
            cluster.settle()
            assert least <= int(primary.ask("get", "n")) <= most


def reboot(program, directory):
    """A reboot and a rolling restart move no ranges, and copy only the keys that were missed."""
    def restart(member, number, seconds):
        others = [each for each in cluster.members if each is not member]
        until(lambda: total() != 3 * len(values) and f"{total()} copies")
        until(lambda: any(info["keys_unsettled"] or info["rescans_pending"] for info in
                          (each.info() for each in cluster.members)) and "some keys are unsettled")
        before = {each: each.counts() for each in others}
        keys = member.ask("dbsize")
        member.stop(number)
        cluster.await_down(1)
        missed = values_of(f"missed-{len(values)}-", 100)
        others[0].ask.write(missed)
        values.update(missed)
        time.sleep(seconds)
        member.start()
        cluster.settle()
        counts, gained = member.counts(), member.ask("dbsize") - keys
        moved = [growth(each, before[each]) for each in others]
        totals = {key: sum(m[key] for m in moved) for key in COUNTERS}
        print(f"{member.name} was down for {seconds} s, had {keys} keys and missed {gained}:",
              f"{counts}; the others: {totals}")
        assert 0 < gained <= min(counts["keys_copied"], len(missed)) and counts["fetches_missed"]
        # After a crash, the keys of the last few seconds are listed, and may be copied again.
        assert counts["keys_copied"] == gained or number == signal.SIGKILL
        for each in moved + [counts | {"keys_copied": 0}]:
            assert each["fetches_full"] == each["keys_copied"] == each["ranges_deleted"] == 0, each

    def total():
        return sum(member.ask("dbsize") for member in cluster.members)

    with KvCluster(program, directory, size=5) as cluster:
        values = values_of("key", 2000)
        cluster.members[0].ask.write(values)
        restart(cluster.members[0], signal.SIGKILL, float(os.environ.get("KV_REBOOT_S", 0)))
        for member in cluster.members:
            restart(member, signal.SIGINT, 0)
        assert total() == 3 * len(values)
        cluster.members[0].ask.check(values)


def refills(program, directory):
    """Each member that restarts with an empty disk is refilled, and a drain hands off."""
    with KvCluster(program, directory, size=4) as cluster:
        values = values_of("key", 1000)
        cluster.members[0].ask.write(values)
        for member in cluster.members:
            member.wipe()
            member.start()
            until(lambda: member.counts()["fetches_full"] == 0 and "no refill")
            cluster.settle()
        cluster.members[0].stop(signal.SIGTERM)
        cluster.settle()
        assert [member.ask("dbsize") for member in cluster.running()] == [len(values)] * 3
        cluster.members[1].stop(signal.SIGTERM)  # has nowhere to drain to
        cluster.members[2].ask.check(values)


def replacement(program, directory):
    """Only the new member receives data: exactly the keys of the one that it replaces."""
    with KvCluster(program, directory, size=5) as cluster:
        old, *others = cluster.members
        values = values_of("key", 2000)
        old.ask.write(values)
        until(lambda: sum(each.ask("dbsize") for each in cluster.members) != 6000 and "no copies")
        keys, before = old.ask("dbsize"), {each: each.counts() for each in others}
        old.kill()
        cluster.await_down(1)
        cluster.start_daemon()
        new = cluster.add("kv-new", old.zone)
        cluster.change("replace", old.name, new.name)
        new.start()
        cluster.settle()
        moved = [growth(each, before[each]) for each in others]
        print(f"{old.name} had {keys} keys; {new.name}: {new.counts()}; the others: {moved}")
        assert new.counts()["keys_copied"] == new.ask("dbsize") == keys
        assert not any(each["keys_copied"] or each["fetches_full"] for each in moved)
        new.ask.check(values)


def outage(program, directory):
    """Reads and writes continue while etcd is down, and failover works again afterwards."""
    seconds = float(os.environ.get("KV_OUTAGE_S", 1))
    with EtcdCluster(directory, size=3 if "KV_OUTAGE_S" in os.environ else 1) as etcd, \
            KvCluster(program, directory, TOPOLOGY_STORE=etcd.url("kv")) as cluster:
        first = cluster.members[0]
        epoch = first.info()["epoch"]
        etcd.kill()
        until(lambda: first.info()["store_health"] != "unreachable" and "no outage was noticed")
        loads = [Load(member, 0.01) for member in cluster.members]
        time.sleep(seconds)
        values = {}
        for load in loads:
            load.await_progress()
            values |= load.finish()
        print(f"etcd was down for {seconds} s: {sum(load.commands for load in loads)} commands,",
              f"none failed; epoch {epoch} before and {first.info()['epoch']} after")
        assert first.info()["epoch"] == epoch
        etcd.start()
        cluster.members[2].kill()
        cluster.await_down(1)
        first.ask.check(values)


def conversion(program, directory):
    """`henge topology init` moves no data, loses no write and fails no request."""
    with KvCluster(program, directory, size=4, **GOSSIP) as cluster:
        first, last = cluster.members[0], cluster.members[-1]
        values = values_of("key", 1000)
        first.ask.write(values)
        cluster.settings["TOPOLOGY_STORE"] = f"file://{directory}/topology"
        cluster.start_daemon()
        for member in cluster.members:  # their handoffs must not wait for henged
            member.stop(signal.SIGINT)
            member.start()
            cluster.settle()
        assert first.info()["epoch"] == 0
        done = cluster.add("empty", first.zone).run_to_exit()
        assert done.returncode == 1 and "is in gossip mode" in done.stderr, done
        cluster.members.pop()
        cluster.settle()
        loads = [Load(member, 0) for member in cluster.members]
        loads[0].await_progress()
        cluster.change("init")
        until(lambda: first.info()["epoch"] == 0 and "still in gossip mode")
        cluster.settle()
        for load in loads:
            load.await_progress()
            values |= load.finish()
        counts = [member.counts() for member in cluster.members]
        print(f"{sum(load.commands for load in loads)} commands, none failed;", counts)
        assert not any(each["keys_copied"] or each["fetches_full"] for each in counts)
        assert first.ask("incr", "counter") == 1
        cluster.crash_and_restart()
        last.ask.check(values | {"counter": "1"})


def tombstones(program, directory):
    """With kv_hurried, where they last 2 s: tombstones expire, but not while an owner is down, and
    a drained member that rejoins with its old data does not bring the keys back."""
    def sizes():
        return {member.info()["store_bytes"] for member in cluster.running()}

    with KvCluster(program, directory, size=4) as cluster:
        first, _, down, drained = cluster.members
        values = values_of("key", 100)
        first.ask.write(values)
        until(lambda: drained.ask("dbsize") == 0 and "no copies")
        drained.stop(signal.SIGTERM)
        cluster.settle()
        down.kill()
        cluster.await_down(1)
        assert first.ask("del", *values) == len(values)
        time.sleep(5)
        assert 0 not in sizes()
        down.start()
        until(lambda: sizes() != {0} and f"{sizes()} bytes remain")
        drained.start()
        cluster.settle()
        drained.ask.check(dict.fromkeys(values))


def stop(program, directory):
    """SIGINT fails no command on another member, and its own clients get an exact outcome."""
    with KvCluster(program, directory) as cluster:
        values = {}
        for member in cluster.members:
            loads = [Load(each) for each in cluster.members if each is not member]
            keys = [f"{member.name}-{number}" for number in range(250)]
            member.ask.send(f"set {key} v" for key in keys)
            replies = [member.ask.reply()]
            member.stop(signal.SIGINT)
            replies += [member.ask.reply() for _ in keys[1:]]
            assert all(each == "OK" or each.endswith("nothing was changed") for each in replies)
            values |= {key: "v" if reply == "OK" else None for key, reply in zip(keys, replies)}
            member.start()
            cluster.settle()
            for load in loads:
                load.await_progress()
                values |= load.finish()
            member.ask.check(values)


def administration(program, directory):
    """The streaming budget can be changed, and REPAIR runs a pass."""
    os.environ["KV_STREAM_MB"] = "7"
    with KvCluster(program, directory) as cluster:
        first = cluster.members[0]
        assert first.info()["stream_bytes_per_s"] == 7 << 20
        for setting in (("stream_mb", 0), ("stream_mb", "x"), ("stream_mb",), ("other", 1)):
            assert first.ask("config", "set", *setting).startswith("-ERR")
        assert first.ask("config", "set", "stream_mb", 9) == "OK"
        assert first.info()["stream_bytes_per_s"] == 9 << 20
        assert first.ask("config", "get", "stream_mb") == ["stream_mb", "9"]
        passes = first.info()["repair_passes"]
        assert first.ask("repair") == "OK"
        until(lambda: first.info()["repairs_pending"] and "the repair has not ended")
        assert first.info()["repair_passes"] > passes


def backpressure(program, directory):
    """More operations than the shard admits wait for their turn, and none fails."""
    os.environ["KV_TIMEOUT_MS"] = "1000000"
    with KvCluster(program, directory) as cluster:
        first, *others = cluster.members
        assert first.ask("set", "k", "v") == "OK"
        clients = [first.client() for _ in range(70)]
        for member in others:
            member.pause()
        for client in clients:
            client.socket.sendall(b"exists" + b" k" * 1000 + b"\r\nexists k\r\n")
        until(lambda: first.info()["operations_rejected"] == 0 and "the shard is not full")
        for member in others:
            member.resume()
        assert {(client.reply(), client.reply()) for client in clients} == {(1000, 1)}


def full_log(program, directory):
    """With kv_adverse: a checkpoint that hangs blocks no read, and writes only once the log is
    full. They then wait, and a crash during the checkpoint loses none."""
    def write(keys):
        for key in keys:
            assert writer("set", key, value) == "OK"

    hold, value = Path(directory, "hold"), "v" * 2**24
    os.environ.update(KV_HOLD=str(hold), KV_TIMEOUT_MS="1000000")
    with KvCluster(program, directory, size=1, TOPOLOGY_STALL_MS=0) as cluster, \
            ThreadPoolExecutor() as pool:
        member = cluster.members[0]
        writer = member.client()
        hold.touch()
        write(["first"] + ["second"] * 18)  # 4 end the first segment, and 15 fit in the next
        member.ask.write({"small": "v"})
        rounds = member.info()["write_rounds"]
        waiting = pool.submit(write, ["last"])
        until(lambda: member.info()["write_rounds"] == rounds and "the write has not begun")
        assert member.ask("get", "small") == "v" and member.ask("dbsize") == 3
        hold.unlink()
        waiting.result()
        cluster.crash_and_restart()
        assert member.ask("dbsize") == 4
        member.ask.check({"first": value, "small": "v", "last": value})


SCENARIOS = [commands, durability, gossip_durability, full, failover, reboot, refills,
             replacement, outage, conversion, tombstones, damage, foreign, leftovers, old_disk,
             late_loss, stop, administration, backpressure, full_log]

if __name__ == "__main__":
    chosen = [each for each in SCENARIOS if sys.argv[2:] == [each.__name__]]
    if not chosen:
        sys.exit(__doc__ + "\nScenarios: " + " ".join(each.__name__ for each in SCENARIOS))
    with tempfile.TemporaryDirectory(prefix="henge-kv.") as scratch:
        chosen[0](os.path.abspath(sys.argv[1]), scratch)
