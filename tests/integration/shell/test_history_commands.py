"""mha-shell's commands for histories (docs/watch.md), on one node of the store."""
import contextlib
import csv
import json
import sqlite3
import subprocess

import pytest
from shell_runner import SHELL, run
from sqlfixtures import node  # noqa: F401 (fixture)
from storebackups import save
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED
NAME = 'l\'é "t"'
TABLE = '"l\'é ""t"""'


def options(node):  # noqa: F811
    return ["--sql-host", str(node.run), "--sql-port", str(node.port)]


def history(node, *words):  # noqa: F811
    return run(*options(node), "history", *words)


def shown(node, *words):  # noqa: F811
    return json.loads(history(node, "show", NAME, "-f", "json", *words).stdout)["changes"]


@pytest.fixture
def c(node):  # noqa: F811
    """The table belongs to the postgresql dialect, and the shell's sessions use the other."""
    with contextlib.closing(node.pg3(options="-c mha.dialect=postgresql")) as connection:
        node.do("ALTER DATABASE config SET mha.protect_tables = on")
        connection.execute(f"DROP TABLE IF EXISTS {TABLE}; CREATE TABLE {TABLE} (name text PRIMARY KEY, value integer)")
        assert history(node, "enable", NAME, "2MB").returncode == 0
        yield connection


def test_an_operator_sees_who_changed_a_setting(node, c):  # noqa: F811
    for sql in ("INSERT INTO %s VALUES ('mtu', 1500), ('x\033', 1)", "UPDATE %s SET value = 9000 WHERE name = 'mtu'",
                "DELETE FROM %s WHERE value = 1"):
        c.execute(sql % TABLE)
    assert [line.split(None, 3)[3] for line in history(node, "show", NAME, "name=mtu").stdout.splitlines()[1:]] == [
        'app       insert     name="mtu" value=1500', 'app       update     name="mtu" value=1500 -> 9000']
    changes = shown(node)
    assert [change["op"] for change in changes] == ["reread", "insert", "insert", "update", "delete"]
    assert shown(node, "--limit", "1") == changes[-1:] and shown(node, "value=9000") == changes[3:4]
    assert shown(node, "--after", str(changes[1]["rev"]), "--limit", "1") == changes[3:4]
    rows = list(csv.DictReader(history(node, "show", NAME, "-f", "csv").stdout.splitlines()))
    assert (rows[-1]["user"], rows[-1]["row"]) == ("app", 'name="x\\u001B" value=1')
    assert json.loads(history(node, "list", "-f", "json").stdout)["rows"] == [{"table": NAME, "limit_kb": 2048}]

    for words, text in ((["disable", NAME], "-y"), (["enable", NAME, "2"], "invalid size"), (["enable", NAME, "1kB"], "between 64 kB"),
                        (["show", NAME, "mtu"], "COLUMN=VALUE"), (["show", NAME, "nope=1"], "no column"),
                        (["enable", "none"], "no such table")):
        done = history(node, *words)
        assert done.returncode != 0 and text in done.stderr, done.stderr
    assert history(node, "disable", NAME, "-y").returncode == 0
    assert "has no history" in history(node, "show", NAME).stderr


def test_a_condition_takes_values_as_people_write_them(node, c):  # noqa: F811
    c.execute(f"ALTER TABLE {TABLE} ADD b boolean, ADD n numeric(5, 2); INSERT INTO {TABLE} VALUES ('1', NULL, true, 1.5), ('b', 0, false, 2)")
    c.execute(f"ALTER TABLE {TABLE} DROP b")
    for condition, names in (("b=t", ["1"]), ("B=false", ["b"]), ("n=1.50", ["1"]), ("name=1", ["1"]), ("value=NULL", ["1"]), ("value=x", [])):
        assert [change["new"]["name"] for change in shown(node, condition)] == names, condition


def test_following_goes_on_behind_a_gap(node, c):  # noqa: F811
    command = [SHELL, *options(node), "history", "follow", NAME, "-f", "json", "--after", str(shown(node)[-1]["rev"])]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process, contextlib.ExitStack() as stack:
        stack.callback(process.kill)
        for sql in ("INSERT INTO %s VALUES ('a', 1)", "UPDATE %s SET value = 2", "ALTER TABLE %s ADD note text", "DELETE FROM %s"):
            c.execute(sql % TABLE)
            assert json.loads(process.stdout.readline()) == shown(node)[-1]
        c.execute(f"DROP TABLE {TABLE}")
        assert process.wait() != 0 and "has no history" in process.stderr.read()


def test_an_export_leaves_the_history_out(node, c, tmp_path):  # noqa: F811
    c.execute(f"INSERT INTO {TABLE} VALUES ('a', 1)")
    for i, source in enumerate(([], [save(node)])):
        done = run(*options(node), "store", "export", str(tmp_path / f"{i}.db"), *source)
        assert done.returncode == 0, done.stderr
        with contextlib.closing(sqlite3.connect(tmp_path / f"{i}.db")) as db:
            assert db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'").fetchall() == [(NAME,)]
