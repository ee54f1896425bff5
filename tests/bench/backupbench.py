"""`contrib/bench backup`: base backups and restores of PostgreSQL beside pgBackRest, and their running cost."""

import concurrent.futures
import contextlib
import functools
import os
import pathlib
import re
import shutil
import subprocess
import time

from backups import WAIT_S, init, listing, prepare, start_job, wait_job, wait_restic, wait_restorable
from benchdoc import Result
from comparison import alternate, number
from lab import wait_for
from rounds import optional
from scenario import Cell, Group
from verification import shell

ROW_BYTES = 1000
BACKUP_TARGET = 1.2  # times pgBackRest's
RESTORE_TARGET = 2
ADDED_TARGET = 0.1  # of the first backup, after appending 1 %
MEMORY_TARGET_MB = 300
FAILOVER_TARGET = 1.2  # times that without a backup
WRITES_TARGET = 2  # times the bytes that a node writes without backups
ROW_EVERY_S = 5
ROUND_S = 30  # the default log_interval
DAY_S = 86400
TITLES = {"mha4rdb": "mha4rdb", "pgbackrest": "pgBackRest"}
FIGURES = {"backup": "full backup, s", "check": "its check, s", "drill": "restore with recovery and check, s", "memory": "memory, MB"}
PLAIN, LIGHT, FILLED, IDLE = "no backups", "backups", "backups, 10 MB in the open segment", "backups, no rows"


def append(group, megabytes):
    """Hexadecimal digits, which compress to about half."""
    text = "(SELECT string_agg(md5(random()::text || i || k), '') FROM generate_series(1, %d) k)" % ((ROW_BYTES - 40) // 32)
    while megabytes > 0:
        rows = min(megabytes, 50) * 2**20 // ROW_BYTES
        group.database_sql(group.vip, "INSERT INTO big SELECT i, %s FROM generate_series(1, %d) i" % (text, rows))
        megabytes -= 50


def create_table(group, megabytes):
    """Leaves no work for autovacuum."""
    group.database_sql(group.vip, "CREATE TABLE big (id int, v text)")
    append(group, megabytes)
    group.admin_sql(group.first, "VACUUM (FREEZE, ANALYZE) big")


def resident_mb(group, program):
    total = 0
    for pid in group.pids(group.first, program):
        with contextlib.suppress(OSError):
            total += sum(map(int, re.findall(r"VmRSS:\s*(\d+)", pathlib.Path("/proc/%d/status" % pid).read_text(encoding="ascii"))))
    return total / 1024


def timed(group, program, action, *args):
    """Seconds, and the peak memory of all the program's processes together."""
    memory, begun = 0, time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(action, *args)
        while concurrent.futures.wait([running], timeout=0.2).not_done:
            memory = max(memory, resident_mb(group, program))
        running.result()
    return time.monotonic() - begun, memory


def size_mb(directory):
    return sum(path.stat().st_size for path in pathlib.Path(directory).rglob("*") if path.is_file()) / 2**20


class PgBackRest:
    """With zstd, encryption and one process per core, as restic works. It archives nothing, so a restore only writes the files."""

    def __init__(self, group):
        self.group, self.dir = group, pathlib.Path(group.dir, "pgbackrest")
        self.dir.mkdir()
        shutil.chown(self.dir, "postgres")
        (self.dir / "conf").write_text("\n".join([
            "[global]", "repo1-path=%s/repository" % self.dir, "repo1-cipher-type=aes-256-cbc", "repo1-cipher-pass=secret", "compress-type=zst",
            "process-max=%d" % os.cpu_count(), "start-fast=y", "archive-check=n", "log-level-file=off", "lock-path=%s" % self.dir, "[main]",
            "pg1-path=" + group.data_dir(group.first), "pg1-port=" + group.env["LAB_DB_PORT"],
            "pg1-socket-path=%s/%s/run/main" % (group.dir, group.first), ""]))
        self.run("stanza-create")

    def run(self, *words):
        self.group.run("exec", self.group.first, "runuser", "-u", "postgres", "--", "pgbackrest", "--config=%s/conf" % self.dir, "--stanza=main",
                       *words, timeout=3 * WAIT_S)

    def restore(self):
        self.run("restore", "--pg1-path=%s/restored" % self.dir)


def failover_seconds(group, is_backing_up):
    old = group.group(group.wait_redundant(WAIT_S))["primary"]
    if group.status()["leader"] == old:  # both trials lose only the primary
        group.hand_over(next(host for host in group.data_hosts if host != old))
        old = group.group(group.wait_redundant(WAIT_S))["primary"]
    job = start_job(group, "backup", "create", "main") if is_backing_up else None
    if is_backing_up:
        wait_restic(group, old, "backup", "base")
    begun = time.monotonic()
    group.crash(old)
    while not group.write(seconds=0.5):
        assert time.monotonic() - begun < WAIT_S
    seconds = time.monotonic() - begun
    group.start(old)
    assert job is None or wait_job(group, "backup", job)["result"] == "ok"
    return seconds


@contextlib.contextmanager
def pgbackrest(group, is_backup_only):
    peer = PgBackRest(group)

    def figures():
        seconds, backup_mb = timed(group, "pgbackrest", peer.run, "backup", "--type=full")
        yield "backup", seconds
        if not is_backup_only:
            seconds, restore_mb = timed(group, "pgbackrest", peer.restore)
            yield from {"restore": seconds, "memory": max(backup_mb, restore_mb)}.items()

    try:
        yield figures
    finally:
        shutil.rmtree(peer.dir)


@contextlib.contextmanager
def built_in(group, megabytes, is_backup_only):
    def figures():
        _, backup_mb = timed(group, "restic", shell, group, "backup", "create", "main")
        state = listing(group)
        job = state["last"]["backup"]
        assert job["result"] == "ok" and not job["error"], job
        assert state["backups"][-1]["added_bytes"] > megabytes * 2**20 / 3, "the backup was deduplicated"
        yield from {"backup": (job["ended_at"] - job["started_at"] - job["check_ms"]) / 1000, "check": job["check_ms"] / 1000}.items()
        if not is_backup_only:
            _, restore_mb = timed(group, "restic", shell, group, "backup", "drill", "main")
            seconds = listing(group)["last"]["drill"]["restore_ms"] / 1000
            yield from {"drill": seconds, "restore": seconds, "memory": max(backup_mb, restore_mb)}.items()

    group.admin_sql(group.first, "VACUUM (FULL, FREEZE) big")  # gives every page a new LSN, so restic must store it again
    assert group.write()
    group.wait_replayed()
    wait_restorable(group)
    yield figures


def settle(group):
    for host in (group.first, *group.replicas):
        group.admin_sql(host, "CHECKPOINT")
    os.sync()
    wait_for("restic to exit", lambda: not any(group.pids(host, "restic") for host in group.hosts), WAIT_S, every=0.5)


def measure(group, megabytes, args):
    """`backup init` is the warm-up: it takes the first backups of the store and the group."""
    create_table(group, megabytes)
    init(group, "drill_interval=none")
    starts = {"mha4rdb": lambda: built_in(group, megabytes, args.only_backup), "pgbackrest": lambda: pgbackrest(group, args.only_backup)}
    return alternate(starts, args.rounds, lambda figures: figures(), lambda _: settle(group))


def misses(runs):
    out = list(runs.failed)
    for figure, target in (("backup", BACKUP_TARGET), ("restore", RESTORE_TARGET)):
        if (ratio := runs.ratio("mha4rdb", "pgbackrest", figure)).is_above(target):
            out.append("%s: %s instead of %g times pgBackRest's time" % (figure, ratio, target))
    if runs.mean("mha4rdb", "memory") > MEMORY_TARGET_MB:
        out.append("%.0f instead of %d MB of memory" % (runs.mean("mha4rdb", "memory"), MEMORY_TARGET_MB))
    return out


def single_trials(group, megabytes):
    """A table and the missed targets."""
    append(group, megabytes // 100)
    shell(group, "backup", "create", "main")
    full, second = (backup["added_bytes"] for backup in listing(group)["backups"][-2:])
    plain, during = failover_seconds(group, False), failover_seconds(group, True)
    trials = (("backup after appending 1 %, % of a full one", 100 * second / full, 100 * ADDED_TARGET),
              ("failover during a backup, profile `relaxed`, s", during, FAILOVER_TARGET * plain))
    rows = [["one trial", "measured", "limit"], *([name, number(value), number(limit)] for name, value, limit in trials)]
    return rows, ["%s: %.1f, above %.1f" % (name, value, limit) for name, value, limit in trials if value > limit]


def written_mb(group):
    """{figure: MB so far}. The counters of a host's block device include the file system's journal."""
    figures = {}
    for role, host in (("primary", group.first), ("replica", group.replicas[0]), ("arbiter", group.hosts[-1])):
        disk = pathlib.Path(group.dir, host, "disk")
        subprocess.run(["sync", "--file-system", disk], check=True)
        device = disk.stat().st_dev
        sectors = pathlib.Path("/sys/dev/block/%d:%d/stat" % (os.major(device), os.minor(device))).read_text(encoding="ascii").split()[6]
        figures["disk of the %s, MB" % role] = int(sectors) / 2048
    figures["WAL, MB"] = int(group.admin_sql(group.first, "SELECT pg_current_wal_lsn() - '0/0'")) / 2**20
    figures["repository before pruning, MB"] = size_mb(prepare(group)[0])
    return figures


def daily_cost(group, seconds, is_idle):
    before, begun, rows, runs = written_mb(group), time.monotonic(), 0, set()
    while time.monotonic() - begun < seconds:
        if not is_idle and time.monotonic() - begun >= rows * ROW_EVERY_S:
            rows += 1
            assert group.write(rows)
        runs.update(pid for host in group.hosts for pid in group.pids(host, "restic"))
        time.sleep(0.2)  # restic needs longer than that for its key
    figures = {name: mb - before[name] for name, mb in written_mb(group).items()} | {"starts of restic": len(runs)}
    return {name: value * DAY_S / seconds for name, value in figures.items()}


def running_cost(seconds, count):
    """A table and the missed targets. Every run begins at a checkpoint, because the full-page images that follow are most of the WAL."""
    @contextlib.contextmanager
    def start(kind):
        with Group(Cell("postgresql", "arbiter", (("disks", True),), True)) as group:
            group.begin_row()
            if kind != PLAIN:
                init(group, "drill_interval=none")
            if kind == FILLED:
                create_table(group, 10)
            yield group, kind == IDLE

    def warm_up(cluster):
        group, is_idle = cluster
        daily_cost(group, min(seconds, 4 * ROUND_S), is_idle)  # until autovacuum has visited every database
        settle(group)

    starts = {kind: functools.partial(start, kind) for kind in (PLAIN, LIGHT, FILLED, IDLE)}
    runs = alternate(starts, count, lambda cluster: daily_cost(cluster[0], seconds, cluster[1]), warm_up)
    figures = {name: name for found in runs.rounds[0].values() for name in found}
    missed = ["%s: %s times as many with %s" % (name, ratio, kind) for name in figures for kind in (LIGHT, FILLED)
              if name.startswith("disk") and (ratio := runs.ratio(kind, PLAIN, name)).is_above(WRITES_TARGET)]
    if runs.mean(IDLE, "starts of restic") >= DAY_S / ROUND_S:
        missed.append("an idle cluster starts restic in every round")
    return runs.table("per day, with a row every %d s" % ROW_EVERY_S, figures, {kind: kind for kind in starts}), runs.failed + missed


def run(args):
    os.environ["MHA_LAB_ROOT"] = args.dir
    version = subprocess.run(["restic", "version"], capture_output=True, text=True, check=True).stdout.split()[1]
    parts, failed = [], []  # a part is a table and its missed targets
    for size in sorted((int(size) for size in args.megabytes.split(",") if size), reverse=True):
        failed.append("%d MB: the run did not complete" % size)
        with optional("%d MB" % size), Group(Cell("postgresql", "arbiter", (), True)) as group:
            group.begin_row()
            runs = measure(group, size, args)
            parts.append((runs.table("%d MB" % size, FIGURES, TITLES), ["%d MB, %s" % (size, miss) for miss in misses(runs)]))
            if not args.only_backup:
                parts.append((runs.table("%d MB" % size, {"restore": "drill, or pgBackRest's restore of the files, s"}, TITLES), []))
                parts.append(single_trials(group, size))
            failed.pop()
    if args.seconds and not args.only_backup:
        parts.append(running_cost(args.seconds, args.rounds))
    return Result("restic %s." % version, [table for table, _ in parts], failed + [miss for _, missed in parts for miss in missed])
