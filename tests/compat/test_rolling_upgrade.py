"""A running cluster of the previous release is upgraded node by node while an application writes to PostgreSQL and to the store."""

import pytest

import released
from lab import wait_for
from rolling import SECONDS, Cluster
from storenode import BIN
from updating import failovers, no_row_is_lost, update

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.mark.seconds(3600)
def test_no_acknowledged_row_is_lost():
    new = BIN.resolve()
    old = released.programs_of(released.PREVIOUS)
    with released.lab_of(old, nodes=3, profile="default") as lab, lab.probe("upgrade") as probe:
        cluster = Cluster(lab, probe, old)
        cluster.settle()

        cluster.restart_with("n2", new)
        cluster.switch_over("n2")  # old to new
        wait_for("a leader of the new version", lambda: lab.status().get("leader") == "n2", SECONDS, 0.5)
        lab.shell("n2", "-y", "group", "edit-config", "main", "--set", "work_mem=5MB")  # validated by both versions
        cluster.switch_over("n3")  # new to old
        cluster.fail_over("n2")  # only old nodes remain
        cluster.restart_with("n2", old)  # the upgrade can still be undone
        cluster.restart_with("n2", new)

        cluster.switch_over("n3")
        cluster.restart_with("n3", new)  # an old primary hands over as it stops
        cluster.fail_over("n1")  # only new nodes remain, and the old one rejoins
        cluster.fail_over("n2")  # one of each remains

        cluster.restart_with("n1", new)
        cluster.fail_over("n3")
        assert wait_for("the schema's version", cluster.schema) == released.PREVIOUS.schema

        cluster.assert_nothing_is_lost()


@pytest.mark.seconds(3600)
def test_the_runbooks_script_begins_under_the_old_leader(tmp_path):
    with released.lab_of(released.programs_of(released.PREVIOUS)) as lab:
        leader = lab.wait_primary_leads()["leader"]
        one, other = (host for host in lab.data_hosts if host != leader)
        released.install_programs(lab, BIN)
        lab.shell(one, "-y", "node", "maintenance", "on", one)
        refused = lab.shell(other, "-y", "node", "maintenance", "on", other, check=False)
        assert refused.returncode == 5 and one + " is in maintenance" in refused.stderr
        lab.shell(one, "node", "maintenance", "off", one)
        with lab.probe("upgrade", interval_ms=50) as probe:
            probe.wait_writing()
            done, steps = update(lab, tmp_path, [one, other, leader], {})
            assert done.returncode == 0 and len(steps) == 6
            no_row_is_lost(lab, probe)
        assert not failovers(lab) and '"shutdown"' in lab.shell(one, "-f", "json", "node", "list").stdout


@pytest.mark.seconds(3600)
def test_an_old_leader_without_a_group_is_said_to_stay():
    with released.lab_of(released.programs_of(released.PREVIOUS), engine="none") as lab:
        released.install_programs(lab, BIN)
        lab.shell("n1", "cluster", "check", "--wait")
        leader = lab.status()["leader"]
        assert "hands over only when mhad stops" in lab.shell(leader, "-y", "node", "maintenance", "on", leader).stderr
