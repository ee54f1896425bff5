/* json and jsonb. */
#include "core/base/try.h"
#include "store/frontend/function/call.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/value/array_text.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/value/json_text.h"
#include "store/frontend/value/text_set.h"
#include "store/shim/budget.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

static int get_document(struct call *c, int i, struct json_span *ret)
{
	return json_text_check(call_text(c, i), ret, c->e);
}

static bool is_container(struct json_span v)
{
	return v.at[0] == '{' || v.at[0] == '[';
}

static int64_t count_members(struct json_span v)
{
	struct json_member m = {0};
	int64_t count = 0;

	while (json_text_next(v, &m))
		count++;
	return count;
}

/* These two return at == NULL where there is no such member. */
static struct json_span find_key(struct json_span v, const char *key)
{
	struct json_span found = {0};
	struct json_member m = {0};

	while (v.at[0] == '{' && json_text_next(v, &m))
		found = json_text_is_string(m.key, key) ? m.value : found;
	return found;
}

static struct json_span find_index(struct json_span v, int64_t index)
{
	struct json_member m = {0};

	for (index += index < 0 ? count_members(v) : 0; v.at[0] == '[' && json_text_next(v, &m); index--)
		if (index == 0)
			return m.value;
	return (struct json_span){0};
}

static bool read_index(const char *step, int64_t *ret)
{
	char *end;

	*ret = strtoll(step, &end, 10);
	return end != step && *end == '\0' && type_holds(OID_INT4, *ret);
}

static struct json_span find_step(struct json_span v, const char *step)
{
	int64_t index;

	return v.at[0] == '[' && read_index(step, &index) ? find_index(v, index) : find_key(v, step);
}

static bool is_null(struct json_span v, bool is_text)
{
	return v.at == NULL || (is_text && v.at[0] == 'n');
}

/* As text, a string loses its quotes and null is NULL: nothing is appended. */
static int put_member(struct json_span v, bool is_text, struct buf *out, struct sqlerr *e)
{
	if (is_null(v, is_text))
		return ERR_OK;
	if (is_text && v.at[0] == '"')
		return json_text_unquote(v, out, e);
	buf_add(out, v.at, v.len);
	return ERR_OK;
}

/* json_get(document, key or index, as text, is jsonb). A jsonb scalar behaves like an array of itself. */
static int get(struct call *c)
{
	struct json_span v;

	if (c->args[1].v.type != DQ_INTEGER) {
		if (json_text_find(call_text(c, 0), call_text(c, 1), &v, c->e) != ERR_OK)
			return ERR_SQL;
	} else if (get_document(c, 0, &v) != ERR_OK) {
		return ERR_SQL;
	} else if (is_container(v) || call_int(c, 3) == 0 || call_int(c, 1) < -1 || call_int(c, 1) > 0) {
		v = find_index(v, call_int(c, 1));
	}
	return put_member(v, call_int(c, 2) != 0, &c->text, c->e);
}

/* json_path(document, text[], as text) */
static int get_path(struct call *c)
{
	struct array_items path;
	struct json_span v = {0};
	int rc = array_split(call_text(c, 1), &path, c->e);
	size_t i = 0;

	if (rc == ERR_OK && path.count > 0 && path.items[0] != NULL && call_text(c, 0)[0] == '{')
		rc = json_text_find(call_text(c, 0), path.items[i++], &v, c->e);
	else if (rc == ERR_OK)
		rc = get_document(c, 0, &v);
	for (; v.at != NULL && i < path.count; i++)
		v = path.items[i] != NULL ? find_step(v, path.items[i]) : (struct json_span){0};
	array_items_done(&path);
	return rc == ERR_OK ? put_member(v, call_int(c, 2) != 0, &c->text, c->e) : rc;
}

static bool is_equal(struct json_span a, struct json_span b)
{
	struct dq_value x = {.type = DQ_TEXT, .u.s = {a.at, a.len}}, y = {.type = DQ_TEXT, .u.s = {b.at, b.len}};

	if (a.at[0] == '"' && memchr(a.at, '\\', a.len) == NULL && memchr(b.at, '\\', b.len) == NULL)
		return a.len == b.len && memcmp(a.at, b.at, a.len) == 0;
	return value_compare(OID_JSONB, &x, &y) == 0;
}

static bool contains(struct json_span a, struct json_span b);

static bool matches(struct json_span of, const struct json_member *m, const struct json_member *wanted)
{
	return (of.at[0] == '[' || is_equal(m->key, wanted->key)) && contains(m->value, wanted->value);
}

/* The search begins behind the last match, and wraps around. Keys are sorted, so all searches together take one pass. */
static bool has_member(struct json_span a, const struct json_member *wanted, struct json_member *last)
{
	const char *start = last->value.at;

	while (json_text_next(a, last))
		if (matches(a, last, wanted))
			return true;
	for (*last = (struct json_member){}; start != NULL && json_text_next(a, last) && last->value.at <= start;)
		if (matches(a, last, wanted))
			return true;
	return false;
}

static bool has_all_scalars(struct json_span a, struct json_span b)
{
	struct text_set wanted = {.oid = OID_JSONB};
	bool has_all;

	for (struct json_member m = {}; json_text_next(b, &m);)
		if (!is_container(m.value))
			text_set_add(&wanted, m.value.at, m.value.len);
	text_set_sort(&wanted);
	for (struct json_member m = {}; wanted.marked_count < wanted.count && json_text_next(a, &m);)
		if (!is_container(m.value))
			(void)text_set_mark(&wanted, m.value.at, m.value.len);
	has_all = wanted.marked_count == wanted.count;
	text_set_done(&wanted);
	return has_all;
}

static bool contains(struct json_span a, struct json_span b)
{
	struct json_member wanted = {}, last = {};

	if (!is_container(a) && !is_container(b))
		return is_equal(a, b);
	if (a.at[0] != b.at[0] || (a.at[0] == '[' && !has_all_scalars(a, b)))
		return false;
	while (json_text_next(b, &wanted))
		if ((a.at[0] == '{' || is_container(wanted.value)) && !has_member(a, &wanted, &last))
			return false;
	return true;
}

static int contains_document(struct call *c)
{
	struct json_member scalar = {0};
	struct json_span a;

	TRY(get_document(c, 0, &a));
	TRY(get_document(c, 1, &scalar.value));
	if (a.at[0] == '[' && !is_container(scalar.value))
		return call_return_int(c, has_member(a, &scalar, &(struct json_member){}));
	return call_return_int(c, contains(a, scalar.value));
}

/* The elements of a text[] other than NULL. */
struct keys {
	struct array_items items;
	struct text_set set;
};

static int read_keys(struct call *c, int arg, struct keys *ret)
{
	int rc = array_split(call_text(c, arg), &ret->items, c->e);

	ret->set = (struct text_set){.oid = OID_TEXT};
	for (size_t i = 0; i < ret->items.count && !budget_is_spent(); i++)
		if (ret->items.items[i] != NULL)
			text_set_add(&ret->set, ret->items.items[i], strlen(ret->items.items[i]));
	text_set_sort(&ret->set);
	return rc;
}

static void keys_done(struct keys *keys)
{
	text_set_done(&keys->set);
	array_items_done(&keys->items);
}

/* Returns whether the value is a string among the keys. */
static bool mark_key(struct keys *keys, struct json_span v)
{
	struct sqlerr ignored;
	struct buf text = {};
	bool is_key;

	if (v.at[0] != '"' || memchr(v.at, '\\', v.len) == NULL)
		return v.at[0] == '"' && text_set_mark(&keys->set, v.at + 1, v.len - 2);
	is_key = json_text_unquote(v, &text, &ignored) == ERR_OK && text_set_mark(&keys->set, text.data, text.len);
	buf_done(&text);
	return is_key;
}

/* json_exists(document, text[], needs all) */
static int exists(struct call *c)
{
	struct keys keys;
	struct json_span v;
	int rc = read_keys(c, 1, &keys);
	size_t enough = call_int(c, 2) != 0 ? keys.set.count : 1;

	if (rc == ERR_OK)
		rc = get_document(c, 0, &v);
	if (rc == ERR_OK) {
		(void)mark_key(&keys, v);
		for (struct json_member m = {}; keys.set.marked_count < enough && json_text_next(v, &m);)
			(void)mark_key(&keys, v.at[0] == '{' ? m.key : m.value);
		value_set_int(&c->result, keys.set.marked_count >= enough);
	}
	keys_done(&keys);
	return rc;
}

/* --- new documents --- */

/* out holds the opening bracket and the members so far. */
static void add_member(struct buf *out, const struct json_member *m)
{
	buf_add(out, ", ", out->len > 1 ? 2 : 0);
	buf_add(out, m->key.at, m->key.len);
	buf_add(out, ": ", m->key.len > 0 ? 2 : 0);
	buf_add(out, m->value.at, m->value.len);
}

static int return_canonical(struct call *c)
{
	value_take_text(&c->result, &c->text);
	return value_cast(&c->result, OID_JSON, &(struct cast){.to = sqltype_of(OID_JSONB)}, c->e);
}

static int close_container(struct call *c)
{
	buf_puts(&c->text, c->text.data[0] == '{' ? "}" : "]");
	return return_canonical(c);
}

static int concatenate(struct call *c)
{
	struct json_span parts[2];
	int i;

	TRY(get_document(c, 0, &parts[0]));
	TRY(get_document(c, 1, &parts[1]));
	buf_puts(&c->text, parts[0].at[0] == '{' && parts[1].at[0] == '{' ? "{" : "[");
	for (i = 0; i < 2; i++) {
		struct json_member m = {0};

		if (parts[i].at[0] != c->text.data[0])
			add_member(&c->text, &(struct json_member){.value = parts[i]});
		while (parts[i].at[0] == c->text.data[0] && json_text_next(parts[i], &m))
			add_member(&c->text, &m);
	}
	return close_container(c);
}

/* json_delete(document, index or text[]) */
static int delete_members(struct call *c)
{
	bool is_index = c->args[1].v.type == DQ_INTEGER;
	struct keys keys = {};
	struct json_member m = {0};
	struct json_span v;
	const char *at_index;
	int rc;

	if (get_document(c, 0, &v) != ERR_OK)
		return ERR_SQL;
	if (!is_container(v) || (is_index && v.at[0] == '{'))
		return sqlerr_set(c->e, "22023", "cannot delete from %s",
		                  is_container(v) ? "object using integer index" : "scalar");
	at_index = is_index ? find_index(v, call_int(c, 1)).at : NULL;
	rc = is_index ? ERR_OK : read_keys(c, 1, &keys);
	for (buf_add(&c->text, v.at, 1); json_text_next(v, &m);)
		if (m.value.at != at_index && !mark_key(&keys, v.at[0] == '{' ? m.key : m.value))
			add_member(&c->text, &m);
	keys_done(&keys);
	return rc == ERR_OK ? close_container(c) : rc;
}

/* Write the document with `text` in the place of `old`. */
static void replace_span(struct call *c, struct json_span old, const char *text)
{
	const char *document = call_text(c, 0);

	buf_add(&c->text, document, (size_t)(old.at - document));
	buf_puts(&c->text, text);
	buf_puts(&c->text, old.at + old.len);
}

/* An index before the start of an array inserts at its start; everything else at the end. */
static void insert_member(struct call *c, struct json_span parent, const char *step)
{
	bool is_first = parent.at[0] == '[' && strtoll(step, NULL, 10) < 0, is_empty = count_members(parent) == 0;
	struct buf member = {0};

	buf_puts(&member, is_first || is_empty ? "" : ",");
	if (parent.at[0] == '{')
		json_text_quote(step, strlen(step), &member);
	buf_printf(&member, "%s%s%s", parent.at[0] == '{' ? ":" : "", call_text(c, 2), is_first && !is_empty ? "," : "");
	replace_span(c, (struct json_span){parent.at + (is_first ? 1 : parent.len - 1), 0}, member.data);
	buf_done(&member);
}

static int set_at(struct call *c, struct json_span v, const struct array_items *path)
{
	struct json_span parent = v;
	int64_t index;
	size_t i;

	if (!is_container(v))
		return sqlerr_set(c->e, "22023", "cannot set path in scalar");
	for (i = 0; i < path->count; i++)
		if (path->items[i] == NULL)
			return sqlerr_set(c->e, "22004", "path element at position %zu is null", i + 1);
	for (i = 0; v.at != NULL && i < path->count; i++) {
		if (v.at[0] == '[' && !read_index(path->items[i], &index))
			return sqlerr_set(c->e, "22P02", "path element at position %zu is not an integer", i + 1);
		parent = v;
		v = find_step(v, path->items[i]);
	}
	if (i > 0 && v.at != NULL)
		replace_span(c, v, call_text(c, 2));
	else if (i > 0 && i == path->count && is_container(parent) && call_int(c, 3) != 0)
		insert_member(c, parent, path->items[i - 1]);
	else
		buf_puts(&c->text, call_text(c, 0));
	return return_canonical(c);
}

/* json_set(document, text[], value, creates) */
static int set_path(struct call *c)
{
	struct array_items path;
	struct json_span v;
	int rc = array_split(call_text(c, 1), &path, c->e);

	rc = rc == ERR_OK ? get_document(c, 0, &v) : rc;
	rc = rc == ERR_OK ? set_at(c, v, &path) : rc;
	array_items_done(&path);
	return rc;
}

/* --- other types --- */

static int type_of(struct call *c)
{
	static const char firsts[] = "{[\"tfn";
	static const char *const names[] = {"object", "array", "string", "boolean", "boolean", "null"};
	struct json_span v;

	if (get_document(c, 0, &v) != ERR_OK)
		return ERR_SQL;
	buf_puts(&c->text, strchr(firsts, v.at[0]) != NULL ? names[strchr(firsts, v.at[0]) - firsts] : "number");
	return ERR_OK;
}

/* json_members(document, '[' or '{', what): the keys (0), the values (1) or their texts (2) as an array. */
static int list_members(struct call *c)
{
	struct json_member m = {0};
	struct buf item = {0};
	struct json_span v;
	int rc = get_document(c, 0, &v);

	if (rc == ERR_OK && v.at[0] != call_text(c, 1)[0])
		return sqlerr_set(c->e, "22023", "the JSON value is not an %s", call_text(c, 1)[0] == '[' ? "array" : "object");
	while (rc == ERR_OK && json_text_next(v, &m)) {
		struct json_span member = call_int(c, 2) == 0 ? m.key : m.value;
		bool is_text = call_int(c, 2) != 1;

		buf_clear(&item);
		rc = put_member(member, is_text, &item, c->e);
		array_append(&c->text, is_null(member, is_text) ? NULL : item.data);
	}
	buf_done(&item);
	array_finish(&c->text, &c->result);
	return rc;
}

static int put_scalar(struct call *c, struct value *v, uint32_t oid, const struct zone *zone)
{
	bool is_bare = sqltype_is_json(oid) || oid == OID_BOOL || (type_is_number(oid) && oid != OID_OID);
	size_t start = c->text.len;
	struct buf text = {0};
	int64_t us;

	is_bare = is_bare && !(v->v.type == DQ_FLOAT && isinf(v->v.u.f));
	if (oid == OID_TIMESTAMPTZ && datetime_get(oid, &v->v, &us, c->e) == ERR_OK) {
		datetime_put_zoned(&text, us, zone, true);
		value_take_text(v, &text);
	} else if (!sqltype_is_string(oid) && oid != OID_INET && !(v->v.type == DQ_INTEGER && sqltype_is_integer(oid)) &&
	           value_cast(v, oid, &(struct cast){.to = sqltype_of(OID_TEXT), .zone = *zone}, c->e) != ERR_OK) {
		return ERR_SQL;
	}
	if (is_bare) {
		buf_puts(&c->text, value_text(v));
		return ERR_OK;
	}
	json_text_quote(value_text(v), strlen(value_text(v)), &c->text);
	if (oid == OID_TIMESTAMP && c->text.len > start + 11 && c->text.data[start + 11] == ' ')
		c->text.data[start + 11] = 'T';
	return ERR_OK;
}

/* to_json(value, type, zone) */
static int to_json(struct call *c)
{
	uint32_t oid = (uint32_t)call_int(c, 1), element = array_element(oid);
	struct array_items a;
	struct value item = {0};
	struct zone zone;
	size_t i;
	int rc;

	if (call_zone(c, 2, &zone) != ERR_OK)
		return ERR_SQL;
	if (element == 0)
		return put_scalar(c, &c->args[0], oid, &zone);
	rc = array_split(call_text(c, 0), &a, c->e);
	buf_puts(&c->text, "[");
	for (i = 0; rc == ERR_OK && i < a.count && !budget_is_spent(); i++) {
		buf_add(&c->text, ",", i > 0);
		if (a.items[i] == NULL) {
			buf_puts(&c->text, "null");
			continue;
		}
		if (element == OID_TEXT) {
			json_text_quote(a.items[i], strlen(a.items[i]), &c->text);
			continue;
		}
		value_set_text(&item, a.items[i], strlen(a.items[i]));
		rc = value_cast(&item, OID_UNKNOWN, &(struct cast){.to = sqltype_of(element)}, c->e);
		rc = rc == ERR_OK ? put_scalar(c, &item, element, &zone) : rc;
	}
	buf_puts(&c->text, "]");
	array_items_done(&a);
	value_done(&item);
	return rc;
}

/* json_build('[' or '{', the JSON texts of the elements or of keys and values in turns) */
static int build(struct call *c)
{
	bool is_object = c->count > 0 && call_text(c, 0)[0] == '{';
	int i;

	if (c->count == 0)
		return call_invalid(c);
	if (is_object && c->count % 2 == 0)
		return sqlerr_set(c->e, "22023", "argument list must have even number of elements");
	buf_puts(&c->text, call_text(c, 0));
	for (i = 1; i < c->count && !budget_is_spent(); i++) {
		const char *text = c->args[i].v.type != DQ_NULL ? call_text(c, i) : "null";
		bool is_key = is_object && i % 2 == 1;
		bool needs_quotes = is_key && text[0] != '"';

		if (is_key && strchr("n[{", text[0]) != NULL)
			return sqlerr_set(c->e, "22023", "the key of an object must be a scalar, and not null");
		if (i > 1)
			buf_puts(&c->text, is_object && !is_key ? " : " : ", ");
		buf_add(&c->text, "\"", needs_quotes);
		buf_puts(&c->text, text);
		buf_add(&c->text, "\"", needs_quotes);
	}
	buf_puts(&c->text, is_object ? "}" : "]");
	return ERR_OK;
}

const struct function json_functions[] = {
        {"json_get", 4, get, 0},
        {"json_path", 3, get_path, 0},
        {"json_contains", 2, contains_document, 0},
        {"json_exists", 3, exists, 0},
        {"json_concat", 2, concatenate, 0},
        {"json_delete", 2, delete_members, 0},
        {"json_set", 4, set_path, 0},
        {"json_typeof", 1, type_of, 0},
        {"json_members", 3, list_members, 0},
        {"to_json", 3, to_json, 0},
        {"json_build", -1, build, FUNCTION_TAKES_NULL},
        {NULL, 0, NULL, 0},
};
