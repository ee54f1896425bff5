"""Backups by pg_receivewal and by pgBackRest restore every row across three failovers, with PostgreSQL's default settings."""

import os
import shutil
import subprocess

import pytest

from lab import Lab, wait_for
from serverdirs import PG_BIN

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.seconds(1200),
              pytest.mark.skipif(shutil.which("pgbackrest") is None, reason="pgBackRest is not installed: contrib/setup --all")]

AS_OWNER = ["setpriv", "--reuid", "postgres", "--regid", "postgres", "--init-groups"]
FAILOVERS = 3


def as_owner(*argv, check=True):
    done = subprocess.run(AS_OWNER + list(argv), cwd="/", capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0 or not check, done.stdout + done.stderr
    return done.stdout.strip()


def sql(lab, statement):
    return lab.psql(lab.vip, statement, database="postgres", user="postgres")


def pgbackrest(lab, work, command, *options):
    primary = lab.dir + "/" + lab.primary()
    as_owner("pgbackrest", "--config=%s/pgbackrest.conf" % work, "--stanza=main", "--pg1-path=%s/pg/data" % primary,
             "--pg1-socket-path=%s/run/main" % primary, "--pg1-port=" + lab.env["LAB_DB_PORT"], *options, command)


def enable_archiving(lab, work):
    with open(work + "/pgbackrest.conf", "w", encoding="utf-8") as f:
        f.write("[global]\nrepo1-path={0}/repo\nlock-path={0}/lock\nlog-level-file=off\ncompress-type=lz4\n".format(work))
    pgbackrest(lab, work, "stanza-create")
    command = "pgbackrest --config=%s/pgbackrest.conf --stanza=main --pg1-path=$PWD archive-push %%p" % work
    lab.shell("n1", "group", "edit-config", "main", "--set", "archive_mode=on", "--set", "archive_command=" + command)
    wait_for("the pending restart", lambda: all(i["restart_pending"] for i in lab.group()["instances"]))
    lab.shell("n1", "group", "restart", "main", "-y", timeout=300)
    lab.wait_redundant()


def stream(lab, work, dsn):
    """As Barman runs it. After a failover it notices the dead connection and connects again."""
    receiver = subprocess.Popen(["ip", "netns", "exec", lab.env["LAB_NETNS_PREFIX"] + "client", *AS_OWNER, PG_BIN + "/pg_receivewal",
                                 "-d", dsn + " tcp_user_timeout=3000", "-D", work + "/wal", "--synchronous", "--status-interval=1"], cwd="/")
    wait_for("pg_receivewal to stream", lambda: os.listdir(work + "/wal"))
    return receiver


def wait_saved(lab, work):
    last = sql(lab, "SELECT pg_walfile_name(pg_switch_wal())")
    wait_for(last + " in the archive", lambda: sql(lab, "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name = '%s.done'" % last) == "1", 120)
    wait_for(last + " at pg_receivewal", lambda: os.path.exists(work + "/wal/" + last), 120)


def restored_rows(work, name):
    data = work + "/" + name
    options = "-c listen_addresses= -c unix_socket_directories=%s -c archive_mode=off -c max_connections=200 -c max_wal_senders=40" % work

    def ask(statement):
        return as_owner("psql", "-XqAt", "-h", work, "-d", "postgres", "-c", statement, check=False)

    as_owner("rm", "-f", data + "/standby.signal")
    as_owner("touch", data + "/recovery.signal")
    as_owner(PG_BIN + "/pg_ctl", "-D", data, "-l", data + ".log", "-o", options, "-w", "-t", "240", "start")
    try:
        wait_for("the end of recovery", lambda: ask("SELECT pg_is_in_recovery()") == "f", 240, 0.5)
        return ask("SELECT string_agg(i::text, ',' ORDER BY i) FROM t")
    finally:
        as_owner(PG_BIN + "/pg_ctl", "-D", data, "-m", "immediate", "stop")


def fail_over(lab, work):
    for row in range(1, FAILOVERS + 1):
        # pg_receivewal cannot resume on a timeline that ends exactly at a segment boundary, as it would after wait_saved.
        sql(lab, "SELECT pg_logical_emit_message(true, 'test', 'x')")
        old = lab.primary()
        lab.crash(old)
        lab.wait_primary(old)
        lab.start(old)
        lab.wait_redundant()
        sql(lab, "INSERT INTO t VALUES (%d)" % row)
        wait_saved(lab, work)


def test_restores_have_every_row_after_three_failovers():
    with Lab(nodes=3) as lab:
        lab.wait_redundant()
        work = lab.dir + "/backups"
        for path in work, work + "/wal":
            os.mkdir(path)
            shutil.chown(path, "postgres", "postgres")
        enable_archiving(lab, work)
        dsn = "host=%s port=%s user=postgres connect_timeout=5" % (lab.vip, lab.env["LAB_DB_PORT"])
        receiver = stream(lab, work, dsn)
        try:
            sql(lab, "CREATE TABLE t (i int)")
            lab.run("client", *AS_OWNER, PG_BIN + "/pg_basebackup", "-d", dsn, "-D", work + "/streamed", "-c", "fast", "--no-sync")
            pgbackrest(lab, work, "backup", "--type=full", "--start-fast")
            sql(lab, "INSERT INTO t VALUES (0)")
            fail_over(lab, work)
        finally:
            receiver.terminate()
            receiver.wait(60)
        timelines = sorted({int(name[:8], 16) for name in os.listdir(work + "/wal")})
        assert timelines == list(range(timelines[0], timelines[0] + len(timelines))) and len(timelines) > FAILOVERS
        with open(work + "/streamed/postgresql.auto.conf", "a", encoding="utf-8") as f:
            f.write("restore_command = 'cp {0}/%f %p || cp {0}/%f.partial %p'\n".format(work + "/wal"))
        as_owner("pgbackrest", "--config=%s/pgbackrest.conf" % work, "--stanza=main", "--pg1-path=%s/archived" % work, "restore")
        assert [restored_rows(work, name) for name in ("streamed", "archived")] == ["0,1,2,3"] * 2
