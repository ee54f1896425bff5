/* What the store of another node asks and answers (store/frontend/work/work_frame.h). */
#include "store/frontend/work/work_frame.h"
#include "tests/fuzz/fuzz.h"

#include <string.h>

/* What was understood can be said again, and is then the same to the byte. */
static void check_same(struct buf *out, const struct msg_in *m)
{
	static const uint32_t absent[2];
	struct msg_in again;
	size_t size;
	const char *why;

	FUZZ_CHECK(msg_next_frame(out->data, out->len, &again, &size, &why) == FRAME_OK && size == out->len);
	/* A node before 0.3.0 omits a request's last two fields, which are then encoded as zeros. */
	if (m->type == FRAME_ASK && again.len == m->len + sizeof absent &&
	    memcmp(again.body + m->len, absent, sizeof absent) == 0)
		again.len = m->len;
	FUZZ_CHECK(again.type == m->type && again.len <= m->len && memcmp(again.body, m->body, again.len) == 0);
	buf_done(out);
}

static void check_ask(struct msg_in m)
{
	struct msg_in whole = m;
	struct dq_value *values;
	struct buf out = {0};
	struct work_ask q;

	if (work_frame_get_ask(&m, &q, &values)) {
		work_frame_put_ask(&out, &q);
		/* Flags that mean nothing are not said again. */
		if (q.kind == WORK_BEGIN || q.kind > WORK_RUN || (unsigned char)whole.body[6] < 16)
			check_same(&out, &whole);
		buf_done(&out);
	}
	free(values);
}

static void check_answer(struct msg_in m)
{
	struct sqlerr e = SQLERR_INIT;
	struct work_outcome earlier[WORK_REPEATS_MAX];
	struct work_result r;
	struct buf out = {0};
	void *memory;
	uint32_t id;

	if (work_frame_get_answer(&m, &id, &r, &e, &memory) && work_frame_get_earlier(&m, &r, earlier)) {
		work_frame_put_answer(&out, id, &r);
		FUZZ_CHECK(out.len > 0);
	}
	buf_done(&out);
	free(memory);
}

static void check_watch(struct msg_in m)
{
	struct msg_in whole = m;
	struct buf out = {0};
	struct watch_ask a;
	struct change c;

	if (m.type == FRAME_CHANGE && work_frame_get_change(&m, &c)) {
		work_frame_put_change(&out, &c);
		FUZZ_CHECK(out.len > 0);
	} else if (m.type != FRAME_CHANGE && work_frame_get_watch(&m, &a)) {
		work_frame_put_watch(&out, (enum work_frame_type)m.type, &a);
		if ((unsigned char)whole.body[16] <= 1) /* a truth is said as 1 */
			check_same(&out, &whole);
	}
	buf_done(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *bytes = fuzz_text(data, size);
	const char *why;
	struct msg_in m;
	size_t used;

	if (msg_next_frame(bytes, size, &m, &used, &why) == FRAME_OK) {
		if (m.type == FRAME_ASK)
			check_ask(m);
		else if (m.type == FRAME_ANSWER)
			check_answer(m);
		else if (m.type == FRAME_WATCH || m.type == FRAME_LIVE || m.type == FRAME_CHANGE)
			check_watch(m);
	}
	free(bytes);
	return 0;
}
