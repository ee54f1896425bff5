"""The primary of MariaDB or MySQL is killed under four writers, rejoins, and becomes the primary again. Every node keeps every acknowledged row."""

import itertools
import os
import pathlib
import tempfile
import threading
import time

import pytest

from lab import MYSQL, Lab, wait_for, why_not

pymysql = pytest.importorskip("pymysql", reason="`contrib/setup --engines` installs the engines and their clients")
pytestmark = pytest.mark.lab

ROUNDS = 50
WRITERS = 4
PATIENCE_S = 600  # a MySQL node is cloned in most rounds


class Writers:
    """Clients that insert unique ids through the VIP and reconnect after every error."""

    def __init__(self, lab):
        self.lab, self.acknowledged, self.ids = lab, [], itertools.count(1)
        self.done = threading.Event()
        self.threads = [threading.Thread(target=self.write) for _ in range(WRITERS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        for thread in self.threads:
            thread.join()

    def write(self):
        env = self.lab.env
        while not self.done.wait(0.1):
            try:
                conn = pymysql.connect(user=env["LAB_USER"], password=env["LAB_PASSWORD"], database=env["LAB_DATABASE"], autocommit=True,
                                       read_timeout=10, defer_connect=True)
                conn.connect(self.lab.connect(self.lab.vip, env["LAB_DB_PORT"], timeout=2))
                with conn, conn.cursor() as cursor:
                    while not self.done.wait(0.02):
                        row = next(self.ids)
                        cursor.execute("INSERT INTO rounds VALUES (%s)", row)
                        self.acknowledged.append(row)
            except (OSError, pymysql.Error):
                pass

    def wait_writing(self):
        count = len(self.acknowledged)
        wait_for("acknowledged rows", lambda: len(self.acknowledged) >= count + 5 * WRITERS, PATIENCE_S)


def connect_root(lab, host):
    return pymysql.connect(unix_socket=os.path.join(lab.dir, host, "run", "main", "mysql.sock"), user="root", database=lab.env["LAB_DATABASE"])


def rows_on(lab, host):
    with connect_root(lab, host) as conn, conn.cursor() as cursor:
        cursor.execute("SELECT id FROM rounds")
        return {row[0] for row in cursor.fetchall()}


def check_every_node(lab, acknowledged):
    """Replicas apply in commit order: a node that has a row which was written later must have all that were acknowledged before."""
    wanted = set(acknowledged)
    last = -len(wanted)
    wait_for("a last row", lambda: lab.database_sql(lab.vip, "REPLACE INTO rounds VALUES (%d); SELECT 1" % last, check=False), PATIENCE_S, 0.2)

    def rows_once_caught_up(host):
        try:
            rows = rows_on(lab, host)
        except pymysql.OperationalError:
            return None
        return rows if last in rows else None
    for host in lab.data_hosts:
        missing = wanted - wait_for("%s to catch up" % host, lambda: rows_once_caught_up(host), PATIENCE_S, 0.2)
        assert not missing, "%s lacks %d of %d acknowledged rows: %s" % (host, len(missing), len(wanted), sorted(missing)[:20])


def switch_to(lab, host):
    """Asked again until it has worked: on a busy machine the target may not catch up in time."""
    def has_arrived():
        lab.shell(host, "group", "switchover", "main", "--to", host, "-y", check=False, timeout=PATIENCE_S)
        return lab.wait_primary(seconds=PATIENCE_S) == host
    wait_for("a switchover to %s" % host, has_arrived, PATIENCE_S, 1)


def kill_and_switch_back(lab, writers):
    """Returns the seconds until the group was fully redundant again, or None if the server was restarted in place."""
    old = lab.wait_primary(seconds=PATIENCE_S)
    writers.wait_writing()
    server, start = lab.postmaster(old), time.monotonic()
    lab.signal(server)
    wait_for("the server to exit", lambda: not os.path.exists("/proc/%d" % server), PATIENCE_S)
    writers.wait_writing()
    lab.wait_redundant(PATIENCE_S)
    if lab.wait_primary(seconds=PATIENCE_S) == old:
        return None
    seconds = time.monotonic() - start
    check_every_node(lab, writers.acknowledged)  # a switchover to a node that is still catching up would be abandoned
    switch_to(lab, old)
    writers.wait_writing()
    lab.wait_redundant(PATIENCE_S)
    return seconds


@pytest.mark.long
@pytest.mark.seconds(5400)
@pytest.mark.parametrize("engine", ["mariadb", "mysql"])
def test_every_node_has_every_acknowledged_row(engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    # On a disk: in /dev/shm MariaDB maps its redo log, so a killed server loses no commit record and recovery truncates nothing.
    with Lab(tempfile.mkdtemp(prefix="mha-lab-", dir="/var/tmp"), nodes=3, profile="relaxed", engine=engine) as lab:
        lab.database_sql(lab.vip, "CREATE TABLE rounds (id bigint PRIMARY KEY)")
        lab.wait_redundant(PATIENCE_S)
        with Writers(lab) as writers:
            for number in range(1, ROUNDS + 1):
                seconds = wait_for("a failover", lambda: kill_and_switch_back(lab, writers), PATIENCE_S)
                check_every_node(lab, writers.acknowledged)
                print("%s round %d: redundant after %.1f s, %d rows acknowledged" % (engine, number, seconds, len(writers.acknowledged)), flush=True)


def erase_history(lab, host):
    with connect_root(lab, host) as conn, conn.cursor() as cursor:
        is_old = "MariaDB" in conn.get_server_info() or conn.get_server_info().startswith("8.0")
        cursor.execute("RESET MASTER" if is_old else "RESET BINARY LOGS AND GTIDS")


@pytest.mark.long
@pytest.mark.seconds(1800)
@pytest.mark.parametrize("engine", MYSQL)
def test_an_erased_gtid_history_loses_no_row_and_needs_no_operator(engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(nodes=2, arbiter=True, engine=engine) as lab:
        lab.database_sql(lab.vip, "CREATE TABLE rounds (id bigint PRIMARY KEY)")
        primary = lab.wait_primary()
        replica = next(host for host in lab.data_hosts if host != primary)
        with Writers(lab) as writers:
            for host in (primary, replica):
                lab.wait_redundant(PATIENCE_S)
                writers.wait_writing()
                witness = pathlib.Path(lab.dir, replica, "pg", "data", "witness")
                witness.touch()
                erase_history(lab, host)
                wait_for("a new copy", lambda witness=witness: not witness.exists(), PATIENCE_S)
                lab.wait_redundant(PATIENCE_S)
                assert lab.wait_primary() == primary
                check_every_node(lab, writers.acknowledged)
        events = lab.shell(primary, "cluster", "events", "--limit", "200").stdout
        assert f"the GTID history of {primary} was erased" in events and "rolled back" not in events, events
        switch_to(lab, replica)


@pytest.mark.long
@pytest.mark.parametrize("engine", ["mariadb"])
def test_every_node_gets_the_errant_transactions_of_a_promoted_replica(engine):
    def has_errant(host):
        with connect_root(lab, host) as conn:
            return conn.cursor().execute("SHOW DATABASES LIKE 'errant'")

    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(nodes=3, engine=engine) as lab:
        lab.database_sql(lab.vip, "CREATE TABLE rounds (id bigint PRIMARY KEY)")
        lab.wait_redundant(PATIENCE_S)
        primary = lab.wait_primary()
        errant, other = (host for host in lab.data_hosts if host != primary)
        lab.shell(errant, "-y", "group", "tag", "main", other, "nofailover=yes")
        lab.shell(errant, "-y", "group", "policy", "main", "failover_delay=10s")
        lab.shell(errant, "-y", "group", "policy", "main", "durability=async")
        check_every_node(lab, [])
        lab.crash(primary)
        with connect_root(lab, errant) as conn:
            conn.query("CREATE DATABASE errant")
        assert lab.wait_primary(not_this=primary) == errant
        lab.start(primary)
        lab.shell(errant, "-y", "group", "tag", "main", other, "nofailover=no")
        lab.wait_redundant(PATIENCE_S)
        check_every_node(lab, [])
        assert all(map(has_errant, lab.data_hosts))
        assert "could skip" in lab.shell(errant, "cluster", "events", "--limit", "500").stdout
