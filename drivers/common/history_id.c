#include "drivers/common/history_id.h"

#include "core/base/try.h"
#include "drivers/common/auth.h"
#include "drivers/host/file.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_SIZE 24

int history_id_read(const char *dir, uint64_t *ret, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	snprintf(path, sizeof path, "%s/" HISTORY_ID_FILE, dir);
	int rc = file_read_tail(path, TEXT_SIZE, &text, e);
	*ret = text.data != NULL ? strtoull(text.data, NULL, 10) : 0;
	if (*ret > INT64_MAX)
		*ret = 0;
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

bool history_id_differs(const char *dir, const struct dbd_msg *order)
{
	uint64_t id;

	if (order->history == 0)
		return false;
	return history_id_read(dir, &id, NULL) != ERR_OK || (id != 0 && id != order->history);
}

int history_id_write(const struct driver_ctx *ctx, uint64_t id, struct err *e)
{
	char path[PATH_MAX], text[TEXT_SIZE];
	uint64_t old;

	if (id == 0 || (history_id_read(ctx->inst->data_dir, &old, NULL) == ERR_OK && old == id))
		return ERR_OK;
	snprintf(path, sizeof path, "%s/" HISTORY_ID_FILE, ctx->inst->data_dir);
	snprintf(text, sizeof text, "%" PRIu64 "\n", id);
	return file_write(path, text, strlen(text), e);
}

int history_id_admit(struct driver_ctx *ctx, const struct dbd_msg *order, bool was_promoted, struct err *e)
{
	enum log_relation relation = LOG_UNKNOWN;
	uint64_t id;

	if (order->history == 0 || ctx->server_pid != 0)
		return ERR_OK;
	TRY(history_id_read(ctx->inst->data_dir, &id, e));
	bool has_id = id == order->history;

	/* A replica that is no longer fenced may have been started by hand and written to. */
	if (has_id && (was_promoted || driver_is_fenced(ctx->driver, ctx->inst)))
		return ERR_OK;
	if (ctx->driver->compare_log != NULL) {
		auth_wait(ctx);
		int rc = ctx->driver->compare_log(ctx, order, &relation, e);

		/* With the group's id it starts even if there is no primary to ask, because a failover may need it. */
		if (rc != ERR_OK)
			return has_id ? ERR_OK : rc;
	}
	if (relation == LOG_CONTAINED || (relation == LOG_UNKNOWN && (id == 0 || has_id)))
		return history_id_write(ctx, order->history, e);
	TRY(history_id_write(ctx, DBD_HISTORY_DIVERGED, e));
	return err_set(e, ERR_REFUSED, "its data has another history than node \"%s\": it will be set aside and reinitialized",
	               order->peer_node);
}
