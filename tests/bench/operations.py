"""The operations of `contrib/bench operations` and their data. Both servers get the same SQL.

In a statement, $n stands for the size. A query with several rows has an ORDER BY, so that its results can be compared.
"""

import dataclasses
from collections.abc import Callable

ROWS = 10_000  # of a table, at the usual size
TABLES = 200  # of the schema, at the usual size
SERIES = "FROM generate_series(1, $n) g"
SHUFFLED = "(g * 7919 % $n)"  # each number below $n once

# Each is created before the first operation that names it, with $n = ROWS or ten times that.
DATA = {
    "host": ["CREATE TABLE host (id int PRIMARY KEY, name text NOT NULL, rack int NOT NULL)",
             "INSERT INTO host SELECT g, 'host-' || g, g % 40 FROM generate_series(1, $n / 10) g"],
    "vm": ["CREATE TABLE vm (id int PRIMARY KEY, host_id int NOT NULL, name text NOT NULL, state text NOT NULL, cpus int NOT NULL, "
           "bytes bigint NOT NULL, price numeric(10, 2) NOT NULL, created timestamptz NOT NULL, note text)",
           f"INSERT INTO vm SELECT g, 1 + g * 31 % ($n / 10), 'VM-' || {SHUFFLED}, CASE WHEN g % 5 = 0 THEN 'stopped' ELSE 'running' END, "
           f"1 + g % 16, g::bigint * 1048583, g % 9973 * 0.01, to_timestamp(1704067200 + {SHUFFLED} * (31536000 / $n)), "
           f"'Owner ' || md5(g::text) {SERIES}",
           "CREATE INDEX vm_host ON vm (host_id)"],
    # Another system's inventory, without an index. Nine tenths of it are in vm.
    "seen": ["CREATE TABLE seen (vm_id int NOT NULL, name text NOT NULL, lower_name text NOT NULL, ref text NOT NULL)",
             f"INSERT INTO seen SELECT g + $n / 10, 'VM-' || (g + $n / 10), 'vm-' || (g + $n / 10), (g + $n / 10)::text {SERIES}"],
    "spec": ["CREATE TABLE spec (id int PRIMARY KEY, doc jsonb NOT NULL)",
             "INSERT INTO spec SELECT g, jsonb_build_object('name', 'vm-' || g, 'cpus', 1 + g % 16, 'os', jsonb_build_object('family', 'linux', "
             f"'release', g % 7), 'disks', jsonb_build_array(g % 100, 20, 500)) {SERIES}"],
    "document": ["CREATE TABLE document (doc jsonb NOT NULL)",
                 "INSERT INTO document SELECT jsonb_object_agg('key-' || g, g) FROM generate_series(1, $n / 10) g"],
    "tagged": ["CREATE TABLE tagged (id int PRIMARY KEY, tags text[] NOT NULL)",
               f"INSERT INTO tagged SELECT g, ARRAY['team-' || g % 50, 'zone-' || g % 3, 'tier-' || g % 7] {SERIES}"],
    "event": ["CREATE TABLE event (id int PRIMARY KEY, at timestamptz NOT NULL, bytes bigint NOT NULL, message text NOT NULL)"],
    "pool": ["CREATE TABLE pool (id int PRIMARY KEY, name text NOT NULL)"],
    "volume": ["CREATE TABLE volume (id int PRIMARY KEY, pool_id int NOT NULL REFERENCES pool ON DELETE CASCADE, bytes bigint NOT NULL)",
               "CREATE INDEX volume_pool ON volume (pool_id)"],
}
NEW_TABLE = "CREATE TABLE {} (id int PRIMARY KEY, name text NOT NULL, state varchar(20) DEFAULT 'new', created timestamptz, doc jsonb)"
NO_EVENTS = ("TRUNCATE event",)
NEW_VOLUMES = ("TRUNCATE volume, pool", "INSERT INTO pool SELECT g, 'pool-' || g FROM generate_series(1, $n / 10) g",
               f"INSERT INTO volume SELECT g, 1 + g % ($n / 10), g {SERIES}", "ANALYZE pool", "ANALYZE volume")
EVENTS = "SELECT * FROM event ORDER BY id"
VOLUMES = "SELECT * FROM volume ORDER BY id"
COLUMNS = ("SELECT a.attname, format_type(a.atttypid, a.atttypmod), a.attnotnull FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid "
           "WHERE c.relname = '{}' AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum")
LOGIN = "log in"  # in place of a statement


@dataclasses.dataclass(frozen=True)
class Operation:
    """sql: what is timed. A function gets the size and the number of the run, and returns statements that no earlier run has sent.
    before: untimed statements that precede each run. check: a query that shows the effect of a write."""

    name: str
    title: str
    sql: str | Callable[[int, int], list[str]]
    size: int = ROWS
    unit: str = "rows"
    before: tuple[str, ...] = ()
    check: str | None = None


def event(number: int) -> tuple[str, ...]:
    return str(number), f"2024-03-{1 + number % 28:02} 10:{number % 60:02}:00+08", str(number * 1048583), f"disk {number} was attached"


def copy_data(size: int) -> bytes:
    return "".join("\t".join(event(number)) + "\n" for number in range(size)).encode()


def literal_reads(size: int, run: int) -> list[str]:
    return [f"SELECT name, state FROM vm WHERE id = {1 + number * 7919 % ROWS} AND bytes > {number}"
            for number in range(run * size, (run + 1) * size)]


def literal_joins(size: int, run: int) -> list[str]:
    return [f"SELECT vm.name, host.name FROM vm JOIN host ON host.id = vm.host_id WHERE vm.id = {1 + number * 7919 % ROWS} "
            f"AND vm.created > '2024-02-01 00:00:00.{number:06}+00'" for number in range(run * size, (run + 1) * size)]


def literal_list(size: int, run: int) -> list[str]:
    return [f"SELECT count(*), max(name) FROM vm WHERE id IN ({', '.join(str(run + 7 * i) for i in range(size))})"]


def literal_rows(size: int, run: int) -> list[str]:
    return ["INSERT INTO event VALUES " + ", ".join("(%s, '%s', %s, '%s')" % event(run + i) for i in range(size))]


# Reads come first, since a server is still busy after a write. The operations on a large schema come last, since its tables stay.
OPERATIONS = (
    Operation("join", "join on a key, grouped",
              "SELECT rack, count(*), sum(cpus) FROM vm JOIN host ON host.id = vm.host_id GROUP BY rack ORDER BY rack"),
    Operation("join-lower", "join on `lower()`", "SELECT count(*) FROM vm JOIN seen ON lower(vm.name) = lower(seen.lower_name)"),
    Operation("join-cast", "left join on a cast", "SELECT count(*), count(seen.ref) FROM vm LEFT JOIN seen ON seen.ref::int = vm.id"),
    Operation("full-join", "`FULL JOIN` without an index",
              "SELECT count(*), count(vm.id), count(seen.ref) FROM vm FULL JOIN seen ON seen.name = vm.name"),
    Operation("not-exists", "`NOT EXISTS` without an index",
              "SELECT count(*) FROM vm WHERE NOT EXISTS (SELECT 1 FROM seen WHERE seen.name = vm.name)"),
    Operation("not-in", "`NOT IN` with a subquery", "SELECT count(*) FROM vm WHERE id NOT IN (SELECT vm_id FROM seen)"),
    Operation("subquery", "correlated subquery", "SELECT id, (SELECT max(bytes) FROM vm WHERE host_id = host.id) FROM host ORDER BY id"),
    Operation("json-filter", "`jsonb @>` as a filter", """SELECT count(*) FROM spec WHERE doc @> '{"cpus": 4, "os": {"release": 3}}'"""),
    Operation("json-contains", "`jsonb @>` of large documents", "SELECT doc @> (doc - 'key-1') FROM document", ROWS // 10, "keys"),
    Operation("json-extract", "`->>` and `#>>`", "SELECT sum((doc ->> 'cpus')::int), max(doc #>> '{os,release}') FROM spec"),
    Operation("json-build", "`jsonb_agg` of built objects",
              "SELECT host_id, jsonb_agg(jsonb_build_object('id', id, 'name', name, 'cpus', cpus) ORDER BY id) FROM vm "
              "GROUP BY host_id ORDER BY host_id"),
    Operation("time-range", "range of timestamps", "SELECT count(*) FROM vm WHERE created >= '2024-03-01' AND created < '2024-09-01'"),
    Operation("time-group", "`date_trunc` and intervals",
              "SELECT date_trunc('day', created + interval '8 hours') AS day, count(*) FROM vm GROUP BY day ORDER BY day"),
    Operation("sum", "filtered `sum(bigint)`", "SELECT sum(bytes) FROM vm WHERE state = 'running'"),
    Operation("numeric", "grouped `numeric` arithmetic", "SELECT state, sum(price * cpus), avg(price) FROM vm GROUP BY state ORDER BY state"),
    Operation("distinct", "`count(DISTINCT)`", "SELECT count(DISTINCT name), count(DISTINCT host_id) FROM vm"),
    Operation("sort", "sort by text", "SELECT id, name FROM vm ORDER BY state, name DESC"),
    Operation("window", "rank and running sum",
              "SELECT max(place), max(total) FROM (SELECT rank() OVER (PARTITION BY host_id ORDER BY bytes) AS place, "
              "sum(cpus) OVER (PARTITION BY host_id ORDER BY bytes) AS total FROM vm) ranked"),
    Operation("like", "`LIKE` and `ILIKE`", "SELECT count(*) FROM vm WHERE note LIKE '%abc%' OR note ILIKE 'owner F%'"),
    Operation("regex", "regular expression", "SELECT count(*) FROM vm WHERE note ~ '[a-c]{3}[0-9]+$'"),
    Operation("array-filter", "array `@>` and `ANY`", "SELECT count(*) FROM tagged WHERE tags @> ARRAY['zone-1'] AND 'tier-3' = ANY (tags)"),
    Operation("unnest", "`unnest`, grouped", "SELECT tag, count(*) FROM tagged, unnest(tags) tag GROUP BY tag ORDER BY tag"),
    Operation("literals", "reads by key, with literals", literal_reads, 100, "statements"),
    Operation("literal-joins", "joins by key, with literals", literal_joins, 50, "statements"),
    Operation("in-list", "long `IN` list", literal_list, 1000, "values"),
    Operation("result", "large result", "SELECT * FROM vm ORDER BY id"),
    Operation("copy-out", "`COPY TO`", "COPY (SELECT * FROM vm ORDER BY id) TO STDOUT"),
    Operation("login", "login with TLS and SCRAM", lambda size, _: [LOGIN] * size, 1, "login"),
    Operation("copy-in", "`COPY FROM`", "COPY event FROM STDIN", 5000, before=NO_EVENTS, check=EVENTS),
    Operation("values", "`INSERT` with many `VALUES`", literal_rows, 500, before=NO_EVENTS, check=EVENTS),
    Operation("update", "`UPDATE` of a foreign key", "UPDATE volume SET pool_id = 1 + pool_id % ($n / 10), bytes = bytes * 2", 1000,
              before=NEW_VOLUMES, check=VOLUMES),
    Operation("delete", "`DELETE` that cascades", "DELETE FROM pool WHERE id > 1", 1000, before=NEW_VOLUMES, check=VOLUMES),
    Operation("create-index", "`CREATE INDEX`", "CREATE INDEX vm_name ON vm (name)", before=("DROP INDEX IF EXISTS vm_name",),
              check="SELECT id FROM vm WHERE name = 'VM-77'"),
    Operation("create-table", "`CREATE TABLE`", NEW_TABLE.format("added"), TABLES, "tables", ("DROP TABLE IF EXISTS added",),
              COLUMNS.format("added")),
    Operation("add-column", "`ADD COLUMN`", "ALTER TABLE t1 ADD COLUMN added int DEFAULT 0", TABLES, "tables",
              ("ALTER TABLE t1 DROP COLUMN IF EXISTS added",), COLUMNS.format("t1")),
    Operation("catalog", "catalog query after a schema change", COLUMNS.format("t2"), TABLES, "tables",
              ("ALTER TABLE t2 DROP COLUMN IF EXISTS added; ALTER TABLE t2 ADD COLUMN added int",)),
)
