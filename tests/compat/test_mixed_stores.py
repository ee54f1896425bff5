"""Released and current stores replicate and elect each other in every mix, also after a downgrade."""

import time

import pytest

import released
from raftfiles import snapshot_index, snapshots
from storecluster import store_cluster
from storenode import STORED


@pytest.mark.long
@pytest.mark.seconds(3600)
@pytest.mark.parametrize("tls", [False, True])
@pytest.mark.parametrize("release", released.RELEASES, ids=str)
def test_each_node_leads_and_is_succeeded_in_every_mix(release, tls):
    old = [released.programs_of(release) / "mha-stored"]
    with store_cluster(3, tls) as cluster:
        for n in cluster.nodes[1:]:
            n.command = old
        a, b, c = cluster.form()
        for step, (n, command) in enumerate([(a, old), (b, [STORED]), (c, [STORED]), (a, [STORED])]):
            n.stop()
            n.command = command
            n.start()
            for leader in a, b, c:
                cluster.wait_same()
                cluster.lead(leader)
                leader.kill()
                cluster.write(f"step {step} without {leader.name}")
                leader.start()
        cluster.assert_recovers()
        assert [n.name for n in cluster.nodes if "this node: " in n.log_text()] == []


def newest_snapshot(n):
    return max(map(snapshot_index, snapshots(n.store / "raft")), default=0)


@pytest.mark.long
@pytest.mark.seconds(3600)
@pytest.mark.parametrize("leader", ["0.2.0", "current"])
def test_a_follower_accepts_entries_that_begin_before_its_snapshot(leader):
    """A leader of 0.2.0 goes back to its own snapshot when it cannot reach a follower."""
    with store_cluster(3, profile="default") as cluster:
        for n in cluster.nodes[:2]:
            n.command = [released.programs_of(released.THIRD) / "mha-stored" if leader == "0.2.0" else STORED]
        first, second, away = cluster.form()
        away.kill()
        while min(map(newest_snapshot, (first, second))) < 2000:  # each node has its own interval
            cluster.write(f"row {len(cluster.written)}")
        older, newer = sorted((first, second), key=newest_snapshot)
        cluster.lead(newer)
        away.start()
        cluster.write("after the snapshot")
        cluster.wait_same()
        assert newest_snapshot(away) == newest_snapshot(newer)
        away.kill()
        cluster.lead(older)
        time.sleep(1)  # many heartbeats fail
        away.start()
        cluster.assert_recovers()
