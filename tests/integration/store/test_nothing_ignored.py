"""Every word of a statement and every setting is honored or refused. A real PostgreSQL is the reference."""
import subprocess

import psycopg
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference  # noqa: F401
from storenode import BIN, NEEDS_STORED

pytestmark = NEEDS_STORED

COMMANDS = """BEGIN; BEGIN WORK; BEGIN TRANSACTION; START TRANSACTION READ WRITE, ISOLATION LEVEL READ COMMITTED; COMMIT; END WORK;
COMMIT AND NO CHAIN; ROLLBACK; ABORT TRANSACTION; SAVEPOINT b; RELEASE a; ROLLBACK TO a; SET application_name = x; SET application_name TO DEFAULT;
SET LOCAL search_path = a, public; SET TIME ZONE LOCAL; SET TIME ZONE -8; SET NAMES 'UTF8'; SET TRANSACTION READ ONLY; SET CONSTRAINTS ALL IMMEDIATE;
SET SESSION CHARACTERISTICS AS TRANSACTION READ WRITE; SET SESSION AUTHORIZATION DEFAULT; SHOW DateStyle; SHOW TIME ZONE; RESET ALL; RESET jit;
DISCARD PLANS; DEALLOCATE p; DEALLOCATE PREPARE ALL; LISTEN x; UNLISTEN x; UNLISTEN *; NOTIFY x; CLOSE c; CLOSE ALL; FETCH 1 c; MOVE c; EXECUTE p(1);
ALTER TABLE IF EXISTS missing ADD n int REFERENCES t ON UPDATE CASCADE; ALTER TABLE t ADD IF NOT EXISTS n int"""

SCHEMA_CHANGES = """
ALTER TABLE IF EXISTS ONLY gone DROP CONSTRAINT IF EXISTS c CASCADE , DROP a , ALTER b DROP DEFAULT , ALTER c RESTART WITH 4 , OWNER TO CURRENT_USER
ALTER TABLE IF EXISTS missing ADD CONSTRAINT c FOREIGN KEY ( a ) REFERENCES t ( n ) ON DELETE CASCADE , ADD d int DEFAULT 1 NOT NULL
ALTER TABLE IF EXISTS missing ALTER a TYPE text USING a + 1 , ALTER b SET DEFAULT 'x' , ADD CHECK ( z > 0 ) , CLUSTER ON i
ALTER TABLE IF EXISTS missing RENAME a TO b
ALTER TABLE t ADD IF NOT EXISTS n serial CONSTRAINT c UNIQUE CHECK ( n > 0 )
ALTER SEQUENCE IF EXISTS missing OWNED BY t . n
ALTER SEQUENCE IF EXISTS missing RESTART WITH 3
ALTER INDEX IF EXISTS missing RENAME TO other
ALTER TYPE e ADD VALUE IF NOT EXISTS 'a' BEFORE 'a'
CREATE TABLE IF NOT EXISTS t ( n int GENERATED ALWAYS AS IDENTITY ( START 2 ) , m text COLLATE "C" , PRIMARY KEY ( n ) ) WITH ( fillfactor = 70 )
CREATE INDEX IF NOT EXISTS i ON t USING btree ( n DESC NULLS LAST , ( n + 1 ) ) WHERE n > 0
CREATE SEQUENCE IF NOT EXISTS u_id_seq AS integer MINVALUE 1 NO CYCLE CACHE 1 OWNED BY u . id
CREATE VIEW v ( a , b ) AS SELECT 1 AS x , 2 AS y
COMMENT ON CONSTRAINT u_pkey ON u IS 'x'
DROP TABLE IF EXISTS missing , other CASCADE
DROP TRIGGER IF EXISTS missing ON t
DROP FUNCTION IF EXISTS f ( )
TRUNCATE t , u RESTART IDENTITY
LOCK t IN SHARE MODE NOWAIT
"""

# Each line is a session.
SESSIONS = """
BEGIN READ ONLI; BEGIN READ ONLY,; BEGIN ISOLATION LEVEL SOME; COMMIT AND; DISCARD EVERYTHING; SET TRANSACTION; SET jit = a b; LISTEN; SET jit = maybe
DECLARE d NO BINARY CURSOR WITH HOLD FOR SELECT 1; DECLARE d CURSOR WITH FOR SELECT 1; FETCH 1.5 d; DELETE FROM t /* WHERE n = 2; SELECT * FROM t
BEGIN; SET transaction_read_only = on; SHOW transaction_read_only; DELETE FROM t; ROLLBACK; SHOW transaction_read_only; DELETE FROM t
BEGIN READ ONLY; SHOW transaction_read_only; RESET ALL; COMMIT AND CHAIN; DELETE FROM t; COMMIT; SET transaction_read_only = on; DELETE FROM t
SET default_transaction_read_only = on; SHOW transaction_read_only; BEGIN READ WRITE; DELETE FROM t; COMMIT; DELETE FROM t
BEGIN; SAVEPOINT a; SET TRANSACTION READ ONLY; ROLLBACK TO a; DELETE FROM t; BEGIN READ ONLY; DELETE FROM t
SET DateStyle = iso; SHOW DateStyle; SELECT set_config('datestyle', 'us, iso', false), '01/02/2024'::date; \
SELECT set_config('is_superuser', 'on', false)
SET DateStyle = 'ISO, DMY'; SET DateStyle = ISO; SHOW datestyle; SELECT '01/02/2024'::date, '2024-01-02'::date, '{13-01-2024}'::date[], \
(n || '/2/2024 3:04')::timestamptz, ARRAY[n || '/2/2024']::date[] FROM t; SET DateStyle = ymd; SELECT '2024/1/2'::date; SET DateStyle = 'us, euro'
SET client_encoding = SQL_ASCII; SHOW client_encoding; SHOW timezone; SET statement_timeout = '2min'; SET NAMES 'UTF8'; \
SELECT setting, unit, vartype, reset_val, source FROM pg_settings WHERE name IN ('statement_timeout', 'geqo') ORDER BY 1
SET IntervalStyle = iso_8601; \
SELECT i, i::text, ARRAY[i], to_json(i) FROM unnest('{0,14 mons -3 days 4:05:06.5,-0.25 sec,1 day,-61 min}'::interval[]) i
PREPARE q AS SELECT '1 day'::interval; EXECUTE q; SET IntervalStyle = ISO_8601; EXECUTE q; SHOW IntervalStyle; SHOW max_identifier_length
PREPARE q (timestamp with time zone, varchar(3), numeric(4, 1)) AS SELECT $1, $2, $3; EXECUTE q ('2024-01-01 08:00+08', 'a', 1)
SELECT $$it's$$, $a$$$'' '' ''$1--/*$a$, $$$$, ARRAY[$$]$$] AS a$$b; SELECT $a$ open
"""


@pytest.fixture
def both(node, reference):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as store:
        for c in store, reference:
            for sql in "ROLLBACK", "DISCARD ALL", "DROP TABLE IF EXISTS t; CREATE TABLE t (n int); INSERT INTO t VALUES (1)":
                assert answer(c, sql).message is None
        yield store, reference


def same(both, sql, *params):
    ours, theirs = (answer(c, sql, *params) for c in both)
    assert ours._replace(message=None) == theirs._replace(message=None), (sql, ours.message, theirs.message)
    return ours


@pytest.mark.parametrize("dialect", ["sqlite", "postgresql"])
def test_no_statement_swallows_the_next(both, dialect):
    both[0].execute(f"SET mha.dialect = {dialect}")
    for command in COMMANDS.split(";"):
        for rest in "", "\nDELETE FROM t", "\nCOMMIT":
            for c in both:
                assert not answer(c, "BEGIN; DEALLOCATE ALL; PREPARE p (int) AS SELECT $1; DECLARE c CURSOR FOR SELECT 1; SAVEPOINT a").message
                assert answer(c, command + rest).sqlstate in (("42601", "0A000") if rest else (None,)), command + rest
                answer(c, "ROLLBACK")


def test_sqlites_transaction_statements_are_accepted(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("BEGIN IMMEDIATE; END; BEGIN DEFERRED TRANSACTION load; COMMIT TRANSACTION load; BEGIN EXCLUSIVE; ROLLBACK TRANSACTION")
        c.execute(f"BEGIN TRANSACTION IMMEDIATE; END; SET SESSION AUTHORIZATION '{c.info.user}'")


@pytest.mark.parametrize("order", ["DMY", "YMD"])
def test_the_sqlite_dialect_reads_no_date_in_another_order(node, order):  # noqa: F811
    with node.pg3(options=f"-c DateStyle=ISO,{order}") as c:
        c.execute("DROP TABLE IF EXISTS due; CREATE TABLE due (day date, note text); INSERT INTO due VALUES ('2024-02-01', '01/02/2024')")
        for sql in "SELECT '01/02/2024'::date", "SELECT note::date FROM due", "SELECT CAST('1/2/2024' AS timestamp)":
            c.execute("BEGIN; SET LOCAL DateStyle = MDY")
            assert answer(c, sql).rows and answer(c, "COMMIT") and answer(c, sql).sqlstate == "22007", sql
        assert answer(c, "UPDATE due SET day = $1", ["01/02/2024"]).sqlstate == "22007"
        assert answer(c, "SELECT day::timestamp FROM due WHERE note = $1", ["01/02/2024"]).rows == [[b"2024-02-01 00:00:00"]]


@pytest.mark.long
def test_a_stray_word_is_an_error_wherever_it_is_one_in_postgresql(both):
    def sqlstate(c, sql):
        found = answer(c, "SAVEPOINT one; " + sql).sqlstate
        c.execute("ROLLBACK TO one")
        return found
    ignored = []
    for c in both:
        c.execute("BEGIN; CREATE TABLE u (id serial PRIMARY KEY, a int); CREATE INDEX i ON t (n); CREATE TYPE e AS ENUM ('a')")
    for statement in SCHEMA_CHANGES.strip().splitlines():
        assert [sqlstate(c, statement) for c in both] == [None, None], statement
        words = statement.split()
        for sql in (" ".join(words[:i] + [stray] + words[i:]) for i in range(2, len(words) + 1) for stray in ("stray", "7")):
            if sqlstate(both[1], sql) == "42601" and sqlstate(both[0], sql) is None:
                ignored.append(sql)
    for c in both:
        c.execute("ROLLBACK")
    assert not ignored, "\n".join(ignored)


@pytest.mark.parametrize("line", SESSIONS.strip().splitlines())
def test_a_session_goes_as_in_postgresql(both, line):
    for sql in line.split("; "):
        same(both, sql)


@pytest.mark.parametrize("name, value", [("DateStyle", "SQL,DMY"), ("DateStyle", "German"), ("IntervalStyle", "sql_standard"),
                                         ("extra_float_digits", "0"),
                                         ("search_path", "tenant"), ("client_min_messages", "few"), ("default_tablespace", "fast")])
def test_a_value_that_cannot_be_honored_is_refused_on_every_path(node, both, name, value):  # noqa: F811
    for sql in f"SET {name} = '{value}'", f"SELECT set_config('{name}', '{value}', false)":
        assert answer(both[0], sql).sqlstate in ("22023", "55P02")
    with pytest.raises(Exception, match=name):
        node.pg3(options=f"-c {name}={value}")


def test_nothing_runs_from_inside_a_nested_comment(both):
    for sql in "/* a /* b */ DELETE FROM t;", "SELECT 1 /* /* */ + 1 -- */", "BEGIN /* /* */ READ ONLY -- */":
        assert answer(both[0], sql).sqlstate == "0A000"
    assert same(both, "SELECT n, '/* /*' /* a *//* b */ FROM t -- /* /*").rows


def test_client_min_messages_hides_warnings(node):  # noqa: F811
    assert node.psql("-c", "COMMIT", "-c", "SET client_min_messages = error", "-c", "COMMIT").stderr.count("WARNING") == 1


@pytest.mark.parametrize("action", ["CASCADE", "SET NULL"])
def test_a_delete_counts_and_returns_the_rows_that_its_foreign_keys_reach_first(both, action):
    for sql in ("DELETE FROM tree WHERE id < $1 RETURNING *", "DELETE FROM tree WHERE id < $1", "DELETE FROM tree WHERE id > 9 + $1 RETURNING id",
                "WITH m AS (SELECT $1::int AS id) DELETE FROM tree x USING m WHERE x.id < m.id RETURNING parent"):
        same(both, f"DROP TABLE IF EXISTS tree; CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree ON DELETE {action});"
                   "INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2), (4, 3), (5, NULL)")
        assert same(both, sql, ["4"]).message is None
        same(both, "SELECT * FROM tree ORDER BY id")
    same(both, "CREATE TABLE keeper (id int REFERENCES tree); INSERT INTO keeper VALUES (5)")
    assert same(both, "DELETE FROM tree").sqlstate == "23503"
    same(both, "DROP TABLE keeper; SELECT * FROM tree ORDER BY id")


@pytest.mark.parametrize("declared, written, sent", [
    ("timestamptz", "2024-01-01T02:00:00.000+00:00", "2024-01-01 02:00:00+00:00"),
    ("timestamptz", "2024-01-01 10:00:00+0800", "2024-01-01 02:00:00+00:00"),
    ("timestamp", "2024-01-01T02:00:00.500Z", "2024-01-01 02:00:00.5"), ("datetime", "2024-01-01T02:00:00", "2024-01-01T02:00:00"),
    ("timestamp", "2024-01-01T02:00:00+02", "2024-01-01 02:00:00+02"), ("timestamp", "soon", "soon")])
def test_the_sqlite_dialect_sends_times_in_the_layout_that_drivers_read(node, declared, written, sent):  # noqa: F811
    with node.pg3() as c:
        c.execute(f"DROP TABLE IF EXISTS job; CREATE TABLE job (at {declared}); INSERT INTO job VALUES ('{written}')")
        assert answer(c, "SELECT at, at || '' FROM job").rows == [[sent.encode(), written.encode()]]
        assert answer(c, "SELECT count(*) FROM job WHERE at = $1", [sent]).rows == [[b"1"]]


def test_a_drivers_timestamp_is_readable_in_a_datetime_column_and_in_an_expression(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("CREATE TABLE seen (at datetime)")
        answer(c, "INSERT INTO seen VALUES ($1)", ["2024-01-01T02:00:00.000+00:00"])
        assert answer(c, "SELECT at, max(at) FROM seen").rows == [[b"2024-01-01 02:00:00"] * 2]


def test_a_statement_that_is_too_long_fails_and_the_session_goes_on(both):
    long = "x" * (17 << 20)
    for sql, params in (f"SELECT '{long}'", None), (f"SELECT '{long}'", []), ("SELECT $1", [long]):
        assert answer(both[0], sql, params).sqlstate == "54000"
        same(both, "SELECT * FROM t")


def test_the_shell_finds_the_stores_statement_ends(node, tmp_path):  # noqa: F811
    (tmp_path / "script").write_text(r"SELECT E'Bob\'s; 1' AS a; SELECT $x$Bob's; 2$x$ AS a;")
    said = subprocess.check_output([BIN / "mha-shell", "--sql-host", node.run, "sql", "--file", tmp_path / "script"], text=True)
    assert "Bob's; 1" in said and "Bob's; 2" in said


@pytest.mark.parametrize("dialect", ["sqlite", "postgresql"])
def test_a_write_to_a_view_needs_a_trigger(node, dialect):  # noqa: F811
    writes = ("INSERT INTO shown VALUES (2)", "UPDATE shown SET id = 3", "DELETE FROM shown")
    with node.pg3(options="-c mha.dialect=sqlite") as owner, node.pg3(options=f"-c mha.dialect={dialect}") as c:
        owner.execute("CREATE TABLE hidden (id integer); INSERT INTO hidden VALUES (1); CREATE VIEW shown AS SELECT id FROM hidden")
        owner.execute("CREATE TRIGGER passes INSTEAD OF INSERT ON shown BEGIN INSERT INTO hidden VALUES (new.id); END")
        assert c.execute(writes[0] + " RETURNING id").fetchall() == [(2,)]
        for refused in writes[1:], writes:
            for sql in refused:
                with pytest.raises(psycopg.Error, match="is a view"):
                    c.execute(sql + " RETURNING id")
            owner.execute("DROP TRIGGER IF EXISTS passes")
        assert c.execute("SELECT id FROM hidden").fetchall() == [(1,), (2,)]
        owner.execute("DROP VIEW shown; DROP TABLE hidden")
