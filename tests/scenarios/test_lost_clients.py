"""A session whose client has gone frees its locks. A client that is only cut off or slow keeps its session."""

import os
import socket
import struct
import time

from disturbances import ports_cut_off
from lab import wait_for
from scenario import SIMULATED, scenario
from transactions import connect

SYSCTLS = ["net.ipv4.tcp_keepalive_time=10", "net.ipv4.tcp_keepalive_intvl=5", "net.ipv4.tcp_keepalive_probes=20"]


class Client:
    """Has locked one row of t in an open transaction, and can send a statement without reading the answer."""

    def __init__(self, group, row):
        self.group, self.row = group, row
        assert group.write(row)
        self.key = int(group.database_sql(group.vip, "SELECT id FROM t WHERE v = %d" % row))
        self.connection = connect(group, **({} if group.is_mysql else {"sslmode": "disable"}))
        self.fd = self.connection._sock.fileno() if group.is_mysql else self.connection.fileno()
        self.socket = socket.socket(fileno=os.dup(self.fd))
        self.port = self.socket.getsockname()[1]
        group.cleanup.callback(self.reset)
        if group.is_mysql:
            self.connection.cursor().execute("SET innodb_lock_wait_timeout = 600, net_write_timeout = 600")
        self.connection.cursor().execute(self.update())

    def update(self):
        return "UPDATE t SET v = v WHERE id = %d" % self.key

    def send(self, sql):
        if self.group.is_mysql:
            self.connection._execute_command(3, sql)
        else:
            self.socket.sendall(b"Q" + struct.pack("!i", len(sql) + 5) + sql.encode() + b"\0")

    def commit_after_answer(self):
        if self.group.is_mysql:
            self.connection._read_query_result()
        else:
            self.socket.settimeout(90)
            tail = b""
            while not tail.endswith(b"Z\0\0\0\5T"):
                data = self.socket.recv(1 << 20)
                assert data, "the server has closed the connection"
                tail = tail[-6:] + data
        self.connection.commit()

    def reset(self):
        """Its host forgets the connection, as after a TCP timeout."""
        if self.socket.fileno() < 0:
            return
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        with socket.socket() as unconnected:
            os.dup2(unconnected.fileno(), self.fd)
        self.socket.close()

    def is_unlocked(self):
        return self.group.database_sql(self.group.vip, "SELECT v FROM t WHERE id = %d FOR UPDATE NOWAIT" % self.key, check=False) == str(self.row)


def follow_host_check(group):
    """MySQL has no settings of its own. These sysctls belong to the host's network namespace."""
    def warnings():
        return group.run("exec", group.first, "mhad", "--config", "%s/%s/node.yaml" % (group.dir, group.first), "--check").stderr
    if group.engine != "mysql":
        assert "keepalive" not in warnings()
    elif "keepalive" in warnings():
        assert all(sysctl in warnings() for sysctl in SYSCTLS)
        group.run("exec", group.first, "sysctl", "-w", *SYSCTLS)
        assert "keepalive" not in warnings()


@scenario(layouts=["single"], short=["postgresql-single", "mariadb-single"])
def test_sessions_that_their_clients_have_given_up_end(group):
    follow_host_check(group)
    live, idle, waiting, patient = (Client(group, row) for row in (1, 2, 3, 4))
    gone = [idle] if group.engine in SIMULATED else [idle, waiting]  # openGauss waits for its lock timeout
    waiting.send(live.update())
    patient.send(live.update())
    time.sleep(1)  # for the acknowledgements
    with ports_cut_off(group, [client.port for client in gone]):
        for client in gone:
            client.reset()
        assert not any(client.is_unlocked() for client in gone)
    wait_for("the locks to be freed", lambda: all(client.is_unlocked() for client in gone), 45, every=1)
    waiting.reset()
    live.connection.commit()
    patient.commit_after_answer()


@scenario(layouts=["single"], empty={SIMULATED: "it retransmits for as long as the kernel does"})
def test_a_dead_host_loses_its_sessions_but_not_one_that_returns_or_reads_slowly(group):
    follow_host_check(group)
    idle, answered, back, back_answered, slow = (Client(group, row) for row in (1, 2, 3, 4, 5))
    slow.send("SELECT repeat('x', 1000000) FROM t a, t b")
    for client in (answered, back_answered):
        client.send(group.pick(postgresql="SELECT pg_sleep(3)", mysql="SELECT sleep(3)"))
    time.sleep(1)  # for the acknowledgements
    with ports_cut_off(group, [idle.port, answered.port]):
        began = time.monotonic()
        with ports_cut_off(group, [back.port, back_answered.port]):
            time.sleep(60)
        wait_for("the locks to be freed", lambda: idle.is_unlocked() and answered.is_unlocked(), 85, every=1)
        time.sleep(max(0, began + 140 - time.monotonic()))
    back.connection.commit()
    back_answered.commit_after_answer()
    slow.commit_after_answer()


@scenario(layouts=["single"], empty={"mysql": "it has no such settings", SIMULATED: "it has no group configuration"})
def test_the_users_keepalives_win(group):
    name = group.pick(postgresql="tcp_keepalives_idle", mariadb="tcp_keepalive_time")

    def shown():
        return group.database_sql(group.vip, group.pick(postgresql="SHOW ", mariadb="SELECT @@") + name)
    for value, expected in (("300", "300"), ("", "10")):
        group.shell("n1", "-y", "group", "edit-config", "main", "--set", "%s=%s" % (name, value))
        wait_for("the setting", lambda expected=expected: shown() == expected)
        group.wait_health("ok")
        assert not group.instance(group.first).get("restart_pending")
