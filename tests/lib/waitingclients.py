"""Clients with default settings that are connected through a VIP and send nothing, and the time at which each gets an error."""

import collections
import functools
import http.client
import os
import re
import selectors
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg

from lab import MYSQL, enter_namespace, wait_for

JDBC_JAR = "/usr/share/java/postgresql.jar"
JDBC_CLIENT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "WaitingClients.java")
PG_SLEEP = "SELECT pg_sleep(3600)"


def vip_metric(lab, host, name, address):
    """A sample of the host's /metrics; None if it is missing."""
    connection = http.client.HTTPConnection(host)
    connection.sock = lab.secure(lab.connect(host, lab.env["LAB_PEER_PORT"], timeout=30))
    try:
        connection.request("GET", "/metrics")
        found = re.search(r'^%s\{[^}]*address="%s"[^}]*\} (\S+)' % (name, re.escape(address)), connection.getresponse().read().decode(), re.M)
    finally:
        connection.close()
    return float(found[1]) if found else None


class WaitingClients:
    """Use as a context manager. `errors` maps each kind of client to the wall-clock times of its errors."""

    def __init__(self, lab):
        self.lab = lab
        self.counts, self.by_address, self.errors = collections.Counter(), collections.Counter(), collections.defaultdict(list)
        self.sleepers, self.connections, self.processes = 0, [], []
        self.selector, self.is_closing = selectors.DefaultSelector(), False
        self.watcher = threading.Thread(target=self._watch)
        self.client_host = ThreadPoolExecutor(1, initializer=enter_namespace, initargs=("/run/netns/%sclient" % lab.env["LAB_NETNS_PREFIX"],))

    def __enter__(self):
        self.watcher.start()
        return self

    def __exit__(self, *_):
        self.is_closing = True
        self.watcher.join()
        for process in self.processes:
            process.kill()
            process.wait()
        for connection in self.connections:
            connection.close()
        self.selector.close()
        self.client_host.shutdown()

    def _watch(self):
        while not self.is_closing:
            for key, _ in self.selector.select(0.1):
                key.data(key.fd)

    def _count(self, kind, address, count, is_sleeping):
        self.counts[kind] += count
        self.by_address[address] += count
        self.sleepers += count if is_sleeping else 0

    def _read_connection(self, kind, read, fd):
        try:
            read()
        except (psycopg.OperationalError, ConnectionError):
            self.errors[kind].append(time.time())
            self.selector.unregister(fd)

    def psycopg(self, address, state, count=1, store=False):
        """state: "idle", "listening" or "awaiting an answer"."""
        env, kind = self.lab.env, "psycopg, %s%s" % ("the store, " if store else "", state)
        for _ in range(count):
            connection = self.client_host.submit(
                psycopg.connect, host=address, port=env["LAB_SQL_PORT" if store else "LAB_DB_PORT"], autocommit=True,
                dbname="config" if store else env["LAB_DATABASE"], user=env["LAB_USER"], password=env["LAB_PASSWORD"]).result()
            self.connections.append(connection)
            if state == "listening":
                connection.execute("LISTEN mha_leader" if store else "LISTEN quiet")
            elif state != "idle":
                connection.pgconn.send_query(PG_SLEEP.encode())
            self.selector.register(connection.fileno(), selectors.EVENT_READ,
                                   functools.partial(self._read_connection, kind, connection.pgconn.consume_input))
        self._count(kind, address, count, state == "awaiting an answer")

    def pymysql(self, address, count=1):
        """Idle connections. The library has no call that waits on one, so its socket is read."""
        import pymysql
        env, kind = self.lab.env, "PyMySQL, idle"
        for _ in range(count):
            connection = self.client_host.submit(pymysql.connect, host=address, port=int(env["LAB_DB_PORT"]), user=env["LAB_USER"],
                                                 password=env["LAB_PASSWORD"]).result()
            self.connections.append(connection)
            self.selector.register(connection._sock, selectors.EVENT_READ,
                                   functools.partial(self._read_connection, kind, functools.partial(connection._sock.recv, 1)))
        self._count(kind, address, count, False)

    def _start(self, kind, error, words, copies=1):
        """Runs a program whose clients each print `error` when they fail."""
        command, env = self.lab.shortcut(["client", *words])
        output, theirs = os.pipe()
        self.processes += [subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs) for _ in range(copies)]
        os.close(theirs)
        self.connections.append(open(output, "rb"))
        text = bytearray()

        def read(fd):
            data, before = os.read(fd, 1 << 20), text.count(error)
            text.extend(data)
            self.errors[kind] += [time.time()] * (text.count(error) - before)
            if not data:
                self.selector.unregister(fd)
        self.selector.register(output, selectors.EVENT_READ, read)

    def pgbench(self, address, count):
        env, kind, script = self.lab.env, "pgbench, awaiting an answer", os.path.join(self.lab.dir, "sleep.sql")
        with open(script, "w", encoding="ascii") as f:
            f.write(PG_SLEEP)
        self._start(kind, b"aborted in command", ["pgbench", "-n", "-f", script, "-c", count, "-h", address, "-p", env["LAB_DB_PORT"],
                                                  "-U", env["LAB_USER"], env["LAB_DATABASE"]])
        self._count(kind, address, count, True)

    def jdbc(self, address, count):
        env, kind = self.lab.env, "JDBC, awaiting an answer"
        url = "jdbc:postgresql://%s:%s/%s?user=%s" % (
            "[%s]" % address if ":" in address else address, env["LAB_DB_PORT"], env["LAB_DATABASE"], env["LAB_USER"])
        self._start(kind, b"SQLSTATE 08", ["java", "-cp", JDBC_JAR, JDBC_CLIENT, url, count, PG_SLEEP])
        self._count(kind, address, count, True)

    def mariadb(self, address, count=1):
        env, kind = self.lab.env, "mariadb, awaiting an answer"
        # The copies share a pipe, and each prints "ERROR" and the rest of the message in separate writes.
        self._start(kind, b"(HY000)", ["mariadb", "--no-defaults", "-h", address, "-P", env["LAB_DB_PORT"], "-u", env["LAB_USER"],
                                       "-e", "SELECT SLEEP(3600)"], count)
        self._count(kind, address, count, True)

    def wait_quiet(self, primary):
        """Until the server runs every query and has acknowledged every byte: a client that retransmits is reset without any help."""
        sql = ("SELECT count(*) FROM information_schema.processlist WHERE state = 'User sleep'" if self.lab.engine in MYSQL else
               "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
        wait_for("%d running queries" % self.sleepers, lambda: int(self.lab.database_sql(primary, sql)) >= self.sleepers, every=0.5)
        wait_for("all data to be acknowledged", lambda: "timer:(on" not in self.lab.run("client", "ss", "-Htno", "state", "established").stdout)

    def wait_tracked(self, hosts):
        def is_tracked():
            return all((vip_metric(self.lab, host, "mha_vip_tracked_connections", address) or 0) >= count
                       for host in hosts for address, count in self.by_address.items())
        wait_for("%s to list the connections" % ", ".join(hosts), is_tracked, every=0.2)

    def waiting(self):
        """The number of clients without an error, by kind."""
        return self.counts - collections.Counter({kind: len(self.errors[kind]) for kind in self.counts})
