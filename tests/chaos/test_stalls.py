"""Stalls that all hosts share cause no failover.

MHA_STALL_SECONDS and MHA_STALL_CLIENTS set the duration and the load of the pgbench test."""

import os
import signal
import time

import pytest

from lab import Lab, wait_for
from stall import pgbench, stallable, undisturbed

pytestmark = [pytest.mark.lab, pytest.mark.long]

SECONDS = int(os.environ.get("MHA_STALL_SECONDS", "70"))
CLIENTS = int(os.environ.get("MHA_STALL_CLIENTS", "8"))
STALL_S = 15
BETWEEN_S = (5, 20, 12)  # shorter and longer than the controller remembers a stall


@pytest.fixture(scope="module", name="disks")
def lab_on_disks():
    with Lab(nodes=3, profile="default") as lab, stallable(lab, "8G") as disks:
        yield disks


@pytest.mark.seconds(SECONDS + 600)
def test_repeated_stalls_of_all_disks_under_pgbench_disturb_nothing(disks):
    stalls = 0
    with undisturbed(disks.lab) as hosts, pgbench(disks.lab, CLIENTS, SECONDS):
        end = time.monotonic() + SECONDS
        while time.monotonic() + BETWEEN_S[stalls % 3] + STALL_S < end:
            time.sleep(BETWEEN_S[stalls % 3])
            disks.stall(hosts, STALL_S)
            stalls += 1
    print(f"{stalls} stalls of {STALL_S} s in {SECONDS} s")
    assert stalls > 0


def test_a_frozen_store_is_replaced(disks):
    """Prints how long that takes."""
    lab = disks.lab
    for host in lab.hosts:
        lab.wait_redundant()
        old = lab.pids(host, "mha-stored")
        start = time.monotonic()
        lab.signal(old, signal.SIGSTOP)
        wait_for("a new store process", lambda h=host, o=old: set(lab.pids(h, "mha-stored")) - set(o), every=0.05)
        print(f"{host}: replaced after {time.monotonic() - start:.1f} s")
        wait_for("the event", lambda h=host: f"node {h}: mha-stored" in lab.shell(h, "cluster", "events").stdout, every=0.5)
