"""`contrib/bench resets`: the primary's host dies under clients that send nothing. How long does each wait for its error?"""

import contextlib
import datetime
import os
import re
import resource
import shutil
import signal
import statistics
import subprocess
import sys
import time
import types

import rounds
from benchdoc import ENGINES, Result
from lab import Lab, MYSQL, Timeout, wait_for
from patroniproxy import PatroniLab

SYSTEMS = ("mha4rdb", "patroni")
TARGET_S = 0.5
GIVE_UP_S = 60


def connect(clients, lab, total):
    """Opens `total` connections. What the other kinds leave over is idle."""
    from waitingclients import JDBC_JAR
    if "LAB_SQL_PORT" in lab.env:
        clients.psycopg(lab.vip, "listening", total // 20, store=True)
    if lab.engine in MYSQL:
        clients.mariadb(lab.vip, total // 4)
        clients.pymysql(lab.vip, total - sum(clients.counts.values()))
        return
    if shutil.which("javac") and os.path.exists(JDBC_JAR):
        clients.jdbc(lab.vip, total // 10)
    else:
        print("bench: JDBC is left out: install default-jdk-headless and libpostgresql-jdbc-java", file=sys.stderr)
    clients.pgbench(lab.vip, total // 5)
    clients.psycopg(lab.vip, "listening", total // 5)
    clients.psycopg(lab.vip, "awaiting an answer", total // 5)
    clients.psycopg(lab.vip, "idle", total - sum(clients.counts.values()))


@contextlib.contextmanager
def address_log(lab, hosts):
    """Yields a function that returns the wall-clock time at which one of the hosts first configured the VIP, or None."""
    path = os.path.join(lab.dir, "addresses.log")

    def moved_at():
        with open(path, encoding="ascii") as f:
            found = re.search(r"^\[(\S+)\] \d+: \S+ +inet6? %s/" % re.escape(lab.vip), f.read(), re.M)
        return datetime.datetime.fromisoformat(found[1]).timestamp() if found else None
    with open(path, "ab") as log:
        monitors = [subprocess.Popen(lab.shortcut(["exec", host, "ip", "-ts", "monitor", "address"])[0], stdout=log) for host in hosts]
    try:
        yield moved_at
    finally:
        for monitor in monitors:
            monitor.kill()
            monitor.wait()


@contextlib.contextmanager
def reset_log(lab):
    """Yields a list that afterwards holds the kernel's time of each connection's first reset. It excludes the clients' wait for a CPU."""
    path, times = os.path.join(lab.dir, "packets.log"), []

    def text():
        with open(path, encoding="ascii") as f:
            return f.read()
    with open(path, "ab") as log:
        command = ["client", "tcpdump", "-ttnl", "--immediate-mode", "-s", "96", "-B", "16384", "-i", "eth0", "tcp and src host " + lab.vip]
        tcpdump = subprocess.Popen(lab.shortcut(command)[0], stdout=log, stderr=log)
    try:
        wait_for("tcpdump to start", lambda: "listening on" in text())
        yield times
    finally:
        tcpdump.terminate()
        tcpdump.wait()
    times += {pair: float(at) for at, pair in reversed(re.findall(r"^(\S+) IP6? (\S+ > \S+) Flags \[R", text(), re.M))}.values()


def cut_and_freeze(lab, host):
    """To the other hosts this is a power loss. Killing 1,000 processes would stall them too, since all share this machine's processors."""
    pids = lab.all_pids(host)
    lab.cut(host)
    lab.signal(pids, signal.SIGSTOP)


def crash(lab, primary, total, moved_at=None):
    """Returns wall-clock times: of the crash, of each client's error by kind, of the resets, and of the VIP's move if there is a VIP."""
    from waitingclients import WaitingClients  # it needs psycopg, which the other benchmarks do not
    with WaitingClients(lab) as clients:
        connect(clients, lab, total)
        clients.wait_quiet(primary)
        if (moved_at and moved_at()) or any(clients.errors.values()):
            raise RuntimeError("the VIP moved or a client failed before the crash; the machine may be overloaded")
        with reset_log(lab) as resets:
            crashed = time.time()
            cut_and_freeze(lab, primary)
            moved = moved_at and wait_for("the VIP to move", moved_at)
            with contextlib.suppress(Timeout):
                wait_for("every client's error", lambda: not clients.waiting(), GIVE_UP_S)
        return types.SimpleNamespace(crashed=crashed, moved=moved, resets=resets, counts=clients.counts,
                                     errors={kind: list(clients.errors[kind]) for kind in clients.counts})


def measure_ours(engine, args):
    with Lab(engine=engine, profile=args.profile, vip=args.vip, max_connections=args.connections + 50) as lab:
        primary = lab.group(lab.wait_redundant())["primary"]
        with address_log(lab, [host for host in lab.data_hosts if host != primary]) as moved_at:
            return crash(lab, primary, args.connections, moved_at)


def measure_patroni(args):
    with PatroniLab(max_connections=args.connections + 50) as lab:
        return crash(lab, lab.primary(), args.connections)


def all_errors(seen):
    return [at for times in seen.errors.values() for at in times]


def cell(seen, kind):
    if kind not in seen.counts:
        return "-"
    delays, count = [at - seen.crashed for at in seen.errors[kind]], seen.counts[kind]
    if len(delays) < count:
        return "%d of %d still waiting" % (count - len(delays), count)
    return "%.2f (%.2f)" % (statistics.median(delays), max(delays))


def after_move(seen, times):
    return "%.2f" % (max(times) - seen.moved) if seen.moved and times else "-"


def rows(results):
    """results: {title: what crash() returned}"""
    columns = results.values()
    kinds = dict.fromkeys(kind for seen in columns for kind in seen.counts)
    return [["seconds from the crash to the error", *results],
            *([kind, *(cell(seen, kind) for seen in columns)] for kind in kinds),
            ["connections that got an error", *("%d of %d" % (len(all_errors(seen)), sum(seen.counts.values())) for seen in columns)],
            ["last TCP reset, seconds after the VIP moved", *(after_move(seen, seen.resets) for seen in columns)],
            ["last error, seconds after the VIP moved", *(after_move(seen, all_errors(seen)) for seen in columns)]]


def missed(title, seen):
    if not seen:
        return ["%s: no result" % title]
    late = sum(seen.counts.values()) - sum(at - seen.moved <= TARGET_S for at in all_errors(seen))
    return ["%s: %d clients had no error within %g s of the VIP's move" % (title, late, TARGET_S)] if late else []


def run(args):
    if args.connections < 20:
        sys.exit("bench: --connections must be at least 20")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    systems, results, misses = rounds.choice(args.only, SYSTEMS, "system"), {}, []
    for engine in rounds.choice(args.engine, ENGINES, "supported engine") if "mha4rdb" in systems else ():
        title = "mha4rdb, " + ENGINES[engine]
        with rounds.optional(title):
            results[title] = measure_ours(engine, args)
        misses += missed(title, results.get(title))
    if "patroni" in systems:
        with rounds.optional("patroni"):
            results[PatroniLab.title()] = measure_patroni(args)
    return Result("Median (maximum). `-`: does not apply.", [rows(results)] if results else [], misses if "mha4rdb" in systems else None)
