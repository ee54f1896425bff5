"""mha-shell store import and export, against one store process."""
import contextlib
import sqlite3
import subprocess

import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from storenode import BIN, NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED

SCHEMA = '''
CREATE TABLE disk(id INTEGER PRIMARY KEY AUTOINCREMENT, host TEXT REFERENCES host(name), size INT, twice INT AS (size * 2));
CREATE TABLE host(name TEXT, boot INTEGER REFERENCES disk);
CREATE UNIQUE INDEX host_name ON host(name);
CREATE TABLE "odd ""name"("a b", rowid);
CREATE TABLE pair(k TEXT PRIMARY KEY, v) WITHOUT ROWID;
CREATE TABLE log(what TEXT);
CREATE VIEW big AS SELECT * FROM disk WHERE size > 1;
CREATE TRIGGER logged AFTER INSERT ON disk BEGIN INSERT INTO log VALUES ('disk; ' || new.id); END;
CREATE VIRTUAL TABLE notes USING fts5(body);
INSERT INTO disk(host, size) VALUES ('h1', 1), ('h1', 2), ('h1', 3);
DELETE FROM disk WHERE id = 3;
INSERT INTO host VALUES ('h1', 2);
INSERT INTO "odd ""name" VALUES (x'', ''), (x'00ff', 'it''s $1 \\n é'), (0.1, -9223372036854775808), (1e999, 2.0), (NULL, 'a' || char(13, 10) || 'b');
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) INSERT INTO pair SELECT i, i / 8.0 FROM n;
INSERT INTO notes VALUES ('split brain'), ('failover');
'''


@pytest.fixture
def shell(node):  # noqa: F811
    def run(*args, **more):
        return subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), *args], capture_output=True,
                              timeout=120, **more)
    yield run
    with node.pg3() as c:
        c.execute("DROP TABLE IF EXISTS notes; DROP VIEW IF EXISTS big; PRAGMA user_version = 0")
        if "host" in tables(node):
            c.execute("UPDATE host SET boot = NULL; DELETE FROM disk; DROP TABLE host")
        for name in tables(node):
            c.execute('DROP TABLE "%s"' % name.replace('"', '""'))


def tables(node):  # noqa: F811
    with node.pg3() as c:
        rows = c.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name <> 'mha_change'")
        return [name for name, in rows]


def content(db):
    """Every object, and every value with its type. Closes db."""
    with contextlib.closing(db):
        objects = db.execute("SELECT type, name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite_stat%' ORDER BY name").fetchall()
        rows = {name: repr(db.execute('SELECT * FROM "%s"' % name.replace('"', '""')).fetchall()) for kind, name, _ in objects if kind == "table"}
        return objects, rows, db.execute("PRAGMA user_version").fetchone()


def from_script(text):
    db = sqlite3.connect(":memory:")
    db.executescript(text.decode())
    return db


def dump(path):
    return subprocess.run(["sqlite3", path, ".dump"], capture_output=True, check=True).stdout


@pytest.fixture
def old(tmp_path):
    with contextlib.closing(sqlite3.connect(tmp_path / "old.db", isolation_level=None)) as db:
        db.execute("PRAGMA journal_mode = WAL")
        db.executescript(SCHEMA + "ANALYZE")
        yield tmp_path / "old.db"  # while it is open, all data is in the write-ahead log


def test_a_file_comes_back_unchanged_in_every_form(node, shell, old, tmp_path):  # noqa: F811
    with contextlib.closing(sqlite3.connect(old)) as db:
        db.executescript("INSERT INTO pair VALUES ('nul', 'a' || char(0) || 'b'), ('third', 1 / 3.0); PRAGMA user_version = 7")
    done = shell("store", "import", old)
    assert (done.returncode, done.stdout) == (0, b"imported 5 tables with 3013 rows\n"), done.stderr
    assert b"of 3013 rows" in done.stderr
    backup = tmp_path / "b.mhabackup"
    node.do("CALL mha_backup(%s)", str(backup))
    wait_for(backup.exists, "the backup")
    expected = content(sqlite3.connect(old))
    for name, source in ("cluster", []), ("backup", [backup]):
        for target in tmp_path / f"{name}.db", tmp_path / f"{name}.sql", "-":
            done = shell("store", "export", target, *source)
            assert done.returncode == 0, done.stderr
        assert content(sqlite3.connect(tmp_path / f"{name}.db")) == content(from_script(done.stdout)) == expected
        assert (tmp_path / f"{name}.sql").read_bytes() == done.stdout
    assert b"already exists" in shell("store", "export", old).stderr
    assert b"not a store backup" in shell("store", "export", tmp_path / "none.db", old).stderr
    assert list(tmp_path.glob("*.part*")) == list(tmp_path.glob("none*")) == []
    with node.pg3() as c:
        assert c.execute("INSERT INTO disk(size) VALUES (9) RETURNING id").fetchone() == (4,)
        assert c.execute("SELECT count(*) FROM log").fetchone() == (4,)
        assert c.execute("SELECT body FROM notes WHERE notes MATCH 'brain'").fetchall() == [("split brain",)]


@pytest.mark.parametrize("command", [("store", "import", "-"), ("sql",)])
def test_a_dump_that_was_saved_on_windows(shell, old, command):
    done = shell(*command, input=b"\xef\xbb\xbf" + dump(old).replace(b"\n", b"\r\n"))
    assert done.returncode == 0, done.stderr
    assert content(from_script(shell("store", "export", "-").stdout)) == content(sqlite3.connect(old))


def test_a_full_text_index_need_not_cover_its_external_content(shell):
    done = shell("store", "import", "-", input=b"CREATE TABLE t(v, w AS (v) STORED); INSERT INTO t VALUES ('draft');"
                                               b"CREATE VIRTUAL TABLE notes USING fts4(v, content=t);")
    assert done.returncode == 0, done.stderr


def test_a_dump_of_a_newer_sqlite(shell):
    assert shell("store", "import", "-", input=rb"CREATE TABLE t(v); INSERT INTO t VALUES(unistr('a\u000ab\\'));").returncode == 0
    assert content(from_script(shell("store", "export", "-").stdout))[1]["t"] == repr([("a\nb\\",)])


def test_bad_input_is_refused_whole(node, shell, old, tmp_path):  # noqa: F811
    text = dump(old)
    for data, cause in [
        (text.replace(b"COMMIT;", b""), "does not end with COMMIT"),
        (text.replace(b"COMMIT;", b"ROLLBACK; -- due to errors"), "ends with ROLLBACK"),
        (text.replace(b"INSERT INTO disk", b"INSERT INTO dsk"), "line 4: no such table: dsk"),
        (text.replace(b"VALUES('h1',2)", b"VALUES('h1',9)"), "table host (rowid 1) refers to a missing row of table disk"),
        (text.decode().encode("utf-16"), "UTF-16"),
        (b"SQLite format 3\0" + bytes(5000), "not a database"),
        (b"ATTACH '%s' AS other" % bytes(tmp_path / "other.db"), "attached databases"),
        (b"", "no tables"),
    ]:
        (tmp_path / "input").write_bytes(data)
        done = shell("store", "import", tmp_path / "input")
        assert done.returncode == 1 and cause in done.stderr.decode(), done.stderr
    assert b"not part of a dump" in shell("sql", input=text.replace(b"COMMIT;", b"DROP TABLE IF EXISTS other; COMMIT;")).stderr
    (tmp_path / "input").write_bytes(text)
    assert "mha-shell store import" in node.psql("-f", tmp_path / "input").stderr
    assert tables(node) == []
    node.do("CREATE VIEW big AS SELECT 1")  # found only after all rows have been sent
    assert b"nothing was imported: view big: ERROR 42P07" in shell("store", "import", old).stderr
    assert tables(node) == []


TYPED = """
CREATE TABLE typed(d DATE DEFAULT '2024-1-1', ts TIMESTAMP, tz TIMESTAMPTZ, u UUID PRIMARY KEY, b BOOLEAN CHECK (b IN ('t', 'f')), j JSONB,
                   n serial, t TIME, at TIMESTAMP WITH TIME ZONE, ilike TEXT CHECK ("word" <> 'x'));
INSERT INTO typed VALUES ('2024-01-02 10:30:00', '2024-01-01T10:00:00+02:00', '2024-01-01T10:00:00.1234567Z', 'A0EEBC999C0B4EF8BB6D6BB9BD380A11',
                          't', '{"b":1,"a":2,"a":3}', NULL, '1:02', '2024-1-1', 'a');
CREATE TABLE numbered(id serial PRIMARY KEY, u TEXT REFERENCES typed);
INSERT INTO numbered VALUES ('one', 'A0EEBC999C0B4EF8BB6D6BB9BD380A11');
CREATE VIEW big AS SELECT cast(ts AS date) FROM typed;
"""


@pytest.mark.parametrize("is_dump", [False, True])
def test_typed_values_and_definitions_are_imported_as_they_are(node, shell, tmp_path, is_dump):  # noqa: F811
    with contextlib.closing(sqlite3.connect(tmp_path / "typed.db")) as db:
        db.executescript(TYPED)
    done = shell("store", "import", "-", input=dump(tmp_path / "typed.db")) if is_dump else shell("store", "import", tmp_path / "typed.db")
    assert done.returncode == 0, done.stderr
    done = shell("store", "export", "-")
    node.do("DROP TABLE numbered")
    assert done.returncode == 0, done.stderr
    ours, theirs = content(from_script(done.stdout)), content(sqlite3.connect(tmp_path / "typed.db"))
    assert ours == theirs


def test_a_subquery_with_many_equal_column_names(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("CREATE TABLE one(id INTEGER); INSERT INTO one VALUES (1)")
        for prepare in (False, True, True):
            assert c.execute("SELECT * FROM (SELECT id, id, id, id, id, id FROM one)", prepare=prepare).fetchall() == [(1,) * 6]
            node.do("CREATE TABLE other(a); DROP TABLE other")
        c.execute("DROP TABLE one")


@pytest.mark.parametrize("command", [("store", "import"), ("sql", "--file")])
@pytest.mark.parametrize("is_piped", [False, True])
def test_a_script_with_cr_line_ends_runs(node, shell, tmp_path, command, is_piped):  # noqa: F811
    script = b"-- it's old\rCREATE TABLE notes( -- one column\rv TEXT);\r/* a\r-- b */ INSERT INTO notes VALUES ('x\r-- y');\r-- the end"
    (tmp_path / "old.sql").write_bytes(script)
    done = shell(*command, "-", input=script) if is_piped else shell(*command, tmp_path / "old.sql")
    assert done.returncode == 0, done.stderr
    with node.pg3() as c:
        assert c.execute("SELECT v FROM notes").fetchall() == [("x\r-- y",)]
    assert b"at line 3" in shell(*command, "-", input=b"BEGIN;\r\rSELECT * FROM nonesuch;\r").stderr


@pytest.mark.parametrize("command", [("store", "import"), ("sql", "--file")])
def test_a_comment_in_a_dump_hides_no_statement(node, shell, command):  # noqa: F811
    text = b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE notes(v);\n-- added\rINSERT INTO notes VALUES (1);\nCOMMIT;\n"
    done = shell(*command, "-", input=text)
    assert done.returncode != 0 and b"carriage return" in done.stderr and "notes" not in tables(node)


@pytest.mark.parametrize("name, text, advice", [
    ("rows", "id,name\n1,web\n", "CSV HEADER"), ("rows", '\ufeff"id";"name"\r\n1;"web"\r\n', "CSV HEADER"), ("rows", "update\t,id\n", "CSV HEADER"),
    ("rows", "created\tname\n1\tweb\n", "CSV HEADER"), ("ROWS.CSV", "name\nweb\n", "CSV HEADER"), ("rows", '[\n  {"id": 1}\n]\n', "this is JSON"),
    ("rows", '{"id": 1}\n{"id": 2}\n', "this is JSON"), ("typo.sql", "CRATE TABLE t (a, b);\n", "syntax error"),
    ("typo.sql", "CREATE\tTABLE t\n(a, b;\n", "syntax error")])
def test_rows_of_data_are_refused_with_advice(shell, tmp_path, name, text, advice):
    (tmp_path / name).write_text(text, encoding="utf-8")
    done = shell("store", "import", tmp_path / name)
    assert done.returncode != 0 and advice.encode() in done.stderr
