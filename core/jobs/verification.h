/* Runs `group verify` as a task (drivers/dbd/verify.h), on request or by the group's policy, and keeps its result. An
 * interrupted verification starts again, also under the next controller. Controller only. */
#ifndef JOBS_VERIFICATION_H
#define JOBS_VERIFICATION_H

#include "core/base/str.h"

#include <jansson.h>

enum verification_kind {
	VERIFICATION_REQUESTED, /* an operator's, which is running */
	VERIFICATION_PLANNED,   /* an operator's, for later */
	VERIFICATION_PERIODIC   /* the policy's, which is running; it gives way to the others */
};

void verification_tick(void);

/* These three append the statement that stores the change. */
/* at_ms: by the wall clock, and replaces the scheduled one; 0: now, and keeps it. rate: "" for the policy. */
[[nodiscard]] int verification_request(const char *group, int64_t at_ms, const char *rate, struct buf *sql, int64_t *ret_id,
                                       struct err *e);
/* False: there is none of this kind. */
bool verification_cancel(const char *group, enum verification_kind kind, struct buf *sql);
/* No node counts as failed any more. False: none did. */
bool verification_dismiss(const char *group, struct buf *sql);

/* One that an operator has asked for is running. */
bool verification_is_requested(const char *group);

/* The group's member "verify" of the API. Returned: json_decref. */
json_t *verification_json(const char *group);

#endif
