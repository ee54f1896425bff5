"""A default, check, index, generated column or view means what its expression means in a query. A real PostgreSQL is the reference."""
import hashlib
import itertools
import random
import time

import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, run_on_both, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED


@pytest.fixture
def both(store, reference):  # noqa: F811
    """The store and PostgreSQL, each in a transaction that is rolled back."""
    run_on_both(store, reference, "BEGIN")
    yield store, reference
    run_on_both(store, reference, "ROLLBACK")


def attempt(connection, sql):
    """The answer, without an error's wording. The transaction goes on after an error."""
    answer(connection, "SAVEPOINT attempt")
    result = answer(connection, sql)
    answer(connection, "ROLLBACK TO attempt" if result.sqlstate else "RELEASE attempt")
    return result


def assert_same(both, script):
    for sql in script.strip().split(";\n"):
        ours, theirs = (attempt(c, sql.strip()) for c in both)
        assert ours._replace(message=None) == theirs._replace(message=None), (sql, ours.message, theirs.message)


def test_columns_may_be_qualified_by_their_table(both):
    run_on_both(*both, """
        CREATE TABLE "vms" (cpu int, ram int, twice int GENERATED ALWAYS AS (vms.cpu * 2) STORED, CONSTRAINT "has_cpu" CHECK ("vms"."cpu" > 0));
        ALTER TABLE vms ADD CHECK (public.vms.ram < 100);
        CREATE UNIQUE INDEX total ON vms (("vms"."cpu" + "vms"."ram")) WHERE "vms"."ram" > 1""")
    assert_same(both, """
        ALTER TABLE vms ADD CHECK (hosts.cpu > 0);
        ALTER TABLE vms ADD CHECK (vms.missing > 0);
        ALTER TABLE vms RENAME TO guests;
        ALTER TABLE guests ALTER ram SET NOT NULL;
        INSERT INTO guests VALUES (0, 5);
        INSERT INTO guests VALUES (1, 100);
        INSERT INTO guests VALUES (1, 5);
        INSERT INTO guests VALUES (2, 4);
        INSERT INTO guests VALUES (5, 1);
        SELECT * FROM guests ORDER BY cpu""")


SOURCE = """CREATE TABLE t (id int, s text, j jsonb, n numeric(8,2), f float8, a int[], ip inet, at timestamp, tz timestamptz)"""
ROWS = """
    (1, 'Ömer', '{"k": "Été", "n": 7, "tags": ["a"]}', 1.25, 0.5, '{1,2}', '10.0.0.9', '2024-03-10 01:30', '2024-03-10 01:30+00');
    (2, 'ÖMER ß İ', '{"k": 1.50, "n": -1}', -3, 3, '{}', '::1', '2024-12-31 23:59:59.999999', '2024-11-03 05:59+00');
    (3, 'a-b_c', '{"k": null, "n": "12"}', 0, -1e300, '{3,NULL}', '9.0.0.0/8', '0001-01-01', '1999-12-31 20:00-08');
    (4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)""".strip().split(";\n")
EXPRESSIONS = {
    "lower(s)": "text", "upper(s)": "text", "s ILIKE 'öm%'": "boolean", "s NOT ILIKE '%É%'": "boolean", "s LIKE s || '%'": "boolean",
    "s ~ '^[a-z_-]+$'": "boolean", "s ~* '^A\\-\\d*'": "boolean", "s !~ '\\s'": "boolean", "split_part(s, '-', 2)": "text", "md5(s)": "text",
    "lpad(reverse(s), 9, '*')": "text", "j ->> 'k'": "text", "lower(j ->> 'k')": "text", "(j ->> 'n')::int": "int", "j #>> '{tags,0}'": "text",
    "j ? 'tags'": "boolean", "j @> '{\"n\": 7}'": "boolean", "jsonb_typeof(j -> 'k')": "text", "(n * 1.1)::numeric(8,3)": "numeric(8,3)",
    "n / 3 > 0.4": "boolean", "f * 2": "float8", "round(f)": "float8", "a[1]": "int", "cardinality(a)": "int", "a && ARRAY[2, 3]": "boolean",
    "ip > '9.255.0.0'": "boolean", "ip << '::/0'": "boolean", "at + interval '1 month'": "timestamp", "date_trunc('month', at)": "timestamp",
    "extract(year FROM at)::int": "int", "(tz AT TIME ZONE 'UTC')::date": "date", "left(s, -1) || id::text": "text",
}


@pytest.mark.parametrize("expression", EXPRESSIONS)
def test_an_expression_has_its_value_in_every_place(both, expression):
    """It is created in one time zone, and used in another."""
    run_on_both(*both, f"""SET LOCAL TIME ZONE 'Asia/Shanghai'; {SOURCE};
        CREATE TABLE checked {SOURCE[15:-1]}, wanted {EXPRESSIONS[expression]}, CHECK (({expression}) IS NOT DISTINCT FROM wanted));
        ALTER TABLE t ADD g {EXPRESSIONS[expression]} GENERATED ALWAYS AS ({expression}) STORED;
        CREATE UNIQUE INDEX i ON t (({expression}));
        CREATE VIEW v AS SELECT id, {expression} AS x FROM t;
        SET LOCAL TIME ZONE 'America/New_York'""")
    assert_same(both, ";\n".join(f"INSERT INTO t VALUES {row} ON CONFLICT (({expression})) DO NOTHING" for row in ROWS * 2) + f""";
        SELECT t.id, g, x, {expression} AS queried FROM t JOIN v USING (id) ORDER BY id;
        INSERT INTO checked SELECT * FROM t;
        UPDATE checked SET wanted = NULL;
        INSERT INTO t VALUES {ROWS[0]}""")


def test_errors_are_those_of_a_query(both):
    run_on_both(*both, "CREATE TABLE t (f float8 CHECK (f * f >= 0), j jsonb); CREATE INDEX ON t (((j ->> 'n')::int))")
    assert_same(both, """
        INSERT INTO t VALUES (1e200, NULL);
        INSERT INTO t VALUES (1, '{"n": "many"}');
        SELECT count(*) FROM t""")


def test_an_upsert_cannot_propose_a_generated_key_twice(both):
    run_on_both(*both, "CREATE TABLE t (s text, suffix text DEFAULT 'X', g text GENERATED ALWAYS AS (lower(s || suffix)) STORED UNIQUE)")
    assert_same(both, """
        INSERT INTO t (s) VALUES ('Ö'), ('ö') ON CONFLICT (g) DO UPDATE SET s = excluded.s RETURNING g;
        INSERT INTO t (s) VALUES ('Ö'), ('ü') ON CONFLICT (g) DO UPDATE SET s = excluded.s RETURNING g;
        INSERT INTO t (s) VALUES ('ö'), ('a') ON CONFLICT (g) DO UPDATE SET s = excluded.s RETURNING s""")


def test_a_view_has_aggregates_subqueries_and_sets(both):
    run_on_both(*both, f"{SOURCE}; INSERT INTO t VALUES {','.join(ROWS)}")
    for query in ["SELECT avg(id)::numeric(9,3) AS a, sum(n)::numeric(9,2) AS b, string_agg(s, ',' ORDER BY id) AS c, array_agg(id) AS d FROM t",
                  "SELECT id, (SELECT upper(s) FROM t u WHERE u.id = t.id + 1) AS next FROM t", "SELECT id, e FROM t, unnest(a) AS e",
                  "SELECT id, jsonb_build_object('s', s, 'n', n) AS doc FROM t", "SELECT id FROM t WHERE tz < now() - interval '90 minutes'"]:
        run_on_both(*both, f"CREATE VIEW v AS {query}")
        assert_same(both, "SELECT * FROM v ORDER BY 1;\nDROP VIEW v")


def test_a_query_uses_the_index_in_any_time_zone(both):
    """A scan would divide by zero in the second row."""
    ours = both[0]
    ours.execute(f"{SOURCE}; INSERT INTO t VALUES {','.join(ROWS)}; SET LOCAL TIME ZONE 'Asia/Shanghai'")
    for key, value in [("lower(s)", "lower('ÖMER')"), ("(j ->> 'n')::int", "7")]:
        query = f"SELECT id FROM t WHERE 1 / (id - 2) < 0 AND {key} = {value}"
        assert attempt(ours, query).sqlstate == "22012"
        ours.execute(f"CREATE INDEX ON t (({key})); SET LOCAL TIME ZONE 'Europe/Paris'")
        assert attempt(ours, query).rows == [[b"1"]]


@pytest.mark.parametrize("sql, words", [
    ("CREATE INDEX ON t (id) WHERE s ~ '^\\w+$'", "can differ between hosts"),
    ("CREATE INDEX ON t (id) WHERE s ~ '[[:alpha:]]'", "can differ between hosts"),
    ("CREATE INDEX ON t (id) WHERE s ~* 'é'", "can differ between hosts"),
    ("CREATE INDEX ON t ((s ~ s))", "can differ between hosts"),
    ("CREATE INDEX ON t ((tz AT TIME ZONE 'Europe/Paris'))", "time zone other than UTC"),
    ("CREATE INDEX ON t (exp(f))", "power or logarithm"),
    ("ALTER TABLE t ADD g float8 GENERATED ALWAYS AS (f ^ 0.3) STORED", "power or logarithm"),
    ("CREATE INDEX ON t ((tz::date))", "local date or time"),
    ("CREATE INDEX ON t ((s::date))", "local date or time"),
    ("ALTER TABLE t ADD CHECK (tz + interval '1 day' > tz)", "local date or time"),
    ("ALTER TABLE t ADD CHECK (tz < clock_timestamp())", "current date or time"),
    ("ALTER TABLE t ADD CHECK (tz > DATE '2020-01-01')", "local date or time"),
    ("ALTER TABLE t ADD CHECK (s ~ '^(?!-)')", "regular expression"),
    ("CREATE INDEX ON t (((at - at)::text))", "session's interval style"),
    ("CREATE VIEW v AS SELECT concat(tz) FROM t", "local date or time"),
    ("CREATE VIEW v AS SELECT to_json(tz) FROM t", "local date or time"),
    ("CREATE VIEW v AS SELECT avg(id) FROM t", "without a scale"),
])
def test_what_depends_on_the_session_or_the_host_is_refused(both, sql, words):
    both[0].execute(SOURCE)
    result = answer(both[0], sql)
    assert result.sqlstate == "0A000" and words in result.message, result


def test_a_check_may_depend_on_the_host(both):
    run_on_both(*both, "CREATE TABLE t (s text CHECK (s ~* '^\\w+@é$'))")
    assert_same(both, "INSERT INTO t VALUES ('Ömer@É');\nINSERT INTO t VALUES ('a b@é')")


def test_the_case_of_letters_never_changes(store, reference):  # noqa: F811
    """Indexes hold these results. A newer PostgreSQL may know more letters, but agrees on those that the store changes."""
    text = "".join(chr(code) for code in range(1, 0x20000) if not 0xD800 <= code < 0xE000)
    ours, theirs = (c.execute("SELECT lower(%s::text), upper(%s::text)", [text, text]).fetchone() for c in (store, reference))
    assert hashlib.sha256("".join(ours).encode()).hexdigest() == "16362d787cced792a3012f20911fea8a7085f9091af5bfb924046384989b78d2"
    for changed, expected in zip(ours, theirs):
        assert all(a in (original, b) for original, a, b in zip(text, changed, expected, strict=True))


# Each default, and a condition that its value x meets.
DEFAULTS = [
    ("timestamptz", "clock_timestamp()", "x > now() + interval '40 ms' AND x <= clock_timestamp()"),
    ("timestamptz", "statement_timestamp()", "x > now() + interval '40 ms' AND x < statement_timestamp()"),
    ("timestamp", "clock_timestamp()", "x > localtimestamp + interval '40 ms' AND x <= clock_timestamp()::timestamp"),
    ("timestamp", "(now() AT TIME ZONE 'utc')", "x = now() AT TIME ZONE 'utc'"),
    ("timestamp(2)", "timezone('utc', now())", "x = (now() AT TIME ZONE 'utc')::timestamp(2)"),
    ("timestamptz", "(now() AT TIME ZONE 'utc')", "x = (now() AT TIME ZONE 'utc')::timestamptz"),
    ("timestamp", "(now() AT TIME ZONE 'Asia/Tokyo')", "x = now() AT TIME ZONE 'Asia/Tokyo'"),
    ("timestamp", "now()::timestamp(0)", "x = now()::timestamp(0)"),
    ("timestamptz", "now()::timestamp(0)", "x = now()::timestamp(0)::timestamptz"),
    ("timestamptz", "current_timestamp(1)", "x = current_timestamp(1)"),
    ("timestamp(3)", "current_timestamp", "x = localtimestamp(3)"),
    ("timestamptz", "(now() + interval '200 days')", "x = now() + interval '200 days'"),
    ("timestamp", "current_date", "x = current_date"),
    ("date", "(current_date + 30)", "x = current_date + 30"),
    ("date", "coalesce(NULL, current_date)", "x = current_date"),
    ("time", "localtime", "x = localtime"),
    ("bigint", "extract(epoch FROM now())", "x = extract(epoch FROM now())::bigint"),
    ("text", "now()", "x = now()::text"),
    ("timestamptz", "'2020-01-01'::timestamp", "x = '2020-01-01'"),
    ("timestamptz", "'2020-01-01'", "x = '2020-01-01 00:00+01'"),
    ("timestamp", "'now'", "x - (now() AT TIME ZONE 'Europe/Paris') BETWEEN interval '0' AND interval '10 minutes'"),
    ("text", "upper('é')", "x = 'É'"),
    ("jsonb", "jsonb_build_object('a', 1)", "x = '{\"a\": 1}'"),
]


@pytest.mark.parametrize("zone", ["Etc/GMT-14", "America/Adak"])
def test_a_default_has_the_time_and_zone_of_the_writing_session(both, zone):
    for number, (kind, default, condition) in enumerate(DEFAULTS):
        run_on_both(*both, f"SET LOCAL TIME ZONE 'Europe/Paris'; CREATE TABLE t{number} (id int, x {kind} DEFAULT {default})")
    time.sleep(0.05)  # the statements begin well after the transaction
    for number, (kind, default, condition) in enumerate(DEFAULTS):
        for c in both:
            c.execute(f"SET LOCAL TIME ZONE '{zone}'")
            c.execute(f"INSERT INTO t{number} (id) VALUES (%s), (2)", [1])
            c.execute(f"INSERT INTO t{number} VALUES (3, NULL); UPDATE t{number} SET x = DEFAULT WHERE id = 3")
            with c.cursor().copy(f"COPY t{number} (id) FROM STDIN") as copy:
                copy.write("4\n")
            assert c.execute(f"SELECT count(*) FROM t{number} WHERE {condition}").fetchone() == (4,), (kind, default, c is both[0])


def test_an_added_column_rounds_its_default(both):
    run_on_both(*both, "SET LOCAL TIME ZONE 'Etc/GMT-14'; CREATE TABLE t (id int); INSERT INTO t VALUES (1);"
                       "ALTER TABLE t ADD x timestamp DEFAULT now()::timestamp(0), ADD y timestamptz DEFAULT clock_timestamp()")
    assert_same(both, "SELECT x = date_trunc('second', x), x > localtimestamp - interval '1 s', y > now() FROM t")


def test_the_catalog_quotes_postgresqls_keywords(both):
    """Without its quotes, a column "user" would be restored as the function current_user."""
    assert_same(both, """
        CREATE TABLE login ("user" text CONSTRAINT named CHECK ("user" IS NOT NULL), "a$" int, "only" int);
        CREATE INDEX login_user ON login ("user", "a$", "only");
        SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'named';
        SELECT indexdef FROM pg_indexes WHERE indexname = 'login_user';
        SELECT quote_ident('user'), quote_ident('a$'), quote_ident('key'), quote_ident(''), quote_ident(NULL)""")


def test_the_catalog_shows_the_users_text_with_the_present_names(both):
    def shown():
        return [text for sql in ("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname IN ('a', 'b') ORDER BY conname",
                                 "SELECT indexdef FROM pg_indexes WHERE indexname = 'i'",
                                 "SELECT generation_expression FROM information_schema.columns WHERE column_name = 'g'",
                                 "SELECT pg_get_viewdef('v')") for text, in ours.execute(sql)]
    ours = both[0]
    ours.execute("""
        CREATE TABLE vm (q int CONSTRAINT a CHECK ("vm"."q" + 1 > 0), name text, year date, tags int[],
                         g text GENERATED ALWAYS AS (upper(name)) STORED,
                         CONSTRAINT b CHECK (name LIKE '*/name%' OR extract(year FROM year) > tags[q] /* why */ AND tags @> ARRAY[q]));
        CREATE TABLE host (name text);
        CREATE INDEX i ON vm (lower(name) DESC, q, (q * 2)) WHERE name ~ '^a';
        CREATE VIEW v AS SELECT vm.name, h.name AS host, (SELECT max(q) FROM (SELECT q FROM vm) s) AS vm
            FROM vm JOIN host h ON h.name ILIKE vm.name;""")
    assert shown() == [
        "CHECK ((q + 1 > 0))", "CHECK ((name LIKE '*/name%' OR extract(year FROM year) > tags[q] AND tags @> ARRAY[q]))",
        "CREATE INDEX i ON public.vm USING btree (lower(name) DESC, q, (q * 2)) WHERE (name ~ '^a')", "upper(name)",
        " SELECT vm.name, h.name AS host, (SELECT max(q) FROM (SELECT q FROM vm) s) AS vm FROM vm JOIN host h ON h.name ILIKE vm.name;"]
    ours.execute('ALTER TABLE vm RENAME name TO "Label"; ALTER TABLE vm RENAME year TO born; ALTER TABLE vm RENAME TO guest')
    ours.execute("ALTER TABLE guest ADD UNIQUE (born); SET LOCAL mha.dialect = sqlite")
    ours.execute("ALTER TABLE guest RENAME q TO cpus")
    assert shown() == [
        "CHECK ((cpus + 1 > 0))", """CHECK (("Label" LIKE '*/name%' OR extract(year FROM born) > tags[cpus] AND tags @> ARRAY[cpus]))""",
        """CREATE INDEX i ON public.guest USING btree (lower("Label") DESC, cpus, (cpus * 2)) WHERE ("Label" ~ '^a')""", 'upper("Label")',
        ' SELECT guest."Label" AS name, h.name AS host, (SELECT max(q) FROM (SELECT cpus AS q FROM guest) s) AS vm FROM guest JOIN host h'
        ' ON h.name ILIKE guest."Label";']


# The functions that a schema may call, by the number of their arguments.
STORABLE = {
    0: "clock math concat array rows json_build collect", 1: "store reverse md5 hex zone from_unix json_typeof broadcast netmask sum avg single rows",
    2: "limit abs float case repeat bytes like like_escape json_contains json_concat json_delete array_element array_concat array_to_string"
       " string_to_array inet_add concat json_build",
    3: "output round substr end split_part regex difference interval_add interval_scale json_path json_exists json_members to_json array_bound"
       " array_position array_remove series inet_within set_masklen",
    4: "math pad extract trunc json_get json_set array_contains", 5: "add", 6: "collect", 7: "cast math",
}
ARGUMENTS = ["NULL", "0", "1", "-1", "7", "2147483647", "-2147483647", "9223372036854775807", "1e999", "0.5", "''", "x'ff00'", "'x'", "'/'",
             "'^'", "'0'", "'{'", "'{1,NULL}'", "'[1]'", "'UTC'", "'day'", "'2024-01-31 10:00:00'", "'1 mon'", "'10.0.0.1/8'",
             *map(str, [16, 17, 23, 25, 701, 869, 1007, 1042, 1082, 1083, 1114, 1184, 1185, 1186, 1700, 3802])]


def test_an_imported_definition_with_any_arguments_does_no_harm(node):  # noqa: F811
    pick, states = random.Random(1), set()
    calls = [f"{name}({', '.join(pick.choices(ARGUMENTS, k=count))})"
             for count, names in STORABLE.items() for name in names.split() if name not in ("repeat", "pad", "series") for _ in range(1 + 4 * count)]
    calls += ["math(1, 'x', 0, 1700)", *(f"cast({value}, {oid}, {oid}, {precision}, {scale}, 1, 'UTC')" for (value, oid), precision, scale in
                                         itertools.product([("'10:00'", 1083), ("1", 1700), ("'a'", 1042)], [7, 2**31 - 1], [0, 1 - 2**31]))]
    with node.pg3() as c, c.transaction(force_rollback=True):
        assert attempt(c, "CREATE VIEW v AS SELECT mha_pg_md5('')").sqlstate == "42883"
        c.execute("SET LOCAL mha.verbatim = on")
        assert [attempt(c, sql).sqlstate for sql in ("SELECT mha_pg_md5('')", "CREATE VIEW v AS SELECT mha_pg_kept(0)")] == ["42883"] * 2
        for start in range(0, len(calls), 25):
            columns = [f"(SELECT typeof(mha_pg_{call})) AS c{n}" for n, call in enumerate(calls[start:start + 25])]
            c.execute(f"CREATE VIEW v{start} AS SELECT {', '.join(columns)}")
            states |= {attempt(c, f"SELECT c{n} FROM v{start}").sqlstate for n in range(len(columns))}
    assert states >= {None, "42883", "22P02"} and not [state for state in states if state and state[:2] in ("08", "57", "XX")]
