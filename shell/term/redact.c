#include "shell/term/redact.h"

#include "core/config/secret.h"

#include <ctype.h>
#include <string.h>

#define HIDDEN "[hidden]"

static bool is_name(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* Does a value that must not be seen follow in line, as in: password=, "secret": and PASSWORD '? *ret is where it begins. */
static bool find_value(const char *line, size_t len, bool is_config, size_t *ret)
{
	bool (*is_secret)(const char *name, size_t len) = is_config ? secret_is_setting : secret_is_name;
	size_t i, n, end;

	for (i = 0; i < len; i += n + 1) {
		for (n = 0; i + n < len && is_name(line[i + n]);)
			n++;
		for (end = i + n; end < len && (line[end] == ' ' || line[end] == '\t');)
			end++;
		if (end == len || strchr("=:'\"", line[end]) == NULL || !is_secret(line + i, n))
			continue;
		*ret = end + 1;
		return true;
	}
	return false;
}

/* Append line[len] without the passwords of scheme://user:password@host. */
static void add_without_urls(struct buf *b, const char *line, size_t len)
{
	const char *end = line + len, *p, *colon;

	while ((p = memmem(line, (size_t)(end - line), "://", 3)) != NULL) {
		for (p += 3, colon = NULL; p < end && *p != '@' && *p != '/' && !isspace((unsigned char)*p); p++)
			if (*p == ':' && colon == NULL)
				colon = p;
		if (p < end && *p == '@' && colon != NULL) {
			buf_add(b, line, (size_t)(colon + 1 - line));
			buf_puts(b, HIDDEN);
		} else {
			buf_add(b, line, (size_t)(p - line));
		}
		line = p;
	}
	buf_add(b, line, (size_t)(end - line));
}

/* Where a database server's log line starts to quote SQL, which can hold a password in any notation. len: it does not. */
static size_t find_statement(const char *line, size_t len)
{
	static const char *const marks[] = {"Query: ", " near '", "STATEMENT:  ", "QUERY:  ", "LOG:  statement: "};
	size_t at = len;

	for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
		const char *p = memmem(line, at, marks[i], strlen(marks[i]));

		if (p != NULL)
			at = (size_t)(p - line) + strlen(marks[i]);
	}
	return at;
}

/* PostgreSQL indents the further lines of an entry. MariaDB and MySQL do not, but their entries begin with the year. */
static bool is_continuation(const char *entry, const char *line, size_t len)
{
	return len == 0 || isspace((unsigned char)line[0]) ||
	       (isdigit((unsigned char)entry[0]) && (len < 5 || !isdigit((unsigned char)line[0]) || line[4] != '-'));
}

void redact_add(struct buf *b, const char *text, size_t len, bool is_config)
{
	const char *end = text + len, *next, *stop, *quoting = NULL;
	size_t n, indent, value, statement, hidden_indent = 0;
	bool is_below = false;

	for (; text < end; text = next) {
		stop = memchr(text, '\n', (size_t)(end - text));
		n = (size_t)((stop != NULL ? stop : end) - text);
		next = stop != NULL ? stop + 1 : end;
		for (indent = 0; indent < n && text[indent] == ' ';)
			indent++;
		if (is_below && (indent == n || indent > hidden_indent))
			continue;
		if (quoting != NULL && is_continuation(quoting, text, n))
			continue;
		value = statement = is_config || indent > 0 ? n : find_statement(text, n);
		quoting = statement < n ? text : NULL;
		is_below = find_value(text, statement, is_config, &value) && is_config;
		hidden_indent = indent;
		add_without_urls(b, text, value);
		buf_puts(b, value < n ? HIDDEN "\n" : "\n");
	}
}
