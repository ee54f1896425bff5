"""A group with an IPv4 and an IPv6 VIP: both are served and monitored, and waiting clients get an error when the primary's host dies."""

import contextlib
import resource
import socket
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from faults import BY_NAME, trial
from lab import Lab, enter_namespace, wait_for, why_not
from waitingclients import WaitingClients, vip_metric

pytestmark = pytest.mark.lab

CONNECTIONS_MAX = 16384  # core/host/system/connection_table.h


@pytest.fixture(scope="module", name="lab")
def dual_stack():
    with Lab(nodes=2, arbiter=True, vip="both") as lab:
        yield lab


def roles(lab):
    """The primary and the replica."""
    primary = lab.group(lab.wait_redundant())["primary"]
    return primary, next(h for h in lab.data_hosts if h != primary)


def wait_reachable(lab, addresses):
    wait_for("the VIPs to be reachable",
             lambda: {v["address"] for v in lab.status().get("vips", []) if v["state"] == "reachable"} == set(addresses), every=0.2)


def verified_store_query(lab, address):
    dsn = "host=%s port=%s user=app dbname=config sslmode=verify-full sslrootcert=%s/ca.pem" % (
        address, lab.env["LAB_SQL_PORT"], lab.env["LAB_TLS_DIR"])
    return lab.run("client", "psql", "-XqAt", dsn, "-c", "SELECT 7", check=False).stdout.strip()


def wait_errors(clients):
    wait_for("an error on every connection", lambda: not clients.waiting())


def test_both_vips_are_monitored_and_named_in_the_certificates(lab):
    wait_reachable(lab, lab.vips)
    for address in lab.vips:
        wait_for("a verified connection to " + address, lambda address=address: verified_store_query(lab, address) == "7", every=0.2)


def test_the_sql_port_stays_closed_on_the_hosts_own_ipv6_address(lab):
    with pytest.raises(ConnectionRefusedError):
        lab.connect("fd77::11", lab.env["LAB_SQL_PORT"], timeout=30)


def test_waiting_clients_get_an_error_when_the_primarys_host_dies(lab):
    """The trial also checks the promises of a failover, with a writer on the IPv6 VIP."""
    primary, replica = roles(lab)
    with WaitingClients(lab) as clients:
        for address in lab.vips:
            for state in ("idle", "listening", "awaiting an answer"):
                clients.psycopg(address, state, 5)
            clients.psycopg(address, "listening", store=True)
        clients.wait_quiet(primary)
        clients.wait_tracked([replica])
        crash = BY_NAME["host-crash"]

        def undo(*args):
            wait_errors(clients)  # before the old host can send anything
            crash.undo(*args)
        assert trial(lab, replace(crash, hold_s=lab.lease_s + 1.5, undo=undo)).violations == []


@pytest.mark.long
def test_an_ipv6_vip_is_added_and_removed_at_run_time(lab):
    lab.wait_redundant()
    lab.shell("n1", "-y", "vip", "add", "FD77:0::101", "leader")
    wait_reachable(lab, [*lab.vips, "fd77::101"])
    wait_for("a verified connection", lambda: verified_store_query(lab, "fd77::101") == "7", every=0.2)
    assert "link-local" in lab.shell("n1", "-y", "vip", "add", "fe80::1", "main", check=False).stderr
    lab.run("client", "ip", "address", "add", "fd77::102/64", "dev", "eth0", "nodad")
    assert "answers for fd77::102" in lab.shell("n1", "-y", "vip", "add", "fd77::102", "main", check=False).stderr
    lab.shell("n1", "-y", "vip", "remove", "fd77::101")
    wait_for("the port to close", lambda: "fd77::101" not in lab.run("exec", "n1", "ss", "-Htln").stdout)


@pytest.mark.long
def test_a_rebooted_holder_that_gets_the_vip_back_resets_its_old_clients(lab):
    primary, replica = roles(lab)
    with WaitingClients(lab) as clients:
        for address in lab.vips:
            clients.psycopg(address, "listening")
        clients.wait_quiet(primary)
        clients.wait_tracked([replica])
        lab.shell(primary, "-y", "group", "tag", "main", replica, "nofailover=yes")
        lab.crash(primary)
        lab.run("exec", primary, "ss", "-K")  # the lab's kernel survives the crash, and would send the FINs later
        lab.start(primary)
        wait_errors(clients)
    assert lab.wait_primary() == primary
    lab.shell(primary, "-y", "group", "tag", "main", replica, "nofailover=no")


@pytest.mark.long
def test_connections_beyond_the_limit_are_reported(lab):
    primary, replica = roles(lab)
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))

    def on(host, work):
        with ThreadPoolExecutor(1, initializer=enter_namespace, initargs=("/run/netns/" + lab.env["LAB_NETNS_PREFIX"] + host,)) as thread:
            return thread.submit(work).result()
    with contextlib.ExitStack() as stack:
        ports = range(7001, 7018)  # the connections wait in the listeners' queues
        on(primary, lambda: [stack.enter_context(socket.create_server((lab.vip, port), family=socket.AF_INET6, backlog=1024)) for port in ports])
        on("client", lambda: [stack.enter_context(socket.create_connection((lab.vip, ports[i % len(ports)]))) for i in range(CONNECTIONS_MAX + 10)])
        wait_for("the metric", lambda: vip_metric(lab, primary, "mha_vip_untracked_connections", lab.vip) == 10, every=0.2)
        wait_for("a full copy", lambda: vip_metric(lab, replica, "mha_vip_tracked_connections", lab.vip) == CONNECTIONS_MAX, every=0.2)
        wait_for("the status", lambda: [v["untracked_connections"] for v in lab.status()["vips"] if v["address"] == lab.vip] == [10], every=0.2)
        assert "untracked connections" in lab.shell(primary, "cluster", "status", check=False).stdout.lower()
        wait_for("the event", lambda: "more than 16384 connections" in lab.shell(primary, "-f", "json", "cluster", "events").stdout, every=0.2)
    wait_for("an empty copy", lambda: vip_metric(lab, replica, "mha_vip_tracked_connections", lab.vip) == 0, every=0.5)


@pytest.mark.long
@pytest.mark.parametrize("engine", ["mariadb", "mysql", "opengauss"])
def test_clients_of_the_other_engines_get_an_error_too(engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(nodes=2, arbiter=True, engine=engine, vip="both") as lab, WaitingClients(lab) as clients:
        primary, replica = roles(lab)
        for address in lab.vips:
            if engine == "opengauss":
                clients.psycopg(address, "awaiting an answer")
            else:
                clients.mariadb(address)
        clients.wait_quiet(primary)
        clients.wait_tracked([replica])
        lab.crash(primary)
        wait_errors(clients)
