"""Hosts with disks of their own: a power cut loses what was not synced, and a disk can be full."""

import errno
import os
import pathlib
import subprocess

import pytest

from chaos import BLACKOUT, full_disk, one
from faults import CONNECTIONS, trial
from lab import Lab

pytestmark = pytest.mark.lab

FAULTS = [one("primary", "power", 2), BLACKOUT] + [full_disk(role, 12, cut) for role in ("primary", "replica") for cut in (False, True)]


@pytest.fixture(scope="module", name="single")
def one_node():
    with Lab(nodes=1, engine="none", disks=True) as lab:
        yield lab
    assert lab.dir not in subprocess.check_output(["losetup", "--list"], text=True)


@pytest.fixture(scope="module", name="lab")
def three_nodes():
    with Lab(nodes=3, profile="default", disks=True) as lab:
        yield lab


def test_a_power_cut_loses_unsynced_data_and_no_commit(single):
    single.store_sql("CREATE TABLE t (v INTEGER); INSERT INTO t VALUES (7)")
    path = pathlib.Path(single.dir, "n1/state/file")
    with open(path, "wb", buffering=0) as file:
        file.write(b"synced")
        os.fsync(file.fileno())
        file.write(b" and more")
    single.crash("n1")
    assert path.read_bytes() == b"synced"
    single.start("n1")
    single.wait_redundant()
    assert single.store_sql("SELECT v FROM t", "n1") == "7"


def test_a_disk_is_filled_and_freed(single):
    path = pathlib.Path(single.dir, "n1/state/large")
    single.crash("n1")
    single.run("disk", "n1", "fill")
    with pytest.raises(OSError) as error:
        path.write_bytes(bytes(1 << 20))
    assert error.value.errno == errno.ENOSPC
    single.run("disk", "n1", "free")
    path.write_bytes(bytes(1 << 20))
    single.start("n1")


@pytest.mark.parametrize("command", [("crash", "n1"), ("disk", "n1", "fill")])
def test_another_file_system_is_left_alone(single, command):
    path = os.path.join(single.dir, "n1/disk")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1M", "other", path], check=True)
    try:
        done = subprocess.run(single.command(*command), capture_output=True, text=True, check=False)
        assert done.returncode == 1 and "disk.img is not mounted" in done.stderr
        assert os.listdir(path) == []
    finally:
        subprocess.run(["umount", path], check=True)


@pytest.mark.long
@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.name)
def test_three_nodes_survive(lab, fault):
    assert trial(lab, fault, CONNECTIONS, switch_back=True, check_verdict=True).violations == []
