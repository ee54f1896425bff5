"""The clusters of `contrib/bench store` and `operations`: three nodes on loopback addresses, with TLS between them and to the clients."""

import contextlib
import ctypes
import dataclasses
import http.client
import json
import os
import pwd
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
import uuid

import psycopg2
import psycopg2.errors

from nodecerts import Authority
from peerprograms import find
from ports import free_ports
from serverdirs import PG_BIN as POSTGRESQL

LIMIT_S = 60
HEARTBEAT_S = 0.2
FAR = 9 * 10**18  # a lease that outlives the run: nobody but this cluster's own node leads it
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None, use_errno=True)
SOURCES = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "bench")
SETUP_HINT = "sudo contrib/setup --bench installs it"
USER, PASSWORD = "bench", "correct-horse"


class Unavailable(Exception):
    """Something that a contestant needs is not there; the text says what."""


def wait_for(what, condition, seconds=LIMIT_S, every=0.05):
    """The first true value of condition(); errors of a server that is not there yet count as false."""
    end = time.monotonic() + seconds
    last = None
    while time.monotonic() < end:
        try:
            value = condition()
            if value:
                return value
        except (psycopg2.Error, OSError, http.client.HTTPException) as error:
            last = error
        time.sleep(every)
    raise RuntimeError("waited %d s for %s; last error: %s" % (seconds, what, last))


def die_with_parent():
    """In the child: a bench that is killed leaves no servers behind."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Server:
    """One process of a contestant, with its output in a file; of another user when options say so."""

    def __init__(self, command, log_path, **options):
        self.log_path = log_path
        with open(log_path, "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent, **options)

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        try:
            self.process.wait(LIMIT_S)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()

    def check(self):
        if self.process.poll() is not None:
            with open(self.log_path, encoding="utf-8", errors="replace") as f:
                raise RuntimeError("%s has ended: %s" % (self.log_path, f.read()[-2000:]))


@dataclasses.dataclass(frozen=True)
class Place:
    """base: the directory for the data. bin, baseline: the programs of this build and of another."""

    base: str
    bin: str
    profile: str = "default"
    baseline: str | None = None

    @property
    def tests(self) -> str:
        return os.path.join(os.path.dirname(self.bin), "tests")


class Contestant:
    """name: for --only; title: for the table; works: the loads of `contrib/bench store` in which it takes part."""

    name = title = ""
    works = ()
    product = None  # the title and the program of another product, for its version
    stop_signal = signal.SIGKILL  # the data is deleted anyway, and an orderly shutdown can take seconds

    def __init__(self, number, place):
        """Clusters that run at the same time need different numbers."""
        self.place = place
        self.dir = os.path.join(place.base, "c%d" % number)
        self.addresses = ["127.0.%d.%d" % (10 + number, i) for i in (1, 2, 3)]
        self.servers = []
        os.mkdir(self.dir)
        self.authority = Authority(os.path.join(self.dir, "ca"), "bench")

    @classmethod
    @contextlib.contextmanager
    def running(cls, number, place):
        contestant = cls(number, place)
        try:
            contestant.start()
            contestant.flush()
            yield contestant
        except psycopg2.Error as error:
            raise RuntimeError("%s: %s" % (cls.title, error)) from error
        finally:
            contestant.stop()

    def start(self):
        raise NotImplementedError

    def leader(self):
        """Any name of the present leader, or None."""
        raise NotImplementedError

    def target(self):
        """The connection string of the present leader."""
        raise NotImplementedError

    def conninfo(self, address, port, database):
        return "host=%s port=%d dbname=%s user=%s password=%s sslmode=verify-full sslrootcert=%s gssencmode=disable connect_timeout=10" % (
            address, port, database, USER, PASSWORD, self.authority.ca)

    def load_command(self):
        """The load program, aimed at the present leader."""
        return [os.path.join(self.place.tests, "pgload"), "--target", self.target()]

    def flush(self):
        """So that the kernel does not write the files of the set-up during a measurement."""
        subprocess.run(["sync", "--file-system", self.dir], check=True)

    def check(self):
        for server in self.servers:
            server.check()

    def stop(self):
        for server in self.servers:
            server.stop(self.stop_signal)
        shutil.rmtree(self.dir, ignore_errors=True)


class Node:
    """One mha-stored."""

    def __init__(self, name, directory, address):
        self.name, self.dir, self.address = name, directory, address
        self.peer, self.raft, self.sql = free_ports(address, 3)
        self.state, self.run = os.path.join(directory, "state"), os.path.join(directory, "run")
        for path in (directory, self.state, self.run):
            os.mkdir(path)

    def configure(self, nodes, tls, sql):
        listed = "".join("  - {name: %s, address: %s, peer_port: %d, raft_port: %d, sql_port: %d}\n" %
                         (n.name, n.address, n.peer, n.raft, n.sql) for n in nodes)
        self.config = os.path.join(self.dir, "node.yaml")
        with open(self.config, "w", encoding="utf-8") as f:
            f.write("cluster: bench\nnode: %s\nrole: data\naddress: %s\nports: {peer: %d, raft: %d, sql: %d}\nstate_dir: %s\nrun_dir: %s\n"
                    "tls: %s\nsql: {%s, listen: %s}\nnodes:\n%s" %
                    (self.name, self.address, self.peer, self.raft, self.sql, self.state, self.run, tls, sql, self.address, listed))

    def control_session(self):
        c = psycopg2.connect(host=self.run, port=self.sql, dbname="config", user="mha", application_name="mha-control")
        c.autocommit = True
        return c

    def ask(self, sql, *args):
        """One statement of the control session; rows as dictionaries."""
        c = self.control_session()
        try:
            cur = c.cursor()
            cur.execute(sql, args or None)
            return [dict(zip([d[0] for d in cur.description], row)) for row in cur.fetchall()] if cur.description else []
        finally:
            c.close()

    def info(self):
        return self.ask("SHOW mha.node")[0]


class Control(threading.Thread):
    """What the control processes of a cluster would tell its stores, as often as they do: without that a node lets go of the
    leadership. The lease is one that never ends."""

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes, self.ended = nodes, threading.Event()

    def run(self):
        sessions = {}
        while not self.ended.wait(HEARTBEAT_S):
            for n in self.nodes:
                try:
                    if n not in sessions:
                        sessions[n] = n.control_session()
                    sessions[n].cursor().execute("SET mha.lease = '1 %d'" % FAR)
                except psycopg2.Error:
                    sessions.pop(n, None)
        for session in sessions.values():
            session.close()

    def end(self):
        self.ended.set()
        self.join(LIMIT_S)


class Frontend(Contestant):
    """mha-stored with the settings of a new cluster, but without the control process, so that only the store is measured. It has no users."""

    sql = "auth: scram, tls: required"
    control = None

    def programs(self):
        return self.place.bin

    def tls(self, node):
        return "{mode: files, ca: %s, cert: %s, key: %s}" % self.authority.issue(node.name, node.address)

    def start(self):
        self.nodes = [Node("n%d" % i, os.path.join(self.dir, "n%d" % i), a) for i, a in enumerate(self.addresses, 1)]
        for n in self.nodes:
            n.configure(self.nodes, self.tls(n), self.sql)
            self.servers.append(Server([os.path.join(self.programs(), "mha-stored"), "--config", n.config], n.dir + ".log"))
        for n in self.nodes:
            wait_for("%s to answer" % n.name, n.info)
        self.control = Control(self.nodes)
        self.control.start()
        first, cluster = self.nodes[0], str(uuid.uuid4())
        self.create(first, cluster)
        wait_for("the first node to lead", lambda: first.info()["is_leader"] == "t")
        for n in self.nodes[1:]:
            n.ask("CALL mha_join(%s, %s)", cluster, self.place.profile)
            member = n.info()["id"]
            first.ask("CALL mha_add(%s, %s)", member, "%s:%d" % (n.address, n.raft))
            wait_for("%s to vote" % n.name, lambda m=member: first.ask("CALL mha_assign(%s, 'voter')", m) == [])
        wait_for("everybody to know the leader", lambda: all(n.info()["leader_id"] == first.info()["id"] for n in self.nodes))

    def create(self, node, cluster):
        node.ask("CALL mha_create(%s, %s, %s, '')", "bench", cluster, self.place.profile)

    def stop(self):
        if self.control:
            self.control.end()
        super().stop()

    def leading(self):
        return next((n for n in self.nodes if n.info()["is_leader"] == "t"), None)

    def leader(self):
        n = self.leading()
        return n.name if n else None


class Store(Frontend):
    name, title, works = "store", "the store", ("insert", "update", "select")

    def start(self):
        super().start()
        for n in self.nodes:
            self.check_encryption(n)
        leader = wait_for("the leader", self.leading)
        leader.ask("CREATE ROLE %s LOGIN PASSWORD '%s'" % (USER, PASSWORD))
        leader.ask("GRANT readwrite ON DATABASE config TO " + USER)
        wait_for("the first login", lambda: psycopg2.connect(self.target()).close() is None)

    def target(self):
        n = wait_for("the leader of %s" % self.title, self.leading)
        return self.conninfo(n.address, n.sql, "config")

    def check_encryption(self, node):
        """A number that is called TLS's must be: the raft port of a node answers a TLS handshake, and with nothing older than 1.3."""
        context = ssl.create_default_context(cafile=self.authority.ca)
        context.load_cert_chain(*self.authority.issue("probe", node.address)[1:])
        context.check_hostname = False
        try:
            with socket.create_connection((node.address, node.raft), 10) as plain, context.wrap_socket(plain) as wrapped:
                version = wrapped.version()
        except OSError as error:
            raise Unavailable("%s does not answer a TLS handshake on its raft port: %s" % (node.name, error)) from error
        if version != "TLSv1.3":
            raise Unavailable("%s speaks %s on its raft port" % (node.name, version))


class Baseline(Store):
    """The store of another build. It takes part only with --baseline."""

    name, title = "baseline", "the baseline build"

    def programs(self):
        return self.place.baseline

    def create(self, node, cluster):
        try:
            super().create(node, cluster)
        except psycopg2.errors.UndefinedFunction:  # release 0.5.0
            node.ask("CALL mha_init(%s, %s, %s)", "bench", cluster, self.place.profile)
            with contextlib.closing(psycopg2.connect(host=node.run, port=node.sql, dbname="config", user="root")) as c:
                c.autocommit = True
                wait_for("the dialect", lambda: c.cursor().execute("ALTER DATABASE config SET mha.dialect = 'postgresql'") is None)


class Etcd(Contestant):
    """Three members with etcd's default settings. Members and clients authenticate with certificates."""

    name, title, works = "etcd", "etcd", ("insert",)
    product = ("etcd", "etcd")
    address = "127.0.0.1"  # a member's certificate must name the source address of its connections
    connections = None  # chosen once, so that all runs are alike

    def start(self):
        if not find("etcd"):
            raise Unavailable("etcd is not installed: " + SETUP_HINT)
        ca, cert, key = self.authority.issue("etcd", self.address)
        self.program = [self.build_load(), "--ca", ca, "--cert", cert, "--key", key]
        self.context = ssl.create_default_context(cafile=ca)
        self.context.load_cert_chain(cert, key)
        self.clients, self.peers, self.gateways = (["%s:%d" % (self.address, port) for port in free_ports(self.address, 3)] for _ in range(3))
        cluster = ",".join("m%d=https://%s" % (i, p) for i, p in enumerate(self.peers))
        tls = [prefix + option for prefix in ("--", "--peer-")
               for option in ("client-cert-auth", "trusted-ca-file=" + ca, "cert-file=" + cert, "key-file=" + key)]
        for i, (client, peer, gateway) in enumerate(zip(self.clients, self.peers, self.gateways)):
            directory = os.path.join(self.dir, "m%d" % i)
            # On a port that it shares with HTTP, gRPC over TLS would take the slower way through Go's HTTP server.
            self.servers.append(Server([find("etcd"), "--name", "m%d" % i, "--data-dir", directory, "--initial-cluster", cluster, "--log-level", "error",
                                        "--listen-client-urls", "https://" + client, "--advertise-client-urls", "https://" + client,
                                        "--listen-client-http-urls", "https://" + gateway,
                                        "--listen-peer-urls", "https://" + peer, "--initial-advertise-peer-urls", "https://" + peer, *tls],
                                       directory + ".log", env={"PATH": os.environ["PATH"]}))  # ETCD_* would be settings
        wait_for("etcd to have a leader", self.leader)
        Etcd.connections = Etcd.connections or max((1, 4, 32), key=self.rate_with)

    def rate_with(self, connections):
        """Clients share connections, and how many are best depends on the machine: it gets the number that it is fastest with."""
        done = subprocess.run([*self.program, "--target", self.target(), "--work", "insert", "--clients", "64", "--seconds", "1",
                               "--connections", str(connections)], capture_output=True, text=True, check=False)
        return json.loads(done.stdout)["ops_per_s"] if done.returncode == 0 else 0

    def build_load(self, name="etcdload"):
        """A load program, from Debian's packages alone."""
        source, program = os.path.join(SOURCES, name + ".go"), os.path.join(self.place.tests, name)
        if os.path.exists(program) and os.path.getmtime(program) > os.path.getmtime(source):
            return program
        if not shutil.which("go"):
            raise Unavailable("Go, which its client is written in, is not installed: " + SETUP_HINT)
        built = subprocess.run(["go", "build", "-o", program, source], capture_output=True, text=True, check=False,
                               env=dict(os.environ, GO111MODULE="off", GOPATH="/usr/share/gocode", GOFLAGS="",
                                        GOCACHE=os.path.join(self.place.tests, "go-cache")))
        if built.returncode != 0:
            raise Unavailable("its load program does not build (%s): %s" % (SETUP_HINT, built.stderr.strip()[:500]))
        return program

    def leader(self):
        """The leading member's client address. A member knows itself and the leader by number."""
        for address, gateway in zip(self.clients, self.gateways):
            connection = http.client.HTTPSConnection(gateway, timeout=5, context=self.context)
            try:
                connection.request("POST", "/v3/maintenance/status", "{}")
                status = json.load(connection.getresponse())
            finally:
                connection.close()
            if status.get("leader") == status.get("header", {}).get("member_id", ""):
                return address
        return None

    def target(self):
        return wait_for("etcd's leader", self.leader)

    def load_command(self):
        return [*self.program, "--target", self.target(), "--connections", str(self.connections)]


class Postgresql(Contestant):
    """A primary that waits for one of two standbys, so that a commit is as durable as the store's. Like the store, it has the memory to
    cache the data and to sort it, and it compares text by its bytes."""

    name, title, works = "postgresql", "PostgreSQL", ("update", "select")
    product = ("PostgreSQL", "postgres")
    stop_signal = signal.SIGQUIT  # SIGKILL would leave its shared memory behind
    settings = ("ssl=on", "unix_socket_directories=", "max_connections=300", "shared_buffers=512MB", "work_mem=64MB", "timezone=UTC",
                "synchronous_standby_names=ANY 1 (*)")

    def start(self):
        if not os.path.exists(POSTGRESQL):
            raise Unavailable("PostgreSQL is not installed: sudo contrib/setup installs it")
        self.port, self.options = free_ports(self.addresses[0], 1)[0], {"cwd": "/"}
        _, self.cert, self.key = self.authority.issue("postgresql", self.addresses[0])
        primary, password = os.path.join(self.dir, "n1"), os.path.join(self.dir, "password")
        with open(password, "w", encoding="ascii") as f:
            f.write(PASSWORD)
        if os.geteuid() == 0:  # which it refuses to run as
            owner = pwd.getpwnam("postgres")
            subprocess.run(["chown", "-R", "postgres:", self.dir], check=True)
            self.options.update(user=owner.pw_uid, group=owner.pw_gid, extra_groups=[], env={"HOME": self.dir})
        self.tool("initdb", "-D", primary, "-U", USER, "--pwfile", password, "--auth", "scram-sha-256", "--no-sync", "-E", "UTF8",
                  "--locale=C", "--lc-ctype=C.UTF-8")
        self.serve(primary, self.addresses[0])
        wait_for("PostgreSQL to answer", self.leader)
        for i, address in enumerate(self.addresses[1:], 2):
            standby = os.path.join(self.dir, "n%d" % i)
            self.tool("pg_basebackup", "-d", self.target(), "-D", standby, "-R", "-c", "fast", "--no-sync", "--no-manifest")
            self.serve(standby, address)
        with contextlib.closing(psycopg2.connect(self.target())) as c:
            c.autocommit = True
            cursor = c.cursor()
            standbys = "SELECT FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) WHERE sync_state = 'quorum' AND ssl"
            wait_for("both standbys", lambda: cursor.execute(standbys) or cursor.rowcount == 2)

    def tool(self, name, *arguments):
        subprocess.run([os.path.join(POSTGRESQL, name), *arguments], check=True, stdout=subprocess.DEVNULL, **self.options)

    def serve(self, data, address):
        settings = [*self.settings, "ssl_cert_file=" + self.cert, "ssl_key_file=" + self.key]
        self.servers.append(Server([os.path.join(POSTGRESQL, "postgres"), "-D", data, "-h", address, "-p", str(self.port),
                                    *("--" + setting for setting in settings)], data + ".log", **self.options))

    def leader(self):
        psycopg2.connect(self.target()).close()
        return "itself"

    def target(self):
        return self.conninfo(self.addresses[0], self.port, "postgres")


CONTESTANTS = (Store, Etcd, Postgresql)
