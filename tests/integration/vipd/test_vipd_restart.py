"""Sessions outlive a stalled or killed mha-vipd and a reloaded firewall."""

import os
import time

import pytest
from disturbances import frozen
from lab import Lab, wait_for
from transactions import hold

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def test_an_open_transaction_commits():
    with Lab(profile="default") as lab:
        primary = lab.wait_primary_leads()["leader"]

        def stall():
            with frozen(lambda: lab.pids(primary, "mha-vipd")):
                time.sleep(lab.lease_s)

        def kill():
            lab.signal(lab.pids(primary, "mha-vipd"))

        def flush():
            for host in lab.hosts:
                lab.run("exec", host, "nft", "flush", "ruleset")

        with hold(lab) as session:
            for disturb in stall, kill, flush:
                disturb()
                wait_for("the rules", lambda: all("mha_db" in lab.run("exec", host, "nft", "list", "tables").stdout for host in lab.hosts))
                time.sleep(lab.lease_s)  # the kernel's lease from before has expired
                assert session.survived(), (disturb.__name__, session.error)
                assert lab.group(lab.wait_redundant())["primary"] == primary
