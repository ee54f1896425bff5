"""Statements that SQLite answers wrongly without the patches in store/sqlite, and similar ones that must keep their indexes."""
import re
import sqlite3
import textwrap

import psycopg
import pytest
from sqlclient import value
from sqlfixtures import node, node_survives  # noqa: F401 (fixtures)
from sqlreference import reference  # noqa: F401 (fixture)
from storenode import NEEDS_STORED, REPO

pytestmark = NEEDS_STORED
PATCHES = [path for path in sorted((REPO / "store/sqlite/patches").glob("*.patch")) if "/test_sql_answers.py\n" in path.read_text()]

INVENTORY = """
CREATE TABLE host (id int PRIMARY KEY, name text);
CREATE TABLE vm (id int PRIMARY KEY, name text, host_id int, state text, zone text, tag text);
CREATE TABLE nic (host_id int, speed int);
CREATE TABLE disk (id int PRIMARY KEY, pool int, is_bad boolean, size int, used int, note text);
CREATE INDEX vm_state ON vm (host_id, coalesce(state, 'none'));
CREATE INDEX vm_tag ON vm (tag DESC);
CREATE INDEX nic_speed ON nic (host_id, speed);
CREATE INDEX disk_pool ON disk (pool, is_bad);
CREATE INDEX disk_free ON disk (pool, (size > used));
CREATE INDEX disk_note ON disk (note);
INSERT INTO host VALUES (1, 'h1'), (2, 'h2'), (3, 'h3');
INSERT INTO vm VALUES (101, 'web', 2, 'up', NULL, 'h1'), (102, 'db', 1, NULL, NULL, NULL), (103, 'new', NULL, 'off', NULL, '007');
INSERT INTO nic VALUES (NULL, 1), (NULL, 10);
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 400)
    INSERT INTO disk SELECT i, i % 4, i > 396, 100, i, CASE WHEN i > 200 THEN 'spinning' END FROM n;
ANALYZE disk
"""
QUERIES = [
    "SELECT string_agg(vm.name, ',' ORDER BY host.name) FROM host JOIN vm ON vm.host_id = host.id",
    "SELECT count(DISTINCT pool) FILTER (WHERE is_bad) FROM disk",
    "SELECT pool, sum(DISTINCT pool) FILTER (WHERE id > 396) FROM disk GROUP BY pool ORDER BY pool",
    "SELECT max(coalesce(state, 'none')), count(coalesce(state, 'none')) FROM host h LEFT JOIN vm ON host_id = h.id GROUP BY h.id ORDER BY h.id",
    "SELECT is_bad, sum((SELECT 1 WHERE size > used)) FROM disk WHERE pool = 1 AND (size > used) = true GROUP BY is_bad",
    "SELECT id, one FROM host LEFT JOIN (SELECT 1 AS one FROM (VALUES (7), (8)) v) x ON id > 1 ORDER BY id",
    "SELECT DISTINCT note FROM disk ORDER BY note NULLS LAST",
    "SELECT DISTINCT note FROM disk ORDER BY note DESC NULLS FIRST",
    "SELECT id, count(*) FROM (SELECT id FROM disk ORDER BY id LIMIT 10) d GROUP BY id ORDER BY id DESC LIMIT 2",
    "SELECT count(*) FROM vm LEFT JOIN nic ON nic.host_id = vm.host_id AND speed IN (1, 10, 25)",
    "SELECT count(*) FROM host WHERE name NOT IN (SELECT tag FROM vm)",
    "SELECT n FROM (SELECT id AS n FROM vm UNION ALL SELECT vm.id FROM vm RIGHT JOIN host ON host_id = host.id) u WHERE n IS NULL",
]


@pytest.fixture
def store(node):  # noqa: F811
    """A session in the sqlite dialect, on a database without tables."""
    with node.pg3() as c:
        for kind, name in c.execute("SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*'"
                                    " AND name NOT GLOB 'mha_*' ORDER BY type DESC").fetchall():
            c.execute(f'DROP {kind} "{name}"')
        yield c


def run_as_shell(c, script):
    """The lines that SQLite's shell prints, with each error as "Error"."""
    lines, sql = [], ""
    for line in script.splitlines(keepends=True):
        sql += line
        if not sqlite3.complete_statement(sql):
            continue
        try:
            result = c.execute(sql).pgresult
            for row in range(result.ntuples):
                lines.append("|".join((result.get_value(row, column) or b"").decode() for column in range(result.nfields)))
        except psycopg.IntegrityError:
            lines.append("Error")
        sql = ""
    return lines


@pytest.mark.parametrize("patch", PATCHES, ids=lambda path: path.stem)
def test_the_example_of_a_patch_is_right_in_the_store(store, patch):
    example = textwrap.dedent(patch.read_text().partition("\nExample:\n")[2].partition("\n--- ")[0])
    expected = [re.sub("^Error .*", "Error", line) for line in re.findall(r"^--> (.*)", example, re.M)]
    assert run_as_shell(store, re.sub(r"^(--> |PRAGMA foreign_keys).*", "", example, flags=re.M)) == expected != []


@pytest.mark.parametrize("dialect", ["sqlite", "postgresql"])
def test_an_inventory_gives_the_rows_of_postgresql(node, store, reference, dialect):  # noqa: F811
    def answers(c):
        c.execute(INVENTORY)
        return {sql: [[None if v is None else str(int(v) if isinstance(v, bool) else v) for v in row] for row in c.execute(sql)] for sql in QUERIES}
    with reference.transaction(force_rollback=True):
        expected = answers(reference)
    with node.pg3(options="-c mha.dialect=" + dialect) as c:
        assert answers(c) == expected


@pytest.mark.parametrize("sql, count", [
    ("SELECT id, max(used) FROM disk GROUP BY pool", 4),
    ("SELECT DISTINCT pool, id FROM disk ORDER BY 1, 2 LIMIT 1 OFFSET 100", 1),
    ("SELECT id, used FROM disk WHERE id < 3 EXCEPT VALUES (1, 0)", 2),
])
def test_a_row_is_found_in_a_subquery_by_a_part_of_its_columns(store, sql, count):
    store.execute(INVENTORY)
    assert value(store, f"SELECT count(*) FROM disk WHERE (id, used) IN ({sql})") == count


def test_an_aggregate_keeps_the_collation_and_affinity_of_an_indexed_expression(store):
    store.execute("CREATE TABLE vm (host, zone, state TEXT, cpus); CREATE INDEX i ON vm (zone, trim(state) COLLATE nocase, CAST(cpus AS INTEGER));"
                  "INSERT INTO vm VALUES (1, 'a', 'Up', '4'), (1, 'a', 'up', 4)")
    assert store.execute("SELECT sum(trim(state) COLLATE nocase = 'UP'), sum(CAST(cpus AS INTEGER) = '4') FROM vm WHERE zone = 'a'"
                         " GROUP BY host").fetchall() == [(2, 2)]


def test_a_copy_of_a_table_with_an_added_column_has_whole_indexes(store):
    store.execute("CREATE TABLE old (id INT NOT NULL PRIMARY KEY) WITHOUT ROWID; INSERT INTO old VALUES (1);"
                  "ALTER TABLE old ADD vlan INT NOT NULL DEFAULT 4; CREATE UNIQUE INDEX i ON old (vlan);"
                  "CREATE TABLE new (id INT NOT NULL UNIQUE, vlan INT NOT NULL DEFAULT 4 PRIMARY KEY ON CONFLICT ABORT) WITHOUT ROWID")
    store.execute("INSERT INTO new SELECT * FROM old")
    assert store.execute("PRAGMA integrity_check").fetchall() == [("ok",)]


@pytest.mark.parametrize("sql, index", [
    ("SELECT count(DISTINCT pool) FILTER (WHERE is_bad) FROM disk", "COVERING INDEX disk_pool"),
    ("SELECT DISTINCT note FROM disk ORDER BY note NULLS LAST", "COVERING INDEX disk_note"),
    ("SELECT max(coalesce(state, 'none')) FROM host LEFT JOIN vm ON host_id = host.id GROUP BY host.id", "vm_state (host_id=?)"),
    ("SELECT * FROM host LEFT JOIN nic ON host_id = id AND speed IN (1, 10)", "nic_speed (host_id=? AND speed=?)"),
    ("SELECT * FROM nic WHERE host_id = 2 OR (host_id = 1 AND speed IN (1, 10))", "nic_speed (host_id=? AND speed=?)"),
    ("SELECT * FROM nic WHERE (host_id, speed) IN (VALUES (1, 1), (2, 10))", "nic_speed (host_id=? AND speed=?)"),
    ("SELECT * FROM nic WHERE (host_id, speed) IN (SELECT pool, max(size) FROM disk GROUP BY pool)", "nic_speed (host_id=? AND speed=?)"),
    ("SELECT * FROM nic WHERE (host_id, speed) IN (SELECT pool, size FROM disk ORDER BY id LIMIT 5)", "nic_speed (host_id=? AND speed=?)"),
    ("SELECT * FROM vm WHERE tag IN (SELECT name FROM host)", "vm_tag (tag=?)"),
    ("SELECT * FROM (SELECT tag FROM vm UNION ALL SELECT note FROM disk) WHERE tag = 'x'", "disk_note (note=?)"),
])
def test_a_similar_query_keeps_its_index(store, sql, index):
    store.execute(INVENTORY)
    assert index in "\n".join(row[-1] for row in store.execute("EXPLAIN QUERY PLAN " + sql))
