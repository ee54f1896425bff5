#include "drivers/pgbase/log/history.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/host/file.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HISTORY_MAX_BYTES (1 << 20)

static void append(struct pg_history *h, uint32_t timeline, uint64_t end)
{
	assert(h->count >= 0 && h->count <= PG_HISTORY_MAX);
	uint64_t begin = h->count > 0 ? h->part[h->count - 1].end : 0;
	if (h->count == PG_HISTORY_MAX)
		memmove(h->part, h->part + 1, (size_t)--h->count * sizeof h->part[0]);
	h->part[h->count].timeline = timeline;
	h->part[h->count].begin = begin;
	h->part[h->count++].end = end;
}

void pg_history_fork(struct pg_history *h, uint32_t timeline, uint64_t position)
{
	if (h->count > 0)
		h->part[h->count - 1].end = position;
	append(h, timeline, UINT64_MAX);
}

/* Each line is "PARENT<tab>HIGH/LOW<tab>reason", a comment or empty. */
void pg_history_parse(const char *text, uint32_t timeline, struct pg_history *ret)
{
	ret->count = 0;
	for (; *text != '\0'; text += strcspn(text, "\n")) {
		char *rest;
		uint32_t parent = (uint32_t)strtoul(text += strspn(text, "\n"), &rest, 10);
		uint64_t high = parent != 0 ? strtoull(rest, &rest, 16) : 0;

		if (parent != 0 && *rest == '/')
			append(ret, parent, high << 32 | strtoull(rest + 1, NULL, 16));
	}
	append(ret, timeline, UINT64_MAX);
}

int pg_history_read(const struct driver_ctx *ctx, uint32_t timeline, struct pg_history *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	snprintf(path, sizeof path, "%s/pg_wal/%08X.history", ctx->inst->data_dir, timeline);
	int rc = file_read_tail(path, HISTORY_MAX_BYTES, &text, e);
	if (rc != ERR_NOTFOUND)
		TRY(rc);
	pg_history_parse(text.data != NULL ? text.data : "", timeline, ret);
	return ERR_OK;
}

int pg_history_find(const struct pg_history *h, uint32_t timeline)
{
	int i = h->count - 1;

	while (i >= 0 && h->part[i].timeline != timeline)
		i--;
	return i;
}

int pg_history_at(const struct pg_history *h, uint64_t position)
{
	int i = h->count - 1;

	while (i > 0 && position < h->part[i].begin)
		i--;
	return i;
}
