"""contrib/lab for Python: one object per lab, and waiting for conditions instead of sleeping."""

import contextlib
import ctypes
import functools
import http.client
import json
import os
import shlex
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time

from crashes import CrashLog, assert_no_crash
from prober import Report
from serverdirs import MARIADB_PREFIX, MYSQL_PREFIX, PSQL

REPO = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
LAB = os.path.join(REPO, "contrib", "lab")
# Engines that speak MySQL's protocol, and their servers.
MYSQL = {"mariadb": MARIADB_PREFIX + "/sbin/mariadbd", "mysql": MYSQL_PREFIX + "/sbin/mysqld"}
GAUSS = {"opengauss": "gaussdb", "vastbase": "vastbase"}
PROBER = os.path.join(REPO, "tests", "lib", "prober.py")


# How long a test waits for something that must happen. Only a failing test waits this long, so it is sized for an overloaded machine.
DEADLINE_S = 90
LEASE_S = {"fast": 0.8, "default": 1.5, "relaxed": 4.0}  # core/control/model/profile.c

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


def server_name(engine):
    """As ps shows it."""
    return os.path.basename({**MYSQL, **GAUSS}.get(engine, "postgres"))


def gauss_home(engine):
    """The real installation that replaces the simulator of this engine, or None."""
    return engine in GAUSS and os.environ.get("MHA_" + engine.upper()) or None


def why_not(engine):
    """Why a test with this engine has to be skipped; None when its server is there."""
    program = MYSQL.get(engine)
    return "%s is not installed: contrib/setup --engines" % engine if program and not os.access(program, os.X_OK) else None


def enter_namespace(path):
    with open(path, encoding="ascii") as f:
        if LIBC.setns(f.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "setns", path)


class Timeout(AssertionError):
    """A condition did not come true in time; the text says what was seen last."""


def first_line(path):
    with open(path, encoding="ascii") as f:
        return f.readline()


def wait_for(what, condition, seconds=DEADLINE_S, every=0.1):
    """Call condition() until it returns something true, and return that. `what` completes the sentence 'waited for ...'."""
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise Timeout("waited %.0f s for %s; last seen: %r" % (seconds, what, value))
        time.sleep(every)


@functools.lru_cache(maxsize=8)
def tls_context(ca, certificate, key, _changed_at):
    """Loading the files takes several milliseconds, and tests poll the status."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(ca)
    context.load_cert_chain(certificate, key)
    return context


def incomplete(status):
    """What a status lacks for the loss of a host to be survived, in words; "" for nothing."""
    if not status.get("quorum"):
        return "no quorum"
    away = [n["name"] for n in status["nodes"] if n["state"] != "online"]
    if away:
        return "not online: " + ", ".join(away)
    voting = [n["name"] for n in status["nodes"] if n["role"] in ("voter", "arbiter")]
    wanted = (min(len(status["nodes"]), 5) - 1) // 2 * 2 + 1  # an odd number, five at the most
    if len(voting) < wanted:
        return "only %s vote; %d should" % (", ".join(voting), wanted)
    for g in status["groups"]:
        instances = ", ".join("%s is %s and %s" % (i["node"], i["role"], i["state"]) for i in g["instances"])
        replicas = [i for i in g["instances"] if i["role"] == "replica" and i["state"] == "running"]
        if g["state"] != "steady" or len(replicas) != len(g["instances"]) - 1:
            return "group %s is %s (%s): %s" % (g["name"], g["state"], g["reason"], instances)
        if g["durability"] == "sync" and replicas and not any(i["sync"] for i in replicas):
            return "group %s has no synchronous replica: %s" % (g["name"], instances)
    return ""


class Lab:
    """A lab in a folder of its own. Use as a context manager: it is taken down whatever happens; after a failure its logs stay."""

    running = set()  # checked for crashes after each test, because tests share labs
    keep_logs = False  # set once a test has failed
    catch_up_s = None  # overrides how long a ledger waits for a host that lacks rows

    def __init__(self, directory=None, nodes=3, arbiter=False, engine="postgresql", profile="relaxed", durability="sync", tls=True, replication_tls="auto",
                 programs=None, client_net=False, more_groups=False, vip="ipv4", max_connections=None, disks=False, containers=False,
                 dialect=None, client_tls=None):
        """programs: the directory of mhad and the other programs, instead of MHA_BIN. client_net: the VIP is on a network of its own.
        more_groups: the hosts permit groups and VIPs to be added at run time.
        disks: each host has a file system of its own, which can be filled; crash() then loses what was not synced.
        containers: each data host has a container behind its NAT, called HOST-box.
        dialect: of the store, instead of the product's default.
        client_tls: "required" for the product's default, which the probers cannot use.
        vip: "ipv4", "ipv6" or "both"; with both, self.vip is the IPv6 one."""
        self.dir = directory or tempfile.mkdtemp(prefix="mha-lab-", dir=os.environ.get("MHA_LAB_ROOT", "/tmp"))
        self.nodes, self.arbiter, self.engine, self.profile, self.durability, self.tls = nodes, arbiter, engine, profile, durability, tls
        self.replication_tls, self.programs, self.client_net = replication_tls, programs, client_net
        self.more_groups, self.disks, self.containers = more_groups, disks, containers
        self.vip_family, self.max_connections, self.dialect = vip, max_connections, dialect
        self.client_tls = client_tls
        self.lease_s = LEASE_S[profile]
        self.env = {}
        self.crashes = CrashLog(self.dir)
        self.away = set()  # hosts that were crashed or cut off: whoever asks them waits
        self.residents = []  # applications on the hosts (residents.py, services.py)

    def __enter__(self):
        try:
            self.up()
        except BaseException:
            self.down(keep_logs=True)
            raise
        return self

    def __exit__(self, kind, error, trace):
        self.down(keep_logs=error is not None)

    def command(self, *args):
        return [LAB, "--dir", self.dir, *args]

    def namespace(self, host):
        return self.env["LAB_NETNS_PREFIX"] + host

    def url(self, host):
        return "%s://%s:%s" % ("https" if self.env["LAB_TLS"] == "on" else "http", self.env["LAB_ADDRESS_" + host], self.env["LAB_PEER_PORT"])

    def shortcut(self, args):
        """What contrib/lab would run in the end, and its environment. Tests ask so often that its own processes would take most of the machine."""
        verb, host = args[0], "client" if args[0] == "client" else args[1] if len(args) > 1 else ""
        if verb not in ("exec", "client", "pids") or host not in [*self.env.get("LAB_HOSTS", "").split(), "client"] or not self.env:
            return self.command(*args), None
        name = self.env["LAB_NETNS_PREFIX"] + host
        if verb == "pids":
            return ["ip", "netns", "pids", name], None
        nodes = ",".join(map(self.url, self.hosts)) if host == "client" else "unix:%s/%s/run/api.sock" % (self.dir, host)
        env = dict(os.environ, PATH=self.env["LAB_BIN"] + ":" + os.environ["PATH"], MHA_NODE=nodes, MHA_TLS_DIR=self.env["LAB_TLS_DIR"],
                   PGPASSWORD=self.env["LAB_PASSWORD"], MYSQL_PWD=self.env["LAB_PASSWORD"])
        return ["nsenter", "--net=/run/netns/" + name, *map(str, args[1 if verb == "client" else 2:])], env

    def run(self, *args, check=True, timeout=90, **more):
        """contrib/lab ARGS; output captured. With check, an error carries the command's own words."""
        command, env = self.shortcut(args)
        if args[0] in ("crash", "cut"):
            self.away.add(args[1])
        more.setdefault("env", env)
        done = subprocess.run(command, capture_output=True, text=True, timeout=timeout, check=False, **more)
        if args[0] == "crash":
            for resident in self.residents:
                resident.lose_power(args[1])
        if args[0] in ("start", "heal", "join"):
            self.away.discard(args[1])
        if check and done.returncode != 0:
            raise RuntimeError("lab %s: exit code %d\n%s%s" % (" ".join(args), done.returncode, done.stdout, done.stderr))
        if args[0] == "start":
            for resident in self.residents:
                resident.boot(args[1])
        return done

    def up(self):
        """Returns the seconds it took."""
        start = time.monotonic()
        options = ["--nodes", str(self.nodes), "--engine", self.engine, "--profile", self.profile, "--durability", self.durability,
                   "--tls", "on" if self.tls else "off", "--replication-tls", self.replication_tls]
        options += ["--client-net"] if self.client_net else []
        options += ["--more-groups"] if self.more_groups else []
        options += ["--disks"] if self.disks else []
        options += ["--containers"] if self.containers else []
        options += ["--vip", self.vip_family]
        options += ["--max-connections", str(self.max_connections)] if self.max_connections else []
        options += ["--dialect", self.dialect] if self.dialect else []
        options += ["--client-tls", self.client_tls] if self.client_tls else []
        os.chmod(self.dir, 0o755)
        Lab.running.add(self)
        self.run("up", *options, *(["--arbiter"] if self.arbiter else []), timeout=700,
                 env=dict(os.environ, MHA_BIN=self.programs) if self.programs else None)
        self.load_env()
        return time.monotonic() - start

    def load_env(self):
        words = shlex.split(self.run("env").stdout)
        self.env = dict(word.partition("=")[::2] for word in words)
        self.hosts = self.env["LAB_HOSTS"].split()
        self.data_hosts = [h for h in self.hosts if h != "arb"]
        self.vip, self.vips = self.env["LAB_VIP"], self.env["LAB_VIPS"].split()

    def down(self, keep_logs=False):
        Lab.running.discard(self)
        crashes = self.crashes.take()
        if keep_logs or Lab.keep_logs or crashes:
            self.run("down", "--keep-logs", check=False, timeout=900)
            if os.path.isdir(self.dir) and os.listdir(self.dir):
                print("the logs of this lab are in %s" % self.dir, file=sys.stderr)
        else:
            self.run("down", check=False, timeout=900)
        if os.path.isdir(self.dir) and not os.listdir(self.dir):
            os.rmdir(self.dir)  # `up` had not come far enough to make it a lab
        assert_no_crash(crashes)

    def add(self, host):
        """One more host, fresh; not a member yet."""
        self.run("add", host)
        self.load_env()

    def join(self, host):
        self.run("join", host)

    def move(self, host, address):
        self.run("move", host, address)
        self.load_env()

    def wipe(self, host):
        self.run("wipe", host)

    # --- faults ---

    def crash(self, host):
        self.run("crash", host)

    def start(self, host):
        self.run("start", host)

    def snapshot(self, host, name="default"):
        """Copies the host's data and state directories. A running host is paused meanwhile, which can outlast a short lease."""
        self.run("snapshot", host, name)

    def has_snapshot(self, host, max_age_s, name="default"):
        path = os.path.join(self.dir, "snapshots", "%s-%s" % (host, name))
        return os.path.isdir(path) and time.time() - os.path.getctime(path) < max_age_s

    def restore(self, host, name="default", disks="both"):
        """Puts a snapshot back on a crashed host. disks: "data", "state" or "both"."""
        self.run("restore", host, name, *([] if disks == "both" else ["--" + disks]))

    @contextlib.contextmanager
    def clone(self, host, name="default"):
        """Runs a second machine from the host's snapshot, with the same node name and address. Yields the name to use in run() and pids()."""
        self.run("clone", host, name)
        try:
            yield host + "-clone"
        finally:
            self.run("unclone", host)
            self.away.discard(host + "-clone")

    def cut(self, host, *way):
        """way: "--in" or "--out" for one direction only."""
        self.run("cut", host, *way)

    def heal(self, host):
        self.run("heal", host)

    def cable(self, host, action):
        """The host's link to the client network. action: "pull" (no carrier), "cut" (carrier, but no packets) or "plug"."""
        self.run("cable", host, action)

    @contextlib.contextmanager
    def slow_link(self, host, mbit):
        """The switch passes only so many Mbit/s to the host. Yields a function that returns how many bytes have passed."""
        def tc(*words):
            return subprocess.check_output(["tc", "-n", self.namespace("sw"), "-s", "qdisc", *words], text=True)
        tc("add", "dev", host, "root", "tbf", "rate", f"{mbit}mbit", "burst", "64k", "latency", "50ms")
        try:
            yield lambda: int(tc("show", "dev", host).split("Sent")[1].split()[0])
        finally:
            tc("del", "dev", host, "root")

    def set_clock(self, host, seconds):
        """The host's wall clock; from its next start on, when it is the first time."""
        self.run("clock", host, str(seconds))

    def all_pids(self, host):
        """As `lab pids`, without starting a process."""
        own, out = os.stat("/run/netns/" + self.env["LAB_NETNS_PREFIX"] + host), []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):  # it has ended meanwhile
                out += [int(pid)] if os.path.samestat(own, os.stat("/proc/%s/ns/net" % pid)) else []
        return out

    def pids(self, host, program):
        """Processes of a host whose executable is called `program`, oldest first. mha-sentinel counts as a program of its own."""
        out = []
        for pid in self.all_pids(host):
            try:
                name = os.path.basename(os.readlink("/proc/%s/exe" % pid))
                with open("/proc/%s/stat" % pid, encoding="ascii", errors="replace") as f:
                    head, _, tail = f.read().rpartition(")")
            except OSError:
                continue  # it has ended meanwhile
            fields = tail.split()
            if program == ("mha-sentinel" if head.endswith("(mha-sentinel") else name):
                out.append((int(fields[19]), int(pid), int(fields[1])))
        return [pid for _, pid, _ in sorted(out)]

    @staticmethod
    def parent_of(pid):
        with open("/proc/%d/stat" % pid, encoding="ascii", errors="replace") as f:
            return int(f.read().rpartition(")")[2].split()[1])

    def children_of_program(self, host, program):
        """The processes of `program` whose parent is of the same program: mhad's control process, mha-dbd's workers."""
        pids, out = self.pids(host, program), []
        for pid in pids:
            with contextlib.suppress(OSError):  # it has ended meanwhile
                out += [pid] if self.parent_of(pid) in pids else []
        return out

    def postmaster(self, host):
        if self.engine in MYSQL:
            return self.pids(host, server_name(self.engine))[0]
        path = os.path.join(self.dir, host, "pg", "data", "postmaster.pid")
        return int(wait_for("the server to write its pid", lambda: first_line(path)))

    @staticmethod
    def signal(pids, number=signal.SIGKILL):
        """Of several processes, some may have ended since they were listed: sessions and workers come and go."""
        if not isinstance(pids, list):
            os.kill(pids, number)
            return
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def run_again(self, refusal, *words, **more):
        """run, and again while it fails with a text that means that nothing was done."""
        end = time.monotonic() + 30
        while True:
            try:
                return self.run(*words, **more)
            except RuntimeError as e:
                if refusal not in str(e) or time.monotonic() > end:
                    raise
            time.sleep(0.2)

    # --- what the manager says ---

    def shell(self, host, *args, check=True, timeout=60):
        """mha-shell on a host, over its own API address. With check, an election, during which nobody can say how things are, is waited for."""
        return self.run_again("exit code 4\n", "exec", host, "mha-shell", "--node", self.url(host), *args, check=check, timeout=timeout)

    def status_from(self, host):
        """None without an answer. Tests poll this, so it starts no process."""
        try:
            with self.connect(host, self.env["LAB_PEER_PORT"], timeout=3) as plain, self.secure(plain) as sock:
                connection = http.client.HTTPConnection(*sock.getpeername())
                connection.sock = sock
                connection.request("GET", "/v1/status")
                with connection.getresponse() as answer:
                    return json.load(answer) if answer.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None

    def status(self):
        """`cluster status` as a dict. An election, during which no host answers with one, is waited for; {} when it lasts."""
        end = time.monotonic() + 20
        while True:
            for host in self.hosts:
                found = host not in self.away and self.status_from(host)
                if found and "seen_by" not in found:  # the view of one host without a controller
                    return found
            if time.monotonic() > end:
                return {}
            time.sleep(0.1)

    def group(self, status=None):
        groups = (self.status() if status is None else status).get("groups") or [{}]
        return groups[0]

    def wait_reason(self, text, seconds=DEADLINE_S):
        """Until the group says `text` as the reason of what it does; a Timeout says what it said last."""
        try:
            wait_for("the group to say \"%s\"" % text, lambda: text in (self.group().get("reason") or ""), seconds, 0.2)
        except Timeout as late:
            raise Timeout("%s; the group: %r" % (late, self.group())) from late

    def primary(self):
        """What the controller says now."""
        return self.group().get("primary")

    def wait_primary(self, not_this=None, seconds=DEADLINE_S):
        """The name of the group's primary once the group is steady (with another primary than not_this)."""
        def check():
            g = self.group()
            return g.get("primary") if g.get("state") == "steady" and g.get("primary") != not_this else None
        return wait_for("a steady group%s" % (" with another primary than %s" % not_this if not_this else ""), check, seconds, 0.2)

    def wait_redundant(self, seconds=2 * DEADLINE_S):
        """Everything online, every instance running, one replica of a synchronous group in sync: ready for the next fault. The status."""
        end = time.monotonic() + seconds
        while True:
            status = self.status()
            why = incomplete(status)
            if not why:
                return status
            if time.monotonic() > end:
                raise Timeout("the cluster is not complete after %.0f s: %s" % (seconds, why))
            time.sleep(0.2)

    def wait_primary_leads(self):
        """The status, once the leadership is on the primary's node, where it stays."""
        def check():
            status = self.wait_redundant()
            return status["leader"] == self.group(status)["primary"] and status
        return wait_for("the primary's node to lead", check, every=0.3)

    def hand_over(self, host, via=None):
        """Makes `host` the primary. A switchover may be refused or abandoned, for example during an election; it is then requested again."""
        def is_primary():
            if self.group(self.wait_redundant())["primary"] == host:
                return True
            self.shell(via or host, "-y", "group", "switchover", "main", "--to", host, check=False, timeout=DEADLINE_S)
            return False
        wait_for("%s to be the primary" % host, is_primary)

    def connect(self, host, port, via="client", timeout=5.0):
        """A TCP connection from one host to another one (or to an address). A socket stays in the namespace that it was made in."""
        own = "/proc/self/task/%d/ns/net" % threading.get_native_id()
        with open(own, encoding="ascii") as here:
            enter_namespace("/run/netns/%s%s" % (self.env["LAB_NETNS_PREFIX"], via))
            try:
                sock = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_STREAM)
            finally:
                enter_namespace("/proc/self/fd/%d" % here.fileno())
        sock.settimeout(timeout)
        sock.connect((self.env.get("LAB_ADDRESS_" + host, host), int(port)))
        return sock

    def secure(self, sock):
        """The same connection with an administrator's certificate; as it is when the lab does without."""
        if self.env["LAB_TLS"] == "off":
            return sock
        folder = self.env["LAB_TLS_DIR"]
        files = [os.path.join(folder, name) for name in ("ca.pem", "admin.pem", "admin.key")]
        return tls_context(*files, max(os.stat(path).st_ctime_ns for path in files)).wrap_socket(sock)

    # --- SQL ---

    def psql(self, host, sql, database=None, port=None, user=None, check=True):
        """One statement from the client host; `host` is a host's name or an address. Returns psql's unaligned rows. With check, who is refused at the
        door, because the virtual address is moving, comes again."""
        address = self.env.get("LAB_ADDRESS_" + host, host)
        dsn = "host=%s port=%s user=%s dbname=%s connect_timeout=3" % (
            address, port or self.env["LAB_DB_PORT"], user or self.env["LAB_USER"], database or self.env["LAB_DATABASE"])
        return self.run_again("Connection refused", "client", PSQL, "-XqAtv", "ON_ERROR_STOP=1", dsn, "-c", sql, check=check).stdout.strip()

    def database_sql(self, host, sql, check=True):
        """The same for whatever engine the lab has."""
        if self.engine not in MYSQL:
            return self.psql(host, sql, check=check)
        address = self.env.get("LAB_ADDRESS_" + host, host)
        return self.run("client", "mariadb", "--no-defaults", "--connect-timeout=3", "-h", address, "-P", self.env["LAB_DB_PORT"], "-u", self.env["LAB_USER"],
                        "-NBe", sql, self.env["LAB_DATABASE"], check=check).stdout.strip()

    def store_sql(self, sql, host=None, check=True):
        return self.psql(host or self.vip, sql, database="config", port=self.env["LAB_SQL_PORT"], check=check)

    def probe(self, name, host="client", targets=("postgresql", "store"), address=None, arp=True, create=True, connections=1, interval_ms=10):
        """Start an application that writes to each target through `address` (the VIP); use as a context manager."""
        return Probe(self, name, host, targets, address or self.vip, arp, create, connections, interval_ms)


class Probe:
    """A running prober; report() may be asked at any time."""

    def __init__(self, lab, name, host, targets, address, arp, create, connections, interval_ms):
        self.lab, self.run_name = lab, name
        self.out = os.path.join(lab.dir, "probe-%s.jsonl" % name)
        ports = {"postgresql": (lab.env["LAB_DB_PORT"], lab.env["LAB_DATABASE"]), "store": (lab.env["LAB_SQL_PORT"], "config")}
        command, env = lab.shortcut(["exec", host, "/usr/bin/python3", PROBER, "--run", name, "--out", self.out, "--connections", connections])
        for kind in targets:  # the database's target keeps its name whatever the engine
            engine = lab.engine if kind == "postgresql" and lab.engine in MYSQL else kind
            if kind == "postgresql" and gauss_home(lab.engine):
                engine = "opengauss"
            command += ["--target", ",".join([engine, kind, address, ports[kind][0], lab.env["LAB_USER"], ports[kind][1]])]
        command += ["--interval-ms", str(interval_ms)]
        command += ["--arp", address] if arp else []
        command += [] if create else ["--no-create"]
        self.targets = targets
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, env=env)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def report(self):
        return Report(self.out) if os.path.exists(self.out) else None

    def wait_writing(self, since=None, rows=20, seconds=DEADLINE_S):
        """Until each target has acknowledged so many rows that were sent after `since` (now, when left out)."""
        since = time.monotonic() if since is None else since
        report = None

        def check():
            nonlocal report
            if self.process.poll() is not None:
                raise AssertionError("the prober ended by itself with exit code %d" % self.process.returncode)
            report = report.update() if report else self.report()
            return report if report and all(report.acked_since(t, since) >= rows for t in self.targets) else None
        return wait_for("%d acknowledged rows on each of %s" % (rows, ", ".join(self.targets)), check, seconds, 0.05)

    def stop(self):
        if self.process.poll() is None:
            self.process.stdin.close()
            try:
                self.process.wait(10)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()

    def missing(self, to, host):
        """Acknowledged rows that the server at `host` (a host's name or an address) does not have."""
        sql = "SELECT id FROM probe WHERE run = '%s'" % self.run_name
        rows = self.lab.database_sql(host, sql) if to == "postgresql" else self.lab.store_sql(sql, host)
        return self.report().acked_ids(to) - {int(x) for x in rows.split()}
