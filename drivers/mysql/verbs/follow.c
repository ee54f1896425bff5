/* The verbs that set and clear a replica's upstream. */
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/group_files.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <string.h>
#include <unistd.h>

#define DRAIN_LIMIT_MS 40000

/* From somebody else than before nothing may arrive any more, whether or not the new one can be reached. */
static int name_upstream(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	AUTO(close_local) int lock = -1;
	struct my_role old;

	TRY(my_lock(ctx, &lock, e));
	TRY(my_role_read(ctx, &old, e));
	struct my_role role = old;
	TRY(my_role_set_upstream(&role, order, e));
	if (strcmp(old.host, role.host) != 0 || old.port != role.port)
		TRY(my_stop_receiver(ctx, MY_STATEMENT_MS, e));
	TRY(my_role_write(ctx, &role, e));
	TRY(fault_clear(ctx, MY_FAULT_STRANDED, e));
	return fault_clear(ctx, MY_FAULT_DIVERGED, e);
}

int my_follow(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[MY_PATH_SIZE];
	struct my_role role = {0};

	TRY(my_role_set_upstream(&role, order, e));
	if (ctx->server_pid == 0 && my_check_system_id(ctx, order, nullptr) == ERR_OK && my_has_id(ctx->inst->data_dir) &&
	    !file_exists(my_data_path(ctx, GROUP_FILES_MARK, path)))
		my_refresh_group_files(ctx, &role);
	if (!my_has_started(ctx)) {
		TRY(my_start_fenced(ctx, order, NULL, e));
	} else {
		TRY(my_require_replica(ctx,
		                       "stop it, and rewind it if it has diverged, before it replicates from another server",
		                       e));
		TRY(my_check_system_id(ctx, order, e));
	}
	TRY(name_upstream(ctx, order, e));
	return my_attach(ctx, DRAIN_LIMIT_MS, e);
}

int my_detach(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct my_role role;
	AUTO(close_local) int lock = -1;

	if (!my_has_started(ctx))
		return err_set(e, ERR_REFUSED, "the server is stopped or starting, so there is no replication to stop");
	TRY(my_require_replica(ctx, "there is no replication to stop", e));
	TRY(my_lock(ctx, &lock, e));
	TRY(my_role_read(ctx, &role, e));
	role.upstream[0] = '\0';
	TRY(my_role_write(ctx, &role, e));
	/* Returns when the receiver has ended; what it was in the middle of does not count as received. */
	TRY(my_stop_receiver(ctx, order->grace_ms, e));
	return relay_sync_flush(ctx, e);
}
