/* A session's CALL mha_lease_*: who may, and when. The leader decides the rest (store/frontend/work/leases.h). */
#ifndef STORE_FRONTEND_SESSION_LEASE_H
#define STORE_FRONTEND_SESSION_LEASE_H

#include "store/frontend/statement/lease_syntax.h"
#include "store/frontend/work/leases.h"

struct session;

/* The call that runs. */
struct lease_op {
	struct lease_call call;
	struct dq_value params[LEASE_PARAM_COUNT];
	int64_t wait_until_ms;
	void (*done)(struct session *s, const struct sqlerr *e); /* of mha_lease_require */
};

/* s->op.in.st is a CALL. False: it calls another procedure. */
[[nodiscard]] bool lease_run(struct session *s);

#endif
