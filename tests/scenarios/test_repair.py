"""A replica is rewound or copied on evidence, and never because it is silent."""

import pathlib

from lab import MYSQL, wait_for
from scenario import SIMULATED, scenario


class Log:
    """What a host logs from now on."""

    def __init__(self, group, host):
        self.path = pathlib.Path(group.dir, host, "log/mhad.log")
        self.offset = self.path.stat().st_size

    def __str__(self):
        return self.path.read_bytes()[self.offset:].decode()

    def assert_left_alone(self):
        wait_for("two diagnoses", lambda: str(self).count("diagnose requested") >= 2 or "rejoining by" in str(self), every=0.5)
        assert "rejoining by" not in str(self)


def block_replication(group, host):
    """Like a firewall rule that forgets the database's port."""
    ports = "{ %s, %d }" % (group.env["LAB_DB_PORT"], int(group.env["LAB_DB_PORT"]) + 1)
    group.add_firewall_rule(host, "output", "ip daddr %s tcp dport %s reject with tcp reset" % (group.env["LAB_ADDRESS_" + group.first], ports))


def wait_values(group, host, values):
    sql, rows = "SELECT v FROM t WHERE v <> 0 ORDER BY v", [str(v) for v in values]
    wait_for("the rows on " + host, lambda: group.admin_sql(host, sql, check=False).split() == rows, 180, 0.5)


@scenario(layouts=["arbiter"])
def test_a_replica_that_cannot_reach_the_port_waits(group):
    replica = group.replicas[0]
    log, server = Log(group, replica), group.postmaster(replica)
    block_replication(group, replica)
    assert group.write(1)
    log.assert_left_alone()
    group.cleanup.close()
    wait_values(group, replica, [1])
    assert group.postmaster(replica) == server


@scenario(layouts=["arbiter"], empty={(*MYSQL, *SIMULATED): "its receiver does not wait for replay"})
def test_a_replica_with_a_backlog_waits(group):
    replica = group.replicas[0]
    log = Log(group, replica)
    group.hold_replay(replica)
    assert group.write(1)
    group.admin_sql(group.first, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
    log.assert_left_alone()
    assert group.write(2)
    group.cleanup.close()
    wait_values(group, replica, [1, 2])


@scenario(layouts=["arbiter"], spoils=True, empty={(*MYSQL, *SIMULATED): "the setting `delay` is for PostgreSQL"})
def test_a_delayed_replica_keeps_its_rows_through_a_reboot(group):
    replica = group.replicas[0]
    assert group.write(1)
    group.admin_sql(group.first, "CHECKPOINT")
    assert group.write()
    group.wait_replayed()
    group.admin_sql(replica, "CHECKPOINT")  # or it would restart from before the row
    group.shell(group.first, "-y", "group", "edit-config", "main", "--set", replica + ":delay=1h")
    wait_for("the delay", lambda: group.admin_sql(replica, "SHOW recovery_min_apply_delay") == "1h", every=0.3)
    group.database_sql(group.vip, "DELETE FROM t")
    received = "SELECT pg_last_wal_receive_lsn() >= '%s'" % group.position()
    wait_for("the DELETE to arrive", lambda: group.admin_sql(replica, received) == "t", every=0.3)
    group.crash(replica)
    log = Log(group, replica)
    group.start(replica)
    log.assert_left_alone()
    assert group.values(replica) == [1]
    assert "after its delay" in str(group.instance(replica))


def remove_logs(group):
    if group.is_mysql:
        names = group.admin_sql(group.first, "FLUSH LOCAL BINARY LOGS; SHOW BINARY LOGS").splitlines()
        sql = "PURGE BINARY LOGS TO '%s'; SHOW BINARY LOGS" % names[-1].split()[0]
        wait_for("the purge", lambda: len(group.admin_sql(group.first, sql).splitlines()) == 1, every=0.5)
        return
    switch = "INSERT INTO t (v) VALUES (0); SELECT %s(); CHECKPOINT;" % group.pick(postgresql="pg_switch_wal", real_gauss="pg_switch_xlog")
    last = group.admin_sql(group.first, "SELECT " + group.pick(postgresql="pg_walfile_name(pg_current_wal_lsn())",
                                                               real_gauss="pg_xlogfile_name(pg_current_xlog_location())"))
    group.admin_sql(group.first, switch * 2)
    for path in pathlib.Path(group.data_dir(group.first)).glob("pg_[wx]*/" + "?" * 24):
        if path.name <= last:
            path.unlink()


@scenario(layouts=["arbiter"], short=["postgresql-arbiter"], spoils=True)
def test_a_replica_whose_log_is_gone_is_repaired(group):
    replica = group.replicas[0]
    log = Log(group, replica)
    block_replication(group, replica)
    assert group.write(1) and group.write(2)
    remove_logs(group)
    group.cleanup.close()
    wait_values(group, replica, [1, 2])
    assert "needs repair" in str(log)


@scenario(layouts=["three"], spoils=True, durability="async")
def test_a_replica_that_was_ahead_of_the_new_primary_is_repaired(group):
    ahead, behind = group.replicas
    block_replication(group, behind)
    wait_for("replication to stop", lambda: group.write() and "not streaming" in str(group.instance(behind)), every=0.5)
    assert group.write(1)
    wait_values(group, ahead, [1])
    group.freeze(ahead)
    group.crash(group.first)
    wait_for("the failover", lambda: group.primary() == behind, every=1)
    group.wait_writable()
    assert group.write(2)
    group.cleanup.close()
    wait_values(group, ahead, [2])
