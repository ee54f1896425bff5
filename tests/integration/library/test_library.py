"""libmha4rdb as a client of one real node, and with connections that are lost around a COMMIT.

Run: /usr/bin/python3 -m pytest tests/integration/library/test_library.py
"""
import os
import socket
import struct
import subprocess
import sys
import threading
import time

import pytest
from library import EXAMPLES, LIBRARY, load
from losingproxy import ANSWER, REQUEST, LosingProxy
from pgwire import frame, text
from sqlfixtures import node  # noqa: F401 (fixtures)
from storenode import REPO

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")

if LIBRARY.exists():
    mha = load()


@pytest.fixture
def table(node):
    c = node.pg3()
    c.execute("CREATE TABLE thing (id INTEGER PRIMARY KEY, name TEXT, size REAL, data BLOB)")
    yield c
    c.execute("DROP TABLE thing")
    c.close()


def connect(node, more="", port=None):
    return mha.connect(f"hosts=127.0.0.1:{port or node.port} user=app {more}")


def run(program, node, **environment):
    """What a Python program prints that has `mha4rdb` imported, and options for this node as its argument."""
    source = f"import sys; sys.path.insert(0, {str(EXAMPLES)!r}); import mha4rdb\n{program}"
    return subprocess.run([sys.executable, "-c", source, f"hosts=127.0.0.1:{node.port} user=app"], check=True, stdout=subprocess.PIPE, text=True,
                          env={**os.environ, **{name: str(value) for name, value in environment.items()}}).stdout


def test_values_come_back_as_what_they_were(node, table):
    with connect(node) as db:
        row = (2**62, "hé 'x' \\ \n", -1.5, bytes(range(256)))
        assert db.execute("INSERT INTO thing VALUES (?, ?, ?, ?)", *row).changes == 1
        assert db.execute("SELECT * FROM thing WHERE id = $1", 2**62) == [row]
        db.execute("INSERT INTO thing VALUES (1, ?, ?, ?)", None, 0.1, b"")
        assert db.execute("SELECT * FROM thing WHERE id = 1") == [(1, None, 0.1, b"")]
        assert db.execute("UPDATE thing SET size = 0").changes == 2


def test_a_value_has_its_own_type_whatever_its_column_says(node, table):
    table.execute("CREATE TABLE loose (i INTEGER, r REAL, t TEXT, b BLOB, n, day DATE, yes BOOLEAN, at TIMESTAMPTZ)")
    rows = [(b"\1\2", b"\\x41", b"\0", b"", b"\xff", b"\1", b"t", b"x"), ("one", "two", "3", "\\x41", "5", "6 am", "t", "2024-01-01 12:00:00"),
            (1, 2.5, "t", 3, 4, 5, 1, 6), (1.5, 2.5, "", 3.5, 4.5, 5.5, 0, None)]
    with connect(node) as db, db.transaction() as tx:
        assert db.execute("SELECT ?, ?, ?, ?, ? + 1", 1, 1.5, "\\x41", b"\1\2", 2) == [(1, 1.5, "\\x41", b"\1\2", 3)]
        for row in rows:
            assert tx.execute("INSERT INTO loose VALUES (?, ?, ?, ?, ?, ?, ?, ?) RETURNING *", *row) == [row]
        assert tx.execute("SELECT * FROM loose ORDER BY rowid") == rows
        assert tx.execute("SHOW mha.read_consistency") == [("linearizable",)]
        tx.execute("DROP TABLE loose")


GERMAN = """
import locale
locale.setlocale(locale.LC_ALL, "de_DE")
assert locale.localeconv()["decimal_point"] == ","
with mha4rdb.connect(sys.argv[1]) as db:
    db.execute("INSERT INTO thing (size) VALUES (?)", 2.75)
    print(db.execute("SELECT size FROM thing WHERE size > ?", 1.5))
"""


@pytest.mark.skipif(not os.path.exists("/usr/share/i18n/locales/de_DE"), reason="the package locales is not installed")
def test_numbers_have_no_language(node, table, tmp_path):
    subprocess.run(["localedef", "-i", "de_DE", "-f", "ISO-8859-1", tmp_path / "de_DE"], check=True)
    assert run(GERMAN, node, LOCPATH=tmp_path) == "[(2.75,)]\n"


def test_a_batch_is_applied_whole_or_not_at_all(node, table):
    for option in "", "commit=certain":
        with connect(node, option) as db:
            before = db.execute("SELECT count(*) FROM thing")[0][0]
            db.batch(("INSERT INTO thing (name) VALUES (?)", "a"), ("INSERT INTO thing (name) VALUES (?)", "b"))
            with pytest.raises(mha.Error, match="statement 2: .*absent") as error:
                db.batch(("INSERT INTO thing (name) VALUES (?)", "c"), ("INSERT INTO absent VALUES (1)",))
            assert error.value.code == mha.SQL and error.value.sqlstate == "42P01"
            assert db.execute("SELECT count(*) FROM thing") == [(before + 2,)]


def test_a_transaction_ends_as_it_was_told(node, table):
    with connect(node) as db:
        with db.transaction() as tx:
            tx.execute("INSERT INTO thing (name) VALUES ('kept')")
            assert tx.execute("SELECT name FROM thing") == [("kept",)]
        with pytest.raises(ZeroDivisionError), db.transaction() as tx:
            tx.execute("DELETE FROM thing")
            1 / 0
        with pytest.raises(mha.Error) as error, db.transaction() as tx:
            tx.execute("DELETE FROM thing")
            try:
                tx.execute("INSERT INTO thing (id) SELECT 1 FROM absent")
            except mha.Error:
                pass  # the commit must not succeed now
        assert error.value.code == mha.SQL
        assert db.execute("SELECT name FROM thing") == [("kept",)]


def test_a_host_may_have_a_name_and_several_addresses(node):
    """The node listens at one of them."""
    with mha.connect(f"hosts=localhost:{node.port} user=app") as db:
        assert db.execute("SELECT 1") == [(1,)]


class OldServer:
    """PostgreSQL 13, as far as a login goes: whether it is a replica it says only when it is asked."""

    def __init__(self, is_replica):
        self.is_replica, self.listener = is_replica, socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, _ = self.listener.accept()
            with client, client.makefile("rwb") as stream:
                self.serve(stream)

    def serve(self, stream):
        ready, answer = frame("Z", b"I"), b"t" if self.is_replica else b"f"
        stream.read(struct.unpack("!i", stream.read(4))[0] - 4)
        stream.write(frame("R", struct.pack("!i", 0)) + frame("S", text("server_version") + text("13.23")) + ready)
        stream.flush()
        while stream.read(1) == b"Q":
            assert b"pg_is_in_recovery" in stream.read(struct.unpack("!i", stream.read(4))[0] - 4)
            stream.write(frame("T", struct.pack("!h", 1) + text("pg_is_in_recovery") + struct.pack("!ihihih", 0, 0, 16, 1, -1, 0)) +
                         frame("D", struct.pack("!hi", 1, 1) + answer) + frame("C", text("SELECT 1")) + ready)
            stream.flush()


def test_an_old_server_is_asked_whether_it_is_the_primary():
    options = "hosts=127.0.0.1 user=app sslmode=disable group=main group_port="
    mha.connect(options + f"{OldServer(is_replica=False).port} timeout=60000").close()
    with pytest.raises(mha.Error, match="no primary is available: 127.0.0.1: ") as error:
        mha.connect(options + f"{OldServer(is_replica=True).port} timeout=3000")
    assert error.value.code == mha.NOLEADER


@pytest.mark.parametrize("options, code, words", [
    ("user=app", "INVAL", "hosts is required"),
    ("hosts=a colour=red", "INVAL", 'unknown option "colour"'),
    ("hosts='a", "INVAL", "unterminated quoted value"),
    ("hosts=a:0", "INVAL", 'invalid entry "a:0"'),
    ("hosts=a timeout=0", "INVAL", "timeout"),
    ("hosts=a dbname=x", "INVAL", "group=NAME"),
    ("hosts=127.0.0.1:1 timeout=200", "UNREACHABLE", "127.0.0.1: .*refused"),
    ("hosts=absent.invalid timeout=200", "UNREACHABLE", "absent.invalid: "),
])
def test_wrong_options_are_named(options, code, words):
    with pytest.raises(mha.Error, match=words) as error:
        mha.connect(options)
    assert error.value.code == getattr(mha, code)


def test_a_lost_commit_is_ambiguous_or_found_out(node, table):
    """Whatever is lost, the certain handle writes exactly one row; the plain one says that it cannot know."""
    proxy = LosingProxy(("127.0.0.1", node.port))
    for number, what in enumerate((REQUEST, ANSWER)):
        with connect(node, port=proxy.port) as db, pytest.raises(mha.Error) as error, db.transaction() as tx:
            tx.execute("INSERT INTO thing (name) VALUES ('plain')")
            proxy.lose(what)
        assert error.value.code == mha.AMBIGUOUS
        with connect(node, "commit=certain", port=proxy.port) as db:
            proxy.lose(what)
            db.execute("INSERT INTO thing (name) VALUES (?)", f"exec {what}")
            proxy.lose(what)
            db.batch(("INSERT INTO thing (name) VALUES (?)", f"batch {what}"),)
            assert proxy.lost == 3 * (number + 1)
            for name in "exec", "batch":
                assert db.execute("SELECT count(*) FROM thing WHERE name = ?", f"{name} {what}") == [(1,)]
    proxy.close()


@pytest.mark.parametrize("sql", ["INSERT INTO thing (name) VALUES ('lost')", "WITH v(n) AS (VALUES ('lost')) INSERT INTO thing (name) SELECT n FROM v"])
def test_a_write_through_read_is_not_repeated(node, table, sql):
    proxy = LosingProxy(("127.0.0.1", node.port))
    with connect(node, port=proxy.port) as db:
        proxy.lose(ANSWER, at=b"'lost'")
        with pytest.raises(mha.Error) as error:
            db.read(0, sql)
        assert error.value.code == mha.AMBIGUOUS
        proxy.lose(ANSWER, at=b"'lost'")
        assert db.read(0, "WITH t AS (SELECT * FROM thing WHERE name = 'lost') SELECT count(*) FROM t") == [(1,)]
        assert proxy.lost == 2
    proxy.close()


def test_a_lost_commit_by_hand_is_told_exactly(node, table):
    proxy = LosingProxy(("127.0.0.1", node.port))
    with connect(node, "commit=certain", port=proxy.port) as db:
        with db.transaction() as tx:
            tx.execute("INSERT INTO thing (name) VALUES ('applied')")
            proxy.lose(ANSWER)
        with pytest.raises(mha.Error) as error, db.transaction() as tx:
            tx.execute("INSERT INTO thing (name) VALUES ('not applied')")
            proxy.lose(REQUEST)
        assert error.value.code == mha.CONFLICT
        assert db.execute("SELECT name FROM thing") == [("applied",)]
    proxy.close()


def test_a_client_whose_clock_is_ahead_forgets_nobodys_commit(node, table, tmp_path):
    """client_commit is tidied when a client connects."""
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", tmp_path / "clock.so", REPO / "tests/lib/wallclock.c"], check=True)
    (tmp_path / "ahead").write_text(f"{3 * 86400:<31}\n")
    with connect(node, "commit=certain") as db:
        db.execute("INSERT INTO thing (name) VALUES ('kept')")
        before = db.read(0, "SELECT key FROM client_commit")
        run("mha4rdb.connect(sys.argv[1] + ' commit=certain').close()", node, LD_PRELOAD=tmp_path / "clock.so", WALLCLOCK=tmp_path / "ahead")
        assert before and db.read(0, "SELECT key FROM client_commit") == before


def test_many_threads_share_a_handle_and_few_connections(node, table):
    errors = []

    def write(db, thread):
        try:
            for i in range(20):
                db.execute("INSERT INTO thing (name, size) VALUES (?, ?)", str(thread), i)
        except mha.Error as error:
            errors.append(error)

    with connect(node, "pool=3") as db:
        threads = [threading.Thread(target=write, args=(db, i)) for i in range(12)]
        [t.start() for t in threads]
        [t.join() for t in threads]
        assert not errors and db.execute("SELECT count(*) FROM thing") == [(240,)]


def test_a_thread_never_gets_the_last_id_of_another(node, table):
    with connect(node, "pool=1") as db:
        db.execute("INSERT INTO thing (name) VALUES ('mine')")
        assert db.execute("SELECT last_insert_rowid(), changes(), total_changes()") == [(1, 1, 1)]
        other = threading.Thread(target=db.execute, args=["INSERT INTO thing (name) VALUES ('theirs')"])
        other.start()
        other.join()
        with pytest.raises(mha.Error, match="last_insert_rowid.. is not known"):
            db.execute("SELECT last_insert_rowid()")
        db.execute("INSERT INTO thing (name) VALUES ('mine again')")
        assert db.execute("SELECT last_insert_rowid(), currval(?)", "thing_id_seq") == [(3, 3)]
        with pytest.raises(mha.Error, match="pg_advisory_xact_lock"):
            db.execute("SELECT pg_advisory_lock(1)")


def test_close_ends_calls_that_wait(node, table):
    """A writer that waits for the slot is let go at once, not when its time is up. It has sent its row, which may come to last."""
    db, codes = connect(node, "timeout=60000"), []
    table.execute("BEGIN")
    table.execute("INSERT INTO thing (name) VALUES ('holds the slot')")

    def write():
        try:
            db.execute("INSERT INTO thing (name) VALUES ('waits')")
        except mha.Error as error:
            codes.append((error.code, error.sqlstate))

    thread = threading.Thread(target=write)
    thread.start()
    time.sleep(0.3)  # it may also come after the close: then nothing was sent
    m = db.m
    start = time.monotonic()
    mha.lib.mha_close(m)
    thread.join()
    table.execute("ROLLBACK")
    assert codes in ([(mha.CLOSED, "08007")], [(mha.CLOSED, "")]) and time.monotonic() - start < 50
