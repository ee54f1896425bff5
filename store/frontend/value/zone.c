#include "store/frontend/value/zone.h"

#include "store/frontend/pg/types_time.h"

#include <ctype.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define TZDATA         "/usr/share/zoneinfo/"
#define FILE_MAX_BYTES 65536
#define HEADER_BYTES   44
#define NAME_SIZE      64
#define DAY_S          86400
#define OFFSET_MAX_S   (16 * 3600 - 1)

/* POSIX's Mm.w.d/time: when daylight saving time starts or ends. */
struct yearly_change {
	int month, week, weekday;
	int32_t time;
};

/* A TZif file (RFC 8536). The pointers lead into its block of 64-bit data. */
struct zone_rules {
	struct zone_rules *next;
	char name[NAME_SIZE];
	const unsigned char *times, *indexes, *types;
	size_t count;
	bool has_dst; /* after the last transition, by the footer */
	int32_t standard, dst;
	struct yearly_change start, stop;
	unsigned char file[];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct zone_rules *loaded;

/* --- POSIX notation --- */

static void skip_abbreviation(const char **s)
{
	if (**s == '<' && strchr(*s, '>') != NULL)
		*s = strchr(*s, '>') + 1;
	else
		while (isalpha((unsigned char)**s))
			++*s;
}

/* [+-]h[:m[:s]] */
static bool read_clock(const char **s, int32_t *ret)
{
	int sign = **s == '-' ? -1 : 1, unit;
	const char *at = *s + (**s == '-' || **s == '+');
	char *end;

	*ret = 0;
	for (unit = 3600; unit > 0; unit /= 60, at = end + 1) {
		long n = isdigit((unsigned char)*at) ? strtol(at, &end, 10) : -1;

		if (n < 0 || n > (unit == 3600 ? 167 : 59))
			return false;
		*ret += sign * (int32_t)n * unit;
		*s = end;
		if (*end != ':')
			break;
	}
	return true;
}

static bool read_change(const char **s, struct yearly_change *c)
{
	int used = 0;

	if (sscanf(*s, ",M%2d.%1d.%1d%n", &c->month, &c->week, &c->weekday, &used) != 3)
		return false;
	*s += used;
	c->time = 7200;
	if (**s != '/')
		return true;
	++*s;
	return read_clock(s, &c->time);
}

static void read_footer(struct zone_rules *r, const char *s)
{
	skip_abbreviation(&s);
	if (!read_clock(&s, &r->standard))
		return;
	r->standard = -r->standard;
	skip_abbreviation(&s);
	r->dst = read_clock(&s, &r->dst) ? -r->dst : r->standard + 3600;
	r->has_dst = read_change(&s, &r->start) && read_change(&s, &r->stop);
}

/* --- files --- */

static int64_t read_signed(const unsigned char *p, size_t size)
{
	uint64_t v = p[0] >= 0x80 ? UINT64_MAX : 0;
	size_t i;

	for (i = 0; i < size; i++)
		v = v << 8 | p[i];
	return (int64_t)v;
}

static size_t count_at(const unsigned char *header, size_t index)
{
	return (uint32_t)read_signed(header + 20 + 4 * index, 4);
}

static size_t block_size(const unsigned char *h, size_t time_size)
{
	return HEADER_BYTES + count_at(h, 0) + count_at(h, 1) + count_at(h, 2) * (time_size + 4) +
	       count_at(h, 3) * (time_size + 1) + count_at(h, 4) * 6 + count_at(h, 5);
}

static bool parse_file(struct zone_rules *r, size_t len)
{
	const unsigned char *h = r->file;
	size_t first, i;

	if (len < HEADER_BYTES || memcmp(h, "TZif", 4) != 0 || h[4] < '2' || (first = block_size(h, 4)) + HEADER_BYTES > len)
		return false;
	h += first;
	if (first + block_size(h, 8) >= len || count_at(h, 4) == 0 || count_at(h, 2) != 0) /* no leap seconds */
		return false;
	r->count = count_at(h, 3);
	r->times = h + HEADER_BYTES;
	r->indexes = r->times + 8 * r->count;
	r->types = r->indexes + r->count;
	for (i = 0; i < r->count; i++)
		if (r->indexes[i] >= count_at(h, 4))
			return false;
	read_footer(r, (const char *)h + block_size(h, 8) + 1);
	return true;
}

static struct zone_rules *load(const char *name)
{
	char path[sizeof(TZDATA) + NAME_SIZE];
	struct zone_rules *r;
	long size;
	FILE *f;

	snprintf(path, sizeof(path), TZDATA "%s", name);
	f = fopen(path, "re");
	if (f == NULL)
		return NULL;
	size = fseek(f, 0, SEEK_END) == 0 ? ftell(f) : 0;
	size = size > 0 && size <= FILE_MAX_BYTES && fseek(f, 0, SEEK_SET) == 0 ? size : 0;
	r = mem_alloc(sizeof(*r) + (size_t)size + 1);
	STR_COPY(r->name, name);
	if (!parse_file(r, fread(r->file, 1, (size_t)size, f))) {
		free(r);
		r = NULL;
	}
	fclose(f);
	return r;
}

/* No dots, and one spelling per file: the name stays inside the directory, and the list is bounded. */
static bool is_file_name(const char *name)
{
	const char *c;

	for (c = name; *c != '\0'; c++)
		if (!isalnum((unsigned char)*c) && strchr("_+-/", *c) == NULL)
			return false;
	return isupper((unsigned char)name[0]) && c - name < NAME_SIZE && strstr(name, "//") == NULL;
}

static const struct zone_rules *find_rules(const char *name)
{
	struct zone_rules *r;

	if (!is_file_name(name))
		return NULL;
	pthread_mutex_lock(&lock);
	for (r = loaded; r != NULL && strcmp(r->name, name) != 0;)
		r = r->next;
	if (r == NULL && (r = load(name)) != NULL) {
		r->next = loaded;
		loaded = r;
	}
	pthread_mutex_unlock(&lock);
	return r;
}

static bool read_fixed(const char *name, int32_t *ret)
{
	char *end;
	double hours = strtod(name, &end);

	if (end != name && *end == '\0') {
		*ret = hours > -16 && hours < 16 ? (int32_t)(hours * 3600) : INT32_MAX;
	} else {
		skip_abbreviation(&name);
		if (!read_clock(&name, ret) || *name != '\0')
			return false;
		*ret = -*ret;
	}
	return abs(*ret) <= OFFSET_MAX_S;
}

static int find_zone(const char *name, struct zone *ret, struct sqlerr *e)
{
	struct zone z = {0};
	bool is_utc = strcasecmp(name, "UTC") == 0 || strcasecmp(name, "Etc/UTC") == 0 || strcasecmp(name, "GMT") == 0;

	if (!is_utc && !read_fixed(name, &z.offset) && (z.rules = find_rules(name)) == NULL) {
		sqlerr_set(e, "22023", "time zone \"%.64s\" not recognized", name);
		sqlerr_hint(e, "Use an offset, or a name exactly as it is spelt in " TZDATA " on every node.");
		return ERR_SQL;
	}
	*ret = z;
	return ERR_OK;
}

static bool cut_suffix(char *name, const char *suffix)
{
	char *last = strrchr(name, suffix[0]);

	if (last == NULL || strcmp(last, suffix) != 0)
		return false;
	*last = '\0';
	return true;
}

static int find_with_styles(const char *name, struct zone *ret, struct sqlerr *e)
{
	enum date_order order = DATE_MONTH_FIRST;
	char plain[ZONE_NAME_SIZE];
	bool has_iso_intervals;

	if (strchr(name, ';') == NULL || !STR_COPY(plain, name))
		return find_zone(name, ret, e);
	if (cut_suffix(plain, ZONE_DAY_FIRST))
		order = DATE_DAY_FIRST;
	else if (cut_suffix(plain, ZONE_YEAR_FIRST))
		order = DATE_YEAR_FIRST;
	has_iso_intervals = cut_suffix(plain, ZONE_ISO_INTERVALS);
	if (find_zone(plain, ret, e) != ERR_OK)
		return ERR_SQL;
	ret->has_iso_intervals = has_iso_intervals;
	ret->date_order = order;
	return ERR_OK;
}

/* A statement names its zone again for each row. Rules are never unloaded, so the answer stays right. */
int zone_find(const char *name, struct zone *ret, struct sqlerr *e)
{
	static thread_local char last_name[ZONE_NAME_SIZE];
	static thread_local struct zone last;

	if (name[0] == '\0' || strcmp(name, last_name) != 0) {
		if (find_with_styles(name, &last, e) != ERR_OK)
			return ERR_SQL;
		if (!STR_COPY(last_name, name))
			last_name[0] = '\0';
	}
	*ret = last;
	return ERR_OK;
}

/* --- offsets --- */

static int64_t change_in(int64_t year, const struct yearly_change *c)
{
	int64_t first = calendar_days(year, c->month, 1), next = calendar_days(year, c->month + 1, 1);
	int64_t day = first + ((c->weekday - first - 6) % 7 + 7) % 7 + 7 * (c->week - 1); /* day 0 is a Saturday */

	return (day - (day >= next ? 7 : 0) + UNIX_DAYS) * DAY_S + c->time;
}

static int32_t yearly_offset(const struct zone_rules *r, int64_t utc)
{
	int64_t year, start, stop;
	int month, day;

	calendar_date(floor_div(utc + r->standard, DAY_S) - UNIX_DAYS, &year, &month, &day);
	start = change_in(year, &r->start) - r->standard;
	stop = change_in(year, &r->stop) - r->dst;
	return (start < stop ? utc >= start && utc < stop : utc >= start || utc < stop) ? r->dst : r->standard;
}

int32_t zone_offset_at(const struct zone *z, int64_t utc)
{
	const struct zone_rules *r = z->rules;
	size_t low = 0, high;

	if (r == NULL)
		return z->offset;
	for (high = r->count; low < high;) {
		size_t middle = (low + high) / 2;

		if (read_signed(r->times + 8 * middle, 8) <= utc)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == r->count && r->has_dst)
		return yearly_offset(r, utc);
	return (int32_t)read_signed(r->types + 6 * (low > 0 ? r->indexes[low - 1] : 0), 4);
}

int32_t zone_offset_of_local(const struct zone *z, int64_t local)
{
	int32_t before = zone_offset_at(z, local - DAY_S), after = zone_offset_at(z, local + DAY_S);

	return zone_offset_at(z, local - after) == after ? after : before;
}
