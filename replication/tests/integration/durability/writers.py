"""A load for kv that keeps going through faults, and remembers what was acknowledged."""
import contextlib
import threading
import time

from tests.harness.resp import Client, Error
from tests.harness.waiting import until

BATCH = 20
PAUSE_S = 0.2


class Writer(threading.Thread):
    """Writes through one member. Each key is written once, so no later write can mask a loss."""

    def __init__(self, name, host, port):
        super().__init__(name=name, daemon=True)
        self.host, self.port = host, port
        self.values = {}  # those that were acknowledged
        self.attempts = 0
        self.acknowledged_at = 0.0
        self.stopping = threading.Event()
        self.start()

    @property
    def acknowledgments(self):
        return len(self.values)

    def write_batch(self, client):
        batch = {f"{self.name}/{number}": str(number)
                 for number in range(self.attempts, self.attempts + BATCH)}
        self.attempts += BATCH
        client.send(f"set {key} {value}" for key, value in batch.items())
        for key, value in batch.items():
            if client.reply() == "OK":
                self.values[key] = value
                self.acknowledged_at = time.monotonic()

    def run(self):
        while not self.stopping.wait(PAUSE_S):
            with contextlib.suppress(OSError), Client(self.port, self.host, 10) as client:
                while not self.stopping.wait(PAUSE_S):
                    self.write_batch(client)

    def finish(self):
        assert self.is_alive(), f"the load on {self.name} has failed"
        self.stopping.set()
        self.join()

    def verify(self, host):
        """Reads every acknowledged key. A read that times out is repeated; a wrong one fails."""
        unread = list(self.values)

        def read():
            nonlocal unread
            replies = dict(zip(unread, client.pipeline([("get", key) for key in unread])))
            unread = [key for key, reply in replies.items() if isinstance(reply, Error)]
            lost = [key for key, reply in replies.items()
                    if not isinstance(reply, Error) and reply != self.values[key]]
            assert not lost, f"{len(lost)} acknowledged writes are lost, such as {lost[:5]}"
            return unread and f"{len(unread)} keys cannot be read"

        with Client(self.port, host) as client:
            until(read)
