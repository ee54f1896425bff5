"""mha-pgbouncer: clients of PgBouncer see no error at a switchover, and PgBouncer never stays paused."""

import contextlib
import signal
import subprocess

import pytest

from lab import Lab, wait_for
from pooler import PGBOUNCER, Pooler

pytestmark = [pytest.mark.lab, pytest.mark.skipif(not PGBOUNCER, reason="pgbouncer is not installed")]


@pytest.fixture(scope="module", name="lab")
def two_nodes():
    with Lab(nodes=2, arbiter=True) as lab:
        lab.wait_redundant()
        lab.shell("n1", "group", "policy", "main", "prepare_limit=30s")
        wait_for("the policy", lambda: lab.group()["prepare_limit"] == "30s")
        yield lab


@pytest.fixture(name="pooler")
def running_pooler(lab):
    lab.wait_redundant()
    with Pooler(lab) as pooler:
        yield pooler


def test_wrong_options_are_refused(lab, pooler):
    for options, text in ((["--cluster", "hosts=%s,%s:5433 user=app" % (pooler.hosts, lab.vip)], "is a VIP"),
                          (["--group", "other"], 'group "other" does not exist'), (["--timeout", "0"], "--timeout"),
                          (["--database", 'no "such'], "no such database")):
        done = lab.run("client", *pooler.command(*options), check=False)
        assert done.returncode != 0 and text in done.stderr


def test_pgbench_sees_no_error(lab, pooler):
    def switch_and_restart(wait):
        for _ in range(2):
            lab.shell("n1", "-y", "group", "switchover", "main")
            wait()
            lab.wait_redundant()
        lab.shell("n1", "-y", "group", "restart", "main", timeout=180)
        lab.wait_redundant()
    with pooler.subscriber():
        errors, count, _ = pooler.under_pgbench(switch_and_restart, rate=40)
        assert not errors and count > 0, pooler.said()
        assert pooler.said().count("-> paused") >= 3


@pytest.mark.long
def test_pgbench_sees_no_error_when_the_primary_restarts_in_place(lab, pooler):
    primary = lab.wait_primary()
    lab.shell("n1", "group", "edit-config", "main", "--set", "max_connections=80")
    with pooler.subscriber():
        errors, count, _ = pooler.under_pgbench(lambda _: lab.shell("n1", "-y", "group", "restart", "main", timeout=180), rate=40)
        assert not errors and count > 0, pooler.said()
        assert pooler.said().count("-> paused") == pooler.said().count("the group has a primary -> resumed") == 1
    assert lab.wait_primary() == primary and lab.psql(primary, "SHOW max_connections") == "80"


@contextlib.contextmanager
def held_switchover(lab, pooler, is_paused=None, verb="switchover"):
    """One that has paused PgBouncer, and waits for another subscriber until the block ends."""
    dsn = "host=%s port=%s user=app dbname=config" % (lab.env["LAB_ADDRESS_n1"], lab.env["LAB_SQL_PORT"])
    with subprocess.Popen(lab.command("exec", "client", "psql", "-XqAt", dsn), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        print("CALL mha_subscribe('holder', 0);\n\\echo ready", file=holder.stdin, flush=True)
        assert any("ready" in line for line in holder.stdout)
        with subprocess.Popen(lab.command("exec", "n1", "mha-shell", "--node", lab.url("n1"), "-y", "group", verb, "main")):
            try:
                wait_for("the pause", is_paused or pooler.is_paused)
                yield
            finally:
                holder.stdin.close()


def test_pgbouncer_resumes_when_the_subscriber_is_killed(lab, pooler):
    with pooler.subscriber("--database", lab.env["LAB_DATABASE"], "--timeout", "90s") as subscriber, held_switchover(lab, pooler):
        subscriber.kill()
        wait_for("the watchdog", lambda: "the subscriber has ended -> resumed" in pooler.said())
        assert not pooler.is_paused()


@pytest.mark.long
def test_pgbouncer_resumes_when_an_announced_restart_is_cancelled(lab, pooler):
    lab.shell("n1", "group", "edit-config", "main", "--set", "max_connections=70")
    with pooler.subscriber("--timeout", "90s"), held_switchover(lab, pooler, lambda: "-> paused" in pooler.said(), "restart"):
        wait_for("the wait", lambda: lab.group()["restart"]["text"] == "waiting for holder to acknowledge the restart")
        lab.shell("n1", "group", "cancel", "main")
        wait_for("the resumption", lambda: "the group has a primary -> resumed" in pooler.said())
    assert lab.psql(lab.wait_primary(), "SHOW max_connections") != "70"


@pytest.mark.long
def test_unused_databases_of_the_wildcard_entry_are_paused_and_resumed(lab):
    lab.wait_redundant()
    with Pooler(lab, "*") as pooler, pooler.subscriber("--database", lab.env["LAB_DATABASE"], "--database", "unused"):
        # SHOW DATABASES omits such a database once PgBouncer has found it idle.
        with held_switchover(lab, pooler, lambda: "-> paused" in pooler.said()):
            dsn = "%s dbname=%s connect_timeout=90" % (pooler.login, lab.env["LAB_DATABASE"])
            client = subprocess.Popen(lab.command("client", "psql", "-XqAt", dsn, "-c", "SELECT 1"), stdout=subprocess.PIPE, text=True)
            wait_for("the client to be held", lambda: "|waiting|" in pooler.console("SHOW CLIENTS"))
        assert client.communicate(timeout=120)[0] == "1\n"
        wait_for("the resumption", lambda: "the group has a primary -> resumed" in pooler.said())


@pytest.mark.long
def test_pgbouncer_resumes_when_the_cluster_goes_silent(lab, pooler):
    with pooler.subscriber("--database", lab.env["LAB_DATABASE"], "--timeout", "3s"), held_switchover(lab, pooler):
        frozen = [pid for host in lab.data_hosts for pid in lab.pids(host, "mha-stored")]
        lab.signal(frozen, signal.SIGSTOP)
        try:
            wait_for("the watchdog", lambda: "the pause has timed out -> resumed" in pooler.said())
            assert not pooler.is_paused()
        finally:
            lab.signal(frozen, signal.SIGCONT)
