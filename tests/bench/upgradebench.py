"""`contrib/bench upgrade`: the outage of a major upgrade of PostgreSQL by the size of the database."""

import argparse
import os
import re
import subprocess
import time

from benchdoc import Result
from lab import Lab

GROWTH_TARGET = 2  # of the outage, from the smallest size to the largest
ROWS_PER_MB = 7 * 128  # of 1 kB
STEP_MB = 100
WAIT_S = 3600


def permit_version(lab: Lab, version: str) -> None:
    """Restarts the data nodes with the new programs in node.yaml."""
    for host in "n1", "n2":
        lab.crash(host)
    for host in "n1", "n2":
        with open(f"{lab.dir}/{host}/node.yaml", "a", encoding="utf-8") as config:
            print(f"engines: [{{name: new, engine: postgresql, bin_dir: /opt/mha-postgresql/{version}/bin, data_root: {lab.dir}/{host}/pg/new, "
                  "os_user: postgres}]", file=config)
        lab.start(host)
    lab.wait_redundant()


def measure(lab: Lab, version: str, megabytes: int) -> tuple[str, float, float]:
    """In seconds: the check's estimate, the outage, and the whole command."""
    permit_version(lab, version)
    lab.psql(lab.vip, "CREATE TABLE big (id serial PRIMARY KEY, v text)")
    for left in range(megabytes, 0, -STEP_MB):
        lab.psql(lab.vip, f"INSERT INTO big (v) SELECT repeat(md5(i::text), 32) FROM generate_series(1, {min(left, STEP_MB) * ROWS_PER_MB}) i")
    os.sync()
    lab.wait_redundant(WAIT_S)
    command = ["-y", "group", "upgrade", "main", "--to", version]
    with lab.probe("load", targets=("postgresql",)) as probe:
        probe.wait_writing()
        checked = lab.shell("n1", *command, "--check", check=False, timeout=WAIT_S)
        estimate = re.search(r"outage\D*(\d+) s", checked.stdout + checked.stderr)
        begun = time.monotonic()
        lab.shell("n1", *command, timeout=WAIT_S)
        seconds = time.monotonic() - begun
        report = probe.wait_writing(seconds=WAIT_S)
        probe.stop()
        assert not probe.missing("postgresql", lab.vip)
    return estimate[1] if estimate else "-", report.outage("postgresql", begun)[0], seconds


def run(args: argparse.Namespace) -> Result:
    """Upgrades a new cluster for each size."""
    rows, outages, missed = [["MB", "estimate, s", "outage, s", "whole command, s"]], [], []
    for size in sorted(int(size) for size in args.megabytes.split(",")):
        with Lab(nodes=2, arbiter=True) as lab:
            file_system = subprocess.check_output(["df", "--output=fstype", lab.dir], text=True).split()[-1]
            estimate, outage, seconds = measure(lab, args.to, size)
        outages.append(outage)
        rows.append([str(size), estimate, f"{outage:.1f}", f"{seconds:.1f}"])
    if outages[-1] > GROWTH_TARGET * outages[0]:
        missed.append(f"the outage grows from {outages[0]:.1f} s to {outages[-1]:.1f} s")
    return Result(f"Two data nodes and an arbiter on {file_system}, with one large table. A client inserts a row every 10 ms.", [rows], missed)
