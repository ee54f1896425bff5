"""In the postgresql dialect a statement gets PostgreSQL's result or an error. A real PostgreSQL is the reference."""
import collections
import contextlib
import datetime
import decimal
import os
import uuid

import psycopg
import pytest
import sqlrandom
from sqlfixtures import node, node_survives, trio  # noqa: F401
from sqlreference import answer, counted, reference, run_on_both, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

DIALECT = "-c mha.dialect=postgresql"
PER_SEED = 500


def rolled_back(connection, sql):
    if "nextval" in sql:
        return counted(connection, sql)
    if sql.startswith(("SELECT", "WITH")):
        return answer(connection, sql)
    answer(connection, "BEGIN")
    result = answer(connection, sql)
    answer(connection, "ROLLBACK")
    return result


def loses_negative_zero(sql):
    """A known difference in docs/sql-dialects.md."""
    return not sql.startswith(("SELECT", "WITH")) or "sum(" in sql


def unsigned_zeros(result):
    return result._replace(rows=[[b"0" if value == b"-0" else value for value in row] for row in result.rows])


def verdict(sql, ours, theirs):
    if ours.sqlstate:
        return "both failed" if theirs.sqlstate else "refused"
    if theirs.sqlstate:
        return "not evaluated" if theirs.sqlstate.startswith(("22", "0A")) and sqlrandom.LAZY.search(sql) else "wrong"
    if ours == theirs:
        return "same"
    return "negative zero" if loses_negative_zero(sql) and unsigned_zeros(ours) == unsigned_zeros(theirs) else "wrong"


def compare(store, reference, seeds):  # noqa: F811
    counts, reasons, wrong = collections.Counter(), collections.Counter(), []
    for seed in seeds:
        generator = sqlrandom.Generator(seed)
        store.execute(f"SET mha.protect_tables = {'on' if seed % 2 else 'off'}")  # it changes some translations
        for sql in (f"SET TIME ZONE '{sqlrandom.ZONES[seed % len(sqlrandom.ZONES)]}'", "DROP TABLE IF EXISTS t", *generator.setup()):
            run_on_both(store, reference, sql)
        as_text = dict(zip(reference.execute("SELECT oid, typarray FROM pg_type WHERE typname = 'mood'").fetchone(), (25, 1009)))
        for _ in range(PER_SEED):
            sql = generator.statement()
            ours, theirs = rolled_back(store, sql), rolled_back(reference, sql)
            if theirs.columns:  # a known difference: clients are told that an enum is text
                theirs = theirs._replace(columns=[(name, as_text.get(oid, oid)) for name, oid in theirs.columns])
            outcome = verdict(sql, ours, theirs)
            counts[outcome] += 1
            if outcome == "refused":
                reasons[ours.sqlstate + " " + ours.message[8:48]] += 1
            if outcome == "wrong":
                rows = [pair for a, b in zip(ours.rows or [], theirs.rows or []) for pair in zip(a, b) if pair[0] != pair[1]][:1]
                wrong.append((len(sql), f"seed {seed}: {sql}\n    {rows or theirs.message or (ours, theirs)}"))
    answer(reference, "SET TIME ZONE 'UTC'")
    valid = counts["same"] + counts["refused"]
    print(f"{dict(counts)}: {100 * counts['refused'] / valid:.2f} % of the valid statements refused\n", *reasons.most_common(25), sep="\n")
    assert not wrong, "\n".join(text[:700] for _, text in sorted(wrong)[:30])
    assert counts["same"] > 0.6 * len(seeds) * PER_SEED and counts["refused"] < 0.05 * valid


def test_random_statements(store, reference):  # noqa: F811
    compare(store, reference, range(5))


@pytest.mark.long
@pytest.mark.seconds(3600)
@pytest.mark.parametrize("quarter", range(4))
@pytest.mark.topic("million")
def test_many_random_statements(store, reference, quarter):  # noqa: F811
    """Three quarters of the million. The rest is in test_postgresql_histories.py."""
    first = int(os.environ.get("MHA_TEST_SEED", 5))
    compare(store, reference, range(first + quarter, first + int(os.environ.get("MHA_STATEMENTS", 1_000_000)) * 3 // 4 // PER_SEED, 4))


@pytest.mark.parametrize("sql", [
    "SELECT sum(v), avg(v) FROM (VALUES (0.1::float8), (0.2), (0.3)) AS k (v)",
    "SELECT sum(v) OVER (ORDER BY v) FROM (VALUES (0.1::float8), (0.2), (0.3)) AS k (v)",
    "SELECT sum(v) OVER (ORDER BY v DESC ROWS 1 PRECEDING) FROM (VALUES (1e20::float8), (2), (1)) AS k (v)"], ids=["all", "running", "moving"])
def test_floating_point_sums_are_rounded_alike(store, reference, sql):  # noqa: F811
    assert verdict(sql, answer(store, sql), answer(reference, sql)) == "same"


def test_case_changes_one_character_for_one(store):  # noqa: F811
    result = answer(store, "SELECT upper('größe ǆ ı ɐ ﬁ 𐐨'), lower('İ ΟΔΟΣ ẞ Ⱥ')")
    assert [value.decode() for value in result.rows[0]] == ["GRÖßE Ǆ I Ɐ ﬁ 𐐀", "i οδοσ ß ⱥ"]


# docs/sql-dialects.md#known-differences: the store's text, and PostgreSQL's.
@pytest.mark.parametrize("sql, texts", [
    ("CREATE TABLE k (v numeric); INSERT INTO k VALUES (1.50); SELECT v FROM k", [b"1.5", b"1.50"]),
    ("CREATE TABLE k (v real); INSERT INTO k VALUES ('-0'); SELECT v FROM k", [b"0", b"-0"]),
    ("SELECT sum(v) OVER (ORDER BY v ROWS 2 PRECEDING) FROM (VALUES (0::float8), (0.1), (0.2), (0.3)) AS k (v) ORDER BY v DESC LIMIT 1",
     [b"0.6", b"0.6000000000000001"])], ids=["trailing zeros", "negative zero", "moving sum"])
def test_a_number_differs_only_in_its_text_or_last_digit(store, reference, sql, texts):  # noqa: F811
    assert [rolled_back(c, sql).rows for c in (store, reference)] == [[[text]] for text in texts]


def test_a_long_alias_is_not_cut(store, reference):  # noqa: F811
    assert [answer(c, "SELECT 1 AS " + "a" * 64).columns for c in (store, reference)] == [[(b"a" * 64, 23)], [(b"a" * 63, 23)]]


SCHEMA = """DROP TABLE IF EXISTS vm; DROP TABLE IF EXISTS host;
CREATE TABLE host (id integer PRIMARY KEY, name varchar(8) NOT NULL UNIQUE);
CREATE TABLE vm (id integer PRIMARY KEY, "Name" text, host_id integer, up boolean DEFAULT 'true', price numeric(20,2), at timestamptz, tags jsonb);
INSERT INTO host VALUES (1, 'h1'), (2, 'h2'), (3, 'h3');
INSERT INTO vm VALUES (1, 'web_1', 1, 't', 1.5, '2024-01-01 08:00+08', '{"n": 10}'), (2, 'webx1', 1, 'no', NULL, NULL, '[1]'),
  (3, 'DB2', 2, DEFAULT, 2.345, '2024-01-01T00:00:01Z', NULL)"""

# Each has PostgreSQL's result, or fails with PostgreSQL's SQLSTATE.
EXAMPLES = r"""
SELECT "Name" FROM vm WHERE "Name" LIKE 'web\_%' OR "Name" LIKE 'db%'
SELECT "public"."vm"."id", (1) AS "a", COUNT(*) OVER () AS "__count" FROM "public"."vm" ORDER BY price, 1
SELECT 5::numeric / 2, 5 / 2, 2 ^ 3, -2147483648, 1 < 2, NULL, 'a', count(*), - 1 + 2 * 3 % 4, 0.5e-3
SELECT 1 / 0
SELECT 2147483647 + id FROM vm
SELECT 'abc'::int
SELECT 1 = 'a'::text
SELECT nmae FROM vm
SELECT "name" FROM vm
SELECT id FROM vm, host
SELECT * FROM nowhere
SELECT "Name", count(*) FROM vm
SELECT (SELECT id FROM vm)
SELECT id FROM vm WHERE id
SELECT id FROM vm LIMIT -1
SELECT host.*, count(vm.id) FROM host LEFT JOIN vm ON host_id = host.id GROUP BY host.id HAVING count(*) > 0 ORDER BY count(vm.id) DESC
SELECT host_id + 1 AS k, sum(price) FILTER (WHERE up) FROM vm GROUP BY host_id + 1 ORDER BY k FETCH FIRST 5 ROWS ONLY
SELECT * FROM host h, vm RIGHT JOIN host USING (id) ORDER BY 1, 3
SELECT * FROM (VALUES (1, 'a'), (2.5, NULL)) AS v (x, y) ORDER BY y DESC
(SELECT 1 LIMIT 1) UNION ALL SELECT NULL INTERSECT SELECT 2 ORDER BY 1
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 4) SELECT array_agg(i ORDER BY i DESC) FROM n
SELECT generate_subscripts(ARRAY['a', 'b]'], 1), unnest(ARRAY[7, 8, 9])
SELECT s, e.* FROM generate_series(1, 2) s, jsonb_each_text('{"a": null, "b": [1]}') e ORDER BY 1, 2
SELECT id FROM vm WHERE at = '2024-01-01 00:00' AND at < now() - interval '1 day' AND (tags -> 'n') = '10' AND tags ->> 'n' = '10'
SELECT now() = CURRENT_TIMESTAMP, now() <= statement_timestamp(), EXTRACT('year' FROM at AT TIME ZONE 'UTC') FROM vm ORDER BY id
SELECT CASE WHEN price > 2 THEN '10' ELSE '9' END < '9', price + 0 > 2 FROM vm ORDER BY id
SELECT id, id + 16777216 IN (id + 16777216.0, id::real), id + 16777216 NOT IN (id + 16777216, 0.5::real, 1::real) FROM vm ORDER BY id
SELECT id, 16777217 IN (16777217, 0.5::real, id), 16777217 IN (id, 16777217, (SELECT id::real)), '2' IN (id, NULL, 5) FROM vm ORDER BY id
SELECT id, (SELECT 16777217 IN (16777217, r)) FROM (SELECT id, id::real AS r FROM vm) v ORDER BY id
DELETE FROM "vm" WHERE "nmae" <> 'keep'
DELETE FROM vm v USING host h WHERE h.id = v.host_id AND h.name = 'h1' RETURNING v.id
INSERT INTO host VALUES (4, 'too long a name')
INSERT INTO host VALUES (NULL, 'h')
INSERT INTO host VALUES ('abc', 'h')
INSERT INTO vm (id, up) VALUES (4, 1)
INSERT INTO vm (id, price) VALUES (4, 1e18)
INSERT INTO vm (id, up, price) VALUES (4, DEFAULT, 0.105), (5, false, DEFAULT) RETURNING "vm"."id", up, price
INSERT INTO host AS h SELECT id + 2, 'x' || id FROM vm ON CONFLICT (id) DO UPDATE SET name = h.name || EXCLUDED.name RETURNING *
INSERT INTO host VALUES (9, 'h1') ON CONFLICT DO NOTHING
INSERT INTO host VALUES (1, 'x'), (8, 'y') ON CONFLICT (id) DO UPDATE SET name = EXCLUDED.name RETURNING *
WITH n AS (SELECT 8 AS id UNION SELECT 9) INSERT INTO host (id) SELECT id FROM n ON CONFLICT (name) DO UPDATE SET name = excluded.name RETURNING *
SELECT 1e23::float8, 5e22::float8, 9007199254740993::float8, 0.1::float8, 33554448::real, 9e9::real, 67108900::real, -3e10::real
UPDATE vm SET at = (CASE WHEN up THEN '2024-05-01T00:00:00+02:00'::timestamptz ELSE NULL END)::timestamp with time zone RETURNING at
UPDATE vm SET price = (SELECT sum(o.id + coalesce(o.price, 0)) FROM vm o WHERE o.id < vm.id), (up, tags) = (NOT up, '1.0') RETURNING *
UPDATE vm AS v SET "Name" = h.name FROM host h WHERE h.id = v.host_id RETURNING v."Name"
""".strip().splitlines()


def test_examples(store, reference):  # noqa: F811
    run_on_both(store, reference, SCHEMA)
    different = []
    for sql in EXAMPLES:
        ours, theirs = rolled_back(store, sql), rolled_back(reference, sql)
        if ours._replace(message=None) != theirs._replace(message=None):
            different.append(f"{sql}\n  {ours}\n  {theirs}")
    assert not different, "\n".join(different)


@pytest.mark.parametrize("sql", ["SELECT vm FROM vm", "SELECT 'a' SIMILAR TO 'a'",
                                 "INSERT INTO vm (id, price) VALUES (9, 12345678901234567.89)",
                                 "WITH d AS (DELETE FROM vm RETURNING id) SELECT * FROM d",
                                 "SELECT id FROM vm ORDER BY tags", "SELECT '(1,2)'::point",
                                 'SELECT 65::"char"', "SELECT interval '1' day"])
def test_what_is_not_understood_is_refused_with_a_hint(store, sql):  # noqa: F811
    store.execute(SCHEMA)
    with pytest.raises(psycopg.errors.FeatureNotSupported) as caught:
        store.execute(sql)
    assert caught.value.diag.message_hint


@pytest.mark.parametrize("sql", ["SELECT 1" + " + 1" * 100_000, "SELECT " + "NOT " * 100_000 + "true",
                                 "SELECT " + "(" * 150 + "true" + " BETWEEN true AND true)" * 150],
                         ids=["long", "deep", "exponential"])
def test_nesting_is_bounded(store, sql):  # noqa: F811
    assert answer(store, sql).sqlstate == "54001"


@pytest.mark.parametrize("sql, sqlstate", [
    ("INSERT INTO host VALUES (8, 'x'), (8, 'y') ON CONFLICT (id) DO UPDATE SET name = EXCLUDED.name", "21000"),
    ("INSERT INTO host SELECT 1, 'x' || id FROM vm ON CONFLICT (id) DO UPDATE SET name = EXCLUDED.name", "21000"),
    ("""SELECT jsonb_set('{"a": 1}', '{a,NULL}', '2')""", "22004")])
def test_what_postgresql_rejects_is_rejected(store, reference, sql, sqlstate):  # noqa: F811
    run_on_both(store, reference, SCHEMA)
    assert [rolled_back(c, sql).sqlstate for c in (store, reference)] == [sqlstate] * 2


def test_negative_zero_is_kept_except_in_a_column_and_a_sum(store):  # noqa: F811
    store.execute("CREATE TABLE zero (x float8)")
    assert answer(store, "INSERT INTO zero VALUES (0::float8 * -1) RETURNING x, x * -1").rows == [[b"0", b"-0"]]
    assert answer(store, "SELECT sum(x * -1), min(x * -1) FROM zero").rows == [[b"0", b"-0"]]


def test_parameters_have_postgresqls_types(store, reference):  # noqa: F811
    run_on_both(store, reference, SCHEMA)
    for sql, params in [("SELECT * FROM vm WHERE id = ANY($1) AND at <= $2 ORDER BY id LIMIT $3", ["{1,3}", "2024-01-01 09:00+09", "5"]),
                        ("SELECT $1, $2::interval, $3::timestamp with time zone < now(), ARRAY[$4::int2]", ["a", "36 hours", "2020-01-01", "7"]),
                        ("UPDATE vm SET price = $1, up = $2, tags = $3 WHERE price = $4 RETURNING *", ["2.005", "yes", '{"b":1,"a":2}', "1.500"]),
                        ("INSERT INTO host VALUES ($1, $2)", ["7", "too long a name"]), ("INSERT INTO host VALUES ($1, $2)", [None, "h"])]:
        for result_format in (0, 1):
            ours, theirs = (answer(c, sql, params, result_format=result_format)._replace(message=None) for c in (store, reference))
            assert ours == theirs, sql
        described = [c.pgconn.describe_prepared(b"") for c in (store, reference)]
        assert len({tuple(d.param_type(i) for i in range(len(params))) for d in described}) == 1, sql
    values = [decimal.Decimal("1.50"), datetime.timedelta(days=-1, seconds=1), uuid.uuid4(), [1, None], ["a b"], 0.1, b"\0", True,
              datetime.datetime(2024, 1, 1, tzinfo=datetime.timezone.utc)]
    assert list(store.execute("SELECT " + ", ".join(["%b"] * len(values)), values, binary=True).fetchone()) == values
    run_on_both(store, reference, "PREPARE p(numeric) AS SELECT $1 * 2, $2::date")
    assert answer(store, "EXECUTE p(1.50, '20240229')") == answer(reference, "EXECUTE p(1.50, '20240229')")


def test_the_time_zone_and_the_time_belong_to_the_session(trio):  # noqa: F811
    with trio[1].pg3(options=DIALECT) as a, trio[1].pg3(options=DIALECT) as b:
        a.pgconn.prepare(b"p", b"SELECT '2024-01-01 00:00Z'::timestamptz, '2024-01-01'::timestamptz AT TIME ZONE 'UTC'")
        a.execute("SET TIME ZONE INTERVAL '+08:00' HOUR TO MINUTE")
        r = a.pgconn.exec_prepared(b"p", [])
        assert (r.get_value(0, 0), r.get_value(0, 1)) == (b"2024-01-01 08:00:00+08", b"2023-12-31 16:00:00")
        assert answer(b, "SELECT '2024-01-01 00:00Z'::timestamptz").rows == [[b"2024-01-01 00:00:00+00"]]
        assert answer(a, "SET TIME ZONE 'Nowhere/Special'").sqlstate == "22023"
        assert answer(a, "SELECT 1 / 0").sqlstate == "22012"  # raised on the leader
        with a.transaction():
            first = a.execute("SELECT now()").fetchone()
            assert a.execute("SELECT now()").fetchone() == first
        assert a.execute("SELECT now()").fetchone() > first
        b.execute("SET mha.read_consistency = 'stale'")
        assert answer(b, "SELECT 5::numeric / 2").rows == [[b"2.5000000000000000"]]


def test_the_session_overrides_the_role_and_the_role_the_database(trio):  # noqa: F811
    def dialect(**more):
        with trio[2].pg3(**more) as c:
            name = c.execute("SHOW mha.dialect").fetchone()[0]
            assert answer(c, "SELECT 'a' LIKE 'A'").rows == [[b"1" if name == "sqlite" else b"f"]]
            return name
    with contextlib.closing(trio[1].local()) as connection:
        connection.autocommit = True
        admin = connection.cursor()
        assert dialect() == "sqlite"
        admin.execute("ALTER DATABASE config SET mha.dialect = 'postgresql'")
        try:
            assert (dialect(), dialect(options="-c mha.dialect=sqlite")) == ("postgresql", "sqlite")
            with trio[0].pg3() as c:
                user = c.info.user
                c.execute("SET mha.dialect = sqlite; RESET mha.dialect")
                assert c.execute("SHOW mha.dialect").fetchone() == ("postgresql",)
                assert answer(c, "ALTER DATABASE config SET mha.dialect = 'mysql'").sqlstate == "22023"
                assert answer(c, "ALTER ROLE nobody SET mha.dialect TO sqlite").sqlstate == "42704"
                assert answer(c, "SELECT total(1) FROM sqlite_master").sqlstate == "42883"
            admin.execute(f'CREATE ROLE "{user}"')
            admin.execute(f'ALTER ROLE "{user}" SET mha.dialect TO sqlite')
            assert dialect() == "sqlite"
            admin.execute(f'ALTER ROLE "{user}" RESET mha.dialect')
            assert dialect() == "postgresql"
        finally:
            admin.execute("ALTER DATABASE config RESET mha.dialect")
        assert dialect() == "sqlite"


CATALOG = """
SELECT * FROM current_schema()
SELECT c.conname, c.contype = 'p', array(SELECT attname FROM unnest(c.conkey) WITH ORDINALITY cols(colid, arridx) JOIN pg_attribute AS ca
  ON cols.colid = ca.attnum WHERE ca.attrelid = c.conrelid ORDER BY cols.arridx)
  FROM pg_constraint AS c WHERE c.conrelid = 'host'::regclass AND contype = 'p'
SELECT array_agg(attname ORDER BY arridx), indisunique
  FROM (SELECT * FROM pg_index i, unnest(i.indkey, i.indoption) WITH ORDINALITY koi(key, option, arridx)) idx
  LEFT JOIN pg_attribute attr ON attr.attrelid = idx.indrelid AND attr.attnum = idx.key WHERE indrelid = 'host'::regclass
  GROUP BY indexrelid, indisunique ORDER BY min(attnum)
SELECT a.attname, k.i FROM pg_index x, generate_subscripts(x.indkey, 1) AS k(i), pg_attribute a
  WHERE a.attrelid = x.indrelid AND a.attnum = x.indkey[k.i] AND a.attnum = ANY(x.indkey) AND x.indrelid::regclass::text = 'vm'
SELECT column_name, is_nullable = 'YES' AS primary, substring(column_name FOR 2)
  FROM information_schema.columns WHERE table_name = 'host' ORDER BY ordinal_position
""".strip().replace("\n  ", " ").splitlines()


def test_catalog_queries_of_tools(store, reference):  # noqa: F811
    run_on_both(store, reference, SCHEMA)
    for dialect in ("postgresql", "sqlite"):
        store.execute(f"SET mha.dialect = {dialect}")
        for sql in CATALOG[dialect == "sqlite":]:
            ours = answer(store, sql)
            assert ours.rows == answer(reference, sql).rows, (dialect, sql, ours.message)


@pytest.mark.parametrize("zone", ["Etc/GMT-14", "Etc/GMT+12"])  # at any time, one of them has another date than UTC
def test_defaults_use_the_sessions_time_zone(store, zone):  # noqa: F811
    store.execute(f"SET TIME ZONE '{zone}'")
    store.execute("CREATE TABLE stamped(id int PRIMARY KEY, d date DEFAULT current_date, at timestamp DEFAULT now(), tz timestamptz DEFAULT now())")
    first = store.execute("SELECT localtimestamp - interval '1 second'").fetchone()[0]
    with store.cursor().copy("COPY stamped(id) FROM STDIN") as copy:
        copy.write("1\n2\n")
    store.execute("ALTER TABLE stamped ADD added timestamp DEFAULT now(), ADD day date DEFAULT current_date, ADD instant timestamptz DEFAULT now()")
    last = store.execute("SELECT localtimestamp").fetchone()[0]
    rows = store.execute("SELECT d, day, at, added, tz::timestamp, instant::timestamp FROM stamped").fetchall()
    store.execute("DROP TABLE stamped")
    assert len(rows) == 2
    for row in rows:
        assert all(first.date() <= day <= last.date() for day in row[:2]) and all(first <= at <= last for at in row[2:]), row


def test_stored_expressions_are_exact_or_refused_in_plain_words(store):  # noqa: F811
    store.execute("CREATE TABLE dated(d date, at timestamp, tz timestamptz, j jsonb)")
    for sql, words in [
        ("CREATE VIEW refused AS SELECT current_date", "local date or time is not supported in a view"),
        ("CREATE VIEW refused AS SELECT d FROM dated WHERE at < localtimestamp", "local date or time is not supported in a view"),
        ("CREATE TABLE refused(d date CHECK (d <= current_date))", "current date or time is not supported in a check"),
        ("ALTER TABLE dated ADD CHECK (tz <= now())", "current date or time is not supported in a check"),
    ]:
        with pytest.raises(psycopg.errors.FeatureNotSupported) as refusal:
            store.execute(sql)
        assert words in refusal.value.diag.message_primary and refusal.value.diag.message_hint, sql
    store.execute("INSERT INTO dated VALUES ('2024-01-01', '2024-01-02 23:59:59.999999', '2024-01-01')")
    store.execute("CREATE VIEW past AS SELECT at::date FROM dated WHERE tz < now() AND d < (now() AT TIME ZONE 'UTC')::date")
    assert store.execute("SELECT * FROM past").fetchall() == [(datetime.date(2024, 1, 2),)]
    store.execute("DROP TABLE dated CASCADE")


def test_restrict_is_a_foreign_key_violation(store):  # noqa: F811
    store.execute("CREATE TABLE tree(id int PRIMARY KEY, up int REFERENCES tree ON DELETE RESTRICT ON UPDATE RESTRICT)")
    store.execute("INSERT INTO tree VALUES (1, NULL), (2, 1)")
    for sql in ("DELETE FROM tree WHERE id = 1", "UPDATE tree SET id = 3 WHERE id = 1"):
        assert answer(store, sql).sqlstate == "23503"
    store.execute("DELETE FROM tree WHERE id = 2; DROP TABLE tree")
