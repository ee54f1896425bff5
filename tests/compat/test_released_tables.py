"""What one release has stored, under the other's rules for tables and text."""
import subprocess

import pytest

import released
from sqlreference import answer
from storecluster import store_cluster
from storenode import BIN, STORED, create, wait_for

pytestmark = [pytest.mark.long, pytest.mark.seconds(3600)]


def old_store():
    return released.programs_of(released.PREVIOUS) / "mha-stored"


def restart(node, program):
    node.stop()
    node.command = [program]
    node.start()
    wait_for(lambda: node.info()["is_leader"] == "t", "the node to lead")
    node.grant()


def test_a_protected_store_goes_back_and_returns():
    with store_cluster(1, profile="relaxed") as cluster:
        node, = cluster.nodes
        node.start()
        create(node, profile="relaxed")
        node.grant()
        assert node.psql("-c", "CREATE TABLE vm (cpus int)").stderr == ""
        for program, sqlstate in ((old_store(), None), (STORED, "42501")):
            restart(node, program)
            with node.pg3(options="-c mha.dialect=sqlite") as c:
                assert answer(c, "INSERT INTO vm VALUES (1)").sqlstate == sqlstate


def test_names_that_are_not_utf8_are_exported_and_renamed():
    with store_cluster(1, profile="relaxed") as cluster:
        cluster.nodes[0].command = [old_store()]
        node, = cluster.form()
        with node.pg3() as c:
            c.pgconn.exec_(b"""CREATE TABLE "caf\xe9" (th\xe9 text DEFAULT '\xe9'); INSERT INTO "caf\xe9" DEFAULT VALUES""")
        restart(node, STORED)
        dump = subprocess.check_output([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), "store", "export", "-"], timeout=60)
        assert b'INSERT INTO "caf\xe9"' in dump
        with node.pg3() as c:
            c.pgconn.exec_(b'ALTER TABLE "caf\xe9" RENAME TO cafe; ALTER TABLE cafe RENAME th\xe9 TO tea')
            assert answer(c, "SELECT hex(tea) FROM cafe").rows == [[b"E9"]]
