#include "store/raft/front.h"

#include "core/base/clock.h"
#include "core/base/listen.h"
#include "core/base/log.h"
#include "core/base/priority.h"
#include "core/base/str.h"
#include "store/raft/front_link.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define BACKLOG 512
#define ACCEPTS 64 /* at once, before open links have their turn */
#define TICK_MS 500

/* --- who is who --- */

void front_set_nodes(struct front *f, const struct config *c)
{
	struct roster roster;
	bool has_roster = c->state_dir != NULL && roster_load(c, &roster, NULL) == ERR_OK;

	if (f->tls != NULL)
		tls_refresh_soon(f->tls); /* a name that joins again comes with revocations */
	pthread_mutex_lock(&f->lock);
	if (has_roster)
		f->roster = roster;
	f->node_count = 0;
	for (unsigned i = 0; i < c->nodes_count && i < CONFIG_NODES_MAX; i++) {
		struct front_node *n = &f->nodes[f->node_count++];

		str_copy(n->name, sizeof n->name, c->nodes[i].name);
		net_format(c->nodes[i].address, c->nodes[i].raft_port, n->address);
		n->is_removed = c->nodes[i].is_removed;
		n->is_arbiter = c->nodes[i].role == NODE_ARBITER;
	}
	f->nodes_number++;
	pthread_mutex_unlock(&f->lock);
}

bool front_find_node(struct front *f, const char *address, char *ret_name)
{
	bool is_removed = false;

	ret_name[0] = '\0';
	pthread_mutex_lock(&f->lock);
	for (unsigned i = 0; i < f->node_count; i++) {
		const struct front_node *n = &f->nodes[i];

		if (strcmp(n->address, address) != 0)
			continue;
		/* A removed node's address may have been given to a new one. */
		if (n->is_removed)
			is_removed = true;
		else
			str_copy(ret_name, FRONT_NAME_CAP, n->name);
	}
	pthread_mutex_unlock(&f->lock);
	return ret_name[0] != '\0' || !is_removed;
}

bool front_locate(struct front *f, uint64_t id, char *ret_address)
{
	const struct roster *r = &f->roster;

	ret_address[0] = '\0';
	pthread_mutex_lock(&f->lock);
	for (unsigned i = 0; r->readdressed[0] != '\0' && i < r->count; i++)
		if (!r->nodes[i].is_removed && strtoull(r->nodes[i].raft_id, NULL, 10) == id)
			net_format(r->nodes[i].address, r->nodes[i].raft_port, ret_address);
	pthread_mutex_unlock(&f->lock);
	return ret_address[0] != '\0';
}

bool front_stamp(struct front *f, char ret[GREETING_BYTES + 1])
{
	size_t len;

	pthread_mutex_lock(&f->lock);
	len = strlen(f->roster.readdressed);
	snprintf(ret, GREETING_BYTES + 1, "%c%07x", STAMP_MARK, str_hash(f->roster.readdressed, len) & 0xfffffff);
	pthread_mutex_unlock(&f->lock);
	return len > 0;
}

bool front_is_removed_host(struct front *f, const char *host)
{
	size_t len = strlen(host);
	bool is_removed = false, is_member = false;

	pthread_mutex_lock(&f->lock);
	for (unsigned i = 0; i < f->node_count; i++) {
		const char *address = f->nodes[i].address + (f->nodes[i].address[0] == '[');

		if (strncmp(address, host, len) != 0 || (address[len] != ':' && address[len] != ']') ||
		    (address[len] == ':' && strchr(address + len + 1, ':') != NULL))
			continue;
		is_removed |= f->nodes[i].is_removed;
		is_member |= !f->nodes[i].is_removed; /* the address was given to a new one */
	}
	pthread_mutex_unlock(&f->lock);
	return is_removed && !is_member;
}

void front_set_leader(struct front *f, const char *address)
{
	pthread_mutex_lock(&f->lock);
	str_copy(f->leader, sizeof f->leader, address);
	pthread_mutex_unlock(&f->lock);
}

/* A listed leader sends its member list over the peer link, so the list can stay outdated only without one. */
enum tls_membership front_membership(struct front *f, const char *name, const char *dialled)
{
	enum tls_membership membership = TLS_MAYBE_NEW;

	pthread_mutex_lock(&f->lock);
	/* Only members say where the leader is. A node that cannot save the list still forwards SQL to a new one. */
	if (dialled != NULL && strcmp(dialled, f->leader) == 0)
		membership = TLS_MEMBER;
	for (unsigned i = 0; i < f->node_count; i++) {
		const struct front_node *n = &f->nodes[i];

		if (strcmp(n->name, name) == 0) {
			membership = n->is_removed ? TLS_REMOVED : TLS_MEMBER;
			break;
		}
		if (!n->is_removed && strcmp(n->address, f->leader) == 0)
			membership = TLS_UNLISTED;
	}
	pthread_mutex_unlock(&f->lock);
	return membership;
}

/* --- what other threads ask for --- */

bool front_ask(struct front *f, const struct dial *d)
{
	struct dial *copy = mem_alloc(sizeof *copy);
	bool is_asked;

	*copy = *d;
	pthread_mutex_lock(&f->lock);
	is_asked = !f->is_stopping;
	if (is_asked) {
		STAILQ_INSERT_TAIL(&f->dials, copy, entry);
		uv_async_send(&f->wake);
	}
	pthread_mutex_unlock(&f->lock);
	if (!is_asked)
		free(copy);
	return is_asked;
}

static struct dial *take_dial(struct front *f)
{
	struct dial *d;

	pthread_mutex_lock(&f->lock);
	d = STAILQ_FIRST(&f->dials);
	if (d != NULL)
		STAILQ_REMOVE_HEAD(&f->dials, entry);
	pthread_mutex_unlock(&f->lock);
	return d;
}

static void drop_dial(struct dial *d)
{
	close(d->inside_fd);
	if (d->outside_fd >= 0)
		close(d->outside_fd);
}

static void stop(struct front *f)
{
	while (!TAILQ_EMPTY(&f->strangers))
		link_close(TAILQ_FIRST(&f->strangers));
	while (!TAILQ_EMPTY(&f->open))
		link_close(TAILQ_FIRST(&f->open));
	if (uv_is_closing((uv_handle_t *)&f->wake))
		return;
	if (f->listen_fd >= 0)
		uv_close((uv_handle_t *)&f->listener, NULL);
	uv_close((uv_handle_t *)&f->wake, NULL);
	uv_close((uv_handle_t *)&f->tick, NULL);
	uv_close((uv_handle_t *)&f->watch, NULL);
}

static void wake_cb(uv_async_t *wake)
{
	struct front *f = wake->data;
	struct dial *d;
	bool is_stopping;

	pthread_mutex_lock(&f->lock);
	is_stopping = f->is_stopping;
	pthread_mutex_unlock(&f->lock);
	while ((d = take_dial(f)) != NULL) {
		if (is_stopping)
			drop_dial(d);
		else
			link_dialled(f, d);
		free(d);
	}
	if (is_stopping)
		stop(f);
}

/* --- accepting --- */

static void accept_cb(uv_poll_t *poll, int status, int events)
{
	struct front *f = poll->data;
	struct sockaddr_storage peer = {0};
	socklen_t len;
	int fd;

	(void)events;
	for (int i = 0; status == 0 && i < ACCEPTS; i++) {
		len = sizeof peer;
		fd = accept4(f->listen_fd, (struct sockaddr *)&peer, &len, SOCK_CLOEXEC | SOCK_NONBLOCK);
		if (fd >= 0) {
			link_accepted(f, fd, &peer);
			continue;
		}
		if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
			refusal_note(&f->refusals, "could not accept connections", strerror(errno), clock_now_ms());
			uv_poll_stop(poll); /* it would be called again and again; the tick goes on */
			f->is_paused = true;
		}
		return;
	}
}

static void tick_cb(uv_timer_t *tick)
{
	struct front *f = tick->data;
	int64_t now_ms = clock_now_ms();
	unsigned nodes_number, number = f->tls != NULL ? tls_refresh(f->tls) : 0;

	link_check_deadlines(f, now_ms);
	front_close_parked(f, now_ms - STRANGER_MS);
	pthread_mutex_lock(&f->lock);
	nodes_number = f->nodes_number;
	pthread_mutex_unlock(&f->lock);
	if (number != f->checked_number || nodes_number != f->nodes_checked || f->has_unlisted_peer)
		link_check_peers(f);
	f->checked_number = number;
	f->nodes_checked = nodes_number;
	refusal_tick(&f->refusals, now_ms);
	if (f->is_paused)
		f->is_paused = uv_poll_start(&f->listener, UV_READABLE, accept_cb) != 0;
}

const _Atomic uint64_t *front_sent_ms(const struct front *f)
{
	return &f->sent_ms;
}

int front_turn(struct front *f, const char *leader)
{
	bool is_known = false, is_candidate = false;
	int turn = 0;

	pthread_mutex_lock(&f->lock);
	for (const struct front_node *n = f->nodes; n < f->nodes + f->node_count; n++) {
		if (n->is_removed)
			continue;
		if (strcmp(n->address, leader) == 0)
			is_known = f->tls != NULL;
		else if (strcmp(n->address, f->address) == 0)
			is_candidate = !n->is_arbiter && !f->is_stopping;
		else if (!n->is_arbiter && strcmp(n->address, f->address) < 0)
			turn++;
	}
	pthread_mutex_unlock(&f->lock);
	return is_known && is_candidate ? turn : -1;
}

static int listen_fd(const char *address, int *ret, struct err *e)
{
	struct sockaddr_storage ss;
	int fd, rc = net_parse(address, &ss, e);

	if (rc != 0)
		return rc;
	fd = listen_open(&ss, BACKLOG);
	if (fd < 0)
		return err_set(e, ERR_IO,
		               "cannot listen on %s for Raft connections: %s (see address and ports.raft in node.yaml)",
		               address, strerror(-fd));
	*ret = fd;
	return 0;
}

static int listen_on(struct front *f, const char *address, struct err *e)
{
	int fd = -1, rc = listen_fd(address, &fd, e);

	if (rc != 0)
		return rc;
	if (uv_poll_init(&f->loop, &f->listener, fd) != 0 || uv_poll_start(&f->listener, UV_READABLE, accept_cb) != 0) {
		close(fd);
		return err_set(e, ERR_NOMEM, "cannot wait for connections on %s", address);
	}
	f->listener.data = f;
	f->listen_fd = fd;
	return 0;
}

/* --- the thread --- */

static void thread_main(void *arg)
{
	struct front *f = arg;

	priority_raise();
	uv_run(&f->loop, UV_RUN_DEFAULT);
}

int front_open(const struct front_params *p, struct front **ret, struct err *e)
{
	struct front *f = mem_alloc(sizeof *f);
	int rc;

	uv_loop_init(&f->loop);
	uv_async_init(&f->loop, &f->wake, wake_cb);
	uv_timer_init(&f->loop, &f->tick);
	uv_timer_init(&f->loop, &f->watch);
	pthread_mutex_init(&f->lock, NULL);
	TAILQ_INIT(&f->strangers);
	TAILQ_INIT(&f->open);
	STAILQ_INIT(&f->dials);
	STAILQ_INIT(&f->parked);
	f->wake.data = f->watch.data = f->tick.data = f;
	f->listen_fd = -1;
	f->tls = p->tls;
	f->address = mem_strdup(p->address);
	f->raft = mem_strdup(p->raft);
	f->sql = mem_strdup(p->sql);
	f->user_timeout_ms = p->user_timeout_ms;
	f->dial_ms = p->dial_ms;
	uv_timer_start(&f->tick, tick_cb, TICK_MS, TICK_MS);
	rc = listen_on(f, p->address, e);
	if (rc != 0) {
		front_stop(f);
		front_free(f);
		return rc;
	}
	*ret = f;
	return 0;
}

int front_run(struct front *f, struct err *e)
{
	int rc = uv_thread_create(&f->thread, thread_main, f);

	if (rc != 0)
		return err_set(e, ERR_NOMEM, "cannot start the Raft proxy thread: %s", uv_strerror(rc));
	f->is_running = true;
	return 0;
}

void front_stop(struct front *f)
{
	if (f == NULL)
		return;
	pthread_mutex_lock(&f->lock);
	f->is_stopping = true;
	uv_async_send(&f->wake);
	pthread_mutex_unlock(&f->lock);
	if (f->is_running)
		uv_thread_join(&f->thread);
	else
		uv_run(&f->loop, UV_RUN_DEFAULT);
	f->is_running = false;
	uv_loop_close(&f->loop);
	if (f->listen_fd >= 0)
		close(f->listen_fd);
	f->listen_fd = -1;
}

void front_free(struct front *f)
{
	if (f == NULL)
		return;
	front_close_parked(f, INT64_MAX);
	pthread_mutex_destroy(&f->lock);
	free(f->address);
	free(f->raft);
	free(f->sql);
	free(f);
}
