#include "store/db/writer_log.h"

#include "store/dq/names.h"

#include <stdlib.h>
#include <string.h>

#define CUT_EVERY_COMMITS 256
#define KEEP_ROWS         "20000"

void writer_text_add_params(struct writer_text *t, const struct dq_value *params, size_t count)
{
	if (count == 0)
		return;
	if (t->param_count + count > t->param_cap) {
		t->param_cap = 2 * (t->param_count + count);
		t->params = mem_resize(t->params, t->param_cap * sizeof(*t->params));
	}
	memcpy(t->params + t->param_count, params, count * sizeof(*params));
	t->param_count += count;
}

void writer_text_done(struct writer_text *t)
{
	buf_done(&t->sql);
	free(t->params);
	t->params = NULL;
	t->param_count = t->param_cap = 0;
}

void writer_log_put(struct writer_log *log, struct writer_text *t, uint64_t revision, const char *tables)
{
	struct dq_value row[2] = {{.type = DQ_INTEGER, .u.i = (int64_t)revision}, {.type = DQ_TEXT}};
	const char *name;

	buf_puts(&t->sql, "INSERT INTO mha_change VALUES ");
	for (name = names_first(tables); name != NULL; name = names_next(name)) {
		row[1].u.s.data = name;
		row[1].u.s.len = strlen(name);
		buf_puts(&t->sql, name == tables ? "(?,?)" : ",(?,?)");
		writer_text_add_params(t, row, 2);
	}
	buf_puts(&t->sql, ";");
	if (++log->commits < CUT_EVERY_COMMITS)
		return;
	log->commits = 0;
	buf_puts(&t->sql, "DELETE FROM mha_change WHERE revision <"
	                  " (SELECT revision FROM mha_change ORDER BY revision DESC LIMIT 1 OFFSET " KEEP_ROWS ");");
}

bool writer_log_will_cut(const struct writer_log *log)
{
	return log->commits + 1 >= CUT_EVERY_COMMITS;
}
