"""A cluster on loopback with either kind of CA, its credentials, and what each of them opens."""

import contextlib
import dataclasses
import itertools
import json
import pathlib
import shutil
import socket
import ssl
import subprocess
import tempfile

import nodecerts
from lab import wait_for
from loopback import BIN, Node
from ports import free_ports

CAS = ("managed", "company")
CLIENT = "127.0.7.99"
SQL_STARTUP = b"MHASQL1\n\0\0\0\x22\0\3\0\0user\0app\0database\0config\0\0"
RAFT_LEADER_REQUEST = b"".join(word.to_bytes(8, "little") for word in (1, 1, 0))  # dqlite's version, header and body
WEBSOCKET = ("Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
             "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: mha-peer-1\r\n")

NOTHING = frozenset()
MONITOR = NOTHING | {"health", "metrics"}
READER = MONITOR | {"status"}
ADMIN = READER | {"support", "change", "node change"}
MEMBER = MONITOR | {"link", "raft", "sql"}


@dataclasses.dataclass
class Credential:
    pem: pathlib.Path = None  # certificate and key
    token: str = ""

    @property
    def serial(self):
        """As OpenSSL prints it: serial=0A1B."""
        return subprocess.check_output(["openssl", "x509", "-noout", "-serial", "-in", self.pem], text=True).strip()

    def send(self, node, port, data):
        """The beginning of the response; empty if the connection is refused."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if self.pem:
            context.load_cert_chain(self.pem)
        with socket.create_connection((node.address, port), 60, (CLIENT, 0)) as plain:
            try:
                with context.wrap_socket(plain) as connection:
                    connection.sendall(data)
                    return connection.recv(4096)
            except (ssl.SSLError, ConnectionError):
                return b""

    def http(self, node, path, body=None, headers=""):
        """The status; 0 if the connection is refused."""
        method, text = ("GET", "") if body is None else ("POST", json.dumps(body))
        if self.token:
            headers += f"Authorization: Bearer {self.token}\r\n"
        if text:
            headers += f"Content-Length: {len(text)}\r\n"
        return int(self.send(node, node.peer_port, f"{method} {path} HTTP/1.1\r\nHost: x\r\n{headers}\r\n{text}".encode())[9:12] or 0)

    def opens(self, node):
        results = {
            "health": self.http(node, "/liveness") == 200,
            "metrics": self.http(node, "/metrics") == 200,
            "status": self.http(node, "/v1/status") == 200,
            "support": self.http(node, f"/v1/nodes/{node.name}/support") == 200,
            "change": self.http(node, "/v1/nodes", {"name": "probe"}) == 200,
            "node change": self.http(node, f"/v1/nodes/{node.name}/log-level", {"level": "info"}) == 200,
            "link": self.http(node, "/v1/peer", headers=WEBSOCKET) == 101,
            "raft": self.send(node, node.peer_port + 1, RAFT_LEADER_REQUEST),
            "sql": self.send(node, node.peer_port + 1, SQL_STARTUP),
        }
        return {name for name, is_open in results.items() if is_open}


class Site(contextlib.ExitStack):
    def __init__(self, ca, programs=BIN):
        super().__init__()
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="mha-access-", dir="/tmp")))
        self.company = nodecerts.Authority(self.dir / "ca", "Example") if ca == "company" else None
        self.programs, self.numbers = programs, itertools.count()
        self.port = min(free_ports("127.0.7.1", 3))

    def new_path(self):
        return self.dir / str(next(self.numbers))

    def keep(self, *files):
        pem = self.new_path()
        pem.write_text("".join(pathlib.Path(file).read_text(encoding="ascii") for file in files))
        pem.chmod(0o600)
        return Credential(pem)

    def issue(self, name, unit=None):
        return self.keep(*self.company.issue(name, CLIENT, unit)[1:])

    def host(self, number, certificate=None):
        """An empty host. With the company's CA, it gets a new certificate unless one is given."""
        base, tls = self.new_path(), ""
        base.mkdir()
        if self.company:
            pem = shutil.copy((certificate or self.issue(f"n{number}")).pem, base / "own.pem")
            tls = f"tls: {{mode: files, ca: {self.company.ca}, cert: {pem}, key: {pem}}}\n"
        node = Node(base, number, self.port, tls, self.programs)
        self.callback(node.stop)
        return node

    def cluster(self, count):
        first = self.host(1)
        first.init()
        nodes = [first] + [self.join(first, number) for number in range(2, count + 1)]
        wait_settled(nodes)
        return nodes

    def join(self, member, number, certificate=None):
        node = self.host(number, certificate)
        done = node.join(member.invite(node.name))
        assert done.returncode == 0, done.stderr
        wait_for(node.name + " to join", lambda: node.name in member.online() and node.stored_members())
        return node

    def certificate_of(self, node):
        if self.company:
            return self.keep(node.dir.parent / "own.pem")
        return self.keep(node.dir / "state/tls/node.pem", node.dir / "state/tls/node.key")

    def admin(self, node, name):
        if self.company:
            return self.issue(name, "mha4rdb-admin")
        out = self.new_path()
        node.shell("cert", "issue", name, "--out", str(out))
        return self.keep(out / "admin.pem", out / "admin.key")


def ask(node, *words):
    return json.loads(node.shell("-y", "-f", "json", *words).stdout)


def new_token(node, name, role, *options):
    return Credential(token=ask(node, "token", "add", name, "--role", role, *options)["token"])


def wait_settled(nodes):
    """Until these nodes see each other, and a cluster of three has three voters."""
    def is_settled(node):
        done = node.shell("-f", "json", "cluster", "status", check=False)
        listed = json.loads(done.stdout)["nodes"] if done.returncode == 0 else []
        online = {n["name"] for n in listed if n["state"] == "online"}
        return online == {n.name for n in nodes} and (len(listed) != 3 or all(n["role"] == "voter" for n in listed))
    wait_for("a settled cluster", lambda: all(map(is_settled, nodes)), every=0.3)


def check(table, nodes, unconfirmed=NOTHING):
    """Each row is a credential and exactly what it opens. A change of leader may delay that, but must never add to it."""
    for node, (name, (credential, expected)) in itertools.product(nodes, table.items()):
        def is_complete(node=node, name=name, credential=credential, expected=expected):
            opened = credential.opens(node)
            assert opened - unconfirmed <= expected, f"{name} on {node.name}"
            print(node.name, name, sorted(opened))
            return opened >= expected
        wait_for(f"{name} to open {sorted(expected)} on {node.name}", is_complete, every=0.5)
