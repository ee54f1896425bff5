"""A follower sends the executions of a pipelined write to the leader together. The client must get PostgreSQL's answers."""
import contextlib
import os

import pytest

from pgwire import SYNC, Reference, Wire, bind, describe, execute, parse, query
from sqlfixtures import trio  # noqa: F401 (fixture)
from storenode import NEEDS_STORED

pytestmark = [NEEDS_STORED, pytest.mark.skipif(os.geteuid() != 0 or not (Reference.BIN / "postgres").exists(), reason="needs PostgreSQL")]

TABLE = "DROP TABLE IF EXISTS r; CREATE TABLE r (id serial PRIMARY KEY, k int UNIQUE, n int CHECK (n >= 0))"
INSERT = "INSERT INTO r (k, n) VALUES ($1, $2)"
ROWS = query("SELECT k, n FROM r ORDER BY k, n")


def many(sql, rows, name="", described=True):
    return parse(sql, name) + b"".join(bind([None if v is None else str(v) for v in row], name=name) + describe("P") * described + execute()
                                       for row in rows)


def keys(first, last):
    return [(k, k % 7) for k in range(first, last)]


PIPELINES = {
    "inserts": [many(INSERT, keys(0, 1000) + [(None, None)]) + SYNC, query("SELECT lastval()")],
    "named, without Describe": [many(INSERT, keys(0, 300), "p", described=False) + SYNC],
    "counts that differ": [many(INSERT, keys(0, 100)) + many("UPDATE r SET n = n + 1 WHERE n = $1", [(i % 9,) for i in range(60)])
                           + many("DELETE FROM r WHERE k < $1", [(i * i % 50,) for i in range(40)]) + SYNC],
    "upserts": [many(INSERT + " ON CONFLICT (k) DO NOTHING", [(i % 40, i) for i in range(100)]) + SYNC],
    "no parameters": [many("INSERT INTO r (n) VALUES (1)", [()] * 100) + SYNC],
    "a read between them": [many(INSERT, keys(0, 50)) + many("SELECT count(*) FROM r", [()]) + many(INSERT, keys(50, 99)) + SYNC],
    "two transactions": [many(INSERT, keys(0, 50), "p") + SYNC + bind(["1", "1"], name="p") + execute() + SYNC, b""],
    **{f"a duplicate after {n}": [many(INSERT, keys(0, n) + [(0, 0)] + keys(n, 200)) + SYNC] for n in (1, 2, 3, 5, 6, 100)},
    "too few values": [many(INSERT, keys(0, 100) + [(1,)] + keys(100, 200)) + SYNC],
    "back to a savepoint": [query("BEGIN; INSERT INTO r (k) VALUES (-1); SAVEPOINT s"),
                            many(INSERT, keys(0, 100) + [(100, -1)] + keys(101, 200)) + SYNC,
                            query("ROLLBACK TO s"), many(INSERT, keys(0, 20)) + SYNC, query("COMMIT")],
    "after DDL": [query("BEGIN; ALTER TABLE r ADD COLUMN more int"), many(INSERT, keys(0, 100)) + SYNC, query("COMMIT")],
}


@pytest.fixture(scope="module", name="postgres")
def reference_server():
    server = Reference()
    yield server
    server.stop()


def follower_of(nodes):
    return contextlib.closing(Wire((nodes[1].address, nodes[1].port), "config", "app", options="-c mha.dialect=postgresql"))


@pytest.mark.parametrize("name", PIPELINES)
def test_a_pipeline_through_a_follower_gets_postgresqls_answers(trio, postgres, name):  # noqa: F811
    with follower_of(trio) as ours, contextlib.closing(postgres.connect()) as theirs:
        ours.ask(query(TABLE))
        theirs.ask(query(TABLE))
        for frames in [*PIPELINES[name], ROWS]:
            assert ours.ask(frames) == theirs.ask(frames)


def test_an_invalid_value_fails_its_own_execution(trio):  # noqa: F811
    """PostgreSQL reports it for the Bind, and the store for the Execute."""
    with follower_of(trio) as w:
        w.ask(query(TABLE))
        answers = w.ask(many(INSERT, keys(0, 100) + [("x", 0)] + keys(100, 200)) + SYNC)
        assert [a for a in answers if a[0] in "CEZ"] == [("C", "INSERT 0 1")] * 100 + [("E", "22P02"), ("Z", "I")]
        assert ("C", "SELECT 0") in w.ask(ROWS)


def test_a_timeout_undoes_the_executions_that_ran_ahead(trio):  # noqa: F811
    slow = "INSERT INTO r (k) WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < $2::bigint) SELECT $1::int + min(i) FROM c"
    with follower_of(trio) as w:
        w.ask(query(TABLE))
        w.ask(query("BEGIN; INSERT INTO r (k) VALUES (-1); SAVEPOINT s; SET LOCAL statement_timeout = '2s'"))
        answers = w.ask(many(slow, [(k, 10**15 if k == 20 else 1) for k in range(40)]) + SYNC)
        assert answers[-2:] == [("E", "57014"), ("Z", "E")]
        w.ask(query("ROLLBACK TO s; INSERT INTO r (k) VALUES (-2); COMMIT"))
        assert [row[0] for kind, row in w.ask(ROWS) if kind == "D"] == ["-2", "-1"]
