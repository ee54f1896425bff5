"""What MariaDB 12.3 and MySQL 26 do differently, as far as it can be tested without these servers."""

import os
import pathlib
import re
import subprocess

import pytest

from dbd import CREATE, REFUSED, START, find_bin
from dbd_steps import primary
from engine_users import mariadb_only
from mysql_nodes import as_root, run, try_document, unmanaged_server

READ_ONLY = re.compile(r"@@(global\.)?read_only")


@pytest.mark.parametrize("user, version, verdict", [
    ("mariadb", "10.11.19-MariaDB", "tested"), ("mariadb", "11.4.13-MariaDB", "untested"), ("mariadb", "12.2.2-MariaDB", "refused"),
    ("mariadb", "12.3.4-MariaDB", "untested"), ("mariadb", "13.0.1-MariaDB", "refused"), ("mariadb", "26.7.0", "refused"),
    ("mysql", "9.7.4", "tested"), ("mysql", "26.7.0", "untested"), ("mysql", "26.10.1", "untested"), ("mysql", "27.1.0", "refused"),
], indirect=["user"])
def test_the_doctor_says_which_versions_are_untested(user, node, version, verdict):
    n = node(1)
    programs = pathlib.Path(n.dir, "bin")
    programs.mkdir()
    for name in ("mysqld", "mariadbd"):
        (programs / name).write_text(f"#!/bin/sh\necho '{name}  Ver {version} for Linux'\n")
        (programs / name).chmod(0o755)
    n.instance["bin_dir"] = str(programs)
    n.write_config()
    report = subprocess.run([find_bin("mha-dbd"), "--config", n.dir + "/node.yaml", "--group", "main", "--doctor"], capture_output=True,
                            text=True, timeout=120, check=False).stdout
    assert "the server's version is supported" in report
    assert ("is not supported" in report, "is untested" in report) == (verdict == "refused", verdict == "untested"), report


@mariadb_only
def test_read_only_may_be_a_word(user, node):
    """MariaDB 12 shows OFF, ON or a stricter mode in place of 0 and 1. Each statement of mha-dbd must give the same answer."""
    for setting in "=ON", "_max_sql_text_length=16384", "_consumer_events_statements_current=ON", "_consumer_events_statements_history_long=ON":
        node(1).start_with("performance_schema" + setting)
    p = primary(node)
    user.write(p)
    run(p, "SET GLOBAL read_only=1")
    p.wait(lambda r: b"read_only is on" in r.failure)
    history = "SELECT DISTINCT hex(sql_text) FROM performance_schema.events_statements_history_long WHERE sql_text LIKE 'SELECT %'"
    logged = [bytes.fromhex(text).decode() for text, in run(p, history)]
    statements = {sql for sql in logged if READ_ONLY.search(sql) and "'app'" not in sql}
    assert len(statements) >= 3
    run(p, "SET GLOBAL rpl_semi_sync_master_timeout=4294967294")  # as on a replica, so that read_only decides
    for sql in statements:
        for number, word in (("0", "'OFF'"), ("1", "'ON'"), ("1", "'NO_LOCK'"), ("1", "'NO_LOCK_NO_ADMIN'")):
            assert run(p, READ_ONLY.sub(word, sql)) == run(p, READ_ONLY.sub(number, sql)), (word, sql)


@mariadb_only
def test_the_binary_log_cannot_be_moved_into_innodb(user, node):
    n = node(1).start_with("binlog-storage-engine=innodb").start_with("binlog_directory=elsewhere")
    n.do(CREATE)
    n.do(START)
    n.wait_note("ignoring the setting binlog_storage_engine")
    options = pathlib.Path(n.dir, "state/dbd/main/server.cnf").read_text(encoding="utf-8")
    assert "log_bin=" in options and not re.search("binlog.(storage|directory)", options)
    for line in ("all set binlog_storage_engine = 'innodb'", "all set binlog_directory = 'elsewhere'"):
        m = try_document(n, line)
        assert m.rc == REFUSED and b"is managed by mha4rdb" in m.text, m.text


@as_root
@mariadb_only
def test_a_database_with_a_binary_log_in_innodb_is_not_adopted(user, node):
    n = node(1)
    with unmanaged_server(n, n.instance["settings"] + ["socket=%s/own.sock" % n.data]):
        pathlib.Path(n.data, "binlog-000000.ibb").touch()
    m = n.ask(CREATE)
    assert m.rc == REFUSED and b"remove binlog_storage_engine" in m.text and not os.path.exists(n.data + "/mha.id"), m.text
    os.remove(n.data + "/binlog-000000.ibb")
    assert b"adopted" in n.do(CREATE).text
