"""`contrib/bench overhead`: a managed pair's transaction rate beside that of a pair set up by hand, and its behaviour when it is busy."""

import collections
import contextlib
import itertools
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time

import backups
import rounds
from benchdoc import ENGINES, Result
from handmade import REDO_LOG, Pair
from lab import MYSQL, wait_for
from loadedbench import outage_of, spread
from scenario import Cell, Group
from verification import RUN_S, shell

SUPPORTED = ("postgresql", *MYSQL)
CLIENTS, BUSY_SHARE = (1, 16), 0.8
MANAGED, WITH_BACKUPS = "managed", "with backups"
TARGETS = {MANAGED: 0.95, WITH_BACKUPS: 0.9}
LIMIT_S = 1.0
BUSY = ("replica's lag", "longest commit at a replica's return", "switchover outage")


class Server:
    """A primary under pgbench or sysbench. `client` runs a command on the client's host, and `login` is address, password and database."""

    def __init__(self, engine, client, login):
        self.is_mysql, self.client = engine in MYSQL, client
        if self.is_mysql:
            self.tool = ["sysbench", "oltp_write_only", "--tables=4", "--table-size=10000", "--rand-type=uniform", "--mysql-user=app",
                         *("--mysql-%s=%s" % option for option in zip(("host", "password", "db"), login))]
        else:
            self.tool = ["pgbench", "host=%s port=5432 user=app password='%s' dbname=%s sslmode=disable" % login]
        self.run([*self.tool, *(["prepare"] if self.is_mysql else ["-i", "-s", "2"])])
        self.rate(CLIENTS[-1], 2)

    def run(self, command):
        done = subprocess.run([*self.client, *command], capture_output=True, text=True, timeout=RUN_S, check=False, start_new_session=True)
        if done.returncode != 0:
            raise RuntimeError("%s: %s" % (command[0], done.stderr or done.stdout[-250:]))
        return done.stdout

    def command(self, clients, seconds, *more):
        if self.is_mysql:
            return [*self.tool, "--threads=%d" % clients, "--time=%d" % seconds, *more, "run"]
        return [*self.tool, "-n", "-b", "simple-update", "-c", str(clients), "-T", str(seconds), *more]

    def rate(self, clients, seconds):
        return float(re.search(r"(?:tps = |  transactions: +\d+ +\()([\d.]+)", self.run(self.command(clients, seconds)))[1])

    @contextlib.contextmanager
    def busy(self, rate):
        """The tools exit when they lose their connections, so they are started again."""
        command = self.command(CLIENTS[-1], RUN_S, "--rate=%d" % max(1, rate))
        with subprocess.Popen([*self.client, "sh", "-c", 'for _ in $(seq 1000); do "$@" >/dev/null 2>&1; sleep 0.2; done', "load", *command],
                              start_new_session=True) as load:
            try:
                yield
            finally:
                os.killpg(load.pid, signal.SIGKILL)


class Handmade(Server):
    def __init__(self, pair):
        self.pair, self.table = pair, "app.t" if pair.engine in MYSQL else "t"
        pair.start()
        pair.sql("primary", "CREATE TABLE %s (v int)" % self.table)
        super().__init__(pair.engine, pair.inside("client"), (pair.primary, "", "app"))

    def set_relay_sync(self, value):
        self.pair.sql("replica", "SET GLOBAL sync_relay_log = %d" % value)

    def catch_up(self):
        count = "SELECT count(*) FROM " + self.table
        rows = self.pair.sql("primary", "INSERT INTO %s VALUES (0); %s" % (self.table, count))
        wait_for("the replica to replay", lambda: self.pair.sql("replica", count, check=False) == rows, RUN_S, 0.2)


class Managed(Server):
    def __init__(self, group):
        self.group = group
        group.begin_row()
        if group.is_mysql:
            self.configure(*REDO_LOG[group.engine].split("="))
        super().__init__(group.engine, group.command("exec", "client"), (group.vip, group.env["LAB_PASSWORD"], group.env["LAB_DATABASE"]))

    def configure(self, name, value, is_default=False):
        group = self.group
        shell(group, "-y", "group", "edit-config", "main", "--set", "%s=%s" % (name, "" if is_default else value))
        wait_for(name, lambda: all(group.admin_sql(host, "SELECT @@" + name, check=False) == value for host in group.data_hosts), every=0.5)

    def set_relay_sync(self, value):
        self.configure("sync_relay_log", str(value), is_default=value == 1)

    def replica(self):
        primary = self.group.group(self.group.wait_redundant(RUN_S))["primary"]
        return next(host for host in self.group.data_hosts if host != primary)

    def catch_up(self):
        """Returns the seconds from a commit until a new session on the replica sees it."""
        replica, count = self.replica(), "SELECT count(*) FROM t"
        rows = self.group.database_sql(self.group.vip, "INSERT INTO t (v) VALUES (0); " + count)
        since = time.monotonic()
        wait_for("the replica to replay", lambda: self.group.admin_sql(replica, count, check=False) == rows, RUN_S, 0.2)
        return time.monotonic() - since

    def when_busy(self, rate, args):
        """The seconds of each of BUSY, as lists."""
        group, replica, switchovers = self.group, self.replica(), []
        self.catch_up()
        with self.busy(rate), group.probe("busy%d" % time.monotonic(), targets=("postgresql",), arp=False, interval_ms=50) as probe:
            time.sleep(args.busy_seconds)
            lag = self.catch_up()
            group.crash(replica)
            time.sleep(args.busy_seconds)
            delay = outage_of(probe, lambda: (group.start(replica), group.wait_redundant(RUN_S)))
            for _ in range(args.switchovers):
                wait_for("the replica to apply its backlog", lambda: self.catch_up() < LIMIT_S, RUN_S)
                switchovers.append(outage_of(probe, lambda: shell(group, "-y", "group", "switchover", "main")))
            probe.stop()
            assert not probe.missing("postgresql", group.vip), "acknowledged rows were lost"
        return [lag], [delay], switchovers


def variants(engine, *servers):
    """Puts each choice of sync_relay_log into effect, and yields its title. 10000 is the servers' own default."""
    if engine not in MYSQL:
        yield ENGINES[engine]
        return
    for value in (10000, 1):
        for server in servers:
            server.set_relay_sync(value)
        yield "%s, `sync_relay_log=%d`" % (ENGINES[engine], value)


def measure(engine, args, rates, busy):
    """A machine's speed drifts by more than the difference that is measured, so the two pairs take turns."""
    def sample(kind):
        for title in variants(engine, handmade, managed):
            for turn, clients in itertools.product(range(args.rounds), CLIENTS):
                seen = {}
                for server in (handmade, managed) if turn % 2 else (managed, handmade):
                    seen[server] = server.rate(clients, args.seconds)
                    server.catch_up()
                rates[title, clients][kind].append((seen[handmade], seen[managed]))
                print("  %s, %d clients, %s: %.0f/s, by hand %.0f/s" % (title, clients, kind, seen[managed], seen[handmade]), file=sys.stderr)

    with tempfile.TemporaryDirectory(dir=args.dir) as folder, Pair(folder, engine) as pair:
        os.chmod(folder, 0o755)
        handmade = Handmade(pair)
        with Group(Cell(engine, "arbiter", (("profile", args.profile),), True)) as group:
            managed = Managed(group)
            managed.catch_up()
            sample(MANAGED)
            for title in variants(engine, managed):
                busy[title] = managed.when_busy(BUSY_SHARE * statistics.median(rate for _, rate in rates[title, CLIENTS[-1]][MANAGED]), args)
                print("  %s, busy: %s" % (title, ", ".join(map(spread, busy[title]))), file=sys.stderr, flush=True)
            backups.init(group)
            backups.wait_restorable(group)
            sample(WITH_BACKUPS)


def report(rates, busy):
    """rates: {(title, clients): {kind: [(rate by hand, managed rate)]}}. busy: {title: what when_busy returned}."""
    rows, missed = [["", "clients", "by hand, transactions/s", MANAGED + ", ratio", WITH_BACKUPS + ", ratio"]], []
    for (title, clients), runs in rates.items():
        rows.append([title, clients, "%.0f" % statistics.median(by_hand for by_hand, _ in runs[MANAGED])])
        for kind, pairs in runs.items():
            ratios = [managed / by_hand for by_hand, managed in pairs]
            ratio = statistics.median(ratios)
            rows[-1].append(spread(ratios))
            if ratio < TARGETS[kind]:
                missed.append("%s, clients: %d, %s: %.3f instead of %g" % (title, clients, kind, ratio, TARGETS[kind]))
    missed += ["%s: %s %.2f instead of %g s" % (title, name, statistics.median(values), LIMIT_S)
               for title, seen in busy.items() for name, values in zip(BUSY, seen) if statistics.median(values) >= LIMIT_S]
    seconds = [["seconds", *BUSY], *([title, *map(spread, seen)] for title, seen in busy.items())]
    return Result("Median (minimum-maximum).", [rows, seconds], missed, None)


def run(args):
    os.environ["MHA_LAB_ROOT"] = args.dir
    rates, busy, failed = collections.defaultdict(lambda: collections.defaultdict(list)), {}, []
    for engine in rounds.choice(args.engine, SUPPORTED, "supported engine"):
        failed.append("%s: the run did not complete" % ENGINES[engine])
        with rounds.optional(ENGINES[engine]):
            measure(engine, args, rates, busy)
            failed.pop()
    result = report(rates, busy)
    result.missed.extend(failed)
    return result
