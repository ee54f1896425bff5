"""A follower that returns catches up, wherever its own log and the leader's begin."""

import contextlib
import pathlib
import time

import pytest

from storecluster import store_cluster
from storenode import wait_for

FAILED_SENDS_S = 1  # many heartbeats


def snapshot_index(n):
    return max((int(path.name.split("-")[2]) for path in (n.store / "raft").glob("snapshot-*.meta")), default=0)


def write(n, count, sql="UPDATE counter SET n = n + 1"):
    n.grant()
    with contextlib.closing(n.control()) as c:
        for _ in range(count):
            c.cursor().execute(sql)


def bytes_written(n):
    return int(pathlib.Path(f"/proc/{n.process.pid}/io").read_text(encoding="ascii").split()[3])


def bytes_to_catch_up(cluster, leader, away):
    """The second entry is queued behind everything that the leader sent before the first was confirmed."""
    before = bytes_written(leader)
    away.start()
    for value in ("back", "behind all copies"):
        cluster.write(value)
        wait_for(lambda: away.info()["committed_index"] == leader.info()["committed_index"], "the follower to catch up")
    written = bytes_written(leader) - before
    cluster.wait_same()
    return written


@pytest.fixture
def cluster():
    with store_cluster(3, profile="default") as c:
        first = c.form()[0]
        first.do("CREATE TABLE counter AS SELECT 0 AS n")
        yield c


@pytest.mark.long
def test_a_log_that_begins_after_the_new_leaders_snapshot(cluster):
    first, second, away = cluster.nodes
    away.kill()
    while min(map(snapshot_index, (first, second))) < 2000:  # each node has its own interval
        write(first, 50)
    older, newer = sorted((first, second), key=snapshot_index)
    cluster.lead(newer)
    away.start()
    cluster.write("after the snapshot")
    cluster.wait_same()
    assert snapshot_index(away) == snapshot_index(newer)
    away.kill()
    cluster.lead(older)
    time.sleep(FAILED_SENDS_S)
    away.start()
    cluster.assert_recovers()


@pytest.mark.long
def test_a_short_absence_under_a_new_leader_needs_no_snapshot(cluster):
    first, second, away = cluster.nodes
    first.do("CREATE TABLE ballast(b BLOB)")
    write(first, 20, "INSERT INTO ballast VALUES (randomblob(1000000))")
    wait_for(lambda: all(map(snapshot_index, cluster.nodes)), "the snapshots")
    cluster.assert_recovers()
    away.kill()
    cluster.lead(second)
    cluster.write("meanwhile")
    time.sleep(FAILED_SENDS_S)
    assert bytes_to_catch_up(cluster, second, away) < 10**6


@pytest.mark.long
def test_a_long_log_is_not_sent_again_with_each_heartbeat(cluster):
    first, _, away = cluster.nodes
    first.do("CREATE TABLE ballast(b BLOB)")
    write(first, 140, "INSERT INTO ballast VALUES (randomblob(1000000))")  # the next snapshot is due after as much again
    cluster.assert_recovers()
    away.kill()
    write(first, 100, "INSERT INTO ballast VALUES (randomblob(1000000))")
    assert bytes_to_catch_up(cluster, first, away) < 8 * 10**8
