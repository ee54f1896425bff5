"""Replicas that cannot just go on where they were."""

import os
import subprocess

import pytest

from lab import Lab, wait_for

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module", name="lab")
def three_nodes():
    with Lab(nodes=3) as lab:
        yield lab


def replica(lab):
    return next(h for h in lab.data_hosts if h != lab.primary())


def sql(lab, host, statement, check=True):
    """As the superuser, whom only the host itself lets in."""
    own = ["runuser", "-u", "postgres", "--"] if os.geteuid() == 0 else []
    done = subprocess.run([*own, "psql", "-XqAtv", "ON_ERROR_STOP=1", "-h", "%s/%s/run/main" % (lab.dir, host), "-p", lab.env["LAB_DB_PORT"],
                           "-d", "postgres", "-c", statement], capture_output=True, text=True, timeout=60, cwd="/", check=False)
    assert not check or done.returncode == 0, done.stderr
    return done.stdout.strip()


def started(lab, host):
    """The server's main process, None while there is none."""
    try:
        return lab.postmaster(host)
    except OSError:
        return None


@pytest.mark.long
def test_a_fresh_copy_is_made_on_request_and_only_of_a_replica(lab):
    lab.wait_redundant()
    primary, host = lab.wait_primary(), replica(lab)
    refused = lab.shell(host, "-y", "group", "reinit", "main", primary, check=False)
    assert refused.returncode == 5 and "is the primary" in refused.stderr
    unreadable = os.path.join(lab.dir, primary, "pg/data/postgresql.conf.bak")
    os.close(os.open(unreadable, os.O_CREAT, 0))
    failed = lab.shell(host, "-y", "group", "reinit", "main", host, check=False, timeout=120)
    os.unlink(unreadable)
    assert failed.returncode == 1 and "reinitialization of node %s failed" % host in failed.stderr and "pg_basebackup" in failed.stderr, failed.stderr
    lab.wait_redundant()
    old = started(lab, host)
    lab.shell(host, "-y", "group", "reinit", "main", host, timeout=120)
    wait_for("another server", lambda: started(lab, host) not in (None, old) or None, every=0.2)
    lab.wait_redundant()
    assert lab.primary() == primary


@pytest.mark.long
def test_a_host_that_was_away_for_too_long_comes_back_by_itself(lab):
    lab.wait_redundant()
    primary, host = lab.wait_primary(), replica(lab)
    lab.crash(host)
    sql(lab, primary, "CREATE TABLE IF NOT EXISTS away (i int)")
    sql(lab, primary, "ALTER SYSTEM SET wal_keep_size = 0")
    sql(lab, primary, "SELECT pg_reload_conf()")
    wait_for("its slot to be free", lambda: sql(
        lab, primary, "SELECT active FROM pg_replication_slots WHERE slot_name = 'mha_%s'" % host) == "f" or None, every=0.5)
    sql(lab, primary, "SELECT pg_drop_replication_slot('mha_%s')" % host)  # as slot_ttl_s does
    for _ in range(5):
        sql(lab, primary, "INSERT INTO away VALUES (1)")
        sql(lab, primary, "SELECT pg_switch_wal()")
        sql(lab, primary, "CHECKPOINT")
    lab.start(host)
    wait_for("all rows", lambda: sql(lab, host, "SELECT count(*) FROM away", check=False) == "5" or None, every=0.5)
    lab.wait_redundant()
