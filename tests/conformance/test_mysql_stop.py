"""A power failure after MariaDB has closed its binary log, and before InnoDB has flushed the last commit."""

import concurrent.futures
import os
import pathlib
import signal

from dbd import STOPPED, SYNC_SET
from test_contract import primary
from test_mysql import run
from test_mysql import user  # noqa: F401  (the fixture)
from test_mysql_durability import mariadb_only

IN_USE_OFFSET = 21


@mariadb_only
def test_a_logged_commit_that_is_only_prepared_is_completed(user, node):  # noqa: F811
    p = primary(node)
    user.write(p)
    p.do(SYNC_SET, sync_members="n2", sync_count=1)
    p.lease(50000)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(run, p, "INSERT INTO app.t (i, node) VALUES (101, 'prepared')")
        try:
            p.wait(lambda _: run(p, "SHOW STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'")[0][1] == "1")
        finally:
            os.kill(p.server_pid(), signal.SIGKILL)
    p.wait(lambda r: r.process == STOPPED)
    with max(pathlib.Path(p.data).glob("binlog.??????")).open("r+b") as log:
        log.seek(IN_USE_OFFSET)
        log.write(b"\0")
    p.promote(2)
    assert run(p, "SELECT node FROM app.t WHERE i = 101") == (("prepared",),)
