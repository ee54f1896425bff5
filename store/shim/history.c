#include "store/shim/history.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/sql/token.h"
#include "store/shim/budget.h"
#include "store/shim/history_row.h"
#include "store/shim/history_table.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#define RECORDER    "mha_history" /* the key of a connection's client data */
#define MARK        "/*mha:"
#define SIGNED_ROWS '>' /* in a mark, before the author's name in hexadecimal */
#define SIGNED_DDL  '!'

#define CAUSE_SCHEMA  "{\"cause\":\"schema change\"}"
#define CAUSE_START   "{\"cause\":\"start\"}"
#define CAUSE_UNKNOWN "{\"cause\":\"unreadable row\"}"

/* One that the transaction has written. */
struct table {
	struct table *next;
	char *name;
	bool is_known, has_history;    /* in the present schema */
	struct history_layout *layout; /* likewise; nullptr until it is needed */
	const char *gap;               /* why the running statement's changes are not recorded; nullptr: they are */
};

struct change {
	const struct table *table;
	struct history_entry entry;
	char *texts;        /* of the entry */
	bool begins_anew;   /* earlier changes under this name were those of another table */
	size_t total_bytes; /* up to and including this one */
};

struct savepoint {
	struct savepoint *outer;
	size_t change_count;
	char name[];
};

/* The transaction of one connection. */
struct recorder {
	sqlite3 *db;
	struct table *tables;
	struct change *changes;
	size_t count, capacity;
	struct savepoint *savepoint; /* the innermost. Those that were set before the first change are not listed */

	/* The statement that runs. */
	bool is_running;
	struct history_author author;
	size_t first_change;
	int failure;
	struct history_schema schema; /* before it, if it is DDL */
	struct buf old_row, new_row, types;
};

static history_float4_test *_Atomic float4_test;

const char *history_table_of(const char *name)
{
	return strncasecmp(name, HISTORY_PREFIX, strlen(HISTORY_PREFIX)) == 0 ? name + strlen(HISTORY_PREFIX) : nullptr;
}

static struct recorder *recorder_of(sqlite3 *db)
{
	return sqlite3_get_clientdata(db, RECORDER);
}

/* --- authors --- */

void history_sign(struct buf *sql, const char *user, bool is_ddl)
{
	assert(sql->len >= 2 && strcmp(sql->data + sql->len - 2, "*/") == 0);
	sql->len -= 2;
	buf_printf(sql, "%c", is_ddl ? SIGNED_DDL : SIGNED_ROWS);
	buf_add_hex(sql, user, strlen(user));
	buf_puts(sql, "*/");
}

bool history_signature(const char *sql, struct history_author *ret)
{
	if (sql == nullptr || strncmp(sql, MARK, strlen(MARK)) != 0)
		return false;
	sql += strlen(MARK);
	sql += strspn(sql, "0123456789abcdef ");
	if (*sql != SIGNED_ROWS && *sql != SIGNED_DDL)
		return false;

	*ret = (struct history_author){.is_ddl = *sql++ == SIGNED_DDL};
	size_t len = MIN(strspn(sql, "0123456789abcdef") / 2, sizeof ret->user - 1);
	for (size_t i = 0; i < len; i++)
		ret->user[i] = (char)strtoul((char[]){sql[2 * i], sql[2 * i + 1], '\0'}, nullptr, 16);
	return true;
}

/* --- the list of changes --- */

static size_t total_bytes(const struct recorder *r)
{
	return r->count > 0 ? r->changes[r->count - 1].total_bytes : 0;
}

static void keep_changes(struct recorder *r, size_t count)
{
	while (r->count > count)
		free(r->changes[--r->count].texts);
}

static const char *copy_text(char **at, const char *text)
{
	char *copy = *at;

	if (text == nullptr)
		return nullptr;
	*at = stpcpy(copy, text) + 1;
	return copy;
}

static struct change *add_change(struct recorder *r, const struct table *t, const struct history_entry *entry)
{
	size_t bytes = history_entry_bytes(entry);
	char *texts = mem_alloc(bytes), *at = texts; /* the overhead of a row leaves room for the NULs */

	if (r->count == r->capacity) {
		r->capacity = MAX(2 * r->capacity, 16);
		r->changes = mem_resize(r->changes, r->capacity * sizeof(*r->changes));
	}
	struct change *c = &r->changes[r->count];
	*c = (struct change){.table = t, .entry = *entry, .texts = texts, .total_bytes = total_bytes(r) + bytes};
	c->entry.user = copy_text(&at, entry->user);
	c->entry.old_row = copy_text(&at, entry->old_row);
	c->entry.new_row = copy_text(&at, entry->new_row);
	c->entry.types = copy_text(&at, entry->types);
	c->entry.ordinal = (int64_t)++r->count;
	return c;
}

static bool is_reread(const struct change *c)
{
	return strcmp(c->entry.operation, HISTORY_REREAD) == 0;
}

/* It is not repeated for each further statement, so a full list grows only by the number of tables and users. */
static void add_reread(struct recorder *r, const struct table *t, const char *cause, bool begins_anew)
{
	const struct history_entry entry = {.user = r->author.user, .operation = HISTORY_REREAD, .new_row = cause, .types = ""};

	for (size_t i = r->count; i > 0 && is_reread(&r->changes[i - 1]) && !begins_anew; i--)
		if (r->changes[i - 1].table == t && strcmp(r->changes[i - 1].entry.user, entry.user) == 0)
			return;
	add_change(r, t, &entry)->begins_anew = begins_anew;
}

/* --- tables --- */

static struct table *find_table(struct recorder *r, const char *name)
{
	struct table *t = r->tables;

	while (t != nullptr && sqlite3_stricmp(t->name, name) != 0)
		t = t->next;
	if (t == nullptr) {
		t = mem_alloc(sizeof(*t));
		t->name = mem_strdup(name);
		t->next = r->tables;
		r->tables = t;
	}
	return t;
}

static void forget_schema(struct recorder *r)
{
	for (struct table *t = r->tables; t != nullptr; t = t->next) {
		history_layout_free(t->layout);
		t->layout = nullptr;
		t->is_known = false;
	}
}

/* --- savepoints and the end of the transaction --- */

static void keep_savepoints(struct recorder *r, const struct savepoint *innermost)
{
	while (r->savepoint != innermost) {
		struct savepoint *outer = r->savepoint->outer;

		free(r->savepoint);
		r->savepoint = outer;
	}
}

void history_note_statement(sqlite3_stmt *stmt)
{
	struct recorder *r = recorder_of(sqlite3_db_handle(stmt));

	if (r == nullptr || r->tables == nullptr)
		return;
	const char *sql = sqlite3_sql(stmt), *end = sql + strlen(sql);
	struct token verb = token_next_solid(sql, end), last = verb;
	if (!token_is_word(&verb, "SAVEPOINT") && !token_is_word(&verb, "RELEASE") && !token_is_word(&verb, "ROLLBACK"))
		return;

	/* A ROLLBACK without a name has left no tables. */
	for (struct token t = verb; t.kind != TOKEN_END && !token_is_symbol(&t, ';'); t = token_next_solid(t.at + t.len, end))
		last = t;
	struct savepoint *named = mem_alloc(sizeof(*named) + last.len + 1), *found = r->savepoint;
	(void)token_value(&last, named->name, last.len + 1);
	if (token_is_word(&verb, "SAVEPOINT")) {
		named->outer = r->savepoint;
		named->change_count = r->count;
		r->savepoint = named;
		return;
	}
	while (found != nullptr && sqlite3_stricmp(found->name, named->name) != 0)
		found = found->outer;
	free(named);

	if (token_is_word(&verb, "RELEASE")) {
		keep_savepoints(r, found != nullptr ? found->outer : nullptr);
		return;
	}
	keep_savepoints(r, found);
	keep_changes(r, found != nullptr ? found->change_count : 0);
	forget_schema(r);
}

static void reset(void *arg)
{
	struct recorder *r = arg;

	r->is_running = false;
	keep_savepoints(r, nullptr);
	keep_changes(r, 0);
	free(r->changes);
	r->changes = nullptr;
	r->capacity = 0;
	forget_schema(r);
	while (r->tables != nullptr) {
		struct table *next = r->tables->next;

		free(r->tables->name);
		free(r->tables);
		r->tables = next;
	}
	history_schema_done(&r->schema);
	buf_done(&r->old_row);
	buf_done(&r->new_row);
	buf_done(&r->types);
}

/* No change is committed without its record. */
static int commit_cb(void *arg)
{
	const struct recorder *r = arg;

	return r->count > 0;
}

/* --- recording --- */

static int record(struct recorder *r, struct table *t, int operation)
{
	struct history_entry entry = {.user = r->author.user, .operation = "update"};

	if (t->layout == nullptr)
		TRY(history_layout_new(r->db, t->name, float4_test, &t->layout));
	buf_clear(&r->old_row);
	buf_clear(&r->new_row);
	buf_clear(&r->types);
	if (operation == SQLITE_INSERT) {
		entry.operation = "insert";
	} else {
		TRY(history_row_put(t->layout, false, HISTORY_ROW_MAX_BYTES, &r->old_row, &r->types));
		entry.old_row = r->old_row.data;
	}
	if (operation == SQLITE_DELETE) {
		entry.operation = "delete";
	} else {
		TRY(history_row_put(t->layout, true, HISTORY_ROW_MAX_BYTES, &r->new_row, &r->types));
		entry.new_row = r->new_row.data;
	}
	entry.types = r->types.data;

	if (total_bytes(r) + history_entry_bytes(&entry) > HISTORY_COMMIT_MAX_BYTES)
		return SQLITE_TOOBIG;
	(void)add_change(r, t, &entry);
	return SQLITE_OK;
}

/* Some of a statement's changes are of no use to a watcher, and would only displace older ones. */
static void leave_gap(struct recorder *r, struct table *t, const char *cause)
{
	t->gap = cause;
	for (struct table *other = r->tables; other != nullptr; other = other->next)
		for (size_t i = r->first_change; i < r->count && other->gap == nullptr; i++)
			if (r->changes[i].table == other)
				other->gap = cause;
	keep_changes(r, r->first_change);
}

static void preupdate_cb(void *arg, sqlite3 *db, int operation, const char *, const char *name, sqlite3_int64, sqlite3_int64)
{
	struct recorder *r = arg;

	if (!r->is_running || r->failure != SQLITE_OK)
		return;
	struct table *t = find_table(r, name);
	if (!t->is_known)
		r->failure = history_table_find(db, name, &t->has_history);
	t->is_known = r->failure == SQLITE_OK;
	if (!t->is_known || !t->has_history || t->gap != nullptr)
		return;
	if (r->author.is_ddl) { /* it copies or converts the rows */
		t->gap = CAUSE_SCHEMA;
		return;
	}

	int rc = record(r, t, operation);
	if (rc == SQLITE_OK || !r->is_running) /* the error has rolled the transaction back */
		return;
	/* On the event loop, SQLite's limits are lower and the statement can still move to a thread. */
	bool is_on_loop = sqlite3_limit(db, SQLITE_LIMIT_LENGTH, -1) < HISTORY_ROW_MAX_BYTES;
	if (is_on_loop || budget_is_spent() || rc == SQLITE_NOMEM || rc == SQLITE_INTERRUPT)
		r->failure = rc;
	else
		leave_gap(r, t, rc == SQLITE_TOOBIG ? HISTORY_TOO_LARGE : CAUSE_UNKNOWN);
}

void history_prepare(sqlite3 *db)
{
	struct recorder *r = recorder_of(db);

	if (r != nullptr)
		sqlite3_preupdate_hook(db, preupdate_cb, r);
}

int history_begin_statement(sqlite3 *db, const struct history_author *author)
{
	struct recorder *r = recorder_of(db);

	if (r == nullptr || sqlite3_get_autocommit(db))
		return SQLITE_MISUSE;
	history_prepare(db);
	r->author = *author;
	r->first_change = r->count;
	r->failure = SQLITE_OK;
	for (struct table *t = r->tables; t != nullptr; t = t->next)
		t->gap = nullptr;
	history_schema_done(&r->schema);
	if (author->is_ddl)
		TRY(history_schema_read(db, &r->schema));
	r->is_running = true;
	return SQLITE_OK;
}

static void redefined_cb(void *arg, const char *name, bool is_new)
{
	struct recorder *r = arg;

	add_reread(r, find_table(r, name), is_new ? CAUSE_START : CAUSE_SCHEMA, is_new);
}

int history_end_statement(sqlite3 *db, bool has_succeeded)
{
	struct recorder *r = recorder_of(db);

	sqlite3_preupdate_hook(db, nullptr, nullptr);
	if (r == nullptr || !r->is_running) /* the transaction was rolled back */
		return SQLITE_OK;
	r->is_running = false;
	if (r->author.is_ddl)
		forget_schema(r);
	if (!has_succeeded || r->failure != SQLITE_OK) {
		keep_changes(r, r->first_change);
		return has_succeeded ? r->failure : SQLITE_OK;
	}

	for (const struct table *t = r->tables; t != nullptr; t = t->next)
		if (t->gap != nullptr)
			add_reread(r, t, t->gap, false);
	if (!r->author.is_ddl)
		return SQLITE_OK;

	/* A failure in there can roll back, and so end r->schema. */
	AUTO(history_schema_done) struct history_schema before = r->schema;
	r->schema = (struct history_schema){};
	return history_schema_follow(db, &before, redefined_cb, r);
}

/* --- writing --- */

size_t history_pending_bytes(sqlite3 *db)
{
	const struct recorder *r = recorder_of(db);

	return r != nullptr ? total_bytes(r) : 0;
}

/* The canonical form of a timestamptz. */
static void format_now(char ret[static 40])
{
	char *end = strchr(clock_format_wall(clock_wall_ms(), ret), 'Z');

	*strchr(ret, 'T') = ' ';
	while (end[-1] == '0')
		end--;
	if (end[-1] == '.')
		end--;
	str_copy(end, 40 - (size_t)(end - ret), "+00:00");
}

static int write_tables(const struct recorder *r, int64_t revision)
{
	AUTO(free_local) struct history_entry *entries = mem_alloc((r->count + 1) * sizeof(*entries));
	char now[40];

	format_now(now);
	for (const struct table *t = r->tables; t != nullptr; t = t->next) {
		bool has_history = false;
		size_t count = 0;

		for (size_t i = 0; i < r->count; i++) {
			if (r->changes[i].table != t)
				continue;
			if (r->changes[i].begins_anew)
				count = 0;
			entries[count++] = r->changes[i].entry;
		}
		if (count > 0)
			TRY(history_table_find(r->db, t->name, &has_history));
		if (has_history)
			TRY(history_table_append(r->db, t->name, revision, now, entries, count));
	}
	return SQLITE_OK;
}

struct interruption {
	struct recorder *recorder;
	const char *cause;
};

static void interrupted_cb(void *arg, const char *name, bool)
{
	const struct interruption *i = arg;

	add_reread(i->recorder, find_table(i->recorder, name), i->cause, true);
}

static int interrupt_all(struct recorder *r, const char *cause)
{
	AUTO(buf_done) struct buf row = {};

	buf_puts(&row, "{\"cause\":");
	history_put_string(&row, cause != nullptr ? cause : "");
	buf_puts(&row, "}");
	r->author = (struct history_author){};
	return history_schema_follow(r->db, &(struct history_schema){}, interrupted_cb, &(struct interruption){r, row.data});
}

/* A failed write can roll the transaction back, and so reset the recorder. The changes are therefore taken out of it. */
static void record_function(sqlite3_context *ctx, int count, sqlite3_value **args)
{
	struct recorder *r = sqlite3_user_data(ctx);
	int rc = count > 1 ? interrupt_all(r, (const char *)sqlite3_value_text(args[1])) : SQLITE_OK;
	struct recorder taken = *r;

	*r = (struct recorder){.db = taken.db};
	sqlite3_preupdate_hook(r->db, nullptr, nullptr);
	if (rc == SQLITE_OK)
		rc = write_tables(&taken, sqlite3_value_int64(args[0]));
	reset(&taken);
	if (rc != SQLITE_OK)
		sqlite3_result_error_code(ctx, rc);
}

static void free_recorder(void *arg)
{
	struct recorder *r = arg;

	sqlite3_rollback_hook(r->db, nullptr, nullptr); /* closing the connection rolls back after this */
	reset(r);
	free(r);
}

int history_register(sqlite3 *db)
{
	struct recorder *r = mem_alloc(sizeof(*r));

	r->db = db;
	TRY(sqlite3_set_clientdata(db, RECORDER, r, free_recorder)); /* takes r */
	sqlite3_commit_hook(db, commit_cb, r);
	sqlite3_rollback_hook(db, reset, r);
	for (int count = 1; count <= 2; count++)
		TRY(sqlite3_create_function(db, HISTORY_FUNCTION, count, SQLITE_UTF8 | SQLITE_DIRECTONLY, r, record_function,
		                            nullptr, nullptr));
	return SQLITE_OK;
}

void history_set_float4_test(history_float4_test *is_float4)
{
	float4_test = is_float4;
}
