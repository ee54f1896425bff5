"""One mha-dbd of a test: its configuration, its process, and the control side of its socket (core/ipc/dbd_msg.h)."""

import ctypes as c
import os
import select
import signal
import socket
import subprocess
import threading
import time

from c_layout import CONSTANTS, members
from lab import gauss_home
from ports import free_ports
from serverdirs import MARIADB_PREFIX, MYSQL_PREFIX, PG_BIN

PEERS_MAX, ADDRESS, VERSION = (CONSTANTS[name] for name in ("DBD_MAX_PEERS", "DBD_ADDRESS_SIZE", "DBD_MSG_VERSION"))
(LEASE, REPORT_NOW, CREATE, START, STOP, PROMOTE, FOLLOW, DETACH, SYNC_SET, CHECKPOINT, REWIND, REBUILD, REPLY, REPORT,
 PEERS, CONFIG, CONFIG_TRY, RESTART, NOTE, CHECK_ADOPTION, INSTALL, REVERT, DIAGNOSE) = range(1, 24)
FAST, IMMEDIATE = 1, 2
REJOIN_REQUESTED, REJOIN_REDUNDANT = 2, 3
LEASE_STOP, LEASE_SUSPEND, LEASE_RESUME = range(3)
PROMOTE_PLAIN, PROMOTE_CONTINUE, PROMOTE_RETURN, PROMOTE_OPTIONAL = range(4)
FAULT_NONE, FAULT_INCOMPLETE, FAULT_NO_POSITION, FAULT_RESET, FAULT_NOT_DURABLE = range(5)
REPLICATION_OK, ERRANT, APPLIER_STOPPED, APPLIER_PAUSED, APPLIER_STUCK, RECEIVER_FAILED = range(6)
ABSENT, STOPPED, STARTING, RUNNING, STOPPING = range(5)
UNKNOWN, PRIMARY, REPLICA = range(3)
DISK_FINE, DISK_FULL, DISK_HANGS = range(3)
AUTH_UNKNOWN, AUTH_OFF, AUTH_PREFERRED, AUTH_REQUIRED = range(4)
OK, INVAL, TIMEOUT, UNREACHABLE, REFUSED, NOTFOUND = 0, 1, 5, 6, 8, 9
REPO = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


class ServerReport(c.Structure):
    _fields_ = members("struct server_report")

    def finding(self, code):
        return dict(line.split(b" ", 1) for line in self.findings.lines.splitlines()).get(code.encode(), b"")


class Report(ServerReport):
    _fields_ = members("struct dbd_report")

    def standby(self, name):
        return next((s for s in self.standbys[:self.standby_count] if s.name.decode() == name), None)

    def __str__(self):
        values = {n: getattr(self, n) for n, _ in ServerReport._fields_ + self._fields_} | {"findings": self.findings.lines}
        return " ".join("%s=%s" % item for item in values.items() if isinstance(item[1], (int, bytes)))


class Msg(c.Structure):
    _fields_ = [(name, Report if name == "report" else kind) for name, kind in members("struct dbd_msg")]


def now_ns():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def ms_since(start):
    return (time.monotonic() - start) * 1000


def find_bin(name):
    folders = [os.environ.get("MHA_BIN", ""), REPO + "/build/release/bin", REPO + "/build/dev/bin"]
    return next((os.path.join(f, name) for f in folders if f and os.access(os.path.join(f, name), os.X_OK)), None)


def children_of(pid):
    """{pid: command line} of the direct children."""
    found = {}
    for entry in os.listdir("/proc"):
        try:
            if entry.isdigit() and int(open("/proc/%s/stat" % entry).read().rsplit(")", 1)[1].split()[1]) == pid:
                found[int(entry)] = open("/proc/%s/cmdline" % entry).read().replace("\0", " ")
        except OSError:
            pass
    return found


# What an instance of each engine needs in node.yaml beyond what all have.
ENGINES = {
    "postgresql": {"bin_dir": PG_BIN, "os_user": "postgres", "settings": ["shared_buffers=16MB", "max_connections=30"]},
    "mariadb": {"bin_dir": MARIADB_PREFIX + "/sbin", "os_user": "mysql", "settings": ["innodb_buffer_pool_size=16M", "innodb_log_file_size=16M"]},
    "mysql": {"bin_dir": MYSQL_PREFIX + "/sbin", "os_user": "mysql",
              "settings": ["innodb_buffer_pool_size=16M", "innodb_redo_log_capacity=8M", "performance_schema_max_table_instances=200"]},
    "opengauss": {"os_user": "postgres", "settings": ["shared_buffers=16MB"]},
    "vastbase": {"os_user": "postgres", "settings": ["shared_buffers=16MB"],
                 "lines": [] if gauss_home("vastbase") else ["environment: [DBCOMPATIBILITY=B]"]},
    "fake": {"bin_dir": PG_BIN},
}

LONG_LEASE_MS, RENEW_S = 50000, 20
LEASED = {}  # primaries with such a lease, and when each gets the next: on a busy machine a copy takes longer
TEST_THREAD = threading.current_thread()  # not always the main thread of a parallel worker


def renew_leases(reader):
    """And read what the others say: who does not is dropped by mha-dbd after a while."""
    if reader is None and threading.current_thread() is not TEST_THREAD:  # which may be reading the same sockets
        return
    for n, when in list(LEASED.items()):
        try:
            while n is not reader and n.receive(0):
                pass
            if time.monotonic() < when:
                continue
            n.send(LEASE, deadline_ns=now_ns() + LONG_LEASE_MS * 1000000)
            n.note_lease(LONG_LEASE_MS)
        except (OSError, AssertionError):
            del LEASED[n]


class Dbd:
    """The instance of group "main" on node `name`; all nodes of a test live on 127.0.0.1."""

    def __init__(self, folder, name, engine, **instance):
        self.name, self.engine, self.dir, self.port = name, engine, os.path.join(folder, name), free_ports("127.0.0.1", 1)[0]
        while gauss_home(engine):  # a real server needs the next port too
            above, self.port = self.port, free_ports("127.0.0.1", 1)[0]
            if above == self.port + 1:
                break
        self.data = self.dir + "/data"
        self.proc = self.sock = None
        self.seq, self.epoch, self.replies, self.notes, self.report = 0, 0, {}, [], None
        os.makedirs(self.dir, mode=0o755)
        self.instance = dict(ENGINES[engine], **instance)
        self.write_config()

    def write_config(self):
        lines = ["engine: " + self.engine, "data_dir: " + self.data, "port: %d" % self.port, "bin_dir: " + self.instance["bin_dir"]]
        if os.geteuid() == 0 and "os_user" in self.instance:
            lines.append("os_user: " + self.instance["os_user"])
        if "settings" in self.instance:
            lines.append("settings: [%s]" % ", ".join('"%s"' % s for s in self.instance["settings"]))
        lines.append('hba: ["host all all 127.0.0.1/32 trust"]')
        with open(self.dir + "/node.yaml", "w") as f:
            f.write("cluster: test\nnode: %s\naddress: 127.0.0.1\nstate_dir: %s/state\nrun_dir: %s/run\n" % (self.name, self.dir, self.dir))
            f.write(self.instance.get("tls") or "tls: {mode: insecure-plaintext}\nnodes:\n" + "".join(
                "  - {name: n%d, address: 127.0.0.1}\n" % i for i in (1, 2, 3)))
            f.write("instances:\n  - group: main\n" + "".join("    %s\n" % line for line in lines + self.instance.get("lines", [])))
            f.write("".join("%s\n" % line for line in self.instance.get("host_lines", [])))

    def start_with(self, setting):
        """The same node, with a setting more."""
        self.instance["settings"] = self.instance["settings"] + [setting]
        self.end()
        self.write_config()
        return self.start()

    def start(self):
        log = open(self.dir + "/mha-dbd.log", "ab")
        self.proc = subprocess.Popen(self.instance.get("wrap", []) + [find_bin("mha-dbd"), "--config", self.dir + "/node.yaml", "--group", "main"], stderr=log, stdout=log)
        log.close()
        return self.connect()

    def connect(self):
        end = time.monotonic() + 60
        while True:
            self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            try:
                self.sock.connect(self.dir + "/run/dbd-main.sock")
                break
            except OSError:
                self.sock.close()
                assert time.monotonic() < end and self.proc.poll() is None, "mha-dbd does not listen:\n" + self.log()
                time.sleep(0.01)
        self.replies, self.report = {}, None
        self.wait(lambda r: True)
        return self

    def log(self):
        with open(self.dir + "/mha-dbd.log", errors="replace") as f:
            return f.read()

    def receive(self, seconds):
        """One packet, or None when none comes."""
        if not select.select([self.sock], [], [], max(seconds, 0))[0]:
            return None
        data = self.sock.recv(65536)
        assert len(data) == c.sizeof(Msg), "%d bytes came instead of a message (mha-dbd died?)\n%s" % (len(data), self.log())
        m = Msg.from_buffer_copy(data)
        self.report = m.report
        if m.type == REPLY:
            self.replies[m.seq] = m
        elif m.type == NOTE:
            self.notes.append(m)
        return m

    def send(self, type_, **fields):
        self.seq += 1
        m = Msg(version=VERSION, type=type_, seq=self.seq, epoch=fields.pop("epoch", self.epoch))
        for name, value in fields.items():
            setattr(m, name, value.encode() if isinstance(value, str) else value)
        self.sock.send(bytes(m))
        return self.seq

    def reply(self, seq, seconds=180):
        end = time.monotonic() + seconds
        while seq not in self.replies:
            assert time.monotonic() < end, "no reply within %d s; %s\n%s" % (seconds, self.report, self.log())
            self.receive(min(end - time.monotonic(), 1))
            renew_leases(self)
        return self.replies.pop(seq)

    def ask(self, type_, **fields):
        return self.reply(self.send(type_, **fields), fields.pop("seconds", 180))

    def do(self, type_, **fields):
        """ask, and it must work; the reply carries took_ms."""
        start = time.monotonic()
        m = self.ask(type_, **fields)
        m.took_ms = ms_since(start)
        assert m.rc == OK, "rc %d: %s\n%s" % (m.rc, m.text.decode(), self.log())
        return m

    def wait(self, condition, seconds=60):
        """The first report for which condition holds."""
        end = time.monotonic() + seconds
        while True:
            m = self.receive(min(end - time.monotonic(), 1))
            if m is not None and condition(m.report):
                return m.report
            renew_leases(self)
            assert time.monotonic() < end, "never came true within %d s; last report: %s\n%s" % (seconds, self.report, self.log())

    def wait_note(self, text, seconds=20):
        """The first event that contains text."""
        self.wait(lambda r: any(text in m.text.decode() for m in self.notes), seconds)
        return next(m.text.decode() for m in self.notes if text in m.text.decode())

    def note_lease(self, ms):
        if ms >= LONG_LEASE_MS:
            LEASED[self] = time.monotonic() + RENEW_S
        else:
            LEASED.pop(self, None)

    def lease(self, ms, grace_ms=0, mode=LEASE_STOP):
        self.note_lease(ms)
        return self.do(LEASE, deadline_ns=now_ns() + ms * 1000000, grace_ms=grace_ms, mode=mode)

    def promote(self, epoch, lease_ms=LONG_LEASE_MS, members="", count=0, timeline=0, mode=0):
        self.epoch = epoch
        self.note_lease(lease_ms)
        return self.do(PROMOTE, epoch=epoch, deadline_ns=now_ns() + lease_ms * 1000000, sync_members=members, sync_count=count,
                       mode=mode, report=Report(timeline=timeline))

    def peer(self):
        return {"peer_node": self.name, "peer_host": "127.0.0.1", "peer_port": self.port}

    def name_peers(self, *addresses, count=None):
        """DBD_PEERS; the reply."""
        rows = (c.c_char * ADDRESS * PEERS_MAX)()
        for row, address in zip(rows, addresses):
            row.value = address.encode()
        return self.ask(PEERS, epoch=0, peers=rows, peer_count=len(addresses) if count is None else count)

    def set_auth(self, mode):
        """The group's replication_auth, as the control process passes it on."""
        folder = self.dir + "/state/config/main"
        os.makedirs(folder, exist_ok=True)
        with open(folder + "/auth.new", "w") as f:
            f.write(mode)
        os.rename(folder + "/auth.new", folder + "/auth")
        self.do(CONFIG)

    def trust_upstream(self, issuers):
        """The file with which to verify the other servers, as the control process passes it on."""
        with open(issuers, encoding="ascii") as source, open(self.dir + "/state/config/main/issuers-127.0.0.1.pem", "w") as target:
            target.write(source.read())
        self.do(CONFIG)

    def follow(self, other, **fields):
        return self.do(FOLLOW, **other.peer(), **fields)

    def fresh(self):
        """A report that was made after this call. mha-dbd answers with an older probe's result if the new one is slow."""
        start = time.monotonic()
        while True:
            elapsed_ms = ms_since(start)
            r = self.do(REPORT_NOW).report
            if r.process != RUNNING or not r.is_accepting or r.probe_age_ms + r.probe_us / 1000 < elapsed_ms or elapsed_ms > 2000:
                return r

    def system_id(self):
        return self.fresh().system_id.decode()

    def server_pid(self):
        """Recorded in the lease file, whose layout is drivers/dbd/lease.h."""
        with open(self.dir + "/run/dbd-main.lease", "rb") as f:
            return int.from_bytes(f.read()[80:84], "little")

    def worker_pid(self, task):
        return next((pid for pid, cmd in children_of(self.proc.pid).items() if "--worker " + task in cmd), None)

    def kill_guard(self):
        self.proc.kill()
        self.proc.wait()
        self.sock.close()

    def end(self):
        LEASED.pop(self, None)
        if self.sock:
            self.sock.close()
        if self.proc and self.proc.poll() is None:
            for pid in children_of(self.proc.pid):
                try:
                    os.kill(pid, signal.SIGCONT)
                except OSError:
                    pass
            self.proc.send_signal(signal.SIGCONT)
            self.proc.terminate()
            try:
                self.proc.wait(30)
            except subprocess.TimeoutExpired:
                self.proc.kill()
                self.proc.wait()
