"""PostgreSQL's protocol by hand: frames out, messages in, in a form that can be compared between servers."""
import pathlib
import pwd
import shutil
import socket
import struct
import subprocess
import tempfile

from serverdirs import PG_BIN

LIMIT_S = 30


def frame(kind, body=b""):
    return kind.encode() + struct.pack("!i", len(body) + 4) + body


def text(value):
    return value.encode() + b"\0"


def query(sql):
    return frame("Q", text(sql))


def parse(sql, name="", types=()):
    return frame("P", text(name) + text(sql) + struct.pack(f"!h{len(types)}i", len(types), *types))


def bind(values=(), portal="", name="", formats=()):
    body = text(portal) + text(name) + struct.pack("!hh", 0, len(values))
    for value in values:
        body += struct.pack("!i", -1) if value is None else struct.pack("!i", len(value)) + value.encode()
    return frame("B", body + struct.pack(f"!h{len(formats)}h", len(formats), *formats))


def describe(kind, name=""):
    return frame("D", kind.encode() + text(name))


def execute(portal="", limit=0):
    return frame("E", text(portal) + struct.pack("!i", limit))


def close(kind, name=""):
    return frame("C", kind.encode() + text(name))


def run(sql, values=(), limit=0):
    """One statement of the extended protocol without its Sync."""
    return parse(sql) + bind(values) + describe("P") + execute("", limit)


def data(value):
    return frame("d", value.encode())


SYNC, FLUSH, DONE = frame("S"), frame("H"), frame("c")


def fields(body):
    return {part[:1].decode(): part[1:].decode() for part in body.split(b"\0") if part}


def strings_of_row(body):
    count, at, values = struct.unpack("!h", body[:2])[0], 2, []
    for _ in range(count):
        size = struct.unpack("!i", body[at : at + 4])[0]
        at += 4
        values.append(None if size < 0 else body[at : at + size].decode("latin1"))
        at += max(size, 0)
    return values


def columns(body):
    count, at, names = struct.unpack("!h", body[:2])[0], 2, []
    for _ in range(count):
        end = body.index(b"\0", at)
        names.append((body[at:end].decode(), struct.unpack("!h", body[end + 17 : end + 19])[0]))
        at = end + 19
    return names


def normal(kind, body):
    """What two servers must agree on: of an error its SQLSTATE, of a row description names and formats, everything else as it is."""
    if kind in "EN":
        return (kind, fields(body)["C"])
    if kind == "T":
        return (kind, columns(body))
    if kind == "D":
        return (kind, strings_of_row(body))
    if kind in "CZ":
        return (kind, body.rstrip(b"\0").decode())
    if kind == "t":
        return (kind, struct.unpack("!h", body[:2])[0])
    if kind in "GHd":
        return (kind, body)
    return (kind,)


def normalised(messages):
    return [normal(k, b) if k else ("closed",) for k, b in messages if k not in ("S", "A")]


class Wire:
    def __init__(self, address, database, user, **params):
        """address: a path, (host, port), or a socket that is connected."""
        self.address = address
        if isinstance(address, socket.socket):
            self.socket = address
        else:
            self.socket = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
            self.socket.settimeout(LIMIT_S)
            self.socket.connect(address)
        self.buffer, self.key = b"", None
        params = {"user": user, "database": database, **params}
        body = struct.pack("!i", 196608) + b"".join(text(k) + text(v) for k, v in params.items()) + b"\0"
        self.socket.sendall(struct.pack("!i", len(body) + 4) + body)
        greeting = self.raw_until("Z")
        self.greeting = normalised(greeting)
        self.parameters = dict(body.decode().split("\0")[:2] for kind, body in greeting if kind == "S")

    def send(self, frames):
        self.socket.sendall(frames)

    def message(self):
        """The next one as (type, body); ("", b"") when the server has hung up."""
        while len(self.buffer) < 5 or len(self.buffer) < 1 + struct.unpack("!i", self.buffer[1:5])[0]:
            more = self.socket.recv(65536)
            if not more:
                return "", b""
            self.buffer += more
        size = 1 + struct.unpack("!i", self.buffer[1:5])[0]
        kind, body, self.buffer = chr(self.buffer[0]), self.buffer[5:size], self.buffer[size:]
        if kind == "K":
            self.key = body
        return kind, body

    def raw_until(self, kind):
        seen = []
        while not seen or seen[-1][0] not in (kind, ""):
            seen.append(self.message())
        return seen

    def until(self, kind):
        """Messages up to one of that type, normalised; those that may come at any time are left out."""
        return normalised(self.raw_until(kind))

    def ask(self, frames, until="Z"):
        self.send(frames)
        return self.until(until)

    def cancel(self):
        with socket.socket(self.socket.family) as s:
            s.connect(self.address)
            s.sendall(struct.pack("!ii", 16, 80877102) + self.key)
            s.settimeout(LIMIT_S)
            s.recv(1)

    def close(self):
        self.socket.close()


class Reference:
    """A PostgreSQL of its own, on a unix socket in a temporary directory."""

    BIN = pathlib.Path(PG_BIN)

    def __init__(self):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="pgref-"))
        self.user = pwd.getpwnam("postgres")
        shutil.chown(self.dir, "postgres")
        self.do("initdb", "-D", self.dir / "data", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
        options = f"-c listen_addresses= -c unix_socket_directories={self.dir} -c fsync=off"
        self.do("pg_ctl", "-D", self.dir / "data", "-w", "-l", self.dir / "log", "-o", options, "start")

    def do(self, program, *args):
        subprocess.run(
            [self.BIN / program, *args], check=True, user=self.user.pw_uid, group=self.user.pw_gid, extra_groups=[], cwd=self.dir,
            stdout=subprocess.DEVNULL, env={"PATH": "/usr/bin:/bin"},
        )

    def connect(self):
        return Wire(f"{self.dir}/.s.PGSQL.5432", "postgres", "postgres")

    def stop(self):
        self.do("pg_ctl", "-D", self.dir / "data", "-m", "immediate", "stop")
        shutil.rmtree(self.dir)
