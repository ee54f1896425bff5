/* What the parts of the front end share: its databases, its sessions, and the work that is under way. */
#ifndef STORE_FRONTEND_INTERNAL_H
#define STORE_FRONTEND_INTERNAL_H

#include "core/base/config.h"
#include "store/admin/admin.h"
#include "store/db/mirror.h"
#include "store/db/reader.h"
#include "store/db/writer.h"
#include "store/frontend/gate.h"
#include "store/frontend/shadow.h"
#include "store/node/node.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

#define FRONTEND_WAIT_MS  5000 /* for a leader, for a lease */
#define FRONTEND_PAUSE_MS 25   /* between two tries of what was surely not applied */

#define FRONTEND_DATABASES 2

struct session;
struct listener;
struct link;
struct guest;
struct feed;
struct news;
struct work;
struct roles;
struct statement_cache;
struct tls_server;
struct status_ask;

struct database {
	const char *name;
	bool is_system; /* the cluster's own: only an admin writes */
	struct writer *writer;
	struct reader *reader;
	struct mirror *mirror;
	struct shadow *shadow;
	struct statement_cache *statements;
	uint64_t schema_changes;     /* heard of */
	uint64_t loaded_changes;     /* heard of when the shadow was loaded: fewer than schema_changes, and it is outdated */
	uint64_t loaded_leadership;  /* (change_count) under which it was loaded; 0: never */
	uint64_t commits;            /* on this node, while it leads */
	const struct session *owner; /* whose open transaction's schema the shadow shows; NULL: the committed one */
};

TAILQ_HEAD(session_list, session);

struct frontend {
	uv_loop_t *loop;
	const struct config *config;
	struct node *node;
	struct admin *admin;
	struct database databases[FRONTEND_DATABASES];
	struct listener *listener;
	struct roles *roles;    /* the users; NULL while stopping */
	struct tls_server *tls; /* the same */
	struct session_list sessions;
	unsigned session_count;
	struct notify_source *notify;
	struct news *news;
	struct gate gate;
	TAILQ_HEAD(, work) held;              /* transactions that hold or held a writer's slot of this node */
	TAILQ_HEAD(, link) links;             /* to nodes that lead or led */
	TAILQ_HEAD(, guest) guests;           /* nodes whose work is done here */
	TAILQ_HEAD(, feed) feeds;             /* those of them that are told of changes */
	TAILQ_HEAD(, status_ask) status_asks; /* sessions that wait for the control process' answer */
	uint64_t last_status_ask;
	bool is_stopping;
	unsigned closing; /* databases' parts still to close */
	void (*done_cb)(void *arg);
	void *done_arg;
};

/* One more commit is applied on this node, which leads. */
void frontend_committed(struct frontend *f, struct database *db, bool is_ddl);

/* A session's memory is about to go. */
void frontend_session_gone(struct frontend *f);

#endif
