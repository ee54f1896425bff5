"""The releases up to 0.3 used their host's SQLite. Their SQL keeps its meaning, and their nodes can read what a newer leader stores."""
import random

import pytest

import released
from sqlclient import value
from sqlfixtures import node, node_survives  # noqa: F401
from storecluster import store_cluster
from storenode import STORED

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


def test_a_full_text_table_passes_the_check_after_each_write(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("CREATE VIRTUAL TABLE words USING fts5(w)")
        for _ in range(3):
            c.execute("INSERT INTO words VALUES ('a')")
            assert value(c, "PRAGMA integrity_check") == "ok"


NEWER = [
    "CREATE VIEW v1 AS SELECT group_concat(v ORDER BY v) FROM t", "CREATE INDEX i1 ON t (octet_length(v))", "CREATE TABLE t1 (a CHECK (a < 1_000))",
    "CREATE TABLE t2 (a DEFAULT (unixepoch('subsec')))", "CREATE TABLE t3 (a, b AS (strftime('%F', a)))", "CREATE VIEW v2 AS SELECT iif(v, 1) FROM t",
    "ALTER TABLE doc ADD COLUMN w AS (concat_ws('-', 1, j))", "ALTER TABLE doc ADD CONSTRAINT short CHECK (octet_length(j) < 99)",
    "CREATE TRIGGER g1 BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT, 'no ' || old.v); END",
    "CREATE TRIGGER g2 AFTER DELETE ON t BEGIN DELETE FROM doc AS d WHERE d.j = 1; END",
    "CREATE VIEW v3 AS SELECT " + "abs(" * 40 + "1" + ")" * 40, "CREATE VIEW v4 AS SELECT key FROM jsonb_each('[]')",
    "CREATE VIRTUAL TABLE f2 USING fts5(a, content='', contentless_delete=1)", "INSERT INTO f (f, rank) VALUES ('secure-delete', 1)",
    "INSERT INTO doc (j) VALUES (jsonb('{}'))", "INSERT INTO doc (j) VALUES ('{a: 1}')"]


@pytest.mark.long
@pytest.mark.seconds(3600)
@pytest.mark.parametrize("release", released.RELEASES, ids=str)
def test_a_mixed_cluster_stores_only_what_every_node_can_read(release):
    with store_cluster(3, profile="relaxed") as cluster:
        def lead(n):
            cluster.lead(n)
            cluster.write(f"row {len(cluster.written)}")
            return n.pg3()

        def upgrade(n):
            n.stop()
            n.command = [STORED]
            n.start()

        for n in cluster.nodes:
            n.command = [released.programs_of(release) / "mha-stored"]
        old, other, new = cluster.form()
        with lead(old) as c:
            c.execute("CREATE TABLE doc (j); CREATE INDEX by_a ON doc (j ->> 'a'); CREATE VIRTUAL TABLE f USING fts5(a)")
        upgrade(new)
        with lead(new) as c:
            assert {sql: value(c, sql) for sql in NEWER} == dict.fromkeys(NEWER, "55000")
            assert value(c, "SELECT group_concat(octet_length(v) ORDER BY v) FROM t WHERE v = 'first'") == "5"
            depths = [value(c, f"CREATE VIEW deep{n} AS SELECT {'- ' * n}(SELECT 1 FROM t)") for n in range(65, 95)]
            assert set(depths) == {None, "55000"}
        with lead(old) as c:
            assert value(c, "PRAGMA integrity_check") == "ok"
        upgrade(old)
        upgrade(other)
        with lead(new) as c:
            new.do("CALL mha_migrate()")
            assert {sql: value(c, sql) for sql in NEWER} == dict.fromkeys(NEWER)
        with lead(old) as c:
            assert value(c, NEWER[-1]) is None
