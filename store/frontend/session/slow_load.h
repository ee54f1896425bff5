/* Loads a schema that takes too long for the event loop: on a worker thread, into a spare shadow, which then changes places
 * with the one in use. */
#ifndef STORE_FRONTEND_SLOW_LOAD_H
#define STORE_FRONTEND_SLOW_LOAD_H

#include "store/frontend/session/offload.h"
#include "store/frontend/shadow/shadow.h"
#include "store/frontend/work/database.h"

struct slow_load;

/* Zero-initialized is empty. */
struct slow_loads {
	struct offload_queue queue;
	struct shadow *spares[FRONTEND_DATABASES]; /* nullptr until it is needed */
	uint64_t swap_count;
};
void slow_loads_done(struct slow_loads *all);

/* Makes sh, a shadow of the session's database, show the schema of l, which is taken. True: that is done. False: *ret_job is
 * returned, and cb comes when it is done, unless the job is abandoned first. */
[[nodiscard]] bool slow_load_try(struct session *s, struct shadow_load *l, struct shadow *sh, void (*cb)(struct session *s),
                                 struct slow_load **ret_job);
void slow_load_abandon(struct slow_load *job); /* before cb; nullptr is allowed */

#endif
