/* Work on its way between two nodes, as bytes. Pure. A frame is a type, a length and a body (messages.h). */
#ifndef STORE_FRONTEND_WORK_FRAME_H
#define STORE_FRONTEND_WORK_FRAME_H

#include "core/base/str.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/work_place.h"

enum work_frame_type {
	FRAME_HELLO = 'H',  /* from the leader's side, first: it listens. A string of features */
	FRAME_ASK = 'Q',    /* struct work_ask */
	FRAME_CANCEL = 'X', /* id */
	FRAME_LEAVE = 'L',  /* id: no answer is wanted any more */
	FRAME_PAUSE = 'P',  /* id: its rows are not wanted for the moment */
	FRAME_GO_ON = 'G',  /* id: they are again */
	FRAME_ANSWER = 'R', /* id, struct work_result */
	FRAME_SCHEMA = 'D', /* database: its schema has changed */
	FRAME_SURVEY = 'S', /* JSON: a request of survey.h, or its answer */
	FRAME_WATCH = 'W',  /* struct watch_ask */
	FRAME_IGNORE = 'I', /* the end of a watch */
	FRAME_CHANGE = 'C', /* struct change */
	FRAME_LIVE = 'V' /* struct watch_ask: what was missed has been told up to there; from here on changes come as they are
	                    made */
};

#define FEATURE_PUBLISH "N" /* the leader publishes the notifications that come with a commit */

struct work_ask {
	uint32_t id;
	enum work_kind kind;
	unsigned database; /* its place in struct works */
	struct work_stmt st;
};

#define WATCH_NOW UINT64_MAX

/* Changes are wanted from these on (the last ones that are known), or from now on. */
struct watch_ask {
	uint64_t revision, event;
	bool has_tables; /* else only the cluster's events, which need no change log */
};

void work_frame_put_ask(struct buf *out, const struct work_ask *q);
void work_frame_put_id(struct buf *out, enum work_frame_type type, uint32_t id);
void work_frame_put_answer(struct buf *out, uint32_t id, const struct work_result *r);

/* False when the frame is broken. What q points to lies in m's bytes, but for *ret_values: returned, free it (also after
 * false). */
bool work_frame_get_ask(struct msg_in *m, struct work_ask *q, struct dq_value **ret_values);

/* An answer; what r points to lies in m's bytes, in e, and in *ret_memory: returned, free it (also after false). */
bool work_frame_get_answer(struct msg_in *m, uint32_t *ret_id, struct work_result *r, struct sqlerr *e, void **ret_memory);

/* The rest of the last answer to a request with repeats; r then points to ret. */
bool work_frame_get_earlier(struct msg_in *m, struct work_result *r, struct work_outcome ret[WORK_REPEATS_MAX]);

/* False: the list has ended or is broken. */
void work_frame_put_values(struct buf *list, const struct dq_value *values, size_t count);
bool work_frame_get_values(struct msg_in *list, struct dq_value *ret_values, size_t count);

/* One notification of a commit: the values of enum service_param. False: the list has ended or is broken. */
bool work_frame_get_notification(struct msg_in *list, struct dq_value *ret_values);

void work_frame_put_watch(struct buf *out, enum work_frame_type type, const struct watch_ask *a);
bool work_frame_get_watch(struct msg_in *m, struct watch_ask *ret);
void work_frame_put_change(struct buf *out, const struct change *c);
bool work_frame_get_change(struct msg_in *m, struct change *ret); /* it points into m's bytes */

#endif
