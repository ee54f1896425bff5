"""Seeded random SQL over typed columns, for comparing the postgresql dialect with PostgreSQL."""
import random
import re

# type: (declaration, literals). An unconstrained numeric column is left out: it does not keep trailing zeros (docs/sql-types.md).
TYPES = {
    "bool": ("boolean", ["t", "false", "yes", "0", " on "]),
    "int2": ("smallint", ["0", "1", "-1", "3", "7", "32767", "-32768", "200"]),
    "int4": ("integer", ["0", "1", "-2", "2", "5", "12", "-7", "100", "2147483647", "-2147483648", " 42 "]),
    "int8": ("bigint", ["0", "3", "-5", "4294967296", "9223372036854775807", "-9223372036854775808", "1000000007"]),
    "numeric": ("numeric(14,3)", ["0", "1.50", "-2.5", "0.001", "12345.678", "3", "1e3", "99999999.9995", "-0.4", "0.33333333333333333333"]),
    "float4": ("real", ["0", "0.1", "1.5", "-2.5", "1e10", "3.4e38", "123456.7", "1234567"]),
    "float8": ("double precision", ["0", "0.1", "2.5", "-3.5", "1e15", "1e300", "1e-5", "123456789.125", "0.30000000000000004"]),
    "text": ("text", ["", "a", "Abc", "web_1", "web%", "a b ", " x", "12", "1.5", "é漢É", "it's", "a,b,,c", "back\\slash", "t", "2024-02-29", "[*?]"]),
    "varchar": ("varchar(5)", ["", "a", "abc  ", "ABCDE", "10", "é_"]),
    "bpchar": ("char(4)", ["", "a", "ab ", "abcd", "é"]),
    "bytea": ("bytea", ["\\x", "\\x00ff", "abc", "\\001\\\\", "\\x61 62"]),
    "date": ("date", ["2024-02-29", "2023-12-31", "1999-1-2", "20240331", "2021-01-03", "1970-01-01", "3/10/2024", "2024-01-31 23:00+08"]),
    "time": ("time", ["00:00", "12:30:15.5", "23:59:59.999999", "24:00:00", "1:2:3"]),
    "timestamp": ("timestamp", ["2024-02-29 12:30:00", "2024-03-31T02:30:00", "2024-10-27 02:30:00.25", "1999-12-31 23:59:59.9999995", "2024-01-31",
                                "2050-07-01 10:00+05", "1969-07-20 20:17:40.000100"]),
    "timestamptz": ("timestamptz", ["2024-02-29 12:30:00+00", "2024-02-29T20:30:00+08:00", "2024-03-31 02:30", "2024-10-27 02:30:00.5",
                                    "2024-01-31 00:00Z", "2050-07-01 10:00-0330", "1950-01-01 00:00:00.123456 Asia/Tokyo"]),
    "interval": ("interval", ["1 day", "24:00:00", "1 mon", "-1 days +02:03:04.5", "1.5 years", "90 min", "P1Y2M3DT4H", "0", "1.75 months ago",
                              "1 days 0.000000 seconds", "2 weeks -1.5 s"]),
    "uuid": ("uuid", ["550e8400-e29b-41d4-a716-446655440000", "550E8400E29B41D4A716446655440000", "{12345678-1234-1234-1234-123456789012}"]),
    "inet": ("inet", ["10.0.0.9", "10.0.0.10/32", "10.0.0.9/8", "9.255.255.255/31", "0.0.0.0/0", "FE80:0::1/64", "::ffff:10.0.0.9",
                      "1:0:0:2:0:0:0:3"]),
    "cidr": ("cidr", ["10/8", "10.0.0.0/29", "10.0.0.9", "9.128/9", "fe80::/10", "::/0"]),
    "macaddr": ("macaddr", ["08:00:2b:01:02:03", "0800.2B01.0203", "8-0-2b-1-2-f", "ffffff:000000", "000000000001"]),
    "mood": ("mood", ["sad", "it's ok", "Happy", "", "a"]),
    "jsonb": ("jsonb", ['{"b":1,"a":[1,2.0,{"c":null}],"b":"x"}', '[1, "a", true, [2]]', '"a"', "1.50", "1.5", "null", "{}", "[]", "true",
                        '{"a": {"b": "\\u00e9\\n"}, "aa": 1e2}']),
    "json": ("json", ['{"a": 1 , "a" : [ 2,"x" ] }', " [1.0, null]", '"a\\tb"', "10"]),
    "int4[]": ("integer[]", ["{}", "{1,2,3}", "{ 2 , NULL}", "{5}"]),
    "text[]": ("text[]", ["{}", "{a}", "{a,b}", '{"a b","",NULL,"NULL"}', "{a,1}", "{0}", "{-1}"]),
}
COLUMNS = {name: "c_" + name.replace("[]", "s") for name in TYPES}
NUMBERS = ["int2", "int4", "int8", "numeric", "float4", "float8"]
STRINGS = ["text", "varchar", "bpchar"]
MOMENTS = ["date", "timestamp", "timestamptz"]
ORDERED = [t for t in TYPES if t not in ("json", "jsonb", "int4[]", "text[]")]
EXACT_KEYS = ["bool", "int2", "int4", "int8", "text", "varchar", "bytea", "date", "time", "timestamp", "timestamptz", "uuid",
              "inet", "cidr", "macaddr", "mood"]  # equal means same text
NEXT = "nextval('counter_id_seq')"  # the sequence counts how often a volatile function is evaluated
ZONES = ["UTC", "Europe/Berlin", "Asia/Kolkata", "America/New_York", "-3"]
WORDS = {
    "unit": ["year", "month", "day", "hour", "minute", "second", "quarter", "week", "milliseconds"],
    "field": ["year", "month", "day", "hour", "minute", "second", "quarter", "week", "dow", "isodow", "doy", "isoyear", "epoch", "microseconds"],
    "zone": ["'UTC'", "'Europe/Berlin'", "'Australia/Sydney'", "'+02'", "'UTC-8'"],
    "small": ["0", "1", "2", "3", "-1", "-2", "7"],
    "like": ["'a%'", "'%b%'", "'web\\_%'", "'_'", "'%'", "'A__'", "'%\\%'", "'é%'", "'[*%'", "'a!%' ESCAPE '!'", "'%\\%' ESCAPE ''"],
    "regex": ["'^a'", "'\\d+$'", "'(b|c){1,2}'", "'^[A-Z]\\w*?'", "'É'", "'\\.'"],
    "key": ["'a'", "'b'", "0", "-1", "1"],
    "cmp": ["=", "<>", "<", "<=", ">", ">="],
    "net": ["<<", "<<=", ">>", ">>=", "&&"],
    "op": ["+", "-", "*", "/"],
    "sign": ["+", "-"],
    "next": [NEXT, f"({NEXT} % 3)", f"({NEXT} + 1)::int"],
}
# <type> is an expression of that type; <number>, <string>, <moment> and <any> choose a type; <T> and <U> repeat one; other names are WORDS.
RULES = {
    "bool": ["<T> <cmp> <T>", "<number> <cmp> <number>", "<string> <cmp> <string>", "<moment> <cmp> <moment>", "<jsonb> = <jsonb>", "<any> IS NULL",
             "<any> IS NOT NULL", "<T> IS DISTINCT FROM <T>", "<bool> AND <bool>", "<bool> OR NOT <bool>", "<bool> IS NOT TRUE", "<T> IN (<T>, <T>)",
             "<number> NOT IN (<number>, <number>)", "<T> BETWEEN <T> AND <T>", "<string> LIKE <like>", "<string> NOT ILIKE <like>",
             "<text> LIKE <text>", "<inet> <net> <cidr>", "<inet> <net> <inet>", "<cidr> <cmp> <inet>", "<text> ~>=~ <text>",
             "<string> ~ <regex>", "<text> !~* <regex>", "<int4> <cmp> ANY (<int4[]>)", "<int4> <cmp> ALL (<int4[]>)", "<text> = ANY (<text[]>)",
             "<jsonb> @> <jsonb>", "<jsonb> ? <text>", "<jsonb> ?| <text[]>", "<int4[]> @> <int4[]>", "<text[]> && <text[]>", "<int4[]> = <int4[]>",
             "<int4>::bool", "<text>::bool", "(<T>, <U>) <cmp> (<T>, <U>)", "<T> IN (SELECT <T> FROM t WHERE id < 5)",
             "<T> <cmp> ALL (SELECT <T> FROM t)",
             "EXISTS (SELECT 1 FROM t AS u WHERE u.c_int4 > <int4>)", "starts_with(<text>, <text>)", "<T> = ANY (ARRAY[<T>, <T>])"],
    "int2": ["<int2> <op> <int2>", "<number>::int2", "abs(<int2>)", "- <int2>"],
    "int4": ["<int4> <op> <int4>", "<int2> % <int4>", "<number>::int", "<string>::int", "length(<string>)", "<date> - <date>", "<bool>::int",
             "<jsonb>::int",
             "position(<text> IN <text>)", "(<int4[]>)[<small>]", "cardinality(<text[]>)", "array_length(<int4[]>, 1)", "<int4> & <int4>",
             "ascii(<text>)", "masklen(<inet>)", "family(<cidr>)",
             "jsonb_array_length(<jsonb>)", "array_position(<int4[]>, <int4>)", "octet_length(<bytea>)"],
    "int8": ["<int8> <op> <int4>", "<int8> % <int8>", "<number>::bigint", "(SELECT count(DISTINCT c_numeric) FROM t)", "abs(<int8>)"],
    "numeric": ["<numeric> <op> <numeric>", "<int8> <op> <numeric>", "<numeric> % <numeric>", "<number>::numeric", "<number>::numeric(8,2)",
                "- <numeric>",
                "round(<numeric>, <small>)", "trunc(<numeric>)", "ceil(<numeric>)", "floor(<numeric>)", "<text>::numeric", "sign(<numeric>)",
                "extract(<field> FROM <moment>)", "extract(<field> FROM <interval>)", "extract(<field> FROM <time>)"],
    "float4": ["<float4> <op> <float4>", "<number>::real"],
    "float8": ["<float8> <op> <number>", "<float4> <op> <int4>", "<number>::float8", "round(<float8>)", "sqrt(<float8>)", "floor(<int4>)",
               "<int2> ^ <small>",
               "date_part('<field>', <timestamptz>)", "abs(<float8>)"],
    "text": ["<any>::text", "<string> || <string>", "<text> || <T>", "upper(<string>)", "lower(<text>)", "substr(<text>, <small>, <small>)",
             "substring(<text> FROM <small>)", "left(<text>, <small>)", "right(<text>, <small>)", "lpad(<text>, <small>, <text>)",
             "rpad(<text>, <small>)", "host(<inet>)",
             "trim(<string>)", "trim(LEADING <text> FROM <text>)", "replace(<text>, <text>, <text>)", "concat(<any>, <any>)",
             "concat_ws(<text>, <any>, <any>)",
             "split_part(<text>, ',', <small>)", "reverse(<text>)", "repeat(<text>, <small>)", "md5(<text>)", "<jsonb> ->> <key>", "<json> ->> <key>",
             "<jsonb> #>> <text[]>", "jsonb_typeof(<jsonb>)", "array_to_string(<int4[]>, <text>)", "encode(<bytea>, 'hex')"],
    "inet": ["<cidr>::inet", "broadcast(<inet>)", "netmask(<cidr>)", "set_masklen(<inet>, <small>)", "<inet> <sign> <int4>"],
    "cidr": ["<inet>::cidr", "network(<inet>)", "set_masklen(<cidr>, <small>)"],
    "mood": ["<text>::mood", "(SELECT min(c_mood) FROM t)"],
    "varchar": ["<any>::varchar(3)"],
    "bpchar": ["<string>::char(3)"],
    "bytea": ["<bytea> || <bytea>", "<text>::bytea"],
    "date": ["<moment>::date", "<date> <sign> <int2>", "<text>::date"],
    "time": ["<timestamptz>::time", "<time> <sign> <interval>", "<time>::time(0)"],
    "timestamp": ["<moment>::timestamp", "<timestamp> <sign> <interval>", "<date> <sign> <interval>", "date_trunc('<unit>', <timestamp>)",
                  "<timestamptz> AT TIME ZONE <zone>", "<timestamp>::timestamp(1)"],
    "timestamptz": ["<moment>::timestamptz", "<timestamptz> <sign> <interval>", "date_trunc('<unit>', <timestamptz>)",
                    "<timestamp> AT TIME ZONE <zone>",
                    "to_timestamp(<float8>)"],
    "interval": ["<timestamptz> - <moment>", "<time> - <time>", "<interval> <sign> <interval>", "- <interval>", "<interval> * <number>",
                 "<interval> / <int2>"],
    "jsonb": ["<jsonb> -> <key>", "<jsonb> #> <text[]>", "<jsonb> || <jsonb>", "<jsonb> - <key>", "to_jsonb(<any>)", "<json>::jsonb",
              "jsonb_build_object(<text>, <any>)", "jsonb_set(<jsonb>, <text[]>, <jsonb>)"],
    "json": ["<json> -> <key>", "to_json(<any>)", "json_build_array(<any>, <any>)", "json_build_object('k', <any>)"],
    "int4[]": ["ARRAY[<int4>, <int2>]", "<int4[]> || <int4>", "<int4[]> || <int4[]>", "array_remove(<int4[]>, <int4>)", "<text[]>::int[]"],
    "text[]": ["ARRAY[<text>]", "string_to_array(<text>, ',')", "<int4[]>::text[]", "ARRAY(SELECT c_text FROM t ORDER BY id DESC)"],
}
# Each evaluates its calls in a number and order that does not depend on PostgreSQL's plan.
VOLATILE = ["<next>", "CASE <next> WHEN 0 THEN 5 WHEN 1 THEN <next> WHEN 2 THEN 7 ELSE 8 END", "nullif(<next>, <small>)",
            "greatest(<next>, c_int2)", "least(c_int2, <next>)", "coalesce(c_int2, <next>)", "ascii(<next>::text)",
            "length(replace('a1', 'a', <next>::text))", "c_int2 + <volatile>", "nullif(<volatile>, c_int2)",
            "CASE WHEN c_bool THEN <volatile> ELSE <volatile> END"]
ANY_TYPE_RULES = ["CASE WHEN <bool> THEN <R> ELSE <R> END", "coalesce(<R>, <R>)", "(SELECT <R> FROM t WHERE id = <small>)"]
ORDERED_RULES = ["nullif(<R>, <R>)", "greatest(<R>, <R>)", "least(<R>, <R>)", "CASE <T> WHEN <T> THEN <R> END"]
STATEMENTS = [
    (12, "SELECT <any>, <any> AS x FROM t ORDER BY id"),
    (3, "SELECT id FROM t WHERE <bool> ORDER BY <T> <direction>, id LIMIT 6 OFFSET 1"),
    (1, "SELECT <K>, count(*), sum(<exact>), avg(<exact>), max(<K>), count(DISTINCT <T>) FROM t GROUP BY 1 ORDER BY 1 <direction>"),
    (1, "SELECT array_agg(<T> ORDER BY <U> <direction>, id), string_agg(<text>, ',' ORDER BY id), jsonb_agg(<any> ORDER "
        "BY id), bool_or(<bool>) FROM t"),
    (1, "SELECT DISTINCT <K> FROM t ORDER BY 1 <direction>"),
    (1, "SELECT DISTINCT ON (c_bool) id, <any> FROM t ORDER BY c_bool, <T> <direction>, id"),
    (1, "SELECT <K> AS k FROM t <setop> SELECT <K> FROM t WHERE <bool> ORDER BY k"),
    (1, "SELECT a.id, b.id FROM (SELECT id, <T> AS k FROM t) a <join> JOIN (SELECT id, <T> AS k FROM t) b USING (k) ORDER BY 1, 2"),
    (1, "SELECT id, rank() OVER (ORDER BY <T> <direction>), sum(<exact>) OVER (PARTITION BY <U> ORDER BY id), "
        "lag(<any>) OVER (ORDER BY id) FROM t ORDER BY 1"),
    (1, "WITH w(a, b) AS (SELECT id, <text[]> FROM t) SELECT a, e.* FROM w, unnest(b) WITH ORDINALITY e ORDER BY a, ordinality"),
    (2, "UPDATE t SET {column} = <assigned> WHERE <bool> RETURNING id, {column}"),
    (1, "INSERT INTO t (id, {column}) VALUES (<small>, <constant>) ON CONFLICT (id) DO UPDATE SET {column} = excluded.{column} RETURNING *"),
    (0.5, "DELETE FROM t WHERE <bool> RETURNING id"),
    (0.5, "UPDATE t SET {column} = s.v FROM (SELECT id AS k, <assigned> AS v FROM t) s WHERE s.k = t.id + <small> RETURNING id, {column}"),
    (0.5, "DELETE FROM t USING (SELECT <K> AS k FROM t ORDER BY id LIMIT 4) s <join> JOIN generate_series(1, 2) g ON g = 2 "
          "WHERE s.k = <K> RETURNING id"),
    (1, "DECLARE c CURSOR FOR SELECT id, <any>, <any> AS x FROM t ORDER BY id; FETCH 5 FROM c"),
    (0.5, "SELECT id, <volatile>, <volatile> FROM (SELECT * FROM t ORDER BY <K> <direction>, id) s LIMIT 5"),
    (0.5, "SELECT v, v + 1, v FROM (SELECT <volatile> AS v FROM (SELECT * FROM t ORDER BY id) o) s ORDER BY 1"),
    (0.5, "WITH w AS (SELECT id, <volatile> AS v FROM (SELECT * FROM t ORDER BY id) o) SELECT v, v FROM w WHERE v <cmp> <small> ORDER BY id"),
    (0.3, "CREATE TABLE d (id int PRIMARY KEY, v {declaration} DEFAULT <constant>, n int CHECK (n + 1 <cmp> <small>)); "
          "INSERT INTO d (id, n) VALUES (1, <small>); SELECT * FROM d"),
    (0.3, "CREATE TABLE d (id int PRIMARY KEY, v {declaration}); INSERT INTO d SELECT id, {column} FROM t; "
          "ALTER TABLE d ALTER COLUMN v TYPE text; SELECT * FROM d ORDER BY id"),
]
# Neither system promises to evaluate every operand of these, so only one of them may meet an error in the data.
LAZY = re.compile(r"\b(CASE|AND|OR|IN|ANY|ALL|WHERE|JOIN|WITH|BETWEEN|coalesce|nullif|NULL|lag)\b| \? |\(SELECT|, .*\) [<>=]+ \(")


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)

    def setup(self):
        yield f"DROP TYPE IF EXISTS mood; CREATE TYPE mood AS ENUM ({', '.join(map(quoted, TYPES['mood'][1]))})"
        yield "CREATE TABLE t (id integer PRIMARY KEY, " + ", ".join(f"{COLUMNS[t]} {TYPES[t][0]}" for t in TYPES) + ")"
        yield "DROP TABLE IF EXISTS counter; CREATE TABLE counter (id serial)"
        for row in range(8):
            values = ("NULL" if self.random.random() < 0.15 else quoted(self.random.choice(TYPES[t][1])) for t in TYPES)
            yield f"INSERT INTO t VALUES ({row}, {', '.join(values)})"

    def leaf(self, kind):
        chance = self.random.random()
        if chance < 0.55:
            return COLUMNS[kind]
        if chance > 0.96:
            return f"NULL::{kind}"
        text = self.random.choice(TYPES[kind][1])
        if kind in ("int4", "numeric") and chance < 0.85:
            return f"({text})"
        return f"{quoted(text)}::{kind}"

    def expression(self, kind, depth):
        if depth == 0 or self.random.random() < 0.25:
            return self.leaf(kind)
        rules = RULES.get(kind, [])
        if not rules or self.random.random() < 0.15:
            rules = ANY_TYPE_RULES + (ORDERED_RULES if kind in ORDERED else [])
        return "(" + self.expand(self.random.choice(rules), depth - 1, {"R": kind}) + ")"

    def expand(self, rule, depth, bound):
        pick = self.random.choice
        bound = {"T": pick(ORDERED), "U": pick(ORDERED), "K": pick(EXACT_KEYS), **bound}
        families = {"number": NUMBERS, "exact": NUMBERS[:4], "string": STRINGS, "moment": MOMENTS, "any": list(TYPES)}
        words = {**WORDS, "direction": ["", "DESC", "NULLS FIRST", "DESC NULLS LAST"], "setop": ["UNION", "UNION ALL", "EXCEPT", "INTERSECT"],
                 "join": ["", "LEFT"]}

        def replace(match):
            name = match.group(1)
            if name in words:
                return pick(words[name])
            if name == "volatile":
                return "(" + self.expand(pick(VOLATILE), 0, {}) + ")"
            if name == "constant":
                return quoted(pick(TYPES[bound["assigned"]][1]))
            return self.expression(bound.get(name) or pick(families.get(name, [name])), depth)
        return re.sub(r"<([A-Za-z][\w\[\]]*)>", replace, rule)

    def statement(self):
        rule = self.random.choices([s for _, s in STATEMENTS], [w for w, _ in STATEMENTS])[0]
        kind = self.random.choice(list(TYPES))
        related = next((family for family in (NUMBERS, STRINGS, MOMENTS) if kind in family), [kind])
        rule = rule.format(column=COLUMNS[kind], declaration=TYPES[kind][0])
        return self.expand(rule, self.random.choice([1, 1, 2, 2, 3]), {"assigned": self.random.choice(related)})
