"""VIP monitoring in a lab with a separate client network: what the status says, and when the primary or the leader moves."""

import contextlib
import os
import time

import pytest

from faults import broken_promises
from lab import Lab, wait_for, why_not
from verdictwatch import VerdictWatch

pytestmark = pytest.mark.lab

# Longer than the probes and the controller need to decide on a move.
SETTLE_S = 9


@pytest.fixture(scope="module", name="shared")
def shared_lab():
    with Lab(nodes=2, arbiter=True, client_net=True) as lab:
        yield lab


@pytest.fixture(name="lab")
def repaired_lab(shared):
    for host in shared.hosts:
        shared.cable(host, "plug")
    shared.wait_redundant()
    wait_vip(shared, "reachable", lambda vip: len(vip["reached_by"]) == 2)
    return shared


def vip_of(lab):
    return (lab.status().get("vips") or [{}])[0]


def wait_vip(lab, state, condition=lambda vip: True):
    def check():
        vip = vip_of(lab)
        return vip if vip.get("state") == state and condition(vip) else None
    return wait_for("the VIP to be " + state, check, every=0.2)


def wait_finding(lab, text):
    wait_for("the verdict to say \"%s\"" % text, lambda: text in str(lab.status().get("health")), every=0.2)


def wait_event(lab, text):
    wait_for("the event \"%s\"" % text, lambda: text in lab.shell("n1", "-f", "json", "cluster", "events").stdout, every=0.2)


def roles(lab):
    """The primary and the replica."""
    primary = lab.wait_primary()
    return primary, next(h for h in lab.data_hosts if h != primary)


def end_hold_down(lab):
    lab.shell("n1", "-y", "group", "unblock", "main")


def last_move_ms(lab, host):
    """The leader's wall-clock time when it last decided to move the primary because of the VIP."""
    sql = "SELECT value FROM policy WHERE name = 'group:main:vip_moves'"
    return int(lab.psql(host, sql, database="mha", port=lab.env["LAB_SQL_PORT"]).split()[0])


def assert_stays(lab, primary):
    time.sleep(SETTLE_S)
    assert lab.wait_primary() == primary


def assert_moves(lab, primary):
    """Returns once clients are served by another primary."""
    lab.wait_primary(not_this=primary)
    wait_vip(lab, "reachable")
    assert lab.psql(lab.vip, "SELECT pg_is_in_recovery()") == "f"


@contextlib.contextmanager
def firewall(lab, rule):
    for host in lab.hosts:
        lab.run("exec", host, "nft", "-f", "-", input="table inet hardened { chain out { type filter hook output priority 0; %s\n}\n}\n" % rule)
    try:
        yield
    finally:
        for host in lab.hosts:
            lab.run("exec", host, "nft", "delete", "table", "inet", "hardened")


@pytest.mark.long
def test_a_pulled_cable_moves_the_primary_once_another_node_is_better_placed(lab):
    primary, replica = roles(lab)
    with lab.probe("cable", targets=("postgresql",)) as probe, VerdictWatch(lab) as verdicts:
        probe.wait_writing()
        lab.cable(replica, "pull")
        cause = "%s cannot serve VIP %s: interface eth1 has no carrier" % (replica, lab.vip)
        wait_finding(lab, cause)

        def is_refused():  # an election refuses it for another reason
            return cause in lab.shell(primary, "-y", "group", "switchover", "main", "--to", replica, check=False).stderr
        wait_for("the switchover to be refused", is_refused, every=0.2)

        lab.cable(primary, "pull")
        lab.wait_reason("%s cannot serve VIP %s: interface eth1 has no carrier; no switchover: " % (primary, lab.vip))
        assert wait_vip(lab, "faulty")["health"]["status"] == "down"

        lab.cable(replica, "plug")
        assert_moves(lab, primary)
        probe.wait_writing()
        lab.cable(primary, "plug")
        lab.wait_redundant()
        assert broken_promises(lab, probe, verdicts) == []
    wait_event(lab, "has no carrier -> switchover to " + replica)


def test_a_deleted_address_is_added_again(lab):
    primary, _ = roles(lab)
    lab.run("exec", primary, "ip", "address", "del", lab.vip + "/32", "dev", "eth1")
    wait_for("the address", lambda: lab.vip in lab.run("exec", primary, "ip", "address", "show", "dev", "eth1").stdout)
    assert lab.psql(lab.vip, "SELECT 1") == "1"


@pytest.mark.long
def test_a_dead_switch_port_moves_the_primary_and_the_hold_down_delays_the_next_move(lab):
    end_hold_down(lab)
    first, second = roles(lab)
    time.sleep(SETTLE_S)  # the cables may just have been plugged
    lab.cable(first, "cut")
    lab.wait_primary(not_this=first)
    lab.cable(first, "plug")
    lab.wait_redundant()
    first_move_ms = last_move_ms(lab, first)
    lab.cable(second, "pull")
    assert_moves(lab, second)
    wait_event(lab, "VIP %s on %s (interface eth1) is not reachable from" % (lab.vip, first))
    assert last_move_ms(lab, first) - first_move_ms >= 15000


@pytest.mark.long
def test_a_replica_behind_a_dead_switch_port_is_no_target(lab):
    primary, replica = roles(lab)
    lab.cable(replica, "cut")
    wait_finding(lab, "%s cannot serve VIP %s: interface eth1 does not reach the client network" % (replica, lab.vip))
    assert lab.shell(primary, "-y", "group", "switchover", "main", check=False).returncode != 0
    assert_stays(lab, primary)


@pytest.mark.long
def test_nothing_moves_without_a_witness(lab):
    """The replica's lost probes look the same whether its own port or the primary's is dead."""
    end_hold_down(lab)
    primary, replica = roles(lab)
    lab.cable("arb", "pull")
    wait_vip(lab, "reachable", lambda vip: vip["missed_by"] == ["arb"] and vip["health"]["status"] == "ok")
    lab.cable(replica, "cut")
    assert wait_vip(lab, "suspect")["health"]["status"] == "degraded"
    assert_stays(lab, primary)


@pytest.mark.long
@pytest.mark.parametrize("verdict", ["drop", "reject"])
def test_a_firewall_between_the_nodes_and_the_vip_moves_nothing(lab, verdict):
    end_hold_down(lab)
    primary, _ = roles(lab)
    with firewall(lab, "ip daddr %s %s" % (lab.vip, verdict)):
        wait_for("the probes to fail", lambda: len(vip_of(lab).get("missed_by", [])) == 2, every=0.2)
        assert_stays(lab, primary)
        wait_vip(lab, "suspect")
        assert lab.psql(lab.vip, "SELECT 1") == "1"


@pytest.mark.long
def test_a_paused_group_stays_and_a_recreated_interface_gets_its_address_back(lab):
    end_hold_down(lab)
    primary, _ = roles(lab)
    lab.shell(primary, "-y", "group", "pause", "main")
    lab.run("exec", primary, "ip", "link", "del", "eth1")
    wait_event(lab, "%s cannot serve VIP %s: interface eth1 does not exist" % (primary, lab.vip))
    assert_stays(lab, primary)
    lab.cable(primary, "plug")
    wait_vip(lab, "reachable")
    assert lab.psql(lab.vip, "SELECT 1") == "1"
    lab.shell(primary, "-y", "group", "resume", "main")


@pytest.mark.long
def test_a_vipd_that_cannot_start_is_reported_with_its_cause_and_the_primary_moves(lab):
    end_hold_down(lab)
    primary, _ = roles(lab)
    blocker = os.path.join(lab.dir, primary, "run", "vipd.sock")
    os.unlink(blocker)
    os.makedirs(os.path.join(blocker, "occupied"))
    lab.signal(lab.pids(primary, "mha-vipd"))
    assert_moves(lab, primary)
    wait_finding(lab, "mha-vipd is not running: ")
    wait_finding(lab, "vipd.sock")
    os.rmdir(os.path.join(blocker, "occupied"))
    os.rmdir(blocker)
    wait_for("mha-vipd to be back", lambda: "mha-vipd" not in str(lab.status().get("health", "mha-vipd")), every=0.2)


@pytest.mark.long
@pytest.mark.parametrize("action", ["pull", "cut"])
def test_the_leadership_moves_for_the_leaders_vip(action):
    with Lab(nodes=3, engine="none", client_net=True) as lab:
        leader = wait_vip(lab, "reachable")["holder"]
        lab.cable(leader, action)
        wait_vip(lab, "reachable", lambda vip: vip["holder"] != leader)
        assert lab.store_sql("SELECT 1") == "1"
        wait_event(lab, "-> leadership moves to")


@pytest.mark.long
def test_the_server_sees_no_connection_from_the_probes():
    if why_not("mariadb"):
        pytest.skip(why_not("mariadb"))
    with Lab(nodes=2, arbiter=True, engine="mariadb", client_net=True) as lab:
        wait_vip(lab, "reachable", lambda vip: len(vip["reached_by"]) == 2)

        def aborted():
            return int(lab.database_sql(lab.vip, "SHOW GLOBAL STATUS LIKE 'Aborted_connects'").split()[1])
        before = aborted()
        time.sleep(SETTLE_S)
        # About 30 probes. One completes its handshake only if the prober is stalled for 200 ms.
        assert aborted() - before <= 3
