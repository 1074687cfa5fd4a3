"""Delays the packets between members, on kernels without netem. Each member reaches the others
through a TUN device, and a child process forwards the packets. Clients and etcd are not delayed."""
import collections
import fcntl
import os
import select
import socket
import struct
import time
from typing import Optional

from tests.harness.namespaces import shell

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
MEMBERS = "10.0.0.0/28"


def create_device(namespace: str, address: str, destination: str) -> int:
    fd = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", b"slow", IFF_TUN | IFF_NO_PI))
    shell(f"""set -e; n={namespace}; ip link set slow netns $n
        ip -n $n link set slow mtu 9000 txqueuelen 10000 up
        ip -n $n route add {destination} dev slow src {address}""")
    return fd


def forward(devices: dict[bytes, int], delay_s: float) -> None:
    queue: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        timeout = max(0, queue[0][0] - time.monotonic()) if queue else None
        for fd in select.select(list(devices.values()), [], [], timeout)[0]:
            queue.append((time.monotonic() + delay_s, os.read(fd, 65536)))
        while queue and queue[0][0] <= time.monotonic():
            packet = queue.popleft()[1]
            if packet[0] >> 4 == 4 and packet[16:20] in devices:  # by IPv4 destination
                os.write(devices[packet[16:20]], packet)


def delay_links(hosts: dict[str, str], round_trip_ms: float, only: Optional[str] = None) -> None:
    """`hosts` maps namespaces to addresses. With `only`, just the links of that namespace are
    delayed. The child ends with the PID namespace."""
    devices = {socket.inet_aton(address):
               create_device(name, address, hosts[only] if only and name != only else MEMBERS)
               for name, address in hosts.items()}
    if os.fork() == 0:
        try:
            forward(devices, round_trip_ms / 2000)
        finally:
            os._exit(1)
