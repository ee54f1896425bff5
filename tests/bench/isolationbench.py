"""Writes to the store and a group's failover, with and without long reports and idle read transactions on the store; and
applications that keep transactions open, on the store and on PostgreSQL."""

import argparse
import contextlib
import dataclasses
import os
import pathlib
import random
import socket
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg2

import transactions
from benchdoc import Result
from lab import Lab, enter_namespace, wait_for

REPORT = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT max(n) FROM r, ballast"
RETRIED = ("72000", "57P03", "40001")  # the snapshot is too old, or the leader has changed
WRITE_BYTES = 100_000
GAP_LIMIT_S, MEMORY_LIMIT_MB, DELAY_LIMIT_S = 1.0, 600, 0.5
BY_KEY, CHANGE = "SELECT n FROM item WHERE id = %s", "UPDATE item SET n = n + 1 WHERE id = %s"
ITEMS, WORKERS, REQUEST_S, WRITE_SHARE, RATIO_LIMIT = 1000, 16, 0.1, 0.1, 0.8


@dataclasses.dataclass
class Trial:
    writes_per_s: float
    slowest_s: float
    leader_changes: int
    peak_mb: float
    failover_s: float


def connect(lab: Any, host: str) -> Any:
    def in_namespace() -> Any:
        enter_namespace(f"/run/netns/{lab.env['LAB_NETNS_PREFIX']}client")
        return psycopg2.connect(host=lab.env["LAB_ADDRESS_" + host], port=lab.env["LAB_SQL_PORT"], user=lab.env["LAB_USER"],
                                password=lab.env["LAB_PASSWORD"], dbname="config")
    with ThreadPoolExecutor(1) as pool:
        connection = pool.submit(in_namespace).result()
    connection.autocommit = True
    return connection


def report(connection: Any, stop: threading.Event) -> None:
    while not stop.is_set():
        try:
            connection.cursor().execute(REPORT)
        except psycopg2.Error as error:
            if error.pgcode not in RETRIED and not stop.is_set():
                raise


@contextlib.contextmanager
def readers(lab: Any, host: str, reports: int, idle: int) -> Iterator[None]:
    """Half of the idle transactions are declared READ ONLY."""
    stop = threading.Event()
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(reports + 1) as pool:
        connections = [stack.enter_context(contextlib.closing(connect(lab, host))) for _ in range(reports + idle)]
        for i, connection in enumerate(connections[reports:]):
            connection.cursor().execute(("BEGIN", "BEGIN READ ONLY")[i % 2] + "; SELECT count(*) FROM ballast")
        running = {c: pool.submit(report, c, stop) for c in connections[:reports]}
        try:
            yield
        finally:
            stop.set()
            for connection in running:  # not cancel(), which would connect from outside the lab's namespace
                with contextlib.suppress(OSError, psycopg2.Error), socket.socket(fileno=os.dup(connection.fileno())) as stream:
                    stream.shutdown(socket.SHUT_RDWR)
        for future in running.values():
            future.result()


def write(lab: Any, host: str, seconds: int) -> list[float]:
    """The duration of each write."""
    durations, end = [], time.monotonic() + seconds
    with contextlib.closing(connect(lab, host)) as connection:
        while (start := time.monotonic()) < end:
            connection.cursor().execute("UPDATE ballast SET body = %s", (os.urandom(WRITE_BYTES // 2).hex(),))
            durations.append(time.monotonic() - start)
    return durations


def trial(lab: Any, probe: Any, seconds: int, reports: int, idle: int) -> Trial:
    """The leadership follows the primary. The clients use another node, so their reports start again on the next leader."""
    leader = lab.group(lab.wait_redundant())["primary"]
    wait_for("the primary's node to lead", lambda: lab.status().get("leader") == leader)
    entry = next(host for host in lab.data_hosts if host != leader)
    generation = lab.wait_redundant()["generation"]
    process = pathlib.Path(f"/proc/{lab.pids(leader, 'mha-stored')[0]}")
    (process / "clear_refs").write_text("5")  # resets the peak
    with readers(lab, entry, reports, idle):
        durations = write(lab, entry, seconds)
        peak_kb = int((process / "status").read_text().partition("VmHWM:")[2].split()[0])
        changes = wait_for("the status", lambda: lab.status().get("generation")) - generation
        probe.wait_writing()
        since = time.monotonic()
        lab.crash(leader)
        lab.wait_primary(leader)
        outage = probe.wait_writing().outage("postgresql", since=since)[0]
    lab.start(leader)
    return Trial(len(durations) / sum(durations), max(durations), changes, peak_kb / 1024, outage)


def slowest_write(open_session: Callable[[], Any], idle: int) -> float:
    """Of writes while the readers begin together with a plain BEGIN, and stay idle. Their query has just preceded a write."""
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(idle + 1) as pool:
        writer, *others = (stack.enter_context(contextlib.closing(open_session())).cursor() for _ in range(idle + 1))
        writer.execute(f"BEGIN; {BY_KEY}; {CHANGE}; COMMIT", (0, 0))
        reads = [pool.submit(cursor.execute, "BEGIN; " + BY_KEY, (0,)) for cursor in others]
        durations: list[float] = []
        while len(durations) < 20 or not all(read.done() for read in reads):
            start = time.monotonic()
            writer.execute(CHANGE, (1,))
            durations.append(time.monotonic() - start)
        for read in reads:
            read.result()
    return max(durations)


def requests_per_s(open_session: Callable[[], Any], seconds: int) -> float:
    """A request loads a row, works, sometimes saves the row, and commits."""
    def work(seed: int) -> float:
        rng, count = random.Random(seed), 0
        with contextlib.closing(open_session()) as connection:
            cursor, start = connection.cursor(), time.monotonic()
            while time.monotonic() < start + seconds:
                key = rng.randrange(ITEMS)
                cursor.execute("BEGIN ISOLATION LEVEL READ COMMITTED")
                cursor.execute(BY_KEY, (key,))
                time.sleep(REQUEST_S)
                if rng.random() < WRITE_SHARE:
                    cursor.execute(CHANGE, (key,))
                cursor.execute("COMMIT")
                count += 1
            return count / (time.monotonic() - start)
    with ThreadPoolExecutor(WORKERS) as pool:
        return sum(pool.map(work, range(WORKERS)))


def applications(lab: Any, args: argparse.Namespace) -> tuple[list[list[str]], list[str]]:
    """A table, and the targets that were missed."""
    def postgresql() -> Any:
        connection = transactions.connect(lab)
        connection.autocommit = True
        return connection

    def store() -> Any:
        return connect(lab, leader)
    leader = lab.wait_redundant()["leader"]
    for open_session in store, postgresql:
        with contextlib.closing(open_session()) as connection:
            connection.cursor().execute("CREATE TABLE item(id integer PRIMARY KEY, n integer)")
            connection.cursor().execute("INSERT INTO item VALUES " + ", ".join(f"({key}, 0)" for key in range(ITEMS)))
    slowest = max(slowest_write(store, args.idle) for _ in range(args.trials))
    rates = [requests_per_s(open_session, args.seconds) for open_session in [store, postgresql] * args.trials]
    ours, theirs = statistics.median(rates[0::2]), statistics.median(rates[1::2])
    rows = [["application", "store", "PostgreSQL"],
            [f"slowest write behind {args.idle} idle readers with a plain BEGIN, s", f"{slowest:.2f}", "-"],
            [f"requests/s of {WORKERS} workers under READ COMMITTED", f"{ours:.0f}", f"{theirs:.0f}"]]
    checks = ((slowest >= GAP_LIMIT_S, f"a write took {slowest:.2f} s behind idle readers"),
              (ours < RATIO_LIMIT * theirs, f"{ours / theirs:.2f} instead of {RATIO_LIMIT} times PostgreSQL's requests"))
    return rows, [text for is_missed, text in checks if is_missed]


def summary(trials: list[Trial]) -> Trial:
    return Trial(statistics.median(t.writes_per_s for t in trials), max(t.slowest_s for t in trials), sum(t.leader_changes for t in trials),
                 max(t.peak_mb for t in trials), statistics.median(t.failover_s for t in trials))


def missed(alone: Trial, loaded: Trial) -> list[str]:
    checks = ((loaded.slowest_s > GAP_LIMIT_S, f"slowest write {loaded.slowest_s:.2f} instead of {GAP_LIMIT_S:g} s"),
              (loaded.leader_changes > 0, f"{loaded.leader_changes} controller changes"),
              (loaded.peak_mb > MEMORY_LIMIT_MB, f"{loaded.peak_mb:.0f} instead of {MEMORY_LIMIT_MB} MB"),
              (loaded.failover_s > alone.failover_s + DELAY_LIMIT_S, f"failover {loaded.failover_s - alone.failover_s:.2f} s longer"))
    return [text for is_missed, text in checks if is_missed]


def run(args: argparse.Namespace) -> Any:
    with Lab(nodes=3, engine="postgresql", profile=args.profile) as lab:
        application_rows, application_misses = applications(lab, args)
        lab.store_sql("CREATE TABLE ballast(body text); INSERT INTO ballast VALUES ('')")
        with lab.probe("isolation", targets=("postgresql",)) as probe:
            trials = [trial(lab, probe, args.seconds, *load) for load in [(0, 0), (args.reports, args.idle)] * args.trials]
    alone, loaded = summary(trials[0::2]), summary(trials[1::2])
    rows = [["readers", "writes/s", "slowest write, s", "controller changes", "peak memory, MB", "failover, s"]]
    for title, t in (("none", alone), (f"{args.reports} reports, {args.idle} idle transactions", loaded)):
        rows.append([title, f"{t.writes_per_s:.0f}", f"{t.slowest_s:.2f}", str(t.leader_changes), f"{t.peak_mb:.0f}", f"{t.failover_s:.2f}"])
    return Result("Rates and failover times are medians.", [rows, application_rows], missed(alone, loaded) + application_misses)
