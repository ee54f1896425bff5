#include "drivers/mysql/replication/unrepeatable.h"

#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/common/text.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/server/connect.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <strings.h>

/* What may precede a parenthesis in a new column's default: operators, types, and the functions whose result follows from their
 * arguments and from the time, zone and modes that are logged with a statement. */
#define REPEATABLE_CALLS                                                                                                       \
	"and|or|xor|not|in|is|like|between|div|mod|case|when|then|else|interval|from|"                                         \
	"cast|convert|binary|?(var|n)char|decimal|double|float|if|ifnull|isnull|nullif|nvl?(2)|coalesce|greatest|least|"       \
	"now|cur@(date|time)|current_@(date|time|timestamp)|localtime?(stamp)|utc_@(date|time|timestamp)|unix_timestamp|"      \
	"date?(time|diff|_add|_sub|_format)|time?(diff|_format|_to_sec)|timestamp?(add|diff)|@(add|sub|make)@(date|time)|"     \
	"year?(week)|quarter|month?(name)|week?(day|ofyear)|day?(name|ofmonth|ofweek|ofyear)|hour|minute|?(micro)second|"      \
	"add_months|last_day|extract|convert_tz|from_@(days|unixtime|base64)|to_@(days|seconds|char|base64)|sec_to_time|"      \
	"str_to_date|abs|sign|ceil?(ing)|floor|round|truncate|pow?(er)|sqrt|exp|ln|log?(2|10)|pi|?(a)@(sin|cos|tan)|"          \
	"radians|degrees|conv|bin|oct|?(un)hex|crc32|md5|sha?(1|2)|ascii|ord|chr|concat?(_ws)|"                                \
	"?(char_|character_|octet_)length|"                                                                                    \
	"lower|upper|[lu]case|left|right|mid|substr?(ing|ing_index)|?([lr])trim|[lr]pad|repeat|replace|reverse|space|insert|"  \
	"instr|locate|position|elt|field|find_in_set|format|quote|soundex|strcmp|regexp_*|database|schema|json_*|column_*|"    \
	"inet?(6)_@(aton|ntoa)|st_*|?(multi)@(point|linestring|polygon)|*from@(text|wkb)"
/* These need no parenthesis. */
#define UNREPEATABLE_WORDS "current_@(user|role)|sysdate|nextval|currval|next|previous|rownum|[@]*"

/* Only a session with binlog_format=STATEMENT logs a change of rows with one of these as text. With MIXED the server does so
 * for the statements that it knows to be safe, and those may call anything else. */
#define SESSION_CALLS                                                                                                          \
	"uuid?(_short|_v4|_v7)|sys_guid|random_bytes|sysdate|load_file|nextval|lastval|found_rows|row_count|"                  \
	"@(current|session|system)_user"
#define SESSION_WORDS "current_@(user|role)|[@][@]@(global|hostname|port|server_id|server_uuid)"

#define CHANGES_ROWS "insert|replace|update|delete|select|with"

static bool is_one_of(const struct statement *s, const char *pattern)
{
	char word[64];

	snprintf(word, sizeof word, "%.*s", (int)(s->at - s->token), s->token);
	return fnmatch(pattern, word, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}
#define IS_ONE_OF(s, words) is_one_of(s, "@(" words ")")

static bool is_followed_by(struct statement s, const char *word)
{
	return statement_next(&s) && statement_is(&s, word);
}

static bool has_word(struct statement s, const char *word)
{
	while (!statement_is(&s, word))
		if (!statement_next(&s))
			return false;
	return true;
}

static int depth_change(const struct statement *s)
{
	return (int)statement_is(s, "(") - (int)statement_is(s, ")");
}

static void take_identifier(struct statement *s, char ret[UNREPEATABLE_NAME_SIZE])
{
	bool is_quoted = s->at - s->token > 1 && (s->token[0] == '`' || s->token[0] == '"');
	size_t len = 0;

	for (const char *at = s->token + is_quoted; at < s->at - is_quoted && len + 1 < UNREPEATABLE_NAME_SIZE; at++) {
		ret[len++] = *at;
		if (is_quoted && *at == s->token[0])
			at++;
	}
	ret[len] = '\0';
	statement_next(s);
}

static void take_table(struct statement *s, struct unrepeatable *ret)
{
	STR_COPY(ret->database, s->database);
	if (is_followed_by(*s, ".")) {
		take_identifier(s, ret->database);
		statement_next(s);
	}
	take_identifier(s, ret->table);
}

/* Moves to the verb. MariaDB's SET STATEMENT may come before it. */
static void begin(struct statement *s)
{
	statement_next(s);
	if (statement_is(s, "SET"))
		while (!statement_take(s, "FOR") && statement_next(s))
			;
}

/* Whether the statement is VERB ... TABLE. It then moves past that word. */
static bool take_verb(struct statement *s, const char *verb)
{
	struct statement ahead = *s;

	if (!statement_take(&ahead, verb))
		return false;
	while (IS_ONE_OF(&ahead, "online|ignore|or|replace|temporary"))
		statement_next(&ahead);
	if (!statement_take(&ahead, "TABLE"))
		return false;
	*s = ahead;
	return true;
}

/* s is at DEFAULT, which is followed by a single term. Moves to its first token that is not known to be repeatable. */
static bool find_in_default(struct statement *s)
{
	int depth = 0;

	while (statement_next(s)) {
		bool is_name = s->at - s->token > 1 || isalpha((unsigned char)s->token[0]);
		bool is_call = is_name && is_followed_by(*s, "(");

		if (is_call ? !IS_ONE_OF(s, REPEATABLE_CALLS) : IS_ONE_OF(s, UNREPEATABLE_WORDS))
			return true;
		depth += depth_change(s);
		if (depth <= 0 && !is_call && !statement_is(s, ".") && !is_followed_by(*s, "."))
			break;
	}
	return false;
}

static void set_cause(struct unrepeatable *u, const struct statement *s)
{
	int len = (int)(s->at - s->token);

	if (u->table[0] != '\0')
		snprintf(u->cause, sizeof u->cause, "ALTER TABLE %.64s with %.*s", u->table, len, s->token);
	else
		snprintf(u->cause, sizeof u->cause, "a statement with %.*s under binlog_format=STATEMENT", len, s->token);
}

/* Moves past what may precede a column's name in a clause. */
static void skip_to_column(struct statement *s)
{
	statement_take(s, "COLUMN");
	if (statement_take(s, "IF")) {
		statement_take(s, "NOT");
		statement_next(s);
	}
}

/* The name may be qualified. */
static void take_column(struct statement *s, char ret[UNREPEATABLE_NAME_SIZE])
{
	statement_take(s, ".");
	do
		take_identifier(s, ret);
	while (statement_take(s, "."));
}

static bool is_ascii(const char *name)
{
	while (*name != '\0' && isascii((unsigned char)*name))
		name++;
	return *name == '\0';
}

/* The server also folds the case of other letters than ASCII, so any two names with such letters count as equal. */
static bool take_same_column(struct statement *s, const char *name)
{
	char other[UNREPEATABLE_NAME_SIZE];

	take_column(s, other);
	return strcasecmp(name, other) == 0 || (!is_ascii(name) && !is_ascii(other));
}

/* s is after ADD, which is followed by one column or by a list in parentheses. */
static bool clause_adds_column(struct statement s, const char *name)
{
	skip_to_column(&s);
	if (!statement_is(&s, "("))
		return take_same_column(&s, name);
	for (int depth = 1; depth > 0 && s.token < s.end; depth += depth_change(&s)) {
		bool is_before_name = depth == 1 && IS_ONE_OF(&s, "[(,]");
		struct statement column;

		statement_next(&s);
		column = s;
		if (is_before_name && take_same_column(&column, name))
			return true;
	}
	return false;
}

/* Whether s is at an ALTER, MODIFY or CHANGE of a column that any of the clauses adds. It then moves past the name. MariaDB
 * looks for a new column under the second name of a CHANGE. */
static bool take_change_of_new_column(struct statement *s, struct statement clauses)
{
	char name[UNREPEATABLE_NAME_SIZE];
	struct statement ahead = *s;

	if (!IS_ONE_OF(s, "alter|modify|change"))
		return false;
	statement_next(&ahead);
	skip_to_column(&ahead);
	take_column(&ahead, name);
	if (statement_is(s, "CHANGE"))
		take_column(&ahead, name);
	while (clauses.token < clauses.end) {
		if (!statement_take(&clauses, "ADD")) {
			statement_next(&clauses);
		} else if (clause_adds_column(clauses, name)) {
			*s = ahead;
			return true;
		}
	}
	return false;
}

/* s is at the AS of a generated column. Moves to a DEFAULT(column) in its expression, which may stand for any function. */
static bool find_in_generated(struct statement *s)
{
	int depth = 0;

	while (statement_next(s) && (depth += depth_change(s)) > 0)
		if (statement_is(s, "DEFAULT"))
			return true;
	return false;
}

/* Only a new column gets values computed for the existing rows, by the definition that all clauses together give it. Both
 * servers refuse a stored generated column that calls a nondeterministic function, and MySQL refuses such a default too. */
static void parse_alter(struct statement s, struct unrepeatable *u)
{
	bool is_adding = false, is_numbering = false, adds_key = false, drops_key = false;
	struct statement clauses, previous;
	int depth = 0;

	if (statement_take(&s, "IF"))
		statement_next(&s);
	take_table(&s, u);
	clauses = s;
	for (previous = s; s.token < s.end; previous = s, statement_next(&s)) {
		struct statement term;

		if (!is_adding && take_change_of_new_column(&s, clauses)) {
			is_adding = true;
			previous = s; /* the comma is not before this token */
		}
		term = s;
		depth += depth_change(&s);
		if (statement_is(&s, "ADD") || (depth == 0 && statement_is(&s, ",")))
			is_adding = statement_is(&s, "ADD");
		adds_key |= statement_is(&s, "PRIMARY");
		drops_key |= statement_is(&s, "PRIMARY") && statement_is(&previous, "DROP");
		if (!is_adding)
			continue;
		if (s.is_mariadb && ((statement_is(&s, "DEFAULT") && find_in_default(&term)) ||
		                     (statement_is(&s, "AS") && find_in_generated(&term)))) {
			u->when = UNREPEATABLE_WITH_ROWS;
			set_cause(u, &term);
			return;
		}
		if (statement_is(&s, "AUTO_INCREMENT") && !is_followed_by(s, "=")) {
			is_numbering = true;
			set_cause(u, &s);
		}
		if (statement_is(&s, "SERIAL") && !IS_ONE_OF(&previous, "add|column|exists|after|key|index|unique|[(,]")) {
			is_numbering = true;
			set_cause(u, &s);
		}
	}
	if (is_numbering && !drops_key)
		u->when = adds_key ? UNREPEATABLE_WITH_ROWS : UNREPEATABLE_WITHOUT_KEY;
}

/* USER and VERSION are also common names of tables. */
static bool is_session_value(const struct statement *previous, const struct statement *s)
{
	struct statement ahead = *s;

	if (IS_ONE_OF(s, SESSION_WORDS))
		return true;
	if (!statement_next(&ahead) || !statement_take(&ahead, "(") || IS_ONE_OF(previous, "into|insert|replace|."))
		return false;
	return IS_ONE_OF(s, SESSION_CALLS) || (IS_ONE_OF(s, "user|version") && statement_is(&ahead, ")"));
}

void unrepeatable_parse(struct statement s, struct unrepeatable *ret)
{
	*ret = (struct unrepeatable){.is_announcement = strcmp(s.text.data, UNREPEATABLE_ANNOUNCEMENT) == 0};
	if (ret->is_announcement)
		STR_COPY(ret->cause, "an unsafe statement under binlog_format=STATEMENT");
	if (ret->is_announcement || strcmp(s.text.data, "BEGIN") == 0) /* MySQL logs that for each transaction */
		return;
	begin(&s);
	if (take_verb(&s, "ALTER")) {
		bool was_skipped = s.lacks_xid && has_word(s, "EXISTS"); /* IF NOT EXISTS left nothing to do */

		if (!s.has_failed && !was_skipped)
			parse_alter(s, ret);
		return;
	}
	if (take_verb(&s, "CREATE") ? !has_word(s, "SELECT") : !IS_ONE_OF(&s, CHANGES_ROWS))
		return;
	for (struct statement previous = s; statement_next(&s); previous = s) {
		if (is_session_value(&previous, &s)) {
			ret->when = UNREPEATABLE_ALWAYS;
			set_cause(ret, &s);
			return;
		}
	}
}

/* A table that is gone or stays locked counts as having rows. */
int unrepeatable_decide_before(MYSQL *conn, bool is_mariadb, struct unrepeatable *u, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf answer = {};
	struct err why = ERR_INIT;

	if (u->when == UNREPEATABLE_NEVER || u->when == UNREPEATABLE_ALWAYS)
		return ERR_OK;
	buf_puts(&sql,
	         is_mariadb ? "SET STATEMENT lock_wait_timeout=1 FOR SELECT" : "SELECT /*+ SET_VAR(lock_wait_timeout=1) */");
	buf_puts(&sql, " NOT EXISTS (SELECT 1 FROM ");
	text_add_quoted(&sql, '`', '`', u->database);
	buf_puts(&sql, ".");
	text_add_quoted(&sql, '`', '`', u->table);
	buf_puts(&sql, ")");
	if (u->when == UNREPEATABLE_WITHOUT_KEY) {
		buf_puts(&sql, " OR EXISTS (SELECT 1 FROM information_schema.statistics WHERE index_name = 'PRIMARY' AND "
		               "table_schema = ");
		my_add_literal(&sql, u->database);
		buf_puts(&sql, " AND table_name = ");
		my_add_literal(&sql, u->table);
		buf_puts(&sql, ")");
	}
	int rc = my_text(conn, sql.data, BACKUP_SQL_MS, &answer, &why);
	u->when = answer.len > 0 && answer.data[0] == '1' ? UNREPEATABLE_NEVER : UNREPEATABLE_ALWAYS;
	return rc == ERR_OK || rc == ERR_SQL ? ERR_OK : err_set(e, why.code, "%s", why.text);
}

/* What a logged event does to a table. */
enum effect { KEEPS_ROWS, CHANGES_SOME, REMOVES_ALL, UNKNOWN_EFFECT };

static bool take_same_table(struct statement *s, const struct unrepeatable *u)
{
	struct unrepeatable named;

	take_table(s, &named);
	return strcmp(named.database, u->database) == 0 && strcmp(named.table, u->table) == 0;
}

static enum effect effect_of_statement(struct statement s, const struct unrepeatable *u)
{
	begin(&s);
	if (IS_ONE_OF(&s, CHANGES_ROWS))
		return CHANGES_SOME;
	if (statement_take(&s, "TRUNCATE")) {
		statement_take(&s, "TABLE");
		return take_same_table(&s, u) ? REMOVES_ALL : KEEPS_ROWS;
	}
	if (take_verb(&s, "CREATE")) { /* IF NOT EXISTS is taken for another name */
		if (!take_same_table(&s, u))
			return KEEPS_ROWS;
		return has_word(s, "SELECT") ? UNKNOWN_EFFECT : REMOVES_ALL;
	}
	if (strcasestr(s.text.data, u->table) == nullptr)
		return KEEPS_ROWS;
	do {
		if (IS_ONE_OF(&s, "rename|exchange|import|partition") && !is_followed_by(s, "COLUMN"))
			return UNKNOWN_EFFECT;
	} while (statement_next(&s));
	return KEEPS_ROWS;
}

static enum effect effect_of(MYSQL *conn, const struct binlog_file *f, size_t at, size_t size, const struct unrepeatable *u)
{
	unsigned type = f->data[at + 4];
	const char *database, *table;
	AUTO(statement_done) struct statement s = {};

	if (binlog_parse_table_map(f->data + at, size, &database, &table))
		return strcasecmp(database, u->database) == 0 && strcasecmp(table, u->table) == 0 ? CHANGES_SOME : KEEPS_ROWS;
	if (type == EVENT_PAYLOAD_MYSQL || type == EVENT_EXECUTE_LOAD)
		return CHANGES_SOME;
	if (type == EVENT_ROTATE || type == EVENT_STOP) /* the log continues in another file */
		return UNKNOWN_EFFECT;
	if (type != EVENT_QUERY && type != EVENT_QUERY_COMPRESSED_MARIADB)
		return KEEPS_ROWS;
	if ((type == EVENT_QUERY || conn != nullptr) && statement_read(conn, f, at, &s, nullptr) == ERR_OK)
		return effect_of_statement(s, u);
	return UNKNOWN_EFFECT;
}

/* A migration often fills a new table at once, so the server's answer counts only if the log shows no later change. */
int unrepeatable_decide_after(MYSQL *conn, const struct binlog_file *f, size_t at, struct unrepeatable *u, struct err *e)
{
	bool was_empty = false, has_changed = false;

	if (u->when == UNREPEATABLE_NEVER || u->when == UNREPEATABLE_ALWAYS)
		return ERR_OK;
	for (size_t i = f->header_size, size; !has_changed && (size = binlog_event_size(f->data, f->size, i)) > 0; i += size) {
		enum effect effect = i != at ? effect_of(conn, f, i, size, u) : KEEPS_ROWS;

		if (effect != KEEPS_ROWS && i < at)
			was_empty = effect == REMOVES_ALL;
		has_changed = effect != KEEPS_ROWS && i > at;
	}
	if (was_empty)
		u->when = UNREPEATABLE_NEVER;
	else if (conn == nullptr || (has_changed && u->when == UNREPEATABLE_WITH_ROWS))
		u->when = UNREPEATABLE_ALWAYS;
	return conn != nullptr ? unrepeatable_decide_before(conn, binlog_is_mariadb(f), u, e) : ERR_OK;
}
