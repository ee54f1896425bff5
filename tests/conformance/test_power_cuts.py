"""What another program has written is on the disk once mha-dbd reports that the instance has its data."""

import contextlib
import os
import pathlib
import shutil
import subprocess

import pytest

from dbd import CREATE, FAST, REBUILD, START, STOP

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a disk")
MOVE_WAL = "mv $MHA_DATA_DIR/pg_wal {0}/wal/ && ln -s {0}/wal/pg_wal $MHA_DATA_DIR"
DISPENSABLE = ("pg_stat/*.stat", "ib_buffer_pool", "performance_schema/*.sdi")  # the servers never flush these


def run(*words):
    subprocess.run(words, check=True)


def list_files(disks):
    paths = [path for disk in disks for path in disk.rglob("*") if not any(map(path.match, DISPENSABLE))]
    return {path for path in paths if path.is_file() and path.stat().st_size > 0}


@contextlib.contextmanager
def power_cut_afterwards(n, *names):
    """Mounts a disk on each of these directories of the node. No file may be lost or emptied by the cut."""
    disks = [pathlib.Path(n.dir, name) for name in names]
    for disk in disks:
        disk.mkdir(exist_ok=True)
        run("truncate", "-s", "512M", f"{disk}.img")
        run("mkfs.xfs", "-q", f"{disk}.img")
    with contextlib.ExitStack() as mounts:
        for disk in disks:
            run("mount", "-o", "loop", f"{disk}.img", disk)
            mounts.callback(run, "umount", "-l", disk)
            disk.chmod(0o700)
            shutil.chown(disk, n.instance["os_user"])
        yield
        written = list_files(disks)
        for disk in disks:
            run("xfs_io", "-x", "-c", "shutdown", disk)
        n.end()
        for disk in disks:  # a copy, because the mount namespace of another test may keep the old file system alive
            run("umount", "-l", disk)
            run("cp", "--sparse=always", f"{disk}.img", f"{disk}.cut")
            run("mount", "-o", "loop,nouuid", f"{disk}.cut", disk)
        assert written
        assert sorted(map(str, written - list_files(disks))) == []


def stopped_database(user, n):
    n.do(CREATE)
    n.promote(1)
    user.write(n)
    n.do(STOP, mode=FAST)
    n.do(START)
    n.do(STOP, mode=FAST)  # MariaDB's primary was killed, and needs its log to start again
    for path in [*pathlib.Path(n.data).glob("mha.*"), *pathlib.Path(n.data).glob("binlog.*"), *pathlib.Path(n.data).glob("standby.signal")]:
        path.unlink()
    return n.data


@pytest.mark.parametrize("user", ["postgresql"], indirect=True)
def test_the_files_of_a_bootstrap_command_survive(user, node):
    source = stopped_database(user, node(1))
    move_wal = MOVE_WAL.format(node(1).dir + "/../n2")
    n = node(2, lines=[f"bootstrap: {{command: 'cp -a {source}/. $MHA_DATA_DIR && {move_wal}'}}"])
    with power_cut_afterwards(n, "data", "wal"):
        n.do(CREATE)


@pytest.mark.parametrize("user", ["postgresql"], indirect=True)
def test_the_files_of_a_clone_command_survive(user, node):
    p = node(1)
    p.do(CREATE)
    p.promote(1)
    copy = f"$MHA_BIN_DIR/pg_basebackup --no-sync -D $MHA_DATA_DIR -h 127.0.0.1 -p {p.port} -U replicator -c fast"
    n = node(2, lines=[f"clone: {{command: '{copy} && {MOVE_WAL.format(p.dir + '/../n2')}'}}"])
    with power_cut_afterwards(n, "data", "wal"):
        n.do(REBUILD, epoch=1, **p.peer())
        assert "clone command" not in n.log()


@pytest.mark.parametrize("user", ["postgresql", "mariadb", "mysql", "opengauss"], indirect=True)
def test_a_database_that_was_copied_for_its_adoption_survives(user, node):
    source = stopped_database(user, node(1))
    logs = pathlib.Path(node(1).dir).with_name("n2") / "logs"
    is_mysql = user.engine in ("mariadb", "mysql")
    n = node(2, settings=node(1).instance["settings"] + [f"log_bin={logs}/binlog"] * is_mysql)
    with power_cut_afterwards(n, "data", "logs"):
        run("cp", "-a", source + "/.", n.data)
        run("cp", "-a", source + ("/ibdata1" if is_mysql else "/PG_VERSION"), logs / "binlog.earlier")
        if not is_mysql:
            pathlib.Path(n.data, "log").symlink_to(logs)
        n.do(CREATE)
