/* How the synchronous standbys change without a moment in which an automatic failover could lose an acknowledged commit.
 *
 * The server waits for n of its members T (ANY n of T). The store holds S and q, and they claim: EVERY ACKNOWLEDGED COMMIT IS
 * ON AT LEAST q MEMBERS OF S, and none can be acknowledged without q members of S.
 *
 * What a failover does with it: it asks |S| - q + 1 members, which then receive nothing more. Every q members of S have one in
 * common with those asked, since q + (|S| - q + 1) > |S|. So each acknowledged commit is on one that was asked, thus on the
 * most advanced of them; and the q - 1 others cannot acknowledge a new one for the old primary.
 *
 * The claim holds as long as T is a subset of S and n >= q, for every pair (T, n) that some part of the server may still obey,
 * and as long as what was acknowledged before is on q members of S. Towards D (those who stream) and m (how many of them):
 *   grow S, lower q: a weaker claim, true at once. It is committed FIRST, then the server is told.
 *   shrink S, raise q: a stronger claim. The server is told first; when every part of it obeys (D, m), new commits are on m of
 *     D; when m members of D have all that was written before that, the old ones are too; then (D, m) is committed.
 *   to nothing: commit S = {} first (nobody is promotable by himself any more), then the server stops waiting.
 *   from nothing: as for a stronger claim. */
#ifndef CONTROL_SYNC_PLAN_H
#define CONTROL_SYNC_PLAN_H

#include "core/control/model/names.h"

#include <stdbool.h>

/* `need` of the nodes `of`; nobody: {0, 0}. */
struct quorum {
	node_set of;
	int need;
};

struct sync_input {
	struct quorum committed; /* S, q */
	struct quorum told;      /* T, n: as the server reports them in force */
	struct quorum desired;   /* D, m */
	bool is_settled;         /* (T, n) has been in force long enough for every part of the server to obey it */
	int caught_up;           /* so many members of T have everything that was written before it was in force */
};

struct sync_step {
	bool is_commit; /* commit `set` as (S, q) */
	struct quorum set;
	struct quorum tell; /* what the server shall be told to wait for now */
};

struct sync_step sync_plan(const struct sync_input *in);

/* So many members of the committed set must have stopped receiving before one of them may be promoted. */
int sync_ask_count(const struct quorum *committed);

bool quorum_is_same(const struct quorum *a, const struct quorum *b);

#endif
