#include "store/frontend/ddl/in_place.h"

#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/rebuild.h"

#include <string.h>

#define SCRATCH  "mha_scratch"
#define SENTINEL "x'6d68615f8f1c52e7a90b46d3c4715e28'" /* a row that stores this value only causes a needless rebuild */

/* Both definitions are as SQLite reads them. */
struct change {
	const char *name, *sql; /* sql creates `after` */
	json_t *before, *after;
	const json_t *planned; /* `after` with the planner's members, such as "source" */
};

static size_t count_columns(const json_t *table)
{
	return json_array_size(json_object_get(table, "columns"));
}

static json_t *column_at(const json_t *table, size_t i)
{
	return json_array_get(json_object_get(table, "columns"), i);
}

static const char *name_at(const json_t *table, size_t i)
{
	return def_text(column_at(table, i), "name");
}

/* "": it has none. */
static const char *stored_default(const json_t *table, const char *column)
{
	return def_text(table_def_part(table, "d", column), "expr");
}

static const char *create_sql(struct planner *p, const json_t *table)
{
	return planner_format(p, "CREATE TABLE %s", rebuild_table_text(p, table));
}

static struct change change_to(struct planner *p, const json_t *object, const json_t *table)
{
	const char *old_sql = def_text(object, "sql"), *sql = create_sql(p, table);

	return (struct change){.name = def_text(table, "name"),
	                       .sql = sql,
	                       .before = planner_keep(p, table_def_read(old_sql, strlen(old_sql))),
	                       .after = planner_keep(p, table_def_read(sql, strlen(sql))),
	                       .planned = table};
}

/* --- what decides how the rows are stored --- */

/* SQLite's rules. The affinities INTEGER and NUMERIC store a value alike. */
static const char *affinity(const char *type)
{
	if (strcasestr(type, "INT") != NULL)
		return "number";
	if (strcasestr(type, "CHAR") != NULL || strcasestr(type, "CLOB") != NULL || strcasestr(type, "TEXT") != NULL)
		return "text";
	if (strcasestr(type, "BLOB") != NULL || type[0] == '\0')
		return "none";
	if (strcasestr(type, "REAL") != NULL || strcasestr(type, "FLOA") != NULL || strcasestr(type, "DOUB") != NULL)
		return "real";
	return "number";
}

/* The first columns and the keys. Each key but the rowid has an index, which SQLite finds by its position. */
static const char *layout(struct planner *p, const json_t *table, size_t column_count)
{
	const json_t *rowid = table_def_rowid_column(table), *part;
	const char *text = planner_format(p, "%Q", def_text(rowid, "name"));
	bool is_strict = def_mentions(def_text(table, "options"), "STRICT");

	for (size_t i = 0; i < column_count; i++) {
		const char *name = name_at(table, i), *type = def_text(column_at(table, i), "type");

		text = planner_format(p, "%s %Q %Q %Q %Q", text, name, is_strict ? type : affinity(type),
		                      def_text(table_def_part(table, "l", name), "text"),
		                      def_text(table_def_part(table, "g", name), "text"));
	}
	for (size_t i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++) {
		bool is_key = def_is(part, "type", "p") || def_is(part, "type", "u");
		bool is_rowid = def_is(part, "type", "p") && rowid != NULL && table_def_part(table, "s", NULL) == NULL;

		if (is_key && !is_rowid)
			text = planner_format(p, "%s %Q %Q", text, def_text(part, "column"), def_text(part, "text"));
	}
	return text;
}

/* SQLite reads a constant default for the rows that were stored without the column. */
static bool reads_its_source(const struct change *c, size_t column)
{
	const char *name = name_at(c->after, column), *fill = stored_default(c->after, name);
	const char *source = def_text(column_at(c->planned, column), "source");

	if (table_def_part(c->after, "g", name) != NULL || !def_is(c->after, "options", "")) /* STRICT would check the type */
		return false;
	return fill[0] == '\0' ? strcmp(source, "NULL") == 0 : strcmp(source, fill) == 0 && def_is_constant(fill);
}

static bool keeps_layout(struct planner *p, const struct change *c)
{
	size_t count = count_columns(c->before);

	if (count_columns(c->after) < count || strcmp(layout(p, c->before, count), layout(p, c->after, count)) != 0)
		return false;
	for (size_t i = count; i < count_columns(c->after); i++)
		if (!reads_its_source(c, i))
			return false;
	return true;
}

/* --- what the leader looks for --- */

/* A query for a row that a conversion changes. */
static void add_conversions(struct planner *p, const struct change *c, json_t *shortcut)
{
	const char *sql = planner_format(p, "SELECT 1 FROM \"%w\" WHERE 0", c->name);

	for (size_t i = 0; i < count_columns(c->before); i++) {
		const char *source = def_text(column_at(c->planned, i), "source");
		const char *column = planner_format(p, "\"%w\"", name_at(c->before, i));

		if (source[0] == '\0' || strcmp(source, column) == 0)
			continue;
		sql = planner_format(p, "%s OR %s COLLATE BINARY IS NOT (%s) OR typeof(%s) <> typeof(%s)", sql, column, source,
		                     column, source);
		def_set(shortcut, "changed", sql);
	}
}

/* A row that is older than its column reads the column's default, so it shows under a default that no row stores. False: that
 * does not work, because a table without rowid may be read from any index. */
static bool add_probe(struct planner *p, const struct change *c, json_t *shortcut)
{
	const char *sql = planner_format(p, "SELECT 1 FROM \"%w\" NOT INDEXED WHERE 0", c->name), *first = NULL;
	json_t *probed = planner_keep(p, json_deep_copy(c->before));

	for (size_t i = 0; i < count_columns(c->before); i++) {
		const char *name = name_at(c->before, i);

		if (strcmp(stored_default(c->before, name), stored_default(c->after, name)) == 0)
			continue;
		define_stored_default(p, probed, name, SENTINEL);
		sql = planner_format(p, "%s OR \"%w\" IS " SENTINEL, sql, name);
		first = first != NULL ? first : name;
	}
	if (first == NULL)
		return true;
	def_set(shortcut, "probe_table", create_sql(p, probed));
	def_set(shortcut, "probe", sql);
	buf_clear(&p->out->advice);
	buf_puts(&p->out->advice, planner_format(p,
	                                         "Rows that are older than the column do not store it. Run UPDATE ... SET "
	                                         "\"%w\" = \"%w\" on all rows, in several transactions, and try again.",
	                                         first, first));
	return table_def_has_rowid(c->before);
}

/* --- the steps --- */

/* SQLite takes a wrong definition in its schema for corruption. It creates sqlite_sequence with the first counter. */
static void rehearse(struct planner *p, const struct change *c)
{
	json_t *scratch = planner_keep(p, json_deep_copy(c->after));

	def_set(scratch, "name", SCRATCH);
	planner_step(p, "run", create_sql(p, scratch), NULL);
	planner_step(p, "run", "DROP TABLE " SCRATCH, NULL);
}

/* Before the new definition, under which SQLite would not look for NULL. The messages are those of a rebuild. */
static void check_nulls(struct planner *p, const struct change *c)
{
	for (size_t i = 0; i < count_columns(c->after); i++) {
		const char *name = name_at(c->after, i);
		const char *value = i < count_columns(c->before) ? planner_format(p, "\"%w\"", name)
		                                                 : def_text(column_at(c->planned, i), "source");
		bool was_checked = i < count_columns(c->before) && table_def_part(c->before, "n", name) != NULL;

		if (table_def_part(c->after, "n", name) != NULL && !was_checked)
			planner_check(p, planner_format(p, "SELECT 1 FROM \"%w\" WHERE %s IS NULL", c->name, value), "23502",
			              planner_format(p, "NOT NULL constraint failed: %s.%s", c->name, name), "");
	}
}

static bool is_new_check(const struct change *c, const json_t *part)
{
	const json_t *old = table_def_constraint(c->before, def_text(part, "name"));
	const json_t *names = json_object_get(part, "columns");

	for (size_t i = count_columns(c->before); i < count_columns(c->after); i++)
		if (def_has_name(names, name_at(c->after, i)))
			old = NULL;
	return def_is(part, "type", "c") && strcmp(def_text(old, "expr"), def_text(part, "expr")) != 0;
}

static void check_rules(struct planner *p, const struct change *c)
{
	const json_t *part;

	for (size_t i = 0; (part = json_array_get(json_object_get(c->after, "parts"), i)) != NULL; i++) {
		const char *query = planner_format(p, "SELECT 1 FROM \"%w\" WHERE NOT (%s)", c->name, def_text(part, "expr"));

		if (!is_new_check(c, part))
			continue;
		if (def_is(part, "name", TABLE_DEF_MAXVALUE))
			planner_check(p, query, "2200H", "the sequence of the table's key has reached its maximum value", "");
		else
			planner_check(p, query, "23514",
			              planner_format(p, "CHECK constraint failed: %s", def_text(part, "name")), "");
	}
}

static json_t *edit_steps(struct planner *p, const struct change *c)
{
	bool had_sequence = table_def_has_sequence(c->before), has_sequence = table_def_has_sequence(c->after);
	struct planner own = *p;

	own.steps = planner_keep(p, json_array());
	if (!p->in->is_postgresql || (has_sequence && !had_sequence))
		rehearse(&own, c);
	check_nulls(&own, c);
	planner_step(&own, "edit", c->name, c->sql);
	check_rules(&own, c);
	if (had_sequence && !has_sequence)
		planner_step(&own, "run", planner_format(p, "DELETE FROM sqlite_sequence WHERE name = %Q", c->name), NULL);
	return own.steps;
}

/* In SQLite's notation, a check can name its table, which the rehearsal would rename. */
static bool names_its_table(const struct change *c)
{
	const json_t *part;

	for (size_t i = 0; (part = json_array_get(json_object_get(c->after, "parts"), i)) != NULL; i++)
		if (def_is(part, "type", "c") && strchr(def_text(part, "expr"), '.') != NULL &&
		    def_mentions(def_text(part, "expr"), c->name))
			return true;
	return false;
}

/* --- DROP DEFAULT on a table that is too large to copy --- */

static bool is_set_by_foreign_key(const json_t *table, const char *column)
{
	const json_t *part;

	for (size_t i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if ((def_is(part, "delete", "d") || def_is(part, "update", "d")) &&
		    def_has_name(json_object_get(part, "columns"), column))
			return true;
	return false;
}

/* The column keeps its stored default, or stays the rowid, and a note tells the postgresql dialect that it has no default.
 * False: no default is dropped, or one changes in another way. */
static bool keep_defaults(struct planner *p, const struct change *c, json_t *table)
{
	bool has_kept = false;

	for (size_t i = 0; i < count_columns(c->before) && i < count_columns(table); i++) {
		const char *name = name_at(c->before, i), *old = stored_default(c->before, name);
		bool was_rowid = table_def_rowid_column(c->before) == column_at(c->before, i);
		bool is_rowid = table_def_rowid_column(c->after) == column_at(c->after, i);

		if (strcmp(old, stored_default(c->after, name)) == 0 && was_rowid == is_rowid)
			continue;
		if (stored_default(c->after, name)[0] != '\0' || is_rowid || is_set_by_foreign_key(table, name))
			return false;
		if (was_rowid)
			json_object_set_new(column_at(table, i), "is_rowid", json_true());
		else
			define_stored_default(p, table, name, old);
		def_set(json_object_get(column_at(table, i), "note"), "default", TABLE_DEF_DROPPED);
		has_kept = true;
	}
	return has_kept;
}

static void add_large_steps(struct planner *p, const struct change *c, const json_t *object, json_t *table, json_t *shortcut)
{
	struct change kept;

	if (!p->in->is_postgresql || !keep_defaults(p, c, table) || identity_settle(p, table) != ERR_OK)
		return;
	kept = change_to(p, object, table);
	if (keeps_layout(p, &kept))
		json_object_set(shortcut, "large_steps", edit_steps(p, &kept));
}

json_t *in_place_shortcut(struct planner *p, const json_t *object, json_t *unsettled)
{
	struct change c = change_to(p, object, json_object_get(object, "def"));
	json_t *shortcut = planner_keep(p, json_object());

	if (!p->in->is_postgresql && names_its_table(&c))
		return NULL;
	if (keeps_layout(p, &c) && add_probe(p, &c, shortcut))
		json_object_set(shortcut, "steps", edit_steps(p, &c));
	add_large_steps(p, &c, object, unsettled, shortcut);
	if (json_object_get(shortcut, "steps") == NULL && json_object_get(shortcut, "large_steps") == NULL)
		return NULL;
	def_set(shortcut, "name", c.name);
	def_set(shortcut, "table", def_text(object, "sql"));
	add_conversions(p, &c, shortcut);
	return shortcut;
}
