"""A list-append workload for the store, and a checker for strict serializability.

Transactions read lists and append unique numbers to them. The final lists give the order of the writes, and so the dependencies between the
transactions. The history is strictly serializable if these, together with the order in real time, have no cycle.
"""
import dataclasses
import graphlib
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import psycopg2

KEYS = 6
ROLLED_BACK = ("40001", "57P03")
# The second form is too long to run on the store's event loop.
READS = ("SELECT items FROM list WHERE id = %s",
         "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) SELECT max(items) FROM list, n WHERE id = %s")
APPEND = "UPDATE list SET items = items || %s WHERE id = %s"


@dataclasses.dataclass
class Transaction:
    start: float
    end: float = float("inf")
    outcome: str = "unknown"  # or "committed", "aborted"
    steps: list[tuple[int, int | list[int]]] = dataclasses.field(default_factory=list)  # a key, and the number appended or the list read

    def read(self, cursor: Any, key: int, sql: str = READS[0]) -> None:
        cursor.execute(sql, (key,))
        self.steps.append((key, [int(n) for n in cursor.fetchone()[0].split()]))

    def append(self, cursor: Any, key: int, number: int) -> None:
        self.steps.append((key, number))
        cursor.execute(APPEND, (f" {number}", key))

    def appends(self) -> list[tuple[int, int]]:
        return [(key, value) for key, value in self.steps if isinstance(value, int)]


def create(cursor: Any) -> None:
    cursor.execute("CREATE TABLE list(id INTEGER PRIMARY KEY, items TEXT)")
    cursor.executemany("INSERT INTO list VALUES (%s, '')", [(key,) for key in range(KEYS)])


def final_lists(cursor: Any) -> dict[int, list[int]]:
    cursor.execute("SELECT id, items FROM list")
    return {key: [int(n) for n in items.split()] for key, items in cursor.fetchall()}


class Workload:
    """One client for each of the functions, which return psycopg2 connections."""

    def __init__(self, connectors: list[Callable[[], Any]], seed: int, pause_s: float = 0.01, rolled_back: tuple[str, ...] = ROLLED_BACK) -> None:
        self.pause_s, self.rolled_back = pause_s, rolled_back
        self.history: list[Transaction] = []
        self.unexpected: list[str] = []
        self.numbers = itertools.count(1)
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(c, random.Random(f"{seed}/{i}"))) for i, c in enumerate(connectors)]

    def __enter__(self) -> "Workload":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop.set()
        for thread in self.threads:
            thread.join()

    def commits(self) -> int:
        return sum(t.outcome == "committed" and bool(t.appends()) for t in self.history)

    def transact(self, cursor: Any, t: Transaction, rng: random.Random) -> str:
        begin = rng.choice(["", "BEGIN", "BEGIN", "BEGIN", "BEGIN READ ONLY"])
        if not begin:
            t.append(cursor, rng.randrange(KEYS), next(self.numbers))
            return "committed"
        cursor.execute(begin)
        for _ in range(rng.randint(2, 4)):
            if begin == "BEGIN" and rng.random() < 0.4:
                t.append(cursor, rng.randrange(KEYS), next(self.numbers))
            else:
                t.read(cursor, rng.randrange(KEYS), rng.choice(READS))
            if not t.appends() and rng.random() < 0.05:
                time.sleep(0.7)  # long enough to lose the write slot
        if rng.random() < 0.1:
            cursor.execute("ROLLBACK")
            return "aborted"
        cursor.execute("COMMIT")
        return "committed"

    def run(self, connect: Callable[[], Any], rng: random.Random) -> None:
        connection = None
        while not self.stop.wait(self.pause_s):
            t = Transaction(time.monotonic())
            try:
                connection = connection or connect()
                connection.autocommit = True
                t.outcome = self.transact(connection.cursor(), t, rng)
                t.end = time.monotonic()
            except psycopg2.Error as error:
                if error.pgcode in self.rolled_back:
                    t.outcome = "aborted"
                elif error.pgcode not in (None, "08007"):
                    self.unexpected.append(f"{error.pgcode}: {error}")
                if connection:
                    connection.close()
                connection = None
            if t.steps:
                self.history.append(t)
        if connection:
            connection.close()


def misplaced(t: Transaction, final: dict[int, list[int]]) -> str | None:
    """What is wrong with one transaction on its own."""
    present = {number in final[key] for key, number in t.appends()}
    if len(present) > 1:
        return "partly applied"
    if t.outcome == "committed" and False in present:
        return "lost write"
    if t.outcome == "aborted" and True in present:
        return "aborted write"
    lengths: dict[int, int] = {}
    for key, value in visible_steps(t, final):
        if isinstance(value, int):
            before = final[key].index(value)
            after = before + 1
        elif value == final[key][:len(value)]:
            before = after = len(value)
        else:
            return "dirty read"
        if lengths.get(key, before) != before:
            return "concurrent change"
        lengths[key] = after
    return None


def visible_steps(t: Transaction, final: dict[int, list[int]]) -> Iterator[tuple[int, int | list[int]]]:
    """A transaction that was rolled back counts as a reader up to its first write."""
    return itertools.takewhile(lambda step: isinstance(step[1], list) or step[1] in final[step[0]], t.steps)


def anomaly(history: list[Transaction], final: dict[int, list[int]]) -> str | None:
    """None if the history is strictly serializable."""
    author = {append: i for i, t in enumerate(history) for append in t.appends()}
    for key, numbers in final.items():
        if len(set(numbers)) < len(numbers) or any((key, n) not in author for n in numbers):
            return f"duplicate or foreign write: list {key} is {numbers}"
    earlier = {i: {j for j, other in enumerate(history) if other.end < t.start} for i, t in enumerate(history)}
    for i, t in enumerate(history):
        if fault := misplaced(t, final):
            return f"{fault}: {t}"
        for key, value in visible_steps(t, final):
            at = final[key].index(value) if isinstance(value, int) else len(value)
            if at > 0:
                earlier[i].add(author[key, final[key][at - 1]])
            if at < len(final[key]):
                earlier[author[key, final[key][at]]].add(i)
    try:
        graphlib.TopologicalSorter({i: others - {i} for i, others in earlier.items()}).prepare()
    except graphlib.CycleError as error:
        return f"cycle: {[history[i] for i in error.args[1]]}"
    return None
