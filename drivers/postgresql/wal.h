/* Finds the ends of records in the files of pg_wal. A stopped server cannot be asked where its WAL ends, and a running one
 * reports flush positions that may lie inside a record. The layout read here is the same in all supported versions. */
#ifndef DRIVERS_POSTGRESQL_WAL_H
#define DRIVERS_POSTGRESQL_WAL_H

#include "drivers/postgresql/history.h"

#include <stdbool.h>
#include <stdint.h>

#define PG_WAL_PATH_SIZE (DRIVER_PATH_SIZE + 40)

struct pg_wal {
	const char *data_dir;
	uint32_t segment_bytes, page_bytes;
	struct pg_history history; /* the timelines that recovery would follow */
};

/* The progress of a scan. To begin one, set `end` to the start of a record, and `timeline`. */
struct pg_scan {
	uint64_t last;       /* start of the last valid record; 0: none yet */
	uint64_t end;        /* its end, as pg_last_wal_replay_lsn() would report it */
	uint32_t timeline;   /* of that record */
	uint64_t commits;    /* commit records seen */
	bool is_complete;    /* no valid record follows */
	bool has_tablespace; /* a record that creates or drops one was seen */
	/* Optional: stop before a record that ends after this position, or before a commit after this time. */
	uint64_t until;
	int64_t until_ms;
};

/* The file of this timeline that holds the position. buf: PG_WAL_PATH_SIZE. Returns buf. */
char *pg_wal_path(const struct pg_wal *w, uint32_t timeline, uint64_t position, char *buf);

/* Continue the scan for about limit_ms, and flush the file in which it stops. ERR_IO: a file exists but cannot be read. */
int pg_wal_scan(const struct pg_wal *w, int limit_ms, struct pg_scan *scan, struct err *e) MUST_USE;

/* The end of the last record that is complete at `flushed`, a flush position of a running server; 0: unknown. */
uint64_t pg_wal_record_end(const struct pg_wal *w, uint64_t flushed);

#endif
