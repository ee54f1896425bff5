"""A node's part of a major upgrade. pg_upgrade also converts data to the version that it has, so one installation is enough.
MHA_NEW_POSTGRESQL names the prefix of another version to upgrade to."""

import concurrent.futures
import contextlib
import hashlib
import os
import pathlib
import re
import subprocess
import threading

import pytest

from dbd import CREATE, FAST, INSTALL, REVERT, STOP, renew_leases
from lab import wait_for
from node_backups import COPY, OLD, Repository, make_dir, promote
from serverdirs import PG_BIN

pytestmark = pytest.mark.parametrize("user", ["postgresql"], indirect=True)
NEW_BIN = os.environ.get("MHA_NEW_POSTGRESQL", os.path.dirname(PG_BIN)) + "/bin"
COPIED_AGAIN = "copies all data again"
TABLE = "CREATE TABLE feed (id int PRIMARY KEY, v int)"
TOTALS = "SELECT count(*), sum(v) FROM feed"
SLOT = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 's' AND NOT active"
WORKERS = "SELECT current_setting('max_worker_processes'), current_setting('max_logical_replication_workers')"
BACKLOG = 5000


def client(n, program, *words):
    renew_leases(None)
    done = subprocess.run([f"{NEW_BIN}/{program}", "-h", "127.0.0.1", "-p", str(n.port), "-U", "postgres", *words], capture_output=True, text=True,
                          check=False)
    assert done.returncode == 0, done
    return done.stdout.strip()


def query(n, *statements):
    return client(n, "psql", "-XqAt", "-vON_ERROR_STOP=1", *("-c" + sql for sql in statements))


def dump(n):
    return hashlib.sha256(re.sub(r"(?m)^(--|\\).*", "", client(n, "pg_dump", "--data-only")).encode()).hexdigest()


def serving(n, setting="wal_level=logical"):
    n.instance["host_lines"] = [f"engines: [{{name: new, engine: postgresql, bin_dir: {NEW_BIN}, data_root: {n.dir}/new, os_user: postgres}}]"]
    n.start_with(setting).do(CREATE)
    promote(n, OLD)
    return n


def order(n, is_staged=True):
    major = int(re.search(rb"\d+", subprocess.check_output([NEW_BIN + "/postgres", "--version"]))[0])
    return {"op": "upgrade", "major": major, "copy_id": COPY, "epoch": n.epoch, "node": n.name if is_staged else ""}


def digests(*directories):
    return {path: hashlib.sha256(path.read_bytes()).digest() for directory in directories for path in pathlib.Path(directory).rglob("*")
            if path.is_file() and not path.name.startswith(".mha")}


def early_copy(n):
    early, = pathlib.Path(n.dir).rglob("mha.upgrade/early")
    return early


@contextlib.contextmanager
def repeating(n, *statements):
    def run():
        while not ended.is_set():
            query(n, *statements)
    ended = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(run)
        try:
            yield
        finally:
            ended.set()
        running.result()


def test_a_subscription_continues_where_it_was_and_the_upgrade_takes_nothing_from_its_publisher(user, node):
    publisher, n = serving(node(1)), serving(node(2))
    query(publisher, TABLE, "INSERT INTO feed SELECT generate_series(1, 100), 0; CREATE PUBLICATION p FOR TABLE feed")
    query(n, TABLE, f"CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port={publisher.port} user=postgres' PUBLICATION p")
    for i in range(10):  # with s, more than the default limit of version 18
        query(n, f"CREATE SUBSCRIPTION \"it's off {i}\" CONNECTION '' PUBLICATION p WITH (connect = false, slot_name = NONE)",
              "SELECT pg_replication_origin_advance('pg_' || max(oid), '0/1') FROM pg_subscription")
    wait_for("the first copy", lambda: query(n, "SELECT srsubstate FROM pg_subscription_rel") == "r")
    workers = query(n, WORKERS)

    def upgrade():
        repo.run(**order(n))
        n.do(STOP, mode=FAST)
        wait_for("the slot to be free", lambda: query(publisher, SLOT))
        query(publisher, f"DO $$BEGIN FOR i IN 1..{BACKLOG} LOOP SET LOCAL synchronous_commit = off;"
                         "UPDATE feed SET v = v + 1 WHERE id = 1 + i % 100; COMMIT; END LOOP; END$$")
        confirmed = query(publisher, SLOT)
        n.do(INSTALL, history=COPY)
        assert query(publisher, SLOT) == confirmed

    repo = Repository(n)
    upgrade()
    n.do(REVERT)
    promote(n, OLD)
    query(publisher, "SELECT pg_copy_logical_replication_slot('s', 'behind')", "INSERT INTO feed VALUES (0, 0)")
    wait_for("the old data to get the backlog", lambda: query(n, TOTALS) == f"101|{BACKLOG}")

    upgrade()
    # Only the subscriber's own position now keeps the INSERT from being applied again.
    query(publisher, "SELECT pg_drop_replication_slot('s')", "SELECT pg_copy_logical_replication_slot('behind', 's')")
    promote(n, COPY)
    wait_for("the new data to get the backlog", lambda: query(n, TOTALS) == f"101|{2 * BACKLOG}")
    assert query(n, "CREATE EXTENSION amcheck", "SELECT count(*) FROM verify_heapam('feed')") == "0"
    assert query(n, "SELECT subname FROM pg_subscription WHERE subenabled") == "s"
    assert query(n, WORKERS) == workers


@pytest.mark.parametrize("fault", ["none", "wal-is-gone", "recovery-stops-early"])
def test_what_changes_during_and_after_the_early_copy_is_kept(user, node, fault):
    n = serving(node(1), "wal_keep_size=0" if fault == "wal-is-gone" else "wal_keep_size=1GB")
    for table in "TABLE t", "UNLOGGED TABLE u", "TABLE cut", "TABLE rewritten", "UNLOGGED TABLE becomes_logged":
        query(n, f"CREATE {table} (id serial PRIMARY KEY, v int); INSERT INTO {table.split()[-1]} (v) SELECT generate_series(1, 5000)")
    change = [f"UPDATE {table} SET v = v + 1 WHERE id % 50 = 0; INSERT INTO {table} (v) VALUES (0)" for table in "tu"]
    with repeating(n, *change, "TRUNCATE rewritten; INSERT INTO rewritten SELECT * FROM t", "VACUUM t"):
        assert "warning" not in Repository(n).run(**order(n))
    wait_for("the slot to be dropped", lambda: query(n, "TABLE pg_replication_slots") == "")
    query(n, *change, "DELETE FROM cut WHERE id > 3000", "VACUUM cut", "VACUUM FULL rewritten", "ALTER TABLE becomes_logged SET LOGGED",
          "CREATE TABLE late AS TABLE t", "SELECT pg_switch_wal()", "CHECKPOINT", "SELECT pg_switch_wal()", *change)
    if fault == "recovery-stops-early":  # and exits with 0
        with open(early_copy(n) / "../../postgresql.conf", "a", encoding="ascii") as conf:
            print("recovery_target_inclusive = off", file=conf)
    copied, before = pathlib.Path(n.dir, "copied"), dump(n)
    copied.hardlink_to(early_copy(n) / query(n, "SELECT pg_relation_filepath('t')"))
    n.do(STOP, mode=FAST)
    n.do(INSTALL, history=COPY)
    promote(n, COPY)
    assert dump(n) == before
    assert copied.samefile(pathlib.Path(n.data, query(n, "SELECT pg_relation_filepath('t')"))) == (fault == "none")
    assert (COPIED_AGAIN in n.log()) == (fault != "none")
    client(n, "pg_amcheck", "--install-missing", "--heapallindexed", "--schema=public", "postgres")


def test_replay_does_not_write_to_the_old_data(user, node):
    n = serving(node(1))
    query(n, "CREATE TABLE t AS SELECT generate_series(1, 5000) v")
    far = make_dir(n, "far")
    pathlib.Path(n.data, "tablespace_map").write_text(f"99999 {far}\n", encoding="ascii")  # as during an exclusive backup
    Repository(n).run(**order(n))
    assert not list((early_copy(n) / "pg_tblspc").iterdir())
    query(n, f"CREATE TABLESPACE far LOCATION '{far}'", "ALTER TABLE t SET TABLESPACE far", "ALTER TABLE t SET TABLESPACE pg_default",
          "CHECKPOINT", "DROP TABLESPACE far")
    n.do(STOP, mode=FAST)
    before = digests(n.data), far.stat().st_mtime_ns
    n.do(INSTALL, history=COPY)
    n.do(REVERT)
    assert (digests(n.data), far.stat().st_mtime_ns) == before
    assert "a tablespace was created" in n.log()


def test_the_check_rehearses_the_schema_and_reports_what_is_not_kept(user, node):
    n = serving(node(1))
    repo = Repository(n)
    query(n, "CREATE ROLE joe; ALTER ROLE joe SET work_mem = '1MB'; UPDATE pg_db_role_setting SET setconfig = '{removed=secret}'"
             "WHERE setrole = 'joe'::regrole")
    assert repo.ask(**order(n, False))["error"].endswith('ALTER ROLE "joe": unrecognized configuration parameter "removed"')
    query(n, "DROP ROLE joe", "SELECT pg_create_physical_replication_slot('by_hand')")
    has_icu = query(n, "UPDATE pg_collation SET collversion = '1.0' WHERE collname IN ('de-x-icu', 'fr-x-icu') RETURNING 1") != ""
    if has_icu:
        query(n, 'CREATE TABLE t (v text COLLATE "de-x-icu" UNIQUE)')
    answer = repo.run(**order(n, False))
    assert answer["warning"].endswith("these replication slots are not kept: by_hand")
    assert ('after the upgrade: "de-x-icu" in postgres;' in answer["warning"]) == has_icu
    assert answer["outage_ms"] > 0 and answer["needed_bytes"] > int(query(n, "SELECT sum(pg_database_size(oid)) FROM pg_database"))
    assert not list(pathlib.Path(n.dir).rglob("mha.upgrade"))


def test_the_check_names_slots_that_are_behind_and_files_that_are_not_kept(user, node):
    n = serving(node(1))
    repo = Repository(n)
    assert "not kept" not in repo.run(**order(n, False)).get("warning", "")
    for name in "nightly.sh", "own.conf", "server.crt":
        pathlib.Path(n.data, name).touch()
    with open(n.data + "/postgresql.conf", "a", encoding="ascii") as conf:
        conf.write("include 'own.conf'\n")
    query(n, "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput')", TABLE)
    warning = repo.run(**order(n, False))["warning"]
    assert "these files in the data directory are not kept: nightly.sh;" in warning
    assert re.search(r"catch up: cdc \(\d+ \w+ behind\)", warning)


def test_the_check_outlasts_a_table_that_is_dropped_meanwhile(user, node):
    n = serving(node(1))
    query(n, "CREATE TABLE t ()")
    await_dump = "DO $$BEGIN FOR i IN 1..1200 LOOP EXIT WHEN EXISTS (SELECT FROM pg_locks WHERE NOT granted); PERFORM pg_sleep(0.1); END LOOP; END$$"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        dropping = pool.submit(query, n, "BEGIN", "DROP TABLE t", await_dump, "COMMIT")
        wait_for("the lock", lambda: query(n, "SELECT 1 FROM pg_locks WHERE relation = 't'::regclass"))
        Repository(n).run(**order(n, False))
        dropping.result()
