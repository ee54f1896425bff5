/* The way back of a member whose data has to change: undo what the peer lacks, or take a copy of the peer. */
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/history_id.h"
#include "drivers/common/meter.h"
#include "drivers/common/node_files.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/host/swap.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/check/startable.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/replication/harmless.h"
#include "drivers/mysql/replication/history.h"
#include "drivers/mysql/replication/lost_log.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/persisted.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>

static int ask_peer(struct driver_ctx *ctx, const struct dbd_msg *order, struct gtid_set *ret, struct err *e)
{
	AUTO(mysql_close_local) MYSQL *peer = NULL;

	TRY(my_connect_peer(ctx, order->peer_node, order->peer_host, order->peer_port, &peer, e));
	return my_history(peer, my_of(ctx)->f, MY_QUERY_MS, ret, e);
}

static int peer_history(struct driver_ctx *ctx, const struct dbd_msg *order, struct gtid_set *ret, struct err *e)
{
	int rc = ask_peer(ctx, order, ret, e);

	if (rc == ERR_TIMEOUT || rc == ERR_NOMEM) /* a busy peer is no reason to replace the data here */
		rc = e->code = ERR_UNREACHABLE;
	return rc;
}

/* A script that cannot be written is no error: *ret_saved is false then, and the caller must keep the data in another way. */
static int salvage(struct driver_ctx *ctx, const struct dbd_msg *order, bool *ret_saved, struct err *e)
{
	AUTO(gtid_done) struct gtid_set theirs = {};
	struct err why = ERR_INIT;

	*ret_saved = false;
	TRY(peer_history(ctx, order, &theirs, e));
	if (my_salvage(ctx, order, &theirs, ret_saved, &why) != ERR_OK)
		log_warn(ctx->obj, "cannot extract the transactions that %s lacks: %s -> they stay in the data directory",
		         order->peer_node, why.text);
	return ERR_OK;
}

/* A database without an id is not ours and is left alone. *ret_has_data: false also for the remains of an interrupted attempt,
 * which has set aside what was there. */
static int prepare_dir(struct driver_ctx *ctx, const char *copy, bool *ret_has_data, struct err *e)
{
	const char *dir = ctx->inst->data_dir;
	char path[DRIVER_PATH_SIZE];
	bool is_half_done =
	        file_exists(driver_path(ctx, MY_REBUILDING, path)) || file_exists(driver_path(ctx, MY_CREATING, path));
	bool is_ours = is_half_done || my_has_id(dir);
	struct my_id id;

	*ret_has_data = is_ours && !is_half_done;
	if (!is_ours && my_has_database(ctx))
		return my_id_read(dir, &id, e); /* says what is missing */
	if (!my_has_id(dir))
		TRY(version_check(ctx, e));
	TRY(swap_prepare(dir, copy, is_ours, e));
	if (!is_ours && layout_require_unused(ctx, NULL) != ERR_OK)
		*ret_has_data = true; /* the logs have outlived the data disk */
	if (is_ours && !my_of(ctx)->f->is_mariadb)
		TRY(external_tables_gather(ctx, e)); /* CLONE overwrites no file */
	return *ret_has_data ? layout_check_space(ctx, e) : ERR_OK;
}

static int read_logs(struct driver_ctx *ctx, struct binlog_state *ret)
{
	TRY(my_read_base(ctx, &ret->set, NULL));
	TRY(binlog_read(ctx->inst->data_dir, ret, NULL));
	return binlog_read_relay(ctx->inst->data_dir, ret, NULL);
}

/* Whether the peer has every transaction of the stopped server, as when a replica has only fallen behind the peer's logs. */
static bool is_on_peer(struct driver_ctx *ctx, const struct dbd_msg *order)
{
	AUTO(binlog_state_done) struct binlog_state log = {};
	AUTO(gtid_done) struct gtid_set theirs = {};
	struct err e = ERR_INIT;

	if (history_id_differs(ctx->inst->data_dir, order) || !my_has_id(ctx->inst->data_dir) ||
	    my_check_system_id(ctx, order, &e) != ERR_OK)
		return false;
	if (lost_log_check_files(ctx, &e) != ERR_OK || history_is_lost(ctx, NULL, 0))
		return false;
	if (read_logs(ctx, &log) != ERR_OK)
		return false;
	return peer_history(ctx, order, &theirs, &e) == ERR_OK && gtid_is_within(&log.set, &theirs, NULL);
}

/* The whole directory is always kept: changes that were made with sql_log_bin=0 leave no trace, so no script is known to be
 * complete. */
static int set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct dbd_msg known = *order;
	bool is_saved;

	TRY(salvage(ctx, order, &is_saved, e));
	if (order->mode == DBD_REJOIN_PLAIN && !is_saved && is_on_peer(ctx, order))
		known.mode = DBD_REJOIN_REDUNDANT;
	if (my_of(ctx)->f->is_mariadb)
		TRY(external_tables_gather(ctx, e));
	return layout_set_aside(ctx, &known, e);
}

/* No copy brings these. Without options, MySQL uses the files with the default names. */
static int save_certificate(const struct driver_ctx *ctx, struct err *e)
{
	static const char *const files[][2] = {{"ssl_cert", "server-cert.pem"},
	                                       {"ssl_key", "server-key.pem"},
	                                       {"ssl_ca", "ca.pem"},
	                                       {"ssl_crl", ""}};
	char value[OPTION_VALUE_SIZE];
	AUTO(buf_done) struct buf list = {};

	for (size_t i = 0; i < countof(files); i++)
		node_files_add(ctx, options_get(ctx, files[i][0], value) ? value : files[i][1], &list);
	return node_files_save(ctx, &list, e);
}

int my_exchange(struct driver_ctx *ctx, const char *copy, const struct my_role *role, struct err *e)
{
	char marker[DRIVER_PATH_SIZE], other[DRIVER_PATH_SIZE];

	driver_path(ctx, MY_REBUILDING, marker);
	TRY(save_certificate(ctx, e));
	TRY(file_write(marker, "", 0, e));
	TRY(layout_swap(ctx, copy, e));
	TRY(node_files_restore(ctx, e));
	TRY(file_remove(marker, e));
	TRY(swap_remove_old(ctx->inst->data_dir, e));
	TRY(file_remove(driver_path(ctx, MY_CREATING, other), e));
	TRY(fault_clear(ctx, MY_FAULT_SETTING, e));
	TRY(lost_log_forget(ctx, e));
	return my_role_write(ctx, role, e);
}

/* Everything before the exchange. After a failure the copy is of no use. */
static int copy_peer(struct driver_ctx *ctx, const struct dbd_msg *order, const char *copy, bool has_data, struct err *e)
{
	meter_start(copy, NULL, 0);
	int rc = space_watch_end(my_clone(ctx, order, copy, e), e);
	meter_stop();
	TRY(rc);
	TRY(driver_require_stopped(ctx, e));
	if (has_data)
		TRY(set_aside(ctx, order, e));
	return persisted_keep(ctx, copy, e);
}

int my_rebuild(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char copy[MY_PATH_SIZE];
	struct my_role role;
	bool has_data;

	snprintf(copy, sizeof copy, "%s/" SWAP_NEW, ctx->inst->data_dir);
	TRY(driver_require_stopped(ctx, e));
	TRY(my_role_read(ctx, &role, e));
	TRY(my_role_set_upstream(&role, order, e));
	TRY(tls_fetch(ctx, e));
	TRY(prepare_dir(ctx, copy, &has_data, e));
	/* A member's server may start without some of them, and its group must regain redundancy. */
	if (!has_data && startable_check_files(ctx, false, e) != ERR_OK)
		return e->code = ERR_REFUSED;
	TRY(space_watch_begin(ctx->inst->data_dir, e));
	int rc = copy_peer(ctx, order, copy, has_data, e);
	if (rc != ERR_OK) {
		if (!my_of(ctx)->f->is_mariadb && has_data && driver_require_stopped(ctx, NULL) == ERR_OK)
			(void)!external_tables_gather(ctx, NULL); /* the old data does not start beside the copy's files */
		if (file_remove_tree(copy, true, NULL) != ERR_OK)
			return err_wrap(e, "(\"%s\" could not be removed)", copy);
		return rc;
	}
	return my_exchange(ctx, copy, &role, e);
}

/* Started as a replica that acknowledges, MariaDB truncates its log at the first transaction that the crash left uncommitted in
 * InnoDB, which often saves a copy. Acknowledged commits can be among them, so this is done only once whatever the peer lacks
 * has been set aside; the rest comes back from the peer. */
static int start_to_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, const struct my_role *role, struct err *e)
{
	static const char *const truncating[] = {"--init-rpl-role=SLAVE", "--rpl-semi-sync-slave-enabled=1", NULL};
	bool is_saved = false;

	if (my_of(ctx)->f->is_mariadb && role->sync_count > 0)
		TRY(salvage(ctx, order, &is_saved, e));
	return my_start_fenced(ctx, order, is_saved ? truncating : NULL, e);
}

static int compare_running(struct driver_ctx *ctx, const struct dbd_msg *order, const struct my_role *role,
                           const struct gtid_set *theirs, bool *ret_has_parted, struct err *e)
{
	AUTO(gtid_done) struct gtid_set own = {};

	TRY(start_to_rewind(ctx, order, role, e));
	int rc = my_own_history(ctx, &own, e);
	if (rc != ERR_OK) {
		(void)!my_stop_and_wait(ctx, NULL);
		return rc;
	}
	*ret_has_parted = !gtid_is_within(&own, theirs, NULL);
	/* MySQL's clean stop takes seconds, longer than another recovery of a server that has just started. */
	if (!*ret_has_parted && !my_of(ctx)->f->is_mariadb && role->sync_count > 0)
		return my_kill_and_wait(ctx, e);
	return my_stop_and_wait(ctx, e);
}

/* A commit that waits for a replica is in the binary log and only prepared in InnoDB. MySQL's recovery rolls it back if the log
 * lacks it. One that was committed after all keeps its GTID, which InnoDB stores too, so the comparison still finds it. */
static int revoke_waiting(struct driver_ctx *ctx, const struct dbd_msg *order, const struct gtid_set *theirs, bool *ret_is_cut,
                          struct err *e)
{
	bool is_saved;

	TRY(salvage(ctx, order, &is_saved, e));
	if (!is_saved)
		return ERR_OK;
	return binlog_revoke(ctx->inst->data_dir, theirs, ret_is_cut, e);
}

/* The server is started only if its logs cannot be read, or if crash recovery may remove what is too much. GTIDs that MySQL
 * has in no file are found before it is attached, and are in MY_BASE for the next rewind. */
static int compare(struct driver_ctx *ctx, const struct dbd_msg *order, const struct my_role *role, bool *ret_has_parted,
                   struct err *e)
{
	AUTO(binlog_state_done) struct binlog_state log = {};
	AUTO(gtid_done) struct gtid_set theirs = {};
	bool is_read = read_logs(ctx, &log) == ERR_OK;
	bool must_start = !is_read || my_of(ctx)->f->is_mariadb;

	TRY(peer_history(ctx, order, &theirs, e));
	*ret_has_parted = !is_read || !gtid_is_within(&log.set, &theirs, NULL);
	if (!*ret_has_parted)
		return ERR_OK;
	if (!must_start && role->sync_count > 0 && !driver_is_fenced(ctx->driver, ctx->inst))
		TRY(revoke_waiting(ctx, order, &theirs, &must_start, e));
	if (must_start)
		TRY(compare_running(ctx, order, role, &theirs, ret_has_parted, e));
	return ERR_OK;
}

/* GTIDs identify their transactions, because every start takes a new identity (identity.c). */
int my_compare_log(struct driver_ctx *ctx, const struct dbd_msg *order, enum log_relation *ret, struct err *e)
{
	const struct my_role no_truncation = {0};
	bool has_parted = true;

	TRY(driver_require_stopped(ctx, e));
	TRY(my_check_system_id(ctx, order, e));
	TRY(my_check_whole(ctx, e));
	TRY(tls_fetch(ctx, e));
	TRY(compare(ctx, order, &no_truncation, &has_parted, e));
	*ret = has_parted ? LOG_DIVERGED : LOG_CONTAINED;
	return ERR_OK;
}

static int forget_harmless(struct driver_ctx *ctx, const struct dbd_msg *order, bool *ret_has_parted, struct err *e)
{
	AUTO(gtid_done) struct gtid_set theirs = {};
	bool is_forgotten = false;

	TRY(peer_history(ctx, order, &theirs, e));
	TRY(harmless_forget(ctx, &theirs, &is_forgotten, e));
	if (is_forgotten) {
		STR_COPY(ctx->note, "its errant transactions changed no data and were removed from its history");
		*ret_has_parted = false;
	}
	return ERR_OK;
}

int my_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct my_role role;
	bool has_parted = true;

	TRY(driver_require_stopped(ctx, e));
	TRY(my_check_system_id(ctx, order, e));
	TRY(my_check_whole(ctx, e));
	TRY(my_role_read(ctx, &role, e));
	TRY(my_role_set_upstream(&role, order, e));
	TRY(tls_fetch(ctx, e));
	TRY(lost_log_check_files(ctx, e));
	if (fault_get(ctx, MY_FAULT_PURGED, NULL, 0) || history_is_lost(ctx, NULL, 0))
		return my_rebuild(ctx, order, e); /* replication cannot bring it up to date */
	/* This comes first, because the comparison can set the errant transactions aside. */
	if (driver_is_fenced(ctx->driver, ctx->inst))
		TRY(forget_harmless(ctx, order, &has_parted, e));
	if (has_parted)
		TRY(compare(ctx, order, &role, &has_parted, e));
	/* These servers cannot take a commit back, so a former primary that has one too many becomes a copy of the peer. */
	if (has_parted) {
		str_copy(ctx->note, sizeof ctx->note, "it had transactions that the primary lacks and was reinitialized");
		return my_rebuild(ctx, order, e);
	}
	if (order->mode == DBD_REJOIN_KEEP)
		TRY(layout_keep(ctx, order, e));
	return my_role_write(ctx, &role, e);
}
