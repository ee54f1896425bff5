"""Faults that are neither clean nor passing: a half-dead primary is replaced, and a healthy one is kept."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import threading
import time

from backups import assert_everywhere, init, restore, wait_restorable
from disturbances import broken_link, switch_outage
from lab import MYSQL, wait_for
from scenario import SIMULATED, scenario
from stall import frozen
from verification import shell
from volume import Volume

ARBITER = ("arbiter",)
REAL_DISKS = {SIMULATED: "the simulator's files are PostgreSQL's"}


@contextlib.contextmanager
def repeated(outage, down_s, up_s):
    """Returns when the first outage is over. The rhythm is the fault, so it is timed."""
    end, was_down = threading.Event(), threading.Event()

    def run():
        while not end.is_set():
            with outage():
                end.wait(down_s)
            was_down.set()
            end.wait(up_s)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        assert was_down.wait(down_s + 60)
        yield
    finally:
        end.set()
        thread.join()


def stuttering(group, hosts, down_s=7):
    return repeated(lambda: frozen([os.path.join(group.dir, host, "disk") for host in hosts], 60, 0), down_s, 0.3)


def require_replacement(group, probe):
    """While the fault goes on, another node serves, and does not wait for the sick one."""
    group.wait_primary(not_this=group.first)
    probe.wait_writing(since=time.monotonic(), rows=1000)
    group.wait_health("degraded")


@scenario(layouts=ARBITER, disks=True, short=["postgresql-arbiter"], spoils=True)
def test_a_primary_whose_disk_stutters_is_replaced(group):
    with group.probe("ledger", targets=("postgresql",)) as probe:
        probe.wait_writing()
        with stuttering(group, [group.first]):
            require_replacement(group, probe)
    assert not probe.missing("postgresql", group.vip)


@scenario(layouts=ARBITER, disks=True, spoils=True)
def test_disks_that_stutter_together_move_nothing(group):
    epoch = group.group()["epoch"]
    with stuttering(group, group.data_hosts, 2):
        wait_for("the finding", lambda: "keeps stalling" in str(group.group().get("health")))
        time.sleep(30)  # three times what replaces a primary that stutters alone
    group.wait_writable()
    assert group.group(group.wait_redundant())["epoch"] == epoch


@scenario(layouts=ARBITER, disks=True, spoils=True)
def test_failover_delay_outlasts_a_quiesced_snapshot(group):
    group.set_policy("failover_delay", "50s")
    server = group.postmaster(group.first)
    with frozen([os.path.join(group.dir, group.first, "disk")], 60, 0):
        group.wait_reason("is not responding: waiting for failover_delay")
    group.wait_writable()
    assert (group.primary(), group.postmaster(group.first)) == (group.first, server)


@scenario(layouts=ARBITER, spoils=True)
def test_a_primary_whose_link_flaps_is_replaced_in_spite_of_failover_delay(group):
    group.set_policy("failover_delay", "10s")
    with group.probe("ledger", targets=("postgresql",)) as probe:
        probe.wait_writing()
        with repeated(lambda: switch_outage(group, [group.first]), 7, 1):
            require_replacement(group, probe)
    assert not probe.missing("postgresql", group.vip)


@scenario(layouts=ARBITER, short=["postgresql-arbiter"], spoils=True)
def test_a_broken_link_stops_neither_the_primary_nor_the_store(group):
    other, epoch = group.replicas[0], group.group()["epoch"]
    group.set_policy("failover_delay", "50s")
    group.wait_primary_leads()
    with broken_link(group, group.first, other):
        with switch_outage(group, [group.first]):
            wait_for("another leader", lambda: (group.status_from(other) or {}).get("leader") in group.replicas)
        wait_for("the leadership to return", lambda: (group.status_from(group.first) or {}).get("leader") == group.first)
        group.wait_health("degraded", "cannot reach each other")
        group.wait_writable()
        assert group.store_sql("SELECT 42") == "42"
    assert group.group(group.wait_redundant())["epoch"] == epoch


@scenario(layouts=ARBITER, empty={(*MYSQL, *SIMULATED): "does not depend on the engine"}, spoils=True)
def test_primaries_on_both_ends_of_a_broken_link_go_on(group):
    other = group.replicas[0]
    shell(group, "-y", "group", "create", "second", "--engine", "postgresql", "--port", "5440")

    def second():
        return next(g for g in group.status_from(group.first)["groups"] if g["name"] == "second")
    wait_for("its replica", lambda: second()["health"]["failures_tolerated"] == 1)
    if second()["primary"] != other:
        shell(group, "-y", "group", "switchover", "second", "--to", other)
    group.wait_primary_leads()
    epoch = second()["epoch"]
    with broken_link(group, group.first, other):
        time.sleep(10 + 2 * group.lease_s)  # a primary without orders would have been suspended by now
        group.run("exec", other, "timeout", "30", "runuser", "-u", "postgres", "--", "psql", "-h", f"{group.dir}/{other}/run/second", "-p", "5440",
                  "-c", "CREATE TABLE t (i int)")
        assert group.write() and (second()["primary"], second()["epoch"]) == (other, epoch)


def give_own_disk(group, host, place):
    """The host is off. Returns the mount point."""
    top, user = pathlib.Path(group.dir, host), group.pick(postgresql="postgres", mysql="mysql")
    path = {"data": top / "pg", "state": top / "state"}.get(place, top / place)
    path.mkdir(exist_ok=True)
    before = path.stat()
    volume = Volume(str(path), "2G")
    group.cleanup.callback(volume.remove, lazy=True)
    os.chown(path, before.st_uid, before.st_gid)
    path.chmod(before.st_mode)
    if place == "log_disk":
        (path / "files").mkdir(mode=0o700)
        shutil.chown(path / "files", user, user)
    if place == "log_disk" and group.is_mysql:
        config = top / "node.yaml"
        config.write_text(config.read_text().replace("settings: [", f'settings: ["log_bin={path}/files/binlog", '))
    elif place == "log_disk":
        wal = pathlib.Path(group.data_dir(host), "pg_wal")
        subprocess.run(["mv", "-T", wal, path / "files"], check=True)
        wal.symlink_to(path / "files")
    subprocess.run(["sync", "-f", path], check=True)
    return path


def reboot_all(group, meanwhile):
    shell(group, "-y", "cluster", "stop")
    for host in group.hosts:
        group.crash(host)
    result = meanwhile()
    for host in group.hosts:
        group.start(host)
    group.begin_row()
    return result


def turn_read_only(path):
    """As ext4 does after an I/O error."""
    assert os.path.ismount(path), "that would stop a file system of this machine"
    subprocess.run(["mount", "-o", "remount,abort", path], check=True)


def lose_disk(group, place, is_primary):
    disks = reboot_all(group, lambda: {host: give_own_disk(group, host, place) for host in group.data_hosts})
    sick = group.first if is_primary else group.replicas[0]
    init(group)
    assert group.write(1)
    turn_read_only(disks[sick])
    if is_primary:
        group.wait_primary(not_this=sick)
    group.wait_health("degraded", sick)
    group.wait_writable()
    assert group.write(2)
    group.crash(sick)
    assert group.write(3)
    subprocess.run(["umount", "--lazy", disks[sick]], check=True)
    repaired = f"{disks[sick]}.repaired"  # the other hosts' mount namespaces keep the old file system alive
    subprocess.run(["cp", "--sparse=always", f"{disks[sick]}.volume", repaired], check=True)
    subprocess.run(["mount", "-o", "loop", repaired, disks[sick]], check=True)
    group.start(sick)
    assert_everywhere(group, [1, 2, 3])
    wait_restorable(group)
    restore(group, [1, 2, 3], "--latest")


@scenario(layouts=ARBITER, empty=REAL_DISKS, spoils=True)
def test_the_data_disk_of_the_primary_turns_read_only(group):
    lose_disk(group, "data", True)


@scenario(layouts=ARBITER, empty=REAL_DISKS, spoils=True)
def test_the_log_disk_of_the_primary_turns_read_only(group):
    lose_disk(group, "log_disk", True)


@scenario(layouts=ARBITER, empty=REAL_DISKS, spoils=True)
def test_the_state_disk_of_the_primary_turns_read_only(group):
    lose_disk(group, "state", True)


@scenario(layouts=ARBITER, empty=REAL_DISKS, spoils=True)
def test_the_data_disk_of_the_replica_turns_read_only(group):
    lose_disk(group, "data", False)


@scenario(layouts=ARBITER, empty=REAL_DISKS, spoils=True)
def test_the_log_disk_of_the_replica_turns_read_only(group):
    lose_disk(group, "log_disk", False)


@scenario(layouts=ARBITER, empty=REAL_DISKS, spoils=True)
def test_the_state_disk_of_the_replica_turns_read_only(group):
    lose_disk(group, "state", False)


@scenario(layouts=ARBITER, empty={(*MYSQL, *SIMULATED): "does not depend on the engine"}, spoils=True)
def test_a_node_with_another_timing_profile_grants_no_lease(group):
    odd = group.replicas[0]
    group.signal(group.pids(odd, "mhad")[0], signal.SIGTERM)
    wait_for("the node to stop", lambda: not group.all_pids(odd))
    path = pathlib.Path(group.dir, odd, "state/store/node.json")
    path.write_text(json.dumps(json.loads(path.read_text()) | {"profile": "default"}))
    group.start(odd)
    group.wait_health("degraded", f"{odd} has the timing profile default, and {group.first} has relaxed")
    group.wait_writable()
    group.crash(group.hosts[-1])
    wait_for("the primary to lose its lease", lambda: not group.write(seconds=5))
