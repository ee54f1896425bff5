"""Statements on psycopg connections, for tests that look at SQLSTATEs or leave statements running."""
from typing import Any

import psycopg

from storenode import wait_for


def value(c: Any, sql: str, *args: object, binary: bool = False) -> Any:
    """The first value of the result, or the SQLSTATE."""
    try:
        cursor = c.execute(sql, args or None, binary=binary)
        return cursor.fetchone()[0] if cursor.description else None
    except psycopg.Error as error:
        return error.sqlstate


def start(c: Any, sql: str) -> Any:
    c.pgconn.send_query(sql.encode())
    return c


def is_running(c: Any) -> bool:
    c.pgconn.consume_input()
    return bool(c.pgconn.is_busy())


def outcome(c: Any) -> str:
    """The SQLSTATE of what was started, or "ok"."""
    wait_for(lambda: not is_running(c), "the statement to end")
    results = list(iter(c.pgconn.get_result, None))
    return str(results[-1].error_field(psycopg.pq.DiagnosticField.SQLSTATE) or b"ok", "ascii")
