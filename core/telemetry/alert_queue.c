#include "core/telemetry/alert_queue.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/node/notes.h"
#include "core/records/records.h"
#include "core/telemetry/alert_rows.h"
#include "core/telemetry/alert_sink.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS       2000
#define QUERY_MS       5000
#define FAILING_AFTER  3      /* failed attempts in a row */
#define AWAY_MAX_MS    60000  /* the longest back-off from a sink that does not answer */
#define REFUSED_MAX_MS 300000 /* and from one that refuses, since each attempt offers it up to BATCH notifications */
#define BATCH          "16"

/* A row is named notify:SINK:NUMBER. The numbers have 16 digits and rise with every notification, whatever the clocks do. */
#define ROW_NAME    "printf('notify:%s:%016d', ?, ?)"
#define ROW_NUMBER  "CAST(substr(p.name, -16) AS INTEGER)"
#define ROWS_OF_S   "policy p WHERE p.name > 'notify:' || s.name || ':' AND p.name < 'notify:' || s.name || ';'"
#define LAST_NUMBER "coalesce((SELECT CAST(value AS INTEGER) FROM policy WHERE name = 'notify_last'), 0)"

/* clang-format off */
/* An alert that is already resolved still gets both notifications. */
static const char fill_sql[] =
        "INSERT INTO policy (name, value) SELECT printf('notify:%s:%016d', s.name, "
        LAST_NUMBER " + row_number() OVER (ORDER BY severity = 'critical' DESC, id, step)), "
        ALERT_JSON("iif(step = 2, ended_at, 0)") " "
        "FROM alert, (SELECT 1 AS step UNION ALL SELECT 2), secret_alert_sink s WHERE NOT " SINK_IS_HELD " "
        "AND step > iif(s.target = 'command', commanded, told) AND step <= iif(ended_at > 0, 2, 1);"
        "INSERT OR REPLACE INTO policy (name, value) SELECT 'notify_last', "
        "max(" LAST_NUMBER ", coalesce(max(" ROW_NUMBER "), 0)) FROM policy p WHERE p.name GLOB 'notify:*';"
        "UPDATE alert SET told = iif(ended_at > 0, 2, 1), commanded = iif(ended_at > 0, 2, 1) WHERE " ALERT_IS_DUE;

/* For each sink: [name, target, secret, the numbers of its rows, the first rows as [number, alert]]. */
static const char read_sql[] =
        "SELECT json_group_array(json_array(name, target, secret, "
        "(SELECT json_group_array(" ROW_NUMBER " ORDER BY p.name) FROM " ROWS_OF_S "), "
        "(SELECT json_group_array(json_array(" ROW_NUMBER ", json(p.value)) ORDER BY p.name) "
        "FROM (SELECT * FROM " ROWS_OF_S " ORDER BY p.name LIMIT " BATCH ") p))) "
        "FROM secret_alert_sink s WHERE NOT " SINK_IS_HELD;
/* clang-format on */

/* The way to one sink. */
struct channel {
	struct channel *next;
	char name[NAME_SIZE];
	uint32_t setting; /* a hash of the stored secret, which is new whenever a webhook is set */
	json_t *local;    /* alerts in memory; they go before the stored ones */
	json_int_t done;  /* the rows up to this number are finished, even if their deletion has failed */
	size_t waiting;
	unsigned failures;
	int64_t next_ms;
	struct err failure;

	/* While batch is set, the thread owns the members below. */
	json_t *batch, *numbers; /* the numbers of the batch's rows; empty for local alerts */
	struct alert_sink sink;
	struct alert_attempt attempt;
	uv_thread_t thread;
	atomic_bool is_finished;
};

static struct {
	struct channel *channels;
	bool has_work, is_reading;
	int64_t next_ms;
	uint64_t dropped;
} queue;

/* text is taken. */
static void report(bool is_bad, struct buf *text)
{
	if (is_bad)
		log_warn("alerts", "%s", text->data);
	else
		log_info("alerts", "%s", text->data);
	notes_say(text->data, is_bad);
	buf_done(text);
}

static void report_dropped(const char *sink, size_t count, const char *why)
{
	struct buf text = {};

	queue.dropped += count;
	buf_printf(&text, "dropped %zu notification%s for alert sink %s: %s", count, count == 1 ? "" : "s", sink, why);
	report(true, &text);
}

static struct channel *find_channel(const char *name)
{
	struct channel *c = queue.channels;

	while (c != nullptr && strcmp(c->name, name) != 0)
		c = c->next;
	return c;
}

static struct channel *channel_of(const json_t *sink)
{
	const char *name = json_string_value(json_array_get(sink, 0));
	struct channel *c = find_channel(name);

	if (c != nullptr)
		return c;
	c = mem_alloc(sizeof *c);
	STR_COPY(c->name, name);
	c->local = json_array();
	c->next = queue.channels;
	queue.channels = c;
	return c;
}

/* --- adding and removing --- */

static void wake(void)
{
	queue.has_work = true;
	queue.next_ms = 0;
}

void alert_queue_fill(const json_t *state)
{
	if (object_number(state, "waiting") != 0)
		queue.has_work = true;
	if (object_number(state, "due") == 0)
		return;
	records_look(fill_sql, QUERY_MS, nullptr, nullptr);
	wake(); /* the session runs the read after this write */
}

void alert_queue_add_local(const json_t *sinks, const json_t *alert)
{
	for (size_t i = 0; i < json_array_size(sinks); i++) {
		AUTO(alert_sink_done) struct alert_sink sink = {};
		struct err e = ERR_INIT;

		/* An arbiter will never have the key. */
		if (alert_sink_init(&sink, json_array_get(sinks, i), &e) != ERR_OK)
			report_dropped(sink.name, 1, e.text);
		else
			json_array_append_new(channel_of(json_array_get(sinks, i))->local, json_deep_copy(alert));
	}
	wake();
}

void alert_queue_clear(struct buf *sql, const char *sink)
{
	sql_add(sql, "DELETE FROM policy WHERE name GLOB 'notify:' || ? || ':*';", sink);
}

static void remove_rows(struct channel *c, json_int_t last)
{
	c->done = last;
	records_look(sql_bind("DELETE FROM policy WHERE name BETWEEN " ROW_NAME " AND " ROW_NAME, c->name, 0, c->name, last),
	             QUERY_MS, nullptr, nullptr);
}

static void remove_local(struct channel *c, size_t count)
{
	for (size_t i = 0; i < count; i++)
		json_array_remove(c->local, 0);
}

/* Drops what exceeds the limit, and counts the rest. False if the rows that were read are out of date. */
static bool trim(struct channel *c, const json_t *numbers)
{
	size_t local = json_array_size(c->local), stored = json_array_size(numbers);

	if (local > ALERT_QUEUE_MAX) {
		report_dropped(c->name, local - ALERT_QUEUE_MAX, "its queue is full");
		remove_local(c, local - ALERT_QUEUE_MAX);
	}
	c->waiting = json_array_size(c->local) + stored;
	if (stored > 0 && json_integer_value(json_array_get(numbers, 0)) <= c->done) {
		remove_rows(c, c->done);
		return false;
	}
	if (stored <= ALERT_QUEUE_MAX)
		return true;
	report_dropped(c->name, stored - ALERT_QUEUE_MAX, "its queue is full");
	remove_rows(c, json_integer_value(json_array_get(numbers, stored - ALERT_QUEUE_MAX - 1)));
	return false;
}

/* --- attempts --- */

static void back_off(struct channel *c)
{
	int64_t max_ms = c->attempt.e.code == ERR_REFUSED ? REFUSED_MAX_MS : AWAY_MAX_MS;
	int64_t delay_ms = 1000;

	for (unsigned i = 0; i < c->failures && delay_ms < max_ms; i++)
		delay_ms *= 2;
	if (delay_ms > max_ms)
		delay_ms = max_ms;
	if (delay_ms < c->attempt.retry_after_ms)
		delay_ms = c->attempt.retry_after_ms;
	c->next_ms = clock_now_ms() + delay_ms;
	c->failure = c->attempt.e;
	if (++c->failures == FAILING_AFTER) {
		struct buf text = {};

		buf_printf(&text, "cannot deliver to alert sink %s, and will keep trying: %s", c->name, c->failure.text);
		report(true, &text);
	}
}

static void advance(struct channel *c)
{
	const json_t *head = json_array_get(c->batch, 0);
	size_t refused = c->attempt.refused;
	AUTO(buf_done) struct buf text = {};

	if (refused > 0) {
		buf_printf(&text, "it accepts later ones, but not alert %" JSON_INTEGER_FORMAT " (%s): %s",
		           object_number(head, "id"), object_text(head, "rule"), c->attempt.e.text);
		report_dropped(c->name, refused, text.data);
	} else if (c->failures >= FAILING_AFTER) {
		buf_printf(&text, "alert sink %s accepts notifications again", c->name);
		report(false, &text);
	}
	if (json_array_size(c->numbers) > 0)
		remove_rows(c, json_integer_value(json_array_get(c->numbers, refused)));
	else
		remove_local(c, refused + 1);
	c->failures = 0;
	c->next_ms = clock_now_ms() + alert_sink_gap_ms(&c->sink);
}

static void finish(struct channel *c)
{
	if (c->attempt.is_delivered)
		advance(c);
	else
		back_off(c);
	alert_sink_done(&c->sink);
	json_decref(c->batch);
	json_decref(c->numbers);
	c->batch = c->numbers = nullptr;
}

static void attempt_thread(void *arg)
{
	struct channel *c = arg;

	alert_sink_attempt(&c->sink, c->batch, &c->attempt);
	c->is_finished = true;
}

/* A sink can take minutes, so it must not occupy a thread of libuv's pool, which also saves this node's files. */
static int start_thread(struct channel *c, const json_t *sink, struct err *e)
{
	TRY(alert_sink_init(&c->sink, sink, e));
	c->is_finished = false;
	if (uv_thread_create(&c->thread, attempt_thread, c) != 0)
		return err_set(e, ERR_IO, "cannot start a thread");
	return ERR_OK;
}

static void start(struct channel *c, const json_t *sink)
{
	const json_t *rows = json_array_get(sink, 4);
	size_t limit = c->failures < FAILING_AFTER ? 1 : strtoul(BATCH, nullptr, 10); /* one refusal proves nothing yet */
	bool is_local = json_array_size(c->local) > 0;

	c->batch = json_array();
	c->numbers = json_array();
	for (size_t i = 0; i < limit && i < json_array_size(c->local); i++)
		json_array_append_new(c->batch, json_deep_copy(json_array_get(c->local, i)));
	for (size_t i = 0; !is_local && i < limit && i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		json_t *alert = json_deep_copy(json_array_get(row, 1));

		json_object_set_new(alert, "cluster", json_string(this_node->config->cluster));
		json_array_append_new(c->batch, alert);
		json_array_append(c->numbers, json_array_get(row, 0));
	}
	c->attempt = (struct alert_attempt){.e = ERR_INIT};
	if (start_thread(c, sink, &c->attempt.e) != ERR_OK)
		finish(c);
}

/* sink: as read_sql returns it. */
static void serve(struct channel *c, const json_t *sink, bool is_leader)
{
	const char *secret = json_string_value(json_array_get(sink, 2));
	uint32_t setting = str_hash(secret, strlen(secret));

	if (c->batch != nullptr)
		return;
	if (setting != c->setting) {
		c->setting = setting;
		c->failures = 0;
		c->next_ms = 0;
	}
	if (!trim(c, is_leader ? json_array_get(sink, 3) : nullptr))
		return;
	if (c->waiting == 0)
		c->failures = 0;
	else if (clock_now_ms() >= c->next_ms)
		start(c, sink);
	else if (c->next_ms < queue.next_ms)
		queue.next_ms = c->next_ms;
}

static bool is_listed(const json_t *sinks, const char *name)
{
	for (size_t i = 0; i < json_array_size(sinks); i++)
		if (strcmp(json_string_value(json_array_get(json_array_get(sinks, i), 0)), name) == 0)
			return true;
	return false;
}

static void forget_removed(const json_t *sinks)
{
	for (struct channel **at = &queue.channels; *at != nullptr;) {
		struct channel *c = *at;

		if (c->batch != nullptr || is_listed(sinks, c->name)) {
			at = &c->next;
			continue;
		}
		*at = c->next;
		json_decref(c->local);
		free(c);
	}
}

static void update_finding(void)
{
	AUTO(buf_done) struct buf text = {};
	char shown[FINDING_TEXT_SIZE];

	for (const struct channel *c = queue.channels; c != nullptr; c = c->next)
		if (c->failures >= FAILING_AFTER)
			buf_printf(&text, "%salert sink %s is failing (%zu waiting): %s", text.len > 0 ? "; " : "", c->name,
			           c->waiting, c->failure.text);
	if (text.len == 0) {
		findings_clear(&heartbeats_own()->findings, HEALTH_SINK_FAILING);
		return;
	}
	STR_COPY(shown, text.data);
	findings_set(&heartbeats_own()->findings, HEALTH_SINK_FAILING, "%s", shown);
}

static void take_sinks(const struct store_answer *got, bool is_leader)
{
	json_auto_t *sinks = records_value(got);

	queue.is_reading = false;
	if (sinks == nullptr || this_node->is_stopping)
		return;
	forget_removed(sinks);
	queue.has_work = false;
	for (size_t i = 0; i < json_array_size(sinks); i++) {
		struct channel *c = channel_of(json_array_get(sinks, i));

		serve(c, json_array_get(sinks, i), is_leader);
		queue.has_work |= c->waiting > 0;
	}
	update_finding();
}

static void read_cb(void *, const struct store_answer *got)
{
	take_sinks(got, node_is_controller());
}

/* This node's copy of the queue may be stale, so only the sinks count. */
static void read_local_cb(void *, const struct store_answer *got)
{
	take_sinks(got, false);
}

void alert_queue_tick(void)
{
	for (struct channel *c = queue.channels; c != nullptr; c = c->next) {
		if (!node_is_controller())
			c->done = 0; /* the store may be restored before this node leads again */
		if (c->batch == nullptr || !c->is_finished)
			continue;
		uv_thread_join(&c->thread);
		finish(c);
		wake();
	}
	if (!queue.has_work || queue.is_reading || clock_now_ms() < queue.next_ms)
		return;
	queue.next_ms = clock_now_ms() + EVERY_MS;
	queue.is_reading = true;
	if (node_is_controller())
		records_look(read_sql, QUERY_MS, read_cb, nullptr);
	else
		records_look_local(read_sql, read_local_cb, nullptr);
}

void alert_queue_retry_now(const char *sink)
{
	struct channel *c = find_channel(sink);

	if (c != nullptr && c->failures > 0) {
		c->next_ms = 0;
		wake();
	}
}

bool alert_queue_is_sending(void)
{
	for (const struct channel *c = queue.channels; c != nullptr; c = c->next)
		if (c->batch != nullptr)
			return true;
	return false;
}

uint64_t alert_queue_dropped(void)
{
	return queue.dropped;
}
