#include "store/frontend/pg/settings.h"

#include "core/base/try.h"
#include "core/base/units.h"
#include "store/frontend/pg/messages.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define DATE_STYLE "DateStyle"
#define LEVELS     "serializable, repeatable read, read committed, read uncommitted"

enum setting_flags {
	REPORTED = 1,
	FIXED = 2, /* can be set to what it is already, and to nothing else */
	UTF8_ONLY = 4,
	TIME = 8,      /* a number of ms, or with a unit */
	SWITCH = 16,   /* on or off */
	IDENTITY = 32, /* set by the login */
	LOCAL = 64,    /* lasts until the transaction ends; the setting named in default_of() applies otherwise */
	INTEGER = 128
};

static const struct {
	const char *name, *value;
	unsigned flags;
} known[] = {
        {"server_version", "15.0", REPORTED | FIXED},
        {"client_encoding", "UTF8", REPORTED | UTF8_ONLY},
        {"server_encoding", "UTF8", REPORTED | FIXED},
        {DATE_STYLE, "ISO, MDY", REPORTED},
        {"IntervalStyle", "postgres", REPORTED},
        {SETTING_TIME_ZONE, "UTC", REPORTED},
        {"integer_datetimes", "on", REPORTED | FIXED | SWITCH},
        {"standard_conforming_strings", "on", REPORTED | FIXED | SWITCH},
        {"is_superuser", "off", REPORTED | IDENTITY},
        {"session_authorization", "", REPORTED | IDENTITY},
        {"in_hot_standby", "off", REPORTED | FIXED | SWITCH},
        {"default_transaction_read_only", "off", REPORTED | SWITCH},
        {"application_name", "", REPORTED},
        {"mha_version", MHA_VERSION, REPORTED | FIXED},
        {SETTING_VALUE_TYPES, "on", REPORTED | FIXED},
        {"server_version_num", "150000", FIXED | INTEGER},
        {"extra_float_digits", "1", INTEGER},
        {"client_min_messages", "notice", 0},
        {SETTING_STATEMENT_TIMEOUT, "0", TIME},
        {"lock_timeout", "0", TIME},
        {SETTING_IDLE_TX_TIMEOUT, "1min", TIME},
        {SETTING_READ_CONSISTENCY, "linearizable", 0},
        {SETTING_DIALECT, "sqlite", 0},
        {SETTING_PROTECT_TABLES, "off", SWITCH},
        {SETTING_VERBATIM, "off", SWITCH},
        {"search_path", "public", 0},
        {SETTING_ISOLATION, "serializable", LOCAL},
        {SETTING_READ_ONLY, "off", SWITCH | LOCAL},
        {SETTING_DEFAULT_ISOLATION, "serializable", 0},
        {"password_encryption", "scram-sha-256", FIXED}, /* for psql's \password */
        {"bytea_output", "hex", FIXED},
        {"synchronous_commit", "on", FIXED | SWITCH},
        {"max_identifier_length", "63", FIXED | INTEGER},
        {"max_index_keys", "32", FIXED | INTEGER},
        {"default_tablespace", "", FIXED},
        {"default_table_access_method", "heap", FIXED},
        {"default_with_oids", "off", FIXED | SWITCH},
        {"transaction_timeout", "0", FIXED | TIME},
        /* These cannot affect a result: the store lacks what they control. */
        {"check_function_bodies", "on", SWITCH},
        {"escape_string_warning", "on", SWITCH},
        {"xmloption", "content", 0},
        {"row_security", "off", SWITCH},
        {"jit", "off", SWITCH},
        {"geqo", "on", SWITCH}, /* libpq sends what PGGEQO says */
};
/* The values that the store can honor. */
static const struct {
	const char *name, *values;
} choices[] = {
        {"IntervalStyle", "postgres, iso_8601"},
        {"extra_float_digits", "1, 2, 3"}, /* all mean the shortest exact digits */
        {"client_min_messages",
         "debug5, debug4, debug3, debug2, debug1, debug, log, info, notice, warning, error, fatal, panic"},
        {SETTING_ISOLATION, LEVELS},
        {SETTING_DEFAULT_ISOLATION, LEVELS},
        {"xmloption", "content, document"},
        {SETTING_READ_CONSISTENCY, "linearizable, stale"},
        {SETTING_DIALECT, "sqlite, postgresql"},
};

#define KNOWN_COUNT (sizeof(known) / sizeof(known[0]))
_Static_assert(KNOWN_COUNT <= SETTINGS_MAX, "a session has room for every setting");

static size_t find(const char *name)
{
	int first = tolower((unsigned char)name[0]); /* every statement looks up several settings */
	size_t i;

	for (i = 0; i < KNOWN_COUNT; i++)
		if (tolower(known[i].name[0]) == first && strcasecmp(known[i].name, name) == 0)
			break;
	return i;
}

static size_t default_of(size_t local)
{
	return find(strcmp(known[local].name, SETTING_ISOLATION) == 0 ? SETTING_DEFAULT_ISOLATION
	                                                              : "default_" SETTING_READ_ONLY);
}

static const char *value_at(const struct settings *s, size_t i)
{
	if ((known[i].flags & LOCAL) != 0 && s->values[i] == NULL)
		i = default_of(i);
	return s->values[i] != NULL ? s->values[i] : s->first[i] != NULL ? s->first[i] : known[i].value;
}

void settings_done(struct settings *s)
{
	size_t i;

	for (i = 0; i < KNOWN_COUNT; i++) {
		free(s->values[i]);
		free(s->first[i]);
	}
	for (i = 0; i < s->log_len; i++)
		free(s->log[i].old);
	free(s->log);
	memset(s, 0, sizeof(*s));
}

static char *copy_or_null(const char *value)
{
	return value != NULL ? mem_strdup(value) : NULL;
}

void settings_copy(struct settings *ret, const struct settings *s)
{
	*ret = (struct settings){0};
	for (size_t i = 0; i < KNOWN_COUNT; i++) {
		ret->values[i] = copy_or_null(s->values[i]);
		ret->first[i] = copy_or_null(s->first[i]);
	}
}

void settings_begin(struct settings *s)
{
	size_t i;

	for (i = 0; i < KNOWN_COUNT; i++)
		s->first[i] = copy_or_null(s->values[i]);
}

bool settings_is_known(const char *name)
{
	return find(name) < KNOWN_COUNT;
}

void settings_set_default(struct settings *s, const char *name, const char *value)
{
	size_t i = find(name);

	if (s->first[i] == NULL)
		s->first[i] = mem_strdup(value);
}

const char *settings_get(const struct settings *s, const char *name)
{
	size_t i = find(name);

	return i < KNOWN_COUNT ? value_at(s, i) : NULL;
}

const char *settings_name(const char *name)
{
	size_t i = find(name);

	return i < KNOWN_COUNT ? known[i].name : name;
}

/* As PostgreSQL compares them: only letters and digits count, so 'utf-8' may come with its quotes. */
static bool is_encoding(const char *value, const char *name)
{
	for (; *value != '\0'; value++)
		if (isalnum((unsigned char)*value) && tolower((unsigned char)*value) != *name++)
			return false;
	return *name == '\0';
}

/* SQL_ASCII asks for no conversion. libpq chooses it for "auto" in the C locale. NULL: another one. */
static const char *parse_encoding(const char *value)
{
	if (is_encoding(value, "utf8") || is_encoding(value, "unicode"))
		return "UTF8";
	return is_encoding(value, "sqlascii") ? "SQL_ASCII" : NULL;
}

/* PostgreSQL's words for on and off; NULL: neither. */
static const char *parse_switch(const char *value)
{
	static const char *const words[][2] = {{"on", "off"}, {"true", "false"}, {"yes", "no"},
	                                       {"1", "0"},    {"t", "f"},        {"y", "n"}};
	size_t i;

	for (i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strcasecmp(value, words[i][0]) == 0 || strcasecmp(value, words[i][1]) == 0)
			return strcasecmp(value, words[i][0]) == 0 ? "on" : "off";
	return NULL;
}

/* --- times --- */

/* "5s", "1 min", "250": ms; -1: neither. In PostgreSQL's settings a number alone is ms. */
static int64_t parse_ms(const char *value)
{
	bool has_unit = value[strspn(value, "0123456789. ")] != '\0';
	uint64_t ms;

	if (!units_ms(value, &ms))
		return -1;
	ms /= has_unit ? 1 : 1000;
	return ms <= INT32_MAX ? (int64_t)ms : -1;
}

/* As PostgreSQL shows it: in the largest unit that tells it whole. */
static void format_ms(int64_t ms, char *dst, size_t cap)
{
	static const struct {
		const char *unit;
		int64_t ms;
	} units[] = {{"d", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}, {"ms", 1}};
	size_t i = 0;

	while (ms % units[i].ms != 0)
		i++;
	if (ms == 0)
		snprintf(dst, cap, "0");
	else
		snprintf(dst, cap, "%" PRId64 "%s", ms / units[i].ms, units[i].unit);
}

int64_t settings_get_ms(const struct settings *s, const char *name)
{
	const char *value = settings_get(s, name);

	return value == NULL || strcmp(value, "0") == 0 ? 0 : parse_ms(value);
}

/* --- setting --- */

static int bad_value(size_t i, const char *value, const char *hint, struct sqlerr *e)
{
	sqlerr_set(e, "22023", "invalid value for parameter \"%s\": \"%.64s\"", known[i].name, value);
	sqlerr_hint(e, "%s", hint);
	return ERR_SQL;
}

/* Move to the next item of a list with commas, and return its length without blanks and quotes. */
static size_t next_item(const char **at)
{
	size_t len;

	*at += strspn(*at, ", \"");
	len = strcspn(*at, ",\"");
	while (len > 0 && (*at)[len - 1] == ' ')
		len--;
	return len;
}

static const char *find_item(const char *list, const char *item, size_t item_len)
{
	for (size_t len; (len = next_item(&list)) > 0; list += len)
		if (len == item_len && strncasecmp(list, item, len) == 0)
			return list;
	return NULL;
}

static bool has_only(const char *list, const char *allowed)
{
	for (size_t len; (len = next_item(&list)) > 0; list += len)
		if (find_item(allowed, list, len) == NULL)
			return false;
	return true;
}

static int check_choice(size_t i, char *value, struct sqlerr *e)
{
	for (size_t k = 0; k < sizeof(choices) / sizeof(choices[0]); k++) {
		const char *found;

		if (strcmp(choices[k].name, known[i].name) != 0)
			continue;
		found = find_item(choices[k].values, value, strlen(value));
		if (found == NULL) {
			(void)bad_value(i, value, "", e);
			sqlerr_hint(e, "Available values: %s.", choices[k].values);
			return ERR_SQL;
		}
		memmove(value, found, strlen(value));
	}
	return ERR_OK;
}

const char *settings_date_order(const struct settings *s)
{
	return settings_get(s, DATE_STYLE) + strlen("ISO, ");
}

/* A value that names no order keeps the session's. NULL: it names two, or an output format other than ISO. */
static const char *parse_date_order(const struct settings *s, const char *value)
{
	static const char *const orders[][2] = {{"MDY", "ISO, default, MDY, US, NonEuro, NonEuropean"},
	                                        {"DMY", "ISO, default, DMY, Euro, European"},
	                                        {"YMD", "ISO, default, YMD"}};
	const char *first = s->first[find(DATE_STYLE)];

	if (has_only(value, "ISO"))
		return settings_date_order(s);
	if (has_only(value, "ISO, default") && first != NULL)
		return first + strlen("ISO, ");
	for (size_t i = 0; i < sizeof(orders) / sizeof(orders[0]); i++)
		if (has_only(value, orders[i][1]))
			return orders[i][0];
	return NULL;
}

/* value as it is kept, in normal[cap]. *ret NULL: the default. */
static int check(const struct settings *s, size_t i, const char *value, char *normal, size_t cap, const char **ret,
                 struct sqlerr *e)
{
	int64_t ms;

	*ret = NULL;
	if (value == NULL)
		return ERR_OK;
	if ((known[i].flags & UTF8_ONLY) != 0) {
		*ret = parse_encoding(value);
		if (*ret == NULL)
			return sqlerr_set(e, "22023", "unsupported encoding \"%.32s\": the store supports only UTF8", value);
		return ERR_OK;
	}
	if ((known[i].flags & SWITCH) != 0 && parse_switch(value) != NULL)
		value = parse_switch(value);
	if ((known[i].flags & FIXED) != 0 && strcasecmp(value, known[i].value) != 0)
		return sqlerr_set(e, "55P02", "parameter \"%s\" cannot be changed from \"%s\"", known[i].name, known[i].value);
	if (!str_copy(normal, cap, value))
		return sqlerr_set(e, "22023", "the value of \"%s\" is too long", known[i].name);
	if ((known[i].flags & TIME) != 0) {
		ms = parse_ms(value);
		if (ms < 0)
			return bad_value(i, value,
			                 "Valid units for this parameter are \"ms\", \"s\", \"min\", \"h\", and \"d\".", e);
		if (strcmp(known[i].name, SETTING_IDLE_TX_TIMEOUT) == 0 && (ms == 0 || ms > SETTINGS_IDLE_TX_MAX_MS))
			ms = SETTINGS_IDLE_TX_MAX_MS; /* others wait to write */
		format_ms(ms, normal, cap);
	} else if ((known[i].flags & SWITCH) != 0) {
		if (parse_switch(value) == NULL)
			return bad_value(i, value, "Available values: on, off.", e);
	} else if (strcmp(known[i].name, DATE_STYLE) == 0) {
		const char *order = parse_date_order(s, value);

		if (order == NULL)
			return bad_value(i, value, "The store supports the format ISO, with one of MDY, DMY and YMD.", e);
		snprintf(normal, cap, "ISO, %s", order);
	} else if (strcmp(known[i].name, "search_path") == 0) {
		/* PostgreSQL's own tools empty the path, and then qualify every name. */
		if (find_item(value, "public", 6) == NULL && !has_only(value, "pg_catalog, pg_temp"))
			return bad_value(i, value, "All tables are in the schema \"public\".", e);
	} else if (check_choice(i, normal, e) != ERR_OK) {
		return ERR_SQL;
	}
	*ret = normal;
	return ERR_OK;
}

static int find_known(const char *name, size_t *ret, struct sqlerr *e)
{
	*ret = find(name);
	if (*ret < KNOWN_COUNT)
		return ERR_OK;
	sqlerr_set(e, "42704", "unrecognized configuration parameter \"%.64s\"", name);
	sqlerr_hint(e, "SHOW ALL lists the available parameters.");
	return ERR_SQL;
}

int settings_set(struct settings *s, const char *name, const char *value, bool *ret_reported, struct sqlerr *e)
{
	char normal[SETTING_SIZE];
	const char *kept;
	size_t i;

	TRY(find_known(name, &i, e));
	TRY(check(s, i, value, normal, sizeof(normal), &kept, e));
	free(s->values[i]);
	s->values[i] = copy_or_null(kept != NULL ? kept : value == NULL ? s->first[i] : NULL);
	*ret_reported = (known[i].flags & REPORTED) != 0;
	return ERR_OK;
}

/* --- transactions --- */

/* The last change of the same kind since the savepoint stands for this one too: going back ends at the same value. */
static bool is_logged(const struct settings *s, size_t index, bool is_local)
{
	size_t i;

	for (i = s->log_len; i > s->log_mark; i--)
		if (s->log[i - 1].index == index)
			return s->log[i - 1].is_local == is_local;
	return false;
}

static void log_change(struct settings *s, size_t index, bool is_local)
{
	struct settings_change *change;

	if (is_logged(s, index, is_local))
		return;
	s->log = mem_resize(s->log, (s->log_len + 1) * sizeof(*s->log));
	change = &s->log[s->log_len++];
	change->index = index;
	change->is_local = is_local;
	change->old = copy_or_null(s->values[index]);
}

static bool is_read_committed(const char *level)
{
	return strncmp(level, "read ", 5) == 0;
}

bool settings_is_read_committed(const struct settings *s)
{
	return is_read_committed(settings_get(s, SETTING_ISOLATION));
}

void settings_set_isolation(struct settings *s, const char *level)
{
	size_t i = find(SETTING_ISOLATION);
	char *copy = mem_strdup(level);

	log_change(s, i, true);
	free(s->values[i]);
	s->values[i] = copy;
}

int settings_change(struct settings *s, const char *name, const char *value, bool is_local, bool *ret_reported,
                    struct sqlerr *e)
{
	char normal[SETTING_SIZE];
	const char *kept;
	size_t i;

	TRY(find_known(name, &i, e));
	TRY(check(s, i, value, normal, sizeof(normal), &kept, e));
	if ((known[i].flags & IDENTITY) != 0 && value != NULL && strcmp(value, value_at(s, i)) != 0)
		return sqlerr_set(e, "55P02", "parameter \"%s\" cannot be changed", known[i].name);
	if (strcmp(known[i].name, SETTING_ISOLATION) == 0 && s->has_read_committed && (kept == NULL || !is_read_committed(kept)))
		return sqlerr_set(e, "25001", "SET TRANSACTION ISOLATION LEVEL must be called before any query");
	if (strcmp(known[i].name, SETTING_DEFAULT_ISOLATION) == 0) /* it applies from the next transaction on */
		settings_set_isolation(s, settings_get(s, SETTING_ISOLATION));
	log_change(s, i, is_local || (known[i].flags & LOCAL) != 0);
	return settings_set(s, name, value, ret_reported, e);
}

static bool is_same(const char *a, const char *b)
{
	return (a == NULL) == (b == NULL) && (a == NULL || strcmp(a, b) == 0);
}

/* Takes old. */
static void go_back(struct settings *s, size_t index, char *old, struct buf *out)
{
	bool has_changed = !is_same(old, s->values[index]);

	free(s->values[index]);
	s->values[index] = old;
	if (has_changed && (known[index].flags & REPORTED) != 0)
		msg_put_parameter_status(out, known[index].name, value_at(s, index));
}

void settings_undo(struct settings *s, size_t mark, struct buf *out)
{
	while (s->log_len > mark) {
		s->log_len--;
		go_back(s, s->log[s->log_len].index, s->log[s->log_len].old, out);
	}
	s->log_mark = mark;
}

size_t settings_mark(struct settings *s)
{
	s->log_mark = s->log_len;
	return s->log_mark;
}

/* Committed, from the last change back: SET LOCAL is undone until a SET is met, whose value stays. */
void settings_end_tx(struct settings *s, bool is_committed, struct buf *out)
{
	bool is_kept[SETTINGS_MAX] = {false};

	s->has_read_committed = false;
	if (s->log_len == 0)
		return;
	while (is_committed && s->log_len > 0) {
		const struct settings_change *change = &s->log[--s->log_len];

		is_kept[change->index] = is_kept[change->index] || !change->is_local;
		if (is_kept[change->index])
			free(change->old);
		else
			go_back(s, change->index, change->old, out);
	}
	settings_undo(s, 0, out);
	free(s->log);
	s->log = NULL;
}

void settings_reset_all(struct settings *s, struct buf *out)
{
	size_t i;

	for (i = 0; i < KNOWN_COUNT; i++) {
		if (is_same(s->values[i], s->first[i]) || (known[i].flags & LOCAL) != 0)
			continue;
		log_change(s, i, false);
		go_back(s, i, copy_or_null(s->first[i]), out);
	}
}

bool settings_is_readonly(const struct settings *s)
{
	return strcmp(settings_get(s, SETTING_READ_ONLY), "on") == 0;
}

void settings_set_readonly(struct settings *s, bool is_readonly)
{
	size_t i = find(SETTING_READ_ONLY);

	log_change(s, i, true);
	free(s->values[i]);
	s->values[i] = mem_strdup(is_readonly ? "on" : "off");
}

void settings_warn(const struct settings *s, const struct sqlerr *warning, struct buf *out)
{
	if (!has_only(settings_get(s, "client_min_messages"), "error, fatal, panic"))
		msg_put_error(out, "WARNING", warning);
}

void settings_report(const struct settings *s, struct buf *out)
{
	size_t i;

	for (i = 0; i < KNOWN_COUNT; i++)
		if ((known[i].flags & REPORTED) != 0)
			msg_put_parameter_status(out, known[i].name, value_at(s, i));
}

/* pg_settings gives a time as a number of its unit. */
static json_t *describe_value(size_t i, const char *value)
{
	if ((known[i].flags & TIME) != 0)
		return json_sprintf("%" PRId64, strcmp(value, "0") == 0 ? 0 : parse_ms(value));
	return json_string(value);
}

static const char *type_of(size_t i)
{
	if ((known[i].flags & (TIME | INTEGER)) != 0)
		return "integer";
	if ((known[i].flags & SWITCH) != 0)
		return "bool";
	for (size_t k = 0; k < sizeof(choices) / sizeof(choices[0]); k++)
		if (strcmp(choices[k].name, known[i].name) == 0)
			return "enum";
	return "string";
}

static const char *source_of(const struct settings *s, size_t i)
{
	if (s->values[i] != NULL && !is_same(s->values[i], s->first[i]))
		return "session";
	return s->first[i] != NULL ? "client" : "default";
}

json_t *settings_describe(const struct settings *s)
{
	json_t *rows = json_array();

	for (size_t i = 0; i < KNOWN_COUNT; i++) {
		json_t *row =
		        json_pack("{s:s, s:s, s:s}", "name", known[i].name, "vartype", type_of(i), "source", source_of(s, i));

		json_object_set_new(row, "context",
		                    json_string((known[i].flags & (FIXED | IDENTITY)) != 0 ? "internal" : "user"));
		json_object_set_new(row, "setting", describe_value(i, value_at(s, i)));
		json_object_set_new(row, "boot_val", describe_value(i, known[i].value));
		json_object_set_new(row, "reset_val", describe_value(i, s->first[i] != NULL ? s->first[i] : known[i].value));
		if ((known[i].flags & TIME) != 0)
			json_object_set_new(row, "unit", json_string("ms"));
		json_array_append_new(rows, row);
	}
	return rows;
}

bool settings_at(const struct settings *s, size_t index, const char **ret_name, const char **ret_value)
{
	if (index >= KNOWN_COUNT)
		return false;
	*ret_name = known[index].name;
	*ret_value = value_at(s, index);
	return true;
}
