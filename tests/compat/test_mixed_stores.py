"""Released and current stores replicate and elect each other in every mix, also after a downgrade."""

import pytest

import released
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
