"""`store restore`, and `store export` of a listed backup, on a cluster."""

import concurrent.futures
import contextlib
import json
import pathlib
import signal
import threading
import time

import pytest

from backups import WAIT_S, init, refused, start_job
from lab import Lab, wait_for
from openapi import Description
from verification import shell

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.fixture(scope="module")
def cluster():
    with Lab() as lab:
        refused(lab, "not set up", "store", "restore", "--undo")
        init(lab)
        refused(lab, "no restore to undo", "store", "restore", "--undo")
        yield lab


@pytest.fixture
def lab(cluster):
    for host in list(cluster.away):
        cluster.start(host)
    cluster.wait_redundant(WAIT_S)
    sql(cluster, "DROP TABLE IF EXISTS t; CREATE TABLE t (v int); INSERT INTO t VALUES (1)")
    return cluster


def sql(lab, text):
    return lab.store_sql(text, next(host for host in lab.hosts if host not in lab.away))


def values(lab):
    return {int(v) for v in sql(lab, "SELECT v FROM t").split()}


def listing(lab):
    answer = json.loads(shell(lab, "-f", "json", "backup", "list").stdout)
    Description().check("GET", "/v1/backup", 200, answer)
    return answer["store"]


def save(lab):
    return json.loads(shell(lab, "-f", "json", "backup", "create").stdout)["jobs"][0]["backup"]


def restore(lab, *target):
    return shell(lab, "-y", "store", "restore", *target).stdout


def result(lab, job):
    wait_for("the restore to end", lambda: listing(lab)["last"].get("restore", {}).get("id") == job, WAIT_S, every=0.5)
    return listing(lab)["last"]["restore"]["result"]


def edit_records(lab, leader, text):
    lab.run("exec", leader, "mha-shell", "sql", "--database", "mha", "-c", text)


def hang_before_commit(lab, leader, name):
    """Starts a restore, and stops the restic that stores the present data."""
    def find():
        for pid in lab.pids(leader, "restic"):
            with contextlib.suppress(OSError):
                if b"pinned" in pathlib.Path("/proc", str(pid), "cmdline").read_bytes():
                    return [pid]
        return None
    job = start_job(lab, "store", "restore", "--backup", name)
    lab.signal(wait_for("restic", find, 60, every=0.01), signal.SIGSTOP)
    return job


def test_no_acknowledged_write_is_missing_from_the_undo(lab):
    def write():
        value = 2
        while not stop.is_set():
            sql(lab, "INSERT INTO t VALUES (%d)" % value)
            value += 1
        return set(range(2, value))
    save(lab)
    before, stop = "@%.3f" % time.time(), threading.Event()
    sql(lab, "DELETE FROM t")
    shell(lab, "token", "add", "later")
    save(lab)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        written = pool.submit(write)
        try:
            assert "recovered to" in restore(lab, "--time", before)
        finally:
            stop.set()
    restored = values(lab)
    assert "later" in shell(lab, "token", "list").stdout
    assert sql(lab, "SET mha.dialect = sqlite; SELECT name FROM sqlite_schema WHERE name GLOB 'mha_res*'") == ""
    restore(lab, "--undo")
    replaced = values(lab)
    assert replaced and restored - replaced == restored == written.result() - replaced | {1}
    restore(lab, "--undo")
    assert values(lab) == restored
    audit = shell(lab, "-f", "json", "cluster", "audit").stdout
    assert "store/restore" in audit and before[1:11] in audit


def test_a_restore_names_the_tables_that_lose_privileges(lab):
    name = save(lab)
    sql(lab, "CREATE TABLE later (v int)")
    shell(lab, "user", "grant", "app", "select", "later")
    done = shell(lab, "-y", "store", "restore", "--backup", name)
    assert 'removed with their privileges: "later"' in done.stdout + done.stderr
    assert "privileges" not in restore(lab, "--undo") and "later" in shell(lab, "user", "list").stdout


def test_export_and_refusals(lab):
    sql(lab, "CREATE TABLE wide (v text); INSERT INTO wide SELECT string_agg(md5(i::text), '') FROM generate_series(1, 25000) i")
    value, name = sql(lab, "SELECT v FROM wide"), save(lab)
    assert len(value) == 800000
    sql(lab, "DROP TABLE wide; UPDATE t SET v = 2")
    for host in lab.hosts[:2]:
        assert value in lab.shell(host, "store", "export", "-", name).stdout
    refused(lab, "no backup", "store", "export", "-", "20010101-000000")
    refused(lab, "no backup", "store", "restore", "--backup", "nonesuch")
    refused(lab, "backup", "store", "restore", "--time", "2 hours ago")
    refused(lab, "in the future", "store", "restore", "--time", "2999-01-01 00:00")
    refused(lab, "exactly one", "store", "restore", "--undo", "--backup", name)
    assert values(lab) == {2}


def test_a_cancelled_restore_releases_the_writers(lab):
    job = hang_before_commit(lab, lab.status()["leader"], save(lab))
    shell(lab, "backup", "cancel")
    sql(lab, "INSERT INTO t VALUES (2)")
    assert result(lab, job) == "cancelled" and values(lab) == {1, 2}


def test_the_leader_dies_just_before_the_commit(lab):
    name, leader = save(lab), lab.status()["leader"]
    sql(lab, "UPDATE t SET v = 2")
    job = hang_before_commit(lab, leader, name)
    edit_records(lab, leader, "UPDATE policy SET value = json_set(value, '$.job.undo_backup', 'unsent') WHERE name = 'backup_store'")
    lab.crash(leader)
    wait_for("another leader", lambda: lab.status().get("leader", leader) != leader, WAIT_S)
    assert result(lab, job) == "ok" and values(lab) == {1}
    restore(lab, "--undo")
    assert values(lab) == {2}


def test_the_leader_dies_just_after_the_commit(lab):
    name, leader = save(lab), lab.status()["leader"]
    sql(lab, "UPDATE t SET v = 2")
    edit_records(lab, leader, "CREATE TRIGGER unrecorded BEFORE INSERT ON policy WHEN new.name = 'backup_store' BEGIN SELECT RAISE(ABORT, 'test') "
                 "FROM controller WHERE node = '%s' AND new.value ->> '$.undo_backup' = new.value ->> '$.job.undo_backup'; END" % leader)
    job = start_job(lab, "store", "restore", "--backup", name)
    wait_for("the commit", lambda: values(lab) == {1}, WAIT_S, every=0.5)
    sql(lab, "INSERT INTO t VALUES (3)")
    refused(lab, "is committing", "backup", "cancel")
    lab.crash(leader)
    wait_for("another leader", lambda: lab.status().get("leader", leader) != leader, WAIT_S)
    assert result(lab, job) == "ok" and values(lab) == {1, 3}
    edit_records(lab, lab.status()["leader"], "DROP TRIGGER unrecorded")
    restore(lab, "--undo")
    assert values(lab) == {2}


def test_a_full_store(lab):
    sql(lab, "CREATE TABLE big (id serial PRIMARY KEY, b text)")
    for _ in range(25):
        sql(lab, "INSERT INTO big (b) SELECT concat(gen_random_uuid(), gen_random_uuid(), gen_random_uuid(), repeat('0', 892)) "
                 "FROM generate_series(1, 20000)")
    name = save(lab)
    for mistake in ("DROP TABLE big", "DELETE FROM big WHERE id % 1000 = 0"):
        sql(lab, mistake)
        epoch = lab.group()["epoch"]
        print(mistake, restore(lab, "--backup", name))
        assert sql(lab, "SELECT count(*), sum(length(b)) FROM big") == "500000|500000000"
        assert lab.group()["epoch"] == epoch
