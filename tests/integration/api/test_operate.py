"""What operators' programs see of a real group: health routes, metrics, the phases of an operation."""

import json
import os
import re
import signal
import subprocess

import pytest

from lab import REPO, Lab, wait_for
from openapi import Description
from terminal import Terminal

pytestmark = pytest.mark.lab
PROMETHEUS = os.path.join(REPO, "contrib", "prometheus")


@pytest.fixture(scope="module", name="lab")
def two_nodes():
    with Lab(nodes=2, arbiter=True) as lab:
        lab.wait_redundant()
        yield lab


def ask(lab, host, path, *more):
    """Status and body."""
    socket = os.path.join(lab.dir, host, "run", "api.sock")
    done = lab.run("exec", host, "curl", "-s", "-m", "20", "-w", "\n%{http_code}", "--unix-socket", socket, "http://x" + path, *more)
    body, _, code = done.stdout.rpartition("\n")
    return int(code), body


def both(lab):
    primary = lab.wait_primary()
    return primary, next(h for h in lab.data_hosts if h != primary)


def health(lab):
    """The cluster's status, failures tolerated and reason codes."""
    verdict = json.loads(ask(lab, "arb", "/v1/status")[1]).get("health", {"reasons": []})
    return verdict.get("status"), verdict.get("failures_tolerated"), {reason["code"] for reason in verdict["reasons"]}


def test_the_verdict_follows_a_pause(lab):
    wait_for("a healthy cluster", lambda: health(lab) == ("ok", 1, set()))
    lab.shell("arb", "-y", "group", "pause", "main")
    wait_for("the pause", lambda: health(lab) == ("degraded", 0, {"paused"}))
    lab.shell("arb", "-y", "group", "resume", "main")
    wait_for("a healthy cluster", lambda: health(lab) == ("ok", 1, set()))


def admits_clients(lab, host):
    return lab.psql(lab.env["LAB_ADDRESS_" + host], "SELECT 1", check=False) == "1"


def test_load_balancers_find_primary_and_replicas(lab):
    primary, replica = both(lab)
    assert admits_clients(lab, primary) and not admits_clients(lab, replica)
    for path in ("/replica", "/read-only", "/synchronous"):
        code, body = ask(lab, replica, path)
        assert code == 503 and "replica_reads" in body, path
    lab.shell(primary, "group", "policy", "main", "replica_reads=on")
    wait_for("200 from /replica", lambda: ask(lab, replica, "/replica")[0] == 200, every=0.2)
    assert admits_clients(lab, replica)
    yes = {primary: ["/primary", "/primary?group=main", "/read-only", "/leader?group=main", "/readiness", "/health?group=main"],
           replica: ["/replica", "/replica?lag=1GB&group=main", "/replica?tag_nofailover=no", "/synchronous", "/read-only", "/readiness"],
           "arb": ["/health", "/liveness"]}
    no = {primary: ["/replica", "/synchronous", "/primary?group=other"],
          replica: ["/primary", "/leader?group=main", "/replica?tag_nofailover=yes", "/replica?tag_failure_domain=moon"],
          "arb": ["/primary", "/replica"]}
    for wanted, paths in ((200, yes), (503, no)):
        for host in paths:
            for path in paths[host]:
                wait_for("%d from %s%s" % (wanted, host, path), lambda h=host, p=path, w=wanted: ask(lab, h, p)[0] == w, every=0.2)
    assert ask(lab, replica, "/replica?lag=far")[0] == 400
    lab.shell(primary, "group", "tag", "main", replica, "nofailover=yes")
    wait_for("the new tag", lambda: ask(lab, replica, "/replica?tag_nofailover=yes")[0] == 200, every=0.5)
    lab.shell(primary, "group", "tag", "main", replica, "nofailover=no")
    lab.shell(primary, "group", "tag", "main", replica, "noloadbalance=yes")
    for path in ("/replica", "/read-only", "/synchronous"):
        wait_for("503 from %s" % path, lambda p=path: ask(lab, replica, p)[0] == 503, every=0.5)
    assert "tagged noloadbalance" in ask(lab, replica, "/replica")[1] and ask(lab, replica, "/readiness")[0] == 200
    lab.shell(primary, "group", "tag", "main", replica, "noloadbalance=no")
    wait_for("200 from /replica", lambda: ask(lab, replica, "/replica")[0] == 200, every=0.5)


def test_a_replica_that_hangs_gets_no_clients(lab):
    lab.wait_redundant()
    primary, replica = both(lab)
    lab.shell(primary, "group", "policy", "main", "replica_reads=on")
    wait_for("200 from /replica", lambda: ask(lab, replica, "/replica")[0] == 200, every=0.2)
    frozen = lab.pids(replica, "postgres")
    lab.signal(frozen, signal.SIGSTOP)
    try:
        for path in ("/replica", "/read-only"):
            wait_for("503 from %s" % path, lambda p=path: ask(lab, replica, p)[0] == 503, every=0.5)
        assert "is not responding" in ask(lab, replica, "/replica")[1]
        wait_for("the verdict", lambda: "replica_down" in health(lab)[2], every=0.5)
    finally:
        lab.signal(frozen, signal.SIGCONT)
    wait_for("200 from /replica", lambda: ask(lab, replica, "/replica")[0] == 200, every=0.5)
    lab.wait_redundant()


def test_a_switchover_is_measured_phase_by_phase(lab):
    lab.wait_redundant()
    old, new = both(lab)
    parent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
    code, body = ask(lab, old, "/v1/groups/main/switchover", "-d", "{}", "-H", "traceparent: " + parent)
    done = json.loads(body)
    assert code == 200 and done["primary"] == new, body
    listed = wait_for("its trace", lambda: [o for o in json.loads(ask(lab, new, "/v1/groups/main/operations")[1]).get("operations", [])
                                            if o["id"] == done["operation"] and o["trace"] == parent[3:35]])
    assert [p["phase"] for p in listed[0]["phases"]] == ["checkpoint", "stopping", "promoting"]
    assert listed[0]["phases"][0]["started_ms"] == listed[0]["started_ms"] and listed[0]["phases"][-1]["ended_ms"] == listed[0]["ended_ms"]
    shown = lab.shell(new, "group", "history", "main", str(done["operation"])).stdout
    assert parent[3:35] in shown and "promoting" in shown


@pytest.mark.parametrize("expect, code, text", [
    ({"groups": {"main": {"epoch": 0}}}, 412, '"epoch" of group main is'),
    ({"nodes": {"arb": {"state": "offline"}}}, 412, '"state" of node arb is "online", not "offline"'),
    ({"groups": {"gone": {}}}, 412, "group gone does not exist"),
    ({"groups": {"main": {"primray": "n1"}}}, 400, '"primray", which the status of a group does not have'),
    ({"groups": {"main": "n1"}}, 400, "needs an object"),
    ({"group": {}}, 400, "may only have"),
    ([], 400, "must be an object"),
])
def test_a_change_is_refused_unless_its_precondition_holds(lab, expect, code, text):
    lab.wait_primary_leads()
    status, body = ask(lab, "arb", "/v1/groups/main/pause", "-d", json.dumps({"expect": expect}))
    assert status == code and text in json.loads(body)["message"], body
    assert not lab.group()["paused"]


def test_the_shell_does_not_act_on_a_confirmation_that_has_become_stale(lab):
    def prompt():
        lab.wait_primary_leads()
        terminal = Terminal(lab.command("exec", "arb", "mha-shell", "group", "switchover", "main"))
        terminal.expect("continue? [y/N] ")
        return terminal

    old, new = both(lab)
    stale, current = prompt(), prompt()
    current.type("y\n")
    current.expect("primary is now " + new)
    assert current.close() == 0
    lab.wait_primary_leads()
    stale.type("y\n")
    stale.expect('"primary" of group main is "%s", not "%s"' % (new, old))
    assert stale.close() == 5 and lab.primary() == new


def test_every_route_of_a_group_answers_as_described(lab):
    described = Description()
    for method, path in described.routes():
        if method == "GET" and "{group}" in path:
            wait_for("a controller", lambda p=path: ask(lab, "arb", p.replace("{group}", "main"))[0] != 503)
            code, body = ask(lab, "arb", path.replace("{group}", "main"))
            assert code == 200, (path, body)
            described.check(method, path, code, json.loads(body))


def check_open_files(lab, host, text):
    """Of every process, except what the kernel does not tell."""
    files, memory = (dict(re.findall(r'^%s\{process="([^"]+)"\} (\d+)$' % name, text, re.M)) for name in ("mha_process_open_files", "mha_process_resident_bytes"))
    is_told = tuple(int(n) for n in os.uname().release.split(".")[:2]) >= (6, 2)
    assert files.keys() == memory.keys() - (set() if is_told else {"mhad"})
    assert {"control", "store"} | ({"vipd", "dbd main"} if host != "arb" else set()) <= files.keys()
    assert not is_told or int(files["mhad"]) == len(os.listdir("/proc/%d/fd" % lab.pids(host, "mhad")[0]))


def scrape(lab):
    """The names of all hosts' metrics, whose formats it checks."""
    names = set()
    for host in lab.hosts:
        code, text = ask(lab, host, "/metrics")
        assert code == 200
        done = subprocess.run(["promtool", "check", "metrics"], input=text + "\n", capture_output=True, text=True, timeout=60, check=False)
        assert (done.returncode, done.stderr) == (0, ""), host
        names |= {line.split()[2] for line in text.splitlines() if line.startswith("# TYPE")}
        lines = ask(lab, host, "/metrics?format=influx")[1].splitlines()
        assert len(lines) > 20 and all(re.fullmatch(r"mha_\w+(,\w+=(\\.|[^ ,=])+)* value=-?[0-9.e+-]+ \d{19}", line) for line in lines)
    return names


def test_metrics_are_what_prometheus_and_influx_read(lab):
    used = {"mha_vip_reachable", "mha_instance_sessions", "mha_link_round_trip_seconds", "mha_replica_lag_seconds",
            "mha_operation_phase_seconds_total", "mha_raft_term"}
    for file in (PROMETHEUS + "/alerts.yaml", REPO + "/contrib/grafana/mha4rdb.json"):
        with open(file, encoding="utf-8") as f:
            used |= {re.sub("_(bucket|count)$", "", n) for n in re.findall(r"\bmha_\w+", f.read())}
    names = scrape(lab)
    for name in sorted(used - names):  # some are missing until they are measured, also after a change of primary or leader
        wait_for(name, lambda n=name: n in scrape(lab))
    for host in lab.hosts:
        check_open_files(lab, host, ask(lab, host, "/metrics")[1])


def test_the_alert_rules_fire_when_they_should():
    for words in (["check", "rules", "alerts.yaml"], ["test", "rules", "alerts-test.yaml"]):
        done = subprocess.run(["promtool", *words], cwd=PROMETHEUS, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
