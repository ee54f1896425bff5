"""mha_watch_rows (docs/watch.md): a cache that follows a table, embedded and on a cluster."""
import contextlib
import threading
import time

import pytest
from library import LIBRARY, load
from sqlfixtures import node  # noqa: F401 (fixture)
from storecluster import store_cluster
from storenode import leader_of, wait_for

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")

if LIBRARY.exists():
    mha = load()


class Cache:
    """Removing a row that it lacks is an error, so old rows must be exact too."""

    def __init__(self, db, table="t", after=0, rows=()):
        self.rows, self.calls, self.errors, self.lock = list(rows), [], [], threading.Lock()
        self.watch = db.watch_rows(table, self.apply, after)

    def apply(self, call):
        with self.lock:
            if call.kind == mha.ROWS_RESET:
                self.rows = []
            for change in call.changes:
                if change.old is not None:
                    self.rows.remove(repr(change.old)) if repr(change.old) in self.rows else self.errors.append(change)
                if change.new is not None:
                    self.rows.append(repr(change.new))
            self.calls.append(call)

    def wait_equal(self, db):
        expected = sorted(map(repr, db.execute("SELECT * FROM t")))
        wait_for(lambda: self.calls and sorted(self.rows) == expected or self.errors, f"the cache to have {expected[:5]}")
        assert self.errors == []

    def kinds(self):
        return [call.kind for call in self.calls]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.watch.close()


@pytest.fixture(params=["embedded", "client"])
def db(request, node, tmp_path):  # noqa: F811
    with mha.open_store(tmp_path / "store") if request.param == "embedded" else mha.connect(f"hosts=127.0.0.1:{node.port} user=app") as handle:
        handle.execute("SET mha.dialect = 'sqlite'")
        handle.execute("DROP TABLE IF EXISTS t")
        yield handle


def create(db, definition="(id integer PRIMARY KEY, v)"):
    db.execute(f"CREATE TABLE t {definition}")
    db.execute("ALTER TABLE t ENABLE HISTORY")


def test_loaded_and_changed_rows_have_the_stored_values(db):
    create(db, "(anything, r real, b boolean, n numeric, at timestamptz, twice AS (r * 2))")
    values = [None, 0, 1, -2**63, 2**63 - 1, 2.0, 0.1 + 0.2, 1e300, 5e-324, float("-inf"), "", "Infinity", "\\x00", "é\n\"'", b"", b"\0\xff"]
    for x in values[::2]:
        db.execute("INSERT INTO t VALUES (?, ?, ?, ?, ?)", *[x] * 5)
    with Cache(db) as cache:
        cache.wait_equal(db)
        for x in values[1::2]:
            db.execute("INSERT INTO t VALUES (?, ?, ?, ?, ?)", *[x] * 5)
        cache.wait_equal(db)
        db.execute("UPDATE t SET n = r, r = n")
        cache.wait_equal(db)
        db.execute("DELETE FROM t")
        cache.wait_equal(db)
    assert cache.kinds() == [mha.ROWS_RESET] + [mha.ROWS_CHANGED] * 10
    last = cache.calls[-1]
    assert last.columns == cache.calls[0].columns == ["anything", "r", "b", "n", "at", "twice"] and len(last.changes) == len(values)
    assert last.changes[0].user and abs(last.changes[0].at_us / 1e6 - time.time()) < 3600


def test_a_loaded_row_equals_its_old_row_in_every_type(db):
    db.execute("SET mha.dialect = 'postgresql'")
    create(db, "(r real, n numeric(8, 2), c char(4), b boolean, at timestamptz, a integer[], i interval, j jsonb, y bytea)")
    db.execute("""INSERT INTO t VALUES (0.1, 1.5, 'a', true, now(), '{1,2}', '1 day', '{"a": 1}', 'x')""")
    db.execute("SET mha.dialect = 'sqlite'")
    db.execute("SET mha.protect_tables = off")
    db.execute("INSERT INTO t (c) VALUES (CAST(x'61ff' AS TEXT)), (CAST(x'610062' AS TEXT))")
    with Cache(db) as cache:
        wait_for(lambda: len(cache.rows) == 3, "the rows")
        db.execute("DELETE FROM t")
        cache.wait_equal(db)


@pytest.mark.parametrize("creator", ["postgresql", "sqlite"])
def test_values_equal_those_of_a_query_in_the_postgresql_dialect(db, creator):
    db.execute(f"SET mha.dialect = '{creator}'")
    create(db, "(r real, n numeric(8, 2), free numeric, whole numeric(5), c char(4), b boolean, at timestamptz, d date, u uuid, j jsonb, y bytea, %s)"
           % ("untyped" if creator == "sqlite" else "i interval"))
    inserts = [f"""INSERT INTO t VALUES (0.1, {x}, {x}, 7, 'a', true, '2024-02-09T10:00+08', '2024-02-09', NULL, '{{"a": 1}}', 'x', """
               f"""{x if creator == "sqlite" else "'1 day'"})""" for x in ("1.5", "5", "-0.25", "1e-7", "NULL")]
    db.execute(inserts[0])
    db.execute("SET mha.dialect = 'postgresql'")
    with Cache(db) as first:
        first.wait_equal(db)
    db.execute(f"SET mha.dialect = '{creator}'")
    for sql in inserts:
        db.execute(sql)
    db.execute("SET mha.dialect = 'postgresql'")
    with Cache(db, after=first.calls[-1].revision, rows=first.rows) as cache:
        cache.wait_equal(db)
        db.execute("DELETE FROM t")
        cache.wait_equal(db)
    assert first.calls[0].changes[0].new[1] == "1.50" and set(cache.kinds()) == {mha.ROWS_CHANGED}


def test_a_cache_follows_schema_changes_and_resumes(db, node, request):  # noqa: F811
    create(db)
    with Cache(db) as first:
        first.wait_equal(db)
        db.execute("INSERT INTO t VALUES (1, 'a')")
        first.wait_equal(db)
    db.execute("INSERT INTO t VALUES (2, 'b')")
    with Cache(db, after=first.calls[-1].revision, rows=first.rows) as cache:
        for sql in ("SELECT 1", "ALTER TABLE t ADD COLUMN w DEFAULT 5", "UPDATE t SET w = 6"):
            db.execute(sql)
            cache.wait_equal(db)
        as_admin = db.execute if request.node.callspec.id == "embedded" else node.do
        as_admin("ALTER TABLE t DISABLE HISTORY")
        wait_for(lambda: cache.calls[-1].kind == mha.ROWS_ENDED, "the end")
    assert cache.kinds() == [mha.ROWS_CHANGED, mha.ROWS_RESET, mha.ROWS_CHANGED, mha.ROWS_ENDED] and "no history" in cache.calls[-1].text
    for table, after, code in (("t", 0, mha.NOTFOUND), ("none", 0, mha.NOTFOUND), ("", 0, mha.INVAL), ("t", -1, mha.INVAL)):
        with pytest.raises(mha.Error) as caught:
            Cache(db, table, after)
        assert caught.value.code == code


def test_a_load_during_writes_loses_and_repeats_nothing(db):
    create(db)
    db.execute("INSERT INTO t VALUES (1, 0)")
    with contextlib.ExitStack() as stack:
        writer = threading.Thread(target=lambda: [db.execute("UPDATE t SET v = v + 1") for _ in range(300)])
        writer.start()
        caches = [stack.enter_context(Cache(db)) for _ in range(12)]
        writer.join()
        for cache in caches:
            cache.wait_equal(db)


def test_a_store_from_a_backup_makes_a_cache_reread(tmp_path):
    with mha.open_store(tmp_path / "a") as db:
        create(db)
        db.backup(tmp_path / "backup")
        with Cache(db) as first:
            first.wait_equal(db)
            db.execute("INSERT INTO t VALUES (1, 'lost')")
            first.wait_equal(db)
    mha.restore(tmp_path / "backup", tmp_path / "b")
    with mha.open_store(tmp_path / "b") as db:
        db.execute("INSERT INTO t VALUES (2, 'new')")
        for call in first.calls:
            with Cache(db, after=call.revision) as cache:
                cache.wait_equal(db)
            assert cache.kinds() == [mha.ROWS_RESET]


@pytest.mark.long
def test_a_cache_survives_the_loss_of_each_node():
    with store_cluster(3) as cluster:
        nodes = cluster.form()
        with mha.connect("hosts=%s user=app timeout=60000" % ",".join(f"{n.address}:{n.port}" for n in nodes)) as db:
            db.execute("DROP TABLE t")
            create(db)
            db.execute("INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500) SELECT i, 0 FROM n")
            with Cache(db) as cache:
                cache.wait_equal(db)
                for n in nodes:
                    db.execute("UPDATE t SET v = v + 1")  # its rows are on their way
                    n.kill()
                    wait_for(lambda: leader_of(nodes).grant() is None, "a new lease")
                    n.start()
                    wait_for(lambda n=n: n.state() == "ok", "the node to vote")
                    cache.wait_equal(db)
            assert cache.kinds() == [mha.ROWS_RESET] + [mha.ROWS_CHANGED] * 3


@pytest.mark.parametrize("dialect", ["postgresql", pytest.param("sqlite", marks=pytest.mark.long)])
def test_a_watch_starts_from_the_copy_of_a_node_without_a_leader(dialect):
    with store_cluster(3) as cluster:
        lone = cluster.form()[2]
        leader_of(cluster.nodes).do("ALTER TABLE t ENABLE HISTORY")
        cluster.write("second")
        cluster.wait_same()
        lone.kill()
        cluster.write("missed")
        cluster.kill()
        lone.start()
        with mha.connect(f"hosts={lone.address}:{lone.port} user=app timeout=2000") as db:
            db.execute(f"SET mha.dialect = '{dialect}'")
            with pytest.raises(mha.Error, match='no leader.*"unknown" does not exist') as refusal:
                Cache(db, "unknown")
            assert refusal.value.code == 4  # MHA_ENOLEADER
            with Cache(db) as cache:
                wait_for(lambda: cache.calls, "the rows of the copy")
                assert sorted(cache.rows) == [repr(("first",)), repr(("second",))]
                for n in cluster.nodes[:2]:
                    n.start()
                cluster.write("later")
                wait_for(lambda: len(cache.rows) >= 4, "the later commits")
                assert sorted(cache.rows) == sorted(repr((v,)) for v in cluster.written)
            assert cache.kinds() == [mha.ROWS_RESET, mha.ROWS_CHANGED, mha.ROWS_CHANGED]
