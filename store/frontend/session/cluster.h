/* Between sessions and the control process of this node. Whoever may log in may
 *   SHOW mha.status        the JSON of `mha-shell -f json cluster status`
 *   SHOW mha.events [N]    those after event N; else the newest, and those that somebody must acknowledge. JSON, one a row
 *   CALL mha_subscribe(name, N)   be waited for by switchovers; whatever came up to event N is acknowledged
 *   CALL mha_acknowledge(N)
 * on any node (docs/watch.md). */
#ifndef STORE_FRONTEND_CLUSTER_H
#define STORE_FRONTEND_CLUSTER_H

#include "store/dq/dq.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SUBSCRIBER_NAME_SIZE 33
#define SUBSCRIBERS_MAX      16 /* of one node; as in core/control/model/report.h */

struct frontend;
struct session;

/* A session that switchovers wait for. */
struct subscriber {
	char name[SUBSCRIBER_NAME_SIZE]; /* "": it is none */
	uint64_t acked;                  /* the newest event that it has acknowledged */
	struct dq_value event;           /* parameter of the statement that runs */
};

/* name: as words_shown_name has it. */
void cluster_show(struct session *s, const char *name);
/* False: it is another procedure. */
bool cluster_call(struct session *s, const char *name, const char *const *args, size_t count);

void cluster_forget(struct session *s); /* it subscribes no more */

/* The control process listens now: say what it has to know. */
void cluster_tell(struct frontend *f);
/* SET mha.answer: "<ask> <HTTP status> <JSON>" */
void cluster_answer(struct frontend *f, const char *value);
void cluster_stop(struct frontend *f);

#endif
