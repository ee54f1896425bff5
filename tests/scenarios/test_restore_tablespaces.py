"""Backups of databases that have files outside their data directory."""

import os
import pathlib
import shutil
import subprocess

from backups import WAIT_S, init, instant, listing, refused, restore
from lab import MYSQL, REPO, wait_for
from scenario import NO_BACKUPS, scenario
from verification import shell


def mount_disks(group):
    """Each host gets a disk of its own at the returned path."""
    mount = pathlib.Path(group.dir, "mnt")
    mount.mkdir()
    for host in group.data_hosts:
        group.crash(host)
    for host in group.data_hosts:
        make_location(group, host, "old")
        make_location(group, host, "new")
        subprocess.run(["unshare", "-m", "sh", "-c", 'mount --bind "$1/disk-$2" "$1/mnt" && "$3" --dir "$1" start "$2"', "sh", group.dir, host,
                        os.path.join(REPO, "contrib/lab")], check=True)
        group.away.discard(host)
    group.wait_writable(WAIT_S)
    group.wait_redundant(WAIT_S)
    return mount


def make_location(group, host, name):
    path = pathlib.Path(group.dir, "disk-" + host, name)
    path.mkdir(0o700, parents=True)
    shutil.chown(path, "postgres")


def assert_rows(group, sql, rows):
    for host in group.data_hosts:
        wait_for("the rows on " + host, lambda host=host: group.admin_sql(host, sql, check=False).split() == rows, every=0.5)


@scenario(layouts=("arbiter",), empty={**NO_BACKUPS, tuple(MYSQL): "a table with DATA DIRECTORY has no location of this kind"}, spoils=True)
def test_tablespaces_are_restored_and_the_running_ones_stay_untouched(group):
    mount = mount_disks(group)
    create = "CREATE TABLESPACE {0}_space LOCATION '%s/{0}'; CREATE TABLE in_{0} TABLESPACE {0}_space AS SELECT 1 AS v" % mount
    group.admin_sql(group.vip, create.format("old"))
    init(group)
    without_new = instant()
    group.admin_sql(group.vip, create.format("new"))
    with_both = instant()
    group.admin_sql(group.vip, "UPDATE in_old SET v = 2; UPDATE in_new SET v = 3; CHECKPOINT")
    both = "SELECT v FROM in_old; SELECT v FROM in_new"

    def live_files():
        return {path: (path.stat().st_ino, path.stat().st_mtime_ns)
                for path in pathlib.Path(group.dir, "disk-" + group.primary()).glob("???/PG_*/*/*")}

    before = live_files()
    shell(group, "backup", "drill", "main")
    refused(group, "-copy\" for the server's user", "group", "restore", "main", "--time", with_both, "--as", "copy", "--port", "5440")
    for host in group.data_hosts:
        make_location(group, host, "old-copy")
        make_location(group, host, "new-copy")
    shell(group, "-y", "group", "restore", "copy", "--time", with_both)
    for host in group.data_hosts:
        login = "host=%s/%s/run/copy port=5440 user=postgres dbname=postgres" % (group.dir, host)
        client = ["exec", host, "runuser", "-u", "postgres", "--", "psql", "-XAt", login]
        wait_for("the copy on " + host, lambda client=client: group.run(*client, input=both, check=False).stdout.split() == ["1", "1"], WAIT_S, 1)
    shell(group, "-y", "group", "remove", "copy")
    assert before and live_files() == before

    restore(group, [], "--time", without_new)
    assert_rows(group, "SELECT v FROM in_old", ["1"])
    assert not list(pathlib.Path(group.dir).glob("disk-*/new/PG_*/*")), "the location can be used again"
    restore(group, [], "--undo")
    assert listing(group)["last"]["restore"].get("kept_on"), "the repository was not needed"
    assert_rows(group, both, ["2", "3"])
    assert_rows(group, "SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'new_space'", ["%s/new" % mount])
