"""A store of one node, and one of three, for tests that speak SQL to it."""
import contextlib
import os
import pathlib
import shutil
import tempfile
import threading
import time

import psycopg2
import pytest

import nodecerts
from storenode import Node, Pulse, free_ports, init, wait_for

ENDLESS = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT max(n) FROM r"


def code_of(cursor, sql, args=None):
    with pytest.raises(psycopg2.Error) as caught:
        cursor.execute(sql, args)
    return caught.value.pgcode


@contextlib.contextmanager
def cancelling(connection):
    """Again and again: a cancel that comes before the statement ends nothing."""
    ended = threading.Event()

    def cancel():
        while not ended.wait(0.3):
            connection.cancel()
    thread = threading.Thread(target=cancel)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def cpu_time(node):
    with open(f"/proc/{node.process.pid}/stat", encoding="ascii") as f:
        return sum(map(int, f.read().rsplit(")", 1)[1].split()[11:13]))


def memory_mb(node):
    with open(f"/proc/{node.process.pid}/statm", encoding="ascii") as f:
        return int(f.read().split()[1]) * os.sysconf("SC_PAGESIZE") >> 20


def is_at_rest(node):
    before = cpu_time(node)
    time.sleep(1)  # what is looked at: a second without work
    return cpu_time(node) - before < 10


@pytest.fixture(scope="module")
def node():
    base = pathlib.Path(tempfile.mkdtemp(prefix="mha-sql-"))
    n = Node(base, "n1", "127.0.0.1", free_ports("127.0.0.1", 3))
    n.configure([n])
    n.start()
    try:
        with n.tcp() as c, pytest.raises(psycopg2.OperationalError, match="not initiali[sz]ed"):
            c.cursor().execute("SELECT 1")
        init(n)
        n.grant()
        yield n
        n.stop()
    finally:
        if n.is_alive():
            n.process.kill()
            n.process.wait()
        shutil.rmtree(base)


@pytest.fixture(autouse=True)
def node_survives(request):
    yield
    if "node" in request.fixturenames:
        n = request.getfixturevalue("node")
        assert n.is_alive(), n.log_text()


@pytest.fixture(scope="module", params=[pytest.param("plaintext", marks=pytest.mark.long), "tls"])
def trio(request):
    base = pathlib.Path(tempfile.mkdtemp(prefix="mha-sql3-"))
    nodes = []
    pulse = Pulse(nodes)
    try:
        for i in (1, 2, 3):
            address = f"127.0.0.{10 + i}"
            nodes.append(Node(base, f"n{i}", address, free_ports(address, 3)))
        authority = nodecerts.Authority(base / "ca", "lab") if request.param == "tls" else None
        for n in nodes:
            if authority:
                n.tls = "{mode: files, ca: %s, cert: %s, key: %s}" % authority.issue(n.name, n.address)
            n.configure(nodes)
            n.start()
        first = nodes[0]
        pulse.start()  # from the beginning: without it the first node hands the leadership to the first new voter
        init(first, "relaxed")  # a busy machine must not cause elections that no test asked for
        cluster = first.info()["cluster_uuid"]
        for n in nodes[1:]:
            n.do("CALL mha_join(%s, %s)", cluster, "relaxed")
            member = n.info()
            first.do("CALL mha_add(%s, %s)", member["id"], f"{n.address}:{n.raft}")
            first.do("CALL mha_assign(%s, 'voter')", member["id"])
        wait_for(lambda: all(n.info()["leader_id"] == first.info()["id"] for n in nodes), "everybody to know the leader")
        first.grant()
        yield nodes
        pulse.end()
        for n in nodes:
            n.stop()
    finally:
        pulse.ended.set()
        for n in nodes:
            if n.is_alive():
                n.process.kill()
                n.process.wait()
        shutil.rmtree(base)
