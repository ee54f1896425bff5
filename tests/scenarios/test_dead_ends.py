"""A group regains a primary without an operator whenever a safe one is available."""

import os
import signal

from lab import wait_for
from scenario import SIMULATED, scenario

REFUSAL = "hooks: {before_promote: {command: 'echo storage is not ready; exit 1'}}\n"


def refuse_promotions(lab, host):
    """A new mha-dbd reads the hook. The server keeps running."""
    with open(os.path.join(lab.dir, host, "node.yaml"), "a", encoding="ascii") as f:
        f.write(REFUSAL)
    old = set(lab.pids(host, "mha-dbd"))
    lab.signal(list(old))
    wait_for("a new mha-dbd on %s" % host, lambda: set(lab.pids(host, "mha-dbd")) - old)


def events(lab, host):
    return lab.shell(host, "cluster", "events", "--limit", "200", check=False).stdout


@scenario(layouts=["arbiter"], short=["postgresql-arbiter"], spoils=True)
def test_a_switchover_that_every_hook_refuses_returns_to_the_old_primary(group):
    for host in group.data_hosts:
        group.wait_redundant()
        refuse_promotions(group, host)
    with group.probe("return", targets=("postgresql",)) as probe:
        probe.wait_writing()
        old = group.group(group.wait_redundant())["primary"]
        target = next(host for host in group.data_hosts if host != old)

        def is_refused_by_hook():
            group.wait_redundant()
            done = group.shell(old, "-y", "group", "switchover", "main", "--to", target, check=False, timeout=120)
            assert done.returncode != 0
            return "storage is not ready" in done.stderr + events(group, old)

        wait_for("a switchover that reaches the hook", is_refused_by_hook)
        probe.wait_writing()
        probe.stop()
        assert group.group(group.wait_redundant())["primary"] == old
        assert probe.missing("postgresql", old) == set()


@scenario(layouts=["three"], empty={SIMULATED: "a replica streams only from a primary"}, spoils=True)
def test_a_replica_that_is_behind_catches_up_from_the_one_whose_hook_refuses(group):
    old = group.group(group.wait_redundant())["primary"]
    refusing, behind = (host for host in group.data_hosts if host != old)
    refuse_promotions(group, refusing)
    group.wait_redundant()
    group.crash(behind)
    with group.probe("behind", targets=("postgresql",)) as probe:
        probe.wait_writing()
        group.crash(old)
        group.start(behind)
        wait_for("the promotion of %s" % behind, lambda: "%s is the primary" % behind in events(group, behind), seconds=90, every=1)
        probe.wait_writing()
        probe.stop()
        assert probe.missing("postgresql", behind) == set()


@scenario(layouts=["three"], empty={"mariadb": "commits can wait for only one replica"}, spoils=True)
def test_a_group_that_grows_to_five_nodes_survives_any_two(group):
    assert group.group(group.wait_redundant())["sync_count"] == 1
    for host in ("n4", "n5"):
        group.add(host)
        group.join(host)

    def tolerates_two():
        status = group.status()
        return status and group.group(status)["health"]["failures_tolerated"] == 2

    wait_for("a tolerance of two failures", tolerates_two, seconds=180, every=0.5)
    with group.probe("five", targets=("postgresql",)) as probe:
        probe.wait_writing()
        old = group.primary()
        group.signal(group.all_pids(old) + group.all_pids("n5"))
        group.crash(old)
        group.crash("n5")
        new = group.wait_primary(not_this=old)
        probe.wait_writing()
        probe.stop()
        assert probe.missing("postgresql", new) == set()


NO_SMART_SHUTDOWN = {SIMULATED: "the real server ends its sessions at SIGTERM, and the simulator does not"}


def terminate(group, host, has_session):
    if has_session:
        assert group.session(host, "BEGIN; SELECT count(*) FROM t;")
    server = group.postmaster(host)
    group.signal(server, signal.SIGTERM)
    wait_for("the server to exit", lambda: not os.path.exists(f"/proc/{server}"))
    group.wait_writable()
    group.wait_redundant()


@scenario(layouts=["arbiter"], empty=NO_SMART_SHUTDOWN, short=["postgresql-arbiter"], spoils=True)
def test_a_primary_that_gets_a_plain_kill_is_replaced(group):
    for has_session in (False, True):
        assert group.write(1)
        terminate(group, group.primary(), has_session)
    assert group.values() == [1, 1]


@scenario(layouts=["arbiter"], empty=NO_SMART_SHUTDOWN, spoils=True)
def test_a_replica_that_gets_a_plain_kill_is_restarted(group):
    for has_session in (False, True):
        terminate(group, group.replicas[0], has_session)
        assert group.write(1)
        group.wait_replayed()
    assert group.primary() == group.first


@scenario(layouts=["arbiter"], empty={("postgresql", *SIMULATED): "has no such statement, or it sends a signal"}, spoils=True)
def test_a_primary_that_is_shut_down_by_a_statement_is_replaced(group):
    assert group.session(group.first, "BEGIN; SELECT count(*) FROM t;")
    group.admin_sql(group.first, "SHUTDOWN")
    group.wait_primary(not_this=group.first)
    group.wait_writable()
    group.wait_redundant()
