#include "store/frontend/text/copy_spec.h"

#include "core/base/try.h"
#include "core/sql/token.h"
#include "store/frontend/text/words.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool copy_names_have(const struct copy_names *n, const char *name)
{
	size_t at;

	for (at = 0; at < n->names.len; at += strlen(n->names.data + at) + 1)
		if (strcasecmp(n->names.data + at, name) == 0)
			return true;
	return n->is_all;
}

void copy_spec_done(struct copy_spec *spec)
{
	free(spec->table);
	free(spec->columns);
	buf_done(&spec->force_quote.names);
	buf_done(&spec->force_not_null.names);
	buf_done(&spec->force_null.names);
	memset(spec, 0, sizeof(*spec));
}

static char *copy_text(const char *from, const char *to)
{
	char *text = mem_alloc((size_t)(to - from) + 1);

	memcpy(text, from, (size_t)(to - from));
	return text;
}

static int syntax_error(const struct words *w, struct sqlerr *e)
{
	if (w->t.kind == TOKEN_END)
		return sqlerr_set(e, "42601", "syntax error at end of input in COPY");
	return sqlerr_set(e, "42601", "syntax error in COPY at or near \"%.*s\"", (int)(w->t.len < 40 ? w->t.len : 40),
	                  w->t.at);
}

/* --- what is copied --- */

/* Behind the ')' that closes the '(' at w; *ret is that ')'. */
static bool skip_parentheses(struct words *w, const char **ret)
{
	*ret = words_skip(w).at;
	return *ret < w->end;
}

static int read_source(struct words *w, struct copy_spec *spec, struct sqlerr *e)
{
	const char *start, *stop;

	if (token_is_symbol(&w->t, '(')) {
		spec->query = w->t.at + 1;
		if (!skip_parentheses(w, &stop))
			return syntax_error(w, e);
		spec->query_len = (size_t)(stop - spec->query);
		return ERR_OK;
	}
	start = w->t.at;
	if (w->t.kind != TOKEN_WORD && w->t.kind != TOKEN_QUOTED)
		return syntax_error(w, e);
	stop = w->t.at + w->t.len;
	words_next(w);
	if (token_is_symbol(&w->t, '.')) {
		words_next(w);
		if (strncasecmp(start, "public", 6) == 0 || strncasecmp(start, "\"public\"", 8) == 0)
			start = w->t.at; /* the only schema there is */
		stop = w->t.at + w->t.len;
		words_next(w);
	}
	spec->table = copy_text(start, stop);
	if (!token_is_symbol(&w->t, '('))
		return ERR_OK;
	start = w->t.at + 1;
	if (!skip_parentheses(w, &stop))
		return syntax_error(w, e);
	spec->columns = copy_text(start, stop);
	return ERR_OK;
}

static int read_direction(struct words *w, struct copy_spec *spec, struct sqlerr *e)
{
	spec->is_from = words_eat(w, "FROM");
	if (!spec->is_from && !words_eat(w, "TO"))
		return syntax_error(w, e);
	if (w->t.kind == TOKEN_STRING || token_is_word(&w->t, "PROGRAM")) {
		sqlerr_set(e, "0A000", "COPY to or from a server-side file or program is not supported");
		sqlerr_hint(e, "Use STDIN or STDOUT, or psql's \\copy for a client-side file.");
		return ERR_SQL;
	}
	if (!words_eat(w, spec->is_from ? "STDIN" : "STDOUT") && !words_eat(w, spec->is_from ? "STDOUT" : "STDIN"))
		return syntax_error(w, e);
	if (spec->is_from && spec->table == NULL)
		return sqlerr_set(e, "42601", "COPY (query) requires TO STDOUT");
	return ERR_OK;
}

/* --- options --- */

enum option {
	OPTION_FORMAT,
	OPTION_DELIMITER,
	OPTION_NULL,
	OPTION_HEADER,
	OPTION_QUOTE,
	OPTION_ESCAPE,
	OPTION_FORCE_QUOTE,
	OPTION_FORCE_NOT_NULL,
	OPTION_FORCE_NULL,
	OPTION_ENCODING,
	OPTION_FREEZE,
	OPTION_COUNT
};

static const char *const option_names[OPTION_COUNT] = {"FORMAT",     "DELIMITER", "NULL",        "HEADER",
                                                       "QUOTE",      "ESCAPE",    "FORCE_QUOTE", "FORCE_NOT_NULL",
                                                       "FORCE_NULL", "ENCODING",  "FREEZE"};

/* The value of an option: a string or a word; "" when none stands there. */
static void read_value(struct words *w, char *dst, size_t cap)
{
	dst[0] = '\0';
	if (w->t.kind != TOKEN_STRING && w->t.kind != TOKEN_WORD && w->t.kind != TOKEN_QUOTED && w->t.kind != TOKEN_NUMBER)
		return;
	if (!token_value(&w->t, dst, cap))
		str_copy(dst, cap, "(too long)\n"); /* valid for no option */
	words_next(w);
}

static int set_char(char *dst, const char *value, const char *what, struct sqlerr *e)
{
	if (strlen(value) != 1 || value[0] == '\n' || value[0] == '\r')
		return sqlerr_set(e, "0A000", "COPY %s must be a single one-byte character", what);
	*dst = value[0];
	return ERR_OK;
}

static int note_option(struct copy_spec *spec, enum option option, struct sqlerr *e)
{
	if ((spec->given & 1U << option) != 0)
		return sqlerr_set(e, "42601", "conflicting or redundant options: %s", option_names[option]);
	spec->given |= 1U << option;
	return ERR_OK;
}

static bool is_given(const struct copy_spec *spec, enum option option)
{
	return (spec->given & 1U << option) != 0;
}

static int set_format(struct copy_format *f, const char *value, struct sqlerr *e)
{
	f->is_csv = strcasecmp(value, "csv") == 0;
	f->is_binary = strcasecmp(value, "binary") == 0;
	if (!f->is_csv && !f->is_binary && strcasecmp(value, "text") != 0)
		return sqlerr_set(e, "22023", "COPY format \"%.32s\" not recognized", value);
	return ERR_OK;
}

static int set_header(struct copy_format *f, const char *value, struct sqlerr *e)
{
	static const char *const values[] = {"false", "off", "0", "", "true", "on", "1", "match"};

	for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
		if (strcasecmp(value, values[i]) != 0)
			continue;
		f->has_header = i >= 3;
		f->checks_header = strcasecmp(value, "match") == 0;
		return ERR_OK;
	}
	return sqlerr_set(e, "42601", "header requires a Boolean value or \"match\"");
}

static int set_option(struct copy_spec *spec, enum option option, const char *value, struct sqlerr *e)
{
	if (note_option(spec, option, e) != ERR_OK)
		return ERR_SQL;
	switch (option) {
	case OPTION_FORMAT:
		return set_format(&spec->format, value, e);
	case OPTION_DELIMITER:
		return set_char(&spec->format.delimiter, value, "delimiter", e);
	case OPTION_QUOTE:
		return set_char(&spec->format.quote, value, "quote", e);
	case OPTION_ESCAPE:
		return set_char(&spec->format.escape, value, "escape", e);
	case OPTION_NULL:
		if (strpbrk(value, "\r\n") != NULL || !str_copy(spec->format.null, sizeof(spec->format.null), value))
			return sqlerr_set(e, "0A000",
			                  "COPY null representation is too long or contains a newline or carriage return");
		return ERR_OK;
	case OPTION_HEADER:
		return set_header(&spec->format, value, e);
	case OPTION_ENCODING:
		if (strcasecmp(value, "UTF8") != 0 && strcasecmp(value, "UTF-8") != 0)
			return sqlerr_set(e, "22023", "argument to option \"encoding\" must be UTF8, not \"%.32s\"", value);
		return ERR_OK;
	default:
		return ERR_OK; /* FREEZE: there is nothing to freeze */
	}
}

static int read_names(struct words *w, bool is_bare, struct copy_names *names, struct sqlerr *e)
{
	char name[128];

	if (token_is_symbol(&w->t, '*')) {
		names->is_all = true;
		words_next(w);
		return ERR_OK;
	}
	if (!is_bare && !token_is_symbol(&w->t, '('))
		return syntax_error(w, e);
	if (!is_bare)
		words_next(w);
	for (;;) {
		if ((w->t.kind != TOKEN_WORD && w->t.kind != TOKEN_QUOTED) || !token_value(&w->t, name, sizeof(name)))
			return syntax_error(w, e);
		buf_add(&names->names, name, strlen(name) + 1);
		words_next(w);
		if (!token_is_symbol(&w->t, ','))
			break;
		words_next(w);
	}
	if (!is_bare && !token_is_symbol(&w->t, ')'))
		return syntax_error(w, e);
	if (!is_bare)
		words_next(w);
	return ERR_OK;
}

static struct copy_names *names_of(struct copy_spec *spec, enum option option)
{
	return option == OPTION_FORCE_QUOTE      ? &spec->force_quote
	       : option == OPTION_FORCE_NOT_NULL ? &spec->force_not_null
	       : option == OPTION_FORCE_NULL     ? &spec->force_null
	                                         : NULL;
}

static enum option find_option(const struct token *t)
{
	enum option option = OPTION_FORMAT;

	while (option < OPTION_COUNT && !token_is_word(t, option_names[option]))
		option++;
	return option;
}

/* (FORMAT csv, HEADER, ...) */
static int read_new_options(struct words *w, struct copy_spec *spec, struct sqlerr *e)
{
	char value[COPY_NULL_SIZE];
	int rc;

	do {
		enum option option;
		struct copy_names *names;

		words_next(w);
		option = find_option(&w->t);
		if (option == OPTION_COUNT)
			return w->t.kind != TOKEN_WORD ? syntax_error(w, e)
			                               : sqlerr_set(e, "42601", "option \"%.*s\" not recognized",
			                                            (int)(w->t.len < 40 ? w->t.len : 40), w->t.at);
		words_next(w);
		names = names_of(spec, option);
		if (names != NULL) {
			rc = note_option(spec, option, e) == ERR_OK ? read_names(w, false, names, e) : ERR_SQL;
		} else {
			read_value(w, value, sizeof(value));
			rc = set_option(spec, option, value, e);
		}
		if (rc != ERR_OK)
			return rc;
	} while (token_is_symbol(&w->t, ','));
	if (!token_is_symbol(&w->t, ')'))
		return syntax_error(w, e);
	words_next(w);
	return ERR_OK;
}

/* FORCE QUOTE a, b | FORCE NOT NULL a, b | FORCE NULL a, b */
static int read_force(struct words *w, struct copy_spec *spec, struct sqlerr *e)
{
	enum option option = words_eat(w, "QUOTE") ? OPTION_FORCE_QUOTE
	                     : words_eat(w, "NOT") ? OPTION_FORCE_NOT_NULL
	                                           : OPTION_FORCE_NULL;

	if (option != OPTION_FORCE_QUOTE && !words_eat(w, "NULL"))
		return syntax_error(w, e);
	return note_option(spec, option, e) == ERR_OK ? read_names(w, true, names_of(spec, option), e) : ERR_SQL;
}

/* CSV HEADER DELIMITER AS ',' ... */
static int read_old_options(struct words *w, struct copy_spec *spec, struct sqlerr *e)
{
	char value[COPY_NULL_SIZE];
	enum option option;
	int rc = ERR_OK;

	while (rc == ERR_OK && w->t.kind != TOKEN_END && !token_is_word(&w->t, "WHERE")) {
		if (token_is_word(&w->t, "CSV") || token_is_word(&w->t, "BINARY")) {
			read_value(w, value, sizeof(value));
			rc = set_option(spec, OPTION_FORMAT, value, e);
		} else if (words_eat(w, "HEADER")) {
			rc = set_option(spec, OPTION_HEADER, "", e);
		} else if (words_eat(w, "FORCE")) {
			rc = read_force(w, spec, e);
		} else if (words_eat(w, "FREEZE")) {
			;
		} else {
			option = token_is_word(&w->t, "DELIMITERS") ? OPTION_DELIMITER : find_option(&w->t);
			if (option == OPTION_COUNT || option == OPTION_FORMAT || names_of(spec, option) != NULL)
				return syntax_error(w, e);
			words_next(w);
			(void)words_eat(w, "AS");
			if (w->t.kind != TOKEN_STRING)
				return syntax_error(w, e);
			read_value(w, value, sizeof(value));
			rc = set_option(spec, option, value, e);
		}
	}
	return rc;
}

/* --- all of it --- */

static int check_options(const struct copy_spec *spec, struct sqlerr *e)
{
	const struct copy_format *f = &spec->format;
	bool forces_null = is_given(spec, OPTION_FORCE_NULL) || is_given(spec, OPTION_FORCE_NOT_NULL);
	bool forces_quote = is_given(spec, OPTION_FORCE_QUOTE);

	if (f->is_binary && (is_given(spec, OPTION_DELIMITER) || is_given(spec, OPTION_NULL) || f->has_header))
		return sqlerr_set(e, "42601", "cannot specify DELIMITER, NULL or HEADER in BINARY mode");
	if (!f->is_csv && (is_given(spec, OPTION_QUOTE) || is_given(spec, OPTION_ESCAPE) || forces_null || forces_quote))
		return sqlerr_set(e, "0A000", "COPY QUOTE, ESCAPE and FORCE... are available only in CSV mode");
	if (spec->is_from && forces_quote)
		return sqlerr_set(e, "0A000", "COPY FORCE_QUOTE is available only with COPY TO");
	if (!spec->is_from && (forces_null || f->checks_header))
		return sqlerr_set(e, "0A000",
		                  "COPY FORCE_NULL, FORCE_NOT_NULL and HEADER MATCH are available only with COPY FROM");
	return ERR_OK;
}

/* What was not said has the format's default; then the parts must fit together. */
static int complete(struct copy_spec *spec, struct sqlerr *e)
{
	struct copy_format *f = &spec->format;

	if (f->delimiter == '\0')
		f->delimiter = f->is_csv ? ',' : '\t';
	if (f->quote == '\0')
		f->quote = '"';
	if (f->escape == '\0')
		f->escape = f->quote;
	if (!is_given(spec, OPTION_NULL))
		str_copy(f->null, sizeof(f->null), f->is_csv ? "" : "\\N");
	if (!f->is_csv && strchr("\\.abcdefghijklmnopqrstuvwxyz0123456789", f->delimiter) != NULL)
		return sqlerr_set(e, "22023", "COPY delimiter cannot be \"%c\"", f->delimiter);
	if (f->is_csv && f->delimiter == f->quote)
		return sqlerr_set(e, "22023", "COPY delimiter and quote must be different");
	if (strchr(f->null, f->delimiter) != NULL)
		return sqlerr_set(e, "22023", "COPY delimiter must not appear in the NULL specification");
	if (f->is_csv && strchr(f->null, f->quote) != NULL)
		return sqlerr_set(e, "22023", "CSV quote character must not appear in the NULL specification");
	return ERR_OK;
}

int copy_spec_read(const char *sql, struct copy_spec *ret, struct sqlerr *e)
{
	struct words w = words_start(sql, 1);

	memset(ret, 0, sizeof(*ret));
	ret->format.is_binary = words_eat(&w, "BINARY");
	TRY(read_source(&w, ret, e));
	TRY(read_direction(&w, ret, e));
	if (!words_eat(&w, "WITH"))
		(void)words_eat(&w, "USING");
	if (token_is_symbol(&w.t, '('))
		TRY(read_new_options(&w, ret, e));
	else
		TRY(read_old_options(&w, ret, e));
	if (token_is_word(&w.t, "WHERE"))
		return sqlerr_set(e, "0A000", "COPY FROM ... WHERE is not supported");
	if (w.t.kind != TOKEN_END)
		return syntax_error(&w, e);
	TRY(check_options(ret, e));
	return complete(ret, e);
}
