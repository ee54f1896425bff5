"""A client whose host has died does not keep the store's writers waiting."""
import contextlib
import os
import socket
import struct
import time

import pytest
from disturbances import ports_cut_off
from lab import Lab, wait_for
from sqlclient import start
from storesessions import connect

pytestmark = pytest.mark.lab


def test_the_transactions_of_a_dead_host_end_together():
    """The lock timeout is below the two minutes after which any dead connection is closed, and below 5 s for each transaction."""
    with Lab(nodes=3, engine="none") as lab, contextlib.ExitStack() as stack:
        leader = lab.wait_redundant()["leader"]
        victim = next(host for host in lab.hosts if host != leader)
        other = stack.enter_context(connect(lab, "client", leader))
        other.execute("CREATE TABLE job (id INTEGER); SET lock_timeout = '22s'")
        holder, *waiters = (stack.enter_context(connect(lab, victim, leader)) for _ in range(8))
        holder.execute("BEGIN; INSERT INTO job VALUES (1)")
        for c in waiters:
            start(c, "BEGIN; INSERT INTO job VALUES (1)")
        lab.cut(victim)
        other.execute("INSERT INTO job VALUES (2)")
        assert other.execute("SELECT id FROM job").fetchall() == [(2,)]


def port_of(connection):
    with socket.socket(fileno=os.dup(connection.fileno())) as own:
        return own.getsockname()[1]


@pytest.mark.long
def test_a_dead_host_loses_its_sessions_but_not_one_that_returns_or_reads_slowly():
    with Lab(nodes=1, engine="none") as lab, contextlib.ExitStack() as stack:
        def are_closed(*ports):
            listed = lab.run("exec", "n1", "ss", "-Htn", "state", "established").stdout
            return not any(":%d " % port in listed.replace("\n", " ") for port in ports)

        lab.wait_redundant()
        other, gone, idle, told, back, back_told, slow = (stack.enter_context(connect(lab, "client", "n1")) for _ in range(7))
        gone_port, dead_ports = port_of(gone), [port_of(idle), port_of(told)]
        for c in (told, back_told):
            c.execute("LISTEN news")
        start(slow, "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) SELECT repeat('0', 100000) FROM n")
        began = time.monotonic()
        with ports_cut_off(lab, dead_ports):
            with ports_cut_off(lab, [port_of(back), port_of(back_told)]):
                other.execute("NOTIFY news")
                with ports_cut_off(lab, [gone_port]):
                    with socket.socket(fileno=os.dup(gone.fileno())) as own:
                        own.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    gone.close()
                    time.sleep(1)
                assert not are_closed(gone_port)
                wait_for("the abandoned session to end", lambda: are_closed(gone_port), 45, every=1)
                time.sleep(max(0, began + 60 - time.monotonic()))
            wait_for("the dead host's sessions to end", lambda: are_closed(*dead_ports), 80, every=1)
        for c in (back, back_told):
            assert c.execute("SELECT 1").fetchall() == [(1,)]
        assert slow.pgconn.get_result().ntuples == 100
