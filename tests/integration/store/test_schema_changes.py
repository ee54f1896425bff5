"""Schema changes: in the postgresql dialect side by side with PostgreSQL, and what they keep in the sqlite dialect."""
import concurrent.futures
import random

import psycopg
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

SETUP = """
CREATE TABLE host (id serial PRIMARY KEY, name varchar(10), cpu text DEFAULT '1', rack int, UNIQUE (name))
CREATE TABLE disk (id int PRIMARY KEY, host int REFERENCES host ON DELETE CASCADE, size bigint CHECK (size > 0))
CREATE INDEX ON host (rack DESC)
CREATE VIEW hosts AS SELECT id, name FROM host
INSERT INTO host (name, cpu, rack) VALUES ('a', '4', 1), ('b', '8', 1), (NULL, NULL, 2), ('d', '2', NULL)
DELETE FROM host WHERE id = 4
INSERT INTO disk VALUES (1, 1, 10), (2, 1, 20), (3, 2, 5000000000)
"""
STATE = """
SELECT * FROM host ORDER BY 1
SELECT * FROM disk ORDER BY 1
SELECT * FROM hosts ORDER BY 1
SELECT table_name::text, column_name::text, data_type::text, is_nullable::text, column_default::text, is_identity::text \
FROM information_schema.columns WHERE table_schema = 'public' ORDER BY 1, ordinal_position
SELECT conname::text, contype::text, condeferred FROM pg_constraint WHERE connamespace = 2200 ORDER BY 1
SELECT indexname::text FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1
SELECT description FROM pg_description WHERE objoid >= 16384 ORDER BY 1
"""
# Each line runs on the tables above, and gets PostgreSQL's results and errors.
SAME = """
ALTER TABLE host ALTER cpu DROP DEFAULT, ALTER cpu TYPE int USING cpu::int * 2, ALTER cpu SET DEFAULT 3; INSERT INTO host (name) VALUES ('e')
ALTER TABLE host ALTER cpu TYPE int
ALTER TABLE host ADD up text DEFAULT '2024-02-29'; ALTER TABLE host ALTER up DROP DEFAULT,\
 ALTER up TYPE timestamptz USING up::timestamp with time zone
ALTER TABLE host ALTER cpu TYPE int USING cpu::int
ALTER TABLE host ALTER rack TYPE text; INSERT INTO host (rack) VALUES ('x')
ALTER TABLE disk ALTER size TYPE int
ALTER TABLE disk ALTER host TYPE text
ALTER TABLE disk ALTER id TYPE bigint, ALTER host TYPE smallint
ALTER TABLE disk ALTER host TYPE int USING host + 10
ALTER TABLE host ALTER name TYPE text
ALTER TABLE host ALTER name SET NOT NULL
ALTER TABLE host ALTER rack SET NOT NULL; INSERT INTO host (name) VALUES ('e')
ALTER TABLE host ALTER rack SET NOT NULL; ALTER TABLE host ALTER rack DROP NOT NULL; INSERT INTO host DEFAULT VALUES; DELETE FROM host WHERE id = 1
ALTER TABLE host ALTER id DROP NOT NULL
ALTER TABLE host ALTER id DROP DEFAULT; INSERT INTO host (name) VALUES ('e')
ALTER TABLE host ADD up boolean NOT NULL DEFAULT true; ALTER TABLE host ALTER up SET DEFAULT false; INSERT INTO host DEFAULT VALUES
ALTER TABLE host ADD n int; ALTER TABLE host ALTER n SET DEFAULT 5
ALTER TABLE host ADD n int DEFAULT 7, ALTER n SET DEFAULT 8, ALTER cpu SET DEFAULT 'x', ALTER cpu DROP DEFAULT,\
 ADD IF NOT EXISTS name int, DROP IF EXISTS nothing
ALTER TABLE host ADD n int NOT NULL
ALTER TABLE host ADD n int DEFAULT 1 UNIQUE
ALTER TABLE host ADD n int DEFAULT 0 CHECK (n > 0)
ALTER TABLE host ADD n int DEFAULT 9 REFERENCES disk
ALTER TABLE host ADD n int GENERATED ALWAYS AS (rack * 2) STORED, ADD boot int REFERENCES disk DEFERRABLE INITIALLY DEFERRED
ALTER TABLE host ADD name text
ALTER TABLE host ADD n int, ADD UNIQUE (rack)
ALTER TABLE host ADD CONSTRAINT small CHECK (rack < 5); UPDATE host SET rack = 5
ALTER TABLE host ADD CONSTRAINT small CHECK (rack < 2)
ALTER TABLE host ADD CONSTRAINT host_name_key CHECK (rack < 5)
ALTER TABLE host ADD FOREIGN KEY (rack) REFERENCES disk (id); DELETE FROM disk
ALTER TABLE host ADD FOREIGN KEY (rack) REFERENCES disk (size)
ALTER TABLE host ADD FOREIGN KEY (cpu) REFERENCES disk
ALTER TABLE host ADD PRIMARY KEY (rack)
ALTER TABLE disk DROP CONSTRAINT disk_pkey, ADD PRIMARY KEY (id, host); INSERT INTO disk VALUES (1, 2, 1); INSERT INTO disk VALUES (1, NULL, 1)
ALTER TABLE disk DROP CONSTRAINT disk_host_fkey, DROP CONSTRAINT disk_size_check; DELETE FROM host; UPDATE disk SET size = 0
ALTER TABLE host DROP CONSTRAINT host_name_key; UPDATE host SET name = 'same'
ALTER TABLE host DROP CONSTRAINT host_pkey
ALTER TABLE host DROP CONSTRAINT nothing
ALTER TABLE host DROP rack
ALTER TABLE host DROP name
ALTER TABLE host DROP name CASCADE
ALTER TABLE host DROP id CASCADE
ALTER TABLE host RENAME CONSTRAINT host_name_key TO named; ALTER INDEX host_rack_idx RENAME TO racks; ALTER INDEX disk_pkey RENAME TO keyed
ALTER TABLE host RENAME name TO title; ALTER TABLE disk RENAME TO volume; ALTER TABLE IF EXISTS disk ADD n int
ALTER TABLE disk ALTER id ADD GENERATED ALWAYS AS IDENTITY (START WITH 50); INSERT INTO disk (size) VALUES (1); INSERT INTO disk VALUES (9, 1, 1)
ALTER SEQUENCE host_id_seq RESTART WITH 70; INSERT INTO host DEFAULT VALUES; SELECT lastval(), currval('host_id_seq')
SELECT setval(pg_get_serial_sequence('host', 'id'), max(id) + 20) FROM host; SELECT nextval('host_id_seq'); SELECT currval('host_id_seq')
DROP TABLE host
DROP TABLE host RESTRICT
DROP TABLE host CASCADE
DROP TABLE disk, host
DROP VIEW hosts; DROP TABLE IF EXISTS nothing, host, disk
DROP TABLE hosts
DROP INDEX host_rack_idx; DROP INDEX IF EXISTS host_rack_idx; DROP INDEX host_rack_idx
TRUNCATE host
TRUNCATE host CASCADE; INSERT INTO host DEFAULT VALUES
TRUNCATE disk, host RESTART IDENTITY; INSERT INTO host DEFAULT VALUES
COMMENT ON TABLE host IS 'it''s */ here'; COMMENT ON COLUMN public.host.cpu IS 'cores'; COMMENT ON VIEW hosts IS 'v'; ALTER TABLE host DROP rack
COMMENT ON INDEX host_rack_idx IS 'i'; COMMENT ON TABLE disk IS 'gone'; COMMENT ON TABLE disk IS NULL; COMMENT ON COLUMN disk.nothing IS 'x'
CREATE OR REPLACE VIEW hosts AS SELECT id, name, rack + 1 AS next FROM host; CREATE OR REPLACE VIEW hosts AS SELECT id FROM host
CREATE TABLE t (a int PRIMARY KEY, "B" varchar(3), c numeric(4,1)); INSERT INTO t ("B") VALUES ('x')
CREATE TABLE t (a text PRIMARY KEY, b varchar(3)); INSERT INTO t VALUES ('x', 'long')
CREATE TABLE t (a int REFERENCES nothing)
CREATE TABLE t (a int, a int)
CREATE TABLE t (id bigint GENERATED BY DEFAULT AS IDENTITY (START 5000000000) PRIMARY KEY); INSERT INTO t DEFAULT VALUES RETURNING id
CREATE TABLE t (a int REFERENCES host DEFERRABLE INITIALLY DEFERRED); INSERT INTO t VALUES (9); SET CONSTRAINTS ALL IMMEDIATE
CREATE UNIQUE INDEX lower ON host (lower(name)) WHERE rack = 1; UPDATE host SET name = 'A' WHERE id = 2
SAVEPOINT s; ALTER TABLE host ADD n int; ALTER TABLE disk DROP size; ROLLBACK TO s; ALTER TABLE disk ADD m int; LOCK host IN SHARE MODE
"""
REFUSED = """
CREATE UNLOGGED TABLE t (a int)
CREATE TABLE t (a int) WITH (user_catalog_table = true)
CREATE TABLE t (a int) PARTITION BY RANGE (a)
CREATE TABLE t (a int UNIQUE DEFERRABLE)
CREATE TABLE t (a int UNIQUE NULLS NOT DISTINCT)
CREATE TABLE t (a text COLLATE "en_US")
CREATE TABLE t (a point)
CREATE TABLE t (a serial, b serial)
CREATE TABLE t (a int GENERATED ALWAYS AS IDENTITY (INCREMENT 2) PRIMARY KEY)
CREATE TABLE t (LIKE host)
CREATE INDEX ON host USING hash (rack)
CREATE INDEX ON host (rack) INCLUDE (name)
CREATE SEQUENCE s CYCLE
CREATE SEQUENCE s; SELECT nextval('s')
CREATE TYPE e AS (a int)
CREATE FUNCTION f() RETURNS int LANGUAGE sql AS $$SELECT 1$$
CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN END$$; CREATE TRIGGER t AFTER INSERT ON host EXECUTE FUNCTION f()
CREATE MATERIALIZED VIEW m AS SELECT 1
ALTER TABLE host ADD CHECK (rack > 5) NOT VALID
ALTER TABLE host ALTER rack SET STATISTICS 5 DROP TABLE disk
ALTER TABLE host ENABLE ROW LEVEL SECURITY
ALTER SEQUENCE host_id_seq RESTART WITH 2
COMMENT ON SCHEMA public IS 'x'
"""


def lines(text):
    return text.strip().splitlines()


@pytest.fixture(scope="module")
def both(node, reference):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as store:
        yield store, reference


def outcomes(connection, statements):
    """Each statement's answer, then the state. All of it is rolled back."""
    found = []
    answer(connection, "BEGIN")
    assert answer(connection, ";".join(lines(SETUP))).message is None
    for sql in statements + lines(STATE):
        answer(connection, "SAVEPOINT one")
        found.append((sql, answer(connection, sql)))
        if found[-1][1].sqlstate:
            answer(connection, "ROLLBACK TO one")
    answer(connection, "ROLLBACK")
    return found


def differences(ours, theirs, compare_errors=True):
    def view(a):
        return a._replace(message=None, sqlstate=a.sqlstate if compare_errors else bool(a.sqlstate))
    return [(sql, a, b) for (sql, a), (_, b) in zip(ours, theirs) if view(a) != view(b)]


@pytest.mark.parametrize("line", lines(SAME))
def test_a_schema_change_does_what_it_does_in_postgresql(both, line):
    assert not differences(*(outcomes(c, line.split("; ")) for c in both))


def test_copy_applies_the_declared_types(both):
    def copied(connection):
        with connection.transaction(force_rollback=True), connection.cursor() as cursor:
            cursor.execute("CREATE TABLE t (id serial PRIMARY KEY, up boolean, at timestamptz, price numeric(4,1), name varchar(3))")
            with cursor.copy("COPY t (up, at, price, name) FROM STDIN CSV") as copy:
                copy.write("yes,2024-02-29 12:00+08,1.25,abc\n" * 50)
            with pytest.raises(psycopg.errors.StringDataRightTruncation), connection.transaction(), cursor.copy("COPY t (name) FROM STDIN") as copy:
                copy.write("long\n")
            found = []
            for options in ("CSV", "(FORMAT binary)"):
                with cursor.copy(f"COPY t TO STDOUT {options}") as copy:
                    found.append(b"".join(copy))
            return found
    assert copied(both[0]) == copied(both[1])


def test_other_clauses_are_refused_with_a_hint(both):
    for sql in lines(REFUSED):
        with pytest.raises(psycopg.errors.FeatureNotSupported) as caught:
            both[0].execute(";".join(lines(SETUP) + [sql]))
        assert caught.value.diag.message_hint, sql


@pytest.mark.parametrize("seeds", [range(5), pytest.param(range(5, 500), marks=pytest.mark.long)])
def test_random_sequences_of_changes_end_as_in_postgresql(both, seeds):
    """PostgreSQL runs those that the store does not refuse. Failed inserts use up its sequences, so none is among them."""
    choices = [sql for line in lines(SAME) for sql in line.split("; ")
               if sql.startswith(("ALTER TABLE", "DROP", "TRUNCATE", "UPDATE", "DELETE", "COMMENT"))]
    for seed in seeds:
        ours = [(sql, a) for sql, a in outcomes(both[0], random.Random(seed).sample(choices, 8)) if a.sqlstate != "0A000"]
        assert not differences(ours, outcomes(both[1], [sql for sql, _ in ours[:-len(lines(STATE))]]), compare_errors=False), seed


# --- the sqlite dialect ---


@pytest.fixture
def c(node):  # noqa: F811
    with node.pg3() as connection:
        connection.execute("""
            CREATE TABLE pool (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT COLLATE NOCASE, n UNIQUE ON CONFLICT REPLACE, -- a comment
                               twice AS (n * 2), parent REFERENCES pool ON DELETE CASCADE);
            CREATE TABLE volume (pool REFERENCES pool ON DELETE CASCADE, tag TEXT);
            CREATE TABLE log (what);
            CREATE INDEX pool_name ON pool (name) WHERE n > 0;
            CREATE VIEW pools AS SELECT name FROM pool;
            CREATE TRIGGER added AFTER INSERT ON pool BEGIN INSERT INTO log VALUES (new.name); END;
            CREATE TRIGGER removed AFTER DELETE ON volume BEGIN INSERT INTO log VALUES ('removed'); END;
            INSERT INTO pool (id, name, n, parent) VALUES (1, 'a', 1, NULL), (2, 'b', 2, 1), (9, 'c', 3, NULL);
            DELETE FROM pool WHERE id = 9;
            INSERT INTO volume (rowid, pool, tag) VALUES (5, 1, '10'), (7, 2, 'x');
            DELETE FROM log""")
        yield connection
        connection.execute("DROP TABLE IF EXISTS pool, volume, log CASCADE")


def rows(connection, sql):
    return [[v if v is None else v.decode() for v in row] for row in answer(connection, sql).rows]


def test_a_rebuilt_table_keeps_all_that_belongs_to_it(c):
    c.execute("ALTER TABLE pool ALTER COLUMN name SET NOT NULL; ALTER TABLE volume ALTER tag SET DEFAULT 'new'")
    assert rows(c, "SELECT rowid, * FROM volume") == [["5", "1", "10"], ["7", "2", "x"]] and not rows(c, "SELECT * FROM log")
    c.execute("INSERT INTO pool (name, n) VALUES ('D', 4); DELETE FROM pool WHERE id = 1")
    assert rows(c, "SELECT id, twice FROM pool INDEXED BY pool_name WHERE name = 'd' AND n > 0") == [["10", "8"]]
    assert rows(c, "SELECT * FROM pools") == [["D"]] and rows(c, "SELECT * FROM log") == [["D"], ["removed"], ["removed"]]
    assert rows(c, "PRAGMA integrity_check") == [["ok"]]


@pytest.mark.parametrize("sql, sqlstate", [
    ("DROP TABLE pool", "2BP01"), ("DROP TABLE pool RESTRICT", "2BP01"), ("ALTER TABLE volume ALTER tag TYPE integer USING tag::integer", "22P02"),
    ("ALTER TABLE pool ADD x, ALTER n TYPE integer USING 1", "23505"), ("ALTER TABLE pool ALTER id TYPE bigint USING id + 5", "23503"),
    ("ALTER TABLE pool ALTER name TYPE text USING mha_delete('log', '[1]')", "42501"),
    ("ALTER TABLE pool ALTER name SET DEFAULT nextval('s')", "0A000"),
    ("ALTER TABLE pool ADD IF NOT EXISTS x int DEFAULT ([MHA_nextval]('log'))", "42501"),
    ("ALTER TABLE pool ALTER name TYPE text USING (SELECT 1)", "0A000"), ("ALTER TABLE IF EXISTS log RENAME TO mha_log", "42501")])
def test_a_change_that_fails_leaves_everything(c, sql, sqlstate):
    def state():
        return [rows(c, f"SELECT * FROM {table}") for table in ("sqlite_master", "pool", "volume", "log")]
    before = state()
    assert answer(c, sql).sqlstate == sqlstate and state() == before
    assert answer(c, "INSERT INTO volume VALUES (99, '')").sqlstate == "23503"


def test_cascade_drops_the_foreign_key_and_keeps_the_rows(c):
    c.execute("DROP TABLE pool CASCADE; INSERT INTO volume VALUES (99, '')")
    assert rows(c, "SELECT count(*) FROM volume") == [["3"]] and answer(c, "SELECT * FROM pools").sqlstate == "42P01"


def test_serial_is_a_type_and_may_be_a_name(c):
    c.execute("CREATE TABLE s (id SERIAL PRIMARY KEY, serial TEXT); CREATE TABLE serial AS SELECT serial FROM s")
    c.execute("INSERT INTO s DEFAULT VALUES; DELETE FROM s")
    assert rows(c, "INSERT INTO s DEFAULT VALUES RETURNING id") == [["2"]]
    c.execute("DROP TABLE s, serial")


def test_truncate_fires_no_trigger(c):
    c.execute("TRUNCATE volume; DROP TABLE pool")
    assert not rows(c, "SELECT * FROM log")
    c.execute("DROP VIEW pools")


def test_concurrent_changes_of_one_table_all_take_effect(node, c):  # noqa: F811
    def add(i):
        with node.pg3() as own:
            own.execute(f"ALTER TABLE log ADD COLUMN c{i} integer UNIQUE")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(add, range(24)))
    assert rows(c, "SELECT count(*) FROM pragma_table_info('log')") == [["25"]]


@pytest.mark.parametrize("other", ["TABLE other (a)", "VIRTUAL TABLE other USING fts5(a)"])
def test_the_schema_cache_follows_each_change(node, other):  # noqa: F811
    """It applies only the difference. With version() in it, a query is answered from the cache."""
    schema = "SELECT name FROM sqlite_master WHERE name NOT LIKE 'sqlite%' AND name NOT LIKE 'mha%' AND {} ORDER BY 1"
    with node.pg3() as c, c.transaction(force_rollback=True):
        for sql in (f"CREATE {other}", "CREATE TABLE a (n int)", "CREATE INDEX a_n ON a (n)", "CREATE VIEW a_v AS SELECT n FROM a",
                    "CREATE TRIGGER a AFTER INSERT ON a BEGIN SELECT 1; END", "SAVEPOINT s", "ALTER TABLE a ADD m int", "ALTER TABLE a RENAME TO b",
                    "ALTER TABLE other RENAME TO o", "SELECT m, a FROM b, o", "ANALYZE", "SELECT * FROM sqlite_stat1", "ROLLBACK TO s",
                    "SELECT * FROM a_v, other", "DROP TABLE other", "DROP TABLE a",
                    "CREATE TABLE a (n int)", "SAVEPOINT t", "CREATE TABLE c (n UNIQUE)", "ROLLBACK TO t", "CREATE TABLE d (n serial PRIMARY KEY)",
                    "CREATE TABLE IF NOT EXISTS d (n)", "ALTER TABLE a ADD UNIQUE (n), ADD m int", "SELECT m FROM a, d"):
            c.execute(sql)
            assert c.execute(schema.format("version() <> ''")).fetchall() == c.execute(schema.format("1")).fetchall(), sql
