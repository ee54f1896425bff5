#include "drivers/mysql/replication/durability.h"

#include "core/base/try.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define STRANGER_LOOKS 3 /* the two counts that are compared do not change at the same instant */

struct rule {
	const char *mariadb, *mysql; /* the variable; NULL: this server has none */
	const char *value;           /* NULL: the role's sync_count */
	bool is_semisync;            /* only for a primary with synchronous replicas */
};

/* Waiting is enabled last, when it can no longer time out. */
static const struct rule rules[] = {
        {"sync_binlog", "sync_binlog", "1", false},
        {"innodb_flush_log_at_trx_commit", "innodb_flush_log_at_trx_commit", "1", false},
        {"sync_relay_log", "sync_relay_log", "1", false},
        {"gtid_strict_mode", NULL, "1", false},
        {NULL, "binlog_error_action", "ABORT_SERVER", false},
        {"rpl_semi_sync_master_timeout", "rpl_semi_sync_source_timeout", "4294967295", true},
        {"rpl_semi_sync_master_wait_point", "rpl_semi_sync_source_wait_point", "AFTER_SYNC", true},
        {"rpl_semi_sync_master_wait_no_slave", "rpl_semi_sync_source_wait_no_replica", "1", true},
        {NULL, "rpl_semi_sync_source_wait_for_replica_count", NULL, true},
        {"rpl_semi_sync_master_enabled", "rpl_semi_sync_source_enabled", "1", true},
};

#define RULE_COUNT (countof(rules))

/* One pass over the server. Without may_repair it only finds out whether anything is wrong. */
struct check {
	struct driver_ctx *ctx;
	const struct my_flavour *f;
	struct my_role role;
	bool is_primary, is_unflushed, may_repair, is_wrong;
	MYSQL_RES *status; /* during check_all */
};

/* The fault is recorded before the repair, so that a worker that is killed in between does not hide it. */
static int found(struct check *c, const char *text, struct err *e)
{
	char known[192];

	c->is_wrong = true;
	if (!c->may_repair || (fault_get(c->ctx, MY_FAULT_SETTING, known, sizeof known) && strcmp(known, text) == 0))
		return ERR_OK;
	driver_note(c->ctx, ERR_INVAL, "%s", text);
	return fault_set(c->ctx, MY_FAULT_SETTING, text, e);
}

static bool is_waiting(const struct check *c)
{
	return c->is_primary && c->role.sync_count > 0;
}

static const char *name_of(const struct check *c, const struct rule *rule)
{
	if (rule->is_semisync && !is_waiting(c))
		return NULL;
	if (rule->mysql != NULL && strcmp(rule->mysql, RELAY_SYNC_OPTION) == 0 && (c->is_primary || c->is_unflushed))
		return NULL;
	return c->f->is_mariadb ? rule->mariadb : rule->mysql;
}

static int check_variable(struct check *c, const struct rule *rule, const char *value, struct err *e)
{
	char count[16], text[192];
	const char *wanted = rule->value != NULL ? rule->value : count;

	snprintf(count, sizeof count, "%u", c->role.sync_count);
	if (strcmp(value, wanted) == 0)
		return ERR_OK;
	snprintf(text, sizeof text, "%s was changed to %.20s, which can lose acknowledged commits; setting it back to %s",
	         name_of(c, rule), value, wanted);
	TRY(found(c, text, e));
	if (!c->may_repair)
		return ERR_OK;
	snprintf(text, sizeof text, "SET GLOBAL %s=%s", name_of(c, rule), wanted);
	return my_query(c->ctx, text, MY_QUERY_MS, NULL, e);
}

static int check_variables(struct check *c, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	for (size_t i = 0; i < RULE_COUNT; i++)
		if (name_of(c, &rules[i]) != NULL)
			buf_printf(&sql, "%s @@global.%s AS %s", sql.len > 0 ? "," : "SELECT", name_of(c, &rules[i]),
			           name_of(c, &rules[i]));
	TRY(my_query(c->ctx, sql.data, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row == NULL)
		return err_set(e, ERR_PROTOCOL, "the server did not return its settings");
	for (size_t i = 0; i < RULE_COUNT; i++)
		if (name_of(c, &rules[i]) != NULL)
			TRY(check_variable(c, &rules[i], my_field(r, row, name_of(c, &rules[i])), e));
	return ERR_OK;
}

/* "" if the server has no such status variable. */
static const char *status_of(const struct check *c, const char *name)
{
	MYSQL_ROW row;

	mysql_data_seek(c->status, 0);
	while ((row = mysql_fetch_row(c->status)) != NULL)
		if (strcasecmp(row[0], name) == 0 && row[1] != NULL)
			return row[1];
	return "";
}

/* After a timeout the server stays asynchronous until a replica has caught up. Enabling it again makes it wait now. */
static int check_waiting(struct check *c, struct err *e)
{
	char on[160];

	if (strcmp(status_of(c, c->f->is_mariadb ? "Rpl_semi_sync_master_status" : "Rpl_semi_sync_source_status"), "ON") == 0)
		return ERR_OK;
	TRY(found(c, "the server fell back to asynchronous replication; enabling semi-synchronous replication again", e));
	if (!c->may_repair)
		return ERR_OK;
	TRY(my_query(c->ctx, c->f->semi_off, MY_STATEMENT_MS, NULL, e));
	snprintf(on, sizeof on, c->f->semi_on, c->role.sync_count);
	return my_query(c->ctx, on, MY_STATEMENT_MS, NULL, e);
}

/* The server accepts an acknowledgement from any replica that offers one. Our own (acknowledge.c) linger for a second. */
static int check_strangers(struct check *c, struct err *e)
{
	static const char members_sql[] =
	        "SELECT COUNT(*) FROM information_schema.processlist WHERE user LIKE 'mha\\_sync\\_%' OR "
	        "command = 'Binlog Dump' AND user = SUBSTRING_INDEX(USER(), '@', 1)";
	const char *clients = status_of(c, c->f->is_mariadb ? "Rpl_semi_sync_master_clients" : "Rpl_semi_sync_source_clients");
	struct my *my = my_of(c->ctx);
	long long members = 0;
	int rc = my_query_number(c->ctx, members_sql, &members, e);

	my->strangers = rc == ERR_OK && strtoll(clients, NULL, 10) > members ? my->strangers + 1 : 0;
	if (my->strangers < STRANGER_LOOKS || c->is_wrong)
		return rc;
	return found(c,
	             "a replica outside the synchronous set acknowledges commits; disable semi-synchronous replication on it",
	             e);
}

/* A replica acknowledges exactly when it is connected as a member. A stopped receiver is started again by my_attach. */
static int check_acknowledging(struct check *c, struct err *e)
{
	const char *status = status_of(c, c->f->is_mariadb ? "Rpl_semi_sync_slave_status" : "Rpl_semi_sync_replica_status");
	char user[MY_USER_SIZE], member[MY_USER_SIZE];
	long long is_enabled = 0;

	TRY(my_receiving_user(c->ctx, &c->role, user, e));
	if (user[0] == '\0')
		return ERR_OK;
	TRY(my_query_number(c->ctx, c->f->ack_is_on, &is_enabled, e));
	bool is_member = strcmp(user, my_sync_user(c->ctx->cfg->node, member)) == 0;
	if (is_member && is_enabled != 0)
		return ERR_OK;
	if (!is_member && is_enabled == 0 && strcmp(status, "ON") != 0)
		return ERR_OK;
	TRY(found(c, "semi-synchronous acknowledgement was switched on or off on this replica; setting it back", e));
	return c->may_repair ? my_stop_receiver(c->ctx, MY_STATEMENT_MS, e) : ERR_OK;
}

static int check_all(struct check *c, struct err *e)
{
	static const char status_sql[] =
	        "SHOW GLOBAL STATUS WHERE variable_name LIKE 'Rpl_semi_sync%' OR variable_name = 'Innodb_redo_log_enabled'";
	AUTO(mysql_free_result_local) MYSQL_RES *status = NULL;

	c->is_unflushed = relay_sync_is_unflushed(c->ctx);
	TRY(my_role_read(c->ctx, &c->role, e));
	TRY(my_is_primary(c->ctx, &c->is_primary, e));
	TRY(check_variables(c, e));
	TRY(my_query(c->ctx, status_sql, MY_QUERY_MS, &status, e));
	c->status = status;
	if (strcmp(status_of(c, "Innodb_redo_log_enabled"), "OFF") == 0)
		TRY(found(c, "the redo log is disabled; run ALTER INSTANCE ENABLE INNODB REDO_LOG", e));
	if (is_waiting(c)) {
		TRY(check_waiting(c, e));
		TRY(check_strangers(c, e));
	}
	if (!c->is_primary)
		TRY(check_acknowledging(c, e));
	return ERR_OK;
}

int durability_enforce(struct driver_ctx *ctx, struct err *e)
{
	struct check c = {.ctx = ctx, .f = my_of(ctx)->f, .may_repair = true};

	return check_all(&c, e);
}

/* What was committed while a setting was wrong has to reach the disk and the synchronous replicas before the fault ends. */
static int end_fault(const struct check *c, struct err *e)
{
	struct my *my = my_of(c->ctx);
	AUTO(gtid_done) struct gtid_set all = {};

	if (my->catch_up_to == 0) {
		TRY(my_query(c->ctx, "FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS", MY_STATEMENT_MS, NULL, e));
		TRY(my_executed(c->ctx, &all, e));
		TRY(binlog_flush(c->ctx->inst->data_dir, e));
		my->catch_up_to = gtid_position(&all);
	}
	if (is_waiting(c) && my->replicated < my->catch_up_to)
		return ERR_OK;
	my->catch_up_to = 0;
	return fault_clear(c->ctx, MY_FAULT_SETTING, e);
}

/* An operation changes the role first and the server afterwards, so a finding counts only under the lock. */
int durability_keep(struct driver_ctx *ctx, struct err *e)
{
	struct my *my = my_of(ctx);
	struct check c = {.ctx = ctx, .f = my->f};
	AUTO(close_local) int lock = -1;

	TRY(check_all(&c, e));
	if (!c.is_wrong)
		return fault_get(ctx, MY_FAULT_SETTING, NULL, 0) ? end_fault(&c, e) : ERR_OK;
	if (fault_get(ctx, MY_FAULT_UNLOGGED, NULL, 0)) /* lost_log_take has changed a setting */
		return ERR_OK;
	TRY(my_lock(ctx, &lock, e));
	my->catch_up_to = 0;
	return durability_enforce(ctx, e);
}

/* Not asked later: the statement blocks while a commit waits for a replica. MySQL 8.4 has renamed it. */
int durability_check_start(struct driver_ctx *ctx, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	int rc = my_query(ctx, "SHOW MASTER STATUS", MY_STATEMENT_MS, &r, e);

	if (rc == ERR_SQL)
		rc = my_query(ctx, "SHOW BINARY LOG STATUS", MY_STATEMENT_MS, &r, e);
	TRY(rc);
	MYSQL_ROW row = r != NULL ? mysql_fetch_row(r) : NULL;
	bool is_filtered =
	        row == NULL || my_field(r, row, "Binlog_Do_DB")[0] != '\0' || my_field(r, row, "Binlog_Ignore_DB")[0] != '\0';
	TRY(fault_clear(ctx, MY_FAULT_SETTING, e));
	if (!is_filtered)
		return fault_clear(ctx, MY_FAULT_LOG_FILTER, e);
	return fault_set(ctx, MY_FAULT_LOG_FILTER,
	                 "binlog_do_db or binlog_ignore_db keeps changes from the replicas; remove it from `settings`, restart "
	                 "the server and reinitialize the replicas",
	                 e);
}
