/* A standby that begins to follow a new primary receives the file in which the new timeline begins once more, from its start,
 * beside the old timeline's. Until it has come to the fork again, the newer file holds nothing that the older one lacks, and
 * yet PostgreSQL reads the newer: promoted in that moment it panics, restarted without an upstream it waits for the rest for
 * ever. So such a half file is removed before the server has to do without its upstream. */
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/postgresql/log/log.h"

#include <assert.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAGE         8192
#define FORKS_MAX    64
#define HISTORY_TAIL 2000

/* A timeline and where the next one left it. */
struct fork {
	uint32_t timeline;
	uint64_t end;
};

struct wal {
	char dir[DRIVER_PATH_SIZE];
	uint64_t size; /* of a file */
	int count;
	struct fork forks[FORKS_MAX]; /* oldest first; the last one is the newest timeline, which has no end */
};

static void read_dir(struct wal *w, uint32_t *ret_newest)
{
	AUTO(closedir_local) DIR *d = file_open_dir(w->dir);
	const struct dirent *entry;
	struct stat st;

	*ret_newest = 0;
	w->size = 0;
	while (d != NULL && (entry = file_next_entry(d)) != NULL) {
		uint32_t t = (uint32_t)strtoul(entry->d_name, NULL, 16);

		if (strlen(entry->d_name) == 24 && w->size == 0 && fstatat(dirfd(d), entry->d_name, &st, 0) == 0)
			w->size = (uint64_t)st.st_size;
		else if (strlen(entry->d_name) == 16 && strcmp(entry->d_name + 8, ".history") == 0 && t > *ret_newest)
			*ret_newest = t;
	}
}

/* The forks before the newest timeline; of a long history its end will do. */
static void read_wal(const struct driver_ctx *ctx, struct wal *w)
{
	char path[DRIVER_PATH_SIZE + 32], *rest;
	AUTO(buf_done) struct buf text = {};
	unsigned high, low;
	uint32_t newest;

	w->count = 0;
	snprintf(w->dir, sizeof w->dir, "%s/pg_wal", ctx->inst->data_dir);
	read_dir(w, &newest);
	snprintf(path, sizeof path, "%s/%08X.history", w->dir, newest);
	if (w->size < PAGE || file_read_tail(path, HISTORY_TAIL, &text, NULL) != ERR_OK || text.data == NULL)
		return;
	char *line = text.len == HISTORY_TAIL ? strchr(text.data, '\n') : text.data;
	for (line = line != NULL ? strtok_r(line, "\n", &rest) : NULL; line != NULL; line = strtok_r(NULL, "\n", &rest))
		if (w->count < FORKS_MAX - 1 && sscanf(line, "%u\t%X/%X", &w->forks[w->count].timeline, &high, &low) == 3)
			w->forks[w->count++].end = (uint64_t)high << 32 | low;
	w->forks[w->count++] = (struct fork){newest, UINT64_MAX};
}

static const char *file_of(const struct wal *w, uint32_t timeline, uint64_t at, char *buf)
{
	uint64_t number = at / w->size, per_id = ((uint64_t)1 << 32) / w->size;

	snprintf(buf, DRIVER_PATH_SIZE + 32, "%s/%08X%08X%08X", w->dir, timeline, (uint32_t)(number / per_id),
	         (uint32_t)(number % per_id));
	return buf;
}

/* Up to where the timeline's file that holds `at` was written, in whole pages; 0: there is no such file. */
static uint64_t written_until(const struct wal *w, uint32_t timeline, uint64_t at)
{
	struct {
		uint16_t magic, info;
		uint32_t timeline;
		uint64_t address;
	} page;
	char path[DRIVER_PATH_SIZE + 32];
	uint64_t start = at - at % w->size, offset = 0;
	AUTO(close_local) int fd = open(file_of(w, timeline, at, path), O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return 0;
	while (offset < w->size && pread(fd, &page, sizeof page, (off_t)offset) == sizeof page && page.magic != 0 &&
	       page.address == start + offset)
		offset += PAGE;
	return start + offset;
}

static uint64_t page_after(uint64_t at)
{
	return (at + PAGE - 1) / PAGE * PAGE;
}

/* The most that an older timeline than number i has of the file. One that went on after the fork is no replacement. */
static uint64_t best_before(const struct wal *w, int i, uint64_t at)
{
	uint64_t best = 0;

	while (--i >= 0) {
		uint64_t until = written_until(w, w->forks[i].timeline, at);

		if (until > best && until <= page_after(w->forks[i].end))
			best = until;
	}
	return best;
}

/* Number i of the timelines begins in the file that holds `at`, and what there is of its file lies before the fork, where an
 * older one has more. */
static bool is_half(const struct wal *w, int i, uint64_t at)
{
	assert(i > 0 && i < w->count);
	uint64_t until = written_until(w, w->forks[i].timeline, at);
	return until != 0 && until < page_after(w->forks[i - 1].end) && until < best_before(w, i, at);
}

bool pg_has_half_wal(const struct driver_ctx *ctx)
{
	struct wal w;

	read_wal(ctx, &w);
	return w.count > 1 && is_half(&w, w.count - 1, w.forks[w.count - 2].end);
}

int pg_drop_half_wal(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE + 32];
	struct wal w;

	read_wal(ctx, &w);
	if (w.count < 2)
		return ERR_OK;
	uint64_t at = w.forks[w.count - 2].end;
	/* Several forks in a row may lie in one file. */
	for (int i = w.count - 1; i > 0 && w.forks[i - 1].end / w.size == at / w.size && is_half(&w, i, at); i--) {
		file_of(&w, w.forks[i].timeline, at, path);
		log_info(ctx->obj, "%s was only partly received and timeline %u has more of it -> removing it",
		         path + strlen(w.dir) + 1, w.forks[i - 1].timeline);
		TRY(file_remove(path, e));
	}
	return ERR_OK;
}
