"""Servers that run, keep their sessions, and do not work."""

import os

import pytest

from lab import Lab, wait_for

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module", name="lab")
def three_nodes():
    with Lab(nodes=3) as lab:
        yield lab


def test_a_primary_whose_disk_hangs_is_replaced_and_comes_back(lab):
    lab.wait_redundant()
    old = lab.wait_primary()
    probe = os.path.join(lab.dir, old, "pg", "data", "mha.disk")
    wait_for("the probe's file", lambda: os.path.exists(probe), every=0.2)
    with lab.probe("disk", targets=("postgresql",)) as writer:
        writer.wait_writing()
        os.remove(probe)
        os.mkfifo(probe)  # opening it for writing blocks, as a write to a frozen disk does
        os.chown(probe, os.stat(os.path.dirname(probe)).st_uid, -1)
        lab.wait_primary(not_this=old)
        writer.wait_writing(rows=100)
        writer.stop()
        assert writer.missing("postgresql", lab.primary()) == set()
    reader = os.open(probe, os.O_RDONLY | os.O_NONBLOCK) if os.path.exists(probe) else None
    if reader is not None:
        os.remove(probe)
        os.close(reader)
    lab.wait_redundant()
