#!/usr/bin/env python3
"""Tests the checker on known histories, and against an exhaustive search on random ones."""
import itertools
import random
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.linearizability import execute, first_violation  # noqa: E402


def op(name, argument, result, start, end, outcome="ok"):
    return {"operation": name, "argument": argument, "result": result, "start": start, "end": end,
            "outcome": outcome}


def is_valid_order(order):
    value = None
    for position, operation in enumerate(order):
        if any(later["outcome"] == "ok" and later["end"] < operation["start"]
               for later in order[position + 1:]):
            return False
        value, result = execute(value, operation)
        if operation["outcome"] == "ok" and result != operation["result"]:
            return False
    return True


def has_valid_order(history):
    certain = [operation for operation in history if operation["outcome"] == "ok"]
    doubtful = [operation for operation in history if operation["outcome"] == "unknown"]
    return any(is_valid_order(order) for count in range(len(doubtful) + 1)
               for some in itertools.combinations(doubtful, count)
               for order in itertools.permutations(certain + list(some)))


class Checker(unittest.TestCase):
    def test_anomalies_are_found(self):
        first = op("set", 1, "OK", 0, 1)
        for name, history in {
            "stale read": [first, op("set", 2, "OK", 2, 3), op("get", None, 1, 4, 5)],
            "lost write": [first, op("get", None, None, 2, 3)],
            "lost update": [op("incr", None, 1, 0, 2), op("incr", None, 1, 1, 3)],
            "two winners": [op("setnx", 1, "OK", 0, 2), op("setnx", 2, "OK", 1, 3)],
            "failed write is visible": [op("set", 1, None, 0, 1, "failed"),
                                        op("get", None, 1, 2, 3)],
            "applied twice": [op("incr", None, None, 0, 1, "unknown"), op("get", None, 2, 2, 3)],
            "read, then vanished": [first, op("set", 2, None, 2, 3, "unknown"),
                                    op("get", None, 2, 4, 5), op("get", None, 1, 6, 7)],
        }.items():
            with self.subTest(name):
                self.assertIs(first_violation(history), history[-1])

    def test_an_unknown_write_may_take_effect_late(self):
        self.assertIsNone(first_violation([op("set", 1, None, 0, 1, "unknown"),
                                           op("get", None, None, 2, 3), op("get", None, 1, 4, 5)]))

    def test_agrees_with_an_exhaustive_search(self):
        dice, valid = random.Random(1), 0
        results = {"get": [None, 1, 2], "set": ["OK"], "setnx": ["OK", None], "del": [0, 1],
                   "incr": [1, 2, 3]}
        for _ in range(1000):
            history = []
            for name in dice.choices(list(results), k=5):
                start = dice.randrange(8)
                history.append(op(name, dice.choice([1, 2]), dice.choice(results[name]), start,
                                  start + dice.randrange(4),
                                  dice.choice(["ok", "ok", "ok", "unknown", "failed"])))
            expected = has_valid_order(history)
            self.assertEqual(first_violation(history) is None, expected, history)
            valid += expected
        self.assertTrue(100 < valid < 900, valid)


unittest.main()
