/* A wish of an operator: recorded in one transaction of this generation, then the controller reads everything again. */
#ifndef API_CHANGE_H
#define API_CHANGE_H

#include "core/base/str.h"
#include "core/link/link.h"

#include <jansson.h>

enum {
	CHANGE_REPEATABLE = 1, /* if the store's answer is lost in an election, the next controller serves the request again */
	CHANGE_NEW_GENERATION = 2, /* members; other changes keep the generation, the lease and the VIPs */
	CHANGE_BARRIER = 4         /* no decision under the old records commits after it; invalidates leader_view() */
};

/* sql: statements, each ended by ";"; freed. text is what the event table, the log and the answer say. r is answered.
 * group: as for txn_event. */
void change_record(struct http_request *r, struct buf *sql, const char *group, const char *text, unsigned kind);

/* How to answer a change after which the controller need not read its records again. */
struct change_answer {
	json_t *body;     /* taken */
	const char *hint; /* of an error; static, or NULL */
	char missing[80]; /* what a txn_require asks for, such as "alert 7"; "" if there is none */
	const char *missing_hint;
	void (*committed)(const json_t *body); /* may be NULL */
};

/* Commits sql, which txn_begin has started, with the event, and answers r. */
void change_submit(struct http_request *r, struct buf *sql, const char *group, const char *event,
                   const struct change_answer *a);

#endif
