/* Schema changes in PostgreSQL's notation, planned against the shadow (docs/adr/0039-schema-changes-are-planned.md).
 * Every word is carried out or refused. */
#ifndef STORE_FRONTEND_DDL_PLAN_H
#define STORE_FRONTEND_DDL_PLAN_H

#include "core/base/str.h"
#include "store/frontend/shadow/shadow.h"

#include <stddef.h>

/* Everything is borrowed for the call. */
struct ddl_input {
	struct shadow *shadow;
	const char *sql; /* after token_rewrite(); the first statement is read */
	size_t len;
	bool is_postgresql;
	const char *zone;
	/* Append an expression of the sqlite dialect as SQLite reads it. */
	int (*rewrite)(const char *sql, struct buf *out, struct sqlerr *e);
};

struct ddl_plan {
	enum {
		DDL_SCRIPT, /* sql calls mha_script (script.h), and the shadow cannot prepare it */
		DDL_PLAIN   /* sql is one of SQLite's own statements */
	} form;
	struct buf sql;
	size_t size;     /* bytes of the input that the statement took, its ';' included */
	const char *tag; /* static */
	/* Of a script: */
	struct buf tables; /* that it writes (store/dq/names.h) */
	struct buf advice; /* for a table that is too large to be rebuilt */
	struct needs needs;
	json_t *grant; /* grant_plan.h */
	bool deletes_history;
	bool is_ddl, is_secret, is_nowait;
};

/* False: the statement is no schema change, or SQLite carries it out correctly as it is. */
bool ddl_plan_is_wanted(const struct shadow *sh, const char *sql, size_t len, bool is_postgresql);

/* End *ret with ddl_plan_done, whatever is returned. */
[[nodiscard]] int ddl_plan(const struct ddl_input *in, struct ddl_plan *ret, struct sqlerr *e);
void ddl_plan_done(struct ddl_plan *plan);

#endif
