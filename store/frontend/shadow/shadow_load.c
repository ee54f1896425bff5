/* Bringing a shadow up to date with the store's schema. Only the objects that differ are dropped and created. */
#include "core/base/log.h"
#include "store/frontend/shadow/relation.h"
#include "store/frontend/shadow/shadow_internal.h"
#include "store/frontend/text/quote.h"
#include "store/shim/budget.h"
#include "store/shim/connection.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* A change is measured in bytes of definitions, and each object counts as some more. */
#define OBJECT_BYTES 512
#define SMALL_BYTES  (64 * 1024) /* a larger change is not tried on the event loop */
#define DROPS_MAX    64          /* more than are kept; each DROP reads all of sqlite_master, so a new load is faster */

/* Most schema changes bring all rows again, so a row has no allocation of its own. */
struct shadow_load {
	struct entry *entries;
	size_t count, capacity;
	struct buf text;
	uint32_t version;
	bool is_partial; /* it has only the rows that follow those of `base` */
	uint64_t base;   /* shadow_identity() */
};

struct entry {
	int64_t rowid;
	size_t name_at, sql_at; /* in the text */
};

/* --- collecting the rows --- */

struct shadow_load *shadow_load_new(void)
{
	return mem_alloc(sizeof(struct shadow_load));
}

struct shadow_load *shadow_load_new_additions(const struct shadow *sh, int64_t *ret_last_rowid)
{
	struct shadow_load *l = shadow_load_new();

	l->is_partial = true;
	l->base = shadow_identity(sh);
	*ret_last_rowid = sh->rows->count > 0 ? sh->rows->items[sh->rows->count - 1]->rowid : 0;
	return l;
}

struct shadow_load *shadow_load_copy(const struct shadow *sh)
{
	struct shadow_load *l = shadow_load_new();

	l->version = sh->version;
	for (size_t i = 0; i < sh->rows->count; i++)
		shadow_load_add_row(l, sh->rows->items[i]->rowid, sh->rows->items[i]->name, sh->rows->items[i]->sql);
	return l;
}

struct shadow_load *shadow_load_complete(struct shadow_load *l, const struct shadow *sh)
{
	struct shadow_load *whole;

	if (!l->is_partial)
		return l;
	whole = shadow_load_copy(sh);
	whole->version = l->version;
	for (size_t i = 0; i < l->count; i++) {
		const struct entry *e = &l->entries[i];

		shadow_load_add_row(whole, e->rowid, l->text.data + e->name_at, l->text.data + e->sql_at);
	}
	shadow_load_free(l);
	return whole;
}

void shadow_load_set_version(struct shadow_load *l, uint32_t version)
{
	l->version = version;
}

void shadow_load_add_row(struct shadow_load *l, int64_t rowid, const char *name, const char *sql)
{
	struct entry e = {.rowid = rowid, .name_at = l->text.len};

	if (sql == nullptr || strncmp(name, "sqlite_", 7) == 0)
		sql = "";
	buf_add(&l->text, name, strlen(name) + 1);
	e.sql_at = l->text.len;
	buf_add(&l->text, sql, strlen(sql) + 1);
	if (l->count == l->capacity) {
		l->capacity = 2 * l->capacity + 64;
		l->entries = mem_resize(l->entries, l->capacity * sizeof(e));
	}
	l->entries[l->count++] = e;
}

/* Each statement that changes the schema raises the version by one. If the new rows account for that, no other has changed.
 * That is not so for the tables that SQLite creates along the way, nor for an old row that VACUUM has moved to the end. */
bool shadow_load_is_enough(const struct shadow_load *l, const struct shadow *sh)
{
	uint32_t version = sh->version;

	if (!l->is_partial)
		return true;
	if (l->base != shadow_identity(sh))
		return false;
	for (size_t i = 0; i < l->count; i++) {
		const char *name = l->text.data + l->entries[i].name_at, *sql = l->text.data + l->entries[i].sql_at;

		if (schema_rows_find(sh->rows, name) != nullptr || schema_rows_find_trigger(sh->rows, name) != nullptr)
			return false;
		if (strncasecmp(sql, "CREATE VIRTUAL", 14) == 0 ||
		    (sql[0] == '\0' && schema_kind_of(name, sql) != SCHEMA_INDEX))
			return false;
		version += sql[0] != '\0';
	}
	return l->version == version;
}

void shadow_load_free(struct shadow_load *l)
{
	if (l == nullptr)
		return;
	free(l->entries);
	buf_done(&l->text);
	free(l);
}

/* --- the difference --- */

struct row_list {
	struct schema_row **items;
	size_t count;
};

struct change {
	struct row_list next;    /* all rows afterwards */
	struct row_list removed; /* of the shadow's */
	struct row_list added;   /* owned, until the shadow takes them */
	json_t *dropped;         /* the keys of the removed tables and views, whose indexes and triggers go with them */
	size_t bytes;
	bool is_from_scratch; /* nothing is kept, not even the connection */
};

static void change_begin(struct change *c, const struct shadow_load *l, const struct shadow *sh, bool is_from_scratch)
{
	size_t size = sizeof(struct schema_row *);

	*c = (struct change){.dropped = json_object(), .is_from_scratch = is_from_scratch};
	c->next.items = (struct schema_row **)mem_resize(nullptr, (sh->rows->count + l->count + 1) * size);
	c->removed.items = (struct schema_row **)mem_resize(nullptr, (sh->rows->count + 1) * size);
	c->added.items = (struct schema_row **)mem_resize(nullptr, (l->count + 1) * size);
}

static void change_done(struct change *c)
{
	for (size_t i = 0; i < c->added.count; i++)
		schema_row_free(c->added.items[i]);
	free((void *)c->next.items);
	free((void *)c->removed.items);
	free((void *)c->added.items);
	json_decref(c->dropped);
}

static void count_work(struct change *c, const char *sql)
{
	c->bytes += OBJECT_BYTES + strlen(sql);
	if (c->bytes > SMALL_BYTES)
		budget_skip_try();
}

static void remove_row(struct change *c, struct schema_row *row)
{
	count_work(c, row->sql);
	c->removed.items[c->removed.count++] = row;
	if (row->kind == SCHEMA_TABLE || row->kind == SCHEMA_VIEW)
		json_object_set_new_nocheck(c->dropped, row->key, json_null());
}

/* Both lists are in the order of their rowids, in which a table comes before its indexes and triggers. */
static void compare(struct change *c, const struct shadow_load *l, const struct schema_rows *rows)
{
	size_t at = 0;

	for (; l->is_partial && at < rows->count; at++)
		c->next.items[c->next.count++] = rows->items[at];
	for (size_t i = 0; i < l->count; i++) {
		const struct entry *e = &l->entries[i];
		const char *name = l->text.data + e->name_at, *sql = l->text.data + e->sql_at;
		struct schema_row *row;

		while (at < rows->count && (c->is_from_scratch || rows->items[at]->rowid < e->rowid))
			remove_row(c, rows->items[at++]);
		row = at < rows->count ? rows->items[at] : nullptr;
		if (row != nullptr && row->rowid == e->rowid && strcmp(row->name, name) == 0 && strcmp(row->sql, sql) == 0 &&
		    (row->kind == SCHEMA_TABLE || json_object_get(c->dropped, row->key) == nullptr)) {
			at++;
		} else {
			if (row != nullptr && row->rowid == e->rowid)
				remove_row(c, rows->items[at++]);
			count_work(c, sql);
			if (budget_is_spent())
				return;
			row = c->added.items[c->added.count++] = schema_row_new(e->rowid, name, sql);
		}
		c->next.items[c->next.count++] = row;
	}
	while (at < rows->count)
		remove_row(c, rows->items[at++]);
}

/* --- applying it to a connection --- */

/* SQLite's own tables cannot be dropped, nor can a table that holds the data of a virtual table that stays. */
static bool can_drop(const struct change *c, const struct shadow *sh, const struct schema_row *row)
{
	char *name;
	const struct schema_row *owner = nullptr;
	bool can;

	if (row->kind != SCHEMA_TABLE)
		return true;
	if (row->sql[0] == '\0')
		return strcmp(row->name, "sqlite_sequence") == 0; /* to keep it does no harm */
	name = mem_strdup(row->name);
	if (strrchr(name, '_') != nullptr) {
		*strrchr(name, '_') = '\0';
		owner = schema_rows_find(sh->rows, name);
	}
	can = owner == nullptr || !owner->is_virtual || json_object_get(c->dropped, owner->key) != nullptr;
	free(name);
	return can;
}

static bool drop_removed(const struct change *c, const struct shadow *sh)
{
	struct buf sql = {};
	bool ok = c->removed.count <= DROPS_MAX + c->next.count - c->added.count;

	for (size_t i = 0; ok && i < c->removed.count; i++) {
		const struct schema_row *row = c->removed.items[i];

		ok = can_drop(c, sh, row);
		if (!ok || row->sql[0] == '\0' || row->is_missing)
			continue;
		buf_clear(&sql);
		buf_printf(&sql, "DROP %s IF EXISTS main.", schema_kind_name(row->kind));
		quote_name(&sql, row->name);
		ok = sqlite3_exec(sh->db, sql.data, nullptr, nullptr, nullptr) == SQLITE_OK;
	}
	buf_done(&sql);
	return ok;
}

/* Notes how to drop the table that was to be created last. */
static int note_creation_cb(void *arg, int action, const char *table, const char *, const char *, const char *)
{
	struct buf *drop = arg;

	if (action == SQLITE_CREATE_TABLE) {
		buf_clear(drop);
		buf_puts(drop, "DROP TABLE main.");
		quote_name(drop, table);
	}
	return SQLITE_OK;
}

/* VACUUM lists a virtual table after the tables that hold its data. It creates those itself, so each one that is in its way is
 * dropped. */
static bool create_virtual_table(sqlite3 *db, const char *sql)
{
	struct buf drop = {};
	bool is_created;

	do {
		buf_clear(&drop);
		sqlite3_set_authorizer(db, note_creation_cb, &drop);
		is_created = sqlite3_exec(db, sql, nullptr, nullptr, nullptr) == SQLITE_OK;
		sqlite3_set_authorizer(db, nullptr, nullptr);
	} while (!is_created && drop.len > 0 && sqlite3_exec(db, drop.data, nullptr, nullptr, nullptr) == SQLITE_OK);
	buf_done(&drop);
	return is_created;
}

static bool create_object(sqlite3 *db, const struct schema_row *row)
{
	if (strncmp(row->name, "sqlite_stat", 11) == 0) /* this only creates the table of statistics */
		return sqlite3_exec(db, "ANALYZE main.sqlite_master", nullptr, nullptr, nullptr) == SQLITE_OK;
	if (row->is_virtual)
		return create_virtual_table(db, row->sql);
	if (sqlite3_exec(db, row->sql, nullptr, nullptr, nullptr) == SQLITE_OK)
		return true;
	/* A virtual table has created it. */
	return row->kind == SCHEMA_TABLE && sqlite3_table_column_metadata(db, "main", row->name, nullptr, nullptr, nullptr,
	                                                                  nullptr, nullptr, nullptr) == SQLITE_OK;
}

static void create_added(const struct change *c, sqlite3 *db)
{
	for (size_t i = 0; i < c->added.count && !budget_is_spent(); i++) {
		struct schema_row *row = c->added.items[i];

		row->is_missing = !create_object(db, row);
		if (row->is_missing && !budget_is_spent())
			log_debug("shadow", "skipped \"%s\" in the schema cache", row->name);
	}
}

/* False: the connection is as it was. */
static bool apply_in_place(const struct change *c, struct shadow *sh)
{
	bool ok;

	if (c->removed.count == 0 && c->added.count == 0)
		return true;
	sqlite3_set_authorizer(sh->db, nullptr, nullptr);
	sqlite3_db_config(sh->db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, nullptr);
	ok = sqlite3_exec(sh->db, "BEGIN", nullptr, nullptr, nullptr) == SQLITE_OK && drop_removed(c, sh);
	if (ok)
		create_added(c, sh->db);
	ok = connection_end_transaction(sh->db, ok);
	shadow_guard(sh);
	return ok;
}

static bool apply_from_scratch(const struct change *c, struct shadow *sh)
{
	struct shadow fresh = {.database = sh->database, .rows = sh->rows, .roles = sh->roles};
	bool ok;

	shadow_connect(&fresh);
	create_added(c, fresh.db);
	ok = !budget_is_spent();
	if (ok) {
		shadow_disconnect(sh);
		sh->db = fresh.db;
		sh->catalog = fresh.catalog;
		shadow_guard(sh);
	} else {
		shadow_disconnect(&fresh);
	}
	return ok;
}

/* --- taking it over --- */

static void note_facts(struct shadow *sh)
{
	struct schema_facts *f = &sh->facts;

	json_decref(f->enums);
	*f = (struct schema_facts){.enums = json_array()};
	for (size_t i = 0; i < sh->rows->count; i++) {
		const struct schema_row *row = sh->rows->items[i];

		f->hash += row->hash;
		f->layout = f->layout * 31 + row->hash + (uint32_t)row->rowid;
		f->is_incomplete |= row->is_missing && (row->kind == SCHEMA_INDEX || row->kind == SCHEMA_TRIGGER);
		f->has_last_id_default |= row->has_last_id_default;
		if (row->enum_type != nullptr)
			json_array_append(f->enums, row->enum_type);
	}
}

static void take_rows(struct change *c, struct shadow *sh)
{
	struct schema_row **old = sh->rows->items;

	for (size_t i = 0; i < c->removed.count; i++) {
		catalog_outdate(sh->catalog, c->removed.items[i]);
		schema_rows_unlink(sh->rows, c->removed.items[i]);
		schema_row_free(c->removed.items[i]);
	}
	for (size_t i = 0; i < c->added.count; i++) {
		catalog_outdate(sh->catalog, c->added.items[i]);
		schema_rows_link(sh->rows, c->added.items[i]);
	}
	c->added.count = 0;
	sh->rows->items = c->next.items;
	sh->rows->count = c->next.count;
	c->next.items = old;
}

static bool load(const struct shadow_load *l, struct shadow *sh, bool is_from_scratch)
{
	struct change c;
	bool ok;

	change_begin(&c, l, sh, is_from_scratch);
	compare(&c, l, sh->rows);
	ok = !budget_is_spent() && (is_from_scratch ? apply_from_scratch(&c, sh) : apply_in_place(&c, sh));
	if (ok) {
		if (c.removed.count > 0 || c.added.count > 0)
			relation_forget_tables(sh);
		take_rows(&c, sh);
		note_facts(sh);
		sh->version = l->version;
		sh->epoch++;
	}
	change_done(&c);
	return ok;
}

bool shadow_load_finish(struct shadow_load *l, struct shadow *sh)
{
	/* Additions drop nothing, so only a spent budget can fail them. */
	if (!load(l, sh, false) && (l->is_partial || budget_is_spent() || !load(l, sh, true)))
		return false;
	shadow_load_free(l);
	return true;
}
