"""`contrib/bench store`: the rates and latencies of the store and of other products under the same loads. Each run has a fresh cluster."""

import functools
import json
import os
import subprocess
import sys

import psycopg2

import benchdoc
from benchdisk import data_disk
from comparison import Runs, alternate, number
from contestants import CONTESTANTS, Baseline, Place, Store
from peerprograms import with_version
from rounds import choice, chosen
from storetargets import figure, judge

# name: title, numbers of clients, the product that the store is compared with
WORKS = {"insert": ("inserts", (1, 64), "etcd"), "update": ("transactions", (64,), "postgresql"), "select": ("reads by key", (64,), "postgresql")}
TITLES = {c.name: c.title for c in (*CONTESTANTS, Baseline)}
KEYS = ("ops_per_s", "p50_us", "p99_us", "max_us", "load_cpu")
WARM_UP_S = 1  # of a new cluster; the load programs also discard the start of each load
TRIES = 3  # of one run that an election or an error disturbed
STORE = Store.name  # whom everybody is compared to
BUSY_LOAD = 0.8  # of a core: a load program above that holds the servers back


def try_load(contestant, work, clients, seconds):
    contestant.check()
    before = contestant.leader()
    command = contestant.load_command() + ["--clients", str(clients), "--seconds", str(seconds)]
    for step in ("setup", work):
        done = subprocess.run(command + ["--work", step], capture_output=True, text=True, check=False, timeout=seconds + 120)
        if done.returncode != 0:
            raise RuntimeError(done.stderr.strip() or "the load program ended with %d" % done.returncode)
    if contestant.leader() != before:
        raise RuntimeError("the leader changed")
    return json.loads(done.stdout)


def load(contestant, work, clients, seconds):
    """The result of one run during which the leader stayed the same and nothing failed."""
    why = ""
    for _ in range(TRIES):
        try:
            return try_load(contestant, work, clients, seconds)
        except (RuntimeError, OSError, psycopg2.Error, subprocess.TimeoutExpired) as error:
            why = (str(error).splitlines() or [repr(error)])[0]
        print("  %s, %s, %d clients: disturbed: %s" % (contestant.name, work, clients, why), file=sys.stderr, flush=True)
    raise RuntimeError(why)


# --- the tables ---

def title(work, clients):
    return "%s, %d client%s" % (WORKS[work][0], clients, "" if clients == 1 else "s")


def rate(runs, name, work, clients):
    is_busy = runs.mean(name, figure(work, clients, "load_cpu")) > BUSY_LOAD
    return runs.cell(name, figure(work, clients)) + (", limited by the client" if is_busy else "")


def published_rows(runs, loads):
    rows = [["per second", "the store", "other product", "its rate", "ratio of the store to it"]]
    for work, clients in loads:
        other = WORKS[work][2]
        if runs.values(STORE, figure(work, clients)) and runs.values(other, figure(work, clients)):
            rows.append([title(work, clients), rate(runs, STORE, work, clients), TITLES[other], rate(runs, other, work, clients),
                         str(runs.ratio(STORE, other, figure(work, clients)))])
    return rows


def detailed_rows(runs, loads):
    rows = [["load", "product", "per second", "p50, ms", "p99, ms", "ratio of the store to it"]]
    for work, clients in loads:
        for name in (name for name in TITLES if runs.values(name, figure(work, clients))):
            latencies = [number(runs.mean(name, figure(work, clients, key)) / 1000) for key in ("p50_us", "p99_us")]
            rows.append([title(work, clients), TITLES[name], rate(runs, name, work, clients), *latencies,
                         "" if name == STORE else str(runs.ratio(STORE, name, figure(work, clients)))])
    return rows


def report(runs, loads):
    judged = judge(runs, loads)
    missed = runs.failed + ["%s: ratio %s" % (target, ratio) for target, ratio, verdict in judged if verdict == "MISSED"]
    return benchdoc.Result("", [published_rows(runs, loads), detailed_rows(runs, loads), [["target", "ratio", ""], *judged]], missed if missed or judged else None)


# --- the run ---

def save(path, runs, loads, about):
    """about: the command, and where and when."""
    with open(path, "w", encoding="utf-8") as f:
        json.dump({"about": about, "loads": loads, "runs": vars(runs)}, f, indent=1)


def read_saved(path):
    """(runs, loads, about) as save() was given them"""
    with open(path, encoding="utf-8") as f:
        saved = json.load(f)
    return Runs(**saved["runs"]), saved["loads"], saved["about"]


def loads_of(args):
    """[(work, clients)]"""
    loads = []
    for text in args.work.split(",") if args.work else WORKS:
        work, _, clients = text.partition(":")
        choice(work, WORKS, "kind of work")
        clients = clients or args.clients
        loads += [(work, int(n)) for n in (clients.split(",") if clients else WORKS[work][1])]
    return loads


def kinds_of(args, loads):
    """The store comes first, so that it measures the noise."""
    if args.baseline and not os.access(os.path.join(args.baseline, "mha-stored"), os.X_OK):
        sys.exit("bench: --baseline: %s does not contain mha-stored" % args.baseline)
    kinds = [c for c in chosen(args.only, CONTESTANTS) + ([Baseline] if args.baseline else []) if any(work in c.works for work, _ in loads)]
    if not kinds:
        sys.exit("bench: none of these contestants supports that work")
    return sorted(kinds, key=lambda c: c.name != STORE)


def measure(args, kinds, loads):
    def figures(contestant):
        for work, clients in loads:
            if work in contestant.works:
                result = load(contestant, work, clients, args.seconds)
                yield from ((figure(work, clients, key), result[key]) for key in KEYS)

    with data_disk(args.dir, no_loop=args.no_loop) as disk:
        args.machine += "; " + disk.description
        place = Place(disk.path, args.bin, args.profile, args.baseline)
        return alternate({kind.name: functools.partial(kind.running, 0, place) for kind in kinds}, args.rounds, figures,
                         lambda c: load(c, c.works[0], 16, WARM_UP_S))


def run(args):
    if args.json:  # now, not after all the measuring
        os.makedirs(os.path.dirname(os.path.abspath(args.json)), exist_ok=True)
    if args.saved:
        runs, loads, (args.command, args.machine) = read_saved(args.saved)
    else:
        loads = loads_of(args)
        kinds = kinds_of(args, loads)
        args.machine = "; ".join([args.machine, *dict.fromkeys(with_version(*c.product) for c in kinds if c.product)])
        runs = measure(args, kinds, loads)
    if args.json:
        save(args.json, runs, loads, (args.command, args.machine))
    return report(runs, loads)
