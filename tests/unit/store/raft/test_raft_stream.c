/* The reader of Raft's messages keeps its place, however the stream is cut. */
#include "store/raft/raft_stream.h"

#include <endian.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { APPEND_ENTRIES = 1, APPEND_RESULT = 2, INSTALL_SNAPSHOT = 5, UNHEARD_OF = 77 };

struct stream {
	char data[4096];
	size_t len;
};

static void put(struct stream *s, uint64_t word)
{
	uint64_t le = htole64(word);

	memcpy(s->data + s->len, &le, sizeof le);
	s->len += sizeof le;
}

static void put_greeting(struct stream *s)
{
	put(s, 1);
	put(s, 3); /* CONNECT, and its length */
	for (int i = 0; i < 3; i++)
		put(s, APPEND_ENTRIES); /* an address may look like anything */
}

/* With entries whose data looks like heartbeats. */
static void put_append(struct stream *s, uint64_t commit, unsigned entries)
{
	put(s, APPEND_ENTRIES);
	put(s, 48 + 16 * entries);
	put(s, 7);
	put(s, 100);
	put(s, 7);
	put(s, commit);
	put(s, entries);
	for (unsigned i = 0; i < entries; i++) {
		put(s, 7);
		put(s, (uint64_t)(64 + i) << 32 | 1);
	}
	put(s, s->len); /* not used: whatever was there */
}

static void put_beat(struct stream *s, uint64_t commit)
{
	put_append(s, commit, 0);
}

static void put_data(struct stream *s, unsigned entries)
{
	for (unsigned i = 0; i < entries; i++) {
		put_beat(s, 100);
		memset(s->data + s->len, 1, i);
		s->len += i;
	}
}

static void put_snapshot(struct stream *s)
{
	put(s, INSTALL_SNAPSHOT);
	put(s, 24);
	put(s, 7);
	put(s, 100);
	put(s, 128);
	put_beat(s, 100);
	put_beat(s, 100);
}

static void put_result(struct stream *s)
{
	put(s, APPEND_RESULT);
	put(s, 8);
	put(s, 7);
}

static void read_in_pieces(struct raft_stream *r, const struct stream *s, size_t size)
{
	for (size_t at = 0; at < s->len; at += size)
		raft_stream_read(r, s->data + at, s->len - at < size ? s->len - at : size);
}

static void messages_are_found_however_the_stream_is_cut(void **state)
{
	struct stream s = {.len = 0};

	(void)state;
	put_greeting(&s);
	put_beat(&s, 100);
	put_result(&s);
	put_snapshot(&s);
	put_append(&s, 100, 3);
	put_data(&s, 3);
	for (size_t size = 1; size <= s.len; size++) {
		struct raft_stream r = {0};

		read_in_pieces(&r, &s, size);
		assert_true(raft_stream_is_between(&r));
		assert_int_equal(r.said, APPEND_ENTRIES);
		assert_int_equal(r.last_index, 103);
		assert_int_equal(r.last_term, 7);
		assert_int_equal(r.snapshot_index, 100);
		assert_int_equal(r.turns, 4);
	}
}

/* Else the front would take a follower for a leader, and propose a successor with a wrong log. */
static void a_report_is_skipped(void **state)
{
	const uint64_t report[] = {APPEND_ENTRIES, 64, 0, UINT64_MAX, 0, 0, 1, 0, (uint64_t)8 << 32 | 1, 0, 4711};
	struct raft_stream r = {0};
	struct stream s = {.len = 0};

	(void)state;
	put_greeting(&s);
	put_beat(&s, 100);
	put_result(&s);
	for (size_t i = 0; i < sizeof report / sizeof *report; i++)
		put(&s, report[i]);
	read_in_pieces(&r, &s, s.len);
	assert_true(raft_stream_is_between(&r));
	assert_int_equal(r.said, APPEND_RESULT);
	assert_int_equal(r.term, 7);
	assert_int_equal(r.last_index, 100);
	assert_int_equal(r.last_term, 7);
}

static void an_unknown_message_stops_the_reader(void **state)
{
	struct raft_stream r = {0};
	struct stream s = {.len = 0};

	(void)state;
	put_greeting(&s);
	put(&s, UNHEARD_OF);
	put_beat(&s, 100);
	read_in_pieces(&r, &s, s.len);
	assert_true(r.is_lost);
	assert_false(raft_stream_is_between(&r));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(messages_are_found_however_the_stream_is_cut),
	        cmocka_unit_test(a_report_is_skipped),
	        cmocka_unit_test(an_unknown_message_stops_the_reader),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
