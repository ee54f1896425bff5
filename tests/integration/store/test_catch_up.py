"""A follower that returns catches up without receiving much more than it lacks."""

import contextlib
import pathlib
import time

import pytest

from raftfiles import snapshots
from storecluster import store_cluster
from storenode import wait_for

FAILED_SENDS_S = 1  # many heartbeats


def write(n, megabytes):
    n.grant()
    with contextlib.closing(n.control()) as c:
        for _ in range(megabytes):
            c.cursor().execute("INSERT INTO ballast VALUES (randomblob(1000000))")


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
        c.form()[0].do("CREATE TABLE ballast(b BLOB)")
        yield c


@pytest.mark.long
def test_a_short_absence_under_a_new_leader_needs_no_snapshot(cluster):
    first, second, away = cluster.nodes
    write(first, 20)
    wait_for(lambda: all(snapshots(n.store / "raft") for n in cluster.nodes), "the snapshots")
    cluster.assert_recovers()
    away.kill()
    cluster.lead(second)
    cluster.write("meanwhile")
    time.sleep(FAILED_SENDS_S)
    assert bytes_to_catch_up(cluster, second, away) < 10**6


@pytest.mark.long
def test_a_long_log_is_not_sent_again_with_each_heartbeat(cluster):
    first, _, away = cluster.nodes
    write(first, 140)  # the next snapshot is due after as much again
    cluster.assert_recovers()
    away.kill()
    write(first, 100)
    assert bytes_to_catch_up(cluster, first, away) < 8 * 10**8
