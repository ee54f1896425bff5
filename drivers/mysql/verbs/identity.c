/* A server that starts may have less than it once wrote: crash recovery truncates MariaDB's binary log, and disks are restored
 * from snapshots. Nothing on the disk shows that, so every start takes a new identity. With the old one the server would skip
 * its own transactions when the primary sends them back, and would assign their GTIDs a second time. */
#include "core/base/random.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>

#define RANDOM_IDS  15000000U /* acknowledge.c uses the highest ids */
#define HISTORY_MAX (1 << 20)

/* The number of data nodes whose names sort before this node's. */
static unsigned rank_node(const struct driver_ctx *ctx)
{
	char names[sizeof ctx->peers.names], *save = nullptr;
	unsigned rank = 0;

	STR_COPY(names, ctx->peers.names);
	for (char *name = strtok_r(names, ",", &save); name != nullptr; name = strtok_r(nullptr, ",", &save))
		if (strcmp(name, ctx->cfg->node) < 0)
			rank++;
	return rank;
}

/* UUID_SHORT() begins with the low byte of the id, followed by the second in which the server started. With the node's rank
 * there, the values fit a signed bigint, ascend across a restart, and differ between servers that start together. That leaves
 * fewer random bits, so the ids in MariaDB's GTIDs are avoided. */
static unsigned draw_server_id(const struct driver_ctx *ctx, unsigned previous)
{
	char path[MY_PATH_SIZE], key[16];
	AUTO(buf_done) struct buf history = {};
	uint32_t id;

	buf_puts(&history, "");
	(void)!file_read_tail(my_data_path(ctx, MY_BASE, path), HISTORY_MAX, &history, nullptr);
	(void)!file_read_tail(my_data_path(ctx, MY_SEED, path), HISTORY_MAX, &history, nullptr);
	do {
		random_fill(&id, sizeof id);
		id = (id % RANDOM_IDS + 1) << 8 | rank_node(ctx);
		snprintf(key, sizeof key, "-%u", id);
	} while (id == previous || strstr(history.data, key) != nullptr);
	return id;
}

int identity_renew(struct driver_ctx *ctx, struct err *e)
{
	const char *dir = ctx->inst->data_dir;
	char uuid_file[MY_PATH_SIZE];
	struct my_id id;

	snprintf(uuid_file, sizeof uuid_file, "%s/auto.cnf", dir); /* MySQL generates a UUID when this file is missing */
	TRY(my_id_read(dir, &id, e));
	id.server = draw_server_id(ctx, id.server);
	TRY(my_id_write(dir, &id, e));
	TRY(file_remove(uuid_file, e));
	return options_write(ctx, id.server, e);
}
