#!/usr/bin/python3
"""Fails the store's file operations one by one, keeps writing, restarts, and compares every node with the acknowledged rows.

A run without faults lists the operations. Programs are taken from the build that $MHA_BIN belongs to.
"""
import argparse
import collections
import errno
import os
import pathlib
import random
import re
import shutil
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from injector import Fault, errors_of, name_sites  # noqa: E402
from seed import SEED  # noqa: E402
from workload import Refused  # noqa: E402
from workload_cluster import Cluster  # noqa: E402
from workload_embedded import Embedded  # noqa: E402

WORKLOADS = {"embedded": Embedded, "cluster": Cluster}
JOBS = 12  # a trial mostly waits
ATTEMPTS = 3  # to reach an operation that depends on timing; a failed trial is never repeated


class Sweep:
    def __init__(self, workload, stages=None, jobs=JOBS):
        self.workload, self.jobs = workload, jobs
        stages = stages or workload.STAGES
        with ThreadPoolExecutor(jobs) as pool:
            self.traces = dict(zip(stages, pool.map(lambda stage: self.trial(stage).trace, stages)))
        self.names = name_sites(workload.PROGRAM, set().union(*self.traces.values()))

    def trial(self, stage, fault=None):
        base = pathlib.Path(tempfile.mkdtemp(prefix="mha-sweep-", dir=os.environ.get("MHA_LAB_ROOT"))).resolve()
        trial = self.workload(base, stage, fault)
        try:
            trial.run_within_limit()
        except (AssertionError, Refused) as error:
            raise AssertionError(f"{error} (files and logs: {base})") from error
        shutil.rmtree(base)
        return trial

    def operations(self):
        """Embedded: all of them. Three nodes: the first at each call site, separately for leading, following and installing a snapshot."""
        seen = set()
        for stage, trace in self.traces.items():
            for site, count in collections.Counter(trace).items():
                if self.workload is Embedded:
                    yield from ((stage, site, nth) for nth in range(1, count + 1))
                elif site not in seen or stage in ("follower", "install"):
                    yield stage, site, 1
            seen.update(trace)

    def describe(self, fault):
        duration = "lasting" if fault.is_lasting else "once"
        return f"{fault.stage} {self.names[fault.site]} #{fault.nth} {errno.errorcode[fault.error]} {duration}"

    def faults(self, pattern=""):
        """In an order drawn from the seed. A fault's rank does not depend on which others there are."""
        faults = [Fault(stage, site, nth, error, is_lasting)
                  for stage, site, nth in self.operations() for error in errors_of(site) for is_lasting in (False, True)]
        return sorted((fault for fault in faults if re.search(pattern, self.describe(fault))),
                      key=lambda fault: random.Random(f"{SEED} {self.describe(fault)}").random())

    def inject(self, fault):
        try:
            if any(self.trial(fault.stage, fault).injector.has_struck() for _ in range(ATTEMPTS)):
                return "passed"
        except AssertionError as error:
            print(f"FAILED {self.describe(fault)}: {error}", flush=True)
            return "failed"
        print(f"not reached: {self.describe(fault)}", flush=True)
        return "not reached"

    def run(self, faults):
        """Prints each failure. Returns the numbers of trials that "passed", "failed" and were "not reached"."""
        with ThreadPoolExecutor(self.jobs) as pool:
            counts = collections.Counter(pool.map(self.inject, faults))
        print(f"{len({(f.stage, f.site, f.nth) for f in faults})} operations at {len({f.site for f in faults})} call sites,"
              f" {len(faults)} trials: {dict(counts)}")
        return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("workload", choices=WORKLOADS)
    parser.add_argument("pattern", nargs="?", default="", help="only the faults whose description matches this regular expression")
    parser.add_argument("--stage", action="append", help="only this stage of the workload")
    parser.add_argument("--sample", type=int, metavar="N", help="only N faults, chosen by $MHA_TEST_SEED")
    parser.add_argument("--jobs", type=int, default=JOBS, metavar="N", help="concurrent trials")
    parser.add_argument("--list", action="store_true", help="print the faults instead of injecting them")
    args = parser.parse_args()
    workload = WORKLOADS[args.workload]
    if set(args.stage or ()) - set(workload.STAGES):
        parser.error("the stages are " + ", ".join(workload.STAGES))
    sweep = Sweep(workload, args.stage, args.jobs)
    faults = sweep.faults(args.pattern)[:args.sample]
    if not faults:
        parser.error("no fault matches the pattern; --list without one prints them all")
    if args.list:
        print("\n".join(sorted(map(sweep.describe, faults))))
        return 0
    return int(sweep.run(faults)["failed"] > 0)


if __name__ == "__main__":
    sys.exit(main())
