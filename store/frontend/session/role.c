#include "store/frontend/session/role.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/client_tls.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/grant.h"

#include <assert.h>
#include <ctype.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define FOLLOW_MS   2000 /* open sessions learn of a change this late */
#define AGAIN_MS    100
#define SLICE_NS    (2 * CLOCK_NS_PER_MS)
#define PATIENCE_MS 4000 /* while there is a leader that does not answer well */
#define SLOW_MS     500  /* a leader that takes longer may be unreachable */
#define RECENT_MS   5000 /* for so long, the leader's answer may be newer than the local copy */
#define MOCK_SIZE   80

/* The result of one query, and of a second one in a store that uses privileges on tables. */
struct role_set {
	struct role *list; /* by name */
	size_t count;
	char mock[MOCK_SIZE]; /* "": nothing has been read yet */
	bool requires_tls, uses_grants;
	json_t *grants;                      /* text/grant.h, by the table's name in lower case; nullptr: not read */
	uint64_t schema_changes, leadership; /* of config, before they were read */
};

/* The leader, or this node's copy of the database. */
struct role_source {
	struct role_set users, next; /* next: what is being read */
	struct work *job;
	int64_t began_ms, read_ms; /* of the last query, and the last that succeeded */
	uv_timer_t timer;
};

struct roles {
	struct frontend *f;
	struct role_source leader, local;
	struct session_list asking, reading; /* reading: the leader's query that runs began after they asked */
	bool is_answering; /* those in reading have their answer; a crowd is told in slices, so that it does not hold up the
	                      loop */
	int64_t gives_up_ms;
	bool is_wanted; /* notifications wait for the next query */
	bool has_failed;
	uint64_t failed_leadership; /* (change_count) under which the leader's query last failed */
	struct sqlerr local_error;  /* of the last query of the local copy */
	unsigned closed_count;      /* of the two timers */
	void (*done_cb)(void *arg);
	void *done_arg;
};

static void fetch(struct roles *r);
static void timer_cb(uv_timer_t *timer);

/* --- the users --- */

static int compare_name(const void *name, const void *role)
{
	return strcmp(name, ((const struct role *)role)->name);
}

static const struct role *find(const struct role_set *set, const char *name)
{
	return set->count == 0 ? nullptr : bsearch(name, set->list, set->count, sizeof(*set->list), compare_name);
}

static bool is_same_role(const struct role *a, const struct role *b)
{
	if (a == nullptr || b == nullptr)
		return a == b;
	return memcmp(a, b, sizeof(*a)) == 0;
}

/* An unconfirmed session reads local data, so it goes by the users of that age. */
static const struct role_set *users_of(const struct session *s)
{
	return s->is_unconfirmed ? &s->f->roles->local.users : &s->f->roles->leader.users;
}

const struct role *role_find(const struct frontend *f, const char *name)
{
	return f->roles == nullptr ? nullptr : find(&f->roles->leader.users, name);
}

const struct role *role_of(const struct session *s)
{
	return s->f->roles == nullptr ? nullptr : find(users_of(s), s->user);
}

const struct role *role_at(const struct session *s, size_t index)
{
	return index < users_of(s)->count ? &users_of(s)->list[index] : nullptr;
}

const char *role_mock_secret(const struct session *s)
{
	return users_of(s)->mock;
}

bool role_requires_tls(const struct session *s)
{
	return users_of(s)->requires_tls;
}

bool role_may_lag(const struct session *s)
{
	const struct roles *r = s->f->roles;
	bool is_recent = r->leader.read_ms != 0 && clock_now_ms() - r->leader.read_ms < RECENT_MS;

	return is_recent && !is_same_role(find(&r->leader.users, s->user), find(&r->local.users, s->user));
}

bool role_expects_leader(const struct frontend *f)
{
	const struct node_leader *l = node_leader(f->node);

	return l->id != 0 || !f->roles->has_failed || f->roles->failed_leadership != l->change_count;
}

void role_apply(struct session *s, const struct role *role)
{
	size_t index = (size_t)(s->db - s->f->works.databases);

	s->is_superuser = role->is_superuser;
	s->right = role->is_superuser ? RIGHT_ADMIN : role->rights[index];
	s->role_id = role->id;
	s->table_privileges = s->db->is_system ? 0 : role->table_privileges;
}

/* --- their privileges on tables --- */

/* Returned. */
static char *fold(const char *table)
{
	char *key = mem_strdup(table);

	for (char *c = key; *c != '\0'; c++)
		*c = (char)tolower((unsigned char)*c);
	return key;
}

unsigned role_privileges_on(const struct session *s, const char *table)
{
	if (s->f->roles == nullptr || s->table_privileges == 0)
		return 0;

	AUTO(free_local) char *key = fold(table);
	return grant_of(json_object_get(users_of(s)->grants, key), s->role_id);
}

static bool has_current_schema(const struct frontend *f, const struct role_set *set)
{
	return set->schema_changes == f->works.databases[0].schema_changes &&
	       set->leadership == node_leader(f->node)->change_count;
}

bool role_has_current_privileges(const struct session *s)
{
	struct roles *r = s->f->roles;

	if (r == nullptr)
		return false;
	if (has_current_schema(s->f, &r->leader.users))
		return true;
	r->is_wanted = true;
	if (r->leader.job == nullptr)
		uv_timer_start(&r->leader.timer, timer_cb, 0, 0);
	return false;
}

static void sum_up_grants(struct role_set *set)
{
	const char *table;
	json_t *grants;

	json_object_foreach(set->grants, table, grants) {
		for (size_t i = 0; i < set->count; i++)
			set->list[i].table_privileges |= grant_of(grants, set->list[i].id);
	}
}

/* --- open sessions follow --- */

static void follow(struct roles *r, const struct role_set *set)
{
	struct session *s, *next;
	struct sqlerr e = SQLERR_INIT;

	for (s = TAILQ_FIRST(&r->f->sessions); s != NULL; s = next) {
		const struct role *role = s->is_role ? find(set, s->user) : NULL;

		next = TAILQ_NEXT(s, link);
		if (!s->is_role || s->phase != SESSION_READY || users_of(s) != set)
			continue;
		if (role != NULL && role->id != s->role_id) /* a new user has the name */
			role = NULL;
		if (role != NULL && role->can_login) {
			role_apply(s, role);
			continue;
		}
		sqlerr_set(&e, "57P01", "terminating connection because user \"%s\" %s", s->user,
		           role == NULL ? "has been dropped" : "is no longer permitted to log in");
		s->protocol->end(s, &e);
	}
}

/* --- the query --- */

static const char *text_at(const struct dq_value *v)
{
	return v->type == DQ_TEXT ? v->u.s.data : "";
}

static int64_t number_at(const struct dq_value *v)
{
	return v->type == DQ_INTEGER ? v->u.i : 0;
}

static enum right right_at(const struct dq_value *v)
{
	int64_t n = number_at(v);

	return n >= RIGHT_NONE && n <= RIGHT_ADMIN ? (enum right)n : RIGHT_NONE;
}

#define COLUMNS 12
static const char select_all[] =
        "SELECT l.mock, r.name, r.verifier, r.can_login, r.is_superuser, r.connection_limit, r.valid_until, "
        "r.config_right, r.mha_right, (SELECT value FROM policy WHERE name = '" CLIENT_TLS_POLICY "'), r.rowid, "
        "EXISTS (SELECT 1 FROM schema_version WHERE version = ?) FROM secret_login l LEFT JOIN secret_role r ORDER BY r.name";

#define GRANT_COLUMNS 2
static const char select_grants[] = "SELECT name, sql FROM sqlite_master WHERE type IN ('table', 'view')"
                                    " AND instr(sql, '\"" GRANT_MEMBER "\"')";

static void add_grants(struct role_set *set, const struct dq_value *v)
{
	AUTO(free_local) char *key = fold(text_at(&v[0]));
	json_t *grants = grant_read(text_at(&v[1]));

	if (grants != nullptr)
		json_object_set_new_nocheck(set->grants, key, grants);
}

static void add_row(struct role_set *set, const struct dq_value *v)
{
	struct role *role;

	str_copy(set->mock, sizeof(set->mock), text_at(&v[0]));
	set->requires_tls = strcmp(text_at(&v[9]), "required") == 0;
	set->uses_grants = number_at(&v[11]) != 0;
	if (v[1].type != DQ_TEXT) /* there are no users */
		return;
	if (set->count % 16 == 0)
		set->list = mem_resize(set->list, (set->count + 16) * sizeof(*set->list));
	role = &set->list[set->count++];
	memset(role, 0, sizeof(*role)); /* compared as a whole */
	str_copy(role->name, sizeof(role->name), text_at(&v[1]));
	str_copy(role->verifier, sizeof(role->verifier), text_at(&v[2]));
	role->can_login = number_at(&v[3]) != 0;
	role->is_superuser = number_at(&v[4]) != 0;
	role->connection_limit = number_at(&v[5]);
	role->valid_until_ms = number_at(&v[6]);
	role->rights[0] = right_at(&v[7]);
	role->rights[1] = right_at(&v[8]);
	role->id = number_at(&v[10]);
}

static void set_done(struct role_set *set)
{
	free(set->list);
	json_decref(set->grants);
	*set = (struct role_set){};
}

static bool has_same_roles(const struct role_set *a, const struct role_set *b)
{
	if (a->count != b->count)
		return false;
	for (size_t i = 0; i < a->count; i++)
		if (!is_same_role(&a->list[i], &b->list[i]))
			return false;
	return true;
}

/* pg_roles and its like. */
static void show_in_catalogs(const struct roles *r, const struct role_set *set)
{
	struct shadow_role *list = mem_alloc((set->count + 1) * sizeof(*list));
	size_t i;

	for (i = 0; i < set->count; i++)
		list[i] = (struct shadow_role){set->list[i].name, set->list[i].is_superuser, set->list[i].id};
	for (i = 0; i < FRONTEND_DATABASES; i++)
		shadow_set_roles(r->f->works.databases[i].shadow, list, set->count);
	free(list);
}

static void take_over(struct roles *r, struct role_source *from)
{
	sum_up_grants(&from->next);

	bool is_same = from->read_ms != 0 && has_same_roles(&from->users, &from->next);
	set_done(&from->users);
	from->users = from->next;
	from->next = (struct role_set){};
	from->read_ms = clock_now_ms();
	if (is_same)
		return;
	if (from == &r->leader || r->leader.read_ms == 0)
		show_in_catalogs(r, &from->users);
	follow(r, &from->users);
}

/* Returns whether a query for them has begun. The leader's answer with the users came behind its news of schema changes. */
static bool query_grants(struct roles *r, struct role_source *from, work_cb cb)
{
	static const struct work_stmt stmt = {.sql = select_grants, .returns_rows = true, .is_readonly = true};
	struct work_for who = {.ws = &r->f->works, .db = &r->f->works.databases[0], .is_stale = from == &r->local};
	struct role_set *next = &from->next;

	next->schema_changes = who.db->schema_changes;
	next->leadership = node_leader(r->f->node)->change_count;
	if (!next->uses_grants)
		return false;
	if (!who.is_stale && from->users.grants != nullptr && has_current_schema(r->f, &from->users)) {
		next->grants = json_incref(from->users.grants);
		return false;
	}
	next->grants = json_object();
	from->job = work_read(&who, &stmt, cb, r);
	return true;
}

/* Returns whether the queries have ended. cb is the caller. */
static bool take_rows(struct roles *r, struct role_source *from, const struct work_result *result, work_cb cb)
{
	for (size_t i = 0; result->error == NULL && i < result->row_count; i++) {
		if (result->column_count == COLUMNS)
			add_row(&from->next, &result->values[i * COLUMNS]);
		else if (result->column_count == GRANT_COLUMNS)
			add_grants(&from->next, &result->values[i * GRANT_COLUMNS]);
	}
	if (!result->is_last)
		return false;
	from->job = nullptr;
	if (result->error == nullptr && from->next.grants == nullptr && query_grants(r, from, cb))
		return false;
	if (result->error == nullptr)
		take_over(r, from);
	else
		set_done(&from->next);
	return true;
}

static void start_query(struct roles *r, struct role_source *from, work_cb cb)
{
	static const struct dq_value version = {DQ_INTEGER, .u.i = TABLE_PRIVILEGES_SCHEMA};
	static const struct work_stmt stmt = {.sql = select_all, .params = &version, .param_count = 1, .returns_rows = true};
	struct work_for who = {.ws = &r->f->works, .db = &r->f->works.databases[1], .is_stale = from == &r->local};

	from->began_ms = clock_now_ms();
	from->job = work_read(&who, &stmt, cb, r);
}

/* --- asking the leader --- */

static void answer(struct roles *r, const struct sqlerr *e)
{
	int64_t end_ns = clock_now_ns() + SLICE_NS;
	struct session *s;

	r->is_answering = true;
	while ((s = TAILQ_FIRST(&r->reading)) != NULL && (e != NULL || clock_now_ns() < end_ns)) {
		role_forget(s);
		s->role_wait.cb(s, e);
	}
	r->is_answering = s != NULL;

	bool is_urgent = r->is_answering || !TAILQ_EMPTY(&r->asking) || r->is_wanted;
	uv_timer_start(&r->leader.timer, timer_cb, is_urgent ? 1 : FOLLOW_MS, 0);
}

static bool has_role_sessions(const struct roles *r)
{
	const struct session *s;

	TAILQ_FOREACH(s, &r->f->sessions, link)
		if (s->is_role)
			return true;
	return false;
}

static void timer_cb(uv_timer_t *timer)
{
	struct roles *r = timer->data;

	if (r->is_answering)
		answer(r, NULL);
	else if (r->leader.job == NULL && (!TAILQ_EMPTY(&r->asking) || !TAILQ_EMPTY(&r->reading) || has_role_sessions(r)))
		fetch(r);
	else
		uv_timer_start(timer, timer_cb, FOLLOW_MS, 0);
}

static void fetch_failed(struct roles *r, const struct work_result *result)
{
	struct sqlerr e = SQLERR_INIT;

	r->has_failed = true;
	r->failed_leadership = node_leader(r->f->node)->change_count;
	if (!TAILQ_EMPTY(&r->reading) && clock_now_ms() < r->gives_up_ms) {
		uv_timer_start(&r->leader.timer, timer_cb, AGAIN_MS, 0);
		return;
	}
	if (r->local_error.text[0] != '\0')
		sqlerr_set(&e, "57P03", "could not read the store's users: %s, and %s", result->error->text,
		           r->local_error.text);
	else
		sqlerr_set(&e, "57P03", "could not read the store's users: %s", result->error->text);
	answer(r, &e);
}

static void leader_rows_cb(void *arg, const struct work_result *result)
{
	struct roles *r = arg;

	if (!take_rows(r, &r->leader, result, leader_rows_cb))
		return;
	if (result->error != NULL) {
		fetch_failed(r, result);
		return;
	}
	r->local_error = (struct sqlerr){};
	notify_recheck(r->f);
	answer(r, NULL);
}

static void fetch(struct roles *r)
{
	struct session *s;

	if (TAILQ_EMPTY(&r->reading))
		r->gives_up_ms = clock_now_ms() + PATIENCE_MS;
	while ((s = TAILQ_FIRST(&r->asking)) != NULL) {
		TAILQ_REMOVE(&r->asking, s, role_wait.link);
		TAILQ_INSERT_TAIL(&r->reading, s, role_wait.link);
		s->role_wait.list = &r->reading;
	}
	r->is_wanted = false;
	start_query(r, &r->leader, leader_rows_cb);
}

void role_read(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct roles *r = s->f->roles;

	assert(s->role_wait.list == nullptr);
	s->role_wait.cb = cb;
	s->role_wait.local_cb = nullptr;
	s->role_wait.list = &r->asking;
	TAILQ_INSERT_TAIL(&r->asking, s, role_wait.link);
	if (r->leader.job == NULL && !r->is_answering && TAILQ_EMPTY(&r->reading))
		fetch(r);
}

void role_forget(struct session *s)
{
	if (s->role_wait.list != NULL)
		TAILQ_REMOVE(s->role_wait.list, s, role_wait.link);
	s->role_wait.list = NULL;
}

/* --- falling back to the local copy --- */

static void fallback_cb(uv_timer_t *timer);

/* The first session for which the local copy will do, or nullptr. */
static struct session *first_login(const struct roles *r)
{
	const struct session_list *const lists[] = {&r->reading, &r->asking};
	struct session *s;

	for (size_t i = r->is_answering ? 1 : 0; i < countof(lists); i++)
		TAILQ_FOREACH(s, lists[i], role_wait.link)
			if (s->role_wait.local_cb != nullptr)
				return s;
	return nullptr;
}

/* When the session stops waiting for the leader. A query that was already overdue tells enough. */
static int64_t fallback_ms(const struct roles *r, const struct session *s)
{
	int64_t since_ms = s->role_wait.asked_ms;

	if (node_leader(r->f->node)->id == 0)
		return since_ms;
	if (r->leader.job != nullptr && r->leader.began_ms < since_ms)
		since_ms = r->leader.began_ms;
	return since_ms + SLOW_MS;
}

static void local_rows_cb(void *arg, const struct work_result *result)
{
	struct roles *r = arg;
	int64_t end_ns = clock_now_ns() + SLICE_NS;
	struct session *s;

	if (!take_rows(r, &r->local, result, local_rows_cb))
		return;
	r->local_error = result->error != nullptr ? *result->error : (struct sqlerr){};
	while ((s = first_login(r)) != nullptr && fallback_ms(r, s) <= clock_now_ms()) {
		void (*cb)(struct session *) = s->role_wait.local_cb;

		s->role_wait.local_cb = nullptr;
		if (result->error != nullptr) /* it goes on waiting for the leader */
			continue;
		role_forget(s);
		cb(s);
		if (clock_now_ns() >= end_ns)
			break;
	}
	uv_timer_start(&r->local.timer, fallback_cb, 0, 0);
}

static void fallback_cb(uv_timer_t *timer)
{
	struct roles *r = timer->data;
	const struct session *s = first_login(r);
	int64_t left_ms;

	if (s == nullptr || r->local.job != nullptr)
		return;
	left_ms = fallback_ms(r, s) - clock_now_ms();
	if (left_ms > 0)
		uv_timer_start(timer, fallback_cb, (uint64_t)left_ms, 0);
	else
		start_query(r, &r->local, local_rows_cb);
}

void role_read_or_local(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e),
                        void (*local_cb)(struct session *s))
{
	role_read(s, cb);
	s->role_wait.local_cb = local_cb;
	s->role_wait.asked_ms = clock_now_ms();
	fallback_cb(&s->f->roles->local.timer);
}

/* --- life --- */

struct roles *roles_new(struct frontend *f)
{
	struct roles *r = mem_alloc(sizeof(*r));

	r->f = f;
	TAILQ_INIT(&r->asking);
	TAILQ_INIT(&r->reading);
	uv_timer_init(f->loop, &r->leader.timer);
	uv_timer_init(f->loop, &r->local.timer);
	r->leader.timer.data = r->local.timer.data = r;
	uv_timer_start(&r->leader.timer, timer_cb, FOLLOW_MS, 0);
	return r;
}

static void source_close(struct role_source *source, uv_close_cb cb)
{
	work_abandon(source->job);
	source->job = nullptr;
	set_done(&source->next);
	uv_close((uv_handle_t *)&source->timer, cb);
}

static void closed_cb(uv_handle_t *handle)
{
	struct roles *r = handle->data;

	if (++r->closed_count < 2)
		return;
	r->done_cb(r->done_arg);
	set_done(&r->leader.users);
	set_done(&r->local.users);
	free(r);
}

void roles_close(struct roles *r, void (*done_cb)(void *arg), void *arg)
{
	struct session *s;

	while ((s = TAILQ_FIRST(&r->asking)) != NULL || (s = TAILQ_FIRST(&r->reading)) != NULL)
		role_forget(s);
	r->done_cb = done_cb;
	r->done_arg = arg;
	source_close(&r->leader, closed_cb);
	source_close(&r->local, closed_cb);
}
