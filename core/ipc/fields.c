#include "core/ipc/fields.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <sys/param.h>
#include <stdio.h>
#include <assert.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define NAME_SIZE   40
#define SHORT_LIST  8  /* a longer list is allocated at its maximum, so that it is copied only once */
#define SAFE_DIGITS 18 /* so many cannot overflow a json_int_t */

int fields_node(const struct config *c, const char *name)
{
	for (unsigned i = 0; i < c->nodes_count; i++)
		if (strcmp(c->nodes[i].name, name) == 0)
			return (int)i;
	return FIELDS_NO_NODE;
}

char *fields_set_format(const struct config *c, uint32_t s, char *buf, size_t size)
{
	size_t len = 0;
	unsigned i;

	buf[0] = '\0';
	for (i = 0; i < c->nodes_count && len < size; i++)
		if ((s & (1U << i)) != 0)
			len += (size_t)snprintf(buf + len, size - len, "%s%s", len > 0 ? "," : "", c->nodes[i].name);
	return buf;
}

bool fields_set_parse(const struct config *c, const char *names, uint32_t *ret)
{
	uint32_t s = 0;

	while (*names != '\0') {
		char name[NAME_SIZE] = "";
		size_t len = strcspn(names, ",");
		int node;

		memcpy(name, names, MIN(len, sizeof name - 1));
		node = fields_node(c, name);
		if (node == FIELDS_NO_NODE)
			return false;
		s |= 1U << node;
		names += len + (names[len] == ',' ? 1 : 0);
	}
	*ret = s;
	return true;
}

union integer {
	uint8_t u8;
	uint16_t u16;
	uint32_t u32;
	uint64_t u64;
};

static uint64_t load(const void *member, size_t size)
{
	union integer n;

	/* A memcpy() of constant size is one instruction. */
	if (size == 1)
		return *(const uint8_t *)member;
	if (size == 2)
		return *(uint16_t *)memcpy(&n.u16, member, 2);
	if (size == 4)
		return *(uint32_t *)memcpy(&n.u32, member, 4);
	assert(size == 8);
	return *(uint64_t *)memcpy(&n.u64, member, 8);
}

static void store(void *member, size_t size, uint64_t value)
{
	union integer n = {.u64 = value};

	assert(size == 1 || size == 2 || size == 4 || size == 8);
	if (size == 1)
		n.u8 = (uint8_t)value;
	if (size == 2)
		n.u16 = (uint16_t)value;
	if (size == 4)
		n.u32 = (uint32_t)value;
	memcpy(member, &n, size);
}

static void *load_pointer(const void *member)
{
	void *pointer;

	memcpy((void *)&pointer, member, sizeof pointer);
	return pointer;
}

static void store_pointer(void *member, const void *pointer)
{
	memcpy(member, (const void *)&pointer, sizeof pointer);
}

static bool is_pointer(const struct field *f)
{
	return f->type == FIELD_HEAP || f->type == FIELD_MAP || f->type == FIELD_LIST || f->type == FIELD_OBJECT;
}

static size_t count_elements(const struct field *f, const char *object)
{
	return f->count_size != 0 ? (size_t)load(object + f->count_offset, f->count_size) : 1;
}

/* The number of leading bytes that are ASCII and need no escape in a JSON string. */
static size_t plain_length(const char *text)
{
	const unsigned char *at = (const unsigned char *)text;

	while (*at >= ' ' && *at <= '~' && *at != '"' && *at != '\\')
		at++;
	return (size_t)((const char *)at - text);
}

static void print_json(const json_t *value, struct buf *b)
{
	AUTO(mem_free_secret_local) char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

	if (text == NULL)
		abort();
	buf_puts(b, text);
}

static void print_string(const char *text, struct buf *b)
{
	size_t len = plain_length(text);

	if (text[len] == '\0') {
		buf_add(b, "\"", 1);
		buf_add(b, text, len);
		buf_add(b, "\"", 1);
	} else {
		AUTO(mem_free_secret_local) char *utf8 = str_utf8(text); /* a server's message can be in any encoding */
		json_auto_t *value = json_string(utf8);

		print_json(value, b);
	}
}

/* Several times as fast as printf(). */
static void print_integer(int64_t n, struct buf *b)
{
	char text[sizeof "-9223372036854775808"];
	size_t at = sizeof text;
	uint64_t rest = n < 0 ? -(uint64_t)n : (uint64_t)n;

	do {
		text[--at] = (char)('0' + rest % 10);
		rest /= 10;
	} while (rest != 0);
	if (n < 0)
		text[--at] = '-';
	buf_add(b, text + at, sizeof text - at);
}

static void print_element(const struct config *c, const struct field *f, const void *element, struct buf *b)
{
	if (f->fields == NULL) {
		print_string(element, b);
		return;
	}
	buf_puts(b, "{");
	fields_print(c, f->fields, element, b);
	buf_puts(b, "}");
}

static void print_elements(const struct config *c, const struct field *f, const char *object, struct buf *b)
{
	const char *elements = f->type == FIELD_LIST ? load_pointer(object + f->offset) : object + f->offset;

	buf_puts(b, "[");
	for (size_t i = 0; elements != NULL && i < count_elements(f, object); i++) {
		if (i > 0)
			buf_puts(b, ",");
		print_element(c, f, elements + i * f->element_size, b);
	}
	buf_puts(b, "]");
}

static void print_value(const struct config *c, const struct field *f, const char *object, struct buf *b)
{
	const void *member = object + f->offset;
	char names[CONFIG_NODES_MAX * NAME_SIZE];

	switch (f->type) {
	case FIELD_BOOL:
		buf_puts(b, *(const uint8_t *)member != 0 ? "true" : "false");
		break;
	case FIELD_ENUM:
		print_string(f->names[load(member, f->size)], b);
		break;
	case FIELD_HEAP:
		print_string(load_pointer(member) != NULL ? load_pointer(member) : "", b);
		break;
	case FIELD_MAP:
		print_json(load_pointer(member), b);
		break;
	case FIELD_INT:
	case FIELD_UINT:
		print_integer((int64_t)load(member, f->size), b);
		break;
	case FIELD_AGE:
		print_integer(f->size == sizeof(int) ? *(const int *)member : *(const int64_t *)member, b);
		break;
	case FIELD_STRING:
	case FIELD_TEXT:
		print_string(member, b);
		break;
	case FIELD_NODE:
		assert(load(member, f->size) < c->nodes_count);
		print_string(c->nodes[load(member, f->size)].name, b);
		break;
	case FIELD_SET:
	case FIELD_KNOWN_SET:
		print_string(fields_set_format(c, *(const uint32_t *)member, names, sizeof names), b);
		break;
	case FIELD_STRUCT:
		print_element(c, f, member, b);
		break;
	case FIELD_OBJECT:
		print_element(c, f, load_pointer(member), b);
		break;
	case FIELD_ARRAY:
	case FIELD_LIST:
		print_elements(c, f, object, b);
		break;
	case FIELD_INLINE: /* it has no value of its own */
		abort();
	}
}

static bool is_sent(const struct config *c, const struct field *f, const char *object)
{
	const char *member = object + f->offset;

	if (f->presence != FIELD_UNLESS_ZERO)
		return f->presence == FIELD_ALWAYS || object[f->flag_offset] != 0;
	if (is_pointer(f) && load_pointer(member) == NULL)
		return false;
	switch (f->type) {
	case FIELD_BOOL:
	case FIELD_STRING:
	case FIELD_TEXT:
		return member[0] != 0;
	case FIELD_INT:
	case FIELD_UINT:
		return load(member, f->size) != 0;
	case FIELD_ENUM:
		return f->names[load(member, f->size)][0] != '\0';
	case FIELD_NODE:
		return load(member, f->size) < c->nodes_count;
	case FIELD_SET:
	case FIELD_KNOWN_SET:
		return (load(member, f->size) & ((UINT64_C(1) << c->nodes_count) - 1)) != 0;
	default:
		return count_elements(f, object) > 0;
	}
}

void fields_print(const struct config *c, const struct field *table, const void *object, struct buf *b)
{
	assert(b->len > 0);
	for (const struct field *f = table; f->key != NULL; f++) {
		if (f->type == FIELD_INLINE) {
			fields_print(c, f->fields, (const char *)object + f->offset, b);
			continue;
		}
		if (!is_sent(c, f, object))
			continue;
		buf_puts(b, b->data[b->len - 1] == '{' ? "\"" : ",\"");
		buf_puts(b, f->key);
		buf_add(b, "\":", 2);
		print_value(c, f, object, b);
	}
}

void fields_write(const struct config *c, const struct field *table, const void *object, json_t *o)
{
	struct buf b = {0};

	print_element(c, &(struct field){.fields = table}, object, &b);
	if (json_object_update_new(o, json_loadb(b.data, b.len, 0, NULL)) != 0)
		abort();
	mem_free_secret(b.data);
}

static int invalid(const struct field *f, struct err *e)
{
	return err_set(e, ERR_PROTOCOL, "invalid field \"%s\"", f->key);
}

/* A value from Jansson or from fields_scan(), so that both go through the same checks. */
struct scalar {
	json_type type;
	json_int_t n;
	const char *text;   /* NULL unless it is a string */
	const json_t *json; /* NULL unless Jansson has parsed it */
};

static bool read_scalar(const struct config *c, const struct field *f, const struct scalar *value, void *member)
{
	const char *text = value->text;
	json_int_t n = value->n;

	switch (f->type) {
	case FIELD_BOOL:
		*(uint8_t *)member = value->type == JSON_TRUE;
		return value->type == JSON_TRUE || value->type == JSON_FALSE;
	case FIELD_UINT:
		if (value->type != JSON_INTEGER || n < 0 || (f->max != 0 && (uint64_t)n > f->max))
			return false;
		store(member, f->size, (uint64_t)n);
		return load(member, f->size) == (uint64_t)n;
	case FIELD_INT:
		assert(f->size == sizeof(int64_t));
		store(member, f->size, (uint64_t)n);
		return value->type == JSON_INTEGER;
	case FIELD_ENUM:
		for (size_t i = 0; text != NULL && f->names[i] != NULL; i++)
			if (strcmp(text, f->names[i]) == 0)
				store(member, f->size, i);
		return text != NULL;
	case FIELD_HEAP:
		if (text != NULL)
			store_pointer(member, mem_strdup(text));
		return text != NULL;
	case FIELD_MAP:
		store_pointer(member, json_deep_copy(value->json));
		return value->type == JSON_OBJECT;
	case FIELD_AGE:
		if (n > INT32_MAX)
			n = INT32_MAX;
		store(member, f->size, (uint64_t)n);
		return value->type == JSON_INTEGER && n >= -1;
	case FIELD_STRING:
		if (text == NULL || !str_copy(member, f->size, text))
			return false;
		return f->chars == NULL || text[strspn(text, f->chars)] == '\0';
	case FIELD_TEXT:
		if (text != NULL)
			(void)str_copy(member, f->size, text);
		return text != NULL;
	case FIELD_NODE:
		if (text != NULL && text[0] != '\0')
			*(int *)member = fields_node(c, text);
		return text != NULL;
	case FIELD_SET:
	case FIELD_KNOWN_SET:
		return text != NULL && (fields_set_parse(c, text, member) || f->type == FIELD_KNOWN_SET);
	default:
		abort();
	}
}

static bool read_json(const struct config *c, const struct field *f, const json_t *value, void *member)
{
	if (value == NULL)
		return false;
	return read_scalar(c, f,
	                   &(struct scalar){json_typeof(value), json_integer_value(value), json_string_value(value), value},
	                   member);
}

static int read_element(const struct config *c, const struct field *f, const json_t *value, void *element, struct err *e)
{
	if (f->fields != NULL)
		return fields_read(c, f->fields, value, element, e);
	if (!json_is_string(value) || !str_copy(element, f->element_size, json_string_value(value)))
		return invalid(f, e);
	return ERR_OK;
}

static void *allocate(const struct field *f, char *object, size_t count)
{
	void *elements = mem_alloc(count * f->element_size);

	store_pointer(object + f->offset, elements);
	return elements;
}

static int read_elements(const struct config *c, const struct field *f, const json_t *list, char *object, struct err *e)
{
	size_t length = json_array_size(list), room = f->size / f->element_size, count = 0;
	char *elements = object + f->offset;

	if (f->type == FIELD_LIST) {
		room = length < f->max ? length : (size_t)f->max;
		elements = allocate(f, object, room + 1);
	}
	for (size_t i = 0; i < length && count < room; i++) {
		char *element = elements + count * f->element_size;
		int rc = read_element(c, f, json_array_get(list, i), element, e);

		if (rc != ERR_OK) {
			store(object + f->count_offset, f->count_size, count + 1); /* for fields_free() */
			return rc;
		}
		if (f->accept == NULL || f->accept(element))
			count++;
		else
			memset(element, 0, f->element_size);
	}
	store(object + f->count_offset, f->count_size, count);
	return ERR_OK;
}

static int read_field(const struct config *c, const struct field *f, const json_t *value, char *object, struct err *e)
{
	void *member = object + f->offset;

	if (f->type == FIELD_ARRAY || f->type == FIELD_LIST)
		return read_elements(c, f, value, object, e);
	if (f->type == FIELD_NODE)
		*(int *)member = FIELDS_NO_NODE;
	if (value == NULL && f->type != FIELD_AGE)
		return ERR_OK;
	if (f->presence == FIELD_IF_FLAG)
		store(object + f->flag_offset, sizeof(bool), true);
	if (f->type == FIELD_STRUCT)
		return read_element(c, f, value, member, e);
	if (f->type == FIELD_OBJECT) {
		if (!json_is_object(value))
			return ERR_OK;
		return read_element(c, f, value, allocate(f, object, 1), e);
	}
	if (!read_json(c, f, value, member))
		return invalid(f, e);
	return ERR_OK;
}

int fields_read(const struct config *c, const struct field *table, const json_t *o, void *object, struct err *e)
{
	for (const struct field *f = table; f->key != NULL; f++) {
		if (f->type == FIELD_INLINE)
			TRY(fields_read(c, f->fields, o, (char *)object + f->offset, e));
		else
			TRY(read_field(c, f, json_object_get(o, f->key), object, e));
	}
	return ERR_OK;
}

/* Advances *at if it begins with `text`. */
static bool skip(const char **at, const char *text)
{
	const char *next = *at;

	for (; *text != '\0'; text++, next++)
		if (*next != *text)
			return false;
	*at = next;
	return true;
}

/* Booleans, short plain strings and most numbers are read here. Jansson parses all other values. */
static bool scan_scalar(const struct config *c, const struct field *f, const char **at, void *member)
{
	const char *start = *at;
	json_auto_t *value = NULL;
	json_error_t error;
	json_int_t n = 0;
	char text[128];
	size_t len = 0;

	if (skip(at, "true"))
		return read_scalar(c, f, &(struct scalar){.type = JSON_TRUE}, member);
	if (skip(at, "-1"))
		return read_scalar(c, f, &(struct scalar){.type = JSON_INTEGER, .n = -1}, member);
	for (; len < SAFE_DIGITS && isdigit((unsigned char)start[len]); len++)
		n = 10 * n + (start[len] - '0');
	if (len == 1 || (len > 1 && len < SAFE_DIGITS && start[0] != '0')) {
		*at += len;
		return read_scalar(c, f, &(struct scalar){.type = JSON_INTEGER, .n = n}, member);
	}
	if (start[0] == '"') {
		len = plain_length(start + 1);
		if (start[len + 1] == '"' && len < sizeof text) {
			memcpy(text, start + 1, len);
			text[len] = '\0';
			*at += len + 2;
			return read_scalar(c, f, &(struct scalar){.type = JSON_STRING, .text = text}, member);
		}
	}
	value = json_loads(start, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES, &error);
	if (!read_json(c, f, value, member))
		return false;
	*at += error.position;
	return true;
}

static bool scan_element(const struct config *c, const struct field *f, const char **at, void *element)
{
	if (f->fields == NULL)
		return scan_scalar(c, &(struct field){.type = FIELD_STRING, .size = f->element_size}, at, element);
	return skip(at, "{") && fields_scan(c, f->fields, at, element) && skip(at, "}");
}

static bool scan_elements(const struct config *c, const struct field *f, const char **at, char *object)
{
	size_t max = f->type == FIELD_LIST ? (size_t)f->max : f->size / f->element_size, count = 0, allocated = 0;
	char *elements = object + f->offset, *element;

	do {
		if (count == max)
			return false;
		if (f->type == FIELD_LIST && count == allocated) {
			allocated = count == 0 ? SHORT_LIST : max;
			elements = mem_resize(load_pointer(object + f->offset), allocated * f->element_size);
			store_pointer(object + f->offset, elements);
		}
		element = memset(elements + count * f->element_size, 0, f->element_size);
		store(object + f->count_offset, f->count_size, ++count);
		if (!scan_element(c, f, at, element) || (f->accept != NULL && !f->accept(element)))
			return false;
	} while (skip(at, ","));
	return true;
}

static bool scan_value(const struct config *c, const struct field *f, const char **at, char *object)
{
	if (f->type == FIELD_ARRAY || f->type == FIELD_LIST)
		return skip(at, "[") && scan_elements(c, f, at, object) && skip(at, "]");
	if (f->type == FIELD_OBJECT)
		return scan_element(c, f, at, allocate(f, object, 1));
	if (f->type == FIELD_STRUCT || f->presence == FIELD_IF_FLAG) /* no frame has these */
		return false;
	return scan_scalar(c, f, at, object + f->offset);
}

bool fields_scan(const struct config *c, const struct field *table, const char **at, void *object)
{
	for (const struct field *f = table; f->key != NULL; f++) {
		const char *next = *at;

		if (f->type == FIELD_INLINE) {
			if (!fields_scan(c, f->fields, at, (char *)object + f->offset))
				return false;
			continue;
		}
		if (f->type == FIELD_NODE)
			store((char *)object + f->offset, f->size, (uint64_t)FIELDS_NO_NODE);
		if ((next[-1] == '{' || skip(&next, ",")) && skip(&next, "\"") && skip(&next, f->key) && skip(&next, "\":")) {
			*at = next;
			if (!scan_value(c, f, at, object))
				return false;
		} else if (f->type == FIELD_AGE) {
			return false;
		} else if (f->type == FIELD_LIST) {
			allocate(f, object, 1);
		}
	}
	return true;
}

static const struct config no_nodes;

json_t *fields_json(const struct field *table, const void *object)
{
	json_t *o;

	if (object == NULL)
		return NULL;
	o = json_object();
	fields_write(&no_nodes, table, object, o);
	return o;
}

void *fields_new(const struct field *table, const json_t *o, size_t size, struct err *e)
{
	void *object;

	if (!json_is_object(o)) {
		(void)err_set(e, ERR_PROTOCOL, "expected a JSON object");
		return NULL;
	}
	object = mem_alloc(size);
	if (fields_read(&no_nodes, table, o, object, e) == ERR_OK)
		return object;
	fields_free(table, object);
	return NULL;
}

/* Replaces each pointer by one to a copy. */
static void copy_members(const struct field *table, char *object)
{
	for (const struct field *f = table; f->key != NULL; f++) {
		char *member = object + f->offset;
		void *value = is_pointer(f) ? load_pointer(member) : member;
		size_t count = count_elements(f, object);

		if (value == NULL)
			continue;
		if (f->type == FIELD_HEAP)
			store_pointer(member, mem_strdup(value));
		else if (f->type == FIELD_MAP)
			store_pointer(member, json_deep_copy(value));
		else if (is_pointer(f))
			value = memcpy(allocate(f, object, MAX(count, 1)), value, count * f->element_size);
		for (size_t i = 0; f->fields != NULL && i < count; i++)
			copy_members(f->fields, (char *)value + i * f->element_size);
	}
}

void *fields_copy(const struct field *table, const void *object, size_t size)
{
	void *copy;

	if (object == NULL)
		return NULL;
	copy = memcpy(mem_alloc(size), object, size);
	copy_members(table, copy);
	return copy;
}

static void free_members(const struct field *table, char *object)
{
	for (const struct field *f = table; f->key != NULL; f++) {
		char *member = object + f->offset;
		void *value = is_pointer(f) ? load_pointer(member) : member;

		if (value == NULL)
			continue;
		for (size_t i = 0; f->fields != NULL && i < count_elements(f, object); i++)
			free_members(f->fields, (char *)value + i * f->element_size);
		if (f->type == FIELD_HEAP)
			mem_free_secret(load_pointer(member));
		else if (f->type == FIELD_MAP)
			json_decref(load_pointer(member));
		else if (is_pointer(f))
			free(load_pointer(member));
	}
}

void fields_free(const struct field *table, void *object)
{
	if (object != NULL)
		free_members(table, object);
	free(object);
}

void fields_make_utf8(const struct field *table, void *object)
{
	for (const struct field *f = table; f->key != NULL; f++) {
		char *text = (char *)object + f->offset;

		if (f->type == FIELD_INLINE)
			fields_make_utf8(f->fields, text);
		if (f->type != FIELD_TEXT || text[0] == '\0')
			continue;
		AUTO(free_local) char *utf8 = str_utf8(text);

		str_copy(text, f->size, utf8);
	}
}

static bool is_sound(const struct field *f, const char *object)
{
	const char *member = object + f->offset;

	assert(!is_pointer(f));
	if (f->type == FIELD_STRING || f->type == FIELD_TEXT)
		return memchr(member, '\0', f->size) != NULL;
	if (f->type == FIELD_UINT)
		return f->max == 0 || load(member, f->size) <= f->max;
	if (f->type == FIELD_ARRAY && count_elements(f, object) > f->size / f->element_size)
		return false;
	assert(f->type != FIELD_ARRAY || f->fields != NULL);
	for (size_t i = 0; f->fields != NULL && i < count_elements(f, object); i++)
		if (!fields_are_sound(f->fields, member + i * f->element_size))
			return false;
	return true;
}

bool fields_are_sound(const struct field *table, const void *object)
{
	for (const struct field *f = table; f->key != NULL; f++)
		if (!is_sound(f, object))
			return false;
	return true;
}
