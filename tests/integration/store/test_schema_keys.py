"""A key of the postgresql dialect compares and cascades as in PostgreSQL, or cannot be created."""
import itertools

import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

# Two spellings of one value.
EXACT = {"numeric": ("1.0", "1.00"), "numeric(5,2)[]": ("{1.0,-0}", "{1.00,0}"), "float8": ("0", "-0"), "char(3)": ("a", "a "),
         "char(3)[]": ("{a}", '{"a "}'), "int[]": ("{1}", "{ 01}"), "inet": ("10.0.0.1", "10.0.0.1/32"), "bytea": ("a", "\\x61"),
         "timestamptz": ("2024-01-01 08:00+08", "2024-01-01 00:00Z"), "timestamptz[]": ('{"2024-01-01 08:00+08"}', '{"2024-01-01 00:00Z"}'),
         "time": ("1:00", "01:00:00.0"), "boolean": ("t", "yes"), "macaddr": ("0800.2B01.0203", "08:00:2b:01:02:03")}
INEXACT = {"interval": ("1 day", "24:00:00"), "jsonb": ("1.0", "1.00"), "bpchar": ("a", "a "), "numeric[]": ("{1.0}", "{1.00}"),
           "float8[]": ("{0}", "{-0}"), "real[]": ("{0}", "{-0}"), "interval[]": ('{"1 day"}', "{24:00:00}"), "jsonb[]": ("{1.0}", "{1.00}"),
           "bpchar[]": ("{a}", '{"a "}')}
KEYS = ["CREATE TABLE k (v {0} PRIMARY KEY)", "CREATE TABLE k (n int DEFAULT 1, v {0}, UNIQUE (n, v))",
        "CREATE TABLE k (n int); ALTER TABLE k ADD v {0} UNIQUE", "CREATE TABLE k (v {0}); ALTER TABLE k ADD PRIMARY KEY (v)",
        "CREATE TABLE k (v {0}); CREATE UNIQUE INDEX ON k (v)", "CREATE TABLE k (v {0}); CREATE UNIQUE INDEX IF NOT EXISTS i ON k (v)",
        "CREATE TABLE k (v text UNIQUE); ALTER TABLE k ALTER v TYPE {0} USING v::{0}",
        "CREATE TABLE k (v text); CREATE UNIQUE INDEX ON k (v); ALTER TABLE k ALTER v TYPE {0} USING v::{0}"]
EXPRESSION_KEY = "CREATE TABLE k (v {0}); CREATE UNIQUE INDEX ON k (coalesce(v, v))"


def outcome(connection, sql):
    answer(connection, "BEGIN")
    got = answer(connection, sql)
    answer(connection, "ROLLBACK")
    return got.sqlstate or got.rows


@pytest.mark.parametrize("kind", EXACT)
def test_equal_values_are_one_key(store, reference, kind):  # noqa: F811
    for key in KEYS:
        sql = key.format(kind) + "; INSERT INTO k (v) VALUES ('{}'), ('{}')".format(*EXACT[kind])
        assert [outcome(c, sql) for c in (store, reference)] == ["23505"] * 2, sql


@pytest.mark.parametrize("kind", INEXACT)
def test_a_key_is_refused_if_equal_values_are_stored_differently(store, reference, kind):  # noqa: F811
    for key in (*KEYS, EXPRESSION_KEY):
        sql = key.format(kind) + "; INSERT INTO k (v) VALUES ('{}'), ('{}')".format(*INEXACT[kind])
        assert [outcome(c, sql) for c in (store, reference)] == ["0A000", "23505"], sql
    assert outcome(store, f"CREATE TABLE k (v {kind}); CREATE INDEX ON k (v)") == []


def test_existing_keys_keep_working(store):  # noqa: F811
    """The sqlite dialect still creates what release 0.5.0 accepted in both."""
    schema = """CREATE TABLE IF NOT EXISTS k (v interval PRIMARY KEY, j jsonb, name text UNIQUE, at timestamp UNIQUE);
        CREATE UNIQUE INDEX IF NOT EXISTS k_j ON k (j);
        CREATE TABLE IF NOT EXISTS r (v interval REFERENCES k, name varchar(3) REFERENCES k (name) ON UPDATE CASCADE,
                                      at timestamp DEFAULT CURRENT_TIMESTAMP REFERENCES k (at) ON DELETE SET DEFAULT);"""
    older = f"SET LOCAL mha.dialect = sqlite; {schema} SET LOCAL mha.dialect = postgresql;"
    assert outcome(store, older + schema + """ALTER TABLE k ADD IF NOT EXISTS j jsonb UNIQUE, ADD n int UNIQUE; ALTER TABLE r ADD n int UNIQUE;
        INSERT INTO k (v, name) VALUES ('1 day', 'a'); INSERT INTO r VALUES ('1 day', 'a', NULL); UPDATE k SET name = 'b';
        SELECT name FROM r""") == [[b"b"]]
    assert outcome(store, older + "CREATE TABLE other (v interval REFERENCES k)") == "0A000"


# Types that can refer to each other, with a key that fits all of them and keys that fit only some.
FAMILIES = [(["smallint", "int", "bigint", "numeric", "numeric(12,2)", "numeric(12,0)", "numeric(4,2)"], "1", ["2", "-32769", "2147483648", "2.25"]),
            (["text", "varchar", "varchar(2)", "varchar(4)", "char(2)", "char(4)"], "a", ["b", "abcd", "ab  ", "abcde"]),
            (["timestamp", "timestamp(0)", "timestamp(3)"], "2024-01-01", ["2024-01-02", "2024-01-02 00:00:00.5"])]
CASCADES = ["CREATE TABLE k (v {parent} PRIMARY KEY); CREATE TABLE r (v {child} REFERENCES k ON UPDATE CASCADE)",
            "CREATE TABLE k (v {parent} PRIMARY KEY); CREATE TABLE r (v {child}); ALTER TABLE r ADD FOREIGN KEY (v) REFERENCES k ON UPDATE CASCADE",
            "CREATE TABLE k (v {child} PRIMARY KEY); CREATE TABLE r (v {child} REFERENCES k ON UPDATE CASCADE); ALTER TABLE k ALTER v TYPE {parent}",
            "CREATE TABLE k (v {parent} PRIMARY KEY); CREATE TABLE r (v {parent} REFERENCES k ON UPDATE CASCADE); ALTER TABLE r ALTER v TYPE {child}"]
MUST_WORK = {*itertools.product(["smallint", "int", "bigint"], repeat=2),
             *itertools.product(["text", "varchar", "varchar(2)", "varchar(4)"], repeat=2)}


@pytest.mark.parametrize("kinds, first, keys", FAMILIES, ids=[family[0][0] for family in FAMILIES])
def test_a_cascade_stores_what_postgresql_stores(store, reference, kinds, first, keys):  # noqa: F811
    for (parent, child), schema in itertools.product(itertools.product(kinds, repeat=2), CASCADES):
        schema = schema.format(parent=parent, child=child)
        if outcome(store, schema) in ("0A000", "42804"):
            assert parent != child and (parent, child) not in MUST_WORK, schema
            continue
        for key in keys:
            sql = f"{schema}; INSERT INTO k VALUES ('{first}'); INSERT INTO r VALUES ('{first}'); UPDATE k SET v = '{key}'; "
            sql += "SELECT v::float8 FROM r" if child == "numeric" else "SELECT v FROM r"  # it keeps no trailing zeros
            expected = outcome(reference, sql)
            if (child, key, expected) == ("varchar(2)", "ab  ", "23503"):  # PostgreSQL cuts the blanks, and then misses the key
                expected = "22001"
            assert outcome(store, sql) == expected, sql


@pytest.mark.parametrize("change", ["", "ALTER TABLE r RENAME v TO w", "ALTER TABLE r ALTER v TYPE bigint", "ALTER TABLE r DROP n",
                                    "ALTER TABLE r DROP v", "ALTER TABLE r DROP CONSTRAINT r_v_fkey, ALTER v TYPE text"])
def test_the_range_of_a_cascade_is_hidden_and_follows_its_column(store, reference, change):  # noqa: F811
    schema = f"""CREATE TABLE k (v bigserial PRIMARY KEY); INSERT INTO k VALUES (1); CREATE TABLE other (n int PRIMARY KEY);
        CREATE TABLE r (n smallint REFERENCES other ON UPDATE CASCADE, v int REFERENCES k ON UPDATE CASCADE); INSERT INTO r VALUES (NULL, 1);
        {change};"""
    for sql in ("UPDATE k SET v = 3000000000; SELECT * FROM r", "SELECT conname::text FROM pg_constraint WHERE connamespace = 2200"):
        assert outcome(store, schema + sql) == outcome(reference, schema + sql), sql


@pytest.mark.parametrize("kind, default", [("timestamp", "localtimestamp"), ("date", "current_date"), ("timestamptz", "now()")])
@pytest.mark.parametrize("schema", [
    "CREATE TABLE r (v {0} DEFAULT {1} REFERENCES k ON DELETE SET DEFAULT)", "CREATE TABLE r (v {0} REFERENCES k ON UPDATE SET DEFAULT DEFAULT {1})",
    "CREATE TABLE r (v {0} DEFAULT {1}); ALTER TABLE r ADD FOREIGN KEY (v) REFERENCES k ON DELETE SET DEFAULT",
    "CREATE TABLE r (v {0} REFERENCES k ON DELETE SET DEFAULT); ALTER TABLE r ALTER v SET DEFAULT {1}"], ids=["first", "last", "add", "set"])
def test_set_default_needs_a_constant(store, reference, schema, kind, default):  # noqa: F811
    parent = f"SET LOCAL TIME ZONE 'Asia/Shanghai'; CREATE TABLE k (v {kind} PRIMARY KEY); INSERT INTO k VALUES ('2000-01-01'), ('2024-01-01');"
    assert outcome(store, parent + schema.format(kind, default)) == "0A000"
    change = "UPDATE k SET v = '2025-01-01'" if "ON UPDATE" in schema else "DELETE FROM k"
    sql = parent + schema.format(kind, f"'2000-01-01'::{kind}") + f"; INSERT INTO r VALUES ('2024-01-01'); {change} WHERE v > '2001-01-01';"
    sql += "SELECT v::date FROM r"
    assert outcome(store, sql) == outcome(reference, sql) == [[b"2000-01-01"]]


@pytest.mark.parametrize("dialect, sql", [("postgresql", "INSERT INTO node VALUES (2, 9) ON CONFLICT (id) DO UPDATE SET id = 3"),
                                          ("sqlite", "INSERT INTO node VALUES (2, 9) ON CONFLICT (id) DO UPDATE SET id = 3"),
                                          ("sqlite", "REPLACE INTO node VALUES (2, 9)")])
def test_a_new_row_needs_its_parent_also_beside_set_null(store, dialect, sql):  # noqa: F811
    schema = f"""SET LOCAL mha.dialect = {dialect};
        CREATE TABLE node (id int PRIMARY KEY, up int REFERENCES node ON UPDATE SET NULL ON DELETE SET NULL);"""
    assert outcome(store, schema + sql) == "23503"
    assert outcome(store, schema + "INSERT INTO node VALUES (9, NULL), (1, 9); DELETE FROM node WHERE id = 9; SELECT * FROM node") == [[b"1", None]]


@pytest.mark.parametrize("columns", ["_rowid_ int)", "n int) WITHOUT ROWID"])
def test_a_delete_that_would_miss_cascaded_rows_is_refused(store, columns):  # noqa: F811
    schema = f"""SET LOCAL mha.dialect = sqlite; CREATE TABLE node (id int PRIMARY KEY, up int REFERENCES node ON DELETE CASCADE, {columns};
        SET LOCAL mha.dialect = postgresql; INSERT INTO node VALUES (1, NULL), (2, 1);"""
    assert outcome(store, schema + "DELETE FROM node RETURNING id") == "0A000"
    assert outcome(store, schema + "DELETE FROM node WHERE id = 1; SELECT count(*) FROM node") == [[b"0"]]


def test_an_upsert_cannot_move_a_row_to_the_key_of_a_later_one(store, reference):  # noqa: F811
    sql = "CREATE TABLE k (id int PRIMARY KEY); INSERT INTO k VALUES (1); INSERT INTO k VALUES {} ON CONFLICT (id) DO UPDATE SET id = {} RETURNING id"
    assert [outcome(c, sql.format("(1), (2)", "2")) for c in (store, reference)] == ["0A000", "21000"]
    for rows, value in ("(1)", "2"), ("(1), (2)", "excluded.id"):
        assert outcome(store, sql.format(rows, value)) == outcome(reference, sql.format(rows, value))


@pytest.mark.parametrize("rows", ["('a'), ('A')", "('a'), ('b')"])
def test_an_upsert_finds_a_repeated_key_in_a_generated_column(store, reference, rows):  # noqa: F811
    sql = f"""CREATE TABLE k (name text, n int DEFAULT 1, key text GENERATED ALWAYS AS (lower(name) || n::text) STORED UNIQUE);
        INSERT INTO k (name) VALUES ('B'); INSERT INTO k (name) VALUES {rows} ON CONFLICT (key) DO UPDATE SET name = excluded.name RETURNING *"""
    assert outcome(store, sql) == outcome(reference, sql)
    assert outcome(store, sql.replace("excluded.name", "'a'")) == "0A000"


def test_a_constant_key_is_no_column(store):  # noqa: F811
    sql = "CREATE TABLE k (name text); CREATE UNIQUE INDEX ON k (({})); INSERT INTO k VALUES ('a'), ('b')"
    assert [outcome(store, sql.format(key)) for key in ("'name'::text", "lower('name')", "true", "1")] == ["0A000", "23505", "23505", "23505"]


@pytest.mark.parametrize("action", ["ON UPDATE CASCADE", "ON DELETE SET NULL", "ON DELETE CASCADE"])
def test_no_action_can_set_a_generated_column(store, reference, action):  # noqa: F811
    sql = f"CREATE TABLE k (id int PRIMARY KEY); CREATE TABLE r (n int, v int GENERATED ALWAYS AS (n + 1) STORED REFERENCES k {action})"
    assert outcome(store, sql) == outcome(reference, sql)


@pytest.mark.parametrize("second", [", FOREIGN KEY (v) REFERENCES k {})", "); ALTER TABLE r ADD FOREIGN KEY (v) REFERENCES k {}"],
                         ids=["create", "add"])
@pytest.mark.parametrize("event, change", [("DELETE", "DELETE FROM k"), ("UPDATE", "UPDATE k SET v = 2")])
def test_two_foreign_keys_of_a_column_cannot_act_differently(store, reference, second, event, change):  # noqa: F811
    schema = f"CREATE TABLE k (v int PRIMARY KEY); CREATE TABLE r (v int REFERENCES k ON {event} CASCADE" + second
    assert outcome(store, schema.format(f"ON {event} SET NULL")) == "0A000"
    sql = schema.format(f"ON {event} CASCADE") + f"; INSERT INTO k VALUES (1); INSERT INTO r VALUES (1); {change}; SELECT * FROM r"
    assert outcome(store, sql) == outcome(reference, sql) == ([] if event == "DELETE" else [[b"2"]])
