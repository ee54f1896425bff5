#include "store/frontend/text/copy_text.h"

#include "store/frontend/pg/types.h"

#include <string.h>

/* --- in --- */

size_t copy_scan_line(struct copy_scan *scan, const struct copy_format *f, const char *data, size_t len)
{
	for (; scan->at < len; scan->at++) {
		char c = data[scan->at];

		if (scan->is_escaped) {
			scan->is_escaped = false;
		} else if (c == '\n' && !scan->is_quoted) {
			return scan->at + 1;
		} else if (c == '\r' && !scan->is_quoted) {
			if (scan->at + 1 == len)
				return 0; /* a newline may follow */
			return scan->at + (data[scan->at + 1] == '\n' ? 2 : 1);
		} else if (!f->is_csv) {
			scan->is_escaped = c == '\\'; /* a backslash before the line's end takes it into the field */
		} else if (scan->is_quoted && c == f->escape && f->escape != f->quote) {
			scan->is_escaped = true;
		} else if (c == f->quote) { /* doubled, it closes and opens again */
			scan->is_quoted = !scan->is_quoted;
		}
	}
	return 0;
}

bool copy_is_end(const char *line, size_t len)
{
	return len == 2 && memcmp(line, "\\.", 2) == 0;
}

static int octal_value(char c)
{
	return c >= '0' && c <= '7' ? c - '0' : -1;
}

/* Up to max digits behind *in, as one byte. */
static char read_digits(const char **in, const char *end, int base, int max, int (*value)(char c))
{
	int byte = 0, digits;

	for (digits = 0; digits < max && *in < end && value(**in) >= 0; digits++)
		byte = byte * base + value(*(*in)++);
	return (char)byte;
}

/* What stands behind a backslash; *in moves behind it. */
static char unescape(const char **in, const char *end)
{
	static const char from[] = "bfnrtv", to[] = "\b\f\n\r\t\v";
	char c = **in;
	const char *p;

	if (octal_value(c) >= 0)
		return read_digits(in, end, 8, 3, octal_value);
	(*in)++;
	if (c == 'x' && *in < end && type_hex_value(**in) >= 0)
		return read_digits(in, end, 16, 2, type_hex_value);
	p = c != '\0' ? strchr(from, c) : NULL;
	return p != NULL ? to[p - from] : c;
}

/* One field from *in; what it means is never longer than how it is written, so it stays in its place. False: it contains
 * the end marker. */
static bool take_text(const struct copy_format *f, const char **in, const char *end, struct copy_field *ret)
{
	char *out = ret->data;

	while (*in < end && **in != f->delimiter) {
		if (**in != '\\')
			*out++ = *(*in)++;
		else if (++*in < end && **in == '.')
			return false;
		else if (*in < end)
			*out++ = unescape(in, end);
	}
	ret->len = (size_t)(out - ret->data);
	return true;
}

/* False: it is quoted and does not end. */
static bool take_csv(const struct copy_format *f, const char **in, const char *end, struct copy_field *ret)
{
	char *out = ret->data;
	bool is_open = false;

	for (; *in < end && (is_open || **in != f->delimiter); (*in)++) {
		bool has_next = *in + 1 < end;

		if (is_open && **in == f->escape && has_next && ((*in)[1] == f->quote || (*in)[1] == f->escape)) {
			*out++ = *++(*in);
		} else if (**in == f->quote) {
			is_open = !is_open;
			ret->is_quoted = true;
		} else {
			*out++ = **in;
		}
	}
	ret->len = (size_t)(out - ret->data);
	return !is_open;
}

/* The NULL string is compared with what was written, before any escape is read. */
static bool is_null_text(const struct copy_format *f, const char *in, const char *end)
{
	size_t len = strlen(f->null);

	return (size_t)(end - in) >= len && memcmp(in, f->null, len) == 0 && (in + len == end || in[len] == f->delimiter);
}

size_t copy_split(const struct copy_format *f, char *line, size_t len, struct copy_field *fields, size_t max, struct sqlerr *e)
{
	const char *in = line, *end = line + len;
	struct copy_field field;
	size_t n = 0;

	for (;; in++) {
		bool is_null = is_null_text(f, in, end);

		memset(&field, 0, sizeof(field));
		field.data = line + (in - line);
		if (!(f->is_csv ? take_csv(f, &in, end, &field) : take_text(f, &in, end, &field))) {
			sqlerr_set(e, "22P04",
			           f->is_csv ? "unterminated CSV quoted field" : "end-of-copy marker is not alone on its line");
			return 0;
		}
		field.is_null = is_null && !field.is_quoted;
		if (n < max)
			fields[n] = field;
		n++;
		if (in == end)
			return n;
	}
}

/* --- out --- */

static void put_text(struct buf *out, const struct copy_format *f, const char *data, size_t len)
{
	static const char letters[256] = {['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r',
	                                  ['\t'] = 't', ['\v'] = 'v', ['\\'] = '\\'};
	char delimiter = f->delimiter;
	size_t start = 0;

	for (size_t i = 0; i < len; i++) {
		char letter = letters[(unsigned char)data[i]];

		if (letter == '\0' && data[i] != delimiter)
			continue;
		buf_add(out, data + start, i - start);
		buf_add(out, (char[]){'\\', letter != '\0' ? letter : delimiter}, 2);
		start = i + 1;
	}
	buf_add(out, data + start, len - start);
}

static bool needs_quotes(const struct copy_format *f, const char *data, size_t len, bool is_only)
{
	size_t i;

	if ((len == strlen(f->null) && memcmp(data, f->null, len) == 0) || (is_only && copy_is_end(data, len)))
		return true;
	for (i = 0; i < len; i++)
		if (data[i] == f->delimiter || data[i] == f->quote || data[i] == '\n' || data[i] == '\r')
			return true;
	return false;
}

static void put_quoted(struct buf *out, const struct copy_format *f, const char *data, size_t len)
{
	size_t start = 0;

	buf_add(out, &f->quote, 1);
	for (size_t i = 0; i < len; i++) {
		if (data[i] != f->quote && data[i] != f->escape)
			continue;
		buf_add(out, data + start, i - start);
		buf_add(out, &f->escape, 1);
		start = i;
	}
	buf_add(out, data + start, len - start);
	buf_add(out, &f->quote, 1);
}

void copy_put_field(struct buf *out, const struct copy_format *f, const char *data, size_t len, bool is_forced, bool is_only)
{
	if (data == NULL)
		buf_puts(out, f->null);
	else if (!f->is_csv)
		put_text(out, f, data, len);
	else if (is_forced || needs_quotes(f, data, len, is_only))
		put_quoted(out, f, data, len);
	else
		buf_add(out, data, len);
}
