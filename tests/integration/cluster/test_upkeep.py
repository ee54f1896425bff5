"""What operators ask of a cluster that works: by the shell's commands, on real servers, while an application writes."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lab import Lab, wait_for
from pgwire import Wire

TOO_MANY = ("E", "53300")

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module", name="lab")
def three_nodes():
    with Lab(nodes=3) as lab:
        yield lab


def shell(lab, *words, **more):
    """By a node that is not the primary, as its own connection stays."""
    primary = lab.primary()
    return lab.shell(next(h for h in lab.data_hosts if h != primary), "-y", *words, **more)


def node(lab, name):
    return next(n for n in lab.status()["nodes"] if n["name"] == name)


def wait_sync(lab, names):
    return wait_for("the synchronous set %s" % names,
                    lambda: {i["node"] for i in lab.group()["instances"] if i["sync"]} == set(names) or None, every=0.2)


def test_a_primary_in_maintenance_is_handed_over_and_nothing_is_lost(lab):
    lab.wait_redundant()
    old = lab.wait_primary()
    with lab.probe("maintenance", targets=("postgresql",)) as probe:
        probe.wait_writing()
        done = shell(lab, "node", "maintenance", "on", old, timeout=90)
        assert "entered maintenance" in done.stdout + done.stderr
        assert lab.status()["leader"] != old
        assert lab.primary() not in (None, old) and node(lab, old)["maintenance"]
        new = lab.primary()
        third = next(h for h in lab.data_hosts if h not in (old, new))
        wait_sync(lab, {third})
        lab.signal(lab.postmaster(new))  # a failure meanwhile
        assert lab.wait_primary(not_this=new) == third
        probe.wait_writing(rows=100)
        probe.stop()
        assert probe.missing("postgresql", lab.primary()) == set()
    assert "online, maintenance" in shell(lab, "cluster", "status").stdout
    shell(lab, "node", "maintenance", "off", old)


def test_a_paused_group_is_left_to_its_operator(lab):
    lab.wait_redundant()
    old = lab.wait_primary()
    standbys = set(lab.data_hosts) - {old}
    wait_sync(lab, standbys)
    lost = min(standbys)
    shell(lab, "group", "pause", "main")
    lab.crash(lost)
    wait_sync(lab, standbys - {lost})  # commits do not wait for one that is gone
    lab.start(lost)
    wait_sync(lab, standbys)
    lab.signal(lab.postmaster(old))
    wait_for("the primary's end to be seen", lambda: {i["node"]: i["state"] for i in lab.group().get("instances", [])}.get(old) == "stopped", every=0.1)
    epoch = lab.group()["epoch"]
    time.sleep(2)  # without a pause another one would serve by now
    assert lab.primary() == old and lab.group()["epoch"] == epoch and "paused by the operator" in lab.group()["reason"]
    shell(lab, "group", "resume", "main")
    lab.wait_primary(not_this=old)


def test_a_change_during_an_election_waits_for_the_next_controller(lab):
    lab.wait_redundant()
    for turn in range(1, 4):
        leader = wait_for("a leader", lambda: lab.status().get("leader"))
        asked = next(h for h in lab.data_hosts if h != leader)
        lab.signal(lab.pids(leader, "mha-stored"))
        lab.shell(asked, "group", "tag", "main", leader, "priority=%d" % turn)
        wait_for("the tag", lambda: tags(lab).get(leader) == "priority %d" % turn or None, every=0.2)
        lab.shell(asked, "group", "tag", "main", leader, "priority=0")
    lab.wait_redundant()


def test_maintenance_that_leaves_nobody_is_refused_with_the_reason(lab):
    primary = lab.wait_primary()
    away = [h for h in lab.data_hosts if h != primary]
    lab.wait_redundant()
    shell(lab, "node", "maintenance", "on", away[0])
    refused = shell(lab, "node", "maintenance", "on", away[1], check=False)
    assert refused.returncode == 5 and "voter %s is in maintenance" % away[0] in refused.stderr
    assert "cannot serve without" in shell(lab, "node", "maintenance", "on", away[1], "--force").stderr
    refused = shell(lab, "node", "maintenance", "on", primary, check=False)
    assert refused.returncode == 5
    assert "no replica can be promoted: %s is in maintenance" % away[0] in refused.stderr and not node(lab, primary)["maintenance"]
    shell(lab, "node", "maintenance", "on", primary, "--force")
    lab.wait_reason("remains the primary")
    for host in lab.data_hosts:
        shell(lab, "node", "maintenance", "off", host)
    lab.wait_redundant()
    assert json.dumps(lab.status()).count('"maintenance": true') == 0


def tags(lab):
    return {i["node"]: i["tags"] for i in lab.group().get("instances", [])}


def test_tags_decide_who_is_waited_for_and_who_takes_over(lab):
    lab.wait_redundant()
    primary = lab.wait_primary()
    first, second = (h for h in lab.data_hosts if h != primary)
    shell(lab, "group", "tag", "main", first, "nofailover=yes")
    wait_sync(lab, [second])
    assert tags(lab)[first] == "nofailover"
    for when in (), ("--at", "+1h"):
        refused = shell(lab, "group", "switchover", "main", "--to", first, *when, check=False)
        assert refused.returncode == 5 and "%s is tagged nofailover" % first in refused.stderr
    shell(lab, "group", "tag", "main", first, "nofailover=no")
    shell(lab, "group", "tag", "main", second, "priority=7")
    wait_sync(lab, [first, second])
    shell(lab, "group", "switchover", "main")
    assert lab.primary() == second
    shell(lab, "group", "tag", "main", second, "priority=0")
    assert set(tags(lab).values()) == {""}
    assert shell(lab, "group", "tag", "main", second, "prio=7", check=False).returncode != 0
    lab.wait_redundant()


def deaths(lab, host, **more):
    return lab.shell(lab.data_hosts[0], "cluster", "events", "--limit", "1000", **more).stdout.count("the server on %s has stopped" % host)


def kill_server(lab):
    """The primary's server is killed; the group's primary when it is steady again."""
    lab.wait_redundant()
    old = lab.wait_primary()
    before = deaths(lab, old)
    lab.signal([lab.postmaster(old)])
    wait_for("a decision", lambda: deaths(lab, old, check=False) > before, every=0.1)
    return old, lab.wait_primary()


@pytest.mark.long
def test_a_limit_blocks_failovers_until_an_operator_lifts_it(lab):
    shell(lab, "group", "unblock", "main")
    shell(lab, "group", "policy", "main", "failover_limit=1/30m")
    old, new = kill_server(lab)
    assert new != old
    assert "automatic failover is blocked until 2" in lab.group()["blocked"]
    assert "the failover limit (1 within 30 min) was reached" in shell(lab, "cluster", "status").stdout
    old, new = kill_server(lab)  # restarted in place, as nobody may take over
    assert new == old
    shell(lab, "group", "unblock", "main")
    assert lab.group()["blocked"] == ""
    old, new = kill_server(lab)
    assert new != old
    shell(lab, "group", "policy", "main", "failover_limit=none")
    assert lab.group()["blocked"] == ""


def timeline(lab):
    return int(lab.psql(lab.wait_primary(), "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)"), 16)


@pytest.mark.long
def test_restart_first_has_a_limit_too(lab):
    shell(lab, "group", "policy", "main", "on_failure=restart")
    shell(lab, "group", "policy", "main", "restart_limit=1/30m")
    assert "1 within 30 min" in shell(lab, "group", "policy", "main").stdout
    lab.wait_redundant()
    before = timeline(lab)
    old, new = kill_server(lab)
    assert new == old and timeline(lab) > before  # each start is a standby's; the replicas follow, or the next step would not begin
    old, new = kill_server(lab)
    assert new != old
    shell(lab, "group", "policy", "main", "on_failure=failover")


def test_a_forced_failover_says_what_is_at_risk_and_takes_the_node_that_was_named(lab):
    lab.wait_redundant()
    old = lab.wait_primary()
    to = [h for h in lab.data_hosts if h != old][-1]
    forced = ("group", "failover", "main", "--force", "--to", to)
    refused = shell(lab, *forced, check=False)
    assert refused.returncode == 2 and "data at risk: " in refused.stderr and "--confirm main" in refused.stderr
    shell(lab, *forced, "--confirm", "main")
    assert lab.primary() == to
    lab.wait_redundant()


def test_commits_wait_for_as_many_standbys_as_asked_and_one_may_then_be_missing(lab):
    lab.wait_redundant()
    primary = lab.wait_primary()

    def wait_names(count):
        return wait_for("commits that wait for %d" % count, lambda: lab.psql(lab.primary(), "SHOW synchronous_standby_names", check=False)
                        .startswith("ANY %d (" % count) or None, every=0.2)

    def wait_event(words):
        return wait_for(words, lambda: words in lab.shell(lab.data_hosts[0], "cluster", "events", "--limit", "20", check=False).stdout or None, every=0.2)

    shell(lab, "group", "policy", "main", "sync_count=2")
    wait_names(2)
    wait_event("of which 2 must confirm each commit")
    lost = next(h for h in lab.data_hosts if h != primary)
    with lab.probe("count", targets=("postgresql",)) as probe:
        probe.wait_writing()
        lab.crash(lost)
        probe.wait_writing(rows=100)  # it waits for one while there is one
        wait_names(1)
        lab.start(lost)
        lab.wait_redundant()
        wait_names(2)
        lab.signal([lab.postmaster(primary)])
        lab.wait_primary(not_this=primary)
        probe.wait_writing(rows=100)
        probe.stop()
        assert probe.missing("postgresql", lab.primary()) == set()
    shell(lab, "group", "policy", "main", "durability=quorum")
    wait_names(1)
    wait_for("the policy", lambda: "majority (now 1)" in lab.shell(primary, "group", "policy", "main", check=False).stdout)
    shell(lab, "group", "policy", "main", "durability=sync")
    stored = "SELECT value FROM policy WHERE name = 'group:main:sync_count'"  # on three nodes the shell shows auto as 1
    assert lab.psql(primary, stored, database="mha", port=lab.env["LAB_SQL_PORT"]) == "auto"
    shell(lab, "group", "policy", "main", "sync_count=1")


def test_without_a_standby_commits_wait_if_the_policy_says_so(lab):
    lab.wait_redundant()
    primary = lab.wait_primary()
    away, last = (h for h in lab.data_hosts if h != primary)
    shell(lab, "group", "policy", "main", "on_standby_loss=block")
    shell(lab, "group", "tag", "main", away, "nosync=yes")
    wait_sync(lab, [last])
    lab.crash(last)
    lab.wait_reason("commits are blocked until a synchronous replica returns")
    with ThreadPoolExecutor() as pool:
        commit = pool.submit(lab.psql, primary, "CREATE TABLE held AS SELECT 7 AS n")
        wait_for("a commit that waits", lambda: lab.psql(primary, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "1" or None, every=0.2)
        assert lab.psql(primary, "SELECT count(*) FROM pg_class WHERE relname = 'held'") == "0" and not commit.done()
        lab.start(last)
        commit.result(60)
    assert lab.psql(primary, "SELECT n FROM held") == "7"
    wait_for("nothing to say", lambda: lab.group()["reason"] == "" or None, every=0.2)
    shell(lab, "group", "policy", "main", "on_standby_loss=auto")
    shell(lab, "group", "tag", "main", away, "nosync=no")
    lab.wait_redundant()


def test_a_switchover_comes_at_its_time_unless_it_is_cancelled(lab):
    lab.wait_redundant()
    old = lab.wait_primary()
    other = next(h for h in lab.data_hosts if h != old)
    first = shell(lab, "group", "switchover", "main", "--at", "+2h", "--to", other).stderr.partition("scheduled a ")[2].strip()
    assert first.startswith(f"switchover to {other} at 2") and "replacing" not in first
    assert shell(lab, "group", "switchover", "main", "--at", "+1h").stderr.strip().endswith("UTC, replacing the " + first)
    assert lab.group()["planned"].startswith("switchover at 2")
    shell(lab, "group", "cancel", "main")
    assert lab.group()["planned"] == ""
    assert shell(lab, "group", "cancel", "main", check=False).returncode == 5
    to = [h for h in lab.data_hosts if h != old][-1]
    asked = time.monotonic()
    shell(lab, "group", "switchover", "main", "--at", "+6s", "--to", to)
    assert lab.wait_primary(not_this=old) == to
    assert time.monotonic() - asked > 5
    assert lab.group()["planned"] == ""


def take_all(lab, address):
    """Every connection that an ordinary user can have."""
    held = []

    def take_one():
        try:
            wire = Wire(lab.connect(address, lab.env["LAB_DB_PORT"]), lab.env["LAB_DATABASE"], lab.env["LAB_USER"])
        except OSError:
            return False  # the address is on its way
        if wire.greeting[-1][0] == "Z":
            held.append(wire)
        return TOO_MANY in wire.greeting
    wait_for("the server to have no connection left", take_one, every=0)
    return held


@pytest.mark.long
def test_clients_that_take_every_connection_hinder_nobody(lab):
    lab.wait_redundant()
    old = lab.wait_primary()
    held = take_all(lab, lab.vip)
    assert len(held) > 80
    time.sleep(15)  # a server that lets nobody in for ten seconds counts as hung
    assert lab.primary() == old and lab.group()["state"] == "steady"
    held += take_all(lab, lab.vip)  # what the replicas' own short sessions had left
    shell(lab, "group", "switchover", "main")
    new = lab.wait_primary(not_this=old)
    held = take_all(lab, lab.vip)
    lab.wait_redundant()
    lab.crash(new)
    lab.wait_primary(not_this=new)
    held = take_all(lab, lab.vip)
    lab.start(new)  # it comes back without any of them
    lab.wait_redundant()
    for wire in held:
        wire.close()


def test_settings_keep_the_generation(lab):
    def generation():
        return lab.status()["generation"]

    lab.wait_redundant()
    wait_for("the leader to be with the primary", lambda: lab.status().get("leader") == lab.primary())
    before, replica = generation(), next(h for h in lab.data_hosts if h != lab.primary())
    for words in (("tag", "main", replica, "nosync=yes"), ("policy", "main", "restart_limit=2/10m"), ("unblock", "main"),
                  ("switchover", "main", "--at", "+1h"), ("cancel", "main")):
        shell(lab, "group", *words)
        assert generation() == before, words
    wait_sync(lab, set(lab.data_hosts) - {lab.primary(), replica})
    shell(lab, "group", "tag", "main", replica, "nosync=no")
    wait_sync(lab, set(lab.data_hosts) - {lab.primary()})
    assert generation() == before
    shell(lab, "group", "policy", "main", "durability=async")
    wait_sync(lab, set())
    shell(lab, "group", "policy", "main", "durability=sync")
    wait_sync(lab, set(lab.data_hosts) - {lab.primary()})
    assert generation() == before
