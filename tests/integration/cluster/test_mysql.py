"""Failover of MariaDB and MySQL under the faults that test_failover.py knows, with the same promises."""

from dataclasses import replace

import pytest

from faults import BY_NAME, CONNECTIONS, trial
from lab import MYSQL, Lab, why_not

pytestmark = [pytest.mark.lab, pytest.mark.timing]


@pytest.fixture(scope="module", name="lab")
def three_nodes(request):
    if why_not(request.param):
        pytest.skip(why_not(request.param))
    with Lab(nodes=3, profile="default", engine=request.param) as lab:
        yield lab


def cases():
    for engine in MYSQL:
        for fault in ("postmaster-kill", "switchover", "host-crash", "host-cut", "control-freeze"):
            yield pytest.param(engine, fault, id="%s-%s" % (engine, fault), marks=pytest.mark.long)


@pytest.mark.parametrize("lab,name", cases(), indirect=["lab"])
def test_no_acknowledged_row_is_lost(lab, name):
    assert trial(lab, replace(BY_NAME[name], hold_s=3), CONNECTIONS, switch_back=True).violations == []


@pytest.mark.long
@pytest.mark.parametrize("lab", MYSQL, indirect=True)
def test_a_replica_is_copied_through_the_documented_ports(lab):
    lab.wait_redundant()
    primary = lab.wait_primary()
    replica = next(host for host in lab.data_hosts if host != primary)
    rules = "iif lo accept; tcp dport != { 7400, 7401, 5433, 3306 } tcp flags & (syn | ack) == syn drop;"
    for host in lab.data_hosts:
        lab.run("exec", host, "nft", "table inet site { chain in { type filter hook input priority 0; %s }; }" % rules)
    lab.shell(primary, "-y", "group", "reinit", "main", replica, timeout=180)
    lab.wait_redundant()
