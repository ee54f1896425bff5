#include "store/frontend/work/lease_table.h"

#include "core/base/clock.h"
#include "store/dq/dq_sync.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/work_place.h"

#include <assert.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define BATCH_MAX 256 /* rows of one transaction */

enum column {
	COLUMN_NAME,
	COLUMN_HOLDER,
	COLUMN_USER,
	COLUMN_KEY,
	COLUMN_TOKEN,
	COLUMN_TTL,
	COLUMN_IS_REVOKED,
	COLUMN_USER_ID
};

static const char *const create_sql[] = {
        "CREATE TABLE IF NOT EXISTS " LEASE_TABLE " (name TEXT NOT NULL PRIMARY KEY, holder TEXT NOT NULL,"
        " user_name TEXT NOT NULL, request_key TEXT NOT NULL, token INTEGER NOT NULL, ttl_ms INTEGER NOT NULL,"
        " is_revoked INTEGER NOT NULL, user_id INTEGER NOT NULL) STRICT, WITHOUT ROWID",
        "CREATE TABLE IF NOT EXISTS " LEASE_TOKEN_TABLE " (id INTEGER PRIMARY KEY, token INTEGER NOT NULL) STRICT",
};

/* The row without a name has the last token. */
static const char load_sql[] =
        "SELECT name, holder, user_name, request_key, token, ttl_ms, is_revoked, user_id FROM " LEASE_TABLE
        " UNION ALL SELECT '', '', '', '', token, 0, 0, 0 FROM " LEASE_TOKEN_TABLE;

/* --- the memory --- */

struct lease *lease_table_find(const struct lease_table *t, const char *name)
{
	struct lease *l;

	HASH_FIND_STR(t->leases, name, l);
	return l;
}

struct lease *lease_table_add(struct lease_table *t, const char *name)
{
	struct lease *l = mem_alloc(sizeof(*l));

	STR_COPY(l->row.name, name);
	HASH_ADD_STR(t->leases, row.name, l);
	return l;
}

void lease_table_remove(struct lease_table *t, struct lease *l)
{
	assert(l->row.token == 0 && lease_is_stored(l));
	HASH_DEL(t->leases, l);
	free(l);
}

void lease_table_change(struct lease_table *t, struct lease *l)
{
	if (!l->is_changed)
		TAILQ_INSERT_TAIL(&t->changed, l, changed_link);
	l->is_changed = true;
}

/* The stored counter survives a clock that goes back, and the clock survives a store that goes back, as in a rebuild. */
int64_t lease_table_next_token(struct lease_table *t)
{
	t->last_token = MAX(t->last_token + 1, clock_wall_ms() * 1000);
	return t->last_token;
}

/* The leadership is only polled, so a paused node can miss a change. No other leader acts without a new generation. */
bool lease_table_is_current(const struct lease_table *t)
{
	const struct node_leader *leader = node_leader(t->ws->node);

	return leader->is_self && leader->change_count == t->leadership &&
	       admin_lease_generation(t->ws->admin) == t->generation;
}

bool lease_table_may_decide(const struct lease_table *t)
{
	return t->is_loaded && lease_table_is_current(t) && admin_lease_is_valid(t->ws->admin);
}

static void stop_work(struct lease_table *t)
{
	work_abandon(t->work);
	t->work = nullptr;
	t->step = LEASE_IDLE;
}

static void forget_leases(struct lease_table *t)
{
	struct lease *l = t->leases, *next;

	HASH_CLEAR(hh, t->leases);
	for (; l != nullptr; l = next) {
		next = l->hh.next;
		free(l);
	}
	TAILQ_INIT(&t->changed);
	TAILQ_INIT(&t->batch);
	t->is_loaded = t->has_tables = false;
}

void lease_table_clear(struct lease_table *t)
{
	if (t->step != LEASE_COMMITTING) /* the next load waits for a commit, or it could miss it */
		stop_work(t);
	forget_leases(t);
	t->leadership = node_leader(t->ws->node)->change_count;
	t->generation = admin_lease_generation(t->ws->admin);
}

/* --- loading --- */

static struct work_for users_database(const struct lease_table *t)
{
	return (struct work_for){.ws = t->ws, .db = &t->ws->databases[0]};
}

static const char *text_of(const struct dq_value *v)
{
	return v->type == DQ_TEXT ? v->u.s.data : "";
}

/* The previous leader may have confirmed a renewal until this node got the controller's lease, and that was before this read.
 */
static void load_row(struct lease_table *t, const struct dq_value *v)
{
	struct lease *l;

	t->last_token = MAX(t->last_token, v[COLUMN_TOKEN].u.i);
	if (text_of(&v[COLUMN_NAME])[0] == '\0')
		return;
	l = lease_table_add(t, text_of(&v[COLUMN_NAME]));
	STR_COPY(l->row.holder, text_of(&v[COLUMN_HOLDER]));
	STR_COPY(l->row.user, text_of(&v[COLUMN_USER]));
	STR_COPY(l->row.key, text_of(&v[COLUMN_KEY]));
	l->row.token = l->stored_token = v[COLUMN_TOKEN].u.i;
	l->row.ttl_ms = v[COLUMN_TTL].u.i;
	l->row.is_revoked = v[COLUMN_IS_REVOKED].u.i != 0;
	l->row.user_id = v[COLUMN_USER_ID].u.i;
	l->may_have_row = true;
	l->deadline_ms = clock_now_ms() + l->row.ttl_ms;
}

static void loaded_cb(void *arg, const struct work_result *r)
{
	struct lease_table *t = arg;
	bool is_unused = r->error != nullptr && strcmp(r->error->sqlstate, "42P01") == 0;

	for (size_t i = 0; i < r->row_count; i++)
		load_row(t, &r->values[i * LEASE_COLUMNS]);
	if (!r->is_last)
		return;
	t->work = nullptr;
	t->step = LEASE_IDLE;
	if (r->error != nullptr && !is_unused) {
		forget_leases(t);
		t->synced(t, r->error);
		return;
	}
	t->is_loaded = true;
	t->has_tables = !is_unused;
	t->stored_last_token = 0;
	t->synced(t, nullptr);
}

static void load(struct lease_table *t)
{
	struct work_for who = users_database(t);
	struct work_stmt st = {.sql = load_sql, .is_readonly = true, .returns_rows = true};

	t->step = LEASE_LOADING;
	t->work = work_new_guest(&who, WORK_READ, &st, loaded_cb, t);
	if (t->work->job != nullptr) /* renewals wait for it, so it must not wait for the applications' queries */
		reader_expedite(t->work->job);
}

/* --- writing --- */

/* After an error the batch may or may not have been committed. Writing it again is right in both cases. */
static void end_batch(struct lease_table *t, const struct sqlerr *e)
{
	struct lease *l;

	while ((l = TAILQ_FIRST(&t->batch)) != nullptr) {
		TAILQ_REMOVE(&t->batch, l, batch_link);
		l->is_in_batch = false;
		if (e != nullptr) {
			l->may_have_row = l->may_have_row || t->step == LEASE_COMMITTING;
			lease_table_change(t, l);
		} else {
			l->stored_token = l->batch_token;
			l->may_have_row = l->batch_token != 0;
		}
	}
	if (e == nullptr && t->is_loaded) {
		t->stored_last_token = t->batch_last_token;
		t->has_tables = t->has_tables || t->created_count > 0;
	}
	stop_work(t);
	t->synced(t, e);
}

static void committed_cb(void *arg, const struct work_result *r)
{
	struct lease_table *t = arg;

	t->work = nullptr;
	end_batch(t, r->error);
}

static void write_next(struct lease_table *t);

static void written_cb(void *arg, const struct work_result *r)
{
	if (r->error != nullptr)
		end_batch(arg, r->error);
	else if (r->is_last)
		write_next(arg);
}

static void run(struct lease_table *t, const char *sql, size_t param_count)
{
	struct work_stmt st = {.sql = sql, .params = t->params, .param_count = param_count, .tables = LEASE_TABLE "\0"};

	work_run(t->work, &st, written_cb, t);
}

static void create_table(struct lease_table *t)
{
	struct work_stmt st = {.sql = create_sql[t->created_count++], .is_alone = true, .is_ddl = true};

	work_run(t->work, &st, written_cb, t);
}

static void write_row(struct lease_table *t, struct lease *l)
{
	TAILQ_INSERT_TAIL(&t->batch, l, batch_link);
	l->is_in_batch = true;
	l->batch_token = l->row.token;
	t->batch_count++;

	t->written = l->row;
	t->params[COLUMN_NAME] = dq_param_text(t->written.name);
	t->params[COLUMN_HOLDER] = dq_param_text(t->written.holder);
	t->params[COLUMN_USER] = dq_param_text(t->written.user);
	t->params[COLUMN_KEY] = dq_param_text(t->written.key);
	t->params[COLUMN_TOKEN] = dq_param_integer(t->written.token);
	t->params[COLUMN_TTL] = dq_param_integer(t->written.ttl_ms);
	t->params[COLUMN_IS_REVOKED] = dq_param_integer(t->written.is_revoked);
	t->params[COLUMN_USER_ID] = dq_param_integer(t->written.user_id);
	if (l->row.token != 0)
		run(t, "REPLACE INTO " LEASE_TABLE " VALUES (?, ?, ?, ?, ?, ?, ?, ?)", LEASE_COLUMNS);
	else
		run(t, "DELETE FROM " LEASE_TABLE " WHERE name = ?", 1);
}

static void unlist(struct lease_table *t, struct lease *l)
{
	TAILQ_REMOVE(&t->changed, l, changed_link);
	l->is_changed = false;
}

/* NULL: the batch is complete. A lease that was given up before it had a row needs no write. */
static struct lease *next_changed(struct lease_table *t)
{
	struct lease *l;

	while ((l = TAILQ_FIRST(&t->changed)) != nullptr && !l->is_in_batch && t->batch_count < BATCH_MAX) {
		if (l->row.token != 0 || l->may_have_row)
			return l;
		unlist(t, l);
	}
	return nullptr;
}

static bool has_new_token(const struct lease_table *t)
{
	for (const struct lease *l = TAILQ_FIRST(&t->batch); l != nullptr; l = TAILQ_NEXT(l, batch_link))
		if (l->batch_token > t->batch_last_token)
			return true;
	return false;
}

static void write_next(struct lease_table *t)
{
	struct lease *l = next_changed(t);

	if (l != nullptr && !t->has_tables && t->created_count < countof(create_sql)) {
		create_table(t);
	} else if (l != nullptr) {
		unlist(t, l);
		write_row(t, l);
	} else if (has_new_token(t)) {
		t->batch_last_token = t->last_token;
		t->params[0] = dq_param_integer(t->last_token);
		run(t, "REPLACE INTO " LEASE_TOKEN_TABLE " VALUES (1, ?)", 1);
	} else {
		t->step = LEASE_COMMITTING;
		work_finish(t->work, true, committed_cb, t);
	}
}

/* A transaction ends with the Raft term in which it began. So if the memory is valid now, no other leader precedes the commit.
 */
static void begun_cb(void *arg, const struct work_result *r)
{
	struct lease_table *t = arg;
	struct sqlerr e = SQLERR_INIT;

	if (r->error != nullptr) {
		t->work = nullptr;
		end_batch(t, r->error);
	} else if (!lease_table_may_decide(t)) {
		gate_error(t->ws, GATE_LEADER | GATE_LEASE, &e);
		end_batch(t, &e);
	} else {
		t->step = LEASE_WRITING;
		t->created_count = t->batch_count = 0;
		t->batch_last_token = t->stored_last_token;
		write_next(t);
	}
}

static void begin(struct lease_table *t)
{
	struct work_for who = users_database(t);
	struct work_stmt st = {.intent = TX_INTENT_WRITE};

	t->step = LEASE_QUEUED;
	t->work = work_new_guest(&who, WORK_BEGIN, &st, begun_cb, t);
}

/* --- transactions of former holders --- */

static bool is_required(const struct work *tx, int64_t token)
{
	const int64_t *tokens = (const void *)tx->required_tokens.data;

	for (size_t i = 0; i < tx->required_tokens.len / sizeof(*tokens); i++)
		if (tokens[i] == token)
			return true;
	return false;
}

static bool requires_ended_lease(const struct lease_table *t, const struct work *tx)
{
	if (tx->required_tokens.len == 0)
		return false;
	for (const struct lease *l = TAILQ_FIRST(&t->changed); l != nullptr; l = TAILQ_NEXT(l, changed_link)) {
		bool has_ended = l->row.token != l->stored_token || l->row.is_revoked;

		if (has_ended && is_required(tx, l->stored_token))
			return true;
	}
	return false;
}

/* A holder that hangs in a transaction has the slot, and would keep its successor out for as long as it likes. */
static void preempt(struct lease_table *t)
{
	for (struct work *tx = TAILQ_FIRST(&t->ws->held), *next; tx != nullptr; tx = next) {
		next = TAILQ_NEXT(tx, held);
		if (tx->kind >= WORK_COMMIT || !requires_ended_lease(t, tx))
			continue;
		tx->has_lost_lease = true;
		if (tx->is_busy)
			work_cancel(tx);
		else
			work_lose(tx);
	}
}

/* --- life --- */

void lease_table_sync(struct lease_table *t)
{
	if (t->step == LEASE_IDLE && !t->is_loaded)
		load(t);
	else if (t->step == LEASE_IDLE && !TAILQ_EMPTY(&t->changed))
		begin(t);
	if (t->step == LEASE_QUEUED)
		preempt(t);
}

void lease_table_init(struct lease_table *t, struct works *ws, void (*synced)(struct lease_table *t, const struct sqlerr *e))
{
	*t = (struct lease_table){.ws = ws, .synced = synced};
	TAILQ_INIT(&t->changed);
	TAILQ_INIT(&t->batch);
}

void lease_table_done(struct lease_table *t)
{
	stop_work(t);
	forget_leases(t);
}
