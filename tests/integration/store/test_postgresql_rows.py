"""Functions' aliases, rows as JSON and LATERAL subqueries in the postgresql dialect. A real PostgreSQL is the reference, byte for byte."""
import os
import random

import psycopg
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, run_on_both  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

SCHEMA = r"""
CREATE TYPE mood AS ENUM ('sad', 'ok', 'a "b"');
CREATE TABLE host (id int PRIMARY KEY, name text, rack int);
CREATE TABLE vm (id int PRIMARY KEY, host_id int, name varchar(9), cpu int, spec jsonb, tags text[]);
CREATE INDEX vm_host ON vm (host_id, cpu);
CREATE TABLE loose (host_id int, cpu int);
CREATE VIEW big AS SELECT host_id, cpu FROM loose WHERE cpu IS NULL OR cpu > 1;
CREATE VIEW sorted AS SELECT id, host_id FROM vm ORDER BY name DESC;
CREATE VIEW lucky AS SELECT id, random() AS luck FROM vm;
CREATE TABLE kinds (id int PRIMARY KEY, gone int, b boolean, s smallint, l bigint, n numeric(12, 3), r real, d float8, t text, v varchar(9),
    c char(4), y bytea, day date, clock time, ts timestamp, tz timestamptz, i interval, u uuid, j json, jb jsonb, ip inet, net cidr, mac macaddr,
    m mood, ai int[], at text[], atz timestamptz[], aj jsonb[], an numeric(4, 1)[], ab boolean[], ay bytea[], ad float8[],
    am mood[], "Odd ""k' \é" int);
ALTER TABLE kinds DROP COLUMN gone;
INSERT INTO host VALUES (1, 'h1', 1), (2, 'h2', 1), (3, NULL, NULL), (4, 'h"4', 2);
INSERT INTO vm VALUES (1, 1, 'c', 2, '{"disks": [{"gb": 1.50}, {"gb": 2}, null]}', '{x,NULL,"y z"}'), (2, 1, 'a', 8, '{"disks": []}', '{}'),
    (3, 2, 'b', 2, NULL, NULL), (4, NULL, NULL, NULL, '{"disks": ["s"]}', '{x}'), (5, 1, 'd', NULL, '{}', '{w}');
INSERT INTO loose VALUES (NULL, NULL), (1, 2), (1, 2), (1, 1), (2, NULL), (9, 8);
INSERT INTO kinds VALUES (1, true, -3, 9223372036854775807, 1.5, 0.1, 0.30000000000000004, E'a"\\\n\t\bé😀/', '[1]', 'ab', '\x00ff', '0044-02-29',
    '23:59:59.5', '2024-02-29 12:00:00.000001', '2024-07-01 00:00+02', '1 year -2 days 03:00:00.25', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11',
    ' {"b" :1,  "b": [1.0, "\u00e9"]} ', '{"b": 1e2, "a": null}', '10.0.0.1', '10.0.0.0/8', '08:00:2b:01:02:03', 'a "b"', '{1,NULL}',
    '{"a b","",NULL,"NULL","\\\""}', '{"2024-01-01 00:00+00"}', '{"{\"a\": 1}",null,"null"}', '{1.5,2}', '{t,f}', '{"\\x01"}',
    '{1e300,-Infinity}', '{ok}', 7);
INSERT INTO kinds (id, b, n, r, d, t, v, c, y, i, j, jb, ip, ai)
    VALUES (2, false, 0, 'Infinity', 1e-300, '', 'null', '', '', '0', 'null', '"s"', '::1/64', '{}');
INSERT INTO kinds (id, r, d, t) VALUES (3, 3e10, 1e22, '007');
INSERT INTO kinds (id) VALUES (4)
"""
KINDS = "b, s, l, n, r, d, t, v, c, y, day, clock, ts, tz, i, u, j, jb, ip, net, mac, ai, at, atz, aj, an, ab, ay, ad"

ALIASES = """
SELECT id, d, d ->> 'gb' FROM vm, jsonb_array_elements(spec -> 'disks') d ORDER BY 1, 3
SELECT d, value, d.value, d.*, to_json(d), to_json(d.*) FROM json_array_elements('[1, {"a" : 2}, null]') AS d
SELECT d, count(*) FROM vm, jsonb_array_elements_text(spec -> 'disks') d GROUP BY d ORDER BY d
SELECT d FROM json_array_elements_text('["b", null, "a"]') d WHERE d IS NOT NULL ORDER BY d
SELECT d, x, (SELECT d) FROM jsonb_array_elements('[1]') d (x)
SELECT jsonb_array_elements FROM jsonb_array_elements('[1]')
SELECT k, o FROM jsonb_object_keys('{"a": 1}') k (x), json_object_keys('{"b": 1}') o
SELECT g, n, s, l FROM generate_series(1, 2) g (n), generate_subscripts(ARRAY[7], 1) s (i), lower('A') l (x)
SELECT json_agg(u), jsonb_agg(u.*), count(u) FROM unnest('{a,NULL}'::text[]) u (x)
SELECT id, u FROM vm LEFT JOIN unnest(tags) u (x) ON true ORDER BY 1, 2
SELECT name FROM vm, jsonb_array_elements('[1]') name ORDER BY id
SELECT (SELECT cpu FROM jsonb_array_elements('[1]') cpu) FROM vm ORDER BY id
SELECT u, ordinality, to_json(u), to_json(u.*) FROM unnest(ARRAY[5, NULL]) WITH ORDINALITY u
SELECT to_json(d), row_to_json(d), value FROM jsonb_array_elements('[1, {}]') WITH ORDINALITY d
SELECT id, to_json(u) FROM vm LEFT JOIN unnest(tags) WITH ORDINALITY u (tag, n) ON true ORDER BY id, n
SELECT json_agg(e) FROM jsonb_each('{"a": 1, "b": null}') e
SELECT json_agg(e), jsonb_agg(e) FROM unnest(ARRAY[1, 2], ARRAY['a']) e
SELECT row_to_json(d) FROM jsonb_array_elements('[1]') d
SELECT d.d FROM jsonb_array_elements('[1]') d
SELECT r::text, to_json(r) FROM to_regclass('vm') r
SELECT vm.id, u FROM vm, host JOIN unnest(tags) u ON host.id = 1 ORDER BY 1, 2
SELECT (SELECT u FROM (SELECT '{in}'::text[] AS tags) i, host JOIN unnest(tags) u ON host.id = 1) FROM vm WHERE id = 5
"""

ROWS = f"""
SELECT row_to_json(k), to_json(k.*), to_jsonb(k) FROM kinds k ORDER BY id
SELECT json_agg(kinds ORDER BY id), jsonb_agg(kinds.* ORDER BY id DESC), json_agg(ai ORDER BY id) FROM kinds
SELECT json_agg(s) FROM (SELECT * FROM kinds ORDER BY id DESC) s
SELECT to_json(s), to_jsonb(s) FROM (SELECT 1, 'a', NULL, 1.50 * 2 AS a, 2 AS a, 1 < 2, count(*), 'vm'::regclass, 1::oid, 'x'::name, 'y'::"char") s
SELECT to_json(s) FROM (SELECT 1 AS {"é" * 40}) s
SELECT to_json(h), to_json(b) FROM host h (a, b2), big b (x) WHERE a = 1 AND x = 9
SELECT to_json(s), to_json(w) FROM (SELECT 1 AS a, 2 AS b) s (x), (VALUES (1, NULL)) w
WITH w (x) AS (SELECT id, name FROM vm ORDER BY name DESC) SELECT json_agg(v) FROM w v (y)
WITH w AS (SELECT id FROM vm ORDER BY name) SELECT (SELECT json_agg(w) FROM w), (SELECT jsonb_agg(w) FROM w WHERE id > 1)
WITH RECURSIVE n (i, j) AS (SELECT 1, '0'::json UNION ALL SELECT i + 1, to_json(n) FROM n WHERE i < 3) SELECT json_agg(n) FROM n
SELECT json_agg(s) FROM (SELECT * FROM (SELECT id FROM vm ORDER BY name DESC) i WHERE id > 1) s
SELECT json_agg(s) FROM (SELECT id FROM vm UNION ALL SELECT rack FROM host ORDER BY 1 DESC) s
SELECT json_agg(s) FROM (SELECT DISTINCT ON (host_id) id FROM vm ORDER BY host_id DESC, id) s
SELECT json_agg(s) FROM (SELECT host_id, count(*) FROM vm GROUP BY 1 ORDER BY 2, 1 DESC) s
SELECT host_id, json_agg(s) FROM (SELECT host_id, id FROM vm ORDER BY name DESC) s GROUP BY 1 ORDER BY 1
SELECT (SELECT json_agg(s) FROM sorted s WHERE host_id = h.id), (SELECT id FROM sorted WHERE host_id = h.id LIMIT 1) FROM host h ORDER BY h.id
WITH s AS (SELECT * FROM vm ORDER BY name DESC) SELECT (SELECT json_agg(s) FROM s WHERE host_id = h.id) FROM host h ORDER BY id
WITH s AS MATERIALIZED (SELECT * FROM vm ORDER BY name DESC) SELECT (SELECT json_agg(s) FROM s WHERE host_id = h.id) FROM host h ORDER BY id
SELECT (SELECT json_agg(s) FROM (SELECT id, host_id FROM vm ORDER BY name DESC) s WHERE host_id = h.id) FROM host h ORDER BY id
SELECT (SELECT json_agg(s) FROM (SELECT id, cpu FROM vm WHERE id > h.id ORDER BY name DESC LIMIT 3) s WHERE cpu = 2) FROM host h ORDER BY id
SELECT (SELECT count(v) FILTER (WHERE h.id > 1) FROM vm v) FROM host h ORDER BY id
SELECT (SELECT json_agg(x) FROM (SELECT * FROM sorted) x WHERE host_id = h.id) FROM host h ORDER BY id
SELECT count(DISTINCT r), bool_and(r = (to_json(s) ->> 'r')::float8) FROM host h LEFT JOIN (SELECT id, random() AS r FROM vm) s ON s.id >= h.id
SELECT json_agg(s) FROM (SELECT host_id, id FROM vm ORDER BY name DESC LIMIT 9) s WHERE host_id = 1
SELECT json_agg(s), coalesce(json_agg(s), '[]'), count(s) FROM (SELECT id FROM vm WHERE false) s
SELECT h.id, json_agg(v ORDER BY v.id), count(v.*) FROM host h LEFT JOIN vm v ON host_id = h.id GROUP BY 1 ORDER BY 1
SELECT json_agg(v ORDER BY v.id) FILTER (WHERE v.id > 0) FROM host h LEFT JOIN vm v ON host_id = h.id GROUP BY h.id ORDER BY h.id
SELECT json_agg(l ORDER BY h.id), count(l) FROM host h LEFT JOIN loose l ON h.id = 3 AND l.host_id IS NULL OR l.host_id + h.id = 10
SELECT json_agg(DISTINCT l), jsonb_agg(DISTINCT l), json_agg(DISTINCT h) FROM loose l FULL JOIN host h ON l.host_id = h.id
SELECT to_json(h), to_json(v) FROM host h FULL JOIN vm v USING (id) ORDER BY id
SELECT to_json(h), json_agg(v.id ORDER BY v.id) FROM host h JOIN vm v ON host_id = h.id GROUP BY h.id ORDER BY h.id
SELECT to_json(l) FROM loose l GROUP BY host_id, cpu
SELECT to_jsonb(l) - 'cpu', count(*) FROM loose l GROUP BY to_jsonb(l) ORDER BY 2, to_jsonb(l)::text
SELECT json_build_object('h', h, 'n', 1), jsonb_build_array(h, h.*), (SELECT to_json(h)) FROM host h ORDER BY id
SELECT json_object_agg(id, h ORDER BY id), jsonb_object_agg(id, h) FROM host h
SELECT json_build_object(h, 1) FROM host h
SELECT to_json(name), to_json(name.*) FROM host name ORDER BY id
SELECT id FROM host h WHERE to_jsonb(h) @> '{{"rack": 1}}' ORDER BY row_to_json(h) ->> 'name' DESC
SELECT to_json(x.*) FROM host
SELECT to_json(x) FROM host
SELECT row_to_json(id) FROM host
INSERT INTO host AS h VALUES (1, 'x', 5) ON CONFLICT (id) DO UPDATE SET name = to_json(excluded)::text || to_json(h)::text RETURNING to_json(h)
UPDATE kinds SET d = 2, n = 3, r = 1 RETURNING row_to_json(kinds)
DELETE FROM vm v WHERE cpu = 2 RETURNING to_jsonb(v.*)
UPDATE vm SET spec = to_jsonb(h) FROM host h (k) WHERE k = host_id RETURNING spec, to_json(h)
"""

LATERALS = f"""
SELECT l.* FROM kinds k, LATERAL (SELECT {KINDS}, m::text) l ORDER BY id
SELECT to_json(l) FROM host h LEFT JOIN LATERAL (SELECT * FROM kinds WHERE id = h.id + 1) l ON true ORDER BY h.id
SELECT l.m < 'ok', l.c = 'ab', l.n * 2, l.t < '1', l.d + 1, l.ai[1] FROM kinds k, LATERAL (SELECT k.m, k.c, k.n, k.t, k.d, k.ai) l ORDER BY l.m, id
SELECT l.* FROM host, LATERAL (SELECT id, NULL, 'a', 1.50, 1::oid, 'x'::name, 'y'::"char", -0.0::float8) l ORDER BY 1
SELECT r::text, to_json(l) FROM pg_class c, LATERAL (SELECT c.oid::regclass AS r, relkind) l WHERE relname = 'vm'
SELECT h.id, v.name FROM host h LEFT JOIN LATERAL (SELECT * FROM vm WHERE host_id = h.id ORDER BY cpu DESC NULLS LAST LIMIT 1) v ON true ORDER BY 1
SELECT * FROM host h CROSS JOIN LATERAL (SELECT count(*), sum(cpu) FROM vm WHERE host_id = h.id) c WHERE count < 3 ORDER BY sum, id
SELECT v.id FROM host h, LATERAL (SELECT id FROM vm WHERE host_id = h.id ORDER BY name DESC) v WHERE h.id = 1
SELECT * FROM host, LATERAL (SELECT id * 2 AS a) x, LATERAL (SELECT a + rack AS b) y ORDER BY id
SELECT * FROM host, LATERAL (VALUES ('id', id), ('rack', rack)) v (k, n) ORDER BY id, k
SELECT * FROM host h, LATERAL (SELECT h.id UNION SELECT rack) u (n) ORDER BY id, n
SELECT * FROM host h, LATERAL (SELECT unnest(tags) AS tag FROM vm WHERE host_id = h.id) u ORDER BY id, tag
SELECT * FROM host h, LATERAL (WITH RECURSIVE n (i) AS (SELECT h.id UNION ALL SELECT i + 1 FROM n WHERE i < 3) SELECT * FROM n) u ORDER BY id, i
SELECT * FROM host h, LATERAL (WITH w AS MATERIALIZED (SELECT id FROM vm WHERE host_id = h.id) SELECT * FROM w a, w b) u ORDER BY 1, 4, 5
SELECT * FROM host h, LATERAL (SELECT id AS v, rank() OVER (ORDER BY cpu) FROM vm WHERE host_id = h.id) u ORDER BY id, v
SELECT * FROM host h JOIN LATERAL (SELECT id, cpu FROM vm WHERE cpu > h.rack) v USING (id) ORDER BY id
SELECT l.* FROM host h, LATERAL (SELECT * FROM sorted s WHERE host_id = h.id) l WHERE h.id = 1
SELECT l.* FROM host h, LATERAL (SELECT json_agg(s) FROM sorted s WHERE host_id = h.id) l ORDER BY h.id
SELECT * FROM host h, LATERAL (SELECT max(id) FROM vm) v ORDER BY id
SELECT to_json(l) FROM host h, LATERAL (SELECT h.*, 1 AS n) l ORDER BY h.id
SELECT (SELECT to_json(s) FROM (SELECT h.*) s) FROM host h GROUP BY rack
SELECT * FROM host FULL JOIN vm USING (id), LATERAL (SELECT id AS k) l ORDER BY 1
SELECT * FROM host h, LATERAL (SELECT max(h.id + vm.id) FROM vm) v ORDER BY id
SELECT * FROM host h, (SELECT h.id) v
SELECT * FROM LATERAL (SELECT h.id) v, host h
SELECT h.id, b.id, l.* FROM host h LEFT JOIN (vm b CROSS JOIN LATERAL (SELECT b.cpu + 1 AS n) l) ON b.host_id = h.id ORDER BY 1, 2
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT j FROM n, LATERAL (SELECT i + 1 AS j) l WHERE i < 3) SELECT * FROM n
UPDATE host SET rack = c.n FROM vm v, LATERAL (SELECT count(*) AS n FROM host WHERE rack = v.host_id) c WHERE v.id = host.id RETURNING host.*
UPDATE host SET rack = 7 FROM vm v, LATERAL (SELECT v.id * 2 AS n) c WHERE v.id = host.id RETURNING n, to_json(c), to_json(v), to_json(host)
UPDATE host SET rack = 7 FROM vm v LEFT JOIN loose l ON l.host_id = v.id + 8 WHERE v.id = host.id RETURNING to_json(l)
DELETE FROM host USING vm v LEFT JOIN loose l ON l.host_id = v.id + 8 WHERE v.id = host.id RETURNING to_json(l), to_json(v)
DELETE FROM host USING vm v, LATERAL (SELECT count(*) AS n FROM host WHERE rack = v.host_id) c WHERE v.id = host.id AND n = 2 RETURNING host.id
INSERT INTO loose SELECT id, n FROM host h, LATERAL (SELECT count(*) AS n FROM loose WHERE host_id < h.id) c RETURNING *
"""

REFUSED = """
SELECT h FROM host h
SELECT h::text FROM host h
SELECT array_agg(h) FROM host h
SELECT to_json(coalesce(h, h)) FROM host h
SELECT 1 FROM host h WHERE h IS NULL
SELECT d FROM jsonb_array_elements('[1]') WITH ORDINALITY d
SELECT row_to_json(ROW(1, 2))
SELECT row_to_json('{}'::json)
CREATE VIEW whole AS SELECT to_json(h) FROM host h
SELECT * FROM host h RIGHT JOIN LATERAL (SELECT h.id) l ON true
SELECT * FROM host h FULL JOIN generate_series(1, h.id) g ON true
SELECT * FROM host h JOIN (vm CROSS JOIN LATERAL (SELECT h.id) l) ON true
SELECT * FROM host h, LATERAL (SELECT h.id) l RIGHT JOIN vm ON true
SELECT * FROM host JOIN vm USING (id) RIGHT JOIN LATERAL (SELECT id AS k) l ON true
SELECT * FROM host h, LATERAL (SELECT max(h.id) FROM vm) v
SELECT (SELECT json_agg(h) FROM vm) FROM host h
SELECT count(DISTINCT l) FROM loose l
SELECT * FROM host h, LATERAL (SELECT id FROM vm LIMIT h.id) l
CREATE VIEW side AS SELECT n FROM host h, LATERAL (SELECT h.id AS n) l
SELECT * FROM host h, LATERAL (SELECT luck FROM lucky WHERE id = h.id) l
UPDATE host SET rack = n FROM LATERAL (SELECT host.id AS n) l
SELECT * FROM host h, LATERAL (SELECT h.id, random()) l
SELECT * FROM host h, LATERAL (SELECT id FROM vm WHERE host_id = h.id ORDER BY random() LIMIT 1) l
"""


@pytest.fixture(scope="module")
def both(node, reference):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as store:
        for sql in (*SCHEMA.split(";\n"), "SET TIME ZONE 'Asia/Kathmandu'"):
            run_on_both(store, reference, sql)
        yield store, reference


def differences(both, statements):
    found = []
    for sql in statements:
        results = []
        for connection in both:
            with connection.transaction(force_rollback=True):
                results.append(answer(connection, sql))
        if results[0]._replace(message=None) != results[1]._replace(message=None):
            found.append(f"{sql}\n  {results[0]}\n  {results[1]}")
    return "\n".join(sorted(found, key=len)[:10])


@pytest.mark.parametrize("statements", [ALIASES, ROWS, LATERALS], ids=["aliases", "rows", "lateral"])
def test_examples(both, statements):
    assert not (found := differences(both, statements.strip().splitlines())), found


@pytest.mark.parametrize("sql", REFUSED.strip().splitlines())
def test_the_rest_is_refused_with_advice(both, sql):
    with pytest.raises(psycopg.errors.FeatureNotSupported) as caught:
        both[0].execute(sql)
    assert caught.value.diag.message_hint


def random_join(rng, prefix, outer=()):
    """A FROM clause and the names of its sources, which all have the columns host_id and cpu."""
    sql, names = "", []
    for n in range(rng.randint(1 if outer else 2, 3)):
        join = rng.choice(["JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"])
        name, seen = f"{prefix}{n}", [*outer, *(names if join in ("JOIN", "LEFT JOIN") else [])]
        sources = ["vm", "loose", "big", "w", "(SELECT NULL::int AS host_id, 2 AS cpu)", "(SELECT host_id, max(cpu) AS cpu FROM vm GROUP BY 1)",
                   "(SELECT host_id, cpu FROM loose UNION ALL SELECT id, rack FROM host)"]
        source = rng.choice(sources)
        if seen and rng.random() < 0.6:
            other, inner = rng.choice(seen), f"{name}_"
            inner_sql, inner_names = random_join(rng, inner, seen) if not outer and rng.random() < 0.3 else (f"{source} {inner}", [inner])
            i = rng.choice(inner_names)
            rows = f"FROM {inner_sql} WHERE {i}.host_id {rng.choice(['=', '<>', 'IS NOT DISTINCT FROM'])} {other}.host_id"
            source = "LATERAL (%s)" % rng.choice([
                f"SELECT {i}.host_id, {i}.cpu {rows}", f"SELECT DISTINCT {other}.host_id, {i}.cpu {rows}",
                f"SELECT {i}.host_id, {i}.cpu {rows} ORDER BY 2 DESC, 1 LIMIT {rng.randint(1, 2)}",
                f"SELECT count({i}) AS host_id, min({i}.cpu) AS cpu {rows}", f"SELECT {other}.cpu AS host_id, {other}.host_id AS cpu"])
        conditions = ["true", *(f"{name}.{column} = {left}.{column}" for left in names for column in ("host_id", "cpu"))]
        sql += f" {join} {source} {name} ON {rng.choice(conditions)}" if names else f"{source} {name}"
        names.append(name)
    return sql, names


def random_statement(rng):
    tables, names = random_join(rng, "t")
    a, b = rng.choice(names), rng.choice(names)
    where = rng.choice(["true", "true", f"{a}.cpu IS NULL", f"{b}.host_id = 1", f"to_json({a}) IS NULL", f"{a}.cpu = {b}.cpu OR {b}.host_id = 2"])
    texts = ", ".join(f"to_json({name})::text" for name in names)
    return "WITH w AS (SELECT host_id, cpu FROM loose) " + rng.choice([
        f"SELECT {texts} FROM {tables} WHERE {where} ORDER BY {texts}",
        f"SELECT {b}.cpu, count({a}), json_agg({a} ORDER BY to_json({a})::text) FROM {tables} WHERE {where} GROUP BY 1 ORDER BY 1",
        f"SELECT json_agg(s) FROM (SELECT {a}.cpu, to_jsonb({b})::text AS b FROM {tables} WHERE {where} ORDER BY 1 DESC, 2) s"])


def test_random_joins(both):
    rng = random.Random(int(os.environ.get("MHA_TEST_SEED", 0)))
    statements = [random_statement(rng) for _ in range(int(os.environ.get("MHA_STATEMENTS", 400)))]
    assert not (found := differences(both, statements)), found
