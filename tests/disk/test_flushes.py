"""What a commit writes on real file systems, and what remains of it after a power cut (docs/adr/0119)."""
import contextlib
import itertools
import os
import pathlib
import subprocess
import threading

import pytest

from raftfiles import BLOCK, Application, Failed, batches, open_segments
from storenode import NEEDS_STORED, wait_for

pytestmark = [NEEDS_STORED, pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")]
COMMITS = 150  # too few for a snapshot
MKFS_OPTIONS = {"ext4": ["-E", "lazy_itable_init=0,lazy_journal_init=0", "-J", "size=4"]}


def run(*words):
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)


def make_image(directory, kind):
    run("truncate", "-s", "300M", directory / "image")
    run(f"mkfs.{kind}", "-q", *MKFS_OPTIONS.get(kind, []), directory / "image")
    return directory / "image"


@contextlib.contextmanager
def mounted(image, options="loop"):
    disk = image.with_suffix(".mount")
    disk.mkdir()
    run("mount", "-o", options, image, disk)
    try:
        yield disk
    finally:
        run("umount", "--lazy", disk)
        image.unlink()


def count_flushes(disk):
    device = disk.stat().st_dev
    return int(pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text(encoding="ascii").split()[15])


def zeros_after_the_log(directory):
    """Blocks that were only allocated count as a hole, unless they have been read."""
    segment = open_segments(directory / "store/raft")[0]
    with open(segment, "rb") as file:
        hole = os.lseek(file.fileno(), 0, os.SEEK_HOLE)
    return hole - batches(segment)[-1][1]


@pytest.mark.parametrize("kind", ["ext4", "xfs"])
def test_a_commit_takes_one_flush(tmp_path, kind):
    with mounted(make_image(tmp_path, kind)) as disk, Application(disk / "app") as app:
        app.create()
        before = count_flushes(disk)
        app.insert(COMMITS)
        assert COMMITS <= count_flushes(disk) - before < 1.2 * COMMITS


@pytest.mark.parametrize("kind, row_bytes", [("btrfs", 200), ("xfs", 600000)], ids=["copy-on-write", "large-commits"])
def test_no_zeros_are_written_where_they_save_nothing(tmp_path, kind, row_bytes):
    with mounted(make_image(tmp_path, kind)) as disk, Application(disk / "app") as app:
        app.create()
        app.insert(3, row_bytes)
        assert 0 <= zeros_after_the_log(disk / "app") < BLOCK


@pytest.mark.parametrize("kind, options", [("ext4", "loop"), ("xfs", "loop,nouuid")], ids=["ext4", "xfs"])
def test_a_power_cut_among_small_and_large_commits_loses_none(tmp_path, kind, options):
    acknowledged = []

    def write(app):
        with contextlib.suppress(Failed):
            for size in itertools.cycle([200] * 40 + [100000] + [200] * 40 + [700000]):
                app.insert(1, size)
                acknowledged.append(size)

    image, cut = make_image(tmp_path, kind), tmp_path / "cut"
    with mounted(image) as disk, Application(disk / "app") as app:
        app.create()
        writer = threading.Thread(target=write, args=(app,))
        writer.start()
        wait_for(lambda: len(acknowledged) > 300, "the commits")
        run("xfs_io", "-x", "-c", "shutdown", disk)
        writer.join()
        run("cp", "--sparse=always", image, cut)
    with mounted(cut, options) as disk, Application(disk / "app") as app:
        app.do("open")
        assert app.count() - len(acknowledged) in (0, 1)
