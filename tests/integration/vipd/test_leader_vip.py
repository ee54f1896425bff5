"""Administrative commands keep the generation, so a client of the leader's VIP keeps its connection."""

import json
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import pytest

from lab import Lab, enter_namespace, wait_for

pytestmark = pytest.mark.lab


def connect(lab):
    """To the store at the VIP, from a thread that has entered the client host's network namespace."""
    def inside():
        enter_namespace("/run/netns/%sclient" % lab.env["LAB_NETNS_PREFIX"])
        return psycopg2.connect(host=lab.vip, port=lab.env["LAB_SQL_PORT"], dbname="config", user=lab.env["LAB_USER"],
                                password=lab.env["LAB_PASSWORD"], connect_timeout=30)
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(inside).result()


def test_a_client_of_the_leaders_vip_stays_connected():
    with Lab(nodes=1, engine="none") as lab:
        def shell(*words):
            return lab.shell("n1", "-y", *words).stdout

        def settled():
            status = lab.status()
            return status.get("quorum") and status["vips"][0]["holder"] and status

        generation = wait_for("the leader's VIP", settled)["generation"]
        client = connect(lab)
        client.autocommit = True
        for words in (("node", "maintenance", "on", "n1"), ("node", "maintenance", "off", "n1"), ("cluster", "set", "disk_warning_mb", "100"),
                      ("token", "add", "reader", "--role", "read"), ("node", "add", "n2"), ("cert", "rotate"), ("store", "backup")):
            shell(*words)
            status = json.loads(shell("-f", "json", "cluster", "status"))
            assert status["generation"] == generation, words
            assert status["nodes"][0]["maintenance"] == ("on" in words), words
            with client.cursor() as cursor:
                cursor.execute("SELECT 1")
                assert cursor.fetchall() == [(1,)], words
        client.close()
