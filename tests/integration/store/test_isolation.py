"""One client of the store does not stall the others (docs/sql.md, "Transactions" and "Limits")."""
import contextlib
import itertools
import random
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from seed import SEED
from sqlclient import is_running, outcome, start, value
from sqlfixtures import ENDLESS, cpu_time, node, node_survives, trio  # noqa: F401 (fixtures)
from storenode import NEEDS_STORED, leader_of, move, wait_for

pytestmark = NEEDS_STORED
POSTGRESQL = "SET mha.dialect = postgresql"
SOME_THEN_ENDLESS = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r WHERE n < 3000"
MEDIUM = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 5000) SELECT max(n) + (SELECT sum(v) FROM a) FROM r"


@pytest.fixture
def connect(node):  # noqa: F811
    """Opens a session and runs the statements. The tables a and b have the row (1, 0)."""
    with contextlib.ExitStack() as stack:
        def session(*statements):
            c = stack.enter_context(contextlib.closing(node.pg3(options="-c statement_timeout=50s -c mha.dialect=sqlite", prepare_threshold=None)))
            for statement in statements:
                c.execute(statement)
            return c
        session(*(f"DROP TABLE IF EXISTS {t}; CREATE TABLE {t}(id INTEGER PRIMARY KEY, v INTEGER); INSERT INTO {t} VALUES (1, 0)" for t in "ab"))
        yield session


def wait_computing(n):
    before = cpu_time(n)
    wait_for(lambda: cpu_time(n) > before + 10, "the statements to run")


# --- transactions ---


@pytest.mark.parametrize("begin", ["BEGIN", "BEGIN READ ONLY", "BEGIN; SAVEPOINT s"])
def test_idle_readers_keep_their_snapshots_while_others_write(connect, begin):
    readers, writer = [], connect()
    for _ in range(12):
        readers.append(connect(begin, "SELECT v AS idle FROM a"))
        writer.execute("UPDATE a SET v = v + 1")
    for i, reader in enumerate(readers):
        assert [value(reader, sql) for sql in ("SELECT v FROM a", MEDIUM, "COMMIT", "SELECT v FROM a")] == [i, 5000 + i, None, 12]


def test_a_read_only_transaction_does_not_wait_for_a_writer(connect):
    connect("BEGIN", "UPDATE a SET v = 1")
    assert value(connect("BEGIN READ ONLY"), MEDIUM) == 5000


@pytest.mark.parametrize("table, expected", [("a", "40001"), ("b", None)])
def test_a_plain_transaction_reads_beside_a_writer_that_stays(connect, table, expected):
    writer, reader = connect("BEGIN", "UPDATE a SET v = 1"), connect("BEGIN")
    assert value(reader, f"SELECT v FROM {table}") == 0
    writer.execute("COMMIT")
    assert value(reader, "UPDATE b SET v = 2") == expected


def test_idle_readers_share_one_limit(connect):
    """Each query has preceded a write. With half a second for each, the writer would exceed its timeout."""
    queries = [f"BEGIN; SELECT v AS c_{a}{b} FROM a" for a, b in itertools.product("abcdefghij", repeat=2)]
    readers = [connect(sql + "; UPDATE a SET v = v; COMMIT") for sql in queries]
    for c, sql in zip(readers, queries):
        start(c, sql)
    connect("SET lock_timeout = '20s'", "UPDATE b SET v = 1")
    assert {outcome(c) for c in readers} == {"ok"}


def test_a_polling_transaction_lets_a_writer_pass(connect):
    reader = connect("BEGIN", "SELECT v AS polled FROM a")
    writer = start(connect(), "UPDATE a SET v = 1")
    while is_running(writer):
        assert value(reader, "SELECT v FROM a") == 0
    assert outcome(writer) == "ok"


def test_a_report_in_a_transaction_lets_a_writer_pass(connect):
    report = start(connect("BEGIN", "SELECT v AS polled FROM a"), ENDLESS)
    connect("UPDATE a SET v = 1")
    assert is_running(report)


@pytest.mark.parametrize("read", ["SELECT sum(v) FROM a", MEDIUM])
@pytest.mark.parametrize("other, expected", [("UPDATE b SET v = 1", None), ("UPDATE a SET v = 1", "40001"), ("INSERT INTO a VALUES (2, 1)", "40001")])
def test_a_reader_may_write_unless_what_it_read_has_changed(connect, read, other, expected):
    c = connect("BEGIN", read)
    connect(other)
    assert value(c, "INSERT INTO b VALUES (2, 2)") == expected
    c.execute("COMMIT")
    assert value(c, "SELECT count(*) FROM b") == (1 if expected else 2)


def test_savepoints_survive_the_loss_of_the_slot(connect):
    c = connect("BEGIN", "SAVEPOINT x", "SELECT v FROM a", "SAVEPOINT y", "RELEASE y")
    connect("UPDATE b SET v = 1")
    c.execute("UPDATE a SET v = 7; ROLLBACK TO x; UPDATE b SET v = v + 1; COMMIT")
    assert c.execute("SELECT a.v, b.v FROM a, b").fetchall() == [(0, 2)]


@pytest.mark.parametrize("begin", ["BEGIN IMMEDIATE", pytest.param("BEGIN", marks=pytest.mark.long)])  # a client must not stall for 0.5 s
def test_contended_transactions_queue_and_succeed(connect, begin):
    def count(c):
        for _ in range(20):
            c.execute(begin)
            c.execute("UPDATE a SET v = %s", (value(c, "SELECT v AS counter FROM a") + 1,))
            c.execute("COMMIT")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(count, [connect() for _ in range(8)]))
    assert value(connect(), "SELECT v FROM a") == 160


@pytest.mark.long
def test_contended_transactions_keep_queuing_behind_short_writers(connect):
    def run(c, first):
        for _ in range(3):
            c.execute("BEGIN; " + first)
            time.sleep(0.05)  # the application works
            c.execute("UPDATE a SET v = v + 1; COMMIT")
    read = "SELECT v AS patient FROM a"
    run(connect(), read)
    with ThreadPoolExecutor(24) as pool:
        list(pool.map(run, [connect() for _ in range(24)], [read] * 4 + ["UPDATE b SET v = 1"] * 20))
    assert value(connect(), "SELECT v FROM a") == 75


def test_an_old_snapshot_neither_hides_nor_invents_a_new_column(connect):
    reader = connect("BEGIN READ ONLY", "SELECT v FROM a")
    other = connect("ALTER TABLE a ADD COLUMN w INTEGER DEFAULT 3")
    assert value(reader, "SELECT v FROM b") == 0
    assert value(other, "SELECT w FROM a") == 3
    assert value(reader, 'SELECT "w" FROM a') == "42703"


@pytest.mark.parametrize("change", ["ALTER TABLE price ALTER x TYPE numeric(10, 0)", "DROP TABLE price; CREATE TABLE price (x boolean)",
                                    "ALTER TABLE price RENAME x TO y"])
def test_an_old_snapshot_is_not_read_with_a_new_definition(connect, change):
    other = connect(POSTGRESQL, "DROP TABLE IF EXISTS price", "CREATE TABLE price (x numeric(10, 2))", "INSERT INTO price VALUES (12.75)")
    reader = connect(POSTGRESQL, "BEGIN READ ONLY", "SELECT x FROM price")
    other.execute("CREATE INDEX ON price (x)")
    assert value(reader, "SELECT x::text FROM price") == "12.75"
    other.execute(change)
    assert value(reader, "SELECT v FROM b") == 0
    assert str(value(reader, "SELECT * FROM price")) == "12.75"


def test_a_snapshot_ends_with_its_leader(trio):  # noqa: F811
    leader = leader_of(trio)
    with contextlib.closing(trio[1].pg3()) as c:
        c.execute("BEGIN READ ONLY; SELECT count(*) FROM sqlite_schema")
        move(trio, trio[2])
        move(trio, leader)
        assert value(c, "SELECT count(*) FROM sqlite_schema") == "40001"


# --- READ COMMITTED ---

READ_COMMITTED = "BEGIN ISOLATION LEVEL READ COMMITTED"


@pytest.mark.parametrize("begin", [
    [READ_COMMITTED], [READ_COMMITTED, "SAVEPOINT s"], [READ_COMMITTED, "COMMIT AND CHAIN"],
    ["BEGIN", "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED"],
    ["SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN"],
    ["SET default_transaction_isolation = 'read committed'", "BEGIN"]])
def test_read_committed_sees_each_commit_and_its_own_writes(connect, begin):
    c = connect(*begin, "SELECT * FROM a")
    other = connect("BEGIN", "UPDATE a SET v = 1", "ALTER TABLE a ADD w INTEGER")
    assert value(c, "SELECT v FROM a") == 0
    other.execute("COMMIT")
    assert c.execute("SELECT * FROM a").fetchall() == [(1, 1, None)]
    c.execute("UPDATE a SET v = v + 1")
    assert (value(c, MEDIUM), value(other, "SELECT v FROM a")) == (5002, 1)
    c.execute("ROLLBACK")
    assert value(c, "SELECT v FROM a") == 1


@pytest.mark.parametrize("begin", [[READ_COMMITTED, "COMMIT", "BEGIN"], ["BEGIN", "SET default_transaction_isolation = 'read committed'"],
                                   ["SET default_transaction_isolation = 'read committed'", "BEGIN ISOLATION LEVEL REPEATABLE READ"]])
def test_other_transactions_keep_their_snapshot(connect, begin):
    c = connect(*begin, "SELECT v FROM a")
    connect("UPDATE a SET v = 1")
    assert value(c, "SELECT v FROM a") == 0


def test_the_level_cannot_be_raised_after_a_query(connect):
    assert value(connect(READ_COMMITTED, "SELECT v FROM a"), "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE") == "25001"


def test_read_committed_goes_on_after_a_write_that_timed_out(connect):
    other = connect(READ_COMMITTED, "SELECT v FROM a FOR UPDATE")
    c = connect(READ_COMMITTED, "SET lock_timeout = 50", "SAVEPOINT s")
    assert value(c, "UPDATE a SET v = 2") == "55P03"
    other.execute("UPDATE a SET v = 1; COMMIT")
    assert [value(c, sql) for sql in ("ROLLBACK TO s", "SELECT v FROM a")] == [None, 1]


def test_a_database_and_a_role_have_a_default_level(connect, node):  # noqa: F811
    node.do("CREATE ROLE app LOGIN PASSWORD 'a long enough password'")
    try:
        node.do("ALTER DATABASE config SET default_transaction_isolation = 'read committed'")
        c = connect("BEGIN", "SELECT v FROM a")
        connect("UPDATE a SET v = 1")
        assert value(c, "SELECT v FROM a") == 1
        node.do("ALTER ROLE app SET default_transaction_isolation = 'repeatable read'")
        assert value(connect(), "SHOW transaction_isolation") == "repeatable read"
    finally:
        node.do("ALTER DATABASE config RESET ALL")
        node.do("DROP ROLE app")
    assert value(connect(), "SHOW transaction_isolation") == "serializable"


# --- short writes, which run on the event loop ---


def test_a_write_that_turns_out_long_is_applied_once(connect):
    c = connect("DROP TABLE b", "CREATE TABLE b(id INTEGER PRIMARY KEY, v)", "BEGIN", "UPDATE a SET v = v + 1 WHERE id = 1")
    assert c.execute("INSERT INTO b(v) VALUES (1)").rowcount == 1
    assert c.execute("UPDATE b SET id = id + 1, v = hex(zeroblob(20000)) || hex(zeroblob(20000)) WHERE id = 1").rowcount == 1
    assert c.execute("DELETE FROM b WHERE id = 7").rowcount == 0
    assert value(connect(), "SELECT count(*) FROM b") == 0
    c.execute("COMMIT")
    assert c.execute("SELECT a.v, b.id, length(b.v), last_insert_rowid() FROM a, b").fetchall() == [(1, 2, 80000, 1)]


def test_a_replacement_that_fails_late_is_undone_before_it_runs_again(connect):
    c = connect("DROP TABLE b", "CREATE TABLE b(id INTEGER PRIMARY KEY, k UNIQUE, v, w)", "INSERT INTO b VALUES (1, 1, 0, 0)", "BEGIN")
    c.execute("INSERT OR REPLACE INTO b(k, v, w) VALUES (1, hex(zeroblob(20000)), hex(zeroblob(20000))); COMMIT")
    assert c.execute("SELECT id FROM b").fetchall() == [(2,)]


@pytest.mark.parametrize("clause, expected", [("", 2), ("OR ROLLBACK", 0)])
def test_nothing_is_written_outside_a_failed_transaction(connect, clause, expected):
    c = connect("BEGIN", "UPDATE a SET v = v + 1 WHERE id = 1", "SAVEPOINT s")
    assert value(c, f"INSERT {clause} INTO b VALUES (1, 1)") == "23505"
    for sql in ("ROLLBACK TO s", "UPDATE a SET v = v + 1 WHERE id = 1", "COMMIT"):
        value(c, sql)
    assert value(c, "SELECT v FROM a") == expected


def test_a_write_that_has_become_endless_can_be_interrupted(connect):
    update = "BEGIN; UPDATE a SET v = (SELECT n FROM source) WHERE id = 1; COMMIT"
    c = connect("CREATE VIEW source AS SELECT 1 + v AS n FROM b WHERE id = 1", update, f"DROP VIEW source; CREATE VIEW source(n) AS {ENDLESS}")
    assert outcome(start(c, "SET statement_timeout = 300; " + update)) == "57014"
    c.execute("ROLLBACK; SET statement_timeout = 0; DROP VIEW source")


# --- long reads ---


@pytest.mark.parametrize("consistency", ["linearizable", "stale"])
def test_reports_delay_neither_reads_nor_writes(connect, node, consistency):  # noqa: F811
    setting = f"SET mha.read_consistency = {consistency}"
    reports = [start(connect(setting), ENDLESS) for _ in range(10)]
    wait_computing(node)
    connect("UPDATE a SET v = 77")
    reader = connect(setting)
    wait_for(lambda: value(reader, MEDIUM) == 5077, "the short read")
    assert all(map(is_running, reports))


@pytest.mark.long
def test_readers_cannot_retain_more_changes_than_the_limit(connect):
    idle, report, writer = connect("BEGIN READ ONLY", "SELECT v FROM a"), start(connect(), ENDLESS + ", a"), connect()
    for _ in range(70):
        writer.execute("UPDATE b SET v = randomblob(2000000)")
    assert outcome(report) == "72000"
    assert value(idle, "SELECT v FROM a") == "72000"
    later = connect("BEGIN READ ONLY", "SELECT v FROM a")  # the log was emptied without a commit
    writer.execute("UPDATE a SET v = 1; SET statement_timeout = 2500")
    assert value(writer, ENDLESS) == "57014"
    assert value(later, "SELECT v FROM a") == 0


@pytest.mark.long
def test_the_longest_idle_snapshot_makes_room(connect):
    readers = [connect("BEGIN READ ONLY", "SELECT v FROM a") for _ in range(257)]
    assert [value(c, "SELECT v FROM a") for c in readers] == ["72000"] + [0] * 256


# --- timeouts ---


@pytest.mark.parametrize("setting, expected", [("lock_timeout", "55P03"), ("statement_timeout", "57014")])
def test_every_wait_for_the_slot_obeys_the_timeouts(connect, setting, expected):
    yielded = connect("BEGIN", "SELECT v FROM b")
    holder = connect("BEGIN IMMEDIATE")
    limit = f"SET {setting} = 100"
    for sql in ("UPDATE b SET v = 1", "CREATE TABLE never(a)", "BEGIN; UPDATE b SET v = 1", "SELECT v FROM b FOR UPDATE"):
        assert value(connect(limit), sql) == expected, sql
    assert value(connect(limit), "UPDATE b SET v = 1 RETURNING v", binary=True) == expected
    assert value(yielded, limit + "; UPDATE b SET v = 1") == expected
    holder.execute("COMMIT")
    assert value(holder, "SELECT v FROM b") == 0


@pytest.mark.parametrize("begin", ["BEGIN IMMEDIATE", "BEGIN EXCLUSIVE TRANSACTION", "SELECT v FROM a; BEGIN IMMEDIATE"])
def test_begin_immediate_takes_the_slot_or_begins_nothing(connect, begin):
    holder, other = connect("INSERT INTO a VALUES (5, 0)", begin), connect("SET lock_timeout = 800")  # a reader would yield sooner
    assert (value(other, begin), other.info.transaction_status.name) == ("55P03", "IDLE")
    assert holder.execute("SELECT last_insert_rowid(), changes()").fetchone() == (5, 1)
    holder.execute("COMMIT")
    other.execute(begin)
    assert other.info.transaction_status.name == "INTRANS"


@pytest.mark.parametrize("begin", ["BEGIN", "BEGIN; SAVEPOINT s"])
def test_lock_timeout_does_not_fail_a_read(connect, begin):
    connect("BEGIN", "UPDATE a SET v = 1")
    reader = connect("SET lock_timeout = 50", begin)
    assert [value(reader, sql) for sql in ("SELECT v FROM a", "UPDATE b SET v = 1")] == [0, "55P03"]


@pytest.mark.parametrize("sql", [
    f"UPDATE a SET v = ({ENDLESS})",
    f"INSERT INTO a (v) {SOME_THEN_ENDLESS}",
    f"INSERT OR IGNORE INTO a (v) {SOME_THEN_ENDLESS}",
    f"INSERT INTO a (v) {SOME_THEN_ENDLESS} RETURNING id",
    f"INSERT INTO words {SOME_THEN_ENDLESS}",
    f"CREATE TABLE partial AS {SOME_THEN_ENDLESS}",
    "DELETE FROM b",
], ids=["update", "insert", "no statement journal", "returning", "full text", "create", "trigger"])
def test_a_timeout_in_a_write_keeps_the_savepoints(connect, sql):
    c = connect("DROP TABLE IF EXISTS words; CREATE VIRTUAL TABLE words USING fts5(w); CREATE INDEX a_v ON a (v)",
                f"CREATE TRIGGER endless AFTER DELETE ON b BEGIN DELETE FROM a; SELECT ({ENDLESS}); END")
    for end, kept in ("COMMIT", 0), ("ROLLBACK TO s; COMMIT", 1):
        c.execute("BEGIN; UPDATE a SET v = 1; INSERT INTO words VALUES ('kept'); SAVEPOINT s; UPDATE b SET v = 1; SET LOCAL statement_timeout = 150")
        assert [value(c, sql), value(c, "RELEASE s"), value(c, end)] == ["57014", "25P02", None]
        assert c.execute("SELECT a.v, b.v, (SELECT count(*) FROM words('kept OR 1')) FROM a, b").fetchall() == [(kept, 0, kept)]
    c.execute("CREATE TABLE partial (n); DROP TABLE partial; INSERT INTO words (words) VALUES ('integrity-check')")
    assert value(c, "PRAGMA integrity_check") == "ok"


@pytest.mark.parametrize("sql", ["INSERT INTO box VALUES (2, 0, 1)", "SELECT * FROM box"])
def test_a_timeout_after_using_an_rtree_can_be_rolled_back(connect, sql):
    c = connect("DROP TABLE IF EXISTS box; CREATE VIRTUAL TABLE box USING rtree(id, low, high)",
                "BEGIN; INSERT INTO box VALUES (1, 0, 1); SAVEPOINT s", sql, "SET LOCAL statement_timeout = 150")
    assert [value(c, f"SELECT ({ENDLESS}) FROM a"), value(c, "ROLLBACK TO s; COMMIT")] == ["57014", None]
    assert connect().execute("DELETE FROM box").rowcount == 1


@pytest.mark.parametrize("is_first", [True, False])
def test_a_write_can_be_canceled_in_a_group_with_an_endless_one(connect, node, is_first):  # noqa: F811
    small, endless, bystander = (connect("SELECT v FROM a") for _ in range(3))
    holder = connect("BEGIN", "UPDATE a SET v = 1")
    queue = [(small, "UPDATE b SET v = 1"), (endless, f"UPDATE a SET v = ({ENDLESS})"), (bystander, "UPDATE b SET v = v + 10")]
    for c, sql in queue if is_first else reversed(queue):
        start(c, sql)
        holder.execute(MEDIUM)
    holder.execute("COMMIT")
    wait_computing(node)
    small.cancel()
    assert outcome(small) == "57014"
    assert is_running(endless)
    endless.cancel()
    assert (outcome(endless), outcome(bystander), value(holder, "SELECT v FROM b")) == ("57014", "ok", 10)


# --- functions ---


@pytest.mark.parametrize("expression", [
    "repeat('ab', 1000000) || '!c' ~ '[ab]{1,250}[ab]{1,250}c'",
    "repeat('a', 5000000) LIKE '%' || repeat('a', 50000) || 'b'",
    "ltrim(repeat('a', 1000000), repeat('b', 1000000) || 'a')",
    "('[' || repeat('[1],', 30000) || '[2]]')::jsonb @> ('[' || repeat('[2],', 30000) || '[2]]')::jsonb",
    "ARRAY['a'] @> string_to_array(repeat('a,b,c,d,', 1000000), ',')",
    "pg_backend_pid(), repeat('ab', 1000000) || '!c' ~ '[ab]{1,250}[ab]{1,250}c'",
    "repeat('a', 5000000) LIKE '%" + "a" * 40000 + "b'",
], ids=lambda sql: sql[:60])
def test_an_expensive_function_can_be_interrupted(connect, expression):
    assert outcome(start(connect(POSTGRESQL, "SET statement_timeout = 400"), "SELECT " + expression)) == "57014"


@pytest.mark.parametrize("expression, expected", [
    ("hex(zeroblob(5000000)) LIKE '%' || hex(zeroblob(20000)) || '1'", "57014"),
    ("hex(zeroblob(5000000)) GLOB '*[' || hex(zeroblob(20000)) || ']1'", "57014"),
    ("printf('%s%%%5d%.*c%.2000000000c', 1, 2, 2000000000, 'a', 'b')", "54000"),
    ("unhex(printf('%.1000000c', 'x'), printf('%.1000000cx', 'y'))", "54000"),
    ("jsonb_patch('{}', jsonb_group_object('k' || a.key || '.' || b.key, 1)) FROM numbers a, numbers b", "54000"),
    ("json_patch(d, d) FROM (SELECT json_group_object('k' || a.key || '.' || b.key, 1) AS d FROM numbers a, numbers b)", "54000"),
])
def test_sqlites_expensive_functions_end(connect, expression, expected):
    numbers = f"WITH numbers AS (SELECT key FROM json_each('{list(range(300))}'))"
    timeout = 400 if expected == "57014" else 50000
    assert outcome(start(connect(f"SET statement_timeout = {timeout}"), f"{numbers} SELECT {expression}")) == expected


@pytest.mark.long
def test_slow_catalog_queries_delay_nobody(connect, node):  # noqa: F811
    reports = [start(connect(), ENDLESS + ", pg_class") for _ in range(3)]
    wait_computing(node)
    connect("UPDATE a SET v = 1")
    slow = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 300000) SELECT (SELECT count(*) FROM r), current_user, " \
           "current_setting('application_name'), name, relname, column_name FROM pg_cursors, pg_class, information_schema.columns " \
           "WHERE relname = %s AND table_name = relname ORDER BY column_name"
    c = connect("SET application_name = slow", "DECLARE c CURSOR WITH HOLD FOR SELECT 1")
    assert c.execute(slow, ["a"]).fetchall() == [(300000, c.info.user, "slow", "c", "a", column) for column in ("id", "v")]
    assert all(map(is_running, reports))
    reports[0].cancel()
    assert outcome(reports[0]) == "57014"
    assert value(c, ENDLESS + " WHERE set_config('jit', 'on', false) = 'on'") == "57014"


@pytest.mark.parametrize("expression, expected", [
    ("repeat('ab12', 100000) || 'e' ~ '[a-z0-9]+@example'", False),
    ("repeat('a', 100000) || '!' ~ '^(a+)+$'", False),
    ("repeat('a', 100000) || '!' ~ '(a*)*\\w{2,}b'", False),
    ("strpos(repeat(repeat('a', 1000), 8000) || 'b', repeat(repeat('a', 1000), 4000) || 'b')", 4000001),
    ("'a' ~ '((a{255}){255}){255}'", "54000"),
])
def test_searches_take_linear_time(connect, expression, expected):
    assert value(connect(POSTGRESQL), "SELECT " + expression) == expected


def test_regular_expressions(connect):
    c = connect(POSTGRESQL)
    for text, pattern, expected in [
            ("", "", True), ("a\n", "a$", False), ("a\nb", "a.b", True), ("a\nb", "^b", False), ("xb", "^a|b", True), ("ää", "^ä{2}$", True),
            ("ä", r"^\w$", True), ("٣", r"\d", False), ("]", "[]]", True), ("-", "[a-]", True), (":", "[:a:]", True), ("a.1", r"^[\w.]+?$", True),
            ("aaa", "^a{1,2}$", False), ("abab", "^(?:ab){2,}$", True), ("A", "[[:lower:]]", False), ("$", "[[:punct:]]", True),
            ("a", "(a", "2201B"), ("a", "*a", "2201B"), ("aa", r"(a)\1", "0A000"), ("a", "(*ACCEPT)", "0A000"), ("a", "b)|(a", "0A000")]:
        assert value(c, "SELECT %s::text ~ %s::text", text, pattern) == expected, pattern
    assert value(c, "SELECT 'Äb' ~* 'ä[[:upper:]]'") is True


def test_the_replaced_functions_give_sqlites_results(connect):
    c = connect()
    values = ["NULL", "''", "'a'", "'aäab'", "'äb'", "121", "1", "x''", "x'61c3a462'", "x'62'", "x'a4'", "x'610062'"]
    with contextlib.closing(sqlite3.connect(":memory:")) as reference:
        for x, y in itertools.product(values, repeat=2):
            calls = [f"{f}({x}, {y})" for f in ("instr", "trim", "ltrim", "rtrim")] + [f"replace({x}, {y}, {z})" for z in values[:4]]
            sql = "SELECT " + ", ".join(f"({call} IS NULL) || hex({call})" for call in calls)
            assert c.execute(sql).fetchall() == reference.execute(sql).fetchall(), (x, y)


def test_the_replaced_patterns_give_sqlites_results(connect):
    rng = random.Random(SEED)

    def text(alphabet, most):
        if rng.random() < 0.03:
            return rng.choice(["NULL", "12", "x'61'", "CAST(x'61ffc3' AS TEXT)"])
        return "'" + "".join(rng.choices(alphabet, k=rng.randint(0, most))) + "'"
    calls = [f"{text('aaAbä%_', 4)} LIKE {text('aAbä%%%_!', 4)}{rng.choice(['', ''] + [f' ESCAPE {e!r}' for e in '!%_aAä'])}" for _ in range(3000)]
    items = [*"abä**?[]^-", "[a-b]", "[^a]", "[]-", "[A-"]
    calls += [f"{text('aAbä]-^', 2)} GLOB {text(items, 4)}" for _ in range(3000)]
    calls += ["printf('%5.2f|%s|%q|%.3c', 1, NULL, char(39), 'ä')", "format('%d%%', '7x')", "printf()", "printf(NULL)",
              """json_array(json_patch('{"a":1}', '{"a":null,"b":[2]}'))""", "json_patch(NULL, '{}')"]
    c = connect()
    with contextlib.closing(sqlite3.connect(":memory:")) as reference:
        for i in range(0, len(calls), 200):
            sql = "SELECT " + ", ".join(f"quote({call})" for call in calls[i:i + 200])
            assert list(zip(calls[i:], c.execute(sql).fetchone())) == list(zip(calls[i:], reference.execute(sql).fetchone()))
    assert value(c, "SELECT json_patch('{', '{}')") == value(c, "SELECT json('{')")


def test_a_prefix_search_uses_an_index(connect):
    c = connect("DROP TABLE b", "CREATE TABLE b(k TEXT PRIMARY KEY, n)", "INSERT INTO b VALUES ('a', 1), ('aä', 12), ('ab', 'x'), ('b', 2), (1, '1')")
    for pattern, found in ("a*", "a ab aä"), ("a?", "ab aä"), ("*b", "ab b"), ("[ab]", "a b"), ("a", "a"), ("1*", "1"), ("", ""):
        for operand, args in ("%s", [pattern]), (f"'{pattern}'", []):
            assert sorted(k for k, in c.execute(f"SELECT k FROM b WHERE k GLOB {operand}", args or None)) == found.split()
    assert value(c, "SELECT count(*) FROM b WHERE n GLOB %s", "1*") == 3
    # Without the index, the first term would fail on another row.
    c.execute("CREATE TABLE kept(k TEXT PRIMARY KEY, n BIGINT); INSERT INTO kept VALUES ('a', -9223372036854775808), ('b', 1)")
    assert value(c, "SELECT n FROM kept WHERE abs(n) > 0 AND k GLOB %s", "b*") == 1
    assert value(connect(POSTGRESQL), "SELECT n FROM kept WHERE 1 / (n / 2 + 4611686018427387904) >= 0 AND k LIKE 'b%'") == 1


def test_a_short_read_sees_long_values(connect):
    assert value(connect(), "SELECT length(%s)", "x" * 100000) == 100000
    assert value(connect(), "SELECT length(printf('%100000d', 1))") == 100000
    c = connect("CREATE TABLE wide (n INTEGER PRIMARY KEY, t AS (printf('%*d', n, 1)) STORED)", "BEGIN")
    for n in 1, 2, 100000:
        c.execute("INSERT INTO wide (n) VALUES (%s)", (n,))
    assert value(c, "SELECT sum(length(t)) FROM wide") == 100003
    c.execute("ROLLBACK")
