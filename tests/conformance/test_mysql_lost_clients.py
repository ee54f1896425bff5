"""MariaDB and MySQL: which sessions that wait for a row lock the search for lost clients ends."""

import contextlib
import socket
import struct
import time

import pytest

from dbd_steps import primary, wait_until
from engine_users import engines, mariadb_only
from mysql_nodes import admin, pymysql, run

both = engines("mariadb", "mysql")

DEFINERS = ["127.0.0.1", "192.0.2.7", "::1", "2001:db8::3306", "localhost", "db.example", "192.0.2.%", "192.0.2.0/255.255.255.0", "%", "h" * 60]
SEARCHES_S = 14  # at least two
WAITING = "SELECT id FROM information_schema.processlist WHERE info LIKE 'UPDATE %total%'"


@pytest.fixture(name="stack")
def exit_stack():
    with contextlib.ExitStack() as stack:
        yield stack


def lock_total(user, p, stack):
    """Returns the connection that holds the lock."""
    user.write(p)
    run(p, "CREATE TABLE app.total (id int PRIMARY KEY, n int) SELECT 1 AS id, 0 AS n")
    run(p, "SET GLOBAL innodb_lock_wait_timeout = 600")
    holder = stack.enter_context(admin(p))
    holder.begin()
    holder.query("SELECT * FROM app.total FOR UPDATE")
    return holder


def define(p, number, host):
    """Returns two statements that wait for the lock with the definer's privileges: in a trigger, and in a procedure."""
    definer, update = "dba@'%s'" % host, "UPDATE app.total SET n = n + 1"
    for sql in ("CREATE USER " + definer, "GRANT ALL ON app.* TO " + definer, "CREATE TABLE app.o%d (id serial)" % number,
                "CREATE DEFINER = %s TRIGGER app.c%d AFTER INSERT ON app.o%d FOR EACH ROW %s" % (definer, number, number, update),
                "CREATE DEFINER = %s PROCEDURE app.p%d() %s" % (definer, number, update)):
        run(p, sql)
    return "INSERT app.o%d VALUES ()" % number, "CALL app.p%d()" % number


def send(stack, sql, sock=None, **address):
    conn = pymysql.connect(user="app", autocommit=True, read_timeout=60, defer_connect=True, **address)
    conn.connect(sock)
    stack.callback(conn._force_close)
    conn._execute_command(3, sql)
    return conn


def lose(conn):
    conn._sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    conn._force_close()


def check_all_succeed(p, holder, clients, events=0):
    wait_until(p, lambda: len(run(p, WAITING)) == len(clients) + events, 20)
    time.sleep(SEARCHES_S)
    assert "is gone" not in p.log()
    holder.commit()
    for conn in clients:
        conn._read_query_result()
    wait_until(p, lambda: run(p, "SELECT n FROM app.total") == ((len(clients) + events,),))


@both
def test_live_sessions_in_stored_programs_are_not_ended(user, node, stack):
    p = primary(node)
    holder = lock_total(user, p, stack)
    addresses = [{"host": "127.0.0.1", "port": p.port, "bind_address": "127.0.0.9"}, {"host": "::1", "port": p.port},
                 {"unix_socket": p.dir + "/run/main/mysql.sock"}]
    statements = [sql for number, host in enumerate(DEFINERS) for sql in define(p, number, host)]
    run(p, "SET GLOBAL event_scheduler = ON")
    run(p, "CREATE DEFINER = dba@'::1' EVENT app.e ON SCHEDULE AT now() DO UPDATE app.total SET n = n + 1")
    check_all_succeed(p, holder, [send(stack, sql, **address) for sql in statements for address in addresses], events=1)


@both
@pytest.mark.parametrize("resolves", [False, True])
def test_lost_clients_in_stored_programs_are_ended(user, node, stack, resolves):
    node(1).start_with("skip_name_resolve=%d" % (not resolves))
    p = primary(node)
    holder = lock_total(user, p, stack)
    statements = [define(p, number, host)[0] for number, host in enumerate(("192.0.2.7", "::1", "%"))] + ["UPDATE app.total SET n = n + 1"]
    live, lost = ([send(stack, sql, host=host, port=p.port) for sql in statements for host in ("127.0.0.1", "::1")] for _ in range(2))
    wait_until(p, lambda: len(run(p, WAITING)) == len(live) + len(lost), 20)
    for conn in lost:
        lose(conn)
    wait_until(p, lambda: {row[0] for row in run(p, WAITING)} == {conn.thread_id() for conn in live}, 30)
    holder.commit()
    for conn in live:
        conn._read_query_result()


@mariadb_only
@pytest.mark.parametrize("is_setting_removed", [False, True])
def test_a_session_behind_a_proxy_is_not_ended(user, node, stack, is_setting_removed):
    p = primary(node)
    holder = lock_total(user, p, stack)
    run(p, "SET GLOBAL proxy_protocol_networks = '127.0.0.9'")
    sock = socket.create_connection(("127.0.0.1", p.port), source_address=("127.0.0.9", 0))
    sock.sendall(b"PROXY TCP4 192.0.2.7 192.0.2.1 12345 3306\r\n")
    client = send(stack, "UPDATE app.total SET n = n + 1", sock)
    if is_setting_removed:
        run(p, "SET GLOBAL proxy_protocol_networks = ''")
    check_all_succeed(p, holder, [client])
