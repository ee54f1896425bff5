"""The previous release would enforce no lease, history or privilege on a table, so the first use of each needs every node upgraded."""

import psycopg
import pytest

import released
from storecluster import store_cluster
from storenode import STORED

pytestmark = [pytest.mark.long, pytest.mark.seconds(1800)]

FIRST_USES = {19: "GRANT SELECT ON vm TO scheduler", 17: "CALL mha_lease_acquire('scheduler', 'n1', 60000)", 18: "ALTER TABLE vm ENABLE HISTORY"}


def as_root(node, database):
    return psycopg.connect(host=str(node.run), port=node.port, dbname=database, user="root", autocommit=True)


def versions(node):
    with as_root(node, "mha") as c:
        return {int(version) for version, in c.execute("SELECT version FROM schema_version WHERE version > 13")}


@pytest.mark.parametrize("old_index", [0, 2], ids=["leader", "follower"])
def test_the_first_use_needs_every_node_and_has_its_own_record(old_index):
    with store_cluster(3, profile="relaxed") as cluster:
        old = cluster.nodes[old_index]
        old.command = [released.programs_of(released.PREVIOUS) / "mha-stored"]
        node = cluster.form()[1]
        with as_root(node, "config") as c:
            c.execute("CREATE TABLE vm (id integer PRIMARY KEY)")
            c.execute("CREATE USER scheduler PASSWORD 'secret'")
            for sql in FIRST_USES.values():
                with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match=f"{old.name} runs an older release"):
                    c.execute(sql)
            c.execute("INSERT INTO vm VALUES (1)")
        assert versions(node) == set()

        old.stop()
        old.command = [STORED]
        old.start()
        cluster.write("upgraded")
        with as_root(node, "config") as c:
            for count, sql in enumerate(FIRST_USES.values(), 1):
                c.execute(sql)
                assert versions(node) == set(list(FIRST_USES)[:count])
