#include "drivers/mysql/invoker.h"

#include "core/base/str.h"

#include <ctype.h>
#include <endian.h>
#include <stdint.h>
#include <string.h>

/* Offsets in a query event. */
#define SIZE_AT          9
#define DATABASE_LEN_AT  27
#define VARIABLES_LEN_AT 30
#define VARIABLES_AT     32
#define CHECKSUM_SIZE    4
#define NO_ESCAPES_BIT   20 /* of sql_mode */

enum variable { VAR_SQL_MODE = 1, VAR_TIME_ZONE = 5, VAR_CATALOG = 6, VAR_INVOKER = 11, VAR_COLLATIONS_MARIADB = 131 };

struct statement {
	const char *token, *at, *end; /* the current token ends at `at` */
	const char *copied;           /* the text before this is in `out` */
	struct buf invoker, out;
	bool is_mariadb, has_escapes;
};

static void add_quoted(struct buf *b, const unsigned char *counted)
{
	buf_puts(b, "`");
	for (size_t i = 1; i <= counted[0]; i++)
		buf_printf(b, counted[i] == '`' ? "`%c" : "%c", counted[i]);
	buf_puts(b, "`");
}

/* Only the status variables that the servers write before the invoker are known. A role has no host. */
static void read_invoker(struct statement *s, const unsigned char *v, size_t size)
{
	static const unsigned char sizes[VAR_INVOKER] = {4, 8, 0, 4, 6, 1, 1, 2, 2, 8, 4};
	size_t at = 0, host;

	while (at + 3 < size && v[at] != VAR_INVOKER) {
		unsigned code = v[at++];

		if (code == VAR_SQL_MODE)
			s->has_escapes = (v[at + NO_ESCAPES_BIT / 8] >> NO_ESCAPES_BIT % 8 & 1) == 0;
		if (code == VAR_COLLATIONS_MARIADB)
			at += 1 + (size_t)v[at] * 4;
		else if (code < VAR_INVOKER)
			at += (size_t)sizes[code] + (code == VAR_TIME_ZONE || code == VAR_CATALOG ? v[at] : 0);
		else
			return;
	}
	if (at + 3 >= size || (host = at + 2 + v[at + 1]) >= size || host + v[host] >= size)
		return;
	add_quoted(&s->invoker, v + at + 1);
	if (v[host] > 0) {
		buf_puts(&s->invoker, "@");
		add_quoted(&s->invoker, v + host);
	}
}

static bool skip(struct statement *s, const char *text)
{
	size_t len = strlen(text);

	if ((size_t)(s->end - s->at) < len || memcmp(s->at, text, len) != 0)
		return false;
	s->at += len;
	return true;
}

static void skip_past(struct statement *s, const char *text)
{
	while (s->at < s->end && !skip(s, text))
		s->at++;
}

/* The server logs a version comment that it did not execute as a plain one. */
static void skip_blanks(struct statement *s)
{
	while (s->at < s->end) {
		if (skip(s, "/*!") || (s->is_mariadb && skip(s, "/*M!"))) {
			while (s->at < s->end && isdigit((unsigned char)*s->at))
				s->at++;
		} else if (skip(s, "/*")) {
			skip_past(s, "*/");
		} else if (skip(s, "#") || (s->end - s->at > 2 && (unsigned char)s->at[2] <= ' ' && skip(s, "--"))) {
			skip_past(s, "\n");
		} else if (isspace((unsigned char)*s->at)) {
			s->at++;
		} else if (!skip(s, "*/")) {
			return;
		}
	}
}

static bool is_in_word(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '$' || c == '.' || c == '@' || (unsigned char)c >= 0x80;
}

static bool next_token(struct statement *s)
{
	char first;

	skip_blanks(s);
	s->token = s->at;
	if (s->at == s->end)
		return false;
	first = *s->at++;
	if (first == '\'' || first == '"' || first == '`') {
		while (s->at < s->end && *s->at++ != first)
			if (s->at[-1] == '\\' && first != '`' && s->has_escapes && s->at < s->end)
				s->at++;
	}
	while (is_in_word(first) && s->at < s->end && is_in_word(*s->at))
		s->at++;
	return true;
}

static bool is(const struct statement *s, const char *word)
{
	return (size_t)(s->at - s->token) == strlen(word) && strncasecmp(s->token, word, strlen(word)) == 0;
}

static bool take(struct statement *s, const char *word)
{
	return is(s, word) && next_token(s);
}

static void copy_until(struct statement *s, const char *end)
{
	buf_add(&s->out, s->copied, (size_t)(end - s->copied));
	s->copied = end;
}

/* Replaces the text from the current token's start to `end` with a clause that names the invoker. */
static void put_invoker(struct statement *s, const char *end, const char *clause)
{
	if (s->invoker.len == 0)
		return;
	copy_until(s, s->token);
	buf_printf(&s->out, " %s%s ", clause, s->invoker.data);
	s->copied = end;
}

static void resolve_token(struct statement *s)
{
	struct statement ahead = *s;

	if (!is(s, "CURRENT_USER") && !(s->is_mariadb && is(s, "CURRENT_ROLE")))
		return;
	if (next_token(&ahead) && take(&ahead, "("))
		s->at = ahead.at;
	put_invoker(s, s->at, "");
}

/* Whoever creates a role in MariaDB becomes its administrator, unless the statement names one. */
static void resolve_accounts(struct statement *s, bool is_new_role)
{
	bool needs_admin = is_new_role;

	while (next_token(s) && !is(s, ";")) {
		needs_admin = needs_admin && !is(s, "WITH");
		resolve_token(s);
	}
	if (needs_admin)
		put_invoker(s, s->token, "\nWITH ADMIN ");
	if (is_new_role) {
		copy_until(s, s->token);
		buf_puts(&s->out, "\n; " INVOKER_ADMINISTER_ROLES "; FLUSH PRIVILEGES");
	}
}

/* Views and stored programs are logged with their definer, and CURRENT_USER in a body must stay. */
static void resolve(struct statement *s)
{
	bool is_alter, is_create;

	while (!is(s, "ALTER") && !is(s, "CREATE") && !is(s, "DROP") && !is(s, "RENAME") && !is(s, "GRANT") &&
	       !is(s, "REVOKE") && !is(s, "DEFAULT"))
		if (!next_token(s))
			return;
	if (is(s, "GRANT") || is(s, "REVOKE")) {
		resolve_accounts(s, false);
		return;
	}
	is_alter = is(s, "ALTER");
	is_create = is(s, "CREATE");
	if (next_token(s) && take(s, "OR"))
		take(s, "REPLACE");
	if (is(s, "USER") || is(s, "ROLE"))
		resolve_accounts(s, s->is_mariadb && is_create && is(s, "ROLE"));
	else if (is_alter && is(s, "EVENT"))
		put_invoker(s, s->token, "DEFINER=");
	else if (take(s, "DEFINER") && take(s, "="))
		resolve_token(s);
}

/* CRC-32, in the log's byte order. */
static uint32_t checksum(const void *data, size_t size)
{
	uint32_t crc = UINT32_MAX;

	for (size_t i = 0; i < size; i++) {
		crc ^= ((const unsigned char *)data)[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1) * 0xEDB88320U;
	}
	return htole32(~crc);
}

static void rewrite(struct statement *s, const unsigned char *event, size_t size, size_t text_at)
{
	uint32_t crc = checksum(event, size - CHECKSUM_SIZE), new_size;
	size_t trailer = memcmp(&crc, event + size - CHECKSUM_SIZE, CHECKSUM_SIZE) == 0 ? CHECKSUM_SIZE : 0;

	s->copied = (const char *)event;
	s->token = s->at = s->copied + text_at;
	s->end = s->copied + size - trailer;
	resolve(s);
	copy_until(s, s->end);
	new_size = htole32((uint32_t)(s->out.len + trailer));
	memcpy(s->out.data + SIZE_AT, &new_size, sizeof new_size);
	crc = checksum(s->out.data, s->out.len);
	buf_add(&s->out, &crc, trailer);
}

void invoker_write_query(const unsigned char *event, size_t size, bool is_mariadb, FILE *out)
{
	struct statement s = {.is_mariadb = is_mariadb};
	size_t variables_len = 0, text_at = size;

	if (size > VARIABLES_AT) {
		variables_len = event[VARIABLES_LEN_AT] + ((size_t)event[VARIABLES_LEN_AT + 1] << 8);
		text_at = VARIABLES_AT + variables_len + event[DATABASE_LEN_AT] + 1;
	}
	if (text_at + CHECKSUM_SIZE >= size) {
		fwrite(event, 1, size, out);
		return;
	}
	read_invoker(&s, event + VARIABLES_AT, variables_len);
	rewrite(&s, event, size, text_at);
	fwrite(s.out.data, 1, s.out.len, out);
	buf_done(&s.out);
	buf_done(&s.invoker);
}
