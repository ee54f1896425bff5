#include "core/base/try.h"
#include "drivers/mysql/log/gtid.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uuid/uuid.h>

/* MySQL's keys begin with a UUID; MariaDB's are two numbers. */
static bool is_uuid(const char *key)
{
	uuid_t bytes;

	return uuid_parse_range(key, key + strnlen(key, UUID_STR_LEN - 1), bytes) == 0;
}

void gtid_add(struct gtid_set *s, const char *key, uint64_t first, uint64_t last)
{
	size_t i = 0;

	while (i < s->count) {
		struct gtid_range *r = &s->ranges[i];

		if (strcmp(r->key, key) != 0 || r->last + 1 < first || last + 1 < r->first) {
			i++;
			continue;
		}
		first = r->first < first ? r->first : first;
		last = r->last > last ? r->last : last;
		*r = s->ranges[--s->count];
		i = 0;
	}
	if (s->count == s->cap) {
		s->cap = s->cap > 0 ? 2 * s->cap : 8;
		s->ranges = mem_resize(s->ranges, s->cap * sizeof *s->ranges);
	}
	str_copy(s->ranges[s->count].key, GTID_KEY_SIZE, key);
	s->ranges[s->count].first = first;
	s->ranges[s->count++].last = last;
}

void gtid_add_all(struct gtid_set *s, const struct gtid_set *more)
{
	for (size_t i = 0; i < more->count; i++)
		gtid_add(s, more->ranges[i].key, more->ranges[i].first, more->ranges[i].last);
}

void gtid_done(struct gtid_set *s)
{
	free(s->ranges);
	memset(s, 0, sizeof *s);
}

/* "1-77", "80" or a tag, up to the next colon. */
static int parse_part(struct gtid_set *s, const char *uuid, char *key, const char *part, struct err *e)
{
	uint64_t first, last;
	int n = sscanf(part, "%" SCNu64 "-%" SCNu64, &first, &last);

	if (!isdigit((unsigned char)part[0])) {
		snprintf(key, GTID_KEY_SIZE, "%.36s:%.40s", uuid, part);
		return ERR_OK;
	}
	if (n < 1 || first == 0 || (n == 2 && last < first))
		return err_set(e, ERR_PROTOCOL, "invalid GTID range \"%.60s\"", part);
	gtid_add(s, key, first, n == 2 ? last : first);
	return ERR_OK;
}

static int parse_one(struct gtid_set *s, char *text, struct err *e)
{
	char key[GTID_KEY_SIZE], *save = NULL, *part;
	unsigned domain, server;
	uint64_t number;

	if (!is_uuid(text)) {
		if (sscanf(text, "%u-%u-%" SCNu64, &domain, &server, &number) != 3)
			return err_set(e, ERR_PROTOCOL, "invalid GTID \"%.60s\"", text);
		snprintf(key, sizeof key, "%u-%u", domain, server);
		gtid_add(s, key, 1, number);
		return ERR_OK;
	}
	char *uuid = strtok_r(text, ":", &save);
	str_copy(key, sizeof key, uuid);
	while ((part = strtok_r(NULL, ":", &save)) != NULL)
		TRY(parse_part(s, uuid, key, part, e));
	return ERR_OK;
}

int gtid_parse(struct gtid_set *s, const char *text, struct err *e)
{
	AUTO(free_local) char *copy = mem_strdup(text);
	char *save = NULL;

	for (char *one = strtok_r(copy, ", \n\t", &save); one != NULL; one = strtok_r(NULL, ", \n\t", &save))
		TRY(parse_one(s, one, e));
	return ERR_OK;
}

void gtid_format(const struct gtid_set *s, struct buf *out)
{
	buf_puts(out, "");
	for (size_t i = 0; i < s->count; i++) {
		buf_printf(out, "%s%s", i > 0 ? "," : "", s->ranges[i].key);
		if (is_uuid(s->ranges[i].key))
			buf_printf(out, ":%" PRIu64, s->ranges[i].first);
		buf_printf(out, "-%" PRIu64, s->ranges[i].last);
	}
}

static bool is_mark(const struct gtid_range *r)
{
	if (is_uuid(r->key))
		return strncmp(r->key, GTID_MARK_UUID, strlen(GTID_MARK_UUID)) == 0;
	return strtoul(r->key, NULL, 10) >= GTID_MARK_DOMAIN;
}

/* In a domain of MariaDB only the highest number counts, whoever wrote it. */
static bool is_last_of_domain(const struct gtid_set *s, size_t at)
{
	size_t len = strcspn(s->ranges[at].key, "-") + 1, i;

	for (i = 0; i < s->count; i++)
		if (i != at && strncmp(s->ranges[i].key, s->ranges[at].key, len) == 0 &&
		    (s->ranges[i].last > s->ranges[at].last || (s->ranges[i].last == s->ranges[at].last && i < at)))
			return false;
	return true;
}

void gtid_list(const struct gtid_set *s, bool with_all, struct buf *out)
{
	size_t i;
	int is_last;

	for (is_last = with_all ? 0 : 1; is_last <= 1; is_last++)
		for (i = 0; i < s->count; i++)
			if (is_last_of_domain(s, i) == (is_last != 0))
				buf_printf(out, "%s%s-%" PRIu64, out->len > 0 ? "," : "", s->ranges[i].key, s->ranges[i].last);
}

uint64_t gtid_position(const struct gtid_set *s)
{
	uint64_t sum = 0;
	size_t i;

	for (i = 0; i < s->count; i++)
		if (is_uuid(s->ranges[i].key) || is_last_of_domain(s, i))
			sum += s->ranges[i].last - s->ranges[i].first + 1;
	return sum;
}

uint32_t gtid_timeline(const struct gtid_set *s)
{
	uint64_t last = 0;
	size_t i;

	for (i = 0; i < s->count; i++)
		if (is_mark(&s->ranges[i]) && s->ranges[i].last > last)
			last = s->ranges[i].last;
	return (uint32_t)last;
}

static bool is_mark_of(const struct gtid_range *r, const char *system)
{
	size_t len = strlen(system);

	return is_mark(r) && strncmp(r->key, system, len) == 0 && (r->key[len] == '\0' || r->key[len] == '-');
}

uint64_t gtid_mark_number(const struct gtid_set *s, const char *system, uint64_t epoch)
{
	uint64_t foreign = 0;

	for (size_t i = 0; i < s->count; i++)
		if (is_mark(&s->ranges[i]) && !is_mark_of(&s->ranges[i], system) && s->ranges[i].last > foreign)
			foreign = s->ranges[i].last;
	return foreign + epoch;
}

void gtid_system(const struct gtid_set *s, const char *expected, char *buf, size_t cap)
{
	const struct gtid_range *last = NULL;

	for (const struct gtid_range *r = s->ranges; r != NULL && r < s->ranges + s->count; r++) {
		if (is_mark_of(r, expected)) {
			last = r;
			break;
		}
		if (is_mark(r) && (last == NULL || r->last > last->last))
			last = r;
	}
	str_copy(buf, cap, last != NULL ? last->key : "");
	if (!is_uuid(buf))
		buf[strcspn(buf, "-")] = '\0';
}

void gtid_position_text(const struct gtid_set *s, char *buf, size_t cap)
{
	if (s->count > 0 && is_uuid(s->ranges[0].key))
		snprintf(buf, cap, "%" PRIu64, gtid_position(s));
	else
		gtid_text(s, buf, cap);
}

void gtid_text(const struct gtid_set *s, char *buf, size_t cap)
{
	const struct gtid_range *last = NULL;
	size_t i;

	for (i = 0; i < s->count; i++)
		if (!is_mark(&s->ranges[i]) && (last == NULL || s->ranges[i].last > last->last))
			last = &s->ranges[i];
	buf[0] = '\0';
	if (last != NULL)
		snprintf(buf, cap, "%s%c%" PRIu64, last->key, is_uuid(last->key) ? ':' : '-', last->last);
}

bool gtid_has_range(const struct gtid_set *s, const struct gtid_range *r)
{
	size_t i;

	for (i = 0; i < s->count; i++)
		if (strcmp(s->ranges[i].key, r->key) == 0 && s->ranges[i].first <= r->first && s->ranges[i].last >= r->last)
			return true;
	return false;
}

bool gtid_limit(struct gtid_set *s, const struct gtid_set *bound)
{
	bool is_cut = false;

	for (size_t i = 0; i < s->count; i++) {
		for (size_t k = 0; k < bound->count; k++) {
			if (strcmp(s->ranges[i].key, bound->ranges[k].key) == 0 && s->ranges[i].last > bound->ranges[k].last) {
				s->ranges[i].last = bound->ranges[k].last;
				is_cut = true;
			}
		}
	}
	return is_cut;
}

void gtid_align(struct gtid_set *s, const struct gtid_set *bound)
{
	for (size_t i = 0; i < s->count; i++)
		for (size_t k = 0; k < bound->count; k++)
			if (strcmp(s->ranges[i].key, bound->ranges[k].key) == 0)
				s->ranges[i].last = bound->ranges[k].last;
}

bool gtid_is_within(const struct gtid_set *s, const struct gtid_set *other, const struct gtid_range **ret_extra)
{
	size_t i;

	for (i = 0; i < s->count; i++)
		if (!gtid_has_range(other, &s->ranges[i])) {
			if (ret_extra != NULL)
				*ret_extra = &s->ranges[i];
			return false;
		}
	return true;
}

static bool has_reached_in_domain(const struct gtid_set *s, const struct gtid_range *r)
{
	for (size_t i = 0; i < s->count; i++)
		if (strtoul(s->ranges[i].key, NULL, 10) == strtoul(r->key, NULL, 10) && s->ranges[i].last >= r->last)
			return true;
	return false;
}

bool gtid_is_applied(const struct gtid_set *s, const struct gtid_set *applied)
{
	if (s->count > 0 && is_uuid(s->ranges[0].key))
		return gtid_is_within(s, applied, NULL);
	for (size_t i = 0; i < s->count; i++)
		if (!has_reached_in_domain(applied, &s->ranges[i]))
			return false;
	return true;
}
