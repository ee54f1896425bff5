"""contrib/bench embedded: what a store inside an application costs beside dqlite and SQLite alone."""
import contextlib
import functools
import json
import os
import subprocess
import tempfile

from benchdoc import Result
from comparison import alternate
from ports import free_ports

TITLES = {"mha": "libmha4rdb", "dqlite": "bare dqlite", "sqlite": "SQLite"}
PUBLISHED = {"commit": "commit, ms", "open": "open, ms", "memory": "memory, MB"}
DETAILS = {"p99": "commit, p99, ms", "idle": "memory before the commits, MB"}
LIMITS = {"open": 150, "memory": 20}
COMMIT_TARGET = 1.15  # times bare dqlite's


def run_once(program, name, directory, commits):
    address = "127.0.0.1:%d" % free_ports("127.0.0.1", 1)[0]
    done = subprocess.run([program, name, directory, str(commits), address], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(done.stderr.strip())
    found = json.loads(done.stdout)
    return {"commit": found["p50_us"] / 1000, "p99": found["p99_us"] / 1000, "open": found["open_us"] / 1000,
            "idle": found["idle_kb"] / 1024, "memory": found["kb"] / 1024}


def measure(args):
    """Each run opens the data that its warm-up has left in a fresh directory."""
    program = os.path.join(args.bin, "../tests/embedded")
    if not os.access(program, os.X_OK):
        raise SystemExit("bench: %s is not built" % program)

    @contextlib.contextmanager
    def start(name):
        with tempfile.TemporaryDirectory(prefix="mha-embedded-", dir=args.dir) as directory:
            yield name, directory

    def commit(store):
        return run_once(program, *store, args.commits)

    return alternate({name: functools.partial(start, name) for name in TITLES}, args.rounds, commit, commit)


def missed(runs):
    """What of our targets a store in an application does not reach, in words."""
    out = ["%s: %.2f instead of %g" % (PUBLISHED[key], runs.mean("mha", key), most) for key, most in LIMITS.items() if runs.mean("mha", key) > most]
    ratio = runs.ratio("mha", "dqlite", "commit")
    if ratio.is_above(COMMIT_TARGET):
        out.append("commit against dqlite: %s instead of %g" % (ratio, COMMIT_TARGET))
    return runs.failed + out


def run(args):
    runs = measure(args)
    return Result("", [runs.table("", figures, TITLES) for figures in (PUBLISHED, DETAILS)], missed(runs))
