"""MariaDB and MySQL: files outside the data directory. A backup has their data or is refused, and no temporary server opens them."""

import contextlib
import ctypes
import os
import pathlib
import shutil
import struct

import pytest

from dbd import CREATE, FAST, REBUILD, STOP
from mysql_restores import run, serve, take_copy
from node_backups import COPY, OLD, Repository, make_dir, promote

IN_OPEN, IN_CREATE, IN_DELETE, IN_ISDIR = 0x20, 0x100, 0x200, 0x40000000
BOTH = ("mariadb", "mysql")
TABLE = "CREATE TABLE app.t (i int PRIMARY KEY) "
PARTITIONS = "PARTITION BY RANGE (i) (PARTITION a VALUES LESS THAN (2) DATA DIRECTORY '{out}', PARTITION b VALUES LESS THAN MAXVALUE)"
KNOWN = ["innodb_directories={out}"]
ARIA, CLONE = "cannot copy an Aria table with linked files", "cannot back up a tablespace outside"


class Layout:
    """The statements create app.t. Then `linked` moves out of the data directory, and leaves a link. `refusal`: of a base backup."""

    def __init__(self, engines, sql=TABLE, linked=None, settings=(), refusal=None):
        self.engines, self.sql, self.linked, self.settings, self.refusal = engines, sql, linked, settings, refusal


LAYOUTS = {
    "linked-database": Layout(BOTH, linked="app"),
    "linked-aria-database": Layout(["mariadb"], TABLE + "ENGINE Aria", "app"),
    "linked-table": Layout(["mariadb"], linked="app/t.ibd"),
    "linked-mysql-table": Layout(["mysql"], linked="app/t.ibd", refusal="cannot copy an InnoDB table with a linked file"),
    "linked-aria-table": Layout(["mariadb"], TABLE + "ENGINE Aria", "app/t.MAD", refusal=ARIA),
    "linked-definition": Layout(["mariadb"], linked="app/t.frm"),
    "linked-system": Layout(BOTH, linked="ibdata1"),
    "innodb": Layout(["mariadb"], TABLE + "DATA DIRECTORY '{out}'"),
    "partition": Layout(["mariadb"], TABLE + PARTITIONS),
    "myisam": Layout(["mariadb"], TABLE + "ENGINE MyISAM DATA DIRECTORY '{out}' INDEX DIRECTORY '{out}'"),
    "myisam-partition": Layout(["mariadb"], TABLE + "ENGINE MyISAM " + PARTITIONS),
    "aria": Layout(["mariadb"], TABLE + "ENGINE Aria DATA DIRECTORY '{out}' INDEX DIRECTORY '{out}'", refusal=ARIA),
    "directory": Layout(["mysql"], TABLE + "DATA DIRECTORY '{out}'", settings=KNOWN, refusal=CLONE),
    "tablespace": Layout(["mysql"], "CREATE TABLESPACE s ADD DATAFILE '{out}/s.ibd';" + TABLE + "TABLESPACE s", settings=KNOWN, refusal=CLONE),
    "tablespace-inside": Layout(["mysql"], "CREATE TABLESPACE s ADD DATAFILE '{data}/s.ibd';" + TABLE + "TABLESPACE s", refusal=CLONE),
    "undo": Layout(["mysql"], "CREATE UNDO TABLESPACE u ADD DATAFILE '{out}/u.ibu';" + TABLE, settings=KNOWN),
    "undo-inside": Layout(["mysql"], "CREATE UNDO TABLESPACE u ADD DATAFILE '{data}/u.ibu';" + TABLE),
    "logs": Layout(["mariadb"], settings=["innodb_undo_tablespaces=3", "innodb_undo_directory={out}", "innodb_log_group_home_dir={out}",
                                          "aria_log_dir_path={out}"]),
    "mysql-logs": Layout(["mysql"], settings=["innodb_undo_directory={out}", "innodb_log_group_home_dir={out}", "innodb_doublewrite_dir={out}"]),
    "temporary": Layout(BOTH, settings=["innodb_temp_data_file_path={up}/ibtmp1:12M:autoextend", "loose_innodb_temp_tablespaces_dir={out}",
                                        "innodb_buffer_pool_filename={up}/pool", "tmpdir={out}"]),
    "audit": Layout(["mariadb"], settings=["plugin_load_add=server_audit", "server_audit_logging=ON", "server_audit_file_path={out}/audit.log"]),
    "system": Layout(BOTH, settings=["innodb_data_file_path=ibdata1:12M;{up}/ibdata2:12M:autoextend"], refusal="in another directory"),
}


def cases(names):
    return pytest.mark.parametrize(("user", "name"), [(engine, name) for name in names for engine in LAYOUTS[name].engines], indirect=["user"])


@contextlib.contextmanager
def left_alone(*directories):
    """No process opens, creates or removes a file in these directories, or in those below them."""
    libc = ctypes.CDLL(None)
    fd, watched, touched = libc.inotify_init1(os.O_NONBLOCK), {}, set()
    for path in (path for top in directories for path, _, _ in os.walk(top)):
        watched[libc.inotify_add_watch(fd, os.fsencode(path), IN_OPEN | IN_CREATE | IN_DELETE)] = path
    assert -1 not in watched
    with open(fd, "rb") as events:
        yield
        data = events.read() or b""
    while data:
        watch, mask, _, size = struct.unpack_from("iIII", data)
        if mask != IN_OPEN | IN_ISDIR:
            touched.add(os.path.join(watched[watch], os.fsdecode(data[16:16 + size].rstrip(b"\0"))))
        data = data[16 + size:]
    assert not touched


class Server:
    def __init__(self, n, layout):
        self.n, self.layout, self.out = n, layout, make_dir(n, "../outside")
        self.places = {"out": self.out, "data": n.data, "up": "../" * 16 + str(self.out)[1:]}
        n.instance["settings"] = n.instance["settings"] + [setting.format(**self.places) for setting in layout.settings]
        n.start_with("max_connections=50").do(CREATE)
        promote(n, OLD)
        run(n, "CREATE DATABASE app")

    def create_table(self):
        run(self.n, self.layout.sql.format(**self.places) + "; INSERT app.t VALUES (1)")
        if self.layout.linked:
            self.n.do(STOP, mode=FAST)
            path = pathlib.Path(self.n.data, self.layout.linked)
            path.symlink_to(path.rename(self.out / path.name))
            promote(self.n, OLD)

    def check_restores(self, repo):
        run(self.n, "INSERT app.t VALUES (2)")
        repo.ship()
        self.n.do(STOP, mode=FAST)
        with left_alone(self.out, self.n.data + "/app"):
            repo.run("drill")
            repo.run("restore", copy_id=COPY, target={})
        shutil.rmtree(self.out)
        options = ["--" + setting for setting in self.layout.settings if setting.startswith("innodb_undo_tablespaces")]
        assert serve(self.n, take_copy(repo, self.n), options=options) == [1, 2]


@cases(["temporary"])
def test_a_trial_start_leaves_the_files_of_the_running_server_alone(user, node, name):
    server = Server(node(1), LAYOUTS[name])
    server.create_table()
    repo = Repository(server.n)
    repo.back_up()
    server.check_restores(repo)


@cases(name for name in LAYOUTS if name != "temporary")
def test_a_base_backup_has_the_data_outside_or_is_refused(user, node, name):
    server = Server(node(1), LAYOUTS[name])
    server.create_table()
    repo = Repository(server.n)
    if LAYOUTS[name].refusal:
        repo.ship()
        assert LAYOUTS[name].refusal in repo.ask("base").get("error", "")
        return
    repo.back_up()
    server.check_restores(repo)


@cases(name for name, layout in LAYOUTS.items() if "{" in layout.sql and "CREATE TABLESPACE" not in layout.sql)
def test_a_replay_creates_no_file_outside(user, node, name):
    server = Server(node(1), LAYOUTS[name])
    repo = Repository(server.n)
    repo.back_up()
    server.create_table()
    server.check_restores(repo)


@cases(["tablespace", "tablespace-inside"])
def test_a_tablespace_with_an_absolute_path_ends_the_restorable_range(user, node, name):
    server = Server(node(1), LAYOUTS[name])
    repo = Repository(server.n)
    repo.back_up()
    server.create_table()
    assert repo.ship()["needs_base"]
    run(server.n, "CREATE TABLESPACE inside; ALTER TABLE app.t TABLESPACE inside; DROP TABLESPACE s")
    repo.back_up()
    server.check_restores(repo)


@cases(["aria"])
def test_a_table_that_a_copy_would_lack_stops_backups_and_replicas_until_it_is_converted(user, node, name):
    server, n = Server(node(1), LAYOUTS[name]), node(2)
    server.create_table()
    repo, n.epoch = Repository(server.n), server.n.epoch
    repo.ship()
    assert ARIA in repo.ask("base").get("error", "")
    assert ARIA in n.ask(REBUILD, history=OLD, **server.n.peer()).text.decode()
    run(server.n, "CREATE TABLE app.n (i int PRIMARY KEY) SELECT * FROM app.t; DROP TABLE app.t; RENAME TABLE app.n TO app.t")
    n.do(REBUILD, history=OLD, **server.n.peer())
    n.follow(server.n, history=OLD)
    assert run(n, "SELECT i FROM app.t") == [1]


@pytest.mark.parametrize("user", BOTH, indirect=True)
def test_initial_choices_and_stray_files_stop_no_restore_and_no_replica(user, node):
    chosen = ["innodb_page_size=4K", "lower_case_table_names=1"] + (["innodb_undo_tablespaces=3"] if user.engine == "mariadb" else [])
    server, n = Server(node(1), Layout(BOTH, settings=chosen)), node(2)
    server.create_table()
    for stray in ("notes.txt", "dump.sql.gz", "app/notes.txt", "app/t.ibd.old", "old files/deep/notes.txt"):
        path = pathlib.Path(server.n.data, stray)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("x" * 20000)
    pathlib.Path(server.n.data, "dangling").symlink_to("/nonexistent")
    repo = Repository(server.n)
    repo.back_up()
    run(server.n, "INSERT app.t VALUES (2)")
    repo.ship()
    repo.run("drill")
    repo.run("restore", copy_id=COPY, target={})
    assert serve(server.n, take_copy(repo, server.n), options=["--" + setting for setting in chosen]) == [1, 2]
    n.instance["settings"] = n.instance["settings"] + chosen
    n.start_with("max_connections=50").epoch = server.n.epoch
    n.do(REBUILD, history=OLD, **server.n.peer())
    n.follow(server.n, history=OLD)
    assert run(n, "SELECT i FROM App.T") == [1, 2]
