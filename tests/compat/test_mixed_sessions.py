"""Advisory locks and notifications between a released node and a current one."""

import pytest

import released
from commiteffects import allocate_and_leave, listen, sessions
from storecluster import store_cluster
from storenode import wait_for


@pytest.mark.long
@pytest.mark.seconds(3600)
@pytest.mark.parametrize("old", [0, 1], ids=["leader", "follower"])
@pytest.mark.parametrize("release", [released.SECOND, released.THIRD, released.FOURTH], ids=str)
def test_locks_and_notifications_with_one_released_node(release, old):
    with store_cluster(2, profile="relaxed") as cluster, sessions() as connect:
        cluster.nodes[old].command = [released.programs_of(release) / "mha-stored"]
        leader, follower = cluster.form()
        leader.do("CREATE TABLE address (n INTEGER)")
        allocate_and_leave(follower, leader, notifies=old == 0)  # a released node drops those of a client that has left
        clients = [connect(leader), connect(follower)]
        listeners = [listen(c) for c in clients]
        for i, c in enumerate(clients):
            c.execute(f"NOTIFY news, 'a{i}'")
            c.execute(f"BEGIN IMMEDIATE; DELETE FROM address; NOTIFY news, 'b{i}'; COMMIT")
        wait_for(lambda: all(sorted(heard()) == ["a0", "a1", "b0", "b1"] for heard in listeners), "each notification once")


@pytest.mark.long
@pytest.mark.seconds(3600)
def test_a_volatile_operand_that_is_used_once_needs_no_upgraded_leader():
    with store_cluster(2, profile="relaxed") as cluster:
        cluster.nodes[0].command = [released.programs_of(released.FIFTH) / "mha-stored"]
        _, follower = cluster.form()
        with follower.pg3(options="-c mha.dialect=postgresql") as c:
            c.execute("CREATE TABLE vm (id serial, n int)")
            c.execute("INSERT INTO vm (n) VALUES (7)")
            c.execute("UPDATE vm SET n = CASE random() < 2 WHEN true THEN n + 1 END")
            assert c.execute("SELECT n FROM vm").fetchall() == [(8,)]
            assert c.execute("SELECT CASE nextval('vm_id_seq') WHEN 2 THEN 'second' END").fetchall() == [("second",)]
            assert c.execute("SELECT 'vm-' || (SELECT nextval('vm_id_seq'))").fetchall() == [("vm-3",)]
