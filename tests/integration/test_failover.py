"""The promises of failover, each under a fault while an application writes through the VIP. The bench prints the same trials as figures."""

import re
import signal
import subprocess
import time

import pytest

from arpwatch import Owners
from faults import BY_NAME, FAULTS, trial
from lab import Lab, wait_for
from quickest import quickest
from serverdirs import PG_BIN

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module", name="lab")
def three_nodes():
    with Lab(nodes=3, profile="fast") as lab:
        yield lab


@pytest.fixture(scope="module", name="small_lab")
def two_nodes_and_an_arbiter():
    with Lab(nodes=2, arbiter=True, profile="default", replication_tls="required") as lab:
        yield lab


def assert_promises(lab, fault):
    def outage(_):
        result = trial(lab, fault)
        assert result.violations == []
        return max(result.outage_s.values())
    seconds = quickest(fault.limit_s, outage)
    assert seconds < fault.limit_s, "no write was acknowledged for %.2f s when %s" % (seconds, fault.what)


@pytest.mark.parametrize("name", [f.name for f in FAULTS])
def test_no_acknowledged_row_is_lost_and_nothing_has_two_owners(lab, name):
    assert_promises(lab, BY_NAME[name])


@pytest.mark.parametrize("name", ["host-crash", "host-cut", "switchover", pytest.param("postmaster-kill", marks=pytest.mark.long),
                                  pytest.param("control-freeze", marks=pytest.mark.long)])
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
        wait_for("every node to stop", lambda: not any(small_lab.pids(h, "mhad") for h in hosts), 60)
        said = subprocess.run([PG_BIN + "/pg_controldata", small_lab.dir + "/" + primary + "/pg/data"], capture_output=True, text=True, check=True)
        assert re.search(r"^Database cluster state: +shut down$", said.stdout, re.M), said.stdout
    finally:
        for host in hosts:
            small_lab.crash(host)
        for host in hosts:
            small_lab.start(host)
        small_lab.wait_redundant()


def outage_without_arbiter(small_lab, number):
    small_lab.wait_redundant()
    primary = small_lab.primary()
    with small_lab.probe("arbiter%d" % number) as probe:
        probe.wait_writing()
        struck_at = time.monotonic()
        small_lab.crash("arb")
        try:
            probe.wait_writing(rows=300)
            report = probe.report()
            assert report.errors("postgresql") == []
            assert report.errors("store") == []
            assert small_lab.primary() == primary
            return report.outage("postgresql", since=struck_at)[0]
        finally:
            small_lab.start("arb")
            small_lab.wait_redundant()


def test_the_loss_of_the_arbiter_disturbs_nobody(small_lab):
    assert quickest(1.0, lambda number: outage_without_arbiter(small_lab, number)) < 1.0


def test_the_arp_watch_sees_a_second_owner(lab):
    """The judge of 'never two owners' must be able to find one."""
    other = next(h for h in lab.data_hosts if h != lab.wait_primary())
    with lab.probe("second-owner") as probe:
        probe.wait_writing()
        lab.signal(lab.pids(other, "mha-vipd"), signal.SIGSTOP)  # it would take the address away again
        lab.run("exec", other, "nft", "flush", "ruleset")
        lab.run("exec", other, "ip", "address", "add", lab.vip + "/32", "dev", "eth0")
        time.sleep(0.3)  # fifteen questions
        lab.crash(other)
        lab.start(other)
        assert Owners(probe.report().records).doubles()
    lab.wait_redundant()
