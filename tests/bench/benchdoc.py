"""What benches that have a section in the documents have in common: the heading, the place between two marks, the picture, and what missed its target.

Each of them is a function of its options that measures and returns a Result.
"""

import collections
import datetime
import os
import sys
import time
import traceback

import benchsummary

CORES = os.cpu_count()
ENGINES = {"postgresql": "PostgreSQL", "mariadb": "MariaDB", "mysql": "MySQL", "opengauss": "openGauss (double)", "vastbase": "Vastbase (double)"}
ENGINES.update({engine: ENGINES[engine].split()[0] for engine in ("opengauss", "vastbase") if os.environ.get("MHA_" + engine.upper())})
OUTPUT = ("bench", "run", "write", "svg", "json", "saved", "dir", "bin", "resume")  # options that change nothing of what is measured

# notes: how to read the tables, "" for nothing; tables: lists of rows; missed: in words, None when there was nothing to judge;
# draw: (one line on where and when) -> SVG; None for a benchmark without a chart
Result = collections.namedtuple("Result", "notes tables missed draw")


def machine():
    """Where and when, in one line."""
    with open("/proc/meminfo", encoding="ascii") as f:
        gib = int(f.readline().split()[1]) / 2**20
    return "%d cores, %.0f GB, Linux %s, %s; initial load average %.1f" % (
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
    return "Missed: %s." % "; ".join(missed) if missed else "Targets met."


def marks(name):
    return "<!-- %s: written by contrib/bench -->\n" % name, "<!-- end of %s -->" % name


def check(paths, name):
    """Before an hour of measuring: is there a place for the result?"""
    for path in paths:
        with open(path, encoding="utf-8") as f:
            document = f.read()
        if any(mark not in document for mark in marks(name)):
            sys.exit("bench: %s has no section between %r and %r" % (path, *marks(name)))


def write(paths, name, text):
    """Replace what stands between the marks of `name` in each document."""
    begin, end = marks(name)
    for path in paths:
        with open(path, encoding="utf-8") as f:
            before, _, rest = f.read().partition(begin)
        with open(path, "w", encoding="utf-8") as f:
            f.write(before + begin + text.rstrip("\n") + "\n" + end + rest.partition(end)[2])


def publish(path, name, text, missed):
    """Write a section and refresh the summary. Missed targets go to the document's list of them, or else below the section."""
    with open(path, encoding="utf-8") as f:
        document = f.read()
    begin, end = marks("missed")
    if begin in document:
        prefix = "- `%s`: " % name
        others = [line for line in document.partition(begin)[2].partition(end)[0].splitlines() if line and not line.startswith(prefix)]
        write([path], "missed", "\n".join(sorted(others + [prefix + what for what in missed])))
    elif missed:
        text += "\n\n" + verdict(missed)
    write([path], name, text)
    if marks("summary")[0] in document:
        with open(path, encoding="utf-8") as f:
            summary = benchsummary.table(f.read())
        write([path], "summary", summary)


def run(measure, args):
    """Measure, print, draw and write. Returns what missed its target, in words."""
    check(args.write, args.bench)
    if args.svg:
        os.makedirs(os.path.dirname(os.path.abspath(args.svg)), exist_ok=True)
    args.command, args.machine = command(args), machine()
    result = measure(args)
    if all(len(rows) == 1 for rows in result.tables):
        sys.exit("bench: %s: nobody has a result" % args.bench)
    text = "\n\n".join(["`%s`: %s.%s" % (args.command, args.machine, result.notes and " " + result.notes), *map(table, result.tables)])
    print(text + ("\n\n" + verdict(result.missed) if result.missed is not None else ""), flush=True)
    if args.svg and result.draw:
        picture = result.draw(args.machine)  # who has measured nothing fails here, and leaves what was there
        with open(args.svg, "w", encoding="utf-8") as f:
            f.write(picture)
    for path in args.write:
        publish(path, args.bench, text, result.missed or [])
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
    print("\n".join(["FAILED " + what for what in failed] + ["MISSED " + what for what in missed]) or "Targets met.")
    return not failed and not missed
