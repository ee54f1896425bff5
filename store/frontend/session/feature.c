#include "store/frontend/session/feature.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/sql/own_functions.h"
#include "store/dq/dq_sync.h"
#include "store/dq/names.h"
#include "store/frontend/ddl/script.h"
#include "store/frontend/session/session.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/work/survey.h"

#include <stdcountof.h>

/* --- stored functions --- */

/* Applications repeat CREATE ... IF NOT EXISTS at every start, which must not close the way back. */
static bool is_definition(const struct session *s, const char *sql)
{
	struct words w = words_start(sql, 0);
	json_auto_t *name = nullptr;
	bool is_table, is_optional;

	if (!words_eat(&w, "CREATE"))
		return words_eat(&w, "ALTER");
	(void)words_eat(&w, "UNIQUE");
	is_table = token_is_word(&w.t, "TABLE");
	words_next(&w);
	is_optional = words_eat(&w, "IF NOT EXISTS") && s->op.in.st->info.schema == shadow_version(s->db->shadow);
	do {
		json_decref(name);
		name = def_name(&w.t, false);
		words_next(&w);
	} while (words_eat_symbol(&w, '.'));
	if (is_table && token_is_word(&w.t, "AS")) /* only the query's result is stored */
		return false;
	return !is_optional || objects_sql(s->db->shadow, json_string_value(name))[0] == '\0';
}

bool feature_stores_functions(const struct session *s)
{
	json_auto_t *statements = s->op.in.st->info.is_ddl ? script_statements(s->op.in.st->sql) : nullptr;

	for (size_t i = 0; i < json_array_size(statements); i++) {
		const char *sql = json_string_value(json_array_get(statements, i));

		if (own_functions_in(sql) && is_definition(s, sql))
			return true;
	}
	return false;
}

/* --- histories --- */

/* Only turning one on or off writes the history itself. */
bool feature_enables_history(const struct session *s)
{
	const struct statement *st = s->op.in.st;

	return st->has_history && history_table_of(names_first(st->info.tables)) != nullptr;
}

static void audit_history(struct session *s, const struct sqlerr *e)
{
	const struct statement *st = s->op.in.st;
	json_auto_t *statements = script_statements(st->sql);
	const char *change = "enable";

	if (e != nullptr) {
		s->granted_cb(s, e);
		return;
	}
	for (size_t i = 0; i < json_array_size(statements); i++) {
		struct words w = words_start(json_string_value(json_array_get(statements, i)), 0);

		if (words_eat(&w, "DROP"))
			change = "disable";
	}
	audit_begin(s, json_pack("{s:s, s:s?}", "history", change, "table", history_table_of(names_first(st->info.tables))),
	            AUDIT_IN_TRANSACTION, s->granted_cb);
}

void feature_switch_history(struct session *s, feature_cb cb)
{
	s->granted_cb = cb;
	feature_require(s, HISTORY_SCHEMA, audit_history);
}

/* --- recording a version --- */

json_t *feature_answer(const json_t *request)
{
	const json_t *version = json_object_get(request, "feature");

	if (version == nullptr)
		return nullptr;
	return json_pack("{s:b}", "is_known", downgrade_feature(json_integer_value(version)) != nullptr);
}

static struct work_for system_database(const struct session *s)
{
	return (struct work_for){.ws = &s->f->works, .db = &s->f->works.databases[1]};
}

static void tell_client(struct session *s)
{
	const struct downgrade_feature *feature = s->op.feature.feature;
	struct sqlerr warning = SQLERR_INIT;

	sqlerr_set(&warning, "01000", "%s needs schema version %d: the store can no longer be downgraded to %s",
	           feature->description, feature->version, DOWNGRADE_RELEASE);
	log_warn("store", "%s", warning.text);
	settings_warn(&s->settings, &warning, &s->out);
	if (s->op.in.sink == &s->out) /* it holds even if the statement fails */
		s->op.mark = s->op.rows_at = s->out.len;
}

static void recorded_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;

	if (!r->is_last)
		return;
	s->op.work = nullptr;
	if (r->error == nullptr)
		tell_client(s);
	s->op.feature.cb(s, r->error);
}

/* An unreachable node may come back with the previous release. It would have to stop, and the majority might go with it. */
static void surveyed_cb(void *arg, json_t *answers)
{
	struct session *s = arg;
	struct feature_use *use = &s->op.feature;
	struct work_for who = system_database(s);
	struct work_stmt insert = {.sql = "INSERT OR IGNORE INTO schema_version (version, name, applied_at) VALUES (?, ?, ?)",
	                           .params = use->row,
	                           .param_count = countof(use->row),
	                           .tables = "schema_version\0",
	                           .lock_timeout_ms = FRONTEND_WAIT_MS}; /* the session itself may hold that database's slot */
	struct sqlerr e = SQLERR_INIT;
	const char *node;
	json_t *answer;

	s->activity.survey = nullptr;
	json_object_foreach(answers, node, answer) {
		if (json_is_true(json_object_get(answer, "is_known")))
			continue;
		sqlerr_set(&e, "55000", "%s needs every node online and upgraded, and %s %s", use->feature->description, node,
		           json_is_object(answer) ? "runs an older release" : "is unreachable");
		sqlerr_hint(&e,
		            "Upgrade, start or remove that node, and retry. The store can then no longer be downgraded to %s.",
		            DOWNGRADE_RELEASE);
		use->cb(s, &e);
		return;
	}
	s->op.work = work_write(&who, &insert, recorded_cb, s);
}

static void looked_up_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct feature_use *use = &s->op.feature;

	if (r->error == nullptr && r->row_count > 0)
		use->is_recorded = true;
	if (!r->is_last)
		return;
	s->op.work = nullptr;
	if (r->error != nullptr || use->is_recorded)
		use->cb(s, r->error);
	else
		s->activity.survey = survey_start(&s->f->works, s->f->config,
		                                  json_pack("{s:i}", "feature", use->feature->version), surveyed_cb, s);
}

void feature_require(struct session *s, int version, feature_cb cb)
{
	const struct downgrade_feature *feature = downgrade_feature(version);
	struct work_for who = system_database(s);
	struct work_stmt query = {.sql = "SELECT 1 FROM schema_version WHERE version = ?",
	                          .params = s->op.feature.row,
	                          .param_count = 1,
	                          .is_readonly = true,
	                          .returns_rows = true};

	s->op.feature = (struct feature_use){.feature = feature,
	                                     .cb = cb,
	                                     .row = {dq_param_integer(version), dq_param_text(feature->name),
	                                             dq_param_integer(clock_wall_ms())}};
	s->op.work = work_read(&who, &query, looked_up_cb, s);
}
