"""Clients of the lab's database that hold a transaction open until they are told to commit."""

import contextlib
import os
import socket
import threading

from lab import DEADLINE_S, MYSQL, enter_namespace


def connect(lab, address=None, to_store=False, via="client", **options):
    """A DB-API connection with default settings but for `options`, from the host `via` through the VIP or to the address."""
    env, made = lab.env, []
    port, database = (env["LAB_SQL_PORT"], "config") if to_store else (env["LAB_DB_PORT"], env["LAB_DATABASE"])

    def work():
        enter_namespace("/run/netns/" + env["LAB_NETNS_PREFIX"] + via)
        module = __import__("pymysql" if lab.engine in MYSQL and not to_store else "psycopg2")
        try:
            made.append(module.connect(host=address or lab.vip, port=int(port), password=env["LAB_PASSWORD"], database=database,
                                       **{"user": env["LAB_USER"], **options}))
        except module.Error as error:
            made.append(error)
    thread = threading.Thread(target=work)
    thread.start()
    thread.join()
    if isinstance(made[0], Exception):
        raise made[0]
    return made[0]


def begin(lab, table, value):
    """A connection whose open transaction has inserted a row."""
    connection = connect(lab)
    connection.cursor().execute("INSERT INTO %s VALUES (%d)" % (table, value))
    return connection


def is_disconnected(connection):
    """Runs a short transaction."""
    try:
        connection.cursor().execute("SELECT 1")
        connection.commit()
    except (connection.OperationalError, connection.InterfaceError, connection.DatabaseError):
        return True
    return False


class Session:
    """A transaction that stays open on a DB-API connection, which is taken. Use as a context manager.

    With `writes`, it has inserted a row into the table `held`; otherwise it has only read, as on a replica or the store.
    """

    def __init__(self, connection, writes=True):
        self.connection, self.error = connection, None
        fd = connection.fileno() if hasattr(connection, "fileno") else connection._sock.fileno()
        self.socket = socket.socket(fileno=os.dup(fd))
        if writes:
            connection.cursor().execute("CREATE TABLE IF NOT EXISTS held (id bigint PRIMARY KEY)")
            connection.commit()
        self.writes = writes
        self.execute()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()
        with contextlib.suppress(self.connection.Error):
            self.connection.close()

    def execute(self):
        key = int.from_bytes(os.urandom(7), "big")
        self.connection.cursor().execute("INSERT INTO held VALUES (%d)" % key if self.writes else "SELECT 1")

    def abort(self):
        """Makes a statement that waits in another thread fail."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def survived(self, seconds=DEADLINE_S):
        """Commits and begins the next transaction. False if that fails or takes longer; `error` then says why."""
        timer = threading.Timer(seconds, self.abort)
        timer.start()
        try:
            self.connection.commit()
            self.execute()
        except self.connection.Error as error:
            self.error = self.error or " ".join(repr(error).split())
        finally:
            timer.cancel()
        return self.error is None


def hold(lab, address=None, writes=True):
    """A Session on the lab's database, through the VIP or to the address."""
    return Session(connect(lab, address), writes)


def hold_on_store(lab):
    """A Session on the store through the VIP. It has no open transaction, which an election may abort."""
    connection = connect(lab, to_store=True)
    connection.autocommit = True
    return Session(connection, writes=False)
