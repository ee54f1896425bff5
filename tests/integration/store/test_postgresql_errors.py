"""Constraint errors in the postgresql dialect have PostgreSQL's message and fields."""
import psycopg
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import reference, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

SCHEMA = """
CREATE TABLE host (id serial PRIMARY KEY, name text NOT NULL UNIQUE, rack int, slot int, cpu int CHECK (cpu > 0), mail text, up boolean,
                   CONSTRAINT "One, per.slot" UNIQUE (rack, slot), CONSTRAINT low CHECK (slot < 9));
CREATE UNIQUE INDEX host_mail ON host (lower(mail));
CREATE UNIQUE INDEX host_up ON host (cpu) WHERE up;
CREATE TABLE disk (serial text PRIMARY KEY, host int REFERENCES host, size int);
CREATE TABLE port (id int PRIMARY KEY, a text REFERENCES disk, b text REFERENCES disk);
INSERT INTO host VALUES (1, 'a', 1, 1, 4, 'a@x', true), (2, 'b', 1, 2, 8, NULL, true);
INSERT INTO disk VALUES ('s', 1, 5), ('t', 1, 5);
INSERT INTO port VALUES (1, 's', 't')
"""
SAME = """
INSERT INTO host (id, name) VALUES (1, 'c')
INSERT INTO host (id, name) VALUES (3, 'a')
INSERT INTO host (id, name) VALUES (3, NULL)
INSERT INTO host (id, name) VALUES (NULL, 'c')
INSERT INTO host (id, name) VALUES (3, 'a') ON CONFLICT (id) DO NOTHING
CREATE TABLE "a.b" ("c.d" int NOT NULL); INSERT INTO "a.b" VALUES (NULL)
UPDATE host SET slot = 1
UPDATE host SET slot = 9 WHERE id = 1
UPDATE host SET cpu = 0 WHERE id = 1
UPDATE host SET cpu = 4
UPDATE host SET mail = 'A@X' WHERE id = 2
INSERT INTO disk VALUES ('s', 1)
INSERT INTO disk VALUES (NULL, 1)
INSERT INTO disk VALUES ('u', 7)
UPDATE disk SET host = 7
UPDATE port SET b = 'none'
DELETE FROM host
UPDATE host SET id = 7 WHERE id = 1
ALTER TABLE host ALTER mail SET NOT NULL
ALTER TABLE host ADD CONSTRAINT big CHECK (cpu > 4)
ALTER TABLE host ADD CONSTRAINT alone UNIQUE (rack)
ALTER TABLE disk ADD CONSTRAINT sized FOREIGN KEY (size) REFERENCES host
CREATE UNIQUE INDEX sizes ON disk (size)
""".strip().splitlines()


def error_of(connection, sql):
    with pytest.raises(psycopg.IntegrityError) as caught, connection.transaction(force_rollback=True):
        connection.execute(SCHEMA)
        connection.execute(sql)
    return caught.value.diag


@pytest.mark.parametrize("sql", SAME)
def test_an_error_reads_as_in_postgresql(store, reference, sql):  # noqa: F811
    ours, theirs = ((d.sqlstate, d.message_primary, d.constraint_name, d.table_name) for d in (error_of(c, sql) for c in (store, reference)))
    assert ours == theirs


@pytest.mark.parametrize("sql", ["INSERT INTO port VALUES (2, 's', 'none')", "DELETE FROM disk WHERE serial = 't'"])
def test_a_name_is_not_guessed(store, sql):  # noqa: F811
    """SQLite does not tell which of the two foreign keys has failed."""
    found = error_of(store, sql)
    assert (found.sqlstate, found.constraint_name) == ("23503", None)
    assert "violates foreign key constraint" in found.message_primary and "fkey" not in found.message_primary


def test_the_text_of_the_sqlite_dialect_is_the_hint(node, store):  # noqa: F811
    store.execute("CREATE TABLE pool (name text UNIQUE); INSERT INTO pool VALUES ('a')")
    with node.pg3() as plain:
        found = []
        for connection in store, plain:
            with pytest.raises(psycopg.errors.UniqueViolation) as caught:
                connection.execute("INSERT INTO pool VALUES ('a')")
            found.append(caught.value.diag)
    assert found[0].message_hint == found[1].message_primary == "UNIQUE constraint failed: pool.name"
    assert [(d.table_name, d.column_name) for d in found] == [("pool", "name")] * 2
