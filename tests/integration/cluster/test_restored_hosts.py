"""Hosts that come back from a snapshot, and clones: no acknowledged row is lost, and the operator is told."""

import contextlib
import json
import time

import pytest

from lab import Lab, wait_for, why_not

pytestmark = pytest.mark.lab

ROWS = 20
ENGINES = ["postgresql", pytest.param("mariadb", marks=pytest.mark.long), pytest.param("mysql", marks=pytest.mark.long)]


@contextlib.contextmanager
def cluster(engine, **layout):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(engine=engine, **layout) as lab:
        wait_all_synchronous(lab)
        lab.database_sql(lab.vip, "CREATE TABLE t (i int PRIMARY KEY)")
        yield lab


def wait_all_synchronous(lab):
    wait_for("every replica to be synchronous",
             lambda: sum(i["sync"] for i in lab.group(lab.wait_redundant())["instances"]) == len(lab.data_hosts) - 1, every=0.3)


def read_marks(lab):
    done = lab.run("exec", lab.hosts[0], "psql", "-XqAt", "-h", f"{lab.dir}/{lab.hosts[0]}/run", "-p", lab.env["LAB_SQL_PORT"], "-d", "mha",
                   "-c", "SELECT value FROM policy WHERE name = 'group:main:marks'", check=False)
    return {entry.split()[0]: int(entry.split()[2]) for entry in done.stdout.strip().split(";") if entry}


def write_rows(lab):
    """Returns when the stored mark of every instance is beyond any snapshot taken before."""
    def marks_beyond(limit):
        marks = read_marks(lab)
        return marks if len(marks) == len(lab.data_hosts) and min(marks.values()) > limit else None

    for i in range(ROWS):
        lab.database_sql(lab.vip, f"INSERT INTO t VALUES ({i})")
        if i % (ROWS // 4) == 0:
            limit = max(wait_for("the marks", lambda: marks_beyond(0), every=0.3).values())
            lab.database_sql(lab.vip, f"UPDATE t SET i = -1 - i WHERE i = {i}")
            wait_for("higher marks", lambda n=limit: marks_beyond(n), every=0.3)


def wait_rows(lab, rows):
    wait_for(f"{rows} rows on the primary", lambda: lab.database_sql(lab.vip, "SELECT count(*) FROM t", check=False) == str(rows), every=0.3)


def events(lab):
    return lab.shell(lab.hosts[0], "cluster", "events", "--limit", "200", check=False).stdout


def alerts(lab):
    text = lab.shell(lab.hosts[0], "-f", "json", "alert", "list", check=False).stdout
    return [(a["rule"], a["labels"]) for a in json.loads(text or "{}").get("alerts", [])]


def restart_all(lab, restored, disks="data"):
    for host in lab.hosts:
        lab.cut(host)
    for host in lab.hosts:
        lab.crash(host)
    for host in restored:
        lab.restore(host, disks=disks)
    for host in lab.hosts:
        lab.start(host)


@pytest.mark.parametrize("engine", ENGINES)
def test_a_restored_primary_is_replaced_and_reported(engine):
    with cluster(engine) as lab:
        for host in lab.data_hosts:
            lab.snapshot(host)
        wait_all_synchronous(lab)
        write_rows(lab)
        old = lab.primary()
        restart_all(lab, [old])
        lab.wait_primary(not_this=old)
        wait_rows(lab, ROWS)
        assert f"the disk of {old} was rolled back" in events(lab)
        wait_for("the alert", lambda: ("disk-rolled-back", f"group=main,node={old}") in alerts(lab), every=0.5)
        assert [rule for rule, _ in alerts(lab)].count("disk-rolled-back") == 1
        lab.hand_over(old)
        wait_rows(lab, ROWS)


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.long
def test_a_restored_replica_is_not_promoted_and_rolled_back_disks_wait_for_force(engine):
    with cluster(engine, nodes=2, arbiter=True) as lab:
        for host in lab.data_hosts:
            lab.snapshot(host)
        wait_all_synchronous(lab)
        write_rows(lab)
        primary = lab.primary()
        replica = next(host for host in lab.data_hosts if host != primary)
        lab.cut(primary)
        lab.cut("arb")
        for host in lab.hosts:
            lab.crash(host)
        lab.restore(replica, disks="data")
        lab.start(replica)
        lab.start("arb")
        lab.wait_reason("rolled back")
        assert lab.primary() == primary
        lab.start(primary)
        wait_rows(lab, ROWS)

        wait_all_synchronous(lab)
        restart_all(lab, lab.data_hosts)
        lab.wait_reason("accept the loss with `group failover --force`")
        assert lab.database_sql(lab.vip, "SELECT 1", check=False) == ""
        wait_for("the forced failover", lambda: lab.shell(primary, "group", "failover", "main", "--force", "--confirm", "main",
                                                          check=False).returncode == 0 or lab.group()["state"] == "steady", every=1)
        wait_rows(lab, 0)
        lab.database_sql(lab.vip, "INSERT INTO t VALUES (1)")
        wait_all_synchronous(lab)


def holds_lease(lab, host):
    return "expires" in lab.run("exec", host, "nft", "list", "set", "inet", "mha", "lease", check=False).stdout


@pytest.mark.long
def test_a_clone_of_the_primary_never_holds_the_vip_beside_it():
    with cluster("postgresql", nodes=2, arbiter=True) as lab:
        lab.shell("n1", "group", "policy", "main", "on_failure=restart")
        lab.snapshot("n1")
        lab.hand_over("n1")
        write_rows(lab)
        with lab.clone("n1") as clone:
            until = time.monotonic() + 30
            while time.monotonic() < until:
                assert not (holds_lease(lab, "n1") and holds_lease(lab, clone) and holds_lease(lab, "n1"))
        wait_rows(lab, ROWS)
        lab.wait_redundant()


def route_n1(lab, host, target):
    mac = json.loads(lab.run("exec", target, "ip", "-j", "link", "show", "eth0").stdout)[0]["address"]
    lab.run("exec", host, "ip", "neigh", "replace", lab.env["LAB_ADDRESS_n1"], "lladdr", mac, "dev", "eth0", "nud", "permanent")


def test_a_clone_is_refused_and_reported():
    with Lab(engine="none") as lab:
        lab.snapshot("n1")
        lab.wait_redundant()
        # Static neighbour entries keep n2 with the original and give n3 the clone.
        route_n1(lab, "n2", "n1")
        with lab.clone("n1") as clone:
            route_n1(lab, "n3", clone)
            wait_for("the event", lambda: 'two hosts are running as node "n1"' in lab.shell("n2", "cluster", "events", check=False).stdout, every=0.5)
        lab.run("exec", "n3", "ip", "neigh", "del", lab.env["LAB_ADDRESS_n1"], "dev", "eth0")
        lab.wait_redundant()


def write_and_read_marks(lab):
    """Writes to the store, and returns how far n3 has recorded the other voters to be."""
    lab.store_sql("CREATE TABLE IF NOT EXISTS t (i int); INSERT INTO t VALUES (1)", check=False)
    with open(f"{lab.dir}/n3/state/store/marks.json", encoding="ascii") as marks:
        return [int(peer["index"]) for peer in json.load(marks)["peers"]] or [0]


def test_a_restored_voter_waits_for_the_one_that_has_the_write_and_says_so():
    with Lab(engine="none") as lab:
        lab.snapshot("n2")
        lab.wait_redundant()
        snapshot_end = max(write_and_read_marks(lab))
        wait_for("n3 to have seen later writes on n2", lambda: min(write_and_read_marks(lab)) > snapshot_end + 20, every=0.1)
        for host in ("n1", "n2"):
            lab.cut(host)
        for host in ("n1", "n2"):
            lab.crash(host)
        lab.restore("n2", disks="state")
        lab.start("n2")
        wait_for("the reason", lambda: "node n2: its store was restored" in " ".join(
            lab.shell("n3", "cluster", "status", check=False).stderr.split()), every=0.5)
        lab.start("n1")
        wait_for("the event", lambda: "node n2: its store was restored" in events(lab), every=0.5)
        assert wait_for("the rows", lambda: lab.store_sql("SELECT count(*) FROM t", check=False), every=0.3) != "0"
