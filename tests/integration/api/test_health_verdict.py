"""The health verdict of a real cluster under faults that start no failover. tests/unit/core/telemetry/test_verdict.c covers every reason."""

import json
import os
import signal

import pytest

from lab import Lab, wait_for
from openapi import Description

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module", name="lab")
def pair_with_client_network():
    with Lab(nodes=2, arbiter=True, client_net=True) as lab:
        lab.wait_redundant()
        yield lab


def get(lab, host, path):
    socket = os.path.join(lab.dir, host, "run", "api.sock")
    done = lab.run("exec", host, "curl", "-s", "-m", "20", "-w", "\n%{http_code}", "--unix-socket", socket, "http://x" + path)
    body, _, code = done.stdout.rpartition("\n")
    return int(code), json.loads(body)


def wait_verdict(lab, host, level, code=None, alert=None):
    """The first status with that level, reason and firing alert."""
    def check():
        http_status, status = get(lab, host, "/v1/status")
        Description().check("GET", "/v1/status", http_status, status)
        health = status.get("health", {"status": None, "reasons": []})
        has_code = code is None or code in [reason["code"] for reason in health["reasons"]]
        has_alert = alert is None or alert in [firing["rule"] for firing in status.get("alerts", [])]
        return status if health["status"] == level and has_code and has_alert else None
    return wait_for("%s with %s and %s" % (level, code, alert), check, every=0.5)


def test_a_pulled_cable_is_down_when_the_primary_cannot_move(lab):
    wait_verdict(lab, "arb", "ok")
    primary = lab.wait_primary()
    lab.shell("arb", "alert", "rule", "no-primary", "mha_group_steady < 1 for 1s critical")
    lab.shell("arb", "-y", "group", "pause", "main")
    lab.cable(primary, "pull")
    status = wait_verdict(lab, "arb", "down", "vip_down", "no-primary")
    assert "eth1" in status["groups"][0]["health"]["reasons"][0]["text"]
    assert (status["vips"][0]["holder"], status["vips"][0]["health"]["status"]) == ("", "down")
    assert get(lab, primary, "/primary")[0] == 503
    lab.cable(primary, "plug")
    wait_verdict(lab, "arb", "degraded", "paused")
    lab.shell("arb", "-y", "group", "resume", "main")
    assert wait_verdict(lab, "arb", "ok")["health"]["failures_tolerated"] == 1


@pytest.mark.long
def test_a_node_without_a_store_is_not_healthy(lab):
    wait_verdict(lab, "n1", "ok")
    supervisor = lab.pids("arb", "mhad")[:1]
    lab.signal(supervisor, signal.SIGSTOP)  # it would restart the store
    try:
        lab.signal(lab.pids("arb", "mha-stored"))
        status = wait_verdict(lab, "n1", "degraded", "store_failed")
        assert status["groups"][0]["health"]["failures_tolerated"] == 0
        assert get(lab, "arb", "/health")[0] == 503
    finally:
        lab.signal(supervisor, signal.SIGCONT)
    wait_verdict(lab, "n1", "ok")


@pytest.mark.long
def test_a_node_without_a_leader_is_down_and_alerts(lab):
    lab.shell("n1", "alert", "rule", "no-leader", 'mha_health_reason{reason="no_leader"} > 0 for 1s critical')
    lab.crash("arb")
    lab.crash("n2")
    status = wait_verdict(lab, "n1", "down", "no_leader", "no-leader")
    assert status["store"]["health"]["status"] == "down"
