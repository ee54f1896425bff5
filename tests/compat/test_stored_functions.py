"""Definitions that call the store's own functions close the way back to the previous release, and its definitions keep their meaning."""

import contextlib
import json
import pathlib
import sqlite3
import subprocess
import sys

import psycopg
import psycopg2
import pytest

import backups
import contents
import released
from lab import Lab, wait_for
from storebackups import restore, save
from storecluster import store_cluster
from storenode import BIN, STORED

pytestmark = [pytest.mark.long, pytest.mark.seconds(1800)]

TABLE = "CREATE TABLE account (id int, name text, load float8, doc jsonb)"
INDEX = "CREATE UNIQUE INDEX IF NOT EXISTS by_name ON account (lower(name))"
DEFINITIONS = f"""{TABLE}; {INDEX};
    ALTER TABLE account ADD kind text GENERATED ALWAYS AS (upper(doc ->> 'kind')) STORED,
        ADD CHECK (name ~ '^\\w+$'), ALTER doc SET DEFAULT to_jsonb(lower('É'));
    CREATE VIEW found AS SELECT name, kind FROM account WHERE name ILIKE 'ö%';
    INSERT INTO account (name, doc) VALUES ('Ömer', '{{"kind": "é"}}')"""


def old_programs():
    return released.programs_of(released.PREVIOUS)


def session(node, dialect="postgresql"):
    return node.pg3(options="-c mha.dialect=" + dialect)


def versions(node):
    with psycopg.connect(host=str(node.run), port=node.port, dbname="mha", user="root") as c:
        return [int(version) for version, in c.execute("SELECT version FROM schema_version WHERE version > 13")]


def install(node, program):
    node.stop()
    node.command = [program]
    node.start()


def shell(node, *args, programs=BIN):
    return subprocess.run([programs / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), *args], capture_output=True, text=True)


def assert_definitions_work(node):
    with session(node) as c:
        assert c.execute("SELECT * FROM found").fetchall() == [("Ömer", "É")]
        assert c.execute("INSERT INTO account (name) VALUES ('ömer') ON CONFLICT (lower(name)) DO NOTHING").rowcount == 0
    with session(node, "sqlite") as c:
        assert c.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        for name, error in [("öMER", psycopg.errors.UniqueViolation), ("a b", psycopg.errors.CheckViolation)]:
            with pytest.raises(error):
                c.execute(f"INSERT INTO account (name) VALUES ('{name}')")


def test_the_first_use_needs_every_node_and_says_so():
    with store_cluster(3, profile="relaxed") as cluster:
        cluster.nodes[2].command = [old_programs() / "mha-stored"]
        leader, follower, old = cluster.form()
        with session(follower) as c, session(follower, "sqlite") as plain:
            warnings = []
            c.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
            c.execute(TABLE)
            c.execute("ALTER TABLE account ADD CHECK (id + 1 > 0 AND name LIKE '_%'), ADD at timestamp(3) DEFAULT now()")
            c.execute("ALTER TABLE account ALTER id TYPE int USING id * 2")
            plain.execute("CREATE TABLE copied AS SELECT id::text::inet FROM account")
            plain.execute("SET mha.verbatim = on")
            for client, sql in [(c, INDEX), (c, "ALTER TABLE account ADD CHECK (doc ? 'a')"),
                                (c, "ALTER TABLE account ALTER name SET DEFAULT md5('')"),
                                (c, "CREATE OR REPLACE VIEW v AS SELECT upper(name) FROM account"),
                                (plain, "CREATE TABLE other (x DEFAULT (\"mha_pg_md5\" /**/ ('')))"),
                                (plain, "CREATE TRIGGER t AFTER INSERT ON account BEGIN SELECT mha_pg_md5(''); END")]:
                with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="n3 runs an older release"):
                    client.execute(sql)
            old.stop()
            with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="n3 is unreachable"):
                c.execute(INDEX)
            assert versions(leader) == warnings == []

            old.command = [STORED]
            old.start()
            with c.transaction():
                c.execute("INSERT INTO account (id) VALUES (1)")
                c.execute(INDEX)
                assert versions(leader) == [15]  # before the definition is committed
            old.stop()
            c.execute("CREATE VIEW v AS SELECT upper(name) FROM account")
            assert len(warnings) == 1 and "can no longer be downgraded to 0.5.0" in warnings[0]


def test_old_definitions_keep_their_meaning_and_the_way_back(tmp_path):
    upserts = ["INSERT INTO account (name) VALUES ('ALI'), ('new') ON CONFLICT (lower(name)) DO UPDATE SET id = 2",
               "INSERT INTO account VALUES (1, 'alien', 0.5) ON CONFLICT ((load * 2)) WHERE name ILIKE 'a%' DO NOTHING"]

    def assert_old_meaning(node):
        with session(node) as c, c.transaction(force_rollback=True):
            assert [c.execute(sql).rowcount for sql in upserts] == [2, 0]
            assert c.execute("SELECT * FROM folded ORDER BY 1").fetchall() == [("ali", 2), ("new", None), ("Ömer", None), ("ömer", None)]

    with store_cluster(1) as cluster:
        cluster.nodes[0].command = [old_programs() / "mha-stored"]
        node, = cluster.form()
        with session(node) as c:
            c.execute(f"""{TABLE}; {INDEX}; CREATE UNIQUE INDEX by_load ON account ((load * 2)) WHERE name ILIKE 'a%';
                          CREATE VIEW folded AS SELECT lower(name), id FROM account;
                          INSERT INTO account (name, load) VALUES ('Ömer', NULL), ('ömer', NULL), ('Ali', 0.5)""")
        install(node, STORED)
        cluster.write("upgraded")
        with session(node) as c:
            c.execute(f"{INDEX}; ALTER TABLE account ALTER name SET NOT NULL; ALTER TABLE account ADD CONSTRAINT small CHECK (id + 1 < 9)")
        assert_old_meaning(node)
        restore(node, save(node))
        assert shell(node, "store", "export", tmp_path / "old.db").returncode == 0 and versions(node) == []
        with contextlib.closing(sqlite3.connect(tmp_path / "old.db")) as db:
            assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        install(node, old_programs() / "mha-stored")
        cluster.write("downgraded")
        assert_old_meaning(node)
        with session(node) as c:
            c.execute("ALTER TABLE account RENAME id TO number; ALTER TABLE account ADD UNIQUE (number)")
        install(node, STORED)
        cluster.write("upgraded again")
        with session(node) as c:
            shown = c.execute("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'small'").fetchone()
            assert shown == ("CHECK ((number + 1 < 9))",)
    with store_cluster(1) as cluster:
        node, = cluster.form()
        node.do("DROP TABLE t")
        assert shell(node, "store", "import", tmp_path / "old.db").returncode == 0 and versions(node) == []
        assert_old_meaning(node)


@pytest.mark.parametrize("way", ["export.db", "export.sql", "backup.db", "restore"])
def test_an_import_or_restore_is_a_first_use(way, tmp_path):
    path = tmp_path / way
    with store_cluster(1) as cluster:
        node, = cluster.form()
        with session(node) as c:
            c.execute(f"DROP TABLE t; {DEFINITIONS}")
        assert_definitions_work(node)
        backup = save(node)
        if way == "restore":
            subprocess.run(["cp", backup, path], check=True)
        else:
            done = shell(node, "store", "export", path, *[backup] * (way == "backup.db"))
            assert done.returncode == 0 and "index by_name calls the store's own functions" in done.stderr, done.stderr
    if way.endswith(".db"):
        with contextlib.closing(sqlite3.connect(path)) as db:
            assert db.execute("SELECT name, kind FROM account").fetchall() == [("Ömer", "É")]
            with pytest.raises(sqlite3.OperationalError, match="function"):
                db.execute("INSERT INTO account (name) VALUES ('x')")

    def bring():
        """The error, if any."""
        if way != "restore":
            done = shell(node, "store", "import", path)
            assert done.returncode or "can no longer be downgraded" in done.stderr
            return done.stderr if done.returncode else ""
        try:
            restore(node, path)
        except psycopg2.Error as error:
            return str(error)
        return ""

    with store_cluster(3, profile="relaxed") as cluster:
        cluster.nodes[2].command = [old_programs() / "mha-stored"]
        node, _, old = cluster.form()
        assert "n3 runs an older release" in bring()
        assert versions(node) == node.do("SELECT name FROM sqlite_schema WHERE name = 'account'") == []
        install(old, STORED)
        assert bring() == "" and versions(node) == [15]
        assert_definitions_work(node)


EMBEDDED = """
import json, sys, mha4rdb
directory, step = sys.argv[1:3]
if step == "restore":
    mha4rdb.restore(sys.argv[3], directory)
with mha4rdb.open_store(directory) as store:
    store.execute("SET mha.dialect = 'postgresql'")
    if step == "create":
        for sql in sys.argv[4].split(";"):
            store.execute(sql)
        store.backup(sys.argv[3])
    print(json.dumps(store.execute("SELECT * FROM found")))
"""


def test_an_embedded_store_is_closed_to_the_previous_release(tmp_path):
    def run(programs, *args):
        env = {"MHA_LIB": str(programs.parent / "lib/libmha4rdb.so.0"), "PYTHONPATH": str(released.previous_examples())}
        done = subprocess.run([sys.executable, "-c", EMBEDDED, *args], env=env, capture_output=True, text=True)
        return done.stderr if done.returncode else json.loads(done.stdout)

    new, backup = BIN.resolve(), tmp_path / "backup"
    assert run(new, tmp_path / "a", "create", backup, DEFINITIONS) == [["Ömer", "É"]]
    assert run(new, tmp_path / "b", "restore", backup) == [["Ömer", "É"]]
    assert "schema version 15" in run(old_programs(), tmp_path / "c", "restore", backup)
    for store in (tmp_path / "a", tmp_path / "b"):
        assert "schema version 15" in run(old_programs(), store, "open")
        assert "needs no repair" in released.run(BIN / "mhad", "repair", "--directory", store)
        assert run(new, store, "open") == [["Ömer", "É"]]


@pytest.mark.lab
def test_the_status_tells_why_and_long_term_backups_stay_a_record_of_their_own():
    with Lab(nodes=1, engine="none") as lab:
        def recorded():
            return contents.executor(lab, "mha")("SELECT version FROM schema_version WHERE version > 13")

        assert contents.shell_json(lab, "store", "status")["downgrade"]["possible"]
        lab.store_sql(f"SET mha.dialect = postgresql; {TABLE}; {INDEX}")
        reason = "not possible, because a table, index or view that calls the store's own functions has raised the store to schema version 15"
        assert reason in contents.shell(lab, "store", "status").stdout
        wait_for("the controller to notice", lambda: reason in contents.shell(lab, "node", "list").stdout)

        released.unpack(released.PREVIOUS, "long-term.tar.xz", lab.dir, "--exclude=n1")
        contents.shell(lab, "backup", "init", *backups.prepare(lab), "--force", timeout=backups.WAIT_S)
        contents.shell(lab, "-y", "backup", "set", "log_interval=30s", timeout=backups.WAIT_S)
        assert recorded() == [(15,)] and released.repository_owner(lab).items() >= {"weeks": "8", "months": "12"}.items()
        contents.shell(lab, "-y", "backup", "set", "keep_monthly=24", timeout=backups.WAIT_S)
        assert recorded() == [(14,), (15,)]

        released.stop(lab, "n1")
        released.install_programs(lab, old_programs())
        lab.start("n1")
        log = pathlib.Path(lab.dir, "n1/log/mhad.log")
        wait_for("the previous release to refuse", lambda: "the store has schema version 15" in log.read_text())
