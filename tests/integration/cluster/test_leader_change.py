"""What a change of the leader must neither lose nor repeat."""

import pathlib
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from lab import Lab, wait_for

pytestmark = [pytest.mark.lab, pytest.mark.long]


def transfer_command(lab, status, to):
    """A shell command for the leader's host."""
    raft_id = lab.psql(status["leader"], "SELECT raft_id FROM node WHERE name = '%s'" % to, database="mha", port=lab.env["LAB_SQL_PORT"])
    return "psql -XqAt 'host=%s/%s/run port=%s dbname=mha user=mha' -c \"CALL mha_transfer('%s')\"" % (
        lab.dir, status["leader"], lab.env["LAB_SQL_PORT"], raft_id)


def roles(lab):
    """The status and the two replicas, once the leadership is on the primary's node, where it stays."""
    status = lab.wait_primary_leads()
    return status, *(host for host in lab.data_hosts if host != status["leader"])


def reinits(lab, host):
    return next((i["reinit"]["count"] for i in lab.group().get("instances", []) if i["node"] == host and i.get("reinit")), 0)


def test_a_reinit_is_carried_out_if_the_leader_changes_right_after_it_or_during_it():
    with Lab(nodes=3) as lab:
        status, replica, successor = roles(lab)
        before = reinits(lab, replica)  # the replica's first copy counts too
        lab.run("exec", status["leader"], "sh", "-c", "mha-shell --node %s -y group reinit main %s --no-wait && %s" % (
            lab.url(status["leader"]), replica, transfer_command(lab, status, successor)))
        wait_for("the reinitialization", lambda: reinits(lab, replica) == before + 1, every=0.5)

        status, replica, successor = roles(lab)
        log = pathlib.Path(lab.dir, status["leader"], "log/mhad.log")
        start, control = log.stat().st_size, lab.pids(replica, "mhad")[1:]
        with ThreadPoolExecutor(1) as pool:
            command = pool.submit(lab.shell, status["leader"], "-y", "group", "reinit", "main", replica, check=False, timeout=180)
            wait_for("the request", lambda: b"reinitializing the instance" in log.read_bytes()[start:], every=0.005)
            lab.signal(control, signal.SIGSTOP)
            lab.run("exec", status["leader"], "sh", "-c", transfer_command(lab, status, successor))
            lab.signal(control, signal.SIGCONT)
            assert command.result().returncode == 0, command.result().stderr


def test_a_new_leader_does_not_repeat_a_warning_about_a_store():
    def warnings(host):
        return lab.shell(host, "cluster", "events", "--limit", "200").stdout.count("node %s: its store" % failed)

    with Lab(engine="none") as lab:
        first = lab.wait_redundant()["leader"]
        successor, failed = [host for host in lab.hosts if host != first]
        lab.signal(lab.pids(failed, "mhad")[:1], signal.SIGSTOP)  # it would restart the store
        lab.signal(lab.pids(failed, "mha-stored"))
        wait_for("the warning", lambda: warnings(first) == 1, every=0.5)
        lab.run("exec", first, "sh", "-c", transfer_command(lab, lab.status(), successor))
        log = pathlib.Path(lab.dir, successor, "log/mhad.log")
        wait_for("the new leader to notice", lambda: "node %s: its store" % failed in log.read_text(encoding="utf-8"), seconds=120, every=0.5)
        assert warnings(successor) == 1


def test_the_leadership_has_moved_when_a_switchover_returns():
    """A later move would roll back the transactions of the store's clients a second time."""
    with Lab(nodes=2, arbiter=True) as lab:
        lab.wait_primary_leads()
        for _ in range(2):
            target = next(host for host in lab.data_hosts if host != lab.primary())
            lab.shell("n1", "-y", "group", "switchover", "main", "--to", target)
            assert lab.status_from(target)["leader"] == target
            lab.wait_redundant()
