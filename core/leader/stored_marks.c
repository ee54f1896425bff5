#include "core/leader/stored_marks.h"

#include "core/base/clock.h"
#include "core/run/control.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS  1000
#define COMMIT_MS 3000

void stored_marks_write(struct buf *sql, const struct config *config, const char *group, const struct mark *marks)
{
	struct buf value = {0};

	buf_puts(&value, "");
	for (unsigned i = 0; i < config->nodes_count; i++)
		if (marks[i].high.position != 0 || marks[i].rolled_back_ms != 0)
			buf_printf(&value, "%s %" PRIu32 " %" PRIu64 " %d %" PRId64 ";", config->nodes[i].name,
			           marks[i].high.timeline, marks[i].high.position, marks[i].is_rolled_back,
			           marks[i].rolled_back_ms);
	buf_puts(sql, "INSERT OR REPLACE INTO policy (name, value) VALUES ('group:' || ");
	persist_quote(sql, group);
	buf_puts(sql, " || ':marks', ");
	persist_quote(sql, value.data);
	buf_puts(sql, ");");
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

static void committed(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct control *c = arg;

	(void)res;
	(void)sqlstate;
	(void)message;
	c->stored_marks.is_busy = false;
	if (outcome != STORE_DONE && c->ctl != NULL)
		ctl_marks_failed(c->ctl);
}

void stored_marks_tick(struct control *c)
{
	struct stored_marks *s = &c->stored_marks;
	const struct group_record *g;
	struct buf sql = {0};

	if (c->ctl == NULL || s->is_busy || clock_now_ms() - s->sent_ms < EVERY_MS)
		return;
	for (size_t i = 0; (g = ctl_group(c->ctl, i)) != NULL; i++) {
		const struct mark *marks = ctl_take_marks(c->ctl, i);

		if (marks == NULL)
			continue;
		if (sql.len == 0)
			persist_guard(&sql, c->generation);
		stored_marks_write(&sql, c->config, g->name, marks);
	}
	if (sql.len == 0)
		return;
	s->is_busy = true;
	s->sent_ms = clock_now_ms();
	buf_puts(&sql, "SELECT 1");
	store_session_query(c->store, sql.data, COMMIT_MS, committed, c);
	buf_done(&sql);
}
