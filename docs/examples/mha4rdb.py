"""A minimal Python binding for libmha4rdb, based on ctypes.

    with connect("hosts=n1,n2,n3 user=app password=...") as db:        # or open_store("/var/lib/appliance")
        db.execute("INSERT INTO vm (id, name) VALUES ($1, $2)", 7, "web")
        for id, name in db.execute("SELECT id, name FROM vm"): ...
"""
import collections
import ctypes as c
import os

INVAL, NOTFOUND, UNREACHABLE, NOLEADER, CONFLICT, AMBIGUOUS, SQL, BUSY, SYSTEM, CLOSED, LOST = range(1, 12)
NULL, INTEGER, REAL, TEXT, BLOB = range(5)
ROWS_RESET, ROWS_CHANGED, ROWS_ENDED = range(1, 4)
ANY_AGE = WAIT_FOREVER = 0xFFFFFFFF

lib = c.CDLL(os.environ.get("MHA_LIB", "libmha4rdb.so.0"))


class Number(c.Union):
    _fields_ = [("integer", c.c_int64), ("real", c.c_double), ("text", c.c_char_p), ("blob", c.c_void_p)]


class Value(c.Structure):
    _fields_ = [("type", c.c_int), ("size", c.c_size_t), ("as_", Number)]


class Statement(c.Structure):
    _fields_ = [("sql", c.c_char_p), ("values", c.POINTER(Value)), ("count", c.c_int)]


class RawChange(c.Structure):
    _fields_ = [("old_row", c.POINTER(Value)), ("new_row", c.POINTER(Value)), ("user", c.c_char_p), ("at_us", c.c_int64)]


class RawRows(c.Structure):
    _fields_ = [("kind", c.c_int), ("revision", c.c_int64), ("column_count", c.c_int), ("columns", c.POINTER(c.c_char_p)),
                ("change_count", c.c_size_t), ("changes", c.POINTER(RawChange)), ("text", c.c_char_p)]


Change = collections.namedtuple("Change", "old new user at_us")
Changes = collections.namedtuple("Changes", "kind revision columns changes text")

for name in ("mha_errmsg", "mha_sqlstate", "mha_column_name"):
    getattr(lib, name).restype = c.c_char_p
lib.mha_get_int.restype = lib.mha_changes.restype = lib.mha_lease_token.restype = c.c_int64
lib.mha_get_real.restype = c.c_double
lib.mha_get_text.restype = c.c_char_p
lib.mha_get_blob.restype = c.c_void_p
for name in ("mha_close", "mha_result_free", "mha_rollback", "mha_unsubscribe"):
    getattr(lib, name).restype = None
    getattr(lib, name).argtypes = [c.c_void_p]


class Error(Exception):
    def __init__(self, code):
        super().__init__(lib.mha_errmsg().decode())
        self.code, self.sqlstate = code, lib.mha_sqlstate().decode()


def check(code):
    if code != 0:
        raise Error(code)


def value_of(x):
    if x is None:
        return Value(NULL, 0)
    if isinstance(x, int):
        return Value(INTEGER, 0, Number(integer=int(x)))
    if isinstance(x, float):
        return Value(REAL, 0, Number(real=x))
    data = x.encode() if isinstance(x, str) else bytes(x)
    return Value(TEXT if isinstance(x, str) else BLOB, len(data), Number(text=data))


def values_of(args):
    return (Value * max(len(args), 1))(*map(value_of, args))


class Rows(list):
    """A list of tuples. `changes` is the number of rows written, or -1 if the count is unknown."""


def take(result):
    def value(row, column):
        kind, size = lib.mha_column_type(result, row, column), c.c_size_t()
        if kind == NULL:
            return None
        if kind == INTEGER:
            return lib.mha_get_int(result, row, column)
        if kind == REAL:
            return lib.mha_get_real(result, row, column)
        if kind == TEXT:
            return lib.mha_get_text(result, row, column).decode()
        data = lib.mha_get_blob(result, row, column, c.byref(size))
        return c.string_at(data, size.value)

    columns = range(lib.mha_column_count(result))
    rows = Rows(tuple(value(r, k) for k in columns) for r in range(lib.mha_row_count(result)))
    rows.changes = lib.mha_changes(result)
    lib.mha_result_free(result)
    return rows


class Lease:
    """A context manager that releases the lease. lost(reason) is called on a thread of the library."""

    def __init__(self, handle, name, ttl_ms, wait_ms, holder, lost):
        self.lease = c.c_void_p()
        self.callback = c.CFUNCTYPE(None, c.c_void_p, c.c_char_p)(lambda _, reason: lost and lost(reason.decode()))
        check(lib.mha_lease_acquire(handle, name.encode(), holder and holder.encode(), c.c_uint(ttl_ms), c.c_uint(wait_ms), self.callback, None,
                                    c.byref(self.lease)))
        self.token = lib.mha_lease_token(self.lease)

    def remaining_ms(self):
        return lib.mha_lease_remaining_ms(self.lease) if self.lease else 0

    def release(self):
        lease, self.lease = self.lease, None
        check(lib.mha_lease_release(lease))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.release()


def from_value(v: Value) -> int | float | str | bytes | None:
    if v.type in (TEXT, BLOB):
        data = c.string_at(v.as_.blob, v.size)
        return data if v.type == BLOB else data.decode(errors="surrogateescape")
    return {INTEGER: v.as_.integer, REAL: v.as_.real}.get(v.type)


def from_rows(raw: RawRows) -> Changes:
    def row(values):
        return tuple(map(from_value, values[:raw.column_count])) if values else None

    changes = [Change(row(each.old_row), row(each.new_row), each.user.decode(), each.at_us) for each in raw.changes[:raw.change_count]]
    return Changes(raw.kind, raw.revision, [name.decode() for name in raw.columns[:raw.column_count]], changes, raw.text.decode())


class RowWatch:
    """apply(Changes) is called on a thread of the library, until close()."""

    def __init__(self, handle, table, apply, after):
        self.subscription = c.c_void_p()
        self.callback = c.CFUNCTYPE(None, c.c_void_p, c.POINTER(RawRows))(lambda _, raw: apply(from_rows(raw.contents)))
        check(lib.mha_watch_rows(handle, table.encode(), c.c_int64(after), self.callback, None, c.byref(self.subscription)))

    def close(self):
        subscription, self.subscription = self.subscription, None
        lib.mha_unsubscribe(subscription)


class Transaction:
    """A context manager that commits on success and rolls back on an exception."""

    def __init__(self, handle):
        self.tx = c.c_void_p()
        check(lib.mha_begin(handle, c.byref(self.tx)))

    def execute(self, sql, *args):
        result = c.c_void_p()
        check(lib.mha_tx_exec(self.tx, sql.encode(), values_of(args), len(args), c.byref(result)))
        return take(result)

    def require(self, lease):
        check(lib.mha_tx_require(self.tx, lease.lease) if lease.lease else LOST)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind is not None:
            lib.mha_rollback(self.tx)
        else:
            check(lib.mha_commit(self.tx))


class Handle:
    def __init__(self, opener, *args):
        self.m = c.c_void_p()
        check(opener(*args, c.byref(self.m)))

    def execute(self, sql, *args):
        result = c.c_void_p()
        check(lib.mha_exec(self.m, sql.encode(), values_of(args), len(args), c.byref(result)))
        return take(result)

    def read(self, max_lag_ms, sql, *args):
        result = c.c_void_p()
        check(lib.mha_read(self.m, c.c_uint(max_lag_ms), sql.encode(), values_of(args), len(args), c.byref(result)))
        return take(result)

    def batch(self, *statements):
        """("INSERT ...", value, ...), ...: runs the statements atomically."""
        values = [values_of(s[1:]) for s in statements]
        check(lib.mha_batch(self.m, (Statement * len(statements))(
            *(Statement(s[0].encode(), v, len(s) - 1) for s, v in zip(statements, values))), len(statements)))

    def transaction(self):
        return Transaction(self.m)

    def lease(self, name, ttl_ms, wait_ms=0, holder=None, lost=None):
        return Lease(self.m, name, ttl_ms, wait_ms, holder, lost)

    def watch_rows(self, table, apply, after=0):
        return RowWatch(self.m, table, apply, after)

    def backup(self, file):
        check(lib.mha_backup(self.m, os.fsencode(file)))

    def close(self):
        m, self.m = self.m, None
        lib.mha_close(m)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def connect(options):
    return Handle(lib.mha_connect, options.encode())


def open_store(directory, options=None):
    return Handle(lib.mha_open, os.fsencode(directory), options.encode() if options else None)


def restore(file, directory):
    check(lib.mha_restore(os.fsencode(file), os.fsencode(directory)))
