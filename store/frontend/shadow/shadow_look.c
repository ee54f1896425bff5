/* What a statement touches, as SQLite's authorizer is told while it is prepared. */
#include "store/frontend/shadow/shadow_internal.h"

#include "store/dq/names.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/shadow/session_functions.h"
#include "store/frontend/text/grant.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* The authorizer names the table as the first or the second argument, whatever the action; views and triggers are followed. */
static bool is_secret_name(const char *s)
{
	return s != NULL && strncasecmp(s, "secret_", 7) == 0;
}

static void note_written(struct shadow *sh, const char *table)
{
	if (table != NULL && strncasecmp(table, "sqlite_", 7) != 0)
		names_add(&sh->tables, table);
}

static bool is_catalog(const char *database)
{
	return database != NULL && (strcmp(database, "pg_catalog") == 0 || strcmp(database, "information_schema") == 0);
}

/* count(*) of a table names no database, nor does a WITH clause that looks like one. */
static bool has_object(const struct shadow *sh, const char *name)
{
	return schema_rows_find(sh->rows, name) != NULL || schema_rows_find_trigger(sh->rows, name) != NULL;
}

/* The schema is here as well, and json_each() reads no table. */
static bool is_everywhere(const struct shadow *sh, const char *table)
{
	if (strncasecmp(table, "json_", 5) == 0 || strncasecmp(table, "pragma_", 7) == 0)
		return schema_rows_find(sh->rows, table) == NULL; /* a user's table can have such a name */
	return strcasecmp(table, "sqlite_master") == 0 || strcasecmp(table, "sqlite_schema") == 0;
}

static void note_read(struct shadow *sh, const char *table, const char *database)
{
	if (is_catalog(database))
		sh->reads_catalog = true;
	else if (table != NULL && (database != NULL || has_object(sh, table)) && !is_everywhere(sh, table))
		sh->reads_tables = true;
	else if (table != NULL && database == NULL && catalog_is_wanted(table, strlen(table)))
		sh->reads_catalog = true;
}

static void note_action(struct shadow *sh, int action, const char *a, const char *b, const char *database)
{
	if (is_secret_name(a) || is_secret_name(b))
		sh->is_secret = true;
	switch (action) {
	case SQLITE_READ:
		note_read(sh, a, database);
		break;
	case SQLITE_FUNCTION:
		if (b != NULL && needs_miss_function(b))
			sh->needs.is_complete = false;
		if (b != NULL && session_functions_use(b) != 0) {
			sh->uses |= session_functions_use(b);
			sh->needs_catalog |= (sh->uses & (USES_SEQUENCE | USES_NEXTVAL)) != 0; /* to find the sequence */
		} else if (b != NULL && catalog_has_function(b)) {
			sh->uses_local = true;
			sh->needs_catalog |= catalog_is_read_by(b);
			sh->has_effects = sh->has_effects || session_functions_have_effect(b);
			str_copy(sh->function, sizeof(sh->function), b);
		}
		break;
	case SQLITE_PRAGMA:
		sh->reads_tables = true;
		sh->is_alone = b != NULL;
		break;
	case SQLITE_CREATE_TABLE:
	case SQLITE_DROP_TABLE:
		note_written(sh, a);
		break;
	case SQLITE_ALTER_TABLE:
		note_written(sh, b);
		sh->is_ddl = true;
		break;
	case SQLITE_ANALYZE:
	case SQLITE_REINDEX:
	case SQLITE_CREATE_VTABLE:
	case SQLITE_DROP_VTABLE:
		sh->is_ddl = true;
		break;
	case SQLITE_INSERT:
	case SQLITE_UPDATE:
	case SQLITE_DELETE:
		if (a != NULL && (strcasecmp(a, "sqlite_master") == 0 || strcasecmp(a, "sqlite_schema") == 0))
			sh->is_ddl = true;
		note_written(sh, a);
		break;
	default:
		break;
	}
}

static bool allows_write(int action, const char *database, struct guard_refusal *ret)
{
	bool creates = action == SQLITE_CREATE_TABLE || action == SQLITE_CREATE_VIEW || action == SQLITE_CREATE_INDEX ||
	               action == SQLITE_CREATE_TRIGGER || action == SQLITE_CREATE_VTABLE;

	if (action == SQLITE_READ || action == SQLITE_SELECT || action == SQLITE_FUNCTION || action == SQLITE_PRAGMA)
		return true;
	/* CREATE TABLE temp.x is none of the guard's temporary objects, but would hide a table x from everybody. */
	if (creates && database != NULL && strcmp(database, "temp") == 0)
		return guard_allows(SQLITE_CREATE_TEMP_TABLE, "temp", NULL, ret);
	if (!is_catalog(database))
		return true;
	ret->sqlstate = "42501";
	snprintf(ret->text, sizeof(ret->text), "the system catalog is read-only");
	snprintf(ret->hint, sizeof(ret->hint), "Use CREATE, ALTER or DROP to change the schema.");
	return false;
}

/* The session writes its values into the statement's own text. Inside a view or trigger, SQLite's would be another session's,
 * except the last rowid with which a write starts (effect.h) and the changes of the trigger's own statements. */
static bool allows_function(struct shadow *sh, const char *function, const char *context)
{
	unsigned use = context != NULL ? session_functions_use(function) : 0;
	const struct schema_row *trigger;

	if (use == 0 || !has_object(sh, context))
		return true;
	trigger = schema_rows_find_trigger(sh->rows, context);
	if (trigger != NULL && strcmp(trigger->name, context) == 0 &&
	    (use == USES_LAST_ID || (use == USES_CHANGES && !trigger->calls_changes_first)))
		return true;
	sh->refusal.sqlstate = "0A000";
	snprintf(sh->refusal.text, sizeof(sh->refusal.text), "%.32s() cannot be used in view or trigger \"%.64s\"", function,
	         context);
	snprintf(sh->refusal.hint, sizeof(sh->refusal.hint),
	         "Its value belongs to the session: call it in the statement itself.");
	return false;
}

static bool allows_update(struct shadow *sh, const char *table, const char *column)
{
	struct auto_key key;

	if (!objects_auto_key(sh, table, &key) || !key.is_always || strcasecmp(key.column, column) != 0)
		return true;
	sh->refusal.sqlstate = "428C9";
	snprintf(sh->refusal.text, sizeof(sh->refusal.text), "column \"%.64s\" cannot be updated", column);
	snprintf(sh->refusal.hint, sizeof(sh->refusal.hint), "It is an identity column defined as GENERATED ALWAYS.");
	return false;
}

int shadow_authorize_cb(void *arg, int action, const char *a, const char *b, const char *database, const char *trigger)
{
	struct shadow *sh = arg;

	if (sh->is_trusted)
		return SQLITE_OK;
	if ((action == SQLITE_DELETE || action == SQLITE_UPDATE) && trigger == NULL && sh->tables.len > 0 &&
	    strcasecmp(a, names_first(sh->tables.data)) == 0)
		sh->revisits_table = true;
	note_action(sh, action, a, b, database);
	if (action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE)
		sh->fires_triggers = sh->fires_triggers || trigger != NULL;
	if (guard_allows(action, a, b, &sh->refusal) && allows_write(action, database, &sh->refusal) &&
	    (action != SQLITE_FUNCTION || allows_function(sh, b, trigger)) &&
	    (action != SQLITE_UPDATE || allows_update(sh, a, b)))
		return SQLITE_OK;
	sh->is_refused = true;
	return SQLITE_DENY;
}

void shadow_access_cb(void *arg, int action, const char *table, const char *database)
{
	static const unsigned privileges[] = {[SQLITE_READ] = PRIVILEGE_SELECT,
	                                      [SQLITE_INSERT] = PRIVILEGE_INSERT,
	                                      [SQLITE_UPDATE] = PRIVILEGE_UPDATE,
	                                      [SQLITE_DELETE] = PRIVILEGE_DELETE};
	struct shadow *sh = arg;

	if (sh->is_trusted)
		return;
	sh->is_secret |= is_secret_name(table);
	if (action == SQLITE_READ)
		note_read(sh, table, database);
	if (!is_catalog(database))
		needs_add(&sh->needs, sh, table, privileges[action]);
}
