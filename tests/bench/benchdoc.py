"""What benches that have a section in the documents have in common: the heading, the place between two marks, and what missed its target.

Each of them is a function of its options that measures and returns a Result.
"""

import collections
import datetime
import os
import subprocess
import sys
import time
import traceback

CORES = os.cpu_count()
ENGINES = {"postgresql": "PostgreSQL", "mariadb": "MariaDB", "mysql": "MySQL", "opengauss": "openGauss (double)", "vastbase": "Vastbase (double)"}
ENGINES.update({engine: ENGINES[engine].split()[0] for engine in ("opengauss", "vastbase") if os.environ.get("MHA_" + engine.upper())})
OUTPUT = ("bench", "run", "write", "baseline", "json", "saved", "dir", "bin", "resume")  # options that change nothing of what is published

# notes: how to read the tables, "" for nothing; tables: lists of rows, of which all are printed and the first is published;
# missed: in words, None when there was nothing to judge
Result = collections.namedtuple("Result", "notes tables missed")


def commit() -> str:
    """Of this checkout, as the start of a list; empty outside Git."""
    try:
        return subprocess.check_output(["git", "-C", os.path.dirname(__file__), "log", "-1", "--pretty=format:commit %h, "],
                                       text=True, stderr=subprocess.DEVNULL)
    except (OSError, subprocess.CalledProcessError):
        return ""


def machine():
    """Where and when, in one line."""
    with open("/proc/meminfo", encoding="ascii") as f:
        gib = int(f.readline().split()[1]) / 2**20
    return commit() + "%d cores, %.0f GB, Linux %s, %s; initial load average %.1f" % (
        CORES, gib, os.uname().release.split("-")[0], datetime.date.today().strftime("%-d %B %Y"), os.getloadavg()[0])


def command(args):
    """What repeats the measurement."""
    chosen = ["--" + name.replace("_", "-") + ("" if value is True else " %s" % value) for name, value in vars(args).items()
              if name not in OUTPUT and value not in (None, "") and value is not False]
    return " ".join(["contrib/bench", args.bench, *chosen])


def table(rows):
    """Markdown: the first row is the head; all columns but the first are numbers."""
    head, *rest = [[str(cell) for cell in row] for row in rows]
    lines = [head, ["---"] + ["--:"] * (len(head) - 1), *rest]
    return "\n".join("| " + " | ".join(line) + " |" for line in lines)


def verdict(missed):
    return "Missed: %s." % "; ".join(missed) if missed else "No target was missed."


def marks(name):
    return "<!-- %s: written by contrib/bench -->\n" % name, "<!-- end of %s -->" % name


def section(path: str, name: str) -> str | None:
    """The text between the marks of `name`; None if the document lacks them."""
    begin, end = marks(name)
    with open(path, encoding="utf-8") as f:
        text, found, _ = f.read().partition(begin)[2].partition(end)
    return text if found else None


def has_place(path: str, name: str) -> bool:
    return section(path, name) is not None or section(path, "missed") is not None


def check(paths, name):
    """Before an hour of measuring: is there a place for the result?"""
    for path in paths:
        if not has_place(path, name):
            sys.exit("bench: %s has no section between %r and %r" % (path, *marks(name)))


def write(path, name, text):
    """Replace what stands between the marks of `name`. A failure leaves the document as it was."""
    begin, end = marks(name)
    with open(path, encoding="utf-8") as f:
        before, _, rest = f.read().partition(begin)
    with open(path + ".new", "w", encoding="utf-8") as f:
        f.write(before + begin + text.rstrip("\n") + "\n" + end + rest.partition(end)[2])
    old = os.stat(path)
    if os.geteuid() == 0:
        os.chown(path + ".new", old.st_uid, old.st_gid)
    os.replace(path + ".new", path)


def publish(path, name, text, missed):
    """Update the benchmark's section and its lines in the list of missed targets, whichever the document has."""
    check([path], name)
    if section(path, name) is not None:
        write(path, name, text)
    listed, prefix = section(path, "missed"), "- `%s`: " % name
    if listed is not None and missed is not None:
        others = [line for line in listed.splitlines() if line and not line.startswith(prefix)]
        write(path, "missed", "\n".join(sorted(others + [prefix + what for what in missed])))


def run(measure, args):
    """Measure, print, and only then write, so that a failure to write loses no result. Returns what missed its target, in words."""
    check(args.write, args.bench)
    args.command, args.machine = command(args), machine()
    result = measure(args)
    tables = [table(rows) for rows in result.tables if len(rows) > 1]
    if not tables:
        sys.exit("bench: %s: nobody has a result" % args.bench)
    about = "`%s`: %s.%s" % (args.command, args.machine, result.notes and " " + result.notes)
    print("\n\n".join([about, *tables, *([] if result.missed is None else [verdict(result.missed)])]), flush=True)
    if args.write and len(result.tables[0]) == 1:
        sys.exit("bench: %s: this run has none of the published figures, so nothing was written" % args.bench)
    for path in args.write:
        publish(path, args.bench, about + "\n\n" + tables[0], result.missed)
    return result.missed or []


def run_each(benches):
    """{name: function that returns what missed its target}, one after the other, whatever becomes of those before. True: all went well."""
    took, failed, missed = {}, [], []
    for name, bench in benches.items():
        print("\n== %s" % name, flush=True)
        begun = time.monotonic()
        try:
            missed += ["%s: %s" % (name, what) for what in bench()]
        except (Exception, SystemExit) as error:  # pylint: disable=broad-except
            if isinstance(error, SystemExit) and isinstance(error.code, int):  # a signal, not a complaint
                raise
            traceback.print_exc()
            failed.append("%s: %s" % (name, str(error) or repr(error)))
        took[name] = time.monotonic() - begun
    print("\n" + "\n".join("%-10s %5.0f s" % item for item in took.items()))
    print("\n".join(["FAILED " + what for what in failed] + ["MISSED " + what for what in missed]) or "No target was missed.")
    return not failed and not missed
