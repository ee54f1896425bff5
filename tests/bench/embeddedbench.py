"""contrib/bench embedded: what a store inside an application costs beside SQLite."""
import argparse
import contextlib
import functools
import json
import os
import statistics
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from benchdisk import data_disk
from benchdoc import Result
from comparison import Runs, alternate

TITLES = {"mha": "libmha4rdb", "sqlite": "SQLite", "baseline": "baseline"}
LIBRARY = "../lib/libmha4rdb.so.0"
EARLY = 1000  # commits after an open during which SQLite's WAL grows, so that each also commits the file system's journal
COMMITS = {"early mean": "first 1,000 commits, mean, ms", "early median": "first 1,000 commits, median, ms",
           "later mean": "later commits, mean, ms", "later median": "later commits, median, ms"}
OPENS = {"create": "open a new store, ms", "open": "open, ms", "close": "close, ms"}
PUBLISHED = {**COMMITS, **OPENS, "memory": "memory, MB"}
DETAILS = {"early p99": "first 1,000 commits, p99, ms", "later p99": "later commits, p99, ms", "idle": "memory before the commits, MB"}
LIMITS = {"open": 150, "memory": 20}
TARGETS = [("sqlite", COMMITS, 1), ("baseline", OPENS, 0.25)]  # at most so many times the other's figures


def run_once(args: argparse.Namespace, name: str, directory: str, commits: int) -> dict[str, Any]:
    environment = dict(os.environ)
    if name == "baseline":
        name, environment["LD_PRELOAD"] = "mha", os.path.join(args.baseline, LIBRARY)
    done = subprocess.run([os.path.join(args.bin, "../tests/embedded"), name, directory, str(commits)], env=environment,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(done.stderr.strip())
    return json.loads(done.stdout)


def measure_store(args: argparse.Namespace, store: tuple[str, str]) -> Iterator[tuple[str, float]]:
    """One process creates the store and fills it, and a second one opens it."""
    yield "create", run_once(args, *store, EARLY)["open_us"] / 1000
    found = run_once(args, *store, EARLY + args.commits)
    yield from (("open", found["open_us"] / 1000), ("close", found["close_us"] / 1000))
    yield from (("idle", found["idle_kb"] / 1024), ("memory", found["kb"] / 1024))
    for phase, times_us in (("early", found["commits_us"][:EARLY]), ("later", found["commits_us"][EARLY:])):
        yield f"{phase} mean", statistics.fmean(times_us) / 1000
        yield f"{phase} median", statistics.median(times_us) / 1000
        yield f"{phase} p99", statistics.quantiles(times_us, n=100)[-1] / 1000


def measure(args: argparse.Namespace) -> Runs:
    if not os.access(os.path.join(args.bin, "../tests/embedded"), os.X_OK):
        raise SystemExit(f"bench: {args.bin}/../tests/embedded is not built")
    if args.baseline and not os.path.exists(os.path.join(args.baseline, LIBRARY)):
        raise SystemExit(f"bench: {args.baseline}/{LIBRARY} does not exist: --baseline takes the bin directory of another build")

    @contextlib.contextmanager
    def start(name: str) -> Iterator[tuple[str, str]]:
        with tempfile.TemporaryDirectory(dir=disk.path) as directory:
            yield name, directory

    def warm_up(store: tuple[str, str]) -> None:
        run_once(args, store[0], tempfile.mkdtemp(dir=store[1]), 1)

    with data_disk(args.dir, megabytes=256, no_loop=args.no_loop) as disk:
        args.machine += "; " + disk.description
        starts = {name: functools.partial(start, name) for name in TITLES if name != "baseline" or args.baseline}
        return alternate(starts, args.rounds, functools.partial(measure_store, args), warm_up)


def missed(runs: Runs) -> list[str]:
    """The targets that the embedded store does not reach, in words."""
    out = [f"{PUBLISHED[key]}: {runs.mean('mha', key):.2f} instead of {most:g}" for key, most in LIMITS.items() if runs.mean("mha", key) > most]
    for other, figures, most in TARGETS:
        for key, title in figures.items():
            ratio = runs.ratio("mha", other, key)
            if ratio.is_above(most):
                out.append(f"{title.removesuffix(', ms')} against {TITLES[other]}: {ratio.value:.2f} instead of {most:g}")
    return runs.failed + out


def run(args: argparse.Namespace) -> Result:
    runs = measure(args)
    return Result("", [runs.table("", figures, TITLES) for figures in (PUBLISHED, DETAILS)], missed(runs))
