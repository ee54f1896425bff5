#include "core/records/config_query.h"

#include "core/base/str.h"
#include "core/node/node.h"

#include <stdlib.h>

#define CONNECT_MS 3000

struct query {
	struct store_session *session;
	uv_timer_t timer;
	char *sql;
	int limit_ms;
	store_cb cb;
	void *arg;
};

static void closed_cb(uv_handle_t *handle)
{
	struct query *q = handle->data;

	free(q->sql);
	free(q);
}

static void answered_cb(void *arg, const struct store_answer *got)
{
	struct query *q = arg;

	q->cb(q->arg, got);
	store_session_close(q->session);
	uv_close((uv_handle_t *)&q->timer, closed_cb);
}

static void send_cb(void *arg)
{
	struct query *q = arg;

	uv_timer_stop(&q->timer);
	store_session_query(q->session, q->sql, q->limit_ms, answered_cb, q);
}

static void late_cb(uv_timer_t *timer)
{
	answered_cb(timer->data, &(struct store_answer){STORE_FAILED, nullptr, "08003", "not connected to the store"});
}

static void lost_cb(void *, const char *)
{
	/* The query has had its answer. */
}

void config_query(const char *sql, int limit_ms, store_cb cb, void *arg)
{
	struct query *q = mem_alloc(sizeof(*q));

	*q = (struct query){.sql = mem_strdup(sql), .limit_ms = limit_ms, .cb = cb, .arg = arg};
	uv_timer_init(this_node->loop, &q->timer);
	q->timer.data = q;
	uv_timer_start(&q->timer, late_cb, CONNECT_MS, 0);
	q->session = store_session_new(this_node->loop, this_node->config, "config",
	                               &(struct store_handlers){.arg = q, .connected = send_cb, .disconnected = lost_cb});
}
