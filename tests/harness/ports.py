"""Ports for test servers that stop and restart."""
import random
import socket

reservations: list[socket.socket] = []


def is_free(port: int, kind: int) -> bool:
    with socket.socket(type=kind) as probe:
        try:
            probe.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


def reserve(port: int) -> bool:
    """Keeps all other callers in this network namespace off the port until this process exits."""
    try:
        reservations.append(socket.create_server(f"\0henge-port-{port}", family=socket.AF_UNIX))
        return True
    except OSError:
        return False


def free_port() -> int:
    """Reserves and returns a port that is free for TCP and UDP.

    It is below the ephemeral range, so the kernel does not give it to an outgoing connection
    while its server is down, as it may with a port that was obtained by binding to port 0."""
    for port in random.SystemRandom().sample(range(20000, 32000), 100):
        if reserve(port) and is_free(port, socket.SOCK_STREAM) and is_free(port, socket.SOCK_DGRAM):
            return port
    raise AssertionError("no free port")
