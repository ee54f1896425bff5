/* The files and markers that say what state a data directory is in. */
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <stdio.h>
#include <stdlib.h>

#define NUMBER_MAX 32
#define BASE_MAX   (1 << 20)

char *my_data_path(const struct driver_ctx *ctx, const char *name, char *buf)
{
	snprintf(buf, MY_PATH_SIZE, "%s/%s", ctx->inst->data_dir, name);
	return buf;
}

bool my_has_database(const struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];

	return file_exists(my_data_path(ctx, "ibdata1", path));
}

int my_set_fenced(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_update(my_data_path(ctx, MY_FENCED, path), "", NULL, e);
}

int my_check_whole(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (file_exists(driver_path(ctx, MY_REBUILDING, path)) || file_exists(driver_path(ctx, MY_CREATING, path)))
		return err_set(e, ERR_REFUSED, "%s was interrupted and left \"%s\" unusable: reinitialize this instance",
		               file_exists(driver_path(ctx, MY_CREATING, path)) ? "creating the database"
		                                                                : "a reinitialization",
		               ctx->inst->data_dir);
	if (!my_has_database(ctx))
		return err_set(e, ERR_REFUSED, "\"%s\" holds no database: create or reinitialize this instance",
		               ctx->inst->data_dir);
	return ERR_OK;
}

/* A copy knows what it has from a table; it is not in its logs. */
int my_write_base(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	TRY(my_keep(ctx, my_text(my_of(ctx)->conn, my_of(ctx)->f->executed, MY_QUERY_MS, &text, e)));
	return file_write(my_data_path(ctx, MY_BASE, path), text.data != NULL ? text.data : "", text.len, e);
}

int my_read_base(const struct driver_ctx *ctx, struct gtid_set *set, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	TRY(file_read_tail(my_data_path(ctx, MY_BASE, path), BASE_MAX, &text, e));
	if (text.data != NULL)
		TRY(gtid_parse(set, text.data, e));
	return ERR_OK;
}

bool my_is_final(const struct driver_ctx *ctx, uint64_t position)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	return file_read_tail(my_data_path(ctx, MY_FINAL, path), NUMBER_MAX, &text, NULL) == ERR_OK && text.data != NULL &&
	       strtoull(text.data, NULL, 10) == position;
}

int my_forget_final(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_remove(my_data_path(ctx, MY_FINAL, path), e);
}
