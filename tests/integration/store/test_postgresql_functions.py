"""Our own arithmetic, parsers and searches at the places where they change their method. A real PostgreSQL is the reference."""
import json
import math
import random
import struct

import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, run_on_both, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED


@pytest.fixture
def rng():
    return random.Random(1)


@pytest.fixture
def agree(store, reference):  # noqa: F811
    """Compare expressions of the text columns a and b over pairs of values."""
    def check(pairs, *expressions):
        rows = ", ".join("(%d, %s)" % (i, ", ".join("'%s'" % str(text).replace("'", "''") for text in pair)) for i, pair in enumerate(pairs))
        run_on_both(store, reference, f"DROP TABLE IF EXISTS pair; CREATE TABLE pair (id int, a text, b text); INSERT INTO pair VALUES {rows}")
        for expression in expressions:
            ours, theirs = (answer(c, f"SELECT a, b, {expression} FROM pair ORDER BY id") for c in (store, reference))
            assert (ours.message, theirs.message) == (None, None), expression
            assert [(x, y) for x, y in zip(ours.rows, theirs.rows, strict=True) if x != y][:3] == [], expression
    return check


def some_decimal(rng):
    """Runs of nines and zeros make carries, and wrong estimates in a division."""
    def digits():
        return "".join(rng.choices(rng.choice(["0123456789", "9", "09", "0001", "459"]), k=rng.choice([0, 1, 2, 8, 9, 10, 17, 18, 19, 27, 28, 60])))
    return f"{rng.choice(['', '-'])}{rng.choice('0159')}{digits()}.{digits()}"


def test_arithmetic_on_numerics(agree, rng):
    pairs = [(some_decimal(rng), some_decimal(rng)) for _ in range(600)]
    pairs += [(a, sign + a.lstrip("-")) for a, _ in pairs[:20] for sign in "+-"]
    pairs += [("9" * 499 + "." + "9" * 500,) * 2, ("9" * 1000, "0." + "0" * 400 + "7")]
    agree(pairs[:-1], *(f"a::numeric {op} b::numeric" for op in "+-*"), *(f"{f}(a::numeric)" for f in ("floor", "ceil")),
          *(f"{f}(a::numeric, id % 40 - 20)" for f in ("round", "trunc")), "sum(a::numeric) OVER (ORDER BY id)",
          "avg(a::numeric) OVER (PARTITION BY id / 3)", "round(sum(a::numeric) OVER (ORDER BY id ROWS 2 PRECEDING), 70)")
    agree(pairs, *(f"a::numeric {op} nullif(b::numeric, 0)" for op in "/%"))


def test_a_numeric_column_keeps_its_digits(store, reference):  # noqa: F811
    run_on_both(store, reference, """DROP TABLE IF EXISTS wide;
        CREATE TABLE wide (id serial, a numeric(4, 2), b numeric(22, 2), c numeric(15, 15), d numeric(30, 20));
        INSERT INTO wide (a, b, c, d) VALUES (99.99, 9999999999999.99, 0.999999999999999, 1e-20), (-0.01, 10000000000000.1, -1e-15, 0.1),
        (0, 9007199254740993, 0, 7), (0.29, -9223372036854775807, 0.57, -1234567890.12345)""")
    assert answer(store, "SELECT * FROM wide ORDER BY id") == answer(reference, "SELECT * FROM wide ORDER BY id")


def test_sums_beyond_64_bits(agree, rng):
    pairs = [(rng.choice([2**63 - 1, -2**63, 1, -1, 0, 2**62]), "") for _ in range(200)]
    agree(pairs, *(f"{f}(a::bigint) OVER (ORDER BY id {frame})" for f in ("sum", "avg")
                   for frame in ("", "ROWS 3 PRECEDING", "ROWS BETWEEN 1 FOLLOWING AND 1 FOLLOWING")))


def test_floats_have_the_shortest_digits(agree, rng):
    """The known difference for a few powers of two, such as 2^-24, is in docs/sql-dialects.md."""
    doubles = [rng.uniform(-1, 1) * 10.0**rng.randint(-14, 19) for _ in range(1500)] + [round(rng.uniform(0, 1000), 2) for _ in range(200)]
    for edge in [2.0**n for n in range(-40, 60) if n != -24] + [10.0**n for n in range(-14, 19)]:
        doubles += [math.nextafter(edge, 0), edge, math.nextafter(edge, math.inf)]
    doubles += [n / 2**k for k in range(1, 24) for n in (1, 2**50 + 1, 2**23 + 1)]  # ties in the last digit
    singles = [struct.unpack("f", struct.pack("f", x))[0] for x in doubles]
    agree(zip(doubles, singles), "a::float8", "b::real", "a::float8::numeric", "b::real::numeric")


def some_document(rng, depth=0):
    kind = rng.randrange(3 if depth > 2 else 6)
    if kind < 3:
        return rng.choice(["1", "1.0", "10", "1e1", "0", "-0", "-0.0", "0.50", "true", "null", '"a"', r'"\u0061"', r'"a\"b"', '""', '"é"'])
    space, count = rng.choice([" ", " ", ""]), rng.randrange(5)
    if kind == 3:
        return "[" + f",{space}".join(some_document(rng, depth + 1) for _ in range(count)) + "]"
    keys = rng.choices(["", "a", "b", "aa", r"\u0062", r"a\"b"], k=count)
    return "{" + f",{space}".join(f'"{key}":{space}{some_document(rng, depth + 1)}' for key in keys) + "}"


def some_part(rng, value):
    if isinstance(value, dict):
        return {key: some_part(rng, item) for key, item in value.items() if rng.random() < 0.7}
    return [some_part(rng, item) for item in rng.choices(value, k=len(value))] if isinstance(value, list) else value


def test_documents(agree, rng):
    documents = [some_document(rng) for _ in range(700)]
    pairs = [(a, json.dumps(some_part(rng, json.loads(a))) if rng.random() < 0.6 else some_document(rng, 2)) for a in documents]
    agree(pairs, "a::jsonb", "a::jsonb::text::jsonb", "a::jsonb @> b::jsonb", "a::jsonb <@ b::jsonb", "a::jsonb = b::jsonb",
          "a::jsonb || b::jsonb", "a::json -> 'b'",
          "a::jsonb ->> 'a\"b'", "a::jsonb::json #> '{b,a}'", "a::jsonb #>> '{1,a}'", "a::jsonb ? 'a'", "a::jsonb ?& '{a,b,a,NULL}'",
          "a::jsonb ?| ARRAY['a\"b', '']", "a::jsonb ?& '{}'", "a::jsonb ?| '{}'", "('[]' || a::jsonb) - ARRAY['a', 'a\"b']",
          "('{}' || a::jsonb) - ARRAY['b', '']", "jsonb_array_length('[]' || a::jsonb)")


def test_documents_are_equal_whatever_zeros_end_their_numbers(agree):
    values = ["1", "1.0", "1.00", "10", "10.0", "1.01", "1.010", "0", "0.0", '"1.0"', '"1"', r'"\" 1.0"', r'"\" 1"', r'"\\"', r'"\/"', '"/"']
    pairs = [(layout % (a, a), layout % (a, b)) for layout in ("[%s, %s]", '{"a": %s, "1.0": [%s]}', '{"b": %s, "a": %s}')
             for a in values for b in values]
    agree(pairs, "a::jsonb = b::jsonb", "a::jsonb @> b::jsonb", "b::jsonb", "count(*) OVER (PARTITION BY b::jsonb)")


@pytest.mark.parametrize("text", ["01", "-", "1.", "[1, ]", '{"a": 1, }', '{"a": }', "[1, 2", "[1]]", "truee", '"a', "1.2.3", "1/2", ""])
def test_what_only_looks_canonical_is_refused(store, text):  # noqa: F811
    assert answer(store, f"SELECT '{text}'::jsonb").sqlstate == "22P02"


@pytest.mark.parametrize("kind, items", [
    ("text", ["a", '"a b"', '""', '"NULL"', "NULL", r'"\\\""', r"a\,", " a  b "]), ("int", ["1", "2", "10", "-1", "NULL"]),
    ("numeric", ["1", "1.0", "10", "-0.5", "NULL"]), ("interval", ["1 day", "24:00:00", "1 mon", "30 days", "1 s"])])
def test_arrays_as_sets(agree, rng, kind, items):
    pairs = [["{" + ",".join(rng.choices(items, k=rng.randrange(most))) + "}" for most in (12, 4)] for _ in range(300)]
    agree(pairs, f"a::{kind}[]", *(f"a::{kind}[] {op} b::{kind}[]" for op in ("@>", "<@", "&&")))


def test_arrays_are_joined_and_counted(agree, rng):
    items = ["a", '"a"', '"a b"', '""', '"NULL"', '"null"', "NULL", "null", "nulls", r'"\\\""', r'"\a b"', r"a\,", " a", '"{,}"']
    pairs = [["{" + ",".join(rng.choices(items, k=rng.randrange(4))) + "}" for _ in range(2)] for _ in range(300)]
    agree(pairs, "a::text[] || b::text[]", "cardinality(a::text[])", "array_lower(a::text[], 1)", "array_upper(b::text[], 1)")


@pytest.mark.parametrize("kind", ["text", "varchar", "int", "bigint"])
def test_a_value_is_searched_in_an_array_column(store, reference, kind):  # noqa: F811
    run_on_both(store, reference, f"DROP TABLE IF EXISTS list; CREATE TABLE list (id serial, a {kind}[]);"
                "INSERT INTO list (a) VALUES ('{}'), (NULL), ('{NULL}'), ('{1}'), ('{11,NULL}'), ('{NULL,1}'), ('{2,11}')")
    if kind == "text":
        run_on_both(store, reference, """INSERT INTO list (a) VALUES ('{"NULL"}')""")
    for value in ("'1'", "NULL", f"1::{kind}", f"nullif(1, 1)::{kind}"):
        sql = f"SELECT {value} = ANY (a), {value} <> ALL (a) FROM list ORDER BY id"
        assert answer(store, sql) == answer(reference, sql), sql


def test_strings_and_patterns(agree, rng):
    alphabets = "aAzZ@[`{éÉ%", ["a", "Z", "é", "%", "%", "_", r"\%"]
    pairs = [["".join(rng.choices(letters, k=rng.randrange(7))) for letters in alphabets] for _ in range(700)]
    agree(pairs, "lower(a)", "upper(a)", "reverse(a)", "a LIKE b", "a ILIKE b", "repeat(a, id % 300)", "lpad(a, id % 600, b)", "rpad(a, id % 9, b)")


@pytest.mark.parametrize("operator", ["LIKE", "NOT LIKE", "ILIKE", "~", "!~*"])
def test_any_and_all_of_some_patterns(agree, operator):
    many = "'{" + ",".join(f"a{n}" for n in range(40)) + "}'"
    arrays = ["'{}'", "NULL::text[]", "'{NULL}'", "'{a%,NULL}'", """'{"a ",_b}'""", "ARRAY['a%', '%B', '[a]']", "ARRAY[b, 'b']", many]
    agree([(text, "a_") for text in ("", "a", "ab", "AB", "b", "[a]", "a39")],
          *(f"ARRAY[{', '.join(f'{left} {operator} {quantifier} ({array})' for array in arrays)}]"
            for left in ("a", "nullif(a, 'b')", "a::char(2)") for quantifier in ("ANY", "ALL")))


def test_a_regular_expression_has_one_answer_whichever_matcher_gives_it(agree):
    texts = ["a" * n + end for n in (0, 3, 30, 3000) for end in ("", "b", "cb")]
    agree([(text, pattern) for text in texts for pattern in ("^(a+)+b$", "(a|aa)*b", "a*a*a*c?b", "^a{3,}$", "[a-c]+b")], "a ~ b", "upper(a) ~* b")


def test_intervals_and_addresses_are_sorted(agree, rng):
    fields = (["", "1 year", "-2 years"], ["", "1 mon", "+12 mons", "-11 mons", "1 month"], ["", "1 day", "-30 days", "+360 days"],
              ["00:00:00", "24:00:00", "-00:00:00.5", "+720:00:00.000001", "-1:02:03", "99999999:59:59", "1:2", "3 s"])
    pairs = [(" ".join(filter(None, map(rng.choice, fields))),
              rng.choice(["10.0.0.%d", "10.%d.0.1", "::%d"]) % rng.randrange(12) + rng.choice(["", "/8", "/13", "/32"])) for _ in range(400)]
    agree(pairs, "a::interval", "rank() OVER (ORDER BY a::interval)", "rank() OVER (ORDER BY b::inet)")


def test_fractions_of_seconds(agree):
    pairs = [(f"{day} 23:59:59{fraction}", f"-1 days +25:00:01{fraction}") for day in ("0001-01-01", "2023-02-28", "2024-02-29")
             for fraction in ("", ".0", ".5", ".000001", ".999999", ".9999994", ".9999996", ".1234567891")]
    agree(pairs, "a::timestamp", "a::timestamptz", "to_json(a::timestamp)", "b::interval",
          "extract(second FROM a::timestamp)", "extract(epoch FROM b::interval)")


@pytest.mark.parametrize("kind", ["timestamp", "timestamptz"])
def test_a_protected_table_is_searched_for_the_exact_time(store, kind):  # noqa: F811
    """A condition that is tested first fails for the rows one second away."""
    store.execute(f"""SET mha.protect_tables = on; DROP TABLE IF EXISTS event; CREATE TABLE event (n int, at {kind}); CREATE INDEX ON event (at);
        INSERT INTO event SELECT n, '2024-01-01'::{kind} + n * interval '1 second' FROM generate_series(0, 2) n""")
    assert store.execute("SELECT n FROM event WHERE 1 / (extract(second FROM at)::int % 2) = 1 AND at = '2024-01-01 00:00:01'").fetchall() == [(1,)]


@pytest.mark.parametrize("kind", ["timestamp", "timestamptz", "timestamp(3)"])
def test_a_time_from_a_table_of_the_sqlite_dialect_is_found_in_a_protected_table(store, kind):  # noqa: F811
    for sql in ("SET mha.dialect = sqlite", "DROP TABLE IF EXISTS old", f"CREATE TABLE old (at {kind})",
                "INSERT INTO old VALUES ('2024-01-01' || 'T10:00:00.500Z')", "SET mha.dialect = postgresql", "SET mha.protect_tables = on",
                "DROP TABLE IF EXISTS event", f"CREATE TABLE event (n int PRIMARY KEY, at {kind})"):
        store.execute(sql)
    for write in ("INSERT INTO event SELECT 1, at FROM old", "INSERT INTO event SELECT 1, max(at) FROM old",
                  "INSERT INTO event VALUES (1, (SELECT at FROM old))", "INSERT INTO event VALUES (2, now()), (1, (SELECT at FROM old))",
                  f"INSERT INTO event SELECT 2, '2020-01-01'::{kind} UNION ALL SELECT 1, at FROM old",
                  "UPDATE event SET at = old.at FROM old", "UPDATE event SET (n, at) = (1, (SELECT at FROM old))",
                  "INSERT INTO event VALUES (0) ON CONFLICT (n) DO UPDATE SET at = (SELECT at FROM old)"):
        store.execute(f"DELETE FROM event; INSERT INTO event VALUES (0); {write}")
        assert store.execute("SELECT count(*) FROM event WHERE at = '2024-01-01 10:00:00.5'").fetchone() == (1,), write


@pytest.mark.parametrize("write", ["INSERT INTO event SELECT * FROM old", "UPDATE \"EVENT\" SET (n, at) = (SELECT * FROM old)"])
def test_a_time_that_a_trigger_does_not_convert_is_found_in_a_protected_table(store, write):  # noqa: F811
    count = "SELECT count(*) FROM event WHERE at = '2024-01-01 10:00:00+00'"
    for sql in ("DROP TABLE IF EXISTS event", "CREATE TABLE event (n int, at timestamptz)", "INSERT INTO event VALUES (0)",
                "SET mha.protect_tables = on", count, "SET mha.dialect = sqlite", "DROP TABLE IF EXISTS old",
                "CREATE TABLE old (n int, at timestamptz)", f"CREATE TRIGGER copy AFTER INSERT ON old BEGIN {write}; END",
                "INSERT INTO old VALUES (1, '2024-01-01' || 'T12:00:00+02:00')", "SET mha.dialect = postgresql"):
        store.execute(sql)
    assert store.execute(count).fetchone() == (1,)
    store.execute("SET mha.dialect = sqlite")
    store.execute("DROP TABLE old")


def test_an_update_converts_the_times_that_normalizing_keeps(store):  # noqa: F811
    for sql in ("DROP TABLE IF EXISTS event", "CREATE TABLE event (a timestamp, b timestamptz)", "SET mha.dialect = sqlite",
                "INSERT INTO event VALUES ('2024-01-01T10:00:00+02:00', '2024-01-01T10:00:00.123456789Z')",
                "SET mha.dialect = postgresql", "SET mha.protect_tables = on", "UPDATE event SET a = a, b = b"):
        store.execute(sql)
    assert store.execute("SELECT count(*) FROM event WHERE a = '2024-01-01 10:00' AND b = '2024-01-01 10:00:00.123457'").fetchone() == (1,)


@pytest.mark.parametrize("creator, protection", [("postgresql", "off"), ("sqlite", "on")])
def test_other_tables_may_hold_other_spellings(store, creator, protection):  # noqa: F811
    for sql in ("DROP TABLE IF EXISTS event", f"SET mha.dialect = {creator}", "CREATE TABLE event (at timestamptz)", "SET mha.dialect = sqlite",
                "INSERT INTO event VALUES ('2024-01-01' || 'T01:00:00+01'), ('2024-01-02' || 'T00:00Z'),"
                "('2023-01-01' || 'T00:00Z'), ('2025-01-01' || 'T00:00Z')",
                "SET mha.dialect = postgresql", "ALTER TABLE event ADD n int", f"SET mha.protect_tables = {protection}"):
        store.execute(sql)
    counts = {op: store.execute(f"SELECT count(*) FROM event WHERE at {op} '2024-01-01'").fetchone()[0] for op in ("=", "<>", "<", "<=", ">", ">=")}
    assert counts == {"=": 1, "<>": 3, "<": 1, "<=": 2, ">": 2, ">=": 3}
