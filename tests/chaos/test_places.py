"""Wall clocks that jump, and an arbiter's host that serves two clusters."""

import json
import os
import subprocess
import time

import pytest

from faults import BY_NAME, CONNECTIONS, broken_promises, trial
from lab import LAB, Lab, wait_for
from verdictwatch import VerdictWatch

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.fixture(name="clocks")
def hosts_with_clocks_of_their_own():
    with Lab(nodes=3) as lab:
        for host in lab.hosts:
            lab.set_clock(host, 0)
            lab.crash(host)
        for host in lab.hosts:
            lab.start(host)
        yield lab


def test_a_wall_clock_that_jumps_an_hour_disturbs_nobody(clocks):
    lab = clocks
    lab.wait_redundant()
    primary = lab.wait_primary()
    replica = next(h for h in lab.data_hosts if h != primary)
    with lab.probe("clock", connections=CONNECTIONS) as probe, VerdictWatch(lab) as verdicts:
        probe.wait_writing()
        for host, seconds in ((primary, 3600), (replica, -3600), (primary, -3600), (replica, 0), (primary, 0)):
            lab.set_clock(host, seconds)
            time.sleep(6)  # longer than a lease
            probe.wait_writing()
            assert probe.report().errors("postgresql") == [] and lab.primary() == primary, (host, seconds)
        lab.wait_redundant()
        assert broken_promises(lab, probe, verdicts) == []
        assert any("60 min apart" in reason for sample in verdicts.samples for reason in sample.reasons)
    lab.set_clock(primary, -3600)
    for fault in ("host-crash", "control-kill"):  # and with clocks two hours apart the rest works as ever
        lab.set_clock(replica, 3600)
        assert trial(lab, BY_NAME[fault], CONNECTIONS, switch_back=True, check_verdict=True, stays_degraded=True).violations == []


def copy_text(source, target, changes):
    with open(source, encoding="utf-8") as f:
        text = f.read()
    for old, new in changes.items():
        assert old in text, old
        text = text.replace(old, new)
    with open(target, "w", encoding="utf-8") as f:
        f.write(text)


def let_in(lab, via, host, config, *options):
    """As an administrator does: a token from a member, shown to the new host's mhad."""
    token = lab.run("exec", via, "mha-shell", "node", "add", *options).stdout
    lab.run("exec", host, "mhad", "join", "-", "--config", config, input=token)


def members(lab, host):
    """What a host says of its own cluster: {name: state} while it has a quorum."""
    done = lab.run("exec", host, "mha-shell", "-f", "json", "cluster", "status", check=False)
    status = json.loads(done.stdout) if done.returncode == 0 else {}
    return {n["name"]: n["state"] for n in status["nodes"]} if status.get("quorum") else {}


@pytest.fixture(name="two_clusters")
def two_clusters_and_one_arbiter_host():
    """n1 and n2 are one cluster, n3 and n4 another one; both have their arbiter on arb, each with ports and folders of its own."""
    with Lab(nodes=2, arbiter=True, engine="none", profile="default") as lab:
        for host in ("n3", "n4"):
            lab.add(host)
            lab.crash(host)
            for name in ("node.yaml", "vip.allow"):
                path = os.path.join(lab.dir, host, name)
                copy_text(path, path, {lab.vip: lab.vip[:-1] + "1"})
            lab.start(host)
        second = os.path.join(lab.dir, "arb", "second.yaml")
        copy_text(os.path.join(lab.dir, "arb", "node.yaml"), second, {
            "7400": "7500", "7401": "7501", "5433": "5533", "arb/state": "arb/second-state", "arb/run": "arb/second-run"})
        with subprocess.Popen([LAB, "--dir", lab.dir, "exec", "arb", "mhad", "--config", second], stderr=subprocess.DEVNULL) as arbiter:
            wait_for("n3 to begin a cluster", lambda: lab.run("exec", "n3", "mha-shell", "-y", "cluster", "init", check=False).returncode == 0, 30, 0.5)
            wait_for("n3 to lead it", lambda: members(lab, "n3"), 30, 0.2)
            let_in(lab, "n3", "n4", os.path.join(lab.dir, "n4", "node.yaml"), "n4")
            let_in(lab, "n3", "arb", second, "arb", "--role", "arbiter")
            yield lab
            arbiter.terminate()


def test_one_host_is_the_arbiter_of_two_clusters(two_clusters):
    lab = two_clusters
    for host, other in (("n1", "n2"), ("n3", "n4")):
        wait_for("all to be there", lambda h=host, o=other: members(lab, h) == {h: "online", o: "online", "arb": "online"}, 60, 0.5)
        wait_for("three votes", lambda h=host: lab.run("exec", h, "mha-shell", "node", "list").stdout.count("voter") >= 2, 30, 0.5)
    for host, other in (("n1", "n2"), ("n3", "n4")):
        lab.crash(host)
        wait_for("%s to go on with the arbiter" % other, lambda o=other, h=host: members(lab, o).get(h) == "offline", 30, 0.2)
