"""A disk that fails for as long as a test wants, by the kernel's resource limits. The I/O fault sweep covers brief faults."""
import contextlib
import resource

import pytest

from raftfiles import Application, Failed, flip, open_segments, snapshots
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = NEEDS_STORED


@contextlib.contextmanager
def limited(process, which, value):
    before = resource.prlimit(process.pid, which)
    resource.prlimit(process.pid, which, (value, before[1]))
    yield
    resource.prlimit(process.pid, which, before)


@pytest.mark.parametrize("which, cause", [(resource.RLIMIT_FSIZE, "full"), (resource.RLIMIT_NOFILE, "Too many open files")],
                         ids=["space", "descriptors"])
def test_the_only_node_refuses_writes_serves_reads_and_resumes(tmp_path, which, cause):
    def is_written():
        with contextlib.suppress(Failed):
            app.insert(1)
            return True
        return False

    with Application(tmp_path) as app:
        app.create()
        app.insert(1)
        rows = app.count()
        with limited(app.process, which, 3 if which == resource.RLIMIT_NOFILE else 0):
            with pytest.raises(Failed, match=cause):
                for _ in range(40):
                    app.insert(1, 1 << 20)
                    rows += 1
            for _ in range(5):
                with pytest.raises(Failed, match=cause):
                    app.insert(1, 1 << 20)
            assert app.count() == rows
        wait_for(is_written, "writes to resume")
    with Application(tmp_path) as app:
        app.do("open")
        assert app.count() == rows + 1


def test_a_commit_to_a_deleted_log_file_fails(tmp_path):
    with Application(tmp_path) as app:
        app.create()
        app.insert(3)
        for segment in open_segments(tmp_path / "store/raft"):
            segment.unlink()
        for _ in range(3):
            with pytest.raises(Failed):
                app.insert(1)
        assert app.count() == 3
        app.do("close")


def test_a_leader_that_cannot_write_steps_down_and_comes_back():
    with store_cluster(3) as cluster:
        a, b, c = cluster.form()
        cluster.lead(a)
        with limited(a.process, resource.RLIMIT_FSIZE, 0):
            cluster.write("during")
            wait_for(lambda: leader_of(cluster.nodes) in (b, c), "another leader")
            cluster.write("without it")
        cluster.assert_recovers()
        cluster.kill()
        a.start()
        b.start()
        cluster.write("after the restart")
        cluster.wait_same()


def test_a_leader_replaces_a_snapshot_that_it_cannot_send():
    with store_cluster(2) as cluster:
        a, b = cluster.form(1)
        a.do("CREATE TABLE filler(v)")
        with contextlib.closing(a.control()) as session:
            while len(snapshots(a.store / "raft")) < 2:
                session.cursor().execute("REPLACE INTO filler(rowid, v) VALUES (1, randomblob(1000000))")
        flip(snapshots(a.store / "raft")[-1], 5000)
        cluster.add(b, "standby")
        cluster.wait_same()
