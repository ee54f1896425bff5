"""Backups, restores, upgrades and new replicas of a PostgreSQL database with symbolic links, large WAL segments or files of extensions."""

import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from dbd import CREATE, FAST, INSTALL, OK, REBUILD, STOP
from dbd_steps import wait_until
from node_backups import COPY, OLD, Repository, add_replica, backed_up, make_dir, promote, run_sql, stage, try_copy
from pg_nodes import BIN, as_postgres, value

pytestmark = pytest.mark.parametrize("user", ["postgresql"], indirect=True)
LINKED = ["base/5", *(pytest.param(entry, marks=pytest.mark.long) for entry in ("base", "pg_xact", "table"))]


def serving(user, n):
    n.do(CREATE)
    promote(n, OLD)
    user.write(n)
    return n


def path_of(user, n, entry):
    """The entries are named as in version 15, in which the database postgres has the OID 5."""
    table = value(user, n, "SELECT pg_relation_filepath('t')")
    return {"table": table, "base/5": os.path.dirname(table)}.get(entry, entry)


def move_away(n, relative):
    """As a DBA does who needs space. Returns the new place."""
    n.do(STOP, mode=FAST)
    target = make_dir(n, "disk2") / "moved"
    pathlib.Path(n.data, relative).rename(target)
    pathlib.Path(n.data, relative).symlink_to(target)
    promote(n, OLD)
    return target


def contents(directory):
    return {path: (path.stat().st_mtime_ns, path.read_bytes()) for path in directory.rglob("*") if path.is_file()}


def back_up_with_link(repo, relative, target):
    """Stores a base in which this entry is only a link, as release 0.5.0 did."""
    def restic(*words):
        environment = {"RESTIC_PASSWORD": repo.repo["password"], "RESTIC_REPOSITORY": repo.repo["address"] + "/base", "PATH": os.environ["PATH"]}
        return as_postgres("env", "-C", repo.dir / "files", "restic", "--no-cache", *words, env=environment).stdout

    repo.ship()
    base = repo.run("base")["base"]
    as_postgres("sh", "-c", 'rm -rf "$1" && mkdir "$1"', "-", repo.dir / "files")
    restic("restore", base["data"], "--target", ".")
    as_postgres("sh", "-c", 'rm -r "$1" && ln -s "$2" "$1"', "-", repo.dir / "files" / relative, target)
    base["data"] = json.loads(restic("backup", "--json", "--quiet", ".").splitlines()[-1])["snapshot_id"]
    repo.ship(base=base, requested=True)
    return base["name"]


def major():
    return int(re.search(rb"\d+", subprocess.check_output([BIN + "postgres", "--version"]))[0])


def upgrade(repo, n, copy=COPY):
    answer = repo.run("upgrade", major=major(), copy_id=copy, epoch=n.epoch, node=n.name)
    n.do(STOP, mode=FAST)
    n.do(INSTALL, history=copy)
    promote(n, copy)
    return answer


def undo(repo, n, epoch, copy=COPY + 1):
    """Returns to the data that was replaced after this epoch."""
    repo.run("restore_kept", copy_id=copy, kept_history=OLD, kept_epoch=epoch)
    try_copy(n, copy)


@pytest.mark.parametrize("entry", LINKED)
def test_linked_data_is_neither_backed_up_nor_copied_in_part(user, node, entry):
    n = serving(user, node(1))
    relative = path_of(user, n, entry)
    move_away(n, relative)
    repo = Repository(n)
    repo.ship()
    assert f'/{relative}" is a symbolic link' in repo.ask("base").get("error", "")

    replica = node(2)
    replica.epoch = n.epoch
    reply = replica.ask(REBUILD, history=OLD, **n.peer())
    assert reply.rc != OK and f'skipped "{relative}"' in reply.text.decode() and not os.path.exists(replica.data + "/PG_VERSION")


@pytest.mark.parametrize("entry", LINKED)
def test_a_stored_backup_with_a_link_is_never_started(user, node, entry):
    n = node(1)
    repo = backed_up(user, n)
    relative = path_of(user, n, entry)
    other = make_dir(n, "other")  # stands for the running group, which would change these files itself
    as_postgres("cp", "-a", pathlib.Path(n.data, relative), other / "moved")
    names = [back_up_with_link(repo, relative, other / "moved") for _ in range(2)]
    user.write(n)
    repo.ship()
    before = contents(other)

    assert f'"{relative}", which is only a symbolic link' in repo.ask("drill").get("error", "")
    assert [backup["name"] for backup in repo.run("list")["summary"]["refuted"]] == names
    assert "symbolic link" in repo.ask("restore", copy_id=COPY, target={"backup": names[0]}).get("error", "")
    assert contents(other) == before
    stage(repo, n)
    try_copy(n)
    assert user.holds(n) == 3


def with_harmless_links(user, n):
    serving(user, n).do(STOP, mode=FAST)
    for relative in "pg_wal", "pg_stat_tmp", "pg_notify", "base/pgsql_tmp", "base/dictionaries", "log", "conf.d":
        target, path = make_dir(n, relative.replace("/", "-")), pathlib.Path(n.data, relative)
        if path.exists():
            path.rename(target)
        path.symlink_to(target)
    pathlib.Path(n.dir, "base-pgsql_tmp/of-another-user").mkdir(0o700)
    pathlib.Path(n.dir, "conf.d/logs.conf").write_text("logging_collector = on\nlog_directory = 'log/pg'\n", encoding="ascii")
    with open(n.data + "/postgresql.conf", "a", encoding="ascii") as conf:
        conf.write("include_dir 'conf.d'\n")
    pathlib.Path(n.data, "postgresql.conf").rename(n.dir + "/postgresql.conf")
    pathlib.Path(n.data, "postgresql.conf").symlink_to("../postgresql.conf")
    promote(n, OLD)
    return n


def links(n):
    paths = (str(path.relative_to(n.data)) for path in pathlib.Path(n.data).rglob("*") if path.is_symlink())
    return {path for path in paths if not path.startswith(".mha-")}


def test_harmless_links_stop_no_restore_and_stay_on_their_node(user, node):
    n = with_harmless_links(user, node(1))
    repo = Repository(n)
    repo.back_up()
    elsewhere = node(2)
    repo.run("restore", host=elsewhere.name, copy_id=COPY, target={}, cluster="another")
    try_copy(elsewhere)
    assert user.holds(elsewhere) == 1 and value(user, elsewhere, "SHOW log_directory") == "log/pg" and links(elsewhere) == set()
    stage(repo, n)
    try_copy(n)
    assert user.holds(n) == 1 and links(n) == {"pg_wal", "pg_stat_tmp", "base/dictionaries", "log", "conf.d", "postgresql.conf"}


@pytest.mark.long
def test_harmless_links_stop_no_upgrade_and_no_undo(user, node):
    """Only a server before version 15 needs pg_stat_tmp."""
    n = with_harmless_links(user, node(1))
    repo, epoch = Repository(n), n.epoch
    assert "could not be copied" not in upgrade(repo, n).get("warning", "")
    user.write(n)
    undo(repo, n, epoch)
    assert user.holds(n) == 1


def test_linked_data_is_upgraded_and_set_aside_as_data(user, node):
    n = serving(user, node(1))
    moved = move_away(n, "base")
    repo, epoch = Repository(n), n.epoch
    upgrade(repo, n)
    user.write(n)
    assert user.holds(n) == 2
    shutil.rmtree(moved)
    undo(repo, n, epoch)
    assert user.holds(n) == 1


@pytest.mark.parametrize("megabytes", [64, pytest.param(256, marks=pytest.mark.long)])
def test_large_wal_segments_are_restored_upgraded_and_copied(user, node, megabytes):
    n = node(1, lines=[f"bootstrap: {{command: '{BIN}initdb -D $MHA_DATA_DIR --wal-segsize={megabytes} -k -N -E UTF8'}}"])
    repo = backed_up(user, n)
    assert value(user, n, "SHOW wal_segment_size") == f"{megabytes}MB"
    repo.ship()
    repo.run("drill")
    restored = node(2)
    stage(repo, restored)
    try_copy(restored)
    assert user.holds(restored) == 2
    restored.end()
    add_replica(user, node(3), n, OLD).end()

    epoch = n.epoch
    upgrade(repo, n)
    user.write(n)
    undo(repo, n, epoch)
    assert user.holds(n) == 2


def add_extension_files(user, n):
    """zhparser keeps its dictionary in base, and PGroonga its indexes beside the tables."""
    database = path_of(user, n, "base/5")
    files = {"base/zhprs_dict_postgres.txt": b"word 1 1 n\n", f"{database}/pgrn": b"g" * 16384, f"{database}/pgrn.0000100": b"g" * 8192,
             f"{database}/16000.conf": b"x", f"{database}/cache/1": b"c" * 8192, "global/state.json": b"{}"}
    as_postgres("mkdir", f"{n.data}/{database}/cache")
    for relative, content in files.items():
        as_postgres("tee", f"{n.data}/{relative}", input=content)
    return files


def test_files_of_extensions_are_restored_and_copied(user, node):
    n = serving(user, node(1))
    run_sql(user, n, "CREATE UNLOGGED TABLE u AS SELECT 1", "CHECKPOINT")
    files = add_extension_files(user, n)
    repo = Repository(n)
    repo.back_up()
    repo.run("drill")
    replica = add_replica(user, node(2), n, OLD)
    stage(repo, n)
    try_copy(n)
    for one in n, replica:
        assert {relative: pathlib.Path(one.data, relative).read_bytes() for relative in files} == files


def test_files_of_extensions_hide_no_damaged_page(user, node):
    n = serving(user, node(1))
    add_extension_files(user, n)
    run_sql(user, n, "VACUUM FREEZE t", "CHECKPOINT")
    table = path_of(user, n, "table")
    with open(f"{n.data}/{table}", "r+b") as file:
        file.seek(4000)
        file.write(b"bad sector")
    repo = Repository(n)
    repo.back_up()
    assert f'invalid page in block 0 of "{table}"' in repo.ask("drill")["error"]
    replica = node(2)
    replica.epoch = n.epoch
    assert f'invalid page in block 0 of "{table}"' in replica.ask(REBUILD, history=OLD, **n.peer()).text.decode()


@pytest.mark.long
def test_a_busy_database_with_files_of_extensions_is_copied(user, node):
    n = serving(user, node(1))
    add_extension_files(user, n)
    churn = ("CREATE TABLE a AS SELECT generate_series(1, 50000) v; UPDATE a SET v = 0; CREATE UNLOGGED TABLE b AS TABLE a;"
             "CREATE TEMP TABLE c AS TABLE a; CHECKPOINT; TRUNCATE a; DROP TABLE a, b, c; CREATE DATABASE d; DROP DATABASE d;\n")
    script = pathlib.Path(n.dir, "churn.sql")
    script.write_text(churn, encoding="ascii")
    with subprocess.Popen([BIN + "pgbench", "-n", "-T300", "-f", script, "-h127.0.0.1", f"-p{n.port}", "-Upostgres", "postgres"]) as load:
        try:
            wait_until(n, lambda: value(user, n, "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'"))
            replica = node(2)
            for _ in range(5):
                add_replica(user, replica, n, OLD).do(STOP, mode=FAST)
            assert load.poll() is None
        finally:
            load.terminate()
