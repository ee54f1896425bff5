"""What an administrator changes on a running server is repaired or reported with its cause."""

import os
import pwd
import signal
import subprocess
import threading

import pytest

from dbd import CREATE, DETACH, FAST, IMMEDIATE, RECEIVER_FAILED, REPLICATION_OK, REWIND, STOP, STOPPED
from dbd_steps import primary, replica_of
from engine_users import engines
from mysql_nodes import admin, without_repairs
from pg_nodes import run


def is_refused(report, reason):
    text = report.replication_text
    return report.replication == RECEIVER_FAILED and text.startswith(b"login refused by n1: ") and reason in text


@pytest.mark.long
@engines("postgresql")
def test_the_replication_role_is_restored(user, node):
    p = primary(node)
    n = replica_of(p, node, 2)
    for count, change in enumerate(("ALTER ROLE replicator NOLOGIN", "DROP OWNED BY replicator", "DROP OWNED BY replicator; DROP ROLE replicator")):
        assert sum(b"restored the replication role" in m.text for m in p.notes) == count
        run(user, p, change)
        p.wait(lambda r, count=count: sum(b"restored the replication role" in m.text for m in p.notes) > count)
    n.do(STOP, mode=FAST)
    n.do(REWIND, **p.peer())


@pytest.mark.long
@engines("postgresql")
@pytest.mark.parametrize("method, reason", [("reject", b"pg_hba.conf"), ("scram-sha-256", b"password")])
def test_a_login_that_postgresql_refuses_is_named(user, node, method, reason):
    p = primary(node)
    n = replica_of(p, node, 2)
    with user.connect(p) as conn, open(conn.execute("SHOW hba_file").fetchone()[0], "r+") as hba:
        rules = hba.read()
        os.unlink(os.path.splitext(hba.name)[0] + ".written")  # or mha-dbd would undo the change
        hba.seek(0)
        hba.write("host replication all all %s\n%s" % (method, rules))
        hba.flush()
        conn.execute("SELECT pg_reload_conf()")
        n.do(DETACH)
        n.follow(p)
        n.wait(lambda r: is_refused(r, reason))
        hba.seek(0)
        hba.write(rules)
        hba.truncate()
        conn.execute("SELECT pg_reload_conf()")
    n.wait(lambda r: r.is_receiving and r.replication == REPLICATION_OK)
    p.do(STOP, mode=IMMEDIATE)
    n.wait(lambda r: b"not streaming from n1" in r.replication_text)


@pytest.mark.long
@engines("mariadb", "mysql")
def test_a_login_that_mysql_refuses_is_named(user, node):
    p = primary(node)
    n = replica_of(p, node, 2)
    with without_repairs(p), admin(p) as conn, conn.cursor() as c:
        c.execute("SET SESSION sql_log_bin = 0")
        c.execute("SELECT user, host FROM mysql.user WHERE user = 'replicator'")
        for account in c.fetchall():
            c.execute("ALTER USER %s@%s ACCOUNT LOCK", account)
        c.execute("SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'")
        for session in c.fetchall():
            c.execute("KILL %s", session)
        n.wait(lambda r: is_refused(r, b"replicator"))
    n.wait(lambda r: r.is_receiving)


@pytest.mark.long
@engines("mariadb", "mysql")
def test_a_replica_restores_accounts_whose_drop_was_replicated(user, node):
    p = primary(node)
    n = replica_of(p, node, 2)
    accounts = "SELECT user, host FROM mysql.user WHERE user = 'replicator'"
    with admin(p) as conn, conn.cursor() as c:
        c.execute(accounts)
        before = c.fetchall()
        c.execute("DROP USER " + ", ".join("'%s'@'%s'" % account for account in before))
    n.wait(lambda r: "restored the replication accounts" in n.log(), 30)
    with admin(n) as conn, conn.cursor() as c:
        c.execute(accounts)
        assert sorted(c.fetchall()) == sorted(before)


@engines("postgresql", "opengauss")
def test_a_read_only_primary_is_reported_and_left_so(user, node):
    p = primary(node)
    with user.connect(p) as conn:
        conn.execute("SET default_transaction_read_only = off")
        conn.execute("ALTER SYSTEM SET default_transaction_read_only = on")
        conn.execute("SELECT pg_reload_conf()")
        p.wait(lambda r: b"default_transaction_read_only is on" in r.failure)
        with pytest.raises(Exception, match="read-only transaction"):
            user.write(p)
        conn.execute("ALTER SYSTEM RESET default_transaction_read_only")
        conn.execute("SELECT pg_reload_conf()")
    p.wait(lambda r: r.failure == b"")


@pytest.mark.long
@engines("mariadb", "mysql")
def test_a_global_lock_is_named(user, node):
    p = primary(node)
    user.write(p)
    writer = threading.Thread(target=user.write, args=(p, 120))
    with admin(p) as conn, conn.cursor() as c:
        c.execute("FLUSH TABLES WITH READ LOCK")
        writer.start()
        p.wait(lambda r: b"waiting for a global lock" in r.failure)
        c.execute("UNLOCK TABLES")
        writer.join()
        p.wait(lambda r: r.failure == b"")


@pytest.mark.long
@engines("postgresql")
def test_a_clean_shutdown_by_someone_else_is_called_that(user, node):
    p = primary(node)
    os.kill(p.server_pid(), signal.SIGINT)
    p.wait(lambda r: r.process == STOPPED and r.failure == b"the server was shut down by someone else")


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small disk")
@engines("postgresql")
def test_a_full_disk_names_the_set_aside_data_on_it(user, node):
    n = node(1)
    aside, disk = n.data + ".set-aside", n.dir + "/disk"
    entry = aside + "/main-20260101T000000Z-epoch1-data"
    for path in (n.data, aside, disk):
        os.makedirs(path, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m", "small", disk], check=True)
    try:
        for path in (n.data, aside):
            part = os.path.join(disk, os.path.basename(path))
            os.mkdir(part, 0o700)
            os.chown(part, pwd.getpwnam("postgres").pw_uid, -1)
            subprocess.run(["mount", "--bind", part, path], check=True)
        n.do(CREATE)
        n.promote(1)
        os.mkdir(entry)
        with open(entry + "/file", "wb") as f:
            os.posix_fallocate(f.fileno(), 0, 110 << 20)
        n.wait(lambda r: b"set-aside data takes 110 MB of it in " + aside.encode() in r.failure)
        os.remove(entry + "/file")
        n.wait(lambda r: r.failure == b"")
    finally:
        n.do(STOP, mode=FAST)
        n.end()
        for path in (n.data, aside, disk):
            subprocess.run(["umount", "-l", path], check=False)
