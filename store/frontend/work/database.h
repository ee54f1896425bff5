/* The databases of the front end, and the state that all work on them shares. Nothing here knows the sessions. */
#ifndef STORE_FRONTEND_DATABASE_H
#define STORE_FRONTEND_DATABASE_H

#include "store/admin/admin.h"
#include "store/db/mirror.h"
#include "store/db/reader.h"
#include "store/db/tx.h"
#include "store/db/writer.h"
#include "store/frontend/work/gate.h"
#include "store/frontend/work/service.h"
#include "store/node/node.h"

#include <jansson.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

#define FRONTEND_WAIT_MS  5000 /* for a leader, for a lease */
#define FRONTEND_PAUSE_MS 25   /* between two tries of what was surely not applied */

#define FRONTEND_DATABASES 2

struct feed;
struct guest;
struct leases;
struct link;
struct news;
struct notify_source;
struct session;
struct shadow;
struct statement_cache;
struct statistics;
struct work;

struct database {
	const char *name;
	bool is_system; /* the cluster's own: only an admin writes */
	struct writer *writer;
	struct reader *reader;
	struct tx_source *transactions;
	struct mirror *mirror;
	struct shadow *shadow;
	struct statement_cache *statements;
	struct shadow *past; /* the schema of the last snapshot that did not have the latest; NULL: there was none */
	struct statement_cache *past_statements;
	uint64_t schema_changes;     /* heard of */
	uint64_t loaded_changes;     /* heard of when the shadow was loaded: fewer than schema_changes, and it is outdated */
	uint64_t loaded_leadership;  /* (change_count) under which it was loaded; 0: never */
	const struct session *owner; /* whose open transaction's schema the shadow shows; NULL: the committed one */
	bool is_uncommitted;         /* it was loaded for an owner. After a rollback, another schema gets the same version */
};

/* What happened. One revision comes whole: all of its tables at once. */
struct change {
	uint64_t revision;   /* of an event: its id */
	const char *tables;  /* a set (store/dq/names.h), NULL: none */
	const char *payload; /* of an event: its row as JSON, else NULL */
	bool is_lost;        /* up to this revision changes were missed: everybody reads again */
};

/* The sessions of this node. */
struct works_listeners {
	void (*tell)(void *arg, const struct change *c);
	bool (*is_watching)(const void *arg);                       /* one of them listens to a table */
	bool (*has_listeners)(const void *arg);                     /* one of them listens to a table or to events */
	json_t *(*answer_survey)(void *arg, const json_t *request); /* returned; survey.h */
	void *arg;
};

struct works {
	uv_loop_t *loop;
	struct node *node;
	struct admin *admin;
	struct works_listeners listeners;
	struct database databases[FRONTEND_DATABASES];
	struct mirror *control_mirror; /* of the system database, for the control process */
	struct notify_source *notify;
	struct news *news;
	struct statistics *statistics;
	struct leases *leases;
	struct gate gate;
	struct service service;
	TAILQ_HEAD(, work) held;    /* transactions that have begun on this node */
	LIST_HEAD(, work) commits;  /* in flight, here or on the leader; autocommit writes too */
	TAILQ_HEAD(, link) links;   /* to nodes that lead or led */
	TAILQ_HEAD(, guest) guests; /* nodes whose work is done here */
	TAILQ_HEAD(, feed) feeds;   /* those of them that are told of changes */
	unsigned survey_links;      /* connections that this node's surveys have open */
};

/* Allocates nothing. The caller then sets up the gate, the service, the databases, notify and news. l is copied, the rest is
 * borrowed. */
void works_init(struct works *ws, uv_loop_t *loop, struct node *node, struct admin *admin, const struct works_listeners *l);

static inline bool works_is_watching(const struct works *ws)
{
	return ws->listeners.is_watching(ws->listeners.arg);
}

static inline bool works_has_listeners(const struct works *ws)
{
	return ws->listeners.has_listeners(ws->listeners.arg);
}

/* The schema has changed, or may have without our hearing of it. */
void schema_outdate(struct database *db);

/* One more commit is applied on this node, which leads. */
void database_committed(struct works *ws, struct database *db, bool is_ddl);

#endif
