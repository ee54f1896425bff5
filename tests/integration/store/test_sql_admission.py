"""A statement has its dialect's meaning or is refused, whatever its bytes and names are."""
import contextlib
import re
import subprocess

import pytest
from psycopg.pq import DiagnosticField
from sqlreference import answer, reference  # noqa: F401
from storebackups import restore, save
from storecluster import store_cluster
from storenode import BIN, NEEDS_STORED, REPO

pytestmark = NEEDS_STORED

MARK = "\ufeff"
SCHEMA = """CREATE TABLE host (id int PRIMARY KEY); CREATE TABLE app (host int REFERENCES host ON DELETE CASCADE, name text, sqlite_mode text);
CREATE TABLE pair (a int, b int, PRIMARY KEY (b, a)); COMMENT ON CONSTRAINT pair_pkey ON pair IS 'both';
INSERT INTO host VALUES (1); INSERT INTO app VALUES (1, 'web', 'wal'), (1, 'WEB', 'wal')"""
DIALECTS = ["sqlite", "postgresql"]


@pytest.fixture(scope="module")
def node():
    with store_cluster(1) as cluster:
        node, = cluster.form()
        assert node.psql("-c", "SET mha.dialect = postgresql", "-c", "DROP TABLE t", "-c", SCHEMA).returncode == 0
        yield node


@pytest.fixture(scope="module")
def postgres(reference):  # noqa: F811
    reference.execute(SCHEMA)
    return reference


@contextlib.contextmanager
def trial(node, dialect):
    with node.pg3(options=f"-c mha.dialect={dialect}") as c, c.transaction(force_rollback=True):
        yield c


def shell(node, *args):
    return subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port), *args], capture_output=True, timeout=120,
                          check=False)


def state(result):
    return result.error_field(DiagnosticField.SQLSTATE)


# --- tokens ---

@pytest.mark.parametrize("front", [MARK, MARK + MARK, f"SELECT 1;\r\n{MARK}", f"{MARK}-- saved on Windows\r\n", f"/* a */{MARK}"])
def test_a_byte_order_mark_is_white_space(node, front):
    with trial(node, "postgresql") as c:
        assert answer(c, f"{front}DELETE FROM app WHERE name LIKE 'w%'").tag == b"DELETE 1"
        assert answer(c, f"SELECT '{MARK}'").rows == [[MARK.encode()]]
    with trial(node, "sqlite") as c:
        c.execute(f"{front}CREATE TABLE job (id serial PRIMARY KEY)")
        assert answer(c, "INSERT INTO job DEFAULT VALUES RETURNING id").rows == [[b"1"]]
        assert answer(c, f"{front}DROP TABLE host").sqlstate == "2BP01"


@pytest.mark.parametrize("dialect", DIALECTS)
@pytest.mark.parametrize("sql", ["DELETE FROM app -- only one\rWHERE name = 'web'", "-- tidy\rDELETE FROM app", "SELECT 1; -- then\rDELETE FROM app"])
def test_a_comment_hides_no_line(node, dialect, sql, tmp_path):
    for params in (None, []):
        with trial(node, dialect) as c:
            assert answer(c, sql, params).sqlstate == "42601"
    (tmp_path / "old.sql").write_text(sql + "\n", newline="")
    for command in (["sql", "--file"], ["store", "import"]):
        assert b"carriage return" in shell(node, *command, tmp_path / "old.sql").stderr


@pytest.mark.parametrize("dialect", DIALECTS)
def test_other_carriage_returns_are_accepted(node, dialect):
    with trial(node, dialect) as c:
        assert answer(c, "SELECT -- a\r\r\n'--\rb'\r/* c\rd */ -- e\r").rows == [[b"--\rb"]]
        assert answer(c, "SELECT CAST(0.5e+1 AS text)").rows in ([[b"5"]], [[b"5.0"]])


@pytest.mark.parametrize("verbatim", ["off", "on"])
def test_nothing_runs_behind_the_end_that_sqlite_sees(node, verbatim):
    """To SQLite, the quote is part of a parameter's name."""
    with trial(node, "sqlite") as c:
        c.execute(f"SET mha.verbatim = {verbatim}")
        assert answer(c, "DELETE FROM pair WHERE a = :p('); DELETE FROM app; --'", []).sqlstate == "42601"


# --- encoding ---

@pytest.mark.parametrize("dialect", DIALECTS)
@pytest.mark.parametrize("sql", [
    b"INSERT INTO app (name) VALUES ('caf\xe9')", b"SELECT E'\xc0\x80'", b"SELECT $$\xed\xa0\x80$$", b'CREATE TABLE "caf\xe9" (a int)',
    b"CREATE TABLE t (caf\xe9 int)", b"CREATE TABLE t (a text DEFAULT '\xe9')", b"SELECT 1 -- \xe9", b"NOTIFY c, '\xe9'",
    b"SET application_name = '\xe9'", b"CREATE TRIGGER t AFTER INSERT ON app BEGIN SELECT 1; SELECT '\xe9'; END"])
def test_a_statement_must_be_utf8(node, dialect, sql):
    for send in (lambda conn: conn.exec_(sql), lambda conn: conn.exec_params(sql, [])):
        with trial(node, dialect) as c:
            assert state(send(c.pgconn)) == b"22021"


@pytest.mark.parametrize("dialect", DIALECTS)
@pytest.mark.parametrize("sql, value, oid, form", [
    *[(b"INSERT INTO app (name) VALUES ($1)", b"caf\xe9", oid, form) for oid in (0, 25, 1043) for form in (0, 1)],
    (b"SELECT $1", b'\x01"\xe9"', 3802, 1), (b"SELECT 'a' = ANY ($1)", b"{\xe9}", 1009, 0), (b"SELECT 'a' = ANY ($1)", b'["\xe9"]', 0, 0),
    (b"SELECT 'a' = ANY ($1)", bytes.fromhex("00000001 00000000 00000019 00000001 00000001 00000001 e9"), 1009, 1)])
def test_a_text_parameter_must_be_utf8(node, dialect, sql, value, oid, form):
    with trial(node, dialect) as c:
        assert state(c.pgconn.exec_params(b"SELECT $1", [b"\xe9"], [17], [1])) is None
        assert state(c.pgconn.exec_params(sql, [value], [oid], [form])) == b"22021"


@pytest.mark.parametrize("expression", [
    r"'\xe9'::bytea::text", r"'a' || '\xe9'::bytea", r"concat('\xe9'::bytea)", r"to_json('\xe9'::bytea)", r"encode('\xe9', 'escape')", "chr(55296)",
    r"convert_from('\xe9', 'UTF8')", r"E'\xe9'", r"""'"\ud800"'::jsonb""", r"""'["\ud800"]'::json ->> 0""", r"""'["\udc00\ud800"]'::json ->> 0""",
    "'é'::\"char\"", "repeat('é', 40)::name", "'éé'::varchar(1)", "reverse('aé')", "lpad('a', 2, 'é')", "trim('é' FROM 'èa')",
    "string_to_array('é', NULL)", r"array_to_string(ARRAY['\xe9'::bytea], '')", r"quote_ident('\xe9'::bytea)", r"format('%s', '\xe9'::bytea)",
    r"pg_typeof('\xe9'::bytea)", r"set_config('application_name', '\xe9'::bytea, true)"])
def test_no_expression_makes_text_that_is_not_utf8(node, expression):
    with trial(node, "postgresql") as c:
        result = answer(c, f"SELECT ({expression})::text")
    assert result.sqlstate or result.rows[0][0].decode()


def test_stored_text_that_is_not_utf8_is_exported_and_restored(tmp_path):
    with store_cluster(1) as cluster:
        node, = cluster.form()
        with node.pg3() as c:
            c.execute("CREATE TABLE old (name text); INSERT INTO old VALUES (CAST(x'e9' AS text))")
            backup = save(node)
            assert shell(node, "store", "export", tmp_path / "out.db").returncode == 0
            c.execute("DELETE FROM old")
            restore(node, backup)
            assert c.execute("SELECT hex(name) FROM old").fetchall() == [("E9",)]
            c.execute("DROP TABLE old, t")
        assert shell(node, "store", "import", tmp_path / "out.db").returncode == 0
        with node.pg3() as c:
            assert c.execute("SELECT hex(name) FROM old").fetchall() == [("E9",)]


# --- no second attempt ---

@pytest.mark.parametrize("sql", [
    "SELECT name, sqlite_mode, count(*) OVER w FROM app WHERE name LIKE 'w%' WINDOW w AS ()", "SELECT printf('%I', tablename) FROM pg_tables",
    "SELECT group_concat(table_name) FROM information_schema.tables", "SELECT relname + 1 FROM pg_class",
    "SELECT name AS pragma_x FROM app GROUP BY host",
    "SELECT format('%10s', tablename) FROM pg_tables", "SELECT format('%I', NULL) FROM pg_tables", "SELECT format('%s %s', 1)"])
def test_a_refused_query_is_not_run_with_sqlites_meaning(node, postgres, sql):
    with trial(node, "postgresql") as c:
        ours = answer(c, sql)
    assert ours.sqlstate or ours.rows == answer(postgres, sql).rows


@pytest.mark.parametrize("sql", [
    "SELECT format('TRUNCATE %I CASCADE', tablename) FROM pg_tables WHERE schemaname = 'public' ORDER BY 1",
    "SELECT format('%I.%I %I %I: 100%%', 'user', 'My \"vm\"', 'a$', 'left'), format(''), format('%s|%s|%s|%s', NULL, true, 1.50, 'app'::regclass)",
    "SELECT format('%I %I %I %I', name, 'key', '1a', '') FROM app",
    "SELECT c.tableoid, k.tableoid FROM pg_class c LEFT JOIN pg_constraint k ON false WHERE relname = 'app'",
    "SELECT (i.keys).x FROM (SELECT information_schema._pg_expandarray(i.indkey) AS keys FROM pg_index i WHERE indrelid = 'pair'::regclass) i",
    "SELECT (information_schema._pg_expandarray(i.indkey)).n AS n FROM pg_index i WHERE indrelid = 'pair'::regclass",
    "SELECT typname, typinput = 'pg_catalog.array_in'::regproc, typinput::text FROM pg_type WHERE oid IN (23, 1007) ORDER BY 1"])
def test_catalog_queries_have_postgresqls_result(node, postgres, sql):
    with trial(node, "postgresql") as c:
        ours = answer(c, sql)
    assert (ours.message, ours.rows) == (None, answer(postgres, sql).rows)


def test_the_captured_catalog_queries_are_answered(node):
    text = (REPO / "tests/data/catalog/statements.sql").read_text()
    statements = re.findall(r"(?ms)^-- (\d\d [^\n]*)\n(.*?);\n(?=\n--|\Z)", text)
    assert len(statements) == 57
    with node.pg3(options="-c mha.dialect=postgresql") as c:
        c.execute("CREATE TABLE vm (id serial PRIMARY KEY); CREATE TABLE disk (vm int REFERENCES vm)")
        answers = {name: answer(c, sql, ["23"] if "$1" in sql else None) for name, sql in statements}
    assert {name: a.message for name, a in answers.items() if a.sqlstate} == {}


@pytest.mark.parametrize("dialect", DIALECTS)
def test_sqlalchemy_finds_the_identities_of_both_dialects(node, dialect):
    sql = re.search(r"(?ms)^-- 35 [^\n]*\n(.*?);\n", (REPO / "tests/data/catalog/statements.sql").read_text())[1]
    with trial(node, "sqlite") as c:
        c.execute("CREATE TABLE plain (id INTEGER PRIMARY KEY, n INTEGER); SET LOCAL mha.dialect = postgresql")
        c.execute("CREATE TABLE typed (id int GENERATED ALWAYS AS IDENTITY (START WITH 5) PRIMARY KEY, n int)")
        c.execute(f"SET LOCAL mha.dialect = {dialect}")
        for table, expected in (("plain", (False, 1, 2**63 - 1)), ("typed", (True, 5, 2**31 - 1))):
            identity, other = (row[-1] for row in c.execute(sql.replace("16386", f"'{table}'::regclass")))
            assert ((identity["always"], identity["start"], identity["maxvalue"]), other) == (expected, None)


def test_the_listings_of_psql_and_the_shell_are_answered(node):
    assert node.psql("-c", "ALTER DATABASE config SET mha.dialect = postgresql").returncode == 0
    try:
        for listing in (r"\l+ \du+ \dn+ \dt+ \di+ \dv+ \d+ \dS \dx+ \db+ \dA+ \dAc \dAf \dAo \dAp+ \dC \dc \do \dO \dF \dL+ \dP \des \dew \dRp+ \dRs"
                        r" \dX \dy+ \ddp \da \z \df+ \dT+ \dD+ \ds \drds \dconfig \dl+ \det").split():
            assert "ERROR" not in node.psql("-c", listing).stderr, listing
        assert "both" in node.psql("-c", r"\dd").stdout
        for line, expected in ((rb"\d", b"pair"), (rb"\d app", b"sqlite_mode")):
            done = subprocess.run([BIN / "mha-shell", "--sql-host", node.run, "--sql-port", str(node.port)], input=line, capture_output=True,
                                  timeout=60, check=False)
            assert expected in done.stdout, done.stderr
    finally:
        node.psql("-c", "ALTER DATABASE config RESET mha.dialect")
