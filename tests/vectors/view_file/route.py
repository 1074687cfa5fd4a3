#!/usr/bin/env python3
"""Routes by a view file as docs/internals/file-formats.md says, and checks routes.txt."""
import ctypes
import io
import ipaddress
from bisect import bisect_left
from collections import Counter
from pathlib import Path

SERVING, NOT_SERVING = 1, 2
PARTITIONS, EVEN_ZONES = 2, 3
XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
XXH3.argtypes = (ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64)
XXH3.restype = ctypes.c_uint64


def xxh3(data: bytes, seed: int = 0) -> int:
    return int(XXH3(data, len(data), seed))


class Reader(io.BytesIO):
    def number(self, size: int) -> int:
        return int.from_bytes(self.read(size), "little")

    def text(self) -> bytes:
        return self.read(self.number(1))


def read_member(members: Reader) -> tuple[bytes, str]:
    members.read(2 + 8 + 1)
    name = members.text()
    members.read(8 + 4)
    host = ipaddress.ip_address(members.read(4 if members.number(1) == 4 else 16))
    port = members.number(2)
    members.read(2 + 2)
    if members.number(1) & 4:
        members.text()
    members.read(32)
    for _label in range(3):
        members.text()
    for _pair in range(members.number(2)):
        members.read(members.number(1) + members.number(2))
    return name, f"{host}:{port}" if host.version == 4 else f"[{host}]:{port}"


class Ring:
    def __init__(self, ring: Reader) -> None:
        assert ring.read(1) == b"\0"  # the ring of all members has no role
        ring.read(2 * ring.number(2))
        assert ring.read(4) == b"HRNG"
        self.format, _fingerprint, members, count = map(ring.number, (4, 8, 4, 4))
        self.names, self.zones = zip(*((ring.text(), ring.number(2)) for _ in range(members)))
        self.width = ring.number(1) if self.format == PARTITIONS else 1
        size = 2 if self.format == PARTITIONS else 8
        self.entries = [ring.number(size) for _ in range(count * self.width)]

    def owners(self, key_hash: int) -> list[bytes]:
        if self.format == PARTITIONS:
            start = (key_hash * (len(self.entries) // self.width) >> 64) * self.width
        else:
            start = bisect_left(self.entries, key_hash & ~0xffff)
        clockwise = self.entries[start:] + self.entries[:start]
        walk = list(dict.fromkeys(entry & 0xffff for entry in clockwise))
        seen: Counter[int] = Counter()
        earlier = {}
        for rank in walk:
            earlier[rank] = seen[self.zones[rank]]
            seen[self.zones[rank]] += 1
        if self.format != PARTITIONS:
            walk.sort(key=lambda r: earlier[r] if self.format == EVEN_ZONES else min(earlier[r], 1))
        return [self.names[rank] for rank in walk]


class View:
    def __init__(self, data: bytes) -> None:
        file = Reader(data)
        assert file.read(4) == b"HVEW" and file.number(4) == 1
        _publisher, _installed_version, count = map(file.number, (8, 8, 4))
        table = [(file.number(4), file.number(8)) for _ in range(12)]
        checksum = file.number(8)
        assert checksum == xxh3(data[:172])
        copies = [(file.number(8), file.read(18 + 6 * count)) for _ in range(2)]
        state = next(state for expected, state in copies if xxh3(state, checksum) == expected)
        sections = [file.read(size) for size, _ in table]
        assert [(len(part), xxh3(part) if part else 0) for part in sections] == table
        assert not file.read()
        members = Reader(sections[0])
        self.addresses = dict(read_member(members) for _ in range(count))
        self.liveness = dict(zip(self.addresses, state[18::6]))
        self.ring = Ring(Reader(sections[2]))

    def locate(self, owners: list[bytes]) -> str:
        return next((self.addresses[name] for wanted in (SERVING, NOT_SERVING) for name in owners
                     if self.liveness.get(name) == wanted), "none")


def main() -> None:
    here = Path(__file__).parent
    lines = [line for line in (here / "routes.txt").read_text().splitlines() if line[0] != "#"]
    assert lines
    for line in lines:
        file, key, count, *expected = line.split()
        view = View((here / file).read_bytes())
        key_hash = xxh3(key.encode())
        owners = view.ring.owners(key_hash)[:int(count)]
        actual = [f"{key_hash:016x}", b",".join(owners).decode(), view.locate(owners)]
        assert actual == expected, (line, actual)
    print(f"{len(lines)} routes match")


if __name__ == "__main__":
    main()
