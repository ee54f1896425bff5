"""Preparing a statement and converting its values honor its timeout and the limits, and never hold up the controller."""
import contextlib
import re
import select
import subprocess
import threading

import psycopg
import pytest

import memorylimit
from sqlclient import is_running, outcome, start, value
from sqlfixtures import ENDLESS, cancelling, cpu_time, is_at_rest, memory_mb, trio  # noqa: F401 (fixture)
from storebackups import restore, save
from storecluster import store_cluster
from storenode import BIN, NEEDS_STORED, STORED, wait_for

pytestmark = NEEDS_STORED
DIALECTS = ["sqlite", "postgresql"]
LONG = pytest.mark.long
ROWS = 45000


def joined(pattern, count, separator=", "):
    return separator.join(pattern.format(i=i, next=i + 1) for i in range(count))


def doubling(steps, step="SELECT x.a FROM c{i} x, c{i} y"):
    """Each step uses the one before twice, and SQLite copies it each time."""
    return "WITH c0 AS (SELECT 1 AS a), " + joined("c{next} AS (" + step + ")", steps) + f" SELECT * FROM c{steps}"


SLOW = doubling(17)
HUGE = doubling(30, "SELECT a FROM c{i} UNION ALL SELECT a FROM c{i}")


@pytest.fixture(scope="module", name="node")
def node_with_a_cap_on_memory():
    with store_cluster(1, profile="relaxed") as cluster:
        cluster.nodes[0].command = ["prlimit", f"--data={3 << 30}", STORED]
        node, = cluster.form()
        with node.pg3(options="-c mha.dialect=postgresql") as c:
            c.execute("CREATE TABLE item(id int PRIMARY KEY, name varchar(20), at timestamptz, price numeric(10, 2), doc jsonb)")
            c.execute(f"INSERT INTO item(id) VALUES (0), (200), ({ROWS - 1}), ({ROWS})")
        yield node
        assert node.is_alive(), node.log_text()


@pytest.fixture(name="connect")
def sessions(node):
    with contextlib.ExitStack() as stack:
        def session(dialect, *statements):
            c = stack.enter_context(contextlib.closing(node.pg3(options=f"-c mha.dialect={dialect}", prepare_threshold=None)))
            for statement in statements:
                c.execute(statement)
            return c
        yield session


def wait_computing(node):
    before = cpu_time(node)
    wait_for(lambda: cpu_time(node) > before + 20, "the statement to be prepared")


def ask_as_controller(node):
    node.do("UPDATE t SET v = v")
    assert node.info()


# --- time ---


@pytest.mark.parametrize("dialect", DIALECTS)
def test_preparing_ends_at_the_timeout_in_every_path(node, connect, dialect):
    connect("sqlite", f"CREATE VIEW slow AS {SLOW}", "CREATE TABLE fired(a)", f"CREATE TRIGGER slow AFTER INSERT ON fired BEGIN {SLOW}; END")
    c = connect(dialect, "SET statement_timeout = 200")
    for sql in (SLOW, f"SELECT 1; {SLOW}; SELECT 2", f"EXPLAIN {SLOW}", f"PREPARE p AS {SLOW}", f"DECLARE c CURSOR WITH HOLD FOR {SLOW}",
                f"COPY ({SLOW}) TO STDOUT", "SELECT * FROM slow", "INSERT INTO fired VALUES (1)", "COPY fired FROM STDIN",
                "SELECT count(*) FROM pg_attribute", f"SET mha.read_consistency = stale; {SLOW}"):
        assert outcome(start(c, sql)) == "57014", sql[:40]
    assert value(c, SLOW + " WHERE a = %s", 1) == "57014"
    wait_for(lambda: is_at_rest(node), "the threads to stop")
    c = connect("sqlite", "DROP VIEW slow", "DROP TABLE fired")
    assert value(c, "SELECT count(*) FROM information_schema.columns WHERE table_name = 'item'") == 5


@pytest.mark.parametrize("dialect", DIALECTS)
def test_others_are_served_while_a_statement_is_prepared(node, connect, dialect):
    slow, gone = start(connect(dialect, "BEGIN", "SAVEPOINT s"), SLOW), start(connect(dialect), SLOW)
    wait_computing(node)
    ask_as_controller(node)
    assert value(connect(dialect), f"SELECT count(*) FROM item WHERE id IN ({joined('{i}', 5000)})") == 2
    assert is_running(slow)
    slow.cancel()
    gone.close()
    assert outcome(slow) == "57014"
    slow.execute("ROLLBACK TO s")
    wait_for(lambda: is_at_rest(node), "the threads to stop")


def test_compiling_on_the_leader_can_be_canceled(node, connect):
    """The front end does not compile the view: the pragma does, while the statement runs."""
    c = connect("sqlite", f"CREATE VIEW slow AS {SLOW}", "BEGIN", "UPDATE item SET name = 'kept' WHERE id = 0", "SAVEPOINT s")
    with cancelling(c):
        assert value(c, "UPDATE item SET name = (SELECT name FROM pragma_table_info('slow'))") == "57014"
    c.execute("ROLLBACK TO s; DROP VIEW slow; COMMIT")
    assert c.execute("SELECT id FROM item WHERE name = 'kept'").fetchall() == [(0,)]
    wait_for(lambda: is_at_rest(node), "the threads to stop")


@pytest.mark.parametrize("dialect, sql", [
    ("sqlite", "SELECT " + joined("length(hex(randomblob(30000000)))", 900, " + ")),
    ("sqlite", "SELECT name" + "::text" * 200000 + " FROM item"),
    ("postgresql", "SELECT (repeat('[', 190) || repeat('1,', 9000000) || '1' || repeat(']', 190))::jsonb IS NULL"),
    ("postgresql", "CREATE TYPE many AS ENUM (" + joined("'l{i}'", 300000) + ")"),
    ("postgresql", "CREATE TABLE wide (" + joined("c{i} int CHECK (c{i} > 0)", 90000) + ")"),
], ids=["no loop", "casts", "jsonb", "enum", "columns"])
def test_other_long_work_ends_at_the_timeout(node, connect, dialect, sql):
    assert outcome(start(connect(dialect, "SET statement_timeout = 500"), sql)) in ("57014", "54001")
    wait_for(lambda: is_at_rest(node), "the threads to stop", 20)


@LONG
def test_gathering_statistics_compiles_no_view(node, connect):
    c = connect("sqlite", f"CREATE VIEW slow AS {SLOW}", "CREATE VIRTUAL TABLE words USING fts5(text)",
                f"INSERT INTO words VALUES {joined('({i})', 300)}", "CREATE TABLE words_seen AS SELECT text FROM words")
    wait_for(lambda: value(c, "SELECT count(*) FROM sqlite_stat1 WHERE tbl = 'words_seen'") == 1, "the statistics", 40)
    assert value(c, "SELECT count(*) FROM sqlite_stat1 WHERE tbl LIKE 'words%'") == 1
    connect("sqlite", "DROP VIEW slow", "DROP TABLE words", "DROP TABLE words_seen")


def test_backups_restores_and_exports_compile_no_view():
    with store_cluster(1) as cluster:
        node, = cluster.form()
        with node.pg3() as c:
            c.execute(f"CREATE VIEW slow AS {SLOW}; CREATE TABLE note(a); INSERT INTO note VALUES ('saved')")
            path = save(node)
            c.execute("UPDATE note SET a = 'changed'")
        restore(node, path)
        command = [BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), "store", "export", "-"]
        script = subprocess.run(command, capture_output=True, text=True, timeout=30, check=True).stdout
        assert "CREATE VIEW slow" in script and "'saved'" in script


def test_converting_a_parameter_ends_at_the_timeout(connect):
    document = "[" * 190 + "1," * 7000000 + "1" + "]" * 190
    c = connect("postgresql", "SET statement_timeout = 500")
    assert value(c, "SELECT %s::jsonb IS NULL", document) == "57014"
    with pytest.raises(psycopg.errors.QueryCanceled), c.cursor().copy("COPY item(id, doc) FROM STDIN") as copy:
        copy.write(f"1\t{document}\n")
    assert value(c, "SELECT count(*) FROM item") == 4


@LONG
def test_preparing_has_a_limit_of_cpu_time(connect):
    with pytest.raises(psycopg.errors.ProgramLimitExceeded, match="preparing the statement exceeds the limit of 10 s"):
        connect("postgresql", "CREATE TYPE many AS ENUM (" + joined("'l{i}'", 490000) + ")")


def test_many_costly_statements_do_not_add_up(node, connect):
    """Each keeps the event loop for its whole budget. Without slices, every request of the controller waits for all clients."""
    ended, results = threading.Event(), []

    def repeat(c):
        while not ended.is_set():
            results.append(value(c, ENDLESS + " WHERE set_config('jit', 'on', false) = 'on'"))
    threads = [threading.Thread(target=repeat, args=(connect("sqlite"),)) for _ in range(12)]
    with contextlib.closing(node.control()) as control:
        for thread in threads:
            thread.start()
        try:
            wait_for(lambda: len(results) >= 2, "the clients to run")
            before = len(results)
            for _ in range(20):
                control.cursor().execute("SHOW mha.node")
            passed = len(results) - before
        finally:
            ended.set()
            for thread in threads:
                thread.join()
    assert passed < 60 and set(results) == {"57014"}


def test_costly_statements_that_end_a_wait_together_do_not_add_up(node, connect):
    holder = connect("sqlite", "SELECT pg_advisory_lock(7)")
    waiters = [start(connect("sqlite"), f"SELECT pg_advisory_xact_lock_shared(7), ({ENDLESS})") for _ in range(12)]
    wait_for(lambda: is_at_rest(node), "the clients to wait")
    with contextlib.closing(node.control()) as control:
        start(holder, "SELECT pg_advisory_unlock(7)")
        wait_for(lambda: not all(map(is_running, waiters)), "the first client to end")
        for _ in range(5):
            control.cursor().execute("SHOW mha.node")
        assert sum(map(is_running, waiters)) >= 6
    for waiter in waiters:
        waiter.cancel()
    assert {outcome(waiter) for waiter in waiters} == {"57014"}
    assert value(waiters[-1], "SELECT pg_try_advisory_xact_lock(7)")


def test_a_long_script_lets_others_pass_and_can_be_canceled(node, connect):
    script = start(connect("postgresql"), joined("SELECT {i}, current_user", 190000, "; "))
    while script.pgconn.flush():
        pass
    wait_computing(node)
    ask_as_controller(node)
    script.cancel()
    results = list(iter(script.pgconn.get_result, None))
    assert results[-1].error_field(psycopg.pq.DiagnosticField.SQLSTATE) == b"57014"


MANY = (f"WITH n(i) AS (VALUES {joined('({next})', 150)}) "
        "SELECT a.i AS a, b.i AS b, '" + "x" * 1500 + "' AS text FROM n a, n b ORDER BY 1, 2")
HELD_RESULTS = pytest.mark.parametrize(("setup", "sql"), [
    (f"DECLARE c CURSOR WITH HOLD FOR {MANY}", "FETCH ALL c"),
    ("SET mha.read_consistency = stale", MANY),
    ("SET mha.read_consistency = stale", f"COPY ({MANY}) TO STDOUT"),
    ("SELECT 1", MANY.replace("ORDER", ", pg_namespace WHERE nspname = 'public' ORDER")),
], ids=["FETCH", "stale", "stale COPY", "catalog"])


@HELD_RESULTS
def test_a_result_in_memory_is_encoded_as_its_client_reads_it(node, connect, setup, sql):
    """It is larger than the sockets' buffers. If it were encoded in one step, it would be complete before its first byte left."""
    c = start(connect("postgresql", setup), sql)
    wait_for(lambda: select.select([c.pgconn.socket], [], [], 0)[0], "the first rows")
    ask_as_controller(node)
    c.cancel()
    if sql.startswith("COPY"):
        c.pgconn.get_result()
        while c.pgconn.get_copy_data(0)[0] > 0:
            pass
    last = list(iter(c.pgconn.get_result, None))[-1]
    assert last.error_field(psycopg.pq.DiagnosticField.SQLSTATE) == b"57014", last.error_message
    assert value(c, "SELECT 1") == 1


@HELD_RESULTS
def test_a_result_in_memory_arrives_whole_after_a_pause(node, connect, setup, sql):
    gone, c = start(connect("postgresql", setup), sql), start(connect("postgresql", setup), sql)
    wait_for(lambda: len(select.select([c.pgconn.socket, gone.pgconn.socket], [], [], 0)[0]) == 2 and is_at_rest(node), "both to pause")
    gone.close()
    result = c.pgconn.get_result()
    if sql.startswith("COPY"):
        rows = [bytes(line).split()[:2] for _, line in iter(lambda: c.pgconn.get_copy_data(0), (-1, b""))]
    else:
        rows = [[result.get_value(i, 0), result.get_value(i, 1)] for i in range(result.ntuples)]
    assert rows == [[b"%d" % a, b"%d" % b] for a in range(1, 151) for b in range(1, 151)]


# --- memory ---


@pytest.mark.parametrize("dialect, sql, args", [
    ("sqlite", HUGE, None),
    ("sqlite", "CREATE TABLE g(c0, " + joined("c{next} AS (c{i} + c{i})", 60) + "); SELECT c60 FROM g", None),
    ("postgresql", "SELECT concat(" + joined("x", 100) + ") FROM (SELECT repeat(repeat('a', 1000), 60000) x OFFSET 0) s", None),
    ("postgresql", "SELECT ('[' || repeat('1e999,', 9000000) || '1]')::jsonb IS NULL", None),
    pytest.param("postgresql", HUGE, None, marks=LONG),
    pytest.param("postgresql", "SELECT %s::jsonb IS NULL", ["[" + "1e999," * 2500000 + "1]"], marks=LONG),
], ids=["compiling", "generated columns", "concat", "jsonb", "translated", "parameter"])
def test_the_memory_limit_covers_whoever_allocates(node, connect, dialect, sql, args):
    before = memory_mb(node)
    memorylimit.reset_peak(node.process.pid)
    with pytest.raises(psycopg.errors.ProgramLimitExceeded, match="memory limit of 512 MB"):
        connect(dialect).execute(sql, args)
    assert memorylimit.peak_mb(node.process.pid) - before < 800


@LONG
def test_large_arrays_fit_into_the_memory_limit(node, connect):
    before = memory_mb(node)
    memorylimit.reset_peak(node.process.pid)
    c = connect("postgresql")
    assert value(c, "SELECT cardinality(('{' || repeat('1,', 15000000) || '1}')::int[])") == 15000001
    assert value(c, "SELECT cardinality(string_to_array(repeat('ab,', 16000000), ','))") == 16000001
    assert value(c, "SELECT 5 = ANY(%s::int[])", "{" + "123456," * 2000000 + "5}") is True
    assert memorylimit.peak_mb(node.process.pid) - before < 800


# --- large statements that applications send ---


@pytest.mark.parametrize("dialect", DIALECTS)
@pytest.mark.parametrize("column, assignment, expected", [
    ("name", "CASE id " + joined("WHEN {i} THEN 'n{i}'", ROWS, " ") + " END", f"n{ROWS - 1}"),
    ("name", "(CASE " + joined("""WHEN ("item"."id" = {i}) THEN 'd{i}'::varchar(20)""", ROWS, " ") + " ELSE NULL END)::varchar(20)", f"d{ROWS - 1}"),
    pytest.param("price", "CAST(CASE " + joined('WHEN ("item"."id" = {i}) THEN {i}.25', ROWS, " ") + " ELSE NULL END AS numeric(10, 2))",
                 f"{ROWS - 1}.25", marks=LONG),
    pytest.param("at", "(CASE " + joined("WHEN (id = {i}) THEN '2020-02-03 04:05:06+00:00'::timestamptz", ROWS, " ") + " END)::timestamptz",
                 "2020-02-03 04:05:06+00:00", marks=LONG),
], ids=["plain", "Django", "numeric", "timestamptz"])
def test_a_bulk_update_in_one_case(connect, dialect, column, assignment, expected):
    c = connect(dialect, f"UPDATE item SET {column} = NULL")
    assert c.execute(f"UPDATE item SET {column} = {assignment} WHERE id IN ({joined('{i}', ROWS)})").rowcount == 3
    assert str(value(c, f"SELECT {column} FROM item WHERE id = {ROWS - 1}")) == expected


@pytest.mark.parametrize("dialect", DIALECTS)
def test_a_bulk_update_with_parameters_through_a_follower(trio, dialect):  # noqa: F811
    rows = 32766 // 3
    sql = f"UPDATE bulk SET name = (CASE {'WHEN (id = %s) THEN %s ' * rows} ELSE NULL END)::varchar(20) WHERE id IN ({joined('%s', rows)})"
    with trio[1].pg3(options=f"-c mha.dialect={dialect}") as c:
        c.execute("DROP TABLE IF EXISTS bulk; CREATE TABLE bulk(id int PRIMARY KEY, name varchar(20))")
        c.execute(f"INSERT INTO bulk VALUES {joined('({i}00, NULL)', 5000)}")
        assert c.execute(sql, [v for i in range(rows) for v in (i, f"p{i}")] + list(range(rows))).rowcount == 110
        assert value(c, "SELECT name FROM bulk WHERE id = 10900") == "p10900"


@pytest.fixture(name="migrating")
def stream_of_schema_changes(connect):
    other, stop = connect("postgresql"), threading.Event()
    other.execute("CREATE TABLE kept (id integer PRIMARY KEY); INSERT INTO kept VALUES (1), (-1)")

    def migrate():
        while not stop.wait(0.01):
            other.execute("CREATE TABLE passing (a integer)")
            other.execute("DROP TABLE passing")
    thread = threading.Thread(target=migrate)
    thread.start()
    yield
    was_alive = thread.is_alive()
    stop.set()
    thread.join()
    other.execute("DROP TABLE kept")
    assert was_alive


@pytest.mark.parametrize(("last", "args"), [("0", None), ("%s", [0])], ids=["simple", "extended"])
@pytest.mark.parametrize("before", ["SELECT 1", "BEGIN ISOLATION LEVEL READ COMMITTED", "BEGIN ISOLATION LEVEL READ COMMITTED; SAVEPOINT s"],
                         ids=["autocommit", "read committed", "savepoint"])
def test_a_large_statement_ends_beside_a_stream_of_schema_changes(connect, migrating, before, last, args):
    c, other = connect("postgresql", "SET statement_timeout = '60s'", before), connect("postgresql")
    where = f"WHERE id IN ({joined('{i}', 30000)}, {last})"
    for count in (2, 3):  # each read sees the latest commit
        other.execute(f"INSERT INTO kept VALUES ({count})")
        assert c.execute(f"SELECT count(*) FROM kept {where}", args).fetchone() == (count,)
    if "SAVEPOINT" in before:
        c.execute("ROLLBACK TO s")
    assert c.execute(f"DELETE FROM kept {where}", args).rowcount == 3
    c.execute("COMMIT")
    assert value(other, "SELECT count(*) FROM kept") == 1


@LONG
def test_a_stale_read_ends_although_it_takes_longer_to_prepare_than_a_copy_lasts(connect, migrating):
    c = connect("postgresql", "SET statement_timeout = '90s'", "SET mha.read_consistency = stale")
    wait_for(lambda: value(c, "SELECT count(*) FROM kept") == 2, "the copy to have the table")
    assert value(c, f"SELECT count(*) FROM kept WHERE id IN ({joined('{i}', 490000)})") == 1


def test_a_large_statement_sees_its_transactions_schema(connect):
    """The worker threads' copies of the schema serve all sessions."""
    rows = joined("({i})", 3000)
    mine, other = connect("postgresql", "BEGIN", "CREATE TABLE fresh(a int)"), connect("postgresql")
    mine.execute(f"INSERT INTO fresh(a) VALUES {rows}")
    assert value(other, f"SELECT count(*) FROM fresh WHERE a IN ({rows})") == "42P01"
    mine.execute("ROLLBACK; CREATE TABLE fresh(b int)")
    mine.execute(f"INSERT INTO fresh(b) VALUES {rows}")
    assert value(other, f"SELECT count(*) FROM fresh WHERE b IN ({rows})") == 3000


# --- limits ---


@pytest.mark.parametrize("dialect", DIALECTS)
@pytest.mark.parametrize("make, below, above, sqlstate", [
    (lambda n: "SELECT count(*) FROM item WHERE " + joined("id = {i}", n, " OR "), 990, 20000, "54000"),
    (lambda n: joined("SELECT {i}", n, " UNION "), 500, 6000, "54000"),
    (lambda n: "SELECT count(*) FROM item a0 " + joined("JOIN item a{next} ON a{next}.id = a{i}.id", n - 1, " "), 64, 150, "54000"),
    (lambda n: "SELECT " + joined("{i}", n), 500, 30000, "54011"),
    (lambda n: "SELECT " + "(" * n + "1" + ")" * n, 200, 100000, "54001"),
    (lambda n: "SELECT length('" + "x" * n + "')", (16 << 20) - 100, 100 << 20, "54000"),
    pytest.param(lambda n: f"SELECT count(*) FROM item WHERE id IN ({joined('{i}', n // 2)})", 999980, 3000000, "54000", marks=LONG),
], ids=["OR", "UNION", "JOIN", "columns", "parentheses", "bytes", "tokens"])
def test_a_statement_just_below_and_far_above_a_limit(connect, dialect, make, below, above, sqlstate):
    c = connect(dialect)
    c.execute(make(below))
    with pytest.raises(psycopg.Error) as refusal:
        c.execute(make(above))
    assert refusal.value.sqlstate == sqlstate
    assert refusal.value.diag.message_hint or re.search(r": (use|nest|split) ", refusal.value.diag.message_primary), "no remedy"


def test_a_series_is_complete_or_an_error(connect):
    c = connect("postgresql")
    assert [value(c, f"SELECT count(*) FROM generate_series(1, {n})") for n in (1000000, 1000001, 2000000000)] == [1000000, "54000", "54000"]
