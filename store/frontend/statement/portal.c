#include "store/frontend/statement/portal.h"

#include "store/frontend/pg/types.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/statement/bind.h"
#include "store/frontend/text/rewrite.h"
#include "store/frontend/value/param.h"
#include "store/shim/budget.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

/* --- prepared statements --- */

void prepared_need_params(struct prepared *p, unsigned count)
{
	if (count <= p->param_count)
		return;
	p->oids = mem_resize(p->oids, count * sizeof(*p->oids));
	memset(p->oids + p->param_count, 0, (count - p->param_count) * sizeof(*p->oids));
	p->param_count = count;
}

static int read_parse(struct prepared *p, struct msg_in *m, struct sqlerr *e)
{
	struct token_params params;
	int count, i;
	int rc = token_rewrite(p->text, strlen(p->text), &params, e);

	if (rc != ERR_OK)
		return rc;
	count = (uint16_t)msg_get_i16(m);
	if (count > TOKEN_MAX_PARAMS)
		return sqlerr_set(e, "54000", "too many parameters: %d (maximum %d): pass an array, or use COPY", count, TOKEN_MAX_PARAMS);
	prepared_need_params(p, params.count > (unsigned)count ? params.count : (unsigned)count);
	for (i = 0; i < count; i++)
		p->oids[i] = (uint32_t)msg_get_i32(m);
	for (i = 0; i < count; i++)
		if (p->oids[i] == OID_UNKNOWN)
			p->oids[i] = 0;
	for (i = 0; i < (int)params.count; i++)
		if (p->oids[i] == 0)
			p->oids[i] = params.oids[i];
	if (m->is_bad)
		return sqlerr_set(e, "08P01", "invalid Parse message: unexpected end of data");
	return ERR_OK;
}

struct prepared *prepared_new(struct msg_in *m, struct sqlerr *e)
{
	struct prepared *p = mem_alloc(sizeof(*p));

	p->refs = 1;
	p->name = mem_strdup(msg_get_string(m));
	p->text = token_copy_text(msg_get_string(m));
	if (read_parse(p, m, e) == ERR_OK)
		return p;
	prepared_unref(p);
	return NULL;
}

void prepared_unref(struct prepared *p)
{
	if (p == NULL || --p->refs > 0)
		return;
	statement_done(&p->st);
	free(p->oids);
	free(p->declared_oids);
	free(p->name);
	free(p->text);
	free(p);
}

void prepared_remove(struct prepared **table, struct prepared *p)
{
	HASH_DEL(*table, p);
	prepared_unref(p);
}

bool prepared_is_same(const struct prepared *p, const struct statement *st)
{
	size_t i;

	if (st->info.column_count != p->st.info.column_count)
		return false;
	for (i = 0; i < st->info.column_count; i++) {
		const struct shadow_column *now = &st->info.columns[i], *was = &p->st.info.columns[i];
		/* SQLite's own names can have a random part, which the short name lacks. */
		bool is_same_in_sqlite = st->typing == NULL && strcmp(now->short_name, was->short_name) == 0;

		if (now->oid != was->oid || (!is_same_in_sqlite && strcmp(now->name, was->name) != 0))
			return false;
	}
	return true;
}

/* A client may declare more parameters than the text has. */
static uint32_t inferred_type(const struct prepared *p, unsigned i)
{
	return p->st.param_oids != NULL && i < p->st.info.param_count ? p->st.param_oids[i] : 0;
}

/* What the client or a cast says, else what the statement tells; 0: nobody knows. */
static uint32_t param_type(const struct prepared *p, unsigned i)
{
	return p->oids[i] != 0 ? p->oids[i] : inferred_type(p, i);
}

uint32_t prepared_list_type(const struct prepared *p, unsigned i)
{
	uint32_t slot = inferred_type(p, i);

	return array_element(slot) != 0 && array_element(p->oids[i]) != 0 ? p->oids[i] : array_element(slot) != 0 ? slot : 0;
}

void prepared_type_columns(const struct prepared *p, struct statement *st)
{
	size_t i;

	for (i = 0; i < st->info.column_count; i++) {
		unsigned n = st->info.columns[i].param;

		if (n > 0 && n <= p->param_count && type_has_binary(p->oids[n - 1]))
			st->info.columns[i].oid = p->oids[n - 1];
	}
}

void prepared_describe_params(const struct prepared *p, struct buf *out)
{
	size_t start = msg_begin(out, 't');
	unsigned i;

	msg_put_i16(out, (int16_t)p->param_count);
	for (i = 0; i < p->param_count; i++)
		msg_put_i32(out, (int32_t)(param_type(p, i) != 0 ? param_type(p, i) : OID_TEXT));
	msg_end(out, start);
}

/* --- portals --- */

/* A list of format codes up to `last`, returned; NULL when the message is bad. */
static int16_t *read_formats(struct msg_in *m, int16_t last, size_t *ret_count)
{
	int count = msg_get_i16(m), i;
	int16_t *formats;

	if (count < 0 || (size_t)count * 2 > m->len)
		m->is_bad = true;
	if (m->is_bad)
		return NULL;
	formats = mem_alloc(((size_t)count + 1) * sizeof(*formats));
	for (i = 0; i < count; i++) {
		formats[i] = msg_get_i16(m);
		if (formats[i] < FORMAT_TEXT || formats[i] > last)
			m->is_bad = true;
	}
	*ret_count = (size_t)count;
	return formats;
}

static int decode_value(struct portal *portal, unsigned i, int format, const char *data, size_t len, struct sqlerr *e)
{
	const struct prepared *p = portal->prepared;
	uint32_t oid = param_type(p, i), list = prepared_list_type(p, i);

	if (p->oids[i] == OID_INTERVAL && type_is_number(inferred_type(p, i))) {
		sqlerr_set(e, "0A000", "arithmetic with an interval is not supported in the sqlite dialect");
		sqlerr_hint(e, "Use datetime(value, '+1 day'), or SET mha.dialect = 'postgresql'.");
		return ERR_SQL;
	}
	if (list != 0 && data != NULL) /* what was declared as no array is its text in both formats */
		return array_decode_param(list, array_element(oid) != 0 ? format : 0, data, len, &portal->scratch[i],
		                          &portal->values[i], e);
	if (p->oids[i] == 0 && format == 0 && data != NULL)
		return type_decode_inferred(oid, data, len, &portal->scratch[i], &portal->values[i], e);
	return type_decode_param(oid, format, data, len, &portal->scratch[i], &portal->values[i], e);
}

/* The members of a list (= ANY) are looked for in their canonical form, and as they came, as older rows may have them. */
static bool add_canonical_members(struct value *list, uint32_t element)
{
	json_t *members = list->v.type == DQ_TEXT && value_has_canonical_form(element)
	                          ? json_loadb(list->v.u.s.data, list->v.u.s.len, 0, NULL)
	                          : NULL;
	size_t count = json_array_size(members), i;
	struct value v = {0};
	char *text;

	for (i = 0; i < count && !budget_is_spent(); i++) {
		const json_t *member = json_array_get(members, i);

		value_set_text(&v, json_string_value(member), json_string_length(member));
		if (value_normalize(&v, element) && v.v.type == DQ_TEXT)
			json_array_append_new(members, json_string(v.v.u.s.data));
	}
	text = json_array_size(members) > count ? json_dumps(members, 0) : NULL;
	json_decref(members);
	value_done(&v);
	if (text == NULL)
		return false;
	value_set_text(list, text, strlen(text));
	free(text);
	return true;
}

static int read_value(struct portal *portal, unsigned i, int format, const char *data, size_t len, struct sqlerr *e)
{
	const struct prepared *p = portal->prepared;
	struct value v = {0};
	int rc;

	if (p->st.typing != NULL) {
		rc = bind_decode(param_type(p, i), format, data, len, &v, e);
	} else {
		rc = decode_value(portal, i, format, data, len, e);
		v.v = portal->values[i];
		if (rc != ERR_OK || !add_canonical_members(&v, array_element(prepared_list_type(p, i))))
			return rc;
	}
	buf_done(&portal->scratch[i]);
	portal->scratch[i] = v.bytes;
	portal->values[i] = v.v;
	return rc;
}

static int read_values(struct portal *portal, struct msg_in *m, const int16_t *formats, size_t format_count, struct sqlerr *e)
{
	const struct prepared *p = portal->prepared;
	int count = msg_get_i16(m), i, rc = ERR_OK;

	if (m->is_bad || count < 0 || (unsigned)count != p->param_count || (format_count > 1 && format_count != (size_t)count))
		return sqlerr_set(e, "08P01", "Bind message supplies %d parameters, but the statement requires %u", count,
		                  p->param_count);
	portal->values = mem_alloc((size_t)count * sizeof(*portal->values));
	portal->scratch = mem_alloc((size_t)count * sizeof(*portal->scratch));
	for (i = 0; i < count && rc == ERR_OK; i++) {
		int32_t len = msg_get_i32(m);
		const char *data = len == -1 ? NULL : msg_get_bytes(m, len >= 0 ? (size_t)len : SIZE_MAX);
		int format = format_count == 0 ? 0 : formats[format_count == 1 ? 0 : i];

		if (m->is_bad)
			return sqlerr_set(e, "08P01", "invalid Bind message: unexpected end of data at parameter $%d", i + 1);
		rc = read_value(portal, (unsigned)i, format, data, data != NULL ? (size_t)len : 0, e);
	}
	return rc;
}

static int read_bind(struct portal *portal, struct msg_in *m, struct sqlerr *e)
{
	size_t count = 0;
	int16_t *formats = read_formats(m, FORMAT_BINARY, &count);
	int rc = read_values(portal, m, formats, count, e);

	free(formats);
	if (rc != ERR_OK)
		return rc;
	portal->formats = read_formats(m, FORMAT_TAGGED, &portal->format_count);
	if (m->is_bad || (portal->format_count > 1 && portal->format_count != portal->prepared->st.info.column_count))
		return sqlerr_set(e, "08P01", "invalid result format in Bind message");
	return ERR_OK;
}

static void free_values(struct portal *portal)
{
	unsigned i;

	for (i = 0; portal->scratch != NULL && i < portal->prepared->param_count; i++)
		buf_done(&portal->scratch[i]);
	free(portal->scratch);
	free(portal->values);
	free(portal->formats);
	portal->scratch = NULL;
	portal->values = NULL;
	portal->formats = NULL;
}

int portal_decode(struct portal *portal, struct sqlerr *e)
{
	free_values(portal);
	return read_bind(portal, &(struct msg_in){.body = portal->data, .len = portal->data_len}, e);
}

void portal_free(struct portal *portal)
{
	free_values(portal);
	free(portal->data);
	free(portal->name);
	buf_done(&portal->rows);
	prepared_unref(portal->prepared);
	free(portal);
}

struct portal *portal_new(const char *name, struct prepared *p, const struct msg_in *m)
{
	struct portal *portal = mem_alloc(sizeof(*portal));

	portal->name = mem_strdup(name);
	portal->prepared = p;
	p->refs++;
	portal->data = mem_alloc(m->len);
	if (m->len > 0)
		memcpy(portal->data, m->body, m->len);
	portal->data_len = m->is_bad ? 0 : m->len;
	return portal;
}

void portal_remove(struct portal **table, struct portal *portal)
{
	HASH_DEL(*table, portal);
	portal_free(portal);
}

int portal_take_rows(struct portal *portal, int limit, struct buf *out)
{
	struct msg_in m;
	const char *why;
	size_t start = portal->rows_at, size;
	int n;

	for (n = 0; (limit == 0 || n < limit) && portal->rows_at < portal->rows.len; n++) {
		if (msg_next(portal->rows.data + portal->rows_at, portal->rows.len - portal->rows_at, false, &m, &size, &why) !=
		    FRAME_OK)
			break;
		portal->rows_at += size;
	}
	if (portal->rows_at > start)
		buf_add(out, portal->rows.data + start, portal->rows_at - start);
	return n;
}
