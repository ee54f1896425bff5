"""The user's backup tools run on a replica undisturbed."""

import time

from scenario import scenario


@scenario(layouts=["arbiter"])
def test_replay_that_a_backup_has_paused_stays_paused_until_a_failover(group):
    host = group.replicas[0]
    group.wait_replayed()
    before = group.values(host)
    group.admin_sql(host, group.pick(postgresql="SELECT pg_wal_replay_pause()", opengauss="SELECT pg_xlog_replay_pause()",
                                     mysql="STOP REPLICA SQL_THREAD"))
    for value in range(1, 6):
        time.sleep(1)  # longer in all than two rounds of maintenance
        assert group.write(value)
        assert group.values(host) == before
    written = group.values()
    group.crash(group.first)
    group.wait_writable()
    assert set(written) <= set(group.values())
