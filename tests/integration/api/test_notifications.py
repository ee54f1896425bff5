"""Notifications reach imitations of the chat robots, and survive an outage of the sink and the loss of the leader."""

import base64
import hashlib
import hmac
import http.server
import json
import threading
import time
import urllib.parse

import pytest

from apihosts import status
from lab import wait_for

MORE = "sql: {auth: off}\n"
ADDRESS = ("127.0.83.9", 4321)
TOKEN, SECRET = "t0ken-of-the-robot", "SECs3cret+/="
PATHS = {"dingtalk": f"/robot/send?access_token={TOKEN}", "wecom": f"/cgi-bin/webhook/send?key={TOKEN}",
         "feishu": f"/open-apis/bot/v2/hook/{TOKEN}", "slack": f"/services/T01/B02/{TOKEN}", "own": "/"}


def is_signed(signature, seconds, key, message):
    wanted = base64.b64encode(hmac.new(key.encode(), message.encode(), hashlib.sha256).digest()).decode()
    return signature == wanted and abs(time.time() - seconds) < 3600


def dingtalk(query, sent):
    stamp = query.get("timestamp", "0")
    if not is_signed(query.get("sign"), int(stamp) / 1000, SECRET, f"{stamp}\n{SECRET}"):
        return 200, {"errcode": 310000, "errmsg": f"sign not match for {TOKEN}"}, None
    return wecom(query, sent)


def wecom(_, sent):
    if sent.get("msgtype") != "text":
        return 200, {"errcode": 40008, "errmsg": "invalid message type"}, None
    return 200, {"errcode": 0, "errmsg": "ok"}, sent["text"]["content"]


def feishu(_, sent):
    stamp = sent.get("timestamp", "0")
    if sent.get("msg_type") != "text" or not is_signed(sent.get("sign"), int(stamp), f"{stamp}\n{SECRET}", ""):
        return 200, {"code": 19021, "msg": "sign match fail"}, None
    return 200, {"code": 0, "msg": "success"}, sent["content"]["text"]


def slack(_, sent):
    return (200, "ok", sent["text"]) if set(sent) <= {"text", "mrkdwn"} else (400, "invalid_payload", None)


def own(_, sent):
    return 200, "", (sent["rule"], sent["state"])


class Robot(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        sent = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        url = urllib.parse.urlsplit(self.path)
        robot = next(r for r in (dingtalk, wecom, feishu, slack, own) if PATHS[r.__name__].partition("?")[0] == url.path)
        code, answer, shown = (503, "", None) if self.server.is_down else robot(dict(urllib.parse.parse_qsl(url.query)), sent)
        if shown is not None:
            self.server.shown[robot.__name__].append(shown)
        self.send_response(code)
        self.end_headers()
        self.wfile.write((answer if isinstance(answer, str) else json.dumps(answer)).encode())

    def log_message(self, *_):
        pass


@pytest.fixture(name="robots")
def the_robots(hosts):
    with http.server.ThreadingHTTPServer(ADDRESS, Robot) as server:
        server.shown, server.is_down = {name: [] for name in PATHS}, False
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        for name in PATHS:
            hosts[0].shell("alert", "sink", name)
        server.shutdown()


def set_sink(host, name, suffix=""):
    return host.shell("alert", "sink", name, "http://%s:%d%s%s" % (*ADDRESS, PATHS[name], suffix))


def failing(host):
    return [r["text"] for r in (status(host) or {}).get("health", {}).get("reasons", []) if r["code"] == "sink_failing"]


def test_each_robot_gets_its_format_and_its_refusal_is_a_failure(hosts, robots):
    for name in "dingtalk", "wecom", "feishu", "slack":
        done = set_sink(hosts[0], name)
        assert (done.returncode, done.stdout) == (0, "")
    done = hosts[1].shell("-f", "json", "alert", "test")
    assert done.returncode != 0 and {s["name"]: s["error"] for s in json.loads(done.stdout)["sinks"]} == {
        "dingtalk": "rejected by DingTalk with code 310000: sign not match for " + "*" * len(TOKEN),
        "feishu": "rejected by Feishu with code 19021: sign match fail", "wecom": "", "slack": ""}
    assert "only DingTalk and Feishu" in set_sink(hosts[0], "slack", "#secret=" + SECRET).stderr
    assert "malformed" in hosts[0].shell("alert", "sink", "own", "http://two words/").stderr

    assert hosts[0].shell("alert", "rule", "up", 'mha_node_online{node="n1"} > 0 critical').returncode == 0
    wait_for("the status", lambda: "alert sink dingtalk is failing (1 waiting): rejected by DingTalk" in "".join(failing(hosts[2])))
    assert "alert sink dingtalk is failing" in hosts[2].shell("cluster", "status").stdout
    for name in "dingtalk", "feishu":
        assert set_sink(hosts[0], name, "#secret=" + SECRET).returncode == 0
    for name in "dingtalk", "wecom", "feishu", "slack":
        wait_for(name, lambda: any(t.startswith("mha4rdb lab: critical alert up is firing\nnode=n1\n") for t in robots.shown[name]))
    wait_for("a clean status", lambda: not failing(hosts[2]))
    said = "".join(h.log() for h in hosts) + "".join(hosts[0].shell("-f", "json", "cluster", c).stdout for c in ("events", "audit"))
    assert "310000" in said and TOKEN not in said and "s3cret" not in said
    assert hosts[0].shell("alert", "rule", "up").returncode == 0


@pytest.mark.long
def test_the_next_leader_delivers_what_was_waiting(hosts, robots):
    def states():
        return [a["state"] for a in json.loads(hosts[0].shell("-f", "json", "alert", "list").stdout)["alerts"] if a["rule"] == "brief"]

    robots.is_down = True
    assert set_sink(hosts[0], "own").returncode == 0
    assert hosts[0].shell("alert", "rule", "brief", "mha_health > -1").returncode == 0
    wait_for("the alert", states)
    assert hosts[0].shell("alert", "rule", "brief").returncode == 0
    wait_for("the failure", lambda: failing(hosts[0]) and states() == ["over"])
    leader = next(h for h in hosts if h.name == status(hosts[0])["leader"])
    leader.stop()
    try:
        robots.is_down = False
        wait_for("the resolution", lambda: ("brief", "over") in robots.shown["own"])
    finally:
        leader.start()
    assert [n for n in robots.shown["own"] if n[0] == "brief"] == [("brief", "firing"), ("brief", "over")]
    wait_for("the node", lambda: (status(hosts[0]) or {}).get("quorum"))
