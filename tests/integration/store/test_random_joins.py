"""Joins over large tables give PostgreSQL's rows, in both dialects, without statistics and with them."""
import ctypes
import os
import time

import pytest
import sqljoins
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED
PER_SEED = 100


def cpu_clock(pid):
    """Unlike the elapsed time, it does not depend on the machine's load."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) == 0
    return clock.value


def run_all(c, statements, clock=time.CLOCK_MONOTONIC):
    """The rows or the error of each statement, with its time. Needs a transaction."""
    c.execute("SAVEPOINT s")
    for sql in statements:
        begun = time.clock_gettime(clock)
        result = answer(c, sql)
        yield result.message or result.rows, time.clock_gettime(clock) - begun
        if result.message or not sql.startswith("SELECT"):
            c.execute("ROLLBACK TO s")


def compare(store, postgresql, seeds):
    wrong, slower, refused = [], [], 0
    clock = cpu_clock(store.process.pid)
    for seed in seeds:
        dialect = "sqlite" if seed % 3 == 0 else "postgresql"
        generator = sqljoins.Generator(seed, has_char=dialect == "postgresql")
        setup, statements = generator.setup(), [generator.statement() for _ in range(PER_SEED)]
        with postgresql.transaction(force_rollback=True):
            postgresql.execute("; ".join([*setup, "ANALYZE big, middle, small"]))
            expected = [rows for rows, _ in run_all(postgresql, statements)]
        # The store's own ANALYZE cannot run during the transaction.
        with store.pg3(options="-c mha.dialect=" + dialect) as c, c.transaction(force_rollback=True):
            c.execute("; ".join(setup))
            plain = list(run_all(c, statements, clock))
            c.execute("ANALYZE")
            analyzed = list(run_all(c, statements, clock))
        for sql, rows, (before, before_s), (after, after_s) in zip(statements, expected, plain, analyzed):
            if isinstance(rows, str):
                refused += 1
            elif not rows == before == after:
                wrong.append(f"seed {seed}, {dialect}: {sql}\n  " + "\n  ".join(str(r)[:200] for r in (rows, before, after)))
            if after_s > max(10 * before_s, 0.05):
                slower.append(f"{1000 * before_s:.0f} ms -> {1000 * after_s:.0f} ms, seed {seed}: {sql}")
    print(f"{len(seeds) * PER_SEED} statements: {len(wrong)} wrong, {refused} refused by PostgreSQL, {len(slower)} over ten times slower "
          "with statistics", *slower, sep="\n")
    assert not wrong, "\n".join(sorted(wrong, key=len)[:10])
    assert refused < len(seeds) * PER_SEED / 100


FOUND_SCHEMA = """CREATE TABLE a (id int, k int, t text); CREATE TABLE b (id int, k int, t text, u text);
    CREATE INDEX b_text ON b (coalesce(t, u)); CREATE INDEX b_k ON b (k); CREATE INDEX b_id ON b (coalesce(id, 0));
    CREATE INDEX b_first ON b (u) WHERE id = 1;
    INSERT INTO a VALUES (1, 5, 'p'), (2, 5, 'q'); INSERT INTO b VALUES (1, 5, NULL, 'x'), (2, 6, 'p', 'y')"""


@pytest.mark.parametrize("dialect", ["sqlite", "postgresql"])
@pytest.mark.parametrize("sql", [
    "SELECT a.k, count(coalesce(b.t, b.u)) FROM a RIGHT JOIN b ON coalesce(b.t, b.u) = a.t || '' GROUP BY 1 ORDER BY 1 NULLS LAST",
    "SELECT count(*) FROM a RIGHT JOIN b ON coalesce(b.t, b.u) = a.t || '' WHERE (b.k, b.id) IN (SELECT k, id FROM a)",
    "SELECT count(*) FROM a CROSS JOIN b WHERE coalesce(a.id, 0) = coalesce(b.id, 0) AND b.id = 2",
    "SELECT count(*) FROM b x WHERE (x.k, x.id + 0) IN (SELECT a.k, b.k - 5 FROM a RIGHT JOIN b ON a.id = 1 WHERE b.id = 1)"],
    ids=["grouped", "row", "constant", "partial"])
def test_joins_that_need_our_patches_of_sqlite(node, reference, dialect, sql):  # noqa: F811
    with node.pg3(options="-c mha.dialect=" + dialect) as c, c.transaction(force_rollback=True), reference.transaction(force_rollback=True):
        c.execute(FOUND_SCHEMA)
        reference.execute(FOUND_SCHEMA)
        assert c.execute(sql).fetchall() == reference.execute(sql).fetchall()


@pytest.mark.seconds(600)
def test_random_joins(node, reference):  # noqa: F811
    compare(node, reference, range(30))


@pytest.mark.long
@pytest.mark.seconds(7200)
@pytest.mark.parametrize("half", range(2))
@pytest.mark.topic("joins")
def test_100000_random_joins(node, reference, half):  # noqa: F811
    first = int(os.environ.get("MHA_TEST_SEED", 30))
    compare(node, reference, range(first + half, first + int(os.environ.get("MHA_STATEMENTS", 100_000)) // PER_SEED, 2))
