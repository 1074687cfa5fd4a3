#!/usr/bin/env python3
"""power_cut.py PROGRAM[:SHARDS]: kv or rocks keeps every acknowledged write through power cuts.

There is one member, so no replica can hide a loss. Its disk is ext4 on a loop device, whose sparse
image is in a tmpfs. Filling the tmpfs makes syncs fail, as on a thin volume whose pool is full."""
import fcntl
import os
import random
import struct
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.bridged import CLIENT_PORT, engine  # noqa: E402
from tests.harness.namespaces import enter_namespaces, shell  # noqa: E402
from tests.harness.process import Process, henge_variables  # noqa: E402
from tests.harness.resp import Client, Error  # noqa: E402
from tests.harness.skipping import skip  # noqa: E402
from tests.harness.waiting import until  # noqa: E402

FS_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
WRITERS, KEYS, WRITES = 4, 25, 300
MOUNT = "mount -o loop,data=writeback pool/image disk"


class Server(Process):
    def __init__(self, program):
        super().__init__("n1")
        self.program, self.variables = engine(program)
        self.allowed = {}  # for each key, the acknowledged value and those in doubt since
        self.acknowledged = 0
        self.lost_unsynced = 0
        self.has_power = True

    def start(self):
        settings = {"NAME": "n1", "INSECURE": "yes", "BIND": "127.0.0.1:7946",
                    "DATA_DIR": "/run/disk/data", "TOPOLOGY_STORE": "file:///run/topology",
                    "TOPOLOGY_INIT_MEMBERS": "1", "TOPOLOGY_REPLICAS": "1"}
        self.launch([self.program, CLIENT_PORT, 1],
                    env=os.environ | henge_variables(settings) | self.variables)

        def problem():
            self.check()
            return not self.write("probe", "1") and "the member accepts no writes"

        until(problem)

    def write(self, key, value):
        """Deletes the key if the value is None. Returns whether that was acknowledged."""
        words = ["DEL", key] if value is None else ["SET", key, value]
        self.allowed.setdefault(key, {None}).add(value)
        try:
            with Client(CLIENT_PORT) as client:
                is_acknowledged = not isinstance(client(*words), Error) and self.has_power
        except OSError:
            return False
        if is_acknowledged:
            self.allowed[key] = {value}
            self.acknowledged += 1
        return is_acknowledged

    def cut_power(self):
        """Stops the file system without writing its cache or its journal.

        A real power cut stops the process too. Here it runs a little longer, and ext4 can report
        success for a sync that the shutdown has interrupted. Replies that arrive after the cut
        are therefore dropped, and their writes stay in doubt. Killing the process first would
        instead let its last sync finish, and hide a premature acknowledgment."""
        with open("disk/unsynced", "w") as file:
            file.write("unsynced")
        directory = os.open("disk", os.O_RDONLY)
        self.has_power = False
        fcntl.ioctl(directory, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(directory)
        self.close()

    def reboot(self):
        self.has_power = True
        shell(f"umount disk && {MOUNT}")
        self.lost_unsynced += subprocess.run("grep -qs unsynced disk/unsynced",
                                             shell=True).returncode != 0
        shell("rm -f disk/unsynced")
        self.start()
        connection = Client(CLIENT_PORT)
        for key, values in self.allowed.items():
            until(lambda: isinstance(connection("GET", key), Error) and f"{key} is unavailable")
            value = connection("GET", key)
            assert value in values, f"{key} has lost a write, and is {str(value)[:40]}"
            self.allowed[key] = {value}
        connection.close()


def under_load(member, seed, fault):
    """Runs `fault` while several clients write, once enough of their writes were acknowledged."""
    has_ended = threading.Event()

    def write(number):
        draw = random.Random(f"{seed} {number}")
        while not has_ended.is_set():
            value = draw.randbytes(draw.choice([10, 500, 5000])).hex()
            if not member.write(f"k{number}-{draw.randrange(KEYS)}",
                                value if draw.randrange(8) else None):
                has_ended.wait(0.1)
            has_ended.wait(0.002)

    writers = [threading.Thread(target=write, args=[number], daemon=True)
               for number in range(WRITERS)]
    goal = member.acknowledged + WRITES
    for writer in writers:
        writer.start()
    until(lambda: member.acknowledged < goal and "too few writes were acknowledged")
    fault()
    has_ended.set()
    for writer in writers:
        writer.join()


def fail_sync(member):
    """A write that needs new blocks fails, and its pages stay in the cache, marked as clean."""
    shell("sync -f disk && fstrim disk")
    subprocess.run("cat /dev/zero >pool/filler", shell=True, capture_output=True)
    values = (random.Random(number).randbytes(1 << 20).hex() for number in range(8))
    assert not all(member.write("large", value) for value in values), "no sync has failed"
    os.remove("pool/filler")


def cut(member):
    under_load(member, 1, member.cut_power)


def kill_then_cut(member):
    """The writes that the next process finds in the cache must survive with its own."""
    under_load(member, 2, member.kill)
    member.start()
    member.cut_power()


def failed_sync_then_cut(member):
    under_load(member, 3, lambda: fail_sync(member))
    member.write("after", "the failed sync")
    member.cut_power()


def failed_sync_then_restart_then_cut(member):
    """Without other clients, the large write is the one that fails, and it spans many pages."""
    fail_sync(member)
    member.kill()
    member.start()
    assert member.write("after", "the restart")
    member.cut_power()


def main():
    member = Server(sys.argv[1])
    enter_namespaces()
    shell("mount -t tmpfs none /run")
    os.chdir("/run")
    setup = f"""mkdir pool disk && mount -t tmpfs -o size=136m none pool &&
        truncate -s 128M pool/image && mkfs.ext4 -q -b 4096 -E lazy_itable_init=0 pool/image &&
        fallocate -l 128M pool/image && {MOUNT} && fstrim disk && mkdir disk/data"""
    if subprocess.run(setup, shell=True).returncode != 0:
        skip("loop devices")
    member.start()
    for scenario in (cut, kill_then_cut, failed_sync_then_cut, failed_sync_then_restart_then_cut):
        print(scenario.__name__, flush=True)
        scenario(member)
        member.reboot()
    assert member.lost_unsynced > 0, "the power cuts have lost nothing, so they prove nothing"
    member.kill()


main()
