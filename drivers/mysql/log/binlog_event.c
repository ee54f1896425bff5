#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/mysql/log/binlog_event.h"

#include <stdio.h>
#include <string.h>
#include <uuid/uuid.h>

#define SET_TAGGED       1 /* the version of a GTID set's encoding, in the highest byte of its count */
#define TAG_MAX          32
#define COMMIT_TIME_SIZE 7
#define COMMIT_TIME_AT   42 /* in the body of MySQL's GTID event */
#define FLAG_STANDALONE  1  /* of MariaDB's GTID event */
#define FLAG_IGNORABLE   0x80
#define MAP_NAMES_AT     (HEADER_SIZE + 8)
#define UUID_SIZE        16

/* The head of each file: all that came before it. */
static size_t take_list(const unsigned char *body, size_t size, struct gtid_set *set)
{
	size_t count = size >= 4 ? little(body, 4) & 0xFFFFFFF : 0, i;
	char key[GTID_KEY_SIZE];

	for (i = 0; i < count && 4 + (i + 1) * 16 <= size; i++) {
		const unsigned char *p = body + 4 + i * 16;

		snprintf(key, sizeof key, "%u-%u", (unsigned)little(p, 4), (unsigned)little(p + 4, 4));
		gtid_add(set, key, 1, little(p + 8, 8));
	}
	return i;
}

/* Reads MySQL's serialization format. Any read beyond the end sets is_bad. */
struct reader {
	const unsigned char *at, *end;
	bool is_bad;
};

static const unsigned char *take_bytes(struct reader *r, uint64_t count)
{
	r->is_bad = r->is_bad || count > (size_t)(r->end - r->at);
	if (r->is_bad)
		return NULL;
	r->at += count;
	return r->at - count;
}

static uint64_t take_fixed(struct reader *r)
{
	const unsigned char *p = take_bytes(r, 8);

	return p != NULL ? little(p, 8) : 0;
}

/* The first byte's trailing one bits tell how many bytes follow. */
static uint64_t take_number(struct reader *r)
{
	const unsigned char *p = take_bytes(r, 1);
	int more = 0;

	while (p != NULL && more < 8 && (p[0] >> more & 1) != 0)
		more++;
	if (take_bytes(r, (uint64_t)more) == NULL || p == NULL)
		return 0;
	return more == 8 ? little(p + 1, 8) : little(p, more + 1) >> (more + 1);
}

/* Appends ":TAG" to a UUID, unless the tag is empty. */
static void take_tag(struct reader *r, char *key)
{
	uint64_t len = take_number(r);
	const unsigned char *tag = take_bytes(r, len);
	size_t used = strlen(key);

	r->is_bad = r->is_bad || len > TAG_MAX;
	if (!r->is_bad && len > 0)
		snprintf(key + used, GTID_KEY_SIZE - used, ":%.*s", (int)len, (const char *)tag);
}

/* Returns the number of intervals; set may be NULL. */
static size_t take_previous(struct reader *r, struct gtid_set *set)
{
	uint64_t header = take_fixed(r), version = header >> 56;
	uint64_t servers = version == SET_TAGGED ? header << 8 >> 16 : header;
	const unsigned char *uuid;
	char key[GTID_KEY_SIZE];
	size_t count = 0;

	r->is_bad = r->is_bad || version > SET_TAGGED;
	while (servers-- > 0 && (uuid = take_bytes(r, UUID_SIZE)) != NULL) {
		uuid_unparse_lower(uuid, key);
		if (version == SET_TAGGED)
			take_tag(r, key);
		for (uint64_t intervals = take_fixed(r); intervals > 0 && !r->is_bad; intervals--, count++) {
			uint64_t first = take_fixed(r), end = take_fixed(r);

			if (set != NULL && !r->is_bad)
				gtid_add(set, key, first, end - 1);
		}
	}
	return count;
}

static void take_field(struct reader *r, uint64_t id)
{
	r->is_bad = take_number(r) != id || r->is_bad;
}

/* After the format's version, size and last mandatory field come numbered fields: flags, UUID, number (signed) and tag. */
static void take_tagged(struct reader *r, struct binlog_state *s)
{
	unsigned char uuid[UUID_SIZE];

	for (int i = 0; i < 3; i++)
		take_number(r);
	take_field(r, 0);
	take_number(r);
	take_field(r, 1);
	for (int i = 0; i < UUID_SIZE; i++)
		uuid[i] = (unsigned char)take_number(r);
	uuid_unparse_lower(uuid, s->key);
	take_field(r, 2);
	s->number = take_number(r) >> 1;
	take_field(r, 3);
	take_tag(r, s->key);
}

static struct reader body_of(const unsigned char *event, size_t size)
{
	return (struct reader){event + HEADER_SIZE, event + size, false};
}

bool binlog_is_gtid(const unsigned char *event)
{
	return event[4] == EVENT_GTID_MARIADB || event[4] == EVENT_GTID_MYSQL || event[4] == EVENT_GTID_TAGGED_MYSQL;
}

/* The size of an event is stored in clear text in an encrypted MariaDB log too. */
size_t binlog_event_size(const unsigned char *data, size_t size, size_t at)
{
	size_t len = at + HEADER_SIZE <= size ? little(data + at + 9, 4) : 0;

	return len >= HEADER_SIZE && at + len <= size ? len : 0;
}

int binlog_check_magic(const unsigned char *data, size_t size, struct err *e)
{
	if (size < MAGIC_SIZE || memcmp(data, MAGIC, MAGIC_SIZE) != 0)
		return err_set(e, ERR_PROTOCOL, "the log is encrypted or damaged");
	return ERR_OK;
}

/* An event that is not understood may be a transaction, or hide some, so it is never skipped. */
static int check_event(const unsigned char *event, size_t size, struct err *e)
{
	unsigned type = event[4];
	size_t body_size = size - HEADER_SIZE;
	struct reader r = body_of(event, size);
	struct binlog_state unused;
	bool is_known = (type > 0 && type <= EVENT_LAST_MYSQL) || (type >= EVENT_FIRST_MARIADB && type <= EVENT_LAST_MARIADB);

	if (type == EVENT_ENCRYPTION_MARIADB)
		return err_set(e, ERR_PROTOCOL, "the log is encrypted");
	if (type == EVENT_GTID_TAGGED_MYSQL)
		take_tagged(&r, &unused);
	else if (type == EVENT_PREVIOUS_MYSQL)
		take_previous(&r, NULL);
	if (!is_known && (little(event + 17, 2) & FLAG_IGNORABLE) == 0)
		return err_set(e, ERR_PROTOCOL, "the log has an event of unknown type %u", type);
	if (r.is_bad || (type == EVENT_GTID_MARIADB && body_size < 13) || (type == EVENT_GTID_MYSQL && body_size < 25))
		return err_set(e, ERR_PROTOCOL, "the log has a damaged GTID event");
	return ERR_OK;
}

static void begin_transaction(const unsigned char *event, size_t size, struct binlog_state *s)
{
	const unsigned char *body = event + HEADER_SIZE;
	struct reader r = body_of(event, size);

	s->is_standalone = true; /* until its first statement opens a transaction */
	if (event[4] == EVENT_GTID_TAGGED_MYSQL) {
		take_tagged(&r, s);
	} else if (event[4] == EVENT_GTID_MARIADB) {
		snprintf(s->key, sizeof s->key, "%u-%u", (unsigned)little(body + 8, 4), (unsigned)little(event + 5, 4));
		s->number = little(body, 8);
		s->is_standalone = (body[12] & FLAG_STANDALONE) != 0;
	} else {
		uuid_unparse_lower(body + 1, s->key);
		s->number = little(body + 1 + UUID_SIZE, 8);
	}
}

/* A MariaDB GTID stands for all earlier ones of its domain and server. */
static uint64_t first_number(const struct binlog_state *s)
{
	return strlen(s->key) >= 36 ? s->number : 1;
}

/* The text ends the event, except for an optional checksum. */
static bool query_ends_with(const struct binlog_statement *q, const char *word)
{
	size_t n = strlen(word);

	return (q->text_len >= n && memcmp(q->text + q->text_len - n, word, n) == 0) ||
	       (q->text_len >= n + CHECKSUM_SIZE && memcmp(q->text + q->text_len - CHECKSUM_SIZE - n, word, n) == 0);
}

static bool query_starts_with(const struct binlog_statement *q, const char *word)
{
	return q->text_len >= strlen(word) && memcmp(q->text, word, strlen(word)) == 0;
}

static bool query_is(const struct binlog_statement *q, const char *word)
{
	return query_starts_with(q, word) && (q->text_len == strlen(word) || q->text_len == strlen(word) + CHECKSUM_SIZE);
}

bool binlog_parse_query(const unsigned char *event, size_t size, struct binlog_statement *ret)
{
	struct reader r = body_of(event, size);
	const unsigned char *header = take_bytes(&r, QUERY_HEADER_SIZE);

	if (header == NULL)
		return false;
	ret->variables_len = little(header + 11, 2);
	ret->variables = take_bytes(&r, ret->variables_len);
	ret->database = (const char *)take_bytes(&r, header[8] + 1U);
	ret->text = r.at;
	ret->text_len = (size_t)(r.end - r.at);
	return !r.is_bad;
}

/* Each name has its length before it and a zero after it. */
bool binlog_parse_table_map(const unsigned char *event, size_t size, const char **ret_database, const char **ret_table)
{
	size_t table_at;

	if (event[4] != EVENT_TABLE_MAP || size <= MAP_NAMES_AT)
		return false;
	table_at = MAP_NAMES_AT + event[MAP_NAMES_AT] + 3U;
	if (table_at >= size || memchr(event + table_at, '\0', size - table_at) == NULL)
		return false;
	*ret_database = (const char *)event + MAP_NAMES_AT + 1;
	*ret_table = (const char *)event + table_at;
	return true;
}

/* Returns whether the statement completes the open transaction. */
static bool take_query(const unsigned char *event, size_t size, struct binlog_state *s)
{
	struct binlog_statement q;

	if (!binlog_parse_query(event, size, &q))
		return false;
	if (query_is(&q, "BEGIN") || query_starts_with(&q, "XA START ") || query_ends_with(&q, "START TRANSACTION"))
		s->is_standalone = false;
	return s->is_standalone || query_is(&q, "COMMIT") || query_is(&q, "ROLLBACK");
}

int binlog_take_event(const unsigned char *event, size_t size, struct binlog_state *s, struct err *e)
{
	struct reader r = body_of(event, size);
	bool is_complete = false;

	TRY(check_event(event, size, e));
	switch (event[4]) {
	case EVENT_LIST_MARIADB:
		s->count += take_list(event + HEADER_SIZE, size - HEADER_SIZE, &s->set);
		break;
	case EVENT_PREVIOUS_MYSQL:
		s->count += take_previous(&r, &s->set);
		break;
	case EVENT_GTID_MARIADB:
	case EVENT_GTID_MYSQL:
	case EVENT_GTID_TAGGED_MYSQL:
		begin_transaction(event, size, s);
		break;
	case EVENT_XID:
	case EVENT_XA_PREPARE:
	case EVENT_PAYLOAD_MYSQL:
		is_complete = true;
		break;
	case EVENT_QUERY:
		is_complete = take_query(event, size, s);
		break;
	case EVENT_QUERY_COMPRESSED_MARIADB: /* COMMIT and ROLLBACK are too short to be compressed */
		is_complete = s->is_standalone;
		break;
	default:
		break;
	}
	if (is_complete && s->key[0] != '\0') {
		gtid_add(&s->set, s->key, first_number(s), s->number);
		s->key[0] = '\0';
		s->count++;
	}
	return ERR_OK;
}

int binlog_scan(const unsigned char *data, size_t size, struct binlog_state *state, struct err *e)
{
	size_t at = MAGIC_SIZE, last = at, len;

	TRY(binlog_check_magic(data, size, e));
	if (binlog_event_size(data, size, at) == 0 || data[at + 4] != EVENT_FORMAT)
		return err_set(e, ERR_PROTOCOL, "the log's header is damaged");
	for (; (len = binlog_event_size(data, size, at)) != 0; at += len) {
		TRY(binlog_take_event(data + at, len, state, e));
		last = at;
	}
	state->is_closed = at == size && (little(data + MAGIC_SIZE + 17, 2) & FLAG_IN_USE) == 0;
	state->lacks_successor = state->is_closed && data[last + 4] == EVENT_ROTATE;
	return ERR_OK;
}

bool binlog_begins_unknown(const unsigned char *event, const struct binlog_state *s, const struct gtid_set *known)
{
	struct gtid_range one = {.first = first_number(s), .last = s->number};

	if (!binlog_is_gtid(event))
		return false;
	STR_COPY(one.key, s->key);
	return !gtid_is_within(&(struct gtid_set){&one, 1, 1}, known, NULL);
}

int binlog_find(const unsigned char *data, size_t size, const struct gtid_set *known, size_t *ret_offset, struct err *e)
{
	struct binlog_state s = {0};
	size_t at = MAGIC_SIZE, len;

	*ret_offset = 0;
	TRY(binlog_check_magic(data, size, e));
	for (; *ret_offset == 0 && (len = binlog_event_size(data, size, at)) != 0; at += len) {
		TRY(check_event(data + at, len, e));
		if (!binlog_is_gtid(data + at))
			continue;
		begin_transaction(data + at, len, &s);
		if (binlog_begins_unknown(data + at, &s, known))
			*ret_offset = at;
	}
	return ERR_OK;
}

bool binlog_is_revocable(const unsigned char *data, size_t size, size_t offset)
{
	struct binlog_state s = {0};
	size_t len;

	if (binlog_event_size(data, size, MAGIC_SIZE) == 0 || (little(data + MAGIC_SIZE + 17, 2) & FLAG_IN_USE) == 0)
		return false;
	for (size_t at = offset; (len = binlog_event_size(data, size, at)) != 0; at += len) {
		const unsigned char *event = data + at;

		if (check_event(event, len, NULL) != ERR_OK || event[4] == EVENT_XA_PREPARE || event[4] == EVENT_PAYLOAD_MYSQL)
			return false;
		if (binlog_is_gtid(event))
			begin_transaction(event, len, &s);
		/* DDL and changes of other engines end with a statement instead of an XID. */
		if (event[4] == EVENT_QUERY && take_query(event, len, &s))
			return false;
	}
	return true;
}

/* MariaDB logs whole seconds. MySQL logs the microsecond on this server and then, if it differs, the one on the primary. */
int64_t binlog_commit_ms(const unsigned char *event, size_t size)
{
	struct reader r = body_of(event, size);
	struct binlog_state unused;
	const unsigned char *at;
	uint64_t microseconds = 0;

	if (event[4] == EVENT_GTID_TAGGED_MYSQL) {
		take_tagged(&r, &unused);
		while (take_number(&r) <= 7 && !r.is_bad) /* the times are the fields 6 and 7 */
			microseconds = take_number(&r);
	} else if (event[4] == EVENT_GTID_MYSQL) {
		take_bytes(&r, COMMIT_TIME_AT);
		at = take_bytes(&r, COMMIT_TIME_SIZE);
		if (at != NULL && (at[COMMIT_TIME_SIZE - 1] & 0x80) != 0)
			at = take_bytes(&r, COMMIT_TIME_SIZE);
		if (at != NULL)
			microseconds = little(at, COMMIT_TIME_SIZE);
	}
	if (microseconds == 0)
		return (int64_t)little(event, 4) * 1000 + 999;
	return (int64_t)(microseconds / 1000);
}
