"""mha_backup, mha_restore and copies of an embedded store's directory.

Run: /usr/bin/python3 -m pytest tests/integration/library/test_embedded_backup.py
"""
import hashlib
import json
import os
import re
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from lab import wait_for
from library import LIBRARY, crash, load
from storenode import BIN

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")

if LIBRARY.exists():
    mha = load()


@pytest.fixture
def db(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with mha.open_store("live", "timeout=60000") as handle:
        handle.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v)")
        yield handle


def code_of(call, *args):
    with pytest.raises(mha.Error) as error:
        call(*args)
    return error.value.code


def test_a_backup_during_writes_has_every_acknowledged_commit(db, tmp_path):
    stop, acknowledged = threading.Event(), []

    def write():
        while not stop.is_set():
            db.batch(("INSERT INTO t (v) VALUES (1)",), ("INSERT INTO t (v) VALUES (-1)",))
            acknowledged.append(2)

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            wait_for("some writes", lambda: len(acknowledged) > 20)
            before = sum(acknowledged)
            db.backup("it's a backup")
        finally:
            stop.set()
        writer.result()
    assert (tmp_path / "it's a backup").stat().st_mode & 0o777 == 0o600
    subprocess.run([BIN / "mha-stored", "--verify", "it's a backup"], check=True, capture_output=True)
    mha.restore("it's a backup", "restored")
    with mha.open_store("restored") as restored:
        (count, total), = restored.execute("SELECT count(*), sum(v) FROM t")
        assert count >= before and total == 0


def test_a_new_process_restores_schema_and_users_but_no_open_transaction(db, capfd):
    db.execute("CREATE USER joe PASSWORD 'a long secret'")
    db.execute("CREATE VIRTUAL TABLE words USING fts5(text)")
    db.execute("INSERT INTO words VALUES ('two words')")
    db.execute("SET mha.dialect = 'postgresql'")
    db.execute("CREATE TABLE price (id serial PRIMARY KEY, n numeric(8, 2) UNIQUE CHECK (n > 0))")
    db.execute("INSERT INTO price (n) VALUES (1.5)")
    with db.transaction() as tx:
        tx.execute("DELETE FROM price")
        db.backup("backup")
    assert crash("restored", "mha4rdb.restore('backup', sys.argv[1])").wait() == 0 and capfd.readouterr().err == ""
    with mha.open_store("restored") as restored:
        restored.execute("INSERT INTO price (n) VALUES (2)")
        assert restored.execute("SELECT id FROM price ORDER BY id") == [(1,), (2,)]
        assert restored.execute("SELECT text FROM words WHERE words MATCH 'two'") == [("two words",)]
        restored.execute("DROP USER joe")


def test_the_keys_in_a_backup_of_a_cluster_are_restored(db, tmp_path):
    db.backup("backup")
    data, key = (tmp_path / "backup").read_bytes(), "ab" * 32 + "\n"
    head = (data[:8] + json.dumps({**json.loads(data[8:4064].rstrip(b"\0")), "keys": key}).encode()).ljust(4064, b"\0")
    (tmp_path / "backup").write_bytes(head + hashlib.sha256(head).digest() + data[4096:])
    mha.restore("backup", "restored")
    assert [file.read_text() for file in (tmp_path / "restored/tls").iterdir()] == [key]


def test_a_store_without_tables_is_restored(tmp_path):
    with mha.open_store(tmp_path / "empty") as empty:
        empty.backup(tmp_path / "backup")
    mha.restore(tmp_path / "backup", tmp_path / "restored")
    with mha.open_store(tmp_path / "restored") as restored:
        assert restored.execute("SELECT name FROM sqlite_master") == []


def test_nothing_is_overwritten(db, tmp_path):
    db.backup("backup")
    saved = (tmp_path / "backup").read_bytes()
    db.execute("INSERT INTO t (v) VALUES ('later')")
    assert [code_of(db.backup, file) for file in ("backup", "live", "")] == [mha.INVAL] * 3
    assert code_of(mha.restore, "backup", "live") == mha.BUSY
    with mha.connect("hosts=/proc/self/cwd/live user=mha") as client:
        assert code_of(client.backup, "other") == mha.INVAL
    db.close()
    assert code_of(mha.restore, "backup", "live") == mha.INVAL
    with mha.open_store("live") as again:
        assert again.execute("SELECT v FROM t") == [("later",)] and (tmp_path / "backup").read_bytes() == saved


def test_of_two_stores_that_back_up_to_one_name_one_succeeds(db, tmp_path):
    with mha.open_store("other") as other, ThreadPoolExecutor() as pool:
        for number, store in enumerate((db, other)):
            store.execute(f"CREATE TABLE own AS SELECT {number} AS number, randomblob(3000000)")
        (tmp_path / "backup.part").write_text("the user's")
        errors = [future.exception() for future in [pool.submit(store.backup, "backup") for store in (db, other)]]
    assert sorted("already exists" in str(error) for error in errors) == [False, True]
    mha.restore("backup", "restored")
    with mha.open_store("restored") as restored:
        assert restored.execute("SELECT number FROM own") == [(errors.index(None),)]
    assert [path.read_text() for path in tmp_path.glob("backup.*")] == ["the user's"]


def test_a_row_that_has_outlived_its_check_is_restored(db):
    db.execute("CREATE TABLE lease (until CHECK (until > current_timestamp))")
    db.execute("INSERT INTO lease VALUES (datetime('now', '+1 second'))")
    wait_for("the row to expire", lambda: db.execute("SELECT 1 FROM lease WHERE until < current_timestamp"))
    db.backup("backup")
    mha.restore("backup", "restored")
    with mha.open_store("restored") as restored:
        assert restored.execute("SELECT * FROM lease") == db.execute("SELECT * FROM lease")
        assert code_of(restored.execute, "INSERT INTO lease SELECT * FROM lease") == mha.SQL


def check_only_a_restore_continues(directory):
    for _ in range(2):
        with pytest.raises(mha.Error, match="a restore has failed or was interrupted"):
            mha.open_store(directory)
    mha.restore("backup", directory)
    with mha.open_store(directory) as restored:
        assert restored.execute("SELECT v FROM t WHERE id = 1") == [("saved",)]


def test_a_bad_backup_is_not_followed_by_an_empty_store(db, tmp_path):
    db.execute("INSERT INTO t (v) VALUES ('saved')")
    db.backup("backup")
    good = (tmp_path / "backup").read_bytes()
    assert code_of(mha.restore, "missing", "restored") == mha.NOTFOUND
    check_only_a_restore_continues("restored")
    for number, bad in enumerate([b"", b"text" * 2000, good[:-1], good[:-200] + bytes(100) + good[-100:]]):
        (tmp_path / "bad").write_bytes(bad)
        assert code_of(mha.restore, "bad", f"restored{number}") == mha.INVAL
        check_only_a_restore_continues(f"restored{number}")


def test_a_killed_restore_is_not_followed_by_an_empty_store(db, tmp_path):
    db.execute("INSERT INTO t (v) VALUES ('saved')")
    db.backup("backup")
    db.execute("INSERT INTO t (v) WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200000) SELECT i FROM n")
    db.backup("large")
    with crash("restored", "mha4rdb.restore('large', sys.argv[1])") as restore:
        wait_for("the restore to begin", (tmp_path / "restored/store/raft.new").exists, every=0.001)
        restore.kill()
    check_only_a_restore_continues("restored")


def test_an_empty_store_can_be_chosen_after_a_failed_restore(tmp_path):
    assert code_of(mha.restore, tmp_path / "missing", tmp_path / "new") == mha.NOTFOUND
    with pytest.raises(mha.Error) as error:
        mha.open_store(tmp_path / "new")
    os.unlink(re.search(r"delete (\S+)", str(error.value))[1])
    mha.open_store(tmp_path / "new").close()


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_leaves_the_store_of_another_user_alone(db, tmp_path):
    def files():
        return {path: (path.stat().st_uid, path.stat().st_mtime_ns) for path in tmp_path.rglob("*")}

    db.backup("backup")
    db.close()
    os.mkdir("empty")
    subprocess.run(["chown", "-R", "65534", "live", "empty"], check=True)
    (tmp_path / "node.yaml").write_text(f"cluster: c\nnode: n1\naddress: 127.0.0.1\nstate_dir: {tmp_path}/live\nrun_dir: /tmp/mha-{os.getpid()}\n")
    before = files()
    node = subprocess.run([BIN / "mhad", "--config", tmp_path / "node.yaml"], capture_output=True, text=True, timeout=30, check=False)
    assert node.returncode != 0 and "set `user` in node.yaml to its owner" in node.stderr
    for call, *args in [(mha.open_store, "live"), (mha.open_store, "empty"), (mha.restore, "backup", "empty")]:
        with pytest.raises(mha.Error, match="belongs to user id 65534.*run this program as that user") as error:
            call(*args)
        assert "damaged" not in str(error.value)
    assert files() == before


def test_a_copy_opens_beside_its_original(db):
    db.close()
    shutil.copytree("live", "copy")
    with mha.open_store("live") as live, mha.open_store("copy") as copy:
        live.execute("INSERT INTO t (v) VALUES ('live')")
        copy.execute("INSERT INTO t (v) VALUES ('copy')")
        assert live.execute("SELECT v FROM t") + copy.execute("SELECT v FROM t") == [("live",), ("copy",)]


def test_two_stores_from_one_backup_have_different_revisions(db):
    """A watcher resumes by revision, and must not take one store for the other."""
    db.execute("ALTER TABLE t ENABLE HISTORY")
    db.backup("factory")
    revisions = set()
    for name in "abc":
        mha.restore("factory", name)
        with mha.open_store(name, "timeout=60000") as restored:
            restored.execute("INSERT INTO t (v) VALUES (1)")
            revisions.add(restored.execute("SELECT max(revision) >> 32 FROM mha_history_t")[0][0])
    assert len(revisions) > 1
