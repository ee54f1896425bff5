"""A service on a host that is cut off: it reads its configuration, and learns which roles its host has lost (docs/library.md)."""
import contextlib
import ctypes as c
import os
import signal
import threading

import pytest

from lab import Lab, enter_namespace, wait_for
from library import load
from serverdirs import PSQL
from stopwatch import Stopwatch

pytestmark = [pytest.mark.lab, pytest.mark.long]

LEADER, PRIMARY = 1, 3
NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
READ = "SELECT sum(length(v)) FROM setting"


class Event(c.Structure):
    _fields_ = [("kind", c.c_int), ("must_ack", c.c_int), ("id", c.c_int64), ("at_us", c.c_int64), ("group", c.c_char_p), ("node", c.c_char_p)]


@contextlib.contextmanager
def on(lab, host):
    """This thread, and those that it starts, have the host's network."""
    with open(f"/proc/self/task/{threading.get_native_id()}/ns/net", encoding="ascii") as here:
        enter_namespace("/run/netns/" + lab.namespace(host))
        try:
            yield
        finally:
            enter_namespace(f"/proc/self/fd/{here.fileno()}")


def connect(lab, *hosts, more=""):
    addresses = ",".join(lab.env.get("LAB_ADDRESS_" + host, host) for host in hosts)
    return load().connect(f"hosts={addresses} user=app password={lab.env['LAB_PASSWORD']} {more}")


def is_lone(lab, host):
    said = lab.run("exec", host, PSQL, "-XAtqx", "-h", os.path.join(lab.dir, host, "run"), "-p5433", "config", "-c", "SHOW mha.node").stdout
    return "leader_id|0" in said.splitlines()


@contextlib.contextmanager
def subscribed(lab, host):
    """Yields the nodes that the events have named so far, for the leader and for the primary of main."""
    mha, told, subscription = load(), {(LEADER, ""): [], (PRIMARY, "main"): []}, c.c_void_p()
    callback = c.CFUNCTYPE(None, c.c_void_p, c.POINTER(Event))(lambda _, e: told[e[0].kind, e[0].group.decode()].append(e[0].node.decode()))
    with on(lab, host):
        db = connect(lab, host, *lab.hosts)
        kinds = c.c_uint(1 << LEADER | 1 << PRIMARY)
        mha.check(mha.lib.mha_subscribe(db.m, host.encode(), kinds, c.c_int64(0), callback, None, c.byref(subscription)))
    try:
        yield told.values()
    finally:
        mha.lib.mha_unsubscribe(subscription)
        db.close()


def test_a_host_that_boots_without_an_address_reads_ten_megabytes():
    with Lab(engine="none") as lab:
        lab.store_sql("CREATE TABLE setting (v text)")
        for _ in range(10):
            lab.store_sql("INSERT INTO setting WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) "
                          "SELECT repeat('x', 1000) FROM n")

        def run(*words):
            return lab.run("exec", "n3", "env", "PGOPTIONS=-c mha.read_consistency=stale", *words, check=False).stdout.split()[-1:]

        def psql(host):
            return run(*NOBODY, PSQL, "-XAtq", f"host={host} port=5433 user=app dbname=config", "-c", READ)

        def library():
            with on(lab, "n3"), connect(lab, "n1", "n2", "n3", "127.0.0.1") as db:
                return [str(db.read(load().ANY_AGE, READ)[0][0])]

        def measure(name, read):
            with Stopwatch() as watch:
                assert read() == ["10000000"], name
            print(f"{name}: {watch}")
            assert watch.is_within(3000), name  # a wait for a leader takes five seconds

        def restart():
            lab.signal([min(lab.pids("n3", "mhad"))], signal.SIGTERM)
            wait_for("n3 to stop", lambda: not lab.all_pids("n3"))
            lab.start("n3")
            wait_for("the store", lambda: os.path.exists(directory + "/.s.PGSQL.5433"))

        directory = os.path.join(lab.dir, "n3/run")
        wait_for("the rows", lambda: psql("127.0.0.1") == ["10000000"])
        lab.cut("n3")
        measure("psql, just cut off", lambda: psql("127.0.0.1"))
        wait_for("n3 to lose its leader", lambda: is_lone(lab, "n3"))
        measure("library, beside silent hosts", library)

        lab.run("exec", "n3", "ip", "address", "flush", "scope", "global")
        for name, read in (("psql", lambda: psql("127.0.0.1")), ("psql on the socket", lambda: psql(directory)), ("library", library),
                           ("mha-shell", lambda: run("mha-shell", "--sql-host", "127.0.0.1", "-U", "app", "-f", "csv", "sql", "-c", READ))):
            restart()
            measure(name, read)

        with on(lab, "n3"), connect(lab, "127.0.0.1", more="commit=certain timeout=60000") as db:
            lab.run("exec", "n3", "ip", "address", "add", lab.env["LAB_ADDRESS_n3"] + "/24", "dev", "eth0")
            db.execute("INSERT INTO setting VALUES ('x')")
            assert db.execute(READ) == [(10000001,)]


def test_the_library_passes_over_a_node_that_is_cut_off():
    with Lab(engine="none") as lab:
        lab.store_sql("CREATE TABLE setting (v text)")
        lone = next(host for host in lab.hosts if host != lab.status()["leader"])
        lab.run("exec", lone, "nft", "add table inet test; add chain inet test in { type filter hook input priority 0; }; "
                                     "add rule inet test in tcp dport 7400-7401 drop; add rule inet test in tcp sport 7400-7401 drop")
        wait_for("the node to lose its leader", lambda: is_lone(lab, lone))
        with on(lab, "client"), connect(lab, lone, *lab.hosts) as db:
            assert db.execute("SHOW mha.node")[0][0] != lone
            db.execute("INSERT INTO setting VALUES ('written')")


def test_a_subscriber_learns_of_lost_and_regained_roles():
    with Lab() as lab:
        host = lab.wait_primary()
        lab.wait_primary_leads()
        lab.wait_redundant()
        others = [other for other in lab.hosts if other != host]
        with subscribed(lab, host) as (leaders, primaries):
            lab.shell(host, "-y", "group", "stop", "main")
            wait_for("the stop", lambda: primaries == [""])
            lab.shell(host, "group", "start", "main")
            wait_for("the start", lambda: primaries == ["", host])
            lab.wait_redundant()

            # Nobody takes over, so the cluster may have no event to record.
            for other in others:
                lab.cut(other)
            wait_for("the loss", lambda: leaders[-1:] == primaries[-1:] == [""])
            for other in others:
                lab.heal(other)
            wait_for("the roles", lambda: leaders[-1] == lab.status()["leader"] and primaries[-1] == lab.primary())

            host = lab.wait_primary()
            lab.wait_redundant()
        with subscribed(lab, host) as (leaders, primaries):
            lab.cut(host)
            wait_for("the loss", lambda: leaders == primaries == [""])
            successor = lab.wait_primary(not_this=host)
            lab.heal(host)
            wait_for("the successor", lambda: primaries[-1] == successor and leaders[-1] == lab.status()["leader"])
