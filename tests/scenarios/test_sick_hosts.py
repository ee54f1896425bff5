"""A fault of the primary's disk is a failover. A pause that all hosts share is not."""

import contextlib
import os
import time

from disturbances import stunned
from faults import CONNECTIONS, broken_promises
from scenario import scenario
from stall import stallable
from verdictwatch import VerdictWatch
from volume import Volume


@contextlib.contextmanager
def promises_kept(group, name):
    with group.probe(name, targets=("postgresql",), connections=CONNECTIONS) as probe, VerdictWatch(group) as verdicts:
        probe.wait_writing()
        yield probe
        assert broken_promises(group, probe, verdicts) == []


@scenario(layouts=["three"], profile="default")
def test_after_a_pause_of_all_hosts_the_same_primary_continues(group):
    before = group.group()
    for hosts in ([*group.replicas, group.first], [group.first, *group.replicas]):
        with promises_kept(group, "paused-" + hosts[0]) as probe:
            with contextlib.ExitStack() as thaw_in_order:
                for host in reversed(hosts):
                    thaw_in_order.callback(time.sleep, 0.8)
                    thaw_in_order.enter_context(stunned(group, [host]))
                time.sleep(3 * group.lease_s)
            probe.wait_writing()
            after = group.group(group.wait_redundant())
            assert (after["primary"], after["epoch"]) == (before["primary"], before["epoch"])


@scenario(layouts=["three"], profile="default", spoils=True)
def test_a_stall_of_the_primarys_disk_alone_is_a_failover(group):
    with stallable(group, "8G") as disks, promises_kept(group, "alone") as probe:
        old = group.group(group.wait_redundant())["primary"]
        with disks.stalled([old], 90) as stall:
            group.away.add(old)
            group.wait_primary(not_this=old)
            probe.wait_writing()
            assert stall.poll() is None
        group.away.discard(old)
        group.wait_redundant()


@scenario(layouts=["three"], profile="default", spoils=True)
def test_a_full_disk_under_the_primary_is_a_failover_and_free_space_brings_it_back(group):
    host = group.replicas[0]
    group.crash(host)
    volume = Volume(os.path.dirname(group.data_dir(host)), group.pick(postgresql="640M", real_gauss="3G", mysql="1G"))
    group.cleanup.callback(volume.remove)
    group.cleanup.callback(group.crash, host)
    group.start(host)
    group.hand_over(host)
    with promises_kept(group, "full") as probe:
        volume.eat()
        group.wait_primary(not_this=host)
        probe.wait_writing()
        volume.clear()
        group.hand_over(host)
        probe.wait_writing()
