/* A file in the run directory that tells the next mha-vipd which owner has connections to which addresses and ports. It holds
 * no deadlines, so it can never open anything. */
#ifndef VIPD_OWNERS_H
#define VIPD_OWNERS_H

#include "vipd/lease.h"

/* Passes the entries of the previous file to lease_inherit, and replaces the file. Returns its descriptor, or -1 after a
 * warning. The only consequence of a missing file is that the next start resets all clients. */
int owners_open(const char *path, struct lease_table *t);

/* Updates the entry of one lease. After a failure the file is emptied, because a stale entry could name the wrong owner. */
void owners_save(int fd, const struct lease_table *t, const struct lease *l);

#endif
