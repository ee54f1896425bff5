"""A group's configuration in the store: versions, refusals, distribution, and what survives a failover."""

import datetime
import json
import os
import pathlib
import re
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from group_settings import group, instances, known_group, show
from lab import Lab, wait_for
from serverdirs import PG_BIN

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def lab():
    with Lab(nodes=2, arbiter=True) as made:
        group(made, "edit-config", "main", "--set", "jit=off")
        yield made


def post_config(lab, body):
    """What the API answers, as text."""
    return lab.run("exec", "n1", "curl", "-s", "--unix-socket", lab.dir + "/n1/run/api.sock", "-d", json.dumps(body), "http://x/v1/groups/main/config").stdout


def in_force(lab, number):
    return all(i.get("config") == number for i in instances(lab).values())


def newest(lab):
    return known_group(lab)["config"]


def test_a_setting_reaches_every_server_and_is_an_event(lab):
    group(lab, "edit-config", "main", "--set", "work_mem=5MB", "--set", "replica:log_statement=all", "--set", "n2:work_mem=6MB")
    number = newest(lab)
    wait_for("the configuration everywhere", lambda: in_force(lab, number))
    replica = next(h for h in lab.data_hosts if h != lab.primary())
    got = {h: show(lab, h, "SELECT current_setting('work_mem') || ' ' || current_setting('log_statement')") for h in lab.data_hosts}
    assert got["n1"].split()[0] == "5MB" and got["n2"].split()[0] == "6MB"
    assert got[replica].split()[1] == "all" and got[lab.primary()].split()[1] == "none"
    events = lab.shell("n1", "cluster", "events").stdout
    assert "configuration version %d saved by " % number in events and "work_mem: 5MB" in events


@pytest.mark.parametrize("setting, reason", [("port=1", "managed by mha4rdb"), ("wrk_mem=5MB", "unrecognized"), ("work_mem=much", "invalid value"),
                                             ("n9:work_mem=5MB", "no instance"), ("replica:max_connections=150", "roles change")])
def test_what_a_server_would_not_take_is_refused(lab, setting, reason):
    before = newest(lab)
    refused = group(lab, "edit-config", "main", "--set", setting, check=False)
    assert refused.returncode != 0 and reason in refused.stderr
    assert newest(lab) == before


def test_a_document_made_from_an_old_version_is_refused(lab, tmp_path):
    group(lab, "edit-config", "main", "--set", "work_mem=7MB")
    answer = post_config(lab, {"base": newest(lab) - 1, "config": {"settings": {"work_mem": "8MB"}}})
    assert json.loads(answer)["error"] == "refused" and "concurrent change" in answer


def test_documents_that_come_at_once_are_tried_in_turn(lab):
    """So is one that is sent again because the controller has moved, while the server still tries it for the controller before."""
    def verdict(value):
        body = {"set": ["work_mem=" + value], "check": True}
        return wait_for("a controller's answer", lambda: (lambda a: "no_quorum" not in a and a)(post_config(lab, body)))
    values = ["21MB", "plenty", "22MB", "little", "23MB"]
    with ThreadPoolExecutor(len(values)) as pool:
        for value, answer in zip(values, pool.map(verdict, values)):
            assert value in answer and ("tried_on" if value.endswith("MB") else "invalid value") in answer


def test_the_audit_lists_a_dry_run_only_if_it_fails(lab):
    def results():
        requests = json.loads(lab.shell("n1", "-f", "json", "cluster", "audit").stdout)["requests"]
        return [r["result"] for r in requests if "work_mem=77" in json.dumps(r["detail"])]
    group(lab, "edit-config", "main", "--check", "--set", "work_mem=77MB")
    assert group(lab, "edit-config", "main", "--check", "--set", "work_mem=77apples", check=False).returncode != 0
    wait_for("the failure", lambda: any(results()))
    # Only a route that has a dry run is exempt.
    lab.run("exec", "n1", "curl", "-s", "--unix-socket", lab.dir + "/n1/run/api.sock", "-d", '{"check": true, "name": "work_mem=77"}',
            "http://x/v1/restore-points/delete")
    failed, other = wait_for("both outcomes", lambda: len(found := results()) >= 2 and all(found) and found)
    assert failed.startswith("dry run: ") and "77apples" in failed and not other.startswith("dry run")


def test_history_diff_and_rollback(lab):
    group(lab, "edit-config", "main", "--set", "work_mem=9MB")
    first = newest(lab)
    group(lab, "edit-config", "main", "--set", "work_mem=10MB")
    changes = json.loads(group(lab, "diff", "main", str(first), str(first + 1), "-f", "json").stdout)["changes"]
    assert changes == [{"name": "work_mem", "from": "9MB", "to": "10MB"}]
    group(lab, "rollback", "main", str(first))
    versions = json.loads(group(lab, "history", "main", "-f", "json").stdout)["versions"]
    assert [v["number"] for v in versions[:3]] == [first + 2, first + 1, first] and versions[0]["text"] == "work_mem: 10MB -> 9MB"
    wait_for("the old value", lambda: show(lab, "n1", "SHOW work_mem") == "9MB")
    group(lab, "rollback", "main", "0")
    assert json.loads(group(lab, "diff", "main", "0", str(first + 3), "-f", "json").stdout)["changes"] == []
    group(lab, "rollback", "main", str(first))


def test_the_document_is_edited_in_an_editor(lab):
    """The editor is a program that changes the file; the second one leaves no JSON, and what it wrote is kept."""
    group(lab, "edit-config", "main", "--set", "work_mem=9MB")
    edit = ["mha-shell", "--node", "unix:%s/n1/run/api.sock" % lab.dir, "group", "edit-config", "main"]
    lab.run("exec", "n1", "env", "-u", "VISUAL", "EDITOR=sed -i s/9MB/12MB/", *edit)
    assert json.loads(group(lab, "show-config", "main").stdout)["settings"]["work_mem"] == "12MB"
    broken = lab.run("exec", "n1", "env", "-u", "VISUAL", "EDITOR=sed -i s/[{]/broken/", *edit, check=False)
    assert broken.returncode != 0
    kept = re.search(r"your edits are saved in (\S+);", broken.stderr).group(1)
    with open(kept, encoding="utf-8") as f:
        assert "broken" in f.read()
    os.remove(kept)


def test_a_pending_restart_shows_and_a_switchover_keeps_the_configuration(lab):
    group(lab, "edit-config", "main", "--set", "max_connections=123", "--set", "primary:log_statement=ddl")
    number = newest(lab)
    wait_for("restart pending", lambda: all(i["restart_pending"] for i in instances(lab).values()))
    assert "restart pending: max_connections" in lab.shell("n1", "cluster", "status").stdout
    old = lab.primary()
    lab.wait_redundant()
    group(lab, "switchover", "main", "-y")
    new = lab.wait_primary(old)
    wait_for("the role's settings", lambda: show(lab, new, "SHOW log_statement") == "ddl")
    wait_for("the old primary, restarted", lambda: not instances(lab)[old].get("restart_pending", True))
    assert wait_for("the old primary to accept connections", lambda: show(lab, old, "SHOW max_connections")) == "123"
    assert newest(lab) == number


def test_what_waits_for_a_server_is_sent_again_but_written_once(lab):
    """Each writing waits for the disk."""
    replica = next(h for h in lab.data_hosts if h != lab.wait_primary())
    kept = os.path.join(lab.dir, replica, "state/config/main/current")
    frozen = lab.pids(replica, "postgres")
    lab.signal(frozen, signal.SIGSTOP)
    try:
        group(lab, "edit-config", "main", "--set", "work_mem=13MB")
        wait_for("the document on the host of the frozen server", lambda: "13MB" in pathlib.Path(kept).read_text())
        written = os.stat(kept).st_mtime_ns
        time.sleep(5)  # it comes every 2 s
        assert os.stat(kept).st_mtime_ns == written
    finally:
        lab.signal(frozen, signal.SIGCONT)
    number = newest(lab)
    wait_for("the configuration everywhere", lambda: in_force(lab, number))


def started(lab, host):
    return show(lab, host, "SELECT pg_postmaster_start_time()")


def test_a_rolling_restart_restarts_every_server_and_loses_nothing(lab):
    lab.wait_redundant()
    group(lab, "edit-config", "main", "--set", "max_connections=131")
    wait_for("restart pending", lambda: all(i["restart_pending"] for i in instances(lab).values()))
    before = {h: started(lab, h) for h in lab.data_hosts}
    old = lab.primary()
    with lab.probe("rolling", targets=("postgresql",)) as probe:
        probe.wait_writing()
        group(lab, "restart", "main", "-y", timeout=120)
        probe.wait_writing()
        probe.stop()
        new = lab.wait_primary(old)
        assert probe.missing("postgresql", new) == set()
    lab.wait_redundant()
    assert all(started(lab, h) > before[h] for h in lab.data_hosts)
    assert all(show(lab, h, "SHOW max_connections") == "131" for h in lab.data_hosts)
    wait_for("nothing pending", lambda: not any(i["restart_pending"] for i in instances(lab).values()))
    assert "rolling restart: done" in lab.shell("n1", "cluster", "events").stdout


def test_a_restart_comes_at_its_time_unless_it_is_cancelled(lab):
    lab.wait_redundant()
    replica = [h for h in lab.data_hosts if h != lab.primary()][0]
    said = group(lab, "restart", "main", replica, "--at", "2090-01-31 23:30 +08:00", "-y").stderr
    assert datetime.datetime.strptime(said.partition("the restart for ")[2].strip(), "%Y-%m-%d %H:%M:%S.%f %z").timestamp() == 3789559800
    restart = "restart at 2090-01-31 15:30:00 UTC"
    wait_for("the plan", lambda: lab.group()["planned"] == restart)
    group(lab, "switchover", "main", "--at", "2091-01-31 12:00 UTC")
    assert lab.group()["planned"] == "switchover at 2091-01-31 12:00:00 UTC, and " + restart
    group(lab, "cancel", "main")
    assert lab.group()["planned"] == restart
    group(lab, "cancel", "main")
    assert lab.group()["planned"] == ""
    assert group(lab, "cancel", "main", check=False).returncode == 5
    since = "SELECT pg_postmaster_start_time()"
    before = show(lab, replica, since)
    asked = time.time()
    group(lab, "restart", "main", replica, "--at", "+4s", "-y")
    wait_for("the restart", lambda: show(lab, replica, since) not in ("", before))
    assert float(show(lab, replica, "SELECT extract(epoch FROM pg_postmaster_start_time())")) > asked + 3
    wait_for("its end", lambda: lab.group()["restart"]["result"] == "ok")
    assert known_group(lab)["planned"] == ""


def test_a_replica_alone_is_restarted_without_touching_the_primary(lab):
    lab.wait_redundant()
    primary = lab.primary()
    replica = next(h for h in lab.data_hosts if h != primary)
    before = {h: started(lab, h) for h in lab.data_hosts}
    group(lab, "restart", "main", replica, "-y", timeout=120)
    assert started(lab, replica) > before[replica] and started(lab, primary) == before[primary] and lab.primary() == primary


@pytest.mark.long
def test_a_server_that_cannot_start_ends_a_rolling_restart_at_the_first_replica(lab):
    """A library is removed after the validation. The primary is never touched, no copy is taken, and a rollback heals the replica."""
    lab.wait_redundant()
    primary, good = lab.primary(), newest(lab)
    before = started(lab, primary)
    log = pathlib.Path(lab.dir, next(h for h in lab.data_hosts if h != primary), "log/mhad.log")
    offset = len(log.read_text())
    library = shutil.copy(next(pathlib.Path(PG_BIN).parent.glob("lib/**/auto_explain.so")), lab.dir + "/gone.so")
    group(lab, "edit-config", "main", "--set", "shared_preload_libraries=" + library)
    os.unlink(library)
    wait_for("restart pending", lambda: all(i["restart_pending"] for i in instances(lab).values()))
    failed = group(lab, "restart", "main", "-y", check=False, timeout=120)
    assert failed.returncode != 0 and "rolling restart stopped" in failed.stderr
    assert lab.primary() == primary and started(lab, primary) == before
    wait_for("the cause in the verdict", lambda: "gone.so" in str(lab.status().get("health")))
    wait_for("a second attempt", lambda: log.read_text()[offset:].count("follow requested") >= 2)
    group(lab, "rollback", "main", str(good))
    lab.wait_redundant()
    assert "rejoining by" not in log.read_text()[offset:]


def test_a_replica_refuses_what_its_server_cannot_start_with(lab):
    lab.wait_redundant()
    replica = next(h for h in lab.data_hosts if h != lab.primary())
    refused = group(lab, "edit-config", "main", "--set", replica + ":shared_buffers=8000GB", check=False)
    assert f"validation failed on node {replica}: the server would not start" in refused.stderr


def test_a_node_that_was_away_gets_the_newest_version(lab):
    lab.wait_redundant()
    away = next(h for h in lab.data_hosts if h != lab.primary())
    asked = lab.primary()
    lab.crash(away)
    wait_for("the loss to be seen", lambda: instances(lab)[away]["role"] == "down")
    lab.shell(asked, "group", "edit-config", "main", "--set", "maintenance_work_mem=11MB")
    lab.start(away)
    lab.wait_redundant()
    wait_for("the configuration everywhere", lambda: in_force(lab, newest(lab)))
    assert show(lab, away, "SHOW maintenance_work_mem") == "11MB"


@pytest.mark.long
def test_a_lone_primary_is_restarted_in_place():
    with Lab(nodes=1) as lab:
        before = started(lab, "n1")
        group(lab, "edit-config", "main", "--set", "max_connections=177")
        wait_for("restart pending", lambda: instances(lab)["n1"]["restart_pending"])
        group(lab, "restart", "main", "-y", timeout=120)
        assert started(lab, "n1") > before and show(lab, "n1", "SHOW max_connections") == "177"
        wait_for("nothing pending", lambda: not instances(lab)["n1"]["restart_pending"])
