/* SHOW mha.stats: one row of one JSON object, for the control process' metrics. */
#include "store/admin/admin_internal.h"
#include "store/dq/stats.h"
#include "store/shim/size_limit.h"

#include "core/os/open_files.h"
#include "core/base/str.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* raft keeps its term in the newer of two small files: format, version, term, vote, 64 bits each. 0: none yet. */
static uint64_t read_term(const char *dir)
{
	uint64_t newest = 0, term = 0, words[4];
	char path[PATH_MAX + 32];
	int i, fd;

	for (i = 1; i <= 2; i++) {
		snprintf(path, sizeof path, "%s/metadata%d", dir, i);
		fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			continue;
		if (read(fd, words, sizeof words) == (ssize_t)sizeof words && words[0] == 1 && words[1] > newest) {
			newest = words[1];
			term = words[2];
		}
		close(fd);
	}
	return term;
}

static uint64_t sum_files(const char *dir)
{
	DIR *d = opendir(dir);
	const struct dirent *entry;
	uint64_t bytes = 0;
	struct stat st;

	while (d != NULL && (entry = readdir(d)) != NULL)
		if (fstatat(dirfd(d), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode))
			bytes += (uint64_t)st.st_blocks * 512;
	if (d != NULL)
		closedir(d);
	return bytes;
}

void admin_show_stats(struct call *call)
{
	static const char *const columns[] = {"stats"};
	char dir[PATH_MAX - 16];
	struct buf b = {0};
	uint64_t bytes;
	unsigned i;

	snprintf(dir, sizeof dir, "%s/store/raft", call->admin->config->state_dir);
	bytes = sum_files(dir);
	buf_printf(&b,
	           "{\"term\":%" PRIu64 ",\"disk_bytes\":%" PRIu64 ",\"open_files\":%u,\"clients\":%u,\"writes\":%" PRIu64
	           ",\"commits\":%" PRIu64 ",\"commit_us\":%" PRIu64 ",\"waits\":%" PRIu64 ",\"wait_us\":%" PRIu64
	           ",\"revision\":%" PRIu64 ",\"bounds_us\":[",
	           read_term(dir), bytes, open_files(getpid()), stats.clients, stats.writes, stats.commits, stats.commit_us,
	           stats.waits, stats.wait_us, call->admin->revision);
	for (i = 0; i < STATS_BUCKETS; i++)
		buf_printf(&b, "%s%" PRIu32, i > 0 ? "," : "", stats_bounds_us[i]);
	buf_puts(&b, "],\"buckets\":[");
	for (i = 0; i <= STATS_BUCKETS; i++)
		buf_printf(&b, "%s%" PRIu64, i > 0 ? "," : "", stats.buckets[i]);
	buf_printf(&b, "],\"database_bytes\":%" PRIu64 ",\"database_limit_bytes\":%d}",
	           node_status(call->admin->node).config_bytes, SIZE_LIMIT_DATABASE_MB << 20);
	call_finish_row(call, columns, (const char *const[]){b.data}, 1);
	buf_done(&b);
}
