"""`contrib/bench peers`: how long a client cannot write when something happens to the primary, ours beside other managers of PostgreSQL.

The client writes a row every 10 ms and follows the primary as the clients of that manager do: through our virtual address, or by naming all hosts to
libpq. Each run has a fresh cluster, whose first switchover is the warm-up.
"""

import contextlib
import dataclasses
import functools
import os
import subprocess
import sys
import tempfile
import time

import rounds
from benchdoc import Result
from comparison import CONTROL, alternate
from contestants import wait_for
from faults import BY_NAME, trial
from idlebench import opened
from lab import PROBER, Lab, Probe
from managers import DATA_HOSTS, DATABASE, POLL_S, PORT, USER, Patroni, PatroniLowest, PgAutoFailover

RESUME_S = 180   # nobody takes longer
OBSERVE_S = 2
ROOT = "/var/tmp"  # all contestants use the same disk
OURS, BASELINE = "mha4rdb-default", "baseline"
TARGETS = {"switchover": 7, "postmaster-kill": 14}  # times as fast as Patroni with its lowest timers
FAULTS = {"switchover": "switchover", "node-stop": "manager stopped, as by `systemctl stop`", "postmaster-kill": "database server killed", "host-crash": "host dies",
          "host-cut": "host cut off"}


class Ours:
    def __init__(self, name, title, profile="default", programs=None):
        self.name, self.title, self.profile, self.programs = name, title, profile, programs

    def open(self, _folder):
        return Lab(profile=self.profile, programs=self.programs)

    @staticmethod
    def trial(lab, fault, number):
        """(seconds without a write, acknowledged rows that are gone)"""
        result = trial(lab, dataclasses.replace(BY_NAME[fault], hold_s=OBSERVE_S))
        return result.outage_s["postgresql"], result.lost["postgresql"]


class PeerProbe(Probe):
    """The same application, for a cluster that has no virtual address."""

    def __init__(self, cluster, name):
        self.run_name, self.targets, self.out = name, ("postgresql",), os.path.join(cluster.dir, name + ".jsonl")
        hosts = "+".join(cluster.net.address(h) for h in DATA_HOSTS)
        self.process = subprocess.Popen(cluster.net.inside(
            "client", "/usr/bin/python3", PROBER, "--run", name, "--out", self.out,
            "--target", "postgresql,postgresql,%s,%d,%s,%s" % (hosts, PORT, USER, DATABASE)), stdin=subprocess.PIPE)


class Theirs:
    def __init__(self, kind):
        self.name, self.open = kind.name, kind

    @property
    def title(self):
        return self.open.title()

    @staticmethod
    def trial(cluster, fault, number):
        primary = cluster.wait_whole()
        with PeerProbe(cluster, "%s-%d" % (fault, number)) as probe:
            probe.wait_writing()
            struck_at = time.monotonic()
            cluster.strike(fault, primary)
            if fault == "switchover":
                wait_for("another primary", lambda: cluster.primary() not in (None, primary), RESUME_S, POLL_S)
            time.sleep(max(0, struck_at + OBSERVE_S - time.monotonic()))
            probe.wait_writing(seconds=RESUME_S)
            resumed_at = time.monotonic()
            cluster.undo(fault, primary)
            after = cluster.wait_whole(RESUME_S)
        there = {row[0] for row in cluster.ask(after, "SELECT id FROM probe WHERE run = '%s'" % probe.run_name)}
        report = probe.report()
        return report.outage("postgresql", since=struck_at, until=resumed_at)[0], len(report.acked_ids("postgresql") - there)


CONTESTANTS = [Ours(OURS, "mha4rdb"), Ours("mha4rdb-fast", "mha4rdb `fast`", "fast"), Theirs(Patroni), Theirs(PatroniLowest), Theirs(PgAutoFailover)]


def measure(contestants, faults, count):
    """The Runs, with each fault's outage as a figure, and {name: acknowledged rows lost}, warm-ups included."""
    lost = {c.name: 0 for c in contestants}

    @contextlib.contextmanager
    def start(contestant):
        with tempfile.TemporaryDirectory(prefix="mha-bench-", dir=ROOT) as folder, contestant.open(opened(folder)) as cluster:
            def outage(fault, number):
                seconds, rows = contestant.trial(cluster, fault, number)
                lost[contestant.name] += rows
                return seconds
            yield outage

    os.environ["MHA_LAB_ROOT"] = ROOT
    runs = alternate({c.name: functools.partial(start, c) for c in contestants}, count,
                     lambda outage: ((fault, outage(fault, 1)) for fault in faults), lambda outage: outage("switchover", 0))
    return runs, lost


def missed(runs, lost):
    out = list(runs.failed)
    for fault, title in FAULTS.items():
        to_patroni, to_baseline = runs.ratio(PatroniLowest.name, OURS, fault), runs.ratio(OURS, BASELINE, fault)
        if to_patroni.is_below(TARGETS.get(fault, 0)):
            out.append("%s: %s instead of %d times as fast as Patroni with its lowest timers" % (title, to_patroni, TARGETS[fault]))
        if to_baseline.is_above(1):
            out.append("%s: %s times the baseline's outage" % (title, to_baseline))
    for c in (c for c in CONTESTANTS if isinstance(c, Ours)):
        for fault, title in FAULTS.items():
            outages = runs.values(c.name, fault) + (runs.values(CONTROL, fault) if c.name == runs.first else [])
            if max(outages, default=0) >= BY_NAME[fault].limit_s:
                out.append("%s, %s: %.2f instead of %g s" % (c.title, title, max(outages), BY_NAME[fault].limit_s))
        if lost.get(c.name):
            out.append("%s: %d acknowledged rows lost" % (c.title, lost[c.name]))
    return out


def report(runs, lost, contestants):
    """Other profiles and builds of mha4rdb have a table of their own, which is not published."""
    published = {c.name: c.title for c in contestants if c.name == OURS or isinstance(c, Theirs)}
    variants = {c.name: c.title for c in contestants if isinstance(c, Ours)}
    tables = [runs.table("seconds without a write", FAULTS, published)]
    if set(variants) - {OURS}:
        tables.append(runs.table("seconds without a write", FAULTS, variants))
    losses = "; ".join("%d with %s" % (lost[c.name], c.title) for c in contestants if lost[c.name])
    return Result("Acknowledged rows lost: %s." % (losses or "none"), tables, missed(runs, lost))


def run(args):
    contestants, faults = rounds.chosen(args.only, CONTESTANTS), rounds.choice(args.faults, FAULTS, "fault")
    if args.baseline:
        if not os.access(os.path.join(args.baseline, "mhad"), os.X_OK):
            sys.exit("bench: --baseline: %s does not contain mhad" % args.baseline)
        contestants.append(Ours(BASELINE, "the baseline build", programs=os.path.abspath(args.baseline)))
    return report(*measure(contestants, faults, args.trials), contestants)
