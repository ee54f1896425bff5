#include "core/leader/stored_marks.h"

#include "core/base/clock.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS  1000
#define COMMIT_MS 3000

static struct {
	int64_t sent_ms;
	bool is_busy;
} stored_marks;

void stored_marks_write(struct buf *sql, const struct config *config, const char *group, const struct mark *marks)
{
	struct buf value = {0};

	buf_puts(&value, "");
	for (unsigned i = 0; i < config->nodes_count; i++)
		if (marks[i].high.position != 0 || marks[i].rolled_back_ms != 0)
			buf_printf(&value, "%s %" PRIu32 " %" PRIu64 " %d %" PRId64 ";", config->nodes[i].name,
			           marks[i].high.timeline, marks[i].high.position, marks[i].is_rolled_back,
			           marks[i].rolled_back_ms);
	policy_put(sql, policy_name(group, NULL, "marks"), "%s", value.data);
	buf_done(&value);
}

void stored_marks_read(const struct config *config, const char *value, struct mark *ret)
{
	char *copy = mem_strdup(value), *rest = copy, *entry;

	while ((entry = strsep(&rest, ";")) != NULL) {
		int node = codec_node(config, strsep(&entry, " "));

		if (node == NODE_NONE || entry == NULL)
			continue;
		ret[node].high.timeline = (uint32_t)strtoul(entry, &entry, 10);
		ret[node].high.position = strtoull(entry, &entry, 10);
		ret[node].is_rolled_back = strtol(entry, &entry, 10) != 0;
		ret[node].rolled_back_ms = strtoll(entry, &entry, 10);
	}
	free(copy);
}

static void committed(void *arg, const struct store_answer *got)
{
	(void)arg;
	stored_marks.is_busy = false;
	if (got->outcome != STORE_DONE && leader_view() != NULL)
		ctl_marks_failed(leader_view());
}

void stored_marks_tick(void)
{
	const struct group_record *g;
	struct buf sql = {0};

	if (leader_view() == NULL || stored_marks.is_busy || clock_now_ms() - stored_marks.sent_ms < EVERY_MS)
		return;
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++) {
		const struct mark *marks = ctl_take_marks(leader_view(), i);

		if (marks == NULL)
			continue;
		if (sql.len == 0)
			txn_begin(&sql);
		stored_marks_write(&sql, this_node->config, g->name, marks);
	}
	if (sql.len == 0)
		return;
	stored_marks.is_busy = true;
	stored_marks.sent_ms = clock_now_ms();

	txn_commit(&sql, COMMIT_MS, committed, NULL);
}
