#include "store/frontend/shadow/ownership.h"

#include "store/dq/names.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/shadow/shadow_internal.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/table_def.h"

#include <strings.h>

static bool is_typed(const struct shadow *sh, const char *table)
{
	json_auto_t *note = note_of_object(objects_sql(sh, table));

	return def_is(note, "dialect", "postgresql");
}

/* The triggers of a table may write anything. Those of a view only pass on the statement's own write. */
static bool only_triggers_write(struct shadow *sh, const char *sql, const struct shadow_info *info, const char *table)
{
	json_auto_t *writes = nullptr;

	if (!info->fires_triggers || strncasecmp(objects_sql(sh, names_first(info->tables)), "CREATE VIEW", 11) == 0)
		return false;
	sqlite3_db_config(sh->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, nullptr);
	writes = objects_writes(sh, sql);
	sqlite3_db_config(sh->db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 1, nullptr);
	for (size_t i = 0; i < json_array_size(writes); i++)
		if (def_is(json_array_get(writes, i), "table", table))
			return false;
	return writes != nullptr;
}

int ownership_check(struct shadow *sh, const char *sql, const struct shadow_info *info, struct sqlerr *e)
{
	for (const char *table = names_first(info->tables); table != nullptr; table = names_next(table)) {
		if (!is_typed(sh, table) || only_triggers_write(sh, sql, info, table))
			continue;
		sqlerr_set(e, "42501",
		           "table \"%s\" belongs to the postgresql dialect, and the sqlite dialect cannot change it", table);
		sqlerr_hint(e, "SET mha.dialect = 'postgresql' first. The sqlite dialect would not enforce the table's types.");
		return ERR_SQL;
	}
	return ERR_OK;
}
