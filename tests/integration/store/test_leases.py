"""Named leases in SQL (docs/leases.md), on mha-stored alone."""
import asyncio
import contextlib
import signal
import sqlite3
import subprocess
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from sqlclient import is_running, outcome, start, value
from sqlfixtures import ENDLESS, cancelling, node, trio  # noqa: F401 (fixtures)
from storebackups import restore, save
from storecluster import store_cluster
from storenode import BIN, NEEDS_STORED, REPO, boottime_ns, leader_of, move, wait_for

pytestmark = NEEDS_STORED
BUSY, LOST = "55P03", "55L01"
SHORT_MS, LONG_MS = 3200, 600_000  # the first is the minimum of profile fast


def session(n, user="app", **options):
    return psycopg.connect(host=str(n.run) if user == "root" else n.address, port=n.port, dbname="config", user=user, autocommit=True, **options)


@pytest.fixture(params=["sqlite", "postgresql"])
def connect(request, trio):  # noqa: F811
    """connect(0) is a session on the leader, connect(1) and connect(2) on the followers. The user root is an administrator."""
    nodes = sorted(trio, key=lambda n: n is not leader_of(trio))
    with contextlib.ExitStack() as stack:
        def open_session(i, user="app"):
            return stack.enter_context(contextlib.closing(session(nodes[i], user, options=f"-c mha.dialect={request.param}")))
        open_session(0).execute("DROP TABLE IF EXISTS job; CREATE TABLE job (id integer)")
        yield open_session


@pytest.fixture
def name():
    return f"l'é \"{uuid.uuid4().hex[:8]}\""


def acquire(c, name, holder="a", ttl_ms=LONG_MS, wait_ms=0):
    return value(c, "CALL mha_lease_acquire(%s, %s, %s, %s)", name, holder, ttl_ms, wait_ms)


def call(c, verb, name, token):
    return value(c, f"CALL mha_lease_{verb}(%s, %s)", name, token)


def write(c, name, token):
    """None, or the SQLSTATE of the requirement."""
    c.execute("BEGIN")
    refusal = call(c, "require", name, token)
    value(c, "INSERT INTO job VALUES (1)")
    c.execute("COMMIT")
    return refusal


def holders(c, name):
    return [(row[1], row[6]) for row in c.execute("CALL mha_lease_list(%s)", [name])]


def start_waiting(c, name, holder):
    return start(c, psycopg.ClientCursor(c).mogrify("CALL mha_lease_acquire(%s, %s, %s, 600000)", [name, holder, LONG_MS]))


def test_a_lease_has_one_holder_and_a_former_one_cannot_write(connect, name):
    a, b = connect(1), connect(0)
    first = acquire(a, name)
    assert acquire(b, name, "b") == BUSY and acquire(a, name) == BUSY and acquire(b, name, "b", wait_ms=50) == BUSY
    (row,) = b.execute("CALL mha_lease_list(%s)", [name], binary=True)
    assert row[:5] == (name, "a", "app", first, LONG_MS) and 0 < row[5] <= LONG_MS and row[6] == "held"
    assert name in [row[0] for row in a.execute("CALL mha_lease_list()")]
    assert value(a, "SELECT token FROM mha_lease WHERE name = %s", name) == first
    assert call(a, "renew", name, first) is None and call(b, "renew", name, first + 1) == LOST and write(a, name, first) is None

    assert call(a, "release", name, first) is None and holders(b, name) == []
    assert write(a, name, first) == LOST
    second = acquire(b, name, "b")
    assert second > first
    assert call(a, "release", name, first) is None and holders(a, name) == [("b", "held")]
    assert call(a, "renew", name, first) == LOST and write(a, name, first) == LOST and write(b, name, first) == LOST
    assert value(a, "SELECT count(*) FROM job") == 1


def test_a_requirement_covers_a_message_or_a_pipeline_and_never_stands_alone(connect):
    c = connect(2)
    name = uuid.uuid4().hex
    token = value(c, f"call MHA_LEASE_ACQUIRE(('{name}'), 'a'::text, ('{LONG_MS}'::int8))")
    assert call(c, "require", name, token) == "25P01" and value(c, f"CALL mha_lease_require('{name}', {token})") == "25P01"
    assert value(c, f"INSERT INTO job VALUES (1); CALL mha_lease_require('{name}', {token + 1})") == LOST
    assert value(c, f"CALL mha_lease_require('{name}', {token}); INSERT INTO job VALUES (2)") is None
    for tried in (token + 1, token):
        with contextlib.suppress(psycopg.OperationalError), c.pipeline():
            c.execute("CALL mha_lease_require(%s, %s)", [name, tried])
            c.execute("INSERT INTO job VALUES (%s)", [3 + tried - token])
    assert c.execute("SELECT id FROM job").fetchall() == [(2,), (3,)]
    with c.transaction(force_rollback=True):
        assert call(c, "renew", name, token) is None and call(c, "release", name, token) == "25001"


def test_a_requirement_takes_the_write_slot(connect, name):
    a, b = connect(1), connect(2)
    token = acquire(a, name)
    b.execute("SET lock_timeout = 100")
    for level in ("SERIALIZABLE", "READ COMMITTED"):
        a.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT * FROM job; SAVEPOINT s")
        assert call(a, "require", name, token) is None
        a.execute("ROLLBACK TO s")
        assert value(b, "INSERT INTO job VALUES (1)") == "55P03" and acquire(b, name + "2") == "55P03"
        a.execute("COMMIT")
    assert holders(a, name + "2") == []


def test_a_snapshot_does_not_show_a_former_holder_its_lease(connect, name):
    a, b = connect(1), connect(2)
    token = acquire(a, name)
    a.execute("BEGIN; SELECT * FROM job")
    assert call(b, "release", name, token) is None
    assert call(a, "require", name, token) == LOST


def test_candidates_get_a_released_lease_in_turn_unless_they_have_left(connect, name):
    a, gone, canceled = connect(0), connect(1), connect(0)
    token = acquire(a, name)
    candidates = [start_waiting(connect(i), name, f"c{i}") for i in (1, 2)]
    start_waiting(gone, name, "gone").close()
    with cancelling(canceled):
        assert acquire(canceled, name, wait_ms=LONG_MS) == "57014"
    assert value(canceled, "SET statement_timeout = 50") is None and acquire(canceled, name, wait_ms=LONG_MS) == "57014"
    while candidates:
        assert all(map(is_running, candidates))
        assert call(a, "release", name, token) is None
        winner = wait_for(lambda: next((c for c in candidates if not is_running(c)), None), "a candidate to get the lease")
        assert outcome(winner) == "ok"
        candidates.remove(winner)
        token = value(a, "SELECT token FROM mha_lease WHERE name = %s", name)
    assert call(a, "release", name, token) is None and holders(a, name) == []


def test_only_its_key_repeats_an_acquisition(connect, name):
    def again(c, key="k", ttl_ms=LONG_MS):
        return value(c, "CALL mha_lease_acquire(%s, 'a', %s, 0, %s)", name, ttl_ms, key)
    token = again(connect(1))
    assert again(connect(2)) == token
    assert again(connect(2), "other") == again(connect(2), ttl_ms=LONG_MS + 1) == again(connect(2, "stranger")) == BUSY


def test_other_users_cannot_touch_a_lease(connect, name):
    a, stranger, admin = connect(1), connect(2, "stranger"), connect(1, "root")
    token = acquire(a, name)
    assert call(stranger, "renew", name, token) == call(stranger, "release", name, token) == "42501"
    assert write(stranger, name, token) == LOST and value(stranger, "CALL mha_lease_revoke(%s)", name) == "42501"
    for sql in ("DELETE FROM mha_lease", "UPDATE mha_lease SET ttl_ms = 1", "UPDATE mha_lease_token SET token = 1", "DROP TABLE mha_lease",
                "INSERT INTO mha_lease_token VALUES (2, 1)", "TRUNCATE mha_lease", "CREATE TABLE pin (name text REFERENCES mha_lease)",
                'ALTER TABLE job RENAME TO "MHA_lease_token"', "CREATE VIEW mha_lease AS SELECT 1", "ALTER TABLE mha_lease RENAME TO mine"):
        assert value(admin, sql) == "42501", sql
    assert value(admin, "SELECT mha_service_lease('x', 'app', 1, 2, '', '', 0, 0)") == "42883"
    assert holders(stranger, name) == [("a", "held")] and write(a, name, token) is None
    assert value(a, "SELECT count(*) FROM information_schema.tables WHERE table_name LIKE 'mha%%'") == 0

    assert value(admin, "CALL mha_lease_revoke(%s)", name) is None and holders(a, name) == [("a", "revoked")]
    assert call(a, "renew", name, token) == write(a, name, token) == LOST and acquire(admin, name) == BUSY
    assert call(a, "release", name, token) is None and acquire(admin, name) > token
    assert value(admin, "CALL mha_lease_revoke('none')") == LOST


def test_holding_a_lease_needs_a_privilege_to_write():
    grants = {"reader": "readonly ON DATABASE config", "viewer": "SELECT ON job", "worker": "INSERT ON job", "boss": "admin ON DATABASE config"}
    with store_cluster(1) as cluster, contextlib.ExitStack() as stack:
        (n,) = cluster.nodes
        n.sql = f"{{auth: scram, listen: {n.address}}}"
        n.configure([n])
        cluster.form()
        root = stack.enter_context(session(n, "root"))
        root.execute("CREATE TABLE job (id integer)")
        for user, grant in grants.items():
            root.execute(f"CREATE USER {user} PASSWORD 'secret'")
            root.execute(f"GRANT {grant} TO {user}")
        reader, viewer, worker, boss = (stack.enter_context(session(n, user, password="secret")) for user in grants)
        assert acquire(reader, "n") == acquire(viewer, "n") == "42501"
        token = acquire(worker, "n")
        assert call(worker, "renew", "n", token) is None and write(worker, "n", token) is None and value(root, "SELECT count(*) FROM job") == 1
        assert write(reader, "n", token) == value(worker, "CALL mha_lease_revoke('n')") == "42501"
        assert value(boss, "CALL mha_lease_revoke('n')") is None and holders(reader, "n") == holders(viewer, "n") == [("a", "revoked")]
        assert call(worker, "release", "n", token) is None


def test_a_watcher_hears_of_a_new_holder(node):  # noqa: F811
    with node.pg3() as c, node.pg3() as watcher:
        heard = []
        watcher.add_notify_handler(heard.append)
        watcher.execute('LISTEN "table:mha_lease"')
        assert acquire(c, "watched") > 0
        wait_for(lambda: watcher.execute("SELECT 1") and heard, "the notification")


@pytest.mark.parametrize("sql, sqlstate", [
    ("acquire('n', 'h', 3199)", "22023"), ("acquire('n', 'h', 86400001)", "22023"), ("acquire('n', 'h', 5000.5)", "22023"),
    ("acquire('', 'h', 5000)", "22023"), (f"acquire('{'é' * 64}x', 'h', 5000)", "22023"), (f"acquire('n', '{'h' * 9999}', 5000)", "22023"),
    ("acquire('n', 'a\nb', 5000)", "22023"), ("acquire('n', 'h', 5000, 2147483648)", "22023"), ("acquire('n', 'h', 5000, -1)", "42601"),
    ("acquire('n', 'h')", "42601"), ("acquire('n', NULL, 5000)", "22023"), ("acquire('n', 'h', 5000, 0, 'k', 1)", "42601"),
    ("renew('n', 0)", "22023"), ("renew('n', 99999999999999999999)", "22023"), ("renew('n', 1) x", "42601"), ("renew('n', $1)", "42P02"),
    ("list(,)", "42601"), ("take('n')", "42883")], ids=lambda x: x[:40])
def test_bad_calls_are_refused(node, sql, sqlstate):  # noqa: F811
    with node.pg3() as c:
        assert value(c, "CALL mha_lease_" + sql) == sqlstate


def test_null_for_an_optional_argument_is_not_given(connect, name):
    c = connect(1)
    assert value(c, "CALL mha_lease_acquire(%s, 'a', 600000, %s, %s)", name, None, None) > 0
    assert value(c, "CALL mha_lease_acquire(%s, 'a', 600000, NULL, null::text)", name) == BUSY
    assert name in [row[0] for row in c.execute("CALL mha_lease_list(NULL)")] and call(c, "renew", name, None) == "22023"


def test_a_driver_that_asks_for_the_types(node):  # noqa: F811
    asyncpg = pytest.importorskip("asyncpg")

    async def run():
        c = await asyncpg.connect(host=node.address, port=node.port, database="config", user="app")
        token = await c.fetchval("CALL mha_lease_acquire($1, $2, $3)", "é" * 64, "h", LONG_MS)
        async with c.transaction():
            await c.execute("CALL mha_lease_require($2, $1)", token, "é" * 64)
        assert [row["token"] for row in await c.fetch("CALL mha_lease_list($1)", "é" * 64)] == [token]
        await c.close()
    asyncio.run(run())


def test_a_lease_expires_after_its_time_even_if_its_holder_hangs_in_a_transaction(node):  # noqa: F811
    """Each of these is alone in the slot, but they expire together."""
    with node.pg3() as idle, node.pg3() as busy, node.pg3() as candidate, node.pg3() as admin:
        idle.execute("CREATE TABLE job (id integer)")
        began = time.monotonic()
        tokens = {name: acquire(idle, name, ttl_ms=SHORT_MS) for name in ("idle", "busy", "alone")}
        idle.execute(f"BEGIN; CALL mha_lease_require('idle', {tokens['idle']}); INSERT INTO job VALUES (1)")
        start(busy, f"BEGIN; CALL mha_lease_require('busy', {tokens['busy']}); INSERT INTO job VALUES (2); {ENDLESS}")
        assert acquire(candidate, "idle", "b", wait_ms=LONG_MS) > tokens["idle"]
        assert time.monotonic() - began >= SHORT_MS / 1000
        with pytest.raises(psycopg.errors.SerializationFailure, match="lease that the transaction requires has ended"):
            idle.execute("COMMIT")
        assert outcome(busy) == "40001" and value(admin, "SELECT count(*) FROM job") == 0
        wait_for(lambda: value(admin, "SELECT count(*) FROM mha_lease WHERE name IN ('busy', 'alone')") == 0, "the other leases to expire")


def test_a_renewal_writes_nothing_and_needs_the_controllers_lease(node):  # noqa: F811
    with node.pg3() as c:
        token = acquire(c, "quiet")
        wait_for(lambda: value(c, "SELECT count(*) FROM mha_lease WHERE ttl_ms < %s", LONG_MS) == 0, "the short leases of other tests to expire")

        def is_log_unchanged():  # the reported index can lag behind the last commit
            index = node.info()["committed_index"]
            assert [call(c, "renew", "quiet", token) for _ in range(500)] == [None] * 500
            return node.info()["committed_index"] == index
        wait_for(is_log_unchanged, "renewals without a commit")
        node.grant(boottime_ns() - 1)
        c.execute("SET statement_timeout = 300")
        refusal = call(c, "renew", "quiet", token)
        node.grant()
        assert refusal == "57014" and call(c, "renew", "quiet", token) is None


def test_a_new_leader_grants_the_full_time_and_candidates_go_on_waiting(trio):  # noqa: F811
    old = leader_of(trio)
    new, third = (n for n in trio if n is not old)
    with old.pg3() as c, contextlib.closing(old.pg3()) as here, contextlib.closing(third.pg3()) as there, session(old, "root") as admin:
        token, revoked = acquire(c, "moved"), acquire(c, "moved-revoked")
        admin.execute("CALL mha_lease_revoke('moved-revoked')")
        candidates = [start_waiting(x, "moved", "candidate") for x in (here, there)]
        wait_for(lambda: c.execute("CALL mha_lease_list('moved')").fetchone()[5] < LONG_MS - 300, "some of the time to pass")
        began = time.monotonic()
        move(trio, new)
        remaining_ms = c.execute("CALL mha_lease_list('moved')").fetchone()[5]
        assert remaining_ms >= LONG_MS - (time.monotonic() - began) * 1000 - 2
        assert call(c, "renew", "moved", token) is None and call(c, "renew", "moved-revoked", revoked) == LOST
        assert all(map(is_running, candidates)) and call(c, "release", "moved", token) is None
        assert outcome(wait_for(lambda: next((x for x in candidates if not is_running(x)), None), "a candidate to get the lease")) == "ok"


@pytest.mark.long
def test_a_paused_leader_neither_renews_nor_expires_what_its_successor_has_decided():
    with store_cluster(3) as cluster, ThreadPoolExecutor(1) as pool:
        old = leader_of(cluster.form())
        rest = [n for n in cluster.nodes if n is not old]
        with old.pg3() as stale, rest[0].pg3() as c:
            passed, kept = acquire(stale, "passed"), acquire(stale, "kept", ttl_ms=SHORT_MS)
            old.grant(boottime_ns() + 500_000_000)
            old.process.send_signal(signal.SIGSTOP)
            time.sleep(0.5)  # its lease, which a successor waits for
            leader_of(rest).grant()
            assert call(c, "release", "passed", passed) is None and acquire(c, "passed", "b") > passed
            late = pool.submit(call, stale, "renew", "passed", passed)
            until = time.monotonic() + SHORT_MS / 1000
            while time.monotonic() < until:
                assert call(c, "renew", "kept", kept) is None
            old.process.send_signal(signal.SIGCONT)
            assert late.result() == LOST and call(stale, "renew", "kept", kept) is None


def test_restores_and_exports(tmp_path):
    with store_cluster(1) as cluster, store_cluster(1) as successor:
        (first,), (rebuilt,) = cluster.form(), successor.nodes
        with first.pg3() as c:
            c.execute("CREATE TABLE job (id integer)")
            assert write(c, "n", 1) == LOST and acquire(c, "n", ttl_ms=1) == "22023" and holders(c, "n") == []
            assert "leases" not in first.psql("-c", "SELECT name FROM schema_version", db="mha").stdout
            unused = save(first)
            old = acquire(c, "n")
            assert "leases" in first.psql("-c", "SELECT name FROM schema_version", db="mha").stdout
            backup = save(first)
            assert call(c, "release", "n", old) is None
            new = acquire(c, "n", "b")
            for path in (backup, unused):
                restore(first, path)
                assert write(c, "n", old) == LOST and write(c, "n", new) is None
            for source in ([], [backup]):
                subprocess.run([BIN / "mha-shell", "--sql-host", first.run, "--sql-port", str(first.port), "store", "export",
                                tmp_path / f"{len(source)}.db", *source], check=True)
                with contextlib.closing(sqlite3.connect(tmp_path / f"{len(source)}.db")) as db:
                    assert db.execute("SELECT name FROM sqlite_schema WHERE name LIKE '%lease%' OR name = 'job'").fetchall() == [("job",)]

        rebuilt.start()
        rebuilt.do("CALL mha_init(%s, %s, %s, %s)", "lab", str(uuid.uuid4()), "fast", backup)
        wait_for(lambda: rebuilt.info()["is_leader"] == "t", "the rebuilt store to lead")
        rebuilt.grant(generation=2_000_000)
        with rebuilt.pg3() as c:
            assert holders(c, "n") == [("a", "revoked")] and call(c, "renew", "n", old) == write(c, "n", old) == LOST
            assert acquire(c, "other") > new


def test_tokens_grow_although_the_clock_goes_back(tmp_path):
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", tmp_path / "clock.so", REPO / "tests/lib/wallclock.c"], check=True)
    (tmp_path / "ahead").write_text(f"{-86400:<31}\n")
    with store_cluster(1) as cluster:
        (n,) = cluster.form()
        with n.pg3() as c:
            token = acquire(c, "n")
            assert call(c, "release", "n", token) is None
        n.kill()
        n.command = ["env", f"LD_PRELOAD={tmp_path}/clock.so", f"WALLCLOCK={tmp_path}/ahead", *n.command]
        n.start()
        leader_of([n]).grant()
        with n.pg3() as c:
            assert acquire(c, "n") == token + 1


@pytest.mark.long
def test_the_number_of_leases_is_bounded():
    with store_cluster(1) as cluster, ThreadPoolExecutor(20) as pool:
        (n,) = cluster.form()

        def take(first):
            with n.pg3() as c:
                return [acquire(c, str(i)) for i in range(first, 10_000, 20)]
        tokens = [token for part in pool.map(take, range(20)) for token in part]
        assert len(set(tokens)) == 10_000
        n.kill()
        n.start()
        leader_of([n]).grant()
        with n.pg3() as c:
            assert len(c.execute("CALL mha_lease_list()").fetchall()) == 10_000 and acquire(c, "more") == "54000"
            assert call(c, "release", "0", tokens[0]) is None and acquire(c, "more") > max(tokens)
