#include "store/shim/history_row.h"

#include "core/base/try.h"
#include "store/shim/connection.h"
#include "store/shim/interrupt.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>

enum { XINFO_NAME = 1, XINFO_TYPE = 2, XINFO_HIDDEN = 6 };
enum { HIDDEN_VIRTUAL = 2, HIDDEN_STORED = 3 };

struct column {
	char *name;
	struct buf key; /* "name": */
	bool is_real, is_float4, is_boolean, is_generated, is_virtual;
};

struct history_layout {
	sqlite3 *db;
	struct column *columns;
	int count;
	/* SQLite does not give virtual columns to the hook. An empty copy of the table computes them. */
	sqlite3 *copy;
	sqlite3_stmt *clear, *insert, *select;
};

/* --- JSON --- */

static void put_text(struct buf *json, const char *text)
{
	buf_puts(json, "\"");
	while (*text != '\0') {
		size_t plain = 0;

		while ((unsigned char)text[plain] >= ' ' && text[plain] != '"' && text[plain] != '\\')
			plain++;
		buf_add(json, text, plain);
		text += plain;
		if (*text == '"' || *text == '\\')
			buf_printf(json, "\\%c", *text++);
		else if (*text != '\0')
			buf_printf(json, "\\u%04x", (unsigned)*text++);
	}
	buf_puts(json, "\"");
}

void history_put_string(struct buf *json, const char *text)
{
	AUTO(free_local) char *valid = str_utf8(text);

	put_text(json, valid);
}

static void put_hex(struct buf *json, const void *data, int bytes)
{
	buf_puts(json, "\"\\\\x");
	buf_add_hex(json, data, (size_t)bytes);
	buf_puts(json, "\"");
}

/* The fewest digits that read back as the same number. */
static char put_real(struct buf *json, double value, bool is_float4)
{
	bool is_short = is_float4 && fabs(value) <= FLT_MAX && (float)value == value;
	char text[40];

	if (isinf(value)) {
		buf_puts(json, value > 0 ? "\"Infinity\"" : "\"-Infinity\"");
		return 'r';
	}
	for (int digits = is_short ? FLT_DIG : DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
		snprintf(text, sizeof text, "%.*g", digits, value);
		double back = strtod(text, nullptr);
		if (back == value || (is_short && (float)back == value))
			break;
	}

	/* An application that embeds the store may have chosen another decimal point. */
	size_t whole = strspn(text, "-0123456789");
	const char *rest = text + whole + strcspn(text + whole, "e0123456789");
	buf_add(json, text, whole);
	if (*rest != 'e')
		buf_puts(json, ".");
	buf_puts(json, *rest != '\0' ? rest : "0");
	return is_short ? 'f' : 'r';
}

/* Returns the letter of its type; '\0': out of memory. */
static char put_value(struct buf *json, const struct column *c, sqlite3_value *v)
{
	int type = sqlite3_value_type(v);

	/* A record keeps a whole real as an integer. */
	if (type == SQLITE_FLOAT || (type == SQLITE_INTEGER && c->is_real))
		return put_real(json, sqlite3_value_double(v), c->is_float4);
	if (type == SQLITE_NULL) {
		buf_puts(json, "null");
		return 'n';
	}
	if (type == SQLITE_INTEGER) {
		int64_t i = sqlite3_value_int64(v);

		if (c->is_boolean && (i == 0 || i == 1))
			buf_puts(json, i == 1 ? "true" : "false");
		else
			buf_printf(json, "%" PRId64, i);
		return 'i';
	}

	const char *data = type == SQLITE_BLOB ? sqlite3_value_blob(v) : (const void *)sqlite3_value_text(v);
	int bytes = sqlite3_value_bytes(v);
	if (data == nullptr && (type == SQLITE_TEXT || bytes > 0))
		return '\0';
	if (type == SQLITE_TEXT && strlen(data) == (size_t)bytes && str_is_utf8(data)) {
		put_text(json, data);
		return 't';
	}
	put_hex(json, data, bytes);
	return type == SQLITE_BLOB ? 'b' : 'x';
}

/* --- rows --- */

static int get_stored(const struct history_layout *l, bool is_new, int column, sqlite3_value **ret)
{
	return is_new ? sqlite3_preupdate_new(l->db, column, ret) : sqlite3_preupdate_old(l->db, column, ret);
}

/* Leaves l->select on the row. */
static int compute_virtual(struct history_layout *l, bool is_new)
{
	int parameter = 0;

	sqlite3_reset(l->select);
	(void)sqlite3_step(l->clear);
	TRY(sqlite3_reset(l->clear));
	for (int i = 0; i < l->count; i++) {
		sqlite3_value *v;

		if (l->columns[i].is_generated)
			continue;
		TRY(get_stored(l, is_new, i, &v));
		TRY(sqlite3_bind_value(l->insert, ++parameter, v));
	}
	(void)sqlite3_step(l->insert);
	TRY(sqlite3_reset(l->insert));
	return sqlite3_step(l->select) == SQLITE_ROW ? SQLITE_OK : SQLITE_ERROR;
}

int history_row_put(struct history_layout *l, bool is_new, size_t max_bytes, struct buf *json, struct buf *types)
{
	if (l->copy != nullptr)
		TRY(compute_virtual(l, is_new));
	for (int i = 0; i < l->count; i++) {
		const struct column *c = &l->columns[i];
		sqlite3_value *v;

		if (c->is_virtual)
			v = sqlite3_column_value(l->select, i);
		else
			TRY(get_stored(l, is_new, i, &v));

		/* Before it is copied. */
		bool has_bytes = sqlite3_value_type(v) == SQLITE_TEXT || sqlite3_value_type(v) == SQLITE_BLOB;
		if (has_bytes && json->len + (size_t)sqlite3_value_bytes(v) > max_bytes)
			return SQLITE_TOOBIG;

		buf_puts(json, i == 0 ? "{" : ",");
		buf_add(json, c->key.data, c->key.len);
		char type = put_value(json, c, v);
		if (type == '\0')
			return SQLITE_NOMEM;
		buf_add(types, &type, 1);
	}
	buf_puts(json, "}");
	return json->len <= max_bytes ? SQLITE_OK : SQLITE_TOOBIG;
}

/* --- layouts --- */

/* sql is taken: it comes from sqlite3_mprintf. */
static int prepare(sqlite3 *db, char *sql, sqlite3_stmt **ret)
{
	AUTO(sqlite3_free_local) char *text = sql;

	return text != nullptr ? sqlite3_prepare_v2(db, text, -1, ret, nullptr) : SQLITE_NOMEM;
}

static bool has_part(const char *type, const char *part)
{
	return strcasestr(type, part) != nullptr;
}

/* SQLite's rules, in their order. */
static bool has_real_affinity(const char *type)
{
	if (has_part(type, "INT") || has_part(type, "CHAR") || has_part(type, "CLOB") || has_part(type, "TEXT") ||
	    has_part(type, "BLOB"))
		return false;
	return has_part(type, "REAL") || has_part(type, "FLOA") || has_part(type, "DOUB");
}

static int read_columns(struct history_layout *l, const char *table)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *info = nullptr;

	TRY(prepare(l->db, sqlite3_mprintf(INTERRUPT_GUEST "PRAGMA main.table_xinfo(%Q)", table), &info));
	while (sqlite3_step(info) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(info, XINFO_NAME);
		const char *type = (const char *)sqlite3_column_text(info, XINFO_TYPE);
		int hidden = sqlite3_column_int(info, XINFO_HIDDEN);

		if (name == nullptr || type == nullptr)
			return SQLITE_NOMEM;
		l->columns = mem_resize(l->columns, ((size_t)l->count + 1) * sizeof(*l->columns));
		struct column *c = &l->columns[l->count++];
		*c = (struct column){.name = mem_strdup(name),
		                     .is_real = has_real_affinity(type),
		                     .is_boolean = has_part(type, "BOOL"),
		                     .is_generated = hidden == HIDDEN_VIRTUAL || hidden == HIDDEN_STORED,
		                     .is_virtual = hidden == HIDDEN_VIRTUAL};
		c->is_float4 = strcasecmp(type, "REAL") == 0; /* so far: it may be */
		history_put_string(&c->key, name);
		buf_puts(&c->key, ":");
	}
	return sqlite3_reset(info);
}

static int open_copy(struct history_layout *l, const char *table, const char *definition)
{
	AUTO(buf_done) struct buf values = {};

	for (int i = 0; i < l->count; i++)
		if (!l->columns[i].is_generated)
			buf_puts(&values, values.len == 0 ? "?" : ", ?");
	TRY(connection_open(":memory:", &l->copy, SQLITE_OPEN_READWRITE | SQLITE_OPEN_MEMORY | SQLITE_OPEN_NOMUTEX, nullptr));
	TRY(sqlite3_exec(l->copy, "PRAGMA foreign_keys = OFF; PRAGMA ignore_check_constraints = ON", nullptr, nullptr,
	                 nullptr));
	TRY(sqlite3_exec(l->copy, definition, nullptr, nullptr, nullptr));
	TRY(prepare(l->copy, sqlite3_mprintf("DELETE FROM \"%w\"", table), &l->clear));
	TRY(prepare(l->copy, sqlite3_mprintf("INSERT INTO \"%w\" VALUES (%s)", table, values.data), &l->insert));
	return prepare(l->copy, sqlite3_mprintf("SELECT * FROM \"%w\"", table), &l->select);
}

/* Finding the definition scans the schema, so only tables that need it do. */
static int read_definition(struct history_layout *l, const char *table, history_float4_test *is_float4)
{
	AUTO(sqlite3_finalize_local) sqlite3_stmt *query = nullptr;
	bool has_virtual = false, has_float4 = false;

	for (int i = 0; i < l->count; i++) {
		has_virtual = has_virtual || l->columns[i].is_virtual;
		has_float4 = has_float4 || l->columns[i].is_float4;
	}
	if (!has_virtual && !has_float4)
		return SQLITE_OK;

	TRY(prepare(l->db,
	            sqlite3_mprintf(INTERRUPT_GUEST
	                            "SELECT sql FROM sqlite_master WHERE name = %Q COLLATE NOCASE AND type = 'table'",
	                            table),
	            &query));
	const char *definition = sqlite3_step(query) == SQLITE_ROW ? (const char *)sqlite3_column_text(query, 0) : nullptr;
	if (definition == nullptr)
		return SQLITE_ERROR;
	for (int i = 0; i < l->count; i++)
		l->columns[i].is_float4 =
		        l->columns[i].is_float4 && is_float4 != nullptr && is_float4(definition, l->columns[i].name);
	return has_virtual ? open_copy(l, table, definition) : SQLITE_OK;
}

int history_layout_new(sqlite3 *db, const char *table, history_float4_test *is_float4, struct history_layout **ret)
{
	struct history_layout *l = mem_alloc(sizeof(*l));

	l->db = db;
	int rc = read_columns(l, table);
	if (rc == SQLITE_OK)
		rc = read_definition(l, table, is_float4);
	if (rc == SQLITE_OK)
		*ret = l;
	else
		history_layout_free(l);
	return rc;
}

void history_layout_free(struct history_layout *l)
{
	if (l == nullptr)
		return;
	for (int i = 0; i < l->count; i++) {
		free(l->columns[i].name);
		buf_done(&l->columns[i].key);
	}
	free(l->columns);
	sqlite3_finalize(l->clear);
	sqlite3_finalize(l->insert);
	sqlite3_finalize(l->select);
	sqlite3_close(l->copy);
	free(l);
}
