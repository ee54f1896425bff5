"""A full disk is an ordinary event: clients get SQLSTATE 53100, reads go on, and writes resume when there is space."""
import contextlib
import os

import psycopg2
import pytest

import library
from storecluster import fill, own_disk, store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = [NEEDS_STORED, pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")]

CREATE = "CREATE TABLE big (id INTEGER PRIMARY KEY, v BLOB)"
INSERT = "INSERT INTO big (v) VALUES (randomblob(300000))"
ROWS_MAX = 120  # more than fit into the log files that are allocated ahead


@contextlib.contextmanager
def small_cluster(count):
    with store_cluster(count) as cluster, contextlib.ExitStack() as stack:
        for node in cluster.nodes:
            stack.enter_context(own_disk(node.store))
        cluster.form()
        cluster.lead(cluster.nodes[0])
        assert attempt(cluster, CREATE) is None
        yield cluster


def attempt(cluster, sql):
    """The SQLSTATE, or None."""
    leader = leader_of(cluster.nodes)
    leader.grant()
    try:
        leader.do(sql)
    except psycopg2.Error as error:
        return error.pgcode
    return None


def count_rows(cluster):
    def count():
        leader = leader_of(cluster.nodes)
        leader.grant()
        return leader.do("SELECT count(*) FROM big")
    return int(wait_for(count, "a read")[0][0])


@pytest.mark.parametrize("count,full", [(1, "n1"), *(pytest.param(3, names, marks=pytest.mark.long) for names in ("n1 n2 n3", "n2 n3", "n1 n2"))])
def test_without_space_on_a_majority_commits_are_refused_until_there_is_some(count, full):
    with small_cluster(count) as cluster:
        nodes = [node for node in cluster.nodes if node.name in full]
        rows, state = -1, None
        while state is None and rows < ROWS_MAX:
            for node in nodes:
                fill(node.store)
            rows, state = rows + 1, attempt(cluster, INSERT)
        assert state == "53100"
        wait_for(lambda: {node.state() for node in nodes} == {"disk_full"}, "the reports")
        assert attempt(cluster, f"BEGIN; {INSERT}; {INSERT}; COMMIT") == "53100"
        assert count_rows(cluster) == rows
        for node in nodes:
            (node.store / "ballast").unlink()
        cluster.write("with space")
        wait_for(lambda: {node.state() for node in nodes} == {"ok"}, "the end of the reports")
        cluster.kill()
        for node in cluster.nodes:
            node.start()
        cluster.assert_recovers()
        assert count_rows(cluster) == rows


@pytest.mark.long
def test_a_commit_that_is_larger_than_the_free_space_is_refused():
    with small_cluster(3) as cluster:
        for node in cluster.nodes:
            fill(node.store)
        assert attempt(cluster, "INSERT INTO big (v) VALUES (randomblob(12000000))") == "53100"
        cluster.write("a small one fits")
        assert count_rows(cluster) == 0


@pytest.mark.long
def test_a_full_leader_hands_over_while_its_log_still_works():
    with small_cluster(3) as cluster:
        first = cluster.nodes[0]
        for _ in range(30):  # a little more than one log file
            fill(first.store)
            attempt(cluster, INSERT)
        wait_for(lambda: leader_of(cluster.nodes) is not first and first.state() == "disk_full", "another leader")
        cluster.write("goes on")
        cluster.wait_same()
        (first.store / "ballast").unlink()
        cluster.assert_recovers()


def test_a_failed_write_is_reported_until_the_disk_works_even_without_another_commit():
    with store_cluster(1) as cluster:
        node, = cluster.form()
        obstacle = node.store / "marks.json.new"
        wait_for(lambda: obstacle.mkdir() is None, "a moment between two writes")
        cluster.write("second")
        wait_for(lambda: node.state() == "disk_error", "the report")
        obstacle.rmdir()
        cluster.wait_marks()
        wait_for(lambda: node.state() == "ok", "the end of the report")


def test_a_full_disk_is_named_while_the_log_still_has_allocated_space():
    with small_cluster(1) as cluster:
        node, = cluster.nodes

        def state_after_a_write():
            fill(node.store)
            attempt(cluster, "INSERT INTO big (v) VALUES (x'00')")
            return node.state() != "ok" and node.state()
        assert wait_for(state_after_a_write, "the report") == "disk_full"


def test_an_embedded_store_reports_53100_and_resumes(tmp_path):
    mha4rdb = library.load()
    with own_disk(tmp_path / "a") as disk:
        with mha4rdb.open_store(str(disk)) as store:
            store.execute(CREATE)
            with pytest.raises(mha4rdb.Error) as refusal:
                for rows in range(ROWS_MAX):
                    fill(disk)
                    store.execute(INSERT)
            assert refusal.value.sqlstate == "53100"
            assert store.execute("SELECT count(*) FROM big")[0][0] == rows
            (disk / "ballast").unlink()
            store.execute(INSERT)
        with mha4rdb.open_store(str(disk)) as store:
            assert store.execute("SELECT count(*) FROM big")[0][0] == rows + 1
