"""Running stores compare their data and reread their files (docs/adr/0053)."""
import contextlib
import os
import shutil
import struct
import time

import pytest

from raftfiles import Application, batches, closed_segments, flip, open_segments, overwrite, snapshots
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = NEEDS_STORED


# --- copies that differ ---

def checksum(data):
    """dqlite's CRC-32: not reflected, and starting at 0."""
    crc = 0
    for byte in data:
        crc ^= byte << 24
        for _ in range(8):
            crc = (crc << 1) ^ (0x104C11DB7 if crc >> 31 else 0)
    return crc


def falsify(node, old, new):
    """Changes a value in the log of a stopped node, as bad memory would have before the checksum was computed."""
    raft = node.store / "raft"
    for path in closed_segments(raft) + open_segments(raft):
        content = path.read_bytes()
        for offset, end, count in batches(path):
            start = offset + 16 + 16 * count
            if old in content[start:end]:
                data = content[start:end].replace(old, new)
                overwrite(path, start, data)
                overwrite(path, offset + 4, struct.pack("<I", checksum(data)))


def kept(node):
    return sorted(path.name for path in node.store.glob("raft.damaged.*"))


def assert_replaced(cluster, node, wrong):
    wait_for(lambda: not node.is_alive(), f"{node.name} to exit")
    assert "differed from that of the majority" in node.log_text()
    assert any(wrong in path.read_bytes() for path in (node.store / "raft.damaged.1").iterdir())
    node.start()
    cluster.assert_recovers()
    assert [n for n in cluster.nodes if kept(n)] == [node]


def test_a_leader_with_other_data_is_replaced_only_when_a_majority_agrees():
    with store_cluster(3) as cluster:
        a, b, c = cluster.form()
        cluster.write("genuine")
        cluster.wait_marks()
        cluster.kill()
        falsify(a, b"genuine", b"altered")
        a.start()
        b.start()
        cluster.lead(a)
        wait_for(lambda: a.state() == b.state() == "disputed", "both to report it")
        assert "differs from that of n2" in a.detail()
        assert (a.rows(), b.rows(), kept(a), kept(b)) == (["first", "altered"], ["first", "genuine"], [], [])
        c.start()
        assert_replaced(cluster, a, b"altered")


@pytest.mark.long
def test_a_wrong_copy_stays_out_until_there_is_room_to_keep_it():
    with store_cluster(3) as cluster:
        _, _, c = cluster.form()
        cluster.write("genuine")
        cluster.wait_marks()
        c.kill()
        falsify(c, b"genuine", b"altered")
        for number in 1, 2, 3:
            (c.store / f"raft.damaged.{number}").mkdir()
        c.start()
        wait_for(lambda: c.state() == "damaged" and "delete raft.damaged.*" in c.detail(), "the reason")
        cluster.write("without n3")
        assert c.info()["is_voting"] == "f"
        (c.store / "raft.damaged.1").rmdir()
        assert_replaced(cluster, c, b"altered")


@pytest.mark.long
def test_no_alarm_while_data_shrinks_and_grows_and_nodes_restart():
    """Each restart causes a comparison. n1 runs throughout, so it also rereads its files under load."""
    statements = ["CREATE TABLE IF NOT EXISTS big(v)", *["INSERT INTO big VALUES (randomblob(150000))"] * 20, "DELETE FROM big WHERE rowid % 3",
                  *["INSERT INTO big VALUES (random())"] * 150, "BEGIN; INSERT INTO big VALUES (zeroblob(900000)); DELETE FROM big; COMMIT",
                  "BEGIN; INSERT INTO big VALUES (zeroblob(900000)); ROLLBACK", "DROP TABLE big", "VACUUM"]

    def work():
        leader = leader_of(cluster.nodes)
        leader.grant()
        leader.do("CALL mha_migrate()")
        with contextlib.closing(leader.control()) as session:
            for sql in statements:
                session.cursor().execute(sql)
        return True

    with store_cluster(3) as cluster:
        nodes = cluster.form()
        for step in range(12):
            node = nodes[1 + step % 2]
            node.kill()
            if step % 4 == 3:
                shutil.rmtree(node.store / "raft")
            wait_for(work, "the statements to run")
            node.start()
            end = time.monotonic() + 3
            while time.monotonic() < end:
                wait_for(work, "the statements to run")
            cluster.write(f"step {step}")
            cluster.wait_same()
            wait_for(lambda: {n.state() for n in nodes} == {"ok"}, "every node to vote")
            cluster.lead(nodes[step % 3])
        assert [n.name for n in nodes if kept(n) or "differ" in n.log_text() or "from memory" in n.log_text()] == []


# --- damaged files ---

def remove_all(raft):
    for path in raft.iterdir():
        path.unlink()


def flip_last_write(raft):
    path = open_segments(raft)[0]
    flip(path, batches(path)[-1][1] - 100)


DAMAGES = {
    "closed segment": lambda raft: flip(closed_segments(raft)[-1], 100),
    "missing segment": lambda raft: closed_segments(raft)[-1].unlink(),
    "open segment": lambda raft: flip(open_segments(raft)[0], 100),
    "last write": flip_last_write,
    "truncated open segment": lambda raft: os.truncate(open_segments(raft)[0], 5000),
    "snapshot": lambda raft: flip(snapshots(raft)[-1], 1000),
    "missing snapshot": lambda raft: snapshots(raft)[-1].unlink(),
    "term": lambda raft: [flip(path, 16) for path in raft.glob("metadata?")],
    "empty metadata": lambda raft: [os.truncate(path, 0) for path in raft.glob("metadata?")],
    "all files": remove_all,
}


@pytest.fixture(scope="module", name="template")
def store_with_a_snapshot(tmp_path_factory):
    directory = tmp_path_factory.mktemp("scrub") / "a"
    with Application(directory) as app:
        app.create()
        app.insert(220)
        wait_for(lambda: snapshots(directory / "store/raft"), "a snapshot")
        app.do("close")
    assert not list(directory.glob("store/raft.damaged.*"))
    return directory


@pytest.fixture(name="app")
def open_copy(template, tmp_path):
    with Application(shutil.copytree(template, tmp_path / "a")) as app:
        app.do("open")
        app.insert(5)
        yield app


@pytest.mark.parametrize("damage", DAMAGES)
def test_an_embedded_store_saves_itself_when_it_is_closed(app, damage):
    DAMAGES[damage](app.directory / "store/raft")
    app.do("close")
    assert (app.directory / "store/raft.damaged.1").is_dir()
    app.do("open")
    assert app.count() == 225
    app.insert(1)
    app.do("close")
    assert not list(app.directory.glob("store/raft/damaged-*")) and not (app.directory / "store/raft.damaged.2").exists()


def test_a_directory_that_has_taken_the_place_of_an_open_one_is_not_repaired(app, template):
    app.directory.rename(app.directory.with_name("b"))
    shutil.copytree(template, app.directory)
    app.do("close")
    assert not list(app.directory.glob("store/raft.damaged.*"))


def test_the_identity_is_saved_too(app):
    (app.directory / "store/node.json").write_text("")
    app.do("close")
    app.do("open")
    assert app.count() == 225


@pytest.mark.parametrize("count", [1, pytest.param(3, marks=pytest.mark.long)])
def test_running_nodes_rewrite_their_files_and_keep_the_damaged_ones(count):
    with store_cluster(count) as cluster:
        nodes = cluster.form()
        damaged = {}
        for node in nodes:
            path = open_segments(node.store / "raft")[0]
            flip(path, 60)
            damaged[node.store / "raft.damaged.1" / path.name] = path.read_bytes()[:64]
            for spare in open_segments(node.store / "raft")[1:]:
                spare.unlink()
        for node in nodes:
            wait_for(lambda n=node: n.state() == "ok" and "have been rewritten from memory" in n.detail(), "the repair")
        assert {path: path.read_bytes()[:64] for path in damaged} == damaged
        cluster.write("after")
        cluster.kill()
        for node in nodes:
            node.start()
        cluster.assert_recovers()
