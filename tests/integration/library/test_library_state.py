"""Transactions and session state in libmha4rdb's calls: a statement has its effect or fails, in every mode of the library.

Run: /usr/bin/python3 -m pytest tests/integration/library/test_library_state.py
"""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from library import LIBRARY, load
from pgwire import Reference

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")

if LIBRARY.exists():
    mha = load()

on_group = pytest.mark.parametrize("db", ["group", "group commit=certain"], indirect=True)
on_store = pytest.mark.parametrize("db", ["embedded", "store", "store commit=certain"], indirect=True)


@pytest.fixture(scope="module")
def group():
    server = Reference()
    yield f"hosts={server.dir} group=main user=postgres timeout=60000"
    server.stop()


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    directory = tmp_path_factory.mktemp("s")
    with mha.open_store(directory):
        yield f"hosts={directory} user=mha timeout=60000"


@pytest.fixture(params=["embedded", "store", "store commit=certain", "group", "group commit=certain"])
def db(request, tmp_path):
    mode, _, options = request.param.partition(" ")
    with mha.open_store(tmp_path, "timeout=60000") if mode == "embedded" else mha.connect(f"{request.getfixturevalue(mode)} {options}") as handle:
        handle.batch(("DROP TABLE IF EXISTS t",), ("CREATE TABLE t (n INTEGER)",), ("INSERT INTO t VALUES (1)",))
        yield handle


def rows(db):
    return [n for n, in db.execute("SELECT n FROM t ORDER BY n")]


def shown(db, name):
    """The values of a setting on three connections."""
    with contextlib.ExitStack() as stack:
        return {stack.enter_context(db.transaction()).execute(f"SHOW {name}")[0][0] for _ in range(3)}


def in_thread(call, *args):
    with ThreadPoolExecutor() as pool:
        return pool.submit(call, *args).result()


def disconnect_all(group):
    with mha.connect(group) as admin:
        admin.execute("SELECT pg_terminate_backend(pid, 50000) FROM pg_stat_activity WHERE application_name = 'mha4rdb' AND pid <> pg_backend_pid()")


def test_transaction_control_outside_a_transaction_names_the_right_call(db):
    for sql in ("BEGIN", "begin immediate;", "/* sync */ start transaction", "; -- x\nBEGIN", "COMMIT", "END", "COMMIT AND CHAIN", "ROLLBACK",
                "ABORT", "SAVEPOINT a", "RELEASE a", "ROLLBACK TO a", "SET LOCAL statement_timeout = 1", "SET TRANSACTION READ ONLY", "LOCK t",
                "SET CONSTRAINTS ALL DEFERRED", "PRAGMA defer_foreign_keys = ON", "DECLARE c CURSOR FOR SELECT 1", "PREPARE TRANSACTION 'a'"):
        for call in db.execute, lambda text: db.read(mha.ANY_AGE, text):
            with pytest.raises(mha.Error, match="mha_begin") as error:
                call(sql)
            assert error.value.code == mha.INVAL
    with pytest.raises(mha.Error, match="mha_watch_table"):
        db.execute("LISTEN news")
    with pytest.raises(mha.Error):
        db.execute("DELETE FROM t; ROLLBACK")
    assert db.execute("SELECT 'BEGIN' AS \"commit\"") == [("BEGIN",)] and rows(db) == [1]


def test_a_batch_stays_one_transaction(db):
    for end in "COMMIT", "ROLLBACK", "END TRANSACTION", "COMMIT AND CHAIN":
        with pytest.raises(mha.Error, match="statement 2.*mha_begin"):
            db.batch(("DELETE FROM t",), (end,), ("INSERT INTO t VALUES (9)",))
    db.batch(("BEGIN",), ("INSERT INTO t VALUES (2)",), ("SAVEPOINT a",), ("DELETE FROM t",), ("ROLLBACK TO a",), ("COMMIT;",))
    assert rows(db) == [1, 2]


def test_a_transaction_that_a_statement_has_ended(db):
    with pytest.raises(mha.Error, match="mha_rollback"), db.transaction() as tx:
        tx.execute("DELETE FROM t")
        tx.execute("ROLLBACK")
    for end in "COMMIT", "ROLLBACK":
        with pytest.raises(mha.Error, match="mha_begin"), db.transaction() as tx:
            tx.execute(end)
            tx.execute("DELETE FROM t")
    with db.transaction() as tx:
        for sql in "INSERT INTO t VALUES (2)", "COMMIT", "BEGIN", "INSERT INTO t VALUES (3)", "COMMIT":
            tx.execute(sql)
    assert rows(db) == [1, 2, 3]


def test_a_setting_applies_to_every_connection(db):
    for statement, name, value in [
            (["SET lock_timeout = '71s'"], "lock_timeout", "71s"),
            (["set session \"lock_timeout\" to 72000;"], "lock_timeout", "72s"),
            (["SELECT set_config($1, $2, false)", "Lock_Timeout", "73s"], "lock_timeout", "73s"),
            (["RESET lock_timeout"], "lock_timeout", "0"),
            (["SET TIME ZONE 'Asia/Tokyo'"], "timezone", "Asia/Tokyo"),
            (["SET search_path = public, other"], "search_path", "public, other"),
            (["SET application_name = 'it''s \\ $1 ?'"], "application_name", "it's \\ $1 ?"),
            (["RESET ALL"], "application_name", "mha4rdb"),
            (["SET application_name = ''"], "application_name", ""),
            (["RESET SESSION AUTHORIZATION"], "application_name", ""),
            (["DISCARD ALL"], "application_name", "mha4rdb")]:
        in_thread(db.execute, *statement)
        assert shown(db, name) == {value}, statement
    db.read(mha.ANY_AGE, "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY")
    with pytest.raises(mha.Error) as error:
        db.execute("DELETE FROM t")
    db.execute("SET default_transaction_read_only = off")
    assert (error.value.code, error.value.sqlstate, rows(db)) == (mha.SQL, "25006", [1])


def test_only_committed_settings_remain(db):
    db.batch(("SET lock_timeout = '71s'",), ("SAVEPOINT a",), ("SET lock_timeout = '72s'",), ("ROLLBACK TO a",), ("SET LOCAL lock_timeout = '73s'",))
    db.batch(("SELECT set_config('lock_timeout', '74s', true)",))
    db.execute("SELECT set_config('lock_timeout', '75s', true)")
    with pytest.raises(mha.Error), db.transaction() as tx:
        tx.execute("SELECT set_config('lock_timeout', '76s', false)")
        tx.execute("SET lock_timeout = 'invalid'")
    assert shown(db, "lock_timeout") == {"71s"}


@on_store
def test_the_dialect_applies_to_every_call(db):
    db.execute("SET mha.dialect = 'postgresql'")
    db.execute("SET mha.read_consistency = 'linearizable'")
    assert db.read(mha.ANY_AGE, "SHOW mha.dialect") + db.read(mha.ANY_AGE, "SHOW mha.read_consistency") == [("postgresql",), ("stale",)]
    for n in 2, 3:
        db.execute("INSERT INTO t VALUES ($1)", n)
    assert shown(db, "mha.dialect") == {"postgresql"} and rows(db) == [1, 2, 3]


def test_a_thread_keeps_its_prepared_statements_and_cursors(db):
    db.execute("PREPARE p AS SELECT n FROM t")
    db.execute("DECLARE c CURSOR WITH HOLD FOR SELECT n FROM t")
    with in_thread(db.transaction):
        assert db.execute("EXECUTE p") == db.read(mha.ANY_AGE, "FETCH ALL FROM c") == [(1,)]


@on_group
def test_settings_survive_a_lost_connection(db, group):
    db.execute("CREATE ROLE guest")
    for sql in "SET log_statement = 'ddl'", "SET app.tenant = 'a'", "SET ROLE guest":
        db.execute(sql)
    disconnect_all(group)
    assert db.execute("SELECT current_user::text, current_setting('app.tenant'), current_setting('log_statement')") == [("guest", "a", "ddl")]
    with mha.connect(group) as admin:
        admin.execute("DROP ROLE guest")
    disconnect_all(group)
    with pytest.raises(mha.Error, match='setting "role"'):
        db.execute("DELETE FROM t")
    db.execute("RESET ROLE")
    assert rows(db) == [1]


@on_group
def test_the_loss_of_a_temporary_table_is_reported(db, group):
    db.execute("CREATE TEMP TABLE t (n INTEGER)")
    assert (in_thread(rows, db), rows(db)) == ([1], [])
    disconnect_all(group)
    with pytest.raises(mha.Error) as error:
        db.execute("DELETE FROM t")
    assert (error.value.sqlstate, rows(db)) == ("08003", [1])
    db.execute("CREATE TEMP TABLE u (n INTEGER)")
    db.execute("DROP TABLE u")
    db.batch(("CREATE TEMP TABLE v (n INTEGER) ON COMMIT DROP",))
    disconnect_all(group)
    assert rows(db) == [1]


@pytest.mark.parametrize("db", ["group", "group pool=1", "group commit=certain"], indirect=True)
def test_an_advisory_lock_excludes_other_threads(db):
    attempt = "SELECT pg_try_advisory_xact_lock(1)::int"
    db.execute("SELECT pg_advisory_lock(1)")
    assert in_thread(db.execute, attempt) == [(0,)]
    assert db.execute("SELECT pg_advisory_unlock(1)::int") == in_thread(db.execute, attempt) == [(1,)]


@pytest.mark.parametrize("db", ["group pool=1"], indirect=True)
def test_threads_share_a_single_connection_but_not_its_last_value(db):
    db.execute("CREATE TEMP TABLE u (id serial)")
    db.execute("INSERT INTO u DEFAULT VALUES")
    assert db.execute("SELECT lastval()") == [(1,)]
    in_thread(db.execute, "INSERT INTO u DEFAULT VALUES")
    for _ in range(2):
        with pytest.raises(mha.Error, match="RETURNING"):
            db.execute("SELECT lastval()")
