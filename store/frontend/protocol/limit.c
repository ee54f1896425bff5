#include "store/frontend/protocol/limit.h"

#include "store/frontend/protocol/copy.h"
#include "store/frontend/session/session.h"

#include <string.h>

#define GRACE_MS 1000 /* for the store to end a canceled statement */

/* A large commit is known to end, and its outcome is worth the wait. */
static void give_up_cb(uv_timer_t *timer)
{
	struct session *s = timer->data;

	if (!node_is_busy(s->f->node))
		exec_give_up(s);
}

static void limit_cb(uv_timer_t *timer)
{
	limit_cancel(timer->data, "canceling statement due to statement timeout");
}

void limit_start(struct session *s)
{
	int64_t ms = settings_get_ms(&s->settings, SETTING_STATEMENT_TIMEOUT);

	if (uv_is_active((uv_handle_t *)&s->limit))
		return;
	s->cancel_text = NULL;
	if (ms > 0)
		uv_timer_start(&s->limit, limit_cb, (uint64_t)ms, 0);
}

void limit_stop(struct session *s)
{
	uv_timer_stop(&s->limit);
	s->cancel_text = NULL;
}

void limit_cancel(struct session *s, const char *text)
{
	if (s->phase != SESSION_READY || (!s->is_busy && !copy_is_reading(s)))
		return;
	if (s->cancel_text == NULL)
		uv_timer_start(&s->limit, give_up_cb, GRACE_MS, GRACE_MS);
	s->cancel_text = text;
	if (copy_is_reading(s))
		copy_cancel(s);
	else
		exec_cancel(s);
}

const struct sqlerr *limit_explain(const struct session *s, const struct sqlerr *e, struct sqlerr *own)
{
	if (s->cancel_text == NULL || (strcmp(e->sqlstate, "57014") != 0 && strcmp(e->sqlstate, "57P03") != 0))
		return e;
	sqlerr_set(own, "57014", "%s", s->cancel_text);
	str_copy(own->where, sizeof(own->where), e->where);
	return own;
}
