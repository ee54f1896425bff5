/* MySQL 9 and MariaDB 10.11, side by side: what is called differently, and nothing else. */
#include "drivers/mysql/my.h"

#include <string.h>

/* A user's settings may replace these. The log's files are read whole when a server has stopped, so they are kept small. */
#define DEFAULTS                                                                                                               \
	"max_binlog_size=64M\n"                                                                                                \
	"max_relay_log_size=16M\n"                                                                                             \
	"binlog_expire_logs_seconds=604800\n"

/* Not these: failover, fencing or the promise of durability depends on each. What a replica acknowledges is on its disk. */
#define FIXED                                                                                                                  \
	"bind_address=*\n"                                                                                                     \
	"skip_name_resolve=ON\n"                                                                                               \
	"log_bin=binlog\n"                                                                                                     \
	"relay_log=relay\n"                                                                                                    \
	"binlog_format=ROW\n"                                                                                                  \
	"sync_binlog=1\n"                                                                                                      \
	"innodb_flush_log_at_trx_commit=1\n"                                                                                   \
	"sync_relay_log=1\n"                                                                                                   \
	"relay_log_recovery=OFF\n"                                                                                             \
	"read_only=ON\n"

#define CONNECTIONS(schema)                                                                                                    \
	"SELECT @@global.max_connections, @@global.max_user_connections, variable_value FROM " schema                          \
	".global_status WHERE variable_name = 'Threads_connected'"

static const struct my_flavour flavours[] = {
        {
                .engine = "mariadb",
                .program = "mariadbd",
                .is_mariadb = true,
                .max_acks = 1,
                .io_running = "Slave_IO_Running",
                .sql_running = "Slave_SQL_Running",
                .received = "Gtid_IO_Pos",
                .source_host = "Master_Host",
                .source_port = "Master_Port",
                .source_user = "Master_User",
                .receiver = "SHOW SLAVE STATUS",
                .heartbeats = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = "
                              "'Slave_received_heartbeats'",
                .standbys = "SHOW SLAVE HOSTS",
                .executed = "SELECT @@global.gtid_binlog_state",
                .wait = "SELECT MASTER_GTID_WAIT('%s', %d)",
                .source = "CHANGE MASTER TO MASTER_HOST='%s', MASTER_PORT=%u, MASTER_USER='%s', MASTER_PASSWORD='', "
                          "MASTER_USE_GTID=slave_pos, MASTER_CONNECT_RETRY=1, MASTER_HEARTBEAT_PERIOD=0.2",
                .encrypted = ", MASTER_SSL=1",
                .resume = "SET GLOBAL gtid_slave_pos=@@global.gtid_binlog_pos",
                .receiver_thread = "SELECT id FROM information_schema.processlist WHERE command = 'Slave_IO'",
                .start_io = "START SLAVE IO_THREAD",
                .stop_io = "STOP SLAVE IO_THREAD",
                .stop = "STOP SLAVE",
                .start = "START SLAVE",
                .start_sql = "START SLAVE SQL_THREAD",
                .forget = "RESET SLAVE ALL",
                .is_fenced = "SELECT @@global.read_only",
                .let_admin = "DO 0", /* they always may */
                .shut_admin = "DO 0",
                .unfence = "SET GLOBAL read_only=0",
                .fence = "SET GLOBAL read_only=1",
                .mark = {"SET SESSION gtid_domain_id=%1$s /* epoch %2$u */", "SET SESSION gtid_seq_no=%2$u /* of %1$s */",
                         "FLUSH PRIVILEGES", "SET SESSION gtid_domain_id=@@global.gtid_domain_id"},
                .semi_on = "SET GLOBAL rpl_semi_sync_master_enabled=(%u > 0)",
                .semi_off = "SET GLOBAL rpl_semi_sync_master_enabled=0",
                .semi_is_on = "SELECT @@global.rpl_semi_sync_master_enabled",
                .open_doors = "SET GLOBAL rpl_semi_sync_master_timeout=4294967294+(%u > 0)",
                .has_open_doors = "SELECT @@global.rpl_semi_sync_master_timeout = 4294967295",
                .waiting = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = "
                           "'Rpl_semi_sync_master_wait_sessions'",
                .ack_on = "SET GLOBAL rpl_semi_sync_slave_enabled=1",
                .ack_off = "SET GLOBAL rpl_semi_sync_slave_enabled=0",
                .ack_is_on = "SELECT @@global.rpl_semi_sync_slave_enabled",
                .connections = CONNECTIONS("information_schema"),
                .skips_errors = "SELECT COALESCE(@@global.slave_skip_errors, '') NOT IN ('', 'OFF')",
                .install = {"mariadb-install-db", "--skip-test-db", "--auth-root-authentication-method=socket"},
                .by_socket = "IDENTIFIED VIA unix_socket",
                .grants = "REPLICATION SLAVE, SLAVE MONITOR, BINLOG MONITOR",
                .defaults = DEFAULTS "max_user_connections=2147483647\n", /* like 0, but reserve.c can change it */
                .fixed = FIXED "log_slave_updates=ON\n"
                               "gtid_strict_mode=ON\n"
                               "skip_slave_start=ON\n"
                               "slave_net_timeout=2\n"
                               "show_slave_auth_info=ON\n"
                               "init_rpl_role=MASTER\n" /* either of these two makes recovery truncate the log */
                               "rpl_semi_sync_slave_enabled=OFF\n"
                               "rpl_semi_sync_master_enabled=OFF\n"
                               "rpl_semi_sync_master_wait_point=AFTER_SYNC\n"
                               "rpl_semi_sync_master_wait_no_slave=ON\n"
                               "rpl_semi_sync_master_timeout=4294967294\n",
        },
        {
                .engine = "mysql",
                .program = "mysqld",
                .is_mariadb = false,
                .max_acks = 65535,
                .io_running = "Replica_IO_Running",
                .sql_running = "Replica_SQL_Running",
                .received = "Retrieved_Gtid_Set",
                .source_host = "Source_Host",
                .source_port = "Source_Port",
                .source_user = "Source_User",
                .receiver = "SHOW REPLICA STATUS",
                .heartbeats = "SELECT count_received_heartbeats FROM performance_schema.replication_connection_status",
                .standbys = "SHOW REPLICAS",
                /* A commit that waits for an acknowledgement is in the log and sent, but only owned yet. What a replica owns
                 * may still be arriving. */
                .executed = "SELECT CONCAT_WS(',', IF(@@global.read_only, NULL, NULLIF(@@global.gtid_owned, '')), "
                            "NULLIF(@@global.gtid_executed, ''))",
                .wait = "SELECT WAIT_FOR_EXECUTED_GTID_SET('%s', %d)",
                .source = "CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s', SOURCE_PORT=%u, SOURCE_USER='%s', "
                          "SOURCE_PASSWORD='', SOURCE_AUTO_POSITION=1, SOURCE_CONNECT_RETRY=1, SOURCE_HEARTBEAT_PERIOD=0.2, "
                          "GET_SOURCE_PUBLIC_KEY=1",
                .encrypted = ", SOURCE_SSL=1",
                .resume = "DO 0",
                .source_again = "CHANGE REPLICATION SOURCE TO SOURCE_HOST='%s', SOURCE_PORT=%u, SOURCE_USER='%s'",
                .start_io = "START REPLICA IO_THREAD",
                .stop_io = "STOP REPLICA IO_THREAD",
                .stop = "STOP REPLICA",
                .start = "START REPLICA",
                .start_sql = "START REPLICA SQL_THREAD",
                .forget = "RESET REPLICA ALL",
                .is_fenced = "SELECT @@global.read_only",
                .let_admin = "SET GLOBAL super_read_only=0",
                .shut_admin = "SET GLOBAL super_read_only=1",
                .unfence = "SET GLOBAL read_only=0",
                .fence = "SET GLOBAL super_read_only=1",
                .mark = {"SET SESSION gtid_next='%1$s:%2$u'", "BEGIN", "COMMIT", "SET SESSION gtid_next='AUTOMATIC'"},
                .semi_on = "SET GLOBAL rpl_semi_sync_source_wait_for_replica_count=%u, GLOBAL rpl_semi_sync_source_enabled=1",
                .semi_off = "SET GLOBAL rpl_semi_sync_source_enabled=0",
                .semi_is_on = "SELECT @@global.rpl_semi_sync_source_enabled",
                .open_doors = "SET GLOBAL rpl_semi_sync_source_timeout=4294967294+(%u > 0)",
                .has_open_doors = "SELECT @@global.rpl_semi_sync_source_timeout = 4294967295",
                .waiting = "SELECT variable_value FROM performance_schema.global_status WHERE variable_name = "
                           "'Rpl_semi_sync_source_wait_sessions'",
                .ack_on = "SET GLOBAL rpl_semi_sync_replica_enabled=1",
                .ack_off = "SET GLOBAL rpl_semi_sync_replica_enabled=0",
                .ack_is_on = "SELECT @@global.rpl_semi_sync_replica_enabled",
                .connections = CONNECTIONS("performance_schema"),
                .applier_error = "SELECT SUBSTRING(last_error_message, LOCATE('; ', last_error_message) + 1) FROM "
                                 "performance_schema.replication_applier_status_by_worker WHERE last_error_number <> 0 "
                                 "ORDER BY last_error_timestamp LIMIT 1",
                .skips_errors = "SELECT COALESCE(@@global.replica_skip_errors, '') NOT IN ('', 'OFF')",
                .committed = "SELECT @@global.gtid_executed",
                .install = {"mysqld", "--initialize-insecure"},
                .by_socket = "IDENTIFIED WITH auth_socket",
                .grants = "REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, REFERENCES", /* the last: to list all tables */
                .table_grant = "GRANT SELECT ON performance_schema.variables_by_thread TO",
                .defaults = DEFAULTS,
                .fixed = FIXED "log_replica_updates=ON\n"
                               "gtid_mode=ON\n"
                               "enforce_gtid_consistency=ON\n"
                               "super_read_only=ON\n"
                               "skip_replica_start=ON\n"
                               "replica_net_timeout=2\n"
                               "show_replica_auth_info=ON\n"
                               "mysqlx=OFF\n"
                               "persisted_globals_load=OFF\n" /* SET PERSIST would count more than all this */
                               "secure_file_priv=NULL\n"
                               "plugin_load_add=semisync_source.so;semisync_replica.so;mysql_clone.so;auth_socket.so\n"
                               "binlog_error_action=ABORT_SERVER\n"
                               "loose_rpl_semi_sync_source_enabled=OFF\n"
                               "loose_rpl_semi_sync_source_wait_point=AFTER_SYNC\n"
                               "loose_rpl_semi_sync_source_wait_no_replica=ON\n"
                               "loose_rpl_semi_sync_source_timeout=4294967294\n",
        },
};

const struct my_flavour *my_flavour_of(const char *engine)
{
	return &flavours[strcmp(engine, flavours[0].engine) == 0 ? 0 : 1];
}
