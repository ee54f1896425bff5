"""No statement can harm the store: everything that is known to kill, block or split a dqlite node, sent to three live ones.

Each goes through the leader and through a follower, by the simple and by the extended protocol. After each test the three processes are the same as
before, take writes, and have the same content.

Run: /usr/bin/python3 -m pytest tests/integration/cluster/test_guard.py
"""
import itertools
import select
import threading

import psycopg
import pytest
from sqlfixtures import ENDLESS, memory_mb, trio  # noqa: F401 (fixture)
from storenode import NEEDS_STORED, leader_of, wait_for

pytestmark = [NEEDS_STORED, pytest.mark.parametrize("trio", ["tls"], indirect=True)]
PROTOCOLS = ("simple", "extended")
SCHEMA = "SELECT name, sql FROM sqlite_schema ORDER BY name, sql"
MARKS = "SELECT id, by FROM mark ORDER BY id"


def ask(c, sql, protocol="simple"):
    """The SQLSTATE, or None when all went well."""
    p = c.pgconn
    done = p.exec_(sql.encode()) if protocol == "simple" else p.exec_params(sql.encode(), None)
    state = done.error_field(psycopg.pq.DiagnosticField.SQLSTATE)
    return state.decode() if state else None


def fetch(c, sql, *args):
    return c.execute(sql, args or None).fetchall()


@pytest.fixture(scope="module")
def doors(trio):  # noqa: F811
    """A session on the leader and one on a follower."""
    for n in trio:
        n.grant()  # a busy machine may move the leadership: the next leader serves, too
    leader = leader_of(trio)
    sessions = [n.pg3() for n in (leader, next(n for n in trio if n is not leader))]
    sessions[0].execute("CREATE TABLE mark(id INTEGER PRIMARY KEY, by TEXT)")
    yield sessions
    for c in sessions:
        c.close()


@pytest.fixture(autouse=True)
def unharmed(trio, doors, request):  # noqa: F811
    before = [n.process.pid for n in trio]
    yield
    assert all(n.is_alive() for n in trio), "\n".join(n.log_text()[-2000:] for n in trio if not n.is_alive())
    assert [n.process.pid for n in trio] == before
    for n in trio:
        with n.pg3() as c:
            c.execute("INSERT INTO mark(by) VALUES (%s)", (request.node.name[:60] + n.name,))
    # The leader is read each time: its first automatic ANALYZE adds sqlite_stat1 at any moment.
    for n in trio:
        with n.pg3() as c:
            c.execute("SET mha.read_consistency = 'stale'")
            wait_for(lambda: all(fetch(c, sql) == fetch(doors[0], sql) for sql in (SCHEMA, MARKS)), f"{n.name} to have the same content", 60)


def refuse(doors, statements, *codes):
    wrong = []
    for sql, (c, protocol) in itertools.product(statements, itertools.product(doors, PROTOCOLS)):
        state = ask(c, sql, protocol)
        if state not in codes:
            wrong.append((sql[:200], protocol, state))
    assert wrong == []


def at_once(trio, count, work):  # noqa: F811
    """work(session, k) in `count` sessions on all nodes. What each returned or raised."""
    results = {}

    def run(k):
        with trio[k % 3].pg3() as c:
            try:
                results[k] = work(c, k)
            except psycopg.Error as error:
                results[k] = error.sqlstate
    threads = [threading.Thread(target=run, args=(k,)) for k in range(count)]
    [t.start() for t in threads]
    [t.join(30) for t in threads]
    assert not any(t.is_alive() for t in threads)
    return [results[k] for k in range(count)]


# --- what is refused ---


def test_other_files_and_temporary_objects(doors):
    refuse(doors, ["ATTACH 'x' AS y", "ATTACH DATABASE ':memory:' AS y", "ATTACH '' AS y", "ATTACH 'file:x?mode=memory&cache=shared' AS y", "DETACH main",
                   "DETACH y", "/**/ vacuum main", "VACUUM INTO 'x'", "VACUUM main INTO 'x'", "CREATE TEMP TABLE x(a)", "CREATE TEMPORARY VIEW x AS SELECT 1",
                   "CREATE TABLE temp.x(a)", "CREATE TABLE temp.mark(a)", "CREATE VIEW temp.mark AS SELECT 1",
                   "CREATE TEMP TABLE x AS SELECT 1", "CREATE TEMP TRIGGER x AFTER INSERT ON mark BEGIN SELECT 1; END",
                   "EXPLAIN ATTACH 'x' AS y"], "0A000")


SET_PRAGMAS = """journal_mode=DELETE journal_mode=MEMORY wal_checkpoint wal_checkpoint(TRUNCATE) locking_mode=EXCLUSIVE writable_schema=1 page_size=512
    synchronous=OFF cache_size=1 cache_spill=0 mmap_size=1000000 busy_timeout=99999 query_only=1 read_uncommitted=1 recursive_triggers=1 temp_store=1
    temp_store_directory='/' data_store_directory='/' incremental_vacuum auto_vacuum=1 secure_delete=1 foreign_keys=0 defer_foreign_keys=1
    legacy_alter_table=1 journal_size_limit=0 wal_autocheckpoint=1 max_page_count=1 hard_heap_limit=1 soft_heap_limit=1 threads=8 shrink_memory
    optimize analysis_limit=1 trusted_schema=1 cell_size_check=1 encoding='UTF-16' schema_version=7 ignore_check_constraints=1 reverse_unordered_selects=1
    automatic_index=0 checkpoint_fullfsync=1 fullfsync=1 case_sensitive_like=1 count_changes=1 full_column_names=1 empty_result_callbacks=1
    short_column_names=0 vdbe_trace=1 parser_trace=1 default_cache_size=1""".split()


def test_pragmas_that_change_a_connection_or_the_file(doors):
    refuse(doors, [f"PRAGMA {p}" for p in SET_PRAGMAS], "0A000")
    refuse(doors, ["PRAGMA main.journal_mode = DELETE", "EXPLAIN PRAGMA journal_mode = DELETE", "PRAGMA temp.journal_mode(DELETE)",
                   "/* x */ pragma\n\"journal_mode\" = 'delete'"], "0A000")


def test_pragmas_inside_of_other_statements(doors):
    names = ["wal_checkpoint", "optimize", "locking_mode", "hard_heap_limit", "soft_heap_limit", "max_page_count", "busy_timeout", "writable_schema",
             "shrink_memory", "incremental_vacuum", "temp_store_directory", "threads", "cache_size", "synchronous"]
    refuse(doors, [f"SELECT * FROM pragma_{n}" for n in names], "0A000", "42P01")
    refuse(doors, ["WITH w AS (SELECT * FROM pragma_optimize) SELECT * FROM w", "INSERT INTO mark(by) SELECT * FROM pragma_optimize",
                   "SELECT (SELECT count(*) FROM pragma_optimize(65535))", "SELECT * FROM pragma_journal_mode('delete')",
                   "SELECT * FROM pragma_foreign_keys(0)", "SELECT * FROM pragma_user_version(5)"], "0A000", "42P01", "42601", "42000", "HY000", "XX000")
    assert ask(doors[0], "CREATE VIEW sly AS SELECT * FROM pragma_optimize") is None  # it does nothing before it is read
    refuse(doors, ["SELECT * FROM sly", "INSERT INTO mark(by) SELECT * FROM sly"], "0A000")
    assert ask(doors[1], "DROP VIEW sly") is None
    assert ask(doors[0], "CREATE TRIGGER sly AFTER INSERT ON mark BEGIN SELECT * FROM pragma_optimize; SELECT load_extension('x'); END") is None
    refuse(doors, ["INSERT INTO mark(by) VALUES ('x')"], "0A000", "42501")
    assert ask(doors[1], "DROP TRIGGER sly") is None


def test_foreign_code_and_the_schemas_own_table(doors):
    refuse(doors, ["SELECT load_extension('x')", "SELECT load_extension('x', 'y') FROM mark", "SELECT LOAD_extension('x')"], "42501", "42883")
    refuse(doors, ["SELECT writefile('x', 'y')", "SELECT readfile('/etc/passwd')", "SELECT edit('x')", "SELECT fts3_tokenizer('x', x'0000000000000000')",
                   "UPDATE sqlite_dbpage SET data = zeroblob(4096)", "SELECT * FROM sqlite_dbpage",
                   "CREATE VIRTUAL TABLE x USING csv(filename='/etc/passwd')"], "42501", "42883", "42P01", "42704", "42000")
    refuse(doors, ["DELETE FROM sqlite_master", "UPDATE sqlite_schema SET sql = 'x'", "INSERT INTO sqlite_master VALUES (1, 2, 3, 4, 5)",
                   "DROP TABLE sqlite_master", "ALTER TABLE sqlite_master RENAME TO x", "CREATE TABLE sqlite_x(a)", "CREATE INDEX i ON sqlite_master(name)",
                   "CREATE TRIGGER x AFTER INSERT ON sqlite_master BEGIN SELECT 1; END"], "42501", "42601", "42P01", "42809", "42000")


# --- values that dqlite cannot say ---


def test_any_value_under_any_declared_type(trio, doors):  # noqa: F811
    values = ["1.5", "'yes'", "x'00ff'", "NULL", "7", "-9223372036854775808", "9e999", "'2024-02-30'", "''"]
    types = ["DATETIME", "DATE", "TIMESTAMP", "BOOLEAN"]
    doors[1].execute("CREATE TABLE odd(id INTEGER PRIMARY KEY, %s)" % ", ".join(f"c{i} {t}" for i, t in enumerate(types)))
    for v in values:
        doors[0].execute(f"INSERT INTO odd(c0, c1, c2, c3) VALUES ({v}, {v}, {v}, {v})")
    doors[0].execute("ALTER TABLE odd ADD COLUMN later DATETIME DEFAULT 2.5")
    doors[0].execute("CREATE VIEW odd_view AS SELECT * FROM odd")
    for sql in ("SELECT * FROM odd", "SELECT * FROM odd_view", "SELECT max(c0), min(c3) FROM odd", "SELECT (SELECT c3 FROM odd WHERE id = 2), c0 FROM odd",
                "UPDATE odd SET c0 = c3, c3 = c0 RETURNING *", "BEGIN; SELECT * FROM odd; COMMIT", "SELECT c3 FROM odd UNION SELECT c0 FROM odd"):
        for c, protocol in itertools.product(doors, PROTOCOLS):
            assert ask(c, sql, protocol) == ("42601" if protocol == "extended" and ";" in sql else None), sql
    for n in trio:
        with n.pg3() as c:
            c.execute("SET mha.read_consistency = 'stale'")
            wait_for(lambda: ask(c, "SELECT * FROM odd") is None, "the copy to have it")
    doors[0].execute("DROP TABLE odd")  # and its view


# --- RETURNING ---


def test_returning_in_every_form(trio, doors):  # noqa: F811
    one, other = doors
    one.execute("CREATE TABLE r(id INTEGER PRIMARY KEY, u INTEGER UNIQUE, v TEXT CHECK (v <> 'bad'))")
    forms = ["INSERT INTO r(u) VALUES (1), (2) RETURNING *", "INSERT INTO r(u) VALUES (1) ON CONFLICT(u) DO UPDATE SET v = 'x' RETURNING id, v",
             "REPLACE INTO r(u, v) VALUES (2, 'y') RETURNING id + 1", "UPDATE r SET v = u RETURNING (SELECT count(*) FROM r)",
             "INSERT OR IGNORE INTO r(u) VALUES (1) RETURNING id", "DELETE FROM r RETURNING rowid, *", "DELETE FROM r RETURNING id"]
    for c, protocol in itertools.product(doors, PROTOCOLS):
        for sql in forms:
            assert ask(c, sql, protocol) is None, sql
        for sql, code in (("INSERT INTO r(u, v) VALUES (1, 'a'), (1, 'b') RETURNING id", "23505"), ("INSERT INTO r(v) VALUES ('bad') RETURNING id", "23514"),
                          ("INSERT INTO r(u) VALUES (9) RETURNING json(char(1))", "22032")):
            assert ask(c, sql, protocol) == code, sql
        with c.transaction():
            for sql in forms:
                assert ask(c, sql, protocol) is None, sql
        assert ask(c, "BEGIN; INSERT INTO r(u) VALUES (1) RETURNING id; INSERT INTO r(u) VALUES (1) RETURNING id") == "23505"
        c.execute("ROLLBACK")
        assert ask(c, "; ".join(forms)) is None
    assert fetch(other, "SELECT count(*) FROM r") == [(0,)]

    def insert(c, k):
        return [c.execute("INSERT INTO r(u) VALUES (%s) RETURNING u", (u,)).fetchone()[0] for u in range(100 * k, 100 * k + 10)]
    assert at_once(trio, 18, insert) == [list(range(100 * k, 100 * k + 10)) for k in range(18)]
    same = at_once(trio, 12, lambda c, k: c.execute("INSERT INTO r(u) VALUES (99999) RETURNING u").fetchone()[0])
    assert sorted(same, key=str) == ["23505"] * 11 + [99999]


def test_returning_to_a_client_that_dies(trio, doors):  # noqa: F811
    many = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) INSERT INTO dead(v) SELECT hex(randomblob(50)) FROM n RETURNING *"
    doors[0].execute("CREATE TABLE dead(id INTEGER PRIMARY KEY, v TEXT)")
    for n, start in itertools.product(trio, ("", "BEGIN; ")):
        c = n.pg3()
        c.pgconn.send_query((start + many).encode())
        c.pgconn.finish()
    doors[1].execute("DELETE FROM dead")
    doors[1].execute("DROP TABLE dead")


# --- endless, large, deep ---


def test_eight_endless_statements_at_once(trio, doors):  # noqa: F811
    def until_timeout(c, k):
        c.execute("SET statement_timeout = 1500")
        return ask(c, ENDLESS if k % 4 else "INSERT INTO mark(id) " + ENDLESS, PROTOCOLS[k % 2])
    assert at_once(trio, 8, until_timeout) == ["57014"] * 8
    sessions = [trio[k % 3].pg3() for k in range(8)]
    for c in sessions:
        c.pgconn.send_query(ENDLESS.encode())
    wait_for(lambda: ask(doors[1], "INSERT INTO mark(by) VALUES ('meanwhile')") is None, "a write among them")
    for c in sessions[:4]:
        wait_for(lambda c=c: c.cancel() or select.select([c], [], [], 0.3)[0], "an answer")  # a cancel that comes before its statement is lost
        assert c.pgconn.get_result().error_field(psycopg.pq.DiagnosticField.SQLSTATE) == b"57014"
    for c in sessions:
        c.pgconn.finish()
    fetch(doors[1], "SELECT count(*) FROM mark")  # it would wait for ever behind the other four


def test_statements_as_large_and_as_deep_as_can_be(doors):
    million = 10**6
    deep = ["SELECT " + "(" * n + "1" + ")" * n for n in (500, 5000, million)] + ["(" * million, "SELECT " + "-" * 100001 + "1", "SELECT " + "+ " * million + "1",
            "SELECT " + "NOT " * million + "1", "SELECT " + "1+" * 100000 + "1", "SELECT " + "CASE WHEN 1 THEN " * 100000, "SELECT " + "json(" * 100000 + "1" + ")" * 100000,
            "SELECT * FROM " + "(SELECT * FROM " * 50000 + "mark" + ")" * 50000, " UNION ALL ".join(["SELECT 1"] * 20000),
            "WITH a AS (" * 20000 + "SELECT 1", "SELECT '" + "x" * 5000 + "'", "SELECT length('" + "x" * 15_000_000 + "')", "SELECT 1 /*" + "x" * 15_000_000 + "*/", "SELECT " + "[" * million, "SELECT " + "1," * million + "1", "SELECT " + "1, " * 600 + "1", "SELECT " + "," * 15_000_000,
            "CREATE TABLE wide(" + ", ".join(f"c{i}" for i in range(30000)) + ")", "SELECT 1" + ";" * million]
    for sql, (c, protocol) in zip(itertools.chain.from_iterable(zip(deep, deep)), itertools.cycle(((doors[0], "simple"), (doors[1], "extended")))):
        assert ask(c, sql, protocol) in (None, "42601", "54001", "54000", "54011", "42000"), (sql[:60], protocol, c.pgconn.error_message[:300])
        assert ask(c, "SELECT 1") is None


def test_values_and_rows_of_any_length(trio, doors):  # noqa: F811
    wide = ", ".join(["zeroblob(30000000)"] * 3)
    before = [memory_mb(n) for n in trio]
    refuse(doors, ["SELECT zeroblob(1000000000)", "SELECT hex(zeroblob(60000000))", f"SELECT {wide}", f"SELECT {wide} FROM mark LIMIT 1",
                   "INSERT INTO mark(by) VALUES (zeroblob(1000000000))", f"INSERT INTO mark(by) VALUES ('long') RETURNING {wide}"], "54000")
    for c in doors:
        c.execute("SET mha.read_consistency = 'stale'")
        assert ask(c, "SELECT zeroblob(1000000000)") == ask(c, f"SELECT {wide}") == "54000"
        c.execute("RESET mha.read_consistency")
    assert max(memory_mb(n) - b for n, b in zip(trio, before)) < 1000
    assert fetch(doors[0], "SELECT count(*) FROM mark WHERE by = 'long'") == [(0,)]


def test_parameters_at_the_limit(doors):
    for c in doors:
        for count in (201, 255):
            values = [b"1"] * count
            sql = "SELECT " + "+".join(f"${i}" for i in range(1, 201)) + " + (%s IN (%s))" % ("$1", ",".join(f"${i}" for i in range(201, count + 1)))
            done = c.pgconn.exec_params(sql.encode(), values, [20] * count)
            assert done.get_value(0, 0) == b"201", done.error_message[:300]
        for sql in ("SELECT $256", "SELECT $65535", "SELECT $65536", "SELECT $0", "SELECT $99999999999999999999", "SELECT ?1, ?32766, ?99999", "SELECT :a, @b, #c"):
            c.pgconn.exec_params(sql.encode(), [b"1"])
            assert ask(c, "SELECT 1") is None


def test_blobs_of_ten_megabytes(trio, doors):  # noqa: F811
    blob = bytes(range(256)) * 40960  # 10 MB
    doors[0].execute("CREATE TABLE big(id INTEGER PRIMARY KEY, b BLOB)")
    for i, n in enumerate(trio):
        with n.pg3() as c:  # on a slow disk it may cost an election
            wait_for(lambda: c.execute("INSERT OR REPLACE INTO big VALUES (%s, %b) RETURNING id", (i, blob)).fetchone(), "the blob to be written")
    for c in doors:
        assert c.cursor(binary=True).execute("SELECT b FROM big WHERE id = 2").fetchone()[0] == blob
        assert fetch(c, "SELECT sum(length(b)) FROM big") == [(3 * len(blob),)]
    wait_for(lambda: doors[1].execute("DROP TABLE IF EXISTS big"), "the table to be dropped")


# --- transactions by the back door ---


def test_transaction_statements_inside_of_texts(doors):
    smuggled = ["; COMMIT; --", "'; COMMIT; --", "\\'; ROLLBACK; BEGIN; --", "/*", "--", "$1; END"]
    for c in doors:
        for text in smuggled:
            c.execute("BEGIN")
            c.execute("INSERT INTO mark(id, by) VALUES (1000000, %s) RETURNING by", (text,))
            assert ask(c, "INSERT INTO mark(by) VALUES ('%s')" % text.replace("'", "''")) is None
            c.execute("ROLLBACK")
        assert fetch(c, "SELECT count(*) FROM mark WHERE id = 1000000") == [(0,)]
        for sql in ("SELECT 1; COMMIT", "INSERT INTO mark(id) VALUES (1000000); ROLLBACK; BEGIN"):
            assert ask(c, sql, "extended") == "42601"
        for sql in ("\ufeffCOMMIT", "\ufeffBEGIN", "/**/;;COMMIT", "EXPLAIN COMMIT", "EXPLAIN BEGIN", "\fBEGIN EXCLUSIVE", "SAVEPOINT x", "RELEASE x", "END", "COMMIT -- \0"):
            for protocol in PROTOCOLS:
                ask(c, sql, protocol)  # whatever it says
                ask(c, "ROLLBACK")
                assert ask(c, "INSERT INTO mark(by) VALUES ('after')", protocol) is None, sql


def test_foreign_keys_that_are_checked_at_commit(trio, doors):  # noqa: F811
    doors[0].execute("CREATE TABLE parent(id INTEGER PRIMARY KEY)")
    doors[0].execute("CREATE TABLE child(id INTEGER PRIMARY KEY, p INTEGER REFERENCES parent DEFERRABLE INITIALLY DEFERRED)")
    for c, protocol in itertools.product(doors, PROTOCOLS):
        assert ask(c, "INSERT INTO child(p) VALUES (1)", protocol) == "23503"
        assert ask(c, "INSERT INTO child(p) VALUES (1) RETURNING id", protocol) == "23503"
        c.execute("BEGIN")
        c.execute("INSERT INTO child(p) VALUES (1)")
        assert ask(c, "COMMIT", protocol) == "23503"
        assert ask(c, "ROLLBACK") is None
        with c.transaction():
            c.execute("INSERT INTO child(id, p) VALUES (1, 1)")
            c.execute("INSERT INTO parent VALUES (1)")
        c.execute("BEGIN; DELETE FROM child; DELETE FROM parent; COMMIT")

    def orphan_or_not(c, k):
        return ask(c, "INSERT INTO child(p) VALUES (%s)" % ("NULL" if k % 2 else "7"))
    assert at_once(trio, 12, orphan_or_not) == ["23503", None] * 6
    doors[0].execute("DROP TABLE child")
    doors[0].execute("DROP TABLE parent")


def test_statements_that_roll_the_transaction_back(trio, doors):  # noqa: F811
    doors[0].execute("CREATE TABLE back(id INTEGER PRIMARY KEY ON CONFLICT ROLLBACK, v INTEGER)")
    doors[0].execute("CREATE TRIGGER away AFTER UPDATE ON back BEGIN SELECT RAISE(ROLLBACK, 'away'); END")
    doors[0].execute("INSERT INTO back VALUES (1, 1)")
    for c, protocol in itertools.product(doors, PROTOCOLS):
        for sql in ("INSERT INTO back VALUES (1, 2)", "INSERT OR ROLLBACK INTO back VALUES (1, 2) RETURNING id", "UPDATE back SET v = 3", "UPDATE back SET v = 3 RETURNING v"):
            assert ask(c, sql, protocol) is not None
            c.execute("BEGIN")
            c.execute("INSERT INTO back VALUES (2, 2)")
            assert ask(c, sql, protocol) is not None
            assert ask(c, "INSERT INTO back VALUES (3, 3)", protocol) == "25P02"
            c.execute("ROLLBACK")
            assert fetch(c, "SELECT id, v FROM back") == [(1, 1)]
    results = at_once(trio, 12, lambda c, k: ask(c, f"INSERT INTO back VALUES ({1 if k % 2 else 10 + k}, 0)"))
    assert results == [None, "23505"] * 6
    doors[0].execute("DROP TABLE back")


def test_a_table_that_is_dropped_while_others_read_it(trio, doors):  # noqa: F811
    ended = threading.Event()

    def drop():
        for i in range(6):
            doors[i % 2].execute("CREATE TABLE brief AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) SELECT i, hex(randomblob(9)) AS v FROM n")
            doors[i % 2].execute("DROP TABLE brief")
        ended.set()

    def read(c, k):
        states = set()
        while not ended.is_set():
            states.add(ask(c, "SELECT * FROM brief" if k % 2 else "BEGIN; SELECT * FROM brief; COMMIT"))
            ask(c, "ROLLBACK")
        return states
    dropper = threading.Thread(target=drop)
    dropper.start()
    seen = set().union(*at_once(trio, 6, read))
    dropper.join(30)
    assert seen <= {None, "42P01", "40001", "0A000"} and "42P01" in seen
