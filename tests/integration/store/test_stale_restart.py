"""After a restart, a node's stale reads show at least what they had shown before, or fail with 57P03 (docs/sql.md)."""
import contextlib
import json
import shutil
import threading
import time

import psycopg2
import psycopg2.errors
import pytest

from library import load
from raftfiles import snapshots
from stall import frozen
from storecluster import fill, own_disk, store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for
from volume import Volume

pytestmark = NEEDS_STORED


@pytest.fixture
def cluster():
    """Three voters, and n4, which does not vote. Each has a snapshot that is older than its counter."""
    with store_cluster(4, profile="default") as c:
        first = c.form(3)[0]
        c.add(c.nodes[3], "standby")
        c.lead(first)
        c.write("second")
        first.do("CREATE TABLE counter (n INTEGER); INSERT INTO counter VALUES (0)")
        with contextlib.closing(first.control()) as session:
            while not all(snapshots(n.store / "raft") for n in c.nodes):
                session.cursor().execute("UPDATE counter SET n = n + 1")
        yield c


def stale(node, sql="SELECT n FROM counter", database="config"):
    with contextlib.closing(psycopg2.connect(host=str(node.run), port=node.port, dbname=database, user="root")) as session:
        session.autocommit = True
        cursor = session.cursor()
        cursor.execute("SET mha.read_consistency = 'stale'")
        cursor.execute(sql)
        return cursor.fetchone()[0]


def raise_counter(cluster):
    """Returns its new value, once every running node shows it."""
    [(value,)] = leader_of(cluster.nodes).do("UPDATE counter SET n = n + 1 RETURNING n")
    for n in cluster.alive():
        wait_for(lambda: stale(n) == value, f"{n.name} to show {value}")
    return value


@contextlib.contextmanager
def counting(leader):
    """Writes until the leader stops."""
    def count():
        with contextlib.suppress(psycopg2.Error), contextlib.closing(leader.control()) as session:
            while True:
                session.cursor().execute("UPDATE counter SET n = n + 1")
    thread = threading.Thread(target=count, daemon=True)
    thread.start()
    yield
    thread.join()


def first_answer(node):
    """Asks without a pause, so as to see each state of a node that catches up."""
    end = time.monotonic() + 60
    while time.monotonic() < end:
        with contextlib.suppress(psycopg2.errors.CannotConnectNow):
            return stale(node)
    raise AssertionError(f"{node.name} has not caught up")


def test_each_node_alone_serves_what_it_showed_before_a_clean_stop(cluster):
    shown = {}
    with counting(cluster.nodes[0]):
        time.sleep(0.3)
        for n in reversed(cluster.nodes):
            shown[n] = stale(n)
            n.stop()
    for n in cluster.nodes:
        for _ in range(2):
            n.start()
            assert stale(n) >= shown[n], n.name
            with load().connect(f"hosts={n.address}:{n.port} user=app timeout=60000") as db:
                assert db.read(load().ANY_AGE, "SELECT n FROM counter")[0][0] >= shown[n]
            n.stop()


def test_a_stale_read_after_a_restart_shows_no_uncommitted_write(cluster):
    leader = cluster.nodes[0]
    value = raise_counter(cluster)
    for n in cluster.nodes[1:]:
        n.kill()
    with pytest.raises(psycopg2.Error):
        leader.do("UPDATE counter SET n = -1")
    leader.stop()
    leader.start()
    assert stale(leader) == value
    leader.kill()
    leader.start()
    assert stale(leader) == value


@pytest.mark.parametrize("role", ["leader", "follower", "cut-off leader"])
def test_a_node_that_loses_power_during_writes_serves_what_it_showed(role):
    with store_cluster(3, profile="default") as cluster, contextlib.ExitStack() as stack:
        leader = cluster.nodes[0]
        node = cluster.nodes[1] if role == "follower" else leader
        disk = Volume(str(node.dir / "state"), "200M")
        stack.callback(disk.remove, lazy=True)
        cluster.form()
        cluster.lead(leader)
        cluster.write("second")
        leader.do("CREATE TABLE counter (n INTEGER); INSERT INTO counter VALUES (0)")
        with counting(leader):
            shown = wait_for(lambda: stale(node), "the first counts")
            if role == "cut-off leader":
                for n in cluster.nodes[1:]:
                    n.kill()
                with pytest.raises(psycopg2.Error):
                    leader.do("UPDATE counter SET n = 1000000000")
            else:  # a new copy has just been shown, so the periodic save cannot have covered it
                shown = wait_for(lambda: (count := stale(node)) > shown and count, "a newer copy")
            disk.shut_down()
            cluster.kill()
        disk.mount_again()
        node.start()
        assert shown <= stale(node) < 1000000000


def test_a_node_with_a_full_disk_shows_nothing_that_it_could_not_record():
    with store_cluster(3, profile="default") as cluster, own_disk(cluster.nodes[2].store) as disk:
        node = cluster.form()[2]
        fill(disk)
        cluster.write("second")
        with pytest.raises(psycopg2.errors.CannotConnectNow, match="too full"):
            while node.rows() == ["first"]:
                pass
        (disk / "ballast").unlink()
        cluster.wait_same()


@pytest.mark.parametrize("end", ["crash", "stop of 0.5.0"])
def test_each_node_of_a_quiet_store_serves_what_it_showed_before(cluster, end):
    value = raise_counter(cluster)
    committed = int(cluster.nodes[0].info()["committed_index"])
    for n in cluster.nodes:
        wait_for(lambda: n.marks()["history"][-1]["last"] >= committed, f"{n.name} to save its marks")
    for n in reversed(cluster.nodes):
        if end == "crash":
            n.kill()
        else:
            n.stop()
            (n.store / "marks.json").write_text(json.dumps({k: v for k, v in n.marks().items() if k != "covers_reads"}))
    for n in cluster.nodes:
        n.start()
        assert stale(n) == value, n.name
        n.stop()


@pytest.mark.parametrize("loss", ["the marks", "the log"])
def test_a_node_that_cannot_tell_what_it_showed_refuses_until_it_has_caught_up(cluster, loss):
    node = cluster.nodes[2]
    value = raise_counter(cluster)
    cluster.kill()
    if loss == "the log":
        shutil.rmtree(node.store / "raft")
    else:
        (node.store / "marks.json").unlink()
    for _ in range(2):
        node.start()
        for database in "config", "mha":
            with pytest.raises(psycopg2.errors.CannotConnectNow, match="caught up with a leader"):
                stale(node, "SELECT count(*) FROM sqlite_schema", database)
        node.stop()
    for n in node, *cluster.nodes[:2]:
        n.start()
    assert first_answer(node) == value


def test_a_leader_shows_no_commit_that_its_own_disk_lacks():
    """A power failure would take the commit from this node, and leave no trace of it."""
    with store_cluster(3, profile="relaxed") as cluster, contextlib.ExitStack() as stack:
        leader = cluster.nodes[0]
        (leader.dir / "device").mkdir()
        stack.callback(Volume(str(leader.dir / "device"), "300M").remove, lazy=True)
        (leader.dir / "state.volume").symlink_to("device/image")
        stack.callback(Volume(str(leader.dir / "state"), "200M", journal=False).remove, lazy=True)
        cluster.form()
        cluster.lead(leader)
        cluster.write("second")
        with frozen([str(leader.dir / "device")], 60, 0):
            cluster.write("on the followers only")
            time.sleep(1)  # until the copy of the last stale read has expired
            with pytest.raises(psycopg2.errors.CannotConnectNow, match="not on its disk"):
                leader.rows()
        cluster.wait_same()


def test_a_sole_voter_with_a_full_disk_serves_stale_reads():
    with store_cluster(1, profile="default") as cluster, own_disk(cluster.nodes[0].store) as disk:
        [node] = cluster.form()
        fill(disk)
        cluster.write("second")
        cluster.wait_same()
        node.kill()
        (disk / "ballast").unlink()
        node.start()
        assert node.rows() == cluster.written


def test_an_embedded_store_shows_its_last_commit_at_once(tmp_path):
    mha = load()
    with mha.open_store(tmp_path, "timeout=60000") as db:
        db.execute("CREATE TABLE counter AS SELECT 0 AS n")
        for _ in range(300):
            db.execute("UPDATE counter SET n = n + 1")
    with mha.open_store(tmp_path, "timeout=60000") as db:
        assert db.read(mha.ANY_AGE, "SELECT n FROM counter") == [(300,)]
