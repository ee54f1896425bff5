"""A replica that a `clone` command has created is an ordinary replica, unlike a host after `mhad readdress --clone`."""

import json
import pathlib

import pytest

from dbd import DETACH, IMMEDIATE, REBUILD, STOP
from dbd_steps import wait_until
from pg_nodes import postgresql_user, primary, replica, run, value  # noqa: F401

CLONE = """clone: {command: 'echo from $MHA_PEER_NODE; $MHA_BIN_DIR/pg_basebackup -d "$MHA_PEER_CONNINFO" -D $MHA_DATA_DIR -c fast'%s}"""
ISOLATION = "SELECT current_setting('archive_mode') || ' ' || current_setting('max_logical_replication_workers')"
ARCHIVING = ["shared_buffers=16MB", "archive_mode=on", "archive_command='/bin/true'"]


def settings_of(user, n):
    with user.connect(n) as conn:
        return dict(conn.execute("SELECT name, reset_val FROM pg_settings").fetchall())


def differences(user, one, other):
    ours, theirs = settings_of(user, one), settings_of(user, other)
    return {name for name in ours if ours[name] != theirs[name]}


def test_the_replica_has_the_primarys_settings_and_keeps_its_subscriptions(user, node):
    p = primary(node, settings=ARCHIVING)
    run(user, p, "CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port=1' PUBLICATION p WITH (connect = false)", "ALTER SUBSCRIPTION s ENABLE")
    ordinary, n = replica(node, p, 2, settings=ARCHIVING), replica(node, p, 3, settings=ARCHIVING, lines=[CLONE % ""])
    assert "from n1" in pathlib.Path(n.dir, "state/dbd/main/command.log").read_text() and "clone command" not in n.log()
    wait_until(n, lambda: differences(user, n, p) == differences(user, ordinary, p), 10)
    p.do(STOP, mode=IMMEDIATE)
    n.do(DETACH)
    n.promote(2)
    assert value(user, n, "SELECT subenabled FROM pg_subscription")
    run(user, n, "CREATE TABLE t (i int)", "SELECT pg_switch_wal()")
    wait_until(n, lambda: value(user, n, "SELECT archived_count > 0 FROM pg_stat_archiver"))


@pytest.mark.parametrize(("history", "expected"), [("10.0.0.0/24=10.1.0.0/24;", "on 4"), ("--clone 10.0.0.0/24=10.1.0.0/24;", "off 0")],
                         ids=["left-by-0.5.0", "readdressed-clone"])
def test_the_mark_of_a_clone_counts_only_on_a_clone(user, node, history, expected):
    p, n = primary(node, settings=ARCHIVING), node(2, settings=ARCHIVING, lines=[CLONE % ""])
    n.epoch = p.epoch
    n.do(REBUILD, **p.peer())
    members, mark = pathlib.Path(n.dir, "state/roster/nodes.json"), pathlib.Path(n.dir, "state/dbd/main/cloned")
    members.parent.mkdir()
    members.write_text(json.dumps({"version": 1, "number": 1, "uuid": "u", "nodes": [], "readdressed": history}))
    mark.touch()
    n.follow(p)
    n.wait(lambda r: r.is_accepting)
    assert value(user, n, ISOLATION) == expected and not mark.exists()


@pytest.mark.long
def test_the_command_gets_the_node_that_is_named_as_the_source(user, node):
    p = primary(node)
    source, n = replica(node, p, 2), node(3, lines=[CLONE % ", from: n2"])
    n.epoch = p.epoch
    n.do(REBUILD, peer_node="n1", peer_host="127.0.0.1", peer_port=source.port)  # all members have one port; these cannot
    assert "from n2" in pathlib.Path(n.dir, "state/dbd/main/command.log").read_text() and "clone command" not in n.log()
