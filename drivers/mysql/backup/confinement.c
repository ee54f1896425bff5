#include "drivers/mysql/backup/confinement.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/server/connect.h"

#include <stdlib.h>
#include <string.h>

/* The files that a server opens in its data directory, its directories, and their entries. */
#define SERVER_FILES "{ib*,#ib*,undo*,*.ibd,*.ibu,aria_log*,binlog.*,relay.*,tc.log,ddl_recovery*,*/,*/*}"

#define LINKED_INNODB_ADVICE                                                                                                   \
	"MySQL cannot copy an InnoDB table with a linked file: stop the server, and replace the link with the file"

int confinement_check_system_files(const char *value, struct err *e)
{
	const char *slash = strchr(value, '/');

	while (slash != NULL && slash - value >= 2 && strncmp(slash - 2, ";./", strlen(";./")) == 0)
		slash = strchr(slash + 1, '/');
	if (slash == NULL)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               SYSTEM_FILES_OPTION " names a file in another directory (%.100s): move that file into the data "
	                                   "directory, and change the setting",
	               value);
}

void confinement_flatten_system_files(json_t *settings)
{
	AUTO(free_local) char *files = mem_strdup(object_text(settings, SYSTEM_FILES_OPTION));
	char *save = NULL;
	AUTO(buf_done) struct buf flat = {};

	for (char *file = strtok_r(files, ";", &save); file != NULL; file = strtok_r(NULL, ";", &save))
		buf_printf(&flat, "%s%s", flat.len > 0 ? ";" : "", basename(file));
	if (flat.len > 0)
		json_object_set_new(settings, SYSTEM_FILES_OPTION, json_string(flat.data));
}

/* Both programs copy what other links lead to. MySQL's CLONE refuses a tablespace outside by itself. */
int confinement_check_source(struct driver_ctx *ctx, struct err *e)
{
	bool is_mariadb = my_of(ctx)->f->is_mariadb;
	AUTO(buf_done) struct buf files = {};

	TRY(my_query_text(ctx, "SELECT @@global." SYSTEM_FILES_OPTION, BACKUP_SQL_MS, &files, e));
	if (files.len > 0)
		TRY(confinement_check_system_files(files.data, e));
	int rc = backup_each_match(ctx->inst->data_dir, is_mariadb ? "*/*.MA[DI]" : "*/*.ibd", backup_refuse_link, NULL, e);
	if (rc == ERR_REFUSED)
		return err_wrap(e, "%s", is_mariadb ? LINKED_ARIA_ADVICE : LINKED_INNODB_ADVICE);
	return rc;
}

static int refuse_link_file(const char *, const char *name, const void *, struct err *e)
{
	return err_set(e, ERR_REFUSED, "it has a table with a DATA DIRECTORY (%s)", name);
}

int confinement_check_copy(const char *dir, struct err *e)
{
	TRY(backup_each_match(dir, SERVER_FILES, backup_refuse_link, NULL, e));
	return backup_each_match(dir, "*/*.isl", refuse_link_file, NULL, e);
}
