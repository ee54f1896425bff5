#include "store/frontend/work/statistics.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "store/dq/names.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/work.h"
#include "store/shim/size_limit.h"

#include <stdlib.h>
#include <string.h>

#define ROWS_MIN        100
#define FULL_MB         (SIZE_LIMIT_DATABASE_MB * 95 / 100)
#define PAUSE_MS        10000
#define PAUSE_FACTOR    50 /* a round is followed by a pause of so many times its duration */
#define PAUSE_MAX_MS    60000
#define LOCK_TIMEOUT_MS 3000 /* less than it takes to report blocked writers */

/* Only a text that begins with its verb is tried on the event loop, where one step of these queries could take too long. */
#define OFF_LOOP "/**/"

/* Their names, and the megabytes that the whole database uses. */
#define TABLES                                                                                                                 \
	OFF_LOOP "SELECT name, (SELECT (page_count - freelist_count) / 256 FROM pragma_page_count, pragma_freelist_count)"     \
	         " FROM pragma_table_list WHERE schema = 'main' AND type = 'table' AND name <> 'mha_change'"                   \
	         " AND name NOT GLOB '" HISTORY_PREFIX "*'"

/* The number of rows, that number according to the statistics, and whether they lack an index. */
#define SURVEY                                                                                                                 \
	OFF_LOOP "%s SELECT (SELECT count(*) FROM \"%w\"),"                                                                    \
	         " (SELECT ifnull(max(CAST(stat AS INTEGER)), 0) FROM sqlite_stat1 WHERE tbl = %Q),"                           \
	         " EXISTS (SELECT name FROM pragma_index_list(%Q) WHERE origin = 'c' AND NOT partial"                          \
	         " EXCEPT SELECT idx FROM sqlite_stat1)"
#define NEVER_ANALYZED "WITH sqlite_stat1(tbl, idx, stat) AS (VALUES (NULL, NULL, NULL))"

struct statistics {
	struct work_for who;
	uv_timer_t timer;
	uint64_t commits, leadership; /* when the last round began */
	bool has_failed;
	int64_t begun_ms;
	struct buf tables; /* a set of names */
	const char *table; /* the current one */
	int64_t rows;      /* of that table */
	bool has_stat_table, is_due;
	json_t *counted,
	        *counted_before; /* by table: its rows when this node analyzed it, since the statistics only estimate */
	char *stale_table;       /* whose indexes are to be rebuilt */
	char *sql;
	struct work *work;
};

static void tick_cb(uv_timer_t *timer);
static void check_table(struct statistics *s, const char *table);

/* True: it was the statement's last answer. */
static bool take_answer(struct statistics *s, const struct work_result *r)
{
	if (!r->is_last)
		return false;
	if (r->error != NULL)
		s->has_failed = true;
	s->work = NULL;
	sqlite3_free(s->sql);
	s->sql = NULL;
	return true;
}

static void end_round(struct statistics *s)
{
	int64_t pause_ms = PAUSE_MS + PAUSE_FACTOR * (clock_now_ms() - s->begun_ms);

	if (pause_ms > PAUSE_MAX_MS)
		pause_ms = PAUSE_MAX_MS;
	buf_done(&s->tables);
	uv_timer_start(&s->timer, tick_cb, (uint64_t)pause_ms, PAUSE_MS);
}

static void analyzed_cb(void *arg, const struct work_result *r)
{
	struct statistics *s = arg;

	if (!take_answer(s, r))
		return;
	if (r->error == NULL) {
		json_object_set_new(s->counted, s->table, json_integer(s->rows));
		database_committed(s->who.ws, s->who.db, true);
	}
	check_table(s, names_next(s->table));
}

static void take_survey(struct statistics *s, const struct dq_value *row)
{
	json_t *counted = json_object_get(s->counted_before, s->table);
	int64_t was = row[1].u.i;
	bool has_new_index = row[2].u.i != 0;

	if (was > 0 && counted != NULL) {
		was = json_integer_value(counted);
		json_object_set(s->counted, s->table, counted);
	}
	s->rows = row[0].u.i;
	s->is_due = s->rows >= ROWS_MIN && (s->rows / 2 >= was || s->rows <= was / 2 || has_new_index);
}

static void checked_cb(void *arg, const struct work_result *r)
{
	struct statistics *s = arg;
	struct work_stmt analyze = {.is_alone = true, .is_unlogged = true, .lock_timeout_ms = LOCK_TIMEOUT_MS};

	if (r->row_count > 0)
		take_survey(s, r->values);
	if (!take_answer(s, r))
		return;
	if (s->is_due)
		analyze.sql = s->sql = sqlite3_mprintf("ANALYZE main.\"%w\"", s->table);
	if (s->sql != NULL)
		s->work = work_write(&s->who, &analyze, analyzed_cb, s);
	else
		check_table(s, names_next(s->table));
}

static void check_table(struct statistics *s, const char *table)
{
	struct work_stmt query = {.is_readonly = true, .returns_rows = true};

	s->table = table;
	s->is_due = false;
	if (table != NULL && node_leader(s->who.ws->node)->is_self)
		query.sql = s->sql = sqlite3_mprintf(SURVEY, s->has_stat_table ? "" : NEVER_ANALYZED, table, table, table);
	if (s->sql != NULL)
		s->work = work_read(&s->who, &query, checked_cb, s);
	else
		end_round(s);
}

static void listed_cb(void *arg, const struct work_result *r)
{
	struct statistics *s = arg;

	if (r->row_count > 0)
		admin_set_full(s->who.ws->admin, r->values[1].u.i >= FULL_MB);
	for (size_t i = 0; i < r->row_count; i++) {
		const char *name = r->values[2 * i].u.s.data;

		if (strcmp(name, "sqlite_stat1") == 0)
			s->has_stat_table = true;
		if (name[0] != '\0' && strncmp(name, "sqlite_", strlen("sqlite_")) != 0)
			buf_add(&s->tables, name, strlen(name) + 1); /* names_add would search the set each time */
	}
	if (take_answer(s, r))
		check_table(s, names_first(s->tables.data));
}

/* After a failure other than a lock timeout, the next integrity check names the table again. */
static void reindexed_cb(void *arg, const struct work_result *r)
{
	struct statistics *s = arg;

	if (!take_answer(s, r))
		return;
	if (r->error != NULL && strcmp(r->error->sqlstate, "55P03") == 0) {
		uv_timer_start(&s->timer, tick_cb, PAUSE_MS, PAUSE_MS);
		return;
	}
	if (r->error != NULL) {
		log_warn("store", "could not rebuild the indexes of table %s: %s", s->stale_table, r->error->text);
	} else {
		log_info("store", "rebuilt the indexes of table %s, whose computed keys differed from its rows",
		         s->stale_table);
		database_committed(s->who.ws, s->who.db, false);
	}
	free(s->stale_table);
	s->stale_table = NULL;
	uv_timer_start(&s->timer, tick_cb, 0, PAUSE_MS);
}

static bool start_reindex(struct statistics *s)
{
	struct work_stmt reindex = {.is_alone = true, .is_unlogged = true, .lock_timeout_ms = LOCK_TIMEOUT_MS};

	if (s->stale_table == NULL)
		s->stale_table = node_take_stale_table(s->who.ws->node);
	if (s->stale_table != NULL)
		reindex.sql = s->sql = sqlite3_mprintf("REINDEX main.\"%w\"", s->stale_table);
	if (s->sql == NULL)
		return false;
	uv_timer_stop(&s->timer);
	s->work = work_write(&s->who, &reindex, reindexed_cb, s);
	return true;
}

static void tick_cb(uv_timer_t *timer)
{
	static const struct work_stmt query = {.sql = TABLES, .is_readonly = true, .returns_rows = true};
	struct statistics *s = timer->data;
	uint64_t commits = writer_commit_attempts(s->who.db->writer), leadership = node_leader(s->who.ws->node)->change_count;

	if (!gate_is_open(s->who.ws, GATE_LEADER | GATE_LEASE) || start_reindex(s))
		return;
	if (commits == s->commits && leadership == s->leadership && !s->has_failed)
		return;
	uv_timer_stop(timer);
	s->commits = commits;
	s->leadership = leadership;
	s->has_failed = s->has_stat_table = false;
	json_decref(s->counted_before);
	s->counted_before = s->counted; /* tables that are gone are not carried over */
	s->counted = json_object();
	s->begun_ms = clock_now_ms();
	s->work = work_read(&s->who, &query, listed_cb, s);
}

struct statistics *statistics_new(struct works *ws, struct database *db)
{
	struct statistics *s = mem_alloc(sizeof(*s));

	s->who = (struct work_for){.ws = ws, .db = db};
	uv_timer_init(ws->loop, &s->timer);
	s->timer.data = s;
	uv_timer_start(&s->timer, tick_cb, PAUSE_MS, PAUSE_MS);
	return s;
}

static void closed_cb(uv_handle_t *timer)
{
	free(timer->data);
}

void statistics_close(struct statistics *s)
{
	work_abandon(s->work);
	free(s->stale_table);
	json_decref(s->counted);
	json_decref(s->counted_before);
	sqlite3_free(s->sql);
	buf_done(&s->tables);
	uv_close((uv_handle_t *)&s->timer, closed_cb);
}
