"""Who may read and watch a history (docs/watch.md). The users' sessions are on the node that does not lead."""
import contextlib
import itertools
import json

import psycopg
import pytest

import library
from sqlclient import value
from storecluster import store_cluster
from storenode import NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED
DENIED = "42501"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def nodes():
    with store_cluster(2, profile="relaxed") as cluster:
        for n in cluster.nodes:
            n.sql = f"{{auth: scram, listen: {n.address}}}"
            n.configure(cluster.nodes)
        yield cluster.form()


@pytest.fixture
def root(nodes):
    with psycopg.connect(host=str(nodes[0].run), port=nodes[0].port, dbname="config", user="root", autocommit=True) as c:
        yield c


@pytest.fixture
def user(root):
    """It has every privilege on the table own, and none on the table other."""
    name = f"u{next(NUMBERS)}"
    for table in ("own", "other"):
        root.execute(f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} (k integer PRIMARY KEY, v text); ALTER TABLE {table} ENABLE HISTORY")
    root.execute(f"CREATE USER {name} PASSWORD 'secret'")
    root.execute(f"GRANT ALL ON own TO {name}")
    return name


def next_changes(c):
    def take():
        c.pgconn.consume_input()
        return [json.loads(notice.extra) for notice in iter(c.pgconn.notifies, None)]
    return [(change["op"], change.get("new")) for change in wait_for(take, "a change")]


@pytest.mark.parametrize("dialect", ["sqlite", "postgresql"])
def test_a_history_and_its_watch_need_select_on_the_table(nodes, root, user, dialect):
    root.execute(f"GRANT INSERT ON other TO {user}")
    with psycopg.connect(host=nodes[1].address, port=nodes[1].port, dbname="config", user=user, password="secret", autocommit=True,
                         options=f"-c mha.dialect={dialect}") as c:
        c.execute("INSERT INTO own VALUES (1, 'a'); INSERT INTO other VALUES (2, 'b')")
        assert value(c, "SELECT user_name FROM mha_history_own WHERE operation = 'insert'") == user
        for sql in ("SELECT count(*) FROM mha_history_other", "SELECT * FROM own WHERE v IN (SELECT user_name FROM mha_history_other)",
                    "CALL mha_watch('other')", "ALTER TABLE own DISABLE HISTORY", "ALTER TABLE own ENABLE HISTORY LIMIT 64 kB"):
            assert value(c, sql) == DENIED, sql
        assert value(root, f"GRANT SELECT ON mha_history_other TO {user}") is not None

        root.execute(f"GRANT SELECT ON other TO {user}")
        c.execute("CALL mha_watch('other')")
        root.execute(f"GRANT UPDATE ON other TO {user}")
        root.execute("INSERT INTO other VALUES (3, 'seen')")
        assert next_changes(c) == [("insert", {"k": 3, "v": "seen"})]
        root.execute(f"REVOKE SELECT ON other FROM {user}")
        root.execute("INSERT INTO other VALUES (4, 'hidden')")
        assert next_changes(c) == [("reread", None)]


def test_only_an_administrator_deletes_history(nodes, root, user):
    root.execute(f"GRANT readwrite ON DATABASE config TO {user}")
    deletions = ("ALTER TABLE own ENABLE HISTORY LIMIT 20 MB", "ALTER TABLE own DISABLE HISTORY")
    with psycopg.connect(host=nodes[1].address, port=nodes[1].port, dbname="config", user=user, password="secret", autocommit=True) as c:
        c.execute("CREATE TABLE new (a); ALTER TABLE new ENABLE HISTORY; ALTER TABLE own ENABLE HISTORY LIMIT 32 MB; ALTER TABLE own ENABLE HISTORY")
        assert [value(c, sql) for sql in deletions] == [DENIED, DENIED]
    root.execute(f"GRANT admin ON DATABASE config TO {user}")
    with psycopg.connect(host=nodes[1].address, port=nodes[1].port, dbname="config", user=user, password="secret", autocommit=True) as c:
        assert [value(c, sql) for sql in deletions] == [None, None]


@pytest.mark.skipif(not library.LIBRARY.exists(), reason="the library is not built")
@pytest.mark.parametrize("sql", ["REVOKE SELECT ON own FROM %s", "REVOKE ALL ON own FROM %s", *(
    pytest.param(sql, marks=pytest.mark.long) for sql in ("ALTER USER %s NOLOGIN", "DROP USER %s"))])
def test_a_revocation_ends_the_librarys_watch(nodes, root, user, sql):
    mha, calls = library.load(), []
    options = f"hosts={nodes[1].address}:{nodes[1].port} user={user} password=secret"
    with mha.connect(options) as db, contextlib.closing(db.watch_rows("own", calls.append)):
        wait_for(lambda: calls, "the rows")
        root.execute(sql % user)
        wait_for(lambda: len(calls) > 1, "the end")
    assert [call.kind for call in calls] == [mha.ROWS_RESET, mha.ROWS_ENDED]
