"""The API of real nodes with certificates: who may ask what, and that any node answers what only the controller knows."""

import hashlib
import hmac
import http.server
import json
import os
import pathlib
import re
import subprocess
import threading
import time

import psycopg2
import pytest

from apihosts import ask, status
from lab import wait_for
from openapi import Description

COLLECTOR = ("127.0.83.9", 4318)
MORE = ("sql: {auth: off}\napi: {traces: \"http://%s:%d/v1/traces\"}\n" % COLLECTOR
        + "hooks: {on_alert: {command: \"exec '{dir}/page'\", limit_s: 20}}\n")


@pytest.fixture(name="admin", scope="module")
def an_admin(hosts, folder):
    where = str(folder / "alice")
    done = hosts[1].shell("cert", "issue", "alice", "--out", where)  # n2 is asked, the controller issues
    assert done.returncode == 0, done.stderr
    return where


def test_every_node_answers_what_only_the_controller_knows(hosts):
    seen = [wait_for("a controller with its lease, by " + h.name, lambda: (status(h) or {}).get("quorum") and status(h)) for h in hosts]
    assert [s["leader"] for s in seen] == [seen[0]["leader"]] * 3
    assert all(len(h.shell("-f", "json", "cluster", "events").stdout) > 10 for h in hosts)
    # refusals come through as they were said
    said = {(done.returncode, done.stderr) for done in (h.shell("group", "pause", "nowhere") for h in hosts)}
    assert len(said) == 1 and next(iter(said))[0] != 0


def test_an_administrator_asks_any_node_over_tls(hosts, admin):
    for h in hosts:
        found = status(h, node="https://%s:7400" % h.address, tls_dir=admin)
        assert found is not None and found["cluster"] == "lab"


def test_without_a_certificate_nothing_is_told(hosts):
    for h in hosts:
        for path in ("/v1/status", "/v1/nodes", "/v1/events", "/v1/certs", "/metrics", "/health"):
            code, body = h.curl(path)
            assert code == 401 and body["error"] == "refused", (path, code, body)
        assert h.curl("/v1/cluster/init", "-d", "{}")[0] == 401
        assert h.curl("/v1/groups/main/failover", "-d", "{}")[0] == 401


def test_the_status_page_is_everybodys_and_nothing_but_files(hosts):
    def fetch(path, *more):
        done = subprocess.run(["curl", "-ski", "-m", "10", "https://%s:7400%s" % (hosts[0].address, path), *more], capture_output=True, text=True, timeout=30, check=False)
        head, _, body = done.stdout.partition("\n\n")
        return int(head.split()[1]), {k.lower(): v for k, _, v in (line.partition(": ") for line in head.split("\n")[1:])}, body
    for path, kind in (("/", "text/html"), ("/ui/main.js", "text/javascript"), ("/ui/page.css", "text/css"), ("/ui/icon.svg", "image/svg+xml")):
        code, headers, body = fetch(path)
        assert (code, headers["content-type"]) == (200, kind) and body
        assert headers["content-security-policy"].startswith("default-src 'none'; script-src 'self'")
        code, again, body = fetch(path, "-H", "If-None-Match: " + headers["etag"])
        assert (code, again["etag"], body) == (304, headers["etag"], "")
    assert fetch("/ui/nothing.js")[0] == 404
    assert fetch("/", "-d", "x")[0] == 401


def test_a_certificate_does_not_count_for_pages_of_other_sites(hosts, admin):
    pair = ["--cert", admin + "/admin.pem", "--key", admin + "/admin.key"]
    home = "https://%s:7400" % hosts[0].address
    for origin, wanted in ((home, 404), ("https://elsewhere.example", 401), ("null", 401)):
        code, body = hosts[0].curl("/v1/groups/nowhere/pause", "-d", "{}", "-H", "Origin: " + origin, *pair)
        assert code == wanted, body


def test_a_nodes_certificate_is_not_an_administrators(hosts):
    pair = ["--cert", hosts[1].dir + "/state/tls/node.pem", "--key", hosts[1].dir + "/state/tls/node.key"]
    assert hosts[0].curl("/health", *pair)[0] == 200
    code, body = hosts[0].curl("/v1/status", *pair)
    assert code == 403 and "n2" in body["message"]


def test_another_user_of_the_host_is_refused_at_the_socket(hosts):
    if os.geteuid() != 0:
        pytest.skip("takes root to become somebody else")
    done = subprocess.run(["setpriv", "--reuid", "65534", "--clear-groups", "curl", "-s", "--unix-socket", hosts[0].socket, "http://x/v1/status"],
                          capture_output=True, text=True, timeout=30, check=False)
    assert "permission denied for user nobody" in done.stdout


# --- docs/openapi.yaml ---


def test_every_route_is_described_with_its_role_and_no_other(hosts):
    routes = ask(hosts[0], "/v1/routes")[2]["routes"]
    assert {(r["method"], r["path"]): r["role"] for r in routes} == Description().routes()


def test_every_route_answers_as_described(hosts):
    described = Description()
    for method, path in described.routes():
        real = path.replace("{group}", "nowhere").replace("{node}", "n2" if method == "GET" else "nowhere")
        if path == "/v1/cluster/init" or path == "/" or path.startswith("/ui/"):  # refused, and slow to say so; no JSON, see below
            continue
        # What lacks all it needs changes nothing.
        code, headers, body = ask(hosts[1], real, *(["-d", "{}"] if method == "POST" else []))
        assert headers["x-request-id"], path
        if path != "/metrics":
            described.check(method, path, code, body)
        if (method, path) == ("GET", "/v1/store/export"):
            assert code == 409 and "not in progress" in body["message"], body
        elif method == "GET" and "{group}" not in path:
            assert code == 200 or (code == 503 and not path.startswith("/v1/")), (path, body)


def test_a_request_keeps_its_id_through_answer_log_and_audit(hosts):
    for h in hosts:
        name = "lb.7:" + h.name
        code, headers, body = ask(h, "/v1/groups/nowhere/pause", "-d", '{"verifier": "sesame"}', "-H", "X-Request-Id: " + name)
        assert (code, headers["x-request-id"], body["request"]) == (404, name, name)
        assert '"request":"%s"' % name in h.log()
        found = wait_for("its row", lambda: [r for r in ask(hosts[0], "/v1/audit?limit=100")[2]["requests"] if r["request"] == name and r["status"]])
        assert [(r["status"], r["action"], r["from"]) for r in found] == [(404, "POST /v1/groups/nowhere/pause", "the unix socket")]
        assert "sesame" not in json.dumps(found) and found[0]["who"] == "root"
    assert ask(hosts[0], "/v1/status", "-H", "X-Request-Id: a'b")[1]["x-request-id"] != "a'b"


@pytest.mark.parametrize("asked, recorded", [
    ({"target": {"backup": "b1"}, "restore": {"source": "main", "target": {"time": 5}}, "vips": ["10.0.0.9"], "port": 5440}, None),
    ({"repository": "/srv/b", "settings": {"keep": "47m"}, "expression": "x > 1", "owner": "leader"}, None),
    ({"repository": "s3:https://u:sesame@h/b", "credentials": {"password": "sesame"}, "secret": "sesame"}, {"repository": "(hidden)@h/b"}),
    ({"target": "https://hooks.example/sesame"}, {"target": "https://hooks.example/(hidden)"}),
    ({"set": ["work_mem=8MB", "n1:archive_command=sesame"]}, {"set": ["work_mem=8MB", "n1:archive_command=(hidden)"]}),
    ({"config": {"hba": ["sesame"], "settings": {"jit": False, "x.password": "sesame"}}},
     {"config": {"hba": "(hidden)", "settings": {"jit": False, "x.password": "(hidden)"}}}),
    ({"set": ["a=1"] * 1000}, {"set": "(too long)"})])
def test_the_audit_records_what_was_asked_without_secrets(hosts, asked, recorded):
    name = ask(hosts[0], "/v1/groups/nowhere/pause", "-d", json.dumps(asked))[2]["request"]
    assert [r["detail"] for r in ask(hosts[0], "/v1/audit")[2]["requests"] if r["request"] == name] == [recorded or asked]


def test_the_audit_begins_with_the_request_that_made_the_cluster(hosts):
    first = ask(hosts[1], "/v1/audit?limit=1000")[2]["requests"][0]
    assert (first["action"], first["who"], first["from"]) == ("POST /v1/cluster/init", "root", "the unix socket")
    assert first["status"] == 200 and first["took_ms"] > 0


def test_who_has_no_token_to_join_does_not_fill_the_audit(hosts):
    assert {hosts[0].curl("/v1/join", "-d", "{}")[0] for _ in range(7)} <= {400, 429}
    ask(hosts[0], "/v1/groups/nowhere/pause", "-d", "{}", "-H", "X-Request-Id: after-them")
    rows = wait_for("what came later", lambda: [r for r in [ask(hosts[0], "/v1/audit?limit=1000")[2]["requests"]] if any(o["request"] == "after-them" for o in r)])[0]
    assert [r["status"] for r in rows if r["action"] == "POST /v1/join"] == [200, 200]


def test_other_methods_are_told_which_there_are(hosts):
    code, headers, _ = ask(hosts[0], "/v1/status", "-d", "{}")
    assert code == 405 and headers["allow"] == "GET, HEAD, OPTIONS"
    assert ask(hosts[0], "/v1/policy", "-X", "OPTIONS")[1]["allow"] == "GET, HEAD, OPTIONS, POST"
    assert ask(hosts[0], "/health", "-X", "OPTIONS")[0] == 200


def test_a_token_may_what_its_role_says_on_every_node(hosts):
    def bearer(token):
        return ["-H", "Authorization: Bearer " + token]
    tokens = {role: hosts[1].shell("token", "add", "t-" + role, "--role", role).stdout.strip() for role in ("read", "operate", "admin")}
    short = hosts[0].shell("token", "add", "short", "--ttl", "2s").stdout.strip()
    for h in hosts:
        wait_for("the token on " + h.name, lambda h=h: h.curl("/v1/status", *bearer(tokens["read"]))[0] == 200)
        assert h.curl("/health", *bearer(tokens["read"]))[0] == 200
        code, body = h.curl("/v1/groups/nowhere/pause", "-d", "{}", *bearer(tokens["read"]))
        assert code == 403 and "t-read" in body["message"] and "operate" in body["message"]
        assert h.curl("/v1/groups/nowhere/pause", "-d", "{}", *bearer(tokens["operate"]))[0] == 404
        assert h.curl("/v1/tokens", *bearer(tokens["operate"]))[0] == 403
        assert h.curl("/v1/tokens", *bearer(tokens["admin"]))[0] == 200
        assert h.curl("/v1/status", *bearer("mha_" + 64 * "0"))[0] == 401
    wait_for("the end of the short token", lambda: hosts[0].curl("/v1/status", *bearer(short))[0] == 401)
    listed = hosts[2].shell("-f", "json", "token", "list").stdout
    assert "t-operate" in listed and not any(t in listed for t in tokens.values())
    assert hosts[2].shell("token", "drop", "t-admin").returncode == 0
    for h in hosts:
        wait_for("the refusal on " + h.name, lambda h=h: h.curl("/v1/status", *bearer(tokens["admin"]))[0] == 401)
    assert "does not exist" in hosts[0].shell("token", "drop", "t-admin").stderr
    assert "invalid name \"Bob's x\"" in hosts[0].shell("token", "drop", "Bob's x").stderr


def test_the_log_level_of_a_node_changes_while_it_runs(hosts):
    assert '"level":"debug"' not in hosts[2].log()
    assert hosts[0].shell("node", "log-level", "n3", "debug").returncode == 0
    ask(hosts[2], "/v1/status")
    wait_for("a line of level debug", lambda: '"level":"debug"' in hosts[2].log())
    assert '"level":"debug"' not in hosts[1].log()
    for h in hosts:
        assert h.shell("node", "log-level", "n3", "info").returncode == 0
    wait_for("all four in the audit", lambda: [r["who"] for r in ask(hosts[0], "/v1/audit?limit=100")[2]["requests"]
                                               if r["action"] == "POST /v1/nodes/n3/log-level" and r["status"] == 200] == 4 * ["root"])


def test_what_a_node_tells_somebody_who_helps_has_no_secret(hosts):
    for h in hosts:
        said = ask(hosts[1], "/v1/nodes/%s/support" % h.name)[2]
        assert said["program"] and said["log"]
        assert "PRIVATE KEY" not in json.dumps(said) and "SCRAM" not in json.dumps(said)


class Collector(http.server.BaseHTTPRequestHandler):
    """Takes OTLP/JSON."""
    seen, times = [], []
    answers = []  # (status, headers, body) for the next requests; then 200

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        code, headers, answer = Collector.answers.pop(0) if Collector.answers else (200, {}, {})
        Collector.times.append(time.monotonic())
        Collector.seen.append(body)
        self.send_response(code)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    def log_message(self, *_):
        pass


def record(hosts, sql):
    """As the controller does."""
    def is_written():
        leader = next((h for h in hosts if h.name == (status(h) or {}).get("leader")), None)
        if leader is None:
            return False
        try:
            with psycopg2.connect(host=leader.dir + "/run", port=5433, dbname="mha", user="root", application_name="mha-control") as c:
                c.cursor().execute(sql)
            return True
        except psycopg2.OperationalError:  # another one leads by now
            return False
    wait_for("the store to take it", is_written)


def test_an_operation_is_told_as_one_trace_with_a_span_for_each_phase(hosts):
    server = http.server.ThreadingHTTPServer(COLLECTOR, Collector)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    now = int(time.time() * 1000) - 60000
    record(hosts, "INSERT INTO operation (id, group_name, kind, from_node, to_node, generation, epoch, phase, started_at, ended_at, result)"
                  " VALUES (6, 'other', 'restart', 'n1', 'n1', 1, 2, 'stopping', %d, 0, ''), (7, 'main', 'failover', 'n1', 'n2', 1, 2, 'steady', %d, %d, 'ok');"
                  "INSERT INTO operation_phase (operation, step, phase, started_at, reason) VALUES (7, 3, 'fencing', %d, 'n1 is silent'),"
                  " (7, 5, 'promoting', %d, 'n2 is the most advanced');"
                  "INSERT INTO audit (at, who, origin, request, trace, action, detail, operation) VALUES (1, 'a', 'b', 'c', '%s', '', '', 7)"
                  % (now, now, now + 900, now, now + 600, parent))
    try:
        body = wait_for("the trace", lambda: Collector.seen and Collector.seen[0])
        record(hosts, "UPDATE operation SET ended_at = %d, result = 'ok' WHERE id = 6" % (now + 950))
        wait_for("the one that began before it and ended later", lambda: "restart of group other" in json.dumps(Collector.seen))
    finally:
        server.shutdown()
        server.server_close()
    whole, fencing, promoting = body["resourceSpans"][0]["scopeSpans"][0]["spans"]
    assert {s["traceId"] for s in (whole, fencing, promoting)} == {parent[3:35]}
    assert whole["parentSpanId"] == parent[36:52] and whole["name"] == "failover of group main"
    assert fencing["parentSpanId"] == promoting["parentSpanId"] == whole["spanId"] and fencing["spanId"] != promoting["spanId"]
    assert fencing["endTimeUnixNano"] == promoting["startTimeUnixNano"] == "%d000000" % (now + 600)
    assert promoting["endTimeUnixNano"] == whole["endTimeUnixNano"] == "%d000000" % (now + 900)
    assert fencing["attributes"] == [{"key": "reason", "value": {"stringValue": "n1 is silent"}}]


def test_a_throttled_trace_waits_and_a_rejected_one_does_not_block_later_ones(hosts):
    def finish(number, group):
        at = int(time.time() * 1000) - 5000
        record(hosts, "INSERT OR IGNORE INTO operation (id, group_name, kind, from_node, to_node, generation, epoch, phase, started_at, ended_at, result)"
                      " VALUES (%d, '%s', 'restart', 'n1', 'n1', 1, 2, 'steady', %d, %d, 'ok')" % (number, group, at, at))

    def requests_with(group):
        return [at for at, body in zip(Collector.times, Collector.seen) if "of group " + group in json.dumps(body)]

    def metrics(h):
        return subprocess.run(["curl", "-s", "--unix-socket", h.socket, "http://x/metrics"], capture_output=True, text=True, timeout=30, check=True).stdout

    Collector.answers = [(429, {"Retry-After": "3"}, {}), (400, {}, {"message": "span name isn't valid"})]
    finish(8, "rejected")
    server = http.server.ThreadingHTTPServer(COLLECTOR, Collector)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        wait_for("the count of dropped spans", lambda: any(re.search("^mha_trace_spans_dropped_total [1-9]", metrics(h), re.M) for h in hosts))
        finish(9, "later")
        wait_for("the later trace", lambda: requests_with("later"))
    finally:
        server.shutdown()
        server.server_close()
    first, second = requests_with("rejected")
    assert second - first >= 3
    wait_for("the event", lambda: "trace collector rejected: HTTP status 400: span name isn't valid" in hosts[0].shell("-f", "json", "cluster", "events").stdout)


PAGE = """#!/bin/sh
if [ -e "%s/busy" ]; then
  echo the modem is busy
  exit 3
fi
echo "$(cat)" >>"%s/paged"
"""


def test_an_alert_runs_the_command_that_node_yaml_names(hosts):
    for h in hosts:
        with open(h.dir + "/page", "w", encoding="ascii") as f:
            f.write(PAGE % (h.dir, h.dir))
        os.chmod(h.dir + "/page", 0o755)
    leader = next(h for h in hosts if h.name == status(h)["leader"])
    refused = leader.shell("alert", "sink", "sms", hosts[0].dir + "/page")
    assert refused.returncode != 0 and "syslog, command or a URL" in refused.stderr
    done = leader.shell("alert", "sink", "sms", "command")
    assert (done.returncode, done.stdout) == (0, "")

    def told():
        if not os.path.exists(leader.dir + "/paged"):
            return []
        with open(leader.dir + "/paged", encoding="utf-8") as f:
            return [json.loads(line) for line in f.read().splitlines()]

    busy = pathlib.Path(leader.dir, "busy")
    busy.touch()
    assert leader.shell("alert", "rule", "there", 'mha_node_online > 0 critical').returncode == 0
    wait_for("its failure among the events", lambda: "alert sink sms, and will keep trying: on_alert: exit 3: the modem is busy"
             in leader.shell("-f", "json", "cluster", "events").stdout)
    busy.unlink()
    wait_for("the command", lambda: len(told()) == 3)
    assert leader.shell("alert", "rule", "there").returncode == 0
    wait_for("the command again", lambda: len(told()) == 6)
    assert leader.shell("alert", "sink", "sms").returncode == 0
    assert sorted((t["state"], t["labels"], t["rule"], t["severity"]) for t in told()) == [
        (state, "node=" + h.name, "there", "critical") for state in ("firing", "over") for h in hosts]
    assert "sink sms: on_alert output: the modem is busy" in leader.log()


class Webhook(http.server.BaseHTTPRequestHandler):
    """Takes alerts; the first attempt at each path fails."""
    paths, seen = [], []

    def do_POST(self):
        is_first = self.path not in Webhook.paths
        Webhook.paths.append(self.path)
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if not is_first and self.path == "/":
            Webhook.seen.append((json.loads(body), body, self.headers["X-Mha-Signature"]))
        self.send_response(500 if is_first else 200)
        self.end_headers()

    def log_message(self, *_):
        pass


def test_an_alert_is_told_once_when_it_begins_and_once_when_it_is_over(hosts):
    server = http.server.ThreadingHTTPServer((COLLECTOR[0], 4319), Webhook)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    away = next(h.name for h in hosts if h.name != status(h)["leader"])
    try:
        assert hosts[1].shell("alert", "sink", "slow", "http://joe:geheim@%s:4319/slow" % COLLECTOR[0]).returncode == 0
        secret = hosts[1].shell("alert", "sink", "pager", "http://%s:4319/" % COLLECTOR[0]).stdout.strip()
        assert len(secret) == 64
        assert "unknown metric" in hosts[1].shell("alert", "rule", "busy", "mha_bogus > 1").stderr
        assert hosts[1].shell("alert", "rule", "busy", 'mha_node_online{node="%s"} > 0 for 1s critical' % away).returncode == 0
        wait_for("the alert", lambda: Webhook.seen)
        assert set(Webhook.paths[:2]) == {"/", "/slow"}  # no sink waits for the retries of another
        mine = [a for a in json.loads(hosts[2].shell("-f", "json", "alert", "list").stdout)["alerts"] if a["rule"] == "busy"]
        assert [(a["rule"], a["labels"], a["state"]) for a in mine] == [("busy", "node=" + away, "firing")]
        assert hosts[0].shell("alert", "ack", str(mine[0]["id"])).returncode == 0
        time.sleep(2.5)  # two more rounds find the same
        assert len(Webhook.seen) == 1
        assert hosts[0].shell("node", "maintenance", "on", away).returncode == 0  # then nothing is said about whether it is online
        wait_for("its end", lambda: len(Webhook.seen) > 1)
        assert hosts[0].shell("alert", "rule", "busy").returncode == 0
        assert hosts[0].shell("node", "maintenance", "off", away).returncode == 0
    finally:
        server.shutdown()
        server.server_close()
    assert [(a["state"], a["rule"], a["severity"], a["acked_by"]) for a, _, _ in Webhook.seen] == [
        ("firing", "busy", "critical", ""), ("over", "busy", "critical", "root")]
    for _, body, signature in Webhook.seen:
        assert signature == "sha256=" + hmac.new(secret.encode(), body, hashlib.sha256).hexdigest()
    # Numbers of processes are collected only when a rule asks for them.
    done = hosts[1].shell("alert", "rule", "files", 'mha_process_open_files{process="control"} > 0')
    assert done.returncode == 0 and "for the leader node only" in done.stderr
    wait_for("an alert about a process", lambda: '"files"' in hosts[2].shell("-f", "json", "alert", "list").stdout)
    assert hosts[1].shell("alert", "rule", "files").returncode == 0


HANGS = """#!/bin/sh
touch "%s/begun"
while [ ! -e "%s/enough" ]; do sleep 0.1; done
"""


def test_nobody_waits_for_a_command_that_hangs(hosts):
    for h in hosts:
        with open(h.dir + "/page", "w", encoding="ascii") as f:
            f.write(HANGS % (h.dir, h.dir))
        os.chmod(h.dir + "/page", 0o755)
    server = http.server.ThreadingHTTPServer((COLLECTOR[0], 4319), Webhook)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    rule = 'mha_node_online{node="n1"} > 0 critical'
    try:
        assert hosts[0].shell("alert", "sink", "pager", "http://%s:4319/" % COLLECTOR[0]).returncode == 0
        assert hosts[0].shell("alert", "sink", "hangs", "command").returncode == 0
        assert hosts[0].shell("alert", "rule", "first", rule).returncode == 0
        wait_for("the command", lambda: any(os.path.exists(h.dir + "/begun") for h in hosts))
        assert hosts[0].shell("alert", "rule", "second", rule).returncode == 0
        wait_for("the second alert", lambda: any(a["rule"] == "second" for a, _, _ in Webhook.seen))
        assert "sink hangs, and" not in hosts[0].shell("-f", "json", "cluster", "events").stdout, "it has not been killed yet"
        busy = next(h for h in hosts if os.path.exists(h.dir + "/begun"))
        before = len(busy.log())  # tests before this one had commands too
        busy.stop()
        said = busy.log()[before:]
        assert "child processes did not stop" not in said and "on_alert output" not in said
        busy.start()
    finally:
        for h in hosts:
            pathlib.Path(h.dir, "enough").touch()
        for words in (("rule", "first"), ("rule", "second"), ("sink", "hangs"), ("sink", "pager")):
            hosts[0].shell("alert", *words)
        server.shutdown()
        server.server_close()


def test_what_there_is_not_is_not_confirmed(hosts):
    for words in (("ack", "999"), ("rule", "dsik"), ("sink", "pagr")):
        done = hosts[0].shell("alert", *words)
        assert done.returncode != 0 and "does not exist" in done.stderr and words[1] in done.stderr


def test_only_administrators_see_where_a_webhook_is(hosts):
    bearer = ["-H", "Authorization: Bearer " + hosts[1].shell("token", "add", "viewer").stdout.strip()]
    assert hosts[1].shell("alert", "sink", "slow", "http://joe:geheim@pager.example:81/T0/B0?key=geheim").returncode == 0
    found = wait_for("the token", lambda: [body for code, body in [hosts[0].curl("/v1/alerts", *bearer)] if code == 200])[0]
    assert {"name": "slow", "target": "http://pager.example:81"} in found["sinks"] and "geheim" not in json.dumps(found)
    assert "/T0/B0?key=geheim" in hosts[0].shell("alert", "sinks").stdout
    assert hosts[1].shell("alert", "sink", "slow").returncode == 0


def test_when_the_controller_is_gone_the_others_say_so_and_then_know_the_next(hosts):
    leader = status(hosts[0])["leader"]
    gone = next(h for h in hosts if h.name == leader)
    left = [h for h in hosts if h is not gone]
    gone.stop()
    for h in left:
        found = wait_for("the next controller", lambda: status(h))
        assert found["leader"] != leader


def test_without_a_majority_a_node_tells_what_it_sees(hosts):
    last, *others = [h for h in hosts if h.process.poll() is None]
    for h in others:
        h.stop()

    def own_view():
        code, _, body = ask(last, "/v1/status")
        return "seen_by" in body and (code, body)
    code, seen = wait_for("its own view", own_view)
    Description().check("GET", "/v1/status", code, seen)
    assert (code, seen["seen_by"], seen["quorum"], seen["leader"]) == (503, last.name, False, "")
    assert {n["name"]: n["state"] for n in seen["nodes"]} == {h.name: "online" if h is last else "offline" for h in hosts}
    shown = last.shell("cluster", "status")
    assert shown.returncode == 4 and "NO QUORUM" in shown.stdout and "Local view from %s" % last.name in shown.stdout
    for words in (("cluster", "status"), ("node", "list"), ("group", "pause", "main")):
        said = last.shell(*words).stderr
        assert "%s can reach 1 of 3 voters, " % last.name in said and "%s has been unreachable for" % min(h.name for h in hosts if h is not last) in said, words
