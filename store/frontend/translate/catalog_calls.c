#include "store/frontend/translate/catalog_calls.h"

#include "store/frontend/function/function.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/term.h"

#include <fnmatch.h>
#include <string.h>

#define OID_NAME_ARRAY 1003
#define OID_INT4_ARRAY 1007

/* The first pattern that matches decides. Any other function of the catalog takes and returns text. */
static const struct catalog_function {
	const char *pattern;
	uint32_t result;
	uint32_t args[3]; /* for arguments that have no type of their own; 0: text */
	bool is_always;   /* the session or SQLite provides it, not the catalog */
} functions[] = {
        {"lastval", OID_INT8, {0}, true},
        {"currval", OID_INT8, {0}, true},
        {"nextval", OID_INT8, {0}, true},
        {"setval", OID_INT8, {0, OID_INT8, OID_BOOL}, true},
        {"last_insert_rowid", OID_INT8, {0}, true},
        {"changes", OID_INT8, {0}, true},
        {"total_changes", OID_INT8, {0}, true},
        {"sqlite_version", OID_TEXT, {0}, true},
        {"pg_advisory_unlock_all", OID_TEXT, {0}, false},
        {"pg_advisory_unlock*", OID_BOOL, {OID_INT8, OID_INT8}, false},
        {"pg_try_advisory_*", OID_BOOL, {OID_INT8, OID_INT8}, false},
        {"pg_advisory_*", OID_TEXT, {OID_INT8, OID_INT8}, false},
        {"set_config", OID_TEXT, {0, 0, OID_BOOL}, false},
        {"current_setting", OID_TEXT, {0, OID_BOOL}, false},
        {"current_schemas", OID_NAME_ARRAY, {OID_BOOL}, false},
        {"current_*", OID_NAME, {0}, false},
        {"session_user", OID_NAME, {0}, false},
        {"to_regclass", OID_REGCLASS, {0}, false},
        {"to_regtype", OID_REGTYPE, {0}, false},
        {"pg_partition_ancestors", OID_REGCLASS, {0}, false},
        {"pg_*_is_*", OID_BOOL, {OID_OID}, false},
        {"pg_is_*", OID_BOOL, {0}, false},
        {"*has_*", OID_BOOL, {0}, false},
        {"pg_*_size", OID_INT8, {0}, false},
        {"pg_size_pretty", OID_TEXT, {OID_INT8}, false},
        {"pg_*_backend", OID_BOOL, {OID_INT4, OID_INT8}, false},
        {"pg_blocking_pids", OID_INT4_ARRAY, {OID_INT4}, false},
        {"pg_backend_pid", OID_INT4, {0}, false},
        {"pg_char_to_encoding", OID_INT4, {0}, false},
        {"inet_*_port", OID_INT4, {0}, false},
        {"format_type", OID_TEXT, {OID_OID, OID_INT4}, false},
        {"pg_get_*def", OID_TEXT, {0, OID_INT4, OID_BOOL}, false},
        {"*", OID_TEXT, {0}, false},
};

/* The catalog's own helpers, and its untyped versions of what the translator has itself. */
static bool is_internal(const char *name)
{
	return strncmp(name, "mha_", 4) == 0 || strncmp(name, "array_", 6) == 0 || strncmp(name, "reg", 3) == 0 ||
	       str_is_one_of(name, "concat|quote_ident");
}

static const char *format_argument(struct translator *t, const struct term *arg, char conversion)
{
	const char *text = coerce_to_output(t, translate_term(t, arg));

	return conversion == 's' ? text : sql_format(t, FUNCTION_PREFIX "identifier(%s)", text);
}

static struct expr call_format(struct translator *t, const struct term *call)
{
	struct expr format = coerce_to(t, translate_term(t, term_arg(call, 0)), OID_TEXT);
	const char *at = format.constant != nullptr && format.constant->type == DQ_TEXT ? format.constant->u.s.data : "%";
	struct buf sql = {};
	size_t used = 1;

	while (*at != '\0' && !t->has_failed) {
		int len = (int)strcspn(at, "%");

		if (len > 0)
			buf_printf(&sql, ", %s", sql_quote(t, sql_format(t, "%.*s", len, at), '\''));
		else if (at[1] == '%')
			buf_puts(&sql, ", '%'");
		else if (at[1] != 's' && at[1] != 'I')
			translator_refuse(t, "format() with anything but a constant text, %s, %I and %%");
		else if (used == call->args.count)
			translator_fail(t, "22023", "too few arguments for format()");
		else
			buf_printf(&sql, ", %s", format_argument(t, term_arg(call, used++), at[1]));
		at += len > 0 ? len : at[1] != '\0' ? 2 : 1;
	}
	if (used < call->args.count)
		translator_refuse(t, "format() with arguments that it does not use");
	return expr_of(OID_TEXT, sql_format(t, FUNCTION_PREFIX "concat('', ''%s)", sql_take(t, &sql)));
}

bool catalog_call(struct translator *t, const struct term *call, struct expr *ret)
{
	const char *name = strcmp(call->name, "user") == 0 ? "current_user" : call->name;
	const struct catalog_function *f = functions;
	struct buf sql = {0};
	size_t i;

	if (strcmp(name, "format") == 0 && call->args.count > 0 && !t->in->is_stored) {
		*ret = call_format(t, call);
		return true;
	}
	while (fnmatch(f->pattern, name, 0) != 0)
		f++;
	if (is_internal(name) || !(f->is_always || catalog_has_function(name)))
		return false;
	if (t->in->is_stored)
		translator_refuse(t, sql_format(t, "%s() in a stored definition", name));
	for (i = 0; i < call->args.count; i++) {
		const struct term *arg = term_arg(call, i);
		struct expr x;

		if (f->is_always && arg->kind == TERM_CAST &&
		    arg->type.oid == OID_REGCLASS) /* a sequence is known by its name */
			arg = term_arg(arg, 0);
		x = translate_term(t, arg);
		if (x.type.oid == OID_BYTEA) /* it would be taken for text */
			translator_fail(t, "42883", "function %s() does not take bytea", name);
		if (x.type.oid == OID_UNKNOWN)
			x = coerce_to(t, x, i < 3 && f->args[i] != 0 ? f->args[i] : OID_TEXT);
		buf_printf(&sql, "%s%s", i > 0 ? ", " : "", x.sql);
	}
	*ret = expr_of(f->result, sql_format(t, "%s(%s)", name, sql_take(t, &sql)));
	return true;
}
