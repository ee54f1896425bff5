#include "store/frontend/session/watch_span.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/session/watch.h"
#include "store/shim/connection.h"
#include "store/shim/history.h"
#include "store/shim/history_row.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

enum column { REVISION, ORDINAL, IS_LAST, CHANGED_AT, USER, OPERATION, OLD_ROW, NEW_ROW, TYPES, COMPLETE_SINCE };

int watch_place_compare(struct watch_place a, struct watch_place b)
{
	if (a.revision != b.revision)
		return a.revision < b.revision ? -1 : 1;
	return (a.ordinal > b.ordinal) - (a.ordinal < b.ordinal);
}

void watch_span_done(struct watch_span *s)
{
	buf_done(&s->messages);
	free(s->items);
	*s = (struct watch_span){};
}

struct watch_place watch_span_end(const struct watch_span *s)
{
	assert(s->count > 0);
	return s->items[s->count - 1].place;
}

static void add_item(struct watch_span *s, struct watch_place place, size_t end)
{
	if (s->count == s->capacity) {
		s->capacity = MAX(2 * s->capacity, 8);
		s->items = mem_resize(s->items, s->capacity * sizeof(*s->items));
	}
	s->items[s->count++] = (struct watch_item){place, end};
}

/* --- reading --- */

/* The first row is the change that the watcher has had last, which proves that this is still the same history. */
void watch_span_put_query(struct buf *sql, const char *table)
{
	AUTO(sqlite3_free_local) char *history = sqlite3_mprintf("\"" HISTORY_PREFIX "%w\"", table);

	buf_printf(sql,
	           "SELECT revision, ordinal, is_last, changed_at, user_name, operation, old_row, new_row, types,"
	           " (SELECT complete_since FROM %1$s ORDER BY revision DESC, ordinal DESC LIMIT 1) FROM %1$s"
	           " WHERE (revision, ordinal) >= (?1, (SELECT max(ordinal) FROM %1$s WHERE revision = ?1 AND ordinal <= ?2))"
	           " ORDER BY revision, ordinal LIMIT %2$d",
	           history, WATCH_SPAN_ROWS);
}

static const char *text_of(const struct dq_value *v)
{
	return v->type == DQ_TEXT ? v->u.s.data : "null";
}

static void put_table(struct buf *payload, const char *table)
{
	buf_puts(payload, "{\"table\":");
	history_put_string(payload, table);
}

/* The process id is 0, so that all sessions get the same bytes. The revision is a string: many parsers round above 2^53. */
static void put_change(struct buf *out, const char *table, const struct dq_value *row)
{
	size_t start = msg_begin(out, 'A');

	msg_put_i32(out, 0);
	msg_put_string(out, WATCH_CHANNEL);
	put_table(out, table);
	buf_printf(out,
	           ",\"rev\":\"%" PRId64 "\",\"ordinal\":%" PRId64 ",\"last\":%s,\"at\":\"%s\",\"user\":", row[REVISION].u.i,
	           row[ORDINAL].u.i, row[IS_LAST].u.i != 0 ? "true" : "false", text_of(&row[CHANGED_AT]));
	history_put_string(out, text_of(&row[USER]));
	buf_printf(out, ",\"op\":\"%s\",\"old\":%s,\"new\":%s,\"types\":\"%s\"", text_of(&row[OPERATION]),
	           text_of(&row[OLD_ROW]), text_of(&row[NEW_ROW]), text_of(&row[TYPES]));
	msg_put_string(out, "}");
	msg_end(out, start);
}

bool watch_span_add_row(struct watch_span *s, const char *table, struct watch_place from, const struct dq_value *row)
{
	struct watch_place place = {row[REVISION].u.i, row[IS_LAST].u.i != 0 ? WATCH_WHOLE : row[ORDINAL].u.i};

	if (s->count > 0) {
		if (strcmp(text_of(&row[OPERATION]), HISTORY_REREAD) == 0)
			return false;
		put_change(&s->messages, table, row);
		add_item(s, place, s->messages.len);
		return true;
	}

	if (place.revision != from.revision || row[COMPLETE_SINCE].u.i > from.revision)
		return false;
	/* A client can name the place in other ways: by the ordinal of a commit's last change, or of another table's. */
	if (watch_place_compare(place, from) < 0)
		place = from;
	if (watch_place_compare(place, from) > 0)
		add_item(s, from, 0);
	add_item(s, place, 0);
	return true;
}

void watch_put_reread(struct buf *payload, const char *table)
{
	put_table(payload, table);
	buf_puts(payload, ",\"op\":\"" HISTORY_REREAD "\"}");
}

/* --- keeping and sending --- */

void watch_span_append(struct watch_span *s, const struct watch_span *next)
{
	size_t base = s->messages.len;

	assert(watch_place_compare(watch_span_end(s), next->items[0].place) == 0);
	if (next->messages.len > 0)
		buf_add(&s->messages, next->messages.data, next->messages.len);
	for (size_t i = 1; i < next->count; i++)
		add_item(s, next->items[i].place, base + next->items[i].end);
}

void watch_span_forget(struct watch_span *s, size_t index)
{
	struct watch_span rest = {};
	size_t base = s->items[index].end;

	if (s->messages.len > base)
		buf_add(&rest.messages, s->messages.data + base, s->messages.len - base);
	for (size_t i = index; i < s->count; i++)
		add_item(&rest, s->items[i].place, s->items[i].end - base);
	watch_span_done(s);
	*s = rest;
}

static int compare_cb(const void *place, const void *item)
{
	return watch_place_compare(*(const struct watch_place *)place, ((const struct watch_item *)item)->place);
}

bool watch_span_find(const struct watch_span *s, struct watch_place place, size_t *ret_index)
{
	const struct watch_item *item = s->count > 0 ? bsearch(&place, s->items, s->count, sizeof(*item), compare_cb) : nullptr;

	if (item != nullptr)
		*ret_index = (size_t)(item - s->items);
	return item != nullptr;
}

size_t watch_span_copy(const struct watch_span *s, size_t index, size_t max_bytes, struct buf *out)
{
	size_t start = s->items[index].end;

	while (index + 1 < s->count && s->items[index].end - start < max_bytes)
		index++;
	if (s->items[index].end > start)
		buf_add(out, s->messages.data + start, s->items[index].end - start);
	return index;
}
