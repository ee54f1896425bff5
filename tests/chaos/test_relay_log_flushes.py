"""sync_relay_log on MariaDB and MySQL, with true power cuts and a busy primary."""

import time

import pytest

from chaos import power_off, power_on
from lab import MYSQL, Lab, wait_for, why_not
from soak import is_relaxed, relax_relay_log

pymysql = pytest.importorskip("pymysql", reason="`contrib/setup --engines` installs the engines and their clients")
pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.seconds(1200)]

PATIENCE_S = 240
WORK = """CREATE PROCEDURE work(count int) BEGIN
    DECLARE i int DEFAULT 0;
    START TRANSACTION;
    WHILE i < count DO SET i = i + 1; INSERT INTO t VALUES (NULL); END WHILE;
    COMMIT;
END"""


@pytest.fixture(scope="module", name="lab", params=MYSQL)
def pair(request):
    if why_not(request.param):
        pytest.skip(why_not(request.param))
    with Lab(nodes=2, arbiter=True, engine=request.param, disks=True) as lab:
        primary, _ = roles(lab)
        query(lab, primary, "CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY)")
        query(lab, primary, WORK)
        yield lab


def connect(lab, host):
    return pymysql.connect(unix_socket="%s/%s/run/main/mysql.sock" % (lab.dir, host), user="root", database=lab.env["LAB_DATABASE"], autocommit=True)


def query(lab, host, sql):
    with connect(lab, host) as conn, conn.cursor() as cursor:
        cursor.execute(sql)
        return (cursor.fetchone() or [None])[0]


def roles(lab):
    primary = lab.group(lab.wait_redundant(PATIENCE_S))["primary"]
    return primary, next(host for host in lab.data_hosts if host != primary)


def count_rows(lab, host):
    return query(lab, host, "SELECT COUNT(*) FROM t")


def cut_power_with_backlog(lab, primary, replica):
    """The replica has acknowledged commits that it has not applied. The primary stays off. Returns the number of rows."""
    with connect(lab, replica) as conn:
        conn.query("LOCK TABLES t READ")
        for _ in range(5):
            query(lab, primary, "CALL work(3)")
        rows = count_rows(lab, primary)
        power_off(lab, lab.hosts)
    power_on(lab, [host for host in lab.hosts if host != primary])
    return rows


def test_a_returning_replica_catches_up_before_commits_wait_for_it(lab):
    primary, replica = roles(lab)
    lab.crash(replica)
    with connect(lab, primary) as conn:
        waits = []

        def write_and_check():
            for _ in range(20):
                began = time.monotonic()
                conn.query("CALL work(4)")
                waits.append(time.monotonic() - began)
            return any(instance["sync"] for instance in lab.group().get("instances", []))
        for _ in range(600):
            conn.query("CALL work(100)")
        lab.start(replica)
        wait_for("a synchronous replica", write_and_check, PATIENCE_S, every=0)
    assert max(waits) < 1
    assert query(lab, replica, "SELECT @@sync_relay_log") == 1


def test_a_relaxed_replica_is_not_promoted_after_a_power_cut_until_it_has_caught_up(lab):
    primary, replica = roles(lab)
    relax_relay_log(lab, 5000)
    wait_for("the new value", lambda: query(lab, replica, "SELECT @@sync_relay_log") == 5000)
    rows = cut_power_with_backlog(lab, primary, replica)
    lab.wait_reason("unflushed relay log", PATIENCE_S)
    assert lab.shell(replica, "-y", "group", "failover", "main", check=False).returncode != 0
    lab.start(primary)
    assert roles(lab) == (primary, replica)
    lab.crash(primary)
    assert count_rows(lab, lab.wait_primary(primary, PATIENCE_S)) == rows
    lab.start(primary)


def test_back_at_the_default_a_replica_is_promoted_after_a_power_cut(lab):
    primary, replica = roles(lab)
    relax_relay_log(lab, 0)
    lab.shell(primary, "-y", "group", "edit-config", "main", "--set", "sync_relay_log=")
    wait_for("the default", lambda: not is_relaxed(lab) and query(lab, replica, "SELECT @@sync_relay_log") == 1)
    rows = cut_power_with_backlog(lab, primary, replica)
    assert count_rows(lab, lab.wait_primary(primary, PATIENCE_S)) == rows
    lab.start(primary)
