"""Application hosts read from replicas, through the read-only VIP or directly, and never reach a deposed primary that way."""

import json
import os
import signal
import sys
import time

import pytest

from lab import MYSQL, Lab, wait_for, why_not
from library import EXAMPLES, LIBRARY
from readers import Reader, add_read_vip, vip_of, wait_holder
from transactions import connect, is_disconnected

pytestmark = pytest.mark.lab
LIBRARY_READER = """
import sys
sys.path.insert(0, sys.argv[1])
import mha4rdb
with mha4rdb.connect(sys.argv[2]) as db:
    print(db.read(5000, "SELECT pg_is_in_recovery()")[0][0])
"""


def is_open(lab, host, via="client"):
    try:
        lab.connect(host, lab.env["LAB_DB_PORT"], via=via, timeout=1).close()
    except OSError:
        return False
    return True


def role_at(lab, host):
    """"replica", "primary", or None if the client host gets no answer."""
    answer = lab.database_sql(host, "SELECT @@read_only" if lab.engine in MYSQL else "SELECT pg_is_in_recovery()", check=False)
    return {"t": "replica", "1": "replica", "ON": "replica", "f": "primary", "0": "primary", "OFF": "primary"}.get(answer)


def wait_role(lab, host, role):
    wait_for("a %s at %s" % (role, host), lambda: role_at(lab, host) == role, every=0.2)


def set_policy(lab, key, value):
    lab.shell("n1", "group", "policy", "main", "%s=%s" % (key, value))
    wait_for("the policy", lambda: lab.group().get(key) == value)


def wait_unheld(lab, address, why):
    def reasons():
        return [(reason["code"], reason["text"]) for reason in vip_of(lab, address).get("health", {}).get("reasons", [])]
    wait_for(why, lambda: reasons() == [("read_vip_down", "no node holds read-only VIP %s: %s" % (address, why))], every=0.2)


def replica_route(lab, host):
    done = lab.run("exec", host, "curl", "-s", "--unix-socket", os.path.join(lab.dir, host, "run", "api.sock"), "http://x/replica")
    return json.loads(done.stdout)["ok"]


@pytest.mark.parametrize("engine, family", [
    ("postgresql", "ipv4"), *(pytest.param(*case, marks=pytest.mark.long) for case in (
        ("postgresql", "ipv6"), ("mariadb", "ipv4"), ("mysql", "ipv6"), ("opengauss", "ipv4")))])
def test_the_read_only_vip_moves_when_its_holder_dies(engine, family):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(engine=engine, vip=family, more_groups=True) as lab:
        primary = lab.group(lab.wait_redundant())["primary"]
        address = add_read_vip(lab)
        first = wait_holder(lab, address)
        other, = set(lab.data_hosts) - {primary, first}
        wait_role(lab, address, "replica")
        assert not is_open(lab, other)
        with Reader(lab, address) as reader:
            lab.crash(first)
            reader.wait_read(time.monotonic())
        assert wait_holder(lab, address, not_this=first) == other
        wait_role(lab, address, "replica")
        wait_for("the probes", lambda: vip_of(lab, address).get("state") == "reachable", every=0.2)
        lab.shell(primary, "-y", "vip", "remove", address)
        wait_for("the replica's port to close", lambda: not is_open(lab, other))


@pytest.mark.long
def test_the_primary_takes_the_vip_only_by_policy_and_loses_it_when_deposed():
    with Lab(nodes=2, arbiter=True, more_groups=True) as lab:
        primary = lab.group(lab.wait_redundant())["primary"]
        for policy in ("read_fallback=yes", "read_lag_limit=1s", "replica_reads=maybe"):
            assert policy.split("=")[0] in lab.shell("n1", "group", "policy", "main", policy, check=False).stderr
        assert "does not exist" in lab.shell("n1", "vip", "add", "10.77.0.111", "replica:other", check=False).stderr
        address = add_read_vip(lab)
        replica = wait_holder(lab, address)
        lab.shell("n1", "group", "tag", "main", replica, "noloadbalance=yes")
        wait_unheld(lab, address, replica + " is tagged noloadbalance")
        assert vip_of(lab, address)["health"]["status"] == "down" and lab.group()["health"]["status"] == "degraded"
        refused = lab.shell("n1", "vip", "add", "10.77.0.111", "replica:main", check=False)
        assert refused.returncode != 0 and "is saved, but no node holds" in refused.stderr and "noloadbalance" in refused.stderr
        set_policy(lab, "read_fallback", "primary")
        wait_role(lab, address, "primary")
        lab.wait_redundant()
        frozen = lab.all_pids(primary)
        lab.signal(frozen, signal.SIGSTOP)
        lab.away.add(primary)
        lab.wait_primary(not_this=primary)
        assert wait_holder(lab, address, not_this=primary) == replica
        assert not is_open(lab, primary)
        lab.signal(frozen, signal.SIGCONT)
        lab.away.discard(primary)
        wait_for("the VIP to return to a replica", lambda: vip_of(lab, address).get("holder") == primary, every=0.2)
        assert role_at(lab, address) == "replica"


@pytest.mark.long
def test_the_vip_leaves_a_replica_that_lags_or_is_in_maintenance():
    with Lab(more_groups=True) as lab:
        lab.wait_redundant()
        lab.psql(lab.vip, "CREATE TABLE locked (i int)")
        set_policy(lab, "read_lag_limit", "3s")
        address = add_read_vip(lab)
        first = wait_holder(lab, address)
        wait_for("the table", lambda: lab.psql(address, "SELECT count(*) FROM locked", check=False) == "0")
        blocker = connect(lab, address)
        blocker.cursor().execute("SELECT * FROM locked")  # replay waits for this transaction's lock
        lab.psql(lab.vip, "DROP TABLE locked")
        second = wait_holder(lab, address, not_this=first)
        assert is_disconnected(blocker)
        assert first + " is further behind than read_lag_limit" in lab.shell("n1", "-f", "json", "cluster", "events").stdout
        wait_for(first + " to catch up", lambda: not any(node["shutdown"]["refusal"] for node in json.loads(
            lab.shell("n1", "-f", "json", "node", "list").stdout)["nodes"]), every=0.5)
        lab.shell("n1", "-y", "node", "maintenance", "on", second)
        assert wait_holder(lab, address, not_this=second) == first


@pytest.mark.long
@pytest.mark.parametrize("engine", ["postgresql", "mariadb"])
def test_replicas_admit_clients_and_a_deposed_primary_does_not(engine):
    if why_not(engine):
        pytest.skip(why_not(engine))
    with Lab(engine=engine) as lab:
        old = lab.group(lab.wait_redundant())["primary"]
        replicas = [host for host in lab.data_hosts if host != old]
        assert not any(is_open(lab, host) for host in replicas)
        set_policy(lab, "replica_reads", "on")
        for host in replicas:
            wait_role(lab, host, "replica")
            wait_for("200 from /replica", lambda host=host: replica_route(lab, host))
        if engine == "postgresql":
            options = "hosts=%s group=main user=app" % ",".join(lab.env["LAB_ADDRESS_" + host] for host in lab.hosts)
            assert lab.run("client", "env", "MHA_LIB=%s" % LIBRARY, sys.executable, "-c", LIBRARY_READER, EXAMPLES, options).stdout == "1\n"
        lab.wait_redundant()
        sessions = {host: connect(lab, lab.env["LAB_ADDRESS_" + host]) for host in replicas}
        lab.cut(old)
        new = lab.wait_primary(not_this=old)
        assert {host: is_disconnected(session) for host, session in sessions.items()} == {host: host == new for host in replicas}
        lab.heal(old)
        assert wait_for("the former primary to admit clients", lambda: role_at(lab, old)) == "replica"
        set_policy(lab, "replica_reads", "off")
        wait_for("the port to close", lambda: not is_open(lab, old))
