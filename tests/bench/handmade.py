"""A primary with one synchronous replica, set up by hand with the lab's memory settings and without TLS."""

import os
import shlex

from hostnet import Hosts
from lab import MYSQL, wait_for
from serverdirs import MARIADB_PREFIX, PG_BIN

START_S = 300
PG_OPTIONS = "-c listen_addresses=* -c shared_buffers=64MB -c synchronous_standby_names=*"
REDO_LOG = {"mariadb": "innodb_log_file_size=268435456", "mysql": "innodb_redo_log_capacity=268435456"}
COMMON = ("socket=s tmpdir=. innodb_buffer_pool_size=64M skip_name_resolve log_bin=binlog relay_log=relay binlog_format=ROW sync_binlog=1 "
          "innodb_flush_log_at_trx_commit=1")
OPTIONS = {
    "mariadb": "log_slave_updates slave_parallel_threads=8 rpl_semi_sync_slave_enabled rpl_semi_sync_master_wait_point=AFTER_SYNC "
               "rpl_semi_sync_master_timeout=4294967294",
    "mysql": "mysqlx=OFF secure_file_priv=NULL gtid_mode=ON enforce_gtid_consistency plugin_load_add=semisync_source.so;semisync_replica.so "
             "replica_parallel_workers=16 rpl_semi_sync_replica_enabled rpl_semi_sync_source_timeout=4294967294",
}
FOLLOW = {
    "mariadb": "CHANGE MASTER TO master_host='%s', master_user='app', master_use_gtid=slave_pos; START SLAVE",
    "mysql": "CHANGE REPLICATION SOURCE TO source_host='%s', source_user='app', source_auto_position=1; START REPLICA",
}


class Pair(Hosts):
    """The user and the database are called app, and there is no password."""

    def __init__(self, directory, engine):
        super().__init__(directory, ["primary", "replica", "client"])
        self.engine, self.primary = engine, self.address("primary")
        for host in self.names:
            os.mkdir(os.path.join(directory, host))
            os.chmod(os.path.join(directory, host), 0o777)

    def sql(self, host, text, check=True):
        if self.engine in MYSQL:
            client = ["mariadb", "--no-defaults", "-S", "%s/%s/data/s" % (self.dir, host), "-u", "root", "-NBe"]
        else:
            client = ["psql", "-h", self.address(host), "-p", "5432", "-U", "app", "postgres", "-XqAtc"]
        return self.run("client", *client, text, check=check).strip()

    def start_server(self, host, script):
        self.boot(host, "set -f; %s &" % script, "mysql" if self.engine in MYSQL else "postgres")
        wait_for("the " + host, lambda: self.sql(host, "SELECT 1", check=False), START_S, 0.5)

    def start_postgresql(self):
        serve = "%s/postgres -D data %s" % (PG_BIN, PG_OPTIONS)
        self.start_server("primary", "%s/initdb -k -U app data; echo host all,replication app samenet trust >data/pg_hba.conf; %s" % (PG_BIN, serve))
        self.start_server("replica", "%s/pg_basebackup -h %s -U app -D data -R -c fast; %s" % (PG_BIN, self.primary, serve))

    def start_mysql(self):
        server, where = MYSQL[self.engine], '--no-defaults --datadir="$PWD/data"'
        create = "%s/bin/mariadb-install-db %s --basedir=%s --skip-test-db" % (MARIADB_PREFIX, where, MARIADB_PREFIX)
        if self.engine == "mysql":
            create = "%s %s --initialize-insecure" % (server, where)
        options = shlex.join("--" + option for option in [*COMMON.split(), *OPTIONS[self.engine].split(), REDO_LOG[self.engine]])
        for number, host in enumerate(("primary", "replica"), 1):
            self.start_server(host, "%s; %s %s %s --server_id=%d" % (create, server, where, options, number))
        word = "source" if self.engine == "mysql" else "master"
        self.sql("primary", "CREATE USER app; GRANT ALL ON *.* TO app; SET GLOBAL rpl_semi_sync_%s_enabled = ON" % word)
        self.sql("replica", FOLLOW[self.engine] % self.primary)

    def start(self):
        """Returns once the replica has acknowledged a commit."""
        if self.engine in MYSQL:
            self.start_mysql()
        else:
            self.start_postgresql()
        self.sql("primary", "CREATE DATABASE app")
