"""It does not matter where a client runs: on the old primary's host, the new one's or a third, directly or in a container.

Each row has clients of the database and of the store in all these places, on IPv4 and IPv6. With -s, it prints how long after the
successor's first write the last of them got its error.
"""

import contextlib
import pathlib
import socket
import time

from disturbances import switch_outage
from lab import MYSQL, wait_for
from residents import Waiter, places_of, stale_reads, start_readers
from scenario import SIMULATED, scenario
from suspension import is_stopped
from transactions import hold
from verification import shell

EVERYWHERE = {"layouts": ["three"], "containers": True, "client_net": True, "vip": "both",
              "empty": {SIMULATED: "the simulator has no protocol of its own"}}


class Applications:
    def __init__(self, group):
        self.group = group
        self.probe = group.cleanup.enter_context(group.probe(f"local-{time.monotonic_ns()}", arp=False, interval_ms=30))
        self.probe.wait_writing(rows=3)
        self.readers = start_readers(group.cleanup, self.probe)
        self.waiters = [group.cleanup.enter_context(Waiter(group, place, address, target))
                        for place in places_of(group) for address in group.vips for target in self.probe.targets]
        wait_for("the logins", lambda: all(waiter.is_waiting for waiter in self.waiters))
        self.assert_served()
        wait_for("the other nodes to know the connections", self.are_listed)
        self.began_at = time.monotonic()

    def are_listed(self):
        """Clients on the holder's own host are not listed, except those in its container."""
        least = (len(places_of(self.group)) - 1) * len(self.probe.targets)
        return all(listed(self.group, host, vip) >= least for host in self.group.replicas for vip in self.group.vips)

    def assert_served(self, but_on=None):
        self.probe.wait_writing(rows=3)
        now = time.monotonic()
        for reader in self.readers:
            if reader.host != but_on:
                reader.wait_read(now)
        assert stale_reads(self.readers, self.probe) == []

    def assert_moved(self, but_on=None):
        waiters = [waiter for waiter in self.waiters if waiter.host != but_on]
        with contextlib.suppress(AssertionError):
            wait_for("the errors", lambda: all(waiter.ended_at for waiter in waiters), 45)  # a suspension ends after 60 s anyway
        assert [waiter.name for waiter in waiters if not waiter.ended_at] == []
        self.assert_served(but_on)
        moved_at = next(ack["at"] for ack in self.probe.report().acks("postgresql") if ack["node"] != self.group.first)
        last = max(waiters, key=lambda waiter: waiter.ended_at)
        print(f"last error {last.ended_at - moved_at:+.2f} s: {last.name}, the primary was {self.group.first}")


def listed(group, host, vip):
    metrics = group.run("exec", host, "curl", "-sm", "5", "--unix-socket", f"{group.dir}/{host}/run/api.sock", "http://x/metrics").stdout
    return sum(int(line.split()[-1]) for line in metrics.splitlines() if line.startswith("mha_vip_tracked_connections{") and f'"{vip}"' in line)


@scenario(**EVERYWHERE)
def test_a_switchover(group):
    applications = Applications(group)
    group.hand_over(group.replicas[0])
    applications.assert_moved()


@scenario(**EVERYWHERE, short=["postgresql-three"])
def test_a_dead_host(group):
    applications = Applications(group)
    group.crash(group.first)
    applications.assert_moved(but_on=group.first)


@scenario(**EVERYWHERE, short=["postgresql-three"])
def test_a_partition_of_the_cluster_network(group):
    applications = Applications(group)
    group.cut(group.first)
    applications.assert_moved()


@scenario(**EVERYWHERE)
def test_a_partition_of_both_networks(group):
    """For the isolated host this is a switch outage, until it hears the successor."""
    applications = Applications(group)
    group.cable(group.first, "cut")
    group.cut(group.first)
    try:
        applications.assert_moved(but_on=group.first)
    finally:
        group.cable(group.first, "plug")
    applications.assert_moved()


@scenario(**EVERYWHERE)
def test_a_switchover_while_a_third_node_is_cut_off(group):
    applications, (target, third) = Applications(group), group.replicas
    group.cable(third, "cut")
    group.cut(third)
    try:
        shell(group, "-y", "group", "switchover", "main", "--to", target)
        applications.assert_moved(but_on=third)
        time.sleep(15)  # the new holder forgets the other connections of the old one
    finally:
        group.cable(third, "plug")
        group.heal(third)
    applications.assert_moved()


@scenario(**EVERYWHERE)
def test_a_switch_outage(group):
    applications, pid = Applications(group), group.postmaster(group.first)
    with switch_outage(group):
        wait_for("the primary to be suspended", lambda: is_stopped(pid))
    applications.assert_served()
    assert [waiter.name for waiter in applications.waiters if waiter.ended_at] == []


@scenario(layouts=["three"], short=["postgresql-three"])
def test_clients_that_reconnect_without_a_pause_queue_nothing_at_a_suspended_server(group):
    port, pid = group.env["LAB_DB_PORT"], group.postmaster(group.first)
    with hold(group) as session:
        with switch_outage(group, ["client", *group.replicas]):
            wait_for("the primary to be suspended", lambda: is_stopped(pid))
            for _ in range(500):
                with contextlib.suppress(ConnectionRefusedError, socket.timeout):
                    group.connect(group.first, port, via=group.first, timeout=0.05).close()
            listeners = group.run("exec", group.first, "ss", "-ltnH", "sport", port).stdout.splitlines()
            assert 0 < sum(int(line.split()[1]) for line in listeners) < 50
        group.wait_writable()
        assert session.survived(), session.error
    for _ in range(50):
        group.connect(group.first, port, via=group.first).close()


def remarks(group):
    return [reason["text"] for reason in group.status()["health"]["reasons"] if reason["code"] == "containers_refused"]


@scenario(layouts=["arbiter"], spoils=True, short=["postgresql-arbiter", "mariadb-arbiter"])
def test_the_status_names_containers_that_a_promotion_would_lock_out(group):
    replica = group.replicas[0]
    if group.engine in MYSQL:
        group.admin_sql(group.first, "CREATE USER shop@'10.77.0.%'")
    group.run("exec", replica, "sh", "-ec",
              "sysctl -qw net.ipv4.ip_forward=1; ip link add podman0 up type bridge; ip address add 10.88.0.1/16 dev podman0")
    text, = wait_for("the remark", lambda: remarks(group), every=0.5)
    assert replica in text and "10.88.0.0/16 (podman0)" in text and group.pick(postgresql="an hba rule", mysql='user "shop"') in text
    status = shell(group, "cluster", "status").stdout
    assert status.startswith("health: ok") and "10.88.0.0/16" in status

    if group.engine in MYSQL:
        group.admin_sql(group.first, "CREATE USER shop@'10.88.0.0/255.255.0.0'")
    elif group.engine in SIMULATED:
        with pathlib.Path(group.data_dir(replica), "pg_hba.conf").open("a", encoding="ascii") as rules:
            rules.write("host all all 10.88.0.0 255.255.0.0 sha256 # containers\n")
    else:
        document = pathlib.Path(group.dir, "group.json")
        document.write_text('{"hba": ["host all all 10.88.0.0/16 scram-sha-256"]}')
        shell(group, "-y", "group", "edit-config", "main", "--file", str(document))
    wait_for("the remark to end", lambda: not remarks(group), every=0.5)
