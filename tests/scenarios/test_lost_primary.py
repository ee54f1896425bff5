"""The primary fails while its replicas are in various states."""

import os

from lab import wait_for
from scenario import scenario


@scenario()
def test_acknowledged_rows_survive_the_primary(group):
    assert group.write(1)
    assert group.session(group.first, "BEGIN; INSERT INTO t (v) VALUES (2);", admin=True)
    group.crash(group.first)
    group.wait_writable()
    assert group.values() == [1]


@scenario()
def test_a_primary_that_hangs_is_replaced(group):
    assert group.write(1)
    group.freeze(group.first)
    group.wait_primary(not_this=group.first)
    group.wait_writable()
    assert group.values() == [1]


@scenario()
def test_a_backup_on_the_replicas_does_not_hold_up_the_failover(group):
    assert group.write(1)
    group.wait_replayed()
    for host in group.replicas:
        assert group.session(host, group.pick(postgresql="BEGIN; LOCK t IN ACCESS SHARE MODE;", mysql="FLUSH TABLES WITH READ LOCK;"), admin=True)
    group.crash(group.first)
    group.wait_writable(45)
    group.database_sql(group.vip, "ALTER TABLE t ADD COLUMN needs_the_lock int")
    assert group.values() == [1]


@scenario(short=["postgresql-three"])
def test_a_primary_whose_disk_hangs_is_replaced_and_comes_back(group):
    old = group.first
    probe = os.path.join(group.dir, old, "pg", "data", "mha.disk")
    wait_for("the probe's file", lambda: os.path.exists(probe), every=0.2)
    with group.probe("disk", targets=("postgresql",)) as writer:
        writer.wait_writing()
        os.remove(probe)
        os.mkfifo(probe)  # opening it for writing blocks, as a write to a frozen disk does
        os.chown(probe, os.stat(os.path.dirname(probe)).st_uid, -1)
        group.wait_primary(not_this=old)
        writer.wait_writing(rows=100)
        writer.stop()
        assert writer.missing("postgresql", group.primary()) == set()
    reader = os.open(probe, os.O_RDONLY | os.O_NONBLOCK) if os.path.exists(probe) else None
    if reader is not None:
        os.remove(probe)
        os.close(reader)
