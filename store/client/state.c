#include "store/client/state.h"

#include "store/client/classify.h"
#include "store/frontend/pg/settings.h"

#include <string.h>

/* Columns: an advisory lock; any other object of the session. */
static const char probe_sql[] =
        "SELECT EXISTS (SELECT FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND pid = pg_catalog.pg_backend_pid()), "
        "EXISTS (SELECT FROM pg_catalog.pg_depend WHERE refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass "
        "AND refobjid = pg_catalog.pg_my_temp_schema()) OR EXISTS (SELECT FROM pg_catalog.pg_cursors WHERE is_holdable) "
        "OR EXISTS (SELECT FROM pg_catalog.pg_prepared_statements)";

static bool is_group(const struct session *s)
{
	return s->mha->options.group != NULL;
}

/* --- one setting --- */

/* Sets it, or reads it if value is NULL. The store answers SET and SHOW even without a leader. PostgreSQL's SET would take a
 * quoted list for one item. */
static int exchange(struct session *s, const char *name, const char *value, int64_t deadline_ms, PGresult **ret)
{
	const mha_value values[] = {mha_text(name), mha_text(value)};
	mha_statement statement = {"SELECT pg_catalog.current_setting($1, true)", values, 1};
	const struct run r = {&statement, 1, 0, deadline_ms, false};
	struct buf sql = {0};
	int rc;

	if (is_group(s)) {
		if (value != NULL)
			statement = (mha_statement){"SELECT pg_catalog.set_config($1, $2, false)", values, 2};
		return session_run(s, &r, ret, NULL);
	}
	buf_puts(&sql, value != NULL ? "SET " : "SHOW ");
	buf_puts(&sql, name); /* checked by note_setting_cb */
	if (value != NULL) {
		buf_puts(&sql, " = '");
		for (; *value != '\0'; value++) {
			buf_add(&sql, value, 1);
			if (*value == '\'')
				buf_puts(&sql, "'");
		}
		buf_puts(&sql, "'");
	}
	rc = session_do(s, sql.data, deadline_ms, ret);
	buf_done(&sql);
	return rc;
}

/* Jansson keeps the order of insertion. Takes value. */
static void put_last(json_t **object, const char *name, json_t *value)
{
	if (*object == NULL)
		*object = json_object();
	json_object_del(*object, name);
	json_object_set_new_nocheck(*object, name, value);
}

/* --- before the statements --- */

/* In the order in which they were set, starting as the login role: a later role may lack the privilege for a setting. */
static int apply_settings(struct session *s, int64_t deadline_ms)
{
	struct mha *m = s->mha;
	json_t *settings, *value;
	const char *name;
	uint64_t version;
	int rc = MHA_OK;

	pthread_mutex_lock(&m->lock);
	settings = json_deep_copy(m->settings);
	version = m->settings_version;
	pthread_mutex_unlock(&m->lock);
	if (json_object_get(settings, "role") != NULL)
		rc = session_do(s, "RESET ROLE", deadline_ms, NULL);
	if (s->target == TO_COPY)
		json_object_del(settings, SETTING_READ_CONSISTENCY);
	json_object_foreach(settings, name, value) {
		if (rc != MHA_OK)
			break;
		rc = exchange(s, name, json_string_value(value), deadline_ms, NULL);
		if (rc != MHA_OK)
			(void)fail_wrap(rc, "could not apply the handle's setting \"%s\" to a connection", name);
	}
	json_decref(settings);
	if (rc == MHA_OK)
		s->settings_version = version;
	return rc == MHA_EAMBIGUOUS ? MHA_EUNREACHABLE : rc;
}

int state_take(struct mha *m, enum target target, bool is_reset, int64_t deadline_ms, struct session **ret)
{
	struct session *s = NULL;
	int rc = pool_take_pinned(m, target, deadline_ms, &s);

	if (rc == MHA_OK && s == NULL)
		rc = pool_take(m, target, deadline_ms, &s);
	if (rc != MHA_OK)
		return rc;
	if (s->settings_version != m->settings_version)
		rc = apply_settings(s, deadline_ms);
	if (rc != MHA_OK && !(rc == MHA_ESQL && is_reset)) {
		pool_give(s);
		return rc;
	}
	*ret = s;
	return MHA_OK;
}

/* --- the statements --- */

static void note_setting_cb(void *arg, const char *name)
{
	struct session *s = arg;

	if (name == NULL || strcmp(name, "seed") == 0) { /* it cannot be read back */
		s->noted.holds |= HOLDS_UNKNOWN;
		return;
	}
	if (strncmp(name, "transaction_", strlen("transaction_")) == 0 && strcmp(name, "transaction_timeout") != 0)
		return;
	if (!is_group(s) && strcmp(name, "session_authorization") == 0) /* the store can only reset it */
		return;
	if (is_group(s) || name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_.")] == '\0')
		put_last(&s->noted.settings, name, json_null());
}

static void note_all_settings(struct session *s, bool with_roles)
{
	const char *name;
	json_t *value;

	pthread_mutex_lock(&s->mha->lock);
	json_object_foreach(s->mha->settings, name, value) {
		if (with_roles || (strcmp(name, "role") != 0 && strcmp(name, "session_authorization") != 0))
			note_setting_cb(s, name);
	}
	pthread_mutex_unlock(&s->mha->lock);
}

void state_note(struct session *s, const mha_statement *statement)
{
	const char *sql = statement->sql;
	enum sql_class class = classify(sql);

	if (class == CLASS_RESET_ALL || class == CLASS_DISCARD_ALL)
		note_all_settings(s, class == CLASS_DISCARD_ALL);
	else if (class != CLASS_LOCAL && class != CLASS_DEFINITION)
		classify_settings(statement, note_setting_cb, s);
	if (class == CLASS_DISCARD_ALL)
		s->noted.is_discarded = true;
	if (class == CLASS_LOAD)
		s->noted.holds |= HOLDS_UNKNOWN;
	if (class == CLASS_OBJECT && !is_group(s))
		s->holds |= HOLDS_NAMES;
	if (is_group(s) && (class == CLASS_OBJECT || (class == CLASS_REMOVAL && s->holds != 0) ||
	                    classify_uses_temporary(sql) || classify_uses_session_lock(sql)))
		s->noted.needs_probe = true;
}

/* --- after the statements --- */

static void publish(struct session *s, const char *name, const char *value)
{
	struct mha *m = s->mha;
	const char *old;

	pthread_mutex_lock(&m->lock);
	old = json_string_value(json_object_get(m->settings, name));
	if (old == NULL || strcmp(old, value) != 0) {
		put_last(&m->settings, name, json_string_nocheck(value));
		if (s->settings_version == m->settings_version)
			s->settings_version++;
		m->settings_version++;
	}
	if (strcmp(name, "default_transaction_read_only") == 0)
		m->is_read_only = strcmp(value, "on") == 0;
	pthread_mutex_unlock(&m->lock);
}

/* The server's values account for savepoints and expressions. */
static void publish_settings(struct session *s)
{
	const char *name;
	json_t *unused;

	json_object_foreach(s->noted.settings, name, unused) {
		PGresult *res = NULL;

		if (s->is_broken || exchange(s, name, NULL, call_deadline(s->mha), &res) != MHA_OK) {
			if (s->is_broken || strcmp(mha_sqlstate(), "42704") != 0) /* 42704: no such setting */
				s->holds |= HOLDS_UNKNOWN;
		} else if (!PQgetisnull(res, 0, 0)) {
			publish(s, name, PQgetvalue(res, 0, 0));
		}
		PQclear(res);
	}
}

static void probe(struct session *s)
{
	PGresult *res = NULL;

	s->holds |= HOLDS_LOCK | HOLDS_OBJECTS;
	if (s->is_broken || session_do(s, probe_sql, call_deadline(s->mha), &res) != MHA_OK)
		return;
	if (strcmp(PQgetvalue(res, 0, 0), "f") == 0)
		s->holds &= ~(unsigned)HOLDS_LOCK;
	if (strcmp(PQgetvalue(res, 0, 1), "f") == 0)
		s->holds &= ~(unsigned)HOLDS_OBJECTS;
	PQclear(res);
}

static void ask_server(struct session *s, bool is_committed)
{
	char text[1024], sqlstate[6];

	STR_COPY(text, mha_errmsg());
	STR_COPY(sqlstate, mha_sqlstate());
	if (is_committed)
		publish_settings(s);
	if (s->noted.needs_probe && (is_committed || !s->is_broken)) /* locks and prepared statements survive a rollback */
		probe(s);
	(void)fail_sql(MHA_OK, sqlstate, "%s", text);
}

void state_give(struct session *s, bool is_committed)
{
	if (is_committed && s->noted.is_discarded)
		s->holds = 0;
	if (is_committed)
		s->holds |= s->noted.holds;
	if (s->noted.settings != NULL || s->noted.needs_probe)
		ask_server(s, is_committed);
	json_decref(s->noted.settings);
	memset(&s->noted, 0, sizeof s->noted);
	pool_give(s);
}
