"""Failover, switchover and the old primary's return with a large database that is being updated, for any engine."""

import contextlib
import os
import signal
import statistics
import subprocess
import sys
import time
import types

import rounds
from benchdoc import ENGINES, Result
from lab import MYSQL, Lab, wait_for

# Wide rows load faster. PostgreSQL would compress rows that are much wider than these.
ROW_BYTES, BATCH_ROWS, CLIENTS = 2048, 16384, 4
SWITCHOVER_LIMIT_S = 1.0
RETURN_TARGETS_S = {"PostgreSQL": 9, "MySQL": 8.6}
RETURN_LIMIT_S = 1800
MEASURES = ("switchover outage", "host death outage", "return of the old primary")


def fill(lab, megabytes, table_options=""):
    """Returns the number of rows."""
    doublings = BATCH_ROWS.bit_length() - 1
    batches = max(1, (megabytes << 20) // (ROW_BYTES * BATCH_ROWS))
    lab.database_sql(lab.vip, "CREATE TABLE seed (i int PRIMARY KEY); INSERT INTO seed VALUES (0);"
                     + "".join("INSERT INTO seed SELECT i + %d FROM seed;" % (1 << n) for n in range(doublings))
                     + "CREATE TABLE ballast (id int PRIMARY KEY, hits int, pad varchar(2000)) " + table_options)
    for batch in range(batches):
        lab.database_sql(lab.vip, "INSERT INTO ballast SELECT i + %d, 0, repeat('x', 1960) FROM seed" % (batch * BATCH_ROWS))
    wait_for("the replicas to catch up", lambda: not any(i["lag_bytes"] for i in lab.group(lab.wait_redundant())["instances"]), RETURN_LIMIT_S, 0.5)
    return batches * BATCH_ROWS


@contextlib.contextmanager
def updates(lab, rows, rate):
    """Clients that update random rows, about `rate` a second in all, and reconnect after an error."""
    port, user, database = (lab.env[name] for name in ("LAB_DB_PORT", "LAB_USER", "LAB_DATABASE"))
    if lab.engine in MYSQL:
        client = ["mariadb", "--no-defaults", "--connect-timeout=2", "-h", lab.vip, "-P", port, "-u", user, database]
        # Each session gets one second's statements; the timeout ends one whose server has vanished.
        scripts = ["while :; do sleep 1 & shuf -r -n %d -i 0-%d | sed 's/.*/UPDATE ballast SET hits = hits + 1 WHERE id = &;/' |"
                   " timeout 5 \"$@\" >/dev/null 2>&1; wait; done" % (max(1, rate // CLIENTS), rows - 1)] * CLIENTS
    else:
        client = ["pgbench", "-n", "-f-", "-Mprepared", "-c%d" % CLIENTS, "-R%d" % rate, "-T5",
                  "host=%s port=%s user=%s dbname=%s connect_timeout=2" % (lab.vip, port, user, database)]
        scripts = ["while :; do printf '%%s\\n' '\\set id random(0, %d)' 'UPDATE ballast SET hits = hits + 1 WHERE id = :id' |"
                   " timeout --foreground 7 \"$@\" >/dev/null 2>&1 || sleep 0.5; done" % (rows - 1)]
    clients = [subprocess.Popen(lab.command("exec", "client", "sh", "-c", script, "load", *client), start_new_session=True) for script in scripts]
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


def measure(engine, args):
    with Lab(nodes=3, engine=engine, profile=args.profile) as lab:
        since = time.monotonic()
        count = fill(lab, args.megabytes)
        print("  %s: wrote %d MB in %.0f s" % (engine, count * ROW_BYTES >> 20, time.monotonic() - since), file=sys.stderr, flush=True)
        with updates(lab, count, args.rate), lab.probe("loaded", targets=("postgresql",)) as probe:
            trials = []
            for _ in range(args.trials):
                time.sleep(args.seconds)
                trials.append(trial(lab, probe))
                print("  %s: %s" % (engine, ", ".join("%s %.2f s" % pair for pair in zip(MEASURES, trials[-1]))), file=sys.stderr, flush=True)
            probe.stop()
            lost = len(probe.missing("postgresql", lab.vip))
        return types.SimpleNamespace(trials=trials, lost=lost, updated=int(lab.database_sql(lab.vip, "SELECT sum(hits) FROM ballast")))


def spread(values):
    return "%.2f" % statistics.median(values) + (" (%.2f-%.2f)" % (min(values), max(values)) if len(values) > 1 else "")


def rows(results):
    """results: {title: what measure() returned}"""
    columns = results.values()
    return [["seconds", *results], *([name, *(spread([t[i] for t in seen.trials]) for seen in columns)] for i, name in enumerate(MEASURES)),
            ["rows updated by the load", *(format(seen.updated, ",") for seen in columns)],
            ["acknowledged rows lost", *(seen.lost for seen in columns)]]


def missed(title, seen):
    if not seen:
        return ["%s: no result" % title]
    outage = statistics.median(t[0] for t in seen.trials)
    back, target = statistics.median(t[2] for t in seen.trials), RETURN_TARGETS_S.get(title, RETURN_LIMIT_S)
    checks = ((outage >= SWITCHOVER_LIMIT_S, "switchover outage %.2f instead of %g s" % (outage, SWITCHOVER_LIMIT_S)),
              (back > target, "return of the old primary %.1f instead of %g s" % (back, target)),
              (seen.lost, "%d acknowledged rows lost" % seen.lost))
    return ["%s: %s" % (title, text) for is_missed, text in checks if is_missed]


def run(args):
    results, misses = {}, []
    for engine in rounds.choice(args.engine, ENGINES, "supported engine"):
        title = ENGINES[engine]
        with rounds.optional(title):
            results[title] = measure(engine, args)
        misses += missed(title, results.get(title))
    return Result("One trial." if args.trials == 1 else "Median (minimum-maximum).", [rows(results)] if results else [], misses, None)
