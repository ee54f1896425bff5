"""The store paces applications' commits for a slow voter that is in step, and for no other."""

import contextlib
import io
import json
import os
import pathlib
import signal
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor

import backups
import psycopg2
import pytest
import transactions
from lab import Lab, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

ROW_BYTES = 100_000
LAGGING = "cannot replace a failed voter"


@pytest.fixture(scope="module")
def cluster():
    with Lab(nodes=2, arbiter=True, dialect="sqlite") as lab:  # for randomblob(), which cannot be compressed
        lab.store_sql("CREATE TABLE image (name TEXT, data BLOB)")
        yield lab


@pytest.fixture
def lab(cluster):
    cluster.store_sql("DELETE FROM image")
    wait_for("a healthy cluster", lambda: cluster.wait_primary_leads()["health"]["status"] == "ok")
    time.sleep(1)  # the leader forgets the rate of a fast link after half a second without writes
    return cluster


@contextlib.contextmanager
def session(lab, host=None):
    with contextlib.closing(transactions.connect(lab, host and lab.env["LAB_ADDRESS_" + host], to_store=True)) as connection:
        connection.autocommit = True
        yield connection.cursor()


def insert(name, size=ROW_BYTES):
    return f"INSERT INTO image VALUES ('{name}', randomblob({size}))"


def arbiter_store(lab):
    return next(node for node in lab.status()["nodes"] if node["name"] == "arb")["store"]


def test_a_slow_voter_lacks_about_half_a_second_of_each_kind_of_commit(lab):
    kinds = [insert("alone"), f"BEGIN; {insert('transaction')}; COMMIT",
             f"BEGIN; CREATE TABLE scratch (a); {insert('schema change')}; DROP TABLE scratch; COMMIT"]
    with session(lab) as cursor, lab.slow_link("arb", 20) as passed_bytes:
        written_bytes = 0
        for sql in kinds:
            for _ in range(40):
                cursor.execute(sql)
                written_bytes += ROW_BYTES
                assert written_bytes - passed_bytes() < 2_500_000, sql  # one second


def test_a_paced_statement_can_time_out_while_reads_and_the_clusters_records_pass(lab):
    with session(lab) as cursor, session(lab) as reader:
        with lab.slow_link("arb", 4) as passed_bytes:
            cursor.execute(insert("large", 30_000_000))
            for setting, code in ("statement_timeout", "57014"), ("lock_timeout", "55P03"):
                cursor.execute(f"SET {setting} = 300")
                with pytest.raises(psycopg2.Error) as failure:
                    cursor.execute(insert(setting, 1))
                assert failure.value.pgcode == code
                cursor.execute(f"RESET {setting}")
            reader.execute("BEGIN")
            reader.execute("SELECT name FROM image")
            assert reader.fetchall() == [("large",)]
            lab.shell("n1", "token", "add", "meanwhile")
            assert passed_bytes() < 30_000_000
        cursor.execute(insert("after", 1))
        cursor.execute("SELECT name FROM image ORDER BY 1")
        assert cursor.fetchall() == [("after",), ("large",)]


def test_a_stalled_voter_slows_nobody_and_does_not_count_until_it_has_caught_up(lab):
    def recoveries():
        return lab.shell("n1", "cluster", "events", "--limit", "1000").stdout.count("node arb: its store works again")
    pids, before = lab.pids("arb", "mha-stored"), recoveries()
    with session(lab) as cursor, lab.slow_link("arb", 4) as passed_bytes:
        lab.signal(pids, signal.SIGSTOP)
        try:
            for _ in range(300):
                cursor.execute(insert("while it is stalled"))
        finally:
            lab.signal(pids, signal.SIGCONT)
        wait_for("its report", lambda: LAGGING in arbiter_store(lab))
        for _ in range(50):
            cursor.execute(insert("while it catches up"))
        assert passed_bytes() < 300 * ROW_BYTES
        until_bytes = passed_bytes() + 3_000_000  # longer than two rounds of raft_lag.c
        while passed_bytes() < until_bytes:
            assert LAGGING in arbiter_store(lab)
            assert lab.status()["health"]["status"] == "degraded"
        assert recoveries() == before
    wait_for("its recovery", lambda: arbiter_store(lab) == "")


@pytest.mark.long
def test_a_restarted_voter_is_catching_up_while_the_leaders_first_message_arrives(lab):
    lab.crash("arb")
    lab.store_sql(insert("while it is down", 20_000_000))
    with lab.slow_link("arb", 8) as passed_bytes:
        lab.start("arb")
        wait_for("its report", lambda: LAGGING in arbiter_store(lab))
        while passed_bytes() < 10_000_000:  # twice as long as a node may be without a leader
            assert LAGGING in arbiter_store(lab)
    wait_for("its recovery", lambda: arbiter_store(lab) == "")


@pytest.mark.long
def test_a_new_leader_paces_for_the_slow_voter_too(lab):
    other = next(host for host in lab.data_hosts if host != lab.primary())
    with session(lab, other) as cursor, lab.slow_link("arb", 20) as passed_bytes, ThreadPoolExecutor(1) as pool:
        cursor.execute(insert("the leadership stays until this has arrived", 2_000_000))
        written_bytes, remaining, switchover = 2_000_000, 60, None
        while remaining > 0:
            with contextlib.suppress(psycopg2.OperationalError, psycopg2.errors.TransactionRollback):
                cursor.execute(insert("steady"))
                written_bytes += ROW_BYTES
            assert written_bytes - passed_bytes() < 5_000_000
            if switchover is None and written_bytes > 3_000_000:
                switchover = pool.submit(lambda: (lab.hand_over(other), lab.wait_primary_leads()))
            if switchover is not None and switchover.done():
                remaining -= 1
        assert switchover.result()[1]["leader"] == other


@pytest.mark.long
@pytest.mark.timing
def test_a_new_leader_sends_a_slow_voters_backlog_once():
    """With this profile, dqlite repeats its first message before the proxy can have noticed the transfer."""
    backlog_bytes = 900_000
    with Lab(nodes=2, arbiter=True, dialect="sqlite", profile="fast") as lab:
        lab.store_sql("CREATE TABLE image (name TEXT, data BLOB)")
        old = lab.wait_primary_leads()["leader"]
        new, = set(lab.data_hosts) - {old}
        with session(lab) as cursor, lab.slow_link("arb", 4) as passed_bytes:
            cursor.execute(insert("backlog", backlog_bytes))
            lab.crash(old)
            before_bytes = passed_bytes()
            wait_for("the failover", lambda: lab.group(lab.status_from(new) or {}).get("primary") == new)
            assert backlog_bytes < passed_bytes() - before_bytes < 2 * backlog_bytes


@pytest.mark.long
def test_the_backlog_of_a_voter_that_never_catches_up_does_not_fill_the_leaders_memory(lab):
    pids = lab.pids("arb", "mha-stored")
    status = pathlib.Path(f"/proc/{lab.pids(lab.primary(), 'mha-stored')[0]}/status")

    def rewrite(cursor, megabytes):
        for _ in range(megabytes):
            cursor.execute("UPDATE image SET data = randomblob(1000000)")
        return int(status.read_text().partition("RssAnon:")[2].split()[0]) / 1000
    with session(lab) as cursor, lab.slow_link("arb", 20):
        cursor.execute(insert("only"))
        lab.signal(pids, signal.SIGSTOP)
        try:
            before_mb = rewrite(cursor, 20)
        finally:
            lab.signal(pids, signal.SIGCONT)
        assert max(rewrite(cursor, 50) for _ in range(16)) < before_mb + 450
    wait_for("its recovery", lambda: arbiter_store(lab) == "")


def prepare_copy(lab, cursor):
    return lambda: cursor.copy_expert("COPY image (name) FROM STDIN", io.StringIO("loaded\n"))


def prepare_import(lab, cursor):
    with contextlib.closing(sqlite3.connect(f"{lab.dir}/import.db")) as source:
        source.executescript("CREATE TABLE imported (name TEXT); INSERT INTO imported VALUES ('loaded')")
    return lambda: lab.run("exec", lab.primary(), "mha-shell", "store", "import", f"{lab.dir}/import.db")


def prepare_restore(lab, cursor):
    backups.init(lab)
    cursor.execute(insert("loaded", 1))
    name = json.loads(lab.shell(lab.primary(), "-f", "json", "backup", "create", timeout=backups.WAIT_S).stdout)["jobs"][0]["backup"]
    cursor.execute("DELETE FROM image")
    return lambda: lab.shell(lab.primary(), "-y", "store", "restore", "--backup", name, timeout=backups.WAIT_S)


@pytest.mark.long
@pytest.mark.parametrize("prepare, table", [(prepare_copy, "image"), (prepare_import, "imported"), (prepare_restore, "image")],
                         ids=["copy", "import", "restore"])
def test_a_bulk_load_waits_for_a_slow_voters_backlog(lab, prepare, table):
    """The last test of its lab, since it leaves backups on."""
    backlog_bytes = 30_000_000
    with session(lab) as cursor:
        load = prepare(lab, cursor)
        with lab.slow_link("arb", 20) as passed_bytes:
            cursor.execute(insert("backlog", backlog_bytes))
            load()
            assert backlog_bytes - passed_bytes() < 2_500_000  # one second
        cursor.execute(f"SELECT count(*) FROM {table} WHERE name = 'loaded'")
        assert cursor.fetchall() == [(1,)]
