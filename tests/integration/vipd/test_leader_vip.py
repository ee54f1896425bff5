"""Administrative commands keep the generation, so a client of the leader's VIP keeps its connection."""

import json

import pytest

from lab import Lab, wait_for
from pgwire import Wire, query

pytestmark = pytest.mark.lab


def test_a_client_of_the_leaders_vip_stays_connected():
    with Lab(nodes=1, engine="none", tls=False) as lab:
        def shell(*words):
            return lab.shell("n1", "-y", *words).stdout

        def settled():
            status = lab.status()
            return status.get("quorum") and status["vips"][0]["holder"] and status

        generation = wait_for("the leader's VIP", settled)["generation"]
        client = Wire(lab.connect(lab.vip, lab.env["LAB_SQL_PORT"], timeout=30), "config", lab.env["LAB_USER"])
        for words in (("node", "maintenance", "on", "n1"), ("node", "maintenance", "off", "n1"), ("cluster", "policy", "disk_warning_mb=100"),
                      ("token", "add", "reader", "--role", "read"), ("node", "add", "n2"), ("store", "backup")):
            shell(*words)
            status = json.loads(shell("-f", "json", "cluster", "status"))
            assert status["generation"] == generation, words
            assert status["nodes"][0]["maintenance"] == ("on" in words), words
            assert "E" not in [message[0] for message in client.ask(query("SELECT 1"))], words
        client.close()
