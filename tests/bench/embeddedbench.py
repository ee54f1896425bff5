"""contrib/bench embedded: what a store inside an application costs beside dqlite and SQLite alone."""
import json
import os
import statistics
import subprocess
import tempfile

import barchart
from benchdoc import Result
from ports import free_ports
from rounds import in_turn

CONTESTANTS = (("mha", "libmha4rdb, mha_open"), ("dqlite", "dqlite alone, one node"), ("sqlite", "SQLite, WAL, synchronous=FULL"))


def run_once(program, name, directory, commits):
    address = "127.0.0.1:%d" % free_ports("127.0.0.1", 1)[0]
    done = subprocess.run([program, name, directory, str(commits), address], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SystemExit("bench: %s" % done.stderr.strip())
    return json.loads(done.stdout)


def measure(args):
    """{name: [result of each round]}: the directories are kept from round to round, so every opening but the first finds data."""
    program = os.path.join(args.bin, "../tests/embedded")
    if not os.access(program, os.X_OK):
        raise SystemExit("bench: %s is not built" % program)
    results = {name: [] for name, _ in CONTESTANTS}
    with tempfile.TemporaryDirectory(prefix="mha-embedded-", dir=args.dir) as work:
        for name, _ in CONTESTANTS:
            os.mkdir(os.path.join(work, name))
            run_once(program, name, os.path.join(work, name), args.commits)
        for number in range(args.rounds):
            for name, _ in in_turn(CONTESTANTS, number):
                results[name].append(run_once(program, name, os.path.join(work, name), args.commits))
    return results


HEAD = ["", "commit, us", "p99, us", "commit against dqlite", "open, ms", "memory, MB", "after the commits, MB"]
CHART = (("p50_us", 1, "Commit, us"), ("p99_us", 1, "Commit p99, us"), ("open_us", 1000, "Open, ms"), ("kb", 1024, "Memory after the commits, MB"))


def medians(results):
    return {name: {key: statistics.median(r[key] for r in rounds) for key in rounds[0]} for name, rounds in results.items()}


def to_dqlite(results, name):
    return statistics.median(r["p50_us"] / base["p50_us"] for r, base in zip(results[name], results["dqlite"]))


def missed(results):
    """What of our targets a store in an application does not reach, in words."""
    ours = medians(results)["mha"]
    measured = (("open, ms", ours["open_us"] / 1000, 150), ("commit against dqlite", to_dqlite(results, "mha"), 1.15),
                ("memory after the commits, MB", ours["kb"] / 1024, 20))
    return ["%s: %.2f instead of %g" % (what, value, most) for what, value, most in measured if value > most]


def rows(results):
    out, found = [HEAD], medians(results)
    for name, title in CONTESTANTS:
        middle = found[name]
        out.append([title, "%.0f" % middle["p50_us"], "%.0f" % middle["p99_us"], "%.2f" % to_dqlite(results, name), "%.1f" % (middle["open_us"] / 1000),
                    "%.1f" % (middle["idle_kb"] / 1024), "%.1f" % (middle["kb"] / 1024)])
    return out


def draw(results, about):
    found = medians(results)
    groups = [(what, [(title, found[name][key] / unit) for name, title in CONTESTANTS]) for key, unit, what in CHART]
    return barchart.draw("Embedded store", "medians; logarithmic scale", groups, about, ("plain", "dqlite", "postgresql"))


def run(args):
    results = measure(args)
    return Result("Medians.", [rows(results)], missed(results), lambda about: draw(results, about))
