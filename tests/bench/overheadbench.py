"""`contrib/bench overhead`: a managed pair's transaction rate beside that of a pair set up by hand, and its behaviour when it is busy."""

import argparse
import contextlib
import os
import pathlib
import re
import signal
import statistics
import subprocess
import time
from collections.abc import Iterator

import backups
import rounds
from benchdoc import ENGINES, Result
from comparison import Runs, alternate, number
from disturbances import processes_of
from handmade import REDO_LOG, park, running_pair
from idlebench import cpu_s
from lab import MYSQL, wait_for
from loadedbench import outage_of, spread
from scenario import Cell, Group
from verification import RUN_S, shell

SUPPORTED = ("postgresql", *MYSQL)
CLIENTS, BUSY_SHARE, WARM_UP_S = (1, 16), 0.8, 4
BY_HAND, UNENCRYPTED, MANAGED, WITH_BACKUPS = "by hand", "by hand without TLS", "managed", "with backups"
TARGETS = {MANAGED: 0.97, WITH_BACKUPS: 0.95}
RATE, COSTS = "transactions/s", ("CPU, ms", "flushes", "written, kB")
RELATIVE_CPU = "CPU per client's CPU"  # cancels the machine's speed, but the client is charged for the server's input firewall
TIMED = ("bash", "-c", 'LC_ALL=C; TIMEFORMAT="CPU: %U %S"; exec 2>&1; time "$@"', "timed")
LIMIT_S = 1.0
BUSY = ("replica's lag", "longest commit at a replica's return", "switchover outage")


class Server:
    """A primary under pgbench or sysbench. `client` runs a command on the client's host, and `login` is address, password and database."""

    def __init__(self, cluster, client, login):
        self.cluster, self.is_mysql, self.client = cluster, cluster.engine in MYSQL, client
        if self.is_mysql:
            self.tool = ["sysbench", "oltp_write_only", "--tables=4", "--table-size=10000", "--rand-type=uniform", "--mysql-user=app",
                         *("--mysql-%s=%s" % option for option in zip(("host", "password", "db"), login))]
        else:
            self.tool = ["pgbench", "host=%s port=5432 user=app password='%s' dbname=%s sslmode=disable" % login]
        self.run([*self.tool, *(["prepare"] if self.is_mysql else ["-i", "-s", "2"])])

    def run(self, command):
        done = subprocess.run([*self.client, *command], capture_output=True, text=True, timeout=RUN_S, check=False, start_new_session=True)
        if done.returncode != 0:
            raise RuntimeError("%s: %s" % (command[0], done.stderr or done.stdout[-250:]))
        return done.stdout

    def command(self, clients, seconds, *more):
        if self.is_mysql:
            return [*self.tool, "--threads=%d" % clients, "--time=%d" % seconds, *more, "run"]
        return [*self.tool, "-n", "-b", "simple-update", "-c", str(clients), "-T", str(seconds), *more]

    def sql(self, text: str) -> str:
        """Runs on the primary, as an administrator."""
        raise NotImplementedError

    def catch_up(self) -> object:
        raise NotImplementedError

    def warm_up(self, seconds: int) -> None:
        """A checkpoint or vacuum that became due while the cluster was frozen would hit only some runs."""
        self.catch_up()
        if not self.is_mysql:
            for statement in ("TRUNCATE pgbench_history", "VACUUM ANALYZE pgbench_accounts", "CHECKPOINT"):
                self.sql(statement)
        self.run(self.command(CLIENTS[-1], seconds))

    def counters(self) -> tuple[float, float, float]:
        """The totals of COSTS. The CPU time is that of all hosts but the client's, and the rest is that of the whole disk."""
        seconds = 0.0
        for pid in processes_of(self.cluster, self.cluster.hosts):
            with contextlib.suppress(OSError):  # it has exited, and its parent has its time
                seconds += cpu_s(pid)
        device = os.stat(self.cluster.dir).st_dev
        block = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve()
        if (block / "partition").exists():  # flushes are not counted for partitions
            block = block.parent
        disk = (block / "stat").read_text(encoding="ascii").split()
        return seconds * 1000, int(disk[15]), int(disk[6]) / 2

    def sample(self, seconds: int) -> Iterator[tuple[tuple[int, str], float]]:
        """Yields ((clients, figure), value). Costs are per transaction, and include the replica's replay."""
        for clients in CLIENTS:
            self.catch_up()
            before = self.counters()
            output = self.run([*TIMED, *self.command(clients, seconds)])
            self.catch_up()
            count = int(re.findall(r"(?:actually processed|  transactions): +(\d+)", output)[0])
            yield (clients, RATE), float(re.findall(r"(?:tps = |  transactions: +\d+ +\()([\d.]+)", output)[0])
            spent = [last - first for first, last in zip(before, self.counters())]
            for name, total in zip(COSTS, spent):
                yield (clients, name), total / count
            yield (clients, RELATIVE_CPU), spent[0] / 1000 / sum(map(float, re.findall(r"CPU: (\S+) (\S+)", output)[0]))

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
    def __init__(self, pair, relay_sync):
        super().__init__(pair, pair.inside("client"), (pair.address(pair.primary), "", "app" if pair.engine in MYSQL else "postgres"))
        self.pair, self.table = pair, "app.t" if self.is_mysql else "t"
        self.sql("CREATE TABLE %s (v int)" % self.table)
        if self.is_mysql:
            pair.sql(pair.replica, "SET GLOBAL sync_relay_log = %d" % relay_sync)

    def sql(self, text: str) -> str:
        return self.pair.sql(self.pair.primary, text)

    def catch_up(self):
        count = "SELECT count(*) FROM " + self.table
        rows = self.sql("INSERT INTO %s VALUES (0); %s" % (self.table, count))
        wait_for("the replica to replay", lambda: self.pair.sql(self.pair.replica, count, check=False) == rows, RUN_S, 0.2)


class Managed(Server):
    def __init__(self, group, relay_sync):
        self.group = group
        group.begin_row()
        if group.is_mysql:
            self.configure(*REDO_LOG[group.engine].split("="))
            if relay_sync != 1:
                self.configure("sync_relay_log", str(relay_sync))
        super().__init__(group, group.command("exec", "client"), (group.vip, group.env["LAB_PASSWORD"], group.env["LAB_DATABASE"]))

    def configure(self, name, value):
        group = self.group
        shell(group, "-y", "group", "edit-config", "main", "--set", "%s=%s" % (name, value))
        wait_for(name, lambda: all(group.admin_sql(host, "SELECT @@" + name, check=False) == value for host in group.data_hosts), every=0.5)

    def sql(self, text: str) -> str:
        return self.group.admin_sql(self.group.primary(), text)

    def warm_up(self, seconds: int) -> None:
        self.group.wait_writable()
        super().warm_up(seconds)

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
        self.warm_up(1)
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


def measure(engine: str, args: argparse.Namespace) -> tuple[Runs, tuple]:
    """Returns the runs, and the result of when_busy if that was requested."""
    with contextlib.ExitStack() as stack:
        turns = {}
        for name in (BY_HAND, UNENCRYPTED):
            pair = stack.enter_context(running_pair(args.dir, engine, is_encrypted=name == BY_HAND))
            turns[name] = park(stack, pair, pair.hosts, Handmade(pair, args.sync_relay_log))
        for name in (MANAGED, WITH_BACKUPS):
            group = stack.enter_context(Group(Cell(engine, "arbiter", (("profile", args.profile),), True)))
            managed = Managed(group, args.sync_relay_log)
            if name == WITH_BACKUPS:
                backups.init(group)
                backups.wait_restorable(group)
            turns[name] = park(stack, group, group.hosts, managed)
        runs = alternate(turns, args.rounds, lambda server: server.sample(args.seconds), lambda server: server.warm_up(min(WARM_UP_S, args.seconds)))
        busy = ()
        if args.busy_seconds and not runs.failed:
            runs.failed.append("the busy run did not complete")
            with rounds.optional(MANAGED), turns[MANAGED]() as managed:
                busy = managed.when_busy(BUSY_SHARE * runs.mean(MANAGED, (CLIENTS[-1], RATE)), args)
                runs.failed.pop()
        return runs, busy


def report(results: dict[str, tuple[Runs, tuple]]) -> Result:
    """results: {title: what measure() returned}"""
    ratios: list[list] = [["", BY_HAND, "managed : by hand", "with backups : by hand", "by hand, with TLS : without"]]
    means: list[list] = [["", BY_HAND, MANAGED, WITH_BACKUPS, UNENCRYPTED]]
    seconds, missed = [["seconds", *BUSY]], []
    for title, (runs, busy) in results.items():
        missed += [f"{title}, {text}" for text in runs.failed]
        for clients in CLIENTS:
            case = f"{title}, {clients} client{'s' * (clients > 1)}"
            for name in (RATE, RELATIVE_CPU, *COSTS):
                figure, label = (clients, name), f"{case}: {name}"
                ratios.append([label, number(runs.mean(BY_HAND, figure)), *(runs.ratio(kind, BY_HAND, figure) for kind in TARGETS),
                               runs.ratio(BY_HAND, UNENCRYPTED, figure)])
                means.append([label, *(runs.cell(kind, figure) for kind in means[0][1:])])
            for kind, target in TARGETS.items():
                ratio = runs.ratio(kind, BY_HAND, (clients, RATE))
                if ratio.value < target:
                    doubt = "" if ratio.is_below(target) else ", within the noise"
                    missed.append(f"{case}, {kind}: {ratio.value:.3f} instead of {target}{doubt}")
        if busy:
            seconds.append([title, *map(spread, busy)])
        missed += ["%s: %s %.2f instead of %g s" % (title, name, statistics.median(values), LIMIT_S)
                   for name, values in zip(BUSY, busy) if statistics.median(values) >= LIMIT_S]
    tables = [rows for rows in (ratios, means, seconds) if len(rows) > 1]
    return Result("Geometric means. CPU time, flushes and bytes are per transaction, for all nodes together.", tables, missed)


def run(args):
    os.environ["MHA_LAB_ROOT"] = args.dir
    results, titles = {}, []
    for engine in rounds.choice(args.engine, SUPPORTED, "supported engine"):
        titles.append(ENGINES[engine])
        with rounds.optional(ENGINES[engine]):
            results[ENGINES[engine]] = measure(engine, args)
    result = report(results)
    result.missed.extend("%s: the run did not complete" % title for title in titles if title not in results)
    return result
