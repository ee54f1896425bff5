"""A store with damaged files opens with all its rows, or says that it is damaged and changes nothing until it is repaired."""
import collections
import itertools
import os
import random
import shutil
import subprocess
import zlib

import pytest

from raftfiles import BIN, BLOCK, Application, Failed, batches, closed_segments, downgrade, flip, open_segments, overwrite, snapshots, zero
from seed import SEED
from storenode import NEEDS_STORED, wait_for

pytestmark = NEEDS_STORED
ROWS = 500
SECTOR = 512
DAMAGED = "damaged"


@pytest.fixture(name="original", scope="module")
def crashed_store(tmp_path_factory):
    """Two snapshots, followed by two closed segments and an open one."""
    directory = tmp_path_factory.mktemp("original")
    raft = directory / "store/raft"

    def is_settled():
        last = int(closed_segments(raft)[-1].name[17:]) + sum(count for _, _, count in batches(open_segments(raft)[0]))
        return ([path.stat().st_size for path in open_segments(raft)] == [8 << 20] * 3
                and all(int.from_bytes(path.read_bytes()[:8], "little") == last for path in raft.glob("committed")))

    with Application(directory) as app:
        app.create()
        app.insert(ROWS - 50)
        wait_for(lambda: len(snapshots(raft)) == 2, "the second snapshot")
        for count in (20, 30):
            app.do("close")
            app.do("open")
            app.insert(count)
        wait_for(is_settled, "the spare segments and the commit index")
    return directory


def copy(original, target):
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cp", "-a", "--sparse=always", original, target], check=True)
    return target / "store/raft"


@pytest.fixture(name="raft")
def raft_directory(original, tmp_path):
    yield copy(original, tmp_path / "app")
    shutil.rmtree(tmp_path / "app")


def contents(raft):
    return {path.name: zlib.crc32(path.read_bytes()) for path in raft.iterdir() if path.name != "dqlite-lock"}


def outcome(raft):
    """DAMAGED, or the number of rows of a store that also takes a write and opens again."""
    before = contents(raft)
    with Application(raft.parents[1]) as app:
        try:
            app.do("open")
        except Failed as error:
            assert "the store is damaged" in str(error) and "mha_repair" in str(error)
            assert contents(raft) == before
            return DAMAGED
        app.insert(1)
        app.do("close")
        app.do("open")
        return app.count() - 1


def repaired(raft):
    before = contents(raft)
    with Application(raft.parents[1]) as app:
        report = app.do("check")
        assert "A repair keeps" in report and contents(raft) == before
        assert app.do("repair") == report and contents(raft.with_name("raft.damaged.1")) == before
        assert app.do("check") == ""
    return outcome(raft)


def meta(path):
    return path.with_suffix(".meta")


def covered_segment(raft):
    return [path for path in closed_segments(raft) if int(path.name[17:]) <= int(snapshots(raft)[-1].name.split("-")[2])][-1]


FILES = {
    "open segment": (lambda raft: open_segments(raft)[0], DAMAGED),
    "spare segment": (lambda raft: open_segments(raft)[1], ROWS),
    "newest closed segment": (lambda raft: closed_segments(raft)[-1], DAMAGED),
    "closed segment after the snapshot": (lambda raft: closed_segments(raft)[-2], DAMAGED),
    "closed segment before the snapshot": (covered_segment, ROWS),
    "newest snapshot": (lambda raft: snapshots(raft)[-1], ROWS),
    "newest snapshot's meta": (lambda raft: meta(snapshots(raft)[-1]), ROWS),
    "older snapshot": (lambda raft: snapshots(raft)[0], ROWS),
    "older snapshot's meta": (lambda raft: meta(snapshots(raft)[0]), ROWS),
    "metadata": (lambda raft: raft / "metadata1", ROWS),
    "commit index": (lambda raft: raft / "committed", ROWS),
}


def faults_of(path, rng):
    """In the header, at the end and at random places."""
    size = len(path.read_bytes().rstrip(b"\0")) or 3 * BLOCK
    offsets = {0, 8, 16, 20, 24, 33, size - 1, *(rng.randrange(size) for _ in range(10))}
    offsets = sorted(offset for offset in offsets if offset < path.stat().st_size)
    return ([(damage, offset) for damage in (flip, os.truncate) for offset in offsets]
            + [(zero, block * BLOCK) for block in sorted({offset // BLOCK for offset in offsets})] + [(os.unlink,)])


@pytest.mark.parametrize("kind", FILES)
@pytest.mark.parametrize("sample", [2, pytest.param(None, id="all", marks=pytest.mark.long)])
def test_sweep(original, raft, kind, sample):
    find, expected = FILES[kind]
    rng, counts = random.Random(f"{SEED} {kind}"), collections.Counter()
    faults = faults_of(find(raft), rng)
    for damage, *where in rng.sample(faults, sample or len(faults)):
        path = find(copy(original, raft.parents[1]))
        before = path.read_bytes()
        damage(path, *where)
        if path.exists() and path.read_bytes() == before:
            continue
        assert outcome(raft) == expected, f"{damage.__name__} {path.name} {where}"
        if expected == DAMAGED:
            assert 350 < repaired(raft) < ROWS
        counts[damage.__name__] += 1
    print(f"\n{kind}: {expected} after {dict(counts)}")


@pytest.mark.parametrize("damage", ["id", "empty", "missing"])
def test_a_repair_replaces_a_damaged_identity_and_keeps_all_rows(raft, damage):
    path = raft.with_name("node.json")
    if damage == "id":
        text = bytearray(path.read_bytes())
        text[text.index(b'"id"') + 12] ^= 1
        path.write_bytes(text)
    elif damage == "empty":
        path.write_text("")
    else:
        path.unlink()
    assert outcome(raft) == DAMAGED
    assert repaired(raft) == ROWS


def test_a_torn_write_is_dropped(raft):
    path = open_segments(raft)[0]
    start, end, _ = batches(path)[-1]
    overwrite(path, end, path.read_bytes()[start:end][:100])
    overwrite(open_segments(raft)[1], BLOCK, b"y" * BLOCK)
    assert outcome(raft) == ROWS


@pytest.mark.parametrize("lost", [slice(1), slice(1, None), slice(3, 4), slice(-1, None)], ids=["first", "all but the first", "middle", "last"])
@pytest.mark.parametrize("is_committed", [False, True], ids=["torn", "committed"])
def test_a_write_that_lacks_sectors_is_damage_only_if_it_was_committed(raft, lost, is_committed):
    """A write replaces zeros on the disk, so a power cut can leave any of its sectors."""
    path = open_segments(raft)[0]
    start, end, _ = batches(path)[-1]
    write = path.read_bytes()[start:end]
    if not is_committed:
        start, end = end, end + len(write)
        overwrite(path, start, write)
    bounds = [start, *range(start // SECTOR * SECTOR + SECTOR, end, SECTOR), end]
    sectors = [(left, right) for left, right in itertools.pairwise(bounds) if any(write[left - start:right - start])]
    for left, right in sectors[lost]:
        overwrite(path, left, bytes(right - left))
    assert outcome(raft) == (DAMAGED if is_committed else ROWS)


@pytest.mark.parametrize("lost, rows", [("last write", 1), ("newest segment", 30)], ids=["last write", "newest segment"])
def test_without_the_commit_index_lost_commits_leave_an_older_store(raft, lost, rows):
    """docs/limits.md#undetected-damage-to-the-store"""
    path = open_segments(raft)[0]
    (raft / "committed").unlink()
    if lost == "last write":
        flip(path, batches(path)[-1][0] + 100)
    else:
        path.unlink()
    assert outcome(raft) == ROWS - rows


@pytest.mark.parametrize("damage", [flip, os.truncate])
def test_damage_before_the_last_write_is_found_without_the_commit_index(raft, damage):
    downgrade(raft)
    path = open_segments(raft)[0]
    damage(path, batches(path)[-5][0] + 100)
    assert outcome(raft) == DAMAGED
    assert repaired(raft) == ROWS - 5


def test_an_open_segment_does_not_take_the_place_of_a_lost_one(raft):
    (raft / "committed").unlink(missing_ok=True)
    closed_segments(raft)[-1].unlink()
    assert outcome(raft) == DAMAGED


def test_a_bad_snapshot_is_kept_and_logged(raft, capfd):
    path = snapshots(raft)[-1]
    flip(path, 5000)
    assert outcome(raft) == ROWS
    assert (raft / f"damaged-{path.name}").exists() and f"{path.name} is damaged" in capfd.readouterr().err


@pytest.mark.long
def test_the_log_reaches_back_to_the_older_snapshot(tmp_path):
    """With much data, snapshots are further apart than the entries that Raft keeps for slow followers."""
    raft = tmp_path / "store/raft"
    with Application(tmp_path) as app:
        app.create()
        app.insert(6, 1 << 20)
        while len(snapshots(raft)) < 2:
            app.insert(100)
            rows = app.count()
            app.do("close")
            app.do("open")
    flip(snapshots(raft)[-1], 5000)
    assert outcome(raft) == rows


def test_without_a_good_snapshot_nothing_is_repaired(raft):
    closed_segments(raft)[0].unlink()
    for path in snapshots(raft):
        flip(path, 5000)
    assert outcome(raft) == DAMAGED
    with pytest.raises(Failed, match="restore the store from a backup"):
        repaired(raft)


def test_a_file_that_cannot_be_read_is_not_damage(raft):
    (raft / "open-99").mkdir()
    with Application(raft.parents[1]) as app, pytest.raises(Failed, match="^cannot read .*open-99: Is a directory"):
        app.do("open")


def test_a_crash_during_a_truncation_leaves_a_segment_twice(raft):
    path = closed_segments(raft)[-2]
    longer = raft / f"{path.name[:17]}{int(path.name[17:]) + 1:016}"
    start, end, _ = batches(path)[0]
    longer.write_bytes(path.read_bytes() + path.read_bytes()[start:end])
    assert outcome(raft) == ROWS and not longer.exists()


def test_a_crash_during_the_installation_of_a_snapshot_leaves_the_old_log(raft):
    covered = covered_segment(raft)
    for path in [raft / "committed", open_segments(raft)[0], *(path for path in closed_segments(raft) if path > covered)]:
        path.unlink(missing_ok=True)
    start, _, count = batches(covered)[-1]
    os.truncate(covered, start)
    covered.rename(raft / f"{covered.name[:17]}{int(covered.name[17:]) - count:016}")
    assert outcome(raft) in range(350, 400)


def leave_open(raft, path):
    """As version 0.1 does after a failed rename."""
    downgrade(raft)
    for later in open_segments(raft):
        later.rename(raft / f"open-1{later.name[5:]}")
    path.rename(raft / "open-2")


@pytest.mark.parametrize("is_cut", [True, False])
def test_a_stale_segment_of_the_previous_release_fills_its_gap(raft, is_cut):
    leave_open(raft, closed_segments(raft)[-2])
    if not is_cut:
        os.truncate(raft / "open-2", 8 << 20)
    assert outcome(raft) == ROWS


def test_a_stale_segment_without_a_gap_is_reported_and_the_repair_keeps_all_rows(raft):
    path = covered_segment(raft)
    for older in closed_segments(raft):
        if older < path:
            older.unlink()
    leave_open(raft, path)
    os.utime(raft / "open-2", (1, 1))
    assert outcome(raft) == DAMAGED
    assert repaired(raft) == ROWS


def mhad_repair(directory, *options):
    done = subprocess.run([BIN / "mhad", "repair", "--directory", directory, *options], capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def test_the_repair_command_keeps_a_linked_directory_in_its_place(raft):
    directory = raft.parents[1]
    (directory / "disk").mkdir()
    target = raft.rename(directory / "disk/log")
    raft.symlink_to(target)
    own = target.with_name("raft.copy")
    own.mkdir()
    path = open_segments(raft)[0]
    flip(path, batches(path)[-5][0] + 100)
    before = contents(raft)
    code, said = mhad_repair(directory, "--apply")
    assert code == 0, said
    assert own.exists() and raft.resolve() == target and contents(target.with_name("raft.damaged.1")) == before
    assert outcome(raft) == ROWS - 5


def test_the_repair_command(raft):
    directory, path = raft.parents[1], open_segments(raft)[0]
    assert mhad_repair(directory, "--apply") == (0, f"{raft} needs no repair.\n")
    flip(path, batches(path)[-5][0] + 100)
    before = contents(raft)
    code, said = mhad_repair(directory)
    assert code == 5 and "at least 5." in said and path.name in said and contents(raft) == before
    assert mhad_repair(directory, "--apply")[0] == 0 and contents(raft.with_name("raft.damaged.1")) == before
    with Application(directory) as app:
        app.do("open")
        assert app.count() == ROWS - 5
        assert "is in use" in mhad_repair(directory, "--apply")[1]
    assert mhad_repair(raft) == (1, f"mhad: {raft} contains no store: store/node.json is missing\n")
