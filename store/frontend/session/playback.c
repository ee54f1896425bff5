#include "store/frontend/session/playback.h"

#include "store/frontend/session/session.h"

#define PART_BYTES 16384 /* between two looks at the clock */

static int put_part(struct op *op, struct sqlerr *e)
{
	const struct playback *r = &op->playback;
	size_t end = op->in.sink->len + PART_BYTES;

	while (op->row_count < r->row_count && op->in.sink->len < end)
		if (exec_add_row(op, r->get_row(r->arg, op->row_count), r->column_count, e) != ERR_OK)
			return ERR_SQL;
	return ERR_OK;
}

void playback_resume(struct session *s)
{
	struct op *op = &s->op;
	struct sqlerr e;

	for (;;) {
		if (put_part(op, &e) != ERR_OK) {
			exec_finish(s, &e);
			return;
		}
		if (op->row_count == op->playback.row_count) {
			exec_succeed(s);
			return;
		}
		if (exec_send_rows(s))
			return;
		if (slice_is_over(s)) {
			slice_wait(s, playback_resume);
			return;
		}
	}
}

void playback_start(struct session *s, const struct playback *r)
{
	s->op.playback = *r;
	s->op.is_accepted = true;
	playback_resume(s);
}

void playback_stop(struct session *s)
{
	if (s->op.playback.get_row != nullptr)
		slice_leave(s);
	s->op.playback = (struct playback){};
}
