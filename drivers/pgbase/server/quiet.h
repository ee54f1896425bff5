/* Keeps our probes out of PostgreSQL's statement log and pgAudit (docs/logs.md). */
#ifndef DRIVERS_PGBASE_SERVER_QUIET_H
#define DRIVERS_PGBASE_SERVER_QUIET_H

/* For a superuser's session, on PostgreSQL 13 and later. A server without pgAudit ignores its setting. */
#define PG_QUIET_OPTIONS                                                                                                       \
	"-c log_statement=none -c log_duration=off -c log_min_duration_statement=-1 -c log_min_duration_sample=-1 "            \
	"-c log_transaction_sample_rate=0 -c log_disconnections=off -c pgaudit.log=none"

/* Around a change, such a session takes the values of the configuration files. */
#define PG_LOG_CHANGE_SQL                                                                                                      \
	"SELECT set_config(name, setting, false) FROM pg_file_settings "                                                       \
	"WHERE applied AND lower(name) IN ('log_statement', 'pgaudit.log')"
#define PG_QUIET_AGAIN_SQL "RESET pgaudit.log; RESET log_statement"

/* An fnmatch pattern for the statements that are changes. */
#define PG_CHANGES                                                                                                             \
	"@(ALTER|CREATE|DROP|GRANT|REVOKE|SET LOCAL SESSION AUTHORIZATION|SELECT pg_promote|SELECT "                           \
	"pg_drop_replication_slot\\(')*"

/* The replicas poll their upstream as the replication role, which may not change these settings itself. This query, with the
 * role's name appended, returns the statements that turn off what would log each poll. A role that has a password or is a
 * superuser is also the user's, and a value that the user has given the role stays. */
#define PG_QUIET_ROLE_SQL                                                                                                      \
	"SELECT string_agg(format('ALTER ROLE %I IN DATABASE %I SET %s = %L', rolname, current_database(), q.name, quiet), "   \
	"';') FROM pg_authid r, pg_file_settings f JOIN (VALUES ('log_statement', '^all$', 'none'), "                          \
	"('log_duration', '^(on|t|y|1)', 'off'), ('log_min_duration_statement', '^[0-9]{1,2} *(ms)?$', '-1'), "                \
	"('log_min_duration_sample', '^[0-9]{1,2} *(ms)?$', '-1'), ('log_transaction_sample_rate', '[1-9]', '0'), "            \
	"('pgaudit.log', 'all|read', 'none')) q (name, noisy, quiet) ON lower(f.name) = q.name AND f.setting ~* noisy "        \
	"WHERE applied AND rolpassword IS NULL AND NOT rolsuper AND NOT EXISTS (SELECT FROM pg_db_role_setting, "              \
	"unnest(setconfig) item WHERE setrole = r.oid AND split_part(item, '=', 1) = q.name AND setdatabase IN "               \
	"(0, (SELECT oid FROM pg_database WHERE datname = current_database()))) AND rolname = "

/* From the files, since an open session keeps the value that it began with. */
#define PG_LOGS_LOGINS_SQL                                                                                                     \
	"SELECT EXISTS (SELECT FROM pg_file_settings WHERE applied AND lower(name) = 'log_connections' AND "                   \
	"setting !~* '^(|off|false|no|0)$')"

#endif
