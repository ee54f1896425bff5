"""A real PostgreSQL as the reference for the postgresql dialect, and the comparison of two answers."""
import collections
import glob
import os
import shutil
import subprocess
import tempfile

import psycopg
import pytest

from storenode import wait_for

Answer = collections.namedtuple("Answer", "sqlstate message columns rows tag")


def answer(connection, sql, params=None, types=None, result_format=0):
    """Everything that a client sees, as the bytes on the wire."""
    if params is None and not result_format:
        r = connection.pgconn.exec_(sql.encode())
    else:
        r = connection.pgconn.exec_params(sql.encode(), [p if p is None else p.encode() for p in params or []], types, result_format=result_format)
    if r.status == psycopg.pq.ExecStatus.FATAL_ERROR:
        sqlstate = r.error_field(psycopg.pq.DiagnosticField.SQLSTATE)
        assert sqlstate, (sql, r.error_message)
        return Answer(sqlstate.decode(), r.error_message.decode().splitlines()[0], None, None, None)
    columns = [(r.fname(i), r.ftype(i)) for i in range(r.nfields)]
    rows = [[r.get_value(n, i) for i in range(r.nfields)] for n in range(r.ntuples)]
    return Answer(None, None, columns, rows if sql.startswith(("SELECT", "WITH")) else sorted(rows, key=repr), r.command_status)


def counted(connection, sql):
    """The answer, with one more row that tells how often sql has called nextval() of the table counter."""
    answer(connection, "SELECT setval('counter_id_seq', 1, false)")
    result = answer(connection, sql)
    return result if result.sqlstate else result._replace(rows=result.rows + answer(connection, "SELECT nextval('counter_id_seq')").rows)


@pytest.fixture
def store(node):
    """A session of the postgresql dialect on sqlfixtures.node."""
    with node.pg3(options="-c mha.dialect=postgresql") as c:
        yield c


def run_on_both(ours, theirs, sql):
    for c in (ours, theirs):
        assert answer(c, sql).message is None, sql


@pytest.fixture(scope="module")
def reference():
    """Collation C with Unicode case rules, as the store has them. It listens on a Unix socket only."""
    found = sorted(glob.glob("/usr/lib/postgresql/*/bin/initdb"))
    if not found:
        pytest.skip("PostgreSQL is not installed")
    base, user = tempfile.mkdtemp(prefix="mha-reference-"), "postgres" if os.geteuid() == 0 else None
    server = None
    try:
        if user:
            shutil.chown(base, user)
        subprocess.run([found[-1], "-D", base, "-U", "postgres", "-A", "trust", "--no-sync", "-E", "UTF8", "--lc-collate=C", "--lc-ctype=C.UTF-8",
                        "--locale=C"], check=True, capture_output=True, user=user, cwd="/")
        server = subprocess.Popen([os.path.join(os.path.dirname(found[-1]), "postgres"), "-D", base, "-k", base, "-h", "", "-F", "-c", "jit=off",
                                   "-c", "timezone=UTC"], stderr=subprocess.DEVNULL, user=user, cwd="/")
        dsn = f"host={base} port=5432 user=postgres dbname=postgres"
        wait_for(lambda: psycopg.pq.PGconn.ping(dsn.encode()) == psycopg.pq.Ping.OK, "the reference server")
        with psycopg.connect(dsn, autocommit=True) as c:
            yield c
    finally:
        if server:
            server.terminate()
            server.wait()
        shutil.rmtree(base)
