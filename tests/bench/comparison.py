"""The method behind every published ratio: alternating runs, one cluster at a time, a warm-up, and noise from a contestant against itself."""

import dataclasses
import math
import statistics
import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from typing import Any

from rounds import in_turn, optional

CONTROL = "control"  # the name of the first contestant's second run in each round
STUDENT_95 = (12.71, 4.30, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23)  # two-sided, for 1 to 10 degrees of freedom
MIN_ROUNDS = 2


def number(value: float) -> str:
    """Two digits below 0.1, two decimals below 10, one below 100, and none above."""
    if math.isinf(value):
        return "never"
    if 0 < value < 0.1:
        return f"{value:#.2g}"
    return f"{value:,.{(value < 10) + (value < 100)}f}"


@dataclasses.dataclass(frozen=True)
class Ratio:
    """With 95 % confidence, the true ratio is between value / noise and value * noise. Both are NaN if there were too few runs."""

    value: float = math.nan
    noise: float = math.nan

    def is_above(self, limit: float) -> bool:
        """By more than the noise."""
        return self.value / self.noise > limit

    def is_below(self, limit: float) -> bool:
        """By more than the noise."""
        return self.value * self.noise < limit

    def verdict(self, least: float = 0, most: float = math.inf) -> str:
        if math.isnan(self.value):
            return "not measured"
        if self.is_below(least) or self.is_above(most):
            return "MISSED"
        return "met" if self.is_above(least) and self.is_below(most) else "within the noise"

    def __str__(self) -> str:
        if math.isnan(self.value):
            return "too few runs"
        shown = number(self.value) if self.is_above(1) or self.is_below(1) else "no measurable difference"
        return f"{shown} (noise {100 * (self.noise - 1):.0f} %)"


@dataclasses.dataclass
class Runs:
    """rounds: [{contestant: {figure: value}}]. `first` is the contestant that also ran as CONTROL. `failed` describes incomplete runs."""

    first: str
    rounds: list[dict[str, dict[Any, float]]] = dataclasses.field(default_factory=list)
    failed: list[str] = dataclasses.field(default_factory=list)

    def values(self, name: str, figure: Any) -> list[float]:
        return [runs[name][figure] for runs in self.rounds if figure in runs.get(name, {})]

    def mean(self, name: str, figure: Any) -> float:
        """Geometric, so that a ratio is the quotient of two means; arithmetic if a value is zero; NaN without values."""
        values = self.values(name, figure)
        if not values:
            return math.nan
        return statistics.geometric_mean(values) if min(values) > 0 else statistics.fmean(values)

    def cell(self, name: str, figure: Any) -> str:
        """Mean (minimum-maximum)."""
        values = self.values(name, figure)
        if len(values) < 2:
            return number(values[0]) if values else "-"
        return f"{number(self.mean(name, figure))} ({number(min(values))}-{number(max(values))})"

    def log_ratios(self, name: str, other: str, figure: Any) -> list[float]:
        pairs = [[runs.get(each, {}).get(figure, 0) for each in (name, other)] for runs in self.rounds]
        return [math.log(a / b) for a, b in pairs if 0 < a < math.inf and 0 < b < math.inf]

    def ratio(self, name: str, other: str, figure: Any) -> Ratio:
        """name / other, taken within each round, so that a slow drift of the machine cancels out."""
        ratios, control = self.log_ratios(name, other, figure), self.log_ratios(CONTROL, self.first, figure)
        count = min(len(ratios), len(control))
        if count < MIN_ROUNDS:
            return Ratio()
        # The control's true ratio is 1, so all of its deviation is noise. Another contestant may vary more than the first.
        deviation = max(math.sqrt(statistics.fmean(x * x for x in control)), statistics.stdev(ratios))
        student = STUDENT_95[min(count, len(STUDENT_95)) - 1]
        return Ratio(math.exp(statistics.fmean(ratios)), math.exp(student * deviation / math.sqrt(len(ratios))))

    def table(self, heading: str, figures: Mapping[Any, str], titles: Mapping[str, str]) -> list[list[str]]:
        """A row for each figure and a column for each contestant that has results, with its ratio to the first. The mappings give their titles."""
        names = [name for name in titles if any(self.values(name, figure) for figure in figures)]
        shown = [figure for figure in figures if any(self.values(name, figure) for name in names)]
        columns = [[heading, *(figures[figure] for figure in shown)]]
        for name in names:
            columns.append([titles[name], *(self.cell(name, figure) for figure in shown)])
            if name != names[0]:
                ratios = [str(self.ratio(name, names[0], figure)) if self.values(name, figure) else "-" for figure in shown]
                columns.append(["ratio to " + titles[names[0]], *ratios])
        return [list(row) for row in zip(*columns)]


def alternate(contestants: Mapping[str, Callable[[], AbstractContextManager]], count: int,
              measure: Callable[[Any], Mapping[Any, float] | Iterable[tuple[Any, float]]], warm_up: Callable[[Any], object]) -> Runs:
    """Runs `count` rounds in rotating order. In each, the first contestant runs twice and the others once.

    A run is `with contestants[name]() as cluster: warm_up(cluster); measure(cluster)`. Leaving the context must stop the cluster.
    `measure` returns {figure: value} or yields (figure, value). If a run fails, what it has yielded counts and the other runs continue.
    """
    assert CONTROL not in contestants
    runs = Runs(next(iter(contestants)))
    starts = {**contestants, CONTROL: contestants[runs.first]}
    for index in range(count):
        runs.rounds.append({name: {} for name in starts})
        for name in in_turn(list(starts), index):
            figures = runs.rounds[-1][name]
            runs.failed.append(f"{name}: round {index + 1} did not complete")
            with optional(name):
                with starts[name]() as cluster:
                    warm_up(cluster)
                    figures.update(measure(cluster))
                runs.failed.pop()
            shown = "; ".join(f"{figure} = {value:.5g}" for figure, value in figures.items())
            print(f"  round {index + 1}, {name}: {shown}", file=sys.stderr, flush=True)
    return runs
