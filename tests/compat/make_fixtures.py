#!/usr/bin/python3
"""Writes the missing fixtures of one release by running its programs. Needs root; see README.md."""

import json
import os
import pathlib
import shutil
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

import backups  # noqa: E402
import contents  # noqa: E402
import interface  # noqa: E402
import released  # noqa: E402
from released import PREVIOUS, RELEASES, run, stop  # noqa: E402
from serverdirs import PG_BIN  # noqa: E402


def pack(release, name, directory, *members):
    run("tar", "-cJSf", release.fixtures / name, "-C", directory, "--exclude=*.log", "--exclude=*.mhabackup", *members)


def require_snapshot(state):
    assert list(state.glob("store/raft/snapshot-*")), "too few commits for a snapshot"


def write_json(path, fields):
    path.write_text("{\n%s\n}\n" % ",\n".join(f'"{key}": {json.dumps(value)}' for key, value in fields.items()))


def fill_cluster(lab):
    """Data, a user, a policy and a token."""
    contents.executor(lab, "config")("ALTER DATABASE config SET mha.dialect = 'sqlite'")
    contents.fill(contents.executor(lab, "config"), 1400)
    contents.shell(lab, "user", "add", "alice", input=contents.PASSWORD + "\n")
    contents.shell(lab, "user", "grant", "alice", "readonly")
    contents.shell(lab, "cluster", "set", "replace_after_s", "1234")
    contents.shell(lab, "token", "add", "reader")


def describe(lab):
    """What the store holds."""
    mha = contents.executor(lab, "mha")
    columns = contents.columns(mha)
    return {"written_at": int(time.time()), "data": contents.user_data(contents.executor(lab, "config")), "columns": columns,
            "rows": {table: contents.rows(mha, table, columns[table]) for table in contents.LASTING_TABLES},
            "typed": contents.typed_data(contents.executor(lab, "config"))}


def write_node(release, programs):
    """The state of a node that was killed, its configuration and a backup. Returns what they hold."""
    with released.lab_of(programs, nodes=1, more_groups=True) as lab:
        host = pathlib.Path(lab.dir, "n1")
        fill_cluster(lab)
        contents.shell(lab, "group", "edit-config", "main", "--set", "work_mem=8MB")
        contents.shell(lab, "group", "policy", "main", "on_failure=restart")
        contents.fill_typed(contents.executor(lab, "config"))
        contents.shell(lab, "group", "edit-config", "main", "--set", "archive_command=" + contents.SECRET)
        contents.shell(lab, "vip", "add", "10.77.0.110", "group:main")
        contents.shell(lab, "store", "backup", "--to", "store.mhabackup")
        expected = {**describe(lab), "epoch": lab.group()["epoch"]}
        lab.crash("n1")
        require_snapshot(host / "state")
        pack(release, "state.tar.xz", host, "state")
        shutil.copyfile(host / "state/backup/store.mhabackup", release.fixtures / "store.mhabackup")
        for name in ("node.yaml", "vip.allow"):
            (release.fixtures / name).write_text((host / name).read_text().replace(str(host), "@DIR@").replace(PG_BIN, "@PG_BIN@"))
    return expected


def write_embedded(release, tree, directory):
    os.environ["MHA_LIB"] = str(tree / "build/release/lib/libmha4rdb.so.0")
    sys.path.insert(0, str(tree / "docs/examples"))
    import mha4rdb

    with mha4rdb.open_store(str(directory / "embedded")) as store:
        contents.fill(store.execute, 300)
        expected = contents.user_data(store.execute)
    require_snapshot(directory / "embedded")
    pack(release, "embedded.tar.xz", directory, "embedded")
    return expected


def write_files(release, tree, programs):
    with tempfile.TemporaryDirectory() as scratch:
        expected = {**write_node(release, programs), "embedded": write_embedded(release, tree, pathlib.Path(scratch))}
        for config in release.fixtures.glob("*.yaml"):
            released.check_config(release, programs, config.name, pathlib.Path(scratch))
    write_json(release.fixtures / "expected.json", expected)


def write_names(release, tree, programs):
    with released.lab_of(programs, nodes=3, profile="relaxed") as lab:
        interface.exercise(lab)
        lists = {"names.txt": interface.without_a_cluster(tree, programs), "cluster-names.txt": interface.of_a_cluster(lab)}
    for name, lines in lists.items():
        (release.fixtures / name).write_text("".join(line + "\n" for line in sorted(lines)))


def write_three_nodes(release, programs):
    """The states of three nodes that were stopped one after the other. n3 lacks the last commits."""
    with released.lab_of(programs, nodes=3, engine="none") as lab:
        fill_cluster(lab)
        contents.shell(lab, "alert", "sink", "pager", contents.SINK)
        stop(lab, "n3")
        contents.fill_typed(contents.executor(lab, "config"))
        expected = describe(lab)
        stop(lab, "n2")
        stop(lab, "n1")
        require_snapshot(pathlib.Path(lab.dir, "n1/state"))
        pack(release, "three-nodes.tar.xz", lab.dir, *(host + "/state" for host in lab.hosts))
    write_json(release.fixtures / "three-nodes.json", expected)


def write_long_term(release, programs):
    """A node that keeps monthly backups (schema 14), and its repository (format 2)."""
    with released.lab_of(programs, nodes=1, engine="none") as lab:
        fill_cluster(lab)
        contents.fill_typed(contents.executor(lab, "config"))
        backups.init(lab)
        contents.shell(lab, "backup", "set", "keep_weekly=8", "keep_monthly=12")
        backups.init(lab)  # otherwise the repository records the settings only when backups next expire
        assert released.repository_owner(lab)["format"] == "2"
        expected = {"backup": contents.shell_json(lab, "backup", "list")["store"]["backups"][-1]["name"]}
        contents.shell(lab, "backup", "stop")  # the repository's path is not that of a later lab
        assert contents.executor(lab, "mha")("SELECT max(version) FROM schema_version") == [(14,)]
        expected |= describe(lab)
        stop(lab, "n1")
        pack(release, "long-term.tar.xz", lab.dir, "n1/state", os.path.basename(backups.prepare(lab)[0]))
    write_json(release.fixtures / "long-term.json", expected)


def main():
    release = next((r for r in RELEASES[1:] if sys.argv[1:] == [r.commit]), None)
    if release is None:
        sys.exit("usage: make_fixtures.py " + " | ".join(map(str, RELEASES[1:])))
    tree = released.source_tree(release)
    programs = tree / "build/release/bin"

    def lacks(name):
        return not (release.fixtures / name).exists()

    if lacks("expected.json"):
        write_files(release, tree, programs)
    if release is PREVIOUS and lacks("names.txt"):
        write_names(release, tree, programs)
    if release.directory == "0.3.0" and lacks("three-nodes.json"):
        write_three_nodes(release, programs)
    if release.directory == "0.5.0" and lacks("long-term.json"):
        write_long_term(release, programs)


if __name__ == "__main__":
    main()
