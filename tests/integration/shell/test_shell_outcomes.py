"""mha-shell against a stand-in for the API: how it shows the health verdict, and that its exit status says what became of a change."""

import json
import subprocess

import pytest

from lab import wait_for
from shell_runner import SHELL, at, closed_port, run
from shell_standin import Standin

pytestmark = pytest.mark.skipif(SHELL is None, reason="mha-shell is not built")


@pytest.fixture(name="node")
def one_node():
    node = Standin()
    yield node
    node.close()


def health(status, tolerated, *reasons):
    return {"status": status, "failures_tolerated": tolerated,
            "reasons": [{"code": "x", "status": level, "group": group, "node": "", "text": text} for level, group, text in reasons]}


@pytest.mark.parametrize("mode, line", [("none", "backups: not set up"), ("stopped", "backups: stopped"), ("on", None), (None, None)])
def test_the_status_says_that_there_are_no_backups(node, mode, line):
    if mode is not None:
        node.status["backup_mode"] = mode
    done = at(node, "cluster", "status")
    said = [text.partition(";")[0] for text in done.stdout.splitlines() if text.startswith("backups:")]
    assert (done.returncode, said) == (0, [line] if line else [])


def test_the_status_begins_with_the_verdict_its_reasons_and_the_alerts(node):
    node.status["health"] = health("degraded", 0, ("degraded", "", "the store on n2 is down"), ("ok", "main", "only one replica is synchronous"))
    node.status["alerts"] = [{"id": 7, "rule": "store-failed", "labels": "node=n2", "severity": "warning", "acked_by": "joe"}]
    node.status["nodes"][1]["store_state"] = "down"
    node.status["groups"][0]["health"] = node.status["vips"][0]["health"] = health("ok", 1)
    done = at(node, "cluster", "status")
    lines = done.stdout.splitlines()
    assert done.returncode == 0
    assert lines[:6] == ["health: degraded, cannot tolerate a host failure", "  degraded: the store on n2 is down",
                         "  note: group main: only one replica is synchronous", "  alert 7: store-failed node=n2 (warning, acknowledged by joe)",
                         "", "cluster lab: quorum, leader n1, generation 3"]
    assert "online, store down" in done.stdout and "  health: ok, tolerates 1 host failure" in lines
    assert "10.77.0.100  group:main  n1      ok" in lines
    assert at(node, "-f", "csv", "vip", "list").stdout.splitlines()[0] == "vip,owner,holder"


@pytest.mark.parametrize("verdict, code, line", [
    (health("ok", 2, ("ok", "main", "a remark")), 0,
     "MHA OK - cluster lab is ok, tolerates 2 host failures | failures_tolerated=2;;;0 alerts=0;;;0"),
    (health("degraded", 0, ("degraded", "main", "a|b\nc")), 1,
     "MHA WARNING - cluster lab is degraded, cannot tolerate a host failure: group main: a/b\\nc | failures_tolerated=0;;;0 alerts=0;;;0"),
    (health("down", 0, *[("down", "", t) for t in "abcde"]), 2,
     "MHA CRITICAL - cluster lab is down: a; b; c; and 2 more | failures_tolerated=0;;;0 alerts=0;;;0"),
])
def test_check_is_a_monitoring_plugin(node, verdict, code, line):
    node.status["health"] = verdict
    done = at(node, "cluster", "check")
    assert (done.returncode, done.stdout, done.stderr) == (code, line + "\n", "")
    done = at(node, "-f", "json", "cluster", "check")
    assert (done.returncode, json.loads(done.stdout)["health"]) == (code, verdict)


def test_check_is_critical_without_a_quorum_and_unknown_when_it_cannot_ask(node):
    node.answers["GET", "/v1/status"] = 503, dict(node.status, quorum=False, seen_by="n1", health=health("down", 0))
    assert at(node, "cluster", "check").returncode == 2
    node.answers["GET", "/v1/status"] = 401, {"version": 1, "error": "refused", "message": "invalid or expired API token"}
    for done, cause in ((at(node, "cluster", "check"), "invalid or expired"), (at(node, "cluster", "check", "extra"), "unexpected argument"),
                        (at(node, "--bogus", "cluster", "check"), "unknown option"),
                        (run("--node", "http://127.0.0.1:%d" % closed_port(), "cluster", "check"), "no node is reachable")):
        assert done.returncode == 3 and done.stdout.startswith("MHA UNKNOWN - ") and cause in done.stdout and done.stdout.count("\n") == 1


@pytest.mark.parametrize("verb, words, primary, code", [
    ("switchover", ["--to", "n2"], "n3", 5), ("switchover", [], "n1", 5), ("failover", ["--to", "n2"], "n1", 5),
    ("failover", ["--force", "--confirm", "main"], "n1", 0)])
def test_ending_on_another_primary_than_requested_is_a_failure(node, verb, words, primary, code):
    node.answers["POST", "/v1/groups/main/" + verb] = 200, {"version": 1, "operation": 7, "primary": primary, "seconds": 1.0}
    done = at(node, "-y", "group", verb, "main", *words)
    assert done.returncode == code
    assert code == 0 or "ended with %s as the primary instead of" % primary in done.stderr


def follow(node, words, *changes):
    """Runs a command. Each change is made once the command has polled the state before it. Returns the exit status and stderr."""
    def has_polled(since):
        methods = [method for method, _, _ in node.requests]
        return "POST" in methods and len(methods) > max(since, methods.index("POST")) + 1

    with subprocess.Popen([SHELL, "--node", node.url, "-y", *words], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as shell:
        try:
            for change in changes:
                since = len(node.requests)
                wait_for("the command to poll", lambda n=since: has_polled(n) or shell.poll() is not None, every=0.02)
                assert shell.poll() is None, "it did not wait: " + shell.stderr.read()
                change()
            return shell.wait(90), shell.stderr.read()
        finally:
            shell.kill()


@pytest.mark.parametrize("error, code", [("", 0), ("pg_basebackup: Permission denied", 1)])
def test_a_reinit_reports_its_own_outcome_even_if_no_poll_saw_the_copy(node, error, code):
    replica = node.status["groups"][0]["instances"][1]
    replica["reinit"] = {"count": 1, "error": "an earlier failure"}
    node.answers["POST", "/v1/groups/main/reinit"] = 200, {"version": 1, "text": "begun"}
    status, said = follow(node, ["group", "reinit", "main", "n2"], lambda: replica.update(reinit={"count": 2, "error": error}))
    assert status == code and (error or "reinitialized node n2") in said
    assert at(node, "-y", "group", "reinit", "main", "n2", "--no-wait").returncode == 0


def enter_maintenance(node, **more):
    node.answers["POST", "/v1/nodes/n1/maintenance"] = 200, {"version": 1, "text": "entered"}
    node.status["nodes"][0].update(maintenance=True, **more)


def test_maintenance_waits_until_the_leader_says_that_the_host_may_go_down(node):
    shutdown = {"refusal": "", "outage": "", "pending": "it is the leader"}
    enter_maintenance(node, shutdown=shutdown)
    status, said = follow(node, ["node", "maintenance", "on", "n1"], lambda: shutdown.update(refusal="voter n2 is offline", pending=""),
                          lambda: (node.status.update(quorum=False), shutdown.update(refusal="")), lambda: node.status.update(quorum=True))
    assert status == 0 and said.splitlines()[1:] == ["waiting: it is the leader", "waiting: voter n2 is offline",
                                                     "waiting: the cluster has no leader", "node n1 may go down now"]


@pytest.mark.long
def test_maintenance_ends_in_a_refusal_if_an_obstacle_lasts(node):
    enter_maintenance(node, shutdown={"refusal": "the replica on n2 is not responding", "outage": "", "pending": "it is a synchronous replica"})
    done = at(node, "-y", "node", "maintenance", "on", "n1")
    assert done.returncode == 5 and "cannot go down now: the replica on n2 is not responding" in done.stderr and "maintenance off n1" in done.stderr


def test_maintenance_under_a_leader_of_0_5_0_is_judged_by_the_shell(node):
    group = node.status["groups"][0]
    enter_maintenance(node)
    node.status["health"] = health("degraded", 0, ("degraded", "", "arb is unreachable"))
    done = at(node, "-y", "node", "maintenance", "on", "n1")
    assert done.returncode == 5 and "arb is unreachable" in done.stderr and "POST" not in [request[0] for request in node.requests]
    node.status["health"] = health("ok", 1)
    assert follow(node, ["node", "maintenance", "on", "n1"], lambda: group.update(primary="n2", operation={"kind": "switchover"}),
                  lambda: group.update(operation=None), lambda: node.status["vips"][0].update(holder="n2"),
                  lambda: node.status.update(leader="n2"))[0] == 0


def test_check_waits_for_the_node_a_leader_and_health(node):
    answers = [(503, {"version": 1, "error": "no_quorum", "message": "starting"}),
               (503, dict(node.status, quorum=False, seen_by="n1", health=health("down", 0))), (200, dict(node.status, health=health("degraded", 0)))]
    ages = [60000] * 5  # a host has just rebooted, and the leader still goes by its last heartbeat

    def answer(_, path, __):
        if path == "/v1/nodes":
            return 200, {"version": 1, "nodes": [{"name": "n2", "heartbeat_age_ms": ages.pop() if ages else 0}]}
        return answers.pop(0) if answers else (200, node.status)

    node.canned = answer
    done = at(node, "cluster", "check", "--wait")
    assert (done.returncode, done.stdout.count("\n"), answers, ages) == (0, 1, [], []) and done.stdout.startswith("MHA OK")
    node.status["health"] = health("degraded", 0, ("degraded", "", "n2 is unreachable"))
    done = at(node, "cluster", "check", "--wait", "--timeout", "1s")
    assert done.returncode == 1 and "n2 is unreachable" in done.stdout
    for options, cause in ((["--timeout", "1s"], "needs --wait"), (["--wait", "--timeout", "soon"], "soon")):
        done = at(node, "cluster", "check", *options)
        assert done.returncode == 3 and cause in done.stdout


def test_tables_say_non_voter_and_programs_still_read_standby(node):
    node.status["nodes"][1]["role"] = "standby"
    for words in ("cluster", "status"), ("node", "list"):
        assert "non-voter" in at(node, *words).stdout and "standby" not in at(node, *words).stdout
        assert '"standby"' in at(node, "-f", "json", *words).stdout
    assert "n2,standby," in at(node, "-f", "csv", "node", "list").stdout


def test_a_creation_waits_for_its_own_vip_and_warns_if_that_stays_down(node):
    node.answers["POST", "/v1/groups/main/create"] = 200, {"version": 1, "text": "created"}
    own = {"address": "10.77.0.100", "owner": "group:main", "holder": ""}
    node.status["vips"] = [{"address": "10.77.0.101", "owner": "group:other", "holder": ""}, own]
    status, said = follow(node, ["group", "create", "main"])
    assert status == 0 and "warning: no node has configured VIP 10.77.0.100" in said
    node.requests.clear()
    status, said = follow(node, ["group", "create", "main"], lambda: None, lambda: own.update(holder="n1"))
    assert status == 0 and "warning" not in said


def test_an_added_vip_is_waited_for_in_any_spelling(node):
    node.answers["POST", "/v1/vips/add"] = 200, {"version": 1, "text": "added"}
    vip = {"address": "fd00::10", "owner": "leader", "holder": ""}
    node.status.update(nodes=[], vips=[vip])
    assert follow(node, ["vip", "add", "FD00:0::10", "leader"], lambda: None, lambda: vip.update(holder="n1"))[0] == 0


LOST = 504, {"version": 1, "error": "ambiguous", "message": "the leader changed"}


@pytest.mark.parametrize("result, primary, code", [("ok", "n2", 0), ("ok", "n3", 5), ("failed", "n1", 5)])
def test_a_switchover_is_followed_across_a_change_of_leader(node, result, primary, code):
    operations = [{"id": 6, "kind": "switchover", "result": "ok", "to": "n2"}]
    node.answers["GET", "/v1/groups/main/operations"] = 200, {"version": 1, "operations": operations}
    node.answers["POST", "/v1/groups/main/switchover"] = LOST
    status, _ = follow(node, ["group", "switchover", "main", "--to", "n2"], lambda: operations.append({"id": 7, "kind": "switchover", "result": ""}),
                       lambda: operations[1].update(result=result, to=primary))
    assert status == code and [r[0] for r in node.requests].count("POST") == 1


@pytest.mark.parametrize("verb, answer, code", [
    ("stop", (200, {"text": "stopped"}), 0), ("stop", (404, {}), 1), ("remove", (404, {}), 0), ("start", LOST, 6)])
def test_a_goal_is_asked_for_again_after_a_change_of_leader(node, verb, answer, code):
    answers, canned = [LOST, (503, {}), answer], node.canned
    node.status["nodes"] = []
    node.canned = lambda method, *rest: canned(method, *rest) if method == "GET" else answers.pop(0) if answers else answer
    assert at(node, "-y", "group", verb, "main").returncode == code and not answers


@pytest.mark.parametrize("words, path, flag", [(["remove"], "remove", "leaving"), (["maintenance", "on"], "maintenance", "maintenance")])
def test_a_change_of_a_node_that_another_operator_takes_back_fails(node, words, path, flag):
    node.answers["POST", "/v1/nodes/n1/" + path] = 200, {"version": 1, "text": "accepted"}
    node.status["nodes"][0][flag] = True
    assert follow(node, ["node", *words, "n1"], lambda: node.status["nodes"][0].update({flag: False}))[0] == 5


def test_a_rotation_that_misses_a_node_fails(node):
    certificates = [{"name": "n1", "kind": "node", "serial": "01"}]
    node.answers["GET", "/v1/certs"] = 200, {"version": 1, "certificates": certificates}
    node.answers["POST", "/v1/certs/rotate"] = 200, {"version": 1, "asked": ["n1"], "unreachable": ["n2"]}
    status, said = follow(node, ["cert", "rotate"], lambda: certificates.append({"name": "n1", "kind": "node", "serial": "02"}))
    assert status == 1 and "not renewed: n2" in said


@pytest.mark.parametrize("words", [
    ["group", "restart", "main", b"n\xff"], ["cluster", "set", "x", b"\xff"], ["cluster", "init", "--restore", b"/\xff"],
    ["group", "edit-config", "main", "--set", b"a=\xff"], ["store", "backup", "--to", b"\xff"]])
def test_an_argument_that_cannot_be_sent_is_not_left_out(node, words):
    done = at(node, "-y", *words)
    assert (done.returncode, node.requests) == (2, []) and "not valid UTF-8" in done.stderr


def test_a_change_does_not_fail_for_a_server_that_stopped_responding_while_it_was_applied(node):
    node.status["groups"][0]["instances"][0].update(state="not responding", config=1, config_text="a statement timed out")
    node.answers["POST", "/v1/groups/main/config"] = 200, {"version": 1, "text": "accepted", "number": 2, "changes": [{}]}
    done = at(node, "group", "edit-config", "main", "--set", "a=1")
    assert done.returncode == 0 and "n1 has not applied it yet" in done.stdout + done.stderr


@pytest.mark.long
@pytest.mark.parametrize("words, path, state, instance, cause", [
    (["group", "create", "main"], "create", "creating", {"error": "initdb: no space left"}, "no space left"),
    (["group", "edit-config", "main", "--set", "a=1"], "config", "steady", {"config": 1, "config_text": "disk full"}, "disk full"),
    (["group", "reinit", "main", "n1"], "reinit", "steady", {"reinit": {"count": 0, "error": ""}}, "it did not start"),
])
def test_a_change_that_is_accepted_but_never_takes_effect_fails_with_the_cause(node, words, path, state, instance, cause):
    node.status["groups"][0]["state"] = state
    node.status["groups"][0]["instances"][0].update(instance)
    node.answers["POST", "/v1/groups/main/" + path] = 200, {"version": 1, "text": "accepted", "number": 2, "changes": [{}]}
    done = at(node, "-y", *words)
    assert done.returncode == 1 and cause in done.stderr
