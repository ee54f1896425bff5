"""Named restore points."""

import json
import signal

import pytest

from backups import WAIT_S, init, listing, refused, restore, wait_restic
from faults import children
from lab import wait_for
from openapi import Description
from scenario import ENGINES, NO_BACKUPS, scenario
from verification import shell

DESCRIPTION = Description()


def ask(group, *words):
    return json.loads(shell(group, "-f", "json", *words).stdout)


def points(group):
    """Waits for a new leader to read the repository."""
    def listed():
        done = shell(group, "-f", "json", "restore-point", "list", check=False)
        return done.returncode == 0 and json.loads(done.stdout)
    answer = wait_for("the list", listed, WAIT_S)
    DESCRIPTION.check("GET", "/v1/restore-points", 200, answer)
    return answer["points"]


def states(group):
    return [(point["name"], point["state"]) for point in points(group)]


def backups(group):
    """As pairs of a group, or "" for the store, and a name."""
    answer = ask(group, "backup", "list")
    DESCRIPTION.check("GET", "/v1/backup", 200, answer)
    return {(subject["name"], backup["name"]) for subject in (answer["store"], *answer["groups"]) for backup in subject["backups"]}


def expire(group, doomed):
    """Takes newer backups, and lowers `keep` until these are gone."""
    for _ in range(2):
        shell(group, "backup", "create")
    shell(group, "backup", "set", "keep=4s")
    wait_for("the expiry", lambda: not doomed & backups(group), WAIT_S, every=1)
    shell(group, "backup", "set", "keep=1d")


@pytest.mark.seconds(1200)
@scenario(layouts=["arbiter"], empty=NO_BACKUPS, spoils=True)
def test_a_restore_point_stays_until_it_is_deleted(group):
    assert "backups: not set up" in shell(group, "cluster", "status").stdout and "OK" in shell(group, "cluster", "check").stdout
    refused(group, "not set up", "restore-point", "create", "v2.4")
    init(group, "log_interval=2s")
    assert "backups:" not in shell(group, "cluster", "status").stdout
    assert group.write(1)
    group.store_sql("CREATE TABLE app (v int); INSERT INTO app VALUES (1)")
    for name in "", "a,b", "-", "升级", "x" * 64:
        refused(group, "1 to 63 of the characters", "restore-point", "create", "--", name)
    unconfirmed = shell(group, "restore-point", "create", "v2.4", check=False)
    assert unconfirmed.returncode != 0 and "go back to release 0.5.0" in unconfirmed.stderr
    assert ask(group, "store", "status")["downgrade"]["possible"] and not points(group)

    created = ask(group, "-y", "restore-point", "create", "v2.4")
    parts = {(part["group"], part["backup"]) for part in created["backups"]}
    assert created["state"] == "complete" and {name for name, _ in parts} == {"", "main"}
    assert "a restore point" in ask(group, "store", "status")["downgrade"]["reason"]
    assert shell(group, "backup", "list").stdout.count("point v2.4") == 2

    assert group.write(2)
    group.store_sql("UPDATE app SET v = 2")
    refused(group, "already exists", "restore-point", "create", "v2.4")
    shell(group, "restore-point", "create", "v2.4", "--if-not-exists")
    shell(group, "backup", "create")
    expire(group, backups(group) - parts)
    assert parts <= backups(group)

    refused(group, "does not exist", "group", "restore", "main", "--point", "v2.5")
    refused(group, "another target", "group", "restore", "main", "--point", "v2.4", "--latest")
    shell(group, "-y", "group", "restore", "main", "--point", "v2.4", "--as", "other", "--port", "5440", "--vip", "10.77.0.101")
    client = [word.replace(group.env["LAB_DB_PORT"], "5440") for word in group.client_command("10.77.0.101", False)]
    assert group.run("client", *client, input="SELECT v FROM t ORDER BY v").stdout.split() == ["1"]
    refused(group, "no backup of group other", "group", "restore", "other", "--point", "v2.4")
    shell(group, "-y", "group", "remove", "other")
    restore(group, [1], "--point", "v2.4")
    shell(group, "-y", "store", "restore", "--point", "v2.4")
    assert group.store_sql("SELECT v FROM app") == "1"
    expire(group, backups(group) - parts)
    assert [(point["id"], point["state"]) for point in points(group)] == [(created["id"], "complete")]

    shell(group, "-y", "restore-point", "delete", "v2.4")
    refused(group, "does not exist", "restore-point", "delete", "v2.4")
    refused(group, "does not exist", "store", "restore", "--point", "v2.4")
    expire(group, parts)
    shell(group, "-y", "backup", "stop")
    wait_for("a healthy cluster", lambda: shell(group, "cluster", "check", check=False).returncode == 0, WAIT_S)
    assert "backups: stopped" in shell(group, "cluster", "status").stdout


def begin_and_hold(group, name):
    """Stops the restic that fetches the group's new backup for its check."""
    started = ask(group, "-y", "restore-point", "create", name, "--no-wait")
    pid = wait_restic(group, group.primary(), "restore", "base")
    group.signal([pid], signal.SIGSTOP)
    return started["id"], pid


@scenario(layouts=["three"], empty={ENGINES[1:]: "the order of the parts does not depend on the engine"}, spoils=True)
def test_an_interrupted_restore_point_is_not_complete(group):
    assert group.write(1)
    init(group, "log_interval=2s")
    first, _ = begin_and_hold(group, "p")
    assert [part["group"] for part in points(group)[0]["backups"]] == ["main"] and states(group) == [("p", "creating")]
    assert ask(group, "restore-point", "create", "p", "--no-wait")["id"] == first
    refused(group, "p is being created", "restore-point", "create", "q")
    refused(group, "not complete", "group", "restore", "main", "--point", "p")
    refused(group, "p is being created", "store", "restore", "--backup", ask(group, "backup", "list")["store"]["backups"][-1]["name"])
    shell(group, "backup", "cancel", "main")
    wait_for("the failure", lambda: states(group) == [("p", "incomplete")], WAIT_S)
    assert "was cancelled" in points(group)[0]["problem"]
    shell(group, "backup", "create")
    assert states(group) == [("p", "incomplete")], "later backups must not complete it"
    refused(group, "not complete", "store", "restore", "--point", "p")

    assert group.write(2)
    second, pid = begin_and_hold(group, "p")
    generation = group.status()["generation"]
    group.signal(children(group, group.status()["leader"], "mhad"))
    wait_for("a new leader", lambda: (group.status() or {}).get("generation", 0) > generation, WAIT_S)
    group.signal([pid], signal.SIGCONT)
    wait_for("the restore point", lambda: states(group) == [("p", "complete")], WAIT_S, every=1)
    assert points(group)[0]["id"] == second != first
    assert [backup.get("point") for backup in listing(group)["backups"] if backup["checked"]][-1] == "p"
    assert group.write(3)
    restore(group, [1, 2], "--point", "p")


@scenario(layouts=["three"], empty={ENGINES[1:]: "the list does not depend on the engine"}, spoils=True)
def test_an_incomplete_restore_point_without_backups_stays_listed(group):
    init(group)
    for name in "p", "q":
        shell(group, "-y", "restore-point", "create", name, "--no-wait")
        shell(group, "backup", "cancel", "main")
        wait_for("the failure", lambda n=name: (n, "incomplete") in states(group), WAIT_S)
    generation = group.status()["generation"]
    group.signal(children(group, group.status()["leader"], "mhad"))
    wait_for("a new leader", lambda: (group.status() or {}).get("generation", 0) > generation, WAIT_S)
    assert states(group) == [("p", "incomplete"), ("q", "incomplete")] and "was cancelled" in points(group)[0]["problem"]
    refused(group, "delete it first", "restore-point", "create", "p")
    shell(group, "-y", "restore-point", "delete", "p")
    assert states(group) == [("q", "incomplete")]
