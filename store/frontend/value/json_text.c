#include "store/frontend/value/json_text.h"

#include "core/base/mem_count.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/value/decimal.h"
#include "store/frontend/pg/digits.h"
#include "store/frontend/value/value.h"
#include "store/shim/budget.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <unistr.h>

#define DEPTH_MAX 200

static const char escape_letters[] = "\"\\bfnrt/", escaped[] = "\"\\\b\f\n\r\t/";

static const char *skip_blanks(const char *s)
{
	while (*s <= ' ' && (*s == ' ' || *s == '\n' || *s == '\t' || *s == '\r'))
		s++;
	return s;
}

/* It stands for itself in a string. */
static bool is_plain(char c)
{
	return (unsigned char)c >= 0x20 && c != '"' && c != '\\';
}

/* --- syntax: each function returns the end of what it skips, or NULL --- */

static long read_code(const char *s)
{
	long code = 0;
	int i;

	for (i = 0; i < 4; i++) {
		if (type_hex_value(s[i]) < 0)
			return -1;
		code = code << 4 | type_hex_value(s[i]);
	}
	return code;
}

static const char *skip_escapes(const char *s)
{
	for (; *s != '"'; s++) {
		if (is_plain(*s))
			continue;
		if (*s != '\\' || (*++s == 'u' ? read_code(s + 1) < 0 : *s == '\0' || strchr(escape_letters, *s) == NULL))
			return NULL;
	}
	return s + 1;
}

static inline const char *skip_string(const char *s)
{
	if (*s++ != '"')
		return NULL;
	while (is_plain(*s))
		s++;
	return *s == '"' ? s + 1 : skip_escapes(s);
}

static const char *skip_digits(const char *s)
{
	size_t len = digits_at(s);

	return len > 0 ? s + len : NULL;
}

static const char *skip_number(const char *s)
{
	s += *s == '-';
	s = *s == '0' ? s + 1 : skip_digits(s);
	if (s != NULL && *s == '.')
		s = skip_digits(s + 1);
	if (s != NULL && (*s == 'e' || *s == 'E'))
		s = skip_digits(s + 1 + (s[1] == '+' || s[1] == '-'));
	return s;
}

struct search {
	const char *key;
	struct json_span found;
};

static const char *skip_container(const char *s, int depth, struct search *search);

static inline const char *skip_value(const char *s, int depth, struct search *search)
{
	switch (*s) {
	case '"':
		return skip_string(s);
	case '{':
	case '[':
		return skip_container(s, depth, search);
	case 't':
		return strncmp(s, "true", 4) == 0 ? s + 4 : NULL;
	case 'f':
		return strncmp(s, "false", 5) == 0 ? s + 5 : NULL;
	case 'n':
		return strncmp(s, "null", 4) == 0 ? s + 4 : NULL;
	default:
		return skip_number(s);
	}
}

static const char *skip_container(const char *s, int depth, struct search *search)
{
	char close = *s == '{' ? '}' : ']';

	if (*skip_blanks(s + 1) == close)
		return skip_blanks(s + 1) + 1;
	if (depth >= DEPTH_MAX)
		return NULL;
	do {
		const char *key = skip_blanks(s + 1), *value = key;
		bool is_wanted = false;

		if (close == '}') {
			s = skip_string(key);
			if (s == NULL || *skip_blanks(s) != ':')
				return NULL;
			is_wanted =
			        search != NULL && json_text_is_string((struct json_span){key, (size_t)(s - key)}, search->key);
			value = skip_blanks(skip_blanks(s) + 1);
		}
		s = skip_value(value, depth + 1, NULL);
		if (s == NULL)
			return NULL;
		if (is_wanted)
			search->found = (struct json_span){value, (size_t)(s - value)};
		s = skip_blanks(s);
	} while (*s == ',');
	return *s == close ? s + 1 : NULL;
}

static int check(const char *s, struct search *search, struct json_span *ret, struct sqlerr *e)
{
	const char *start = skip_blanks(s), *end = skip_value(start, 0, search);

	if (end == NULL || *skip_blanks(end) != '\0') {
		sqlerr_set(e, "22P02", "invalid input syntax for type json");
		sqlerr_hint(e, "The text must be valid JSON, nested at most %d levels deep.", DEPTH_MAX);
		return ERR_SQL;
	}
	*ret = search != NULL ? search->found : (struct json_span){start, (size_t)(end - start)};
	return ERR_OK;
}

int json_text_check(const char *s, struct json_span *ret, struct sqlerr *e)
{
	return check(s, NULL, ret, e);
}

int json_text_find(const char *s, const char *key, struct json_span *ret, struct sqlerr *e)
{
	return check(s, &(struct search){.key = key}, ret, e);
}

static struct json_span span_at(const char *s)
{
	return (struct json_span){s, (size_t)(skip_value(s, 0, NULL) - s)};
}

bool json_text_next(struct json_span of, struct json_member *m)
{
	const char *s = m->value.at == NULL ? of.at : skip_blanks(m->value.at + m->value.len);

	if ((of.at[0] != '{' && of.at[0] != '[') || *s == '}' || *s == ']' || budget_is_spent())
		return false;
	s = skip_blanks(s + 1);
	if (*s == '}' || *s == ']')
		return false;
	if (of.at[0] == '{') {
		m->key = span_at(s);
		s = skip_blanks(skip_blanks(s + m->key.len) + 1);
	}
	m->value = span_at(s);
	return true;
}

/* --- strings --- */

int json_text_unquote(struct json_span string, struct buf *out, struct sqlerr *e)
{
	const char *s = string.at + 1;
	uint8_t bytes[4];
	long code, low;

	for (;;) {
		size_t plain = strcspn(s, "\\\"");

		buf_add(out, s, plain);
		s += plain + 2;
		if (s[-2] == '"')
			return ERR_OK;
		if (s[-1] != 'u') {
			buf_add(out, &escaped[strchr(escape_letters, s[-1]) - escape_letters], 1);
			continue;
		}
		code = read_code(s);
		s += 4;
		if (code >> 10 == 0x36 && s[0] == '\\' && s[1] == 'u' && (low = read_code(s + 2)) >> 10 == 0x37) {
			code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
			s += 6;
		}
		if (code == 0 || code >> 11 == 0x1b)
			return sqlerr_set(e, code == 0 ? "22P05" : "22P02", "unsupported Unicode escape sequence in JSON");
		buf_add(out, bytes, (size_t)u8_uctomb(bytes, (ucs4_t)code, sizeof bytes));
	}
}

bool json_text_is_string(struct json_span value, const char *text)
{
	const char *s = value.at + 1;
	struct sqlerr ignored;
	struct buf own = {};
	size_t same = 0;
	bool is_same;

	if (value.at[0] != '"')
		return false;
	while (s[same] == text[same] && is_plain(s[same]))
		same++;
	if (s[same] != '\\')
		return s[same] == '"' && text[same] == '\0';
	is_same = json_text_unquote(value, &own, &ignored) == ERR_OK && strcmp(own.data, text) == 0;
	buf_done(&own);
	return is_same;
}

void json_text_quote(const char *s, size_t len, struct buf *out)
{
	size_t i, start = 0;

	buf_add(out, "\"", 1);
	for (i = 0; i < len; i++) {
		const char *special;

		if (is_plain(s[i]))
			continue;
		if (budget_is_spent())
			break;
		special = s[i] != '\0' ? strchr(escaped, s[i]) : NULL;
		buf_add(out, s + start, i - start);
		start = i + 1;
		if (special != NULL)
			buf_add(out, (char[]){'\\', escape_letters[special - escaped]}, 2);
		else
			buf_printf(out, "\\u%04x", s[i]);
	}
	buf_add(out, s + start, len - start);
	buf_add(out, "\"", 1);
}

/* --- the canonical form --- */

/* Shorter keys come first. */
static int compare_keys(struct json_span a, struct json_span b)
{
	if (a.len != b.len)
		return a.len < b.len ? -1 : 1;
	return memcmp(a.at, b.at, a.len);
}

static bool has_prefix(const char *s, const char *end, const char *prefix)
{
	return (size_t)(end - s) >= strlen(prefix) && memcmp(s, prefix, strlen(prefix)) == 0;
}

/* One pass over a text that is expected to be canonical. */
struct scan {
	const char *end;
	struct buf *trimmed; /* nullptr: numbers keep their zeros */
	const char *copied;  /* the text before this is in `trimmed` */
};

/* Keys have no escapes here, because their order is that of their characters. */
static inline const char *skip_canonical_string(const char *s, const char *end, bool is_key)
{
	if (!has_prefix(s, end, "\""))
		return NULL;
	for (s++;; s += 2) {
		while (s < end && is_plain(*s))
			s++;
		if (has_prefix(s, end, "\""))
			return s + 1;
		if (is_key || end - s < 2 || *s != '\\' || s[1] == '/' || s[1] == '\0' || strchr(escape_letters, s[1]) == NULL)
			return NULL;
	}
}

static const char *skip_canonical_number(const char *s, struct scan *scan)
{
	const char *start = s, *kept;
	bool has_point = false;

	for (; s < scan->end && *s >= '-' && *s <= '9'; s++)
		has_point |= *s == '.';
	if (!decimal_is_canonical(start, (size_t)(s - start)))
		return NULL;
	if (scan->trimmed == nullptr || !has_point || s[-1] != '0')
		return s;
	for (kept = s; kept[-1] == '0';)
		kept--;
	kept -= kept[-1] == '.';
	buf_add(scan->trimmed, scan->copied, (size_t)(kept - scan->copied));
	scan->copied = s;
	return s;
}

static const char *skip_canonical_container(const char *s, struct scan *scan, int depth);

static inline const char *skip_canonical(const char *s, struct scan *scan, int depth)
{
	switch (s < scan->end ? *s : '\0') {
	case '"':
		return skip_canonical_string(s, scan->end, false);
	case '{':
	case '[':
		return skip_canonical_container(s, scan, depth);
	case 't':
	case 'n':
		return has_prefix(s, scan->end, "true") || has_prefix(s, scan->end, "null") ? s + 4 : NULL;
	case 'f':
		return has_prefix(s, scan->end, "false") ? s + 5 : NULL;
	default:
		return skip_canonical_number(s, scan);
	}
}

static const char *skip_canonical_container(const char *s, struct scan *scan, int depth)
{
	const char *end = scan->end, close = *s == '{' ? '}' : ']';
	struct json_span last_key = {};

	if (end - s >= 2 && s[1] == close)
		return s + 2;
	for (s++; depth < DEPTH_MAX; s += 2) {
		if (close == '}') {
			const char *colon = skip_canonical_string(s, end, true);

			if (colon == NULL || !has_prefix(colon, end, ": ") ||
			    compare_keys(last_key, (struct json_span){s, (size_t)(colon - s)}) >= 0)
				return NULL;
			last_key = (struct json_span){s, (size_t)(colon - s)};
			s = colon + 2;
		}
		s = skip_canonical(s, scan, depth + 1);
		if (s == NULL || !has_prefix(s, end, ", "))
			return s != NULL && s < end && *s == close ? s + 1 : NULL;
	}
	return NULL;
}

bool json_text_is_canonical(struct json_span text, struct buf *trimmed)
{
	struct scan scan;
	bool is_canonical;

	if (text.len == 0)
		return false;
	scan = (struct scan){.end = text.at + text.len, .trimmed = trimmed, .copied = text.at};
	is_canonical = skip_canonical(text.at, &scan, 0) == scan.end;
	if (scan.copied == text.at)
		return is_canonical;
	if (is_canonical)
		buf_add(trimmed, scan.copied, (size_t)(scan.end - scan.copied));
	else
		buf_clear(trimmed);
	return is_canonical;
}

struct entry {
	struct json_span key, value; /* key: its characters, in the document or in `unescaped` */
	char *unescaped;
};

static int compare_entries(const void *x, const void *y)
{
	const struct entry *a = x, *b = y;
	int order = budget_is_spent() ? 0 : compare_keys(a->key, b->key);

	return order != 0 ? order : (a->value.at > b->value.at) - (a->value.at < b->value.at);
}

static int read_entry(const struct json_member *m, struct entry *ret, struct sqlerr *e)
{
	struct buf text = {};
	int rc;

	assert(m->key.at != NULL);
	*ret = (struct entry){.key = {m->key.at + 1, m->key.len - 2}, .value = m->value};
	if (memchr(m->key.at, '\\', m->key.len) == NULL)
		return ERR_OK;
	rc = json_text_unquote(m->key, &text, e);
	ret->key = (struct json_span){text.data, text.len};
	ret->unescaped = text.data;
	return rc;
}

static int put_object(struct json_span object, bool trims_zeros, struct buf *out, struct sqlerr *e)
{
	struct json_member m = {0};
	struct entry *entries = NULL;
	size_t count = 0, i, start = out->len;
	int rc = ERR_OK;

	while (rc == ERR_OK && json_text_next(object, &m)) {
		entries = mem_grow(entries, count, sizeof(*entries));
		rc = read_entry(&m, &entries[count++], e);
	}
	if (count > 1)
		qsort(entries, count, sizeof(*entries), compare_entries);
	buf_add(out, "{", 1);
	for (i = 0; i < count; i++) {
		bool is_last =
		        i + 1 == count || compare_keys(entries[i].key, entries[i + 1].key) != 0; /* of its key: it wins */

		if (rc == ERR_OK && is_last && !budget_is_spent()) {
			buf_add(out, ", ", out->len > start + 1 ? 2 : 0);
			json_text_quote(entries[i].key.at, entries[i].key.len, out);
			buf_add(out, ": ", 2);
			rc = json_text_canonical(entries[i].value, trims_zeros, out, e);
		}
		mem_free(entries[i].unescaped);
	}
	buf_add(out, "}", 1);
	mem_free(entries);
	return rc;
}

static int put_scalar(struct json_span value, bool trims_zeros, struct buf *out, struct sqlerr *e)
{
	struct buf text = {0};
	size_t start = out->len;
	int rc = ERR_OK;

	if (value.at[0] == '"') {
		rc = json_text_unquote(value, &text, e);
		json_text_quote(text.data, text.len, out);
	} else {
		buf_add(&text, value.at, value.len);
		rc = decimal_parse(text.data, out, e);
		while (rc == ERR_OK && trims_zeros && strchr(out->data + start, '.') != NULL &&
		       strchr("0.", out->data[out->len - 1]) != NULL)
			out->data[--out->len] = '\0';
	}
	buf_done(&text);
	return rc;
}

int json_text_canonical(struct json_span value, bool trims_zeros, struct buf *out, struct sqlerr *e)
{
	struct buf trimmed = {};
	bool is_canonical = json_text_is_canonical(value, trims_zeros ? &trimmed : nullptr);
	struct json_member m = {0};
	size_t start = out->len;
	int rc = ERR_OK;

	if (is_canonical && trimmed.len > 0)
		buf_add(out, trimmed.data, trimmed.len);
	else if (is_canonical)
		buf_add(out, value.at, value.len);
	buf_done(&trimmed);
	if (is_canonical)
		return ERR_OK;
	if (value.at[0] == '{')
		return put_object(value, trims_zeros, out, e);
	if (value.at[0] != '[')
		return put_scalar(value, trims_zeros, out, e);
	buf_puts(out, "[");
	while (rc == ERR_OK && json_text_next(value, &m)) {
		buf_puts(out, out->len > start + 1 ? ", " : "");
		rc = json_text_canonical(m.value, trims_zeros, out, e);
	}
	buf_puts(out, "]");
	return rc;
}
