"""Polling. The deadline only ends a test that has failed, so it allows for a very busy machine."""
import os
import time
from collections.abc import Callable
from typing import Optional, TypeVar

PATIENCE_S = int(os.environ.get("KV_PATIENCE_S", 180))
Result = TypeVar("Result")


def until(problem: Callable[[], object], patience_s: float = PATIENCE_S,
          interval_s: float = 0.1) -> None:
    """Waits until problem() returns nothing, and fails with the last problem otherwise."""
    deadline = time.monotonic() + patience_s
    while found := problem():
        assert time.monotonic() < deadline, f"{found} (after {patience_s} s)"
        time.sleep(interval_s)


def wait_for(condition: Callable[[], Optional[Result]], what: str, patience_s: float = PATIENCE_S,
             interval_s: float = 0.1) -> Result:
    """Returns the first true result of condition()."""
    results: list[Result] = []

    def problem() -> Optional[str]:
        if result := condition():
            results.append(result)
        return None if results else f"timed out waiting for {what}"

    until(problem, patience_s, interval_s)
    return results[0]
