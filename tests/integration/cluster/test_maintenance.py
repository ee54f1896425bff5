"""`node maintenance on` means that the host may go down, and the script that updates hosts in turn relies on that."""

import contextlib
import json
import os
import socket

import pytest

from lab import Lab, wait_for
from updating import failovers, no_row_is_lost, update

pytestmark = pytest.mark.lab
REFUSED = 5
LEADER_VIP, READ_VIP = "10.77.0.101", "10.77.0.102"


def maintain(lab, mode, node, *options, via=None):
    return lab.shell(via or node, "-y", "node", "maintenance", mode, node, *options, check=False, timeout=180)


def succeeds(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stderr


def refused(done, *causes):
    assert done.returncode == REFUSED and all(cause in done.stderr for cause in causes), done.stdout + done.stderr


def in_maintenance(lab):
    status = wait_for("a leader", lambda: (found := lab.status()).get("quorum") and found)
    return {node["name"] for node in status["nodes"] if node["maintenance"]}


def await_health(lab, host="n1"):
    succeeds(lab.shell(host, "cluster", "check", "--wait", "--timeout", "2m", check=False, timeout=180))


def vips_on(lab, host):
    return {vip for vip in (lab.vip, LEADER_VIP, READ_VIP) if f" {vip}/" in lab.run("exec", host, "ip", "-o", "address").stdout}


def request_at_once(lab, leader, nodes):
    """The HTTP status for each node. The requests arrive closer together than two shells could send them."""
    body = json.dumps({"on": True})
    with contextlib.ExitStack() as stack:
        clients = {node: stack.enter_context(socket.socket(socket.AF_UNIX)) for node in nodes}
        for client in clients.values():
            client.settimeout(60)
            client.connect(os.path.join(lab.dir, leader, "run", "api.sock"))
        for node, client in clients.items():
            client.sendall(f"POST /v1/nodes/{node}/maintenance HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        return {node: int(client.recv(12).split()[1]) for node, client in clients.items()}


def test_the_leader_of_a_store_moves_and_one_voter_goes_at_a_time():
    with Lab(engine="none") as lab:
        await_health(lab)
        old = lab.status()["leader"]
        one, other = (host for host in lab.data_hosts if host != old)
        wait_for("the leader's VIP", lambda: vips_on(lab, old))
        assert "may go down now" in succeeds(maintain(lab, "on", old))
        assert not vips_on(lab, old) and lab.status()["leader"] in (one, other)
        refused(maintain(lab, "on", one), "quorum", f"voter {old} is in maintenance")
        succeeds(maintain(lab, "off", old))

        leader = lab.status()["leader"]
        followers = [host for host in lab.data_hosts if host != leader]
        results = request_at_once(lab, leader, followers)
        assert sorted(results.values()) == [200, 409]
        passed, = in_maintenance(lab)
        assert results[passed] == 200
        succeeds(maintain(lab, "off", passed))

        lab.crash(followers[0])  # the leader still counts it as online
        refused(maintain(lab, "on", followers[1]), "quorum", f"voter {followers[0]} is offline")
        assert not in_maintenance(lab)


@pytest.mark.long
def test_every_role_leaves_and_each_obstacle_is_named():
    with Lab(more_groups=True) as lab:
        lab.shell("n1", "vip", "add", LEADER_VIP, "leader")
        lab.shell("n1", "vip", "add", READ_VIP, "replica:main")
        lab.wait_redundant()
        await_health(lab)
        primary = lab.wait_primary_leads()["leader"]
        one, other = (host for host in lab.data_hosts if host != primary)

        lab.shell(one, "group", "pause", "main")
        refused(maintain(lab, "on", primary), "primary of group main, which is paused")
        lab.shell(one, "group", "resume", "main")

        for host in one, other:
            lab.shell(one, "group", "tag", "main", host, "nofailover=yes")
        assert "no other instance that may be promoted" in wait_for("the judgement", lambda: shutdown_of(lab, primary))["outage"]
        for host in one, other:
            lab.shell(one, "group", "tag", "main", host, "nofailover=no")
        lab.wait_redundant()

        lab.shell(one, "group", "policy", "main", "on_standby_loss=block")
        lab.shell(one, "group", "edit-config", "main", "--set", f"{other}:follow={one}")
        wait_for("the cascade", lambda: any(i.get("upstream") == one for i in lab.group().get("instances", [])))
        refused(maintain(lab, "on", one), "commits of group main will wait")
        lab.shell(one, "group", "edit-config", "main", "--set", f"{other}:follow=")
        lab.shell(one, "group", "tag", "main", other, "noloadbalance=yes")
        wait_for("the read-only VIP", lambda: READ_VIP in vips_on(lab, one))
        refused(maintain(lab, "on", one), "read-only VIP")
        lab.shell(one, "group", "tag", "main", other, "noloadbalance=no")

        lab.psql(lab.vip, "CREATE TABLE big AS SELECT repeat('x', 500) FROM generate_series(1, 200000)")
        lab.shell(one, "group", "verify", "main", "--rate", "1MB", "--no-wait")
        refused(maintain(lab, "on", one), "verification of group main is in progress")
        lab.shell(one, "group", "cancel", "main")
        assert not in_maintenance(lab)

        for host in one, primary:
            await_health(lab)
            wait_for("no refusal", lambda h=host: not shutdown_of(lab, h).get("refusal", "unknown"))
            assert vips_on(lab, host)
            succeeds(maintain(lab, "on", host))
            assert not vips_on(lab, host)
            status = lab.status()
            assert host not in (status["leader"], lab.group(status)["primary"])
            assert not next(i for i in lab.group(status)["instances"] if i["node"] == host)["sync"]
            succeeds(maintain(lab, "off", host))


@pytest.mark.long
def test_a_replica_that_hangs_and_a_stopped_group():
    with Lab() as lab:
        lab.wait_redundant()
        lab.shell("n1", "group", "policy", "main", "on_standby_loss=block")
        primary = lab.wait_primary_leads()["leader"]
        one, other = (host for host in lab.data_hosts if host != primary)
        lab.run("freeze", other, "postgres")
        refused(maintain(lab, "on", one), "commits of group main will wait", f"the replica on {other} is not")
        assert not in_maintenance(lab)
        lab.run("thaw", other, "postgres")

        await_health(lab)
        succeeds(maintain(lab, "on", one))
        assert lab.shell(primary, "cluster", "check", check=False).stdout.count(f"{one} is in maintenance") == 1
        succeeds(maintain(lab, "off", one))

        lab.shell(one, "-y", "group", "stop", "main")
        assert lab.shell(one, "cluster", "check", check=False).returncode == 2
        assert "ok, except for stopped groups: group main" in lab.shell(one, "cluster", "check", "--wait", "--timeout", "50s").stdout
        succeeds(maintain(lab, "on", primary))
        assert lab.shell(one, "cluster", "check", "--wait", "--timeout", "1s", check=False).returncode == 2
        refused(lab.shell(one, "group", "start", "main", check=False), f"is on {primary}, which is in maintenance")
        assert lab.group()["state"] == "stopped"
        succeeds(maintain(lab, "off", primary))
        lab.shell(one, "group", "start", "main", timeout=180)

        lab.shell(one, "-y", "cluster", "stop", timeout=180)
        assert lab.shell(one, "cluster", "check", "--wait", "--timeout", "1s", check=False).returncode == 2


def shutdown_of(lab, host):
    nodes = json.loads(lab.shell(host, "-f", "json", "node", "list", check=False).stdout or "{}").get("nodes", [])
    return next((node["shutdown"] for node in nodes if node["name"] == host), {})


@pytest.mark.long
@pytest.mark.parametrize("nodes, outages", [(1, ["only 1 voter", "group main stops"]), (2, ["only 1 voter"])])
def test_a_cluster_that_never_tolerates_the_loss_asks_for_confirmation(nodes, outages):
    with Lab(nodes=nodes) as lab:
        lab.wait_redundant()
        unconfirmed = lab.shell("n1", "node", "maintenance", "on", "n1", check=False)
        assert unconfirmed.returncode == 2 and "confirmation required" in unconfirmed.stderr
        answer = lab.run("exec", "n1", "curl", "-s", "--unix-socket", os.path.join(lab.dir, "n1", "run", "api.sock"), "-d", '{"on": true}',
                         "http://x/v1/nodes/n1/maintenance").stdout
        assert "accept_outage" in json.loads(answer)["hint"] and not in_maintenance(lab)
        for said in unconfirmed.stderr, answer, succeeds(maintain(lab, "on", "n1")):
            assert all(outage in said for outage in outages), said
        assert lab.primary() == lab.data_hosts[-1] and in_maintenance(lab) == {"n1"}


@pytest.mark.long
def test_the_script_updates_and_reboots_three_hosts_under_a_writer(tmp_path):
    with Lab() as lab:
        lab.wait_redundant()
        with lab.probe("update", interval_ms=50) as probe:
            probe.wait_writing()
            done, steps = update(lab, tmp_path, lab.data_hosts, {})
            assert done.returncode == 0 and steps == [(step, host) for host in lab.data_hosts for step in ("update", "reboot")]
            no_row_is_lost(lab, probe)
        assert not failovers(lab) and not in_maintenance(lab)


@pytest.mark.long
@pytest.mark.parametrize("step, steps_taken, why", [("update", 1, "updated, but not rebooted"), ("reboot", 2, "the cluster is not healthy")])
def test_the_script_stops_when_another_host_fails(tmp_path, step, steps_taken, why):
    with Lab() as lab:
        lab.wait_redundant()
        await_health(lab)
        with lab.probe("update", interval_ms=50) as probe:
            probe.wait_writing()
            primary = lab.primary()
            first, victim = (host for host in lab.data_hosts if host != primary)
            done, steps = update(lab, tmp_path, [first, primary, victim], {(step, first): victim}, timeout_s=60)
            assert done.returncode == 1 and f"stopped at {first}: " in done.stdout and why in done.stdout
            assert steps == [("update", first), ("reboot", first)][:steps_taken]
            no_row_is_lost(lab, probe)
        assert not in_maintenance(lab)
