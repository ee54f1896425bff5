"""MariaDB and MySQL: stopped appliers, errant transactions, MEMORY tables and servers without a free connection."""

import contextlib
import threading
import time

import pytest

from dbd import (APPLIER_STOPPED, DETACH, ERRANT, FAST, FOLLOW, IMMEDIATE, REBUILD, RECEIVER_FAILED, REFUSED, REPLICATION_OK, REWIND, START, STOP,
                 SYNC_SET)
from dbd_steps import primary, replica_of, wait_holds
from mysql_nodes import admin, mysql_user, pair, pymysql, receive_in_vain, run, set_aside, writing_admin  # noqa: F401


def test_a_receiver_that_is_slow_to_log_in_is_left_alone(user, node):
    p, n = pair(user, node)
    run(p, "SET GLOBAL init_connect='DO SLEEP(0.7)'")
    p.do(SYNC_SET, sync_members="n2", sync_count=1)
    with admin(p) as conn, conn.cursor() as c:
        n.wait(lambda r: r.is_receiving and not r.is_async and
               c.execute("SELECT 1 FROM information_schema.processlist WHERE user = 'mha_sync_n2' AND command LIKE 'Binlog Dump%' AND time >= 4"), 40)


def test_the_servers_keep_their_connections_to_each_other(user, node):
    p, n = pair(user, node)

    def sessions(server):
        return run(server, "SELECT id FROM information_schema.processlist WHERE user = 'replicator' AND command = 'Sleep'")

    for server in (p, n):
        first_seen = {}
        server.wait(lambda r, server=server, first_seen=first_seen:
                    any(time.monotonic() - first_seen.setdefault(row[0], time.monotonic()) > 4 for row in sessions(server)), 30)


def test_an_applier_error_is_reported_until_its_cause_is_gone(user, node):
    p, n = pair(user, node)
    with writing_admin(n) as c:
        _, held = receive_in_vain(user, p, n, c, 1, 2)
        c.execute("UNLOCK TABLES")
        n.wait(lambda r: r.replication == APPLIER_STOPPED and b"Duplicate entry" in r.replication_text and not r.is_receiving)
        n.wait_note("Duplicate entry")
        with admin(n):  # on MariaDB, c has the account of mha-dbd, which is not counted
            n.wait(lambda r: r.has_activity and r.sessions == (1 if n.engine == "mariadb" else 2))
        c.execute("DELETE FROM app.t WHERE node = 'in the way'")
    wait_holds(user, n, held)
    n.wait(lambda r: r.replication == REPLICATION_OK and r.is_receiving and r.commits == r.position)
    assert sum(b"Duplicate entry" in m.text for m in n.notes) == 1
    p.do(STOP, mode=IMMEDIATE)
    n.wait(lambda r: r.replication == RECEIVER_FAILED)


def test_an_errant_transaction_is_reported_and_kept_when_the_replica_is_repaired(user, node):
    p, n = pair(user, node)
    position = p.fresh().position
    with writing_admin(n) as c:
        c.execute("FLUSH LOCAL BINARY LOGS")
        c.execute("CREATE DATABASE errant")
        c.execute("FLUSH LOCAL BINARY LOGS")  # it is in neither the first nor the last file
    assert n.wait(lambda r: r.replication == ERRANT and not r.is_receiving).position == position
    n.wait_note("errant transaction")
    assert n.do(STOP, mode=FAST).report.position == position
    n.do(REWIND, **p.peer())
    with open(set_aside(n, "*-transactions/transactions.sql")[0], encoding="utf-8") as script:
        assert "CREATE DATABASE errant" in script.read()
    n.follow(p)
    n.wait(lambda r: r.is_receiving and r.replication == REPLICATION_OK)


@pytest.mark.parametrize("is_restarted", [False, True])
def test_an_errant_replica_is_promoted_with_all_that_it_has_received(user, node, is_restarted):
    p, n = pair(user, node)
    with admin(n) as reader, reader.cursor() as lock, writing_admin(n) as c:
        lock.execute("LOCK TABLES app.t READ")
        user.write(p)
        position, held = p.fresh().position, user.holds(p)
        n.wait(lambda r: r.position == position)
        p.do(STOP, mode=IMMEDIATE)
        for name in ("a", "b", "c", "d"):
            c.execute("CREATE DATABASE " + name)
        n.wait_note("errant transaction")
    assert n.do(DETACH).report.position == position
    if is_restarted:
        n.do(STOP, mode=IMMEDIATE)
        assert n.do(START).report.position == position
    n.promote(2)
    n.wait_note("promoting a replica that has errant transactions")
    user.write(n)
    assert user.holds(n) == held + 1 and run(n, "SHOW DATABASES LIKE 'd'")


@pytest.mark.long
def test_a_replica_gets_the_errant_transactions_of_its_new_primary_or_reports_it(user, node):
    p, errant = pair(user, node)
    other = replica_of(p, node, 3)
    with admin(errant) as reader, reader.cursor() as lock, writing_admin(errant) as c:
        lock.execute("LOCK TABLES app.t READ")
        user.write(p)
        position, held = p.fresh().position, user.holds(p)
        errant.wait(lambda r: r.position == position)
        wait_holds(user, other, held)
        p.do(STOP, mode=IMMEDIATE)
        c.execute("CREATE DATABASE errant")
        errant.wait_note("errant transaction")
    for n in errant, other:
        n.do(DETACH)
    errant.promote(2)
    if user.engine == "mariadb":
        assert other.ask(FOLLOW, **errant.peer()).rc == REFUSED
        other.wait(lambda r: r.replication == ERRANT and b"could skip" in r.replication_text and not r.is_receiving and not r.fault)
        other.do(STOP, mode=FAST)
        other.do(REBUILD, **errant.peer())
    other.follow(errant)
    user.write(errant)
    wait_holds(user, other, held + 1)
    other.wait(lambda r: r.replication == REPLICATION_OK and r.is_receiving)
    assert run(other, "SHOW DATABASES LIKE 'errant'")


def test_reading_a_memory_table_on_a_replica_is_no_errant_transaction(user, node):
    p, n = pair(user, node)
    run(p, "CREATE TABLE app.`ca``ché` (i int PRIMARY KEY) ENGINE=MEMORY")
    user.write(p)
    wait_holds(user, n, user.holds(p))
    n.do(STOP, mode=FAST)
    n.follow(p)
    run(n, "SELECT * FROM app.`ca``ché`")
    user.write(p)
    wait_holds(user, n, user.holds(p))
    n.wait(lambda r: r.replication == REPLICATION_OK and r.is_receiving)
    n.do(DETACH)
    n.promote(2)
    assert sum("TRUNCATE TABLE" in row[5] for row in run(n, "SHOW BINLOG EVENTS IN '%s'" % run(n, "SHOW BINARY LOGS")[-1][0])) == 1


@contextlib.contextmanager
def clients_of_two_accounts(p, count):
    """They write in a loop. Each gives up after a second, which leaves its commit waiting in the server."""
    done = threading.Event()

    def write(name):
        while not done.wait(0.05):
            with contextlib.suppress(pymysql.Error):
                with pymysql.connect(host="127.0.0.1", port=p.port, user=name, autocommit=True, read_timeout=1) as conn:
                    conn.cursor().execute("INSERT INTO app.t (node) VALUES ('rush')")
    threads = [threading.Thread(target=write, args=(("app", "other")[i % 2],)) for i in range(count)]
    for t in threads:
        t.start()
    try:
        yield
    finally:
        done.set()
        for t in threads:
            t.join()


def test_a_replica_logs_in_although_waiting_commits_fill_the_primary(user, node):
    p, n = pair(user, node)
    limits = "SELECT @@global.max_connections, @@global.max_user_connections"
    with admin(p) as conn, conn.cursor() as c:
        def ask(sql):
            c.execute(sql)
            return c.fetchone()

        def waiting():
            return ask("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'INSERT%'")[0]
        for sql in ("CREATE USER other", "GRANT INSERT ON app.* TO other", "SET GLOBAL max_connections=30"):
            c.execute(sql)
        configured = ask(limits)
        n.do(STOP, mode=FAST)
        p.do(SYNC_SET, sync_members="n2", sync_count=1)
        with clients_of_two_accounts(p, 10):
            p.wait(lambda r: waiting() >= 24)
            time.sleep(3)  # they keep trying
            assert waiting() <= 36
            p.wait(lambda r: b"all 30 client connections are in use" in r.failure)
            p.kill_guard()
            p.start().wait(lambda r: r.is_accepting)
            held = ask("SELECT COUNT(*) FROM app.t")[0]
            n.follow(p)
            p.wait(lambda r: ask("SELECT COUNT(*) FROM app.t")[0] > held + 36)
        p.wait(lambda r: ask(limits) == configured)


def test_a_restarted_primary_shows_backups_its_whole_position(user, node):
    p = primary(node)
    user.write(p)
    recorded = "SELECT @@global.gtid_current_pos" if p.engine == "mariadb" else "SELECT @@global.gtid_executed"
    before = run(p, recorded)
    p.do(STOP, mode=FAST)
    p.promote(1)
    assert run(p, recorded) == before
