#include "core/control/model/sync_plan.h"

/* The SYNC_BREAK_... lines take one step of the argument away each, for the simulator's self-test. */

static const struct quorum nobody = {0, 0};

static struct sync_step commit_set(struct quorum set, struct quorum tell)
{
	return (struct sync_step){.is_commit = true, .set = set, .tell = tell};
}

static struct sync_step tell_server(struct quorum tell)
{
	return (struct sync_step){.tell = tell};
}

static int least(int a, int b)
{
	return a < b ? a : b;
}

bool quorum_is_same(const struct quorum *a, const struct quorum *b)
{
	return a->of == b->of && a->need == b->need;
}

int sync_ask_count(const struct quorum *committed)
{
#ifdef SYNC_BREAK_ASK
	return node_set_count(committed->of) - committed->need;
#endif
	return node_set_count(committed->of) - committed->need + 1;
}

static bool is_proven(const struct sync_input *in)
{
#ifdef SYNC_BREAK_PROOF
	return in->caught_up >= 1;
#endif
	return quorum_is_same(&in->told, &in->desired) && in->is_settled && in->caught_up >= in->desired.need;
}

/* What is in force, or shall be, does not keep the committed claim. */
static bool is_too_strong(const struct sync_input *in)
{
#ifdef SYNC_BREAK_LOWER
	return ((in->desired.of | in->told.of) & ~in->committed.of) != 0;
#endif
	return ((in->desired.of | in->told.of) & ~in->committed.of) != 0 ||
	       least(in->desired.need, in->told.need) < in->committed.need;
}

struct sync_step sync_plan(const struct sync_input *in)
{
	struct quorum weaker;

	/* A server that waits for nobody acknowledges what no standby has: whatever S says is no longer true. */
	if (in->told.of == 0 && in->committed.of != 0)
		return commit_set(nobody, in->desired);
	if (in->desired.of == 0)
		return in->committed.of != 0 ? commit_set(nobody, in->told) : tell_server(nobody);
	if (in->committed.of == 0)
		return is_proven(in) ? commit_set(in->desired, in->desired) : tell_server(in->desired);
	/* The server may hold an older, larger set than S knows of only after a crash between two steps: take it in first. */
	if (is_too_strong(in)) {
		weaker.of = in->committed.of | in->desired.of | in->told.of;
		weaker.need = least(in->committed.need, least(in->desired.need, in->told.need));
		return commit_set(weaker, in->told);
	}
	if (!quorum_is_same(&in->committed, &in->desired) && is_proven(in))
		return commit_set(in->desired, in->desired);
	return tell_server(in->desired);
}
