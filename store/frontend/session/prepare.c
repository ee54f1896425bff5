#include "store/frontend/session/prepare.h"

#include "store/frontend/session/dialect_setting.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/session/session.h"
#include "store/frontend/statement/statement_cache.h"
#include "store/frontend/text/words.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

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
	cx.protects_tables = !cx.is_postgresql && strcmp(settings_get(&s->settings, SETTING_PROTECT_TABLES), "on") == 0;
	if (strcmp(order, "MDY") != 0)
		snprintf(cx.zone + strlen(cx.zone), sizeof(cx.zone) - strlen(cx.zone), ";%s", order);
	return cx;
}

static int translate(struct session *s, struct statement_cache *cache, struct statement *ret, struct sqlerr *e)
{
	struct statement_context cx = prepare_context(s);

	if (s->prepare.is_sqlite)
		cx = (struct statement_context){.zone = "UTC", .protects_tables = cx.protects_tables, .is_copy = true};
	if (s->prepare.declared != NULL) {
		cx.param_oids = s->prepare.declared->oids;
		cx.param_count = s->prepare.declared->param_count;
	}
	if (statement_cache_read(cache, &cx, s->prepare.text, s->prepare.len, ret, e) != ERR_OK)
		return ERR_SQL;
	if (!ret->has_quoted_strings || !(s->prepare.had_only_names || s->schema.had_only_names))
		return ERR_OK;
	statement_done(ret);
	return sqlerr_set(e, "42703", "a column that the statement names in double quotes does not exist: the schema has changed");
}

static void read_past(struct session *s, const struct sqlerr *e)
{
	struct statement st;
	struct sqlerr why = SQLERR_INIT;

	if (e != NULL) {
		s->prepare.cb(s, NULL, e);
	} else if (translate(s, s->db->past_statements, &st, &why) == ERR_OK) {
		s->prepare.cb(s, &st, NULL);
	} else {
		if (why.hint[0] == '\0')
			sqlerr_hint(&why, "The schema has changed since this transaction began. End the transaction to see the change.");
		s->prepare.cb(s, NULL, &why);
	}
}

/* Writes always run on the latest schema, so only that translation shows whether the statement needs the snapshot's. */
static void read_text(struct session *s, const struct sqlerr *e)
{
	bool is_past = schema_is_past(s) && !s->command.writes &&
	               statement_kind_of(s->prepare.text, s->prepare.len) == STATEMENT_SQL;
	struct statement st;
	struct sqlerr why = SQLERR_INIT;

	if (e != NULL) {
		s->prepare.cb(s, NULL, e);
	} else if (translate(s, s->db->statements, &st, &why) == ERR_OK) {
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
	struct sqlerr e = SQLERR_INIT;

	s->prepare.is_fresh = needs_schema && !schema_is_current(s);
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
	} else if (s->prepare.is_fresh) {
		schema_load(s, read_text);
	} else {
		read_text(s, NULL);
	}
}

void prepare_start(struct session *s, const char *text, size_t len,
                   void (*cb)(struct session *s, struct statement *st, const struct sqlerr *e))
{
	s->prepare = (struct prepare){.text = text, .len = len, .cb = cb};
	start(s, NULL);
}

void prepare_sqlite(struct session *s, const char *text, size_t len,
                    void (*cb)(struct session *s, struct statement *st, const struct sqlerr *e))
{
	s->prepare = (struct prepare){.text = text, .len = len, .cb = cb, .is_sqlite = true};
	start(s, NULL);
}

void prepare_declared(struct session *s, const struct prepared *p,
                      void (*cb)(struct session *s, struct statement *st, const struct sqlerr *e))
{
	s->prepare = (struct prepare){.text = p->text, .len = strlen(p->text), .cb = cb, .declared = p};
	s->prepare.had_only_names = p->st.sql != NULL && !p->st.has_quoted_strings;
	start(s, NULL);
}
