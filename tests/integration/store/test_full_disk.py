"""The store's disk fills up: said before, the leadership goes elsewhere, nothing acknowledged is lost, and room is all it takes to go on.

Run as root: /usr/bin/python3 -m pytest tests/integration/store/test_full_disk.py
"""
import json
import os
import threading

import pytest

from lab import Lab, wait_for
from volume import Volume

pytestmark = pytest.mark.lab

SIZE = "448M"  # the alarm is due below 200 MB
RESERVED_ROWS = 70  # of write_big: more than fit into the three 8 MB segments that dqlite has already allocated


@pytest.fixture
def small():
    """A lab of three whose n1 and n2 have small volumes for their stores."""
    with Lab(nodes=3, engine="none", dialect="sqlite") as lab:  # randomblob() keeps the snapshots from being compressed
        volumes = {}
        try:
            for host in ("n1", "n2"):
                lab.crash(host)
                volumes[host] = Volume("%s/%s/state/store" % (lab.dir, host), SIZE)
                lab.start(host)
                lab.wait_redundant()
                wait_for("the store of %s to answer" % host, lambda h=host: lab.store_sql("SELECT 1", h, check=False) == "1")
            yield lab, volumes
        finally:
            for host in lab.hosts:
                lab.crash(host)
            for v in volumes.values():
                v.remove()


def leader(lab):
    return lab.status().get("leader")


def lead(lab, host):
    """The leadership goes to this host."""
    def asked():
        now = leader(lab)
        if now and now != host:
            port = lab.env["LAB_SQL_PORT"]
            raft_id = lab.psql(now, "SELECT raft_id FROM node WHERE name = '%s'" % host, database="mha", port=port, check=False)
            lab.run("exec", now, "psql", "-XqAt", "host=%s/%s/run port=%s dbname=mha user=mha" % (lab.dir, now, port),
                    "-c", "CALL mha_transfer('%s')" % raft_id, check=False)
        return now == host
    wait_for("%s to lead" % host, asked, every=0.5)


def write_big(lab, rows):
    """Enough for new segments and snapshots. A row that fails is nobody's promise; one that hangs is given up. Returns how many were
    acknowledged."""
    written = 0
    for i in range(rows):
        done = lab.run("client", "timeout", "5", "psql", "-XqAt", "host=%s port=%s user=app dbname=config connect_timeout=3" % (
            lab.env["LAB_ADDRESS_n3"], lab.env["LAB_SQL_PORT"]),
            "-c", "INSERT OR REPLACE INTO big VALUES (%d, randomblob(400000))" % (i % 5), check=False)
        written += done.returncode == 0
    return written


def use_up_reserve(lab):
    """Only acknowledged rows count: on a busy machine some time out."""
    for _ in range(RESERVED_ROWS):
        wait_for("a row to be written", lambda: write_big(lab, 1))


def log_of(lab, host):
    with open("%s/%s/log/mhad.log" % (lab.dir, host), encoding="utf-8", errors="replace") as f:
        return f.read()


def events(lab):
    return lab.shell("n3", "cluster", "events", "--limit", "40", check=False).stdout


def files_of(volume):
    """The finished ones. Each attempt to allocate a segment or to write a snapshot creates a file for a moment, also on a full disk."""
    return sorted(n for n in os.listdir(volume.path + "/raft") if n[0].isdigit() or (n.startswith("snapshot-") and not n.endswith(".meta")))


def newest(volume):
    """The last entry that lies in a closed segment or a snapshot."""
    return max(int(n.split("-")[1] if n[0].isdigit() else n.split("-")[2]) for n in files_of(volume))


def stores_its_part(lab, volume):
    """What is written now reaches this volume again."""
    before = newest(volume)

    def check():
        write_big(lab, 5)
        return newest(volume) > before
    wait_for("the store to keep what is new", check, every=0.5)


@pytest.mark.long
def test_a_full_disk_costs_its_node_the_leadership_and_nobody_a_row(small):
    lab, volumes = small
    lead(lab, "n1")
    lab.store_sql("CREATE TABLE big (a INTEGER PRIMARY KEY, b BLOB)", "n3")
    with lab.probe("full", targets=("store",), arp=False) as probe:
        probe.wait_writing()

        # before: below 200 MB
        volumes["n1"].fill(150)
        wait_for("the event", lambda: "node n1: " in events(lab) and "free some space" in events(lab), every=0.5)
        assert '"obj":"disk"' in log_of(lab, "n1") and leader(lab) == "n1"
        disk = {n["node"]: n for n in json.loads(lab.shell("n3", "-f", "json", "store", "status").stdout)["nodes"]}
        assert 0 < disk["n1"]["free_mb"] < 200 <= disk["n3"]["free_mb"]

        # below the limit, here a policy, it leads no longer
        lab.shell("n3", "-y", "cluster", "set", "disk_leader_mb", "100")
        volumes["n1"].fill(80)
        wait_for("another leader", lambda: leader(lab) not in (None, "n1"), every=0.5)
        assert "transferring leadership to" in log_of(lab, "n1")

        # full: the others go on; it holds what it has, and needs no restart to come back
        volumes["n1"].eat()
        use_up_reserve(lab)
        stuck = files_of(volumes["n1"])
        probe.wait_writing()
        write_big(lab, 20)
        assert files_of(volumes["n1"]) == stuck and volumes["n1"].free_mb() == 0
        wait_for("the verdict", lambda: "node n1: its store's disk is full" in json.dumps(lab.status().get("health")), every=0.5)
        volumes["n1"].clear()
        stores_its_part(lab, volumes["n1"])
        wait_for("the end of the alarm", lambda: "free for the store again" in events(lab), every=0.5)

        # full while it restarts: it waits, and says so once
        volumes["n1"].eat()
        use_up_reserve(lab)
        stuck = files_of(volumes["n1"])
        lab.crash("n1")
        lab.start("n1")
        wait_for("the store to wait", lambda: "the disk is full under" in log_of(lab, "n1"))
        probe.wait_writing()
        assert files_of(volumes["n1"]) == stuck and log_of(lab, "n1").count("the disk is full under") == 1
        volumes["n1"].clear()
        wait_for("the store to start", lambda: "enough space is free again" in log_of(lab, "n1"))
        stores_its_part(lab, volumes["n1"])
        probe.wait_writing()
        probe.stop()
        assert not probe.missing("store", "n3") and not probe.missing("store", "n1")


@pytest.mark.long
def test_two_full_disks_of_three_stop_the_writing_and_room_starts_it_again(small):
    lab, volumes = small
    lab.store_sql("CREATE TABLE big (a INTEGER PRIMARY KEY, b BLOB)", "n3")
    with lab.probe("two", targets=("store",), arp=False) as probe:
        probe.wait_writing()
        for v in volumes.values():
            v.eat()

        def has_stopped():
            write_big(lab, 1)
            before = len(probe.report().acked_ids("store"))
            threading.Event().wait(2)
            return len(probe.report().acked_ids("store")) == before
        wait_for("the writing to stop", has_stopped)
        volumes["n2"].clear()
        probe.wait_writing()
        volumes["n1"].clear()
        stores_its_part(lab, volumes["n1"])
        probe.wait_writing()
        probe.stop()
        assert not probe.missing("store", "n3")
        lab.crash("n3")  # what the two others hold is all of it
        wait_for("a leader of the two", lambda: leader(lab) in ("n1", "n2"), every=0.5)
        wait_for("the two to answer", lambda: lab.store_sql("SELECT 1", "n1", check=False) == "1")
        assert not probe.missing("store", "n1")
