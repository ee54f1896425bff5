"""One stall of all disks, as on shared storage, and failures of the supervised processes. tests/chaos/test_stalls.py has more."""

import os
import signal

import pytest

from lab import Lab, wait_for
from stall import stallable, undisturbed

pytestmark = pytest.mark.lab

HUNG_S = 13  # mha-dbd gives up on a disk 10 s after a write that it begins every 2 s


@pytest.fixture(scope="module", name="disks")
def lab_on_disks():
    with Lab(nodes=3) as lab, stallable(lab, "1G") as disks:
        yield disks


def test_a_stall_of_all_disks_causes_no_failover_and_no_restart(disks):
    with undisturbed(disks.lab) as hosts:
        disks.stall(hosts, HUNG_S)
        wait_for("a write", lambda: disks.lab.psql(disks.lab.vip, "CREATE TABLE IF NOT EXISTS t (); SELECT 1", check=False) == "1")


@pytest.mark.long
def test_a_frozen_store_and_a_killed_helper_are_replaced_with_an_event(disks):
    lab = disks.lab
    host = next(h for h in lab.hosts if h != lab.wait_primary())
    os.kill(lab.pids(host, "mha-vipd")[0], signal.SIGKILL)
    os.kill(lab.pids(host, "mha-stored")[0], signal.SIGSTOP)
    for text in ("mha-vipd failed and is being restarted: signal 9", "mha-stored (the store) failed and is being restarted: it did not respond"):
        wait_for(text, lambda t=text: f"node {host}: {t}" in lab.shell(host, "cluster", "events", check=False).stdout, every=0.3)
