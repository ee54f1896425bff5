"""By default, a group that has two replicas acknowledges no commit that only one disk has."""

from lab import wait_for
from scenario import ENGINES, scenario

WAIT_S = 10  # a group that degrades has acknowledged the commit by then
THREE = ["three"]
ONE_ENGINE = {ENGINES[1:]: "the controller alone decides this"}


def cut_replication(group, host):
    """The cluster's own ports still work."""
    port = int(group.env["LAB_DB_PORT"]) + group.pick(real_gauss=1, postgresql=0, mysql=0)
    group.add_firewall_rule(host, "input", "tcp sport %d drop" % port)


def wait_policy(group, value):
    wait_for("on_standby_loss to be " + value, lambda: group.group().get("on_standby_loss") == value, every=0.2)


def assert_commits_wait(group):
    assert not group.write(99, WAIT_S)
    group.wait_health("down", "waiting for a synchronous replica (on_standby_loss is block)")


def said(group, *words):
    done = group.shell(group.first, *words, check=False)
    return " ".join((done.stdout + done.stderr).split())


@scenario(layouts=THREE, short=["postgresql-three", "mariadb-three"])
def test_a_commit_without_a_replica_waits_and_the_failover_is_automatic(group):
    assert group.write(1)
    for host in group.replicas:
        cut_replication(group, host)
    assert_commits_wait(group)
    assert "auto (now block)" in said(group, "group", "policy", "main")
    assert "on_standby_loss=degrade" in said(group, "cluster", "status")

    group.crash(group.first)
    group.cleanup.close()
    group.wait_primary(not_this=group.first)
    group.wait_writable()
    assert group.write(2) and [value for value in group.values() if value != 99] == [1, 2]


@scenario(layouts=THREE)
def test_a_promoted_primary_waits_from_its_first_commit(group):
    successor, other = group.replicas
    cut_replication(group, other)
    wait_for("one synchronous replica", lambda: group.write() and not group.instance(other).get("sync", True), every=0.3)
    group.crash(group.first)
    assert group.wait_primary(not_this=group.first) == successor
    assert_commits_wait(group)
    group.cleanup.close()
    group.wait_writable()


@scenario(layouts=THREE, spoils=True)
def test_commits_still_wait_after_a_restart_of_every_host(group):
    group.shell(group.first, "-y", "cluster", "stop")
    for host in group.hosts:
        group.crash(host)
    for host in group.replicas:
        group.start(host)
        cut_replication(group, host)
        if host == group.replicas[0]:
            group.start(group.first)
            wait_for("the primary", lambda: group.group().get("lease") == group.first, every=0.3)
    assert_commits_wait(group)

    server = group.postmaster(group.first)
    group.shell(group.first, "group", "policy", "main", "on_failure=restart")
    group.signal(server)
    wait_for("the restart", lambda: group.admin_sql(group.first, "SELECT 1", check=False) and group.group().get("state") == "steady", every=0.3)
    assert_commits_wait(group)
    group.cleanup.close()
    group.wait_writable()


@scenario(layouts=THREE, empty=ONE_ENGINE, spoils=True)
def test_only_a_policy_a_tag_or_a_removal_ends_the_wait(group):
    kept, removed = group.replicas
    for host in group.replicas:
        group.freeze(host)
    assert_commits_wait(group)
    for change, undo in [(("policy", "main", "on_standby_loss=degrade"), ("policy", "main", "on_standby_loss=auto")),
                         (("tag", "main", removed, "nosync=yes"), ("tag", "main", removed, "nosync=no"))]:
        assert "will wait" not in said(group, "group", *change)
        assert group.write(1)
        assert "commits will wait" in said(group, "group", *undo)
        group.wait_reason("commits are blocked")
        assert_commits_wait(group)

    group.shell(kept, "-y", "node", "remove", removed, timeout=150)
    wait_policy(group, "degrade")
    assert group.write(2)


@scenario(layouts=THREE, empty=ONE_ENGINE, short=["postgresql-three"])
def test_commands_that_leave_no_replica_say_so_and_one_in_maintenance_can_confirm(group):
    last, lost = group.replicas
    commands = [("group", "reinit", "main", last), ("group", "restart", "main", last), ("group", "switchover", "main"),
                ("group", "failover", "main"), ("node", "maintenance", "on", last), ("node", "maintenance", "on", group.first)]
    for command in commands:  # without -y they only describe themselves
        assert "will wait" not in said(group, *command), command
    assert "will wait until the first replica" in said(group, "group", "restore", "main", "--latest")

    group.shell(last, "-y", "node", "maintenance", "on", last)
    group.cleanup.callback(group.shell, last, "node", "maintenance", "off", last)
    wait_for("one synchronous replica", lambda: group.instance(last).get("sync") is False, every=0.2)
    group.crash(lost)
    group.wait_writable()
    wait_for("the replica in maintenance to confirm", lambda: group.instance(last).get("sync"), every=0.2)
    for command in commands:
        assert "commits of group main will wait" in said(group, *command), command
    for command in commands[-2:]:
        assert group.shell(group.first, "-y", *command, check=False).returncode == 5, command
