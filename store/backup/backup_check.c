#include "store/backup/backup_check.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/crypto/digest.h"
#include "store/node/node_integrity.h"
#include "store/shim/connection.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Bytes 18 and 19 of the file say how it is to be journalled: 2 is WAL, which a database in memory cannot do. */
#define WRITE_VERSION_AT 18
#define READ_VERSION_AT  19
#define LEGACY_VERSION   1
#define HEAD_BYTES       100

/* Takes d. rc is SQLite's result of opening it. */
static int finish_opening(struct backup_db d, size_t size, int rc, struct backup_db *ret, struct err *e)
{
	if (rc == SQLITE_OK && size != 0 && size < HEAD_BYTES)
		rc = SQLITE_NOTADB;
	if (rc == SQLITE_OK && size != 0)
		rc = sqlite3_exec(d.db, NODE_INTEGRITY_VERBATIM "; SELECT count(*) FROM sqlite_schema", NULL, NULL, NULL);
	if (rc != SQLITE_OK) {
		backup_db_close(&d);
		return err_set(e, ERR_INVAL, "not a valid database: %s", sqlite3_errstr(rc));
	}
	*ret = d;
	return ERR_OK;
}

int backup_db_open(void *data, size_t size, struct backup_db *ret, struct err *e)
{
	struct backup_db d = {.data = data};
	unsigned char *bytes = data;
	int rc = connection_open(":memory:", &d.db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);

	if (rc == SQLITE_OK && size >= HEAD_BYTES) {
		bytes[WRITE_VERSION_AT] = bytes[READ_VERSION_AT] = LEGACY_VERSION;
		rc = sqlite3_deserialize(d.db, "main", data, (sqlite3_int64)size, (sqlite3_int64)size,
		                         SQLITE_DESERIALIZE_READONLY);
	}
	return finish_opening(d, size, rc, ret, e);
}

int backup_db_open_source(struct page_source *source, void (*release)(void *source_arg), struct backup_db *ret, struct err *e)
{
	struct backup_db d = {.source = source, .release = release};
	int rc = page_source_open(source, &d.db);

	return finish_opening(d, source->bytes, rc, ret, e);
}

void backup_db_close(struct backup_db *d)
{
	sqlite3_close(d->db);
	if (d->source != NULL)
		d->release(d->source->arg);
	free(d->source);
	free(d->data);
	*d = (struct backup_db){0};
}

/* Calls row for each row; stops when it returns false. */
static int each_row(sqlite3 *db, const char *sql, bool (*row)(void *arg, sqlite3_stmt *st), void *arg, struct err *e)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *st = NULL;
	int step;

	if (sqlite3_prepare_v2(db, sql, -1, &st, NULL) != SQLITE_OK)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(db));
	while ((step = sqlite3_step(st)) == SQLITE_ROW)
		if (!row(arg, st))
			return ERR_OK;
	if (step != SQLITE_DONE)
		return err_set(e, ERR_INVAL, "%s", sqlite3_errmsg(db));
	return ERR_OK;
}

int backup_db_check(const struct backup_db *d, struct err *e)
{
	struct err finding = ERR_INIT;

	if (node_integrity_check_db(d->db, &finding) == ERR_OK)
		return ERR_OK;
	if (d->source != NULL && d->source->has_failed)
		return err_set(e, ERR_IO, "it became unreadable during the integrity check");
	return err_set(e, ERR_INVAL, "integrity check failed: %s", finding.text);
}

static bool copy_number(void *arg, sqlite3_stmt *st)
{
	*(int64_t *)arg = sqlite3_column_int64(st, 0);
	return false;
}

int64_t backup_db_number(const struct backup_db *d, const char *sql, int64_t otherwise)
{
	int64_t n = otherwise;

	return each_row(d->db, sql, copy_number, &n, NULL) == 0 ? n : otherwise;
}

static bool count_orphan(void *arg, sqlite3_stmt *st)
{
	struct backup_counts *c = arg;

	if (c->orphans++ == 0)
		str_copy(c->orphan_table, sizeof c->orphan_table, (const char *)sqlite3_column_text(st, 0));
	return true;
}

struct counting {
	sqlite3 *db;
	struct backup_counts *counts;
};

static bool count_table(void *arg, sqlite3_stmt *st)
{
	struct counting *c = arg;
	const struct backup_db d = {.db = c->db};
	AUTO(sqlite3_free_local) char *count = sqlite3_mprintf("SELECT count(*) FROM \"%w\"", sqlite3_column_text(st, 0));
	AUTO(sqlite3_free_local) char *check = sqlite3_mprintf("PRAGMA main.foreign_key_check(%Q)", sqlite3_column_text(st, 0));

	c->counts->tables++;
	c->counts->rows += backup_db_number(&d, count, 0);
	/* This fails for a foreign key whose parent has no such key, which SQLite accepts in a schema. */
	(void)each_row(c->db, check, count_orphan, c->counts, NULL);
	return true;
}

int backup_db_count(const struct backup_db *d, struct backup_counts *ret, struct err *e)
{
	struct backup_counts counts = {0};
	struct counting c = {d->db, &counts};

	TRY(each_row(d->db, "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'",
	             count_table, &c, e));
	*ret = counts;
	return ERR_OK;
}

/* --- the rows of a table --- */

/* The stored columns, with the rowid under a name that is free; the key of a table WITHOUT ROWID. */
static const char describe_sql[] =
        "WITH t AS (SELECT name, wr FROM pragma_table_list(%Q) WHERE schema = 'main'),"
        " c AS (SELECT x.name, x.hidden FROM t, pragma_table_xinfo(t.name, 'main') x),"
        " r AS (SELECT column1 AS name FROM t, (VALUES ('rowid'), ('_rowid_'), ('oid'))"
        "  WHERE NOT wr AND column1 NOT IN (SELECT lower(name) FROM c) LIMIT 1)"
        " SELECT group_concat('\"' || replace(name, '\"', '\"\"') || '\"'), group_concat('?'),"
        "  (SELECT i.name FROM t, pragma_index_list(t.name, 'main') i WHERE wr AND origin = 'pk'), %Q"
        " FROM (SELECT name FROM r UNION ALL SELECT name FROM c WHERE hidden = 0)";

static bool copy_description(void *arg, sqlite3_stmt *st)
{
	const unsigned char *key = sqlite3_column_text(st, 2), *name = sqlite3_column_text(st, 3);
	struct backup_table *t = arg;

	if (sqlite3_column_type(st, 0) == SQLITE_NULL)
		return false;
	t->columns = mem_strdup((const char *)sqlite3_column_text(st, 0));
	t->params = mem_strdup((const char *)sqlite3_column_text(st, 1));
	t->has_rowid = key == NULL;
	if (t->has_rowid)
		t->select = sqlite3_mprintf("SELECT %s FROM \"%w\" NOT INDEXED", t->columns, name);
	else
		t->select = sqlite3_mprintf("SELECT %s FROM \"%w\" INDEXED BY \"%w\"", t->columns, name, key);
	return false;
}

int backup_table_describe(sqlite3 *db, const char *name, struct backup_table *ret, struct err *e)
{
	AUTO(sqlite3_free_local) char *sql = sqlite3_mprintf(describe_sql, name, name);

	*ret = (struct backup_table){0};
	TRY(each_row(db, sql, copy_description, ret, e));
	if (ret->columns == NULL)
		return err_set(e, ERR_NOTFOUND, "table %s does not exist", name);
	return ERR_OK;
}

void backup_table_done(struct backup_table *t)
{
	free(t->columns);
	free(t->params);
	sqlite3_free(t->select);
}

/* --- digest --- */

struct digest {
	sqlite3 *db;
	EVP_MD_CTX *md;
	struct err failure;
};

static bool add_row(void *arg, sqlite3_stmt *st)
{
	struct digest *g = arg;

	for (int i = 0; i < sqlite3_column_count(st); i++) {
		int type = sqlite3_column_type(st, i);
		const void *data = type == SQLITE_TEXT ? (const void *)sqlite3_column_text(st, i) : sqlite3_column_blob(st, i);
		struct {
			int64_t type, size;
			double real;
			int64_t integer;
		} head = {.type = type, .size = sqlite3_column_bytes(st, i)};

		if (type == SQLITE_FLOAT)
			head.real = sqlite3_column_double(st, i);
		else if (type == SQLITE_INTEGER)
			head.integer = sqlite3_column_int64(st, i);
		if (type == SQLITE_FLOAT || type == SQLITE_INTEGER || type == SQLITE_NULL)
			head.size = 0;
		EVP_DigestUpdate(g->md, &head, sizeof head);
		if (head.size > 0 && data != NULL)
			EVP_DigestUpdate(g->md, data, (size_t)head.size);
	}
	return true;
}

static bool add_table(void *arg, sqlite3_stmt *st)
{
	struct digest *g = arg;
	const char *name = (const char *)sqlite3_column_text(st, 0);
	AUTO(backup_table_done) struct backup_table t = {};

	if (backup_table_describe(g->db, name, &t, &g->failure) != ERR_OK)
		return false;
	EVP_DigestUpdate(g->md, name, strlen(name));
	return each_row(g->db, t.select, add_row, g, &g->failure) == ERR_OK;
}

int backup_db_digest(const struct backup_db *d, char *buf, struct err *e)
{
	AUTO(EVP_MD_CTX_free_local) EVP_MD_CTX *md = EVP_MD_CTX_new();
	struct digest g = {.db = d->db, .md = md};
	unsigned char sum[32];

	EVP_DigestInit_ex(g.md, EVP_sha256(), NULL);
	TRY(each_row(d->db,
	             "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite\\_stat%' ESCAPE '\\' "
	             "ORDER BY "
	             "type, name",
	             add_row, &g, e));
	TRY(each_row(d->db,
	             "SELECT s.name FROM sqlite_schema s JOIN pragma_table_list t ON t.name = s.name AND "
	             "t.schema = "
	             "'main' WHERE s.type = 'table' AND s.name NOT LIKE 'sqlite\\_stat%' ESCAPE '\\' AND t.type <> "
	             "'virtual' ORDER BY s.name",
	             add_table, &g, e));
	if (g.failure.code != ERR_OK)
		return err_set(e, ERR_INVAL, "%s", g.failure.text);
	EVP_DigestFinal_ex(g.md, sum, NULL);
	str_hex(sum, sizeof sum, buf);
	return ERR_OK;
}
