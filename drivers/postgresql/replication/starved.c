/* A server that is starting cannot be asked what it waits for, but its startup process says so in its title: "startup waiting
 * for 000000030000000000000007" when nobody has sent that file and no archive has it, "startup recovering" one otherwise. */
#include "core/base/clock.h"
#include "drivers/host/procs.h"
#include "drivers/postgresql/replication/replication.h"

#include <stdlib.h>
#include <string.h>

#define STARVED_MS 10000 /* a restore_command may need some seconds for each file */
#define LOOK_MS    500   /* looking goes through all processes */
#define TIMELINE   8     /* characters in a file's name: recovery asks for the same file of one timeline after the other */

static void look(struct driver_ctx *ctx, int64_t now_ms)
{
	struct pg *pg = pg_of(ctx);
	char name[TIMELINE + PG_WAL_NAME];
	const char *file = "";

	if (procs_find_child(ctx->server_pid, "startup waiting for ", name, sizeof name) != 0 && strlen(name) > TIMELINE)
		file = name + TIMELINE;
	if (pg->awaited.pid != ctx->server_pid || strcmp(pg->awaited.file, file) != 0) {
		pg->awaited.pid = ctx->server_pid;
		str_copy(pg->awaited.file, sizeof pg->awaited.file, file);
		pg->awaited.since_ms = now_ms;
	}
	pg->awaited.looked_ms = now_ms;
}

bool pg_is_starved(struct driver_ctx *ctx)
{
	struct pg *pg = pg_of(ctx);
	int64_t now_ms = clock_now_ms();

	if (pg->awaited.pid != ctx->server_pid || now_ms - pg->awaited.looked_ms >= LOOK_MS)
		look(ctx, now_ms);
	return pg->awaited.file[0] != '\0' && now_ms - pg->awaited.since_ms >= STARVED_MS;
}

uint64_t pg_awaited_position(struct driver_ctx *ctx, uint32_t segment_bytes)
{
	uint64_t number;

	look(ctx, clock_now_ms());
	number = strtoull(pg_of(ctx)->awaited.file, NULL, 16);
	return (number >> 32 << 32) + (number & UINT32_MAX) * segment_bytes;
}
