"""The previous release's node, shell and library beside a cluster that this build has created."""

import contextlib
import subprocess
import sys

import pytest

import released
from lab import wait_for
from loopback import BIN, Node
from storecluster import store_cluster
from storenode import create

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600)]

WRITE = """
import sys, mha4rdb
with mha4rdb.connect(sys.argv[1]) as db:
    db.execute("CREATE TABLE IF NOT EXISTS t (n integer)")
    db.execute("INSERT INTO t VALUES ($1)", 1)
"""


def test_an_old_node_serves_the_dialect_and_cannot_choose_one(tmp_path_factory):
    old, base = released.programs_of(released.PREVIOUS), tmp_path_factory.mktemp("d")
    with contextlib.ExitStack() as stack:
        def start(number, programs):
            node = Node(base, number, 30500 + 10 * number, programs=programs)
            stack.callback(node.stop)
            return node
        first, joined, alone = start(1, BIN), start(2, old), start(3, old)
        first.init()
        assert joined.join(first.invite("n2")).returncode == 0
        assert "postgresql" in wait_for("an answer", lambda: joined.shell("sql", "-c", "SHOW mha.dialect", check=False).stdout)
        alone.programs = BIN
        assert "ALTER DATABASE" in alone.shell("-y", "cluster", "init", "--dialect", "postgresql", check=False).stderr


def test_the_old_library_needs_the_sqlite_dialect_only_for_certain_commits():
    env = {"MHA_LIB": str(released.programs_of(released.PREVIOUS).parent / "lib/libmha4rdb.so.0"), "PYTHONPATH": str(released.previous_examples())}
    with store_cluster(1, profile="relaxed") as cluster:
        node, = cluster.nodes
        node.start()
        create(node, profile="relaxed")
        node.grant()

        def write(options):
            return subprocess.run([sys.executable, "-c", WRITE, f"hosts={node.address}:{node.port} user=app {options}"], env=env, text=True,
                                  capture_output=True, check=False)
        assert write("").returncode == 0
        refused = write("commit=certain").stderr
        assert "could not create table client_commit" in refused
        assert node.psql("-c", "DROP TABLE t", "-c", "CREATE USER app", "-c", "ALTER ROLE app SET mha.dialect = 'sqlite'").stderr == ""
        assert write("commit=certain").stderr == ""
