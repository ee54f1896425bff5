/* A request that waits: for the replies of other nodes, for a condition, or for a deadline. Each ends exactly once.
 *
 *	static const struct pending_kind check = {.reply = "checked", .on_reply = note_reply, .on_end = respond};
 *
 *	struct pending *p = pending_begin(&check, http, clock_now_ms() + CHECK_MS);
 *
 *	pending_ask(p, node, json_pack("{s:s}", "t", "check"));
 *
 * A node replies with the "id" of the question. core/run/parts.c lists the types of both frames. */
#ifndef NODE_PENDING_H
#define NODE_PENDING_H

#include "core/control/model/names.h"

#include <jansson.h>
#include <stdint.h>

#define PENDING_FOREVER INT64_MAX

enum pending_outcome {
	PENDING_READY,
	PENDING_TIMEOUT,
	PENDING_DEPOSED /* its scope has ended */
};

enum pending_scope {
	PENDING_IN_PROCESS,
	PENDING_IN_LEADERSHIP, /* survives a refresh of the records; ends at the first tick without a generation */
	PENDING_IN_CONTROLLER  /* ends together with the controller, so its callbacks may use leader_view() */
};

struct pending {
	const struct pending_kind *kind;
	void *arg;
	uint64_t id;
	node_set asked;      /* their replies count; the owner may change this */
	int64_t deadline_ms; /* the same */
};

/* Callbacks may begin and end any request, except that is_ready must not end its own. */
struct pending_kind {
	enum pending_scope scope;
	const char *reply; /* the type of the frames for on_reply; nullptr: it asks no node */
	void (*on_reply)(struct pending *p, int node, const json_t *frame);
	bool (*is_ready)(struct pending *p);                                   /* at each tick; may be nullptr */
	void (*on_end)(const struct pending *p, enum pending_outcome outcome); /* p is freed afterwards */
};

/* The result is valid until the request ends. No callback comes before this returns. */
struct pending *pending_begin(const struct pending_kind *kind, void *arg, int64_t deadline_ms);
/* Sends the frame (taken) with p's id. A node that cannot be reached misses it. */
void pending_ask(struct pending *p, int node, json_t *frame);
void pending_end(struct pending *p, enum pending_outcome outcome);
/* In the order in which they began. Those that on_end begins stay. */
void pending_end_all(const struct pending_kind *kind, enum pending_outcome outcome);
/* Ends p without on_end. Returns its arg. */
void *pending_cancel(struct pending *p);

[[nodiscard]] size_t pending_count(const struct pending_kind *kind);
/* The oldest request of this kind (nullptr: any) whose id is above *id, which becomes its id. nullptr: there is none. */
[[nodiscard]] struct pending *pending_next(const struct pending_kind *kind, uint64_t *id);
/* The body may begin and end any request. */
#define PENDING_FOREACH(p, kind) for (uint64_t pending_id = 0; ((p) = pending_next(kind, &pending_id)) != nullptr;)

/* For core/run only. */
void pending_tick(void);
void pending_frame(int node, const char *type, const json_t *frame);
void pending_controller_ended(void);
[[nodiscard]] int64_t pending_deadline(void);

#endif
