/* A scan by SQLite ends at the first bad page. So this file walks each table's b-tree, and has SQLite decode one page at a time
 * by putting it in the place of the root. Indexes are not read. See SQLite's file format for the offsets. */
#include "store/backup/salvage.h"

#include "core/base/try.h"
#include "store/backup/restore_load.h"
#include "store/shim/connection.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define PAGE_BYTES 4096 /* dqlite's */
#define DEPTH_MAX  20   /* SQLite's */
#define WIDTH_MAX  600  /* columns whose definition fits in the first page */
#define DETACHED   "mha_detached"

enum { JOURNAL_AT = 18, PAGE_COUNT_AT = 28, FREELIST_AT = 32, USER_VERSION_AT = 60, APPLICATION_AT = 68, FILE_HEAD = 100 };
enum { CELLS_AT = 3, RIGHT_CHILD_AT = 8, LEAF_HEAD = 8, INTERIOR_HEAD = 12 };
enum { KEY_TREE = 2, ROWID_TREE = 5, LEAF = 8 }; /* bits of a page's first byte */

struct salvage {
	unsigned char *image;
	uint32_t page_count;
	uint32_t *owners; /* by page number: the root of its table, or 0 */
	sqlite3 *from, *to;
	int width; /* the most columns of any table */
	struct buf *report;
	struct err failure; /* the first one that is not due to the corruption */
};

struct table {
	uint32_t root, tree;
	sqlite3_stmt *select, *insert, *reject; /* NULL: the pages are only marked */
	int64_t kept, rejected, unreadable_rows, unreadable_pages, shared_pages;
};

static void table_done(struct table *t)
{
	sqlite3_finalize(t->select);
	sqlite3_finalize(t->insert);
	sqlite3_finalize(t->reject);
}

static void fail(struct salvage *s, sqlite3 *db)
{
	if (s->failure.code == ERR_OK)
		(void)err_set(&s->failure, ERR_IO, "%s", sqlite3_errmsg(db));
}

/* NULL after a failure. */
static sqlite3_stmt *prepare(struct salvage *s, sqlite3 *db, const char *format, ...)
{
	sqlite3_stmt *st = NULL;
	va_list args;

	va_start(args, format);
	AUTO(sqlite3_free_local) char *sql = sqlite3_vmprintf(format, args);
	va_end(args);
	if (sqlite3_prepare_v2(db, sql, -1, &st, NULL) != SQLITE_OK)
		fail(s, db);
	return st;
}

/* st is taken. */
static void run(struct salvage *s, sqlite3_stmt *st)
{
	if (st != NULL && sqlite3_step(st) != SQLITE_DONE)
		fail(s, sqlite3_db_handle(st));
	sqlite3_finalize(st);
}

static void open_image(struct salvage *s)
{
	sqlite3_int64 bytes = (sqlite3_int64)s->page_count * PAGE_BYTES;
	int rc;

	sqlite3_close(s->from);
	memset(s->image + JOURNAL_AT, 1, 2); /* no write-ahead log */
	rc = connection_open(":memory:", &s->from, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
	if (rc == SQLITE_OK)
		rc = sqlite3_deserialize(s->from, "main", s->image, bytes, bytes, SQLITE_DESERIALIZE_READONLY);
	if (rc != SQLITE_OK)
		fail(s, s->from);
}

static void report_count(struct salvage *s, const char *what, int64_t count)
{
	if (count > 0)
		buf_printf(s->report, "%s: %" PRId64 "\n", what, count);
}

/* --- rows --- */

static int insert_row(sqlite3_stmt *insert, sqlite3_stmt *row)
{
	int rc = SQLITE_OK;

	for (int i = 0; rc == SQLITE_OK && i < sqlite3_column_count(row); i++)
		rc = sqlite3_bind_value(insert, i + 1, sqlite3_column_value(row, i));
	if (rc == SQLITE_OK)
		rc = sqlite3_step(insert);
	sqlite3_reset(insert);
	return rc;
}

static void copy_row(struct salvage *s, struct table *t)
{
	int rc = insert_row(t->insert, t->select);
	bool is_invalid = rc == SQLITE_CONSTRAINT || rc == SQLITE_ERROR; /* the latter from an index expression */

	if (rc == SQLITE_DONE)
		t->kept++;
	else if (is_invalid && insert_row(t->reject, t->select) == SQLITE_DONE)
		t->rejected++;
	else
		fail(s, s->to);
}

static void copy_rows(struct salvage *s, struct table *t, uint32_t cells)
{
	sqlite3_bind_int(t->select, 1, 0);
	for (uint32_t i = 0; i < cells; i++) {
		int rc = sqlite3_step(t->select);

		if (rc == SQLITE_ROW) {
			copy_row(s, t);
			continue;
		}
		if (rc == SQLITE_NOMEM)
			fail(s, s->from);
		t->unreadable_rows++;
		sqlite3_reset(t->select);
		sqlite3_bind_int64(t->select, 1, i + 1);
	}
	sqlite3_reset(t->select);
}

/* --- pages --- */

static uint32_t get16(const unsigned char *at)
{
	return (uint32_t)at[0] << 8 | at[1];
}

static uint32_t get32(const unsigned char *at)
{
	return get16(at) << 16 | get16(at + 2);
}

static bool is_page(const struct salvage *s, uint32_t number)
{
	return number >= 1 && number <= s->page_count;
}

static unsigned char *page_at(const struct salvage *s, uint32_t number)
{
	assert(is_page(s, number));
	return s->image + (size_t)(number - 1) * PAGE_BYTES;
}

/* A table WITHOUT ROWID has rows in its interior pages too, each behind the number of a child. */
static void convert_to_leaf(unsigned char *page, uint32_t cells)
{
	page[0] |= LEAF;
	for (size_t i = 0; i < cells; i++) {
		uint32_t offset = get16(page + INTERIOR_HEAD + 2 * i) + 4;

		page[LEAF_HEAD + 2 * i] = (unsigned char)(offset >> 8);
		page[LEAF_HEAD + 2 * i + 1] = (unsigned char)offset;
	}
}

static void copy_page(struct salvage *s, struct table *t, const unsigned char *page, uint32_t cells)
{
	unsigned char saved[PAGE_BYTES], *root = page_at(s, t->root);

	assert(t->root > 1);
	memcpy(saved, root, PAGE_BYTES);
	memmove(root, page, PAGE_BYTES);
	if ((root[0] & LEAF) == 0)
		convert_to_leaf(root, cells);
	sqlite3_db_release_memory(s->from); /* empties the page cache */
	copy_rows(s, t, cells);
	memcpy(root, saved, PAGE_BYTES);
}

/* NULL: this cannot be a further page of the table. */
static const unsigned char *find_head(const struct salvage *s, const struct table *t, uint32_t number)
{
	const unsigned char *head;

	if (!is_page(s, number) || s->owners[number] == t->root || (number == 1 && t->select != NULL))
		return NULL;
	head = page_at(s, number) + (number == 1 ? FILE_HEAD : 0);
	if ((head[0] | LEAF) != (int)(t->tree | LEAF) || get16(head + CELLS_AT) > PAGE_BYTES / 4)
		return NULL;
	return head;
}

/* NOLINTNEXTLINE(misc-no-recursion): limited by DEPTH_MAX */
static void walk(struct salvage *s, struct table *t, uint32_t number, int depth)
{
	const unsigned char *head = find_head(s, t, number), *page;
	uint32_t cells;

	if (head == NULL || depth > DEPTH_MAX) {
		t->unreadable_pages++;
		return;
	}
	page = page_at(s, number);
	cells = get16(head + CELLS_AT);
	t->shared_pages += s->owners[number] != 0;
	s->owners[number] = t->root;
	if (t->select != NULL && head[0] != ROWID_TREE)
		copy_page(s, t, page, cells);
	if ((head[0] & LEAF) != 0)
		return;
	for (size_t i = 0; i < cells; i++) {
		uint32_t offset = get16(head + INTERIOR_HEAD + 2 * i);

		walk(s, t, offset <= PAGE_BYTES - 4 ? get32(page + offset) : 0, depth + 1);
	}
	walk(s, t, get32(head + RIGHT_CHILD_AT), depth + 1);
}

/* --- detached rows --- */

static void mark_free_pages(struct salvage *s)
{
	uint32_t trunk = get32(s->image + FREELIST_AT);

	while (is_page(s, trunk) && s->owners[trunk] == 0) {
		const unsigned char *page = page_at(s, trunk);

		s->owners[trunk] = 1;
		for (size_t i = 0; i < get32(page + 4) && i < PAGE_BYTES / 4 - 2; i++)
			if (is_page(s, get32(page + 8 + 4 * i)))
				s->owners[get32(page + 8 + 4 * i)] = 1;
		trunk = get32(page);
	}
}

/* Gives the image a schema with only the table DETACHED, rooted in page 2, which can decode the rows of any table. */
static void replace_schema(struct salvage *s, const char *columns)
{
	run(s, prepare(s, s->to, "ATTACH ':memory:' AS model"));
	run(s, prepare(s, s->to, "PRAGMA model.page_size = %d", PAGE_BYTES));
	run(s, prepare(s, s->to, "CREATE TABLE model." DETACHED " (%s)", columns));
	AUTO(sqlite3_free_local) char *model = (char *)sqlite3_serialize(s->to, "model", NULL, 0);
	if (model != NULL)
		memcpy(s->image, model, PAGE_BYTES);
	memset(s->image + PAGE_COUNT_AT, 0, 4); /* SQLite then takes the size of the image */
	open_image(s);
}

/* Leaves that neither a table nor the free list leads to. They may hold committed rows as well as deleted ones. */
static void copy_detached_rows(struct salvage *s)
{
	AUTO(table_done) struct table t = {.root = 2, .tree = ROWID_TREE};
	AUTO(buf_done) struct buf columns = {}, params = {};

	for (int i = 1; i <= s->width && i <= WIDTH_MAX; i++) {
		buf_printf(&columns, ",c%d", i);
		buf_puts(&params, ",?");
	}
	assert(columns.data != NULL);
	mark_free_pages(s);
	replace_schema(s, columns.data + 1);
	run(s, prepare(s, s->to, "CREATE TABLE " SALVAGE_REJECTED "." DETACHED " (id%s)", columns.data));
	t.select = prepare(s, s->from, "SELECT rowid, * FROM " DETACHED " LIMIT -1 OFFSET ?");
	t.insert = prepare(s, s->to, "INSERT INTO " SALVAGE_REJECTED "." DETACHED " VALUES (?%s)", params.data);
	for (uint32_t i = 2; s->failure.code == ERR_OK && i <= s->page_count; i++)
		if (s->owners[i] == 0 && page_at(s, i)[0] == (ROWID_TREE | LEAF))
			walk(s, &t, i, 0);
	report_count(s, "  DETACHED rows, which belong to no table", t.kept);
	report_count(s, "  LOST rows, which are detached and unreadable", t.unreadable_rows);
}

/* --- the schema --- */

static void prepare_table(struct salvage *s, struct table *t, const char *name, const struct backup_table *description)
{
	const char *columns = description->columns, *params = description->params;
	const char *prefix = strcmp(name, "sqlite_sequence") == 0 ? "_" : ""; /* that name is reserved */

	if (!description->has_rowid)
		t->tree = KEY_TREE;
	t->select = prepare(s, s->from, "%s LIMIT -1 OFFSET ?", description->select);
	run(s, prepare(s, s->to, "DELETE FROM main.\"%w\"", name)); /* what AUTOINCREMENT has put there */
	run(s, prepare(s, s->to, "CREATE TABLE " SALVAGE_REJECTED ".\"%s%w\" (%s)", prefix, name, columns));
	t->insert = prepare(s, s->to, "INSERT OR ABORT INTO main.\"%w\" (%s) VALUES (%s)", name, columns, params);
	t->reject = prepare(s, s->to, "INSERT INTO " SALVAGE_REJECTED ".\"%s%w\" VALUES (%s)", prefix, name, params);
}

static void copy_table(struct salvage *s, const char *name, sqlite3_stmt *object)
{
	AUTO(table_done) struct table t = {.root = (uint32_t)sqlite3_column_int64(object, 1), .tree = ROWID_TREE};
	AUTO(backup_table_done) struct backup_table description = {};
	struct err e = ERR_INIT;
	int rc = backup_table_describe(s->to, name, &description, &e);

	if (rc == ERR_OK)
		prepare_table(s, &t, name, &description);
	else if (rc != ERR_NOTFOUND) /* statistics, or a lost table, whose rows count as detached */
		s->failure = e;
	if (s->failure.code == ERR_OK && (t.select != NULL || sqlite3_strglob("sqlite_*", name) == 0))
		walk(s, &t, t.root, 0);
	if (sqlite3_column_count(t.select) > s->width)
		s->width = sqlite3_column_count(t.select);
	if (t.select != NULL) {
		buf_printf(s->report, "  table %s: %" PRId64 " rows kept\n", name, t.kept);
		report_count(s, "    REJECTED rows, which violate a constraint", t.rejected);
		report_count(s, "    LOST rows, which are unreadable", t.unreadable_rows);
		report_count(s, "    LOST pages, with an unknown number of rows", t.unreadable_pages);
		report_count(s, "    SHARED pages, whose rows may belong to another table", t.shared_pages);
	}
}

static void create_object(struct salvage *s, const char *name, sqlite3_stmt *object)
{
	int rc = sqlite3_exec(s->to, (const char *)sqlite3_column_text(object, 2), NULL, NULL, NULL);

	if (rc == SQLITE_ERROR)
		buf_printf(s->report, "  LOST object %s: %s\n", name, sqlite3_errmsg(s->to));
	else if (rc != SQLITE_OK)
		fail(s, s->to);
}

/* Indexes come before the rows, so that they reject duplicates, and triggers after them. */
static const struct {
	const char *condition;
	void (*run)(struct salvage *s, const char *name, sqlite3_stmt *object);
} steps[] = {
        {"type = 'table' AND name NOT GLOB 'sqlite_*'", create_object},
        {"type = 'index'", create_object},
        {"type = 'table' AND rootpage <> 0 AND name <> 'sqlite_sequence'", copy_table},
        {"name = 'sqlite_sequence'", copy_table},
        {"type = 'view'", create_object},
        {"type = 'trigger'", create_object},
};

/* If the list of tables cannot be read to its end, the repair fails: it could not say what it drops. */
static void copy_objects(struct salvage *s)
{
	for (size_t i = 0; s->failure.code == ERR_OK && i < countof(steps); i++) {
		sqlite3_stmt *st = prepare(s, s->from, "SELECT coalesce(name, ''), rootpage, sql FROM sqlite_schema WHERE %s",
		                           steps[i].condition);

		while (st != NULL && sqlite3_step(st) == SQLITE_ROW)
			steps[i].run(s, (const char *)sqlite3_column_text(st, 0), st);
		if (sqlite3_finalize(st) != SQLITE_OK)
			fail(s, s->from);
	}
}

static void copy_database(struct salvage *s)
{
	struct table schema = {.root = 1, .tree = ROWID_TREE};

	open_image(s);
	run(s, prepare(s, s->from, "PRAGMA writable_schema = ON")); /* tolerates bad definitions and a wrong page count */
	if (sqlite3_exec(s->to, RESTORE_LOAD_PRAGMAS, NULL, NULL, NULL) != SQLITE_OK)
		fail(s, s->to);
	run(s, prepare(s, s->to, "PRAGMA user_version = %d", (int)get32(s->image + USER_VERSION_AT)));
	run(s, prepare(s, s->to, "PRAGMA application_id = %d", (int)get32(s->image + APPLICATION_AT)));
	run(s, prepare(s, s->to, "ATTACH ':memory:' AS " SALVAGE_REJECTED));
	run(s, prepare(s, s->to, "BEGIN"));
	walk(s, &schema, 1, 0);
	copy_objects(s);
	run(s, prepare(s, s->to, "COMMIT"));
	copy_detached_rows(s);
}

int salvage_database(unsigned char *image, size_t bytes, struct backup_db *ret, struct buf *report, struct err *e)
{
	struct salvage s = {.width = 1, .page_count = (uint32_t)(bytes / PAGE_BYTES), .report = report};
	struct backup_counts counts = {0};

	assert(s.page_count > 0);
	s.image = image;
	s.owners = mem_alloc(((size_t)s.page_count + 1) * sizeof *s.owners);
	if (connection_open(":memory:", &s.to, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL) != SQLITE_OK)
		fail(&s, s.to);
	if (s.failure.code == ERR_OK)
		copy_database(&s);
	sqlite3_close(s.from);
	free(s.owners);
	*ret = (struct backup_db){.db = s.to};
	if (s.failure.code != ERR_OK)
		return err_set(e, ERR_IO, "its tables cannot be copied, so restore a backup: %s", s.failure.text);
	if (backup_db_count(ret, &counts, NULL) == ERR_OK)
		report_count(&s, "  kept rows that violate a foreign key", counts.orphans);
	return ERR_OK;
}
