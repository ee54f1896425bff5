"""Behaviours taken from the source of openGauss, against the simulator (tests/doubles/opengauss), which cites the lines."""

import glob
import os
import subprocess

import pytest

from dbd import (CREATE, DETACH, FAST, FAULT_NONE, OK, PRIMARY, PROMOTE_CONTINUE, REBUILD, REFUSED, REPO, REWIND, START, STOP, SYNC_SET,
                 children_of)
from dbd_steps import primary, replica_of, wait_holds
from engine_users import USERS, why_not
from opengauss_nodes import fault, own_installation, wrong_of

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="creates mounts and files of root")


@pytest.fixture(params=["opengauss"])
def user(request):
    if why_not(request.param):
        pytest.skip(why_not(request.param))
    return USERS[request.param]()


def value(user, n, sql):
    with user.connect(n) as conn:
        return conn.execute(sql).fetchone()[0]


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def append(path, *lines):
    with open(path, "a", encoding="utf-8") as f:
        f.write("".join(line + "\n" for line in lines))


def settings_of(n):
    pairs = (line.split("=", 1) for line in read(n.data + "/postgresql.conf").splitlines())
    return {name.strip().lower(): text.strip() for name, text in pairs}


def unmanaged_database(n, *lines):
    """A stopped database that mha-dbd has not created."""
    n.do(CREATE)
    subprocess.run(["find", n.data, "-mindepth", "1", "-delete"], check=True, timeout=60)
    subprocess.run([n.instance["bin_dir"] + "/gs_initdb", "-D", n.data, "--nodename=x"], check=True, timeout=120, cwd="/",
                   user=os.stat(n.data).st_uid if os.geteuid() == 0 else None)
    append(n.data + "/postgresql.conf", *lines)


def test_a_synchronous_pair_of_a_gs_install_installation_fails_over_while_it_streams(user, node):
    p = node(1)
    append(own_installation(p) + "/bin/cluster_static_config")
    primary(node)
    assert value(user, p, "SELECT local_role FROM pg_stat_get_stream_replications()") == "Primary"
    assert value(user, p, "SHOW server_encoding") == "UTF8"
    assert value(user, p, "SHOW max_wal_senders") == "16"
    assert value(user, p, "SELECT setting FROM pg_settings WHERE name = 'max_size_for_xlog_prune'") == str(16 << 20)
    p.wait(lambda s: s.is_address_trusted)
    node(2, settings=["shared_buffers=16MB", "work_mem=7MB"])
    r = replica_of(p, node, 2)
    p.do(SYNC_SET, sync_members="n2", sync_count=1)
    user.write(p)
    assert p.wait(lambda s: s.sync_members == b"n2").fault == FAULT_NONE
    assert settings_of(r)["work_mem"] == "7MB" and r.dir in settings_of(r)["unix_socket_directory"]
    r.do(DETACH)
    r.wait(lambda s: s.is_detached)
    r.promote(2)
    assert user.holds(r) == 1


def test_new_peers_do_not_end_the_senders_and_removed_ones_lose_their_entry(user, node):
    p = primary(node)

    def name(*numbers):
        wanted = {"remotehost=127.0.0.%d" % i for i in numbers}
        assert p.name_peers("127.0.0.1", *("127.0.0.%d" % i for i in numbers)).rc == OK
        p.wait(lambda r: {word for word in read(p.data + "/double.links").split() if "remotehost" in word} == wanted)

    name(4, 3)
    replica_of(p, node, 2)
    sender = "SELECT min(pid) FROM pg_stat_replication"
    p.wait(lambda r: r.standby_count == 1)
    before = value(user, p, sender)
    name(2, 3, 4)
    assert value(user, p, sender) == before
    name(2, 3)


def test_an_interrupted_build_is_repeated(user, node):
    p, n = primary(node), node(2)
    user.write(p)
    n.epoch = p.epoch
    fault(n, "build-interrupted")
    assert n.ask(REBUILD, **p.peer()).rc != OK
    assert os.path.exists(n.data + "/build_completed.start") and not os.path.exists(n.data + "/pg_hba.conf")
    fault(n)
    wait_holds(user, replica_of(p, node, 2), 1)


def test_a_full_thread_pool_does_not_hide_the_server(user, node):
    n = node(1)
    n.do(CREATE)
    fault(n, "pool-full")
    assert n.promote(1).report.role == PRIMARY
    with user.connect(n):
        assert n.wait(lambda r: r.has_activity and r.sessions > 0).is_accepting
    n.wait(lambda r: b"the primary refuses new sessions" in r.failure)


def test_a_lone_server_is_detached_and_keeps_its_term_over_a_clean_restart(user, node):
    n = node(1)
    n.do(CREATE)
    n.do(START)
    n.do(DETACH)
    n.wait(lambda r: r.is_detached)
    n.promote(5)
    n.do(STOP, mode=FAST)
    assert n.promote(5, mode=PROMOTE_CONTINUE).report.timeline == 5


def test_only_a_nodes_own_slot_is_dropped_when_it_keeps_too_much_wal(user, node):
    node(1, settings=["shared_buffers=16MB", "max_size_for_xlog_prune=1MB"])
    p = primary(node)
    with user.connect(p) as conn:
        for slot in "backup", "n3":
            conn.execute("SELECT pg_create_physical_replication_slot(%s, true)", [slot])
        conn.execute("SELECT pg_logical_emit_message(true, 'x', repeat('x', 2000000))")
    p.wait_note('slot "n3"', 60)
    assert value(user, p, "SELECT array_agg(slot_name::text) FROM pg_replication_slots") == ["backup"]


def test_what_cannot_work_is_refused_before_anything_changes(user, node):
    n = node(1)
    home = own_installation(n)
    unmanaged_database(n)
    plain = read(n.data + "/postgresql.conf")
    for version, line, word in [("openGauss 3.0.5", "", "3.0.5"), ("MogDB 5.0.1", "", "MogDB"),
                                ("openGauss 5.0.3", "Recovery_Parse_Workers = 4", "recovery_parse_workers"),
                                ("openGauss 6.0.2", "enable_dcf = on", "enable_dcf"), ("openGauss 6.0.2", "hba_file = '/etc/x'", "hba_file")]:
        for path, text in (home + "/version", version), (n.data + "/postgresql.conf", plain + line):
            os.close(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o644))
            append(path, text)
        m = n.ask(CREATE)
        assert m.rc == REFUSED and word in m.text.decode(), m.text
        wrong, said = wrong_of(n)
        assert wrong and word in said
        assert read(n.data + "/postgresql.conf") == plain + line + "\n"


def test_adoption_changes_only_the_documented_settings(user, node):
    n = node(1, settings=[])
    unmanaged_database(n, "wal_level = logical", "max_size_for_xlog_prune = 50GB", "synchronous_commit = remote_apply", "FSYNC = off")
    before = settings_of(n)
    assert "fsync: off -> on" in wrong_of(n)[1]
    n.do(CREATE)
    n.promote(1, members="n2", count=1)
    after = settings_of(n)
    changed = {name.rstrip("12345678") for name in before.keys() | after.keys() if before.get(name) != after.get(name)}
    table = read(REPO + "/docs/opengauss.md").split("## Managed parameters")[1].split("\n## ")[0]
    assert "fsync" in changed and not [name for name in changed if "`" + name not in table]
    assert not changed & {"wal_level", "max_size_for_xlog_prune", "synchronous_commit"}


def test_restrictive_defaults_and_lost_sessions_do_not_matter(user, node):
    awkward = ["shared_buffers=16MB", "session_timeout=200ms", "statement_timeout=1ms", "default_transaction_isolation=serializable"]
    n = node(1, settings=awkward)
    n.do(CREATE)
    n.do(START)
    n.do(DETACH)
    n.promote(1)
    for pid, command in children_of(n.server_pid()).items():
        if "[local]" in command:
            os.kill(pid, 15)
    n.do(SYNC_SET, sync_members="", sync_count=0)
    n.wait(lambda r: r.role == PRIMARY and r.has_activity)


@needs_root
@pytest.mark.parametrize("layout", ["link", "mount"])
def test_wal_on_another_disk_survives_create_clone_and_rewind(user, node, layout):
    nodes, mounts = [node(1), node(2)], []
    try:
        for n in nodes:
            disk = n.data + "/pg_wal" if layout == "mount" else n.dir + "/disk"
            os.makedirs(n.data, 0o700, exist_ok=True)
            os.mkdir(disk)
            subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=700", "tmpfs", disk], check=True, timeout=30)
            mounts.append(disk)
            if layout == "link":
                os.symlink(disk, n.data + "/pg_wal")
            subprocess.run(["chown", "postgres:", n.data, disk], check=True, timeout=30)
            for root in n.data, disk:
                os.mkdir(root + "/lost+found", 0o700)
        old = primary(node)
        user.write(old)
        new = replica_of(old, node, 2)
        wait_holds(user, new, 1)
        new.do(DETACH)
        user.write(old)
        new.promote(2)
        old.do(STOP, mode=FAST)
        old.epoch = 2
        old.do(REWIND, **new.peer())
        old.follow(new)
        old.wait(lambda r: r.is_receiving)
        assert user.holds(old) == 1
        for n, disk in zip(nodes, mounts):
            assert os.path.samefile(n.data + "/pg_wal", disk) and "archive_status" in os.listdir(disk)
    finally:
        for n in nodes:
            n.end()
        for disk in mounts:
            subprocess.run(["umount", "-l", disk], check=False, timeout=30)


@pytest.mark.parametrize("setting", ["enable_stream_replication = off", "most_available_sync = on"])
def test_a_setting_with_which_commits_do_not_wait_is_set_back(user, node, setting):
    p = primary(node)
    replica_of(p, node, 2)
    p.do(SYNC_SET, sync_members="n2", sync_count=1)
    subprocess.run([p.instance["bin_dir"] + "/gs_guc", "reload", "-D", p.data, "-c", setting.replace(" ", "")], cwd="/", check=True,
                   user=os.stat(p.data).st_uid, group=os.stat(p.data).st_gid)
    assert setting in p.wait_note("reloaded the required durability settings")
    p.wait(lambda r: r.fault == FAULT_NONE)


def test_a_replica_needs_no_initdb_and_a_clean_switchover_no_build(user, node):
    old = primary(node)
    append(old.data + "/postgresql.conf", "temp_buffers = 9MB", "repl_auth_mode = 'uuid'", "repl_uuid = 'abc123'")
    os.remove(own_installation(node(2)) + "/bin/gs_initdb")
    new = replica_of(old, node, 2)
    assert value(user, new, "SHOW temp_buffers") == "9MB"
    user.write(old)
    wait_holds(user, new, 1)
    old.do(STOP, mode=FAST)
    new.do(DETACH)
    new.promote(2)
    user.write(new)
    old.epoch = 2
    fault(old, "lock")  # a build would fail
    old.do(REWIND, **new.peer())
    old.follow(new)
    wait_holds(user, old, 2)
    assert glob.glob(old.data + ".set-aside/*") == []


def test_a_cleanly_stopped_primary_that_has_diverged_keeps_only_its_last_segments(user, node):
    old = primary(node)
    new = replica_of(old, node, 2)
    for _ in range(3):
        value(user, old, "SELECT pg_switch_wal()")
        user.write(old)
    wait_holds(user, new, 3)
    new.do(DETACH)
    user.write(old)
    last = value(user, old, "SELECT pg_walfile_name(pg_current_wal_lsn())")
    old.do(STOP, mode=FAST)
    new.promote(2)
    old.epoch = 2
    old.do(REWIND, **new.peer())
    kept = sorted(map(os.path.basename, glob.glob(old.data + ".set-aside/*-wal/0*")))
    assert kept[-1] == last and len(kept) <= 3


def test_a_paused_replica_reconnects_without_a_build(user, node):
    p = primary(node)
    r = replica_of(p, node, 2)
    value(user, r, "SELECT pg_xlog_replay_pause()")
    user.write(p)
    r.wait(lambda report: report.backlog > 0)
    r.do(DETACH)
    r.follow(p)
    r.wait_note("resumed WAL replay")
    user.write(p)
    wait_holds(user, r, 2)


def test_a_delay_of_replay_is_undone(user, node):
    p = primary(node)
    assert p.fresh().version == b"5.0.0"
    node(2, settings=["shared_buffers=16MB", "recovery_min_apply_delay=3600000"])
    user.write(p)
    n = replica_of(p, node, 2)
    user.write(p)
    n.wait_note("reset recovery_min_apply_delay")
    wait_holds(user, n, user.holds(p))


def test_a_build_that_skips_a_linked_database_is_refused(user, node):
    old, new = primary(node), node(2)
    user.write(old)
    old.do(STOP, mode=FAST)
    os.rename(old.data + "/base/1", old.dir + "/moved")
    os.symlink(old.dir + "/moved", old.data + "/base/1")
    old.promote(2)
    new.epoch = 2
    reply = new.ask(REBUILD, **old.peer())
    assert reply.rc == REFUSED and b'skipped "base/1"' in reply.text
    assert new.ask(START).rc == REFUSED
