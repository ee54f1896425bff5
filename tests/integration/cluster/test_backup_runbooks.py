"""Types docs/backup.md and its two runbooks on fresh hosts."""

import json
import time

import pytest

from backups import WAIT_S, instant
from guide import Proofreader, status
from lab import wait_for
from runbooks import follow, fresh_hosts, grow, page, set_up, sql

pytestmark = pytest.mark.lab


def test_restore_to_a_time(tmp_path):
    with fresh_hosts(tmp_path, "n1") as guide, Proofreader(guide.hosts, "backup.md") as reader:
        n1 = guide.hosts["n1"]
        guide.follow("Create the cluster")
        reader.follow("Setting up")
        sql(n1, "CREATE TABLE t AS SELECT 1 AS v")
        before = instant()
        sql(n1, "DROP TABLE t")
        reader.follow("Restoring a group", before)
        assert sql(n1, "TABLE t") == ["1"]


@pytest.mark.long
def test_rebuild_after_losing_every_host(tmp_path):
    with fresh_hosts(tmp_path, "n1", "n2", "n3") as guide:
        n1 = set_up(guide)
        grow(guide)
        n1.run("mha-shell", "sql", "-c", "CREATE TABLE kept (v int); INSERT INTO kept VALUES (42)")
        credentials, written = n1.run("cat", "/etc/backup.env"), time.time()

        def is_stored():
            listed = json.loads(n1.run("mha-shell", "-f", "json", "backup", "list"))
            if not listed["groups"][0]["listed"]:  # by the new leader
                return False
            return min(listed["groups"][0]["ranges"][-1]["to"], listed["store"]["last"]["backup"]["started_at"]) > written * 1000
        wait_for("the writes to reach the repository by themselves", is_stored, WAIT_S, every=1)
        print("stored after %.0f s" % (time.time() - written))

    files = set(tmp_path.rglob("*"))
    with fresh_hosts(tmp_path, "n1", "n2", "n3") as guide:
        n1, (first, others, take_over) = guide.hosts["n1"], page("runbooks/rebuild.md")
        assert "password" in n1.run("env", "RESTIC_PASSWORD=wrong", "mhad", "init", "--from", "/srv/backup", check=False)
        n1.run("test", "!", "-e", "/etc/mha4rdb/node.yaml")
        n1.run("tee", "/etc/backup.env", text=credentials)
        follow(guide, first, others)
        assert [sql(host, "TABLE t") for host in guide.hosts.values()] == [["1"]] * 3
        assert "42" in n1.run("mha-shell", "sql", "-c", "SELECT v FROM kept")
        assert [(vip["address"], vip["holder"]) for vip in status(n1)["vips"]] == [("10.77.0.100", "n1")]
        assert "already belongs to a cluster" in n1.run(*first.commands[0].split(), check=False)
        assert "--force" in n1.run(*take_over.commands[0].split()[:-1], check=False)
        assert set(tmp_path.rglob("*")) == files and "backup_failing" in str(status(n1))
        follow(guide, take_over)
        assert "backup_failing" not in str(status(n1))


@pytest.mark.long
def test_a_rebuild_restores_every_group_that_has_a_backup(tmp_path):
    with fresh_hosts(tmp_path, "n1") as guide:
        n1 = set_up(guide)
        for name in "abc":
            n1.run("mha-shell", "group", "restore", "main", "--latest", "--as", name)
        n1.run("mha-shell", "backup", "create")
        credentials = n1.run("cat", "/etc/backup.env")
    with fresh_hosts(tmp_path, "n1") as guide:
        n1 = guide.hosts["n1"]
        n1.run("mv", "/srv/backup/group-a", "/srv/backup/lost")
        n1.run("tee", "/etc/backup.env", text=credentials)
        output = n1.run(*page("runbooks/rebuild.md")[0].commands[0].split(), check=False)
        assert "group a was not restored" in output and output.count("is restored to") == 3, output
        assert "warning: revocations, dropped users and password changes" in output
        assert sql(n1, "TABLE t") == sql(n1, "TABLE t", "c", 5436) == ["1"]


@pytest.mark.long
def test_undo_a_mistake_in_the_store(tmp_path):
    with fresh_hosts(tmp_path, "n1", "n2", "n3") as guide:
        n1, (export, restore, undo) = set_up(guide), page("runbooks/undo-mistake.md")[4:]
        grow(guide)
        n1.run("mha-shell", "sql", "-c", "CREATE TABLE t (v text); INSERT INTO t VALUES ('right')")
        n1.run("mha-shell", "backup", "create")
        name = n1.run("mha-shell", "-f", "csv", "backup", "list").splitlines()[-1].split(",")[1]
        before = instant()
        n1.run("mha-shell", "sql", "-c", "UPDATE t SET v = 'wrong'")
        for command in export.commands:
            guide.type("n1", command.replace("20300131-142950", name).replace("earlier.db", "/srv/backup/earlier.db"))
        assert b"right" in (tmp_path / "earlier.db").read_bytes()
        follow(guide, restore, at=before)
        assert "right" in n1.run("mha-shell", "sql", "-c", "SELECT v FROM t")
        follow(guide, undo)
        assert "wrong" in n1.run("mha-shell", "sql", "-c", "SELECT v FROM t")


@pytest.mark.long
def test_undo_a_mistake(tmp_path):
    with fresh_hosts(tmp_path, "n1", "n2", "n3") as guide:
        set_up(guide)
        n2, (beside, remove, in_place, undo) = grow(guide), page("runbooks/undo-mistake.md")[:4]
        before = instant()
        sql(n2, "UPDATE t SET v = 2")
        follow(guide, beside, at=before)
        assert sql(n2, "TABLE t", "earlier", 5434) == ["1"] and sql(n2, "TABLE t") == ["2"]
        follow(guide, remove, in_place, at=before)
        assert sql(n2, "TABLE t") == ["1"]
        follow(guide, undo)
        assert sql(n2, "TABLE t") == ["2"]


@pytest.mark.long
def test_a_rebuild_from_before_a_change_of_the_password(tmp_path):
    with fresh_hosts(tmp_path, "n1") as guide:
        n1 = set_up(guide)
        older = json.loads(n1.run("mha-shell", "-f", "json", "backup", "list"))["store"]["backups"][-1]["name"]
        n1.run("mha-shell", "-y", "group", "remove", "main")
        n1.run("env", "RESTIC_PASSWORD=second", "mha-shell", "-y", "backup", "password")
        credentials = n1.run("cat", "/etc/backup.env")
    with fresh_hosts(tmp_path, "n1") as guide:
        n1, rebuild = guide.hosts["n1"], [*page("runbooks/rebuild.md")[0].commands[0].split(), "--backup", older]
        n1.run("tee", "/etc/backup.env", text=credentials)
        assert "wrong password" in n1.run(*rebuild, check=False)
        n1.run("tee", "/etc/backup.env", text="RESTIC_PASSWORD=second")
        n1.run(*rebuild)
        assert sql(n1, "TABLE t") == ["1"]


@pytest.mark.long
def test_rebuild_from_a_restore_point(tmp_path):
    def names(host):
        done = host.call("mha-shell", "-f", "json", "restore-point", "list")
        return [(point["name"], point["state"]) for point in json.loads(done.stdout or '{"points": []}')["points"]]

    with fresh_hosts(tmp_path, "n1") as guide:
        n1 = set_up(guide)
        n1.run("mha-shell", "sql", "-c", "CREATE TABLE kept (v int); INSERT INTO kept VALUES (41)")
        n1.run("mha-shell", "-y", "restore-point", "create", "before")
        sql(n1, "UPDATE t SET v = 2")
        n1.run("mha-shell", "sql", "-c", "UPDATE kept SET v = 42")
        for name in "after", "deleted":
            n1.run("mha-shell", "restore-point", "create", name)
        n1.run("mha-shell", "-y", "restore-point", "delete", "deleted")
        findings = "set -a; . /etc/backup.env; restic -r /srv/backup/store snapshots --no-lock --no-cache --json"
        wait_for("the repository to record the deletion", lambda: "finding=released" in n1.run("sh", "-c", findings), WAIT_S, every=1)
        credentials = n1.run("cat", "/etc/backup.env")
    with fresh_hosts(tmp_path, "n1") as guide:
        n1, (first, _, take_over) = guide.hosts["n1"], page("runbooks/rebuild.md")
        n1.run("tee", "/etc/backup.env", text=credentials)
        assert "it has: after, before" in n1.run(*first.commands[0].split(), "--point", "deleted", check=False)
        n1.run("test", "!", "-e", "/etc/mha4rdb/node.yaml")
        n1.run(*first.commands[0].split(), "--point", "before")
        assert sql(n1, "TABLE t") == ["1"] and "41" in n1.run("mha-shell", "sql", "-c", "SELECT v FROM kept")
        follow(guide, take_over)
        wait_for("the points", lambda: names(n1)[:2] == [("before", "complete"), ("after", "complete")], WAIT_S)
        n1.run("mha-shell", "-y", "group", "restore", "main", "--point", "after")
        assert sql(n1, "TABLE t") == ["2"]
