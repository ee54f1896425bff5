/* The queue of notifications, with its SQL on SQLite, scripted receivers and a virtual clock. */
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"
#include "core/records/records.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/http_post.h"
#include "tests/unit/core/node/node_fixture.h"

#include <inttypes.h>
#include <sched.h>
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define DINGTALK "http://a/robot/send?access_token=t0ps3cret"

/* Each is used by its sink's thread while that runs. */
struct receiver {
	long status;        /* of every response; 0: unreachable */
	const char *body;   /* of every response */
	const char *poison; /* it refuses a request that contains this */
	int failures;       /* it refuses so many more requests */
	int64_t retry_after_ms;
	struct buf times; /* of all requests, in seconds */
	struct buf taken; /* "1+ 1- ": alert 1 fired and was resolved */
	struct buf last;  /* the last request's body */
};

static struct {
	int64_t now_ms;
	sqlite3 *db;
	json_t *answer;
	bool is_read_only;
	struct receiver a, b;
	struct buf events;
} t;

int64_t clock_now_ms(void)
{
	return t.now_ms;
}

int64_t clock_now_ns(void)
{
	return t.now_ms * CLOCK_NS_PER_MS;
}

int64_t clock_wall_ms(void)
{
	return t.now_ms;
}

char *clock_format_wall(int64_t wall_ms, char *buf)
{
	snprintf(buf, 32, "%" PRId64, wall_ms);
	return buf;
}

void uv_sleep(unsigned int)
{
}

static int keep_answer(void *, int, char **values, char **)
{
	json_decref(t.answer);
	t.answer = json_loads(values[0], 0, nullptr);
	return 0;
}

static void run(const char *sql)
{
	if (sqlite3_exec(t.db, sql, keep_answer, nullptr, nullptr) != SQLITE_OK)
		fail_msg("%s: %s", sqlite3_errmsg(t.db), sql);
}

json_t *records_value(const struct store_answer *)
{
	return json_incref(t.answer);
}

void records_look(const char *sql, int, store_cb cb, void *arg)
{
	if (!t.is_read_only || strncmp(sql, "SELECT", strlen("SELECT")) == 0)
		run(sql);
	if (cb != nullptr)
		cb(arg, &(struct store_answer){.outcome = STORE_DONE});
}

void records_look_local(const char *sql, store_cb cb, void *arg)
{
	records_look(sql, 0, cb, arg);
}

void notes_say(const char *text, bool)
{
	buf_printf(&t.events, "%s\n", text);
}

void http_post(const char *url, const char *, const char *body, struct http_post_reply *ret)
{
	struct receiver *r = url[strlen("http://")] == 'a' ? &t.a : &t.b;
	json_auto_t *alert = json_loads(body, 0, nullptr);

	*ret = (struct http_post_reply){.status = r->status, .retry_after_ms = r->retry_after_ms, .error = "timeout"};
	STR_COPY(ret->body, r->body);
	ret->body_len = strlen(ret->body);
	buf_printf(&r->times, "%" PRId64 " ", t.now_ms / 1000);
	buf_clear(&r->last);
	buf_puts(&r->last, body);
	if (r->failures-- > 0 || (r->poison != nullptr && strstr(body, r->poison) != nullptr))
		ret->status = 400;
	if (ret->status == 200)
		buf_printf(&r->taken, "%d%c ", (int)object_number(alert, "id"),
		           object_number(alert, "ended_ms") > 0 ? '-' : '+');
}

static void pass(int seconds)
{
	for (int i = 0; i < seconds; i++) {
		run("SELECT " ALERT_QUEUE_SQL);

		json_auto_t *state = json_incref(t.answer);

		if (node_is_controller())
			alert_queue_fill(state);
		alert_queue_tick();
		while (alert_queue_is_sending()) {
			sched_yield();
			alert_queue_tick();
		}
		t.now_ms += 1000;
	}
}

static void fire(const char *rule)
{
	run(sql_bind("INSERT INTO alert (rule, labels, severity, value, started_at) VALUES (?, '', 'warning', 1, 1)", rule));
}

static void resolve_all(void)
{
	run("UPDATE alert SET ended_at = 2");
}

static const char *finding(void)
{
	static char text[FINDING_TEXT_SIZE];

	(void)findings_get(&heartbeats_own()->findings, HEALTH_SINK_FAILING, text);
	return text;
}

static int begin(void **)
{
	static struct config config = {.cluster = "lab", .node = "n1"};

	memset(&t, 0, sizeof t);
	t.a = t.b = (struct receiver){.status = 200, .body = ""};
	fake.node.config = &config;
	fake.node.leadership = LEADERSHIP_ACTIVE;
	assert_int_equal(sqlite3_open(":memory:", &t.db), SQLITE_OK);
	run("CREATE TABLE policy (name TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT;"
	    "CREATE TABLE secret_alert_sink (name TEXT PRIMARY KEY, target, secret);"
	    "CREATE TABLE alert (id INTEGER PRIMARY KEY, rule, labels, severity, value REAL, started_at, ended_at DEFAULT 0, "
	    "acked_by DEFAULT '', told DEFAULT 0, commanded DEFAULT 0);"
	    "INSERT INTO secret_alert_sink VALUES ('a', 'http://a/', 'key'), ('a-b', 'http://b/', 'key')");
	return 0;
}

/* The queue forgets the sinks that are removed. */
static int end(void **)
{
	t.is_read_only = false;
	fake.node.leadership = LEADERSHIP_ACTIVE;
	run("DELETE FROM secret_alert_sink");
	fire("last");
	pass(1);
	assert_string_equal(finding(), "");
	sqlite3_close(t.db);
	json_decref(t.answer);
	buf_done(&t.events);
	for (struct receiver *r = &t.a; r != nullptr; r = r == &t.a ? &t.b : nullptr) {
		buf_done(&r->times);
		buf_done(&r->taken);
		buf_done(&r->last);
	}
	return 0;
}

static void a_dead_sink_gets_everything_in_order_and_delays_no_other(void **)
{
	t.a.status = 0;
	fire("one");
	pass(1);
	assert_string_equal(t.b.taken.data, "1+ ");
	assert_string_equal(t.b.last.data,
	                    "{\"id\":1,\"rule\":\"one\",\"labels\":\"\",\"severity\":\"warning\",\"value\":1.0,"
	                    "\"state\":\"firing\",\"started_ms\":1,\"ended_ms\":0,\"acked_by\":\"\",\"text\":\"\","
	                    "\"cluster\":\"lab\"}");
	fire("two");
	pass(1);
	fire("three");
	resolve_all();
	pass(200);
	assert_string_equal(t.b.taken.data, "1+ 2+ 1- 2- 3+ 3- ");
	assert_string_equal(t.a.times.data, "0 1 3 7 15 31 63 123 183 ");
	assert_string_equal(finding(), "alert sink a is failing (6 waiting): unreachable: timeout");
	t.a.status = 200;
	pass(60);
	assert_string_equal(t.a.taken.data, t.b.taken.data);
	assert_string_equal(finding(), "");
	assert_string_equal(t.events.data, "cannot deliver to alert sink a, and will keep trying: unreachable: timeout\n"
	                                   "alert sink a accepts notifications again\n");
}

static void a_sink_that_refuses_everything_loses_nothing(void **)
{
	t.a.status = 404;
	fire("one");
	resolve_all();
	pass(2000);
	t.a.status = 200;
	run("UPDATE secret_alert_sink SET secret = 'set again'");
	pass(3);
	assert_string_equal(t.a.taken.data, "1+ 1- ");
}

static void notifications_that_are_never_accepted_do_not_block_the_rest(void **)
{
	uint64_t before = alert_queue_dropped();

	t.a.poison = "poison";
	fire("poison");
	fire("two");
	resolve_all();
	pass(10);
	assert_string_equal(t.a.taken.data, "2+ 2- ");
	assert_int_equal(alert_queue_dropped() - before, 2);
	assert_non_null(strstr(t.events.data,
	                       "dropped 2 notifications for alert sink a: it accepts later ones, but not alert 1 "
	                       "(poison): rejected with HTTP status 400"));
}

static void a_sink_that_recovers_within_an_attempt_ends_with_the_resolution(void **)
{
	t.a.failures = 4;
	fire("one");
	resolve_all();
	pass(10);
	assert_string_equal(t.a.taken.data, "1- 1+ 1- ");
	assert_null(strstr(t.events.data, "dropped"));
}

static void retry_after_is_honored(void **)
{
	t.a = (struct receiver){.status = 429, .body = "", .retry_after_ms = 100000};
	fire("one");
	pass(201);
	assert_string_equal(t.a.times.data, "0 100 200 ");
}

static void a_full_queue_drops_its_oldest(void **)
{
	run("DELETE FROM secret_alert_sink WHERE name <> 'a'");
	for (int i = 0; i < ALERT_QUEUE_MAX + 7; i++)
		fire("many");
	t.a.status = 503;
	pass(10);
	assert_non_null(strstr(t.events.data, "dropped 7 notifications for alert sink a: its queue is full"));
	assert_non_null(strstr(t.a.last.data, "{\"id\":8,"));
	assert_non_null(strstr(finding(), "(500 waiting)"));
}

static void a_store_that_refuses_writes_repeats_nothing(void **)
{
	t.a.status = 0;
	fire("one");
	pass(1);
	t.a.status = 200;
	t.is_read_only = true;
	pass(20);
	assert_string_equal(t.a.taken.data, "1+ ");
}

static void a_node_that_does_not_lead_sends_only_its_own(void **)
{
	json_auto_t *sinks = json_pack("[[sss]]", "a", "http://a/", "key");
	json_auto_t *alert = json_pack("{s:i}", "id", 9);

	t.a.status = 0;
	fire("one");
	pass(1);
	fake.node.leadership = LEADERSHIP_NONE;
	alert_queue_add_local(sinks, alert);
	pass(30);
	t.a.status = 200;
	pass(60);
	assert_string_equal(t.a.taken.data, "9+ ");
	fake.node.leadership = LEADERSHIP_ACTIVE;
	pass(3);
	assert_string_equal(t.a.taken.data, "9+ 1+ ");
}

static void a_robot_is_paced_and_gets_no_more_text_than_it_takes(void **)
{
	run("UPDATE secret_alert_sink SET target = '" DINGTALK "' WHERE name = 'a';"
	    "INSERT INTO policy VALUES ('alert:1', replace(hex(zeroblob(2000)), '00', '盘'))");
	t.a.body = "{\"errcode\":0}";
	fire("one");
	resolve_all();
	pass(10);
	assert_string_equal(t.a.times.data, "0 4 ");

	json_auto_t *sent = json_loads(t.a.last.data, 0, nullptr);

	assert_in_range(strlen(object_text(json_object_get(sent, "text"), "content")), 2040, 2048);
}

static void a_refusal_in_the_body_is_a_failure(void **)
{
	static const char *const cases[][3] = {
	        {DINGTALK, "{\"errcode\":300001,\"errmsg\":\"bad access_token t0ps3cret\"}",
	         "rejected by DingTalk with code 300001: bad access_token *********"},
	        {DINGTALK, "<html>log in</html>", "the response is not a confirmation from DingTalk"},
	        {"http://a/open-apis/bot/v2/hook/k", "{\"StatusCode\":0}", ""},
	        {"http://a/services/T0/B0/k", "", "the response is not a confirmation from Slack"},
	        {"http://a/relay", "{\"errcode\":40008}", "rejected with code 40008"},
	        {"http://a/relay", "{\"code\":19002,\"msg\":\"no type\"}", "rejected with code 19002: no type"},
	        {"http://a/relay", "{\"ok\":false,\"error\":\"no_text\"}", "rejected in the response: no_text"},
	        {"http://a/relay", "{\"errcode\":\"310000\"}", "rejected with code 310000"},
	        {"http://a/relay", "{\"errcode\":\"BAD_TOKEN\"}", "rejected in the response: BAD_TOKEN"},
	        {"http://a/relay", "{\"errcode\":\"0\"}", ""},
	        {"http://a/robot/send/?access_token=k", "thanks", "the response is not a confirmation from DingTalk"},
	        {"http://a/relay", "{\"errcode\":\"OK\"}", ""},
	        {"http://a/own", "{\"code\":200}", ""},
	        {"http://a/own?next=/robot/send", "thanks", ""},
	};

	for (size_t i = 0; i < countof(cases); i++) {
		run(sql_bind("UPDATE secret_alert_sink SET target = ?, secret = secret || 'new' WHERE name = 'a'",
		             cases[i][0]));
		t.a.body = cases[i][1];
		fire("one");
		pass(20);

		const char *cause = strstr(finding(), "): ");

		assert_string_equal(cause != nullptr ? cause + strlen("): ") : "", cases[i][2]);
	}
}

static void fire_ended_event(void)
{
	run("UPDATE secret_alert_sink SET target = '" DINGTALK "' WHERE name = 'a';"
	    "INSERT INTO alert (rule, labels, severity, value, started_at, ended_at) "
	    "VALUES ('critical-event', 'group=main,event=7', 'critical', 1, 1, 2)");
}

static void a_robot_gets_no_all_clear_for_an_event(void **)
{
	t.a.body = "{\"errcode\":0}";
	fire_ended_event();
	pass(20);
	assert_string_equal(t.a.times.data, "0 ");
	assert_non_null(strstr(t.a.last.data, "no resolution follows"));
	assert_string_equal(t.b.taken.data, "1+ 1- ");
}

static void an_omitted_resolution_does_not_count_as_accepted(void **)
{
	t.a.body = "{\"errcode\":310000}";
	fire_ended_event();
	pass(60);
	assert_non_null(strstr(finding(), "(2 waiting)"));
	assert_null(strstr(t.events.data, "dropped"));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
	        TEST(a_dead_sink_gets_everything_in_order_and_delays_no_other),
	        TEST(a_sink_that_refuses_everything_loses_nothing),
	        TEST(notifications_that_are_never_accepted_do_not_block_the_rest),
	        TEST(a_sink_that_recovers_within_an_attempt_ends_with_the_resolution),
	        TEST(retry_after_is_honored),
	        TEST(a_full_queue_drops_its_oldest),
	        TEST(a_store_that_refuses_writes_repeats_nothing),
	        TEST(a_node_that_does_not_lead_sends_only_its_own),
	        TEST(a_robot_is_paced_and_gets_no_more_text_than_it_takes),
	        TEST(a_refusal_in_the_body_is_a_failure),
	        TEST(a_robot_gets_no_all_clear_for_an_event),
	        TEST(an_omitted_resolution_does_not_count_as_accepted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
