"""Without a leader, a login is checked against the node's own copy of the users (docs/sql.md)."""
import concurrent.futures
import shutil
import signal

import psycopg
import pytest

from sqlclient import is_running, outcome, start, value
from stopwatch import Stopwatch
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = NEEDS_STORED

STALE = "-c mha.read_consistency=stale"
USERS = ("app", "changed", "dropped", "demoted")


@pytest.fixture
def cluster():
    with store_cluster(3) as c:
        for n in c.nodes:
            n.sql = f"{{auth: scram, listen: {n.address}}}"
            n.configure(c.nodes)
        c.form()
        for user in USERS:
            administer(c, f"CREATE USER {user} PASSWORD 'secret'", f"GRANT readwrite ON DATABASE config TO {user}")
        c.write("second")
        c.wait_same()
        yield c


def administer(cluster, *statements):
    leader = leader_of(cluster.nodes)
    leader.grant()
    for sql in statements:
        done = leader.psql("-c", sql)
        assert done.returncode == 0, done.stderr


def log_in(node, user="app", password="secret", **more):
    return psycopg.connect(host=node.address, port=node.port, dbname="config", user=user, password=password, autocommit=True, **more)


def stop_all(cluster):
    for n in cluster.alive():
        n.stop()


def resume(cluster):
    for n in cluster.nodes:
        if not n.is_alive():
            n.start()
    cluster.write("resumed")


def test_a_restarted_node_serves_only_its_copy_until_a_leader_confirms_the_login(cluster):
    node = cluster.nodes[2]
    node.stop()
    administer(cluster, "ALTER USER changed PASSWORD 'other'", "DROP USER dropped", "REVOKE readwrite ON DATABASE config FROM demoted",
               "GRANT readonly ON DATABASE config TO demoted")
    stop_all(cluster)
    node.start()
    with Stopwatch() as watch:
        sessions = {"app": log_in(node, options=STALE)}
        assert value(sessions["app"], "SELECT count(*) FROM t") == 2
    assert watch.is_within(3000), "a wait for a leader takes five seconds"
    sessions |= {user: log_in(node, user, options=STALE) for user in USERS[1:]}

    # Whatever would leave the session waits for a leader.
    victim = sessions["app"].info.backend_pid
    others = [start(log_in(node, options=STALE), sql) for sql in (
        "INSERT INTO t VALUES ('early')", "BEGIN; SELECT * FROM t", f"SELECT pg_terminate_backend({victim})", "LISTEN mha_leader", "NOTIFY news",
        "ALTER USER app PASSWORD 'early'", "CALL mha_subscribe('early', 0)", "RESET ALL; SET mha.read_consistency = linearizable; SELECT * FROM t")]
    assert [outcome(c) for c in others] == ["57P03"] * len(others)
    for user, password in ("app", "wrong"), ("nobody", "secret"):
        with pytest.raises(psycopg.OperationalError, match="password authentication failed .* copy of the users"):
            log_in(node, user, password)

    for user, c in sessions.items():
        assert value(c, "SELECT count(*) FROM t") == 2
        start(c, f"INSERT INTO t VALUES ('{user}')")
    resume(cluster)
    results = {user: outcome(c) for user, c in sessions.items()}
    assert results["app"] in ("ok", "57P03") and results["demoted"] in ("42501", "57P03")  # the election may outlast a statement's wait
    assert "ok" not in (results["changed"], results["dropped"])
    assert value(sessions["app"], "INSERT INTO t VALUES ('confirmed') RETURNING v") == "confirmed"
    assert value(sessions["demoted"], "INSERT INTO t VALUES ('demoted')") == "42501"
    for user in "changed", "dropped":
        wait_for(lambda: value(sessions[user], "SELECT 1") != 1 and sessions[user].closed, f"the session of {user} to end")
    assert leader_of(cluster.nodes).do("SELECT v FROM t WHERE v IN ('early', 'changed', 'dropped', 'demoted')") == []


def test_privileges_on_tables_hold_in_an_unconfirmed_session(cluster):
    node = cluster.nodes[2]
    administer(cluster, "CREATE USER service PASSWORD 'secret'", "CREATE TABLE own (n INTEGER); INSERT INTO own VALUES (7)",
               "GRANT SELECT ON own TO service")
    cluster.write("granted")
    cluster.wait_same()
    stop_all(cluster)
    node.start()
    session = log_in(node, "service", options=STALE)
    assert value(session, "SELECT n FROM own") == 7
    assert value(session, "SELECT count(*) FROM t") == "42501"
    assert value(session, "SELECT has_table_privilege('own', 'SELECT')") in (True, 1)


def test_a_login_says_why_the_copy_cannot_be_read(cluster):
    node = cluster.nodes[2]
    stop_all(cluster)
    shutil.rmtree(node.store / "raft")
    node.start()
    with pytest.raises(psycopg.OperationalError, match="no leader.* restored, lost or upgraded; .* another node"):
        log_in(node, options=STALE)


def test_a_user_that_the_copy_lacks_waits_for_the_election(cluster):
    node = cluster.nodes[2]
    node.stop()
    administer(cluster, "CREATE USER newcomer PASSWORD 'secret'", "GRANT readwrite ON DATABASE config TO newcomer")
    holder = leader_of(cluster.nodes)
    stop_all(cluster)
    holder.start()
    holder.process.send_signal(signal.SIGSTOP)
    node.start()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        newcomer = pool.submit(log_in, node, "newcomer")
        writer = start(log_in(node), "INSERT INTO t VALUES ('at once')")
        assert is_running(writer) and not newcomer.done()
        holder.process.send_signal(signal.SIGCONT)
        cluster.write("elected")
        assert outcome(writer) == "ok"
        assert value(newcomer.result(), "SELECT count(*) FROM t WHERE v = 'at once'") == 1
    with pytest.raises(psycopg.OperationalError, match='password authentication failed for user "app"$'):
        log_in(node, password="wrong")
