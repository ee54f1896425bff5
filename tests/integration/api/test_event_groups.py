"""An event about a group has the group in its own field, whichever part of the cluster records it."""

import json
import re

import pytest

from lab import Lab, wait_for

pytestmark = [pytest.mark.lab, pytest.mark.long]


def test_events_of_a_group_carry_its_name():
    with Lab(more_groups=True) as lab:
        leader = lab.wait_redundant()["leader"]
        replica = next(host for host in lab.data_hosts if host not in (leader, lab.primary()))

        def events():
            return json.loads(lab.shell(leader, "--format", "json", "cluster", "events", "--limit", "1000").stdout)["events"]

        with open(f"{lab.dir}/{replica}/node.yaml", "a", encoding="ascii") as f:
            f.write("hooks: {on_role_change: {command: 'false'}}\n")
        lab.signal(lab.pids(replica, "mha-dbd")[0])
        wait_for("the replica's events", lambda: all(text in str(events()) for text in ("mha-dbd main failed", "hook on_role_change failed")))
        lab.wait_redundant()
        for command in ("group policy main failover_delay=5s", f"group tag main {replica} priority=5", "group unblock main",
                        "group edit-config main --set work_mem=5MB", "group verify main", f"group restart main {replica}",
                        "group switchover main --at +90m", "group cancel main",
                        "vip add 10.77.0.120 main", "vip remove 10.77.0.120", "group remove main"):
            before = events()[-1]["id"]
            lab.shell(replica, "-y", *command.split())
            assert [event for event in events() if event["id"] > before and event["group"] == "main"], command
        assert [event["text"] for event in events() if re.search(r"\bmain\b", event["text"]) and event["group"] != "main"] == []
