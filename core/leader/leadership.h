/* Runs the controller while this node leads. */
#ifndef LEADER_LEADERSHIP_H
#define LEADER_LEADERSHIP_H

#include "core/control/control.h"

#include <jansson.h>

/* begin: a controller starts from these records (persist.h). end: it decides no more.
 * is_busy: a request would fail if leadership followed the primary now. */
void leader_start(void (*begin)(const json_t *records), void (*end)(void), bool (*is_busy)(void));
void leader_tick(void);
void leader_step(const struct event *e);
int64_t leader_deadline(int64_t now_ms);
struct ctl *leader_view(void); /* NULL unless node_is_controller() */
/* This node is the leader and holds its lease, or has just heard from a leader. */
bool leader_is_known(void);

/* Of the controllers in this process so far. */
struct leader_steps {
	uint64_t count;
	int64_t ns;
};
struct leader_steps leader_steps(void);

void leadership_notified(const char *payload);
void leadership_store_lost(void);
void leadership_lost(const char *why);
void leadership_tell_heard(struct ctl *ctl); /* the last heartbeats, before its first step */
/* Revoke what hangs on the controller lease, then release it, then hand Raft leadership to node. */
void leadership_transfer(int node, const char *why);
void leadership_resign(const char *why); /* the same, to whoever can go on */
/* Reads the records again under a new generation, which gives the lease back and blocks the leader's VIPs for a moment. */
void leader_reload(const char *why);
/* Reads them again and keeps the generation, the lease and the VIPs: for tags, policies, plans and maintenance. */
void leader_refresh(const char *why);
void leader_heard(const struct heartbeat *hb, int64_t now_ms);

#endif
