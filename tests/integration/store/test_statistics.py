"""The store keeps the query planner's statistics by itself."""
import pytest
from sqlclient import value
from sqlfixtures import node, node_survives  # noqa: F401 (fixtures)
from storenode import NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED
TABLE = '''"the ""port's"""'''
# It overflows if the plan visits the rows of another network.
QUERY = f"SELECT count(*) FROM {TABLE} WHERE abs(trap) = 0 AND net = 0 AND deleted = 0"
FILL = f"""WITH RECURSIVE g(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM g WHERE i < 900)
    INSERT INTO {TABLE} SELECT i % 100, 0, iif(i % 100, -9223372036854775808, 0) FROM g"""


def test_a_table_is_analyzed_when_it_doubles_or_gains_an_index(node):  # noqa: F811
    with node.pg3() as c, node.pg3() as reader:
        def wait_analyzed(index, stat):
            wait_for(lambda: value(c, "SELECT max(stat) FROM sqlite_stat1 WHERE idx = %s", index) == stat, "the statistics", limit_s=120)
        c.execute("CREATE TABLE grows (a PRIMARY KEY); INSERT INTO grows VALUES (1); ANALYZE")
        c.execute(f"CREATE TABLE {TABLE} (net, deleted, trap); CREATE INDEX by_net ON {TABLE} (net); CREATE INDEX by_flag ON {TABLE} (deleted)")
        assert value(c, QUERY) == 0
        assert value(c, f"{FILL}; {QUERY}") == "22003"
        c.execute(FILL)
        reader.execute("BEGIN; SELECT random()")
        wait_analyzed("by_flag", "900 900")
        assert value(c, QUERY) == 9  # on connections that were open before
        reader.execute("UPDATE grows SET a = 1; COMMIT")  # ANALYZE is not a concurrent write
        c.execute(f"CREATE INDEX by_both ON {TABLE} (net, deleted); INSERT INTO grows SELECT rowid + 1 FROM {TABLE}")
        wait_analyzed("by_both", "900 9 9")
        wait_analyzed("sqlite_autoindex_grows_1", "901 1")


def test_an_index_with_one_value_still_serves_a_search_for_another(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("CREATE TABLE job (state, trap); CREATE INDEX by_state ON job (state)")
        c.execute("WITH RECURSIVE g(i) AS (SELECT 1 UNION ALL SELECT i FROM g LIMIT 50000) INSERT INTO job SELECT 'done', 1 << 63 FROM g; ANALYZE")
        assert value(c, "SELECT count(*) FROM job WHERE abs(trap) = 0 AND state = 'new'") == 0


@pytest.mark.parametrize("dialect, key", [("sqlite", "lower(%s)"), ("postgresql", "coalesce(%s, '')")], ids=["sqlite", "postgresql"])
def test_statistics_do_not_change_the_rows_of_a_join_on_an_indexed_expression(node, dialect, key):  # noqa: F811
    live = f"SELECT l.id FROM lease l JOIN nic n ON {key % 'n.mac'} = {key % 'l.mac'} WHERE n.state = 'up'"
    count = f"SELECT count(*) FROM ({live}) j"
    with node.pg3(options="-c mha.dialect=" + dialect) as c, node.pg3() as admin:
        c.execute("DROP TABLE IF EXISTS nic; DROP TABLE IF EXISTS lease")
        c.execute(f"CREATE TABLE nic (id integer PRIMARY KEY, mac text, state text); CREATE UNIQUE INDEX nic_mac ON nic ({key % 'mac'});"
                  "CREATE TABLE lease (id integer PRIMARY KEY, mac text)")
        c.execute("INSERT INTO nic VALUES " + ",".join(f"({i}, '52:54:00:AB:{i:05X}', 'up')" for i in range(1, 301)))
        c.execute("INSERT INTO lease SELECT a.id * 10 + b.id, a.mac FROM nic a, nic b WHERE b.id <= 10")
        c.execute("UPDATE nic SET state = 'down' WHERE id = 17")
        admin.execute("ANALYZE")
        assert value(c, count) == 2990
        with c.transaction():
            assert value(c, count) == 2990
        assert c.execute(f"DELETE FROM lease WHERE id NOT IN ({live})").rowcount == 10
        c.execute("SET mha.read_consistency = stale")
        wait_for(lambda: value(c, "SELECT count(*) FROM lease") == 2990, "the local copy")
        assert value(c, count) == 2990


def test_a_join_by_an_automatic_index_keeps_its_collation(node):  # noqa: F811
    with node.pg3() as c:
        c.execute("CREATE TABLE bare (name TEXT COLLATE RTRIM); CREATE TABLE padded (name TEXT COLLATE RTRIM)")
        c.execute("INSERT INTO bare VALUES ('a'), ('b'); INSERT INTO padded SELECT name || '  ' FROM bare")
        assert value(c, "SELECT count(*) FROM bare JOIN padded USING (name)") == 2


def test_statistics_do_not_turn_a_join_into_a_cross_join(node):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as c:
        c.execute("CREATE TABLE vm (id int PRIMARY KEY, power text); CREATE TABLE tag (id int PRIMARY KEY, vm text, n int);"
                  "INSERT INTO vm SELECT g, 'on' FROM generate_series(1, 1000) g;"
                  "INSERT INTO tag SELECT g, (g % 1000 + 1)::text, g % 1000 + 1 FROM generate_series(1, 20000) g; ANALYZE")
        # It divides by zero if the plan pairs a tag with another machine.
        assert value(c, "SELECT count(*) FROM tag t, vm v WHERE 1 / (t.n = v.id)::int = 1 AND t.vm = v.id::text AND v.power = 'on'") == 20000


def test_a_filtered_join_of_new_tables_is_not_a_cross_join(node):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as c, c.transaction(force_rollback=True):  # so they have no statistics
        c.execute("CREATE TABLE guest (id int PRIMARY KEY, state text); CREATE TABLE label (guest text, n int, kind text);"
                  "INSERT INTO guest VALUES (1, 'on'), (2, 'on'); INSERT INTO label SELECT id::text, id, 'os' FROM guest")
        # It divides by zero if the plan pairs a label with another guest.
        join = "1 / (l.n = g.id)::int = 1 AND l.guest = g.id::text"
        assert value(c, f"SELECT count(*) FROM label l JOIN guest g ON {join} WHERE g.state = 'on' AND l.kind = 'os'") == 2


def test_a_partial_index_does_not_prevent_an_automatic_one(node):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as c, c.transaction(force_rollback=True):
        c.execute("CREATE TABLE volume (name text, n int, deleted int); CREATE UNIQUE INDEX ON volume (name) WHERE deleted = 0;"
                  "INSERT INTO volume SELECT 'v' || g, g, 0 FROM generate_series(1, 1000) g; ANALYZE volume")
        assert value(c, "SELECT count(b.n) FROM volume a LEFT JOIN volume b ON 1 / (b.n = a.n)::int = 1 AND b.name = a.name") == 1000


@pytest.mark.parametrize("key", ["due IS NULL", "due > 500"])
def test_an_index_on_a_condition_gives_the_order(node, key):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as c, c.transaction(force_rollback=True):
        c.execute(f"CREATE TABLE task (due int); CREATE INDEX ON task (({key}), due); INSERT INTO task SELECT generate_series(1, 1000)")
        # It divides by zero if the plan sorts all rows.
        assert value(c, f"SELECT due FROM task WHERE 1 / (due < 9)::int = 1 ORDER BY {key}, due NULLS FIRST LIMIT 1") == 1


@pytest.fixture(name="keys", scope="module")
def char_keys(node):  # noqa: F811
    with node.pg3(options="-c mha.dialect=postgresql") as c, node.pg3() as plain:
        c.execute("CREATE TABLE keyed (id char(8) PRIMARY KEY, n int); CREATE TABLE wanted (id char(6), name varchar(9));"
                  "INSERT INTO keyed SELECT 'k' || g, 0 FROM generate_series(1, 2000) g; INSERT INTO keyed VALUES ('a', 1), ('a b', 1);"
                  "INSERT INTO wanted VALUES ('a', 'a '), ('b', 'b'), (NULL, NULL)")
        plain.execute("INSERT INTO keyed VALUES ('b', 1), ('b  ', 1), ('b           ', 1); ANALYZE")
        yield c


@pytest.mark.parametrize("rest, args, count", [
    ("k.id = 'b '", (), 3), ("k.id = %s", ("a",), 1), ("k.id = %s::text", ("a",), 1), ("k.id IN ('a', %s, NULL)", ("b",), 4),
    ("k.id = ANY (%s)", (["a", "b"],), 4), ("k.id IN (SELECT id FROM wanted)", (), 4), ("k.id = w.id", (), 4), ("w.name = k.id", (), 4)])
def test_a_char_key_is_searched_in_its_index(keys, rest, args, count):
    # It divides by zero if the plan visits the other rows.
    trap = "1 / (k.id < 'k')::int = 1"
    assert value(keys, f"SELECT count(*) FROM keyed k{', wanted w' if 'w.' in rest else ''} WHERE {trap} AND {rest}", *args) == count


@pytest.mark.parametrize("rest", ["item WHERE {} AND id = 'k7' AND state = 'on'", "item WHERE {} AND site = 'a' AND code = 'c7'",
                                  "items WHERE {} AND id = 'k7'"], ids=["two indexes", "composite", "view"])
def test_the_most_selective_char_key_is_searched(keys, rest):
    with keys.transaction(force_rollback=True):
        keys.execute("CREATE TABLE item (id char(8) PRIMARY KEY, state char(3), site char(3), code char(8), UNIQUE (site, code));"
                     "CREATE INDEX ON item (state); CREATE VIEW items AS SELECT * FROM item;"
                     "INSERT INTO item SELECT 'k' || g, 'on', 'a', 'c' || g FROM generate_series(1, 2000) g; ANALYZE item")
        assert value(keys, "SELECT count(*) FROM " + rest.format("1 / (code::text = 'c7')::int = 1")) == 1


def test_a_list_of_char_keys_can_be_grouped_and_sorted(keys):
    assert keys.execute("SELECT id IN ('a', 'b'), count(*) FROM keyed GROUP BY id IN ('a', 'b') ORDER BY 2").fetchone() == (True, 4)
    assert keys.execute("SELECT DISTINCT id IN ('a', 'b') FROM keyed ORDER BY id IN ('a', 'b')").fetchall() == [(False,), (True,)]
    assert value(keys, "SELECT count(*) FROM keyed WHERE id IN (SELECT id FROM keyed WHERE id IN ('a', 'b'))") == 4


def test_a_char_column_without_an_index_gets_an_automatic_one(keys):
    keys.execute("CREATE TABLE unkeyed (id char(9)); INSERT INTO unkeyed SELECT id FROM keyed WHERE n = 0")
    assert value(keys, "SELECT count(u.id) FROM keyed k LEFT JOIN unkeyed u ON 1 / (u.id::text = k.id::text)::int = 1 AND u.id = k.id") == 2000


def test_a_char_key_in_a_subquery_gets_an_automatic_index(keys):
    rest = "(SELECT * FROM keyed WHERE n = 0) s ON 1 / (s.id::text = k.id::text)::int = 1 AND s.id = k.id"
    assert value(keys, "SELECT count(s.id) FROM keyed k LEFT JOIN " + rest) == 2000


def test_a_char_key_that_is_being_written_is_found_in_a_list(keys):
    assert keys.execute("INSERT INTO keyed VALUES ('x', 1), ('y', 1) RETURNING id IN ('x', 'y')").fetchall() == [(True,)] * 2
    assert keys.execute("DELETE FROM keyed WHERE id IN ('x', 'y') RETURNING id IN ('x', 'y')").fetchall() == [(True,)] * 2
