"""A client for the Redis protocol (RESP2)."""
import socket
import ssl
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Optional

from tests.harness.process import LOOPBACK
from tests.harness.waiting import PATIENCE_S

PIPELINE_DEPTH = 250  # with more, both sides could block on full socket buffers


class Error(str):
    """An error reply, including its leading "-"."""

    @property
    def is_definite(self) -> bool:
        """Whether kv says that the command had no effect. Otherwise it is in doubt."""
        return self.endswith("nothing was changed")


def encode(words: Sequence[object]) -> bytes:
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(p), p) for p in parts)


def parse_info(text: str) -> dict[str, Any]:
    """The fields of a reply to INFO, with numbers as integers."""
    fields = dict(field.split(":", 1) for field in text.split() if ":" in field)
    return {name: int(value) if value.isdigit() else value for name, value in fields.items()}


class Client:
    """Replies are None, an int, a str, an Error or a list of those. A reply that does not arrive
    raises OSError."""

    def __init__(self, port: int, host: str = LOOPBACK, timeout_s: float = PATIENCE_S, *,
                 tls: Optional[ssl.SSLContext] = None, password: Optional[str] = None) -> None:
        self.socket = socket.create_connection((host, port), timeout_s)
        if tls:
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.input = self.socket.makefile("rb")
        if password is not None:
            assert (reply := self("auth", password)) == "OK", reply

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def line(self) -> str:
        line = self.input.readline().decode()
        if not line.endswith("\r\n"):
            raise ConnectionError("the connection was closed")
        return line[:-2]

    def reply(self) -> Any:
        line = self.line()
        kind, text = line[0], line[1:]
        if line in ("$-1", "*-1"):
            return None
        if kind == "$":
            value = self.input.read(int(text))
            self.line()
            return value.decode()
        if kind == "*":
            return [self.reply() for _ in range(int(text))]
        assert kind in "+-:", f"not a reply: {line[:200]}"
        return int(text) if kind == ":" else text if kind == "+" else Error(line)

    def pipeline(self, commands: Sequence[Sequence[object]]) -> list[Any]:
        replies = []
        for start in range(0, len(commands), PIPELINE_DEPTH):
            part = commands[start:start + PIPELINE_DEPTH]
            self.socket.sendall(b"".join(map(encode, part)))
            replies += [self.reply() for _ in part]
        return replies

    def __call__(self, *words: object) -> Any:
        return self.pipeline([words])[0]

    def send(self, lines: Iterable[str]) -> None:
        """Sends inline commands, and does not wait for their replies."""
        self.socket.sendall("".join(line + "\r\n" for line in lines).encode())

    def inline(self, line: str) -> Any:
        """Runs a command in its one-line form, the only one that every engine must accept."""
        self.send([line])
        return self.reply()

    def info(self) -> dict[str, Any]:
        return parse_info(self.inline("info"))

    def write(self, values: Mapping[str, object]) -> None:
        replies = self.pipeline([("set", key, value) for key, value in values.items()])
        assert set(replies) == {"OK"}, set(replies)

    def check(self, values: Mapping[str, Optional[str]]) -> None:
        replies = self.pipeline([("get", key) for key in values])
        wrong = [(key, str(got)[:80]) for key, got in zip(values, replies) if got != values[key]]
        assert not wrong, f"{len(wrong)} keys are wrong, such as {str(wrong[:3])[:400]}"
