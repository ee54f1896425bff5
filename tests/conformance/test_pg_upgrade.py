"""The servers that pg_upgrade starts. It also converts data to the version that it has, so one installation is enough."""

import pathlib

import pytest

from dbd import CREATE, FAST, INSTALL, REVERT, START, STOP
from lab import wait_for
from node_backups import COPY, OLD, Repository, promote

TABLE = "CREATE TABLE feed (id int PRIMARY KEY, v int)"
TOTALS = "SELECT count(*), sum(v) FROM feed"
SLOT = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 's' AND NOT active"
WORKERS = "SELECT current_setting('max_worker_processes'), current_setting('max_logical_replication_workers')"
BACKLOG = 5000


@pytest.mark.parametrize("user", ["postgresql"], indirect=True)
def test_an_upgrade_takes_nothing_from_a_publisher(user, node):
    def query(n, sql):
        with user.connect(n) as conn:
            cursor = conn.execute(sql)
            return cursor.description and cursor.fetchone()

    publisher, n = node(1).start_with("wal_level=logical"), node(2)
    for server in publisher, n:
        server.do(CREATE)
        promote(server, OLD)
        query(server, TABLE)
    query(publisher, "INSERT INTO feed SELECT generate_series(1, 100), 0; CREATE PUBLICATION p FOR TABLE feed")
    query(n, f"CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port={publisher.port} user=postgres' PUBLICATION p")
    wait_for("the first copy", lambda: query(n, "SELECT srsubstate FROM pg_subscription_rel") == ("r",))
    workers = query(n, WORKERS)

    def upgrade():
        repo.run("upgrade", major=int(pathlib.Path(n.data, "PG_VERSION").read_text()), copy_id=COPY, node=n.name, epoch=n.epoch)
        n.do(STOP, mode=FAST)
        wait_for("the slot to be free", lambda: query(publisher, SLOT))
        query(publisher, f"DO $$BEGIN FOR i IN 1..{BACKLOG} LOOP SET LOCAL synchronous_commit = off;"
                         "UPDATE feed SET v = v + 1 WHERE id = 1 + i % 100; COMMIT; END LOOP; END$$")
        confirmed = query(publisher, SLOT)
        n.do(INSTALL, history=COPY)
        assert query(publisher, SLOT) == confirmed

    repo = Repository(n)
    upgrade()
    n.do(REVERT)
    promote(n, OLD)
    wait_for("the old data to get the backlog", lambda: query(n, TOTALS) == (100, BACKLOG))

    upgrade()
    n.do(START, history=COPY)
    n.wait(lambda r: r.is_accepting)
    assert query(n, TOTALS) == (100, BACKLOG)
    promote(n, COPY)
    query(n, "CREATE EXTENSION amcheck")
    assert query(n, "SELECT count(*) FROM verify_heapam('feed')") == (0,)
    assert query(n, WORKERS) == workers
