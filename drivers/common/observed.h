/* What a driver observes besides the report. It draws no conclusions: drivers/dbd/applier.c, drivers/dbd/service.c and
 * sessions.c do, for every engine. Zero and "" mean none, or unknown. */
#ifndef DRIVERS_OBSERVED_H
#define DRIVERS_OBSERVED_H

#include "core/base/server_report.h"

#include <stdint.h>

/* A running replica. Positions are in the unit of the report's. */
struct observed_replica {
	uint64_t received; /* the end of the last complete record or transaction */
	uint64_t applied;
	uint8_t is_delayed;       /* on purpose */
	uint8_t is_login_refused; /* by the upstream, according to the error code */
	char resume_call[32];     /* replay is paused, and an administrator resumes it with this */
	char applier_wait[128];   /* what the applier waits for */
	char applier_error[192];  /* why it has stopped */
	char receiver_error[192]; /* why it does not stream */
};

/* What a server's clients meet. On a replica only `commits` is needed. */
struct observed_service {
	SERVER_REPORT; /* its fields of the sources ACTIVITY and CHECKS are reported */
	bool is_primary;
	unsigned connections, connection_limit; /* an ordinary client is refused at the limit */
	char read_only_setting[48];             /* that is on for the whole server */
	char write_error[160];                  /* any other reason why a write would fail */
	char login_error[152];                  /* of a new session */
	char closed_databases[100];             /* their names, if all the applications' databases refuse clients */
	bool is_locked;                         /* a global lock blocks writes */
	uint64_t lock_holder;                   /* its session */
};

/* The columns of a session, as text. NULL counts as "", and a flag is "1". */
enum session_column {
	SESSION_ID,
	SESSION_USER,
	SESSION_DATABASE,
	SESSION_BEGAN,     /* when its open transaction began, in any format; "": it has none */
	SESSION_WRITER_ID, /* tells transactions apart that began at the same time; "" or "0" until the first write */
	SESSION_AGE_S,     /* of the transaction */
	SESSION_IS_BUSY,   /* it is committing or answering: if it were ended now, its client would not learn the outcome */
	SESSION_IS_OURS,   /* it has mha-dbd's identity, as a backup may. Listed only after 2 s in the same state */
	SESSION_COLUMNS
};

#endif
