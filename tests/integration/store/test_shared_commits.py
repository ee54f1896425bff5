"""Transactions share their Raft entries, and nobody sees what may still be lost (docs/adr/0074)."""
import collections
import concurrent.futures
import contextlib
import json

import pytest
from chain import Chain, entries, outcome, thaw
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = NEEDS_STORED

Pile = collections.namedtuple("Pile", "chain commits last holder outside entries")
ROWS = 8
INSERTS = [f"INSERT INTO vm VALUES ({i}, NULL)" for i in range(ROWS)]
IDS = "SELECT id FROM vm ORDER BY id"
# What the next transaction does, and its result if the earlier ones commit.
NEXT = {
    "query": ("SELECT count(*) FROM vm", [(ROWS,)]),
    "long query": ("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) SELECT count(DISTINCT id) FROM vm, n", [(ROWS,)]),
    "query after a write": ("INSERT INTO vm VALUES (100, NULL); SELECT count(*) FROM vm", [(ROWS + 1,)]),
    "returning": ("DELETE FROM vm WHERE id = 3 RETURNING id", [(3,)]),
    "duplicate": ("INSERT INTO vm VALUES (3, NULL)", "23505"),
    "or rollback": ("INSERT OR ROLLBACK INTO vm VALUES (3, NULL)", "23505"),
    "deferred key": ("INSERT INTO vm VALUES (100, 999); COMMIT", "23503"),
    "schema change": ("DROP TABLE vm", "ok"),
    "empty commit": ("COMMIT", "ok"),
}


@pytest.fixture(scope="module", name="cluster")
def three_nodes():
    with store_cluster(3, profile="relaxed") as nodes:
        nodes.form()[0].do("CREATE TABLE host (id INTEGER PRIMARY KEY); CREATE TABLE ballast (id INTEGER PRIMARY KEY, b BLOB);"
                           "CREATE TABLE vm (id INTEGER PRIMARY KEY, host INTEGER REFERENCES host DEFERRABLE INITIALLY DEFERRED)")
        yield nodes


@pytest.fixture(name="pile_up")
def piles(cluster):
    """Returns a chain in which the inserts' commits, and then a statement of the next transaction, are waiting."""
    def pile_up(sql, begin="BEGIN IMMEDIATE", watch=False, is_patient=True):
        cluster.write(f"chain {len(cluster.written)}")
        cluster.wait_same()
        leader = leader_of(cluster.nodes)
        leader.do("DELETE FROM vm")
        chain = stack.enter_context(Chain(leader, [n for n in cluster.nodes if n is not leader]))
        outside, holder = chain.cursor(), chain.cursor()
        outside.execute('LISTEN "table:vm"' if watch else IDS)
        if is_patient:  # after a large entry, the leader waits several seconds longer for its followers
            leader.do("REPLACE INTO ballast SELECT value, randomblob(1000000) FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8]')")
        before = entries(leader)
        commits = chain.commit(INSERTS)
        # Unaffected rows need not wait.
        holder.execute(begin + "; SELECT count(*) FROM host")
        last = chain.start(holder, sql)
        assert outcome(outside, IDS) == outcome(outside, "BEGIN READ ONLY; " + IDS) == []
        outside.execute("COMMIT")
        done = concurrent.futures.wait([*commits, last] if begin == "BEGIN IMMEDIATE" else commits, 0.2).done
        assert [future.result() for future in done] == []
        return Pile(chain, commits, last, holder, outside, before)
    with contextlib.ExitStack() as stack:
        yield pile_up


def stored_ids(cluster):
    """Which must be the same in every node's own copy."""
    cluster.write(f"check {len(cluster.written)}")
    cluster.wait_same()
    copies = []
    for n in cluster.nodes:
        with contextlib.closing(n.control()) as c:
            assert outcome(c.cursor(), "SET mha.read_consistency = stale; PRAGMA integrity_check") == [("ok",)]
            copies.append({i for i, in outcome(c.cursor(), IDS)})
    assert copies == [copies[0]] * 3
    return copies[0]


@pytest.mark.parametrize("name", NEXT)
def test_the_next_transaction_waits_and_does_not_harm_the_earlier_ones(cluster, pile_up, name):
    chain, commits, last, holder, _, before = pile_up(NEXT[name][0])
    thaw(*chain.followers)
    assert [commit.result(60) for commit in commits] == ["ok"] * ROWS
    assert last.result(60) == NEXT[name][1]
    assert entries(chain.leader) - before <= 2
    holder.connection.close()
    assert stored_ids(cluster) == set(range(ROWS))


def test_a_cancellation_affects_only_its_own_transaction(cluster, pile_up):
    chain, commits, last, holder, *_ = pile_up("WITH RECURSIVE n(i) AS (SELECT 100 UNION ALL SELECT i FROM n) DELETE FROM vm WHERE id IN n")
    holder.connection.cancel()
    assert (last.result(60), outcome(holder, "ROLLBACK")) == ("57014", "ok")
    thaw(*chain.followers)
    assert [commit.result(60) for commit in commits] == ["ok"] * ROWS
    holder.connection.close()
    assert stored_ids(cluster) == set(range(ROWS))


@pytest.mark.parametrize("sql, expected", [
    ("SET statement_timeout = 100; DELETE FROM vm RETURNING id", "57014"),
    ("SET lock_timeout = 100; SELECT id FROM vm FOR UPDATE", "55P03"),
    ("ROLLBACK; BEGIN; SELECT id FROM vm FOR UPDATE NOWAIT", "55P03"),
    ("SELECT count(*) FROM vm", [(0,)]),
    ("SELECT max(id) FROM host; COMMIT", "ok"),
], ids=["statement_timeout", "lock_timeout", "nowait", "reader", "reader's commit"])
def test_a_stalled_commit_delays_others_only_for_their_limit(pile_up, sql, expected):
    chain, commits, last, *_ = pile_up(sql, begin="BEGIN")
    assert last.result(60) == expected
    thaw(*chain.followers)
    assert [commit.result(60) for commit in commits] == ["ok"] * ROWS


def test_a_reader_that_has_left_the_chain_cannot_write_on_outdated_reads(pile_up):
    chain, _, last, holder, *_ = pile_up("SELECT count(*) FROM vm", begin="BEGIN")
    assert last.result(60) == [(0,)]
    thaw(*chain.followers)
    assert outcome(holder, "INSERT INTO vm VALUES (100, NULL)") == "40001"


@pytest.fixture(name="healthy")
def healthy_chain(cluster):
    cluster.write(f"healthy {len(cluster.written)}")
    leader = leader_of(cluster.nodes)
    leader.do("DELETE FROM vm")
    with Chain(leader, [n for n in cluster.nodes if n is not leader]) as chain:
        yield chain


def test_a_commit_does_not_wait_for_an_idle_successor(healthy):
    for i in range(3):  # only a quick transaction's entry is held, and the first ones have statements to compile
        blocker, idle = healthy.cursor(), healthy.cursor()
        blocker.execute("BEGIN IMMEDIATE; SELECT 1")
        first = healthy.queue(f"BEGIN IMMEDIATE; {INSERTS[i]}; COMMIT")
        second = healthy.queue("SET idle_in_transaction_session_timeout = 0; BEGIN IMMEDIATE; SELECT 1", idle)
        others = [healthy.queue("BEGIN IMMEDIATE; SELECT 1; COMMIT") for _ in range(3)]
        blocker.execute("ROLLBACK")
        assert (first.result(20), second.result(20)) == ("ok", [(1,)])
        assert outcome(idle, "COMMIT") == "ok"
        assert [other.result(60) for other in others] == ["ok"] * 3


def test_a_commit_without_changes_never_has_an_unknown_outcome(healthy):
    commit, = healthy.commit(INSERTS[:1])
    assert outcome(healthy.cursor(), "BEGIN IMMEDIATE; SELECT count(*) FROM host; COMMIT") == "40001"
    assert commit.result(60) == "08007"


def test_transactions_on_a_full_text_index(cluster):
    cluster.write("full text")
    leader = leader_of(cluster.nodes)
    leader.do("CREATE VIRTUAL TABLE note USING fts5(body)")
    with contextlib.closing(leader.tcp()) as c:
        c.cursor().execute("INSERT INTO note VALUES ('kept')")
        c.commit()
        c.cursor().execute("INSERT INTO note VALUES ('lost')")
        cluster.lead(next(n for n in cluster.nodes if n is not leader))
    assert leader_of(cluster.nodes).do("SELECT body FROM note") == [("kept",)]
    assert cluster.alive() == cluster.nodes


def test_watchers_hear_of_each_transaction_after_the_quorum(pile_up):
    chain, commits, _, _, watcher, _ = pile_up("COMMIT", watch=True)

    def revisions():
        watcher.connection.poll()
        return [json.loads(n.payload)["rev"] for n in watcher.connection.notifies]
    assert revisions() == []
    thaw(*chain.followers)
    assert [commit.result(60) for commit in commits] == ["ok"] * ROWS
    wait_for(lambda: len(revisions()) == ROWS, "the notifications")
    assert [(r,) for r in revisions()] == outcome(watcher, "SELECT revision FROM mha_change WHERE table_name = 'vm' ORDER BY 1")[-ROWS:]


@pytest.mark.parametrize("name", [name if name == "or rollback" else pytest.param(name, marks=pytest.mark.long) for name in NEXT])
def test_without_a_quorum_the_whole_chain_fails(cluster, pile_up, name):
    chain, commits, last, *_ = pile_up(NEXT[name][0], is_patient=False)
    results = [commit.result(60) for commit in commits]
    assert last.result(60) == "40001"
    assert {"08007"} <= set(results) <= {"08007", "40001"}
    thaw(*chain.followers)
    assert stored_ids(cluster) in (set(), {i for i, result in enumerate(results) if result == "08007"})
