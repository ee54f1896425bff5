"""The method of comparison, with made-up measurements."""

import contextlib
import functools
import math
import random

import pytest

from comparison import CONTROL, Runs, alternate


def runs_of(*rounds):
    """Each round is (a, a again, b)."""
    return Runs("a", [{name: {"s": value} for name, value in zip(("a", CONTROL, "b"), values)} for values in rounds])


def test_clusters_run_one_at_a_time_in_rotating_order_after_a_warm_up():
    log = []

    @contextlib.contextmanager
    def cluster(name):
        log.append("start " + name)
        yield name
        log.append("stop " + name)

    runs = alternate({name: functools.partial(cluster, name) for name in "ab"}, 3,
                     lambda name: log.append("measure " + name) or {"s": 1}, lambda name: log.append("warm " + name) or {"s": 9})
    assert log == [step + name for name in "aba" + "baa" + "aab" for step in ("start ", "warm ", "measure ", "stop ")]
    assert runs == runs_of(*[(1, 1, 1)] * 3)


def test_a_failed_run_is_reported_and_keeps_what_it_has_measured():
    def measure(name):
        yield "early", 1
        assert name == "a"
        yield "late", 2

    runs = alternate({name: functools.partial(contextlib.nullcontext, name) for name in "ab"}, 1, measure, id)
    assert runs.failed == ["b: round 1 did not complete"]
    assert [runs.cell("b", "early"), runs.cell("b", "late"), runs.cell(CONTROL, "late")] == ["1.00", "-", "2.00"]


@pytest.mark.parametrize("rounds, text", [
    ([(100, 101, 110)] * 3, "1.10 (noise 2 %)"),
    ([(100, 101, 0.4)] * 3, "0.0040 (noise 2 %)"),
    ([(100, 120, 110)] * 3, "no measurable difference (noise 40 %)"),
    ([(100, 101, 90), (200, 202, 180), (400, 404, 360)], "0.90 (noise 2 %)"),  # the machine drifts
    ([(100, 100, 90), (100, 100, 110), (100, 100, 130)], "no measurable difference (noise 40 %)"),  # only b is noisy
    ([(100, 100, 200)], "too few runs"),
    ([(1, 1, 2), (1, 1, 0), (1, 1, math.inf), (1, 1)], "too few runs"),
])
def test_a_ratio_is_printed_only_beyond_the_noise(rounds, text):
    assert str(runs_of(*rounds).ratio("b", "a", "s")) == text


def test_a_ratio_is_the_quotient_of_the_printed_means():
    runs = runs_of((1, 1, 8), (4, 4, 8))
    assert runs.cell("a", "s") == "2.00 (1.00-4.00)"
    assert runs.ratio("b", "a", "s").value == pytest.approx(4)


@pytest.mark.parametrize("count", (2, 3, 5, 20))
def test_equal_contestants_rarely_differ_and_a_twofold_difference_is_found(count):
    draw = functools.partial(random.Random(1).lognormvariate, 0, 0.05)

    def differences(factor):
        ratios = [runs_of(*[(draw(), draw(), factor * draw()) for _ in range(count)]).ratio("b", "a", "s") for _ in range(300)]
        return sum(ratio.is_above(1) or ratio.is_below(1) for ratio in ratios) / len(ratios)

    assert differences(1) <= 0.05
    assert differences(2) >= 0.95
