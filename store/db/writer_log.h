/* The change log: which tables each commit changed, in the table mha_change(revision, table_name) of the database itself and in
 * the same transaction as the change. It costs a page per commit, so it is kept only while somebody watches (docs/watch.md).
 *
 * The table is the switch: without rows (or without the table) nothing is logged, which a new leader learns before its first
 * commit. With rows, the lowest revision tells from where on it is complete: the row of what started it, or the oldest that was
 * left when the rest was cut off.
 * Inside writer. */
#ifndef STORE_WRITER_LOG_H
#define STORE_WRITER_LOG_H

#include "core/base/str.h"
#include "store/dq/dq.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WRITER_LOG_TABLE "mha_change"
#define WRITER_LOG_CREATE                                                                                                      \
	"CREATE TABLE IF NOT EXISTS mha_change (revision INTEGER NOT NULL, table_name TEXT NOT NULL,"                          \
	" PRIMARY KEY (revision, table_name)) STRICT, WITHOUT ROWID"
#define WRITER_LOG_EMPTY "DELETE FROM mha_change"
#define WRITER_LOG_LEARN "SELECT revision FROM mha_change LIMIT 1" /* "no such table" is an answer, too */

enum writer_log_state { WRITER_LOG_UNKNOWN, WRITER_LOG_OFF, WRITER_LOG_ON };

struct writer_log {
	enum writer_log_state state;
	unsigned commits; /* since the last cut */
};

/* Text and parameters of one or more statements. */
struct writer_text {
	struct buf sql;
	struct dq_value *params;
	size_t param_count, param_cap;
};
void writer_text_add_params(struct writer_text *t, const struct dq_value *params, size_t count);
void writer_text_done(struct writer_text *t);

/* Append "INSERT INTO mha_change ...;" for these tables (borrowed until t is sent), and now and then what cuts off the oldest
 * rows. */
void writer_log_put(struct writer_log *log, struct writer_text *t, uint64_t revision, const char *tables);
bool writer_log_will_cut(const struct writer_log *log); /* in the next writer_log_put */

#endif
