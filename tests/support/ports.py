"""Ports for test servers that stop and restart."""
import random
import socket

untried = random.SystemRandom().sample(range(20000, 32000), 12000)


def is_free(port, kind):
    with socket.socket(type=kind) as probe:
        try:
            probe.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


def free_port():
    """Returns a port that is free for TCP and UDP, and never the same one twice.

    It is below the ephemeral range, so the kernel does not give it to an outgoing connection
    while its server is down, as it may with a port that was obtained by binding to port 0."""
    while untried:
        port = untried.pop()
        if is_free(port, socket.SOCK_STREAM) and is_free(port, socket.SOCK_DGRAM):
            return port
    raise AssertionError("no free port")
