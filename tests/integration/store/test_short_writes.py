"""Short autocommit statements run on the event loop, and get the answers that dqlite would give (docs/adr/0117)."""
import concurrent.futures
import json

import pytest
from chain import Chain, entries, freeze, outcome, thaw
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = NEEDS_STORED

COUNT = "UPDATE counter SET n = n + 1 WHERE id = 1"
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 100 UNION ALL SELECT i + 1 FROM n LIMIT {}) "
# A statement in the middle of a group, its result, and the number and total length of the rows that it adds.
ODD = {
    "returning": ("INSERT INTO vm (id, name) VALUES (2, 'ab') RETURNING id, name", [(2, "ab")], (1, 2)),
    "returning nothing": ("DELETE FROM vm WHERE id = 2 RETURNING id", [], (0, 0)),
    "duplicate": ("INSERT INTO vm (id, name) VALUES (2, 'ab'), (1, 'ab')", "23505", (0, 0)),
    "duplicate with returning": ("INSERT INTO vm (id, name) VALUES (2, 'ab'), (1, 'ab') RETURNING id", "23505", (0, 0)),
    "or fail": ("INSERT OR FAIL INTO vm (id, name) VALUES (2, 'ab'), (1, 'ab')", "23505", (0, 0)),
    "or fail with returning": ("INSERT OR FAIL INTO vm (id, name) VALUES (2, 'ab'), (1, 'ab') RETURNING id", "23505", (0, 0)),
    "trigger that fails": ("INSERT INTO vm (id, name) VALUES (2, 'ab'), (3, 'refused')", "P0001", (0, 0)),
    "or rollback": ("INSERT OR ROLLBACK INTO vm (id, name) VALUES (1, 'ab')", "23505", (0, 0)),
    "deferred key": ("INSERT INTO vm VALUES (2, 'ab', 999)", "23503", (0, 0)),
    "overflow": ("INSERT INTO vm (id, name) VALUES (2, 'ab'), (3, abs(-9223372036854775807 - 1))", "22003", (0, 0)),
    "many steps": (NUMBERS.format(5000) + "INSERT INTO vm (id, name) SELECT i, 'a' FROM n", "ok", (5000, 5000)),
    "large value": ("INSERT INTO vm (id, name) VALUES (2, printf('%100000s', 'a'))", "ok", (1, 100000)),
    "large result": (NUMBERS.format(3) + "INSERT INTO vm (id, name) SELECT i, 'a' FROM n RETURNING printf('%50000s', '')",
                     [(" " * 50000,)] * 3, (3, 3)),
}


@pytest.fixture(scope="module", name="cluster")
def three_nodes():
    with store_cluster(3, profile="relaxed") as nodes:
        nodes.form()[0].do("CREATE TABLE counter (id INTEGER PRIMARY KEY, n INTEGER);"
                           "CREATE TABLE vm (id INTEGER PRIMARY KEY, name TEXT, host INTEGER REFERENCES counter DEFERRABLE INITIALLY DEFERRED);"
                           "CREATE TRIGGER refuse AFTER INSERT ON vm WHEN new.name = 'refused' BEGIN SELECT RAISE(FAIL, 'refused'); END")
        yield nodes


@pytest.fixture(name="chain")
def empty_tables(cluster):
    cluster.write(f"short {len(cluster.written)}")
    cluster.wait_same()
    leader = leader_of(cluster.nodes)
    leader.do("DELETE FROM vm; REPLACE INTO counter VALUES (1, 0); INSERT INTO vm VALUES (1, '', NULL)")
    with Chain(leader, [n for n in cluster.nodes if n is not leader]) as chain:
        for _ in range(10):  # after an attempt has failed, the next groups are left to dqlite
            assert outcome(chain.cursor(), "UPDATE counter SET n = 0 WHERE id = 1") == "ok"
        yield chain


def run_together(chain, statements):
    blocker = chain.cursor()
    blocker.execute("BEGIN IMMEDIATE; SELECT 1")
    futures = [chain.queue(sql) for sql in statements]
    blocker.execute("ROLLBACK")
    return [future.result(60) for future in futures]


@pytest.mark.parametrize("name", ODD)
def test_each_statement_of_a_group_runs_once_and_fails_alone(chain, name):
    sql, result, (rows, length) = ODD[name]
    assert run_together(chain, [COUNT, COUNT, sql, COUNT]) == ["ok", "ok", result, "ok"]
    assert chain.leader.do("SELECT n FROM counter") == [(3,)]
    assert chain.leader.do("SELECT count(*), sum(length(name)) FROM vm") == [(1 + rows, length)]


def test_statements_that_return_rows_share_a_commit_and_a_notification(chain):
    watcher = chain.cursor()
    watcher.execute('LISTEN "table:counter"')
    before = entries(chain.leader)
    assert run_together(chain, [COUNT + " RETURNING n"] * 8) == [[(n,)] for n in range(1, 9)]
    assert entries(chain.leader) == before + 1
    chain.leader.do(COUNT)
    logged = outcome(chain.cursor(), "SELECT revision FROM mha_change WHERE table_name = 'counter' ORDER BY 1")[-2:]

    def revisions():
        watcher.connection.poll()
        return [(json.loads(n.payload)["rev"],) for n in watcher.connection.notifies]
    wait_for(lambda: logged[-1] in revisions(), "the notifications")
    assert revisions() == logged


@pytest.mark.parametrize("name", ["or fail", "or fail with returning", "trigger that fails"])
def test_a_lone_statement_that_fails_leaves_nothing_in_a_watched_table(chain, name):
    chain.cursor().execute('LISTEN "table:vm"')
    sql, result, _ = ODD[name]
    assert outcome(chain.cursor(), sql) == result
    assert chain.leader.do("SELECT id FROM vm") == [(1,)]


def test_without_a_quorum_only_what_was_sent_has_an_unknown_outcome(cluster, chain):
    blocker, reader, hurried = chain.cursor(), chain.cursor(), chain.cursor()
    hurried.execute("SET statement_timeout = 50")
    blocker.execute("BEGIN IMMEDIATE; SELECT 1")
    insert = "INSERT INTO vm (id) VALUES (2) RETURNING id"
    first, duplicate = chain.queue(insert), chain.queue(insert)
    successor = chain.queue("BEGIN IMMEDIATE; SELECT 1; ROLLBACK")
    freeze(*chain.followers)
    blocker.execute("ROLLBACK")
    assert successor.result(60) == "ok"  # so the two have run
    assert outcome(hurried, COUNT) == "57014"
    assert outcome(reader, "SELECT id FROM vm") == [(1,)]
    assert not concurrent.futures.wait([first, duplicate], 0).done
    assert first.result(60) == "08007"
    assert not duplicate.done()  # it has changed nothing, so it runs again under the next leader
    thaw(*chain.followers)
    assert duplicate.result(60) in ("23505", [(2,)])
    assert leader_of(cluster.nodes).do("SELECT n, (SELECT count(*) FROM vm) FROM counter") == [(0, 2)]
