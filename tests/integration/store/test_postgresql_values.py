"""The postgresql dialect evaluates an expression as often as PostgreSQL does, and shows a value alike through every exit."""
import re

import psycopg
import pytest
import sqlrandom
from limits import assert_promise, known_limit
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
SELECT v, v FROM (SELECT N AS v FROM t) s ORDER BY 1
SELECT count(*) FROM (SELECT N FROM t) s
SELECT v, v FROM (VALUES (N), (N)) s (v)
SELECT v, v FROM (SELECT N AS v UNION ALL SELECT N) s
WITH w AS (SELECT N AS v) SELECT (SELECT v + id FROM w) FROM t ORDER BY id
WITH w AS NOT MATERIALIZED (SELECT N AS v) SELECT * FROM w a, w b
WITH w AS (SELECT id, N AS v FROM t ORDER BY id) SELECT v FROM w WHERE id = 7
WITH RECURSIVE w (i, v) AS (SELECT 1, N UNION ALL SELECT i + 1, N FROM w WHERE i < 4) SELECT v, v FROM w
SELECT id, N FROM t ORDER BY name LIMIT 3
SELECT id, N FROM t ORDER BY name LIMIT 3 OFFSET 0
SELECT N FROM t OFFSET 3
SELECT id, N FROM t ORDER BY name DESC LIMIT 3 OFFSET 1 + 1
WITH w AS (SELECT * FROM t) SELECT N FROM w LIMIT 2 OFFSET 5
SELECT N + id FROM t ORDER BY name DESC
SELECT id, (SELECT N + id) FROM t ORDER BY name
SELECT id > 30 AND N > 2 OR id < 3 OR N > 9 FROM t
SELECT N::numeric FROM t ORDER BY N::numeric DESC LIMIT 2
SELECT DISTINCT (N % 3)::numeric FROM t ORDER BY 1
SELECT DISTINCT ON (k) k FROM (SELECT N % 3 AS k FROM t) s ORDER BY k
SELECT id % 2, count(*), N FROM t GROUP BY 1 ORDER BY 1 DESC
SELECT sum(N), sum(N) FROM t
SELECT count(*) FROM t WHERE id = N
SELECT count(*) FROM t a, t b WHERE N % 2 = 0
SELECT DISTINCT v FROM t, N v
SELECT generate_series(1, N) FROM t WHERE id < 4
SELECT CASE N % 3 WHEN 0 THEN 'a' WHEN 1 THEN 'b' WHEN 2 THEN 'c' END FROM t
SELECT nullif(N, nullif(N, 2)), greatest(N, 3, N) FROM t
SELECT nullif(length(b), (SELECT N + id)), N FROM t
SELECT length(b) = (SELECT N + id), (SELECT N + id) > length(b), N FROM t
SELECT b || (SELECT N + id), length(b) & (SELECT N + id), N FROM t
SELECT (SELECT N + id - id) < N, (SELECT N + id) || '-' || N FROM t
SELECT 'x' || (SELECT N + id), (SELECT N + id) > 3, nullif(3, (SELECT N + id)), N FROM t
SELECT length(b) IN ((SELECT N + id)), N FROM t
SELECT CASE length(b) WHEN (SELECT N + id) THEN 1 END, N FROM t
SELECT CASE N % 3 WHEN (SELECT N % 2 + id - id) THEN 1 END, CASE id WHEN 1 THEN 1 WHEN (SELECT N + id) THEN 2 END FROM t
SELECT (length(b), 1) = ((SELECT N + id), 1), N FROM t
SELECT setval('counter_id_seq', (SELECT max(id) FROM t)) ORDER BY 1
SELECT v FROM (SELECT N AS v FROM t) s LIMIT 2
SELECT v, v, id FROM (SELECT id, N AS v FROM t ORDER BY name) s WHERE v > 2 LIMIT 2 OFFSET 1
SELECT id FROM (SELECT id, N AS v FROM t) s LIMIT 2
SELECT v, generate_series(1, 2) FROM (SELECT N AS v FROM t) s LIMIT 5
SELECT count(*) FROM (SELECT N FROM t) s LIMIT 1
WITH w AS (SELECT N AS v FROM t) SELECT v, v FROM w LIMIT 2
WITH w AS (SELECT N AS v FROM t) SELECT v, (SELECT max(v) FROM w) FROM w LIMIT 2
SELECT N FROM t WHERE id < 3 UNION ALL SELECT N FROM t LIMIT 4
VALUES (N), (N), (N) LIMIT 2
SELECT v FROM (SELECT * FROM (SELECT N AS v FROM t) a) s LIMIT 2
WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r) SELECT * FROM (SELECT * FROM (SELECT i, N FROM r) a) s LIMIT 3
SELECT (SELECT v FROM (SELECT N AS v) s WHERE t.id > 0) FROM t
SELECT (SELECT v FROM (SELECT N AS v) s) FROM t
SELECT (SELECT v + id FROM (SELECT * FROM (VALUES (N)) a (v)) s) FROM t
SELECT (SELECT v + id FROM N v) FROM t
SELECT x, x FROM (SELECT (SELECT v + id FROM (SELECT N AS v) s) AS x FROM t) k
SELECT x FROM (SELECT (SELECT v FROM (VALUES (N)) s (v) WHERE t.id > 0) AS x FROM t) k
SELECT (SELECT v + v FROM (SELECT N AS v) s, t WHERE t.id = o.id) FROM t o
SELECT (SELECT v FROM (SELECT N AS v) s, t WHERE t.id = 1) FROM t o
WITH RECURSIVE r (i, v) AS (SELECT 1, 0::bigint UNION ALL SELECT i + 1, x FROM r, (SELECT N AS x) s WHERE i < 5) SELECT v FROM r
SELECT (SELECT sum(v + id) FROM (SELECT N AS v UNION ALL SELECT N) s) FROM t
SELECT (SELECT v + v FROM (SELECT id, N AS v FROM t) s WHERE s.id = o.id) FROM t o
SELECT (SELECT v + o.id FROM (SELECT N AS v FROM t WHERE id < 3 ORDER BY 1 DESC LIMIT 1) s) FROM t o
SELECT (WITH w AS (SELECT N AS v) SELECT v + id FROM w) FROM t
SELECT a.id, v FROM t a, (SELECT * FROM (SELECT N AS v FROM t WHERE id < 3) i) s WHERE a.id < 4 ORDER BY 1, 2
SELECT id FROM t WHERE id > ALL (SELECT v FROM (SELECT N AS v FROM t WHERE id < 9) s)
SELECT N % 3, count(*), sum(id) FROM t WHERE id > 5 GROUP BY 1 ORDER BY 1
SELECT N % 3 + 1 FROM t GROUP BY N % 3 HAVING N % 3 > 0 ORDER BY N % 3 DESC
SELECT max(N * 0), count(*) FROM t GROUP BY N * 0
SELECT id, count(*) FROM t GROUP BY id, N * id % 7 ORDER BY N * id % 7, id
SELECT nullif(N % 3, 1) + 1, count(*) FROM t GROUP BY nullif(N % 3, 1) ORDER BY 1
SELECT (N % 2 / 3.0)::numeric(5, 2), (N % 4)::float8 / 7, N % 2 > 0, count(*) FROM t GROUP BY 1, 2, 3 ORDER BY 1, 2, 3
SELECT count(*) FROM t GROUP BY N % 2, id % 3 ORDER BY 1
SELECT N GROUP BY 1
SELECT CASE WHEN N % 3 = 0 THEN 'a' ELSE 'b' END, count(*) FROM t GROUP BY CASE WHEN N % 3 = 0 THEN 'a' ELSE 'b' END ORDER BY 1
SELECT a.id > 9 AND N > 0, count(*) FROM t a, t b GROUP BY a.id > 9 AND N > 0 HAVING (a.id > 9 AND N > 0) IS NOT TRUE
SELECT rank() OVER (ORDER BY N BETWEEN 0 AND 999) FROM t GROUP BY N BETWEEN 0 AND 999
SELECT v FROM (SELECT id, N AS v FROM t) s WHERE id = 7
SELECT k, v, v FROM (SELECT id, N FROM t ORDER BY name) s (k, v) WHERE k % 2 = 0 AND v > 3 AND s.k < 30 LIMIT 4
SELECT v FROM (SELECT id, N AS v FROM t) s WHERE id = 7 OR v = 2
SELECT v FROM (SELECT id, N AS v FROM t ORDER BY id LIMIT 9) s WHERE id > 6
SELECT v FROM (SELECT id % 4 AS k, N AS v FROM t GROUP BY 1) s WHERE k = 2
SELECT t.id, v FROM (SELECT id, N AS v FROM t) s JOIN t ON t.id = s.id + 1 WHERE s.id > 37 ORDER BY 1
SELECT t.id, v FROM t LEFT JOIN (SELECT id, N AS v FROM t) s ON t.id = s.id + 1 WHERE s.id IS NULL
SELECT v FROM (SELECT id, N AS v, 1 / (id - 5) FROM t) s WHERE id = 7
""".strip().splitlines()

REFUSED = """
SELECT N > ALL (SELECT id FROM t) FROM t
SELECT id = ANY (ARRAY[N::int] || 1) FROM t
SELECT N, N FROM t ORDER BY 2 DESC
SELECT (SELECT N + id) FROM t ORDER BY id LIMIT 5
SELECT array_agg(DISTINCT N) FROM t
SELECT N, currval('counter_id_seq')
SELECT N, lastval()
SELECT currval('counter_id_seq'), N FROM t
SELECT lastval(), N, generate_series(1, 2)
SELECT lastval() WHERE N > 0
""".strip().splitlines()

# Each returns true if every row has seen one value.
CONSISTENT = [
    "WITH f AS MATERIALIZED (SELECT id, gen_random_uuid() AS u FROM t) UPDATE t SET a = u, b = u FROM f WHERE f.id = t.id RETURNING a::text = b",
    "UPDATE t SET a = u, b = u FROM (SELECT id, gen_random_uuid() AS u FROM t) f WHERE f.id = t.id RETURNING a::text = b",
    "INSERT INTO t (id, a, b) SELECT -id, u, u FROM (SELECT id, gen_random_uuid() AS u FROM t) f RETURNING a::text = b",
    "CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; SELECT u = u FROM v",
    "CREATE VIEW v AS SELECT u = u AS same FROM (SELECT gen_random_uuid() AS u FROM t) f; SELECT same FROM v",
    "SELECT count(*) = count(DISTINCT k) FROM (SELECT floor(random() * 9) AS k, count(*) FROM t GROUP BY 1) f",
    "SELECT count(name) = 1 FROM t GROUP BY t.id, (random() * id::numeric) ORDER BY (random() * id::numeric) ASC",
    "UPDATE t SET a = (SELECT u FROM (SELECT gen_random_uuid() AS u) s WHERE t.id > 0); SELECT count(DISTINCT a) = 40 FROM t",
    "UPDATE t SET b = (SELECT name FROM (SELECT * FROM t ORDER BY random()) s WHERE s.id <> t.id LIMIT 1); SELECT count(DISTINCT b) > 2 FROM t",
    "CREATE VIEW v AS SELECT gen_random_uuid() AS u FROM t LIMIT 1; SELECT count(DISTINCT (SELECT u FROM v WHERE id > 0)) = 40 FROM t",
    "CREATE VIEW v AS SELECT (SELECT u FROM (SELECT gen_random_uuid() AS u) s WHERE id > 0 LIMIT 1) FROM t; SELECT count(DISTINCT u) = 40 FROM v",
    "CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; SELECT count(DISTINCT u) = 40 FROM t, (SELECT u FROM v) s",
    *(f"CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; UPDATE t o SET a = (SELECT u FROM {source} WHERE s.id = o.id % 2 + 1);"
      "SELECT count(DISTINCT a) = 40 FROM t" for source in (
          "v s", "(SELECT * FROM v) s", "(SELECT * FROM (SELECT id, gen_random_uuid() AS u FROM t) i) s",
          "(VALUES (1, gen_random_uuid()), (2, gen_random_uuid())) s (id, u)", "t JOIN (SELECT id, gen_random_uuid() AS u FROM t) s USING (id)")),
    "SELECT count(DISTINCT (SELECT id FROM (SELECT id, random() AS r FROM t) s JOIN t USING (id) WHERE id <> o.id ORDER BY r LIMIT 1)) > 2 FROM t o",
    "SELECT c = c FROM (SELECT clock_timestamp() AS c FROM t) f",
    "SELECT CASE floor(random() * 2) WHEN 0 THEN true WHEN 1 THEN true END FROM t",
    "SELECT r = max(r) OVER (ROWS UNBOUNDED PRECEDING) FROM (SELECT random()::numeric AS r FROM t ORDER BY 1) f",
    "DELETE FROM t USING (SELECT id FROM t ORDER BY random() LIMIT 10) f WHERE f.id = t.id; SELECT count(*) = 30 FROM t",
    "UPDATE t SET b = '' FROM (SELECT id FROM t ORDER BY random() LIMIT 10) f WHERE f.id = t.id; SELECT count(b) = 10 FROM t",
    "SELECT count(*) = 2 FROM (SELECT DISTINCT ON (id % 2) id FROM t ORDER BY id % 2, random()) f",
]


def with_calls(sql):
    return re.sub(r"\bN\b", sqlrandom.NEXT, sql)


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
def test_what_would_call_it_differently_is_refused(both, sql):
    answer(both[0], f"SELECT {sqlrandom.NEXT}")
    with pytest.raises(psycopg.errors.FeatureNotSupported) as caught:
        both[0].execute(with_calls(sql))
    assert caught.value.diag.message_hint


@pytest.mark.parametrize("sql", [
    "SELECT due < clock_timestamp() AS expired, count(*) FROM {} GROUP BY 1 ORDER BY 1",
    "SELECT CASE WHEN due < clock_timestamp() THEN 1 END, count(*) FROM {} GROUP BY CASE WHEN due < clock_timestamp() THEN 1 END ORDER BY 1",
    "SELECT id FROM t WHERE clock_timestamp() > ALL (SELECT due FROM {} WHERE lease.id = t.id) ORDER BY 1",
    "SELECT id FROM {} WHERE due < ANY (ARRAY[clock_timestamp()] || now()) ORDER BY 1",
    "SELECT cardinality(array_agg(DISTINCT due < clock_timestamp())) FROM {}"])
def test_reading_only_the_clock_is_never_refused(both, sql):
    leases = "(SELECT id, now() + (id - 9.5) * interval '1 day' AS due FROM t) lease"
    ours, theirs = (answer(c, sql.format(leases)) for c in both)
    assert theirs.rows and ours == theirs


@pytest.mark.parametrize("sql", CONSISTENT)
def test_a_row_sees_one_value(both, sql):
    for c in both:
        result = answer(c, sql)
        assert result.rows and {row[0] for row in result.rows} == {b"t"}, result


@known_limit("docs/limits.md#sql-results-that-differ")
@pytest.mark.parametrize("sql", [
    "SELECT (SELECT u = u FROM (SELECT id, gen_random_uuid() AS u FROM t) s JOIN t USING (id) WHERE id = o.id) FROM t o",
    "SELECT (WITH w AS (SELECT id + random() AS r) SELECT (SELECT r FROM w) = (SELECT r FROM w)) FROM t",
    "CREATE VIEW v AS SELECT id, gen_random_uuid() AS u FROM t; CREATE VIEW v2 AS SELECT * FROM v;"
    "WITH w AS (SELECT * FROM v2) SELECT a.u = b.u FROM w a JOIN w b USING (id)",
    "INSERT INTO counter DEFAULT VALUES; INSERT INTO counter DEFAULT VALUES RETURNING id = currval('counter_id_seq')"])
def test_a_row_sees_one_value_in_every_construct(both, sql):
    ours, theirs = (answer(c, sql) for c in both)
    assert ours.rows and {row[0] for row in theirs.rows} == {b"t"}
    assert_promise(ours == theirs, ours)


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
