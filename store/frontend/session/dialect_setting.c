#include "store/frontend/session/dialect_setting.h"

#include "core/base/try.h"
#include "store/frontend/session/local.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/words.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SYSTEM_DATABASE 1

#define UPDATES(of_database, of_role)                                                                                          \
	"UPDATE secret_login SET " of_database,                                                                                \
	        "UPDATE secret_role SET " of_role " WHERE name = ?2 AND (?3 OR (is_superuser = 0 AND mha_right = 0))"

/* RESET ALL must not give SQLite's meaning to a cluster that was created with PostgreSQL's (store/admin/new_store.c). */
#define DATABASE_DIALECT "dialect = coalesce(?1, (SELECT value FROM policy WHERE name = 'sql:initial_dialect'))"

/* A row of the table policy needs no new schema version, and the previous release ignores it. */
#define PROTECTION_ROW "'sql:protect_tables'"

/* In the order of the columns that dialect_load() reads. */
enum { STORED_DIALECT, STORED_ISOLATION, STORED_PROTECTION, STORED_ALL };
static const struct {
	const char *name, *database_sql, *role_sql;
} stored[] = {
        [STORED_DIALECT] = {SETTING_DIALECT, UPDATES(DATABASE_DIALECT, "dialect = ?1")},
        [STORED_ISOLATION] = {SETTING_DEFAULT_ISOLATION, UPDATES("isolation = ?1", "isolation = ?1")},
        [STORED_PROTECTION] = {SETTING_PROTECT_TABLES,
                               "INSERT OR REPLACE INTO policy (name, value) VALUES (" PROTECTION_ROW ", coalesce(?1, 'off'))"},
        [STORED_ALL] = {"all", UPDATES(DATABASE_DIALECT ", isolation = ?1", "dialect = ?1, isolation = ?1")},
};

/* A statement on the system database; it outlives the call that starts it. */
struct dialect_query {
	struct session *s;
	char role[ROLE_NAME_SIZE], value[32];
	size_t setting; /* in stored[] */
	struct dq_value params[3];
	struct work_stmt st;
};

static struct dq_value text_param(const char *s)
{
	return (struct dq_value){.type = s[0] != '\0' ? DQ_TEXT : DQ_NULL, .u.s = {s, strlen(s)}};
}

/* Schemas 10 and 12 added the columns. A session can read an older store's copy before a leader has migrated it. */
static bool is_old_schema(const struct sqlerr *e)
{
	return strcmp(e->sqlstate, "42703") == 0 || strcmp(e->sqlstate, "42P01") == 0;
}

bool dialect_is_postgresql(const struct session *s)
{
	return strcmp(settings_get(&s->settings, SETTING_DIALECT), "postgresql") == 0;
}

bool dialect_is_known(const struct session *s)
{
	return s->db->is_system || s->is_control || s->has_defaults;
}

/* --- reading --- */

static void loaded_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	void (*cb)(struct session *, const struct sqlerr *) = s->prepare.dialect_loaded;
	const struct sqlerr *e = r->error != NULL && !is_old_schema(r->error) ? r->error : NULL;

	for (size_t i = 0; r->error == NULL && r->row_count > 0 && i < r->column_count && i < STORED_ALL; i++)
		if (r->values[i].type == DQ_TEXT)
			settings_set_default(&s->settings, stored[i].name, r->values[i].u.s.data);
	if (!r->is_last)
		return;
	s->has_defaults = e == NULL;
	s->op.work = NULL;
	s->prepare.dialect_loaded = NULL;
	cb(s, e);
}

/* The outer query supplies the column that a store lacks until it is migrated to schema 12. */
void dialect_load(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	struct work_for who = exec_who(s);
	struct work_stmt st = {.sql = "SELECT coalesce((SELECT dialect FROM secret_role WHERE name = ?1),"
	                              " (SELECT dialect FROM secret_login)),"
	                              " coalesce((SELECT isolation FROM secret_role WHERE name = ?1),"
	                              " (SELECT isolation FROM secret_login)),"
	                              " (SELECT value FROM policy WHERE name = " PROTECTION_ROW ")"
	                              " FROM (SELECT NULL AS isolation)",
	                       .params = &s->prepare.user,
	                       .param_count = 1,
	                       .returns_rows = true,
	                       .is_readonly = true};

	who.db = &s->f->works.databases[SYSTEM_DATABASE];
	if (statement_kind_of(s->prepare.text, s->prepare.len) == STATEMENT_SHOW && !gate_is_open(who.ws, GATE_KNOWN))
		who.is_stale = true; /* drivers ask for the isolation level when they connect */
	s->prepare.user = text_param(s->user);
	s->prepare.dialect_query = st;
	s->prepare.dialect_loaded = cb;
	s->op.work = work_read(&who, &s->prepare.dialect_query, loaded_cb, s);
}

/* --- ALTER --- */

static int read_database(struct words *w, struct sqlerr *e)
{
	char name[ROLE_NAME_SIZE];

	statement_name(&w->t, name, sizeof(name));
	words_next(w);
	if (strcmp(name, "mha") == 0)
		return sqlerr_set(e, "0A000", "the settings of the system database \"mha\" cannot be changed");
	return strcmp(name, "config") == 0 ? ERR_OK : sqlerr_set(e, "3D000", "database \"%s\" does not exist", name);
}

/* DATABASE name | ROLE name [IN DATABASE name] */
static int read_target(struct words *w, struct dialect_query *q, struct sqlerr *e)
{
	if (words_eat(w, "DATABASE"))
		return read_database(w, e);
	words_next(w);
	statement_name(&w->t, q->role, sizeof(q->role));
	if (token_is_word(&w->t, "CURRENT_USER") || token_is_word(&w->t, "SESSION_USER") ||
	    token_is_word(&w->t, "CURRENT_ROLE"))
		STR_COPY(q->role, q->s->user);
	if (q->role[0] == '\0')
		return sqlerr_set(e, "42601", "syntax error in ALTER ROLE: expected a role name");
	words_next(w);
	return words_eat(w, "IN DATABASE") ? read_database(w, e) : ERR_OK;
}

/* SET name {TO | =} {value | DEFAULT}, RESET {name | ALL} */
static int read_change(struct words *w, struct dialect_query *q, struct sqlerr *e)
{
	bool is_reset = words_eat(w, "RESET"), is_reported;
	char name[64] = "", value[SETTING_SIZE] = "";
	struct settings checked = {0};
	int rc = ERR_OK;

	if (is_reset || words_eat(w, "SET"))
		words_read_setting(w, name, sizeof(name));
	while (q->setting < STORED_ALL && strcasecmp(name, stored[q->setting].name) != 0)
		q->setting++;
	if (q->setting == STORED_ALL && !(is_reset && strcasecmp(name, "all") == 0)) {
		sqlerr_set(e, "0A000",
		           "%s supports only SET and RESET of " SETTING_DIALECT ", " SETTING_PROTECT_TABLES
		           " and " SETTING_DEFAULT_ISOLATION,
		           q->s->op.in.st->tag);
		sqlerr_hint(e, "Set other parameters in the session, or with options=-c in the connection string.");
		return ERR_SQL;
	}
	if (q->role[0] != '\0' && stored[q->setting].role_sql == NULL)
		return sqlerr_set(e, "0A000", "%s cannot be set for a role: use ALTER DATABASE", name);
	if (!is_reset && (token_is_symbol(&w->t, '=') || token_is_word(&w->t, "TO"))) {
		words_next(w);
		is_reset = token_is_word(&w->t, "DEFAULT");
		if (!token_value(&w->t, value, sizeof(value)))
			value[0] = '\0';
		words_next(w);
	}
	if (w->t.kind != TOKEN_END)
		return sqlerr_set(e, "42601", "syntax error: expected SET %s = value or RESET %s", name, name);
	if (!is_reset && (rc = settings_set(&checked, name, value, &is_reported, e)) == ERR_OK)
		STR_COPY(q->value, settings_get(&checked, name));
	settings_done(&checked);
	return rc;
}

static void written(struct dialect_query *q, const struct work_result *r)
{
	struct sqlerr e = SQLERR_INIT;

	if (r->error == NULL && r->changes > 0) {
		local_finish(q->s, q->s->op.in.st->tag);
		return;
	}
	if (r->error == NULL)
		sqlerr_set(&e, "42704", "role \"%s\" does not exist, or only a superuser can change it", q->role);
	else
		e = *r->error;
	exec_finish(q->s, &e);
}

static void written_cb(void *arg, const struct work_result *r)
{
	struct dialect_query *q = arg;
	struct session *s = q->s;

	if (!r->is_last)
		return;
	if (s->phase == SESSION_READY && s->op.done != NULL)
		written(q, r);
	free(q);
	session_unref(s);
}

/* As for other changes of roles, an administrator of config cannot change a role that has more privileges. */
static int check_privilege(struct dialect_query *q, struct sqlerr *e)
{
	const struct session *s = q->s;
	bool may_any = s->is_admin || s->is_superuser || (s->is_role && strcmp(q->role, s->user) == 0);

	q->params[2] = (struct dq_value){.type = DQ_INTEGER, .u.i = may_any};
	if (s->tx == TX_EXPLICIT || (s->has_slot && s->db->is_system))
		return sqlerr_set(e, "25001", "%s cannot run inside a transaction block", s->op.in.st->tag);
	if (may_any || (!s->db->is_system && (s->right == RIGHT_ADMIN || !s->is_role)))
		return ERR_OK;
	return sqlerr_set(e, "42501", "permission denied: %s requires privilege admin on database config", s->op.in.st->tag);
}

static int read_and_check(const char *sql, struct dialect_query *q, struct sqlerr *e)
{
	struct words w = words_start(sql, 1);

	TRY(read_target(&w, q, e));
	TRY(read_change(&w, q, e));
	return check_privilege(q, e);
}

void dialect_alter(struct session *s)
{
	struct work_for who = {.ws = &s->f->works, .db = &s->f->works.databases[SYSTEM_DATABASE]};
	struct dialect_query *q = mem_alloc(sizeof(*q));
	struct sqlerr e = SQLERR_INIT;

	q->s = s;
	if (read_and_check(s->op.in.st->sql, q, &e) != ERR_OK) {
		free(q);
		exec_finish(s, &e);
		return;
	}
	q->params[0] = text_param(q->value);
	q->params[1] = text_param(q->role);
	q->st = (struct work_stmt){.sql = stored[q->setting].database_sql, .params = q->params, .param_count = 1};
	if (q->role[0] != '\0') {
		q->st.sql = stored[q->setting].role_sql;
		q->st.param_count = 3;
	}
	s->refs++;
	(void)work_write(&who, &q->st, written_cb, q);
}
