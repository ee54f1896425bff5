"""libmha4rdb on a group's database, here a PostgreSQL without a cluster: what it says of writes whose end is hard to know.

Run: /usr/bin/python3 -m pytest tests/integration/library/test_library_postgresql.py
"""
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from lab import wait_for
from library import LIBRARY, load
from losingproxy import ANSWER, REQUEST, LosingProxy
from pgwire import Reference, query

pytestmark = pytest.mark.skipif(not LIBRARY.exists(), reason=f"{LIBRARY} is not built (MHA_BIN)")

if LIBRARY.exists():
    mha = load()


@pytest.fixture(scope="module")
def server():
    s = Reference()
    yield s
    s.stop()


@pytest.fixture
def table(server):
    """A handle whose connections last, and the table thing."""
    with mha.connect(f"hosts={server.dir} group=main user=postgres") as db:
        db.execute("CREATE TABLE thing (name TEXT)")
        yield db
        db.execute("DROP TABLE thing CASCADE")


@pytest.fixture
def proxy(server):
    p = LosingProxy(f"{server.dir}/.s.PGSQL.5432")
    yield p
    p.close()


def connect(proxy, more=""):
    return mha.connect(f"hosts=127.0.0.1:1 group=main group_port={proxy.port} user=postgres sslmode=disable timeout=60000 {more}")


@pytest.mark.parametrize("setting", ["TIME ZONE 'Asia/Tokyo'", "DateStyle = 'SQL'"])
def test_a_lost_commit_is_found_out_whatever_the_session_has_set(table, proxy, setting):
    with connect(proxy, "commit=certain pool=1") as db:
        db.execute(f"SET {setting}")
        proxy.lose(ANSWER)
        db.execute("INSERT INTO thing VALUES ('once')")
    assert proxy.lost == 1 and table.execute("SELECT count(*) FROM thing") == [(1,)]


@pytest.mark.parametrize("what", [REQUEST, ANSWER])
def test_a_notification_comes_once_whatever_was_lost(server, proxy, what):
    listener = server.connect()
    listener.ask(query("LISTEN news"))
    with connect(proxy, "commit=certain") as db:
        proxy.lose(what)
        db.execute("NOTIFY news")
    listener.send(query("SELECT 1"))
    assert proxy.lost == 1 and [kind for kind, _ in listener.raw_until("Z")].count("A") == 1
    listener.close()


def test_a_commit_that_a_clean_restart_interrupts_is_found_out():
    server = Reference()
    try:
        with mha.connect(f"hosts={server.dir} group=main user=postgres commit=certain timeout=30000") as db, ThreadPoolExecutor() as pool:
            db.execute("CREATE TABLE thing (name TEXT)")
            admin = server.connect()
            admin.ask(query("ALTER SYSTEM SET synchronous_standby_names = 'absent'"))
            server.do("pg_ctl", "-D", server.dir / "data", "-w", "-l", server.dir / "log", "restart")
            admin.close()
            insert = pool.submit(db.execute, "INSERT INTO thing VALUES ('once')")
            with mha.connect(f"hosts={server.dir} group=main user=postgres") as other:
                wait_for("the commit to wait", lambda: other.execute("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
            (server.dir / "data/postgresql.auto.conf").write_text("")
            server.do("pg_ctl", "-D", server.dir / "data", "-w", "-l", server.dir / "log", "restart")
            insert.result()
            assert db.execute("SELECT count(*) FROM thing") == [(1,)]
    finally:
        server.stop()


STEPS = "BEGIN INSERT INTO thing VALUES ('once'); COMMIT; RAISE serialization_failure; END"


@pytest.mark.parametrize("sql", ["CALL steps()", "/* all */ call steps()", f"DO $${STEPS}$$"])
def test_what_commits_on_its_way_is_not_run_again(table, sql):
    table.execute(f"CREATE PROCEDURE steps() LANGUAGE plpgsql AS $${STEPS}$$")
    with pytest.raises(mha.Error) as error:
        table.execute(sql)
    table.execute("DROP PROCEDURE steps")
    assert error.value.code == mha.AMBIGUOUS and table.execute("SELECT count(*) FROM thing") == [(1,)]


def test_a_procedure_that_commits_runs_with_certain_commits_too(table, proxy):
    table.execute("CREATE PROCEDURE step() LANGUAGE plpgsql AS $$BEGIN INSERT INTO thing VALUES ('once'); COMMIT; END$$")
    with connect(proxy, "commit=certain") as db:
        db.execute("CALL step()")
    table.execute("DROP PROCEDURE step")
    assert table.execute("SELECT count(*) FROM thing") == [(1,)]


def test_a_write_under_way_when_the_handle_is_closed_may_last(table, proxy):
    """A read is just over."""
    sleepers, codes = "FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND query LIKE '%pg_sleep%'", {}

    def run(db, call, *args):
        try:
            getattr(db, call)(*args, "SELECT pg_sleep(60)")
        except mha.Error as error:
            codes[call] = error.code, error.sqlstate

    for call in ("execute",), ("read", 0):
        db = connect(proxy)
        thread = threading.Thread(target=run, args=(db, *call))
        thread.start()
        wait_for("the statement to run", lambda: table.execute(f"SELECT count(*) {sleepers} AND state = 'active'") == [(1,)])
        db.close()
        thread.join()
        table.execute(f"SELECT pg_terminate_backend(pid) {sleepers}")
        wait_for("the statement to end", lambda: table.execute(f"SELECT count(*) {sleepers}") == [(0,)])
    assert codes == {"execute": (mha.CLOSED, "08007"), "read": (mha.CLOSED, "")}


@pytest.mark.parametrize("login, is_final", [("user=rejected", True), ("user=asked", True), ("user=nobody", True), ("user=postgres dbname=none", True),
                                             ("user=certificate", False)])
def test_a_refused_login_is_known_by_its_sqlstate(server, table, login, is_final):
    """The role "certificate" is only out of connections, whatever its name suggests."""
    table.execute("DROP ROLE IF EXISTS certificate")
    table.execute("CREATE ROLE certificate LOGIN CONNECTION LIMIT 0")
    (server.dir / "data/pg_hba.conf").write_text("local all rejected reject\nlocal all asked password\nlocal all all trust\n")
    loaded = table.execute("SELECT pg_conf_load_time()::text, pg_reload_conf()")[0][0]
    wait_for("the reload", lambda: table.execute("SELECT pg_conf_load_time()::text") != [(loaded,)])
    with pytest.raises(mha.Error, match="could not connect to any host" if is_final else "hosts are reachable"):
        with mha.connect(f"hosts={server.dir} group=main timeout=4000 {login}") as db:
            db.execute("SELECT 1")
