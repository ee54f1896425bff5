"""Another machine that has a VIP's address shows in the verdict. The status page is served at every VIP."""

import re
import time

import pytest

from lab import Lab, wait_for

pytestmark = pytest.mark.lab
READ_VIP, LEADER_VIP = "10.77.0.110", "10.77.0.111"
CLIENT_MAC = "02:77:00:00:00:c8"
SETTLE_S = 8  # longer than it takes to report a conflict


@pytest.fixture(scope="module", name="lab")
def lab_with_every_kind_of_vip():
    with Lab(nodes=2, arbiter=True, vip="both", more_groups=True) as lab:
        lab.shell("n1", "-y", "vip", "add", READ_VIP, "replica:main")
        lab.shell("n1", "-y", "vip", "add", LEADER_VIP, "leader")
        lab.vips += [READ_VIP, LEADER_VIP]
        wait_healthy(lab)
        yield lab


def wait_healthy(lab):
    wait_for("the health to be ok", lambda: lab.status().get("health", {}).get("status") == "ok", every=0.3)


def conflicts(lab):
    return set(re.findall(r"another machine \((\S+)\) answers for VIP (\S+): ", str(lab.status().get("health"))))


def http_status(lab, vip, path):
    url = "https://%s:%s%s" % ("[%s]" % vip if ":" in vip else vip, lab.env["LAB_PEER_PORT"], path)
    return lab.run("client", "curl", "-sgm", "5", "--noproxy", "*", "--cacert", lab.env["LAB_TLS_DIR"] + "/ca.pem", "-o", "/dev/null",
                   "-w", "%{http_code}", url, check=False).stdout


@pytest.mark.long
def test_the_status_page_is_served_at_every_vip(lab):
    for vip in lab.vips:
        wait_for("the page at " + vip, lambda vip=vip: http_status(lab, vip, "/") == "200", every=0.3)
        assert http_status(lab, vip, "/v1/status") in ("401", "403")


@pytest.mark.long
def test_moves_and_a_second_interface_are_no_conflict(lab):
    switch = ["ip", "-n", lab.env["LAB_NETNS_PREFIX"] + "sw"]
    bridge = re.search(r"master (\S+)", lab.run("client", *switch, "link", "show", "n1").stdout)[1]
    lab.run("exec", "n2", "ip", "link", "add", "eth2", "up", "type", "veth", "peer", "name", "second", "netns", switch[2])
    try:
        lab.run("client", *switch, "link", "set", "second", "master", bridge, "up")
        for host in ("n2", "n1"):
            lab.hand_over(host)
            end = time.monotonic() + SETTLE_S
            while time.monotonic() < end:
                assert not conflicts(lab)
                time.sleep(0.5)
    finally:
        lab.run("exec", "n2", "ip", "link", "del", "eth2")
        for host in (*lab.hosts, "client"):
            lab.run("exec", host, "ip", "neighbour", "flush", "dev", "eth0")


def test_a_machine_that_only_answers_is_reported_until_it_stops(lab):
    primary = lab.primary()
    for vip in lab.vips:
        lab.run("client", "ip", "address", "add", vip, "dev", "eth0", *(["nodad"] if ":" in vip else []))
    wait_for("a finding for each VIP", lambda: conflicts(lab) == {(CLIENT_MAC, vip) for vip in lab.vips}, every=0.3)
    assert lab.status()["health"]["status"] == "degraded"
    for vip in lab.vips:
        lab.run("client", "ip", "address", "flush", "dev", "eth0", "to", vip)
    wait_healthy(lab)
    assert lab.primary() == primary


def test_a_start_waits_for_the_address_but_a_switchover_does_not(lab):
    def holders():
        return [host for host in ("n1", "n2") for vip in vips if f" {vip}/" in lab.run("exec", host, "ip", "address").stdout]

    vips = [vip for vip in lab.vips if vip != LEADER_VIP]
    successor = "n2" if lab.primary() == "n1" else "n1"
    for vip in vips:
        lab.run("client", "ip", "address", "add", vip, "dev", "eth0", *(["nodad"] if ":" in vip else []))
    lab.shell("n1", "-y", "group", "switchover", "main")
    wait_for("the VIPs to move", lambda: holders().count(successor) >= 2, every=0.3)
    lab.shell("n1", "-y", "group", "stop", "main")
    assert "VIP" in lab.shell("n1", "-y", "group", "start", "main").stderr
    wait_for("a finding for each VIP", lambda: conflicts(lab) == {(CLIENT_MAC, vip) for vip in vips}, every=0.3)
    assert lab.status()["health"]["status"] == "down" and not holders()
    for vip in vips:
        lab.run("client", "ip", "address", "flush", "dev", "eth0", "to", vip)
    wait_healthy(lab)


def test_the_listener_of_a_removed_vip_is_closed(lab):
    def is_listening():
        return "%s:%s" % (LEADER_VIP, lab.env["LAB_PEER_PORT"]) in lab.run("exec", "n1", "ss", "-Hltn").stdout
    assert is_listening()
    lab.shell("n1", "-y", "vip", "remove", LEADER_VIP)
    wait_for("the listener to close", lambda: not is_listening())
