"""Joins and correlated subqueries do not compare each row with each other row, and their transient indexes change no result."""
import pytest
from sqlclient import value
from sqlfixtures import node, node_survives  # noqa: F401 (fixtures)
from sqlreference import answer, reference  # noqa: F401 (fixtures)
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED
ROWS = 600
SERIES = f"WITH RECURSIVE g(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM g WHERE i < {ROWS})"
# It overflows if rows from the middle of both tables are paired although they do not match. The first searches may scan.
TRAP = "abs(CASE WHEN a.n <> b.n AND a.n BETWEEN 290 AND 310 AND b.n BETWEEN 290 AND 310 THEN a.least ELSE 0 END) = 0"
SAME = TRAP + " AND lower(a.name) = lower(b.name)"


@pytest.fixture(name="c", params=["sqlite", "postgresql"])
def tables(node, request):  # noqa: F811
    with node.pg3(options="-c mha.dialect=" + request.param) as c, c.transaction(force_rollback=True):
        for table in "abx":
            c.execute(f"CREATE TABLE {table} (id integer PRIMARY KEY, n integer, name text, tenant integer, least bigint);"
                      f"{SERIES} INSERT INTO {table} SELECT i, i, 'Host' || i, 1, -9223372036854775807 - 1 FROM g")
        yield c


def test_the_trap_notices_a_cross_join(c):
    assert value(c, f"SELECT count(*) FROM a JOIN b ON {TRAP} AND a.n - b.n = 0") == "22003"


@pytest.mark.parametrize("setup", ["SELECT 1", "ANALYZE", "CREATE INDEX a_tenant ON a (tenant); CREATE INDEX b_tenant ON b (tenant)"],
                         ids=["new", "analyzed", "poor indexes"])
def test_a_search_is_not_repeated_as_a_scan(c, setup):
    c.execute(setup)
    c.execute(f"CREATE VIEW joined AS SELECT a.id FROM a JOIN b ON {SAME}")
    sources = [f"a {kind} JOIN b ON {condition}" for kind in ("", "LEFT", "RIGHT", "FULL") for condition in (
        SAME, f"{TRAP} AND a.n = b.n", f"{TRAP} AND a.n + 1 = b.n + 1 AND a.tenant = b.tenant",
        f"{TRAP} AND a.n = b.n AND a.tenant = 1 AND b.tenant = 1", f"{TRAP} AND a.name IS NOT DISTINCT FROM b.name")]
    sources += ["joined", f"a, b, x WHERE {TRAP} AND a.n + 1 = x.n + 1 AND lower(x.name) = lower(b.name)",
                f"a LEFT JOIN (SELECT n, lower(name) AS name FROM b) b ON {TRAP} AND lower(a.name) = b.name",
                f"(SELECT DISTINCT * FROM a) a JOIN (SELECT DISTINCT * FROM b) b ON {SAME}",
                f"a WHERE EXISTS (SELECT 1 FROM b WHERE {SAME})", f"a WHERE NOT EXISTS (SELECT 1 FROM b WHERE {SAME} AND a.id <> b.id)",
                f"a WHERE EXISTS (SELECT 1 FROM x JOIN b ON b.id = x.id WHERE {SAME})",
                f"a WHERE NOT EXISTS (SELECT 1 FROM b WHERE {SAME} AND b.id < a.id)",
                f"a LEFT JOIN b ON {TRAP} AND lower(b.name) = 'host1' AND b.n <= a.n",
                f"a WHERE 1 = (SELECT count(*) FROM (SELECT DISTINCT * FROM b) b WHERE {SAME})"]
    for source in sources:
        assert value(c, "SELECT count(*) FROM " + source) == ROWS, source
    assert c.execute(f"UPDATE a SET tenant = b.id FROM b WHERE {SAME}").rowcount == ROWS
    assert c.execute(f"DELETE FROM a WHERE EXISTS (SELECT 1 FROM a b WHERE {SAME} AND a.id < b.id)").rowcount == 0


@pytest.mark.parametrize("c", ["postgresql"], indirect=True)
@pytest.mark.parametrize("source", [
    f"a LEFT JOIN generate_series(1, {ROWS}) b(n) ON {TRAP} AND a.n = b.n",
    f"a FULL JOIN (SELECT generate_series(1, {ROWS}) AS n) b ON {TRAP} AND a.n = b.n",
    f"a WHERE EXISTS (SELECT 1 FROM unnest(ARRAY(SELECT n FROM x)) b(n) WHERE {TRAP} AND a.n = b.n)",
    f"a JOIN b ON {TRAP} AND a.n + 0.50 = b.n + 0.5", f"a JOIN b ON {TRAP} AND to_jsonb(a.n) = to_jsonb(b.n * 1.0)",
    f"a, LATERAL (SELECT b.id FROM b WHERE {SAME}) s",
    f"a WHERE EXISTS (SELECT 1 FROM (SELECT DISTINCT ON (n) * FROM b ORDER BY n, id) b WHERE {SAME})"],
    ids=["function", "select list", "array", "numeric", "jsonb", "lateral", "sorted"])
def test_sources_and_keys_of_the_postgresql_dialect(c, source):
    assert value(c, "SELECT count(*) FROM " + source) == ROWS


def test_a_search_that_alternates_with_a_range_finds_each_row(c):
    c.execute("UPDATE a SET tenant = n % 2; UPDATE b SET tenant = n % 2")
    assert value(c, "SELECT sum((SELECT count(*) FROM b WHERE b.id > a.id - 40 AND b.id <= a.id AND b.tenant + 0 = a.tenant)) FROM a") == 11620


@pytest.mark.parametrize("column", ["id", "n"])
def test_min_and_max_see_each_value_of_an_in_list(c, column):
    c.execute("UPDATE a SET tenant = n % 2; UPDATE b SET tenant = n % 2; UPDATE x SET tenant = -n;"
              "CREATE UNIQUE INDEX b_n ON b (n); CREATE INDEX x_n ON x (n, tenant)")
    search = f"b.{column} IN (SELECT id FROM x) AND b.tenant = a.tenant"
    assert value(c, f"SELECT count(*) FROM a WHERE {ROWS} - tenant = (SELECT max(b.id) FROM b WHERE {search})") == ROWS
    assert value(c, f"SELECT count(*) FROM a WHERE tenant - {ROWS} = "
                    f"(SELECT min(x.tenant) FROM b CROSS JOIN x WHERE {search} AND x.n = b.id)") == ROWS


def test_a_key_that_the_query_would_not_evaluate_cannot_fail_it(c):
    c.execute("UPDATE a SET least = n WHERE n <> 400; UPDATE b SET least = n WHERE n <> 500; UPDATE b SET tenant = 2 WHERE n = 500")
    matches = "SELECT count(*) FROM b WHERE b.tenant <= a.tenant AND abs(b.least) = a.n"
    assert value(c, f"SELECT count(*) FROM a WHERE n <> 400 AND 1 = ({matches})") == ROWS - 2
    assert value(c, "SELECT count(*) FROM a WHERE 1 = (SELECT count(*) FROM x WHERE x.id + a.least > 0 AND x.n + 0 = abs(a.least))") == ROWS - 1
    assert value(c, "SELECT count(*) FROM a JOIN b ON a.n + 0 = abs(b.least)") == "22003"


@pytest.mark.parametrize("c", ["sqlite"], indirect=True)
def test_a_subquery_sees_the_rows_that_its_statement_has_changed(c):
    c.execute("UPDATE a SET name = 'seen' || id, tenant = (SELECT count(*) FROM a b WHERE lower(b.name) = 'seen' || (a.id - 1))")
    assert value(c, "SELECT sum(tenant) FROM a") == ROWS - 1


@pytest.mark.parametrize("c", ["sqlite"], indirect=True)
def test_a_key_is_converted_and_collated_like_its_comparison(c):
    assert value(c, "SELECT count(a.id) FROM b RIGHT JOIN a ON a.n = '0' || b.n WHERE b.id") == ROWS
    assert value(c, "SELECT count(b.id) FROM a LEFT JOIN b ON b.n || '' = a.n") == ROWS
    assert value(c, "SELECT count(b.id) FROM a LEFT JOIN b ON b.n || '' = a.n + 0") == 0
    assert value(c, "SELECT count(b.id) FROM a LEFT JOIN b ON upper(b.name) = lower(a.name) COLLATE NOCASE") == ROWS


def test_an_endless_query_is_not_indexed(c):
    assert value(c, "SELECT count(*) FROM a WHERE EXISTS (WITH RECURSIVE g(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM g) "
                    "SELECT 1 FROM g WHERE i + 0 = a.n)") == ROWS


def test_a_row_is_unknown_only_beside_a_row_that_may_be_equal(c):
    c.execute("UPDATE b SET name = NULL WHERE n = 7; UPDATE b SET name = 'other' WHERE n > 7; UPDATE a SET name = NULL WHERE n = 9")
    found = c.execute("SELECT CAST((n, name) NOT IN (SELECT n, name FROM b) AS integer) FROM a WHERE n BETWEEN 6 AND 10 ORDER BY n")
    assert [row[0] for row in found] == [0, None, 1, None, 1]


@pytest.mark.parametrize("left, values", [
    ("int", "(-2), (9), (10), (3)"), ("numeric", "(9.5), (10.00), (-2), (3)"), ("float8", "(9), (10), (-2), (3)"),
    ("text", "('9'::char(3)), ('10'), ('-2'), ('3 ')"), ("char(3)", "('9'::varchar), ('10 '), ('-2'), ('3')")])
def test_any_and_all_need_only_the_extremes(node, reference, left, values):  # noqa: F811
    tests = ", ".join(f"x::{left} {op} {word} (SELECT v FROM (VALUES {values}, (NULL)) s(v) WHERE {rows})" for op in ("<", "<=", ">", ">=")
                      for word in ("ANY", "ALL") for rows in ("true", "false", "v IS NULL", "v IS NOT NULL"))
    sql = f"SELECT {tests} FROM (VALUES (-3), (-2), (3), (9), (10), (99), (NULL)) l(x) ORDER BY x"
    with node.pg3(options="-c mha.dialect=postgresql") as c:
        assert answer(c, sql).rows == answer(reference, sql).rows is not None
