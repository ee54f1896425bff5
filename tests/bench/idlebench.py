"""`contrib/bench idle`: what the processes of a node cost while nothing happens, ours beside Patroni and etcd on the same machine at the same time.

The database's own processes do not count. Memory is the proportional set size (PSS): a page that several processes share counts in parts. As
three nodes share this machine, so do they share programs and libraries; "alone" counts every page of a node once, as on a host of its own.
"""

import array
import os
import statistics
import tempfile
import time

import barchart
from benchdoc import Result
from lab import Lab
from managers import DATA_HOSTS, Patroni

PAGE = os.sysconf("SC_PAGE_SIZE")
TICKS = os.sysconf("SC_CLK_TCK")
PRESENT, FRAME = 1 << 63, (1 << 55) - 1  # of an entry of /proc/PID/pagemap
USER_SPACE = 1 << 47


def program_of(pid):
    try:
        return os.path.basename(os.readlink("/proc/%d/exe" % pid))
    except OSError:  # it has ended meanwhile
        return None


def managers_of(pids):
    """Without the database's."""
    return [pid for pid in pids if program_of(pid) not in ("postgres", None)]


def pss_kib(pid):
    with open("/proc/%d/smaps_rollup" % pid, encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("Pss:"))


def frames_of(pid):
    """The physical pages of a process."""
    frames = set()
    with open("/proc/%d/maps" % pid, encoding="utf-8") as maps, open("/proc/%d/pagemap" % pid, "rb") as pagemap:
        for line in maps:
            begin, end = (int(x, 16) for x in line.split(None, 1)[0].split("-"))
            if begin < USER_SPACE:
                pagemap.seek(begin // PAGE * 8)
                entries = array.array("Q", pagemap.read((end - begin) // PAGE * 8))
                frames.update(e & FRAME for e in entries if e & PRESENT)
    return frames


def cpu_s(pid):
    """Its children that have ended included."""
    with open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as f:
        return sum(int(x) for x in f.read().rpartition(")")[2].split()[11:15]) / TICKS


def written_bytes(pids):
    """{pid: what it has sent to a disk}, its children that have ended included."""
    written = {}
    for pid in pids:
        try:
            with open("/proc/%d/io" % pid, encoding="ascii") as f:
                counters = dict(line.split(": ") for line in f)
        except OSError:  # it has ended meanwhile
            continue
        written[pid] = int(counters["write_bytes"]) - int(counters["cancelled_write_bytes"])
    return written


class Node:
    """pids(): the processes of a host at this moment."""

    def __init__(self, pids):
        self.pids = pids

    def begin(self):
        self.spent = {pid: cpu_s(pid) for pid in managers_of(self.pids())}
        self.written = written_bytes(self.pids())
        self.begun = time.monotonic()

    def end(self):
        """{"pss": MiB, "alone": MiB, "cpu": percent of a core, "written" and "with_database": MB a day}"""
        pids = managers_of(self.pids())
        used = sum(cpu_s(pid) - self.spent.get(pid, 0) for pid in pids)
        seconds = time.monotonic() - self.begun
        daily = {pid: (total - self.written.get(pid, 0)) * 86400 / seconds / 1e6 for pid, total in written_bytes(self.pids()).items()}
        return {"cpu": 100 * used / seconds, "pss": sum(map(pss_kib, pids)) / 1024,
                "written": sum(daily.get(pid, 0) for pid in pids), "with_database": sum(daily.values()),
                "alone": len(set().union(*map(frames_of, pids))) * PAGE / 2**20}


def measure(clusters, seconds):
    """clusters: {name: [Node]}, the primary's first. {name: {"primary": {...}, "other": {...}}}; of the others the median."""
    nodes = [n for ns in clusters.values() for n in ns]
    for node in nodes:
        node.begin()
    time.sleep(seconds)
    results = {name: [n.end() for n in ns] for name, ns in clusters.items()}
    return {name: {"primary": first, "other": {k: statistics.median(r[k] for r in rest) for k in first}} for name, (first, *rest) in results.items()}


WHAT = (("pss", "memory, PSS, MiB"), ("alone", "memory on a dedicated host, MiB"), ("cpu", "CPU, % of a core"))
WRITES = (("written", "written, MB a day"), ("with_database", "written with the database, MB a day"))
WHERE = (("primary", "the primary's node"), ("other", "another node"))


def rows(results, titles):
    """The first cluster is ours: the last column is how many times as much the second one takes."""
    names = list(titles)
    out = [["", *titles.values(), "ratio"]]
    for where, place in WHERE:
        for key, what in WHAT + WRITES:
            values = [results[name][where][key] for name in names]
            ratio = "%.1f" % (values[1] / values[0]) if values[0] > 0 else "-"
            out.append(["%s, %s" % (place, what), *("%.2f" % v if key == "cpu" else "%.1f" % v for v in values), ratio])
    return out


TARGETS = (("pss", 30), ("cpu", 2))


def missed(result):
    """What of our targets a node does not reach, in words."""
    what = dict(WHAT)
    return ["%s, %s: %.2f instead of %g" % (place, what[key], result[where][key], most)
            for where, place in WHERE for key, most in TARGETS if result[where][key] > most]


def draw(results, titles, about):
    groups = [("%s, %s" % (place, what), [(title.replace("`", ""), results[name][where][key]) for name, title in titles.items()])
              for where, place in WHERE for key, what in WHAT]
    return barchart.draw("Resource use of an idle node", "memory and CPU; logarithmic scale", groups, about, ("plain", "etcd"))


def run(args):
    with tempfile.TemporaryDirectory(prefix="mha-bench-", dir="/var/tmp") as folder, Lab(profile=args.profile) as lab, Patroni(opened(folder)) as patroni:
        time.sleep(args.settle)
        status = lab.wait_redundant()
        clusters = {"mha4rdb": [Node(lambda h=h: [int(p) for p in lab.run("pids", h).stdout.split()]) for h in first(lab.group(status)["primary"], lab.data_hosts)],
                    "patroni": [Node(lambda h=h: patroni.net.pids(h)) for h in first(patroni.wait_whole(), DATA_HOSTS)]}
        results = measure(clusters, args.seconds)
    titles = {"mha4rdb": "mha4rdb `%s`" % args.profile, "patroni": Patroni.title()}
    return Result("", [rows(results, titles)], missed(results["mha4rdb"]), lambda about: draw(results, titles, about))


def opened(folder):
    """For the users that servers run as."""
    os.chmod(folder, 0o755)
    return folder


def first(one, names):
    return [one, *(n for n in names if n != one)]
