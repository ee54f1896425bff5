"""The soak's aged mode: high uptime, slow replay, backups, and a step of the clocks before each fault."""

import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import subprocess
import time

import backups
from chaos import blackout
from faults import ROWS, trial
from lab import MYSQL, Lab, Timeout, wait_for
from ledger import Ledger, describe
from operators import COMMAND_S, DATABASE, SETTLE_S, WRITE_EVERY_MS, start_backups
from raftfiles import closed_segments
from soak import NotWhole, Tally, draw, say
from verdictwatch import read_status

UPTIME_S = 2**32 // 1000 - 20  # at each boot: a 32-bit count of milliseconds wraps soon after it
AGE_S = 12 * 365 * 86400
YEAR_2000 = 946684800
MARIADB_END = 2**31 - 86400  # MariaDB 10.11 does not run after January 2038
KINDS = ("single", "double", "step", "wide", "power")  # these leave the disks intact
BACKLOG_S = 15
PROGRAMS = ("mhad", "mha-stored", "mha-dbd", "mha-vipd")
COMPACTED_ENTRIES = 1000  # more than the short first segments have
MARGIN = 1.25  # by which a peak of the second half may exceed that of the first


class AgedLab(Lab):
    """Administered by root over the hosts' sockets, because an administrator's certificate expires."""

    ahead_s = 0
    boot_env = None

    def url(self, host):
        return "unix:%s/%s/run/api.sock" % (self.dir, host)

    def status_from(self, host):
        return read_status(self.url(host).removeprefix("unix:"))

    def start(self, host):
        self.run("start", host, env=self.boot_env)

    def probe(self, name, *args, **options):
        return super().probe(name, *args, **{"interval_ms": WRITE_EVERY_MS, **options})

    def age(self):
        library = self.dir + "/n1/slowreplay.so"
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("slowreplay.c")], check=True)
        self.boot_env = dict(os.environ, LAB_UPTIME_S=str(UPTIME_S), LD_PRELOAD=library, SLOW_REPLAY=self.dir + "/n1/slow")
        self.set_clocks(0)
        blackout(self, None, None)

    def set_clocks(self, ahead_s):
        self.ahead_s = ahead_s
        for host in self.hosts:
            self.set_clock(host, ahead_s)

    def operate(self, *words):
        clock = ["LD_PRELOAD=%s/wallclock.so" % self.dir, "WALLCLOCK=%s/n1/clock" % self.dir]
        return self.run("exec", "n1", "env", *clock, "mha-shell", "-y", "-f", "json", *words, timeout=COMMAND_S).stdout


def clock_steps(count, engine):
    """Seconds ahead. Of every six steps, one goes back by 8 hours and one to the year 2000; the others advance evenly."""
    now = int(time.time())
    end_s = min(AGE_S, MARIADB_END - now) if engine in MYSQL else AGE_S
    for number in range(1, count + 1):
        if number % 6 == 3 and number < count:
            yield end_s * (number - 1) // count - 8 * 3600
        elif number % 6 == 5 and number < count:
            yield YEAR_2000 - now
        else:
            yield end_s * number // count


def with_backlog(fault, ledger, cleanup):
    """The fault strikes while the replicas need BACKLOG_S to replay what they have."""
    def strike(lab, primary, leader):
        if lab.engine in MYSQL:
            sql = "LOCK TABLES probe READ; DO SLEEP(%d)" % BACKLOG_S
            commands = [lab.command("exec", host, *ledger.command(DATABASE, host, sql)) for host in lab.data_hosts if host != primary]
        else:
            flag = pathlib.Path(lab.boot_env["SLOW_REPLAY"])
            flag.touch()
            commands = [["sh", "-c", 'sleep %d; rm "$0"' % BACKLOG_S, flag]]
            lab.run("client", *ledger.command(DATABASE, "client", "SELECT pg_logical_emit_message(true, '', repeat('x', 3000000))"))
        for command in commands:
            cleanup.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
        return fault.strike(lab, primary, leader)
    return dataclasses.replace(fault, name=fault.name + " with a backlog", strike=strike, may_stop=True)


def fill_raft_log(lab):
    """Memory and files grow with the log until it is first compacted. That must be over before the halves are compared."""
    def is_compacted(host):
        segments = closed_segments(pathlib.Path(lab.dir, host, "state/store/raft"))
        return segments and int(segments[0].name.split("-")[0]) > COMPACTED_ENTRIES

    with lab.probe("filler", targets=("store",), interval_ms=1):
        wait_for("the Raft log to be compacted", lambda: all(map(is_compacted, lab.data_hosts)), SETTLE_S, 1)


def measure(lab):
    """The sums over all hosts."""
    usage = collections.Counter()
    for host in lab.hosts:
        for pid in (pid for program in PROGRAMS for pid in lab.pids(host, program)):
            process = pathlib.Path("/proc", str(pid))
            with contextlib.suppress(OSError):
                if b"\0backup\0" not in (process / "cmdline").read_bytes():  # these workers come and go
                    usage["memory, kB"] += sum(map(int, re.findall(r"RssAnon:\s*(\d+)", (process / "status").read_text())))
                    usage["descriptors"] += len(os.listdir(process / "fd"))
        sizes = subprocess.run(["du", "-sk", "state", "run"], cwd=os.path.join(lab.dir, host), capture_output=True, check=False).stdout
        usage["files, kB"] += sum(map(int, sizes.split()[::2]))
    return usage


class AgedTally(Tally):
    def __init__(self, lab):
        super().__init__()
        self.logs = {host: pathlib.Path(lab.dir, host, "log/mhad.log") for host in lab.data_hosts}
        self.offsets = {host: path.stat().st_size for host, path in self.logs.items()}
        self.peaks = [collections.Counter(), collections.Counter()]
        self.copies, self.restored = 0, 0

    def add(self, number, result):
        """Only a server that was a primary during the fault can have data that keeps it from following."""
        super().add(number, result)
        for host, path in self.logs.items():
            text = path.read_bytes()[self.offsets[host]:]
            self.offsets[host] += len(text)
            if b"rejoining by reinitialization" not in text and b"lacks and was reinitialized" not in text:
                continue
            if host == result.primary_before or b"promote requested" in text:
                self.copies += 1
            else:
                self.violations.append("fault %d, %s: the replica on %s was copied" % (number, result.fault, host))

    def check_growth(self):
        first, second = self.peaks
        self.violations += ["%s grew from %d to %d" % (name, peak, second[name]) for name, peak in first.items() if second[name] > peak * MARGIN]

    def __str__(self):
        lines = ["%-24s %d in the first half, %d in the second" % (name, peak, self.peaks[1][name]) for name, peak in self.peaks[0].items()]
        return "\n".join([*lines, "former primaries copied  %d" % self.copies, "rows restored            %d" % self.restored, super().__str__()])


def wait_settled(lab):
    """Until the cluster is healthy, and the present can be restored."""
    now_ms, seen = (time.time() + lab.ahead_s) * 1000, {}

    def check():
        state = json.loads(lab.operate("backup", "list", "main"))["groups"][0]
        seen.update(health=lab.status()["health"], ranges=state["ranges"])
        return seen["health"]["status"] == "ok" and "running" not in state and any(r["to"] >= now_ms for r in state["ranges"])
    try:
        wait_for("a healthy cluster", check, SETTLE_S, 1)
    except Timeout as late:
        raise Timeout("the cluster needs an operator: " + json.dumps(seen)) from late


def restore_to_a_time(lab, ledger):
    """Undoes a DELETE. Returns the number of rows."""
    def sql(text):
        return lab.run("client", *ledger.command(DATABASE, "client", text)).stdout.splitlines()
    wait_settled(lab)
    with lab.probe("last") as probe:
        probe.wait_writing(rows=ROWS)
    ledger.add(probe)
    target = "@%.1f" % (float(backups.instant()[1:]) + lab.ahead_s)
    rows = sql("SELECT run, id FROM probe ORDER BY run, id")
    sql("DELETE FROM probe")
    wait_settled(lab)
    lab.operate("group", "restore", "main", "--time", target)
    lab.wait_redundant()
    assert sql("SELECT run, id FROM probe ORDER BY run, id") == rows, "the restore has other rows"
    return len(rows)


def soak_aged(lab, count, seed):
    """lab: an AgedLab with disks."""
    rng, ledger, tally = random.Random(seed), Ledger(lab), AgedTally(lab)
    say("seed %d" % seed)
    start_backups(lab)
    fill_raft_log(lab)
    lab.age()
    try:
        for number, ahead_s in enumerate(clock_steps(count, lab.engine), 1):
            fault = draw(rng, lab.arbiter, KINDS)
            lab.wait_redundant()
            lab.set_clocks(ahead_s)
            with contextlib.ExitStack() as cleanup:
                if rng.random() < 0.5 and not fault.name.startswith("switchover"):  # that would only wait for the backlog
                    fault = with_backlog(fault, ledger, cleanup)
                date = time.strftime("%Y-%m-%d", time.gmtime(time.time() + ahead_s))
                say("%s %d/%d on %s: %s" % (time.strftime("%H:%M:%S"), number, count, date, fault.name))
                tally.add(number, trial(lab, fault, ledger=ledger))
            usage = measure(lab)
            say("  %s" % dict(usage))
            tally.peaks[2 * number > count] |= usage
        tally.check_growth()
        tally.restored = restore_to_a_time(lab, ledger)
    except (AssertionError, RuntimeError, subprocess.TimeoutExpired) as error:
        raise NotWhole("after %d faults: %s" % (tally.faults, error), tally) from error
    tally.violations += ["at the end: " + line for line in describe(ledger.missing())]
    return tally
