/* Reads the binary and relay logs of a stopped server. A running server is asked instead. */
#ifndef DRIVERS_MYSQL_LOG_BINLOG_H
#define DRIVERS_MYSQL_LOG_BINLOG_H

#include "core/base/err.h"
#include "drivers/mysql/log/gtid.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

/* What has been read of a series of log files. Zero-initialised is empty; binlog_state_done frees. */
struct binlog_state {
	struct gtid_set set; /* complete transactions, and those that a file's header lists */
	size_t count;        /* how many transactions and list entries were seen */
	bool is_closed;      /* the last file was closed by the server */
	bool lacks_successor; /* that was for a rotation, and yet no file follows */
	/* The transaction that is being read. In a relay log it can continue in the next file. */
	char key[GTID_KEY_SIZE]; /* "": none */
	uint64_t number;
	bool is_standalone; /* its next statement completes it */
};

static inline void binlog_state_done(struct binlog_state *state)
{
	gtid_done(&state->set);
}

/* Append the paths of the series `name` ("binlog", "relay") in dir to ret, oldest first, each followed by a newline. A series
 * that does not exist is empty. ERR_PROTOCOL: files exist but their index does not. */
int binlog_list(const char *dir, const char *name, struct buf *ret, struct err *e) MUST_USE;

/* Add one file's bytes to state. An incomplete transaction does not count. ERR_PROTOCOL: the file is encrypted, damaged or has
 * events that are not understood; state is of no use then. */
int binlog_scan(const unsigned char *data, size_t size, struct binlog_state *state, struct err *e) MUST_USE;

/* Add everything that the binary log, or the relay log, in dir holds, after flushing the files that are read. Errors as above;
 * ERR_NOTFOUND: there is no binary log. */
int binlog_read(const char *dir, struct binlog_state *state, struct err *e) MUST_USE;
int binlog_read_relay(const char *dir, struct binlog_state *state, struct err *e) MUST_USE;

/* Flush both logs of a running server. */
int binlog_flush(const char *dir, struct err *e) MUST_USE;

/* Remove an event that a crash left incomplete at the end of a file: the applier stops there. No server may be running. */
int binlog_mend(const char *dir, const char *name, struct err *e) MUST_USE;

/* Mark the last binary log as not closed, so that the server runs crash recovery with it. No server may be running. */
int binlog_mark_in_use(const char *dir, struct err *e) MUST_USE;

/* The binary log files from the first transaction that `known` lacks on, one a line, and that transaction's offset in the first
 * of them; 0: there is none. Errors as for binlog_read. */
int binlog_rest(const char *dir, const struct gtid_set *known, struct buf *ret_files, size_t *ret_offset,
                struct err *e) MUST_USE;
/* The same for one file's bytes. */
int binlog_find(const unsigned char *data, size_t size, const struct gtid_set *known, size_t *ret_offset,
                struct err *e) MUST_USE;

/* Cut the transactions that `known` lacks off a crashed MySQL's binary log, if they are InnoDB's and in its last file. */
int binlog_revoke(const char *dir, const struct gtid_set *known, bool *ret_is_cut, struct err *e) MUST_USE;

/* Add what one file has before this offset. 0: only its header. The server may be writing to it. */
int binlog_read_prefix(const char *path, size_t offset, struct binlog_state *state, struct err *e) MUST_USE;

/* A logged statement. */
struct binlog_statement {
	const char *database;
	const unsigned char *variables, *text;
	size_t variables_len, text_len;
};

#endif
