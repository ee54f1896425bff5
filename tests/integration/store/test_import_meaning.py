"""An import into a store of the postgresql dialect, and `store normalize`, keep the meaning of values and definitions or refuse."""
import contextlib
import os
import sqlite3
import subprocess

import pytest
from sqlreference import answer
from storecluster import store_cluster
from storenode import BIN, NEEDS_STORED, create

pytestmark = NEEDS_STORED

TABLE = """CREATE TABLE t (id INTEGER PRIMARY KEY, b boolean, d timestamp, u uuid UNIQUE, n text {});
INSERT INTO t (id, b, d, u, n) VALUES (1, 't', '2024-01-02T10:00:00', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', 'x');"""
# What is added to the table, what follows it, the column, and the name in the error.
READERS = [
    ("", "CREATE VIEW v AS SELECT id FROM t WHERE b = 't'", "b", "view v"),
    ("", "CREATE VIEW v AS SELECT * FROM T WHERE T.\"D\" >= '2024-01-02T00'", "d", "view v"),
    ("", "CREATE VIEW p AS SELECT * FROM t; CREATE VIEW v AS SELECT id FROM p WHERE b = 't'", "b", "view v"),
    ("", "CREATE VIEW v AS SELECT b AS renamed FROM t", "b", "view v"),
    ("", "CREATE VIEW v (x) AS SELECT b FROM t", "b", "view v"),
    ("", "CREATE VIEW v AS SELECT b FROM t INTERSECT SELECT 't'", "b", "view v"),
    ("", "CREATE VIEW v AS SELECT d FROM t ORDER BY 1", "d", "view v"),
    ("", "CREATE TABLE o (b text); CREATE VIEW v AS SELECT id FROM t NATURAL JOIN o", "b", "view v"),
    ("", "CREATE TABLE o (b text); CREATE VIEW v AS SELECT id FROM t JOIN o USING (b)", "b", "view v"),
    ("", "CREATE UNIQUE INDEX i ON t (n) WHERE b = 't'", "b", "index i"),
    ("", "CREATE INDEX i ON t (n) WHERE 't' IN (b, n)", "b", "index i"),
    ("", "CREATE INDEX i ON t (instr(d, 'T'))", "d", "index i"),
    ("", "CREATE TRIGGER g AFTER INSERT ON t WHEN new.b = 't' BEGIN SELECT 1; END", "b", "trigger g"),
    ("", "CREATE TABLE o (a); CREATE TRIGGER g AFTER INSERT ON o BEGIN DELETE FROM t WHERE u = new.a; END", "u", "trigger g"),
    (", is_on int AS (b = 't')", "", "b", "a generated column"),
    ("", "CREATE VIRTUAL TABLE f USING fts5(u, content = 't')", "u", "table f"),
    ("", "CREATE TABLE c (r text REFERENCES t (u)); INSERT INTO c SELECT u FROM t", "u", "foreign key from c.r to t.u"),
]
HARMLESS = TABLE.format("CHECK (length(u) = 36), twice int AS (id * 2)") + """
CREATE VIEW p AS SELECT * FROM t WHERE n = 'x' AND d IS NOT NULL; CREATE VIEW v AS SELECT p.b, d, id * 2 AS k FROM p ORDER BY id;
CREATE VIEW total AS SELECT count(*) AS n FROM t; CREATE INDEX i ON t (d DESC, b) WHERE u IS NOT NULL;
CREATE TABLE c (r UUID REFERENCES t (u), b boolean); INSERT INTO c SELECT u, 1 FROM t; CREATE VIEW fine AS SELECT r IS NULL AS x FROM c WHERE b;
CREATE TRIGGER g AFTER UPDATE OF n ON t BEGIN UPDATE t SET d = current_timestamp WHERE id = new.id; END"""


def shell(node, *args, dialect=None):
    env = {**os.environ, "PGOPTIONS": f"-c mha.dialect={dialect}" if dialect else ""}
    return subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), "store", *args], capture_output=True,
                          text=True, errors="replace", timeout=120, env=env)


def imported(node, directory, sql, dialect=None):
    (directory / "in.sql").write_bytes(sql if isinstance(sql, bytes) else sql.encode())
    return shell(node, "import", directory / "in.sql", dialect=dialect)


def clear(node):
    with node.pg3(options="-c mha.dialect=sqlite -c mha.protect_tables=off") as c:
        objects = "SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'mha_*'"
        for kind, name in c.execute(objects + " AND name NOT GLOB 'f_*' ORDER BY rowid DESC").fetchall():
            c.execute(f'DROP {kind} "{name}"')


@pytest.fixture(scope="module")
def running():
    with store_cluster(1) as cluster:
        node, = cluster.nodes
        node.start()
        create(node)
        node.grant()
        yield node


@pytest.fixture
def store(running):
    yield running
    clear(running)


@pytest.mark.parametrize("more, definition, column, name", READERS)
def test_no_value_changes_under_a_definition_that_reads_it(store, tmp_path, more, definition, column, name):
    sql = TABLE.format(more) + definition
    done = imported(store, tmp_path, sql)
    assert done.returncode == 1 and all(word in done.stderr for word in (f'column "{column}"', name, "PGOPTIONS")), done.stderr
    assert imported(store, tmp_path, sql, "sqlite").returncode == 0
    done = shell(store, "normalize", "apply")
    assert done.returncode == 1 and name in done.stderr, done.stderr
    with store.pg3(options="-c mha.dialect=sqlite") as c:
        assert c.execute("SELECT b || d FROM t").fetchall() == [("t2024-01-02T10:00:00",)]


@pytest.mark.parametrize("dialect", ["postgresql", "sqlite"])
def test_definitions_that_do_not_depend_on_the_spelling_are_no_obstacle(store, tmp_path, dialect):
    done = imported(store, tmp_path, HARMLESS, dialect)
    assert done.returncode == 0, done.stderr
    if dialect == "sqlite":
        done = shell(store, "normalize", "apply")
        assert done.returncode == 0, done.stderr
    with store.pg3() as c:
        assert c.execute("SELECT count(*) FROM v WHERE b AND d = '2024-01-02 10:00'").fetchall() == [(1,)]
        assert c.execute("SELECT count(*) FROM t JOIN c ON r = u").fetchall() == [(1,)]


def test_normalizing_a_key_detaches_no_rows(store, tmp_path):
    sql = TABLE.format("") + "CREATE TABLE c (r uuid REFERENCES t (u) ON UPDATE SET NULL); INSERT INTO c SELECT u FROM t"
    assert imported(store, tmp_path, sql.replace(" c ", " z "), "sqlite").returncode == 0
    assert "z.r to t.u, with ON UPDATE SET NULL" in shell(store, "normalize", "apply").stderr


@pytest.mark.parametrize("declared, value, words", [
    ("char(8) CHECK (s IN ('on', 'off'))", "'on'", ["s IN ('on', 'off')", "canonical form"]), ("smallint", "70000", ['column "s": 70000']),
    ("date", "'01/02/2024'", ['column "s": 01/02/2024']), ("timestamp", "'now'", ['column "s": now']), ("time", "'now'", ['column "s": now'])])
def test_a_refusal_shows_the_cause_and_the_way_forward(store, tmp_path, declared, value, words):
    sql = f"CREATE TABLE t (s {declared}); INSERT INTO t VALUES ({value})"
    done = imported(store, tmp_path, sql)
    assert done.returncode == 1 and all(word in done.stderr for word in [*words, "table t", "PGOPTIONS"]), done.stderr
    assert imported(store, tmp_path, sql, "sqlite").returncode == 0
    assert shell(store, "normalize", "apply").returncode == 0
    with store.pg3(options="-c mha.dialect=sqlite") as c:
        assert c.execute("SELECT quote(s) FROM t").fetchall() == [(value,)]


@pytest.mark.parametrize("table", [
    "(id integer primary key autoincrement, ms INT, x real)", "(id INTEGER, ms integer, x REAL, PRIMARY KEY (id)) STRICT",
    "(id integer PRIMARY KEY, \"ms\" /* a, b */ \"integer\" DEFAULT (max(1, 2)), x float(10)) WITHOUT ROWID",
    "(id int PRIMARY KEY, ms int4, x float4)"])
def test_sqlites_numbers_keep_their_eight_bytes(store, tmp_path, table):
    with contextlib.closing(sqlite3.connect(tmp_path / "in.db")) as db:
        db.executescript(f"CREATE TABLE t {table}; INSERT INTO t VALUES (5000000000, 1700000000000, 1700000000.25);"
                         "CREATE VIEW v AS SELECT * FROM t")
    for source, target in ("in.db", "one.sql"), ("one.sql", "two.sql"):
        clear(store)
        done = shell(store, "import", tmp_path / source)
        assert done.returncode == 0, done.stderr
        assert shell(store, "export", tmp_path / target).returncode == 0
    assert (tmp_path / "one.sql").read_text() == (tmp_path / "two.sql").read_text()
    with store.pg3() as c:
        c.execute("UPDATE t SET x = x + 1, ms = ms + 1 WHERE id = '5000000000' AND x = '1700000000.25'")
        with c.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write("5000000001\t1700000000001\t1700000001.25\n")
        for name in "t", "v":
            assert c.execute(f"SELECT id + 1, ms, x FROM {name} WHERE id >= '5000000000' AND x = '1700000001.25' ORDER BY id",
                             binary=True).fetchall() == [(5000000001 + i, 1700000000001, 1700000001.25) for i in (0, 1)]
        c.execute("DROP VIEW v; ALTER TABLE t ADD COLUMN z int; ALTER TABLE t ALTER ms SET NOT NULL")
        assert [column.type_code for column in c.execute("SELECT id, ms, x FROM t").description] == [20, 20, 701]


def test_copy_fills_a_bigserial_key(store):
    with store.pg3() as c:
        c.execute("CREATE TABLE t (id bigserial PRIMARY KEY)")
        with c.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write("5000000001\n")
        assert c.execute("SELECT id FROM t").fetchall() == [(5000000001,)]


def old_dump(statements):
    return b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n" + statements + b";\nCOMMIT;\n"


@pytest.mark.parametrize("suffix", ["db", "sql"])
def test_the_export_of_an_older_store_imports_again(store, tmp_path, suffix):
    old = old_dump(b"CREATE TABLE t (a text /* gr\xf6\xdfe */ DEFAULT '\xe9', -- c\rd\n b text); INSERT INTO t VALUES ('caf\xe9', 'x')")
    done = imported(store, tmp_path, old, "sqlite")
    assert done.returncode == 0, done.stderr
    before = shell(store, "export", "-").stdout
    assert "636166e9" in before.lower()
    assert shell(store, "export", tmp_path / f"out.{suffix}").returncode == 0
    clear(store)
    assert "PGOPTIONS" in shell(store, "import", tmp_path / f"out.{suffix}").stderr
    assert shell(store, "import", tmp_path / f"out.{suffix}", dialect="sqlite").returncode == 0
    assert shell(store, "export", "-").stdout == before


def test_a_comment_is_no_obstacle(store, tmp_path):
    done = imported(store, tmp_path, old_dump(b"CREATE TABLE t (a text /* gr\xf6\xdfe */, -- c\rd\n b text)"))
    assert done.returncode == 0, done.stderr
    with store.pg3() as c:
        c.execute("ALTER TABLE t ALTER a SET NOT NULL")
        assert answer(c, "INSERT INTO t (b) VALUES ('x')").sqlstate == "23502"


def test_the_export_of_typed_tables_imports_under_their_views(store, tmp_path):
    with store.pg3() as c:
        c.execute("""CREATE TABLE t (i int, r real, n numeric, m numeric(6, 2), c char(3), d date, s timestamp(0), z timestamptz, h time, j jsonb,
                                     k json, b bytea, a int[], v interval);
            INSERT INTO t VALUES (1, 0.1, 1.50, 0.1, 'a', '0044-03-15', '-infinity', '0001-01-01', '24:00', '1.0', ' 1', 'a', '{1}', '1 day');
            CREATE VIEW v AS SELECT * FROM t; CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT * FROM t; END""")
    assert shell(store, "export", tmp_path / "out.sql").returncode == 0
    for dialect in "postgresql", "sqlite":
        clear(store)
        done = shell(store, "import", tmp_path / "out.sql", dialect=dialect)
        assert done.returncode == 0, done.stderr
        assert shell(store, "export", "-").stdout == (tmp_path / "out.sql").read_text()
