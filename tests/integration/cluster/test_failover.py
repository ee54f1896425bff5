"""The promises of failover, each under a fault while an application writes through the VIP. The bench prints the same trials as figures."""

import json
import re
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from arpwatch import Owners
from faults import BY_NAME, CONNECTIONS, FAULTS, Fault, trial
from lab import Lab, wait_for
from ledger import Ledger, describe
from serverdirs import PG_BIN
from verdictwatch import read_health

pytestmark = [pytest.mark.lab, pytest.mark.timing]


@pytest.fixture(scope="module", name="lab", params=["ipv4", pytest.param("ipv6", marks=pytest.mark.long)])
def three_nodes(request):
    with Lab(nodes=3, profile="default", vip=request.param) as lab:
        yield lab


@pytest.fixture(scope="module", name="small_lab")
def two_nodes_and_an_arbiter():
    with Lab(nodes=2, arbiter=True, profile="default", replication_tls="required") as lab:
        yield lab


@pytest.fixture(scope="module", name="calm_lab")
def long_leases():
    """For faults that must cause no failover: with a short lease a busy machine could cause one."""
    with Lab(nodes=2, arbiter=True) as lab:
        yield lab


def assert_promises(lab, fault):
    assert trial(lab, replace(fault, hold_s=lab.lease_s + 1.5), CONNECTIONS).violations == []


@pytest.mark.parametrize("name", [pytest.param(f.name, marks=[pytest.mark.long] if f.name.startswith(("mhad-", "vipd-", "worker-")) else [])
                                  for f in FAULTS if f.moves is not False])
def test_no_acknowledged_row_is_lost_and_nothing_has_two_owners(lab, name):
    assert_promises(lab, BY_NAME[name])


@pytest.mark.parametrize("name", ["host-crash", "switchover",
                                  *(pytest.param(name, marks=pytest.mark.long) for name in ("host-cut", "postmaster-kill", "control-freeze"))])
def test_two_nodes_and_an_arbiter_keep_the_same_promises(small_lab, name):
    assert_promises(small_lab, BY_NAME[name])


def test_replication_is_encrypted_when_that_is_required(small_lab):
    small_lab.wait_redundant()
    assert small_lab.psql(small_lab.vip, "SELECT bool_and(ssl) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)", user="postgres") == "t"


def test_a_cluster_that_is_stopped_as_a_whole_stops_its_primary_cleanly(small_lab):
    """Its lease ends when the others do not vote any more, and what is left to write takes longer than that."""
    small_lab.wait_redundant()
    primary, hosts = small_lab.primary(), [*small_lab.data_hosts, "arb"]
    small_lab.psql(small_lab.vip, "DO $$ BEGIN FOR i IN 1..2000 LOOP EXECUTE format('CREATE TABLE gone_%s (a int)', i); END LOOP; RAISE 'no'; END $$",
                   user="postgres", check=False)
    for pid in [small_lab.pids(h, "mhad")[0] for h in hosts]:
        small_lab.signal(pid, signal.SIGTERM)
    try:
        wait_for("every node to stop", lambda: not any(small_lab.pids(h, "mhad") for h in hosts))
        said = subprocess.run([PG_BIN + "/pg_controldata", small_lab.dir + "/" + primary + "/pg/data"], capture_output=True, text=True, check=True)
        assert re.search(r"^Database cluster state: +shut down$", said.stdout, re.M), said.stdout
    finally:
        for host in hosts:
            small_lab.crash(host)
        for host in hosts:
            small_lab.start(host)
        small_lab.wait_redundant()


@pytest.mark.parametrize("name", [f.name for f in FAULTS if f.moves is False])
def test_the_database_does_not_notice_the_loss_of_the_controller(calm_lab, name):
    assert_promises(calm_lab, BY_NAME[name])


def test_the_status_waits_while_leadership_follows_a_switchover(calm_lab):
    lab = calm_lab
    old = lab.group(lab.wait_redundant())["primary"]
    new = next(host for host in lab.data_hosts if host != old)
    wait_for("the primary's node to lead", lambda: lab.status().get("leader") == old)
    with ThreadPoolExecutor() as pool:
        moved = pool.submit(lambda: lab.hand_over(new) or wait_for("leadership to follow", lambda: lab.status().get("leader") == new))
        while not moved.done():
            asked = time.monotonic()
            health = read_health(f"{lab.dir}/{old}/run/api.sock")
            waited = time.monotonic() - asked  # on an overloaded machine the transfer may take longer than a request waits
            assert waited > 0.5 or "no_leader" not in json.dumps(health), health
            time.sleep(0.005)
        moved.result()


@pytest.mark.long
def test_the_loss_of_the_arbiter_disturbs_nobody(calm_lab):
    assert_promises(calm_lab, Fault("arbiter-crash", "the arbiter's host crashes", lambda lab, *_: lab.crash("arb"), undo=lambda lab, *_: lab.start("arb"),
                                    moves=False, spares=("postgresql", "store")))


def test_the_ledger_sees_a_row_that_only_a_replica_lacks(calm_lab, monkeypatch):
    """The judge of 'nothing is lost' must look beyond the primary."""
    lab, primary = calm_lab, calm_lab.group(calm_lab.wait_redundant())["primary"]
    replica = next(h for h in lab.data_hosts if h != primary)
    with lab.probe("before") as before:
        before.wait_writing()
    assert describe(Ledger(lab, before).missing()) == []
    monkeypatch.setattr("ledger.CATCH_UP_S", 1)

    def on_replica(sql):
        return lab.run("exec", replica, "psql", "-XqAt", "-h", lab.env["LAB_ADDRESS_" + replica], "-U", "postgres", "-c", sql).stdout.strip()
    on_replica("SELECT pg_wal_replay_pause()")
    try:
        with lab.probe("paused", targets=("postgresql",)) as paused:
            paused.wait_writing()
        assert list(Ledger(lab, paused).missing()["postgresql"]) == [replica]
    finally:
        on_replica("SELECT pg_wal_replay_resume()")


def test_the_arp_watch_sees_a_second_owner(lab):
    """The judge of 'never two owners' must be able to find one."""
    primary = lab.group(lab.wait_redundant())["primary"]
    other = next(h for h in lab.data_hosts if h != primary)
    with lab.probe("second-owner") as probe:
        probe.wait_writing()
        lab.signal(lab.pids(other, "mha-vipd"), signal.SIGSTOP)  # it would take the address away again
        lab.run("exec", other, "nft", "flush", "ruleset")
        lab.run("exec", other, "ip", "address", "add", lab.vip, "dev", "eth0", *(["nodad"] if ":" in lab.vip else []))
        try:
            wait_for("a question with two answers", lambda: Owners(probe.report().records).doubles(), every=0.2)
        finally:
            lab.crash(other)
            lab.start(other)
    lab.wait_redundant()
