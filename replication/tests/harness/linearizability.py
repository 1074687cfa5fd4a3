#!/usr/bin/env python3
"""linearizability.py HISTORY: checks a history of key-value operations for linearizability.

Each line of HISTORY is a JSON object with client, operation (get, set, setnx, del or incr), key,
argument, result, start, end and outcome. The outcome is "ok", "failed" (it had no effect) or
"unknown" (it may take effect at any time after its start, or never).

Linearizability is local (Herlihy and Wing, 1990), so each key is checked separately. The search is
just-in-time linearization (Lowe, "Testing for linearizability", 2017): it tracks every state that
is consistent with the history so far, and orders an operation only when one returns.

Exit codes: 0 linearizable, 1 not linearizable, 2 invalid usage."""
import collections
import json
import sys
from collections.abc import Iterable, Sequence
from typing import Any, Optional

Operation = dict[str, Any]
State = tuple[Optional[int], frozenset[int]]


def execute(value: Optional[int], operation: Operation) -> tuple[Optional[int], object]:
    """The sequential specification. Returns the new value and the result."""
    name, argument = operation["operation"], operation["argument"]
    if name == "get":
        return value, value
    if name == "set":
        return argument, "OK"
    if name == "setnx":
        return (argument, "OK") if value is None else (value, None)
    if name == "del":
        return None, int(value is not None)
    assert name == "incr", name
    return (value or 0) + 1, (value or 0) + 1


def states_after_return(states: set[State], in_flight: dict[int, Operation],
                        returning: int) -> set[State]:
    """A state is a value and the set of operations in flight that have already taken effect."""
    seen, stack, survivors = set(states), list(states), set()
    while stack:
        value, done = stack.pop()
        if returning in done:
            survivors.add((value, done - {returning}))
            continue
        for index, operation in in_flight.items():
            if index in done:
                continue
            new_value, result = execute(value, operation)
            if operation["outcome"] == "ok" and result != operation["result"]:
                continue
            state = (new_value, done | {index})
            if state not in seen:
                seen.add(state)
                stack.append(state)
    return survivors


def first_violation(operations: Sequence[Operation]) -> Optional[Operation]:
    """Returns the first operation on one key whose result is impossible, or None."""
    events = []
    for index, operation in enumerate(operations):
        if operation["outcome"] == "ok":
            events += [(operation["start"], False, index), (operation["end"], True, index)]
        elif operation["outcome"] == "unknown" and operation["operation"] != "get":
            events.append((operation["start"], False, index))
    states: set[State] = {(None, frozenset())}
    in_flight = {}
    for _, is_return, index in sorted(events):
        if not is_return:
            in_flight[index] = operations[index]
            continue
        states = states_after_return(states, in_flight, index)
        del in_flight[index]
        if not states:
            return operations[index]
    return None


def violations(history: Iterable[Operation]) -> list[str]:
    """Returns a report for each key whose history is not linearizable."""
    by_key = collections.defaultdict(list)
    for operation in history:
        by_key[operation["key"]].append(operation)
    reports = []
    for key, operations in by_key.items():
        if culprit := first_violation(operations):
            before = sorted((other for other in operations if other["start"] < culprit["end"]),
                            key=lambda other: other["start"])
            reports.append("\n".join([f"key {key} is not linearizable at {json.dumps(culprit)}",
                                      *("  " + json.dumps(other) for other in before[-12:])]))
    return reports


def main() -> int:
    if len(sys.argv) != 2:
        print(__doc__, file=sys.stderr)
        return 2
    with open(sys.argv[1]) as lines:
        history = [json.loads(line) for line in lines]
    reports = violations(history)
    print(*reports, f"{len(history)} operations, {len(reports)} keys not linearizable", sep="\n")
    return 1 if reports else 0


if __name__ == "__main__":
    sys.exit(main())
