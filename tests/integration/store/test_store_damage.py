"""A member whose Raft files are damaged keeps them aside and copies the store from the others, without voting meanwhile."""
import contextlib
import shutil
import subprocess

import pytest

from raftfiles import closed_segments, snapshots
from storecluster import store_cluster
from storenode import NEEDS_STORED, STORED, leader_of, wait_for

pytestmark = NEEDS_STORED


def overwrite(path, offset=60):
    with open(path, "r+b") as f:
        f.seek(offset)
        f.write(b"damage")


def cut(path):
    with open(path, "r+b") as f:
        f.truncate(path.stat().st_size // 2 + 3)


DAMAGES = {
    "corrupt segment": lambda raft: overwrite(closed_segments(raft)[0]),
    "truncated segment": lambda raft: cut(closed_segments(raft)[0]),
    "missing segments": lambda raft: [p.unlink() for p in closed_segments(raft)],
    "corrupt metadata": lambda raft: overwrite(raft / "metadata1", 0),
}
SNAPSHOT_DAMAGES = {
    "corrupt snapshot": lambda raft: overwrite(snapshots(raft)[-1], 200),
    "truncated snapshot": lambda raft: cut(snapshots(raft)[-1]),
    "corrupt snapshot metadata": lambda raft: overwrite(snapshots(raft)[-1].with_suffix(".meta"), 40),
}


@pytest.fixture(name="cluster")
def three_voters():
    with store_cluster(3) as cluster:
        cluster.form()
        yield cluster


def close_segment(cluster, node):
    """A start closes the open segment; the write opens the next one."""
    node.kill()
    node.start()
    cluster.write(f"w{len(cluster.written)}")
    cluster.wait_same()


def refusal(node):
    done = subprocess.run([STORED, "--config", node.dir / "node.yaml"], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1, done.stderr
    return done.stderr


def assert_rejoins(cluster, node, damage):
    close_segment(cluster, node)
    node.kill()
    damage(node.store / "raft")
    assert f"were moved to {node.store}/raft.damaged.1" in refusal(node)
    assert list((node.store / "raft.damaged.1").glob("metadata*"))
    node.start()
    cluster.write(f"w{len(cluster.written)}")
    cluster.wait_same()
    wait_for(lambda: node.info()["is_voting"] == "t" and "were damaged" in node.detail(), "its vote")
    shutil.rmtree(node.store / "raft.damaged.1")


def test_a_damaged_node_rejoins(cluster):
    for number, damage in enumerate(DAMAGES.values()):
        assert_rejoins(cluster, cluster.nodes[number % 3], damage)


def test_files_deleted_under_a_running_node_are_reported(cluster):
    node = cluster.nodes[1]
    wait_for(lambda: node.info()["is_voting"] == "t" and '"member"' in (node.store / "node.json").read_text(), "its vote")
    (node.store / "raft").rename(node.store / "gone")
    wait_for(lambda: node.state() == "damaged" and "only in memory" in node.detail(), "the report")
    node.kill()
    node.start()
    cluster.write("after")
    cluster.wait_same()
    wait_for(lambda: node.state() == "ok", "its recovery")


@pytest.mark.long
def test_a_node_with_a_damaged_snapshot_uses_its_log_or_rejoins(cluster):
    def has_snapshots():
        leader = leader_of(cluster.nodes)
        leader.grant()
        with contextlib.closing(leader.control()) as session:
            session.cursor().execute("CREATE TABLE IF NOT EXISTS filler(v)")
            for _ in range(100):
                session.cursor().execute("INSERT INTO filler VALUES (random())")
        return all(list((n.store / "raft").glob("snapshot-*.meta")) for n in cluster.nodes)

    wait_for(has_snapshots, "every node to take a snapshot", 300)
    for node, damage in zip(cluster.nodes, SNAPSHOT_DAMAGES.values()):
        node.kill()
        node.snapshot()
        damage(node.store / "raft")
        node.start()
        cluster.wait_same()
        assert list((node.store / "raft").glob("damaged-snapshot-*")) and not list(node.store.glob("raft.damaged*"))
        node.kill()
        node.restore()
        node.start()
        assert_rejoins(cluster, node, lambda raft: (damage(raft), closed_segments(raft)[0].unlink()))


def test_a_node_without_its_files_elects_no_leader_that_lacks_a_write(cluster):
    a, b, c = cluster.nodes
    cluster.lead(a)
    wait_for(lambda: '"member"' in (b.store / "node.json").read_text(), "n2 to record its membership")
    c.kill()
    cluster.write("precious")
    cluster.kill()
    shutil.rmtree(b.store / "raft")
    (b.store / "marks.json").unlink()
    b.start()
    c.start()
    cluster.assert_no_leader()
    wait_for(lambda: b.state() == "damaged" and "mhad recover" in b.detail(), "the reason")
    assert b.info()["is_voting"] == "f"

    b.kill()
    done = subprocess.run([STORED, "recover", "--config", b.dir / "node.yaml", "--yes-i-know-the-cluster", "lab"],
                          capture_output=True, text=True, check=False)
    assert done.returncode != 0 and "has no copy of the store" in done.stderr
    b.start()
    a.start()
    cluster.assert_recovers()


def test_the_only_copy_stays_in_place():
    with store_cluster(1) as cluster:
        node, = cluster.form()
        close_segment(cluster, node)
        node.kill()
        overwrite(closed_segments(node.store / "raft")[0])
        assert "no other node has a copy: restore it from a backup" in refusal(node)
        assert closed_segments(node.store / "raft") and not list(node.store.glob("raft.damaged*"))


@pytest.mark.parametrize("count", [1, 3])
def test_nodes_that_are_all_damaged_are_repaired(count):
    """Each loses another part of its log, and the longest remainder wins."""
    with store_cluster(count) as cluster:
        cluster.form()
        for node in cluster.nodes:
            cluster.write(f"bad on {node.name}")
        cluster.write("lost")
        cluster.wait_same()
        cluster.kill()
        for node in cluster.nodes:
            text = f"bad on {node.name}".encode()
            path = next(p for p in sorted((node.store / "raft").iterdir()) if text in p.read_bytes())
            overwrite(path, path.read_bytes().index(text))
            subprocess.run([STORED, "repair", "--config", node.dir / "node.yaml", "--apply"], check=True)
            node.start()
        del cluster.written[-2:]
        cluster.assert_recovers()
