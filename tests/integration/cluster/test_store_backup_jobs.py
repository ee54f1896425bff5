"""The store's backups that lose their leader or fall behind are reported, and are not simply started again."""

import os
import signal

import pytest

from backups import WAIT_S, init, wait_restic
from lab import Lab, wait_for
from verification import shell

pytestmark = [pytest.mark.lab, pytest.mark.long]


def problems(lab):
    return " ".join(reason["text"] for reason in (lab.status() or {}).get("health", {}).get("reasons", []))


def stop_restic(lab, leader):
    pid = wait_restic(lab, leader, "backup", repository="")
    os.kill(pid, signal.SIGSTOP)
    return pid


def test_a_backup_that_costs_two_leaders_is_reported_and_waits():
    with Lab(engine="none") as lab:
        init(lab, "log_interval=2s")
        lab.store_sql("CREATE TABLE t (i int)")
        for _ in range(2):
            before = lab.status()
            restic = stop_restic(lab, before["leader"])
            lab.signal([*lab.pids(before["leader"], "mha-stored"), restic])
            wait_for("another controller", lambda b=before: (lab.status() or b)["generation"] > b["generation"], every=0.05)
        wait_for("the finding", lambda: "its leader was lost 2 times in a row" in problems(lab), 60)
        assert not any(lab.pids(host, "restic") for host in lab.hosts)
        shell(lab, "backup", "create")
        wait_for("the finding to end", lambda: "lost" not in problems(lab))


def test_a_scheduled_file_that_costs_its_leader_is_recorded_as_failed():
    with Lab(nodes=1, engine="none") as lab:
        lab.crash("n1")
        with open(f"{lab.dir}/n1/node.yaml", "a", encoding="ascii") as config:
            config.write('backup: {every: 1m, command: "sleep 100 #"}\n')
        lab.start("n1")
        wait_for("the backup to begin", lambda: lab.store_sql("SHOW mha.backup", check=False).startswith("running"), 60)
        lab.crash("n1")
        lab.start("n1")
        wait_for("the event", lambda: "the leader was lost during the backup" in lab.shell("n1", "cluster", "events", check=False).stdout, 60)
        assert not lab.store_sql("SHOW mha.backup").startswith("running")


def test_changes_that_wait_for_their_backup_are_a_finding():
    with Lab(nodes=1, engine="none") as lab:
        init(lab, "log_interval=2s")
        lab.store_sql("CREATE TABLE t (i int)")
        restic = stop_restic(lab, "n1")
        wait_for("the finding", lambda: "changes of the store have waited 3 minutes" in problems(lab), WAIT_S, every=2)
        os.kill(restic, signal.SIGCONT)
        wait_for("the finding to end", lambda: "waited" not in problems(lab), WAIT_S)
