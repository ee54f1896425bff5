"""Many clients' identical INSERTs become one statement, and each is told its own outcome; also when the leader's log fails.

Run: /usr/bin/python3 -m pytest tests/integration/store/test_writer.py
"""
import resource
import threading

import psycopg
import pytest
from sqlfixtures import node, trio  # noqa: F401 (fixtures)
from storenode import STORED, leader_of, wait_for

pytestmark = pytest.mark.skipif(not STORED.exists(), reason=f"{STORED} is not built (MHA_BIN)")

CLIENTS = 24


def together(node, sql, rows):
    """Each row by a client of its own, all waiting for the slot at the same time. Returns outcomes and the number of commits."""
    outcomes = [None] * len(rows)
    sessions = [node.pg3() for _ in rows]
    ready = threading.Barrier(len(rows) + 1)

    def write(i):
        ready.wait()
        try:
            outcomes[i] = sessions[i].execute(sql, rows[i], prepare=True).rowcount
        except psycopg.Error as error:
            outcomes[i] = error.sqlstate

    threads = [threading.Thread(target=write, args=(i,)) for i in range(len(rows))]
    [t.start() for t in threads]
    with node.pg3() as holder:
        holder.execute("BEGIN IMMEDIATE")  # after a plain BEGIN, a reader yields the slot to those who wait
        holder.execute("SELECT count(*) FROM m")
        before = int(node.info()["revision"])
        ready.wait()
        holder.execute("SELECT 1")
        wait_for(lambda: all(s.pgconn.transaction_status == psycopg.pq.TransactionStatus.ACTIVE for s in sessions), "everybody to wait")
        holder.execute("SELECT count(*) FROM m")
        threading.Event().wait(0.3)  # what they sent is read by now, or it makes a second group: both are fine for the outcomes
        holder.execute("COMMIT")
    [t.join() for t in threads]
    [s.close() for s in sessions]
    return outcomes, int(node.info()["revision"]) - before


@pytest.fixture
def table(node):
    c = node.pg3()
    c.execute("CREATE TABLE m (id INTEGER PRIMARY KEY, v TEXT, n INTEGER DEFAULT 1)")
    for _ in range(40):  # a merge that failed in the test before keeps the writer from merging for some groups
        c.execute("DELETE FROM m")
    yield c
    c.execute("DROP TABLE m")
    c.close()


def test_identical_inserts_share_a_commit(node, table):
    outcomes, commits = together(node, "INSERT INTO m (id, v) VALUES (%s, %s)", [(i, "é'%d" % i) for i in range(CLIENTS)])
    assert outcomes == [1] * CLIENTS and commits < CLIENTS // 2
    assert table.execute("SELECT id, v FROM m ORDER BY id").fetchall() == [(i, "é'%d" % i) for i in range(CLIENTS)]


def test_upserts_of_one_key_all_count(node, table):
    sql = "INSERT INTO m (id, v) VALUES (%s, %s) ON CONFLICT (id) DO UPDATE SET n = n + 1"
    outcomes, commits = together(node, sql, [(7, "x")] * CLIENTS)
    assert outcomes == [1] * CLIENTS and commits < CLIENTS // 2
    assert table.execute("SELECT id, n FROM m").fetchall() == [(7, CLIENTS)]


def test_a_row_that_is_there_already_fails_alone(node, table):
    outcomes, _ = together(node, "INSERT INTO m (id, v) VALUES (%s, %s)", [(i // 2, "x") for i in range(CLIENTS)])
    assert sorted(outcomes, key=str) == [1] * (CLIENTS // 2) + ["23505"] * (CLIENTS // 2)
    assert table.execute("SELECT count(*) FROM m").fetchone()[0] in (CLIENTS // 2, str(CLIENTS // 2))


@pytest.mark.parametrize("how", ["do nothing", "trigger"])
def test_a_row_that_is_left_out_is_told_so(node, table, how):
    sql = "INSERT INTO m (id, v) VALUES (%s, %s)"
    if how == "trigger":
        table.execute("CREATE TRIGGER odd BEFORE INSERT ON m WHEN new.v = 'odd' BEGIN SELECT raise(IGNORE); END")
        rows = [(i, "odd" if i % 2 else "even") for i in range(CLIENTS)]
    else:
        sql += " ON CONFLICT DO NOTHING"
        rows = [(i // 2, "x") for i in range(CLIENTS)]
    outcomes, _ = together(node, sql, rows)
    assert sorted(outcomes) == [0] * (CLIENTS // 2) + [1] * (CLIENTS // 2)
    if how == "trigger":
        assert outcomes == [1 - i % 2 for i in range(CLIENTS)]


class Writers:
    """Each row has a key of its own; told: what its client heard, "ok" or a SQLSTATE (None: the connection broke)."""

    def __init__(self, node, count):
        self.node, self.told, self.ended = node, {}, threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(i,)) for i in range(count)]
        [t.start() for t in self.threads]

    def write(self, number):
        session = None
        for i in range(1000000):
            if self.ended.is_set():
                break
            key = "%d/%d" % (number, i)
            try:
                if session is None or session.closed:
                    session = self.node.pg3(connect_timeout=5)
                session.execute("INSERT INTO twice (k) VALUES (%s)", (key,))
                self.told[key] = "ok"
            except psycopg.Error as error:
                self.told[key] = error.sqlstate
        if session:
            session.close()

    def end(self):
        self.ended.set()
        [t.join() for t in self.threads]


def test_a_leader_whose_log_fails_makes_nobody_write_twice(trio):  # noqa: F811
    """Its followers have got entries that it could not write, and the next leader commits them."""
    old = leader_of(trio)
    with old.pg3() as c:
        c.execute("CREATE TABLE twice (k TEXT)")
    writers = Writers(old, 8)
    try:
        wait_for(lambda: len(writers.told) > 200, "some rows")
        resource.prlimit(old.process.pid, resource.RLIMIT_FSIZE, (4096, resource.RLIM_INFINITY))
        new = wait_for(lambda: next((n for n in trio if n is not old and n.info()["is_leader"] == "t"), None), "another leader")
        new.grant()
        before = len(writers.told)
        wait_for(lambda: len(writers.told) > before + 200, "more rows")
    finally:
        writers.end()
        resource.prlimit(old.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    with new.pg3() as c:
        rows = dict(c.execute("SELECT k, count(*) FROM twice GROUP BY k").fetchall())
    assert [k for k, n in rows.items() if int(n) > 1] == []
    assert [k for k, told in writers.told.items() if told == "ok" and k not in rows] == []
    assert {told for k, told in writers.told.items() if k in rows} <= {"ok", "08007", None}
