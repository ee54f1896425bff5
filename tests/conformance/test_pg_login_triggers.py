"""PostgreSQL 17 and later: no login trigger fires for a session of mha4rdb or of a program that it runs."""

import os

import pytest

from dbd import CREATE, DETACH, FAST, IMMEDIATE, INSTALL, REBUILD, REWIND, STOP
from dbd_steps import wait_until
from node_backups import COPY, OLD, Repository, promote
from pg_nodes import postgresql_user, primary, replica, run, value, wait_equal  # noqa: F401

pytestmark = pytest.mark.long

BIN = "/opt/mha-postgresql/%d/bin"
IS_EXEMPT = "SELECT EXISTS (SELECT FROM pg_db_role_setting WHERE setrole = 'replicator'::regrole AND 'event_triggers=off' = ANY (setconfig))"
REFUSES = "RAISE EXCEPTION 'no entry'"
WRITES = "INSERT INTO public.logins VALUES (session_user)"


@pytest.fixture(autouse=True)
def _require_versions():
    if not all(os.path.exists(BIN % major) for major in (17, 18)):
        pytest.skip("needs PostgreSQL 17 and 18 from contrib/setup --all")


def add_trigger(user, n, action):
    """It spares the test's own sessions: the superuser's over TCP."""
    run(user, n, "CREATE TABLE logins (who text)", "GRANT INSERT ON logins TO PUBLIC",
        "CREATE FUNCTION on_login() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN "
        f"IF session_user <> 'postgres' OR inet_client_addr() IS NULL THEN {action}; END IF; END$$",
        "CREATE EVENT TRIGGER on_login ON login EXECUTE FUNCTION on_login()", "ALTER EVENT TRIGGER on_login ENABLE ALWAYS")


@pytest.mark.parametrize(("action", "members"), [(REFUSES, ""), (WRITES, "n1")], ids=["refuses", "waits-for-the-replica"])
def test_the_old_primary_is_rewound_and_reinitialized(user, node, action, members):
    p = primary(node, bin_dir=BIN % 17)
    n = replica(node, p, 2, bin_dir=BIN % 17)
    add_trigger(user, p, action)
    wait_equal(user, n, p)
    n.do(DETACH)
    user.write(p)
    p.do(STOP, mode=IMMEDIATE)
    n.do(STOP, mode=FAST)  # so that all sessions of its mha-dbd are new
    n.promote(2, members=members)
    p.epoch = 2
    for verb in (REWIND, REBUILD):
        p.do(verb, **n.peer())
        p.follow(n)
        p.wait(lambda r: r.is_receiving)
        wait_equal(user, p, n)
        p.do(STOP, mode=FAST)
    assert value(user, n, "SELECT count(*) FROM logins") == 0


def test_a_group_of_an_earlier_release_gets_the_exemption(user, node):
    p = primary(node, bin_dir=BIN % 18)
    run(user, p, "ALTER ROLE replicator IN DATABASE postgres RESET ALL")
    add_trigger(user, p, REFUSES)
    wait_until(p, lambda: value(user, p, IS_EXEMPT), 15)
    wait_equal(user, replica(node, p, 2, bin_dir=BIN % 18), p)


@pytest.mark.parametrize("old", [16, 17])
def test_a_backup_and_a_major_upgrade_pass_the_trigger(user, node, old):
    n = node(1, bin_dir=BIN % old)
    n.instance["host_lines"] = [f"engines: [{{name: new, engine: postgresql, bin_dir: {BIN % 18}, data_root: {n.dir}/new, os_user: postgres}}]"]
    n.start_with("wal_keep_size=1GB").do(CREATE)
    promote(n, OLD)
    user.write(n)
    if old >= 17:
        add_trigger(user, n, REFUSES)
    repo = Repository(n)
    repo.back_up()
    assert "warning" not in repo.run("upgrade", major=18, copy_id=COPY, epoch=n.epoch, node=n.name)
    n.do(STOP, mode=FAST)
    n.do(INSTALL, history=COPY)
    promote(n, COPY)
    assert n.fresh().major == 18 and user.holds(n) == 1
    assert "warning" not in repo.run("analyze")
    wait_until(n, lambda: value(user, n, IS_EXEMPT), 15)
