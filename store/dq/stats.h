/* What this process has done since it was started, for SHOW mha.stats. On the loop's thread only; an application may have
 * several stores, each with a loop of its own. */
#ifndef STORE_STATS_H
#define STORE_STATS_H

#include <stdint.h>

#define STATS_BUCKETS 12

/* Upper bounds of the buckets of commit times, us; one more bucket has the rest. */
extern const uint32_t stats_bounds_us[STATS_BUCKETS];

struct stats {
	unsigned clients;         /* SQL sessions now */
	uint64_t writes, commits; /* several writes may share a commit */
	uint64_t commit_us;
	uint64_t buckets[STATS_BUCKETS + 1]; /* commits that took up to the bound, not more than the one before */
	uint64_t waits, wait_us;             /* of writes and transactions for their turn */
};
extern _Thread_local struct stats stats;

void stats_waited(int64_t ns);
void stats_committed(int64_t ns, unsigned writes);

#endif
