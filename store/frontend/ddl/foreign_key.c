#include "store/frontend/ddl/foreign_key.h"

#include "core/base/try.h"
#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/depend.h"
#include "store/frontend/ddl/key_type.h"
#include "store/frontend/ddl/script.h"

#include <string.h>

static bool can_compare(uint32_t child, uint32_t parent)
{
	return child == parent || (sqltype_is_string(child) && sqltype_is_string(parent)) ||
	       (sqltype_is_integer(child) && (sqltype_is_integer(parent) || parent == OID_NUMERIC));
}

static bool is_shorter_varchar(struct sqltype child, struct sqltype parent)
{
	return child.oid == OID_VARCHAR && child.precision >= 0 && (parent.oid == OID_TEXT || parent.oid == OID_VARCHAR) &&
	       (parent.precision < 0 || parent.precision > child.precision);
}

/* SQLite copies a key as it is stored. Integers and varchars have limit_cascades(). */
static bool can_cascade(struct sqltype child, struct sqltype parent)
{
	bool is_unbounded = child.precision < 0;

	if (sqltype_is_integer(child.oid))
		return sqltype_is_integer(parent.oid);
	if (child.oid == OID_BPCHAR || parent.oid == OID_BPCHAR)
		return child.oid == parent.oid && child.precision == parent.precision;
	if (is_unbounded || parent.precision < 0)
		return is_unbounded;
	return child.scale >= parent.scale && child.precision - child.scale >= parent.precision - parent.scale;
}

static int check_pair(struct planner *p, const json_t *table, const json_t *own, const json_t *referenced, const json_t *part)
{
	struct sqltype child = table_def_type(own), parent = table_def_type(referenced);
	const char *pair = planner_format(p, "\"%s\".\"%s\" and \"%s\".\"%s\"", def_text(table, "name"), def_text(own, "name"),
	                                  def_text(part, "table"), def_text(referenced, "name"));

	if (child.oid == 0 || parent.oid == 0)
		return ERR_OK;
	if (!can_compare(child.oid, parent.oid))
		return sqlerr_set(p->e, "42804", "foreign key columns %s are of incompatible types", pair);
	TRY(key_type_check_column(p, own));
	TRY(key_type_check_column(p, referenced));
	if (p->is_skipped)
		return ERR_OK;
	if (child.oid == OID_BPCHAR && parent.oid != OID_BPCHAR) /* its padding would count */
		return planner_refuse(p, planner_format(p, "a foreign key between the char(n) and text columns %s", pair),
		                      "Give both columns the same type.");
	if (def_is(part, "update", "c") && !can_cascade(child, parent) &&
	    !(table_def_is_typed(table) && is_shorter_varchar(child, parent)))
		return planner_refuse(p, planner_format(p, "ON UPDATE CASCADE between the different types of %s", pair),
		                      "The referring column must hold every key unchanged: give it the key's type. To widen "
		                      "both columns, begin with the referring one.");
	return ERR_OK;
}

static json_t *column_at(const json_t *table, const json_t *names, size_t i)
{
	return i < json_array_size(names) ? table_def_column(table, json_string_value(json_array_get(names, i))) : NULL;
}

/* Columns that are missing are reported elsewhere. */
static int check_types(struct planner *p, const json_t *table, const json_t *parent, const json_t *part)
{
	const json_t *names = json_object_get(part, "columns"), *refs = depend_referenced_columns(parent, part);

	for (size_t i = 0; p->in->is_postgresql && i < json_array_size(names); i++)
		if (check_pair(p, table, column_at(table, names, i), column_at(parent, refs, i), part) != ERR_OK)
			return ERR_SQL;
	return ERR_OK;
}

static json_t *find_limit(const json_t *table, const char *column)
{
	json_t *part;

	for (size_t i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if (table_def_is_limit(part) && def_has_name(json_object_get(part, "columns"), column))
			break;
	return part;
}

/* The condition for a key to fit the column; NULL: none is needed. */
static const char *limit_of(struct planner *p, const json_t *column, struct sqltype key)
{
	struct sqltype own = table_def_type(column);
	int max = own.oid == OID_INT2 ? INT16_MAX : INT32_MAX;

	if (is_shorter_varchar(own, key))
		return planner_format(p, "length(\"%w\") <= %d", def_text(column, "name"), own.precision);
	if ((own.oid != OID_INT2 && own.oid != OID_INT4) || key.oid == own.oid || key.oid == OID_INT2)
		return nullptr;
	return planner_format(p, "\"%w\" BETWEEN %d AND %d", def_text(column, "name"), -max - 1, max);
}

/* ORMs let an integer refer to a bigint, and a varchar(n) to a text. A hidden check stops a cascade that does not fit. It only
 * repeats the column's type, so it can stay until that changes. */
static void limit_cascades(struct planner *p, json_t *table, const json_t *parent, const json_t *part)
{
	const json_t *names = json_object_get(part, "columns"), *refs = depend_referenced_columns(parent, part);

	if (!table_def_is_typed(table) || !def_is(part, "update", "c"))
		return;
	for (size_t i = 0; i < json_array_size(names); i++) {
		const json_t *column = column_at(table, names, i);
		const char *limit = limit_of(p, column, table_def_type(column_at(parent, refs, i)));
		const char *name = table_def_type(column).oid == OID_VARCHAR ? TABLE_DEF_LENGTH : TABLE_DEF_RANGE;
		json_t *check;

		if (limit == nullptr || find_limit(table, def_text(column, "name")) != NULL)
			continue;
		check = json_pack("{s:s, s:s, s:[O]}", "type", "c", "name", name, "columns", json_object_get(column, "name"));
		def_set(check, "expr", limit);
		def_set(check, "text", planner_format(p, "CHECK (%s)", limit));
		json_array_append_new(json_object_get(table, "parts"), check);
		planner_change(table, CHANGE_ROWS);
	}
}

/* SQLite compares a foreign key by the collation of the referenced column. A character(n) is stored with its padding, which a
 * column of another type or length lacks. */
static void disregard_padding(struct planner *p, const json_t *table, json_t *parent, const json_t *part)
{
	const json_t *names = json_object_get(part, "columns"), *refs = json_object_get(part, "refs");

	for (size_t i = 0; p->in->is_postgresql && i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(refs, i));
		struct sqltype own = table_def_type(table_def_column(table, json_string_value(json_array_get(names, i))));
		struct sqltype type = table_def_type(table_def_column(parent, name));

		if (type.oid == OID_BPCHAR && (own.oid != type.oid || own.precision != type.precision) &&
		    define_trimming(parent, name, true))
			planner_change(parent, CHANGE_ROWS);
	}
}

static int check_parent(struct planner *p, json_t *table, json_t *part)
{
	const char *name = def_text(part, "table");
	bool is_own = p->in->is_postgresql ? strcmp(def_text(table, "name"), name) == 0 : def_is(table, "name", name);
	json_t *parent = is_own ? table : planner_def(planner_require(p, name, "table"));
	const json_t *names = json_object_get(part, "columns");
	json_t *refs = depend_referenced_columns(parent, part);
	size_t i;

	if (parent == NULL)
		return ERR_SQL;
	for (i = 0; i < json_array_size(json_object_get(part, "refs")); i++)
		if (planner_require_column(p, parent, json_string_value(json_array_get(refs, i))) == NULL)
			return ERR_SQL;
	if (check_types(p, table, parent, part) != ERR_OK)
		return ERR_SQL;
	if (!depend_has_unique_key(p, parent, refs))
		return sqlerr_set(p->e, "42830",
		                  "there is no unique constraint matching given keys for referenced table \"%s\"", name);
	if (json_array_size(refs) != json_array_size(names))
		return sqlerr_set(p->e, "42830", "number of referencing and referenced columns for foreign key disagree");
	json_object_set(part, "refs", refs);
	disregard_padding(p, table, parent, part);
	limit_cascades(p, table, parent, part);
	return ERR_OK;
}

static const char *action_text(struct planner *p, const char *event, const char *action)
{
	static const char *const actions[] = {"CASCADE", "RESTRICT", "SET NULL", "SET DEFAULT"}, codes[] = "crnd";
	const char *found = strchr(codes, action[0]);

	return found != NULL ? planner_format(p, " ON %s %s", event, actions[found - codes]) : "";
}

/* SQLite still has the default that was dropped from a large table (TABLE_DEF_DROPPED). */
static bool sets_dropped_default(const json_t *table, const json_t *part)
{
	const json_t *column;

	for (size_t i = 0; (column = json_array_get(json_object_get(table, "columns"), i)) != NULL; i++) {
		const json_t *stored = table_def_part(table, "d", def_text(column, "name"));

		if (def_is(json_object_get(column, "note"), "default", TABLE_DEF_DROPPED) && stored != NULL &&
		    !def_is(stored, "expr", "NULL") && def_has_name(json_object_get(part, "columns"), def_text(column, "name")))
			return def_is(part, "delete", "d") || def_is(part, "update", "d");
	}
	return false;
}

static bool sets_generated_column(const json_t *table, const json_t *part)
{
	const json_t *names = json_object_get(part, "columns");
	bool sets = strpbrk(def_text(part, "update"), "cnd") != NULL || strpbrk(def_text(part, "delete"), "nd") != NULL;

	for (size_t i = 0; sets && i < json_array_size(names); i++)
		if (table_def_part(table, "g", json_string_value(json_array_get(names, i))) != NULL)
			return true;
	return false;
}

int foreign_key_define(struct planner *p, json_t *table, json_t *part)
{
	const json_t *names = json_object_get(part, "columns");
	bool is_deferred = json_object_get(part, "deferred") != NULL;

	if (def_is(part, "table", "") || def_is(part, "delete", "?") || def_is(part, "update", "?"))
		return sqlerr_set(p->e, "42601", "syntax error in \"%s\"", def_text(part, "text"));
	if (!def_is(part, "schema", "") && !def_is(part, "schema", "public"))
		return sqlerr_set(p->e, "3F000", "schema \"%s\" does not exist", def_text(part, "schema"));
	if (!p->in->is_postgresql && json_is_true(json_object_get(table, "is_new"))) {
		def_set(part, "text", define_rewrite(p, def_text(part, "text")));
		return def_is(part, "text", "") ? ERR_SQL : ERR_OK; /* SQLite lets a table refer to one that comes later */
	}
	if (!def_is(part, "rest", ""))
		return planner_refuse(p, planner_format(p, "\"%s\" in a foreign key", def_text(part, "rest")),
		                      "Leave it out: a foreign key is always validated when it is added.");
	if (def_is(part, "match", "full") && json_array_size(names) > 1)
		return planner_refuse(p, "MATCH FULL on several columns",
		                      "Make the columns NOT NULL, or add a CHECK constraint.");
	if (!p->is_skipped && sets_generated_column(table, part))
		return sqlerr_set(p->e, "42601", "invalid action for foreign key constraint containing generated column");
	if (sets_dropped_default(table, part))
		return planner_refuse(p, "SET DEFAULT for a column whose default was dropped from a large table",
		                      "Use SET NULL.");
	if (check_parent(p, table, part) != ERR_OK)
		return ERR_SQL;
	json_object_set_new(part, "is_unchecked", json_true());
	def_set(part, "text",
	        planner_format(p, "%sREFERENCES \"%w\" %s%s%s%s%s",
	                       def_is(part, "column", "") ? planner_format(p, "FOREIGN KEY %s ", define_name_list(p, names))
	                                                  : "",
	                       def_text(part, "table"), define_name_list(p, json_object_get(part, "refs")),
	                       action_text(p, "UPDATE", def_text(part, "update")),
	                       action_text(p, "DELETE", def_text(part, "delete")),
	                       is_deferred || json_object_get(part, "deferrable") != NULL ? " DEFERRABLE" : "",
	                       is_deferred ? " INITIALLY DEFERRED" : ""));
	return ERR_OK;
}

static void check_again(struct planner *p, json_t *table, const json_t *parent, json_t *part)
{
	json_object_set_new(part, "is_unchecked", json_true());
	limit_cascades(p, table, parent, part);
}

void foreign_key_note_changed(struct planner *p, json_t *table, const char *column)
{
	const json_t *pairs = depend_referrers(p, def_text(table, "name"));
	json_t *part;
	size_t i;

	depend_remove_part(table, find_limit(table, column));
	for (i = 0; (part = json_array_get(json_array_get(pairs, i), 1)) != NULL; i++)
		if (def_has_name(depend_referenced_columns(table, part), column))
			check_again(p, json_array_get(json_array_get(pairs, i), 0), table, part);
	for (i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if (def_is(part, "type", "f") && def_has_name(json_object_get(part, "columns"), column))
			check_again(p, table, planner_def(planner_find(p, def_text(part, "table"))), part);
}

static bool actions_conflict(const json_t *a, const json_t *b, const char *event)
{
	const char *first = def_text(a, event), *second = def_text(b, event);

	return strpbrk(first, "cnd") != nullptr && strpbrk(second, "cnd") != nullptr && strcmp(first, second) != 0;
}

/* The first action would take the row from the second, and SQLite runs them in another order than PostgreSQL. */
static int check_rival_actions(struct planner *p, const json_t *table, const json_t *part)
{
	const json_t *names = json_object_get(part, "columns"), *other;

	for (size_t i = 0; (other = json_array_get(json_object_get(table, "parts"), i)) != nullptr; i++) {
		if (!def_is(other, "table", def_text(part, "table")))
			continue;
		if (!actions_conflict(part, other, "delete") && !actions_conflict(part, other, "update"))
			continue;
		for (size_t k = 0; k < json_array_size(names); k++) {
			const char *name = json_string_value(json_array_get(names, k));

			if (def_has_name(json_object_get(other, "columns"), name))
				return planner_refuse(
				        p, planner_format(p, "a second foreign key of \"%s\" with another action", name),
				        "Drop the other foreign key to that table first, or give both the same action.");
		}
	}
	return ERR_OK;
}

int foreign_key_check_actions(struct planner *p, const json_t *table)
{
	const json_t *fill, *part;
	const json_t *parts = json_object_get(table, "parts");

	for (size_t i = 0; p->in->is_postgresql && !p->is_skipped && (part = json_array_get(parts, i)) != NULL; i++) {
		const json_t *names = json_object_get(part, "columns");

		if (json_object_get(part, "is_unchecked") != NULL && check_rival_actions(p, table, part) != ERR_OK)
			return ERR_SQL;
		if (!def_is(part, "delete", "d") && !def_is(part, "update", "d"))
			continue;
		/* SQLite computes the default without the session, so it would get another time and time zone. */
		for (size_t k = 0; k < json_array_size(names); k++) {
			fill = table_def_part(table, "d", json_string_value(json_array_get(names, k)));
			if (def_is(fill, "text", "") || def_is(fill, "expr", "NULL") || def_is_constant(def_text(fill, "expr")))
				continue;
			if (json_object_get(part, "is_unchecked") != NULL || json_object_get(fill, "is_new") != NULL)
				return planner_refuse(
				        p,
				        planner_format(p, "SET DEFAULT in a foreign key with the computed default of \"%s\"",
				                       def_text(fill, "column")),
				        "Use a constant default, or SET NULL.");
		}
	}
	return ERR_OK;
}

int foreign_key_add_checks(struct planner *p, const json_t *table)
{
	const char *name = def_text(table, "name");
	const json_t *part;
	size_t i;

	if (foreign_key_check_actions(p, table) != ERR_OK)
		return ERR_SQL;
	for (i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++) {
		const char *parent = def_text(part, "table");

		if (!json_is_true(json_object_get(part, "is_unchecked")))
			continue;
		if (check_types(p, table, planner_def(planner_find(p, parent)), part) != ERR_OK)
			return ERR_SQL;
		planner_check(p,
		              planner_format(p, "SELECT 1 FROM pragma_foreign_key_check(%Q) WHERE parent = %Q COLLATE NOCASE",
		                             name, parent),
		              "23503", planner_format(p, SCRIPT_ORPHANS, name, def_text(part, "name")),
		              "Correct or delete these rows first.");
	}
	return ERR_OK;
}
