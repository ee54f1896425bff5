"""`contrib/bench operations`: the time of each operation on the store and on PostgreSQL, at a usual size and at ten times that size.

Each product has one cluster for each size. All four stay up, and take turns in running one operation.
"""

import argparse
import contextlib
import dataclasses
import io
import itertools
import math
import re
import sys
import time
from typing import Any

import psycopg2
import psycopg2.errors

from benchdisk import data_disk
from benchdoc import Result
from comparison import CONTROL, MIN_ROUNDS, Ratio, Runs, number
from contestants import Contestant, Place, Postgresql, Store
from operations import DATA, LOGIN, NEW_TABLE, OPERATIONS, ROWS, TABLES, Operation, copy_data
from peerprograms import with_version
from rounds import choice, in_turn

BY_NAME = {operation.name: operation for operation in OPERATIONS}
SIDES = {"store-large": (Store, 10), "postgresql-large": (Postgresql, 10), "store": (Store, 1), "postgresql": (Postgresql, 1)}
# name: dividend, divisor, the highest ratio that meets the target
TARGETS = {"ratio to PostgreSQL": ("store", "postgresql", 3), "ratio to PostgreSQL at ten times the size": ("store-large", "postgresql-large", 3),
           "growth": ("store-large", "store", 15)}
MS = "ms"  # the only figure of a run
ROUNDS = (5, 30)  # the fewest and the most


class Client:
    """A session on one cluster, whose data has `scale` times the usual size."""

    def __init__(self, cluster: Contestant, scale: int) -> None:
        self.cluster, self.scale, self.target = cluster, scale, cluster.target()
        self.connection = psycopg2.connect(self.target)
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()
        self.created: set[str] = set()
        self.runs = itertools.count()

    def close(self) -> None:
        self.connection.close()

    def sized(self, sql: str, size: int) -> str:
        return sql.replace("$n", str(size * self.scale))

    def statements(self, operation: Operation, run: int) -> list[str]:
        if callable(operation.sql):
            return operation.sql(operation.size * self.scale, run)
        return [self.sized(operation.sql, operation.size)]

    def create_data(self, operation: Operation) -> None:
        """The tables that it names, with statistics."""
        self.runs = itertools.count()
        self.cursor.execute("SET statement_timeout = 0")  # the previous operation may have failed
        words = set(re.findall(r"\w+", " ".join([self.statements(operation, 0)[0], *operation.before])))
        for table in (table for table in DATA if table in words - self.created):
            for sql in (*DATA[table], "VACUUM ANALYZE " + table):
                self.cursor.execute(self.sized(sql, ROWS))
            self.created.add(table)
        if operation.unit == "tables" and "t0" not in self.created:
            self.cursor.execute("; ".join(NEW_TABLE.format(f"t{i}") for i in range(TABLES * self.scale)))
            self.created.add("t0")
        self.cluster.flush()

    def run(self, operation: Operation, timeout_s: int = 0, results: list[Any] | None = None) -> float:
        """Milliseconds until libpq has all the rows; infinite if a statement times out. Appends what the server returned to `results`."""
        for sql in operation.before:
            self.cursor.execute(self.sized(sql, operation.size))
        statements = self.statements(operation, next(self.runs))
        copied = io.BytesIO(copy_data(operation.size * self.scale) if statements[0].endswith("STDIN") else b"")
        took = 0.0
        self.cursor.execute(f"SET statement_timeout = {1000 * timeout_s}")
        try:
            for sql in statements:
                with self.connection.cursor() as cursor:  # frees the result after the measurement
                    begun = time.perf_counter()
                    if sql == LOGIN:
                        psycopg2.connect(self.target).close()
                    elif sql.startswith("COPY"):
                        cursor.copy_expert(sql, copied, 1 << 16)
                    else:
                        cursor.execute(sql)
                    took += time.perf_counter() - begun
                    if results is not None:
                        results.append(cursor.fetchall() if cursor.description else (cursor.rowcount, copied.getvalue()))
        except psycopg2.errors.QueryCanceled:
            if timeout_s == 0:
                raise
            took = math.inf
        self.cursor.execute("SET statement_timeout = 0")
        if results is not None and operation.check:
            self.cursor.execute(operation.check)
            results.append(self.cursor.fetchall())
        return 1000 * took


@dataclasses.dataclass
class Outcome:
    """cut: the sides that reached the timeout, with that timeout in ms. runs.failed has errors and wrong results."""

    operation: Operation
    runs: Runs = dataclasses.field(default_factory=lambda: Runs(next(iter(SIDES))))
    cut: dict[str, float] = dataclasses.field(default_factory=dict)

    def time(self, side: str) -> str:
        if side in self.cut:
            return "over " + number(self.cut[side])
        return number(self.runs.mean(side, MS)) if self.runs.values(side, MS) else "-"

    def ratio(self, side: str, other: str) -> Ratio:
        """If `side` was cut, a lower bound with a noise of 1."""
        if side in self.cut:
            return Ratio(self.cut[side] / self.runs.mean(other, MS), 1)
        return self.runs.ratio(side, other, MS)

    def ratio_cell(self, side: str, other: str) -> str:
        value = self.ratio(side, other).value
        return "-" if math.isnan(value) else "over " * (side in self.cut) + number(value)

    def noise(self) -> str:
        """The largest of its ratios."""
        noises = [self.ratio(side, other).noise for side, other, _ in TARGETS.values() if side not in self.cut]
        known = [noise for noise in noises if not math.isnan(noise)]
        return f"{100 * (max(known) - 1):.0f} %" if known else "-"

    def excess(self) -> float:
        """The factor by which it is furthest from a target."""
        factors = [self.ratio(side, other).value / most for side, other, most in TARGETS.values()]
        return max((factor for factor in factors if not math.isnan(factor)), default=math.inf)

    def verdicts(self) -> dict[str, str]:
        """A timeout proves a miss, but never that a target is met."""
        verdicts = {}
        for target, (side, other, most) in TARGETS.items():
            verdict = self.ratio(side, other).verdict(most=most)
            verdicts[target] = "not measured" if verdict != "MISSED" and {side, other} & set(self.cut) else verdict
        return verdicts

    def missed(self) -> list[str]:
        missed = [f"{target} {self.ratio_cell(*TARGETS[target][:2])} instead of {TARGETS[target][2]}"
                  for target, verdict in self.verdicts().items() if verdict == "MISSED"]
        if self.cut and not missed:
            missed = ["timeout"]
        return self.runs.failed + missed


def warm_up(outcome: Outcome, clients: dict[str, Client], timeout_s: int) -> None:
    """Runs the operation once on each side, and compares the results."""
    results: dict[str, list[Any]] = {side: [] for side in clients}
    for side in reversed(clients):
        clients[side].create_data(outcome.operation)
        if side.removesuffix("-large") in outcome.cut or math.isinf(clients[side].run(outcome.operation, timeout_s, results[side])):
            outcome.cut[side] = 1000 * timeout_s
    for side, other in (("store", "postgresql"), ("store-large", "postgresql-large")):
        if not {side, other} & set(outcome.cut) and results[side] != results[other]:
            outcome.runs.failed.append(f"the result at size {outcome.operation.size * clients[side].scale:,} differs from PostgreSQL's")


def measure(operation: Operation, clients: dict[str, Client], args: argparse.Namespace) -> Outcome:
    """The number of rounds depends on their time only. Stopping as soon as the noise is low would understate it."""
    outcome = Outcome(operation)
    runs = outcome.runs
    try:
        warm_up(outcome, clients, args.timeout)
        turns = {side: client for side, client in clients.items() if side not in outcome.cut}
        if not turns:
            return outcome
        runs.first = next(iter(turns))
        turns[CONTROL] = turns[runs.first]
        fewest, most = (MIN_ROUNDS, MIN_ROUNDS) if args.quick else ROUNDS
        end = time.monotonic() + args.seconds
        while len(runs.rounds) < fewest or (len(runs.rounds) < most and time.monotonic() < end):
            runs.rounds.append({side: {MS: turns[side].run(operation)} for side in in_turn(list(turns), len(runs.rounds))})
    except psycopg2.Error as error:
        runs.failed.append(str(error).splitlines()[0])
    return outcome


def report(outcomes: list[Outcome]) -> Result:
    times = [["operation", "usual size", "store, ms", "PostgreSQL, ms", "ratio",
              "ten times the size: store, ms", "PostgreSQL, ms", "ratio", "growth", "noise"]]
    for o in outcomes:
        usual, large, growth = (o.ratio_cell(side, other) for side, other, _ in TARGETS.values())
        times.append([o.operation.title, f"{o.operation.size:,} {o.operation.unit}", o.time("store"), o.time("postgresql"), usual,
                      o.time("store-large"), o.time("postgresql-large"), large, growth, o.noise()])
    ranking = [["worst first", "rounds", *TARGETS]]
    for o in sorted(outcomes, key=Outcome.excess, reverse=True):
        ranking.append([o.operation.name, str(len(o.runs.rounds)),
                        *(f"{o.ratio_cell(*TARGETS[target][:2])}: {verdict}" for target, verdict in o.verdicts().items())])
    return Result("", [times, ranking], [f"{o.operation.name}: {', '.join(o.missed())}" for o in outcomes if o.missed()])


def run(args: argparse.Namespace) -> Result:
    names = choice(args.only, BY_NAME, "known operation")
    outcomes = []
    with contextlib.ExitStack() as stack:
        disk = stack.enter_context(data_disk(args.dir, 4096, args.no_loop))
        args.machine += f"; {with_version(*Postgresql.product)}; {disk.description}"
        clients = {}
        for index, (side, (kind, scale)) in enumerate(SIDES.items()):
            cluster = stack.enter_context(kind.running(index, Place(disk.path, args.bin)))
            clients[side] = stack.enter_context(contextlib.closing(Client(cluster, scale)))
        for operation in (operation for operation in OPERATIONS if operation.name in names):
            begun = time.monotonic()
            outcome = measure(operation, clients, args)
            if lost := [side for side, client in clients.items() if client.connection.closed]:
                sys.exit(f"bench: {operation.name}: the connection to {lost[0]} was lost: {outcome.runs.failed[0]}")
            outcomes.append(outcome)
            shown = [f"{side} {outcome.time(side)} ms" for side in SIDES] + [f"noise {outcome.noise()}", *outcome.runs.failed]
            print(f"  {operation.name}, {time.monotonic() - begun:.0f} s: {'; '.join(shown)}", file=sys.stderr, flush=True)
    return report(outcomes)
