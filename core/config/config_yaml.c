#include "core/config/config_yaml.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/base/units.h"
#include "core/config/choice.h"
#include "core/config/name.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEY_CHARS "abcdefghijklmnopqrstuvwxyz_"

static size_t line_of(const yaml_node_t *node)
{
	return node->start_mark.line + 1;
}

static const char *text_of(const yaml_node_t *node)
{
	return node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : "";
}

static size_t item_count(const yaml_node_t *list)
{
	return (size_t)(list->data.sequence.items.top - list->data.sequence.items.start);
}

static yaml_node_t *item_at(yaml_document_t *doc, const yaml_node_t *list, size_t i)
{
	return yaml_document_get_node(doc, list->data.sequence.items.start[i]);
}

/* The first pair of map whose key is the len bytes at key; NULL if there is none. */
static const yaml_node_pair_t *find_pair(yaml_document_t *doc, const yaml_node_t *map, const char *key, size_t len)
{
	if (map->type != YAML_MAPPING_NODE)
		return NULL;
	for (const yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top; p++) {
		const char *name = text_of(yaml_document_get_node(doc, p->key));

		if (strlen(name) == len && strncmp(name, key, len) == 0)
			return p;
	}
	return NULL;
}

/* --- syntax --- */

/* The length of KEY if s begins with "KEY:VALUE", else 0. */
static int unspaced_key(const char *s)
{
	size_t len = strspn(s, KEY_CHARS);

	return s[len] == ':' && strchr(" \t\r\n", s[len + 1]) == NULL ? (int)len : 0;
}

static int refuse_unspaced(size_t line, const char *s, struct err *e)
{
	return err_set(e, ERR_INVAL, "line %zu: missing space after the colon in `%.*s:`", line, unspaced_key(s), s);
}

/* libyaml notices a missing space only on the next line that has content, so that line's predecessor is examined too. */
static int explain_syntax(const yaml_parser_t *p, const char *text, struct err *e)
{
	const char *s = text + str_bom_len(text), *previous = "", *end;
	const char *problem = p->problem != NULL ? p->problem : "out of memory";
	bool is_encoding = p->error == YAML_READER_ERROR;
	size_t line = 1, previous_line = 0;

	while ((end = strchr(s, '\n')) != NULL &&
	       (is_encoding ? (size_t)(end - text) < p->problem_offset : line <= p->problem_mark.line)) {
		s += strspn(s, " -");
		if (strchr("#\r\n", *s) == NULL) {
			previous = s;
			previous_line = line;
		}
		s = end + 1;
		line++;
	}
	if (is_encoding)
		return err_set(e, ERR_INVAL, "line %zu: %s: save the file as UTF-8 text", line, problem);
	if (s[strspn(s, " ")] == '\t')
		return err_set(e, ERR_INVAL, "line %zu: tabs are not allowed in indentation: use spaces", line);
	if (unspaced_key(previous) > 0)
		return refuse_unspaced(previous_line, previous, e);
	if (end == NULL && unspaced_key(s + strspn(s, " -")) > 0)
		return refuse_unspaced(line, s + strspn(s, " -"), e);
	if (p->context != NULL && p->context_mark.line + 1 != line)
		return err_set(e, ERR_INVAL, "line %zu: invalid YAML: %s (%s that starts on line %zu)", line, problem,
		               p->context, p->context_mark.line + 1);
	return err_set(e, ERR_INVAL,
	               "line %zu: invalid YAML: %s: check the indentation, and quote values with special characters", line,
	               problem);
}

/* --- structure --- */

static void add_keys(struct buf *b, const struct config_key *keys)
{
	for (const struct config_key *k = keys; k->name != NULL; k++)
		buf_printf(b, "%s%s", k == keys ? "" : ", ", k->name);
}

static uint64_t max_of(const struct config_key *number)
{
	return number->size == sizeof(uint16_t) ? UINT16_MAX : UINT32_MAX;
}

/* The name of a duration ends in its unit. */
static bool is_duration(const char *key, enum units_base *ret)
{
	const char *suffix = strrchr(key, '_');

	if (suffix == NULL || (strcmp(suffix, "_s") != 0 && strcmp(suffix, "_days") != 0))
		return false;
	*ret = suffix[1] == 's' ? UNITS_SECOND : UNITS_DAY;
	return true;
}

static int refuse_form(size_t line, const struct config_key *k, struct err *e)
{
	bool is_number = k->form == FORM_NUMBER || k->form == FORM_NUMBER_POINTER;
	AUTO(buf_done) struct buf form = {0};
	enum units_base base;

	if (is_number && is_duration(k->name, &base)) {
		buf_puts(&form, units_describe(base));
	} else if (is_number) {
		buf_printf(&form, "a whole number from 0 to %" PRIu64 ", without a unit or leading zeros", max_of(k));
	} else if (k->form == FORM_STRING || k->form == FORM_CHOICE) {
		buf_puts(&form, "a non-empty string; quote it if it begins with [ or {");
	} else if (k->form == FORM_MAPPING) {
		buf_puts(&form, "a mapping with the keys ");
		add_keys(&form, k->keys);
	} else if (k->keys != NULL) {
		buf_puts(&form, "a list (each entry begins with \"- \") of mappings with the keys ");
		add_keys(&form, k->keys);
	} else {
		buf_printf(&form, "a list of %sstrings",
		           strcmp(k->name, "settings") == 0  ? "\"name = value\" "
		           : strcmp(k->name, "options") == 0 ? "\"KEY=VALUE\" "
		                                             : "");
	}
	return err_set(e, ERR_INVAL, "line %zu: `%s` must be %s", line, k->name, form.data);
}

/* Decimal or hexadecimal. "010" is refused, because some readers of YAML take it for 8. */
static bool parse_number(const char *text, uint64_t max, uint64_t *ret)
{
	char *end;

	errno = 0;
	*ret = strtoull(text, &end, 0);
	if (end == text || errno != 0 || strchr(text, '-') != NULL || *ret > max)
		return false;
	if (text[0] == '0' && text[1] != 'x' && *ret > 7)
		return false;
	return end[strspn(end, " ")] == '\0';
}

static bool read_number(const char *text, const struct config_key *k, void *member)
{
	enum units_base base;
	uint64_t n;

	if (!parse_number(text, max_of(k), &n) &&
	    (!is_duration(k->name, &base) || units_count(text, base, 0, max_of(k), &n, NULL) != ERR_OK))
		return false;
	if (k->form == FORM_NUMBER_POINTER)
		member = *(uint32_t **)member = mem_alloc(sizeof(uint32_t));
	if (k->size == sizeof(uint16_t))
		*(uint16_t *)member = (uint16_t)n;
	else
		*(uint32_t *)member = (uint32_t)n;
	return true;
}

static int refuse_key(const yaml_node_t *key, const struct config_key *keys, struct err *e)
{
	AUTO(buf_done) struct buf names = {0};

	if (unspaced_key(text_of(key)) > 0)
		return refuse_unspaced(line_of(key), text_of(key), e);
	add_keys(&names, keys);
	return err_set(e, ERR_INVAL, "line %zu: unknown key `%.60s`; valid keys here: %s", line_of(key), text_of(key),
	               names.data);
}

static int read_choice(const yaml_node_t *value, const struct config_key *parent, const struct config_key *k, void *member,
                       struct err *e)
{
	AUTO(free_local) char *word = mem_strdup(text_of(value));
	AUTO(buf_done) struct buf names = {};

	name_fold(word);
	int choice = choice_find(k->names, word);

	if (choice >= 0) {
		assert(k->size == sizeof choice);
		memcpy(member, &choice, sizeof choice);
		return ERR_OK;
	}
	for (const char *const *name = k->names; *name != NULL; name++)
		buf_printf(&names, "%s%s", names.len > 0 ? ", " : "", *name);
	(void)err_set(e, ERR_INVAL, "%s: \"%s\" is not one of %s", k->name, word, names.data);
	if (parent->name != NULL)
		(void)err_wrap(e, "%s", parent->name);
	(void)err_wrap(e, "line %zu", line_of(value));
	return ERR_INVAL;
}

static int read_mapping(yaml_document_t *doc, const yaml_node_t *map, const struct config_key *parent, char *target,
                        struct err *e);

static int read_list(yaml_document_t *doc, const yaml_node_t *list, const struct config_key *k, char *target, struct err *e)
{
	size_t count = item_count(list);
	char *entries = count > 0 ? mem_alloc(count * k->size) : NULL;

	memcpy(target + k->offset, (void *)&entries, sizeof entries);
	*(unsigned *)(target + k->count_offset) = (unsigned)count;
	for (size_t i = 0; i < count; i++) {
		const yaml_node_t *item = item_at(doc, list, i);

		if (item->type != (k->keys != NULL ? YAML_MAPPING_NODE : YAML_SCALAR_NODE))
			return refuse_form(line_of(item), k, e);
		if (k->keys != NULL)
			TRY(read_mapping(doc, item, k, entries + i * k->size, e));
		else
			((char **)entries)[i] = mem_strdup(text_of(item));
	}
	return ERR_OK;
}

static int read_value(yaml_document_t *doc, const yaml_node_pair_t *pair, const struct config_key *parent,
                      const struct config_key *k, char *target, struct err *e)
{
	const yaml_node_t *value = yaml_document_get_node(doc, pair->value);
	size_t line = line_of(yaml_document_get_node(doc, pair->key));
	const char *text = text_of(value);

	switch (k->form) {
	case FORM_STRING:
		if (value->type != YAML_SCALAR_NODE || (k->is_required && text[0] == '\0'))
			break;
		*(char **)(target + k->offset) = mem_strdup(text);
		return ERR_OK;
	case FORM_CHOICE:
		if (value->type != YAML_SCALAR_NODE)
			break;
		return read_choice(value, parent, k, target + k->offset, e);
	case FORM_NUMBER:
	case FORM_NUMBER_POINTER:
		if (!read_number(text, k, target + k->offset))
			break;
		return ERR_OK;
	case FORM_MAPPING:
		if (unspaced_key(text) > 0)
			return refuse_unspaced(line_of(value), text, e);
		if (value->type != YAML_MAPPING_NODE)
			break;
		return read_mapping(doc, value, k, target + k->offset, e);
	case FORM_LIST:
		if (value->type != YAML_SEQUENCE_NODE)
			break;
		if (item_count(value) > k->max_count)
			return err_set(e, ERR_INVAL, "line %zu: `%s` can have at most %" PRIu32 " entries", line, k->name,
			               k->max_count);
		return read_list(doc, value, k, target, e);
	}
	return refuse_form(line, k, e);
}

/* The recursion follows the tables, so aliases cannot make it endless. */
static int read_mapping(yaml_document_t *doc, const yaml_node_t *map, const struct config_key *parent, char *target,
                        struct err *e)
{
	const struct config_key *keys = parent->keys, *k;

	for (const yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top; p++) {
		const yaml_node_t *key = yaml_document_get_node(doc, p->key);
		const yaml_node_pair_t *first;

		for (k = keys; k->name != NULL && strcmp(k->name, text_of(key)) != 0; k++)
			;
		if (k->name == NULL)
			return refuse_key(key, keys, e);
		first = find_pair(doc, map, k->name, strlen(k->name));
		if (first != p)
			return err_set(e, ERR_INVAL, "line %zu: duplicate key `%s`, first set on line %zu", line_of(key),
			               k->name, line_of(yaml_document_get_node(doc, first->key)));
		TRY(read_value(doc, p, parent, k, target, e));
	}
	for (k = keys; k->name != NULL; k++)
		if (k->is_required && find_pair(doc, map, k->name, strlen(k->name)) == NULL)
			return err_set(e, ERR_INVAL, "line %zu: required key `%s` is missing from the mapping that starts here",
			               line_of(map), k->name);
	return ERR_OK;
}

int config_yaml_read(const char *text, size_t len, const struct config_key *keys, void *target, yaml_document_t *ret,
                     struct err *e)
{
	AUTO(yaml_parser_delete) yaml_parser_t parser = {};
	AUTO(yaml_event_delete) yaml_event_t next = {};

	if (yaml_parser_initialize(&parser) == 0)
		return err_set(e, ERR_NOMEM, "out of memory");
	yaml_parser_set_input_string(&parser, (const unsigned char *)text, len);
	if (yaml_parser_load(&parser, ret) == 0)
		return explain_syntax(&parser, text, e);

	const yaml_node_t *root = yaml_document_get_root_node(ret);

	if (root == NULL)
		return err_set(e, ERR_INVAL, "the file is empty");
	if (unspaced_key(text_of(root)) > 0)
		return refuse_unspaced(line_of(root), text_of(root), e);
	if (root->type != YAML_MAPPING_NODE)
		return err_set(e, ERR_INVAL, "line %zu: expected lines of the form `key: value`", line_of(root));
	TRY(read_mapping(ret, root, &(struct config_key){.keys = keys}, target, e));

	/* The document also ends at a line that is indented less than its first. Only the next event shows that as an error. */
	if (yaml_parser_parse(&parser, &next) == 0)
		return explain_syntax(&parser, text, e);
	return ERR_OK;
}

void config_yaml_done(const struct config_key *keys, void *target)
{
	for (const struct config_key *k = keys; k->name != NULL; k++) {
		char *member = (char *)target + k->offset, *owned;

		if (k->form == FORM_MAPPING)
			config_yaml_done(k->keys, member);
		if (k->form == FORM_MAPPING || k->form == FORM_NUMBER || k->form == FORM_CHOICE)
			continue;
		memcpy((void *)&owned, member, sizeof owned);
		for (size_t i = 0; k->form == FORM_LIST && i < *(unsigned *)((char *)target + k->count_offset); i++) {
			if (k->keys != NULL)
				config_yaml_done(k->keys, owned + i * k->size);
			else
				free(((char **)owned)[i]);
		}
		free(owned);
	}
}

/* --- locating errors that later checks find --- */

/* The line of a scalar at or below node that message quotes; 0 if there is none. */
static size_t find_quoted(yaml_document_t *doc, const yaml_node_t *node, const char *message)
{
	const char *quote = strchr(message, '"');
	size_t line = 0, len = strlen(text_of(node));

	if (node->type == YAML_SEQUENCE_NODE) {
		for (size_t i = 0; line == 0 && i < item_count(node); i++)
			line = find_quoted(doc, item_at(doc, node, i), message);
	} else if (node->type == YAML_MAPPING_NODE) {
		for (const yaml_node_pair_t *p = node->data.mapping.pairs.start; line == 0 && p < node->data.mapping.pairs.top;
		     p++)
			line = find_quoted(doc, yaml_document_get_node(doc, p->value), message);
	} else if (quote != NULL && strncmp(quote + 1, text_of(node), len) == 0 && quote[len + 1] == '"') {
		line = line_of(node);
	}
	return line;
}

void config_yaml_locate(yaml_document_t *doc, int item, struct err *e)
{
	const yaml_node_t *node = yaml_document_get_root_node(doc);
	const yaml_node_pair_t *pair;
	const char *path = e->text;
	size_t line = 0, quoted;

	while ((pair = find_pair(doc, node, path, strspn(path, KEY_CHARS))) != NULL) {
		line = line_of(yaml_document_get_node(doc, pair->key));
		node = yaml_document_get_node(doc, pair->value);
		if (path == e->text && node->type == YAML_SEQUENCE_NODE && item >= 0 && (size_t)item < item_count(node)) {
			node = item_at(doc, node, (size_t)item);
			line = line_of(node);
		}
		quoted = find_quoted(doc, node, e->text);
		line = quoted != 0 ? quoted : line;
		path += strspn(path, KEY_CHARS);
		path += strspn(path, ": ");
	}
	if (line != 0)
		(void)err_wrap(e, "line %zu", line);
}
