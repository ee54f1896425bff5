"""The verdicts of contrib/bench operations, with made-up clients."""

import argparse
import math

import psycopg2
import pytest

import operationsbench
from operationsbench import BY_NAME, SIDES


class Client:
    def __init__(self, scale, ms, result):
        self.scale, self.ms, self.result, self.runs = scale, ms, result, 0

    def create_data(self, operation):
        pass

    def run(self, operation, timeout_s=0, results=None):
        self.runs += 1
        if isinstance(self.ms, Exception):
            raise self.ms
        if results is not None:
            results.append(self.result)
        return self.ms


def measured(times, wrong=None):
    """times: in the order of SIDES."""
    clients = {side: Client(scale, ms, side == wrong) for (side, (_, scale)), ms in zip(SIDES.items(), times)}
    outcome = operationsbench.measure(BY_NAME["sum"], clients, argparse.Namespace(timeout=5, quick=True, seconds=0))
    return operationsbench.report([outcome]), clients


@pytest.mark.parametrize("times, missed", [
    ((29, 10, 2.9, 1), None),
    ((20, 10, 4, 1), "ratio to PostgreSQL 4.00 instead of 3"),
    ((40, 10, 2.9, 1), "ratio to PostgreSQL at ten times the size 4.00 instead of 3"),
    ((16, 10, 1, 1), "growth 16.0 instead of 15"),
    ((math.inf, 10, 2, 1), "ratio to PostgreSQL at ten times the size over 500 instead of 3, growth over 2,500 instead of 15"),
    ((math.inf, 4000, 400, 400), "timeout"),
    ((10, 10, psycopg2.Error("no such function\nHINT"), 1), "no such function"),
])
def test_each_target_is_judged(times, missed):
    assert measured(times)[0].missed == (["sum: " + missed] if missed else [])


@pytest.mark.parametrize("side, size", [("store", "10,000"), ("store-large", "100,000")])
def test_a_wrong_result_is_a_miss_however_fast_it_comes(side, size):
    assert measured((1, 10, 1, 1), wrong=side)[0].missed == [f"sum: the result at size {size} differs from PostgreSQL's"]


def test_after_a_timeout_neither_size_runs_again():
    result, clients = measured((1, 10, math.inf, 1))
    assert (clients["store"].runs, clients["store-large"].runs) == (1, 0)
    assert result.tables[0][1][2:9] == ["over 5,000", "1.00", "over 5,000", "over 5,000", "10.0", "over 500", "-"]
