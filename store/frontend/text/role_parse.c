#include "store/frontend/text/role_parse.h"

#include "store/frontend/text/words.h"
#include "store/frontend/value/datetime.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct parser {
	const char *sql;
	struct words w;
	struct sqlerr *e;
};

static const char *const right_names[] = {"none", "readonly", "readwrite", "admin"};

const char *right_name(enum right r)
{
	return right_names[r];
}

/* --- tokens --- */

static int fail(struct parser *p, const char *wanted)
{
	(void)sqlerr_set(p->e, "42601", "syntax error: expected %s", wanted);
	p->e->position = token_position(p->sql, (size_t)(p->w.t.at - p->sql));
	return ERR_SQL;
}

static int expect(struct parser *p, const char *word)
{
	return words_eat(&p->w, word) ? ERR_OK : fail(p, word);
}

/* Folded to lower case, unless it is quoted. */
static int take_name(struct parser *p, char *ret)
{
	char *c;

	if ((p->w.t.kind != TOKEN_WORD && p->w.t.kind != TOKEN_QUOTED) || !token_value(&p->w.t, ret, ROLE_NAME_SIZE) ||
	    ret[0] == '\0')
		return fail(p, "a name of at most 63 bytes");
	for (c = ret; *c != '\0'; c++) {
		if (iscntrl((unsigned char)*c))
			return fail(p, "a name without control characters");
		if (p->w.t.kind == TOKEN_WORD)
			*c = (char)tolower((unsigned char)*c);
	}
	words_next(&p->w);
	return ERR_OK;
}

static int take_role(struct parser *p, char *ret)
{
	static const char *const selves[] = {"CURRENT_USER", "SESSION_USER", "CURRENT_ROLE"};
	size_t i;

	for (i = 0; i < sizeof(selves) / sizeof(selves[0]); i++)
		if (words_eat(&p->w, selves[i]))
			return ERR_OK;
	if (token_is_word(&p->w.t, "PUBLIC") || token_is_word(&p->w.t, "NONE"))
		return sqlerr_set(p->e, "0A000", "privileges can be granted only to individual users, not to \"%.*s\"",
		                  (int)p->w.t.len, p->w.t.at);
	return take_name(p, ret);
}

/* --- options --- */

static int take_password(struct parser *p, struct role_command *c)
{
	c->given |= ROLE_PASSWORD;
	if (words_eat(&p->w, "NULL"))
		return ERR_OK;
	if (p->w.t.kind != TOKEN_STRING || !token_value(&p->w.t, c->password, sizeof(c->password)) || c->password[0] == '\0')
		return fail(p, "a password of 1 to 255 bytes in single quotes");
	words_next(&p->w);
	return ERR_OK;
}

static int take_limit(struct parser *p, struct role_command *c)
{
	bool is_negative;
	char digits[8];

	if (expect(p, "LIMIT") != ERR_OK)
		return ERR_SQL;
	is_negative = token_is_symbol(&p->w.t, '-');
	if (is_negative)
		words_next(&p->w);
	if (p->w.t.kind != TOKEN_NUMBER || !token_value(&p->w.t, digits, sizeof(digits)) ||
	    strspn(digits, "0123456789") != strlen(digits) || (is_negative && strcmp(digits, "1") != 0))
		return fail(p, "a connection limit, or -1 for no limit");
	c->connection_limit = is_negative ? -1 : strtol(digits, NULL, 10);
	c->given |= ROLE_LIMIT;
	words_next(&p->w);
	return ERR_OK;
}

/* Without a zone it is UTC. "infinity" is 0. */
static bool parse_time(const char *text, int64_t *ret_ms)
{
	static const struct zone utc = {.date_order = DATE_YEAR_FIRST};
	struct sqlerr ignored; /* it quotes the text, which may be a misplaced password */
	int64_t us;

	if (datetime_parse(OID_TIMESTAMPTZ, text, &utc, &us, &ignored) != ERR_OK)
		return false;
	*ret_ms = us == DATETIME_INFINITY ? 0 : us / 1000 + UNIX_DAYS * DAY_US / 1000;
	return us == DATETIME_INFINITY || *ret_ms > 0;
}

static int take_until(struct parser *p, struct role_command *c)
{
	char text[40];

	if (expect(p, "UNTIL") != ERR_OK)
		return ERR_SQL;
	if (p->w.t.kind != TOKEN_STRING || !token_value(&p->w.t, text, sizeof(text)) || !parse_time(text, &c->valid_until_ms))
		return fail(p, "a timestamp such as '2027-01-31 12:00:00+00', or 'infinity'");
	c->given |= ROLE_UNTIL;
	words_next(&p->w);
	return ERR_OK;
}

/* What PostgreSQL has and a user here never gets: saying so is fine, asking for it is not. */
static int take_foreign(struct parser *p)
{
	static const char *const never[] = {"NOCREATEDB",  "NOCREATEROLE", "NOREPLICATION",
	                                    "NOBYPASSRLS", "INHERIT",      "NOINHERIT"};
	size_t i;

	for (i = 0; i < sizeof(never) / sizeof(never[0]); i++)
		if (words_eat(&p->w, never[i]))
			return ERR_OK;
	if (p->w.t.kind != TOKEN_WORD)
		return fail(p, "a user option");
	(void)sqlerr_set(p->e, "0A000", "user option \"%.*s\" is not supported", (int)(p->w.t.len < 40 ? p->w.t.len : 40),
	                 p->w.t.at);
	sqlerr_hint(p->e, "Supported options are PASSWORD, LOGIN, SUPERUSER, CONNECTION LIMIT and VALID UNTIL. Use GRANT for "
	                  "privileges.");
	return ERR_SQL;
}

static int take_flag(struct parser *p, struct role_command *c, bool *ret_taken)
{
	static const struct {
		const char *word;
		unsigned bit;
		bool value;
	} flags[] = {{"LOGIN", ROLE_LOGIN, true},
	             {"NOLOGIN", ROLE_LOGIN, false},
	             {"SUPERUSER", ROLE_SUPERUSER, true},
	             {"NOSUPERUSER", ROLE_SUPERUSER, false}};
	size_t i;

	*ret_taken = false;
	for (i = 0; i < sizeof(flags) / sizeof(flags[0]) && !*ret_taken; i++) {
		if (!words_eat(&p->w, flags[i].word))
			continue;
		*(flags[i].bit == ROLE_LOGIN ? &c->can_login : &c->is_superuser) = flags[i].value;
		c->given |= flags[i].bit;
		*ret_taken = true;
	}
	return ERR_OK;
}

static int take_options(struct parser *p, struct role_command *c)
{
	bool is_flag = false;
	int rc = ERR_OK;

	(void)words_eat(&p->w, "WITH");
	while (rc == ERR_OK && p->w.t.kind != TOKEN_END) {
		rc = take_flag(p, c, &is_flag);
		if (is_flag)
			continue;
		if (words_eat(&p->w, "ENCRYPTED") && !token_is_word(&p->w.t, "PASSWORD"))
			rc = fail(p, "PASSWORD");
		else if (words_eat(&p->w, "PASSWORD"))
			rc = take_password(p, c);
		else if (words_eat(&p->w, "CONNECTION"))
			rc = take_limit(p, c);
		else if (words_eat(&p->w, "VALID"))
			rc = take_until(p, c);
		else
			rc = take_foreign(p);
	}
	return rc;
}

/* --- statements --- */

static int parse_condition(struct parser *p, struct role_command *c)
{
	if (!words_eat(&p->w, "IF"))
		return ERR_OK;
	c->is_lenient = true;
	if (c->verb == ROLE_CREATE && expect(p, "NOT") != ERR_OK)
		return ERR_SQL;
	return expect(p, "EXISTS");
}

static int parse_role(struct parser *p, struct role_command *c)
{
	int rc;

	c->can_login = c->verb == ROLE_CREATE &&
	               token_is_word(&p->w.t, "USER"); /* CREATE ROLE makes one that cannot, as PostgreSQL's */
	c->connection_limit = -1;
	words_next(&p->w);
	rc = parse_condition(p, c);
	if (rc == ERR_OK)
		rc = c->verb == ROLE_ALTER ? take_role(p, c->name) : take_name(p, c->name);
	if (rc == ERR_OK && c->verb != ROLE_DROP)
		rc = take_options(p, c);
	if (rc == ERR_OK && p->w.t.kind != TOKEN_END)
		rc = fail(p, "the end of the statement");
	return rc;
}

static int take_right(struct parser *p, enum right *ret, bool is_grant)
{
	static const struct {
		const char *word;
		enum right right;
	} words[] = {{"READONLY", RIGHT_READONLY},
	             {"READWRITE", RIGHT_READWRITE},
	             {"ADMIN", RIGHT_ADMIN},
	             {"SELECT", RIGHT_READONLY},
	             {"CONNECT", RIGHT_READONLY}};
	size_t i;

	for (i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (!words_eat(&p->w, words[i].word))
			continue;
		*ret = words[i].right;
		return ERR_OK;
	}
	if (words_eat(&p->w, "ALL")) {
		(void)words_eat(&p->w, "PRIVILEGES");
		*ret = is_grant ? RIGHT_ADMIN : RIGHT_READONLY; /* taking the least takes all */
		return ERR_OK;
	}
	(void)fail(p, "a right");
	sqlerr_hint(p->e, "A database has the privileges readonly, readwrite and admin: GRANT readwrite ON DATABASE config TO "
	                  "joe. For a table, write GRANT SELECT ON vm TO joe.");
	return ERR_SQL;
}

/* ... ON [TABLE] t, ON SCHEMA s, and the like, which are schema changes */
static bool has_other_object(struct words w)
{
	return words_seek(&w, "ON") && !words_eat(&w, "ON DATABASE") && words_eat(&w, "ON") && w.t.kind != TOKEN_END;
}

static int parse_right(struct parser *p, struct role_command *c)
{
	int rc;

	rc = take_right(p, &c->right, c->verb == ROLE_GRANT);
	if (rc == ERR_OK)
		rc = expect(p, "ON");
	if (rc == ERR_OK)
		rc = expect(p, "DATABASE");
	if (rc == ERR_OK)
		rc = take_name(p, c->database);
	if (rc == ERR_OK)
		rc = expect(p, c->verb == ROLE_GRANT ? "TO" : "FROM");
	if (rc == ERR_OK)
		rc = take_role(p, c->name);
	if (rc == ERR_OK && p->w.t.kind != TOKEN_END)
		rc = fail(p, "the end of the statement (only one user can be named)");
	return rc;
}

static const struct {
	const char *word;
	enum role_verb verb;
	const char *tag;
} verbs[] = {{"CREATE", ROLE_CREATE, "CREATE ROLE"},
             {"ALTER", ROLE_ALTER, "ALTER ROLE"},
             {"DROP", ROLE_DROP, "DROP ROLE"},
             {"GRANT", ROLE_GRANT, "GRANT"},
             {"REVOKE", ROLE_REVOKE, "REVOKE"}};
#define VERB_COUNT (sizeof(verbs) / sizeof(verbs[0]))

bool role_is_statement(const struct token *first, const char *end, const char **ret_tag)
{
	struct token second = token_next_solid(first->at + first->len, end);
	size_t i;

	for (i = 0; i < VERB_COUNT; i++) {
		if (!token_is_word(first, verbs[i].word))
			continue;
		*ret_tag = verbs[i].tag;
		if (verbs[i].verb >= ROLE_GRANT)
			return !has_other_object((struct words){second, token_statement_end(first->at, end)});
		return token_is_word(&second, "ROLE") || token_is_word(&second, "USER");
	}
	return false;
}

int role_parse(const char *sql, struct role_command *ret, struct sqlerr *e)
{
	struct parser p = {.sql = sql, .w = words_start(sql, 0), .e = e};
	size_t i;

	memset(ret, 0, sizeof(*ret));
	for (i = 0; i < VERB_COUNT; i++) {
		if (!words_eat(&p.w, verbs[i].word))
			continue;
		ret->verb = verbs[i].verb;
		return ret->verb >= ROLE_GRANT ? parse_right(&p, ret) : parse_role(&p, ret);
	}
	return fail(&p, "CREATE, ALTER, DROP, GRANT or REVOKE");
}
