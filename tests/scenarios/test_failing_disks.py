"""Each directory of an instance is on a disk of its own, which fails in each way. Writes return, and no node or backup lacks a row."""

import contextlib
import itertools
import pathlib
import shutil
import signal
import subprocess
import time

import pytest

from backups import WAIT_S, assert_everywhere, init, restore, wait_restorable
from lab import LAB, wait_for
from scenario import SIMULATED, scenario
from verification import shell
from volume import Volume, turn_read_only

REAL_DISKS = {SIMULATED: "the simulator's files are PostgreSQL's"}
RETURN_S = 30


class Disks:
    """Reboots the group, and gives `place` a disk of its own on each data node."""

    def __init__(self, group, place):
        self.group, self.place = group, place
        self.has_tablespace = place == "tablespace" and not group.is_mysql
        self.shared = pathlib.Path(group.dir, "mnt")  # a tablespace has the same path on every host
        self.shared.mkdir()
        shell(group, "-y", "cluster", "stop")
        for host in group.hosts:
            group.crash(host)
        self.volumes = {host: self.create(host) for host in group.data_hosts}
        for host in group.hosts:
            self.start(host)
        group.begin_row()
        if self.has_tablespace:
            group.admin_sql(group.first, f"CREATE TABLESPACE s LOCATION '{self.shared}/files'; ALTER TABLE t SET TABLESPACE s")

    def create(self, host):
        group, top = self.group, pathlib.Path(self.group.dir, host)
        paths = {"data": top / "pg", "state": top / "state", "log": top / "log_disk", "tablespace": top / "tablespace"}
        if group.is_mysql:
            paths["tablespace"] = pathlib.Path(group.data_dir(host), group.env["LAB_DATABASE"])
        path = paths[self.place]
        path.mkdir(exist_ok=True)
        volume = Volume(str(path), "2G", inodes=16384)
        group.cleanup.callback(volume.remove, lazy=True)
        (path / "lost+found").rmdir()
        if self.place == "log" or self.has_tablespace:
            (path / "files").mkdir(mode=0o700)
            shutil.chown(path / "files", *[group.pick(postgresql="postgres", mysql="mysql")] * 2)
        if self.place == "log" and group.is_mysql:
            config, index = top / "node.yaml", pathlib.Path(group.data_dir(host), "binlog.index")
            logs = [index.with_name(pathlib.Path(line).name) for line in index.read_text().split()]
            subprocess.run(["mv", *logs, path / "files"], check=True)  # MySQL takes logs of the same name for one file
            index.write_text("".join(f"{path}/files/{log.name}\n" for log in logs))
            config.write_text(config.read_text().replace("settings: [", f'settings: ["log_bin={path}/files/binlog", '))
        elif self.place == "log":
            wal = pathlib.Path(group.data_dir(host), "pg_wal")
            subprocess.run(["mv", "-T", wal, path / "files"], check=True)
            wal.symlink_to(path / "files")
        subprocess.run(["sync", "-f", path], check=True)
        return volume

    def start(self, host):
        if not self.has_tablespace or host not in self.volumes:
            self.group.start(host)
            return
        script = 'mount --bind "$1" "$2" && "$3" --dir "$4" start "$5"'
        subprocess.run(["unshare", "-m", "sh", "-c", script, "sh", self.volumes[host].path, self.shared, LAB, self.group.dir, host], check=True)
        self.group.away.discard(host)

    def repair(self, host):
        """The sick host dies first, and writes go on without it."""
        self.group.crash(host)
        self.volumes[host].mount_again()
        self.start(host)

    @contextlib.contextmanager
    def full(self, host):
        self.volumes[host].eat()
        yield
        self.volumes[host].clear()

    def no_inodes(self, host):
        return self.volumes[host].without_inodes()

    @contextlib.contextmanager
    def read_only(self, host):
        turn_read_only(self.volumes[host].path)
        yield
        self.repair(host)

    @contextlib.contextmanager
    def io_errors(self, host):
        self.volumes[host].shut_down()
        yield
        self.repair(host)

    @contextlib.contextmanager
    def power_cut(self, host):
        self.group.signal(self.group.all_pids(host), signal.SIGSTOP)
        self.volumes[host].shut_down()
        self.group.crash(host)
        yield
        self.repair(host)


def rotate_log(group, primary, sick):
    """The statement may fail, or wait for the disk."""
    host = group.pick(postgresql=primary, mysql=sick)
    sql = group.pick(postgresql="SELECT txid_current(); SELECT pg_switch_wal()", mysql="FLUSH LOCAL BINARY LOGS")
    group.run("exec", host, "timeout", "3", *group.client_command(host, True), input=sql, check=False)


@pytest.mark.seconds(1200)
@pytest.mark.parametrize("role", ["primary", "replica"])
@pytest.mark.parametrize("place", ["data", "log", "tablespace", "state"])
@scenario(layouts=("arbiter",), empty=REAL_DISKS, spoils=True)
def test_a_disk_fails_in_each_way(group, place, role):
    disks, numbers, acknowledged = Disks(group, place), itertools.count(1), set()

    def write():
        number = next(numbers)
        if group.write(number, 3):
            acknowledged.add(number)
        return number in acknowledged

    def assert_complete():
        values = group.values()
        assert acknowledged <= set(values)
        assert_everywhere(group, values)

    init(group)
    for fault in (disks.full, disks.no_inodes, disks.read_only, disks.io_errors, disks.power_cut):
        print(time.strftime("%H:%M:%S"), fault.__name__)
        primary = group.primary()
        sick = primary if role == "primary" else next(host for host in group.data_hosts if host != primary)
        # MariaDB goes on without a binary log that it cannot rotate. Only that server has the later rows, so it stays.
        may_stay = group.engine == "mariadb" and role == "primary" and place in ("data", "log") and fault != disks.power_cut
        wait_for("a write", write)
        with fault(sick):
            began = time.monotonic()
            if sick not in group.away:
                rotate_log(group, primary, sick)
            if may_stay:
                write()
            elif role == "primary":
                wait_for("another primary", lambda: write() and group.primary() != sick, RETURN_S, 0.3)
            else:
                group.wait_health("degraded", sick)
                wait_for("a write", write, RETURN_S, 0.3)
            print(f"  {time.monotonic() - began:.1f} s")
            assert may_stay or time.monotonic() - began < RETURN_S
        group.wait_redundant(WAIT_S)
        wait_for("a write", write)
        assert_complete()
    group.hand_over(next(host for host in group.data_hosts if host != group.primary()))
    wait_for("a write", write)
    assert_complete()
    wait_restorable(group)
    restore(group, group.values(), "--latest")


@scenario(layouts=("arbiter",), empty={(*SIMULATED, "mariadb", "mysql"): "has no slots that its replicas copy"}, disks=True, spoils=True)
def test_a_replica_that_a_slot_has_filled_recovers_when_the_slot_is_dropped(group):
    replica = group.replicas[0]
    shell(group, "-y", "group", "edit-config", "main", "--set", "slot:forgotten=physical")
    wait_for("the slot", lambda: group.admin_sql(replica, "SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = 'forgotten'"))
    ballast = pathlib.Path(group.dir, replica, "disk/other-files")
    subprocess.run(["fallocate", "-l", str(shutil.disk_usage(ballast.parent).free - (600 << 20)), ballast], check=True)
    for _ in range(9):
        group.admin_sql(group.first, "INSERT INTO t (v) VALUES (0); SELECT pg_switch_wal();" * 5 + "CHECKPOINT")
        group.admin_sql(replica, "CHECKPOINT", check=False)
    group.wait_health("degraded", replica)
    assert shutil.disk_usage(ballast.parent).free < 32 << 20
    shell(group, "-y", "group", "edit-config", "main", "--set", "slot:forgotten=")
    assert group.write(1)
    wait_for("free space", lambda: shutil.disk_usage(ballast.parent).free > 64 << 20)
    assert_everywhere(group, [1])
