"""The postgresql dialect evaluates an expression as often as PostgreSQL does, and shows a value alike through every exit."""
import re

import psycopg
import pytest
import sqlrandom
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, counted, reference, run_on_both, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

SCHEMA = """DROP TABLE IF EXISTS t CASCADE; DROP TABLE IF EXISTS counter;
CREATE TABLE counter (id serial);
CREATE TABLE t (id int PRIMARY KEY, name text, a uuid, b text);
INSERT INTO t (id, name) SELECT i, md5(i::text) FROM generate_series(1, 40) i"""

# N is a call of nextval().
COUNTED = """
SELECT N, N + id, -N FROM t
SELECT N FROM t WHERE id % 2 = 0 LIMIT 3
SELECT id, N FROM (SELECT id FROM t ORDER BY name DESC OFFSET 2) s LIMIT 3
SELECT id, N FROM (SELECT * FROM (SELECT id FROM t ORDER BY name) a) s
WITH w AS (SELECT * FROM t ORDER BY name) SELECT id, N FROM w
SELECT N FROM t a, t b WHERE a.id < b.id
SELECT N FROM t WHERE false
SELECT sum(N), sum(N) FROM t
SELECT count(*), N FROM t
SELECT v, v FROM N v
SELECT CASE N % 3 WHEN 0 THEN 'a' WHEN 1 THEN 'b' WHEN 2 THEN 'c' END FROM t
SELECT CASE WHEN N % 3 = 0 THEN N END, CASE id WHEN 1 THEN 1 WHEN N THEN 2 END FROM t
SELECT nullif(N, 2), greatest(N, 3), coalesce(length(b), N), length(b) = N, NOT N > 3, N IS NULL FROM t
SELECT setval('counter_id_seq', (SELECT max(id) FROM t))::text
SELECT setval('counter_id_seq', max(id)) FROM t
SELECT setval('counter_id_seq', N + 5)
SELECT v, v FROM (SELECT N AS v FROM t) s ORDER BY 1 DESC
SELECT v, N FROM (SELECT N AS v FROM t) s
SELECT count(*) FROM (SELECT N FROM t) s
SELECT v FROM (SELECT N AS v FROM t) s LIMIT 2 OFFSET 1
SELECT id FROM (SELECT id, N AS v FROM t) s LIMIT 2
SELECT v, generate_series(1, 2) FROM (SELECT N AS v FROM t) s LIMIT 5
SELECT v FROM (SELECT * FROM (SELECT N AS v FROM t) a) s LIMIT 2
WITH w AS (SELECT id, N AS v FROM t) SELECT v, v, (SELECT max(v) FROM w) FROM w WHERE id = 7
WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT * FROM (SELECT * FROM (SELECT i, N FROM r) a) s LIMIT 3
""".strip().splitlines()

# R is a call of random().
REFUSED = """
SELECT id, N FROM t ORDER BY name LIMIT 3
SELECT N FROM t OFFSET 3
SELECT DISTINCT N FROM t
SELECT DISTINCT ON (id) N FROM t
SELECT id % 2, N FROM t GROUP BY 1
SELECT N, row_number() OVER (ORDER BY name) FROM t
SELECT generate_series(1, N) FROM t
SELECT N - N
SELECT id > 30 AND N > 2 FROM t
SELECT 3 IN (1, N)
SELECT (SELECT N + id) FROM t
SELECT length(b) = N + (SELECT max(id) FROM t) FROM t
SELECT length(b) = N + (SELECT id) FROM t
SELECT count(*) FROM t WHERE id = N
SELECT id FROM t ORDER BY N
SELECT 1 FROM t LIMIT N
SELECT N UNION ALL SELECT N LIMIT 1
VALUES (N), (N) LIMIT 1
SELECT v FROM t, N v
SELECT v FROM (SELECT id, N AS v FROM t) s WHERE id = 7
SELECT v FROM t, (SELECT N AS v) s
WITH w AS (SELECT N AS v FROM t) SELECT v, (SELECT max(v) FROM w) FROM w LIMIT 2
WITH w AS (SELECT N AS v FROM t) SELECT N, (SELECT max(v) FROM w) FROM w
SELECT N > ALL (SELECT id FROM t) FROM t
SELECT array_agg(DISTINCT N) FROM t
SELECT N, currval('counter_id_seq')
SELECT N, lastval()
SELECT currval('counter_id_seq'), N FROM t
SELECT 1 FROM generate_series(1, 3) g WHERE pg_try_advisory_lock(g)
SELECT R > ALL (SELECT id FROM t) FROM t
SELECT id = ANY (ARRAY[R::int] || 1) FROM t
SELECT floor(R * 9), count(*) FROM t GROUP BY 1
SELECT R * id FROM t GROUP BY id, R * id
SELECT count(*) FROM t GROUP BY clock_timestamp()
SELECT count(*) FROM t GROUP BY (SELECT R)
SELECT id FROM t GROUP BY id HAVING R < 0.5
SELECT sum(R) FROM t GROUP BY id ORDER BY sum(R)
SELECT (SELECT R + id) FROM t ORDER BY (SELECT R + id)
SELECT R, rank() OVER (ORDER BY R) FROM t
SELECT 1 FROM t a JOIN t b ON R < 0.5
SELECT 1 FROM t a, t b WHERE a.id > R * 40
SELECT 1 FROM t a JOIN t b ON b.id = (SELECT id FROM t WHERE id > a.id ORDER BY R LIMIT 1)
DELETE FROM t USING t o WHERE R < 0.5
INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET b = '' WHERE R < 0.5
SELECT (SELECT u = u FROM (SELECT id, gen_random_uuid() AS u FROM t) s JOIN t USING (id) WHERE id = o.id) FROM t o
SELECT (WITH w AS (SELECT id + R AS r) SELECT (SELECT r FROM w) = (SELECT r FROM w)) FROM t
WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r, (SELECT R AS x) s WHERE i < 5 + x) SELECT * FROM r
CREATE VIEW v AS SELECT id, R AS r FROM t; SELECT (SELECT r FROM v JOIN t USING (id) WHERE id = o.id) FROM t o
CREATE VIEW v AS SELECT r FROM t, (SELECT R AS r) s; SELECT (SELECT max(r) FROM v WHERE id > 0) FROM t
""".strip().splitlines()

# Each returns true if every row has seen one value.
CONSISTENT = [
    "WITH f AS MATERIALIZED (SELECT id, gen_random_uuid() AS u FROM t) UPDATE t SET a = u, b = u FROM f WHERE f.id = t.id RETURNING a::text = b",
    "UPDATE t SET a = u, b = u FROM (SELECT id, gen_random_uuid() AS u FROM t) f WHERE f.id = t.id RETURNING a::text = b",
    "INSERT INTO t (id, a, b) SELECT -id, u, u FROM (SELECT id, gen_random_uuid() AS u FROM t) f RETURNING a::text = b",
    "CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; SELECT u = u FROM v",
    "CREATE VIEW v AS SELECT u = u AS same FROM (SELECT gen_random_uuid() AS u FROM t) f; SELECT same FROM v",
    "WITH w AS (SELECT floor(random() * 9) AS k FROM t) SELECT count(*) = count(DISTINCT k) FROM (SELECT k FROM w GROUP BY 1) f",
    "CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; CREATE VIEW v2 AS SELECT * FROM v;"
    "WITH w AS (SELECT * FROM v2) SELECT a.u = b.u FROM w a JOIN w b USING (id)",
    "WITH RECURSIVE w (i, r) AS (SELECT 1, random() UNION ALL SELECT i + 1, random() FROM w WHERE i < 3)"
    "SELECT count(DISTINCT (SELECT max(r) FROM w WHERE id > 0)) = 1 FROM t",
    "WITH RECURSIVE w (r) AS (SELECT random() UNION ALL SELECT random() FROM w) SELECT r = r FROM w LIMIT 3",
    "WITH w AS (SELECT random() AS r) SELECT count(DISTINCT (SELECT r FROM w WHERE id > 0)) = 1 FROM t",
    "SELECT count(*) = 1 FROM (SELECT id FROM t GROUP BY id) s WHERE id = (SELECT id FROM t ORDER BY random() LIMIT 1)",
    "SELECT count(*) = 5 FROM (SELECT DISTINCT id FROM t) s JOIN t USING (id) WHERE id IN (SELECT id FROM t ORDER BY random() LIMIT 5)",
    "SELECT count(*) = 1 FROM (SELECT id FROM t LIMIT 1 OFFSET floor(random() * 40)) s",
    "SELECT ARRAY(SELECT id FROM t ORDER BY random()) <> ARRAY(SELECT id FROM t ORDER BY id)",
    "SELECT array_agg(id ORDER BY random()) <> array_agg(id ORDER BY random()) FROM t",
    "SELECT count(*) = count(DISTINCT k) FROM (SELECT DISTINCT floor(random() * 9) AS k FROM t ORDER BY 1) f",
    "SELECT count(*) = count(DISTINCT k) FROM (SELECT DISTINCT ON (1) floor(random() * 9) AS k FROM t) f",
    *(f"SELECT count(DISTINCT r) <= 2 FROM (SELECT {call} AS r FROM t) f" for key in ("floor(random() * 2)::numeric", "random() < 0.5")
      for call in (f"rank() OVER (ORDER BY {key})", f"count(*) OVER (PARTITION BY {key})")),
    "SELECT r >= coalesce(lag(r) OVER (), 0) FROM (SELECT sum(random()) AS r FROM t GROUP BY id ORDER BY r) f",
    "SELECT r >= coalesce(lag(r) OVER (), 0) FROM (SELECT random()::numeric AS r FROM t ORDER BY random()::numeric) f",
    "SELECT floor(random() * 2) IN (0, 1) AND (floor(random() * 2), 1) <= (1, 1) FROM t",
    # A condition is tested for each row. The chance that one of these fails by accident is below 1e-9.
    "SELECT count(*) BETWEEN 1 AND 39 FROM t WHERE id > 0 AND random() < 0.5",
    "SELECT count(*) BETWEEN 1 AND 39 FROM t WHERE id = id * floor(random() * 2)",
    "SELECT count(*) BETWEEN 1 AND 39 FROM t o WHERE EXISTS (SELECT 1 FROM t WHERE id = o.id AND random() < 0.5)",
    *(f"SELECT count(DISTINCT x) = 40 AND count(DISTINCT y) = 40 AND count(*) < 1600 FROM {source} WHERE random() < 0.5" for source in (
        "t a (x), t b (y)", "(SELECT a.id AS x, b.id AS y FROM t a, t b) s")),
    "UPDATE t SET b = (SELECT max(name) FROM t) WHERE random() < 0.5; SELECT count(b) BETWEEN 1 AND 39 FROM t",
    "DELETE FROM t WHERE random() < 0.5; SELECT count(*) BETWEEN 1 AND 39 FROM t",
    "SELECT count(name) = 1 FROM t GROUP BY t.id, (random() * id::numeric) ORDER BY (random() * id::numeric) ASC",
    "UPDATE t SET a = (SELECT u FROM (SELECT gen_random_uuid() AS u) s WHERE t.id > 0); SELECT count(DISTINCT a) = 40 FROM t",
    "UPDATE t SET b = (SELECT name FROM (SELECT * FROM t ORDER BY random()) s WHERE s.id <> t.id LIMIT 1); SELECT count(DISTINCT b) > 2 FROM t",
    "CREATE VIEW v AS SELECT gen_random_uuid() AS u FROM t LIMIT 1; SELECT count(DISTINCT (SELECT u FROM v WHERE id > 0)) = 40 FROM t",
    "CREATE VIEW v AS SELECT (SELECT u FROM (SELECT gen_random_uuid() AS u) s WHERE id > 0 LIMIT 1) FROM t; SELECT count(DISTINCT u) = 40 FROM v",
    "CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; SELECT count(DISTINCT u) = 40 FROM t, (SELECT u FROM v) s",
    *(f"CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; UPDATE t o SET a = (SELECT u FROM {source} WHERE s.id = o.id % 2 + 1);"
      "SELECT count(DISTINCT a) = 40 FROM t" for source in (
          "v s", "(SELECT * FROM v) s", "(SELECT * FROM (SELECT id, gen_random_uuid() AS u FROM t) i) s",
          "(VALUES (1, gen_random_uuid()), (2, gen_random_uuid())) s (id, u)")),
    "SELECT c = c FROM (SELECT clock_timestamp() AS c FROM t) f",
    "SELECT CASE floor(random() * 2) WHEN 0 THEN true WHEN 1 THEN true END FROM t",
    "SELECT r = max(r) OVER (ROWS UNBOUNDED PRECEDING) FROM (SELECT random()::numeric AS r FROM t ORDER BY 1) f",
    "DELETE FROM t USING (SELECT id FROM t ORDER BY random() LIMIT 10) f WHERE f.id = t.id; SELECT count(*) = 30 FROM t",
    "UPDATE t SET b = '' FROM (SELECT id FROM t ORDER BY random() LIMIT 10) f WHERE f.id = t.id; SELECT count(b) = 10 FROM t",
    "SELECT count(*) = 2 FROM (SELECT DISTINCT ON (id % 2) id FROM t ORDER BY id % 2, random()) f",
]


def with_calls(sql):
    return re.sub(r"\bR\b", "random()", re.sub(r"\bN\b", sqlrandom.NEXT, sql))


@pytest.fixture(name="both")
def servers_with_the_schema(store, reference):  # noqa: F811
    run_on_both(store, reference, SCHEMA)
    return store, reference


@pytest.mark.parametrize("sql", COUNTED)
def test_a_volatile_function_is_called_as_often_and_in_the_same_order(both, sql):
    ours, theirs = (counted(c, with_calls(sql)) for c in both)
    assert theirs.rows and ours == theirs


@pytest.mark.parametrize("read", ["currval('counter_id_seq')", "lastval()"])
def test_one_row_can_read_a_sequence_before_it_advances_it(both, read):
    ours, theirs = ([answer(c, with_calls(sql)) for sql in ("SELECT N", f"SELECT {read}, N", f"SELECT {read}")] for c in both)
    assert theirs[1].rows and ours == theirs


@pytest.mark.parametrize("sql", REFUSED)
def test_a_call_in_any_other_place_is_refused(both, sql):
    answer(both[0], f"SELECT {sqlrandom.NEXT}")
    with pytest.raises(psycopg.errors.FeatureNotSupported) as caught:
        both[0].execute(with_calls(sql))
    assert caught.value.diag.message_hint


@pytest.mark.parametrize("sql", [
    "SELECT t.id FROM t JOIN {} ON t.id = lease.id AND due < clock_timestamp() ORDER BY 1",
    "SELECT t.id FROM t, {} WHERE t.id = lease.id AND due < clock_timestamp() ORDER BY 1",
    "SELECT id FROM {} GROUP BY id HAVING max(due) < clock_timestamp() ORDER BY 1",
    "SELECT id FROM t WHERE clock_timestamp() > ALL (SELECT due FROM {} WHERE lease.id = t.id) ORDER BY 1",
    "SELECT id FROM {} WHERE due < ANY (ARRAY[clock_timestamp()] || now()) ORDER BY 1"])
def test_any_condition_can_read_the_clock(both, sql):
    leases = "(SELECT id, now() + (id - 9.5) * interval '1 day' AS due FROM t) lease"
    ours, theirs = (answer(c, sql.format(leases)) for c in both)
    assert theirs.rows and ours == theirs


@pytest.mark.parametrize("sql", CONSISTENT)
def test_a_row_sees_one_value(both, sql):
    for c in both:
        result = answer(c, sql)
        assert result.rows and {row[0] for row in result.rows} == {b"t"}, result


@pytest.mark.parametrize("source", ["v", '(WITH mha_joined AS MATERIALIZED (SELECT * FROM "v") SELECT * FROM mha_joined)'], ids=["sqlite", "0.5.0"])
def test_an_existing_view_on_a_volatile_view_has_one_value(both, source):
    both[0].execute(f"""SET mha.dialect = sqlite; CREATE VIEW v AS SELECT id, hex(randomblob(9)) AS u FROM t;
        CREATE VIEW v2 AS SELECT * FROM {source}; SET mha.dialect = postgresql""")
    for sql in "SELECT u = u FROM v2", "WITH w AS (SELECT * FROM v2) SELECT a.u = b.u FROM w a JOIN w b USING (id)":
        assert both[0].execute(sql).fetchall() == [(True,)] * 40


@pytest.mark.parametrize("key", ["'a'::text IS NULL", "1 IS NOT NULL", "false IS DISTINCT FROM NULL", "id > 3 AND false", "(1 IS NOT NULL)::int"])
@pytest.mark.parametrize("sql", ["SELECT id FROM t ORDER BY {} DESC, id", "SELECT count(*) FROM t GROUP BY {}",
                                 "CREATE VIEW v AS SELECT id FROM t ORDER BY {} DESC, id LIMIT 3; SELECT * FROM v"])
def test_a_key_with_a_constant_value_is_no_position(both, sql, key):
    ours, theirs = (answer(c, sql.format(key)) for c in both)
    assert theirs.rows and ours == theirs


@pytest.mark.parametrize("start", ["", "x", "xx"])
@pytest.mark.parametrize("sql", ["SELECT '{}'::date", "SELECT '{}'::int", "SELECT '{}'::uuid"])
def test_a_shortened_error_message_is_valid_utf8(store, sql, start):  # noqa: F811
    assert start + "中" in answer(store, sql.format(start + "中" * 400)).message


def exits(connection, column):
    """The texts of a column through SELECT, FETCH, a portal, COPY, RETURNING and EXECUTE. Settings change after DECLARE and PREPARE."""
    query = f"SELECT {column} FROM t ORDER BY id"
    answer(connection, f"BEGIN; DECLARE c SCROLL CURSOR FOR {query}; PREPARE p AS {query}")
    answer(connection, "SET LOCAL TIME ZONE 'Asia/Shanghai'; SET LOCAL IntervalStyle = iso_8601")
    found = [answer(connection, sql).rows for sql in (query, "FETCH ALL FROM c", f"UPDATE t SET id = id RETURNING {column}", "EXECUTE p")]
    answer(connection, "MOVE ABSOLUTE 0 IN c")
    found.append(answer(connection, "FETCH ALL FROM c", params=[]).rows)
    with connection.cursor().copy(f"COPY ({query}) TO STDOUT") as copy:
        found.append([[None if value is None else value.encode() for value in row] for row in copy.rows()])
    answer(connection, "ROLLBACK; DEALLOCATE p")
    return [sorted(rows, key=repr) for rows in found]


def test_every_type_has_one_text_through_every_exit(store, reference):  # noqa: F811
    for sql in ("DROP TABLE IF EXISTS t CASCADE", *sqlrandom.Generator(1).setup()):
        run_on_both(store, reference, sql)
    for column in sqlrandom.COLUMNS.values():
        expected = exits(reference, column)[0]
        assert exits(store, column) == [expected] * 6, column


@pytest.mark.parametrize("kind", ["date", "timestamp", "timestamptz"])
def test_a_comparison_with_a_calculated_time_reads_only_its_part_of_the_index(store, kind):  # noqa: F811
    """A condition that is tested first fails for an old row, so only a scan of the table raises an error."""
    store.execute(f"""DROP TABLE IF EXISTS event; CREATE TABLE event (age int, at {kind}); CREATE INDEX ON event (at);
        INSERT INTO event SELECT age, now() - age * interval '1 day' FROM generate_series(0, 100, 10) age""")
    for condition in "at > now() - interval '15 days'", "now() - 15 * interval '1 day' <= at":
        assert store.execute(f"SELECT count(*) FROM event WHERE 1 / (age - 50) < 1 AND {condition}").fetchone() == (2,)
