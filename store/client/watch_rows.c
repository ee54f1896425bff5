/* Following the rows of a table: a load at one revision, then the commits of its history (docs/watch.md). Only whole commits
 * are passed on, so a new session simply asks for what follows the last one. */
#include "core/base/clock.h"
#include "store/client/subscription.h"
#include "store/frontend/pg/settings.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/value/value.h"
#include "store/shim/column.h"
#include "store/shim/connection.h"
#include "store/shim/history.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#define CALL_MS 6000
#define LOAD_MS 60000

/* The subscription's `last` is the revision that the application has; 0: it needs all rows. */
struct row_watch {
	struct mha_subscription subscription; /* first: it is freed as one */
	mha_rows_cb cb;
	bool has_rows; /* the application has had some, which a node's copy might be older than */
	bool is_postgresql;
	struct sqltype types[COLUMN_MAX_COUNT]; /* of the columns in that dialect; else zero */
};

/* What one call of the application borrows. */
struct delivery {
	mha_rows rows;
	const char **columns;
	mha_change *changes;
	mha_value *values;
	char *bytes;   /* decoded */
	json_t *texts; /* converted */
};

static void delivery_init(struct delivery *d, int kind, int64_t revision, size_t column_count, size_t change_count)
{
	size_t rows_per_change = kind == MHA_ROWS_RESET ? 1 : 2;

	d->columns = mem_alloc((column_count + 1) * sizeof(*d->columns));
	d->changes = mem_alloc((change_count + 1) * sizeof(*d->changes));
	d->values = mem_alloc((rows_per_change * change_count * column_count + 1) * sizeof(*d->values));
	d->texts = json_array();
	d->rows = (mha_rows){kind, revision, (int)column_count, d->columns, change_count, d->changes, ""};
}

static void delivery_done(struct delivery *d)
{
	free(d->columns);
	free(d->changes);
	free(d->values);
	free(d->bytes);
	json_decref(d->texts);
}

static void tell(struct mha_subscription *s, const mha_rows *rows)
{
	s->last = rows->revision;
	((struct row_watch *)s)->has_rows = true;
	if (!subscription_is_ending(s))
		((struct row_watch *)s)->cb(s->arg, rows);
}

static void end(struct mha_subscription *s)
{
	AUTO(free_local) char *text = mem_strdup(mha_errmsg()); /* the callback may make calls */

	tell(s, &(mha_rows){.kind = MHA_ROWS_ENDED, .revision = s->last, .text = text});
	subscription_end(s);
}

/* --- the postgresql dialect --- */

/* A query there returns text for a numeric, and for a column without a type. Loaded and changed rows both arrive as they are
 * stored and pass through here, so they always agree. */
static mha_value as_selected(struct delivery *d, struct sqltype type, mha_value stored)
{
	AUTO(value_done) struct value v = {};
	struct sqlerr ignored;
	char digits[40];

	if (stored.type != MHA_INTEGER && stored.type != MHA_REAL)
		return stored;
	if (stored.type == MHA_INTEGER)
		value_set_int(&v, stored.as.integer);
	else
		value_set_float(&v, stored.as.real);

	if (type.oid == OID_TEXT && stored.type == MHA_REAL) {
		sqlite3_snprintf(sizeof digits, digits, "%!.15g", stored.as.real);
		value_set_text(&v, digits, strlen(digits));
	} else if (type.oid == OID_NUMERIC) {
		if (value_cast(&v, OID_NUMERIC, &(struct cast){.to = type}, &ignored) != ERR_OK)
			return stored;
	} else if (type.oid != OID_TEXT) {
		return stored;
	}
	json_t *text = json_string(value_text(&v));
	json_array_append_new(d->texts, text);
	return mha_text(json_string_value(text));
}

/* The first `count` values, which are whole rows. */
static void convert(const struct mha_subscription *s, struct delivery *d, size_t count)
{
	const struct row_watch *w = (const struct row_watch *)s;

	if (!w->is_postgresql || d->rows.column_count > COLUMN_MAX_COUNT)
		return;
	locale_t before = plain_begin();
	for (size_t i = 0; i < count; i++)
		d->values[i] = as_selected(d, w->types[i % (size_t)d->rows.column_count], d->values[i]);
	plain_end(before);
}

/* The session is in the sqlite dialect before and afterwards. */
static int read_types(struct mha_subscription *s, int64_t deadline_ms)
{
	struct row_watch *w = (struct row_watch *)s;
	PGresult *pg = nullptr;

	if (!w->is_postgresql)
		return MHA_OK;
	AUTO(sqlite3_free_local) char *sql = sqlite3_mprintf("SELECT * FROM \"%w\" WHERE false", s->table);
	if (sql == nullptr)
		return fail(MHA_ESYSTEM, "out of memory");
	TRY(subscription_do(s, "SET " SETTING_DIALECT " = 'postgresql'", deadline_ms, nullptr));
	TRY(subscription_do(s, sql, deadline_ms, &pg));
	for (int i = 0; i < PQnfields(pg) && i < COLUMN_MAX_COUNT; i++) {
		int modifier = PQfmod(pg, i) - 4; /* PostgreSQL's: 16 bits of precision, and 11 of a signed scale */

		w->types[i] = sqltype_of(PQftype(pg, i));
		if (w->types[i].oid == OID_NUMERIC && modifier >= 0) {
			w->types[i].precision = modifier >> 16;
			w->types[i].scale = ((modifier & 0x7ff) ^ 0x400) - 0x400;
		}
	}
	PQclear(pg);
	return subscription_do(s, "SET " SETTING_DIALECT " = 'sqlite'", deadline_ms, nullptr);
}

/* The handle's setting, or else the default of a new session. */
static int read_dialect(struct mha_subscription *s, int64_t deadline_ms)
{
	struct row_watch *w = (struct row_watch *)s;
	PGresult *pg = nullptr;

	TRY(subscription_do(s, "SHOW " SETTING_DIALECT, deadline_ms, &pg));
	pthread_mutex_lock(&s->mha->lock);
	const char *chosen = json_string_value(json_object_get(s->mha->settings, SETTING_DIALECT));
	w->is_postgresql = strcasecmp(chosen != nullptr ? chosen : PQgetvalue(pg, 0, 0), "sqlite") != 0;
	pthread_mutex_unlock(&s->mha->lock);
	PQclear(pg);
	return MHA_OK;
}

/* --- loading --- */

static int run(struct mha_subscription *s, const mha_statement *statement, int64_t deadline_ms, mha_result **ret)
{
	const struct run r = {statement, 1, 0, deadline_ms, .is_for_result = true};
	PGresult *pg = nullptr;

	pthread_mutex_lock(&s->lock);
	int rc = session_run(s->session, &r, ret != nullptr ? &pg : nullptr, nullptr);
	pthread_mutex_unlock(&s->lock);
	if (rc == MHA_ESQL && strcmp(mha_sqlstate(), "42P01") == 0)
		return fail_sql(MHA_ENOTFOUND, "42P01",
		                "table \"%s\" does not exist or has no history: see ALTER TABLE ... ENABLE HISTORY", s->table);
	if (rc == MHA_OK && ret != nullptr)
		*ret = result_new(pg);
	return rc;
}

/* The format has a %w for the table's name. */
static int query(struct mha_subscription *s, const char *format, int64_t deadline_ms, mha_result **ret)
{
	AUTO(sqlite3_free_local) char *sql = sqlite3_mprintf(format, s->table);

	if (sql == nullptr)
		return fail(MHA_ESYSTEM, "out of memory");
	return run(s, &(mha_statement){.sql = sql}, deadline_ms, ret);
}

static int read_revision(struct mha_subscription *s, int64_t deadline_ms, int64_t *ret)
{
	mha_result *r = nullptr;

	TRY(query(s, "SELECT max(revision) FROM \"" HISTORY_PREFIX "%w\"", deadline_ms, &r));
	*ret = mha_get_int(r, 0, 0);
	mha_result_free(r);
	return MHA_OK;
}

static mha_value value_of_result(const mha_result *r, int row, int column)
{
	mha_value v = {.type = mha_column_type(r, row, column)};

	if (v.type == MHA_INTEGER)
		v.as.integer = mha_get_int(r, row, column);
	else if (v.type == MHA_REAL)
		v.as.real = mha_get_real(r, row, column);
	else if (v.type != MHA_NULL)
		v.as.blob = mha_get_blob(r, row, column, &v.size);
	return v;
}

static void tell_table(struct mha_subscription *s, int64_t revision, const mha_result *r)
{
	AUTO(delivery_done) struct delivery d = {};
	int width = mha_column_count(r);

	delivery_init(&d, MHA_ROWS_RESET, revision, (size_t)width, (size_t)mha_row_count(r));
	for (int column = 0; column < width; column++)
		d.columns[column] = mha_column_name(r, column);
	for (int row = 0; row < mha_row_count(r); row++) {
		mha_value *values = d.values + (size_t)row * (size_t)width;

		for (int column = 0; column < width; column++)
			values[column] = value_of_result(r, row, column);
		d.changes[row] = (mha_change){.new_row = values, .user = ""};
	}
	convert(s, &d, (size_t)mha_row_count(r) * (size_t)width);
	tell(s, &d.rows);
}

/* All queries read one snapshot. */
static int load(struct mha_subscription *s)
{
	int64_t deadline_ms = MAX(call_deadline(s->mha), clock_now_ms() + LOAD_MS), revision;
	mha_result *rows = nullptr;

	TRY(subscription_do(s, "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY", deadline_ms, nullptr));
	TRY(read_revision(s, clock_now_ms() + CALL_MS, &revision));
	TRY(read_types(s, deadline_ms));
	TRY(query(s, "SELECT * FROM \"%w\"", deadline_ms, &rows));
	int rc = subscription_do(s, "COMMIT", deadline_ms, nullptr);
	if (rc == MHA_OK)
		tell_table(s, revision, rows);
	mha_result_free(rows);
	return rc;
}

/* Stale reads cannot share a snapshot. But they never go back, so the rows belong to a revision that is read before and after.
 */
static int load_copy(struct mha_subscription *s, int64_t deadline_ms)
{
	int64_t before, after;
	mha_result *rows = nullptr;

	TRY(read_revision(s, deadline_ms, &before));
	TRY(read_types(s, deadline_ms));
	TRY(query(s, "SELECT * FROM \"%w\"", deadline_ms, &rows));
	int rc = read_revision(s, deadline_ms, &after);
	if (rc == MHA_OK && after == before)
		tell_table(s, before, rows);
	mha_result_free(rows);
	return rc;
}

static int check_table(struct mha_subscription *s, int64_t deadline_ms)
{
	int64_t revision;

	return read_revision(s, deadline_ms, &revision);
}

/* Runs step with stale reads. */
static int on_copy(struct mha_subscription *s, int (*step)(struct mha_subscription *s, int64_t deadline_ms),
                   int64_t deadline_ms)
{
	TRY(subscription_do(s, "SET mha.read_consistency = 'stale'", deadline_ms, nullptr));
	int rc = step(s, deadline_ms);
	if (!s->session->is_broken)
		TRY(subscription_do(s, "SET mha.read_consistency = 'linearizable'", deadline_ms, nullptr));
	return rc;
}

/* --- commits --- */

static const char *text_at(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text != nullptr ? text : "";
}

/* 2027-01-10 08:00:00.5+00:00 */
static int64_t read_time_us(const char *text)
{
	struct tm tm = {};
	const char *rest = strptime(text, "%Y-%m-%d %H:%M:%S", &tm);
	int64_t us = (int64_t)timegm(&tm) * 1000000;

	if (rest == nullptr || *rest != '.')
		return us;
	for (int unit = 100000; *++rest >= '0' && *rest <= '9'; unit /= 10)
		us += (int64_t)(*rest - '0') * unit;
	return us;
}

/* "\x" and digits, to *at, which moves behind their NUL. */
static mha_value decode_bytes(const json_t *json, int type, char **at)
{
	const char *digits = json_string_value(json);
	mha_value v = {.type = type, .as.blob = *at};

	for (size_t i = 2; i + 1 < json_string_length(json); i += 2)
		(*at)[v.size++] = (char)strtoul((char[]){digits[i], digits[i + 1], '\0'}, nullptr, 16);
	*at += v.size + 1;
	return v;
}

/* For the letters, see store/shim/history_row.h. */
static mha_value decode(const json_t *json, char type, char **bytes)
{
	switch (type) {
	case 'i':
		return mha_int(json_is_boolean(json) ? json_is_true(json) : json_integer_value(json));
	case 'r':
		if (json_is_string(json))
			return mha_real(json_string_value(json)[0] == '-' ? -INFINITY : INFINITY);
		return mha_real(json_number_value(json));
	case 'f':
		return mha_real((float)json_number_value(json));
	case 't':
		return mha_text(json_string_value(json));
	case 'b':
		return decode_bytes(json, MHA_BLOB, bytes);
	case 'x':
		return decode_bytes(json, MHA_TEXT, bytes);
	default:
		return mha_null();
	}
}

struct decoder {
	const char *types;
	mha_value *values;
	char *bytes;
};

/* nullptr: the change has no such row. */
static const mha_value *decode_row(struct decoder *in, struct delivery *d, json_t *row)
{
	const mha_value *first = in->values;
	void *member = json_object_iter(row);

	if (!json_is_object(row))
		return nullptr;
	for (int i = 0; i < d->rows.column_count && member != nullptr && *in->types != '\0'; i++) {
		d->columns[i] = json_object_iter_key(member);
		*in->values++ = decode(json_object_iter_value(member), *in->types++, &in->bytes);
		member = json_object_iter_next(row, member);
	}
	return first;
}

/* Enough for all that decode_bytes can write. */
static size_t count_bytes(json_t *row)
{
	size_t bytes = 0;
	const char *key;
	json_t *value;

	json_object_foreach(row, key, value)
		bytes += json_string_length(value) / 2 + 1;
	return bytes;
}

static void tell_commit(struct mha_subscription *s, const json_t *changes)
{
	AUTO(delivery_done) struct delivery d = {};
	const json_t *first = json_array_get(changes, 0), *change;
	size_t width = MAX(json_object_size(json_object_get(first, "old")), json_object_size(json_object_get(first, "new")));
	size_t bytes = 1, i;

	json_array_foreach(changes, i, change)
		bytes += count_bytes(json_object_get(change, "old")) + count_bytes(json_object_get(change, "new"));
	delivery_init(&d, MHA_ROWS_CHANGED, strtoll(text_at(first, "rev"), nullptr, 10), width, json_array_size(changes));
	d.bytes = mem_alloc(bytes);

	struct decoder in = {.values = d.values, .bytes = d.bytes};
	int64_t at_us = read_time_us(text_at(first, "at"));
	json_array_foreach(changes, i, change) {
		in.types = text_at(change, "types");
		d.changes[i] = (mha_change){.user = text_at(change, "user"), .at_us = at_us};
		d.changes[i].old_row = decode_row(&in, &d, json_object_get(change, "old"));
		d.changes[i].new_row = decode_row(&in, &d, json_object_get(change, "new"));
	}
	convert(s, &d, (size_t)(in.values - d.values));
	tell(s, &d.rows);
}

/* --- the feed --- */

/* A node's copy may lack a new table or privilege, so only a leader can refuse the watch. */
static int check_first(struct mha_subscription *s, int64_t deadline_ms)
{
	bool has_leader;

	TRY(subscription_has_leader(s, deadline_ms, &has_leader));
	if (has_leader)
		return check_table(s, deadline_ms);

	int rc = on_copy(s, check_table, deadline_ms);
	if (rc == MHA_OK || s->session->is_broken)
		return rc;

	AUTO(free_local) char *cause = mem_strdup(mha_errmsg());
	rc = check_table(s, deadline_ms);
	if (rc == MHA_ENOLEADER || rc == MHA_EAMBIGUOUS)
		return fail(MHA_ENOLEADER, "the store has no leader, and the watch cannot start from the node's copy: %s",
		            cause);
	return rc;
}

/* In the sqlite dialect, SELECT * shows the values as they are stored. */
static int attach(struct mha_subscription *s, int64_t deadline_ms)
{
	if (!s->is_begun)
		TRY(read_dialect(s, deadline_ms));
	TRY(subscription_do(s, "SET " SETTING_DIALECT " = 'sqlite'", deadline_ms, nullptr));
	if (!s->is_begun)
		TRY(check_first(s, deadline_ms));
	s->is_begun = true;
	return MHA_OK;
}

/* A booting service gets its first rows from the node's copy. If that fails, it waits for a leader like any other. */
static int load_without_leader(struct mha_subscription *s)
{
	bool has_leader;

	TRY(subscription_has_leader(s, clock_now_ms() + CALL_MS, &has_leader));
	if (has_leader)
		return MHA_OK;

	int rc = on_copy(s, load_copy, clock_now_ms() + LOAD_MS);
	if (s->session->is_broken)
		return rc;
	return subscription_do(s, "SET " SETTING_DIALECT " = 'sqlite'", clock_now_ms() + CALL_MS, nullptr); /* see read_types */
}

static int start(struct mha_subscription *s)
{
	if (!((struct row_watch *)s)->has_rows)
		TRY(load_without_leader(s));
	if (s->last == 0)
		TRY(load(s));
	else /* if they have changed since that revision, the watch says so */
		TRY(read_types(s, clock_now_ms() + CALL_MS));

	const mha_value values[] = {mha_text(s->table), mha_int(s->last)};
	return run(s, &(mha_statement){"CALL mha_watch($1, $2)", values, countof(values)}, clock_now_ms() + CALL_MS, nullptr);
}

static bool catch_up(struct mha_subscription *s)
{
	json_array_clear(s->commit);

	/* Another host would refuse it too: the classes are those of access and of limits. */
	int rc = start(s);
	if (rc == MHA_ENOTFOUND ||
	    (rc == MHA_ESQL && (strncmp(mha_sqlstate(), "42", 2) == 0 || strncmp(mha_sqlstate(), "54", 2) == 0)))
		end(s);
	return rc == MHA_OK;
}

static bool notice(struct mha_subscription *s, const json_t *o)
{
	if (strcmp(text_at(o, "op"), HISTORY_REREAD) == 0) {
		s->last = 0;
		return false;
	}
	json_array_append(s->commit, (json_t *)o);
	if (json_is_true(json_object_get(o, "last"))) {
		tell_commit(s, s->commit);
		json_array_clear(s->commit);
	}
	return true;
}

int mha_watch_rows(mha *m, const char *table, int64_t after, mha_rows_cb cb, void *arg, mha_subscription **ret)
{
	static const struct feed rows = {.attach = attach, .catch_up = catch_up, .notice = notice, .denied = end};
	struct row_watch *w;

	if (table == nullptr || table[0] == '\0' || strlen(table) >= sizeof w->subscription.table)
		return fail(MHA_EINVAL, "invalid table name: use a name of at most 255 bytes");
	if (cb == nullptr)
		return fail(MHA_EINVAL, "the callback must not be NULL");
	if (after < 0)
		return fail(MHA_EINVAL, "invalid revision: use 0, or one that the callback has had");

	w = mem_alloc(sizeof(*w));
	*w = (struct row_watch){{.feed = &rows, .arg = arg, .last = after, .commit = json_array()},
	                        .cb = cb,
	                        .has_rows = after != 0};
	STR_COPY(w->subscription.table, table);
	return subscription_start(&w->subscription, m, ret);
}
