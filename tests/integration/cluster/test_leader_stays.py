"""A disturbance that all nodes share changes neither the leader nor the store's sessions."""

import contextlib
import time

import pytest

from disturbances import stunned, switch_outage
from lab import Lab, wait_for
from limits import assert_promise, known_limit
from sqlclient import value
from storesessions import connect

pytestmark = [pytest.mark.lab, pytest.mark.timing]

LAYOUTS = {
    "store": {"nodes": 3, "engine": "none"},
    "arbiter": {"nodes": 2, "arbiter": True},
    "single": {"nodes": 1, "engine": "none"},
}
SECONDS = [pytest.param(1, marks=pytest.mark.long), 7, pytest.param(45, marks=pytest.mark.long)]


@pytest.fixture(scope="module", name="lab",
                params=["store", pytest.param("arbiter", marks=pytest.mark.long), pytest.param("single", marks=pytest.mark.long)])
def lab_fixture(request):
    with Lab(profile="default", **LAYOUTS[request.param]) as lab:
        lab.store_sql("CREATE TABLE t (i INTEGER)")
        yield lab


@contextlib.contextmanager
def surviving_sessions(lab):
    """Idle sessions on each node, and one on the VIP that listens. Yields one more on the VIP, whose transaction has written."""
    before = lab.wait_redundant() if lab.engine == "none" else lab.wait_primary_leads()
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(connect(lab, "client", target)) for target in (lab.vip, lab.vip, *lab.data_hosts)]
        notified = []
        sessions[1].add_notify_handler(notified.append)
        sessions[1].execute("LISTEN news")
        sessions[0].execute("DELETE FROM t")
        sessions[0].execute("BEGIN; INSERT INTO t VALUES (1)")
        yield sessions[0]
        for session in sessions:
            wait_for("a read", lambda s=session: value(s, "SELECT count(*) FROM t") != "57P03")
            session.execute("INSERT INTO t VALUES (2)")
        sessions[-1].execute("NOTIFY news")
        wait_for("the notification", lambda: sessions[1].execute("SELECT 1") and notified)
    assert lab.status()["leader"] == before["leader"]


@pytest.mark.parametrize("seconds", SECONDS)
def test_a_switch_outage_keeps_the_sessions(lab, seconds):
    with surviving_sessions(lab) as writer:
        with switch_outage(lab):
            time.sleep(seconds)
        wait_for("a commit", lambda: lab.shell("n1", "-y", "cluster", "set", "disk_warning_mb", str(seconds), check=False).returncode == 0)
        assert (value(writer, "COMMIT"), lab.store_sql("SELECT count(*) FROM t")) in ((None, "1"), ("40001", "0"))


@pytest.mark.long
@known_limit("docs/limits.md#store-sessions-in-a-network-outage")
@pytest.mark.parametrize("lab", ["store"], indirect=True)
def test_a_switch_outage_keeps_an_open_transaction(lab):
    with surviving_sessions(lab) as writer:
        with switch_outage(lab):
            time.sleep(7)
        lab.wait_redundant()
        error = value(writer, "COMMIT")
    assert error in (None, "40001")
    assert_promise(error is None, "the transaction was rolled back")


@pytest.mark.long
@known_limit("docs/limits.md#store-sessions-in-a-network-outage")
@pytest.mark.parametrize("statement", ["SELECT pg_advisory_lock(1)", "LISTEN news"])
@pytest.mark.parametrize("lab", ["store"], indirect=True)
def test_a_switch_outage_keeps_a_lock_or_a_listener_on_a_follower(lab, statement):
    leader = lab.wait_redundant()["leader"]
    with connect(lab, "client", next(host for host in lab.data_hosts if host != leader)) as session:
        session.execute(statement)
        with switch_outage(lab):
            time.sleep(7)
        lab.wait_redundant()
        answer = value(session, "SELECT 1")
    assert_promise(answer == 1, "the session has ended")


@pytest.mark.parametrize("seconds", SECONDS)
def test_a_common_stun_also_keeps_transactions_locks_and_the_generation(lab, seconds):
    with surviving_sessions(lab) as writer:
        generation = lab.status()["generation"]
        writer.execute("SELECT pg_advisory_lock(1)")
        with stunned(lab, lab.hosts):
            time.sleep(seconds)
        writer.execute("COMMIT")
        assert value(writer, "SELECT count(*) FROM t") == 1
        assert lab.wait_redundant()["generation"] == generation


@pytest.mark.parametrize("lab", ["store"], indirect=True)  # only there can another node take the leader's VIP
def test_a_replaced_leader_closes_the_sessions_on_its_vip(lab):
    def sessions():
        return lab.run("exec", old, "ss", "-Htn", "state", "established", "src", lab.vip).stdout

    old = lab.wait_redundant()["leader"]
    other = next(host for host in lab.hosts if host != old)
    with connect(lab, "client", lab.vip):
        with switch_outage(lab, [old]):
            wait_for("another leader", lambda: (lab.status_from(other) or {}).get("leader") not in (None, "", old))
            assert sessions()
        wait_for("the reset", lambda: not sessions(), seconds=20)  # sooner than mha-vipd would give them up by itself
