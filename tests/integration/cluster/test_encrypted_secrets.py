"""The store's secrets are encrypted under a key that only data nodes and backups hold. The tests share one lab; the last one ends it."""

import json
import pathlib
import shutil

import pytest

from lab import Lab, wait_for

pytestmark = pytest.mark.lab

SECRET = "only-for-data-nodes"
COMMAND = f"/bin/true --password {SECRET} %p"
DOCUMENT = {"settings": {"archive_command": COMMAND, "work_mem": "4711kB"},
            "hba": [f"host nowhere nobody 127.0.0.1/32 ldap ldapserver=127.0.0.1 ldapbasedn=x ldapbinddn=x ldapbindpasswd={SECRET}"],
            "nodes": {"n2": {"settings": {"app.api_key": SECRET}}}}
WEBHOOK = f"http://127.0.0.1:9/{SECRET}"


def shell(lab, *words, host="n1", check=True):
    return lab.run_again("exit code 4\n", "exec", host, "mha-shell", "-y", *words, check=check)


def document(lab, host="n1"):
    return json.loads(shell(lab, "-f", "json", "group", "show-config", "main", host=host).stdout)["config"]


def key_file(lab, host):
    return pathlib.Path(lab.dir, host, "state/tls/secrets.key")


def files_with(lab, folder, text):
    found = []
    for path in pathlib.Path(lab.dir, folder).rglob("*"):
        try:
            found += [str(path)] if path.is_file() and text.encode() in path.read_bytes() else []
        except FileNotFoundError:  # Raft renames its segments
            pass
    return found


@pytest.fixture(name="lab", scope="module")
def two_nodes_and_an_arbiter():
    with Lab(nodes=2, arbiter=True) as lab:
        path = pathlib.Path(lab.dir, "document.json")
        path.write_text(json.dumps(DOCUMENT))
        shell(lab, "group", "edit-config", "main", "--file", path)
        yield lab


def test_neither_the_arbiter_nor_an_sql_reader_sees_a_secret(lab):
    signing_secret = shell(lab, "alert", "sink", "pager", WEBHOOK).stdout.strip()
    assert WEBHOOK in shell(lab, "alert", "sinks").stdout
    assert SECRET in shell(lab, "group", "edit-config", "main", "--set", "archive command=" + SECRET, check=False).stderr
    shell(lab, "group", "edit-config", "main", "--set", "archive_command=", "--set", "work_mem=4712kB")
    assert COMMAND in shell(lab, "-f", "json", "group", "diff", "main").stdout
    shell(lab, "group", "rollback", "main", "1")
    assert document(lab) == DOCUMENT
    wait_for("the servers to get the command", lambda: all(files_with(lab, host + "/state/config/main", "version 3") for host in lab.data_hosts))
    assert all(files_with(lab, host + "/state/config/main", COMMAND) for host in lab.data_hosts)

    wait_for("the arbiter to have the last version", lambda: files_with(lab, "arb/state/store", "work_mem: 4712kB -> 4711kB"))
    assert files_with(lab, "arb", SECRET) + files_with(lab, "arb", signing_secret) + files_with(lab, "arb/state/store", "PRIVATE KEY") == []
    key = key_file(lab, "n1").read_text()
    assert key == key_file(lab, "n2").read_text() and key_file(lab, "n2").stat().st_mode & 0o077 == 0
    assert files_with(lab, "arb", key.strip()) == []
    rows = "".join(lab.psql(lab.vip, "SELECT * FROM " + table, database="mha", port=lab.env["LAB_SQL_PORT"])
                   for table in ("group_config", "audit", "event", "operation", "policy"))
    assert '"work_mem":"4711kB"' in rows and SECRET not in rows
    shell(lab, "alert", "sink", "pager")


@pytest.mark.long
def test_a_cluster_without_its_key_serves_and_says_what_it_cannot_do(lab):
    key = key_file(lab, "n1").read_text()
    for host in lab.data_hosts:
        lab.crash(host)
        key_file(lab, host).unlink()
    for host in lab.data_hosts:
        lab.start(host)
    lab.wait_redundant()
    for words in (("cert", "issue", "bob", "--out", lab.dir + "/bob"), ("group", "show-config", "main"),
                  ("group", "edit-config", "main", "--set", "work_mem=1MB"), ("alert", "sink", "pager", WEBHOOK)):
        assert "lacks the key for the store's secrets" in shell(lab, *words, check=False).stderr, words
    assert "its secrets could not be restored" in shell(lab, "store", "backup", check=False).stderr
    old = lab.primary()
    lab.crash(old)
    new = lab.wait_primary(not_this=old)
    assert files_with(lab, new + "/state/config/main", COMMAND)

    key_file(lab, old).write_text(key)
    shutil.chown(key_file(lab, old), key_file(lab, old).parent.owner())
    lab.start(old)
    wait_for("the leader to get the key", key_file(lab, new).exists)
    lab.wait_redundant()
    assert document(lab) == DOCUMENT
    shell(lab, "cert", "issue", "bob", "--out", lab.dir + "/bob")


def test_a_backup_is_enough_to_restore_the_secrets(lab):
    backup = pathlib.Path(lab.dir, "store.mhabackup")
    shutil.copyfile(json.loads(shell(lab, "-f", "json", "store", "backup").stdout)["path"], backup)
    backup.chmod(0o644)
    for host in lab.hosts:
        lab.crash(host)
    renewal = lab.run("exec", "arb", "mhad", "renew", "--config", lab.dir + "/arb/node.yaml", check=False)
    assert "an arbiter cannot decrypt the CA's key" in renewal.stderr
    lab.wipe("n1")
    assert not key_file(lab, "n1").exists()
    lab.start("n1")
    wait_for("the restore", lambda: shell(lab, "cluster", "init", "--restore", backup, check=False).returncode == 0, 60, 0.2)
    wait_for("the group", lambda: shell(lab, "group", "show-config", "main", check=False).returncode == 0)
    assert document(lab) == DOCUMENT
    shell(lab, "cert", "issue", "carol", "--out", lab.dir + "/carol")
    wait_for("the group to wait for its data", lambda: "n1 lacks the database" in shell(lab, "cluster", "status", check=False).stdout)
    shell(lab, "group", "unblock", "main")
    wait_for("a new database", lambda: "steady" in shell(lab, "cluster", "status", check=False).stdout, 90)
