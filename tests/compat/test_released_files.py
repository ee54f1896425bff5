"""What the released versions wrote opens with all of its contents."""

import os
import pathlib
import shutil
import sys
import tempfile
import time

import psycopg2
import pytest

import contents
import library
import released
from lab import REPO, Lab, wait_for
from released import RELEASES
from storenode import BIN, NEEDS_STORED

sys.path.append(REPO + "/tests/conformance")
from dbd import Dbd  # noqa: E402

pytestmark = [NEEDS_STORED, pytest.mark.parametrize("release", RELEASES, ids=str)]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="the fixture's files belong to root, mha and postgres")


@pytest.fixture(name="folder")
def folder_for_other_users():
    with tempfile.TemporaryDirectory(prefix="mha") as path:
        os.chmod(path, 0o755)
        yield pathlib.Path(path)


@pytest.fixture(name="lab", scope="module")
def one_host():
    with Lab(nodes=1, engine="none") as lab:
        yield lab


def replace_host(release, lab):
    """An empty, stopped n1 with the released configuration files, at the time when the fixtures were written."""
    host = pathlib.Path(lab.dir, "n1")
    lab.crash("n1")
    lab.wipe("n1")
    (host / "pg").mkdir(mode=0o755)
    shutil.chown(host / "pg", "postgres", "postgres")
    for name in ("node.yaml", "vip.allow"):
        released.install_config(release, name, host / name)
    lab.set_clock("n1", release.expected["written_at"] + 60 - int(time.time()))
    return host


def read_store(lab, database, read):
    """Retries while the store starts or elects its leader."""
    def attempt():
        try:
            return [read(contents.executor(lab, database))]
        except psycopg2.OperationalError:
            return None
    return wait_for("the store to answer", attempt, 60, 0.2)[0]


def assert_rows_are_kept(release, lab, tables):
    for table in tables:
        found = read_store(lab, "mha", lambda execute: contents.rows(execute, table, release.expected["columns"][table]))
        assert release.expected["rows"][table] and [row for row in release.expected["rows"][table] if row not in found] == [], table


def assert_data_users_and_policies_are_kept(release, lab):
    assert read_store(lab, "config", contents.user_data) == release.expected["data"]
    if release.schema >= 10:
        assert read_store(lab, "config", contents.typed_data) == release.expected["typed"]
        wait_for("the decrypted setting", lambda: contents.SECRET in contents.shell(lab, "group", "show-config", "main", check=False).stdout)
    dsn = f"host={lab.env['LAB_ADDRESS_n1']} port={lab.env['LAB_SQL_PORT']} dbname=config user=alice password='{contents.PASSWORD}'"
    wait_for("alice to log in", lambda: lab.run("client", "psql", "-XAt", dsn, "-c", "SELECT count(*) FROM sample", check=False).stdout == "3\n")
    policies = contents.shell_json(lab, "cluster", "policy")["policies"]
    assert [p["value"] for p in policies if p["name"] == "replace_after_s"] == ["1234"]
    read_store(lab, "config", lambda execute: execute("UPDATE counter SET n = n + 1"))


@pytest.mark.lab
def test_a_node_starts_from_its_state_directory(release, lab):
    host = replace_host(release, lab)
    released.unpack(release, "state.tar.xz", host)
    assert "needs no repair" in released.run(BIN / "mhad", "repair", "--config", host / "node.yaml")
    lab.start("n1")
    wait_for("the schema of 0.4.0", lambda: read_store(lab, "mha", lambda run: run("SELECT max(version) FROM schema_version")) == [(13,)], 60)
    assert_data_users_and_policies_are_kept(release, lab)
    assert_rows_are_kept(release, lab, contents.LASTING_TABLES)
    columns = read_store(lab, "mha", contents.columns)
    assert [(table, name) for table, names in release.expected["columns"].items() for name in names if name not in columns.get(table, [])] == []
    group, = contents.shell_json(lab, "cluster", "status")["groups"]
    assert (group["name"], group["epoch"], group["on_failure"]) == ("main", release.expected["epoch"], "restart")
    assert "reader" in contents.shell(lab, "token", "list").stdout
    encrypted = "SELECT 1 FROM event WHERE text LIKE 'encrypting the secrets%'"
    if release.schema >= 10:
        encrypted = "SELECT 1 FROM policy WHERE name = 'secrets_encrypted' AND value = '1'"
    wait_for("the CA's key to be encrypted", lambda: read_store(lab, "mha", lambda run: run(encrypted)), 60)
    contents.shell(lab, "cert", "issue", "bob", "--out", host / "bob")  # the CA's key is in the store
    released.run("openssl", "verify", "-no_check_time", "-CAfile", host / "state/tls/ca.pem", host / "bob/admin.pem")


@pytest.mark.lab
def test_a_backup_is_restored(release, lab):
    backup = replace_host(release, lab) / "store.mhabackup"
    shutil.copyfile(release.fixtures / backup.name, backup)
    backup.chmod(0o644)
    lab.start("n1")
    contents.shell(lab, "store", "verify", backup)
    wait_for("the restore", lambda: contents.shell(lab, "cluster", "init", "--restore", backup, check=False).returncode == 0, 60, 0.2)
    assert_data_users_and_policies_are_kept(release, lab)


@needs_root
def test_mha_dbd_remembers_its_epochs(release, folder):
    dbd = Dbd(str(folder), "n1", "postgresql")
    released.unpack(release, "state.tar.xz", dbd.dir, "state/dbd")
    try:
        report = dbd.start().report
        assert (report.epoch, report.promoted_epoch) == (release.expected["epoch"], release.expected["epoch"])
    finally:
        dbd.end()


def test_an_embedded_store_opens(release, folder):
    released.unpack(release, "embedded.tar.xz", folder, "--no-same-owner")
    assert "needs no repair" in released.run(BIN / "mhad", "repair", "--directory", folder / "embedded")
    with library.load().open_store(str(folder / "embedded")) as store:
        assert contents.user_data(store.execute) == release.expected["embedded"]
        assert store.execute("PRAGMA integrity_check") == [("ok",)]
        store.execute("DELETE FROM sample WHERE id = 1")
    with library.load().open_store(str(folder / "embedded")) as store:
        assert store.execute("SELECT n FROM counter") == [(release.expected["embedded"]["counter"] - 1,)]


@needs_root
def test_the_configurations_are_accepted(release, folder):
    names = [path.name for path in release.fixtures.glob("*.yaml")]
    assert {"node.yaml", "every-key.yaml"} <= set(names)
    for name in names:
        released.check_config(release, BIN, name, folder)
