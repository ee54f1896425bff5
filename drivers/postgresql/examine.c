#include "drivers/common/doctor_note.h"
#include "drivers/common/file.h"
#include "drivers/postgresql/pg.h"

#include <stdio.h>
#include <string.h>

#define PID_FILE_MAX 4096
#define SOCKET_LINE  5
#define STATEMENT_MS 5000

/* A server that mha-dbd has never started has its socket elsewhere: its own file says where. */
void pg_use_own_socket(struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	struct buf text = {0};
	const char *at;
	int line;

	snprintf(path, sizeof path, "%s/postmaster.pid", ctx->inst->data_dir);
	if (ctx->server_pid != 0 && file_read_tail(path, PID_FILE_MAX, &text, NULL) == ERR_OK && text.data != NULL) {
		for (at = text.data, line = 1; at != NULL && line < SOCKET_LINE; line++)
			at = (at = strchr(at, '\n')) != NULL ? at + 1 : NULL;
		if (at != NULL && *at == '/')
			snprintf(ctx->socket_dir, sizeof ctx->socket_dir, "%.*s", (int)strcspn(at, "\n"), at);
	}
	buf_done(&text);
}

void pg_examine(struct driver_ctx *ctx, struct doctor *d)
{
	struct err e = ERR_INIT;
	PGresult *r;
	unsigned major;

	pg_use_own_socket(ctx);
	doctor_note(d, pg_check_version(ctx, &major, &e) == ERR_OK, "the programs and the data directory have the same version",
	            e.text);
	if (ctx->server_pid == 0)
		return;
	if (pg_query(ctx, "SELECT version()", STATEMENT_MS, &r, &e) != ERR_OK) {
		doctor_note(d, false, "SELECT version()", e.text);
		return;
	}
	doctor_note_rows(d, "SELECT version()", r);
	PQclear(r);
}
