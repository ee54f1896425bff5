/* The WAL receiver exits when it fails, and only the server's log says why. The wording is used for display only. */
#include "drivers/pgbase/replication/receiver.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/replication/login.h"
#include "drivers/pgbase/server/server.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define LOG_TAIL 2048

static const char *find_last_error(const char *log)
{
	static const char *const errors[] = {"could not connect to the primary server", "could not start WAL streaming",
	                                     "could not receive data from WAL stream", "highest timeline ",
	                                     "database system identifier differs"};
	const char *last = NULL;

	for (size_t i = 0; i < countof(errors); i++)
		for (const char *at = last != NULL ? last : log; (at = strstr(at, errors[i])) != NULL; at++)
			last = at;
	return last;
}

void pg_receiver_report(struct driver_ctx *ctx, const struct dbd_report *r)
{
	char path[DRIVER_PATH_SIZE];
	const char *error = NULL;
	AUTO(buf_done) struct buf log = {};

	if (r->is_receiving || r->upstream[0] == '\0')
		return;
	pg_login_report(ctx, r);
	if (ctx->replica.is_login_refused)
		return;
	if (file_read_tail(pg_server_log_path(ctx, path), LOG_TAIL, &log, NULL) == ERR_OK && log.data != NULL)
		error = find_last_error(log.data);
	if (error != NULL)
		snprintf(ctx->replica.receiver_error, sizeof ctx->replica.receiver_error, "%.*s", (int)strcspn(error, "\n"),
		         error);
}
