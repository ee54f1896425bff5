/* A pending request ends exactly once, and gets only the replies that it has asked for. */
#include "core/node/pending.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/node/node.h"
#include "core/node/outbox.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct node node = {.leadership = LEADERSHIP_ACTIVE};
const struct node *const this_node = &node;

static struct buf trace;
static json_int_t sent_id;

void node_wake(void)
{
}

void outbox_send_object(int, json_t *o)
{
	sent_id = object_number(o, "id");
	json_decref(o);
}

static void note_end(const struct pending *p, enum pending_outcome outcome)
{
	static const char *const names[] = {"ready", "timeout", "deposed"};

	buf_printf(&trace, "%s %s;", (const char *)p->arg, names[outcome]);
}

static void note_reply(struct pending *p, int from, const json_t *)
{
	buf_printf(&trace, "reply from %d;", from);
	pending_end(p, PENDING_READY);
}

static bool is_always_ready(struct pending *)
{
	return true;
}

static void assert_trace(const char *expected)
{
	assert_string_equal(trace.len > 0 ? trace.data : "", expected);
	buf_done(&trace);
}

static void reply(int from, const char *type, json_int_t id)
{
	json_auto_t *frame = json_pack("{s:I}", "id", id);

	pending_frame(from, type, frame);
}

static const struct pending_kind plain = {.on_end = note_end};

static void a_reply_must_have_the_id_the_type_and_the_node(void **)
{
	static const struct pending_kind question = {.reply = "checked", .on_reply = note_reply, .on_end = note_end};
	struct pending *other = pending_begin(&plain, "other", PENDING_FOREVER);

	pending_ask(pending_begin(&question, "question", PENDING_FOREVER), 2, json_object());
	reply(1, "checked", sent_id);
	reply(2, "checked-too", sent_id);
	reply(2, "checked", sent_id + 1);
	reply(2, "checked", (json_int_t)other->id);
	reply(2, "checked", 0);
	reply(2, "checked", -1);
	assert_trace("");
	reply(2, "checked", sent_id);
	reply(2, "checked", sent_id);
	assert_trace("reply from 2;question ready;");
	assert_string_equal(pending_cancel(other), "other");
	assert_trace("");
}

static void a_tick_ends_what_is_ready_or_late(void **)
{
	static const struct pending_kind ready = {.is_ready = is_always_ready, .on_end = note_end};
	int64_t past_ms = clock_now_ms() - 1, future_ms = past_ms + 3600000;

	pending_begin(&plain, "early", future_ms);
	pending_begin(&plain, "late", past_ms);
	pending_begin(&ready, "both", past_ms);
	assert_true(pending_deadline() == past_ms && pending_count(&plain) == 2);
	pending_tick();
	assert_trace("late timeout;both ready;");
	assert_true(pending_deadline() == future_ms);
	pending_end_all(&plain, PENDING_READY);
	assert_trace("early ready;");
	assert_true(pending_deadline() == PENDING_FOREVER);
}

static void each_scope_ends_with_its_term(void **)
{
	static const struct pending_kind leading = {.scope = PENDING_IN_LEADERSHIP, .on_end = note_end};
	static const struct pending_kind deciding = {.scope = PENDING_IN_CONTROLLER, .on_end = note_end};

	pending_begin(&plain, "process", PENDING_FOREVER);
	pending_begin(&leading, "leadership", PENDING_FOREVER);
	pending_begin(&deciding, "controller", PENDING_FOREVER);
	node.leadership = LEADERSHIP_REFRESHING;
	pending_controller_ended();
	pending_tick();
	assert_trace("controller deposed;");
	node.leadership = LEADERSHIP_NONE;
	pending_tick();
	assert_trace("leadership deposed;");
	pending_end_all(&plain, PENDING_READY);
	assert_trace("process ready;");
}

static void begin_again(const struct pending *p, enum pending_outcome outcome)
{
	note_end(p, outcome);
	pending_end_all(&plain, PENDING_READY);
	pending_begin(p->kind, p->arg, 0);
}

static void callbacks_may_end_and_begin_requests(void **)
{
	static const struct pending_kind repeated = {.on_end = begin_again};
	uint64_t id = 0;

	pending_begin(&repeated, "first", 0);
	pending_begin(&plain, "second", 0);
	pending_tick();
	assert_trace("first timeout;second ready;");
	pending_end_all(&repeated, PENDING_READY);
	assert_trace("first ready;");
	assert_string_equal(pending_cancel(pending_next(&repeated, &id)), "first");
	assert_int_equal(pending_count(&repeated), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_reply_must_have_the_id_the_type_and_the_node),
	        cmocka_unit_test(a_tick_ends_what_is_ready_or_late),
	        cmocka_unit_test(each_scope_ends_with_its_term),
	        cmocka_unit_test(callbacks_may_end_and_begin_requests),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
