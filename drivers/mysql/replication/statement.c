#include "drivers/mysql/replication/statement.h"

#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/server/connect.h"

#include <ctype.h>

#define NO_ESCAPES_BIT 20 /* of sql_mode */
#define ERROR_CODE_AT  (HEADER_SIZE + 9)

enum variable {
	VAR_FLAGS,
	VAR_SQL_MODE,
	VAR_AUTO_INCREMENT = 3,
	VAR_CHARSET,
	VAR_TIME_ZONE,
	VAR_CATALOG,
	VAR_TIME_NAMES,
	VAR_DATABASE_CHARSET,
	VAR_MICROSECONDS_MARIADB = 128,
	VAR_COLLATIONS_MARIADB = 131
};

/* v is at the code, and at least one byte follows. 0: the variable is not known. MariaDB's XID must stay so. */
static size_t variable_size(const unsigned char *v)
{
	switch (v[0]) {
	case VAR_TIME_NAMES:
	case VAR_DATABASE_CHARSET:
		return 2;
	case VAR_MICROSECONDS_MARIADB:
		return 3;
	case VAR_FLAGS:
	case VAR_AUTO_INCREMENT:
		return 4;
	case VAR_CHARSET:
		return 6;
	case VAR_SQL_MODE:
		return 8;
	case VAR_TIME_ZONE:
	case VAR_CATALOG:
		return 1 + (size_t)v[1];
	case VAR_COLLATIONS_MARIADB:
		return 1 + 4 * (size_t)v[1];
	default:
		return 0;
	}
}

/* Reads the status variables up to the first unknown one. */
static void read_variables(struct statement *s, const unsigned char *v, size_t size)
{
	size_t at = 0;

	for (size_t len; at + 1 < size && (len = variable_size(v + at)) > 0 && at + len < size; at += 1 + len) {
		const unsigned char *value = v + at + 1;

		if (v[at] == VAR_SQL_MODE)
			s->has_escapes = (value[NO_ESCAPES_BIT / 8] >> NO_ESCAPES_BIT % 8 & 1) == 0;
		if (v[at] == VAR_CHARSET)
			s->collation = value[0] + ((unsigned)value[1] << 8);
	}
	s->lacks_xid = s->is_mariadb && at == size;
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
	return isalnum((unsigned char)c) || c == '_' || c == '$' || c == '@' || (unsigned char)c >= 0x80;
}

bool statement_next(struct statement *s)
{
	char first;

	skip_blanks(s);
	s->token = s->at;
	if (s->at == s->end)
		return false;
	first = *s->at++;
	if (first == '\'' || first == '"' || first == '`') {
		while (s->at < s->end && (*s->at++ != first || skip(s, (char[]){first, '\0'})))
			if (s->at[-1] == '\\' && first != '`' && s->has_escapes && s->at < s->end)
				s->at++;
	}
	while (is_in_word(first) && s->at < s->end && is_in_word(*s->at))
		s->at++;
	return true;
}

bool statement_is(const struct statement *s, const char *word)
{
	return (size_t)(s->at - s->token) == strlen(word) && strncasecmp(s->token, word, strlen(word)) == 0;
}

bool statement_take(struct statement *s, const char *word)
{
	if (!statement_is(s, word))
		return false;
	statement_next(s);
	return true;
}

/* The first byte tells how many follow with the length, highest first. UNCOMPRESS wants four, lowest first. */
static int uncompress_text(MYSQL *conn, const unsigned char *data, size_t size, struct buf *ret, struct err *e)
{
	size_t count = size > 8 ? data[0] & 7U : 0;
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "SELECT UNCOMPRESS(x'");
	for (size_t i = 0; i < 4; i++)
		buf_printf(&sql, "%02x", i < count ? data[count - i] : 0);
	for (size_t i = 1 + count; i < size; i++)
		buf_printf(&sql, "%02x", data[i]);
	buf_puts(&sql, "')");
	return my_text(conn, sql.data, BACKUP_SQL_MS, ret, e);
}

int statement_read(MYSQL *conn, const struct binlog_file *f, size_t at, struct statement *ret, struct err *e)
{
	const unsigned char *event = f->data + at;
	size_t size = binlog_event_size(f->data, f->size, at) - binlog_trailer_size(f);
	struct binlog_statement logged = {0};

	*ret = (struct statement){.collation = STATEMENT_UTF8, .is_mariadb = binlog_is_mariadb(f)};
	if (size < HEADER_SIZE || !binlog_parse_query(event, size, &logged) || logged.text[-1] != '\0')
		return err_set(e, ERR_PROTOCOL, "the log has a damaged statement");
	buf_puts(&ret->text, "");
	if (event[4] == EVENT_QUERY_COMPRESSED_MARIADB)
		TRY(uncompress_text(conn, logged.text, logged.text_len, &ret->text, e));
	else
		buf_add(&ret->text, logged.text, logged.text_len);
	read_variables(ret, logged.variables, logged.variables_len);
	ret->database = logged.database;
	ret->has_failed = little(event + ERROR_CODE_AT, 2) != 0;
	ret->token = ret->at = ret->text.data;
	ret->end = ret->text.data + ret->text.len;
	return ERR_OK;
}
