#include "core/base/str.h"
#include "store/client/internal.h"
#include "store/frontend/pg/types.h"

#include <stdlib.h>
#include <string.h>

struct mha_result {
	PGresult *pg;
	int rows, columns;
	bool is_tagged; /* each value says its type */
	int *types;     /* else of each column, enum mha_type */
	struct blob *blobs; /* one for each value, row by row; nullptr until the first is decoded */
};

struct blob {
	size_t size;
	unsigned char *data; /* nullptr: not decoded */
};

/* Numbers that no double holds (numeric) stay text. */
static int type_of(Oid oid)
{
	switch (oid) {
	case OID_BOOL:
	case OID_INT8:
	case OID_INT2:
	case OID_INT4:
	case OID_OID:
		return MHA_INTEGER;
	case OID_FLOAT4:
	case OID_FLOAT8:
		return MHA_REAL;
	case OID_BYTEA:
		return MHA_BLOB;
	default:
		return MHA_TEXT;
	}
}

static int type_of_tag(char tag)
{
	return tag == 'i' ? MHA_INTEGER : tag == 'r' ? MHA_REAL : tag == 'b' ? MHA_BLOB : MHA_TEXT;
}

mha_result *result_new(PGresult *pg)
{
	mha_result *r = mem_alloc(sizeof *r);

	r->pg = pg; /* libpq takes NULL for a result without rows */
	r->rows = PQntuples(pg);
	r->columns = PQnfields(pg);
	r->is_tagged = r->columns > 0 && PQfformat(pg, 0) == FORMAT_TAGGED;
	r->types = mem_alloc(((size_t)r->columns + 1) * sizeof *r->types);
	for (int i = 0; i < r->columns; i++)
		r->types[i] = type_of(PQftype(pg, i));
	return r;
}

void mha_result_free(mha_result *r)
{
	if (r == NULL)
		return;
	for (size_t i = 0; r->blobs != nullptr && i < (size_t)r->rows * (size_t)r->columns; i++)
		PQfreemem(r->blobs[i].data);
	free(r->blobs);
	PQclear(r->pg);
	free(r->types);
	free(r);
}

int mha_row_count(const mha_result *r)
{
	return r != NULL ? r->rows : 0;
}

int mha_column_count(const mha_result *r)
{
	return r != NULL ? r->columns : 0;
}

const char *mha_column_name(const mha_result *r, int column)
{
	return r != NULL && column >= 0 && column < r->columns ? PQfname(r->pg, column) : "";
}

/* NULL: there is none, or it is NULL. */
static const char *value_at(const mha_result *r, int row, int column)
{
	if (r == NULL || row < 0 || row >= r->rows || column < 0 || column >= r->columns || PQgetisnull(r->pg, row, column))
		return NULL;
	return PQgetvalue(r->pg, row, column) + r->is_tagged;
}

int mha_column_type(const mha_result *r, int row, int column)
{
	const char *text = value_at(r, row, column);

	if (text == NULL)
		return MHA_NULL;
	return r->is_tagged ? type_of_tag(text[-1]) : r->types[column];
}

static double read_real(const char *text, char **ret_end)
{
	locale_t before = plain_begin();
	double real = strtod(text, ret_end);

	plain_end(before);
	return real;
}

int64_t mha_get_int(const mha_result *r, int row, int column)
{
	const char *text = value_at(r, row, column);
	char *end;
	long long i;

	if (text == NULL)
		return 0;
	if (strcmp(text, "t") == 0)
		return 1;
	i = strtoll(text, &end, 10);
	return *end == '.' || *end == 'e' ? (int64_t)read_real(text, NULL) : i;
}

double mha_get_real(const mha_result *r, int row, int column)
{
	const char *text = value_at(r, row, column);

	return text != NULL ? strcmp(text, "t") == 0 ? 1 : read_real(text, NULL) : 0;
}

const char *mha_get_text(const mha_result *r, int row, int column)
{
	const char *text = value_at(r, row, column);

	return text != NULL ? text : "";
}

static const struct blob *decode(const mha_result *r, int row, int column, const char *text)
{
	mha_result *keeper = (mha_result *)(uintptr_t)r; /* what it shows stays the same */
	struct blob *b;

	if (r->blobs == nullptr)
		keeper->blobs = mem_alloc((size_t)r->rows * (size_t)r->columns * sizeof(*b));
	b = &keeper->blobs[(size_t)row * (size_t)r->columns + (size_t)column];
	if (b->data == nullptr)
		b->data = PQunescapeBytea((const unsigned char *)text, &b->size);
	return b;
}

const void *mha_get_blob(const mha_result *r, int row, int column, size_t *ret_size)
{
	const char *text = value_at(r, row, column);
	const struct blob *b;

	*ret_size = 0;
	if (text == NULL)
		return "";
	if (mha_column_type(r, row, column) != MHA_BLOB) {
		*ret_size = (size_t)PQgetlength(r->pg, row, column) - r->is_tagged;
		return text;
	}
	b = decode(r, row, column, text);
	*ret_size = b->data != NULL ? b->size : 0;
	return b->data != NULL ? (const void *)b->data : "";
}

/* A SELECT's tag counts rows too. */
int64_t mha_changes(const mha_result *r)
{
	const char *tag;

	if (r == NULL)
		return 0;
	if (r->pg == NULL)
		return -1;
	tag = PQcmdStatus(r->pg);
	return strncmp(tag, "SELECT", 6) == 0 ? 0 : strtoll(PQcmdTuples(r->pg), NULL, 10);
}
