#include "store/frontend/frontend.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/frontend/ddl/history_switch.h"
#include "store/frontend/ddl/script.h"
#include "store/frontend/listener.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/session/cluster.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/statement/statement_cache.h"
#include "store/frontend/work/leases.h"
#include "store/frontend/work/link.h"
#include "store/frontend/work/news.h"
#include "store/frontend/work/notify_source.h"
#include "store/frontend/work/statistics.h"
#include "store/frontend/work/work_place.h"
#include "store/shim/interrupt.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLOCKED_MS 5000 /* writers that have waited so long are reported */

/* --- what changes --- */

static void leader_changed(void *arg, const struct node_leader *l)
{
	struct frontend *f = arg;

	(void)l;
	work_here_leader_changed(&f->works);
	link_leader_changed(&f->works);
	gate_poll(&f->works);
	notify_source_poll(f->works.notify);
	news_poll(&f->works);
	leases_poll(f->works.leases);
	notify_leader(f);
}

static void lease_changed(void *arg)
{
	struct frontend *f = arg;

	gate_poll(&f->works);
	notify_source_poll(f->works.notify);
	leases_poll(f->works.leases);
}

static void describe_blocker(void *arg, char *text, size_t size)
{
	const struct frontend *f = arg;

	for (size_t i = 0; i < FRONTEND_DATABASES; i++) {
		const struct writer *w = f->works.databases[i].writer;
		const struct writer_client *holder = writer_holder(w);

		if (holder == NULL || writer_waited_ms(w) < BLOCKED_MS)
			continue;
		if (holder->label[0] != '\0')
			snprintf(text, size, "%d (%s)", holder->pid, holder->label);
		else if (holder->pid != 0)
			snprintf(text, size, "%d", holder->pid);
		else
			snprintf(text, size, "?"); /* the store's own statement */
	}
	for (; *text != '\0'; text++) /* a client has chosen the name; PostgreSQL does the same */
		if ((unsigned char)*text < ' ' || (unsigned char)*text > '~')
			*text = '?';
}

static int64_t room_bytes(void *arg)
{
	const struct frontend *f = arg;

	return node_room_bytes(f->node);
}

/* --- start --- */

static void open_database(struct frontend *f, struct database *db, const char *name, bool is_system)
{
	const char *address = node_local_address(f->node);

	db->name = name;
	db->is_system = is_system;
	db->writer = writer_new(f->loop, address, name);
	db->reader = reader_new(f->loop, address, name);
	db->transactions = tx_source_new(f->loop, db->writer, db->reader);
	db->mirror = mirror_new(f->loop, f->node, name, MIRROR_MONOTONIC);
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
	TAILQ_INIT(&f->status_asks);
	works_init(&f->works, loop, n, a,
	           &(struct works_listeners){notify_tell, notify_is_watching, notify_has_listeners, activity_answer, f});
	interrupt_install();
	script_install();
	history_switch_install();
	rc = listener_start(f, &f->listener, e);
	if (rc != ERR_OK) {
		free(f);
		return rc;
	}
	slices_init(&f->slices, loop);
	gate_init(&f->works.gate, &f->works);
	service_init(&f->works.service, &f->works);
	open_database(f, &f->works.databases[0], "config", false);
	open_database(f, &f->works.databases[1], "mha", true);
	f->works.control_mirror = mirror_new(loop, n, "mha", MIRROR_ANY_AGE);
	f->works.notify = notify_source_new(&f->works);
	writer_share_commits(f->works.databases[0].writer);
	writer_set_pace(f->works.databases[0].writer, room_bytes, f);
	f->works.news = news_new(&f->works);
	f->works.statistics = statistics_new(&f->works, &f->works.databases[0]);
	f->works.leases = leases_new(&f->works);
	node_on_leader_change(n, leader_changed, f);
	admin_on_lease(a, lease_changed, f);
	admin_set_blocker_source(a, describe_blocker, f);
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
		tx_source_free(f->works.databases[i].transactions);
		statement_cache_free(f->works.databases[i].statements);
		shadow_free(f->works.databases[i].shadow);
		statement_cache_free(f->works.databases[i].past_statements);
		shadow_free(f->works.databases[i].past);
	}
	slow_prepares_done(&f->slow_prepares);
	slow_loads_done(&f->slow_loads);
	notify_source_free(f->works.notify);
	news_free(f->works.news);
	if (f->done_cb != NULL)
		f->done_cb(f->done_arg);
	free(f);
}

static void gate_closed_cb(uv_handle_t *timer)
{
	struct gate *g = timer->data;

	part_closed((char *)g - offsetof(struct frontend, works.gate));
}

static void service_closed_cb(uv_handle_t *timer)
{
	part_closed((char *)timer->data - offsetof(struct frontend, works.service));
}

static void slices_closed_cb(uv_handle_t *timer)
{
	part_closed((char *)timer->data - offsetof(struct frontend, slices));
}

/* Runs once: after the listener is closed and the last session is gone. */
static void close_parts(struct frontend *f)
{
	size_t i;

	if (f->listener != NULL || f->session_count > 0)
		return;
	notify_source_stop(f->works.notify);
	f->closing = 3 * FRONTEND_DATABASES + 4;
	guest_close_all(&f->works);
	leases_close(f->works.leases);
	work_drop_abandoned(&f->works);
	link_close_all(&f->works);
	slices_close(&f->slices, slices_closed_cb);
	gate_close(&f->works.gate, gate_closed_cb);
	service_close(&f->works.service, service_closed_cb);
	mirror_close(f->works.control_mirror, part_closed, f);
	for (i = 0; i < FRONTEND_DATABASES; i++) {
		writer_close(f->works.databases[i].writer, part_closed, f);
		reader_close(f->works.databases[i].reader, part_closed, f);
		mirror_close(f->works.databases[i].mirror, part_closed, f);
	}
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
	f->session_gone = close_parts;
	f->done_cb = done;
	f->done_arg = arg;
	admin_on_lease(f->admin, NULL, NULL);
	admin_set_blocker_source(f->admin, NULL, NULL);
	node_forget_leader_change(f->node, f);
	statistics_close(f->works.statistics);
	news_stop(f->works.news);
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
