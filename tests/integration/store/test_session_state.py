"""What belongs to one session: the last id and the counters, row locks, advisory locks and notifications. Through a follower as on the leader."""
import concurrent.futures
import contextlib
import signal

import psycopg
import pytest
from sqlfixtures import cancelling, trio  # noqa: F401
from storenode import NEEDS_STORED, leader_of, move, wait_for

pytestmark = NEEDS_STORED


@pytest.fixture(params=["sqlite", "postgresql"])
def connect(request, trio):  # noqa: F811
    """connect(0) is a session on the leader, connect(1) and connect(2) on the followers."""
    nodes = sorted(trio, key=lambda n: n is not leader_of(trio))
    with contextlib.ExitStack() as stack:
        def open_session(i):
            session = nodes[i % 3].pg3(options=f"-c mha.dialect={request.param}")
            stack.callback(session.close)
            return session
        open_session(0).execute("DROP TABLE IF EXISTS vm, disk CASCADE; "
                                "CREATE TABLE vm (id serial PRIMARY KEY, name text UNIQUE); CREATE TABLE disk (vm int)")
        yield open_session


def one(c, sql, *params):
    row = c.execute(sql, params or None).fetchone()
    return row[0] if len(row) == 1 else row


def sqlstate(c, sql):
    with pytest.raises(psycopg.Error) as caught:
        c.execute(sql)
    return caught.value.sqlstate


def test_counters_are_the_sessions_own_while_inserts_are_merged(connect):
    def insert(c, name):
        for i in range(1, 21):
            c.execute("INSERT INTO vm (name) VALUES (%s)", [f"{name}-{i}"])
            found = one(c, "SELECT id, last_insert_rowid(), lastval(), currval('vm_id_seq'), changes(), total_changes() FROM vm WHERE name = %s",
                        f"{name}-{i}")
            assert found == (found[0],) * 4 + (1, i)
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        list(pool.map(insert, [connect(i) for i in range(12)], range(12)))


def test_a_write_uses_its_sessions_last_id(connect):
    mine, theirs = connect(1), connect(0)
    assert sqlstate(mine, "SELECT lastval()") == "55000" and one(mine, "SELECT last_insert_rowid()") == 0
    key = one(mine, "INSERT INTO vm (name) VALUES ('mine') RETURNING id")
    theirs.execute("INSERT INTO vm (name) VALUES ('a'), ('b')")
    for call in ("last_insert_rowid()", "lastval()", "currval(pg_get_serial_sequence('vm', 'id'))"):
        mine.execute(f"INSERT INTO disk VALUES ({call})")
    mine.execute("INSERT INTO vm VALUES (50, 'given')")
    assert mine.execute("SELECT vm FROM disk").fetchall() == [(key,)] * 3 and one(mine, "SELECT lastval()") == key
    mine.execute("DISCARD SEQUENCES")
    assert sqlstate(mine, "SELECT last_insert_rowid()") == "55000"


def test_triggers_see_the_sessions_last_id_and_views_are_refused(connect):
    mine, theirs = connect(2), connect(0)
    mine.execute("SET mha.dialect = sqlite")
    mine.execute("CREATE TRIGGER t BEFORE INSERT ON disk BEGIN UPDATE vm SET name = 'used' WHERE id = last_insert_rowid(); END")
    mine.execute("CREATE VIEW v AS SELECT last_insert_rowid() FROM vm; INSERT INTO vm DEFAULT VALUES")
    theirs.execute("INSERT INTO vm DEFAULT VALUES")
    mine.execute("INSERT INTO disk VALUES (0)")
    assert one(mine, "SELECT id FROM vm WHERE name = 'used'") == 1 and sqlstate(mine, "SELECT * FROM v") == "0A000"


def test_for_update_keeps_others_out_until_the_commit(connect):
    first, second = connect(1), connect(2)
    first.execute("SET idle_in_transaction_session_timeout = '1min'; INSERT INTO vm (name) VALUES ('a'), ('b')")
    take = "SELECT id FROM vm ORDER BY id LIMIT 1 FOR UPDATE "
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        with first.transaction():
            assert one(first, take + "SKIP LOCKED") == 1
            assert sqlstate(second, take + "NOWAIT") == "55P03"
            waiting = pool.submit(one, second, take + "SKIP LOCKED")
            first.execute("DELETE FROM vm WHERE id = 1")
        assert waiting.result() == 2


def test_an_advisory_lock_has_one_holder_in_the_cluster(connect):
    a, b, c = connect(1), connect(2), connect(0)

    def is_free(key="1"):
        return one(c, f"SELECT pg_try_advisory_xact_lock({key})")
    assert one(a, "SELECT pg_advisory_lock(1), pg_try_advisory_lock(1), pg_advisory_unlock(1)") == ("", True, True)
    assert not is_free() and is_free("0, 1") and not one(b, "SELECT pg_advisory_unlock(1)")
    with cancelling(b):
        assert sqlstate(b, "SELECT pg_advisory_lock_shared(1)") == "57014"
    b = connect(2)
    assert sqlstate(b, "SET lock_timeout = 50; SELECT pg_advisory_lock(1)") == "55P03"
    a.close()
    b.execute("SELECT pg_advisory_lock_shared(1)")
    assert one(c, "SELECT pg_try_advisory_xact_lock_shared(1)") and not is_free()
    b.execute("SELECT pg_advisory_unlock_all(); BEGIN; SELECT pg_advisory_xact_lock(2); SAVEPOINT s; SELECT pg_advisory_xact_lock(3); ROLLBACK TO s")
    assert not is_free("2")
    wait_for(lambda: is_free("3") and is_free(), "the released locks")
    b.execute("COMMIT")
    wait_for(lambda: is_free("2"), "the transaction's lock")


def test_one_of_two_deadlocked_sessions_gets_an_error(connect):
    def cross(c, key):
        try:
            c.execute(f"SELECT pg_advisory_xact_lock({key})")
        except psycopg.errors.DeadlockDetected:
            key = None
        c.execute("SELECT pg_advisory_unlock_all()")
        return key is None
    a, b = connect(0), connect(1)
    a.execute("SELECT pg_advisory_lock(11)")
    b.execute("SELECT pg_advisory_lock(12)")
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        assert sorted(pool.map(cross, (a, b), (12, 11))) == [False, True]


def test_notifications_are_sent_at_the_commit(connect):
    listener, sender, heard = connect(1), connect(2), []
    listener.add_notify_handler(lambda n: heard.append(n.payload))
    listener.execute("LISTEN news; NOTIFY news, 'own'")
    assert heard == ["own"]
    sender.execute("BEGIN; NOTIFY news, 'rolled back'; ROLLBACK")
    sender.execute("BEGIN; SELECT pg_notify('news', 'a'); SAVEPOINT s; NOTIFY news, 'b'; ROLLBACK TO s")
    sender.execute("NOTIFY news, 'a'; NOTIFY other; NOTIFY news, 'c'; COMMIT")
    sender.close()
    wait_for(lambda: listener.execute("SHOW timezone") and "c" in heard, "the notifications")
    assert heard == ["own", "a", "c"] and sqlstate(listener, 'NOTIFY "table:vm"') == "42501"


def test_a_change_of_the_leader_ends_the_sessions_that_hold_a_lock_or_listen(connect, trio):  # noqa: F811
    holders, bystander = [connect(i) for i in range(4)], connect(1)
    for i, c in enumerate(holders):
        c.execute(f"SELECT pg_advisory_lock({i})" if i < 3 else "LISTEN news")
    target = next(n for n in trio if n is not leader_of(trio))
    move(trio, target)
    wait_for(lambda: all(n.info()["leader_id"] == target.info()["id"] for n in trio), "every node to know the new leader")
    bystander.execute("SELECT pg_advisory_lock(0), pg_advisory_lock(1), pg_advisory_lock(2)")
    for c in holders:
        with pytest.raises(psycopg.OperationalError):
            c.execute("INSERT INTO vm DEFAULT VALUES")
    assert one(bystander, "SELECT count(*) FROM vm") == 0


@pytest.mark.parametrize("on_leader", [True, False])
def test_a_transaction_in_the_system_database_gives_way_to_the_control_process(trio, on_leader):  # noqa: F811
    def session(node, name):
        return psycopg.connect(host=str(node.run), port=node.port, dbname="mha", user="root", application_name=name, autocommit=True)

    leader = leader_of(trio)
    with session(next(n for n in trio if (n is leader) == on_leader), "psql") as admin, session(leader, "mha-control") as control:
        admin.execute("BEGIN; UPDATE controller SET since = 1")
        control.execute("UPDATE controller SET since = 2; SELECT 1")
        assert sqlstate(admin, "COMMIT") == "40001"


def test_a_listener_survives_an_election_unless_a_generation_was_skipped(trio):  # noqa: F811
    def elect_again(old, new):
        leader.grant(deadline=1, generation=old)
        with contextlib.ExitStack() as stack:
            for node in trio:
                if node is not leader:
                    node.process.send_signal(signal.SIGSTOP)
                    stack.callback(node.process.send_signal, signal.SIGCONT)
            wait_for(lambda: leader.info()["is_leader"] == "f", "the leader to step down")
        assert leader_of(trio) is leader
        leader.grant(generation=new)

    leader = leader_of(trio)
    with leader.pg3() as listener:
        listener.execute("LISTEN news")
        elect_again(1, 2)
        listener.execute("NOTIFY news")
        elect_again(2, 4)
        wait_for(lambda: listener.closed or not listener.execute("SHOW timezone"), "the session to be terminated")
