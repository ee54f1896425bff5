"""SQLite's sqllogictest corpus, and a client that sends many statements before it reads the answers.

read_records(path) yields what an engine named "sqlite" is to run. Wire speaks PostgreSQL's protocol by hand: libpq waits for each
answer of a simple query, and the corpus has twelve thousand.
"""
import collections
import socket
import struct

Record = collections.namedtuple("Record", "line is_query ok sql types sort expected")
Answer = collections.namedtuple("Answer", "sqlstate message oids rows")


def read_records(path):
    """The records in their order; those that other engines have for themselves are left out."""
    lines = path.read_text().splitlines()
    at = 0
    while at < len(lines):
        start, is_ours = at, True
        while at < len(lines) and lines[at].split("#")[0].split()[:1] in ([], ["skipif"], ["onlyif"], ["hash-threshold"]):
            words = lines[at].split()
            if words[:1] == ["skipif"]:
                is_ours = is_ours and words[1] != "sqlite"
            elif words[:1] == ["onlyif"]:
                is_ours = is_ours and words[1] == "sqlite"
            at += 1
        if at == len(lines):
            return
        head, start = lines[at].split("#")[0].split(), at + 1
        while at < len(lines) and lines[at].strip() != "":
            at += 1
        body = lines[start:at]
        if not is_ours:
            continue
        if head == ["halt"]:
            return
        assert head[0] in ("statement", "query"), f"{path}:{start}: {head}"
        sql, expected = body, []
        if "----" in body:
            sql, expected = body[: body.index("----")], body[body.index("----") + 1 :]
        is_query = head[0] == "query"
        yield Record(
            start, is_query, is_query or head[1] == "ok", "\n".join(sql), head[1], head[2] if len(head) > 2 else "nosort", expected
        )


# --- what the corpus says a result is ---


def shown(value, kind):
    """A value as the corpus prints it."""
    if value is None:
        return "NULL"
    if kind == "I":
        try:
            return str(int(value))
        except ValueError:
            return "0"
    if kind == "R":
        return "%.3f" % float(value)
    text = str(value)
    return "".join(c if " " <= c <= "~" else "@" for c in text) or "(empty)"


def is_expected(record, rows):
    """The rows of a query are those that the corpus has for it. Long results, of which it has but a hash, are taken on trust: that
    SQLite is right is not the question here."""
    if len(record.expected) == 1 and " values hashing to " in record.expected[0]:
        return record.expected[0].startswith(f"{len(rows) * len(record.types)} values")
    printed = [[shown(v, k) for v, k in zip(row, record.types)] for row in rows]
    if record.sort == "rowsort":
        printed.sort()
    values = [v for row in printed for v in row]
    if record.sort == "valuesort":
        values.sort()
    return values == record.expected


# --- the wire ---


def as_text(value):
    """A value of SQLite as the text format sends it."""
    if isinstance(value, bytes):
        return "\\x" + value.hex()
    if isinstance(value, float):
        if value in (float("inf"), float("-inf")):
            return "Infinity" if value > 0 else "-Infinity"
        text = next(t for t in ("%.*g" % (digits, value) for digits in (15, 16, 17)) if float(t) == value)
        return text if "." in text or "e" in text else text + ".0"
    return str(value)


def sized(data):
    return struct.pack("!i", len(data)) + data


def numeric(text):
    """A small decimal number as PostgreSQL's groups of four digits."""
    whole, _, fraction = text.lstrip("-").partition(".")
    digits = whole.zfill(-(-len(whole) // 4) * 4) + fraction.ljust(-(-len(fraction) // 4) * 4, "0")
    groups = [int(digits[i : i + 4]) for i in range(0, len(digits), 4)]
    weight = -(-len(whole) // 4) - 1
    while groups and groups[0] == 0:
        groups, weight = groups[1:], weight - 1
    while groups and groups[-1] == 0:
        groups.pop()
    sign = 0x4000 if groups and text[0] == "-" else 0
    return struct.pack(f"!HhHH{len(groups)}h", len(groups), weight if groups else 0, sign, len(fraction), *groups)


def encode(value, oid, is_binary):
    """A column of a DataRow. Raises struct.error or TypeError where the value is not of the type."""
    if value is None:
        return b"\xff\xff\xff\xff"
    if oid == 16 and value in (0, 1):
        return sized(struct.pack("!?", value) if is_binary else b"ft"[value : value + 1])
    if is_binary and oid == 20:
        return sized(struct.pack("!q", value))
    if is_binary and oid == 701:
        return sized(struct.pack("!d", value))
    if is_binary and oid == 1700:
        return sized(numeric(as_text(value)))
    if is_binary and oid == 17 and isinstance(value, bytes):
        return sized(value)
    return sized(as_text(value).encode())


class Encoded(dict):
    """Remembers what encode() said: the corpus has a million rows of few values."""

    def __init__(self, oid, is_binary):
        super().__init__()
        self.oid, self.is_binary = oid, is_binary

    def __missing__(self, value):
        self[value] = encoded = encode(value, self.oid, self.is_binary)
        return encoded


class Encoder:
    def __init__(self, is_binary):
        self.is_binary, self.known = is_binary, {}

    def column(self, values, oid):
        kinds = set(map(type, values)) - {type(None)}
        if len(kinds) > 1:  # 1 and 1.0 are one key of a dictionary
            return [encode(v, oid, self.is_binary) for v in values]
        known = self.known.setdefault((oid, *kinds), Encoded(oid, self.is_binary))
        return list(map(known.__getitem__, values))

    def rows(self, rows, oids):
        """All DataRow messages of a result, as they have to come over the wire."""
        count = struct.pack("!h", len(oids))
        columns = [self.column(values, oid) for values, oid in zip(zip(*rows), oids)]
        return b"".join(b"D" + struct.pack("!i", len(row) + 6) + count + row for row in map(b"".join, zip(*columns)))


def message(kind, body):
    return kind + struct.pack("!i", len(body) + 4) + body


def simple(sql):
    """Asks for text."""
    return message(b"Q", sql.encode() + b"\0")


def extended(sql):
    """Asks for binary results."""
    return (
        message(b"P", b"\0" + sql.encode() + b"\0\0\0")
        + message(b"B", b"\0\0" + struct.pack("!hhhh", 0, 0, 1, 1))
        + message(b"D", b"P\0")
        + message(b"E", b"\0\0\0\0\0")
        + message(b"S", b"")
    )


class Wire:
    def __init__(self, path, user="root", database="config"):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(path)
        body = struct.pack("!i", 196608) + f"user\0{user}\0database\0{database}\0\0".encode()
        self.socket.sendall(struct.pack("!i", len(body) + 4) + body)
        self.data, self.at = b"", 0
        assert self.answer().sqlstate is None

    def close(self):
        self.socket.close()

    def more(self):
        got = self.socket.recv(1 << 20)
        if not got:
            raise ConnectionError("the server has closed the connection")
        self.data, self.at = self.data[self.at :] + got, 0

    def take(self, size):
        while len(self.data) - self.at < size:
            self.more()
        self.at += size
        return self.data[self.at - size : self.at]

    def skip(self, expected):
        """True, and they are taken, when the next bytes are these. Never waits for bytes that might not come."""
        while True:
            have = min(len(self.data) - self.at, len(expected))
            if self.data[self.at : self.at + have] != expected[:have]:
                return False
            if have == len(expected):
                self.at += have
                return True
            self.more()

    def answer(self, rows_of=None, is_ordered=True):
        """Everything up to ReadyForQuery. rows_of(oids): the DataRows that are expected behind a RowDescription. What else comes is in
        Answer.rows."""
        sqlstate, text, oids, rows = None, "", [], []
        while True:
            kind, size = struct.unpack("!ci", self.take(5))
            body = self.take(size - 4)
            if kind == b"D":
                rows.append(body)
            elif kind == b"T":
                oids = types(body)
                expected = rows_of(oids) if rows_of else b""
                if not self.skip(expected):
                    rows.append(b"expected: " + expected[:200])
            elif kind == b"C" and rows and not is_ordered and sorted(rows[1:]) == sorted(bodies(expected)):
                rows = []
            elif kind == b"E":
                fields = {f[:1]: f[1:].decode() for f in body.split(b"\0") if f}
                sqlstate, text = fields[b"C"], fields[b"M"]
            elif kind == b"Z":
                return Answer(sqlstate, text, oids, rows)

    def send(self, texts, form):
        self.socket.sendall(b"".join(form(sql) for sql in texts))


def bodies(messages):
    at = 0
    while at < len(messages):
        end = at + 1 + int.from_bytes(messages[at + 1 : at + 5], "big")
        yield messages[at + 5 : end]
        at = end


def types(body):
    oids, at = [], 2
    for _ in range(int.from_bytes(body[:2], "big")):
        at = body.index(b"\0", at) + 1
        oids.append(int.from_bytes(body[at + 6 : at + 10], "big"))
        at += 18
    return oids
