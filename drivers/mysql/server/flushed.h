/* How much of a MariaDB server's binary log is on disk, and whether the server still writes it. */
#ifndef DRIVERS_MYSQL_SERVER_FLUSHED_H
#define DRIVERS_MYSQL_SERVER_FLUSHED_H

#include "drivers/common/driver.h"
#include "drivers/mysql/server/call.h"

struct flushed_point {
	uint64_t position;
	uint32_t timeline;
};

/* Zero-initialised is empty. */
struct flushed {
	MYSQL *conn;
	pid_t server_pid;
	bool is_asking;
	bool is_log_lost;
	struct flushed_point asked; /* on disk when the answer arrives */
	struct flushed_point known;
};

/* `written` was just read from the server. Updates f->known, which may lag behind it, and waits at most limit_ms. */
void flushed_update(struct driver_ctx *ctx, struct flushed *f, struct flushed_point written, int limit_ms);
void flushed_done(struct flushed *f);

#endif
