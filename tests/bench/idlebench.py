"""`contrib/bench idle`: what the processes of a node cost while nothing happens, ours beside Patroni and etcd.

CPU time includes the database server, which answers the manager's probes. Memory and writes exclude it. Memory is the proportional set size (PSS): a page
that several processes share counts in parts. As three nodes share this machine, so do they share programs and libraries; "alone" counts every page of a node
once, as on a host of its own.
"""

import array
import contextlib
import os
import statistics
import tempfile
import time

from benchdoc import Result
from comparison import alternate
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


def total_cpu_s(pids):
    """The time of a process that exits passes to its parent, so this sum does not fall."""
    total = 0
    for pid in pids:
        with contextlib.suppress(OSError):  # it has ended meanwhile
            total += cpu_s(pid)
    return total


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
        self.spent = total_cpu_s(self.pids())
        self.written = written_bytes(self.pids())
        self.begun = time.monotonic()

    def end(self):
        """{"pss": MiB, "alone": MiB, "cpu": percent of a core, "written": MB a day}"""
        pids = managers_of(self.pids())
        used = total_cpu_s(self.pids()) - self.spent
        seconds = time.monotonic() - self.begun
        daily = {pid: (total - self.written.get(pid, 0)) * 86400 / seconds / 1e6 for pid, total in written_bytes(self.pids()).items()}
        return {"cpu": 100 * used / seconds, "pss": sum(map(pss_kib, pids)) / 1024,
                "written": sum(daily.get(pid, 0) for pid in pids),
                "alone": len(set().union(*map(frames_of, pids))) * PAGE / 2**20}


def measure(nodes, seconds):
    """{(place, figure): value} for Nodes, the primary's first; of the others the median."""
    for node in nodes:
        node.begin()
    time.sleep(seconds)
    primary, *others = [node.end() for node in nodes]
    return {("primary", key): primary[key] for key in primary} | {("other", key): statistics.median(r[key] for r in others) for key in primary}


WHAT = {"pss": "memory, PSS, MiB", "alone": "memory, MiB", "cpu": "CPU, % of a core", "written": "written, MB a day"}
WHERE = {"primary": "the primary's node", "other": "another node"}
FIGURES = {(where, key): "%s, %s" % (place, what) for where, place in WHERE.items() for key, what in WHAT.items()}
PUBLISHED = {("primary", key): WHAT[key] for key in ("alone", "cpu")}
PSS_TARGET_MIB = 30


def missed(runs):
    """What of our targets a node does not reach, in words."""
    sizes = {where: statistics.median(runs.values("mha4rdb", (where, "pss")) or [0]) for where in WHERE}
    return runs.failed + ["%s: %.2f instead of %.2f" % (FIGURES[where, "pss"], size, PSS_TARGET_MIB) for where, size in sizes.items() if size > PSS_TARGET_MIB]


def run(args):
    @contextlib.contextmanager
    def ours():
        with Lab(profile=args.profile) as lab:
            hosts = first(lab.group(lab.wait_redundant())["primary"], lab.data_hosts)
            yield [Node(lambda h=h: [int(p) for p in lab.run("pids", h).stdout.split()]) for h in hosts]

    @contextlib.contextmanager
    def theirs():
        with tempfile.TemporaryDirectory(prefix="mha-bench-", dir="/var/tmp") as folder, Patroni(opened(folder)) as patroni:
            yield [Node(lambda h=h: patroni.net.pids(h)) for h in first(patroni.wait_whole(), DATA_HOSTS)]

    os.environ["MHA_LAB_ROOT"] = "/var/tmp"
    runs = alternate({"mha4rdb": ours, "patroni": theirs}, args.rounds, lambda nodes: measure(nodes, args.seconds), lambda _: time.sleep(args.settle))
    titles = {"mha4rdb": "mha4rdb", "patroni": Patroni.title()}
    return Result("", [runs.table(WHERE["primary"], PUBLISHED, titles), runs.table("", FIGURES, titles)], missed(runs))


def opened(folder):
    """For the users that servers run as."""
    os.chmod(folder, 0o755)
    return folder


def first(one, names):
    return [one, *(n for n in names if n != one)]
