"""Servers that clients keep busy, fill or cannot use."""

import os
import signal
import time

from lab import wait_for
from scenario import ENGINES, scenario

CONNECTIONS = 20


def fill(group, host):
    """With sessions in a long statement, in which the server does not notice that the client is gone."""
    report = group.pick(postgresql="SELECT pg_sleep(300);", mysql="SELECT SLEEP(300);")
    clients = []
    while client := group.session(host, "BEGIN; SELECT count(*) FROM t;", then=report):
        clients.append(client)
        assert len(clients) < 2 * CONNECTIONS
    assert len(clients) > CONNECTIONS // 4
    return clients


@scenario(spoils=True, max_connections=CONNECTIONS)
def test_a_promotion_ends_the_readers(group):
    readers = {host: fill(group, host) for host in group.replicas}
    group.crash(group.first)
    group.wait_writable()
    ended = readers.pop(group.primary())
    wait_for("the readers to be disconnected", lambda: all(client.poll() is not None for client in ended))
    assert all(client.poll() is None for clients in readers.values() for client in clients)
    group.database_sql(group.vip, "ALTER TABLE t ADD COLUMN needs_the_lock int")


@scenario(layouts=["arbiter"], max_connections=CONNECTIONS)
def test_a_full_primary_is_reported_and_stays_the_primary(group):
    def is_reported():
        while group.session(group.vip):
            pass
        return "client connections are in use" in str(group.group().get("health"))
    wait_for("the report", is_reported, every=0.5)
    group.cleanup.close()
    group.wait_health("ok")
    assert group.primary() == group.first


@scenario(layouts=["arbiter"], max_connections=CONNECTIONS)
def test_a_read_only_primary_is_reported_and_left_so(group):
    name = group.pick(postgresql="default_transaction_read_only", mysql="read_only")
    group.set_globally(group.first, name, "on", "off")
    group.wait_health("degraded", name + " is on for the whole server")
    assert not group.write()
    group.cleanup.close()
    group.wait_health("ok")
    assert group.write() and group.primary() == group.first


@scenario(layouts=["arbiter"], max_connections=CONNECTIONS)
def test_a_slow_primary_is_not_failed_over(group):
    """The server runs for a few milliseconds at a time, as each of its sessions would among hundreds of busy ones."""
    end = time.monotonic() + 15
    while time.monotonic() < end:
        pids = group.freeze(group.first)
        time.sleep(0.35)
        group.signal(pids, signal.SIGCONT)
        time.sleep(0.002)
    assert group.write() and group.primary() == group.first


@scenario(layouts=["arbiter"], spoils=True, empty={tuple(set(ENGINES) - {"postgresql"}): "one thread cannot be stopped without the others"})
def test_an_overloaded_primary_gets_longer_to_answer(group):
    """Only the clients' sessions get CPU time."""
    others = group.freeze(group.first)
    os.sched_setaffinity(others[0], {min(os.sched_getaffinity(0))})
    group.signal(others, signal.SIGCONT)
    for _ in range(6):
        assert group.session(group.vip, then="DO $$ BEGIN WHILE clock_timestamp() < now() + '3 min' LOOP END LOOP; END $$;")
    group.signal(others, signal.SIGSTOP)
    begun = time.monotonic()
    wait_for("the failover", lambda: group.primary() != group.first, 60, every=1)
    assert time.monotonic() - begun > 13
