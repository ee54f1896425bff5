#include "store/frontend/frontend.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/dq/stats.h"
#include "store/frontend/cluster.h"
#include "store/frontend/link.h"
#include "store/frontend/listener.h"
#include "store/frontend/news.h"
#include "store/frontend/notify_source.h"
#include "store/frontend/schema.h"
#include "store/frontend/session.h"
#include "store/frontend/statement_cache.h"
#include "store/frontend/work_place.h"
#include "store/shim/interrupt.h"

#include <stdlib.h>
#include <string.h>

void frontend_committed(struct frontend *f, struct database *db, bool is_ddl)
{
	db->commits++;
	if (!is_ddl)
		return;
	schema_outdate(db);
	guest_tell_schema(f, db);
}

/* --- what changes --- */

static void leader_changed(void *arg, const struct node_leader *l)
{
	struct frontend *f = arg;

	(void)l;
	work_here_leader_changed(f);
	link_leader_changed(f);
	gate_poll(f);
	notify_source_poll(f->notify);
	news_poll(f);
	notify_leader(f);
}

static void lease_changed(void *arg)
{
	struct frontend *f = arg;

	gate_poll(f);
	notify_source_poll(f->notify);
}

/* --- start --- */

static void open_database(struct frontend *f, struct database *db, const char *name, bool is_system)
{
	const char *address = node_local_address(f->node);

	db->name = name;
	db->is_system = is_system;
	db->writer = writer_new(f->loop, address, name);
	db->reader = reader_new(f->loop, address, name);
	db->mirror = mirror_new(f->loop, address, name);
	db->shadow = shadow_new(name);
	db->statements = statement_cache_new(db->shadow);
}

int frontend_start(uv_loop_t *loop, const struct config *c, struct node *n, struct admin *a, struct frontend **ret,
                   struct err *e)
{
	struct frontend *f = mem_alloc(sizeof(*f));
	int rc;

	f->loop = loop;
	f->config = c;
	f->node = n;
	f->admin = a;
	TAILQ_INIT(&f->sessions);
	TAILQ_INIT(&f->held);
	TAILQ_INIT(&f->links);
	TAILQ_INIT(&f->guests);
	TAILQ_INIT(&f->feeds);
	TAILQ_INIT(&f->status_asks);
	interrupt_install();
	rc = listener_start(f, &f->listener, e);
	if (rc != ERR_OK) {
		free(f);
		return rc;
	}
	gate_init(&f->gate, f);
	open_database(f, &f->databases[0], "config", false);
	open_database(f, &f->databases[1], "mha", true);
	f->notify = notify_source_new(f);
	f->news = news_new(f);
	node_on_leader_change(n, leader_changed, f);
	admin_on_lease(a, lease_changed, f);
	*ret = f;
	return ERR_OK;
}

/* --- stop: listeners, sessions, then what they used --- */

static void part_closed(void *arg)
{
	struct frontend *f = arg;
	size_t i;

	if (--f->closing > 0)
		return;
	for (i = 0; i < FRONTEND_DATABASES; i++) {
		statement_cache_free(f->databases[i].statements);
		shadow_free(f->databases[i].shadow);
	}
	notify_source_free(f->notify);
	news_free(f->news);
	if (f->done_cb != NULL)
		f->done_cb(f->done_arg);
	free(f);
}

static void gate_closed_cb(uv_handle_t *timer)
{
	struct gate *g = timer->data;

	part_closed(g->f);
}

/* Runs once: after the listener is closed and the last session is gone. */
static void close_parts(struct frontend *f)
{
	size_t i;

	if (!f->is_stopping || f->listener != NULL || f->session_count > 0)
		return;
	notify_source_stop(f->notify);
	f->closing = 3 * FRONTEND_DATABASES + 1;
	guest_close_all(f);
	link_close_all(f);
	gate_close(&f->gate, gate_closed_cb);
	for (i = 0; i < FRONTEND_DATABASES; i++) {
		writer_close(f->databases[i].writer, part_closed, f);
		reader_close(f->databases[i].reader, part_closed, f);
		mirror_close(f->databases[i].mirror, part_closed, f);
	}
}

void frontend_session_gone(struct frontend *f)
{
	stats.clients = --f->session_count;
	close_parts(f);
}

static void listener_closed(void *arg)
{
	struct frontend *f = arg;

	f->listener = NULL;
	close_parts(f);
}

void frontend_stop(struct frontend *f, void (*done)(void *arg), void *arg)
{
	struct session *s, *next;
	struct sqlerr e = SQLERR_INIT;

	f->is_stopping = true;
	f->done_cb = done;
	f->done_arg = arg;
	admin_on_lease(f->admin, NULL, NULL);
	node_forget_leader_change(f->node, f);
	news_stop(f->news);
	cluster_stop(f);
	sqlerr_set(&e, "57P01", "terminating connection because the store on this node is shutting down");
	for (s = TAILQ_FIRST(&f->sessions); s != NULL; s = next) {
		next = TAILQ_NEXT(s, link);
		if (s->phase == SESSION_READY)
			session_end(s, &e);
		else if (s->phase != SESSION_ENDING)
			session_close(s);
	}
	listener_close(f->listener, listener_closed, f);
}
