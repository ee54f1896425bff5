"""The sweep of I/O faults (iosweep.py): a seeded sample by default, and all of it as long tests."""
import functools
import pathlib
import shutil
import tempfile

import pytest

from injector import Injector
from iosweep import WORKLOADS, Sweep
from lab import Lab
from storenode import BIN

pytestmark = pytest.mark.skipif(not all(w.PROGRAM.exists() for w in WORKLOADS.values()), reason="the sweep's programs are not built (MHA_BIN)")

ROTATION = "rename<.*uvFinalize"


@functools.cache
def sweep_of(name):
    return Sweep(WORKLOADS[name])


def assert_survives(sweep, faults, share_reached):
    """Some operations occur only with a certain timing."""
    counts = sweep.run(faults)
    assert counts["failed"] == 0
    assert counts["passed"] > share_reached * len(faults)


@pytest.mark.parametrize("name, patterns", [
    ("embedded", [ROTATION, "sync_write<uvWriterThread", "write<.*uvSnapshotPut",
                  "unlink<.*uvSegmentKeepTrailing", "^backup sync<", "^restore rename<", "^crash read<", "^first_open mkdir<"]),
    ("cluster", [ROTATION, "^install write<.*uvSnapshotPut", "uvSnapshotGet", "^backup "]),
], ids=list(WORKLOADS))
def test_the_workload_reaches_every_kind_of_operation(name, patterns):
    assert [pattern for pattern in patterns if not sweep_of(name).faults(pattern)] == []


@pytest.mark.parametrize("name, count", [("embedded", 50), ("cluster", 7)])
def test_a_sample_of_faults_loses_no_row(name, count):
    sweep = sweep_of(name)
    assert_survives(sweep, sweep.faults()[:count] + sweep.faults(ROTATION + ".* ENOSPC once")[:1], 0.25)


@pytest.mark.parametrize("name, pattern", [
    ("embedded", "^reopen scandir<UvList<uvLoad.* EIO once"),
    ("embedded", "^first_open sync_write<uvWriterThread.* ENOSPC lasting"),
    ("cluster", "^init rename<.*node_init_end.* EIO once"),
], ids=["open", "schema-change", "init"])
def test_a_failed_step_can_be_repeated(name, pattern):
    assert_survives(sweep_of(name), sweep_of(name).faults(pattern), 0.5)


@pytest.mark.lab
@pytest.mark.long
@pytest.mark.parametrize("pattern", ["rename<save_file.*node_init_end.* EIO once", "sync_write<uvWriterThread.* ENOSPC lasting"],
                         ids=["identity", "schema"])
def test_cluster_init_resumes_after_a_disk_error(pattern, monkeypatch):
    """The lab repeats `cluster init` until it succeeds."""
    fault = Sweep(WORKLOADS["cluster"], ["init"]).faults(pattern)[0]
    with tempfile.TemporaryDirectory() as directory:
        programs = pathlib.Path(shutil.copytree(BIN, directory, dirs_exist_ok=True))
        shutil.copy(WORKLOADS["cluster"].PROGRAM, programs / "mha-stored")
        lab = Lab(nodes=1, engine="none", programs=directory)
        injector = Injector(lab.dir + "/n1/state", programs / "plan")
        shutil.chown(programs / "plan", "mha")
        injector.arm(fault)
        for name, value in injector.env.items():
            monkeypatch.setenv(name, value)
        with lab:
            assert injector.has_struck()
            assert lab.store_sql("SELECT 1") == "1"


@pytest.mark.long
@pytest.mark.seconds(1800)
@pytest.mark.parametrize("duration", ["once", "lasting"])
@pytest.mark.parametrize("name", WORKLOADS)
@pytest.mark.topic("sweep")
def test_no_fault_loses_a_row(name, duration):
    sweep = sweep_of(name)
    assert_survives(sweep, sweep.faults(f" {duration}$"), 0.9)
