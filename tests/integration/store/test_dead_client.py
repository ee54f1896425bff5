"""A client whose host has died does not keep the store's writers waiting."""
import contextlib

import pytest
from lab import Lab
from sqlclient import start
from storesessions import connect

pytestmark = pytest.mark.lab


def test_the_transactions_of_a_dead_host_end_together():
    """The lock timeout is below the 90 s after which any dead connection is closed, and below 5 s for each transaction."""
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
