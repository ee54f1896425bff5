"""Releases before the previous one: a stopped cluster is upgraded in one step, and a node that still runs one is named and ignored."""

import pathlib
import shutil
import time

import pytest

import contents
import released
from lab import Lab, wait_for
from rolling import SECONDS, Cluster, boot_upgraded
from storenode import BIN
from verification import shell

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.seconds(3600)]


def upgrade_step(host):
    return f"{host} runs a release older than 0.5.0 and is ignored: install 0.5.0 or later on it and restart mhad"


def status_text(lab, host):
    done = contents.shell(lab, "cluster", "status", host=host, check=False)
    return " ".join((done.stdout + done.stderr).split())


def wait_named(lab, old, hosts):
    """In the status and the log of each of these hosts."""
    for host in hosts:
        wait_for(f"{host} to name {old}", lambda: upgrade_step(old) in status_text(lab, host), SECONDS, 0.5)
        wait_for(f"{host} to log it", lambda: upgrade_step(old) in pathlib.Path(lab.dir, host, "log/mhad.log").read_text())


def replace_programs(cluster, host, programs):
    """Unlike restart_with(), it does not wait for a redundant cluster."""
    released.stop(cluster.lab, host)
    cluster.programs[host] = programs
    cluster.start(host)


def wait_served_without(cluster, old):
    """The other two nodes lead, replicate and take writes, while the old node keeps running."""
    def is_served():
        status = lab.status_from(others[0]) or {}
        instances = [i for i in lab.group(status).get("instances", []) if i["node"] != old]
        return (status.get("leader") in others and lab.group(status).get("state") == "steady" and lab.group(status)["primary"] in others
                and all(i["state"] == "running" for i in instances) and any(i["sync"] for i in instances))

    lab = cluster.lab
    others = [host for host in lab.hosts if host != old]
    wait_for("the upgraded nodes to serve", is_served, SECONDS, 0.5)
    cluster.probe.wait_writing(seconds=SECONDS)
    wait_named(lab, old, others)
    assert lab.pids(old, "mhad")


def assert_healthy_after_the_upgrade_of(cluster, old):
    lab = cluster.lab
    cluster.restart_with(old, BIN.resolve())
    wait_for("a healthy cluster", lambda: lab.status()["health"]["status"] == "ok", SECONDS, 0.5)
    assert upgrade_step(old) not in status_text(lab, old)
    cluster.switch_over(old)
    cluster.assert_nothing_is_lost()


def test_a_follower_of_0_4_is_named_and_harms_nothing():
    with Lab(nodes=3) as lab, lab.probe("follower") as probe:
        cluster = Cluster(lab, probe, BIN.resolve())
        cluster.switch_over("n1")
        epoch = lab.group()["epoch"]
        replace_programs(cluster, "n3", released.programs_of(released.FIFTH))
        wait_served_without(cluster, "n3")
        assert (lab.group(lab.status_from("n1"))["primary"], lab.group(lab.status_from("n1"))["epoch"]) == ("n1", epoch)

        assert lab.shell("n1", "-y", "group", "switchover", "main", "--to", "n3", check=False).returncode != 0
        lab.shell("n1", "-y", "group", "switchover", "main", "--to", "n2", timeout=SECONDS)
        wait_served_without(cluster, "n3")

        lab.crash("n2")  # the old node can now win an election
        time.sleep(5 * lab.lease_s)
        cluster.start("n2")
        wait_served_without(cluster, "n3")
        assert_healthy_after_the_upgrade_of(cluster, "n3")
        *earlier, last = [node for node, *_ in probe.report().reigns("postgresql")]
        assert last == "n3" and last not in earlier


def synchronous_replicas(lab, host):
    return [i["node"] for i in lab.group(lab.status_from(host) or {}).get("instances", []) if i["sync"]]


@pytest.mark.parametrize("is_degraded", [False, True], ids=["synchronous", "degraded"])
def test_a_leader_and_primary_of_0_4_is_named_and_harms_nothing(is_degraded):
    """An operator upgrades node by node and skips 0.5.0. If the old leader has continued asynchronously, only its node may have the last commits."""
    old, new = released.programs_of(released.FIFTH), BIN.resolve()
    with released.lab_of(old, nodes=3) as lab, lab.probe("leader") as probe:
        cluster = Cluster(lab, probe, old)
        cluster.switch_over("n1")
        lab.wait_primary_leads()
        if not is_degraded:  # otherwise the old leader may give up on n2 before it loses the leadership
            lab.shell("n1", "-y", "group", "policy", "main", "on_standby_loss=block")
        released.install_programs(lab, new)
        listed = lab.run("exec", "n1", str(new / "mha-shell"), "--node", f"unix:{lab.dir}/n1/run/api.sock", "node", "list").stdout
        assert "the leader runs a release older than 0.5.0: upgrade node by node to 0.5.0 first" in " ".join(listed.split())

        replace_programs(cluster, "n3", new)
        for host in "n1", "n2":
            wait_named(lab, host, ["n3"])
        wait_for("n2 to be the only synchronous replica", lambda: synchronous_replicas(lab, "n1") == ["n2"], SECONDS, 0.5)
        if is_degraded:
            lab.shell("n1", "-y", "group", "tag", "main", "n2", "nosync=yes")
            wait_for("no synchronous replica", lambda: synchronous_replicas(lab, "n1") == [], SECONDS, 0.5)
        probe.wait_writing(seconds=SECONDS)  # the old majority goes on
        assert lab.group(lab.status_from("n1"))["primary"] == "n1"

        released.stop(lab, "n2")
        time.sleep(3 * lab.lease_s)  # the old leader's lease expires, so it decides nothing more
        cluster.programs["n2"] = new
        cluster.start("n2")
        wait_for("an upgraded leader", lambda: (lab.status_from("n2") or {}).get("leader") in ("n2", "n3"), SECONDS, 0.5)
        wait_named(lab, "n1", ["n2", "n3"])
        if is_degraded:
            wait_for("the failover to be refused", lambda: "no replica can take over" in status_text(lab, "n2"), SECONDS, 0.5)
            assert lab.group(lab.status_from("n2"))["primary"] == "n1"
            lab.shell("n2", "-y", "group", "tag", "main", "n2", "nosync=no")
        else:
            wait_served_without(cluster, "n1")
        assert_healthy_after_the_upgrade_of(cluster, "n1")


@pytest.mark.parametrize("release", [released.THIRD, released.FOURTH, released.FIFTH], ids=lambda release: release.directory)
def test_a_stopped_cluster_keeps_its_rows_plans_and_clients(release):
    with released.lab_of(released.programs_of(release), nodes=2, arbiter=True) as lab:
        old_ca = shutil.copy(f"{lab.dir}/n1/state/tls/ca.pem", lab.dir)
        with lab.probe("stopped") as probe:
            cluster = Cluster(lab, probe, BIN.resolve())
            probe.wait_writing()
            shell(lab, "-y", "group", "restart", "main", "--at", "+8h")
            shell(lab, "group", "verify", "main", "--at", "+9h")
            before = lab.group()
            assert before["planned"] and before["verify"]["scheduled_at"]
            for host in reversed(lab.hosts):
                released.stop(lab, host)

            boot_upgraded(lab, *lab.hosts)
            cluster.settle()
            after = lab.group()
            assert (after["planned"], after["verify"]["scheduled_at"]) == (before["planned"], before["verify"]["scheduled_at"])
            assert wait_for("the schema's version", cluster.schema) == 13
            released.wait_undated(lab)
            for port, database in (lab.env["LAB_DB_PORT"], "postgres"), (lab.env["LAB_SQL_PORT"], "config"):
                assert lab.psql(lab.vip, "SELECT 1", f"{database} sslmode=verify-full sslrootcert={old_ca}", port) == "1"
            cluster.fail_over(lab.primary())
            cluster.assert_nothing_is_lost()
