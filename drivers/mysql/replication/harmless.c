#include "drivers/mysql/replication/harmless.h"

#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/log/binlog_file.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/server/server.h"

#include <strings.h>

static bool begins_with(const struct binlog_statement *s, const char *word)
{
	return s->text_len > strlen(word) && strncasecmp((const char *)s->text, word, strlen(word)) == 0;
}

/* A transaction that changes rows ends with its commit instead. */
static bool is_harmless(const struct binlog_file *f, const struct binlog_transaction *t)
{
	const unsigned char *event = f->data + t->last;
	struct binlog_statement s;

	if (t->follows_incident || event[4] != EVENT_QUERY || !binlog_parse_query(event, t->end - t->last, &s))
		return false;
	return begins_with(&s, "FLUSH ") || begins_with(&s, "ANALYZE TABLE");
}

/* ERR_REFUSED: the file has another transaction that `known` lacks. Adds the harmless ones to `known`. */
static int scan_file(const char *path, struct gtid_set *known, struct err *e)
{
	AUTO(binlog_close) struct binlog_file f = {};
	struct binlog_transaction t;

	TRY(binlog_open(path, &f, e));
	if (!gtid_is_within(&f.set, known, NULL))
		return ERR_REFUSED;
	for (;;) {
		int rc = binlog_peek(&f, &t, e);

		if (rc == ERR_NOTFOUND)
			return ERR_OK;
		TRY(rc);
		if (!gtid_has_range(known, &t.gtid) && !is_harmless(&f, &t))
			return ERR_REFUSED;
		gtid_add(known, t.gtid.key, t.gtid.first, t.gtid.last);
		binlog_pass(&f, &t);
	}
}

/* A log that cannot be read proves nothing. */
static bool is_rest_harmless(const char *dir, const struct gtid_set *own, const struct gtid_set *theirs)
{
	AUTO(gtid_done) struct gtid_set known = {};
	struct err why = ERR_INIT;
	AUTO(buf_done) struct buf files = {};
	char *save = NULL;
	size_t offset = 0;

	if (binlog_rest(dir, theirs, &files, &offset, &why) != ERR_OK || offset == 0)
		return false;
	gtid_add_all(&known, theirs);
	for (char *path = text_first_line(&files, &save); path != NULL; path = strtok_r(NULL, "\n", &save))
		if (scan_file(path, &known, &why) != ERR_OK)
			return false;
	return gtid_is_within(own, &known, NULL);
}

static int read_logs(const struct driver_ctx *ctx, struct binlog_state *log, struct binlog_state *relay)
{
	TRY(errant_require_exact_log(ctx, NULL));
	TRY(my_read_base(ctx, &log->set, NULL));
	TRY(binlog_read(ctx->inst->data_dir, log, NULL));
	return binlog_read_relay(ctx->inst->data_dir, relay, NULL);
}

/* Only what the server has written as a replica qualifies, and the primary must have all that it has received. */
int harmless_forget(struct driver_ctx *ctx, const struct gtid_set *theirs, bool *ret_is_forgotten, struct err *e)
{
	AUTO(binlog_state_done) struct binlog_state log = {};
	AUTO(binlog_state_done) struct binlog_state relay = {};
	AUTO(buf_done) struct buf seed = {};
	char path[MY_PATH_SIZE];

	*ret_is_forgotten = false;
	if (read_logs(ctx, &log, &relay) != ERR_OK)
		return ERR_OK;
	if (!gtid_is_within(&relay.set, theirs, NULL) || !is_rest_harmless(ctx->inst->data_dir, &log.set, theirs))
		return ERR_OK;
	errant_split(ctx, &log.set, NULL);
	if (log.set.count == 0 || !gtid_is_within(&log.set, theirs, NULL) || errant_may_skip(&log.set, theirs))
		return ERR_OK;
	*ret_is_forgotten = true;
	TRY(held_logs_release(ctx, e));
	gtid_format(&log.set, &seed);
	return file_write(my_data_path(ctx, MY_SEED, path), seed.data, seed.len, e);
}
