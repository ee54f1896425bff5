"""Schema changes that leave the rows as they are copy no table, so they work beyond the size limit of a transaction."""
import psycopg
import pytest
from sqlfixtures import node, node_survives  # noqa: F401
from sqlreference import store  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

ROWS = 700  # of 100 kB


def one(connection, sql):
    return connection.execute(sql).fetchone()[0]


@pytest.fixture(scope="module")
def large_table(node):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as c:
        c.execute("CREATE TABLE big (id serial PRIMARY KEY, name varchar(10), n int DEFAULT 1, body text)")
        for _ in range(ROWS // 100):
            c.execute("INSERT INTO big (name, body) SELECT 'a', repeat('x', 100000) FROM generate_series(1, 100)")
        c.execute("CREATE TABLE child (big int REFERENCES big); INSERT INTO child VALUES (1)")


@pytest.fixture
def big(large_table, store):  # noqa: F811
    with store.transaction(force_rollback=True):
        yield store


def refusal(connection, sql):
    with pytest.raises(psycopg.Error) as caught, connection.transaction():
        connection.execute(sql)
    return caught.value.diag


@pytest.mark.parametrize("change,insert,expected", [
    ("ALTER n SET DEFAULT 2", "(name) VALUES ('b') RETURNING n", 2),
    ("ALTER n DROP DEFAULT", "(name) VALUES ('b') RETURNING n", None),
    ("ALTER name TYPE varchar(20)", "(name) VALUES (repeat('b', 20)) RETURNING length(name)", 20),
    ("ALTER name TYPE text", "(name) VALUES (repeat('b', 99)) RETURNING length(name)", 99),
    ("ALTER n TYPE bigint", "(n) VALUES (5000000000) RETURNING n", 5000000000),
    ("ALTER name SET NOT NULL", "(n) VALUES (1)", "23502"),
    ("ADD CHECK (n < 5)", "(n) VALUES (5)", "23514"),
    ("ADD m int DEFAULT 3 CHECK (m > 0)", "(m) VALUES (0)", "23514")])
def test_a_large_table_is_changed(big, change, insert, expected):
    big.execute("ALTER TABLE big " + change)
    assert one(big, "SELECT sum(n) FROM big WHERE name = 'a'") == ROWS
    insert = "INSERT INTO big " + insert
    assert (one(big, insert) if "RETURNING" in insert else refusal(big, insert).sqlstate) == expected


@pytest.mark.parametrize("change,sqlstate", [("ADD CHECK (id < 700)", "23514"), ("ADD m int NOT NULL", "23502"),
                                             ("ALTER body TYPE varchar(5)", "22001")])
def test_the_rows_are_checked(big, change, sqlstate):
    assert refusal(big, "ALTER TABLE big " + change).sqlstate == sqlstate


def test_a_dropped_default_stays_in_the_older_rows(big):
    """As Django adds a field."""
    big.execute("ALTER TABLE big ADD up boolean DEFAULT true NOT NULL, ADD m int DEFAULT 7")
    big.execute("ALTER TABLE big ALTER up DROP DEFAULT, ALTER m DROP DEFAULT")
    assert one(big, "SELECT count(*) FROM big WHERE up AND m = 7") == ROWS
    assert one(big, "SELECT count(column_default) FROM information_schema.columns WHERE column_name IN ('up', 'm')") == 0
    assert refusal(big, "INSERT INTO big (name) VALUES ('b')").sqlstate == "23502"
    assert one(big, "INSERT INTO big (up) VALUES (false) RETURNING m") is None
    assert one(big, "INSERT INTO big (up, m) VALUES (false, DEFAULT) RETURNING m") is None
    assert one(big, "UPDATE big SET m = DEFAULT WHERE id = 1 RETURNING m") is None
    with big.cursor().copy("COPY big (up) FROM STDIN") as copy:
        copy.write("f\n")
    assert one(big, "SELECT count(m) FROM big WHERE NOT up") == 0
    assert refusal(big, "ALTER TABLE big ADD FOREIGN KEY (m) REFERENCES big ON DELETE SET DEFAULT").sqlstate == "0A000"


def test_older_rows_keep_their_value_under_a_new_default(store):  # noqa: F811
    with store.transaction(force_rollback=True):
        store.execute("CREATE TABLE small (id int); INSERT INTO small VALUES (1); ALTER TABLE small ADD m int DEFAULT 7, ADD k int")
        store.execute("ALTER TABLE small ALTER m SET DEFAULT 8; ALTER TABLE small ALTER k SET DEFAULT 9; INSERT INTO small VALUES (2)")
        assert store.execute("SELECT * FROM small ORDER BY id").fetchall() == [(1, 7, None), (2, 8, 9)]


def test_the_advice_of_a_refusal_works(large_table, store):  # noqa: F811
    store.execute("ALTER TABLE big ADD late int DEFAULT 7")
    found = refusal(store, "ALTER TABLE big ALTER late SET DEFAULT 8")
    assert found.sqlstate == "54000" and 'SET "late" = "late"' in found.message_hint
    for part in range(7):
        store.execute(f"UPDATE big SET late = late WHERE id % 7 = {part}")
    store.execute("ALTER TABLE big ALTER late SET DEFAULT 8")
    assert one(store, "SELECT count(*) FROM big WHERE late = 7") == ROWS


DJANGO = {
    "3.2": """ALTER TABLE big ALTER COLUMN id TYPE bigint USING id::bigint; DROP SEQUENCE IF EXISTS big_id_seq CASCADE; CREATE SEQUENCE big_id_seq;
              ALTER TABLE big ALTER COLUMN id SET DEFAULT nextval('"big_id_seq"'); SELECT setval('"big_id_seq"', MAX(id)) FROM big;
              ALTER SEQUENCE big_id_seq OWNED BY big.id""",
    "4.1": "ALTER TABLE big ALTER COLUMN id TYPE bigint USING id::bigint; ALTER SEQUENCE IF EXISTS big_id_seq AS bigint"}


@pytest.mark.parametrize("version", DJANGO)
def test_django_moves_to_big_auto_field(big, version):
    big.execute("ALTER TABLE child DROP CONSTRAINT child_big_fkey")
    big.execute(DJANGO[version])
    big.execute("ALTER TABLE child ALTER big TYPE bigint, ADD FOREIGN KEY (big) REFERENCES big DEFERRABLE INITIALLY DEFERRED")
    assert one(big, "INSERT INTO big (name) VALUES ('b') RETURNING id") == ROWS + 1
    big.execute("SELECT setval('big_id_seq', 5000000000)")
    assert one(big, "INSERT INTO big (name) VALUES ('b') RETURNING id") == 5000000001
    assert one(big, "SELECT count(*) FROM big JOIN child ON big = id") == 1
