"""Failover, switchover and the old primary's return with a large database that is being updated, for any engine."""

import argparse
import contextlib
import os
import signal
import statistics
import subprocess
import sys
import time
import types
from collections.abc import Callable, Iterator

import rounds
from benchdoc import ENGINES, Result
from comparison import Runs, alternate
from handmade import PG_SERVE, Pair, park, running_pair
from lab import MYSQL, Lab, wait_for
from serverdirs import PG_BIN, PSQL

# Wide rows load faster. PostgreSQL would compress rows that are much wider than these.
ROW_BYTES, BATCH_ROWS, CLIENTS = 2048, 16384, 4
SWITCHOVER_LIMIT_S = 1.0
RETURN_TARGETS_S = {"MySQL": 8.6}
RETURN_LIMIT_S = 1800
MEASURES = ("switchover outage", "host death outage", "return of the old primary")
BY_HAND, MANAGED = "by hand", "managed"
RUNNING, SYNCHRONOUS, REWIND_TARGET = "running as a replica", "synchronous", 1.2
WRITE = "UPDATE seed SET i = i WHERE i = 0 RETURNING i"
SETTLE = "VACUUM (FREEZE, ANALYZE) ballast"  # autovacuum would otherwise log the whole new table during the first trial
DIVERGE = "SET synchronous_commit = local; " + WRITE


def insert_rows(sql: Callable[[str], object], megabytes: int, table_options: str = "") -> int:
    """Returns the number of rows."""
    doublings = BATCH_ROWS.bit_length() - 1
    batches = max(1, (megabytes << 20) // (ROW_BYTES * BATCH_ROWS))
    sql("CREATE TABLE seed (i int PRIMARY KEY); INSERT INTO seed VALUES (0);"
        + "".join("INSERT INTO seed SELECT i + %d FROM seed;" % (1 << n) for n in range(doublings))
        + "CREATE TABLE ballast (id int PRIMARY KEY, hits int, pad varchar(2000)) " + table_options)
    for batch in range(batches):
        sql("INSERT INTO ballast SELECT i + %d, 0, repeat('x', 1960) FROM seed" % (batch * BATCH_ROWS))
    return batches * BATCH_ROWS


def fill(lab, megabytes, table_options=""):
    """Returns the number of rows."""
    count = insert_rows(lambda text: lab.database_sql(lab.vip, text), megabytes, table_options)
    wait_for("the replicas to catch up", lambda: not any(i["lag_bytes"] for i in lab.group(lab.wait_redundant())["instances"]), RETURN_LIMIT_S, 0.5)
    return count


def updates(lab, rows, rate):
    login = (lab.vip, *(lab.env[name] for name in ("LAB_DB_PORT", "LAB_USER", "LAB_DATABASE")))
    return updates_from(lab.command("exec", "client"), lab.engine, login, rows, rate)


@contextlib.contextmanager
def updates_from(host, engine, login, rows, rate):
    """Clients that update random rows, about `rate` a second in all, and reconnect after an error. `host` runs a command on their host."""
    address, port, user, database = login
    if engine in MYSQL:
        client = ["mariadb", "--no-defaults", "--connect-timeout=2", "-h", address, "-P", port, "-u", user, database]
        # Each session gets one second's statements; the timeout ends one whose server has vanished.
        scripts = ["while :; do sleep 1 & shuf -r -n %d -i 0-%d | sed 's/.*/UPDATE ballast SET hits = hits + 1 WHERE id = &;/' |"
                   " timeout 5 \"$@\" >/dev/null 2>&1; wait; done" % (max(1, rate // CLIENTS), rows - 1)] * CLIENTS
    else:
        client = ["pgbench", "-n", "-f-", "-Mprepared", "-c%d" % CLIENTS, "-R%d" % rate, "-T5",
                  "host=%s port=%s user=%s dbname=%s connect_timeout=2" % login]
        scripts = ["while :; do printf '%%s\\n' '\\set id random(0, %d)' 'UPDATE ballast SET hits = hits + 1 WHERE id = :id' |"
                   " timeout --foreground 7 \"$@\" >/dev/null 2>&1 || sleep 0.5; done" % (rows - 1)]
    clients = [subprocess.Popen([*host, "sh", "-c", script, "load", *client], start_new_session=True) for script in scripts]
    try:
        yield
    finally:
        for process in clients:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def outage_of(probe, action):
    probe.wait_writing()
    since = time.monotonic()
    action()
    return probe.wait_writing().outage("postgresql", since=since)[0]


def trial(lab, probe):
    """The seconds of each of MEASURES."""
    first = lab.group(lab.wait_redundant(RETURN_LIMIT_S))["primary"]
    switchover = outage_of(probe, lambda: lab.shell(first, "-y", "group", "switchover", "main", timeout=RETURN_LIMIT_S))
    second = lab.group(lab.wait_redundant(RETURN_LIMIT_S))["primary"]
    death = outage_of(probe, lambda: (lab.crash(second), lab.wait_primary(second)))
    since = time.monotonic()
    lab.start(second)
    lab.wait_redundant(RETURN_LIMIT_S)
    return switchover, death, time.monotonic() - since


class ManagedRewind:
    def __init__(self, lab: Lab) -> None:
        self.lab, self.old = lab, ""
        lab.psql(lab.vip, SETTLE)
        self.checkpoint()

    def checkpoint(self) -> None:
        wait_for("a commit", lambda: self.lab.psql(self.lab.vip, WRITE, check=False))
        self.old = self.lab.group(self.lab.wait_redundant(RETURN_LIMIT_S))["primary"]
        self.lab.psql(self.lab.vip, "CHECKPOINT", user="postgres")

    def load(self, count: int, rate: int) -> contextlib.AbstractContextManager:
        return updates(self.lab, count, rate)

    def fail_over(self) -> None:
        lab, env = self.lab, self.lab.env
        lab.cut(self.old)
        lab.run("exec", self.old, PSQL, "-h", env["LAB_ADDRESS_" + self.old], "-p", env["LAB_DB_PORT"], "-U", env["LAB_USER"], env["LAB_DATABASE"],
                "-Xc", DIVERGE)
        lab.crash(self.old)
        lab.wait_primary(self.old)

    def rejoin(self) -> Iterator[str]:
        """Yields each stage when it is reached."""
        def is_running() -> bool:
            return any(i["node"] == self.old and i["role"] == "replica" and i["state"] == "running" for i in self.lab.group().get("instances", []))

        self.lab.start(self.old)
        wait_for("the old primary to run as a replica", is_running, RETURN_LIMIT_S, 0.2)
        yield RUNNING
        self.lab.wait_redundant(RETURN_LIMIT_S)
        yield SYNCHRONOUS

    def rewound_dir(self) -> str:
        return os.path.join(self.lab.dir, self.old, "pg/data")


class HandmadeRewind:
    """The same steps with PostgreSQL's own commands."""

    def __init__(self, pair: Pair, args: argparse.Namespace) -> None:
        self.pair = pair
        pair.alter_system(pair.primary, "wal_keep_size", f"{args.megabytes}MB")
        insert_rows(lambda text: pair.sql(pair.primary, text), args.megabytes)
        pair.sql(pair.primary, SETTLE)
        self.checkpoint()
        for host in pair.hosts:  # without slots, this must cover a trial, in which an update logs about 10 kB
            pair.alter_system(host, "wal_keep_size", f"{max(256, args.rate * (args.seconds + 15) // 100)}MB")

    def checkpoint(self) -> None:
        self.pair.sql(self.pair.primary, "SET synchronous_commit = remote_apply; " + WRITE)
        self.pair.sql(self.pair.primary, "CHECKPOINT")

    def load(self, count: int, rate: int) -> contextlib.AbstractContextManager:
        pair = self.pair
        return updates_from(pair.inside("client"), pair.engine, (pair.address(pair.primary), "5432", "app", "postgres"), count, rate)

    def fail_over(self) -> None:
        pair = self.pair
        pair.cut(pair.primary)
        pair.run(pair.primary, PSQL, pair.conninfo(), "-Xc", DIVERGE)
        pair.halt(pair.primary)
        pair.primary, pair.replica = pair.replica, pair.primary
        pair.alter_system(pair.primary, "synchronous_standby_names", "")
        pair.sql(pair.primary, "SELECT pg_promote()")
        pair.heal(pair.replica)

    def rejoin(self) -> Iterator[str]:
        """pg_rewind runs the crash recovery. The wait is in the server, because polling with psql would slow this contestant."""
        pair = self.pair
        pair.sql(pair.primary, "CHECKPOINT")
        pair.launch(pair.replica, f"rm data/postmaster.pid; {PG_BIN}/pg_rewind -D data -R --source-server '{pair.conninfo()}' && {PG_SERVE}")
        pair.sql(pair.primary, "DO $$BEGIN WHILE NOT EXISTS (SELECT FROM pg_stat_get_wal_senders() WHERE state = 'streaming') "
                 "LOOP PERFORM pg_sleep(0.05); END LOOP; END$$")
        wait_for("the replica to accept queries", lambda: pair.sql(pair.replica, "SELECT 1", check=False), RETURN_LIMIT_S)
        yield RUNNING
        pair.alter_system(pair.primary, "synchronous_standby_names", "*")
        pair.sql(pair.primary, WRITE)
        yield SYNCHRONOUS

    def rewound_dir(self) -> str:
        return os.path.join(self.pair.dir, self.pair.replica, "data")


def compare_rewinds(lab: Lab, count: int, args: argparse.Namespace) -> Runs:
    """Whether a crash leaves WAL that the replica lacks is a matter of chance, so these trials always write some."""
    def warm_up(pair: ManagedRewind | HandmadeRewind) -> None:
        pair.checkpoint()
        with pair.load(count, args.rate):
            time.sleep(args.seconds)

    def rewind(pair: ManagedRewind | HandmadeRewind) -> dict[str, float]:
        pair.fail_over()
        with pair.load(count, args.rate):
            time.sleep(args.away_seconds)
            since = time.monotonic()
            seconds = {stage: time.monotonic() - since for stage in pair.rejoin()}
        return seconds | {"files in pg_wal": len(os.listdir(pair.rewound_dir() + "/pg_wal"))}

    with contextlib.ExitStack() as stack:
        managed = park(stack, lab, lab.hosts, ManagedRewind(lab))
        pair = stack.enter_context(running_pair(args.dir, "postgresql"))
        by_hand = park(stack, pair, pair.hosts, HandmadeRewind(pair, args))
        runs = alternate({BY_HAND: by_hand, MANAGED: managed}, args.trials, rewind, warm_up)
    ManagedRewind(lab).checkpoint()
    return runs


def measure(engine, args):
    is_compared = engine == "postgresql"
    with Lab(nodes=2 if is_compared else 3, arbiter=is_compared, engine=engine, profile=args.profile) as lab:
        since = time.monotonic()
        count = fill(lab, args.megabytes)
        print("  %s: wrote %d MB in %.0f s" % (engine, count * ROW_BYTES >> 20, time.monotonic() - since), file=sys.stderr, flush=True)
        rewinds = compare_rewinds(lab, count, args) if is_compared else None
        with updates(lab, count, args.rate), lab.probe("loaded", targets=("postgresql",)) as probe:
            trials = []
            for _ in range(args.trials):
                time.sleep(args.seconds)
                trials.append(trial(lab, probe))
                print("  %s: %s" % (engine, ", ".join("%s %.2f s" % pair for pair in zip(MEASURES, trials[-1]))), file=sys.stderr, flush=True)
            probe.stop()
            lost = len(probe.missing("postgresql", lab.vip))
        updated = int(lab.database_sql(lab.vip, "SELECT sum(hits) FROM ballast"))
        return types.SimpleNamespace(trials=trials, rewinds=rewinds, lost=lost, updated=updated)


def spread(values):
    return "%.2f" % statistics.median(values) + (" (%.2f-%.2f)" % (min(values), max(values)) if len(values) > 1 else "")


def tables(results: dict[str, types.SimpleNamespace]) -> list[list[list]]:
    """results: {title: what measure() returned}"""
    returns: list[list] = [["seconds until the old primary is back", MANAGED, BY_HAND, "ratio"]]
    details: list[list] = [["seconds", *MEASURES, "rows updated by the load", "acknowledged rows lost"]]
    for title, seen in results.items():
        switchover, death, back = map(spread, zip(*seen.trials))
        details.append([title, switchover, death, back, format(seen.updated, ","), seen.lost])
        if runs := seen.rewinds:
            returns += [[f"{title}, {stage}", runs.cell(MANAGED, stage), runs.cell(BY_HAND, stage), runs.ratio(MANAGED, BY_HAND, stage)]
                        for stage in (RUNNING, SYNCHRONOUS)]
        else:
            returns.append([f"{title}, {RUNNING}", back, "-", "-"])
    return [returns, details]


def missed(title, seen):
    if not seen:
        return ["%s: no result" % title]
    outage = statistics.median(t[0] for t in seen.trials)
    back, target = statistics.median(t[2] for t in seen.trials), RETURN_TARGETS_S.get(title, RETURN_LIMIT_S)
    checks = ((outage >= SWITCHOVER_LIMIT_S, "switchover outage %.2f instead of %g s" % (outage, SWITCHOVER_LIMIT_S)),
              (back > target, "return of the old primary %.1f instead of %g s" % (back, target)),
              (seen.lost, "%d acknowledged rows lost" % seen.lost))
    misses = [text for is_missed, text in checks if is_missed]
    if seen.rewinds:
        ratio = seen.rewinds.ratio(MANAGED, BY_HAND, SYNCHRONOUS)
        misses += seen.rewinds.failed
        if ratio.value > REWIND_TARGET:
            doubt = "" if ratio.is_above(REWIND_TARGET) else ", within the noise"
            misses.append(f"return of the old primary {ratio.value:.2f} instead of {REWIND_TARGET} times the time by hand{doubt}")
    return ["%s: %s" % (title, text) for text in misses]


def run(args):
    os.environ["MHA_LAB_ROOT"] = args.dir
    results, misses = {}, []
    for engine in rounds.choice(args.engine, ENGINES, "supported engine"):
        title = ENGINES[engine]
        with rounds.optional(title):
            results[title] = measure(engine, args)
        misses += missed(title, results.get(title))
    notes = "Geometric mean for PostgreSQL, otherwise median (minimum-maximum)."
    return Result("One trial." if args.trials == 1 else notes, tables(results), misses)
