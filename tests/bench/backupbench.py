"""`contrib/bench backup`: base backups and restores of PostgreSQL beside pgBackRest, their running cost, and restic with a month of shipped logs."""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import time

from backups import WAIT_S, init, listing, prepare, start_job, wait_job, wait_restic, wait_restorable
from benchdoc import Result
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


def append(group, megabytes):
    """Hexadecimal digits, which compress to about half."""
    text = "(SELECT string_agg(md5(random()::text || i || k), '') FROM generate_series(1, %d) k)" % ((ROW_BYTES - 40) // 32)
    while megabytes > 0:
        rows = min(megabytes, 50) * 2**20 // ROW_BYTES
        group.database_sql(group.vip, "INSERT INTO big SELECT i, %s FROM generate_series(1, %d) i" % (text, rows))
        megabytes -= 50
    group.admin_sql(group.primary(), "VACUUM FREEZE big; CHECKPOINT")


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
    number = start_job(group, "backup", "create", "main") if is_backing_up else None
    if is_backing_up:
        wait_restic(group, old, "backup", "base")
    begun = time.monotonic()
    group.crash(old)
    while not group.write(seconds=0.5):
        assert time.monotonic() - begun < WAIT_S
    seconds = time.monotonic() - begun
    group.start(old)
    assert number is None or wait_job(group, "backup", number)["result"] == "ok"
    return seconds


def measure(group, megabytes, is_backup_only=False):
    """{figure: (ours, pgBackRest's)}"""
    group.database_sql(group.vip, "CREATE TABLE big (id int, v text)")
    append(group, megabytes)
    group.wait_replayed()
    peer = PgBackRest(group)
    peer_backup = timed(group, "pgbackrest", peer.run, "backup", "--type=full")
    _, backup_mb = timed(group, "restic", init, group)
    job = listing(group)["last"]["backup"]
    assert job["result"] == "ok" and not job["error"], job
    figures = {"backup, s": ((job["ended_at"] - job["started_at"] - job["check_ms"]) / 1000, peer_backup[0]),
               "its check, s": (job["check_ms"] / 1000, None)}
    if is_backup_only:
        return figures
    peer_first = size_mb(peer.dir / "repository")
    peer_restore = timed(group, "pgbackrest", peer.restore)
    shutil.rmtree(peer.dir / "restored")
    _, restore_mb = timed(group, "restic", shell, group, "backup", "drill", "main")
    append(group, megabytes // 100)
    shell(group, "backup", "create", "main")
    peer.run("backup", "--type=incr")
    first, second = (backup["added_bytes"] for backup in listing(group)["backups"][-2:])
    return {**figures, "restore, s": (listing(group)["last"]["drill"]["restore_ms"] / 1000, peer_restore[0]),
            "second backup, % of the first": (100 * second / first, 100 * (size_mb(peer.dir / "repository") / peer_first - 1)),
            "memory, MB": (max(backup_mb, restore_mb), max(peer_backup[1], peer_restore[1]))}


def misses(figures):
    limits = {"backup, s": BACKUP_TARGET * figures["backup, s"][1]}
    if "restore, s" in figures:
        limits |= {"restore, s": RESTORE_TARGET * figures["restore, s"][1], "second backup, % of the first": 100 * ADDED_TARGET,
                   "memory, MB": MEMORY_TARGET_MB}
    return ["%s: %.1f, above %.1f" % (name, figures[name][0], limit) for name, limit in limits.items() if figures[name][0] > limit]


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


def running_cost(seconds):
    """A table and the missed targets."""
    with Group(Cell("postgresql", "arbiter", (("disks", True),), True)) as group:
        group.begin_row()
        daily_cost(group, 2 * ROUND_S, False)  # until the first autovacuum has passed
        for host in (group.first, *group.replicas):
            group.admin_sql(host, "CHECKPOINT")
        plain = daily_cost(group, seconds, False)
        init(group)
        assert group.write()
        wait_restorable(group)
        light = daily_cost(group, seconds, False)
        wait_restorable(group)
        idle = daily_cost(group, seconds, True)
        group.database_sql(group.vip, "CREATE TABLE big (id int, v text)")
        append(group, 10)
        wait_restorable(group)
        group.admin_sql(group.replicas[0], "CHECKPOINT")
        filled = daily_cost(group, seconds, False)
    rows = [["per day, with a row every %d s" % ROW_EVERY_S, "no backups", "backups", "backups, 10 MB in the open segment", "backups, no rows"]]
    rows += [[name, *("%.0f" % column[name] for column in (plain, light, filled, idle))] for name in plain]
    ratios = {name: max(light[name], filled[name]) / plain[name] for name in plain if name.startswith("disk")}
    missed = ["%s: %.1f times as many with backups" % item for item in ratios.items() if item[1] > WRITES_TARGET]
    if idle["starts of restic"] >= DAY_S / ROUND_S:
        missed.append("an idle cluster starts restic in every round")
    return rows, missed


def run(args):
    tables, missed = [], []
    rows = [["MB", "figure", "mha4rdb", "pgBackRest"]]
    sizes = sorted(int(size) for size in args.megabytes.split(",") if size)
    for size in sizes:
        with Group(Cell("postgresql", "arbiter", (), True)) as group:
            group.begin_row()
            figures = measure(group, size, args.only_backup)
            rows += [[str(size), name, "%.1f" % ours, "" if theirs is None else "%.1f" % theirs] for name, (ours, theirs) in figures.items()]
            missed += ["%d MB, %s" % (size, miss) for miss in misses(figures)]
            if size == sizes[0] and not args.only_backup:
                plain, during = failover_seconds(group, False), failover_seconds(group, True)
                rows += [[str(size), "failover, s", "%.1f" % plain, ""], [str(size), "failover during a backup, s", "%.1f" % during, ""]]
                if during > FAILOVER_TARGET * plain:
                    missed.append("%d MB: a failover during a backup is slower" % size)
        tables = [rows]
    if args.seconds > 0 and not args.only_backup:
        table, too_costly = running_cost(args.seconds)
        tables.append(table)
        missed += too_costly
    if args.days > 0 and not args.only_backup:
        import syntheticlogs  # only this needs python3-cryptography
        tables.append(syntheticlogs.measure(args.days))
    version = subprocess.run(["restic", "version"], capture_output=True, text=True, check=True).stdout.split()[1]
    return Result("restic %s, to a directory. One table with rows of 1 kB that compress to half. The backup of mha4rdb is its whole job up to "
                  "the check. Its check and its restore are drills, which include the recovery and a check of every page; the restore "
                  "of pgBackRest only writes the files." % version, tables, missed, None)
