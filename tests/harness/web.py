"""An HTTP client for the servers of a test. It ignores the proxy variables."""
import contextlib
import http.client
from typing import Optional

from tests.harness.waiting import PATIENCE_S


def fetch(host: str, port: int, path: str, timeout_s: float = PATIENCE_S) -> tuple[int, str]:
    """Returns the status and the body."""
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout_s)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def get(host: str, port: int, path: str,
        timeout_s: float = PATIENCE_S) -> tuple[Optional[int], str]:
    """Like fetch, but returns (None, "") if the server does not answer."""
    try:
        return fetch(host, port, path, timeout_s)
    except (OSError, http.client.HTTPException):
        return None, ""
