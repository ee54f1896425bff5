"""A statement has the meaning that the schema on which it runs gives it (docs/adr/0063)."""
import contextlib
import datetime
import decimal
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from sqlclient import outcome, start, value
from sqlfixtures import trio  # noqa: F401 (fixture)
from storenode import NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED
SQLITE = "SET mha.dialect = sqlite"
UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"


@pytest.fixture(params=["leader", "follower"])
def connect(trio, request):  # noqa: F811
    with contextlib.ExitStack() as stack:
        def session(*statements):
            n = trio[request.param == "follower"]
            c = n.pg3(options="-c statement_timeout=50s -c mha.dialect=postgresql", prepare_threshold=None)
            stack.callback(c.close)
            for statement in statements:
                c.execute(statement)
            return c
        session("DROP TABLE IF EXISTS t", "DROP TABLE IF EXISTS other")
        yield session


def wait_queued(observer, c):
    sql = f"SELECT wait_event_type FROM pg_stat_activity WHERE pid = {c.info.backend_pid}"
    wait_for(lambda: value(observer, sql) == "Lock", "the statement to wait")


def behind(migrator, migration, c, action):
    """The result of an action on c that waits for the migration."""
    migrator.execute("BEGIN; " + migration)
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(action)
        try:
            wait_queued(migrator, c)
        finally:
            migrator.execute("COMMIT")
        return result.result()


@pytest.mark.parametrize("begin", [[], ["BEGIN"], ["BEGIN", "SELECT 1"]])
@pytest.mark.parametrize("change", ["RENAME deleted TO gone", "DROP deleted"])
def test_the_name_of_a_former_column_does_not_become_a_string(connect, begin, change):
    migrator = connect(SQLITE, "CREATE TABLE t (id int, deleted text)", "INSERT INTO t (id) VALUES (1), (2)")
    c = connect(SQLITE, *begin)
    assert behind(migrator, "ALTER TABLE t " + change, c, lambda: value(c, 'DELETE FROM t WHERE "deleted" IS NOT NULL')) == "42703"
    assert value(migrator, "SELECT count(*) FROM t") == 2


@pytest.mark.parametrize("verbatim", ["on", "off"])
def test_a_quoted_word_stays_what_it_was(connect, verbatim):
    migrator = connect(SQLITE, "CREATE TABLE t (a int, expires int)", "INSERT INTO t VALUES (2, 1)")
    delete = 'DELETE FROM t WHERE a < "expires"'
    c, reader = connect(SQLITE, f"SET mha.verbatim = {verbatim}", "PREPARE p AS " + delete), connect(SQLITE, "BEGIN READ ONLY", "SELECT a FROM t")
    assert behind(migrator, "ALTER TABLE t RENAME expires TO ends", c, lambda: value(c, delete)) == value(c, "EXECUTE p") == "42703"
    assert behind(migrator, "ALTER TABLE t ADD b int", c, lambda: value(c, 'UPDATE t SET a = length("text") RETURNING a')) == 4
    assert value(reader, 'SELECT "text" FROM t') == "text"


WAYS = {
    "literal": lambda c, text: c.execute(f"INSERT INTO t VALUES ('{text}')"),
    "parameter": lambda c, text: c.execute("INSERT INTO t VALUES (%s)", [text]),
    "returning": lambda c, text: c.execute("INSERT INTO t VALUES (%s) RETURNING *", [text], binary=True),
    "named": lambda c, text: (c.pgconn.send_prepare(b"p", b"INSERT INTO t VALUES ($1)"), outcome(c), c.execute(f"EXECUTE p('{text}')")),
    "transaction": lambda c, text: c.execute(f"BEGIN; INSERT INTO t VALUES ('{text}'); COMMIT"),
    "execute": lambda c, text: c.execute(f"PREPARE p AS INSERT INTO t VALUES ('{text}'); EXECUTE p"),
}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("old, new, text, expected", [
    ("text", "boolean", "true", True),
    ("timestamp", "timestamptz", "2024-01-01 18:00+08", datetime.datetime(2024, 1, 1, 10, tzinfo=datetime.timezone.utc)),
    ("numeric(10, 2)", "numeric(12, 4)", "0.0042", decimal.Decimal("0.0042")),
    ("text", "uuid", UUID.upper(), UUID),
])
def test_a_value_is_stored_with_the_new_type(connect, way, old, new, text, expected):
    migrator, c = connect(f"CREATE TABLE t (x {old})"), connect()
    behind(migrator, f"ALTER TABLE t ALTER x TYPE {new} USING x::{new}", c, lambda: WAYS[way](c, text))
    assert value(c, "SELECT count(*) FROM t WHERE x = %s", expected) == 1


def test_statements_that_share_a_commit_are_each_translated_again(connect):
    migrator = connect("CREATE TABLE t (x text)", "BEGIN", "ALTER TABLE t ALTER x TYPE boolean USING x::boolean")
    clients = [start(connect(), "INSERT INTO t VALUES ('true')") for _ in range(5)]
    for c in clients:
        wait_queued(migrator, c)
    migrator.execute("COMMIT")
    assert [outcome(c) for c in clients] == ["ok"] * 5
    assert value(migrator, "SELECT count(*) FROM t WHERE x") == 5


@pytest.mark.parametrize("change, rows", [("CREATE TABLE other (a int)", 1), ("ALTER TABLE t ALTER x TYPE boolean USING x::boolean", 0)])
def test_copy_fails_only_if_its_own_table_changes(connect, change, rows):
    c = connect("CREATE TABLE t (x text)")
    with contextlib.nullcontext() if rows else pytest.raises(psycopg.errors.SerializationFailure), c.cursor().copy("COPY t FROM STDIN") as copy:
        connect(change)
        copy.write("true\n")
    assert value(c, "SELECT count(*) FROM t") == rows


@pytest.mark.parametrize("begin", ["BEGIN", "BEGIN READ ONLY", SQLITE + "; BEGIN"])
def test_a_snapshot_is_read_with_its_own_columns(connect, begin):
    other = connect("CREATE TABLE t (a int)", "INSERT INTO t VALUES (1)")
    c = connect(begin, "SELECT * FROM t")
    other.execute("ALTER TABLE t ADD b int DEFAULT 2")
    assert c.execute("SELECT * FROM t").fetchall() == c.execute("SELECT * FROM t WHERE a = %s", [1]).fetchall() == [(1,)]
    assert other.execute("SELECT * FROM t").fetchall() == [(1, 2)]
    c.execute("COMMIT")
    assert c.execute("SELECT * FROM t").fetchall() == [(1, 2)]


def test_a_snapshot_from_before_the_first_query_finds_its_schema(connect):
    c = connect("CREATE TABLE t (a int)", "INSERT INTO t VALUES (1)", "BEGIN READ ONLY", "SAVEPOINT s")
    connect("ALTER TABLE t ADD b int")
    with c.cursor().copy("COPY t TO STDOUT (FORMAT csv, HEADER)") as copy:
        assert b"".join(copy) == b"a\n1\n"


def test_a_reader_can_write_to_a_table_that_is_newer_than_its_snapshot(connect):
    c = connect("CREATE TABLE t (a int)", "BEGIN", "SELECT * FROM t")
    connect("CREATE TABLE other (a int)")
    c.execute("SELECT * FROM t; INSERT INTO other VALUES (1); COMMIT")
    assert value(c, "SELECT a FROM other") == 1


def test_a_read_is_not_confirmed_on_a_redefined_table(connect):
    c = connect("CREATE TABLE t (x text)", "BEGIN", "SELECT count(*) FROM t WHERE x = 'true'")
    connect("ALTER TABLE t ALTER x TYPE boolean USING x::boolean", "INSERT INTO t VALUES (true)")
    assert value(c, "INSERT INTO t VALUES (true)") == "40001"


@pytest.mark.parametrize("rollback", ["ROLLBACK", "ROLLBACK TO s"])
def test_a_column_that_was_rolled_back_is_forgotten(connect, rollback):
    c = connect("CREATE TABLE t (a int)", "BEGIN", "SAVEPOINT s", "ALTER TABLE t ADD b int", rollback, SQLITE)
    assert c.execute("INSERT INTO t VALUES (1) RETURNING *").fetchall() == [(1,)]


def test_a_stale_session_does_not_use_a_schema_that_was_rolled_back(connect, trio):  # noqa: F811
    stale = connect("CREATE TABLE t (x numeric(12, 4))", "SET mha.read_consistency = stale")
    connect("BEGIN", "ALTER TABLE t ALTER x TYPE numeric(10, 2)", "ROLLBACK")
    with trio[2].pg3(options="-c mha.dialect=postgresql") as c:
        c.execute("ALTER TABLE t ALTER x TYPE numeric(10, 3)")
        wait_for(lambda: stale.execute("INSERT INTO t VALUES (0.004)"), "the table to reach the local copy")
        assert value(c, "SELECT x::text FROM t") == "0.004"


def test_no_kind_of_statement_fails_beside_a_series_of_migrations(connect):
    stop = threading.Event()

    def migrate(c):
        while not stop.is_set():
            c.execute("ALTER TABLE t ALTER x TYPE text")
            c.execute("ALTER TABLE t ALTER x TYPE boolean USING x::boolean")
    c = connect("CREATE TABLE t (x boolean, n int)", "INSERT INTO t VALUES (true, 77)")
    stale = connect("SET mha.read_consistency = stale")
    query = "SELECT count(*) FROM t WHERE x = 'true'"
    wait_for(lambda: value(stale, query + " AND n = 77") == 1, "the local copy")
    with ThreadPoolExecutor(1) as pool:
        migrations = pool.submit(migrate, connect())
        try:
            for _ in range(20):
                for session in c, stale:
                    assert session.execute("UPDATE t SET n = n + 1 WHERE x = %s", ["true"]).rowcount == 1
                    assert value(session, query) == 1
                c.execute("BEGIN; DECLARE c CURSOR FOR " + query)
                assert [value(c, sql) for sql in ("FETCH c", query, "COMMIT")] == [1, 1, None]
        finally:
            stop.set()
    migrations.result()
    assert value(c, "SELECT n FROM t") == 117


def test_the_system_database_is_checked_too(trio):  # noqa: F811
    migrator, c = (psycopg.connect(host=str(trio[0].run), port=trio[0].port, dbname="mha", user="root", autocommit=True) for _ in range(2))
    with migrator, c:
        migrator.execute("CREATE TABLE t (deleted text); INSERT INTO t VALUES (NULL)")
        assert behind(migrator, "ALTER TABLE t RENAME deleted TO gone", c, lambda: value(c, 'DELETE FROM t WHERE "deleted" IS NOT NULL')) == "42703"
