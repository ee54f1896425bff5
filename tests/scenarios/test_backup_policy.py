"""Backups at a fixed time, and weekly and monthly ones."""

import json
import time

from backups import WAIT_S, init, listing, refused, restore
from lab import wait_for
from scenario import ENGINES, NO_BACKUPS, scenario
from verification import shell


def ask(group, *words):
    return json.loads(shell(group, "-f", "json", *words).stdout)


@scenario(layouts=["arbiter"], empty=NO_BACKUPS, spoils=True)
def test_a_monthly_backup_outlives_keep(group):
    assert group.write(1)
    init(group, "log_interval=2s")
    first, store = listing(group)["backups"][0]["name"], ask(group, "backup", "list")["store"]["backups"][0]["name"]
    unconfirmed = shell(group, "backup", "set", "keep_monthly=12", check=False)
    assert unconfirmed.returncode != 0 and "go back" in unconfirmed.stderr and ask(group, "store", "status")["downgrade"]["possible"]
    shell(group, "-y", "backup", "set", "keep_weekly=4", "keep_monthly=12")
    wait_for("the way back to close", lambda: "monthly backups" in ask(group, "store", "status")["downgrade"]["reason"])
    for value in 2, 3:
        assert group.write(value)
        shell(group, "backup", "create")
    middle = listing(group)["backups"][1]
    shell(group, "backup", "set", "keep=4s")
    wait_for("the expiry", lambda: middle.get("weekly") or middle.get("monthly") or middle not in listing(group)["backups"], WAIT_S, every=1)
    wait_for("the store's expiry", lambda: len(ask(group, "backup", "list")["store"]["backups"]) <= 3, WAIT_S, every=1)
    shell(group, "backup", "set", "keep=1d")

    kept = listing(group)["backups"][0]
    assert (kept["name"], kept["checked"], kept["weekly"], kept["monthly"]) == (first, True, True, True)
    assert ask(group, "backup", "list")["store"]["backups"][0]["name"] == store
    assert "weekly, monthly" in shell(group, "backup", "list").stdout
    shell(group, "-y", "group", "restore", "main", "--backup", first, "--as", "other", "--port", "5440", "--vip", "10.77.0.101")
    client = [word.replace(group.env["LAB_DB_PORT"], "5440") for word in group.client_command("10.77.0.101", False)]
    assert group.run("client", *client, input="SELECT v FROM t ORDER BY v").stdout.split() == ["1"]
    shell(group, "-y", "group", "remove", "other")
    restore(group, [1], "--backup", first)


@scenario(layouts=["arbiter"], empty={ENGINES[1:]: "the schedule does not depend on the engine"}, spoils=True)
def test_a_backup_begins_at_its_time(group):
    init(group)
    for wrong in "2", "24:00", "2:5", "2am":
        refused(group, "a time of day", "backup", "set", "time=" + wrong)
    due = (int(time.time()) + 65) // 60 * 60
    shell(group, "backup", "set", time.strftime("time=%H:%M", time.localtime(due)))
    job = wait_for("the backup", lambda: (last := listing(group)["last"]["backup"]).get("scheduled") and last, WAIT_S, every=1)
    assert job["result"] == "ok" and job["started_at"] >= due * 1000
