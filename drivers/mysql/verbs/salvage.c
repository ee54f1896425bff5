/* Transactions that a server has and the primary lacks are kept as an SQL script before they are discarded. Whether they still
 * apply is for the operator to decide. */
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>

/* 1 program, 2 its option, 3 script to write, 4 files, a line each. MariaDB's transactions get new GTIDs when the script is
 * applied: the primary has used their numbers, and a later number under the old server id would stand for all earlier ones. */
static const char script[] = "set -o pipefail; IFS=$'\\n'; \"$1\" --no-defaults \"$2\" $4 |"
                             " sed -E '\\,^/\\*!100001 SET @@session\\.(gtid_seq_no|gtid_domain_id|server_id)=,d' >\"$3\"";

static int write_script(struct driver_ctx *ctx, const struct dbd_msg *order, const char *option, const char *files,
                        struct err *e)
{
	AUTO(set_aside_abort) struct set_aside entry = {};
	char program[MY_PATH_SIZE], path[sizeof entry.dir + 32], what[128];
	const char *argv[] = {"/bin/bash", "-c", script, "mha-dbd", program, option, path, files, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};

	TRY(my_find_program(ctx, my_of(ctx)->f->log_reader, program, e));
	TRY(set_aside_begin(ctx, order, "transactions", 0, &entry, e));
	snprintf(path, sizeof path, "%s/transactions.sql", entry.dir);
	snprintf(what, sizeof what, "transactions that %s lacks", order->peer_node);
	TRY(tool_run(&t, NULL, e));
	return set_aside_commit(ctx, &entry, what, e);
}

int my_salvage(struct driver_ctx *ctx, const struct dbd_msg *order, const struct gtid_set *theirs, bool *ret_saved,
               struct err *e)
{
	AUTO(buf_done) struct buf files = {};
	AUTO(buf_done) struct buf option = {};
	size_t offset = 0;

	*ret_saved = false;
	TRY(binlog_rest(ctx->inst->data_dir, theirs, &files, &offset, e));
	if (offset == 0)
		return ERR_OK;
	if (my_of(ctx)->f->is_mariadb) {
		buf_printf(&option, "--start-position=%zu", offset);
	} else {
		buf_puts(&option, "--exclude-gtids=");
		gtid_format(theirs, &option);
	}
	TRY(write_script(ctx, order, option.data, files.data, e));
	*ret_saved = true;
	return ERR_OK;
}
