"""PostgreSQL's disk fills up under the primary."""

import os

import pytest

from faults import CONNECTIONS, broken_promises
from lab import Lab
from verdictwatch import VerdictWatch
from volume import Volume

pytestmark = [pytest.mark.lab, pytest.mark.long]


@pytest.fixture(name="disk")
def small_disk_under_postgresql():
    with Lab(nodes=3, profile="default") as lab:
        lab.crash("n1")
        volume = Volume(os.path.join(lab.dir, "n1", "pg"), "640M")
        try:
            lab.start("n1")
            lab.hand_over("n1")
            yield lab, volume
        finally:
            lab.crash("n1")
            volume.remove()


def test_a_full_disk_under_the_primary_is_a_failover_and_room_brings_it_back(disk):
    lab, volume = disk
    with lab.probe("full", targets=("postgresql",), connections=CONNECTIONS) as probe, VerdictWatch(lab) as verdicts:
        probe.wait_writing()
        volume.eat()
        lab.wait_primary(not_this="n1")
        probe.wait_writing()
        volume.clear()
        lab.hand_over("n1")
        probe.wait_writing()
        assert broken_promises(lab, probe, verdicts) == []
