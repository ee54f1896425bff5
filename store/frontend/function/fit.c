/* Functions for columns that the sqlite dialect has declared or filled. */
#include "store/frontend/value/fit.h"

#include "store/frontend/function/call.h"
#include "store/frontend/pg/enum_type.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/type_name.h"
#include "store/frontend/value/input.h"

#include <strings.h>

/* document(value, column) */
static int document(struct call *c)
{
	return fit_check_document(call_text(c, 0), call_text(c, 1), c->e) != ERR_OK ? ERR_SQL : call_return_arg(c, 0);
}

const struct function fit_functions[] = {
        {"document", 2, document, 0},
        {},
};

static int check_labels(struct call *c, uint32_t oid, const char *view)
{
	json_auto_t *type = note_of_object(view);

	return input_check_enum(&c->args[0], oid, type, c->e);
}

/* mha_fit(value, declared type, column, the view that defines its enum or '') */
static int fit(struct call *c)
{
	struct sqltype type = type_name_of_decltype(call_text(c, 1));
	struct value *v = &c->args[0];
	struct sqlerr why;
	int rc;

	if (v->v.type == DQ_TEXT && strcasecmp(call_text(c, 1), "BLOB") == 0) /* SQLite's own type has no escapes */
		v->v.type = DQ_BLOB;
	rc = fit_value(v, type, c->e);
	if (rc == ERR_OK && enum_of(type.oid) != 0)
		rc = check_labels(c, type.oid, call_text(c, 3));
	if (rc == ERR_OK)
		return call_return_arg(c, 0);
	why = *c->e;
	return sqlerr_set(c->e, why.sqlstate, "column \"%s\": %s", call_text(c, 2), why.text);
}

const struct function fit_public = {"mha_fit", 4, fit, 0};
