"""Follows the runbooks of the manual on fresh hosts."""

import contextlib
import os
import pathlib
import re

import psycopg2

from barehost import BareHost, Switch
from guide import Guide, blocks_of, chapter, hand_over, status
from hostsetup import REFUSED, VIP, stop
from lab import REPO, incomplete, wait_for
from ledgerclient import Client

LOOKS = re.compile(r"mha-shell (cluster|store) (status|topology)|mha-shell node list|mha-shell cluster events")
NOT_READY = (3, 4)  # mha-shell's exit codes: nobody answers, no quorum
WAIT_S = 240


@contextlib.contextmanager
def fresh_hosts(repository, *names):
    with contextlib.ExitStack() as stack:
        switch = stack.enter_context(Switch())
        hosts = {name: stack.enter_context(BareHost(name)) for name in names}
        for number, host in enumerate(hosts.values(), 11):
            switch.plug(host, host.name, "10.77.0.%d" % number)
            host.run("mount", "--mkdir", "--bind", str(repository), "/srv/backup")
        yield Guide(hosts)


def page(name):
    return blocks_of(pathlib.Path(REPO, "docs", name).read_text(encoding="utf-8"), name)


def follow(guide, *blocks, at=""):
    for block in blocks:
        for host in block.place.split(" and "):
            for command in block.commands:
                print(guide.type(host, command.replace("2030-01-31 14:30:00", at)))


def sql(host, text, group="main", port=5432):
    return host.run("runuser", "-u", "postgres", "--", "psql", "-XqAt", "-h", "/run/mha4rdb/" + group, "-p", str(port), "-c", text).split()


def set_up(guide):
    guide.follow("Create the cluster")
    follow(guide, *chapter("Setting up", "backup.md"))
    sql(guide.hosts["n1"], "CREATE TABLE t AS SELECT 1 AS v")
    return guide.hosts["n1"]


def grow(guide):
    """Returns n2, the leader and the primary of three hosts."""
    guide.follow("Add the other hosts")
    hand_over(guide.hosts["n2"])
    return guide.hosts["n2"]


class Database:
    """As the user of the getting started guide reaches it."""
    error = psycopg2.Error

    def __init__(self, name, port):
        self.name, self.port = name, port

    def connect(self, address):
        connection = psycopg2.connect(host=address, port=self.port, dbname=self.name, user="joe", password="secret", connect_timeout=5,
                                      tcp_user_timeout=10000, keepalives_idle=5, keepalives_interval=1)
        connection.autocommit = True
        return connection


class Operator(Guide):
    def __init__(self, stack, shared):
        super().__init__({})
        self.stack, self.shared, self.switch = stack, shared, stack.enter_context(Switch())
        self.clients = []

    def boot(self, name):
        host = self.hosts[name] = self.stack.enter_context(BareHost(name))
        self.switch.plug(host, "port" + host.init, "10.77.0.1" + name[1])
        for path in "/srv/backup", "/var/backups", "/srv/desk":
            source = self.shared / os.path.basename(path)
            source.mkdir(exist_ok=True)
            host.run("mount", "--mkdir", "--bind", str(source), path)
        return host

    def lose(self, name):
        host = self.hosts.pop(name)
        host.run("ip", "link", "delete", "eth0")
        host.process.kill()

    def create_cluster(self, size, arbiter=None):
        n1 = self.boot("n1")
        self.follow("Create the cluster")
        for number in range(2, size + 1):
            self.add(f"n{number}")
        if arbiter:
            self.add(arbiter, "--role arbiter")
        self.follow("Connect")
        self.follow("Use the store")
        sql(n1, "GRANT ALL ON SCHEMA public TO joe")
        hand_over(self.hosts["n2"])
        for database in Database("postgres", 5432), Database("config", 5433):
            client = self.stack.enter_context(contextlib.closing(Client(self.switch, database)))
            client.address = VIP
            client.query("CREATE TABLE Ledger (id int PRIMARY KEY)")
            client.start(VIP)
            self.clients.append(client)
        return n1

    def add(self, name, options=""):
        self.boot(name)
        self.type("n1", "mha-shell node add")
        self.type(name, "mhad join TOKEN " + options)

    def runbook(self, name):
        self.perform(*page("runbooks/" + name))

    def perform(self, *blocks):
        assert blocks
        for block in blocks:
            for host in self.places(block.place):
                for command in block.commands:
                    print(f"{host}# {command}")
                    self.execute(self.hosts[host], command)

    def places(self, place):
        if place in ("each node", "every host", "each host to reset"):
            return list(self.hosts)
        if place == "the leader's node":
            return [status(self.hosts["n1"])["leader"]]
        return place.replace("the last primary", "n2").split(" and ")

    def execute(self, host, command):
        if re.fullmatch("systemctl (start|stop|restart) mhad", command):
            self.systemctl(host, command.split()[1])
        elif command.startswith("apt"):
            assert command == "apt-get -y purge mha4rdb"
            host.run("sh", "-ec", "pid=$(cat /run/mha4rdb/mhad.lock); kill $pid; tail --pid=$pid -f /dev/null; mha-vipd --unload")
            host.purge()
        elif command == "mhad repair":
            assert host.call(*command.split()).returncode == REFUSED
        else:
            if LOOKS.match(command):
                wait_for("a leader", lambda: host.call(*command.split()).returncode not in NOT_READY, WAIT_S, 0.3)
            self.type(host.name, "cd /srv/desk; " + command)

    def systemctl(self, host, verb):
        if verb != "start":
            stop(host)
        if verb != "stop":
            host.run("sh", "-c", "mhad --config /etc/mha4rdb/node.yaml >>/var/log/mhad.log 2>&1 &")
            wait_for("mhad to start", lambda: "api.sock" in host.run("ss", "-xl"), WAIT_S, 0.2)
        if verb == "restart" and not self.is_in_maintenance(host):  # then the runbook itself waits for health
            self.check()

    def is_in_maintenance(self, host):
        return "maintenance on" in self.typed[host.name][-1] if self.typed[host.name] else False

    def check(self):
        """Every host serves, and no acknowledged row is missing."""
        n1 = self.hosts["n1"]
        wait_for("a healthy cluster", lambda: n1.call("mha-shell", "cluster", "check").returncode == 0 and not incomplete(status(n1)), WAIT_S, 0.3)
        assert {node["name"] for node in status(n1)["nodes"]} == set(self.hosts)
        for client in self.clients:
            client.check()
