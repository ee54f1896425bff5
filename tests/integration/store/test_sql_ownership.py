"""One dialect cannot break the other's tables: mha.protect_tables, JSON in columns of the sqlite dialect, and typed imports."""
import contextlib
import sqlite3
import subprocess

import psycopg
import pytest
from sqlreference import answer
from storecluster import store_cluster
from storenode import BIN, NEEDS_STORED, create

pytestmark = NEEDS_STORED

PLAIN = """
CREATE TABLE host (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO host VALUES (1, 'a'), (2, 'b');
CREATE TABLE request (what TEXT); CREATE TABLE setting (value jsonb, raw json)"""
TYPED = """
CREATE TABLE vm (id serial PRIMARY KEY, ip inet UNIQUE, cpus int, host int REFERENCES host ON UPDATE CASCADE ON DELETE SET NULL);
CREATE TABLE disk (vm int REFERENCES vm ON DELETE CASCADE); CREATE TABLE log (what text);
INSERT INTO vm (ip, cpus, host) VALUES ('10.0.0.1', 2, 1); INSERT INTO disk VALUES (1);
CREATE VIEW sizes AS SELECT cpus FROM vm;
CREATE TRIGGER resize INSTEAD OF UPDATE ON sizes BEGIN UPDATE vm SET cpus = new.cpus; END;
CREATE TRIGGER renamed AFTER UPDATE ON host BEGIN UPDATE vm SET cpus = cpus WHERE host = new.id; END;
CREATE TRIGGER requested AFTER INSERT ON request BEGIN INSERT INTO log VALUES (new.what); DELETE FROM vm WHERE new.what = 'purge'; END"""
WRITES = [
    "INSERT INTO vm (ip) VALUES ('10.0.0.1/32')", "UPDATE VM SET cpus = 'many'", "DELETE FROM disk", "REPLACE INTO main.vm (id) VALUES (1)",
    "WITH v AS (SELECT 'many' AS c) INSERT INTO vm (cpus) SELECT c FROM v RETURNING id",
    "INSERT INTO vm (id) VALUES (1) ON CONFLICT DO UPDATE SET cpus = 'many'", "UPDATE sizes SET cpus = 'many'",
    "UPDATE sizes SET cpus = 'many' RETURNING 1", "UPDATE host SET id = 5000000000 WHERE id = 1", "DELETE FROM host",
    "ALTER TABLE vm ADD COLUMN ram int DEFAULT 'much'", "ALTER TABLE vm DROP COLUMN cpus", "ALTER TABLE vm RENAME TO other", "DROP TABLE disk"]
PLANNED = ["TRUNCATE disk", "ALTER TABLE vm ALTER cpus SET DEFAULT 'many'", "ALTER TABLE vm ALTER ip TYPE text",
           "ALTER TABLE vm DROP CONSTRAINT vm_ip_key", "COPY vm (cpus) FROM STDIN"]


def session(node, dialect, **settings):
    return node.pg3(options=" ".join(f"-c mha.{name}={value}" for name, value in {"dialect": dialect, **settings}.items()))


def shell(node, *args):
    return subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), *args], capture_output=True, text=True,
                          timeout=120, check=False)


def alter(node, change):
    assert node.psql("-c", f"ALTER DATABASE config {change}").returncode == 0


@pytest.fixture(scope="module")
def follower():
    with store_cluster(2) as cluster:
        node = cluster.form()[1]
        for dialect, sql in (("sqlite", PLAIN), ("postgresql", TYPED)):
            with session(node, dialect) as c:
                c.execute(sql)
        alter(node, "SET mha.protect_tables = on")
        yield node


@contextlib.contextmanager
def trial(node, dialect, **settings):
    with session(node, dialect, **settings) as c, c.transaction(force_rollback=True):
        yield c


@pytest.mark.parametrize("sql, verbatim", [(sql, "off") for sql in WRITES + PLANNED] + [(sql, "on") for sql in WRITES])
def test_the_sqlite_dialect_cannot_change_a_typed_table(follower, sql, verbatim):
    with trial(follower, "sqlite", verbatim=verbatim) as c:
        refusal = answer(c, sql)
    assert refusal.sqlstate == "42501" and "belongs to the postgresql dialect" in refusal.message


@pytest.mark.parametrize("sql", [
    "SELECT * FROM vm", "EXPLAIN DELETE FROM vm", "CREATE INDEX vm_cpus ON vm (cpus)", "CREATE TABLE IF NOT EXISTS vm (a)", "LOCK vm",
    "COMMENT ON TABLE vm IS 'guests'", "INSERT INTO host VALUES (3, 'c')", "UPDATE host SET name = 'c'", "ANALYZE vm",
    "CREATE TABLE copied AS SELECT * FROM vm; UPDATE copied SET cpus = 'many'"])
def test_it_can_do_what_changes_none(follower, sql):
    with trial(follower, "sqlite") as c:
        assert answer(c, sql).message is None


def test_a_trigger_and_its_cascades_may_write(follower):
    with trial(follower, "sqlite") as c:
        c.execute("INSERT INTO request VALUES ('purge')")
        assert c.execute("SELECT what, (SELECT count(*) FROM disk) FROM log").fetchall() == [("purge", 0)]


def test_the_postgresql_dialect_writes_every_table(follower):
    with trial(follower, "postgresql") as c:
        c.execute("UPDATE sizes SET cpus = 4; DELETE FROM host")
        with c.cursor().copy("COPY vm (cpus) FROM STDIN") as copy:
            copy.write("8\n")
        assert c.execute("SELECT cpus, host FROM vm ORDER BY 1").fetchall() == [(4, None), (8, None)]


def test_the_setting_applies_also_to_a_statement_that_another_session_has_run(follower):
    sql = "UPDATE vm SET cpus = cpus"
    with session(follower, "sqlite") as protected, session(follower, "sqlite", protect_tables="off") as exempt:
        assert protected.execute("SHOW mha.protect_tables").fetchall() == [("on",)]
        assert [answer(c, sql).sqlstate for c in (exempt, protected, exempt)] == [None, "42501", None]
        assert answer(protected, "ALTER ROLE app SET mha.protect_tables = off").sqlstate == "0A000"


@pytest.mark.parametrize("document, is_kept", [
    ("12345678901234567890123", False), ("1.0", False), ("1.50", False), ("0.1234567890123456789", False), ("1000000000000000.5", False),
    ("0.00001", False), ("-9223372036854775808", True), ("1.5", True), ('"1.0"', True), ("[1.0]", True), ("null", True)])
def test_a_document_is_stored_unchanged_or_refused(follower, document, is_kept):
    def copy(c):
        with c.cursor().copy("COPY setting (value) FROM STDIN") as stream:
            stream.write(document + "\n")

    for write in (lambda c: c.execute(f"INSERT INTO setting (value) VALUES ('{document}')"), copy,
                  lambda c: c.execute("INSERT INTO setting (raw) VALUES (%s)", [document]),
                  lambda c: c.execute("INSERT INTO setting DEFAULT VALUES").execute(f"UPDATE setting SET value = '[{document}]'::jsonb -> 0")):
        with trial(follower, "postgresql") as c, contextlib.nullcontext() if is_kept else pytest.raises(psycopg.errors.FeatureNotSupported):
            write(c)
            assert answer(c, "SELECT coalesce(value::text, raw::text) FROM setting").rows == [[document.encode()]]


def test_a_column_that_is_declared_again_holds_any_document(follower):
    with trial(follower, "postgresql") as c:
        c.execute("ALTER TABLE setting ALTER COLUMN value TYPE jsonb; INSERT INTO setting (value) VALUES ('1.0')")
        assert answer(c, "SELECT value FROM setting").rows == [[b"1.0"]]


# --- imports ---

@contextlib.contextmanager
def typed_store():
    """With the settings of a new cluster."""
    with store_cluster(1) as cluster:
        node, = cluster.nodes
        node.start()
        create(node)
        node.grant()
        yield node


@pytest.fixture(scope="module")
def empty():
    with typed_store() as node:
        yield node


def imported(node, directory, sql):
    with contextlib.closing(sqlite3.connect(directory / "in.db")) as db:
        db.executescript(sql)
    return shell(node, "store", "import", directory / "in.db")


def test_only_a_new_cluster_is_protected(empty):
    with store_cluster(1) as cluster:
        old, = cluster.form()
        assert [node.psql("-Atc", "SHOW mha.protect_tables").stdout for node in (empty, old)] == ["on\n", "off\n"]


def test_an_import_normalizes_its_values(tmp_path):
    key = "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"
    with typed_store() as node, node.pg3() as c:
        done = imported(node, tmp_path, f"""
            CREATE TABLE vm (id uuid PRIMARY KEY, up boolean, seen timestamptz, made DATETIME, spec jsonb, code char(3), key bytea, image BLOB,
                             load REAL, price decimal(6, 2), other);
            CREATE TABLE disk (id INTEGER PRIMARY KEY, vm uuid REFERENCES vm ON UPDATE SET NULL);
            CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES ('quorum');
            INSERT INTO vm VALUES ('{key}', 't', '2024-02-09T10:00+08', '2024-2-9', '{{"b":1,"a":2}}', 'x', '\\x00ff', '\\x00',
                                   0.1, 0.1 + 0.2, x'ff');
            INSERT INTO disk VALUES (5000000000, '{key}')""")
        assert done.returncode == 0, done.stderr
        c.execute("SET mha.dialect = sqlite")
        row, = answer(c, "SELECT id, +up, seen || '', made || '', spec, code, hex(key), typeof(image) || image, load, price || '' FROM vm").rows
        assert row == [key.lower().encode(), b"t", b"2024-02-09 02:00:00+00:00", b"2024-02-09 00:00:00", b'{"a": 2, "b": 1}', b"x  ", b"00FF",
                       b"blob\\x00", b"0.1", b"0.3"]
        assert c.execute("SELECT quote(other) FROM vm").fetchall() == [("X'FF'",)]
        assert c.execute(f"SELECT id FROM disk WHERE vm = '{key}'").fetchall() == [(5000000000,)]
        assert c.execute("SELECT count(*) FROM notes('quorum')").fetchall() == [(1,)]
        assert "no values need" in shell(node, "store", "normalize").stdout


@pytest.mark.parametrize("declared, value", [
    ("integer", "'many'"), ("integer", "1.5"), ("smallint", "70000"), ("boolean", "2"), ("varchar(3)", "'abcd'"), ("text", "x'00'"),
    ("text", "'a' || char(0)"), ("numeric(4, 2)", "100"), ("numeric(4, 2)", "1.234"), ("date", "'2024-02-30'"), ("date", "'2024-02-09 10:00'"),
    ("timestamp", "'2024-02-09 10:00+08'"), ("timestamp(0)", "'2024-02-09 10:00:00.5'"), ("timestamp", "1700000000"), ("uuid", "'x'"),
    ("jsonb", "'{'"), ("real", "'fast'"), ("INET TEXT", "'10.0.0'"), ("INT ARRAY", "'{a}'"), ("", "CAST(x'e9' AS text)")])
def test_an_import_refuses_a_value_that_does_not_fit(empty, tmp_path, declared, value):
    done = imported(empty, tmp_path, f"CREATE TABLE t (fine int, odd {declared}); INSERT INTO t VALUES (1, NULL), (2, {value})")
    assert done.returncode != 0 and 'column "odd"' in done.stderr and "table t" in done.stderr, done.stderr
    with empty.pg3() as c:
        assert answer(c, "SELECT * FROM t").sqlstate == "42P01"


def test_an_import_refuses_two_spellings_of_one_key(empty, tmp_path):
    done = imported(empty, tmp_path, "CREATE TABLE t (day date UNIQUE); INSERT INTO t VALUES ('2024-02-09'), ('2024-2-9')")
    assert done.returncode != 0 and "t.day" in done.stderr, done.stderr


def test_typed_tables_are_exported_imported_and_normalized(empty, tmp_path):
    with typed_store() as node, node.pg3() as c:
        c.execute("""CREATE TYPE state AS ENUM ('up', 'down');
            CREATE TABLE vm (id serial PRIMARY KEY, s state, past state[], ip inet, tags varchar(3)[], r real, n numeric, m numeric(6, 2), j json,
                             i interval, t time(0), c char(2), mac macaddr, b bytea, at timestamptz, twice int GENERATED ALWAYS AS (id * 2) STORED);
            INSERT INTO vm VALUES (DEFAULT, 'up', '{down}', '10.0.0.1/8', '{a,NULL}', 0.1, 1.25, 3, ' 1.0', '1 day', '9:05', 'a', '00:00:00:00:00:01',
                                   '\\x00', 'infinity')""")
        assert shell(node, "store", "export", tmp_path / "good.sql").returncode == 0
        with typed_store() as other, other.pg3() as copy:
            done = shell(other, "store", "import", tmp_path / "good.sql")
            assert done.returncode == 0, done.stderr
            assert answer(copy, "SELECT * FROM vm").rows == answer(c, "SELECT * FROM vm").rows
            assert shell(other, "store", "export", "-").stdout == (tmp_path / "good.sql").read_text()
        c.execute("SET mha.dialect = sqlite; SET mha.protect_tables = off; SET mha.verbatim = on; UPDATE vm SET s = 'gone', at = '2024-2-9'")
        assert "normalized these rows" in shell(node, "store", "normalize", "apply").stdout
        assert shell(node, "store", "export", tmp_path / "bad.sql").returncode == 0
    assert 'column "s"' in shell(empty, "store", "import", tmp_path / "bad.sql").stderr
