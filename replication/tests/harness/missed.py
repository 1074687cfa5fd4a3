"""Makes a member of kv or rocks miss a write while it stays up. The member must be in a private
network namespace, because this changes its firewall."""
import contextlib
import mmap
import os
import subprocess
import time
from pathlib import Path
from typing import Optional

from replication.tests.harness.kv import KvProcess
from tests.harness.waiting import wait_for

RESETS = """table ip missed {{
    chain incoming {{
        type filter hook input priority 0
        tcp dport {} tcp flags psh reject with tcp reset
    }}
}}
"""


def has_stored(member: KvProcess, value: str) -> bool:
    """A read would go to the primary, so this searches the logs to which the engines append."""
    for path in Path(member.directory).rglob("*.log"):
        with contextlib.suppress(FileNotFoundError, ValueError), open(path, "rb") as file, \
                mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as contents:  # it may be empty
            if contents.find(value.encode()) >= 0:
                return True
    return False


def shared_key(primary: KvProcess, owner: KvProcess) -> str:
    """Writes new keys of the primary until one reaches the owner, which also connects the two."""
    with primary.client() as client:
        for key in (os.urandom(16).hex() for _ in range(1000)):
            if client("primary", key) == primary.name and client("set", key, key) == "OK":
                time.sleep(0.2)
                if has_stored(owner, key):
                    return key
    raise AssertionError(f"{owner.name} stores no key of {primary.name}")


def miss_write(primary: KvProcess, owner: KvProcess, port: int) -> tuple[str, float]:
    """Resets the connection that carries a write to the owner's `port`. It still answers probes.
    Returns the value, and the time at which it was acknowledged."""
    key, value = shared_key(primary, owner), os.urandom(16).hex()
    with primary.client() as client:
        missed = client.info()["writes_missed"]
        subprocess.run(owner.wrap(["nft", "-f", "-"]), input=RESETS.format(port), text=True,
                       check=True)

        def write() -> Optional[float]:
            """On a busy machine, the key may have another primary for a while."""
            is_done, now = client("set", key, value) == "OK", time.monotonic()
            while is_done and time.monotonic() < now + 1:
                if client.info()["writes_missed"] > missed:
                    return now
                time.sleep(0.005)
            return None
        written = wait_for(write, "a missed write")
        subprocess.run(owner.wrap(["nft", "delete", "table", "ip", "missed"]), check=True)
    return value, written
