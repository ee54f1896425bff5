"""What a trigger, view or default stores or shows has PostgreSQL's value, also after a change of the schema."""
import psycopg
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED


def outcome(connection, sql):
    answer(connection, "BEGIN")
    got = answer(connection, sql)
    answer(connection, "ROLLBACK")
    return got.sqlstate or got.rows


def error_of(connection, sql):
    with pytest.raises(psycopg.Error) as caught, connection.transaction():
        connection.execute(sql)
    return caught.value.diag


TABLES = """CREATE TABLE source (id int, at timestamptz, plain timestamp, written text);
    CREATE TABLE copy (id int, twice int GENERATED ALWAYS AS (id * 2) STORED, v {kind}, note text, UNIQUE (id));
    INSERT INTO copy (id) VALUES (1);"""
ROW = "INSERT INTO source VALUES (1, '2024-02-09 10:00:00.123456Z', '2024-02-09 10:00:00.5', '2024-02-09T10:00:00.250Z');"
WRITES = ["UPDATE copy SET note = 'a', v = {} WHERE id = new.id", "SELECT 1; INSERT INTO copy (v, id) VALUES ({}, 2)",
          "INSERT INTO copy VALUES (2, {}, 'a')", 'REPLACE INTO "copy" (id, v) SELECT 1, {} AS v FROM source',
          "INSERT INTO copy (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET v = {}"]
TIMES = ["timestamptz", "timestamp", "date", "time"]


def trigger(kind, write):
    return TABLES.format(kind=kind) + f"CREATE TRIGGER t AFTER INSERT ON source BEGIN {write}; END;" + ROW


@pytest.mark.parametrize("kind", TIMES)
@pytest.mark.parametrize("write", WRITES)
def test_the_time_that_a_trigger_stores_is_found_again(store, kind, write):  # noqa: F811
    for value in "current_timestamp", "now()", "datetime('now', '+1 day')", "strftime('%Y-%m-%dT%H:%M:%fZ', 'now')":
        with store.transaction(force_rollback=True):
            assert answer(store, trigger(kind, write.format(value))).message is None
            seen = store.execute("SELECT v FROM copy WHERE v IS NOT NULL").fetchone()
            for condition in "v = %s", "v IN (%s, NULL)", "v = ANY (ARRAY[%s])":
                assert store.execute(f"SELECT count(*) FROM copy WHERE {condition}", seen).fetchone() == (1,), (value, condition)


@pytest.mark.parametrize("kind, value", [*((kind, value) for kind in TIMES for value in ("new.at", "new.plain", "(SELECT max(at) FROM source)")),
                                         ("timestamptz", "'2024-02-09 18:00+08'"), ("boolean", "'yes'"), ("jsonb", """'{"b":1,"a":2}'"""),
                                         ("uuid", "'A0EEBC999C0B4EF8BB6D6BB9BD380A11'"), ("timestamptz", "NULL"), ("text", "new.written")])
def test_a_trigger_stores_what_postgresql_assigns(store, reference, kind, value):  # noqa: F811
    assigned = TABLES.format(kind=kind) + ROW + f"UPDATE copy SET v = {value} FROM source new;"
    query = f"SELECT v, v = v::text::{kind} FROM copy WHERE v IS NOT NULL"
    for write in WRITES:
        assert outcome(store, trigger(kind, write.format(value)) + query) == outcome(reference, assigned + query), write


@pytest.mark.parametrize("items", ["max(id) + 1, max(plain), 'a'", "DISTINCT 2, plain, 'a'", "2, lag(plain, 0) OVER (), written"])
def test_a_trigger_converts_aggregates_and_windows(store, items):  # noqa: F811
    sql = trigger("timestamptz", f"INSERT INTO copy SELECT {items} FROM source")
    assert outcome(store, sql + "SELECT id FROM copy WHERE v = '2024-02-09 10:00:00.5Z'") == [[b"2"]]


def test_a_trigger_can_copy_whole_rows(store):  # noqa: F811
    for items in "*", "source.*":
        sql = f"""CREATE TABLE source (at timestamptz, d date); CREATE TABLE copy (at timestamptz, d date);
            CREATE TRIGGER t AFTER INSERT ON source BEGIN INSERT INTO copy SELECT {items} FROM source; END;
            INSERT INTO source VALUES (now(), current_date); SELECT count(*) FROM copy NATURAL JOIN source"""
        assert outcome(store, sql) == [[b"1"]]


def test_a_trigger_is_converted_once_and_only_for_typed_tables(store):  # noqa: F811
    text = "SELECT sql FROM sqlite_master WHERE name = 't'"
    with store.transaction(force_rollback=True):
        answer(store, trigger("timestamptz", "UPDATE copy SET v = new.plain; UPDATE copy SET v = current_timestamp"))
        first, = store.execute(text).fetchone()
        assert answer(store, f"DROP TRIGGER t; {first}; {text}").rows == [[first.encode()]]
    plain = "CREATE TRIGGER t AFTER INSERT ON old BEGIN UPDATE old SET at = current_timestamp; END"
    assert outcome(store, f"SET LOCAL mha.dialect = sqlite; CREATE TABLE old (at timestamptz); {plain}; {text}") == [[plain.encode()]]


@pytest.mark.parametrize("query, may_refuse", [
    ("SELECT 1.50 c, 2.0 d, -0.10 e, 0.00 f, 1.5 g, 100::numeric h, '1.10'::numeric i, 1.0e-1 j", False),
    ("SELECT 1.50 c UNION ALL SELECT 2.5", True), ("SELECT * FROM (SELECT 1.50 c) s", True), ("VALUES (1.50), (2.0)", True),
    ("SELECT coalesce(1.50, 2.0) c", True), ("SELECT (SELECT 1.50) c", True)])
def test_a_view_keeps_the_zeros_of_a_constant(store, reference, query, may_refuse):  # noqa: F811
    sql = f"CREATE VIEW v AS {query}; SELECT * FROM v"
    assert outcome(store, sql) in [outcome(reference, sql), *["0A000"] * may_refuse]


@pytest.mark.parametrize("kind", ["date", "timestamp", "timestamptz(3)"])
@pytest.mark.parametrize("default", ["'2024-01-01 00:00'", "'2024-01-01 00:00'::timestamptz", "timestamptz '2024-01-01' + interval '1 hour'"])
def test_a_default_keeps_its_instant_when_the_type_changes(store, reference, kind, default):  # noqa: F811
    sql = f"""SET LOCAL TIME ZONE 'Asia/Tokyo'; CREATE TABLE t (id int, g timestamptz DEFAULT {default}); SET LOCAL TIME ZONE '{{}}';
        ALTER TABLE t ALTER g TYPE {kind}; INSERT INTO t (id) VALUES (1) RETURNING g"""
    assert outcome(store, sql.format("Asia/Tokyo")) == outcome(reference, sql.format("Asia/Tokyo"))
    sql = sql.format("America/Los_Angeles")
    assert outcome(store, sql) == ("42804" if "+" in default else outcome(reference, sql))


def test_a_key_is_widened_before_the_columns_that_refer_to_it(store, reference):  # noqa: F811
    sql = """CREATE TABLE p (c varchar(2) PRIMARY KEY, n bigint UNIQUE); INSERT INTO p VALUES ('a', 1);
        CREATE TABLE r (n int REFERENCES p (n) ON UPDATE CASCADE, c varchar(2) REFERENCES p ON UPDATE CASCADE,
                        d varchar(3) REFERENCES p ON UPDATE CASCADE);
        INSERT INTO r VALUES (1, 'a', 'a');"""
    for change in "ALTER TABLE p ALTER c TYPE varchar(4);", "ALTER TABLE r ALTER c TYPE varchar(4);", "ALTER TABLE r ALTER d TYPE text;":
        sql += change
        for last in (*(f"UPDATE p SET c = '{key}'; SELECT * FROM r" for key in ("äö", "abc", "abcd")),
                     "SELECT conname::text FROM pg_constraint WHERE connamespace = 2200"):
            assert outcome(store, sql + last) == outcome(reference, sql + last), sql + last


@pytest.mark.parametrize("call", ["setval('t_id_seq', (SELECT max(id) + 6 FROM t)) > 0",
                                  "coalesce(setval('t_id_seq', (SELECT max(id) + 6 FROM t)), 0)",
                                  "setval('t_id_seq', (SELECT max(id) + 6 FROM t)) IS NULL", "0 * setval('t_id_seq', (SELECT max(id) + 6 FROM t))",
                                  "coalesce(0, setval('t_id_seq', (SELECT max(id) + 6 FROM t)))"])
def test_the_result_of_setval_can_meet_literals(store, reference, call):  # noqa: F811
    sql = f"CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t VALUES (DEFAULT); SELECT {call};"
    for last in "", "SELECT nextval('t_id_seq')":
        assert outcome(store, sql + last) == outcome(reference, sql + last)


@pytest.mark.parametrize("table", ["Hosts", "Action"])
def test_a_keyword_of_sqlite_keeps_its_rules_when_its_table_is_altered(store, table):  # noqa: F811
    sql = f"SET LOCAL mha.dialect = sqlite; CREATE TABLE {table} (Key text); SET LOCAL mha.dialect = postgresql;"
    for change in "ADD w int", "ALTER key SET NOT NULL", "ADD UNIQUE (key)":
        sql += f"ALTER TABLE {table} {change};"
        assert outcome(store, sql + f"INSERT INTO {table} (key) VALUES ('a'); SELECT key, \"Key\" FROM {table}") == [[b"a", b"a"]]
    assert outcome(store, sql + f'ALTER TABLE {table} RENAME key TO "Index"; SELECT index FROM {table}') == "42703"


@pytest.mark.parametrize("sql, name", [
    ("SELECT * FROM hosts", "Hosts"), ("DELETE FROM hosts", "Hosts"), ('SELECT hostname FROM "Hosts"', "hostName"),
    ('SELECT h.hostname FROM "Hosts" h', "hostName"), ('SELECT (SELECT hostname) FROM "Hosts"', "hostName"),
    ('UPDATE "Hosts" SET hostname = NULL', "hostName"), ('INSERT INTO "Hosts" (hostname) VALUES (NULL)', "hostName")])
def test_an_error_names_the_other_spelling(store, reference, sql, name):  # noqa: F811
    sql = 'CREATE TABLE "Hosts" ("hostName" text);' + sql
    error = error_of(store, sql)
    assert error.sqlstate == outcome(reference, sql)
    assert f'"{name}"' in error.message_hint


def test_a_refused_cascade_names_both_tables(store):  # noqa: F811
    sql = "CREATE TABLE p (c char(3) PRIMARY KEY); CREATE TABLE r (c char(2) REFERENCES p ON UPDATE CASCADE)"
    assert '"r"."c" and "p"."c"' in error_of(store, sql).message_primary


@pytest.mark.parametrize("search", ["ff WHERE ff MATCH 'x'", "ff('x')", "ff WHERE ff = 'x'", "ff WHERE a MATCH 'x' ORDER BY rank"])
def test_a_full_text_search_names_the_dialect_that_has_it(store, search):  # noqa: F811
    sql = "CREATE VIRTUAL TABLE ff USING fts5(a); INSERT INTO ff VALUES ('x y'), ('z'); {} SELECT a FROM " + search
    assert "SET mha.dialect = 'sqlite'" in error_of(store, sql.format("")).message_hint
    assert outcome(store, sql.format("SET LOCAL mha.dialect = 'sqlite';")) == [[b"x y"]]
