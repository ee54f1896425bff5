#include "store/frontend/session/prepare.h"

#include "store/frontend/session/dialect_setting.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/session/session.h"
#include "store/frontend/session/slow_prepare.h"
#include "store/frontend/statement/statement_cache.h"
#include "store/frontend/text/words.h"
#include "store/shim/budget.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define LOOP_TEXT_BYTES 8192 /* a longer statement is not tried on the loop */
#define JOBS_MAX        3    /* for one statement, while the schema keeps changing */

enum outcome { PREPARED, FAILED, PENDING };

/* What is unknown here may have been made a moment ago through another node. */
static bool may_exist(const struct sqlerr *e)
{
	static const char *const unknown[] = {"42P01", "42703", "42P07", "42704", "42601", "42701",
	                                      "42710", "42830", "42P16", "2BP01", "22P02", "0A000"};
	size_t i;

	for (i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++)
		if (strcmp(e->sqlstate, unknown[i]) == 0)
			return true;
	return false;
}

struct statement_context prepare_context(const struct session *s)
{
	struct statement_context cx = {.is_postgresql = dialect_is_postgresql(s), .zone = "UTC"};
	const char *order = settings_date_order(&s->settings);

	if (cx.is_postgresql)
		snprintf(cx.zone, sizeof(cx.zone), "%s%s", settings_get(&s->settings, SETTING_TIME_ZONE),
		         strcmp(settings_get(&s->settings, "IntervalStyle"), "iso_8601") == 0 ? ZONE_ISO_INTERVALS : "");
	cx.is_verbatim = !cx.is_postgresql && strcmp(settings_get(&s->settings, SETTING_VERBATIM), "on") == 0;
	cx.protects_tables = strcmp(settings_get(&s->settings, SETTING_PROTECT_TABLES), "on") == 0;
	if (strcmp(order, "MDY") != 0)
		snprintf(cx.zone + strlen(cx.zone), sizeof(cx.zone) - strlen(cx.zone), ";%s", order);
	return cx;
}

static void start(struct session *s, const struct sqlerr *failure);
static void read_past(struct session *s, const struct sqlerr *e);

/* Other sessions have had the shadow meanwhile, so these begin with loading the schema again. */
static void resume_cb(struct session *s)
{
	start(s, NULL);
}

static void resume_past_cb(struct session *s)
{
	schema_load_past(s, read_past);
}

/* An outdated statement is accepted if the leader will detect that: its retry keeps the schema from changing (exec.c). PENDING:
 * it must be prepared again. */
static enum outcome take_job(struct session *s, const struct shadow *sh, struct statement *ret, struct sqlerr *e)
{
	struct prepare *p = &s->prepare;
	bool fits = slow_prepare_fits(p->job, sh);
	int rc = slow_prepare_take(p->job, sh, ret, e);

	slow_prepare_free(p->job);
	p->job = nullptr;
	if (rc != ERR_OK)
		return FAILED;
	if (fits || !(ret->info.is_local || p->is_sqlite))
		return PREPARED;
	statement_done(ret);
	if (p->job_count < JOBS_MAX)
		return PENDING;
	sqlerr_set(e, "40001", "the schema keeps changing: retry the statement");
	return FAILED;
}

static bool may_try_on_loop(struct session *s)
{
	const struct prepare *p = &s->prepare;

	if (p->len > LOOP_TEXT_BYTES && statement_size(p->text, LOOP_TEXT_BYTES) == LOOP_TEXT_BYTES)
		return false;
	return !slice_is_late(s);
}

/* The controller's own statements have no budget, and never wait for a worker thread. */
static enum outcome read_statement(struct session *s, bool is_past, const struct statement_context *cx, struct statement *ret,
                                   struct sqlerr *e)
{
	struct statement_cache *cache = is_past ? s->db->past_statements : s->db->statements;
	const struct shadow *sh = is_past ? s->db->past : s->db->shadow;
	struct budget budget = {.cpu_ms = BUDGET_TRY_MS, .is_soft = true, .is_exempt = s->is_control};
	struct prepare *p = &s->prepare;

	if (p->job != nullptr) {
		enum outcome outcome = take_job(s, sh, ret, e);

		if (outcome == PREPARED && ret->info.epoch == shadow_epoch(sh))
			statement_cache_add(cache, cx, p->text, p->len, ret);
		if (outcome != PENDING)
			return outcome;
	} else if (s->is_control || may_try_on_loop(s)) {
		int rc;

		budget_begin(&budget);
		rc = statement_cache_read(cache, cx, p->text, p->len, ret, e);
		if (budget_end(&budget) == BUDGET_LEFT || rc == ERR_OK)
			return rc == ERR_OK ? PREPARED : FAILED;
	}
	if (s->cancel_text != nullptr && statement_kind_of(p->text, p->len) == STATEMENT_SQL) {
		sqlerr_set(e, "57014", LIMIT_CANCEL_USER);
		return FAILED;
	}
	p->job_count++;
	p->job = slow_prepare_start(s, sh, cx, p->text, p->len, is_past ? resume_past_cb : resume_cb);
	return PENDING;
}

static enum outcome translate(struct session *s, bool is_past, struct statement *ret, struct sqlerr *e)
{
	struct statement_context cx = prepare_context(s);
	enum outcome outcome;

	if (s->prepare.is_sqlite)
		cx = (struct statement_context){.zone = "UTC",
		                                .protects_tables = cx.protects_tables && !cx.is_postgresql,
		                                .is_copy = true};
	if (s->prepare.declared != NULL) {
		cx.param_oids = s->prepare.declared->oids;
		cx.param_count = s->prepare.declared->param_count;
	}
	outcome = read_statement(s, is_past, &cx, ret, e);
	if (outcome != PREPARED || !ret->has_quoted_strings || !(s->prepare.had_only_names || s->schema.had_only_names))
		return outcome;
	statement_done(ret);
	sqlerr_set(e, "42703", "a column that the statement names in double quotes does not exist: the schema has changed");
	return FAILED;
}

static void read_past(struct session *s, const struct sqlerr *e)
{
	struct statement st;
	struct sqlerr why = SQLERR_INIT;
	enum outcome outcome = e == NULL ? translate(s, true, &st, &why) : FAILED;

	if (e != NULL) {
		s->prepare.cb(s, NULL, e);
	} else if (outcome == PREPARED) {
		s->prepare.cb(s, &st, NULL);
	} else if (outcome == FAILED) {
		if (why.hint[0] == '\0')
			sqlerr_hint(&why, "The schema has changed since this transaction began. End the transaction to see the "
			                  "change.");
		s->prepare.cb(s, NULL, &why);
	}
}

/* Writes always run on the latest schema, so only that translation shows whether the statement needs the snapshot's. */
static void read_text(struct session *s, const struct sqlerr *e)
{
	bool is_past =
	        schema_is_past(s) && !s->command.writes && statement_kind_of(s->prepare.text, s->prepare.len) == STATEMENT_SQL;
	struct statement st;
	struct sqlerr why = SQLERR_INIT;
	enum outcome outcome = e == NULL ? translate(s, false, &st, &why) : FAILED;

	if (outcome == PENDING)
		return;
	if (e != NULL) {
		s->prepare.cb(s, NULL, e);
	} else if (outcome == PREPARED) {
		if (is_past && !st.info.is_local && !statement_writes_or_locks(&st)) {
			s->prepare.had_only_names = !st.has_quoted_strings;
			statement_done(&st);
			schema_load_past(s, read_past);
		} else {
			s->prepare.cb(s, &st, NULL);
		}
	} else if (schema_may_lag(s) && !s->prepare.is_fresh && may_exist(&why)) {
		s->prepare.is_fresh = true;
		schema_load(s, read_text);
	} else if (is_past) {
		schema_load_past(s, read_past);
	} else {
		s->prepare.cb(s, NULL, &why);
	}
}

static bool shows_default(const struct prepare *p)
{
	char name[64];

	words_shown_name(p->text, name, sizeof(name));
	return strcasecmp(name, SETTING_DIALECT) == 0 || strcasecmp(name, SETTING_ISOLATION) == 0 ||
	       strcasecmp(name, SETTING_DEFAULT_ISOLATION) == 0 || strcasecmp(name, SETTING_PROTECT_TABLES) == 0 ||
	       strcasecmp(name, "all") == 0;
}

static void start(struct session *s, const struct sqlerr *failure)
{
	void (*cb)(struct session *, struct statement *, const struct sqlerr *) = s->prepare.cb;
	enum statement_kind kind = statement_kind_of(s->prepare.text, s->prepare.len);
	bool needs_schema = kind == STATEMENT_SQL;
	bool needs_load = needs_schema && !schema_is_current(s);
	struct sqlerr e = SQLERR_INIT;

	s->schema.is_outdated = false;
	if (failure != NULL) {
		cb(s, NULL, failure);
	} else if (needs_schema && s->tx == TX_FAILED) {
		sqlerr_set(&e, "25P02", "current transaction is aborted, commands ignored until end of transaction block");
		cb(s, NULL, &e);
	} else if (needs_schema && exec_has_lost_tx(s)) {
		exec_lose_tx(s, &e);
		cb(s, NULL, &e);
	} else if (!dialect_is_known(s) && (needs_schema || (kind == STATEMENT_SHOW && shows_default(&s->prepare)))) {
		dialect_load(s, start);
	} else if (needs_load) {
		s->prepare.is_fresh = true;
		schema_load(s, read_text);
	} else {
		read_text(s, NULL);
	}
}

static void begin(struct session *s, const struct prepare *p)
{
	slow_prepare_free(s->prepare.job); /* an outcome that an error has overtaken */
	s->prepare = *p;
	if (slice_is_over(s))
		slice_wait(s, resume_cb);
	else
		start(s, NULL);
}

void prepare_start(struct session *s, const char *text, size_t len,
                   void (*cb)(struct session *s, struct statement *st, const struct sqlerr *e))
{
	begin(s, &(struct prepare){.text = text, .len = len, .cb = cb});
}

void prepare_sqlite(struct session *s, const char *text, size_t len,
                    void (*cb)(struct session *s, struct statement *st, const struct sqlerr *e))
{
	begin(s, &(struct prepare){.text = text, .len = len, .cb = cb, .is_sqlite = true});
}

void prepare_declared(struct session *s, const struct prepared *p,
                      void (*cb)(struct session *s, struct statement *st, const struct sqlerr *e))
{
	bool had_only_names = p->st.sql != NULL && !p->st.has_quoted_strings;

	begin(s, &(struct prepare){.text = p->text,
	                           .len = strlen(p->text),
	                           .cb = cb,
	                           .declared = p,
	                           .had_only_names = had_only_names});
}

void prepare_drop(struct session *s)
{
	slice_leave(s);
	schema_drop_load(s);
	slow_prepare_free(s->prepare.job);
	s->prepare.job = nullptr;
}

/* COMMIT and the session's other statements take no time, and go on. */
bool prepare_cancel(struct session *s)
{
	const struct prepare *p = &s->prepare;
	bool is_waiting = s->slice.cb == resume_cb || (p->job != nullptr && !slow_prepare_is_done(p->job));
	struct sqlerr e = SQLERR_INIT;

	if (!is_waiting)
		return schema_cancel_load(s);
	if (statement_kind_of(p->text, p->len) != STATEMENT_SQL)
		return true;
	prepare_drop(s);
	sqlerr_set(&e, "57014", LIMIT_CANCEL_USER);
	p->cb(s, nullptr, &e);
	return true;
}
