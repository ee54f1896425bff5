#include "drivers/mysql/backup/backup.h"

#include "core/base/try.h"
#include "drivers/mysql/backup/base_copy.h"
#include "drivers/mysql/backup/batch.h"
#include "drivers/mysql/backup/kept.h"
#include "drivers/mysql/backup/pages.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/group_files.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/persisted.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

static bool contains(const char *whole, const char *part)
{
	AUTO(gtid_done) struct gtid_set all = {};
	AUTO(gtid_done) struct gtid_set some = {};

	if (gtid_parse(&all, whole, NULL) != ERR_OK)
		return false;
	return gtid_parse(&some, part, NULL) == ERR_OK && gtid_is_within(&some, &all, NULL);
}

/* MySQL's base backup needs the client program. */
static int admit(struct driver_ctx *ctx, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char program[MY_PATH_SIZE];

	if (!f->is_mariadb && my_find_program(ctx, f->engine, program, e) != ERR_OK)
		return e->code = ERR_REFUSED;
	return ERR_OK;
}

static int recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	return r->kept != NULL ? my_kept_recover(ctx, r, e) : my_recover(ctx, r, e);
}

/* The series, such as 1011 for 10.11. */
static unsigned data_version(struct driver_ctx *ctx)
{
	if (my_connect(ctx, BACKUP_SQL_MS, NULL) != ERR_OK)
		return 0;
	return (unsigned)(mysql_get_server_version(my_of(ctx)->conn) / 100);
}

/* A recovery upgrades the data of an older series. */
static int check_programs(struct driver_ctx *ctx, unsigned series, struct err *e)
{
	char program[MY_PATH_SIZE];
	unsigned long installed;

	TRY(version_read(ctx, &installed, e));
	if (installed / 100 < series)
		return err_set(e, ERR_REFUSED, "the backup needs %s %u.%u, but %lu.%lu is installed", ctx->inst->engine,
		               series / 100, series % 100, installed / 10000, installed / 100 % 100);
	if (my_of(ctx)->f->is_mariadb)
		TRY(my_find_program(ctx, "mariadb-backup", program, e));
	return ERR_OK;
}

static int list_places(struct driver_ctx *ctx, const char *copy, struct buf *places, struct err *e)
{
	(void)copy; /* all its tables are inside */
	layout_list_places(ctx, places);
	return external_tables_list_places(ctx, places, e);
}

static int set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	if (order == NULL)
		return layout_check_space(ctx, e);
	TRY(external_tables_gather(ctx, e));
	return layout_set_aside(ctx, order, e);
}

static int install(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	struct my_id id;

	my_draw_id(ctx, &id);
	TRY(my_id_write(copy, &id, e));
	TRY(persisted_keep(ctx, copy, e));
	TRY(group_files_add_missing(ctx->inst->data_dir, copy, e)); /* a backup of release 0.5.0 has none */
	return my_exchange(ctx, copy, &(struct my_role){0}, e);
}

const struct backup_steps my_backup_steps = {
        .contains = contains,
        .admit = admit,
        .hold_logs = held_logs_keep,
        .release_logs = held_logs_release,
        .close_log = batch_find_end,
        .list_logs = batch_list,
        .last_logs = batch_list_last,
        .begin_base = my_begin_base,
        .end_base = my_end_base,
        .recover = recover,
        .check_stream = pages_check_stream,
        .data_version = data_version,
        .check_programs = check_programs,
        .isolate_clone = events_mark_clone,
        .list_places = list_places,
        .set_aside = set_aside,
        .read_kept = my_kept_read,
        .table_files = "@(*.ibd|*.M[AY][DI]|ibdata*)",
        .visit_outside = layout_visit_outside,
        .install = install,
};
