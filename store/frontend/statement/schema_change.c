#include "store/frontend/statement/schema_change.h"

#include "store/frontend/ddl/ddl_plan.h"
#include "store/frontend/statement/dialect.h"

#include <string.h>

static int rewrite_cb(const char *sql, struct buf *out, struct sqlerr *e)
{
	struct dialect d;
	int rc = dialect_read(sql, strlen(sql), &d, e);

	if (rc == ERR_OK)
		buf_add(out, d.sql.data, d.sql.len);
	dialect_done(&d);
	return rc;
}

static char *take(struct buf *b)
{
	char *data = b->len > 0 ? b->data : NULL;

	if (data != NULL)
		*b = (struct buf){0};
	return data;
}

static int describe(struct shadow *sh, struct ddl_plan *plan, struct shadow_info *info, struct sqlerr *e)
{
	int rc;

	if (plan->form == DDL_PLAIN) {
		rc = shadow_prepare(sh, plan->sql.data, plan->sql.len, info, e);
		e->position = 0; /* it would be one in the new text */
		return rc;
	}
	*info = (struct shadow_info){.is_ddl = plan->is_ddl,
	                             .is_alone = true,
	                             .is_secret = plan->is_secret,
	                             .deletes_history = plan->deletes_history,
	                             .slot = plan->is_nowait ? SLOT_NOWAIT : SLOT_HELD,
	                             .tables = take(&plan->tables),
	                             .advice = take(&plan->advice),
	                             .needs = plan->needs,
	                             .grant = json_incref(plan->grant),
	                             .epoch = shadow_epoch(sh)};
	plan->needs = (struct needs){};
	return ERR_OK;
}

int schema_change_read(struct shadow *sh, const struct statement_context *cx, const char *sql, size_t len, struct statement *st,
                       struct sqlerr *e)
{
	const struct ddl_input in = {sh, sql, len, cx->is_postgresql, cx->zone, rewrite_cb};
	struct ddl_plan plan;
	int rc = ddl_plan(&in, &plan, e);

	if (rc == ERR_OK)
		rc = describe(sh, &plan, &st->info, e);
	if (rc == ERR_OK) {
		st->size = plan.size;
		st->sql = take(&plan.sql);
		STR_COPY(st->tag, plan.tag);
	}
	ddl_plan_done(&plan);
	return rc;
}
