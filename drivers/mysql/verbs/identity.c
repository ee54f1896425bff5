/* A server that starts may have less than it once wrote: crash recovery truncates MariaDB's binary log, and disks are restored
 * from snapshots. Nothing on the disk shows that, so every start takes a new identity. With the old one the server would skip
 * its own transactions when the primary sends them back, and would assign their GTIDs a second time. */
#include "drivers/host/file.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>

int identity_renew(struct driver_ctx *ctx, struct err *e)
{
	const char *dir = ctx->inst->data_dir;
	char uuid_file[MY_PATH_SIZE];
	struct my_id id;
	int rc;

	snprintf(uuid_file, sizeof uuid_file, "%s/auto.cnf", dir); /* MySQL generates a UUID when this file is missing */
	if ((rc = my_id_read(dir, &id, e)) != ERR_OK || (rc = my_id_write(dir, id.system, e)) != ERR_OK ||
	    (rc = my_id_read(dir, &id, e)) != ERR_OK || (rc = file_remove(uuid_file, e)) != ERR_OK)
		return rc;
	return options_write(ctx, id.server, e);
}
