"""Names that differ only in case: PostgreSQL holds both, and SQLite takes them for one."""
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import answer, reference, store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

SETUP = """
CREATE TYPE "Kind" AS ENUM ('a');
CREATE SEQUENCE "Spare";
CREATE SEQUENCE "Counter";
CREATE FUNCTION "Touch"() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN END$$;
CREATE TABLE "Hosts" (id int PRIMARY KEY DEFAULT nextval('"Counter"'), "hostName" text, rack int CONSTRAINT "Small" CHECK (rack < 9));
CREATE UNIQUE INDEX "ByName" ON "Hosts" ("hostName");
CREATE VIEW "Racks" AS SELECT rack AS "Rack" FROM "Hosts";
CREATE TABLE other (n int);
CREATE INDEX other_n ON other (n);
INSERT INTO "Hosts" VALUES (1, 'a', 1)
"""
STATE = ["SELECT relname::text, relkind::text FROM pg_class WHERE relnamespace = 2200 ORDER BY 1",
         """SELECT table_name::text, column_name::text, data_type::text, is_nullable::text, column_default::text
            FROM information_schema.columns WHERE table_schema = 'public' ORDER BY 1, ordinal_position""",
         "SELECT conname::text FROM pg_constraint WHERE connamespace = 2200 ORDER BY 1",
         "SELECT typname::text FROM pg_type WHERE typtype = 'e' ORDER BY 1",
         "SELECT description FROM pg_description WHERE objoid >= 16384", 'SELECT * FROM "Racks"', 'DROP FUNCTION "Touch"()']
SAME = """
ALTER TABLE hosts ADD n int
ALTER TABLE Hosts DROP rack CASCADE
ALTER TABLE hosts RENAME TO machines
ALTER TABLE hosts OWNER TO postgres
ALTER TABLE "Hosts" RENAME hostname TO name
ALTER TABLE "Hosts" ALTER hostname TYPE int USING 0
ALTER TABLE "Hosts" ADD UNIQUE (hostname)
ALTER TABLE "Hosts" ADD FOREIGN KEY (rack) REFERENCES hosts
ALTER TABLE "Hosts" DROP CONSTRAINT small
ALTER TABLE "Hosts" DROP CONSTRAINT IF EXISTS small
ALTER TABLE "Hosts" RENAME CONSTRAINT small TO tiny
ALTER TABLE "Hosts" ADD CONSTRAINT small CHECK (rack < 5); ALTER TABLE "Hosts" DROP CONSTRAINT "Small"
ALTER TABLE "Hosts" ALTER id SET DEFAULT nextval('counter')
ALTER TABLE other ADD "Check" int; ALTER TABLE other ADD CHECK (n > 0)
CREATE INDEX ON hosts (rack)
CREATE INDEX ON "Hosts" (hostname)
CREATE OR REPLACE VIEW "Racks" AS SELECT rack FROM "Hosts"
CREATE SEQUENCE IF NOT EXISTS hosts
CREATE SEQUENCE IF NOT EXISTS counter
CREATE TYPE kind AS ENUM ('b'); DROP TYPE "Kind"
CREATE TYPE kind AS ENUM ('b'); DROP TYPE "Kind", kind
COMMENT ON TABLE hosts IS 'x'
COMMENT ON COLUMN "Hosts".hostname IS 'x'
COMMENT ON SEQUENCE spare IS 'x'
DROP SEQUENCE spare
DROP SEQUENCE IF EXISTS spare, counter CASCADE
DROP TYPE IF EXISTS kind
DROP FUNCTION IF EXISTS touch()
ALTER TABLE "Hosts" RENAME TO hosts; ALTER TABLE hosts RENAME "hostName" TO hostname; ALTER INDEX "ByName" RENAME TO byname
ALTER TABLE "Hosts" RENAME TO "HOSTS"; INSERT INTO "HOSTS" (rack) VALUES (9)
ALTER TABLE "Hosts" RENAME TO "Hosts"
ALTER INDEX "ByName" RENAME TO "ByName"
ALTER TABLE "Hosts" DROP "hostName", ADD hostname text
ALTER TABLE IF EXISTS "Hosts" ADD IF NOT EXISTS "hostName" text; CREATE TABLE IF NOT EXISTS "Hosts" (n int); TRUNCATE "Hosts", "Hosts"
DROP INDEX IF EXISTS "ByName"; DROP VIEW IF EXISTS "Racks"; DROP TABLE IF EXISTS "Hosts"; DROP SEQUENCE IF EXISTS "Counter"
SELECT * FROM hosts; SELECT * FROM racks; SELECT * FROM "Other"; SELECT hostname FROM "Hosts"; SELECT rack FROM "Racks"
INSERT INTO hosts VALUES (2); INSERT INTO "Hosts" (id, hostname) VALUES (2, 'b'); INSERT INTO "Hosts" ("ID") VALUES (2)
UPDATE hosts SET rack = 2; UPDATE "Hosts" SET "Rack" = 2; DELETE FROM hosts; DELETE FROM "Hosts" WHERE hostname = 'a'
INSERT INTO "Hosts" VALUES (2, 'a') ON CONFLICT (hostname) DO NOTHING; COPY hosts FROM STDIN; COPY "Hosts" (hostname) TO STDOUT
ALTER TABLE other ADD hostname text; INSERT INTO other VALUES (1, 'outer'); SELECT (SELECT hostname FROM "Hosts") FROM other
ALTER TABLE "Hosts" ADD CHECK (hostname <> ''); CREATE INDEX ON "Hosts" (lower(hostname)); CREATE VIEW v AS SELECT id FROM hosts
SELECT to_regclass('hosts'), to_regclass('"Hosts"'), to_regclass('racks'), to_regclass('byname'), to_regclass('OTHER')
"""
REFUSED = """
ALTER TABLE "Hosts" ADD COLUMN IF NOT EXISTS hostname text
ALTER TABLE "Hosts" ADD COLUMN IF NOT EXISTS hostName text
ALTER TABLE "Hosts" ADD COLUMN IF NOT EXISTS "Rack" int
ALTER TABLE "Hosts" ADD hostname text
ALTER TABLE "Hosts" DROP COLUMN IF EXISTS hostname
ALTER TABLE "Hosts" DROP hostName
ALTER TABLE "Hosts" RENAME rack TO hostname
ALTER TABLE IF EXISTS hosts DROP rack CASCADE
ALTER TABLE IF EXISTS Hosts RENAME TO machines
ALTER TABLE other RENAME TO hosts
ALTER INDEX IF EXISTS byname RENAME TO names
ALTER INDEX other_n RENAME TO byname
CREATE TABLE IF NOT EXISTS hosts (n int)
CREATE TABLE IF NOT EXISTS Hosts (n int)
CREATE TABLE IF NOT EXISTS public."Other" (id serial PRIMARY KEY)
CREATE TABLE IF NOT EXISTS racks (n int)
CREATE TABLE hosts (n int)
CREATE TABLE twins ("hostName" text, hostname text)
CREATE UNIQUE INDEX IF NOT EXISTS byname ON "Hosts" ("hostName")
CREATE VIEW racks AS SELECT 1 AS n
CREATE OR REPLACE VIEW racks AS SELECT 5 AS "Rack"
CREATE SEQUENCE IF NOT EXISTS spare
CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN END$$
DROP TABLE IF EXISTS hosts CASCADE
DROP TABLE IF EXISTS other, Hosts CASCADE
DROP TABLE IF EXISTS "Other"
DROP TABLE hosts CASCADE
DROP VIEW IF EXISTS racks
DROP INDEX IF EXISTS byname
TRUNCATE hosts
TRUNCATE other, "OTHER"
"""


def attempt(connection, sql):
    answer(connection, "SAVEPOINT one")
    got = answer(connection, sql)
    answer(connection, "ROLLBACK TO one" if got.sqlstate else "RELEASE one")
    return got


def outcomes(connection, statements):
    with connection.transaction(force_rollback=True):
        assert answer(connection, SETUP).message is None
        return [(got.sqlstate, got.rows) for got in (attempt(connection, sql) for sql in statements + STATE)]


def test_a_schema_change_finds_what_it_finds_in_postgresql(store, reference):  # noqa: F811
    for line in SAME.strip().splitlines():
        assert outcomes(store, line.split("; ")) == outcomes(reference, line.split("; ")), line


def test_what_needs_both_names_is_refused(store):  # noqa: F811
    unchanged = outcomes(store, [])
    assert [sql for sql in REFUSED.strip().splitlines() if outcomes(store, [sql]) != [("0A000", None), *unchanged]] == []


@pytest.fixture(params=["INTEGER", "SERIAL"])
def moved(request, store):  # noqa: F811
    """An application that began in the sqlite dialect, with capitals and without quotes."""
    with store.transaction(force_rollback=True):
        store.execute("SET LOCAL mha.dialect = 'sqlite'")
        store.execute(f"""CREATE TABLE Hosts (Id {request.param} PRIMARY KEY, hostName text, Rack int); CREATE INDEX ByName ON Hosts (hostName);
                          CREATE VIEW Racks AS SELECT Id FROM Hosts; CREATE TRIGGER Added AFTER INSERT ON HOSTS BEGIN SELECT 1; END;
                          INSERT INTO Hosts VALUES (1, 'a', 1)""")
        store.execute("SET LOCAL mha.dialect = 'postgresql'")
        yield store


def test_an_application_keeps_its_spelling_when_it_changes_the_dialect(moved):
    for _ in range(2):  # the first round rewrites the definition
        moved.execute("""CREATE TABLE IF NOT EXISTS Hosts (Id int PRIMARY KEY, hostName text); CREATE INDEX IF NOT EXISTS ByName ON Hosts (hostName);
                         ALTER TABLE Hosts ADD IF NOT EXISTS hostName text, ADD IF NOT EXISTS Cores int UNIQUE;
                         ALTER TABLE hosts ALTER hostname SET NOT NULL; CREATE TABLE IF NOT EXISTS disk (host int REFERENCES hosts (id))""")
    assert moved.execute("SELECT hostname, cores FROM hosts").fetchall() == [("a", None)]
    moved.execute("UPDATE hosts SET hostname = 'b' WHERE rack = 1; ALTER TABLE hosts ADD CHECK (rack > 0)")
    assert moved.execute("SELECT id FROM racks").fetchall() == [(1,)]
    assert moved.execute("SELECT to_regclass('hosts')::text").fetchall() == [('"Hosts"',)]
    moved.execute("""DROP TRIGGER IF EXISTS Added; DROP VIEW IF EXISTS Racks; DROP INDEX ByName; ALTER TABLE Hosts DROP IF EXISTS Rack;
                     TRUNCATE Hosts, disk; DROP TABLE IF EXISTS Hosts, disk""")
    assert moved.execute("SELECT name FROM sqlite_master WHERE tbl_name LIKE 'hosts'").fetchall() == []


def test_its_migration_to_lower_case_is_refused_and_a_rename_works(moved):
    for sql in ("ALTER TABLE Hosts ADD IF NOT EXISTS hostname text", "ALTER TABLE Hosts DROP IF EXISTS hostname",
                "CREATE TABLE IF NOT EXISTS hosts (n int)", "DROP TABLE IF EXISTS hosts CASCADE", "TRUNCATE hosts",
                "DROP TRIGGER IF EXISTS added", "DROP VIEW IF EXISTS racks"):
        assert attempt(moved, sql).sqlstate == "0A000", sql
    moved.execute('ALTER TABLE "Hosts" RENAME TO hosts; ALTER TABLE hosts RENAME "hostName" TO hostname')
    moved.execute("CREATE TABLE IF NOT EXISTS hosts (n int); ALTER TABLE hosts ADD IF NOT EXISTS hostname text; INSERT INTO hosts (rack) VALUES (2)")
    assert moved.execute("SELECT racks.id, hostname FROM racks JOIN hosts ON hosts.id = racks.id ORDER BY 1").fetchall() == [(1, "a"), (2, None)]


def test_the_sqlite_dialect_ignores_case(store):  # noqa: F811
    with store.transaction(force_rollback=True):
        store.execute(SETUP)
        store.execute("SET LOCAL mha.dialect = 'sqlite'")
        store.execute("""CREATE TABLE IF NOT EXISTS hosts (id SERIAL PRIMARY KEY); ALTER TABLE hosts ADD IF NOT EXISTS HOSTNAME text;
                         ALTER TABLE IF EXISTS hosts DROP IF EXISTS hostname; TRUNCATE hosts, HOSTS; DROP TABLE IF EXISTS hosts, HOSTS CASCADE""")
        assert store.execute("SELECT name FROM sqlite_master WHERE name LIKE 'hosts'").fetchall() == []
