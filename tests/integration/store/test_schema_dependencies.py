"""A change to a column affects what uses that column, and not what merely contains its name as another kind of word."""
import contextlib
import sqlite3

import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

# Keywords, functions, types, collations and the table's name, of the statements below or of their translations.
WORDS = ("desc end case when and or not null is in like glob escape between collate nocase binary cast as text integer where length lower "
         "coalesce min max iif substr instr pool x e").split()
COLUMNS = ", ".join(f'"{word}" int' for word in WORDS)
POSTGRESQL = f"""
CREATE TABLE pool (name text CHECK (length(name) > 0), rev int, net cidr CHECK (net <<= '10.0.0.0/8'), raw bytea CHECK (raw <> '\\x00'),
    stray int CHECK (rev <> 7), pair int CHECK (pair < rev), {COLUMNS}, twice int GENERATED ALWAYS AS (coalesce(rev, 0)) STORED,
    CHECK (CASE WHEN rev IS NULL THEN name LIKE 'a%' ELSE rev + 1 NOT BETWEEN 10 AND 12 OR rev IN (11) END),
    CHECK (left(name, rev) <> 'no'), CHECK (CAST(rev AS text) <> '13'), CHECK (name <> E'\\t'),
    CHECK ("length" < 5), CHECK ("end" > "desc"), UNIQUE ("min", rev));
CREATE UNIQUE INDEX by_rev ON pool (name, rev DESC);
CREATE UNIQUE INDEX by_lower ON pool (lower(name)) WHERE rev IS NOT NULL AND rev > 20;
CREATE INDEX by_desc ON pool ("desc" DESC);
CREATE INDEX by_max ON pool (rev) WHERE "max" > 0;
CREATE INDEX by_substr ON pool (substr(name, "substr"));
CREATE VIEW names AS SELECT lower(name) AS "desc", "lower" FROM pool;
CREATE TABLE volume (name text, rev int, FOREIGN KEY (name, rev) REFERENCES pool (name, rev));
INSERT INTO pool (name, rev) VALUES ('a', 1), ('b', 30)
"""
CATALOG = ["""SELECT conname::text, attname::text FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
              WHERE connamespace = 2200 ORDER BY 1, 2""",
           "SELECT indexname::text FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1", "SELECT * FROM names ORDER BY 1"]
ROWS = [f"INSERT INTO pool (name, rev) VALUES {row}"
        for row in ("('a', 1)", "('', 2)", "('c', 7)", "('c', 9)", "('not', 2)", "('c', 13)", "('B', 31)", "('c', NULL)", "('c', 2)")]
ROWS += ["INSERT INTO pool (name, net) VALUES ('a', '8.8.8.0/24')", "INSERT INTO pool (name, raw) VALUES ('a', '\\x00')",
         "INSERT INTO volume VALUES ('none', 1)"]


def outcomes(connection, statements):
    """Each statement's error code and rows."""
    found = []
    for sql in statements:
        answer(connection, "SAVEPOINT one")
        got = answer(connection, sql)
        found.append((sql, got.sqlstate, got.rows))
        answer(connection, "ROLLBACK TO one" if got.sqlstate else "RELEASE one")
    return found


@pytest.mark.parametrize("change", ['DROP "{}"', 'DROP "{}" CASCADE', 'RENAME "{}" TO other'])
def test_checks_and_indexes_fare_as_in_postgresql(store, reference, change):  # noqa: F811
    with store.transaction(force_rollback=True), reference.transaction(force_rollback=True):
        for c in store, reference:
            assert answer(c, POSTGRESQL).message is None
        for column in [*WORDS, "stray", "pair", "net", "twice"]:
            statements = ["ALTER TABLE pool " + change.format(column), *CATALOG, *ROWS]
            with store.transaction(force_rollback=True), reference.transaction(force_rollback=True):
                assert outcomes(store, statements) == outcomes(reference, statements)


def test_an_unused_column_can_change_its_type(store):  # noqa: F811
    with store.transaction(force_rollback=True):
        store.execute(POSTGRESQL)
        store.execute('ALTER TABLE pool ALTER "case" TYPE text, ALTER "coalesce" TYPE text, ALTER "where" TYPE text')
        assert answer(store, 'ALTER TABLE pool ALTER "max" TYPE text').sqlstate == "0A000"


@pytest.mark.parametrize("creator", ["sqlite", "postgresql"])
@pytest.mark.parametrize("changer", ["sqlite", "postgresql"])
def test_a_check_on_another_column_outlives_the_column_that_declared_it(store, creator, changer):  # noqa: F811
    with store.transaction(force_rollback=True):
        store.execute(f"SET LOCAL mha.dialect = '{creator}'")
        store.execute("CREATE TABLE pool (y int, x int CHECK (y > 0) CHECK (x < 9))")
        store.execute(f"SET LOCAL mha.dialect = '{changer}'")
        store.execute("ALTER TABLE pool DROP COLUMN x")
        store.execute("INSERT INTO pool VALUES (10)")
        assert answer(store, "INSERT INTO pool VALUES (0)").sqlstate == "23514"


# In SQLite's notation a column needs no quotes, even if it is called like a keyword.
EXPRESSIONS = """
CASE WHEN a THEN b ELSE 0 END
CASE end WHEN a THEN end END
CASE WHEN a NOT NULL THEN NULL END + desc
a NOT LIKE b ESCAPE 'x' AND a GLOB 'end' OR b NOT GLOB (a)
like LIKE a AND NOT glob
like(a, b) AND "length"(a) AND lower (b)
CAST(a AS unsigned integer) + CAST(text AS varchar(5))
a COLLATE nocase LIKE b COLLATE "binary"
a <> x'00' AND a IS NOT DISTINCT FROM length
a ISNULL LIKE [lower] + `X` + 1. + 0x1e + binary
a IN (1) GLOB asc /* desc */ + "b"
""".strip().splitlines()
NAMES = "a b end desc asc like glob length lower cast text integer varchar nocase binary x pool escape as not".split()
TABLE = "CREATE TABLE pool (" + ", ".join(f'"{name}"' for name in NAMES) + "{})"
OBJECTS = ([TABLE.format(f", CONSTRAINT sought CHECK ({e})") for e in EXPRESSIONS]
           + [TABLE.format("") + f"; CREATE INDEX sought ON pool {keys}"
              for keys in [*(f"({e} DESC) WHERE {e}" for e in EXPRESSIONS), "(desc, asc ASC)", "('a' COLLATE nocase, ('b') DESC, 'x' || end)"]]
           + [TABLE.format("") + f"; CREATE TABLE log (a, text, x); CREATE TRIGGER sought {body}; END"
              for body in ("AFTER UPDATE OF b ON pool WHEN length(new.desc) BEGIN INSERT INTO log (a, text) VALUES (old.lower, x'00')",
                           "AFTER INSERT ON log BEGIN INSERT INTO pool (glob) VALUES (new.a); UPDATE pool SET x = new.text WHERE like")])


def used_columns(schema):
    """SQLite itself renames every use of a column."""
    used = []
    for name in NAMES:
        with contextlib.closing(sqlite3.connect(":memory:")) as db:
            db.executescript(f'{schema}; ALTER TABLE pool RENAME "{name}" TO renamed')
            text, = db.execute("SELECT substr(sql, instr(sql, 'sought')) FROM sqlite_master WHERE instr(sql, 'sought')").fetchone()
            used += [name] if "renamed" in text else []
    return used


@pytest.mark.parametrize("dialect", ["sqlite", "postgresql"])
def test_an_object_in_sqlites_notation_goes_only_with_a_column_that_it_uses(store, dialect):  # noqa: F811
    for schema in OBJECTS:
        fatal = []
        with store.transaction(force_rollback=True):
            store.execute("SET LOCAL mha.dialect = 'sqlite'; SET LOCAL mha.verbatim = on")
            store.execute(schema)
            store.execute(f"SET LOCAL mha.verbatim = off; SET LOCAL mha.dialect = '{dialect}'")
            for name in NAMES:
                with store.transaction(force_rollback=True):
                    store.execute(f'ALTER TABLE pool DROP COLUMN "{name}" CASCADE')
                    fatal += [] if store.execute("SELECT 1 FROM sqlite_master WHERE sql LIKE '%sought%'").fetchall() else [name]
        assert fatal == used_columns(schema), schema


def test_a_trigger_stops_only_the_drop_of_a_column_that_it_uses(node):  # noqa: F811
    with node.pg3() as c, c.transaction(force_rollback=True):
        c.execute("""CREATE TABLE pool (id, name, size, "end"); CREATE TABLE log (name); CREATE VIEW sizes AS SELECT size FROM pool;
                     CREATE TRIGGER added AFTER INSERT ON pool BEGIN INSERT INTO log (name) VALUES (new.id); END;
                     CREATE TRIGGER sized INSTEAD OF INSERT ON sizes BEGIN INSERT INTO pool (size) VALUES (new.size); END""")
        found = outcomes(c, ['ALTER TABLE pool DROP name, DROP "end"', "ALTER TABLE pool DROP id RESTRICT", "ALTER TABLE pool DROP size CASCADE",
                             "INSERT INTO pool VALUES (5)", "SELECT * FROM log"])
        assert [sqlstate for _, sqlstate, _ in found] == [None, "2BP01", None, None, None]
        assert found[-1][2] == [[b"5"]]


def test_a_column_stays_if_the_triggers_that_use_it_cannot_be_found(node):  # noqa: F811
    with node.pg3() as c, c.transaction(force_rollback=True):
        c.execute("""CREATE TABLE pool (id, name); CREATE TABLE log (what);
                     CREATE TRIGGER added AFTER INSERT ON pool BEGIN INSERT INTO log SELECT "name" FROM pool; END; DROP TABLE log""")
        refusal = answer(c, "ALTER TABLE pool DROP name CASCADE")
        assert refusal.sqlstate == "55000" and "trigger added" in refusal.message


def test_cascade_drops_only_the_foreign_keys_that_lose_their_key(node):  # noqa: F811
    with node.pg3() as c, c.transaction(force_rollback=True):
        c.execute("""CREATE TABLE pool (id, name, desc, spare, n CONSTRAINT one UNIQUE); CREATE UNIQUE INDEX by_desc ON pool (desc);
                     CREATE UNIQUE INDEX by_id ON pool (id);
                     CREATE TABLE volume (early REFERENCES pool (name), a REFERENCES pool (desc), b REFERENCES pool (id), c REFERENCES pool (n))""")
        c.execute("ALTER TABLE pool DROP spare CASCADE; DROP INDEX by_id CASCADE; ALTER TABLE pool DROP CONSTRAINT one CASCADE")
        assert answer(c, """SELECT "from" FROM pragma_foreign_key_list('volume') ORDER BY 1""").rows == [[b"a"], [b"early"]]


def test_a_missing_object_has_no_privileges(store, reference):  # noqa: F811
    calls = ["schema_privilege({}, 'USAGE')", "sequence_privilege({}, 'USAGE')", "table_privilege({}, 'SELECT')"]
    statements = [call.format(missing) for call in calls for missing in ("'missing'", "99999::oid")]
    statements += ["function_privilege('missing()', 'EXECUTE')", "function_privilege(99999::oid, 'EXECUTE')", "schema_privilege('public', 'USAGE')",
                   "schema_privilege(2200::oid, 'USAGE')", "sequence_privilege('k_id_seq', 'USAGE')", "column_privilege('missing', 'id', 'SELECT')"]
    statements += [f"column_privilege({user}'k', {column}, 'SELECT')" for user in ("", "current_user, ")
                   for column in ("'id'", "'missing'", "1::int2", "9::int2")]
    statements = ["CREATE TABLE k (id serial)", *("SELECT has_" + call for call in statements)]
    with store.transaction(force_rollback=True), reference.transaction(force_rollback=True):
        assert outcomes(store, statements) == outcomes(reference, statements)


@pytest.mark.parametrize("change", ["DROP n", "DROP n CASCADE", "ALTER n TYPE bigint"])
def test_a_generated_column_depends_on_its_columns(store, reference, change):  # noqa: F811
    statements = ["""CREATE TABLE k (id int, n int, twice int GENERATED ALWAYS AS (n * 2) STORED UNIQUE, other int GENERATED ALWAYS AS (id) STORED);
                     CREATE VIEW v AS SELECT twice FROM k; CREATE TABLE r (n int REFERENCES k (twice)); INSERT INTO k VALUES (1, 2)""",
                  "ALTER TABLE k " + change, "SELECT * FROM k", "SELECT * FROM v", "INSERT INTO r VALUES (9)"]
    with store.transaction(force_rollback=True), reference.transaction(force_rollback=True):
        assert outcomes(store, statements) == outcomes(reference, statements)
