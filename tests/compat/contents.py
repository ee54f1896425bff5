"""The contents of a store, read the same way from the released programs and from the current ones."""

import hashlib
import json

import psycopg2

# Rows that a running cluster does not rewrite.
LASTING_TABLES = ("cluster", "roster", "db_instance", "vip", "event", "audit", "backup", "group_config", "alert_rule", "certificate")
OBJECTS = "SELECT name, sql FROM sqlite_master WHERE name NOT LIKE 'sqlite%' AND name NOT LIKE '%mha%' ORDER BY name"
PASSWORD = "released secret"


def fill(execute, commits):
    """Objects and values of each kind. Enough commits make Raft write a compressed snapshot, and log entries after it."""
    execute("CREATE TABLE sample (id INTEGER PRIMARY KEY, i INTEGER, r REAL, t TEXT, b BLOB)")
    execute("CREATE UNIQUE INDEX sample_t ON sample (t)")
    execute("CREATE VIEW sample_view AS SELECT id, t FROM sample")
    execute("CREATE TABLE counter (n INTEGER) STRICT")
    execute("CREATE TRIGGER sample_counted AFTER DELETE ON sample BEGIN UPDATE counter SET n = n - 1; END")
    execute("INSERT INTO sample VALUES (1, -9223372036854775807, 0.1, 'Grüße, 世界', x'00ff'), (2, NULL, NULL, NULL, NULL),"
            " (3, 0, 1e300, 'it''s', zeroblob(20000))")
    execute("INSERT INTO counter VALUES (0)")
    for _ in range(commits):
        execute("UPDATE counter SET n = n + 1")


def user_data(execute):
    """What fill() has stored, in a form that JSON can hold."""
    rows = execute("SELECT quote(id) || quote(i) || quote(r) || quote(t) || quote(b) FROM sample ORDER BY id")
    return {"objects": [list(row) for row in execute(OBJECTS)],
            "sample": hashlib.sha256("\n".join(row[0] for row in rows).encode()).hexdigest(),
            "counter": execute("SELECT n FROM counter")[0][0]}


def executor(lab, database):
    """execute(sql) on n1's local socket, as root."""
    connection = psycopg2.connect(host=lab.dir + "/n1/run", port=lab.env["LAB_SQL_PORT"], dbname=database, user="root")
    connection.autocommit = True

    def execute(sql):
        with connection.cursor() as cursor:
            cursor.execute(sql)
            return cursor.fetchall() if cursor.description else None
    return execute


def columns(execute):
    """{table: its columns} of the cluster's own database."""
    tables = execute("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'secret%' AND name NOT LIKE 'sqlite%'")
    return {table: [row[1] for row in execute(f"PRAGMA table_info({table})")] for table, in tables}


def rows(execute, table, names):
    return [list(row) for row in execute("SELECT %s FROM %s" % (", ".join(f'"{name}"' for name in names), table))]


def shell(lab, *words, **more):
    """mha-shell on n1's local socket, which needs no certificate."""
    return lab.run("exec", "n1", "mha-shell", "-y", *words, **more)


def shell_json(lab, *words):
    return json.loads(shell(lab, "-f", "json", *words).stdout)
