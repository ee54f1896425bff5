"""A running cluster of the released version is upgraded node by node while an application writes to PostgreSQL and to the store."""

import pytest

import released
from lab import wait_for
from rolling import SECONDS, Cluster
from storenode import BIN

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.mark.seconds(3600)
@pytest.mark.parametrize("release", released.RELEASES, ids=str)
def test_no_acknowledged_row_is_lost(release):
    new = BIN.resolve()
    old = released.programs_of(release)
    with released.lab_of(old, nodes=3, profile="default") as lab, lab.probe("upgrade") as probe:
        cluster = Cluster(lab, probe, old)
        cluster.settle()

        cluster.restart_with("n2", new)
        cluster.switch_over("n2")  # old to new
        wait_for("a leader of the new version", lambda: lab.status().get("leader") == "n2", SECONDS, 0.5)
        if release is released.FIRST:
            for command in ("vip add 10.77.0.110 replica:main", "group policy main replica_reads=on"):
                refused = lab.run("exec", "n2", str(new / "mha-shell"), "--node", lab.url("n2"), *command.split(), check=False)
                assert "until all nodes are upgraded" in refused.stderr
        lab.shell("n2", "-y", "group", "edit-config", "main", "--set", "work_mem=5MB")  # validated by both versions
        cluster.switch_over("n3")  # new to old
        cluster.fail_over("n2")  # only old nodes remain
        cluster.restart_with("n2", old)  # the upgrade can still be undone
        cluster.restart_with("n2", new)

        cluster.switch_over("n3")
        cluster.restart_with("n3", new)  # an old primary hands over as it stops
        cluster.fail_over("n1")  # only new nodes remain, and the old one rejoins
        cluster.fail_over("n2")  # one of each remains
        assert wait_for("the schema's version", cluster.schema) == release.schema

        cluster.restart_with("n1", new)
        wait_for("the last automatic migration", lambda: cluster.schema() == released.FIFTH.schema, SECONDS, 0.5)
        cluster.fail_over("n3")

        probe.stop()
        assert probe.report().overlaps("postgresql") == []
        assert probe.missing("store", lab.vip) == set()
        assert probe.missing("postgresql", lab.vip) == set()
        for host in lab.hosts:
            wait_for(host + " to have every row", lambda: probe.report().acked_ids("postgresql") <= cluster.rows_on(host), SECONDS, 0.5)
        print({target: len(probe.report().acks(target)) for target in probe.targets}, "rows were acknowledged")
