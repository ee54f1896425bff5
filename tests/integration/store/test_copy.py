"""COPY FROM loads what PostgreSQL 15 loads, and refuses what it refuses, at the same line."""
import asyncio
import datetime
import decimal
import os
import re
import uuid

import psycopg
import pytest
from pgwire import Reference
from sqlfixtures import node, node_survives  # noqa: F401
from storenode import NEEDS_STORED

pytestmark = NEEDS_STORED

TYPES = {"i": "bigint", "t": "text", "d": "date", "s": "timestamp", "z": "timestamptz", "b": "boolean", "f": "double precision", "n": "numeric",
         "u": "uuid", "x": "bytea", "j": "json"}
BINARY = b"PGCOPY\n\xff\r\n\0" + bytes(8)
TUPLE = b"\0\2" + b"\0\0\0\x08" + (7).to_bytes(8, "big") + b"\0\0\0\1a"

# Options, and inputs for the columns (i, t).
FILES = {
    "CSV HEADER": [b"i,t\r1,x\r2,y\r", b"i,t\r\n1,x\r\n2,y", b"\xef\xbb\xbfi,t\n1,x\n", b'"i\n",t\n1,x\n', b"i,t\n1,x\r\n", b"i,t\r\n1,x\n",
                   b"i,t\r1,x\n",
                   b"i,t\n1,a\rb\n", b'i,t\n1,"a\r\nb"\n2\n', b'i,t\r1,"a\rb"\rx,y\r', b"i,t\n1,x\n\n", b"i;t\n1;x\n", b"title\ni,t\n1,x\n", b"",
                   b"i,t"],
    "CSV": [b' 1 , x \n', b'"1","a""b"c\n', b'1, "a" \n', b'1,""\n,\n', b'1,a"b\n', b"1,x,\n", b"1,\xe9\n", b"1,a\0b\n", b"1,\xed\xa0\x80\n",
            b"1,x\n\\.\n2,y\n", b'1,"\\."\n', b"1,x\r", "1,x\n".encode("utf-16"), b"\xef\xbb\xbf1,x\n"],
    "": [b"1\tx\r2\ty\r", b"1\ta\\\rb\n", b"1\ta\rb\n", b"1\ta\\.b\n", b"1\t\\xff\n", b"1\t\\0\n", b"1\t\\303\\251\n", b"1\tx\\", b"\\N\t\\\\N\n"],
    "(FORMAT csv, HEADER match)": [b"i,t\n1,x\n", b"i,t,more\n1,x\n", b"i\n1,x\n", b"t,i\n1,x\n"],
    "(FORMAT csv, DELIMITER ';', QUOTE '''', ESCAPE '\\', NULL 'NA')": [b"NA;'a\\'b;\\\\'\n1;'NA'\n"],
    "(FORMAT binary)": [BINARY + TUPLE + b"\xff\xff", BINARY + TUPLE, BINARY + TUPLE[:-1], BINARY + b"\0\1", BINARY + b"\xff\xff" + TUPLE,
                        BINARY + b"\0\2" + b"\xff" * 8],
}
BAD_OPTIONS = ["(HEADER maybe)", "(FORMAT csv, FORMAT text)", "CSV HEADER HEADER", "(FORMAT csv, FORCE_NULL (nowhere))",
               "(FORMAT csv, FORCE_QUOTE (t))",
               "(FORMAT binary, NULL 'x')", "(FORMAT csv, NULL '\"')", "(FORCE_NULL (t))"]
VALUES = {
    "i": [" 12 ", "+5", "1,000", "1.0", "1e3", " ", "9223372036854775808", "0x10"],
    "d": ["2024-03-01", " 2024-3-1 ", "3/1/2024", "13/1/2024", "20240301", "2024/03/01", "2024-02-30", "2024-03-01T10:00:00Z",
          "45352", "soon"],
    "s": ["2024-03-01T10:00:00", "2024-03-01 10:00", "3/1/2024 13:05", "2024-03-01 10:00:00.120", "2024-03-01", "2024-03-01 25:00"],
    "z": ["2024-03-01 10:00:00+08", "2024-03-01T10:00:00Z", "2024-03-01 10:00:00 -0530"],
    "b": ["TRUE", " t ", "Yes", "0", "of", "2", "wahr"],
    "f": [" 1.5 ", "1e3", ".5", "1,5", "-Infinity", "1e999"],
    "n": [" 1.50 ", "1e2", "$1", "50%", "0.30000000000000004"],
    "u": ["A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", "{a0eebc999c0b4ef8bb6d6bb9bd380a11}", "a0ee"],
    "x": ["\\x00ff", "a\\001\\\\", "\\xf"],
    "j": ['{"a": 1}', "{a}"],
}


@pytest.fixture(scope="module")
def both(node):  # noqa: F811
    if not (Reference.BIN / "postgres").exists() or os.geteuid() != 0:
        pytest.skip("PostgreSQL 15 is not installed, or this is not root")
    server = Reference()
    try:
        with node.pg3() as store, psycopg.connect(host=str(server.dir), user="postgres", autocommit=True, options="-c timezone=UTC") as postgres:
            for c in store, postgres:
                c.execute("CREATE TABLE loaded(%s)" % ", ".join(f"{name} {type}" for name, type in TYPES.items()))
            yield store, postgres
    finally:
        server.stop()


def load(c, columns, options, data, chunk=1000):
    """The rows, or the class of the error and its line."""
    c.execute("DELETE FROM loaded")
    try:
        with c.cursor().copy(f"COPY loaded ({columns}) FROM STDIN {options}") as copy:
            for at in range(0, len(data), chunk):
                copy.write(data[at:at + chunk])
    except psycopg.Error as error:
        assert c.execute("SELECT count(*) FROM loaded").fetchone() == (0,)
        return error.sqlstate[:2], re.findall(r"COPY loaded, line (\d+)", error.diag.context or "")
    return c.execute(f"SELECT {columns} FROM loaded").fetchall()


def test_line_ends_quotes_and_encodings(both):
    store, postgres = both
    different = []
    for options, files in FILES.items():
        for data in files:
            expected = load(postgres, "i, t", options, data)
            if not load(store, "i, t", options, data) == load(store, "i, t", options, data, chunk=1) == expected:
                different.append((options, data, load(store, "i, t", options, data), expected))
    assert not different, "\n".join(map(str, different))


def test_invalid_options(both):
    for options in BAD_OPTIONS:
        assert load(both[0], "i, t", options, b"")[1] == load(both[1], "i, t", options, b"")[1] == [], options


def test_spellings_of_values(both):
    different = []
    for column, values in VALUES.items():
        for value in values:
            ours, theirs = (load(c, column, "CSV", b'"%s"\n' % value.replace('"', '""').encode()) for c in both)
            if ours != theirs:
                different.append((column, value, ours, theirs))
    assert not different, "\n".join(map(str, different))


def test_a_spelling_that_the_store_may_not_know_is_never_misread(both):
    for column, value in ("d", b"March 1, 2024"), ("d", b"1-Mar-2024"), ("d", b"1.3.24"), ("s", b"3/1/2024 1:05 PM"), ("z", b"2024-03-01 10:00 PST"):
        assert load(both[0], column, "", value) in (load(both[1], column, "", value), ("22", ["1"]), ("0A", ["1"]))


def test_a_byte_order_mark_is_never_stored(both):
    with pytest.raises(psycopg.errors.BadCopyFileFormat, match="byte order mark"), both[0].cursor().copy("COPY loaded (t) FROM STDIN") as copy:
        copy.write("\ufeffname\n")


def test_dates_compare_as_dates(both):
    load(both[0], "d", "", b"3/1/2024\n12/13/2023\n7/1/2024\n")
    assert both[0].execute("SELECT count(*) FROM loaded WHERE d < '2024-06-01'").fetchone() == (2,)


def test_binary_records_of_asyncpg_and_back(node, both):  # noqa: F811
    asyncpg = pytest.importorskip("asyncpg")
    noon = datetime.datetime(2024, 3, 1, 12, 0, 0, 500)
    records = [(i, f"é\t{i}", noon.date(), noon, noon.replace(tzinfo=datetime.timezone.utc), i % 2 == 0, i / 3, decimal.Decimal("1.25"),
                uuid.UUID(int=i),
                bytes([i % 256]), "[1]") for i in range(1000)] + [(None,) * len(TYPES)]

    async def copy_in():
        c = await asyncpg.connect(host=node.address, port=node.port, user="app", database="config", ssl=False)
        await c.execute("DELETE FROM loaded")
        assert await c.copy_records_to_table("loaded", records=records) == "COPY 1001"
        assert [tuple(row) for row in await c.fetch("SELECT * FROM loaded")] == records
        await c.close()
    asyncio.run(copy_in())
    with both[0].cursor().copy("COPY loaded TO STDOUT (FORMAT binary)") as copy:
        data = b"".join(copy)
    assert load(both[1], ", ".join(TYPES), "(FORMAT binary)", data) == both[0].execute("SELECT * FROM loaded").fetchall()
