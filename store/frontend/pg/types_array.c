#include "store/frontend/pg/types_array.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/pg/types.h"

#include <inttypes.h>
#include <jansson.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const struct {
	uint32_t element, array;
} arrays[] = {
        {OID_TEXT, 1009},      {OID_BOOL, 1000},        {OID_BYTEA, 1001},   {OID_CHAR, 1002},   {OID_NAME, 1003},
        {OID_INT2, 1005},      {OID_INT4, 1007},        {OID_INT8, 1016},    {OID_BPCHAR, 1014}, {OID_VARCHAR, 1015},
        {OID_FLOAT4, 1021},    {OID_FLOAT8, 1022},      {OID_OID, 1028},     {OID_JSON, 199},    {OID_JSONB, 3807},
        {OID_DATE, 1182},      {OID_TIME, 1183},        {OID_NUMERIC, 1231}, {OID_UUID, 2951},   {OID_INTERVAL, 1187},
        {OID_TIMESTAMP, 1115}, {OID_TIMESTAMPTZ, 1185},
};
#define ARRAY_COUNT (sizeof(arrays) / sizeof(arrays[0]))

uint32_t array_of(uint32_t element)
{
	size_t i;

	for (i = 0; i < ARRAY_COUNT; i++)
		if (arrays[i].element == element)
			return arrays[i].array;
	return arrays[0].array;
}

uint32_t array_element(uint32_t oid)
{
	size_t i;

	for (i = 0; i < ARRAY_COUNT; i++)
		if (arrays[i].array == oid)
			return arrays[i].element;
	return 0;
}

/* --- the list --- */

/* The shortest digits; an infinity is what SQLite's JSON reads as one. */
static void put_real(struct buf *out, double f)
{
	if (isinf(f))
		buf_puts(out, f < 0 ? "-9e999" : "9e999");
	else
		type_put_real(out, f);
}

static int put_text(struct buf *out, const struct dq_value *v, struct sqlerr *e)
{
	json_t *text = json_stringn(v->u.s.len > 0 ? v->u.s.data : "", v->u.s.len);
	char *quoted = text != NULL ? json_dumps(text, JSON_ENCODE_ANY) : NULL;

	json_decref(text);
	if (quoted == NULL)
		return sqlerr_set(e, "22021", "array parameter contains invalid UTF-8");
	buf_puts(out, quoted);
	free(quoted);
	return ERR_OK;
}

/* One element as the client sent it; data NULL: NULL. */
static int put_element(struct buf *out, uint32_t oid, int format, const char *data, size_t len, struct sqlerr *e)
{
	struct buf scratch = {0};
	struct dq_value v;
	int rc = type_decode_param(oid, format, data, len, &scratch, &v, e);

	if (out->len > 1)
		buf_puts(out, ",");
	if (rc == ERR_OK && v.type == DQ_NULL)
		buf_puts(out, "null");
	else if (rc == ERR_OK && v.type == DQ_INTEGER)
		buf_printf(out, "%" PRId64, v.u.i);
	else if (rc == ERR_OK && v.type == DQ_FLOAT)
		put_real(out, v.u.f);
	else if (rc == ERR_OK && v.type == DQ_TEXT)
		rc = put_text(out, &v, e);
	else if (rc == ERR_OK)
		rc = sqlerr_set(e, "0A000", "arrays of bytea are not supported: send each value as a separate parameter");
	buf_done(&scratch);
	return rc;
}

/* --- {1,NULL,"a b"} --- */

static int read_text(uint32_t element, const char *s, const char *end, struct buf *out, struct sqlerr *e)
{
	struct buf item = {0};
	int rc = s < end && *s == '{' ? ERR_OK : sqlerr_set(e, "22P02", "an array literal must begin with \"{\""), depth = 0;

	while (s < end && rc == ERR_OK) {
		bool is_quoted = *s == '"';

		if (strchr("{}, \t\r\n", *s) != NULL) {
			depth += *s == '{' ? 1 : *s == '}' ? -1 : 0;
			s++;
			if (depth <= 0)
				break;
			continue;
		}
		buf_clear(&item);
		buf_puts(&item, ""); /* data is there, also for "" */
		for (s += is_quoted; s < end && (is_quoted ? *s != '"' : strchr(",}", *s) == NULL); s++) {
			s += *s == '\\' && s + 1 < end;
			buf_add(&item, s, 1);
		}
		s += is_quoted && s < end;
		while (!is_quoted && item.len > 0 && item.data[item.len - 1] == ' ')
			item.data[--item.len] = '\0';
		if (!is_quoted && strcasecmp(item.data, "NULL") == 0)
			rc = put_element(out, element, 0, NULL, 0, e);
		else
			rc = put_element(out, element, 0, item.data, item.len, e);
	}
	buf_done(&item);
	return rc == ERR_OK && (depth != 0 || s != end) ? sqlerr_set(e, "22P02", "malformed array literal") : rc;
}

/* --- binary: dimensions, whether there are NULLs, the element's type; per dimension its size and first index; the elements ---
 */

static int read_binary(const char *data, size_t len, struct buf *out, struct sqlerr *e)
{
	struct msg_in m = {.body = data, .len = len};
	int32_t dimensions = msg_get_i32(&m), i;
	uint64_t count = dimensions > 0 ? 1 : 0;
	uint32_t element;
	int rc = ERR_OK;

	(void)msg_get_i32(&m);
	element = (uint32_t)msg_get_i32(&m);
	for (i = 0; i < dimensions && !m.is_bad; i++) {
		count *= (uint32_t)msg_get_i32(&m);
		(void)msg_get_i32(&m);
		m.is_bad = m.is_bad || count > len; /* each element takes four bytes at the least */
	}
	for (; count > 0 && rc == ERR_OK && !m.is_bad; count--) {
		int32_t size = msg_get_i32(&m);
		const char *item = size == -1 ? NULL : msg_get_bytes(&m, size >= 0 ? (size_t)size : SIZE_MAX);

		if (!m.is_bad)
			rc = put_element(out, element, 1, item, item != NULL ? (size_t)size : 0, e);
	}
	return rc == ERR_OK && m.is_bad ? sqlerr_set(e, "22P03", "malformed binary array parameter") : rc;
}

int array_decode_param(uint32_t oid, int format, const char *data, size_t len, struct buf *scratch, struct dq_value *ret,
                       struct sqlerr *e)
{
	bool is_json = format == 0 && len > 0 && data[0] == '[';
	int rc = ERR_OK;

	if (!is_json) {
		buf_puts(scratch, "[");
		rc = format == 0 ? read_text(array_element(oid), data, data + len, scratch, e)
		                 : read_binary(data, len, scratch, e);
		buf_puts(scratch, "]");
		data = scratch->data;
		len = scratch->len;
	}
	ret->type = DQ_TEXT;
	ret->u.s.data = data;
	ret->u.s.len = len;
	return rc;
}
