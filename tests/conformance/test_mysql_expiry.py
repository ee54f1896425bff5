"""MariaDB and MySQL: binary logs expire by the user's setting and the time that has passed, whatever the clock says."""

import os
import pathlib
import time

import pytest

from dbd import ENGINES, FAST, STOP
from test_contract import primary, replica_of, wait_holds
from test_mysql import run, user  # noqa: F401
from test_mysql_managed import apply_document, try_document

pytestmark = pytest.mark.long


def rotate(n):
    """Returns the log that was closed."""
    name = run(n, "SHOW BINARY LOGS")[-1][0]
    run(n, "FLUSH LOCAL BINARY LOGS")
    return pathlib.Path(n.data, name)


def expect_kept(n, log):
    until = time.monotonic() + 7  # three rounds of maintenance
    n.wait(lambda r: time.monotonic() > until)
    assert log.exists()


def test_a_clock_jump_keeps_the_logs_that_a_replica_needs(user, node):  # noqa: F811
    node(1, settings=ENGINES[user.engine]["settings"] + ["loose-expire-logs-days=2"])
    p = primary(node)
    n = replica_of(p, node, 2)
    n.do(STOP, mode=FAST)
    user.write(p)
    needed = rotate(p)
    for log in pathlib.Path(p.data).glob("binlog.0*"):
        os.utime(log, (time.time() - 400 * 86400,) * 2)
    rotate(p)
    p.do(STOP, mode=FAST)
    p.promote(1)
    expect_kept(p, needed)
    n.follow(p)
    n.wait(lambda r: r.position == p.fresh().position)
    wait_holds(user, n, 1)


def test_logs_expire_by_the_users_setting(user, node):  # noqa: F811
    switch = "binlog_expire_logs_seconds" if user.engine == "mariadb" else "binlog_expire_logs_auto_purge"
    node(1, settings=ENGINES[user.engine]["settings"] + ["binlog_expire_logs_seconds=1"])
    p = primary(node)
    never = "primary set %s = '0'" % switch
    assert not try_document(p, never).rc
    apply_document(p, 1, never)
    log = rotate(p)
    os.utime(log, (time.time() + 86400,) * 2)  # the clock has jumped back
    expect_kept(p, log)
    apply_document(p, 2)
    p.wait(lambda r: not log.exists())
    run(p, "SET GLOBAL %s = 0" % switch)
    expect_kept(p, rotate(p))
