"""`group edit-config --check`."""

import json

from lab import wait_for
from openapi import Description
from scenario import SIMULATED, scenario
from verification import shell


def check(group, *settings):
    answer = json.loads(shell(group, "-f", "json", "group", "edit-config", "main", "--check", *("--set=" + one for one in settings)).stdout)
    Description().check("POST", "/v1/groups/{group}/config", 200, answer)
    return answer


def stored(group):
    return json.loads(shell(group, "-f", "json", "group", "show-config", "main").stdout)


def wait_applied(group):
    """Returns what the server is waiting for a restart for."""
    number = stored(group)["number"]
    instance = wait_for("the version", lambda: (found := group.group()["instances"][0]).get("config") == number and found)
    return instance["config_text"] if instance["restart_pending"] else ""


@scenario(layouts=["single"], empty={SIMULATED: "it has no group configuration"}, short=["postgresql-single"], spoils=True)
def test_a_check_predicts_the_restart_and_changes_nothing(group):
    dynamic, fixed = ("wait_timeout", "back_log") if group.is_mysql else ("lock_timeout", "max_files_per_process")
    assert "not saved" in shell(group, "group", "edit-config", "main", "--check", "--set", dynamic + "=7000").stderr  # still version 0
    shell(group, "group", "edit-config", "main", "--set", dynamic + "=7000")
    before = stored(group)
    answer = check(group, dynamic + "=8000")
    assert (answer["changes"], answer["restart_for"]) == ([{"name": dynamic, "from": "7000", "to": "8000"}], "")
    assert check(group, dynamic + "=", fixed + "=123")["restart_for"] == fixed
    said = shell(group, "group", "edit-config", "main", "--check", "--set", fixed + "=123")
    assert fixed in said.stdout and "`mha-shell group restart main` for: " + fixed in said.stderr and "not saved" in said.stderr
    wrong = shell(group, "group", "edit-config", "main", "--check", "--set", dynamic + "=soon", check=False)
    assert wrong.returncode != 0 and "invalid value" in wrong.stderr
    assert stored(group) == before and wait_applied(group) == ""

    shell(group, "group", "edit-config", "main", "--set", dynamic + "=", "--set", fixed + "=123")
    assert wait_applied(group) == fixed
    assert check(group, dynamic + "=9000")["restart_for"] == "", "an earlier change is not this one's"
