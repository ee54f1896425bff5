#include "core/ipc/fields.h"

#include "core/base/str.h"

#include <sys/param.h>
#include <stdio.h>
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define NAME_SIZE 40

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
		char name[NAME_SIZE];
		size_t len = strcspn(names, ",");
		int node;

		snprintf(name, sizeof name, "%.*s", (int)len, names);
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

	assert(size == 1 || size == 2 || size == 4 || size == 8);
	memcpy(&n, member, size);
	if (size == 1)
		return n.u8;
	if (size == 2)
		return n.u16;
	if (size == 4)
		return n.u32;
	return n.u64;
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

static json_t *write_string(const char *text)
{
	json_t *value;
	char *utf8;

	if (text[0] == '\0')
		return NULL;
	value = json_string(text);
	if (value == NULL) { /* a server's message can be in any encoding */
		utf8 = str_utf8(text);
		value = json_string(utf8);
		free(utf8);
	}
	return value;
}

static json_t *write_element(const struct config *c, const struct field *f, const void *element)
{
	json_t *o;

	if (f->fields == NULL)
		return json_string(element);
	o = json_object();
	fields_write(c, f->fields, element, o);
	return o;
}

static json_t *write_elements(const struct config *c, const struct field *f, const char *object)
{
	const char *elements = object + f->offset;
	uint64_t count;
	json_t *list;

	if (f->type != FIELD_ARRAY)
		elements = load_pointer(elements);
	if (elements == NULL)
		return NULL;
	if (f->type == FIELD_OBJECT)
		return write_element(c, f, elements);
	count = load(object + f->count_offset, f->count_size);
	if (count == 0)
		return NULL;
	list = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list, write_element(c, f, elements + i * f->element_size));
	return list;
}

/* NULL if the member is zero or empty. */
static json_t *write_field(const struct config *c, const struct field *f, const char *object)
{
	const void *member = object + f->offset;
	char names[CONFIG_NODES_MAX * NAME_SIZE];
	uint64_t n;

	switch (f->type) {
	case FIELD_BOOL:
		return *(const uint8_t *)member != 0 ? json_true() : NULL;
	case FIELD_ENUM:
		return write_string(f->names[load(member, f->size)]);
	case FIELD_HEAP:
		return load_pointer(member) != NULL ? write_string(load_pointer(member)) : NULL;
	case FIELD_MAP:
		return json_deep_copy(load_pointer(member));
	case FIELD_STRUCT:
		return write_element(c, f, member);
	case FIELD_INT:
	case FIELD_UINT:
		n = load(member, f->size);
		return n != 0 ? json_integer((json_int_t)n) : NULL;
	case FIELD_AGE:
		if (f->size == sizeof(int))
			return json_integer(*(const int *)member);
		return json_integer(*(const int64_t *)member);
	case FIELD_STRING:
	case FIELD_TEXT:
		return write_string(member);
	case FIELD_NODE:
		n = load(member, f->size);
		return n < c->nodes_count ? write_string(c->nodes[n].name) : NULL;
	case FIELD_SET:
	case FIELD_KNOWN_SET:
		return write_string(fields_set_format(c, *(const uint32_t *)member, names, sizeof names));
	case FIELD_ARRAY:
	case FIELD_LIST:
	case FIELD_OBJECT:
		return write_elements(c, f, object);
	}
	abort();
}

static json_t *write_zero(const struct field *f)
{
	switch (f->type) {
	case FIELD_BOOL:
		return json_false();
	case FIELD_INT:
	case FIELD_UINT:
		return json_integer(0);
	case FIELD_STRING:
	case FIELD_TEXT:
	case FIELD_HEAP:
		return json_string("");
	case FIELD_ARRAY:
	case FIELD_LIST:
		return json_array();
	default:
		abort();
	}
}

void fields_write(const struct config *c, const struct field *table, const void *object, json_t *o)
{
	const char *bytes = object;

	for (const struct field *f = table; f->key != NULL; f++) {
		bool is_string_set = f->type == FIELD_HEAP && load_pointer(bytes + f->offset) != NULL;
		json_t *value;

		if (f->presence == FIELD_IF_FLAG && load(bytes + f->flag_offset, sizeof(bool)) == 0)
			continue;
		value = write_field(c, f, object);
		if (value == NULL && (f->presence != FIELD_UNLESS_ZERO || is_string_set))
			value = write_zero(f);
		if (value != NULL)
			json_object_set_new_nocheck(o, f->key, value);
	}
}

static int invalid(const struct field *f, struct err *e)
{
	return err_set(e, ERR_PROTOCOL, "invalid field \"%s\"", f->key);
}

static bool read_scalar(const struct config *c, const struct field *f, const json_t *value, void *member)
{
	const char *text = json_string_value(value);
	json_int_t n = json_integer_value(value);

	switch (f->type) {
	case FIELD_BOOL:
		*(uint8_t *)member = json_is_true(value);
		return json_is_boolean(value);
	case FIELD_UINT:
		if (!json_is_integer(value) || n < 0 || (f->max != 0 && (uint64_t)n > f->max))
			return false;
		store(member, f->size, (uint64_t)n);
		return load(member, f->size) == (uint64_t)n;
	case FIELD_INT:
		assert(f->size == sizeof(int64_t));
		store(member, f->size, (uint64_t)n);
		return json_is_integer(value);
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
		store_pointer(member, json_deep_copy(value));
		return json_is_object(value);
	case FIELD_AGE:
		if (n > INT32_MAX)
			n = INT32_MAX;
		store(member, f->size, (uint64_t)n);
		return json_is_integer(value) && n >= -1;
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
	if (!read_scalar(c, f, value, member))
		return invalid(f, e);
	return ERR_OK;
}

int fields_read(const struct config *c, const struct field *table, const json_t *o, void *object, struct err *e)
{
	int rc = ERR_OK;

	for (const struct field *f = table; f->key != NULL && rc == ERR_OK; f++)
		rc = read_field(c, f, json_object_get(o, f->key), object, e);
	return rc;
}

static const struct config no_nodes;

json_t *fields_json(const struct field *table, const void *object)
{
	if (object == NULL)
		return NULL;
	return write_element(&no_nodes, &(struct field){.fields = table}, object);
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

static bool is_pointer(const struct field *f)
{
	return f->type == FIELD_HEAP || f->type == FIELD_MAP || f->type == FIELD_LIST || f->type == FIELD_OBJECT;
}

static size_t count_elements(const struct field *f, const char *object)
{
	return f->count_size != 0 ? (size_t)load(object + f->count_offset, f->count_size) : 1;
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
		char *text = (char *)object + f->offset, *utf8;

		if (f->type != FIELD_TEXT || text[0] == '\0')
			continue;
		utf8 = str_utf8(text);
		str_copy(text, f->size, utf8);
		free(utf8);
	}
}
