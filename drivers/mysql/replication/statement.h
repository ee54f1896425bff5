/* Reads a logged statement token by token. */
#ifndef DRIVERS_MYSQL_REPLICATION_STATEMENT_H
#define DRIVERS_MYSQL_REPLICATION_STATEMENT_H

#include "drivers/mysql/log/binlog_file.h"
#include "drivers/mysql/server/state.h"

#define STATEMENT_UTF8 33 /* a collation's id */

/* A copy shares the text, and can read ahead. */
struct statement {
	struct buf text;
	const char *token, *at, *end; /* the current token ends at `at` */
	const char *database;
	unsigned collation;
	bool is_mariadb, has_escapes;
	bool has_failed; /* on the primary, after it had changed something */
	bool lacks_xid;  /* certainly. MariaDB logs one, for crash recovery, with DDL that has changed a table. */
};

/* The query event at the offset `at`, before its first token. Any server's connection serves to uncompress it. Free
 * *ret with statement_done, also after a failure. */
[[nodiscard]] int statement_read(MYSQL *conn, const struct binlog_file *f, size_t at, struct statement *ret, struct err *e);

/* Move to the next token. False: there is none. */
bool statement_next(struct statement *s);
/* Whether the current token is this unquoted word. statement_take then moves on. */
bool statement_is(const struct statement *s, const char *word);
bool statement_take(struct statement *s, const char *word);

/* Not for a copy, which shares the text. */
static inline void statement_done(struct statement *s)
{
	buf_done(&s->text);
}

#endif
