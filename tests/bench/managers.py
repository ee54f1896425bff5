"""Other managers of PostgreSQL on three hosts of a bench (hostnet.py), each as its documentation sets it up. Another one is a class here.

A manager starts, says which host is the primary, switches over, and tells how its clients find the primary.
"""

import contextlib
import json
import os
import shutil
import signal

from contestants import POSTGRESQL, SETUP_HINT, Unavailable, wait_for
from hostnet import Hosts
from lab import Lab
from peerprograms import find, with_version

DATA_HOSTS = ["n1", "n2", "n3"]
START_S = 120  # two clones and their first streaming, on a busy machine
POLL_S = 0.5  # each poll starts several processes, which must not disturb other clusters
PORT, USER, DATABASE = 5432, "postgres", "postgres"
ACCESS = ["host all all 10.78.0.0/24 trust", "host replication all 10.78.0.0/24 trust", "local all all trust", "host all all 127.0.0.1/32 trust"]


class Manager:
    name = ""
    programs = ()       # what must be installed
    own_hosts = []      # hosts besides those with data
    service = ""        # in the command line of the program that a service manager would stop

    def __init__(self, directory):
        self.dir = os.path.join(directory, self.name)
        os.mkdir(self.dir)
        self.net = Hosts(self.dir, DATA_HOSTS + self.own_hosts + ["client"])

    def __enter__(self):
        missing = [p for p in self.programs if not find(p)]
        if missing:
            raise Unavailable("%s is not installed: %s" % (missing[0], SETUP_HINT))
        self.net.__enter__()
        try:
            for host in self.net.names:
                os.mkdir(os.path.join(self.dir, host))
                shutil.chown(os.path.join(self.dir, host), "postgres", "postgres")
            self.start()
            self.wait_whole()
        except BaseException:
            self.net.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.net.__exit__()
        shutil.rmtree(self.dir, ignore_errors=True)

    def wait_whole(self, seconds=START_S):
        """A primary, and both others receive from it. Its name."""
        return wait_for("%s to be whole" % self.name, self.whole, seconds, POLL_S)

    def whole(self):
        primary = self.primary()
        rows = self.ask(primary, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") if primary else [(0,)]
        return primary if rows[0][0] >= 2 else None

    def ask(self, host, sql):
        """Rows that the database of a host answers with."""
        out = self.net.run("client", "psql", "-XqAt", "-F", "\t", "-c", sql, "host=%s port=%d user=%s dbname=%s connect_timeout=3" % (
            self.net.address(host), PORT, USER, DATABASE), check=False)
        return [tuple(int(x) if x.isdigit() else x for x in line.split("\t")) for line in out.splitlines()] or [(0,)]

    def postmaster(self, host):
        """The oldest server process there."""
        parents = {}
        for pid in self.net.pids(host):
            with contextlib.suppress(OSError):  # a session has exited meanwhile
                if os.path.basename(os.readlink("/proc/%d/exe" % pid)) == "postgres":
                    parents[pid] = Lab.parent_of(pid)
        return next(pid for pid, parent in parents.items() if parent not in parents)

    def strike(self, fault, primary):
        if fault == "host-crash":
            self.net.cut(primary)
            self.net.halt(primary)
        elif fault == "host-cut":
            self.net.cut(primary)
        elif fault == "postmaster-kill":
            self.net.kill([self.postmaster(primary)])
        elif fault == "node-stop":
            self.net.kill([next(p for p in self.net.pids(primary) if self.service in command_line(p))], signal.SIGTERM)
        else:
            self.switch_over(primary)

    def undo(self, fault, primary):
        if fault in ("host-crash", "host-cut"):
            self.net.heal(primary)
        if fault == "node-stop":
            self.net.halt(primary)
        if fault in ("host-crash", "node-stop"):
            self.boot(primary)


def command_line(pid):
    with open("/proc/%d/cmdline" % pid, encoding="utf-8", errors="replace") as f:
        return f.read().replace("\0", " ")


class Patroni(Manager):
    """With an etcd member on each host, as small clusters have it. In synchronous mode, it promises the same as a synchronous group."""

    name = "patroni"
    programs = ("patroni", "etcd")
    service = "bin/patroni "
    timers = {"ttl": 30, "loop_wait": 10, "retry_timeout": 10}
    max_connections = 100

    @staticmethod
    def title():
        return "%s, %s" % (with_version("Patroni", "patroni"), with_version("etcd", "etcd"))

    def config(self, host):
        folder, address = os.path.join(self.dir, host), self.net.address(host)
        return {
            "scope": "bench", "name": host,
            "restapi": {"listen": address + ":8008", "connect_address": address + ":8008"},
            "etcd3": {"hosts": ["%s:2379" % self.net.address(h) for h in DATA_HOSTS]},
            "bootstrap": {"dcs": dict(self.timers, synchronous_mode=True, maximum_lag_on_failover=1048576,
                                      postgresql={"use_pg_rewind": True, "parameters": {"max_connections": self.max_connections}}),
                          "initdb": [{"encoding": "UTF8"}, "data-checksums"]},
            "postgresql": {
                "listen": address + ":%d" % PORT, "connect_address": "%s:%d" % (address, PORT), "data_dir": folder + "/data", "bin_dir": POSTGRESQL,
                "pgpass": folder + "/pgpass", "pg_hba": ACCESS,
                "authentication": {"superuser": {"username": USER}, "replication": {"username": "replicator"}},
                "parameters": {"unix_socket_directories": folder, "shared_buffers": "64MB"}}}

    def start(self):
        for host in DATA_HOSTS:
            with open(os.path.join(self.dir, host, "patroni.yaml"), "w", encoding="utf-8") as f:
                json.dump(self.config(host), f)
            self.boot(host)

    def boot(self, host):
        folder, address = os.path.join(self.dir, host), self.net.address(host)
        members = ",".join("%s=http://%s:2380" % (h, self.net.address(h)) for h in DATA_HOSTS)
        self.net.boot(host, "%s --name %s --data-dir %s/etcd --log-level error --initial-cluster %s --initial-advertise-peer-urls http://%s:2380 "
                      "--listen-peer-urls http://%s:2380 --advertise-client-urls http://%s:2379 --listen-client-urls http://%s:2379 &\n"
                      "%s %s/patroni.yaml &\n" % (find("etcd"), host, folder, members, address, address, address, address, find("patroni"), folder))

    def members(self):
        for host in DATA_HOSTS:
            out = self.net.run("client", "curl", "-s", "-m", "2", "http://%s:8008/cluster" % self.net.address(host), check=False)
            members = json.loads(out or "{}").get("members", [])
            if any(m["role"] == "leader" for m in members):
                return members
        return []

    def primary(self):
        return next((m["name"] for m in self.members() if m["role"] == "leader"), None)

    def whole(self):
        members = self.members()
        is_running = all(m.get("state") in ("running", "streaming") for m in members)
        return super().whole() if is_running and sorted(m["role"] for m in members) == ["leader", "replica", "sync_standby"] else None

    def post(self, host, route, body):
        self.net.run("client", "curl", "-sS", "--fail-with-body", "-m", "60", "-d", json.dumps(body), "http://%s:8008/%s" % (self.net.address(host), route))

    def switch_over(self, primary):
        """In synchronous mode, Patroni accepts only the synchronous standby as the candidate."""
        target = wait_for("a synchronous standby", lambda: [m["name"] for m in self.members() if m["role"] == "sync_standby"], every=POLL_S)[0]
        self.post(primary, "switchover", {"leader": primary, "candidate": target})


class PatroniLowest(Patroni):
    name = "patroni-lowest"
    timers = {"ttl": 20, "loop_wait": 1, "retry_timeout": 3}

    @staticmethod
    def title():
        return "Patroni, lowest documented timers"


SETTLED = ("single", "primary", "secondary")  # of its states


class PgAutoFailover(Manager):
    """Its monitor has a host of its own, which nothing happens to."""

    name = "pgaf"
    programs = ("pg_autoctl",)
    service = "pg_autoctl "
    own_hosts = ["monitor"]

    @staticmethod
    def title():
        return with_version("pg_auto_failover", "pg_autoctl")

    def start(self):
        self.boot("monitor")
        wait_for("the monitor", lambda: self.ask_monitor("SELECT 1")[0][0] == 1, START_S, POLL_S)
        for count, host in enumerate(DATA_HOSTS, 1):
            self.boot(host)
            wait_for("%s to be taken in" % host, lambda n=count: sum(state in SETTLED for _, state in self.nodes()) == n, START_S, POLL_S)

    def boot(self, host):
        folder, address = os.path.join(self.dir, host), self.net.address(host)
        kind, options = ("monitor", "") if host == "monitor" else ("postgres", "--pg-hba-lan --name %s --dbname %s --monitor '%s'" % (
            host, DATABASE, "postgresql://autoctl_node@%s:%d/pg_auto_failover" % (self.net.address("monitor"), PORT)))
        self.net.boot(host, "export HOME=%s XDG_CONFIG_HOME=%s/config XDG_DATA_HOME=%s/share XDG_RUNTIME_DIR=%s/run PATH=%s:$PATH PGDATA=%s/data\n"
                      "mkdir -p $XDG_RUNTIME_DIR\n"
                      "if [ -d $PGDATA ]; then pg_autoctl run & else\n"
                      "pg_autoctl create %s --hostname %s --pgport %d --auth trust --no-ssl %s --run & fi\n" % (
                          folder, folder, folder, folder, POSTGRESQL, folder, kind, address, PORT, options))

    def ask_monitor(self, sql):
        out = self.net.run("client", "psql", "-XqAt", "-F", "\t", "-c", sql, "host=%s port=%d user=autoctl_node dbname=pg_auto_failover connect_timeout=3" % (
            self.net.address("monitor"), PORT), check=False)
        return [tuple(int(x) if x.isdigit() else x for x in line.split("\t")) for line in out.splitlines()] or [(0,)]

    def nodes(self):
        """[(name, state)], where the state that it has is the one that it shall have."""
        return [row for row in self.ask_monitor("SELECT nodename, reportedstate FROM pgautofailover.node WHERE reportedstate = goalstate") if len(row) == 2]

    def primary(self):
        return next((name for name, state in self.nodes() if state in ("primary", "wait_primary", "single")), None)

    def whole(self):
        return super().whole() if sorted(state for _, state in self.nodes()) == ["primary", "secondary", "secondary"] else None

    def switch_over(self, primary):
        target = next(h for h in DATA_HOSTS if h != primary)
        self.ask_monitor("SELECT pgautofailover.perform_promotion('default', '%s')" % target)
