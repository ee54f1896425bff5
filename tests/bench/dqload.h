/* Load over dqlite's own protocol, blocking. */
#ifndef BENCH_DQLOAD_H
#define BENCH_DQLOAD_H

#include "tests/bench/load.h"

/* target: host:port of the leader. */
extern const struct load_driver dqload_driver;

/* Who leads, as the node at `address` knows it: 0 and "" for nobody. ret_address has room for 64 bytes. */
int dqload_leader(const char *address, uint64_t *ret_id, char *ret_address, struct err *e) MUST_USE;

#endif
