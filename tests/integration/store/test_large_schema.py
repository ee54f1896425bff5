"""A node follows schema changes part by part, and loads a large schema and its catalog away from the event loop."""
import contextlib

import pytest

import sqlhistory
from sqlclient import outcome, start, value
from sqlfixtures import cpu_time, node, node_survives  # noqa: F401 (fixtures)
from sqlreference import answer, reference  # noqa: F401 (fixture)
from storenode import NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED
PG_CATALOG = "class attribute attrdef constraint index indexes depend description enum type sequence tables views trigger"
INFORMATION = "tables columns table_constraints key_column_usage constraint_column_usage referential_constraints check_constraints sequences views"
CATALOG = [f"pg_{name}" for name in PG_CATALOG.split()] + [f"information_schema.{name}" for name in INFORMATION.split()]
TABLES = "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'"


def connect(node, dialect="postgresql"):  # noqa: F811
    return contextlib.closing(node.pg3(options=f"-c mha.dialect={dialect}", prepare_threshold=None))


def restart(node):  # noqa: F811
    node.stop()
    node.start()
    wait_for(lambda: node.info()["is_leader"] == "t", "the node to lead")
    node.grant()


@pytest.fixture(autouse=True)
def empty_afterwards(node):  # noqa: F811
    yield
    with connect(node) as c:
        for kind, query in ("VIEW", "viewname FROM pg_views"), ("TABLE", "tablename FROM pg_tables"):
            names = c.execute(f"SELECT {query} WHERE schemaname = 'public'").fetchall()
            if names := [sqlhistory.identifier(name) for name, in names if not name.startswith("mha_")]:
                c.execute(f"DROP {kind} {', '.join(names)} CASCADE")


def catalog(c):
    return {name: sorted(answer(c, f"SELECT * FROM {name}").rows, key=repr) for name in CATALOG}


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in (1, 2))])
def test_a_catalog_built_in_parts_equals_one_built_whole(node, reference, seed):  # noqa: F811
    """The reference only tells the history which tables exist."""
    history = sqlhistory.History(seed)
    with connect(node) as c, connect(node) as other:
        def on_both(sql):
            return [answer(each, sql).sqlstate for each in (c, reference)] == [None, None]

        for _ in range(12):
            committed = catalog(other)
            assert on_both("BEGIN")
            for _ in range(5):
                sql = next(sql for sql in iter(history.statement, None) if sql.startswith(("CREATE", "ALTER", "DROP")))
                assert on_both("SAVEPOINT one")
                is_done = on_both(sql)
                if is_done:
                    assert answer(c, f"SELECT count(*) FROM {history.random.choice(CATALOG)}").sqlstate is None
                if not is_done or history.chance(0.15):
                    assert on_both("ROLLBACK TO one")
                history.schema = sqlhistory.read_schema(reference)
            if history.chance(0.5):
                assert catalog(other) == committed
            assert on_both("ROLLBACK" if history.chance(0.25) else "COMMIT")
            history.schema = sqlhistory.read_schema(reference)
        in_parts = catalog(c)
    reference.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    assert in_parts["information_schema.columns"]
    restart(node)
    with connect(node) as c:
        assert catalog(c) == in_parts


def test_a_version_that_was_rolled_back_is_not_taken_for_the_next(node):  # noqa: F811
    """The other table gets the same version and the same rowid, and nothing is prepared in between."""
    with connect(node) as c, connect(node) as other:
        for undo in "ROLLBACK", "ROLLBACK TO s; COMMIT":
            for sql in "BEGIN; SAVEPOINT s; CREATE TABLE undone (a int)", undo:
                c.execute(sql)
            node.do("CREATE TABLE kept (a int)")
            assert value(other, "SELECT string_agg(tablename, ',') FROM pg_tables WHERE tablename IN ('undone', 'kept')") == "kept"
            other.execute("DROP TABLE kept")


def share_of_the_loop(node, work):  # noqa: F811
    """Of the CPU time that the store uses meanwhile. The event loop is its first thread."""
    def loop_time():
        with open(f"/proc/{node.process.pid}/task/{node.process.pid}/stat", encoding="ascii") as f:
            return sum(map(int, f.read().rsplit(")", 1)[1].split()[11:13]))
    loop, total = loop_time(), cpu_time(node)
    work()
    return (loop_time() - loop) / (cpu_time(node) - total)


def create_large_schema(node):  # noqa: F811
    """4 MB of definitions."""
    check = " AND ".join(f"a + {i} <> b" for i in range(300))
    with connect(node, "sqlite") as c:
        before = value(c, TABLES)
        with c.transaction():
            for i in range(800):
                c.execute(f"CREATE TABLE large{i} (a PRIMARY KEY, b, CHECK ({check}))")
    return before + 800


def test_a_large_schema_and_its_catalog_are_not_built_on_the_event_loop(node):  # noqa: F811
    tables = create_large_schema(node)
    restart(node)
    with contextlib.ExitStack() as stack:
        impatient, gone, *others = (stack.enter_context(connect(node)) for _ in range(5))

        def load():
            for c in gone, *others:
                start(c, "SELECT count(*) FROM large799")
            gone.close()
            assert outcome(start(impatient, "SET statement_timeout = 30; SELECT count(*) FROM large0")) in ("ok", "57014")
            assert [outcome(c) for c in others] == ["ok"] * 3

        def build_catalog():
            assert value(others[0], TABLES) == tables

        assert share_of_the_loop(node, load) < 0.06  # dqlite's connections parse the schema too
        assert share_of_the_loop(node, build_catalog) < 0.25


def test_a_large_migration_is_seen_only_by_its_transaction(node):  # noqa: F811
    """The two schemas differ by more than the event loop takes on, each time that the node changes between them."""
    with connect(node) as c, connect(node) as other:
        before = value(c, TABLES)
        c.execute("BEGIN;" + ";".join(f"CREATE TABLE m{i} (id serial PRIMARY KEY, name text UNIQUE)" for i in range(150)))
        for added in range(3):
            assert (value(other, TABLES), value(other, "SELECT count(*) FROM m0")) == (before, "42P01")
            assert (value(c, TABLES), value(c, "SELECT count(*) FROM m149")) == (before + 150 + added, 0)
            c.execute(f"CREATE TABLE more{added} (a int)")
        c.execute("COMMIT")
        assert value(other, TABLES) == before + 153
