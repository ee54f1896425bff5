"""Advisory locks and notifications between a released node and a current one."""

import pytest

import released
from commiteffects import allocate_and_leave, listen, sessions
from storecluster import store_cluster
from storenode import wait_for

# This release binds each volatile operand with a function that earlier ones lack.
VOLATILE = [
    "SELECT greatest(7, random())::int",
    "SELECT CASE random() < 2 WHEN false THEN 0 WHEN true THEN 7 END",
    "SELECT length('vm-abc' || (SELECT nextval('vm_id_seq') % 2 + id - id)) FROM vm WHERE id = 1",
    "SELECT cardinality(array_agg(gen_random_uuid())) FROM generate_series(1, 7)",
    "SELECT count(*) FROM generate_series(1, 7) GROUP BY random() < 2",
    "SELECT i FROM (SELECT i, random() FROM generate_series(1, 9) i) s WHERE i > 6 LIMIT 1",
    "UPDATE vm SET seen = greatest(seen, clock_timestamp()) WHERE id = 1 RETURNING 7",
    "INSERT INTO vm (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET seen = greatest(vm.seen, clock_timestamp()) RETURNING 7",
    "INSERT INTO vm (seen) VALUES (greatest(now(), clock_timestamp())); DELETE FROM vm WHERE id > greatest(1, random()) RETURNING 7",
]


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


def rows_of(cursor):
    rows = cursor.fetchall() if cursor.description else []
    return rows + rows_of(cursor) if cursor.nextset() else rows


@pytest.mark.long
@pytest.mark.seconds(3600)
def test_volatile_operands_work_before_and_after_the_upgrade_of_the_leader():
    with store_cluster(3, profile="relaxed") as cluster:
        cluster.nodes[0].command = [released.programs_of(released.FIFTH) / "mha-stored"]
        old, follower, new = cluster.form()
        cluster.lead(old)
        with follower.pg3(options="-c mha.dialect=postgresql") as c:
            c.execute("CREATE TABLE vm (id serial PRIMARY KEY, seen timestamptz); INSERT INTO vm DEFAULT VALUES")
            for sql in VOLATILE:
                for options in [{}] if ";" in sql else [{}, {"prepare": True}, {"binary": True}]:
                    assert rows_of(c.execute(sql, **options)) == [(7,)], (sql, options)
                    with c.transaction():
                        assert rows_of(c.execute(sql, **options)) == [(7,)], (sql, options)
            with c.transaction(), c.cursor("rows") as cursor:
                assert cursor.execute(VOLATILE[0]).fetchall() == [(7,)]
            with c.cursor().copy(f"COPY ({VOLATILE[0]}) TO STDOUT") as copy:
                assert list(copy.rows()) == [("7",)]

            once = "SELECT count(*) FROM generate_series(1, 200) WHERE CASE floor(random() * 2) WHEN 0 THEN true WHEN 1 THEN true END"
            c.execute(once, prepare=True)
            cluster.lead(new)
            assert c.execute(once, prepare=True).fetchall() == [(200,)]
