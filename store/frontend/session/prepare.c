#include "store/frontend/session/prepare.h"

#include "store/frontend/session/schema.h"
#include "store/frontend/session/session.h"
#include "store/frontend/statement/statement_cache.h"

#include <string.h>

/* What is unknown here may have been made a moment ago through another node. */
static bool may_exist(const struct sqlerr *e)
{
	static const char *const unknown[] = {"42P01", "42703", "42P07", "42704", "42601"};
	size_t i;

	for (i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++)
		if (strcmp(e->sqlstate, unknown[i]) == 0)
			return true;
	return false;
}

static void read_text(struct session *s, const struct sqlerr *e)
{
	struct statement st;
	struct sqlerr why = SQLERR_INIT;

	if (e != NULL) {
		s->prepare.cb(s, NULL, e);
	} else if (statement_cache_read(s->db->statements, s->prepare.text, s->prepare.len, &st, &why) == ERR_OK) {
		s->prepare.cb(s, &st, NULL);
	} else if (schema_may_lag(s) && !s->prepare.is_fresh && may_exist(&why)) {
		s->prepare.is_fresh = true;
		schema_load(s, read_text);
	} else {
		s->prepare.cb(s, NULL, &why);
	}
}

void prepare_start(struct session *s, const char *text, size_t len,
                   void (*cb)(struct session *s, struct statement *st, const struct sqlerr *e))
{
	struct sqlerr e = SQLERR_INIT;
	bool needs_schema = statement_kind_of(text, len) == STATEMENT_SQL;

	s->prepare.text = text;
	s->prepare.len = len;
	s->prepare.cb = cb;
	s->prepare.is_fresh = needs_schema && !schema_is_current(s);
	if (needs_schema && s->tx == TX_FAILED) {
		sqlerr_set(&e, "25P02", "current transaction is aborted, commands ignored until end of transaction block");
		cb(s, NULL, &e);
	} else if (needs_schema && exec_has_lost_tx(s)) {
		exec_lose_tx(s, &e);
		cb(s, NULL, &e);
	} else if (s->prepare.is_fresh) {
		schema_load(s, read_text);
	} else {
		read_text(s, NULL);
	}
}
