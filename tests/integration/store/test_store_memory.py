"""Statements, commits and restores that would exhaust the memory of a host or cgroup are refused."""
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import psycopg2
import pytest

import raftfiles
from storecluster import store_cluster
from storenode import NEEDS_STORED, STORED, wait_for
from test_restore_in_place import restore, save

pytestmark = [NEEDS_STORED, pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")]

# With cgroup v2, a test cannot limit a group below its own. A unit test covers that version's files.
OWN_V1 = re.findall(r":memory:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
CGROUPS = [path for path in ("/sys/fs/cgroup/memory" + own for own in OWN_V1) if os.access(path, os.W_OK)]


def report(megabytes):
    return "SELECT length(max(%s))" % ", ".join(f"zeroblob({3_000_000 + i}) || ''" for i in range(megabytes // 3))


def fill(megabytes):
    return f"WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {megabytes * 10}) INSERT INTO t SELECT zeroblob(100000) FROM n"


def offer(directory, megabytes):
    """Returns the words that run a command on a host with so much available memory. Another call changes the amount."""
    (directory / "meminfo").write_text(f"MemAvailable: {megabytes * 1024} kB\n")
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/meminfo && exec "$@"', directory / "meminfo"]


@pytest.fixture(name="limited", params=[None, *CGROUPS], ids=lambda parent: "cgroup" if parent else "host")
def command_with_200_megabytes(request, tmp_path):
    if request.param is None:
        yield offer(tmp_path, 200)
        return
    outer = pathlib.Path(tempfile.mkdtemp(prefix="mha-", dir=request.param))
    (outer / "memory.limit_in_bytes").write_text("200M")
    (outer / "inner").mkdir()
    yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', outer / "inner/cgroup.procs"]
    for group in outer / "inner", outer:
        wait_for(lambda g=group: g.rmdir() is None, "the cgroup to be empty")


def test_large_reads_and_writes_are_refused_and_smaller_ones_work(limited):
    with store_cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.nodes[0].command = [*limited, STORED]
        node, = cluster.form()
        for running in [pool.submit(node.do, report(300)) for _ in range(3)]:
            assert "available to the node" in str(running.exception())
        for sql in fill(62), f"BEGIN; {'; '.join([fill(2)] * 31)}; COMMIT":
            with pytest.raises(psycopg2.errors.ProgramLimitExceeded, match="available to the node"):
                node.do(sql)
        assert node.rows() == ["first"]
        node.do(report(9))
        node.do(fill(5))
        assert node.do("PRAGMA integrity_check") == [("ok",)]


def test_an_embedded_store_has_the_same_limit(limited, tmp_path):
    done = subprocess.run([*limited, sys.executable, raftfiles.__file__, tmp_path / "app"], input=f"open\n{report(300)}\n{report(9)}\nclose\n",
                          capture_output=True, text=True, check=True)
    _, large, small, _ = done.stdout.splitlines()
    assert "available to the node" in large and small.startswith("0")


@pytest.mark.long
def test_a_restore_needs_memory_on_every_node():
    with store_cluster(2, profile="relaxed") as cluster:
        for node in cluster.nodes:
            node.command = [*offer(node.dir, 60), STORED]
        leader, follower = cluster.form()
        offer(leader.dir, 1000)
        leader.do(fill(20))
        path = save(leader)
        leader.do("DELETE FROM t WHERE v = 'first'")
        restore(leader, path)  # changes few pages
        leader.do("DELETE FROM t WHERE v <> 'first'")
        for megabytes, name in (60, "this node"), (1000, follower.name):
            offer(leader.dir, megabytes)
            with pytest.raises(psycopg2.Error, match=f"only 60 MB are available on {name}"):
                restore(leader, path)
            cluster.write(name)
            cluster.wait_same()
        offer(follower.dir, 1000)
        wait_for(lambda: restore(leader, path) is None, "the follower to report its memory")
        assert int(leader.do("SELECT count(*) FROM t")[0][0]) == 201
