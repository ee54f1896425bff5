#include "store/frontend/shadow/needs.h"

#include "core/base/try.h"
#include "core/sql/client_commit.h"
#include "core/sql/lease_terms.h"
#include "store/frontend/shadow/shadow_internal.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"
#include "store/shim/history.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* --- what needs no privilege --- */

static bool is_listed(const char *name, const char *const *list, size_t count)
{
	return token_is_one_of(&(struct token){TOKEN_WORD, name, strlen(name)}, list, count);
}

static bool describes_schema(const struct token *pragma)
{
	static const char *const pragmas[] = {"table_info", "table_xinfo", "table_list",      "index_list",
	                                      "index_info", "index_xinfo", "foreign_key_list"};

	return token_is_one_of(pragma, pragmas, countof(pragmas));
}

/* Of a name that no object of the schema has. */
static bool is_public(const char *name)
{
	static const char *const tables[] = {"sqlite_master", "sqlite_schema", "json_each",
	                                     "json_tree",     "jsonb_each",    "jsonb_tree"};

	if (strncasecmp(name, "pragma_", 7) == 0)
		return describes_schema(&(struct token){TOKEN_WORD, name + 7, strlen(name + 7)});
	return is_listed(name, tables, countof(tables));
}

bool needs_are_reported(const char *sql, size_t len)
{
	static const char *const verbs[] = {"SELECT", "WITH", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE"};
	struct words w = words_in(sql, len);

	if (!words_eat(&w, "PRAGMA"))
		return token_is_one_of(&w.t, verbs, countof(verbs));

	struct token name = words_skip(&w);
	if (words_eat_symbol(&w, '.'))
		name = w.t;
	return describes_schema(&name);
}

bool needs_miss_function(const char *name)
{
	static const char *const functions[] = {"setval", "rtreecheck", "fts3_tokenizer"};

	return is_listed(name, functions, countof(functions));
}

/* --- what can have privileges --- */

/* The arguments of a virtual table, from the name of its module on. */
static struct words module_of(const struct schema_row *row)
{
	struct words w = {note_object_name(row->sql, strlen(row->sql)), row->sql + strlen(row->sql)};

	words_next(&w);
	(void)words_eat(&w, "USING");
	return w;
}

/* The other modules show the contents of tables that they do not own. */
static bool has_known_module(const struct schema_row *row)
{
	static const char *const modules[] = {"fts3", "fts4", "fts5", "rtree", "rtree_i32"};
	struct words w = module_of(row);
	json_auto_t *name = def_name(&w.t, false);

	return is_listed(json_string_value(name), modules, countof(modules));
}

static bool belongs_to_virtual_table(const struct shadow *sh, const char *name)
{
	static const char *const suffixes[] = {"config", "content", "data",     "docsize", "idx", "node",
	                                       "parent", "rowid",   "segments", "segdir",  "stat"};
	const char *last = strrchr(name, '_');

	if (last == nullptr || !is_listed(last + 1, suffixes, countof(suffixes)))
		return false;

	AUTO(buf_done) struct buf owner = {};
	buf_printf(&owner, "%.*s", (int)(last - name), name);
	const struct schema_row *row = schema_rows_find(sh->rows, owner.data);
	return row != nullptr && row->is_virtual;
}

static bool is_grantable(const struct shadow *sh, const struct schema_row *row)
{
	if (row == nullptr || row->kind == SCHEMA_INDEX || row->sql[0] == '\0')
		return false;
	if (strncasecmp(row->name, "mha_", 4) == 0 || strncasecmp(row->name, "_mha_", 5) == 0 ||
	    strcasecmp(row->name, CLIENT_COMMIT_TABLE) == 0)
		return false;
	return row->is_virtual ? has_known_module(row) : !belongs_to_virtual_table(sh, row->name);
}

bool needs_is_grantable(const struct shadow *sh, const char *name)
{
	return is_grantable(sh, schema_rows_find(sh->rows, name));
}

unsigned needs_granted(const struct shadow *sh, const char *table, int64_t user_id)
{
	const struct schema_row *row = schema_rows_find(sh->rows, table);

	return row != nullptr ? grant_of(row->grants, user_id) : 0;
}

void needs_put_readable(struct buf *out, const struct shadow *sh, int64_t user_id)
{
	quote_text(out, LEASE_TABLE);
	for (size_t i = 0; i < sh->rows->count; i++) {
		const struct schema_row *row = sh->rows->items[i];

		if (row->grants == nullptr || (grant_of(row->grants, user_id) & PRIVILEGE_SELECT) == 0)
			continue;
		buf_puts(out, ", ");
		quote_text(out, row->name);
	}
}

/* --- collecting --- */

static struct need *append(struct needs *n, const struct shadow *sh, const char *table, const struct schema_row *row)
{
	struct need *need;

	n->items = mem_resize(n->items, (n->count + 1) * sizeof(*n->items));
	need = &n->items[n->count++];
	*need = (struct need){.table = mem_strdup(table), .is_grantable = is_grantable(sh, row)};
	if (row == nullptr)
		return need;
	if (need->is_grantable)
		need->grants = json_incref(row->grants);
	n->has_view |= row->kind == SCHEMA_VIEW;
	return need;
}

/* A full-text index with the option content=TABLE reads that table when it runs. FTS5 accepts any prefix of that word. */
static void add_content(struct needs *n, const struct shadow *sh, const struct schema_row *row)
{
	for (struct words w = module_of(row); w.t.kind != TOKEN_END;) {
		struct token option = w.t;

		words_next(&w);
		if (option.kind != TOKEN_WORD || strncasecmp(option.at, "content", option.len) != 0 ||
		    !words_eat_symbol(&w, '='))
			continue;

		json_auto_t *name = def_name(&w.t, false);
		const struct schema_row *content = schema_rows_find(sh->rows, json_string_value(name));
		if (content == nullptr)
			continue;
		if (is_grantable(sh, content))
			append(n, sh, content->name, content)->privileges = PRIVILEGE_SELECT;

		/* What a view or another module reads is not known, and no rows of an internal table are hidden from the index.
		 */
		if (!is_grantable(sh, content) || content->kind != SCHEMA_TABLE || content->is_virtual)
			append(n, sh, row->name, nullptr)->privileges = PRIVILEGE_SELECT;
	}
}

static struct need *find(const struct needs *n, const char *table)
{
	for (size_t i = 0; i < n->count; i++)
		if (strcmp(n->items[i].table, table) == 0)
			return &n->items[i];
	return nullptr;
}

void needs_add(struct needs *n, const struct shadow *sh, const char *table, unsigned privileges)
{
	/* Who may read a table may read its history. */
	if (privileges == PRIVILEGE_SELECT && history_table_of(table) != nullptr &&
	    schema_rows_find(sh->rows, table) != nullptr)
		table = history_table_of(table);

	struct need *need = find(n, table);
	if (need != nullptr && (privileges & ~need->privileges) == 0)
		return;

	const struct schema_row *row = schema_rows_find(sh->rows, table);
	bool is_virtual = row != nullptr && row->is_virtual;
	if (row == nullptr && privileges == PRIVILEGE_SELECT && is_public(table))
		return;

	/* An INSERT can be a command to the module, such as FTS5's 'delete-all'. */
	if (is_virtual && (privileges == PRIVILEGE_INSERT || privileges == PRIVILEGE_UPDATE))
		privileges = PRIVILEGE_INSERT | PRIVILEGE_UPDATE | PRIVILEGE_DELETE;
	if (need != nullptr) {
		need->privileges |= privileges;
		return;
	}
	append(n, sh, table, row)->privileges = privileges;
	if (is_virtual)
		add_content(n, sh, row);
}

void needs_done(struct needs *n)
{
	for (size_t i = 0; i < n->count; i++) {
		free(n->items[i].table);
		json_decref(n->items[i].grants);
	}
	free(n->items);
	*n = (struct needs){};
}
