"""`contrib/bench peers`: how long a client cannot write when something happens to the primary, ours beside other managers of PostgreSQL.

The client writes a row every 10 ms and follows the primary as the clients of that manager do: through our virtual address, or by naming all hosts to
libpq. Each round has every contestant on a fresh cluster.
"""

import math
import multiprocessing
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time

import barchart
import rounds
from benchdoc import Result
from contestants import wait_for
from faults import BY_NAME, trial
from idlebench import opened
from lab import PROBER, Lab, Probe
from managers import DATA_HOSTS, DATABASE, POLL_S, PORT, USER, Patroni, PatroniLowest, PgAutoFailover

RESUME_S = 180   # nobody takes longer
OBSERVE_S = 2
FAULTS = {"switchover": "switchover", "node-stop": "manager stopped, as by `systemctl stop`", "postmaster-kill": "database server killed", "host-crash": "host dies",
          "host-cut": "host cut off"}


class Ours:
    def __init__(self, profile):
        self.name, self.profile, self.title = "mha4rdb-" + profile, profile, "mha4rdb `%s`" % profile

    def open(self, _folder):
        return Lab(profile=self.profile)

    @staticmethod
    def trial(lab, fault, number):
        """(seconds without a write, acknowledged rows that are gone)"""
        result = trial(lab, BY_NAME[fault])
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


CONTESTANTS = [Ours("default"), Ours("fast"), Theirs(Patroni), Theirs(PatroniLowest), Theirs(PgAutoFailover)]


def play(contestant, faults, number):
    """One round of one contestant: [(fault, seconds, rows lost)]. A cluster that does not come back after a fault is given up for the round."""
    trials = []
    with rounds.optional(contestant.name), tempfile.TemporaryDirectory(prefix="mha-bench-", dir="/var/tmp") as folder:
        with contestant.open(opened(folder)) as cluster:
            for fault in faults:
                trials.append((fault, *contestant.trial(cluster, fault, number)))
                print("  %s, %s: %.2f s, %d rows lost" % (contestant.name, *trials[-1]), file=sys.stderr, flush=True)
    return trials


def measure(contestants, faults, count, parallel):
    """{name: {fault: [(seconds, rows lost)]}}. The peers' clusters mostly wait, so up to parallel - 1 of them run in other processes, starting
    with pg_auto_failover's, which take the longest. Ours run here, one at a time."""
    turns = [(c, number) for number in range(count) for c in rounds.in_turn(contestants, number)]
    background = [(c, number) for c in reversed(contestants) if parallel > 1 and isinstance(c, Theirs) for number in range(count)]
    results = {c.name: {} for c in contestants}
    # The pool ends its workers with SIGTERM, on which they take their clusters down. Ctrl-C must not interrupt that.
    with multiprocessing.get_context("fork").Pool(max(1, parallel - 1), signal.signal, (signal.SIGINT, lambda *_: None)) as pool:
        pending = [(c, pool.apply_async(play, (c, faults, number))) for c, number in background]
        played = [(c, play(c, faults, number)) for c, number in turns if (c, number) not in background]
        played += [(c, job.get()) for c, job in pending]
    for contestant, trials in played:
        for fault, *trial_result in trials:
            results[contestant.name].setdefault(fault, []).append(tuple(trial_result))
    return results


def cell(trials, ours):
    if not trials:
        return "-"
    values = [seconds for seconds, _ in trials]
    median = statistics.median(values)
    text = "never" if math.isinf(median) else "%.2f" % median + (" (%.2f-%.2f)" % (min(values), max(values)) if len(values) > 1 else "")
    if ours in (None, median) or math.isinf(median):
        return text
    return "%s, %.*f x" % (text, int(median < 10 * ours), median / ours)


def rows(results, contestants, faults):
    """Times with how many times ours they are; the first contestant is what the others are compared with."""
    out = [["seconds without a write"] + [c.title for c in contestants]]
    for fault in faults:
        first = results[contestants[0].name].get(fault)
        ours = statistics.median(s for s, _ in first) if first else None
        out.append([FAULTS[fault]] + [cell(results[c.name].get(fault), ours) for c in contestants])
    out.append(["acknowledged rows lost, all trials"] + [sum(lost for trials in results[c.name].values() for _, lost in trials) for c in contestants])
    return out


def chart(results, contestants, faults, about):
    groups = [(FAULTS[f].replace("`", ""), [(c.title.replace("`", ""), statistics.median(s for s, _ in results[c.name][f])) for c in contestants if results[c.name].get(f)])
              for f in faults]
    return barchart.draw("Write outage", "seconds, median; logarithmic scale", groups, about)


def too_close_to_patroni(results):
    for fault, target in ("switchover", 7), ("postmaster-kill", 14):
        trials = [results.get(name, {}).get(fault) for name in ("patroni-lowest", "mha4rdb-default")]
        if all(trials):
            theirs, ours = (statistics.median(s for s, _ in t) for t in trials)
            if theirs < target * ours:
                yield "%s: %.1f instead of %d times as fast as Patroni with its lowest timers" % (FAULTS[fault], theirs / ours, target)


def missed(results, contestants, faults):
    """Of what we promise; None: we did not take part."""
    out = list(too_close_to_patroni(results))
    ours = [c for c in contestants if isinstance(c, Ours)]
    for c, fault in ((c, f) for c in ours for f in faults):
        trials, where = results[c.name].get(fault, []), "%s, %s" % (c.title, FAULTS[fault])
        longest, lost = max((s for s, _ in trials), default=math.inf), sum(lost for _, lost in trials)
        if longest >= BY_NAME[fault].limit_s:
            out.append("%s: %s instead of %g s" % (where, "%.2f" % longest if trials else "no result", BY_NAME[fault].limit_s))
        if lost:
            out.append("%s: %d acknowledged rows lost" % (where, lost))
    return out if ours else None


def run(args):
    contestants, faults = rounds.chosen(args.only, CONTESTANTS), rounds.choice(args.faults, FAULTS, "fault")
    results = measure(contestants, faults, args.trials, args.parallel)
    return Result("Median (minimum-maximum) and ratio to the first column. `-`: the cluster had not recovered from the previous fault within three minutes.",
                  [rows(results, contestants, faults)], missed(results, contestants, faults), lambda about: chart(results, contestants, faults, about))
