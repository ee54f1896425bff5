#include "store/db/writer_merge.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const char *skip_space(const char *p)
{
	return p + strspn(p, " \t\r\n");
}

static bool is_name_char(char c)
{
	return isalnum((unsigned char)c) || c == '_' || (unsigned char)c >= 0x80;
}

/* Behind the word, or NULL when another stands there. */
static const char *skip_word(const char *p, const char *word)
{
	size_t len = strlen(word);

	p = skip_space(p);
	return strncasecmp(p, word, len) == 0 && !is_name_char(p[len]) ? p + len : NULL;
}

/* "name", 'name', `name`, [name]; behind it, or NULL when it does not end. */
static const char *skip_quoted(const char *p)
{
	char end = *p == '[' ? ']' : *p;

	for (p++; *p != '\0'; p++) {
		if (*p != end)
			continue;
		if (end == ']' || p[1] != end)
			return p + 1;
		p++;
	}
	return NULL;
}

/* Behind [schema.]table and the list of columns stands VALUES; whatever else there is, is none of ours. */
static const char *find_values(const char *p)
{
	while (p != NULL && *(p = skip_space(p)) != '\0') {
		if (strchr("\"'`[", *p) != NULL) {
			p = skip_quoted(p);
		} else if (strchr("().,", *p) != NULL) {
			p++;
		} else if (is_name_char(*p)) {
			const char *behind = skip_word(p, "VALUES");

			if (behind != NULL)
				return behind;
			if (skip_word(p, "SELECT") != NULL || skip_word(p, "DEFAULT") != NULL || skip_word(p, "AS") != NULL)
				return NULL;
			while (is_name_char(*p))
				p++;
		} else {
			return NULL;
		}
	}
	return NULL;
}

/* (?, ?) or (?1, ?2): each parameter once and in order. */
static const char *read_row(const char *p, size_t *ret_count)
{
	size_t n = 0;
	char *end;

	do {
		p = skip_space(p + 1);
		n++;
		if (*p++ != '?')
			return NULL;
		if (isdigit((unsigned char)*p)) {
			if (strtoul(p, &end, 10) != n)
				return NULL;
			p = end;
		}
		p = skip_space(p);
	} while (*p == ',');
	*ret_count = n;
	return *p == ')' ? p + 1 : NULL;
}

bool merge_find(const char *sql, struct merge *ret)
{
	const char *p = skip_word(sql, "INSERT"), *row;

	p = p != NULL ? skip_word(p, "INTO") : NULL;
	row = p != NULL ? find_values(p) : NULL;
	row = row != NULL ? skip_space(row) : NULL;
	if (row == NULL || *row != '(' || (p = read_row(row, &ret->param_count)) == NULL)
		return false;
	ret->row_at = (size_t)(row - sql);
	ret->row_end = (size_t)(p - sql);
	p = skip_space(p);
	return *p == '\0' || (skip_word(p, "ON") != NULL && strpbrk(p, "?:@$;") == NULL);
}

void merge_put(struct buf *b, const char *sql, const struct merge *m, size_t row_count)
{
	size_t i, k;

	buf_add(b, sql, m->row_at);
	for (i = 0; i < row_count; i++) {
		buf_puts(b, i > 0 ? ",(?" : "(?");
		for (k = 1; k < m->param_count; k++)
			buf_puts(b, ",?");
		buf_puts(b, ")");
	}
	buf_puts(b, sql + m->row_end);
}
