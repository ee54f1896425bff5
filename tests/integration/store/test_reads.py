"""Reads that need not wait for a leader, and transactions that let writers pass (docs/sql.md).

Run: /usr/bin/python3 -m pytest tests/integration/store/test_reads.py
"""
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg
import psycopg2
import pytest
from sqlclient import value
from sqlfixtures import ENDLESS, cancelling, code_of, is_at_rest, node, trio  # noqa: F401 (fixtures)
from stopwatch import Stopwatch
from storenode import FAR, NEEDS_STORED, boottime_ns, leader_of, move, wait_for

pytestmark = NEEDS_STORED
one_kind = pytest.mark.parametrize("trio", ["plaintext"], indirect=True)
OLD_MS = 1000 + 1000  # a copy is used for a second (store/db/mirror.h); a follower hears of a commit and copies within another one


def session(n, autocommit=True):
    c = n.tcp()
    c.autocommit = autocommit
    return c


def run(c, sql, *args):
    cur = c.cursor()
    cur.execute(sql, args or None)
    return cur.fetchall() if cur.description else None


def stale(n):
    c = session(n)
    run(c, "SET mha.read_consistency = 'stale'")
    return c


# --- stale reads ---


@one_kind
def test_stale_reads_are_a_little_old_and_outlive_the_majority(trio):  # noqa: F811
    leader = leader_of(trio)
    follower = next(n for n in trio if n is not leader)
    writer, reader = session(leader), stale(follower)
    run(writer, "CREATE TABLE clock(ms INTEGER)")
    run(writer, "INSERT INTO clock VALUES (0)")
    wait_for(lambda: run(reader, "SELECT ms FROM clock"), "the copy")

    def oldest():
        """Of what is read during two seconds, while it changes all the time."""
        end, age_ms = time.monotonic() + 2, 0
        while time.monotonic() < end:
            run(writer, "UPDATE clock SET ms = %s", int(time.monotonic() * 1000))
            asked = time.monotonic() * 1000
            age_ms = max(age_ms, asked - run(reader, "SELECT ms FROM clock")[0][0])
        return age_ms
    wait_for(lambda: 0 < oldest() < OLD_MS, "a copy that is young all the time")  # a machine that stalls for a moment makes it older
    run(reader, "UPDATE clock SET ms = 42")  # through the leader
    assert run(writer, "SELECT ms FROM clock") == [(42,)]
    wait_for(lambda: run(reader, "SELECT ms FROM clock") == [(42,)], "the copy to have it")
    with cancelling(reader):
        assert code_of(reader.cursor(), ENDLESS) == "57014"
    dead = [n for n in trio if n is not follower]
    for n in dead:
        n.process.kill()
        n.process.wait()
    try:
        assert run(reader, "SELECT ms FROM clock") == [(42,)]
        late = stale(follower)
        assert run(late, "SELECT ms FROM clock") == [(42,)]
        assert code_of(late.cursor(), "INSERT INTO clock VALUES (1)") in ("57P03", "08007")
        late.close()
    finally:
        for n in dead:
            n.start()
    leader_of(trio).grant()
    for c in (writer, reader):
        c.close()


@pytest.mark.parametrize("begin", ["BEGIN", "BEGIN IMMEDIATE", "BEGIN ISOLATION LEVEL SERIALIZABLE", "BEGIN ISOLATION LEVEL READ COMMITTED"])
def test_a_transaction_of_a_stale_session_loses_no_update(trio, begin):  # noqa: F811
    with closing(session(leader_of(trio))) as other:
        run(other, "CREATE TABLE IF NOT EXISTS counter(n INTEGER)")
        for n in trio:
            run(other, "DELETE FROM counter; INSERT INTO counter VALUES (0)")
            with closing(stale(n)) as c:
                wait_for(lambda: run(c, "SELECT n FROM counter"), "the copy")
                for _ in range(20):
                    run(c, begin)
                    run(c, "UPDATE counter SET n = %s", run(c, "SELECT n FROM counter")[0][0] + 1)
                    run(c, "COMMIT")
                assert run(other, "SELECT n FROM counter") == run(c, "BEGIN READ ONLY; SELECT n FROM counter") == [(20,)]


# --- transactions that have only read ---


def test_a_writer_passes_a_transaction_that_has_only_read(node):  # noqa: F811
    writer, reader = session(node), session(node, autocommit=False)
    run(writer, "CREATE TABLE slot(a INTEGER)")
    for end in (reader.commit, reader.rollback):
        before = run(reader, "SELECT count(*) FROM slot")
        run(writer, "INSERT INTO slot VALUES (1)")
        assert run(reader, "SELECT count(*) FROM slot") == before
        with pytest.raises(psycopg2.errors.SerializationFailure, match="concurrent write"):
            run(reader, "INSERT INTO slot VALUES (1)")
        reader.rollback()
        run(reader, "SELECT count(*) FROM slot")
        run(writer, "INSERT INTO slot VALUES (1)")
        end()  # it has nothing to lose
    run(reader, "SELECT count(*) FROM slot")
    with pytest.raises(psycopg2.Error):
        run(writer, "INSERT INTO slot VALUES (abs(-9223372036854775807 - 1))")  # waits for the slot, commits nothing
    assert run(reader, "SELECT count(*) FROM slot") == [(4,)]
    reader.commit()
    writer.close()
    reader.close()


def test_a_transaction_that_has_written_keeps_its_place(node):  # noqa: F811
    holder, writer = session(node, autocommit=False), session(node)
    run(writer, "CREATE TABLE kept(a INTEGER)")
    run(holder, "INSERT INTO kept VALUES (1)")
    run(holder, "SELECT * FROM kept")
    run(writer, "SET statement_timeout = 1500")
    assert code_of(writer.cursor(), "INSERT INTO kept VALUES (2)") == "57014"
    assert run(holder, "SELECT * FROM kept") == [(1,)]
    holder.commit()
    assert run(writer, "SELECT * FROM kept") == [(1,)]
    holder.close()
    writer.close()


@one_kind
def test_who_waits_for_a_lease_is_told_when_another_node_leads(trio):  # noqa: F811
    """Not after the five seconds that a lease is waited for: it can run its transaction again there."""
    leader = leader_of(trio)
    leader.grant()
    c = session(leader, autocommit=False)
    run(c, "CREATE TABLE waited(a INTEGER)")
    leader.grant(deadline=1)  # in the past
    with ThreadPoolExecutor(1) as pool:
        code = pool.submit(code_of, c.cursor(), "SELECT * FROM waited")
        wait_for(lambda: is_at_rest(leader), "the read to wait")
        move(trio, next(n for n in trio if n is not leader))
        with Stopwatch() as watch:
            assert code.result() in ("40001", "57P03")
    c.close()
    assert watch.is_within(2000)


READ = "SELECT n FROM implicit"


@pytest.fixture(name="other")
def with_a_counter(node):  # noqa: F811
    with closing(session(node)) as c:
        run(c, "CREATE TABLE IF NOT EXISTS implicit(n INTEGER); DELETE FROM implicit; INSERT INTO implicit VALUES (0)")
        yield c


def send(c, way, statements):
    """As one message or one pipeline."""
    if way == "message":
        c.execute("; ".join(statements))
    elif way == "flushed":
        with c.pipeline():
            c.execute(statements[0]).fetchall()
            for sql in statements[1:]:
                c.execute(sql)
    else:
        texts, results = [sql.encode() for sql in statements], []
        for text in texts:
            c.pgconn.prepare(text, text)
        with c.pipeline():  # libpq sends them together with the Sync
            for text in texts:
                (c.pgconn.send_query_prepared if way == "prepared" else c.pgconn.send_query_params)(text, None)
            c.pgconn.pipeline_sync()
            for _ in range(2 * len(texts) + 1):
                results.append(c.pgconn.get_result())
        if errors := [r.error_message for r in results if r and r.error_message]:
            raise psycopg.OperationalError(errors)


@pytest.mark.parametrize("way, consistency", [*itertools.product(["message", "pipeline", "prepared"], ["linearizable", "stale"]),
                                              ("flushed", "linearizable")])
def test_a_read_in_the_same_message_as_begin_belongs_to_the_transaction(node, other, way, consistency):  # noqa: F811
    with closing(node.pg3(options=f"-c mha.read_consistency={consistency}")) as c:
        wait_for(lambda: c.execute(READ), "the copy")
        send(c, way, [READ, "SHOW timezone", "BEGIN"])
        run(other, "UPDATE implicit SET n = n + 1")
        assert [value(c, READ), value(c, "UPDATE implicit SET n = 1")] == [0, "40001"]


def test_a_read_and_a_write_in_one_message_are_serializable(node, other):  # noqa: F811
    def count(_):
        with closing(node.pg3()) as c:
            return [value(c, READ + "; UPDATE implicit SET n = n + 1") for _ in range(25)]
    with ThreadPoolExecutor(4) as pool:
        seen = sorted(n for ns in pool.map(count, range(4)) for n in ns if n != "40001")
    assert seen == list(range(run(other, READ)[0][0])) != []


@pytest.mark.parametrize("way", ["message", "pipeline", "prepared", "flushed"])
def test_reads_in_one_message_do_not_wait_for_a_writer(node, other, way):  # noqa: F811
    with closing(node.pg3()) as c:
        run(other, "BEGIN IMMEDIATE")
        c.execute("SET statement_timeout = 600")  # a plain transaction waits for 700 ms
        wait_for(lambda: send(c, way, [READ, READ + " LIMIT 1"]) is None, "reads that do not time out", 20)


# --- what a write has only read ---


def test_a_write_that_changes_nothing_is_a_read(node):  # noqa: F811
    """No other node is asked, so "no row" and "it is there already" need the lease, as rows do."""
    c = session(node)
    run(c, "CREATE TABLE met(id INTEGER PRIMARY KEY, v INTEGER)")
    run(c, "INSERT INTO met VALUES (1, 1)")

    def without_lease(generation, sql, return_s=1):
        """The result, and whether it came only after the lease had returned."""
        node.grant(boottime_ns() + 100_000_000, generation)
        time.sleep(0.2)  # it has ended
        cur, has_returned = c.cursor(), threading.Event()
        timer = threading.Timer(return_s, lambda: (has_returned.set(), node.grant(FAR, generation + 1)))
        timer.start()
        try:
            cur.execute(sql)
            return cur.rowcount, has_returned.is_set()
        except psycopg2.Error as error:
            return error.pgcode, has_returned.is_set()
        finally:
            timer.cancel()
            timer.join()
            node.grant(FAR, generation + 1)

    assert without_lease(10, "UPDATE met SET v = 2 WHERE v = 7") == (0, True)
    assert without_lease(20, "INSERT INTO met VALUES (1, 1)") == ("23505", True)
    assert without_lease(30, "UPDATE met SET v = 2 WHERE v = 1", 4.5) == (1, False)  # a commit is proof enough
    run(c, "BEGIN")
    assert without_lease(40, "UPDATE met SET v = 2 WHERE v = 7") == (0, True)
    assert without_lease(50, "INSERT INTO met VALUES (1, 1)", 4.5) == ("57P03", False)
    run(c, "ROLLBACK")
    c.close()


# --- the end of the lease ---


def test_a_delayed_renewal_does_not_undo_a_release(node):  # noqa: F811
    """The renewal comes from a connection that the control process has given up."""
    with closing(node.control()) as abandoned, closing(session(node)) as c:
        renewal = f"SET mha.lease = '100 {FAR}'"
        run(abandoned, renewal)
        run(c, "CREATE TABLE released(a INTEGER)")
        node.grant(deadline=0, generation=100)
        run(abandoned, renewal)
        assert code_of(c.cursor(), "SELECT a FROM released") == "57P03"
        node.grant(generation=101)
        assert run(c, "SELECT a FROM released") == []
