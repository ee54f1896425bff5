#!/usr/bin/python3
"""Writes the fixtures by running the released programs. Needs root; see README.md."""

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
from lab import REPO  # noqa: E402
from released import FIXTURES, run  # noqa: E402
from serverdirs import PG_BIN  # noqa: E402


def pack(name, directory, member):
    assert list((directory / member).glob("store/raft/snapshot-*")), "too few commits for a snapshot"
    run("tar", "-cJSf", FIXTURES / name, "-C", directory, "--exclude=*.log", "--exclude=*.mhabackup", member)


def write_node(programs):
    """The state of a node that was killed, its configuration and a backup. Returns what they hold."""
    with released.lab_of(programs, nodes=1) as lab:
        host = pathlib.Path(lab.dir, "n1")
        config, mha = contents.executor(lab, "config"), contents.executor(lab, "mha")
        contents.fill(config, 1400)
        contents.shell(lab, "user", "add", "alice", input=contents.PASSWORD + "\n")
        contents.shell(lab, "user", "grant", "alice", "readonly")
        contents.shell(lab, "cluster", "set", "replace_after_s", "1234")
        contents.shell(lab, "group", "edit-config", "main", "--set", "work_mem=8MB")
        contents.shell(lab, "group", "policy", "main", "on_failure=restart")
        contents.shell(lab, "token", "add", "reader")
        contents.shell(lab, "store", "backup", "--to", "store.mhabackup")
        columns = contents.columns(mha)
        expected = {"written_at": int(time.time()), "data": contents.user_data(config), "columns": columns,
                    "rows": {table: contents.rows(mha, table, columns[table]) for table in contents.LASTING_TABLES},
                    "epoch": lab.group()["epoch"]}
        lab.crash("n1")
        pack("state.tar.xz", host, "state")
        shutil.copyfile(host / "state/backup/store.mhabackup", FIXTURES / "store.mhabackup")
        for name in ("node.yaml", "vip.allow"):
            (FIXTURES / name).write_text((host / name).read_text().replace(str(host), "@DIR@").replace(PG_BIN, "@PG_BIN@"))
    return expected


def write_embedded(tree, directory):
    os.environ["MHA_LIB"] = str(tree / "build/release/lib/libmha4rdb.so.0")
    sys.path.insert(0, str(tree / "docs/examples"))
    import mha4rdb

    with mha4rdb.open_store(str(directory / "embedded")) as store:
        contents.fill(store.execute, 300)
        expected = contents.user_data(store.execute)
    pack("embedded.tar.xz", directory, "embedded")
    return expected


def write_names(tree, programs):
    with released.lab_of(programs, nodes=3, profile="relaxed") as lab:
        interface.exercise(lab)
        lists = {"names.txt": interface.without_a_cluster(tree, programs), "cluster-names.txt": interface.of_a_cluster(lab)}
    for name, lines in lists.items():
        (FIXTURES / name).write_text("".join(line + "\n" for line in sorted(lines)))


def main():
    tree = released.source_tree(pathlib.Path(REPO, "build/release"))
    programs = tree / "build/release/bin"
    with tempfile.TemporaryDirectory() as scratch:
        expected = {**write_node(programs), "embedded": write_embedded(tree, pathlib.Path(scratch))}
        (FIXTURES / "expected.json").write_text("{\n%s\n}\n" % ",\n".join(f'"{key}": {json.dumps(value)}' for key, value in expected.items()))
        write_names(tree, programs)
        for config in FIXTURES.glob("*.yaml"):
            released.check_config(programs, config.name, pathlib.Path(scratch))


if __name__ == "__main__":
    main()
