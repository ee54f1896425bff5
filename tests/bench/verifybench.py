"""`contrib/bench verify`: the duration and memory of `group verify` by the size of the database, and the slowest write meanwhile."""

import concurrent.futures
import contextlib
import os
import re
import time

from benchdoc import Result
from rounds import choice
from scenario import ENGINES, Cell, Group
from verification import Writer, assert_verified, fill, updates, workers

ROW_BYTES = 1000
WAIT_TARGET_S = 0.1
GROWTH_TARGET = 1.5  # of the time per MB and of the memory, from the smallest size to the largest


def peak_mb(group):
    """Of the largest worker."""
    peaks = [0]
    for host in group.data_hosts:
        for pid in workers(group, host):
            with contextlib.suppress(OSError), open("/proc/%d/status" % pid, encoding="ascii") as status:
                peaks += map(int, re.findall(r"VmHWM:\s*(\d+)", status.read()))
    return max(peaks) / 1024


def measure(group, megabytes):
    """Seconds, MB of memory, the slowest write meanwhile, and the slowest in as many seconds afterwards."""
    rows, memory = megabytes * 2**20 // ROW_BYTES, 0
    fill(group, rows, ROW_BYTES - 50)
    group.admin_sql(group.first, group.pick(postgresql="VACUUM ANALYZE big; CHECKPOINT", mysql="ANALYZE TABLE big"))
    group.wait_replayed()
    for host in group.pick(postgresql=group.data_hosts, mysql=[]):
        group.admin_sql(host, "CHECKPOINT")
    os.sync()  # flushing the new rows would delay the writer too
    group.wait_health("ok")
    with Writer(group, updates(rows)) as during, concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(assert_verified, group)
        while concurrent.futures.wait([running], timeout=0.5).not_done:
            memory = max(memory, peak_mb(group))
    seconds = (running.result()["ended_at"] - running.result()["started_at"]) / 1000
    with Writer(group, updates(rows)) as after:
        time.sleep(seconds)
    assert not during.errors, during.errors
    return seconds, memory, max(during.seconds), max(after.seconds)


def run(args):
    sizes = sorted(int(size) for size in args.megabytes.split(","))
    rows, missed = [["engine", "MB", "seconds", "worker's memory, MB", "slowest write, ms", "without verify, ms"]], []
    for engine in choice(args.engine, ENGINES, "engine"):
        with Group(Cell(engine, args.layout, (), True)) as group:
            group.begin_row()
            results = [measure(group, size) for size in sizes]
        for size, (seconds, memory, during, after) in zip(sizes, results):
            rows.append([engine, str(size), "%.1f" % seconds, "%.1f" % memory, "%.0f" % (1000 * during), "%.0f" % (1000 * after)])
            if during > WAIT_TARGET_S:
                missed.append("%s, %d MB: a write took %.0f ms" % (engine, size, 1000 * during))
        if results[-1][0] / sizes[-1] > GROWTH_TARGET * results[0][0] / sizes[0]:
            missed.append("%s: the time grows faster than the size" % engine)
        if results[-1][1] > GROWTH_TARGET * results[0][1]:
            missed.append("%s: the memory grows with the size" % engine)
    return Result("One table with rows of 1 kB. A client updates one hot row and one other row every 10 ms.", [rows], missed)
