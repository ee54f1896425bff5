/* What the parts of the front end share: its databases, its sessions, and the work that is under way. */
#ifndef STORE_FRONTEND_INTERNAL_H
#define STORE_FRONTEND_INTERNAL_H

#include "core/config/config.h"
#include "store/admin/admin.h"
#include "store/frontend/session/admission.h"
#include "store/frontend/session/offload.h"
#include "store/frontend/session/slice.h"
#include "store/frontend/session/slow_load.h"
#include "store/frontend/session/slow_prepare.h"
#include "store/frontend/session/watch.h"
#include "store/frontend/shadow/shadow.h"
#include "store/frontend/work/database.h"
#include "store/node/node.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

struct session;
struct listener;
struct roles;
struct tls_server;
struct status_ask;

TAILQ_HEAD(session_list, session);

struct frontend {
	uv_loop_t *loop;
	const struct config *config;
	struct node *node;
	struct admin *admin;
	struct works works;
	struct listener *listener;
	struct roles *roles;    /* the users; NULL while stopping */
	struct tls_server *tls; /* the same */
	struct session_list sessions;
	unsigned session_count;
	unsigned admitted[ADMISSION_COUNT];
	struct slow_loads slow_loads;
	struct slow_prepares slow_prepares;
	struct offload_queue conversions, slow_queries;
	struct slices slices;
	struct watch_streams watch_streams;
	TAILQ_HEAD(, status_ask) status_asks; /* sessions that wait for the control process' answer */
	uint64_t last_status_ask;
	bool is_stopping;
	unsigned closing;                         /* databases' parts still to close */
	void (*session_gone)(struct frontend *f); /* called after a session is freed; NULL until the front end stops */
	void (*done_cb)(void *arg);
	void *done_arg;
};

#endif
