"""`contrib/bench size`: the memory of mha-stored by the size of the store, and the time of an import by the number of tables."""

import contextlib
import os
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time

import memorylimit
from benchdoc import Result
from sqlfixtures import memory_mb
from storecluster import store_cluster
from storenode import BIN, STORED, move, wait_for

BACKUP_TARGET_MB = 64
IMPORT_TARGET = 12  # for ten times as many tables
LIMIT_S = 300
TEN_MB = ("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10240) "
          "INSERT INTO audit SELECT hex(randomblob(100)) || printf('%.780c', 'x') FROM n")


def peak_during(nodes, action):
    """Of the largest node, in MB. Fails if one was killed."""
    for node in filter(lambda n: n.is_alive(), nodes):
        memorylimit.reset_peak(node.process.pid)
    action()
    assert all(node.is_alive() for node in nodes), "a node was killed"
    return max(memorylimit.peak_mb(node.process.pid) for node in nodes)


def back_up(node):
    node.do("CALL mha_backup('')")
    wait_for(lambda: node.do("SHOW mha.backup")[0][0] != "running", "the backup", LIMIT_S)
    assert node.do("SHOW mha.backup")[0][0] == "ok", node.do("SHOW mha.backup")


def join(cluster, node):
    cluster.add(node, "standby")
    index = int(cluster.nodes[0].info()["committed_index"])
    wait_for(lambda: int(node.info()["committed_index"]) >= index, "the new node to catch up", LIMIT_S)
    cluster.change_member(node, "CALL mha_assign(%s, %s)", "voter", "role is not valid")


def change_leader(cluster, node):
    move(cluster.nodes, node)
    node.do("INSERT INTO t VALUES ('moved')")


def measure_memory(megabytes, limit):
    """MB after the inserts, added by a backup, and at most during a join and a change of leader."""
    with contextlib.ExitStack() as stack:
        commands = [stack.enter_context(memorylimit.limited(memorylimit.CGROUPS[0], limit)) for _ in range(3)]
        cluster = stack.enter_context(store_cluster(3, profile="relaxed"))
        for node, command in zip(cluster.nodes, commands):
            node.command = [*command, STORED]
        first, _, new = nodes = cluster.form(2)
        first.do("CREATE TABLE audit (body TEXT)")
        for _ in range(megabytes // 10):
            first.do(TEN_MB)
        resident = memory_mb(first)
        return [resident, peak_during([first], lambda: back_up(first)) - resident, peak_during(nodes, lambda: join(cluster, new)),
                peak_during(nodes, lambda: change_leader(cluster, new))]


def import_seconds(tables):
    with store_cluster(1, profile="relaxed") as cluster:
        node, = cluster.form()
        with contextlib.closing(sqlite3.connect(cluster.base / "source.db")) as source:
            source.executescript("BEGIN;" + "".join(f"CREATE TABLE t{i} (id integer PRIMARY KEY, name text);" for i in range(tables)) + "COMMIT")
        began = time.monotonic()
        subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), "store", "import", cluster.base / "source.db"],
                       capture_output=True, check=True)
        return time.monotonic() - began


def run(args):
    if not memorylimit.CGROUPS:
        sys.exit("bench: size needs root and the memory controller of cgroup v1")
    tempfile.tempdir = args.dir
    rows, missed = [["data", "limit of a node", "resident", "added by a backup", "peak of a join", "peak of a change of leader"]], []
    with open(os.devnull, "w", encoding="utf-8") as nowhere, contextlib.redirect_stdout(nowhere):  # the nodes' logs
        for size, limit in (map(int, pair.split(":")) for pair in args.megabytes.split(",")):
            found = measure_memory(size, limit)
            rows.append([f"{n} MB" for n in (size, limit, *found)])
            if found[1] > BACKUP_TARGET_MB:
                missed.append(f"{size} MB: a backup added {found[1]} instead of {BACKUP_TARGET_MB} MB")
        few, many = (statistics.median(import_seconds(tables) for _ in range(3)) for tables in (200, 2000))
    if many > IMPORT_TARGET * few:
        missed.append(f"importing 2,000 tables takes {many / few:.1f} instead of {IMPORT_TARGET} times as long as 200")
    return Result("Resident memory of mha-stored on the largest of three nodes. One table has rows of 1 kB.",
                  [rows, [["empty tables", "import, s"], ["200", f"{few:.2f}"], ["2,000", f"{many:.2f}"]]], missed)
