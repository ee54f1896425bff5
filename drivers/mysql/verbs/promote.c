/* Becoming primary, and whom commits wait for. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/sessions.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/durability.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/history.h"
#include "drivers/mysql/replication/other_values.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/read_only.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define DRAIN_LIMIT_MS   50000
#define DRAIN_STEP_MS    500
#define DOORS_LIMIT_MS   2500
#define RECONNECT_MS     8000 /* for a replica that streams: MariaDB applies its relay log first */
#define APPLIER_LIMIT_MS 2000

static int set_members(const struct driver_ctx *ctx, struct my_role *role, const struct dbd_msg *order, struct err *e)
{
	unsigned max = my_flavour_of(ctx->inst->engine)->max_acks;
	char names[sizeof role->sync_members], *save = NULL, *name;

	str_copy(names, sizeof names, order->sync_members);
	for (name = strtok_r(names, ",", &save); name != NULL; name = strtok_r(NULL, ",", &save))
		if (!str_is_name(name))
			return err_set(e, ERR_INVAL, "invalid node name \"%s\" in the synchronous set", name);
	if (order->sync_count > max)
		return err_set(e, ERR_REFUSED, "%s can wait for %u replica, not for %u: set the group's sync count to %u",
		               ctx->inst->engine, max, order->sync_count, max);
	str_copy(role->sync_members, sizeof role->sync_members, order->sync_members);
	role->sync_count = order->sync_members[0] == '\0' ? 0 : order->sync_count > 0 ? order->sync_count : 1;
	return ERR_OK;
}

/* Members that receive already change doors before commits wait: what they have received through the other one they never
 * acknowledge. One that does not come is not waited for; commits will wait for it. */
static int let_members_in(struct driver_ctx *ctx, const struct my_role *role, struct err *e)
{
	static const char there_sql[] = "SELECT COUNT(DISTINCT user) FROM information_schema.processlist WHERE command LIKE "
	                                "'Binlog Dump%' AND user LIKE 'mha\\_sync\\_%'";
	int64_t since_ms = clock_now_ms(), limit_ms;
	long long there = 0, members = 1, streaming = 0;
	struct dbd_report seen = {0};

	assert(role->sync_count > 0);
	for (const char *at = role->sync_members; (at = strchr(at, ',')) != NULL; at++)
		members++;
	my_read_standbys(ctx, MY_QUERY_MS, &seen);
	for (unsigned i = 0; i < seen.standby_count; i++)
		streaming += text_has_item(role->sync_members, ',', seen.standbys[i].name);
	do {
		usleep(2 * MY_POLL_MS * 1000);
		TRY(my_query_number(ctx, there_sql, &there, e));
		limit_ms = there < streaming && there < role->sync_count ? RECONNECT_MS : DOORS_LIMIT_MS;
	} while (there < members && clock_now_ms() - since_ms < limit_ms);
	/* A member has received nothing while it reconnected. If it is slow to make up for that, commits wait for the rest. */
	for (unsigned i = 0; i < seen.standby_count; i++) {
		if (!text_has_item(role->sync_members, ',', seen.standbys[i].name))
			continue;
		int rc = my_wait_caught_up(ctx, seen.standbys[i].name, DOORS_LIMIT_MS, e);
		if (rc != ERR_TIMEOUT)
			TRY(rc);
	}
	return ERR_OK;
}

/* Nobody but a member can acknowledge before commits wait for it; while they wait for nobody it does not matter who would. */
static int wait_for_members(struct driver_ctx *ctx, const struct my_role *role, bool has_replicas, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char on[160], doors[128];
	long long is_on = 0;

	snprintf(on, sizeof on, f->semi_on, role->sync_count);
	snprintf(doors, sizeof doors, f->open_doors, role->sync_count);
	if (role->sync_count == 0)
		TRY(my_query(ctx, f->semi_off, MY_STATEMENT_MS, NULL, e));
	TRY(my_accounts(ctx, role, true, e));
	TRY(my_query(ctx, doors, MY_STATEMENT_MS, NULL, e));
	if (role->sync_count == 0)
		return ERR_OK;
	TRY(my_query_number(ctx, f->semi_is_on, &is_on, e));
	if (has_replicas && is_on == 0)
		TRY(let_members_in(ctx, role, e));
	return my_query(ctx, on, MY_STATEMENT_MS, NULL, e);
}

static int note_since(struct driver_ctx *ctx, struct err *e)
{
	AUTO(gtid_done) struct gtid_set all = {};

	TRY(my_own_history(ctx, &all, e));
	ctx->sync_since = gtid_position(&all);
	return ERR_OK;
}

/* The promotion's own transaction (gtid.h). Nobody can write yet and no commit waits, so it is the first of its epoch. */
static int write_mark(struct driver_ctx *ctx, uint64_t epoch, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(gtid_done) struct gtid_set all = {};
	struct my_id id;
	char sql[160];

	TRY(my_id_read(ctx->inst->data_dir, &id, e));
	TRY(my_own_history(ctx, &all, e));
	uint64_t number = gtid_mark_number(&all, id.system, epoch);
	for (size_t i = 0; gtid_timeline(&all) < number && i < 4 && f->mark[i] != NULL; i++) {
		snprintf(sql, sizeof sql, f->mark[i], id.system, (unsigned)number);
		TRY(my_query(ctx, sql, MY_STATEMENT_MS, NULL, e));
	}
	return ERR_OK;
}

/* Everything received is applied. A transaction whose end never came, because the old primary died in the middle of it, is
 * given up at once by MariaDB; MySQL waits a minute for the rest, and starts anew within seconds. */
static int stop_applier(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	int rc = my_query(ctx, f->stop, APPLIER_LIMIT_MS, NULL, e);

	if (rc != ERR_TIMEOUT)
		return rc;
	log_warn(ctx->obj,
	         "the applier is waiting for the rest of a transaction that will not arrive -> restarting the server");
	TRY(my_kill_and_wait(ctx, e));
	TRY(my_start_fenced(ctx, order, NULL, e));
	return my_query(ctx, f->stop, MY_STATEMENT_MS, NULL, e);
}

/* A dump or a report on this replica must not hold up its promotion. */
static int drain(struct driver_ctx *ctx, struct err *e)
{
	int64_t until_ms = clock_now_ms() + DRAIN_LIMIT_MS;
	int rc;

	while ((rc = my_drain(ctx, DRAIN_STEP_MS, e)) == ERR_TIMEOUT && clock_now_ms() < until_ms)
		sessions_end_readers(ctx);
	return rc == ERR_TIMEOUT ? err_set(e, rc, "the relay log was not applied within %d ms", DRAIN_LIMIT_MS) : rc;
}

/* The last statements may have been applied only now. A failover goes on, also if the log cannot be examined. */
static int check_values(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	int rc = other_values_find(ctx, e);
	char text[192];

	if (order->mode != DBD_PROMOTE_OPTIONAL)
		return ERR_OK;
	if (fault_get(ctx, MY_FAULT_OTHER_VALUES, text, sizeof text))
		return err_set(e, ERR_REFUSED, "%s", text);
	return rc;
}

static int take_over(struct driver_ctx *ctx, const struct my_role *role, const struct dbd_msg *order, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char path[MY_PATH_SIZE];
	/* Positions of the erased history and of the new one must not meet in one epoch. */
	bool is_restart = order->mode == DBD_PROMOTE_CONTINUE && ctx->promoted_epoch == order->epoch;

	assert(role->upstream[0] == '\0');
	if (is_restart)
		TRY(history_require(ctx, e));
	TRY(completeness_check_filters(ctx, e));
	TRY(completeness_require(ctx, e));
	TRY(my_stop_receiver(ctx, MY_STATEMENT_MS, e));
	TRY(errant_apply(ctx, drain, e));
	TRY(stop_applier(ctx, order, e));
	TRY(check_values(ctx, order, e));
	TRY(errant_check_log(ctx, e));
	TRY(my_query(ctx, f->forget, MY_STATEMENT_MS, NULL, e));
	TRY(my_query(ctx, f->ack_off, MY_STATEMENT_MS, NULL, e));
	/* mariadb-backup records gtid_current_pos, which would omit what was written under an earlier server id. */
	TRY(my_query(ctx, f->resume, MY_STATEMENT_MS, NULL, e));
	TRY(errant_mark(ctx, e));
	ctx->is_committed = true;
	TRY(file_remove(my_data_path(ctx, MY_FENCED, path), e));
	TRY(my_query(ctx, f->let_admin, MY_STATEMENT_MS, NULL, e));
	TRY(errant_adopt(ctx, e));
	TRY(write_mark(ctx, order->epoch, e));
	TRY(fault_clear(ctx, MY_FAULT_RESET, e));
	TRY(fault_clear(ctx, MY_FAULT_UNLOGGED, e));
	TRY(other_values_adopt(ctx, e));
	TRY(relay_sync_promote(ctx, e));
	TRY(read_only_end(ctx, e));
	memory_tables_truncate(ctx);
	TRY(wait_for_members(ctx, role, false, e));
	TRY(my_query(ctx, f->unfence, MY_STATEMENT_MS, NULL, e));
	return my_mark_promoted(ctx, e);
}

/* A restart needs nothing special: a server never reuses a GTID after a start (identity.c). */
int my_promote(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct my_role role;
	bool is_primary;
	AUTO(close_local) int lock = -1;

	if (my_has_started(ctx))
		TRY(my_check_system_id(ctx, order, e));
	else
		TRY(my_start_fenced(ctx, order, NULL, e));
	TRY(my_is_primary(ctx, &is_primary, e));
	TRY(my_lock(ctx, &lock, e));
	TRY(my_role_read(ctx, &role, e));
	TRY(set_members(ctx, &role, order, e));
	role.upstream[0] = '\0';
	TRY(my_role_write(ctx, &role, e));
	if (is_primary)
		TRY(wait_for_members(ctx, &role, true, e));
	else
		TRY(take_over(ctx, &role, order, e));
	return note_since(ctx, e);
}

int my_sync_set(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct my_role role;
	bool is_primary;
	AUTO(close_local) int lock = -1;

	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped: synchronous replicas are set when it is promoted");
	TRY(my_is_primary(ctx, &is_primary, e));
	if (!is_primary)
		return err_set(e, ERR_REFUSED, "the server is a replica: synchronous replicas are set when it is promoted");
	TRY(my_lock(ctx, &lock, e));
	TRY(my_role_read(ctx, &role, e));
	/* The agent repeats this order when it sees that commits do not wait. That must not repair the setting unnoticed. */
	if (order->sync_members[0] != '\0')
		TRY(durability_enforce(ctx, e));
	TRY(set_members(ctx, &role, order, e));
	TRY(my_role_write(ctx, &role, e));
	TRY(wait_for_members(ctx, &role, true, e));
	return note_since(ctx, e);
}

/* What makes a stop long is the buffer pool's dirty pages. */
int my_checkpoint(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	(void)order;
	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped");
	if (layout_free_bytes(ctx) < LAYOUT_EXHAUSTED_BYTES)
		return ERR_OK; /* the flush could wait for space */
	return my_query(ctx, "FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS", MY_STATEMENT_MS, NULL, e);
}
