"""`contrib/bench large`: every operation on a large PostgreSQL database with many tables, under load and with default timeouts."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import sys
import time

import backups
from benchdoc import Result
from lab import wait_for
from loadedbench import fill, outage_of, updates
from scenario import Cell, Group
from verification import RUN_S, assert_verified, shell

TABLES_PER_GB, TABLES_PER_COMMIT = 2000, 200
COPIES, SPARE_GB = 5, 8  # two nodes, what a restore sets aside on both, and the WAL
PROGRAMS = ("mhad", "mha-dbd", "mha-stored", "restic")
NOISE = 1.5  # a figure may grow by this factor more than the data


def create_tables(group, count):
    """Each has an index and a row."""
    for first in range(0, count, TABLES_PER_COMMIT):
        names = ["small_%d" % n for n in range(first, min(count, first + TABLES_PER_COMMIT))]
        statements = ["CREATE TABLE %s (id int PRIMARY KEY, v int); INSERT INTO %s VALUES (1, 1);" % (name, name) for name in names]
        group.database_sql(group.vip, "BEGIN; %s COMMIT" % "".join(statements))


class Run:
    """Saves its figures after each stage, so that --resume can continue in the same lab."""

    def __init__(self, gigabytes, args):
        self.gigabytes, self.tables = gigabytes, round(gigabytes * TABLES_PER_GB)
        self.path = pathlib.Path(args.dir, "mha-large-%g.json" % gigabytes)
        self.saved = {"lab": None, "rows": 0, "stages": [], "seconds": {}, "loads": [], "peaks_mb": dict.fromkeys(PROGRAMS, 0)}
        if args.resume and self.path.exists():
            self.saved = json.loads(self.path.read_text())
        self.seconds, self.loads, self.peaks_mb = self.saved["seconds"], self.saved["loads"], self.saved["peaks_mb"]
        self.group = None

    def stage(self, action):
        if action.__name__ not in self.saved["stages"]:
            action()
            self.saved["stages"].append(action.__name__)
            self.path.write_text(json.dumps(self.saved))

    def sample(self):
        self.loads.append(os.getloadavg()[0])
        for host in self.group.hosts:
            for pid in self.group.all_pids(host):
                with contextlib.suppress(OSError):
                    program = os.path.basename(os.readlink("/proc/%d/exe" % pid))
                    peak = re.search(rb"VmHWM:\s*(\d+)", pathlib.Path("/proc/%d/status" % pid).read_bytes())
                    if peak and program in PROGRAMS:
                        self.peaks_mb[program] = max(self.peaks_mb[program], int(peak[1]) / 1024)

    def step(self, name, action, *args):
        begun = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(action, *args)
            while concurrent.futures.wait([running], timeout=2).not_done:
                self.sample()
        self.seconds[name] = time.monotonic() - begun
        print("  %s: %.1f s" % (name, self.seconds[name]), file=sys.stderr, flush=True)
        return running.result()

    def change_primaries(self):
        group, second = self.group, self.group.replicas[0]
        with group.probe("large", targets=("postgresql",)) as probe:
            self.seconds["switchover outage"] = outage_of(probe, lambda: self.step("switchover", shell, group, "-y", "group", "switchover", "main"))
            assert group.group(group.wait_redundant(RUN_S))["primary"] == second
            self.seconds["host death outage"] = outage_of(probe, lambda: (group.crash(second), group.wait_primary(second, RUN_S)))
            self.step("return of the old primary", lambda: (group.start(second), group.wait_redundant(RUN_S)))
            probe.stop()
            assert not probe.missing("postgresql", group.vip)

    def prepare(self):
        group = self.group
        group.up()
        group.begin_row()
        # With one row in each page, the files reach their size with a quarter of the WAL.
        self.saved.update(lab=group.dir, rows=fill(group, round(self.gigabytes * 1024 / 4), "WITH (fillfactor = 25)"))
        assert int(group.database_sql(group.vip, "SELECT pg_relation_size('ballast')")) >= int(self.gigabytes) * 2**30
        create_tables(group, self.tables)  # last, so that the switchover's checkpoint has to sync their files
        wait_for("the replica to replay", lambda: group.admin_sql(group.replicas[0], "TABLE small_%d" % (self.tables - 1), check=False), RUN_S, 1)

    def verify(self):
        self.step("verify", assert_verified, self.group)

    def back_up(self):
        self.step("backup, with its check", backups.init, self.group)

    def restore(self):
        group = self.group
        assert group.write(1)
        target = backups.instant()
        assert group.write(2)
        self.step("restore to a time", shell, group, "-y", "group", "restore", "main", "--time", target)
        self.step("redundant again after the restore", group.wait_redundant, RUN_S)
        assert group.values() == [1]
        assert group.database_sql(group.vip, "SELECT count(*) FROM pg_tables WHERE tablename ^@ 'small_'") == str(self.tables)
        assert group.database_sql(group.vip, "SELECT max(id) + 1 FROM ballast") == str(self.saved["rows"])


def measure(gigabytes, args):
    seen = Run(gigabytes, args)
    if "restore" in seen.saved["stages"]:
        return seen
    group = seen.group = Group(Cell("postgresql", "arbiter", (("profile", args.profile), ("directory", seen.saved["lab"])), True))
    try:
        seen.stage(seen.prepare)
        group.load_env()
        group.wait_redundant(RUN_S)
        group.begin_row()
        with updates(group, seen.saved["rows"], args.rate):
            for action in (seen.change_primaries, seen.verify, seen.back_up, seen.restore):
                seen.stage(action)
    except BaseException:
        print("bench: the lab is still running: continue with --resume, or run `%s`" % " ".join(group.command("down")), file=sys.stderr)
        raise
    group.down()
    return seen


def run(args):
    sizes = sorted(float(size) for size in args.gigabytes.split(","))
    needed_gb = COPIES * sizes[-1] + SPARE_GB
    if not args.resume and shutil.disk_usage(args.dir).free < needed_gb * 2**30:
        sys.exit("bench: %s needs %.0f GB of free space" % (args.dir, needed_gb))
    os.environ["MHA_LAB_ROOT"] = args.dir
    runs = [measure(size, args) for size in sizes]
    for seen in runs:
        seen.path.unlink()
    figures = {name + ", s": [seen.seconds[name] for seen in runs] for name in runs[0].seconds}
    figures.update({"largest %s process, MB" % name: [seen.peaks_mb[name] for seen in runs] for name in PROGRAMS})
    missed = ["%s: grows faster than the data" % name for name, values in figures.items() if values[-1] / sizes[-1] > NOISE * values[0] / sizes[0]]
    figures["mean load average"] = [sum(seen.loads) / len(seen.loads) for seen in runs]
    rows = [["", *("%g GB, %s tables" % (size, format(round(size * TABLES_PER_GB), ",")) for size in sizes)]]
    rows += [[name, *("%.1f" % value for value in values)] for name, values in figures.items()]
    return Result("One run for each size.", [rows], missed)
