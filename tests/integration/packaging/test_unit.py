"""mhad.service with the built programs, on a host that has adopted the distribution's PostgreSQL. tests/hosts covers the packages."""

import shutil

import pytest

import machine
from barehost import Switch
from lab import REPO, wait_for
from storenode import BIN
from systemdhost import SystemdHost

pytestmark = [pytest.mark.lab, pytest.mark.skipif(machine.why_not() is not None, reason=str(machine.why_not()))]

PREPARE = """
rm -rf /etc/mha4rdb /var/lib/mha4rdb /etc/postgresql/* /var/lib/postgresql/*
install /programs/{mhad,mha-stored,mha-dbd,mha-vipd,mha-shell} /usr/bin
install -m 644 /units/mhad.service /etc/systemd/system
install -d -o postgres /data/ts /home/archive
install -m 4755 /usr/bin/id /usr/local/bin/id-as-root
pg_createcluster "$(ls /usr/lib/postgresql | sort -n | tail -1)" main --datadir /home/db --port 5432 --start \
  -o archive_mode=on -o 'archive_command=cp %p /home/archive/%f' -- --no-sync --auth=trust
"""


def sql(host, *statements, check=True):
    return host.run("psql", "-qAtX", "-vON_ERROR_STOP=1", "-h127.0.0.1", "-Upostgres", *("-c" + s for s in statements), check=check)


@pytest.fixture(name="host", scope="module")
def adopted_host():
    shared = {"/programs": BIN.resolve(), "/units": REPO + "/contrib/systemd"}
    with Switch() as switch, SystemdHost("n1", "10.77.0.11", switch, "/", shared, "basic.target") as host:
        host.sh(PREPARE)
        sql(host, "CREATE TABLESPACE ts LOCATION '/data/ts'", "CREATE TABLE t TABLESPACE ts AS SELECT 1 AS i")
        host.view_before = host.view_of("postgres")
        host.sh("mhad init --vip 10.77.0.100 --engine postgresql --profile relaxed --data-dir /home/db")
        yield host


def test_the_server_runs_as_under_its_own_unit(host):
    host.check_server_view("postgres", host.view_before)


def test_the_server_uses_its_tablespace_its_archive_and_tmp(host):
    sql(host, "INSERT INTO t VALUES (2)", "COPY t TO '/tmp/t.csv'")
    assert host.run("cat", "/tmp/t.csv") == "1\n2"
    segment = sql(host, "SELECT pg_walfile_name(pg_switch_wal())")
    wait_for("the archived segment", lambda: segment in host.run("ls", "/home/archive"), every=0.5)


def test_a_command_of_the_server_has_its_home_and_can_run_setuid_programs(host):
    command = "echo $HOME $USER ${NOTIFY_SOCKET:-none} $(/usr/local/bin/id-as-root -u)"
    said = sql(host, "CREATE TEMP TABLE said (line text)", f"COPY said FROM PROGRAM '{command}'", "TABLE said")
    assert said == "/var/lib/postgresql postgres none 0"


def test_a_killed_session_does_not_stop_the_node(host):
    """A container may lack the memory controller, so the test sends the OOM killer's signal and asks systemd for its policy."""
    assert host.sh("systemctl show --value -p OOMPolicy mhad") == "continue"
    assert int(host.sh("systemctl show --value -p TasksMax mhad")) > int(host.sh("systemctl show --value -p DefaultTasksMax"))
    parent = host.sh("systemctl show -p MainPID mhad")
    assert "connection to server was lost" in sql(host, "COPY t TO PROGRAM 'kill -9 $PPID'", check=False)
    wait_for("a commit", lambda: sql(host, "UPDATE t SET i = i", check=False) == "", every=0.5)
    assert host.sh("systemctl show -p MainPID mhad") == parent and not host.crashes()


def test_our_processes_are_confined_also_after_a_restart_which_is_a_warning(host):
    host.check_confinement()
    host.run("kill", "-KILL", host.run("pgrep", "--exact", "mha-stored"))
    wait_for("the restart", lambda: "restarted (pid" in host.journal(), every=0.5)
    host.check_confinement()
    crash, = host.crashes()
    warnings = host.journal("--priority=warning")
    assert crash.startswith("{") and crash in warnings and '"level":"info"' not in warnings


def restart(host):
    host.sh("timeout 90 systemctl restart mhad")
    wait_for("a commit", lambda: sql(host, "UPDATE t SET i = i", check=False) == "", every=0.5)


def test_the_places_for_backups_have_the_hosts_mount_options(host):
    host.sh("mkdir -p /mnt/{plain,'a disk',read-only,later} /mnt2 /data/linked; ln -sT /data/linked /srv/backup;"
            "mount -t tmpfs -o noexec,nosuid disk '/mnt/a disk'; mount -t tmpfs -o ro disk /mnt/read-only; mount -t tmpfs disk /mnt2")
    before = host.run("cat", "/proc/1/mounts")
    restart(host)
    assert host.run("cat", "/proc/1/mounts") == before
    host.sh("mount -t tmpfs disk /mnt/later")
    inside = "nsenter --mount --target $(pgrep --exact mha-stored) "
    files = "/mnt/{plain,'a disk',later}/file /srv/backup/file /var/backups/file"
    host.sh(f"{inside} touch {files}; rm {files} /srv/backup")
    host.sh(f"for path in /mnt/read-only /mnt2 /srv /data; do {inside} test ! -w $path; done")
    assert host.sh(inside + "grep /mnt/a /proc/mounts | tail -1").split()[3].startswith("rw,nosuid,noexec")
    host.check_confinement()
    host.sh("umount /mnt/{'a disk',read-only,later}; rmdir /mnt/{plain,'a disk',read-only,later}")


@pytest.mark.skipif(not shutil.which("bindfs"), reason="bindfs is not installed")
@pytest.mark.parametrize("mount", ["/srv/backup", "/mnt", "/mnt/nfs"])
def test_a_hung_backup_mount_does_not_block_a_start(host, mount):
    """bindfs stands for the file server."""
    host.sh(f"test -e /dev/fuse || mknod /dev/fuse c 10 229; rm -rf {mount} /exported; mkdir {mount}; mkdir -m 1777 /exported;"
            f"systemd-run --service-type=forking --unit=files bindfs -o attr_timeout=0,entry_timeout=0 /exported {mount};"
            f"sed -i '/^backup:/d' /etc/mha4rdb/node.yaml; echo 'backup: {{dir: {mount}/store}}' >>/etc/mha4rdb/node.yaml;"
            "systemctl kill --signal=STOP files")
    try:
        restart(host)
        host.sh("systemctl kill --signal=CONT files")
        wait_for("the leader's lease", lambda: "leader lease" not in host.run("mha-shell", "store", "backup", check=False), every=0.5)
        assert host.run("ls", "/exported/store").endswith(".mhabackup")
    finally:
        host.sh("systemctl stop files")
