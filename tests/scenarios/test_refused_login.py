"""Replicas that cannot log in at their primary keep running, and stream again when they can."""

import fcntl
import pathlib
import signal
import time

from lab import wait_for
from scenario import SIMULATED, scenario

REPAIR_AFTER_S = 8  # SILENCE_MS


def refuse_by_rule(group):
    hba = pathlib.Path(group.dir, group.first, "state/dbd/main/hba.conf")
    rules, server = hba.read_text(), group.postmaster(group.first)
    hba.with_suffix(".written").unlink()  # or mha-dbd would undo the change
    group.cleanup.callback(group.signal, server, signal.SIGHUP)
    group.cleanup.callback(hba.write_text, rules)
    hba.write_text("host all replicator all reject\nhost replication all all reject\n" + rules)
    group.signal(server, signal.SIGHUP)


def lock_accounts(group):
    lock = group.cleanup.enter_context(pathlib.Path(group.dir, group.first, "state/dbd/main/replication.lock").open())
    fcntl.flock(lock, fcntl.LOCK_EX)  # or mha-dbd would undo the change
    accounts = group.admin_sql(group.first, "SELECT CONCAT(QUOTE(user), '@', QUOTE(host)) FROM mysql.user WHERE user REGEXP '^(replicator|mha_sync)'")
    group.admin_sql(group.first, "SET sql_log_bin = 0; ALTER USER %s ACCOUNT LOCK" % ",".join(accounts.split()))


def end_senders(group):
    statements = group.admin_sql(group.first, group.pick(
        postgresql="SELECT 'SELECT pg_terminate_backend(' || pid || ');' FROM pg_stat_replication",
        mysql="SELECT CONCAT('KILL ', id, ';') FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"))
    group.admin_sql(group.first, statements, check=False)


@scenario(layouts=["three"], empty={SIMULATED: "the server admits the hosts of replconninfo without a login"}, spoils=True)
def test_replicas_whose_login_is_refused_are_not_stopped(group):
    servers = [group.postmaster(host) for host in group.replicas]
    group.pick(postgresql=refuse_by_rule, mysql=lock_accounts)(group)

    def are_refused():
        end_senders(group)
        return all("login refused by " + group.first in str(group.instance(host)) for host in group.replicas)
    wait_for("the refusal in the status", are_refused, every=0.3)
    time.sleep(2 * REPAIR_AFTER_S)
    group.cleanup.close()
    group.wait_redundant()
    assert [group.postmaster(host) for host in group.replicas] == servers
