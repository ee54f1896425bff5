"""Histories and row watches in SQL (docs/watch.md), on mha-stored alone. The judge is the table: its history must lead to it."""
import collections
import contextlib
import datetime
import json
import random
import select
import socket
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from pgwire import Wire, query
from seed import SEED
from sqlclient import value
from sqlfixtures import memory_mb, node, node_survives, trio  # noqa: F401 (fixtures)
from storebackups import restore, save
from storecluster import store_cluster
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = NEEDS_STORED
DIALECTS = ["sqlite", "postgresql"]
SERIES = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)"
SLOW = f"({SERIES % 20000} SELECT count(*) FROM n)"  # too long for the event loop
Change = collections.namedtuple("Change", "rev ordinal user op old new")


def session(n, dialect="sqlite", user="app"):
    """The user root is an administrator."""
    return psycopg.connect(host=str(n.run) if user == "root" else n.address, port=n.port, dbname="config", user=user, autocommit=True,
                           options=f"-c mha.dialect={dialect}")


def fresh(c, definition="(id integer PRIMARY KEY, v text)", limit=""):
    c.execute(f"DROP TABLE IF EXISTS child; DROP TABLE IF EXISTS t; CREATE TABLE t {definition}; ALTER TABLE t ENABLE HISTORY {limit}")
    return latest(c)


@pytest.fixture
def c(node):  # noqa: F811
    with contextlib.closing(session(node)) as connection:
        yield connection


def latest(c, table="t"):
    return int(c.execute(f"SELECT max(revision) FROM mha_history_{table}").fetchone()[0])


def history(c, after, table="t"):
    return [Change(*row) for row in c.execute(f"SELECT revision, ordinal, user_name, operation, old_row, new_row FROM mha_history_{table} "
                                              f"WHERE revision > {after} ORDER BY revision, ordinal")]


def rows(c, table="t"):
    cursor = c.execute(f"SELECT * FROM {table}")
    return sorted(({column.name: v for column, v in zip(cursor.description, row)} for row in cursor), key=repr)


def replay(start, changes):
    table = list(start)
    for change in changes:
        assert (change.op, change.old is None, change.new is None) in {("insert", True, False), ("update", False, False), ("delete", False, True)}
        if change.old is not None:
            table.remove(change.old)
        if change.new is not None:
            table.append(change.new)
    return sorted(table, key=repr)


def read_change(payload):
    told = json.loads(payload)
    if "rev" in told:
        assert isinstance(told["rev"], str)  # JavaScript would round a number
        told["rev"] = int(told["rev"])
    return told


class Watch:
    def __init__(self, n, *place, table="t", dialect="sqlite"):
        self.c, self.told = session(n, dialect), []
        self.c.add_notify_handler(lambda notice: self.told.append(read_change(notice.payload)))
        self.c.execute(f"CALL mha_watch({', '.join(['%s'] * (1 + len(place)))})", [table, *place])

    def poll(self):
        while select.select([self.c.fileno()], [], [], 0)[0]:
            self.c.pgconn.consume_input()
        while notice := self.c.pgconn.notifies():
            assert notice.relname == b"mha_rows"
            self.told.append(read_change(notice.extra))
        return self.told

    def until(self, revision):
        """The changes up to the end of that commit."""
        wait_for(lambda: any(told["op"] == "reread" or told["last"] and told["rev"] >= revision for told in self.poll()[-1:]), "the changes")
        assert self.told[-1]["op"] != "reread"
        return [Change(*(told[key] for key in Change._fields)) for told in self.told]

    def assert_reread(self):
        wait_for(lambda: self.poll() and self.told[-1]["op"] == "reread", "the end of the watch")
        assert self.told == [{"table": "t", "op": "reread"}]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.c.close()


# --- recording ---

DEFINITIONS = {
    "rowid": "(id integer PRIMARY KEY, v text UNIQUE)",
    "without rowid": "(v text UNIQUE, id integer PRIMARY KEY) WITHOUT ROWID",
    "generated": "(twice integer AS (id * 2), id integer PRIMARY KEY, half real AS (id / 2.0) STORED, v text UNIQUE, up text AS (upper(v)))",
    "generated without rowid": "(twice integer AS (id * 2), v text UNIQUE, half real AS (id / 2.0) STORED, id integer PRIMARY KEY) WITHOUT ROWID",
}
WRITES = [
    "INSERT INTO t (id, v) VALUES (7, 'g')",
    "INSERT INTO t (id, v) VALUES (7, 'g'), (8, 'h') RETURNING id",
    f"INSERT INTO t (id, v) VALUES ({SLOW}, 'slow') RETURNING id",
    f"INSERT INTO t (id, v) {SERIES % 3000} SELECT i + 10, 'v' || i FROM n",
    "UPDATE t SET v = v || 'x'",
    "UPDATE t SET id = 9 WHERE id = 1",
    "UPDATE OR REPLACE t SET v = 'b' WHERE id = 1",
    "REPLACE INTO t (id, v) VALUES (1, 'b')",
    "INSERT INTO t (id, v) VALUES (1, 'z'), (5, 'e') ON CONFLICT (id) DO UPDATE SET v = excluded.v",
    "DELETE FROM t WHERE id = 2",
    "DELETE FROM t",
    "TRUNCATE t",
    "INSERT INTO source VALUES (6)",
    "INSERT INTO front VALUES (6)",
]


@pytest.mark.parametrize("definition, where", [
    pytest.param(definition, where, marks=[pytest.mark.long] * ((i + k) % 2))
    for i, definition in enumerate(DEFINITIONS) for k, where in enumerate(["leader", "follower"])])
def test_every_way_to_change_rows_is_recorded(trio, definition, where):  # noqa: F811
    with contextlib.closing(session(next(n for n in trio if (n is leader_of(trio)) == (where == "leader")))) as c:
        c.execute("DROP TABLE IF EXISTS source; DROP VIEW IF EXISTS front")
        fresh(c, DEFINITIONS[definition])
        c.execute("CREATE TABLE source (id); CREATE VIEW front AS SELECT id FROM t;"
                  "CREATE TRIGGER a AFTER INSERT ON source BEGIN REPLACE INTO t (id, v) VALUES (new.id, 'a'); END;"
                  "CREATE TRIGGER b INSTEAD OF INSERT ON front BEGIN DELETE FROM t; END")
        for sql in WRITES:
            for statements in ([sql], ["BEGIN", sql, "COMMIT"]):
                c.execute("DELETE FROM t; INSERT INTO t (id, v) VALUES (1, 'a'), (2, 'b'), (3, 'c')")
                before, revision = rows(c), latest(c)
                for statement in statements:
                    c.execute(statement)
                changes = history(c, revision)
                assert before != rows(c) == replay(before, changes), statements
                assert {(change.rev, change.user) for change in changes} == {(latest(c), "app")}, statements
        c.execute("DROP TABLE source; DROP VIEW front")


@pytest.mark.parametrize("dialect", DIALECTS)
def test_cascades_copy_and_pipelines_are_recorded(trio, dialect):  # noqa: F811
    with contextlib.closing(session(next(n for n in trio if n is not leader_of(trio)), dialect, "root")) as c:
        start = fresh(c)
        c.execute("CREATE TABLE child (id integer REFERENCES t ON DELETE CASCADE ON UPDATE SET NULL, up integer); ALTER TABLE child ENABLE HISTORY")
        child_start = latest(c, "child")
        with c.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write("".join(f"{i}\tcopied\n" for i in range(2000)))
        with c.transaction():
            c.cursor().executemany("INSERT INTO child VALUES (%s, %s)", [(i % 20, i) for i in range(100)])
        assert len(history(c, start)) == 2000 and rows(c) == replay([], history(c, start))
        c.execute("ALTER TABLE t DISABLE HISTORY")
        for sql in ("DELETE FROM t WHERE id < 5", "UPDATE t SET id = -7 WHERE id = 7", "DELETE FROM t", "TRUNCATE t CASCADE"):
            before = rows(c, "child")
            c.execute(sql)
            assert before != rows(c, "child") == replay([], history(c, child_start, "child")), sql


def test_what_postgresqls_statements_do_by_detours_is_recorded(node):  # noqa: F811
    with contextlib.closing(session(node, "postgresql")) as c:
        c.execute("CREATE TYPE mood AS ENUM ('sad', 'glad')")
        start = fresh(c, "(id serial PRIMARY KEY, up integer REFERENCES t ON DELETE CASCADE, m mood)")
        for sql in ("INSERT INTO t (up, m) VALUES (NULL, 'sad'), (1, 'sad'), (2, 'glad'), (NULL, 'sad')", "DELETE FROM t WHERE id IN (1, 2)",
                    "TRUNCATE t RESTART IDENTITY", "INSERT INTO t (m) VALUES ('sad')"):
            c.execute(sql)
            assert rows(c) == replay([], history(c, start)), sql
        for sql in ("ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'", "DROP TYPE mood CASCADE"):
            before, revision = rows(c), latest(c)
            if value(c, sql) != "0A000":
                assert rows(c) != before and [change.op for change in history(c, revision)] == ["reread"], sql


def test_what_is_undone_is_not_recorded(c):
    start = fresh(c, "(id integer PRIMARY KEY, v text CHECK (v <> 'bad'), up integer REFERENCES t)")
    failing = ["INSERT INTO t (id, v) VALUES (50, 'a'), (51, 'bad')", "INSERT OR FAIL INTO t (id, v) VALUES (50, 'a'), (51, 'bad')",
               "INSERT INTO t VALUES (50, 'a', 99)", "INSERT INTO t VALUES (50, 'a', 99) RETURNING id", f"INSERT INTO t VALUES (50, 'a', {SLOW})"]
    for sql in failing:
        assert value(c, sql).startswith("23"), sql
    for sql in ("BEGIN", "INSERT INTO t (id) VALUES (1)", "ROLLBACK", "INSERT INTO t (id) VALUES (0)"):
        c.execute(sql)
    assert [change.new["id"] for change in history(c, start)] == [0]

    chance = random.Random(SEED)
    for number in range(1, 1000, 50):
        names = []
        c.execute("BEGIN")
        for i in range(number, number + 25):
            step = chance.choice(["write", "write", "SAVEPOINT", "SAVEPOINT"] + ["RELEASE", "ROLLBACK TO", "fail"] * bool(names))
            if step == "write":
                c.execute(f"INSERT INTO t (id, v) VALUES ({100 + i}, {chance.choice(['1', SLOW])})")
            elif step == "SAVEPOINT":
                names.append(chance.choice(["a", "b", '"c d"']))
                c.execute(f"SAVEPOINT {names[-1]}")
            else:
                name = chance.choice(names)
                if step == "fail":
                    assert value(c, chance.choice(failing)).startswith("23")
                c.execute(f"{'RELEASE' if step == 'RELEASE' else 'ROLLBACK TO'} SAVEPOINT {name}")
                del names[len(names) - names[::-1].index(name) - (step == "RELEASE"):]
        c.execute("COMMIT")
        assert rows(c) == replay([], history(c, start))


@pytest.mark.parametrize("size", [1, 70_000], ids=["short", "joined"])
def test_statements_that_share_a_commit_keep_their_users(trio, size):  # noqa: F811
    def write(k):
        with contextlib.closing(session(leader, user=f"user{k}")) as own:
            for i in range(12):
                own.execute("INSERT INTO t (id, v, pad) VALUES (%s, %s, %s)", [100 * k + i, f"user{k}", "x" * size])
                assert i % 4 or value(own, "INSERT INTO t (id, v, pad) VALUES (%s, %s, %s)", 100 * k, "again", "x" * size) == "23505"

    leader = leader_of(trio)
    with ThreadPoolExecutor(9) as pool, session(leader, user="root") as c, contextlib.closing(session(leader)) as holder:
        start = fresh(c, "(id integer PRIMARY KEY, v text, pad text)")
        holder.execute("BEGIN IMMEDIATE")
        writers = [pool.submit(write, k) for k in range(9)]
        waiting = "SELECT pid FROM pg_stat_activity WHERE usename LIKE 'user_' AND state = 'active'"
        wait_for(lambda: len(c.execute(waiting).fetchall()) == 9, "the writers to queue")
        holder.execute("COMMIT")
        for writer in writers:
            writer.result()
        changes = history(c, start)
        assert rows(c) == replay([], changes) and all(change.user == change.new["v"] for change in changes)
        assert len({change.rev for change in changes}) < len(changes) == 108


def test_values_look_as_clients_see_them(node):  # noqa: F811
    with contextlib.closing(session(node, "postgresql")) as c:
        start = fresh(c, '(i bigint, d double precision, r real, n numeric(8, 2), b boolean, y bytea, "a ""é" text,'
                         ' at timestamptz, j jsonb, z integer)')
        c.execute("""INSERT INTO t VALUES (9223372036854775807, 0.1::float8 + 0.2::float8, 0.1, 12.5, true, '\\x00ff', E'l''é\\n"\\\\',"""
                  """ '2024-02-09T10:00+08', '{"k": [1]}', NULL), (-1, '-Infinity', 2, 3, false, '', '', NULL, NULL, 0)""")
        assert [json.dumps(list(change.new.items())) for change in history(c, start)] == [json.dumps(list(zip(
            ["i", "d", "r", "n", "b", "y", 'a "é', "at", "j", "z"], row))) for row in (
            [2**63 - 1, 0.1 + 0.2, 0.1, 12.5, True, "\\x00ff", "l'é\n\"\\", "2024-02-09 02:00:00+00:00", '{"k": [1]}', None],
            [-1, "-Infinity", 2.0, 3, False, "\\x", "", None, None, 0])]
        at, = c.execute("SELECT changed_at FROM mha_history_t WHERE new_row->>'i' = '-1' AND changed_at > now() - interval '1 hour'").fetchone()
        assert abs(at - datetime.datetime.now(datetime.timezone.utc)) < datetime.timedelta(hours=1)


def test_a_write_keeps_its_counts_and_its_key(c):
    fresh(c)
    for prefix in ("", "BEGIN"):
        c.execute(prefix)
        assert c.execute(f"INSERT INTO t (v) VALUES ('a'), ({SLOW})").rowcount == 2
        c.execute("COMMIT" if prefix else "")
        assert c.execute("SELECT last_insert_rowid() = (SELECT max(id) FROM t), changes()").fetchone() == (1, 2)


# --- schema changes ---

@pytest.mark.parametrize("dialect, sql", [
    ("sqlite", "ALTER TABLE t ADD COLUMN extra real DEFAULT 5"), ("sqlite", "ALTER TABLE t RENAME COLUMN v TO w"),
    ("sqlite", "ALTER TABLE t DROP COLUMN v"),
    ("postgresql", "ALTER TABLE t ADD COLUMN extra boolean NOT NULL DEFAULT true"),
    ("postgresql", "ALTER TABLE t ALTER v TYPE integer USING length(v)"),
    ("postgresql", "ALTER TABLE t ALTER v TYPE text USING upper(v)"), ("postgresql", "ALTER TABLE t ADD UNIQUE (v)"),
    ("sqlite", "ALTER TABLE t RENAME TO u; ALTER TABLE u RENAME TO t"), ("postgresql", "ALTER TABLE t RENAME TO u; ALTER TABLE u RENAME TO t")])
def test_a_schema_change_makes_watchers_reread_and_keeps_the_history(node, dialect, sql):  # noqa: F811
    with contextlib.closing(session(node, dialect)) as c:
        start = fresh(c)
        c.execute("INSERT INTO t VALUES (1, 'a'), (2, 'bb')")
        with Watch(node) as watch:
            c.execute(sql)
            watch.assert_reread()
        assert [(change.op, change.user) for change in history(c, start)] == [("insert", "app"), ("insert", "app"), ("reread", "app")]
        with Watch(node, start) as late:
            late.assert_reread()
        before = rows(c)
        with Watch(node, latest(c)) as watch:
            c.execute("UPDATE t SET id = id + 10")
            assert rows(c) == replay(before, watch.until(latest(c)))


@pytest.mark.parametrize("sql", ["DROP TABLE t", "ALTER TABLE t DISABLE HISTORY", "ALTER TABLE t RENAME TO u", "SET mha.verbatim = on; DROP TABLE t"])
def test_a_watch_ends_with_its_history(node, c, sql):  # noqa: F811
    fresh(c)
    with Watch(node) as watch, session(node, user="root") as root:
        root.execute(sql)
        watch.assert_reread()
    assert value(c, "CALL mha_watch('t')") == "42P01"
    assert [name for name, in c.execute("SELECT name FROM sqlite_schema WHERE name GLOB 'mha_history_[tu]'")] == ["mha_history_u"] * sql.endswith("u")
    c.execute("DROP TABLE IF EXISTS u")


@pytest.mark.parametrize("dialect", DIALECTS)
def test_what_a_service_repeats_at_its_start_disturbs_no_watcher(node, dialect):  # noqa: F811
    with contextlib.closing(session(node, dialect, "root")) as c:
        start = fresh(c, limit="LIMIT 1 MB")
        with Watch(node, dialect=dialect) as watch:
            for sql in ("CREATE TABLE IF NOT EXISTS t (id integer)", "ALTER TABLE t ENABLE HISTORY", "ALTER TABLE t ENABLE HISTORY LIMIT 1024 kB",
                        "CREATE INDEX IF NOT EXISTS t_v ON t (v)", "ALTER TABLE t ADD COLUMN IF NOT EXISTS v text", "ANALYZE", "VACUUM",
                        "BEGIN", "ALTER TABLE t DISABLE HISTORY", "INSERT INTO t VALUES (2, 'b')", "ROLLBACK", "INSERT INTO t VALUES (1, 'a')"):
                c.execute(sql)
            assert watch.until(latest(c)) == history(c, start) == [Change(latest(c), 1, "root", "insert", None, {"id": 1, "v": "a"})]


def test_a_restore_keeps_the_history_and_makes_watchers_reread(node, c):  # noqa: F811
    start = fresh(c)
    c.execute("INSERT INTO t VALUES (1, 'saved')")
    path = save(node)
    c.execute("UPDATE t SET v = 'later'; CREATE TABLE newer (a); ALTER TABLE newer ENABLE HISTORY")
    with Watch(node) as watch:
        restore(node, path)
        watch.assert_reread()
    assert [(change.op, change.new.get("cause")) for change in history(c, start)] == [("insert", None), ("update", None), ("reread", "restore")]
    assert value(c, "SELECT 1 FROM mha_history_newer") == "42P01"
    c.execute("DROP TABLE t")
    restore(node, path)
    with Watch(node) as watch:
        c.execute("DELETE FROM t")
        assert replay([{"id": 1, "v": "saved"}], watch.until(latest(c))) == []
    assert [change.op for change in history(c, start)] == ["insert", "reread", "delete"]


# --- limits ---

def test_a_history_stays_within_its_limit(node, c):  # noqa: F811
    def stored_bytes():
        return int(value(c, "SELECT sum(length(new_row)) FROM mha_history_t"))

    start = fresh(c, limit="LIMIT 256 kB")
    for i in range(60):
        c.execute("INSERT INTO t VALUES (%s, %s), (%s, '')", [2 * i, "x" * 10_000, 2 * i + 1])
        assert stored_bytes() <= 256 << 10
    assert stored_bytes() > 200 << 10 and set(collections.Counter(change.rev for change in history(c, 0)).values()) == {2}
    with Watch(node, start) as watch:
        watch.assert_reread()
    node.do("ALTER TABLE t ENABLE HISTORY LIMIT 64 kB")
    assert 0 < stored_bytes() <= 64 << 10


@pytest.mark.parametrize("limit, statements", [
    ("LIMIT 64 kB", [f"INSERT INTO t {SERIES % 1000} SELECT i, 'x' FROM n"]),
    ("", [f"INSERT INTO t {SERIES % 200_000} SELECT i, 'x' FROM n"]),
    ("", ["INSERT INTO t VALUES (1, zeroblob(2000000))"]),
    ("", ["BEGIN", "INSERT INTO t VALUES (1, hex(zeroblob(200000)))", *["UPDATE t SET id = id + 1 WHERE id > 0"] * 30, "COMMIT"])],
    ids=["half", "rows", "value", "statements"])
def test_a_huge_transaction_makes_watchers_reread(node, c, limit, statements):  # noqa: F811
    start = fresh(c, limit=limit)
    c.execute("INSERT INTO t VALUES (0, 'earlier')")
    with Watch(node) as watch:
        for sql in statements:
            c.execute(sql)
        watch.assert_reread()
    changes = history(c, start)
    assert changes[0].new["v"] == "earlier" and changes[-1][2:] == ("app", "reread", None, {"cause": "too much data"}) and len(changes) < 10


@pytest.mark.parametrize("dialect", DIALECTS)
def test_sql_cannot_change_a_history(node, dialect):  # noqa: F811
    with contextlib.closing(session(node, dialect)) as c:
        fresh(c)
        c.execute("INSERT INTO t VALUES (1, 'a')")
        before = history(c, 0)
        for sql in ("DELETE FROM mha_history_t", "UPDATE mha_history_t SET user_name = 'x'", "INSERT INTO mha_history_t (revision) VALUES (1)",
                    "TRUNCATE mha_history_t", "DROP TABLE mha_history_t", "ALTER TABLE mha_history_t RENAME TO u", "COPY mha_history_t FROM STDIN",
                    "ALTER TABLE t RENAME TO mha_history_u", 'CREATE VIEW "MHA_history_u" AS SELECT 1',
                    "CREATE VIRTUAL TABLE mha_history USING fts5(a)",
                    "CREATE TABLE u (a bigint, b integer, FOREIGN KEY (a, b) REFERENCES mha_history_t)",
                    "CREATE TRIGGER x AFTER INSERT ON t BEGIN DELETE FROM mha_history_t; END", "ALTER TABLE t ADD CHECK (mha_record(1) IS NULL)"):
            assert value(c, sql) == "42501", sql
        assert value(c, "SELECT mha_record(1, 'x')") == "42883"
        assert history(c, 0) == before
        assert [name for name, in c.execute("SELECT tablename FROM pg_tables WHERE tablename LIKE '%history%'")] == []


def test_wrong_requests_are_refused(c):
    fresh(c)
    c.execute("CREATE VIRTUAL TABLE words USING fts5(w); CREATE VIEW seen AS SELECT 1")
    for sql, code in [("ALTER TABLE t ENABLE HISTORY LIMIT 1 kB", "22023"), ("ALTER TABLE t ENABLE HISTORY LIMIT 99999999999999999999 MB", "22023"),
                      ("ALTER TABLE t ENABLE HISTORY LIMIT 1.5 MB", "22023"), ("ALTER TABLE t ENABLE HISTORY LIMIT 5", "42601"),
                      ("ALTER TABLE none ENABLE HISTORY", "42P01"), ("ALTER TABLE seen ENABLE HISTORY", "42809"),
                      ("ALTER TABLE words ENABLE HISTORY", "0A000"), ("ALTER TABLE words_data ENABLE HISTORY", "0A000"),
                      ("CALL mha_watch('words')", "42P01"), ("CALL mha_watch('')", "22023"), ("CALL mha_watch('t', 'x')", "22023"),
                      ("CALL mha_watch()", "42601"), ("CALL mha_unwatch()", "42601"), ("BEGIN; CALL mha_watch('t')", "25001")]:
        assert value(c, sql) == code, sql
    c.execute("ROLLBACK")
    c.pgconn.prepare(b"watch", b"CALL mha_watch($1, $2, $3)")
    described = c.pgconn.describe_prepared(b"watch")
    assert [described.param_type(i) for i in range(described.nparams)] == [25, 20, 20]  # text, bigint, bigint
    c.execute("ALTER TABLE IF EXISTS none ENABLE HISTORY; DROP TABLE words; DROP VIEW seen")


def test_the_first_history_closes_the_way_back_also_if_a_restore_brings_it(node, c):  # noqa: F811
    def version(n):
        with psycopg.connect(host=str(n.run), port=n.port, dbname="mha", user="root", autocommit=True) as system:
            return int(value(system, "SELECT max(version) FROM schema_version"))

    fresh(c)
    assert version(node) == 18
    with store_cluster(1) as cluster:
        other, = cluster.form()
        other.do("ALTER TABLE t DISABLE HISTORY")
        assert version(other) == 13
        restore(other, save(node))
        assert version(other) == 18
        with contextlib.closing(session(other)) as own, Watch(other) as watch:
            own.execute("INSERT INTO t VALUES (1, 'a')")
            assert replay([], watch.until(latest(own))) == rows(own)


# --- watches ---

def next_change(wire):
    return json.loads(wire.message()[1].split(b"mha_rows\0")[1][:-1])


def test_a_watch_resumes_anywhere(trio):  # noqa: F811
    with contextlib.closing(session(trio[0])) as c:
        start = fresh(c)
        c.execute("CREATE TABLE child (a); ALTER TABLE child ENABLE HISTORY")
        for i in range(2):
            c.execute(f"INSERT INTO t VALUES ({i}1, 'a'); INSERT INTO child VALUES (1); INSERT INTO t VALUES ({i}2, 'b'), ({i}3, 'c')")
        c.execute(f"INSERT INTO t {SERIES % 1200} SELECT 100 + i, hex(zeroblob(i)) FROM n")
        changes = history(c, start)
        for i in (0, 1, 2, 3, 505, len(changes) - 2):
            with Watch(trio[i % 3], changes[i].rev, changes[i].ordinal) as watch:
                assert watch.until(changes[-1].rev) == changes[i + 1:]
        with Watch(trio[1], changes[0].rev) as watch, Watch(trio[1], changes[-1].rev, changes[-1].ordinal) as current:
            c.execute("DELETE FROM t WHERE id = 1")
            assert watch.until(latest(c)) == history(c, changes[0].rev) and current.until(latest(c)) == history(c, changes[-1].rev)
        for revision in (0, start - 1, latest(c) + 1):
            with Watch(trio[2], revision) as watch:
                watch.assert_reread()


@pytest.mark.parametrize("sql", ["CALL mha_unwatch('T')", "UNLISTEN mha_rows", "DISCARD ALL"])
def test_a_watch_waits_for_the_end_of_a_transaction_and_can_be_ended(node, c, sql):  # noqa: F811
    fresh(c)
    with Watch(node) as watch, Watch(node) as other:
        watch.c.execute("LISTEN mha_rows")
        watch.c.execute("BEGIN READ ONLY")
        c.execute("INSERT INTO t VALUES (1, 'a')")
        other.until(latest(c))
        watch.c.execute("SELECT 1")
        assert watch.poll() == []
        watch.c.execute("COMMIT")
        assert len(watch.until(latest(c))) == 1
        watch.c.execute(sql)
        c.execute("INSERT INTO t VALUES (2, 'b')")
        other.until(latest(c))
        watch.c.execute("SELECT 1")
        assert len(watch.poll()) == 1


@pytest.mark.long
def test_slow_watchers_cost_no_memory_and_lose_nothing(node, c):  # noqa: F811
    def stalled():
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        s.settimeout(60)
        s.connect((node.address, node.port))
        wire = Wire(s, "config", "app")
        wire.ask(query("CALL mha_watch('t')"))
        return wire

    start = fresh(c)
    c.execute("INSERT INTO t VALUES (0, hex(zeroblob(25000)))")
    slow, before_mb = [stalled() for _ in range(60)], memory_mb(node)
    with Watch(node) as quick:
        for _ in range(120):
            c.execute("UPDATE t SET id = id + 1")
        assert len(quick.until(latest(c))) == 120
    assert memory_mb(node) - before_mb < 200  # their 60 backlogs are 720 MB
    assert [int(next_change(slow[0])["rev"]) for _ in range(120)] == [change.rev for change in history(c, start)[1:]]
    for wire in slow:
        wire.close()


@pytest.mark.long
def test_a_thousand_watchers_get_every_change(node, c):  # noqa: F811
    fresh(c)
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(contextlib.closing(Wire((node.address, node.port), "config", "app"))) for _ in range(1000)]
        for wire in wires:
            wire.ask(query("CALL mha_watch('t')"))
        for i in range(50):
            c.execute("INSERT INTO t VALUES (%s, 'a')", [i])
        for wire in wires:
            assert [next_change(wire)["new"]["id"] for _ in range(50)] == list(range(50))


@pytest.mark.long
def test_watches_go_on_through_changes_of_the_leader():
    with store_cluster(3, profile="relaxed") as cluster, contextlib.ExitStack() as stack:
        nodes = cluster.form()
        c = stack.enter_context(contextlib.closing(session(nodes[0])))
        start = fresh(c)
        watches = [stack.enter_context(Watch(n)) for n in nodes]
        is_writing = [True]

        def write():
            with contextlib.closing(session(nodes[1])) as own:
                while is_writing:
                    value(own, "REPLACE INTO t VALUES (abs(random() % 5), hex(randomblob(4))), (abs(random() % 5), 'b')")

        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                for n in (*nodes[1:], *nodes):
                    cluster.lead(n)
                    n.grant()
                    revision = latest(c)
                    wait_for(lambda revision=revision: latest(c) > revision + 20, "more commits")
            finally:
                is_writing.clear()
            writer.result()
        changes = history(c, start)
        assert len({change.rev >> 32 for change in changes}) >= 5 and rows(c) == replay([], changes)
        for watch in watches:
            assert watch.until(latest(c)) == changes
