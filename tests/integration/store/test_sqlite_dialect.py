"""The sqlite dialect keeps SQLite's meaning and the spelling of values, but PostgreSQL's notation is exact or refused."""
import datetime
import json
import subprocess

import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer
from storenode import BIN, NEEDS_STORED

pytestmark = NEEDS_STORED

UUID = "550e8400-e29b-41d4-a716-446655440000"


@pytest.fixture
def c(node):  # noqa: F811
    with node.pg3() as connection:
        connection.execute("DROP TABLE IF EXISTS vm")
        connection.execute("DROP VIEW IF EXISTS _mha_normalized")
        connection.execute("CREATE TABLE vm (id INTEGER PRIMARY KEY, name text, up boolean DEFAULT 'true', at timestamptz, day date, key uuid,"
                           " doc jsonb, data bytea, seen DATETIME, raw BLOB)")
        yield connection


def rows(c, sql, params=None, types=None):
    result = answer(c, sql, params, types)
    assert result.message is None, sql
    return [[value and value.decode() for value in row] for row in result.rows]


def ids(c, condition, params=None):
    return [int(row[0]) for row in rows(c, f"SELECT id FROM vm WHERE {condition} ORDER BY id", params)]


def normalize(node, *args):  # noqa: F811
    return subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "-f", "json", "store", "normalize", *args], capture_output=True, text=True)


SPELLINGS = [("timestamp", "2024-01-01T10:00:00"), ("timestamptz", "2024-01-01T10:00:00+08:00"), ("timestamptz", "2024-01-01 10:00:00+08"),
             ("timestamptz", "2024-1-1 10:00+0800"), ("date", "2024-1-2"), ("time", "9:05"), ("uuid", UUID.upper()), ("jsonb", '{"b":1,"a":2}')]


@pytest.mark.parametrize("declared, value", SPELLINGS + [("boolean", "t"), ("bytea", "\\x00ff")])
def test_keys_meet_the_rows_of_a_released_version(c, declared, value):
    c.execute(f"DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS old; CREATE TABLE old (k {declared}, n int, UNIQUE (k));"
              f"CREATE TABLE child (k {declared} REFERENCES old (k))")
    rows(c, f"INSERT INTO old VALUES ('{value}' || '', 1)")  # an expression is stored as it is, like a literal in 0.1.0
    forms = [(f"'{value}'", None, None), ("$1", [value], [25])] + [(f"'{value}'::{declared}", None, None)] * ((declared, value) in SPELLINGS)
    for form, params, types in forms:
        rows(c, f"INSERT OR REPLACE INTO old VALUES ({form}, 2)", params, types)
        rows(c, f"INSERT INTO old VALUES ({form}, 0) ON CONFLICT (k) DO UPDATE SET n = 3", params, types)
        assert answer(c, f"INSERT INTO old VALUES ({form}, 4)", params, types).sqlstate == "23505"
        rows(c, f"INSERT INTO child VALUES ({form})", params, types)
        assert rows(c, f"SELECT n FROM old WHERE k = {form}", params, types) == rows(c, "SELECT n FROM old") == [["3"]]
    c.execute("DROP TABLE child; DROP TABLE old")


@pytest.mark.parametrize("declared, value", SPELLINGS + [("date", "2024-01-02 10:30:00"), ("timestamp", "2024-01-01T10:00:00+02:00")])
def test_a_value_is_found_by_the_literal_that_wrote_it(c, declared, value):
    c.execute(f"DROP TABLE IF EXISTS w; CREATE TABLE w (k {declared}, name text)")
    v = f"'{value}'"
    rows(c, f"INSERT INTO w VALUES ({v}, {v})")
    rows(c, "INSERT INTO w VALUES ($1, $1)", [value], [25])
    c.execute(f"CREATE VIEW found AS SELECT * FROM w WHERE k = {v}")
    for source in ["found"] + [f"w WHERE {condition}" for condition in (f"k = {v}", f"k >= {v} AND k <= {v}", f"(k, 1) = ({v}, 1)", "name = k",
                                                                        f"CASE k WHEN {v} THEN 1 END", f"coalesce(k, '') = {v}", f"k LIKE {v}")]:
        assert rows(c, f"SELECT count(*) FROM {source}") == [["2"]], source
    c.execute("DROP VIEW found; DROP TABLE w")


def test_copy_keeps_an_iso_timestamp_until_the_database_is_normalized(node, c):  # noqa: F811
    for expected in "2024-01-01T10:00:00+08:00", "2024-01-01 02:00:00+00:00":
        with c.cursor().copy("COPY vm (at) FROM STDIN") as copy:
            copy.write("2024-01-01T10:00:00+08:00\n")
        assert rows(c, "DELETE FROM vm RETURNING at || ''") == [[expected]]
        assert normalize(node, "apply").returncode == 0


def test_a_boolean_is_converted_unless_the_schema_spells_it(c):
    c.execute("CREATE TABLE flag (id INTEGER PRIMARY KEY, a boolean DEFAULT 't' CHECK (a IN ('t', 'f')), b boolean DEFAULT 't')")
    rows(c, "INSERT INTO flag VALUES (1, 't', 't'), (2, 't', 't' || '')")
    rows(c, "INSERT INTO flag VALUES (3, $1, $2)", ["t", "t"], [25, 25])
    rows(c, "INSERT INTO flag (id) VALUES (4)")
    assert rows(c, "SELECT quote(a) || quote(b) FROM flag ORDER BY id") == [["'t'1"], ["'t''t'"], ["'t'1"], ["'t'1"]]
    assert rows(c, "SELECT count(*) FROM flag WHERE a = 't' AND b = 't' AND b = $1 AND b IN ($2)", ["t", "t"], [25, 25]) == [["4"]]
    c.execute("DROP TABLE flag")


def test_normalizing_loses_no_time_and_no_offset(node, c):  # noqa: F811
    c.execute("CREATE TABLE exact (d date, s timestamp)")
    insert = "INSERT INTO exact VALUES ('2024-01-02 10:30:00', '2024-01-01T10:00:00+02:00')"
    rows(c, insert)
    assert normalize(node, "apply").returncode == 0
    rows(c, insert)
    assert rows(c, "SELECT d || '', datetime(s) FROM exact") == [["2024-01-02 10:30:00", "2024-01-01 08:00:00"]] * 2
    c.execute("DROP TABLE exact")


def test_a_normalized_database_stores_literals_defaults_and_parameters_in_one_form(node, c):  # noqa: F811
    assert normalize(node, "apply").returncode == 0
    written = ["yes", "2024-01-01T10:00:00.500+08:00", "2024-2-9", "{" + UUID.upper() + "}", '{"b":1, "a":2}', "\\x00ff", "2024-01-01T10:00Z"]
    columns = ["up", "at", "day", "key", "doc", "data", "seen"]
    insert = f"INSERT INTO vm (id, {', '.join(columns)}) VALUES "
    rows(c, insert + "(1, " + ", ".join(f"'{v}'" for v in written) + ")")
    rows(c, insert + "(2, $1, $2, $3, $4, $5, $6, $7)", written, [25] * 7)
    rows(c, insert + "(3, $1, $2, $3, $4, $5, $6, $7)", written, [0] * 6 + [25])
    rows(c, "INSERT INTO vm (id) VALUES (4)")
    rows(c, "UPDATE vm SET " + ", ".join(f"{name} = '{v}'" for name, v in zip(columns[1:], written[1:])) + " WHERE id = 4")
    assert rows(c, "SELECT DISTINCT " + ", ".join(f"quote({name})" for name in columns) + " FROM vm") == [
        ["1", "'2024-01-01 02:00:00.5+00:00'", "'2024-02-09'", f"'{UUID}'", """'{"a": 2, "b": 1}'""", "X'00FF'", "'2024-01-01T10:00Z'"]]
    for name, value in zip(columns, written):
        assert ids(c, f"{name} = '{value}'") == ids(c, f"{name} IN ('{value}', 'other')") == [1, 2, 3, 4], name
    rows(c, "INSERT INTO vm (id, up, at, raw) VALUES (5, 'maybe', 1700000000, '\\x00')")
    assert rows(c, "SELECT quote(up), quote(at), quote(raw) FROM vm WHERE id = 5") == [["'maybe'", "1700000000", "'\\x00'"]]


def test_rows_of_a_released_version_compare_as_instants_and_can_be_normalized(c):
    old = ["2024-01-01T02:00:00.25Z", "2024-01-01 10:00:00.250+08:00", "2023-12-31T23:00:00-05:00", "2024-01-01 02:00:00", "soon"]
    for n, value in enumerate(old):
        rows(c, f"INSERT INTO vm (id, at, up) VALUES ({n}, '{value}' || '', 't' || '')")  # an expression is stored as it is
    c.execute("CREATE INDEX vm_at ON vm (at)")
    for _ in ("before", "after"):
        assert ids(c, "at = '2024-01-01 02:00:00.25'") == ids(c, "$1 = at", ["2024-01-01T03:00:00.25+01"]) == [0, 1]
        assert ids(c, "at < '2024-01-01T03:00Z'") == ids(c, "at BETWEEN '2024-01-01' AND '2024-01-01 03:00'") == [0, 1, 3]
        assert ids(c, "'2024-01-01 02:00:00' < at") == [0, 1, 2, 4]
        assert ids(c, "at < now()") == [0, 1, 2, 3] and ids(c, "NOT (at < NULL)") == []
        assert ids(c, "up = 't'") == [0, 1, 2, 3, 4]
        assert "vm_at" in str(rows(c, "EXPLAIN QUERY PLAN SELECT * FROM vm WHERE at = '2024-01-01'"))
        c.execute("UPDATE vm SET at = mha_normalize(at, 'timestamptz'), up = mha_normalize(up, 'boolean')")
    assert rows(c, "SELECT count(DISTINCT at), sum(up) FROM vm") == [["4", "5"]]
    ago = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=8))) - datetime.timedelta(seconds=5)
    rows(c, f"INSERT INTO vm (id, at) VALUES (9, '{ago.isoformat()}'::timestamptz)")
    assert ids(c, "at < now() AND at > datetime('now', '-1 hour')") == [9]


@pytest.mark.parametrize("expression, expected", [
    ("CAST('2024-01-01 10:00+08' AS timestamp with time zone)", "2024-01-01 02:00:00+00:00"), (f"CAST(upper('{UUID}') AS uuid)", UUID),
    ("CAST(CASE WHEN id THEN '{\"k\":1}' END AS jsonb)", '{"k": 1}'), ("CAST(at AS date)", "2024-01-01"), ("at::date", "2024-01-01"),
    ("CAST('true' AS boolean)", "t"), ("up::text", "true"), ("2.7::int", "3"), ("(id + 0.005)::numeric(5,2)", "1.01"), ("name::varchar(2)", "we"),
    ("'a\\001'::bytea", "\\x6101"), ("'36 hours'::interval", "36:00:00"), ("name ILIKE 'WEB\\_%'", "1"), ("'webx1' ILIKE 'WEB\\_%'", "0"),
    ("CAST('12abc' AS INTEGER)", "12"), ("name LIKE 'WEB%'", "1"), ("1 / 0", None), ("name = \"web_1\"", "1"), ("date(\"now\") > '2020'", "1"),
    ("name::int", "22P02"), ("'maybe'::bool", "22P02"), ("'2024-02-30'::date", "22008"), ("now() - '1 day'::interval", "0A000"),
    ("now() - 1", "0A000"),
    ("at + '1 day'", "0A000"), ("doc - 'k'", "0A000"), ("doc || '{\"a\": 1}'", "0A000"), ("name ~~ 'WEB%'", "42601"), ("mha_pg_rows()", "42883"),
])
def test_expressions(c, expression, expected):
    rows(c, "INSERT INTO vm (id, name, at, doc) VALUES (1, 'web_1', '2024-01-01 02:00Z', '{\"k\": 1}')")
    result = answer(c, f"SELECT {expression} FROM vm")
    assert (result.sqlstate or (result.rows[0][0] and result.rows[0][0].decode())) == expected, result.message


def test_a_rewritten_column_keeps_its_name_and_a_stored_cast_is_refused(c):
    assert answer(c, "SELECT up = 't' FROM vm").columns == [(b"up = 't'", 20)]
    assert answer(c, "CREATE VIEW v AS SELECT CAST(name AS uuid) FROM vm").sqlstate == "0A000"


@pytest.mark.parametrize("condition", ["\"nmae\" <> 'keep'", "'keep' != \"nmae\"", "\"nmae\" NOT IN ('keep')", "\"nmae\" IS NOT NULL", "NOT \"pu\"",
                                       "\"nmae\" NOT LIKE 'k%'", "lower(\"nmae\") <> lower('keep')", "\"nmae\"::text <> 'keep'", "(\"di\" > -1)",
                                       "\"nmae\" <> $1", "id IN (SELECT id FROM vm WHERE \"nmae\" > '')"])
def test_a_misspelt_quoted_column_is_an_error(c, condition):
    rows(c, "INSERT INTO vm (name) VALUES ('keep'), (\"other\")")
    assert answer(c, f"DELETE FROM vm WHERE {condition}", ["keep"] * ("$1" in condition)).sqlstate == "42703"
    assert ids(c, "\"name\" <> ''") == [1, 2]


def test_the_shell_lists_and_normalizes_older_rows(node, c):  # noqa: F811
    rows(c, "INSERT INTO vm (id, up, at, seen) VALUES (1, 't' || '', '2024-01-01T08:00+08:00' || '', "
            "'2024-01-01T00:00'), (2, 'odd', '2024-01-01 00:00:00+00:00', NULL)")
    c.execute("CREATE UNIQUE INDEX vm_at ON vm (at)")
    assert [(found["column"], found["rows"]) for found in json.loads(normalize(node).stdout)["columns"]] == [("up", 1), ("at", 1)]
    refused = normalize(node, "apply")
    assert refused.returncode != 0 and "nothing was changed" in refused.stdout + refused.stderr and ids(c, "up") == []
    c.execute("DROP INDEX vm_at")
    assert normalize(node, "apply").returncode == 0
    assert json.loads(normalize(node).stdout)["columns"] == []
    assert ids(c, "up") == [1] and rows(c, "SELECT count(DISTINCT at), max(seen) FROM vm") == [["1", "2024-01-01T00:00"]]
