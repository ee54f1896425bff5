"""MariaDB and MySQL: base backups and replicas' copies are complete, and do not refuse each other."""

import concurrent.futures
import contextlib
import shutil
import signal
import socket
import ssl

import pytest

from backup_worker import final_answer
from dbd import CREATE, FAST, OK, REBUILD, STOP
from engine_users import mariadb_only
from lab import Lab, wait_for
from mysql_restores import backed_up, connect, insert, restored, run
from node_backups import OLD, add_replica, make_dir, promote
from node_tls import require_certificates
from nodecerts import Authority

pytestmark = pytest.mark.long

mysql_only = pytest.mark.parametrize("user", ["mysql"], indirect=True)


@mariadb_only
def test_a_copy_has_an_imported_tablespace(user, node):
    p = node(1)
    p.do(CREATE)
    promote(p, OLD)
    run(p, "CREATE DATABASE app; USE app; CREATE TABLE a (i int); INSERT a VALUES (1); CREATE TABLE b LIKE a; ALTER TABLE b DISCARD TABLESPACE;"
           "CREATE TABLE discarded LIKE a; ALTER TABLE discarded DISCARD TABLESPACE; CREATE TABLE `par-ted` (i int) PARTITION BY HASH (i)")
    with connect(p) as conn, conn.cursor() as c:
        c.execute("FLUSH TABLES app.a FOR EXPORT")
        for suffix in ("ibd", "cfg"):
            shutil.chown(shutil.copy("%s/app/a.%s" % (p.data, suffix), "%s/app/b.%s" % (p.data, suffix)), p.instance["os_user"])
    run(p, "ALTER TABLE app.b IMPORT TABLESPACE")
    user.write(p)
    add_replica(user, node(2), p, OLD)
    assert run(node(2), "SELECT i FROM app.b") == [1]


@mariadb_only
@pytest.mark.parametrize("has_certificates", [False, True])
def test_other_clients_of_the_database_port_do_not_disturb_a_copy(user, node, tmp_path, has_certificates):
    if has_certificates:
        require_certificates(Authority(str(tmp_path / "ca"), "cluster"), node, (1, 2))
    p, n = node(1), node(2)
    p.do(CREATE)
    promote(p, OLD)
    user.write(p)
    n.epoch = p.epoch
    sender = [p.proc.pid, wait_for("the maintenance worker", lambda: p.worker_pid("upkeep"))]
    with contextlib.ExitStack() as stack:
        stack.callback(Lab.signal, sender, signal.SIGCONT)
        Lab.signal(sender, signal.SIGSTOP)
        order = n.send(REBUILD, history=OLD, **p.peer())
        n.wait(lambda r: run(p, "SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP%'"))
        waiting, check, http, https = (stack.enter_context(socket.create_connection(("127.0.0.1", n.port), 30)) for _ in range(4))
        check.close()
        http.sendall(b"GET / HTTP/1.0\r\n\r\n")
        anonymous = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        anonymous.check_hostname, anonymous.verify_mode = False, ssl.CERT_NONE
        with contextlib.suppress(OSError):
            anonymous.wrap_socket(https).close()
        Lab.signal(sender[::-1], signal.SIGCONT)
        assert n.reply(order).rc == OK, n.log()
        assert waiting.recv(1) == b""
    n.follow(p, history=OLD)
    assert user.holds(n) == 1


@mysql_only
def test_a_base_backup_waits_for_another_clone(node):
    """The other clone waits for a donor that never answers. A bandwidth limit would not hold it: a small clone can end before MySQL checks it."""
    p = node(1)
    repo = backed_up(p)
    with concurrent.futures.ThreadPoolExecutor() as pool, socket.create_server(("127.0.0.1", 0)) as donor:
        port = donor.getsockname()[1]
        run(p, f"SET GLOBAL connect_timeout = 300, clone_valid_donor_list = '127.0.0.1:{port}'")
        pool.submit(run, p, f"CLONE INSTANCE FROM u@'127.0.0.1':{port} IDENTIFIED BY 'p' DATA DIRECTORY '{make_dir(p, 'other')}/copy'")
        p.wait(lambda r: run(p, "SELECT state FROM performance_schema.clone_status") == ["In Progress"])
        with repo.begin("base") as order:
            refusals = "SELECT sum_error_raised FROM performance_schema.events_errors_summary_global_by_error WHERE error_number = 3634"
            p.wait(lambda r: run(p, refusals)[0], 120)  # this renews the lease
            donor.close()
            assert "error" not in final_answer(order)


@mysql_only
def test_a_base_backup_names_what_it_cannot_copy(node):
    p = node(1)
    outside = make_dir(p, "outside")
    repo = backed_up(p.start_with("innodb_directories=%s" % outside), "CREATE TABLESPACE inside")
    with connect(p) as conn, conn.cursor() as c:
        c.execute("SET sql_log_bin = 0")
        assert "sql_log_bin=0" in repo.ask("base")["error"]
    run(p, "CREATE TABLE app.far (i int) DATA DIRECTORY '%s'" % outside)
    error = repo.ask("base")["error"]
    assert "outside the data directory" in error and "far.ibd" in error
    assert (outside / "app/far.ibd").exists()
    run(p, "ALTER TABLE app.far TABLESPACE inside")
    repo.run("base")


@mysql_only
def test_logs_with_repeated_xids_are_replayed(node):
    """An XID is the number of a statement since the server's start."""
    p = node(1)
    repo = backed_up(p)
    for first in (0, 500):
        p.do(STOP, mode=FAST)
        promote(p, OLD)
        insert(p, *range(first, first + 500))
    repo.ship()
    assert restored(repo, p) == list(range(1000))
