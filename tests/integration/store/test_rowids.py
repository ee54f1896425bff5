"""Whatever copies a table keeps its rowids, by which a full-text index with external content finds the rows."""
import contextlib
import sqlite3
import subprocess

import pytest
from sqlreference import answer
from storebackups import restore, save
from storecluster import store_cluster
from storenode import BIN, NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED

# Each table has a gap in its rowids, and no INTEGER PRIMARY KEY. The values are a name for the rowid and the other columns.
TABLES = {"plain": ("rowid", "spare"), "keyed": ("rowid", "spare, name TEXT PRIMARY KEY"), "hiding": ("rowid", "spare, _rowid_"),
          "hiding_two": ("oid", "spare, _rowid_, rowid"), "computed": ("rowid", "spare, size AS (length(body)) STORED CHECK (size > 0)")}
INDEXES = {"plain_5": "fts5(body, content = 'plain')", "plain_4": "fts4(body, content=plain)", "hiding_5": "fts5(body, content=hiding)"}
ERASED = "a deleted secret"
EXPECTED = [[(3, "third"), (4, "fourth")]] * len(TABLES) + [[("third",)]] * len(INDEXES)


@pytest.fixture
def node():
    with store_cluster(1) as cluster:
        node, = cluster.form()
        with node.pg3() as c:
            for name, (_, columns) in TABLES.items():
                c.execute(f"CREATE TABLE {name} (body TEXT, up BOOLEAN, {columns})")
                c.execute(f"INSERT INTO {name} (body) VALUES ('{ERASED}'), ('{ERASED}'), ('third'), ('fourth')")
                c.execute(f"DELETE FROM {name} WHERE body = '{ERASED}'")
            for name, module in INDEXES.items():
                c.execute(f"CREATE VIRTUAL TABLE {name} USING {module}")
                c.execute(f"INSERT INTO {name} ({name}) VALUES ('rebuild')")
        assert found(node.pg3()) == EXPECTED
        yield node


def found(connection):
    """The rows with their rowids, and the results of a search. Closes the connection."""
    queries = [f"SELECT {rowid} + 0, body FROM {name} ORDER BY 1" for name, (rowid, _) in TABLES.items()]
    queries += [f"SELECT body FROM {name} WHERE {name} MATCH 'third'" for name in INDEXES]
    with contextlib.closing(connection):
        return [connection.execute(sql).fetchall() for sql in queries]


def shell(node, *args):
    done = subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), "store", *args], capture_output=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout


def from_script(text):
    db = sqlite3.connect(":memory:")
    db.executescript(text.decode())
    return db


@pytest.mark.parametrize("source", ["cluster", "backup"])
def test_an_export_and_its_import_keep_the_rowids(node, tmp_path, source):
    backup = [save(node)] if source == "backup" else []
    for target in tmp_path / "out.db", tmp_path / "out.sql":
        shell(node, "export", target, *backup)
        assert ERASED.encode() not in target.read_bytes() and b"mha_" not in target.read_bytes()
    assert found(sqlite3.connect(tmp_path / "out.db")) == EXPECTED
    assert found(from_script((tmp_path / "out.sql").read_bytes())) == EXPECTED
    assert found(from_script(shell(node, "export", "-", *backup))) == EXPECTED
    for target in tmp_path / "out.db", tmp_path / "out.sql":
        with node.pg3() as c:
            for name in [*INDEXES, *TABLES, "t"]:  # t belongs to store_cluster
                c.execute(f"DROP TABLE {name}")
        shell(node, "import", target)
        assert found(node.pg3()) == EXPECTED


@pytest.mark.parametrize("dialect", ["sqlite", "postgresql"])
def test_vacuum_keeps_the_rowids(node, dialect):
    with node.pg3(options=f"-c mha.dialect={dialect}") as c:
        c.execute("VACUUM")
    assert found(node.pg3()) == EXPECTED


def test_virtual_tables_can_be_used_after_vacuum_and_a_restart(node, tmp_path):
    """VACUUM changes the order of the schema."""
    with node.pg3() as c:
        c.execute("""CREATE VIRTUAL TABLE own USING fts5(body); CREATE VIRTUAL TABLE area USING rtree(id, low, high);
                     CREATE TABLE own_stat (n); INSERT INTO own VALUES ('word');
                     INSERT INTO area VALUES (7, 1, 2); INSERT INTO own_stat VALUES (1)""")
        c.execute("VACUUM")
    node.kill()
    node.start()
    wait_for(lambda: node.info()["is_leader"] == "t", "the node to lead")
    node.grant()
    with node.pg3() as c:
        assert answer(c, "SELECT body, id, n FROM own, area, own_stat WHERE own MATCH 'word' AND low < 5").rows == [[b"word", b"7", b"1"]]
    shell(node, "export", tmp_path / "out.db")
    restore(node, save(node))
    assert found(node.pg3()) == found(sqlite3.connect(tmp_path / "out.db")) == EXPECTED


def test_schema_changes_normalizing_and_a_restore_keep_the_rowids(node):
    backup = save(node)
    with node.pg3() as c:
        for name in TABLES:
            c.execute(f"ALTER TABLE {name} ADD UNIQUE (body), DROP spare")
        assert found(node.pg3()) == EXPECTED
        c.execute("ALTER TABLE hiding DROP _rowid_ RESTRICT; ALTER TABLE plain ADD n INTEGER DEFAULT 7; UPDATE plain SET n = rowid * 10")
        c.execute("ALTER TABLE plain ADD PRIMARY KEY (n); SET mha.verbatim = on")
        c.execute("UPDATE plain SET up = 'yes'")
    shell(node, "normalize", "apply")
    assert found(node.pg3()) == EXPECTED
    restore(node, backup)
    assert found(node.pg3()) == EXPECTED


def test_a_serial_column_does_not_replace_the_rowids_of_a_full_text_index(node):
    with node.pg3(options="-c mha.dialect=postgresql") as c:
        refusal = answer(c, "ALTER TABLE plain ADD id serial PRIMARY KEY")
        assert refusal.sqlstate == "2BP01" and "plain_5" in refusal.message
        assert found(node.pg3()) == EXPECTED
        c.execute("DROP TABLE plain_5, plain_4; ALTER TABLE plain ADD id serial PRIMARY KEY")
        c.execute(f"CREATE VIRTUAL TABLE plain_5 USING {INDEXES['plain_5']}")
        c.execute("ALTER TABLE plain ADD UNIQUE (body)")
