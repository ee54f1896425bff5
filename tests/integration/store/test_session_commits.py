"""Advisory locks and notifications follow the commit: in its order, and also if the client or its node is gone."""
import concurrent.futures
import contextlib
import uuid

import pytest
from chain import Chain, freeze
from commiteffects import allocate_and_leave, listen, sessions
from sqlclient import is_running, outcome, start, value
from stall import frozen
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for
from volume import Volume

pytestmark = NEEDS_STORED


@pytest.fixture(scope="module", name="cluster")
def three_nodes():
    """The first two are the voters, and have disks of their own."""
    with store_cluster(3, profile="relaxed") as cluster, contextlib.ExitStack() as stack:
        for n in cluster.nodes[:2]:
            (n.dir / "device").mkdir()
            stack.callback(Volume(str(n.dir / "device"), "500M").remove, lazy=True)
            (n.dir / "state.volume").symlink_to("device/image")
            stack.callback(Volume(str(n.dir / "state"), "400M", journal=False).remove, lazy=True)
        cluster.form(2)[0].do("CREATE TABLE address (n INTEGER)")
        cluster.add(cluster.nodes[2], "standby")
        yield cluster


def stalled(node):
    """Writes are accepted but do not complete, so a leader keeps leading. With a journal, that would depend on the moment of the stall."""
    return frozen([node.dir / "device"], 200, 0)


@pytest.fixture(name="nodes")
def leader_first(cluster):
    if not cluster.nodes[2].is_alive():
        cluster.nodes[2].start()
    cluster.write(f"test {len(cluster.written)}")
    cluster.wait_same()
    leader = leader_of(cluster.nodes)
    leader.do("DELETE FROM address")
    return sorted(cluster.nodes, key=lambda n: n is not leader)


@pytest.fixture(name="connect")
def open_sessions():
    with sessions() as connect:
        yield connect


def is_in_log(node, text):
    try:
        return any(text.encode() in segment.read_bytes() for segment in node.store.glob("raft/open-*"))
    except FileNotFoundError:  # a segment was closed
        return False


@pytest.mark.parametrize("sender", [0, 1], ids=["leader", "follower"])
def test_clients_that_leave_after_sending_commit(nodes, sender):
    allocate_and_leave(nodes[sender], nodes[0])


@pytest.mark.parametrize("sender, end", [(0, "close"), (0, "terminate"), (2, "close"), (2, "terminate"), (2, "kill")])
@pytest.mark.parametrize("before, last", [
    ("BEGIN; SELECT pg_advisory_xact_lock(7); INSERT INTO address VALUES ('{}'); NOTIFY news, 'a'", "COMMIT"),
    ("BEGIN; SELECT pg_advisory_xact_lock_shared(7); CREATE TABLE x (a); DROP TABLE x; INSERT INTO address VALUES ('{}'); NOTIFY news, 'a'",
     "COMMIT"),
    ("SELECT pg_advisory_lock(7)", "INSERT INTO address VALUES ('{}')"),
], ids=["shared", "unshared", "autocommit"])
def test_a_stalled_commit_keeps_its_locks_and_notifications(nodes, connect, before, last, sender, end):
    leader = nodes[0]
    client, other, heard = connect(nodes[sender]), connect(leader), listen(connect(leader))
    killer, mark = connect(nodes[sender]), str(uuid.uuid4())
    client.execute(before.format(mark))
    with stalled(leader):
        start(client, last.format(mark))
        wait_for(lambda: is_in_log(nodes[1], mark), "the commit to reach the log")
        if end == "close":
            client.close()
        elif end == "kill":
            nodes[sender].kill()
        else:
            assert value(killer, f"SELECT pg_terminate_backend({client.info.backend_pid})")
        assert value(other, "SET lock_timeout = 200; SELECT pg_advisory_xact_lock(7)") == "55P03"
        assert value(other, "SELECT pg_try_advisory_xact_lock(8)") and heard() == []
    other.execute("SELECT pg_advisory_lock(7)")
    assert value(other, "SELECT count(*) FROM address") == 1
    assert heard() == (["a"] if last == "COMMIT" else [])


@pytest.mark.long
@pytest.mark.seconds(600)
def test_a_shared_commit_has_a_time_limit(cluster, nodes, connect):
    leader = nodes[0]
    first, second, third = (connect(leader) for _ in range(3))
    first.execute("BEGIN; INSERT INTO address VALUES (1)")
    elections = leader.log_text().count("no leader is known")
    with stalled(leader):
        start(first, "COMMIT")
        second.execute("BEGIN; INSERT INTO address VALUES (2)")
        start(second, "COMMIT")
        wait_for(lambda: not is_running(first), "the time limit", 150)
        assert [outcome(first), outcome(second)] == ["08007", "08007"]
    cluster.write("after the time limit")
    assert leader.log_text().count("no leader is known") == elections
    third.execute("BEGIN; INSERT INTO address VALUES (3); COMMIT")
    assert value(third, "SELECT group_concat(n) FROM address") in ("3", "1,3", "1,2,3")
    cluster.assert_recovers()


def test_a_write_that_was_only_queued_ends_with_its_client(nodes, connect):
    blocker, client, other = connect(nodes[0]), connect(nodes[1]), connect(nodes[0])
    blocker.execute("BEGIN; DELETE FROM address")
    client.execute("SELECT pg_advisory_lock(7)")
    start(client, "INSERT INTO address VALUES (1)").close()
    other.execute("SELECT pg_advisory_lock(7)")
    blocker.execute("COMMIT")
    assert other.execute("DELETE FROM address").rowcount == 0


def test_notifications_arrive_in_commit_order(nodes, connect):
    def send(c, first):
        for n in range(first, first + 40):
            sql = f"INSERT INTO address VALUES ({n}); NOTIFY news, '{n}'"
            c.execute(sql if n % 2 else f"BEGIN; {sql}; COMMIT")
    senders = [connect(n) for n in nodes * 2]
    listeners = [listen(c) for c in senders[:2] + [connect(nodes[2])]]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(send, senders, range(0, 600, 100)))
    order = [str(n) for n, in senders[0].execute("SELECT n FROM address ORDER BY rowid")]
    assert [heard() for heard in listeners] == [order] * 3


@pytest.mark.parametrize("sql", ["NOTIFY news, '{}'", "SELECT pg_notify('news', '{}')",
                                 "BEGIN READ ONLY; SELECT * FROM t; NOTIFY news, '{}'; COMMIT"])
def test_a_notification_without_a_write_is_published_before_it_is_acknowledged(nodes, connect, sql):
    senders, heard = [connect(n) for n in nodes], listen(connect(nodes[0]))
    for n in range(90):
        senders[n % 3].execute(sql.format(n))
    assert heard() == [str(n) for n in range(90)]


def test_a_commit_with_an_unknown_outcome_terminates_its_listeners(nodes, connect):
    leader, voter, _ = nodes
    client, listener, bystander = (connect(leader) for _ in range(3))
    bystander.execute("LISTEN other")
    listener.execute("LISTEN news")
    client.execute("BEGIN; INSERT INTO address VALUES (1); NOTIFY news")
    with Chain(leader, [voter]):
        freeze(voter)
        assert outcome(start(client, "COMMIT")) == "08007"
        wait_for(lambda: listener.closed or not listener.execute("SHOW timezone"), "the session to be terminated", 20)
        wait_for(lambda: leader.info()["is_leader"] == "f", "the leader to step down")
        bystander.execute("SHOW timezone")
