#!/usr/bin/python3
"""Writes the fixtures of one release by running its programs. Needs root; see README.md."""

import json
import os
import pathlib
import shutil
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

import contents  # noqa: E402
import interface  # noqa: E402
import released  # noqa: E402
from released import RELEASES, run  # noqa: E402
from serverdirs import PG_BIN  # noqa: E402


def pack(release, name, directory, member):
    assert list((directory / member).glob("store/raft/snapshot-*")), "too few commits for a snapshot"
    run("tar", "-cJSf", release.fixtures / name, "-C", directory, "--exclude=*.log", "--exclude=*.mhabackup", member)


def write_node(release, programs):
    """The state of a node that was killed, its configuration and a backup. Returns what they hold."""
    with released.lab_of(programs, nodes=1, more_groups=release.schema >= 10) as lab:
        host = pathlib.Path(lab.dir, "n1")
        config, mha = contents.executor(lab, "config"), contents.executor(lab, "mha")
        contents.fill(config, 1400)
        contents.shell(lab, "user", "add", "alice", input=contents.PASSWORD + "\n")
        contents.shell(lab, "user", "grant", "alice", "readonly")
        contents.shell(lab, "cluster", "set", "replace_after_s", "1234")
        contents.shell(lab, "group", "edit-config", "main", "--set", "work_mem=8MB")
        contents.shell(lab, "group", "policy", "main", "on_failure=restart")
        contents.shell(lab, "token", "add", "reader")
        typed = {}
        if release.schema >= 10:
            contents.fill_typed(contents.executor(lab, "config"))
            contents.shell(lab, "group", "edit-config", "main", "--set", "archive_command=" + contents.SECRET)
            contents.shell(lab, "vip", "add", "10.77.0.110", "group:main")
            typed = {"typed": contents.typed_data(contents.executor(lab, "config"))}
        contents.shell(lab, "store", "backup", "--to", "store.mhabackup")
        columns = contents.columns(mha)
        expected = {"written_at": int(time.time()), "data": contents.user_data(config), "columns": columns,
                    "rows": {table: contents.rows(mha, table, columns[table]) for table in contents.LASTING_TABLES},
                    "epoch": lab.group()["epoch"], **typed}
        lab.crash("n1")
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
    pack(release, "embedded.tar.xz", directory, "embedded")
    return expected


def write_names(release, tree, programs):
    with released.lab_of(programs, nodes=3, profile="relaxed") as lab:
        interface.exercise(lab)
        lists = {"names.txt": interface.without_a_cluster(tree, programs), "cluster-names.txt": interface.of_a_cluster(lab)}
    for name, lines in lists.items():
        (release.fixtures / name).write_text("".join(line + "\n" for line in sorted(lines)))


def main():
    release = next((r for r in RELEASES if sys.argv[1:] == [r.commit]), None)
    if release is None:
        sys.exit("usage: make_fixtures.py " + " | ".join(map(str, RELEASES)))
    tree = released.source_tree(release)
    programs = tree / "build/release/bin"
    with tempfile.TemporaryDirectory() as scratch:
        expected = {**write_node(release, programs), "embedded": write_embedded(release, tree, pathlib.Path(scratch))}
        (release.fixtures / "expected.json").write_text("{\n%s\n}\n" % ",\n".join(f'"{key}": {json.dumps(value)}' for key, value in expected.items()))
        write_names(release, tree, programs)
        for config in release.fixtures.glob("*.yaml"):
            released.check_config(release, programs, config.name, pathlib.Path(scratch))


if __name__ == "__main__":
    main()
