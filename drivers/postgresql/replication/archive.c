/* Whoever recovers from an archive looks there for the history of one timeline after the other and takes the last one before
 * the first that is missing, without a word about what was written later. PostgreSQL archives the histories of the timelines
 * that it has begun itself. Those between (timelines.c) are given to its archiver here, one at a time and from the newest down:
 * so whatever can be reached leads to a timeline that somebody has written on.
 *
 * The archive may have a file of that name, from another primary. PostgreSQL would try one that is refused for ever, and
 * archive nothing else until the disk is full. Such a history or .partial is set aside, whoever offered it; its own WAL never
 * is. Nobody can tell a refusal from an archive that was away for a moment: a history is offered again, after longer and longer
 * pauses, and only when the archive has taken something since. A .partial is not: all that counts of it is in the new
 * timeline's first file.
 *
 * All that is known stands in archive_status. The server renames x.ready to x.done when it has archived x. Ours hold a text, by
 * which they are told from those of files that came from the upstream: nobody knows whether the archive has these. */
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/replication/archive_backlog.h"
#include "drivers/postgresql/replication/replication.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define OFFERED        "offered\n"
#define REFUSED        "refused %u\n"
#define TEXT_MAX       32
#define QUERY_LIMIT_MS 2000
#define PACE_S         20 /* between a refusal, which holds the archiver for 2 s, and the next offer */
#define PAUSE_S        8  /* doubled by each refusal. The first is over within PACE_S: nothing older comes before the second */
#define DOUBLED_MAX    13 /* 18 hours */

struct archiver {
	bool is_on, is_standby, is_always;
	bool is_stuck;    /* WAL waits, and nothing is archived */
	bool is_failing;  /* nothing was archived since it has failed */
	pid_t pid;        /* 0: PostgreSQL 13 does not tell */
	char refused[48]; /* to be set aside; "": none */
};

struct status {
	char ready[DRIVER_PATH_SIZE], done[DRIVER_PATH_SIZE];
	bool is_ours; /* the archive has it from this server */
	unsigned refusals;
	int64_t age_s; /* of done; -1: there is none */
};

/* A command that ends with more than 125, or by a signal, is no failure in pg_stat_archiver: it says nothing at all. */
static const char archiver_sql[] =
        "SELECT pg_is_in_recovery(), last_failed_time > coalesce(last_archived_time, '-infinity'), "
        "(SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'), "
        "(SELECT left(name, -6) FROM pg_ls_archive_statusdir() WHERE name ~ '[.](history|partial)[.]ready$' AND "
        "((name = last_failed_wal || '.ready' AND modification <= last_failed_time) OR "
        "(modification < now() - interval '5 min' AND modification > coalesce(greatest(last_failed_time, last_archived_time), "
        "'-infinity'))) LIMIT 1), current_setting('archive_mode') = 'always', "
        "(SELECT greatest(modification, last_archived_time) < now() - CASE WHEN last_failed_wal = left(name, 24) THEN interval "
        "'30 s' "
        "ELSE interval '2 min' END FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}[.]ready$' ORDER BY name LIMIT 1) "
        "FROM pg_stat_archiver WHERE current_setting('archive_mode') = 'always' "
        "OR (current_setting('archive_mode') = 'on' AND NOT pg_is_in_recovery())";

static int ask_archiver(struct driver_ctx *ctx, struct archiver *ret, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, archiver_sql, QUERY_LIMIT_MS, &r, e));
	memset(ret, 0, sizeof *ret);
	ret->is_on = PQntuples(r) == 1;
	if (ret->is_on) {
		ret->is_standby = PQgetvalue(r, 0, 0)[0] == 't';
		ret->is_failing = PQgetvalue(r, 0, 1)[0] == 't';
		ret->pid = (pid_t)atoi(PQgetvalue(r, 0, 2));
		str_copy(ret->refused, sizeof ret->refused, PQgetvalue(r, 0, 3));
		ret->is_always = PQgetvalue(r, 0, 4)[0] == 't';
		ret->is_stuck = PQgetvalue(r, 0, 5)[0] == 't';
	}
	return ERR_OK;
}

/* It would look by itself within a minute. A session of a user called archiver has the same title, and the signal does it no
 * harm. */
static void wake(const struct driver_ctx *ctx, const struct archiver *a)
{
	char activity[64];
	pid_t pid = a->pid;

	if (pid == 0 && ctx->server_pid != 0)
		pid = procs_find_child(ctx->server_pid, ": archiver", activity, sizeof activity);
	if (pid > 0)
		kill(pid, SIGUSR1);
}

static void read_status(const struct driver_ctx *ctx, const char *name, struct status *ret)
{
	AUTO(buf_done) struct buf text = {};
	struct stat st;

	snprintf(ret->ready, sizeof ret->ready, "%.430s/pg_wal/archive_status/%.47s.ready", ctx->inst->data_dir, name);
	snprintf(ret->done, sizeof ret->done, "%.430s/pg_wal/archive_status/%.47s.done", ctx->inst->data_dir, name);
	ret->age_s = stat(ret->done, &st) == 0 ? llabs(time(NULL) - st.st_mtim.tv_sec) : -1;
	ret->refusals = 0;
	ret->is_ours = file_read_tail(ret->done, TEXT_MAX, &text, NULL) == ERR_OK && text.len > 0 &&
	               sscanf(text.data, REFUSED, &ret->refusals) != 1;
}

/* On a full disk without the text: WAL has to go on all the more. */
static int set_aside(struct driver_ctx *ctx, const struct archiver *a, struct err *e)
{
	char text[TEXT_MAX];
	struct status s;

	read_status(ctx, a->refused, &s);
	snprintf(text, sizeof text, REFUSED, s.refusals + 1);
	int rc = file_write(s.done, text, strlen(text), e);
	int removed = file_remove(s.ready, rc == ERR_OK ? e : NULL);
	if (removed == ERR_OK && s.refusals == 0)
		log_info(ctx->obj, "the archive rejected %s -> skipping it, so that WAL archiving continues", a->refused);
	wake(ctx, a);
	TRY(rc);
	return removed;
}

/* A standby that archives (archive_mode = always) has given its archiver by itself what came from the upstream. */
static bool is_due(const struct archiver *a, const struct status *s)
{
	unsigned doubled = s->refusals < DOUBLED_MAX ? s->refusals : DOUBLED_MAX;

	return s->refusals > 0 ? s->age_s >= PAUSE_S << doubled : !s->is_ours && !a->is_standby;
}

static void read_history_status(const struct driver_ctx *ctx, uint32_t timeline, struct status *ret)
{
	char name[24];

	snprintf(name, sizeof name, "%08X.history", timeline);
	read_status(ctx, name, ret);
}

/* The newest that is due; 0: none, or another one keeps the archiver busy. */
static uint32_t choose(const struct driver_ctx *ctx, const struct archiver *a, uint32_t newest)
{
	uint32_t t, chosen = 0;
	struct status s;

	for (t = newest; t > 1; t--) {
		read_history_status(ctx, t, &s);
		if (file_exists(s.ready) || (s.refusals > 0 && s.age_s < PACE_S))
			return 0;
		if (chosen == 0 && is_due(a, &s))
			chosen = t;
	}
	return chosen;
}

static int offer_next(struct driver_ctx *ctx, const struct archiver *a, struct err *e)
{
	uint32_t newest = pg_timelines_newest(ctx);
	struct status s;

	/* A primary's own, archived by the server itself: later nothing else will tell. */
	read_history_status(ctx, newest, &s);
	if (!a->is_standby && s.age_s >= 0 && s.refusals == 0)
		TRY(file_update(s.done, OFFERED, NULL, e));
	uint32_t t = choose(ctx, a, newest);
	if (t == 0)
		return ERR_OK;
	TRY(pg_timelines_complete(ctx, t, newest, e));
	read_history_status(ctx, t, &s);
	int rc = file_write(s.ready, OFFERED, strlen(OFFERED), e);
	wake(ctx, a);
	return rc;
}

static int keep_queue(struct driver_ctx *ctx, const struct archiver *a, bool *ret_has_changed, struct err *e)
{
	if (a->refused[0] != '\0')
		TRY(set_aside(ctx, a, e));
	else if (!a->is_failing)
		TRY(offer_next(ctx, a, e));
	if (!a->is_always)
		TRY(pg_backlog_keep(ctx, ret_has_changed, e));
	return ERR_OK;
}

int pg_archive_keep(struct driver_ctx *ctx, struct err *e)
{
	struct archiver a;
	bool has_changed = false;

	TRY(ask_archiver(ctx, &a, e));
	if (!a.is_on)
		return ERR_OK;
	int rc = keep_queue(ctx, &a, &has_changed, e);
	if (has_changed)
		wake(ctx, &a);
	if (a.is_stuck)
		return err_set(e, ERR_IO, "WAL is not being archived: see the errors of archive_command in the server's log");
	return rc;
}
