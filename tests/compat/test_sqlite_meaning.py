"""What a release has stored keeps its meaning, although those up to 0.3 used their host's SQLite."""
import contextlib
import json
import random
import re
import sqlite3

import pytest

import released
from sqlclient import value
from sqlfixtures import node, node_survives  # noqa: F401
from storecluster import store_cluster
from storenode import REPO

# As SQLite 3.40.1 of Debian 12 answers.
ANSWERS = {
    "0.1 + 0.2": "0.3", "json_array(0.1 + 0.2, 1 / 3.0)": "[0.3,0.333333333333333]", "printf('%s', 0.1 + 0.2)": "0.3",
    "round(2.675, 2)": "2.68", "round(-1.005, 2)": "-1.01", "printf('%.2f', 26.145)": "26.15", "round(2.67499999, 2)": "2.67",
    "unixepoch('2024-01-31 10:00:59.9996')": "1706695260", "datetime('2024-01-31 24:00:00')": "2024-01-31 24:00:00",
    "'[5,6]' ->> '1'": "6", """'{"a":{"b":[7]}}' ->> 'a.b[0]'""": "7", "'[]' ->> ''": None, "json_valid(NULL)": "0",
    "soundex('Robert')": "R163", "x'61' LIKE 'a'": "0", "sqrt(4)": "2.0",
    "SELECT json_array(sum(value), total(value), avg(value)) FROM json_each('[1e20,1.0,-1e20]')": "[0.0,0.0,0.0]"}


def test_expressions_keep_their_values(node):  # noqa: F811
    with node.pg3() as c:
        assert {sql: value(c, f"SELECT CAST(({sql}) AS text)") for sql in ANSWERS} == ANSWERS


def test_amounts_are_rounded_as_decimal_numbers(node):  # noqa: F811
    mills = random.Random(1).sample(range(5, 10**9, 10), 2000)
    with node.pg3() as c:
        assert value(c, "SELECT count(*) FROM json_each(%s) WHERE round(value / 1000.0, 2) = (value + 5) / 1000.0", str(mills)) == len(mills)


def test_debians_options_and_older_notation_are_available(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("CREATE VIRTUAL TABLE f4 USING fts4(a); CREATE VIRTUAL TABLE f5 USING fts5(a); CREATE VIRTUAL TABLE r USING rtree(id, x, y)")
        c.execute("INSERT INTO f4 VALUES ('a b'), ('a c'), ('d')")
        assert value(c, "SELECT count(*) FROM f4 WHERE a MATCH 'a NOT (b OR d)'") == 1
        # Debian 13's SQLite accepts the NULL.
        c.execute("CREATE TABLE o (j CHECK (json_valid(j))); INSERT INTO o VALUES (NULL), ('1'), ('2'); CREATE VIEW v AS SELECT j FROM o")
        assert c.execute("DELETE FROM o ORDER BY j LIMIT 1").rowcount == 1
        assert len(c.execute("SELECT rowid FROM v").fetchall()) == 2
        assert value(c, "SELECT count(*) FROM dbstat WHERE name = 'o'") == 1
        c.execute("CREATE TRIGGER no BEFORE DELETE ON o BEGIN SELECT RAISE(ABORT, forbidden); END")
        assert value(c, "DELETE FROM o") == "P0001"


def test_a_union_keeps_the_types_of_its_first_select(node):  # noqa: F811
    with node.pg3() as c, node.pg3(options="-c mha.dialect=postgresql") as postgresql:
        c.execute("CREATE TABLE unit (id INTEGER, up INTEGER, name TEXT); INSERT INTO unit VALUES (1, NULL, 'a'), (2, 1, '007');"
                  "CREATE VIEW total AS SELECT id, name FROM unit UNION ALL SELECT sum(id), max(name) FROM unit;"
                  "CREATE VIEW mixed AS SELECT id FROM unit UNION ALL SELECT name FROM unit")
        assert postgresql.execute("SELECT * FROM total WHERE name = 'a'").fetchall() == [(1, "a"), (3, "a")]
        assert value(c, "WITH RECURSIVE tree AS (SELECT id, id AS root FROM unit UNION ALL SELECT u.id, root FROM unit u JOIN tree ON up = tree.id)"
                        " SELECT count(*) FROM tree WHERE root = '1'") == 2
        assert value(c, "SELECT type FROM pragma_table_info('mixed')") == "INTEGER"
        assert value(c, "WITH m AS MATERIALIZED (SELECT id FROM mixed) SELECT group_concat(id) FROM m") == "1,2,a,007"


JSON_CALLS = ["json(@)", "json_valid(@)", "json_type(@)", "@ -> '$'", "@ ->> '$'", "json_extract(@, '$')", "json_array_length(@)",
              "json_set(@, '$.a', 1)", "json_insert(@, '$[#]', 1)", "json_replace(@, '$.a', 1)", "json_remove(@, '$.a')", "json_patch('{}', @)",
              "json_patch(@, '{}')", "json_error_position(@)", "json_pretty(@)", "json(jsonb(@))", "(SELECT group_concat(atom) FROM json_each(@))",
              "(SELECT group_concat(atom) FROM json_tree(@))"]


def test_json_text_in_a_blob_is_read_as_text(node):  # noqa: F811
    texts = [*map(str, range(10000)), *(f"{n / 10:.1f}" for n in range(1000)), "7.25", "51e3", "9e-1", "712 ", "912\n", "[\n7.5]", "[\t912]"]
    with node.pg3() as c:
        c.execute("CREATE TABLE setting (t TEXT, b BLOB CHECK (json_valid(b)))")
        c.execute("INSERT INTO setting SELECT value, CAST(value AS BLOB) FROM json_each(%s)", [json.dumps(texts)])
        for call in JSON_CALLS:
            of_blob, of_text = (call.replace("@", column) for column in "bt")
            assert value(c, f"SELECT group_concat(t) FROM setting WHERE {of_blob} IS NOT {of_text}") is None, call
        assert value(c, "SELECT json_extract(CAST('912' || char(0) AS BLOB), '$') || ''") == "912"
        assert value(c, "SELECT json_array(CAST('3600' AS BLOB))") == value(c, "SELECT json_array(CAST('1500' AS BLOB))")  # an error


def test_jsonb_is_not_taken_for_text(node):  # noqa: F811
    texts = [*map(str, range(1000)), *(f'"{n}"' for n in range(1000)), "1.5", "1e3", '".25"', '"12 "', '["",".5]"]', "[1,2]"]
    with node.pg3() as c:
        for call in ("jsonb(value)", "jsonb_set('0', '$', json(value))", "jsonb_patch('0', value)", "jsonb_remove(value, '$.a')"):
            wrong = f"json({call}) IS NOT value OR json_array({call}) IS NOT '[' || value || ']' OR NOT json_valid({call}, 8)"
            assert value(c, f"SELECT group_concat(value) FROM json_each(%s) WHERE {wrong}", json.dumps(texts)) is None, call


OBJECTS = """CREATE TABLE vm (id INTEGER PRIMARY KEY, size REAL); INSERT INTO vm VALUES (1, 1), (2, 2.5), (4, 4);
    CREATE TABLE host (name TEXT PRIMARY KEY); INSERT INTO host VALUES ('h1'), ('007'), ('3'), ('4');
    CREATE TABLE tag (n INTEGER PRIMARY KEY, t TEXT, i INTEGER, indexed TEXT); CREATE INDEX by_object ON tag (indexed);
    INSERT INTO tag (t, i, indexed) SELECT value, value, value FROM json_each('[1, 2, "h1", 9, 7, "007", 3, 4, "01", 2.5]');
    CREATE VIEW object AS SELECT id AS x FROM vm UNION ALL SELECT name FROM host;"""


@pytest.fixture(scope="module")
def objects(node):  # noqa: F811
    with node.pg3() as c:
        c.execute(OBJECTS)
        yield c


def test_a_union_of_numbers_and_text_compares_with_affinity_and_keeps_its_values(objects):
    c = objects
    for orphans in ("tag WHERE t NOT IN (SELECT x FROM object)", "tag LEFT JOIN object ON x = t WHERE x IS NULL",
                    "tag WHERE NOT EXISTS (SELECT 1 FROM object WHERE t = x)"):
        assert sorted(c.execute(f"SELECT t FROM {orphans}")) == [("2.5",), ("9",)], orphans
    c.execute("CREATE TABLE copied AS SELECT x FROM object; CREATE TABLE inserted (x); INSERT INTO inserted SELECT x FROM object")
    for source in ("object", "copied", "inserted", "stored", "tag CROSS JOIN object ON x = t AND n <> 6", "tag LEFT JOIN stored ON x = i AND n <> 6"):
        query = f"WITH stored AS MATERIALIZED (SELECT x FROM object) SELECT quote(x) FROM {source} WHERE x LIKE '%7'"
        assert c.execute(query).fetchall() == [("'007'",)], source
    assert value(c, "SELECT count(*) FROM object WHERE x = '007' AND length(x) = 3") == 1
    assert value(c, "SELECT count(*) FROM (SELECT CAST(id AS TEXT) AS x FROM vm UNION SELECT name || '' FROM host) WHERE x = 3") == 1


ARMS = [("id AS x FROM vm", "name AS x FROM host"), ("size AS x FROM vm", "name AS x FROM host"), ("id + 0 AS x FROM vm", "name AS x FROM host"),
        ("id AS x FROM vm", "'3' AS x")]
# $ is the compound query, and @ the other operand.
WITH_COLUMNS = [
    "tag WHERE @ IN (SELECT x FROM $)", "tag WHERE @ NOT IN (SELECT x FROM vm, $)", "tag WHERE (@, 1) IN (SELECT x, 1 FROM $)", "tag JOIN $ ON x = @",
    "tag LEFT JOIN $ ON @ = x WHERE x IS NULL", "$ LEFT JOIN tag ON x = @", "$ FULL JOIN tag ON x = @", "tag, $ WHERE CASE x WHEN @ THEN 1 END",
    "tag WHERE NOT EXISTS (SELECT 1 FROM $ WHERE @ = x)", "tag, $ WHERE x < @", "(SELECT n, @ AS x FROM tag) JOIN $ USING (x)",
    "(SELECT 1 AS n), $ WHERE x IN (SELECT @ FROM tag)"]
WITH_CONSTANTS = ["$ WHERE x = @", "$ WHERE @ <> x", "$ WHERE x NOT IN (@, 99)", "$ WHERE x > @"]


@pytest.mark.skipif(sqlite3.sqlite_version != "3.40.1", reason="compares with the SQLite of Debian 12")
def test_a_compound_query_of_numbers_and_text_matches_the_rows_that_it_matched_in_3_40(objects):
    forms = [f"SELECT count(*) || ' ' || total(1 << n) FROM {form}".replace("@", column) for form in WITH_COLUMNS for column in ("t", "i", "indexed")]
    forms += [f"SELECT '' || count(*) FROM {form}".replace("@", constant) for form in WITH_CONSTANTS for constant in ("1", "'1'", "7", "'007'")]
    compounds = [f"SELECT {first} {operator} SELECT {second}" for pair in ARMS for first, second in (pair, pair[::-1])
                 for operator in ("UNION ALL", "UNION", "EXCEPT", "INTERSECT")]
    with contextlib.closing(sqlite3.connect(":memory:")) as old:
        old.executescript(OBJECTS + "PRAGMA automatic_index = OFF")  # with one, its correlated subqueries lose rows
        for n, compound in enumerate(compounds):
            views = f"CREATE VIEW plain{n} AS {compound}; CREATE VIEW listed{n} (x) AS {compound}"
            old.executescript(views)
            objects.execute(views)
            for source in (f"plain{n}", f"listed{n}", f"(SELECT x FROM plain{n})", f"({compound})", "cte", "stored"):
                queries = [f"(WITH cte AS ({compound}), stored AS MATERIALIZED ({compound}) {form.replace('$', source)})" for form in forms]
                answers, expected = (dict(zip(queries, c.execute("SELECT " + ", ".join(queries)).fetchone())) for c in (objects, old))
                assert answers == expected


def test_a_full_text_table_passes_the_check_after_each_write(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("CREATE VIRTUAL TABLE words USING fts5(w)")
        for _ in range(3):
            c.execute("INSERT INTO words VALUES ('a')")
            assert value(c, "PRAGMA integrity_check") == "ok"


def key(patch, expression, stored, answer):
    """A row whose index entry and generated column hold the value of an expression."""
    return (patch, f"CREATE TABLE @ (v, g AS ({expression}) STORED); CREATE INDEX @_i ON @ (({expression})); INSERT INTO @ (v) VALUES ({stored})",
            f"SELECT CAST(g AS text) FROM @ NOT INDEXED WHERE g IS ({expression})", answer)


def view(patch, query, answer):
    return patch, f"CREATE VIEW @ AS {query}", "SELECT group_concat(x) FROM (SELECT x FROM @ ORDER BY 1)", answer


def ledger(function):
    """A trigger that compares a stored total with the entries."""
    total = f"(SELECT {function}(amount) FROM @)"
    return ("0032", f"""CREATE TABLE @ (amount REAL); INSERT INTO @ VALUES (0.1), (0.2), (0.3); CREATE TABLE @_total AS SELECT {total} AS t;
                CREATE TRIGGER @_check BEFORE UPDATE ON @_total WHEN new.t <> {total} BEGIN SELECT RAISE(ABORT, 'no'); END""",
            "UPDATE @_total SET t = t RETURNING printf('%!.16g', t)", {"avg": "0.2"}.get(function, "0.6000000000000001"))


# For each part of a compatibility patch: objects that depend on it, a statement that uses them, and its answer. @ is the name of the case.
DEPENDENTS = {
    "float_text": key("0010", "CAST(v AS TEXT)", "0.1 + 0.2", "0.3"),
    "float_json": key("0010", "json_array(v)", "0.1 + 0.2", "[0.3]"),
    "rounded": key("0011", "round(v, 2)", "2.675", "2.68"),
    "seconds": key("0012", "unixepoch(v)", "'2024-01-31 10:00:59.9996'", "1706695260"),
    "month_end": key("0012", "date(v)", "'2023-02-31'", "2023-02-31"),
    "json_path": key("0013", "v ->> 'a.b'", """'{"a":{"b":7}}'""", "7"),
    "json_null": key("0013", "json_valid(v)", "NULL", "0"),
    "json_blob": key("0013", "json_extract(v, '$')", "CAST('3600' AS BLOB)", "3600"),
    "jsonb_header": key("0013", "hex(jsonb(v))", "'600'", "C303363030"),
    "union_type": ("0023", "CREATE VIEW @ AS SELECT id AS x FROM vm UNION ALL SELECT name FROM host",
                   "SELECT type FROM pragma_table_info('@')", "INTEGER"),
    "union_call": ("0023", "CREATE VIEW @ (x) AS SELECT id FROM vm UNION ALL SELECT max(id) FROM vm",
                   "SELECT count(*) || '' FROM @ WHERE x = '1'", "1"),
    "union_affinity": view("0023", "SELECT t AS x FROM tag WHERE t NOT IN (SELECT x FROM object)", "2.5,9"),
    "union_join": view("0023", "SELECT t AS x FROM tag JOIN (SELECT name FROM host UNION SELECT id FROM vm) ON name = t WHERE t < '3'", "007,1,2"),
    "union_order": view("0023", "SELECT x FROM (SELECT name AS x FROM host UNION SELECT size FROM vm) WHERE x > 10", "2.5,4.0,3,4,h1"),
    "union_filter": view("0023", "SELECT x FROM (SELECT id AS x FROM vm UNION SELECT name FROM host) WHERE x = 7", "007"),
    "raise_name": ("0025", "CREATE TABLE @ (v); CREATE TRIGGER @_check BEFORE INSERT ON @ WHEN new.v < 0 BEGIN SELECT RAISE(ABORT, negative); END",
                   "INSERT INTO @ VALUES ('a') RETURNING v", "a"),
    "ledger_sum": ledger("sum"), "ledger_total": ledger("total"), "ledger_avg": ledger("avg")}
NEEDS = "(stored (rows|indexes|definitions)|the postgresql dialect)"


def test_a_patch_that_keeps_an_older_answer_says_what_needs_it():
    headers = {path.name[:4]: path.read_text().partition("\n--- ")[0] for path in (REPO / "store/sqlite/patches").glob("*.patch")}
    kinds = {number: re.match(r".*\n\n(Compatibility|Upstream bug|Planner|Speed|Feature)\b", header) for number, header in headers.items()}
    assert [number for number, kind in kinds.items() if not kind] == []
    compatible = {number for number, kind in kinds.items() if kind[1] == "Compatibility"}
    for number, header in headers.items():
        if number in compatible or "3.40" in header:
            assert re.search(f"^Needed by: {NEEDS}(, {NEEDS})*$", header, re.M), number
    # Only SQLite 3.40 can write the rows that need patch 0002: see MISTYPED in tests/disk/test_schemas.py.
    assert compatible == {"0002", *(patch for patch, *_ in DEPENDENTS.values())}


def create_dependents(c):
    for name, (_, objects_sql, _, _) in DEPENDENTS.items():
        c.execute(objects_sql.replace("@", name))


def assert_dependents_work(c):
    assert {name: value(c, sql.replace("@", name)) for name, (_, _, sql, _) in DEPENDENTS.items()} == {
        name: answer for name, (*_, answer) in DEPENDENTS.items()}
    assert c.execute("PRAGMA integrity_check").fetchall() == [("ok",)]


def test_stored_objects_keep_their_meaning(objects):
    create_dependents(objects)
    assert_dependents_work(objects)


@pytest.mark.long
@pytest.mark.seconds(3600)
def test_the_previous_release_and_this_build_agree_on_what_either_has_stored():
    with store_cluster(3, profile="relaxed") as cluster:
        def lead(n):
            cluster.lead(n)
            cluster.write(f"row {len(cluster.written)}")
            return n.pg3()

        cluster.nodes[0].command = [released.programs_of(released.PREVIOUS) / "mha-stored"]
        old, new, _ = cluster.form()
        with lead(old) as c:
            c.execute(OBJECTS)
            create_dependents(c)
        for n in old, new, old:
            with lead(n) as c:
                assert_dependents_work(c)
                for name, in c.execute("SELECT tbl_name FROM sqlite_schema WHERE name = tbl_name || '_i'").fetchall():
                    c.execute(f"INSERT INTO {name} (v) SELECT v FROM {name}; DELETE FROM {name} WHERE rowid < (SELECT max(rowid) FROM {name})")
        cluster.assert_recovers()
        assert [n.name for n in cluster.nodes if "rebuilt the indexes" in n.log_text()] == []
