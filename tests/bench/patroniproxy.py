"""Patroni behind HAProxy, with the interface of a Lab, so that the same clients run against both."""

import csv
import os
import shutil

from contestants import wait_for
from idlebench import opened
from lab import Lab
from managers import DATA_HOSTS, DATABASE, POLL_S, PORT, START_S, USER, Patroni
from peerprograms import find, with_version

# The haproxy.cfg that Patroni's documentation refers to. Only the addresses and the connection limits differ.
HAPROXY = """global
    maxconn {connections}
defaults
    mode tcp
    retries 2
    timeout client 30m
    timeout connect 4s
    timeout server 30m
    timeout check 5s
listen stats
    mode http
    bind *:7000
    stats enable
    stats uri /
listen primary
    bind *:{port}
    option httpchk
    http-check expect status 200
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
"""
SERVER = "    server {host} {address}:{port} maxconn {connections} check port 8008\n"


class PatroniHaproxy(Patroni):
    """HAProxy has a host of its own, which never fails."""

    programs = (*Patroni.programs, "haproxy")
    own_hosts = ["proxy"]

    def start(self) -> None:
        super().start()
        values = {"port": PORT, "connections": self.max_connections}
        with open(os.path.join(self.dir, "proxy", "haproxy.cfg"), "w", encoding="ascii") as f:
            f.write(HAPROXY.format(**values) + "".join(SERVER.format(host=h, address=self.net.address(h), **values) for h in DATA_HOSTS))
        self.net.boot("proxy", "%s -db -f haproxy.cfg &\n" % find("haproxy"))

    def routed(self) -> list[str]:
        """The hosts that HAProxy sends new connections to."""
        page = self.net.run("client", "curl", "-s", "-m", "2", "http://%s:7000/;csv" % self.net.address("proxy"), check=False)
        return [row["svname"] for row in csv.DictReader(page.splitlines()) if row["svname"] in DATA_HOSTS and row["status"].startswith("UP")]

    def whole(self) -> str | None:
        primary = super().whole()
        return primary if self.routed() == [primary] else None


class PatroniLab(Lab):
    """`vip` is HAProxy's address. Programs run on the client host only."""

    @staticmethod
    def title() -> str:
        return "%s with %s" % (with_version("Patroni", "patroni"), with_version("HAProxy", "haproxy"))

    def __init__(self, max_connections: int = Patroni.max_connections) -> None:
        super().__init__()
        self.cluster = PatroniHaproxy(opened(self.dir))
        self.cluster.max_connections = max_connections
        net = self.cluster.net
        self.data_hosts, self.vip = DATA_HOSTS, net.address("proxy")
        self.env = {"LAB_NETNS_PREFIX": net.prefix, "LAB_DB_PORT": str(PORT), "LAB_DATABASE": DATABASE, "LAB_USER": USER, "LAB_PASSWORD": "unused",
                    **{"LAB_ADDRESS_" + host: net.address(host) for host in DATA_HOSTS}}

    def up(self) -> None:
        self.cluster.__enter__()

    def down(self, keep_logs: bool = False) -> None:
        self.cluster.__exit__()
        shutil.rmtree(self.dir)

    def shortcut(self, args):
        assert args[0] == "client", args
        return self.cluster.net.inside(*map(str, args)), dict(os.environ, PGPASSWORD=self.env["LAB_PASSWORD"])

    def primary(self) -> str:
        return self.cluster.wait_whole()

    def wait_redundant(self, seconds: float = START_S) -> None:
        self.cluster.wait_whole(seconds)

    def cut(self, host: str) -> None:
        self.cluster.net.cut(host)

    def switch_over(self) -> None:
        old = self.primary()
        self.cluster.switch_over(old)
        wait_for("another primary", lambda: self.cluster.primary() not in (None, old), START_S, POLL_S)

    def restart(self) -> None:
        """Restarts each server in place, as `patronictl restart` does; the primary is the last."""
        primary = self.primary()
        for host in sorted(DATA_HOSTS, key=primary.__eq__):
            self.cluster.post(host, "restart", {})
            self.wait_redundant()
