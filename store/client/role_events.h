/* The events that the library adds itself: a subscriber that is cut off is told that no leader and no primary are known, and
 * later which nodes have these roles. The cluster records nothing if they are the same as before. All calls on the
 * subscription's thread. */
#ifndef CLIENT_ROLE_EVENTS_H
#define CLIENT_ROLE_EVENTS_H

#include "store/client/mha4rdb.h"

#include <jansson.h>

struct role_events {
	json_t *groups;      /* name -> whether its primary was told as unknown; NULL: none yet. Owned */
	bool has_all_groups; /* the status has been read */
	bool is_leader_unknown;
	int64_t ask_at_ms;  /* for the status; not before */
	unsigned ask_count; /* since the last news */
};

/* An event of the cluster, before it is told. */
void role_events_note(struct mha_subscription *s, const mha_event *e);

void role_events_lose(struct mha_subscription *s);

/* While a leader is heard. Reads the status if a role is unknown, which may take a second. */
void role_events_restore(struct mha_subscription *s);

#endif
