#include "store/frontend/work/work_frame.h"

#include "store/dq/names.h"

#include <stdlib.h>
#include <string.h>

/* A node ignores the flags that it does not know, and the bytes at the end of a frame. */
enum flag {
	RETURNS_ROWS = 1,
	IS_ALONE = 2,
	IS_DDL = 4,
	IS_READONLY = 8,
	IS_CATCH_UP = 16,
	IS_UNMERGEABLE = 32,
	HAS_LAST_ID = 64,
	IS_UNLOGGED = 128
};
#define HAS_AUTHOR 0x80 /* beside the number of the database: a release without histories must refuse the request */
enum answer_flag {
	IS_LAST = 1,
	IS_LOST = 2,
	CAN_REPEAT = 4,
	IS_ERROR = 8,
	MAY_SHOW = 16,
	HAS_EFFECT = 32,
	HAS_INSERTED = 64,
	IS_OUTDATED = 128
};

static void put_byte(struct buf *out, unsigned v)
{
	char c = (char)v;

	buf_add(out, &c, 1);
}

static int64_t get_i64(struct msg_in *m)
{
	uint64_t high = (uint32_t)msg_get_i32(m);

	return (int64_t)(high << 32 | (uint32_t)msg_get_i32(m));
}

/* --- values --- */

static bool is_bytes(enum dq_type type)
{
	return type == DQ_TEXT || type == DQ_BLOB || type == DQ_ISO8601;
}

static void put_value(struct buf *out, const struct dq_value *v)
{
	uint64_t bits;

	put_byte(out, v->type);
	if (is_bytes(v->type)) {
		msg_put_i32(out, (int32_t)v->u.s.len);
		buf_add(out, v->u.s.data, v->u.s.len);
		put_byte(out, 0); /* texts are terminated */
	} else if (v->type == DQ_FLOAT) {
		memcpy(&bits, &v->u.f, sizeof(bits));
		msg_put_i64(out, (int64_t)bits);
	} else if (v->type != DQ_NULL) {
		msg_put_i64(out, v->u.i);
	}
}

static void get_value(struct msg_in *m, struct dq_value *v)
{
	int64_t bits;

	v->type = (enum dq_type)(unsigned char)msg_get_byte(m);
	if (is_bytes(v->type)) {
		v->u.s.len = (uint32_t)msg_get_i32(m);
		v->u.s.data = msg_get_bytes(m, v->u.s.len);
		m->is_bad = msg_get_byte(m) != '\0' || m->is_bad;
	} else if (v->type == DQ_FLOAT) {
		bits = get_i64(m);
		memcpy(&v->u.f, &bits, sizeof(bits));
	} else if (v->type == DQ_INTEGER || v->type == DQ_BOOLEAN || v->type == DQ_UNIXTIME) {
		v->u.i = get_i64(m);
	} else if (v->type != DQ_NULL) {
		m->is_bad = true;
	}
}

void work_frame_put_values(struct buf *list, const struct dq_value *values, size_t count)
{
	for (size_t i = 0; i < count; i++)
		put_value(list, &values[i]);
}

bool work_frame_get_values(struct msg_in *list, struct dq_value *ret_values, size_t count)
{
	for (size_t i = 0; i < count && !list->is_bad; i++)
		get_value(list, &ret_values[i]);
	return !list->is_bad;
}

/* --- a set of names: it lies in the frame as it lies in memory --- */

static void put_names(struct buf *out, const char *set)
{
	const char *name;

	for (name = names_first(set); name != NULL; name = names_next(name))
		msg_put_string(out, name);
	msg_put_string(out, "");
}

static const char *get_names(struct msg_in *m)
{
	const char *set = msg_get_string(m), *name = set;

	while (!m->is_bad && *name != '\0')
		name = msg_get_string(m);
	return set;
}

/* --- notifications --- */

bool work_frame_get_notification(struct msg_in *list, struct dq_value *ret_values)
{
	if (list->len == 0 || !work_frame_get_values(list, ret_values, SERVICE_PARAM_COUNT))
		return false;
	return ret_values[SERVICE_OWNER].type == DQ_INTEGER && ret_values[SERVICE_NAME].type == DQ_TEXT &&
	       ret_values[SERVICE_NUMBER].type == DQ_INTEGER && ret_values[SERVICE_ARGUMENT].type == DQ_TEXT;
}

/* --- asking --- */

static void put_client(struct buf *out, const struct work_stmt *st)
{
	msg_put_i32(out, st->client.pid);
	msg_put_string(out, st->client.label);
	msg_put_i32(out, st->lock_timeout_ms);
	put_byte(out, st->intent);
	msg_put_i32(out, (int32_t)st->schema);
	msg_put_i32(out, (int32_t)st->client.shape);
	if (st->notification_bytes > 0 || st->repeat_count > 0) {
		msg_put_i32(out, (int32_t)st->notification_bytes);
		buf_add(out, st->notifications, st->notification_bytes);
	}
	if (st->repeat_count > 0) {
		put_byte(out, (unsigned)st->repeat_count);
		buf_add(out, st->repeats, st->repeat_bytes);
	}
}

/* The end of a request, which the store's own statements can omit. False: the frame is broken. */
static bool get_client(struct msg_in *m, struct work_stmt *st)
{
	const char *label;

	if (m->len == 0)
		return !m->is_bad;
	st->client.pid = msg_get_i32(m);
	label = msg_get_string(m);
	str_copy(st->client.label, sizeof(st->client.label), label);
	st->lock_timeout_ms = msg_get_i32(m);
	st->intent = (enum tx_intent)(unsigned char)msg_get_byte(m);
	st->schema = (uint32_t)msg_get_i32(m);
	st->client.shape = (uint32_t)msg_get_i32(m);
	if (m->len > 0) {
		st->notification_bytes = (uint32_t)msg_get_i32(m);
		st->notifications = msg_get_bytes(m, st->notification_bytes);
	}
	if (m->len > 0) {
		st->repeat_count = (unsigned char)msg_get_byte(m);
		st->repeat_bytes = m->len;
		st->repeats = msg_get_bytes(m, m->len);
	}
	return !m->is_bad && st->intent <= TX_INTENT_WRITE && strlen(label) < sizeof(st->client.label);
}

void work_frame_put_ask(struct buf *out, const struct work_ask *q)
{
	size_t start = msg_begin(out, FRAME_ASK);
	bool has_text = q->kind <= WORK_RUN && q->kind != WORK_BEGIN;
	bool has_author = has_text && q->st.author[0] != '\0';

	msg_put_i32(out, (int32_t)q->id);
	put_byte(out, q->kind);
	put_byte(out, q->database | (has_author ? HAS_AUTHOR : 0));
	if (has_author)
		msg_put_string(out, q->st.author);
	if (has_text) {
		put_byte(out, (q->st.returns_rows ? RETURNS_ROWS : 0) | (q->st.is_alone ? IS_ALONE : 0) |
		                      (q->st.is_ddl ? IS_DDL : 0) | (q->st.is_readonly ? IS_READONLY : 0) |
		                      (q->st.is_catch_up ? IS_CATCH_UP : 0) | (q->st.is_unmergeable ? IS_UNMERGEABLE : 0) |
		                      (q->st.last_id != 0 ? HAS_LAST_ID : 0) | (q->st.is_unlogged ? IS_UNLOGGED : 0));
		msg_put_string(out, q->st.sql);
		put_names(out, q->st.tables);
		msg_put_i32(out, (int32_t)q->st.param_count);
		work_frame_put_values(out, q->st.params, q->st.param_count);
		if (q->st.last_id != 0)
			msg_put_i64(out, q->st.last_id);
	}
	if (q->st.client.pid != 0 || q->st.schema != SCHEMA_ANY || q->st.notification_bytes > 0 || q->st.repeat_count > 0)
		put_client(out, &q->st);
	msg_end(out, start);
}

bool work_frame_get_ask(struct msg_in *m, struct work_ask *q, struct dq_value **ret_values)
{
	unsigned flags;

	memset(q, 0, sizeof(*q));
	*ret_values = NULL;
	q->id = (uint32_t)msg_get_i32(m);
	q->kind = (enum work_kind)(unsigned char)msg_get_byte(m);
	q->database = (unsigned char)msg_get_byte(m);
	if (q->kind > WORK_ROLLBACK)
		return false;
	if ((q->database & HAS_AUTHOR) != 0 && !STR_COPY(q->st.author, msg_get_string(m)))
		return false;
	q->database &= ~(unsigned)HAS_AUTHOR;
	if (q->kind == WORK_BEGIN || q->kind > WORK_RUN)
		return get_client(m, &q->st);
	flags = (unsigned char)msg_get_byte(m);
	q->st.returns_rows = (flags & RETURNS_ROWS) != 0;
	q->st.is_alone = (flags & IS_ALONE) != 0;
	q->st.is_ddl = (flags & IS_DDL) != 0;
	q->st.is_readonly = (flags & IS_READONLY) != 0;
	q->st.is_catch_up = (flags & IS_CATCH_UP) != 0;
	q->st.is_unmergeable = (flags & IS_UNMERGEABLE) != 0;
	q->st.is_unlogged = (flags & IS_UNLOGGED) != 0;
	q->st.sql = msg_get_string(m);
	q->st.tables = get_names(m);
	q->st.param_count = (uint32_t)msg_get_i32(m);
	if (m->is_bad || q->st.param_count > m->len) /* each takes a byte at the least */
		return false;
	*ret_values = mem_alloc((q->st.param_count + 1) * sizeof(**ret_values));
	if (!work_frame_get_values(m, *ret_values, q->st.param_count))
		return false;
	q->st.params = *ret_values;
	if ((flags & HAS_LAST_ID) != 0)
		q->st.last_id = get_i64(m);
	return get_client(m, &q->st);
}

void work_frame_put_id(struct buf *out, enum work_frame_type type, uint32_t id)
{
	size_t start = msg_begin(out, (char)type);

	msg_put_i32(out, (int32_t)id);
	msg_end(out, start);
}

/* --- answering --- */

static void put_error(struct buf *out, const struct sqlerr *e)
{
	msg_put_string(out, e->sqlstate);
	msg_put_i32(out, e->position);
	msg_put_string(out, e->text);
	msg_put_string(out, e->hint);
	msg_put_string(out, e->table);
	msg_put_string(out, e->column);
}

static void get_error(struct msg_in *m, struct sqlerr *e)
{
	memset(e, 0, sizeof(*e));
	str_copy(e->sqlstate, sizeof(e->sqlstate), msg_get_string(m));
	e->position = msg_get_i32(m);
	str_copy(e->text, sizeof(e->text), msg_get_string(m));
	str_copy(e->hint, sizeof(e->hint), msg_get_string(m));
	str_copy(e->table, sizeof(e->table), msg_get_string(m));
	str_copy(e->column, sizeof(e->column), msg_get_string(m));
}

static unsigned flags_of(const struct effect *effect)
{
	return (effect->is_known ? HAS_EFFECT : 0) | (effect->has_inserted ? HAS_INSERTED : 0);
}

static void put_effect(struct buf *out, const struct effect *effect)
{
	if (!effect->is_known)
		return;
	msg_put_i64(out, effect->last_id);
	msg_put_i64(out, (int64_t)effect->total_changes);
}

static void get_effect(struct msg_in *m, unsigned flags, struct effect *ret)
{
	if ((flags & HAS_EFFECT) == 0)
		return;
	ret->is_known = true;
	ret->has_inserted = (flags & HAS_INSERTED) != 0;
	ret->last_id = get_i64(m);
	ret->total_changes = (uint64_t)get_i64(m);
}

/* The end of an answer, which only a request with repeats can get. */
static void put_earlier(struct buf *out, const struct work_result *r)
{
	for (size_t i = 0; i < r->earlier_count; i++) {
		put_byte(out, flags_of(&r->earlier[i].effect));
		msg_put_i64(out, (int64_t)r->earlier[i].changes);
		put_effect(out, &r->earlier[i].effect);
	}
}

void work_frame_put_answer(struct buf *out, uint32_t id, const struct work_result *r)
{
	size_t start = msg_begin(out, FRAME_ANSWER), i;

	msg_put_i32(out, (int32_t)id);
	put_byte(out, (r->is_last ? IS_LAST : 0) | (r->is_lost ? IS_LOST : 0) | (r->can_repeat ? CAN_REPEAT : 0) |
	                      (r->may_show ? MAY_SHOW : 0) | (r->error != NULL ? IS_ERROR : 0) |
	                      flags_of(&r->effect) | (r->is_outdated ? IS_OUTDATED : 0));
	if (r->error != NULL) {
		put_error(out, r->error);
	} else {
		msg_put_i64(out, (int64_t)r->changes);
		msg_put_i32(out, (int32_t)r->column_count);
		msg_put_i32(out, (int32_t)r->row_count);
		for (i = 0; i < r->column_count; i++)
			msg_put_string(out, r->columns[i]);
		work_frame_put_values(out, r->values, r->column_count * r->row_count);
		put_effect(out, &r->effect);
	}
	put_earlier(out, r);
	msg_end(out, start);
}

/* One piece of memory: the values, then the names' pointers. */
static void get_rows(struct msg_in *m, struct work_result *r, void **ret_memory)
{
	size_t columns = (uint32_t)msg_get_i32(m), rows = (uint32_t)msg_get_i32(m), i,
	       n = columns * rows; /* no overflow: 32 bits each */
	const char **names;
	struct dq_value *values;

	if (columns > m->len || n > m->len || (columns == 0 && rows > 0)) /* each takes a byte at the least */
		m->is_bad = true;
	if (m->is_bad)
		return;
	values = *ret_memory = mem_alloc(n * sizeof(*values) + (columns + 1) * sizeof(*names));
	names = (const char **)(values + n);
	for (i = 0; i < columns; i++)
		names[i] = msg_get_string(m);
	(void)work_frame_get_values(m, values, n);
	r->column_count = columns;
	r->row_count = rows;
	r->columns = names;
	r->values = values;
}

bool work_frame_get_answer(struct msg_in *m, uint32_t *ret_id, struct work_result *r, struct sqlerr *e, void **ret_memory)
{
	unsigned flags;

	memset(r, 0, sizeof(*r));
	*ret_memory = NULL;
	*ret_id = (uint32_t)msg_get_i32(m);
	flags = (unsigned char)msg_get_byte(m);
	r->is_last = (flags & IS_LAST) != 0;
	r->is_lost = (flags & IS_LOST) != 0;
	r->can_repeat = (flags & CAN_REPEAT) != 0;
	r->is_outdated = (flags & IS_OUTDATED) != 0;
	r->may_show = (flags & MAY_SHOW) != 0;
	if ((flags & IS_ERROR) != 0) {
		get_error(m, e);
		r->error = e;
	} else {
		r->changes = (uint64_t)get_i64(m);
		get_rows(m, r, ret_memory);
		get_effect(m, flags, &r->effect);
	}
	return !m->is_bad;
}

bool work_frame_get_earlier(struct msg_in *m, struct work_result *r, struct work_outcome ret[WORK_REPEATS_MAX])
{
	for (r->earlier = ret; m->len > 0 && !m->is_bad && r->earlier_count < WORK_REPEATS_MAX; r->earlier_count++) {
		unsigned flags = (unsigned char)msg_get_byte(m);

		ret[r->earlier_count] = (struct work_outcome){.changes = (uint64_t)get_i64(m)};
		get_effect(m, flags, &ret[r->earlier_count].effect);
	}
	return !m->is_bad;
}

/* --- watching --- */

enum change_flag { IS_MISSED = 1, HAS_PAYLOAD = 2 };

void work_frame_put_watch(struct buf *out, enum work_frame_type type, const struct watch_ask *a)
{
	size_t start = msg_begin(out, (char)type);

	msg_put_i64(out, (int64_t)a->revision);
	msg_put_i64(out, (int64_t)a->event);
	put_byte(out, a->has_tables);
	msg_end(out, start);
}

bool work_frame_get_watch(struct msg_in *m, struct watch_ask *ret)
{
	ret->revision = (uint64_t)get_i64(m);
	ret->event = (uint64_t)get_i64(m);
	ret->has_tables = msg_get_byte(m) != 0;
	return !m->is_bad;
}

void work_frame_put_change(struct buf *out, const struct change *c)
{
	size_t start = msg_begin(out, FRAME_CHANGE);

	msg_put_i64(out, (int64_t)c->revision);
	put_byte(out, (c->is_lost ? IS_MISSED : 0) | (c->payload != NULL ? HAS_PAYLOAD : 0));
	if (c->payload != NULL)
		msg_put_string(out, c->payload);
	put_names(out, c->tables);
	msg_end(out, start);
}

bool work_frame_get_change(struct msg_in *m, struct change *ret)
{
	unsigned flags;

	ret->revision = (uint64_t)get_i64(m);
	flags = (unsigned char)msg_get_byte(m);
	ret->is_lost = (flags & IS_MISSED) != 0;
	ret->payload = (flags & HAS_PAYLOAD) != 0 ? msg_get_string(m) : NULL;
	ret->tables = get_names(m);
	return !m->is_bad;
}
