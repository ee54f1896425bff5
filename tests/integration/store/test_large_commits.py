"""A commit is all or nothing in a large, busy store with faults (tests/lib/bank.py, tests/lib/listappend.py)."""
import contextlib
import itertools
import os
import random
import time

import bank
import library
import listappend
import pytest
from chain import Chain
from seed import SEED
from storecluster import fill, own_disk, store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = [NEEDS_STORED, pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")]


def snapshots(node):
    return {path.name for path in (node.store / "raft").glob("snapshot-*.meta")}


class Faults:
    def __init__(self, cluster, accounts, lists):
        self.cluster, self.accounts, self.lists = cluster, accounts, lists
        self.entries = []  # the appends of each entry whose outcome is unknown
        self.victims = itertools.cycle([lambda chain: chain.followers, lambda chain: [chain.leader], lambda chain: []])

    def wait(self, condition, what):
        def check():
            assert self.accounts.faults + self.lists.unexpected == []
            leader_of(self.cluster.nodes).grant()
            time.sleep(0.1)
            return condition()
        wait_for(check, what, limit_s=180)

    def wait_more(self, *names):
        before = self.accounts.counts.copy()
        self.wait(lambda: all(self.accounts.counts[name] > before[name] for name in names), f"more of {names}")

    def wait_progress(self):
        commits = self.lists.commits()
        self.wait_more("small", "large", "audit", "migrate", "purge", "confirm")
        self.wait(lambda: self.lists.commits() > commits, "another append")

    def transfer(self, leader, followers):
        leader.grant(deadline=1)  # two leases never overlap
        self.cluster.lead(followers[0])

    def crash(self, leader, followers):
        leader.kill()
        leader.start()

    def lose_quorum(self, leader, followers):
        for n in followers:
            n.kill()
        wait_for(lambda: leader.info()["is_leader"] != "t", "the leader to step down")
        for n in followers:
            n.start()

    def fill_disks(self, leader, followers):
        """A commit that is already on its way can cost the leadership instead, and then the disks are filled again."""
        before = self.accounts.counts["large 53100"]

        def is_refused():
            end = time.monotonic() + 8
            while self.accounts.counts["large 53100"] == before and time.monotonic() < end:
                for n in self.cluster.nodes:
                    fill(n.store)
                time.sleep(0.1)
            for n in self.cluster.nodes:
                (n.store / "ballast").unlink(missing_ok=True)
            self.wait_more("large")
            return self.accounts.counts["large 53100"] > before
        self.wait(is_refused, "a refused commit")

    def fail_a_shared_entry(self, *_):
        """When the leader steps down, only the transactions of the entry in flight get 08007, so their number shows the sharing."""
        def is_shared():
            leader = leader_of(self.cluster.nodes)
            appends = [(i % listappend.KEYS, next(self.lists.numbers)) for i in range(12)]
            history = [listappend.Transaction(time.monotonic(), steps=[append]) for append in appends]
            self.lists.history.extend(history)
            with Chain(leader, [n for n in self.cluster.nodes if n is not leader]) as chain:
                commits = chain.commit([listappend.APPEND % (f"' {number}'", key) for key, number in appends], queue_s=1)
                chain.commit_first_entry()
                results = [commit.result(120) for commit in commits]
                for n in next(self.victims)(chain):
                    n.kill()
                    n.start()
            print("shared entry:", results)
            for t, result in zip(history, results):
                if result == "ok":
                    t.outcome, t.end = "committed", time.monotonic()
                elif result in bank.ROLLED_BACK:
                    t.outcome = "aborted"
            self.entries.append([append for append, result in zip(appends, results) if result == "08007"])
            return len(self.entries[-1]) >= 5
        with self.accounts.migrating:  # a statement that has waited for a migration is not chained
            self.wait(is_shared, "a shared entry in flight")

    def miss_a_snapshot(self, leader, followers):
        followers[0].kill()
        before = snapshots(leader)
        self.wait(lambda: snapshots(leader) - before, "a snapshot")
        followers[0].start()


@pytest.mark.seconds(1500)
@pytest.mark.parametrize("seconds", [0, pytest.param(300, marks=pytest.mark.long)])
def test_every_read_is_consistent_and_every_node_intact(seconds):
    rng = random.Random(SEED)
    with store_cluster(3, profile="relaxed") as cluster, contextlib.ExitStack() as stack:
        for n in cluster.nodes:
            stack.enter_context(own_disk(n.store, "600M"))
        nodes = cluster.form()
        with contextlib.closing(nodes[0].control()) as c:
            bank.create(c.cursor())
            listappend.create(c.cursor())
        connectors = [n.tcp for n in nodes]
        with bank.Bank(connectors, SEED) as accounts, listappend.Workload(connectors, SEED, 0.15, bank.ROLLED_BACK) as lists:
            faults, end = Faults(cluster, accounts, lists), time.monotonic() + seconds
            kinds = [faults.transfer, faults.crash, faults.lose_quorum, faults.fill_disks, faults.miss_a_snapshot, faults.fail_a_shared_entry]
            due = rng.sample(kinds, len(kinds))  # each fault comes at least once
            while due or time.monotonic() < end:
                faults.wait_progress()
                leader = leader_of(nodes)
                fault = due.pop() if due else rng.choice(kinds)
                print(fault.__name__, dict(accounts.counts))
                fault(leader, rng.sample([n for n in nodes if n is not leader], 2))
            faults.wait_progress()
        assert accounts.faults + lists.unexpected == []
        assert cluster.alive() == nodes
        cluster.assert_recovers()
        for n in nodes:
            with contextlib.closing(n.control()) as c:
                c.cursor().execute("SET mha.read_consistency = stale")  # the node's own copy
                accounts.check(c.cursor())
                final = listappend.final_lists(c.cursor())
                assert listappend.anomaly(lists.history, final) is None
                assert all(len({number in final[key] for key, number in entry}) <= 1 for entry in faults.entries)


def test_an_embedded_store_keeps_nothing_of_a_refused_commit(tmp_path):
    mha4rdb = library.load()
    with own_disk(tmp_path / "a") as disk, mha4rdb.open_store(str(disk)) as store:
        store.execute("CREATE TABLE vm (id INTEGER PRIMARY KEY, version INTEGER, note BLOB)")
        store.execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1300) INSERT INTO vm SELECT i, 10, zeroblob(3900) FROM n")
        with pytest.raises(mha4rdb.Error) as refusal:
            for version in range(11, 40):
                fill(disk)
                store.execute("UPDATE vm SET version = ?", version)
        assert refusal.value.sqlstate == "53100"
        assert [tuple(row) for row in store.execute("SELECT version, count(*) FROM vm GROUP BY 1")] == [(version - 1, 1300)]


def test_an_idle_connection_reads_a_log_that_has_grown_by_several_index_regions():
    with store_cluster(1) as cluster:
        node, = cluster.form()
        with contextlib.closing(node.tcp()) as idle, contextlib.closing(node.tcp()) as reader, contextlib.closing(node.tcp()) as writer:
            for c in idle, reader, writer:
                c.autocommit = True
            reader.cursor().execute("BEGIN READ ONLY; SELECT count(*) FROM t")  # prevents checkpoints
            idle.cursor().execute("SELECT count(*) FROM t")
            for _ in range(3):
                writer.cursor().execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 4200) "
                                        "INSERT INTO t SELECT hex(zeroblob(1900)) FROM n")
            cursor = idle.cursor()
            cursor.execute("SELECT count(*) FROM t")
            assert cursor.fetchall() == [(12601,)]
