"""A MariaDB replica logs ADD COLUMN ... DEFAULT NEXTVAL under two GTIDs. The second is not the primary's next transaction."""

import contextlib
import os
import signal

import pytest

from dbd import APPLIER_STOPPED, DETACH, ERRANT, FAST, FOLLOW, IMMEDIATE, REBUILD, REFUSED, REPLICATION_OK, REWIND, START, STOP, STOPPED
from dbd_steps import replica_of, wait_holds, wait_until
from engine_users import mariadb_only
from mysql_nodes import admin, pair, run, synchronous_pair, without_repairs, write_on_replica
from mysql_restores import insert, restored
from mysql_restores import backed_up as backed_up_table
from node_backups import COPY, OLD, promote

pytestmark = mariadb_only

ALTER = "ALTER TABLE app.invoice ADD number bigint NOT NULL DEFAULT NEXTVAL(app.numbers)"

INSERT = "INSERT app.t (node) VALUES ('n1')"
WAITING_ALTER = "SELECT 1 FROM information_schema.processlist WHERE info LIKE 'ALTER%' AND state LIKE '%metadata lock'"


def prepare(p, *replicas):
    for sql in ("CREATE TABLE app.invoice (id int PRIMARY KEY) SELECT seq AS id FROM app.seq_1_to_20", "CREATE SEQUENCE app.numbers"):
        run(p, sql)
    for n in replicas:
        wait_applied(p, n)


def wait_applied(p, n):
    position = run(p, "SELECT @@gtid_binlog_pos")[0][0]
    assert run(n, "SELECT MASTER_GTID_WAIT('%s', 25)" % position) == ((0,),)


def crash(n):
    os.kill(n.server_pid(), signal.SIGKILL)
    n.wait(lambda r: r.process == STOPPED)
    return n.fresh()


def is_altered(n):
    return run(n, "SELECT count(DISTINCT number) FROM app.invoice") == ((20,),)


def check_promotion(user, p, n, position, held, is_crashed):
    """The primary has failed, and n has received everything."""
    if is_crashed:
        assert n.do(START).report.position == position
    assert n.do(DETACH).report.position == position
    n.promote(2)
    assert user.holds(n) == held and is_altered(n) and run(n, "SELECT @@gtid_strict_mode") == ((1,),)
    user.write(n)
    p.epoch = n.epoch
    p.do(REWIND, **n.peer())
    if p.ask(FOLLOW, **n.peer()).rc == REFUSED:
        p.do(STOP, mode=FAST)
        p.do(REBUILD, **n.peer())
        p.follow(n)
    wait_holds(user, p, held + 1)


@pytest.mark.parametrize(("is_crashed", "alter"), [(False, ALTER), (True, ALTER), (True, "ALTER TABLE app.invoice ADD number serial")],
                         ids=["running", "crashed", "crashed-without-sequence"])
def test_commits_behind_an_extra_gtid_reach_the_next_primary(user, node, is_crashed, alter):
    """The replica has acknowledged them, and they are only in its relay log. Crash recovery may complete an ALTER TABLE that has
    copied its rows, and logs it under the server's own id."""
    p, n = synchronous_pair(user, node)
    prepare(p, n)
    with contextlib.ExitStack() as stack:
        lock = stack.enter_context(admin(n)).cursor()
        lock.execute("LOCK TABLES app.invoice READ")
        run(p, alter)
        wait_until(n, lambda: run(n, WAITING_ALTER))
        for _ in range(3):
            run(p, INSERT)
        position, held = p.fresh().position, user.holds(p)
        p.do(STOP, mode=IMMEDIATE)
        if is_crashed:
            assert crash(n).position == position
    if not is_crashed:  # either state would take it out of the synchronous set
        wait_until(n, lambda: os.path.exists(n.data + "/mha.errant"))
        assert n.fresh().replication not in (ERRANT, APPLIER_STOPPED)
    check_promotion(user, p, n, position, held, is_crashed)


@pytest.mark.parametrize("writes", [0, 1, 3])
@pytest.mark.parametrize("is_crashed", [False, True])
def test_an_extra_gtid_that_was_not_noticed_yet_is_no_position(user, node, writes, is_crashed):
    p, n = synchronous_pair(user, node)
    prepare(p, n)
    with without_repairs(n):
        run(p, ALTER)
        wait_applied(p, n)
        for _ in range(writes):
            run(p, INSERT)
        position, held = p.fresh().position, user.holds(p)
        assert n.fresh().position == position
        p.do(STOP, mode=IMMEDIATE)
        if is_crashed:
            assert crash(n).position == position
    check_promotion(user, p, n, position, held, is_crashed)


def test_replicas_with_an_extra_gtid_stay_errant_until_they_are_reinitialized(user, node):
    p, n = pair(user, node)
    cascading = replica_of(p, node, 3)
    cascading.follow(n)
    prepare(p, n, cascading)
    run(p, ALTER)
    position = p.fresh().position
    assert b"extra GTID" in n.wait(lambda r: r.replication == ERRANT and not r.is_receiving, 20).replication_text
    cascading.wait(lambda r: r.replication == ERRANT and not r.is_receiving, 20)
    user.write(p)
    for _ in range(2):  # the first start discards the relay log
        assert n.do(STOP, mode=FAST).report.position <= position
        assert n.ask(FOLLOW, **p.peer()).rc == REFUSED
        assert n.fresh().position == position and n.fresh().replication == ERRANT
    for replica in n, cascading:
        replica.do(STOP, mode=FAST)
        replica.do(REWIND, **p.peer())
        replica.follow(p)
        replica.wait(lambda r: r.is_receiving and r.replication == REPLICATION_OK)
        wait_holds(user, replica, user.holds(p))
        assert run(replica, "CHECKSUM TABLE app.invoice") == run(p, "CHECKSUM TABLE app.invoice")


@pytest.mark.parametrize("has_extra", [False, True])
def test_a_crash_between_logging_and_recording_a_statement_repeats_nothing(user, node, has_extra):
    p, n = pair(user, node)
    prepare(p, n)
    with without_repairs(n):
        run(p, ALTER if has_extra else "ALTER TABLE app.invoice ADD number serial")
        wait_applied(p, n)
        run(n, "STOP SLAVE SQL_THREAD")
        user.write(p)
        position, held = p.fresh().position, user.holds(p)
        n.wait(lambda r: r.position == position)
        run(n, "STOP SLAVE")
        last, *marks = sorted(run(n, "SELECT @@gtid_slave_pos")[0][0].split(","))
        server, number = last.rsplit("-", 1)
        write_on_replica(n, "SET GLOBAL gtid_slave_pos = '%s'" % ",".join(["%s-%d" % (server, int(number) - 1), *marks]))
        crash(n)
    report = n.do(START).report
    assert (report.position, report.replication == ERRANT) == (position, has_extra)
    assert user.holds(n) == held and is_altered(n)


def test_recording_an_account_statement_does_not_stop_an_errant_replica(user, node):
    """Both steps need gtid_strict_mode off, and the first one ends while the second is in progress."""
    p, n = pair(user, node)
    with without_repairs(n):
        run(n, "STOP SLAVE SQL_THREAD")
        for sql in ("CREATE DATABASE errant", "CREATE USER ed"):
            write_on_replica(n, sql)
        run(p, "CREATE USER ed")
        user.write(p)
        held, last = user.holds(p), run(p, "SELECT @@gtid_binlog_pos")[0][0].split(",")[0]
        wait_until(n, lambda: last in str(run(n, "SHOW SLAVE STATUS")))
        p.do(STOP, mode=IMMEDIATE)
    n.do(DETACH)
    write_on_replica(n, "SET STATEMENT sql_log_bin=0 FOR DROP USER replicator@'127.0.0.1'")  # its repair has the failed statement looked up
    n.promote(2)
    assert user.holds(n) == held and run(n, "SELECT @@gtid_strict_mode") == ((1,),)


def test_backups_have_the_commits_behind_an_extra_gtid(user, node):
    p, n = node(1), node(2)
    repo = backed_up_table(p)
    n.epoch = p.epoch
    n.do(REBUILD, history=OLD, **p.peer())
    n.follow(p, history=OLD)
    prepare(p, n)
    with without_repairs(n):
        run(p, ALTER)
        repo.ship()
        insert(p, 1, 2)
        wait_until(n, lambda: n.fresh().position == p.fresh().position and run(n, "SHOW COLUMNS FROM app.invoice LIKE 'number'"))
        assert "has no position" in repo.ask("base", host=n.name).get("error", "")
    p.do(STOP, mode=IMMEDIATE)
    n.do(DETACH)
    promote(n, OLD)
    insert(n, 3)
    repo.host = n.name
    assert repo.ship()["needs_base"]
    repo.back_up()
    insert(n, 4)
    assert not repo.ship()["needs_base"]
    assert restored(repo, n) == [1, 2, 3, 4]


def test_a_restore_has_the_commits_behind_that_statement(user, node):
    p = node(1)
    repo = backed_up_table(p)
    prepare(p)
    run(p, ALTER)
    insert(p, 1, 2)
    assert repo.ship()["needs_base"]
    assert "would give other values" in repo.ask("restore", copy_id=COPY, target={})["error"]
    repo.back_up()
    assert restored(repo, p) == [1, 2]
