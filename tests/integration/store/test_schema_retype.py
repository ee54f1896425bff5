"""A stored expression follows a change to what it was translated for, or the change is refused and names it."""
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

OVERFLOW = "abs(-9223372036854775807 - 1)"
# As release 0.5.0 stored CHECK (a + 1 > 0).
OLD_SUM = f'(iif(("a" + 1) NOT BETWEEN -2147483648 AND 2147483647, {OVERFLOW}, ("a" + 1)) > 0)'
LIKE_POSTGRESQL = {
    "two scales": """CREATE TABLE t (p numeric(10,2), d numeric(10,2), CHECK (p - d >= 0))
        ALTER TABLE t ALTER p TYPE numeric(12,4), ALTER d TYPE numeric(12,4)
        INSERT INTO t VALUES (1.0001, 1.0049)
        INSERT INTO t VALUES (1.0049, 1.0001)""",
    "casts of literals and to text": """CREATE TABLE t (a int, s varchar(3), CHECK (a * 2 > (0)::int AND a <> '7'::int AND (s)::text <> 'x'))
        ALTER TABLE t ALTER a TYPE bigint
        INSERT INTO t VALUES (5000000000, 'a')
        INSERT INTO t VALUES (7, 'a')""",
    "names of checks": """CREATE TABLE t (a int, b int); ALTER TABLE t ADD CHECK (a < b), ADD c int CHECK (a < c)
        ALTER TABLE t DROP CONSTRAINT t_check
        INSERT INTO t VALUES (1, 2, 0)
        INSERT INTO t VALUES (1, 0, 2)""",
    "precision": """CREATE TABLE t (p numeric(5,2), q int, CHECK (p * q >= 0))
        ALTER TABLE t ALTER p TYPE numeric(12,2)
        INSERT INTO t VALUES (123456.78, 1)
        ALTER TABLE t ALTER p TYPE numeric
        INSERT INTO t VALUES (-0.001, 1)""",
    "index key": """CREATE TABLE t (id int, n numeric(5,1)); CREATE UNIQUE INDEX i ON t (id, (n * 2) DESC); COMMENT ON INDEX i IS 'kept'
        INSERT INTO t VALUES (1, 5); ALTER TABLE t ALTER n TYPE numeric(8,3)
        INSERT INTO t VALUES (1, 1.001), (1, 1.002)
        INSERT INTO t VALUES (1, 5)
        INSERT INTO t VALUES (1, 1.002) ON CONFLICT (id, (n * 2)) DO UPDATE SET id = 2
        SELECT obj_description('i'::regclass, 'pg_class')
        UPDATE t SET id = 1; ALTER TABLE t ALTER n TYPE numeric(5,1)""",
    "index condition": """CREATE TABLE t (id int, n numeric(5,1)); CREATE UNIQUE INDEX i ON t (id) WHERE n * 2 > 0
        INSERT INTO t VALUES (2, 1.5); ALTER TABLE t ALTER n TYPE numeric(8,3) USING n / 100
        INSERT INTO t VALUES (1, 0.001), (1, 0.002)
        INSERT INTO t VALUES (2, 0.001)""",
    "wider integers": """CREATE TABLE t (used int, free int CHECK (used + free >= 0))
        CREATE UNIQUE INDEX ON t ((used * 2), (- used)) WHERE used - 1 > 0
        INSERT INTO t VALUES (2, 2); ALTER TABLE t ALTER used TYPE bigint, ALTER free TYPE bigint
        INSERT INTO t VALUES (5000000000, 1)
        INSERT INTO t VALUES (2, 1)
        INSERT INTO t VALUES (-5000000000, 1)""",
    "narrower integer": """CREATE TABLE t (a bigint CHECK (a * a >= 0)); INSERT INTO t VALUES (100000)
        ALTER TABLE t ALTER a TYPE int
        DELETE FROM t; ALTER TABLE t ALTER a TYPE int
        INSERT INTO t VALUES (100000)""",
    "one statement": """CREATE TABLE t (p numeric(5,1))
        ALTER TABLE t ADD CHECK (p * 2 <= 100), ADD g numeric(9,3) GENERATED ALWAYS AS (p * 2) STORED, ALTER p TYPE numeric(8,3)
        INSERT INTO t VALUES (50.04)
        INSERT INTO t VALUES (49.96)
        ALTER TABLE t ADD x int, ALTER x TYPE bigint""",
    "renamed": """CREATE TABLE t (a int, b int, CONSTRAINT c CHECK (t.a * 2 > b)); ALTER TABLE t RENAME b TO "x y"; ALTER TABLE t RENAME a TO b
        ALTER TABLE t ALTER b TYPE bigint
        INSERT INTO t VALUES (5000000000, 1)
        INSERT INTO t VALUES (1, 2)
        ALTER TABLE t RENAME b TO "order"; ALTER TABLE t ALTER "order" TYPE smallint USING 7; ALTER TABLE t DROP CONSTRAINT c""",
    "as text": """CREATE TABLE t (p numeric(5,1) CHECK (length(p::text) < 5), c char(2) CHECK (concat(c, '|') <> 'a   |'))
        ALTER TABLE t ALTER p TYPE numeric(6,2), ALTER c TYPE char(4)
        INSERT INTO t VALUES (10, 'b')
        INSERT INTO t VALUES (1, 'a')
        INSERT INTO t VALUES (1, 'b')""",
    "longer varchar": """CREATE TABLE t (s varchar(2) CHECK (s <> '')); CREATE UNIQUE INDEX ON t (lower(s))
        ALTER TABLE t ALTER s TYPE varchar(9)
        INSERT INTO t VALUES ('abc'), ('abd')
        INSERT INTO t VALUES ('ABC')""",
    "another zone": """SET TIME ZONE 'Asia/Tokyo'; CREATE TABLE t (a int, at timestamptz, CHECK (a > 0 AND at >= '2024-01-01'))
        SET TIME ZONE 'UTC'; ALTER TABLE t ALTER a TYPE bigint
        INSERT INTO t VALUES (5000000000, '2023-12-31 20:00')""",
    "view": """CREATE TABLE t (id int); INSERT INTO t VALUES (1); CREATE VIEW v AS SELECT 1.5::numeric(5,1) AS n, random() AS r FROM t
        CREATE OR REPLACE VIEW v AS SELECT 1.234::numeric(8,3) AS n, random() AS r FROM t
        CREATE VIEW w AS SELECT (n * 2)::numeric(9,3) AS x, r = r AS same FROM v
        CREATE OR REPLACE VIEW v AS SELECT 1.234::numeric(8,3) AS n, random() AS r FROM t
        CREATE OR REPLACE VIEW v AS SELECT 1.234::numeric(5,1) AS n, random() + 1 AS r, id FROM t
        SELECT * FROM w""",
}
VIEWS = "CREATE TABLE t (id int); CREATE VIEW v AS SELECT id, 0.5::float8 AS r FROM t; CREATE VIEW w AS SELECT r AS x, r AS y FROM v"
ENUM = "CREATE TYPE e AS ENUM ('a', 'b'); "
SQLITE = "SET LOCAL mha.dialect = sqlite"
POSTGRESQL = "SET LOCAL mha.dialect = postgresql"


@pytest.mark.parametrize("case", LIKE_POSTGRESQL)
def test_an_expression_follows_the_new_type(store, reference, case):  # noqa: F811
    first, *others = [line.strip() for line in LIKE_POSTGRESQL[case].splitlines()]
    with store.transaction(force_rollback=True), reference.transaction(force_rollback=True):
        for c in (store, reference):
            c.execute(first)
        for sql in [*others, "SELECT * FROM t"]:
            results = []
            for c in (store, reference):
                c.execute("SAVEPOINT one")
                result = answer(c, sql)
                c.execute("ROLLBACK TO one" if result.sqlstate else "RELEASE one")
                results.append((result.sqlstate, sorted(result.rows or [], key=repr)))
            assert results[0] == results[1], sql


@pytest.mark.parametrize("statements, named", [
    (["CREATE TABLE t (a int CHECK (a / 2 > 0))", "ALTER TABLE t ALTER a TYPE numeric(6,2)"], 'constraint "t_a_check"'),
    (["CREATE TABLE t (a int); CREATE INDEX i ON t ((a / 2))", "ALTER TABLE t ALTER a TYPE float8"], 'index "i"'),
    (["CREATE TABLE t (a int CHECK (left('x', a) <> ''))", "ALTER TABLE t ALTER a TYPE bigint"], 'constraint "t_a_check"'),
    (["CREATE TABLE t (a int, g int GENERATED ALWAYS AS (a + 1) STORED)", "ALTER TABLE t ALTER a TYPE bigint"], 'generated column "g"'),
    (["CREATE TABLE t (a int, at timestamptz, CONSTRAINT c CHECK (a + 1 > 0 AND at > '2024-01-01'))", "SET LOCAL TIME ZONE 'Asia/Tokyo'",
      "ALTER TABLE t ALTER a TYPE bigint"], 'constraint "c"'),
    ([SQLITE, f"CREATE TABLE t (a int CONSTRAINT c CHECK {OLD_SUM})", POSTGRESQL, "ALTER TABLE t ALTER a TYPE bigint"], 'constraint "c"'),
    ([SQLITE, f"CREATE TABLE t (a int); CREATE INDEX i ON t (a) WHERE {OLD_SUM}", POSTGRESQL, "ALTER TABLE t ALTER a TYPE bigint"], 'index "i"'),
    ([VIEWS, "ALTER TABLE t ALTER id TYPE bigint"], 'view "v"'),
    ([VIEWS, SQLITE, "ALTER TABLE t ALTER id TYPE bigint"], 'view "v"'),
    ([VIEWS, "CREATE OR REPLACE VIEW v AS SELECT id, random() AS r FROM t"], 'view "w"'),
    ([VIEWS, "CREATE VIEW u AS SELECT 1 AS id, random() AS r", "CREATE OR REPLACE VIEW v AS SELECT * FROM u"], 'view "w"'),
    (["CREATE TABLE t (n numeric(5,1))", SQLITE, "CREATE VIEW v AS SELECT n FROM t", POSTGRESQL, "CREATE VIEW w AS SELECT n FROM v",
      "CREATE OR REPLACE VIEW v AS SELECT 1.25::numeric(5,2) AS n"], 'view "w"'),
    ([ENUM + "CREATE VIEW v AS SELECT unnest(enum_range(NULL::e)) AS s", "ALTER TYPE e ADD VALUE 'c'"], '"v"'),
    ([ENUM + "CREATE TABLE t (allowed e[] DEFAULT enum_range(NULL::e))", "ALTER TYPE e ADD VALUE 'c'"], '"t"'),
    ([ENUM + "CREATE TABLE t (n int CHECK (n < cardinality(enum_range(NULL::e))))", "ALTER TYPE e ADD VALUE 'c'"], '"t"'),
])
def test_a_refusal_names_the_object_to_drop(store, statements, named):  # noqa: F811
    with store.transaction(force_rollback=True):
        for sql in statements[:-1]:
            store.execute(sql)
        result = answer(store, statements[-1])
        assert result.sqlstate == "0A000" and named in result.message, result


def test_a_simple_definition_needs_no_source(store):  # noqa: F811
    with store.transaction(force_rollback=True):
        for sql in (SQLITE, "CREATE TABLE t (a int CHECK (a > 0), s varchar(2) CHECK (length(s) > 0))",
                    "CREATE UNIQUE INDEX i ON t (lower(s)) WHERE a > 1", POSTGRESQL,
                    "ALTER TABLE t ALTER a TYPE bigint, ALTER s TYPE varchar(9)", "INSERT INTO t VALUES (5000000000, 'abc')"):
            store.execute(sql)
        assert answer(store, "INSERT INTO t VALUES (2, 'ABC')").sqlstate == "23505"


def test_the_sqlite_dialect_renews_a_translation_too(store):  # noqa: F811
    with store.transaction(force_rollback=True):
        for sql in ("CREATE TABLE t (p numeric(5,1) CHECK (p * 2 <= 100))", SQLITE, "ALTER TABLE t ALTER p TYPE numeric(8,3)", POSTGRESQL):
            store.execute(sql)
        assert answer(store, "INSERT INTO t VALUES (50.04)").sqlstate == "23514"


@pytest.mark.parametrize("operand", ["n::numeric(6,2)", "CAST(n AS numeric(6,2))", "(n + 0)::numeric(6,2)"])
def test_a_cast_that_postgresql_may_have_forgotten_prevents_a_new_scale(store, operand):  # noqa: F811
    """PostgreSQL drops the first two casts, and then does not round 0.004."""
    with store.transaction(force_rollback=True):
        store.execute(f"CREATE TABLE t (n numeric(6,2) CONSTRAINT c CHECK ({operand} <= 0))")
        got = answer(store, "ALTER TABLE t ALTER n TYPE numeric(8,3)")
        assert got.sqlstate == "0A000" and '"c"' in got.message
