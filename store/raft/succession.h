/* Raft notices a dead leader after an election timeout, which is 15 times what a message may take. But when only its process
 * has ended, its host says so at once: the connection ends, and nobody listens at its port. Then no follower needs to wait: our
 * dqlite is told what a leader tells the one that shall follow it (TimeoutNow, as mha_transfer lets it do), in the name of the
 * dead one. docs/adr/0020 says what that gains, and why it is safe. All on the front's thread. */
#ifndef STORE_SUCCESSION_H
#define STORE_SUCCESSION_H

#include <stdbool.h>

struct link;

/* The other side of an open link has ended. False: it was no leader's. Else the link has another purpose now, and closes
 * itself. */
bool succession_begin(struct link *l);

/* For the state LINK_BEREFT: whether somebody listens there is known. */
void succession_asked(struct link *l);

#endif
