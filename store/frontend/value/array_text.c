#include "store/frontend/value/array_text.h"

#include "core/base/mem_count.h"
#include "store/shim/budget.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define BLANKS         " \t\r\n\v\f"
#define ITEMS_PER_LOOK 64 /* at the budget */

/* The characters for which an element needs quotes, and the terminator. */
static const bool is_special[256] = {['\0'] = true, ['{'] = true,  ['}'] = true,  [','] = true,  ['"'] = true,  ['\\'] = true,
                                     [' '] = true,  ['\t'] = true, ['\r'] = true, ['\n'] = true, ['\v'] = true, ['\f'] = true};

static const char *skip_blanks(const char *s)
{
	while (*s == ' ' || (*s >= '\t' && *s <= '\r'))
		s++;
	return s;
}

static bool spells_null(const char *item, size_t len)
{
	return len == 4 && (item[0] | 0x20) == 'n' && strncasecmp(item, "NULL", len) == 0;
}

/* No item is longer than its notation, and a delimiter makes room for its terminator. */
static void begin(const char *text, struct array_items *a)
{
	*a = (struct array_items){.lower = 1, .text = mem_resize(nullptr, strlen(text) + 1)};
	a->text_end = a->text;
}

static void add(struct array_items *a, char *item)
{
	a->items = mem_grow(a->items, a->count, sizeof(*a->items));
	a->items[a->count++] = item;
}

/* Returns the place of the delimiter behind the element; NULL: it is malformed. */
static const char *read_item(const char *s, const char *delimiters, struct array_items *a)
{
	bool is_quoted = *s == '"', is_plain = !is_quoted;
	char *item = a->text_end;
	size_t len = 0, kept = 0;

	if (a->count % ITEMS_PER_LOOK == 0 && budget_is_spent())
		return NULL;
	for (s += is_quoted;; s++) {
		bool is_escaped;

		for (; !is_special[(unsigned char)*s]; kept = len)
			item[len++] = *s++;
		if (*s == '\0' || (is_quoted ? *s == '"' : *s == ',' || strchr(delimiters, *s) != NULL))
			break;
		is_escaped = *s == '\\' && s[1] != '\0';
		s += is_escaped;
		is_plain = is_plain && !is_escaped;
		item[len++] = *s;
		kept = is_quoted || is_escaped || strchr(BLANKS, *s) == NULL ? len : kept;
	}
	item[kept] = '\0';
	a->text_end += kept + 1;
	add(a, is_plain && spells_null(item, kept) ? NULL : item);
	if (is_quoted)
		return *s == '"' ? skip_blanks(s + 1) : NULL;
	return kept > 0 ? s : NULL;
}

static void split_vector(const char *s, struct array_items *a)
{
	for (a->lower = 0; *s != '\0' && !budget_is_spent(); s += strspn(s, " ")) {
		size_t len = strcspn(s, " ");

		add(a, memcpy(a->text_end, s, len));
		a->text_end[len] = '\0';
		a->text_end += len + 1;
		s += len;
	}
}

int array_split(const char *text, struct array_items *ret, struct sqlerr *e)
{
	const char *s = skip_blanks(text), *first;

	begin(text, ret);
	if (*s != '{' && s[strspn(s, "-0123456789 ")] == '\0') {
		split_vector(s, ret);
		return ERR_OK;
	}
	first = skip_blanks(s + 1);
	if (*s == '{' && *first == '{')
		return sqlerr_set(e, "0A000", "arrays with more than one dimension are not supported");
	if (*s != '{')
		s = NULL;
	else if (*first == '}')
		s = first;
	else
		do
			s = read_item(skip_blanks(s + 1), ",{}\"", ret);
		while (s != NULL && *s == ',');
	if (s == NULL || *s != '}' || *skip_blanks(s + 1) != '\0')
		return sqlerr_set(e, "22P02", "malformed array literal: \"%.64s\"", text);
	return ERR_OK;
}

int array_flatten(const char *text, struct array_items *ret, struct sqlerr *e)
{
	const char *s = text[0] == '{' ? text + 1 : NULL;
	int depth = 1;

	begin(text, ret);
	while (s != NULL && *s != '\0' && depth > 0) {
		depth += (*s == '{') - (*s == '}');
		s = strchr("{}," BLANKS, *s) != NULL ? s + 1 : read_item(s, ",}", ret);
	}
	if (s == NULL || *s != '\0' || depth > 0)
		return sqlerr_set(e, "22P02", "malformed array literal");
	return ERR_OK;
}

void array_items_done(struct array_items *a)
{
	mem_free((void *)a->items);
	mem_free(a->text);
	*a = (struct array_items){.lower = a->lower};
}

/* Returns the end of an element that array_append() writes this way; NULL: there is none. */
static const char *skip_canonical_item(const char *item)
{
	const char *s = item;
	bool needs_quotes = false;

	if (*s != '"') {
		while (!is_special[(unsigned char)*s])
			s++;
		return s > item && (!spells_null(item, (size_t)(s - item)) || memcmp(item, "NULL", 4) == 0) ? s : nullptr;
	}
	for (s = ++item; *s != '"'; s++) {
		needs_quotes |= is_special[(unsigned char)*s];
		if (*s == '\0' || (*s == '\\' && *++s != '"' && *s != '\\'))
			return nullptr;
	}
	return needs_quotes || s == item || spells_null(item, (size_t)(s - item)) ? s + 1 : nullptr;
}

size_t array_count_canonical(const char *text)
{
	const char *s = text;
	size_t count = 0;

	if (*s != '{')
		return 0;
	do {
		s = skip_canonical_item(s + 1);
		count++;
	} while (s != nullptr && *s == ',');
	return s != nullptr && strcmp(s, "}") == 0 ? count : 0;
}

void array_append(struct buf *array, const char *item)
{
	size_t plain = 0;

	if (budget_is_spent())
		return;
	buf_add(array, array->len == 0 ? "{" : ",", 1);
	if (item == NULL) {
		buf_puts(array, "NULL");
		return;
	}
	while (!is_special[(unsigned char)item[plain]])
		plain++;
	if (plain > 0 && item[plain] == '\0' && !spells_null(item, plain)) {
		buf_add(array, item, plain);
		return;
	}
	for (buf_add(array, "\"", 1);; item += plain + 1) {
		plain = strcspn(item, "\"\\");
		buf_add(array, item, plain);
		if (item[plain] == '\0')
			break;
		buf_add(array, item[plain] == '"' ? "\\\"" : "\\\\", 2);
	}
	buf_add(array, "\"", 1);
}

void array_finish(struct buf *array, struct value *ret)
{
	buf_puts(array, array->len == 0 ? "{}" : "}");
	value_take_text(ret, array);
}
