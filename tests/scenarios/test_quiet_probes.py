"""With all logging on, an idle group logs no probe, but it logs its administrators and mha4rdb's changes."""

import os
import pathlib
import re
import time

from lab import gauss_home, wait_for
from scenario import SIMULATED, scenario
from verification import shell

IDLE_S = 12
PGAUDIT = any(pathlib.Path("/usr/lib/postgresql").glob("*/lib/pgaudit.so"))
STATEMENTS = {"log_statement": "all", "log_duration": "on", "log_min_duration_statement": "0"}
POSTGRESQL = {**STATEMENTS, "log_connections": "on", "log_disconnections": "on", "log_transaction_sample_rate": "1",
              **({"shared_preload_libraries": "pgaudit", "pgaudit.log": "all"} if PGAUDIT else {})}
MYSQL = {"general_log": "ON", "general_log_file": "general.log", "slow_query_log": "ON", "slow_query_log_file": "slow.log",
         "long_query_time": "0", "log_queries_not_using_indexes": "ON"}
MARIADB = {**MYSQL, "plugin_load_add": "server_audit", "server_audit_logging": "ON"}

# What remains of a test login.
LOGIN = re.compile(r"connection (received|authenticated|authorized)|disconnection: .* user=(?!postgres)|"
                   r"\d Connect\t|,(DIS)?CONNECT,|SET sql_log_off=1, ")


def logs(group, host):
    if not group.is_mysql:
        return [pathlib.Path(group.dir, host, "state/dbd/main/server.log")]
    return [pathlib.Path(group.data_dir(host), name) for name in ("general.log", "slow.log", *group.pick(mariadb=["server_audit.log"], mysql=[]))]


def written_while_idle(group):
    """{file: its new lines}"""
    sizes = {path: path.stat().st_size for host in group.data_hosts for path in logs(group, host)}
    time.sleep(IDLE_S)  # a slow machine only writes less
    written = {path: path.read_bytes()[size:].decode().splitlines() for path, size in sizes.items()}
    for host in group.data_hosts if group.is_mysql else ():
        # docs/logs.md: the sessions of other nodes may not turn the general log off.
        peers = group.admin_sql(host, "SELECT id FROM information_schema.processlist WHERE user = 'replicator'").split()
        general = logs(group, host)[0]
        written[general] = [line for line in written[general] if not any(" %s Query\t" % peer in line.replace("\t", " ", 1) for peer in peers)]
    return written


def log_everything(group):
    if group.engine in SIMULATED:
        for host in group.data_hosts:
            with open(os.path.join(group.data_dir(host), "postgresql.conf"), "a", encoding="ascii") as conf:
                conf.writelines("%s = %s\n" % setting for setting in STATEMENTS.items())
    else:
        settings = group.pick(postgresql=POSTGRESQL, mariadb=MARIADB, mysql=MYSQL)
        shell(group, "group", "edit-config", "main", *(word for setting in settings.items() for word in ("--set", "%s=%s" % setting)))
    shell(group, "-y", "group", "restart", "main")
    return group.group(group.wait_redundant())["primary"]


@scenario(layouts=("arbiter",), spoils=True,
          empty={engine: "a real server logs to files of its own" for engine in SIMULATED if gauss_home(engine)})
def test_an_idle_group_logs_no_probe(group):
    primary = log_everything(group)
    seen = {}

    def is_quiet():
        seen.update(written_while_idle(group))
        return all(len(lines) <= IDLE_S and all(map(LOGIN.search, lines)) for lines in seen.values())
    try:
        wait_for("quiet logs", is_quiet)
    except AssertionError as late:
        raise AssertionError("\n".join(f"{path}: {line}" for path, lines in seen.items() for line in lines[:20])) from late

    group.admin_sql(primary, "SELECT 'by an administrator', count(*) FROM t")
    group.database_sql(group.vip, "SELECT 'by an application', count(*) FROM t")
    for path in logs(group, primary):
        wait_for(path.name, lambda: all(text in path.read_text() for text in ("by an administrator", "by an application")))
    if group.engine in SIMULATED:  # their driver changes a server with its tools
        return
    successor = next(host for host in group.data_hosts if host != primary)
    log = logs(group, successor)[0]
    before = log.stat().st_size
    group.hand_over(successor)
    change = group.pick(postgresql=rb"statement: SELECT pg_promote", mysql=rb"mha-dbd runs: SET GLOBAL [^\n]*read_only=(0|OFF)")
    assert re.search(change, log.read_bytes()[before:])
    if group.engine == "postgresql" and PGAUDIT:
        assert re.search(rb"AUDIT: .*pg_promote", log.read_bytes()[before:])
