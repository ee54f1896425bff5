"""In the postgresql dialect, every part of a write sees the tables as they were before it, or the write is refused."""
import psycopg
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, run_on_both, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

TABLES = "lease", "part", "owner", "tree", "job", "step", "audit"
SCHEMA = f"""DROP TABLE IF EXISTS {", ".join(TABLES)} CASCADE;
CREATE TABLE owner (name text PRIMARY KEY, quota numeric(5, 2), tags jsonb, up boolean);
CREATE TABLE lease (name text PRIMARY KEY, owner text, rev int CONSTRAINT small CHECK (rev < 99));
CREATE TABLE part (lease text REFERENCES lease ON DELETE CASCADE ON UPDATE CASCADE, n int, CONSTRAINT "One" UNIQUE (n, lease));
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON UPDATE CASCADE ON DELETE CASCADE, label text);
CREATE TABLE job (id serial PRIMARY KEY, n bigint);
CREATE TABLE step (id serial, name text PRIMARY KEY, job bigint);
CREATE TABLE audit (n int);
CREATE VIEW top AS SELECT max(rev) AS rev FROM lease;
CREATE VIEW has_parts AS SELECT EXISTS (SELECT 1 FROM part) AS found;
CREATE VIEW nested AS SELECT 1 AS one FROM has_parts WHERE found;
CREATE VIEW owners AS SELECT count(*) AS n FROM owner;
INSERT INTO owner VALUES ('n1', 1.5, '[1.0]', true), ('n2', 10, '"2"', NULL);
INSERT INTO lease VALUES ('a', 'n1', 1), ('b', 'n1', 2), ('c', 'n2', 3);
INSERT INTO part VALUES ('a', 1), ('a', 2), ('b', 1);
INSERT INTO tree VALUES (1, 1, 'a'), (2, 1, 'b'), (3, 2, 'c');
INSERT INTO job (n) VALUES (0)"""

SAME = """
UPDATE lease SET rev = 9 RETURNING (SELECT quota FROM owner WHERE name = lease.owner), (SELECT n FROM owners)
UPDATE lease SET rev = 9 RETURNING (SELECT count(*) FROM part WHERE part.lease = lease.name)
INSERT INTO part VALUES ('c', 1) RETURNING (SELECT rev FROM top)
WITH old AS (SELECT max(rev) AS m FROM lease), o AS (TABLE owners) UPDATE lease SET rev = (SELECT m FROM old) RETURNING (SELECT n FROM o)
INSERT INTO lease VALUES ('a', 'n2', 0) ON CONFLICT (name) DO UPDATE SET rev = (SELECT n FROM owners) WHERE EXISTS (SELECT 1 FROM part)
UPDATE lease SET rev = (SELECT sum(rev) FROM lease l WHERE l.name <= lease.name)
UPDATE lease SET rev = CASE WHEN name = 'c' THEN (SELECT sum(rev) FROM lease) ELSE 20 END
UPDATE lease SET rev = rev + 5 WHERE name = 'a' OR rev = (SELECT rev FROM top)
UPDATE lease SET name = name || 'x', rev = (SELECT count(*) FROM part WHERE lease <= name AND length(lease) = 1)
DELETE FROM lease WHERE (SELECT count(*) FROM part WHERE part.lease <= lease.name) >= 2
DELETE FROM lease WHERE name = 'a' OR EXISTS (SELECT 1 FROM lease l WHERE l.rev = lease.rev - 1)
INSERT INTO lease VALUES ('d', 'n1', (SELECT rev + 1 FROM top)), ('e', 'n1', (SELECT rev + 1 FROM top))
INSERT INTO lease VALUES ('d', 'n1', 50), ('e', 'n1', 60), ('f', 'n1', (SELECT count(*) FROM lease))
INSERT INTO lease SELECT g::text, 'n1', (SELECT count(*) FROM lease WHERE rev > -g OR name > g::text) FROM generate_series(1, 3) g
UPDATE tree SET id = 10 WHERE id = 1 RETURNING *
UPDATE tree SET id = 10, up = 1 WHERE label > '' AND tree.id = '2'::int RETURNING *
UPDATE tree SET up = 1, label = up RETURNING *
INSERT INTO tree VALUES (1, 1, 'x'), (2, 1, 'y') ON CONFLICT (id) DO UPDATE SET id = excluded.id, label = excluded.label RETURNING *
INSERT INTO tree VALUES (1) ON CONFLICT (id) DO UPDATE SET id = 10 RETURNING *
INSERT INTO step (name, job) VALUES ('a', currval('job_id_seq')) RETURNING *
INSERT INTO job VALUES (lastval() + 5, currval('job_id_seq')); SELECT lastval(), currval('job_id_seq')
INSERT INTO audit VALUES (lastval())
INSERT INTO job VALUES (nextval('job_id_seq'), 1), (DEFAULT, 2), (nextval('public."job_id_seq"'::regclass), 3); SELECT lastval()
INSERT INTO step VALUES (pg_catalog.nextval('STEP_id_seq'), 'a'); SELECT currval('step_id_seq')
INSERT INTO lease VALUES ('a', 'n2', 5), ('d', 'n2', 6) ON CONFLICT ON CONSTRAINT lease_pkey DO UPDATE SET rev = lease.rev + excluded.rev RETURNING *
INSERT INTO lease VALUES ('d'), ('d') ON CONFLICT ON CONSTRAINT lease_pkey DO UPDATE SET rev = 0
INSERT INTO part AS p VALUES ('a', 1), ('c', 1) ON CONFLICT ON CONSTRAINT "One" DO NOTHING RETURNING p.*
INSERT INTO step VALUES (1, 'a'), (2, 'a') ON CONFLICT ON CONSTRAINT step_pkey DO NOTHING
ALTER TABLE lease ADD UNIQUE (rev); INSERT INTO lease VALUES ('d', '', 1) ON CONFLICT ON CONSTRAINT lease_rev_key DO UPDATE SET owner = 'x'
ALTER TABLE lease ADD UNIQUE (rev); INSERT INTO lease VALUES ('d', '', 1) ON CONFLICT ON CONSTRAINT lease_pkey DO NOTHING
CREATE UNIQUE INDEX i ON lease (rev); INSERT INTO lease VALUES ('d', '', 1) ON CONFLICT ON CONSTRAINT i DO NOTHING
INSERT INTO part VALUES ('a', 1) ON CONFLICT ON CONSTRAINT one DO NOTHING
INSERT INTO part VALUES ('a', 1) ON CONFLICT ON CONSTRAINT lease_pkey DO NOTHING
INSERT INTO step VALUES (1, 'a') ON CONFLICT ON CONSTRAINT mha_counter DO NOTHING
INSERT INTO lease VALUES ('a') ON CONFLICT ON CONSTRAINT small DO NOTHING
UPDATE lease SET rev = quota FROM owner WHERE owner.name = lease.owner RETURNING *
UPDATE lease l SET name = l.name || o.name FROM owner o WHERE o.name = l.owner RETURNING l.name, o.quota * 2, tags -> 0, to_json(o)
UPDATE lease SET rev = lease.rev + 10 FROM lease old WHERE old.name = lease.name RETURNING old.rev, lease.rev, old.*
WITH old AS (TABLE lease) UPDATE lease SET owner = 'x' FROM old WHERE old.rev = lease.rev - 1 RETURNING old.owner, lease.name
UPDATE lease SET rev = rev + n FROM part WHERE lease = name AND n = 1 RETURNING n, (SELECT count(*) + part.n FROM owner)
UPDATE owner SET up = NULL FROM lease LEFT JOIN part p ON lease = lease.name WHERE owner = owner.name AND rev > 1 RETURNING n, to_json(p)
UPDATE job SET n = 1 FROM (VALUES (1, 'x')) a (k, v) FULL JOIN (VALUES (1)) b (k) USING (k), unnest(ARRAY['007']) u RETURNING *
UPDATE lease SET rev = 0 FROM owner WHERE false RETURNING quota
DELETE FROM lease USING owner o WHERE o.name = lease.owner AND up RETURNING *
DELETE FROM lease USING part WHERE lease = name AND n = 1 RETURNING name, part.*
DELETE FROM tree USING tree parent WHERE parent.id = tree.up RETURNING tree.id, parent.label
""".strip().splitlines()

REFUSED = """
UPDATE lease SET rev = 9 RETURNING (SELECT max(rev) FROM public.lease)
WITH old AS MATERIALIZED (SELECT owner FROM lease WHERE name = 'a') UPDATE lease SET owner = 'n2' RETURNING (SELECT owner FROM old)
WITH a AS (TABLE top), b AS (TABLE a) UPDATE lease SET rev = 9 RETURNING (WITH c AS (TABLE b) SELECT rev FROM c)
WITH old AS (SELECT 1 FROM lease WHERE name = 'd') INSERT INTO lease VALUES ('d') RETURNING EXISTS (SELECT 1 FROM old)
INSERT INTO lease VALUES ('d', '', 50), ('b', '', 0) ON CONFLICT (name) DO UPDATE SET rev = (SELECT rev + 1 FROM top)
INSERT INTO lease VALUES ('d', '', 50), ('b', '', 0) ON CONFLICT (name) DO UPDATE SET rev = 0 WHERE 3 IN (SELECT rev FROM top)
INSERT INTO lease VALUES ('a'), ('b') ON CONFLICT (name) DO UPDATE SET name = lease.name || (SELECT min(lease) FROM part)
DELETE FROM lease RETURNING (SELECT count(*) FROM part WHERE part.lease = lease.name)
DELETE FROM lease RETURNING ARRAY(SELECT one FROM nested)
UPDATE lease SET name = name || 'x' RETURNING (SELECT count(*) FROM owner, LATERAL (SELECT 1 FROM part WHERE lease > owner.name) p)
UPDATE tree SET id = id + 10 RETURNING up
UPDATE tree SET id = id + 10, label = up WHERE id = 1 OR id = 2
UPDATE tree SET id = tree.id + 10 FROM job j WHERE j.id = 1
INSERT INTO tree VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET id = tree.id + 10 RETURNING up
INSERT INTO lease VALUES ('a', '', 0), ('d', '', (SELECT count(*) FROM part WHERE lease = 'a')) ON CONFLICT (name) DO UPDATE SET name = 'z'
UPDATE job SET id = id + rev FROM top RETURNING rev
INSERT INTO job DEFAULT VALUES RETURNING id = currval('job_id_seq')
INSERT INTO job (n) VALUES (currval(pg_get_serial_sequence('job', 'id')))
INSERT INTO job VALUES (7, 0), (DEFAULT, currval('job_id_seq'))
INSERT INTO job VALUES (nextval('job_id_seq'), lastval())
INSERT INTO step (name, job) SELECT 'a', lastval()
INSERT INTO step VALUES (nextval('job_id_seq'), 'a')
INSERT INTO job (n) VALUES (nextval('job_id_seq'))
""".strip().splitlines()


@pytest.fixture(name="both")
def servers_with_the_schema(store, reference):  # noqa: F811
    run_on_both(store, reference, SCHEMA)
    return store, reference


def outcome(connection, sql):
    result = answer(connection, sql)
    tables = [sorted(answer(connection, f"SELECT * FROM {table}").rows, key=repr) for table in TABLES]
    return result.sqlstate or result._replace(rows=sorted(result.rows, key=repr)), tables


@pytest.mark.parametrize("sql", SAME)
def test_a_write_has_postgresqls_result(both, sql):
    ours, theirs = (outcome(c, sql) for c in both)
    assert theirs[0] != "42601" and ours == theirs


@pytest.mark.parametrize("sql", REFUSED)
def test_a_write_that_would_see_its_own_changes_is_refused(both, sql):
    assert answer(both[1], sql).message is None
    with pytest.raises(psycopg.errors.FeatureNotSupported) as caught:
        both[0].execute(sql)
    assert caught.value.diag.message_hint


def test_set_and_returning_use_the_same_match(both):
    rows = both[0].execute("UPDATE lease SET rev = n FROM part WHERE lease = name AND n >= %s RETURNING rev = n", [1]).fetchall()
    assert rows == [(True,), (True,)]
    rows = both[0].execute("UPDATE lease SET owner = u FROM (SELECT gen_random_uuid() AS u) s RETURNING owner = u::text").fetchall()
    assert rows == [(True,)] * 3


def test_returning_another_tables_column_reads_no_table_for_each_row(both):
    """A scan for each row would take minutes."""
    both[0].execute("INSERT INTO job (n) SELECT generate_series(2, 40000); SET statement_timeout = '20s'")
    for sql in "UPDATE job SET n = 0 FROM job old", "DELETE FROM job USING job old":
        assert both[0].execute(sql + " WHERE old.id = job.id RETURNING old.id = job.id").fetchall() == [(True,)] * 40000


def test_the_source_of_a_write_does_not_see_its_triggers(both):
    both[0].execute("""SET mha.dialect = sqlite; CREATE TRIGGER a AFTER INSERT ON job BEGIN INSERT INTO audit VALUES (1); END;
        CREATE TRIGGER b AFTER UPDATE ON lease BEGIN DELETE FROM part; END; SET mha.dialect = postgresql""")
    for sql in ("INSERT INTO job (n) VALUES (0), ((SELECT count(*) FROM audit)) RETURNING n = 0",
                "UPDATE lease SET rev = (SELECT count(*) FROM part WHERE n < rev + 9) RETURNING rev = 3"):
        assert set(both[0].execute(sql).fetchall()) == {(True,)}


@pytest.mark.parametrize("change", [
    "ALTER TABLE audit ADD FOREIGN KEY (n) REFERENCES job ON DELETE SET NULL",
    "SET mha.dialect = sqlite; CREATE TRIGGER a AFTER DELETE ON job BEGIN INSERT INTO audit VALUES (1); END"])
def test_a_prepared_or_cached_write_notices_a_later_cascade_or_trigger(both, node, change):  # noqa: F811
    sql, c = "DELETE FROM job WHERE id < 0 RETURNING (SELECT count(*) FROM audit)", both[0]
    c.execute(f"PREPARE p AS {sql}")
    runs = [lambda: c.execute(sql, prepare=False), lambda: c.execute(sql, prepare=True), lambda: c.execute("EXECUTE p")]
    for run in runs:
        run()
    with node.pg3(options="-c mha.dialect=postgresql") as other:
        other.execute(change)
    for run in reversed(runs):
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="audit"):
            run()


def test_the_effects_of_a_with_query_without_from_come_first(store, reference):  # noqa: F811
    """Kysely takes its migration lock in this way."""
    sql = """WITH s AS (SELECT set_config('lock_timeout', '5000', true) AS unused)
             SELECT current_setting('lock_timeout'), set_config('lock_timeout', '7000', true) FROM s"""
    for c in (store, reference):
        with c.transaction(force_rollback=True):
            assert answer(c, sql).rows == [[b"5s", b"7s"]]
            assert answer(c, "SHOW lock_timeout").rows == [[b"7s"]]


@pytest.mark.parametrize("key", ["true", "'f'::bool::int"])
@pytest.mark.parametrize("source", ["VALUES (2)", "SELECT 2"])
def test_a_constant_conflict_key_is_refused(store, source, key):  # noqa: F811
    with store.transaction(force_rollback=True):
        store.execute(f"CREATE TABLE single (n int); CREATE UNIQUE INDEX ON single (({key}))")
        assert answer(store, f"INSERT INTO single {source} ON CONFLICT (({key})) DO UPDATE SET n = excluded.n").sqlstate == "0A000"
