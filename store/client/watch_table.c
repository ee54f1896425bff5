/* Commits that write to a table: notifications while there is a session, the change log for what came in between. */
#include "core/base/clock.h"
#include "store/client/subscription.h"
#include "store/dq/names.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CATCH_UP_MS 6000

static void tell(struct mha_subscription *s, int kind, const char *text)
{
	const mha_event e =
	        {.kind = kind, .id = s->last, .at_us = clock_wall_ms() * 1000, .group = "", .node = "", .text = text};

	subscription_tell(s, &e);
}

/* A revision may be cut in two by the loss of a session: what was told of the newest one is remembered. */
static void take(struct mha_subscription *s, int64_t revision, const char *table)
{
	if (revision < s->last || (revision == s->last && (s->is_whole_told || names_have(s->told.data, table))))
		return;
	if (revision > s->last)
		buf_clear(&s->told);
	s->is_whole_told = false;
	s->last = revision;
	names_add(&s->told, table);
	tell(s, MHA_EVENT_TABLE, table);
}

static void begin_at(struct mha_subscription *s, int64_t revision)
{
	s->last = revision;
	s->is_whole_told = true;
}

/* Of the newest change in the log; 0: the log is empty. */
static int read_newest(struct mha_subscription *s, int64_t deadline_ms, int64_t *ret)
{
	PGresult *res = NULL;
	int rc = subscription_do(s, "SELECT coalesce(max(revision), 0) FROM mha_change", deadline_ms, &res);

	if (rc != MHA_OK)
		return rc;
	*ret = strtoll(PQgetvalue(res, 0, 0), NULL, 10);
	PQclear(res);
	return MHA_OK;
}

static int attach(struct mha_subscription *s, int64_t deadline_ms)
{
	struct buf sql = {0};
	int64_t newest;
	int rc;

	buf_puts(&sql, "LISTEN \"table:");
	for (const char *p = s->table; *p != '\0'; p++)
		buf_puts(&sql, *p == '"' ? "\"\"" : (char[]){*p, '\0'});
	buf_puts(&sql, "\"");
	rc = subscription_do(s, sql.data, deadline_ms, NULL);
	buf_done(&sql);
	if (rc == MHA_OK && !s->is_begun) {
		rc = read_newest(s, deadline_ms, &newest);
		if (rc == MHA_OK)
			begin_at(s, newest);
		s->is_begun = rc == MHA_OK;
	}
	return rc;
}

static bool begin_again(struct mha_subscription *s)
{
	int64_t newest;

	if (read_newest(s, clock_now_ms() + CATCH_UP_MS, &newest) != MHA_OK)
		return false;
	begin_at(s, newest);
	tell(s, MHA_EVENT_LOST, "changes were missed: reread the tables");
	return true;
}

/* The log has what was told last, unless it does not reach back as far or is another one, as after a restore. */
static bool catch_up(struct mha_subscription *s)
{
	PGresult *res = NULL;
	char sql[128];
	bool is_complete;

	snprintf(sql, sizeof sql, "SELECT revision, table_name FROM mha_change WHERE revision >= %lld ORDER BY revision",
	         (long long)s->last);
	if (subscription_do(s, sql, clock_now_ms() + CATCH_UP_MS, &res) != MHA_OK)
		return false;
	is_complete = s->last == 0 || (PQntuples(res) > 0 && strtoll(PQgetvalue(res, 0, 0), NULL, 10) == s->last);
	for (int row = 0; is_complete && row < PQntuples(res); row++) {
		const char *table = PQgetvalue(res, row, 1);

		if (PQgetisnull(res, row, 1)) /* the user may not read that table */
			continue;
		if (strcmp(s->table, "*") == 0 || sqlite3_stricmp(s->table, table) == 0)
			take(s, strtoll(PQgetvalue(res, row, 0), NULL, 10), table);
	}
	PQclear(res);
	return is_complete || begin_again(s);
}

static bool notice(struct mha_subscription *s, const json_t *o)
{
	const char *table = json_string_value(json_object_get(o, "table"));

	if (table == NULL)
		return begin_again(s);
	take(s, json_integer_value(json_object_get(o, "rev")), table);
	return true;
}

int mha_watch_table(mha *m, const char *table, mha_event_cb cb, void *arg, mha_subscription **ret)
{
	static const struct feed changes = {attach, catch_up, notice, .has_spare = false};
	struct mha_subscription *s;

	if (table == NULL || table[0] == '\0' || strlen(table) >= sizeof s->table || cb == NULL)
		return fail(MHA_EINVAL, cb == NULL ? "the callback must not be NULL"
		                                   : "invalid table name: use a name of at most 255 bytes, or *");
	s = mem_alloc(sizeof *s);
	s->feed = &changes;
	s->cb = cb;
	s->arg = arg;
	str_copy(s->table, sizeof s->table, table);
	return subscription_start(s, m, ret);
}
