/* The file names and limits of the openGauss driver. ctx->own is a struct pg, whose session og_connect opens. */
#ifndef DRIVERS_OPENGAUSS_SERVER_STATE_H
#define DRIVERS_OPENGAUSS_SERVER_STATE_H

#include "drivers/pgbase/server/state.h"

#define OG_LOCK "disable_conn_file" /* the server's own: whom disable_conn lets it receive from */
/* The mode is an argument of the server, not a file of its own. This mark is made before each start in pending mode, which
 * refuses writes, and removed before the server is told to become primary. One that somebody else has started as a primary on a
 * marked directory is seen by the first probe. */
#define OG_FENCED        "mha.fenced"            /* in the data directory */
#define OG_BUILDING      "build_completed.start" /* the server's own: exists until a build has succeeded */
#define OG_LSN_SIZE      32
#define OG_PEERS_MAX     8 /* replconninfo1 to replconninfo8 */
#define OG_POLL_MS       10
#define OG_SQL_MS        2000
#define OG_PEER_MS       5000
#define OG_COMMAND_MS    20000
#define OG_HA_PORT(port) ((uint16_t)((port) + 1)) /* replication has a listener of its own */

/* All that tells one product from the other. */
struct og_flavour {
	const char *engine, *title;
	const char *server[2]; /* in bin_dir; the first that exists */
	const char *ctl, *guc, *initdb, *basebackup;
	const char *banner; /* in version() */
};

enum og_role { OG_UNKNOWN, OG_PRIMARY, OG_STANDBY, OG_PENDING, OG_NORMAL };

#endif
