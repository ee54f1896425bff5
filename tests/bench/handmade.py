"""A primary with one synchronous replica, set up by hand with the lab's memory settings and a managed group's replication settings."""

import contextlib
import os
import shlex
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

from disturbances import Network, stunned
from hostnet import Hosts
from lab import MYSQL, wait_for
from serverdirs import MARIADB_PREFIX, PG_BIN, PSQL

START_S = 300
CERTIFY = ("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench -keyout data/server.key -out data/server.crt; "
           "chmod 600 data/server.key")
PG_SETTINGS = "listen_addresses='*' shared_buffers=64MB synchronous_standby_names='*' ssl=on wal_keep_size=256MB wal_retrieve_retry_interval=100ms"
PG_SERVE = PG_BIN + "/postgres -D data"
REDO_LOG = {"mariadb": "innodb_log_file_size=268435456", "mysql": "innodb_redo_log_capacity=268435456"}
COMMON = ("socket=s tmpdir=. innodb_buffer_pool_size=64M skip_name_resolve log_bin=binlog relay_log=relay binlog_format=ROW sync_binlog=1 "
          "innodb_flush_log_at_trx_commit=1 ssl_cert=server.crt ssl_key=server.key binlog_row_event_max_size=256K")
# With sync_relay_log=1, a replica flushes each event. MariaDB's default adds an annotation event to each statement; mha4rdb turns that off.
OPTIONS = {
    "mariadb": "log_slave_updates slave_parallel_threads=8 rpl_semi_sync_slave_enabled rpl_semi_sync_master_wait_point=AFTER_SYNC "
               "rpl_semi_sync_master_timeout=4294967294 replicate_annotate_row_events=OFF slave_parallel_mode=minimal",
    "mysql": "mysqlx=OFF secure_file_priv=NULL gtid_mode=ON enforce_gtid_consistency plugin_load_add=semisync_source.so;semisync_replica.so "
             "replica_parallel_workers=16 rpl_semi_sync_replica_enabled rpl_semi_sync_source_timeout=4294967294",
}
FOLLOW = {
    "mariadb": "CHANGE MASTER TO master_host='%s', master_user='app', master_ssl=%d, master_ssl_verify_server_cert=0, master_connect_retry=1, "
               "master_use_gtid=slave_pos; START SLAVE",
    "mysql": "CHANGE REPLICATION SOURCE TO source_host='%s', source_user='app', source_ssl=%d, source_connect_retry=1, "
             "source_auto_position=1; START REPLICA",
}


class Pair(Hosts):
    """The user is called app and has no password. The database is app, or postgres on PostgreSQL."""

    def __init__(self, directory: str, engine: str, is_encrypted: bool) -> None:
        self.hosts = ["n1", "n2"]
        super().__init__(directory, [*self.hosts, "client"])
        self.prefix += os.path.basename(directory) + "-"
        self.engine, self.is_encrypted = engine, is_encrypted
        self.primary, self.replica = self.hosts
        for host in self.names:
            os.mkdir(os.path.join(directory, host))
            os.chmod(os.path.join(directory, host), 0o777)

    def sql(self, host, text, check=True):
        if self.engine in MYSQL:
            client = ["mariadb", "--no-defaults", "-S", "%s/%s/data/s" % (self.dir, host), "-u", "root", "-NBe"]
        else:
            client = [PSQL, "-h", self.address(host), "-p", "5432", "-U", "app", "postgres", "-XqAtc"]
        return self.run("client", *client, text, check=check, timeout=START_S).strip()

    def launch(self, host: str, script: str) -> None:
        """libpq refuses TLS if it cannot read its home directory."""
        self.boot(host, f'set -f; export HOME="$PWD"; {script} &', "mysql" if self.engine in MYSQL else "postgres")

    def start_server(self, host, script):
        self.launch(host, script)
        wait_for("the " + host, lambda: self.sql(host, "SELECT 1", check=False), START_S, 0.5)

    def conninfo(self) -> str:
        return f"host={self.address(self.primary)} port=5432 user=app dbname=postgres sslmode={'require' if self.is_encrypted else 'disable'}"

    def start_postgresql(self) -> None:
        self.start_server(self.primary, f"{PG_BIN}/initdb -k -U app data; echo host all,replication app samenet trust >data/pg_hba.conf; {CERTIFY}; "
                          f"printf '%s\\n' {shlex.join(PG_SETTINGS.split())} >>data/postgresql.conf; {PG_SERVE}")
        self.start_server(self.replica, f"{PG_BIN}/pg_basebackup -d '{self.conninfo()}' -D data -R -c fast; {PG_SERVE}")

    def alter_system(self, host: str, name: str, value: str) -> None:
        self.sql(host, f"ALTER SYSTEM SET {name} = '{value}'")
        self.sql(host, "SELECT pg_reload_conf()")

    def start_mysql(self):
        server, where = MYSQL[self.engine], '--no-defaults --datadir="$PWD/data"'
        create = "%s/bin/mariadb-install-db %s --basedir=%s --skip-test-db" % (MARIADB_PREFIX, where, MARIADB_PREFIX)
        if self.engine == "mysql":
            create = "%s %s --initialize-insecure" % (server, where)
        options = shlex.join("--" + option for option in [*COMMON.split(), *OPTIONS[self.engine].split(), REDO_LOG[self.engine]])
        for number, host in enumerate(self.hosts, 1):
            self.start_server(host, "%s; %s; %s %s %s --server_id=%d" % (create, CERTIFY, server, where, options, number))
        word = "source" if self.engine == "mysql" else "master"
        self.sql(self.primary, "CREATE USER app; GRANT ALL ON *.* TO app; SET GLOBAL rpl_semi_sync_%s_enabled = ON" % word)
        self.sql(self.replica, FOLLOW[self.engine] % (self.address(self.primary), self.is_encrypted))

    def start(self):
        if self.engine in MYSQL:
            self.start_mysql()
            self.sql(self.primary, "CREATE DATABASE app")
        else:
            self.start_postgresql()


@contextlib.contextmanager
def running_pair(root: str, engine: str, is_encrypted: bool = True) -> Iterator[Pair]:
    with tempfile.TemporaryDirectory(dir=root) as directory, Pair(directory, engine, is_encrypted) as pair:
        os.chmod(directory, 0o755)
        pair.start()
        yield pair


def park(stack: contextlib.ExitStack, cluster: Network, hosts: list[str], contestant: Any) -> Callable[[], contextlib.AbstractContextManager]:
    """Freezes a cluster that takes too long to create for each run. It runs again during each turn, and when `stack` is closed.

    Returns the turn for comparison.alternate(), which yields `contestant`.
    """
    freezer = stack.enter_context(contextlib.ExitStack())
    freezer.enter_context(stunned(cluster, hosts))

    @contextlib.contextmanager
    def turn() -> Iterator[Any]:
        os.sync()  # the previous contestant's writes
        freezer.close()
        try:
            yield contestant
        finally:
            freezer.enter_context(stunned(cluster, hosts))
    return turn
