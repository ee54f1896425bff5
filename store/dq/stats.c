#include "store/dq/stats.h"

const uint32_t stats_bounds_us[STATS_BUCKETS] = {500,   1000,   2000,   5000,   10000,   20000,
                                                 50000, 100000, 200000, 500000, 1000000, 5000000};
_Thread_local struct stats stats;

void stats_waited(int64_t ns)
{
	stats.waits++;
	stats.wait_us += ns > 0 ? (uint64_t)ns / 1000 : 0;
}

void stats_committed(int64_t ns, unsigned writes)
{
	uint64_t us = ns > 0 ? (uint64_t)ns / 1000 : 0;
	unsigned i = 0;

	while (i < STATS_BUCKETS && us > stats_bounds_us[i])
		i++;
	stats.buckets[i]++;
	stats.commits++;
	stats.writes += writes;
	stats.commit_us += us;
}
