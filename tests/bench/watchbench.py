"""`contrib/bench watch`: changes that reach many watchers, and the time until a change reaches one, on the store and on etcd.

The delay is counted from the moment at which the write is sent, because only a client's clock can time both products alike.
All clients are connected to the leader.
"""

import argparse
import functools
import json
import os
import subprocess
from collections.abc import Iterator

from benchdisk import data_disk
from benchdoc import Result
from comparison import Runs, alternate
from contestants import Contestant, Etcd, Place, Store
from peerprograms import with_version
from rounds import chosen

CONTESTANTS = (Store, Etcd)
TITLES = {kind.name: kind.title for kind in reversed(CONTESTANTS)}  # the ratios are to etcd
WRITERS = 64
RATE, DELAY = "many changes_per_s", "one p50_ms"
LEAST_RATE, MOST_DELAY = 2, 1  # times etcd's
DETAILS = {"one p99_ms": "one watcher, p99, ms", "many commits_per_s": "many watchers, commits per second",
           "many p50_ms": "many watchers, median delay, ms", "many p99_ms": "many watchers, p99, ms"}
SETUP_S = 300  # for the logins


def load(contestant: Contestant, watchers: int, writers: int, seconds: int) -> dict[str, float]:
    if isinstance(contestant, Etcd):
        program = [contestant.build_load("etcdwatch"), *contestant.authority.issue("watcher", contestant.address)]
    else:
        program = [os.path.join(contestant.place.tests, "watchload")]
    leader = contestant.leader()
    done = subprocess.run([*program, contestant.target(), str(watchers), str(writers), str(seconds)], capture_output=True, text=True, check=False,
                          timeout=seconds + SETUP_S)
    contestant.check()
    if done.returncode != 0:
        raise RuntimeError(done.stderr.strip()[-500:] or f"the load program ended with {done.returncode}")
    if contestant.leader() != leader:
        raise RuntimeError("the leader changed")
    return dict(json.loads(done.stdout))


def figures(args: argparse.Namespace, contestant: Contestant) -> Iterator[tuple[str, float]]:
    for name, watchers, writers in (("one", 1, 1), ("many", args.watchers, WRITERS)):
        yield from ((f"{name} {key}", value) for key, value in load(contestant, watchers, writers, args.seconds).items())


def missed(runs: Runs, titles: dict[str, str]) -> list[str]:
    rate, delay = (runs.ratio(Store.name, Etcd.name, figure) for figure in (RATE, DELAY))
    out = list(runs.failed)
    if rate.is_below(LEAST_RATE):
        out.append(f"{titles[RATE]}: {rate} instead of {LEAST_RATE} times etcd's")
    if delay.is_above(MOST_DELAY):
        out.append(f"{titles[DELAY]}: {delay} instead of {MOST_DELAY} times etcd's")
    return out


def run(args: argparse.Namespace) -> Result:
    kinds = chosen(args.only, CONTESTANTS)
    with data_disk(args.dir, no_loop=args.no_loop) as disk:
        args.machine = "; ".join([args.machine, *(with_version(*kind.product) for kind in kinds if kind.product), disk.description])
        place = Place(disk.path, args.bin)
        runs = alternate({kind.name: functools.partial(kind.running, 0, place) for kind in kinds}, args.rounds, functools.partial(figures, args),
                         lambda contestant: load(contestant, 16, 16, 1))
    published = {RATE: f"changes per second to {args.watchers:,} watchers", DELAY: "from a write to its watcher, median, ms"}
    return Result("", [runs.table("", published, TITLES), runs.table("", DETAILS, TITLES)], missed(runs, published))
