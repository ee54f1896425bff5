"""The long steps of backups, drills and restores go on when the leader changes."""

import os
import signal

from backups import WAIT_S, assert_everywhere, init, instant, listing, start_job, wait_job, wait_restic
from lab import wait_for
from scenario import ENGINES, scenario


def is_worker_stored(group, verb):
    sql = "SELECT json_extract(value, '$.worker.op') FROM policy WHERE value LIKE '%\"worker\"%'"
    op = group.psql(group.first, sql, database="mha", port=group.env["LAB_SQL_PORT"], check=False)
    return op and (op == "base") == (verb == "backup")


def change_leader_during(group, verb, phase):
    """The same restic process has to finish the work."""
    pid = wait_restic(group, group.first, verb, "base")
    os.kill(pid, signal.SIGSTOP)
    wait_for("the worker's report", lambda: listing(group)["running"]["phase"] == phase)
    wait_for("the worker's record", lambda: is_worker_stored(group, verb))
    before = group.status()
    for store in group.pids(before["leader"], "mha-stored"):
        os.kill(int(store), signal.SIGKILL)
    wait_for("another controller", lambda: (group.status() or before)["generation"] > before["generation"], every=0.5)
    wait_for("the report to reach it", lambda: listing(group)["running"]["phase"] == phase, WAIT_S, every=0.5)
    assert wait_restic(group, group.first, verb, "base") == pid
    os.kill(pid, signal.SIGCONT)


@scenario(layouts=["arbiter"], empty={ENGINES[1:]: "the controller's part does not depend on the engine"}, spoils=True)
def test_the_next_leader_adopts_the_worker(group):
    init(group)
    assert group.write(1)
    job = start_job(group, "backup", "create", "main")
    change_leader_during(group, "backup", "copying")
    change_leader_during(group, "restore", "fetching")
    assert wait_job(group, "backup", job)["result"] == "ok"
    assert len(listing(group)["backups"]) == 2

    target = instant()
    assert group.write(2)
    job = start_job(group, "group", "restore", "main", "--time", target)
    change_leader_during(group, "restore", "fetching")
    assert wait_job(group, "restore", job)["result"] == "ok"
    assert_everywhere(group, [1])
